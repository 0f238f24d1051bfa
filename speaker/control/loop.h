/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* loop - the speaker's control loop. It passes objects from the API server to the view (view/view.h), and
 * passes the view's decisions to the dataplane thread, the log, Kubernetes events, metrics and status
 * objects.
 *
 * Nothing is decided until every informer has synced. If the API server is unreachable at startup,
 * warm_start.h covers that period. If the API server becomes slow or unreachable later, the last desired set
 * stays in effect.
 *
 * Changes that arrive in one loop iteration are processed as a batch. Each batch runs elections for a bounded
 * time, and a large desired set is published at most once every few tens of milliseconds. */
#include <uv.h>

#include "common/election/members.h"
#include "common/kube/kube.h"
#include "common/runtime/metrics.h"
#include "speaker/layer2/dataplane/thread.h"
#include "speaker/layer2/shared/desired.h"

struct control;

struct control_conf { /* Copied by control_new(), including the strings. */
        struct kube *kube; /* API client. The control loop runs on the client's libuv loop. */
        struct metrics *reg;
        const char *ns, *node;
        const char *pod; /* Name of this speaker's Pod; "" if unknown. */
        const char *lb_class;
        bool ignore_exclude;
        bool probes; /* --conflict-probe is not off. */
        bool any_subnet; /* --require-subnet=off; used only for the node report. */
        enum failover_forwarding_mode forwarding; /* --forwarding-check; used only for the node report. */
        bool report_dead_nodes; /* --report-dead-nodes; see node_watch.h, also for the next two fields. */
        uint32_t failover_ms;
        uint16_t memberlist_port;
        uint32_t grace_ms; /* Time for which deleted objects still count; see l2view_conf.grace_ms. */
        const char *state_file_path; /* Path of the state file; see warm_start_conf.path. */
        /* The nodes that count as alive. Borrowed; unused when memberlist is enabled. */
        const struct members *members;
        /* Memberlist is enabled: the dataplane thread reports which nodes are alive (DATAPLANE_MEMBERS), and
         * each desired VIP has a candidate list. */
        bool use_memberlist;
        const char *ml_labels; /* Label selector of the speaker Pods; used only with memberlist. */
        enum ip_family memberlist_family;
        /* Receives the IP addresses of the speaker Pods, to be passed to dataplane_set_peers(). */
        void (*on_peers)(void *ctx, const struct ip *ips, size_t n, size_t n_starting);
        /* Receives addresses of Nodes, to be passed to dataplane_set_nodes(). Returns 0 or -ENOMEM. Called only if
         * memberlist is enabled; otherwise every Node must run a speaker. */
        int (*on_nodes)(void *ctx, const struct node_macs_address *v, size_t n);
        /* Called, if memberlist is enabled, when all informers have synced and only the member list is still
         * missing. The callback should call dataplane_join(). */
        void (*on_synced)(void *ctx);
        /* Receives the result of a DATAPLANE_CHECK_API event, to be passed to dataplane_report_api(). */
        void (*on_api_checked)(void *ctx, bool reachable);
        /* Receives the result of a DATAPLANE_READ_POD event, to be passed to dataplane_report_pod(). */
        void (*on_pod)(void *ctx, const char *node, const struct failover_pod *pod);
        /* Receives the result of control_read_own_pod(), to be passed to dataplane_leave(). */
        void (*on_own_pod)(void *ctx, bool deleted);
        /* Takes ownership of a finished desired set (see desired_seal()), to be passed to
         * dataplane_publish(). */
        void (*publish)(void *ctx, struct desired *d);
        void *ctx;
};

/* Returns 0 or a negative error code. After a failure, *ret is either NULL or must still be passed to
 * control_close(). */
int control_new(struct control **ret, const struct control_conf *conf) MUST_CHECK;
/* Finds out whether this speaker's Pod is being deleted; see pod_reader_read_own(). Called at shutdown. */
void control_read_own_pod(struct control *c);
/* Writes delayed Kubernetes events now. Called at shutdown. */
void control_flush_events(struct control *c);
/* True if no Kubernetes event is waiting to be written, or if the API server is not responding. */
bool control_events_flushed(const struct control *c);
/* Must be called before kube_close(). */
void control_close(struct control *c, void (*closed)(void *ctx), void *ctx);

/* Handles an event from the dataplane thread. */
void control_on_dataplane_event(struct control *c, const struct dataplane_event *ev);

/* True once decisions are based on a complete view of the cluster, unless no packet socket can be opened.
 * Always appends a description of the current state to @message. */
bool control_is_ready(const struct control *c, struct buf *message);
