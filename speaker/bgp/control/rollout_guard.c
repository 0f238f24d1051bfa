/* SPDX-License-Identifier: Apache-2.0 */
/* Implements rollout_guard.h. */
#include "speaker/bgp/control/rollout_guard.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/log.h"

struct bgp_rollout_state { /* A ConfigurationState, without the text of its node report. */
        struct object meta;
        enum bgp_rollout_risk risk;
};

static void fill_state(struct object *o, const cJSON *json)
{
        const cJSON *report = cJSON_GetObjectItemCaseSensitive(
                json_at(json, "metadata.annotations"), NODEREPORT_ANNOTATION);

        ((struct bgp_rollout_state *)o)->risk = bgp_rollout_risk_of_report(cJSON_GetStringValue(report));
}

static int decode_state(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct bgp_rollout_state), .minimal_metadata = true, .fill = fill_state
        };

        return object_build(ret, &kind, json);
}

/* ---- watches ---- */

static void notify(void *ctx)
{
        struct bgp_rollout_guard *g = ((struct bgp_rollout_watch *)ctx)->guard;

        g->has_changed = true;
        control_schedule(g->host->control);
}

static void on_change(void *ctx, const struct object *old UNUSED, const struct object *now UNUSED)
{
        notify(ctx);
}

static void on_state(void *ctx, bool ok UNUSED, int code, const char *message UNUSED)
{
        ((struct bgp_rollout_watch *)ctx)->is_unavailable = code == ERR_DENIED || code == ERR_MISSING;
        notify(ctx);
}

/* Starts the watch if necessary. Returns false while its list is awaited. */
static bool watch(struct bgp_rollout_guard *g, struct bgp_rollout_watch *w, struct informer_conf conf)
{
        conf.ns = g->host->ns;
        conf.on_change = on_change;
        conf.on_synced = notify;
        conf.on_state = on_state;
        conf.debounce_denials = true;
        conf.ctx = w;
        w->guard = g;
        if (!w->informer)
                w->is_unavailable = informer_new(&w->informer, g->host->kube, &conf) < 0;
        return w->is_unavailable || informer_is_synced(w->informer);
}

static bool watch_pods(struct bgp_rollout_guard *g)
{
        const char *labels = g->host->pod_labels;

        return watch(g, &g->pods,
                (struct informer_conf){ .type = &resource_pods,
                        .query = INFORMER_BY_LABELS,
                        .query_value = labels[0] != '\0' ? labels : BGP_ROLLOUT_REVISION_LABEL,
                        .decode = pod_decode });
}

static bool watch_states(struct bgp_rollout_guard *g)
{
        return watch(g, &g->states,
                (struct informer_conf){ .type = &resource_confstates, .decode = decode_state });
}

static void close_watch(struct bgp_rollout_watch *w)
{
        if (w->informer)
                informer_close(TAKE(w->informer), NULL, NULL);
}

/* ---- the decision ---- */

static enum bgp_rollout_risk risk_of_node(const void *ctx, const char *node)
{
        CLEANUP(buf_fini) struct buf name = BUF_INIT;
        const struct bgp_rollout_guard *g = ctx;
        const struct object *state;

        if (!g->states.informer)
                return BGP_ROLLOUT_UNREPORTED;
        buf_addf(&name, "speaker-%s", node);
        state = informer_get(g->states.informer, g->host->ns, buf_str(&name));
        return state ? ((const struct bgp_rollout_state *)state)->risk : BGP_ROLLOUT_UNREPORTED;
}

static void report_pause(struct bgp_rollout_guard *g, const struct pod *own, const char *problem)
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;

        buf_addf(&text,
                "the speaker stays unready to pause the rolling update, because %s. Fix that, roll back, or set the "
                "Helm value speaker.bgp.protectRollout=false (--bgp-protect-rollout=false)",
                problem);
        if (strcmp(buf_str(&text), buf_str(&g->pause)) == 0)
                return;
        buf_reset(&g->pause);
        buf_adds(&g->pause, buf_str(&text));
        log_warn("pausing the rolling update, so that the other nodes keep their BGP routes",
                F_STR("reason", buf_str(&text)));
        events_record(g->host->events,
                &(struct event_object){ "v1", "Pod", own->meta.ns, own->meta.name, own->meta.uid },
                EVENT_WARNING, "RolloutPaused", "%s", buf_str(&text));
}

bool bgp_rollout_guard_check(struct bgp_rollout_guard *g, const char *problem, size_t n_peers)
{
        const struct control_host *h = g->host;
        const struct object *node = informer_get(h->nodes, "", h->node);
        CLEANUP(freep) const struct object **pods = NULL;
        struct bgp_rollout_cluster cluster = { .are_all_speakers = h->pod_labels[0] != '\0',
                .node = h->node,
                .pod = h->pod,
                .node_created_s = node ? node->created_s : 0,
                .risk_of_node = risk_of_node,
                .ctx = g };
        enum bgp_rollout_risk risk;

        g->has_changed = false;
        if (!watch_pods(g))
                return false;
        cluster.pods = pods = informer_list(g->pods.informer, &cluster.n_pods);
        risk = bgp_rollout_assess(&cluster);
        if (risk == BGP_ROLLOUT_NO_RISK)
                return true;
        if (!watch_states(g))
                return false;
        if (!bgp_rollout_must_pause(risk, n_peers))
                return true;
        report_pause(g, bgp_rollout_own_pod(&cluster), problem);
        return false;
}

void bgp_rollout_guard_stop(struct bgp_rollout_guard *g)
{
        close_watch(&g->pods);
        close_watch(&g->states);
        g->has_changed = false;
        buf_fini(&g->pause);
}
