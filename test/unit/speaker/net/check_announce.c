/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the announcement scheduler on a virtual clock: bursts, refreshes, priorities and rate limits. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/net/announce.h"
#include "test/lib/alloc_fault.h"
#include "test/lib/unit.h"

#define LOG_MAX 200000

struct sent {
        struct ip ip;
        unsigned ifindex;
        bool first;
        uint64_t at_ms;
};

/* A scheduler with a virtual clock and a record of everything that it sent, in order. */
struct world {
        struct announce *a;
        struct rng rng;
        uint64_t now_ms;
        /* One entry per announcement. IPv4 has two forms, which are sent together except in the first round;
         * only the request form is recorded here. */
        struct sent *log;
        size_t n;
        struct sent *frames; /* every frame, of both forms */
        size_t n_frames;
        unsigned silent; /* an interface on which may_announce() returns false */
        unsigned home; /* the primary interface of every VIP */
        unsigned stuck; /* an interface whose send queue is full */
        unsigned asked;
        unsigned first, n_own; /* the current range of VIPs; see set_vips() */
};

static bool wants(void *ctx, const struct ip *ip, unsigned ifindex)
{
        struct world *w = ctx;

        (void)ip;
        w->asked++;
        return ifindex != w->silent;
}

static unsigned home(void *ctx, const struct ip *ip)
{
        const struct world *w = ctx;

        (void)ip;
        return w->home;
}

static void world_new(struct world *w, uint32_t refresh_ms, uint32_t rate_s)
{
        struct announce_conf conf = { .refresh_ms = refresh_ms,
                .rate_s = rate_s,
                .rng = &w->rng,
                .may_announce = wants,
                .primary_iface = home,
                .ctx = w };

        *w = (struct world){ .now_ms = 1000000, .rng = { 42 }, .home = 3 };
        w->log = calloc(LOG_MAX, sizeof(*w->log));
        w->frames = calloc(LOG_MAX, sizeof(*w->frames));
        ck_assert(w->log && w->frames);
        ck_assert_int_eq(announce_new(&w->a, &conf), 0);
}

static void world_end(struct world *w)
{
        w->a = announce_free(w->a);
        free(w->log);
        free(w->frames);
}

static void pop_all(struct world *w)
{
        struct announce_item item;

        while (announce_pop(w->a, w->now_ms, &item)) {
                const struct sent sent = { item.ip, item.ifindex, item.first_round, w->now_ms };

                ck_assert(item.forms > 0 && item.forms <= (item.ip.family == IP_V4 ? 3 : 1));
                if (item.ifindex == w->stuck) {
                        announce_retry(w->a, &item, w->now_ms);
                        continue;
                }
                ck_assert_uint_lt(w->n_frames + 1, LOG_MAX);
                if (item.forms & ANNOUNCE_AS_REQUEST)
                        w->log[w->n++] = w->frames[w->n_frames++] = sent;
                if (item.forms & ANNOUNCE_AS_REPLY)
                        w->frames[w->n_frames++] = sent;
        }
}

/* Advances from deadline to deadline, as the loop's timer does, until @ms have passed. */
static void run(struct world *w, uint64_t ms)
{
        uint64_t end = w->now_ms + ms;
        unsigned spins = 0;

        for (;;) {
                uint64_t due;

                pop_all(w);
                due = announce_deadline(w->a);
                if (due > end)
                        break;
                /* A deadline of "now" is fine after a lot of work, but must not repeat forever. */
                spins = due > w->now_ms ? 0 : spins + 1;
                ck_assert_uint_lt(spins, 100);
                w->now_ms = due > w->now_ms ? due : w->now_ms;
        }
        w->now_ms = end;
}

static struct ip vip(unsigned i)
{
        return (struct ip){ IP_V4, { 10, (uint8_t)(i >> 16), (uint8_t)(i >> 8), (uint8_t)i } };
}

/* Makes the @n VIPs starting at number @first the only ones. */
static void own(struct world *w, unsigned first, unsigned n)
{
        for (unsigned i = w->first; i < w->first + w->n_own; i++) {
                const struct ip ip = vip(i);

                if (i < first || i >= first + n)
                        announce_remove(w->a, &ip);
        }
        for (unsigned i = first; i < first + n; i++) { /* VIPs that are already present are added again. */
                const struct ip ip = vip(i);

                ck_assert_int_eq(announce_add(w->a, &ip), 0);
        }
        w->first = first;
        w->n_own = n;
}

static size_t count(const struct world *w, const struct ip *ip, unsigned ifindex)
{
        size_t n = 0;

        for (size_t i = 0; i < w->n; i++)
                n += (!ip || ip_equal(&w->log[i].ip, ip)) && (ifindex == 0 || w->log[i].ifindex == ifindex);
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

START_TEST(new_validates)
{
        struct rng rng = { 1 };
        struct announce_conf conf = { new_cases[_i].refresh_ms, new_cases[_i].rate_s, &rng, wants, home,
                NULL };
        struct announce *a = NULL;
        int r = announce_new(&a, &conf);

        ck_assert_msg(r == new_cases[_i].want, "%s: got %d", new_cases[_i].name, r);
        ck_assert_msg((a != NULL) == (r == 0), "%s: output touched on failure", new_cases[_i].name);
        (void)announce_free(a);
}
END_TEST

START_TEST(burst_of_five)
{
        static const uint64_t at[] = { 0, 1100, 2200, 3300, 4400 };
        struct world w;
        uint64_t start;

        world_new(&w, UINT32_MAX, 500);
        start = w.now_ms;
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        own(&w, 1, 1);
        run(&w, 60000);
        ck_assert_uint_eq(w.n, 5);
        for (unsigned i = 0; i < 5; i++) {
                ck_assert_uint_eq(w.log[i].at_ms - start, at[i]);
                ck_assert_uint_eq(w.log[i].ifindex, 3);
                ck_assert(w.log[i].first == (i == 0));
        }
        ck_assert(announce_deadline(w.a) == UINT64_MAX);
        world_end(&w);
}
END_TEST

/* Whether the interface or the VIP comes first, or both come at once, each pair is sent five times, not
 * ten. */
START_TEST(new_pair_is_sent_once_a_round)
{
        struct world w;
        struct ip ip = vip(1);

        world_new(&w, UINT32_MAX, 500);
        if (_i == 0)
                own(&w, 1, 1);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        if (_i == 1)
                own(&w, 1, 1);
        if (_i == 2) {
                run(&w, 500);
                own(&w, 1, 1);
        }
        run(&w, 60000);
        ck_assert_uint_eq(count(&w, &ip, 3), 5);
        world_end(&w);
}
END_TEST

/* A VIP that is lost and regained during its burst is announced at once, with five new rounds. */
START_TEST(retake_starts_at_once)
{
        struct world w;
        uint64_t retake;

        world_new(&w, UINT32_MAX, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        own(&w, 1, 1);
        run(&w, 1500);
        own(&w, 1, 0);
        run(&w, 700);
        ck_assert_uint_eq(w.n, 2);
        own(&w, 1, 1);
        retake = w.now_ms;
        run(&w, 60000);
        ck_assert_uint_eq(w.n, 7);
        ck_assert_uint_eq(w.log[2].at_ms, retake);
        ck_assert(w.log[2].first);
        world_end(&w);
}
END_TEST

START_TEST(lost_address_is_silent)
{
        struct world w;

        world_new(&w, 30000, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        own(&w, 1, 2);
        run(&w, 100);
        own(&w, 2, 1);
        w.n = 0;
        run(&w, 100000);
        ck_assert_uint_gt(w.n, 5);
        for (size_t i = 0; i < w.n; i++)
                ck_assert_int_eq(w.log[i].ip.b[3], 2);
        world_end(&w);
}
END_TEST

START_TEST(unchanged_set_changes_nothing)
{
        struct world w;

        world_new(&w, UINT32_MAX, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        own(&w, 1, 3);
        run(&w, 2000);
        own(&w, 1, 3);
        run(&w, 60000);
        ck_assert_uint_eq(w.n, 15);
        world_end(&w);
}
END_TEST

START_TEST(refreshes_with_jitter)
{
        struct world w;
        uint64_t least = UINT64_MAX, most = 0;

        world_new(&w, 30000, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        own(&w, 1, 1);
        run(&w, 3600000);
        ck_assert_uint_gt(w.n, 5 + 105); /* about 120 refreshes per hour */
        ck_assert_uint_lt(w.n, 5 + 135);
        for (size_t i = 5; i < w.n; i++) {
                uint64_t gap = w.log[i].at_ms - w.log[i - 1].at_ms;

                ck_assert_uint_ge(gap, 27000);
                ck_assert_uint_le(gap, 33000);
                ck_assert(!w.log[i].first);
                least = gap < least ? gap : least;
                most = gap > most ? gap : most;
        }
        ck_assert_uint_gt(most - least, 3000);
        world_end(&w);
}
END_TEST

/* An interface added after the VIP gets its own burst, and is then included in the VIP's refreshes. */
START_TEST(refreshes_on_later_ports)
{
        const struct ip ip = vip(1);
        struct world w;
        size_t before;

        world_new(&w, 30000, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 7), 0);
        own(&w, 1, 1);
        run(&w, 10000);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 8), 0);
        run(&w, 10000);
        ck_assert_uint_eq(count(&w, &ip, 8), ANNOUNCE_ROUNDS);
        before = count(&w, &ip, 7);
        run(&w, 100000);
        ck_assert_uint_ge(count(&w, &ip, 8), ANNOUNCE_ROUNDS + 3);
        ck_assert_uint_eq(count(&w, &ip, 8) - ANNOUNCE_ROUNDS, count(&w, &ip, 7) - before);
        world_end(&w);
}
END_TEST

START_TEST(port_again_bursts_again)
{
        struct world w;
        uint64_t up;

        world_new(&w, UINT32_MAX, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 4), 0);
        own(&w, 1, 2);
        run(&w, 60000);
        ck_assert_uint_eq(w.n, 20);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 4), 0); /* as after regaining carrier or a MAC change */
        up = w.now_ms;
        run(&w, 60000);
        ck_assert_uint_eq(w.n, 30);
        for (size_t i = 20; i < w.n; i++)
                ck_assert_uint_eq(w.log[i].ifindex, 4);
        ck_assert_uint_eq(w.log[20].at_ms, up);
        ck_assert_uint_eq(w.log[21].at_ms, up);
        world_end(&w);
}
END_TEST

START_TEST(port_gone_is_silent)
{
        struct world w;

        world_new(&w, 30000, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 4), 0);
        own(&w, 1, 2);
        run(&w, 100);
        announce_remove_iface(w.a, IP_V4, 3);
        announce_remove_iface(w.a, IP_V4, 99);
        announce_remove_iface(w.a, IP_V6, 4);
        w.n = 0;
        run(&w, 100000);
        ck_assert_uint_eq(count(&w, NULL, 3), 0);
        ck_assert_uint_gt(count(&w, NULL, 4), 8);
        world_end(&w);
}
END_TEST

START_TEST(unwanted_pair_is_silent)
{
        struct world w;
        struct ip ip = vip(1);

        world_new(&w, UINT32_MAX, 500);
        w.silent = 3;
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 4), 0);
        own(&w, 1, 1);
        run(&w, 60000);
        ck_assert_uint_eq(count(&w, &ip, 3), 0);
        ck_assert_uint_eq(count(&w, &ip, 4), 5);
        world_end(&w);
}
END_TEST

START_TEST(families_do_not_mix)
{
        struct ip ips[] = { { IP_V4, { 10, 0, 0, 1 } }, { IP_V6, { 0x20, [15] = 1 } } };
        struct world w;

        world_new(&w, UINT32_MAX, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V6, 4), 0);
        for (size_t i = 0; i < ARRAY_LEN(ips); i++)
                ck_assert_int_eq(announce_add(w.a, &ips[i]), 0);
        run(&w, 60000);
        ck_assert_uint_eq(count(&w, &ips[0], 3), 5);
        ck_assert_uint_eq(count(&w, &ips[1], 4), 5);
        ck_assert_uint_eq(w.n, 10);
        announce_restart(w.a, &ips[1]);
        run(&w, 60000);
        ck_assert_uint_eq(count(&w, &ips[1], 4), 10);
        ck_assert_uint_eq(w.n, 15);
        world_end(&w);
}
END_TEST

/* Checks the rate limits, both in every one-second window and over the whole run. */
static void check_rate(const struct world *w, uint32_t rate_s)
{
        size_t from = 0, firsts = 0;

        for (size_t to = 0; to < w->n_frames; to++) {
                firsts += w->frames[to].first;
                for (; w->frames[to].at_ms - w->frames[from].at_ms >= 1000; from++)
                        firsts -= w->frames[from].first;
                ck_assert_uint_le(to - from + 1 - firsts, rate_s + rate_s / 5 + 2);
                ck_assert_uint_le(firsts, rate_s * ANNOUNCE_FIRST_ROUND_FACTOR * 1.03 + 2);
                ck_assert_uint_le(to,
                        rate_s * (ANNOUNCE_BUCKET_S + (w->frames[to].at_ms - w->frames[0].at_ms) / 1000.0) +
                                2);
        }
}

/* Every VIP gets one frame on its primary interface before any VIP gets a second frame. After that the rate
 * limit holds, and no VIP is skipped. */
START_TEST(a_thousand_at_once)
{
        unsigned cards = 1 + (unsigned)_i / 2, n = 1000;
        bool ports_first = _i % 2 == 0;
        struct world w;
        uint64_t start;
        size_t first = 0;

        world_new(&w, 30000, 500);
        w.home = 4; /* the last interface, if there are two */
        start = w.now_ms;
        for (unsigned i = 0; i < 2; i++) {
                for (unsigned c = 0; c < cards && ports_first == (i == 0); c++)
                        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 4 - c), 0);
                if (ports_first == (i == 1))
                        own(&w, 1, n);
        }
        run(&w, 120000);
        check_rate(&w, 500);
        for (size_t i = 0; i < n; i++) {
                ck_assert_uint_eq(w.log[i].ifindex, 4);
                ck_assert_uint_eq(w.log[i].ip.b[2] << 8 | w.log[i].ip.b[3], i + 1);
                ck_assert(w.frames[i].first && ip_equal(&w.frames[i].ip, &w.log[i].ip));
        }
        ck_assert_uint_le(w.log[n - 1].at_ms - start, 200);
        while (w.frames[first].first) /* All first rounds precede any repeat, even one that is due. */
                first++;
        ck_assert_uint_eq(first, 2 * n * cards);
        ck_assert_uint_le(w.frames[first - 1].at_ms - start, 400 * cards);
        for (unsigned i = 1; i <= n; i += 37) {
                struct ip ip = vip(i);

                ck_assert_uint_ge(count(&w, &ip, 4), 5);
                ck_assert_uint_ge(count(&w, &ip, 3), cards == 2 ? 5 : 0);
        }
        world_end(&w);
}
END_TEST

/* However many interfaces there are, each VIP is announced on its primary interface as early as on a node
 * with only that interface. */
START_TEST(other_ports_cost_home_nothing)
{
        static const unsigned ports[] = { 20, 100 };
        enum { N = 200, FRAMES = 2 * ANNOUNCE_ROUNDS };
        static uint64_t alone[N][FRAMES];
        struct world w;

        for (unsigned all = 0; all < 2; all++) {
                unsigned seen[N] = { 0 };

                world_new(&w, 30000, 500);
                w.home = ports[_i / 2];
                if (_i % 2 == 0)
                        own(&w, 0, N);
                for (unsigned i = all ? 1 : w.home; i <= w.home; i++)
                        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, i), 0);
                own(&w, 0, N);
                run(&w, 8000);
                check_rate(&w, 500);
                for (size_t i = 0; i < w.n_frames; i++) {
                        unsigned vip = w.frames[i].ip.b[3], k = seen[vip];

                        if (w.frames[i].ifindex != w.home)
                                continue;
                        if (!all)
                                alone[vip][k] = w.frames[i].at_ms;
                        ck_assert_msg(w.frames[i].at_ms <= alone[vip][k] + 200,
                                "address %u, frame %u: %d ms late", vip, k,
                                (int)(w.frames[i].at_ms - alone[vip][k]));
                        seen[vip]++;
                }
                for (unsigned i = 0; i < N; i++)
                        ck_assert_uint_eq(seen[i], FRAMES);
                world_end(&w);
        }
}
END_TEST

/* 200 VIPs are added and removed continuously for a minute. Apart from the saved tokens, the frame count
 * stays within the base rate. A VIP added afterwards is announced at once. */
START_TEST(what_flaps_makes_no_flood)
{
        const struct ip late = vip(5000);
        struct world w;

        world_new(&w, 30000, 100);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        for (unsigned i = 0; i < 600; i++) {
                own(&w, 1, i % 2 ? 0 : 200);
                run(&w, 100);
        }
        check_rate(&w, 100);
        /* Without the total limit, there would be ten times as many. */
        ck_assert_uint_gt(w.n_frames, 100 * 60);
        ck_assert_int_eq(announce_add(w.a, &late), 0);
        run(&w, 50);
        ck_assert_uint_eq(count(&w, &late, 3), 1);
        world_end(&w);
}
END_TEST

static const struct {
        const char *name;
        bool new_port; /* true: the interfaces start the burst; false: the VIPs do */
        unsigned stuck_ms;
        size_t least; /* minimum announcements, out of 500, on the blocked interface */
} queue_cases[] = {
        { "new addresses", false, 300, 500 },
        { "new addresses, and it lasts", false, 3000, 300 },
        { "new interfaces", true, 300, 500 },
        { "new interfaces, and it lasts", true, 3000, 500 },
};

/* One interface accepts no frames for a while. Its announcements are retried, and the other interface gets
 * all of its own. */
START_TEST(a_full_queue)
{
        struct world w;
        size_t n;

        world_new(&w, UINT32_MAX, 500);
        w.stuck = 3;
        if (queue_cases[_i].new_port)
                own(&w, 1, 100);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 4), 0);
        if (!queue_cases[_i].new_port)
                own(&w, 1, 100);
        run(&w, queue_cases[_i].stuck_ms);
        w.stuck = 0;
        n = w.n;
        run(&w, 200);
        ck_assert_msg(w.n > n || queue_cases[_i].least < 500, "%s: not at once", queue_cases[_i].name);
        run(&w, 60000);
        ck_assert_uint_eq(count(&w, NULL, 4), 500);
        n = count(&w, NULL, 3);
        ck_assert_msg(n >= queue_cases[_i].least && n <= 500, "%s: %zu", queue_cases[_i].name, n);
        world_end(&w);
}
END_TEST

/* Refreshes use a fifth of the rate at most, however short the configured interval is. */
START_TEST(refreshes_stretch)
{
        const struct ip ip = vip(1);
        struct world w;

        world_new(&w, 1000, 100);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        own(&w, 1, 200); /* 400 frames per refresh */
        run(&w, 60000);
        w.n = w.n_frames = 0;
        run(&w, 160000);
        ck_assert_uint_ge(w.n_frames, 160 * 18);
        ck_assert_uint_le(w.n_frames, 160 * 22);
        ck_assert_uint_ge(count(&w, &ip, 3), 7);
        world_end(&w);
}
END_TEST

/* A VIP that is taken over while other VIPs send their repeats does not wait behind them. */
START_TEST(new_one_overtakes)
{
        struct world w;
        size_t before;

        world_new(&w, UINT32_MAX, 500);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 3), 0);
        own(&w, 1, 1000);
        run(&w, 6000);
        own(&w, 1, 1001);
        before = w.n;
        run(&w, 100);
        ck_assert_uint_gt(w.n, before);
        ck_assert(w.log[before].first);
        world_end(&w);
}
END_TEST

/* 300 interfaces and 300 VIPs make 90,000 pairs. The work per call stays bounded, and no pair is skipped. */
START_TEST(many_pairs)
{
        struct world w;
        struct announce_item item;

        world_new(&w, UINT32_MAX, 50000);
        w.silent = 1;
        for (unsigned i = 1; i <= 300; i++)
                ck_assert_int_eq(announce_add_iface(w.a, IP_V4, i), 0);
        own(&w, 1, 300);
        w.asked = 0;
        (void)announce_pop(w.a, w.now_ms, &item);
        ck_assert_uint_le(w.asked, 5000);
        for (unsigned i = 0; i < 100 && w.n < 89000; i++)
                run(&w, 100);
        ck_assert_uint_ge(w.n + 1, 299 * 300);
        world_end(&w);
}
END_TEST

/* Interfaces and VIPs are added and removed in the middle of rounds. Removed ones are never announced, and
 * all remaining ones are. */
START_TEST(churn)
{
        struct world w;
        struct rng rng = { 7 };

        world_new(&w, 2000, 100);
        for (unsigned i = 0; i < 3000; i++) {
                unsigned what = (unsigned)rng_below(&rng, 4), which = 1 + (unsigned)rng_below(&rng, 9);

                if (what == 0)
                        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, which), 0);
                else if (what == 1)
                        announce_remove_iface(w.a, IP_V4, which);
                else if (what == 2)
                        own(&w, (unsigned)rng_below(&rng, 20), (unsigned)rng_below(&rng, 20));
                w.n = 0;
                run(&w, rng_below(&rng, 50));
        }
        for (unsigned i = 1; i <= 9; i++)
                announce_remove_iface(w.a, IP_V4, i);
        ck_assert_int_eq(announce_add_iface(w.a, IP_V4, 5), 0);
        own(&w, 100, 3);
        run(&w, 20000);
        w.n = 0;
        run(&w, 10000);
        for (size_t i = 0; i < w.n; i++) {
                ck_assert_uint_eq(w.log[i].ifindex, 5);
                ck_assert_int_ge(w.log[i].ip.b[3], 100);
        }
        ck_assert_uint_ge(w.n, 12);
        world_end(&w);
}
END_TEST

START_TEST(no_memory)
{
        struct world w;

        for (unsigned n = 0;; n++) {
                int r;

                world_new(&w, UINT32_MAX, 500);
                alloc_fault_arm(n);
                r = announce_add_iface(w.a, IP_V4, 3);
                for (unsigned i = 0; r == 0 && i < 20; i++) /* the arrays grow twice */
                        r = announce_add(w.a, &(struct ip){ IP_V4, { 10, 0, 0, (uint8_t)i } });
                if (!alloc_fault_disarm()) {
                        ck_assert_int_eq(r, 0);
                        world_end(&w);
                        break;
                }
                ck_assert_int_eq(r, -ENOMEM);
                run(&w, 10000); /* The entries that were added before the failure keep working. */
                world_end(&w);
        }
}
END_TEST

int main(void)
{
        Suite *s = suite_create("announce");
        TCase *tc = tcase_create("schedule");

        tcase_set_timeout(tc, 60);
        tcase_add_loop_test(tc, new_validates, 0, (int)ARRAY_LEN(new_cases));
        tcase_add_loop_test(tc, new_pair_is_sent_once_a_round, 0, 3);
        tcase_add_test(tc, burst_of_five);
        tcase_add_test(tc, retake_starts_at_once);
        tcase_add_test(tc, lost_address_is_silent);
        tcase_add_test(tc, unchanged_set_changes_nothing);
        tcase_add_test(tc, refreshes_with_jitter);
        tcase_add_test(tc, refreshes_on_later_ports);
        tcase_add_test(tc, port_again_bursts_again);
        tcase_add_test(tc, port_gone_is_silent);
        tcase_add_test(tc, unwanted_pair_is_silent);
        tcase_add_test(tc, families_do_not_mix);
        tcase_add_loop_test(tc, a_thousand_at_once, 0, 4);
        tcase_add_loop_test(tc, other_ports_cost_home_nothing, 0, 4);
        tcase_add_test(tc, what_flaps_makes_no_flood);
        tcase_add_loop_test(tc, a_full_queue, 0, (int)ARRAY_LEN(queue_cases));
        tcase_add_test(tc, refreshes_stretch);
        tcase_add_test(tc, new_one_overtakes);
        tcase_add_test(tc, many_pairs);
        tcase_add_test(tc, churn);
        tcase_add_test(tc, no_memory);
        suite_add_tcase(s, tc);
        return unit_main(s);
}
