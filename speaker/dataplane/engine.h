/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* engine - everything that the wire thread does, on one loop and without threads of its own: it joins links, packet
 * sockets, the announced set, the schedule and the counters. wire.h puts it on a thread. All calls and callbacks are on
 * the loop given to engine_new().
 *
 * A port is an interface that can speak and may: up, Ethernet, broadcast-capable, not excluded, and not enslaved to
 * a bridge or bond. A member of a VRF is used only for addresses whose advertisement names it. A port has a packet
 * socket for a family while an owned address of that family is allowed on it.
 *
 * Who answers, where several ports hang on one LAN (see segment.h): of those that are allowed and running, the one with
 * an own subnet that holds the address, then the one with the lowest interface index. */
#include <uv.h>

#include "common/base/err.h"
#include "common/runtime/metrics.h"
#include "speaker/dataplane/thread.h"
#include "speaker/failover/failover.h"
#include "speaker/net/exclude.h"

struct engine;

struct engine_conf { /* copied */
        uint32_t refresh_ms, max_frames_s, max_sender_s; /* see wire.h; no defaults here */
        struct metrics *reg; /* may be NULL */
        struct exclude *exclude; /* taken on success; NULL: nothing is excluded */
        void (*on_links)(void *ctx); /* engine_links() gives something else now */
        void (*on_asked)(void *ctx, const struct wire_asked *v, size_t n);
        void (*on_duty)(void *ctx, const struct duty_event *ev);
        const char *node; /* own name in lines; NULL: there are none */
        enum duty_policy policy;
        unsigned probes; /* before first use; 0: none */
        uint32_t probe_gap_ms, failback_ms, return_ms; /* see duty_conf */
        uint32_t selftest_ms; /* 0: off */
        bool require_subnet;
        const struct gossip_conf *gossip; /* NULL: no ring. Copied */
        void (*on_members)(void *ctx); /* engine_members() gives something else now */
        void (*on_self)(void *ctx); /* engine_self() gives something else now */
        void (*on_left)(void *ctx); /* what engine_leave() began is done */
        void (*on_warning)(void *ctx, const char *words);
        void *ctx;
};

/* A copy of the ports, in one block of memory. */
struct engine_view {
        size_t n;
        size_t n_all; /* with the links behind them that only lend their MACs, see linktab_lends_mac() */
        struct wire_link *v;
};

/* Never calls back synchronously. 0 or a negative code with words; the loop must then run to its end. */
int engine_new(
        struct engine **ret, uv_loop_t *loop, const struct engine_conf *conf, struct err *e) MUST_CHECK;
void engine_close(struct engine *e, void (*closed)(void *ctx), void *ctx);

void engine_desired(struct engine *e, struct desired *d); /* takes @d; the first one is whole */
/* The ring; without one they do nothing. */
void engine_begin(struct engine *e); /* see wire_begin() */
void engine_peers(struct engine *e, const struct ip *peers, size_t n);
void engine_keys(struct engine *e, const struct keyring *keys);
void engine_leave(struct engine *e); /* hands everything over, then on_left */
/* One block, to be freed with free(); NULL: no memory, or no ring. */
struct wire_member *engine_members(const struct engine *e, size_t *ret_n) MUST_CHECK;
/* The same. */
struct wire_self *engine_self(const struct engine *e) MUST_CHECK;
void engine_exclude(struct engine *e, struct exclude *x); /* takes @x; NULL: nothing is excluded */
/* NULL: no memory. The caller frees with free(). */
struct engine_view *engine_links(const struct engine *e) MUST_CHECK;
