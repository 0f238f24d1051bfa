/* SPDX-License-Identifier: Apache-2.0 */
/* Implements share groups and the rules for which Services may share an address. Pure: no I/O, clock or
 * logging. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

struct share_group_key {
        const char *share, *backend;
};

static int group_key_cmp(const void *key, struct tree_node *node)
{
        const struct share_group_key *k = key;
        const struct ipam_share_group *g = container_of(node, struct ipam_share_group, by_key);
        int c = strcmp(k->share, g->share_key);

        return c ? c : strcmp(k->backend, g->backend_key);
}

static int group_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_share_group *g = container_of(a, struct ipam_share_group, by_key);
        const struct share_group_key k = { g->share_key, g->backend_key };

        return group_key_cmp(&k, b);
}

struct ipam_share_group *ipam_group_find(const struct ipam *m, const struct request *q)
{
        const struct share_group_key k = { q->share_key, q->backend_key };
        struct tree_node *n = *q->share_key ? tree_find(&m->groups, &k, group_key_cmp) : nullptr;

        return n ? container_of(n, struct ipam_share_group, by_key) : nullptr;
}

struct tree_node *ipam_group_first(const struct ipam *m, const char *share)
{
        const struct share_group_key k = { share, "" };

        return tree_at_least(&m->groups, &k, group_key_cmp);
}

struct ipam_share_group *ipam_group_get(struct ipam *m, const struct request *q)
{
        size_t share_len = strlen(q->share_key) + 1, backend_len = strlen(q->backend_key) + 1;
        struct ipam_share_group *g = ipam_group_find(m, q);

        if (!g && *q->share_key) {
                g = xcalloc(1, sizeof(*g) + share_len + backend_len);
                memcpy(g->text, q->share_key, share_len);
                memcpy(g->text + share_len, q->backend_key, backend_len);
                g->share_key = g->text;
                g->backend_key = g->text + share_len;
                /* Cannot collide, because the lookup above found nothing. */
                ipam_tree_add(&m->groups, &g->by_key, group_cmp);
        }
        if (g)
                g->n_refs++;
        return g;
}

void ipam_group_put(struct ipam *m, struct ipam_share_group *g)
{
        assert(!g || g->n_refs > 0);
        if (!g || --g->n_refs > 0)
                return;
        assert(!g->allocs);
        tree_remove(&m->groups, &g->by_key);
        free(g);
}

void ipam_group_unlink(struct ipam_alloc *alloc)
{
        if (!alloc->group)
                return;
        *alloc->prev = alloc->next;
        if (alloc->next)
                alloc->next->prev = alloc->prev;
        alloc->group = nullptr;
}

void ipam_group_link(struct ipam_share_group *g, struct ipam_alloc *alloc)
{
        assert(!alloc->group && alloc->reuse_at_ms == 0); /* Its links must be unused. */
        alloc->group = g;
        alloc->next = g->allocs;
        alloc->prev = &g->allocs;
        if (alloc->next)
                alloc->next->prev = &alloc->next;
        g->allocs = alloc;
}

static bool has_unread_ports(const uint32_t *v, size_t n)
{
        return n > 0 && v[n - 1] == REQUEST_PORT_UNREAD;
}

uint32_t ipam_common_port(const uint32_t *a, size_t n_a, const uint32_t *b, size_t n_b)
{
        for (size_t i = 0, j = 0; i < n_a && j < n_b;) {
                if (a[i] == b[j])
                        return a[i];
                if (a[i] < b[j])
                        i++;
                else
                        j++;
        }
        return has_unread_ports(a, n_a) || has_unread_ports(b, n_b) ? REQUEST_PORT_UNREAD : 0;
}

/* True if a conflict with @s on @port is to be reported instead of that with @other. A proven conflict comes first,
 * because only that costs a Service its address. */
static bool is_better_blocker(
        const struct ipam_svc *s, uint32_t port, const struct ipam_svc *other, uint32_t other_port)
{
        const bool is_proven = port != REQUEST_PORT_UNREAD;

        if (!other)
                return true;
        if (is_proven != (other_port != REQUEST_PORT_UNREAD))
                return is_proven;
        return ipam_svc_cmp_age(s, other) < 0;
}

bool ipam_can_share(const struct ipam_svc *a, const struct ipam_svc *b)
{
        return a->group && a->group == b->group &&
                !ipam_common_port(a->ports, a->n_ports, b->ports, b->n_ports);
}

enum ipam_reason ipam_share_check(const struct ipam_alloc *alloc, const struct ipam_svc *self,
        const struct ipam_share_group *g, const uint32_t *ports, size_t n_ports,
        const struct ipam_svc **blocker, uint32_t *port)
{
        bool keys_fit = g && alloc->group == g;

        *blocker = nullptr;
        *port = 0;
        for (const struct ipam_slot *slot = alloc->owners; slot; slot = slot->next) {
                uint32_t taken;

                if (slot->svc == self)
                        continue;
                taken = keys_fit ? ipam_common_port(ports, n_ports, slot->svc->ports, slot->svc->n_ports) : 0;
                if ((taken || !keys_fit) && is_better_blocker(slot->svc, taken, *blocker, *port)) {
                        *blocker = slot->svc;
                        *port = taken;
                }
        }
        if (!*blocker)
                return 0;
        return keys_fit ? IPAM_PORT_TAKEN : IPAM_IN_USE;
}

enum ipam_reason ipam_share_check_request(const struct ipam *m, const struct ipam_alloc *alloc,
        const struct ipam_svc *self, const struct request *q, const struct ipam_svc **blocker, uint32_t *port)
{
        enum ipam_reason r =
                ipam_share_check(alloc, self, ipam_group_find(m, q), q->ports, q->n_ports, blocker, port);

        if (r != IPAM_IN_USE || !*q->share_key || !alloc->group)
                return r;
        return strcmp(q->share_key, alloc->group->share_key) == 0 ? IPAM_BACKEND_DIFFERS : IPAM_KEY_DIFFERS;
}

bool ipam_may_share(const struct ipam *m, const char *key, const char *other_key)
{
        return ipam_can_share(ipam_svc_find(m, key), ipam_svc_find(m, other_key));
}
