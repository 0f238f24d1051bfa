/* SPDX-License-Identifier: Apache-2.0 */
/* Tests on which nodes a DaemonSet creates a Pod. The node n1 has the labels lb=yes and rack=5. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/control/placement.h"
#include "test/lib/kube/objects.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

#define TERMS(terms) \
        "{'affinity':{'nodeAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':{'nodeSelectorTerms':[" terms \
        "]}}}}"
#define RULE(key, op, values) "{'key':'" key "','operator':'" op "','values':[" values "]}"
#define LABELS(rules)         "{'matchExpressions':[" rules "]}"
#define NAME(op)              "{'matchFields':[" RULE("metadata.name", op, "'n1'") "]}"
#define ONLY(key, op, values) TERMS(LABELS(RULE(key, op, values)))
#define TAINT(key, effect)    "{'key':'" key "','effect':'" effect "'}"
#define TOLERATE(toleration)  "{'tolerations':[" toleration "]}"

static const struct {
        bool allows;
        const char *spec, *taint;
} templates[] = {
        { true, "{}", "" },
        { true, "{'nodeSelector':{'lb':'yes','rack':'5'}}", "" },
        { false, "{'nodeSelector':{'lb':'yes','rack':'6'}}", "" },
        { false, "{'nodeSelector':{'edge':''}}", "" },
        { true, ONLY("lb", "In", "'no','yes'"), "" },
        { false, ONLY("lb", "In", "'no'"), "" },
        { false, ONLY("edge", "In", "''"), "" },
        { true, ONLY("lb", "NotIn", "'no'"), "" },
        { true, ONLY("edge", "NotIn", "'no'"), "" },
        { false, ONLY("lb", "NotIn", "'yes'"), "" },
        { true, ONLY("lb", "Exists", ""), "" },
        { false, ONLY("edge", "Exists", ""), "" },
        { true, ONLY("edge", "DoesNotExist", ""), "" },
        { false, ONLY("lb", "DoesNotExist", ""), "" },
        { true, ONLY("rack", "Gt", "'4'"), "" },
        { false, ONLY("rack", "Gt", "'5'"), "" },
        { true, ONLY("rack", "Lt", "'10'"), "" },
        { false, ONLY("rack", "Lt", "'5'"), "" },
        { false, ONLY("rack", "Lt", ""), "" },
        { false, ONLY("lb", "Lt", "'5'"), "" },
        { true, TERMS(NAME("In")), "" },
        { false, TERMS(NAME("NotIn")), "" },
        { true, TERMS(NAME("NotIn") "," NAME("In")), "" },
        { false, TERMS(LABELS(RULE("lb", "Exists", "") "," RULE("edge", "Exists", ""))), "" },
        { false, TERMS("{}"), "" },
        { false, "{}", TAINT("k", "NoSchedule") },
        { false, "{}", TAINT("k", "NoExecute") },
        { true, "{}", TAINT("k", "PreferNoSchedule") },
        { true, "{}", TAINT("node.kubernetes.io/disk-pressure", "NoSchedule") },
        { true, TOLERATE(TAINT("k", "NoSchedule")), TAINT("k", "NoSchedule") },
        { true, TOLERATE("{'operator':'Exists'}"), TAINT("k", "NoSchedule") },
        { false, TOLERATE(TAINT("k", "NoExecute")), TAINT("k", "NoSchedule") },
        { false, TOLERATE(TAINT("other", "")), TAINT("k", "NoSchedule") },
};

TEST(template_allows_a_node_as_the_scheduler_does, .rows = ARRAY_LEN(templates))
{
        CLEANUP(object_freep)
        struct object *node = object_from(node_decode,
                "{'metadata':{'name':'n1','labels':{'lb':'yes','rack':'5'}},'spec':{'taints':[%s]}}",
                templates[_i].taint);
        CLEANUP(freep) char *text = xstrdup(templates[_i].spec);
        CLEANUP(json_deletep) cJSON *spec = nullptr;

        for (char *p = text; (p = strchr(p, '\'')) != nullptr;)
                *p = '"';
        spec = literal_json(text);
        ck_assert_int_eq(placement_allows(spec, node_of(node)), templates[_i].allows);
}

UNIT_MAIN();
