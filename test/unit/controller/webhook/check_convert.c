/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the conversion of BGPPeer between v1beta1 and v1beta2, which must not lose any field. In the JSON
 * strings, a single quote stands for a double quote. */
#include "controller/webhook/convert.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "test/lib/unit.h"

static char *to_json_quotes(const char *text)
{
        char *copy = strdup(text);

        ck_assert_ptr_nonnull(copy);
        for (char *p = copy; *p; p++)
                if (*p == '\'')
                        *p = '"';
        return copy;
}

/* Sends a ConversionReview of API version @version that converts the JSON array @objects to version @to.
 * Returns the parsed response. */
static cJSON *convert(const char *version, const char *objects, const char *to)
{
        CLEANUP(buf_fini) struct buf out = {}, in = {};
        CLEANUP(freep) char *list = to_json_quotes(objects);
        cJSON *tree = nullptr;
        struct err e = {};

        buf_addf(&in,
                "{\"kind\":\"ConversionReview\",\"apiVersion\":\"apiextensions.k8s.io/%s\",\"request\":{\"uid\":\"u\","
                "\"desiredAPIVersion\":\"metallb.io/%s\",\"objects\":%s}}",
                version, to, list);
        ck_assert_msg(convert_review(&out, in.p, in.len, &e) == 0, "%s", e.text);
        ck_assert_int_eq(json_parse(&tree, out.p, out.len), 0);
        ck_assert_str_eq(json_str_at(tree, "response.uid", ""), "u");
        ck_assert_str_eq(strrchr(json_str_at(tree, "apiVersion", "/"), '/') + 1, version);
        return tree;
}

static cJSON *first_object(cJSON *tree)
{
        return cJSON_GetArrayItem(json_at(tree, "response.convertedObjects"), 0);
}

#define V1(meta, spec) \
        "{'apiVersion':'metallb.io/v1beta1','kind':'BGPPeer','metadata':{" meta "},'spec':{" spec "}}"
#define V2(meta, spec) \
        "{'apiVersion':'metallb.io/v1beta2','kind':'BGPPeer','metadata':{" meta "},'spec':{" spec "}}"
#define COMMON_FIELDS \
        "'myASN':1,'peerASN':2,'peerAddress':'192.0.2.1','peerPort':179,'nodeSelectors':[{'matchLabels':{'a':'b'}}]," \
        "'password':'x','ebgpMultiHop':true"
#define V1BETA2_FIELDS \
        ",'connectTime':'10s','disableMP':true,'dualStackAddressFamily':true,'dynamicASN':'external'," \
        "'enableGracefulRestart':true,'interface':'eth0','localASN':65000,'passwordSecret':{'name':'s'},'vrf':'red'"

static const struct {
        const char *name, *from, *to; /* from is the input object, and to is the target version. */
        const char *want;
} rows[] = {
        { "up", V1("'name':'p'", COMMON_FIELDS), "v1beta2", V2("'name':'p'", COMMON_FIELDS) },
        { "down", V2("'name':'p'", COMMON_FIELDS), "v1beta1", V1("'name':'p'", COMMON_FIELDS) },
        { "same", V2("'name':'p'", COMMON_FIELDS V1BETA2_FIELDS), "v1beta2",
                V2("'name':'p'", COMMON_FIELDS V1BETA2_FIELDS) },
        { "a port of zero", V1("'name':'p'", "'peerPort':0"), "v1beta2", V2("'name':'p'", "") },
        { "what nobody knows", V1("'name':'p'", "'later':{'x':[1,2]}"), "v1beta2",
                V2("'name':'p'", "'later':{'x':[1,2]}") },
        { "no spec", "{'apiVersion':'metallb.io/v1beta1','kind':'BGPPeer'}", "v1beta2",
                "{'apiVersion':'metallb.io/v1beta2','kind':'BGPPeer'}" },
        { "a spec of another type", "{'apiVersion':'metallb.io/v1beta2','kind':'BGPPeer','spec':5}",
                "v1beta1", "{'apiVersion':'metallb.io/v1beta1','kind':'BGPPeer','spec':5}" },
        { "rubbish in the annotation", V1("'annotations':{'metallb.io/bgppeer-v1beta2':'{'}", ""), "v1beta2",
                V2("", "") },
        { "an annotation that says too much",
                V1("'annotations':{'a':'b','metallb.io/bgppeer-v1beta2':'{\\'vrf\\':\\'x\\',\\'myASN\\':7}'}",
                        "'myASN':1"),
                "v1beta2", V2("'annotations':{'a':'b'}", "'myASN':1,'vrf':'x'") },
};

TEST(converts, .rows = ARRAY_LEN(rows))
{
        CLEANUP(freep) char *list = nullptr, *want_text = to_json_quotes(rows[_i].want), *got = nullptr;
        CLEANUP(json_deletep) cJSON *tree = nullptr, *want = nullptr;
        struct buf b = {};

        buf_addf(&b, "[%s]", rows[_i].from);
        list = buf_take(&b);
        tree = convert(_i % 2 ? "v1" : "v1beta1", list, rows[_i].to);
        ck_assert_str_eq(json_str_at(tree, "response.result.status", ""), "Success");
        ck_assert_int_eq(json_parse(&want, want_text, strlen(want_text)), 0);
        got = cJSON_PrintUnformatted(tree);
        ck_assert_msg(cJSON_Compare(first_object(tree), want, true), "%s: %s", rows[_i].name, got);
}

/* ASan does not see reads inside the cJSON library. Clearing a block before freeing it makes such a read of
 * freed memory give a wrong result instead. */
static void clear_and_free(void *p)
{
        if (p)
                explicit_bzero(p, malloc_usable_size(p));
        free(p);
}

#define SAVED_VRF "'annotations':{'metallb.io/bgppeer-v1beta2':'{\\'vrf\\':\\'x\\'}'}"

static const struct {
        const char *objects, *to, *want;
} null_members[] = {
        { "[" V2("'annotations':null", "'vrf':'x'") "]", "v1beta1", V1(SAVED_VRF, "") },
        { "[{'apiVersion':'metallb.io/v1beta2','kind':'BGPPeer','metadata':null,'spec':{'vrf':'x'}}]",
                "v1beta1", V1(SAVED_VRF, "") },
        { "[{'apiVersion':'metallb.io/v1beta1','kind':'BGPPeer','metadata':{" SAVED_VRF "},'spec':null}]",
                "v1beta2", V2("", "'vrf':'x'") },
};

TEST(null_member_is_replaced, .rows = ARRAY_LEN(null_members))
{
        cJSON_Hooks hooks = { malloc, clear_and_free };
        CLEANUP(freep) char *want_text = to_json_quotes(null_members[_i].want);
        CLEANUP(json_deletep) cJSON *tree = nullptr, *want = nullptr;

        cJSON_InitHooks(&hooks);
        tree = convert("v1", null_members[_i].objects, null_members[_i].to);
        cJSON_InitHooks(nullptr);
        ck_assert_int_eq(json_parse(&want, want_text, strlen(want_text)), 0);
        ck_assert(cJSON_Compare(first_object(tree), want, true));
}

/* Converts to v1beta1, edits the object in that version, and converts it back. */
TEST(round_trip_is_lossless)
{
        CLEANUP(json_deletep)
        cJSON *down = convert(
                      "v1", "[" V2("'name':'p','uid':'1'", COMMON_FIELDS V1BETA2_FIELDS) "]", "v1beta1"),
              *up = nullptr;
        CLEANUP(json_deletep) cJSON *want = nullptr;
        CLEANUP(freep)
        char *middle = nullptr,
             *want_text = to_json_quotes(
                     V2("'name':'p','uid':'1'", COMMON_FIELDS V1BETA2_FIELDS ",'holdTime':'30s'"));
        struct buf b = {};

        /* The spec has no field that the v1beta1 schema would prune. */
        ck_assert_ptr_null(json_at(first_object(down), "spec.vrf"));
        cJSON_AddStringToObject(cJSON_GetObjectItem(first_object(down), "spec"), "holdTime", "30s");
        middle = cJSON_PrintUnformatted(json_at(down, "response.convertedObjects"));
        buf_adds(&b, middle);
        up = convert("v1", buf_str(&b), "v1beta2");
        buf_fini(&b);
        ck_assert_int_eq(json_parse(&want, want_text, strlen(want_text)), 0);
        ck_assert(cJSON_Compare(first_object(up), want, true));
}

static const struct {
        const char *objects, *to;
} failures[] = {
        { "[{'apiVersion':'metallb.io/v1beta1','kind':'IPAddressPool'}]", "v1beta2" },
        { "[{'apiVersion':'metallb.io/v1','kind':'BGPPeer'}]", "v1beta2" },
        { "[5]", "v1beta2" },
        { "[{'apiVersion':'metallb.io/v1beta1','kind':'BGPPeer','metadata':{'annotations':{'" CONVERT_ANNOTATION
          "':'{}'}},'spec':5}]",
                "v1beta2" },
        { "[{'apiVersion':'metallb.io/v1beta2','kind':'BGPPeer','metadata':[],'spec':{'vrf':'red'}}]",
                "v1beta1" },
        { "[" V2("'annotations':'x'", "'vrf':'red'") "]", "v1beta1" },
        { "[null]", "v1beta2" },
        { "[]", "v1" },
        { "[" V1("", "") ",{'kind':'BGPPeer'}]", "v1beta2" },
};

TEST(failure_response_has_message, .rows = ARRAY_LEN(failures))
{
        CLEANUP(json_deletep) cJSON *tree = convert("v1", failures[_i].objects, failures[_i].to);

        ck_assert_str_eq(json_str_at(tree, "response.result.status", ""), "Failure");
        ck_assert_ptr_nonnull(strstr(json_str_at(tree, "response.result.message", ""), "cannot convert"));
        ck_assert_ptr_null(first_object(tree));
}

static const char *const malformed_reviews[] = { "", "{", "[]", "{}", "{'kind':'ConversionReview'}",
        "{'kind':'ConversionReview','apiVersion':'apiextensions.k8s.io/v2','request':{'uid':'u'}}",
        "{'kind':'ConversionReview','apiVersion':'apiextensions.k8s.io/v1'}",
        "{'kind':'AdmissionReview','apiVersion':'admission.k8s.io/v1','request':{'uid':'u'}}" };

TEST(rejects_malformed_review, .rows = ARRAY_LEN(malformed_reviews))
{
        CLEANUP(buf_fini) struct buf out = {};
        CLEANUP(freep) char *text = to_json_quotes(malformed_reviews[_i]);
        struct err e = {};

        ck_assert_int_eq(convert_review(&out, text, strlen(text), &e), ERR_MALFORMED);
        ck_assert_str_ne(e.text, "");
}

TEST(rejects_too_many_json_values)
{
        size_t n = 2u << 20;
        CLEANUP(buf_fini) struct buf out = {};
        CLEANUP(freep) char *text = malloc(n);
        struct err e = {};

        ck_assert_ptr_nonnull(text);
        memset(text, ',', n);
        ck_assert_int_eq(convert_review(&out, text, n, &e), ERR_TOO_BIG);
}

UNIT_MAIN();
