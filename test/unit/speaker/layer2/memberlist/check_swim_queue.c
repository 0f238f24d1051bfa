/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the broadcast queue and the computation of the suspicion timeout. */
#include <errno.h>
#include <string.h>

#include "speaker/layer2/memberlist/swim/swim_queue.h"
#include "speaker/layer2/memberlist/swim/swim_suspicion.h"
#include "test/lib/unit.h"

static const struct {
        unsigned mult;
        size_t members;
        unsigned want;
} limit_cases[] = {
        { 3, 0, 0 },
        { 3, 1, 3 },
        { 3, 99, 6 },
        { 4, 1, 4 },
        { 4, 9, 4 },
        { 4, 10, 8 },
        { 4, 99, 8 },
        { 4, 100, 12 },
        { 4, 999, 12 },
        { 4, 1000, 16 },
        { 0, 1000, 0 },
};

TEST(retransmit_limit_grows_with_cluster_size, .rows = ARRAY_LEN(limit_cases))
{
        ck_assert_uint_eq(swim_queue_retransmit_limit(limit_cases[_i].mult, limit_cases[_i].members),
                limit_cases[_i].want);
}

constexpr int SLOTS = 16;
static struct swim_queue q;
static struct swim_queue_item *slots[SLOTS];

static void reset_queue(void)
{
        memset(&q, 0, sizeof(q));
        memset(slots, 0, sizeof(slots));
}

static void enqueue(unsigned slot, size_t len, bool urgent)
{
        uint8_t bytes[512];

        memset(bytes, 'a' + (int)slot, len);
        swim_queue_add(&q, &slots[slot], urgent, bytes, len);
}

/* Fills one packet of @budget bytes and checks its items. @want has one letter per slot, in order. */
static void expect_packet(size_t budget, unsigned limit, const char *want)
{
        struct swim_queue_item *got[255];
        char text[256] = "";
        size_t n = swim_queue_take(&q, budget, 2, got, 255), used = 0;

        for (size_t i = 0; i < n; i++) {
                text[i] = (char)got[i]->bytes[0];
                used += got[i]->n + 2;
        }
        ck_assert_uint_le(used, budget);
        swim_queue_mark_sent(&q, got, n, limit);
        ck_assert_str_eq(text, want);
}

TEST(takes_least_sent_then_longest_first)
{
        reset_queue();
        enqueue(0, 10, false);
        enqueue(1, 50, false);
        enqueue(2, 50, false);
        enqueue(3, 20, false);
        expect_packet(54, 4, "c"); /* the newest of the longest items; nothing else fits */
        expect_packet(80, 4, "bd"); /* then the other long item, and the next that fits */
        /* a was never sent; the next tier follows, newest first among equals */
        expect_packet(1000, 4, "acbd");
        expect_packet(3, 4, ""); /* too small for any item */
        enqueue(4, 300, false); /* An item too long for any packet stays queued without blocking others. */
        expect_packet(200, 4, "acbd");
        expect_packet(0, 4, "");
        swim_queue_fini(&q);
        for (unsigned i = 0; i < SLOTS; i++)
                ck_assert_ptr_null(slots[i]);
}

TEST(item_is_dropped_at_retransmit_limit)
{
        reset_queue();
        enqueue(0, 10, false);
        for (unsigned i = 0; i < 3; i++)
                expect_packet(100, 3, "a");
        expect_packet(100, 3, "");
        ck_assert_ptr_null(slots[0]);
        enqueue(0, 10, false);
        expect_packet(100, 0, "a"); /* a limit of 0 still sends the item once */
        expect_packet(100, 0, "");
        swim_queue_fini(&q);
}

TEST(newer_item_replaces_older)
{
        reset_queue();
        enqueue(0, 10, false);
        expect_packet(100, 9, "a");
        expect_packet(100, 9, "a");
        enqueue(1, 5, false);
        enqueue(0, 5, false); /* the replacement starts with a transmit count of 0 */
        ck_assert_uint_eq(q.order.n, 2);
        expect_packet(7, 9, "a");
        expect_packet(7, 9, "b");
        swim_queue_drop(&q, &slots[0]);
        swim_queue_drop(&q, &slots[0]);
        expect_packet(100, 9, "b");
        swim_queue_fini(&q);
}

TEST(urgent_item_is_first_and_never_evicted)
{
        reset_queue();
        q.max = 4;
        enqueue(0, 10, true);
        for (unsigned i = 0; i < 6; i++)
                expect_packet(12, 9, "a");
        for (unsigned i = 1; i < 8; i++)
                enqueue(i, 40, false);
        ck_assert_uint_eq(q.order.n, 4);
        ck_assert_uint_eq(q.dropped, 4);
        ck_assert_ptr_nonnull(slots[0]);
        /* The urgent item is first, although it was sent often and longer items are waiting. */
        expect_packet(54, 9, "ah");
        enqueue(9, 10, false); /* this evicts h, the item that was already sent */
        ck_assert_ptr_null(slots[7]);
        swim_queue_fini(&q);
}

/* Compares the queue with a reference model that uses a linear search over an array. */
TEST(matches_reference_model)
{
        struct {
                bool in;
                size_t n;
                unsigned sent;
                uint64_t id;
        } model[SLOTS] = {};
        uint64_t id = 0;
        struct rng {
                uint64_t x;
        } r = { 12345 };

        reset_queue();
        for (unsigned step = 0; step < 20000; step++) {
                unsigned slot = (unsigned)((r.x = r.x * 6364136223846793005u + 1442695040888963407u) >> 60);
                size_t len = 1 + (r.x >> 40) % 60;
                size_t budget = (r.x >> 20) % 150;
                char want[SLOTS + 1] = "";
                bool used[SLOTS] = {};

                enqueue(slot, len, false);
                model[slot].in = true;
                model[slot].n = len;
                model[slot].sent = 0;
                model[slot].id = id++;
                for (size_t left = budget, n = 0; n < SLOTS;) {
                        int best = -1;

                        for (int i = 0; i < SLOTS; i++) {
                                if (!model[i].in || used[i] || model[i].n + 2 > left)
                                        continue;
                                if (best < 0 || model[i].sent < model[best].sent ||
                                        (model[i].sent == model[best].sent &&
                                                (model[i].n > model[best].n ||
                                                        (model[i].n == model[best].n &&
                                                                model[i].id > model[best].id))))
                                        best = i;
                        }
                        if (best < 0)
                                break;
                        used[best] = true;
                        want[n++] = (char)('a' + best);
                        left -= model[best].n + 2;
                }
                expect_packet(budget, 4, want);
                for (unsigned i = 0; i < SLOTS; i++)
                        if (used[i] && ++model[i].sent >= 4)
                                model[i].in = false;
        }
        swim_queue_fini(&q);
}

static const struct {
        size_t members;
        uint32_t min_ms, max_ms;
        unsigned wanted;
} init_cases[] = {
        { 1, 4000, 24000, 0 },
        { 2, 4000, 24000, 0 },
        { 3, 4000, 24000, 0 },
        { 4, 4000, 24000, 2 },
        { 10, 4000, 24000, 2 },
        { 11, 4164, 24984, 2 },
        { 20, 5204, 31224, 2 },
        { 50, 6792, 40752, 2 },
        { 100, 8000, 48000, 2 },
        { 1000, 12000, 72000, 2 },
};

TEST(suspicion_bounds_scale_with_cluster_size, .rows = ARRAY_LEN(init_cases))
{
        struct swim_suspicion s;

        swim_suspicion_init(&s, &tuning_lan, init_cases[_i].members, 1, 500);
        ck_assert_uint_eq(s.min_ms, init_cases[_i].min_ms);
        ck_assert_uint_eq(s.max_ms, init_cases[_i].max_ms);
        ck_assert_uint_eq(s.expected, init_cases[_i].wanted);
        ck_assert_uint_eq(swim_suspicion_deadline(&s),
                500 + (s.expected ? init_cases[_i].max_ms : init_cases[_i].min_ms));
}

static const struct {
        uint32_t min_ms, max_ms;
        unsigned wanted, confirmed;
        uint64_t want_ms;
} ms_cases[] = {
        { 4000, 24000, 2, 0, 24000 },
        { 4000, 24000, 2, 1, 11381 },
        { 4000, 24000, 2, 2, 4000 },
        { 8000, 48000, 2, 1, 22762 },
        { 12000, 72000, 2, 1, 34144 },
        { 2000, 30000, 3, 1, 16000 }, /* from memberlist's own test, where 14 s remain after 2 s */
        { 2000, 30000, 3, 2, 7810 },
        { 2000, 30000, 3, 3, 2000 },
        { 2000, 30000, 0, 0, 2000 },
        { 2000, 30000, 3, 9, 2000 },
};

TEST(confirmations_shorten_suspicion, .rows = ARRAY_LEN(ms_cases))
{
        ck_assert_uint_eq(swim_suspicion_timeout_ms(ms_cases[_i].min_ms, ms_cases[_i].max_ms,
                                  ms_cases[_i].wanted, ms_cases[_i].confirmed),
                ms_cases[_i].want_ms);
}

TEST(each_confirmer_counts_once)
{
        struct swim_suspicion s;

        swim_suspicion_init(&s, &tuning_lan, 10, 7, 0);
        ck_assert(!swim_suspicion_confirm(&s, 7)); /* the first accuser cannot confirm */
        ck_assert(swim_suspicion_confirm(&s, 8));
        ck_assert(!swim_suspicion_confirm(&s, 8));
        ck_assert_uint_eq(swim_suspicion_deadline(&s), 11381);
        ck_assert(swim_suspicion_confirm(&s, 9));
        ck_assert_uint_eq(swim_suspicion_deadline(&s), 4000);
        ck_assert(!swim_suspicion_confirm(&s, 10)); /* there are enough confirmations already */
        swim_suspicion_init(&s, &tuning_lan, 3, 7, 0);
        ck_assert(!swim_suspicion_confirm(&s, 8)); /* a cluster of three expects no confirmations */
}

UNIT_MAIN();
