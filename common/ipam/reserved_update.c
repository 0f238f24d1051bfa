/* SPDX-License-Identifier: Apache-2.0 */
/* Adds, replaces and removes the reservations that reserved.c describes. Pure: no I/O, clock or logging.
 *
 * Like a node address, a reserved address is removed from the pool's free ranges. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/fnv.h"
#include "common/ipam/internal.h"

static void reservation_free(struct ipam_reservation *reservation)
{
        struct ipam_reserved_ip *x = reservation->ips, *next;

        for (; x; x = next) {
                next = x->next;
                free(x);
        }
        free(reservation);
}

static struct ipam_reservation *reservation_new(
        const struct ipam_reservation_key *k, const struct ip *ips, size_t n, const struct request *q)
{
        size_t len = strlen(k->key) + 1, n_ports = q ? q->n_ports : 0;
        CLEANUP(freep) struct ip *sorted = xcalloc(n, sizeof(*sorted));
        struct ipam_reservation *reservation =
                xcalloc(1, sizeof(*reservation) + n_ports * sizeof(*reservation->ports) + len);

        memcpy(sorted, ips, n * sizeof(*sorted));
        qsort(sorted, n, sizeof(*sorted), ip_cmp_v);
        reservation->kind = k->kind;
        reservation->n_ports = n_ports;
        if (n_ports > 0)
                memcpy(reservation->ports, q->ports, n_ports * sizeof(*reservation->ports));
        reservation->key = memcpy(reservation->ports + n_ports, k->key, len);
        for (size_t i = n; i-- > 0;) {
                struct ipam_reserved_ip *x;

                if (i > 0 && ip_equal(&sorted[i], &sorted[i - 1]))
                        continue; /* Skip duplicates. */
                x = xmalloc(sizeof(*x));
                *x = (struct ipam_reserved_ip){
                        .ip = sorted[i], .reservation = reservation, .next = reservation->ips
                };
                reservation->ips = x;
        }
        return reservation;
}

static bool reservation_equal(const struct ipam_reservation *a, const struct ipam_reservation *b)
{
        const struct ipam_reserved_ip *x = a->ips, *y = b->ips;

        while (x && y && ip_equal(&x->ip, &y->ip)) {
                x = x->next;
                y = y->next;
        }
        return !x && !y && a->external_hash == b->external_hash && a->n_ports == b->n_ports &&
                memcmp(a->ports, b->ports, a->n_ports * sizeof(*a->ports)) == 0;
}

static void reservation_link(struct ipam *m, struct ipam_reservation *reservation)
{
        /* Cannot collide: the caller has removed the previous reservation with this key. */
        ipam_tree_add(&m->reservations, &reservation->by_key, ipam_reservation_cmp);
        reservation->serial = ++m->version;
        for (struct ipam_reserved_ip *x = reservation->ips; x; x = x->next) {
                const struct ipam_range *r = ipam_range_at(m, &x->ip);

                if (r) {
                        (void)ipam_free_ranges_take(m, r->pool, &x->ip);
                        ipam_pool_bump_version(m, r->pool);
                }
                ipam_tree_add(&m->reserved_ips, &x->by_ip, ipam_reserved_ip_cmp);
        }
}

static void reservation_unlink(struct ipam *m, struct ipam_reservation *reservation)
{
        struct ipam_reserved_ip *x = TAKE(reservation->ips), *next;

        for (; x; x = next) {
                const struct ipam_range *r = ipam_range_at(m, &x->ip);
                struct ip ip = x->ip;

                next = x->next;
                tree_remove(&m->reserved_ips, &x->by_ip);
                free(x);
                if (!r)
                        continue;
                if (!ipam_alloc_find(m, &ip))
                        ipam_free_ranges_put(m, r->pool, &ip);
                ipam_pool_bump_version(m, r->pool);
                ipam_wait_notify_ip(m, r->pool, &ip);
        }
        free(reservation);
}

/* Replaces a reservation by @wanted, which may be nullptr, and returns true if that removes an earlier one.
 * Like ipam_svc_assign(), it takes the new addresses before releasing the old ones. */
static bool replace_reservation(
        struct ipam *m, const struct ipam_reservation_key *k, struct ipam_reservation *wanted)
{
        struct ipam_reservation *old = ipam_reservation_find(m, k->kind, k->key);
        bool is_unchanged = old && wanted && reservation_equal(old, wanted);

        if (is_unchanged) {
                reservation_free(wanted);
                return false;
        }
        if (old)
                tree_remove(&m->reservations, &old->by_key);
        if (wanted)
                reservation_link(m, wanted);
        if (!old)
                return false;
        reservation_unlink(m, old);
        return true;
}

static bool set_reservation(
        struct ipam *m, const struct ipam_reservation_key *k, const struct ip *ips, size_t n)
{
        return replace_reservation(m, k, n > 0 ? reservation_new(k, ips, n, nullptr) : nullptr);
}

bool ipam_set_pending_release(struct ipam *m, const char *key, const struct ip *ips, size_t n)
{
        return set_reservation(m, &(struct ipam_reservation_key){ IPAM_KIND_PENDING_RELEASE, key }, ips, n);
}

static struct ipam_reservation *external_reservation_new(const struct ipam *m,
        const struct ipam_reservation_key *k, const struct request *q, const struct ip *ips, size_t n)
{
        CLEANUP(freep) struct ip *allowed = xcalloc(n, sizeof(*allowed));
        struct ipam_reservation *reservation;
        size_t n_allowed = 0;
        uint64_t hash = 0;

        for (size_t i = 0; i < n; i++) {
                const struct ipam_range *r = ipam_range_at(m, &ips[i]);
                const bool may_use = r && ipam_pool_check_allowed(r->pool, q) == 0;

                hash += fnv_bytes(FNV_BASIS, ips[i].b, sizeof(ips[i].b));
                if (may_use)
                        allowed[n_allowed++] = ips[i];
        }
        reservation = reservation_new(k, allowed, n_allowed, q);
        reservation->external_hash = hash;
        return reservation;
}

void ipam_set_external_ips(struct ipam *m, const struct request *q, const struct ip *ips, size_t n)
{
        const struct ipam_reservation_key k = { IPAM_KIND_EXTERNAL_IP, q->key };

        (void)replace_reservation(m, &k, n > 0 ? external_reservation_new(m, &k, q, ips, n) : nullptr);
}

void ipam_set_foreign_ips(struct ipam *m, const char *key, const struct ip *ips, size_t n)
{
        (void)set_reservation(m, &(struct ipam_reservation_key){ IPAM_KIND_FOREIGN, key }, ips, n);
}

void ipam_set_aside(struct ipam *m, const struct ip *ip, const char *mac, uint64_t until_ms)
{
        char text[IP_TEXT_MAX];
        const struct ipam_reservation_key k = { IPAM_KIND_SET_ASIDE, ip_format(ip, text) };
        struct ipam_reservation *reservation;

        if (ipam_set_aside_for(m, ip))
                return;
        reservation = reservation_new(&k, ip, 1, nullptr);
        (void)snprintf(reservation->mac, sizeof(reservation->mac), "%s", mac);
        reservation->until_ms = until_ms;
        reservation_link(m, reservation);
        m->set_aside_due_ms = MIN(m->set_aside_due_ms, until_ms);
}

void ipam_set_aside_expire(struct ipam *m, uint64_t now_ms)
{
        struct tree_node *next;

        m->set_aside_due_ms = UINT64_MAX;
        for (struct tree_node *n = tree_first(&m->reservations); n; n = next) {
                struct ipam_reservation *reservation = container_of(n, struct ipam_reservation, by_key);

                next = tree_next(n);
                if (reservation->kind != IPAM_KIND_SET_ASIDE)
                        continue;
                if (reservation->until_ms > now_ms) {
                        m->set_aside_due_ms = MIN(m->set_aside_due_ms, reservation->until_ms);
                        continue;
                }
                tree_remove(&m->reservations, n);
                reservation_unlink(m, reservation);
        }
}

bool ipam_take_external_ips_changed(struct ipam *m, const char *key)
{
        struct ipam_reservation *reservation = ipam_reservation_find(m, IPAM_KIND_EXTERNAL_IP, key);
        bool is_new = reservation && !reservation->change_reported;

        if (reservation)
                reservation->change_reported = true;
        return is_new;
}

void ipam_reservations_clear(struct ipam *m)
{
        struct tree_node *n;

        while ((n = tree_pop_any(&m->reservations)))
                reservation_unlink(m, container_of(n, struct ipam_reservation, by_key));
}

void ipam_set_release_stuck(struct ipam *m, const char *key)
{
        struct ipam_reservation *reservation = ipam_reservation_find(m, IPAM_KIND_PENDING_RELEASE, key);

        if (!reservation || reservation->is_stuck)
                return;
        reservation->is_stuck = true;
        for (const struct ipam_reserved_ip *x = reservation->ips; x; x = x->next) {
                const struct ipam_range *r = ipam_range_at(m, &x->ip);

                if (!r)
                        continue;
                ipam_wait_notify_ip(m, r->pool, &x->ip);
                ipam_wait_mark_oldest_dirty(m, r->pool);
        }
}
