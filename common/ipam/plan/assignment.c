/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the addresses that a Service gets, after replacing those that another host uses. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/ipam/plan/internal.h"

static const char *format_pools(struct plan_builder *b)
{
        const struct ipam_assignment *assigned = &b->assigned;

        if (assigned->n == 2 && strcmp(assigned->pools[0], assigned->pools[1]) != 0)
                return plan_format_message(
                        b->a, "pools \"%s\" and \"%s\"", assigned->pools[0], assigned->pools[1]);
        return plan_format_message(b->a, "pool \"%s\"", assigned->n ? assigned->pools[0] : "");
}

/* Reports each new address that belongs to a node. Without a request it comes from a pool of
 * nothing else, which is deliberate and needs no warning on a single node. */
static void report_new_node_ips(struct plan_builder *b)
{
        const bool has_other_nodes = ipam_has_several_nodes(b->m);
        const char *risk = has_other_nodes
                ? "If kube-proxy uses IPVS, the other nodes can no longer reach that node. "
                : "";
        char text[IP_TEXT_MAX];

        for (const struct ip *ip = b->assigned.ips; ip < b->assigned.ips + b->assigned.n; ip++) {
                const bool is_new_node_ip = !plan_in_status(&b->q, ip) && ipam_is_node_ip(b->m, ip);
                const bool is_requested = request_has_ip(&b->q, ip);

                if (is_new_node_ip)
                        plan_add_event(b, is_requested || has_other_nodes, "NodeIPAssigned",
                                plan_format_message(b->a,
                                        "the %s IP %s is an address of a Node. If the node really has it, the Service's "
                                        "ports hide the node's own, and the IP cannot fail over. %sRequest another IP unless you "
                                        "intend that",
                                        is_requested ? "requested" : "assigned", ip_format(ip, text), risk));
        }
}

static void report_unrestored(struct plan_builder *b)
{
        const struct condition *c = condition_get(&b->s->conditions, PLAN_CONDITION);
        const bool ends_swap = c && strcmp(c->reason, PLAN_REASON_SWAP) == 0;
        const char *reason = ends_swap ? "" : plan_explain_unrestored(b->a, b->m, &b->q, &b->assigned);

        if (!*reason)
                return;
        plan_add_event(b, true, "IPNotRestored",
                plan_format_message(b->a,
                        "the annotation " REQUEST_RECORD_ANNOTATION " \"%.100s\" was not followed: %s",
                        kv_get(&b->s->meta.annotations, REQUEST_RECORD_ANNOTATION), reason));
        plan_add_fix_to_last_event(b,
                "Update DNS records and firewall rules, or " PLAN_REQUEST_OLD_IP
                ". If the Service is a copy, remove " REQUEST_RECORD_ANNOTATION " and " PLAN_POOL_ANNOTATION
                " from its manifest, apply that, and then run `kubectl annotate service NAME -n NAMESPACE " PLAN_POOL_ANNOTATION
                "-`, so that the controller writes both again");
}

/* Reports that the sharing key had no effect on the new address @ip. Many Services may have one key and one port in order
 * to use few addresses, so a port conflict is no Warning. */
static void report_unshared(struct plan_builder *b, const struct ip *ip)
{
        struct ipam_rejection_list why;
        char reason[IPAM_MESSAGE_MAX], text[IP_TEXT_MAX];

        if (b->q.n_ips > 0)
                return;
        if (b->lost.n > 0) /* The event about the lost address gives the cause. */
                return;
        if (!ipam_explain_unshared(b->m, &b->q, ip, &why.v[0]))
                return;
        why.n = 1;
        why.n_omitted = 0;
        plan_add_event(b, why.v[0].reason != IPAM_PORT_TAKEN, "IPNotShared",
                plan_format_message(b->a,
                        "the Service got %s, because it cannot share the IP of its sharing key: %s",
                        ip_format(ip, text), ipam_format_rejections(&why, reason)));
        plan_add_fix_to_last_event(b,
                why.v[0].reason == IPAM_PORT_TAKEN
                        ? "To share that IP, use another port, and request the IP with the annotation metallb.io/loadBalancerIPs"
                        : "To share that IP, use externalTrafficPolicy Cluster in both Services, or Local with the same "
                          "selector, and request the IP with the annotation metallb.io/loadBalancerIPs");
}

static void report_assigned(struct plan_builder *b)
{
        char reasons[IPAM_MESSAGE_MAX], ip[IP_TEXT_MAX];
        struct plan_ip_list_text ips;
        const struct ip *new_ip = nullptr;
        size_t n_new = 0;

        b->p->state = PLAN_ASSIGNED;
        report_unrestored(b);
        for (size_t i = 0; i < b->assigned.n; i++)
                if (!plan_in_status(&b->q, &b->assigned.ips[i])) {
                        new_ip = &b->assigned.ips[i];
                        n_new++;
                }
        if (n_new == 1 && b->assigned.n == 2 && b->q.n_current == 1) {
                plan_add_event(b, false, "IPAllocated",
                        plan_format_message(b->a, "Assigned additional IP \"%s\"", ip_format(new_ip, ip)));
                plan_add_log(
                        b, PLAN_INFO, "ipAllocated", "", "", "Additional IP address assigned by controller");
        } else if (n_new > 0) {
                plan_add_event(b, false, "IPAllocated",
                        plan_format_message(b->a, "Assigned IP %s", plan_format_ip_list(&b->assigned, &ips)));
                plan_add_log(b, PLAN_INFO, "ipAllocated", "", "", "IP address assigned by controller");
        }
        if (new_ip)
                report_unshared(b, new_ip);
        report_new_node_ips(b);
        if (b->rejections.n == 0) {
                plan_set_condition(b, true, "IPAllocated",
                        plan_format_message(b->a, CONDITION_IPS_ASSIGNED "%s from %s",
                                plan_format_ip_list(&b->assigned, &ips), format_pools(b)));
                return;
        }
        ipam_format_rejections(&b->rejections, reasons);
        plan_set_condition(b, true, "IPAllocated",
                plan_format_message(b->a,
                        CONDITION_IPS_ASSIGNED "%s from %s, " CONDITION_IPS_ONE_FAMILY ": %s",
                        plan_format_ip_list(&b->assigned, &ips), format_pools(b), reasons));
        plan_add_event(b, false, "AdditionalAssignFailed",
                plan_format_message(b->a, "cannot assign additional IP in PreferDualStack: %s", reasons));
        b->is_rejected = true;
}

void plan_conflict_history(struct conflict_history *ret, const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);

        /* The message of a False condition can quote any text from the user. */
        conflict_history_parse(ret, c && strcmp(c->status, "True") == 0 ? c->message : "");
}

static struct conflict_time time_of(const struct plan_conf *conf, uint64_t now_ms)
{
        return (struct conflict_time){ conf->wall_s, now_ms, conf->boot_id };
}

void plan_drop_late_replacement(struct plan_builder *b, uint64_t now_ms)
{
        const struct conflict_time now = time_of(b->conf, now_ms);
        struct conflict_history h;

        plan_conflict_history(&h, b->s);
        if (conflict_must_follow_status(&h, b->m, &b->q, &now))
                (void)ipam_release(b->m, b->q.key, now_ms);
}

void plan_resolve_conflicts_and_report(struct plan_builder *b, uint64_t now_ms)
{
        CLEANUP(buf_fini) struct buf text = {};
        const struct conflict_time now = time_of(b->conf, now_ms);
        struct conflict_history h;

        plan_conflict_history(&h, b->s);
        if (b->conf->skip_conflicts)
                conflict_resolve(&h, b->m, &b->q, b->conf->evidence, &now);
        else
                h.n = 0;
        b->p->write_by_ms = h.write_by_ms;
        ipam_get_assignment(b->m, b->q.key, &b->assigned);
        for (const struct conflict_entry *e = h.v; e < h.v + h.n; e++) {
                if (!e->is_unreported)
                        continue;
                plan_add_event(b, true, "AddressInUse", conflict_describe(b->a, &h, e));
                plan_add_log(b, PLAN_WARN, "addressInUse", "", conflict_describe(b->a, &h, e),
                        "another host uses a newly assigned IP");
        }
        report_assigned(b);
        if (h.n == 0)
                return;
        conflict_history_format(&text, &h);
        b->condition->message = arena_printf(b->a, "%s%s", b->condition->message, buf_str(&text));
}
