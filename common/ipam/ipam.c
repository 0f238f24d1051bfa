/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the registry of Services and their allocations. Pure: no I/O, clock or logging.
 *
 * Changes to a Service's addresses go through ipam_svc_assign(). It first allocates all the memory that it
 * may need, and then applies the change in steps that cannot fail. */
#include "common/ipam/ipam.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/ipam/internal.h"

int ipam_new(struct ipam **ret, const struct ipam_conf *conf)
{
        struct ipam *m = calloc(1, sizeof(*m));

        if (!m)
                return -ENOMEM;
        m->conf = *conf;
        m->reuse_queue_tail = &m->reuse_queue;
        *ret = m;
        return 0;
}

struct ipam *ipam_free(struct ipam *m)
{
        if (!m)
                return NULL;
        ipam_reset(m);
        ipam_pools_clear(m);
        free(m->nodes);
        free(m->freed_pools);
        free(m->buckets);
        free(m);
        return NULL;
}

/* Keys that differ only in their last digits hash to adjacent buckets, which improves cache locality. */
static uint32_t ipam_key_hash(const char *key)
{
        uint32_t h = 0;

        for (; *key; key++)
                h = h * 31 + (unsigned char)*key;
        return h;
}

struct ipam_svc *ipam_svc_find(const struct ipam *m, const char *key)
{
        uint32_t hash = ipam_key_hash(key);
        struct ipam_svc *s = m->n_buckets ? m->buckets[hash & (m->n_buckets - 1)] : NULL;

        while (s && (s->hash != hash || strcmp(s->key, key) != 0))
                s = s->next;
        return s;
}

static void ipam_svc_table_grow(struct ipam *m)
{
        size_t n = m->n_buckets ? m->n_buckets * 4 : 64;
        struct ipam_svc **buckets = calloc(n, sizeof(struct ipam_svc *));

        if (!buckets)
                return;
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

static void ipam_svc_insert(struct ipam *m, struct ipam_svc *s)
{
        struct ipam_svc **b = &m->buckets[s->hash & (m->n_buckets - 1)];

        s->next = *b;
        *b = s;
        m->n_svcs++;
}

static void ipam_svc_remove(struct ipam *m, struct ipam_svc *s)
{
        struct ipam_svc **b = &m->buckets[s->hash & (m->n_buckets - 1)];

        while (*b != s)
                b = &(*b)->next;
        *b = s->next;
        m->n_svcs--;
}

int ipam_svc_cmp_age(const struct ipam_svc *a, const struct ipam_svc *b)
{
        if (a->created_s != b->created_s)
                return a->created_s < b->created_s ? -1 : 1;
        return strcmp(a->key, b->key);
}

/* Orders the dirty Services. Services that own an address come first, because their addresses may need to be
 * confirmed before other Services choose. Services whose previous address is available again have the same
 * priority. */
static int dirty_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_svc *x = container_of(a, struct ipam_svc, by_dirty);
        const struct ipam_svc *y = container_of(b, struct ipam_svc, by_dirty);

        if (x->has_priority != y->has_priority)
                return x->has_priority ? -1 : 1;
        return ipam_svc_cmp_age(x, y);
}

bool ipam_svc_previous_ip(const struct ipam_svc *s, size_t f, struct ip *ret)
{
        static const struct ip none[2] = { { .family = IP_V4 }, { .family = IP_V6 } };

        *ret = none[f];
        memcpy(ret->b, f ? s->previous6 : s->previous4, f ? sizeof(s->previous6) : sizeof(s->previous4));
        return !ip_equal(ret, &none[f]);
}

/* An all-zero @ip clears the previous address of its family. */
static void ipam_svc_set_previous_ip(struct ipam_svc *s, const struct ip *ip)
{
        memcpy(ip->family == IP_V6 ? s->previous6 : s->previous4, ip->b,
                ip->family == IP_V6 ? sizeof(s->previous6) : sizeof(s->previous4));
}

static bool previous_ip_available(const struct ipam *m, struct ipam_svc *s)
{
        struct ip last;

        for (size_t f = 0; f < 2; f++)
                if (ipam_svc_previous_ip(s, f, &last) && ipam_available_on_request(m, s, &last))
                        return true;
        return false;
}

void ipam_svc_mark_dirty(struct ipam *m, struct ipam_svc *s)
{
        ipam_svc_clear_dirty(m, s);
        s->is_dirty = true;
        s->has_priority = s->slot[0].alloc || previous_ip_available(m, s);
        /* Cannot collide, because keys are unique. */
        (void)tree_insert(&m->dirty, &s->by_dirty, dirty_cmp);
}

void ipam_svc_clear_dirty(struct ipam *m, struct ipam_svc *s)
{
        if (s->is_dirty)
                tree_remove(&m->dirty, &s->by_dirty);
        s->is_dirty = false;
}

/* This lookup and ipam_alloc_insert() run on every allocation, so both inline the comparison. */
struct ipam_alloc *ipam_alloc_find(const struct ipam *m, const struct ip *ip)
{
        for (struct tree_node *n = m->allocs.root; n;) {
                struct ipam_alloc *alloc = container_of(n, struct ipam_alloc, by_ip);
                int c = ipam_ip_cmp(ip, &alloc->ip);

                if (c == 0)
                        return alloc;
                n = n->child[c > 0];
        }
        return NULL;
}

/* Links @alloc directly after the last inserted allocation if it belongs there, and returns false otherwise.
 * This usually saves the search, because most addresses are allocated in ascending order. */
static bool alloc_insert_at_hint(struct ipam *m, struct ipam_alloc *alloc)
{
        struct ipam_alloc *last = m->last_inserted, *next = m->after_last_inserted;

        if (!last || ipam_ip_cmp(&alloc->ip, &last->ip) < 0 ||
                (next && ipam_ip_cmp(&alloc->ip, &next->ip) > 0))
                return false;
        /* If @last has a right subtree, its successor is in that subtree and has no left child. */
        if (last->by_ip.child[1])
                tree_link(&m->allocs, &alloc->by_ip, &next->by_ip, 0);
        else
                tree_link(&m->allocs, &alloc->by_ip, &last->by_ip, 1);
        m->last_inserted = alloc;
        return true;
}

/* The address of @alloc must not be in the tree yet. */
static void ipam_alloc_insert(struct ipam *m, struct ipam_alloc *alloc)
{
        struct tree_node *parent = NULL, *next;
        int child = 0;

        if (alloc_insert_at_hint(m, alloc))
                return;
        for (struct tree_node *n = m->allocs.root; n; n = n->child[child]) {
                parent = n;
                child = ipam_ip_cmp(&alloc->ip, &container_of(n, struct ipam_alloc, by_ip)->ip) > 0;
        }
        tree_link(&m->allocs, &alloc->by_ip, parent, child);
        next = tree_next(&alloc->by_ip);
        m->last_inserted = alloc;
        m->after_last_inserted = next ? container_of(next, struct ipam_alloc, by_ip) : NULL;
}

static void ipam_alloc_unlink(struct ipam *m, struct ipam_alloc *alloc)
{
        if (m->last_inserted == alloc || m->after_last_inserted == alloc)
                m->last_inserted = NULL;
        tree_remove(&m->allocs, &alloc->by_ip);
}

struct ipam_slot *ipam_svc_slot_for(struct ipam_svc *s, const struct ipam_alloc *alloc)
{
        for (size_t i = 0; s && alloc && i < ARRAY_LEN(s->slot); i++)
                if (s->slot[i].alloc == alloc)
                        return &s->slot[i];
        return NULL;
}

/* Removes @alloc from the tree and returns its address to the pool's free ranges. */
static void ipam_alloc_free(struct ipam *m, struct ipam_alloc *alloc)
{
        struct ipam_pool *p = alloc->pool;
        struct ip ip = alloc->ip;

        ipam_alloc_unlink(m, alloc);
        ipam_free_ranges_put(m, p, &ip, container_of(alloc, union ipam_cell, alloc));
        ipam_wait_notify_ip(m, p, &ip);
}

/* Releases @alloc after its last owner @s has been removed. Starts the reuse delay if one applies. */
static void alloc_release(struct ipam *m, const struct ipam_svc *s, struct ipam_alloc *alloc, uint64_t now_ms)
{
        ipam_group_unlink(alloc);
        alloc->pool->n_assigned[ipam_family_index(alloc->ip.family)]--;
        ipam_pool_bump_version(m, alloc->pool);
        if (m->conf.reuse_delay_ms == 0 || alloc->pool->error) {
                ipam_alloc_free(m, alloc);
                return;
        }
        alloc->reuse_at_ms = now_ms + m->conf.reuse_delay_ms;
        alloc->last_owner_hash = fnv_text(FNV_BASIS, s->key);
        ipam_reuse_queue_add(m, alloc);
}

void ipam_reuse_queue_add(struct ipam *m, struct ipam_alloc *alloc)
{
        alloc->next = NULL;
        alloc->prev = m->reuse_queue_tail;
        *m->reuse_queue_tail = alloc;
        m->reuse_queue_tail = &alloc->next;
        m->n_reuse_delayed++;
}

void ipam_reuse_queue_remove(struct ipam *m, struct ipam_alloc *alloc)
{
        *alloc->prev = alloc->next;
        if (alloc->next)
                alloc->next->prev = alloc->prev;
        else
                m->reuse_queue_tail = alloc->prev;
        m->n_reuse_delayed--;
}

uint64_t ipam_deadline(const struct ipam *m)
{
        uint64_t due = m->reuse_queue ? m->reuse_queue->reuse_at_ms : UINT64_MAX;

        for (const struct ipam_orphan_pool *orphan = m->orphan_pools; orphan; orphan = orphan->next)
                due = MIN(due, orphan->until_ms);
        return due;
}

void ipam_tick(struct ipam *m, uint64_t now_ms)
{
        while (m->reuse_queue && m->reuse_queue->reuse_at_ms <= now_ms) {
                struct ipam_alloc *alloc = m->reuse_queue;

                ipam_reuse_queue_remove(m, alloc);
                ipam_pool_bump_version(m, alloc->pool);
                ipam_alloc_free(m, alloc);
        }
        if (m->orphan_pools)
                ipam_orphan_expire(m, now_ms);
}

/* Adds @delta to the Service count of the slot's pool. A Service counts once per pool, even if both its
 * addresses are from that pool. During a pool update the count may wrap around, until ipam_recount_services()
 * corrects it. */
static void count_service(struct ipam *m, const struct ipam_slot *slot, size_t delta)
{
        const struct ipam_svc *s = slot->svc;
        const struct ipam_alloc *other = s->slot[slot == &s->slot[0]].alloc;
        struct ipam_pool *p = slot->alloc->pool;

        if (other && other->pool == p)
                return;
        p->n_services += delta;
        ipam_pool_bump_version(m, p);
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

static void slot_detach(struct ipam *m, struct ipam_slot *slot)
{
        count_service(m, slot, (size_t)-1);
        *slot->prev = slot->next;
        if (slot->next)
                slot->next->prev = slot->prev;
        slot->alloc = NULL;
}

static void slot_attach(struct ipam *m, struct ipam_slot *slot, struct ipam_alloc *alloc)
{
        slot->alloc = alloc;
        slot->next = alloc->owners;
        slot->prev = &alloc->owners;
        if (slot->next)
                slot->next->prev = &slot->next;
        alloc->owners = slot;
        ipam_svc_set_previous_ip(slot->svc, &(struct ip){ .family = alloc->ip.family });
        count_service(m, slot, 1);
}

void ipam_alloc_revoke(struct ipam *m, struct ipam_alloc *alloc)
{
        if (alloc->reuse_at_ms > 0)
                ipam_reuse_queue_remove(m, alloc);
        while (alloc->owners) {
                struct ipam_slot *slot = alloc->owners;
                struct ipam_svc *s = slot->svc;

                ipam_svc_mark_dirty(m, s);
                slot_detach(m, slot);
                ipam_svc_set_previous_ip(s, &alloc->ip);
                if (slot == &s->slot[0] && s->slot[1].alloc) {
                        /* Move the remaining address to slot[0], which must be filled first. */
                        struct ipam_alloc *other = s->slot[1].alloc;

                        slot_detach(m, &s->slot[1]);
                        slot_attach(m, &s->slot[0], other);
                }
        }
        ipam_group_unlink(alloc);
        ipam_alloc_unlink(m, alloc);
        free(container_of(alloc, union ipam_cell, alloc));
}

/* ---- ipam_svc_assign(): allocate all memory first, then apply changes that cannot fail ---- */

struct svc_update {
        struct ipam_svc *svc, *new_svc;
        struct ipam_share_group *group;
        bool has_group; /* This struct owns a reference to @group. */
        uint32_t *ports;
        bool same_sharing; /* The share group and the ports do not change. */
        /* Existing allocations of the new addresses; NULL where one must be created. */
        struct ipam_alloc *alloc[2];
        union ipam_cell *cell[2], *spare[2];
};

static void update_fini(struct ipam *m, struct svc_update *update)
{
        if (update->has_group)
                ipam_group_put(m, update->group);
        free(update->new_svc);
        free(update->ports);
        for (size_t i = 0; i < 2; i++) {
                free(update->cell[i]);
                free(update->spare[i]);
        }
}

static int prepare_service(struct ipam *m, struct svc_update *update, const struct request *q)
{
        size_t len = strlen(q->key) + 1;
        struct ipam_svc *s;

        if (update->svc)
                return 0;
        if (2 * m->n_svcs >= m->n_buckets)
                ipam_svc_table_grow(m);
        if (m->n_buckets == 0)
                return -ENOMEM;
        s = calloc(1, sizeof(*s) + len);
        if (!s)
                return -ENOMEM;
        memcpy(s->key, q->key, len);
        s->hash = ipam_key_hash(s->key);
        s->slot[0].svc = s->slot[1].svc = s;
        update->svc = update->new_svc = s;
        return 0;
}

static int prepare_sharing(struct ipam *m, struct svc_update *update, const struct request *q)
{
        const struct ipam_svc *s = update->svc;
        int r;

        update->same_sharing = !update->new_svc && s->group == ipam_group_find(m, q) &&
                !s->group == !*q->share_key &&
                (!s->group ||
                        (s->n_ports == q->n_ports &&
                                (q->n_ports == 0 ||
                                        memcmp(s->ports, q->ports, q->n_ports * sizeof(*q->ports)) == 0)));
        if (update->same_sharing)
                return 0;
        r = ipam_group_get(&update->group, m, q);
        if (r < 0)
                return r;
        update->has_group = true;
        if (!update->group || q->n_ports == 0)
                return 0;
        update->ports = malloc(q->n_ports * sizeof(*update->ports));
        if (!update->ports)
                return -ENOMEM;
        memcpy(update->ports, q->ports, q->n_ports * sizeof(*update->ports));
        return 0;
}

static int prepare_cells(struct ipam *m, struct svc_update *update, const struct ipam_target *to, size_t n)
{
        for (size_t i = 0; i < n; i++) {
                update->alloc[i] = to[i].is_first_free ? NULL : ipam_alloc_find(m, &to[i].ip);
                if (update->alloc[i])
                        continue;
                update->cell[i] = malloc(sizeof(*update->cell[i]));
                if (!update->cell[i])
                        return -ENOMEM;
                if (to[i].is_first_free || !ipam_free_ranges_would_split(m, to[i].pool, &to[i].ip))
                        continue;
                update->spare[i] = malloc(sizeof(*update->spare[i]));
                if (!update->spare[i])
                        return -ENOMEM;
        }
        return 0;
}

static struct ipam_alloc *alloc_new(
        struct ipam *m, const struct ipam_target *to, union ipam_cell **cell, union ipam_cell **spare)
{
        struct ipam_alloc *alloc = &(*cell)->alloc;

        *cell = NULL;
        *alloc = (struct ipam_alloc){ .pool = to->pool, .ip = to->ip };
        if (to->is_first_free)
                ipam_free_ranges_take_first(to->pool, ipam_family_index(to->ip.family));
        else
                ipam_free_ranges_take(m, to->pool, &to->ip, spare);
        ipam_alloc_insert(m, alloc);
        to->pool->n_assigned[ipam_family_index(to->ip.family)]++;
        ipam_pool_bump_version(m, to->pool);
        return alloc;
}

/* Moves @alloc to the share group @g, which all its owners have in common, after one of the owners
 * changed. */
static void alloc_set_group(struct ipam *m, struct ipam_alloc *alloc, struct ipam_share_group *g)
{
        if (alloc->group == g)
                return;
        ipam_group_unlink(alloc);
        if (g)
                ipam_group_link(g, alloc);
        ipam_wait_notify_ip(m, alloc->pool, &alloc->ip);
}

static void slots_clear(struct ipam *m, struct ipam_svc *s, struct ipam_alloc *old[static 2])
{
        for (size_t i = 0; i < 2; i++) {
                old[i] = s->slot[i].alloc;
                if (old[i])
                        slot_detach(m, &s->slot[i]);
        }
}

/* Moves @alloc from an orphan placeholder to the real pool @p. The first Service to claim the address did not
 * know its pool (see claim_orphan()), but a later Service does, and the pool then applies to both. */
static void alloc_adopt_pool(struct ipam *m, struct ipam_alloc *alloc, struct ipam_pool *p)
{
        size_t f = ipam_family_index(alloc->ip.family);

        if (!ipam_orphan_is_placeholder(alloc->pool) || ipam_orphan_is_placeholder(p))
                return;
        for (const struct ipam_slot *slot = alloc->owners; slot; slot = slot->next)
                count_service(m, slot, (size_t)-1);
        alloc->pool->n_assigned[f]--;
        alloc->pool = p;
        p->n_assigned[f]++;
        for (const struct ipam_slot *slot = alloc->owners; slot; slot = slot->next)
                count_service(m, slot, 1);
        ipam_pool_bump_version(m, p);
}

static void slots_fill(struct ipam *m, struct svc_update *update, const struct ipam_target *to, size_t n)
{
        struct ipam_svc *s = update->svc;

        for (size_t i = 0; i < n; i++) {
                struct ipam_alloc *alloc = update->alloc[i];

                if (!alloc) {
                        alloc = alloc_new(m, &to[i], &update->cell[i], &update->spare[i]);
                } else if (alloc->reuse_at_ms > 0) {
                        /* A claim, or a request by the last owner, ends the reuse delay. */
                        ipam_reuse_queue_remove(m, alloc);
                        alloc->reuse_at_ms = 0;
                        alloc->pool->n_assigned[ipam_family_index(alloc->ip.family)]++;
                        ipam_pool_bump_version(m, alloc->pool);
                } else {
                        alloc_adopt_pool(m, alloc, to[i].pool);
                }
                slot_attach(m, &s->slot[i], alloc);
                alloc_set_group(m, alloc, s->group);
        }
}

/* Call after @s was detached from @alloc. Releases @alloc if it has no owner left. */
static void alloc_owner_removed(struct ipam *m, struct ipam_svc *s, struct ipam_alloc *alloc, uint64_t now_ms)
{
        if (!alloc->owners)
                alloc_release(m, s, alloc, now_ms);
        else if (!ipam_svc_slot_for(s, alloc)) /* The ports of @s on this address are free now. */
                ipam_wait_notify_ip(m, alloc->pool, &alloc->ip);
}

static bool has_family(const struct ipam_svc *s, uint8_t family)
{
        return (s->slot[0].alloc && s->slot[0].alloc->ip.family == family) ||
                (s->slot[1].alloc && s->slot[1].alloc->ip.family == family);
}

/* Takes the new addresses before releasing the old ones. Releasing first could merge free ranges, and taking
 * an address might then need a spare cell that was not prepared. */
static void commit_slots(
        struct ipam *m, struct svc_update *update, const struct ipam_target *to, size_t n, uint64_t now_ms)
{
        struct ipam_alloc *old[2];

        slots_clear(m, update->svc, old);
        slots_fill(m, update, to, n);
        for (size_t i = 0; i < 2; i++) {
                if (!old[i])
                        continue;
                if (!has_family(update->svc, old[i]->ip.family))
                        ipam_svc_set_previous_ip(update->svc, &old[i]->ip);
                alloc_owner_removed(m, update->svc, old[i], now_ms);
        }
}

static bool has_exactly(const struct ipam_svc *s, const struct ipam_target *to, size_t n)
{
        for (size_t i = 0; i < 2; i++) {
                const struct ipam_alloc *alloc = s->slot[i].alloc;

                if ((alloc != NULL) != (i < n) || (alloc && !ip_equal(&alloc->ip, &to[i].ip)))
                        return false;
        }
        return true;
}

static void commit_sharing(struct ipam *m, struct svc_update *update, const struct request *q)
{
        struct ipam_svc *s = update->svc;

        ipam_wait_remove(m, s); /* All Services in a wait queue must have the same keys. */
        free(s->ports);
        s->group = update->group;
        s->ports = TAKE(update->ports);
        s->n_ports = s->group ? (uint32_t)q->n_ports : 0;
        update->has_group = false;
        /* A port may have become free. */
        for (size_t i = 0; i < 2 && s->slot[i].alloc; i++)
                ipam_wait_notify_ip(m, s->slot[i].alloc->pool, &s->slot[i].alloc->ip);
}

static void commit_update(struct ipam *m, struct svc_update *update, const struct request *q,
        const struct ipam_target *to, size_t n, uint64_t now_ms)
{
        struct ipam_svc *s = update->svc;
        struct ipam_share_group *old = update->same_sharing ? NULL : s->group;
        bool same = update->same_sharing && has_exactly(s, to, n);

        if (update->new_svc)
                ipam_svc_insert(m, s);
        update->new_svc = NULL;
        if (s->created_s != q->created_s) { /* The Service is new, or was recreated under the same name. */
                ipam_svc_clear_dirty(m, s);
                ipam_wait_remove(m, s);
                s->created_s = q->created_s;
        }
        if (!update->same_sharing)
                commit_sharing(m, update, q);
        if (!same)
                commit_slots(m, update, to, n, now_ms);
        ipam_group_put(m, old);
}

int ipam_svc_assign(struct ipam_svc **s, struct ipam *m, const struct request *q,
        const struct ipam_target *to, size_t n, uint64_t now_ms)
{
        struct svc_update update = { .svc = *s };
        int r = prepare_service(m, &update, q);

        if (r == 0)
                r = prepare_sharing(m, &update, q);
        if (r == 0)
                r = prepare_cells(m, &update, to, n);
        if (r == 0) {
                commit_update(m, &update, q, to, n, now_ms);
                *s = update.svc;
        }
        update_fini(m, &update);
        return r;
}

struct swap_update { /* The prepared update for one member of a swap. */
        struct svc_update update;
        struct ipam_target to[2];
        struct ipam_alloc *old[2];
};

static int swap_prepare(struct ipam *m, struct swap_update *x, const struct ipam_swap_member *v)
{
        x->update.svc = v->svc;
        for (size_t i = 0; i < v->need->n_ips; i++) {
                const struct ip *ip = &v->need->ips[i];
                const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);

                x->to[i] = (struct ipam_target){ .ip = *ip,
                        .pool = alloc ? alloc->pool : ipam_range_at(m, ip)->pool };
        }
        return prepare_cells(m, &x->update, x->to, v->need->n_ips);
}

/* Releases the previous addresses that have no new owner. An address that several members shared is released
 * only once. */
static void swap_release_old(struct ipam *m, struct swap_update *x, size_t n, uint64_t now_ms)
{
        for (size_t i = 0; i < 2 * n; i++) {
                struct ipam_alloc *alloc = x[i / 2].old[i % 2];

                for (size_t j = i + 1; alloc && !alloc->owners && j < 2 * n; j++)
                        if (x[j / 2].old[j % 2] == alloc)
                                x[j / 2].old[j % 2] = NULL;
                if (alloc)
                        alloc_owner_removed(m, x[i / 2].update.svc, alloc, now_ms);
        }
}

int ipam_svc_swap(struct ipam *m, const struct ipam_swap_member *v, size_t n, uint64_t now_ms)
{
        CLEANUP(freep) struct swap_update *x = calloc(n, sizeof(*x));
        int r = x ? 0 : -ENOMEM;

        for (size_t i = 0; r == 0 && i < n; i++)
                r = swap_prepare(m, &x[i], &v[i]);
        for (size_t i = 0; r == 0 && i < n; i++)
                slots_clear(m, v[i].svc, x[i].old);
        for (size_t i = 0; r == 0 && i < n; i++) {
                /* Look the addresses up again: an earlier member that shares one may have allocated it. */
                for (size_t k = 0; k < v[i].need->n_ips; k++)
                        x[i].update.alloc[k] = ipam_alloc_find(m, &x[i].to[k].ip);
                slots_fill(m, &x[i].update, x[i].to, v[i].need->n_ips);
        }
        if (r == 0)
                swap_release_old(m, x, n, now_ms);
        for (size_t i = 0; x && i < n; i++)
                update_fini(m, &x[i].update);
        return r;
}

/* ---- claiming existing addresses ---- */

/* Returns the invalid pool under which the Service may keep @ip, or NULL. The Service's annotation names only
 * the pool of its first address. */
static struct ipam_pool *invalid_pool_for(
        const struct ipam *m, const struct ipam_svc *s, const struct request *q, const struct ip *ip)
{
        struct ipam_pool *named = *q->current_pool ? ipam_pool_find(m, q->current_pool) : NULL, *any = NULL;

        if (named && !named->error)
                named = NULL;
        if (named && q->n_current > 0 && ip_equal(&q->current[0], ip))
                return named;
        for (size_t i = 0; i < m->n_pools; i++) {
                struct ipam_pool *p = m->by_name[i];

                if (p->error &&
                        ((p->last_valid_spec && ipam_spec_covers(p->last_valid_spec, ip)) ||
                                ipam_spec_covers(p->spec, ip)))
                        return p;
                if (p->error && !any)
                        any = p;
        }
        if (named)
                return named;
        /* After a restart, the ranges that an invalid pool had while it was valid are unknown, and the
         * annotation does not name the pool of the second address. Assume any invalid pool in that case. */
        return !s && *q->current_pool && q->n_current == 2 ? any : NULL;
}

/* Checks whether the Service may keep @ip. Returns 0 with @to filled in, or the reason for the rejection. */
static enum ipam_reason check_claim(struct ipam *m, struct ipam_svc *s, const struct request *q,
        const struct ip *ip, struct ipam_target *to, struct ipam_rejection *rejection)
{
        const struct ipam_range *r = ipam_range_at(m, ip);
        struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        const struct ipam_svc *blocker = NULL;
        enum ipam_reason reason = 0;

        *to = (struct ipam_target){ .ip = *ip };
        to->pool = r ? r->pool : ipam_svc_slot_for(s, alloc) ? alloc->pool : invalid_pool_for(m, s, q, ip);
        *rejection = (struct ipam_rejection){ .ip = *ip };
        if (!to->pool) {
                rejection->pool = ipam_pool_nearest(m, ip);
                return IPAM_NOT_COVERED;
        }
        rejection->pool = to->pool->spec->name;
        if (!*q->current_pool && !q->current_is_confirmed && !ipam_svc_slot_for(s, alloc) &&
                ipam_is_node_ip(m, ip))
                return IPAM_NODE_IP;
        if (r && r->pool->spec->avoid_buggy && ip_is_buggy(ip))
                return IPAM_BUGGY_IP;
        if (r)
                reason = ipam_pool_check_allowed(r->pool, q);
        if (!reason && alloc)
                reason = ipam_share_check_request(m, alloc, s, q, &blocker, &rejection->port);
        if (blocker)
                rejection->other = blocker->key;
        return reason;
}

/* After a restart it is unknown whether the pool of @ip was deleted permanently or is being replaced. Returns
 * 1 if the Service may keep @ip for the grace period, 0 if not, or -ENOMEM. */
static int claim_orphan(
        struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_target *to, uint64_t now_ms)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);
        const struct ipam_svc *blocker;
        struct ipam_orphan_pool *orphan;
        uint32_t port;

        if (m->conf.orphan_grace_ms == 0 || !*q->current_pool ||
                (alloc && ipam_share_check_request(m, alloc, NULL, q, &blocker, &port)))
                return 0;
        orphan = ipam_orphan_find(m, q->current_pool);
        if (!orphan) {
                orphan = ipam_orphan_new(q->current_pool, now_ms + m->conf.orphan_grace_ms);
                if (!orphan)
                        return -ENOMEM;
                ipam_orphan_add(m, orphan);
        }
        to->pool = alloc ? alloc->pool : &orphan->pool;
        return 1;
}

int ipam_claim(struct ipam *m, const struct request *q, const struct ip *ips, size_t n, uint64_t now_ms,
        struct ipam_rejection_list *rejections)
{
        struct ipam_svc *s = ipam_svc_find(m, q->key);
        struct ipam_target to[2];
        struct ipam_rejection rejection;
        size_t n_kept = 0;
        int r;

        for (size_t i = 0; i < MIN(n, ARRAY_LEN(to)); i++) {
                assert(n_kept == 0 || to[0].ip.family != ips[i].family);
                rejection.reason = check_claim(m, s, q, &ips[i], &to[n_kept], &rejection);
                r = !s && rejection.reason == IPAM_NOT_COVERED
                        ? claim_orphan(m, q, &ips[i], &to[n_kept], now_ms)
                        : 0;
                if (r < 0)
                        return r;
                if (r > 0 || !rejection.reason)
                        n_kept++;
                else
                        ipam_rejections_add(rejections, &rejection);
        }
        r = ipam_svc_assign(&s, m, q, to, n_kept, now_ms);
        return r < 0 ? r : (int)n_kept;
}

/* ---- querying and removing Services ---- */

bool ipam_get_assignment(const struct ipam *m, const char *key, struct ipam_assignment *ret)
{
        const struct ipam_svc *s = ipam_svc_find(m, key);

        *ret = (struct ipam_assignment){ 0 };
        for (size_t i = 0; s && i < 2 && s->slot[i].alloc; i++) {
                ret->ips[i] = s->slot[i].alloc->ip;
                ret->pools[i] = s->slot[i].alloc->pool->spec->name;
                ret->n++;
        }
        return s != NULL;
}

bool ipam_is_assigned(const struct ipam *m, const char *key, const struct ip *ip)
{
        struct ipam_assignment assigned;

        (void)ipam_get_assignment(m, key, &assigned); /* An unknown Service has no addresses. */
        return (assigned.n > 0 && ip_equal(ip, &assigned.ips[0])) ||
                (assigned.n > 1 && ip_equal(ip, &assigned.ips[1]));
}

const char *ipam_other_owner(const struct ipam *m, const struct ip *ip, const char *self)
{
        const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);

        for (const struct ipam_slot *slot = alloc ? alloc->owners : NULL; slot; slot = slot->next)
                if (strcmp(slot->svc->key, self) != 0)
                        return slot->svc->key;
        return NULL;
}

static void ipam_svc_free(struct ipam *m, struct ipam_svc *s, uint64_t now_ms)
{
        ipam_wait_remove(m, s);
        ipam_svc_clear_dirty(m, s);
        forget_swapped(m, s);
        for (size_t i = 0; i < 2; i++) {
                struct ipam_alloc *alloc = s->slot[i].alloc;

                if (!alloc)
                        continue;
                slot_detach(m, &s->slot[i]);
                if (alloc->owners)
                        ipam_wait_notify_ip(m, alloc->pool, &alloc->ip);
                else
                        alloc_release(m, s, alloc, now_ms);
        }
        ipam_group_put(m, s->group);
        free(s->ports);
        ipam_svc_remove(m, s);
        free(s);
}

bool ipam_release(struct ipam *m, const char *key, uint64_t now_ms)
{
        struct ipam_svc *s = ipam_svc_find(m, key);

        if (s)
                ipam_svc_free(m, s, now_ms);
        return s != NULL;
}

void ipam_reset(struct ipam *m)
{
        uint64_t delay = m->conf.reuse_delay_ms;

        /* Start no reuse delays: they are part of the state that is being discarded. */
        m->conf.reuse_delay_ms = 0;
        ipam_tick(m, UINT64_MAX);
        for (size_t i = 0; i < m->n_buckets; i++)
                while (m->buckets[i])
                        ipam_svc_free(m, m->buckets[i], 0);
        ipam_reservations_clear(m);
        ipam_orphan_free_unused(m);
        m->conf.reuse_delay_ms = delay;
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

void ipam_get_stats(const struct ipam *m, struct ipam_stats *ret)
{
        *ret = (struct ipam_stats){
                .n_services = m->n_svcs,
                .n_waiting = m->n_waiters,
                .n_allocated = m->allocs.n - m->n_reuse_delayed,
                .n_reuse_delayed = m->n_reuse_delayed,
        };
}
