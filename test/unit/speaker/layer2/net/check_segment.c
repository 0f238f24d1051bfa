/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how the speaker learns and expires pairs of interfaces that share a LAN. */

#include "speaker/layer2/net/segment.h"
#include "test/lib/unit.h"

static struct segment *new_segment(void)
{
        struct segment *s = nullptr;

        s = segment_new();
        return s;
}

TEST(learns_and_resets_pairs)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();

        ck_assert(!segment_is_shared(s, 1) && !segment_same(s, 1, 2));
        ck_assert(segment_record_received(s, 1, 2));
        ck_assert(!segment_record_received(s, 1, 2));
        ck_assert(segment_is_shared(s, 1) && segment_is_shared(s, 2) && !segment_is_shared(s, 3));
        ck_assert(segment_same(s, 1, 2) && segment_same(s, 2, 1) && !segment_same(s, 1, 3));
        ck_assert(!segment_reset(s, 3));
        ck_assert(segment_reset(s, 2));
        ck_assert(!segment_is_shared(s, 1) && !segment_same(s, 1, 2));
}

TEST(sharing_is_transitive)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();

        ck_assert(segment_record_received(s, 5, 6));
        ck_assert(segment_record_received(s, 8, 9));
        ck_assert(segment_record_received(s, 7, 6));
        ck_assert(!segment_same(s, 5, 8));
        ck_assert(segment_same(s, 5, 7));
        ck_assert(segment_record_received(s, 9, 5)); /* this pair connects the two groups */
        for (unsigned a = 5; a <= 9; a++)
                for (unsigned b = 5; b <= 9; b++)
                        ck_assert(segment_same(s, a, b));
        ck_assert(segment_reset(s, 9)); /* removing interface 9 splits them again */
        ck_assert(!segment_same(s, 5, 8));
        ck_assert(segment_same(s, 5, 7));
}

/* Both directions were learned while both interfaces announced. Now only one announces, so only its direction
 * can expire, and that must remove the other direction too. */
TEST(expiry_removes_both_directions)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();
        bool removed = false;

        ck_assert(segment_record_received(s, 1, 2));
        ck_assert(segment_record_received(s, 2, 1));
        for (unsigned i = 0; i < SEGMENT_MISSES + 1; i++)
                removed |= segment_record_sent(s, 1, 1000 + i * SEGMENT_GRACE_MS, nullptr, nullptr);
        ck_assert(removed && !segment_same(s, 1, 2) && !segment_is_shared(s, 2));
}

TEST(own_frame_on_same_interface_is_ignored)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();

        ck_assert(!segment_record_received(s, 4, 4));
        ck_assert(!segment_is_shared(s, 4));
}

TEST(stacked_pairs_never_expire)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();

        ck_assert(segment_record_stacked(s, 10, 2));
        ck_assert(segment_record_stacked(s, 11, 2));
        ck_assert(segment_same(s, 10, 11));
        ck_assert_msg(!segment_reset(s, 10), "it is known, not learnt");
        ck_assert(segment_same(s, 10, 11));
        for (unsigned i = 0; i < 10; i++)
                ck_assert(!segment_record_sent(s, 10, 1000 + i * 10000, nullptr, nullptr));
        ck_assert(segment_record_received(s, 2, 3));
        ck_assert(segment_same(s, 10, 3));
        segment_clear_stacked(s);
        ck_assert(!segment_same(s, 10, 11) && segment_same(s, 2, 3));
}

/* After a cable is moved, announcements no longer arrive on the other interface, so both interfaces must
 * answer again. */
TEST(pair_expires_after_missed_announcements)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();
        uint64_t now = 5000;

        ck_assert(segment_record_received(s, 1, 2));
        for (unsigned i = 0; i < 100; i++) { /* The pair stays while announcements are received. */
                ck_assert(!segment_record_sent(s, 1, now += 1000, nullptr, nullptr));
                ck_assert(!segment_record_received(s, 1, 2));
        }
        for (unsigned i = 0; i < SEGMENT_MISSES; i++)
                ck_assert(!segment_record_sent(s, 1, now += 30000, nullptr, nullptr));
        /* Announcements in the other direction do not count. */
        ck_assert(!segment_record_sent(s, 2, now, nullptr, nullptr));
        ck_assert(segment_record_sent(s, 1, now += 30000, nullptr, nullptr));
        ck_assert(!segment_is_shared(s, 1) && !segment_is_shared(s, 2));
}

/* 1,000 announcements that are sent before the other socket is read must not expire the pair. */
TEST(burst_within_grace_period_keeps_pair)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();

        ck_assert(segment_record_received(s, 1, 2));
        for (unsigned i = 0; i < 1000; i++)
                ck_assert(!segment_record_sent(s, 1, 5000 + i, nullptr, nullptr));
        ck_assert(segment_same(s, 1, 2));
}

TEST(pair_count_is_limited)
{
        CLEANUP(segment_freep) struct segment *s = new_segment();

        for (unsigned i = 0; i < SEGMENT_PAIRS; i++)
                ck_assert(segment_record_received(s, i * 2 + 1, i * 2 + 2));
        ck_assert(!segment_record_received(s, 9001, 9002));
        ck_assert(!segment_same(s, 9001, 9002));
        ck_assert(segment_reset(s, 1));
        ck_assert(segment_record_received(s, 9001, 9002));
}

UNIT_MAIN();
