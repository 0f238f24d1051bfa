/* SPDX-License-Identifier: Apache-2.0 */
/* Tests whether a speaker that exits expects a successor, against an API server that answers as each row says. */
#include <stdio.h>
#include <string.h>

#include "speaker/control/pod_reader.h"
#include "speaker/control/successor_lookup.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/objects.h"
#include "test/lib/unit.h"

#define DELETING       ",'deletionTimestamp':'2026-01-01T00:00:00Z'"
#define OWNED          ",'ownerReferences':[{'kind':'Job','name':'x'},{'kind':'DaemonSet','name':'ds'}]"
#define POD(meta)      "{'metadata':{'name':'s1','uid':'own'" meta "}}"
#define LIST(items)    "{'items':[" items "]}"
#define TEMPLATE(spec) "{'spec':{'template':{'spec':{" spec "}}}}"
#define TAINT(k, how)  ",'spec':{'taints':[{'key':'" k "','effect':'" how "'}]}"
#define TOLERATE(what) ",'spec':{'tolerations':[{" what "}]}"
#define DISRUPTION(is) ",'status':{'conditions':[{'type':'DisruptionTarget','status':'" is "'}]}"

/* ---- the decision ---- */

static const struct {
        const char *node, *pod;
        enum successor_verdict verdict;
} objects[] = {
        { "", "", SUCCESSOR_EXPECTED },
        { ",'spec':{'unschedulable':true}", "", SUCCESSOR_NODE_LEAVES },
        { ",'status':{'conditions':[{'type':'Ready','status':'Unknown'}]}", "", SUCCESSOR_NODE_LEAVES },
        { TAINT("ToBeDeletedByClusterAutoscaler", "NoSchedule"), TOLERATE(""), SUCCESSOR_NODE_LEAVES },
        { TAINT("karpenter.sh/disrupted", "NoSchedule"), "", SUCCESSOR_NODE_LEAVES },
        { TAINT("DeletionCandidateOfClusterAutoscaler", "PreferNoSchedule"), "", SUCCESSOR_EXPECTED },
        { TAINT("k", "NoSchedule"), "", SUCCESSOR_EXPECTED },
        { TAINT("k", "NoExecute"), "", SUCCESSOR_POD_EVICTED },
        { TAINT("k", "NoExecute"), TOLERATE("'key':'other'"), SUCCESSOR_POD_EVICTED },
        { TAINT("k", "NoExecute"), TOLERATE("'key':'k','effect':'NoSchedule'"), SUCCESSOR_POD_EVICTED },
        { TAINT("k", "NoExecute"), TOLERATE("'key':'k','effect':'NoExecute'"), SUCCESSOR_EXPECTED },
        { TAINT("k", "NoExecute"), TOLERATE("'operator':'Exists'"), SUCCESSOR_EXPECTED },
        { "", ",'spec':{'nodeSelector':{'lb':'yes'}}", SUCCESSOR_NODE_NOT_SELECTED },
        { "", DISRUPTION("True"), SUCCESSOR_POD_EVICTED },
        { "", DISRUPTION("False"), SUCCESSOR_EXPECTED },
};

TEST(deleted_pod_has_a_successor_only_on_a_node_that_wants_one, .rows = ARRAY_LEN(objects))
{
        CLEANUP(object_freep)
        struct object *node = object_from(node_decode, "{'metadata':{'name':'n1'}%s}", objects[_i].node);
        CLEANUP(object_freep)
        struct object *pod = object_from(pod_decode, "{'metadata':{'name':'s1'}%s}", objects[_i].pod);
        const struct successor_evidence e = { node_of(node), SUCCESSOR_POD_DELETED, pod_of(pod), false,
                nullptr };

        ck_assert_str_eq(
                successor_verdict_text(successor_judge(&e)), successor_verdict_text(objects[_i].verdict));
}

TEST(node_that_is_deleted_gets_no_successor)
{
        CLEANUP(object_freep)
        struct object *node = object_from(node_decode, "{'metadata':{'name':'n1'" DELETING "}}");

        ck_assert_int_eq(successor_judge(&(struct successor_evidence){ .node = node_of(node) }),
                SUCCESSOR_NODE_LEAVES);
        ck_assert_int_eq(
                successor_judge(&(struct successor_evidence){ .node = nullptr }), SUCCESSOR_NODE_LEAVES);
}

/* ---- the reads ---- */

struct answer {
        int status; /* 0 never responds. */
        const char *body;
};

static const struct {
        const char *watched; /* The Pod as a watch has shown it, or nullptr. */
        struct answer pods, daemon_set;
        enum successor_verdict verdict;
        bool waits;
} exits[] = {
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 200, "{}" }, SUCCESSOR_EXPECTED, false },
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 403, "{}" }, SUCCESSOR_EXPECTED, false },
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 0, "" }, SUCCESSOR_EXPECTED, true },
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 404, "{}" }, SUCCESSOR_DAEMON_SET_DELETED, false },
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 200, POD(DELETING) }, SUCCESSOR_DAEMON_SET_DELETED,
                false },
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 200, TEMPLATE("") }, SUCCESSOR_EXPECTED, false },
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 200, TEMPLATE("'nodeSelector':{'lb':'yes'}") },
                SUCCESSOR_NODE_NOT_SELECTED, false },
        { nullptr, { 200, LIST(POD(OWNED DELETING)) }, { 200, "{" }, SUCCESSOR_EXPECTED, false },
        { nullptr, { 200, LIST(POD(DELETING)) }, { 404, "{}" }, SUCCESSOR_EXPECTED, false },
        { nullptr, { 200, LIST("{'metadata':{'name':'s1','uid':'next'}" DISRUPTION("True") "}") }, { 0, "" },
                SUCCESSOR_EXPECTED, false },
        { nullptr, { 0, "" }, { 0, "" }, SUCCESSOR_UNPROVEN, true },
        { nullptr, { 500, "{}" }, { 0, "" }, SUCCESSOR_UNPROVEN, false },
        { POD(OWNED), { 200, LIST(POD(OWNED)) }, { 0, "" }, SUCCESSOR_POD_NOT_DELETED, false },
        { POD(OWNED), { 0, "" }, { 200, "{}" }, SUCCESSOR_UNPROVEN, true },
        { POD(OWNED), { 200, LIST("") }, { 404, "{}" }, SUCCESSOR_DAEMON_SET_DELETED, false },
        { POD(OWNED DELETING), { 0, "" }, { 0, "" }, SUCCESSOR_EXPECTED, true },
        { POD(OWNED DELETING), { 0, "" }, { 404, "{}" }, SUCCESSOR_DAEMON_SET_DELETED, false },
        { POD(OWNED DELETING), { 403, "{}" }, { 403, "{}" }, SUCCESSOR_POD_UNREADABLE, false },
        { POD(OWNED DELETING), { 401, "{}" }, { 401, "{}" }, SUCCESSOR_POD_UNREADABLE, false },
        { "{'metadata':{'name':'s2','uid':'other'" DELETING "}}", { 0, "" }, { 0, "" }, SUCCESSOR_UNPROVEN,
                true },
};

static struct {
        uv_loop_t loop;
        int row;
        unsigned n_verdicts;
        enum successor_verdict verdict;
        uint64_t verdict_ms;
} f;

static void reply(struct fake_conn *c, struct answer a)
{
        char body[512];

        (void)snprintf(body, sizeof(body), "%s", a.body);
        for (char *p = body; (p = strchr(p, '\'')) != nullptr;)
                *p = '"';
        if (a.status != 0)
                fake_reply(c, a.status, "", body);
}

static void on_request(void *, struct fake_conn *c, const struct fake_request *req)
{
        if (strcmp(req->target, "/apis/apps/v1/namespaces/lb/daemonsets/ds") == 0)
                reply(c, exits[f.row].daemon_set);
        else if (strstr(req->target, "/pods"))
                reply(c, exits[f.row].pods);
        else if (!strstr(req->target, "watch"))
                reply(c,
                        (struct answer){ 200,
                                "{'metadata':{'resourceVersion':'1'},'items':[{'metadata':{'name':'n1'}}]}" });
}

static void on_verdict(void *, enum successor_verdict verdict)
{
        f.n_verdicts++;
        f.verdict = verdict;
        f.verdict_ms = uv_now(&f.loop);
}

static void ignore_change(void *, const struct object *, const struct object *)
{
}

static void ignore(void *)
{
}

TEST(verdict_comes_as_soon_as_the_evidence_allows, .rows = ARRAY_LEN(exits))
{
        CLEANUP(object_freep)
        struct object *watched =
                exits[_i].watched ? object_from(pod_decode, "%s", exits[_i].watched) : nullptr;
        const struct informer_conf conf = { .type = &resource_nodes,
                .decode = node_decode,
                .on_change = ignore_change,
                .on_synced = ignore };
        const struct informer *cache;
        struct successor_lookup *l;
        struct informer *nodes;
        struct fake_http *api;
        struct kube *kube;
        uint64_t start_ms;

        memset(&f, 0, sizeof(f));
        f.row = _i;
        ck_assert_int_eq(uv_loop_init(&f.loop), 0);
        api = fake_http_new(&f.loop, on_request, nullptr);
        kube = connect_kube(&f.loop, fake_http_url(api), nullptr, nullptr);
        ck_assert_int_eq(informer_new(&nodes, kube, &conf), 0);
        cache = nodes;
        l = successor_lookup_new(
                &(struct successor_lookup_conf){ kube, "lb", "n1", "s1", "", &cache, on_verdict, nullptr });
        successor_lookup_set_own_uid(l, "own");
        successor_lookup_set_own_uid(l, "next");
        successor_lookup_on_pod(l, nullptr, watched);
        fake_run_for(&f.loop, 500);

        start_ms = uv_now(&f.loop);
        successor_lookup_start(l);
        fake_run_for(&f.loop, 3000);
        ck_assert_uint_eq(f.n_verdicts, 1);
        ck_assert_str_eq(successor_verdict_text(f.verdict), successor_verdict_text(exits[_i].verdict));
        ck_assert_int_eq(f.verdict_ms - start_ms > POD_READER_OWN_MS / 2, exits[_i].waits);
        ck_assert_uint_le(f.verdict_ms - start_ms, POD_READER_OWN_MS + 100);

        successor_lookup_close(l, nullptr, nullptr);
        informer_close(nodes, nullptr, nullptr);
        kube_close(kube, nullptr, nullptr);
        fake_http_close(api);
        fake_finish_loop(&f.loop);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
