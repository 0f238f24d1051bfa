/* SPDX-License-Identifier: Apache-2.0 */
/* Formats the annotation that records a Service's addresses, and explains why they were not restored. Pure: no I/O,
 * clock or logging. */
#include "common/ipam/plan.h"

static void add_ip(struct buf *out, const struct ip *ip)
{
        char text[IP_TEXT_MAX];

        buf_addf(out, "%s%s", out->len > 0 ? "," : "", ip_format(ip, text));
}

const char *plan_format_record(
        struct arena *a, const struct request *q, const struct ipam_assignment *assigned)
{
        CLEANUP(buf_fini) struct buf text = {};

        assert(assigned->n > 0);
        for (size_t i = 0; i < assigned->n; i++)
                add_ip(&text, &assigned->ips[i]);
        for (size_t i = 0; i < q->n_recorded; i++)
                if (!request_find_family(assigned->ips, assigned->n, q->recorded[i].family))
                        add_ip(&text, &q->recorded[i]);
        return arena_dup(a, buf_str(&text));
}

static bool is_replaced(
        const struct request *q, const struct ipam_assignment *assigned, const struct ip *recorded)
{
        const struct ip *now = request_find_family(assigned->ips, assigned->n, recorded->family);

        return now && !ip_equal(now, recorded) &&
                !request_find_family(q->current, q->n_current, recorded->family);
}

const char *plan_explain_unrestored(struct arena *a, const struct ipam *m, const struct request *q,
        const struct ipam_assignment *assigned)
{
        const bool is_unreadable = q->record_is_malformed && q->n_current == 0;
        struct ipam_rejection_list list = {};
        char text[IPAM_MESSAGE_MAX];

        if (is_unreadable)
                return "it is not one IP, or one of each family";
        for (size_t i = 0; i < q->n_recorded; i++) {
                if (!is_replaced(q, assigned, &q->recorded[i]))
                        continue;
                if (q->n_ips > 0)
                        return "the Service requests another IP";
                list.v[list.n] = ipam_check_recorded(m, q, &q->recorded[i]);
                list.n += list.v[list.n].reason != 0;
        }
        return arena_dup(a, ipam_format_rejections(&list, text));
}
