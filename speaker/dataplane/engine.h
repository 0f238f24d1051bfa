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
#include "speaker/dataplane/thread.h"
#include "speaker/failover/failover.h"
#include "speaker/net/exclude.h"

struct engine;

struct engine_conf { /* Copied by engine_new(). */
        /* See dataplane_conf in thread.h. The engine applies no defaults. */
        uint32_t refresh_ms, max_frames_s, max_sender_s, announce_rate;
        struct metrics *reg; /* May be NULL. */
        /* Interfaces to exclude; NULL excludes none. The engine takes ownership if engine_new() succeeds. */
        struct exclude *exclude;
        void (*on_links)(void *ctx); /* Called when the result of engine_get_links() has changed. */
        void (*on_probe_results)(void *ctx, const struct dataplane_probe_result *v, size_t n);
        void (*on_failover)(void *ctx, const struct failover_event *ev);
        /* This node's name in candidate lists; borrowed. May be NULL if no candidate lists are used. */
        const char *node;
        enum failover_policy policy;
        unsigned probes; /* Number of conflict probes before the first use of a VIP; 0 disables them. */
        uint32_t probe_gap_ms, failback_ms, initial_failback_ms; /* See failover_conf. */
        uint32_t failover_ms, restart_grace_ms; /* See failover_conf. 0 selects the default failover time. */
        enum failover_forwarding_mode forwarding;
        uint32_t selftest_ms; /* Interval of the self-test (failover/selftest.h); 0 disables the self-test. */
        bool require_subnet;
        bool spread_groups; /* --spread-groups */
        /* Memberlist settings, which are copied; NULL disables memberlist. */
        const struct memberlist_conf *gossip;
        void (*on_members)(void *ctx); /* Called when the result of engine_get_members() has changed. */
        /* Called when the result of engine_get_node_status() has changed. */
        void (*on_node_status)(void *ctx);
        void (*on_left)(void *ctx); /* Called when the handover started by engine_leave() has finished. */
        void (*on_check_api)(void *ctx); /* Asks for a call of engine_report_api(). May be NULL. */
        void (*on_warning)(void *ctx, const char *message);
        void *ctx;
};

/* A snapshot of the interfaces that the engine uses, in a single allocation. */
struct engine_link_list {
        size_t n;
        /* n plus the number of bond members appended to v, which are listed only for their MAC addresses; see
         * linktab_bond_may_use_mac(). */
        size_t n_all;
        struct link_state_iface *v;
};

/* Never invokes a callback synchronously. Returns 0, or a negative error code with a message in @e. After a
 * failure the caller must run the loop until it has no handles left. */
int engine_new(
        struct engine **ret, uv_loop_t *loop, const struct engine_conf *conf, struct err *e) MUST_CHECK;
/* Makes the calling thread the only one that may use the engine. Until then, that is the thread that called
 * engine_new(). */
void engine_adopt(struct engine *e);
void engine_close(struct engine *e, void (*closed)(void *ctx), void *ctx);

/* Takes ownership of @d. The first desired set must be full, not partial (see failover/desired.h). */
void engine_set_desired(struct engine *e, struct desired *d);
/* Memberlist operations. The following three functions do nothing if memberlist is disabled. */
void engine_join(struct engine *e); /* See dataplane_join(). */
void engine_set_peers(struct engine *e, const struct ip *peers, size_t n);
void engine_set_keys(struct engine *e, const struct keyring *keys);
void engine_report_api(struct engine *e, bool reachable); /* See dataplane_report_api(). */
void engine_leave(struct engine *e); /* See dataplane_leave(). Calls on_left when done. */
/* Returns the memberlist members in a single allocation, which the caller frees with free(). Returns NULL if
 * allocation fails or memberlist is disabled. */
struct dataplane_member *engine_get_members(const struct engine *e, size_t *ret_n) MUST_CHECK;
/* Returns this node's status in a single allocation, which the caller frees with free(). Returns NULL if
 * allocation fails. */
struct dataplane_node_status *engine_get_node_status(const struct engine *e) MUST_CHECK;
/* Takes ownership of @x. NULL excludes no interface. */
void engine_set_exclude(struct engine *e, struct exclude *x);
/* Returns a snapshot of the interfaces that the engine uses, which the caller frees with free(). Returns NULL
 * if allocation fails. */
struct engine_link_list *engine_get_links(const struct engine *e) MUST_CHECK;
