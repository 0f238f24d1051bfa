/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the detection of misspelled annotations. */
#include <string.h>

#include "common/api/annotation.h"
#include "common/api/misc.h"
#include "common/api/service.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

static const struct {
        enum annotation_kind kind;
        const char *written, *meant; /* meant is "" if nothing is suggested. */
} names[] = {
        { ANNOTATION_OF_SERVICE, "loadBalancerIP", "loadBalancerIPs" },
        { ANNOTATION_OF_SERVICE, "loadbalancerIPs", "loadBalancerIPs" },
        { ANNOTATION_OF_SERVICE, "load-balancer-ips", "loadBalancerIPs" },
        { ANNOTATION_OF_SERVICE, "addressPool", "address-pool" },
        { ANNOTATION_OF_SERVICE, "address_pools", "address-pool" },
        { ANNOTATION_OF_SERVICE, "ip-address-pool", "address-pool" },
        { ANNOTATION_OF_SERVICE, "adress-pool", "address-pool" },
        { ANNOTATION_OF_SERVICE, "allow-shared-IP", "allow-shared-ip" },
        { ANNOTATION_OF_SERVICE, "SPREAD_GROUPS", "spread-group" },
        { ANNOTATION_OF_SERVICE, "spread.gruop", "spread-group" },
        { ANNOTATION_OF_SERVICE, "forwardingCheck", "forwarding-check" },
        { ANNOTATION_OF_SERVICE, "address-pool", "" },
        { ANNOTATION_OF_SERVICE, "spread-group", "" },
        { ANNOTATION_OF_SERVICE, "spread-gr", "" },
        { ANNOTATION_OF_SERVICE, "ip-allocated-from-pool", "" },
        { ANNOTATION_OF_SERVICE, "loadBalancerIPsOfAnotherProgramWithAVeryLongNameIndeed", "" },
        { ANNOTATION_OF_SERVICE, "", "" },
        { ANNOTATION_OF_SERVICE, "Routed", "" },
        { ANNOTATION_OF_POOL, "Routed", "routed" },
        { ANNOTATION_OF_POOL, "reservedAddress", "reserved-addresses" },
};

TEST(suggests_the_name, .rows = ARRAY_LEN(names))
{
        const char *meant = annotation_suggest(names[_i].kind, names[_i].written);

        ck_assert_str_eq(meant ? meant : "", names[_i].meant);
}

static const struct {
        const char *meta, *message; /* message is "" if nothing is reported. */
} objects[] = {
        { "'annotations':{'metallb.io/address-pool':'p','metallb.universe.tf/spreadgroup':'g'}",
                "annotation spreadgroup is ignored: did you mean metallb.io/spread-group?" },
        { "'annotations':{'metallb.io/spread-group':'g','metallb.io/spreadgroup':'g'}", "" },
        { "'annotations':{'example.com/spreadgroup':'g'}", "" },
};

TEST(reports_a_typo_that_takes_no_effect, .rows = ARRAY_LEN(objects))
{
        struct object *o = object_make(
                metadata_decode, &(struct object_text){ "d", "s", 1, objects[_i].meta, nullptr, nullptr });
        char text[ANNOTATION_TYPO_MAX] = "";

        ck_assert(annotation_find_typo(text, ANNOTATION_OF_SERVICE, o) == (objects[_i].message[0] != '\0'));
        ck_assert_str_eq(text, objects[_i].message);
        object_free(o);
}

static const struct {
        const char *written, *read;
} values[] = {
        { "a b", "a b" },
        { " a\\r\\n", "a" },
        { "\\ufeff\\ta\\u00a0\\u200b", "a" },
        { "\\u00e0", "\xc3\xa0" }, /* Its last byte is also that of a no-break space. */
        { " ", " " },
        { "", "" },
};

TEST(values_are_trimmed, .rows = ARRAY_LEN(values))
{
        static const object_decode_fn decoders[] = { metadata_decode, service_decode };

        for (size_t i = 0; i < ARRAY_LEN(decoders); i++) {
                CLEANUP(object_freep)
                struct object *o = object_from(decoders[i],
                        "{'metadata':{'name':'s','annotations':{'metallb.io/address-pool':'%s'}}}",
                        values[_i].written);

                ck_assert_str_eq(annotation_get(o, REQUEST_POOL_SUFFIX), values[_i].read);
        }
}

UNIT_MAIN();
