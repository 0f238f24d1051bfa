/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for status_object: decoding ServiceL2Status objects into hashes, and building their request bodies. */
#include <string.h>

#include "common/api/label.h"
#include "speaker/layer2/status/l2status.h"
#include "speaker/status/status_object.h"
#include "test/lib/unit.h"

static const struct status_object *decode(struct object **o, const char *json)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;

        ck_assert_msg(json_parse(&tree, json, strlen(json)) == 0, "%s", json);
        ck_assert_int_eq(l2status_kind.decode(o, tree), 0);
        return status_object_of(*o);
}

#define NAMED \
        "{\"metadata\":{\"name\":\"l2-x\",\"namespace\":\"lb\"},\"status\":{\"node\":\"n1\",\"serviceName\":\"web\",\"serviceNamespace\":\"default\""

static const struct {
        const char *json;
        const char *interfaces[4];
        bool has_status, is_sorted;
} statuses[] = {
        { "{\"metadata\":{\"name\":\"l2-x\"}}", {}, false, true },
        { "{\"metadata\":{\"name\":\"l2-x\"},\"status\":{}}", {}, false, true },
        { NAMED "}}", {}, true, true },
        { NAMED ",\"interfaces\":[]}}", {}, true, true },
        { NAMED ",\"interfaces\":[{\"name\":\"eth0\"},{\"name\":\"eth1\"}]}}", { "eth0", "eth1" }, true,
                true },
        { NAMED ",\"interfaces\":[{\"name\":\"eth1\"},{\"name\":\"eth0\"}]}}", { "eth0", "eth1" }, true,
                false },
        { NAMED ",\"interfaces\":[{\"name\":\"eth0\"},{\"name\":\"eth0\"}]}}", { "eth0", "eth0" }, true,
                false },
        { NAMED ",\"interfaces\":\"eth0\"}}", {}, true, true },
};

TEST(reads_a_status, .rows = ARRAY_LEN(statuses))
{
        CLEANUP(object_freep) struct object *o = nullptr;
        const struct status_object *s = decode(&o, statuses[_i].json);
        size_t n = 0;

        while (statuses[_i].interfaces[n])
                n++;
        ck_assert_int_eq(s->has_status, statuses[_i].has_status);
        ck_assert_int_eq(s->is_sorted, statuses[_i].is_sorted);
        ck_assert(s->names_hash == status_object_hash_names(statuses[_i].interfaces, n));
        ck_assert(s->has_status == (s->identity_hash == status_object_hash_identity("n1", "default", "web")));
        ck_assert_uint_eq(s->owner_hash, 0);
}

#define LABELLED \
        "{\"metadata\":{\"name\":\"l2-x\",\"labels\":{\"metallb.io/service-name\":\"web\",\"metallb.io/" \
        "service-namespace\":\"default\"}},\"status\":{\"node\":\"n1\""

TEST(identity_falls_back_to_labels)
{
        CLEANUP(object_freep) struct object *without = nullptr, *with = nullptr;
        const struct status_object *s = decode(&without, LABELLED "}}");

        ck_assert(!s->status_names_service &&
                s->identity_hash == status_object_hash_identity("n1", "default", "web"));
        s = decode(&with, LABELLED ",\"serviceName\":\"api\",\"serviceNamespace\":\"shop\"}}");
        ck_assert(s->status_names_service &&
                s->identity_hash == status_object_hash_identity("n1", "shop", "api"));
}

TEST(hashes_distinguish_values)
{
        static const char *const a[] = { "eth0" }, *const b[] = { "eth1" }, *const ab[] = { "eth0", "eth1" },
                                 *const ba[] = { "eth1", "eth0" };

        ck_assert(status_object_hash_names(a, 1) != status_object_hash_names(b, 1));
        ck_assert(status_object_hash_names(a, 1) != status_object_hash_names(nullptr, 0));
        ck_assert(status_object_hash_names(ab, 2) == status_object_hash_names(ba, 2));
        ck_assert(status_object_hash_identity("a", "b", "c") != status_object_hash_identity("ab", "", "c"));
        ck_assert(status_object_hash_identity("a", "b", "c") != status_object_hash_identity("a", "c", "b"));
}

TEST(reads_owners)
{
        static const struct {
                const char *owners;
                const char *uid;
        } cases[] = { { "[{\"uid\":\"u1\"}]", "u1" }, { "[{\"uid\":\"u1\"},{\"uid\":\"u2\"}]", nullptr },
                { "[]", nullptr }, { "\"x\"", nullptr } };

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                CLEANUP(object_freep) struct object *o = nullptr;
                CLEANUP(buf_fini) struct buf b = {};

                buf_addf(&b, "{\"metadata\":{\"name\":\"x\",\"ownerReferences\":%s}}", cases[i].owners);
                ck_assert(decode(&o, buf_str(&b))->owner_hash ==
                        (cases[i].uid ? status_object_hash_owner(cases[i].uid) : 0));
        }
}

/* Decoding the generated request bodies gives back the original values. */
TEST(request_bodies_round_trip)
{
        static const char *const names[] = { "eth0", "eth1" };
        static const char long_node[] =
                "a-node.with-a-name.that-is.longer.than-any-label.may-be.example.com.x";
        const struct status_object_desired a = { &l2status_kind, long_node, "default", "web", 0xf00dcafe,
                ip_pair_parse("::1", 3), names, 2 };
        CLEANUP(json_deletep) cJSON *body = nullptr;
        CLEANUP(object_freep) struct object *o = nullptr;
        CLEANUP(buf_fini) struct buf b = {}, status = {};
        const struct status_object *s;
        char value[LABEL_VALUE_MAX];

        status_object_create_body(&b, &a, "pod", "uid-1");
        ck_assert_int_eq(json_parse(&body, buf_str(&b), b.len), 0);
        ck_assert_str_eq(json_str_at(body, "metadata.generateName", ""), "l2-");
        ck_assert_uint_eq(strlen(cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(
                                  json_at(body, "metadata.labels"), "metallb.io/node"))),
                63);
        ck_assert_str_eq(cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(
                                 json_at(body, "metadata.labels"), "metallb.io/node")),
                label_value(value, long_node));

        /* Build the object as the server would store it after the POST and the status patch. */
        status_object_status_patch(&status, &a);
        buf_reset(&b);
        status_object_create_body(&b, &a, "pod", "uid-1");
        b.len -= strlen(",\"spec\":{}}");
        buf_addf(&b, ",%s", buf_str(&status) + 1);
        memcpy(strstr(b.p, "\"generateName\""), "\"name\"        ", strlen("\"generateName\""));
        s = decode(&o, buf_str(&b));
        ck_assert_str_eq(s->service_ns, "default");
        ck_assert_str_eq(s->service_name, "web");
        ck_assert(s->owner_hash == status_object_hash_owner("uid-1"));
        ck_assert_uint_eq(s->service_uid_hash, 0xf00dcafe);
        ck_assert(!ip_pair_is_empty(&s->ips) && ip_pair_equal(&s->ips, &a.ips));
        ck_assert(s->identity_hash == status_object_hash_identity(long_node, "default", "web"));
        ck_assert(s->names_hash == status_object_hash_names(names, 2));
}

TEST(no_interfaces_removes_the_list)
{
        const struct status_object_desired desired = { &l2status_kind, "n1", "a", "b", 1,
                ip_pair_parse("::1", 3), nullptr, 0 };
        CLEANUP(buf_fini) struct buf b = {};

        status_object_status_patch(&b, &desired);
        ck_assert_str_eq(buf_str(&b),
                "{\"status\":{\"node\":\"n1\",\"serviceName\":\"b\",\"serviceNamespace\":\"a\","
                "\"interfaces\":null}}");
        buf_reset(&b);
        status_object_metadata_patch(&b, &desired, "p", "u");
        ck_assert_str_eq(buf_str(&b),
                "{\"metadata\":{\"annotations\":{\"metallb.io/service-uid-hash\":\"00000001\",\"metallb.io/announced-ips\":\"::1\"},"
                "\"ownerReferences\":[{\"apiVersion\":\"v1\",\"kind\":\"Pod\","
                "\"name\":\"p\",\"uid\":\"u\"}]}}");
}

TEST(label_values_fit)
{
        static const struct {
                const char *name, *want;
        } cases[] = {
                { "", "" },
                { "n1", "n1" },
                { "123456789012345678901234567890123456789012345678901234567890123",
                        "123456789012345678901234567890123456789012345678901234567890123" },
                { "1234567890123456789012345678901234567890123456789012345678901234",
                        "1234567890123456789012345678901234567890-676491965ed3ec50cb7a63" },
                { "1234567890123456789012345678901234567890123456789012345678901235",
                        "1234567890123456789012345678901234567890-89af3573d0f98c5ec6e088" },
        };
        char out[LABEL_VALUE_MAX];

        for (size_t i = 0; i < ARRAY_LEN(cases); i++)
                ck_assert_str_eq(label_value(out, cases[i].name), cases[i].want);
}

UNIT_MAIN();
