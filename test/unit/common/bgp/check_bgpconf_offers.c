/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what a running speaker announces while a BGPAdvertisement is invalid. Each row is a script.
 *
 * At first the node has the peers q and r, and the pools "near" and "far". The IP is in "near", which is older, and
 * has its name in the label "is". */
#include <string.h>

#include "common/base/buf.h"
#include "common/bgp/decide.h"
#include "test/lib/kube/objects.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

constexpr int OBJECTS_MAX = 8;
constexpr int STEPS_MAX = 10;

enum action { END, PUT, DELETE, NODE, WAIT, RESTART, EXPECT };
enum { POOLS = BGPCONF_N_KINDS, N_KINDS };

struct step {
        enum action action;
        int kind;
        const char *name, *text, *metadata;
};

static struct fixture {
        struct object *objects[N_KINDS][OBJECTS_MAX];
        size_t n[N_KINDS];
        struct inventory *inventory;
        struct bgpconf *conf;
        struct bgpconf_node node;
        uint64_t now_ms;
        int version;
} f;

static void configure(void)
{
        CLEANUP(bgpconf_unrefp) struct bgpconf *previous = f.conf;
        CLEANUP(bgpconf_node_fini) struct bgpconf_node before = f.node;
        struct bgpconf_input in = {
                .inventory = inventory_tables(f.inventory), .delays_deletions = true, .now_ms = f.now_ms
        };

        inventory_expire(f.inventory, f.now_ms);
        inventory_build(f.inventory);
        for (size_t kind = 0; kind < BGPCONF_N_KINDS; kind++)
                in.lists[kind] = (struct bgpconf_objects){ (const struct object *const *)f.objects[kind],
                        f.n[kind], false };
        f.conf = bgpconf_new(&in, previous);
        bgpconf_node_init(&f.node, f.conf, inventory_own_node(f.inventory), nullptr);
        bgpconf_offers_keep(&f.node.offers, &before.offers, inventory_own_node(f.inventory));
}

/* Takes @o over, which is nullptr for a deletion. */
static void replace(int kind, const char *name, struct object *o)
{
        CLEANUP(object_freep) struct object *old = nullptr;

        for (size_t i = 0; i < f.n[kind] && !old; i++) {
                if (strcmp(f.objects[kind][i]->name, name) != 0)
                        continue;
                old = f.objects[kind][i];
                f.objects[kind][i] = f.objects[kind][--f.n[kind]];
        }
        if (o)
                f.objects[kind][f.n[kind]++] = o;
        if (kind == POOLS)
                inventory_update_pool(f.inventory, old, o, f.now_ms);
}

static void put(const struct step *s)
{
        static const object_decode_fn decoders[] = { community_decode, bfdprofile_decode, bgpadv_decode,
                bgppeer_decode, pool_decode };

        replace(s->kind, s->name,
                object_from(decoders[s->kind], "{'metadata':{'name':'%s','generation':%d%s},'spec':{%s}}",
                        s->name, ++f.version, s->metadata, s->text));
}

static void put_node(const char *spec)
{
        CLEANUP(object_freep)
        struct object *o = object_from(node_decode, "{'metadata':{'name':'n'},'spec':{%s}}", spec);

        inventory_update_node(f.inventory, nullptr, o, f.now_ms);
}

static void describe_route(struct buf *out, const struct bgpconf_route *route)
{
        buf_addf(out, "%s>", route->adv->latest->name);
        for (size_t i = 0; i < f.node.n_peers; i++)
                if (route->peers & UINT64_C(1) << i)
                        buf_adds(out, f.node.peers[i]->active->name);
        buf_adds(out, route->taint ? "(tainted) " : " ");
}

/* @want has "ADVERTISEMENT>PEERS " for each route, or else the reason, and then "!NAME" for a missed advertisement. */
static void expect(const char *ip, const char *want)
{
        const struct service service = { .meta.labels = { .v = &(struct kv){ "is", "web" }, .n = 1 } };
        struct bgpconf_claim claim = { .service = &service, .ip = literal_ip(ip), .any_endpoint = true };
        const size_t pool = inventory_pool_of(f.inventory, f.conf->advertised, &claim.ip);
        struct bgpconf_route routes[2 * OBJECTS_MAX];
        CLEANUP(buf_fini) struct buf got = {};
        const struct bgpconf_entry *missed;
        enum bgpconf_reason reason;
        size_t n;

        claim.pool = pool == SIZE_MAX ? nullptr : pool_of(f.conf->pools[pool]);
        reason = bgpconf_decide(&f.node, &claim, routes, &n);
        missed = bgpconf_missed_adv(&f.node, &claim, routes, n);
        for (size_t i = 0; i < n; i++)
                describe_route(&got, &routes[i]);
        if (n == 0)
                buf_addf(&got, "%s ", bgpconf_reason_name(reason));
        if (missed)
                buf_addf(&got, "!%s", missed->latest->name);
        ck_assert_str_eq(buf_str(&got), want);
        claim.any_endpoint = false;
        ck_assert_ptr_null(bgpconf_missed_adv(&f.node, &claim, nullptr, 0));
}

static void restart(void)
{
        bgpconf_node_fini(&f.node);
        f.conf = bgpconf_unref(f.conf);
}

static void run(const struct step *s)
{
        switch (s->action) {
        case PUT: put(s); break;
        case DELETE: replace(s->kind, s->name, nullptr); break;
        case NODE: put_node(s->text); break;
        case WAIT: f.now_ms += 60000; break;
        case RESTART: restart(); break;
        default: expect(s->name, s->text);
        }
        configure();
}

/* clang-format off */
#define ADV(name, spec)             { PUT, BGPCONF_ADVS, name, spec, "" }
#define AVOIDING_ADV(name)          { PUT, BGPCONF_ADVS, name, "", ",'annotations':{'metallb.io/avoid-taints':'" NODE_CORDON_TAINT "'}" }
#define PEER(name, host)            { PUT, BGPCONF_PEERS, name, "'myASN':1,'peerASN':2,'peerAddress':'192.0.2." host "'", "" }
#define POOL(name, label, cidr)     { PUT, POOLS, name, "'addresses':['" cidr "']", ",'labels':{'is':'" label "'}" }
#define ALIAS                       { PUT, BGPCONF_COMMUNITIES, "c", "'communities':[{'name':'alias','value':'1:1'}]", "" }
#define REMOVE(kind, name)          { DELETE, kind, name, nullptr, nullptr }, { .action = WAIT }
#define ROUTES(want)                { EXPECT, 0, "10.0.0.1", want, nullptr }
#define ROUTES_FOR(ip, want)        { EXPECT, 0, ip, want, nullptr }
#define NEW_SPEAKER                 { .action = RESTART }
#define CORDON                      { NODE, 0, nullptr, "'unschedulable':true", nullptr }

#define TYPO           "'communities':['alias']"
#define BROKEN         "'localPref':-1"
#define ONLY(field, x) "'" field "':['" x "']"
#define IS(field, x)   "'" field "Selectors':[{'matchLabels':{'is':'" x "'}}]"

static const struct step scripts[][STEPS_MAX] = {
        /* Changes wait for the repair. */
        { ADV("a", ""), ADV("x", TYPO), ADV("b", ""), ROUTES("a>qr "), ALIAS, ROUTES("a>qr b>qr x>qr ") },
        { ADV("a", ""), ADV("x", BROKEN), REMOVE(BGPCONF_ADVS, "a"), ROUTES("a>qr ") },
        { ADV("a", ""), ADV("x", TYPO), ADV("b", ""), { DELETE, BGPCONF_ADVS, "x", nullptr, nullptr }, ROUTES("a>qr "), { .action = WAIT }, ROUTES("a>qr b>qr ") },
        { ADV("a", ""), ADV("a", TYPO "," ONLY("ipAddressPools", "far")), ADV("b", ""), ROUTES("a>qr ") },
        { ALIAS, ADV("a", TYPO), REMOVE(BGPCONF_COMMUNITIES, "c"), ADV("b", ""), ROUTES("a>qr "), PEER("s", "3"), ROUTES("a>qr a>s b>s ") },
        /* Other pools and nodes are not affected. */
        { ADV("a", ""), ADV("x", TYPO "," ONLY("ipAddressPools", "far")), ADV("b", ""), ROUTES("a>qr b>qr "), ROUTES_FOR("10.0.1.1", "a>qr ") },
        { ADV("a", ""), ADV("x", ONLY("ipAddressPools", "far")), ADV("x", TYPO "," ONLY("ipAddressPools", "far")), ADV("b", ""), ROUTES("a>qr b>qr ") },
        { ADV("a", ""), ADV("x", TYPO "," IS("node", "other")), ADV("b", ""), ROUTES("a>qr b>qr ") },
        { ADV("a", ONLY("ipAddressPools", "near")), ADV("b", ONLY("ipAddressPools", "far")), ADV("x", TYPO), ROUTES("a>qr "), ROUTES_FOR("10.0.1.1", "b>qr ") },
        /* A new speaker has nothing to keep. */
        { ADV("a", ""), ADV("x", TYPO), NEW_SPEAKER, ROUTES("invalidAdvertisement !x"), ROUTES_FOR("10.9.0.1", "ipNotAllowed ") },
        { ADV("a", ""), ADV("x", TYPO "," IS("service", "db")), NEW_SPEAKER, ROUTES("invalidAdvertisement !x") },
        { ADV("a", ""), ADV("x", TYPO "," ONLY("peers", "q")), NEW_SPEAKER, ROUTES("a>r !x") },
        { ADV("a", ""), ADV("x", TYPO "," ONLY("ipAddressPools", "far")), NEW_SPEAKER, ROUTES("a>qr ") },
        { ADV("a", ""), ADV("x", BROKEN), NEW_SPEAKER, ROUTES("a>qr "), ADV("y", TYPO), ROUTES("a>qr ") },
        { ADV("a", ""), ADV("x", "'aggregationLength':8"), NEW_SPEAKER, ROUTES("a>qr !x") },
        { ADV("x", BROKEN), ROUTES("invalidAdvertisement !x"), ADV("x", BROKEN "," IS("service", "db")), ROUTES("notOwner ") },
        { ADV("x", BROKEN), ADV("a", ONLY("peers", "s")), ROUTES("a> !x"), PEER("s", "3"), ROUTES("a>s !x") },
        { ADV("x", BROKEN "," ONLY("ipAddressPools", "far")), ROUTES("notOwner ") },
        /* Peers */
        { ADV("a", ""), ADV("x", TYPO), PEER("p", "3"), ROUTES("a>qr !x") },
        { ADV("a", ONLY("peers", "q")), ADV("x", TYPO), PEER("s", "1"), REMOVE(BGPCONF_PEERS, "q"), ROUTES("a>s a> !x") },
        { ADV("a", ONLY("peers", "q")), ADV("x", TYPO), PEER("q", "3"), ROUTES("a>q !x") },
        { ADV("a", ""), ADV("x", TYPO), REMOVE(BGPCONF_PEERS, "q"), ROUTES("a>r "), PEER("q", "1"), ROUTES("a>qr ") },
        /* Pools */
        { ADV("a", IS("ipAddressPool", "near")), ADV("x", TYPO), POOL("near", "other", "10.0.0.0/23"), ROUTES("a>qr ") },
        { ADV("a", ONLY("ipAddressPools", "near")), ADV("x", TYPO), POOL("new", "new", "10.0.0.0/24"), REMOVE(POOLS, "near"), ROUTES("a>qr ") },
        { ADV("a", ""), ADV("x", TYPO), POOL("new", "new", "10.0.2.0/24"), ROUTES_FOR("10.0.2.1", "invalidAdvertisement !x") },
        { ADV("a", ""), ADV("x", TYPO "," IS("ipAddressPool", "near")), POOL("near", "other", "10.0.0.0/25"), ADV("b", ""), ROUTES("a>qr b>qr ") },
        /* Taints and conflicts */
        { AVOIDING_ADV("a"), ADV("x", TYPO), REMOVE(BGPCONF_ADVS, "a"), CORDON, ROUTES("a>qr(tainted) ") },
        { ADV("a", ""), ADV("b", "'localPref':5," IS("service", "web")), ADV("x", TYPO), ROUTES("conflictingAdvertisements !x") },
        { ADV("a", ""), ADV("x", BROKEN), ADV("a", "'localPref':5," IS("service", "web")), PEER("s", "3"), ROUTES("a>qr a>s ") },
};

static const struct step start[] = {
        { NODE, 0, nullptr, "", nullptr }, PEER("q", "1"), PEER("r", "2"), POOL("near", "near", "10.0.0.0/24"),
        { PUT, POOLS, "far", "'addresses':['10.0.1.0/24']", ",'creationTimestamp':'2030-01-01T00:00:00Z'" },
};

static const struct step invalid_adv = ADV("x", TYPO), valid_adv = ADV("a", "");
/* clang-format on */

static void setup(void)
{
        f = (struct fixture){ .inventory = inventory_new("n", false, 0) };
        configure(); /* The Node is not known yet. */
        for (size_t i = 0; i < ARRAY_LEN(start); i++)
                run(&start[i]);
}

static void teardown(void)
{
        restart();
        inventory_free(f.inventory);
        for (size_t kind = 0; kind < N_KINDS; kind++)
                for (size_t i = 0; i < f.n[kind]; i++)
                        object_free(f.objects[kind][i]);
}

TEST(script_gives_its_routes, .rows = ARRAY_LEN(scripts))
{
        for (size_t i = 0; i < STEPS_MAX && scripts[_i][i].action != END; i++)
                run(&scripts[_i][i]);
}

TEST(invalid_advertisement_makes_the_speaker_follow_taints)
{
        run(&valid_adv);
        ck_assert(!f.conf->reads_node_state);
        run(&invalid_adv);
        ck_assert(f.conf->reads_node_state);
}

TEST(kept_advertisement_refers_only_to_its_own_configuration)
{
        const struct bgpconf *origin;

        run(&valid_adv);
        origin = f.conf;
        run(&invalid_adv);
        for (int i = 0; i < 3; i++)
                configure();
        ck_assert_uint_eq(*origin->n_refs, f.node.offers.n_held);
        ck_assert_uint_eq(*f.conf->n_refs, 1);
        ck_assert_uint_eq(f.node.offers.max, 2);
}

static void run_all(const struct step *steps)
{
        for (; steps->action != END; steps++)
                run(steps);
}

/* The number of advertisements for other pools must not add to the work for an IP. */
TEST(pool_lists_only_its_own_advertisements)
{
        run_all((const struct step[STEPS_MAX]){
                ADV("a", ONLY("ipAddressPools", "near")), ADV("b", ONLY("ipAddressPools", "far")) });
        ck_assert_uint_eq(bgpconf_advs_of(f.conf, "far")->n, 1);
        ck_assert_str_eq(bgpconf_advs_of(f.conf, "far")->v[0]->latest->name, "b");
}

TEST(advertisement_for_another_node_is_skipped)
{
        run_all((const struct step[STEPS_MAX]){
                ADV("a", IS("node", "other")), ADV("b", ""), ROUTES("b>qr ") });
}

TEST(each_version_of_a_pool_has_its_own_advertisements)
{
        run_all((const struct step[STEPS_MAX]){ ADV("a", IS("ipAddressPool", "near")),
                POOL("near", "moved", "10.7.0.0/24"), ROUTES("a>qr "), ROUTES_FOR("10.7.0.1", "notOwner ") });
        ck_assert(!f.conf->advertised[inventory_pool_of(
                f.inventory, f.conf->advertised, &(struct ip){ IP_V4, { 10, 7, 0, 1 } })]);
}

/* The old range is smaller than the aggregate. */
TEST(old_version_of_a_pool_makes_no_advertisement_invalid)
{
        run_all((const struct step[STEPS_MAX]){ POOL("near", "near", "10.0.0.0/23"),
                ADV("a", "'aggregationLength':23," ONLY("ipAddressPools", "near")) });
        ck_assert_ptr_null(bgpconf_find(f.conf, BGPCONF_ADVS, "a")->error);
}

TEST(unknown_node_announces_nothing)
{
        run(&valid_adv);
        bgpconf_node_fini(&f.node);
        bgpconf_node_init(&f.node, f.conf, nullptr, nullptr);
        expect("10.0.0.1", "notOwner ");
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
