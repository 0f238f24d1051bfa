/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how `kubectl metallb plan` applies Namespaces, and how it names the Services and Nodes that it ignores. */
#include "test/unit/cli/output.h"

#define LAN(allocation)           POOL_FOR("lan", "192.168.1.240/31", allocation)
#define OPEN                      POOL("open", "addresses: [192.168.1.250/31]")
#define SHOP                      NAMESPACE("shop", "team: a")
#define NAMESPACES                NAMESPACE("other", "team: a") SHOP NAMESPACE("z", "team: z")
#define CLUSTER                   NAMESPACES LAN(SELECTING("team: a")) OPEN
#define RELABELED                 NAMESPACE("shop", "team: b")
#define RENUMBERED                "shop/web   renumbered   192.168.1.240 (lan) -> 192.168.1.250 (open)\n"
#define NO_CHANGE                 "no Service would change\n"
#define NAME_LABEL                "kubernetes.io/metadata.name: shop"
#define PLAN(current, files, ...) { OUTPUT_PLAN, current, .argument = files, __VA_ARGS__ }

static void deny_namespaces(struct snapshot *s)
{
        s->lists[SNAP_NAMESPACE].state = SNAP_DENIED;
}

static const struct output_case namespaces[] = {
        PLAN(CLUSTER, RELABELED, .has = RENUMBERED, .lacks = "ignored"),
        PLAN(CLUSTER, SHOP, .has = NO_CHANGE, .lacks = "Namespace"),
        PLAN(CLUSTER, RELABELED SHOP, .has = NO_CHANGE),
        PLAN(CLUSTER, SHOP RELABELED, .has = RENUMBERED),
        PLAN(CLUSTER, NAMESPACE("shop", ""),
                .has = "Namespace shop would lose the label team, unless your tool keeps labels that it did not set\n" RENUMBERED),
        PLAN(CLUSTER NAMESPACE("shop", "team: a, x: a, z: a"), SHOP,
                .has = "would lose the labels x, z, unless"),
        PLAN(CLUSTER, NAMESPACE("new", ""), .has = "Namespace new is new\n" NO_CHANGE),
        /* Helm charts often give every object a namespace. */
        PLAN(CLUSTER, "{apiVersion: v1, kind: Namespace, metadata: {name: shop, namespace: x}}",
                .has = RENUMBERED),
        /* The API server sets the label with the name. */
        PLAN(NAMESPACE("shop", NAME_LABEL) LAN(SELECTING(NAME_LABEL)) OPEN,
                NAMESPACE("shop", "a: a, kubernetes.io/metadata.name: x, z: a"), .has = NO_CHANGE,
                .lacks = "IPAddressPool"),
        PLAN(NAMESPACE("shop", NAME_LABEL) LAN(SELECTING(NAME_LABEL)) OPEN, NAMESPACE("shop", ""),
                .has = NO_CHANGE, .lacks = "label"),
        /* A selector takes IPs away only if it matches some namespace. */
        PLAN(CLUSTER, LAN(SELECTING("team: z")), .has = RENUMBERED),
        PLAN(CLUSTER, LAN(SELECTING("team: b")), .has = NO_CHANGE),
        PLAN(CLUSTER, LAN(SELECTING("team: b")) NAMESPACE("new", "team: b"), .has = RENUMBERED,
                .lacks = "warning"),
        PLAN(CLUSTER, LAN(SELECTING("team: b")) RELABELED, .has = NO_CHANGE, .lacks = "warning"),
        PLAN(CLUSTER, RELABELED NAMESPACE("other", "team: b"),
                .has = "warning: IPAddressPool lan: no namespace matches its namespaceSelectors yet"),
        PLAN(CLUSTER POOL_FOR("team", "192.168.1.230/32", SELECTING("team: b"))
                        SERVICE("late", "", ", loadBalancerIP: 192.168.1.230"),
                RELABELED, .has = "assigned     192.168.1.230 (team)\n"),
        /* An external IP is reserved only in a pool that its namespace may use. */
        PLAN(CLUSTER POOL_FOR("team", "192.168.1.230/31",
                     SELECTING(
                             "team: b")) "---\n{apiVersion: v1, kind: Service, metadata: {name: x, namespace: shop, creationTimestamp: '2026-02-01T00:00:00Z'}, spec: {externalIPs: [192.168.1.230]}}\n",
                RELABELED, .has = "-> 192.168.1.231 (team)\n"),
        PLAN("", SHOP, .adjust = deny_namespaces, .has = NO_CHANGE, .lacks = "is new"),
};

TEST(plan_applies_namespaces, .rows = ARRAY_LEN(namespaces))
{
        output_expect(&namespaces[_i]);
}

#define AD             L2ADV("ad", "")
#define MANIFEST(meta) "---\n{apiVersion: v1, kind: Service, metadata: {" meta "}}\n"
#define WEB            MANIFEST("name: web, namespace: shop")
#define N(n)           NODE(META("n" n))

static const struct output_case ignored[] = {
        PLAN("", AD, .has = NO_CHANGE, .lacks = "ignored"),
        PLAN("", AD, .format = CLI_FORMAT_JSON, .lacks = "ignored"),
        PLAN("", AD WEB, .has = NO_CHANGE "ignored in the files: Service shop/web\n", .lacks = "other kinds"),
        PLAN("", AD N("1"), .has = NO_CHANGE "ignored in the files: Node n1\n", .lacks = "other kinds"),
        PLAN(CLUSTER, RELABELED WEB MANIFEST("name: db") N("1") N("2") N("3") N("4") N("5") N("6") N("7"),
                .has = "1 renumbered\nignored in the files: Services shop/web, db; Nodes n1, n2, n3, n4, n5, n6 and 1 more\n"),
        PLAN("", MANIFEST("name: web, annotations: {metallb.io/spread-group: g}") N("1"),
                .has = "ignored in the files: Service web (except for the spread group); Node n1\n"),
        PLAN("", AD N("1"), .adjust = deny_namespaces,
                .has = "may be incomplete)\nignored in the files: Node n1\n"),
        PLAN("", AD WEB N("1"), .format = CLI_FORMAT_YAML,
                .has = "ignored:\n- kind: \"Service\"\n  namespace: \"shop\"\n  name: \"web\"\n- kind: \"Node\"\n  name: \"n1\"\n"
                       "notes:\n- \"ignored in the files: Service shop/web; Node n1\"\n"),
};

TEST(last_line_names_what_was_ignored, .rows = ARRAY_LEN(ignored))
{
        output_expect(&ignored[_i]);
}

UNIT_MAIN();
