/* SPDX-License-Identifier: Apache-2.0 */
/* A property test: whatever a router and BFD do, a peer opens at most 30 sessions a minute, and never stops trying.
 * Each row is a seed, which also selects the settings and the router's favorite way to end a session. */
#include <errno.h>

#include "common/base/rng.h"
#include "speaker/bgp/session/session.h"
#include "test/lib/literal.h"
#include "test/lib/speaker/bgp_trace.h"
#include "test/lib/unit.h"

constexpr int SESSIONS_MAX = 30;
constexpr int MINUTE_MS = 60000;
constexpr int RUN_MS = 10 * MINUTE_MS;

enum fault { CLOSE, NOTIFY, GARBAGE, BFD_FAILS, OTHER_DAEMON, SILENCE, N_FAULTS };

struct run {
        struct bgp_session *s;
        struct rng rng;
        enum fault favorite;
        unsigned fault_percent; /* Before the state Established. */
        uint64_t now;
        uint64_t opened_at[SESSIONS_MAX]; /* The latest ones. */
        unsigned n_opened;
};

static void receive(struct run *r, struct buf *data)
{
        bgp_session_receive(r->s, (const uint8_t *)data->p, data->len, r->now);
        buf_fini(data);
}

static void wait_for_timer(struct run *r)
{
        const uint64_t deadline = bgp_session_deadline(r->s);

        ck_assert(deadline != BGP_SESSION_NEVER);
        r->now = MAX(r->now, deadline);
        bgp_session_tick(r->s, r->now);
}

static void inject(struct run *r)
{
        static const uint16_t codes[] = { 0x0202, 0x0204, 0x0206, 0x0400, 0x0601, 0x0602, 0x0604, 0x0605,
                0x0607 };
        const enum fault fault =
                rng_below(&r->rng, 10) > 0 ? r->favorite : (enum fault)rng_below(&r->rng, N_FAULTS);
        struct buf data = {};

        switch (fault) {
        case NOTIFY:
                bgp_notification_encode(
                        &data, &(struct bgp_error){ .code = codes[rng_below(&r->rng, ARRAY_LEN(codes))] });
                receive(r, &data);
                break;
        case GARBAGE:
                buf_adds(&data, "this is not a BGP message");
                receive(r, &data);
                break;
        case BFD_FAILS: bgp_session_bfd_down(r->s, r->now - rng_below(&r->rng, 10), r->now); break;
        case SILENCE: wait_for_timer(r); break;
        default: bgp_session_disconnected(r->s, -ECONNRESET, r->now); break;
        }
        if (fault == OTHER_DAEMON) {
                bgp_session_set_other_daemon(r->s, true, r->now);
                bgp_session_set_other_daemon(r->s, false, r->now);
        }
}

static void accept_connection(struct run *r)
{
        uint64_t *oldest = &r->opened_at[r->n_opened % SESSIONS_MAX];

        ck_assert_msg(r->n_opened < SESSIONS_MAX || r->now - *oldest > MINUTE_MS, "%d sessions in %llu ms",
                SESSIONS_MAX + 1, (unsigned long long)(r->now - *oldest));
        *oldest = r->now;
        r->n_opened++;
        bgp_session_connected(
                r->s, &(struct bgp_link){ .local = literal_ip("192.0.2.9"), .default_router_id = 9 }, r->now);
}

static void step(struct run *r)
{
        const enum bgp_fsm_state state = bgp_session_state(r->s);
        const struct bgp_open open = bgp_test_router_open();
        struct buf data = {};

        bgp_session_output(r->s, &data, r->now);
        buf_fini(&data);
        r->now += rng_below(&r->rng, 20);
        if (state == BGP_FSM_IDLE) {
                ck_assert_uint_le(bgp_session_deadline(r->s), r->now + 30000);
                wait_for_timer(r);
        } else if (state == BGP_FSM_CONNECT) {
                accept_connection(r);
        } else if (state == BGP_FSM_ESTABLISHED || rng_below(&r->rng, 100) < r->fault_percent) {
                inject(r);
        } else if (state == BGP_FSM_OPEN_SENT) {
                bgp_open_encode(&data, &open);
                receive(r, &data);
        } else {
                bgp_keepalive_encode(&data);
                receive(r, &data);
        }
}

TEST(opens_at_most_30_sessions_a_minute, .rows = 48)
{
        struct bgp_settings settings = bgp_test_settings();
        struct run r = { .rng = { (uint64_t)_i }, .favorite = _i % N_FAULTS, .now = MINUTE_MS };

        r.fault_percent = 30 * (unsigned)rng_below(&r.rng, 3);
        settings.frr_defaults = rng_below(&r.rng, 2);
        settings.connect_time_s = (uint16_t)rng_below(&r.rng, 2);
        r.s = bgp_session_new(&settings, (uint64_t)_i);
        while (r.now < RUN_MS)
                step(&r);
        ck_assert_uint_gt(r.n_opened, 1);
        bgp_session_free(r.s);
}

UNIT_MAIN(.timeout_s = 60);
