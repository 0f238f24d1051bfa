/* SPDX-License-Identifier: Apache-2.0 */
/* Implements view.h: applies updates, runs the pending work and answers queries. Pure: no I/O, clock or
 * logging.
 *
 * l2view_run() works in three steps, each with its own list of marked items:
 *   1. Services: determine which addresses each Service claims (claims.c).
 *   2. VIPs: elect the node that announces each VIP (elect.c).
 *   3. Services again: report each Service's changes to the caller (report.c).
 *
 * A change to any node, pool or L2Advertisement marks all VIPs. The lists are intrusive, so marking never
 * allocates. A step that runs out of memory leaves its item on the list. */
#include "speaker/layer2/view/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

/* Size limit of a key: a namespace plus a name. The API server allows 63 and 253 characters. */
#define KEY_MAX 1024

/* ---- setup and teardown ---- */

int l2view_new(struct l2view **ret, const struct l2view_conf *conf)
{
        CLEANUP(l2view_freep) struct l2view *v = xcalloc(1, sizeof(*v));
        int r;

        if (!v)
                return -ENOMEM;
        TAILQ_INIT(&v->vips);
        TAILQ_INIT(&v->grace_queue);
        v->grace_ms = conf->grace_ms;
        v->use_candidate_lists = conf->use_candidate_lists;
        v->probe_new_vips = conf->probe_new_vips;
        v->reachability = conf->reachability;
        v->reachability_ctx = conf->reachability_ctx;
        v->lb_class = xstrdup(conf->lb_class);
        v->node = xstrdup(conf->node);
        if (!v->lb_class || !v->node)
                return -ENOMEM;
        r = elect_new(&v->elect);
        if (r < 0)
                return r;
        r = cluster_new(&v->cluster, conf->node, conf->ignore_exclude, conf->grace_ms, conf->members);
        if (r < 0)
                return r;

        *ret = TAKE(v);
        return 0;
}

static void release_ref(struct l2view_service *s, struct l2view_endpointslice_ref *ref)
{
        if (ref == &s->embedded_ref)
                ref->o = NULL;
        else
                free(ref);
}

static void service_free(struct l2view *v, struct l2view_service *s)
{
        tree_remove(&v->services, &s->node);
        for (struct l2view_endpointslice_ref *ref = s->endpointslices, *next; ref; ref = next) {
                next = ref->next;
                release_ref(s, ref);
        }
        l2view_free_claims(v, s->claims);
        l2view_free_claims(v, s->dropped);
        l2view_count_reason(v, &s->counted, L2VIEW_UNCOUNTED);
        free(s);
}

struct l2view *l2view_free(struct l2view *v)
{
        if (!v)
                return NULL;
        while (v->services.root)
                service_free(v, container_of(v->services.root, struct l2view_service, node));
        while (v->n_sorted > 0)
                l2view_free_vip(v, v->sorted[v->n_sorted - 1]);
        l2view_free_draining(v);
        cluster_free(v->cluster);
        elect_free(v->elect);
        spread_groups_fini(&v->spread_groups);
        link_health_fini(&v->link_health);
        candidate_list_table_fini(&v->candidate_lists);
        free(v->ips.p);
        free(v->ranks.p);
        free(v->claims.p);
        free(v->l2advs.p);
        free(v->local.p);
        free(v->names.p);
        free(v->addresses.p);
        free(v->order.p);
        free(v->changed.p);
        free(v->sorted);
        free(v->lb_class);
        free(v->node);
        free(v);
        return NULL;
}

/* ---- updates ---- */

/* True if @ns and @name together fit in a key of KEY_MAX bytes. The API server rejects names that do not
 * fit; the view would ignore an object with such a name. */
static bool key_fits(const char *ns, const char *name)
{
        return strlen(ns) + strlen(name) + 2 <= KEY_MAX;
}

static int compare_key(const void *key, struct tree_node *node)
{
        const struct l2view_service *s = container_of(node, struct l2view_service, node);
        const char *const *names = key; /* The namespace, then the name. */
        int order = strcmp(names[0], s->key);

        return order != 0 ? order : strcmp(names[1], l2view_service_name(s));
}

static int compare_services(struct tree_node *a, struct tree_node *b)
{
        const struct l2view_service *s = container_of(a, struct l2view_service, node);

        return compare_key((const char *[]){ s->key, l2view_service_name(s) }, b);
}

/* Returns the entry for a Service, and creates a missing entry if @create is set. Returns NULL if there is no
 * entry or allocation fails. */
static struct l2view_service *get_service(struct l2view *v, const char *ns, const char *name, bool create)
{
        struct tree_node *node = tree_find(&v->services, (const char *[]){ ns, name }, compare_key);
        size_t ns_size = strlen(ns) + 1, name_size = strlen(name) + 1;
        struct l2view_service *s;

        if (node || !create)
                return node ? container_of(node, struct l2view_service, node) : NULL;
        s = xcalloc(1, sizeof(*s) + ns_size + name_size);
        if (!s)
                return NULL;
        memcpy(s->key, ns, ns_size);
        memcpy(s->key + ns_size, name, name_size);
        s->counted = s->reported_reason = L2VIEW_UNCOUNTED;
        (void)tree_insert(&v->services, &s->node, compare_services); /* The key is not in the tree. */
        return s;
}

/* Marks the VIPs that may have the member's key, which are those of the Services that claim the key. */
static void mark_member(void *ctx, const struct spread_member *m)
{
        struct l2view *v = ctx;
        struct l2view_vip *vip = l2view_find_vip(v, &m->key);

        for (const struct l2view_claim *c = vip ? vip->claims : NULL; c; c = c->next_in_vip)
                for (const struct l2view_claim *own = c->s->claims; own; own = own->next)
                        l2view_mark_vip(v, own->vip);
}

static void mark_spread_dependents(struct l2view *v, const struct service *old, const struct service *now)
{
        spread_groups_each_dependent(&v->spread_groups, old, mark_member, v);
        spread_groups_each_dependent(&v->spread_groups, now, mark_member, v);
}

int l2view_update_service(struct l2view *v, const struct object *old, const struct object *now)
{
        const struct object *any = now ? now : old;
        struct l2view_service *s;
        int r;

        if (!key_fits(any->ns, any->name))
                return 0;
        s = get_service(v, any->ns, any->name, now != NULL);
        if (!s)
                return now ? -ENOMEM : 0;
        /* Another Service may represent a member after the update, so both states have their dependents. */
        mark_spread_dependents(v, s->o, service_of(now));
        r = spread_groups_update(&v->spread_groups, s->o, service_of(now), v->lb_class);
        mark_spread_dependents(v, s->o, service_of(now));
        s->o = service_of(now);
        l2view_mark_service(v, s);
        return r;
}

static struct l2view_endpointslice_ref **find_endpointslice_ref(
        struct l2view_service *s, const struct object *o)
{
        struct l2view_endpointslice_ref **at = &s->endpointslices;

        while (*at && &(*at)->o->meta != o)
                at = &(*at)->next;
        return at;
}

static bool endpointslice_is_relevant(const struct object *o)
{
        return o && endpointslice_of(o)->service[0] != '\0' && key_fits(o->ns, endpointslice_of(o)->service);
}

int l2view_update_endpointslice(struct l2view *v, const struct object *old, const struct object *now)
{
        bool wanted = endpointslice_is_relevant(now);
        struct l2view_service *from = endpointslice_is_relevant(old)
                ? get_service(v, old->ns, endpointslice_of(old)->service, false)
                : NULL;
        struct l2view_service *to =
                wanted ? get_service(v, now->ns, endpointslice_of(now)->service, true) : NULL;
        struct l2view_endpointslice_ref **at = from ? find_endpointslice_ref(from, old) : NULL;
        struct l2view_endpointslice_ref *ref = at ? *at : NULL;

        if (ref)
                *at = ref->next;
        if (from)
                l2view_mark_service(v, from);
        if (ref && (!to || ref == &from->embedded_ref))
                release_ref(from, TAKE(ref));
        if (!to)
                return wanted ? -ENOMEM : 0;
        if (!ref)
                ref = to->embedded_ref.o ? xmalloc(sizeof(*ref)) : &to->embedded_ref;
        l2view_mark_service(v, to);
        if (!ref)
                return -ENOMEM;
        *ref = (struct l2view_endpointslice_ref){ .next = to->endpointslices, .o = endpointslice_of(now) };
        to->endpointslices = ref;
        return 0;
}

int l2view_update_pool(struct l2view *v, const struct object *old, const struct object *now, uint64_t now_ms)
{
        return cluster_update_pool(v->cluster, old, now, now_ms);
}

int l2view_update_l2adv(struct l2view *v, const struct object *old, const struct object *now, uint64_t now_ms)
{
        return cluster_update_l2adv(v->cluster, old, now, now_ms);
}

int l2view_update_node(struct l2view *v, const struct object *old, const struct object *now, uint64_t now_ms)
{
        bool draining;

        if (!now)
                return cluster_update_node(v->cluster, old, now, now_ms);
        /* The election does not read these fields, so a change of them must not rebuild the cluster tables. */
        draining = node_of(now)->unschedulable || node_of(now)->unready;
        if (strcmp(now->name, v->node) == 0) {
                v->own_node_changed |= draining != v->own_node_draining;
                v->own_node_draining = draining;
        }
        if (l2view_set_draining(v, now->name, draining) < 0)
                return -ENOMEM;
        return cluster_update_node(v->cluster, old, now, now_ms);
}

void l2view_members_changed(struct l2view *v)
{
        cluster_members_changed(v->cluster);
}

void l2view_use_spread_groups(struct l2view *v, bool use)
{
        if (use != v->use_spread_groups && v->spread_groups.by_key.n > 0)
                l2view_members_changed(v);
        v->use_spread_groups = use;
}

/* After a change of link state, marks for reporting the Services of all VIPs for which this node is elected
 * or answers. */
static void mark_local_vips_for_report(struct l2view *v)
{
        for (struct l2view_vip *vip = TAILQ_FIRST(&v->vips); vip; vip = TAILQ_NEXT(vip, link))
                for (struct l2view_claim *c = vip->claims; c && (vip->elected || vip->active);
                        c = c->next_in_vip)
                        l2view_mark_report(v, c->s);
}

int l2view_update_links(struct l2view *v, const struct link_state_iface *links, size_t n, uint64_t now_ms)
{
        int r = link_health_set(&v->link_health, links, n, now_ms);

        mark_local_vips_for_report(v);
        return r;
}

static void set_active(struct l2view *v, struct l2view_vip *vip, bool active)
{
        vip->active = active;
        if (!vip->claims) /* No Service claims the VIP, so step 2 frees its entry unless it is active. */
                l2view_mark_vip(v, vip);
        for (struct l2view_claim *c = vip->claims; c; c = c->next_in_vip)
                l2view_mark_report(v, c->s);
}

int l2view_set_active(struct l2view *v, const struct ip *ip)
{
        struct l2view_vip *vip = l2view_get_vip(v, ip);

        if (!vip)
                return -ENOMEM;
        l2view_clear_owner(v, vip);
        set_active(v, vip, true);
        return 0;
}

void l2view_set_inactive(struct l2view *v, const struct ip *ip, const char *new_owner, bool foreign)
{
        struct l2view_vip *vip = l2view_find_vip(v, ip);

        if (!vip)
                return;
        l2view_clear_owner(v, vip);
        if (new_owner && ifset_get(&vip->owner_name, &v->owner_names, &new_owner, 1) < 0)
                /* If allocation failed, reports lack the owner's name but are otherwise complete. */
                vip->owner_name = NULL;
        vip->foreign_owner = foreign;
        set_active(v, vip, false);
}

/* ---- running the three steps ---- */

/* Marks for re-evaluation the Services whose endpoint grace period has expired. */
static void expire_grace_periods(struct l2view *v, uint64_t now_ms)
{
        struct l2view_service *s;

        while ((s = TAILQ_FIRST(&v->grace_queue)) != NULL && s->grace_until_ms <= now_ms) {
                assert(s->in_grace);
                TAILQ_REMOVE(&v->grace_queue, s, grace_link);
                s->in_grace = false;
                l2view_mark_service(v, s);
        }
}

static int run_services(struct l2view *v, uint64_t now_ms)
{
        for (struct l2view_service *s; (s = v->dirty) != NULL;) {
                if (l2view_refresh_service(v, s, now_ms) < 0)
                        return -ENOMEM;
                v->dirty = s->next_dirty;
                s->dirty = false;
        }
        return 0;
}

static int run_vips(struct l2view *v, size_t budget)
{
        size_t cost = cluster_tables(v->cluster)->n_nodes + 1, spent = 0;

        for (struct l2view_vip *vip; (vip = v->dirty_vips) != NULL;) {
                int n_extra;

                if (spent >= budget)
                        return 1;
                n_extra = vip->claims ? l2view_elect_vip(v, vip) : 0;
                if (n_extra < 0)
                        return -ENOMEM;
                spent += cost * (1 + (size_t)n_extra);
                assert(v->dirty_vips == vip); /* An election adds no VIP to the list of step 2. */
                v->dirty_vips = vip->next_dirty;
                vip->dirty = false;
                /* Keep a VIP that this node answers for, so that the next Service to claim it is reported as
                 * announced. */
                if (!vip->claims && vip->active)
                        l2view_clear_vip(v, vip);
                else if (!vip->claims)
                        l2view_free_vip(v, vip);
        }
        return 0;
}

/* True if nothing refers to the entry any longer and the entry is on no work list. */
static bool service_is_unused(const struct l2view_service *s)
{
        return !s->o && !s->endpointslices && !s->claims && !s->dropped && !s->dirty && !s->needs_report &&
                !s->in_grace;
}

static bool awaits_election(const struct l2view_service *s)
{
        for (const struct l2view_claim *c = s->claims; c; c = c->next)
                if (c->vip->dirty)
                        return true;
        return false;
}

static int run_reports(
        struct l2view *v, void (*on_change)(void *ctx, const struct l2view_change *c), void *ctx)
{
        struct l2view_service *waiting = NULL, *s;
        int r = 0;

        while (r == 0 && (s = v->report) != NULL) {
                if (awaits_election(s)) {
                        v->report = s->next_report;
                        s->next_report = waiting;
                        waiting = s;
                        continue;
                }
                r = l2view_report_service(v, s, on_change, ctx);
                if (r < 0)
                        break;
                assert(v->report == s); /* on_change must not update the view. */
                v->report = s->next_report;
                s->needs_report = false;
                if (service_is_unused(s))
                        service_free(v, s);
        }
        while ((s = waiting) != NULL) {
                waiting = s->next_report;
                s->next_report = v->report;
                v->report = s;
        }
        return r;
}

static void update_node_eligibility(struct l2view *v)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        bool ineligible = v->use_candidate_lists &&
                (t->self_index == SIZE_MAX ||
                        elect_node_eligibility(&t->nodes[t->self_index]) != ELECT_ELIGIBLE);

        v->desired_changed |= ineligible != v->node_ineligible;
        v->node_ineligible = ineligible;
}

static void update_node_draining(struct l2view *v)
{
        bool draining = v->own_node_draining && cluster_tables(v->cluster)->self_index != SIZE_MAX;

        v->desired_changed |= draining != v->node_draining;
        v->node_draining = draining;
        v->own_node_changed = false;
}

int l2view_run(struct l2view *v, uint64_t now_ms, size_t budget,
        void (*on_change)(void *ctx, const struct l2view_change *c), void *ctx)
{
        int more, r;

        cluster_expire(v->cluster, now_ms);
        expire_grace_periods(v, now_ms);
        if (link_health_tick(&v->link_health, now_ms))
                mark_local_vips_for_report(v);
        if (cluster_is_changed(v->cluster)) {
                r = cluster_build(v->cluster);
                if (r < 0)
                        return r;
                update_node_eligibility(v);
                l2view_prune_draining(v);
                for (struct l2view_vip *vip = TAILQ_FIRST(&v->vips); vip; vip = TAILQ_NEXT(vip, link))
                        l2view_mark_vip(v, vip);
        }
        update_node_draining(v);
        r = run_services(v, now_ms);
        if (r < 0)
                return r;
        more = run_vips(v, budget);
        if (more < 0)
                return more;
        r = run_reports(v, on_change, ctx);
        return r < 0 ? r : more;
}

bool l2view_is_dirty(const struct l2view *v)
{
        return v->dirty || v->dirty_vips || v->report || v->own_node_changed ||
                cluster_is_changed(v->cluster);
}

uint64_t l2view_deadline(const struct l2view *v)
{
        uint64_t due = MIN(cluster_deadline(v->cluster), link_health_deadline(&v->link_health));

        return TAILQ_EMPTY(&v->grace_queue) ? due : MIN(due, TAILQ_FIRST(&v->grace_queue)->grace_until_ms);
}

/* ---- queries ---- */

size_t l2view_inactive_vips(const struct l2view *v, struct ip *ips, size_t max)
{
        size_t n = 0;

        for (const struct l2view_vip *vip = TAILQ_FIRST(&v->vips); vip && n < max;
                vip = TAILQ_NEXT(vip, link))
                if (vip->claims && !vip->active && vip->ip.family == IP_V4)
                        ips[n++] = vip->ip;
        return n;
}

void l2view_each_service_of(struct l2view *v, const struct ip *ip,
        void (*fn)(void *ctx, const struct l2view_service_ref *service), void *ctx)
{
        struct l2view_vip *vip = l2view_find_vip(v, ip);

        for (const struct l2view_claim *c = vip ? vip->claims : NULL; c; c = c->next_in_vip)
                if (c->s->o)
                        fn(ctx,
                                &(struct l2view_service_ref){
                                        c->s->key, l2view_service_name(c->s), c->s->o->meta.uid });
}

void l2view_each_active_vip(
        const struct l2view *v, void (*fn)(void *ctx, const struct l2view_active_vip *active), void *ctx)
{
        for (size_t i = 0; i < v->n_sorted; i++) {
                const struct l2view_vip *vip = v->sorted[i];
                struct l2view_active_vip active = { .ip = vip->ip };

                if (!vip->active)
                        continue;
                active.interfaces = ifset_names(vip->interfaces);
                active.n_interfaces = ifset_count(vip->interfaces);
                for (const struct l2view_claim *c = vip->claims; c; c = c->next_in_vip) {
                        active.ns = c->s->key;
                        active.name = l2view_service_name(c->s);
                        if (c->reason == ELECT_ANNOUNCED ||
                                (v->use_candidate_lists && c->reason == ELECT_NOT_OWNER))
                                fn(ctx, &active);
                }
        }
}

bool l2view_is_announced(struct l2view *v, const char *ns, const char *name, const struct ip *ip)
{
        struct l2view_service *s = key_fits(ns, name) ? get_service(v, ns, name, false) : NULL;

        for (const struct l2view_claim *c = s ? s->claims : NULL; c; c = c->next)
                if (ip_equal(&c->ip, ip))
                        return c->state == L2VIEW_ANNOUNCED;
        return false;
}

void l2view_count(const struct l2view *v, struct l2view_counts *ret)
{
        *ret = v->counts;
        ret->services = v->services.n;
        ret->nodes = cluster_tables(v->cluster)->n_nodes;
        ret->addresses = v->n_sorted;
        ret->own_nodes = cluster_tables(v->cluster)->self_index != SIZE_MAX;
}
