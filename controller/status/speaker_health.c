/* SPDX-License-Identifier: Apache-2.0 */
/* Implements speaker_health.h with informers for ConfigurationStates and Pods, and a timer that debounces
 * their changes. */
#include "controller/status/speaker_health.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

#include "common/api/misc.h"
#include "common/base/buf.h"
#include "common/runtime/log.h"

#define PAUSE_MS 500
/* Longest informer retry interval. It applies when RBAC denies the list or the CRD is not installed. */
#define RETRY_MS 60000

enum kind { STATES, PODS, N_KINDS };

struct source {
        struct speakers *s;
        enum kind kind;
        struct informer *inf;
        bool is_refused;
};

struct speakers {
        struct speakers_conf conf;
        struct source sources[N_KINDS];
        struct announced_speakers said;
        bool is_asked; /* @summary has been computed at least once. */
        uv_timer_t timer;
        bool closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static const struct informer *known(const struct source *src)
{
        return src->inf && informer_is_synced(src->inf) && !src->is_refused ? src->inf : NULL;
}

/* ---- collecting cached objects ---- */

static int add_object(void *ctx, const struct object *o)
{
        struct announced_list *l = ctx;

        l->v[l->n++] = o;
        return 0;
}

int speakers_list_of(struct announced_list *l, struct arena *arena, const struct informer *inf)
{
        *l = (struct announced_list){ .known = inf != NULL };
        l->v = arena_calloc(arena, (inf ? informer_count(inf) : 0) + 1, sizeof(const struct object *));
        return !l->v ? -ENOMEM : inf ? informer_each(inf, add_object, l) : 0;
}

int speakers_list(const struct speakers *s, struct announced_lists *l, struct arena *arena)
{
        int r = speakers_list_of(&l->nodes, arena, s->conf.nodes(s->conf.ctx));

        if (r == 0)
                r = speakers_list_of(&l->states, arena, known(&s->sources[STATES]));
        return r < 0 ? r : speakers_list_of(&l->pods, arena, known(&s->sources[PODS]));
}

/* ---- updating the summary ---- */

static void on_timer(uv_timer_t *t);

static void ask_in(struct speakers *s, unsigned ms)
{
        if (!s->closing && !uv_is_active((uv_handle_t *)&s->timer))
                (void)uv_timer_start(&s->timer, on_timer, ms, 0); /* Fails only for a closing handle. */
}

static void on_timer(uv_timer_t *t)
{
        struct speakers *s = container_of(t, struct speakers, timer);
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct announced_lists l = { .ns = s->conf.ns, .lb_class = "", .now_s = (int64_t)time(NULL) };
        struct announced_speakers said;
        int r = arena ? speakers_list(s, &l, arena) : -ENOMEM;

        if (r == 0)
                r = announced_collect_speakers(&said, &l);
        if (r < 0) { /* Keep the previous summary and retry. */
                ask_in(s, PAUSE_MS);
                return;
        }
        announced_speakers_fini(&s->said);
        s->said = said;
        s->is_asked = true;
        s->conf.on_news(s->conf.ctx);
}

/* Schedules an update, but only once every informer has synced or is known to be unavailable. With a partial
 * list, the speakers missing from it would be wrongly reported as down. */
static void changed(struct speakers *s, unsigned ms)
{
        for (size_t i = 0; i < N_KINDS && !s->closing; i++)
                if (!informer_is_synced(s->sources[i].inf) && !s->sources[i].is_refused)
                        return;
        ask_in(s, ms);
}

/* True if the change can affect the summary. These objects change often, but only the speakers' objects
 * matter, and of those only a Pod's readiness and a ConfigurationState's annotations. */
static bool is_news(enum kind kind, const struct object *old, const struct object *o)
{
        if (kind == PODS ? !announced_is_speaker(o ? o : old) : !announced_state_node_name(o ? o : old))
                return false;
        if (!old || !o)
                return true;
        return kind == PODS ? pod_of(old)->ready != pod_of(o)->ready
                            : !kv_list_equal(&old->annotations, &o->annotations);
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        const struct source *src = ctx;

        if (is_news(src->kind, old, o))
                changed(src->s, PAUSE_MS);
}

static void on_synced(void *ctx)
{
        changed(((struct source *)ctx)->s, 0);
}

static void on_state(void *ctx, bool ok, int code, const char *words)
{
        struct source *src = ctx;
        bool was = src->is_refused;

        src->is_refused = !ok && (code == ERR_DENIED || code == ERR_MISSING);
        if (src->is_refused == was || src->s->closing)
                return;
        if (src->is_refused)
                log_warn("which speakers live is judged without what cannot be read",
                        F_STR("resource", src->kind == PODS ? "pods" : "configurationstates"),
                        F_STR("error", words), F_STR("mend", kube_error_hint(code)));
        changed(src->s, 0);
}

void speakers_touch(struct speakers *s)
{
        changed(s, PAUSE_MS);
}

const struct announced_speakers *speakers_said(const struct speakers *s)
{
        return s->is_asked ? &s->said : NULL;
}

/* ---- lifecycle ---- */

static int source_open(struct speakers *s, enum kind kind)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct source *src = &s->sources[kind];
        struct informer_conf conf = { .resource = kind == PODS ? "pods" : "configurationstates",
                .decode = kind == PODS ? pod_decode : metadata_decode,
                .retry_cap_ms = RETRY_MS,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .debounce_denials = true,
                .ctx = src };
        int r;

        *src = (struct source){ .s = s, .kind = kind };
        kube_path(&path, kind == PODS ? "" : "metallb.io", kind == PODS ? "v1" : "v1beta1", s->conf.ns,
                conf.resource, NULL, NULL);
        if (!buf_ok(&path))
                return -ENOMEM;
        conf.path = buf_str(&path);
        r = informer_new(&src->inf, s->conf.kube, &conf);
        s->n_open += r == 0;
        return r;
}

int speakers_new(struct speakers **ret, const struct speakers_conf *conf)
{
        struct speakers *s = calloc(1, sizeof(*s));
        int r;

        if (!s)
                return -ENOMEM;
        s->conf = *conf;
        r = uv_timer_init(kube_loop(conf->kube), &s->timer);
        if (r < 0) {
                free(s);
                return r;
        }
        s->n_open = 1;
        for (int k = 0; k < N_KINDS && r == 0; k++)
                r = source_open(s, (enum kind)k);
        if (r < 0) {
                speakers_close(s, NULL, NULL); /* Frees the object asynchronously. */
                return r;
        }
        *ret = s;
        return 0;
}

static void part_closed(void *ctx)
{
        struct speakers *s = ctx;
        void (*closed)(void *ctx) = s->closed;
        void *closed_ctx = s->closed_ctx;

        if (--s->n_open > 0)
                return;
        announced_speakers_fini(&s->said);
        free(s);
        if (closed)
                closed(closed_ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        part_closed(container_of(h, struct speakers, timer));
}

void speakers_close(struct speakers *s, void (*closed)(void *ctx), void *ctx)
{
        if (s->closing)
                return;
        s->closing = true;
        s->closed = closed;
        s->closed_ctx = ctx;
        for (size_t i = 0; i < N_KINDS; i++)
                if (s->sources[i].inf)
                        informer_close(TAKE(s->sources[i].inf), part_closed, s);
        uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}
