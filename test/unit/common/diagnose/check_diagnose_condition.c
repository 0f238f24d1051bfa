/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for common/diagnose/condition.h: the reason and message of the Announced condition in different
 * cluster states. */
#include "common/diagnose/condition.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/endpointslice.h"
#include "common/api/l2adv.h"
#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/base/buf.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

constexpr int N_MAX = 8;

/* The objects of one test case. add_object() builds each object from one line: a keyword (node, pool, ad,
 * slice, svc, pod or state) followed by a fragment of the object. The line "pods" marks the Pod list as
 * readable. */
struct fixture {
        const struct object *v[7][N_MAX];
        struct announced_lists l;
};

static struct announced_list *list_at(struct fixture *s, size_t i)
{
        struct announced_list *const lists[] = { &s->l.services, &s->l.endpointslices, &s->l.nodes,
                &s->l.pools, &s->l.l2advs, &s->l.states, &s->l.pods };

        return i < ARRAY_LEN(lists) ? lists[i] : nullptr;
}

static void fixture_init(struct fixture *s)
{
        *s = (struct fixture){ .l = { .ns = "lb", .lb_class = "", .now_s = 100 } };
        for (size_t i = 0; list_at(s, i); i++)
                *list_at(s, i) = (struct announced_list){ .v = s->v[i], .known = true };
        s->l.pods.known = false;
}

static void fixture_fini(struct fixture *s)
{
        for (size_t i = 0; list_at(s, i); i++)
                for (size_t k = 0; k < list_at(s, i)->n; k++)
                        object_free((struct object *)(uintptr_t)s->v[i][k]);
}

static void put(struct announced_list *l, struct object *o)
{
        ck_assert_uint_lt(l->n, N_MAX);
        l->known = true;
        l->v[l->n++] = o;
}

static void add_object(struct fixture *s, const char *line)
{
        const char *rest = line + strcspn(line, " ");

        rest += *rest == ' ';

        if (strncmp(line, "node ", 5) == 0) {
                put(&s->l.nodes, object_from(node_decode, "{'metadata':{%s}}", rest));
        } else if (strncmp(line, "pool ", 5) == 0) {
                put(&s->l.pools,
                        object_from(pool_decode,
                                "{'metadata':{'namespace':'lb','name':'p'},'spec':{'addresses':['%s']}}",
                                rest));
        } else if (strncmp(line, "ad ", 3) == 0) {
                put(&s->l.l2advs,
                        object_from(l2adv_decode, "{'metadata':{'namespace':'lb','name':'a'},'spec':{%s}}",
                                rest));
        } else if (strncmp(line, "slice ", 6) == 0) {
                put(&s->l.endpointslices,
                        object_from(endpointslice_decode, "{'metadata':{'namespace':'ns',%s}", rest));
        } else if (strncmp(line, "svc ", 4) == 0) {
                put(&s->l.services,
                        object_from(service_decode,
                                "{'metadata':{'namespace':'ns','name':'web'},'spec':{'type':'LoadBalancer'%s}",
                                rest));
        } else if (strcmp(line, "pods") == 0) {
                s->l.pods.known = true;
        } else if (strncmp(line, "pod ", 4) == 0) {
                put(&s->l.pods,
                        object_from(pod_decode,
                                "{'metadata':{'namespace':'lb','name':'speaker-%zu','labels':{'component':'speaker'}},'spec':{%s}",
                                s->l.pods.n, rest));
        } else { /* The line is "state NODE REPORT". In REPORT, ^ stands for a double quote. */
                char node[32], report[512], text[1024];
                size_t n = 0;

                ck_assert_int_eq(sscanf(line, "state %31s %511[^\n]", node, report), 2);
                for (const char *c = report; *c; c++) {
                        if (*c == '^')
                                text[n++] = '\\';
                        text[n++] = *c == '^' ? '"' : *c;
                }
                text[n] = '\0';
                put(&s->l.states,
                        object_from(metadata_decode,
                                "{'metadata':{'namespace':'lb','name':'speaker-%s','annotations':{'metallb.io/node-report':'%s'}}}",
                                node, text));
        }
}

#define LINKS   "^links^:[{^n^:^e^,^mac^:^02:00:00:00:00:01^,^up^:true}]"
#define NODES   "node 'name':'n1'", "node 'name':'n2'"
#define REPORTS "state n1 {^v^:1}", "state n2 {^v^:1}"
#define ENDPOINT \
        "slice 'name':'web-1','labels':{'kubernetes.io/service-name':'web'}},'endpoints':[{'addresses':['10.9.0.1'],'nodeName':'n1','conditions':{'ready':true}}]"
#define POOL          "pool 10.0.0.0/24"
#define L2ADV         "ad 'interfaces':[]"
#define NOT_TAKEN     "10.0.0.1: n1 is elected, but no speaker has reported announcing it yet"
#define NOT_REPORTING "10.0.0.1 is assigned to n1, whose speaker does not report what it announces"
#define POD(node, status) \
        "pod 'nodeName':'" node "'},'status':{'conditions':[{'type':'Ready','status':'" status "'}]}"
#define NO_ENDPOINT \
        "10.0.0.1 is not announced: the Service has no endpoints: it has no selector and no EndpointSlice. Add a selector, or create an EndpointSlice"
#define EXCLUDED(name) \
        "node 'name':'" name "','labels':{'node.kubernetes.io/exclude-from-external-load-balancers':''}"
#define SVC            "svc },'status':{'loadBalancer':{'ingress':[{'ip':'10.0.0.1'}]}}"
#define DUAL_STACK_SVC "svc },'status':{'loadBalancer':{'ingress':[{'ip':'10.0.0.1'},{'ip':'fd00::1'}]}}"
#define LOCAL \
        "svc ,'externalTrafficPolicy':'Local'},'status':{'loadBalancer':{'ingress':[{'ip':'10.0.0.1'}]}}"

static const struct {
        const char *name;
        const char *const lines[12];
        const char *reason, *message;
} cases[] = {
        { "no advertisement", { NODES, REPORTS, ENDPOINT, POOL, SVC }, "NoAdvertisement",
                "10.0.0.1 is not announced: no L2Advertisement covers pool \"p\". Create an L2Advertisement for the pool in namespace lb" },
        { "no endpoint", { NODES, REPORTS, POOL, L2ADV, SVC }, "NoEndpoints", NO_ENDPOINT },
        { "another Service's endpoint",
                { NODES, REPORTS,
                        "slice 'name':'x','labels':{'kubernetes.io/service-name':'webb'}},'endpoints':[{'addresses':['10.9.0.1'],'nodeName':'n1'}]",
                        POOL, L2ADV, SVC },
                "NoEndpoints", NO_ENDPOINT },
        { "in no pool", { NODES, REPORTS, ENDPOINT, "pool 10.0.1.0/24", L2ADV, SVC }, "NotInAnyPool",
                "10.0.0.1 is not announced: no IPAddressPool contains it. Add the IP to a pool, or request an IP from an existing pool" },
        { "invalid IP", { NODES, POOL, "svc },'status':{'loadBalancer':{'ingress':[{'ip':'x'}]}}" },
                "InvalidIP",
                "not announced: the status contains \"x\", which is not an IP address. Check which controller writes the status of this Service" },
        { "every node has its reason",
                { EXCLUDED("n1"), "node 'name':'n2'", "node 'name':'n3'", "node 'name':'n4'", REPORTS,
                        "state n3 {^v^:1}", ENDPOINT, POOL, "ad 'nodeSelectors':[]", LOCAL },
                "NoNode",
                "10.0.0.1 is not announced: no eligible node: no running speaker on n4; n1 has the label "
                "node.kubernetes.io/exclude-from-external-load-balancers; externalTrafficPolicy is Local and no ready "
                "endpoint is on n2, n3. Run a Pod on an eligible node, or set externalTrafficPolicy to Cluster" },
        { "the speakers ignore the exclude label",
                { EXCLUDED("n1"), "state n1 {^v^:1,^allnodes^:true," LINKS "}", ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken", NOT_TAKEN },
        { "a speaker without a report ignores the exclude label",
                { EXCLUDED("n1"),
                        "pod 'nodeName':'n1','containers':[{'args':['--ignore-exclude-lb']}]},'status':{'conditions':[{'type':'Ready','status':'True'}]}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken", NOT_REPORTING },
        { "a legacy speaker without ServiceL2Status is elected",
                { "node 'name':'n1'", EXCLUDED("n2"), "state n2 {^v^:1," LINKS "}", POD("n1", "True"),
                        POD("n2", "True"), ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken",
                NOT_REPORTING "; n2 has the label node.kubernetes.io/exclude-from-external-load-balancers" },
        { "the peers report a speaker dead",
                { "node 'name':'n1'", EXCLUDED("n2"),
                        "state n1 {^v^:1,^ring^:{^joined^:true,^members^:[{^n^:^n1^,^s^:^alive^}]}}",
                        "state n2 {^v^:1,^ring^:{^joined^:true,^alive^:1,^dead^:1,^members^:[{^n^:^n1^,^s^:^dead^},{^n^:^n2^,^s^:^alive^}]}}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NoNode",
                "10.0.0.1 is not announced: no eligible node: no running speaker on n1; n2 has the label "
                "node.kubernetes.io/exclude-from-external-load-balancers. Remove the label, or set the chart value speaker.ignoreExcludeLB=true" },
        { "the peers disagree evenly",
                { "node 'name':'n1'", EXCLUDED("n2"), EXCLUDED("n3"), "state n1 {^v^:1," LINKS "}",
                        "state n2 {^v^:1,^ring^:{^joined^:true,^dead^:1,^members^:[{^n^:^n1^,^s^:^dead^}]}}",
                        "state n3 {^v^:1,^ring^:{^joined^:true,^alive^:1,^members^:[{^n^:^n1^,^s^:^alive^}]}}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken", NOT_TAKEN },
        { "a peer's member list is too long to report",
                { "node 'name':'n1'", EXCLUDED("n2"), EXCLUDED("n3"), "state n1 {^v^:1," LINKS "}",
                        "state n2 {^v^:1,^ring^:{^alive^:99,^dead^:1,^members^:[{^n^:^n1^,^s^:^dead^}]}}",
                        "state n3 {^v^:1,^ring^:{^alive^:100,^joined^:true}}", ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken", NOT_TAKEN },
        { "no speaker is known to be running",
                { "node 'name':'n1'", "state n2 {^v^:1}", "pods", ENDPOINT, POOL, L2ADV, SVC }, "NoSpeaker",
                "10.0.0.1 is not announced: no speaker is running: namespace lb has no speaker Pod. See `kubectl describe daemonset -n lb`. If Pod Security rejects the Pods, run `kubectl label --overwrite namespace lb pod-security.kubernetes.io/enforce=privileged`" },
        { "no speaker at all", { NODES, "pods", ENDPOINT, POOL, L2ADV, SVC }, "NoSpeaker",
                "10.0.0.1 is not announced: no speaker is running: namespace lb has no speaker Pod. See `kubectl describe daemonset -n lb`. If Pod Security rejects the Pods, run `kubectl label --overwrite namespace lb pod-security.kubernetes.io/enforce=privileged`" },
        { "none is ready", { NODES, "pod 'nodeName':'n1'}", ENDPOINT, POOL, L2ADV, SVC }, "NoSpeaker",
                "10.0.0.1 is not announced: no speaker is ready (1 Pod in namespace lb). See `kubectl get pods -n lb -o wide`" },
        { "no permission to list Pods", { NODES, ENDPOINT, POOL, L2ADV, SVC }, "NotTaken",
                "10.0.0.1: n2 is elected, but no speaker has reported announcing it yet" },
        { "another host replies",
                { "node 'name':'n1'",
                        "state n1 {^v^:1,^held^:[{^ip^:^10.0.0.1^,^s^:^conflict^,^mac^:^02:00:00:00:00:09^}]}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken",
                "10.0.0.1 is not announced: another host (MAC 02:00:00:00:00:09) uses the IP (IP address conflict, detected by n1). Give the Service another IP, or change that host's IP. Also exclude the pool from DHCP, or list the IP in the pool annotation metallb.io/reserved-addresses" },
        { "another node replies",
                { "node 'name':'n1'",
                        "state n1 {^v^:1,^held^:[{^ip^:^10.0.0.1^,^s^:^hold^,^mac^:^02:00:00:00:00:02^}]," LINKS
                        "}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken",
                "10.0.0.1: n1 is elected, but another node (02:00:00:00:00:02) still announces it" },
        { "its interface is down",
                { "node 'name':'n1'",
                        "state n1 {^v^:1,^links^:[{^n^:^eth0^,^mac^:^02:00:00:00:00:01^,^up^:true},{^n^:^eth1^,^mac^:^02:00:00:00:00:02^}]}",
                        ENDPOINT, POOL, "ad 'interfaces':['eth1']", SVC },
                "NotTaken",
                "10.0.0.1 is not announced: interface eth1 of node n1 is down. Check the node's network link" },
        { "the speaker is shutting down",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^joined^:true,^leaving^:true}," LINKS "}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken", "10.0.0.1: n1 is elected, but its speaker is shutting down" },
        { "the speaker is joining",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^alive^:1}," LINKS "}", ENDPOINT, POOL, L2ADV,
                        SVC },
                "NotTaken",
                "10.0.0.1: n1 is elected, but its speaker is still joining the memberlist cluster" },
        { "the failback delay is running",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^joined^:true,^withhold^:101}," LINKS "}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken",
                "10.0.0.1: n1 is elected, but its speaker is waiting for the failback delay to end" },
        { "the owner's speaker restarts",
                { "node 'name':'n1'", "node 'name':'n2'", "state n1 {^v^:2," LINKS "}",
                        "state n2 {^v^:2,^ring^:{^members^:[{^n^:^n1^,^s^:^left^,^awaited^:true}]}," LINKS
                        "}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "SpeakerRestarting", "10.0.0.1 stays on n1 while the speaker on that node restarts" },
        { "the failback delay has ended",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^joined^:true,^withhold^:99}," LINKS "}",
                        ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken", NOT_TAKEN },
        { "an invalid report is ignored", { "node 'name':'n1'", "state n1 {^v", ENDPOINT, POOL, L2ADV, SVC },
                "NotTaken", NOT_TAKEN },
};

static void build_case(struct fixture *s, size_t i)
{
        fixture_init(s);
        for (size_t k = 0; k < ARRAY_LEN(cases[i].lines) && cases[i].lines[k]; k++)
                add_object(s, cases[i].lines[k]);
}

TEST(explains_why_service_is_not_announced, .rows = ARRAY_LEN(cases))
{
        CLEANUP(announced_freep) struct announced_context *a = nullptr;
        struct announced_result result;
        struct fixture s;

        build_case(&s, (size_t)_i);
        ck_assert_int_eq(announced_new(&a, &s.l), 0);
        ck_assert_int_eq(announced_diagnose(a, service_of(s.v[0][0]), &result), 0);
        ck_assert_str_eq(result.message, cases[_i].message);
        ck_assert_str_eq(result.reason, cases[_i].reason);
        ck_assert(result.is_unknown ==
                (strncmp(result.message, NOT_REPORTING, strlen(NOT_REPORTING)) == 0 ||
                        strcmp(result.reason, "SpeakerRestarting") == 0));
        fixture_fini(&s);
}

TEST(unreadable_lists_are_not_reported_as_cause)
{
        CLEANUP(announced_freep) struct announced_context *a = nullptr;
        struct announced_result result;
        struct fixture s;

        build_case(&s, 1);
        s.l.endpointslices.known = s.l.states.known = false;
        ck_assert_int_eq(announced_new(&a, &s.l), 0);
        ck_assert_int_eq(announced_diagnose(a, service_of(s.v[0][0]), &result), 0);
        ck_assert_str_eq(result.reason, "NotTaken");
        fixture_fini(&s);
}

#define READY(name, status) \
        "node 'name':'" name "'},'status':{'conditions':[{'type':'Ready','status':'" status "'}]"
#define SEES(node, other, life) \
        "state " node " {^v^:1,^ring^:{^joined^:true,^members^:[{^n^:^" other "^,^s^:^" life "^}]}}"

static const struct {
        const char *name;
        const char *const lines[8];
        const char *alive; /* Which of n1, n2 and n3 are expected to be alive. */
} liveness_cases[] = {
        { "no Nodes are known", { "state n1 {^v^:1}" }, "n1 n2 n3" },
        { "no speakers are known", { NODES }, "n1 n2 n3" },
        { "no speaker Pods are found", { NODES, "pods" }, "n1 n2 n3" },
        { "from node reports", { NODES, "state n1 {^v^:1}" }, "n1" },
        { "from Pods", { NODES, REPORTS, POD("n1", "True"), POD("n2", "False") }, "n1" },
        { "the kubelet is down, but the speaker is reachable",
                { READY("n1", "Unknown"), READY("n2", "True"), SEES("n1", "n2", "alive"),
                        SEES("n2", "n1", "alive"), POD("n1", "False"), POD("n2", "True") },
                "n1 n2" },
        { "the report of an unreachable node is ignored",
                { READY("n1", "Unknown"), READY("n2", "True"), SEES("n1", "n2", "dead"),
                        SEES("n2", "n1", "alive"), POD("n1", "False"), POD("n2", "True") },
                "n1 n2" },
        { "a node is off",
                { READY("n1", "Unknown"), READY("n2", "True"), SEES("n2", "n1", "dead"), "state n1 {^v^:1}" },
                "n2" },
        { "without memberlist, the Ready condition decides",
                { READY("n1", "False"), READY("n2", "True"), REPORTS }, "n2" },
        { "a single node whose kubelet is down",
                { READY("n1", "Unknown"), "state n1 {^v^:1}", POD("n1", "False") }, "n1" },
        { "a single node whose speaker is in a crash loop",
                { READY("n1", "True"), "state n1 {^v^:1}", POD("n1", "False") }, "" },
        { "each sees the other dead", { NODES, SEES("n1", "n2", "dead"), SEES("n2", "n1", "dead") },
                "n1 n2" },
};

TEST(estimates_speaker_liveness, .rows = ARRAY_LEN(liveness_cases))
{
        static const char *const nodes[] = { "n1", "n2", "n3" };
        CLEANUP(buf_fini) struct buf alive = {};
        struct announced_speakers speakers;
        struct fixture s;

        fixture_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(liveness_cases[_i].lines) && liveness_cases[_i].lines[i]; i++)
                add_object(&s, liveness_cases[_i].lines[i]);
        ck_assert_int_eq(announced_collect_speakers(&speakers, &s.l), 0);
        for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
                if (announced_speaker_is_alive(&speakers, nodes[i]))
                        buf_addf(&alive, "%s%s", alive.len ? " " : "", nodes[i]);
        ck_assert_msg(strcmp(buf_str(&alive), liveness_cases[_i].alive) == 0, "%s: %s",
                liveness_cases[_i].name, buf_str(&alive));
        announced_speakers_fini(&speakers);
        fixture_fini(&s);
}

#define SELFTEST_FAILURE(node, ip, what, of) \
        "state " node " {^v^:1,^wrong^:[{^ip^:^" ip "^,^s^:^" what \
        "^,^mac^:^02:00:00:00:00:09^,^if^:^e^,^node^:^" of "^}]}"
#define KERNEL(node) "state " node " {^v^:1,^wrong^:[{^ip^:^10.0.0.1^,^s^:^kernel^,^if^:^kube-ipvs0^}]}"
#define BLOCKED(node, ip, what) \
        "state " node " {^v^:1,^held^:[{^ip^:^" ip "^,^s^:^" what "^,^mac^:^02:00:00:00:00:09^,^if^:^e^}]}"
#define MAC_9(by) \
        "another host (MAC 02:00:00:00:00:09) uses the IP (IP address conflict, detected by " by \
        "). Give the Service another IP, or change that host's IP. Also exclude the pool from DHCP, or list the IP in the pool annotation metallb.io/reserved-addresses"

static const struct {
        const char *name;
        const char *const lines[6];
        const char *reason, *message; /* Both nullptr if no network problem is expected. */
} selftest_cases[] = {
        { "no problem", { NODES, REPORTS, SVC }, nullptr, nullptr },
        { "another address", { NODES, SELFTEST_FAILURE("n2", "10.0.0.2", "more", "n1"), SVC }, nullptr,
                nullptr },
        { "another host replies too", { NODES, SELFTEST_FAILURE("n2", "10.0.0.1", "more", "n1"), SVC },
                "AnotherAnswers", "10.0.0.1 is announced by n1, but " MAC_9("n2 on e") },
        { "only another host replies", { NODES, SELFTEST_FAILURE("n2", "10.0.0.1", "other", ""), SVC },
                "AnotherAnswers", "10.0.0.1 is announced by n1, but " MAC_9("n2 on e") },
        { "no reply", { NODES, SELFTEST_FAILURE("n2", "10.0.0.1", "silent", "n1"), SVC }, "NobodyAnswers",
                "10.0.0.1 is announced by n1, but ARP/NDP probes from n2 get no reply. Check that the nodes share a layer 2 network that does not filter ARP or NDP. If clients are served, set the speaker flag --self-test-interval=0" },
        { "a conflict takes precedence over a missing reply",
                { NODES, "node 'name':'n3'", SELFTEST_FAILURE("n2", "10.0.0.1", "silent", "n1"),
                        SELFTEST_FAILURE("n3", "10.0.0.1", "more", "n1"), SVC },
                "AnotherAnswers", "10.0.0.1 is announced by n1, but " MAC_9("n3 on e") },
        { "a kernel reply takes precedence over a conflict",
                { NODES, "node 'name':'n3'", SELFTEST_FAILURE("n3", "10.0.0.1", "more", "n1"), KERNEL("n2"),
                        SVC },
                "AnotherAnswers",
                "10.0.0.1 is announced by n1, but the kernel of n2 also replies to ARP for it, because the IP is on kube-ipvs0. Set strictARP: true in the kube-proxy configuration" },
        { "the IP is on an ordinary interface",
                { NODES, SELFTEST_FAILURE("n2", "10.0.0.1", "kernel", ""), SVC }, "AnotherAnswers",
                "10.0.0.1 is announced by n1, but the kernel of n2 also replies to ARP for it, because the IP is on e. If a provider routes the IP, set the speaker flag --self-test-interval=0. Otherwise remove the IP from e, unless it is the node's own address" },
        { "the owner's kernel replies", { NODES, KERNEL("n1"), SVC }, nullptr, nullptr },
        { "the IP has moved since", { NODES, SELFTEST_FAILURE("n2", "10.0.0.1", "silent", "n3"), SVC },
                nullptr, nullptr },
        { "the reporting speaker is dead",
                { NODES, SELFTEST_FAILURE("n2", "10.0.0.1", "silent", "n1"), SEES("n1", "n2", "dead"), SVC },
                nullptr, nullptr },
        { "the second address of two",
                { NODES, SELFTEST_FAILURE("n2", "fd00::1", "silent", "n1"), DUAL_STACK_SVC }, "NobodyAnswers",
                "fd00::1 is announced by n1, but ARP/NDP probes from n2 get no reply. Check that the nodes share a layer 2 network that does not filter ARP or NDP. If clients are served, set the speaker flag --self-test-interval=0" },
        { "another host blocks one address of two",
                { NODES, BLOCKED("n1", "fd00::1", "conflict"), DUAL_STACK_SVC }, "AnotherAnswers",
                "fd00::1 is not announced by n1, because " MAC_9("n1 on e") },
        { "the blocked node does not announce the Service",
                { NODES, BLOCKED("n2", "fd00::1", "conflict"), DUAL_STACK_SVC }, nullptr, nullptr },
        { "another node still answers for one address",
                { NODES, BLOCKED("n1", "fd00::1", "hold"), DUAL_STACK_SVC }, nullptr, nullptr },
};

TEST(reports_selftest_failures, .rows = ARRAY_LEN(selftest_cases))
{
        static const char *const nodes[] = { "n1" };
        struct announced_speakers speakers;
        struct announced_result result;
        struct fixture s;

        fixture_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(selftest_cases[_i].lines) && selftest_cases[_i].lines[i]; i++)
                add_object(&s, selftest_cases[_i].lines[i]);
        ck_assert_int_eq(announced_collect_speakers(&speakers, &s.l), 0);
        announced_format_nodes(&result, nodes, 1);
        ck_assert_int_eq(announced_check_network(&result, service_of(s.v[0][0]), &speakers, nodes, 1),
                selftest_cases[_i].reason != nullptr);
        ck_assert_str_eq(result.reason, selftest_cases[_i].reason ? selftest_cases[_i].reason : "Announced");
        ck_assert_str_eq(result.message,
                selftest_cases[_i].message ? selftest_cases[_i].message : "announced by node \"n1\"");
        announced_speakers_fini(&speakers);
        fixture_fini(&s);
}

#define SEES_DEAD(node, other, net) \
        "state " node " {^v^:1,^ring^:{^members^:[{^n^:^" other \
        "^,^s^:^dead^}]},^links^:[{^n^:^e^,^mac^:^02:00:00:00:00:01^,^nets^:[^" net "^]}]}"
#define SEES_TWO(node, other, life, third, its) \
        "state " node " {^v^:1,^ring^:{^members^:[{^n^:^" other "^,^s^:^" life "^},{^n^:^" third \
        "^,^s^:^" its "^}]}}"
#define SPLIT_BRAIN \
        "10.0.0.1 is announced by n1 and n2 at once (split brain), because their speakers cannot reach each other. Open the memberlist port (7946 by default) between the nodes for TCP and UDP"
#define BEHIND_NAT(name) \
        "node 'name':'" name "'},'status':{'addresses':[{'type':'InternalIP','address':'10.0.2.15'}]"
#define N1_AND_N2 "announced by the nodes \"n1\" and \"n2\""

static const struct {
        const char *name;
        const char *const lines[7];
        const char *message;
} split_brain_cases[] = {
        { "a partition",
                { NODES, SEES_DEAD("n1", "n2", "10.0.0.0/24"), SEES_DEAD("n2", "n1", "10.0.0.0/8"), SVC },
                SPLIT_BRAIN },
        { "a partition, and one report is invalid",
                { NODES, SEES_DEAD("n2", "n1", "10.0.0.0/24"), "state n1 x", SVC }, SPLIT_BRAIN },
        { "the nodes have one address",
                { BEHIND_NAT("n1"), BEHIND_NAT("n2"), SEES_DEAD("n1", "n2", "10.0.0.0/24"),
                        SEES_DEAD("n2", "n1", "10.0.0.0/24"), SVC },
                "10.0.0.1 is announced by n1 and n2 at once (split brain), because their speakers cannot reach each other. Nodes n1 and n2 have the same address 10.0.2.15. Give each kubelet its own with --node-ip, and then restart the speakers" },
        { "a node has a new address",
                { NODES, SEES_DEAD("n1", "n2", "10.0.0.0/24"),
                        "state n2 {^v^:1,^ring^:{^unbound^:^10.0.0.9^,^members^:[{^n^:^n1^,^s^:^dead^}]},^links^:[{^n^:^e^,^mac^:^02:00:00:00:00:02^,^nets^:[^10.0.0.0/24^]}]}",
                        SVC },
                "10.0.0.1 is announced by n1 and n2 at once (split brain), because their speakers cannot reach each other. Node n2 no longer has its speaker's bind address 10.0.0.9. Delete that speaker Pod, so that the next one uses the new address" },
        { "a partition on two LANs",
                { NODES, SEES_DEAD("n1", "n2", "10.0.0.0/24"), SEES_DEAD("n2", "n1", "10.0.1.0/24"), SVC },
                N1_AND_N2 },
        { "stale ServiceL2Status of the previous owner",
                { NODES, SEES("n1", "n2", "alive"), SEES("n2", "n1", "suspect"), SVC }, N1_AND_N2 },
        { "a failure has not reached the third node yet",
                { NODES, "node 'name':'n3'", SEES_TWO("n1", "n2", "alive", "n3", "alive"),
                        SEES_TWO("n2", "n1", "dead", "n3", "alive"),
                        SEES_TWO("n3", "n1", "alive", "n2", "alive"), SVC },
                N1_AND_N2 },
        { "the same, and the failed node has no report",
                { NODES, "node 'name':'n3'", SEES_TWO("n2", "n1", "dead", "n3", "alive"),
                        SEES_TWO("n3", "n1", "alive", "n2", "alive"), SVC },
                N1_AND_N2 },
        { "a partition of three nodes, one without a report",
                { NODES, "node 'name':'n3'", SEES_TWO("n2", "n1", "dead", "n3", "dead"),
                        SEES_TWO("n3", "n1", "alive", "n2", "dead"), SVC },
                SPLIT_BRAIN },
        { "the member list is too long to report",
                { NODES, "state n1 {^v^:1,^ring^:{^alive^:100}}", "state n2 {^v^:1}", SVC }, N1_AND_N2 },
        { "no report lists members", { NODES, REPORTS, SVC }, N1_AND_N2 },
};

TEST(detects_split_brain, .rows = ARRAY_LEN(split_brain_cases))
{
        static const char *const nodes[] = { "n1", "n2" };
        struct announced_speakers speakers;
        struct announced_result result;
        struct fixture s;

        fixture_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(split_brain_cases[_i].lines) && split_brain_cases[_i].lines[i]; i++)
                add_object(&s, split_brain_cases[_i].lines[i]);
        ck_assert_int_eq(announced_collect_speakers(&speakers, &s.l), 0);
        announced_format_nodes(&result, nodes, 2);
        ck_assert_int_eq(announced_check_network(&result, service_of(s.v[0][0]), &speakers, nodes, 2),
                strcmp(split_brain_cases[_i].message, N1_AND_N2) != 0);
        ck_assert_str_eq(result.message, split_brain_cases[_i].message);
        announced_speakers_fini(&speakers);
        fixture_fini(&s);
}

/* The node of a restarting speaker keeps its IPs. If one of them moves anyway, the ServiceL2Status that the old
 * speaker left behind is not a split brain. */
TEST(restarting_speaker_counts_as_announcing)
{
        static const char *const lines[] = { SVC, "node 'name':'n1'", "node 'name':'n2'", "state n1 {^v^:2}",
                "state n2 {^v^:2,^ring^:{^members^:[{^n^:^n1^,^s^:^left^,^awaited^:true}]}}" };
        static const char *const nodes[] = { "n1", "n2" };
        struct announced_speakers speakers;
        struct announced_result result;
        struct fixture s;

        fixture_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(lines); i++)
                add_object(&s, lines[i]);
        ck_assert_int_eq(announced_collect_speakers(&speakers, &s.l), 0);
        ck_assert(announced_speaker_is_alive(&speakers, "n1"));
        ck_assert(!announced_check_network(&result, service_of(s.v[0][0]), &speakers, nodes, 2));
        announced_speakers_fini(&speakers);
        fixture_fini(&s);
}

TEST(lists_announcing_nodes)
{
        static const char *const nodes[] = { "n1", "n2", "n3" };
        struct announced_result result;

        announced_format_nodes(&result, nodes, 1);
        ck_assert_str_eq(result.message, "announced by node \"n1\"");
        announced_format_nodes(&result, nodes, 3);
        ck_assert_str_eq(result.message, "announced by the nodes \"n1\", \"n2\" and \"n3\"");
        ck_assert_str_eq(result.reason, "Announced");
}

#define IPV6_NOT_ADVERTISED \
        "announced by node \"n1\", but not fd00::1: no L2Advertisement of pool \"p\" selects this Service. Create an L2Advertisement for the pool in namespace lb"

#define IPV6_NO_NODE \
        "announced by node \"n1\", but not fd00::1: no L2Advertisement of pool \"p\" that selects this Service selects a node. Correct its nodeSelectors"
#define RACK "ad 'nodeSelectors':[{'matchLabels':{'rack':'a'}}]"

static const struct {
        const char *name;
        const char *const lines[5];
        const char *message; /* nullptr if no IP is expected to be reported as unadvertised. */
} partial_cases[] = {
        { "all", { DUAL_STACK_SVC, POOL, "pool fd00::/64", L2ADV }, nullptr },
        { "one is in no pool", { DUAL_STACK_SVC, POOL, L2ADV }, nullptr },
        { "two pools contain the IP", { DUAL_STACK_SVC, "pool fd00::/64", "pool fd00::1/128", L2ADV },
                nullptr },
        { "no advertisement", { DUAL_STACK_SVC, "pool fd00::/64" }, IPV6_NOT_ADVERTISED },
        { "an advertisement of another pool",
                { DUAL_STACK_SVC, "pool fd00::/64", "ad 'ipAddressPools':['q']" }, IPV6_NOT_ADVERTISED },
        { "an advertisement for other Services",
                { DUAL_STACK_SVC, "pool fd00::/64", "ad 'serviceSelectors':[{'matchLabels':{'a':'b'}}]" },
                IPV6_NOT_ADVERTISED },
        { "an invalid advertisement", { DUAL_STACK_SVC, "pool fd00::/64", "ad 'interfaces':'x'" },
                IPV6_NOT_ADVERTISED },
        { "an advertisement for no node", { DUAL_STACK_SVC, "pool fd00::/64", RACK, "node 'name':'n1'" },
                IPV6_NO_NODE },
        { "an advertisement for a node",
                { DUAL_STACK_SVC, "pool fd00::/64", RACK, "node 'name':'n1','labels':{'rack':'a'}" },
                nullptr },
};

TEST(reports_partly_announced_service, .rows = ARRAY_LEN(partial_cases))
{
        static const char *const nodes[] = { "n1" };
        const char *want = partial_cases[_i].message;
        struct announced_result result;
        struct fixture s;

        fixture_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(partial_cases[_i].lines) && partial_cases[_i].lines[i]; i++)
                add_object(&s, partial_cases[_i].lines[i]);
        announced_format_nodes(&result, nodes, 1);
        ck_assert_int_eq(announced_check_partial(&result, service_of(s.v[0][0]), &s.l), want != nullptr);
        ck_assert_str_eq(result.message, want ? want : "announced by node \"n1\"");
        s.l.l2advs.known = false;
        ck_assert(!announced_check_partial(&result, service_of(s.v[0][0]), &s.l));
        fixture_fini(&s);
}

UNIT_MAIN();
