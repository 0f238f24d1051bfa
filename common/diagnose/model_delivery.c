/* SPDX-License-Identifier: Apache-2.0 */
/* Implements model_delivery.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/model_delivery.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/diagnose/bgp/bgp.h"
#include "common/diagnose/delivery.h"

static struct delivery_service describe_service(struct model *m, const struct model_service *s)
{
        const struct object **slices;
        size_t n = 0;

        for (const struct model_endpoints *e = s->endpointslices; e; e = e->next)
                n++;
        slices = arena_calloc(m->arena, n, sizeof(const struct object *));
        n = 0;
        for (const struct model_endpoints *e = s->endpointslices; e; e = e->next)
                slices[n++] = &e->eps->meta;
        return (struct delivery_service){ s->object, slices, n };
}

static struct str_list find_bgp_nodes(struct model *m, const struct model_address *address)
{
        CLEANUP(freep) bool *is_sender = xcalloc(m->tables->n_nodes + 1, sizeof(*is_sender));
        struct str_list nodes = { .v = arena_calloc(m->arena, m->tables->n_nodes, sizeof(*nodes.v)) };

        for (const struct model_claim *c = address->claims; c; c = c->next)
                diagnose_bgp_mark_senders(m, c, is_sender);
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (is_sender[i])
                        nodes.v[nodes.n++] = m->speakers[i].node;
        return nodes;
}

static struct delivery_address *describe_address(struct model *m, const struct model_address *address)
{
        struct delivery_address *a = arena_calloc(m->arena, 1, sizeof(*a));

        a->ip = address->ip;
        a->n_services = address->claims->index + 1;
        a->services = arena_calloc(m->arena, a->n_services, sizeof(*a->services));
        for (const struct model_claim *c = address->claims; c; c = c->next)
                a->services[c->index] = describe_service(m, c->service);
        if (m->bgp.is_used)
                a->bgp_nodes = find_bgp_nodes(m, address);
        return a;
}

static const char *check_nodes(
        struct diagnose_context *ctx, const struct diagnose_address_result *a, struct buf *message)
{
        struct model_address *address = a->claim->address;
        const struct delivery_service *s;

        if (!delivery_may_fail(ctx->service, address->claims->next != nullptr))
                return nullptr;
        if (!address->delivery)
                address->delivery = describe_address(ctx->model, address);
        s = &address->delivery->services[a->claim->index];
        return delivery_check(address->delivery, s, &a->announcers.by[ANNOUNCEMENT_LAYER2], message);
}

void model_diagnose_delivery(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        CLEANUP(buf_fini) struct buf message = {};
        struct model *m = ctx->model;
        struct delivery_service s;
        const char *reason;

        if (m->skips_delivery)
                return;
        if (!announcement_first_node(&a->announcers))
                return;
        s = describe_service(m, a->claim->service);
        reason = check_nodes(ctx, a, &message);
        if (!reason)
                reason = delivery_check_endpoints(&a->claim->ip, &s, &message);
        if (!reason)
                return;
        ctx->reason = reason;
        diagnose_add_finding(ctx, DIAGNOSE_ERROR, bounded_dup(m->arena, buf_str(&message)));
}
