/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the rules of common/bgp that read a Node's taints, addresses, labels and annotations. */
#include <string.h>

#include "common/api/l2adv.h"
#include "common/base/buf.h"
#include "common/bgp/decide.h"
#include "common/eligibility/eligibility.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define FROM(what, source) "'metallb.io/" what "-from':'" source "'"
#define AVOID(keys)        "'metallb.io/avoid-taints':'" keys "'"
#define ASNS               "'myASN':1,'peerASN':2"
#define ROUTER             ASNS ",'peerAddress':'10.0.0.1'"
#define TAINT(key)         "'spec':{'taints':[{'key':'" key "','effect':'NoSchedule'}]}"
#define ADDRESS(type, ip)  "{'type':'" type "','address':'" ip "'}"

static struct {
        struct object *peers[2], *advs[2], *pool; /* Unused elements are nullptr. */
        struct inventory *inventory;
        struct bgpconf *conf;
        struct bgpconf_node node;
        struct buf text;
        unsigned n_made;
} f;

static void set_node(const char *name, const char *metadata, const char *rest)
{
        CLEANUP(object_freep)
        struct object *o = object_from(node_decode, "{'metadata':{'name':'%s',%s},%s}", name, metadata, rest);

        inventory_update_node(f.inventory, nullptr, o, 0);
        inventory_build(f.inventory);
}

static void setup(void)
{
        memset(&f, 0, sizeof(f));
        f.inventory = inventory_new("a", false, 0);
        f.pool = object_from(pool_decode, "{'metadata':{'name':'p'},'spec':{'addresses':['10.1.0.0/24']}}");
        inventory_update_pool(f.inventory, nullptr, f.pool, 0);
}

static void teardown(void)
{
        bgpconf_node_fini(&f.node);
        bgpconf_unref(f.conf);
        inventory_free(f.inventory);
        for (size_t i = 0; i < 2; i++) {
                object_free(f.peers[i]);
                object_free(f.advs[i]);
        }
        object_free(f.pool);
        buf_fini(&f.text);
}

static struct object *make(object_decode_fn decode, const char *annotations, const char *spec)
{
        return object_from(decode, "{'metadata':{'name':'x%u','annotations':{%s}},'spec':{%s}}", f.n_made++,
                annotations, spec);
}

static struct bgpconf_objects list_of(struct object *const v[static 2])
{
        return (struct bgpconf_objects){ (const struct object *const *)v,
                (v[0] != nullptr) + (v[1] != nullptr), false };
}

static void resolve(const struct bgpconf_gateways *gateways)
{
        struct bgpconf_input in = { .inventory = inventory_tables(f.inventory) };

        in.lists[BGPCONF_PEERS] = list_of(f.peers);
        in.lists[BGPCONF_ADVS] = list_of(f.advs);
        f.conf = bgpconf_new(&in, nullptr);
        bgpconf_node_init(&f.node, f.conf, in.inventory->nodes[0], gateways);
}

/* ---- settings from the node ---- */

static const struct {
        const char *annotations, *spec;
        const char *want; /* "ADDRESS MY_ASN PEER_ASN FAMILIES", or a part of the error. */
} peers[] = {
        { "", ROUTER, "10.0.0.1 1 2 4" },
        { FROM("peer-address", "label:router"), ASNS, "10.0.0.2 1 2 4" },
        { FROM("peer-address", "annotation:router"), ROUTER, "fd00::2 1 2 6" },
        { FROM("peer-address", "default-gateway"), ASNS, "10.0.0.254 1 2 4" },
        { FROM("peer-address", "default-gateway-ipv6"), ASNS, "fe80:100::eth0 1 2 46" },
        { FROM("my-asn", "label:asn"), ROUTER, "10.0.0.1 4294967295 2 4" },
        { FROM("peer-asn", "annotation:asn"), "'myASN':1,'peerAddress':'10.0.0.1'", "10.0.0.1 1 7 4" },
        { FROM("my-asn", "annotation:asn"),
                "'myASN':1,'peerASN':1,'ebgpMultiHop':true,'peerAddress':'10.0.0.1'", "10.0.0.1 7 1 4" },
        { FROM("peer-address", "label:asn"), ASNS,
                "label asn is \"4294967295\", which is not an IP address" },
        { FROM("my-asn", "label:router"), ROUTER, "label router is \"10.0.0.2\", which is not an AS number" },
        { FROM("my-asn", "label:large"), ROUTER, "label large is \"" },
        { FROM("my-asn", "annotation:zero"), ROUTER, "annotation zero is \"0\"" },
        { FROM("peer-asn", "annotation:absent"), ROUTER, "no annotation absent with an AS number" },
        { FROM("my-asn", "default-gateway"), ROUTER, "use label:KEY or annotation:KEY" },
        { FROM("peer-address", "label:a b"), ROUTER, "use default-gateway, " },
        { FROM("peer-address", "label:router"), ASNS ",'interface':'eth0'", "mutually exclusive" },
        { FROM("peer-address", "default-gateway"), ASNS ",'vrf':'red'", "of a vrf is not supported" },
};

static const char *describe_peer(void)
{
        const struct bgppeer *p;
        char text[IP_TEXT_MAX];

        if (f.node.n_lacking_peers > 0)
                return f.node.lacking_peers[0]->error;
        if (f.node.n_peers == 0)
                return bgppeer_of(f.peers[0])->error;
        p = bgppeer_of(f.node.peers[0]->active);
        buf_addf(&f.text, "%s%s %u %u %s%s", ip_format(&p->address, text), p->interface, p->my_asn,
                p->peer_asn, bgppeer_has_family(p, IP_V4) ? "4" : "",
                bgppeer_has_family(p, IP_V6) ? "6" : "");
        return buf_str(&f.text);
}

static const struct {
        const char *written, *want;
} asns[] = {
        { "64513\\n", " 64513 " },
        { "AS64513", " 64513 " },
        { " asn 64513", " 64513 " },
        { "64086.59905", " 4200000001 " },
        { "AS0.1", " 1 2 " },
        { "65536.1", "is \"65536.1\", which is not an AS number" },
        { "1.65536", "is \"1.65536\"" },
        { "1.", "is \"1.\"" },
        { "1.2.3", "is \"1.2.3\"" },
        { "64513x", "is \"64513x\"" },
        { "n64513", "is \"n64513\"" },
        { "auto", "is \"auto\"" },
        { "00000000000000000000000000000000000000000000000000000000000000100000", "is \"000" },
};

TEST(as_number_is_read_as_people_type_it, .rows = ARRAY_LEN(asns))
{
        char metadata[128];
        const char *got;

        (void)snprintf(metadata, sizeof(metadata), "'annotations':{'asn':'%s'}", asns[_i].written);
        set_node("a", metadata, "'spec':{}");
        f.peers[0] = make(bgppeer_decode, FROM("my-asn", "annotation:asn\\n"), ROUTER);
        resolve(nullptr);
        got = describe_peer();
        ck_assert_msg(strstr(got, asns[_i].want), "%s", got);
}

TEST(peer_takes_settings_from_the_node, .rows = ARRAY_LEN(peers))
{
        const struct bgpconf_gateways gateways = { .v4.ip = { .family = IP_V4, .b = { 10, 0, 0, 254 } },
                .v6 = { { .family = IP_V6, .b = { 0xfe, 0x80, 1 } }, "eth0" } };
        const char *got;

        set_node("a",
                "'labels':{'router':'10.0.0.2','asn':'4294967295','large':'4294967296'},"
                "'annotations':{'router':'fd00::2','asn':'7','zero':'0'}",
                "'spec':{}");
        f.peers[0] = make(bgppeer_decode, peers[_i].annotations, peers[_i].spec);
        resolve(&gateways);
        got = describe_peer();
        ck_assert_msg(f.node.n_peers > 0 ? strcmp(got, peers[_i].want) == 0
                                         : strstr(got, peers[_i].want) != nullptr,
                "%s", got);
        if (f.node.n_peers > 0)
                ck_assert_int_eq(f.conf->reads_node_state, _i > 0);
}

TEST(only_a_speaker_knows_that_a_gateway_is_missing, .rows = 2)
{
        static const struct bgpconf_gateways none;

        set_node("a", "'uid':'a'", "'spec':{}");
        f.peers[0] = make(bgppeer_decode, FROM("peer-address", "default-gateway"), ASNS);
        resolve(_i ? &none : nullptr);
        ck_assert_uint_eq(f.node.n_lacking_peers, _i);
        ck_assert(_i || bgppeer_has_family(bgppeer_of(f.node.peers[0]->active), IP_V4));
}

TEST(node_lists_every_peer_for_which_it_lacks_a_value)
{
        set_node("a", "'uid':'a'", "'spec':{}");
        f.peers[0] = make(bgppeer_decode, FROM("peer-address", "label:first"), ASNS);
        f.peers[1] = make(bgppeer_decode, FROM("peer-address", "label:second"), ASNS);
        resolve(nullptr);
        ck_assert_uint_eq(f.node.n_lacking_peers, 2);
        for (size_t i = 0; i < 2; i++)
                ck_assert_ptr_eq(f.node.lacking_peers[i]->latest, f.peers[i]);
}

TEST(peers_are_duplicates_only_if_their_addresses_have_the_same_source, .rows = 3)
{
        static const char *const sources[] = { FROM("peer-address", "label:a"),
                FROM("peer-address", "label:b"), FROM("peer-address", "annotation:a") };

        set_node("a", "'uid':'a'", "'spec':{}");
        f.peers[0] = make(bgppeer_decode, sources[0], ASNS);
        f.peers[1] = make(bgppeer_decode, sources[_i], ASNS ",'localASN':7");
        resolve(nullptr);
        ck_assert_int_eq(f.conf->lists[BGPCONF_PEERS].v[1].warning != nullptr, _i == 0);
}

/* ---- taints ---- */

static const struct {
        const char *annotations, *node, *taint;
} taints[] = {
        { AVOID("a, b"), TAINT("b"), "b" },
        { AVOID("b"), TAINT("c"), nullptr },
        { "", TAINT("b"), nullptr },
        { AVOID(NODE_CORDON_TAINT), "'spec':{'unschedulable':true}", NODE_CORDON_TAINT },
};

static struct bgpconf_claim claim_of(const struct service *service)
{
        return (struct bgpconf_claim){ .service = service,
                .ip = { .family = IP_V4, .b = { 10, 1, 0, 1 } },
                .pool = pool_of(f.pool),
                .any_endpoint = true };
}

TEST(tainted_node_announces_as_a_last_resort, .rows = ARRAY_LEN(taints))
{
        const struct service service = {};
        struct bgpconf_claim claim = claim_of(&service);
        struct bgpconf_route route;
        size_t n;

        set_node("a", "'uid':'a'", taints[_i].node);
        f.peers[0] = make(bgppeer_decode, "", ROUTER);
        f.advs[0] = make(bgpadv_decode, taints[_i].annotations, "");
        resolve(nullptr);
        ck_assert_int_eq(f.conf->reads_node_state, taints[_i].annotations[0] != '\0');
        ck_assert_int_eq(bgpconf_decide(&f.node, &claim, &route, &n), BGPCONF_ANNOUNCED);
        ck_assert_pstr_eq(route.taint, taints[_i].taint);
        claim.is_other_nodes_ip = true;
        ck_assert_int_eq(bgpconf_decide(&f.node, &claim, &route, &n), BGPCONF_OTHER_NODES_IP);
}

static const struct {
        const char *first, *first_spec, *second, *second_spec; /* Two advertisements. */
        const char *taint;
} pairs[] = {
        { "", "", AVOID("b"), "", "b" },
        { AVOID("b"), "", "", "", "b" },
        { AVOID("b"), "", AVOID("b"), "'ipAddressPools':['other']", "b" },
        { "", "", AVOID("b"), "'ipAddressPools':['other']", nullptr },
        { "", "", AVOID("b"), "'serviceSelectors':[{'matchLabels':{'app':'other'}}]", nullptr },
};

TEST(taint_counts_if_any_advertisement_of_the_service_avoids_it, .rows = ARRAY_LEN(pairs))
{
        const struct service service = {};
        const struct bgpconf_claim claim = claim_of(&service);
        struct bgpconf_route routes[2];
        size_t n;

        set_node("a", "'uid':'a'", TAINT("b"));
        f.advs[0] = make(bgpadv_decode, pairs[_i].first, pairs[_i].first_spec);
        f.advs[1] = make(bgpadv_decode, pairs[_i].second, pairs[_i].second_spec);
        resolve(nullptr);
        ck_assert_int_eq(bgpconf_decide(&f.node, &claim, routes, &n), BGPCONF_ANNOUNCED);
        for (size_t i = 0; i < n; i++)
                ck_assert_pstr_eq(routes[i].taint, pairs[_i].taint);
}

static const struct {
        const char *annotation;
        bool is_avoided; /* The node has the taint example.com/a=b:NoSchedule. */
        const char *warning;
} spellings[] = {
        { AVOID("example.com/a:NoSchedule"), true, nullptr },
        { AVOID("x\\nexample.com/a=b:NoSchedule\\n"), true, nullptr },
        { AVOID("example.com/a=:noexecute"), true, nullptr },
        { AVOID("example.com/a=c:NoSchedule"), false, nullptr },
        { AVOID("example.com/a:Never"), false, "\"example.com/a:Never\" is ignored" },
        { AVOID("*, example.com/a"), true, "\"*\" is ignored" },
        { AVOID("true"), false, "\"true\" matches only a taint with that key" },
        { AVOID("All"), false, "\"All\" matches only" },
        { AVOID("NoSchedule"), false, "\"NoSchedule\" matches only" },
};

TEST(both_advertisements_read_taints_as_kubectl_prints_them, .rows = ARRAY_LEN(spellings))
{
        const char *want = spellings[_i].warning;

        set_node("a", "'uid':'a'",
                "'spec':{'taints':[{'key':'example.com/a','value':'b','effect':'NoSchedule'}]}");
        f.advs[0] = make(l2adv_decode, spellings[_i].annotation, "");
        f.advs[1] = make(bgpadv_decode, spellings[_i].annotation, "");
        ck_assert_int_eq(eligibility_avoided_taint(inventory_tables(f.inventory)->nodes[0],
                                 &l2adv_of(f.advs[0])->avoided_taints) != nullptr,
                spellings[_i].is_avoided);
        ck_assert_ptr_null(l2adv_config_error(l2adv_of(f.advs[0])));
        ck_assert_pstr_eq(l2adv_of(f.advs[0])->taints_warning, bgpadv_of(f.advs[1])->warning);
        ck_assert(want ? strstr(bgpadv_of(f.advs[1])->warning, want) != nullptr
                       : !bgpadv_of(f.advs[1])->warning);
}

TEST(taint_changes_only_the_state_of_a_node)
{
        uint64_t version, state;

        set_node("a", "'uid':'a'", TAINT("a"));
        version = inventory_version(f.inventory);
        state = inventory_state_version(f.inventory);
        set_node("a", "'annotations':{'node.kubernetes.io/note':'text'}", TAINT("a"));
        ck_assert_uint_eq(inventory_state_version(f.inventory), state);
        set_node("a", "'uid':'a'", TAINT("b"));
        set_node("a", "'annotations':{'asn':'1'}", TAINT("b"));
        ck_assert_uint_eq(inventory_state_version(f.inventory), state + 2);
        ck_assert_uint_eq(inventory_version(f.inventory), version);
}

/* ---- a node's own address ---- */

TEST(only_a_unique_internal_ip_has_an_owner)
{
        static const size_t owners[] = { SIZE_MAX, 1, SIZE_MAX, SIZE_MAX };

        set_node("a", "'uid':'a'",
                "'status':{'addresses':[" ADDRESS("ExternalIP", "10.0.0.2") "," ADDRESS(
                        "InternalIP", "10.0.0.3") "]}");
        set_node("b", "'uid':'b'",
                "'status':{'addresses':[" ADDRESS("ExternalIP", "10.0.0.1") "," ADDRESS(
                        "InternalIP", "10.0.0.1") "," ADDRESS("InternalIP", "10.0.0.3") "]}");
        for (size_t i = 0; i < ARRAY_LEN(owners); i++)
                ck_assert_uint_eq(inventory_owner_of(f.inventory,
                                          &(struct ip){ .family = IP_V4, .b = { 10, 0, 0, (uint8_t)i } }),
                        owners[i]);
}

UNIT_MAIN(.setup = setup, .teardown = teardown);
