/* SPDX-License-Identifier: Apache-2.0 */
/* Changes which Service owns which address, and keeps the free ranges, pool counters, share groups and wait
 * queues consistent with that. The callers decide whether a change is allowed. Pure: no I/O, clock or
 * logging.
 *
 * Each change first allocates all the memory that it may need, and is then applied in steps that cannot
 * fail. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/fnv.h"
#include "common/ipam/internal.h"

/* Removes @alloc from ipam.allocs and returns its address to the pool's free ranges. */
void ipam_alloc_free(struct ipam *m, struct ipam_alloc *alloc)
{
        struct ipam_pool *p = alloc->pool;
        struct ip ip = alloc->ip;

        ipam_alloc_unlink(m, alloc);
        ipam_free_ranges_put(m, p, &ip, container_of(alloc, union ipam_cell, alloc));
        ipam_wait_notify_ip(m, p, &ip);
}

/* Releases @alloc after its last owner @s has been removed. If a reuse delay is configured and the pool is
 * valid, the address becomes free only after that delay. */
static void alloc_release(struct ipam *m, const struct ipam_svc *s, struct ipam_alloc *alloc, uint64_t now_ms)
{
        assert(!alloc->owners && alloc->reuse_at_ms == 0);
        assert(alloc->pool->n_assigned[ipam_family_index(alloc->ip.family)] > 0);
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

/* Adds @delta to ipam_pool.n_services of the pool of the address in @slot. A Service counts once per pool,
 * even if both its addresses are from that pool. During a pool update the count may wrap around, until
 * ipam_recount_services() corrects it. */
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

static void slot_detach(struct ipam *m, struct ipam_slot *slot)
{
        assert(slot->alloc && *slot->prev == slot);
        count_service(m, slot, (size_t)-1);
        *slot->prev = slot->next;
        if (slot->next)
                slot->next->prev = slot->prev;
        slot->alloc = NULL;
}

static void slot_attach(struct ipam *m, struct ipam_slot *slot, struct ipam_alloc *alloc)
{
        assert(!slot->alloc && alloc->reuse_at_ms == 0);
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
        s = xcalloc(1, sizeof(*s) + len);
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
        update->ports = xmalloc(q->n_ports * sizeof(*update->ports));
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
                update->cell[i] = xmalloc(sizeof(*update->cell[i]));
                if (!update->cell[i])
                        return -ENOMEM;
                if (to[i].is_first_free || !ipam_free_ranges_would_split(m, to[i].pool, &to[i].ip))
                        continue;
                update->spare[i] = xmalloc(sizeof(*update->spare[i]));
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
        *alloc = (struct ipam_alloc){ .pool = to->pool, .ip = to->ip, .is_new = to->is_first_free };
        if (to->is_first_free)
                ipam_free_ranges_take_first(to->pool, ipam_family_index(to->ip.family));
        else
                ipam_free_ranges_take(m, to->pool, &to->ip, spare);
        ipam_alloc_insert(m, alloc);
        to->pool->n_assigned[ipam_family_index(to->ip.family)]++;
        ipam_pool_bump_version(m, to->pool);
        return alloc;
}

/* Moves @alloc to the share group @g, which all its owners have in common, after an owner was added or
 * changed its sharing key or backend key. */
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

/* If @alloc is in an orphan pool (see orphan.c) and @p is a real pool, moves @alloc to @p. The first Service
 * to claim the address did not know its pool (see claim_orphan()), but a later Service does, and the pool
 * then applies to both. */
static void alloc_adopt_pool(struct ipam *m, struct ipam_alloc *alloc, struct ipam_pool *p)
{
        size_t f = ipam_family_index(alloc->ip.family);

        if (!ipam_orphan_is_placeholder(alloc->pool) || ipam_orphan_is_placeholder(p))
                return;
        for (const struct ipam_slot *slot = alloc->owners; slot; slot = slot->next)
                count_service(m, slot, (size_t)-1);
        assert(alloc->pool->n_assigned[f] > 0);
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
                /* Only Services of the same share group may own an address together. */
                assert(!alloc->owners || (s->group && alloc->owners->svc->group == s->group));
                slot_attach(m, &s->slot[i], alloc);
                alloc_set_group(m, alloc, s->group);
                /* A reservation by an owner blocks no other Service. */
                if (ipam_has_reservation(m, &alloc->ip))
                        ipam_wait_notify_ip(m, alloc->pool, &alloc->ip);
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
 * an address might then split a range, for which prepare_cells() has allocated no memory. */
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

        /* All Services in a wait queue must have the same sharing key and backend key. */
        ipam_wait_remove(m, s);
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

        assert(n < 2 || (n == 2 && to[0].ip.family != to[1].ip.family));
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

/* ---- ipam_svc_swap() ---- */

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
        CLEANUP(freep) struct swap_update *x = xcalloc(n, sizeof(*x));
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

/* ---- removing a Service ---- */

/* Removes @s from ipam.swapped. */
static void forget_swapped(struct ipam *m, const struct ipam_svc *s)
{
        for (size_t i = 0; i < m->n_swapped; i++)
                if (m->swapped[i] == s)
                        m->swapped[i--] = m->swapped[--m->n_swapped];
}

void ipam_svc_free(struct ipam *m, struct ipam_svc *s, uint64_t now_ms)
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
