/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgpadv - decodes a metallb.io/v1beta1 BGPAdvertisement. The rules that involve other objects are in
 * common/bgp/config.h. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

constexpr int BGPADV_PREPENDS_MAX = 10; /* The limit of the CRD. */

struct bgpadv {
        struct object meta;
        struct str_list pools; /* spec.ipAddressPools. */
        struct selector_list pool_selectors;
        struct selector_list node_selectors, service_selectors; /* An empty list selects everything. */
        struct str_list peers;
        struct str_list communities; /* Aliases and values, unparsed. */
        uint8_t length4, length6; /* spec.aggregationLength and aggregationLengthV6; 32 and 128 if absent. */
        uint32_t local_pref; /* 0 if absent. */
        uint8_t prepends; /* spec.asPathPrepend; 0 if absent. */
        struct str_list avoided_taints; /* From ADV_TAINTS_ANNOTATION. */
        bool link_bandwidth; /* BGPADV_BANDWIDTH_ANNOTATION is "true". */
        const char *error; /* Why the BGPAdvertisement is invalid; nullptr if it is valid by itself. */
        const char *warning; /* Why a field or an annotation is ignored, or nullptr. */
};

int bgpadv_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct bgpadv *bgpadv_of(const struct object *o)
{
        return (const struct bgpadv *)o;
}

/* True if @adv selects @pool by name or by label, or selects all pools. Does not check adv->error. */
bool bgpadv_selects_pool(const struct bgpadv *adv, const struct object *pool);
/* True if @adv names the BGPPeer @name, or names none. */
bool bgpadv_selects_peer(const struct bgpadv *adv, const char *name);
uint8_t bgpadv_length(const struct bgpadv *adv, enum ip_family family); /* Returns the aggregation length. */
