/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the manager. A change to a pool or a node only sets a dirty flag. The changes are applied to the
 * allocator together, by the timer or before the next batch of Services is planned.
 *
 * Closing has three steps, because each group of components uses the later ones: first the writer
 * (controller/status/writer.h), then the Service reconciler and the status controllers (the other modules of
 * controller/status), then the informers and the timer. */
#include "controller/manager.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/base/buf.h"
#include "common/ipam/ipam.h"
#include "common/kube/informer.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/announced/announced.h"
#include "controller/service/oversized.h"
#include "controller/service/reconciler.h"
#include "controller/status/l2adv.h"
#include "controller/status/pool.h"
#include "controller/status/writer.h"

constexpr int NODES_RELIST_MS = 60000; /* Interval for listing Nodes if they cannot be watched. */
constexpr int NODES_DENIED_RETRY_MS = 600000; /* Retry interval if Nodes cannot be listed. */
constexpr int RETRY_MS = 500;
constexpr int LOG_INTERVAL_MS = 60000;
/* Delay before selectors are rechecked, so that a burst of Service changes causes one check per pool. */
constexpr int SELECTOR_DEBOUNCE_MS = 500;
/* How long a Service keeps an address that is no longer in any pool. This covers the gap while a pool is
 * split or replaced. The speaker's grace period is longer. */
constexpr int ORPHAN_GRACE_MS = 3000;

enum watched_kind { SERVICES, POOLS, NAMESPACES, NODES, L2ADVS, N_KINDS };

struct watched_resource { /* One informer and its health. */
        struct manager *mgr;
        enum watched_kind kind;
        struct informer *inf; /* nullptr while no informer is running, which happens only for Nodes. */
        bool initialized; /* The initial list is complete, or startup does not wait for it. */
        bool failing, failure_logged;
        bool maybe_denied; /* The API server denies access, but the denial may still be temporary. */
        char error_message[128]; /* The error, while @failing is set. */
};

struct manager {
        struct manager_conf conf;
        struct watched_resource resources[N_KINDS];
        struct ipam *ipam;
        struct writer *writer;
        struct reconciler *reconciler;
        struct oversized_services oversized;
        struct pool_status *pool_status;
        struct l2adv_status *l2adv_status;
        struct announced_status *announced_status;
        struct bgp_cache *bgp_cache;
        uv_timer_t timer;
        bool pools_dirty, nodes_dirty;
        /* When pools and L2Advertisements recheck their Service and namespace selectors; UINT64_MAX if no
         * check is pending. */
        uint64_t selectors_due_ms;
        struct ip *node_ips; /* Node addresses from the last complete list. */
        size_t n_node_ips;
        uint64_t nodes_relist_ms; /* When Nodes are listed again; UINT64_MAX while they are watched. */
        bool nodes_denial_logged; /* The missing permission for Nodes has been logged. */
        struct log_limit failure_log_limit;
        int logged_failure; /* The code of the last failure that was logged; 0 after a recovery. */
        struct series *config_loaded;
        bool stopped;
        struct closer closer;
};

static const struct {
        const struct resource_type *type;
        bool own_namespace;
        bool is_optional; /* The manager also works without this resource. */
        object_decode_fn decode;
} kinds[N_KINDS] = {
        [SERVICES] = { &resource_services, false, false, service_decode_used },
        [POOLS] = { &resource_pools, true, false, pool_decode },
        [NAMESPACES] = { &resource_namespaces, false, false, metadata_decode },
        [NODES] = { &resource_nodes, false, true, node_decode },
        [L2ADVS] = { &resource_l2advs, true, true, l2adv_decode },
};

static void on_timer(uv_timer_t *t);
static int resource_open(struct watched_resource *res);

static uint64_t now(const struct manager *mgr)
{
        return uv_now(kube_loop(mgr->conf.kube));
}

static void arm_timer(struct manager *mgr, uint64_t at_ms)
{
        if (mgr->closer.closing)
                return;
        at_ms = MIN(MIN(at_ms, mgr->selectors_due_ms), MIN(mgr->nodes_relist_ms, ipam_deadline(mgr->ipam)));
        if (reconciler_is_started(mgr->reconciler) && (mgr->pools_dirty || mgr->nodes_dirty))
                at_ms = MIN(at_ms, now(mgr));
        if (at_ms != UINT64_MAX)
                timer_at(&mgr->timer, on_timer, at_ms);
}

/* ---- applying pools and nodes to the allocator ---- */

struct collected_pools {
        const struct pool **v;
        size_t n;
};

static int collect_pool(void *ctx, const struct object *o)
{
        struct collected_pools *g = ctx;

        g->v[g->n++] = pool_of(o);
        return 0;
}

/* Returns true if the pools have changed. */
static bool apply_pools(struct manager *mgr)
{
        const struct informer *inf = mgr->resources[POOLS].inf;
        CLEANUP(freep) const struct pool **v = xcalloc(informer_count(inf) + 1, sizeof(const struct pool *));
        struct collected_pools g = { .v = v };
        size_t n_namespaces;
        CLEANUP(freep)
        const struct object **namespaces = informer_list(mgr->resources[NAMESPACES].inf, &n_namespaces);
        bool is_changed;

        (void)informer_each(inf, collect_pool, &g); /* collect_pool() always returns 0. */
        ipam_set_wall_clock(mgr->ipam, (int64_t)time(nullptr));
        is_changed = ipam_set_pools(mgr->ipam, v, g.n, now(mgr));
        ipam_set_namespaces(mgr->ipam, namespaces, n_namespaces);
        mgr->pools_dirty = false;
        return is_changed;
}

struct collected_ips {
        struct ip *v;
        size_t n, n_nodes;
};

static int count_ips(void *ctx, const struct object *o)
{
        *(size_t *)ctx += node_of(o)->n_addresses;
        return 0;
}

static int collect_ips(void *ctx, const struct object *o)
{
        struct collected_ips *g = ctx;
        const struct node *n = node_of(o);

        g->n_nodes++;
        for (size_t i = 0; i < n->n_addresses; i++)
                g->v[g->n++] = n->addresses[i];
        return 0;
}

static void apply_subnets(struct manager *mgr)
{
        const struct announced_speakers *speakers = announced_status_speakers(mgr->announced_status);
        CLEANUP(freep) struct ip_prefix *v = nullptr;
        size_t n = 0, cap = 0;

        for (size_t i = 0; speakers && i < speakers->n_nodes; i++) {
                const struct announced_node *node = &speakers->nodes[i];

                ARRAY_RESERVE(v, cap, n + node->n_subnets);
                for (size_t k = 0; k < node->n_subnets; k++)
                        v[n++] = node->subnets[k];
        }
        ipam_set_subnets(mgr->ipam, v, n);
}

/* Passes the node addresses and subnets to the allocator. If Nodes are only listed periodically, the addresses from the
 * last list stay in effect. */
static void apply_nodes(struct manager *mgr)
{
        const struct informer *inf = mgr->resources[NODES].inf;
        struct collected_ips g = {};
        size_t n = 0;

        if (inf && informer_is_synced(inf)) {
                (void)informer_each(inf, count_ips, &n); /* Both callbacks always return 0. */
                g.v = xcalloc(n + 1, sizeof(*g.v));
                (void)informer_each(inf, collect_ips, &g);
                free(mgr->node_ips);
                mgr->node_ips = g.v;
                mgr->n_node_ips = g.n;
                ipam_set_several_nodes(mgr->ipam, g.n_nodes > 1);
        }
        ipam_set_nodes(mgr->ipam, mgr->node_ips, mgr->n_node_ips);
        apply_subnets(mgr);
        mgr->nodes_dirty = false;
}

/* Runs when all initial lists are complete: claims the addresses in the Services' statuses, then starts
 * planning the Services. */
static void start(struct manager *mgr)
{
        (void)apply_pools(mgr);
        apply_nodes(mgr);
        reconciler_start(mgr->reconciler);
        series_set(mgr->config_loaded, 1);
        log_info("caches are synced and existing IP assignments are loaded", F_STR("event", "configLoaded"),
                F_UINT("services", informer_count(mgr->resources[SERVICES].inf)),
                F_UINT("pools", informer_count(mgr->resources[POOLS].inf)));
        pool_status_update(mgr->pool_status);
        l2adv_status_enqueue_all(mgr->l2adv_status);
}

static void apply_pool_changes(struct manager *mgr)
{
        if (apply_pools(mgr)) {
                log_info("pools changed", F_STR("event", "config reloaded"));
                reconciler_notify_pools_changed(mgr->reconciler);
        }
        reconciler_confirm_owners(mgr->reconciler);
}

static void apply_changes(struct manager *mgr)
{
        if (mgr->pools_dirty)
                apply_pool_changes(mgr);
        if (mgr->nodes_dirty)
                apply_nodes(mgr);
        reconciler_notify_runnable(mgr->reconciler);
        pool_status_update(mgr->pool_status);
}

static void start_if_listed(struct manager *mgr)
{
        for (size_t i = 0; i < N_KINDS; i++) {
                if (!mgr->resources[i].initialized)
                        return;
        }
        start(mgr);
}

static void relist_nodes_if_due(struct manager *mgr)
{
        if (now(mgr) < mgr->nodes_relist_ms)
                return;
        mgr->nodes_relist_ms = UINT64_MAX;
        if (!mgr->resources[NODES].inf && resource_open(&mgr->resources[NODES]) < 0)
                mgr->nodes_relist_ms = now(mgr) + RETRY_MS;
}

/* Rechecks the conditions of pools and L2Advertisements that report whether their selectors match any
 * object. */
static void recheck_selectors_if_due(struct manager *mgr)
{
        if (now(mgr) < mgr->selectors_due_ms)
                return;
        mgr->selectors_due_ms = UINT64_MAX;
        l2adv_status_enqueue_with_selectors(mgr->l2adv_status);
        pool_status_enqueue_with_selectors(mgr->pool_status);
}

static void on_timer(uv_timer_t *t)
{
        struct manager *mgr = container_of(t, struct manager, timer);

        if (mgr->closer.closing || mgr->stopped)
                return;
        relist_nodes_if_due(mgr);
        recheck_selectors_if_due(mgr);
        if (!reconciler_is_started(mgr->reconciler))
                start_if_listed(mgr);
        else if (mgr->pools_dirty || mgr->nodes_dirty)
                apply_changes(mgr);
        if (ipam_deadline(mgr->ipam) <= now(mgr)) {
                ipam_tick(mgr->ipam, now(mgr));
                reconciler_notify_runnable(mgr->reconciler);
                pool_status_update(mgr->pool_status);
        }
        arm_timer(mgr, UINT64_MAX);
}

/* ---- informer callbacks ---- */

static bool same_addresses(const struct node *a, const struct node *b)
{
        if (a->n_addresses != b->n_addresses)
                return false;
        for (size_t i = 0; i < a->n_addresses; i++) {
                if (!ip_equal(&a->addresses[i], &b->addresses[i]))
                        return false;
        }
        return true;
}

/* True if both versions are the same object with the same generation. A status update is not a configuration
 * change. */
static bool same_spec(const struct object *old, const struct object *o)
{
        return old && o && old->generation == o->generation && o->generation != 0 &&
                strcmp(old->uid, o->uid) == 0;
}

static void on_pool(struct manager *mgr, const struct object *old, const struct object *o)
{
        bool same = same_spec(old, o);

        if (!same || !kv_list_equal(&old->annotations, &o->annotations))
                mgr->pools_dirty = true;
        if (!reconciler_is_started(mgr->reconciler))
                return;
        if (!same || !kv_list_equal(&old->labels, &o->labels))
                announced_status_mark_dirty(mgr->announced_status, true);
        pool_status_enqueue(mgr->pool_status, o ? o->name : old->name, !same);
        if (!old || !o)
                l2adv_status_enqueue_all(mgr->l2adv_status);
        if (old && o && !kv_list_equal(&old->labels, &o->labels)) {
                l2adv_status_enqueue_all(mgr->l2adv_status);
                pool_status_enqueue_all(mgr->pool_status);
        }
}

static void on_l2adv(struct manager *mgr, const struct object *old, const struct object *o)
{
        bool same = same_spec(old, o);

        if (!reconciler_is_started(mgr->reconciler))
                return;
        l2adv_status_enqueue(mgr->l2adv_status, o ? o->name : old->name, !same);
        if (same)
                return;
        pool_status_enqueue_all(mgr->pool_status);
        announced_status_mark_dirty(mgr->announced_status, true);
}

/* Kubelets update their Node every few minutes. Updates that leave the Ready and NetworkUnavailable
 * conditions unchanged do not affect which node announces an address. */
static bool same_health(const struct node *a, const struct node *b)
{
        return a->ready == b->ready && a->unready == b->unready &&
                a->network_unavailable == b->network_unavailable;
}

static void on_node(struct manager *mgr, const struct object *old, const struct object *o)
{
        bool same = old && o && kv_list_equal(&old->labels, &o->labels);

        if (!old || !o || !same_addresses(node_of(old), node_of(o)))
                mgr->nodes_dirty = true;
        if (!reconciler_is_started(mgr->reconciler))
                return;
        if (!same || !same_health(node_of(old), node_of(o)))
                announced_status_mark_dirty(mgr->announced_status, false);
        if (same)
                return;
        l2adv_status_enqueue_all(mgr->l2adv_status);
        pool_status_enqueue_all(mgr->pool_status);
}

static void schedule_selector_check(struct manager *mgr)
{
        if (!reconciler_is_started(mgr->reconciler) || mgr->selectors_due_ms != UINT64_MAX)
                return;
        mgr->selectors_due_ms = now(mgr) + SELECTOR_DEBOUNCE_MS;
        arm_timer(mgr, UINT64_MAX);
}

static bool is_load_balancer(const struct object *o)
{
        return o && service_of(o)->is_load_balancer;
}

static void on_service(struct manager *mgr, const struct object *old, const struct object *o)
{
        oversized_on_service(&mgr->oversized, old, o);
        reconciler_enqueue(mgr->reconciler, (o ? o : old)->ns, (o ? o : old)->name);
        if (is_load_balancer(old) != is_load_balancer(o) ||
                (is_load_balancer(o) && !kv_list_equal(&old->labels, &o->labels)))
                schedule_selector_check(mgr);
}

static void on_namespace(struct manager *mgr, const struct object *old, const struct object *o)
{
        if (old && o && kv_list_equal(&old->labels, &o->labels))
                return;
        mgr->pools_dirty |= ipam_uses_namespace_selectors(mgr->ipam);
        reconciler_enqueue_namespace(mgr->reconciler, (o ? o : old)->name);
        schedule_selector_check(mgr);
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct watched_resource *res = ctx;
        struct manager *mgr = res->mgr;

        if (mgr->closer.closing)
                return;
        switch (res->kind) {
        case SERVICES: on_service(mgr, old, o); break;
        case POOLS: on_pool(mgr, old, o); break;
        case NAMESPACES: on_namespace(mgr, old, o); break;
        case NODES: on_node(mgr, old, o); break;
        case L2ADVS: on_l2adv(mgr, old, o); break;
        case N_KINDS: break;
        }
        if (reconciler_is_started(mgr->reconciler) && (mgr->pools_dirty || mgr->nodes_dirty))
                arm_timer(mgr, UINT64_MAX);
}

static void on_raw_event(void *ctx, const char *rv, const char *bytes, size_t len)
{
        const struct watched_resource *res = ctx;

        if (!res->mgr->closer.closing && res->kind == SERVICES)
                writer_cache_event(res->mgr->writer, kinds[res->kind].type->plural, rv, bytes, len);
}

static void on_synced(void *ctx)
{
        struct watched_resource *res = ctx;
        struct manager *mgr = res->mgr;

        if (mgr->closer.closing)
                return;
        res->initialized = true;
        if (res->kind == NODES)
                mgr->nodes_dirty = true;
        if (kinds[res->kind].is_optional && reconciler_is_started(mgr->reconciler)) {
                /* The list of an optional resource arrived after startup, or was repeated. */
                announced_status_mark_dirty(mgr->announced_status, res->kind == L2ADVS);
                l2adv_status_enqueue_all(mgr->l2adv_status);
                pool_status_enqueue_all(mgr->pool_status);
        }
        /* Starting the reconciler is a lot of work, so do it from the event loop and not inside the informer
         * callback. */
        arm_timer(mgr, now(mgr));
}

static uint64_t nodes_relist_delay_ms(const struct manager *mgr)
{
        if (mgr->node_ips) /* A list has succeeded. */
                return NODES_RELIST_MS;
        return mgr->nodes_denial_logged ? NODES_DENIED_RETRY_MS : RETRY_MS;
}

/* Handles a missing permission to watch Nodes, and possibly to list them. It is called only after the denial
 * is confirmed (common/kube/permission.h). Until then startup waits for the list, so that a temporary denial
 * cannot cause a node's address to be allocated. If Services cannot be listed either, the RBAC roles may not
 * exist yet, and startup keeps waiting. */
static void on_nodes_denied(struct watched_resource *res, const char *message)
{
        struct manager *mgr = res->mgr;
        bool listed = informer_is_synced(res->inf);
        bool is_known = listed || mgr->nodes_denial_logged || mgr->resources[SERVICES].initialized;

        if (!mgr->nodes_denial_logged && listed)
                log_warn("no RBAC permission to watch Nodes; listing them every minute instead",
                        F_STR("error", message));
        else if (!mgr->nodes_denial_logged && is_known)
                log_warn(
                        "no RBAC permission to list Nodes, so a node's IP may be assigned to a Service; grant list and watch on nodes",
                        F_STR("error", message));
        mgr->nodes_denial_logged = res->initialized = is_known;
        if (listed)
                apply_nodes(mgr);
        mgr->nodes_relist_ms = now(mgr) + nodes_relist_delay_ms(mgr);
        informer_close(TAKE(res->inf), closer_unref, closer_ref(&mgr->closer));
        arm_timer(mgr, now(mgr));
}

static void log_failure(struct watched_resource *res, int code, const char *message, uint64_t n_suppressed)
{
        res->failure_logged = true;
        res->mgr->logged_failure = code;
        log_warn("cannot list or watch, retrying", F_STR("resource", kinds[res->kind].type->plural),
                F_STR("server", kube_server(res->mgr->conf.kube)), F_STR("error", message),
                F_STR("mend", kube_error_hint(code)), F_UINT("more", n_suppressed));
}

/* Each informer reports the new cause, which is logged once. */
static void on_new_cause(void *ctx, int code, const char *message)
{
        struct watched_resource *res = ctx;

        if (res->mgr->closer.closing)
                return;
        (void)snprintf(res->error_message, sizeof(res->error_message), "%s", message);
        if (code != res->mgr->logged_failure)
                log_failure(res, code, message, 0);
}

static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct watched_resource *res = ctx;
        struct manager *mgr = res->mgr;
        bool was_maybe_denied = res->maybe_denied;
        uint64_t n_suppressed = 0;

        if (mgr->closer.closing)
                return;
        res->failing = !ok;
        res->maybe_denied = code == -EAGAIN;
        (void)snprintf(res->error_message, sizeof(res->error_message), "%s", ok ? "" : message);
        if (ok && res->failure_logged)
                log_info("the API server is available again",
                        F_STR("resource", kinds[res->kind].type->plural));
        if (ok) {
                res->failure_logged = false;
                mgr->logged_failure = 0;
                if (was_maybe_denied)
                        on_synced(res); /* Treat the end of a denial like a newly completed list. */
                return;
        }
        if (res->kind == NODES && code == ERR_DENIED) {
                on_nodes_denied(res, message);
                return;
        }
        if (res->kind == L2ADVS && !res->initialized) {
                /* Startup does not wait for L2Advertisements that cannot be listed. */
                res->initialized = true;
                arm_timer(mgr, now(mgr));
        }
        /* If the API server is unreachable, all informers fail together, so limit the rate of this
         * message. */
        res->failure_logged = code == ERR_DENIED || code == ERR_MISSING ||
                log_limit_ok(&mgr->failure_log_limit, now(mgr), LOG_INTERVAL_MS, &n_suppressed);
        if (res->failure_logged)
                log_failure(res, code, message, n_suppressed);
}

static void on_decode_error(void *ctx, const char *ns, const char *name, const char *message)
{
        const struct watched_resource *res = ctx;

        log_error("cannot decode an object; ignoring this version of it",
                F_STR("resource", kinds[res->kind].type->plural), F_STR("namespace", ns), F_STR("name", name),
                F_STR("error", message));
}

static void on_restore(void *ctx)
{
        const struct manager *mgr = ((struct watched_resource *)ctx)->mgr;

        if (!mgr->closer.closing && mgr->conf.on_restore)
                mgr->conf.on_restore(mgr->conf.ctx);
}

static int resource_open(struct watched_resource *res)
{
        struct manager *mgr = res->mgr;
        const struct informer_conf conf = { .type = kinds[res->kind].type,
                .ns = kinds[res->kind].own_namespace ? mgr->conf.ns : nullptr,
                .decode = kinds[res->kind].decode,
                .on_change = on_change,
                .on_raw_event = on_raw_event,
                .on_synced = on_synced,
                .on_state = on_state,
                .on_new_cause = on_new_cause,
                /* After the missing permission for Nodes has been logged, each periodic list of Nodes ends at
                 * its first 403, without waiting for the denial to be confirmed. */
                .debounce_denials = res->kind != NODES || !mgr->nodes_denial_logged,
                .on_bad_object = on_decode_error,
                .on_restore = on_restore,
                .ctx = res };

        assert(!res->inf);
        return informer_new(&res->inf, mgr->conf.kube, &conf);
}

/* ---- callbacks that connect the components, and closing ---- */

static const struct informer *synced_informer(const struct watched_resource *res)
{
        return res->inf && informer_is_synced(res->inf) ? res->inf : nullptr;
}

static const struct informer *get_l2advs(void *ctx)
{
        return synced_informer(&((struct manager *)ctx)->resources[L2ADVS]);
}

/* Returns nullptr while access is denied: without watch events the cache may be stale, so it must not be used
 * to diagnose a node. */
static const struct informer *get_nodes(void *ctx)
{
        const struct watched_resource *res = &((struct manager *)ctx)->resources[NODES];

        return res->maybe_denied ? nullptr : synced_informer(res);
}

/* Applies pool and node changes to the allocator before a batch of Services is planned, including changes
 * that arrived together with those Services. Otherwise a Service could permanently get an address that the
 * next event shows to be a node's. */
static void before_batch(void *ctx)
{
        struct manager *mgr = ctx;

        if (!mgr->closer.closing && !mgr->stopped && reconciler_is_started(mgr->reconciler) &&
                (mgr->pools_dirty || mgr->nodes_dirty))
                apply_changes(mgr);
}

static void after_batch(void *ctx)
{
        struct manager *mgr = ctx;

        if (mgr->closer.closing || !reconciler_is_started(mgr->reconciler))
                return;
        pool_status_update(mgr->pool_status);
        if (ipam_deadline(mgr->ipam) != UINT64_MAX)
                arm_timer(mgr, UINT64_MAX);
}

static void on_announced_changed(void *ctx, const char *ns, const char *name)
{
        struct manager *mgr = ctx;

        if (!mgr->closer.closing)
                reconciler_enqueue(mgr->reconciler, ns, name);
}

static void on_links_changed(void *ctx)
{
        struct manager *mgr = ctx;
        const bool is_running = !mgr->closer.closing && reconciler_is_started(mgr->reconciler);

        if (!is_running)
                return;
        mgr->nodes_dirty = true;
        arm_timer(mgr, UINT64_MAX);
        if (l2adv_status_enqueue_with_ifaces(mgr->l2adv_status))
                pool_status_enqueue_all(mgr->pool_status);
}

static void on_bgp_config_changed(void *ctx)
{
        struct manager *mgr = ctx;
        bool is_running = !mgr->closer.closing && reconciler_is_started(mgr->reconciler);

        if (!is_running)
                return;
        pool_status_enqueue_all(mgr->pool_status);
        announced_status_mark_dirty(mgr->announced_status, true);
}

static void on_bgp_lists_changed(void *ctx)
{
        struct manager *mgr = ctx;

        if (!mgr->closer.closing)
                announced_status_bgp_lists_changed(mgr->announced_status);
        on_bgp_config_changed(mgr);
}

static void on_bgp_status_changed(void *ctx, const struct object *old, const struct object *o)
{
        struct manager *mgr = ctx;

        if (!mgr->closer.closing)
                announced_status_bgp_status_changed(mgr->announced_status, old, o);
}

static const struct announced_speakers *get_speaker_reports(void *ctx)
{
        return announced_status_speakers(((struct manager *)ctx)->announced_status);
}

static bool is_loading_speakers(void *ctx)
{
        return announced_status_speakers_pending(((struct manager *)ctx)->announced_status);
}

static struct patch_announced desired_announced_condition(
        void *ctx, const char *ns, const char *name, const struct service *s)
{
        struct manager *mgr = ctx;

        return announced_status_desired(mgr->announced_status, ns, name, s);
}

static struct patch_announced planned_announced_condition(void *ctx, const struct service *s)
{
        return announced_status_planned(((struct manager *)ctx)->announced_status, s);
}

static bool conflict_evidence(void *ctx, const struct service *s, struct conflict_evidence *ret)
{
        return announced_status_evidence(((struct manager *)ctx)->announced_status, s, ret);
}

static bool may_send(void *ctx, unsigned for_ms)
{
        const struct manager *mgr = ctx;

        return !mgr->conf.may_write || mgr->conf.may_write(mgr->conf.ctx, for_ms);
}

static void on_writer_ready(void *ctx)
{
        struct manager *mgr = ctx;

        if (!mgr->closer.closing && !mgr->stopped)
                reconciler_resume(mgr->reconciler);
}

static void on_pools_validated(void *ctx)
{
        struct manager *mgr = ctx;
        CLEANUP(buf_fini) struct buf text = {};
        size_t n;

        if (!mgr->conf.confstate || mgr->closer.closing)
                return;
        n = pool_status_format_errors(mgr->pool_status, &text);
        confstate_report(mgr->conf.confstate, n > 0 ? CONFSTATE_INVALID : CONFSTATE_VALID, buf_str(&text));
}

static void destroy(void *object)
{
        struct manager *mgr = object;

        oversized_fini(&mgr->oversized);
        ipam_free(mgr->ipam);
        free(mgr->node_ips);
        free(mgr);
}

/* Third closing step: the informers and the timer. */
static void close_informers(struct manager *mgr)
{
        /* These components read the informers, so they must be closed first. */
        assert(!mgr->writer && !mgr->reconciler && !mgr->pool_status && !mgr->l2adv_status);
        for (size_t i = 0; i < N_KINDS; i++) {
                if (mgr->resources[i].inf)
                        informer_close(TAKE(mgr->resources[i].inf), closer_unref, closer_ref(&mgr->closer));
        }
        if (mgr->announced_status)
                announced_status_close(TAKE(mgr->announced_status), closer_unref, closer_ref(&mgr->closer));
        if (mgr->bgp_cache)
                bgp_cache_close(TAKE(mgr->bgp_cache), closer_unref, closer_ref(&mgr->closer));
        closer_close_last(&mgr->closer, &mgr->timer);
}

static void on_l2adv_status_closed(void *ctx)
{
        struct manager *mgr = ctx;

        mgr->l2adv_status = nullptr;
        close_informers(mgr);
}

static void on_pool_status_closed(void *ctx)
{
        struct manager *mgr = ctx;

        mgr->pool_status = nullptr;
        if (mgr->l2adv_status)
                l2adv_status_close(mgr->l2adv_status, on_l2adv_status_closed, mgr);
        else
                close_informers(mgr);
}

static void on_reconciler_closed(void *ctx)
{
        struct manager *mgr = ctx;

        mgr->reconciler = nullptr;
        if (mgr->pool_status)
                pool_status_close(mgr->pool_status, on_pool_status_closed, mgr);
        else
                on_pool_status_closed(mgr);
}

/* Second closing step: the reconciler and the status controllers. */
static void on_writer_closed(void *ctx)
{
        struct manager *mgr = ctx;

        mgr->writer = nullptr;
        if (mgr->reconciler)
                reconciler_close(mgr->reconciler, on_reconciler_closed, mgr);
        else
                on_reconciler_closed(mgr);
}

void manager_close(struct manager *mgr, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&mgr->closer, closed, ctx))
                return;
        if (mgr->pool_status)
                pool_status_stop(mgr->pool_status);
        if (mgr->l2adv_status)
                l2adv_status_stop(mgr->l2adv_status);
        if (mgr->announced_status)
                announced_status_stop(mgr->announced_status);
        writer_close(mgr->writer, on_writer_closed, mgr);
}

static struct bgp_cache *create_bgp_cache(struct manager *mgr)
{
        const struct bgp_cache_conf conf = { .kube = mgr->conf.kube,
                .ns = mgr->conf.ns,
                .is_disabled = mgr->conf.bgp_disabled || mgr->conf.speakers_disabled,
                .on_config_changed = on_bgp_config_changed,
                .on_lists_changed = on_bgp_lists_changed,
                .on_status_changed = on_bgp_status_changed,
                .ctx = mgr };

        return bgp_cache_new(&conf);
}

static int create_components(struct manager *mgr)
{
        const struct ipam_conf ipam_conf = { .reuse_delay_ms = mgr->conf.reuse_delay_ms,
                .orphan_grace_ms = ORPHAN_GRACE_MS };
        const struct writer_conf writer_conf = {
                .may_send = may_send, .on_capacity = on_writer_ready, .ctx = mgr, .seed = mgr->conf.seed
        };
        struct reconciler_conf reconciler_conf = { .kube = mgr->conf.kube,
                .events = mgr->conf.events,
                .lb_class = mgr->conf.lb_class,
                .skip_conflicts = mgr->conf.skip_conflicts,
                .omits_records = mgr->conf.omits_records,
                .conflict_evidence = conflict_evidence,
                .before_batch = before_batch,
                .after_batch = after_batch,
                .announced_condition = desired_announced_condition,
                .planned_announced_condition = planned_announced_condition,
                .ctx = mgr,
                .seed = mgr->conf.seed + 1 };
        struct pool_status_conf pools_conf = { .kube = mgr->conf.kube,
                .events = mgr->conf.events,
                .ns = mgr->conf.ns,
                .on_errors_changed = on_pools_validated,
                .ctx = mgr };
        struct l2adv_status_conf l2adv_conf = { .kube = mgr->conf.kube,
                .events = mgr->conf.events,
                .ns = mgr->conf.ns,
                .l2advs = get_l2advs,
                .nodes = get_nodes,
                .speakers = get_speaker_reports,
                .speakers_pending = is_loading_speakers,
                .speakers_disabled = mgr->conf.speakers_disabled,
                .ctx = mgr };
        struct announced_status_conf announced_conf = { .kube = mgr->conf.kube,
                .events = mgr->conf.events,
                .ns = mgr->conf.ns,
                .lb_class = mgr->conf.lb_class,
                .l2advs = get_l2advs,
                .nodes = get_nodes,
                .speakers_disabled = mgr->conf.speakers_disabled,
                .on_service_changed = on_announced_changed,
                .on_ifaces_changed = on_links_changed,
                .ctx = mgr };
        int code = 0;

        oversized_init(&mgr->oversized, mgr->conf.events, mgr->conf.lb_class, kube_metrics(mgr->conf.kube));
        mgr->ipam = ipam_new(&ipam_conf);
        mgr->writer = writer_new(mgr->conf.kube, &writer_conf);
        for (size_t i = 0; i < N_KINDS && code == 0; i++)
                code = resource_open(&mgr->resources[i]);
        if (code < 0)
                return code;
        reconciler_conf.writer = pools_conf.writer = l2adv_conf.writer = mgr->writer;
        reconciler_conf.ipam = mgr->ipam;
        pools_conf.ipam = mgr->ipam;
        reconciler_conf.services = mgr->resources[SERVICES].inf;
        reconciler_conf.namespaces = mgr->resources[NAMESPACES].inf;
        pools_conf.pools = l2adv_conf.pools = announced_conf.pools = mgr->resources[POOLS].inf;
        announced_conf.services = l2adv_conf.services = mgr->resources[SERVICES].inf;
        pools_conf.namespaces = mgr->resources[NAMESPACES].inf;
        announced_conf.bgp = l2adv_conf.bgp = mgr->bgp_cache = create_bgp_cache(mgr);
        code = announced_status_new(&mgr->announced_status, &announced_conf);
        if (code < 0)
                return code;
        mgr->reconciler = reconciler_new(&reconciler_conf);
        mgr->l2adv_status = l2adv_status_new(&l2adv_conf);
        pools_conf.l2adv_status = mgr->l2adv_status;
        mgr->pool_status = pool_status_new(&pools_conf);
        return 0;
}

static void register_metrics(struct manager *mgr, struct metrics *reg)
{
        struct series *speakers_enabled = nullptr;
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_k8s_client_config_loaded_bool",
                        "1 if the MetalLB configuration was successfully loaded at least once.",
                        .series = &mgr->config_loaded },
                { METRIC_GAUGE, "metallb_controller_speakers_enabled_bool",
                        "0 if something other than the speakers announces the IPs (--speakers=false).",
                        .series = &speakers_enabled },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
        series_set(speakers_enabled, !mgr->conf.speakers_disabled);
}

int manager_new(struct manager **ret, const struct manager_conf *conf)
{
        struct manager *mgr = xcalloc(1, sizeof(*mgr));
        int code;

        mgr->conf = *conf;
        mgr->nodes_relist_ms = mgr->selectors_due_ms = UINT64_MAX;
        for (size_t i = 0; i < N_KINDS; i++)
                mgr->resources[i] = (struct watched_resource){ .mgr = mgr, .kind = (enum watched_kind)i };
        (void)uv_timer_init(kube_loop(conf->kube), &mgr->timer); /* Cannot fail. */
        closer_init(&mgr->closer, destroy, mgr);
        code = create_components(mgr);
        if (code < 0) {
                manager_close(mgr, nullptr, nullptr); /* The manager is freed later, from the event loop. */
                return code;
        }
        register_metrics(mgr, kube_metrics(conf->kube));
        *ret = mgr;
        return 0;
}

void manager_stop(struct manager *mgr)
{
        mgr->stopped = true;
        if (mgr->writer)
                writer_stop(mgr->writer);
}

bool manager_is_idle(const struct manager *mgr)
{
        return !mgr->writer || writer_is_idle(mgr->writer);
}

bool manager_is_ready(const struct manager *mgr, struct buf *message)
{
        bool ready = true;

        for (size_t i = 0; i < N_KINDS; i++) {
                const struct watched_resource *res = &mgr->resources[i];

                if (res->initialized && !res->failing)
                        continue;
                if (kinds[i].is_optional && res->initialized)
                        continue;
                if (message)
                        buf_addf(message, "%s%s: %s", ready ? "" : "; ", kinds[i].type->plural,
                                res->failing ? res->error_message : "not listed yet");
                ready = false;
        }
        if (ready && !reconciler_is_started(mgr->reconciler)) {
                if (message)
                        buf_adds(message, "existing IP assignments are not loaded yet");
                ready = false;
        }
        return ready;
}

const struct informer *manager_cache(const struct manager *mgr, const char *resource)
{
        for (size_t i = 0; i < N_KINDS; i++) {
                const struct informer *inf = mgr->resources[i].inf;

                if (!mgr->closer.closing && strcmp(kinds[i].type->plural, resource) == 0)
                        return inf && informer_is_synced(inf) ? inf : nullptr;
        }
        return nullptr;
}

size_t manager_pending_count(const struct manager *mgr)
{
        return mgr->reconciler ? reconciler_pending_count(mgr->reconciler) : 0;
}
