/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2adv.h. cr_sync schedules the writes, and common/diagnose/l2adv.h evaluates each object against
 * a snapshot of the informer caches. */
#include "controller/status/l2adv.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/fnv.h"
#include "common/base/tree.h"
#include "common/runtime/log.h"
#include "controller/status/cr_sync.h"
#include "controller/status/patch.h"

struct fault { /* The problem last logged for an L2Advertisement, or for a pool that is not advertised. */
        struct tree_node node;
        uint64_t hash; /* Hash of the message. */
        char key[]; /* "ad/NAME" or "pool/NAME" */
};

struct adstatus {
        struct adstatus_conf conf;
        struct keeper *keeper;
        struct tree faults;
        /* Cached objects for the current batch; snapshot.pools is NULL until the snapshot is built. */
        struct diagnose_l2adv_input world;
        bool is_asking; /* In the current batch, the nodes' interfaces are not known yet. */
        /* Result of l2adv_status_enqueue_with_ifaces(): at least one L2Advertisement names interfaces. */
        bool is_linked;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

/* ---- cache snapshot ---- */

static int by_name(const void *a, const void *b)
{
        const struct object *x = *(const struct object *const *)a, *y = *(const struct object *const *)b;

        return strcmp(x->name, y->name);
}

struct list {
        const struct object **v;
        size_t n;
};

static int add_object(void *ctx, const struct object *o)
{
        struct list *l = ctx;

        l->v[l->n++] = o;
        return 0;
}

/* Returns an array of all objects of @inf, sorted by name; the array is empty if @inf is NULL. The caller
 * frees the array. Returns NULL if out of memory. */
static const struct object **gather(const struct informer *inf, size_t *n)
{
        size_t room = inf ? informer_count(inf) : 0;
        struct list l = { .v = calloc(room + 1, sizeof(const struct object *)) };

        if (l.v && inf)
                (void)informer_each(inf, add_object, &l); /* add_object() never fails. */
        if (l.n > 1)
                qsort(l.v, l.n, sizeof(*l.v), by_name);
        *n = l.n;
        return l.v;
}

void adstatus_end_round(struct adstatus *s)
{
        free(s->world.pools);
        free(s->world.l2advs);
        free(s->world.nodes);
        s->world = (struct diagnose_l2adv_input){ .pools = NULL };
}

/* Returns the snapshot of the current batch, which is built and sorted on first use. Returns NULL if out of
 * memory. */
static const struct diagnose_l2adv_input *world_of(struct adstatus *s)
{
        const struct informer *nodes = s->conf.nodes(s->conf.ctx);
        struct diagnose_l2adv_input *w = &s->world;

        if (w->pools)
                return w;
        w->nodes_known = nodes != NULL;
        w->speakers = s->conf.said(s->conf.ctx);
        s->is_asking = !w->speakers && s->conf.is_asking(s->conf.ctx);
        w->pools = gather(s->conf.pools, &w->n_pools);
        w->l2advs = gather(s->conf.ads(s->conf.ctx), &w->n_l2advs);
        w->nodes = gather(nodes, &w->n_nodes);
        if (w->pools && w->l2advs && w->nodes)
                return w;
        adstatus_end_round(s);
        return NULL;
}

static int find_service(void *ctx, const struct object *o)
{
        const struct selector_list *const *l = ctx;

        return service_of(o)->is_load_balancer && selector_list_matches(*l, &o->labels);
}

bool adstatus_finds_service(const struct adstatus *s, const struct selector_list *selectors)
{
        return informer_each(s->conf.services, find_service, &selectors) != 0;
}

/* ---- logging and events ---- */

static int fault_key_cmp(const void *key, struct tree_node *n)
{
        return strcmp(key, container_of(n, struct fault, node)->key);
}

static int fault_cmp(struct tree_node *a, struct tree_node *b)
{
        return fault_key_cmp(container_of(a, struct fault, node)->key, b);
}

/* Remembers @v as the latest result for the object. Returns true if @v is a problem that differs from the
 * last one logged. */
static bool is_news(struct adstatus *s, const char *kind, const char *name, const struct diagnose_l2adv_result *v)
{
        CLEANUP(buf_fini) struct buf key = BUF_INIT;
        uint64_t hash = fnv_text(FNV_BASIS, v->message);
        struct tree_node *n;
        struct fault *f;
        bool news;

        buf_addf(&key, "%s/%s", kind, name);
        if (!buf_ok(&key))
                return false;
        n = tree_find(&s->faults, buf_str(&key), fault_key_cmp);
        f = n ? container_of(n, struct fault, node) : NULL;
        if (v->ok) {
                if (f)
                        tree_remove(&s->faults, &f->node);
                free(f);
                return false;
        }
        if (!f) {
                f = calloc(1, sizeof(*f) + key.len + 1);
                if (!f)
                        return false; /* Out of memory. The next reconcile tries again. */
                memcpy(f->key, key.p, key.len + 1);
                /* Cannot fail: the key is not in the tree. */
                (void)tree_insert(&s->faults, &f->node, fault_cmp);
        }
        news = f->hash != hash;
        f->hash = hash;
        return news;
}

/* Forgets the logged problems of objects that have been deleted. */
static void forget_gone(struct adstatus *s)
{
        const struct informer *ads = s->conf.ads(s->conf.ctx);
        struct tree_node *n, *next;

        for (n = tree_first(&s->faults); n; n = next) {
                struct fault *f = container_of(n, struct fault, node);
                bool is_pool = strncmp(f->key, "pool/", 5) == 0;
                const struct informer *inf = is_pool ? s->conf.pools : ads;

                next = tree_next(n);
                if (!inf || informer_get(inf, s->conf.ns, strchr(f->key, '/') + 1))
                        continue;
                tree_remove(&s->faults, n);
                free(f);
        }
}

static void say(struct adstatus *s, const struct l2adv *l, const struct diagnose_l2adv_result *v)
{
        const struct event_object on = { "metallb.io/v1beta1", "L2Advertisement", s->conf.ns, l->meta.name,
                l->meta.uid };
        const struct condition *there = condition_get(&l->conditions, CONDITION_EFFECTIVE);

        if (!is_news(s, "ad", l->meta.name, v))
                return;
        log_warn("not all of an L2Advertisement has an effect", F_STR("advertisement", l->meta.name),
                F_STR("reason", v->reason), F_STR("error", v->message));
        if (l2adv_config_error(l) && (!there || strncmp(there->message, v->message, strlen(v->message)) != 0))
                events_record(s->conf.events, &on, EVENT_WARNING, v->reason, "%s", v->message);
}

/* True if an L2Advertisement that selects @pool names interfaces. */
static bool is_by_link(const struct diagnose_l2adv_input *w, const struct pool *pool)
{
        for (size_t i = 0; i < w->n_l2advs; i++)
                if (l2adv_of(w->l2advs[i])->interfaces.n > 0 && l2adv_selects_pool(l2adv_of(w->l2advs[i]), &pool->meta))
                        return true;
        return false;
}

bool adstatus_judge_pool(struct adstatus *s, const struct pool *pool, struct diagnose_l2adv_result *ret)
{
        const struct diagnose_l2adv_input *w = s->conf.ads(s->conf.ctx) ? world_of(s) : NULL;

        if (!w || (s->is_asking && is_by_link(w, pool)))
                return false;
        diagnose_l2adv_pool(ret, w, pool);
        if (is_news(s, "pool", pool->meta.name, ret))
                log_warn("nobody answers for the addresses of a pool", F_STR("pool", pool->meta.name),
                        F_STR("error", ret->message));
        return true;
}

/* ---- desired status ---- */

static const struct object *cached(void *ctx, const char *name)
{
        const struct adstatus *s = ctx;
        const struct informer *ads = s->conf.ads(s->conf.ctx);

        return ads ? informer_get(ads, s->conf.ns, name) : NULL;
}

static bool differs(void *ctx, const struct object *o, bool extended, struct buf *body)
{
        struct adstatus *s = ctx;
        const struct l2adv *l = l2adv_of(o);
        const struct diagnose_l2adv_input *w = world_of(s);
        const char *mistake = l2adv_config_error(l);
        struct patch_condition want[2];
        struct diagnose_l2adv_result v;
        uv_timeval64_t wall = { 0 };

        if (!w || (s->is_asking && l->interfaces.n > 0))
                /* l2adv_status_enqueue_with_ifaces() enqueues the object again once the interfaces are
                 * known. */
                return false;
        diagnose_l2adv(&v, w, l);
        say(s, l, &v);
        if (!l->error && l->service_selectors.n > 0 && !adstatus_finds_service(s, &l->service_selectors))
                diagnose_l2adv_add_unmatched(&v, &(struct diagnose_l2adv_unmatched){ .service_selectors = true });
        want[0] = (struct patch_condition){ CONDITION_VALID, !mistake, mistake ? "InvalidSpec" : "Valid",
                mistake ? mistake : "" };
        want[1] = (struct patch_condition){ CONDITION_EFFECTIVE, v.ok, v.reason, v.message };
        if (!extended || !patch_conditions_differ(&l->conditions, l->meta.generation, want, ARRAY_LEN(want)))
                return false;
        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        patch_l2adv(body, l, want, ARRAY_LEN(want), wall.tv_sec);
        return true;
}

/* ---- enqueueing and lifecycle ---- */

void adstatus_touch(struct adstatus *s, const char *name, bool wanted)
{
        forget_gone(s);
        keeper_touch(s->keeper, name, wanted);
}

static int touch_one(void *ctx, const struct object *o)
{
        keeper_touch(((struct adstatus *)ctx)->keeper, o->name, true);
        return 0;
}

static void on_round(void *ctx)
{
        adstatus_end_round(ctx);
}

static int touch_selecting(void *ctx, const struct object *o)
{
        return l2adv_of(o)->service_selectors.n > 0 ? touch_one(ctx, o) : 0;
}

void adstatus_touch_selecting(struct adstatus *s)
{
        const struct informer *ads = s->conf.ads(s->conf.ctx);

        if (ads)
                (void)informer_each(ads, touch_selecting, s); /* The callback never fails. */
}

static int touch_linked(void *ctx, const struct object *o)
{
        struct adstatus *s = ctx;

        if (l2adv_of(o)->interfaces.n == 0)
                return 0;
        s->is_linked = true;
        return touch_one(s, o);
}

bool adstatus_touch_links(struct adstatus *s)
{
        const struct informer *ads = s->conf.ads(s->conf.ctx);

        s->is_linked = false;
        if (ads)
                (void)informer_each(ads, touch_linked, s); /* The callback never fails. */
        return s->is_linked;
}

void adstatus_touch_all(struct adstatus *s)
{
        const struct informer *ads = s->conf.ads(s->conf.ctx);

        forget_gone(s);
        if (ads)
                (void)informer_each(ads, touch_one, s); /* The callback never fails. */
}

int adstatus_new(struct adstatus **ret, const struct adstatus_conf *conf)
{
        struct adstatus *s = calloc(1, sizeof(*s));
        const struct keeper_conf keeper_conf = { .kube = conf->kube,
                .writer = conf->writer,
                .ns = conf->ns,
                .resource = "l2advertisements",
                .kind = "L2Advertisement",
                .events = conf->events,
                .find = cached,
                .differs = differs,
                .on_round = on_round,
                .ctx = s };
        int r = s ? keeper_new(&s->keeper, &keeper_conf) : -ENOMEM;

        if (r < 0) {
                free(s);
                return r;
        }
        s->conf = *conf;
        *ret = s;
        return 0;
}

static void on_keeper_closed(void *ctx)
{
        struct adstatus *s = ctx;
        void (*closed)(void *ctx) = s->closed;
        void *closed_ctx = s->closed_ctx;
        struct tree_node *n;

        while ((n = tree_pop_any(&s->faults)))
                free(container_of(n, struct fault, node));
        free(s);
        closed(closed_ctx);
}

void adstatus_stop(struct adstatus *s)
{
        keeper_stop(s->keeper);
}

void adstatus_close(struct adstatus *s, void (*closed)(void *ctx), void *ctx)
{
        if (s->closed)
                return;
        s->closed = closed;
        s->closed_ctx = ctx;
        keeper_close(s->keeper, on_keeper_closed, s);
}
