/* SPDX-License-Identifier: Apache-2.0 */
/* Tests key derivation, key rotation, and the hints about which key variant a peer uses. */
#include <errno.h>
#include <string.h>

#include "speaker/layer2/memberlist/key_hints.h"
#include "speaker/layer2/memberlist/wire/packet.h"
#include "test/lib/hex.h"
#include "test/lib/unit.h"

static const uint8_t nonce[PACKET_NONCE_LEN] = { 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11 };

static struct packet_conf conf_of(const struct keyring *keys, const char *label, bool compress)
{
        return (struct packet_conf){ label, keys, true, true, compress, 0, nullptr };
}

TEST(derives_both_key_variants)
{
        static const struct {
                const char *secret, *legacy, *sha256; /* sha256 is the output of sha256sum */
        } rows[] = {
                { "abc", "616263e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b78",
                        "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" },
                { "x", "78e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b8",
                        "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881" },
                { "short-secret-20bytes", "73686f72742d7365637265742d32306279746573e3b0c44298fc1c149afbf4c8",
                        "1379ae721e1e7778c0261bab82b7bca8df583512302af0505f1ee83ee0dcccf2" },
                { "AAAAAAAAAAAAAAAAAAAAAA",
                        "41414141414141414141414141414141414141414141e3b0c44298fc1c149afb",
                        "8a5bdb4cc15164126c6ef2668de9dd240d299ce6397a42c95a9411b93d080ed8" },
                { "AAECAwQFBgcICQoLDA0ODw",
                        "41414543417751464267634943516f4c4441304f4477e3b0c44298fc1c149afb",
                        "5d2611d5a4dd2b40b277dfdb5ecf5b49819150d7d5c62f4eef960cb0c24db20c" },
                { "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
                        "4141414141414141414141414141414141414141414141414141414141414141",
                        "1d31616e307323bd80775ae7483fce654a3b65bced7134c22e179a2e25155009" },
                { "abc\n", "6162630ae3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b",
                        "edeaaff3f1774ad2888673770c6d64097e391bc362d7d6fb34982ddf0efd18cb" },
        };
        struct keyring_key key = { .n = 99 };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                ck_assert_int_eq(
                        keyring_derive(&key, (const uint8_t *)rows[i].secret, strlen(rows[i].secret)), 0);
                ck_assert(key.has_sha256);
                ck_assert_uint_eq(key.n, 32);
                hex_expect(rows[i].secret, key.bytes, key.n, rows[i].legacy);
                hex_expect(rows[i].secret, key.sha256, sizeof(key.sha256), rows[i].sha256);
        }
        key.n = 99;
        ck_assert_int_eq(keyring_derive(&key, (const uint8_t *)"", 0), -EINVAL);
        ck_assert_uint_eq(key.n, 99);
}

/* The expected bytes are a datagram from a MetalLB 0.16.1 cluster. */
TEST(encrypts_like_metallb)
{
        static const uint8_t a0[PACKET_NONCE_LEN] = { 0xa0, 0xa1, 0xa2, 0xa3, 0xa4, 0xa5, 0xa6, 0xa7, 0xa8,
                0xa9, 0xaa, 0xab };
        CLEANUP(buf_fini) struct buf out = {};
        CLEANUP(freep) uint8_t *plain = nullptr;
        struct keyring keys = {};
        struct keyring_key key;
        struct packet_conf c = conf_of(&keys, nullptr, false);
        size_t n;

        ck_assert_int_eq(keyring_derive(&key, (const uint8_t *)"AAECAwQFBgcICQoLDA0ODw", 22), 0);
        ck_assert_int_eq(keyring_use(&keys, &key), 0);
        plain = hex_bytes("0383a446726f6da26e31ab496e6361726e6174696f6e01a44e6f6465a26e32", &n);
        ck_assert_int_eq(packet_encode(&out, &c, plain, n, false, a0), 0);
        hex_expect("suspect", out.p, out.len,
                "01a0a1a2a3a4a5a6a7a8a9aaab49f8af3d679be4cc8ff21b38e0e751cab25db47acbb18ce78c926b7ca73a5d5f15c7e6c44d3a2b51"
                "4e0788333985ed");
}

static struct keyring_key key_of(char c)
{
        struct keyring_key k = { .n = 16 };

        memset(k.bytes, c, 16);
        return k;
}

static void expect_keys(const struct keyring *k, const char *want)
{
        char got[KEYRING_MAX + 1] = "";

        for (size_t i = 0; i < k->n; i++)
                got[i] = (char)k->keys[i].bytes[0];
        ck_assert_str_eq(got, want);
}

TEST(use_add_and_remove_keep_key_order)
{
        struct keyring keys = {};
        struct keyring_key k;

        for (const char *p = "abc"; *p; p++) {
                k = key_of(*p);
                ck_assert_int_eq(keyring_add(&keys, &k), 0);
                ck_assert_int_eq(keyring_add(&keys, &k), 0);
        }
        expect_keys(&keys, "abc");
        ck_assert_int_eq(keyring_use(&keys, &k), 0);
        expect_keys(&keys, "cab");
        ck_assert_int_eq(keyring_use(&keys, &keys.keys[2]), 0);
        expect_keys(&keys, "bca");
        k = key_of('d');
        ck_assert_int_eq(keyring_use(&keys, &k), 0);
        expect_keys(&keys, "dbca");
        keyring_remove(&keys, &k);
        expect_keys(&keys, "dbca");
        k = key_of('c');
        keyring_remove(&keys, &k);
        keyring_remove(&keys, &k);
        expect_keys(&keys, "dba");
        for (const char *p = "efghi"; *p; p++) {
                k = key_of(*p);
                ck_assert_int_eq(keyring_add(&keys, &k), 0);
        }
        k = key_of('j');
        ck_assert_int_eq(keyring_add(&keys, &k), -ENOSPC);
        ck_assert_int_eq(keyring_use(&keys, &k), -ENOSPC);
        expect_keys(&keys, "dbaefghi");
        k = key_of('i');
        ck_assert_int_eq(keyring_use(&keys, &k), 0);
        expect_keys(&keys, "idbaefgh");
        k.n = 17;
        ck_assert_int_eq(keyring_use(&keys, &k), -EINVAL);
        ck_assert_int_eq(keyring_add(&keys, &k), -EINVAL);
        keyring_wipe(&keys);
        expect_keys(&keys, "");
        ck_assert_int_eq(keys.keys[3].bytes[7], 0);
}

TEST(staging_replaces_secondary_keys)
{
        static const struct {
                char staged;
                int want;
                const char *after, *used;
        } steps[] = {
                { 'b', 1, "ab", "ba" },
                { 'b', 0, "ba", "ba" },
                { 'c', 1, "bc", "cb" }, /* Old keys do not accumulate, so any number of rotations works. */
                { 'b', 1, "cb", "bc" },
        };
        struct keyring keys = {};
        struct keyring_key k = key_of('a');

        ck_assert_int_eq(keyring_stage(&keys, &k), 1);
        expect_keys(&keys, "a");
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                k = key_of(steps[i].staged);
                ck_assert_int_eq(keyring_stage(&keys, &k), steps[i].want);
                expect_keys(&keys, steps[i].after);
                ck_assert_int_eq(keyring_use(&keys, &k), 0);
                expect_keys(&keys, steps[i].used);
        }
        k.n = 17;
        ck_assert_int_eq(keyring_stage(&keys, &k), -EINVAL);
        expect_keys(&keys, "bc");
}

/* A key rotation has three stages: old key only, new key accepted (staged), and new key primary. Members can
 * decrypt each other's messages, except that the first stage cannot decrypt the third. */
TEST(old_and_new_keys_interoperate)
{
        struct keyring_key old = key_of('o'), new = key_of('n');
        struct keyring keyrings[3] = { { { old }, 1, false }, { { old, new }, 2, false },
                { { new, old }, 2, false } };

        for (int from = 0; from < 3; from++)
                for (int to = 0; to < 3; to++) {
                        struct packet_conf a = conf_of(&keyrings[from], "", false),
                                           b = conf_of(&keyrings[to], "", false);
                        CLEANUP(buf_fini) struct buf out = {}, scratch = {};
                        struct memberlist_bytes plain;
                        enum packet_drop_reason why;
                        int r;

                        ck_assert_int_eq(
                                packet_encode(&out, &a, (const uint8_t *)"\x08hi", 3, false, nonce), 0);
                        r = packet_decode(&plain, &b, (uint8_t *)out.p, out.len, &scratch, &why);
                        ck_assert_int_eq(r, from == 2 && to == 0 ? -EBADMSG : 0);
                }
}

/* A peer that started during a rotation knows only the new key, so replies to that peer use the new key even
 * before it is primary. After the new key becomes primary, replies must not switch to the old key. */
TEST(replies_with_staged_key_until_it_is_primary)
{
        struct keyring local = {}, remote = {};
        struct keyring_key old = key_of('o'), new = key_of('n');
        struct packet_conf a = conf_of(&local, "", false), b = conf_of(&remote, "", false);

        ck_assert_int_eq(keyring_stage(&local, &old), 1);
        ck_assert_int_eq(keyring_stage(&local, &new), 1);
        ck_assert_int_eq(keyring_use(&remote, &new), 0);
        for (int used = 0; used < 2; used++) {
                CLEANUP(buf_fini) struct buf in = {}, out = {}, scratch = {};
                struct memberlist_bytes plain;
                enum packet_drop_reason why;

                a.key_variant = KEYRING_VARIANT_NEXT;
                ck_assert_int_eq(packet_encode(&out, &a, (const uint8_t *)"\x08hi", 3, false, nonce), 0);
                ck_assert_int_eq(packet_decode(&plain, &b, (uint8_t *)out.p, out.len, &scratch, &why), 0);
                ck_assert_int_eq(packet_encode(&in, &b, (const uint8_t *)"\x08hi", 3, false, nonce), 0);
                ck_assert_int_eq(packet_decode(&plain, &a, (uint8_t *)in.p, in.len, &scratch, &why),
                        used ? 0 : KEYRING_VARIANT_NEXT);
                ck_assert_int_eq(keyring_use(&local, &new), 0);
        }
        ck_assert_int_eq(keyring_stage(&local, &old), 1);
        keyring_remove(&local, &old);
        ck_assert(!local.has_next);
}

/* One secret gives two key variants. metallb-c decrypts both and reports which one matched. A Go speaker
 * decrypts only its own. */
TEST(decrypts_and_reports_both_variants)
{
        struct keyring local = {}, remote[2] = { { .n = 1 }, { .n = 1 } };
        struct keyring_key key;

        ck_assert_int_eq(keyring_derive(&key, (const uint8_t *)"abc", 3), 0);
        ck_assert_int_eq(keyring_use(&local, &key), 0);
        remote[0].keys[0] = (struct keyring_key){ .n = 32 };
        memcpy(remote[0].keys[0].bytes, key.bytes, 32);
        remote[1].keys[0] = (struct keyring_key){ .n = 32 };
        memcpy(remote[1].keys[0].bytes, key.sha256, 32);
        for (int use_sha256 = 0; use_sha256 < 2; use_sha256++) {
                CLEANUP(buf_fini) struct buf out = {}, stream = {}, scratch = {};
                struct packet_conf c = conf_of(&local, "", true);
                struct packet_stream s = { .outbound = true };
                struct memberlist_bytes plain;
                enum packet_drop_reason why;
                const char *error;

                c.key_variant = use_sha256 ? KEYRING_VARIANT_SHA256 : 0;
                ck_assert_int_eq(packet_encode(&out, &c, (const uint8_t *)"\x08hi", 3, true, nonce), 0);
                ck_assert_int_eq(
                        packet_encode_stream(&stream, &c, true, (const uint8_t *)"\x08hi", 3, nonce), 0);
                ck_assert_int_eq(
                        packet_decode(&plain, &c, (uint8_t *)out.p, out.len, &scratch, &why), use_sha256);
                ck_assert_int_eq(packet_decode_stream(
                                         &plain, &c, &s, (uint8_t *)stream.p, stream.len, &scratch, &error),
                        use_sha256);
                ck_assert_uint_eq(plain.n, 3);
                for (int i = 0; i < 2; i++) {
                        struct packet_conf remote_conf = conf_of(&remote[i], "", true);

                        ck_assert_int_eq(packet_decode(&plain, &remote_conf, (uint8_t *)out.p, out.len,
                                                 &scratch, &why),
                                i == use_sha256 ? 0 : -EBADMSG);
                }
        }
}

TEST(key_hints_remember_last_variant)
{
        static struct key_hints d;
        struct ip ip = { IP_V4, { 10, 0, 0, 1 } };
        unsigned known = 0;

        for (unsigned i = 0; i < 1000; i++) {
                ip.b[2] = (uint8_t)(i >> 8);
                ip.b[3] = (uint8_t)i;
                ck_assert(!key_hints_lookup(&d, &ip));
                key_hints_record(&d, &ip, 0);
                ck_assert(!key_hints_lookup(&d, &ip));
                key_hints_record(&d, &ip, KEYRING_VARIANT_NEXT);
                key_hints_record(&d, &ip, KEYRING_VARIANT_SHA256);
                ck_assert_uint_eq(key_hints_lookup(&d, &ip), KEYRING_VARIANT_SHA256);
        }
        for (unsigned i = 0; i < 1000; i++) {
                ip.b[2] = (uint8_t)(i >> 8);
                ip.b[3] = (uint8_t)i;
                known += key_hints_lookup(&d, &ip) != 0;
                key_hints_record(&d, &ip, 0);
                ck_assert(!key_hints_lookup(&d, &ip));
        }
        ck_assert_uint_ge(known, 990);
        for (unsigned i = 0; i < 100000; i++) {
                /* With more peers than the key_hints table holds, the newest entry is still found. */
                memcpy(ip.b, &i, sizeof(i));
                key_hints_record(&d, &ip, KEYRING_VARIANT_SHA256);
                ck_assert(key_hints_lookup(&d, &ip));
        }
        ck_assert(!key_hints_lookup(&d, &(struct ip){ .family = IP_NONE }));
}

UNIT_MAIN(.timeout_s = 20);
