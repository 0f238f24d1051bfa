/* SPDX-License-Identifier: Apache-2.0 */
/* Tests building, searching and hashing desired sets. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "speaker/layer2/shared/desired.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

/* Adds @ip with the interfaces in @names, such as "eth0,eth1". "" means all interfaces. */
static void add_ip(struct desired *d, struct ip ip, const char *names)
{
        const char *v[8];
        char text[64], *remaining = text;
        size_t n = 0;

        (void)snprintf(text, sizeof(text), "%s", names);
        while (*names && (v[n] = strsep(&remaining, ",")))
                n++;
        desired_add(d, &ip, v, n);
}

static void add(struct desired *d, const char *ip_text, const char *names)
{
        add_ip(d, literal_ip(ip_text), names);
}

static const struct {
        /* The interfaces of two additions of the same VIP, and the expected result. */
        const char *first, *second, *want;
} merge_cases[] = {
        { "eth0", "eth0", "eth0" },
        { "eth0", "eth1", "eth0,eth1" },
        { "eth1", "eth0", "eth0,eth1" },
        { "b,a,c", "c,d,a", "a,b,c,d" },
        { "a,a,a", "a", "a" },
        { "", "eth0", "" },
        { "eth0", "", "" },
        { "", "", "" },
};

TEST(adding_twice_merges_interfaces, .rows = ARRAY_LEN(merge_cases))
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        const struct desired_vip *v;
        struct ip ip = literal_ip("192.0.2.1");
        char got[64] = "";

        d = desired_new(1);
        add(d, "192.0.2.1", merge_cases[_i].first);
        add(d, "192.0.2.1", merge_cases[_i].second);
        desired_seal(d);
        ck_assert_uint_eq(d->n, 1);
        v = desired_find(d, &ip);
        ck_assert_ptr_nonnull(v);
        for (size_t i = 0; i < v->n_interfaces; i++) {
                size_t len = strlen(got);

                (void)snprintf(got + len, sizeof(got) - len, "%s%s", i ? "," : "", v->interfaces[i]);
        }
        ck_assert_str_eq(got, merge_cases[_i].want);
        ck_assert(desired_vip_allows(v, "zz9") == (v->n_interfaces == 0));
        for (size_t i = 0; i < v->n_interfaces; i++)
                ck_assert(desired_vip_allows(v, v->interfaces[i]));
}

TEST(finds_exactly_the_added_vips)
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        struct rng rng = { 3 };

        d = desired_new(10); /* Far more VIPs than this are added. */
        for (unsigned i = 0; i < 5000; i++) {
                struct ip ip = { .family = i % 2 ? IP_V4 : IP_V6 };
                uint64_t v = rng_below(&rng, 4000) * 2;

                memcpy(ip.b, &v, 4);
                desired_add(d, &ip, nullptr, 0);
        }
        desired_seal(d);
        for (size_t i = 0; i < d->n; i++) {
                struct ip not_there = d->vips[i].ip;

                not_there.b[0] |= 1;
                ck_assert_ptr_eq(desired_find(d, &d->vips[i].ip), &d->vips[i]);
                ck_assert_ptr_null(desired_find(d, &not_there));
                if (i > 0)
                        ck_assert_int_lt(ip_cmp(&d->vips[i - 1].ip, &d->vips[i].ip), 0);
        }
}

TEST(empty_set_finds_nothing)
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        struct ip ip = literal_ip("192.0.2.1");

        d = desired_new(0);
        desired_seal(d);
        ck_assert_uint_eq(d->n, 0);
        ck_assert_ptr_null(desired_find(d, &ip));
        ck_assert_ptr_null(desired_free(nullptr));
}

static uint64_t digest_of(const char *first, const char *second, const char *interfaces,
        struct candidate_list_entry entry, bool probe_first)
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        struct ip ip = literal_ip("192.0.2.1");
        struct candidate_list *list;

        d = desired_new(1);
        add(d, first, interfaces);
        add(d, second, interfaces);
        list = candidate_list_get(nullptr, &entry, 1);
        desired_set_candidates(d, &ip, list);
        desired_seal(d);
        d->vips[0].probe_first = probe_first;
        return desired_digest(d);
}

TEST(digest_changes_with_any_difference)
{
        static const char *const eth0[] = { "eth0" };
        const struct candidate_list_entry n1 = { .node = "n1" }, n2 = { .node = "n2" },
                                          n1_eth0 = { "n1", eth0, 1, 0, false, false };
        const uint64_t one = digest_of("192.0.2.1", "192.0.2.2", "", n1, false);

        /* The order of insertion does not matter. */
        ck_assert_uint_eq(digest_of("192.0.2.2", "192.0.2.1", "", n1, false), one);
        ck_assert_uint_ne(digest_of("192.0.2.1", "192.0.2.3", "", n1, false), one);
        ck_assert_uint_ne(digest_of("192.0.2.1", "192.0.2.1", "", n1, false), one);
        ck_assert_uint_ne(digest_of("192.0.2.1", "192.0.2.2", "eth0", n1, false), one);
        ck_assert_uint_ne(digest_of("192.0.2.1", "192.0.2.2", "", n2, false), one);
        ck_assert_uint_ne(digest_of("192.0.2.1", "192.0.2.2", "", n1_eth0, false), one);
        ck_assert_uint_ne(digest_of("192.0.2.1", "192.0.2.2", "", n1, true), one);
}

TEST(digest_covers_flags_and_port, .rows = 3)
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        struct desired_vip v = { .ip = literal_ip("192.0.2.1") };
        uint64_t before;

        d = desired_new(1);
        ck_assert_uint_eq(desired_put(d, &v), 0);
        before = desired_digest(d);
        d->incomplete = _i == 0;
        v.tcp_port = _i == 1 ? 256 : 0;
        v.was_used = _i == 2;
        ck_assert_uint_eq(desired_put(d, &v), 0);
        ck_assert_uint_ne(desired_digest(d), before);
}

TEST(names_are_copied)
{
        CLEANUP(desired_freep) struct desired *d = nullptr;
        char name[] = "eth0";
        const char *names[] = { name };
        struct ip ip = literal_ip("192.0.2.1");

        d = desired_new(1);
        desired_add(d, &ip, names, 1);
        name[3] = '9';
        desired_seal(d);
        ck_assert(desired_vip_allows(desired_find(d, &ip), "eth0"));
}

UNIT_MAIN();
