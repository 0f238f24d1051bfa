/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool.h. One entry per pool holds the pool's gauges and its last logged error; cr_sync schedules
 * the status writes. */
#include "controller/status/pool.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/tree.h"
#include "common/runtime/log.h"
#include "controller/status/cr_sync.h"
#include "controller/status/patch.h"

enum gauge { TOTAL, TOTAL4, TOTAL6, USED, USED4, USED6, SERVICES, WITHHELD, N_GAUGES };

struct record {
        struct tree_node node;
        struct poolstatus *p;
        uint64_t stamp; /* The allocator's change stamp for this pool when it was last read. */
        bool seen; /* Used by pool_status_update(): the pool still exists in the allocator. */
        bool bad;
        bool selects; /* The pool is restricted to certain namespaces or Services. */
        char *error; /* The error last logged; NULL if the pool is valid. */
        struct series *gauges[N_GAUGES];
        char name[];
};

struct poolstatus {
        struct poolstatus_conf conf;
        struct keeper *keeper;
        struct tree all; /* Ordered by pool name. */
        struct metrics_family *families[N_GAUGES];
        struct series *stale;
        /* on_errors_changed() has been called. The first update always calls it, even if there are no
         * pools. */
        bool judged;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static const struct {
        const char *name, *help;
} gauge_defs[N_GAUGES] = {
        [TOTAL] = { "metallb_allocator_addresses_total", "Number of usable IP addresses, per pool." },
        [TOTAL4] = { "metallb_allocator_ipv4_addresses_total", "Number of usable IPv4 addresses, per pool." },
        [TOTAL6] = { "metallb_allocator_ipv6_addresses_total", "Number of usable IPv6 addresses, per pool." },
        [USED] = { "metallb_allocator_addresses_in_use_total", "Number of IP addresses in use, per pool." },
        [USED4] = { "metallb_allocator_ipv4_addresses_in_use_total",
                "Number of IPv4 addresses in use, per pool." },
        [USED6] = { "metallb_allocator_ipv6_addresses_in_use_total",
                "Number of IPv6 addresses in use, per pool." },
        [SERVICES] = { "metallb_allocator_services_allocated_total",
                "Number of services allocated, per pool." },
        [WITHHELD] = { "metallb_allocator_addresses_withheld",
                "Addresses that are not given out: a node's own, reserved, or cooling down, per pool." },
};
static const char *const pool_label[] = { "pool", NULL };

static struct record *record_of(struct tree_node *n)
{
        return container_of(n, struct record, node);
}

static int by_name(const void *name, struct tree_node *n)
{
        return strcmp(name, record_of(n)->name);
}

static int by_record(struct tree_node *a, struct tree_node *b)
{
        return by_name(record_of(a)->name, b);
}

static struct record *record_find(const struct poolstatus *p, const char *name)
{
        struct tree_node *n = tree_find(&p->all, name, by_name);

        return n ? record_of(n) : NULL;
}

static const struct object *cached(void *ctx, const char *name)
{
        const struct poolstatus *p = ctx;

        return informer_get(p->conf.pools, p->conf.ns, name);
}

/* ---- desired status and metrics ---- */

static const char *reason_of(const struct ipam_pool_info *i)
{
        return i->overlaps_with ? "Overlap" : "InvalidSpec";
}

static int find_namespace(void *ctx, const struct object *o)
{
        const struct selector_list *const *l = ctx;

        return selector_list_matches(*l, &o->labels);
}

/* Adds to @v the pool's namespaces that do not exist and its selectors that currently match nothing. Returns
 * 0 or -ENOMEM. */
static int add_idle(struct diagnose_l2adv_result *v, const struct poolstatus *p, const struct pool *pool)
{
        CLEANUP(freep) const char **missing = calloc(pool->namespaces.n + 1, sizeof(*missing));
        const struct selector_list *by_label = &pool->ns_selectors;
        struct diagnose_l2adv_unmatched idle = { .namespaces = { .v = missing } };

        if (!missing)
                return -ENOMEM;
        for (size_t i = 0; i < pool->namespaces.n; i++)
                if (!informer_get(p->conf.namespaces, "", pool->namespaces.v[i]))
                        missing[idle.namespaces.n++] = pool->namespaces.v[i];
        idle.ns_selectors =
                by_label->n > 0 && informer_each(p->conf.namespaces, find_namespace, &by_label) == 0;
        idle.service_selectors = pool->service_selectors.n > 0 &&
                !adstatus_finds_service(p->conf.ads, &pool->service_selectors);
        diagnose_l2adv_add_unmatched(v, &idle);
        return 0;
}

static bool differs(void *ctx, const struct object *o, bool extended, struct buf *body)
{
        struct poolstatus *p = ctx;
        const struct pool *pool = pool_of(o);
        struct patch_condition conditions[2];
        struct pool_status want = { .extended = extended, .conditions = conditions, .n_conditions = 1 };
        struct diagnose_l2adv_result advertised, valid = { .ok = true, .reason = "Valid" };
        struct record *r = record_find(p, o->name);
        struct ipam_pool_info info;
        uv_timeval64_t wall = { 0 };

        if (!ipam_pool_get(p->conf.ipam, o->name, &info))
                return false;
        want.counts = info.counts;
        if (r)
                r->selects = pool->namespaces.n + pool->ns_selectors.n + pool->service_selectors.n > 0;
        if (!info.error && add_idle(&valid, p, pool) < 0)
                return false;
        conditions[0] = (struct patch_condition){ CONDITION_VALID, !info.error,
                info.error ? reason_of(&info) : valid.reason, info.error ? info.error : valid.message };
        if (adstatus_judge_pool(p->conf.ads, pool, &advertised))
                conditions[want.n_conditions++] = (struct patch_condition){ CONDITION_ADVERTISED,
                        advertised.ok, advertised.reason, advertised.message };
        if (!pool_status_differs(pool, &want))
                return false;
        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        patch_pool(body, pool, &want, wall.tv_sec);
        return true;
}

static void on_round(void *ctx)
{
        adstatus_end_round(((struct poolstatus *)ctx)->conf.ads);
}

/* Returns the pool size without reserved addresses. MetalLB's alerts consider a pool exhausted when the
 * number in use reaches this value. Very large counts are clamped, so the value is computed by adding, not by
 * subtracting the reserved count. */
static int64_t total_of(const struct ipam_counts *c, int family)
{
        return c->reserved[family] > 0 ? MIN(c->capacity[family], c->assigned[family] + c->available[family])
                                       : c->capacity[family];
}

static void set_gauges(struct record *r, const struct ipam_pool_info *info)
{
        const struct ipam_counts *c = &info->counts;
        const int64_t total4 = total_of(c, 0), total6 = total_of(c, 1);
        const int64_t v[N_GAUGES] = { [TOTAL] = total4 + total6,
                [TOTAL4] = total4,
                [TOTAL6] = total6,
                [USED] = c->assigned[0] + c->assigned[1],
                [USED4] = c->assigned[0],
                [USED6] = c->assigned[1],
                [SERVICES] = (int64_t)info->n_services,
                [WITHHELD] = c->reserved[0] + c->reserved[1] };

        for (size_t i = 0; i < N_GAUGES; i++)
                series_set(r->gauges[i], (double)v[i]);
}

/* Logs a pool's error once and records an event. The event is skipped if the pool's condition already shows
 * the error, as it does after a controller restart. */
static void say_error(struct record *r, const struct ipam_pool_info *i)
{
        const struct event_object on = { "metallb.io/v1beta1", "IPAddressPool", r->p->conf.ns, r->name, "" };
        const struct object *o = cached(r->p, r->name);
        const struct condition *c = o ? condition_get(&pool_of(o)->conditions, CONDITION_VALID) : NULL;
        struct event_object about = on;

        if (!i->error) {
                if (r->error)
                        log_info("the pool is usable now", F_STR("pool", r->name));
                free(r->error);
                r->error = NULL;
                return;
        }
        if (r->error && strcmp(r->error, i->error) == 0)
                return;
        free(r->error);
        r->error = strdup(i->error); /* If out of memory, the error is logged again later. */
        log_error("failed to parse the configuration of a pool; nothing new is given out from it",
                F_STR("pool", r->name), F_STR("error", i->error));
        if (!o || (c && strcmp(c->message, i->error) == 0))
                return;
        about.uid = o->uid;
        events_record(r->p->conf.events, &about, EVENT_WARNING, reason_of(i), "%s", i->error);
}

/* ---- updates and lifecycle ---- */

static struct record *record_new(struct poolstatus *p, const char *name)
{
        size_t n = strlen(name) + 1;
        struct record *r = calloc(1, sizeof(*r) + n);

        if (!r)
                return NULL;
        memcpy(r->name, name, n);
        r->p = p;
        r->stamp = UINT64_MAX;
        for (size_t i = 0; i < N_GAUGES; i++)
                r->gauges[i] = metrics_with(p->families[i], name);
        (void)tree_insert(&p->all, &r->node, by_record); /* Cannot fail: the name is not in the tree. */
        return r;
}

static void record_free(struct record *r)
{
        for (size_t i = 0; i < N_GAUGES; i++)
                metrics_drop(r->p->families[i], r->name);
        free(r->error);
        free(r);
}

void poolstatus_update(struct poolstatus *p)
{
        size_t n = ipam_n_pools(p->conf.ipam);
        bool verdict = !p->judged, bad = false;
        struct ipam_pool_info info;
        struct tree_node *at, *next;

        TREE_FOREACH (t, &p->all)
                record_of(t)->seen = false;
        for (size_t i = 0; i < n && ipam_pool_at(p->conf.ipam, i, &info); i++) {
                struct record *r = record_find(p, info.name);

                if (!r)
                        r = record_new(p, info.name);
                if (!r)
                        continue; /* Out of memory. The next update tries again. */
                r->seen = true;
                bad = bad || info.error;
                if (r->stamp == info.version)
                        continue;
                verdict = verdict || r->stamp == UINT64_MAX || r->error || info.error;
                r->stamp = info.version;
                r->bad = info.error != NULL;
                set_gauges(r, &info);
                say_error(r, &info);
                keeper_touch(p->keeper, r->name, true);
        }
        for (at = tree_first(&p->all); at; at = next) {
                next = tree_next(at);
                if (record_of(at)->seen)
                        continue;
                verdict = verdict || record_of(at)->bad;
                tree_remove(&p->all, at);
                record_free(record_of(at));
        }
        series_set(p->stale, bad);
        p->judged = true;
        if (verdict)
                p->conf.on_verdict(p->conf.ctx);
}

void poolstatus_touch(struct poolstatus *p, const char *name, bool wanted)
{
        keeper_touch(p->keeper, name, wanted);
}

void poolstatus_touch_selecting(struct poolstatus *p)
{
        TREE_FOREACH (n, &p->all)
                if (record_of(n)->selects)
                        keeper_touch(p->keeper, record_of(n)->name, true);
}

void poolstatus_touch_all(struct poolstatus *p)
{
        TREE_FOREACH (n, &p->all)
                keeper_touch(p->keeper, record_of(n)->name, true);
}

size_t poolstatus_errors(const struct poolstatus *p, struct buf *out)
{
        size_t n = ipam_n_pools(p->conf.ipam), n_bad = 0;
        struct ipam_pool_info info;

        for (size_t i = 0; i < n && ipam_pool_at(p->conf.ipam, i, &info); i++) {
                if (!info.error)
                        continue;
                buf_addf(out, "%spool \"%s\": %s", n_bad++ > 0 ? "\n" : "", info.name, info.error);
        }
        return n_bad;
}

int poolstatus_new(struct poolstatus **ret, const struct poolstatus_conf *conf)
{
        struct poolstatus *p = calloc(1, sizeof(*p));
        struct metrics *m = kube_metrics(conf->kube);
        const struct keeper_conf keeper_conf = { .kube = conf->kube,
                .writer = conf->writer,
                .ns = conf->ns,
                .resource = "ipaddresspools",
                .kind = "IPAddressPool",
                .events = conf->events,
                .find = cached,
                .differs = differs,
                .on_round = on_round,
                .ctx = p };
        int r = p ? keeper_new(&p->keeper, &keeper_conf) : -ENOMEM;

        if (r < 0) {
                free(p);
                return r;
        }
        p->conf = *conf;
        for (size_t i = 0; m && i < N_GAUGES; i++)
                p->families[i] = metrics_family(
                        m, METRIC_GAUGE, gauge_defs[i].name, gauge_defs[i].help, pool_label, NULL, 0);
        if (m)
                p->stale =
                        metrics_series(metrics_family(m, METRIC_GAUGE, "metallb_k8s_client_config_stale_bool",
                                               "1 if a pool's configuration cannot be used as it is written.",
                                               NULL, NULL, 0),
                                NULL);
        *ret = p;
        return 0;
}

static void on_keeper_closed(void *ctx)
{
        struct poolstatus *p = ctx;
        void (*closed)(void *ctx) = p->closed;
        void *closed_ctx = p->closed_ctx;
        struct tree_node *n;

        while ((n = tree_pop_any(&p->all)))
                record_free(record_of(n));
        series_set(p->stale, 0); /* The next leader reports this metric from now on. */
        free(p);
        closed(closed_ctx);
}

void poolstatus_stop(struct poolstatus *p)
{
        keeper_stop(p->keeper);
}

void poolstatus_close(struct poolstatus *p, void (*closed)(void *ctx), void *ctx)
{
        if (p->closed)
                return;
        p->closed = closed;
        p->closed_ctx = ctx;
        keeper_close(p->keeper, on_keeper_closed, p);
}
