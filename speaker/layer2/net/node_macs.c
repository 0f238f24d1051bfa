/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_macs.h. The cache maps a MAC address to an IP address, not to a Node, so it stays valid when the
 * table is replaced. Pure: no I/O, clock or logging. */
#include "speaker/layer2/net/node_macs.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/tree.h"

/* Delay before the second sweep for a MAC address. It doubles up to REFRESH_MS. */
constexpr int RETRY_MS = 1000;
constexpr int REFRESH_MS = NODE_MACS_KEEP_MS / 2;
constexpr int LISTEN_MS = 2000; /* How long replies count after the last request. */
constexpr int REQUESTS_PER_CALL = 64;
constexpr int REQUEST_MS = 1000 / NODE_MACS_PER_S;

struct node_macs_table {
        size_t n, n_without_speaker;
        struct node_macs_address v[]; /* Sorted by IP address, and followed by the names. */
};

struct node_macs_entry {
        struct tree_node node;
        uint8_t mac[6];
        struct ip ip; /* The address for which it last answered. */
        uint64_t answered_until_ms; /* Until this time, `ip` counts. */
        uint64_t proxy_until_ms; /* Until this time, it counts as having answered for two Nodes. */
        uint64_t pending_until_ms;
        uint64_t used_ms; /* The time of the last lookup or reply. */
        uint64_t next_sweep_ms; /* Until this time, a lookup starts no sweep. */
        uint32_t retry_ms;
};

/* The order of the requests. The Nodes on the interface's subnets are the most likely to answer. */
enum node_macs_pass { WITH_SPEAKER, ON_SUBNET, OFF_SUBNET, N_PASSES };

struct node_macs_sweep {
        unsigned ifindex; /* 0 if the slot is free. */
        size_t step; /* The pass, times the size of the table, plus the index of the next address. */
};

struct node_macs {
        struct node_macs_table *table; /* May be nullptr. */
        struct tree cache;
        struct node_macs_sweep sweeps[NODE_MACS_SWEEPS];
        uint64_t listen_until_ms;
        uint64_t paid_until_ms; /* When the requests so far would have ended at NODE_MACS_PER_S. */
        uint64_t next_purge_ms;
};

/* ---- the table ---- */

static int by_ip(const void *a, const void *b)
{
        return ip_cmp(a, b);
}

/* Keeps one entry for each address that exactly one Node has. */
static void drop_shared_addresses(struct node_macs_table *t)
{
        size_t kept = 0;

        for (size_t first = 0, end; first < t->n; first = end) {
                bool shared = false;

                for (end = first + 1; end < t->n && ip_equal(&t->v[end].ip, &t->v[first].ip); end++)
                        shared |= strcmp(t->v[end].node, t->v[first].node) != 0;
                if (shared)
                        continue;
                t->n_without_speaker += !t->v[first].has_speaker;
                t->v[kept++] = t->v[first];
        }
        t->n = kept;
}

struct node_macs_table *node_macs_table_new(const struct node_macs_address *v, size_t n)
{
        struct node_macs_table *t;
        size_t names_size = 0;
        char *names;

        n = MIN(n, (size_t)NODE_MACS_ADDRESSES_MAX);
        for (size_t i = 0; i < n; i++)
                names_size += strlen(v[i].node) + 1;
        t = xcalloc(1, sizeof(*t) + n * sizeof(*v) + names_size);
        names = (char *)(t->v + n);
        for (; t->n < n; t->n++) {
                t->v[t->n] = v[t->n];
                t->v[t->n].node = names;
                names = mempcpy(names, v[t->n].node, strlen(v[t->n].node) + 1);
        }
        qsort(t->v, n, sizeof(*v), by_ip);
        drop_shared_addresses(t);
        return t;
}

static const struct node_macs_address *find_address(const struct node_macs *m, const struct ip *ip)
{
        return m->table ? bsearch(ip, m->table->v, m->table->n, sizeof(m->table->v[0]), by_ip) : nullptr;
}

bool node_macs_has_address(const struct node_macs *m, const char *node, const struct ip *ip)
{
        const struct node_macs_address *a = find_address(m, ip);

        return a && strcmp(a->node, node) == 0;
}

/* ---- the cache ---- */

static struct node_macs_entry *entry_of(struct tree_node *node)
{
        return container_of(node, struct node_macs_entry, node);
}

static int compare_mac(const void *mac, struct tree_node *node)
{
        return memcmp(mac, entry_of(node)->mac, 6);
}

static int compare_entries(struct tree_node *a, struct tree_node *b)
{
        return compare_mac(entry_of(a)->mac, b);
}

/* Frees the unused entries. This takes time, so it runs at most once in RETRY_MS. */
static void purge(struct node_macs *m, uint64_t now_ms)
{
        if (now_ms < m->next_purge_ms)
                return;
        m->next_purge_ms = now_ms + RETRY_MS;
        for (struct tree_node *node = tree_first(&m->cache), *next; node; node = next) {
                next = tree_next(node);
                if (now_ms - entry_of(node)->used_ms < NODE_MACS_KEEP_MS)
                        continue;
                tree_remove(&m->cache, node);
                free(entry_of(node));
        }
}

static struct node_macs_entry *add_entry(struct node_macs *m, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct node_macs_entry *e;

        purge(m, now_ms);
        if (m->cache.n >= 2 * m->table->n + NODE_MACS_OTHERS)
                return nullptr;
        e = xcalloc(1, sizeof(*e));
        memcpy(e->mac, mac, 6);
        e->pending_until_ms = now_ms + NODE_MACS_REPLY_MS;
        (void)tree_insert(&m->cache, &e->node, compare_entries); /* The key is not in the tree. */
        return e;
}

/* Returns nullptr if there is no entry and no room for one. */
static struct node_macs_entry *use_entry(struct node_macs *m, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct tree_node *found = tree_find(&m->cache, mac, compare_mac);
        struct node_macs_entry *e = found ? entry_of(found) : add_entry(m, mac, now_ms);

        if (e)
                e->used_ms = now_ms;
        return e;
}

static const struct node_macs_address *answered_address(
        const struct node_macs *m, const struct node_macs_entry *e, uint64_t now_ms)
{
        return now_ms < e->answered_until_ms ? find_address(m, &e->ip) : nullptr;
}

void node_macs_on_reply(
        struct node_macs *m, const struct ip *ip, const uint8_t mac[static 6], uint64_t now_ms)
{
        const struct node_macs_address *address = now_ms < m->listen_until_ms ? find_address(m, ip) : nullptr;
        struct node_macs_entry *e = address ? use_entry(m, mac, now_ms) : nullptr;
        const struct node_macs_address *earlier;
        bool is_second_node;

        if (!e)
                return;
        earlier = answered_address(m, e, now_ms);
        is_second_node = earlier && strcmp(earlier->node, address->node) != 0;
        if (is_second_node)
                e->proxy_until_ms = now_ms + NODE_MACS_KEEP_MS;
        e->ip = *ip;
        e->answered_until_ms = now_ms + NODE_MACS_KEEP_MS;
        e->next_sweep_ms = now_ms + REFRESH_MS;
        e->pending_until_ms = 0;
}

/* ---- sweeps ---- */

static struct node_macs_sweep *find_sweep(struct node_macs *m, unsigned ifindex)
{
        for (size_t i = 0; i < NODE_MACS_SWEEPS; i++)
                if (m->sweeps[i].ifindex == ifindex)
                        return &m->sweeps[i];
        return nullptr;
}

static void start_sweep(struct node_macs *m, unsigned ifindex, uint64_t now_ms)
{
        struct node_macs_sweep *free_slot = find_sweep(m, 0);

        m->listen_until_ms = now_ms + LISTEN_MS;
        if (find_sweep(m, ifindex))
                return;
        if (free_slot)
                *free_slot = (struct node_macs_sweep){ .ifindex = ifindex };
}

bool node_macs_is_sweeping(const struct node_macs *m)
{
        for (size_t i = 0; i < NODE_MACS_SWEEPS; i++)
                if (m->sweeps[i].ifindex != 0)
                        return true;
        return false;
}

/* Returns N_PASSES for an address that is not asked for. */
static enum node_macs_pass pass_of(const struct node_macs_address *a, const struct linktab_link *l)
{
        if (linktab_link_has_ip(l, &a->ip))
                return N_PASSES;
        if (a->has_speaker)
                return WITH_SPEAKER;
        return linktab_link_subnet_contains(l, &a->ip) ? ON_SUBNET : OFF_SUBNET;
}

static bool has_budget(const struct node_macs *m, uint64_t now_ms)
{
        return m->paid_until_ms + REQUEST_MS <= now_ms + (uint64_t)NODE_MACS_BURST * REQUEST_MS;
}

/* Returns true if the sweep has ended. */
static bool continue_sweep(
        struct node_macs *m, struct node_macs_sweep *s, const struct node_macs_io *io, uint64_t now_ms)
{
        const struct linktab_link *l = io->get_link(io->ctx, s->ifindex);
        const size_t n = m->table->n;

        if (!l)
                return true;
        for (unsigned sent = 0; s->step < N_PASSES * n; s->step++) {
                const struct node_macs_address *a = &m->table->v[s->step % n];
                const bool may_send = sent < REQUESTS_PER_CALL && has_budget(m, now_ms);

                if (pass_of(a, l) != s->step / n)
                        continue;
                if (!may_send)
                        return false;
                if (!io->ask(io->ctx, l, &a->ip))
                        return false;
                sent++;
                m->paid_until_ms = MAX(m->paid_until_ms, now_ms) + REQUEST_MS;
                m->listen_until_ms = now_ms + LISTEN_MS;
        }
        return true;
}

void node_macs_send(struct node_macs *m, const struct node_macs_io *io, uint64_t now_ms)
{
        for (struct node_macs_sweep *s = m->sweeps; s < m->sweeps + NODE_MACS_SWEEPS; s++) {
                if (s->ifindex == 0)
                        continue;
                if (continue_sweep(m, s, io, now_ms))
                        s->ifindex = 0;
        }
}

/* ---- lookups ---- */

struct node_macs_result node_macs_find(
        struct node_macs *m, const uint8_t mac[static 6], unsigned ifindex, uint64_t now_ms)
{
        const bool any_without_speaker = m->table && m->table->n_without_speaker > 0;
        struct node_macs_entry *e = any_without_speaker ? use_entry(m, mac, now_ms) : nullptr;
        const struct node_macs_address *address;
        bool is_wanted;

        if (!e)
                return (struct node_macs_result){};
        if (now_ms >= e->next_sweep_ms) {
                e->retry_ms = MIN(MAX(2 * e->retry_ms, (uint32_t)RETRY_MS), (uint32_t)REFRESH_MS);
                e->next_sweep_ms = now_ms + e->retry_ms;
                start_sweep(m, ifindex, now_ms);
        }
        address = answered_address(m, e, now_ms);
        is_wanted = address && !address->has_speaker && now_ms >= e->proxy_until_ms;
        return (struct node_macs_result){ is_wanted ? address : nullptr, now_ms < e->pending_until_ms };
}

/* ---- lifecycle ---- */

void node_macs_set_table(struct node_macs *m, struct node_macs_table *table)
{
        free(m->table);
        m->table = table;
        /* The positions of the sweeps no longer apply, and any MAC address may be that of a new Node. */
        for (size_t i = 0; i < NODE_MACS_SWEEPS; i++)
                m->sweeps[i].step = 0;
        TREE_FOREACH (node, &m->cache) {
                entry_of(node)->next_sweep_ms = 0;
                entry_of(node)->retry_ms = 0;
        }
}

struct node_macs *node_macs_new(void)
{
        return xcalloc(1, sizeof(struct node_macs));
}

struct node_macs *node_macs_free(struct node_macs *m)
{
        if (!m)
                return nullptr;
        for (struct tree_node *node; (node = tree_pop_any(&m->cache)) != nullptr;)
                free(entry_of(node));
        free(m->table);
        free(m);
        return nullptr;
}
