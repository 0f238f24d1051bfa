/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ipam - who holds which address, which are free, and who waits for what.
 * Pure: no clock, log or I/O; time comes in as monotonic milliseconds. One object lives while its process leads, and is
 * edited in place. Every call is atomic: a refusal or -ENOMEM leaves everything as it was.
 *
 * Free space is kept per pool and family as a balanced tree of intervals in pool order (ranges in spec order,
 * ascending inside), so the lowest usable address costs O(log n) whatever the size of the pool.
 *
 * Life of an allocator in a program:
 *   ipam_set_pools(), ipam_set_nodes()     at start and after every change of pools or nodes
 *   ipam_claim() for every Service         oldest first: what a status says is held (plan_claim_all() does this)
 *   ipam_claim() + ipam_allocate()         for one Service at a time (plan_service() does this)
 *   ipam_set_shown(), _external(), _theirs()   when a Service has addresses in other ways
 *   ipam_release()                         when a Service is gone
 *   ipam_woken() until NULL                after each of these: Services that must be planned again
 *   ipam_tick() at ipam_deadline()         only with one of the two times of ipam_conf
 *   ipam_forget()                          before claiming anew when another instance was the leader meanwhile
 *
 * Rules (numbers: the facts' sections as docs/differences.md cites them):
 * - A pool is usable by a Service when it is not pinned, or (its namespaces and namespace selectors are both empty, or
 *   one of them takes the Service's namespace) and (its service selectors are empty, or one matches). A pool whose
 *   namespace selectors match nothing is usable by nobody.
 * - Automatic choice: pinned pools by priority (1, 2, ...; then 0 and negative), then by name; then unpinned ones by
 *   name; only those with autoAssign. Inside a pool: the lowest free address. A Service with a sharing key prefers
 *   an address that is already held under its key, in the first of these pools where it may join.
 * - Two families come from one pool where one can serve both; else from two pools. PreferDualStack takes what a pinned
 *   pool has before it looks at unpinned ones, and then one family rather than none (its primary one first).
 * - An address is shared by Services with equal, non-empty sharing keys, equal backend keys and disjoint ports. The only
 *   user of an address may change its keys and ports freely.
 * - Who lost an address and found no other gets the same again where its turn comes to have one of that pool.
 * - Addresses of nodes, reserved ones and freed ones that still cool down are never handed out, also not on request;
 *   whoever holds one keeps it, and who had one that cools down may ask for it.
 * - Who asks for addresses keeps what it has until it can have them. Services that ask for each other's exchange them.
 * - Two pools must not overlap: the younger one (creation time, then name) is bad. A bad pool hands out nothing; what is
 *   held from it stays held. */
#include "common/api/pool.h"
#include "common/ipam/request.h"

struct ipam;
struct buf;

struct ipam_conf {
        uint64_t reuse_delay_ms; /* how long a freed address is kept back; 0: not at all */
        uint64_t
                orphan_ms; /* how long an address stays with its Service once no pool covers it; 0: not at all */
};

int ipam_new(struct ipam **ret, const struct ipam_conf *conf) MUST_CHECK;
struct ipam *ipam_free(struct ipam *m);
DEFINE_CLEANUP(struct ipam, ipam_free);

/* ---- pools and nodes ---- */

/* @pools is the whole set, in any order; all that is needed is copied. 1: something changed, 0: nothing did, or
 * -ENOMEM. Held addresses follow the range that covers them now; those that no pool covers any more are dropped after
 * conf.orphan_ms, for a pool that is replaced or split may be there again by then. Every Service that this touches, and
 * everyone who waits, is then reported by ipam_woken(). */
int ipam_set_pools(struct ipam *m, const struct pool *const *pools, size_t n, uint64_t now_ms) MUST_CHECK;
/* Addresses that belong to nodes. Same results. */
int ipam_set_nodes(struct ipam *m, const struct ip *ips, size_t n) MUST_CHECK;

#define IPAM_COUNT_MAX ((int64_t)9007199254740991) /* 2^53 - 1: exact in every JSON reader */

struct ipam_counts { /* by family: [0] IPv4, [1] IPv6; each at most IPAM_COUNT_MAX */
        int64_t capacity[2]; /* addresses of the ranges, less those that avoidBuggyIPs takes out */
        int64_t assigned[2]; /* distinct addresses that are held */
        int64_t available[2]; /* can be handed out now; 0 while the pool is bad */
        int64_t withheld[2]; /* free, but of a node, reserved, or cooling down */
};

struct ipam_pool_info {
        const char *name; /* valid until the next ipam_set_pools() */
        const char *error; /* NULL: usable; else what is wrong, naming the other pool of an overlap */
        const char *other; /* the pool it overlaps, NULL */
        bool auto_assign;
        struct ipam_counts counts;
        size_t n_services; /* that hold something of it */
        uint64_t stamp; /* differs whenever the counts or the error may differ */
};

size_t ipam_n_pools(const struct ipam *m);
/* Some pool is only for namespaces with certain labels. */
bool ipam_asks_labels(const struct ipam *m);
/* By position in name order, or by name: false when there is none. */
bool ipam_pool_at(const struct ipam *m, size_t i, struct ipam_pool_info *ret);
bool ipam_pool_get(const struct ipam *m, const char *name, struct ipam_pool_info *ret);

/* Some pool has this address, be it a bad one. */
bool ipam_covers(const struct ipam *m, const struct ip *ip);
bool ipam_is_node(const struct ipam *m, const struct ip *ip); /* one of ipam_set_nodes() */

/* ---- why an address or a pool refused ---- */

enum ipam_reason {
        IPAM_FULL = 1, /* pool: no free address of the family */
        IPAM_NO_FAMILY, /* pool: no range of the family */
        IPAM_NOT_AUTO, /* pool: autoAssign is false */
        IPAM_NOT_NAMESPACE, /* pool: does not take the Service's namespace */
        IPAM_NOT_SERVICE, /* pool: its service selectors do not match */
        IPAM_BAD_POOL, /* pool: bad */
        IPAM_NO_SUCH_POOL, /* the pool asked for does not exist */
        IPAM_OTHER_POOL, /* address: belongs to @pool, not to the one asked for (@other) */
        IPAM_NOT_COVERED, /* address: in no pool; @pool is the nearest one, "" when there is none */
        IPAM_BUGGY, /* address: last octet 0 or 255 in a pool with avoidBuggyIPs */
        IPAM_IS_NODE, /* address or pool: what is left belongs to nodes, ... */
        IPAM_IS_RESERVED, /* ... is reserved, ... */
        IPAM_IS_COOLING, /* ... or was freed a moment ago */
        IPAM_IS_EXTERNAL, /* address: in spec.externalIPs of @other */
        IPAM_IS_LEAVING, /* address: given up by @other, whose status is about to be written */
        IPAM_IS_SHOWN, /* address: in the status of @other, which cannot be written, or is not ours */
        IPAM_WITHHELD, /* pool: all that is not held is withheld for reasons of several kinds */
        IPAM_HELD, /* address: held by @other, one of the two has no sharing key */
        IPAM_KEY_DIFFERS, /* address: held by @other with another sharing key */
        IPAM_BACKEND_DIFFERS, /* address: held by @other, whose traffic policy or selector differs */
        IPAM_PORT_TAKEN, /* address: held by @other with the same key, but it has @port */
        IPAM_SINGLE_POLICY, /* two cluster IPs, but ipFamilyPolicy SingleStack: nothing is chosen for it */
        IPAM_NO_POOLS, /* there is no pool at all */
};

struct ipam_refusal {
        enum ipam_reason reason;
        enum ip_family family; /* IP_NONE: both or neither */
        struct ip ip; /* family IP_NONE when it is about a pool */
        const char *pool; /* "" when none; names are valid until the next change of the ipam */
        const char *other; /* "ns/name" of a Service, or a pool; "" when none */
        uint32_t port; /* request_port(), 0 when none */
        size_t n_pools; /* from 2 on: so many refuse for this reason, @pool is one of them */
};

#define IPAM_WHY_MAX 24
struct ipam_why { /* what is nearest to success comes first */
        struct ipam_refusal v[IPAM_WHY_MAX];
        size_t n;
        size_t n_more; /* refusals beyond IPAM_WHY_MAX */
};

#define IPAM_WHY_TEXT_MAX 1024
/* One line for people, at most IPAM_WHY_TEXT_MAX bytes with its terminator, cut at an item ("and 7 more"). */
const char *ipam_why_text(const struct ipam_why *w, char out[static IPAM_WHY_TEXT_MAX]);
/* A word for metrics: "full", "conflict", "notAllowed", "notAuto", "noFamily", "notCovered", "badPool", "noPool", "withheld",
 * "invalid", "other"; the one that a person can do most about. */
const char *ipam_why_word(const struct ipam_why *w);

/* ---- Services ---- */

struct ipam_held {
        struct ip ips[2];
        const char *pools[2]; /* names; valid until the next ipam_set_pools() */
        size_t n; /* in the order of ipam_claim() or ipam_allocate() */
};

/* What the Service holds; false when it is unknown. */
bool ipam_get(const struct ipam *m, const char *key, struct ipam_held *ret);
bool ipam_holds(const struct ipam *m, const char *key, const struct ip *ip);

/* Makes the Service known and its holding exactly those of @ips (0..2, families differ) that it may keep, as it is now:
 * pool, keys, ports. It may keep withheld addresses (a node's only if it had it, its annotation names a pool or
 * request.current_is_ours: others write addresses of nodes into a status, too), and those of a bad pool that it held before, that the last good
 * definition or the readable part of the pool covers, or that its annotation says came from there. Of a Service that was not
 * known, addresses that no pool covers stay for conf.orphan_ms if its annotation names their pool. @why (may be NULL) gets a
 * refusal for each lost one. Returns the number kept, or -ENOMEM. */
int ipam_claim(struct ipam *m, const struct request *q, const struct ip *ips, size_t n, uint64_t now_ms,
        struct ipam_why *why) MUST_CHECK;

/* Gives a claimed Service what it asks for, starting from what it holds: addresses that fit stay, missing families are
 * added, a requested address or pool replaces the old one only when it is to be had.
 * 0: it holds all it asked for; @why may still list what a PreferDualStack Service goes without. Else nothing changed:
 * ERR_FULL (no address), ERR_CONFLICT (somebody else holds it), ERR_MISSING (no such pool, or in no pool),
 * ERR_REJECTED (not allowed), or -ENOMEM. Who did not get all waits from then on for what it lacks. @q must be without a
 * fault. */
int ipam_allocate(struct ipam *m, const struct request *q, uint64_t now_ms, struct ipam_why *why) MUST_CHECK;

/* ipam_allocate() may find that this Service and others ask for each other's addresses. Then all of them have what they ask
 * for at once. Who they are is told here until NULL, right after it: what their statuses show is not theirs any more.
 * ipam_woken() reports the others, too. The key is valid until the next change. */
const char *ipam_moved(struct ipam *m);
/* After such an exchange statuses can only be written one after another, as no two may show one address: all but the oldest
 * must show nothing for a moment. True: this one must, as its status @shows_old; plan it again then. */
bool ipam_pauses(struct ipam *m, const char *key, bool shows_old);
/* The same for one that waits for another's status, which waits for its own. */
void ipam_pause(struct ipam *m, const char *key);

/* What the Service asks for may be different now: until it is planned again nobody exchanges addresses with it. */
void ipam_asks_anew(struct ipam *m, const char *key);

/* Forgets the Service and frees what it held. False: it was not known. */
bool ipam_release(struct ipam *m, const char *key, uint64_t now_ms);
/* It no longer waits for anything (its request cannot be met by what others free). */
void ipam_stop_waiting(struct ipam *m, const char *key);
/* Forgets all Services, as if the process had just started; pools and nodes stay. */
void ipam_forget(struct ipam *m);

/* ---- addresses that Services have without holding them ---- */

/* Nobody else is given one of these; who holds one keeps it. Each call replaces what the same one said before: 1 if some of that
 * may not be true any more, else 0, or -ENOMEM: only with addresses. ipam_forget() forgets them, ipam_release() does not. */

/* The status of "namespace/name" still shows these: the write that takes them off is not done. */
int ipam_set_shown(struct ipam *m, const char *key, const struct ip *ips, size_t n) MUST_CHECK;
/* That write was refused: those who wait for one of them are told. */
void ipam_set_stuck(struct ipam *m, const char *key);
/* Another Service whose status still shows @ip, or NULL. */
const char *ipam_shown_by(const struct ipam *m, const struct ip *ip, const char *self);

/* spec.externalIPs of a Service of any type: every node takes what is sent there to its ports. One that asks for such an
 * address by name may have it for other ports. */
int ipam_set_external(struct ipam *m, const struct request *q, const struct ip *ips, size_t n) MUST_CHECK;
bool ipam_external_is_new(struct ipam *m, const char *key); /* once after each change */
/* The status of a Service that another load balancer serves. */
int ipam_set_theirs(struct ipam *m, const char *key, const struct ip *ips, size_t n) MUST_CHECK;
/* Another Service that holds @ip, or NULL. */
const char *ipam_holder(const struct ipam *m, const struct ip *ip, const char *self);

/* The next Service that must be planned again: first those whose holding a change of pools touched, then those that wait
 * for something which can be had now, or for an address that has changed hands (of many, a few at each change). Oldest
 * first (creation time, then key). NULL: none. Each is reported once for a change; plan it before asking for the next. The
 * key is valid until the next change. */
const char *ipam_woken(struct ipam *m);

/* When the next cooling address is free again, or one without a pool is dropped; UINT64_MAX: never. ipam_tick() does what is
 * due; then as after a change of pools. */
uint64_t ipam_deadline(const struct ipam *m);
void ipam_tick(struct ipam *m, uint64_t now_ms);

/* One number that the caller may keep with a known Service (0 at first), e.g. a hash of what was last said about it. */
uint64_t ipam_mark(const struct ipam *m, const char *key);
void ipam_set_mark(struct ipam *m, const char *key, uint64_t mark);

struct ipam_stats {
        size_t n_services; /* known */
        size_t n_waiting;
        size_t n_held; /* distinct addresses */
        size_t n_cooling;
};
void ipam_get_stats(const struct ipam *m, struct ipam_stats *ret);
