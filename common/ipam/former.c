/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up former addresses, by address and by Service. Pure: no I/O, clock or logging. */
#include "common/ipam/internal.h"

static int ip_key_cmp(const void *key, struct tree_node *node)
{
        return ipam_ip_cmp(key, &ipam_former_of(node)->loss.ip);
}

int ipam_former_cmp(struct tree_node *a, struct tree_node *b)
{
        const int c = ip_key_cmp(&ipam_former_of(a)->loss.ip, b);

        return c ? c : ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

struct tree_node *ipam_former_search(const struct ipam *m, const struct ip *ip)
{
        return tree_at_least(&m->formers, ip, ip_key_cmp);
}

bool ipam_is_former(const struct ipam *m, const struct ip *ip)
{
        return tree_find(&m->formers, ip, ip_key_cmp) != nullptr;
}

const struct ipam_former *ipam_former_of_family(const struct ipam_former *from, size_t f)
{
        while (from && ipam_family_index(from->loss.ip.family) != f)
                from = from->next;
        return from;
}

bool ipam_svc_remembers(const struct ipam_svc *s, const struct ip *ip)
{
        for (const struct ipam_former *x = s ? s->formers : nullptr; x; x = x->next)
                if (ip_equal(&x->loss.ip, ip))
                        return true;
        return false;
}

struct former_ips ipam_get_former_ips(const struct ipam *m, const char *key)
{
        const struct ipam_svc *s = m->formers.n > 0 ? ipam_svc_find(m, key) : nullptr;
        struct former_ips l = {};

        for (size_t f = 0; f < 2; f++)
                IPAM_FOREACH_FORMER (x, s, f)
                        l.v[l.n++] = x->loss;
        return l;
}
