/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the view with scripts (test/lib/speaker/view_script.h) and checks the changes that the view reports.
 * The local node is n1. The election order is n1, n2, n3 for 192.168.1.200; n3, n1, n2 for 10.4.11.7; and n2,
 * n3, n1 for 2001:db8::1. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/rng.h"
#include "test/lib/speaker/view_script.h"
#include "test/lib/unit.h"

/* A script line that starts with ">" lists the changes expected since the previous such line. */
/* The start of an L2Advertisement spec whose first node selector is invalid. */
#define BAD_NODES \
        "{\"nodeSelectors\":[{\"matchExpressions\":[{\"key\":\"rack\",\"operator\":\"in\",\"values\":[\"a\"]}]}"

static const struct {
        const char *name;
        const char *const lines[24];
} scripts[] = {
        { "a Service comes and goes",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "desired 192.168.1.200", ">", "svc- web", "> -web 192.168.1.200 serviceDeleted; ",
                        "desired", "slice- s", ">" } },
        { "the order of arrival does not matter",
                { "slice s web n2=ready", "svc web 192.168.1.200", ">", "ad a", ">", "node n3", ">",
                        "pool p 192.168.1.0/24", ">", "node n1", "node n2", "> +web 192.168.1.200@p; " } },
        { "another node is chosen",
                { "basic", "svc web 10.4.11.7", "slice s web n2=ready", ">", "desired", "node n3 unavailable",
                        "> +web 10.4.11.7@p; ", "node n3", "> -web 10.4.11.7 notOwner n3; " } },
        { "no address yet, then one, then another",
                { "basic", "slice s web n2=ready", "svc web -", ">", "svc web 192.168.1.200",
                        "> +web 192.168.1.200@p; ", "svc web 10.4.11.7",
                        "> -web 192.168.1.200 loadBalancerIPChanged; ", "svc web 192.168.1.200",
                        "> +web 192.168.1.200@p; ", "svc web -", "> -web 192.168.1.200 noIPAllocated; " } },
        { "it stops being a load balancer",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "svc web 192.168.1.200 type=ClusterIP", "> -web 192.168.1.200 notLoadBalancer; " } },
        { "classes",
                { "basic", "svc web 192.168.1.200 class=other", "slice s web n2=ready", ">",
                        "svc web 192.168.1.200", "> +web 192.168.1.200@p; ",
                        "svc web 192.168.1.200 class=other", "> -web 192.168.1.200 otherClass; " } },
        { "an invalid ingress entry withdraws all addresses",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "svc web 192.168.1.200,nonsense", "> -web 192.168.1.200 invalidIP; ",
                        "svc web 192.168.1.200", "> +web 192.168.1.200@p; ", "svc web 192.168.001.200",
                        "> -web 192.168.1.200 invalidIP; " } },
        { "a host name beside the address is ignored",
                { "basic", "slice s web n2=ready", "svc web 192.168.1.200,host.example",
                        "> +web 192.168.1.200@p; ", "svc web host.example",
                        "> -web 192.168.1.200 noIPAllocated; " } },
        { "a node's own address is announced by no other node",
                { "basic", "slice s web n2=ready", "svc web 192.168.1.200", "> +web 192.168.1.200@p; ",
                        "node n3 ip=192.168.1.200", "> -web 192.168.1.200 ipNotAllowed; ",
                        "svc web 192.168.1.200 from=p", ">", "svc web 192.168.1.200", ">",
                        "node n3 ip=192.168.1.3", "> +web 192.168.1.200@p; " } },
        { "the same address twice counts once",
                { "basic", "slice s web n2=ready", "svc web 192.168.1.200,::ffff:192.168.1.200",
                        "> +web 192.168.1.200@p; " } },
        { "no pool holds it, then one does",
                { "basic", "pool p 10.0.0.0/24", "wait 10000", "svc web 192.168.1.200",
                        "slice s web n2=ready", ">", "pool p 192.168.1.0/24", "> +web 192.168.1.200@p; ",
                        "pool- p", ">", "wait 9999", ">", "wait 1", "> -web 192.168.1.200 ipNotAllowed; " } },
        { "a pool that is recreated or split moves nothing",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "pool- p", ">", "wait 2000", "pool p 192.168.1.0/24", ">", "pool p 192.168.1.0/25",
                        ">", "wait 2000", "pool q 192.168.1.200/32", ">", "wait 10000", ">", "pool- q",
                        "svc web -", "> -web 192.168.1.200 noIPAllocated; " } },
        { "an advertisement that is recreated in time moves nothing",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "ad- a", ">", "wait 999", ">", "ad a", ">", "wait 5000", ">", "ad- a", "wait 1000",
                        "> -web 192.168.1.200 noAdvertisement; ", "ad a", "> +web 192.168.1.200@p; ", "ad- a",
                        "ad b {\"ipAddressPools\":[\"other\"]}", "> -web 192.168.1.200 noAdvertisement; " } },
        { "two families: one owner, by the first address",
                { "basic", "slice s web n2=ready", "svc web 192.168.1.200,2001:db8::1",
                        "> +web 192.168.1.200@p; +web 2001:db8::1@p; ", "svc web 2001:db8::1,192.168.1.200",
                        "> -web 192.168.1.200 notOwner n2; -web 2001:db8::1 notOwner n2; " } },
        { "two families in two pools",
                { "basic", "pool p 192.168.1.0/24", "pool six 2001:db8::/64", "slice s web n2=ready",
                        "svc web 192.168.1.200,2001:db8::1", "> +web 192.168.1.200@p; +web 2001:db8::1@six; ",
                        "ad a {\"ipAddressPools\":[\"p\"]}",
                        "> -web 2001:db8::1 noAdvertisement; =web 192.168.1.200@p; ", "pool- six", ">",
                        "desired 192.168.1.200" } },
        { "no usable endpoint",
                { "basic", "svc web 192.168.1.200", "slice s web n2=no", ">", "slice s web n2=serving",
                        "> +web 192.168.1.200@p; " } },
        { "endpoints gone for a moment move nothing",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "slice s web", ">", "wait 500", ">", "slice s web n3=ready", ">", "wait 5000", ">",
                        "slice s web", ">", "wait 999", ">", "wait 1",
                        "> -web 192.168.1.200 noEndpoints; " } },
        { "a slice that is recreated moves nothing",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "slice- s", ">", "wait 900", "slice s2 web n2=ready", ">", "wait 5000", ">" } },
        { "a slice changes its Service",
                { "basic", "svc web 192.168.1.200 local", "svc api 192.168.1.200 local",
                        "slice s web n1=ready", "> +web 192.168.1.200@p; ", "slice s api n1=ready",
                        "> -web 192.168.1.200 noEndpoints n1; +api 192.168.1.200@p; " } },
        { "policy Local follows the endpoints at once",
                { "basic", "svc web 192.168.1.200 local", "slice s web n2=ready n3=ready", ">",
                        "slice s web n1=ready n2=ready", "> +web 192.168.1.200@p; ",
                        "slice s web n1=no n2=ready", "> -web 192.168.1.200 notOwner n2; ",
                        "slice s web n1=serving", "> +web 192.168.1.200@p; ", "slice s web",
                        "> -web 192.168.1.200 noEndpoints; " } },
        { "policy Local, endpoints over several slices, one without a node",
                { "basic", "svc web 192.168.1.200 local", "slice s web n2=ready", "slice t web n1=ready",
                        "slice u web ?=ready", "> +web 192.168.1.200@p; ", "slice- t",
                        "> -web 192.168.1.200 notOwner n2; ", "slice- s", ">", "desired" } },
        { "labels and conditions of the own node",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "node n1 l:node.kubernetes.io/exclude-from-external-load-balancers=false",
                        "> -web 192.168.1.200 notOwner n2; ", "node n1", "> +web 192.168.1.200@p; ",
                        "node n1 unavailable", "> -web 192.168.1.200 notOwner n2; " } },
        { "a Node object that is recreated in time moves nothing",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "node- n1", ">", "wait 999", ">", "node n1", ">", "wait 5000", ">", "node- n1", ">",
                        "wait 1000", "> -web 192.168.1.200 noMatchingAdvertisement n2; ", "node n1",
                        "> +web 192.168.1.200@p; " } },
        { "the elected node's Node object is deleted permanently",
                { "basic", "svc web 10.4.11.7", "slice s web n2=ready", ">", "node- n3", ">", "wait 1000",
                        "> +web 10.4.11.7@p; " } },
        { "node selectors",
                { "basic", "node n1 l:rack=b", "svc web 192.168.1.200", "slice s web n2=ready",
                        "> +web 192.168.1.200@p; ",
                        "ad a {\"nodeSelectors\":[{\"matchLabels\":{\"rack\":\"a\"}}]}",
                        "> -web 192.168.1.200 noMatchingAdvertisement; ", "node n2 l:rack=a", ">",
                        "node n1 l:rack=a", "> +web 192.168.1.200@p; " } },
        { "pool selectors",
                { "basic", "ad a {\"ipAddressPoolSelectors\":[{\"matchLabels\":{\"zone\":\"x\"}}]}",
                        "svc web 192.168.1.200", "slice s web n2=ready", ">",
                        "pool p 192.168.1.0/24 l:zone=x", "> +web 192.168.1.200@p; ",
                        "ad a {\"ipAddressPools\":[\"q\"]}", "> -web 192.168.1.200 noAdvertisement; ",
                        "ad a {\"ipAddressPools\":[\"q\",\"p\"]}", "> +web 192.168.1.200@p; " } },
        { "service selectors",
                { "basic", "ad a {\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"x\"}}]}",
                        "svc web 192.168.1.200", "slice s web n2=ready", ">", "svc web 192.168.1.200 l:app=x",
                        "> +web 192.168.1.200@p; ", "svc web 192.168.1.200 l:app=x share", ">" } },
        { "a shared IP is announced by a node that all its Services allow",
                { "basic", "node n2 l:rack=b",
                        "ad a {\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"x\"}}]}",
                        "ad b {\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"y\"}}],\"nodeSelectors\":[{\"matchLabels\":{\"rack\":\"b\"}}]}",
                        "svc web 192.168.1.200 l:app=x share", "slice s web n2=ready",
                        "> +web 192.168.1.200@p; ", "svc db 192.168.1.200 l:app=y share",
                        "slice t db n2=ready", "> -web 192.168.1.200 notOwner n2; " } },
        { "preferred nodes",
                { "basic", "node n2 l:big=1", "svc web 192.168.1.200", "slice s web n2=ready",
                        "> +web 192.168.1.200@p; ",
                        "ad a {\"preferredNodeSelectors\":[{\"weight\":5,\"preference\":{\"matchLabels\":{\"big\":\"1\"}}}]}",
                        "> -web 192.168.1.200 notOwner n2; ", "node n1 l:big=1",
                        "> +web 192.168.1.200@p; " } },
        { "advertisements add up: nodes and interfaces",
                { "basic", "ad a {\"interfaces\":[\"eth1\",\"eth0\"]}", "svc web 192.168.1.200",
                        "slice s web n2=ready", "> +web 192.168.1.200@p[eth0,eth1]; ",
                        "ad b {\"interfaces\":[\"eth1\",\"eth2\"]}",
                        "> =web 192.168.1.200@p[eth0,eth1,eth2]; ", "desired 192.168.1.200[eth0,eth1,eth2]",
                        "ad c", "> =web 192.168.1.200@p; ", "desired 192.168.1.200", "ad- c", ">",
                        "wait 1000", "> =web 192.168.1.200@p[eth0,eth1,eth2]; ",
                        "ad b {\"interfaces\":[\"eth9\"],\"nodeSelectors\":[{\"matchLabels\":{\"no\":\"such\"}}]}",
                        "> =web 192.168.1.200@p[eth0,eth1]; " } },
        { "an invalid advertisement does not affect the others",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "ad b " BAD_NODES "]}", ">", "ad- a", "wait 1000",
                        "> -web 192.168.1.200 noMatchingAdvertisement; ", "ad c {\"interfaces\":5}", ">",
                        "ad a", "> +web 192.168.1.200@p; " } },
        { "an invalid edit: the last valid version applies",
                { "basic", "ad a {\"interfaces\":[\"eth0\"]}", "svc web 192.168.1.200",
                        "slice s web n2=ready", "> +web 192.168.1.200@p[eth0]; ", "ad a " BAD_NODES "]}", ">",
                        "ad a " BAD_NODES "],\"interfaces\":[\"eth9\"]}", ">",
                        "ad a {\"interfaces\":[\"eth1\"]}", "> =web 192.168.1.200@p[eth1]; ",
                        "ad a " BAD_NODES "]}", ">", "ad- a", "wait 1000",
                        "> -web 192.168.1.200 noAdvertisement; " } },
        { "the valid part of a new advertisement applies",
                { "basic", "node n1 l:rack=b", "ad- a", "wait 1000", "svc web 192.168.1.200",
                        "slice s web n2=ready", ">",
                        "ad a " BAD_NODES ",{\"matchLabels\":{\"rack\":\"b\"}}]}",
                        "> +web 192.168.1.200@p; " } },
        { "a pool that is named twice",
                { "basic", "ad a {\"ipAddressPools\":[\"p\",\"p\"],\"interfaces\":[\"eth0\"]}",
                        "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p[eth0]; " } },
        { "an invalid pool keeps its valid ranges",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "pool p 192.168.1.0/24,nonsense", ">", "pool q nonsense", ">" } },
        { "an invalid pool covers only the addresses that were assigned from it",
                { "basic", "svc web 192.168.1.200 from=p", "svc api 192.168.1.200 from=q",
                        "slice s web n2=ready", "slice t api n2=ready",
                        "> +web 192.168.1.200@p; +api 192.168.1.200@p; ", "pool p nonsense", ">",
                        "desired 192.168.1.200", "wait 10000", "svc- web",
                        "> -web 192.168.1.200 serviceDeleted; -api 192.168.1.200 ipNotAllowed; ",
                        "svc web 192.168.1.200 from=p", "> +web 192.168.1.200@p; +api 192.168.1.200@p; ",
                        "pool p 10.0.0.0/24",
                        "> -web 192.168.1.200 ipNotAllowed; -api 192.168.1.200 ipNotAllowed; " } },
        { "overlapping pools: the older one applies",
                { "basic", "pool p 192.168.1.0/24 born=2021", "pool z 192.168.0.0/16 born=2022",
                        "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "ad a {\"ipAddressPools\":[\"z\"]}", "> -web 192.168.1.200 noAdvertisement; ",
                        "pool z 192.168.0.0/16 born=2020", "> +web 192.168.1.200@z; " } },
        { "a pool gets another name, which the advertisement has before the old one goes",
                { "basic", "ad a {\"ipAddressPools\":[\"p\"]}", "svc web 192.168.1.200",
                        "slice s web n2=ready", "> +web 192.168.1.200@p; ", "pool q 192.168.1.0/24", ">",
                        "ad a {\"ipAddressPools\":[\"q\"]}", ">", "wait 10000", ">", "pool- p", ">",
                        "wait 10000", ">" } },
        { "a named interface that does not exist yet",
                { "basic", "links eth0", "ad a {\"interfaces\":[\"eth7\"]}", "svc web 192.168.1.200",
                        "slice s web n2=ready", "> !web 192.168.1.200@p[eth7]; ",
                        "desired 192.168.1.200[eth7]", ">", "links eth0 eth7",
                        "> +web 192.168.1.200@p[eth7]; ", "links eth0 eth1 eth7", ">", "links", ">",
                        "wait 3000", "> !web 192.168.1.200@p[eth7]; ", "svc- web",
                        "> -web 192.168.1.200 serviceDeleted; " } },
        { "announced when the socket is open, not on election",
                { "basic", "links eth0=opening", "svc web 192.168.1.200", "slice s web n2=ready", ">",
                        "desired 192.168.1.200", "links eth0", "> +web 192.168.1.200@p; ",
                        "links eth0=opening", ">", "wait 90000", ">" } },
        { "the cable is pulled and plugged",
                { "basic", "links eth0", "svc web 192.168.1.200", "slice s web n2=ready",
                        "> +web 192.168.1.200@p; ", "links eth0=carrier", "wait 2999", ">", "links eth0",
                        "wait 9999", ">", "links eth0=carrier", ">", "wait 3000", "> !web 192.168.1.200@p; ",
                        "desired 192.168.1.200", "links eth0=opening", ">", "links eth0",
                        "> +web 192.168.1.200@p; " } },
        { "the socket cannot be opened, and then another node is elected",
                { "basic", "links eth0=opening", "svc web 192.168.1.200", "slice s web n2=ready", ">",
                        "links eth0=socket", ">", "wait 3000", "> !web 192.168.1.200@p; ",
                        "node n1 unavailable", "> -web 192.168.1.200 notOwner n2; " } },
        { "links are not known yet",
                { "basic", "ad a {\"interfaces\":[\"eth7\"]}", "svc web 192.168.1.200",
                        "slice s web n2=ready", "> +web 192.168.1.200@p[eth7]; ", "links eth7", ">" } },
        { "Services that share an address are elected as one",
                { "basic", "svc a 192.168.1.200 share", "slice sa a n2=ready", "svc b 192.168.1.200 share",
                        "> +a 192.168.1.200@p; ", "slice sb b n3=ready", "> +b 192.168.1.200@p; ", "svc- a",
                        "> -a 192.168.1.200 serviceDeleted; ", "desired 192.168.1.200", "svc- b",
                        "> -b 192.168.1.200 serviceDeleted; ", "desired" } },
        { "sharing under policy Local: the node that serves both",
                { "basic", "svc a 192.168.1.200 share local", "slice sa a n1=ready n2=ready",
                        "> +a 192.168.1.200@p; ", "svc b 192.168.1.200 share local",
                        "slice sb b n2=ready n3=ready", "> -a 192.168.1.200 notOwner n2; ",
                        "slice sb b n3=ready", "> +a 192.168.1.200@p; +b 192.168.1.200@p; " } },
        { "sharing one address of two: every address has one owner",
                { "basic", "svc a 192.168.1.200,2001:db8::1 share", "slice sa a n2=ready",
                        "svc b 2001:db8::1 share", "slice sb b n2=ready",
                        "> +a 192.168.1.200@p; +a 2001:db8::1@p; +b 2001:db8::1@p; " } },
        { "only members with a living speaker",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "members", "> -web 192.168.1.200 notOwner n2; " } },
        { "no eligible node is left",
                { "node n1", "pool p 192.168.1.0/24", "ad a", "svc web 192.168.1.200 local",
                        "slice s web n9=ready", ">", "slice s web n1=ready", "> +web 192.168.1.200@p; ",
                        "slice s web n9=ready", "> -web 192.168.1.200 noCandidate; " } },
        { "status counters of a pool are no change",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                        "pool p 192.168.1.0/24 l:a=b", ">" } },
};

static void start(struct view_script *w, uint32_t grace_ms)
{
        static struct members members;

        members = (struct members){ .is_alive = view_script_is_alive, .ctx = w };
        view_script_init(w,
                &(struct view_script_conf){
                        .node = "n1", .lb_class = "", .grace_ms = grace_ms, .members = &members });
}

/* Executes at most @n lines, up to the first nullptr. A line "> CHANGES" expects these changes. */
static void run_script(struct view_script *w, const char *const *lines, size_t n, const char *name)
{
        for (size_t i = 0; i < n && lines[i]; i++) {
                if (lines[i][0] == '>')
                        view_script_expect(w, lines[i][1] ? lines[i] + 2 : "", name);
                else
                        view_script_exec(w, lines[i], name);
        }
}

TEST(reports_changes, .rows = ARRAY_LEN(scripts))
{
        static struct view_script w;

        w = (struct view_script){ .now_ms = 1000000 };
        start(&w, 1000);
        run_script(&w, scripts[_i].lines, ARRAY_LEN(scripts[0].lines), scripts[_i].name);
        view_script_expect(&w, "", scripts[_i].name);
        view_script_fini(&w);
}

/* Without memberlist, the Node's Ready condition decides whether a node is alive. With memberlist, that
 * condition is ignored. */
TEST(node_readiness_decides_without_memberlist)
{
        static const char *const lines[] = { "pool p 192.168.1.0/24", "ad a", "node n1 ready",
                "node n2 ready", "svc web 192.168.1.200", "slice s web n2=ready", "> +web 192.168.1.200@p; ",
                "node n1", "> -web 192.168.1.200 notOwner n2; ", "node n2", "> +web 192.168.1.200@p; ",
                "node n2 ready", "> -web 192.168.1.200 notOwner n2; ", "node n1 ready",
                "> +web 192.168.1.200@p; " };
        static struct members no_members;
        static struct view_script w;

        w = (struct view_script){ .now_ms = 1000000 };
        view_script_init(
                &w, &(struct view_script_conf){ .node = "n1", .lb_class = "", .members = &no_members });
        run_script(&w, lines, ARRAY_LEN(lines), "without memberlist");
        view_script_fini(&w);
}

static const struct {
        const char *name;
        const char *const lines[16];
} no_memberlist_scripts[] = {
        { "not announced during an address conflict, and announced after it",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "> ", "desired 192.168.1.200",
                        "take 192.168.1.200", "> +web 192.168.1.200@p; ", "lose 192.168.1.200",
                        "> -web 192.168.1.200 notOwner; ", "desired 192.168.1.200" } },
        { "given to another node",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; ", "node n1 unavailable",
                        "> -web 192.168.1.200 notOwner n2; ", "desired", "lose 192.168.1.200", "> " } },
        { "no carrier: the node cannot probe, and no other node takes over",
                { "basic", "links eth0=carrier", "svc web 192.168.1.200", "slice s web n2=ready", "> ",
                        "wait 3000", "> !web 192.168.1.200@p; ", "links eth0",
                        "> -web 192.168.1.200 notOwner; ", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; " } },
};

TEST(dataplane_decides_announcement_without_memberlist, .rows = ARRAY_LEN(no_memberlist_scripts))
{
        static struct view_script w;

        w = (struct view_script){ .now_ms = 1000000, .manual_activation = true };
        start(&w, 0);
        run_script(&w, no_memberlist_scripts[_i].lines, ARRAY_LEN(no_memberlist_scripts[0].lines),
                no_memberlist_scripts[_i].name);
        view_script_fini(&w);
}

/* ---- candidate lists and active VIPs ---- */

static const struct {
        const char *name;
        const char *const lines[20];
} candidate_list_scripts[] = {
        { "announced on takeover, not on election",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", ">",
                        "desired 192.168.1.200=n1,n2,n3", "take 192.168.1.200", "> +web 192.168.1.200@p; ",
                        "lose 192.168.1.200", "> -web 192.168.1.200 notOwner; " } },
        { "taken over by a node that is not elected",
                { "basic", "svc web 10.4.11.7", "slice s web n2=ready", ">", "desired 10.4.11.7=n3,n1,n2",
                        "take 10.4.11.7", "> +web 10.4.11.7@p; ", "node n3 unavailable", ">",
                        "desired 10.4.11.7=n1,n2", "lose 10.4.11.7", "> -web 10.4.11.7 notOwner; " } },
        { "a node that is no longer a candidate still gets the candidate list",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", ">", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; ",
                        "node n1 l:node.kubernetes.io/exclude-from-external-load-balancers=", ">",
                        "desired 192.168.1.200=n2,n3", "lose 192.168.1.200",
                        "> -web 192.168.1.200 notOwner n2; " } },
        { "a deleted Service is not handed over",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", ">", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; ", "svc- web", "> -web 192.168.1.200 serviceDeleted; ",
                        "desired" } },
        { "taken before its Service is known",
                { "take 192.168.1.200", "take 10.4.11.7", ">", "basic", "svc web 192.168.1.200",
                        "slice s web n2=ready", "> +web 192.168.1.200@p; ", "desired 192.168.1.200=n1,n2,n3",
                        "lose 10.4.11.7", "svc api 10.4.11.7", "slice t api n2=ready", ">" } },
        { "a Service is recreated while its address is announced",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", ">", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; ", "svc- web", "> -web 192.168.1.200 serviceDeleted; ",
                        "svc web 192.168.1.200", "> +web 192.168.1.200@p; ", "svc- web",
                        "> -web 192.168.1.200 serviceDeleted; ", "lose 192.168.1.200", ">",
                        "svc web 192.168.1.200", ">", "desired 192.168.1.200=n1,n2,n3" } },
        { "the actual owner is named, not the elected node",
                { "basic", "svc web 192.168.1.200", "slice s web n2=ready", ">", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; ", "lose 192.168.1.200 n3",
                        "> -web 192.168.1.200 notOwner n3; ", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; ", "svc- web", "> -web 192.168.1.200 serviceDeleted; " } },
        { "each node with the interfaces it may use",
                { "basic", "node n2 l:rack=b",
                        "ad a {\"interfaces\":[\"eth1\"],\"nodeSelectors\":[{\"matchLabels\":{\"rack\":\"b\"}}]}",
                        "ad b {\"interfaces\":[\"eth0\"]}", "svc web 192.168.1.200", "slice s web n2=ready",
                        ">", "desired 192.168.1.200[eth0]=n1[eth0],n2[eth0,eth1],n3[eth0]" } },
        { "the owner has no carrier, and no other node takes over",
                { "basic", "links eth0", "svc web 192.168.1.200", "slice s web n2=ready", ">",
                        "take 192.168.1.200", "> +web 192.168.1.200@p; ", "links eth0=carrier", ">",
                        "wait 3000", "> !web 192.168.1.200@p; ", "links eth0", "> +web 192.168.1.200@p; " } },
        { "the owner has no carrier, and another node takes over",
                { "basic", "links eth0", "svc web 192.168.1.200", "slice s web n2=ready", ">",
                        "take 192.168.1.200", "> +web 192.168.1.200@p; ", "links eth0=carrier", ">",
                        "lose 192.168.1.200 n2", "> -web 192.168.1.200 notOwner n2; ", "wait 3000", ">" } },
        { "the only node has no carrier from the start, so it cannot probe",
                { "node n1", "pool p 192.168.1.0/24", "ad a", "links eth0=carrier", "svc web 192.168.1.200",
                        "slice s web n1=ready", ">", "wait 3000", "> !web 192.168.1.200@p; ", "links eth0",
                        "> -web 192.168.1.200 notOwner; ", "take 192.168.1.200",
                        "> +web 192.168.1.200@p; " } },
};

TEST(publishes_candidate_lists_and_tracks_active_vips, .rows = ARRAY_LEN(candidate_list_scripts))
{
        static struct members members;
        static struct view_script w;

        w = (struct view_script){ .now_ms = 1000000 };
        members = (struct members){ .is_alive = view_script_is_alive, .ctx = &w };
        view_script_init(&w,
                &(struct view_script_conf){
                        .node = "n1", .lb_class = "", .members = &members, .use_candidate_lists = true });
        run_script(&w, candidate_list_scripts[_i].lines, ARRAY_LEN(candidate_list_scripts[0].lines),
                candidate_list_scripts[_i].name);
        view_script_expect(&w, "", candidate_list_scripts[_i].name);
        ck_assert(l2view_desired_changed(w.view) && !l2view_desired_changed(w.view));
        view_script_fini(&w);
}

static const struct members all_alive;

/* This node is never a candidate, so nothing is published and no set needs to be built. */
TEST(candidate_list_without_this_node_is_no_change)
{
        static const char *const lines[] = { "basic", "node n1 ready", "node n2 l:rack=b", "node n3 l:rack=b",
                "ad a {\"nodeSelectors\":[{\"matchLabels\":{\"rack\":\"b\"}}]}", "svc web 192.168.1.200",
                "slice s web n2=ready" };
        static struct view_script w;

        w = (struct view_script){ .now_ms = 1000000 };
        view_script_init(&w,
                &(struct view_script_conf){
                        .node = "n1", .lb_class = "", .members = &all_alive, .use_candidate_lists = true });
        for (size_t i = 0; i < ARRAY_LEN(lines); i++)
                view_script_exec(&w, lines[i], "");
        view_script_expect(&w, "", "of others");
        view_script_exec(&w, "desired", "of others");
        ck_assert(!l2view_desired_changed(w.view));
        view_script_exec(&w, "node n1 ready l:rack=b", "");
        view_script_run(&w);
        ck_assert(l2view_desired_changed(w.view));
        view_script_fini(&w);
}

/* ---- more eligible nodes than fit in a candidate list ---- */

static enum node_meta_reach only_n3(
        void *, const char *node, const struct ip *ip, const char *const *interfaces, size_t n)
{
        ck_assert(ip->family == IP_V4 && n == 1 && strcmp(interfaces[0], "vlan100") == 0);
        return strcmp(node, "n3") == 0 ? NODE_META_REACHABLE : NODE_META_UNREACHABLE;
}

static size_t first_three_nodes_len(const char *line)
{
        size_t n = 0;

        for (int i = 0; i < 3; i++)
                n += strcspn(line + n, ",") + 1;
        return n;
}

/* Only one of 24 nodes has the interface. That node must be in every candidate list, and the first three
 * candidates must still match the order of MetalLB's speakers. */
TEST(only_reachable_node_is_always_a_candidate)
{
        static struct view_script w;
        char line[64], all[512], some[512];

        for (unsigned i = 1; i < 100; i++) {
                for (int use_reachability = 0; use_reachability < 2; use_reachability++) {
                        w = (struct view_script){ .now_ms = 1000000 };
                        view_script_init(&w,
                                &(struct view_script_conf){ .node = "n3",
                                        .lb_class = "",
                                        .members = &all_alive,
                                        .use_candidate_lists = true,
                                        .reachability = use_reachability ? only_n3 : nullptr });
                        for (unsigned k = 1; k <= 2 * CANDIDATE_LIST_MAX; k++) {
                                (void)snprintf(line, sizeof(line), "node n%u", k);
                                view_script_exec(&w, line, "");
                        }
                        view_script_exec(&w, "pool p 192.168.1.0/24", "");
                        view_script_exec(&w, "ad a {\"interfaces\":[\"vlan100\"]}", "");
                        (void)snprintf(line, sizeof(line), "svc web 192.168.1.%u", i);
                        view_script_exec(&w, line, "");
                        view_script_exec(&w, "slice s web n2=ready", "");
                        view_script_run(&w);
                        view_script_format_desired(w.view, use_reachability ? some : all);
                        view_script_fini(&w);
                }
                ck_assert_msg(strstr(some, "n3[vlan100]"), "%s", some);
                if (all[0] != '\0')
                        ck_assert_int_eq(strncmp(all, some, first_three_nodes_len(all)), 0);
        }
}

/* ---- updates that need no election ---- */

static const char pool_json[] =
        "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\",\"uid\":\"u\",\"generation\":%d,"
        "\"resourceVersion\":\"%d\"},\"spec\":{\"addresses\":[\"192.168.1.0/24\"]}}";

TEST(status_updates_trigger_no_election)
{
        static struct view_script w;
        char json[512];

        w = (struct view_script){};
        start(&w, 0);
        (void)snprintf(json, sizeof(json), pool_json, 1, 1);
        view_script_put(&w, VIEW_SCRIPT_POOL, json);
        view_script_exec(&w, "node n1", "");
        view_script_run(&w);
        (void)snprintf(json, sizeof(json), pool_json, 1, 2);
        view_script_put(&w, VIEW_SCRIPT_POOL, json);
        ck_assert(!view_script_is_dirty(&w));
        view_script_exec(&w, "node n1", "");
        ck_assert(!view_script_is_dirty(&w));
        (void)snprintf(json, sizeof(json), pool_json, 2, 3);
        view_script_put(&w, VIEW_SCRIPT_POOL, json);
        ck_assert(view_script_is_dirty(&w));
        view_script_run(&w);
        view_script_fini(&w);
}

TEST(deadline_tracks_grace_periods)
{
        static struct view_script w;

        w = (struct view_script){ .now_ms = 5000 };
        start(&w, 1000);
        view_script_exec(&w, "basic", "");
        view_script_exec(&w, "svc web 192.168.1.200", "");
        view_script_exec(&w, "slice s web n2=ready", "");
        view_script_run(&w);
        ck_assert_uint_eq(view_script_deadline(&w), UINT64_MAX);
        view_script_exec(&w, "slice s web", "");
        view_script_run(&w);
        ck_assert_uint_eq(view_script_deadline(&w), 6000);
        w.now_ms = 5500;
        view_script_exec(&w, "node- n2", "");
        view_script_run(&w);
        ck_assert_uint_eq(view_script_deadline(&w), 6000);
        w.now_ms = 6000;
        view_script_run(&w);
        ck_assert_uint_eq(view_script_deadline(&w), 6500);
        w.now_ms = 6500;
        view_script_run(&w);
        ck_assert_uint_eq(view_script_deadline(&w), UINT64_MAX);
        view_script_fini(&w);
}

TEST(renewed_grace_period_does_not_delay_others)
{
        static const char *const lines[] = { "slice u dns", "slice s web", "slice t db",
                "slice s web n2=ready", "slice s web" };
        static struct view_script w;

        w = (struct view_script){ .now_ms = 5000 };
        start(&w, 1000);
        view_script_exec(&w, "basic", "");
        view_script_exec(&w, "svc web 192.168.1.200", "");
        view_script_exec(&w, "svc db 192.168.1.201", "");
        view_script_exec(&w, "slice s web n2=ready", "");
        view_script_exec(&w, "slice t db n2=ready", "");
        view_script_exec(&w, "svc dns 192.168.1.202", "");
        view_script_exec(&w, "slice u dns n2=ready", "");
        view_script_run(&w);
        /* The grace period of web is renewed while it is queued between those of dns and db. */
        for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
                w.now_ms += 100;
                view_script_exec(&w, lines[i], "");
                view_script_run(&w);
        }
        for (uint64_t due_ms = 6100; due_ms <= 6500; due_ms += 200) { /* dns, db, web */
                ck_assert_uint_eq(view_script_deadline(&w), due_ms);
                w.now_ms = due_ms;
                view_script_run(&w);
        }
        view_script_fini(&w);
}

static void count_withdrawals(void *ctx, const struct l2view_change *c)
{
        for (size_t i = 0; i < c->n; i++)
                *(unsigned *)ctx +=
                        c->addresses[i].was == L2VIEW_ANNOUNCED && c->addresses[i].now != L2VIEW_ANNOUNCED;
}

/* The budget of 0 leaves the election, and with it the report of the loss, pending. */
TEST(address_that_returns_before_the_report_stays_announced)
{
        static const char *const lines[] = { "basic", "svc web 192.168.1.200", "slice s web n2=ready",
                "> +web 192.168.1.200@p; ", "svc web 10.4.11.7" };
        static struct view_script w;
        unsigned n = 0;

        w = (struct view_script){};
        start(&w, 0);
        run_script(&w, lines, ARRAY_LEN(lines), "");
        ck_assert(!view_script_batch(&w, 0, count_withdrawals, &n));
        view_script_exec(&w, "svc web 192.168.1.200", "");
        ck_assert(view_script_batch(&w, SIZE_MAX, count_withdrawals, &n));
        ck_assert_uint_eq(n, 0);
        ck_assert(l2view_is_announced(w.view, "default", "web", &(struct ip){ IP_V4, { 192, 168, 1, 200 } }));
        view_script_fini(&w);
}

TEST(counts_by_reason)
{
        static struct view_script w;
        struct l2view_counts c;

        w = (struct view_script){};
        start(&w, 0);
        view_script_exec(&w, "basic", "");
        view_script_exec(&w, "svc a 192.168.1.200", "");
        view_script_exec(&w, "slice sa a n2=ready", "");
        view_script_exec(&w, "svc b 10.4.11.7", "");
        view_script_exec(&w, "slice sb b n2=ready", "");
        view_script_exec(&w, "svc c -", "");
        view_script_exec(&w, "svc d x", "");
        view_script_exec(&w, "svc e 10.4.11.8", "");
        view_script_exec(&w, "svc f 10.9.9.9", "");
        view_script_exec(&w, "svc g - type=ClusterIP", "");
        view_script_run(&w);
        l2view_count(w.view, &c);
        ck_assert_uint_eq(c.announced, 1);
        ck_assert_uint_eq(c.addresses, 4);
        ck_assert_uint_eq(c.nodes, 3);
        ck_assert_uint_eq(c.services, 7);
        ck_assert_uint_eq(c.reasons[REASON_ANNOUNCED], 1);
        ck_assert_uint_eq(c.reasons[REASON_NOT_OWNER], 1);
        ck_assert_uint_eq(c.reasons[REASON_NO_IP], 1);
        ck_assert_uint_eq(c.reasons[REASON_INVALID_IP], 1);
        ck_assert_uint_eq(c.reasons[REASON_NO_ENDPOINTS], 1);
        ck_assert_uint_eq(c.reasons[REASON_IP_NOT_ALLOWED], 1);
        ck_assert_uint_eq(c.candidates[0], 2);
        ck_assert_uint_eq(c.candidates[3], 2);
        for (const char *p = "abcdefg"; *p; p++)
                view_script_delete(&w, VIEW_SCRIPT_SERVICE, "default", (char[]){ *p, '\0' });
        view_script_exec(&w, "slice- sa", "");
        view_script_exec(&w, "slice- sb", "");
        view_script_run(&w);
        l2view_count(w.view, &c);
        for (size_t i = 0; i < N_REASONS; i++)
                ck_assert_uint_eq(c.reasons[i], 0);
        ck_assert_uint_eq(c.services + c.addresses + c.announced, 0);
        ck_assert_uint_eq(c.candidates[0] + c.candidates[1] + c.candidates[2] + c.candidates[3], 0);
        view_script_fini(&w);
}

/* The check of whether the kernel replies for other nodes' VIPs uses this list. */
TEST(lists_inactive_vips)
{
        static struct view_script w;
        struct ip ips[4], want;

        w = (struct view_script){};
        start(&w, 0);
        view_script_exec(&w, "basic", "");
        view_script_exec(&w, "svc a 192.168.1.200,2001:db8::1", "");
        view_script_exec(&w, "slice sa a n2=ready", "");
        view_script_run(&w);
        ck_assert_uint_eq(l2view_inactive_vips(w.view, ips, 4), 0);
        view_script_exec(&w, "svc b 10.4.11.7", "");
        view_script_exec(&w, "svc c 10.4.11.8", "");
        view_script_run(&w);
        ck_assert_uint_eq(l2view_inactive_vips(w.view, ips, 1), 1);
        ck_assert_uint_eq(l2view_inactive_vips(w.view, ips, 4), 2);
        ck_assert_int_eq(ip_parse(&want, "10.4.11.7"), 0);
        ck_assert(ip_equal(&ips[0], &want) != ip_equal(&ips[1], &want));
        view_script_fini(&w);
}

/* With IPVS the kernel has every VIP, which does no harm if clients reach the VIP only through a router. */
TEST(vip_that_is_only_routed_is_not_inactive)
{
        static struct view_script w;
        struct ip ips[4];

        w = (struct view_script){};
        start(&w, 0);
        view_script_exec(&w, "node n1", "");
        view_script_exec(&w, "pool p 10.4.11.0/24", "");
        view_script_exec(&w, "svc a 10.4.11.7", "");
        view_script_exec(&w, "slice sa a n1=ready", "");
        view_script_exec(&w, "svc b 10.4.11.8", ""); /* Without endpoints. */
        view_script_run(&w);
        ck_assert_uint_eq(l2view_inactive_vips(w.view, ips, 4), 2);
        view_find_service(w.shared, "default", "a")->claims->routing = VIEW_ROUTED_HERE;
        view_find_service(w.shared, "default", "b")->claims->routing = VIEW_ROUTED_ELSEWHERE;
        ck_assert_uint_eq(l2view_inactive_vips(w.view, ips, 4), 0);
        view_script_exec(&w, "ad a", ""); /* This node now answers for "a", and no node for "b". */
        view_script_run(&w);
        ck_assert_uint_eq(l2view_inactive_vips(w.view, ips, 4), 1);
        view_script_fini(&w);
}

/* ---- random histories: the result must equal that of a view given only the final state ---- */

static void random_line(struct rng *rng, struct view_script *w, char *line, size_t size)
{
        static const char *const ips[] = { "192.168.1.200", "10.4.11.7", "2001:db8::1", "192.168.1.201",
                "192.168.1.200,2001:db8::1", "10.4.11.7,2001:db8::2", "-", "x", "10.9.9.9" };
        static const char *const specs[] = { "{}", "{\"ipAddressPools\":[\"p0\"]}",
                "{\"nodeSelectors\":[{\"matchLabels\":{\"rack\":\"1\"}}]}", "{\"interfaces\":[\"eth0\"]}",
                "{\"serviceSelectors\":[{\"matchLabels\":{\"app\":\"1\"}}]}",
                "{\"preferredNodeSelectors\":[{\"weight\":3,\"preference\":{\"matchLabels\":{\"rack\":\"0\"}}}]}",
                "{\"ipAddressPools\":[\"p0\"],\"interfaces\":[\"eth1\"]}" };
        static const char *const ranges[] = { "192.168.1.0/24", "10.4.11.0/24,2001:db8::/64",
                "192.168.0.0/16,2001:db8::/64", "nonsense" };
        unsigned n = (unsigned)rng_below(rng, 6), m = (unsigned)rng_below(rng, 3);
        const struct view_script_object *victim = w->n > 0 ? &w->objects[rng_below(rng, w->n)] : nullptr;
        static const char *const removals[] = { "svc-", "slice-", "node-", "pool-", "ad-" };

        switch (rng_below(rng, 7)) {
        case 0:
                (void)snprintf(line, size, "svc w%u %s%s%s%s%s", n, ips[rng_below(rng, ARRAY_LEN(ips))],
                        rng_below(rng, 3) == 0 ? " local" : "", rng_below(rng, 3) == 0 ? " share" : "",
                        rng_below(rng, 3) == 0 ? " l:app=1" : "",
                        rng_below(rng, 9) == 0 ? " type=NodePort" : "");
                break;
        case 1:
        case 2:
                (void)snprintf(line, size, "slice s%u-%u w%u%s%s%s", n, m, n,
                        rng_below(rng, 2) ? " n1=ready" : "", rng_below(rng, 2) ? " n2=serving" : "",
                        rng_below(rng, 2) ? " n3=no" : "");
                break;
        case 3:
                (void)snprintf(line, size, "node n%u%s%s", m + 1,
                        rng_below(rng, 5) == 0 ? " unavailable" : "",
                        rng_below(rng, 2) ? " l:rack=1" : " l:rack=0");
                break;
        case 4:
                (void)snprintf(line, size, "pool p%u %s born=202%u", m,
                        ranges[rng_below(rng, ARRAY_LEN(ranges))], m);
                break;
        case 5:
                (void)snprintf(line, size, "ad a%u %s", m, specs[rng_below(rng, ARRAY_LEN(specs))]);
                /* Invalid from the start, so there is no valid version to fall back to. */
                if (rng_below(rng, 7) == 0)
                        (void)snprintf(line, size, "ad a9 {\"ipAddressPools\":[\"p0\",\"p0\"]}");
                break;
        default:
                if (victim)
                        (void)snprintf(line, size, "%s %s", removals[victim->kind], victim->o->name);
                else
                        (void)snprintf(line, size, "node n1");
                break;
        }
}

static void compare_with_fresh(struct view_script *w, struct rng *rng, const char *trace)
{
        static struct view_script f;
        struct l2view_counts a, b;
        char got[512], want[512];
        size_t order[VIEW_SCRIPT_OBJECTS_MAX];

        f = (struct view_script){ .now_ms = w->now_ms };
        start(&f, 0);
        for (size_t i = 0; i < w->n; i++) {
                size_t k = rng_below(rng, i + 1);

                order[i] = order[k];
                order[k] = i;
        }
        for (size_t i = 0; i < w->n; i++)
                view_script_update(&f, w->objects[order[i]].kind, nullptr, w->objects[order[i]].o);
        view_script_run(&f);
        view_script_format_desired(w->view, got);
        view_script_format_desired(f.view, want);
        ck_assert_msg(strcmp(got, want) == 0, "after %s: \"%s\", told at once \"%s\"", trace, got, want);
        l2view_count(w->view, &a);
        l2view_count(f.view, &b);
        ck_assert_msg(memcmp(&a, &b, sizeof(a)) == 0, "after %s: other counts", trace);
        f.n = 0; /* The objects belong to the other script. */
        view_script_fini(&f);
}

TEST(history_does_not_matter, .rows = 4)
{
        static struct view_script w;
        struct rng rng = { (uint64_t)_i + 100 };
        char line[512];

        w = (struct view_script){};
        start(&w, 0);
        for (unsigned step = 0; step < 1500; step++) {
                random_line(&rng, &w, line, sizeof(line));
                view_script_exec(&w, line, "random");
                if (rng_below(&rng, 4) == 0) {
                        /* Let the grace period for former pool ranges expire, because that state also depends
                         * on history. */
                        w.now_ms += 10000;
                        view_script_run(&w);
                        w.reported[0] = '\0';
                        compare_with_fresh(&w, &rng, line);
                }
        }
        view_script_fini(&w);
}

/* The control loop relies on l2view_desired_changed() alone to decide whether to publish. */
TEST(desired_set_change_is_flagged, .rows = 4)
{
        static const char *const commands[] = { "take", "lose" },
                                 *const ips[] = { "192.168.1.200", "10.4.11.7" };
        static struct view_script w;
        struct rng rng = { (uint64_t)_i + 200 };
        uint64_t last = 0;
        char line[512];

        w = (struct view_script){ .manual_activation = true };
        view_script_init(&w,
                &(struct view_script_conf){ .node = "n1",
                        .lb_class = "",
                        .members = &all_alive,
                        .use_candidate_lists = _i % 2 > 0 });
        for (unsigned step = 0; step < 3000; step++) {
                CLEANUP(desired_freep) struct desired *d = nullptr;

                random_line(&rng, &w, line, sizeof(line));
                if (rng_below(&rng, 6) == 0)
                        (void)snprintf(line, sizeof(line), "%s %s", commands[rng_below(&rng, 2)],
                                ips[rng_below(&rng, 2)]);
                view_script_exec(&w, line, "random");
                w.now_ms += rng_below(&rng, 3) * 5000;
                view_script_run(&w);
                w.reported[0] = '\0';
                d = l2view_desired(w.view);
                ck_assert_msg(l2view_desired_changed(w.view) || step == 0 || desired_digest(d) == last,
                        "after %s", line);
                last = desired_digest(d);
        }
        view_script_fini(&w);
}

UNIT_MAIN(.timeout_s = 60);
