/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* transport_internal - declarations shared by the files of the memberlist transport.
 *
 * transport.c owns the SWIM state machine, its timer and the event queue. udp.c handles datagrams, tcp.c
 * handles connections, and metrics.c handles metrics and warnings. */
#include "common/runtime/log.h"
#include "speaker/memberlist/join.h"
#include "speaker/memberlist/key_hints.h"
#include "speaker/memberlist/transport.h"

#define GOSSIP_TYPES 16 /* upper bound of the message types that are counted */

enum gossip_join_result { GOSSIP_JOIN_OK, GOSSIP_JOIN_FAILED, GOSSIP_N_JOINS };

enum gossip_warning {
        GOSSIP_WARN_PEER, /* A peer cannot take part, most likely because it has another key. */
        GOSSIP_WARN_VERSION,
        GOSSIP_WARN_CONFLICT,
        GOSSIP_WARN_ADDRESS,
        GOSSIP_N_WARNINGS
};

struct gossip_stat {
        struct metrics *reg; /* NULL: metrics are disabled */
        struct series *members[4]; /* indexed by enum swim_status */
        struct series *messages[2][GOSSIP_TYPES]; /* indexed by direction (0 in, 1 out) and message type */
        struct series *bytes[2][2]; /* indexed by direction (0 in, 1 out) and transport (0 UDP, 1 TCP) */
        struct series *drops[PACKET_N_DROPS];
        struct series *unsent, *bad, *refused_streams;
        struct series *joins[GOSSIP_N_JOINS];
        struct series *suspicions, *refutations, *conflicts, *probes, *probe_failures, *refused_members,
                *health;
        struct swim_counts said; /* the SWIM counters as last copied to the registry */
        uint64_t next_ms;
        char words[256]; /* the warning waiting to be delivered; "": none */
        uint64_t next_warning_ms[GOSSIP_N_WARNINGS];
        struct log_limit join_limit;
};

struct gossip {
        uv_loop_t *loop;
        struct gossip_conf conf; /* its strings point to name and label below */
        char *name, *label;
        struct packet_conf layers; /* its keys field points to conf.keys */
        struct dialect dialect;
        struct swim *swim;
        struct joins joins;
        uv_timer_t timer;
        uv_udp_t udp;
        uv_tcp_t server;
        unsigned n_open; /* open libuv handles, including those of connections */
        bool closing;
        void (*closed)(void *ctx);
        void *closed_ctx;

        struct gossip_queued *events, **events_end;
        size_t n_events;
        bool events_lost;

        /* Set when memberlist_leave() is called and when the leave completes, respectively. Never cleared. */
        bool leaving, told_left;
        void (*left)(void *ctx); /* may be NULL */
        void *left_ctx;
        uint64_t leave_due_ms;

        char *udp_in; /* receive buffer for several datagrams of maximum size */
        struct buf scratch, udp_out; /* buffers reused for every datagram */
        struct gossip_conn *conns;
        size_t n_accepted, n_dialled;
        size_t held; /* total bytes in the connections' buffers */
        uint64_t accept_due_ms; /* When to retry accepting a pending connection; 0: none is pending. */
        char *tcp_in; /* read buffer shared by all connections */
        struct gossip_stat stat;
};

/* transport.c */
void gossip_on_handle_closed(struct gossip *g); /* Call this when a handle counted in n_open has closed. */
/* Delivers pending events and rearms the timer. Call this at the end of every libuv callback. */
void gossip_settle(struct gossip *g);

/* Returns the packet settings with the key variant that the peer at @to uses. */
struct packet_conf gossip_layers(const struct gossip *g, const struct ip *to);

/* udp.c */
/* If n_open was incremented, the handle is open and must be closed even after a failure. */
int gossip_udp_open(struct gossip *g) MUST_CHECK;
void gossip_udp_send(struct gossip *g, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc);

/* tcp.c */
/* The handle may stay open after a failure, as with memberlist_udp_open(). */
int gossip_tcp_open(struct gossip *g) MUST_CHECK;
/* These two functions open an outbound connection. The response goes to the SWIM state machine, and the
 * outcome of a join goes to join_done(). They return -ENOBUFS if there are too many outbound connections. */
int gossip_tcp_push_pull(
        struct gossip *g, const struct swim_addr *to, bool join, uint64_t timeout_ms) MUST_CHECK;
int gossip_tcp_ping(struct gossip *g, const struct swim_addr *to, const char *node, uint32_t seq,
        uint64_t timeout_ms) MUST_CHECK;
void gossip_tcp_accept(struct gossip *g); /* accepts the pending connection */
void gossip_tcp_close_all(struct gossip *g);

/* metrics.c */
void gossip_stat_init(struct gossip *g);
/* Copies the SWIM counters to the registry, at most once per second. */
void gossip_stat_sync(struct gossip *g);
void gossip_stat_message(struct gossip *g, unsigned direction, const uint8_t *bytes, size_t n);
/* Queues a warning for delivery at the end of the libuv callback. Each kind is limited to one per minute,
 * regardless of which peer causes it. */
void gossip_warn(struct gossip *g, enum gossip_warning kind, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Delivers the queued warning. The warning callback may close the member. */
void gossip_stat_tell(struct gossip *g);

/* Converts a socket address. Returns false if it is neither IPv4 nor IPv6. */
bool gossip_addr_from(struct swim_addr *ret, const struct sockaddr *sa);
void gossip_free_bind(uv_handle_t *h, enum ip_family family); /* call before binding the socket */
void gossip_addr_to(struct sockaddr_storage *ret, const struct swim_addr *at);
