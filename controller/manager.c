/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the manager. A change to a pool or a node only sets a dirty flag. The changes are applied to the
 * allocator together, by the timer or before the next batch of Services is planned.
 *
 * Closing has three steps, because each group of components uses the later ones: first the writer, then the
 * reconciler and the pool status, then the informers and the timer. */
#include "controller/manager.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/api/node.h"
#include "common/base/buf.h"
#include "common/ipam/ipam.h"
#include "common/kube/informer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/service/reconciler.h"
#include "controller/status/announced.h"
#include "controller/status/l2adv.h"
#include "controller/status/pool.h"
#include "controller/status/writer.h"

#define NODES_LIST_MS  60000 /* Interval for listing Nodes if they cannot be watched. */
#define NODES_AGAIN_MS 600000 /* Retry interval if Nodes cannot be listed. */
#define RETRY_MS       500
#define SAY_MS         60000
/* Batches changes, so that a thousand new Services make a thousand pools recheck their selectors only
 * once. */
#define SELECTED_MS 500
/* Covers the gap while a pool is split or replaced. The speaker's grace period is longer. */
#define ORPHAN_MS 3000

enum kind { SERVICES, POOLS, NAMESPACES, NODES, ADS, N_KINDS };

struct source { /* One informer and its health. */
        struct reconcile *r;
        enum kind kind;
        struct informer *inf; /* NULL while no informer is running, which happens only for Nodes. */
        bool known; /* The initial list is complete, or startup does not wait for it. */
        bool failing, told;
        bool refused; /* The API server denies access, but the denial may still be temporary. */
        char words[128]; /* The error, while @failing is set. */
};

struct reconcile {
        struct reconcile_conf conf;
        struct source sources[N_KINDS];
        struct ipam *ipam;
        struct writer *writer;
        struct services *services;
        struct poolstatus *poolstatus;
        struct adstatus *adstatus;
        struct announcer *announcer;
        uv_timer_t timer;
        bool pools_dirty, nodes_dirty;
        /* When pools and L2Advertisements recheck their Service and namespace selectors; UINT64_MAX if no
         * check is pending. */
        uint64_t selected_ms;
        struct ip *node_ips; /* Node addresses from the last complete list. */
        size_t n_node_ips;
        uint64_t nodes_ms; /* When Nodes are listed again; UINT64_MAX while they are watched. */
        bool told_nodes; /* The missing permission for Nodes has been logged. */
        struct log_limit say;
        struct series *loaded;
        bool stopped, closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static const struct {
        const char *group, *version, *resource;
        bool own_namespace;
        bool is_nicety; /* The manager also works without this resource. */
        object_decode_fn decode;
} kinds[N_KINDS] = {
        [SERVICES] = { "", "v1", "services", false, false, service_decode },
        [POOLS] = { "metallb.io", "v1beta1", "ipaddresspools", true, false, pool_decode },
        [NAMESPACES] = { "", "v1", "namespaces", false, false, metadata_decode },
        [NODES] = { "", "v1", "nodes", false, true, node_decode },
        [ADS] = { "metallb.io", "v1beta1", "l2advertisements", true, true, l2adv_decode },
};

static void on_timer(uv_timer_t *t);
static int source_open(struct source *s);

static uint64_t now(const struct reconcile *r)
{
        return uv_now(kube_loop(r->conf.kube));
}

static void arm(struct reconcile *r, uint64_t at_ms)
{
        if (r->closing)
                return;
        at_ms = MIN(MIN(at_ms, r->selected_ms), MIN(r->nodes_ms, ipam_deadline(r->ipam)));
        if (services_started(r->services) && (r->pools_dirty || r->nodes_dirty))
                at_ms = MIN(at_ms, now(r));
        if (at_ms != UINT64_MAX)
                timer_at(&r->timer, on_timer, at_ms);
}

/* ---- applying pools and nodes to the allocator ---- */

struct pools_view {
        const struct pool **v;
        size_t n;
};

static int gather_pool(void *ctx, const struct object *o)
{
        struct pools_view *g = ctx;

        g->v[g->n++] = pool_of(o);
        return 0;
}

static int take_pools(struct reconcile *r)
{
        const struct informer *inf = r->sources[POOLS].inf;
        CLEANUP(freep) const struct pool **v = calloc(informer_count(inf) + 1, sizeof(const struct pool *));
        struct pools_view g = { .v = v };
        int code;

        if (!v)
                return -ENOMEM;
        (void)informer_each(inf, gather_pool, &g); /* collect_pool() always returns 0. */
        code = ipam_set_pools(r->ipam, v, g.n, now(r));
        if (code >= 0)
                r->pools_dirty = false;
        return code;
}

struct ips_view {
        struct ip *v;
        size_t n;
};

static int count_ips(void *ctx, const struct object *o)
{
        *(size_t *)ctx += node_of(o)->n_addresses;
        return 0;
}

static int gather_ips(void *ctx, const struct object *o)
{
        struct ips_view *g = ctx;
        const struct node *n = node_of(o);

        for (size_t i = 0; i < n->n_addresses; i++)
                g->v[g->n++] = n->addresses[i];
        return 0;
}

/* Passes the node addresses to the allocator. If Nodes are only listed periodically, the addresses from the
 * last list stay in effect. */
static int take_nodes(struct reconcile *r)
{
        const struct informer *inf = r->sources[NODES].inf;
        struct ips_view g = { .n = 0 };
        size_t n = 0;
        int code;

        if (inf && informer_is_synced(inf)) {
                (void)informer_each(inf, count_ips, &n); /* Both callbacks always return 0. */
                g.v = calloc(n + 1, sizeof(*g.v));
                if (!g.v)
                        return -ENOMEM;
                (void)informer_each(inf, gather_ips, &g);
                free(r->node_ips);
                r->node_ips = g.v;
                r->n_node_ips = g.n;
        }
        code = ipam_set_nodes(r->ipam, r->node_ips, r->n_node_ips);
        if (code >= 0)
                r->nodes_dirty = false;
        return code;
}

/* Runs once all initial lists are complete: claims the existing addresses, then starts planning. */
static int start(struct reconcile *r)
{
        int code = take_pools(r);

        if (code >= 0)
                code = take_nodes(r);
        if (code >= 0)
                code = services_start(r->services);
        if (code < 0)
                return code;
        series_set(r->loaded, 1);
        log_info("caches are complete, holders of addresses are claimed", F_STR("event", "configLoaded"),
                F_UINT("services", informer_count(r->sources[SERVICES].inf)),
                F_UINT("pools", informer_count(r->sources[POOLS].inf)));
        poolstatus_update(r->poolstatus);
        adstatus_touch_all(r->adstatus);
        return 0;
}

static void take_changes(struct reconcile *r)
{
        int pools = r->pools_dirty ? take_pools(r) : 0;
        int nodes = r->nodes_dirty ? take_nodes(r) : 0;

        if (pools < 0 || nodes < 0)
                log_error("no memory for a change of pools or nodes, retrying", F_ERR(MIN(pools, nodes)));
        if (pools > 0)
                log_info("pools changed", F_STR("event", "config reloaded"));
        services_woken(r->services);
        poolstatus_update(r->poolstatus);
}

/* Starts the reconciler if all initial lists are complete. Returns the time of the next attempt, or
 * UINT64_MAX if no timer is needed. */
static uint64_t maybe_start(struct reconcile *r)
{
        int code;

        for (size_t i = 0; i < N_KINDS; i++) {
                if (!r->sources[i].known)
                        return UINT64_MAX;
        }
        code = start(r);
        if (code >= 0)
                return UINT64_MAX;
        log_error("no memory to begin with, retrying", F_ERR(code));
        return now(r) + RETRY_MS;
}

static void nodes_again(struct reconcile *r)
{
        if (now(r) < r->nodes_ms)
                return;
        r->nodes_ms = UINT64_MAX;
        if (!r->sources[NODES].inf && source_open(&r->sources[NODES]) < 0)
                r->nodes_ms = now(r) + RETRY_MS;
}

/* Rechecks the conditions of pools and L2Advertisements that report whether their selectors match any
 * object. */
static void tell_selecting(struct reconcile *r)
{
        if (now(r) < r->selected_ms)
                return;
        r->selected_ms = UINT64_MAX;
        adstatus_touch_selecting(r->adstatus);
        poolstatus_touch_selecting(r->poolstatus);
}

static void on_timer(uv_timer_t *t)
{
        struct reconcile *r = container_of(t, struct reconcile, timer);
        uint64_t at_ms = UINT64_MAX;

        if (r->closing || r->stopped)
                return;
        nodes_again(r);
        tell_selecting(r);
        if (!services_started(r->services)) {
                at_ms = maybe_start(r);
        } else if (r->pools_dirty || r->nodes_dirty) {
                take_changes(r);
                if (r->pools_dirty || r->nodes_dirty) { /* The flags are still set only if memory ran out. */
                        uv_timer_start(&r->timer, on_timer, RETRY_MS, 0);
                        return;
                }
        }
        if (ipam_deadline(r->ipam) <= now(r)) {
                ipam_tick(r->ipam, now(r));
                services_woken(r->services);
                poolstatus_update(r->poolstatus);
        }
        arm(r, at_ms);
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

static void on_pool(struct reconcile *r, const struct object *old, const struct object *o)
{
        bool same = same_spec(old, o);

        if (!same || !kv_list_equal(&old->annotations, &o->annotations))
                r->pools_dirty = true;
        if (!services_started(r->services))
                return;
        if (!same || !kv_list_equal(&old->labels, &o->labels))
                announcer_touch(r->announcer, true);
        poolstatus_touch(r->poolstatus, o ? o->name : old->name, !same);
        if (!old || !o)
                adstatus_touch_all(r->adstatus);
        if (old && o && !kv_list_equal(&old->labels, &o->labels)) {
                adstatus_touch_all(r->adstatus);
                poolstatus_touch_all(r->poolstatus);
        }
}

static void on_ad(struct reconcile *r, const struct object *old, const struct object *o)
{
        bool same = same_spec(old, o);

        if (!services_started(r->services))
                return;
        adstatus_touch(r->adstatus, o ? o->name : old->name, !same);
        if (same)
                return;
        poolstatus_touch_all(r->poolstatus);
        announcer_touch(r->announcer, true);
}

/* Kubelets update their Node every few minutes. Updates that leave these fields unchanged do not affect which
 * node announces an address. */
static bool same_health(const struct node *a, const struct node *b)
{
        return a->ready == b->ready && a->unready == b->unready &&
                a->network_unavailable == b->network_unavailable;
}

static void on_node(struct reconcile *r, const struct object *old, const struct object *o)
{
        bool same = old && o && kv_list_equal(&old->labels, &o->labels);

        if (!old || !o || !same_addresses(node_of(old), node_of(o)))
                r->nodes_dirty = true;
        if (!services_started(r->services))
                return;
        if (!same || !same_health(node_of(old), node_of(o)))
                announcer_touch(r->announcer, false);
        if (same)
                return;
        adstatus_touch_all(r->adstatus);
        poolstatus_touch_all(r->poolstatus);
}

static void on_selected(struct reconcile *r)
{
        if (!services_started(r->services) || r->selected_ms != UINT64_MAX)
                return;
        r->selected_ms = now(r) + SELECTED_MS;
        arm(r, UINT64_MAX);
}

static bool is_wanted(const struct object *o)
{
        return o && service_of(o)->is_load_balancer;
}

static void on_service(struct reconcile *r, const struct object *old, const struct object *o)
{
        services_touch(r->services, (o ? o : old)->ns, (o ? o : old)->name);
        if (is_wanted(old) != is_wanted(o) || (is_wanted(o) && !kv_list_equal(&old->labels, &o->labels)))
                on_selected(r);
}

static void on_namespace(struct reconcile *r, const struct object *old, const struct object *o)
{
        if (old && o && kv_list_equal(&old->labels, &o->labels))
                return;
        services_touch_namespace(r->services, (o ? o : old)->name);
        on_selected(r);
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct source *s = ctx;
        struct reconcile *r = s->r;

        if (r->closing)
                return;
        switch (s->kind) {
        case SERVICES: on_service(r, old, o); break;
        case POOLS: on_pool(r, old, o); break;
        case NAMESPACES: on_namespace(r, old, o); break;
        case NODES: on_node(r, old, o); break;
        case ADS: on_ad(r, old, o); break;
        case N_KINDS: break;
        }
        if (services_started(r->services) && (r->pools_dirty || r->nodes_dirty))
                arm(r, UINT64_MAX);
}

static void on_text(void *ctx, const char *rv, const char *bytes, size_t len)
{
        const struct source *s = ctx;

        if (!s->r->closing && s->kind == SERVICES)
                writer_saw(s->r->writer, kinds[s->kind].resource, rv, bytes, len);
}

static void on_synced(void *ctx)
{
        struct source *s = ctx;
        struct reconcile *r = s->r;

        if (r->closing)
                return;
        s->known = true;
        if (s->kind == NODES)
                r->nodes_dirty = true;
        if (kinds[s->kind].is_nicety && services_started(r->services)) {
                /* The list arrived after startup, or was repeated. */
                announcer_touch(r->announcer, s->kind == ADS);
                adstatus_touch_all(r->adstatus);
                poolstatus_touch_all(r->poolstatus);
        }
        /* Starting the reconciler is a lot of work, so do it from the event loop and not inside the informer
         * callback. */
        arm(r, now(r));
}

static void source_closed(void *ctx);

/* Handles a missing permission to watch Nodes, and possibly to list them. It is called only once the denial
 * is known to be permanent. Until then startup waits for the list, so that a temporary denial cannot cause a
 * node's address to be allocated. If Services cannot be listed either, the RBAC roles may not exist yet, and
 * startup keeps waiting. */
static void nodes_denied(struct source *s, const char *words)
{
        struct reconcile *r = s->r;
        bool listed = informer_is_synced(s->inf);
        bool is_known = listed || r->told_nodes || r->sources[SERVICES].known;

        if (!r->told_nodes && listed)
                log_warn("this role may not watch nodes; listing them every minute instead",
                        F_STR("error", words));
        else if (!r->told_nodes && is_known)
                log_warn("this role may not list nodes; their addresses are not withheld",
                        F_STR("error", words));
        r->told_nodes = s->known = is_known;
        if (listed && take_nodes(r) < 0)
                r->nodes_dirty = true; /* Out of memory; retry with the next list. */
        r->nodes_ms = now(r) + (r->node_ips ? NODES_LIST_MS : is_known ? NODES_AGAIN_MS : RETRY_MS);
        informer_close(TAKE(s->inf), source_closed, r);
        arm(r, now(r));
}

static void on_state(void *ctx, bool ok, int code, const char *words)
{
        struct source *s = ctx;
        struct reconcile *r = s->r;
        bool was_refused = s->refused;
        uint64_t held = 0;

        if (r->closing)
                return;
        s->failing = !ok;
        s->refused = code == -EAGAIN;
        (void)snprintf(s->words, sizeof(s->words), "%s", ok ? "" : words);
        if (ok && s->told)
                log_info("the API server answers again", F_STR("resource", kinds[s->kind].resource));
        if (ok) {
                s->told = false;
                if (was_refused)
                        on_synced(s); /* Treat the end of a denial like a newly completed list. */
                return;
        }
        if (s->kind == NODES && code == ERR_DENIED) {
                nodes_denied(s, words);
                return;
        }
        /* If the API server is unreachable, all informers fail together, so the log message below is
         * rate-limited. */
        if (s->kind == ADS && !s->known) {
                /* Startup does not wait for L2Advertisements that cannot be listed. */
                s->known = true;
                arm(r, now(r));
        }
        s->told = code == ERR_DENIED || code == ERR_MISSING || log_limit_ok(&r->say, now(r), SAY_MS, &held);
        if (s->told)
                log_warn("cannot list or watch, retrying", F_STR("resource", kinds[s->kind].resource),
                        F_STR("server", kube_server(r->conf.kube)), F_STR("error", words),
                        F_STR("mend", kube_error_hint(code)), F_UINT("more", held));
}

static void on_bad(void *ctx, const char *ns, const char *name, const char *words)
{
        const struct source *s = ctx;

        log_error("an object cannot be read and is ignored as it is now",
                F_STR("resource", kinds[s->kind].resource), F_STR("namespace", ns), F_STR("name", name),
                F_STR("error", words));
}

static int source_open(struct source *s)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct reconcile *r = s->r;
        struct informer_conf conf = { .resource = kinds[s->kind].resource,
                .decode = kinds[s->kind].decode,
                .on_change = on_change,
                .on_raw_event = on_text,
                .on_synced = on_synced,
                .on_state = on_state,
                /* Once Nodes are known to be denied, each periodic list should end at the first denial. */
                .debounce_denials = s->kind != NODES || !r->told_nodes,
                .on_bad_object = on_bad,
                .ctx = s };
        int code;

        kube_path(&path, kinds[s->kind].group, kinds[s->kind].version,
                kinds[s->kind].own_namespace ? r->conf.ns : NULL, kinds[s->kind].resource, NULL, NULL);
        if (!buf_ok(&path))
                return -ENOMEM;
        conf.path = buf_str(&path);
        code = informer_new(&s->inf, r->conf.kube, &conf);
        if (code == 0)
                r->n_open++;
        return code;
}

/* ---- callbacks that connect the components, and closing ---- */

static const struct informer *synced(const struct source *s)
{
        return s->inf && informer_is_synced(s->inf) ? s->inf : NULL;
}

static const struct informer *ads_of(void *ctx)
{
        return synced(&((struct reconcile *)ctx)->sources[ADS]);
}

/* Returns NULL while access is denied: without watch events the cache may be stale, so it must not be used to
 * diagnose a node. */
static const struct informer *nodes_of(void *ctx)
{
        const struct source *s = &((struct reconcile *)ctx)->sources[NODES];

        return s->refused ? NULL : synced(s);
}

/* Applies pool and node changes before the Services that were received in the same read. Otherwise a Service
 * could permanently get an address that the next event shows to be a node's. */
static void before_turn(void *ctx)
{
        struct reconcile *r = ctx;

        if (!r->closing && !r->stopped && services_started(r->services) && (r->pools_dirty || r->nodes_dirty))
                take_changes(r); /* The timer is already armed and retries on failure. */
}

static void on_turn(void *ctx)
{
        struct reconcile *r = ctx;

        if (r->closing || !services_started(r->services))
                return;
        poolstatus_update(r->poolstatus);
        if (ipam_deadline(r->ipam) != UINT64_MAX)
                arm(r, UINT64_MAX);
}

static void on_announcer_news(void *ctx, const char *ns, const char *name)
{
        struct reconcile *r = ctx;

        if (!r->closing)
                services_touch(r->services, ns, name);
}

static void on_links(void *ctx)
{
        struct reconcile *r = ctx;

        if (!r->closing && services_started(r->services) && adstatus_touch_links(r->adstatus))
                poolstatus_touch_all(r->poolstatus);
}

static const struct announced_speakers *said_of(void *ctx)
{
        return announcer_speakers(((struct reconcile *)ctx)->announcer);
}

static bool is_asking(void *ctx)
{
        return announcer_is_asking(((struct reconcile *)ctx)->announcer);
}

static struct patch_announced announced(void *ctx, const char *ns, const char *name, const struct service *s)
{
        struct reconcile *r = ctx;

        return announcer_want(r->announcer, ns, name, s);
}

static bool may_send(void *ctx, unsigned for_ms)
{
        const struct reconcile *r = ctx;

        return !r->conf.may_write || r->conf.may_write(r->conf.ctx, for_ms);
}

static void on_room(void *ctx)
{
        struct reconcile *r = ctx;

        if (!r->closing && !r->stopped)
                services_kick(r->services);
}

static void on_verdict(void *ctx)
{
        struct reconcile *r = ctx;
        CLEANUP(buf_fini) struct buf text = BUF_INIT;
        size_t n;

        if (!r->conf.confstate || r->closing)
                return;
        n = poolstatus_errors(r->poolstatus, &text);
        confstate_report(r->conf.confstate, n > 0 ? CONFSTATE_INVALID : CONFSTATE_VALID, buf_str(&text));
}

static void finish(struct reconcile *r)
{
        void (*closed)(void *ctx) = r->closed;
        void *ctx = r->closed_ctx;

        ipam_free(r->ipam);
        free(r->node_ips);
        free(r);
        if (closed)
                closed(ctx);
}

static void source_closed(void *ctx)
{
        struct reconcile *r = ctx;

        if (--r->n_open == 0)
                finish(r);
}

static void on_timer_closed(uv_handle_t *h)
{
        source_closed(container_of(h, struct reconcile, timer));
}

/* Third closing step: the informers and the timer. */
static void close_sources(struct reconcile *r)
{
        for (size_t i = 0; i < N_KINDS; i++) {
                if (r->sources[i].inf)
                        informer_close(TAKE(r->sources[i].inf), source_closed, r);
        }
        if (r->announcer)
                announcer_close(TAKE(r->announcer), source_closed, r);
        uv_close((uv_handle_t *)&r->timer, on_timer_closed);
}

static void on_adstatus_closed(void *ctx)
{
        struct reconcile *r = ctx;

        r->adstatus = NULL;
        close_sources(r);
}

static void on_poolstatus_closed(void *ctx)
{
        struct reconcile *r = ctx;

        r->poolstatus = NULL;
        if (r->adstatus)
                adstatus_close(r->adstatus, on_adstatus_closed, r);
        else
                close_sources(r);
}

static void on_services_closed(void *ctx)
{
        struct reconcile *r = ctx;

        r->services = NULL;
        if (r->poolstatus)
                poolstatus_close(r->poolstatus, on_poolstatus_closed, r);
        else
                on_poolstatus_closed(r);
}

/* Second closing step: the reconciler and the status controllers. */
static void on_writer_closed(void *ctx)
{
        struct reconcile *r = ctx;

        r->writer = NULL;
        if (r->services)
                services_close(r->services, on_services_closed, r);
        else
                on_services_closed(r);
}

void reconcile_close(struct reconcile *r, void (*closed)(void *ctx), void *ctx)
{
        if (r->closing)
                return;
        r->closing = true;
        r->closed = closed;
        r->closed_ctx = ctx;
        if (r->poolstatus)
                poolstatus_stop(r->poolstatus);
        if (r->adstatus)
                adstatus_stop(r->adstatus);
        if (r->announcer)
                announcer_stop(r->announcer);
        if (r->writer)
                writer_close(r->writer, on_writer_closed, r);
        else
                on_writer_closed(r);
}

static int make_parts(struct reconcile *r)
{
        const struct ipam_conf ipam_conf = { .reuse_delay_ms = r->conf.reuse_delay_ms,
                .orphan_grace_ms = ORPHAN_MS };
        const struct writer_conf writer_conf = {
                .may_send = may_send, .on_room = on_room, .ctx = r, .seed = r->conf.seed
        };
        struct services_conf services_conf = { .kube = r->conf.kube,
                .events = r->conf.events,
                .lb_class = r->conf.lb_class,
                .before_turn = before_turn,
                .on_turn = on_turn,
                .announced = announced,
                .ctx = r,
                .seed = r->conf.seed + 1 };
        struct poolstatus_conf pools_conf = { .kube = r->conf.kube,
                .events = r->conf.events,
                .ns = r->conf.ns,
                .on_verdict = on_verdict,
                .ctx = r };
        struct adstatus_conf ads_conf = { .kube = r->conf.kube,
                .events = r->conf.events,
                .ns = r->conf.ns,
                .ads = ads_of,
                .nodes = nodes_of,
                .said = said_of,
                .is_asking = is_asking,
                .ctx = r };
        struct announcer_conf announcer_conf = { .kube = r->conf.kube,
                .ns = r->conf.ns,
                .lb_class = r->conf.lb_class,
                .ads = ads_of,
                .nodes = nodes_of,
                .on_news = on_announcer_news,
                .on_links = on_links,
                .ctx = r };
        int code = ipam_new(&r->ipam, &ipam_conf);

        if (code == 0)
                code = writer_new(&r->writer, r->conf.kube, &writer_conf);
        for (size_t i = 0; i < N_KINDS && code == 0; i++)
                code = source_open(&r->sources[i]);
        if (code < 0)
                return code;
        services_conf.writer = pools_conf.writer = ads_conf.writer = r->writer;
        services_conf.ipam = r->ipam;
        pools_conf.ipam = r->ipam;
        services_conf.services = r->sources[SERVICES].inf;
        services_conf.namespaces = r->sources[NAMESPACES].inf;
        pools_conf.pools = ads_conf.pools = announcer_conf.pools = r->sources[POOLS].inf;
        announcer_conf.services = ads_conf.services = r->sources[SERVICES].inf;
        pools_conf.namespaces = r->sources[NAMESPACES].inf;
        code = announcer_new(&r->announcer, &announcer_conf);
        if (code < 0)
                return code;
        r->n_open++;
        code = services_new(&r->services, &services_conf);
        if (code == 0)
                code = adstatus_new(&r->adstatus, &ads_conf);
        pools_conf.ads = r->adstatus;
        if (code == 0)
                code = poolstatus_new(&r->poolstatus, &pools_conf);
        return code;
}

int reconcile_new(struct reconcile **ret, const struct reconcile_conf *conf)
{
        struct metrics *m = kube_metrics(conf->kube);
        struct reconcile *r = calloc(1, sizeof(*r));
        int code;

        if (!r)
                return -ENOMEM;
        r->conf = *conf;
        r->nodes_ms = r->selected_ms = UINT64_MAX;
        for (size_t i = 0; i < N_KINDS; i++)
                r->sources[i] = (struct source){ .r = r, .kind = (enum kind)i };
        code = uv_timer_init(kube_loop(conf->kube), &r->timer);
        if (code < 0) {
                free(r);
                return code;
        }
        r->n_open = 1;
        code = make_parts(r);
        if (code < 0) {
                reconcile_close(r, NULL, NULL); /* The manager is freed later, from the event loop. */
                return code;
        }
        if (m)
                r->loaded = metrics_series(
                        metrics_family(m, METRIC_GAUGE, "metallb_k8s_client_config_loaded_bool",
                                "1 if the MetalLB configuration was successfully loaded at least once.", NULL,
                                NULL, 0),
                        NULL);
        *ret = r;
        return 0;
}

void reconcile_stop(struct reconcile *r)
{
        r->stopped = true;
        if (r->writer)
                writer_stop(r->writer);
}

bool reconcile_is_idle(const struct reconcile *r)
{
        return !r->writer || writer_is_idle(r->writer);
}

bool reconcile_is_ready(const struct reconcile *r, struct buf *words)
{
        bool ready = true;

        for (size_t i = 0; i < N_KINDS; i++) {
                const struct source *s = &r->sources[i];

                if (s->known && !s->failing)
                        continue;
                if (kinds[i].is_nicety && s->known)
                        continue;
                if (words)
                        buf_addf(words, "%s%s: %s", ready ? "" : "; ", kinds[i].resource,
                                s->failing ? s->words : "not listed yet");
                ready = false;
        }
        if (ready && !services_started(r->services)) {
                if (words)
                        buf_adds(words, "services are not claimed yet");
                ready = false;
        }
        return ready;
}

const struct informer *reconcile_cache(const struct reconcile *r, const char *resource)
{
        for (size_t i = 0; i < N_KINDS; i++) {
                const struct informer *inf = r->sources[i].inf;

                if (!r->closing && strcmp(kinds[i].resource, resource) == 0)
                        return inf && informer_is_synced(inf) ? inf : NULL;
        }
        return NULL;
}

size_t reconcile_busy(const struct reconcile *r)
{
        return r->services ? services_busy(r->services) : 0;
}
