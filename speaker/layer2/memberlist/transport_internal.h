/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* transport_internal - declarations shared by the files of the memberlist transport.
 *
 * The files, from the lowest layer to the highest. The protocol files (swim.h, packet.h, join.h) are below
 * all of them.
 *
 * - socket.c, metrics.c: socket helpers; metrics and warnings.
 * - transport_loop.c, tcp.c: the event queue and the timer; connections.
 * - udp.c: datagrams and user messages.
 * - transport.c: lifecycle and commands.
 *
 * transport_loop.c and tcp.c call each other, because the timer opens connections (for joins) and every
 * callback of a connection rearms the timer. All other calls go downwards. */
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "speaker/layer2/memberlist/join.h"
#include "speaker/layer2/memberlist/key_hints.h"
#include "speaker/layer2/memberlist/transport.h"
#include "speaker/layer2/memberlist/wire/crypto.h"

constexpr int MEMBERLIST_N_MSG_TYPES = 16; /* upper bound of the message types that are counted */

enum memberlist_join_result { MEMBERLIST_JOIN_OK, MEMBERLIST_JOIN_FAILED, MEMBERLIST_N_JOIN_RESULTS };

enum memberlist_warning {
        /* A peer cannot take part in the cluster, most likely because it has another key. */
        MEMBERLIST_WARN_PEER,
        MEMBERLIST_WARN_VERSION,
        MEMBERLIST_WARN_CONFLICT,
        MEMBERLIST_WARN_ADDRESS,
        MEMBERLIST_N_WARNINGS
};

struct memberlist_metrics {
        struct metrics *reg; /* nullptr: metrics are disabled */
        struct series *members[4]; /* indexed by enum swim_status */
        /* Indexed by direction (0 in, 1 out) and message type. */
        struct series *messages[2][MEMBERLIST_N_MSG_TYPES];
        struct series *bytes[2][2]; /* indexed by direction (0 in, 1 out) and transport (0 UDP, 1 TCP) */
        struct series *drops[PACKET_N_DROPS];
        struct series *unsent, *malformed, *rejected_streams;
        struct series *joins[MEMBERLIST_N_JOIN_RESULTS];
        struct series *suspicions, *refutations, *conflicts, *probes, *probe_failures, *rejected_members,
                *health;
        struct swim_stats last_synced; /* the SWIM counters as last copied to the registry */
        uint64_t next_sync_ms;
        char pending_warning[256]; /* the warning waiting to be delivered; "": none */
        uint64_t next_warning_ms[MEMBERLIST_N_WARNINGS];
        struct log_limit join_limit;
};

struct memberlist {
        uv_loop_t *loop;
        struct memberlist_conf conf; /* conf.name and conf.label point to name and label below */
        char *name, *label;
        struct packet_conf packet_conf; /* its keys field points to conf.keys */
        struct memberlist_cipher cipher; /* for conf.keys */
        struct key_hints key_hints;
        struct swim *swim;
        struct join_list joins;
        uv_timer_t timer;
        uv_udp_t udp;
        uv_tcp_t server;
        struct closer closer;

        struct memberlist_queued_event *events, **events_end;
        size_t n_events;
        bool events_lost;

        /* Set when memberlist_leave() is called and when the leave completes, respectively. Never cleared. */
        bool leaving, leave_finished;
        void (*on_left)(void *ctx); /* may be nullptr */
        void *on_left_ctx;
        uint64_t leave_due_ms;

        char *udp_in; /* receive buffer for several datagrams of maximum size */
        struct buf scratch, udp_out; /* buffers reused for every datagram */
        /* The plaintext of an outgoing user message, and the result of memberlist_unseal(). They are separate
         * from scratch, which is in use while the user callback runs. */
        struct buf user_out, unsealed;
        uint8_t nonces[64][PACKET_NONCE_LEN]; /* random; the first n_nonces are unused */
        size_t n_nonces;
        struct memberlist_conn *conns;
        size_t n_inbound, n_outbound;
        size_t buffered; /* total bytes in the connections' buffers */
        char *tcp_in; /* read buffer shared by all connections */
        struct memberlist_metrics metrics;
};

/* socket.c */
/* Converts a socket address. Returns false if it is neither IPv4 nor IPv6. */
bool memberlist_addr_from_sockaddr(struct swim_addr *ret, const struct sockaddr *sa);
void memberlist_set_freebind(uv_handle_t *h, enum ip_family family); /* call before binding the socket */
void memberlist_addr_to_sockaddr(struct sockaddr_storage *ret, const struct swim_addr *at);
/* Returns the packet settings with the key variant that the peer at @to uses. */
struct packet_conf memberlist_packet_conf_for(const struct memberlist *ml, const struct ip *to);

/* metrics.c */
void memberlist_metrics_init(struct memberlist *ml);
/* Copies the SWIM counters to the registry, at most once per second. */
void memberlist_metrics_sync(struct memberlist *ml);
/* Counts the message in @bytes by its type. @direction is 0 for received and 1 for sent. */
void memberlist_metrics_count_message(
        struct memberlist *ml, unsigned direction, const uint8_t *bytes, size_t n);
/* Queues a warning for delivery at the end of the libuv callback. Each kind is limited to one per minute,
 * regardless of which peer causes it. */
void memberlist_warn(struct memberlist *ml, enum memberlist_warning kind, const char *fmt, ...)
        PRINTF_LIKE(3, 4);
/* Delivers the queued warning. The warning callback may close the member. */
void memberlist_flush_warning(struct memberlist *ml);

/* transport_loop.c */
/* The state machine's event callback. Queues a copy of @ev for delivery from the loop. */
void memberlist_queue_event(void *ctx, const struct swim_event *ev);
/* Arms the timer for the earliest pending work. The member must not be closing. */
void memberlist_arm_timer(struct memberlist *ml);
/* Frees the member, which must have no open handles. */
void memberlist_destroy(void *memberlist);

/* Delivers pending events and rearms the timer. Call this at the end of every libuv callback. */
void memberlist_finish_callback(struct memberlist *ml);

/* tcp.c */
/* The handle may stay open after a failure, as with memberlist_udp_open(). */
int memberlist_tcp_open(struct memberlist *ml) MUST_CHECK;
/* These two functions open an outbound connection. The response goes to the SWIM state machine, and the
 * outcome of a join goes to join_done(). They return -ENOBUFS if there are too many outbound connections. */
int memberlist_tcp_push_pull(
        struct memberlist *ml, const struct swim_addr *to, bool join, uint64_t timeout_ms) MUST_CHECK;
int memberlist_tcp_ping(struct memberlist *ml, const struct swim_addr *to, const char *node, uint32_t seq,
        uint64_t timeout_ms) MUST_CHECK;
void memberlist_tcp_close_all(struct memberlist *ml);

/* udp.c */
/* If its data pointer is set, the handle is open and must be closed even after a failure. */
int memberlist_udp_open(struct memberlist *ml) MUST_CHECK;
void memberlist_udp_send(
        struct memberlist *ml, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc);
