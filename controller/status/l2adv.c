/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2adv.h. cr_sync schedules the writes, and common/diagnose/layer2/l2adv.h evaluates each object against
 * a snapshot of the informer caches. A snapshot lasts for one batch: the evaluations that run before control
 * returns to the event loop. */
#include "controller/status/l2adv.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/fnv.h"
#include "common/base/tree.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "controller/status/cr_sync.h"
#include "controller/status/patch.h"

/* The problem last logged for an L2Advertisement, or for a pool that is not advertised. */
struct logged_problem {
        struct tree_node node;
        uint64_t hash; /* Hash of the message. */
        char key[]; /* "ad/NAME" or "pool/NAME" */
};

struct l2adv_status {
        struct l2adv_status_conf conf;
        struct cr_sync *sync;
        struct tree problems;
        /* Cached objects for the current batch; snapshot.pools is nullptr until the snapshot is built. */
        struct diagnose_l2adv_input snapshot;
        bool speakers_pending; /* In the current batch, the nodes' interfaces are not known yet. */
        /* Result of l2adv_status_enqueue_with_ifaces(): at least one L2Advertisement names interfaces. */
        bool any_names_ifaces;
        struct closer closer;
};

/* ---- cache snapshot ---- */

void l2adv_status_end_batch(struct l2adv_status *s)
{
        s->snapshot = (struct diagnose_l2adv_input){};
}

/* Returns the snapshot of the current batch, which is built on first use. */
static const struct diagnose_l2adv_input *get_snapshot(struct l2adv_status *s)
{
        const struct informer *nodes = s->conf.nodes(s->conf.ctx);
        const struct informer *peers = bgp_cache_informer(s->conf.bgp, BGPCONF_PEERS);
        struct diagnose_l2adv_input *snapshot = &s->snapshot;

        if (snapshot->pools)
                return snapshot;
        snapshot->nodes_known = nodes != nullptr;
        snapshot->speakers_disabled = s->conf.speakers_disabled;
        snapshot->speakers = s->conf.speakers(s->conf.ctx);
        s->speakers_pending = !snapshot->speakers && s->conf.speakers_pending(s->conf.ctx);
        snapshot->pools = informer_by_name(s->conf.pools, &snapshot->n_pools);
        snapshot->l2advs = informer_by_name(s->conf.l2advs(s->conf.ctx), &snapshot->n_l2advs);
        snapshot->bgpadvs =
                informer_by_name(bgp_cache_informer(s->conf.bgp, BGPCONF_ADVS), &snapshot->n_bgpadvs);
        snapshot->has_bgp_peers = peers && informer_count(peers) > 0;
        snapshot->nodes = informer_by_name(nodes, &snapshot->n_nodes);
        return snapshot;
}

static int find_service(void *ctx, const struct object *o)
{
        const struct selector_list *const *l = ctx;

        return service_of(o)->is_load_balancer && selector_list_matches(*l, &o->labels);
}

bool l2adv_status_any_service_matches(const struct l2adv_status *s, const struct selector_list *selectors)
{
        return informer_each(s->conf.services, find_service, &selectors) != 0;
}

/* ---- logging and events ---- */

static int problem_key_cmp(const void *key, struct tree_node *n)
{
        return strcmp(key, container_of(n, struct logged_problem, node)->key);
}

static int problem_cmp(struct tree_node *a, struct tree_node *b)
{
        return problem_key_cmp(container_of(a, struct logged_problem, node)->key, b);
}

/* Remembers @result as the latest result for the object. Returns true if @result is a problem that differs
 * from the last one logged. */
static bool is_new_problem(struct l2adv_status *s, const char *kind, const char *name,
        const struct diagnose_l2adv_result *result)
{
        CLEANUP(buf_fini) struct buf key = {};
        uint64_t hash = fnv_text(FNV_BASIS, result->message);
        struct tree_node *n;
        struct logged_problem *problem;
        bool is_new;

        buf_addf(&key, "%s/%s", kind, name);
        n = tree_find(&s->problems, buf_str(&key), problem_key_cmp);
        problem = n ? container_of(n, struct logged_problem, node) : nullptr;
        if (result->ok) {
                if (problem)
                        tree_remove(&s->problems, &problem->node);
                free(problem);
                return false;
        }
        if (!problem) {
                problem = xcalloc(1, sizeof(*problem) + key.len + 1);
                memcpy(problem->key, key.p, key.len + 1);
                /* Cannot fail: the key is not in the tree. */
                (void)tree_insert(&s->problems, &problem->node, problem_cmp);
        }
        is_new = problem->hash != hash;
        problem->hash = hash;
        return is_new;
}

/* Forgets the logged problems of objects that have been deleted. */
static void forget_deleted(struct l2adv_status *s)
{
        const struct informer *l2advs = s->conf.l2advs(s->conf.ctx);
        struct tree_node *n, *next;

        for (n = tree_first(&s->problems); n; n = next) {
                struct logged_problem *problem = container_of(n, struct logged_problem, node);
                bool is_pool = strncmp(problem->key, "pool/", 5) == 0;
                const struct informer *inf = is_pool ? s->conf.pools : l2advs;

                next = tree_next(n);
                if (!inf || informer_get(inf, s->conf.ns, strchr(problem->key, '/') + 1))
                        continue;
                tree_remove(&s->problems, n);
                free(problem);
        }
}

/* Logs a new problem. For an invalid spec, also records an event, unless the condition already shows the
 * problem. */
static void report_problem(
        struct l2adv_status *s, const struct l2adv *l, const struct diagnose_l2adv_result *result)
{
        const struct event_object involved = { "metallb.io/v1beta1", "L2Advertisement", s->conf.ns,
                l->meta.name, l->meta.uid };
        const struct condition *current = condition_get(&l->conditions, PATCH_CONDITION_EFFECTIVE);
        const bool needs_event = (l2adv_config_error(l) || l->taints_warning) &&
                (!current || strncmp(current->message, result->message, strlen(result->message)) != 0);

        if (!is_new_problem(s, "ad", l->meta.name, result))
                return;
        log_warn("all or part of an L2Advertisement has no effect", F_STR("advertisement", l->meta.name),
                F_STR("reason", result->reason), F_STR("error", result->message));
        if (needs_event)
                events_record(
                        s->conf.events, &involved, EVENT_WARNING, result->reason, "%s", result->message);
}

/* True if an L2Advertisement that selects @pool names interfaces. */
static bool pool_depends_on_ifaces(const struct diagnose_l2adv_input *snapshot, const struct pool *pool)
{
        for (size_t i = 0; i < snapshot->n_l2advs; i++)
                if (l2adv_of(snapshot->l2advs[i])->interfaces.n > 0 &&
                        l2adv_selects_pool(l2adv_of(snapshot->l2advs[i]), &pool->meta))
                        return true;
        return false;
}

/* True if BGPAdvertisements that have not been listed yet are likely to change @result. */
static bool must_wait_for_bgp(
        const struct l2adv_status *s, const struct pool *pool, const struct diagnose_l2adv_result *result)
{
        const struct condition *c = condition_get(&pool->conditions, PATCH_CONDITION_ADVERTISED);
        bool is_expected =
                bgp_cache_is_loading(s->conf.bgp) && !bgp_cache_informer(s->conf.bgp, BGPCONF_ADVS);

        if (!is_expected)
                return false;
        return !result->ok || (c && strstr(c->message, resource_bgp_advs.kind));
}

bool l2adv_status_evaluate_pool(
        struct l2adv_status *s, const struct pool *pool, struct diagnose_l2adv_result *ret)
{
        const struct diagnose_l2adv_input *snapshot = s->conf.l2advs(s->conf.ctx) ? get_snapshot(s) : nullptr;

        if (!snapshot || (s->speakers_pending && pool_depends_on_ifaces(snapshot, pool)))
                return false;
        diagnose_l2adv_pool(ret, snapshot, pool);
        if (must_wait_for_bgp(s, pool, ret))
                return false;
        if (is_new_problem(s, "pool", pool->meta.name, ret))
                log_warn("the IPs of a pool are not announced", F_STR("pool", pool->meta.name),
                        F_STR("error", ret->message));
        return true;
}

/* ---- desired status ---- */

static const struct object *find_cached(void *ctx, const char *name)
{
        const struct l2adv_status *s = ctx;
        const struct informer *l2advs = s->conf.l2advs(s->conf.ctx);

        return l2advs ? informer_get(l2advs, s->conf.ns, name) : nullptr;
}

/* Implements cr_sync_conf.build_patch for an L2Advertisement. Upstream MetalLB's CRD has none of its status
 * fields, so if @extended is false, problems are only logged and recorded as events. */
static bool build_patch(void *ctx, const struct object *o, bool extended, struct buf *body)
{
        struct l2adv_status *s = ctx;
        const struct l2adv *l = l2adv_of(o);
        const struct diagnose_l2adv_input *snapshot = get_snapshot(s);
        const char *spec_error = l2adv_config_error(l);
        struct patch_condition desired[2];
        struct diagnose_l2adv_result result;
        uv_timeval64_t wall = {};

        if (s->speakers_pending && l->interfaces.n > 0)
                /* l2adv_status_enqueue_with_ifaces() enqueues the object again once the interfaces are
                 * known. */
                return false;
        diagnose_l2adv(&result, snapshot, l);
        report_problem(s, l, &result);
        if (!l->error && l->service_selectors.n > 0 &&
                !l2adv_status_any_service_matches(s, &l->service_selectors))
                diagnose_l2adv_add_unmatched(
                        &result, &(struct diagnose_l2adv_unmatched){ .service_selectors = true });
        desired[0] = (struct patch_condition){ PATCH_CONDITION_VALID, !spec_error,
                spec_error ? "InvalidSpec" : "Valid", spec_error ? spec_error : "" };
        desired[1] = (struct patch_condition){ PATCH_CONDITION_EFFECTIVE, result.ok, result.reason,
                result.message };
        if (!extended ||
                !patch_conditions_differ(&l->conditions, l->meta.generation, desired, ARRAY_LEN(desired)))
                return false;
        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        patch_l2adv(body, l, desired, ARRAY_LEN(desired), wall.tv_sec);
        return true;
}

/* ---- enqueueing and lifecycle ---- */

void l2adv_status_enqueue(struct l2adv_status *s, const char *name, bool desired_changed)
{
        if (desired_changed)
                forget_deleted(s);
        cr_sync_enqueue(s->sync, name, desired_changed);
}

static int enqueue_one(void *ctx, const struct object *o)
{
        cr_sync_enqueue(((struct l2adv_status *)ctx)->sync, o->name, true);
        return 0;
}

static void on_batch_done(void *ctx)
{
        l2adv_status_end_batch(ctx);
}

static int enqueue_if_has_selectors(void *ctx, const struct object *o)
{
        return l2adv_of(o)->service_selectors.n > 0 ? enqueue_one(ctx, o) : 0;
}

void l2adv_status_enqueue_with_selectors(struct l2adv_status *s)
{
        const struct informer *l2advs = s->conf.l2advs(s->conf.ctx);

        if (l2advs)
                (void)informer_each(l2advs, enqueue_if_has_selectors, s); /* The callback never fails. */
}

static int enqueue_if_names_ifaces(void *ctx, const struct object *o)
{
        struct l2adv_status *s = ctx;

        if (l2adv_of(o)->interfaces.n == 0)
                return 0;
        s->any_names_ifaces = true;
        return enqueue_one(s, o);
}

bool l2adv_status_enqueue_with_ifaces(struct l2adv_status *s)
{
        const struct informer *l2advs = s->conf.l2advs(s->conf.ctx);

        s->any_names_ifaces = false;
        if (l2advs)
                (void)informer_each(l2advs, enqueue_if_names_ifaces, s); /* The callback never fails. */
        return s->any_names_ifaces;
}

void l2adv_status_enqueue_all(struct l2adv_status *s)
{
        const struct informer *l2advs = s->conf.l2advs(s->conf.ctx);

        forget_deleted(s);
        if (l2advs)
                (void)informer_each(l2advs, enqueue_one, s); /* The callback never fails. */
}

static void destroy(void *object)
{
        struct l2adv_status *s = object;
        struct tree_node *n;

        assert(!s->snapshot.pools); /* A snapshot never outlives its batch. */
        while ((n = tree_pop_any(&s->problems)))
                free(container_of(n, struct logged_problem, node));
        free(s);
}

struct l2adv_status *l2adv_status_new(const struct l2adv_status_conf *conf)
{
        struct l2adv_status *s = xcalloc(1, sizeof(*s));
        const struct cr_sync_conf sync_conf = { .kube = conf->kube,
                .writer = conf->writer,
                .ns = conf->ns,
                .resource = "l2advertisements",
                .kind = "L2Advertisement",
                .events = conf->events,
                .find = find_cached,
                .build_patch = build_patch,
                .on_batch_done = on_batch_done,
                .ctx = s };

        s->sync = cr_sync_new(&sync_conf);
        s->conf = *conf;
        closer_init(&s->closer, destroy, s);
        return s;
}

void l2adv_status_stop(struct l2adv_status *s)
{
        cr_sync_stop(s->sync);
}

void l2adv_status_close(struct l2adv_status *s, void (*closed)(void *ctx), void *ctx)
{
        if (closer_begin(&s->closer, closed, ctx)) /* The child drops the owner's reference. */
                cr_sync_close(s->sync, closer_unref, &s->closer);
}
