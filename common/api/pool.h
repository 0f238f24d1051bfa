/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pool - decodes a metallb.io/v1beta1 IPAddressPool. Pure: no I/O, clock or logging.
 *
 * An invalid pool still decodes. pool.error then holds a message for the user, and the valid parts are filled
 * in. */
#include "common/api/annotation.h"
#include "common/api/object.h"

struct pool {
        struct object meta;
        struct str_list addresses; /* spec.addresses, unparsed. */
        struct ip_range *ranges; /* The valid entries of spec.addresses, in their original order. */
        size_t n_ranges;
        /* Ranges from POOL_RESERVED_ANNOTATION, which also accepts single addresses. */
        struct ip_range *reserved;
        size_t n_reserved;
        bool auto_assign; /* spec.autoAssign; true if absent. */
        bool avoid_buggy_ips;
        bool is_routed; /* POOL_ROUTED_ANNOTATION is "true". */
        bool has_service_allocation; /* spec.serviceAllocation is present. */
        /* spec.serviceAllocation.priority. 0 (or absent) ranks last. A negative value is read as 0 and does
         * not set pool.error. */
        int64_t priority;
        /* The other fields of spec.serviceAllocation. */
        struct str_list namespaces;
        struct selector_list ns_selectors, service_selectors;
        const char *error; /* Why the pool is invalid; nullptr if it is valid. */
        /* Why an entry of spec.addresses is ignored, or nullptr. The entry is missing from `addresses`.
         * MetalLB accepts a range from IPv4 to IPv6 as empty, so such a range must not disable a pool that is
         * already stored. */
        const char *ignored;
        bool has_status; /* The status has the assigned and available counts of both IP families. */
        /* Counters from the status; valid only if has_status is true. */
        int64_t assigned4, assigned6, available4, available6;
        /* status.withheldIPv4 and withheldIPv6, which count the pool's addresses that the allocator must not
         * assign, such as reserved ones; 0 if absent, as with older CRDs. */
        int64_t reserved4, reserved6;
        struct condition_list conditions;
};

int pool_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct pool *pool_of(const struct object *o)
{
        return (const struct pool *)o;
}
/* True if both pools have the same ranges in the same order. */
bool pool_same_ranges(const struct pool *a, const struct pool *b);
/* Returns why the pool must not be stored like this, or nullptr. */
static inline const char *pool_config_error(const struct pool *p)
{
        return p->error ? p->error : p->ignored;
}
