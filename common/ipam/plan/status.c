/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the desired status and annotations, and compares them with the stored ones. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/ipam/plan/internal.h"

#define OLD_PREFIX "metallb.universe.tf/"

/* True unless the entry tells kube-proxy that a proxy outside the cluster receives the traffic for its IP. */
static bool has_vip_mode(const struct service_ingress *in)
{
        return in->ip_mode[0] == '\0' || strcmp(in->ip_mode, "VIP") == 0;
}

static bool has_only_ip(const struct service_ingress *in, const char *ip)
{
        return strcmp(in->ip, ip) == 0 && in->hostname[0] == '\0' && !in->ports;
}

/* True if the nodes accept the traffic for exactly the assigned IPs with the ingress list that the Service has. */
static bool ingress_works(const struct plan_builder *b)
{
        for (size_t i = 0; i < b->s->n_ingress; i++)
                if (!has_vip_mode(&b->s->ingress[i]))
                        return false;
        return plan_same_ips(&b->q, &b->assigned);
}

/* True if the ingress list of the Service can stay, although the plan would write @v.
 *
 * Like MetalLB, the controller writes only IPs, which removes whatever a former load balancer left. Host names
 * and ports that appear after that stay, because the client that added them would add them again. Another
 * ipMode never stays, because the nodes would not accept the traffic. */
static bool is_ingress_acceptable(const struct plan_builder *b, const struct service_ingress *v, size_t n)
{
        const struct service *s = b->s;
        bool is_plain = s->n_ingress == n;

        if (!b->p->ingress_works)
                return false;
        for (size_t i = 0; i < s->n_ingress; i++)
                is_plain = is_plain && has_only_ip(&s->ingress[i], v[i].ip);
        return is_plain || !b->conf->is_takeover;
}

static void plan_ingress(struct plan_builder *b)
{
        struct service_ingress *v = arena_calloc(b->a, b->assigned.n + 1, sizeof(*v));
        struct plan *p = b->p;
        char text[IP_TEXT_MAX];

        for (size_t i = 0; i < b->assigned.n; i++)
                v[i] = (struct service_ingress){ .ip = arena_dup(b->a, ip_format(&b->assigned.ips[i], text)),
                        .hostname = "",
                        .ip_mode = "" };
        p->ingress_works = ingress_works(b);
        p->ingress_differs = !is_ingress_acceptable(b, v, b->assigned.n);
        p->ingress = p->ingress_differs ? v : b->s->ingress;
        p->n_ingress = p->ingress_differs ? b->assigned.n : b->s->n_ingress;
}

void plan_compare_pool(struct plan_builder *b)
{
        const struct kv_list *l = &b->s->meta.annotations;
        const char *existing = kv_get(l, PLAN_POOL_ANNOTATION);

        b->p->pool_differs = !existing != !b->p->pool || (existing && strcmp(existing, b->p->pool) != 0) ||
                kv_get(l, PLAN_OLD_POOL_ANNOTATION);
}

static void plan_pool_annotation(struct plan_builder *b)
{
        b->p->pool = b->assigned.n ? arena_dup(b->a, b->assigned.pools[0]) : nullptr;
        plan_compare_pool(b);
}

/* A tool that owns the Service may tolerate only MetalLB's annotation, and would remove the record for ever. So it wins,
 * until the addresses change. A client that removes both annotations has only replaced the object. */
static bool is_record_unwanted(const struct plan_builder *b)
{
        const struct condition *c = condition_get(&b->s->conditions, PLAN_CONDITION);
        const bool was_removed = b->conf->has_had_record || (c && strstr(c->message, PLAN_RECORD_REMOVED));

        return !b->p->record && was_removed && *b->q.current_pool && plan_same_ips(&b->q, &b->assigned);
}

/* The record outlives the addresses, because a restored Service may have to wait for its pool. */
static void plan_record(struct plan_builder *b)
{
        const char *existing = kv_get(&b->s->meta.annotations, REQUEST_RECORD_ANNOTATION);

        b->p->record = existing;
        if (b->assigned.n == 0)
                return;
        if (b->conf->omits_records)
                return;
        if (is_record_unwanted(b)) {
                if (b->condition)
                        b->condition->message =
                                arena_printf(b->a, "%s" PLAN_RECORD_REMOVED, b->condition->message);
                return;
        }
        b->p->record = plan_format_record(b->a, &b->q, &b->assigned);
        b->p->record_differs = !existing || strcmp(existing, b->p->record) != 0;
}

void plan_former_ips(struct plan_builder *b)
{
        struct plan *p = b->p;
        const struct former_ips l = ipam_get_former_ips(b->m, b->q.key);

        p->former_ips = former_ips_format(b->a, &l);
        /* The address that the Service waits for stays in the stored list until it is in the status, in case of a restart. */
        p->former_ips_differ =
                !p->is_clearing && strcmp(p->former_ips ? p->former_ips : "", b->q.former_message) != 0;
}

void plan_compare_condition(struct plan_builder *b)
{
        const struct condition *existing = condition_get(&b->s->conditions, PLAN_CONDITION);
        const struct plan_condition *c = b->p->condition;

        b->p->ends_reclaim = reclaim_request_exists(b->s) && !b->p->keeps_reclaim;
        b->p->condition_differs = b->p->ends_reclaim || !existing != !c ||
                (c &&
                        (strcmp(existing->status, c->status) != 0 ||
                                strcmp(existing->reason, c->reason) != 0 ||
                                strcmp(existing->message, c->message) != 0));
}

static void report_annotation_problems(struct plan_builder *b)
{
        const struct kv_list *l = &b->s->meta.annotations;
        const char *typo = plan_annotation_typo(b->a, b->s);

        /* The condition also contains the message about the typo, so the event is recorded only when the
         * condition changes. */
        if (b->p->condition_differs && typo)
                plan_add_event(b, true, "unknownAnnotation", typo);
        if (!b->p->ingress_differs && !b->p->pool_differs)
                return;
        /* Skip typos, which are reported above, and the old pool annotation, which the user did not write. */
        for (size_t i = 0; i < l->n; i++)
                if (strncmp(l->v[i].key, OLD_PREFIX, strlen(OLD_PREFIX)) == 0 &&
                        !annotation_suggest(ANNOTATION_OF_SERVICE, l->v[i].key + strlen(OLD_PREFIX)) &&
                        strcmp(l->v[i].key, PLAN_OLD_POOL_ANNOTATION) != 0)
                        plan_add_event(b, true, "deprecatedAnnotation",
                                plan_format_message(b->a,
                                        "Service uses deprecated annotation %s, use the prefix metallb.io/ instead",
                                        l->v[i].key));
}

void plan_finish(struct plan_builder *b)
{
        plan_ingress(b);
        plan_pool_annotation(b);
        plan_record(b);
        plan_former_ips(b);
        plan_compare_condition(b);
        report_annotation_problems(b);
        b->p->needs_write = b->p->ingress_differs || b->p->pool_differs || b->p->condition_differs;
}
