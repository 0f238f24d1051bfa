/* SPDX-License-Identifier: Apache-2.0 */
/* Implements rollout_guard.h. */
#include "speaker/bgp/control/rollout_guard.h"

#include <string.h>

#include "common/runtime/log.h"
#include "common/runtime/wall_clock.h"
#include "speaker/control/pod_proof.h"

struct bgp_rollout_state { /* A ConfigurationState. */
        struct object meta;
        const struct nodereport_bgp *report; /* nullptr if it has none. */
};

static void fill_state(struct object *o, const cJSON *json)
{
        CLEANUP(arena_freep) struct arena *scratch = arena_new(1024);
        const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(
                json_at(json, "metadata.annotations"), NODEREPORT_ANNOTATION));
        struct nodereport report;
        const bool is_valid = text && nodereport_decode(&report, scratch, text) == 0;

        if (is_valid)
                ((struct bgp_rollout_state *)o)->report = nodereport_bgp_copy_states(o->arena, &report.bgp);
}

static int decode_state(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct bgp_rollout_state), .minimal_metadata = true, .fill = fill_state
        };

        return object_build(ret, &kind, json);
}

static void notify(void *ctx)
{
        struct bgp_rollout_guard *g = ctx;

        g->has_changed = true;
        control_schedule(g->host->control);
}

static void on_change(void *ctx, const struct object *, const struct object *)
{
        notify(ctx);
}

static void on_refusal(void *ctx, int, const char *)
{
        notify(ctx);
}

/* Starts the watch if necessary. Returns false while its list is awaited. A refused list counts as
 * empty. */
static bool watch_states(struct bgp_rollout_guard *g)
{
        const struct informer_conf conf = { .type = &resource_confstates,
                .ns = g->host->ns,
                .decode = decode_state,
                .on_change = on_change,
                .on_synced = notify,
                .on_refusal = on_refusal,
                .debounce_denials = true,
                .ctx = g };

        if (!g->states)
                return informer_new(&g->states, g->host->kube, &conf) < 0;
        return !informer_is_loading(g->states);
}

/* A new speaker counts only once it is Ready, because until then the report may be that of the speaker before it. */
static struct bgp_rollout_reports reports_of(const struct bgp_rollout_guard *g,
        const struct revisions *revisions, enum revisions_relation relation, struct arena *a)
{
        struct bgp_rollout_reports reports = { arena_calloc(a, revisions->n_pods + 1, sizeof(*reports.v)),
                0 };

        for (size_t i = 0; i < revisions->n_pods; i++) {
                const struct pod *pod = pod_of(revisions->pods[i]);
                const bool is_up = relation == REVISIONS_OLDER ? pod_proof_is_running(pod) : pod->ready;
                const bool counts =
                        is_up && !pod->meta.deleting && revisions_compare(revisions, pod) == relation;
                const char *name = arena_printf(a, "speaker-%s", pod->node);
                const struct object *state = g->states ? informer_get(g->states, g->host->ns, name) : nullptr;

                if (counts)
                        reports.v[reports.n++] =
                                state ? ((const struct bgp_rollout_state *)state)->report : nullptr;
        }
        return reports;
}

static void report_pause(
        struct bgp_rollout_guard *g, const struct pod *own, const struct bgp_rollout_lack *lack)
{
        CLEANUP(buf_fini) struct buf text = {};

        buf_addf(&text,
                "the speaker stays unready to pause the rolling update, because %s. Fix that, %sroll back, or set the "
                "Helm value speaker.bgp.protectRollout=false (--bgp-protect-rollout=false)",
                lack->cause, lack->peer ? "leave the node out with the BGPPeer's nodeSelectors, " : "");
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

bool bgp_rollout_guard_check(struct bgp_rollout_guard *g, const struct bgp_rollout_lack *lacks, size_t n)
{
        CLEANUP(revisions_fini) struct revisions revisions = speaker_pods_revisions(g->host->speaker_pods);
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        const struct object *node = informer_get(g->host->nodes, "", g->host->node);
        const struct bgp_rollout rollout = { g->previous, reports_of(g, &revisions, REVISIONS_OLDER, a),
                reports_of(g, &revisions, REVISIONS_SAME, a), wall_clock_unix_s(g->started_ms) };
        const bool has_replaced_one =
                rollout.older.n > 0 && !revisions_began_before(&revisions, node ? node->created_s : 0);

        g->has_changed = false;
        (void)speaker_pods_start(g->host->speaker_pods); /* Without the Pods, no update is known. */
        if (speaker_pods_is_loading(g->host->speaker_pods))
                return false;
        if (!has_replaced_one)
                return true;
        if (!watch_states(g))
                return false;
        for (size_t i = 0; i < n; i++) {
                if (!bgp_rollout_must_pause(&rollout, &lacks[i]))
                        continue;
                report_pause(g, revisions.own, &lacks[i]);
                return false;
        }
        return true;
}

void bgp_rollout_guard_init(struct bgp_rollout_guard *g, const struct control_host *host)
{
        *g = (struct bgp_rollout_guard){ .host = host, .started_ms = uv_now(host->loop) };
        speaker_pods_listen(host->speaker_pods, (struct speaker_pods_listener){ on_change, g });
}

void bgp_rollout_guard_set_previous(struct bgp_rollout_guard *g, const struct nodereport_bgp *report)
{
        (void)arena_free(g->arena);
        g->arena = arena_new(256);
        g->previous = nodereport_bgp_copy_states(g->arena, report);
}

void bgp_rollout_guard_stop(struct bgp_rollout_guard *g)
{
        if (g->states)
                informer_close(TAKE(g->states), nullptr, nullptr);
        g->previous = nullptr;
        g->arena = arena_free(g->arena);
        buf_fini(&g->pause);
}
