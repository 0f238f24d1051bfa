/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the resolved BGP configuration, the decision for one IP, and the modes. The cluster has the nodes a and b, with
 * their name in the label "is", and the pool "main". */
#include <errno.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/bgp/decide.h"
#include "common/bgp/internal.h"
#include "common/bgp/mode.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define PEER                 "'myASN':1,'peerASN':2,'peerAddress':'192.0.2.1'"
#define SELECT(field, value) "'" field "Selectors':[{'matchLabels':{'is':'" value "'}}]"
#define ALIAS(name, value)   "'communities':[{'name':'" name "','value':'" value "'}]"
#define GONE                 "'communities':['gone']"
constexpr int OBJECTS_MAX = 80;

static struct {
        struct object *objects[BGPCONF_N_KINDS][OBJECTS_MAX], *pool, *secret;
        struct bgpconf_input in;
        struct inventory *inventory;
        struct bgpconf *conf;
        int clock, secret_code;
        const char *unread_peers; /* The names of the peers whose Secrets are not read, or nullptr. */
        struct buf text;
} f;

static int find_secret(void *, const struct bgppeer *peer, const struct bgppeer_secret **ret)
{
        const bool is_for_other_nodes = f.unread_peers && strstr(f.unread_peers, peer->meta.name);

        if (is_for_other_nodes)
                return 0;
        if (f.secret_code == 0)
                *ret = bgppeer_secret_of(f.secret);
        return f.secret_code;
}

static void rebuild(void)
{
        struct bgpconf *previous = f.conf;

        inventory_build(f.inventory);
        f.conf = bgpconf_new(&f.in, previous);
        bgpconf_unref(previous);
}

static void restart(void)
{
        f.conf = bgpconf_unref(f.conf);
        rebuild();
}

/* Removes an object without a rebuild. Returns its creation time, or the current time if there is none. */
static int64_t drop(enum bgpconf_kind kind, const char *name)
{
        for (size_t i = 0; i < f.in.lists[kind].n; i++) {
                int64_t created_s = f.objects[kind][i]->created_s;

                if (strcmp(f.objects[kind][i]->name, name) != 0)
                        continue;
                object_free(f.objects[kind][i]);
                f.objects[kind][i] = f.objects[kind][--f.in.lists[kind].n];
                return created_s;
        }
        return f.clock;
}

static struct object *put(enum bgpconf_kind kind, const char *name, const char *spec)
{
        static const object_decode_fn decoders[] = { community_decode, bfdprofile_decode, bgpadv_decode,
                bgppeer_decode_with_password };
        const int64_t created_s = drop(kind, name);
        struct object *o;
        char meta[128];

        f.clock++;
        (void)snprintf(meta, sizeof(meta), "'uid':'%d','generation':%d,'resourceVersion':'%d'",
                (int)created_s, f.clock, f.clock);
        o = object_make(decoders[kind], &(struct object_text){ "lb", name, created_s, meta, spec, nullptr });
        f.objects[kind][f.in.lists[kind].n++] = o;
        rebuild();
        return o;
}

static void set_pool(const char *addresses)
{
        CLEANUP(object_freep) struct object *old = f.pool;

        f.pool = object_from(pool_decode,
                "{'metadata':{'name':'main','labels':{'is':'main'}},'spec':{'addresses':[%s]}}", addresses);
        inventory_update_pool(f.inventory, old, f.pool, 0);
        rebuild();
}

static void set_node(const char *name)
{
        CLEANUP(object_freep)
        struct object *o =
                object_from(node_decode, "{'metadata':{'name':'%s','labels':{'is':'%s'}}}", name, name);

        inventory_update_node(f.inventory, nullptr, o, 0);
}

static void set_secret(const char *data)
{
        object_free(f.secret);
        f.secret = object_from(bgppeer_secret_decode,
                "{'metadata':{'name':'s'},'type':'kubernetes.io/basic-auth','data':{%s}}", data);
        f.secret_code = 0;
        rebuild();
}

static void setup(void)
{
        memset(&f, 0, sizeof(f));
        f.inventory = inventory_new("", false, 0);
        f.in = (struct bgpconf_input){ .inventory = inventory_tables(f.inventory),
                .find_secret = find_secret };
        for (size_t k = 0; k < BGPCONF_N_KINDS; k++)
                f.in.lists[k].v = (const struct object *const *)f.objects[k];
        set_node("a");
        set_node("b");
        set_pool("'10.0.0.0/24'");
}

static void teardown(void)
{
        for (size_t k = 0; k < BGPCONF_N_KINDS; k++)
                for (size_t i = 0; i < f.in.lists[k].n; i++)
                        object_free(f.objects[k][i]);
        bgpconf_unref(f.conf);
        inventory_free(f.inventory);
        object_free(f.pool);
        object_free(f.secret);
        buf_fini(&f.text);
}

static const struct bgpconf_entry *expect(
        enum bgpconf_kind kind, const char *name, enum bgpconf_state state, const char *error)
{
        const struct bgpconf_entry *e = bgpconf_find(f.conf, kind, name);

        ck_assert_ptr_nonnull(e);
        ck_assert_msg(error ? e->error && strstr(e->error, error) : !e->error, "%s: %s", name,
                e->error ? e->error : "valid");
        ck_assert_int_eq(e->state, state);
        return e;
}

static const struct bgpconf_entry *valid(enum bgpconf_kind kind, const char *name)
{
        return expect(kind, name, BGPCONF_VALID, nullptr);
}

enum { LOCAL = 1, NONE_HERE = 2, NONE_ANYWHERE = 4, UNAVAILABLE = 8, EXCLUDED = 16, NO_POOL = 32 };

/* Returns the routes of node a for the Service "web" as "advertisement=prefix;", or the reason why there are none. */
static const char *decide(const char *ip, unsigned flags)
{
        const struct service service = { .meta.labels = { .v = &(struct kv){ "is", "web" }, .n = 1 },
                .local_policy = flags & LOCAL };
        struct bgpconf_claim claim = { .service = &service,
                .pool = flags & NO_POOL ? nullptr : pool_of(f.pool),
                .any_endpoint = !(flags & NONE_ANYWHERE),
                .local_endpoint = !(flags & NONE_HERE) };
        struct inventory_node a = *f.in.inventory->nodes[0];
        CLEANUP(bgpconf_node_fini) struct bgpconf_node node = {};
        struct bgpconf_route routes[OBJECTS_MAX];
        enum bgpconf_reason reason;
        char text[IP_TEXT_MAX];
        size_t n;

        a.network_unavailable = flags & UNAVAILABLE;
        a.excluded = flags & EXCLUDED;
        bgpconf_node_init(&node, f.conf, &a, nullptr);
        ck_assert_int_eq(ip_parse(&claim.ip, ip), 0);
        reason = bgpconf_decide(&node, &claim, routes, &n);
        buf_reset(&f.text);
        for (size_t i = 0; i < n; i++)
                buf_addf(&f.text, "%s=%s/%u;", routes[i].adv->latest->name,
                        ip_format(&routes[i].prefix.ip, text), routes[i].prefix.len);
        return n > 0 ? buf_str(&f.text) : bgpconf_reason_name(reason);
}

/* ---- the decision ---- */

#define HOST "x=10.0.0.77/32;"

static const struct {
        const char *spec;
        unsigned flags;
        const char *want;
} decisions[] = {
        { "", NONE_HERE, HOST },
        { "", LOCAL, HOST },
        { "'aggregationLength':26", 0, "x=10.0.0.64/26;" },
        { "'ipAddressPools':['main']," SELECT("ipAddressPool", "other"), 0, HOST },
        { "'ipAddressPools':['other']," SELECT("ipAddressPool", "main"), 0, HOST },
        { SELECT("node", "a") "," SELECT("service", "web"), 0, HOST },
        { "", NO_POOL, "ipNotAllowed" },
        { "'ipAddressPools':['other']", 0, "notOwner" },
        { "'localPref':-1", 0, "notOwner" },
        { SELECT("node", "b") "," SELECT("service", "db"), 0, "notOwner" },
        { SELECT("service", "db"), UNAVAILABLE, "noMatchingAdvertisement" },
        { "", UNAVAILABLE | EXCLUDED, "nodeNetworkUnavailable" },
        { "", EXCLUDED | NONE_ANYWHERE, "nodeLabeledExcludeBalancers" },
        { "", LOCAL | NONE_HERE | NONE_ANYWHERE, "noLocalEndpoints" },
        { "", LOCAL | NONE_HERE, "noLocalEndpoints" },
        { "", NONE_HERE | NONE_ANYWHERE, "noEndpoints" },
};

TEST(first_reason_decides, .rows = ARRAY_LEN(decisions))
{
        put(BGPCONF_ADVS, "x", decisions[_i].spec);
        ck_assert_str_eq(decide("10.0.0.77", decisions[_i].flags), decisions[_i].want);
}

TEST(only_an_advertisement_in_effect_marks_its_pools)
{
        put(BGPCONF_ADVS, "x", "'aggregationLength':8");
        put(BGPCONF_ADVS, "y", "'ipAddressPools':['other']");
        ck_assert(!f.conf->advertised[0]);
        put(BGPCONF_ADVS, "z", "");
        ck_assert(f.conf->advertised[0]);
}

TEST(recreated_object_is_another_version)
{
        const uint32_t generation = put(BGPCONF_ADVS, "x", "")->generation;

        drop(BGPCONF_ADVS, "x");
        put(BGPCONF_ADVS, "x", GONE)->generation = generation;
        rebuild();
        ck_assert(!bgpconf_is_in_effect(bgpconf_find(f.conf, BGPCONF_ADVS, "x")));
}

/* ---- deletions ---- */

static void advance(uint64_t ms)
{
        f.in.delays_deletions = true;
        f.in.now_ms += ms;
        rebuild();
}

TEST(deletion_takes_effect_after_a_delay)
{
        put(BGPCONF_PEERS, "p", PEER ",'password':'one'");
        put(BGPCONF_PEERS, "bad", "");
        put(BGPCONF_PEERS, "stays", "'myASN':1,'peerASN':2,'peerAddress':'192.0.2.2'");
        put(BGPCONF_ADVS, "x", "");
        put(BGPCONF_ADVS, "y", "");
        drop(BGPCONF_PEERS, "p");
        drop(BGPCONF_PEERS, "bad");
        drop(BGPCONF_ADVS, "x");
        advance(1000);
        advance(BGPCONF_DELETION_DELAY_MS - 1);
        ck_assert_uint_eq(f.conf->deadline_ms, 1000 + BGPCONF_DELETION_DELAY_MS);
        ck_assert_str_eq(valid(BGPCONF_PEERS, "p")->peer.password, "one");
        expect(BGPCONF_PEERS, "bad", BGPCONF_INVALID, "neither");
        ck_assert_str_eq(decide("10.0.0.77", 0), HOST "y=10.0.0.77/32;");
        advance(1);
        ck_assert(f.conf->lists[BGPCONF_PEERS].n == 1 && f.conf->deadline_ms == UINT64_MAX);
        ck_assert_str_eq(decide("10.0.0.77", 0), "y=10.0.0.77/32;");
}

/* In case 1, a further peer for the router is unusable. */
TEST(renamed_peer_stays_only_for_the_usual_delay, .rows = 2)
{
        advance(1000);
        put(BGPCONF_PEERS, "old", PEER);
        drop(BGPCONF_PEERS, "old");
        put(BGPCONF_PEERS, "new", PEER);
        if (_i == 1)
                put(BGPCONF_PEERS, "unusable", PEER ",'bfdProfile':'b'");
        ck_assert(valid(BGPCONF_PEERS, "old")->active && !valid(BGPCONF_PEERS, "new")->warning);
        advance(BGPCONF_DELETION_DELAY_MS);
        ck_assert_ptr_null(bgpconf_find(f.conf, BGPCONF_PEERS, "old"));
}

TEST(renamed_peer_stays_while_its_successor_is_unusable, .rows = 2)
{
        advance(1000);
        put(BGPCONF_PEERS, "old", PEER);
        put(BGPCONF_PEERS, "new", PEER ",'bfdProfile':'b'");
        drop(BGPCONF_PEERS, "old");
        advance(0);
        advance(60000);
        ck_assert(valid(BGPCONF_PEERS, "old")->active && f.conf->deadline_ms == UINT64_MAX);
        if (_i == 0) {
                put(BGPCONF_PROFILES, "b", "");
        } else {
                drop(BGPCONF_PEERS, "new");
                advance(0);
        }
        valid(BGPCONF_PEERS, "old");
        advance(BGPCONF_DELETION_DELAY_MS);
        ck_assert_ptr_null(bgpconf_find(f.conf, BGPCONF_PEERS, "old"));
}

TEST(deleted_advertisement_causes_no_conflict, .rows = 3)
{
        static const char *const specs[] = { "'localPref':5", "'localPref':5," SELECT("service", "web") };

        advance(1000);
        put(BGPCONF_ADVS, "m", "");
        drop(BGPCONF_ADVS, "m");
        put(BGPCONF_ADVS, _i == 2 ? "a" : "z", specs[_i > 0]);
        ck_assert_str_eq(decide("10.0.0.77", 0),
                _i == 2 ? "a=10.0.0.77/32;m=10.0.0.77/32;" : "m=10.0.0.77/32;z=10.0.0.77/32;");
}

/* ---- aggregation ---- */

TEST(aggregate_fits_if_the_range_has_a_whole_prefix)
{
        const struct bgpadv adv = { .length4 = 30 };

        for (uint8_t first = 0; first < 16; first++)
                for (uint8_t last = first; last < 16; last++) {
                        const struct ip_range range = { { IP_V4, { 10, 0, 0, first } },
                                { IP_V4, { 10, 0, 0, last } } };

                        ck_assert_int_eq(
                                bgpconf_aggregate_fits(&adv, &range), (first + 3) / 4 * 4 + 3 <= last);
                }
}

TEST(each_family_has_its_own_length)
{
        set_pool("'10.0.0.0/24','fc00::/64'");
        put(BGPCONF_ADVS, "x", "'aggregationLengthV6':64");
        put(BGPCONF_ADVS, "y", "'aggregationLength':24");
        put(BGPCONF_ADVS, "z", "'aggregationLengthV6':63");
        expect(BGPCONF_ADVS, "z", BGPCONF_INVALID, "increase aggregationLengthV6");
        put(BGPCONF_ADVS, "z", "'aggregationLength':23");
        ck_assert(!strstr(
                expect(BGPCONF_ADVS, "z", BGPCONF_INVALID, "increase aggregationLength")->error, "V6"));
        ck_assert_str_eq(decide("fc00::5", 0), "x=fc00::/64;y=fc00::5/128;");
}

static const struct {
        const char *spec, *advice;
} aggregation_advice[] = {
        { "'aggregationLength':24", "; set ipAddressPools, or increase aggregationLength" },
        { "'aggregationLength':24,'ipAddressPools':['main']", "; increase aggregationLength" },
        { "'aggregationLength':24,'ipAddressPoolSelectors':[{'matchLabels':{'is':'main'}}]",
                "; increase aggregationLength" },
};

/* An advertisement that names no pool also selects those that are created later. */
TEST(advice_for_a_small_pool_names_the_selection, .rows = ARRAY_LEN(aggregation_advice))
{
        set_pool("'10.0.0.1/32'");
        put(BGPCONF_ADVS, "x", aggregation_advice[_i].spec);
        expect(BGPCONF_ADVS, "x", BGPCONF_INVALID, aggregation_advice[_i].advice);
}

TEST(last_good_version_keeps_its_aggregate_but_gets_no_oversized_one)
{
        put(BGPCONF_ADVS, "x", "'aggregationLength':24");
        set_pool("'10.0.0.0/28','10.0.1.0/28','10.0.2.0/24'");
        rebuild();
        expect(BGPCONF_ADVS, "x", BGPCONF_INVALID, "10.0.0.0/28 (IPAddressPool main)");
        ck_assert_str_eq(decide("10.0.0.1", 0), "x=10.0.0.0/24;");
        ck_assert_str_eq(decide("10.0.1.1", 0), "notOwner");
        ck_assert_str_eq(decide("10.0.2.1", 0), "x=10.0.2.0/24;");
}

TEST(invalid_pool_invalidates_no_advertisement)
{
        set_pool("'typo','10.0.0.0/28'");
        put(BGPCONF_ADVS, "x", "'aggregationLength':24");
        put(BGPCONF_ADVS, "y", "");
        valid(BGPCONF_ADVS, "x");
        ck_assert_str_eq(decide("10.0.5.1", 0), "y=10.0.5.1/32;");
}

/* ---- local preferences ---- */

#define PREF "'localPref':5,"

static const struct {
        const char *older, *newer;
        bool conflict;
} pairs[] = {
        { "'localPref':5", "", true },
        { "'localPref':5", "'localPref':5", false },
        { PREF "'aggregationLength':24", "", false },
        { PREF "'aggregationLengthV6':64", "", true },
        { PREF "'ipAddressPools':['other']", "", false },
        { "", PREF "'ipAddressPools':['other']", false },
        { PREF "'peers':['p']", "'peers':['q']", false },
        { PREF "'peers':['p']", "'peers':['q','p']", true },
        { PREF "'peers':['p']", "", true },
        { "", PREF "'peers':['p']", true },
        { PREF SELECT("node", "a"), SELECT("node", "b"), false },
        { PREF SELECT("node", "b"), "", true },
        { PREF SELECT("node", "c"), "", false },
        { PREF SELECT("service", "web"), "", false },
        { "", PREF SELECT("service", "web"), false },
};

static const struct {
        const char *older, *advice;
} conflict_advice[] = {
        { PREF "'aggregationLength':24", "; give them a different aggregationLengthV6, or one localPref" },
        { PREF "'aggregationLengthV6':64", "; give them a different aggregationLength, or one localPref" },
        { "'localPref':5", "; use one localPref, or different pools, nodes or peers" },
};

TEST(advice_for_a_conflict_names_the_length_that_is_equal, .rows = ARRAY_LEN(conflict_advice))
{
        set_pool("'10.0.0.0/24','fc00::/64'");
        put(BGPCONF_ADVS, "older", conflict_advice[_i].older);
        put(BGPCONF_ADVS, "newer", "");
        expect(BGPCONF_ADVS, "newer", BGPCONF_INVALID, conflict_advice[_i].advice);
}

TEST(newer_advertisement_loses_a_conflict, .rows = ARRAY_LEN(pairs))
{
        put(BGPCONF_ADVS, "older", pairs[_i].older);
        put(BGPCONF_ADVS, "newer", pairs[_i].newer);
        for (int i = 0; i < 2; i++, restart()) {
                valid(BGPCONF_ADVS, "older");
                if (pairs[_i].conflict)
                        ck_assert(!expect(BGPCONF_ADVS, "newer", BGPCONF_INVALID, "older sets")->active);
                else
                        valid(BGPCONF_ADVS, "newer");
        }
}

TEST(order_of_writes_decides_within_one_second)
{
        put(BGPCONF_ADVS, "z", "")->created_s = 9;
        put(BGPCONF_ADVS, "a", "'localPref':5")->created_s = 9;
        restart();
        valid(BGPCONF_ADVS, "z");
}

static const struct {
        int64_t created_s[2];
        const char *versions[2];
        const char *winner;
} ages[] = {
        { { 1, 2 }, { "9", "8" }, "x" },
        { { 2, 1 }, { "8", "9" }, "y" },
        { { 1, 1 }, { "8", "9" }, "x" },
        { { 1, 1 }, { "9", "8" }, "y" },
        { { 1, 1 }, { "8", "8" }, "x" },
};

TEST(creation_time_comes_before_the_version_and_the_name, .rows = ARRAY_LEN(ages))
{
        struct object *objects[] = { put(BGPCONF_ADVS, "x", ""), put(BGPCONF_ADVS, "y", "'localPref':5") };

        for (size_t i = 0; i < ARRAY_LEN(objects); i++) {
                objects[i]->created_s = ages[_i].created_s[i];
                objects[i]->resource_version = ages[_i].versions[i];
        }
        restart();
        valid(BGPCONF_ADVS, ages[_i].winner);
}

TEST(objects_that_select_all_nodes_conflict_without_any_node, .rows = 3)
{
        struct inventory_tables no_nodes = *f.in.inventory;

        no_nodes.n_nodes = 0;
        put(BGPCONF_ADVS, "older", _i == 1 ? SELECT("node", "a") : "");
        put(BGPCONF_ADVS, "newer", _i == 2 ? PREF SELECT("node", "a") : "'localPref':5");
        f.in.inventory = &no_nodes;
        restart();
        ck_assert_int_eq(bgpconf_find(f.conf, BGPCONF_ADVS, "newer")->error != nullptr, _i == 0);
}

TEST(edit_that_causes_a_conflict_waits_for_the_other_object)
{
        put(BGPCONF_ADVS, "x", "");
        put(BGPCONF_ADVS, "y", "");
        put(BGPCONF_ADVS, "x", "'localPref':5");
        rebuild();
        valid(BGPCONF_ADVS, "y");
        ck_assert_uint_eq(
                bgpadv_of(expect(BGPCONF_ADVS, "x", BGPCONF_INVALID, "y sets 0")->active)->local_pref, 0);
        put(BGPCONF_ADVS, "y", "'localPref':5");
        valid(BGPCONF_ADVS, "x");
        valid(BGPCONF_ADVS, "y");
}

TEST(invalid_object_does_not_block_the_edit_of_a_valid_one)
{
        put(BGPCONF_ADVS, "x", "");
        put(BGPCONF_ADVS, "y", PREF "'aggregationLength':24");
        set_pool("'10.0.0.0/24','fc00::/64'");
        put(BGPCONF_ADVS, "x", "'communities':['1:1']");
        valid(BGPCONF_ADVS, "x");
}

TEST(last_good_version_makes_no_advertisement_invalid)
{
        put(BGPCONF_ADVS, "x", "");
        put(BGPCONF_ADVS, "x", "'localPref':-1");
        put(BGPCONF_ADVS, "y", "'localPref':5");
        valid(BGPCONF_ADVS, "y");
        put(BGPCONF_ADVS, "y", PREF SELECT("service", "web"));
        ck_assert_str_eq(decide("10.0.0.77", 0), HOST "y=10.0.0.77/32;");
}

TEST(speaker_sees_only_the_conflicts_on_its_node, .rows = 4)
{
        struct inventory_tables on_node = *f.in.inventory;

        on_node.self_index = _i % 2;
        f.in.inventory = &on_node;
        put(BGPCONF_ADVS, "older", _i < 2 ? SELECT("node", "b") : "");
        put(BGPCONF_ADVS, "newer", _i < 2 ? "'localPref':5" : PREF SELECT("node", "b"));
        ck_assert_int_eq(bgpconf_find(f.conf, BGPCONF_ADVS, "newer")->error != nullptr, _i % 2);
}

TEST(conflict_through_a_pool_withdraws_nothing)
{
        put(BGPCONF_ADVS, "x", "");
        put(BGPCONF_ADVS, "y", PREF "'aggregationLength':24");
        set_pool("'10.0.0.0/24','fc00::/64'");
        expect(BGPCONF_ADVS, "y", BGPCONF_INVALID, "x sets 0");
        ck_assert_str_eq(decide("10.0.0.77", 0), HOST "y=10.0.0.0/24;");
}

TEST(conflict_through_a_service_withdraws_it)
{
        put(BGPCONF_ADVS, "x", "");
        put(BGPCONF_ADVS, "y", SELECT("service", "web"));
        ck_assert_str_eq(decide("10.0.0.77", 0), HOST "y=10.0.0.77/32;");
        put(BGPCONF_ADVS, "y", PREF SELECT("service", "web"));
        ck_assert_str_eq(decide("10.0.0.77", UNAVAILABLE), "conflictingAdvertisements");
}

/* ---- communities ---- */

TEST(communities_are_resolved_and_sorted)
{
        const struct bgpconf_entry *e;

        put(BGPCONF_COMMUNITIES, "c", ALIAS("9:9", "1:2"));
        put(BGPCONF_ADVS, "x", "'communities':['large:0:2:4','large:0:2:3','65535:65281','9:9','1:2']");
        e = valid(BGPCONF_ADVS, "x");
        ck_assert_uint_eq(e->adv.n_communities, 4);
        ck_assert_uint_eq(e->adv.communities[0].parts[0], 0x10002);
        ck_assert_uint_eq(e->adv.communities[1].parts[0], 0xffffff01);
        ck_assert(e->adv.communities[2].is_large && e->adv.communities[2].parts[2] == 3);
}

TEST(communities_are_limited, .first_row = 63, .rows = 65)
{
        buf_adds(&f.text, "'communities':['0:0'");
        for (int i = 1; i < _i; i++)
                buf_addf(&f.text, ",'0:%d'", i);
        buf_addc(&f.text, ']');
        put(BGPCONF_ADVS, "x", buf_str(&f.text));
        expect(BGPCONF_ADVS, "x", _i == 63 ? BGPCONF_VALID : BGPCONF_INVALID,
                _i == 63 ? nullptr : "the limit is 63");
}

TEST(advertisement_outlives_its_alias)
{
        put(BGPCONF_ADVS, "x", "'communities':['local']");
        ck_assert(!expect(BGPCONF_ADVS, "x", BGPCONF_UNRESOLVED, "\"local\"")->active);
        put(BGPCONF_COMMUNITIES, "c", ALIAS("local", "0:1"));
        put(BGPCONF_COMMUNITIES, "c", ALIAS("local", "typo"));
        put(BGPCONF_COMMUNITIES, "b", ALIAS("local", "0:2"));
        expect(BGPCONF_COMMUNITIES, "b", BGPCONF_INVALID, "Community c defines too");
        ck_assert_uint_eq(valid(BGPCONF_ADVS, "x")->adv.communities[0].parts[0], 1);
        drop(BGPCONF_COMMUNITIES, "b");
        drop(BGPCONF_COMMUNITIES, "c");
        rebuild();
        rebuild();
        ck_assert_uint_eq(
                expect(BGPCONF_ADVS, "x", BGPCONF_UNRESOLVED, "alias")->adv.communities[0].parts[0], 1);
}

TEST(references_to_an_unknown_list_count_as_valid)
{
        f.in.lists[BGPCONF_COMMUNITIES].is_unknown = f.in.lists[BGPCONF_PROFILES].is_unknown = true;
        f.in.find_secret = nullptr;
        put(BGPCONF_ADVS, "x", GONE);
        put(BGPCONF_PEERS, "p", PEER ",'bfdProfile':'b','passwordSecret':{'name':'s'}");
        ck_assert_uint_eq(valid(BGPCONF_ADVS, "x")->adv.n_communities, 0);
        valid(BGPCONF_PEERS, "p");
}

TEST(missing_alias_hides_no_other_error)
{
        put(BGPCONF_ADVS, "x", "'communities':['a','1:x','b']");
        expect(BGPCONF_ADVS, "x", BGPCONF_INVALID, "1:x");
}

/* ---- peers ---- */

TEST(peer_follows_and_outlives_its_secret)
{
        f.secret_code = -EAGAIN;
        put(BGPCONF_PEERS, "p", PEER ",'passwordSecret':{'name':'s'}");
        ck_assert(!expect(BGPCONF_PEERS, "p", BGPCONF_PENDING, nullptr)->active);
        set_secret("'password':'b25l'");
        ck_assert_str_eq(valid(BGPCONF_PEERS, "p")->peer.password, "one");
        set_secret("'password':'dHdv'");
        set_secret("");
        expect(BGPCONF_PEERS, "p", BGPCONF_UNRESOLVED, "Secret s has no key");
        f.secret_code = ERR_DENIED;
        rebuild();
        expect(BGPCONF_PEERS, "p", BGPCONF_UNRESOLVED, "RBAC");
        f.secret_code = ERR_MISSING;
        rebuild();
        ck_assert_str_eq(
                expect(BGPCONF_PEERS, "p", BGPCONF_UNRESOLVED, "does not exist")->peer.password, "two");
}

TEST(newly_selected_node_does_not_connect_without_the_password)
{
        put(BGPCONF_PEERS, "p", PEER ",'passwordSecret':{'name':'s'}");
        valid(BGPCONF_PEERS, "p");
        f.secret_code = -EAGAIN;
        rebuild();
        ck_assert(!expect(BGPCONF_PEERS, "p", BGPCONF_PENDING, nullptr)->active);
}

TEST(peer_outlives_its_profile)
{
        put(BGPCONF_PROFILES, "b", "'receiveInterval':9");
        put(BGPCONF_PEERS, "p", PEER ",'bfdProfile':'b'");
        ck_assert(!expect(BGPCONF_PEERS, "p", BGPCONF_UNRESOLVED, "b is invalid")->active);
        put(BGPCONF_PROFILES, "b", "'receiveInterval':10");
        drop(BGPCONF_PROFILES, "b");
        rebuild();
        ck_assert_uint_eq(
                expect(BGPCONF_PEERS, "p", BGPCONF_UNRESOLVED, "does not exist")->peer.bfd->receive_ms, 10);
}

TEST(recreated_object_keeps_the_last_good_version)
{
        put(BGPCONF_PEERS, "p", PEER ",'password':'one'");
        put(BGPCONF_PEERS, "p", "");
        ck_assert_str_eq(expect(BGPCONF_PEERS, "p", BGPCONF_INVALID, "neither")->peer.password, "one");
        drop(BGPCONF_PEERS, "p");
        put(BGPCONF_PEERS, "p", "");
        ck_assert(expect(BGPCONF_PEERS, "p", BGPCONF_INVALID, "neither")->active);
        drop(BGPCONF_PEERS, "p");
        rebuild();
        put(BGPCONF_PEERS, "p", "");
        ck_assert(!expect(BGPCONF_PEERS, "p", BGPCONF_INVALID, "neither")->active);
}

static const char *const second_peers[] = { PEER, PEER ",'vrf':'red'", PEER ",'peerPort':1",
        PEER ",'sourceAddress':'192.0.2.9'", PEER "," SELECT("node", "b"),
        "'myASN':7,'peerASN':2,'peerAddress':'192.0.2.2','routerID':'1.1.1.1'" };

TEST(only_a_duplicate_session_gets_a_warning, .rows = ARRAY_LEN(second_peers))
{
        put(BGPCONF_PEERS, "p", PEER ",'ebgpMultiHop':true," SELECT("node", "a"));
        put(BGPCONF_PEERS, "q", second_peers[_i]);
        ck_assert_int_eq(valid(BGPCONF_PEERS, "q")->warning != nullptr, _i == 0);
}

static const char *const twins[] = { PEER ",'holdTime':'9s'", PEER ",'localASN':7", PEER ",'password':'a'",
        PEER ",'dualStackAddressFamily':true", "'myASN':7,'peerASN':2,'peerAddress':'192.0.2.1'",
        "'myASN':1,'peerASN':7,'peerAddress':'192.0.2.1'" };

TEST(peers_that_share_a_session_get_no_warning, .rows = ARRAY_LEN(twins))
{
        put(BGPCONF_PEERS, "p", PEER);
        put(BGPCONF_PEERS, "q", twins[_i]);
        ck_assert_int_eq(valid(BGPCONF_PEERS, "q")->warning == nullptr, _i == 0);
}

TEST(peers_that_differ_in_bfd_or_dynamic_asn_get_a_warning, .rows = 2)
{
        put(BGPCONF_PROFILES, "b", "");
        put(BGPCONF_PEERS, "p", _i ? PEER : "'myASN':1,'dynamicASN':'internal','interface':'a'");
        put(BGPCONF_PEERS, "q",
                _i ? PEER ",'bfdProfile':'b'" : "'myASN':1,'dynamicASN':'external','interface':'a'");
        ck_assert_ptr_nonnull(valid(BGPCONF_PEERS, "q")->warning);
}

#define INLINE(password)  PEER ",'password':'" password "'"
#define FROM_SECRET(name) PEER ",'passwordSecret':{'name':'" name "'}"

static const struct {
        const char *p, *q;
        bool reads_secrets, warns; /* Every Secret has the password "a". */
} passwords[] = {
        { INLINE("a"), INLINE("b"), true, true },
        { INLINE("ab"), INLINE("a"), true, true },
        { INLINE("a"), PEER, true, true },
        { INLINE("a"), INLINE("a"), true, false },
        { INLINE("b"), FROM_SECRET("s"), true, true },
        { INLINE("a"), FROM_SECRET("s"), true, false },
        { FROM_SECRET("s"), FROM_SECRET("t"), true, false },
        { FROM_SECRET("s"), FROM_SECRET("t"), false, true },
        { FROM_SECRET("s"), FROM_SECRET("s"), false, false },
        { FROM_SECRET("s"), PEER, false, true },
};

TEST(peers_whose_passwords_may_differ_get_a_warning, .rows = ARRAY_LEN(passwords))
{
        f.in.find_secret = passwords[_i].reads_secrets ? find_secret : nullptr;
        set_secret("'password':'YQ=='");
        put(BGPCONF_PEERS, "p", passwords[_i].p);
        put(BGPCONF_PEERS, "q", passwords[_i].q);
        ck_assert_int_eq(valid(BGPCONF_PEERS, "q")->warning != nullptr, passwords[_i].warns);
}

#define CERTAIN  "keeps only one of the sessions; "
#define POSSIBLE "keeps only one of the sessions if the passwords differ; "

static const struct {
        const char *p, *q, *unread_peers, *warning;
} unread_secrets[] = {
        { FROM_SECRET("s"), FROM_SECRET("s"), "p", nullptr },
        { FROM_SECRET("s"), FROM_SECRET("s"), "q", nullptr },
        { FROM_SECRET("s"), FROM_SECRET("t"), "p", POSSIBLE },
        { FROM_SECRET("s"), FROM_SECRET("t"), "q", POSSIBLE },
        { FROM_SECRET("s"), FROM_SECRET("t"), "p q", POSSIBLE },
        { INLINE("s"), FROM_SECRET("s"), "q", POSSIBLE },
        { INLINE("b"), FROM_SECRET("s"), "", CERTAIN },
        { FROM_SECRET("s"), FROM_SECRET("t") ",'localASN':7", "p q", CERTAIN },
};

TEST(warning_claims_nothing_about_an_unread_password, .rows = ARRAY_LEN(unread_secrets))
{
        const char *want = unread_secrets[_i].warning, *got;

        f.unread_peers = unread_secrets[_i].unread_peers;
        set_secret("'password':'YQ=='");
        put(BGPCONF_PEERS, "p", unread_secrets[_i].p);
        put(BGPCONF_PEERS, "q", unread_secrets[_i].q);
        got = valid(BGPCONF_PEERS, "q")->warning;
        ck_assert_msg(want ? got && strstr(got, want) : !got, "%s", got ? got : "no warning");
}

TEST(warning_about_a_duplicate_has_room_for_a_long_name, .rows = 2)
{
        char name[100] = "";

        memset(name, 'p', sizeof(name) - 1);
        f.in.find_secret = nullptr;
        put(BGPCONF_PEERS, name, PEER);
        put(BGPCONF_PEERS, "q", _i ? FROM_SECRET("s") : INLINE("a"));
        ck_assert_ptr_nonnull(strstr(valid(BGPCONF_PEERS, "q")->warning, "or sourceAddress"));
}

TEST(last_good_version_can_be_a_duplicate)
{
        put(BGPCONF_PEERS, "p", PEER);
        put(BGPCONF_PEERS, "p", "");
        put(BGPCONF_PEERS, "q", PEER ",'ebgpMultiHop':true");
        ck_assert_ptr_nonnull(valid(BGPCONF_PEERS, "q")->warning);
}

TEST(peers_on_two_links_are_no_duplicates)
{
        put(BGPCONF_PEERS, "p", "'myASN':1,'peerASN':2,'interface':'a'");
        put(BGPCONF_PEERS, "q", "'myASN':1,'peerASN':3,'interface':'b'");
        ck_assert_ptr_null(valid(BGPCONF_PEERS, "q")->warning);
}

TEST(echo_with_ipv6_gets_a_warning, .rows = 5)
{
        set_pool(_i == 1 ? "'10.0.0.0/24'" : "'fc00::/64'");
        put(BGPCONF_PROFILES, "b", _i == 2 ? "" : "'echoMode':true");
        put(BGPCONF_PEERS, "p", PEER ",'bfdProfile':'b'");
        put(BGPCONF_ADVS, "ignored", "'localPref':-1");
        put(BGPCONF_ADVS, "x", _i == 3 ? "'peers':['q']" : "");
        if (_i == 4)
                put(BGPCONF_ADVS, "x", "'ipAddressPools':['other']");
        ck_assert_int_eq(valid(BGPCONF_PEERS, "p")->warning != nullptr, _i == 0);
}

TEST(node_keeps_its_oldest_peers)
{
        CLEANUP(bgpconf_node_fini) struct bgpconf_node node = {};
        char name[16];

        put(BGPCONF_PEERS, "elsewhere", PEER "," SELECT("node", "b"));
        for (int i = BGPCONF_NODE_PEERS_MAX; i >= 0; i--) {
                (void)snprintf(name, sizeof(name), "p%02d", i);
                put(BGPCONF_PEERS, name, PEER);
        }
        bgpconf_node_init(&node, f.conf, nullptr, nullptr);
        ck_assert_uint_eq(node.n_peers, 0);
        bgpconf_node_init(&node, f.conf, f.in.inventory->nodes[0], nullptr);
        ck_assert(node.n_peers == BGPCONF_NODE_PEERS_MAX && node.n_excess == 1);
        ck_assert_str_eq(node.peers[0]->active->name, "p01");
        ck_assert_str_eq(node.peers[node.n_peers]->active->name, "p00");
}

/* ---- modes ---- */

static const struct {
        const char *text, *name;
} modes[] = {
        { nullptr, "native" },
        { "", "native" },
        { "frr", "frr" },
        { "frr-k8s", "frr-k8s" },
};

TEST(mode_is_parsed, .rows = ARRAY_LEN(modes))
{
        enum bgp_mode mode;

        ck_assert_int_eq(bgp_mode_parse(&mode, "bird"), ERR_MALFORMED);
        ck_assert_int_eq(bgp_mode_parse(&mode, modes[_i].text), 0);
        ck_assert_str_eq(bgp_mode_name(mode), modes[_i].name);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
