/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the validation of router advertisements, and the choice among their senders. */
#include <stdlib.h>
#include <string.h>

#include "speaker/bgp/net/router_advert.h"
#include "test/lib/hex.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

#define HEADER "86000000 4000001e 00000000 00000000"

static struct datagram message(const char *from, int ttl, const char *hex)
{
        struct datagram d = { .from = literal_ip(from), .ttl = ttl };
        uint8_t *bytes = hex_bytes(hex, &d.len);

        memcpy(d.bytes, bytes, d.len);
        free(bytes);
        return d;
}

static const struct {
        const char *from, *hex;
        int ttl;
        bool is_valid;
} cases[] = {
        { "fe80::1", HEADER, 255, true },
        { "fe80::1", HEADER "0101020000000001 05010000000005dc", 255, true },
        { "fe80::1", HEADER, 254, false },
        { "2001:db8::1", HEADER, 255, false },
        { "fe80::1", "85000000 4000001e 00000000 00000000", 255, false },
        { "fe80::1", "86010000 4000001e 00000000 00000000", 255, false },
        { "fe80::1", "86000000 4000001e", 255, false },
        { "fe80::1", HEADER "0100020000000001", 255, false },
        { "fe80::1", HEADER "0102020000000001", 255, false },
        { "fe80::1", HEADER "01", 255, false },
};

TEST(validates, .rows = ARRAY_LEN(cases))
{
        const struct datagram d = message(cases[_i].from, cases[_i].ttl, cases[_i].hex);

        ck_assert_int_eq(router_advert_is_valid(&d), cases[_i].is_valid);
}

TEST(another_node_does_not_replace_the_router)
{
        const struct datagram router = message("fe80::1", 255, HEADER);
        struct datagram node = message("fe80::2", 255, HEADER);
        struct router_choice c = {};

        ck_assert_uint_eq(router_advert_build(node.bytes, nullptr), node.len);
        router_choice_update(&c, &node, 0);
        router_choice_update(&c, &node, 500);
        ck_assert(ip_equal(&c.ip, &node.from) && c.heard_ms == 500);
        router_choice_update(&c, &router, 1000);
        router_choice_update(&c, &node, 30999);
        ck_assert(ip_equal(&c.ip, &router.from));
        router_choice_update(&c, &node, 31000);
        ck_assert(ip_equal(&c.ip, &node.from));
}

UNIT_MAIN(.timeout_s = 0);
