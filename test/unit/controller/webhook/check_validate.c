/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for every admission rule of every kind, from the AdmissionReview request to the response. In the JSON
 * strings, a single quote stands for a double quote. */
#include "controller/webhook/validate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/bgpadv.h"
#include "common/api/bgppeer.h"
#include "common/api/community.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/ipam/conditions/former_ips.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define NS          "metallb-system"
#define POOLS       "/validate-metallb-io-v1beta1-ipaddresspool"
#define L2ADVS      "/validate-metallb-io-v1beta1-l2advertisement"
#define BGP_ADVS    "/validate-metallb-io-v1beta1-bgpadvertisement"
#define COMMUNITIES "/validate-metallb-io-v1beta1-community"
#define BFD         "/validate-metallb-io-v1beta1-bfdprofile"
#define PEERS       "/validate-metallb-io-v1beta2-bgppeer"
constexpr int OBJECTS_MAX = 16;

/* ---- cluster fixture ---- */

struct fixture {
        struct object *v[WEBHOOK_N_KINDS][OBJECTS_MAX];
        size_t n[WEBHOOK_N_KINDS];
        struct webhook_snapshot snapshot;
};

static const object_decode_fn decoders[WEBHOOK_N_KINDS] = { pool_decode, l2adv_decode, node_decode,
        service_decode, metadata_decode, bgppeer_decode, metadata_decode, bgpadv_decode, community_decode,
        bfdprofile_decode };

static void add(struct fixture *w, enum webhook_kind kind, const struct object_text *t)
{
        w->v[kind][w->n[kind]++] = object_make(decoders[kind], t);
}

static void fixture_fini(struct fixture *w)
{
        for (size_t k = 0; k < WEBHOOK_N_KINDS; k++)
                for (size_t i = 0; i < w->n[k]; i++)
                        object_free(w->v[k][i]);
}

static void fill_snapshot(struct fixture *w)
{
        w->snapshot.ns = NS;
        w->snapshot.lb_class = "";
        for (size_t k = 0; k < WEBHOOK_N_KINDS; k++)
                w->snapshot.lists[k] =
                        (struct webhook_object_list){ (const struct object *const *)w->v[k], w->n[k], true };
}

/* Creates the pools "gold" (10.0.0.0/28), "silver" (10.0.1.0/28, younger) and "broken" (invalid, includes
 * 10.0.2.0/28). Also creates an L2Advertisement for "gold", a Node and a namespace. */
static void fixture_init(struct fixture *w)
{
        *w = (struct fixture){};
        add(w, WEBHOOK_POOLS,
                &(struct object_text){ NS, "gold", 100, nullptr, "'addresses':['10.0.0.0/28']", nullptr });
        add(w, WEBHOOK_POOLS,
                &(struct object_text){ NS, "silver", 200, nullptr, "'addresses':['10.0.1.0/28']", nullptr });
        add(w, WEBHOOK_POOLS,
                &(struct object_text){ NS, "broken", 50, nullptr,
                        "'addresses':['10.0.2.0/28','10.0.3.9-10.0.3.1']", nullptr });
        add(w, WEBHOOK_L2ADVS,
                &(struct object_text){ NS, "ad", 100, nullptr, "'ipAddressPools':['gold']", nullptr });
        add(w, WEBHOOK_NODES,
                &(struct object_text){ nullptr, "n1", 1, "'labels':{'rack':'a'}", nullptr, nullptr });
        add(w, WEBHOOK_NAMESPACES,
                &(struct object_text){ nullptr, "default", 1, "'labels':{'team':'x'}", nullptr, nullptr });
        fill_snapshot(w);
}

/* ---- running a review ---- */

struct row {
        const char *name;
        const char *path, *kind, *op, *ns;
        /* The spec of the new and the old object, or the whole object if the text starts with '{'; nullptr if
         * absent. */
        const char *object, *old;
        const char *denial; /* Expected substring of the denial; nullptr if the request must be allowed. */
        const char *warning; /* Expected substring of a warning; nullptr for no warning, "" for any. */
        int code; /* Expected status code of the denial; 0 means 403. */
};

static void to_json_quotes(char *text)
{
        for (; *text; text++)
                if (*text == '\'')
                        *text = '"';
}

static void put_object(struct buf *b, const char *key, const struct row *row, const char *spec)
{
        if (!spec) {
                buf_addf(b, ",'%s':null", key);
                return;
        }
        if (*spec == '{')
                buf_addf(b, ",'%s':%s", key, spec);
        else
                buf_addf(b,
                        ",'%s':{'kind':'%s','metadata':{'name':'new','namespace':'%s','creationTimestamp':"
                        "'1970-01-01T00:10:00Z'},'spec':{%s}}",
                        key, row->kind, row->ns ? row->ns : NS, spec);
}

static char *build_review(const struct row *row)
{
        struct buf b = {};
        char *text;

        buf_addf(&b,
                "{'kind':'AdmissionReview','apiVersion':'admission.k8s.io/v1','request':{'uid':'u-1','kind':{'group':"
                "'metallb.io','version':'v1beta1','kind':'%s'},'name':'new','namespace':'%s','operation':'%s'",
                row->kind, row->ns ? row->ns : NS, row->op);
        put_object(&b, "object", row, row->object);
        put_object(&b, "oldObject", row, row->old);
        buf_adds(&b, "}}");
        text = buf_take(&b);
        ck_assert_ptr_nonnull(text);
        to_json_quotes(text);
        return text;
}

struct review_response {
        cJSON *tree;
        const cJSON *response;
        char warnings[4096];
};

static void run_review(struct review_response *ret, const struct row *row, const struct webhook_snapshot *w)
{
        CLEANUP(webhook_review_freep) struct webhook_review *a = nullptr;
        CLEANUP(freep) char *text = build_review(row);
        CLEANUP(buf_fini) struct buf out = {};
        const cJSON *list = nullptr, *item;
        struct err e = {};
        int r = webhook_review_new(&a, row->path, text, strlen(text), &e);

        ck_assert_msg(r == 0, "%s: %s", row->name, e.text);
        (void)webhook_review_required_kinds(a);
        webhook_review_respond(a, w, &out);
        ck_assert_int_eq(json_parse(&ret->tree, buf_str(&out), out.len), 0);
        ck_assert_str_eq(json_str_at(ret->tree, "kind", ""), "AdmissionReview");
        ck_assert_str_eq(json_str_at(ret->tree, "apiVersion", ""), "admission.k8s.io/v1");
        ck_assert_int_eq(json_obj(ret->tree, "response", &ret->response), 0);
        ck_assert_str_eq(json_str_at(ret->response, "uid", ""), "u-1");
        ret->warnings[0] = '\0';
        (void)json_arr(ret->response, "warnings", &list);
        cJSON_ArrayForEach (item, list) {
                size_t n = strlen(ret->warnings);

                ck_assert_uint_lt(strlen(item->valuestring), 257);
                (void)snprintf(ret->warnings + n, sizeof(ret->warnings) - n, "%s\n", item->valuestring);
        }
        ck_assert_int_eq(webhook_review_denial(a) == nullptr,
                cJSON_IsTrue(cJSON_GetObjectItem(ret->response, "allowed")));
}

static void check_row(const struct row *row, const struct webhook_snapshot *w)
{
        struct review_response a = {};
        const char *message;

        run_review(&a, row, w);
        message = json_str_at(a.response, "status.message", "");
        if (row->denial) {
                ck_assert_msg(
                        cJSON_IsFalse(cJSON_GetObjectItem(a.response, "allowed")), "%s: allowed", row->name);
                ck_assert_msg(strstr(message, row->denial), "%s: %s", row->name, message);
                ck_assert_int_eq(json_int_clamped(json_at(a.response, "status"), "code", 0),
                        row->code ? row->code : 403);
        } else {
                ck_assert_msg(cJSON_IsTrue(cJSON_GetObjectItem(a.response, "allowed")), "%s: %s", row->name,
                        message);
                ck_assert_int_eq(json_int_clamped(json_at(a.response, "status"), "code", 0), 200);
        }
        if (row->warning)
                ck_assert_msg(strstr(a.warnings, row->warning), "%s: warnings: %s", row->name, a.warnings);
        else
                ck_assert_msg(
                        row->denial || a.warnings[0] == '\0', "%s: warnings: %s", row->name, a.warnings);
        cJSON_Delete(a.tree);
}

#define ADDR(x)  "'addresses':['" x "']"
#define SEL(x)   "'serviceAllocation':{'serviceSelectors':[" x "]}"
#define NO_L2ADV "no valid L2Advertisement selects this pool"

static const struct row pool_rows[] = {
        { "a misspelled annotation", POOLS, "IPAddressPool", "CREATE", nullptr,
                "{'metadata':{'name':'new','namespace':'" NS
                "','annotations':{'metallb.io/reservedAddresses':'10.0.5.1'}},'spec':{'addresses':['10.0.5.0/28']}}",
                nullptr, nullptr, "did you mean metallb.io/reserved-addresses?", 0 },
        { "fine, without an ad", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.0/24"), nullptr,
                nullptr, nullptr, 0 },
        { "host bits", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.240/24"), nullptr, nullptr,
                "IPAddressPool new: 10.9.0.240/24 has host bits set and means all of 10.9.0.0-10.9.0.255",
                0 },
        { "many warnings", POOLS, "IPAddressPool", "CREATE", nullptr,
                "'addresses':['10.9.0.1/24','10.9.1.1/24','10.9.2.1/24','10.9.3.1/24','10.9.4.1/24']",
                nullptr, nullptr, "not shown: 2", 0 },
        { "a long warning is split between sentences", POOLS, "IPAddressPool", "CREATE", nullptr,
                ADDR("fd00:1111:2222:3333:4444:5555:6666:7777/112"), nullptr, nullptr,
                ":ffff.\nTo start at that IP", 0 },
        { "foreign namespace", POOLS, "IPAddressPool", "CREATE", "default", ADDR("10.9.0.0/24"), nullptr,
                "resource must be created in " NS " namespace: IPAddressPool objects in other", nullptr, 0 },
        { "update in a foreign namespace", POOLS, "IPAddressPool", "UPDATE", "default", ADDR("10.9.0.0/24"),
                ADDR("10.9.0.0/25"), nullptr, NO_L2ADV, 0 },
        { "no addresses", POOLS, "IPAddressPool", "CREATE", nullptr, "'addresses':[]", nullptr,
                "spec.addresses is empty", nullptr, 0 },
        { "bare address", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.1"), nullptr, "10.9.0.1/32",
                nullptr, 0 },
        { "backwards", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.9-10.9.0.1"), nullptr,
                "10.9.0.9-10.9.0.1", nullptr, 0 },
        { "two families", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.9-fc00::1"), nullptr,
                "10.9.0.9-fc00::1", nullptr, 0 },
        { "two families beside a valid range", POOLS, "IPAddressPool", "CREATE", nullptr,
                "'addresses':['10.9.0.9-fc00::1','10.9.1.0/28']", nullptr, "10.9.0.9-fc00::1", nullptr, 0 },
        { "overlaps itself", POOLS, "IPAddressPool", "CREATE", nullptr,
                "'addresses':['10.9.0.0/24','10.9.0.7/32']", nullptr, "overlaps with already defined CIDR",
                nullptr, 0 },
        { "overlaps another", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.0.0.8-10.0.0.100"), nullptr,
                "of the older pool \"gold\"", nullptr, 0 },
        { "a range out of another", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.0.0.4/31"), nullptr,
                "\"gold\"", nullptr, 0 },
        { "one address out of another", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.0.0.5/32"),
                nullptr, nullptr,
                "IPAddressPool new overlaps pool gold and assigns no IPs until you delete that pool or remove the overlap",
                0 },
        { "one address out of another, and others", POOLS, "IPAddressPool", "CREATE", nullptr,
                "'addresses':['10.0.0.5/32','10.9.0.0/24']", nullptr, nullptr, "overlaps pool gold and", 0 },
        { "another under a new name", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.0.0.0/28"), nullptr,
                nullptr,
                "IPAddressPool new overlaps pool gold and assigns no IPs until you delete that pool or remove the overlap",
                0 },
        { "as v4-mapped", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("::ffff:10.0.0.0/124"), nullptr,
                nullptr, "overlaps pool gold and", 0 },
        { "all of another, and more", POOLS, "IPAddressPool", "CREATE", nullptr,
                "'addresses':['10.0.0.0/28','10.9.0.0/24']", nullptr, "\"gold\"", nullptr, 0 },
        { "overlaps one that is broken", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.0.2.0/24"),
                nullptr, nullptr, nullptr, 0 },
        { "selector without values", POOLS, "IPAddressPool", "CREATE", nullptr,
                ADDR("10.9.0.0/24") "," SEL("{'matchExpressions':[{'key':'a','operator':'In'}]}"), nullptr,
                "serviceSelectors", nullptr, 0 },
        { "selector twice", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.0/24") "," SEL("{},{}"),
                nullptr, "duplicate definition of serviceSelectors", nullptr, 0 },
        { "namespace twice", POOLS, "IPAddressPool", "CREATE", nullptr,
                ADDR("10.9.0.0/24") ",'serviceAllocation':{'namespaces':['a','a']}", nullptr,
                "duplicate definition in namespaces field", nullptr, 0 },
        { "negative priority", POOLS, "IPAddressPool", "CREATE", nullptr,
                ADDR("10.9.0.0/24") ",'serviceAllocation':{'priority':-5}", nullptr, nullptr, nullptr, 0 },
        { "an edit that fixes nothing", POOLS, "IPAddressPool", "UPDATE", nullptr, ADDR("10.9.0.2"),
                ADDR("10.9.0.1"), "10.9.0.2", nullptr, 0 },
        { "labels of a bad one", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'new','labels':{'a':'b'}},'spec':{'addresses':['10.9.0.1']}}",
                "{'metadata':{'name':'new'},'spec':{'addresses':['10.9.0.1']}}", nullptr, "is still invalid",
                0 },
        { "a bad annotation is another mistake", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'new','annotations':{'metallb.io/reserved-addresses':'x'}},'spec':{'addresses':['10.9.0."
                "0/24']}}",
                "{'metadata':{'name':'new'},'spec':{'addresses':['10.9.0.0/24']}}", "reserved-addresses",
                nullptr, 0 },
        { "being deleted", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'new','deletionTimestamp':'2026-01-01T00:00:00Z'},'spec':{'addresses':['x']}}",
                "{'metadata':{'name':'new'},'spec':{'addresses':['y']}}", nullptr, nullptr, 0 },
        { "growing into another", POOLS, "IPAddressPool", "UPDATE", nullptr, ADDR("10.0.0.0/16"),
                ADDR("10.0.9.0/24"), "of the older pool", nullptr, 0 },
        { "an older one growing into a younger", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'gold','creationTimestamp':'1970-01-01T00:01:40Z'},'spec':{'addresses':['10.0.0.0/"
                "23']}}",
                "{'metadata':{'name':'gold','creationTimestamp':'1970-01-01T00:01:40Z'},'spec':{'addresses':['10.0.0.0/"
                "28']}}",
                "pool \"silver\" invalid", nullptr, 0 },
        { "covered", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'gold','creationTimestamp':'1970-01-01T00:01:40Z'},'spec':{'addresses':['10.0.0.0/"
                "27']}}",
                "{'metadata':{'name':'gold','creationTimestamp':'1970-01-01T00:01:40Z'},'spec':{'addresses':['10.0.0.0/"
                "28']}}",
                nullptr, nullptr, 0 },
        { "deleted", POOLS, "IPAddressPool", "DELETE", nullptr, nullptr, ADDR("10.9.0.0/24"), nullptr,
                nullptr, 0 },
        { "of another kind", POOLS, "L2Advertisement", "CREATE", nullptr, "", nullptr, "not L2Advertisement",
                nullptr, 400 },
        { "no object", POOLS, "IPAddressPool", "CREATE", nullptr, nullptr, nullptr, "has no object", nullptr,
                400 },
        { "no metadata", POOLS, "IPAddressPool", "CREATE", nullptr, "{'spec':{}}", nullptr,
                "no metadata.name", nullptr, 400 },
        { "generateName", POOLS, "IPAddressPool", "CREATE", nullptr,
                "{'metadata':{'generateName':'x'},'spec':{'addresses':['10.9.0.0/24']}}", nullptr, nullptr,
                nullptr, 0 },
        { "connect", POOLS, "IPAddressPool", "CONNECT", nullptr, "'addresses':[]", nullptr, nullptr, nullptr,
                0 },
};

static const struct row l2adv_rows[] = {
        { "empty", L2ADVS, "L2Advertisement", "CREATE", nullptr, "", nullptr, nullptr, nullptr, 0 },
        { "by name", L2ADVS, "L2Advertisement", "CREATE", nullptr, "'ipAddressPools':['gold']", nullptr,
                nullptr, nullptr, 0 },
        { "unknown pools", L2ADVS, "L2Advertisement", "CREATE", nullptr, "'ipAddressPools':['gold','tin']",
                nullptr, nullptr, "IPAddressPool not found: \"tin\"", 0 },
        { "only unknown pools", L2ADVS, "L2Advertisement", "CREATE", nullptr, "'ipAddressPools':['tin']",
                nullptr, nullptr, "no IPAddressPool is selected", 0 },
        { "no pool by label", L2ADVS, "L2Advertisement", "CREATE", nullptr,
                "'ipAddressPoolSelectors':[{'matchLabels':{'a':'b'}}]", nullptr, nullptr,
                "no IPAddressPool is selected", 0 },
        { "no node", L2ADVS, "L2Advertisement", "CREATE", nullptr,
                "'nodeSelectors':[{'matchLabels':{'rack':'z'}}]", nullptr, nullptr, "no node is selected",
                0 },
        { "a node", L2ADVS, "L2Advertisement", "CREATE", nullptr,
                "'nodeSelectors':[{'matchLabels':{'rack':'a'}}]", nullptr, nullptr, nullptr, 0 },
        { "pool twice", L2ADVS, "L2Advertisement", "CREATE", nullptr, "'ipAddressPools':['gold','gold']",
                nullptr, "duplicate definition of ipAddressPools \"gold\"", nullptr, 0 },
        { "selector twice", L2ADVS, "L2Advertisement", "CREATE", nullptr, "'nodeSelectors':[{},{}]", nullptr,
                "duplicate definition of nodeSelectors", nullptr, 0 },
        { "operator", L2ADVS, "L2Advertisement", "CREATE", nullptr,
                "'serviceSelectors':[{'matchExpressions':[{'key':'a','operator':'Is'}]}]", nullptr,
                "unknown operator \"Is\"", nullptr, 0 },
        { "interface twice", L2ADVS, "L2Advertisement", "CREATE", nullptr, "'interfaces':['a','a']", nullptr,
                nullptr, nullptr, 0 },
        { "foreign namespace", L2ADVS, "L2Advertisement", "CREATE", "default", "", nullptr,
                "resource must be created in ", nullptr, 0 },
        { "a bad one's labels", L2ADVS, "L2Advertisement", "UPDATE", nullptr, "'ipAddressPools':['a','a']",
                "'ipAddressPools':['a','a']", nullptr, "is still invalid", 0 },
        { "a taint with its effect", L2ADVS, "L2Advertisement", "CREATE", nullptr,
                "{'metadata':{'name':'new','annotations':{'metallb.io/avoid-taints':'a:NoSchedule'}}}",
                nullptr, nullptr, nullptr, 0 },
        { "no taint", L2ADVS, "L2Advertisement", "CREATE", nullptr,
                "{'metadata':{'name':'new','annotations':{'metallb.io/avoid-taints':'true'}}}", nullptr,
                nullptr, "matches only a taint with that key", 0 },
        { "deleted", L2ADVS, "L2Advertisement", "DELETE", nullptr, nullptr, "", nullptr, nullptr, 0 },
};

#define PEER "'myASN':1,'peerASN':2,'peerAddress':'192.0.2.1'"

static const struct row bgp_rows[] = {
        { "peer", PEERS, "BGPPeer", "CREATE", nullptr,
                PEER ",'holdTime':'90s','keepaliveTime':'1m30s','connectTime':'1.5s'", nullptr, nullptr,
                nullptr, 0 },
        { "peer elsewhere", PEERS, "BGPPeer", "CREATE", "default", PEER, nullptr,
                "resource must be created in ", nullptr, 0 },
        { "peer address", PEERS, "BGPPeer", "CREATE", nullptr, "'myASN':1,'peerASN':2,'peerAddress':'x'",
                nullptr, "invalid BGPPeer address: peerAddress \"x\"", nullptr, 0 },
        { "router id", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'routerID':'1.2.3'", nullptr, "routerID",
                nullptr, 0 },
        { "router id, IPv6", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'routerID':'fc00::1'", nullptr,
                nullptr, "routerID is ignored", 0 },
        { "no own ASN", PEERS, "BGPPeer", "CREATE", nullptr, "'peerASN':2,'peerAddress':'192.0.2.1'", nullptr,
                "no myASN", nullptr, 0 },
        { "multi hop to its own ASN", PEERS, "BGPPeer", "CREATE", nullptr,
                "'myASN':2,'peerASN':2,'peerAddress':'192.0.2.1','ebgpMultiHop':true", nullptr,
                "ebgpMultiHop", nullptr, 0 },
        { "multi hop", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'ebgpMultiHop':true", nullptr, nullptr,
                nullptr, 0 },
        { "source", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'sourceAddress':'1.2.3'", nullptr,
                "sourceAddress", nullptr, 0 },
        { "hold time", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'holdTime':'90'", nullptr,
                "holdTime \"90\"", nullptr, 0 },
        { "hold time 0", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'holdTime':'0'", nullptr, nullptr,
                "holdTime is 0", 0 },
        { "hold time 3s", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'holdTime':'3s'", nullptr, nullptr,
                nullptr, 0 },
        { "hold time that is 0 on the wire", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'holdTime':'999ms'",
                nullptr, nullptr, "holdTime is 0", 0 },
        { "hold time too short", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'holdTime':'2.9s'", nullptr,
                "holdTime must be 0 or at least 3s", nullptr, 0 },
        { "hold time below 0", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'holdTime':'-1m'", nullptr,
                "holdTime must be", nullptr, 0 },
        { "hold time from a keepalive time", PEERS, "BGPPeer", "CREATE", nullptr,
                PEER ",'keepaliveTime':'0.9s'", nullptr, "three times keepaliveTime", nullptr, 0 },
        { "keepalive time longer", PEERS, "BGPPeer", "CREATE", nullptr,
                PEER ",'holdTime':'1m','keepaliveTime':'0h1m0.5s'", nullptr,
                "keepaliveTime must not be longer", nullptr, 0 },
        { "keepalive time alone", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'keepaliveTime':'1s'", nullptr,
                nullptr, nullptr, 0 },
        { "no address", PEERS, "BGPPeer", "CREATE", nullptr, "'myASN':1,'peerASN':2", nullptr,
                "neither peerAddress", nullptr, 0 },
        { "address and interface", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'interface':'eth0'", nullptr,
                "are mutually exclusive", nullptr, 0 },
        { "no ASN", PEERS, "BGPPeer", "CREATE", nullptr, "'myASN':1,'peerAddress':'192.0.2.1'", nullptr,
                "neither peerASN", nullptr, 0 },
        { "two ASNs", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'dynamicASN':'external'", nullptr,
                "are mutually exclusive", nullptr, 0 },
        { "two passwords", PEERS, "BGPPeer", "CREATE", nullptr,
                PEER ",'password':'a','passwordSecret':{'name':'b'}", nullptr, "are mutually exclusive",
                nullptr, 0 },
        { "node selectors", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'nodeSelectors':[{},{}]", nullptr,
                "duplicate definition of nodeSelectors", nullptr, 0 },
        { "disableMP", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'disableMP':true", nullptr, nullptr,
                "disableMP is deprecated", 0 },
        { "labels of a bad peer", PEERS, "BGPPeer", "UPDATE", nullptr, "'myASN':1", "'myASN':1", nullptr,
                "the BGPPeer is still invalid", 0 },
        { "advertisement", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr,
                "'aggregationLength':28,'communities':['alias','65535:65535','large:1:2:4294967295']",
                nullptr, nullptr, "does not take effect yet", 0 },
        { "aggregation", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr, "'aggregationLength':33", nullptr,
                "aggregationLength", nullptr, 0 },
        { "aggregation, IPv6", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr, "'aggregationLengthV6':129",
                nullptr, "aggregationLengthV6", nullptr, 0 },
        { "aggregation and service selectors", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr,
                "'aggregationLength':24,'serviceSelectors':[{'matchLabels':{'a':'b'}}]", nullptr,
                "are mutually exclusive", nullptr, 0 },
        { "no aggregation and service selectors", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr,
                "'aggregationLength':32,'serviceSelectors':[{'matchLabels':{'a':'b'}}]", nullptr, nullptr,
                nullptr, 0 },
        { "community value", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr, "'communities':['1:65536']",
                nullptr, "1:65536", nullptr, 0 },
        { "pools twice", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr, "'ipAddressPools':['a','a']",
                nullptr, "duplicate", nullptr, 0 },
        { "peers of a wrong type", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr, "'peers':'a'", nullptr,
                "must be a list", nullptr, 0 },
        { "service selectors", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr,
                "'serviceSelectors':[{'matchLabels':{'!':'x'}}]", nullptr, "serviceSelectors[0]", nullptr,
                0 },
        { "communities", COMMUNITIES, "Community", "CREATE", nullptr,
                "'communities':[{'name':'a','value':'1:2'},{'name':'b','value':'large:1:2:3'}]", nullptr,
                nullptr, nullptr, 0 },
        { "community", COMMUNITIES, "Community", "CREATE", nullptr,
                "'communities':[{'name':'a','value':'1:2:3'}]", nullptr,
                "expected community to be of format large", nullptr, 0 },
        { "community, too many digits", COMMUNITIES, "Community", "CREATE", nullptr,
                "'communities':[{'name':'a','value':'00000000001:1'}]", nullptr,
                "invalid community value: invalid section", nullptr, 0 },
        { "community twice", COMMUNITIES, "Community", "UPDATE", nullptr,
                "'communities':[{'name':'a','value':'1:2'},{'name':'a','value':'1:3'}]", "", "duplicate",
                nullptr, 0 },
        { "profile", BFD, "BFDProfile", "CREATE", nullptr, "", nullptr, nullptr, nullptr, 0 },
        { "profile elsewhere", BFD, "BFDProfile", "CREATE", "x", "", nullptr, "resource must be created in ",
                nullptr, 0 },
        { "profile deleted", BFD, "BFDProfile", "DELETE", nullptr, nullptr, "", nullptr, nullptr, 0 },
};

TEST(validates_pools, .rows = ARRAY_LEN(pool_rows))
{
        struct fixture w;

        fixture_init(&w);
        check_row(&pool_rows[_i], &w.snapshot);
        fixture_fini(&w);
}

TEST(validates_l2advs, .rows = ARRAY_LEN(l2adv_rows))
{
        struct fixture w;

        fixture_init(&w);
        check_row(&l2adv_rows[_i], &w.snapshot);
        fixture_fini(&w);
}

static void bgp_fixture_init(struct fixture *w)
{
        fixture_init(w);
        add(w, WEBHOOK_BGP_PEERS,
                &(struct object_text){ NS, "peer", 1, nullptr, PEER ",'bfdProfile':'used'", nullptr });
        add(w, WEBHOOK_BFD_PROFILES, &(struct object_text){ NS, "used", 1, nullptr, nullptr, nullptr });
        add(w, WEBHOOK_COMMUNITIES,
                &(struct object_text){
                        NS, "names", 900, nullptr, "'communities':[{'name':'a','value':'1:2'}]", nullptr });
        add(w, WEBHOOK_BGP_ADVS,
                &(struct object_text){ NS, "stored", 900, nullptr,
                        "'ipAddressPools':['silver','new'],'aggregationLength':28,'localPref':5,'communities':['a']",
                        nullptr });
        fill_snapshot(w);
}

#define NAMED(name, spec) "{'metadata':{'name':'" name "','generation':2},'spec':{" spec "}}"

static const struct row bgp_cross_rows[] = {
        { "aggregate larger than a pool", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr,
                "'aggregationLength':27", nullptr,
                "invalid aggregation length 27: prefix 28 in this pool is more specific than the aggregation length for addresses 10.0.0.0/28",
                nullptr, 0 },
        { "another localPref", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr, "'aggregationLength':28",
                nullptr, "BGPAdvertisement stored sets 5", nullptr, 0 },
        { "another localPref on a node", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr,
                "'aggregationLength':28,'nodeSelectors':[{'matchLabels':{'rack':'a'}}]", nullptr,
                "stored sets 5", nullptr, 0 },
        { "no conflict with itself", BGP_ADVS, "BGPAdvertisement", "UPDATE", nullptr,
                NAMED("stored", "'aggregationLength':28"), "", nullptr, nullptr, 0 },
        { "known alias", BGP_ADVS, "BGPAdvertisement", "CREATE", nullptr, "'communities':['a']", nullptr,
                nullptr, nullptr, 0 },
        { "alias of another Community", COMMUNITIES, "Community", "CREATE", nullptr,
                "'communities':[{'name':'a','value':'1:3'}]", nullptr, "Community names defines too", nullptr,
                0 },
        { "alias in use removed", COMMUNITIES, "Community", "UPDATE", nullptr,
                NAMED("names", "'communities':[]"), "", nullptr, "makes BGPAdvertisement stored invalid", 0 },
        { "second peer that shares the session", PEERS, "BGPPeer", "CREATE", nullptr,
                PEER ",'bfdProfile':'used'", nullptr, nullptr, nullptr, 0 },
        { "second peer for one router", PEERS, "BGPPeer", "CREATE", nullptr, PEER, nullptr, nullptr,
                "BGPPeer peer connects the same node", 0 },
        { "second peer with a password", PEERS, "BGPPeer", "CREATE", nullptr,
                PEER ",'bfdProfile':'used','password':'a'", nullptr, nullptr,
                "BGPPeer peer connects the same node", 0 },
        { "missing profile", PEERS, "BGPPeer", "CREATE", nullptr, PEER ",'bfdProfile':'x'", nullptr, nullptr,
                "BFDProfile x does not exist", 0 },
        { "any Secret", PEERS, "BGPPeer", "CREATE", nullptr,
                PEER ",'peerPort':1,'passwordSecret':{'name':'x'}", nullptr, nullptr, nullptr, 0 },
        { "invalid profile", BFD, "BFDProfile", "CREATE", nullptr, "'detectMultiplier':1", nullptr,
                "detectMultiplier", nullptr, 0 },
        { "pool smaller than an aggregate", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.0/29"),
                nullptr, nullptr, "makes BGPAdvertisement stored invalid", 0 },
        { "pool that only BGP advertises", POOLS, "IPAddressPool", "UPDATE", nullptr, ADDR("10.9.0.0/27"),
                ADDR("10.9.0.0/28"), nullptr, nullptr, 0 },
};

TEST(checks_bgp_objects_against_others, .rows = ARRAY_LEN(bgp_cross_rows))
{
        struct fixture w;

        bgp_fixture_init(&w);
        check_row(&bgp_cross_rows[_i], &w.snapshot);
        fixture_fini(&w);
}

TEST(accepts_references_to_kinds_that_cannot_be_listed)
{
        const struct webhook_snapshot unknown = { .ns = NS };

        check_row(&(struct row){ "alias", BGP_ADVS, "BGPAdvertisement", "CREATE",
                          .object = "'communities':['a']" },
                &unknown);
        check_row(&(struct row){ "profile", PEERS, "BGPPeer", "CREATE", .object = PEER ",'bfdProfile':'x'" },
                &unknown);
}

TEST(warns_if_bgp_is_off)
{
        check_row(&(struct row){ "", PEERS, "BGPPeer", "CREATE", .object = PEER,
                          .warning = "speaker.bgp.enabled=true" },
                &(struct webhook_snapshot){ .ns = NS, .bgp_disabled = true });
}

TEST(validates_bgp_kinds, .rows = ARRAY_LEN(bgp_rows))
{
        struct fixture w;

        fixture_init(&w);
        check_row(&bgp_rows[_i], &w.snapshot);
        fixture_fini(&w);
}

/* Adds the report of a speaker whose node is on 10.0.0.0/16. */
static void add_node_report(struct fixture *w)
{
        add(w, WEBHOOK_CONFSTATES,
                &(struct object_text){ NS, "speaker-n1", 1,
                        "'annotations':{'metallb.io/node-report':'{\\'v\\':2,\\'links\\':[{\\'n\\':\\'e\\',"
                        "\\'mac\\':\\'02:00:00:00:00:01\\',\\'nets\\':[\\'10.0.0.0/16\\']}]}'}",
                        nullptr, nullptr });
}

static const struct row announcement_rows[] = {
        { "a pool without an L2Advertisement", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "'addresses':['10.0.5.0/28']", "'addresses':['10.0.5.0/28']", nullptr, "not announced", 0 },
        { "an L2Advertisement without a pool", L2ADVS, "L2Advertisement", "CREATE", nullptr,
                "'ipAddressPools':['zz']", nullptr, nullptr, "not fully effective", 0 },
        { "a pool outside the subnets", POOLS, "IPAddressPool", "CREATE", nullptr,
                "'addresses':['10.9.5.0/28']", nullptr, nullptr, "subnet", 0 },
};

TEST(warns_about_announcements_only_with_speakers, .rows = ARRAY_LEN(announcement_rows))
{
        struct row row = announcement_rows[_i];
        struct fixture w;

        fixture_init(&w);
        add_node_report(&w);
        fill_snapshot(&w);
        check_row(&row, &w.snapshot);
        w.snapshot.speakers_disabled = true;
        row.warning = nullptr;
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

/* Without any cluster state, only the object itself is validated, and validation must not crash. */
TEST(validates_without_cluster_state, .rows = ARRAY_LEN(pool_rows))
{
        const struct webhook_snapshot w = { .ns = NS, .lb_class = "" };
        struct review_response a = {};

        run_review(&a, &pool_rows[_i], &w);
        if (!pool_rows[_i].denial)
                ck_assert(cJSON_IsTrue(cJSON_GetObjectItem(a.response, "allowed")));
        cJSON_Delete(a.tree);
}

TEST(denies_deleting_used_bfd_profile)
{
        const struct row row = { "", BFD, "BFDProfile", "DELETE", nullptr, nullptr,
                "{'metadata':{'name':'used'}}", "BGPPeer \"peer\" uses it; remove its spec.bfdProfile first",
                nullptr, 0 };
        CLEANUP(freep) char *text = build_review(&row), *at = nullptr;
        CLEANUP(webhook_review_freep) struct webhook_review *a = nullptr;
        CLEANUP(buf_fini) struct buf out = {};
        struct fixture w;
        struct err e = {};

        bgp_fixture_init(&w);
        at = strstr(text, "\"name\":\"new\"");
        /* With an empty request.name, the name is taken from the object. */
        memcpy(at, "\"name\":\"\"   ", 12);
        at = nullptr;
        ck_assert_int_eq(webhook_review_new(&a, row.path, text, strlen(text), &e), 0);
        ck_assert_uint_eq(webhook_review_required_kinds(a), 1u << WEBHOOK_BGP_PEERS);
        webhook_review_respond(a, &w.snapshot, &out);
        ck_assert_ptr_nonnull(webhook_review_denial(a));
        ck_assert_ptr_nonnull(strstr(
                webhook_review_denial(a), "BGPPeer \"peer\" uses it; remove its spec.bfdProfile first"));
        fixture_fini(&w);
}

/* ---- pools that already overlap ---- */

static const struct row existing_overlap_rows[] = {
        { "the older of two that overlap stays editable", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'old','creationTimestamp':'1970-01-01T00:00:10Z'},'spec':{'addresses':['10.5.0.0/"
                "24'],'autoAssign':false}}",
                "{'metadata':{'name':'old','creationTimestamp':'1970-01-01T00:00:10Z'},'spec':{'addresses':['10.5.0.0/"
                "24']}}",
                nullptr, NO_L2ADV, 0 },
        { "the younger one is told", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'young','creationTimestamp':'1970-01-01T00:00:20Z'},'spec':{'addresses':['10.5.0.9/"
                "32'],'autoAssign':false}}",
                "{'metadata':{'name':'young','creationTimestamp':'1970-01-01T00:00:20Z'},'spec':{'addresses':['10.5.0.9/"
                "32']}}",
                nullptr, "young overlaps pool old and assigns no IPs", 0 },
        { "and may be", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'young','creationTimestamp':'1970-01-01T00:00:20Z'},'spec':{'addresses':['10.6.0.9/"
                "32']}}",
                "{'metadata':{'name':'young','creationTimestamp':'1970-01-01T00:00:20Z'},'spec':{'addresses':['10.5.0.9/"
                "32']}}",
                nullptr, NO_L2ADV, 0 },
        { "its labels", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'young','labels':{'a':'b'},'creationTimestamp':'1970-01-01T00:00:20Z'},'spec':{"
                "'addresses':['10.5.0.9/32']}}",
                "{'metadata':{'name':'young','creationTimestamp':'1970-01-01T00:00:20Z'},'spec':{'addresses':['10.5.0.9/"
                "32']}}",
                nullptr, NO_L2ADV, 0 },
        { "a working one may not be spoilt", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'good','creationTimestamp':'1970-01-01T00:00:30Z'},'spec':{'addresses':['10.7.0.0/"
                "24','10.5.0.7/32']}}",
                "{'metadata':{'name':'good','creationTimestamp':'1970-01-01T00:00:30Z'},'spec':{'addresses':['10.7.0.0/"
                "24']}}",
                "of the older pool \"old\"", nullptr, 0 },
        { "a third that meets only the bad one", POOLS, "IPAddressPool", "CREATE", nullptr,
                ADDR("10.5.1.0/24"), nullptr, nullptr, nullptr, 0 },
        { "nor may it become another", POOLS, "IPAddressPool", "UPDATE", nullptr,
                "{'metadata':{'name':'good','creationTimestamp':'1970-01-01T00:00:30Z'},'spec':{'addresses':['10.5.0.0/"
                "24']}}",
                "{'metadata':{'name':'good','creationTimestamp':'1970-01-01T00:00:30Z'},'spec':{'addresses':['10.7.0.0/"
                "24']}}",
                "of the older pool \"old\"", nullptr, 0 },
};

TEST(handles_existing_overlaps, .rows = ARRAY_LEN(existing_overlap_rows))
{
        struct fixture w = {};

        add(&w, WEBHOOK_POOLS,
                &(struct object_text){ NS, "old", 10, nullptr, "'addresses':['10.5.0.0/24']", nullptr });
        add(&w, WEBHOOK_POOLS,
                &(struct object_text){ NS, "young", 20, nullptr,
                        _i == 5 ? "'addresses':['10.5.0.9/32','10.5.1.9/32']" : "'addresses':['10.5.0.9/32']",
                        nullptr });
        add(&w, WEBHOOK_POOLS,
                &(struct object_text){ NS, "good", 30, nullptr, "'addresses':['10.7.0.0/24']", nullptr });
        fill_snapshot(&w);
        check_row(&existing_overlap_rows[_i], &w.snapshot);
        fixture_fini(&w);
}

/* ---- impact on Services ---- */

#define LB         "'type':'LoadBalancer','clusterIPs':['10.96.0.1'],'ports':[{'port':80}]"
#define INGRESS(x) "'loadBalancer':{'ingress':[{'ip':'" x "'}]}"

static const struct {
        /* The pool's spec before and after the change; updated is nullptr for a deletion. */
        const char *name, *old, *updated;
        /* Expected substring of the warning; nullptr if no warning may mention a Service. */
        const char *warning;
} impact_rows[] = {
        { "shrunk below a", ADDR("10.0.0.0/28"), ADDR("10.0.0.4-10.0.0.15"), "of Service default/a;" },
        { "shrunk below both", ADDR("10.0.0.0/28"), ADDR("10.0.0.8/29"), "of Services default/a, other/b;" },
        { "grown", ADDR("10.0.0.0/28"), ADDR("10.0.0.0/27"), nullptr },
        { "split", ADDR("10.0.0.0/28"), "'addresses':['10.0.0.0/29','10.0.0.8/29']", nullptr },
        { "no longer automatic", ADDR("10.0.0.0/28"), ADDR("10.0.0.0/28") ",'autoAssign':false", nullptr },
        { "pinned to a namespace", ADDR("10.0.0.0/28"),
                ADDR("10.0.0.0/28") ",'serviceAllocation':{'namespaces':['other']}",
                "of Service default/a;" },
        { "by namespace label", ADDR("10.0.0.0/28"),
                ADDR("10.0.0.0/28") ",'serviceAllocation':{'namespaceSelectors':[{'matchLabels':{'team':'x'}}]}",
                "of Service other/b;" },
        { "by a label that no namespace has", ADDR("10.0.0.0/28"),
                ADDR("10.0.0.0/28") ",'serviceAllocation':{'namespaceSelectors':[{'matchLabels':{'team':'none'}}]}",
                nullptr },
        { "by service label", ADDR("10.0.0.0/28"), ADDR("10.0.0.0/28") "," SEL("{'matchLabels':{'app':'a'}}"),
                "of Service other/b;" },
        { "priority", ADDR("10.0.0.0/28"), ADDR("10.0.0.0/28") ",'serviceAllocation':{'priority':1}",
                nullptr },
        { "no buggy ones", ADDR("10.0.0.0/28"), ADDR("10.0.0.0/28") ",'avoidBuggyIPs':true", nullptr },
        { "deleted", ADDR("10.0.0.0/28"), nullptr, "of Services default/a, other/b;" },
        { "what is lost already is nobody's loss", ADDR("10.0.0.0/28") "," SEL("{'matchLabels':{'app':'c'}}"),
                ADDR("10.0.0.8/29"), nullptr },
};

static void put_services(struct fixture *w)
{
        add(w, WEBHOOK_SERVICES,
                &(struct object_text){ "default", "a", 10, "'labels':{'app':'a'}", LB, INGRESS("10.0.0.1") });
        add(w, WEBHOOK_SERVICES, &(struct object_text){ "other", "b", 20, nullptr, LB, INGRESS("10.0.0.5") });
        add(w, WEBHOOK_SERVICES,
                &(struct object_text){ "default", "elsewhere", 5, nullptr, LB, INGRESS("10.0.1.1") });
        add(w, WEBHOOK_SERVICES, &(struct object_text){ "default", "pending", 5, nullptr, LB, nullptr });
        add(w, WEBHOOK_SERVICES,
                &(struct object_text){ "default", "other-class", 5, nullptr, LB ",'loadBalancerClass':'x'",
                        INGRESS("10.0.0.2") });
        add(w, WEBHOOK_SERVICES,
                &(struct object_text){
                        "default", "no-lb", 5, nullptr, "'type':'ClusterIP'", INGRESS("10.0.0.3") });
        fill_snapshot(w);
}

static char *pool_text(const char *spec)
{
        struct buf b = {};

        if (!spec)
                return nullptr;
        buf_addf(&b, "{'metadata':{'name':'gold','creationTimestamp':'1970-01-01T00:01:40Z'},'spec':{%s}}",
                spec);
        return buf_take(&b);
}

TEST(warns_about_lost_addresses, .rows = ARRAY_LEN(impact_rows))
{
        CLEANUP(freep)
        char *old = pool_text(impact_rows[_i].old), *updated = pool_text(impact_rows[_i].updated);
        const struct row row = { impact_rows[_i].name, POOLS, "IPAddressPool", updated ? "UPDATE" : "DELETE",
                nullptr, updated, old, nullptr, nullptr, 0 };
        struct review_response a = {};
        struct fixture w;

        fixture_init(&w);
        put_services(&w);
        run_review(&a, &row, &w.snapshot);
        ck_assert(cJSON_IsTrue(cJSON_GetObjectItem(a.response, "allowed")));
        if (impact_rows[_i].warning)
                ck_assert_msg(strstr(a.warnings, impact_rows[_i].warning), "%s: %s", row.name, a.warnings);
        else
                ck_assert_msg(!strstr(a.warnings, "Service "), "%s: %s", row.name, a.warnings);
        cJSON_Delete(a.tree);
        fixture_fini(&w);
}

#define HAD(ip, at) \
        "'conditions':[{'type':'other'},{'type':'metallb.io/FormerIPs','message':'" ip \
        " (taken away by the configuration at " at "T00:00:00Z)'}]"
#define TODAY "1970-01-03"

static const struct {
        const char *status, *old, *updated, *warning;
} revert_rows[] = {
        { INGRESS("10.0.0.9") "," HAD("10.0.0.1", TODAY), ADDR("10.0.0.8/29"), ADDR("10.0.0.0/29"),
                "releases the IP of Service default/a; if it does not get its former IP back, run `kubectl metallb reclaim -A --at " TODAY
                "T00:00:00Z`" },
        { INGRESS("10.0.0.9") "," HAD("10.0.0.1", "1970-01-01"), ADDR("10.0.0.8/29"), ADDR("10.0.0.0/29"),
                "it gets a new IP" },
        { INGRESS("10.0.0.9") "," HAD("10.0.0.1", TODAY), ADDR("10.0.0.8/29"), ADDR("10.0.0.0/28"),
                "allows the former IP of Service default/a; to give it back, run `kubectl metallb reclaim -A --at " TODAY
                "T00:00:00Z`" },
        { INGRESS("10.0.1.1") "," HAD("10.0.0.1", TODAY), nullptr, ADDR("10.0.0.0/28"),
                "allows the former IP of Service default/a" },
        { INGRESS("10.0.0.9") "," HAD("10.0.0.1", TODAY), ADDR("10.0.0.0/28"), ADDR("10.0.0.0/27"), nullptr },
        { INGRESS("10.0.0.9") "," HAD("10.0.2.1", TODAY), ADDR("10.0.0.8/29"), ADDR("10.0.0.0/28"), nullptr },
        { INGRESS("10.0.0.9") "," HAD("10.0.2.1", TODAY), ADDR("10.0.0.8/29"), ADDR("10.0.0.0/29"),
                "it gets a new IP" },
        { HAD("10.0.0.1", TODAY), ADDR("10.0.0.8/29"), ADDR("10.0.0.0/28"), nullptr },
};

TEST(the_warning_for_a_revert_names_reclaim, .rows = ARRAY_LEN(revert_rows))
{
        CLEANUP(freep)
        char *old = pool_text(revert_rows[_i].old), *updated = pool_text(revert_rows[_i].updated);
        const struct row row = { "", POOLS, "IPAddressPool", old ? "UPDATE" : "CREATE", nullptr, updated, old,
                nullptr, nullptr, 0 };
        const char *warning = revert_rows[_i].warning;
        struct review_response a = {};
        struct fixture w = {};

        add(&w, WEBHOOK_SERVICES,
                &(struct object_text){ "default", "a", 10, nullptr, LB, revert_rows[_i].status });
        fill_snapshot(&w);
        w.snapshot.now_s = 2 * FORMER_IPS_RECENT_S + 60;
        run_review(&a, &row, &w.snapshot);
        ck_assert_msg(warning ? strstr(a.warnings, warning) != nullptr : !strstr(a.warnings, "Service "),
                "%s", a.warnings);
        cJSON_Delete(a.tree);
        fixture_fini(&w);
}

/* The edit reverts six changes, which is more than get a command. */
TEST(each_reverted_change_has_a_warning_of_its_own)
{
        CLEANUP(freep) char *old = pool_text(ADDR("10.0.0.8/29")), *updated = pool_text(ADDR("10.0.0.0/29"));
        const struct row row = { "", POOLS, "IPAddressPool", "UPDATE", nullptr, updated, old, nullptr,
                nullptr, 0 };
        struct review_response a = {};
        struct fixture w = {};

        for (int i = 0; i < 7; i++) {
                const char name[] = { (char)('a' + i), '\0' };
                char status[256];

                (void)snprintf(status, sizeof(status),
                        INGRESS("10.0.0.%d") "," HAD("10.0.0.%d", "1970-01-0%d"), 8 + i, i, 1 + MAX(i, 1));
                add(&w, WEBHOOK_SERVICES,
                        &(struct object_text){ "default", name, 10 + i, nullptr, LB, status });
        }
        fill_snapshot(&w);
        run_review(&a, &row, &w.snapshot);
        ck_assert_msg(
                strstr(a.warnings,
                        "default/a, default/b; if one does not get its former IP back, run `kubectl metallb reclaim -A --at 1970-01-02T"),
                "%s", a.warnings);
        ck_assert_msg(
                strstr(a.warnings,
                        "default/c; if it does not get its former IP back, run `kubectl metallb reclaim -A --at 1970-01-03T"),
                "%s", a.warnings);
        ck_assert_msg(strstr(a.warnings, "default/f, default/g; each gets a new IP"), "%s", a.warnings);
        cJSON_Delete(a.tree);
        fixture_fini(&w);
}

/* ---- protected pools ---- */

#define GOLD(metadata, spec) \
        "{'metadata':{'name':'gold','creationTimestamp':'1970-01-01T00:01:40Z'" metadata "},'spec':{" spec \
        "}}"
#define PROTECTED_AS(value) ",'labels':{'metallb.io/protected':'" value "'}"
#define PROTECTED           PROTECTED_AS("true")
#define TERMINATING         ",'deletionTimestamp':'1970-01-02T00:00:00Z'"
#define WHOLE               ADDR("10.0.0.0/28")
#define UPPER_HALF          ADDR("10.0.0.8/29")
#define BY_TEAM             ",'serviceAllocation':{'namespaceSelectors':[{'matchLabels':{'team':'x'}}]}"
#define REMOVE_THE_LABEL    "kubectl label ipaddresspools.metallb.io gold -n " NS " metallb.io/protected-"

static struct row pool_change(const char *old, const char *updated, const char *denial)
{
        return (struct row){ old, POOLS, "IPAddressPool", updated ? "UPDATE" : "DELETE", nullptr, updated,
                old, denial, "", 0 };
}

TEST(protected_pool_refuses_what_others_warn_about, .rows = ARRAY_LEN(impact_rows))
{
        CLEANUP(buf_fini) struct buf old = {}, updated = {}, denial = {};
        const char *warning = impact_rows[_i].warning;
        struct fixture w;

        buf_addf(&old, GOLD(PROTECTED, "%s"), impact_rows[_i].old);
        if (impact_rows[_i].updated)
                buf_addf(&updated, GOLD(PROTECTED, "%s"), impact_rows[_i].updated);
        if (warning)
                buf_addf(&denial, "%.*s. ", (int)strlen(warning) - 1, warning);
        const struct row row = pool_change(old.p, updated.p, denial.p);

        fixture_init(&w);
        put_services(&w);
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

static const struct protection_row {
        const char *old, *updated, *denial;
        const char *other_pool; /* The spec of a younger pool. */
        unsigned unknown_kinds;
} protection_rows[] = {
        { .old = GOLD(PROTECTED, WHOLE), nullptr, REMOVE_THE_LABEL },
        /* The stored label decides. */
        { .old = GOLD(PROTECTED, WHOLE), GOLD("", UPPER_HALF), "default/a, other/b" },
        { .old = GOLD(PROTECTED, WHOLE), GOLD("", WHOLE) },
        { .old = GOLD("", WHOLE), GOLD(PROTECTED, UPPER_HALF) },
        { .old = GOLD(PROTECTED_AS("false"), WHOLE), nullptr },
        /* A pool that waits for a finalizer still has its Services. */
        { .old = GOLD(PROTECTED TERMINATING, WHOLE),
                GOLD(PROTECTED TERMINATING, UPPER_HALF),
                "default/a, other/b" },
        { .old = GOLD(PROTECTED TERMINATING, WHOLE),
                GOLD(PROTECTED TERMINATING, WHOLE ",'autoAssign':false") },
        { .old = GOLD(TERMINATING, WHOLE), GOLD(TERMINATING, ADDR("invalid")) },
        /* Another pool takes the IPs over. */
        { .old = GOLD(PROTECTED, WHOLE), nullptr, nullptr, WHOLE },
        { .old = GOLD(PROTECTED, WHOLE), nullptr, "Service other/b.", ADDR("10.0.0.1/32") },
        { .old = GOLD(PROTECTED, WHOLE), nullptr, "Service other/b.", WHOLE BY_TEAM },
        /* The webhook cannot tell. */
        { .old = GOLD(PROTECTED, WHOLE),
                nullptr,
                "cannot list the Services",
                nullptr,
                WEBHOOK_BIT(WEBHOOK_SERVICES) },
        { .old = GOLD(PROTECTED, WHOLE),
                GOLD(PROTECTED, UPPER_HALF),
                REMOVE_THE_LABEL,
                nullptr,
                WEBHOOK_BIT(WEBHOOK_SERVICES) },
        { .old = GOLD(PROTECTED, WHOLE), GOLD("", WHOLE), nullptr, nullptr, ~0u },
        { .old = GOLD("", WHOLE), GOLD("", UPPER_HALF), nullptr, nullptr, ~0u },
        { .old = GOLD(PROTECTED, WHOLE),
                GOLD(PROTECTED, WHOLE BY_TEAM),
                "cannot list the Namespaces",
                nullptr,
                WEBHOOK_BIT(WEBHOOK_NAMESPACES) },
        { .old = GOLD(PROTECTED, WHOLE),
                nullptr,
                "cannot list the Namespaces",
                WHOLE BY_TEAM,
                WEBHOOK_BIT(WEBHOOK_NAMESPACES) },
};

TEST(protects_pools, .rows = ARRAY_LEN(protection_rows))
{
        const struct protection_row *test = &protection_rows[_i];
        const struct row row = pool_change(test->old, test->updated, test->denial);
        struct fixture w;

        fixture_init(&w);
        if (test->other_pool)
                add(&w, WEBHOOK_POOLS,
                        &(struct object_text){ NS, "other", 300, nullptr, test->other_pool, nullptr });
        put_services(&w);
        for (size_t k = 0; k < WEBHOOK_N_KINDS; k++)
                if (test->unknown_kinds & WEBHOOK_BIT(k))
                        w.snapshot.lists[k] = (struct webhook_object_list){};
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

TEST(pool_that_is_being_deleted_takes_no_ips_over)
{
        const struct row row = pool_change(GOLD(PROTECTED, WHOLE), nullptr, "default/a, other/b");
        struct fixture w;

        fixture_init(&w);
        add(&w, WEBHOOK_POOLS,
                &(struct object_text){
                        NS, "other", 300, "'deletionTimestamp':'1970-01-02T00:00:00Z'", WHOLE, nullptr });
        put_services(&w);
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

TEST(pool_in_another_namespace_is_not_protected)
{
        struct row row = pool_change(GOLD(PROTECTED, WHOLE), nullptr, nullptr);
        struct fixture w;

        row.ns = "elsewhere";
        fixture_init(&w);
        put_services(&w);
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

#define FROM_GOLD(more) "'annotations':{'metallb.io/ip-allocated-from-pool':'gold'" more "}"
#define REQUESTS_GOLD   ",'metallb.io/address-pool':'gold'"
#define BOTH_FAMILIES   "'addresses':['10.0.0.0/28','fd00::/120']"

static const struct indirect_loss_row {
        const char *metadata, *status; /* Of the only Service. */
        const char *old, *updated, *other_pool;
        bool loses_ip;
} indirect_loss_rows[] = {
        /* The Service follows the pool that it requests, as long as that exists. */
        { FROM_GOLD(REQUESTS_GOLD), INGRESS("10.0.0.1"), GOLD(PROTECTED, WHOLE), GOLD(PROTECTED, UPPER_HALF),
                ADDR("10.0.0.1/32"), true },
        { FROM_GOLD(""), INGRESS("10.0.0.1"), GOLD(PROTECTED, WHOLE), GOLD(PROTECTED, UPPER_HALF),
                ADDR("10.0.0.1/32"), false },
        { FROM_GOLD(REQUESTS_GOLD ",'metallb.io/loadBalancerIPs':'10.0.0.1'"), INGRESS("10.0.0.1"),
                GOLD(PROTECTED, WHOLE), GOLD(PROTECTED, UPPER_HALF), ADDR("10.0.0.1/32"), false },
        { FROM_GOLD(REQUESTS_GOLD), INGRESS("10.0.0.1"), GOLD(PROTECTED, WHOLE), nullptr, WHOLE, false },
        { FROM_GOLD(REQUESTS_GOLD), INGRESS("10.0.0.9"), GOLD(PROTECTED, WHOLE), GOLD(PROTECTED, UPPER_HALF),
                ADDR("10.0.0.1/32"), false },
        /* The Service has kept its IP while the pool's range was invalid. */
        { FROM_GOLD(""), INGRESS("10.0.0.1"), GOLD(PROTECTED, ADDR("10.0.0.15-10.0.0.0")),
                GOLD(PROTECTED, UPPER_HALF), nullptr, true },
        { FROM_GOLD(""), INGRESS("10.0.0.1"), GOLD(PROTECTED, ADDR("10.0.0.15-10.0.0.0")), nullptr, nullptr,
                true },
        { FROM_GOLD(""), INGRESS("10.0.0.1"), GOLD(PROTECTED, ADDR("10.0.0.15-10.0.0.0")),
                GOLD(PROTECTED, WHOLE), nullptr, false },
        { nullptr, INGRESS("10.0.0.1"), GOLD(PROTECTED, ADDR("10.0.0.15-10.0.0.0")), nullptr, nullptr,
                false },
        /* An invalid pool elsewhere does not keep an IP of a dual-stack Service. */
        { FROM_GOLD(""), "'loadBalancer':{'ingress':[{'ip':'10.0.0.1'},{'ip':'fd00::1'}]}",
                GOLD(PROTECTED, BOTH_FAMILIES), GOLD(PROTECTED, WHOLE), ADDR("10.0.0.9/32"), true },
        /* The IP is the replacement of one that the Service has lost. */
        { FROM_GOLD(""), INGRESS("10.0.0.1") "," HAD("10.0.0.9", TODAY), GOLD(PROTECTED, ADDR("10.0.0.0/29")),
                GOLD(PROTECTED, UPPER_HALF), nullptr, true },
        { FROM_GOLD(""), INGRESS("10.0.0.1") "," HAD("10.0.0.9", TODAY), GOLD(PROTECTED, ADDR("10.0.0.0/29")),
                GOLD(PROTECTED, WHOLE), nullptr, false },
};

TEST(protection_finds_indirect_losses, .rows = ARRAY_LEN(indirect_loss_rows))
{
        const struct indirect_loss_row *test = &indirect_loss_rows[_i];
        const struct row row =
                pool_change(test->old, test->updated, test->loses_ip ? "Service default/a." : nullptr);
        struct fixture w = {};

        add(&w, WEBHOOK_POOLS, &(struct object_text){ NS, "gold", 100, nullptr, WHOLE, nullptr });
        if (test->other_pool)
                add(&w, WEBHOOK_POOLS,
                        &(struct object_text){ NS, "other", 300, nullptr, test->other_pool, nullptr });
        add(&w, WEBHOOK_SERVICES,
                &(struct object_text){ "default", "a", 10, test->metadata, LB, test->status });
        fill_snapshot(&w);
        w.snapshot.now_s = 2 * FORMER_IPS_RECENT_S + 60;
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

TEST(denial_has_the_whole_command_with_the_longest_names)
{
        CLEANUP(buf_fini) struct buf old = {}, denial = {};
        struct fixture w = {};

        for (int i = 0; i < 12; i++) {
                char name[64], ingress[96];

                (void)snprintf(name, sizeof(name), "s%062d", i);
                (void)snprintf(ingress, sizeof(ingress), INGRESS("10.0.0.%d"), i);
                add(&w, WEBHOOK_SERVICES, &(struct object_text){ name, name, 10, nullptr, LB, ingress });
        }
        fill_snapshot(&w);
        buf_addf(&old, "{'metadata':{'name':'%0253d'" PROTECTED "},'spec':{" WHOLE "}}", 0);
        buf_addf(&denial,
                "s%062d and 8 more. To make the change anyway, first run: kubectl label ipaddresspools.metallb.io %0253d -n " NS
                " metallb.io/protected-",
                3, 0);
        const struct row row = pool_change(old.p, nullptr, denial.p);

        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

#define IN_RELEASE(more) ",'annotations':{'meta.helm.sh/release-name':'pools'" more "}"

static const struct {
        const char *pool, *warning;
} label_rows[] = {
        { .pool = GOLD(PROTECTED IN_RELEASE(""), WHOLE), "`helm uninstall` of its release can fail" },
        { .pool = GOLD(PROTECTED IN_RELEASE(",'helm.sh/resource-policy':'keep'"), WHOLE) },
        { .pool = GOLD(IN_RELEASE(""), WHOLE) },
        { .pool = GOLD(PROTECTED, WHOLE) },
        { .pool = GOLD(PROTECTED_AS("false"), WHOLE) },
        { .pool = GOLD(PROTECTED_AS("True"), WHOLE), "IPAddressPool gold is not protected" },
        { .pool = GOLD(",'annotations':{'metallb.io/protected':'true'}", WHOLE),
                "IPAddressPool gold is not protected" },
        { .pool = GOLD(PROTECTED ",'annotations':{'metallb.io/protected':'true'}", WHOLE) },
};

TEST(warns_about_the_label, .rows = ARRAY_LEN(label_rows))
{
        struct row row = pool_change(GOLD("", WHOLE), label_rows[_i].pool, nullptr);
        struct fixture w;

        row.warning = label_rows[_i].warning;
        fixture_init(&w);
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

/* If many Services are affected, only a few are named, so that the warning fits its size limit. */
TEST(warning_names_only_oldest_services)
{
        const struct row row = { "", POOLS, "IPAddressPool", "DELETE", nullptr, nullptr, ADDR("10.0.0.0/24"),
                nullptr, nullptr, 0 };
        struct review_response a = {};
        struct fixture w = {};

        for (int i = 0; i < 12; i++) {
                char name[96], ingress[96];

                (void)snprintf(
                        name, sizeof(name), "a-rather-long-name-of-a-service-as-charts-make-them-%02d", i);
                (void)snprintf(ingress, sizeof(ingress), INGRESS("10.0.0.%d"), i);
                add(&w, WEBHOOK_SERVICES,
                        &(struct object_text){ "default", name, 100 - i, nullptr, LB, ingress });
        }
        fill_snapshot(&w);
        run_review(&a, &row, &w.snapshot);
        /* The oldest Service comes first. */
        ck_assert_msg(strstr(a.warnings, "-11, default/"), "%s", a.warnings);
        ck_assert_msg(strstr(a.warnings, "and 8 more"), "%s", a.warnings);
        cJSON_Delete(a.tree);
        fixture_fini(&w);
}

TEST(warns_about_pools_outside_the_node_subnets)
{
        struct row row = { "outside", POOLS, "IPAddressPool", "CREATE", nullptr, ADDR("10.9.0.0/24"), nullptr,
                nullptr, "IPAddressPool new: 10.9.0.0/24 is outside every node's subnet (10.0.0.0/16)", 0 };
        struct fixture w;

        fixture_init(&w);
        add(&w, WEBHOOK_CONFSTATES, &(struct object_text){ NS, "controller", 1, nullptr, nullptr, nullptr });
        add_node_report(&w);
        fill_snapshot(&w);
        check_row(&row, &w.snapshot);

        /* A speaker without a report may be on that subnet. */
        add(&w, WEBHOOK_CONFSTATES, &(struct object_text){ NS, "speaker-n2", 1, nullptr, nullptr, nullptr });
        fill_snapshot(&w);
        row.warning = nullptr;
        check_row(&row, &w.snapshot);
        fixture_fini(&w);
}

TEST(pool_for_bgp_may_be_outside_the_node_subnets)
{
        static const struct {
                enum webhook_kind kind;
                const char *spec, *warning;
        } steps[] = {
                { WEBHOOK_BGP_PEERS, PEER, nullptr },
                { WEBHOOK_L2ADVS, "", "outside every node's subnet" },
                { WEBHOOK_BGP_ADVS, "'ipAddressPools':['gold']", "outside every node's subnet" },
                { WEBHOOK_BGP_ADVS, "'localPref':-1", "outside every node's subnet" },
                { WEBHOOK_BGP_ADVS, "", nullptr },
        };
        struct fixture w;

        fixture_init(&w);
        add_node_report(&w);
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                const char name[] = { (char)('a' + i), '\0' };

                add(&w, steps[i].kind, &(struct object_text){ NS, name, 1, nullptr, steps[i].spec, nullptr });
                fill_snapshot(&w);
                check_row(&(struct row){ name, POOLS, "IPAddressPool", "CREATE",
                                  .object = ADDR("10.9.0.0/24"), .warning = steps[i].warning },
                        &w.snapshot);
        }
        fixture_fini(&w);
}

TEST(reports_required_kinds)
{
        static const struct {
                const char *op, *object, *old;
                unsigned want;
        } rows[] = {
                { "CREATE", ADDR("10.9.0.0/24"), nullptr, 1u << WEBHOOK_POOLS | 1u << WEBHOOK_L2ADVS },
                { "UPDATE", ADDR("10.9.0.0/24"), ADDR("10.9.0.0/24"),
                        1u << WEBHOOK_POOLS | 1u << WEBHOOK_L2ADVS },
                { "UPDATE", ADDR("10.9.0.0/25"), ADDR("10.9.0.0/24"),
                        1u << WEBHOOK_POOLS | 1u << WEBHOOK_L2ADVS | 1u << WEBHOOK_SERVICES },
                { "UPDATE", ADDR("10.9.0.0/25"),
                        ADDR("10.9.0.0/24") ",'serviceAllocation':{'namespaceSelectors':[{'matchLabels':{'a':'b'}}]}",
                        1u << WEBHOOK_POOLS | 1u << WEBHOOK_L2ADVS | 1u << WEBHOOK_SERVICES |
                                1u << WEBHOOK_NAMESPACES },
                { "DELETE", nullptr, GOLD(PROTECTED, WHOLE),
                        1u << WEBHOOK_POOLS | 1u << WEBHOOK_L2ADVS | 1u << WEBHOOK_SERVICES |
                                1u << WEBHOOK_NAMESPACES },
                { "UPDATE", GOLD("", WHOLE), GOLD(PROTECTED, WHOLE),
                        1u << WEBHOOK_POOLS | 1u << WEBHOOK_L2ADVS },
                { "UPDATE", ADDR("10.9.0.1"), ADDR("10.9.0.0/24"),
                        1u << WEBHOOK_POOLS | 1u << WEBHOOK_L2ADVS },
        };
        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                const struct row row = { "", POOLS, "IPAddressPool", rows[i].op, nullptr, rows[i].object,
                        rows[i].old, nullptr, nullptr, 0 };
                CLEANUP(freep) char *text = build_review(&row);
                CLEANUP(webhook_review_freep) struct webhook_review *a = nullptr;
                struct err e = {};

                ck_assert_int_eq(webhook_review_new(&a, POOLS, text, strlen(text), &e), 0);
                ck_assert_msg(webhook_review_required_kinds(a) == (rows[i].want | 1u << WEBHOOK_CONFSTATES),
                        "row %zu: %x", i, webhook_review_required_kinds(a));
        }
}

/* Checks which admitted requests the cache must observe before the next review that depends on pools. */
TEST(detects_admitted_pool_changes)
{
        static const struct {
                const char *op, *object, *old, *extra;
                bool want;
        } rows[] = {
                { "CREATE", ADDR("10.9.0.0/24"), nullptr, "", true },
                { "CREATE", ADDR("10.9.0.0/24"), nullptr, "'dryRun':true,", false },
                { "CREATE", ADDR("10.9.0.1"), nullptr, "", false },
                { "UPDATE", ADDR("10.9.0.0/24"), ADDR("10.9.0.0/25"), "", true },
                { "UPDATE", ADDR("10.9.0.0/24"), ADDR("10.9.0.0/24"), "", false },
                { "UPDATE", ADDR("10.9.0.0/24"), ADDR("10.9.0.0/25"), "'subResource':'status',", false },
                { "DELETE", nullptr, ADDR("10.9.0.0/25"), "", true },
        };
        const struct webhook_snapshot w = { .ns = NS, .lb_class = "" };

        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                const struct row row = { "", POOLS, "IPAddressPool", rows[i].op, nullptr, rows[i].object,
                        rows[i].old, nullptr, nullptr, 0 };
                CLEANUP(freep) char *text = build_review(&row);
                CLEANUP(buf_fini) struct buf all = {}, out = {};
                CLEANUP(webhook_review_freep) struct webhook_review *a = nullptr;
                char *at = strstr(text, "\"uid\"");
                struct err e = {};

                buf_add(&all, text, (size_t)(at - text));
                buf_adds(&all, rows[i].extra);
                buf_adds(&all, at);
                to_json_quotes(all.p);
                ck_assert_int_eq(webhook_review_new(&a, POOLS, all.p, all.len, &e), 0);
                ck_assert(!webhook_review_changes_pools(a));
                webhook_review_respond(a, &w, &out);
                ck_assert_msg(webhook_review_changes_pools(a) == rows[i].want, "row %zu", i);
        }
}

/* ---- malformed requests ---- */

#define HEAD "{'kind':'AdmissionReview','apiVersion':'admission.k8s.io/v1'"

static const struct {
        const char *name, *path, *body;
        int want;
} malformed_rows[] = {
        { "empty", POOLS, "", ERR_MALFORMED },
        { "text", POOLS, "hello", ERR_MALFORMED },
        { "cut", POOLS, HEAD ",'request':{'uid':'u'", ERR_MALFORMED },
        { "list", POOLS, "[]", ERR_MALFORMED },
        { "null", POOLS, "null", ERR_MALFORMED },
        { "no request", POOLS, HEAD "}", ERR_MALFORMED },
        { "no uid", POOLS, HEAD ",'request':{}}", ERR_MALFORMED },
        { "uid of another type", POOLS, HEAD ",'request':{'uid':5}}", ERR_MALFORMED },
        { "v1beta1", POOLS,
                "{'kind':'AdmissionReview','apiVersion':'admission.k8s.io/v1beta1','request':{'uid':'u'}}",
                ERR_MALFORMED },
        { "another review", POOLS,
                "{'kind':'ConversionReview','apiVersion':'admission.k8s.io/v1','request':{'uid':'u'}}",
                ERR_MALFORMED },
        { "another path", "/validate", HEAD ",'request':{'uid':'u'}}", ERR_MISSING },
        { "root", "/", HEAD ",'request':{'uid':'u'}}", ERR_MISSING },
};

TEST(rejects_malformed_reviews, .rows = ARRAY_LEN(malformed_rows))
{
        CLEANUP(freep) char *text = strdup(malformed_rows[_i].body);
        struct webhook_review *a = nullptr;
        struct err e = {};

        to_json_quotes(text);
        ck_assert_int_eq(webhook_review_new(&a, malformed_rows[_i].path, text, strlen(text), &e),
                malformed_rows[_i].want);
        ck_assert_ptr_null(a);
        ck_assert_str_ne(e.text, "");
}

TEST(rejects_oversized_reviews)
{
        CLEANUP(freep) char *text = malloc(WEBHOOK_BODY_MAX + 2);
        struct webhook_review *a = nullptr;
        struct err e = {};

        ck_assert_ptr_nonnull(text);
        memset(text, ' ', WEBHOOK_BODY_MAX + 1);
        ck_assert_int_eq(webhook_review_new(&a, POOLS, text, WEBHOOK_BODY_MAX + 1, &e), ERR_TOO_BIG);
        memset(text, ',', WEBHOOK_JSON_VALUES_MAX + 1); /* Each comma counts as one JSON value. */
        ck_assert_int_eq(webhook_review_new(&a, POOLS, text, WEBHOOK_BODY_MAX, &e), ERR_TOO_BIG);
        memset(text, '[', 1000);
        memset(text + 1000, ']', 1000);
        /* The nesting is too deep. */
        ck_assert_int_eq(webhook_review_new(&a, POOLS, text, 2000, &e), ERR_TOO_BIG);
        ck_assert_ptr_null(a);
}

/* A review that is truncated at any byte gives ERR_MALFORMED and nothing worse. */
TEST(rejects_truncated_reviews)
{
        CLEANUP(freep) char *text = build_review(&pool_rows[0]);
        struct err e = {};

        for (size_t len = 0; len < strlen(text); len++) {
                struct webhook_review *a = nullptr;

                ck_assert_int_eq(webhook_review_new(&a, POOLS, text, len, &e), ERR_MALFORMED);
        }
}

UNIT_MAIN();
