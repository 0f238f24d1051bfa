/* SPDX-License-Identifier: Apache-2.0 */
/* The vectors were made by memberlist 0.5.1 itself. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/memberlist/msg.h"
#include "speaker/memberlist/msgpack.h"
#include "test/lib/alloc_fault.h"
#include "test/lib/hex.h"
#include "test/lib/unit.h"

#define B(text) \
        { \
                (const uint8_t *)(text), sizeof(text) - 1 \
        }
#define IP1   B("\x0a\x00\x00\x01")
#define VSN   B("\x01\x05\x02\x00\x00\x00")
#define M40   "mmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmmm"
#define FD00  B("\xfd\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x01")
#define V4IN6 B("\0\0\0\0\0\0\0\0\0\0\xff\xff\x0a\0\0\x01")

static const struct {
        const char *name;
        struct gossip_msg m;
        const char *hex;
} vectors[] = {
        { "P1 ping",
                { .type = GOSSIP_PING,
                        .seq = 1,
                        .node = B("node-b"),
                        .source_addr = IP1,
                        .source_port = 7946,
                        .source_node = B("node-a") },
                "0085a44e6f6465a66e6f64652d62a55365714e6f01aa536f7572636541646472a40a000001aa536f757263654e6f6465a66e"
                "6f64652d61aa536f75726365506f7274cd1f0a" },
        { "P2 ping without source", { .type = GOSSIP_PING, .seq = 300, .node = B("node-b") },
                "0082a44e6f6465a66e6f64652d62a55365714e6fcd012c" },
        { "P3 ping 70000", { .type = GOSSIP_PING, .seq = 70000, .node = B("node-b") },
                "0082a44e6f6465a66e6f64652d62a55365714e6fce00011170" },
        { "I1 indirect ping",
                { .type = GOSSIP_INDIRECT_PING,
                        .seq = 7,
                        .addr = B("\x0a\x00\x00\x03"),
                        .port = 7946,
                        .node = B("node-c"),
                        .nack = true,
                        .source_addr = IP1,
                        .source_port = 7946,
                        .source_node = B("node-a") },
                "0188a44e61636bc3a44e6f6465a66e6f64652d63a4506f7274cd1f0aa55365714e6f07aa536f7572636541646472a40a0000"
                "01aa536f757263654e6f6465a66e6f64652d61aa536f75726365506f7274cd1f0aa6546172676574a40a000003" },
        { "I2 no nack, no source",
                { .type = GOSSIP_INDIRECT_PING,
                        .seq = 7,
                        .addr = B("\x0a\x00\x00\x03"),
                        .port = 7946,
                        .node = B("node-c") },
                "0185a44e61636bc2a44e6f6465a66e6f64652d63a4506f7274cd1f0aa55365714e6f07a6546172676574a40a000003" },
        { "K1 ack, nil payload", { .type = GOSSIP_ACK, .seq = 1 }, "0282a75061796c6f6164c0a55365714e6f01" },
        { "K2 ack, empty payload", { .type = GOSSIP_ACK, .seq = 1, .payload = B("") },
                "0282a75061796c6f6164a0a55365714e6f01" },
        { "K3 ack with payload", { .type = GOSSIP_ACK, .seq = 1, .payload = B("\xde\xad\xbe\xef") },
                "0282a75061796c6f6164a4deadbeefa55365714e6f01" },
        { "N1 nack", { .type = GOSSIP_NACK, .seq = 7 }, "0b81a55365714e6f07" },
        { "S1 suspect",
                { .type = GOSSIP_SUSPECT, .incarnation = 3, .node = B("node-b"), .from = B("node-a") },
                "0383a446726f6da66e6f64652d61ab496e6361726e6174696f6e03a44e6f6465a66e6f64652d62" },
        { "D1 dead", { .type = GOSSIP_DEAD, .incarnation = 3, .node = B("node-b"), .from = B("node-a") },
                "0583a446726f6da66e6f64652d61ab496e6361726e6174696f6e03a44e6f6465a66e6f64652d62" },
        { "D2 leave", { .type = GOSSIP_DEAD, .incarnation = 3, .node = B("node-a"), .from = B("node-a") },
                "0583a446726f6da66e6f64652d61ab496e6361726e6174696f6e03a44e6f6465a66e6f64652d61" },
        { "suspect of a MetalLB ring",
                { .type = GOSSIP_SUSPECT, .incarnation = 1, .node = B("n2"), .from = B("n1") },
                "0383a446726f6da26e31ab496e6361726e6174696f6e01a44e6f6465a26e32" },
        { "A1 alive",
                { .type = GOSSIP_ALIVE,
                        .incarnation = 1,
                        .node = B("node-a"),
                        .addr = IP1,
                        .port = 7946,
                        .vsn = VSN },
                "0486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d61a4506f7274cd1f"
                "0aa356736ea6010502000000" },
        { "A2 with meta",
                { .type = GOSSIP_ALIVE,
                        .incarnation = 1,
                        .node = B("node-a"),
                        .addr = IP1,
                        .port = 7946,
                        .meta = B("rack"),
                        .vsn = VSN },
                "0486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461a47261636ba44e6f6465a66e6f64652d61a4506f"
                "7274cd1f0aa356736ea6010502000000" },
        { "A3 with more meta",
                { .type = GOSSIP_ALIVE,
                        .incarnation = 200,
                        .node = B("node-a"),
                        .addr = IP1,
                        .port = 7946,
                        .meta = B(M40),
                        .vsn = VSN },
                "0486a441646472a40a000001ab496e6361726e6174696f6eccc8a44d657461da00286d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d"
                "6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6d6da44e6f6465a66e6f64652d61a4506f7274cd1f0aa356736ea601"
                "0502000000" },
        { "A4 mapped address",
                { .type = GOSSIP_ALIVE,
                        .incarnation = 1,
                        .node = B("node-a"),
                        .addr = V4IN6,
                        .port = 7946,
                        .vsn = VSN },
                "0486a441646472b000000000000000000000ffff0a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e"
                "6f64652d61a4506f7274cd1f0aa356736ea6010502000000" },
        { "A5 IPv6",
                { .type = GOSSIP_ALIVE,
                        .incarnation = 1,
                        .node = B("node-a"),
                        .addr = FD00,
                        .port = 7946,
                        .vsn = VSN },
                "0486a441646472b0fd000000000000000000000000000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e"
                "6f64652d61a4506f7274cd1f0aa356736ea6010502000000" },
        { "E1 error", { .type = GOSSIP_ERR, .error = B("boom") }, "0d81a54572726f72a4626f6f6d" },
        { "E2 longer error",
                { .type = GOSSIP_ERR,
                        .error = B("Encryption is configured but remote state is not encrypted") },
                "0d81a54572726f72da003a456e6372797074696f6e20697320636f6e66696775726564206275742072656d6f746520737461"
                "7465206973206e6f7420656e63727970746564" },
        { "U1 user message", { .type = GOSSIP_USER, .payload = B("hello") }, "0868656c6c6f" },
};

static bool same(struct gossip_bytes a, struct gossip_bytes b)
{
        return a.n == b.n && (a.p == NULL) == (b.p == NULL) && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

static void expect_msg(const char *name, const struct gossip_msg *got, const struct gossip_msg *want)
{
        ck_assert_msg(got->type == want->type, "%s: type", name);
        ck_assert_msg(got->seq == want->seq && got->incarnation == want->incarnation, "%s: counters", name);
        ck_assert_msg(got->port == want->port && got->source_port == want->source_port, "%s: ports", name);
        ck_assert_msg(got->nack == want->nack, "%s: nack", name);
        ck_assert_msg(same(got->node, want->node) && same(got->from, want->from), "%s: names", name);
        ck_assert_msg(same(got->addr, want->addr), "%s: address", name);
        ck_assert_msg(same(got->meta, want->meta) && same(got->vsn, want->vsn), "%s: meta, vsn", name);
        ck_assert_msg(same(got->source_addr, want->source_addr) && same(got->source_node, want->source_node),
                "%s: source", name);
        ck_assert_msg(
                same(got->payload, want->payload) && same(got->error, want->error), "%s: payload", name);
}

START_TEST(writes)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;

        ck_assert_int_eq(gossip_msg_put(&out, &vectors[_i].m), 0);
        hex_expect(vectors[_i].name, out.p, out.len, vectors[_i].hex);
}
END_TEST

START_TEST(reads)
{
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_msg m;
        size_t n;

        bytes = hex_bytes(vectors[_i].hex, &n);
        ck_assert_int_eq(gossip_msg_get(&m, bytes, n), 0);
        expect_msg(vectors[_i].name, &m, &vectors[_i].m);
}
END_TEST

/* Cut anywhere it is no message; on a stream it is one that is not there yet. */
START_TEST(cut_anywhere)
{
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_msg m = { .type = 99 };
        size_t n, used = 0;

        bytes = hex_bytes(vectors[_i].hex, &n);
        if (bytes[0] == GOSSIP_USER)
                return;
        for (size_t len = 0; len < n; len++) {
                CLEANUP(freep) uint8_t *part = malloc(len ? len : 1);

                ck_assert_ptr_nonnull(part);
                memcpy(part, bytes, len);
                ck_assert_msg(gossip_msg_get(&m, part, len) == -EBADMSG, "%s: %zu", vectors[_i].name, len);
                ck_assert_int_eq(gossip_msg_take(&m, part, len, &used), -EAGAIN);
                ck_assert_int_eq(m.type, 99);
        }
        ck_assert_int_eq(gossip_msg_take(&m, bytes, n, &used), 0);
        ck_assert_uint_eq(used, n);
}
END_TEST

/* ---- what Go would read though it never writes it ---- */

static const struct {
        const char *name, *hex;
        int want;
        struct gossip_msg m;
} odd_cases[] = {
        { "nil is all zero", "02c0", 0, { .type = GOSSIP_ACK } },
        { "so is an empty map", "0280", 0, { .type = GOSSIP_ACK } },
        { "bytes after it", "0b81a55365714e6f07 ffff", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "map16", "0bde0001a55365714e6f07", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "map32", "0bdf00000001a55365714e6f07", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "a number as uint8", "0b81a55365714e6fcc07", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "uint64", "0b81a55365714e6fcf0000000000000007", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "int8", "0b81a55365714e6fd007", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "int16", "0b81a55365714e6fd10107", 0, { .type = GOSSIP_NACK, .seq = 0x107 } },
        { "int32", "0b81a55365714e6fd200000107", 0, { .type = GOSSIP_NACK, .seq = 0x107 } },
        { "int64", "0b81a55365714e6fd300000000ffffffff", 0, { .type = GOSSIP_NACK, .seq = 0xffffffff } },
        { "negative", "0b81a55365714e6fff", -EBADMSG, { 0 } },
        { "negative int64", "0b81a55365714e6fd3ffffffffffffffff", -EBADMSG, { 0 } },
        { "beyond 32 bits", "0b81a55365714e6fcf0000000100000000", -EBADMSG, { 0 } },
        { "beyond 63 bits", "0b81a55365714e6fcfffffffffffffffff", -EBADMSG, { 0 } },
        { "float", "0b81a55365714e6fca40e00000", -EBADMSG, { 0 } },
        { "double", "0b81a55365714e6fcb401c000000000000", -EBADMSG, { 0 } },
        { "true for a number", "0b81a55365714e6fc3", -EBADMSG, { 0 } },
        { "text for a number", "0b81a55365714e6fa137", -EBADMSG, { 0 } },
        { "a map for a number", "0b81a55365714e6f80", -EBADMSG, { 0 } },
        { "nil for a number", "0b81a55365714e6fc0", 0, { .type = GOSSIP_NACK } },
        { "key as str8", "0b81d9055365714e6f07", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "key as bin8", "0b81c4055365714e6f07", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "key in another case", "0b81a55365716e6f07", 0, { .type = GOSSIP_NACK } },
        { "a key that continues", "0b81a65365714e6f7807", 0, { .type = GOSSIP_NACK } },
        { "key nil", "0b81c007", -EBADMSG, { 0 } },
        { "key number", "0b810107", -EBADMSG, { 0 } },
        { "twice: the last", "0b82a55365714e6f07a55365714e6f08", 0, { .type = GOSSIP_NACK, .seq = 8 } },
        { "unknown keys with nested values",
                "0b83a178 82a161 93010203 a162 c0 a179 d60a01020304 a55365714e6f07", 0,
                { .type = GOSSIP_NACK, .seq = 7 } },
        { "the key inside another value does not count", "0b82a55365714e6f07a178 81a55365714e6f08", 0,
                { .type = GOSSIP_NACK, .seq = 7 } },
        { "str8, bin8, bin16, bin32 as bytes",
                "0486a441646472c4040a000001ab496e6361726e6174696f6e01a44d657461c6000000047261636ba44e6f6465d9066e6f64"
                "652d61a4506f7274cd1f0aa356736ec50006010502000000",
                0,
                { .type = GOSSIP_ALIVE,
                        .incarnation = 1,
                        .node = B("node-a"),
                        .addr = IP1,
                        .port = 7946,
                        .meta = B("rack"),
                        .vsn = VSN } },
        { "an array in declaration order", "0b9107", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "a longer array", "0b930708c0", 0, { .type = GOSSIP_NACK, .seq = 7 } },
        { "an array of alive", "049601a66e6f64652d61a40a000001cd1f0ac0a6010502000000", 0,
                { .type = GOSSIP_ALIVE,
                        .incarnation = 1,
                        .node = B("node-a"),
                        .addr = IP1,
                        .port = 7946,
                        .vsn = VSN } },
        { "a nested array is one element", "02929107a0", -EBADMSG, { 0 } },
        { "port 70000", "0481a4506f7274ce00011170", -EBADMSG, { 0 } },
        { "port -1", "0481a4506f7274ff", -EBADMSG, { 0 } },
        { "nack 1", "0181a44e61636b01", 0, { .type = GOSSIP_INDIRECT_PING, .nack = true } },
        { "nack 0", "0181a44e61636b00", 0, { .type = GOSSIP_INDIRECT_PING } },
        { "nack 2", "0181a44e61636b02", -EBADMSG, { 0 } },
        { "nack as text", "0181a44e61636ba131", -EBADMSG, { 0 } },
        { "bytes as an array of numbers", "0481a4416464729401020304", -EBADMSG, { 0 } },
        { "vsn of five bytes",
                "0486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d61a4506f7274cd1f"
                "0aa356736ea50105020000",
                -EBADMSG, { 0 } },
        { "vsn of seven bytes",
                "0486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d61a4506f7274cd1f"
                "0aa356736ea701050200000000",
                -EBADMSG, { 0 } },
        { "no vsn", "0481ab496e6361726e6174696f6e01", -EBADMSG, { 0 } },
        { "not a struct", "0b07", -EBADMSG, { 0 } },
        { "not msgpack", "0bc1", -EBADMSG, { 0 } },
        { "lying map", "0bdfffffffffa55365714e6f07", -EBADMSG, { 0 } },
        { "lying array", "0bddffffffff07", -EBADMSG, { 0 } },
        { "lying text", "0381a446726f6ddbffffffff41", -EBADMSG, { 0 } },
        { "lying ext", "0381a446726f6dc9ffffffff41", -EBADMSG, { 0 } },
        { "nothing", "", -EBADMSG, { 0 } },
        { "only a type", "04", -EBADMSG, { 0 } },
        { "a push/pull", "0680", -ENOTSUP, { 0 } },
        { "a compound", "0700", -ENOTSUP, { 0 } },
        { "compressed", "0980", -ENOTSUP, { 0 } },
        { "encrypted", "0a00000000", -ENOTSUP, { 0 } },
        { "a CRC", "0c0000000000", -ENOTSUP, { 0 } },
        { "a label", "f40141", -ENOTSUP, { 0 } },
        { "type 14", "0e80", -ENOTSUP, { 0 } },
        { "type 255", "ff80", -ENOTSUP, { 0 } },
};

START_TEST(reads_what_go_reads)
{
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_msg m = { .type = 99 };
        size_t n;
        int r;

        bytes = hex_bytes(odd_cases[_i].hex, &n);
        r = gossip_msg_get(&m, bytes, n);
        ck_assert_msg(r == odd_cases[_i].want, "%s: got %d", odd_cases[_i].name, r);
        if (r == 0)
                expect_msg(odd_cases[_i].name, &m, &odd_cases[_i].m);
        else
                ck_assert_msg(m.type == 99, "%s: output touched", odd_cases[_i].name);
}
END_TEST

START_TEST(nested_without_end)
{
        uint8_t bytes[5000];
        struct gossip_msg m;

        memset(bytes, 0x91, sizeof(bytes)); /* an array in an array in ... */
        bytes[0] = GOSSIP_ACK;
        ck_assert_int_eq(gossip_msg_get(&m, bytes, sizeof(bytes)), -EBADMSG);
        memset(bytes, 0x01, sizeof(bytes)); /* an array of more values than anybody sends */
        memcpy(bytes, "\x02\xdc\x13\x00", 4);
        ck_assert_int_eq(gossip_msg_get(&m, bytes, sizeof(bytes)), -EBADMSG);
        memcpy(bytes, "\x02\xdc\x03\x00", 4);
        ck_assert_int_eq(gossip_msg_get(&m, bytes, sizeof(bytes)), -EBADMSG); /* payload 1 */
        bytes[5] = 0xc0;
        ck_assert_int_eq(gossip_msg_get(&m, bytes, sizeof(bytes)), 0);
}
END_TEST

/* ---- push/pull ---- */

#define PP_HEAD "83a44a6f696ec3a54e6f64657302ac5573657253746174654c656e04"
#define PP_A \
        "87a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e616d65a66e6f64652d61a4506f7274cd1f0aa5537461" \
        "746500a356736ea6010502000000"
#define PP_B \
        "87a441646472a40a000002ab496e6361726e6174696f6e03a44d657461a47261636ba44e616d65a66e6f64652d62a4506f7274cd1f0a" \
        "a5537461746503a356736ea6010502000000"

static const struct gossip_entry entry_a = {
        .name = B("node-a"), .addr = IP1, .vsn = VSN, .port = 7946, .incarnation = 1
};
static const struct gossip_entry entry_b = { .name = B("node-b"),
        .addr = B("\x0a\x00\x00\x02"),
        .meta = B("rack"),
        .vsn = VSN,
        .port = 7946,
        .incarnation = 3,
        .state = GOSSIP_STATE_LEFT };

static void expect_entry(const struct gossip_entry *got, const struct gossip_entry *want)
{
        ck_assert(same(got->name, want->name) && same(got->addr, want->addr) && same(got->meta, want->meta));
        ck_assert(same(got->vsn, want->vsn) && got->port == want->port);
        ck_assert(got->incarnation == want->incarnation && got->state == want->state);
}

START_TEST(push_pull_both_ways)
{
        CLEANUP(freep) uint8_t *bytes = NULL;
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct gossip_push_pull head;
        struct gossip_reader r;
        struct gossip_entry e;
        size_t n;

        bytes = hex_bytes(PP_HEAD PP_A PP_B "55534552", &n);
        r = (struct gossip_reader){ bytes, n, 0 };
        ck_assert_int_eq(gossip_push_pull_get(&head, &r), 0);
        ck_assert(head.join && head.n_entries == 2 && head.user_len == 4);
        ck_assert_int_eq(gossip_entry_get(&e, &r), 0);
        expect_entry(&e, &entry_a);
        ck_assert_int_eq(gossip_entry_get(&e, &r), 0);
        expect_entry(&e, &entry_b);
        ck_assert_uint_eq(r.n - r.at, 4);

        ck_assert_int_eq(gossip_push_pull_put(&out, true, 2), 0);
        ck_assert_int_eq(gossip_entry_put(&out, &entry_a), 0);
        ck_assert_int_eq(gossip_entry_put(&out, &entry_b), 0);
        out.p[out.len] = '\0';
        hex_expect("push/pull", out.p, out.len,
                "0683a44a6f696ec3a54e6f64657302ac5573657253746174654c656e00" PP_A PP_B);
}
END_TEST

static const struct {
        const char *name, *hex;
        int want;
        size_t n, user;
        bool join;
        bool ours; /* we would write it so */
} head_cases[] = {
        { "empty", "83a44a6f696ec2a54e6f64657300ac5573657253746174654c656e00", 0, 0, 0, false, true },
        { "127 and 128", "83a44a6f696ec2a54e6f6465737fac5573657253746174654c656ed10080", 0, 127, 128, false,
                false },
        { "200 and 40000", "83a44a6f696ec2a54e6f646573d100c8ac5573657253746174654c656ed200009c40", 0, 200,
                40000, false, false },
        { "200", "83a44a6f696ec3a54e6f646573d100c8ac5573657253746174654c656e00", 0, 200, 0, true, true },
        { "40000", "83a44a6f696ec2a54e6f646573d200009c40ac5573657253746174654c656e00", 0, 40000, 0, false,
                true },
        { "of an older member", "83a44a6f696ec2a54e6f646573ccc8ac5573657253746174654c656ecd9c40", 0, 200,
                40000, false, false },
        { "as many as may be", "81a54e6f646573ce00100000", 0, 1048576, 0, false, false },
        { "one more", "81a54e6f646573ce00100001", -EBADMSG, 0, 0, false, false },
        { "negative", "81a54e6f646573ff", -EBADMSG, 0, 0, false, false },
        { "user state as long as may be", "81ac5573657253746174654c656ece01400000", 0, 0, 20971520, false,
                false },
        { "one more", "81ac5573657253746174654c656ece01400001", -EBADMSG, 0, 0, false, false },
        { "negative", "81ac5573657253746174654c656ed3ffffffffffffffff", -EBADMSG, 0, 0, false, false },
        { "cut", "83a44a6f696ec2a54e6f646573", -EAGAIN, 0, 0, false, false },
};

START_TEST(push_pull_heads)
{
        CLEANUP(freep) uint8_t *bytes = NULL;
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct gossip_push_pull head = { .n_entries = 99 };
        struct gossip_reader r = { 0 };
        int rc;

        bytes = hex_bytes(head_cases[_i].hex, &r.n);
        r.p = bytes;
        rc = gossip_push_pull_get(&head, &r);
        ck_assert_msg(rc == head_cases[_i].want, "%s: got %d", head_cases[_i].name, rc);
        if (rc < 0) {
                ck_assert(head.n_entries == 99 && r.at == 0);
                return;
        }
        ck_assert(head.n_entries == head_cases[_i].n && head.user_len == head_cases[_i].user);
        ck_assert(head.join == head_cases[_i].join && r.at == r.n);
        if (!head_cases[_i].ours)
                return;
        ck_assert_int_eq(gossip_push_pull_put(&out, head.join, head.n_entries), 0);
        hex_expect(head_cases[_i].name, out.p + 1, out.len - 1, head_cases[_i].hex);
}
END_TEST

/* Entries of strange states, or with a version vector that is none: read, and marked. */
START_TEST(odd_entries)
{
        static const struct {
                const char *hex;
                int state;
                size_t vsn;
        } rows[] = {
                { "82a5537461746502a356736ea6010502000000", GOSSIP_STATE_DEAD, 6 },
                { "82a5537461746504a356736ea6010502000000", -1, 6 },
                { "82a55374617465ffa356736ea6010502000000", -1, 6 },
                { "82a55374617465d30000000100000000a356736ea6010502000000", -1, 6 },
                { "82a5537461746501a356736ea50105020000", GOSSIP_STATE_SUSPECT, 0 },
                { "82a5537461746501a356736ea701050200000000", GOSSIP_STATE_SUSPECT, 0 },
                { "80", GOSSIP_STATE_ALIVE, 0 },
        };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                CLEANUP(freep) uint8_t *bytes = NULL;
                struct gossip_reader r = { 0 };
                struct gossip_entry e;

                bytes = hex_bytes(rows[i].hex, &r.n);
                r.p = bytes;
                ck_assert_int_eq(gossip_entry_get(&e, &r), 0);
                ck_assert_msg(e.state == rows[i].state && e.vsn.n == rows[i].vsn, "row %zu", i);
        }
}
END_TEST

START_TEST(entries_cut_anywhere)
{
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_entry e;
        size_t n;

        bytes = hex_bytes(PP_B, &n);
        for (size_t len = 0; len < n; len++) {
                struct gossip_reader r = { bytes, len, 0 };

                ck_assert_int_eq(gossip_entry_get(&e, &r), -EAGAIN);
                ck_assert_uint_eq(r.at, 0);
        }
}
END_TEST

START_TEST(user_heads)
{
        static const struct {
                const char *hex;
                int want;
                size_t len;
        } rows[] = {
                { "81aa557365724d73674c656e05", 0, 5 },
                { "81aa557365724d73674c656ed100c8", 0, 200 },
                { "81aa557365724d73674c656ed200011170", 0, 70000 },
                { "81aa557365724d73674c656ed201400000", 0, 20971520 },
                { "81aa557365724d73674c656ed201400001", -EBADMSG, 0 },
                { "81aa557365724d73674c656eff", -EBADMSG, 0 },
                { "81aa557365724d7367", -EAGAIN, 0 },
        };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                CLEANUP(freep) uint8_t *bytes = NULL;
                struct gossip_reader r = { 0 };
                size_t len = 0;

                bytes = hex_bytes(rows[i].hex, &r.n);
                r.p = bytes;
                ck_assert_int_eq(gossip_user_get(&len, &r), rows[i].want);
                ck_assert_uint_eq(len, rows[i].len);
        }
}
END_TEST

START_TEST(compress_frames)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_bytes lzw = { (const uint8_t *)"\x00\xd1\x94", 3 }, back = { 0 };
        size_t n;

        ck_assert_int_eq(gossip_compress_put(&out, lzw), 0);
        hex_expect("compress", out.p, out.len, "0982a4416c676f00a3427566a300d194");
        ck_assert_int_eq(gossip_compress_get(&back, (const uint8_t *)out.p + 1, out.len - 1, &n), 0);
        ck_assert(same(back, lzw));
        ck_assert_int_eq(gossip_compress_get(&back, (const uint8_t *)out.p + 1, out.len - 2, &n), -EAGAIN);
        bytes = hex_bytes("82a4416c676f01a3427566a300d194", &n);
        ck_assert_int_eq(gossip_compress_get(&back, bytes, n, &n), -EBADMSG);
}
END_TEST

START_TEST(signed_widths)
{
        static const struct {
                int64_t v;
                const char *hex;
        } rows[] = {
                { 0, "00" },
                { 127, "7f" },
                { 128, "d10080" },
                { 255, "d100ff" },
                { 32767, "d17fff" },
                { 32768, "d200008000" },
                { INT32_MAX, "d27fffffff" },
                { 2147483648, "d30000000080000000" },
                { -1, "ff" },
                { -32, "e0" },
                { -33, "d0df" },
                { -128, "d080" },
                { -129, "d1ff7f" },
                { INT64_MIN, "d38000000000000000" },
        };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                CLEANUP(buf_fini) struct buf out = BUF_INIT;

                fields_put_int(&out, rows[i].v);
                hex_expect(rows[i].hex, out.p, out.len, rows[i].hex);
        }
}
END_TEST

START_TEST(no_memory)
{
        for (size_t i = 0; i < ARRAY_LEN(vectors); i++)
                for (unsigned n = 0;; n++) {
                        CLEANUP(buf_fini) struct buf out = BUF_INIT;
                        int r;

                        fault_arm(n);
                        r = gossip_msg_put(&out, &vectors[i].m);
                        if (!fault_disarm())
                                break;
                        ck_assert_int_eq(r, -ENOMEM);
                }
        for (unsigned n = 0;; n++) {
                CLEANUP(buf_fini) struct buf out = BUF_INIT;
                int r;

                fault_arm(n);
                r = gossip_push_pull_put(&out, true, 1);
                if (r == 0)
                        r = gossip_entry_put(&out, &entry_b);
                if (r == 0)
                        r = gossip_compress_put(&out, entry_b.meta);
                if (!fault_disarm())
                        break;
                ck_assert_int_eq(r, -ENOMEM);
        }
}
END_TEST

int main(void)
{
        Suite *s = suite_create("gossip_msg");
        TCase *tc = tcase_create("all");

        tcase_add_loop_test(tc, writes, 0, (int)ARRAY_LEN(vectors));
        tcase_add_loop_test(tc, reads, 0, (int)ARRAY_LEN(vectors));
        tcase_add_loop_test(tc, cut_anywhere, 0, (int)ARRAY_LEN(vectors));
        tcase_add_loop_test(tc, reads_what_go_reads, 0, (int)ARRAY_LEN(odd_cases));
        tcase_add_test(tc, nested_without_end);
        tcase_add_test(tc, push_pull_both_ways);
        tcase_add_loop_test(tc, push_pull_heads, 0, (int)ARRAY_LEN(head_cases));
        tcase_add_test(tc, odd_entries);
        tcase_add_test(tc, entries_cut_anywhere);
        tcase_add_test(tc, user_heads);
        tcase_add_test(tc, compress_frames);
        tcase_add_test(tc, signed_widths);
        tcase_add_test(tc, no_memory);
        suite_add_tcase(s, tc);
        return unit_main(s);
}
