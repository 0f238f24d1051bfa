/* SPDX-License-Identifier: Apache-2.0 */
/* What another program wrote into a status, and which one, in words. Pure. */
#include <string.h>

#include "common/ipam/plan.h"

const char *plan_theirs(struct arena *a, const struct ipam *m, const char *key, const struct service *s)
{
        const char *list = "", *by = kv_get(&s->meta.labels, "implementation");
        bool nodes = true;
        struct ip ip;

        for (size_t i = 0; i < s->n_ingress; i++) {
                const struct service_ingress *in = &s->ingress[i];
                bool is_ip = ip_parse(&ip, in->ip) == 0;

                if (is_ip && ipam_holds(m, key, &ip))
                        continue;
                nodes &= is_ip && ipam_is_node(m, &ip);
                list = arena_printf(
                        a, "%s%s%.253s", list, *list ? ", " : "", *in->ip ? in->ip : in->hostname);
        }
        if (*list == '\0')
                return "";
        if (by && strcmp(by, "kube-vip") == 0) /* its cloud provider marks what it serves */
                return arena_printf(a, "%s was written by kube-vip", list);
        return arena_printf(a, "%s was written by %.128s%s", list,
                s->ingress_by ? s->ingress_by : "somebody else",
                nodes ? ", as ServiceLB of k3s writes addresses of nodes" : "");
}
