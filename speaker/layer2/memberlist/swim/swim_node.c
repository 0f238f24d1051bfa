/* SPDX-License-Identifier: Apache-2.0 */
/* The SWIM member table: a hash table by name, an array in probe order, and a list of dead and left members
 * by age. Also keeps tombstones (the addresses of dead members that were reaped, that is, removed from the
 * table), and emits events about members. Pure: no I/O, clock or logging.
 *
 * Names are hashed with a random seed, so that an attacker cannot choose colliding names. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/memberlist/swim/swim_internal.h"

uint64_t swim_hash(const struct swim *s, const void *name, size_t n)
{
        const uint8_t *p = name;
        struct rng mix = { s->hash_seed };

        for (size_t i = 0; i < n; i++)
                mix.state = (mix.state ^ p[i]) * UINT64_C(0x100000001b3);
        return rng_next(&mix);
}

bool swim_is_dead_or_left(const struct swim_node *n)
{
        return n->state == SWIM_DEAD || n->state == SWIM_LEFT;
}

struct memberlist_bytes swim_name_of(const struct swim_node *n)
{
        return (struct memberlist_bytes){ (const uint8_t *)n->name, n->hh.keylen };
}

/* Converts an address from a message. Go encodes IPv4 either as 4 bytes or as a 16-byte IPv4-mapped
 * address. */
bool swim_addr_of(struct swim_addr *ret, struct memberlist_bytes addr, uint16_t port)
{
        static const uint8_t mapped[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };
        struct swim_addr a = { .port = port };

        if (addr.n == 16 && memcmp(addr.p, mapped, sizeof(mapped)) == 0)
                addr = (struct memberlist_bytes){ addr.p + sizeof(mapped), 4 };
        if (addr.n != 4 && addr.n != 16)
                return false;
        a.ip.family = addr.n == 4 ? IP_V4 : IP_V6;
        memcpy(a.ip.b, addr.p, addr.n);
        *ret = a;
        return true;
}

bool swim_node_addr(const struct swim_node *n, struct swim_addr *ret)
{
        return swim_addr_of(ret, (struct memberlist_bytes){ n->addr, n->n_addr }, n->port);
}

void swim_member_of(const struct swim *s, const struct swim_node *n, struct swim_member *ret)
{
        *ret = (struct swim_member){
                .name = n->name,
                .status = n->state,
                .incarnation = n->incarnation,
                .meta = n->meta,
                .n_meta = n->n_meta,
                .self = n == s->self,
        };
        /* Cannot fail: the address was validated when the member was added. */
        (void)swim_addr_of(&ret->addr, (struct memberlist_bytes){ n->addr, n->n_addr }, n->port);
        memcpy(ret->vsn, n->vsn, sizeof(ret->vsn));
}

void swim_emit(struct swim *s, enum swim_event_type type, const struct swim_node *n, unsigned n_missed,
        const char *message)
{
        struct swim_member m;

        swim_member_of(s, n, &m);
        s->conf.event(s->conf.ctx,
                &(struct swim_event){ .type = type, .member = &m, .n_missed = n_missed, .message = message });
}

struct swim_node *swim_node_find(const struct swim *s, const void *name, size_t n)
{
        struct swim_node *found = nullptr;
        unsigned hash;

        if (n == 0 || n > SWIM_NAME_MAX)
                return nullptr;
        hash = (unsigned)swim_hash(s, name, n);
        HASH_FIND_BYHASHVALUE(hh, s->by_name, name, (unsigned)n, hash, found);
        return found;
}

static void dead_list_append(struct swim *s, struct swim_node *n)
{
        n->older = s->newest_dead;
        n->newer = nullptr;
        if (s->newest_dead)
                s->newest_dead->newer = n;
        else
                s->oldest_dead = n;
        s->newest_dead = n;
        s->n_dead_or_left++;
}

static void dead_list_remove(struct swim *s, struct swim_node *n)
{
        assert(s->n_dead_or_left > 0);
        assert(n->older || s->oldest_dead == n);
        if (n->older)
                n->older->newer = n->newer;
        else
                s->oldest_dead = n->newer;
        if (n->newer)
                n->newer->older = n->older;
        else
                s->newest_dead = n->older;
        n->older = n->newer = nullptr;
        s->n_dead_or_left--;
}

void swim_node_set_state(struct swim *s, struct swim_node *n, enum swim_status state)
{
        bool was_listed = swim_is_dead_or_left(n), must_list = state == SWIM_DEAD || state == SWIM_LEFT;

        assert(state != n->state);
        assert(!was_listed || state == SWIM_ALIVE); /* Only an alive message ends the dead and left states. */
        assert((state == SWIM_SUSPECT) == (n->suspect != nullptr));
        /* Unless it is leaving, the local member stays alive and refutes suspect and dead messages. */
        assert(n != s->self || state == SWIM_ALIVE || s->leaving);
        if (was_listed)
                dead_list_remove(s, n);
        n->state = state;
        n->changed_ms = s->now_ms;
        if (must_list)
                dead_list_append(s, n);
}

void swim_node_set_meta(struct swim_node *n, const uint8_t *meta, size_t len)
{
        uint8_t *copy = nullptr;

        if (len > 0) {
                copy = xmalloc(len);
                memcpy(copy, meta, len);
        }
        free(n->meta);
        n->meta = copy;
        n->n_meta = (uint32_t)len;
}

void swim_node_set_addr(struct swim_node *n, struct memberlist_bytes addr, uint16_t port)
{
        assert(addr.n == 4 || addr.n == 16); /* Callers validate a received address first. */
        memset(n->addr, 0, sizeof(n->addr));
        memcpy(n->addr, addr.p, addr.n);
        n->n_addr = (uint8_t)addr.n;
        n->port = port;
}

/* Makes room for one more member. Live members are never evicted, however many names an attacker invents. */
static bool make_room(struct swim *s)
{
        struct swim_node *n = s->oldest_dead;

        if (s->n_nodes >= s->conf.max_members) {
                while (n && (n->refs > 0 || n == s->self))
                        n = n->newer;
                if (!n) {
                        s->stats.rejected_members++;
                        return false;
                }
                swim_node_drop(s, n);
        }
        if (s->n_nodes < s->cap_nodes)
                return true;
        s->cap_nodes = s->cap_nodes * 2 + 8;
        s->nodes = xreallocarray(s->nodes, s->cap_nodes, sizeof(struct swim_node *));
        return true;
}

static void swap_nodes(struct swim *s, size_t a, size_t b)
{
        struct swim_node *n = s->nodes[a];

        s->nodes[a] = s->nodes[b];
        s->nodes[b] = n;
        s->nodes[a]->index = a;
        s->nodes[b]->index = b;
}

struct swim_node *swim_node_new(struct swim *s, const struct memberlist_msg *m)
{
        struct swim_node *n;
        unsigned hash;

        if (m->node.n == 0 || m->node.n > SWIM_NAME_MAX || memchr(m->node.p, 0, m->node.n) || !make_room(s))
                return nullptr;
        n = xcalloc(1, sizeof(*n) + m->node.n + 1);
        memcpy(n->name, m->node.p, m->node.n);
        hash = (unsigned)swim_hash(s, n->name, m->node.n);
        HASH_ADD_KEYPTR_BYHASHVALUE(hh, s->by_name, n->name, (unsigned)m->node.n, hash, n);
        swim_node_set_addr(n, m->addr, m->port);
        n->index = s->n_nodes;
        s->nodes[s->n_nodes++] = n;
        swap_nodes(s, n->index, rng_below(&s->rng, s->n_nodes));
        n->state = SWIM_DEAD;
        n->changed_ms = s->now_ms;
        dead_list_append(s, n);
        return n;
}

struct swim_tombstone *swim_tombstone_find(struct swim *s, uint64_t hash)
{
        for (size_t i = 0; i < SWIM_TOMBSTONES; i++)
                if (s->tombstones[i].hash == hash)
                        return &s->tombstones[i];
        return nullptr;
}

/* Saves the address of a reaped member, so that it can still become a fast ping target. A member that left
 * gets no tombstone and is not pinged again. */
static void save_tombstone(struct swim *s, const struct swim_node *n)
{
        struct swim_tombstone tombstone = { .hash = swim_hash(s, n->name, n->hh.keylen),
                .incarnation = n->incarnation };
        struct swim_tombstone *entry = swim_tombstone_find(s, tombstone.hash);

        if (n->state == SWIM_LEFT ||
                !swim_addr_of(&tombstone.addr, (struct memberlist_bytes){ n->addr, n->n_addr }, n->port)) {
                if (entry)
                        entry->hash = 0;
                return;
        }
        if (!entry)
                entry = &s->tombstones[s->n_tombstones++ % SWIM_TOMBSTONES];
        *entry = tombstone;
}

static void swim_node_detach_target(struct swim *s, struct swim_node *n)
{
        save_tombstone(s, n);
        if (!n->fast_ping)
                return;
        if (n->state == SWIM_LEFT) {
                n->fast_ping->has_addr = false;
                swim_timer_disarm(s, &n->fast_ping->timer);
        }
        n->fast_ping->incarnation = n->incarnation;
        n->fast_ping->node = nullptr;
        n->fast_ping = nullptr;
}

void swim_node_drop(struct swim *s, struct swim_node *n)
{
        assert(n->refs == 0);
        assert(n->index < s->n_nodes && s->nodes[n->index] == n);
        swim_node_detach_target(s, n);
        if (n->suspect)
                swim_timer_disarm(s, &n->suspect->timer);
        free(n->suspect);
        swim_queue_drop(&s->queue, &n->broadcast);
        if (swim_is_dead_or_left(n))
                dead_list_remove(s, n);
        HASH_DEL(s->by_name, n);
        swap_nodes(s, n->index, s->n_nodes - 1);
        s->n_nodes--;
        free(n->meta);
        free(n);
}

void swim_nodes_reap(struct swim *s)
{
        struct swim_node *n = s->oldest_dead, *next;

        for (; n && s->now_ms - n->changed_ms > s->tuning->gossip_to_dead; n = next) {
                next = n->newer;
                if (n->refs == 0 && n != s->self)
                        swim_node_drop(s, n);
        }
}

void swim_nodes_shuffle(struct swim *s)
{
        for (size_t i = s->n_nodes; i > 1; i--)
                swap_nodes(s, i - 1, rng_below(&s->rng, i));
}

/* Up to this many members, swim_nodes_pick() scans the whole table, because random draws would miss eligible
 * members too often. */
constexpr int PICK_SCAN_MAX = 64;
constexpr int PICK_DRAWS = 300;

struct pick_filter {
        bool (*eligible)(const struct swim *, const struct swim_node *);
        const struct swim_node *except;
};

static bool passes(const struct swim *s, const struct pick_filter *filter, const struct swim_node *n)
{
        return n != s->self && n != filter->except && filter->eligible(s, n);
}

static size_t pick_by_scan(struct swim *s, size_t k, const struct pick_filter *filter, struct swim_node **ret)
{
        struct swim_node *all[PICK_SCAN_MAX];
        size_t n = 0, n_eligible = 0;

        for (size_t i = 0; i < s->n_nodes; i++)
                if (passes(s, filter, s->nodes[i]))
                        all[n_eligible++] = s->nodes[i];
        for (; n < k && n_eligible > 0; n++) {
                size_t i = rng_below(&s->rng, n_eligible);

                ret[n] = all[i];
                all[i] = all[--n_eligible];
        }
        return n;
}

static size_t pick_by_draws(
        struct swim *s, size_t k, const struct pick_filter *filter, struct swim_node **ret)
{
        size_t n = 0;

        for (size_t draw = 0; draw < PICK_DRAWS && n < k; draw++) {
                struct swim_node *c = s->nodes[rng_below(&s->rng, s->n_nodes)];
                size_t i = 0;

                while (i < n && ret[i] != c)
                        i++;
                if (i == n && passes(s, filter, c))
                        ret[n++] = c;
        }
        return n;
}

size_t swim_nodes_pick(struct swim *s, size_t k,
        bool (*eligible)(const struct swim *, const struct swim_node *), const struct swim_node *except,
        struct swim_node **ret)
{
        const struct pick_filter filter = { eligible, except };

        if (s->n_nodes <= PICK_SCAN_MAX)
                return pick_by_scan(s, k, &filter, ret);
        return pick_by_draws(s, k, &filter, ret);
}
