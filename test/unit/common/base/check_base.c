/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the basic utilities: ownership macros, errors, the string buffer, the arena, random numbers and
 * logging. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/json.h"
#include "common/base/rng.h"
#include "common/runtime/log.h"
#include "test/lib/unit.h"

/* ---- Ownership macros ---- */

static char *make_text(bool keep)
{
        CLEANUP(freep) char *text = strdup("x");

        return keep ? TAKE(text) : nullptr;
}

TEST(take_moves_and_cleanup_frees)
{
        char *kept = make_text(true), *given;

        /* ASan verifies that this string was not freed, and that the string of the next call does not
         * leak. */
        ck_assert_str_eq(kept, "x");
        ck_assert_ptr_null(make_text(false));
        given = TAKE(kept);
        ck_assert_ptr_null(kept);
        freep(&given);
        ck_assert_ptr_null(given);
        freep(&given);
}

/* ---- Errors ---- */

TEST(err_set_and_wrap_format_messages)
{
        struct err e = { .text = "old" };

        ck_assert_int_eq(err_set(&e, -EINVAL, "pool %s: %d", "gold", 5), -EINVAL);
        ck_assert_str_eq(e.text, "pool gold: 5");
        ck_assert_int_eq(err_wrap(&e, ERR_FULL, "pools[%d]", 3), ERR_FULL);
        ck_assert_str_eq(e.text, "pools[3]: pool gold: 5");
        ck_assert_int_eq(err_set(&e, 0, "%s", ""), 0);
        ck_assert_int_eq(err_wrap(&e, -EIO, "read"), -EIO);
        ck_assert_str_eq(e.text, "read"); /* Wrapping an empty message adds no colon. */
        ck_assert_int_eq(err_set(nullptr, -EIO, "%s", "x"), -EIO);
        ck_assert_int_eq(err_wrap(nullptr, -EIO, "%s", "x"), -EIO);
        /* The current message may be passed as a format argument. */
        (void)err_set(&e, 0, "inner");
        (void)err_set(&e, 0, "outer (%s)", e.text);
        ck_assert_str_eq(e.text, "outer (inner)");
        (void)err_wrap(&e, 0, "%.5s", e.text);
        ck_assert_str_eq(e.text, "outer: outer (inner)");
}

/* Each case has @pad filler bytes, followed by a character at the point where the message is truncated. */
static const struct {
        const char *character;
        unsigned pad;
        size_t want;
} truncation_cases[] = {
        { "x", 255, 255 },
        { "x", 254, 255 },
        { "\xc3\xa4", 254, 254 },
        { "\xc3\xa4", 253, 255 },
        { "\xe2\x82\xac", 253, 253 },
        { "\xe2\x82\xac", 254, 254 },
        { "\xe2\x82\xac", 252, 255 },
        { "\xf0\x9f\x98\x80", 254, 254 },
        { "\xf0\x9f\x98\x80", 253, 253 },
        { "\xf0\x9f\x98\x80", 252, 252 },
        { "\xf0\x9f\x98\x80", 251, 255 },
};

TEST(err_truncates_at_character_boundary, .rows = ARRAY_LEN(truncation_cases))
{
        char text[300];
        struct err e = {};

        (void)snprintf(text, sizeof(text), "%0*d%s%s", (int)truncation_cases[_i].pad, 0,
                truncation_cases[_i].character, "tail");
        (void)err_set(&e, 0, "%s", text);
        ck_assert_uint_eq(strlen(e.text), truncation_cases[_i].want);
        (void)snprintf(text, sizeof(text), "%0*d%s%s", (int)truncation_cases[_i].pad - 4, 0,
                truncation_cases[_i].character, "tail");
        (void)err_set(&e, 0, "%s", text);
        (void)err_wrap(&e, 0, "ab");
        ck_assert_uint_eq(strlen(e.text), truncation_cases[_i].want);
}

TEST(whole_message_grows)
{
        CLEANUP(buf_fini) struct buf whole = {};
        struct err e = { .whole = &whole };

        ck_assert_str_eq(err_message(&e), "");
        ck_assert_int_eq(err_set(&e, -EIO, "%0*d", 1000, 1), -EIO);
        ck_assert_int_eq(err_wrap(&e, -EIO, "a"), -EIO);
        ck_assert_int_eq(err_set(&e, -EIO, "%s!", err_message(&e)), -EIO);
        ck_assert_str_eq(err_message(&e) + 1000, "001!");
        ck_assert_uint_eq(strlen(e.text), ERR_TEXT_MAX - 1);
        ck_assert_mem_eq(e.text, err_message(&e), ERR_TEXT_MAX - 1);
}

TEST(err_name_describes_every_code)
{
        ck_assert_str_eq(err_name(ERR_GONE), "gone");
        ck_assert_str_eq(err_name(-ENOENT), "No such file or directory");
        ck_assert_str_eq(err_name(-3008), "unknown name");
        ck_assert_str_eq(err_name(-4095), "end of file");
        ck_assert_str_eq(err_name(-2099), "error -2099");
        ck_assert_str_eq(err_name(7), "error 7");
        ck_assert_str_eq(err_name(INT32_MIN), "error -2147483648");
        ck_assert_ptr_nonnull(strstr(err_name(-1999), "1999"));
}

/* ---- String buffer ---- */

TEST(buf_appends_resets_and_takes)
{
        CLEANUP(buf_fini) struct buf b = {};
        char *taken;

        ck_assert_str_eq(buf_str(&b), "");
        buf_adds(&b, "a");
        buf_addc(&b, 'b');
        buf_addf(&b, "%d-%s", 5, "c");
        buf_add(&b, "d\0e", 3);
        ck_assert_uint_eq(b.len, 8);
        ck_assert_mem_eq(b.p, "ab5-cd\0e", 9);
        buf_reset(&b);
        ck_assert_str_eq(buf_str(&b), "");
        for (int i = 0; i < 1000; i++)
                buf_addf(&b, "%04d", i);
        ck_assert_uint_eq(b.len, 4000);
        ck_assert_mem_eq(b.p + 3996, "0999", 5);
        taken = buf_take(&b);
        ck_assert_uint_eq(strlen(taken), 4000);
        free(taken);
        ck_assert_uint_eq(b.len, 0);
        taken = buf_take(&b);
        ck_assert_str_eq(taken, "");
        free(taken);
}

TEST(buf_limit_is_sticky)
{
        CLEANUP(buf_fini) struct buf b = { .max = 5 };

        buf_adds(&b, "12345");
        ck_assert(buf_ok(&b));
        buf_adds(&b, "");
        ck_assert(buf_ok(&b));
        buf_adds(&b, "6");
        ck_assert(!buf_ok(&b));
        buf_adds(&b, "");
        buf_addf(&b, "%s", "");
        ck_assert(!buf_ok(&b));
        ck_assert_str_eq(buf_str(&b), "12345");
        ck_assert_ptr_null(buf_take(&b));
        buf_reset(&b);
        ck_assert(buf_ok(&b));
        buf_addf(&b, "%d", 123456);
        ck_assert(!buf_ok(&b));
        ck_assert_str_eq(buf_str(&b), "");
}

#define FFFD "\xef\xbf\xbd"

static const struct {
        const char *text, *want;
} json_texts[] = {
        { "", "\"\"" },
        { "abc", "\"abc\"" },
        { "a\"b\\c", "\"a\\\"b\\\\c\"" },
        { "a\nb\tc\r", "\"a\\nb\\u0009c\\u000d\"" },
        { "\x01\x1f\x7f", "\"\\u0001\\u001f\\u007f\"" },
        { "\xc2\x80\xc2\x9f\xc2\xa0", "\"\\u0080\\u009f\xc2\xa0\"" },
        { "\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80", "\"\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80\"" },
        /* The code points just before and after the surrogates. */
        { "\xed\x9f\xbf\xee\x80\x80", "\"\xed\x9f\xbf\xee\x80\x80\"" },
        { "\xf4\x8f\xbf\xbf", "\"\xf4\x8f\xbf\xbf\"" }, /* U+10FFFF, the highest code point. */
        { "\x80", "\"" FFFD "\"" },
        { "a\xff"
          "b",
                "\"a" FFFD "b\"" },
        { "\xc0\x80", "\"" FFFD FFFD "\"" }, /* Overlong encodings (RFC 3629 section 3). */
        { "\xe0\x9f\xbf", "\"" FFFD FFFD FFFD "\"" },
        { "\xf0\x8f\xbf\xbf", "\"" FFFD FFFD FFFD FFFD "\"" },
        { "\xed\xa0\x80", "\"" FFFD FFFD FFFD "\"" }, /* A surrogate. */
        { "\xf4\x90\x80\x80", "\"" FFFD FFFD FFFD FFFD "\"" }, /* Beyond U+10FFFF. */
        { "\xf8\x88\x80\x80\x80", "\"" FFFD FFFD FFFD FFFD FFFD "\"" },
        { "\xc3", "\"" FFFD "\"" }, /* A truncated sequence. */
        { "\xe2\x82", "\"" FFFD FFFD "\"" },
        { "\xc3\"", "\"" FFFD "\\\"\"" }, /* A quote must not be taken for a continuation byte. */
        { "\xe2\x82\n", "\"" FFFD FFFD "\\n\"" },
};

TEST(buf_escapes_json_strings, .rows = ARRAY_LEN(json_texts))
{
        CLEANUP(buf_fini) struct buf b = {};
        CLEANUP(json_deletep) cJSON *tree = nullptr;

        buf_add_json(&b, json_texts[_i].text);
        ck_assert_str_eq(buf_str(&b), json_texts[_i].want);
        ck_assert_int_eq(json_parse(&tree, b.p, b.len), 0);
        if (!strstr(json_texts[_i].want, FFFD))
                ck_assert_str_eq(cJSON_GetStringValue(tree), json_texts[_i].text);
        buf_reset(&b);
        buf_add_json_n(&b, "ab\0c", 4);
        ck_assert_str_eq(buf_str(&b), "\"ab\\u0000c\"");
        buf_reset(&b);
        buf_add_json_n(&b, "\xc3\xa4", 1); /* Bytes beyond the given length are ignored. */
        ck_assert_str_eq(buf_str(&b), "\"" FFFD "\"");
}

TEST(buf_converts_csv_to_json_array, .rows = 3)
{
        static const char *const rows[][2] = { { "", "[]" }, { "a", "[\"a\"]" },
                { "10.0.0.1,fd00::1", "[\"10.0.0.1\",\"fd00::1\"]" } };
        CLEANUP(buf_fini) struct buf b = {};

        buf_add_json_list(&b, rows[_i][0]);
        ck_assert_str_eq(buf_str(&b), rows[_i][1]);
}

TEST(buf_percent_encodes_urls)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_add_url(&b, "aZ09-._~/?=&%+ ,\xc3\xa4");
        ck_assert_str_eq(buf_str(&b), "aZ09-._~%2F%3F%3D%26%25%2B%20%2C%C3%A4");
}

/* ---- Arena ---- */

TEST(arena_aligns_and_zeroes)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(40);

        for (int i = 0; i < 200; i++) {
                uint64_t *wide;
                long double *widest;
                uint16_t *narrow;

                ck_assert_ptr_nonnull(arena_dup(a, "x"));
                wide = arena_calloc(a, 3, sizeof(*wide));
                ck_assert_uint_eq((uintptr_t)wide % alignof(uint64_t), 0);
                ck_assert(wide[0] == 0 && wide[2] == 0);
                memset(wide, 0xff, 3 * sizeof(*wide));
                ck_assert_ptr_nonnull(arena_dup(a, "xy"));
                widest = arena_calloc(a, 1, sizeof(*widest));
                ck_assert_uint_eq((uintptr_t)widest % alignof(long double), 0);
                narrow = arena_calloc(a, 5, sizeof(*narrow));
                ck_assert_uint_eq((uintptr_t)narrow % alignof(uint16_t), 0);
                memset(narrow, 0xff, 5 * sizeof(*narrow));
        }
        ck_assert_uint_gt(arena_size(a), arena_used(a));
        ck_assert_uint_lt(arena_size(a), 3 * arena_used(a));
}

TEST(arena_handles_edge_cases)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(0);
        const char *const texts[] = { "b", "", "a", "ab", "a" };
        const char **sorted;
        char *big;

        ck_assert_ptr_null(arena_calloc(a, 0, 8));
        ck_assert_ptr_null(arena_sort(a, nullptr, 0));
        ck_assert_ptr_null(arena_dup(a, nullptr));
        ck_assert_str_eq(arena_dup_n(a, nullptr, 0), "");
        ck_assert_str_eq(arena_dup_n(a, "abc", 2), "ab");
        ck_assert_str_eq(arena_printf(a, "%d%s", 5, "x"), "5x");
        big = arena_calloc(a, 1, 1 << 20);
        ck_assert_ptr_nonnull(big);
        ck_assert_int_eq(big[(1 << 20) - 1], 0);
        sorted = arena_sort(a, texts, ARRAY_LEN(texts));
        ck_assert_str_eq(sorted[0], "");
        ck_assert_str_eq(sorted[1], "a");
        ck_assert_str_eq(sorted[2], "a");
        ck_assert_str_eq(sorted[3], "ab");
        ck_assert_str_eq(sorted[4], "b");
        ck_assert_ptr_null(arena_free(nullptr));
}

TEST(arena_used_is_size_for_single_block)
{
        CLEANUP(arena_freep) struct arena *loose = arena_new(0), *exact = nullptr;

        for (int pass = 0; pass < 2; pass++) {
                struct arena *a = pass == 0 ? loose : exact;

                for (size_t i = 1; i < 60; i++) {
                        (void)arena_dup_n(a, "01234567890123456789", i % 20);
                        (void)arena_calloc(a, i % 3, i);
                        (void)arena_calloc(a, 1, i * 37);
                }
                if (pass == 0)
                        exact = arena_new(arena_used(loose));
        }
        ck_assert_uint_eq(arena_used(exact), arena_used(loose));
        ck_assert_uint_lt(arena_size(exact), arena_used(exact) + 64);
        ck_assert_uint_gt(arena_size(loose), arena_used(exact) + 64);
}

/* ---- Random numbers ---- */

TEST(rng_stays_within_bounds)
{
        struct rng r = { 1 }, same = { 1 };
        unsigned seen[7] = {};

        /* The first output of splitmix64 for seed 0. */
        ck_assert_uint_eq(rng_next(&(struct rng){}), 0xe220a8397b1dcdaf);
        for (int i = 0; i < 7000; i++) {
                uint64_t v = rng_below(&r, 7);

                ck_assert_uint_eq(v, rng_below(&same, 7));
                ck_assert_uint_lt(v, 7);
                seen[v]++;
        }
        for (size_t i = 0; i < ARRAY_LEN(seen); i++)
                ck_assert_uint_gt(seen[i], 800);
        ck_assert_uint_eq(rng_below(&r, 0), 0);
        ck_assert_uint_eq(rng_below(&r, 1), 0);
        for (int i = 0; i < 1000; i++) {
                uint64_t v = rng_jitter(&r, 1000, 10);

                ck_assert(v >= 900 && v <= 1100);
                ck_assert_uint_eq(rng_jitter(&r, 1000, 0), 1000);
                /* Jitter is capped at 100 percent, so the result cannot wrap below zero. */
                ck_assert_uint_le(rng_jitter(&r, 1000, 250), 2000);
        }
}

/* ---- Logging ---- */

static int log_pipe[2];

static void log_open(void)
{
        ck_assert_int_eq(pipe2(log_pipe, O_NONBLOCK | O_CLOEXEC), 0);
        log_set_fd(log_pipe[1]);
        ck_assert_int_eq(log_set_level("info"), 0);
}

static void log_close(void)
{
        log_set_fd(STDOUT_FILENO);
        (void)close(log_pipe[0]);
        (void)close(log_pipe[1]);
}

/* Returns the log output since the previous call, up to 64 KiB, or "" if there is none. */
static const char *read_log(void)
{
        static char text[65536];
        ssize_t n = read(log_pipe[0], text, sizeof(text) - 1);

        text[n > 0 ? n : 0] = '\0';
        return text;
}

/* Asserts that the log output is exactly one line of JSON, and returns the parsed line. */
static cJSON *read_log_line(void)
{
        const char *text = read_log();
        size_t len = strlen(text);
        cJSON *tree = nullptr;

        ck_assert_uint_ge(len, 2);
        ck_assert_uint_le(len, LOG_LINE_MAX);
        ck_assert_ptr_eq(strchr(text, '\n'), text + len - 1);
        ck_assert_msg(json_parse(&tree, text, len) == 0, "not JSON: %s", text);
        return tree;
}

TEST(log_writes_sorted_json_fields)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const char *text;
        char want[256];
        int64_t ts;

        log_info("pool ignored", F_STR("pool", "go\"ld"), F_INT("free", -5), F_UINT("size", UINT64_MAX),
                F_BOOL("auto", true), F_STR("none", nullptr), F_JSON("raw", "{\"a\":\n1}"), F_ERR(ERR_GONE));
        text = read_log();
        ck_assert_int_eq(json_parse(&tree, text, strlen(text)), 0);
        (void)snprintf(want, sizeof(want),
                "{\"auto\":true,\"caller\":\"%s\",\"error\":\"gone\",\"free\":-5,\"level\":\"info\",\"msg\":"
                "\"pool ignored\",\"none\":null,\"pool\":\"go\\\"ld\",\"raw\":{\"a\": 1},\"size\":18446744073709551615,"
                "\"ts\":\"%s\"}\n",
                json_str_at(tree, "caller", ""), json_str_at(tree, "ts", ""));
        ck_assert_str_eq(text, want);
        ck_assert_uint_eq(strspn(json_str_at(tree, "caller", ""), "check_base.:0123456789"),
                strlen(json_str_at(tree, "caller", "")));
        ck_assert_int_eq(json_time(json_str_at(tree, "ts", ""), &ts), 0);
        ck_assert_int_gt(ts, 1700000000);
        log_info("nothing", F_JSON("raw", nullptr));
        ck_assert_ptr_nonnull(strstr(read_log(), "\"raw\":null"));
        log_info("bare");
        ck_assert_ptr_nonnull(strstr(read_log(), "\"msg\":\"bare\""));
}

static const struct {
        const char *level;
        int r;
        const char *printed; /* Initials of the levels that are printed: debug, info, warn, error. */
} levels[] = {
        { "all", 0, "diwe" },
        { "debug", 0, "diwe" },
        { "info", 0, "iwe" },
        { "warn", 0, "we" },
        { "error", 0, "e" },
        { "none", 0, "" },
        { "", -EINVAL, "iwe" },
        { "INFO", -EINVAL, "iwe" },
        { "warning", -EINVAL, "iwe" },
};

TEST(log_filters_by_level, .rows = ARRAY_LEN(levels))
{
        char printed[8] = "";
        unsigned calls = 0, n = 0;

        ck_assert_int_eq(log_set_level(levels[_i].level), levels[_i].r);
        log_debug("x", F_UINT("n", ++calls));
        if (read_log()[0])
                printed[n++] = 'd';
        log_info("x", F_UINT("n", ++calls));
        if (read_log()[0])
                printed[n++] = 'i';
        log_warn("x", F_UINT("n", ++calls));
        if (read_log()[0])
                printed[n++] = 'w';
        log_error("x", F_UINT("n", ++calls));
        if (read_log()[0])
                printed[n++] = 'e';
        ck_assert_str_eq(printed, levels[_i].printed);
        /* The fields of a disabled level are not evaluated. */
        ck_assert_uint_eq(calls, strlen(levels[_i].printed));
}

/* Whatever the fields contain, the output is one valid line with all standard fields. */
TEST(log_truncates_long_values)
{
        char plain[5000], control[5000], umlauts[5001], bad[5000];
        const char *const texts[] = { plain, control, umlauts, bad };

        memset(plain, 'x', sizeof(plain));
        memset(control, '\x01', sizeof(control)); /* Each of these bytes takes six bytes when escaped. */
        memset(bad, '\xff', sizeof(bad));
        for (size_t i = 0; i < sizeof(umlauts); i++)
                umlauts[i] = i % 2 ? '\xa4' : '\xc3';
        plain[sizeof(plain) - 1] = control[sizeof(control) - 1] = bad[sizeof(bad) - 1] =
                umlauts[sizeof(umlauts) - 1] = '\0';
        for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
                CLEANUP(json_deletep) cJSON *tree = nullptr;

                log_info("m", F_STR("a", texts[i]), F_STR("b", texts[i]), F_STR("k", texts[i]),
                        F_STR("z", texts[i]));
                tree = read_log_line();
                ck_assert_str_eq(json_str_at(tree, "msg", ""), "m");
                ck_assert_str_eq(json_str_at(tree, "level", ""), "info");
                ck_assert_ptr_ne(json_at(tree, "ts"), nullptr);
                ck_assert_ptr_ne(json_at(tree, "caller"), nullptr);
                ck_assert_uint_ge(strlen(json_str_at(tree, "a", "")), 256);
        }
        {
                CLEANUP(json_deletep) cJSON *tree = nullptr;

                /* The first field of the line is JSON and cannot be truncated, so the field is dropped. */
                log_info("m", F_JSON("a", plain), F_INT("b", 5));
                tree = read_log_line();
                ck_assert_ptr_null(json_at(tree, "a"));
                ck_assert_ptr_nonnull(json_at(tree, "b"));
        }
}

TEST(log_drops_excess_fields)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct log_field fields[60];
        char keys[60][8];

        for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
                (void)snprintf(keys[i], sizeof(keys[i]), "k%02zu", i % 100);
                fields[i] = F_INT(keys[i], 1);
        }
        log_write(LOG_ERROR, "x/y.c", 7, "many", fields, ARRAY_LEN(fields));
        tree = read_log_line();
        ck_assert_str_eq(json_str_at(tree, "caller", ""), "y.c:7");
        ck_assert_int_eq(cJSON_GetArraySize(tree), 28);
        ck_assert_ptr_nonnull(json_at(tree, "k23"));
        ck_assert_ptr_null(json_at(tree, "k24"));
}

static void *log_long_lines(void *ctx)
{
        char text[1500];

        memset(text, *(const char *)ctx, sizeof(text) - 1);
        text[sizeof(text) - 1] = '\0';
        for (int i = 0; i < 10; i++)
                log_info("m", F_STR("a", text), F_STR("b", text));
        return nullptr;
}

TEST(log_lines_of_threads_do_not_mix)
{
        char xs[] = "x", ys[] = "y";
        const char *cursor;
        pthread_t other;
        unsigned n = 0;

        ck_assert_int_eq(pthread_create(&other, nullptr, log_long_lines, ys), 0);
        (void)log_long_lines(xs);
        ck_assert_int_eq(pthread_join(other, nullptr), 0);
        for (cursor = read_log(); *cursor; n++) {
                CLEANUP(json_deletep) cJSON *tree = nullptr;
                size_t len = strcspn(cursor, "\n");
                const char *a;

                ck_assert_int_eq(json_parse(&tree, cursor, len), 0);
                a = json_str_at(tree, "a", "");
                ck_assert_uint_eq(strspn(a, "x") + strspn(a, "y"), strlen(a));
                cursor += len + 1;
        }
        ck_assert_uint_ge(n, 10); /* The pipe holds 64 KiB. Lines that did not fit were dropped entirely. */
}

TEST(log_limit_counts_suppressed_lines)
{
        struct log_limit l = {};
        uint64_t suppressed = 99;

        ck_assert(log_limit_ok(&l, 1000, 500, &suppressed));
        ck_assert_uint_eq(suppressed, 0);
        ck_assert(!log_limit_ok(&l, 1000, 500, &suppressed));
        ck_assert(!log_limit_ok(&l, 1499, 500, nullptr));
        ck_assert_uint_eq(suppressed, 0);
        ck_assert(log_limit_ok(&l, 1500, 500, &suppressed));
        ck_assert_uint_eq(suppressed, 2);
        ck_assert(log_limit_ok(&l, 5000, 500, nullptr));
}

UNIT_MAIN(.setup = log_open, .teardown = log_close);
