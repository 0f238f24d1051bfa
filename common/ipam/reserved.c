/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up reservations, which are addresses that a Service uses although they are not allocated to it. They
 * are in a status that has not been updated yet, in a status that another load balancer writes, or in
 * spec.externalIPs. An address that another host uses is also a reservation. Pure: no I/O, clock or
 * logging. */
#include <string.h>

#include "common/ipam/internal.h"

constexpr int SCAN_MAX = 1000; /* Maximum number of reserved addresses examined for a hint. */

static int reservation_key_cmp(const void *key, struct tree_node *node)
{
        const struct ipam_reservation *reservation = container_of(node, struct ipam_reservation, by_key);
        const struct ipam_reservation_key *k = key;

        return k->kind != reservation->kind ? (k->kind > reservation->kind) - (k->kind < reservation->kind)
                                            : strcmp(k->key, reservation->key);
}

int ipam_reservation_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_reservation *reservation = container_of(a, struct ipam_reservation, by_key);
        const struct ipam_reservation_key k = { reservation->kind, reservation->key };

        return reservation_key_cmp(&k, b);
}

static struct ipam_reserved_ip *reserved_ip_of(struct tree_node *n)
{
        return n ? container_of(n, struct ipam_reserved_ip, by_ip) : nullptr;
}

static int reserved_ip_key_cmp(const void *key, struct tree_node *node)
{
        return ipam_ip_cmp(key, &reserved_ip_of(node)->ip);
}

int ipam_reserved_ip_cmp(struct tree_node *a, struct tree_node *b)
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

bool ipam_has_reservation(const struct ipam *m, const struct ip *ip)
{
        return ipam_reserved_hash(m, ip, "") != 0;
}

/* Returns the next reservation of @ip that blocks the Service @self, searching from *@at and advancing *@at
 * past it. Two kinds of reservation are skipped because the sharing rules already cover them: one whose
 * Service also owns the address, and a pending release of an address that has other owners. In the second
 * case, the reconciler delays the status update of @self until the release is complete. An address that is
 * set aside also follows the sharing rules once a Service has requested it. */
static const struct ipam_reservation *next_blocking_reservation(
        const struct ipam *m, struct tree_node **at, const struct ip *ip, const char *self)
{
        while (*at && ip_equal(&reserved_ip_of(*at)->ip, ip)) {
                const struct ipam_reservation *reservation = reserved_ip_of(*at)->reservation;
                const struct ipam_alloc *alloc = ipam_alloc_find(m, ip);

                *at = tree_next(*at);
                if (strcmp(reservation->key, self) != 0 &&
                        !ipam_svc_slot_for(ipam_svc_find(m, reservation->key), alloc) &&
                        !((reservation->kind == IPAM_KIND_PENDING_RELEASE ||
                                  reservation->kind == IPAM_KIND_SET_ASIDE) &&
                                alloc && alloc->owners))
                        return reservation;
        }
        return nullptr;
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
                if ((reservation->kind != IPAM_KIND_EXTERNAL_IP &&
                            reservation->kind != IPAM_KIND_SET_ASIDE) ||
                        ipam_common_port(reservation->ports, reservation->n_ports, ports, n_ports))
                        return reservation;
        return nullptr;
}

enum ipam_reason ipam_reservation_reason(const struct ipam_reservation *reservation)
{
        if (reservation->kind == IPAM_KIND_EXTERNAL_IP)
                return IPAM_EXTERNAL_IP;
        if (reservation->kind == IPAM_KIND_SET_ASIDE)
                return IPAM_SET_ASIDE;
        return reservation->kind == IPAM_KIND_PENDING_RELEASE && !reservation->is_stuck
                ? IPAM_PENDING_RELEASE
                : IPAM_IN_OTHER_STATUS;
}

bool ipam_is_being_released(const struct ipam *m, const struct ip *ip, const char *self)
{
        struct tree_node *at = ipam_reserved_search(m, ip);
        const struct ipam_reservation *reservation = next_blocking_reservation(m, &at, ip, self);

        if (!reservation)
                return false;
        for (; reservation; reservation = next_blocking_reservation(m, &at, ip, self))
                if (ipam_reservation_reason(reservation) != IPAM_PENDING_RELEASE)
                        return false;
        return true;
}

bool ipam_is_release_stuck(const struct ipam *m, const struct ip *ip, const char *self)
{
        for (struct tree_node *n = ipam_reserved_search(m, ip); n && ip_equal(&reserved_ip_of(n)->ip, ip);
                n = tree_next(n)) {
                const struct ipam_reservation *reservation = reserved_ip_of(n)->reservation;
                const bool is_stuck = reservation->is_stuck && strcmp(reservation->key, self) != 0;

                if (is_stuck)
                        return true;
        }
        return false;
}

bool ipam_hint_reserved_ip(
        const struct ipam *m, const char *self, const bool missing[2], struct ipam_rejection *ret)
{
        size_t n_remaining = SCAN_MAX;

        for (struct tree_node *n = tree_first(&m->reserved_ips); n && n_remaining > 0;
                n = tree_next(n), n_remaining--) {
                const struct ip *ip = &reserved_ip_of(n)->ip;
                const struct ipam_range *r =
                        missing[ipam_family_index(ip->family)] ? ipam_range_at(m, ip) : nullptr;
                const struct ipam_reservation *reservation = r && r->pool->marked && !ipam_alloc_find(m, ip)
                        ? ipam_reserved_by_other(m, ip, self)
                        : nullptr;

                if (!reservation || ipam_pool_check_reserved(m, r->pool, ip))
                        continue;
                *ret = (struct ipam_rejection){ .reason = ipam_reservation_reason(reservation),
                        .ip = *ip,
                        .pool = r->pool->spec->name,
                        .other = reservation->kind == IPAM_KIND_SET_ASIDE ? reservation->mac
                                                                          : reservation->key };
                return true;
        }
        return false;
}

struct ipam_reservation *ipam_reservation_find(
        const struct ipam *m, enum ipam_reservation_kind kind, const char *key)
{
        struct tree_node *n =
                tree_find(&m->reservations, &(struct ipam_reservation_key){ kind, key }, reservation_key_cmp);

        return n ? container_of(n, struct ipam_reservation, by_key) : nullptr;
}

const char *ipam_set_aside_for(const struct ipam *m, const struct ip *ip)
{
        char text[IP_TEXT_MAX];
        const struct ipam_reservation *reservation =
                ipam_reservation_find(m, IPAM_KIND_SET_ASIDE, ip_format(ip, text));

        return reservation ? reservation->mac : nullptr;
}

const char *ipam_next_set_aside(const struct ipam *m, const char *pool, struct ip *ip)
{
        for (struct tree_node *n = ipam_reserved_search(m, ip); n; n = tree_next(n)) {
                const struct ipam_reserved_ip *x = reserved_ip_of(n);
                const struct ipam_range *r = ipam_range_at(m, &x->ip);

                if (x->reservation->kind == IPAM_KIND_SET_ASIDE && !ip_equal(&x->ip, ip) && r &&
                        strcmp(r->pool->spec->name, pool) == 0 && !ipam_other_owner(m, &x->ip, "")) {
                        *ip = x->ip;
                        return x->reservation->mac;
                }
        }
        return nullptr;
}

bool ipam_has_external_ips(const struct ipam *m, const char *key)
{
        return ipam_reservation_find(m, IPAM_KIND_EXTERNAL_IP, key) != nullptr;
}

const char *ipam_pending_release_owner(const struct ipam *m, const struct ip *ip, const char *self)
{
        for (struct tree_node *n = ipam_reserved_search(m, ip); n && ip_equal(&reserved_ip_of(n)->ip, ip);
                n = tree_next(n)) {
                const struct ipam_reservation *reservation = reserved_ip_of(n)->reservation;

                if (reservation->kind == IPAM_KIND_PENDING_RELEASE && strcmp(reservation->key, self) != 0)
                        return reservation->key;
        }
        return nullptr;
}
