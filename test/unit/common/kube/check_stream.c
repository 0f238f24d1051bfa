/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the list and watch response splitter (common/kube/stream.h) and of common/kube/peek.h. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/kube/peek.h"
#include "common/kube/stream.h"
#include "test/lib/unit.h"

struct collected {
        /* The delivered objects, each followed by "|", or by "~|" if the object was truncated. */
        struct buf text;
        unsigned n, stop_at; /* on_object returns an error for object number stop_at; 0 means never. */
};

static int on_object(void *ctx, const char *bytes, size_t len, bool truncated)
{
        struct collected *s = ctx;

        buf_add(&s->text, bytes, len);
        buf_adds(&s->text, truncated ? "~|" : "|");
        return ++s->n == s->stop_at ? -EINTR : 0;
}

/* Writes @text in chunks of @chunk bytes. Each chunk has its own exact-size allocation, so that ASan detects
 * an over-read. */
static int write_in_chunks(struct stream *s, const char *text, size_t chunk)
{
        size_t len = strlen(text);
        int r = 0;

        for (size_t at = 0; at < len && r == 0; at += chunk) {
                size_t n = MIN(chunk, len - at);
                char *exact = malloc(n);

                ck_assert_ptr_nonnull(exact);
                memcpy(exact, text + at, n);
                r = stream_write(s, exact, n);
                free(exact);
        }
        return r;
}

#define META "{\"resourceVersion\":\"7\",\"continue\":\"x}y\"}"

static const struct {
        const char *name;
        enum stream_mode mode;
        size_t max;
        const char *text, *objects, *metadata;
        int write_result, end_result;
} cases[] = {
        { "empty list", STREAM_LIST, 100, "{\"kind\":\"List\",\"metadata\":" META ",\"items\":[]}", "", META,
                0, 0 },
        { "null items", STREAM_LIST, 100, "{\"items\":null,\"metadata\":" META "}", "", META, 0, 0 },
        { "no items", STREAM_LIST, 100, "{\"metadata\":" META "}", "", META, 0, 0 },
        { "two items", STREAM_LIST, 100, "{\"metadata\":" META ",\"items\":[{\"a\":1},{\"b\":[{}]}]}\n",
                "{\"a\":1}|{\"b\":[{}]}|", META, 0, 0 },
        { "metadata last, blanks", STREAM_LIST, 100,
                " {\n \"items\" : [ {\"a\" : 1 } , {} ] , \"metadata\" : " META " , \"x\" : 1 } \r\n\t",
                "{\"a\" : 1 }|{}|", META, 0, 0 },
        { "brackets and quotes in strings", STREAM_LIST, 100,
                "{\"x\":\"}\\\"]{\",\"items\":[{\"a\":\"]}\\\\\"},{\"b\":\"\\\"}\"}]}",
                "{\"a\":\"]}\\\\\"}|{\"b\":\"\\\"}\"}|", nullptr, 0, 0 },
        { "items inside others are no items", STREAM_LIST, 100,
                "{\"a\":{\"items\":[{\"x\":1}]},\"b\":[{\"items\":[{}]}],\"c\":\"items\",\"items\":[{\"y\":2}]}",
                "{\"y\":2}|", nullptr, 0, 0 },
        { "scalars of all kinds", STREAM_LIST, 100,
                "{\"a\":1,\"b\":true ,\"c\":null,\"d\":-1e5,\"e\":\"\",\"f\":[]}", "", nullptr, 0, 0 },
        { "scalar before the end", STREAM_LIST, 100, "{\"items\":[],\"a\":12}", "", nullptr, 0, 0 },
        { "escaped names are other names", STREAM_LIST, 100, "{\"it\\u0065ms\":[{}],\"a\\\"\":{}}", "",
                nullptr, 0, 0 },
        { "long names", STREAM_LIST, 100, "{\"itemsitemsitemsitemsitems\":[{}],\"item\":[{}]}", "", nullptr,
                0, 0 },
        { "metadata of another type", STREAM_LIST, 100, "{\"metadata\":\"x\",\"items\":[]}", "", nullptr, 0,
                0 },
        { "metadata twice", STREAM_LIST, 100, "{\"metadata\":{\"a\":1},\"metadata\":" META "}", "", META, 0,
                0 },
        { "items twice", STREAM_LIST, 100, "{\"items\":[{\"a\":1}],\"items\":[{\"b\":1}]}",
                "{\"a\":1}|{\"b\":1}|", nullptr, 0, 0 },
        { "managed fields are left out", STREAM_LIST, 100,
                "{\"items\":[{\"managedFields\":[{\"f\":\"]}\\\"\",\"g\":[[]]},2],\"a\":[1]},{\"b\":[]}]}",
                "{\"managedFields\":[],\"a\":[1]}|{\"b\":[]}|", nullptr, 0, 0 },
        { "managed fields of an event, without any, and as text", STREAM_WATCH, 100,
                "{\"o\":{\"managedFields\":[]}}{\"managedFields\":7}{\"a\":\"\\\"managedFields\\\":[1]\"}"
                "{\"o\":{\"managedFields\":[{}]}}",
                "{\"o\":{\"managedFields\":[]}}|{\"managedFields\":7}|{\"a\":\"\\\"managedFields\\\":[1]\"}|"
                "{\"o\":{\"managedFields\":[]}}|",
                nullptr, 0, 0 },
        { "object at the limit", STREAM_LIST, 7, "{\"items\":[{\"a\":1},{}]}", "{\"a\":1}|{}|", nullptr, 0,
                0 },
        { "object over the limit", STREAM_LIST, 6, "{\"items\":[{\"a\":1},{}]}", "{\"a\":1~|{}|", nullptr, 0,
                0 },
        { "cut inside the items", STREAM_LIST, 100, "{\"items\":[{\"a\":1},{\"b\"", "{\"a\":1}|", nullptr, 0,
                ERR_MALFORMED },
        { "cut behind the items", STREAM_LIST, 100, "{\"items\":[{\"a\":1}]", "{\"a\":1}|", nullptr, 0,
                ERR_MALFORMED },
        { "nothing", STREAM_LIST, 100, "", "", nullptr, 0, ERR_MALFORMED },
        { "a list that is an array", STREAM_LIST, 100, "[]", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "an HTML page", STREAM_LIST, 100, "<html>", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "item that is no object", STREAM_LIST, 100, "{\"items\":[{},1]}", "{}|", nullptr, ERR_MALFORMED,
                ERR_MALFORMED },
        { "comma before the bracket", STREAM_LIST, 100, "{\"items\":[{},]}", "{}|", nullptr, ERR_MALFORMED,
                ERR_MALFORMED },
        { "comma before the brace", STREAM_LIST, 100, "{\"a\":1,}", "", nullptr, ERR_MALFORMED,
                ERR_MALFORMED },
        { "no colon", STREAM_LIST, 100, "{\"a\" 1}", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "no value", STREAM_LIST, 100, "{\"a\":}", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "no comma", STREAM_LIST, 100, "{\"a\":1 \"b\":2}", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "text behind the list", STREAM_LIST, 100, "{} x", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "a name that is no string", STREAM_LIST, 100, "{a:1}", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "events", STREAM_WATCH, 100, "{\"type\":\"A\"}\n{\"type\":\"}\"}\n",
                "{\"type\":\"A\"}|{\"type\":\"}\"}|", nullptr, 0, 0 },
        { "events without newlines", STREAM_WATCH, 100, "{}{\"a\":[]}  {}", "{}|{\"a\":[]}|{}|", nullptr, 0,
                0 },
        { "no event yet", STREAM_WATCH, 100, "\n", "", nullptr, 0, 0 },
        { "half an event", STREAM_WATCH, 100, "{}\n{\"a\":", "{}|", nullptr, 0, ERR_MALFORMED },
        { "too big an event", STREAM_WATCH, 4, "{\"a\":\"long\"}{}{\"abc\":1}", "{\"a\"~|{}|{\"ab~|", nullptr,
                0, 0 },
        { "event that is no object", STREAM_WATCH, 100, "{}[]", "{}|", nullptr, ERR_MALFORMED,
                ERR_MALFORMED },
        { "event of text", STREAM_WATCH, 100, "upstream reset", "", nullptr, ERR_MALFORMED, ERR_MALFORMED },
        { "deep nesting", STREAM_WATCH, 400,
                "{\"a\":[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]]]"
                "]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]}{}",
                "{\"a\":[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]]]"
                "]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]}|{}|",
                nullptr, 0, 0 },
};

static void check_case(int i, size_t chunk)
{
        CLEANUP(stream_freep) struct stream *s = nullptr;
        struct collected seen = {};
        size_t len = 0;
        const char *metadata;
        int r;

        s = stream_new(cases[i].mode, cases[i].max, on_object, &seen);
        r = write_in_chunks(s, cases[i].text, chunk);
        ck_assert_msg(r == cases[i].write_result, "%s by %zu: fed %d", cases[i].name, chunk, r);
        ck_assert_msg(stream_end(s) == cases[i].end_result, "%s by %zu: end %d", cases[i].name, chunk,
                stream_end(s));
        ck_assert_msg(strcmp(buf_str(&seen.text), cases[i].objects) == 0, "%s by %zu: %s", cases[i].name,
                chunk, buf_str(&seen.text));
        metadata = stream_metadata(s, &len);
        ck_assert_msg(!metadata == !cases[i].metadata, "%s: metadata", cases[i].name);
        if (metadata)
                ck_assert_msg(
                        len == strlen(cases[i].metadata) && memcmp(metadata, cases[i].metadata, len) == 0,
                        "%s: %.*s", cases[i].name, (int)len, metadata);
        buf_fini(&seen.text);
}

TEST(splits_objects_at_any_chunk_size, .rows = ARRAY_LEN(cases))
{
        for (size_t chunk = 1; chunk <= strlen(cases[_i].text) + 1; chunk++)
                check_case(_i, chunk);
}

/* Splits the input in two at every position. Unlike equal-sized chunks, this makes each byte both the first
 * and the last byte of a chunk once. */
TEST(result_is_independent_of_split_point, .rows = ARRAY_LEN(cases))
{
        size_t len = strlen(cases[_i].text);

        for (size_t cut = 0; cut <= len; cut++) {
                CLEANUP(stream_freep) struct stream *s = nullptr;
                struct collected seen = {};
                int r;

                s = stream_new(cases[_i].mode, cases[_i].max, on_object, &seen);
                r = stream_write(s, cases[_i].text, cut);
                if (r == 0)
                        r = stream_write(s, cases[_i].text + cut, len - cut);
                ck_assert_int_eq(r, cases[_i].write_result);
                ck_assert_int_eq(stream_end(s), cases[_i].end_result);
                ck_assert_str_eq(buf_str(&seen.text), cases[_i].objects);
                buf_fini(&seen.text);
        }
}

/* A truncated list must never look complete, or the informer would delete the objects that the list did not
 * reach. */
TEST(truncated_list_is_never_complete, .rows = ARRAY_LEN(cases))
{
        size_t len = strlen(cases[_i].text);

        if (cases[_i].mode != STREAM_LIST || cases[_i].end_result != 0)
                return;
        while (len > 0 && cases[_i].text[len - 1] != '}')
                len--;
        for (size_t cut = 0; cut < len; cut++) {
                CLEANUP(stream_freep) struct stream *s = nullptr;
                struct collected seen = {};

                s = stream_new(STREAM_LIST, cases[_i].max, on_object, &seen);
                ck_assert_int_eq(stream_write(s, cases[_i].text, cut), 0);
                ck_assert_int_eq(stream_end(s), ERR_MALFORMED);
                buf_fini(&seen.text);
        }
}

TEST(errors_are_sticky)
{
        CLEANUP(stream_freep) struct stream *s = nullptr;
        struct collected seen = { .stop_at = 2 };

        s = stream_new(STREAM_WATCH, 100, on_object, &seen);
        ck_assert_int_eq(stream_write(s, "{}{}{}", 6), -EINTR);
        ck_assert_int_eq(stream_write(s, "{}", 2), -EINTR);
        ck_assert_int_eq(stream_end(s), -EINTR);
        ck_assert_uint_eq(seen.n, 2);
        buf_fini(&seen.text);
}

TEST(metadata_is_bounded)
{
        CLEANUP(stream_freep) struct stream *s = nullptr;
        CLEANUP(buf_fini) struct buf text = {};
        struct collected seen = {};

        buf_adds(&text, "{\"metadata\":{\"continue\":\"");
        for (unsigned i = 0; i < STREAM_METADATA_MAX; i++)
                buf_addc(&text, 'x');
        s = stream_new(STREAM_LIST, 100, on_object, &seen);
        ck_assert_int_eq(stream_write(s, text.p, text.len), ERR_TOO_BIG);
        ck_assert_int_eq(stream_end(s), ERR_TOO_BIG);
}

TEST(memory_is_bounded_by_the_limit)
{
        CLEANUP(stream_freep) struct stream *s = nullptr;
        struct collected seen = {};
        char chunk[1000];

        memset(chunk, 'x', sizeof(chunk));
        s = stream_new(STREAM_WATCH, 10000, on_object, &seen);
        ck_assert_int_eq(stream_write(s, "{\"", 2), 0);
        for (unsigned i = 0; i < 1000; i++)
                ck_assert_int_eq(stream_write(s, chunk, sizeof(chunk)), 0);
        ck_assert_int_eq(stream_write(s, "\":1}{}", 6), 0);
        ck_assert_int_eq(stream_end(s), 0);
        ck_assert_uint_eq(seen.n, 2);
        ck_assert_uint_eq(seen.text.len, 10000 + 2 + 3);
        buf_fini(&seen.text);
}

static const struct {
        const char *text, *type, *ns, *name, *rv;
} peeks[] = {
        { "{\"metadata\":{\"name\":\"a\",\"namespace\":\"b\",\"resourceVersion\":\"3\"}}", "", "b", "a",
                "3" },
        { "{\"type\":\"DELETED\",\"object\":{\"kind\":\"X\",\"metadata\":{\"name\":\"a\",\"namespace\":\"b\"",
                "DELETED", "b", "a", "" },
        { "{ \"object\" : { \"metadata\" : { \"labels\":{\"name\":\"no\"}, \"name\" : \"a\" } }, \"type\":\"ADDED\" }",
                "ADDED", "", "a", "" },
        { "{\"spec\":{\"name\":\"no\",\"metadata\":{\"name\":\"no\"}},\"metadata\":{\"ownerReferences\":[{\"name\":"
          "\"no\"}],\"name\":\"a\"}}",
                "", "", "a", "" },
        { "{\"metadata\":{\"annotations\":{\"a\":\"\\\"name\\\":\\\"no\\\"\"},\"finalizers\":[\"name\"],\"name\":\"a\"",
                "", "", "a", "" },
        { "{\"metadata\":{\"name\":\"a", "", "", "", "" },
        { "{\"metadata\":{\"name\":\"a\\u0062\"}}", "", "", "", "" },
        { "{\"metadata\":{\"name\":5,\"namespace\":null}}", "", "", "", "" },
        { "{\"metadata\":{\"resourceVersion\":\"0123456789012345678901234567890123456789012345678901234567890123\"",
                "", "", "", "" },
        { "{\"metadata\":[{\"name\":\"no\"}]}", "", "", "", "" },
        { "{}{\"metadata\":{\"name\":\"no\"}}", "", "", "", "" },
        { "}", "", "", "", "" },
        { "", "", "", "", "" },
        { "\"", "", "", "", "" },
        { "\"\\", "", "", "", "" },
        { "{\"type\":\"MUCH LONGER THAN IT MAY BE\"}", "", "", "", "" },
};

TEST(peek_finds_names, .rows = ARRAY_LEN(peeks))
{
        size_t len = strlen(peeks[_i].text);
        char *exact = malloc(len > 0 ? len : 1);
        struct peek p;

        ck_assert_ptr_nonnull(exact);
        memcpy(exact, peeks[_i].text, len);
        peek_names(&p, exact, len);
        free(exact);
        ck_assert_str_eq(p.type, peeks[_i].type);
        ck_assert_str_eq(p.ns, peeks[_i].ns);
        ck_assert_str_eq(p.name, peeks[_i].name);
        ck_assert_str_eq(p.rv, peeks[_i].rv);
}

UNIT_MAIN();
