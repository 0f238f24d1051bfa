/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes and describes the addresses that another load balancer wrote into a status. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/ipam/plan/internal.h"

const char *plan_describe_foreign_ips(
        struct arena *a, const struct ipam *m, const char *key, const struct service *s)
{
        CLEANUP(buf_fini) struct buf list = {};
        const char *implementation = kv_get(&s->meta.labels, "implementation");
        bool all_node_ips = true;
        struct ip ip;

        for (size_t i = 0; i < s->n_ingress; i++) {
                const struct service_ingress *in = &s->ingress[i];
                bool is_ip = ip_parse(&ip, in->ip) == 0;

                if (is_ip && ipam_is_assigned(m, key, &ip))
                        continue;
                all_node_ips &= is_ip && ipam_is_node_ip(m, &ip);
                buf_addf(&list, "%s%.253s", list.len > 0 ? ", " : "", *in->ip ? in->ip : in->hostname);
        }
        if (list.len == 0)
                return "";
        /* The kube-vip cloud provider labels the Services that it serves. */
        if (implementation && strcmp(implementation, "kube-vip") == 0)
                return arena_printf(a, "%s was written by kube-vip", buf_str(&list));
        return arena_printf(a, "%s was written by %.128s%s", buf_str(&list),
                s->ingress_manager ? s->ingress_manager : "another client",
                all_node_ips ? ", probably k3s ServiceLB, which writes node IPs" : "");
}

/* An object has only annotations with MetalLB's prefixes. The record does not count, because it outlives the addresses. */
static bool has_metallb_annotation(const struct object *o)
{
        return o->annotations.n > (kv_get(&o->annotations, REQUEST_RECORD_ANNOTATION) ? 1U : 0U);
}

bool plan_has_foreign_status(const struct ipam *m, const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);
        struct ip ip;

        if (s->lb_class || s->n_ingress == 0 || has_metallb_annotation(&s->meta) ||
                (c && strcmp(c->status, "True") == 0))
                return false;
        for (size_t i = 0; i < s->n_ingress; i++)
                if (ip_parse(&ip, s->ingress[i].ip) == 0 && ipam_covers(m, &ip) &&
                        (!ipam_is_node_ip(m, &ip) || plan_condition_names_ip(s, &ip)))
                        return false;
        return true;
}

static bool has_no_ips(const struct ipam *m, const char *key)
{
        struct ipam_assignment assigned;

        (void)ipam_get_assignment(m, key, &assigned); /* An unknown Service has no addresses. */
        return assigned.n == 0;
}

bool plan_is_served_by_other(const struct ipam *m, const struct request *q, const struct service *s)
{
        return s->is_load_balancer && plan_has_foreign_status(m, s) && has_no_ips(m, q->key);
}

void plan_report_takeover(struct plan_builder *b)
{
        const char *description = plan_describe_foreign_ips(b->a, b->m, b->q.key, b->s);

        if (!*description) /* The other load balancer wrote the node's IP that a pool has now assigned. */
                return;
        plan_add_event(b, true, "ClearAssignment",
                plan_format_message(b->a,
                        "current IP for \"%s\" not allowed by config, will attempt for new IP assignment: %s. If "
                        "another load balancer handles this Service, give one of the two its own loadBalancerClass. "
                        "On k3s, turn off ServiceLB (k3s server --disable servicelb)",
                        b->q.key, description));
        plan_add_log(b, PLAN_WARN, "clearAssignment", "foreignIP", description,
                "replacing the IP that another load balancer assigned");
}
