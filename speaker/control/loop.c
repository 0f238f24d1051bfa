/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the control loop; see loop.h.
 *
 * Informer callbacks update the view immediately, but decisions wait for the next loop iteration, so that all
 * changes from one socket read are decided together. A single timer schedules the next batch, the expiry of
 * the view's grace periods, the next publication of a desired set, and retries after allocation failures.
 *
 * If the view cannot store an object for lack of memory, all cached objects are replayed into the view one
 * second later; that costs nothing for objects the view already has. If a decision fails for lack of memory,
 * the item stays dirty and is retried. */
#include "speaker/control/loop.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/nodereport.h"
#include "common/base/alloc.h"
#include "common/base/fnv.h"
#include "common/base/mac.h"
#include "common/kube/confstate.h"
#include "common/kube/informer.h"
#include "common/kube/ownpod.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "speaker/control/config_errors.h"
#include "speaker/control/pod_reader.h"
#include "speaker/layer2/control/api_check.h"
#include "speaker/layer2/control/members.h"
#include "speaker/layer2/control/node_addresses.h"
#include "speaker/layer2/control/node_watch.h"
#include "speaker/layer2/control/peers.h"
#include "speaker/layer2/control/speaker_nodes.h"
#include "speaker/layer2/control/warm_start.h"
#include "speaker/layer2/status/failover_events.h"
#include "speaker/layer2/status/l2report.h"
#include "speaker/layer2/status/service_events.h"
#include "speaker/layer2/view/l2view.h"
#include "speaker/status/service_status.h"

#define BATCH_BUDGET 25000 /* Number of candidate nodes evaluated in one batch; takes about 10 ms. */
#define OOM_RETRY_MS 1000
/* How long the ServiceL2Status objects that exist at startup are kept. The delay is needed because this node
 * starts answering for a VIP only after it has probed the LAN and heard from the memberlist cluster. */
#define KEEP_STATUS_MS 10000
/* Minimum interval between repeated log messages about an unusable API server or a lack of memory. */
#define LOG_REPEAT_MS 300000

enum control_resource { SERVICES, ENDPOINTSLICES, NODES, POOLS, L2ADVS, N_RESOURCES };

struct control_informer { /* One informer and its error state. */
        struct control *c;
        enum control_resource resource;
        struct informer *informer; /* NULL until the informer has been opened. */
        bool failing;
        /* The informer is failing for a reason other than a denial of this particular resource. */
        bool unreachable;
};

struct control {
        uv_loop_t *loop;
        struct kube *kube;
        char *ns, *node, *pod;
        void (*publish)(void *ctx, struct desired *d);
        void *ctx;
        struct l2view *view;
        struct control_informer informers[N_RESOURCES];
        struct events *events;
        struct service_status_writer *l2status;
        struct confstate *confstate;
        struct l2report *node_report;
        struct service_events service_events;
        struct failover_events failover_events;
        bool use_memberlist;
        struct control_members alive; /* The alive and the awaited members, if memberlist is enabled. */
        struct speaker_nodes speaker_nodes;
        struct members members;
        struct peers *peers; /* NULL if memberlist is disabled. */
        void (*on_peers)(void *ctx, const struct ip *ips, size_t n, size_t n_starting);
        void (*on_synced)(void *ctx);
        struct config_errors_logged *logged_config_errors;
        struct warm_start *warm_start;
        struct node_addresses node_addresses;
        bool node_addresses_dirty; /* The Nodes, the members or the speaker Pods have changed. */
        struct api_check *api_check;
        struct pod_reader *pod_reader;
        void (*on_pod)(void *ctx, const char *node, const struct failover_pod *pod);
        void (*on_own_pod)(void *ctx, bool deleted);
        struct node_watch *node_watch; /* NULL without --report-dead-nodes. */
        struct series *updates, *update_errors, *loaded, *stale;

        uv_timer_t timer;
        uint64_t retry_ms; /* When to resume after an allocation failure; 0 if no retry is pending. */
        bool synced; /* All informers have synced, and the memberlist members are known. */
        /* The dataplane thread cannot open any packet socket, so nothing is announced. */
        bool no_packet_socket;
        bool converged; /* Every VIP has been through the election at least once. */
        bool missing_node_logged; /* No Node has this speaker's node name, and the error has been logged. */
        /* The view failed to store an object, so all cached objects must be passed to the view again. */
        bool needs_replay;
        /* The ServiceL2Status writer failed to record an announced Service, so all announced Services must be
         * passed to the writer again. */
        bool needs_status_replay;
        bool config_dirty; /* Pools or L2Advertisements have changed since they were last validated. */
        bool publish_needed;
        uint64_t next_publish_ms; /* Earliest time at which the next desired set may be published. */
        /* Current minimum interval between published sets; 0 before the first set. */
        uint64_t publish_gap_ms;
        /* Digest of the last published desired set; 0 if there was none, or if that set was partial (held
         * only changes). */
        uint64_t published_digest;

        struct ownpod *ownpod; /* Lookup of this speaker's Pod; NULL if no Pod name was given. */
        /* The UID of this speaker's Pod is known, or the ServiceL2Status writer should start without waiting
         * for it. */
        bool pod_lookup_done;

        uv_timer_t outage_log_timer;
        struct log_limit oom_log_limit;
        unsigned n_failing; /* Number of informers that are failing. */
        uint64_t failing_since_ms, started_ms;

        struct closer closer;
};

static const struct {
        const struct resource_type *type;
        bool own_ns;
        object_decode_fn decode;
} kinds[N_RESOURCES] = {
        [SERVICES] = { &resource_services, false, service_decode_announced },
        [ENDPOINTSLICES] = { &resource_endpoint_slices, false, endpointslice_decode },
        [NODES] = { &resource_nodes, false, node_decode },
        [POOLS] = { &resource_pools, true, pool_decode },
        [L2ADVS] = { &resource_l2advs, true, l2adv_decode },
};

/* ---- acting on the view's decisions ---- */

static void on_timer(uv_timer_t *t);

/* Arms the timer for the earliest pending deadline. */
static void arm_timer(struct control *c)
{
        uint64_t due = UINT64_MAX, now = uv_now(c->loop);

        if (c->closer.closing || !c->synced)
                return;
        if (c->retry_ms)
                due = c->retry_ms;
        else if (l2view_is_dirty(c->view) || c->config_dirty || c->node_addresses_dirty)
                due = now;
        else
                due = MIN(l2view_deadline(c->view), speaker_nodes_deadline(&c->speaker_nodes));
        if (c->publish_needed && !warm_start_is_active(c->warm_start))
                due = MIN(due, c->next_publish_ms);
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&c->timer);
        else
                timer_at(&c->timer, on_timer, due);
}

static void retry_after_oom(struct control *c)
{
        c->retry_ms = uv_now(c->loop) + OOM_RETRY_MS;
        series_add(c->update_errors, 1);
        if (log_limit_ok(&c->oom_log_limit, uv_now(c->loop), LOG_REPEAT_MS, NULL))
                log_error("out of memory; keeping the current announcements and retrying");
}

static void on_view_change(void *ctx, const struct l2view_change *change)
{
        const struct l2view_address *announced = NULL;
        struct control *c = ctx;
        bool known;

        service_events_report_reasons(&c->service_events, change);
        if (change->reasons_only)
                return;
        for (size_t i = 0; i < change->n && !announced; i++)
                if (change->addresses[i].now == L2VIEW_ANNOUNCED)
                        announced = &change->addresses[i];
        /* If the existing ServiceL2Status objects have not been listed yet, on_new_status() records the
         * nodeAssigned event later. */
        known = announced &&
                (!service_status_is_synced(c->l2status) ||
                        service_status_exists(c->l2status, change->ns, change->name));
        warm_start_mark_dirty(c->warm_start);
        service_events_report_change(&c->service_events, change, known);
        if (!announced)
                service_status_withdraw(c->l2status, change->ns, change->name);
        else if (service_status_announce(c->l2status, change->ns, change->name, announced->interfaces,
                         announced->n_interfaces) < 0) {
                c->needs_status_replay = true;
                retry_after_oom(c);
        }
}

static void replay_status(void *ctx, const struct l2view_active_vip *active)
{
        struct control *c = ctx;

        if (l2view_is_announced(c->view, active->ns, active->name, &active->ip) &&
                service_status_announce(
                        c->l2status, active->ns, active->name, active->interfaces, active->n_interfaces) < 0)
                c->needs_status_replay = true;
}

/* Records the deferred nodeAssigned event for a Service that turned out to have no ServiceL2Status. When the
 * Service was first announced, it was not yet known whether an earlier speaker on this node had already
 * reported the announcement. */
static void on_new_status(void *ctx, const char *ns, const char *name)
{
        struct control *c = ctx;
        const struct object *service = informer_get(c->informers[SERVICES].informer, ns, name);

        if (service)
                service_events_record_assigned(&c->service_events, ns, name, service->uid);
}

/* Returns the minimum delay before the next desired set. Each set wakes the dataplane thread and may make the
 * kernel install a new packet filter, so publishing is rate limited. After an idle period a set is published
 * at once and the next one soon after (22 ms with 10,000 Services). While changes continue the delay doubles,
 * up to ten times that value. */
static uint64_t next_publish_gap(struct control *c, uint64_t now)
{
        uint64_t min_gap = 2 + informer_count(c->informers[SERVICES].informer) / 500;
        bool was_idle = c->publish_gap_ms == 0 || now > c->next_publish_ms + 10 * min_gap;

        c->publish_gap_ms = was_idle ? min_gap : MIN(2 * c->publish_gap_ms, 10 * min_gap);
        return c->publish_gap_ms;
}

static void publish_desired(struct control *c)
{
        struct desired *d = NULL;
        uint64_t digest, now = uv_now(c->loop);

        /* A set built from an incomplete view would withdraw VIPs that should stay. */
        assert(c->synced && !warm_start_is_active(c->warm_start));
        if (l2view_next_desired(c->view, &d) < 0) {
                retry_after_oom(c);
                c->next_publish_ms = c->retry_ms;
                return;
        }
        d->incomplete = !c->converged;
        c->publish_needed = false;
        c->next_publish_ms = now + next_publish_gap(c, now);
        digest = d->is_partial ? 0 : desired_digest(d);
        if (digest != 0 && digest == c->published_digest) {
                desired_free(d);
                return;
        }
        c->published_digest = digest;
        c->publish(c->ctx, d);
}

/* Reports configuration errors in the log, the metrics and the ConfigurationState. An error affects only the
 * invalid object; all other objects stay in use. */
static void validate_config(struct control *c)
{
        CLEANUP(buf_fini) struct buf b = BUF_INIT;

        c->config_dirty = false;
        config_errors_format(&b, CONFIG_ERRORS_POOLS, c->informers[POOLS].informer);
        config_errors_format(&b, CONFIG_ERRORS_L2ADVS, c->informers[L2ADVS].informer);
        config_errors_check_l2advs(
                &c->logged_config_errors, c->informers[POOLS].informer, c->informers[L2ADVS].informer);
        series_set(c->loaded, 1);
        series_set(c->stale, b.len > 0);
        confstate_report(c->confstate, b.len > 0 ? CONFSTATE_INVALID : CONFSTATE_VALID, buf_str(&b));
}

/* ---- passing objects to the view ---- */

static int apply_to_view(
        struct control *c, enum control_resource resource, const struct object *old, const struct object *now)
{
        switch (resource) {
        case SERVICES: return l2view_update_service(c->view, old, now);
        case ENDPOINTSLICES: return l2view_update_endpointslice(c->view, old, now);
        case NODES: return l2view_update_node(c->view, old, now, uv_now(c->loop));
        case POOLS: return l2view_update_pool(c->view, old, now, uv_now(c->loop));
        case L2ADVS: return l2view_update_l2adv(c->view, old, now, uv_now(c->loop));
        case N_RESOURCES: break;
        }
        return 0;
}

static int replay_object(void *ctx, const struct object *o)
{
        const struct control_informer *inf = ctx;

        return apply_to_view(inf->c, inf->resource, o, o);
}

static void replay_all_objects(struct control *c)
{
        c->needs_replay = false;
        for (int i = 0; i < N_RESOURCES; i++)
                if (informer_each(c->informers[i].informer, replay_object, &c->informers[i]) < 0)
                        c->needs_replay = true;
        if (c->needs_replay)
                retry_after_oom(c);
}

static void update_api_server_endpoints(struct control *c, const struct endpointslice_api_servers *s)
{
        if (s)
                kube_set_fallback_servers(c->kube, s->ips, s->n, s->port);
}

static void on_object(void *ctx, const struct object *old, const struct object *now)
{
        struct control_informer *inf = ctx;
        struct control *c = inf->c;

        if (c->closer.closing)
                return;
        series_add(c->updates, 1);
        if (inf->resource == POOLS || inf->resource == L2ADVS) {
                config_errors_log_change(
                        inf->resource == POOLS ? CONFIG_ERRORS_POOLS : CONFIG_ERRORS_L2ADVS, old, now);
                c->config_dirty = true;
        }
        if (inf->resource == NODES) {
                node_watch_mark_dirty(c->node_watch);
                c->node_addresses_dirty |= node_addresses_differ(old, now);
        }
        if (inf->resource == ENDPOINTSLICES && now)
                update_api_server_endpoints(c, endpointslice_of(now)->api_servers);
        if (apply_to_view(c, inf->resource, old, now) < 0) {
                c->needs_replay = true;
                retry_after_oom(c);
        }
        arm_timer(c);
}

static void on_decode_error(void *ctx, const char *ns, const char *name, const char *message)
{
        const struct control_informer *inf = ctx;

        series_add(inf->c->update_errors, 1);
        log_warn("cannot decode an object; using its previous version",
                F_STR("resource", kinds[inf->resource].type->plural), F_STR("namespace", ns),
                F_STR("name", name), F_STR("error", message));
}

/* ---- batch processing ---- */

static void update_node_addresses(struct control *c)
{
        const bool is_due = c->node_addresses_dirty && c->use_memberlist;

        c->node_addresses_dirty = is_due &&
                node_addresses_update(&c->node_addresses, c->informers[NODES].informer, c->peers, &c->alive) <
                        0;
        if (c->node_addresses_dirty)
                retry_after_oom(c);
}

static void start_status_writer_if_ready(struct control *c)
{
        if (c->converged && c->pod_lookup_done)
                service_status_start(c->l2status);
}

static void on_converged(struct control *c)
{
        struct l2view_counts counts;

        l2view_count(c->view, &counts);
        service_events_set_counts(&c->service_events, &counts);
        if (counts.own_nodes == 0 && !c->missing_node_logged)
                log_error("no Node has this speaker's node name, so the speaker announces nothing",
                        F_STR("node", c->node),
                        F_STR("mend", "set --node-name to the name that kubectl get nodes shows"));
        c->missing_node_logged = counts.own_nodes == 0;
        if (c->converged)
                return;
        c->converged = true;
        /* Every set so far was marked as incomplete. Publish a complete set at once, even if no VIP has changed. */
        c->publish_needed = true;
        c->next_publish_ms = uv_now(c->loop);
        warm_start_on_converged(c->warm_start, c->view);
        log_info("synced with the API server",
                F_UINT("services", informer_count(c->informers[SERVICES].informer)),
                F_UINT("nodes", counts.nodes), F_UINT("addresses", counts.addresses),
                F_UINT("announced", counts.announced), F_UINT("ms", uv_now(c->loop) - c->started_ms));
        start_status_writer_if_ready(c);
}

static void apply_speaker_nodes(struct control *c)
{
        const char *absent[NODEREPORT_ABSENT_MAX];
        size_t n;

        if (!speaker_nodes_run(&c->speaker_nodes, uv_now(c->loop)))
                return;
        l2view_members_changed(c->view);
        n = speaker_nodes_absent(&c->speaker_nodes, absent, ARRAY_LEN(absent));
        l2report_set_speaker_nodes(c->node_report, !speaker_nodes_counts_all(&c->speaker_nodes), absent, n);
}

static void run_batch(struct control *c)
{
        int r;

        assert(c->synced && !c->closer.closing); /* The view points into the stores of the informers. */
        if (c->needs_replay)
                replay_all_objects(c);
        if (c->config_dirty)
                validate_config(c);
        update_node_addresses(c);
        if (c->needs_status_replay) {
                c->needs_status_replay = false;
                l2view_each_active_vip(c->view, replay_status, c);
                if (c->needs_status_replay)
                        retry_after_oom(c);
        }
        apply_speaker_nodes(c);
        r = l2view_run(c->view, uv_now(c->loop), BATCH_BUDGET, on_view_change, c);
        if (l2view_desired_changed(c->view))
                c->publish_needed = true;
        if (r < 0)
                retry_after_oom(c);
        if (r != 0)
                return;
        on_converged(c);
        failover_events_record_moves(&c->failover_events, c->view);
}

static void on_timer(uv_timer_t *t)
{
        struct control *c = container_of(t, struct control, timer);
        uint64_t now = uv_now(t->loop);

        if (c->closer.closing)
                return;
        if (c->retry_ms && now >= c->retry_ms)
                c->retry_ms = 0;
        if (c->retry_ms == 0)
                run_batch(c);
        if (c->publish_needed && !warm_start_is_active(c->warm_start) && now >= c->next_publish_ms)
                publish_desired(c);
        arm_timer(c);
}

/* ---- API server availability ---- */

static void log_ongoing_outage(uv_timer_t *t)
{
        struct control *c = container_of(t, struct control, outage_log_timer);
        CLEANUP(buf_fini) struct buf names = BUF_INIT;

        for (int i = 0; i < N_RESOURCES; i++)
                if (c->informers[i].failing)
                        buf_addf(&names, "%s%s", names.len > 0 ? ", " : "", kinds[i].type->plural);
        if (c->n_failing > 0 && c->n_failing < N_RESOURCES)
                log_warn("some resources still cannot be read from the API server; using cached data",
                        F_STR("server", kube_server(c->kube)), F_STR("resource", buf_str(&names)),
                        F_UINT("seconds", (uv_now(c->loop) - c->failing_since_ms) / 1000));
        else if (c->n_failing > 0)
                log_warn("the API server is still unavailable; keeping the current announcements",
                        F_STR("server", kube_server(c->kube)),
                        F_UINT("seconds", (uv_now(c->loop) - c->failing_since_ms) / 1000));
}

static bool is_api_unreachable(const struct control *c)
{
        for (int i = 0; i < N_RESOURCES; i++)
                if (c->informers[i].unreachable)
                        return true;
        return false;
}

static void on_informer_state(void *ctx, bool ok, int code, const char *message)
{
        struct control_informer *inf = ctx;
        struct control *c = inf->c;
        /* A denied or missing resource concerns this informer alone. Such an error may arrive while informers
         * are already failing for another reason. */
        bool resource_specific = code == ERR_DENIED || code == ERR_MISSING,
             was_unreachable = is_api_unreachable(c);
        unsigned before = c->n_failing;

        if (c->closer.closing)
                return;
        assert(!inf->failing || before > 0);
        c->n_failing = before - inf->failing + !ok;
        inf->failing = !ok;
        inf->unreachable = !ok && !resource_specific && code != -EAGAIN;
        if (before > 0 && c->n_failing == 0) {
                (void)uv_timer_stop(&c->outage_log_timer);
                log_info("the API server is available again", F_STR("server", kube_server(c->kube)));
        } else if (before == 0 && c->n_failing > 0) {
                c->failing_since_ms = uv_now(c->loop);
                (void)uv_timer_start(&c->outage_log_timer, log_ongoing_outage, LOG_REPEAT_MS, LOG_REPEAT_MS);
        }
        /* Log a general outage once, rather than once for each resource. */
        if (!ok && (before == 0 || resource_specific || (inf->unreachable && !was_unreachable)))
                log_warn("the API server is unavailable; retrying", F_STR("server", kube_server(c->kube)),
                        F_STR("resource", kinds[inf->resource].type->plural), F_STR("reason", message),
                        F_STR("mend", kube_error_hint(code)), F_ERR(code));
}

/* Starts making decisions once all informers have synced and the memberlist members are known. */
static void start_if_synced(struct control *c)
{
        if (c->synced)
                return;
        for (int i = 0; i < N_RESOURCES; i++)
                if (!c->informers[i].informer || !informer_is_synced(c->informers[i].informer))
                        return;
        if (!c->alive.known) {
                c->on_synced(c->ctx);
                return;
        }
        c->synced = true;
        warm_start_on_synced(c->warm_start);
        c->config_dirty = true;
        /* Publish after the first batch, even if the desired set is empty. */
        c->publish_needed = true;
        arm_timer(c);
}

static void on_synced(void *ctx)
{
        start_if_synced(((struct control_informer *)ctx)->c);
}

bool control_is_ready(const struct control *c, struct buf *message)
{
        bool first = true;

        if (!c->synced) {
                buf_adds(message, "waiting for the first list of");
                for (int i = 0; i < N_RESOURCES; i++) {
                        if (informer_is_synced(c->informers[i].informer))
                                continue;
                        buf_addf(message, "%s %s", first ? "" : ",", kinds[i].type->plural);
                        first = false;
                }
                if (!c->alive.known)
                        buf_adds(message, first ? " other speakers" : ", other speakers");
                if (warm_start_is_active(c->warm_start))
                        buf_adds(message, "; announcing the IPs saved before the restart");
        } else {
                buf_adds(message, c->converged ? "synced" : "synced, electing a node for each IP");
        }
        if (c->n_failing > 0)
                buf_addf(message, "; the API server has been unavailable for %llu s",
                        (unsigned long long)((uv_now(c->loop) - c->failing_since_ms) / 1000));
        if (c->no_packet_socket)
                buf_adds(message, "; cannot open a packet socket, so nothing is announced: see the log");
        return c->converged && !c->no_packet_socket;
}

static void on_uid(void *ctx, const char *uid)
{
        struct control *c = ctx;

        if (c->closer.closing)
                return;
        if (uid) {
                pod_reader_set_own_uid(c->pod_reader, uid);
                service_status_set_owner(c->l2status, c->pod, uid);
                confstate_set_owner(c->confstate, c->pod, uid);
        }
        c->pod_lookup_done = true;
        start_status_writer_if_ready(c);
}

/* ---- events from the dataplane thread ---- */

/* If the view has pending work, the batch that finishes it records the moves. */
static void record_moves_if_idle(struct control *c)
{
        const bool is_idle = c->converged && !l2view_is_dirty(c->view);

        if (is_idle)
                failover_events_record_moves(&c->failover_events, c->view);
}

static void on_failover_event(struct control *c, const struct failover_event *ev)
{
        failover_events_report(&c->failover_events, c->view, ev);
        switch (ev->type) { /* These events do not change which node answers, whatever state they carry. */
        case FAILOVER_EVENT_PROXY_ARP:
        case FAILOVER_EVENT_NOT_FORWARDING:
        case FAILOVER_EVENT_NODE_ANSWERS: return;
        case FAILOVER_EVENT_MOVED: record_moves_if_idle(c); return;
        default: break;
        }
        if (ev->type == FAILOVER_EVENT_ACQUIRED && l2view_set_active(c->view, &ev->ip) < 0)
                retry_after_oom(c);
        /* A blocked VIP (this node is elected, but another host answers) is reported to the view like a lost
         * VIP: this node does not answer for it. */
        if (ev->type == FAILOVER_EVENT_LOST || ev->type == FAILOVER_EVENT_REASSIGNED ||
                ev->state == FAILOVER_BLOCKED)
                l2view_set_inactive(c->view, &ev->ip, ev->node, ev->cause == FAILOVER_CAUSE_FOREIGN_HOST);
        arm_timer(c);
}

static void on_member(void *ctx, const char *node, const struct ip *ip, bool joined)
{
        char text[IP_TEXT_MAX];
        bool *changed = ctx;

        *changed = true;
        log_info("node event - forcing sync", F_STR("node addr", ip_format(ip, text)),
                F_STR("node name", node), F_STR("node event", joined ? "NodeJoin" : "NodeLeave"));
}

static void on_members(struct control *c, const struct dataplane_member *members, size_t n)
{
        bool changed = !c->alive.known;
        uint64_t links = c->alive.links_hash, awaited = c->alive.awaited_hash;

        if (control_members_set(&c->alive, members, n, on_member, &changed) < 0) {
                retry_after_oom(c); /* The next membership change retries the update. */
                return;
        }
        changed |= c->alive.awaited_hash != awaited;
        /* In a small cluster every eligible node fits in the candidate list, so a change in the links that a
         * member advertises concerns only the dataplane thread and needs no new election. */
        changed |= c->alive.links_hash != links && c->alive.n > CANDIDATE_LIST_MAX;
        if (speaker_nodes_set_members(&c->speaker_nodes, members, n, uv_now(c->loop)) < 0)
                retry_after_oom(c);
        l2view_use_spread_groups(c->view, dataplane_members_spread(members, n) == NODE_META_SPREAD_ON);
        if (!changed) {
                arm_timer(c);
                return;
        }
        c->node_addresses_dirty = true;
        failover_events_add_nodes(&c->failover_events, c->alive.names, c->alive.n);
        l2view_members_changed(c->view);
        node_watch_mark_dirty(c->node_watch);
        start_if_synced(c);
        arm_timer(c);
}

void control_on_dataplane_event(struct control *c, const struct dataplane_event *ev)
{
        if (c->closer.closing)
                return;
        l2report_on_dataplane_event(c->node_report, ev);
        switch (ev->type) {
        case DATAPLANE_LINKS:
                c->no_packet_socket = link_health_no_sockets(ev->links, ev->n_links);
                warm_start_on_links(c->warm_start, ev->links, ev->n_links);
                if (l2view_update_links(c->view, ev->links, ev->n_links, uv_now(c->loop)) < 0)
                        retry_after_oom(c); /* The next link change retries the update. */
                arm_timer(c);
                break;
        case DATAPLANE_FAILOVER: on_failover_event(c, ev->failover); break;
        case DATAPLANE_MEMBERS: on_members(c, ev->members, ev->n_members); break;
        case DATAPLANE_NODE_STATUS:
                failover_events_report_selftest(
                        &c->failover_events, c->view, ev->node_status->failures, ev->node_status->n_failures);
                break;
        case DATAPLANE_CHECK_API: api_check_start(c->api_check); break;
        case DATAPLANE_READ_POD: pod_reader_read_node(c->pod_reader, ev->node); break;
        case DATAPLANE_LEFT: break; /* Handled by the caller of dataplane_leave(). */
        case DATAPLANE_PROBE_RESULTS:
                warm_start_on_probe_results(c->warm_start, ev->probe_results, ev->n_probe_results);
                break;
        case DATAPLANE_WARNING: log_warn("wire", F_STR("reason", ev->message)); break;
        }
}

/* ---- setup and teardown ---- */

static void control_free(struct control *c)
{
        config_errors_logged_free(&c->logged_config_errors);
        l2view_free(c->view);
        control_members_fini(&c->alive);
        speaker_nodes_fini(&c->speaker_nodes);
        failover_events_fini(&c->failover_events);
        free(c->ns);
        free(c->node);
        free(c->pod);
        free(c);
}

static void destroy(void *object)
{
        (void)control_free(object);
}

void control_read_own_pod(struct control *c)
{
        pod_reader_read_own(c->pod_reader);
}

void control_flush_events(struct control *c)
{
        if (!c->events || c->closer.closing)
                return;
        failover_events_record_moves(&c->failover_events, c->view);
        events_flush(c->events);
}

bool control_events_flushed(const struct control *c)
{
        return !c->events || events_is_idle(c->events);
}

void control_close(struct control *c, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&c->closer, closed, ctx))
                return;
        if (c->ownpod)
                ownpod_close(c->ownpod, closer_unref, closer_ref(&c->closer));
        for (int i = 0; i < N_RESOURCES; i++)
                if (c->informers[i].informer)
                        informer_close(c->informers[i].informer, closer_unref, closer_ref(&c->closer));
        if (c->peers)
                peers_close(c->peers, closer_unref, closer_ref(&c->closer));
        if (c->warm_start)
                warm_start_close(c->warm_start, closer_unref, closer_ref(&c->closer));
        if (c->api_check)
                api_check_close(c->api_check, closer_unref, closer_ref(&c->closer));
        if (c->pod_reader)
                pod_reader_close(c->pod_reader, closer_unref, closer_ref(&c->closer));
        if (c->node_watch)
                node_watch_close(TAKE(c->node_watch), closer_unref, closer_ref(&c->closer));
        if (c->events)
                events_close(c->events, closer_unref, closer_ref(&c->closer));
        if (c->l2status)
                service_status_close(c->l2status, closer_unref, closer_ref(&c->closer));
        if (c->node_report)
                l2report_close(c->node_report, closer_unref, closer_ref(&c->closer));
        if (c->confstate)
                confstate_close(c->confstate, closer_unref, closer_ref(&c->closer));
        closer_close_handle(&c->closer, &c->timer);
        closer_close_last(&c->closer, &c->outage_log_timer);
}

static int open_informers(struct control *c)
{
        for (int i = 0; i < N_RESOURCES; i++) {
                struct control_informer *inf = &c->informers[i];
                int r;

                inf->c = c;
                inf->resource = (enum control_resource)i;
                r = informer_new(&inf->informer, c->kube,
                        &(struct informer_conf){ .type = kinds[i].type,
                                .ns = kinds[i].own_ns ? c->ns : NULL,
                                .decode = kinds[i].decode,
                                .on_change = on_object,
                                .on_synced = on_synced,
                                .on_state = on_informer_state,
                                .debounce_denials = true,
                                .on_bad_object = on_decode_error,
                                .ctx = inf });
                if (r < 0)
                        return r;
        }
        return 0;
}

static size_t get_inactive_vips(void *ctx, struct ip *ips, size_t max)
{
        return l2view_inactive_vips(((const struct control *)ctx)->view, ips, max);
}

static void write_report(void *ctx, const char *text)
{
        struct control *c = ctx;

        confstate_annotate(c->confstate, NODEREPORT_ANNOTATION, text);
}

static int open_writers(struct control *c, const struct control_conf *conf)
{
        int r = events_new(&c->events, c->kube, "metallb-speaker", c->node, conf->reg);

        if (r < 0)
                return r;
        c->service_events.events = c->failover_events.events = c->events;
        r = service_status_new(&c->l2status,
                &(struct service_status_conf){ .kube = c->kube,
                        .ns = c->ns,
                        .node = c->node,
                        .retain_ms = KEEP_STATUS_MS,
                        .on_new_announcement = on_new_status,
                        .ctx = c });
        if (r < 0)
                return r;
        r = confstate_new(&c->confstate, c->loop,
                &(struct confstate_conf){ .kube = c->kube, .ns = c->ns, .node = c->node });
        if (r < 0)
                return r;
        r = l2report_new(&c->node_report,
                &(struct l2report_conf){ .loop = c->loop,
                        .memberlist = c->use_memberlist,
                        .ignore_exclude_lb = conf->ignore_exclude,
                        .any_subnet = conf->any_subnet,
                        .forwarding = conf->forwarding,
                        .write = write_report,
                        .unannounced_ips = get_inactive_vips,
                        .reg = conf->reg,
                        .ctx = c });
        if (r < 0)
                return r;
        c->pod_lookup_done = c->pod[0] == '\0';
        if (c->pod_lookup_done)
                return 0;
        return ownpod_new(&c->ownpod,
                &(struct ownpod_conf){
                        .kube = c->kube, .ns = c->ns, .pod = c->pod, .on_uid = on_uid, .ctx = c });
}

static void open_metrics(struct control *c, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_k8s_client_updates_total",
                        "Kubernetes object updates that were processed.", .series = &c->updates },
                { METRIC_COUNTER, "metallb_k8s_client_update_errors_total",
                        "Kubernetes object updates that failed to be processed.",
                        .series = &c->update_errors },
                { METRIC_GAUGE, "metallb_k8s_client_config_loaded_bool",
                        "1 if the configuration has been loaded at least once.", .series = &c->loaded },
                { METRIC_GAUGE, "metallb_k8s_client_config_stale_bool",
                        "1 while an IPAddressPool or L2Advertisement is invalid and does not fully apply.",
                        .series = &c->stale },
        };

        (void)metrics_register(reg, defs, ARRAY_LEN(defs));
        service_events_init(&c->service_events, c->node, reg);
        failover_events_init(&c->failover_events, c->node, reg);
}

static void save_vip(void *ctx, const struct l2view_active_vip *active)
{
        state_file_add(ctx, &active->ip, active->interfaces, active->n_interfaces, active->ns, active->name);
}

static void save_active_vips(void *ctx, struct state_file_writer *w)
{
        const struct control *c = ctx;

        l2view_each_active_vip(c->view, save_vip, w);
}

static void publish_saved(void *ctx, struct desired *d)
{
        struct control *c = ctx;

        c->publish(c->ctx, d);
}

static void on_peers(void *ctx, const struct ip *ips, size_t n, size_t n_starting)
{
        struct control *c = ctx;
        /* MetalLB 0.14 does not let the speaker get its Pod, and before 0.14.6 does not tell it the name. */
        const char *uid = peers_find_uid(c->peers, c->node, c->pod);

        if (uid)
                pod_reader_set_own_uid(c->pod_reader, uid);
        c->on_peers(c->ctx, ips, n, n_starting);
        c->node_addresses_dirty = true;
        arm_timer(c);
}

static void on_pod_node(void *ctx, const char *old, const char *now)
{
        struct control *c = ctx;

        if (speaker_nodes_update_pod(&c->speaker_nodes, old, now, uv_now(c->loop)) < 0)
                retry_after_oom(c);
        arm_timer(c);
}

static int open_peers(struct control *c, const struct control_conf *conf)
{
        if (!c->use_memberlist)
                return 0;
        c->node_addresses = (struct node_addresses){ .on_change = conf->on_nodes, .ctx = conf->ctx };
        return peers_new(&c->peers,
                &(struct peers_conf){ .kube = c->kube,
                        .ns = c->ns,
                        .labels = conf->ml_labels,
                        .family = conf->memberlist_family,
                        .on_peers = on_peers,
                        .on_pod_node = on_pod_node,
                        .ctx = c });
}

static int open_warm_start(struct control *c, const struct control_conf *conf)
{
        return warm_start_new(&c->warm_start,
                &(struct warm_start_conf){ .loop = c->loop,
                        .path = conf->state_file_path,
                        .node = c->node,
                        .reg = conf->reg,
                        .announced = c->service_events.announced,
                        .publish = publish_saved,
                        .write = save_active_vips,
                        .ctx = c });
}

static int open_api_check(struct control *c, const struct control_conf *conf)
{
        return api_check_new(&c->api_check, c->kube, conf->on_api_checked, conf->ctx);
}

static void on_own_pod(void *ctx, bool deleted)
{
        struct control *c = ctx;

        c->on_own_pod(c->ctx, deleted);
}

static void on_node_pod(void *ctx, const char *node, const struct pod *pod)
{
        struct control *c = ctx;

        c->on_pod(c->ctx, node,
                &(struct failover_pod){ .uid = fnv_text(FNV_BASIS, pod->meta.uid),
                        .restart_count = pod->restart_count,
                        .ended = pod->state == POD_CONTAINER_ENDED });
}

static int open_pod_reader(struct control *c, const struct control_conf *conf)
{
        c->on_pod = conf->on_pod;
        c->on_own_pod = conf->on_own_pod;
        return pod_reader_new(&c->pod_reader,
                &(struct pod_reader_conf){ .kube = c->kube,
                        .ns = c->ns,
                        .node = c->node,
                        .pod = c->pod,
                        .labels = conf->use_memberlist ? conf->ml_labels : "",
                        .on_own = on_own_pod,
                        .on_node = on_node_pod,
                        .ctx = c });
}

static int report_watched(void *ctx, const struct nodereport_watched *v, size_t n)
{
        return l2report_set_watched(((struct control *)ctx)->node_report, v, n);
}

static int open_node_watch(struct control *c, const struct control_conf *conf)
{
        return node_watch_new(&c->node_watch,
                &(struct node_watch_conf){ .loop = c->loop,
                        .node = c->node,
                        .nodes = c->informers[NODES].informer,
                        .speakers = c->use_memberlist ? &c->members : conf->members,
                        .failover_ms = conf->failover_ms,
                        .memberlist_port = conf->memberlist_port,
                        .on_change = report_watched,
                        .ctx = c });
}

static int open_components(struct control *c, const struct control_conf *conf)
{
        int r = open_warm_start(c, conf);

        if (r == 0)
                r = open_api_check(c, conf);
        if (r == 0)
                r = open_pod_reader(c, conf);
        if (r == 0)
                r = open_peers(c, conf);
        if (r == 0)
                r = open_writers(c, conf);
        if (r == 0)
                r = open_informers(c);
        if (r == 0 && conf->report_dead_nodes)
                r = open_node_watch(c, conf);
        return r;
}

int control_new(struct control **ret, const struct control_conf *conf)
{
        struct control *c = xcalloc(1, sizeof(*c));
        int r = -ENOMEM;

        *ret = NULL;
        if (!c)
                return -ENOMEM;
        c->kube = conf->kube;
        c->loop = kube_loop(conf->kube);
        c->publish = conf->publish;
        c->on_peers = conf->on_peers;
        c->on_synced = conf->on_synced;
        c->ctx = conf->ctx;
        c->use_memberlist = conf->use_memberlist;
        c->alive.known = !conf->use_memberlist;
        c->members = (struct members){ control_members_has, &c->alive, speaker_nodes_has, &c->speaker_nodes };
        c->ns = xstrdup(conf->ns);
        c->node = xstrdup(conf->node);
        c->pod = xstrdup(conf->pod);
        if (c->ns && c->node && c->pod)
                r = l2view_new(&c->view,
                        &(struct l2view_conf){ .node = conf->node,
                                .lb_class = conf->lb_class,
                                .ignore_exclude = conf->ignore_exclude,
                                .grace_ms = conf->grace_ms,
                                .use_candidate_lists = conf->use_memberlist,
                                .probe_new_vips = conf->probes,
                                .members = conf->use_memberlist ? &c->members : conf->members,
                                .reachability = conf->use_memberlist ? control_members_reachability : NULL,
                                .reachability_ctx = &c->alive });
        if (r < 0) {
                control_free(c);
                return r;
        }
        c->started_ms = uv_now(c->loop);
        (void)uv_timer_init(c->loop, &c->timer); /* Never fails. */
        (void)uv_timer_init(c->loop, &c->outage_log_timer);
        c->timer.data = c->outage_log_timer.data = c;
        closer_init(&c->closer, destroy, c);
        *ret = c;
        open_metrics(c, conf->reg);
        r = open_components(c, conf);
        return r;
}
