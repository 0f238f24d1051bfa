/* SPDX-License-Identifier: Apache-2.0 */
/* The part of model.h that runs the controller's allocator on the snapshot, to find out which IPs each
 * Service would get. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/diagnose/model.h"

static void fill_subnets(struct model *m)
{
        CLEANUP(freep) struct ip_prefix *v = nullptr;
        size_t n = 0, cap = 0;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                for (size_t k = 0; r && k < r->n_links; k++) {
                        ARRAY_RESERVE(v, cap, n + r->links[k].n_subnets);
                        for (size_t j = 0; j < r->links[k].n_subnets; j++)
                                v[n++] = r->links[k].subnets[j];
                }
        }
        ipam_set_subnets(m->ipam, v, n);
}

static void fill_ipam(struct model *m)
{
        const struct snapshot_list *l = &m->snap->lists[SNAP_POOL];
        const struct snapshot_list *namespaces = &m->snap->lists[SNAP_NAMESPACE];
        const struct pool **pools = arena_calloc(m->arena, l->n + 1, sizeof(const struct pool *));
        size_t n = 0, capacity = 1;
        CLEANUP(freep) struct ip *ips = nullptr;

        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE)
                capacity += node_of(o)->n_addresses;
        ips = xcalloc(capacity, sizeof(*ips));
        for (size_t i = 0; i < l->n; i++)
                pools[i] = pool_of(l->v[i]);
        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE)
                for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                        ips[n++] = node_of(o)->addresses[i];
        ipam_set_pools(m->ipam, pools, l->n, 0);
        ipam_set_namespaces(m->ipam, namespaces->v, namespaces->n);
        ipam_set_nodes(m->ipam, ips, n);
        fill_subnets(m);
}

/* Records why the Service got no IP by repeating the allocation. The allocation fails again, so it does not
 * change the allocator (m->ipam). */
static void record_rejections(struct model *m, struct model_service *s, const struct plan_input *in)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct ipam_rejection_list *rejections = arena_calloc(m->arena, 1, sizeof(*rejections));
        struct request q;

        request_init(&q, a, in->service, in->ns_labels);
        if (q.error != REQUEST_OK)
                return;
        (void)!ipam_allocate(m->ipam, &q, 0, rejections); /* The rejections say why it fails. */
        for (size_t i = 0; i < rejections->n; i++) {
                /* Copy the rejection's strings, because the next change to the allocator may free them. */
                rejections->v[i].pool = bounded_dup(m->arena, rejections->v[i].pool);
                rejections->v[i].other = bounded_dup(m->arena, rejections->v[i].other);
        }
        s->rejections = rejections->n > 0 ? rejections : nullptr;
}

static const char *format_planned_ips(struct model *m, const struct plan *plan)
{
        const char *text = "";

        if (!plan->ingress_differs)
                return nullptr;
        for (size_t i = 0; i < plan->n_ingress; i++)
                text = bounded_printf(m->arena, "%s%s%s", text, i ? " and " : "", plan->ingress[i].ip);
        return text;
}

static int replan(
        struct model *m, struct model_service *s, const struct snapshot *labels, bool needs_rejections)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const struct object *ns = snapshot_find(labels, SNAP_NAMESPACE, "", s->object->meta.ns);
        const struct plan_input in = { .service = s->object, .ns_labels = ns ? &ns->labels : nullptr };
        const struct plan_conf conf = { .lb_class = m->snap->lb_class };
        struct plan plan;

        if (bounded_is_full(m->arena))
                return ERR_TOO_BIG;
        plan_service(&plan, a, m->ipam, &conf, &in, 0);
        s->state = plan.state;
        s->message = "";
        s->rejections = nullptr;
        s->planned_ips = format_planned_ips(m, &plan);
        s->planned_pool = s->planned_ips && plan.pool ? bounded_dup(m->arena, plan.pool) : "";
        if (plan.state == PLAN_UNMANAGED)
                return 0;
        if (plan.condition && plan.state != PLAN_ASSIGNED)
                s->message = bounded_dup(m->arena, plan.condition->message);
        /* There are no rejections to record if the Service has an IP for each of its families. */
        if (plan.state == PLAN_ASSIGNED && (s->object->cluster_ips.n < 2 || plan.n_ingress > 1))
                return 0;
        if (needs_rejections || s->message[0] == '\0')
                record_rejections(m, s, &in);
        return 0;
}

int model_replan(struct model *m, struct model_service *s, const struct snapshot *labels)
{
        return replan(m, s, labels, false);
}

/* Undoes a trial allocation by restoring the Service's real IPs from @allocation. */
static void restore_allocation(
        struct model *m, const struct model_service *s, const struct ipam_assignment *allocation)
{
        CLEANUP(arena_freep) struct arena *a = nullptr;
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", s->object->meta.ns);
        struct ipam_assignment now;
        struct request q;

        if (!ipam_get_assignment(m->ipam, s->key, &now))
                return;
        if (now.n == allocation->n && memcmp(now.ips, allocation->ips, now.n * sizeof(now.ips[0])) == 0)
                return;
        a = arena_new(4096);
        request_init(&q, a, s->object, ns ? &ns->labels : nullptr);
        ipam_claim(m->ipam, &q, allocation->ips, allocation->n, 0, nullptr);
}

static int simulate_service(struct model *m, struct model_service *s)
{
        struct ipam_assignment allocation = {};
        int r;

        /* If the allocator does not know the Service, the allocation stays empty. */
        (void)ipam_get_assignment(m->ipam, s->key, &allocation);
        r = replan(m, s, m->snap, true);
        restore_allocation(m, s, &allocation);
        return r;
}

void model_load_ipam(struct model *m)
{
        const struct ipam_conf none = {};
        const struct plan_conf conf = { .lb_class = m->snap->lb_class, .wall_s = m->snap->now_s };
        const struct snapshot_list *l = &m->snap->lists[SNAP_SERVICE];
        struct plan_input *v = arena_calloc(m->arena, l->n + 1, sizeof(*v));

        if (m->ipam)
                ipam_reset(m->ipam);
        else
                m->ipam = ipam_new(&none);
        fill_ipam(m);
        for (size_t i = 0; i < l->n; i++) {
                const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", l->v[i]->ns);

                v[i] = (struct plan_input){ service_of(l->v[i]), ns ? &ns->labels : nullptr };
        }
        plan_claim_all(m->ipam, &conf, v, l->n, 0);
}

int model_simulate_allocation(struct model *m)
{
        int r = 0;

        if (m->is_simulated)
                return 0;
        if (!m->ipam)
                model_load_ipam(m);
        for (struct model_service *s = m->services; s && r == 0; s = s->hh.next)
                if (!m->only_service || s == m->only_service)
                        r = simulate_service(m, s);
        m->is_simulated = r == 0;
        return r;
}
