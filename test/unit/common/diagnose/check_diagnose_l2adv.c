/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for common/diagnose/layer2/l2adv.h: the reasons and messages for L2Advertisements and pools. */
#include "common/diagnose/layer2/l2adv.h"

#include <string.h>

#include "common/base/buf.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

/* The fixture has the pools "a" (tier: gold), "b" (tier: iron) and "c", and the nodes n1 (rack: 1) and n2. */
struct fixture {
        struct object *pools[3], *nodes[2], *l2advs[4];
        const struct object *pool_v[3], *node_v[2], *l2adv_v[4];
        struct diagnose_l2adv_input input;
};

static void fixture_init(struct fixture *s)
{
        static const char *const pools[][2] = { { "a", "'labels':{'tier':'gold'}" },
                { "b", "'labels':{'tier':'iron'}" }, { "c", "'labels':{}" } };
        static const char *const nodes[][2] = { { "n1", "'labels':{'rack':'1'}" }, { "n2", "'labels':{}" } };

        *s = (struct fixture){ .input = { .nodes_known = true } };
        for (size_t i = 0; i < 3; i++) {
                s->pools[i] = object_make(pool_decode,
                        &(struct object_text){
                                "lb", pools[i][0], 1, pools[i][1], "'addresses':['10.0.0.0/24']", nullptr });
                s->pool_v[i] = s->pools[i];
        }
        for (size_t i = 0; i < 2; i++) {
                s->nodes[i] = object_make(node_decode,
                        &(struct object_text){ nullptr, nodes[i][0], 1, nodes[i][1], nullptr, nullptr });
                s->node_v[i] = s->nodes[i];
        }
        s->input.pools = s->pool_v;
        s->input.n_pools = 3;
        s->input.nodes = s->node_v;
        s->input.n_nodes = 2;
        s->input.l2advs = s->l2adv_v;
}

static void add_l2adv(struct fixture *s, const char *spec)
{
        static const char *const names[] = { "ad1", "ad2", "ad3", "ad4" };
        size_t i = s->input.n_l2advs++;

        s->l2advs[i] =
                object_make(l2adv_decode, &(struct object_text){ "lb", names[i], 1, nullptr, spec, nullptr });
        s->l2adv_v[i] = s->l2advs[i];
}

static void fixture_fini(struct fixture *s)
{
        for (size_t i = 0; i < 3; i++)
                arena_free(s->pools[i]->arena);
        for (size_t i = 0; i < 2; i++)
                arena_free(s->nodes[i]->arena);
        for (size_t i = 0; i < s->input.n_l2advs; i++)
                arena_free(s->l2advs[i]->arena);
}

#define GOLD             "'ipAddressPoolSelectors':[{'matchLabels':{'tier':'gold'}}]"
#define NONE             "'ipAddressPoolSelectors':[{'matchLabels':{'tier':'none'}}]"
#define RACK1            "'nodeSelectors':[{'matchLabels':{'rack':'1'}}]"
#define NO_MATCHING_NODE "'nodeSelectors':[{'matchLabels':{'rack':'9'}}]"
#define BAD_SELECTOR "'nodeSelectors':[{'matchExpressions':[{'key':'a','operator':'Near','values':['b']}]}"
#define INVALID      "'interfaces':5"

enum { NO_POOLS = 1, NO_NODES = 2, NODES_UNKNOWN = 4 };

static const struct {
        const char *name, *spec;
        unsigned flags;
        const char *reason, *message, *covers;
} l2adv_cases[] = {
        { "empty: everything", nullptr, 0, "Effective", "announces the addresses of all pools", "abc" },
        { "by name", "'ipAddressPools':['b']", 0, "Effective", "announces the addresses of pools \"b\"",
                "b" },
        { "by label", GOLD, 0, "Effective", "announces the addresses of pools \"a\"", "a" },
        { "both: the union", GOLD ",'ipAddressPools':['c']", 0, "Effective",
                "announces the addresses of pools \"a\", \"c\"", "ac" },
        { "named and labelled: once", GOLD ",'ipAddressPools':['a']", 0, "Effective",
                "announces the addresses of pools \"a\"", "a" },
        { "labels that match nothing are not everything", NONE, 0, "NoPools",
                "no IPAddressPool is selected. Create the pool, or correct ipAddressPools or ipAddressPoolSelectors",
                "" },
        { "an empty selector matches all", "'ipAddressPoolSelectors':[{}]", 0, "Effective",
                "announces the addresses of pools \"a\", \"b\", \"c\"", "abc" },
        { "one unknown name", "'ipAddressPools':['b','zz']", 0, "UnknownPools",
                "IPAddressPool not found: \"zz\". Create the pool, or correct ipAddressPools", "b" },
        { "unknown names alone", "'ipAddressPools':['zz','yy']", 0, "NoPools",
                "no IPAddressPool is selected; IPAddressPool not found: \"zz\", \"yy\". Create the pool, or correct ipAddressPools or ipAddressPoolSelectors",
                "" },
        { "no pool at all", nullptr, NO_POOLS, "NoPools",
                "no IPAddressPool is selected. Create the pool, or correct ipAddressPools or ipAddressPoolSelectors",
                "" },
        { "some nodes", RACK1, 0, "Effective", "announces the addresses of all pools", "abc" },
        { "no node", NO_MATCHING_NODE, 0, "NoNodes",
                "no node is selected. Label a node to match, or correct nodeSelectors", "" },
        { "no node in the cluster", nullptr, NO_NODES, "NoNodes",
                "no node is selected. Label a node to match, or correct nodeSelectors", "" },
        { "nodes are not known", NO_MATCHING_NODE, NODES_UNKNOWN, "Effective",
                "announces the addresses of all pools", "abc" },
        { "all at once", NO_MATCHING_NODE ",'ipAddressPools':['zz']", 0, "NoPools",
                "no IPAddressPool is selected; no node is selected; IPAddressPool not found: \"zz\". Create the pool, or correct ipAddressPools or ipAddressPoolSelectors",
                "" },
        { "invalid", INVALID, 0, "InvalidSpec", "invalid and ignored: interfaces must be a list of strings",
                "" },
        { "a pool twice", "'ipAddressPools':['b','b']", 0, "InvalidSpec",
                "partly ignored: duplicate definition of ipAddressPools \"b\"", "b" },
        { "a wrong selector selects nothing", BAD_SELECTOR "]", 0, "InvalidSpec",
                "partly ignored: nodeSelectors[0]: matchExpressions[0]: unknown operator \"Near\"; use In, NotIn, Exists or DoesNotExist; no node is selected",
                "" },
        { "and leaves the others", BAD_SELECTOR ",{'matchLabels':{'rack':'1'}}]", 0, "InvalidSpec",
                "partly ignored: nodeSelectors[0]: matchExpressions[0]: unknown operator \"Near\"; use In, NotIn, Exists or DoesNotExist",
                "abc" },
        { "foreign text is made harmless", "'ipAddressPools':['b','\\u00e9\\u0001']", 0, "UnknownPools",
                "IPAddressPool not found: \"\?\?\?\". Create the pool, or correct ipAddressPools", "b" },
};

TEST(evaluates_l2advertisements, .rows = ARRAY_LEN(l2adv_cases))
{
        struct diagnose_l2adv_result v;
        struct fixture s;
        char covers[8] = "";
        size_t n = 0;

        fixture_init(&s);
        add_l2adv(&s, l2adv_cases[_i].spec);
        s.input.n_pools = l2adv_cases[_i].flags & NO_POOLS ? 0 : 3;
        s.input.n_nodes = l2adv_cases[_i].flags & (NO_NODES | NODES_UNKNOWN) ? 0 : 2;
        s.input.nodes_known = !(l2adv_cases[_i].flags & NODES_UNKNOWN);
        diagnose_l2adv(&v, &s.input, l2adv_of(s.l2advs[0]));
        ck_assert_msg(
                strcmp(v.reason, l2adv_cases[_i].reason) == 0, "%s: %s", l2adv_cases[_i].name, v.reason);
        ck_assert_msg(
                strcmp(v.message, l2adv_cases[_i].message) == 0, "%s: %s", l2adv_cases[_i].name, v.message);
        ck_assert(v.ok == (strcmp(v.reason, "Effective") == 0));
        for (size_t i = 0; i < s.input.n_pools; i++) {
                diagnose_l2adv_pool(&v, &s.input, pool_of(s.pools[i]));
                ck_assert(v.ok == (strcmp(v.reason, "Advertised") == 0));
                if (v.ok)
                        covers[n++] = s.pools[i]->name[0];
        }
        ck_assert_msg(strcmp(covers, l2adv_cases[_i].covers) == 0, "%s: %s", l2adv_cases[_i].name, covers);
        fixture_fini(&s);
}

#define NO_ETH7     "no selected node has a usable interface named \"eth7\""
#define FIX_IFACE   ". Correct spec.interfaces; `kubectl metallb speakers` lists the interfaces"
#define ETH7_8      "'interfaces':['eth7','eth8']"
#define IFACE(text) "'interfaces':['" text "']"

/* links gives the interface that n1 and n2 each report: a name, "" for none, "?" for an incomplete report, or
 * nullptr if the node is not known yet. */
static const struct {
        const char *name, *links[2], *spec, *reason, *message;
        bool is_advertised; /* Expected result for pool "a". */
} link_cases[] = {
        { "some node has it", { "eth0", "eth7" }, IFACE("eth7"), "Effective",
                "announces the addresses of all pools", true },
        { "none has it", { "eth0", "eth1" }, IFACE("eth7"), "UnknownInterfaces", NO_ETH7 FIX_IFACE, false },
        { "none of two", { "eth0", "eth1" }, ETH7_8, "UnknownInterfaces", NO_ETH7 ", \"eth8\"" FIX_IFACE,
                false },
        { "one of two", { "eth0", "eth8" }, ETH7_8, "UnknownInterfaces", NO_ETH7 FIX_IFACE, true },
        { "only a node that it does not select has it", { "eth0", "eth7" }, RACK1 "," IFACE("eth7"),
                "UnknownInterfaces", NO_ETH7 FIX_IFACE, false },
        { "one has not told", { "eth0", "?" }, IFACE("eth7"), "Effective",
                "announces the addresses of all pools", true },
        { "one has just come", { "eth0", nullptr }, IFACE("eth7"), "Effective",
                "announces the addresses of all pools", true },
        { "one has no speaker", { "eth0", "" }, IFACE("eth7"), "UnknownInterfaces", NO_ETH7 FIX_IFACE,
                false },
        { "none has a speaker", { "", "" }, IFACE("eth7"), "Effective",
                "announces the addresses of all pools", true },
};

TEST(detects_missing_interfaces, .rows = ARRAY_LEN(link_cases))
{
        static const char *const names[] = { "n1", "n2" };
        struct announced_node nodes[2];
        const char *links[2][1];
        struct announced_speakers speakers = { .nodes = nodes };
        struct diagnose_l2adv_result v;
        struct fixture s;

        fixture_init(&s);
        add_l2adv(&s, link_cases[_i].spec);
        for (size_t i = 0; i < 2 && link_cases[_i].links[i]; i++) {
                links[i][0] = link_cases[_i].links[i];
                nodes[speakers.n_nodes++] = (struct announced_node){ .name = names[i],
                        .ifaces_incomplete = strcmp(links[i][0], "?") == 0,
                        .ifaces = { links[i], links[i][0][0] != '\0' } };
        }
        s.input.speakers = &speakers;
        diagnose_l2adv(&v, &s.input, l2adv_of(s.l2advs[0]));
        ck_assert_msg(strcmp(v.reason, link_cases[_i].reason) == 0, "%s: %s", link_cases[_i].name, v.reason);
        ck_assert_str_eq(v.message, link_cases[_i].message);
        diagnose_l2adv_pool(&v, &s.input, pool_of(s.pools[0]));
        ck_assert_msg(v.ok == link_cases[_i].is_advertised, "%s: %s", link_cases[_i].name, v.message);
        ck_assert(v.ok || strstr(v.message, "; naming no existing interface: \"ad1\""));
        fixture_fini(&s);
}

static const struct {
        struct diagnose_l2adv_result before;
        const char *namespaces[2];
        bool ns_selectors, service_selectors;
        const char *reason, *message;
} unmatched_cases[] = {
        { { true, "Valid", "" }, {}, false, false, "Valid", "" },
        { { true, "Valid", "" }, { "a", "b" }, false, false, "Waiting",
                "these namespaces do not exist yet: \"a\", \"b\"" },
        { { true, "Valid", "" }, { "a" }, true, true, "Waiting",
                "these namespaces do not exist yet: \"a\"; no namespace matches its namespaceSelectors yet; no Service of "
                "type LoadBalancer matches its serviceSelectors yet" },
        { { true, "Effective", "announces it" }, {}, false, true, "Waiting",
                "announces it; no Service of type LoadBalancer matches its serviceSelectors yet" },
        { { false, "NoPools", "no IPAddressPool is selected" }, {}, true, false, "NoPools",
                "no IPAddressPool is selected; no namespace matches its namespaceSelectors yet" },
};

TEST(unmatched_selectors_are_not_errors, .rows = ARRAY_LEN(unmatched_cases))
{
        const char *names[] = { unmatched_cases[_i].namespaces[0], unmatched_cases[_i].namespaces[1] };
        const struct diagnose_l2adv_unmatched unmatched = { .namespaces = { names,
                                                                    (size_t)!!names[0] + !!names[1] },
                .ns_selectors = unmatched_cases[_i].ns_selectors,
                .service_selectors = unmatched_cases[_i].service_selectors };
        struct diagnose_l2adv_result v = unmatched_cases[_i].before;

        diagnose_l2adv_add_unmatched(&v, &unmatched);
        ck_assert(v.ok == unmatched_cases[_i].before.ok);
        ck_assert_str_eq(v.reason, unmatched_cases[_i].reason);
        ck_assert_str_eq(v.message, unmatched_cases[_i].message);
}

#define UNREADABLE "{'matchExpressions':[{'key':'app','operator':'in','values':['x']}]}"

static const struct {
        const char *name, *specs[4];
        const char *message; /* Expected message for pool "a". */
} pool_cases[] = {
        { "nothing there", {},
                "no valid L2Advertisement selects this pool, so its IPs are not announced. Create or correct an L2Advertisement in the pool's namespace" },
        { "others only", { "'ipAddressPools':['b']" },
                "no valid L2Advertisement selects this pool, so its IPs are not announced. Create or correct an L2Advertisement in the pool's namespace, or set autoAssign: false if Services should use another pool" },
        { "one", { GOLD }, "by L2Advertisements \"ad1\"" },
        { "two of four", { GOLD, "'ipAddressPools':['b']", RACK1, NO_MATCHING_NODE },
                "by L2Advertisements \"ad1\", \"ad3\"" },
        { "only broken ones",
                { NO_MATCHING_NODE, INVALID, "'ipAddressPools':['b']", GOLD "," NO_MATCHING_NODE },
                "no valid L2Advertisement selects this pool, so its IPs are not announced; invalid: \"ad2\"; selecting no node: \"ad1\", \"ad4\". Create or correct an L2Advertisement in the pool's namespace" },
        { "one for no Service that can be read", { "'serviceSelectors':[" UNREADABLE "]" },
                "no valid L2Advertisement selects this pool, so its IPs are not announced; invalid: \"ad1\". Create or correct an L2Advertisement in the pool's namespace" },
        { "one for some that can", { "'serviceSelectors':[" UNREADABLE ",{'matchLabels':{'app':'x'}}]" },
                "by L2Advertisements \"ad1\"" },
};

TEST(reports_whether_pool_is_advertised, .rows = ARRAY_LEN(pool_cases))
{
        struct diagnose_l2adv_result v;
        struct fixture s;

        fixture_init(&s);
        for (size_t i = 0; i < 4 && pool_cases[_i].specs[i]; i++)
                add_l2adv(&s, pool_cases[_i].specs[i]);
        diagnose_l2adv_pool(&v, &s.input, pool_of(s.pools[0]));
        ck_assert_msg(
                strcmp(v.message, pool_cases[_i].message) == 0, "%s: %s", pool_cases[_i].name, v.message);
        fixture_fini(&s);
}

TEST(long_name_lists_are_truncated)
{
        CLEANUP(buf_fini) struct buf spec = {};
        struct diagnose_l2adv_result v;
        struct fixture s;

        fixture_init(&s);
        buf_adds(&spec, "'ipAddressPools':['b'");
        for (int i = 0; i < 40; i++)
                buf_addf(&spec, ",'p%03d-%0240d'", i, i);
        buf_adds(&spec, "]");
        add_l2adv(&s, buf_str(&spec));
        diagnose_l2adv(&v, &s.input, l2adv_of(s.l2advs[0]));
        ck_assert_str_eq(v.reason, "UnknownPools");
        ck_assert_uint_lt(strlen(v.message), DIAGNOSE_L2ADV_TEXT_MAX - 1);
        ck_assert_ptr_nonnull(strstr(v.message, "IPAddressPool not found: \"p000-"));
        ck_assert_ptr_nonnull(strstr(v.message, " and 32 more"));
        fixture_fini(&s);
}

UNIT_MAIN();
