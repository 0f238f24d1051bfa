/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the encoding of ownership messages. */
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "speaker/layer2/failover/message.h"
#include "test/lib/unit.h"

static const struct ownership_message sample = { .flags = OWNERSHIP_REQUEST | OWNERSHIP_USE_LAN,
        .session = 0x0102030405060708,
        .stamp = 0x11,
        .echo = 0x22,
        .about = 0x33,
        .about_age = 0x4455,
        .node = "n1",
        .n_entries = 2,
        .entries = { { { IP_V4, { 192, 0, 2, 1 } }, OWNERSHIP_OWNER, FITNESS_NOT_FORWARDING, OWNERSHIP_OFFER,
                             0x0a0b0c0d, { 2, 0, 0, 0, 0, 1 } },
                { { IP_V6, { 0xfd, [15] = 1 } }, OWNERSHIP_PROXY, FITNESS_UNKNOWN_VIP,
                        OWNERSHIP_HELD | OWNERSHIP_FAILED, 3, {} } } };

/* These bytes must not change, because speakers of different releases exchange them. */
static const char golden[] = "mlbO\1\x09"
                             "\1\2\3\4\5\6\7\x08"
                             "\0\0\0\0\0\0\0\x11"
                             "\0\0\0\0\0\0\0\x22"
                             "\0\0\0\0\0\0\0\x33\x44\x55"
                             "\2n1\2"
                             "\4\xc0\0\2\1\2\3\4\x0a\x0b\x0c\x0d\2\0\0\0\0\1"
                             "\6\xfd\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\4\7\x41\0\0\0\3\0\0\0\0\0\0";
constexpr size_t GOLDEN_LEN = sizeof(golden) - 1;

TEST(encoding_is_stable)
{
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];
        struct ownership_message m;

        ck_assert_int_eq(ownership_encode(bytes, &sample), GOLDEN_LEN);
        ck_assert_mem_eq(bytes, golden, GOLDEN_LEN);
        ck_assert_int_eq(ownership_decode(&m, bytes, GOLDEN_LEN), 0);
        ck_assert_mem_eq(&m, &sample, sizeof(m));
}

TEST(truncated_message_is_rejected)
{
        struct ownership_message m;

        for (size_t n = 0; n < GOLDEN_LEN; n++)
                ck_assert_int_eq(ownership_decode(&m, (const uint8_t *)golden, n), -EBADMSG);
}

static const struct {
        const char *what;
        size_t at;
        uint8_t value;
        int result;
} edits[] = {
        { "magic", 3, 'C', -EBADMSG },
        { "version", 4, 2, -EBADMSG },
        { "unknown message flags", 5, 0xff, 0 },
        { "empty name", 40, 0, -EBADMSG },
        { "long name", 40, OWNERSHIP_NAME_MAX + 1, -EBADMSG },
        { "NUL in the name", 42, 0, -EBADMSG },
        { "trailing bytes", 43, 1, 0 },
        { "too many entries", 43, OWNERSHIP_ENTRIES_MAX + 1, -EBADMSG },
        { "family", 44, 5, -EBADMSG },
        { "role", 49, OWNERSHIP_N_ROLES, -EBADMSG },
        { "fitness", 50, FITNESS_N, -EBADMSG },
        { "unknown entry flags", 51, 0xff, 0 },
};

TEST(fields_are_validated, .rows = ARRAY_LEN(edits))
{
        uint8_t bytes[2 * OWNERSHIP_MESSAGE_MAX];
        struct ownership_message m;

        memset(bytes, IP_V4, sizeof(bytes)); /* The padding is a series of valid entries. */
        memcpy(bytes, golden, GOLDEN_LEN);
        bytes[edits[_i].at] = edits[_i].value;
        ck_assert_msg(ownership_decode(&m, bytes, sizeof(bytes)) == edits[_i].result, "%s", edits[_i].what);
}

TEST(largest_message_fits)
{
        struct ownership_message m = { .n_entries = OWNERSHIP_ENTRIES_MAX }, copy;
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];

        memset(m.node, 'n', OWNERSHIP_NAME_MAX);
        for (size_t i = 0; i < m.n_entries; i++)
                m.entries[i] = sample.entries[1];
        ck_assert_int_eq(ownership_encode(bytes, &m), OWNERSHIP_MESSAGE_MAX);
        ck_assert_int_eq(ownership_decode(&copy, bytes, sizeof(bytes)), 0);
        ck_assert_str_eq(copy.node, m.node);
        ck_assert_int_eq(copy.n_entries, OWNERSHIP_ENTRIES_MAX);
}

static const struct ownership_owner owner = { .entries = 2,
        .flags = OWNERSHIP_OWNER_ANNOUNCED,
        .mac = { 2, 0, 0, 0, 0, 7 },
        .ip = { IP_V4, { 192, 0, 2, 7 } },
        .port = 7946,
        .node = "n7" };
static const char trailer[] = "\2\1\0\0\0\2\1\2\0\0\0\0\7\4\xc0\0\2\7\x1f\x0a\2n7";
constexpr size_t TRAILER_LEN = sizeof(trailer) - 1;

static size_t encode_with_owner(uint8_t bytes[static OWNERSHIP_MESSAGE_MAX])
{
        struct ownership_message m = sample;

        m.owners[m.n_owners++] = owner;
        return ownership_encode(bytes, &m);
}

TEST(owners_follow_a_message_of_format_1)
{
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];
        struct ownership_message m;

        ck_assert_int_eq(encode_with_owner(bytes), GOLDEN_LEN + TRAILER_LEN);
        ck_assert_mem_eq(bytes, golden, GOLDEN_LEN);
        ck_assert_mem_eq(bytes + GOLDEN_LEN, trailer, TRAILER_LEN);
        ck_assert_int_eq(ownership_decode(&m, bytes, GOLDEN_LEN + TRAILER_LEN), 0);
        ck_assert_int_eq(m.n_owners, 1);
        ck_assert_mem_eq(&m.owners[0], &owner, sizeof(owner));
}

TEST(truncated_trailer_is_ignored)
{
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];
        struct ownership_message m;

        for (size_t n = encode_with_owner(bytes); n-- > GOLDEN_LEN;) {
                ck_assert_int_eq(ownership_decode(&m, bytes, n), 0);
                ck_assert_int_eq(m.n_owners, 0);
        }
}

TEST(invalid_trailer_is_ignored, .rows = 4)
{
        static const uint8_t changes[][2] = { { 0, 3 }, { 1, OWNERSHIP_OWNERS_MAX + 1 }, { 13, 5 },
                { 20, 0 } };
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];
        const size_t n = encode_with_owner(bytes);
        struct ownership_message m;

        bytes[GOLDEN_LEN + changes[_i][0]] = changes[_i][1];
        ck_assert_int_eq(ownership_decode(&m, bytes, n), 0);
        ck_assert_int_eq(m.n_owners, 0);
}

TEST(owners_without_room_are_left_out)
{
        struct ownership_message m = { .n_entries = OWNERSHIP_ENTRIES_MAX, .n_owners = 2, .node = "n1" };
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];

        for (size_t i = 0; i < m.n_entries; i++)
                m.entries[i] = sample.entries[1];
        m.owners[0] = m.owners[1] = owner;
        memset(m.owners[1].node, 'n', OWNERSHIP_NAME_MAX);
        ck_assert_int_eq(ownership_decode(&m, bytes, ownership_encode(bytes, &m)), 0);
        ck_assert_int_eq(m.n_owners, 1);
}

TEST(high_flags_without_room_are_left_out)
{
        struct ownership_message m = { .n_entries = OWNERSHIP_ENTRIES_MAX };
        uint8_t bytes[2 * OWNERSHIP_MESSAGE_MAX];

        memset(m.node, 'n', OWNERSHIP_NAME_MAX);
        for (size_t i = 0; i < m.n_entries; i++)
                m.entries[i] = sample.entries[1];
        m.entries[0].flags |= OWNERSHIP_BETTER;
        ck_assert_int_eq(ownership_encode(bytes, &m), OWNERSHIP_MESSAGE_MAX);
}

TEST(high_flags_count_only_if_all_have_arrived, .rows = 2)
{
        const size_t missing = _i;
        struct ownership_message m = sample;
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];

        m.entries[0].flags = OWNERSHIP_BETTER;
        ck_assert_int_eq(ownership_decode(&m, bytes, ownership_encode(bytes, &m) - missing), 0);
        ck_assert_int_eq(m.entries[0].flags, missing ? 0 : OWNERSHIP_BETTER);
}

TEST(no_byte_after_a_truncated_message_is_read)
{
        const size_t page = (size_t)sysconf(_SC_PAGESIZE);
        uint8_t *pages = mmap(nullptr, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        struct ownership_message m;

        ck_assert(pages != MAP_FAILED);
        ck_assert_int_eq(mprotect(pages + page, page, PROT_NONE), 0);
        for (size_t n = 0; n < GOLDEN_LEN; n++)
                ck_assert_int_eq(ownership_decode(&m, memcpy(pages + page - n, golden, n), n), -EBADMSG);
        ck_assert_int_eq(munmap(pages, 2 * page), 0);
}

UNIT_MAIN(.timeout_s = 60);
