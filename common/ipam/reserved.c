/* SPDX-License-Identifier: Apache-2.0 */
/* Implements reservations: addresses that a Service uses although they are not allocated to it. They are in a
 * status that has not been updated yet, in a status that another load balancer writes, or in
 * spec.externalIPs. Pure: no I/O, clock or logging.
 *
 * Like a node address, a reserved address is removed from the pool's free ranges. The memory that is needed
 * to return it later is allocated when the reservation is made. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/ipam/internal.h"

#define SCAN_MAX 1000 /* Maximum number of reserved addresses examined for a hint. */

struct ipam_reservation_key {
        enum ipam_reservation_kind kind;
        const char *key;
};

static int reservation_key_cmp(const void *key, struct tree_node *node)
{
        const struct ipam_reservation *reservation = container_of(node, struct ipam_reservation, by_key);
        const struct ipam_reservation_key *k = key;

        return k->kind != reservation->kind ? (k->kind > reservation->kind) - (k->kind < reservation->kind)
                                            : strcmp(k->key, reservation->key);
}

static int ipam_reservation_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_reservation *reservation = container_of(a, struct ipam_reservation, by_key);
        const struct ipam_reservation_key k = { reservation->kind, reservation->key };

        return reservation_key_cmp(&k, b);
}

static struct ipam_reserved_ip *reserved_ip_of(struct tree_node *n)
{
        return n ? container_of(n, struct ipam_reserved_ip, by_ip) : NULL;
}

static int reserved_ip_key_cmp(const void *key, struct tree_node *node)
{
        return ipam_ip_cmp(key, &reserved_ip_of(node)->ip);
}

static int ipam_reserved_ip_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_reserved_ip *x = reserved_ip_of(a), *y = reserved_ip_of(b);
        int c = ipam_ip_cmp(&x->ip, &y->ip);

        return c ? c
                 : ((uintptr_t)x->reservation > (uintptr_t)y->reservation) -
                        ((uintptr_t)x->reservation < (uintptr_t)y->reservation);
}

struct tree_node *ipam_reserved_search(const struct ipam *m, const struct ip *ip)
{
        return tree_at_least(&m->reserved_ips, ip, reserved_ip_key_cmp);
}

uint64_t ipam_reserved_hash(const struct ipam *m, const struct ip *ip, const char *except)
{
        uint64_t sum = 0;

        for (struct tree_node *n = ipam_reserved_search(m, ip); n && ip_equal(&reserved_ip_of(n)->ip, ip);
                n = tree_next(n))
                if (strcmp(reserved_ip_of(n)->reservation->key, except) != 0)
                        sum += reserved_ip_of(n)->reservation->serial;
        return sum;
}

/* Returns the next reservation of @ip that blocks the Service @self, searching from *@at and advancing *@at
 * past it. Two kinds of reservation are skipped because the sharing rules already cover them: one whose
 * Service also owns the address, and a pending release of an address that has other owners. In the second
 * case, the reconciler delays the status update of @self until the release is complete. */
static const struct ipam_reservation *next_blocking_reservation(
        const struct ipam *m, struct tree_node **at, const struct ip *ip, const char *self)
{
        while (*at && ip_equal(&reserved_ip_of(*at)->ip, ip)) {
                const struct ipam_reservation *reservation = reserved_ip_of(*at)->reservation;
                const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);

                *at = tree_next(*at);
                if (strcmp(reservation->key, self) != 0 &&
                        !ipam_svc_slot_for(ipam_svc_find(m, reservation->key), alloc) &&
                        !(reservation->kind == IPAM_KIND_PENDING_RELEASE && alloc && alloc->owners))
                        return reservation;
        }
        return NULL;
}

const struct ipam_reservation *ipam_reserved_by_other(
        const struct ipam *m, const struct ip *ip, const char *self)
{
        struct tree_node *at = ipam_reserved_search(m, ip);

        return next_blocking_reservation(m, &at, ip, self);
}

const struct ipam_reservation *ipam_reserved_for_ports(
        const struct ipam *m, const struct ip *ip, const char *self, const uint32_t *ports, size_t n_ports)
{
        struct tree_node *at = ipam_reserved_search(m, ip);
        const struct ipam_reservation *reservation;

        while ((reservation = next_blocking_reservation(m, &at, ip, self)))
                if (reservation->kind != IPAM_KIND_EXTERNAL_IP ||
                        ipam_common_port(reservation->ports, reservation->n_ports, ports, n_ports))
                        return reservation;
        return NULL;
}

enum ipam_reason ipam_reservation_reason(const struct ipam_reservation *reservation)
{
        if (reservation->kind == IPAM_KIND_EXTERNAL_IP)
                return IPAM_EXTERNAL_IP;
        return reservation->kind == IPAM_KIND_PENDING_RELEASE && !reservation->is_stuck
                ? IPAM_PENDING_RELEASE
                : IPAM_IN_OTHER_STATUS;
}

bool ipam_hint_reserved_ip(
        const struct ipam *m, const char *self, const bool missing[2], struct ipam_rejection *ret)
{
        size_t n_remaining = SCAN_MAX;

        for (struct tree_node *n = tree_first(&m->reserved_ips); n && n_remaining > 0;
                n = tree_next(n), n_remaining--) {
                const struct ip *ip = &reserved_ip_of(n)->ip;
                const struct ipam_range *r =
                        missing[ipam_family_index(ip->family)] ? ipam_range_at(m, ip) : NULL;
                const struct ipam_reservation *reservation = r && r->pool->marked && !ipam_alloc_find(m, ip)
                        ? ipam_reserved_by_other(m, ip, self)
                        : NULL;

                if (!reservation || ipam_pool_check_reserved(m, r->pool, ip))
                        continue;
                *ret = (struct ipam_rejection){ .reason = ipam_reservation_reason(reservation),
                        .ip = *ip,
                        .pool = r->pool->spec->name,
                        .other = reservation->key };
                return true;
        }
        return false;
}

static struct ipam_reservation *ipam_reservation_find(
        const struct ipam *m, enum ipam_reservation_kind kind, const char *key)
{
        struct tree_node *n =
                tree_find(&m->reservations, &(struct ipam_reservation_key){ kind, key }, reservation_key_cmp);

        return n ? container_of(n, struct ipam_reservation, by_key) : NULL;
}

bool ipam_has_external_ips(const struct ipam *m, const char *key)
{
        return ipam_reservation_find(m, IPAM_KIND_EXTERNAL_IP, key) != NULL;
}

bool ipam_own_external_ip(
        const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, size_t f, struct ip *ret)
{
        const struct ipam_reservation *reservation = ipam_reservation_find(m, IPAM_KIND_EXTERNAL_IP, s->key);

        for (const struct ipam_reserved_ip *x = reservation ? reservation->ips : NULL; x; x = x->next)
                if (ipam_family_index(x->ip.family) == f && ipam_available_from_pool(m, s, p, &x->ip)) {
                        *ret = x->ip;
                        return true;
                }
        return false;
}

/* ---- adding and removing reservations ---- */

static void reservation_free(struct ipam_reservation *reservation)
{
        struct ipam_reserved_ip *x = reservation ? reservation->ips : NULL, *next;

        for (; x; x = next) {
                next = x->next;
                free(x->spare);
                free(container_of(x, union ipam_cell, reserved_ip));
        }
        free(reservation);
}

static int reservation_new(struct ipam_reservation **ret, const struct ipam_reservation_key *k,
        const struct ip *ips, size_t n, const struct request *q)
{
        size_t len = strlen(k->key) + 1, n_ports = q ? q->n_ports : 0;
        CLEANUP(freep) struct ip *sorted = calloc(n, sizeof(*sorted));
        struct ipam_reservation *reservation =
                sorted ? calloc(1, sizeof(*reservation) + n_ports * sizeof(*reservation->ports) + len) : NULL;

        if (!reservation)
                return -ENOMEM;
        memcpy(sorted, ips, n * sizeof(*sorted));
        qsort(sorted, n, sizeof(*sorted), ip_cmp_v);
        reservation->kind = k->kind;
        reservation->n_ports = n_ports;
        if (n_ports > 0)
                memcpy(reservation->ports, q->ports, n_ports * sizeof(*reservation->ports));
        reservation->key = memcpy(reservation->ports + n_ports, k->key, len);
        for (size_t i = n; i-- > 0;) {
                union ipam_cell *c, *spare;

                if (i > 0 && ip_equal(&sorted[i], &sorted[i - 1]))
                        continue; /* Skip duplicates. */
                c = malloc(sizeof(*c));
                spare = malloc(sizeof(*spare));
                if (!c || !spare) {
                        free(c);
                        free(spare);
                        reservation_free(reservation);
                        return -ENOMEM;
                }
                c->reserved_ip = (struct ipam_reserved_ip){
                        .ip = sorted[i], .reservation = reservation, .next = reservation->ips, .spare = spare
                };
                reservation->ips = &c->reserved_ip;
        }
        *ret = reservation;
        return 0;
}

static bool reservation_equal(const struct ipam_reservation *a, const struct ipam_reservation *b)
{
        const struct ipam_reserved_ip *x = a->ips, *y = b->ips;

        while (x && y && ip_equal(&x->ip, &y->ip)) {
                x = x->next;
                y = y->next;
        }
        return !x && !y && a->n_ports == b->n_ports &&
                memcmp(a->ports, b->ports, a->n_ports * sizeof(*a->ports)) == 0;
}

static void reservation_link(struct ipam *m, struct ipam_reservation *reservation)
{
        /* Cannot collide: the caller has removed the previous reservation with this key. */
        (void)tree_insert(&m->reservations, &reservation->by_key, ipam_reservation_cmp);
        reservation->serial = ++m->version;
        for (struct ipam_reserved_ip *x = reservation->ips; x; x = x->next) {
                const struct ipam_range *r = ipam_range_at(m, &x->ip);

                if (r && !(r->pool->spec->avoid_buggy && ip_is_buggy(&x->ip))) {
                        ipam_free_ranges_take(m, r->pool, &x->ip, &x->spare);
                        ipam_pool_bump_version(m, r->pool);
                }
                free(TAKE(x->spare));
                (void)tree_insert(&m->reserved_ips, &x->by_ip, ipam_reserved_ip_cmp);
        }
}

static void reservation_unlink(struct ipam *m, struct ipam_reservation *reservation)
{
        struct ipam_reserved_ip *x = TAKE(reservation->ips), *next;

        for (; x; x = next) {
                const struct ipam_range *r = ipam_range_at(m, &x->ip);
                union ipam_cell *cell = container_of(x, union ipam_cell, reserved_ip);
                struct ip ip = x->ip;

                next = x->next;
                tree_remove(&m->reserved_ips, &x->by_ip);
                if (!r || ipam_alloc_find(m, &ip))
                        free(cell);
                else
                        ipam_free_ranges_put(m, r->pool, &ip, cell);
                if (!r)
                        continue;
                ipam_pool_bump_version(m, r->pool);
                ipam_wait_notify_ip(m, r->pool, &ip);
        }
        free(reservation);
}

/* Replaces a reservation. Like ipam_svc_assign(), it takes the new addresses before releasing the old
 * ones. */
static int set_reservation(struct ipam *m, const struct ipam_reservation_key *k, const struct ip *ips,
        size_t n, const struct request *q)
{
        struct ipam_reservation *old = ipam_reservation_find(m, k->kind, k->key), *new = NULL;

        if (n == 0 && !old)
                return 0;
        if (n > 0 && reservation_new(&new, k, ips, n, q) < 0)
                return -ENOMEM;
        if (old && new &&reservation_equal(old, new)) {
                reservation_free(new);
                return 0;
        }
        if (old)
                tree_remove(&m->reservations, &old->by_key);
        if (new)
                reservation_link(m, new);
        if (!old)
                return 0;
        reservation_unlink(m, old);
        return 1;
}

int ipam_set_pending_release(struct ipam *m, const char *key, const struct ip *ips, size_t n)
{
        return set_reservation(
                m, &(struct ipam_reservation_key){ IPAM_KIND_PENDING_RELEASE, key }, ips, n, NULL);
}

int ipam_set_external_ips(struct ipam *m, const struct request *q, const struct ip *ips, size_t n)
{
        return set_reservation(m, &(struct ipam_reservation_key){ IPAM_KIND_EXTERNAL_IP, q->key }, ips, n, q);
}

int ipam_set_foreign_ips(struct ipam *m, const char *key, const struct ip *ips, size_t n)
{
        return set_reservation(m, &(struct ipam_reservation_key){ IPAM_KIND_FOREIGN, key }, ips, n, NULL);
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

const char *ipam_pending_release_owner(const struct ipam *m, const struct ip *ip, const char *self)
{
        for (struct tree_node *n = ipam_reserved_search(m, ip); n && ip_equal(&reserved_ip_of(n)->ip, ip);
                n = tree_next(n)) {
                const struct ipam_reservation *reservation = reserved_ip_of(n)->reservation;

                if (reservation->kind == IPAM_KIND_PENDING_RELEASE && strcmp(reservation->key, self) != 0)
                        return reservation->key;
        }
        return NULL;
}
