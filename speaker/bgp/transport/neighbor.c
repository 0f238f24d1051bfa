/* SPDX-License-Identifier: Apache-2.0 */
/* Passes each event to the peer's session, and then makes the connection and the timer match it in follow_session(). */
#include "speaker/bgp/transport/neighbor.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/timer.h"
#include "speaker/bgp/net/router_discovery.h"
#include "speaker/bgp/session/session.h"
#include "speaker/bgp/transport/address_reader.h"
#include "speaker/bgp/transport/connection.h"
#include "speaker/bgp/transport/other_daemon.h"
#include "speaker/bgp/transport/tcp.h"

constexpr int PERIOD_MS = 1000;
constexpr int LINK_INTERVAL_MS = 5000;

struct bgp_neighbor {
        struct bgp_context *context;
        struct bgp_session *session;
        const struct bgp_settings *settings; /* The session's. */
        struct ip local, remote; /* Of the latest attempt. */

        /* Each of these may be nullptr. */
        struct bgp_connection *connection;
        struct router_discovery *discovery;
        struct bfd_client *bfd;

        struct bgp_daemon_search search;
        struct bgp_address_reader reader; /* Each attempt to connect begins with a read. */

        bgp_neighbor_status_fn *on_status;
        void *ctx;
        struct bgp_session_status reported;

        uv_timer_t session_timer, periodic_timer;
        struct closer closer;
};

static void follow_session(struct bgp_neighbor *n);

static uint64_t now_of(const struct bgp_neighbor *n)
{
        return uv_now(n->context->loop);
}

static void report(struct bgp_neighbor *n, enum bgp_status_change at_least)
{
        struct bgp_session_status status;
        bool went_up_or_down;

        bgp_session_get_status(n->session, &status);
        status.remote = n->remote;
        status.has_bfd = n->bfd != nullptr;
        if (n->bfd)
                bfd_client_status(n->bfd, &status.bfd);
        if (bgp_status_compare(&n->reported, &status) < at_least)
                return;
        went_up_or_down = (status.state == BGP_FSM_ESTABLISHED) != (n->reported.state == BGP_FSM_ESTABLISHED);
        status.since_ms = went_up_or_down ? uv_hrtime() / 1000000 : n->reported.since_ms;
        n->reported = status;
        n->on_status(n->ctx, &status);
}

/* ---- BFD ---- */

static void on_bfd_change(void *ctx, bool path_failed)
{
        struct bgp_neighbor *n = ctx;
        struct bfd_status status;

        bfd_client_status(n->bfd, &status);
        if (path_failed)
                bgp_session_bfd_down(n->session, status.failed_up_ms, now_of(n));
        follow_session(n);
}

static void configure_bfd(struct bgp_neighbor *n)
{
        struct bfd_target target = { .peer = n->remote, .source = n->settings->source };
        struct bfd_settings settings = bgp_policy_bfd(n->settings);
        bool is_wanted = n->settings->has_bfd && n->remote.family != IP_NONE;

        if (!is_wanted) {
                n->bfd = bfd_client_free(n->bfd);
                return;
        }
        (void)snprintf(target.device, sizeof(target.device), "%s", bgp_policy_device(n->settings));
        target.multihop = bgp_policy_is_bfd_multihop(
                n->settings, host_addresses_is_connected(&n->reader.addresses, 0, &n->remote));
        if (n->bfd)
                bfd_client_update(n->bfd, &target, &settings);
        else
                n->bfd = bfd_client_new(n->context->bfd, &target, &settings, on_bfd_change, n);
}

/* BFD must not say AdminDown while the router keeps the routes, or the router drops them. */
static void detach_bfd(struct bgp_neighbor *n, enum bgp_stop why)
{
        if (!n->bfd)
                return;
        if (why == BGP_STOP_REPLACED)
                bfd_client_hand_over(n->bfd);
        else
                bfd_client_abandon(n->bfd);
}

/* ---- router discovery ---- */

static void stop_discovery(struct bgp_neighbor *n)
{
        if (n->discovery)
                router_discovery_close(TAKE(n->discovery), closer_unref, closer_ref(&n->closer));
}

/* FRR looks for the router in this way first, and only then in router advertisements. */
static bool find_ipv4_router(struct bgp_neighbor *n)
{
        const struct ip router =
                host_addresses_other_end(&n->reader.addresses, if_nametoindex(n->settings->interface));

        if (!n->settings->frr_defaults)
                return false;
        if (router.family == IP_NONE)
                return false;
        stop_discovery(n);
        n->remote = router;
        return true;
}

/* Sets @n->remote, or else ends the session's attempt and returns false. */
static bool find_router(struct bgp_neighbor *n)
{
        struct err e = {};
        int r;

        if (!bgp_policy_is_unnumbered(n->settings))
                return true;
        if (find_ipv4_router(n))
                return true;
        if (!n->discovery)
                n->discovery = router_discovery_new(n->context->loop, n->settings->interface);
        router_discovery_refresh(n->discovery);
        if (n->settings->address.family != IP_NONE) { /* FRR still needs the node's advertisements. */
                n->remote = n->settings->address;
                return true;
        }
        r = router_discovery_get(n->discovery, &n->remote, &e);
        if (r == -EINPROGRESS)
                bgp_session_postpone(n->session, now_of(n));
        else if (r < 0)
                bgp_session_connect_failed(
                        n->session, bgp_failure_of(BGP_FAILURE_NO_ROUTER, "%s", e.text), now_of(n));
        return r >= 0;
}

/* ---- the connection ---- */

static int read_link(struct bgp_neighbor *n, struct bgp_link *ret)
{
        return bgp_tcp_read_link(ret, bgp_connection_fd(n->connection), n->settings, &n->remote,
                &n->reader.addresses, n->context->node);
}

static void fail_attempt(struct bgp_neighbor *n, enum bgp_connect_step step, int error)
{
        bgp_session_connect_failed(n->session, bgp_failure_connecting(n->settings, step, error), now_of(n));
}

static void on_connected(void *ctx)
{
        struct bgp_neighbor *n = ctx;
        struct bgp_link link;
        int r = read_link(n, &link);

        if (r < 0) {
                fail_attempt(n, BGP_STEP_SOCKET, r);
        } else {
                n->local = link.local;
                bgp_session_connected(n->session, &link, now_of(n));
        }
        follow_session(n);
}

static void limit_rto(const struct bgp_neighbor *n)
{
        if (n->connection)
                bgp_tcp_limit_rto(
                        bgp_connection_fd(n->connection), bgp_policy_rto_max_ms(n->reported.hold_time_s));
}

static void on_received(void *ctx, const uint8_t *data, size_t len)
{
        struct bgp_neighbor *n = ctx;
        const uint32_t times_established = n->reported.times_established;

        bgp_session_receive(n->session, data, len, now_of(n));
        follow_session(n);
        if (n->reported.times_established != times_established)
                limit_rto(n);
}

static void on_drained(void *ctx)
{
        follow_session(ctx);
}

static void on_failed(void *ctx, int error)
{
        struct bgp_neighbor *n = ctx;

        bgp_session_disconnected(n->session, error, now_of(n));
        follow_session(n);
}

static void open_connection(struct bgp_neighbor *n, int address_error)
{
        static const struct bgp_connection_ops ops = { on_connected, on_received, on_drained, on_failed };
        enum bgp_connect_step step;
        int fd, r;

        if (address_error < 0) {
                fail_attempt(n, BGP_STEP_SOCKET, address_error);
                return;
        }
        if (!find_router(n))
                return;
        configure_bfd(n);
        bgp_daemon_search_on_connect(&n->search);
        fd = bgp_tcp_connect(n->settings, &n->remote, &step);
        if (fd < 0) {
                fail_attempt(n, step, fd);
                return;
        }
        r = bgp_connection_new(&n->connection, n->context, fd, &ops, n);
        if (r < 0)
                fail_attempt(n, BGP_STEP_SOCKET, r);
}

/* The next hop of the second family can come, go or change without breaking the connection. */
static void update_link(struct bgp_neighbor *n)
{
        struct bgp_link link;

        if (read_link(n, &link) == 0)
                bgp_session_set_link(n->session, &link);
}

static void on_addresses(struct bgp_address_reader *reader, int error)
{
        struct bgp_neighbor *n = container_of(reader, struct bgp_neighbor, reader);
        const enum bgp_fsm_state state = bgp_session_state(n->session);
        const bool awaits_addresses = state == BGP_FSM_CONNECT && !n->connection;

        if (state == BGP_FSM_ESTABLISHED)
                update_link(n);
        else if (awaits_addresses)
                open_connection(n, error);
        follow_session(n);
}

static void send_output(struct bgp_neighbor *n)
{
        CLEANUP(buf_fini) struct buf out = {};

        if (!n->connection)
                return;
        bgp_session_output(n->session, &out, now_of(n));
        bgp_connection_send(n->connection, &out);
}

static void on_search_result(struct bgp_daemon_search *search, bool found)
{
        struct bgp_neighbor *n = container_of(search, struct bgp_neighbor, search);

        bgp_session_set_other_daemon(n->session, found, now_of(n));
        follow_session(n);
}

static void search_other_daemon(struct bgp_neighbor *n)
{
        const struct bgp_endpoints endpoints = { n->local, n->remote, n->settings->port };

        if (bgp_session_suspects_other_daemon(n->session))
                bgp_daemon_search_start(&n->search, &endpoints);
}

static void close_connection(struct bgp_neighbor *n)
{
        CLEANUP(buf_fini) struct buf notification = {};

        if (!n->connection)
                return;
        bgp_session_output(n->session, &notification, now_of(n));
        bgp_connection_close(TAKE(n->connection), &notification);
        search_other_daemon(n);
}

/* ---- timers ---- */

static void on_session_timer(uv_timer_t *timer)
{
        struct bgp_neighbor *n = container_of(timer, struct bgp_neighbor, session_timer);

        bgp_session_tick(n->session, now_of(n));
        follow_session(n);
}

static void follow_session(struct bgp_neighbor *n)
{
        if (bgp_session_state(n->session) == BGP_FSM_IDLE)
                close_connection(n);
        else if (!n->connection)
                bgp_address_reader_start(&n->reader);
        else if (bgp_connection_is_drained(n->connection))
                send_output(n);
        timer_at(&n->session_timer, on_session_timer, bgp_session_deadline(n->session));
        report(n, BGP_STATUS_CHANGED);
}

static void refresh_link(struct bgp_neighbor *n)
{
        if (bgp_policy_families(n->settings) != (BGP_AFI_IPV4 | BGP_AFI_IPV6))
                return;
        if (now_of(n) - n->reader.started_at >= LINK_INTERVAL_MS)
                bgp_address_reader_start(&n->reader);
}

static void check_connection(struct bgp_neighbor *n)
{
        int fd = bgp_connection_fd(n->connection);

        refresh_link(n);
        if (bgp_tcp_has_lost_device(fd))
                bgp_session_disconnected(n->session, -ENODEV, now_of(n));
        else
                bgp_session_path_outage(n->session, bgp_tcp_outage_ms(fd), now_of(n));
        follow_session(n);
}

static void on_periodic_timer(uv_timer_t *timer)
{
        struct bgp_neighbor *n = container_of(timer, struct bgp_neighbor, periodic_timer);

        if (bgp_session_state(n->session) == BGP_FSM_ESTABLISHED)
                check_connection(n);
        search_other_daemon(n);
        report(n, BGP_STATUS_COUNTED);
}

/* ---- commands ---- */

static void destroy(void *object)
{
        struct bgp_neighbor *n = object;

        (void)bgp_session_free(n->session);
        bgp_address_reader_fini(&n->reader);
        free(n);
}

struct bgp_neighbor *bgp_neighbor_new(struct bgp_context *context, const struct bgp_settings *settings,
        bgp_neighbor_status_fn *on_status, void *ctx)
{
        struct bgp_neighbor *n = xcalloc(1, sizeof(*n));

        n->context = context;
        n->session = bgp_session_new(settings, rng_next(&context->rng));
        n->settings = bgp_session_settings(n->session);
        n->remote = settings->address;
        n->search = (struct bgp_daemon_search){
                .loop = context->loop, .owner = &n->closer, .on_result = on_search_result
        };
        n->reader = (struct bgp_address_reader){
                .loop = context->loop, .owner = &n->closer, .on_read = on_addresses
        };
        n->on_status = on_status;
        n->ctx = ctx;
        n->reported.since_ms = uv_hrtime() / 1000000;
        closer_init(&n->closer, destroy, n);
        (void)uv_timer_init(context->loop, &n->session_timer);
        (void)uv_timer_init(context->loop, &n->periodic_timer);
        (void)uv_timer_start(&n->periodic_timer, on_periodic_timer, PERIOD_MS, PERIOD_MS);
        timer_soon(&n->session_timer, on_session_timer);
        report(n, BGP_STATUS_SAME);
        return n;
}

void bgp_neighbor_configure(struct bgp_neighbor *n, const struct bgp_settings *settings)
{
        const bool keeps_router = strcmp(n->settings->interface, settings->interface) == 0 &&
                bgp_policy_is_unnumbered(settings);

        if (!keeps_router) {
                stop_discovery(n);
                n->remote = settings->address;
        }
        bgp_session_configure(n->session, settings, now_of(n));
        if (n->reader.addresses.n > 0) /* Otherwise the first attempt to connect will do it. */
                configure_bfd(n);
        follow_session(n);
}

void bgp_neighbor_change_routes(struct bgp_neighbor *n, const struct bgp_table *changes, bool is_complete)
{
        TREE_FOREACH (node, &changes->entries) {
                const struct bgp_table_entry *change = bgp_table_entry_of(node);

                bgp_session_set_route(n->session, &change->prefix, change->attributes);
        }
        if (is_complete)
                bgp_session_set_complete(n->session);
        follow_session(n);
}

void bgp_neighbor_close(struct bgp_neighbor *n, enum bgp_stop why)
{
        if (!closer_begin(&n->closer, closer_unref, closer_ref(&n->context->closer)))
                return;
        if (bgp_session_keeps_routes(n->session, why)) {
                send_output(n); /* The router should keep the latest routes. */
                detach_bfd(n, why);
        }
        bgp_session_stop(n->session, why);
        close_connection(n);
        n->bfd = bfd_client_free(n->bfd);
        stop_discovery(n);
        bgp_daemon_search_cancel(&n->search);
        closer_close_handle(&n->closer, &n->periodic_timer);
        closer_close_last(&n->closer, &n->session_timer);
}
