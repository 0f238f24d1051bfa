/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* attributes - what the BGPAdvertisements decide about one route. The session adds the other path attributes. */
#include "common/base/base.h"

/* With both lists full, an UPDATE of 4,096 bytes still has room for prefixes. */
constexpr int BGP_ATTRIBUTES_COMMUNITIES_MAX = 255;
constexpr int BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX = 200;

struct bgp_attributes { /* Both lists are borrowed, sorted, without duplicates, and in host byte order. */
        uint32_t local_pref; /* 0 selects the mode's default. */
        uint32_t weight; /* The link bandwidth is proportional to this. 0 sends none. */
        uint8_t prepends; /* Over eBGP, the AS path has the local AS number this many times more than once. */
        bool is_last_resort; /* The router is asked to prefer the route of any other node. */
        const uint32_t *communities;
        size_t n_communities;
        const uint32_t *large_communities; /* Three numbers for each. */
        size_t n_large_communities;
};
