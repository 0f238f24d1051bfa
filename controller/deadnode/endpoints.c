/* SPDX-License-Identifier: Apache-2.0 */
/* Implements endpoints.h. Each endpoint on the dead node becomes an entry, and the entries of one Pod are then
 * merged. Pure: no I/O, clock or logging. */
#include "controller/deadnode/endpoints.h"

#include <stdlib.h>
#include <string.h>

/* Slices that compare equal hold the endpoints of one Service and address family. */
static int compare_slices(const void *a, const void *b)
{
        const struct endpointslice_pods *x = *(const struct endpointslice_pods *const *)a,
                                        *y = *(const struct endpointslice_pods *const *)b;
        int cmp = strcmp(x->meta.ns, y->meta.ns);

        cmp = cmp != 0 ? cmp : strcmp(x->service, y->service);
        return cmp != 0 ? cmp : strcmp(x->address_type, y->address_type);
}

static int compare_pods(const void *a, const void *b)
{
        const struct dead_pod *x = a, *y = b;
        int cmp = strcmp(x->ns, y->ns);

        cmp = cmp != 0 ? cmp : strcmp(x->name, y->name);
        return cmp != 0 ? cmp : strcmp(x->uid, y->uid);
}

/* With the policy Local, no other node forwards to the Pod. With publishNotReadyAddresses, the mark has no
 * effect. */
static bool benefits(const struct service *s, const char *lb_class)
{
        return s && s->is_load_balancer && service_class_matches(s, lb_class) && s->n_ingress > 0 &&
                !s->local_policy && !s->publish_not_ready;
}

/* Appends the dead node's Pods in @slices, which belong to one Service and address family. */
static void add_pods(struct dead_pod_list *l, const struct dead_endpoints_input *in,
        const struct endpointslice_pods *const *slices, size_t n)
{
        const char *ns = slices[0]->meta.ns;
        bool is_wanted = benefits(in->find_service(in->ctx, ns, slices[0]->service), in->lb_class);
        bool has_survivor = false;
        size_t first = l->n;

        for (size_t i = 0; i < n; i++)
                for (size_t k = 0; k < slices[i]->n_ready; k++) {
                        const struct endpointslice_pod *p = &slices[i]->ready[k];

                        if (strcmp(p->node, in->node) != 0)
                                has_survivor = has_survivor || !in->is_silent(in->ctx, p->node);
                        else if (p->name[0] != '\0' && p->uid[0] != '\0')
                                l->v[l->n++] = (struct dead_pod){ ns, p->name, p->uid, is_wanted, false };
                }
        for (size_t i = first; i < l->n; i++)
                l->v[i].is_needed = !has_survivor;
}

void dead_endpoints_select(struct dead_pod_list *ret, struct arena *a, const struct dead_endpoints_input *in)
{
        struct dead_pod_list all = {};
        size_t capacity = 1;

        for (size_t i = 0; i < in->n_slices; i++)
                for (size_t k = 0; k < in->slices[i]->n_ready; k++)
                        capacity += strcmp(in->slices[i]->ready[k].node, in->node) == 0;
        all.v = arena_calloc(a, capacity, sizeof(*all.v));
        if (in->n_slices > 1)
                qsort(in->slices, in->n_slices, sizeof(const struct endpointslice_pods *), compare_slices);
        for (size_t i = 0, end = 0; i < in->n_slices; i = end) {
                while (end < in->n_slices && compare_slices(&in->slices[i], &in->slices[end]) == 0)
                        end++;
                add_pods(&all, in, &in->slices[i], end - i);
        }
        qsort(all.v, all.n, sizeof(*all.v), compare_pods);
        *ret = (struct dead_pod_list){ .v = all.v };
        for (size_t i = 0; i < all.n;) {
                struct dead_pod pod = all.v[i];

                for (; i < all.n && compare_pods(&pod, &all.v[i]) == 0; i++) {
                        pod.is_wanted |= all.v[i].is_wanted;
                        pod.is_needed |= all.v[i].is_needed;
                }
                ret->n_spared += pod.is_wanted && pod.is_needed;
                if (pod.is_wanted && !pod.is_needed)
                        ret->v[ret->n++] = (struct dead_pod){ .ns = arena_dup(a, pod.ns),
                                .name = arena_dup(a, pod.name),
                                .uid = arena_dup(a, pod.uid) };
        }
}
