/* SPDX-License-Identifier: Apache-2.0 */
/* Takes one Service through the steps of its plan. Pure: no I/O, clock or logging. */
#include "common/ipam/plan/internal.h"

static void plan_invalid_request(struct plan_builder *b)
{
        bool had = b->q.n_current > 0 || b->q.current_is_malformed;

        ipam_stop_waiting(b->m, b->q.key);
        if (had && b->q.error == REQUEST_NO_CLUSTER_IPS)
                plan_add_log(
                        b, PLAN_INFO, "clearAssignment", "noClusterIPs", "", "the Service has no cluster IP");
        if (had && b->q.error == REQUEST_NOT_ENOUGH_CLUSTER_IPS)
                plan_add_log(b, PLAN_INFO, "clearAssignment", "notEnoughClusterIPs", "",
                        "the Service has only one cluster IP");
        ipam_get_assignment(b->m, b->q.key, &b->assigned);
        if (ipam_must_clear_status(b->m, b->q.key, plan_status_has_old_ips(b)))
                plan_report_swap(b);
        else
                plan_report_invalid_request(b);
        plan_finish(b);
}

static void plan_managed(struct plan_builder *b, uint64_t now_ms)
{
        struct ip before[2];
        size_t n;
        int r;

        plan_drop_late_replacement(b, now_ms);
        plan_begin_reclaim(b);
        n = plan_keeps_nothing(&b->q) ? 0 : plan_ips_to_claim(b->m, b->s, &b->q, before);
        if (b->conf->follows_status)
                plan_accept_status(b, before, n);
        ipam_claim(b->m, &b->q, before, n, now_ms, &b->lost);
        plan_explain_replaced_ips(b, before, n);
        if (b->lost.n > 0 || b->q.current_is_malformed)
                plan_report_lost_ips(b);
        if (b->q.error != REQUEST_OK) {
                plan_invalid_request(b);
                return;
        }
        ipam_get_assignment(b->m, b->q.key, &b->assigned);
        for (size_t i = 0; i < b->assigned.n; i++)
                before[i] = b->assigned.ips[i];
        n = b->assigned.n;
        r = plan_allocate(b, now_ms);
        ipam_get_assignment(b->m, b->q.key, &b->assigned);
        if (plan_must_clear_status(b)) {
                /* Other Services wait for this status to be cleared, whatever this Service requests now. */
                plan_report_swap(b);
        } else if (r < 0) {
                plan_report_wait(b, r);
        } else {
                plan_log_requested_move(b, before, n);
                plan_resolve_conflicts_and_report(b, now_ms);
        }
        plan_finish(b);
}

/* Plans a Service that has an address from another load balancer. The Service is left unchanged until a pool
 * can serve it. Its current address works, so it waits behind all other Services regardless of its age. */
static void plan_foreign(struct plan_builder *b, uint64_t now_ms)
{
        struct plan *p = b->p;

        b->q.created_s = INT64_MAX;
        ipam_claim(b->m, &b->q, nullptr, 0, now_ms, nullptr);
        if (b->q.error != REQUEST_OK) {
                ipam_stop_waiting(b->m, b->q.key);
        } else if (ipam_allocate(b->m, &b->q, now_ms, &b->rejections) == 0) {
                plan_report_takeover(b);
                plan_resolve_conflicts_and_report(b, now_ms);
                plan_finish(b);
                return;
        }
        p->state = PLAN_FOREIGN;
        p->ingress = b->s->ingress;
        p->n_ingress = b->s->n_ingress;
        plan_compare_condition(b);
        p->needs_write = p->condition_differs;
}

/* Plans a Service that is not, or no longer, of type LoadBalancer. Its ingress list, annotations and
 * PLAN_CONDITION are removed, whatever its class was. */
static void plan_not_lb(struct plan_builder *b, uint64_t now_ms)
{
        struct plan *p = b->p;

        p->state = PLAN_UNMANAGED;
        p->ingress_differs = b->s->n_ingress > 0;
        p->record_differs = kv_get(&b->s->meta.annotations, REQUEST_RECORD_ANNOTATION) != nullptr;
        plan_compare_pool(b);
        plan_compare_condition(b);
        p->needs_write = p->ingress_differs || p->pool_differs || p->condition_differs;
        ipam_release_and_remember(b->m, &b->q, now_ms);
        plan_former_ips(b);
        const bool is_news = b->before.n > 0 || p->needs_write;

        if (is_news)
                plan_add_log(b, PLAN_INFO, "clearAssignment", "notLoadBalancer", "", "not a LoadBalancer");
}

void plan_service(struct plan *ret, struct arena *a, struct ipam *m, const struct plan_conf *conf,
        const struct plan_input *in, uint64_t now_ms)
{
        struct plan p = { .pending_reason = "" };
        struct plan_builder b = { .p = &p, .a = a, .m = m, .conf = conf, .s = in->service };

        request_init(&b.q, a, in->service, in->ns_labels);
        ipam_set_wall_clock(m, conf->wall_s);
        (void)ipam_get_assignment(m, b.q.key, &b.before); /* An unknown Service has no addresses. */
        plan_update_reservations(m, conf, a, &b.q, b.s);
        if (!b.s->is_load_balancer) {
                plan_not_lb(&b, now_ms);
        } else if (!plan_is_managed(conf, b.s)) {
                /* Another controller manages this Service, so do not write to it. */
                p.ingress = b.s->ingress;
                p.n_ingress = b.s->n_ingress;
                p.pool = kv_get(&b.s->meta.annotations, PLAN_POOL_ANNOTATION);
                if (ipam_release(m, b.q.key, now_ms))
                        plan_add_log(&b, PLAN_INFO, "clearAssignment", "otherClass", "",
                                "the Service has a different loadBalancerClass");
        } else if (plan_is_served_by_other(m, &b.q, b.s)) {
                plan_foreign(&b, now_ms);
        } else {
                plan_managed(&b, now_ms);
        }
        plan_drop_repeated_events(&b);
        plan_name_released_ips_in_logs(&b);
        plan_report_external_ip_conflicts(&b);
        *ret = p;
}

void plan_allocate_only(
        struct ipam *m, const struct plan_conf *conf, const struct plan_input *in, uint64_t now_ms)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct request q;

        request_init(&q, a, in->service, in->ns_labels);
        if (!plan_is_managed(conf, in->service) || q.error != REQUEST_OK)
                return;
        /* Leave a Service with another load balancer's address to plan_service(), which reports that the
         * address is replaced. */
        if (plan_is_served_by_other(m, &q, in->service))
                return;
        ipam_set_wall_clock(m, conf->wall_s);
        plan_claim_quietly(m, conf, in->service, &q, now_ms);
        (void)ipam_allocate(m, &q, now_ms, nullptr);
}

void plan_deleted(struct plan *ret, struct arena *a, struct ipam *m, const char *key, uint64_t now_ms)
{
        struct plan p = { .pending_reason = "" };
        struct plan_builder b = { .p = &p, .a = a, .m = m };

        ipam_get_assignment(m, key, &b.assigned);
        if (b.assigned.n > 0)
                plan_add_log(&b, PLAN_INFO, "serviceDeleted", "", "", "service deleted");
        ipam_set_external_ips(m, &(struct request){ .key = key }, nullptr, 0);
        ipam_set_foreign_ips(m, key, nullptr, 0);
        (void)ipam_release(m, key, now_ms);
        *ret = p;
}
