/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* merge - unites the attributes of the BGPAdvertisements that offer one prefix to one peer. Pure: no I/O, clock or
 * logging. */
#include "common/bgp/config.h"
#include "speaker/bgp/shared/attributes.h"

constexpr int BGP_MERGE_LARGE_WIDTH = 3; /* The numbers in a large community. */

struct bgp_merge { /* Must not be copied, because `attributes` points into it. */
        struct bgp_attributes attributes;
        size_t n_advs;
        bool has_overflowed; /* Communities are missing, so the route must not be sent. */
        uint32_t communities[BGP_ATTRIBUTES_COMMUNITIES_MAX];
        uint32_t large_communities[BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX * BGP_MERGE_LARGE_WIDTH];
};

void bgp_merge_init(struct bgp_merge *m);
/* Adds the communities of @adv. The highest localPref wins. @weight applies if @adv asks for link bandwidth. */
void bgp_merge_add(
        struct bgp_merge *m, const struct bgpconf_entry *adv, uint32_t weight, bool is_last_resort);
