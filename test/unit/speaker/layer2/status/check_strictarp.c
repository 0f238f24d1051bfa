/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for strictarp: interpreting arp_ignore values and recording local addresses. */
#include <string.h>

#include "common/base/buf.h"
#include "speaker/layer2/status/strictarp.h"
#include "test/lib/unit.h"

static const struct {
        unsigned all, per_iface; /* arp_ignore of "all" and of the interface. */
        bool is_off;
} ignore_cases[] = {
        { 0, 0, true }, /* The kernel's default. */
        { 1, 0, false }, /* Set by kube-proxy with strictARP. */
        { 0, 1, false },
        { 0, 2, false },
        { 1, 2, false },
        { 0, 3, true }, /* 3 ignores only host scope, and the addresses on kube-ipvs0 have global scope. */
        { 1, 3, true },
        { 4, 0, true },
        { 0, 8, false },
        { 9, 0, true },
};

TEST(larger_arp_ignore_value_applies, .rows = ARRAY_LEN(ignore_cases))
{
        ck_assert_msg(
                strictarp_is_off(ignore_cases[_i].all, ignore_cases[_i].per_iface) == ignore_cases[_i].is_off,
                "all %u, interface %u", ignore_cases[_i].all, ignore_cases[_i].per_iface);
}

static const struct {
        const char *name;
        const char *const addrs[6]; /* Pairs of interface name and address. */
        const char *want;
} addr_cases[] = {
        { "none", {}, "" },
        { "kube-proxy's", { "kube-ipvs0", "192.0.2.1", "kube-ipvs0", "192.0.2.2" },
                "192.0.2.1 kube-ipvs0, 192.0.2.2 kube-ipvs0, " },
        { "by hand", { "eth1.4000", "192.0.2.1" }, "192.0.2.1 eth1.4000, " },
        { "loopback", { "lo", "192.0.2.1", "lo0", "192.0.2.2" }, "192.0.2.2 lo0, " },
        { "the longest name", { "abcdefghijklmno", "192.0.2.1" }, "192.0.2.1 abcdefghijklmno, " },
};

static void add(struct strictarp *s, const char *iface, const char *text)
{
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, text), 0);
        strictarp_add(s, iface, &ip);
}

TEST(records_addresses_except_on_loopback, .rows = ARRAY_LEN(addr_cases))
{
        CLEANUP(buf_fini) struct buf b = {};
        struct strictarp s = {}, none = {};
        char ip[IP_TEXT_MAX];

        for (size_t i = 0; i < ARRAY_LEN(addr_cases[0].addrs) && addr_cases[_i].addrs[i]; i += 2)
                add(&s, addr_cases[_i].addrs[i], addr_cases[_i].addrs[i + 1]);
        for (size_t i = 0; i < s.n; i++)
                buf_addf(&b, "%s %s, ", ip_format(&s.v[i].ip, ip), s.v[i].iface);
        ck_assert_msg(
                strcmp(buf_str(&b), addr_cases[_i].want) == 0, "%s: %s", addr_cases[_i].name, buf_str(&b));
        ck_assert(strictarp_equal(&s, &s) && strictarp_equal(&s, &none) == (s.n == 0));
}

UNIT_MAIN();
