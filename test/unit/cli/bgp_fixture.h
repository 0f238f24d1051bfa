/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp_fixture - a cluster that uses only BGP. The nodes n1 and n2 announce shop/web to the BGPPeer "r". */
#include "cli/commands/commands.h"
#include "test/unit/cli/fixture.h"

#define BGP_OBJECT(version, kind, name, body) \
        "---\napiVersion: metallb.io/" version "\nkind: " kind "\n" INSTALL_META(name) body "\n"
#define PEER_AT(name, address, of) \
        BGP_OBJECT("v1beta2", "BGPPeer", name, \
                "spec: {myASN: 1, peerASN: 1, peerAddress: '" address "', " of "}")
#define PEER(of)         PEER_AT("r", "10.0.0.1", of)
#define BGPADV(name, of) BGP_OBJECT("v1beta1", "BGPAdvertisement", name, "spec: {" of "}")
#define COMMUNITY(value) \
        BGP_OBJECT("v1beta1", "Community", "c", "spec: {communities: [{name: alias, value: '" value "'}]}")
#define BGPSTATUS(node, peers) \
        BGP_OBJECT("v1beta1", "ServiceBGPStatus", "bgp-" node, \
                "status: {node: " node ", serviceName: web, serviceNamespace: shop, peers: [" peers "]}")
#define NO_STATUSES BGPSTATUS("n1", "") BGPSTATUS("n2", "")
#define ON(node)    "nodeSelectors: [{matchLabels: {name: " node "}}]"

#define BGP_REPORT(keys) \
        "{\"v\":4,\"bgp\":{\"mode\":\"native\"," keys "}," LINK("true", "02:00:00:00:00:01") "}"
#define SESSION(state, keys) \
        BGP_REPORT("\"sessions\":[{\"n\":\"r\",\"addr\":\"10.0.0.1\",\"s\":\"" state "\"" keys "}]")
#define UP_WITH(keys) SESSION("Established", ",\"v4\":true,\"sent\":1,\"since\":1799999990" keys)
#define DOWN          SESSION("Down", ",\"err\":\"refused\"")
#define BOTH(report)  SPEAKER("n1", report) SPEAKER("n2", report)

/* Each object in @objects is added, or replaces the object of the same name. */
static inline void bgp_fixture_build(struct snapshot *s, const char *objects)
{
        static const char *const base[] = {
                NODE("metadata: {name: n1, labels: {name: n1}}\n"),
                NODE("metadata: {name: n2, labels: {name: n2}}\n"),
                POOL("far", "addresses: [10.9.0.0/24]"),
                SERVICE("web", INGRESS_IP("10.9.0.1"), ""),
                ENDPOINTSLICE("{nodeName: n1}"),
                PEER(""),
                BGPADV("all", ""),
                BGPSTATUS("n1", "r"),
                BGPSTATUS("n2", "r"),
                BOTH(UP_WITH("")),
        };

        *s = (struct snapshot){ .ns = "metallb-system", .lb_class = "", .now_s = 1800000000 };
        s->lists[SNAP_L2ADV].state = s->lists[SNAP_L2STATUS].state = s->lists[SNAP_COMMUNITY].state =
                SNAP_KNOWN;
        for (size_t i = 0; i < ARRAY_LEN(base); i++)
                fixture_add_yaml(s, base[i]);
        fixture_add_yaml(s, objects);
        snapshot_seal(s);
}

static inline void bgp_fixture_empty_list(
        struct snapshot *s, enum snapshot_kind kind, enum snapshot_list_state state)
{
        SNAPSHOT_FOREACH (o, s, kind)
                (void)arena_free(o->arena);
        s->lists[kind].n = 0;
        s->lists[kind].state = state;
}
