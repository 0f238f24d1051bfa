/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the recognition of Nodes without a speaker by their MAC addresses. */
#include "speaker/layer2/net/node_macs.h"

#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

#define NEAR(n) \
        { \
                IP_V4, \
                { \
                        10, 0, 0, n \
                } \
        } /* On the subnet of the interface, which has NEAR(1). */
#define FAR(n) \
        { \
                IP_V4, \
                { \
                        9, 0, 0, n \
                } \
        }
#define MAC(n) ((const uint8_t[6]){ 2, 0, 0, 0, (uint8_t)((n) >> 8), (uint8_t)(n) })
constexpr int DOWN = 9; /* The index of an interface that cannot be used. */

static const struct node_macs_address addresses[] = { { NEAR(1), "self", true }, { NEAR(9), "peer", true },
        { NEAR(4), "a", false }, { FAR(5), "a", false }, { NEAR(6), "b", false }, { NEAR(6), "b", false },
        { FAR(7), "a", false }, { FAR(7), "b", false } };

struct fixture {
        struct node_macs *m;
        struct linktab_addr addr;
        struct linktab_link link;
        uint64_t now_ms;
        bool refuses;
        size_t n_asked;
        char asked[16]; /* The last digit of each address that was asked for. */
};

static const struct linktab_link *get_link(void *ctx, unsigned ifindex)
{
        return ifindex == DOWN ? nullptr : &((struct fixture *)ctx)->link;
}

static bool ask(void *ctx, const struct linktab_link *, const struct ip *ip)
{
        struct fixture *f = ctx;

        if (f->refuses)
                return false;
        if (f->n_asked < sizeof(f->asked) - 1)
                f->asked[f->n_asked] = (char)('0' + ip->b[3] % 10);
        f->n_asked++;
        return true;
}

static void fixture_init(struct fixture *f, const struct node_macs_address *v, size_t n)
{
        *f = (struct fixture){ .addr = { .ip = NEAR(1), .subnet = { NEAR(0), 24 } }, .now_ms = 1000000 };
        f->link = (struct linktab_link){ .addrs = &f->addr, .n_addrs = 1 };
        f->m = node_macs_new();
        node_macs_set_table(f->m, node_macs_table_new(v, n));
}

static void fixture_fini(struct fixture *f)
{
        (void)node_macs_free(f->m);
}

static void send_due(struct fixture *f)
{
        node_macs_send(f->m, &(struct node_macs_io){ get_link, ask, f }, f->now_ms);
}

/* Returns the Node's name, "?" while the lookup is pending, or "". */
static const char *find(struct fixture *f, unsigned mac)
{
        const struct node_macs_result r = node_macs_find(f->m, MAC(mac), 1, f->now_ms);

        send_due(f);
        if (r.pending)
                return "?";
        return r.address ? r.address->node : "";
}

static const struct {
        struct ip answered[2];
        const char *node;
} hosts[] = {
        { { NEAR(4) }, "a" },
        { { FAR(5), NEAR(4) }, "a" },
        { { NEAR(6) }, "b" },
        { { NEAR(4), NEAR(6) }, "" }, /* A proxy. */
        { { NEAR(9), NEAR(4) }, "" }, /* A proxy that answers for a Node with a speaker too. */
        { { NEAR(9) }, "" }, /* A Node with a speaker. */
        { { FAR(7) }, "" }, /* A NAT gateway. */
        { { NEAR(200) }, "" },
};

TEST(mac_must_answer_for_exactly_one_node, .rows = ARRAY_LEN(hosts))
{
        CLEANUP(fixture_fini) struct fixture f;

        fixture_init(&f, addresses, ARRAY_LEN(addresses));
        ck_assert_str_eq(find(&f, 1), "?");
        for (size_t i = 0; i < 2; i++)
                node_macs_on_reply(f.m, &hosts[_i].answered[i], MAC(1), f.now_ms);
        f.now_ms += hosts[_i].node[0] ? 0 : NODE_MACS_REPLY_MS;
        ck_assert_str_eq(find(&f, 1), hosts[_i].node);
        ck_assert_str_eq(f.asked, "9465");
        ck_assert(!node_macs_is_sweeping(f.m));
}

TEST(nothing_is_asked_if_every_node_has_a_speaker)
{
        CLEANUP(fixture_fini) struct fixture f;

        fixture_init(&f, addresses, 2);
        ck_assert_str_eq(find(&f, 1), "");
        ck_assert(node_macs_has_address(f.m, "peer", &addresses[1].ip));
        ck_assert(!node_macs_has_address(f.m, "self", &addresses[1].ip));
        ck_assert(!node_macs_has_address(f.m, "a", &addresses[2].ip));
        ck_assert_uint_eq(f.n_asked, 0);
}

TEST(result_is_cached_refreshed_and_expires)
{
        CLEANUP(fixture_fini) struct fixture f;

        fixture_init(&f, addresses, ARRAY_LEN(addresses));
        node_macs_on_reply(f.m, &addresses[2].ip, MAC(1), f.now_ms); /* No sweep has asked for this. */
        ck_assert_str_eq(find(&f, 1), "?");
        node_macs_on_reply(f.m, &addresses[2].ip, MAC(2), f.now_ms);
        f.now_ms += NODE_MACS_KEEP_MS / 2 - 1;
        ck_assert_str_eq(find(&f, 2), "a");
        ck_assert_uint_eq(f.n_asked, 4);
        f.now_ms++;
        ck_assert_str_eq(find(&f, 2), "a");
        ck_assert_uint_eq(f.n_asked, 8);
        f.now_ms += NODE_MACS_KEEP_MS / 2;
        ck_assert_str_eq(find(&f, 2), "");
}

TEST(foreign_host_is_retried_with_a_backoff_until_the_nodes_change)
{
        CLEANUP(fixture_fini) struct fixture f;

        fixture_init(&f, addresses, ARRAY_LEN(addresses));
        for (unsigned s = 0; s < 60; s++, f.now_ms += 1000)
                (void)find(&f, 1);
        ck_assert_uint_eq(f.n_asked, 6 * 4); /* After 0, 1, 3, 7, 15 and 31 s. */
        node_macs_set_table(f.m, node_macs_table_new(addresses, ARRAY_LEN(addresses)));
        (void)find(&f, 1);
        ck_assert_uint_eq(f.n_asked, 7 * 4);
}

TEST(each_interface_has_one_sweep_which_waits_for_the_rate_limit)
{
        CLEANUP(fixture_fini) struct fixture f;

        fixture_init(&f, addresses, ARRAY_LEN(addresses));
        f.refuses = true;
        (void)node_macs_find(f.m, MAC(100), DOWN, f.now_ms);
        (void)find(&f, 101);
        (void)find(&f, 102);
        ck_assert(node_macs_is_sweeping(f.m));
        f.refuses = false;
        send_due(&f);
        ck_assert_str_eq(f.asked, "9465");
        for (unsigned i = 1; i <= NODE_MACS_SWEEPS + 1; i++)
                (void)node_macs_find(f.m, MAC(i), i, f.now_ms);
        send_due(&f);
        ck_assert_uint_eq(f.n_asked, 4 + 4 * NODE_MACS_SWEEPS);
}

TEST(frames_and_memory_are_bounded)
{
        const size_t n = NODE_MACS_ADDRESSES_MAX + 1;
        CLEANUP(freep) struct node_macs_address *v = calloc(n, sizeof(*v));
        CLEANUP(fixture_fini) struct fixture f;
        unsigned n_pending = 0;

        for (size_t i = 0; i < n; i++)
                v[i] = (struct node_macs_address){ { IP_V4, { 11, 0, (uint8_t)(i >> 8), (uint8_t)i } }, "n",
                        false };
        fixture_init(&f, v, n);
        ck_assert(!node_macs_has_address(f.m, "n", &v[n - 1].ip));
        (void)find(&f, 0);
        ck_assert_uint_lt(f.n_asked, NODE_MACS_BURST);
        for (unsigned i = 1; i <= 1000; i++) {
                f.now_ms += 10;
                send_due(&f);
        }
        ck_assert_uint_eq(f.n_asked, NODE_MACS_BURST + 10 * NODE_MACS_PER_S);
        node_macs_set_table(f.m, node_macs_table_new(v, 1));
        f.now_ms += 1000;
        f.n_asked = 0;
        send_due(&f);
        ck_assert_uint_eq(f.n_asked, 1);
        for (unsigned i = 1; i < 2 * NODE_MACS_OTHERS; i++)
                n_pending += find(&f, i)[0] == '?';
        ck_assert_uint_eq(n_pending, NODE_MACS_OTHERS + 1);
        f.now_ms += NODE_MACS_KEEP_MS;
        ck_assert_str_eq(find(&f, 60000), "?");
}

UNIT_MAIN();
