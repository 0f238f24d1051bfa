/* SPDX-License-Identifier: Apache-2.0 */
/* Layers of datagrams and streams. The vectors were made by memberlist 0.5.1 with the nonce below. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "speaker/memberlist/crypto.h"
#include "speaker/memberlist/lzw.h"
#include "speaker/memberlist/packet.h"
#include "test/lib/alloc_fault.h"
#include "test/lib/hex.h"
#include "test/lib/unit.h"

#define A1 \
        "0486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d61a4506f7274cd1f" \
        "0aa356736ea6010502000000"

#define R1 \
        "0ca54228110486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d61a450" \
        "6f7274cd1f0aa356736ea6010502000000"

#define L1 \
        "f4046c6162310486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d61a4" \
        "506f7274cd1f0aa356736ea6010502000000"

#define C1 \
        "0702004500270085a44e6f6465a66e6f64652d62a55365714e6f01aa536f7572636541646472a40a000001aa536f75726365" \
        "4e6f6465a66e6f64652d61aa536f75726365506f7274cd1f0a0383a446726f6da66e6f64652d61ab496e6361726e6174696f" \
        "6e03a44e6f6465a66e6f64652d62"

#define C2 \
        "0702003e00030486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d61a4" \
        "506f7274cd1f0aa356736ea6010502000000086869"

#define PP \
        "0683a44a6f696ec3a54e6f64657301ac5573657253746174654c656e0087a441646472a40a000001ab496e6361726e617469" \
        "6f6e01a44d657461c0a44e616d65a66e6f64652d61a4506f7274cd1f0aa5537461746500a356736ea6010502000000"

#define PP_COMPRESSED \
        "0982a4416c676f00a3427566da0069000d0c22a5e44d1a37c34a397943a6cc9c00acaacc2923670a9d3074ca3029e306c021" \
        "5241c89091434a0100000156257133268c1c3718d3bc7113805493321781917212a64d19536e189669118614943772e834fb" \
        "a0a094458c65008cb232c78da90005049c041010"

#define PP_ENCRYPTED \
        "0a0000009501000102030405060708090a0b24671f3db57fbdac0b9e04d8abcfb804eb042122d8f16ebce39682cdfb836018" \
        "bd079cd26096701a0c15cf96ea85203ceccacfb0c02004816242344e1d4d3a0f9e24e82d013b88172c7ac8496a431bb995a5" \
        "d0d60974b68a98262ece245b07629e782f732d0f0a538a8d379f7712121f9ba98a7323b8e03d67c0a79186b74d7b0347522d" \
        "1c4ba881"

#define GOSSIP3 \
        "0703003e003e003e0486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d" \
        "61a4506f7274cd1f0aa356736ea60105020000000486a441646472a40a000002ab496e6361726e6174696f6e01a44d657461" \
        "c0a44e6f6465a66e6f64652d62a4506f7274cd1f0aa356736ea60105020000000486a441646472a40a000003ab496e636172" \
        "6e6174696f6e01a44d657461c0a44e6f6465a66e6f64652d63a4506f7274cd1f0aa356736ea6010502000000"

#define GOSSIP3_CRC \
        "0cf236717a0982a4416c676f00a3427566da0093000f0c00e0832041028648052143460e29050000045895c4cd983072dc84" \
        "a193e68d9b00a49a94a113061829276fc89431e5266599166148417923874eb30f0a465999e3c654800202220240a890a143" \
        "88000450b4885123478f204592348952254b972dc4c8a46913a74e9e3e810a25bab0e1c38803965eccb8b1e3c790234b9e74" \
        "7955658b315b6bdeccb9b3e7cfa0110302"

#define GOSSIP3_SEALED \
        "01000102030405060708090a0b21178d0da3115008e9b016d1716c937180d203143cb3788bc05f9bf5baa3e4819ce8701060" \
        "b01710957d2e981734f348f06f3c62ee3d0ec28cd9a0ef0f1d07578a6daca507c67dcec47f2955b8082fbf4a64cd7a02347c" \
        "0746e4c7dda06d91154400bacb05af9a46b260663082aff5d7a09d06259af767002132335e79d27daf2fa3d510960a510940" \
        "d86c05d76d6de2e9118416c9cd8e126f653ba2bba16b789479f8b5bdd4de1966cb9da603eb53c9d214fc4cc52265"

#define GOSSIP3_LABEL \
        "f4046c61623101000102030405060708090a0b21178d0da3115008e9b016d1716c937180d203143cb3788bc05f9bf5baa3e4" \
        "819ce8701060b01710957d2e981734f348f06f3c62ee3d0ec28cd9a0ef0f1d07578a6daca507c67dcec47f2955b8082fbf4a" \
        "64cd7a02347c0746e4c7dda06d91154400bacb05af9a46b260663082aff5d7a09d06259af767002132335e79d27daf2fa3d5" \
        "10960a510940d86c05d76d6de2e9118416c9cd8e126f653ba2bba16b789479f8b5bdd4de276aa74c0ff12d18aca135fa7aab" \
        "5687"

#define TCP_PING \
        "f4046c6162310a0000006d01000102030405060708090a0b24671f3db57fbdac0b9e04d8abcf9004e71c2162d8b1edb98600" \
        "a3986b67e02d94ced40a05157dda0a1fc99a4ea581bca0f7cffb08b09d92d921f27c1914392275202878ba39fa17cc2aefc4" \
        "fe740d39121fa651bec89fde99f96f02637c202f"

#define STREAM_ACK \
        "0a0000002f01000102030405060708090a0b2f671c2cb861bec3c9b8b11b22aaa04a89092c30b1e7cb84d36b71740c727440" \
        "8685"

#define STREAM_ACK_LABEL \
        "0a0000002f01000102030405060708090a0b2f671c2cb861bec3c9b8b11b22aaa04a8909de20065e2c369b353696271aebab" \
        "ea6b"
static const uint8_t nonce[PACKET_NONCE_LEN] = { 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11 };
static const struct keyring k16 = { { { .bytes = "0123456789abcdef", .n = 16 } }, 1, false };
static const struct keyring k32 = { { { .bytes = "0123456789abcdef0123456789abcdef", .n = 32 } }, 1, false };

static struct packet_conf conf_of(const struct keyring *keys, const char *label, bool compress)
{
        return (struct packet_conf){ label, keys, true, true, compress, 0 };
}

/* ---- datagrams ---- */

static const struct {
        const char *name;
        const struct keyring *keys;
        const char *label;
        bool v1;
        const char *hex;
} envelopes[] = {
        { "v1 K32 no label", &k32, "", true,
                "01000102030405060708090a0b29631f3dbd7ca008a2dc71bfda86bf67877a6de648d51be52178f6d1cc446c20f3c4527bef"
                "db7874f408daf88ac3b14ee1f497525ec3fb642946364e1c1b1a173752659a3bf91ff50c1eae790468" },
        { "v1 K32 'lab1'", &k32, "lab1", true,
                "f4046c61623101000102030405060708090a0b29631f3dbd7ca008a2dc71bfda86bf67877a6de648d51be52178f6d1cc446c"
                "20f3c4527befdb7874f408daf88ac3b14ee1f497525ec3fb642946364e1c1b65ddd2485f757b0061bb39bc52b6a25f" },
        { "v1 K16 no label", &k16, "", true,
                "01000102030405060708090a0bf9b9605c7a104992e226071b6bd2de4e61a5399b73da252576cda7969bca6bc81078fb8b56"
                "80f7a30f0ac63a2e022f55ae7d038d62022dd003ac8a6447724c84c081439a7dd6d6a6b93e9ec1788e" },
        { "v1 K16 'lab1'", &k16, "lab1", true,
                "f4046c61623101000102030405060708090a0bf9b9605c7a104992e226071b6bd2de4e61a5399b73da252576cda7969bca6b"
                "c81078fb8b5680f7a30f0ac63a2e022f55ae7d038d62022dd003ac8a6447725ca41afeed391e57b33138eb62151c64" },
        { "v0 K16 no label", &k16, "", false,
                "00000102030405060708090a0bf9b9605c7a104992e226071b6bd2de4e61a5399b73da252576cda7969bca6bc81078fb8b56"
                "80f7a30f0ac63a2e022f55ae7d038d62022dd003ac8a644772dd481d50a13f5fdcc78af46c3166a632758a" },
        { "v0 K32 'lab1'", &k32, "lab1", false,
                "f4046c61623100000102030405060708090a0b29631f3dbd7ca008a2dc71bfda86bf67877a6de648d51be52178f6d1cc446c"
                "20f3c4527befdb7874f408daf88ac3b14ee1f497525ec3fb642946364e1c1b1d7cd312ff6ec275793a2551ecbf5752bfe8" },
};

static void expect_open(const char *name, const struct packet_conf *c, const char *hex, const char *want)
{
        CLEANUP(buf_fini) struct buf scratch = BUF_INIT;
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_bytes plain;
        enum packet_drop why;
        size_t n;

        bytes = hex_bytes(hex, &n);
        ck_assert_msg(packet_open(&plain, c, bytes, n, &scratch, &why) == 0, "%s: dropped: %s", name,
                packet_drop_name(why));
        hex_expect(name, plain.p, plain.n, want);
}

START_TEST(envelope_vectors)
{
        struct packet_conf c = conf_of(envelopes[_i].keys, envelopes[_i].label, false);
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        CLEANUP(freep) uint8_t *plain = NULL;
        size_t n;

        expect_open(envelopes[_i].name, &c, envelopes[_i].hex, A1);
        if (!envelopes[_i].v1)
                return;
        plain = hex_bytes(A1, &n);
        ck_assert_int_eq(packet_seal(&out, &c, plain, n, false, nonce), 0);
        hex_expect(envelopes[_i].name, out.p, out.len, envelopes[_i].hex);
        ck_assert_uint_eq(out.len, n + packet_overhead(&c));
}
END_TEST

/* Whatever single bit changes, and wherever it is cut, nothing comes out. */
START_TEST(envelope_is_tight)
{
        struct packet_conf c = conf_of(envelopes[_i].keys, envelopes[_i].label, false);
        CLEANUP(buf_fini) struct buf scratch = BUF_INIT;
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_bytes plain = { NULL, 99 };
        enum packet_drop why;
        size_t n, version;

        bytes = hex_bytes(envelopes[_i].hex, &n);
        version = packet_overhead(&c) - ENVELOPE_OVERHEAD; /* where it stands */
        for (size_t i = 0; i < n; i++)
                for (uint8_t bit = 1; bit; bit = (uint8_t)(bit << 1)) {
                        if (i == version && !envelopes[_i].v1)
                                continue; /* it is not bound: version 0 as 1 keeps its pad */
                        bytes[i] ^= bit;
                        ck_assert_int_eq(packet_open(&plain, &c, bytes, n, &scratch, &why), -EBADMSG);
                        ck_assert(why == PACKET_UNDECRYPTABLE || why == PACKET_BAD_LABEL);
                        bytes[i] ^= bit;
                }
        for (size_t len = 0; len < n; len++) {
                CLEANUP(freep) uint8_t *part = malloc(len ? len : 1);

                ck_assert_ptr_nonnull(part);
                memcpy(part, bytes, len);
                ck_assert_int_eq(packet_open(&plain, &c, part, len, &scratch, &why), -EBADMSG);
        }
        ck_assert_uint_eq(plain.n, 99);
}
END_TEST

START_TEST(layered_vectors)
{
        static const struct {
                const char *name;
                const struct keyring *keys;
                const char *label;
                bool compress, crc;
                const char *plain, *hex;
        } rows[] = {
                { "nothing around", NULL, NULL, false, false, A1, A1 },
                { "a label", NULL, "lab1", false, false, A1, L1 },
                { "a CRC", NULL, "", false, true, A1, R1 },
                { "compression that does not help", NULL, "", true, false, "0b81a55365714e6f07",
                        "0b81a55365714e6f07" },
                { "encrypted", &k32, "", true, true, GOSSIP3, GOSSIP3_SEALED },
                { "encrypted, label", &k32, "lab1", true, true, GOSSIP3, GOSSIP3_LABEL },
                { "compressed", NULL, "", true, true, GOSSIP3, GOSSIP3_CRC },
        };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                struct packet_conf c = conf_of(rows[i].keys, rows[i].label, rows[i].compress);
                CLEANUP(buf_fini) struct buf out = BUF_INIT;
                CLEANUP(freep) uint8_t *plain = NULL;
                size_t n;

                plain = hex_bytes(rows[i].plain, &n);
                ck_assert_int_eq(packet_seal(&out, &c, plain, n, rows[i].crc, nonce), 0);
                hex_expect(rows[i].name, out.p, out.len, rows[i].hex);
        }
}
END_TEST

static const struct {
        const char *name;
        const struct keyring *keys;
        const char *label;
        bool lax; /* verify_incoming is off */
        const char *hex;
        enum packet_drop want;
        const char *plain;
} open_rows[] = {
        { "plain", NULL, "", false, A1, PACKET_OK, A1 },
        { "our label", NULL, "lab1", false, L1, PACKET_OK, A1 },
        { "no label, one is ours", NULL, "lab1", false, A1, PACKET_BAD_LABEL, NULL },
        { "a label, none is ours", NULL, "", false, L1, PACKET_BAD_LABEL, NULL },
        { "a label, none is ours: NULL", NULL, NULL, false, L1, PACKET_BAD_LABEL, NULL },
        { "another label", NULL, "lab2", false, L1, PACKET_BAD_LABEL, NULL },
        { "a longer label", NULL, "lab11", false, L1, PACKET_BAD_LABEL, NULL },
        { "a label of no bytes", NULL, "", false, "f4000b80", PACKET_BAD_LABEL, NULL },
        { "a label that is cut", NULL, "lab1", false, "f4046c6162", PACKET_BAD_LABEL, NULL },
        { "only its type", NULL, "lab1", false, "f4", PACKET_BAD_LABEL, NULL },
        { "nothing behind it", NULL, "lab1", false, "f4046c616231", PACKET_MALFORMED, NULL },
        { "nothing", NULL, "", false, "", PACKET_MALFORMED, NULL },
        { "CRC", NULL, "", false, R1, PACKET_OK, A1 },
        { "wrong CRC", NULL, "", false, "0ca54228100486", PACKET_BAD_CRC, NULL },
        { "a CRC of nothing", NULL, "", false, "0c00000000", PACKET_MALFORMED, NULL },
        { "too short for a CRC", NULL, "", false, "0c000000", PACKET_OK, "0c000000" },
        { "plain to an encrypted ring", &k32, "", false, A1, PACKET_UNDECRYPTABLE, NULL },
        { "plain to a ring that migrates", &k32, "", true, A1, PACKET_OK, A1 },
        { "encrypted to a ring that migrates", &k32, "", true, GOSSIP3_SEALED, PACKET_OK, NULL },
        { "another key", &k16, "", false, GOSSIP3_SEALED, PACKET_UNDECRYPTABLE, NULL },
        { "shorter than an envelope", &k32, "", false,
                "01000102030405060708090a0b000102030405060708090a0b0c0d0e", PACKET_UNDECRYPTABLE, NULL },
        { "an envelope of no bytes", &k32, "", false,
                "01000102030405060708090a0b000102030405060708090a0b0c0d0e0f", PACKET_UNDECRYPTABLE, NULL },
        { "version 2", &k32, "", false,
                "02000102030405060708090a0b29631f3dbd7ca008a2dc71bfda86bf67877a6de648d51be52178f6d1cc446c20",
                PACKET_UNDECRYPTABLE, NULL },
        { "encrypted to a plain ring is some message", NULL, "", false, GOSSIP3_SEALED, PACKET_OK,
                GOSSIP3_SEALED },
};

START_TEST(opens)
{
        struct packet_conf c = conf_of(open_rows[_i].keys, open_rows[_i].label, false);
        CLEANUP(buf_fini) struct buf scratch = BUF_INIT;
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_bytes plain = { NULL, 99 };
        enum packet_drop why = PACKET_N_DROPS;
        size_t n;
        int r;

        c.verify_incoming = !open_rows[_i].lax;
        bytes = hex_bytes(open_rows[_i].hex, &n);
        r = packet_open(&plain, &c, bytes, n, &scratch, &why);
        ck_assert_msg(why == open_rows[_i].want, "%s: %s", open_rows[_i].name, packet_drop_name(why));
        ck_assert_int_eq(r, why == PACKET_OK ? 0 : -EBADMSG);
        if (open_rows[_i].plain)
                hex_expect(open_rows[_i].name, plain.p, plain.n, open_rows[_i].plain);
        else if (r < 0)
                ck_assert_uint_eq(plain.n, 99);
}
END_TEST

/* Version 0 is padded to whole blocks; a pad that cannot be is refused though the tag fits. */
START_TEST(old_envelope_padding)
{
        static const struct {
                const char *plain; /* with its pad */
                int want;
                size_t n;
        } rows[] = {
                { "0b81a55365714e6f0707070707070707", 0, 9 },
                { "10101010101010101010101010101010", 0, 0 },
                { "0b81a55365714e6f0707070707070700", -EBADMSG, 0 },
                { "0b81a55365714e6f0707070707070711", -EBADMSG, 0 },
                { "0b81a55365714e6f07070707070707ff", -EBADMSG, 0 },
        };
        struct envelope_aad aad = { .n_head = 0 };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                CLEANUP(buf_fini) struct buf out = BUF_INIT, back = BUF_INIT;
                CLEANUP(freep) uint8_t *plain = NULL;
                size_t n;

                plain = hex_bytes(rows[i].plain, &n);
                ck_assert_int_eq(envelope_seal(&out, &k16.keys[0], false, &aad, nonce, plain, n), 0);
                out.p[0] = 0; /* the version is not bound to the tag */
                ck_assert_int_eq(envelope_open(&back, &k16, &aad, (uint8_t *)out.p, out.len), rows[i].want);
                ck_assert_uint_eq(back.len, rows[i].n);
                ck_assert_int_eq(envelope_open(&back, &k16, &aad, (uint8_t *)out.p, 44), -EBADMSG);
        }
}
END_TEST

START_TEST(nothing_is_not_sent)
{
        struct packet_conf c = conf_of(&k16, "", true);
        CLEANUP(buf_fini) struct buf out = BUF_INIT;

        ck_assert_int_eq(packet_seal(&out, &c, nonce, 0, true, nonce), -EINVAL);
        ck_assert_int_eq(packet_seal_stream(&out, &c, true, nonce, 0, nonce), -EINVAL);
        ck_assert_uint_eq(out.len, 0);
}
END_TEST

START_TEST(outgoing_may_be_plain)
{
        struct packet_conf c = conf_of(&k16, "", false);
        CLEANUP(buf_fini) struct buf out = BUF_INIT;

        c.verify_outgoing = false;
        ck_assert_int_eq(packet_seal(&out, &c, (const uint8_t *)"\x08hi", 3, false, nonce), 0);
        ck_assert_int_eq(packet_seal_stream(&out, &c, true, (const uint8_t *)"\x08hi", 3, nonce), 0);
        hex_expect("plain", out.p, out.len, "086869086869");
        ck_assert_uint_eq(packet_overhead(&c), 0);
}
END_TEST

/* ---- what is in a datagram ---- */

static void note(void *ctx, const uint8_t *bytes, size_t n)
{
        struct buf *seen = ctx;

        for (size_t i = 0; i < MIN(n, 4u); i++)
                buf_addf(seen, "%02x", bytes[i]);
        buf_addf(seen, "/%zu ", n);
}

#define HI     "086869"
#define LZW_HI "0982a4416c676f00a3427566a60011a0491310" /* 08 68 69 */

static const struct {
        const char *name, *hex, *seen;
        unsigned bad;
} each_rows[] = {
        { "one message", HI, "086869/3 ", 0 },
        { "a compound", C1, "0085a44e/69 0383a446/39 ", 0 },
        { "another", C2, "0486a441/62 086869/3 ", 0 },
        { "an empty compound", "0700", "", 0 },
        { "compound without count", "07", "", 1 },
        { "a table that is cut", "0702000100", "", 1 },
        { "the second part is cut", "070200030003" HI "0868", "086869/3 ", 1 },
        { "the first part is cut: both are lost", "070200090003" HI HI, "", 1 },
        { "bytes behind the last part", "07010003" HI "ff", "086869/3 ", 0 },
        { "a part of no bytes", "070200000003" HI, "086869/3 ", 1 },
        { "compound in compound", "0701000707010003" HI, "086869/3 ", 0 },
        { "four deep", "0701000f0701000b0701000707010003" HI, "086869/3 ", 0 },
        { "five deep", "070100130701000f0701000b0701000707010003" HI, "", 1 },
        { "five deep beside a good one", "07020013000307 01000f0701000b0701000707010003" HI HI, "086869/3 ",
                1 },
        { "other types pass", "0e01", "0e01/2 ", 0 },
        { "compressed", LZW_HI, "086869/3 ", 0 },
        { "compressed in a compound", "070200130003" LZW_HI HI, "086869/3 086869/3 ", 0 },
        { "compressed with another algorithm", "0982a4416c676f01a3427566a600113430d20202", "", 1 },
        { "compressed rubbish", "0982a4416c676f00a3427566a2ffff", "", 1 },
        { "compressed nothing", "0982a4416c676f00a3427566a3000302", "", 1 },
        { "compress cut", "0982a4416c676f00a3427566a600", "", 1 },
};

START_TEST(takes_apart)
{
        CLEANUP(buf_fini) struct buf seen = BUF_INIT;
        CLEANUP(freep) uint8_t *bytes = NULL;
        unsigned bad = 0;
        size_t n;

        bytes = hex_bytes(each_rows[_i].hex, &n);
        ck_assert_int_eq(packet_each(bytes, n, note, &seen, &bad), 0);
        ck_assert_str_eq(buf_str(&seen), each_rows[_i].seen);
        ck_assert_msg(bad == each_rows[_i].bad, "%s: %u bad", each_rows[_i].name, bad);
}
END_TEST

static void count(void *ctx, const uint8_t *bytes, size_t n)
{
        (void)bytes;
        *(size_t *)ctx += n;
}

static void add_compressed(struct buf *out, const void *plain, size_t n)
{
        CLEANUP(buf_fini) struct buf lzw = BUF_INIT;

        ck_assert_int_eq(lzw_encode(&lzw, plain, n), 0);
        ck_assert_int_eq(gossip_compress_put(out, (struct gossip_bytes){ (uint8_t *)lzw.p, lzw.len }), 0);
}

/* As much as a datagram may unfold to goes through, in all its parts together; a byte more does not. */
START_TEST(bombs)
{
        CLEANUP(freep) uint8_t *zeros = calloc(1, PACKET_PLAIN_MAX + 1);
        CLEANUP(buf_fini) struct buf one = BUF_INIT, two = BUF_INIT;
        size_t seen = 0;
        unsigned bad = 0;

        ck_assert_ptr_nonnull(zeros);
        zeros[0] = GOSSIP_USER;
        add_compressed(&one, zeros, PACKET_PLAIN_MAX);
        ck_assert_uint_lt(one.len, GOSSIP_PACKET_MAX);
        ck_assert_int_eq(packet_each((uint8_t *)one.p, one.len, count, &seen, &bad), 0);
        ck_assert(seen == PACKET_PLAIN_MAX && bad == 0);

        buf_reset(&one);
        add_compressed(&one, zeros, PACKET_PLAIN_MAX + 1);
        ck_assert_int_eq(packet_each((uint8_t *)one.p, one.len, count, &seen, &bad), 0);
        ck_assert(seen == PACKET_PLAIN_MAX && bad == 1);

        buf_reset(&one);
        add_compressed(&one, zeros, PACKET_PLAIN_MAX / 2);
        buf_add(&two, (const uint8_t[]){ GOSSIP_COMPOUND, 3 }, 2);
        for (int i = 0; i < 3; i++)
                buf_add(&two, (const uint8_t[]){ (uint8_t)(one.len >> 8), (uint8_t)one.len }, 2);
        for (int i = 0; i < 3; i++)
                buf_add(&two, one.p, one.len);
        seen = bad = 0;
        ck_assert_int_eq(packet_each((uint8_t *)two.p, two.len, count, &seen, &bad), 0);
        ck_assert(seen == PACKET_PLAIN_MAX && bad == 1);
}
END_TEST

/* ---- streams ---- */

static const struct {
        const char *name;
        const struct keyring *keys;
        const char *label;
        bool compress, dialer; /* who sends it */
        const char *plain, *hex;
} streams[] = {
        { "push/pull", NULL, "", false, true, PP, PP },
        { "push/pull, compressed", NULL, "", true, true, PP, PP_COMPRESSED },
        { "push/pull, encrypted", &k32, "", true, true, PP, PP_ENCRYPTED },
        { "ping", &k32, "lab1", true, true,
                "0085a44e6f6465a66e6f64652d62a55365714e6f09aa536f7572636541646472a40a000001aa536f757263654e6f6465a66e"
                "6f64652d61aa536f75726365506f7274cd1f0a",
                TCP_PING },
        { "ack", &k32, "", false, false, "0282a75061796c6f6164c0a55365714e6f01", STREAM_ACK },
        { "ack, label", &k32, "lab1", false, false, "0282a75061796c6f6164c0a55365714e6f01",
                STREAM_ACK_LABEL },
        { "ack, plain, label", NULL, "lab1", false, false, "0282a75061796c6f6164c0a55365714e6f01",
                "0282a75061796c6f6164c0a55365714e6f01" },
        { "error", NULL, "", false, false, "0d81a54572726f72a4626f6f6d", "0d81a54572726f72a4626f6f6d" },
        { "push/pull with user state", NULL, "lab1", false, true,
                "0683a44a6f696ec3a54e6f64657300ac5573657253746174654c656e0455534552",
                "f4046c6162310683a44a6f696ec3a54e6f64657300ac5573657253746174654c656e0455534552" },
        { "user message", NULL, "", false, true, "0881aa557365724d73674c656e0568656c6c6f",
                "0881aa557365724d73674c656e0568656c6c6f" },
};

START_TEST(stream_vectors)
{
        struct packet_conf c = conf_of(streams[_i].keys, streams[_i].label, streams[_i].compress);
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        CLEANUP(freep) uint8_t *plain = NULL;
        size_t n;

        plain = hex_bytes(streams[_i].plain, &n);
        ck_assert_int_eq(packet_seal_stream(&out, &c, streams[_i].dialer, plain, n, nonce), 0);
        hex_expect(streams[_i].name, out.p, out.len, streams[_i].hex);
}
END_TEST

/* Byte by byte: nothing is said before all is there, and then all of it, with or without more behind. */
START_TEST(stream_arrives)
{
        struct packet_conf c = conf_of(streams[_i].keys, streams[_i].label, streams[_i].compress);
        struct packet_stream s = { .dialer = !streams[_i].dialer };
        CLEANUP(buf_fini) struct buf scratch = BUF_INIT;
        CLEANUP(freep) uint8_t *bytes = NULL, *more = NULL;
        struct gossip_bytes plain = { NULL, 99 };
        const char *words;
        size_t n;

        bytes = hex_bytes(streams[_i].hex, &n);
        for (size_t len = 0; len < n; len++) {
                CLEANUP(freep) uint8_t *part = malloc(len ? len : 1);

                ck_assert_ptr_nonnull(part);
                memcpy(part, bytes, len);
                ck_assert_msg(packet_open_stream(&plain, &c, &s, part, len, &scratch, &words) == -EAGAIN,
                        "%s: %zu of %zu", streams[_i].name, len, n);
                ck_assert(plain.n == 99 && !words);
        }
        ck_assert_int_eq(packet_open_stream(&plain, &c, &s, bytes, n, &scratch, &words), 0);
        hex_expect(streams[_i].name, plain.p, plain.n, streams[_i].plain);

        more = malloc(n + 3);
        ck_assert_ptr_nonnull(more);
        memcpy(more, bytes, n);
        memcpy(more + n, "abc", 3);
        s = (struct packet_stream){ .dialer = !streams[_i].dialer };
        ck_assert_int_eq(packet_open_stream(&plain, &c, &s, more, n + 3, &scratch, &words), 0);
        hex_expect(streams[_i].name, plain.p, plain.n, streams[_i].plain);
}
END_TEST

static const struct {
        const char *name;
        const struct keyring *keys;
        const char *label;
        bool dialer, lax; /* ours */
        const char *hex;
        int want;
        const char *words;
} stream_rows[] = {
        { "plain to an encrypted ring", &k32, "", false, false, PP, -EBADMSG,
                "Encryption is configured but remote state is not encrypted" },
        { "plain to a ring that migrates", &k32, "", false, true, PP, 0, NULL },
        { "encrypted to a plain ring", NULL, "", false, false, PP_ENCRYPTED, -EBADMSG,
                "Remote state is encrypted and encryption is not configured" },
        { "another key", &k16, "", false, false, PP_ENCRYPTED, -EBADMSG,
                "No installed keys could decrypt the message" },
        { "as long as may be", &k32, "", false, false, "0a01400000", -EAGAIN, NULL },
        { "longer", &k32, "", false, false, "0a01400001", -EBADMSG,
                "Remote node state is larger than limit (20971520)" },
        { "shorter than an envelope", &k32, "", false, false, "0a0000000101", -EBADMSG,
                "No installed keys could decrypt the message" },
        { "no bytes at all", &k32, "", false, false, "0a00000000", -EBADMSG,
                "No installed keys could decrypt the message" },
        { "another label", &k32, "lab2", false, false, TCP_PING, -EBADMSG, NULL },
        { "no label", NULL, "lab1", false, false, PP, -EBADMSG, NULL },
        { "a label, none is ours", NULL, "", false, false, "f404", -EBADMSG, NULL },
        { "an empty label", NULL, "", false, false, "f400", -EBADMSG, NULL },
        { "a label in an answer", NULL, "lab1", true, false, "f4046c61623102", -EBADMSG, NULL },
        { "type 7", NULL, "", false, false, "0700", -EBADMSG, NULL },
        { "type 4", NULL, "", false, false, A1, -EBADMSG, NULL },
        { "type 14", NULL, "", false, false, "0e", -EBADMSG, NULL },
        { "rubbish", NULL, "", false, false, "06c1", -EBADMSG, NULL },
        { "too many entries", NULL, "", false, false, "0681a54e6f646573ce00100001", -EBADMSG, NULL },
        { "an entry that is none", NULL, "", false, false, "0681a54e6f6465730105", -EBADMSG, NULL },
        { "compressed nothing", NULL, "", false, false, "0982a4416c676f00a3427566a3000302", -EBADMSG, NULL },
        { "compressed rubbish", NULL, "", false, false, "0982a4416c676f00a3427566a2ffff", -EBADMSG, NULL },
        { "compressed with another algorithm", NULL, "", false, false, "0982a4416c676f01a3427566a3000302",
                -EBADMSG, NULL },
};

START_TEST(stream_refusals)
{
        struct packet_conf c = conf_of(stream_rows[_i].keys, stream_rows[_i].label, false);
        struct packet_stream s = { .dialer = stream_rows[_i].dialer };
        CLEANUP(buf_fini) struct buf scratch = BUF_INIT;
        CLEANUP(freep) uint8_t *bytes = NULL;
        struct gossip_bytes plain;
        const char *words = "";
        size_t n;
        int r;

        c.verify_incoming = !stream_rows[_i].lax;
        bytes = hex_bytes(stream_rows[_i].hex, &n);
        r = packet_open_stream(&plain, &c, &s, bytes, n, &scratch, &words);
        ck_assert_msg(r == stream_rows[_i].want, "%s: got %d", stream_rows[_i].name, r);
        if (stream_rows[_i].words)
                ck_assert_pstr_eq(words, stream_rows[_i].words);
        else
                ck_assert_msg(!words, "%s: %s", stream_rows[_i].name, words);
}
END_TEST

/* A list of many entries that trickles in is not read from its beginning each time. */
START_TEST(stream_in_pieces)
{
        struct packet_conf c = conf_of(NULL, "", false);
        struct packet_stream s = { 0 };
        CLEANUP(buf_fini) struct buf all = BUF_INIT, scratch = BUF_INIT;
        struct gossip_entry e = { .name = { (const uint8_t *)"n", 1 },
                .vsn = { (const uint8_t *)"\1\5\2\0\0", 6 } };
        struct gossip_bytes plain;
        const char *words;
        size_t n = 20000, len = 0;

        ck_assert_int_eq(gossip_push_pull_put(&all, false, n), 0);
        for (size_t i = 0; i < n; i++)
                ck_assert_int_eq(gossip_entry_put(&all, &e), 0);
        while (len < all.len) {
                ck_assert_int_eq(
                        packet_open_stream(&plain, &c, &s, (uint8_t *)all.p, len, &scratch, &words), -EAGAIN);
                ck_assert(len < 100 || s.at + 100 > len);
                len += 100;
        }
        ck_assert_int_eq(packet_open_stream(&plain, &c, &s, (uint8_t *)all.p, all.len, &scratch, &words), 0);
        ck_assert_uint_eq(plain.n, all.len);
}
END_TEST

START_TEST(stream_bomb)
{
        struct packet_conf c = conf_of(NULL, "", false);
        struct packet_stream s = { 0 };
        CLEANUP(freep) uint8_t *zeros = calloc(1, GOSSIP_STATE_MAX + 1);
        CLEANUP(buf_fini) struct buf bomb = BUF_INIT, scratch = BUF_INIT;
        struct gossip_bytes plain;
        const char *words;

        ck_assert_ptr_nonnull(zeros);
        add_compressed(&bomb, zeros, GOSSIP_STATE_MAX + 1);
        ck_assert_uint_lt(bomb.len, 200000);
        ck_assert_int_eq(
                packet_open_stream(&plain, &c, &s, (uint8_t *)bomb.p, bomb.len, &scratch, &words), -EBADMSG);
        buf_reset(&bomb);
        add_compressed(&bomb, zeros, GOSSIP_STATE_MAX);
        ck_assert_int_eq(
                packet_open_stream(&plain, &c, &s, (uint8_t *)bomb.p, bomb.len, &scratch, &words), 0);
        ck_assert_uint_eq(plain.n, GOSSIP_STATE_MAX);
}
END_TEST

START_TEST(any_size_both_ways)
{
        struct rng rng = { (uint64_t)_i };
        size_t n = 1 + rng_below(&rng, 5000);
        struct packet_conf c = conf_of(_i % 2 ? &k16 : NULL, _i % 3 ? "" : "label", _i % 4 > 1);
        struct packet_stream s = { .dialer = _i % 5 == 0 };
        CLEANUP(buf_fini) struct buf out = BUF_INIT, stream = BUF_INIT, scratch = BUF_INIT;
        CLEANUP(freep) uint8_t *plain = malloc(n);
        struct gossip_bytes back;
        enum packet_drop why;
        const char *words;

        ck_assert_ptr_nonnull(plain);
        for (size_t i = 0; i < n; i++)
                plain[i] = (uint8_t)rng_below(&rng, 100);
        plain[0] = GOSSIP_USER;
        ck_assert_int_eq(packet_seal(&out, &c, plain, n, _i % 7 == 0, nonce), 0);
        ck_assert_int_eq(packet_open(&back, &c, (uint8_t *)out.p, out.len, &scratch, &why), 0);
        ck_assert(back.p[0] == GOSSIP_COMPRESS || (back.n == n && memcmp(back.p, plain, n) == 0));
        if (!c.compress && !c.keys)
                return; /* its end could not be found */
        ck_assert_int_eq(packet_seal_stream(&stream, &c, !s.dialer, plain, n, nonce), 0);
        ck_assert_int_eq(
                packet_open_stream(&back, &c, &s, (uint8_t *)stream.p, stream.len, &scratch, &words), 0);
        ck_assert(back.n == n && memcmp(back.p, plain, n) == 0);
}
END_TEST

static int everything(void)
{
        struct packet_conf c = conf_of(&k16, "x", true);
        struct packet_stream s = { 0 };
        CLEANUP(buf_fini) struct buf out = BUF_INIT, stream = BUF_INIT, scratch = BUF_INIT;
        uint8_t plain[300] = { GOSSIP_USER };
        struct gossip_bytes back;
        enum packet_drop why;
        const char *words;
        unsigned bad = 0;
        size_t seen = 0;
        int r = packet_seal(&out, &c, plain, sizeof(plain), true, nonce);

        if (r == 0)
                r = packet_open(&back, &c, (uint8_t *)out.p, out.len, &scratch, &why);
        if (r == 0)
                r = packet_each(back.p, back.n, count, &seen, &bad);
        if (r == 0)
                r = packet_seal_stream(&stream, &c, true, plain, sizeof(plain), nonce);
        if (r == 0)
                r = packet_open_stream(&back, &c, &s, (uint8_t *)stream.p, stream.len, &scratch, &words);
        return r;
}

START_TEST(no_memory)
{
        for (unsigned n = 0;; n++) {
                int r;

                fault_arm(n);
                r = everything();
                if (!fault_disarm())
                        break;
                ck_assert_int_eq(r, -ENOMEM);
        }
        ck_assert_int_eq(everything(), 0);
}
END_TEST

int main(void)
{
        Suite *s = suite_create("gossip_packet");
        TCase *tc = tcase_create("all");

        tcase_set_timeout(tc, 20);
        tcase_add_loop_test(tc, envelope_vectors, 0, (int)ARRAY_LEN(envelopes));
        tcase_add_loop_test(tc, envelope_is_tight, 0, (int)ARRAY_LEN(envelopes));
        tcase_add_test(tc, layered_vectors);
        tcase_add_loop_test(tc, opens, 0, (int)ARRAY_LEN(open_rows));
        tcase_add_test(tc, old_envelope_padding);
        tcase_add_test(tc, nothing_is_not_sent);
        tcase_add_test(tc, outgoing_may_be_plain);
        tcase_add_loop_test(tc, takes_apart, 0, (int)ARRAY_LEN(each_rows));
        tcase_add_test(tc, bombs);
        tcase_add_loop_test(tc, stream_vectors, 0, (int)ARRAY_LEN(streams));
        tcase_add_loop_test(tc, stream_arrives, 0, (int)ARRAY_LEN(streams));
        tcase_add_loop_test(tc, stream_refusals, 0, (int)ARRAY_LEN(stream_rows));
        tcase_add_test(tc, stream_in_pieces);
        tcase_add_test(tc, stream_bomb);
        tcase_add_loop_test(tc, any_size_both_ways, 0, 60);
        tcase_add_test(tc, no_memory);
        suite_add_tcase(s, tc);
        return unit_main(s);
}
