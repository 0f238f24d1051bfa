/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - data structures and functions that the files of the allocator share. None of them does I/O,
 * reads a clock or logs. Only common/ipam and its tests include this header. ipam.h defines the terms.
 *
 * Links between the structures:
 *   Service -> 2 slots -> allocation   Each allocation lists its owners' slots. An allocation
 *                                      without owners is in its reuse delay.
 *   allocation -> pool                 The pool that contains the address, or the invalid pool
 *                                      that the address was allocated from.
 *   Service, allocation -> group       One share group per (sharing key, backend key) in use.
 *   pool -> spec -> ranges             The ranges of valid pools are also in ipam.ranges, by address.
 *   pool -> free ranges                The allocatable addresses. Neither end of a free range is
 *                                      allocated, reserved or excluded by avoidBuggyIPs.
 *
 * Releasing an address must not fail, so it allocates no memory: the block that stored the allocation is
 * reused for the free range (union ipam_cell). */
#include <endian.h>
#include <string.h>

#include "common/base/tree.h"
#include "common/ipam/ipam.h"

struct ipam_svc;
struct ipam_pool;

/* ---- 128-bit numbers, used for addresses of either family and for address counts ---- */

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

/* Saturating addition: returns the largest number on overflow. */
static inline struct u128 u128_add_sat(struct u128 a, struct u128 b)
{
        struct u128 r = u128_add(a, b);

        return u128_cmp(r, a) < 0 ? (struct u128){ UINT64_MAX, UINT64_MAX } : r;
}

/* Inline version of ip_cmp(), for addresses of the same or of different families. The comparison is most of
 * the cost of a tree search. */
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

/* Inline version of ip_to_u128(). */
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

/* An inclusive interval of addresses. */
struct ipam_bounds {
        struct u128 first, last;
};

/* One entry of a pool's spec.addresses. */
struct ipam_range {
        struct tree_node by_addr; /* Node in ipam.ranges of its family, while the pool is valid. */
        struct ipam_pool *pool; /* Set only while the range is in ipam.ranges. */
        struct u128 first, last;
        uint32_t order; /* Position in spec.addresses. */
        uint8_t family;
};

struct ipam_def { /* One version of a pool's configuration. The struct is stored in the arena that it owns. */
        struct arena *arena;
        const char *name;
        /* Canonical text of the spec; two specs are equal if their fingerprints are equal. */
        const char *content;
        int64_t created_s;
        const char *error; /* Validation error from the decoder, or NULL. */
        bool auto_assign, avoid_buggy, pinned;
        int64_t priority; /* Sort key; a configured priority of 0 or less is stored as INT64_MAX. */
        struct str_list namespaces;
        struct selector_list ns_selectors, service_selectors;
        struct ipam_range *ranges;
        size_t n_ranges;
        /* Reserved addresses and all addresses of the pool, by family, as ascending disjoint intervals. */
        struct ipam_bounds *reserved[2], *covered[2];
        size_t n_reserved[2], n_covered[2];
        struct u128 capacity[2];
        /* The pool has a range of the family, even if avoidBuggyIPs excludes all its addresses. */
        bool has_family[2];
};

struct ipam_pool {
        struct ipam_def *def;
        struct ipam_def *last; /* The last valid spec while the pool is invalid, or NULL. */
        /* Why the pool is invalid; NULL if it is valid. Points into spec->arena or to error_text. */
        const char *error;
        char *error_text; /* Message that describes an overlap; owned by the pool. */
        /* Name of the pool that this pool overlaps, or NULL. The other pool's spec owns the string. */
        const char *other;
        size_t bit; /* Position in ipam.by_order, which is also the pool's bit in ipam_waitqueue.pools. */
        /* Scratch flag for one call. Depending on the call, the pool is being removed, needs its free ranges
         * rebuilt, or is a candidate for the request. */
        bool flag;
        /* Scratch flag for one pool update: the spec or the validity of the pool has changed. */
        bool changed;
        /* Scratch pointer for one pool update: the placeholder that receives this pool's orphaned addresses.
         * If NULL, they are released. */
        struct ipam_pool *rest;
        struct tree free[2]; /* Free ranges by family, sorted by (order, address). */
        struct u128 n_free[2];
        uint64_t n_assigned[2];
        size_t n_services; /* Number of Services with an address from this pool. */
        uint64_t stamp;
};

/* A placeholder for a pool that was deleted or shrunk. It exists while Services keep orphaned addresses of
 * that pool. The placeholder counts as an invalid pool, so it allocates nothing. It is in no list of pools,
 * and Services cannot request it. */
struct ipam_former {
        struct ipam_pool pool; /* Must be the first member. */
        struct ipam_def def; /* Only the name is set. */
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
        struct u128 first, last; /* Inclusive; both ends are allocatable addresses. */
        uint32_t order;
};

/* ---- allocations, reservations and wait queues ---- */

/* Links a Service to one of its allocations. */
struct ipam_slot {
        struct ipam_svc *svc;
        struct ipam_hold *hold; /* NULL if the slot is empty. */
        struct ipam_slot *next, **prev; /* List of the allocation's owners. */
};

/* One allocated address, with all the Services that share it. */
struct ipam_hold {
        struct tree_node by_ip;
        struct ipam_pool *pool;
        struct ipam_slot *users; /* NULL during the reuse delay. */
        struct ipam_group *group; /* Share group of all owners; NULL if the address cannot be shared. */
        struct ipam_hold *next, **prev; /* Links in the share group's list, or in the reuse queue. */
        uint64_t until_ms; /* End of the reuse delay; 0 while the address has owners. */
        /* Hash of the key of the last owner, which may request the address during the reuse delay. */
        uint64_t last_user;
        struct ip ip;
};

struct ipam_use { /* One address of a reservation. */
        struct tree_node by_ip; /* Node in ipam.reserved_ips. */
        struct ipam_user *user;
        struct ipam_use *next; /* Next address of the same reservation. */
        union ipam_cell *spare; /* Memory for splitting a free range; NULL once the reservation is linked. */
        struct ip ip;
};

/* Set by ipam_set_pending_release(), ipam_set_external_ips() and ipam_set_foreign_ips(), respectively. */
enum ipam_way { IPAM_SHOWN, IPAM_EXTERNAL, IPAM_THEIRS };

/* The addresses of one kind that a Service uses although they are not allocated to it. */
struct ipam_user {
        struct tree_node by_key; /* Node in ipam.reservations, which has one entry per Service and kind. */
        struct ipam_use *uses;
        enum ipam_way way;
        bool is_stuck; /* Set by ipam_set_release_stuck(). */
        bool is_old; /* Set by ipam_take_external_ips_changed(). */
        uint64_t serial;
        const char *key; /* Service key; stored after @ports in the same block. */
        size_t n_ports;
        uint32_t ports[]; /* The Service's ports; only for IPAM_KIND_EXTERNAL_IP. */
};

union ipam_cell {
        struct ipam_span span;
        struct ipam_hold hold;
        struct ipam_use use;
};

/* The Services and allocations that have the same sharing key and the same backend key. */
struct ipam_group {
        struct tree_node by_key;
        struct ipam_hold *holds;
        size_t n_refs; /* Number of Services in the group. */
        const char *share, *backend; /* Both point into @text. */
        char text[];
};

/* The resources that a Service waits for. If neither addresses nor families are set, only a configuration
 * change can help. */
struct ipam_need {
        struct ip ips[2]; /* Specific addresses that the Service requested. */
        uint8_t n_ips;
        /* Families for which any address is acceptable, from the pools that have ipam_pool.marked set. */
        bool family[2];
        bool all; /* Both families are required; one is not enough. */
        /* Another address that the rejection message mentions, see ipam_hint_shared_ip(). Its family is
         * IP_NONE if there is none. */
        struct ip near;
};

/* Subscribes a wait queue to an address that its Services request, or that their rejection message
 * mentions. */
struct ipam_watch {
        struct tree_node by_ip; /* Node in ipam.watches. */
        struct ipam_line *line;
        const struct ip *ip; /* Points into the queue's @need. */
};

enum ipam_heat { /* The effect that recent events may have on a wait queue. */
        IPAM_COLD, /* Nothing relevant has changed. */
        /* A different Service may block the queue now, so the rejection message may be out of date. */
        IPAM_NEWS,
        IPAM_HOT, /* The request of the queue may be satisfiable now. */
};

/* Services that wait for the same resources. If the request of one of them is rejected, the requests of all
 * would be. */
struct ipam_line {
        struct tree_node by_age; /* Node in ipam.queues_by_age. */
        struct tree_node by_want; /* Node in ipam.queues_by_need. */
        struct tree_node by_heat; /* Node in ipam.awake_queues, unless the queue is idle. */
        struct ipam_watch watches[3];
        enum ipam_heat heat;
        struct tree waits; /* Oldest Service first. */
        struct ipam_svc *first;
        /* A Service that needs a queue of its own, because its current addresses or external IPs make its
         * request unique; otherwise NULL. */
        const struct ipam_svc *alone;
        uint64_t tried; /* Value of ipam.event_seq when the request was last found to be unsatisfiable. */
        struct ipam_need need;
        /* Hash of the Services that blocked the watched addresses when the request was rejected. */
        uint64_t told;
        /* Value of ipam.epoch when the queue was created. If the two differ, the bits in @pools are out of
         * date and all waiters have been marked dirty. */
        uint64_t epoch;
        size_t n_words;
        uint64_t pools[]; /* Bitmap of the pools in ipam.by_order that could serve the queue. */
};

/* The entry of one Service in a wait queue. */
struct ipam_wait {
        struct tree_node by_age; /* Node in ipam_waitqueue.waiters. */
        struct ipam_svc *svc;
        struct ipam_line *line;
        uint64_t reported; /* Value of ipam.event_seq when ipam_next_runnable() last returned the Service. */
        bool is_past; /* Set by ipam_invalidate_request(). */
};

struct ipam_svc {
        struct ipam_svc *next; /* Next Service in the same hash bucket. */
        uint32_t hash, n_ports; /* @hash is stored next to @next because a lookup reads both. */
        struct tree_node by_touch;
        int64_t created_s;
        struct ipam_slot slot[2]; /* The Service's addresses. slot[0] is filled first. */
        struct ipam_group *group;
        uint32_t *ports; /* Stored only if the Service is in a share group. */
        bool is_touched, touched_first;
        bool pauses; /* See ipam_must_clear_status(). */
        uint8_t last4[4], last6[16]; /* See ipam_svc_previous_ip(); all zero if there is none. */
        struct ipam_wait *wait;
        uint64_t mark;
        char key[];
};

#define IPAM_RING_MAX 32 /* Maximum number of Services in one swap. */

struct ipam {
        struct ipam_conf conf;
        /* Hash table of Services by key, with a load factor of at most 0.5. Failing to grow the table is not
         * an error; the chains just get longer. */
        struct ipam_svc **buckets;
        size_t n_buckets, n_svcs; /* n_buckets is 0 or a power of two. */
        /* Share groups by (sharing key, backend key), and allocations by address. */
        struct tree groups, held;
        /* Insertion hint: the allocation that was last added to @allocs (or NULL), and its successor in the
         * tree. */
        struct ipam_hold *last_hold, *behind_last;
        struct tree ranges[2];
        /* All pools, sorted by name and in the order in which automatic selection tries them. */
        struct ipam_pool **by_name, **by_order;
        size_t n_pools;
        struct ip *nodes; /* Node addresses, ascending and unique. */
        size_t n_nodes;
        struct tree users, uses; /* Reservations by (kind, Service key), and their addresses by address. */
        struct ipam_hold *cooling, **cooling_end; /* Allocations in their reuse delay, oldest first. */
        size_t n_cooling;
        struct ipam_former *former;
        struct tree touched;
        /* Two indexes of all wait queues. The first is sorted by acceptable pools and families, then by
         * oldest waiter. The second is sorted by the complete request, starting with the share group. */
        struct tree waiting, wants;
        /* @watches is sorted by address. @awake_queues has the queues that are not idle: runnable queues
         * first, then by oldest waiter. */
        struct tree watches, hot;
        size_t n_waits;
        uint64_t change; /* Counts the events that could help a waiting Service. */
        uint64_t epoch; /* Counts the changes to the set of pools. */
        /* Bitmap of the pools in which an address was released since the queues that accept the pool were
         * last checked. */
        uint64_t *hot_pools;
        size_t n_words; /* Length of @freed_pools, in 64-bit words. */
        bool is_hot; /* At least one bit of @freed_pools is set. */
        /* Services returned since the last event only to update their message; see BLOCKER_UPDATES_MAX. */
        unsigned n_told;
        /* Members of the last swap that ipam_next_swapped() has not returned yet. */
        struct ipam_svc *moved[IPAM_RING_MAX];
        size_t n_moved;
        uint64_t stamp;
};

/* ---- free_ranges.c ---- */
struct u128 span_usable(const struct ipam_def *d, enum ip_family family, struct u128 first, struct u128 last);
/* Builds the free ranges of the pool spec @d in @free and their address counts in @n_free; both must be
 * zeroed. Returns 0, or -ENOMEM with @free empty. */
int space_build(const struct ipam *m, const struct ipam_def *d, const struct ip *nodes, size_t n_nodes,
        struct tree free[2], struct u128 n_free[2]);
void space_drop(struct tree free[2]);
/* Finds the first free address of the family with index @f. Returns false if there is none. */
bool space_first(const struct ipam_pool *p, size_t f, struct ip *ret);
/* True if taking @ip would split a free range in two, which needs a spare cell. */
bool space_splits(const struct ipam *m, const struct ipam_pool *p, const struct ip *ip);
void space_take_first(struct ipam_pool *p, size_t f);
/* Removes @ip from the free ranges if it is free. If that splits a range, *@spare is consumed and set to
 * NULL. */
void space_take(struct ipam *m, struct ipam_pool *p, const struct ip *ip, union ipam_cell **spare);
/* Returns @ip to the free ranges if it is allocatable. Takes ownership of @cell. */
void space_give(struct ipam *m, struct ipam_pool *p, const struct ip *ip, union ipam_cell *cell);

/* ---- pool_spec.c ---- */
/* Returns the index of the first interval in @v (ascending, disjoint) that does not end before @at. */
size_t bounds_from(const struct ipam_bounds *v, size_t n, struct u128 at);
bool bounds_have(const struct ipam_bounds *v, size_t n, struct u128 at);
/* Returns the canonical text by which two versions of a pool are compared, or NULL if out of memory. The
 * caller frees it. */
char *def_content(const struct pool *in);
int def_new(struct ipam_def **ret, const struct pool *in, const char *content);
void def_free(struct ipam_def *d); /* Accepts NULL. */
bool def_covers(const struct ipam_def *d, const struct ip *ip);

/* ---- pool_update.c ---- */
void pools_drop(struct ipam *m); /* Frees all pools. No allocation may be left. */

/* ---- orphan.c ---- */
struct ipam_former *former_new(const char *name, uint64_t until_ms); /* Returns NULL if out of memory. */
void former_add(struct ipam *m, struct ipam_former *f);
/* True if @p belongs to a struct ipam_orphan_pool and is not a real pool. */
bool former_is(const struct ipam_pool *p);
struct ipam_former *former_find(const struct ipam *m, const char *name);
/* Zeroes the counters of all placeholders, before the allocations are recounted. */
void former_count_anew(struct ipam *m);
void former_sweep(struct ipam *m); /* Frees the placeholders that have no allocations. */
/* Returns the number of orphaned addresses of the family with index @f. */
uint64_t former_n_held(const struct ipam *m, size_t f);
/* Releases the orphaned addresses whose grace period has ended. */
void former_tick(struct ipam *m, uint64_t now_ms);

/* ---- pool.c ---- */
/* Returns the range of a valid pool that contains @ip, or NULL. */
struct ipam_range *pool_range_at(const struct ipam *m, const struct ip *ip);
struct ipam_pool *pool_find(const struct ipam *m, const char *name);
/* Returns the name of the valid pool closest to @ip, or "" if there is none. */
const char *pool_nearest(const struct ipam *m, const struct ip *ip);
/* Returns 0 if the Service may use the pool, otherwise IPAM_NAMESPACE_NOT_ALLOWED or
 * IPAM_SERVICE_NOT_SELECTED. */
enum ipam_reason pool_refuses(const struct ipam_pool *p, const struct request *q);
/* Returns IPAM_NODE_IP or IPAM_RESERVED_BY_POOL if @ip is reserved for that reason, otherwise 0. */
enum ipam_reason pool_withholds(const struct ipam *m, const struct ipam_pool *p, const struct ip *ip);
void pool_touch_counts(struct ipam *m, struct ipam_pool *p);

/* ---- sharing.c ---- */
struct ipam_group *group_find(const struct ipam *m, const struct request *q);
/* Returns the first node of ipam.groups whose sharing key is not less than @share. All groups with that key,
 * if any, start there. */
struct tree_node *group_first(const struct ipam *m, const char *share);
/* Finds or creates the share group of @q and takes a reference. *@ret is NULL if @q has no sharing key. */
int group_get(struct ipam_group **ret, struct ipam *m, const struct request *q);
void group_put(struct ipam *m, struct ipam_group *g);
void group_unlink(struct ipam_hold *h); /* Does nothing if @h is in no group. */
void group_link(struct ipam_group *g, struct ipam_hold *h);
/* Checks whether @self (NULL for an unregistered Service), with the share group @g and @ports, may share @h
 * with its other owners. Returns 0 if so. Otherwise returns the reason and stores the conflicting Service in
 * @blocker. */
enum ipam_reason share_refuses(const struct ipam_hold *h, const struct ipam_svc *self,
        const struct ipam_group *g, const uint32_t *ports, size_t n_ports, const struct ipam_svc **who,
        uint32_t *port);
/* Like ipam_share_check(), for a request whose share group may not exist yet. */
enum ipam_reason share_refuses_request(const struct ipam *m, const struct ipam_hold *h,
        const struct ipam_svc *self, const struct request *q, const struct ipam_svc **who, uint32_t *port);

/* Returns a port that is in both ascending lists, or 0 if there is none (an encoded port is never 0). */
uint32_t common_port(const uint32_t *a, size_t n_a, const uint32_t *b, size_t n_b);
/* True if the two Services could share an address. */
bool share_fits(const struct ipam_svc *a, const struct ipam_svc *b);

/* ---- ipam.c ---- */
struct ipam_svc *svc_find(const struct ipam *m, const char *key);
struct ipam_hold *hold_find(const struct ipam *m, const struct ip *ip);
/* Returns NULL if @s does not own @h. */
struct ipam_slot *svc_slot_on(struct ipam_svc *s, const struct ipam_hold *h);
/* Finds the address of the family with index @f that @s lost and has not replaced yet. When @s is next served
 * from the same pool, it gets this address again. */
bool svc_last(const struct ipam_svc *s, size_t f, struct ip *ret);
int svc_cmp_age(const struct ipam_svc *a, const struct ipam_svc *b);
/* An address to assign. If the address has no allocation yet, one is created in @pool. */
struct ipam_place {
        struct ip ip;
        struct ipam_pool *pool;
        /* The address came from ipam_free_ranges_first(), so it is known to be free and needs no lookup. */
        bool is_first;
};
/* Sets the addresses of the Service of @q to exactly @to, in that order. *@s is the result of
 * ipam_svc_find(); if it is NULL, the Service is created. The caller must have checked that the assignment is
 * allowed. Returns 0 or -ENOMEM. */
int svc_set(struct ipam_svc **s, struct ipam *m, const struct request *q, const struct ipam_place *to,
        size_t n, uint64_t now_ms);
struct ring_member {
        struct ipam_svc *svc;
        const struct ipam_need *need; /* The addresses that the Service receives. */
};
/* Assigns the requested addresses to all members in one step. Their previous addresses go to other members or
 * are released. The caller must have checked that the swap is allowed. Returns 0, or -ENOMEM with nothing
 * changed. */
int svc_exchange(struct ipam *m, const struct ring_member *v, size_t n, uint64_t now_ms);
/* Queues @s to be returned by ipam_next_runnable(), so that it is planned again. */
void svc_touch(struct ipam *m, struct ipam_svc *s);
/* Recounts the Services of every pool, after allocations have moved between pools. */
void svc_recount(struct ipam *m);
/* Removes an allocation that no longer belongs to any pool, and marks its owners dirty. */
void hold_drop(struct ipam *m, struct ipam_hold *h);
void svc_untouch(struct ipam *m, struct ipam_svc *s);
void cooling_unlink(struct ipam *m, struct ipam_hold *h);

/* ---- swap.c ---- */
/* Tries to satisfy the rejected request of @s by swapping addresses with other Services. Returns 1 after a
 * swap, 0 if no swap is possible, or -ENOMEM. */
int ring_exchange(struct ipam *m, struct ipam_svc *s, const struct ipam_need *need, uint64_t now_ms);
/* Removes @s from ipam.swapped; call this before freeing @s. */
void ring_forget(struct ipam *m, const struct ipam_svc *s);

/* ---- reserved.c ---- */
/* Returns the first node of ipam.reserved_ips whose address is not below @ip. */
struct tree_node *use_from(const struct ipam *m, const struct ip *ip);
/* Returns a hash of the reservations of @ip by Services other than @except, or 0 if there are none. */
uint64_t uses_sum(const struct ipam *m, const struct ip *ip, const char *but);
/* Returns a reservation of @ip by a Service other than @self, or NULL. */
const struct ipam_user *used_by(const struct ipam *m, const struct ip *ip, const char *self);
/* Like ipam_reserved_by_other(), for a Service that requests @ip explicitly. A reservation from
 * spec.externalIPs then counts only if it has one of @ports. */
const struct ipam_user *used_by_port(
        const struct ipam *m, const struct ip *ip, const char *self, const uint32_t *ports, size_t n_ports);
enum ipam_reason used_reason(const struct ipam_user *u);
/* Finds an address of the @missing families, in a marked pool, that a Service other than @self has
 * reserved. */
bool used_near(const struct ipam *m, const char *self, const bool missing[2], struct ipam_refusal *ret);
/* Finds an address of @p that only @s has in spec.externalIPs. Such an address may also be allocated to
 * @s. */
bool used_own(const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, size_t f, struct ip *ret);
bool has_external(const struct ipam *m, const char *key);
void uses_drop(struct ipam *m);

/* ---- waitqueue.c ---- */
/* True if @s could get @ip by requesting it explicitly. */
bool can_have_address(const struct ipam *m, struct ipam_svc *s, const struct ip *ip);
/* True if automatic selection may allocate @ip from @p to @s. */
bool can_be_given(const struct ipam *m, struct ipam_svc *s, const struct ipam_pool *p, const struct ip *ip);
/* Marks the oldest Service dirty in each queue that waits for @p. */
void wait_touch_first(struct ipam *m, const struct ipam_pool *p);
void wait_remove(struct ipam *m, struct ipam_svc *s);
/* Allocates a waiter and a queue for @need that accepts the currently marked pools. Returns 0 or -ENOMEM. */
int wait_new(struct ipam_wait **ret, const struct ipam *m, const struct ipam_need *need);
/* Only for a waiter that was not passed to ipam_wait_add(). */
struct ipam_wait *wait_free(struct ipam_wait *w);
DEFINE_CLEANUP(struct ipam_wait, wait_free);
/* Enqueues @s, replacing its previous waiter. Takes ownership of @w. */
void wait_add(struct ipam *m, struct ipam_svc *s, struct ipam_wait *w);
/* Notifies the wait queues that @ip of @p, or a port on it, was released, or that @ip can now be shared. */
void wait_event(struct ipam *m, const struct ipam_pool *p, const struct ip *ip);
/* Notifies the wait queues that any address of @p may have become free. */
void wait_event_any(struct ipam *m, const struct ipam_pool *p);
/* Marks all waiting Services dirty, because their rejection messages may have changed. */
void wait_touch_all(struct ipam *m);
/* Call after the set of pools has changed, which invalidates all pool bitmaps. Takes ownership of the new
 * bitmap @freed_pools and marks all waiting Services dirty. */
void wait_reset(struct ipam *m, uint64_t *hot, size_t n_words);

/* ---- reason_hint.c ---- */
/* Finds the shared address that best matches @q, among the @missing families in the marked pools, and
 * describes in @ret why @q cannot share it. Returns false if @q has no sharing key or these pools have no
 * shared address. */
bool near_miss(const struct ipam *m, const struct request *q, const struct ipam_svc *self,
        const bool missing[2], struct ipam_refusal *ret);
/* Finds the first node address in the marked pools. On single-node clusters, a pool often consists of just
 * the node's own address. */
bool near_node(
        const struct ipam *m, const struct request *q, const bool missing[2], struct ipam_refusal *ret);

/* ---- reason.c ---- */
/* Inserts @r in order. The rejections closest to success come first and are kept if the list is full. Pools
 * that are restricted to other namespaces or Services are merged into one entry per reason. @w may be
 * NULL. */
void why_add(struct ipam_why *w, const struct ipam_refusal *r);
/* Inserts @r directly after the first entry. */
void why_add_second(struct ipam_why *w, const struct ipam_refusal *r);
