/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the BGP thread with real sockets. The test runs the control loop, and plays routers on the loopback interface. */
#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "speaker/bgp/net/socket_address.h"
#include "speaker/bgp/transport/other_daemon.h"
#include "speaker/bgp/transport/thread.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/bgp_trace.h"
#include "test/lib/unit.h"

#define RUN_UNTIL(condition) \
        for (unsigned turn = 0; !(condition); turn++) \
        run_once(turn, #condition)

static struct router {
        int listener, fd;
        struct bgp_settings settings;
        struct bgp_thread_peer *peer;
        struct bgp_session_status status;
        struct bgp_trace trace;
} routers[2], *const a = &routers[0], *const b = &routers[1];

static uv_loop_t loop;
static struct bgp_thread *thread;
static unsigned times_left, times_closed;

static void run_once(unsigned turn, const char *awaited)
{
        ck_assert_msg(turn < 30000, "timed out: %s", awaited);
        uv_sleep(1);
        (void)uv_run(&loop, UV_RUN_NOWAIT);
}

static void on_status(void *, void *peer_ctx, const struct bgp_session_status *status)
{
        struct router *r = peer_ctx;

        ck_assert(thread && r->peer);
        r->status = *status;
}

static void count(void *counter)
{
        ++*(unsigned *)counter;
}

static void bind_router(struct router *r)
{
        struct ip loopback = literal_ip("127.0.0.1");
        union socket_address address = socket_address_of(&loopback, 0);
        socklen_t len = sizeof(address);
        int buffer_size = 4096;

        *r = (struct router){ .fd = -1, .settings = bgp_test_settings() };
        r->listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        ck_assert_int_eq(
                setsockopt(r->listener, SOL_SOCKET, SO_RCVBUF, &buffer_size, sizeof(buffer_size)), 0);
        ck_assert_int_eq(bind(r->listener, &address.any, len), 0);
        ck_assert_int_eq(getsockname(r->listener, &address.any, &len), 0);
        r->settings.address = loopback;
        r->settings.port = ntohs(address.v4.sin_port);
        r->settings.has_hold_time = true; /* A hold time of 0 keeps KEEPALIVEs out of the traces. */
}

static void setup(void)
{
        const struct bgp_thread_conf conf = { "node1", on_status, count, &times_left };

        times_left = times_closed = 0;
        bind_router(a);
        bind_router(b);
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ck_assert_int_eq(bgp_thread_new(&thread, &loop, &conf, nullptr), 0);
}

static void hang_up(struct router *r)
{
        if (r->fd >= 0)
                (void)close(r->fd);
        r->fd = -1;
}

static void teardown(void)
{
        if (thread)
                bgp_thread_close(TAKE(thread), count, &times_closed);
        hang_up(a);
        hang_up(b);
        (void)uv_run(&loop, UV_RUN_DEFAULT);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
        ck_assert_uint_eq(times_closed, 1);
        for (size_t i = 0; i < ARRAY_LEN(routers); i++) {
                (void)close(routers[i].listener);
                buf_fini(&routers[i].trace.text);
        }
}

/* Reads what has arrived. Returns false at the end of the stream. */
static bool read_some(struct router *r)
{
        uint8_t data[65536];
        ssize_t n = recv(r->fd, data, sizeof(data), MSG_DONTWAIT);

        ck_assert_msg(n >= 0 || errno == EAGAIN, "%s", err_name(-errno));
        if (n > 0)
                bgp_trace_add(&r->trace, data, (size_t)n);
        return n != 0;
}

static void expect(struct router *r, const char *text)
{
        RUN_UNTIL (!read_some(r) || r->trace.text.len >= strlen(text))
                ;
        ck_assert_str_eq(buf_str(&r->trace.text), text);
        buf_reset(&r->trace.text);
}

static void send_and_free(struct router *r, struct buf *data)
{
        ck_assert_int_eq(send(r->fd, data->p, data->len, MSG_NOSIGNAL), data->len);
        buf_fini(data);
}

static void add_peer(struct router *r)
{
        r->peer = bgp_thread_add_peer(thread, &r->settings, r);
        bgp_thread_commit(thread);
}

static void accept_next(struct router *r)
{
        ck_assert_int_eq(listen(r->listener, 8), 0);
        if (!r->peer)
                add_peer(r);
        hang_up(r);
        RUN_UNTIL ((r->fd = accept(r->listener, nullptr, nullptr)) >= 0)
                ;
}

static void establish(struct router *r)
{
        struct bgp_open open = bgp_test_router_open();
        uint32_t before = r->status.times_established;
        struct buf data = {};

        accept_next(r);
        bgp_open_encode(&data, &open);
        send_and_free(r, &data);
        expect(r, "OPEN KEEPALIVE");
        bgp_keepalive_encode(&data);
        send_and_free(r, &data);
        RUN_UNTIL (r->status.times_established > before)
                ;
}

static void set_route(struct router *r, unsigned number, bool is_announced)
{
        static const struct bgp_attributes plain;
        struct ip_prefix prefix = bgp_test_host_route(number);

        bgp_thread_set_route(r->peer, &prefix, is_announced ? &plain : nullptr);
}

TEST(applies_the_changes_of_a_commit_together)
{
        establish(a);
        set_route(a, 1, true);
        set_route(a, 2, true);
        bgp_thread_set_complete(a->peer);
        bgp_thread_commit(thread);
        expect(a, "+10.0.0.1/32+10.0.0.2/32 EOR4");
        RUN_UNTIL (a->status.end_of_rib_sent)
                ;
        ck_assert(a->status.prefixes_sent == 2 && a->status.since_ms > 0 && bgp_thread_is_alive(thread));
        ck_assert_uint_eq(a->trace.open.identifier, 0x7f000001);

        set_route(a, 1, false);
        set_route(a, 2, false);
        set_route(a, 1, true);
        bgp_thread_update_peer(a->peer, &a->settings);
        bgp_thread_commit(thread);
        expect(a, "-10.0.0.2/32");
}

TEST(loses_no_change_when_commits_overtake_the_thread)
{
        establish(a);
        for (unsigned i = 0; i < 2000; i++) {
                set_route(a, i, true);
                if (i == 1000)
                        bgp_thread_set_complete(a->peer);
                bgp_thread_commit(thread);
        }
        RUN_UNTIL (read_some(a) && a->trace.announced == 2000 && a->status.end_of_rib_sent)
                ;
}

TEST(sends_keepalives_while_the_control_loop_is_blocked)
{
        a->settings.hold_time_s = 90;
        establish(a);
        a->settings.keepalive_time_s = 1;
        bgp_thread_update_peer(a->peer, &a->settings);
        bgp_thread_commit(thread);
        while (read_some(a) && !strstr(buf_str(&a->trace.text), "KEEPALIVE KEEPALIVE"))
                uv_sleep(10);
        RUN_UNTIL (a->status.sent.keepalives >= 2)
                ;
}

TEST(resets_only_the_peer_that_changed)
{
        establish(a);
        establish(b);
        a->settings.source = literal_ip("127.0.0.2");
        bgp_thread_update_peer(a->peer, &a->settings);
        set_route(b, 1, true);
        bgp_thread_commit(thread);
        expect(a, "NOTIFICATION(6/6)");
        establish(a);
        ck_assert(ip_equal(&a->status.local, &a->settings.source));
        expect(b, "+10.0.0.1/32");
}

TEST(delivers_a_cease_behind_unsent_updates_and_despite_input)
{
        struct buf data = {};

        establish(a);
        for (unsigned i = 0; i < 20000; i++)
                set_route(a, i, true);
        bgp_thread_commit(thread);
        RUN_UNTIL (a->status.prefixes_sent > 0)
                ;
        bgp_thread_remove_peer(TAKE(a->peer));
        establish(b); /* The thread handles the peers in order, so it has now removed the first. */
        bgp_keepalive_encode(&data);
        send_and_free(a, &data);
        RUN_UNTIL (!read_some(a))
                ;
        ck_assert_int_eq(a->trace.notification.code, BGP_CEASE_PEER_DECONFIGURED);
        ck_assert_uint_lt(a->trace.announced, 10000);
}

TEST(leaves_even_if_the_router_never_closes, .rows = 2)
{
        bool being_replaced = _i;

        establish(a);
        set_route(a, 1, true);
        bgp_thread_leave(thread, being_replaced);
        set_route(a, 2, true);
        bgp_thread_remove_peer(TAKE(a->peer));
        bgp_thread_commit(thread);
        RUN_UNTIL (times_left == 1)
                ;
        RUN_UNTIL (!read_some(a))
                ;
        expect(a, being_replaced ? "+10.0.0.1/32" : "+10.0.0.1/32 NOTIFICATION(6/2)");
}

TEST(closes_with_a_cease_only_for_removed_peers)
{
        establish(a);
        establish(b);
        bgp_thread_remove_peer(TAKE(a->peer));
        bgp_thread_close(TAKE(thread), count, &times_closed);
        expect(a, "NOTIFICATION(6/3)");
        RUN_UNTIL (!read_some(b))
                ;
        expect(b, "");
}

TEST(removes_and_closes_at_any_moment, .rows = 8)
{
        bgp_thread_remove_peer(bgp_thread_add_peer(thread, &a->settings, a));
        add_peer(a);
        add_peer(b);
        uv_sleep((unsigned)_i / 2);
        bgp_thread_remove_peer(TAKE(a->peer));
        if (_i % 2)
                bgp_thread_leave(thread, false);
}

static void expect_failure_with(const struct bgp_settings *settings, const char *text)
{
        bgp_thread_update_peer(a->peer, settings);
        bgp_thread_commit(thread);
        RUN_UNTIL (strstr(a->status.last_failure.text, text))
                ;
}

TEST(reports_why_it_cannot_connect_and_retries)
{
        struct bgp_settings wrong = a->settings;

        add_peer(a);
        wrong.source = literal_ip("::1");
        expect_failure_with(&wrong, "different IP families");
        (void)snprintf(wrong.vrf, sizeof(wrong.vrf), "no-such-vrf");
        expect_failure_with(&wrong, "VRF \"no-such-vrf\"");
        expect_failure_with(&a->settings, "connection refused");
        establish(a);
}

TEST(reads_a_notification_that_a_reset_follows)
{
        struct bgp_error cease = bgp_error_shutdown("maintenance");
        const struct linger reset = { .l_onoff = 1 };
        struct buf data = {};

        accept_next(a);
        ck_assert_int_eq(setsockopt(a->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
        bgp_notification_encode(&data, &cease);
        send_and_free(a, &data);
        hang_up(a);
        RUN_UNTIL (a->status.failures > 0)
                ;
        ck_assert_ptr_nonnull(strstr(a->status.last_failure.text, "\"maintenance\""));
}

static enum bgp_failure_kind reject_and_get_failure(struct router *r)
{
        hang_up(r);
        r->fd = accept(r->listener, nullptr, nullptr);
        return r->status.last_failure.kind;
}

TEST(waits_for_another_session_with_the_router_to_end)
{
        time_t removed_at;

        establish(a);
        b->settings = a->settings;
        ck_assert_int_ge(dup2(a->listener, b->listener), 0);
        accept_next(b);
        /* The router closes every connection, because the speaker discards a search that outlasts its retry. */
        RUN_UNTIL (reject_and_get_failure(b) == BGP_FAILURE_OTHER_DAEMON)
                ;
        bgp_thread_remove_peer(TAKE(a->peer));
        bgp_thread_commit(thread);
        removed_at = time(nullptr);
        establish(b);
        ck_assert_int_lt(time(nullptr) - removed_at, 20); /* The pause for another daemon is 30 s. */
}

static const struct {
        bool matches;
        const char *local, *remote, *line;
} sockets[] = {
        /* The addresses read the same in both byte orders. */
        { true, "1.0.0.1", "2.0.0.2", "   7: 01000001:9C40 02000002:0400 01 00000000:00000000" },
        { true, "1.0.0.1", "2.0.0.2", "12345: 01000001:00B3 02000002:9C40 01" },
        { false, "1.0.0.1", "2.0.0.2", "7: 01000001:9C40 02000002:0016 01" },
        { false, "1.0.0.1", "2.0.0.2", "7: 01000001:9C40 02000002:0400 06" },
        { false, "1.0.0.1", "2.0.0.2", "7: 03000003:9C40 02000002:0400 01" },
        { false, "1.0.0.1", "2.0.0.2", "7: 01000001:9C40 03000003:0400 01" },
        { false, "1.0.0.1", "2.0.0.2", "  sl  local_address rem_address   st" },
        { true, "fd00:fd::100:1", "fd00:fd::",
                "7: FD0000FD000000000000000001000001:9C40 FD0000FD000000000000000000000000:0400 01" },
};

TEST(recognizes_a_session_in_the_table_of_sockets)
{
        for (size_t i = 0; i < ARRAY_LEN(sockets); i++) {
                struct bgp_endpoints e = { literal_ip(sockets[i].local), literal_ip(sockets[i].remote),
                        1024 };

                ck_assert_msg(bgp_other_daemon_matches(&e, sockets[i].line) == sockets[i].matches, "%s",
                        sockets[i].line);
        }
}

UNIT_MAIN(.setup = setup, .teardown = teardown, .timeout_s = 120);
