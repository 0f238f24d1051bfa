/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the decoders of the BGP kinds. check_validate.c has more invalid objects. */
#include <string.h>

#include "common/api/bgpadv.h"
#include "common/api/bgppeer.h"
#include "common/api/community.h"
#include "common/api/misc.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define OBJECT     CLEANUP(object_freep) struct object
#define PEER       "'myASN':1,'peerASN':2,'peerAddress':'192.0.2.1'"
#define TIMES_8(s) s s s s s s s s
#define LONGEST    TIMES_8("swordfish.")

static struct object *make(object_decode_fn decode, const char *spec)
{
        return object_make(decode, &(struct object_text){ .name = "x", .spec = spec });
}

static void assert_message(const char *have, const char *part)
{
        ck_assert_msg(part ? have && strstr(have, part) : !have, "got: %s", have ? have : "no message");
}

TEST(peer_has_defaults)
{
        OBJECT *o = make(bgppeer_decode, PEER ",'vrf':'default','peerPort':0,'passwordSecret':{}");
        const struct bgppeer *p = bgppeer_of(o);

        ck_assert(!p->error && !p->warning && !p->has_password && !bgppeer_is_internal(p));
        ck_assert_uint_eq(p->port, 179);
        ck_assert_str_eq(p->vrf, "");
        ck_assert_int_eq(p->graceful_restart, BGPPEER_RESTART_UNSET);
        ck_assert(bgppeer_has_family(p, IP_V4) && !bgppeer_has_family(p, IP_V6));
}

TEST(peer_has_every_field)
{
        OBJECT *a = make(bgppeer_decode,
                "'myASN':4294967295,'dynamicASN':'internal','localASN':7,'interface':'eth1','vrf':'red',"
                "'routerID':'1.2.3.4','enableGracefulRestart':true,'ebgpMultiHop':true,'connectTime':'1m'");
        OBJECT *b = make(bgppeer_decode,
                "'myASN':1,'peerASN':1,'peerAddress':'fc00::1','sourceAddress':'fc00::2','peerPort':16384,"
                "'enableGracefulRestart':false,'dualStackAddressFamily':true,'passwordSecret':{'name':'s'}");
        const struct bgppeer *p = bgppeer_of(a), *q = bgppeer_of(b);

        ck_assert(!p->error && !q->error && !p->warning && !q->warning);
        ck_assert(p->my_asn == UINT32_MAX && p->local_asn == 7 && p->multihop && p->connect_time_s == 60);
        ck_assert(p->router_id.b[3] == 4 && q->source.b[15] == 2 && q->port == 16384 && q->has_password);
        ck_assert_str_eq(p->vrf, "red");
        ck_assert_str_eq(q->secret, "s");
        ck_assert(p->graceful_restart == BGPPEER_RESTART_ON && q->graceful_restart == BGPPEER_RESTART_OFF);
        ck_assert(bgppeer_is_internal(p) && bgppeer_is_internal(q));
        ck_assert(bgppeer_has_family(p, IP_V4) && bgppeer_has_family(q, IP_V4));
}

static const struct {
        const char *spec;
        bool is_set;
        unsigned hold_s, keepalive_s;
} timers[] = {
        { PEER, false, 0, 0 },
        { PEER ",'holdTime':'0s'", true, 0, 0 },
        { PEER ",'holdTime':'1m30.9s','keepaliveTime':'0s'", true, 90, 0 },
        { PEER ",'holdTime':'3000ms','keepaliveTime':'3s'", true, 3, 3 },
        { PEER ",'keepaliveTime':'1.5s'", true, 4, 1 },
        { PEER ",'holdTime':'24h'", true, 65535, 0 },
};

TEST(timers_are_whole_seconds, .rows = ARRAY_LEN(timers))
{
        OBJECT *o = make(bgppeer_decode, timers[_i].spec);

        assert_message(bgppeer_of(o)->error, nullptr);
        ck_assert_int_eq(bgppeer_of(o)->has_hold_time, timers[_i].is_set);
        ck_assert_uint_eq(bgppeer_of(o)->hold_time_s, timers[_i].hold_s);
        ck_assert_uint_eq(bgppeer_of(o)->keepalive_s, timers[_i].keepalive_s);
}

static const struct {
        const char *spec, *error, *warning;
} peers[] = {
        { PEER ",'localASN':0", "localASN must be a number from 1", nullptr },
        { PEER ",'peerPort':16385", "peerPort", nullptr },
        { PEER ",'peerPort':'179'", "peerPort must be a number", nullptr },
        { PEER ",'ebgpMultiHop':'yes'", "true or false", nullptr },
        { PEER ",'dynamicASN':'any'", "internal or external", nullptr },
        { PEER ",'connectTime':'0s'", "connectTime", nullptr },
        { PEER ",'connectTime':'65536s'", "connectTime", nullptr },
        { PEER ",'password':1234", "password must be a string", nullptr },
        { PEER ",'password':'" LONGEST "x'", "longer than 80 bytes", nullptr },
        { PEER ",'passwordSecret':'swordfish'", "must be an object", nullptr },
        { PEER ",'passwordSecret':{'name':'swordfish,a=b'}", "not a valid name", nullptr },
        { PEER ",'routerID':'0.0.0.0'", nullptr, "routerID is ignored" },
        { PEER ",'sourceAddress':'fc00::1'", nullptr, "different IP families" },
};

TEST(peer_names_its_problem_but_not_its_password, .rows = ARRAY_LEN(peers))
{
        OBJECT *o = make(bgppeer_decode_with_password, peers[_i].spec);
        const struct bgppeer *p = bgppeer_of(o);

        assert_message(p->error, peers[_i].error);
        assert_message(p->warning, peers[_i].warning);
        ck_assert(!p->error || !strstr(p->error, "swordfish"));
}

TEST(password_is_kept_only_on_request)
{
        OBJECT *without = make(bgppeer_decode, PEER ",'password':'" LONGEST "'");
        OBJECT *with = make(bgppeer_decode_with_password, PEER ",'password':'" LONGEST "'");

        ck_assert(bgppeer_of(without)->has_password && !bgppeer_of(without)->error);
        ck_assert_str_eq(bgppeer_of(without)->password, "");
        ck_assert_str_eq(bgppeer_of(with)->password, LONGEST);
}

#define BASIC "kubernetes.io/basic-auth"

static const struct {
        const char *type, *data, *password, *error;
} secrets[] = {
        { BASIC, "'password':'YWIK'", "ab\n", nullptr },
        { BASIC, "'password':''", "", nullptr },
        { "Opaque", "'password':'YWIK'", "", "must have the type" },
        { BASIC, "'username':'YWIK'", "", "has no key" },
        { BASIC, "'password':'YQBi'", "", "not text" },
        { BASIC, "'password':'YWFhYWFhYWFh" TIMES_8("YWFhYWFhYWFh") "'", "", "more than 80 bytes" },
};

TEST(secret_gives_a_password, .rows = ARRAY_LEN(secrets))
{
        OBJECT *o = object_from(bgppeer_secret_decode, "{'metadata':{'name':'s'},'type':'%s','data':{%s}}",
                secrets[_i].type, secrets[_i].data);

        assert_message(bgppeer_secret_of(o)->error, secrets[_i].error);
        ck_assert_str_eq(bgppeer_secret_of(o)->password, secrets[_i].password);
}

TEST(profile_has_defaults_and_every_field)
{
        OBJECT *a = make(bfdprofile_decode, "");
        OBJECT *b = make(bfdprofile_decode,
                "'receiveInterval':10,'transmitInterval':60000,'echoInterval':20,'detectMultiplier':255,"
                "'minimumTtl':1,'echoMode':true,'passiveMode':true");
        const struct bfdprofile *p = bfdprofile_of(a), *q = bfdprofile_of(b);

        ck_assert(!p->error && p->receive_ms == 300 && p->transmit_ms == 300 && p->echo_ms == 50);
        ck_assert(p->detect_multiplier == 3 && p->minimum_ttl == 254 && !p->echo_mode && !p->passive_mode);
        ck_assert(!q->error && q->receive_ms == 10 && q->transmit_ms == 60000 && q->echo_ms == 20);
        ck_assert(q->detect_multiplier == 255 && q->minimum_ttl == 1 && q->echo_mode && q->passive_mode);
}

static const char *const not_communities[] = { "", "1", "1:", ":1", "1:2:", "-1:2", "1: 2", "0x1:2",
        "65536:1", "large:1:2", "large:1:2:3:4", "large:1:2:4294967296", "small:1:2:3", "no-export" };

TEST(community_has_two_forms, .rows = ARRAY_LEN(not_communities))
{
        struct community_value value;

        ck_assert_int_eq(community_value_parse(&value, not_communities[_i], nullptr), ERR_MALFORMED);
}

static const struct {
        const char *annotations, *spec;
        bool link_bandwidth;
        const char *warning;
} advs[] = {
        { "", "", false, nullptr },
        { "'metallb.io/link-bandwidth':'true'", "", true, nullptr },
        { "'metallb.io/link-bandwidth':'false'", "", false, nullptr },
        { "'metallb.io/link-bandwidth':'10G'", "", false, "is ignored" },
        { "'metallb.io/link-bandwith':'true'", "", false, "did you mean" },
        { "", "'asPathPrepend':2", false, nullptr },
};

TEST(advertisement_warns_about_what_it_ignores, .rows = ARRAY_LEN(advs))
{
        OBJECT *o = object_from(bgpadv_decode, "{'metadata':{'name':'a','annotations':{%s}},'spec':{%s}}",
                advs[_i].annotations, advs[_i].spec);

        assert_message(bgpadv_of(o)->error, nullptr);
        assert_message(bgpadv_of(o)->warning, advs[_i].warning);
        ck_assert_int_eq(bgpadv_of(o)->link_bandwidth, advs[_i].link_bandwidth);
}

TEST(pod_shows_its_mode)
{
        OBJECT *unset = make(pod_decode, "");
        OBJECT *set =
                make(pod_decode, "'containers':[{},{'env':[{'name':'METALLB_BGP_TYPE','value':'frr'}]}]");

        ck_assert_str_eq(pod_of(unset)->bgp_type, "");
        ck_assert_str_eq(pod_of(set)->bgp_type, "frr");
}

UNIT_MAIN();
