/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* gossip - the sockets of a ring: UDP and TCP on one port of a libuv loop (the wire thread's), around swim.h. A member
 * that Go members take for one of theirs. All calls and callbacks on that loop; callbacks never inside a call.
 *
 * Bounds against anybody who can reach the port: connections in all and per address, bytes held in all, one deadline a
 * connection; members as in swim.h; what datagrams and streams unfold to as in packet.h. */
#include <uv.h>

#include "common/base/err.h"
#include "common/runtime/metrics.h"
#include "speaker/memberlist/packet.h"
#include "speaker/memberlist/swim.h"

#define GOSSIP_PORT         7946
#define GOSSIP_CONNS_MAX    128 /* accepted at a time, and as many dialled */
#define GOSSIP_CONNS_PER_IP 32 /* of those accepted */
#define GOSSIP_HELD_MAX     (32u << 20) /* bytes received on streams and not yet read, in all */
#define GOSSIP_PEERS_MAX    20000

struct gossip;

struct gossip_conf { /* copied */
        const char *name; /* of the member: the Node's */
        struct ip bind; /* listened on; may be 0.0.0.0 */
        struct ip at; /* what others are told, of the same family; IP_NONE: bind */
        uint16_t port; /* 0: GOSSIP_PORT */
        const char *label; /* NULL: none */
        uint8_t delegate[3]; /* see swim_conf; 0 in a ring of speakers */
        bool quiet; /* the ports are taken, but nobody is answered and nobody dialled before gossip_begin() */
        struct tuning tuning;
        struct keyring keys;
        struct metrics *reg; /* may be NULL */
        /* A member NULL (with SWIM_UPDATE): events were lost, too many or for want of memory; look at all members. */
        void (*event)(void *ctx, const struct swim_event *ev); /* may be NULL */
        void (*warning)(void *ctx, const char *words); /* once a minute of each kind; may be NULL */
        void *ctx;
};

/* 0; -EINVAL; -ENOMEM; what the sockets say, with words. After a failure the loop must run once more before it is closed. */
int gossip_new(
        struct gossip **ret, uv_loop_t *loop, const struct gossip_conf *conf, struct err *e) MUST_CHECK;
/* Ends the quiet; what was sent to us until then is lost. A second call does nothing. */
void gossip_begin(struct gossip *g);
/* Closes at once, without leaving: peers will take it for dead. gossip_leave() first for an orderly end. A second call
 * does nothing; @closed may be NULL. */
void gossip_close(struct gossip *g, void (*closed)(void *ctx), void *ctx);

/* Where members may be (addresses of the speakers' pods, ours among them or not; port 0: the ring's). Replaces the list.
 * Those that no living member has are joined at once, in parallel, each attempt bounded by a fifth of tcp_timeout; and
 * again with back-off from 1 to 10 s while they stay out. 0, -E2BIG, -ENOMEM: the list is as before. */
int gossip_peers(struct gossip *g, const struct swim_addr *peers, size_t n) MUST_CHECK;
/* A first list was given, and every peer of it was tried, or one push/pull succeeded. */
bool gossip_joined(const struct gossip *g);

int gossip_set_meta(struct gossip *g, const uint8_t *meta, size_t n) MUST_CHECK;
void gossip_tell(struct gossip *g, const char *const *names, size_t n); /* see swim_tell() */
void gossip_sync(struct gossip *g, const char *name); /* see swim_sync() */
int gossip_watch(struct gossip *g, const struct swim_watch *w) MUST_CHECK;
void gossip_keys(struct gossip *g, const struct keyring *keys); /* copied; from now on */
/* Tells the ring, waits until it is told or @timeout_ms passed, then @done, unless closed before. Pings are answered until
 * gossip_close(). Once. */
void gossip_leave(struct gossip *g, uint32_t timeout_ms, void (*done)(void *ctx), void *ctx);

const struct swim *gossip_swim(const struct gossip *g); /* for questions */
