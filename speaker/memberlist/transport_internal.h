/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* gossip_int - what the files of gossip share: the object, and who calls whom. gossip.c owns the core, its timer and the
 * queue of events; gossip_udp.c the datagrams; gossip_tcp.c the connections; gossip_stat.c counters and words. */
#include "common/runtime/log.h"
#include "speaker/memberlist/join.h"
#include "speaker/memberlist/key_hints.h"
#include "speaker/memberlist/transport.h"

#define GOSSIP_TYPES 16 /* message types are below it */

enum gossip_join_result { GOSSIP_JOIN_OK, GOSSIP_JOIN_FAILED, GOSSIP_N_JOINS };

enum gossip_warning {
        GOSSIP_WARN_PEER, /* it takes no part: another key, most likely */
        GOSSIP_WARN_VERSION,
        GOSSIP_WARN_CONFLICT,
        GOSSIP_WARN_ADDRESS,
        GOSSIP_N_WARNINGS
};

struct gossip_stat {
        struct metrics *reg; /* NULL: none */
        struct series *members[4]; /* by enum swim_status */
        struct series *messages[2][GOSSIP_TYPES]; /* in, out */
        struct series *bytes[2][2]; /* in, out; UDP, TCP */
        struct series *drops[PACKET_N_DROPS];
        struct series *unsent, *bad, *refused_streams;
        struct series *joins[GOSSIP_N_JOINS];
        struct series *suspicions, *refutations, *conflicts, *probes, *probe_failures, *refused_members,
                *health;
        struct swim_counts said; /* what was told to the registry so far */
        uint64_t next_ms;
        char words[256]; /* to be told */
        uint64_t next_warning_ms[GOSSIP_N_WARNINGS];
        struct log_limit join_limit;
};

struct gossip {
        uv_loop_t *loop;
        struct gossip_conf conf; /* its strings are ours */
        char *name, *label;
        struct packet_conf layers; /* keys: conf.keys */
        struct dialect dialect;
        struct swim *swim;
        struct joins joins;
        uv_timer_t timer;
        uv_udp_t udp;
        uv_tcp_t server;
        unsigned n_open; /* handles, connections' ones too */
        bool closing;
        void (*closed)(void *ctx);
        void *closed_ctx;

        struct gossip_queued *events, **events_end;
        size_t n_events;
        bool events_lost;

        bool leaving, told_left; /* from gossip_leave() on, and when @left was called, for good */
        void (*left)(void *ctx); /* may be NULL */
        void *left_ctx;
        uint64_t leave_due_ms;

        char *udp_in; /* several datagrams of the largest size */
        struct buf scratch, udp_out; /* reused by one datagram after the other */
        struct gossip_conn *conns;
        size_t n_accepted, n_dialled;
        size_t held; /* bytes in the connections' buffers */
        uint64_t accept_due_ms; /* a connection waits to be taken; 0: none */
        char *tcp_in; /* what one read gets */
        struct gossip_stat stat;
};

/* gossip.c */
void gossip_on_handle_closed(struct gossip *g); /* after each of n_open */
void gossip_settle(
        struct gossip *g); /* at the end of each callback of the loop: tells events, arms the timer */

struct packet_conf gossip_layers(
        const struct gossip *g, const struct ip *to); /* as that peer understands it */

/* gossip_udp.c */
int gossip_udp_open(struct gossip *g) MUST_CHECK; /* the handle is open even if it fails, if n_open grew */
void gossip_udp_send(struct gossip *g, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc);

/* gossip_tcp.c */
int gossip_tcp_open(struct gossip *g) MUST_CHECK; /* likewise */
/* Dial. What comes of it goes to the core; a join's outcome to joins_done(). -ENOBUFS: too many already. */
int gossip_tcp_push_pull(
        struct gossip *g, const struct swim_addr *to, bool join, uint64_t timeout_ms) MUST_CHECK;
int gossip_tcp_ping(struct gossip *g, const struct swim_addr *to, const char *node, uint32_t seq,
        uint64_t timeout_ms) MUST_CHECK;
void gossip_tcp_accept(struct gossip *g); /* what waits to be taken */
void gossip_tcp_close_all(struct gossip *g);

/* gossip_stat.c */
void gossip_stat_init(struct gossip *g);
void gossip_stat_sync(struct gossip *g); /* at most once a second: what the core counts */
void gossip_stat_message(struct gossip *g, unsigned direction, const uint8_t *bytes, size_t n);
/* Told at the end of the callback; of a kind at most one a minute, whoever causes them. */
void gossip_warn(struct gossip *g, enum gossip_warning kind, const char *fmt, ...) PRINTF_LIKE(3, 4);
void gossip_stat_tell(struct gossip *g); /* may close */

/* Addresses of sockets. False: neither IPv4 nor IPv6. */
bool gossip_addr_from(struct swim_addr *ret, const struct sockaddr *sa);
void gossip_free_bind(uv_handle_t *h, enum ip_family family); /* before it is bound */
void gossip_addr_to(struct sockaddr_storage *ret, const struct swim_addr *at);
