/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ipam_int - what the files of ipam share among themselves. Pure; for common/ipam*.c only.
 *
 * Who points to whom:
 *   svc  -> two slots -> hold      each hold lists the slots on it; a hold without users cools down
 *   hold -> pool                   the pool that covers the address, or the bad pool that it is still held from
 *   svc  -> group, hold -> group   one group for each (sharing key, backend key) in use
 *   pool -> def -> ranges          ranges of good pools are also in ipam.ranges, ordered by address
 *   pool -> free -> spans          what can be handed out: never held, withheld or buggy at its ends
 *
 * Freeing must not fail, so nothing is allocated on the way back: a hold and a span are the same block of memory. */
#include <endian.h>
#include <string.h>

#include "common/base/tree.h"
#include "common/ipam/ipam.h"

struct ipam_svc;
struct ipam_pool;

/* ---- 128-bit numbers: an address of either family, or how many there are ---- */

static inline struct u128 u128_of(uint64_t v)
{
        return (struct u128){ 0, v };
}

static inline int u128_cmp(struct u128 a, struct u128 b)
{
        if (a.hi != b.hi)
                return a.hi < b.hi ? -1 : 1;
        return (a.lo > b.lo) - (a.lo < b.lo);
}

static inline struct u128 u128_add(struct u128 a, struct u128 b)
{
        struct u128 r = { a.hi + b.hi, a.lo + b.lo };

        r.hi += r.lo < a.lo;
        return r;
}

static inline struct u128 u128_sub(struct u128 a, struct u128 b)
{
        return (struct u128){ a.hi - b.hi - (a.lo < b.lo), a.lo - b.lo };
}

/* Stops at the largest number instead of going round. */
static inline struct u128 u128_add_sat(struct u128 a, struct u128 b)
{
        struct u128 r = u128_add(a, b);

        return u128_cmp(r, a) < 0 ? (struct u128){ UINT64_MAX, UINT64_MAX } : r;
}

/* ip_cmp() for two of one family or of both, without a call: this is what most of a search costs. */
static inline int ip_order(const struct ip *a, const struct ip *b)
{
        uint64_t x, y;

        if (a->family != b->family)
                return a->family < b->family ? -1 : 1;
        memcpy(&x, a->b, sizeof(x));
        memcpy(&y, b->b, sizeof(y));
        if (x == y) {
                memcpy(&x, a->b + 8, sizeof(x));
                memcpy(&y, b->b + 8, sizeof(y));
        }
        x = be64toh(x);
        y = be64toh(y);
        return (x > y) - (x < y);
}

/* ip_to_u128() without a call. */
static inline struct u128 ip_u128(const struct ip *ip)
{
        uint64_t x, y;
        uint32_t v4;

        if (ip->family == IP_V4) {
                memcpy(&v4, ip->b, sizeof(v4));
                return u128_of(be32toh(v4));
        }
        memcpy(&x, ip->b, sizeof(x));
        memcpy(&y, ip->b + 8, sizeof(y));
        return (struct u128){ be64toh(x), be64toh(y) };
}

static inline size_t fam_index(uint8_t family)
{
        return family == IP_V6;
}

static inline enum ip_family fam_of(size_t index)
{
        return index ? IP_V6 : IP_V4;
}

/* ---- pools ---- */

struct ipam_bounds {
        struct u128 first, last;
};

struct ipam_range {
        struct tree_node by_addr; /* in ipam.ranges of its family while the pool is good */
        struct ipam_pool *pool; /* valid while linked */
        struct u128 first, last;
        uint32_t order; /* position in spec.addresses */
        uint8_t family;
};

struct ipam_def { /* one version of a pool's content; owns its arena, and lives in it */
        struct arena *arena;
        const char *name;
        const char *content; /* equal texts mean equal definitions */
        int64_t created_s;
        const char *error; /* what the decoder found, NULL */
        bool auto_assign, avoid_buggy, pinned;
        int64_t priority; /* as it sorts: INT64_MAX for 0 and below */
        struct str_list namespaces;
        struct selector_list ns_selectors, service_selectors;
        struct ipam_range *ranges;
        size_t n_ranges;
        struct ipam_bounds *reserved[2], *covered[2]; /* ascending, disjoint; the latter are the ranges */
        size_t n_reserved[2], n_covered[2];
        struct u128 capacity[2];
        bool has_family[2]; /* also when avoidBuggyIPs leaves nothing */
};

struct ipam_pool {
        struct ipam_def *def;
        struct ipam_def *last; /* while bad: the last good definition, or NULL */
        const char *error; /* NULL: good. In def->arena or error_text */
        char *error_text; /* owned, of an overlap */
        const char *other; /* name of the pool that it overlaps: that pool's def owns it, or NULL */
        size_t bit; /* position in ipam.by_order, and in ipam_line.pools */
        bool flag; /* for the length of one call: removed, or to be built anew */
        bool changed; /* the same: another definition, or good for bad */
        struct ipam_pool *rest; /* the same: takes what no pool covers any more; NULL: that is dropped */
        struct tree free[2]; /* spans by (order, address) */
        struct u128 n_free[2];
        uint64_t n_assigned[2];
        size_t n_services; /* that hold something of it */
        uint64_t stamp;
};

/* Stands for a pool that is gone, or lost a part, for as long as Services keep addresses of that. As a bad pool it hands out
 * nothing; it is on no list of pools, and nobody can ask for it. */
struct ipam_former {
        struct ipam_pool pool; /* first */
        struct ipam_def def; /* a name and nothing else */
        struct ipam_former *next;
        uint64_t until_ms;
        char name[];
};

static inline bool pool_is_former(const struct ipam_pool *p)
{
        return p->bit == SIZE_MAX;
}

struct ipam_span {
        struct tree_node node;
        struct u128 first, last; /* ends are usable addresses */
        uint32_t order;
};

/* ---- holdings ---- */

struct ipam_slot {
        struct ipam_svc *svc;
        struct ipam_hold *hold; /* NULL: empty */
        struct ipam_slot *next, **prev; /* users of the hold */
};

struct ipam_hold {
        struct tree_node by_ip;
        struct ipam_pool *pool;
        struct ipam_slot *users; /* NULL: cooling */
        struct ipam_group *group; /* of all its users; NULL: cannot be shared */
        struct ipam_hold *next, **prev; /* of the group, or of the cooling queue */
        uint64_t until_ms; /* cooling: free from then on ... */
        uint64_t last_user; /* ... or at once, for who was its last user and asks for it: a hash of the key */
        struct ip ip;
};

struct ipam_use { /* an address that a Service has without holding it */
        struct tree_node by_ip; /* in ipam.uses */
        struct ipam_user *user;
        struct ipam_use *next; /* of the same user */
        union ipam_cell *spare; /* until it is linked */
        struct ip ip;
};

enum ipam_way { IPAM_SHOWN, IPAM_EXTERNAL, IPAM_THEIRS }; /* see ipam_set_shown(), _external(), _theirs() */

struct ipam_user {
        struct tree_node by_key; /* in ipam.users, once for each way */
        struct ipam_use *uses;
        enum ipam_way way;
        bool is_stuck; /* see ipam_set_stuck() */
        bool is_old; /* see ipam_external_is_new() */
        uint64_t serial;
        const char *key; /* behind the ports */
        size_t n_ports;
        uint32_t ports[]; /* IPAM_EXTERNAL */
};

union ipam_cell {
        struct ipam_span span;
        struct ipam_hold hold;
        struct ipam_use use;
};

struct ipam_group {
        struct tree_node by_key;
        struct ipam_hold *holds;
        size_t n_refs; /* Services */
        const char *share, *backend; /* in text */
        char text[];
};

struct ipam_need { /* what somebody waits for: nothing but another configuration, or ... */
        struct ip ips[2]; /* ... these addresses, or ... */
        uint8_t n_ips;
        bool family[2]; /* ... these families, from pools with ipam_pool.flag set */
        bool all; /* of both families, not one of them */
        struct ip near; /* another one that it was told of, see near_miss(); family IP_NONE: none */
};

struct ipam_watch { /* an address that a line asks for, or was told of */
        struct tree_node by_ip; /* in ipam.watches */
        struct ipam_line *line;
        const struct ip *ip; /* in its need */
};

enum ipam_heat { /* something has changed that concerns a line: */
        IPAM_COLD, /* no */
        IPAM_NEWS, /* it may be told of somebody else now */
        IPAM_HOT, /* it may have what it waits for */
};

struct ipam_line { /* those who wait for the same thing: what one of them is refused, all are */
        struct tree_node by_age; /* in ipam.waiting, beside those that take the same, by its first */
        struct tree_node by_want; /* in ipam.wants */
        struct tree_node by_heat; /* in ipam.hot, unless it is cold */
        struct ipam_watch watches[3];
        enum ipam_heat heat;
        struct tree waits; /* by age */
        struct ipam_svc *first;
        const struct ipam_svc *alone; /* what it has makes it unlike all others: a line of its own; or NULL */
        uint64_t tried; /* ipam.change when it was last seen that there is nothing for it */
        struct ipam_need need;
        uint64_t told; /* who has the addresses it asks for, as it was told */
        uint64_t
                epoch; /* another than ipam.epoch: bits of pools meant something else then, and all in it are touched */
        size_t n_words;
        uint64_t pools[]; /* a bit for each pool of ipam.by_order that could serve it */
};

struct ipam_wait {
        struct tree_node by_age; /* in its line */
        struct ipam_svc *svc;
        struct ipam_line *line;
        uint64_t reported; /* ipam.change then */
        bool is_past; /* see ipam_asks_anew() */
};

struct ipam_svc {
        struct ipam_svc *next; /* in the bucket of its hash */
        uint32_t hash, n_ports; /* the hash beside next: a search reads both */
        struct tree_node by_touch;
        int64_t created_s;
        struct ipam_slot slot[2]; /* filled from the front */
        struct ipam_group *group;
        uint32_t *ports; /* only with a group */
        bool is_touched, touched_first;
        bool pauses; /* see ipam_pauses() */
        uint8_t last4[4], last6[16]; /* see svc_last(); 0: none */
        struct ipam_wait *wait;
        uint64_t mark;
        char key[];
};

#define IPAM_RING_MAX 32 /* Services that exchange their addresses in one step */

struct ipam {
        struct ipam_conf conf;
        /* By key: chains of half an element at most, on average. Never an error: when there is no memory to grow, chains
         * get longer. */
        struct ipam_svc **buckets;
        size_t n_buckets, n_svcs; /* n_buckets: 0 or a power of two */
        struct tree groups, held; /* by (share, backend); by address */
        struct ipam_hold *last_hold,
                *behind_last; /* the last one put into held, or NULL; the next address there */
        struct tree ranges[2];
        struct ipam_pool **by_name, **by_order; /* the same pools; by_order: as they are tried */
        size_t n_pools;
        struct ip *nodes; /* ascending, unique */
        size_t n_nodes;
        struct tree users, uses; /* by way and key; by address */
        struct ipam_hold *cooling, **cooling_end; /* oldest first */
        size_t n_cooling;
        struct ipam_former *former;
        struct tree touched;
        struct tree waiting,
                wants; /* lines, by the pools they take and their first; by all that they wait for, keys first */
        struct tree watches,
                hot; /* by address; lines that are not cold, the hottest first, then by their first */
        size_t n_waits;
        uint64_t change; /* counts events that could help somebody who waits */
        uint64_t epoch; /* counts changes of pools */
        uint64_t *hot_pools; /* bits of those where something was freed since all who take it were asked */
        size_t n_words; /* of hot_pools */
        bool is_hot; /* one of them */
        unsigned n_told; /* since the last event: see TELL_MAX */
        struct ipam_svc *moved[IPAM_RING_MAX]; /* by the last exchange, and not reported yet */
        size_t n_moved;
        uint64_t stamp;
};

/* ipam_space.c */
struct u128 span_usable(const struct ipam_def *d, enum ip_family family, struct u128 first, struct u128 last);
/* Builds the free space of @d into @free, @n_free (both zeroed before). 0, or -ENOMEM with @free emptied. */
int space_build(const struct ipam *m, const struct ipam_def *d, const struct ip *nodes, size_t n_nodes,
        struct tree free[2], struct u128 n_free[2]);
void space_drop(struct tree free[2]);
/* The lowest free address; false when there is none. */
bool space_first(const struct ipam_pool *p, size_t f, struct ip *ret);
/* Does taking @ip need a spare cell (does it split a span)? */
bool space_splits(const struct ipam *m, const struct ipam_pool *p, const struct ip *ip);
void space_take_first(struct ipam_pool *p, size_t f);
/* Takes @ip out, if it is there. *spare is used (set to NULL) when space_splits(). */
void space_take(struct ipam *m, struct ipam_pool *p, const struct ip *ip, union ipam_cell **spare);
/* Puts @ip back when it may be handed out; takes over @cell. */
void space_give(struct ipam *m, struct ipam_pool *p, const struct ip *ip, union ipam_cell *cell);

/* ipam_def.c */
/* The first of @v (ascending, disjoint) that does not end before @at. */
size_t bounds_from(const struct ipam_bounds *v, size_t n, struct u128 at);
bool bounds_have(const struct ipam_bounds *v, size_t n, struct u128 at);
/* The text by which two versions of a pool are compared; caller frees. NULL: no memory. */
char *def_content(const struct pool *in);
int def_new(struct ipam_def **ret, const struct pool *in, const char *content);
void def_free(struct ipam_def *d); /* NULL is fine */
bool def_covers(const struct ipam_def *d, const struct ip *ip);

/* ipam_set.c */
void pools_drop(struct ipam *m); /* nothing may be held any more */

/* ipam_former.c */
struct ipam_former *former_new(const char *name, uint64_t until_ms); /* NULL: no memory */
void former_add(struct ipam *m, struct ipam_former *f);
bool former_is(const struct ipam_pool *p); /* that of a former, and none that there is */
struct ipam_former *former_find(const struct ipam *m, const char *name);
void former_count_anew(struct ipam *m); /* holds are about to be counted: as if there were none */
void former_sweep(struct ipam *m); /* frees those that nobody holds anything of */
uint64_t former_n_held(const struct ipam *m, size_t f); /* addresses of a family */
void former_tick(struct ipam *m, uint64_t now_ms); /* drops the holds of those that are due */

/* ipam_pool.c */
struct ipam_range *pool_range_at(const struct ipam *m, const struct ip *ip); /* of a good pool, or NULL */
struct ipam_pool *pool_find(const struct ipam *m, const char *name);
const char *pool_nearest(const struct ipam *m, const struct ip *ip); /* "" when there is none */
/* 0: the Service may use it; else IPAM_NOT_NAMESPACE or IPAM_NOT_SERVICE. */
enum ipam_reason pool_refuses(const struct ipam_pool *p, const struct request *q);
/* 0, IPAM_IS_NODE or IPAM_IS_RESERVED. */
enum ipam_reason pool_withholds(const struct ipam *m, const struct ipam_pool *p, const struct ip *ip);
void pool_touch_counts(struct ipam *m, struct ipam_pool *p);

/* ipam_share.c */
struct ipam_group *group_find(const struct ipam *m, const struct request *q);
struct tree_node *group_first(
        const struct ipam *m, const char *share); /* by key: its groups follow, or others */
int group_get(struct ipam_group **ret, struct ipam *m,
        const struct request *q); /* one reference more; NULL: no key */
void group_put(struct ipam *m, struct ipam_group *g);
void group_unlink(struct ipam_hold *h); /* fine when it is in none */
void group_link(struct ipam_group *g, struct ipam_hold *h);
/* May @self (NULL: somebody new) with these keys and ports stand on @h beside its other users? 0, or the reason and who. */
enum ipam_reason share_refuses(const struct ipam_hold *h, const struct ipam_svc *self,
        const struct ipam_group *g, const uint32_t *ports, size_t n_ports, const struct ipam_svc **who,
        uint32_t *port);
/* The same for a request whose keys may be in use by nobody yet. */
enum ipam_reason share_refuses_request(const struct ipam *m, const struct ipam_hold *h,
        const struct ipam_svc *self, const struct request *q, const struct ipam_svc **who, uint32_t *port);

/* Both ascending. 0: no number in common (ports of a request are never 0). */
uint32_t common_port(const uint32_t *a, size_t n_a, const uint32_t *b, size_t n_b);
/* Could these two stand on one address? */
bool share_fits(const struct ipam_svc *a, const struct ipam_svc *b);

/* ipam.c */
struct ipam_svc *svc_find(const struct ipam *m, const char *key);
struct ipam_hold *hold_find(const struct ipam *m, const struct ip *ip);
struct ipam_slot *svc_slot_on(struct ipam_svc *s, const struct ipam_hold *h); /* NULL: it does not hold it */
/* What it had of a family when it lost that, until it has another one. It is given that again where it would get any address of
 * the same pool. */
bool svc_last(const struct ipam_svc *s, size_t f, struct ip *ret);
int svc_cmp_age(const struct ipam_svc *a, const struct ipam_svc *b);
/* Where to hold an address: an existing hold, else @pool. */
struct ipam_place {
        struct ip ip;
        struct ipam_pool *pool;
        bool is_first; /* space_first() said so: it is not held, and needs no search */
};
/* Makes @q's Service hold exactly @to, in this order; *@s is what svc_find() said, NULL: it is made. All checks are the
 * caller's. 0 or -ENOMEM. */
int svc_set(struct ipam_svc **s, struct ipam *m, const struct request *q, const struct ipam_place *to,
        size_t n, uint64_t now_ms);
struct ring_member {
        struct ipam_svc *svc;
        const struct ipam_need *need; /* the addresses that it gets */
};
/* Gives all of them what they need at once; what they had goes to each other, or is freed. All checks are the caller's. 0 or
 * -ENOMEM, and nothing changed. */
int svc_exchange(struct ipam *m, const struct ring_member *v, size_t n, uint64_t now_ms);
void svc_touch(struct ipam *m, struct ipam_svc *s);
/* Holds have changed pools: counts the Services of each anew. */
void svc_recount(struct ipam *m);
/* Drops a hold that no pool stands for any more; its users are touched. */
void hold_drop(struct ipam *m, struct ipam_hold *h);
void svc_untouch(struct ipam *m, struct ipam_svc *s);
void cooling_unlink(struct ipam *m, struct ipam_hold *h);

/* ipam_ring.c */
/* 1: @s, which was refused what it needs, has it now by an exchange; 0: there is none to be made; or -ENOMEM. */
int ring_exchange(struct ipam *m, struct ipam_svc *s, const struct ipam_need *need, uint64_t now_ms);
void ring_forget(struct ipam *m, const struct ipam_svc *s); /* it is about to go */

/* ipam_used.c */
struct tree_node *use_from(const struct ipam *m, const struct ip *ip); /* the first that is not below @ip */
/* 0 when nobody but this one has @ip without holding it; else another number for others. */
uint64_t uses_sum(const struct ipam *m, const struct ip *ip, const char *but);
/* Somebody else than @self has @ip without holding it, or NULL. */
const struct ipam_user *used_by(const struct ipam *m, const struct ip *ip, const char *self);
/* The same for who asks for it by name: other ports than those of a Service with it in spec.externalIPs are to be had. */
const struct ipam_user *used_by_port(
        const struct ipam *m, const struct ip *ip, const char *self, const uint32_t *ports, size_t n_ports);
enum ipam_reason used_reason(const struct ipam_user *u);
/* An address of the @missing families that is kept back for somebody else than @self, from pools with ipam_pool.flag set. */
bool used_near(const struct ipam *m, const char *self, const bool missing[2], struct ipam_refusal *ret);
/* One of @p that @s alone has in spec.externalIPs: it may also be given that. */
bool used_own(const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, size_t f, struct ip *ret);
bool has_external(const struct ipam *m, const char *key);
void uses_drop(struct ipam *m);

/* ipam_wait.c */
bool can_have_address(const struct ipam *m, struct ipam_svc *s, const struct ip *ip); /* by name */
/* It may be given @ip of @p where it would take any. */
bool can_be_given(const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, const struct ip *ip);
void wait_touch_first(struct ipam *m, const struct ipam_pool *p); /* of each line that waits for @p */
void wait_remove(struct ipam *m, struct ipam_svc *s);
/* Room for one entry of the queue; with the pools that are flagged now. -ENOMEM. */
int wait_new(struct ipam_wait **ret, const struct ipam *m, const struct ipam_need *need);
struct ipam_wait *wait_free(struct ipam_wait *w); /* one that was not added */
DEFINE_CLEANUP(struct ipam_wait, wait_free);
void wait_add(struct ipam *m, struct ipam_svc *s, struct ipam_wait *w); /* replaces an older one; takes @w */
/* Something at @ip of @p was freed, or can be shared now. */
void wait_event(struct ipam *m, const struct ipam_pool *p, const struct ip *ip);
void wait_event_any(struct ipam *m, const struct ipam_pool *p); /* at any address of it */
void wait_touch_all(struct ipam *m); /* everyone who waits may be told something else now */
/* Pools have changed, and with them the meaning of bits; takes over @hot. Touches everyone who waits. */
void wait_reset(struct ipam *m, uint64_t *hot, size_t n_words);

/* ipam_near.c */
/* What keeps @q from joining the shared address that suits it best, of the @missing families and from pools with
 * ipam_pool.flag set. False: it has no sharing key, or nobody shares there. */
bool near_miss(const struct ipam *m, const struct request *q, const struct ipam_svc *self,
        const bool missing[2], struct ipam_refusal *ret);
/* The first address of a node in pools with ipam_pool.flag set: many a pool on one machine is the address of that machine. */
bool near_node(
        const struct ipam *m, const struct request *q, const bool missing[2], struct ipam_refusal *ret);

/* ipam_why.c */
/* Puts @r where it belongs: what is nearest to success comes first and is kept when there is no room for all; pools that are
 * for others become one entry. @w may be NULL. */
void why_add(struct ipam_why *w, const struct ipam_refusal *r);
void why_add_second(struct ipam_why *w, const struct ipam_refusal *r); /* behind the first one */
