/* SPDX-License-Identifier: Apache-2.0 */
/* Implements marker.h. A new report starts an attempt, and one attempt runs at a time. An attempt probes the node
 * and its reporters, lists the node's Lease and the EndpointSlices, and patches the Pods. The probes continue
 * throughout, and the verdict is taken again before each step and each patch. */
#include "controller/deadnode/marker.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/base/alloc.h"
#include "common/kube/list_once.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/node_probe.h"
#include "common/runtime/timer.h"
#include "controller/deadnode/endpoints.h"
#include "controller/deadnode/verdict.h"

constexpr int ROUND_MS = 100;
constexpr int SILENT_ROUNDS = 3;
/* After an attempt that marked nothing. Limits the work that reports can cause. */
constexpr int PAUSE_MS = 500;
constexpr int REQUEST_MS = 5000;
constexpr int PATCHES_MAX = 8; /* Patches in flight. */
#define STATE_PREFIX "speaker-"
#define REASON       "NodeSilent"

enum { LEASES, SLICES, N_LISTS };

struct dead_patch {
        struct dead_marker *m;
        const struct dead_pod *pod;
        struct kube_request *request; /* nullptr if this slot is free. */
};

struct dead_attempt {
        struct object *node; /* A reference to the Node; nullptr if no attempt is running. */
        struct dead_evidence evidence;
        struct node_probe probe, reporter_probes[DEAD_REPORTS_MAX];
        size_t n_reporter_probes;
        struct list_once *list;
        struct arena *arena; /* Holds `pods`. */
        struct dead_pod_list pods;
        struct dead_patch patches[PATCHES_MAX];
        size_t n_sent, n_in_flight, n_marked;
};

struct dead_marker {
        struct dead_marker_conf conf;
        struct informer *reports;
        struct dead_node *table;
        struct dead_attempt attempt;
        uv_timer_t timer;
        struct closer closer;
};

static void on_timer(uv_timer_t *t);
static void send_patches(struct dead_marker *m);

static uint64_t now(const struct dead_marker *m)
{
        return uv_now(kube_loop(m->conf.kube));
}

/* ---- evidence ---- */

static const struct node *find_node(const struct dead_marker *m, const char *name)
{
        const struct informer *nodes = m->conf.cache(m->conf.ctx, "nodes");

        return nodes ? node_of(informer_get(nodes, "", name)) : nullptr;
}

static const struct service *find_service(void *ctx, const char *ns, const char *name)
{
        const struct dead_marker *m = ctx;
        const struct informer *services = m->conf.cache(m->conf.ctx, "services");

        return services ? service_of(informer_get(services, ns, name)) : nullptr;
}

static bool is_silent(void *ctx, const char *name)
{
        const struct dead_marker *m = ctx;
        const struct dead_node *reported = dead_nodes_find(m->table, name);
        const struct node *node = find_node(m, name);

        return (reported && reported->n_reports > 0) || (node && !node->ready);
}

static int count_node(void *ctx, const struct object *o)
{
        struct dead_marker *m = ctx;

        m->attempt.evidence.n_nodes++;
        m->attempt.evidence.n_silent += is_silent(m, o->name);
        return 0;
}

static bool is_reachable(const struct dead_attempt *a, const struct node *node)
{
        for (size_t i = 0; node && node->n_addresses > 0 && i < a->n_reporter_probes; i++)
                if (ip_equal(&a->reporter_probes[i].ip, &node->addresses[0]))
                        return a->reporter_probes[i].has_answered;
        return false;
}

/* Returns true if the attempt may continue. Otherwise tells the user why not. */
static bool passes_guards(struct dead_marker *m)
{
        struct dead_attempt *a = &m->attempt;
        const struct event_object on_node = { "v1", "Node", "", a->node->name, a->node->uid };
        struct dead_node *reported = dead_nodes_find(m->table, a->node->name);
        const struct node *node = find_node(m, a->node->name);
        enum dead_verdict verdict;
        const char *text;

        a->evidence.now_ms = now(m);
        a->evidence.is_ready = node && node->ready;
        a->evidence.is_silent = !a->probe.has_answered && a->probe.n_unanswered >= SILENT_ROUNDS;
        a->evidence.n_nodes = a->evidence.n_silent = 0;
        if (node)
                (void)informer_each(m->conf.cache(m->conf.ctx, "nodes"), count_node, m);
        for (size_t i = 0; reported && i < reported->n_reports; i++)
                reported->reports[i].is_reachable =
                        is_reachable(a, find_node(m, reported->reports[i].reporter));
        verdict = dead_decide(reported, &a->evidence);
        text = dead_verdict_text(verdict);
        if (text) {
                log_warn("not marking the Pods of a node that speakers report as silent",
                        F_STR("node", a->node->name), F_STR("reason", text));
                events_record(m->conf.events, &on_node, EVENT_WARNING, "PodsNotMarked",
                        "Speakers report this node as silent, but its Pods are not marked: %s", text);
        }
        return verdict == DEAD_PROCEED;
}

/* ---- the end of an attempt ---- */

static void record_result(struct dead_marker *m)
{
        const struct dead_attempt *a = &m->attempt;
        const struct event_object on_node = { "v1", "Node", "", a->node->name, a->node->uid };

        log_warn("marked the Pods of a silent node as not ready", F_STR("node", a->node->name),
                F_UINT("marked", a->n_marked), F_UINT("selected", a->pods.n),
                F_UINT("spared", a->pods.n_spared));
        events_record(m->conf.events, &on_node, EVENT_WARNING, REASON,
                "The node does not answer. Pods marked as not ready: %zu of %zu. Pods left as the last ready "
                "endpoints of a Service: %zu",
                a->n_marked, a->pods.n + a->pods.n_spared, a->pods.n_spared);
}

/* Ends the attempt. With @retry, the same reports start another one. */
static void finish(struct dead_marker *m, bool retry)
{
        struct dead_attempt *a = &m->attempt;
        struct dead_node *reported = dead_nodes_find(m->table, a->node->name);

        assert(a->n_in_flight == 0);
        if (reported)
                reported->is_pending = a->n_sent == 0 && (retry || reported->is_pending);
        /* Waiting for a second report is no reason to delay the attempt that it starts. */
        if (!m->closer.closing)
                timer_at(
                        &m->timer, on_timer, a->probe.n_rounds > 0 && a->n_sent == 0 ? now(m) + PAUSE_MS : 0);
        if (a->list)
                list_once_close(a->list, closer_unref, closer_ref(&m->closer));
        node_probe_fini(&a->probe);
        for (size_t i = 0; i < a->n_reporter_probes; i++)
                node_probe_fini(&a->reporter_probes[i]);
        (void)arena_free(a->arena);
        (void)object_free(a->node);
        *a = (struct dead_attempt){};
}

/* ---- patches ---- */

static void on_patched(void *ctx, const struct kube_response *res)
{
        struct dead_patch *p = ctx;
        struct dead_marker *m = p->m;
        const struct event_object on_pod = { "v1", "Pod", p->pod->ns, p->pod->name, p->pod->uid };
        int code = kube_response_code(res);

        p->request = nullptr;
        m->attempt.n_in_flight--;
        if (code == 0 && !m->closer.closing) {
                m->attempt.n_marked++;
                series_add(m->conf.marked, 1);
                events_record(m->conf.events, &on_pod, EVENT_WARNING, REASON,
                        "Marked as not ready, because node %s does not answer", m->attempt.node->name);
        } else if (code != ERR_MISSING && !m->closer.closing) {
                log_warn("cannot mark a Pod as not ready", F_STR("namespace", p->pod->ns),
                        F_STR("pod", p->pod->name), F_STR("reason", res->error),
                        F_STR("mend", kube_error_hint(code)));
        }
        if (!m->closer.closing)
                send_patches(m);
        else if (m->attempt.n_in_flight == 0)
                finish(m, false);
        closer_unref(&m->closer);
}

/* The patch changes only the Ready condition. It names the UID, so the API server rejects it if another Pod has
 * taken the name. */
static int send_patch(struct dead_marker *m, struct dead_patch *p)
{
        CLEANUP(buf_fini) struct buf path = {}, body = {};
        char when[32];

        kube_path(&path, "", "v1", p->pod->ns, "pods", p->pod->name, "status");
        buf_adds(&body, "{\"metadata\":{\"uid\":");
        buf_add_json(&body, p->pod->uid);
        buf_addf(&body,
                "},\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"False\",\"reason\":\"" REASON
                "\",\"message\":\"metallb-c: the node does not answer\",\"lastTransitionTime\":\"%s\"}]}}",
                json_time_format((int64_t)time(nullptr), when));
        return kube_send(m->conf.kube, &p->request,
                &(struct kube_call){ .method = "PATCH",
                        .path = buf_str(&path),
                        .content_type = KUBE_STRATEGIC_PATCH,
                        .body = buf_str(&body),
                        .body_len = body.len,
                        .timeout_ms = REQUEST_MS,
                        .on_done = on_patched,
                        .ctx = p,
                        .verb = "patch",
                        .resource = "pods" });
}

/* Fills the free slots, and ends the attempt after the last response. A patch that fails is not repeated, because
 * the selection would be out of date by then. */
static void send_patches(struct dead_marker *m)
{
        struct dead_attempt *a = &m->attempt;
        bool may_write = m->conf.may_write(m->conf.ctx, REQUEST_MS);
        bool proceed = may_write && a->n_sent < a->pods.n && passes_guards(m);

        if (proceed) {
                a->evidence.stage = DEAD_IS_MARKING;
                dead_nodes_find(m->table, a->node->name)->hold_until_ms = now(m) + DEAD_HOLD_MS;
        }
        for (struct dead_patch *p = a->patches; proceed && p < a->patches + PATCHES_MAX; p++) {
                if (p->request || a->n_sent == a->pods.n)
                        continue;
                *p = (struct dead_patch){ .m = m, .pod = &a->pods.v[a->n_sent++] };
                if (send_patch(m, p) < 0)
                        continue;
                a->n_in_flight++;
                closer_ref(&m->closer);
        }
        if (a->n_in_flight > 0)
                return;
        if (a->n_sent > 0 || a->pods.n == 0)
                record_result(m);
        finish(m, !may_write);
}

/* ---- the Lease and the EndpointSlices ---- */

static int add_slice(void *ctx, const struct object *o)
{
        struct dead_endpoints_input *in = ctx;

        if (endpointslice_pods_of(o)->service[0] != '\0')
                in->slices[in->n_slices++] = endpointslice_pods_of(o);
        return 0;
}

static void select_pods(struct dead_marker *m, const struct informer *slices)
{
        struct dead_attempt *a = &m->attempt;
        struct dead_endpoints_input in = { .node = a->node->name,
                .lb_class = m->conf.lb_class,
                .find_service = find_service,
                .is_silent = is_silent,
                .ctx = m };

        a->arena = arena_new(4096);
        in.slices =
                arena_calloc(a->arena, informer_count(slices) + 1, sizeof(const struct endpointslice_pods *));
        (void)informer_each(slices, add_slice, &in); /* add_slice() never fails. */
        dead_endpoints_select(&a->pods, a->arena, &in);
}

static void on_listed(void *ctx, bool ok)
{
        struct dead_marker *m = ctx;
        struct dead_attempt *a = &m->attempt;
        const struct object *lease;

        if (!ok) {
                bool is_denied = list_once_is_unavailable(a->list, LEASES) ||
                        list_once_is_unavailable(a->list, SLICES);

                log_warn("cannot list Leases and EndpointSlices, so the Pods of a silent node are not marked",
                        F_STR("node", a->node->name),
                        F_STR("mend", kube_error_hint(is_denied ? ERR_DENIED : -ETIMEDOUT)));
                finish(m, !is_denied);
                return;
        }
        lease = informer_get(list_once_informer(a->list, LEASES), "kube-node-lease", a->node->name);
        a->evidence.stage = DEAD_HAS_LEASE;
        a->evidence.lease_revision = lease ? informer_revision(lease->resource_version) : 0;
        if (!passes_guards(m)) {
                finish(m, false);
                return;
        }
        select_pods(m, list_once_informer(a->list, SLICES));
        list_once_close(TAKE(a->list), closer_unref, closer_ref(&m->closer));
        send_patches(m);
}

/* Both lists are consistent reads, so the guards never depend on a cache that lags. */
static void start_lists(struct dead_marker *m)
{
        const struct list_once_spec specs[N_LISTS] = {
                [LEASES] = { .type = &resource_leases,
                        .ns = "kube-node-lease",
                        .decode = metadata_decode,
                        .query = INFORMER_BY_NAME,
                        .query_value = m->attempt.node->name },
                [SLICES] = { .type = &resource_endpoint_slices, .decode = endpointslice_pods_decode },
        };

        if (list_once_new(&m->attempt.list, m->conf.kube, specs, N_LISTS, REQUEST_MS, on_listed, m) < 0)
                finish(m, true);
}

/* ---- probes ---- */

static void start_attempt(struct dead_marker *m, struct dead_node *reported)
{
        const struct node *node = find_node(m, reported->name);
        struct dead_attempt *a = &m->attempt;

        reported->is_pending = false;
        if (!node || node->n_addresses == 0)
                return;
        a->node = object_ref(&node->meta);
        node_probe_init(&a->probe, &node->addresses[0], 0);
        for (size_t i = 0; i < reported->n_reports; i++) {
                node = find_node(m, reported->reports[i].reporter);
                if (node && node->n_addresses > 0)
                        node_probe_init(&a->reporter_probes[a->n_reporter_probes++], &node->addresses[0], 0);
        }
        if (!passes_guards(m))
                finish(m, false);
}

static void on_timer(uv_timer_t *t)
{
        struct dead_marker *m = container_of(t, struct dead_marker, timer);
        struct dead_attempt *a = &m->attempt;

        if (!a->node && (!m->conf.cache(m->conf.ctx, "nodes") || !m->conf.cache(m->conf.ctx, "services"))) {
                timer_at(t, on_timer, now(m) + PAUSE_MS);
                return;
        }
        for (struct dead_node *reported = m->table; reported && !a->node; reported = reported->hh.next)
                if (reported->is_pending)
                        start_attempt(m, reported);
        if (!a->node)
                return;
        timer_at(t, on_timer, now(m) + ROUND_MS);
        node_probe_step(&a->probe);
        for (size_t i = 0; i < a->n_reporter_probes; i++)
                if (!a->reporter_probes[i].has_answered)
                        node_probe_step(&a->reporter_probes[i]);
        if (a->evidence.stage != DEAD_HAS_REPORTS ||
                (a->probe.n_rounds <= SILENT_ROUNDS && !a->probe.has_answered))
                return;
        a->evidence.stage = DEAD_HAS_PROBES;
        if (passes_guards(m))
                start_lists(m);
        else
                finish(m, false);
}

static void on_report(void *ctx, const struct object *old, const struct object *o)
{
        const char *text = o ? kv_get(&o->annotations, NODEREPORT_ANNOTATION) : nullptr,
                   *name = (o ? o : old)->name;
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct dead_marker *m = ctx;
        struct nodereport r;

        if (m->closer.closing || strncmp(name, STATE_PREFIX, strlen(STATE_PREFIX)) != 0)
                return;
        dead_nodes_update(&m->table, name + strlen(STATE_PREFIX),
                text && nodereport_decode(&r, a, text) == 0 ? &r : nullptr,
                o ? informer_revision(o->resource_version) : 0, now(m));
        /* The first list must be complete, or some silent nodes would not be counted. */
        if (m->table && informer_is_synced(m->reports) && !uv_is_active((uv_handle_t *)&m->timer))
                timer_soon(&m->timer, on_timer);
}

static void on_reports_synced(void *ctx)
{
        struct dead_marker *m = ctx;

        if (!m->closer.closing)
                timer_soon(&m->timer, on_timer);
}

/* ---- lifecycle ---- */

void dead_marker_close(struct dead_marker *m, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&m->closer, closed, ctx))
                return;
        for (size_t i = 0; i < PATCHES_MAX; i++)
                if (m->attempt.patches[i].request)
                        kube_cancel(m->attempt.patches[i].request);
        if (m->attempt.node && m->attempt.n_in_flight == 0)
                finish(m, false);
        if (m->reports)
                informer_close(m->reports, closer_unref, closer_ref(&m->closer));
        closer_close_last(&m->closer, &m->timer);
}

static void destroy(void *object)
{
        struct dead_marker *m = object;

        dead_nodes_free(&m->table);
        free(m);
}

int dead_marker_new(struct dead_marker **ret, const struct dead_marker_conf *conf)
{
        struct dead_marker *m = xcalloc(1, sizeof(*m));
        int r;

        m->conf = *conf;
        closer_init(&m->closer, destroy, m);
        (void)uv_timer_init(kube_loop(conf->kube), &m->timer); /* Never fails. */
        r = informer_new(&m->reports, conf->kube,
                &(struct informer_conf){ .type = &resource_confstates,
                        .ns = conf->ns,
                        .decode = metadata_decode,
                        .on_change = on_report,
                        .on_synced = on_reports_synced,
                        .ctx = m });
        if (r < 0) {
                dead_marker_close(m, nullptr, nullptr);
                return r;
        }
        *ret = m;
        return 0;
}

struct series *dead_marker_counter(struct metrics *reg)
{
        struct series *marked = nullptr;
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_controller_pods_marked_total",
                        "Pods that were marked as not ready because their node does not answer.",
                        .series = &marked },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
        return marked;
}
