/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the announcement scheduler on a virtual clock: bursts, refreshes, priorities and rate limits. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/net/announce.h"
#include "test/lib/unit.h"

constexpr int LOG_MAX = 200000;

struct sent {
        struct ip ip;
        unsigned ifindex;
        bool first;
        uint64_t at_ms;
};

/* A scheduler with a virtual clock and a record of everything that it sent, in order. */
struct fixture {
        struct announce *a;
        struct rng rng;
        uint64_t now_ms;
        /* One entry per announcement. IPv4 has two forms, which are sent together except in the first round;
         * only the request form is recorded here. */
        struct sent *log;
        size_t n;
        struct sent *frames; /* every frame, of both forms */
        size_t n_frames;
        unsigned denied_iface; /* an interface on which may_announce() returns false */
        unsigned primary_iface; /* the primary interface of every VIP */
        unsigned blocked_iface; /* an interface whose send queue is full */
        unsigned n_checks;
        unsigned first, n_own; /* the current range of VIPs; see set_vips() */
};

static bool may_announce(void *ctx, const struct ip *, unsigned ifindex)
{
        struct fixture *fx = ctx;

        fx->n_checks++;
        return ifindex != fx->denied_iface;
}

static unsigned primary_iface(void *ctx, const struct ip *)
{
        const struct fixture *fx = ctx;

        return fx->primary_iface;
}

static void fixture_init_with(
        struct fixture *fx, uint32_t refresh_ms, uint32_t rate_s, uint32_t limit_s, uint64_t seed)
{
        struct announce_conf conf = { .refresh_ms = refresh_ms,
                .rate_s = rate_s,
                .limit_s = limit_s,
                .rng = &fx->rng,
                .may_announce = may_announce,
                .primary_iface = primary_iface,
                .ctx = fx };

        *fx = (struct fixture){ .now_ms = 1000000, .rng = { seed }, .primary_iface = 3 };
        fx->log = calloc(LOG_MAX, sizeof(*fx->log));
        fx->frames = calloc(LOG_MAX, sizeof(*fx->frames));
        ck_assert(fx->log && fx->frames);
        ck_assert_int_eq(announce_new(&fx->a, &conf), 0);
}

static void fixture_init(struct fixture *fx, uint32_t refresh_ms, uint32_t rate_s)
{
        fixture_init_with(fx, refresh_ms, rate_s, 0, 42);
}

static void fixture_fini(struct fixture *fx)
{
        fx->a = announce_free(fx->a);
        free(fx->log);
        free(fx->frames);
}

static void pop_all(struct fixture *fx)
{
        struct announce_item item;

        while (announce_pop(fx->a, fx->now_ms, &item)) {
                const struct sent sent = { item.ip, item.ifindex, item.first_round, fx->now_ms };

                ck_assert(item.forms > 0 && item.forms <= (item.ip.family == IP_V4 ? 3 : 1));
                if (item.ifindex == fx->blocked_iface) {
                        announce_retry(fx->a, &item, fx->now_ms);
                        continue;
                }
                ck_assert_uint_lt(fx->n_frames + 1, LOG_MAX);
                if (item.forms & ANNOUNCE_AS_REQUEST)
                        fx->log[fx->n++] = fx->frames[fx->n_frames++] = sent;
                if (item.forms & ANNOUNCE_AS_REPLY)
                        fx->frames[fx->n_frames++] = sent;
        }
}

/* Advances from deadline to deadline, as the loop's timer does, until @ms have passed. */
static void run(struct fixture *fx, uint64_t ms)
{
        uint64_t end = fx->now_ms + ms;
        unsigned spins = 0;

        for (;;) {
                uint64_t due;

                pop_all(fx);
                due = announce_deadline(fx->a);
                if (due > end)
                        break;
                /* A deadline of "now" is fine after a lot of work, but must not repeat forever. */
                spins = due > fx->now_ms ? 0 : spins + 1;
                ck_assert_uint_lt(spins, 100);
                fx->now_ms = due > fx->now_ms ? due : fx->now_ms;
        }
        fx->now_ms = end;
}

static struct ip vip(unsigned i)
{
        return (struct ip){ IP_V4, { 10, (uint8_t)(i >> 16), (uint8_t)(i >> 8), (uint8_t)i } };
}

/* Makes the @n VIPs starting at number @first the only ones. */
static void set_vips(struct fixture *fx, unsigned first, unsigned n)
{
        for (unsigned i = fx->first; i < fx->first + fx->n_own; i++) {
                const struct ip ip = vip(i);

                if (i < first || i >= first + n)
                        announce_remove(fx->a, &ip);
        }
        for (unsigned i = first; i < first + n; i++) { /* VIPs that are already present are added again. */
                const struct ip ip = vip(i);

                announce_add(fx->a, &ip);
        }
        fx->first = first;
        fx->n_own = n;
}

static size_t count(const struct fixture *fx, const struct ip *ip, unsigned ifindex)
{
        size_t n = 0;

        for (size_t i = 0; i < fx->n; i++)
                n += (!ip || ip_equal(&fx->log[i].ip, ip)) && (ifindex == 0 || fx->log[i].ifindex == ifindex);
        return n;
}

static const struct {
        const char *name;
        uint32_t refresh_ms, rate_s;
        int want;
} new_cases[] = {
        { "typical", 30000, 500, 0 },
        { "never again", UINT32_MAX, 500, 0 },
        { "too often", 999, 500, -EINVAL },
        { "too slow", 30000, 9, -EINVAL },
};

TEST(new_validates_config, .rows = ARRAY_LEN(new_cases))
{
        struct rng rng = { 1 };
        struct announce_conf conf = { new_cases[_i].refresh_ms, new_cases[_i].rate_s, &rng, may_announce,
                primary_iface, nullptr, 0 };
        struct announce *a = nullptr;
        int r = announce_new(&a, &conf);

        ck_assert_msg(r == new_cases[_i].want, "%s: got %d", new_cases[_i].name, r);
        ck_assert_msg((a != nullptr) == (r == 0), "%s: output touched on failure", new_cases[_i].name);
        (void)announce_free(a);
}

TEST(burst_has_five_rounds)
{
        static const uint64_t at[] = { 0, 1100, 2200, 3300, 4400 };
        struct fixture fx;
        uint64_t start;

        fixture_init(&fx, UINT32_MAX, 500);
        start = fx.now_ms;
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 1);
        run(&fx, 60000);
        ck_assert_uint_eq(fx.n, 5);
        for (unsigned i = 0; i < 5; i++) {
                ck_assert_uint_eq(fx.log[i].at_ms - start, at[i]);
                ck_assert_uint_eq(fx.log[i].ifindex, 3);
                ck_assert(fx.log[i].first == (i == 0));
        }
        ck_assert(announce_deadline(fx.a) == UINT64_MAX);
        fixture_fini(&fx);
}

/* Whether the interface or the VIP comes first, or both come at once, each pair is sent five times, not
 * ten. */
TEST(new_pair_is_sent_once_per_round, .rows = 3)
{
        struct fixture fx;
        struct ip ip = vip(1);

        fixture_init(&fx, UINT32_MAX, 500);
        if (_i == 0)
                set_vips(&fx, 1, 1);
        announce_add_iface(fx.a, IP_V4, 3);
        if (_i == 1)
                set_vips(&fx, 1, 1);
        if (_i == 2) {
                run(&fx, 500);
                set_vips(&fx, 1, 1);
        }
        run(&fx, 60000);
        ck_assert_uint_eq(count(&fx, &ip, 3), 5);
        fixture_fini(&fx);
}

/* A VIP that is lost and regained during its burst is announced at once, with five new rounds. */
TEST(regained_vip_restarts_burst)
{
        struct fixture fx;
        uint64_t retake;

        fixture_init(&fx, UINT32_MAX, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 1);
        run(&fx, 1500);
        set_vips(&fx, 1, 0);
        run(&fx, 700);
        ck_assert_uint_eq(fx.n, 2);
        set_vips(&fx, 1, 1);
        retake = fx.now_ms;
        run(&fx, 60000);
        ck_assert_uint_eq(fx.n, 7);
        ck_assert_uint_eq(fx.log[2].at_ms, retake);
        ck_assert(fx.log[2].first);
        fixture_fini(&fx);
}

TEST(removed_vip_is_not_announced)
{
        struct fixture fx;

        fixture_init(&fx, 30000, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 2);
        run(&fx, 100);
        set_vips(&fx, 2, 1);
        fx.n = 0;
        run(&fx, 100000);
        ck_assert_uint_gt(fx.n, 5);
        for (size_t i = 0; i < fx.n; i++)
                ck_assert_int_eq(fx.log[i].ip.b[3], 2);
        fixture_fini(&fx);
}

TEST(adding_known_vip_starts_no_burst)
{
        struct fixture fx;

        fixture_init(&fx, UINT32_MAX, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 3);
        run(&fx, 2000);
        set_vips(&fx, 1, 3);
        run(&fx, 60000);
        ck_assert_uint_eq(fx.n, 15);
        fixture_fini(&fx);
}

TEST(refreshes_are_jittered)
{
        struct fixture fx;
        uint64_t least = UINT64_MAX, most = 0;

        fixture_init(&fx, 30000, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 1);
        run(&fx, 3600000);
        ck_assert_uint_gt(fx.n, 5 + 105); /* about 120 refreshes per hour */
        ck_assert_uint_lt(fx.n, 5 + 135);
        for (size_t i = 5; i < fx.n; i++) {
                uint64_t gap = fx.log[i].at_ms - fx.log[i - 1].at_ms;

                ck_assert_uint_ge(gap, 27000);
                ck_assert_uint_le(gap, 33000);
                ck_assert(!fx.log[i].first);
                least = gap < least ? gap : least;
                most = gap > most ? gap : most;
        }
        ck_assert_uint_gt(most - least, 3000);
        fixture_fini(&fx);
}

/* An interface added after the VIP gets its own burst, and is then included in the VIP's refreshes. */
TEST(refreshes_cover_later_interfaces)
{
        const struct ip ip = vip(1);
        struct fixture fx;
        size_t before;

        fixture_init(&fx, 30000, 500);
        announce_add_iface(fx.a, IP_V4, 7);
        set_vips(&fx, 1, 1);
        run(&fx, 10000);
        announce_add_iface(fx.a, IP_V4, 8);
        run(&fx, 10000);
        ck_assert_uint_eq(count(&fx, &ip, 8), ANNOUNCE_ROUNDS);
        before = count(&fx, &ip, 7);
        run(&fx, 100000);
        ck_assert_uint_ge(count(&fx, &ip, 8), ANNOUNCE_ROUNDS + 3);
        ck_assert_uint_eq(count(&fx, &ip, 8) - ANNOUNCE_ROUNDS, count(&fx, &ip, 7) - before);
        fixture_fini(&fx);
}

TEST(readded_interface_restarts_burst)
{
        struct fixture fx;
        uint64_t up;

        fixture_init(&fx, UINT32_MAX, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        announce_add_iface(fx.a, IP_V4, 4);
        set_vips(&fx, 1, 2);
        run(&fx, 60000);
        ck_assert_uint_eq(fx.n, 20);
        announce_add_iface(fx.a, IP_V4, 4); /* as after regaining carrier or a MAC change */
        up = fx.now_ms;
        run(&fx, 60000);
        ck_assert_uint_eq(fx.n, 30);
        for (size_t i = 20; i < fx.n; i++)
                ck_assert_uint_eq(fx.log[i].ifindex, 4);
        ck_assert_uint_eq(fx.log[20].at_ms, up);
        ck_assert_uint_eq(fx.log[21].at_ms, up);
        fixture_fini(&fx);
}

TEST(removed_interface_is_not_used)
{
        struct fixture fx;

        fixture_init(&fx, 30000, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        announce_add_iface(fx.a, IP_V4, 4);
        set_vips(&fx, 1, 2);
        run(&fx, 100);
        announce_remove_iface(fx.a, IP_V4, 3);
        announce_remove_iface(fx.a, IP_V4, 99);
        announce_remove_iface(fx.a, IP_V6, 4);
        fx.n = 0;
        run(&fx, 100000);
        ck_assert_uint_eq(count(&fx, nullptr, 3), 0);
        ck_assert_uint_gt(count(&fx, nullptr, 4), 8);
        fixture_fini(&fx);
}

TEST(denied_pair_is_not_announced)
{
        struct fixture fx;
        struct ip ip = vip(1);

        fixture_init(&fx, UINT32_MAX, 500);
        fx.denied_iface = 3;
        announce_add_iface(fx.a, IP_V4, 3);
        announce_add_iface(fx.a, IP_V4, 4);
        set_vips(&fx, 1, 1);
        run(&fx, 60000);
        ck_assert_uint_eq(count(&fx, &ip, 3), 0);
        ck_assert_uint_eq(count(&fx, &ip, 4), 5);
        fixture_fini(&fx);
}

TEST(families_do_not_mix)
{
        struct ip ips[] = { { IP_V4, { 10, 0, 0, 1 } }, { IP_V6, { 0x20, [15] = 1 } } };
        struct fixture fx;

        fixture_init(&fx, UINT32_MAX, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        announce_add_iface(fx.a, IP_V6, 4);
        for (size_t i = 0; i < ARRAY_LEN(ips); i++)
                announce_add(fx.a, &ips[i]);
        run(&fx, 60000);
        ck_assert_uint_eq(count(&fx, &ips[0], 3), 5);
        ck_assert_uint_eq(count(&fx, &ips[1], 4), 5);
        ck_assert_uint_eq(fx.n, 10);
        announce_restart(fx.a, &ips[1]);
        run(&fx, 60000);
        ck_assert_uint_eq(count(&fx, &ips[1], 4), 10);
        ck_assert_uint_eq(fx.n, 15);
        fixture_fini(&fx);
}

/* Checks the rate limits, both in every one-second window and over the whole run. */
static void check_rate(const struct fixture *fx, uint32_t rate_s)
{
        size_t from = 0, firsts = 0;

        for (size_t to = 0; to < fx->n_frames; to++) {
                firsts += fx->frames[to].first;
                for (; fx->frames[to].at_ms - fx->frames[from].at_ms >= 1000; from++)
                        firsts -= fx->frames[from].first;
                ck_assert_uint_le(to - from + 1 - firsts, rate_s + rate_s / 5 + 2);
                ck_assert_uint_le(firsts, rate_s * ANNOUNCE_FIRST_ROUND_FACTOR * 1.03 + 2);
                ck_assert_uint_le(to,
                        rate_s * (ANNOUNCE_BUCKET_S + (fx->frames[to].at_ms - fx->frames[0].at_ms) / 1000.0) +
                                2);
        }
}

/* Every VIP gets one frame on its primary interface before any VIP gets a second frame. After that the rate
 * limit holds, and no VIP is skipped. */
TEST(thousand_vips_follow_priority_and_rate, .rows = 4)
{
        unsigned n_ifaces = 1 + (unsigned)_i / 2, n = 1000;
        bool ifaces_first = _i % 2 == 0;
        struct fixture fx;
        uint64_t start;
        size_t first = 0;

        fixture_init(&fx, 30000, 500);
        fx.primary_iface = 4; /* the last interface, if there are two */
        start = fx.now_ms;
        for (unsigned i = 0; i < 2; i++) {
                for (unsigned c = 0; c < n_ifaces && ifaces_first == (i == 0); c++)
                        announce_add_iface(fx.a, IP_V4, 4 - c);
                if (ifaces_first == (i == 1))
                        set_vips(&fx, 1, n);
        }
        run(&fx, 120000);
        check_rate(&fx, 500);
        for (size_t i = 0; i < n; i++) {
                ck_assert_uint_eq(fx.log[i].ifindex, 4);
                ck_assert_uint_eq(fx.log[i].ip.b[2] << 8 | fx.log[i].ip.b[3], i + 1);
                ck_assert(fx.frames[i].first && ip_equal(&fx.frames[i].ip, &fx.log[i].ip));
        }
        ck_assert_uint_le(fx.log[n - 1].at_ms - start, 200);
        while (fx.frames[first].first) /* All first rounds precede any repeat, even one that is due. */
                first++;
        ck_assert_uint_eq(first, 2 * n * n_ifaces);
        ck_assert_uint_le(fx.frames[first - 1].at_ms - start, 400 * n_ifaces);
        for (unsigned i = 1; i <= n; i += 37) {
                struct ip ip = vip(i);

                ck_assert_uint_ge(count(&fx, &ip, 4), 5);
                ck_assert_uint_ge(count(&fx, &ip, 3), n_ifaces == 2 ? 5 : 0);
        }
        fixture_fini(&fx);
}

/* However many interfaces there are, each VIP is announced on its primary interface as early as on a node
 * with only that interface. The slow round has no fixed order, so its frames are compared by position. */
TEST(other_interfaces_do_not_delay_primary, .rows = 4)
{
        static const unsigned iface_counts[] = { 20, 100 };
        enum { N = 200, FRAMES = 2 * ANNOUNCE_ROUNDS };
        static uint64_t alone[N][FRAMES];
        struct fixture fx;

        for (unsigned all = 0; all < 2; all++) {
                unsigned seen[N] = {}, n_slow = 0;

                fixture_init(&fx, 30000, 500);
                fx.primary_iface = iface_counts[_i / 2];
                if (_i % 2 == 0)
                        set_vips(&fx, 0, N);
                for (unsigned i = all ? 1 : fx.primary_iface; i <= fx.primary_iface; i++)
                        announce_add_iface(fx.a, IP_V4, i);
                set_vips(&fx, 0, N);
                run(&fx, 8000 + ANNOUNCE_SLOW_MS);
                check_rate(&fx, 500);
                for (size_t i = 0; i < fx.n_frames; i++) {
                        unsigned vip = fx.frames[i].ip.b[3], k = seen[vip];
                        uint64_t *at_ms;

                        if (fx.frames[i].ifindex != fx.primary_iface)
                                continue;
                        at_ms = &alone[k < FRAMES - 2 ? vip : n_slow++ / 2][k];
                        if (!all)
                                *at_ms = fx.frames[i].at_ms;
                        ck_assert_msg(fx.frames[i].at_ms <= *at_ms + 200, "address %u, frame %u: %d ms late",
                                vip, k, (int)(fx.frames[i].at_ms - *at_ms));
                        seen[vip]++;
                }
                for (unsigned i = 0; i < N; i++)
                        ck_assert_uint_eq(seen[i], FRAMES);
                fixture_fini(&fx);
        }
}

/* 200 VIPs are added and removed continuously for a minute. Apart from the saved tokens, the frame count
 * stays within the base rate. A VIP added afterwards is announced at once. */
TEST(flapping_stays_within_rate_limit)
{
        const struct ip late = vip(5000);
        struct fixture fx;

        fixture_init(&fx, 30000, 100);
        announce_add_iface(fx.a, IP_V4, 3);
        for (unsigned i = 0; i < 600; i++) {
                set_vips(&fx, 1, i % 2 ? 0 : 200);
                run(&fx, 100);
        }
        check_rate(&fx, 100);
        /* Without the total limit, there would be ten times as many. */
        ck_assert_uint_gt(fx.n_frames, 100 * 60);
        announce_add(fx.a, &late);
        run(&fx, 50);
        ck_assert_uint_eq(count(&fx, &late, 3), 1);
        fixture_fini(&fx);
}

static const struct {
        const char *name;
        bool new_iface; /* true: the interfaces start the burst; false: the VIPs do */
        unsigned blocked_ms;
        size_t min_sent; /* minimum announcements, out of 500, on the blocked interface */
} queue_cases[] = {
        { "new addresses", false, 300, 500 },
        { "new addresses, and it lasts", false, 3000, 300 },
        { "new interfaces", true, 300, 500 },
        { "new interfaces, and it lasts", true, 3000, 500 },
};

/* One interface accepts no frames for a while. Its announcements are retried, and the other interface gets
 * all of its own. */
TEST(blocked_interface_is_retried, .rows = ARRAY_LEN(queue_cases))
{
        struct fixture fx;
        size_t n;

        fixture_init(&fx, UINT32_MAX, 500);
        fx.blocked_iface = 3;
        if (queue_cases[_i].new_iface)
                set_vips(&fx, 1, 100);
        announce_add_iface(fx.a, IP_V4, 3);
        announce_add_iface(fx.a, IP_V4, 4);
        if (!queue_cases[_i].new_iface)
                set_vips(&fx, 1, 100);
        run(&fx, queue_cases[_i].blocked_ms);
        fx.blocked_iface = 0;
        n = fx.n;
        run(&fx, 200);
        ck_assert_msg(fx.n > n || queue_cases[_i].min_sent < 500, "%s: not at once", queue_cases[_i].name);
        run(&fx, 60000);
        ck_assert_uint_eq(count(&fx, nullptr, 4), 500);
        n = count(&fx, nullptr, 3);
        ck_assert_msg(n >= queue_cases[_i].min_sent && n <= 500, "%s: %zu", queue_cases[_i].name, n);
        fixture_fini(&fx);
}

/* Refreshes use a fifth of the rate at most, however short the configured interval is. */
TEST(refresh_interval_stretches_to_rate_limit)
{
        const struct ip ip = vip(1);
        struct fixture fx;

        fixture_init(&fx, 1000, 100);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 200); /* 400 frames per refresh */
        run(&fx, 60000);
        fx.n = fx.n_frames = 0;
        run(&fx, 160000);
        ck_assert_uint_ge(fx.n_frames, 160 * 18);
        ck_assert_uint_le(fx.n_frames, 160 * 22);
        ck_assert_uint_ge(count(&fx, &ip, 3), 7);
        fixture_fini(&fx);
}

/* A VIP that is taken over while other VIPs send their repeats does not wait behind them. */
TEST(new_vip_goes_before_repeats)
{
        struct fixture fx;
        size_t before;

        fixture_init(&fx, UINT32_MAX, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 1000);
        run(&fx, 6000);
        set_vips(&fx, 1, 1001);
        before = fx.n;
        run(&fx, 100);
        ck_assert_uint_gt(fx.n, before);
        ck_assert(fx.log[before].first);
        fixture_fini(&fx);
}

/* 300 interfaces and 300 VIPs make 90,000 pairs. The work per call stays bounded, and no pair is skipped. */
TEST(work_per_call_is_bounded)
{
        struct fixture fx;
        struct announce_item item;

        fixture_init(&fx, UINT32_MAX, 50000);
        fx.denied_iface = 1;
        for (unsigned i = 1; i <= 300; i++)
                announce_add_iface(fx.a, IP_V4, i);
        set_vips(&fx, 1, 300);
        fx.n_checks = 0;
        (void)announce_pop(fx.a, fx.now_ms, &item);
        ck_assert_uint_le(fx.n_checks, 5000);
        for (unsigned i = 0; i < 100 && fx.n < 89000; i++)
                run(&fx, 100);
        ck_assert_uint_ge(fx.n + 1, 299 * 300);
        fixture_fini(&fx);
}

/* Interfaces and VIPs are added and removed in the middle of rounds. Removed ones are never announced, and
 * all remaining ones are. */
TEST(survives_vip_and_interface_churn)
{
        struct fixture fx;
        struct rng rng = { 7 };

        fixture_init(&fx, 2000, 100);
        for (unsigned i = 0; i < 3000; i++) {
                unsigned what = (unsigned)rng_below(&rng, 4), which = 1 + (unsigned)rng_below(&rng, 9);

                if (what == 0)
                        announce_add_iface(fx.a, IP_V4, which);
                else if (what == 1)
                        announce_remove_iface(fx.a, IP_V4, which);
                else if (what == 2)
                        set_vips(&fx, (unsigned)rng_below(&rng, 20), (unsigned)rng_below(&rng, 20));
                fx.n = 0;
                run(&fx, rng_below(&rng, 50));
        }
        for (unsigned i = 1; i <= 9; i++)
                announce_remove_iface(fx.a, IP_V4, i);
        announce_add_iface(fx.a, IP_V4, 5);
        set_vips(&fx, 100, 3);
        run(&fx, 20000);
        fx.n = 0;
        run(&fx, 10000);
        for (size_t i = 0; i < fx.n; i++) {
                ck_assert_uint_eq(fx.log[i].ifindex, 5);
                ck_assert_int_ge(fx.log[i].ip.b[3], 100);
        }
        ck_assert_uint_ge(fx.n, 12);
        fixture_fini(&fx);
}

constexpr int SWITCH_LIMIT = 15; /* ARP frames per second */

/* Returns how many of the VIPs 1 to @n are heard through a switch that limits ARP. The switch is a token bucket,
 * or counts the frames in fixed seconds that begin @offset_ms before the first frame. Both start exhausted, as
 * after the probes for these VIPs. */
static unsigned heard_through_switch(const struct fixture *fx, unsigned n, bool bucket, unsigned offset_ms)
{
        uint64_t origin = fx->frames[0].at_ms - offset_ms, last_ms = fx->frames[0].at_ms, tokens = 0,
                 heard = 0;

        ck_assert_uint_lt(n, 64);
        for (const struct sent *f = fx->frames; f < fx->frames + fx->n_frames; f++) {
                if (bucket)
                        tokens = MIN(
                                tokens + (f->at_ms - last_ms) * SWITCH_LIMIT, (uint64_t)SWITCH_LIMIT * 1000);
                else if ((f->at_ms - origin) / 1000 != (last_ms - origin) / 1000)
                        tokens = SWITCH_LIMIT * 1000;
                last_ms = f->at_ms;
                if (tokens < 1000)
                        continue;
                tokens -= 1000;
                heard |= (uint64_t)1 << f->ip.b[3];
        }
        return (unsigned)__builtin_popcountll(heard);
}

/* The burst is started by the VIPs in even iterations, and by the interface in odd ones. */
TEST(twenty_vips_pass_a_limiting_switch, .rows = 20)
{
        struct fixture fx;

        fixture_init_with(&fx, 30000, 500, 0, (uint64_t)_i);
        if (_i % 2)
                set_vips(&fx, 1, 20);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 20);
        run(&fx, 9500);
        ck_assert_uint_eq(fx.log[19].at_ms, fx.log[0].at_ms); /* The first round is not spread. */
        ck_assert_uint_eq(heard_through_switch(&fx, 20, true, 0), 20);
        for (unsigned offset_ms = 0; offset_ms < 1000; offset_ms += 50)
                ck_assert_uint_eq(heard_through_switch(&fx, 20, false, offset_ms), 20);
        fixture_fini(&fx);
}

TEST(repeats_vary_their_order)
{
        struct fixture fx;

        fixture_init(&fx, UINT32_MAX, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 20);
        run(&fx, 60000);
        ck_assert_uint_eq(fx.n, 100);
        for (size_t round = 1; round < ANNOUNCE_ROUNDS; round++) {
                unsigned same = 0;

                for (size_t i = 20 * round; i < 20 * (round + 1); i++)
                        same += ip_equal(&fx.log[i].ip, &fx.log[i - 20].ip);
                ck_assert_uint_lt(same, 15);
        }
        fixture_fini(&fx);
}

TEST(probes_postpone_the_slow_round)
{
        const struct ip other = vip(9);
        struct fixture fx;

        fixture_init(&fx, UINT32_MAX, 500);
        announce_add_iface(fx.a, IP_V4, 3);
        set_vips(&fx, 1, 1);
        run(&fx, 4300);
        announce_count_probes(fx.a, &other, 60, fx.now_ms);
        run(&fx, 60000);
        ck_assert_uint_eq(fx.log[4].at_ms - fx.log[0].at_ms, 5300);
        fixture_fini(&fx);
}

/* Probes compete with the bursts and refreshes of 40 VIPs on two interfaces. */
TEST(limit_holds_in_every_second, .rows = 3)
{
        static const uint32_t limits[] = { FRAME_LIMIT_MIN, 15, 100 };
        const uint32_t limit = limits[_i];
        const struct ip other = vip(99);
        struct fixture fx;

        fixture_init_with(&fx, 30000, 500, limit, 42);
        announce_add_iface(fx.a, IP_V4, 3);
        announce_add_iface(fx.a, IP_V4, 4);
        set_vips(&fx, 1, 40);
        run(&fx, 100);
        ck_assert_uint_ge(fx.n, MIN(limit, 40u)); /* The first frames do not wait. */
        for (unsigned i = 0; i < 500; i++) {
                bool allowed;

                run(&fx, 2000);
                allowed = announce_may_probe(fx.a, 1, true, fx.now_ms);
                ck_assert(allowed || i < 10); /* Only the first round can use the whole limit. */
                if (!allowed)
                        continue;
                announce_count_probes(fx.a, &other, 1, fx.now_ms);
                fx.frames[fx.n_frames++] = (struct sent){ .at_ms = fx.now_ms };
        }
        for (size_t i = limit; i < fx.n_frames; i++)
                ck_assert_uint_gt(fx.frames[i].at_ms - fx.frames[i - limit].at_ms, 1000);
        for (unsigned i = 1; i <= 40; i++) {
                const struct ip ip = vip(i);

                ck_assert_uint_gt(count(&fx, &ip, 3), ANNOUNCE_ROUNDS);
                ck_assert_uint_gt(count(&fx, &ip, 4), ANNOUNCE_ROUNDS);
        }
        fixture_fini(&fx);
}

UNIT_MAIN(.timeout_s = 60);
