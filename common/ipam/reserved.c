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

#define LOOK_MAX 1000 /* Maximum number of reserved addresses examined for a hint. */

struct user_key {
        enum ipam_way way;
        const char *key;
};

static int user_key_cmp(const void *key, struct tree_node *node)
{
        const struct ipam_user *u = container_of(node, struct ipam_user, by_key);
        const struct user_key *k = key;

        return k->way != u->way ? (k->way > u->way) - (k->way < u->way) : strcmp(k->key, u->key);
}

static int user_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_user *u = container_of(a, struct ipam_user, by_key);
        const struct user_key k = { u->way, u->key };

        return user_key_cmp(&k, b);
}

static struct ipam_use *use_of(struct tree_node *n)
{
        return n ? container_of(n, struct ipam_use, by_ip) : NULL;
}

static int use_key_cmp(const void *key, struct tree_node *node)
{
        return ip_order(key, &use_of(node)->ip);
}

static int use_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct ipam_use *x = use_of(a), *y = use_of(b);
        int c = ip_order(&x->ip, &y->ip);

        return c ? c : ((uintptr_t)x->user > (uintptr_t)y->user) - ((uintptr_t)x->user < (uintptr_t)y->user);
}

struct tree_node *use_from(const struct ipam *m, const struct ip *ip)
{
        return tree_at_least(&m->uses, ip, use_key_cmp);
}

uint64_t uses_sum(const struct ipam *m, const struct ip *ip, const char *but)
{
        uint64_t sum = 0;

        for (struct tree_node *n = use_from(m, ip); n && ip_equal(&use_of(n)->ip, ip); n = tree_next(n))
                if (strcmp(use_of(n)->user->key, but) != 0)
                        sum += use_of(n)->user->serial;
        return sum;
}

/* Returns the next reservation of @ip that blocks the Service @self, searching from *@at and advancing *@at
 * past it. Two kinds of reservation are skipped because the sharing rules already cover them: one whose
 * Service also owns the address, and a pending release of an address that has other owners. In the second
 * case, the status of the joining Service is simply written later. */
static const struct ipam_user *next_user(
        const struct ipam *m, struct tree_node **at, const struct ip *ip, const char *self)
{
        while (*at && ip_equal(&use_of(*at)->ip, ip)) {
                const struct ipam_user *u = use_of(*at)->user;
                const struct ipam_hold *h = hold_find(m, ip);

                *at = tree_next(*at);
                if (strcmp(u->key, self) != 0 && !svc_slot_on(svc_find(m, u->key), h) &&
                        !(u->way == IPAM_SHOWN && h && h->users))
                        return u;
        }
        return NULL;
}

const struct ipam_user *used_by(const struct ipam *m, const struct ip *ip, const char *self)
{
        struct tree_node *at = use_from(m, ip);

        return next_user(m, &at, ip, self);
}

const struct ipam_user *used_by_port(
        const struct ipam *m, const struct ip *ip, const char *self, const uint32_t *ports, size_t n_ports)
{
        struct tree_node *at = use_from(m, ip);
        const struct ipam_user *u;

        while ((u = next_user(m, &at, ip, self)))
                if (u->way != IPAM_EXTERNAL || common_port(u->ports, u->n_ports, ports, n_ports))
                        return u;
        return NULL;
}

enum ipam_reason used_reason(const struct ipam_user *u)
{
        if (u->way == IPAM_EXTERNAL)
                return IPAM_IS_EXTERNAL;
        return u->way == IPAM_SHOWN && !u->is_stuck ? IPAM_IS_LEAVING : IPAM_IS_SHOWN;
}

bool used_near(const struct ipam *m, const char *self, const bool missing[2], struct ipam_refusal *ret)
{
        size_t left = LOOK_MAX;

        for (struct tree_node *n = tree_first(&m->uses); n && left > 0; n = tree_next(n), left--) {
                const struct ip *ip = &use_of(n)->ip;
                const struct ipam_range *r = missing[fam_index(ip->family)] ? pool_range_at(m, ip) : NULL;
                const struct ipam_user *u =
                        r && r->pool->flag && !hold_find(m, ip) ? used_by(m, ip, self) : NULL;

                if (!u || pool_withholds(m, r->pool, ip))
                        continue;
                *ret = (struct ipam_refusal){
                        .reason = used_reason(u), .ip = *ip, .pool = r->pool->def->name, .other = u->key
                };
                return true;
        }
        return false;
}

static struct ipam_user *user_find(const struct ipam *m, enum ipam_way way, const char *key)
{
        struct tree_node *n = tree_find(&m->users, &(struct user_key){ way, key }, user_key_cmp);

        return n ? container_of(n, struct ipam_user, by_key) : NULL;
}

bool has_external(const struct ipam *m, const char *key)
{
        return user_find(m, IPAM_EXTERNAL, key) != NULL;
}

bool used_own(const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, size_t f, struct ip *ret)
{
        const struct ipam_user *u = user_find(m, IPAM_EXTERNAL, s->key);

        for (const struct ipam_use *x = u ? u->uses : NULL; x; x = x->next)
                if (fam_index(x->ip.family) == f && can_be_given(m, s, p, &x->ip)) {
                        *ret = x->ip;
                        return true;
                }
        return false;
}

/* ---- adding and removing reservations ---- */

static void user_free(struct ipam_user *u)
{
        struct ipam_use *x = u ? u->uses : NULL, *next;

        for (; x; x = next) {
                next = x->next;
                free(x->spare);
                free(container_of(x, union ipam_cell, use));
        }
        free(u);
}

static int user_new(struct ipam_user **ret, const struct user_key *k, const struct ip *ips, size_t n,
        const struct request *q)
{
        size_t len = strlen(k->key) + 1, n_ports = q ? q->n_ports : 0;
        CLEANUP(freep) struct ip *sorted = calloc(n, sizeof(*sorted));
        struct ipam_user *u = sorted ? calloc(1, sizeof(*u) + n_ports * sizeof(*u->ports) + len) : NULL;

        if (!u)
                return -ENOMEM;
        memcpy(sorted, ips, n * sizeof(*sorted));
        qsort(sorted, n, sizeof(*sorted), ip_cmp_v);
        u->way = k->way;
        u->n_ports = n_ports;
        if (n_ports > 0)
                memcpy(u->ports, q->ports, n_ports * sizeof(*u->ports));
        u->key = memcpy(u->ports + n_ports, k->key, len);
        for (size_t i = n; i-- > 0;) {
                union ipam_cell *c, *spare;

                if (i > 0 && ip_equal(&sorted[i], &sorted[i - 1]))
                        continue; /* Skip duplicates. */
                c = malloc(sizeof(*c));
                spare = malloc(sizeof(*spare));
                if (!c || !spare) {
                        free(c);
                        free(spare);
                        user_free(u);
                        return -ENOMEM;
                }
                c->use = (struct ipam_use){ .ip = sorted[i], .user = u, .next = u->uses, .spare = spare };
                u->uses = &c->use;
        }
        *ret = u;
        return 0;
}

static bool is_same(const struct ipam_user *a, const struct ipam_user *b)
{
        const struct ipam_use *x = a->uses, *y = b->uses;

        while (x && y && ip_equal(&x->ip, &y->ip)) {
                x = x->next;
                y = y->next;
        }
        return !x && !y && a->n_ports == b->n_ports &&
                memcmp(a->ports, b->ports, a->n_ports * sizeof(*a->ports)) == 0;
}

static void link_user(struct ipam *m, struct ipam_user *u)
{
        /* Cannot collide: the caller has removed the previous reservation with this key. */
        (void)tree_insert(&m->users, &u->by_key, user_cmp);
        u->serial = ++m->stamp;
        for (struct ipam_use *x = u->uses; x; x = x->next) {
                const struct ipam_range *r = pool_range_at(m, &x->ip);

                if (r && !(r->pool->def->avoid_buggy && ip_is_buggy(&x->ip))) {
                        space_take(m, r->pool, &x->ip, &x->spare);
                        pool_touch_counts(m, r->pool);
                }
                free(TAKE(x->spare));
                (void)tree_insert(&m->uses, &x->by_ip, use_cmp);
        }
}

static void unlink_user(struct ipam *m, struct ipam_user *u)
{
        struct ipam_use *x = TAKE(u->uses), *next;

        for (; x; x = next) {
                const struct ipam_range *r = pool_range_at(m, &x->ip);
                union ipam_cell *cell = container_of(x, union ipam_cell, use);
                struct ip ip = x->ip;

                next = x->next;
                tree_remove(&m->uses, &x->by_ip);
                if (!r || hold_find(m, &ip))
                        free(cell);
                else
                        space_give(m, r->pool, &ip, cell);
                if (!r)
                        continue;
                pool_touch_counts(m, r->pool);
                wait_event(m, r->pool, &ip);
        }
        free(u);
}

/* Replaces a reservation. Like ipam_svc_assign(), it takes the new addresses before releasing the old
 * ones. */
static int set_used(
        struct ipam *m, const struct user_key *k, const struct ip *ips, size_t n, const struct request *q)
{
        struct ipam_user *old = user_find(m, k->way, k->key), *new = NULL;

        if (n == 0 && !old)
                return 0;
        if (n > 0 && user_new(&new, k, ips, n, q) < 0)
                return -ENOMEM;
        if (old && new &&is_same(old, new)) {
                user_free(new);
                return 0;
        }
        if (old)
                tree_remove(&m->users, &old->by_key);
        if (new)
                link_user(m, new);
        if (!old)
                return 0;
        unlink_user(m, old);
        return 1;
}

int ipam_set_shown(struct ipam *m, const char *key, const struct ip *ips, size_t n)
{
        return set_used(m, &(struct user_key){ IPAM_SHOWN, key }, ips, n, NULL);
}

int ipam_set_external(struct ipam *m, const struct request *q, const struct ip *ips, size_t n)
{
        return set_used(m, &(struct user_key){ IPAM_EXTERNAL, q->key }, ips, n, q);
}

int ipam_set_theirs(struct ipam *m, const char *key, const struct ip *ips, size_t n)
{
        return set_used(m, &(struct user_key){ IPAM_THEIRS, key }, ips, n, NULL);
}

bool ipam_external_is_new(struct ipam *m, const char *key)
{
        struct ipam_user *u = user_find(m, IPAM_EXTERNAL, key);
        bool is_new = u && !u->is_old;

        if (u)
                u->is_old = true;
        return is_new;
}

void uses_drop(struct ipam *m)
{
        struct tree_node *n;

        while ((n = tree_pop_any(&m->users)))
                unlink_user(m, container_of(n, struct ipam_user, by_key));
}

void ipam_set_stuck(struct ipam *m, const char *key)
{
        struct ipam_user *u = user_find(m, IPAM_SHOWN, key);

        if (!u || u->is_stuck)
                return;
        u->is_stuck = true;
        for (const struct ipam_use *x = u->uses; x; x = x->next) {
                const struct ipam_range *r = pool_range_at(m, &x->ip);

                if (!r)
                        continue;
                wait_event(m, r->pool, &x->ip);
                wait_touch_first(m, r->pool);
        }
}

const char *ipam_shown_by(const struct ipam *m, const struct ip *ip, const char *self)
{
        for (struct tree_node *n = use_from(m, ip); n && ip_equal(&use_of(n)->ip, ip); n = tree_next(n)) {
                const struct ipam_user *u = use_of(n)->user;

                if (u->way == IPAM_SHOWN && strcmp(u->key, self) != 0)
                        return u->key;
        }
        return NULL;
}
