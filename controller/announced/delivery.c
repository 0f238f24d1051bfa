/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the result of common/diagnose/delivery.h up to date for each Service.
 *
 * Only dual-stack Services and those with a sharing key are tracked. The unit of work is one IP, because the Services that
 * share it affect each other. An IP is checked again a second after a change of one of its Services, of their EndpointSlices or
 * of their announcing nodes. A problem counts once it has lasted ten seconds, because Kubernetes updates the slices of two
 * families or Services one after the other. */
#include "common/diagnose/delivery.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/annotation.h"
#include "common/base/alloc.h"
#include "controller/announced/internal.h"

constexpr int DEBOUNCE_MS = 1000;
constexpr int GRACE_MS = 10000;

struct announced_address {
        struct tree_node node;
        struct announced_job check;
        struct tree claims; /* Sorted by namespace and name. Never empty. */
        struct ip ip;
};

struct announced_claim { /* One IP of one Service. */
        struct tree_node node;
        struct announced_entry *entry;
        struct announced_address *address; /* nullptr if the claim is unused. */
        uint64_t grace_end_ms; /* 0 if the last check found no problem. */
        const char *reason; /* This field and @message are set once the grace period has ended. */
        char *message;
        bool is_pending; /* See announced_delivery_result. */
        bool needs_slices;
};

struct announced_delivery {
        struct object *service;
        struct announced_claim claims[2]; /* IPv4 and IPv6. */
};

static struct announced_address *address_at(struct tree_node *n)
{
        return n ? container_of(n, struct announced_address, node) : nullptr;
}

static struct announced_claim *claim_at(struct tree_node *n)
{
        return container_of(n, struct announced_claim, node);
}

static const struct service *service_at(struct tree_node *claim)
{
        return service_of(claim_at(claim)->entry->delivery->service);
}

static void check_address(struct announced_status *a, struct announced_job *job);

static void enqueue(struct announced_status *a, struct announced_address *address)
{
        announced_schedule(a, &address->check, announced_now(a) + DEBOUNCE_MS, check_address);
}

static void set_needs_slices(struct announced_status *a, struct announced_claim *c, bool needs_slices)
{
        const struct announced_claim *claims = c->entry->delivery->claims;

        c->needs_slices = needs_slices;
        announced_slices_need(
                a, c->entry, ANNOUNCED_FOR_DELIVERY, claims[0].needs_slices || claims[1].needs_slices);
}

/* ---- Checking an IP ---- */

/* @reason and @message are nullptr if there is no problem. */
static void publish(
        const struct announced_status *a, struct announced_claim *c, const char *reason, const char *message)
{
        const bool is_same = reason && c->reason ? strcmp(message, c->message) == 0 : reason == c->reason;
        const bool is_news = !is_same || c->is_pending;

        if (!is_news)
                return;
        free(c->message);
        c->reason = reason;
        c->message = reason ? xstrdup(message) : nullptr;
        c->is_pending = false;
        announced_notify(a, c->entry);
}

static void record_result(
        struct announced_status *a, struct announced_claim *c, const char *reason, const char *message)
{
        if (!reason)
                c->grace_end_ms = 0;
        else if (c->grace_end_ms == 0)
                c->grace_end_ms = announced_now(a) + GRACE_MS;
        if (announced_now(a) < c->grace_end_ms)
                enqueue(a, c->address);
        else
                publish(a, c, reason, message);
}

static struct str_list find_bgp_nodes(
        const struct announced_status *a, const struct announced_address *address, struct arena *arena)
{
        struct str_list nodes = {};
        size_t capacity = 0;

        TREE_FOREACH (n, &address->claims)
                capacity += claim_at(n)->entry->bgp_statuses.n;
        nodes.v = arena_calloc(arena, capacity, sizeof(*nodes.v));
        TREE_FOREACH (n, &address->claims)
                announced_add_bgp_nodes(a, claim_at(n)->entry, address->ip.family, &nodes);
        return announced_distinct(nodes, arena);
}

static void check_claims(struct announced_status *a, const struct announced_address *address)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(1024);
        struct delivery_address input = { .ip = address->ip,
                .services = arena_calloc(arena, address->claims.n, sizeof(*input.services)) };
        const struct delivery_service *s = input.services;
        bool has_local_policy = false;

        TREE_FOREACH (n, &address->claims) {
                const struct announced_objects *slices = &claim_at(n)->entry->slices;

                input.services[input.n_services++] =
                        (struct delivery_service){ service_at(n), slices->v, slices->n };
                has_local_policy |= service_at(n)->local_policy;
        }
        if (has_local_policy) /* The nodes matter only for that policy. */
                input.bgp_nodes = find_bgp_nodes(a, address, arena);
        TREE_FOREACH (n, &address->claims) {
                CLEANUP(buf_fini) struct buf message = {};
                const struct str_list l2_nodes = announced_l2_nodes(a, claim_at(n)->entry, arena);
                const char *reason = delivery_check(&input, s++, &l2_nodes, &message);

                record_result(a, claim_at(n), reason, buf_str(&message));
        }
}

static bool may_fail(const struct announced_address *address)
{
        TREE_FOREACH (n, &address->claims)
                if (delivery_may_fail(service_at(n), address->claims.n > 1))
                        return true;
        return false;
}

static enum announced_slices_state state_of_slices(
        const struct announced_status *a, const struct announced_address *address)
{
        TREE_FOREACH (n, &address->claims) {
                const enum announced_slices_state state = announced_slices_state(a, claim_at(n)->entry);

                if (state != ANNOUNCED_SLICES_READY)
                        return state;
        }
        return ANNOUNCED_SLICES_READY;
}

/* An IP whose slices are loading is queued again when they have arrived. */
static void check_address(struct announced_status *a, struct announced_job *job)
{
        struct announced_address *address = container_of(job, struct announced_address, check);
        const enum announced_slices_state state = state_of_slices(a, address);
        const bool needs_slices = may_fail(address);
        const bool has_no_problem = !needs_slices || state == ANNOUNCED_SLICES_DENIED;

        TREE_FOREACH (n, &address->claims)
                set_needs_slices(a, claim_at(n), needs_slices);
        if (has_no_problem) {
                TREE_FOREACH (n, &address->claims)
                        record_result(a, claim_at(n), nullptr, nullptr);
        } else if (bgp_cache_is_loading(a->conf.bgp)) {
                enqueue(a, address);
        } else if (state == ANNOUNCED_SLICES_READY) {
                check_claims(a, address);
        }
}

/* ---- Following the Services ---- */

static int order_claims(struct tree_node *x, struct tree_node *y)
{
        return announced_entry_compare(claim_at(x)->entry, claim_at(y)->entry);
}

static int order_addresses(struct tree_node *x, struct tree_node *y)
{
        return ip_cmp(&address_at(x)->ip, &address_at(y)->ip);
}

static struct announced_address *get_address(struct announced_status *a, const struct ip *ip)
{
        struct announced_address *added = xcalloc(1, sizeof(*added)), *known;

        added->ip = *ip;
        known = address_at(tree_insert(&a->addresses, &added->node, order_addresses));
        if (!known)
                return added;
        free(added);
        return known;
}

static void clear_claim(struct announced_status *a, struct announced_claim *c)
{
        struct announced_address *address = c->address;

        if (!address)
                return;
        set_needs_slices(a, c, false);
        tree_remove(&address->claims, &c->node);
        free(c->message);
        *c = (struct announced_claim){};
        if (address->claims.n > 0) {
                enqueue(a, address);
                return;
        }
        announced_cancel(a, &address->check);
        tree_remove(&a->addresses, &address->node);
        free(address);
}

static bool reports_problem(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);

        return c && delivery_has_reason(c->reason);
}

/* The family of @ip is IP_NONE if the Service has no such IP. */
static void set_claim(struct announced_status *a, struct announced_entry *entry, struct announced_claim *c,
        const struct ip *ip)
{
        const bool is_unchanged = c->address && ip_equal(&c->address->ip, ip);

        if (is_unchanged)
                return;
        clear_claim(a, c);
        if (ip->family == IP_NONE)
                return;
        c->entry = entry;
        c->address = get_address(a, ip);
        c->is_pending = reports_problem(service_of(entry->delivery->service));
        (void)tree_insert(&c->address->claims, &c->node, order_claims); /* A Service has each IP once. */
}

static void track(struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        struct announced_delivery *d = entry->delivery ? entry->delivery : xcalloc(1, sizeof(*d));
        struct object *old = d->service;
        const struct ip_pair ips = service_ips(s);

        entry->delivery = d;
        d->service = object_ref(&s->meta);
        (void)object_free(old);
        for (size_t f = 0; f < ARRAY_LEN(ips.v); f++)
                set_claim(a, entry, &d->claims[f], &ips.v[f]);
        announced_delivery_mark_dirty(a, entry);
}

void announced_delivery_update(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const bool is_tracked =
                s && (delivery_may_fail(s, false) || annotation_get(&s->meta, REQUEST_SHARE_SUFFIX));

        if (is_tracked) {
                track(a, entry, s);
        } else if (entry->delivery) {
                for (size_t f = 0; f < ARRAY_LEN(entry->delivery->claims); f++)
                        clear_claim(a, &entry->delivery->claims[f]);
                (void)object_free(entry->delivery->service);
                free(TAKE(entry->delivery));
        }
}

void announced_delivery_mark_dirty(struct announced_status *a, struct announced_entry *entry)
{
        for (size_t f = 0; entry->delivery && f < ARRAY_LEN(entry->delivery->claims); f++)
                if (entry->delivery->claims[f].address)
                        enqueue(a, entry->delivery->claims[f].address);
}

struct announced_delivery_result announced_delivery_get(const struct announced_entry *entry)
{
        struct announced_delivery_result result = {};

        for (size_t f = 0; entry->delivery && f < ARRAY_LEN(entry->delivery->claims); f++) {
                const struct announced_claim *c = &entry->delivery->claims[f];

                if (c->reason)
                        return (struct announced_delivery_result){ .reason = c->reason,
                                .message = c->message };
                result.is_pending |= c->is_pending;
        }
        return result;
}
