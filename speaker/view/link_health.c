/* SPDX-License-Identifier: Apache-2.0 */
/* Implements link_health.h. An interface that loses its carrier or is removed keeps its last known subnets.
 * The operating system removes the interface's addresses shortly afterwards, but clients still send their
 * requests on that LAN. */
#include "speaker/view/link_health.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define GONE_MAX 32

struct voices_link {
        struct link_state_iface link; /* A copy whose subnets point into this module's own allocation. */
        uint64_t sure_ms; /* Time from which a failure of the interface counts. */
        uint64_t until_ms; /* Time at which a removed interface is forgotten; 0 while the interface exists. */
};

void voices_fini(struct voices *t)
{
        free(t->links);
        *t = (struct voices){ .n = 0 };
}

static const struct voices_link *known(const struct voices *t, const char *name)
{
        for (size_t i = 0; i < t->n; i++)
                if (strcmp(t->links[i].link.name, name) == 0)
                        return &t->links[i];
        return NULL;
}

static bool is_wrong(const struct link_state_iface *l)
{
        return l->arp < LINK_STATE_UNKNOWN || l->ndp < LINK_STATE_UNKNOWN;
}

/* Appends @l to @to, and copies its subnets to @subnet_buf. @was is the interface's previous entry, or NULL
 * if the interface is new. */
static void add(
        struct voices *to, const struct link_state_iface *l, const struct voices_link *was, struct ip_prefix **room)
{
        const struct link_state_iface *from = was && l->arp <= LINK_STATE_NO_CARRIER ? &was->link : l;
        struct voices_link *k = &to->links[to->n++];
        bool same = was && was->link.arp == l->arp && was->link.ndp == l->ndp;

        k->link = *l;
        k->link.subnets = *room;
        k->link.n_subnets = from->n_subnets;
        if (from->n_subnets > 0)
                memcpy(*room, from->subnets, from->n_subnets * sizeof(**room));
        *room += from->n_subnets;
        if (is_wrong(l))
                k->sure_ms = same ? was->sure_ms : to->now_ms + VOICE_HOLD_MS;
}

static void find_due(struct voices *t)
{
        t->due_ms = UINT64_MAX;
        for (size_t i = 0; i < t->n; i++) {
                if (t->links[i].sure_ms > t->now_ms)
                        t->due_ms = MIN(t->due_ms, t->links[i].sure_ms);
                if (t->links[i].until_ms > t->now_ms)
                        t->due_ms = MIN(t->due_ms, t->links[i].until_ms);
        }
}

static bool is_forgotten(const struct voices_link *l, uint64_t now_ms)
{
        return l->until_ms != 0 && now_ms >= l->until_ms;
}

/* True if one of @links has this interface index. The index stays the same when an interface is renamed. */
static bool has_number(const struct link_state_iface *links, size_t n, unsigned index)
{
        size_t i = 0;

        while (i < n && links[i].index != index)
                i++;
        return i < n;
}

int voices_set(struct voices *t, const struct link_state_iface *links, size_t n, uint64_t now_ms)
{
        size_t size = (n + t->n + 1) * sizeof(struct voices_link), subnets = 0, n_gone = 0;
        struct voices now = { .now_ms = now_ms };
        struct ip_prefix *room;

        for (size_t i = 0; i < n; i++)
                subnets += links[i].n_subnets;
        for (size_t i = 0; i < t->n; i++)
                subnets += t->links[i].link.n_subnets;
        now.links = calloc(1, size + subnets * sizeof(*room));
        if (!now.links) {
                voices_fini(t);
                return -ENOMEM;
        }
        room = (struct ip_prefix *)(void *)((char *)now.links + size);
        for (size_t i = 0; i < n; i++)
                add(&now, &links[i], known(t, links[i].name), &room);
        for (size_t i = 0; i < t->n && n_gone < GONE_MAX; i++) {
                struct voices_link *was = &t->links[i];
                struct link_state_iface gone = was->link;

                if (known(&now, gone.name) || is_forgotten(was, now_ms))
                        continue;
                if (has_number(links, n, gone.index)) /* The interface was renamed, not removed. */
                        was->link.n_subnets = 0;
                gone.arp = gone.ndp = LINK_STATE_DOWN;
                add(&now, &gone, was, &room);
                now.links[now.n - 1].until_ms = was->until_ms ? was->until_ms : now_ms + VOICE_GONE_MS;
                n_gone++;
        }
        free(t->links);
        *t = now;
        find_due(t);
        return 0;
}

bool voices_tick(struct voices *t, uint64_t now_ms)
{
        if (!t->links || now_ms < t->due_ms)
                return false;
        t->now_ms = now_ms;
        find_due(t);
        return true;
}

uint64_t voices_deadline(const struct voices *t)
{
        return t->links ? t->due_ms : UINT64_MAX;
}

static bool may(const struct link_state_iface *l, const char *const *names, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (strcmp(names[i], l->name) == 0)
                        return true;
        return n == 0 && !l->in_vrf;
}

static bool is_on_subnet(const struct link_state_iface *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n_subnets; i++)
                if (ip_prefix_has(&l->subnets[i], ip))
                        return true;
        return false;
}

enum link_state voices_of(const struct voices *t, const struct ip *ip, const char *const *names, size_t n)
{
        enum link_state any = LINK_STATE_DOWN, there = LINK_STATE_DOWN;
        bool has_subnet = false;

        for (size_t i = 0; i < t->n; i++) {
                const struct link_state_iface *l = &t->links[i].link;
                enum link_state v = ip->family == IP_V6 ? l->ndp : l->arp;

                if (!may(l, names, n) || is_forgotten(&t->links[i], t->now_ms))
                        continue;
                if (v < LINK_STATE_UNKNOWN && t->now_ms < t->links[i].sure_ms)
                        v = LINK_STATE_UNKNOWN;
                any = MAX(any, v);
                if (!is_on_subnet(l, ip))
                        continue;
                has_subnet = true;
                there = MAX(there, v);
        }
        if (!t->links)
                return LINK_STATE_USABLE;
        return has_subnet ? there : any;
}

bool voice_is_refused(const struct link_state_iface *links, size_t n)
{
        bool refused = false;

        for (size_t i = 0; i < n; i++) {
                if (links[i].arp == LINK_STATE_USABLE || links[i].ndp == LINK_STATE_USABLE)
                        return false;
                refused |= links[i].arp == LINK_STATE_NO_SOCKET || links[i].ndp == LINK_STATE_NO_SOCKET;
        }
        return refused;
}
