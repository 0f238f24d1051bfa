/* SPDX-License-Identifier: Apache-2.0 */
/* Implements link_health.h. An interface that loses its carrier or is removed keeps its last known subnets.
 * The operating system removes the interface's addresses shortly afterwards, but clients still send their
 * requests on that LAN. */
#include "speaker/layer2/view/link_health.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/election/fitness.h"

constexpr int REMOVED_MAX = 32;

struct link_health_entry {
        struct link_state_iface link; /* A copy whose subnets point into this module's own allocation. */
        uint64_t confirm_ms; /* Time from which a failure of the interface counts. */
        /* Time at which a removed interface is forgotten; 0 while the interface exists. */
        uint64_t forget_ms;
};

void link_health_fini(struct link_health *health)
{
        free(health->links);
        *health = (struct link_health){};
}

static const struct link_health_entry *find_by_name(const struct link_health *health, const char *name)
{
        for (size_t i = 0; i < health->n; i++)
                if (strcmp(health->links[i].link.name, name) == 0)
                        return &health->links[i];
        return nullptr;
}

static bool is_failed(const struct link_state_iface *l)
{
        return l->arp < LINK_STATE_UNKNOWN || l->ndp < LINK_STATE_UNKNOWN;
}

/* Appends @l to @to, and copies its subnets to @subnet_buf. @was is the interface's previous entry, or
 * nullptr if the interface is new. */
static void add_entry(struct link_health *to, const struct link_state_iface *l,
        const struct link_health_entry *was, struct ip_prefix **subnet_buf)
{
        const struct link_state_iface *from = was && l->arp <= LINK_STATE_NO_CARRIER ? &was->link : l;
        struct link_health_entry *entry = &to->links[to->n++];
        bool same = was && was->link.arp == l->arp && was->link.ndp == l->ndp;

        entry->link = *l;
        entry->link.subnets = *subnet_buf;
        entry->link.n_subnets = from->n_subnets;
        if (from->n_subnets > 0)
                memcpy(*subnet_buf, from->subnets, from->n_subnets * sizeof(**subnet_buf));
        *subnet_buf += from->n_subnets;
        if (is_failed(l))
                entry->confirm_ms = same ? was->confirm_ms : to->now_ms + LINK_HEALTH_DEBOUNCE_MS;
}

static void update_deadline(struct link_health *health)
{
        health->due_ms = UINT64_MAX;
        for (size_t i = 0; i < health->n; i++) {
                if (health->links[i].confirm_ms > health->now_ms)
                        health->due_ms = MIN(health->due_ms, health->links[i].confirm_ms);
                if (health->links[i].forget_ms > health->now_ms)
                        health->due_ms = MIN(health->due_ms, health->links[i].forget_ms);
        }
}

static bool is_forgotten(const struct link_health_entry *l, uint64_t now_ms)
{
        return l->forget_ms != 0 && now_ms >= l->forget_ms;
}

/* True if one of @links has this interface index. The index stays the same when an interface is renamed. */
static bool has_ifindex(const struct link_state_iface *links, size_t n, unsigned index)
{
        size_t i = 0;

        while (i < n && links[i].index != index)
                i++;
        return i < n;
}

void link_health_set(
        struct link_health *health, const struct link_state_iface *links, size_t n, uint64_t now_ms)
{
        size_t size = (n + health->n + 1) * sizeof(struct link_health_entry), subnets = 0, n_removed = 0;
        struct link_health now = { .now_ms = now_ms };
        struct ip_prefix *subnet_buf;

        /* Count the subnets to allocate. An interface may keep the subnets of its previous entry, which is
         * found by name. Count these for each interface, because after lost netlink messages several
         * interfaces can briefly have the same name. */
        for (size_t i = 0; i < n; i++) {
                const struct link_health_entry *was = find_by_name(health, links[i].name);

                subnets += MAX(links[i].n_subnets, was ? was->link.n_subnets : 0);
        }
        for (size_t i = 0; i < health->n; i++)
                subnets += health->links[i].link.n_subnets;
        now.links = xcalloc(1, size + subnets * sizeof(*subnet_buf));
        subnet_buf = (struct ip_prefix *)(void *)((char *)now.links + size);
        for (size_t i = 0; i < n; i++)
                add_entry(&now, &links[i], find_by_name(health, links[i].name), &subnet_buf);
        for (size_t i = 0; i < health->n && n_removed < REMOVED_MAX; i++) {
                struct link_health_entry *was = &health->links[i];
                struct link_state_iface removed = was->link;

                if (find_by_name(&now, removed.name) || is_forgotten(was, now_ms))
                        continue;
                if (has_ifindex(links, n, removed.index)) /* The interface was renamed, not removed. */
                        was->link.n_subnets = 0;
                removed.arp = removed.ndp = LINK_STATE_DOWN;
                add_entry(&now, &removed, was, &subnet_buf);
                now.links[now.n - 1].forget_ms =
                        was->forget_ms ? was->forget_ms : now_ms + LINK_HEALTH_RETAIN_MS;
                n_removed++;
        }
        free(health->links);
        *health = now;
        update_deadline(health);
}

bool link_health_tick(struct link_health *health, uint64_t now_ms)
{
        if (!health->links || now_ms < health->due_ms)
                return false;
        health->now_ms = now_ms;
        update_deadline(health);
        return true;
}

uint64_t link_health_deadline(const struct link_health *health)
{
        return health->links ? health->due_ms : UINT64_MAX;
}

static bool is_allowed(const struct link_state_iface *l, const char *const *names, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (strcmp(names[i], l->name) == 0)
                        return true;
        return n == 0 && !l->in_vrf && !fitness_is_pod_device(l->name);
}

static bool is_on_subnet(const struct link_state_iface *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n_subnets; i++)
                if (ip_prefix_has(&l->subnets[i], ip))
                        return true;
        return false;
}

enum link_state link_health_state(
        const struct link_health *health, const struct ip *ip, const char *const *names, size_t n)
{
        enum link_state best = LINK_STATE_DOWN, best_on_subnet = LINK_STATE_DOWN;
        bool has_subnet = false;

        for (size_t i = 0; i < health->n; i++) {
                const struct link_state_iface *l = &health->links[i].link;
                enum link_state v = ip->family == IP_V6 ? l->ndp : l->arp;

                if (!is_allowed(l, names, n) || is_forgotten(&health->links[i], health->now_ms))
                        continue;
                if (v < LINK_STATE_UNKNOWN && health->now_ms < health->links[i].confirm_ms)
                        v = LINK_STATE_UNKNOWN;
                best = MAX(best, v);
                if (!is_on_subnet(l, ip))
                        continue;
                has_subnet = true;
                best_on_subnet = MAX(best_on_subnet, v);
        }
        if (!health->links)
                return LINK_STATE_USABLE;
        return has_subnet ? best_on_subnet : best;
}

bool link_health_no_sockets(const struct link_state_iface *links, size_t n)
{
        bool failed = false;

        for (size_t i = 0; i < n; i++) {
                if (links[i].arp == LINK_STATE_USABLE || links[i].ndp == LINK_STATE_USABLE)
                        return false;
                failed |= links[i].arp == LINK_STATE_NO_SOCKET || links[i].ndp == LINK_STATE_NO_SOCKET;
        }
        return failed;
}
