/* SPDX-License-Identifier: Apache-2.0 */
/* Implements why_endpoints.h. Pure: no I/O, clock or logging. */
#include "cli/commands/why_endpoints.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"

struct why_endpoint_counts {
        size_t ready, usable, not_usable;
};

static int by_node(const void *a, const void *b)
{
        const struct endpointslice_node *x = a, *y = b;

        return strcmp(x->node, y->node);
}

static void add_node(struct buf *text, const char *node, const struct why_endpoint_counts *c)
{
        buf_addf(text, "%s%s: %zu ready", text->len > 0 ? ", " : "", node[0] ? node : "(no node)", c->ready);
        if (c->usable > c->ready)
                buf_addf(text, " and %zu terminating but serving", c->usable - c->ready);
        if (c->not_usable > 0)
                buf_addf(text, " and %zu not ready", c->not_usable);
}

static void describe_family(struct buf *text, const struct model_service *s, bool ipv6)
{
        CLEANUP(freep) struct endpointslice_node *nodes = nullptr;
        size_t n = 0, cap = 0;

        ARRAY_RESERVE(nodes, cap, 1); /* qsort() takes no nullptr. */
        for (const struct model_endpoints *e = s->endpointslices; e; e = e->next) {
                if (e->eps->is_ipv6 != ipv6)
                        continue;
                ARRAY_RESERVE(nodes, cap, n + e->eps->n_nodes);
                for (size_t i = 0; i < e->eps->n_nodes; i++)
                        nodes[n++] = e->eps->nodes[i];
        }
        qsort(nodes, n, sizeof(*nodes), by_node);
        for (size_t first = 0, end; first < n; first = end) {
                struct why_endpoint_counts sum = {};

                for (end = first; end < n && by_node(&nodes[first], &nodes[end]) == 0; end++) {
                        sum.ready += nodes[end].ready;
                        sum.usable += nodes[end].usable;
                        sum.not_usable += nodes[end].not_usable;
                }
                add_node(text, nodes[first].node, &sum);
        }
}

void why_describe_endpoints(struct buf *text, const struct model_service *s)
{
        CLEANUP(buf_fini) struct buf v4 = {}, v6 = {};
        bool families_differ;

        describe_family(&v4, s, false);
        describe_family(&v6, s, true);
        families_differ = v4.len > 0 && v6.len > 0 && strcmp(buf_str(&v4), buf_str(&v6)) != 0;
        if (families_differ)
                buf_addf(text, "%s (IPv4); %s (IPv6)", buf_str(&v4), buf_str(&v6));
        else if (v4.len > 0)
                buf_adds(text, buf_str(&v4));
        else
                buf_adds(text, v6.len > 0 ? buf_str(&v6) : "none");
}
