/* SPDX-License-Identifier: Apache-2.0 */
/* The part of model.h that runs the controller's allocator on the snapshot, to find out which IPs each
 * Service would get. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <string.h>

#include "common/diagnose/model.h"

static int fill_ipam(struct model *m)
{
        const struct snapshot_list *l = &m->snap->lists[SNAP_POOL];
        const struct snapshot_list *namespaces = &m->snap->lists[SNAP_NAMESPACE];
        const struct pool **pools = arena_calloc(m->arena, l->n + 1, sizeof(const struct pool *));
        size_t n = 0, capacity = 1;
        struct ip *ips;
        int r;

        SNAPSHOT_FOREACH(o, m->snap, SNAP_NODE)
        capacity += node_of(o)->n_addresses;
        ips = arena_calloc(m->arena, capacity, sizeof(*ips));
        if (!arena_ok(m->arena))
                return -ENOMEM;
        for (size_t i = 0; i < l->n; i++)
                pools[i] = pool_of(l->v[i]);
        SNAPSHOT_FOREACH(o, m->snap, SNAP_NODE)
        for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                ips[n++] = node_of(o)->addresses[i];
        r = ipam_set_pools(m->ipam, pools, l->n, 0);
        ipam_set_namespaces(m->ipam, namespaces->v, namespaces->n);
        if (r >= 0)
                r = ipam_set_nodes(m->ipam, ips, n);
        return MIN(r, 0);
}

/* Records why the Service got no IP by repeating the allocation. The allocation fails again, so it does not
 * change the allocator (m->ipam). */
static int record_rejections(struct model *m, struct model_service *s, const struct plan_input *in)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct ipam_rejection_list *rejections = arena_calloc(m->arena, 1, sizeof(*rejections));
        struct request q;
        int r;

        if (!a || !rejections || request_init(&q, a, in->service, in->ns_labels) < 0)
                return -ENOMEM;
        if (q.error != REQUEST_OK)
                return 0;
        r = ipam_allocate(m->ipam, &q, 0, rejections);
        for (size_t i = 0; i < rejections->n; i++) {
                /* Copy the rejection's strings, because the next change to the allocator may free them. */
                rejections->v[i].pool = arena_dup(m->arena, rejections->v[i].pool);
                rejections->v[i].other = arena_dup(m->arena, rejections->v[i].other);
        }
        s->rejections = rejections->n > 0 ? rejections : NULL;
        return r == -ENOMEM || !arena_ok(m->arena) ? -ENOMEM : 0;
}

static const char *format_planned_ips(struct model *m, const struct plan *plan)
{
        const char *text = "";

        if (!plan->ingress_differs)
                return NULL;
        for (size_t i = 0; i < plan->n_ingress; i++)
                text = arena_printf(m->arena, "%s%s%s", text, i ? " and " : "", plan->ingress[i].ip);
        return text;
}

int model_replan(struct model *m, struct model_service *s)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", s->object->meta.ns);
        const struct plan_input in = { .service = s->object, .ns_labels = ns ? &ns->labels : NULL };
        const struct plan_conf conf = { .lb_class = m->snap->lb_class };
        struct plan plan;
        int r = a ? plan_service(&plan, a, m->ipam, &conf, &in, 0) : -ENOMEM;

        if (r < 0)
                return r;
        s->state = plan.state;
        s->message = "";
        s->rejections = NULL;
        s->planned_ips = format_planned_ips(m, &plan);
        if (plan.state == PLAN_UNMANAGED)
                return 0;
        if (plan.condition && plan.state != PLAN_ASSIGNED)
                s->message = arena_dup(m->arena, plan.condition->message);
        /* There are no rejections to record if the Service has an IP for each of its families. */
        if (plan.state == PLAN_ASSIGNED && (s->object->cluster_ips.n < 2 || plan.n_ingress > 1))
                return 0;
        return record_rejections(m, s, &in);
}

/* Undoes a trial allocation by restoring the Service's real IPs from @allocation. */
static int restore_allocation(
        struct model *m, const struct model_service *s, const struct ipam_assignment *allocation)
{
        CLEANUP(arena_freep) struct arena *a = NULL;
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", s->object->meta.ns);
        struct ipam_assignment now;
        struct request q;
        int r;

        if (!ipam_get_assignment(m->ipam, s->key, &now))
                return 0;
        if (now.n == allocation->n && memcmp(now.ips, allocation->ips, now.n * sizeof(now.ips[0])) == 0)
                return 0;
        a = arena_new(4096);
        r = a ? request_init(&q, a, s->object, ns ? &ns->labels : NULL) : -ENOMEM;
        return r < 0 ? r : MIN(ipam_claim(m->ipam, &q, allocation->ips, allocation->n, 0, NULL), 0);
}

static int simulate_service(struct model *m, struct model_service *s)
{
        struct ipam_assignment allocation = { .n = 0 };
        int r;

        /* If the allocator does not know the Service, the allocation stays empty. */
        (void)ipam_get_assignment(m->ipam, s->key, &allocation);
        r = model_replan(m, s);
        return r < 0 ? r : restore_allocation(m, s, &allocation);
}

int model_load_ipam(struct model *m)
{
        const struct ipam_conf none = { .reuse_delay_ms = 0 };
        const struct plan_conf conf = { .lb_class = m->snap->lb_class, .wall_s = m->snap->now_s };
        const struct snapshot_list *l = &m->snap->lists[SNAP_SERVICE];
        struct plan_input *v = arena_calloc(m->arena, l->n + 1, sizeof(*v));
        int r = v ? 0 : -ENOMEM;

        if (r == 0 && m->ipam)
                ipam_reset(m->ipam);
        else if (r == 0)
                r = ipam_new(&m->ipam, &none);
        if (r == 0)
                r = fill_ipam(m);
        if (r < 0)
                return r;
        for (size_t i = 0; i < l->n; i++) {
                const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", l->v[i]->ns);

                v[i] = (struct plan_input){ service_of(l->v[i]), ns ? &ns->labels : NULL };
        }
        return plan_claim_all(m->ipam, &conf, v, l->n, 0);
}

int model_simulate_allocation(struct model *m)
{
        int r = m->ipam ? 0 : model_load_ipam(m);

        if (m->is_simulated)
                return r;
        for (struct model_service *s = m->services; s && r == 0; s = s->hh.next)
                if (s->object && (!m->only_service || s == m->only_service))
                        r = simulate_service(m, s);
        m->is_simulated = r == 0;
        return r;
}
