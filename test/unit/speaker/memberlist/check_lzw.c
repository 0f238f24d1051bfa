/* SPDX-License-Identifier: Apache-2.0 */
/* The vectors were made by Go's compress/lzw. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "speaker/memberlist/lzw.h"
#include "test/lib/alloc_fault.h"
#include "test/lib/hex.h"
#include "test/lib/unit.h"

static uint32_t crc_of(const void *bytes, size_t n)
{
        const uint8_t *p = bytes;
        uint32_t crc = 0xffffffff;

        for (size_t i = 0; i < n; i++) {
                crc ^= p[i];
                for (int b = 0; b < 8; b++)
                        crc = crc >> 1 ^ (crc & 1 ? 0xedb88320 : 0);
        }
        return ~crc;
}

static void expect_back(const uint8_t *lzw, size_t n, const uint8_t *plain, size_t n_plain)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;

        ck_assert_int_eq(lzw_decode(&out, lzw, n, n_plain), 0);
        ck_assert_uint_eq(out.len, n_plain);
        ck_assert(n_plain == 0 || memcmp(out.p, plain, n_plain) == 0);
        if (n_plain > 0)
                ck_assert_int_eq(lzw_decode(&out, lzw, n, n_plain - 1), -E2BIG);
}

static const struct {
        const char *plain, *lzw;
} short_rows[] = {
        { "", "000302" },
        { "68656c6c6f", "00d19461c3e64d40" },
        { "61616161616161616161616161616161616161616161616161616161616161616161616161616161",
                "00c3081c48b0a0c18308090604" },
        { "544f42454f524e4f54544f42454f524e4f54544f42454f524e4f54544f42454f524e4f54",
                "00a93c1152e48914274fa808246810a1c281050f265c18d16140" },
};

START_TEST(short_vectors)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        CLEANUP(freep) uint8_t *plain = NULL, *lzw = NULL;
        size_t n, n_lzw;

        plain = hex_bytes(short_rows[_i].plain, &n);
        lzw = hex_bytes(short_rows[_i].lzw, &n_lzw);
        ck_assert_int_eq(lzw_encode(&out, plain, n), 0);
        hex_expect(short_rows[_i].plain, out.p, out.len, short_rows[_i].lzw);
        expect_back(lzw, n_lzw, plain, n);
        for (size_t len = 0; len < n_lzw; len++) {
                CLEANUP(freep) uint8_t *part = malloc(len ? len : 1);

                ck_assert_ptr_nonnull(part);
                memcpy(part, lzw, len);
                ck_assert_int_eq(lzw_decode(&out, part, len, 1000), -EBADMSG);
        }
}
END_TEST

enum pattern { MOD_251, ZEROS, LCG };

static const struct {
        enum pattern pattern;
        size_t n;
        uint32_t crc;
        size_t n_lzw;
        uint32_t crc_lzw;
} long_rows[] = {
        { MOD_251, 20000, 0x361fc6e7, 4219, 0x3bd4d849 },
        { ZEROS, 100000, 0xd411957d, 530, 0x2f32f651 },
        { LCG, 254, 0xe658d299, 287, 0x1f75c4cb },
        { LCG, 255, 0x5437658b, 288, 0x801da5cc },
        { LCG, 256, 0xcd8c5b86, 290, 0xd30d4e2f },
        { LCG, 767, 0xb67b20ff, 920, 0x83867c76 },
        { LCG, 768, 0x1eb8e338, 921, 0x6cf085b2 },
        { LCG, 3837, 0x6944f4ce, 5257, 0x54b00512 },
        { LCG, 3838, 0x04bd0891, 5258, 0x2c0a91a9 },
        { LCG, 3839, 0x49629035, 5260, 0xcde5facb }, /* a table gets full */
        { LCG, 20000, 0xcf663805, 27360, 0x4786a543 },
};

START_TEST(long_vectors)
{
        size_t n = long_rows[_i].n;
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        CLEANUP(freep) uint8_t *plain = malloc(n);
        uint32_t x = 12345;

        ck_assert_ptr_nonnull(plain);
        for (size_t i = 0; i < n; i++) {
                x = x * 1664525 + 1013904223;
                plain[i] = long_rows[_i].pattern == MOD_251 ? (uint8_t)(i % 251)
                        : long_rows[_i].pattern == ZEROS    ? 0
                                                            : (uint8_t)(x >> 24);
        }
        ck_assert_uint_eq(crc_of(plain, n), long_rows[_i].crc);
        ck_assert_int_eq(lzw_encode(&out, plain, n), 0);
        ck_assert_uint_eq(out.len, long_rows[_i].n_lzw);
        ck_assert_uint_eq(crc_of(out.p, out.len), long_rows[_i].crc_lzw);
        expect_back((uint8_t *)out.p, out.len, plain, n);
}
END_TEST

/* ---- streams that our encoder does not make ---- */

struct bits {
        uint8_t p[16384];
        size_t n;
};

static void put(struct bits *b, unsigned code, unsigned width)
{
        for (unsigned i = 0; i < width; i++, b->n++)
                if (code >> i & 1)
                        b->p[b->n / 8] |= (uint8_t)(1u << b->n % 8);
}

static const struct {
        const char *name;
        unsigned codes[12]; /* nine bits each; up to 0xffff */
        int want;
        const char *plain;
        size_t more; /* bytes behind the end */
} odd_rows[] = {
        { "no clear code at first", { 'h', 'i', 257, 0xffff }, 0, "hi", 0 },
        { "two clear codes", { 256, 256, 'h', 'i', 257, 0xffff }, 0, "hi", 0 },
        { "a clear code in between", { 256, 'a', 'b', 256, 'c', 'd', 258, 257, 0xffff }, 0, "abcdcd", 0 },
        { "the code being made", { 256, 'a', 258, 259, 257, 0xffff }, 0, "aaaaaa", 0 },
        { "a known code", { 256, 'a', 'b', 258, 260, 257, 0xffff }, 0, "abababa", 0 },
        { "bytes behind the end", { 256, 'x', 257, 0xffff }, 0, "x", 5 },
        { "nothing", { 257, 0xffff }, 0, "", 0 },
        { "an unknown code at once", { 256, 258, 257, 0xffff }, -EBADMSG, "", 0 },
        { "an unknown code", { 256, 'a', 259, 257, 0xffff }, -EBADMSG, "", 0 },
        { "a code from before the clear code", { 256, 'a', 'b', 256, 258, 257, 0xffff }, -EBADMSG, "", 0 },
        { "no end", { 256, 'a', 'b', 0xffff }, -EBADMSG, "", 0 },
        { "nothing at all", { 0xffff }, -EBADMSG, "", 0 },
};

START_TEST(odd_streams)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct bits b = { .n = 0 };
        int r;

        for (const unsigned *c = odd_rows[_i].codes; *c != 0xffff; c++)
                put(&b, *c, 9);
        r = lzw_decode(&out, b.p, (b.n + 7) / 8 + odd_rows[_i].more, 100);
        ck_assert_msg(r == odd_rows[_i].want, "%s: got %d", odd_rows[_i].name, r);
        if (r == 0)
                ck_assert_str_eq(buf_str(&out), odd_rows[_i].plain);
}
END_TEST

/* An encoder that never clears: the table is full and stays as it is. Literals alone, then its last entry. */
START_TEST(full_table_stays)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        struct bits b = { .n = 0 };
        unsigned width = 9, hi = 257;

        for (unsigned i = 0; i < 6000; i++) {
                put(&b, i & 255, width);
                hi++;
                if (hi >= 1u << width) {
                        if (width < 12)
                                width++;
                        else
                                hi--;
                }
        }
        put(&b, 4095, 12);
        put(&b, 257, 12);
        ck_assert_int_eq(lzw_decode(&out, b.p, (b.n + 7) / 8, 10000), 0);
        ck_assert_uint_eq(out.len, 6002);
        /* Code 258 is the first pair, 0 1; code 4095 the pair 3837 later. */
        ck_assert_uint_eq((uint8_t)out.p[6000], 3837 & 255);
        ck_assert_uint_eq((uint8_t)out.p[6001], 3838 & 255);
        for (unsigned i = 0; i < 6000; i++)
                ck_assert((uint8_t)out.p[i] == (i & 255));
}
END_TEST

START_TEST(random_both_ways)
{
        struct rng rng = { (uint64_t)_i };
        size_t n = rng_below(&rng, 30000);
        unsigned letters = 1 + (unsigned)rng_below(&rng, 256);
        CLEANUP(freep) uint8_t *plain = malloc(n ? n : 1);
        CLEANUP(buf_fini) struct buf out = BUF_INIT;

        ck_assert_ptr_nonnull(plain);
        for (size_t i = 0; i < n; i++)
                plain[i] = (uint8_t)rng_below(&rng, letters);
        ck_assert_int_eq(lzw_encode(&out, plain, n), 0);
        expect_back((uint8_t *)out.p, out.len, plain, n);
}
END_TEST

START_TEST(no_memory)
{
        for (unsigned n = 0;; n++) {
                CLEANUP(buf_fini) struct buf out = BUF_INIT, back = BUF_INIT;
                uint8_t zeros[1000] = { 0 };
                int r;

                fault_arm(n);
                r = lzw_encode(&out, zeros, sizeof(zeros));
                if (r == 0)
                        r = lzw_decode(&back, (uint8_t *)out.p, out.len, sizeof(zeros));
                if (!fault_disarm())
                        break;
                ck_assert_int_eq(r, -ENOMEM);
        }
}
END_TEST

int main(void)
{
        Suite *s = suite_create("lzw");
        TCase *tc = tcase_create("all");

        tcase_add_loop_test(tc, short_vectors, 0, (int)ARRAY_LEN(short_rows));
        tcase_add_loop_test(tc, long_vectors, 0, (int)ARRAY_LEN(long_rows));
        tcase_add_loop_test(tc, odd_streams, 0, (int)ARRAY_LEN(odd_rows));
        tcase_add_test(tc, full_table_stays);
        tcase_add_loop_test(tc, random_both_ways, 0, 30);
        tcase_add_test(tc, no_memory);
        suite_add_tcase(s, tc);
        return unit_main(s);
}
