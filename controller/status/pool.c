/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pool.h. One entry per pool holds the pool's gauges and its last logged error; cr_sync schedules
 * the status writes. */
#include "controller/status/pool.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/tree.h"
#include "common/diagnose/pool_namespaces.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "controller/status/cr_sync.h"
#include "controller/status/patch.h"

enum pool_gauge { TOTAL, TOTAL4, TOTAL6, USED, USED4, USED6, SERVICES, RESERVED, AWAITED, N_GAUGES };

struct pool_status_entry {
        struct tree_node node;
        struct pool_status *p;
        LIST_ENTRY(pool_status_entry) awaited_link;
        bool is_awaited; /* A Service waits for a free address of the pool. */
        bool invalid;
        bool has_selectors; /* The pool is restricted to certain namespaces or Services. */
        char *logged_error; /* The error last logged; nullptr if the pool is valid. */
        struct series *gauges[N_GAUGES];
        char name[];
};

struct pool_status {
        struct pool_status_conf conf;
        struct cr_sync *sync;
        struct tree entries; /* Ordered by pool name. */
        struct metrics_family *families[N_GAUGES];
        struct series *stale; /* The config_stale gauge: 1 while any pool is invalid. */
        LIST_HEAD(, pool_status_entry) awaited;
        size_t n_invalid;
        uint64_t version; /* For ipam_each_changed_pool(). */
        /* on_errors_changed() is due. The first update calls it even if there are no pools. */
        bool errors_changed;
        struct closer closer;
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
        [RESERVED] = { "metallb_allocator_addresses_withheld",
                "Number of IP addresses that cannot be assigned (node IPs, reserved IPs and IPs in cool-down), per pool." },
        [AWAITED] = { "metallb_allocator_services_waiting_bool",
                "1 while a Service waits because the pool has no free IP address of its family." },
};

static struct pool_status_entry *entry_of(struct tree_node *n)
{
        return container_of(n, struct pool_status_entry, node);
}

static int compare_name(const void *name, struct tree_node *n)
{
        return strcmp(name, entry_of(n)->name);
}

static int compare_entries(struct tree_node *a, struct tree_node *b)
{
        return compare_name(entry_of(a)->name, b);
}

static struct pool_status_entry *entry_find(const struct pool_status *p, const char *name)
{
        struct tree_node *n = tree_find(&p->entries, name, compare_name);

        return n ? entry_of(n) : nullptr;
}

static const struct object *find_cached(void *ctx, const char *name)
{
        const struct pool_status *p = ctx;

        return informer_get(p->conf.pools, p->conf.ns, name);
}

/* ---- desired status and metrics ---- */

static const char *reason_of(const struct ipam_pool_info *info)
{
        return info->overlaps_with ? "Overlap" : "InvalidSpec";
}

static const struct object *find_namespace(const void *informer, const char *name)
{
        return informer_get(informer, "", name);
}

static int each_namespace(const void *informer, int (*fn)(void *arg, const struct object *o), void *arg)
{
        return informer_each(informer, fn, arg);
}

/* Adds to @result the pool's namespaces that do not exist and its selectors that currently match nothing. */
static void add_unmatched_selectors(
        struct diagnose_l2adv_result *result, const struct pool_status *p, const struct pool *pool)
{
        const struct pool_namespaces_source source = { p->conf.namespaces, find_namespace, each_namespace };
        CLEANUP(pool_namespaces_unmatched_fini)
        struct pool_namespaces_unmatched u = pool_namespaces_find_unmatched(pool, &source);
        const bool selects_no_service = pool->service_selectors.n > 0 &&
                !l2adv_status_any_service_matches(p->conf.l2adv_status, &pool->service_selectors);

        diagnose_l2adv_add_unmatched(
                result, &(struct diagnose_l2adv_unmatched){ u.names, u.selectors, selects_no_service });
}

/* Implements cr_sync_conf.build_patch for an IPAddressPool. */
static bool build_patch(void *ctx, const struct object *o, bool extended, struct buf *body)
{
        struct pool_status *p = ctx;
        const struct pool *pool = pool_of(o);
        struct patch_condition conditions[2];
        struct patch_pool_status desired = {
                .extended = extended, .conditions = conditions, .n_conditions = 1
        };
        struct diagnose_l2adv_result advertised, valid = { .ok = true, .reason = "Valid" };
        struct pool_status_entry *entry = entry_find(p, o->name);
        struct ipam_pool_info info;
        uv_timeval64_t wall = {};

        if (!ipam_pool_get(p->conf.ipam, o->name, &info))
                return false;
        desired.counts = info.counts;
        if (entry)
                entry->has_selectors =
                        pool->namespaces.n + pool->ns_selectors.n + pool->service_selectors.n > 0;
        if (!info.error)
                add_unmatched_selectors(&valid, p, pool);
        conditions[0] = (struct patch_condition){ PATCH_CONDITION_VALID, !info.error,
                info.error ? reason_of(&info) : valid.reason, info.error ? info.error : valid.message };
        if (l2adv_status_evaluate_pool(p->conf.l2adv_status, pool, &advertised))
                conditions[desired.n_conditions++] = (struct patch_condition){ PATCH_CONDITION_ADVERTISED,
                        advertised.ok, advertised.reason, advertised.message };
        if (!patch_pool_status_differs(pool, &desired))
                return false;
        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        patch_pool(body, pool, &desired, wall.tv_sec);
        return true;
}

static void on_batch_done(void *ctx)
{
        l2adv_status_end_batch(((struct pool_status *)ctx)->conf.l2adv_status);
}

/* Returns the pool size without reserved addresses. MetalLB's alerts consider a pool exhausted when the
 * number in use reaches this value. Very large counts are clamped, so the value is assigned plus available,
 * not capacity minus reserved. An invalid pool assigns nothing, so it has no usable address. */
static int64_t usable_total(const struct ipam_pool_info *info, int family)
{
        const struct ipam_counts *c = &info->counts;

        if (info->error)
                return 0;
        return c->reserved[family] > 0 ? MIN(c->capacity[family], c->assigned[family] + c->available[family])
                                       : c->capacity[family];
}

static void set_gauges(struct pool_status_entry *entry, const struct ipam_pool_info *info)
{
        const struct ipam_counts *c = &info->counts;
        const int64_t total4 = usable_total(info, 0), total6 = usable_total(info, 1);
        const int64_t v[N_GAUGES] = { [TOTAL] = total4 + total6,
                [TOTAL4] = total4,
                [TOTAL6] = total6,
                [USED] = c->assigned[0] + c->assigned[1],
                [USED4] = c->assigned[0],
                [USED6] = c->assigned[1],
                [SERVICES] = (int64_t)info->n_services,
                [RESERVED] = c->reserved[0] + c->reserved[1],
                [AWAITED] = entry->is_awaited };

        for (size_t i = 0; i < N_GAUGES; i++)
                series_set(entry->gauges[i], (double)v[i]);
}

static void mark_awaited(void *ctx, const char *name)
{
        struct pool_status *p = ctx;
        struct pool_status_entry *entry = entry_find(p, name);

        assert(entry);
        if (entry->is_awaited)
                return;
        entry->is_awaited = true;
        LIST_INSERT_HEAD(&p->awaited, entry, awaited_link);
        series_set(entry->gauges[AWAITED], 1);
}

static void clear_awaited(struct pool_status *p)
{
        struct pool_status_entry *entry;

        LIST_FOREACH (entry, &p->awaited, awaited_link) {
                entry->is_awaited = false;
                series_set(entry->gauges[AWAITED], 0);
        }
        LIST_INIT(&p->awaited);
}

/* Logs a pool's error once and records an event. The event is skipped if the pool's condition already shows
 * the error, as it does after a controller restart. */
static void report_error(struct pool_status_entry *entry, const struct ipam_pool_info *info)
{
        const struct event_object pool_ref = { "metallb.io/v1beta1", "IPAddressPool", entry->p->conf.ns,
                entry->name, "" };
        const struct object *o = find_cached(entry->p, entry->name);
        const struct condition *c =
                o ? condition_get(&pool_of(o)->conditions, PATCH_CONDITION_VALID) : nullptr;
        struct event_object involved = pool_ref;

        if (!info->error) {
                if (entry->logged_error)
                        log_info("the pool is valid again", F_STR("pool", entry->name));
                free(entry->logged_error);
                entry->logged_error = nullptr;
                return;
        }
        if (entry->logged_error && strcmp(entry->logged_error, info->error) == 0)
                return;
        free(entry->logged_error);
        entry->logged_error = xstrdup(info->error);
        log_error(
                "failed to parse the configuration of a pool; no new IPs are assigned from it until it is corrected",
                F_STR("pool", entry->name), F_STR("error", info->error));
        if (!o || (c && strcmp(c->message, info->error) == 0))
                return;
        involved.uid = o->uid;
        events_record(entry->p->conf.events, &involved, EVENT_WARNING, reason_of(info), "%s", info->error);
}

/* ---- updates and lifecycle ---- */

static struct pool_status_entry *entry_new(struct pool_status *p, const char *name)
{
        size_t n = strlen(name) + 1;
        struct pool_status_entry *entry = xcalloc(1, sizeof(*entry) + n);

        memcpy(entry->name, name, n);
        entry->p = p;
        for (size_t i = 0; i < N_GAUGES; i++)
                entry->gauges[i] = metrics_with(p->families[i], name);
        /* Cannot fail: the name is not in the tree. */
        (void)tree_insert(&p->entries, &entry->node, compare_entries);
        return entry;
}

static void entry_free(struct pool_status_entry *entry)
{
        for (size_t i = 0; i < N_GAUGES; i++)
                metrics_drop(entry->p->families[i], entry->name);
        free(entry->logged_error);
        free(entry);
}

static void update_entry(void *ctx, const struct ipam_pool_info *info)
{
        struct pool_status *p = ctx;
        struct pool_status_entry *known = entry_find(p, info->name),
                                 *entry = known ? known : entry_new(p, info->name);

        p->errors_changed |= !known || entry->invalid || info->error;
        p->n_invalid -= entry->invalid;
        entry->invalid = info->error != nullptr;
        p->n_invalid += entry->invalid;
        set_gauges(entry, info);
        report_error(entry, info);
        cr_sync_enqueue(p->sync, entry->name, true);
}

static void remove_deleted(struct pool_status *p)
{
        struct ipam_pool_info info;

        for (struct tree_node *at = tree_first(&p->entries), *next; p->entries.n > ipam_n_pools(p->conf.ipam);
                at = next) {
                next = tree_next(at);
                if (ipam_pool_get(p->conf.ipam, entry_of(at)->name, &info))
                        continue;
                p->errors_changed |= entry_of(at)->invalid;
                p->n_invalid -= entry_of(at)->invalid;
                tree_remove(&p->entries, at);
                entry_free(entry_of(at));
        }
}

void pool_status_update(struct pool_status *p)
{
        clear_awaited(p); /* A pool does not count as changed when a Service starts or stops waiting. */
        p->version = ipam_each_changed_pool(p->conf.ipam, p->version, update_entry, p);
        remove_deleted(p);
        ipam_each_awaited_pool(p->conf.ipam, mark_awaited, p);
        series_set(p->stale, p->n_invalid > 0);
        if (!p->errors_changed)
                return;
        p->errors_changed = false;
        p->conf.on_errors_changed(p->conf.ctx);
}

void pool_status_enqueue(struct pool_status *p, const char *name, bool desired_changed)
{
        cr_sync_enqueue(p->sync, name, desired_changed);
}

void pool_status_enqueue_with_selectors(struct pool_status *p)
{
        TREE_FOREACH (n, &p->entries)
                if (entry_of(n)->has_selectors)
                        cr_sync_enqueue(p->sync, entry_of(n)->name, true);
}

void pool_status_enqueue_all(struct pool_status *p)
{
        TREE_FOREACH (n, &p->entries)
                cr_sync_enqueue(p->sync, entry_of(n)->name, true);
}

size_t pool_status_format_errors(const struct pool_status *p, struct buf *out)
{
        size_t n = ipam_n_pools(p->conf.ipam), n_invalid = 0;
        struct ipam_pool_info info;

        for (size_t i = 0; i < n && ipam_pool_at(p->conf.ipam, i, &info); i++) {
                if (!info.error)
                        continue;
                buf_addf(out, "%spool \"%s\": %s", n_invalid++ > 0 ? "\n" : "", info.name, info.error);
        }
        return n_invalid;
}

static void destroy(void *object)
{
        struct pool_status *p = object;
        struct tree_node *n;

        while ((n = tree_pop_any(&p->entries)))
                entry_free(entry_of(n));
        series_set(p->stale, 0); /* The next leader reports this metric from now on. */
        free(p);
}

static void register_metrics(struct pool_status *p, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_k8s_client_config_stale_bool",
                        "1 if the configuration of any pool is invalid.", .series = &p->stale },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
        for (size_t i = 0; i < N_GAUGES; i++) {
                const struct metric_def def = { METRIC_GAUGE, gauge_defs[i].name, gauge_defs[i].help,
                        .labels = { "pool" }, .family = &p->families[i] };

                metrics_register(reg, &def, 1);
        }
}

struct pool_status *pool_status_new(const struct pool_status_conf *conf)
{
        struct pool_status *p = xcalloc(1, sizeof(*p));
        const struct cr_sync_conf sync_conf = { .kube = conf->kube,
                .writer = conf->writer,
                .ns = conf->ns,
                .resource = "ipaddresspools",
                .kind = "IPAddressPool",
                .events = conf->events,
                .find = find_cached,
                .build_patch = build_patch,
                .on_batch_done = on_batch_done,
                .ctx = p };

        p->sync = cr_sync_new(&sync_conf);
        p->conf = *conf;
        p->errors_changed = true;
        closer_init(&p->closer, destroy, p);
        register_metrics(p, kube_metrics(conf->kube));
        return p;
}

void pool_status_stop(struct pool_status *p)
{
        cr_sync_stop(p->sync);
}

void pool_status_close(struct pool_status *p, void (*closed)(void *ctx), void *ctx)
{
        if (closer_begin(&p->closer, closed, ctx)) /* The child drops the owner's reference. */
                cr_sync_close(p->sync, closer_unref, &p->closer);
}
