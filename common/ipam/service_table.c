/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the hash table of registered Services, and the queries about one Service. Pure: no I/O, clock or
 * logging. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

/* Keys that differ only in their last digits hash to adjacent buckets, which improves cache locality. */
static uint32_t key_hash(const char *key)
{
        uint32_t h = 0;

        for (; *key; key++)
                h = h * 31 + (unsigned char)*key;
        return h;
}

struct ipam_svc *ipam_svc_find(const struct ipam *m, const char *key)
{
        uint32_t hash = key_hash(key);
        struct ipam_svc *s = m->n_buckets ? m->buckets[hash & (m->n_buckets - 1)] : nullptr;

        while (s && (s->hash != hash || strcmp(s->key, key) != 0))
                s = s->next;
        return s;
}

static void grow_table(struct ipam *m)
{
        size_t n = m->n_buckets ? m->n_buckets * 4 : 64;
        struct ipam_svc **buckets = xcalloc(n, sizeof(struct ipam_svc *));

        for (size_t i = 0; i < m->n_buckets; i++) {
                struct ipam_svc *s = m->buckets[i], *next;

                for (; s; s = next) {
                        next = s->next;
                        s->next = buckets[s->hash & (n - 1)];
                        buckets[s->hash & (n - 1)] = s;
                }
        }
        free(m->buckets);
        m->buckets = buckets;
        m->n_buckets = n;
}

struct ipam_svc *ipam_svc_new(struct ipam *m, const char *key)
{
        size_t len = strlen(key) + 1;
        struct ipam_svc *s = xcalloc(1, sizeof(*s) + len), **bucket;

        memcpy(s->key, key, len);
        s->hash = key_hash(key);
        s->slot[0].svc = s->slot[1].svc = s;
        if (2 * m->n_svcs >= m->n_buckets)
                grow_table(m);
        bucket = &m->buckets[s->hash & (m->n_buckets - 1)];
        s->next = *bucket;
        *bucket = s;
        m->n_svcs++;
        return s;
}

void ipam_svc_remove(struct ipam *m, struct ipam_svc *s)
{
        struct ipam_svc **b = &m->buckets[s->hash & (m->n_buckets - 1)];

        /* The caller frees @s next, so nothing else may point to it. */
        assert(!s->slot[0].alloc && !s->slot[1].alloc && !s->waiter && !s->is_dirty && !s->formers);
        while (*b != s)
                b = &(*b)->next;
        *b = s->next;
        m->n_svcs--;
}

bool ipam_svc_recorded_ip(const struct ipam_svc *s, size_t f, struct ip *ret)
{
        static const struct ip none[2] = { { .family = IP_V4 }, { .family = IP_V6 } };

        *ret = none[f];
        memcpy(ret->b, f ? s->recorded6 : s->recorded4, f ? sizeof(s->recorded6) : sizeof(s->recorded4));
        return !ip_equal(ret, &none[f]);
}

void ipam_recount_services(struct ipam *m)
{
        for (size_t i = 0; i < m->n_pools; i++)
                m->by_name[i]->n_services = 0;
        for (size_t i = 0; i < m->n_buckets; i++)
                for (const struct ipam_svc *s = m->buckets[i]; s; s = s->next) {
                        const struct ipam_alloc *a = s->slot[0].alloc, *b = s->slot[1].alloc;

                        if (a)
                                a->pool->n_services++;
                        if (b && b->pool != a->pool)
                                b->pool->n_services++;
                }
}

bool ipam_get_assignment(const struct ipam *m, const char *key, struct ipam_assignment *ret)
{
        const struct ipam_svc *s = ipam_svc_find(m, key);

        *ret = (struct ipam_assignment){};
        for (size_t i = 0; s && i < 2 && s->slot[i].alloc; i++) {
                ret->ips[i] = s->slot[i].alloc->ip;
                ret->pools[i] = s->slot[i].alloc->pool->spec->name;
                ret->is_new[i] = s->slot[i].alloc->is_new;
                ret->n++;
        }
        return s != nullptr;
}

bool ipam_is_assigned(const struct ipam *m, const char *key, const struct ip *ip)
{
        struct ipam_assignment assigned;

        (void)ipam_get_assignment(m, key, &assigned); /* An unknown Service has no addresses. */
        return (assigned.n > 0 && ip_equal(ip, &assigned.ips[0])) ||
                (assigned.n > 1 && ip_equal(ip, &assigned.ips[1]));
}

uint64_t ipam_get_user_data(const struct ipam *m, const char *key)
{
        const struct ipam_svc *s = ipam_svc_find(m, key);

        return s ? s->user_data : 0;
}

void ipam_set_user_data(struct ipam *m, const char *key, uint64_t value)
{
        struct ipam_svc *s = ipam_svc_find(m, key);

        if (s)
                s->user_data = value;
}
