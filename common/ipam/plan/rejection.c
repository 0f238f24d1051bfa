/* SPDX-License-Identifier: Apache-2.0 */
/* Reports why a Service does not get what it requests. Pure: no I/O, clock or logging. */
#include <errno.h>

#include "common/ipam/plan/internal.h"

#define NO_POOLS \
        "there is no address pool in the controller's namespace (kubectl get ipaddresspools -A shows all)"

/* Reports a rejection in the condition, an event and the log. If @message is nullptr, no event is recorded,
 * as in MetalLB. */
static void report_rejection(
        struct plan_builder *b, const char *reason, const char *message, const char *detail)
{
        struct plan_ip_list_text ips;

        if (b->assigned.n > 0)
                plan_set_condition(b, false, reason,
                        plan_format_message(b->a, CONDITION_IPS_KEPT "%s, but %s",
                                plan_format_ip_list(&b->assigned, &ips), detail));
        else
                plan_set_condition(b, false, reason, plan_format_message(b->a, "%s", detail));
        if (message)
                plan_add_event(b, true, reason, message);
        else
                b->p->n_events = 0;
        b->is_rejected = true;
        b->p->state = b->assigned.n > 0 ? PLAN_DEGRADED : PLAN_PENDING;
        plan_add_log(b, PLAN_ERROR, "allocationFailed", reason, detail, "IP allocation failed");
}

static const char *invalid_request_fix(enum request_error error)
{
        switch (error) {
        case REQUEST_NOT_ENOUGH_CLUSTER_IPS:
        case REQUEST_BAD_CLUSTER_IPS: return "Check spec.ipFamilyPolicy and spec.clusterIPs";
        case REQUEST_NEEDS_DUAL_STACK:
                return "Set spec.ipFamilyPolicy to RequireDualStack, or request one IP";
        default:
                return "Request one IP per family of the Service, only in the annotation metallb.io/loadBalancerIPs";
        }
}

void plan_report_invalid_request(struct plan_builder *b)
{
        const char *detail = plan_format_message(b->a, "%s", b->q.error_message), *key = b->q.key;
        bool keeps = b->assigned.n > 0;

        if (b->q.error == REQUEST_NO_CLUSTER_IPS)
                report_rejection(b, "NoClusterIPs", nullptr, detail);
        else if (b->q.error == REQUEST_NOT_ENOUGH_CLUSTER_IPS)
                report_rejection(b, "NotEnoughClusterIPs",
                        plan_format_message(
                                b->a, "Service requires dual stack but not enough clusterips: %s", detail),
                        detail);
        else if (b->q.error == REQUEST_BAD_CLUSTER_IPS && keeps)
                report_rejection(b, "noclusterIPsIPFamily",
                        plan_format_message(
                                b->a, "Failed to retrieve ClusterIPs IPFamily for \"%s\": %s", key, detail),
                        detail);
        else if (b->q.error == REQUEST_BAD_IPS && keeps)
                report_rejection(b, "LoadBalancerFailed",
                        plan_format_message(b->a, "invalid requested loadbalancer IPs: %s", detail), detail);
        else
                report_rejection(b, "AllocationFailed",
                        plan_format_message(b->a, "Failed to allocate IP for \"%s\": %s", key, detail),
                        detail);
        plan_add_fix_to_last_event(b, invalid_request_fix(b->q.error));
        b->p->pending_reason = "invalid";
}

/* Reports that ipam_allocate() failed with @code. */
static void report_allocation_failure(struct plan_builder *b, int code)
{
        bool has_pools = ipam_n_pools(b->m) > 0;
        /* The Service would have accepted any address. */
        bool any = b->q.n_ips == 0 && (code == ERR_FULL || (has_pools && !*b->q.pool));
        char reasons[IPAM_MESSAGE_MAX];
        const char *detail = plan_format_message(b->a, "%s%s", any ? CONDITION_IPS_NONE_AVAILABLE ": " : "",
                ipam_format_rejections(&b->rejections, reasons));

        report_rejection(b, "AllocationFailed",
                plan_format_message(b->a, "Failed to allocate IP for \"%s\": %s", b->q.key,
                        has_pools ? detail : NO_POOLS),
                detail);
        plan_add_fix_to_last_event(b, ipam_rejection_fix(&b->rejections));
        b->p->pending_reason = ipam_rejection_label(&b->rejections);
}

static void report_restore_wait(struct plan_builder *b)
{
        char reasons[IPAM_MESSAGE_MAX];

        b->p->state = PLAN_PENDING;
        b->p->pending_reason = ipam_rejection_label(&b->rejections);
        plan_set_condition(b, false, "WaitingForRestore",
                plan_format_message(b->a,
                        "the Service gets a new IP in a few seconds, unless the rest of a restore makes its recorded IP available: %s",
                        ipam_format_rejections(&b->rejections, reasons)));
}

/* Returns the value for plan.blocked_by: the key of a Service whose status is about to lose an address that
 * this Service needs, or nullptr. Also returns nullptr if the addresses in this Service's status must be
 * rewritten anyway, so that the condition states the rejection. */
static const char *pending_release_blocker(const struct plan_builder *b)
{
        for (size_t i = 0; plan_same_ips(&b->q, &b->assigned) && i < b->rejections.n; i++)
                if (b->rejections.v[i].reason == IPAM_PENDING_RELEASE)
                        return arena_dup(b->a, b->rejections.v[i].other);
        return nullptr;
}

/* Keeps the existing condition, because the request may still succeed after the status of the Service in
 * plan.blocked_by has been updated. */
static void keep_condition(struct plan_builder *b)
{
        const struct condition *existing = condition_get(&b->s->conditions, PLAN_CONDITION);
        struct plan_condition *c = existing ? arena_calloc(b->a, 1, sizeof(*c)) : nullptr;

        if (c)
                *c = (struct plan_condition){ existing->status, existing->reason, existing->message };
        b->p->condition = c;
        b->p->state = b->assigned.n > 0 ? PLAN_DEGRADED : PLAN_PENDING;
        b->p->pending_reason = ipam_rejection_label(&b->rejections);
}

static void report_reclaim_wait(struct plan_builder *b)
{
        keep_condition(b);
        if (b->assigned.n == 0)
                return;
        b->p->state = PLAN_ASSIGNED;
        b->p->pending_reason = "";
}

void plan_report_wait(struct plan_builder *b, int code)
{
        if (b->q.is_reclaim) {
                report_reclaim_wait(b);
                return;
        }
        if (code == -EAGAIN) {
                report_restore_wait(b);
                return;
        }
        b->p->blocked_by = pending_release_blocker(b);
        if (b->p->blocked_by)
                keep_condition(b);
        else
                report_allocation_failure(b, code);
}
