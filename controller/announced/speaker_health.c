/* SPDX-License-Identifier: Apache-2.0 */
/* Implements speaker_health.h with informers for ConfigurationStates and Pods, and a timer that debounces
 * their changes. */
#include "controller/announced/speaker_health.h"

#include <stdlib.h>
#include <time.h>

#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

constexpr int DEBOUNCE_MS = 500;
constexpr int LOG_REPEAT_MS = 60000;
/* Longest informer retry interval. It applies when RBAC denies the list or the CRD is not installed. */

enum speaker_health_kind { STATES, PODS, N_KINDS };

struct speaker_health_resource {
        struct speaker_health *s;
        enum speaker_health_kind kind;
        struct informer *inf;
};

struct speaker_health {
        struct speaker_health_conf conf;
        struct speaker_health_resource resources[N_KINDS];
        struct announced_speakers summary;
        bool has_summary; /* @summary has been computed at least once. */
        struct log_limit too_big_log;
        uv_timer_t timer;
        struct closer closer;
};

/* ---- collecting cached objects ---- */

static int add_object(void *ctx, const struct object *o)
{
        struct announced_list *l = ctx;

        l->v[l->n++] = o;
        return 0;
}

void speaker_health_collect_informer(
        struct announced_list *l, struct arena *arena, const struct informer *inf)
{
        *l = (struct announced_list){ .known = inf != nullptr };
        l->v = arena_calloc(arena, (inf ? informer_count(inf) : 0) + 1, sizeof(const struct object *));
        if (inf)
                (void)informer_each(inf, add_object, l); /* add_object() always returns 0. */
}

void speaker_health_collect(const struct speaker_health *s, struct announced_lists *l, struct arena *arena)
{
        speaker_health_collect_informer(&l->nodes, arena, s->conf.nodes(s->conf.ctx));
        speaker_health_collect_informer(&l->states, arena, informer_if_usable(s->resources[STATES].inf));
        speaker_health_collect_informer(&l->pods, arena, informer_if_usable(s->resources[PODS].inf));
}

/* ---- updating the summary ---- */

static void on_timer(uv_timer_t *t);

static void schedule_update(struct speaker_health *s, unsigned ms)
{
        if (!s->closer.closing && !uv_is_active((uv_handle_t *)&s->timer))
                (void)uv_timer_start(&s->timer, on_timer, ms, 0); /* Fails only for a closing handle. */
}

static void on_timer(uv_timer_t *t)
{
        struct speaker_health *s = container_of(t, struct speaker_health, timer);
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct announced_lists l = { .ns = s->conf.ns, .lb_class = "", .now_s = (int64_t)time(nullptr) };
        struct announced_speakers summary;

        speaker_health_collect(s, &l, arena);
        if (announced_collect_speakers(&summary, &l) < 0) { /* Keep the previous summary and retry. */
                if (log_limit_ok(&s->too_big_log, uv_now(t->loop), LOG_REPEAT_MS, nullptr))
                        log_warn(
                                "the Nodes and the speakers' reports are too large to evaluate, so the Announced condition may miss a speaker that is down");
                schedule_update(s, DEBOUNCE_MS);
                return;
        }
        announced_speakers_fini(&s->summary);
        s->summary = summary;
        s->has_summary = true;
        s->conf.on_summary_changed(s->conf.ctx);
}

/* Schedules an update, but only if every informer has synced or is known to be unavailable. With a partial
 * list, the speakers missing from it would be wrongly reported as down. */
static void schedule_if_synced(struct speaker_health *s, unsigned ms)
{
        for (size_t i = 0; i < N_KINDS && !s->closer.closing; i++)
                if (informer_is_loading(s->resources[i].inf))
                        return;
        schedule_update(s, ms);
}

/* True if the change can affect the summary. Pods and ConfigurationStates change often, but only the
 * speakers' objects matter, and of those only a Pod's readiness and a ConfigurationState's annotations. */
static bool is_relevant_change(
        enum speaker_health_kind kind, const struct object *old, const struct object *o)
{
        const struct object *latest = o ? o : old;
        bool is_of_speaker =
                kind == PODS ? announced_is_speaker(latest) : announced_state_node_name(latest) != nullptr;

        if (!is_of_speaker)
                return false;
        if (!old || !o)
                return true;
        return kind == PODS ? pod_of(old)->ready != pod_of(o)->ready
                            : !kv_list_equal(&old->annotations, &o->annotations);
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        const struct speaker_health_resource *resource = ctx;

        if (is_relevant_change(resource->kind, old, o))
                schedule_if_synced(resource->s, DEBOUNCE_MS);
}

static void on_synced(void *ctx)
{
        schedule_if_synced(((struct speaker_health_resource *)ctx)->s, 0);
}

static void on_refusal(void *ctx, int code, const char *message)
{
        const struct speaker_health_resource *resource = ctx;

        if (code < 0)
                log_warn("cannot list a resource, so the Announced condition may miss a speaker that is down",
                        F_STR("resource", resource->kind == PODS ? "pods" : "configurationstates"),
                        F_STR("error", message), F_STR("mend", kube_error_hint(code)));
        schedule_if_synced(resource->s, 0);
}

void speaker_health_mark_dirty(struct speaker_health *s)
{
        schedule_if_synced(s, DEBOUNCE_MS);
}

const struct announced_speakers *speaker_health_summary(const struct speaker_health *s)
{
        return s->has_summary ? &s->summary : nullptr;
}

/* ---- lifecycle ---- */

static int open_informer(struct speaker_health *s, enum speaker_health_kind kind)
{
        struct speaker_health_resource *resource = &s->resources[kind];
        const struct informer_conf conf = { .type = kind == PODS ? &resource_pods : &resource_confstates,
                .ns = s->conf.ns,
                .decode = kind == PODS ? pod_decode : metadata_decode,
                .retry_cap_ms = INFORMER_OPTIONAL_RETRY_MS,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_refusal = on_refusal,
                .debounce_denials = true,
                .ctx = resource };

        *resource = (struct speaker_health_resource){ .s = s, .kind = kind };
        return informer_new(&resource->inf, s->conf.kube, &conf);
}

static void destroy(void *object)
{
        struct speaker_health *s = object;

        announced_speakers_fini(&s->summary);
        free(s);
}

int speaker_health_new(struct speaker_health **ret, const struct speaker_health_conf *conf)
{
        struct speaker_health *s = xcalloc(1, sizeof(*s));
        int r = 0;

        s->conf = *conf;
        (void)uv_timer_init(kube_loop(conf->kube), &s->timer); /* Cannot fail. */
        closer_init(&s->closer, destroy, s);
        for (int k = 0; k < N_KINDS && r == 0; k++)
                r = open_informer(s, (enum speaker_health_kind)k);
        if (r < 0) {
                speaker_health_close(s, nullptr, nullptr); /* Frees the object asynchronously. */
                return r;
        }
        *ret = s;
        return 0;
}

void speaker_health_close(struct speaker_health *s, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&s->closer, closed, ctx))
                return;
        for (size_t i = 0; i < N_KINDS; i++)
                if (s->resources[i].inf)
                        informer_close(TAKE(s->resources[i].inf), closer_unref, closer_ref(&s->closer));
        closer_close_last(&s->closer, &s->timer);
}
