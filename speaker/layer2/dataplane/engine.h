/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* engine - all the work of the dataplane thread, on one libuv loop. The engine connects the link table, the
 * packet sockets, the desired set, the announcement schedule and the metrics. It creates no thread itself;
 * thread.h runs it on one. All calls and callbacks happen on the loop passed to engine_new().
 *
 * The engine uses an interface if that interface is up, is Ethernet, supports broadcast, is not excluded, and
 * is not enslaved to a bridge or bond. An interface in a VRF is used only for VIPs whose L2Advertisement
 * names it. An interface has a packet socket for an address family while the desired set allows a VIP of that
 * family on the interface.
 *
 * If several interfaces are on the same LAN (see net/segment.h), only one of them replies. Among the running
 * interfaces on which the VIP is allowed, the engine prefers an interface whose subnet contains the VIP, and
 * then the lowest interface index. Another interface replies, after a short wait, only to a host that the
 * preferred interfaces do not hear. */
#include <uv.h>

#include "common/base/err.h"
#include "common/runtime/metrics.h"
#include "speaker/layer2/dataplane/thread.h"
#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/net/exclude.h"

struct engine;

/* A snapshot of the interfaces that the engine uses, in a single allocation. */
struct engine_link_list {
        size_t n;
        /* n plus the number of bond members appended to v, which are listed only for their MAC addresses; see
         * linktab_bond_may_use_mac(). */
        size_t n_all;
        struct link_state_iface *v;
};

/* Copies @conf, of which exclude_file and heartbeat_ms are not used. @exclude lists the interfaces to exclude and
 * may be NULL; the engine takes ownership of it on success.
 *
 * conf->on_event runs on the engine's thread, and never from within this call. DATAPLANE_LINKS,
 * DATAPLANE_MEMBERS and DATAPLANE_NODE_STATUS carry no data: they mean that the result of the corresponding
 * engine_get_*() function has changed.
 *
 * Returns 0, or a negative error code with a message in @e. After a failure the caller must run the loop until
 * it has no handles left. */
int engine_new(struct engine **ret, uv_loop_t *loop, const struct dataplane_conf *conf,
        struct exclude *exclude, struct err *e) MUST_CHECK;
/* Makes the calling thread the only one that may use the engine. Until then, that is the thread that called
 * engine_new(). */
void engine_adopt(struct engine *e);
void engine_close(struct engine *e, void (*closed)(void *ctx), void *ctx);

/* Takes ownership of @d. The first desired set must be full, not partial (see shared/desired.h). */
void engine_set_desired(struct engine *e, struct desired *d);
/* Memberlist operations. The following three functions do nothing if memberlist is disabled. */
void engine_join(struct engine *e); /* See dataplane_join(). */
void engine_set_peers(struct engine *e, const struct ip *peers, size_t n, size_t n_starting);
void engine_set_keys(struct engine *e, const struct keyring *keys);

void engine_set_nodes(struct engine *e, struct node_macs_table *table); /* Takes ownership of @table. */
void engine_report_api(struct engine *e, bool reachable); /* See dataplane_report_api(). */
/* See dataplane_report_pod(). */
void engine_report_pod(struct engine *e, const char *node, const struct failover_pod *pod);
void engine_leave(struct engine *e, bool pod_deleted); /* See dataplane_leave(). */
/* Returns the memberlist members in a single allocation, which the caller frees with free(). Returns NULL if
 * memberlist is disabled. */
struct dataplane_member *engine_get_members(const struct engine *e, size_t *ret_n) MUST_CHECK;
/* Returns this node's status in a single allocation, which the caller frees with free(). */
struct dataplane_node_status *engine_get_node_status(const struct engine *e) MUST_CHECK;
/* Takes ownership of @x. NULL excludes no interface. */
void engine_set_exclude(struct engine *e, struct exclude *x);
/* Returns a snapshot of the interfaces that the engine uses, which the caller frees with free(). */
struct engine_link_list *engine_get_links(const struct engine *e) MUST_CHECK;
