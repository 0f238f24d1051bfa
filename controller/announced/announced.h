/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announced - computes the desired metallb.io/Announced condition of each Service.
 *
 * The condition names the nodes that announce the Service, according to the ServiceL2Status objects that the
 * speakers write. It also shows whether the speakers' self-tests on the LAN (speaker/layer2/failover/selftest.h)
 * confirm this. The ServiceL2Status objects of a speaker that is not alive (speaker_health.h) are ignored.
 *
 * A status object counts for the IPs that it names. One that names none, such as MetalLB's, counts for all. The named IPs are
 * recorded in a second condition; see record.c.
 *
 * BGP announces an IP if a ServiceBGPStatus (bgp_cache.h) names a peer with which the node's live speaker reports an
 * established session in the IP's family. One protocol for each IP makes the condition True. If the last such speaker
 * may only be restarting, the condition stays as it is for 30 s.
 *
 * The condition of an announced Service is False if the traffic for one of its IPs reaches no Pod; see delivery.c.
 *
 * When no node has announced a Service for 1.5 s, diagnosis.c loads its EndpointSlices to find the cause, so
 * that the condition has a reason within 2 s. If a node is elected and has no known problem, that node gets
 * 2 s to start announcing, and longer while new ServiceL2Status objects keep arriving.
 *
 * If no speaker has ever reported, but speaker Pods exist or Pods cannot be listed, the speakers get one
 * minute to start. If RBAC forbids listing ServiceL2Status objects or their CRD is not installed, one warning
 * is logged and no Service gets the condition. With --speakers=false no Service gets it either, and nothing is
 * logged or listed.
 *
 * The condition of a Service of another loadBalancerClass stays, unless this installation wrote it; see other_class.c.
 *
 * A condition that stays False is also recorded as a Warning event; see event.h. So is a spread
 * group annotation that has no effect; see spread.h. */
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/bgp_cache.h"
#include "controller/status/patch.h"

struct announced_status;

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct announced_status_conf {
        struct kube *kube;
        struct events *events;
        const char *ns, *lb_class;
        bool speakers_disabled; /* --speakers=false */
        const struct informer *pools, *services;
        const struct bgp_cache *bgp;
        /* Return the L2Advertisement and Node informers, or nullptr while those objects are not available. */
        const struct informer *(*l2advs)(void *ctx), *(*nodes)(void *ctx);
        /* Called when announced_status_desired() may return a different condition for this Service. */
        void (*on_service_changed)(void *ctx, const char *ns, const char *name);
        /* Called when the names or subnets of the nodes' network interfaces, as the speakers report them, have changed,
         * and when announced_status_speakers_pending() becomes false. */
        void (*on_ifaces_changed)(void *ctx);
        void *ctx;
};

int announced_status_new(struct announced_status **ret, const struct announced_status_conf *conf) MUST_CHECK;
/* Stops new diagnoses and further change notifications. */
void announced_status_stop(struct announced_status *a);
/* Closes asynchronously, then calls @closed. */
void announced_status_close(struct announced_status *a, void (*closed)(void *ctx), void *ctx);

/* Returns the desired condition of the Service @ns/@name. Pass nullptr for @s if the Service is deleted, has
 * no address, or is not handled by this controller. The returned strings are valid until the next call or
 * until the caller returns to the event loop, whichever comes first. */
struct patch_announced announced_status_desired(
        struct announced_status *a, const char *ns, const char *name, const struct service *s);
/* Returns the condition to write together with new IPs of a Service. @s has the planned IPs. The strings are valid as for
 * announced_status_desired(). */
struct patch_announced announced_status_planned(struct announced_status *a, const struct service *s);
/* Returns the speaker summary: which speakers are alive, their nodes' interfaces and their self-test
 * failures. It is built from those Nodes, speaker Pods and node reports that RBAC allows reading. Returns
 * nullptr if no summary is available. */
const struct announced_speakers *announced_status_speakers(struct announced_status *a);
/* Fills in what the speakers say about @s. Returns false if that is not known yet. @ret is valid until the
 * caller returns to the event loop. on_service_changed() is called when a speaker reports a conflict. */
bool announced_status_evidence(
        struct announced_status *a, const struct service *s, struct conflict_evidence *ret);
/* True if the speaker summary is not available yet but is expected. on_ifaces_changed() is called when the
 * wait ends. */
bool announced_status_speakers_pending(const struct announced_status *a);
/* Call when Nodes, pools or advertisements have changed, because the diagnoses may then be out of date.
 * @config_changed is true if the configuration changed in more than its status; the next diagnosis
 * then runs sooner. */
void announced_status_mark_dirty(struct announced_status *a, bool config_changed);
/* Call these from the callbacks of struct bgp_cache_conf. */
void announced_status_bgp_status_changed(
        struct announced_status *a, const struct object *old, const struct object *o);
void announced_status_bgp_lists_changed(struct announced_status *a);
