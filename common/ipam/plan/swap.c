/* SPDX-License-Identifier: Apache-2.0 */
/* Removes addresses from a status that other Services wait for. Pure: no I/O, clock or logging. */
#include "common/ipam/plan/internal.h"

bool plan_status_has_old_ips(const struct plan_builder *b)
{
        for (size_t i = 0; i < b->q.n_current; i++)
                if (!ipam_is_assigned(b->m, b->q.key, &b->q.current[i]))
                        return true;
        return false;
}

/* True if the Service has been given an address that is still in another Service's status. */
static bool waits_for_release(const struct plan_builder *b)
{
        for (const struct ip *ip = b->assigned.ips; ip < b->assigned.ips + b->assigned.n; ip++) {
                const bool waits =
                        !plan_in_status(&b->q, ip) && ipam_pending_release_owner(b->m, ip, b->q.key);

                if (waits)
                        return true;
        }
        return false;
}

bool plan_must_clear_status(const struct plan_builder *b)
{
        const bool waits_for_former_ip = b->q.n_ips == 0 && waits_for_release(b);

        if (waits_for_former_ip)
                ipam_require_status_clear(b->m, b->q.key);
        return ipam_must_clear_status(b->m, b->q.key, plan_status_has_old_ips(b));
}

static void drop_unwritten_ips(struct plan_builder *b)
{
        struct ipam_assignment kept = {};

        for (size_t i = 0; i < b->assigned.n; i++) {
                if (!plan_in_status(&b->q, &b->assigned.ips[i]))
                        continue;
                kept.ips[kept.n] = b->assigned.ips[i];
                kept.pools[kept.n++] = b->assigned.pools[i];
        }
        b->assigned = kept;
}

void plan_report_swap(struct plan_builder *b)
{
        struct ipam_assignment old = {};
        struct plan_ip_list_text was, next;
        const char *detail;

        for (size_t i = 0; i < b->q.n_current; i++)
                if (!ipam_is_assigned(b->m, b->q.key, &b->q.current[i]))
                        old.ips[old.n++] = b->q.current[i];
        detail = plan_format_message(b->a,
                "Swapping IPs with other Services: releasing %s before assigning %s",
                plan_format_ip_list(&old, &was), plan_format_ip_list(&b->assigned, &next));
        drop_unwritten_ips(b);
        b->p->is_clearing = true;
        b->p->keeps_reclaim |= b->q.is_reclaim; /* In case of a restart. */
        b->p->state = b->assigned.n > 0 ? PLAN_DEGRADED : PLAN_PENDING;
        b->p->pending_reason = "conflict"; /* Keep the metric label that the Service had before the swap. */
        plan_set_condition(b, false, PLAN_REASON_SWAP, detail);
        plan_add_event(b, false, PLAN_REASON_SWAP, detail);
        plan_add_log(b, PLAN_INFO, "clearAssignment", "exchangingIPs", "",
                "releasing the IP for a Service that requested it, before assigning a new one");
}
