/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ipam - IP address management: which Service owns which address, which addresses are free, and which
 * Services wait for an address.
 * Pure: no I/O, clock or logging; callers pass the time in monotonic milliseconds. One allocator exists while
 * the process is the leader, and is modified in place. Every call is atomic: a rejected request
 * leaves all allocations unchanged.
 *
 * Free addresses are stored per pool and IP family in a balanced tree of intervals, in allocation order
 * (ranges in spec order, addresses ascending within a range). Finding the lowest usable address therefore
 * costs O(log n) for any pool size.
 *
 * Terms:
 * - To claim is to register the addresses that a Service already has. To allocate is to choose new addresses.
 * - To plan a Service is to reconcile it with plan_service(), see plan.h.
 * - A pinned pool is an IPAddressPool that has spec.serviceAllocation.
 * - A reserved address cannot be allocated although it may have no owner, for example the address of a node.
 * - An orphaned address still has an owner, but is no longer in any pool.
 * - A former address is one that a Service had and has no longer. The Service remembers it.
 * - A Service key is "namespace/name".
 * - A dirty Service must be planned again, because something other than the Service itself has changed.
 *
 * Order of calls in a program:
 *   ipam_set_pools(), ipam_set_nodes()   at startup and after every change of pools or nodes
 *   ipam_set_subnets()                   after ipam_set_nodes(), and after every change of the nodes' subnets
 *   ipam_set_namespaces()                after ipam_set_pools(), and after every change of namespaces
 *   ipam_confirm_owners()                after these, once the Services are known
 *   ipam_claim() for every Service       oldest first, with the IPs in its status (plan_claim_all())
 *   ipam_claim() + ipam_allocate()       for one Service at a time (plan_service())
 *   ipam_set_pending_release(), ipam_set_external_ips(), ipam_set_foreign_ips()
 *                                        when a Service uses addresses that are not allocated to it
 *   ipam_release()                       when a Service is deleted
 *   ipam_release_and_remember()          when a Service is not of type LoadBalancer
 *   ipam_next_runnable() until nullptr      after each call above: the Services to plan again
 *   ipam_tick() at ipam_deadline()       for the delays in ipam_conf, and for ipam_set_aside()
 *   ipam_reset()                         before claiming again, if another instance led in between
 *
 * Allocation rules (docs/differences.md compares them with MetalLB's):
 * - A Service may use a pool that is not pinned. It may use a pinned pool if both of these are true: the pool
 *   has neither namespaces nor namespace selectors, or one of them matches the Service's namespace; and the
 *   pool has no service selectors, or one of them matches the Service. A pool that has only
 *   namespace selectors which match nothing allocates no address, but takes none away for that reason.
 * - Automatic selection considers only pools with autoAssign: first pinned pools by priority (1, 2, ...; then
 *   0 and negative values) and name, then unpinned pools by name. Within a pool, the lowest free address is
 *   chosen. A Service with a sharing key prefers an address that is already allocated under that key, but
 *   only among the pools of the best priority that can serve it.
 * - A dual-stack Service gets both families from one pool if possible, and otherwise from two pools.
 *   PreferDualStack takes the addresses that a pinned pool offers before it considers unpinned pools, and
 *   accepts a single family (the primary family first) rather than none. It then gains the other family only
 *   from the same pool, unless that replaces a lost address.
 * - Two new addresses have the order of the request, or else of the cluster IPs. The first address in the
 *   status stays the first for as long as the Service has it.
 * - Services can share an address if they have the same non-empty sharing key, the same backend key and no
 *   port in common. The sole owner of an address may change its keys and ports freely.
 * - A Service that lacks a family and requests no address gets its recorded address (request.recorded), if
 *   automatic selection could give it that address now, whatever the pool's priority. If it cannot, it is
 *   served as usual. A Service that arrived without a status first waits until the restore has ended, see
 *   ipam_conf.orphan_grace_ms. It then takes the last free address of a pool instead of the first.
 * - While a Service exists, it remembers the last FORMER_IPS_PER_FAMILY addresses of each family that it has
 *   had, except those that it lost because they were set aside. It gives up an address for a former one only
 *   in a reclaim, which acts as a request for addresses and ignores the reuse delay (see
 *   conditions/reclaim_request.h).
 * - Former addresses only break ties: they change neither the priority of the chosen pool nor whether the
 *   address is shared. Among equal addresses, a Service gets its own most recent one, else one of the pool
 *   that it was in, else any other, and last the former address of another Service. A request gets that at
 *   once.
 * - A Service may be given its former address while that is about to leave another status. It then waits for
 *   the update.
 * - A Service that has been pending since it lost an address gets the most recent former one that automatic
 *   selection could give it, whatever the pool's priority. If that address is also its recorded one, the pool
 *   needs no autoAssign.
 * - A node address is allocated only to a Service that requests that address, unless its pool has nothing but
 *   node addresses of that family. Automatic selection takes a family from such a pool only if no other pool
 *   has it.
 * - The first address of a node's IPv6 subnet is allocated only to a Service that requests it or has had it.
 *   It is the Subnet-Router anycast address (RFC 4291, section 2.6.1).
 * - Addresses reserved by the pool, and addresses in their reuse delay, are never allocated, even on request.
 *   An existing owner keeps such an address, and the Services that last owned an address in its reuse delay
 *   may have it again.
 * - A Service that requests specific addresses keeps its current addresses until the requested ones are
 *   available. Services that request each other's addresses swap them.
 * - Pools must not overlap. Of two overlapping pools, the newer one (by creation time, then name) is invalid.
 *   An invalid pool allocates nothing, but its existing allocations remain. */
#include "common/api/pool.h"
#include "common/ipam/conditions/former_ips.h"
#include "common/ipam/request.h"

struct ipam;
struct buf;

constexpr int IPAM_RESTORE_WAITS_MAX = 10;

struct ipam_conf {
        uint64_t reuse_delay_ms; /* Time before a released address can be allocated again; 0: no delay. */
        /* Time for which a Service keeps an address that is no longer in any pool; 0: the address is released
         * at once. Pools arrive one by one in a restore too, so this time also defines its end: a restore has ended when no
         * pool and no Service with recorded addresses has arrived for this long, or after IPAM_RESTORE_WAITS_MAX times as
         * long. Until then, a Service that cannot have its recorded addresses takes no others: its pool may still come, and
         * the next free address may be that of a later Service. */
        uint64_t orphan_grace_ms;
};

struct ipam *ipam_new(const struct ipam_conf *conf);
struct ipam *ipam_free(struct ipam *m);
DEFINE_CLEANUP(struct ipam, ipam_free);

/* ---- pools and node addresses ---- */

/* Replaces the set of pools. @pools is the complete set, in any order; all needed data is copied. Returns
 * true if anything changed.
 * Each allocated address moves to the pool that now contains it. An address that is in no pool is released
 * after conf.orphan_grace_ms, because a pool that is being replaced or split may be back by then. Afterwards,
 * ipam_next_runnable() returns every affected Service and every waiting Service. */
bool ipam_set_pools(struct ipam *m, const struct pool *const *pools, size_t n, uint64_t now_ms);
/* Evaluates the pools' namespace selectors for @namespaces, which is the complete set. Until this call, the
 * selectors of a new or changed pool count as matching nothing. Afterwards, ipam_next_runnable() returns the
 * Services that may have lost the right to their address. */
void ipam_set_namespaces(struct ipam *m, const struct object *const *namespaces, size_t n);
/* Replaces the set of node addresses. Returns true if this affected a pool. */
bool ipam_set_nodes(struct ipam *m, const struct ip *ips, size_t n);
/* Replaces the subnets of the nodes. The /64 of each IPv6 node address counts too, because a Node has no prefix length, so
 * call this after ipam_set_nodes(). */
void ipam_set_subnets(struct ipam *m, const struct ip_prefix *subnets, size_t n);
/* A node can have several addresses, so those do not tell this. Only messages depend on it. */
void ipam_set_several_nodes(struct ipam *m, bool has_several);
bool ipam_has_several_nodes(const struct ipam *m);

/* 2^53 - 1, which every JSON parser represents exactly. */
constexpr int64_t IPAM_COUNT_MAX = 9007199254740991;

/* Address counters of a pool, by family: [0] IPv4, [1] IPv6. Each is capped at IPAM_COUNT_MAX. */
struct ipam_counts {
        int64_t capacity[2]; /* Addresses in the pool's ranges, minus those that avoidBuggyIPs excludes. */
        int64_t assigned[2]; /* Distinct addresses that have an owner. */
        int64_t available[2]; /* Addresses that can be allocated now; 0 while the pool is invalid. */
        /* Addresses without an owner that cannot be allocated, for example node addresses, addresses reserved
         * by the pool, and addresses in their reuse delay. */
        int64_t reserved[2];
};

struct ipam_pool_info {
        const char *name; /* Valid until the next ipam_set_pools(). */
        /* Why the pool is invalid (for an overlap, the message names the other pool); nullptr if the pool is
         * valid. */
        const char *error;
        const char *overlaps_with; /* Name of the pool that this pool overlaps, or nullptr. */
        bool auto_assign;
        bool has_only_node_ips[2]; /* By family. */
        struct ipam_counts counts;
        size_t n_services; /* Number of Services with an address from this pool. */
        uint64_t version; /* Changes whenever the counters or the error may have changed. */
};

size_t ipam_n_pools(const struct ipam *m);
/* True if any pool selects namespaces by label. */
bool ipam_uses_namespace_selectors(const struct ipam *m);
/* Look up a pool by its position in name order, or by its name. Both return false if there is no such
 * pool. */
bool ipam_pool_at(const struct ipam *m, size_t i, struct ipam_pool_info *ret);
bool ipam_pool_get(const struct ipam *m, const char *name, struct ipam_pool_info *ret);
/* True if the pool @name, which must exist, is valid and allows the namespace @ns. @labels is nullptr if
 * unknown. */
bool ipam_pool_allows_namespace(
        const struct ipam *m, const char *name, const char *ns, const struct kv_list *labels);

/* Calls @fn for each pool that is new or may have changed since an earlier call returned @since; 0 stands for all pools. */
uint64_t ipam_each_changed_pool(const struct ipam *m, uint64_t since,
        void (*fn)(void *ctx, const struct ipam_pool_info *info), void *ctx);
/* Calls @fn for each pool that Services wait for: they accept any of its addresses of some family, and none of their
 * pools has a free one. A pool may be passed more than once. */
void ipam_each_awaited_pool(const struct ipam *m, void (*fn)(void *ctx, const char *pool), void *ctx);

/* True if any pool contains @ip, including invalid pools. */
bool ipam_covers(const struct ipam *m, const struct ip *ip);
/* Returns the name of the valid pool that contains @ip, or "". */
const char *ipam_pool_name_at(const struct ipam *m, const struct ip *ip);
/* True if @ip was passed to ipam_set_nodes(). */
bool ipam_is_node_ip(const struct ipam *m, const struct ip *ip);

/* ---- reasons for rejecting a pool or an address ---- */

enum ipam_reason {
        IPAM_FULL = 1, /* The pool has no free address of the family. */
        IPAM_NO_FAMILY, /* The pool has no range of the family. */
        IPAM_NO_AUTO_ASSIGN, /* The pool has autoAssign set to false. */
        IPAM_NAMESPACE_NOT_ALLOWED, /* The pool does not allow the Service's namespace. */
        IPAM_SERVICE_NOT_SELECTED, /* The pool's service selectors do not match the Service. */
        IPAM_INVALID_POOL, /* The pool's configuration is invalid. */
        IPAM_NO_SUCH_POOL, /* The requested pool does not exist. */
        IPAM_OTHER_POOL, /* The address belongs to @pool, but the Service requests the pool @other. */
        IPAM_NOT_COVERED, /* The address is in no pool. @pool is the nearest pool, or "" if there is none. */
        IPAM_BUGGY_IP, /* The address ends in .0 or .255, and its pool has avoidBuggyIPs. */
        IPAM_NODE_IP, /* The address belongs to a node. */
        IPAM_ANYCAST, /* The address is the Subnet-Router anycast address of a node's subnet. */
        IPAM_RESERVED_BY_POOL, /* The pool lists the address as reserved. */
        IPAM_IN_REUSE_DELAY, /* The address was released recently and is in its reuse delay. */
        IPAM_SET_ASIDE, /* The host with the MAC address @other uses the address; see ipam_set_aside(). */
        IPAM_EXTERNAL_IP, /* The address is in spec.externalIPs of the Service @other. */
        /* The Service @other has given up the address, and its status is about to be updated. */
        IPAM_PENDING_RELEASE,
        /* The address is in the status of the Service @other, and that status cannot be updated or belongs to
         * another load balancer. */
        IPAM_IN_OTHER_STATUS,
        /* All unallocated addresses of the pool are reserved, possibly for different reasons. */
        IPAM_REMAINDER_RESERVED,
        /* The Service @other owns the address, and one of the two Services has no sharing key. */
        IPAM_IN_USE,
        IPAM_KEY_DIFFERS, /* The Service @other owns the address under a different sharing key. */
        /* The Service @other owns the address and has a different traffic policy or selector. */
        IPAM_BACKEND_DIFFERS,
        /* The Service @other owns the address under the same sharing key, but already uses @port. */
        IPAM_PORT_TAKEN,
        /* The Service has two cluster IPs but ipFamilyPolicy SingleStack, so no address is selected for
         * it. */
        IPAM_SINGLE_STACK_POLICY,
        IPAM_NO_POOLS, /* No pool exists. */
        IPAM_NOT_FIRST_POOL, /* The PreferDualStack Service has its first address from another pool. */
};

/* True if another Service owns the address, and the two cannot share it. */
static inline bool ipam_reason_is_conflict(enum ipam_reason r)
{
        return r >= IPAM_IN_USE && r <= IPAM_PORT_TAKEN;
}

struct ipam_rejection {
        enum ipam_reason reason;
        enum ip_family family; /* The affected family; IP_NONE: both families, or not specific to a family. */
        struct ip ip; /* The rejected address; its family is IP_NONE if a whole pool was rejected. */
        const char *pool; /* Pool name, or "". Names are valid until the allocator next changes. */
        const char *other; /* Key of the conflicting Service, or name of the requested pool, or "". */
        uint32_t port; /* Conflicting port, encoded by request_port(); 0: none. */
        /* If 2 or more: this many pools were rejected for this reason, and @pool is one of them. */
        size_t n_pools;
};

constexpr int IPAM_REJECTIONS_MAX = 24;
/* The rejections of one request, closest to success first: rejected addresses and pools without a free
 * address come first, and pools that are restricted to other namespaces or Services come last. */
struct ipam_rejection_list {
        struct ipam_rejection v[IPAM_REJECTIONS_MAX];
        size_t n;
        size_t n_omitted; /* Rejections that did not fit into @v. */
};

constexpr int IPAM_MESSAGE_MAX = 1024;
/* Formats the rejections as a one-line message for users, of at most IPAM_MESSAGE_MAX bytes including the
 * terminator. A longer list is truncated between two items and ends like "and 7 more". */
const char *ipam_format_rejections(const struct ipam_rejection_list *list, char out[static IPAM_MESSAGE_MAX]);
/* Returns a metric label for the rejection that the user can most likely fix: "full", "conflict",
 * "notAllowed", "notAuto", "noFamily", "notCovered", "badPool", "noPool", "withheld", "invalid" or
 * "other". */
const char *ipam_rejection_label(const struct ipam_rejection_list *list);
/* Returns a static sentence, without a final period, that says how to resolve the first rejection, which is
 * the one closest to success. Returns nullptr if the list is empty or the rejection ends within moments. */
const char *ipam_rejection_fix(const struct ipam_rejection_list *list);
/* Likewise, for a pool without a free address. */
const char *ipam_full_pool_fix(const struct ipam_rejection_list *list);
#define IPAM_REUSE_DELAY_FIX \
        "Wait for the cool-down to end, or shorten it with the Helm value controller.reuseDelay"

/* ---- Services ---- */

/* The addresses that are allocated to one Service. */
struct ipam_assignment {
        struct ip ips[2];
        const char *pools[2]; /* Pool of each address. The names are valid until the next ipam_set_pools(). */
        /* The Service neither requested the address nor brought it along, and the allocator has not seen it in the status yet. */
        bool is_new[2];
        size_t n; /* Number of addresses. Their order is the one set by ipam_claim() or ipam_allocate(). */
};

/* Stores the addresses of the Service @key in @ret. Returns false if the allocator does not know the
 * Service. */
bool ipam_get_assignment(const struct ipam *m, const char *key, struct ipam_assignment *ret);
bool ipam_is_assigned(const struct ipam *m, const char *key, const struct ip *ip);
/* Sets the Unix time with which losses are dated. Call it before each plan, and once before all calls that apply one change
 * of the pools or namespaces, so that all losses from one edit have the same time. A grace period does not alter it. */
void ipam_set_wall_clock(struct ipam *m, int64_t wall_s);
/* Returns the former addresses of the Service @key: IPv4 before IPv6, and the most recent first. The allocator reads them
 * from the request when it first sees a Service, and later forgets those that disappear from there. */
struct former_ips ipam_get_former_ips(const struct ipam *m, const char *key);

/* Registers the Service with its current request (pool, sharing keys, ports) and sets its addresses to
 * exactly those of @ips that it may keep. @ips has 0 to 2 addresses of different families. Special cases:
 * - The Service may keep reserved addresses. It keeps a node's address only if it already owned the address,
 *   it requests the address, its annotation names a pool, or request.current_is_confirmed is set, because
 *   other load balancers also write node addresses into a status.
 * - The Service may keep an address of an invalid pool if it already owned the address, if the pool's last
 *   valid spec or the parsable part of its current spec contains the address, or if the Service's annotation
 *   names that pool.
 * - A Service that was not registered yet keeps an address outside all pools for conf.orphan_grace_ms if its
 *   annotation names the pool that the address came from.
 * @rejections (may be nullptr) receives one entry per lost address. Returns the number of addresses kept. */
size_t ipam_claim(struct ipam *m, const struct request *q, const struct ip *ips, size_t n, uint64_t now_ms,
        struct ipam_rejection_list *rejections);

/* Adds to @rejections why ipam_claim() would not let the Service of @q keep @ip, if there is a reason. */
void ipam_explain_loss(
        struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_rejection_list *rejections);

/* Allocates the requested addresses to a Service that was passed to ipam_claim(), starting from its current
 * addresses. Addresses that satisfy the request stay, missing families are added, and a requested address or
 * pool replaces the current one only if it is available. @q->error must be REQUEST_OK. Returns 0 if the
 * request is satisfied; @rejections may still explain why a PreferDualStack Service lacks one family.
 * Otherwise the addresses are unchanged and the result is ERR_FULL (no free address), ERR_CONFLICT (another
 * Service owns the address), ERR_MISSING (no such pool, or the address is in no pool) or ERR_REJECTED
 * (not allowed), or -EAGAIN (it waits for the end of a restore). A Service that did not get everything it requested
 * is put into a wait queue for the missing part. */
int ipam_allocate(
        struct ipam *m, const struct request *q, uint64_t now_ms, struct ipam_rejection_list *rejections);

/* Finds why the Service of @q, which owns @ip, cannot share another address of that family with the Services that have
 * its sharing key. Returns false if it shares @ip, or if there is no such address in a pool that could serve it. */
bool ipam_explain_unshared(
        const struct ipam *m, const struct request *q, const struct ip *ip, struct ipam_rejection *ret);

/* True if the two registered Services could own one address together. */
bool ipam_may_share(const struct ipam *m, const char *key, const char *other_key);

/* Returns why the Service of @q cannot have its former address @ip, whatever the pool's priority and autoAssign. The reason
 * is 0 if it can. */
struct ipam_rejection ipam_check_former(const struct ipam *m, const struct request *q, const struct ip *ip);
/* Likewise for a recorded address, or the former address of a pending Service. The pool may need autoAssign for those. */
struct ipam_rejection ipam_check_recorded(const struct ipam *m, const struct request *q, const struct ip *ip);
/* True if the Service of @q may have @ip, which another client wrote into its status, instead of its own. */
bool ipam_may_accept(const struct ipam *m, const struct request *q, const struct ip *ip);

/* Replaces @ip, which only the Service of @q owns, and calls ipam_set_aside() for it. After a reclaim, the Service gets its
 * previous address if it can, and otherwise the next that automatic selection finds. Returns false if no address is free. */
bool ipam_replace(struct ipam *m, const struct request *q, const struct ip *ip, const char *mac,
        uint64_t now_ms, uint64_t until_ms);

/* Maximum number of Services in one swap. Each request searches that far, so the limit bounds the work that a tenant can
 * cause. A reclaim has none, because it takes the permission to write the status. */
constexpr int IPAM_SWAP_MAX = 32;

/* If ipam_allocate() finds that Services request each other's addresses, it swaps the addresses in one step.
 * Call this function until nullptr directly afterwards to get the keys of these Services: the addresses in
 * their statuses no longer belong to them. ipam_next_runnable() also returns the other members of the swap.
 * The key is valid until the allocator next changes. */
const char *ipam_next_swapped(struct ipam *m);
/* After a swap the statuses must be written one at a time, because no address may appear in two statuses.
 * Every member except the oldest therefore clears its status first. Returns true if the Service @key is such
 * a member and @status_has_old_ips is set; the Service is then planned again. */
bool ipam_must_clear_status(struct ipam *m, const char *key, bool status_has_old_ips);
/* Makes the Service clear its status first, like a member of a swap. Used when Services wait for each other's
 * status updates in a cycle. */
void ipam_require_status_clear(struct ipam *m, const char *key);

/* Notes that the request of the Service may have changed. The Service takes part in no swap until it has been
 * planned again. */
void ipam_invalidate_request(struct ipam *m, const char *key);

/* Removes the Service and releases its addresses. Returns false if the Service was not registered. */
bool ipam_release(struct ipam *m, const char *key, uint64_t now_ms);
/* Releases the addresses of a Service that still exists. It stays registered only if it has former addresses. */
void ipam_release_and_remember(struct ipam *m, const struct request *q, uint64_t now_ms);
/* Removes the Service from its wait queue. Used when no released address could satisfy its request. */
void ipam_stop_waiting(struct ipam *m, const char *key);
/* Removes all Services, as after a restart of the process. Pools, node addresses and subnets stay. */
void ipam_reset(struct ipam *m);

/* ---- reservations: addresses that a Service uses although they are not allocated to it ---- */

/* An address reserved by one Service is not allocated to any other Service, but an existing owner keeps it.
 * Each setter below replaces the addresses from its previous call for the same Service. ipam_reset() removes
 * reservations; ipam_release() does not. */

/* Reserves addresses that are still in the status of the Service @key because the update that removes them
 * has not completed. Returns true if this may have ended an earlier reservation. */
bool ipam_set_pending_release(struct ipam *m, const char *key, const struct ip *ips, size_t n);
/* Notes that the status update which removes the addresses of @key was rejected. Services that wait for these
 * addresses are planned again, so that they can report the reason. */
void ipam_set_release_stuck(struct ipam *m, const char *key);
/* True if @ip is in the status of a Service other than @self, and the update that removes it was rejected. */
bool ipam_is_release_stuck(const struct ipam *m, const struct ip *ip, const char *self);
/* Returns the key of a Service other than @self whose status still contains @ip, or nullptr. */
const char *ipam_pending_release_owner(const struct ipam *m, const struct ip *ip, const char *self);

/* Reserves the spec.externalIPs of a Service of any type, because every node intercepts traffic to the
 * Service's ports on these addresses. Another Service may still request such an address explicitly if it uses
 * different ports. Only addresses of pools that the Service may use are reserved, so that no tenant can withhold
 * another's. Repeat the call when the pools or the namespace's labels have changed. */
void ipam_set_external_ips(struct ipam *m, const struct request *q, const struct ip *ips, size_t n);
/* Returns true on the first call after each change of the external IPs of @key, and false on later calls. */
bool ipam_take_external_ips_changed(struct ipam *m, const char *key);
/* Reserves the addresses in the status of a Service that another load balancer handles. */
void ipam_set_foreign_ips(struct ipam *m, const char *key, const struct ip *ips, size_t n);
/* Excludes @ip from automatic selection until @until_ms, because the host with the MAC address @mac uses it.
 * A Service may still request the address. Does nothing if @ip is already set aside. */
void ipam_set_aside(struct ipam *m, const struct ip *ip, const char *mac, uint64_t until_ms);
/* Returns the MAC address for which @ip is set aside, or nullptr. */
const char *ipam_set_aside_for(const struct ipam *m, const struct ip *ip);
/* Advances *@ip, whose family is IP_NONE at first, to the next address of @pool that is set aside and has no
 * owner. Returns the MAC address for which it is set aside, or nullptr if there is no such address. */
const char *ipam_next_set_aside(const struct ipam *m, const char *pool, struct ip *ip);
/* Returns the key of a Service other than @self that owns @ip, or nullptr. */
const char *ipam_other_owner(const struct ipam *m, const struct ip *ip, const char *self);

/* Makes ipam_next_runnable() return the Services that lack a specific address: one that they request, or a former or
 * recorded one that is available. Call it before many Services are planned in some other order. */
void ipam_serve_specific_first(struct ipam *m);
/* Makes ipam_next_runnable() return the Services of @ns. Call it when the labels of @ns have changed. */
void ipam_mark_namespace(struct ipam *m, const char *ns);
/* Calls @claim for each dirty Service that owns an address. @claim should call plan_claim_only(). Every Service then gives
 * up what a change of the configuration takes from it before any Service chooses, so each finds its former address free if
 * the holder loses that in the same change. */
void ipam_confirm_owners(struct ipam *m, void (*claim)(void *ctx, const char *key), void *ctx);
/* Returns the key of the next Service that must be planned again, or nullptr if there is none. Services that
 * lack a requested address come first, then those that can have a former or recorded address again, then
 * those whose addresses were affected by a pool change. They are followed by other waiting Services whose
 * request can now be satisfied, and by Services that wait for an address which has a new owner (only a few of
 * these per change). Within each group the oldest Service comes first (by creation time, then key).
 * Each Service is returned once per change. Plan it before calling this function again. The key is valid
 * until the allocator next changes. */
const char *ipam_next_runnable(struct ipam *m);

/* ipam_deadline() returns the time at which the next reuse delay, orphan grace period, restore or ipam_set_aside()
 * ends, or UINT64_MAX if none is running. ipam_tick() releases the addresses that are due; call ipam_next_runnable() afterwards,
 * as after a pool change. */
uint64_t ipam_deadline(const struct ipam *m);
void ipam_tick(struct ipam *m, uint64_t now_ms);

/* The caller can store one number (initially 0) with each registered Service, such as a hash of the last
 * events recorded for it. */
uint64_t ipam_get_user_data(const struct ipam *m, const char *key);
void ipam_set_user_data(struct ipam *m, const char *key, uint64_t value);

struct ipam_stats {
        size_t n_services; /* Registered Services. */
        size_t n_waiting;
        size_t n_allocated; /* Distinct addresses that have an owner. */
        size_t n_reuse_delayed;
};
void ipam_get_stats(const struct ipam *m, struct ipam_stats *ret);
