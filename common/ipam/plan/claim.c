/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which addresses a Service starts from. Pure: no I/O, clock or logging.
 *
 * The allocator's state takes precedence over the Service's status, because the cached status may predate the
 * controller's last write, or another client may have cleared it. The status is used only where the allocator
 * knows nothing, as after a restart. */
#include <string.h>

#include "common/ipam/plan/internal.h"

static bool wants_family(const struct request *q, const struct ip *ip)
{
        if (q->error == REQUEST_BAD_CLUSTER_IPS)
                return true; /* The Service's families are unknown, so keep every address. */
        return ip->family == IP_V4 ? q->want4 : q->want6;
}

bool plan_condition_names_ip(const struct service *s, const struct ip *ip)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);
        struct condition_ips listed = condition_ips_parse(c ? c->message : "");

        return condition_ips_has(&listed, ip);
}

/* True if @ip is a node address although the condition says that a different address was assigned. ServiceLB
 * of k3s repeatedly overwrites the status in this way. */
static bool is_overwritten(const struct ipam *m, const struct service *s, const struct ip *ip)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);

        return c && ipam_is_node_ip(m, ip) && strcmp(c->reason, PLAN_REASON_SWAP) != 0 &&
                condition_ips_parse(c->message).n > 0 && !plan_condition_names_ip(s, ip);
}

bool plan_in_status(const struct request *q, const struct ip *ip)
{
        for (size_t i = 0; i < q->n_current; i++)
                if (ip_equal(&q->current[i], ip))
                        return true;
        return false;
}

bool plan_same_ips(const struct request *q, const struct ipam_assignment *assigned)
{
        bool same = !q->current_is_malformed && q->n_current == assigned->n;

        for (size_t i = 0; same && i < assigned->n; i++)
                same = ip_equal(&q->current[i], &assigned->ips[i]);
        return same;
}

/* True if the Service waits for @ip to leave a status that cannot be updated, although another address would do. */
static bool waits_in_vain(const struct ipam *m, const struct request *q, const struct ip *ip)
{
        return q->n_ips == 0 && !plan_in_status(q, ip) && ipam_is_release_stuck(m, ip, q->key);
}

size_t plan_ips_to_claim(
        const struct ipam *m, const struct service *s, struct request *q, struct ip ips[static 2])
{
        struct ipam_assignment assigned;
        bool has[2] = { false, false };
        size_t n = 0;

        ipam_get_assignment(m, q->key, &assigned);
        for (size_t i = 0; i < assigned.n; i++) {
                if (waits_in_vain(m, q, &assigned.ips[i])) {
                        q->loss_causes[assigned.ips[i].family == IP_V6] = FORMER_SHARING;
                        continue;
                }
                has[assigned.ips[i].family == IP_V6] = true;
                if (wants_family(q, &assigned.ips[i]))
                        ips[n++] = assigned.ips[i];
        }
        for (size_t i = 0; i < q->n_current; i++)
                if (!has[q->current[i].family == IP_V6] && wants_family(q, &q->current[i]) &&
                        !is_overwritten(m, s, &q->current[i])) {
                        q->current_is_confirmed |= plan_condition_names_ip(s, &q->current[i]);
                        ips[n++] = q->current[i];
                }
        return n;
}

void plan_accept_status(struct plan_builder *b, struct ip *ips, size_t n)
{
        char old[IP_TEXT_MAX], written[IP_TEXT_MAX];

        for (size_t i = 0; i < n * b->q.n_current; i++) {
                const struct ip *theirs = &b->q.current[i / n];
                struct ip *own = &ips[i % n];
                const bool is_accepted = own->family == theirs->family && !ip_equal(own, theirs) &&
                        ipam_may_accept(b->m, &b->q, theirs);

                if (!is_accepted)
                        continue;
                plan_add_event(b, true, "StatusAccepted",
                        plan_format_message(b->a,
                                "another client wrote the IP %s into the status. It is free, so it replaces %s",
                                ip_format(theirs, written), ip_format(own, old)));
                plan_add_fix_to_last_event(
                        b, "That is expected during a restore. Otherwise, " PLAN_REQUEST_OLD_IP);
                plan_add_log(b, PLAN_INFO, "clearAssignment", "statusAccepted", "",
                        "accepting the IP that another client wrote");
                *own = *theirs;
                b->q.loss_causes[own->family == IP_V6] = FORMER_STATUS;
        }
}

bool plan_keeps_nothing(const struct request *q)
{
        return q->error == REQUEST_NO_CLUSTER_IPS || q->error == REQUEST_NOT_ENOUGH_CLUSTER_IPS;
}

bool plan_is_managed(const struct plan_conf *conf, const struct service *s)
{
        return s->is_load_balancer && service_class_matches(s, conf->lb_class);
}

void plan_claim_quietly(struct ipam *m, const struct plan_conf *conf, const struct service *s,
        struct request *q, uint64_t now_ms)
{
        struct ip ips[2];
        size_t n;

        (void)plan_reclaim_apply(q, s, conf->wall_s); /* plan_service() reports a refusal. */
        n = plan_keeps_nothing(q) ? 0 : plan_ips_to_claim(m, s, q, ips);
        ipam_claim(m, q, ips, n, now_ms, nullptr);
}

void plan_claim_only(
        struct ipam *m, const struct plan_conf *conf, const struct plan_input *in, uint64_t now_ms)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        struct request q;

        request_init(&q, a, in->service, in->ns_labels);
        if (plan_is_managed(conf, in->service))
                plan_claim_quietly(m, conf, in->service, &q, now_ms);
}
