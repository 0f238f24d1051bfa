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
#include "test/lib/alloc_fault.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define N_MAX 8

/* The objects of one test case. add_object() builds each object from one line: a keyword (node, pool, ad,
 * slice, svc, pod or state) followed by a fragment of the object. The line "pods" marks the Pod list as
 * readable. */
struct stage {
        const struct object *v[7][N_MAX];
        struct announced_lists l;
};

static struct announced_list *list_at(struct stage *s, size_t i)
{
        struct announced_list *const lists[] = { &s->l.services, &s->l.endpointslices, &s->l.nodes, &s->l.pools,
                &s->l.l2advs, &s->l.states, &s->l.pods };

        return i < ARRAY_LEN(lists) ? lists[i] : NULL;
}

static void stage_init(struct stage *s)
{
        *s = (struct stage){ .l = { .ns = "lb", .lb_class = "", .now_s = 100 } };
        for (size_t i = 0; list_at(s, i); i++)
                *list_at(s, i) = (struct announced_list){ .v = s->v[i], .known = true };
        s->l.pods.known = false;
}

static void stage_fini(struct stage *s)
{
        for (size_t i = 0; list_at(s, i); i++)
                for (size_t k = 0; k < list_at(s, i)->n; k++)
                        (void)arena_free(s->v[i][k]->arena);
}

static void put(struct announced_list *l, struct object *o)
{
        ck_assert_uint_lt(l->n, N_MAX);
        l->known = true;
        l->v[l->n++] = o;
}

static void add(struct stage *s, const char *line)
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
                put(&s->l.endpointslices, object_from(endpointslice_decode, "{'metadata':{'namespace':'ns',%s}", rest));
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
#define POOL      "pool 10.0.0.0/24"
#define AD        "ad 'interfaces':[]"
#define NOT_TAKEN "10.0.0.1: n1 is elected, but no speaker says yet that it announces it"
#define MUTE      "10.0.0.1 belongs to n1, whose speaker does not say what it announces"
#define POD(node, status) \
        "pod 'nodeName':'" node "'},'status':{'conditions':[{'type':'Ready','status':'" status "'}]}"
#define NO_ENDPOINT \
        "10.0.0.1 is not announced: the Service has no endpoint: it has no selector, and nobody made an EndpointSlice for it"
#define EXCLUDED(name) \
        "node 'name':'" name "','labels':{'node.kubernetes.io/exclude-from-external-load-balancers':''}"
#define SVC  "svc },'status':{'loadBalancer':{'ingress':[{'ip':'10.0.0.1'}]}}"
#define BOTH "svc },'status':{'loadBalancer':{'ingress':[{'ip':'10.0.0.1'},{'ip':'fd00::1'}]}}"
#define LOCAL \
        "svc ,'externalTrafficPolicy':'Local'},'status':{'loadBalancer':{'ingress':[{'ip':'10.0.0.1'}]}}"

static const struct {
        const char *name;
        const char *const lines[12];
        const char *reason, *message;
} cases[] = {
        { "no advertisement", { NODES, REPORTS, ENDPOINT, POOL, SVC }, "NoAdvertisement",
                "10.0.0.1 is not announced: no L2Advertisement covers pool \"p\"" },
        { "no endpoint", { NODES, REPORTS, POOL, AD, SVC }, "NoEndpoints", NO_ENDPOINT },
        { "another Service's endpoint",
                { NODES, REPORTS,
                        "slice 'name':'x','labels':{'kubernetes.io/service-name':'webb'}},'endpoints':[{'addresses':['10.9.0.1'],'nodeName':'n1'}]",
                        POOL, AD, SVC },
                "NoEndpoints", NO_ENDPOINT },
        { "in no pool", { NODES, REPORTS, ENDPOINT, "pool 10.0.1.0/24", AD, SVC }, "NotInAnyPool",
                "10.0.0.1 is not announced: no IPAddressPool holds it" },
        { "no address", { NODES, POOL, "svc },'status':{'loadBalancer':{'ingress':[{'ip':'x'}]}}" },
                "InvalidIP", "not announced: its status holds \"x\", which is no address" },
        { "every node has its reason",
                { EXCLUDED("n1"), "node 'name':'n2'", "node 'name':'n3'", "node 'name':'n4'", REPORTS,
                        "state n3 {^v^:1}", ENDPOINT, POOL, "ad 'nodeSelectors':[]", LOCAL },
                "NoNode",
                "10.0.0.1 is not announced: no node can: no living speaker on n4; n1 carries the label "
                "node.kubernetes.io/exclude-from-external-load-balancers; externalTrafficPolicy is Local and no ready "
                "endpoint is on n2, n3" },
        { "the label does not count for these speakers",
                { EXCLUDED("n1"), "state n1 {^v^:1,^allnodes^:true," LINKS "}", ENDPOINT, POOL, AD, SVC },
                "NotTaken", NOT_TAKEN },
        { "nor for a speaker that does not report",
                { EXCLUDED("n1"),
                        "pod 'nodeName':'n1','containers':[{'args':['--ignore-exclude-lb']}]},'status':{'conditions':[{'type':'Ready','status':'True'}]}",
                        ENDPOINT, POOL, AD, SVC },
                "NotTaken", MUTE },
        { "one of MetalLB's that knows no ServiceL2Status is elected",
                { "node 'name':'n1'", EXCLUDED("n2"), "state n2 {^v^:1," LINKS "}", POD("n1", "True"),
                        POD("n2", "True"), ENDPOINT, POOL, AD, SVC },
                "NotTaken",
                MUTE "; n2 carries the label node.kubernetes.io/exclude-from-external-load-balancers" },
        { "the others say that a speaker is gone",
                { "node 'name':'n1'", EXCLUDED("n2"),
                        "state n1 {^v^:1,^ring^:{^joined^:true,^members^:[{^n^:^n1^,^s^:^alive^}]}}",
                        "state n2 {^v^:1,^ring^:{^joined^:true,^alive^:1,^dead^:1,^members^:[{^n^:^n1^,^s^:^dead^},{^n^:^n2^,^s^:^alive^}]}}",
                        ENDPOINT, POOL, AD, SVC },
                "NoNode",
                "10.0.0.1 is not announced: no node can: no living speaker on n1; n2 carries the label "
                "node.kubernetes.io/exclude-from-external-load-balancers" },
        { "as many see it as do not",
                { "node 'name':'n1'", EXCLUDED("n2"), EXCLUDED("n3"), "state n1 {^v^:1," LINKS "}",
                        "state n2 {^v^:1,^ring^:{^joined^:true,^dead^:1,^members^:[{^n^:^n1^,^s^:^dead^}]}}",
                        "state n3 {^v^:1,^ring^:{^joined^:true,^alive^:1,^members^:[{^n^:^n1^,^s^:^alive^}]}}",
                        ENDPOINT, POOL, AD, SVC },
                "NotTaken", NOT_TAKEN },
        { "in a ring too large to be listed",
                { "node 'name':'n1'", EXCLUDED("n2"), EXCLUDED("n3"), "state n1 {^v^:1," LINKS "}",
                        "state n2 {^v^:1,^ring^:{^alive^:99,^dead^:1,^members^:[{^n^:^n1^,^s^:^dead^}]}}",
                        "state n3 {^v^:1,^ring^:{^alive^:100,^joined^:true}}", ENDPOINT, POOL, AD, SVC },
                "NotTaken", NOT_TAKEN },
        { "no speaker is known to live",
                { "node 'name':'n1'", "state n2 {^v^:1}", "pods", ENDPOINT, POOL, AD, SVC }, "NoSpeaker",
                "10.0.0.1 is not announced: no speaker runs: namespace lb has no pod of one" },
        { "no speaker at all", { NODES, "pods", ENDPOINT, POOL, AD, SVC }, "NoSpeaker",
                "10.0.0.1 is not announced: no speaker runs: namespace lb has no pod of one" },
        { "none is ready", { NODES, "pod 'nodeName':'n1'}", ENDPOINT, POOL, AD, SVC }, "NoSpeaker",
                "10.0.0.1 is not announced: no speaker is ready (1 pod, in namespace lb)" },
        { "without a right to list pods", { NODES, ENDPOINT, POOL, AD, SVC }, "NotTaken",
                "10.0.0.1: n2 is elected, but no speaker says yet that it announces it" },
        { "somebody else answers",
                { "node 'name':'n1'",
                        "state n1 {^v^:1,^held^:[{^ip^:^10.0.0.1^,^s^:^conflict^,^mac^:^02:00:00:00:00:09^}]}",
                        ENDPOINT, POOL, AD, SVC },
                "NotTaken",
                "10.0.0.1 is not announced: foreign MAC 02:00:00:00:00:09 answers for it, so n1 holds back (heard by n1)" },
        { "another node answers",
                { "node 'name':'n1'",
                        "state n1 {^v^:1,^held^:[{^ip^:^10.0.0.1^,^s^:^hold^,^mac^:^02:00:00:00:00:02^}]," LINKS
                        "}",
                        ENDPOINT, POOL, AD, SVC },
                "NotTaken",
                "10.0.0.1: n1 is elected, but another node still answers for it, 02:00:00:00:00:02" },
        { "its interface is down",
                { "node 'name':'n1'",
                        "state n1 {^v^:1,^links^:[{^n^:^eth0^,^mac^:^02:00:00:00:00:01^,^up^:true},{^n^:^eth1^,^mac^:^02:00:00:00:00:02^}]}",
                        ENDPOINT, POOL, "ad 'interfaces':['eth1']", SVC },
                "NotTaken", "10.0.0.1 is not announced: link eth1 of node n1 is down" },
        { "it is ending",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^joined^:true,^leaving^:true}," LINKS "}",
                        ENDPOINT, POOL, AD, SVC },
                "NotTaken", "10.0.0.1: n1 is elected, but its speaker is ending" },
        { "it has just begun to look",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^alive^:1}," LINKS "}", ENDPOINT, POOL, AD,
                        SVC },
                "NotTaken", "10.0.0.1: n1 is elected, but its speaker still looks for the others" },
        { "it waits",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^joined^:true,^withhold^:101}," LINKS "}",
                        ENDPOINT, POOL, AD, SVC },
                "NotTaken", "10.0.0.1: n1 is elected, but its speaker has just started and waits" },
        { "it has waited",
                { "node 'name':'n1'", "state n1 {^v^:1,^ring^:{^joined^:true,^withhold^:99}," LINKS "}",
                        ENDPOINT, POOL, AD, SVC },
                "NotTaken", NOT_TAKEN },
        { "a report that cannot be read is none",
                { "node 'name':'n1'", "state n1 {^v", ENDPOINT, POOL, AD, SVC }, "NotTaken", NOT_TAKEN },
};

static void build(struct stage *s, size_t i)
{
        stage_init(s);
        for (size_t k = 0; k < ARRAY_LEN(cases[i].lines) && cases[i].lines[k]; k++)
                add(s, cases[i].lines[k]);
}

START_TEST(it_says_why)
{
        CLEANUP(announced_freep) struct announced_context *a = NULL;
        struct announced_result why;
        struct stage s;

        build(&s, (size_t)_i);
        ck_assert_int_eq(announced_new(&a, &s.l), 0);
        ck_assert_int_eq(announced_diagnose(a, service_of(s.v[0][0]), &why), 0);
        ck_assert_str_eq(why.message, cases[_i].message);
        ck_assert_str_eq(why.reason, cases[_i].reason);
        ck_assert(why.is_unknown == (strncmp(why.message, MUTE, strlen(MUTE)) == 0));
        stage_fini(&s);
}
END_TEST

START_TEST(what_may_not_be_read_is_not_blamed)
{
        CLEANUP(announced_freep) struct announced_context *a = NULL;
        struct announced_result why;
        struct stage s;

        build(&s, 1);
        s.l.endpointslices.known = s.l.states.known = false;
        ck_assert_int_eq(announced_new(&a, &s.l), 0);
        ck_assert_int_eq(announced_diagnose(a, service_of(s.v[0][0]), &why), 0);
        ck_assert_str_eq(why.reason, "NotTaken");
        stage_fini(&s);
}
END_TEST

#define READY(name, status) \
        "node 'name':'" name "'},'status':{'conditions':[{'type':'Ready','status':'" status "'}]"
#define SEES(node, other, life) \
        "state " node " {^v^:1,^ring^:{^joined^:true,^members^:[{^n^:^" other "^,^s^:^" life "^}]}}"

static const struct {
        const char *name;
        const char *const lines[8];
        const char *living; /* Which of n1, n2 and n3 are expected to be alive. */
} life_cases[] = {
        { "nobody knows of nodes", { "state n1 {^v^:1}" }, "n1 n2 n3" },
        { "nobody knows of speakers", { NODES }, "n1 n2 n3" },
        { "no pod is known as a speaker's", { NODES, "pods" }, "n1 n2 n3" },
        { "by what they say of themselves", { NODES, "state n1 {^v^:1}" }, "n1" },
        { "by their pods", { NODES, REPORTS, POD("n1", "True"), POD("n2", "False") }, "n1" },
        { "a kubelet has ended, its speaker is heard",
                { READY("n1", "Unknown"), READY("n2", "True"), SEES("n1", "n2", "alive"),
                        SEES("n2", "n1", "alive"), POD("n1", "False"), POD("n2", "True") },
                "n1 n2" },
        { "a node is off, and had heard others",
                { READY("n1", "Unknown"), READY("n2", "True"), SEES("n1", "n2", "dead"),
                        SEES("n2", "n1", "alive"), POD("n1", "False"), POD("n2", "True") },
                "n1 n2" },
        { "a node is off",
                { READY("n1", "Unknown"), READY("n2", "True"), SEES("n2", "n1", "dead"), "state n1 {^v^:1}" },
                "n2" },
        { "without a ring the kubelet decides", { READY("n1", "False"), READY("n2", "True"), REPORTS },
                "n2" },
        { "a cluster of one, its kubelet has ended",
                { READY("n1", "Unknown"), "state n1 {^v^:1}", POD("n1", "False") }, "n1" },
        { "a cluster of one, its speaker ends again and again",
                { READY("n1", "True"), "state n1 {^v^:1}", POD("n1", "False") }, "" },
        { "each sees the other dead", { NODES, SEES("n1", "n2", "dead"), SEES("n2", "n1", "dead") },
                "n1 n2" },
};

START_TEST(it_knows_who_lives)
{
        static const char *const nodes[] = { "n1", "n2", "n3" };
        CLEANUP(buf_fini) struct buf living = BUF_INIT;
        struct announced_speakers said;
        struct stage s;

        stage_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(life_cases[_i].lines) && life_cases[_i].lines[i]; i++)
                add(&s, life_cases[_i].lines[i]);
        ck_assert_int_eq(announced_collect_speakers(&said, &s.l), 0);
        for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
                if (announced_speaker_is_alive(&said, nodes[i]))
                        buf_addf(&living, "%s%s", living.len ? " " : "", nodes[i]);
        ck_assert_msg(strcmp(buf_str(&living), life_cases[_i].living) == 0, "%s: %s", life_cases[_i].name,
                buf_str(&living));
        announced_speakers_fini(&said);
        stage_fini(&s);
}
END_TEST

#define WRONG(node, ip, what, of) \
        "state " node " {^v^:1,^wrong^:[{^ip^:^" ip "^,^s^:^" what \
        "^,^mac^:^02:00:00:00:00:09^,^if^:^e^,^node^:^" of "^}]}"
#define KERNEL(node) "state " node " {^v^:1,^wrong^:[{^ip^:^10.0.0.1^,^s^:^kernel^,^if^:^kube-ipvs0^}]}"
#define MAC_9        "foreign MAC 02:00:00:00:00:09 answers for it"

static const struct {
        const char *name;
        const char *const lines[6];
        const char *reason, *message; /* Both NULL if no network problem is expected. */
} heard_cases[] = {
        { "all is well", { NODES, REPORTS, SVC }, NULL, NULL },
        { "another address", { NODES, WRONG("n2", "10.0.0.2", "more", "n1"), SVC }, NULL, NULL },
        { "somebody else, too", { NODES, WRONG("n2", "10.0.0.1", "more", "n1"), SVC }, "AnotherAnswers",
                "10.0.0.1 is announced by n1, but " MAC_9 " too (heard by n2 on e)" },
        { "somebody else alone", { NODES, WRONG("n2", "10.0.0.1", "other", ""), SVC }, "AnotherAnswers",
                "10.0.0.1 is announced by n1, but " MAC_9
                " instead of the announcing node (heard by n2 on e)" },
        { "nobody", { NODES, WRONG("n2", "10.0.0.1", "silent", "n1"), SVC }, "NobodyAnswers",
                "10.0.0.1 is announced by n1, but nobody answers on the LAN when n2 asks for it" },
        { "a voice before a silence",
                { NODES, "node 'name':'n3'", WRONG("n2", "10.0.0.1", "silent", "n1"),
                        WRONG("n3", "10.0.0.1", "more", "n1"), SVC },
                "AnotherAnswers", "10.0.0.1 is announced by n1, but " MAC_9 " too (heard by n3 on e)" },
        { "the kernel of another node, before what is heard of it",
                { NODES, "node 'name':'n3'", WRONG("n3", "10.0.0.1", "more", "n1"), KERNEL("n2"), SVC },
                "AnotherAnswers",
                "10.0.0.1 is announced by n1, but the kernel of n2 answers for it too: it has it on kube-ipvs0, "
                "and strictARP is off" },
        { "its own kernel", { NODES, KERNEL("n1"), SVC }, NULL, NULL },
        { "it has moved since", { NODES, WRONG("n2", "10.0.0.1", "silent", "n3"), SVC }, NULL, NULL },
        { "who heard it is dead",
                { NODES, WRONG("n2", "10.0.0.1", "silent", "n1"), SEES("n1", "n2", "dead"), SVC }, NULL,
                NULL },
        { "the second address of two", { NODES, WRONG("n2", "fd00::1", "silent", "n1"), BOTH },
                "NobodyAnswers",
                "fd00::1 is announced by n1, but nobody answers on the LAN when n2 asks for it" },
};

START_TEST(it_says_what_the_lan_hears)
{
        static const char *const nodes[] = { "n1" };
        struct announced_speakers said;
        struct announced_result why;
        struct stage s;

        stage_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(heard_cases[_i].lines) && heard_cases[_i].lines[i]; i++)
                add(&s, heard_cases[_i].lines[i]);
        ck_assert_int_eq(announced_collect_speakers(&said, &s.l), 0);
        announced_format_nodes(&why, nodes, 1);
        ck_assert_int_eq(announced_check_network(&why, service_of(s.v[0][0]), &said, nodes, 1),
                heard_cases[_i].reason != NULL);
        ck_assert_str_eq(why.reason, heard_cases[_i].reason ? heard_cases[_i].reason : "Announced");
        ck_assert_str_eq(
                why.message, heard_cases[_i].message ? heard_cases[_i].message : "announced by node \"n1\"");
        announced_speakers_fini(&said);
        stage_fini(&s);
}
END_TEST

#define DEAF(node, other, net) \
        "state " node " {^v^:1,^ring^:{^members^:[{^n^:^" other \
        "^,^s^:^dead^}]},^links^:[{^n^:^e^,^mac^:^02:00:00:00:00:01^,^nets^:[^" net "^]}]}"
#define SEES_TWO(node, other, life, third, its) \
        "state " node " {^v^:1,^ring^:{^members^:[{^n^:^" other "^,^s^:^" life "^},{^n^:^" third \
        "^,^s^:^" its "^}]}}"
#define TWINS \
        "10.0.0.1 is announced by n1 and n2 at once, so connections may break: they do not hear each other, TCP and UDP " \
        "7946 open?"
#define N1_AND_N2 "announced by the nodes \"n1\" and \"n2\""

static const struct {
        const char *name;
        const char *const lines[7];
        const char *message;
} twin_cases[] = {
        { "a ring in two parts",
                { NODES, DEAF("n1", "n2", "10.0.0.0/24"), DEAF("n2", "n1", "10.0.0.0/8"), SVC }, TWINS },
        { "one of them tells nothing", { NODES, DEAF("n2", "n1", "10.0.0.0/24"), "state n1 x", SVC }, TWINS },
        { "a ring in two parts, on two LANs",
                { NODES, DEAF("n1", "n2", "10.0.0.0/24"), DEAF("n2", "n1", "10.0.1.0/24"), SVC }, N1_AND_N2 },
        { "the one before has yet to take it back",
                { NODES, SEES("n1", "n2", "alive"), SEES("n2", "n1", "suspect"), SVC }, N1_AND_N2 },
        { "one has just died, and the third has yet to hear of it",
                { NODES, "node 'name':'n3'", SEES_TWO("n1", "n2", "alive", "n3", "alive"),
                        SEES_TWO("n2", "n1", "dead", "n3", "alive"),
                        SEES_TWO("n3", "n1", "alive", "n2", "alive"), SVC },
                N1_AND_N2 },
        { "... and never told anything",
                { NODES, "node 'name':'n3'", SEES_TWO("n2", "n1", "dead", "n3", "alive"),
                        SEES_TWO("n3", "n1", "alive", "n2", "alive"), SVC },
                N1_AND_N2 },
        { "a ring in two parts, and one of them tells nothing",
                { NODES, "node 'name':'n3'", SEES_TWO("n2", "n1", "dead", "n3", "dead"),
                        SEES_TWO("n3", "n1", "alive", "n2", "dead"), SVC },
                TWINS },
        { "a ring too large to be listed",
                { NODES, "state n1 {^v^:1,^ring^:{^alive^:100}}", "state n2 {^v^:1}", SVC }, N1_AND_N2 },
        { "nobody tells of a ring", { NODES, REPORTS, SVC }, N1_AND_N2 },
};

START_TEST(two_nodes_announce_it)
{
        static const char *const nodes[] = { "n1", "n2" };
        struct announced_speakers said;
        struct announced_result why;
        struct stage s;

        stage_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(twin_cases[_i].lines) && twin_cases[_i].lines[i]; i++)
                add(&s, twin_cases[_i].lines[i]);
        ck_assert_int_eq(announced_collect_speakers(&said, &s.l), 0);
        announced_format_nodes(&why, nodes, 2);
        ck_assert_int_eq(announced_check_network(&why, service_of(s.v[0][0]), &said, nodes, 2),
                strcmp(twin_cases[_i].message, TWINS) == 0);
        ck_assert_str_eq(why.message, twin_cases[_i].message);
        announced_speakers_fini(&said);
        stage_fini(&s);
}
END_TEST

START_TEST(it_says_who)
{
        static const char *const nodes[] = { "n1", "n2", "n3" };
        struct announced_result why;

        announced_format_nodes(&why, nodes, 1);
        ck_assert_str_eq(why.message, "announced by node \"n1\"");
        announced_format_nodes(&why, nodes, 3);
        ck_assert_str_eq(why.message, "announced by the nodes \"n1\", \"n2\" and \"n3\"");
        ck_assert_str_eq(why.reason, "Announced");
}
END_TEST

#define NOT_SIX \
        "announced by node \"n1\", but not fd00::1: no L2Advertisement of pool \"p\" takes this Service"

#define NO_NODE_FOR_SIX \
        "announced by node \"n1\", but not fd00::1: no L2Advertisement of pool \"p\" that takes this Service selects a node"
#define RACK "ad 'nodeSelectors':[{'matchLabels':{'rack':'a'}}]"

static const struct {
        const char *name;
        const char *const lines[5];
        const char *message; /* NULL if no IP is expected to be reported as unadvertised. */
} part_cases[] = {
        { "all", { BOTH, POOL, "pool fd00::/64", AD }, NULL },
        { "one is in no pool", { BOTH, POOL, AD }, NULL },
        { "another pool has it, too", { BOTH, "pool fd00::/64", "pool fd00::1/128", AD }, NULL },
        { "no advertisement", { BOTH, "pool fd00::/64" }, NOT_SIX },
        { "of another pool", { BOTH, "pool fd00::/64", "ad 'ipAddressPools':['q']" }, NOT_SIX },
        { "for other Services",
                { BOTH, "pool fd00::/64", "ad 'serviceSelectors':[{'matchLabels':{'a':'b'}}]" }, NOT_SIX },
        { "a wrong one", { BOTH, "pool fd00::/64", "ad 'interfaces':'x'" }, NOT_SIX },
        { "one for no node", { BOTH, "pool fd00::/64", RACK, "node 'name':'n1'" }, NO_NODE_FOR_SIX },
        { "one for a node", { BOTH, "pool fd00::/64", RACK, "node 'name':'n1','labels':{'rack':'a'}" },
                NULL },
};

START_TEST(it_says_what_of_it)
{
        static const char *const nodes[] = { "n1" };
        const char *want = part_cases[_i].message;
        struct announced_result why;
        struct stage s;

        stage_init(&s);
        for (size_t i = 0; i < ARRAY_LEN(part_cases[_i].lines) && part_cases[_i].lines[i]; i++)
                add(&s, part_cases[_i].lines[i]);
        announced_format_nodes(&why, nodes, 1);
        ck_assert_int_eq(announced_check_partial(&why, service_of(s.v[0][0]), &s.l), want != NULL);
        ck_assert_str_eq(why.message, want ? want : "announced by node \"n1\"");
        s.l.l2advs.known = false;
        ck_assert(!announced_check_partial(&why, service_of(s.v[0][0]), &s.l));
        stage_fini(&s);
}
END_TEST

START_TEST(any_allocation_may_fail)
{
        struct stage s;

        build(&s, 5);
        for (unsigned n = 0;; n++) {
                struct announced_context *a = NULL;
                struct announced_result why;
                int r;

                alloc_fault_arm(n);
                r = announced_new(&a, &s.l);
                if (r == 0)
                        r = announced_diagnose(a, service_of(s.v[0][0]), &why);
                if (!alloc_fault_disarm()) {
                        ck_assert_int_eq(r, 0);
                        (void)announced_free(a);
                        break;
                }
                ck_assert_int_eq(r, -ENOMEM);
                (void)announced_free(a);
        }
        stage_fini(&s);
}
END_TEST

START_TEST(any_allocation_may_fail_of_what_speakers_say)
{
        struct stage s;

        stage_init(&s);
        for (size_t i = 0; heard_cases[2].lines[i]; i++)
                add(&s, heard_cases[2].lines[i]);
        for (unsigned n = 0;; n++) {
                struct announced_speakers said = { .arena = NULL };
                int r;

                alloc_fault_arm(n);
                r = announced_collect_speakers(&said, &s.l);
                announced_speakers_fini(&said);
                if (!alloc_fault_disarm()) {
                        ck_assert_int_eq(r, 0);
                        break;
                }
                ck_assert_int_eq(r, -ENOMEM);
        }
        stage_fini(&s);
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("announced");
        TCase *tc = tcase_create("announced");

        tcase_add_loop_test(tc, it_says_why, 0, (int)ARRAY_LEN(cases));
        tcase_add_test(tc, what_may_not_be_read_is_not_blamed);
        tcase_add_loop_test(tc, it_knows_who_lives, 0, (int)ARRAY_LEN(life_cases));
        tcase_add_loop_test(tc, two_nodes_announce_it, 0, (int)ARRAY_LEN(twin_cases));
        tcase_add_loop_test(tc, it_says_what_the_lan_hears, 0, (int)ARRAY_LEN(heard_cases));
        tcase_add_test(tc, it_says_who);
        tcase_add_loop_test(tc, it_says_what_of_it, 0, (int)ARRAY_LEN(part_cases));
        tcase_add_test(tc, any_allocation_may_fail);
        tcase_add_test(tc, any_allocation_may_fail_of_what_speakers_say);
        suite_add_tcase(s, tc);
        return s;
}

int main(void)
{
        return unit_main(suite());
}
