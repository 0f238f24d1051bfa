/* SPDX-License-Identifier: Apache-2.0 */
/* Implements neighbor.h. A received packet only changes the state machine; the timer does all that follows. */
#include "speaker/bgp/bfd/neighbor.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"
#include "speaker/bgp/bfd/echo_socket.h"
#include "speaker/bgp/bfd/problem.h"

constexpr int CHECK_MS = 1000;
/* Short enough to resume the session of a daemon that releases the port, if it had the default intervals. */
constexpr int PORT_RETRY_MS = 200;
/* The last packet of a process cannot be repeated later, so it is sent several times. */
constexpr int LAST_PACKET_COPIES = 3;

struct bfd_neighbor {
        uv_timer_t timer;
        struct bfd_session session;
        struct bfd_channel channel;
        struct bfd_echo_socket *echo;
        unsigned echo_ifindex; /* The interface of a single-hop IPv4 router that has been heard, or 0. */
        uint64_t next_check_ms;
        struct bfd_observations observed;
        struct bfd_status status;
        uint64_t reported_failures;
        bool ends_silently;
        bfd_change_fn *on_change;
        void *ctx;
        struct closer closer;
};

static void on_timer(uv_timer_t *timer);

/* The loop's cached time is too old after a stall, and would shorten the Detection Time. */
static uint64_t fresh_now(const struct bfd_neighbor *n)
{
        uv_update_time(n->timer.loop);
        return uv_now(n->timer.loop);
}

/* A timer that is nearly due is left alone, so that a stream of packets cannot postpone it. */
static void run_soon(struct bfd_neighbor *n)
{
        if (uv_timer_get_due_in(&n->timer) > 1)
                timer_soon(&n->timer, on_timer);
}

static void on_datagram(void *ctx, const struct datagram *d)
{
        struct bfd_neighbor *n = ctx;
        const struct bfd_target *target = &n->channel.target;
        const int minimum_ttl = target->multihop ? n->session.settings.minimum_ttl : DATAGRAM_TTL;
        struct bfd_packet p;
        bool is_from_router;

        if (bfd_packet_parse(&p, d->bytes, d->len) < 0)
                return;
        /* RFC 5881 section 6: a router that knows the discriminator may send from another address. */
        is_from_router = ip_equal(&d->from, &target->peer) || p.your_discr == n->session.local_discr;
        if (!is_from_router)
                return;
        if (d->ttl < minimum_ttl) {
                n->observed.refused_ttl = d->ttl;
                return;
        }
        if (!bfd_session_receive(&n->session, &p, fresh_now(n)))
                return;
        n->observed.refused_ttl = 0;
        n->status.counters.control_packet_input++;
        n->echo_ifindex = target->multihop ? 0 : d->ifindex;
        run_soon(n);
}

static void check_channel(struct bfd_neighbor *n, uint64_t now_ms)
{
        const bool was_open = n->channel.listener != nullptr;

        if (n->session.state == BFD_UP)
                return;
        n->observed.socket_error = bfd_channel_open(&n->channel);
        if (n->observed.socket_error)
                return;
        if (!was_open) {
                n->observed.opened_ms = now_ms;
                bfd_session_start(&n->session, now_ms);
        }
}

static void check_echo(struct bfd_neighbor *n)
{
        struct bfd_session *s = &n->session;
        const struct bfd_echo_path path = {
                .local = n->channel.local.ip,
                .peer = n->channel.target.peer,
                .ifindex = n->echo_ifindex,
                .local_discr = s->local_discr,
        };
        const bool is_wanted = s->settings.echo_mode && s->state == BFD_UP && path.ifindex != 0;

        n->observed.echo_error = 0;
        if (!is_wanted)
                n->echo = bfd_echo_socket_free(n->echo);
        else if (!n->echo)
                n->observed.echo_error = bfd_echo_socket_open(&n->echo, n->timer.loop, &path);
        s->can_send_echo = n->echo != nullptr;
        s->loops_echo_back = path.ifindex != 0 && bfd_echo_is_looped_back(path.ifindex);
}

static void check_sockets(struct bfd_neighbor *n, uint64_t now_ms)
{
        const bool is_due = now_ms >= n->next_check_ms || n->session.state != n->status.state;

        if (!is_due)
                return;
        check_channel(n, now_ms);
        check_echo(n);
        n->next_check_ms = now_ms + (n->observed.socket_error == -EADDRINUSE ? PORT_RETRY_MS : CHECK_MS);
}

static void read_sockets(struct bfd_neighbor *n)
{
        const unsigned echoes = n->echo ? bfd_echo_socket_drain(n->echo) : 0;

        if (echoes > 0)
                bfd_session_receive_echo(&n->session);
        n->status.counters.echo_packet_input += echoes;
        bfd_channel_drain(&n->channel);
}

static void send_packets(struct bfd_neighbor *n, uint64_t now_ms, int copies)
{
        struct bfd_packet p;

        while (bfd_session_next_packet(&n->session, now_ms, &p))
                for (int i = 0; i < copies; i++)
                        if (bfd_channel_send(&n->channel, &p) == 0)
                                n->status.counters.control_packet_output++;
}

static void send_echo(struct bfd_neighbor *n, uint64_t now_ms)
{
        if (!bfd_session_next_echo(&n->session, now_ms))
                return;
        if (bfd_echo_socket_send(n->echo) == 0)
                n->status.counters.echo_packet_output++;
}

static void report(struct bfd_neighbor *n, uint64_t now_ms)
{
        const struct bfd_session *s = &n->session;
        const struct bfd_status before = n->status;
        const bool path_failed = s->path_failures != n->reported_failures;
        bool has_changed;

        n->reported_failures = s->path_failures;
        n->status.state = s->state;
        n->status.remote_detection_ms = bfd_session_remote_detection_ms(s);
        n->status.failed_up_ms = s->failed_up_ms;
        n->status.counters.session_up_events = s->up_events;
        n->status.counters.session_down_events = s->down_events;
        n->status.counters.zebra_notifications = s->up_events + s->down_events;
        bfd_problem_describe(n->status.problem, s, &n->observed, now_ms);
        has_changed =
                path_failed || s->state != before.state || strcmp(n->status.problem, before.problem) != 0;
        if (has_changed)
                n->on_change(n->ctx, path_failed);
}

static void on_timer(uv_timer_t *timer)
{
        struct bfd_neighbor *n = container_of(timer, struct bfd_neighbor, timer);
        const uint64_t now_ms = fresh_now(n);
        uint64_t deadline_ms;

        read_sockets(n); /* After a stall of this thread, the router's packets are waiting there. */
        bfd_session_expire(&n->session, now_ms);
        check_sockets(n, now_ms);
        send_packets(n, now_ms, 1);
        send_echo(n, now_ms);
        deadline_ms = bfd_session_deadline(&n->session);
        timer_at(timer, on_timer, MIN(deadline_ms, n->next_check_ms));
        report(n, now_ms);
}

struct bfd_neighbor *bfd_neighbor_new(const struct bfd_neighbor_conf *conf)
{
        struct bfd_neighbor *n = xmalloc(sizeof(*n));

        *n = (struct bfd_neighbor){
                .channel = { .loop = conf->loop,
                        .listeners = conf->listeners,
                        .target = *conf->target,
                        .on_datagram = on_datagram,
                        .ctx = n },
                .observed.multihop = conf->target->multihop,
                .status.state = BFD_DOWN,
                .on_change = conf->on_change,
                .ctx = conf->ctx,
        };
        bfd_session_init(&n->session, conf->settings, conf->seed);
        closer_init(&n->closer, free, n);
        (void)uv_timer_init(conf->loop, &n->timer);
        timer_soon(&n->timer, on_timer);
        return n;
}

void bfd_neighbor_close(struct bfd_neighbor *n, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&n->closer, closed, ctx))
                return;
        if (!n->ends_silently) {
                bfd_session_admin_down(&n->session);
                send_packets(n, fresh_now(n), LAST_PACKET_COPIES);
        }
        bfd_channel_close(&n->channel);
        n->echo = bfd_echo_socket_free(n->echo);
        closer_close_last(&n->closer, &n->timer);
}

bool bfd_neighbor_serves(const struct bfd_neighbor *n, const struct bfd_target *target)
{
        return bfd_channel_serves(&n->channel, target);
}

void bfd_neighbor_configure(struct bfd_neighbor *n, const struct bfd_settings *settings)
{
        bfd_session_configure(&n->session, settings);
        run_soon(n);
}

void bfd_neighbor_hand_over(struct bfd_neighbor *n)
{
        n->ends_silently = true;
        bfd_session_hand_over(&n->session);
        send_packets(n, fresh_now(n), LAST_PACKET_COPIES);
}

void bfd_neighbor_abandon(struct bfd_neighbor *n)
{
        n->ends_silently = true;
}

const struct bfd_status *bfd_neighbor_status(const struct bfd_neighbor *n)
{
        return &n->status;
}
