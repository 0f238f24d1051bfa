/* SPDX-License-Identifier: Apache-2.0 */
/* Tests common/base/json_prune.h. */
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/base/json_prune.h"
#include "test/lib/unit.h"

static const struct json_mask inner[] = { { .key = "x" }, { .key = "p.*" }, {} };
static const struct json_mask members[] = {
        { .key = "a", .max_text = 4 },
        { .key = "list", .members = inner, .max_items = 2 },
        { .key = "map", .members = inner, .max_members = 2 },
        {},
};
static const struct json_mask root = { .members = members };

static const struct {
        const char *in, *out;
} cases[] = {
        { "{}", "{}" },
        { " { 'b' : 1 , 'a' : -1e5 , 'c' : null }\n", "{'a':-1e5}" },
        { "{'aa':1,'':2,'a':true}", "{'a':true}" },
        { "{'b':{'a':1,'c':['}',{'a':2}]},'a':'x'}", "{'a':'x'}" },
        { "{'b':'\\'\\\\','a':'\\'\\\\'}", "{'a':'\\'\\\\'}" },
        { "{'a':'1234'}", "{'a':'1234'}" },
        { "{'a':'123\\u003c\\'','list':[]}",
                "{'a':'"
                "?????"
                "','list':[]}" },
        { "{'a':{'x':1}}", "{'a':{}}" },
        { "{'list':[{'y':1,'x':2},'s',{'x':3},4],'a':1}", "{'list':[{'x':2},'s'],'a':1}" },
        { "{'list':[{},'s']}", "{'list':[{},'s']}" },
        { "{'map':{'p':0,'p.':1,'q':2,'p.long':3,'p.more':5,'x':4}}", "{'map':{'p.':1,'p.long':3,'x':4}}" },
        { "{'a':[1,2,3,4,5]}", "{'a':[1,2,3,4]}" },
        { "{'a':1234567890123456789012345678901234567890}", "{'a':12345678901234567890123456789012}" },
        { "{'a':[[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]]}", "{'a':[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]}" },
};

static char *with_quotes(const char *text)
{
        char *copy = strdup(text);

        for (char *c = copy; (c = strchr(c, '\''));)
                *c = '"';
        return copy;
}

TEST(keeps_only_the_mask_however_the_input_is_split, .rows = ARRAY_LEN(cases))
{
        CLEANUP(freep) char *in = with_quotes(cases[_i].in), *want = with_quotes(cases[_i].out);

        for (size_t split = 0; split <= strlen(in); split++) {
                CLEANUP(buf_fini) struct buf out = {};
                struct json_pruner p = { .root = &root, .out = &out };

                json_prune(&p, in, split);
                json_prune(&p, in + split, strlen(in) - split);
                ck_assert_str_eq(buf_str(&out), want);
        }
}

TEST(drops_a_member_with_too_long_a_name)
{
        CLEANUP(buf_fini) struct buf in = {}, out = {};
        struct json_pruner p = { .root = &root, .out = &out };

        buf_addf(&in, "{\"map\":{\"p.%0*d\":1,\"x\":2}}", JSON_PRUNE_KEY_MAX, 0);
        json_prune(&p, in.p, in.len);
        ck_assert_str_eq(buf_str(&out), "{\"map\":{\"x\":2}}");
}

TEST(values_are_counted_outside_strings)
{
        static const char text[] = "{\"a\":[1,\"\\\",[{\"]}";

        ck_assert_uint_eq(json_count_values(text, strlen(text)), 4);
}

UNIT_MAIN();
