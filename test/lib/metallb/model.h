/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* model - what one speaker of MetalLB 0.16 announces, for IPv4. The model reads the objects' JSON, and shares no rule
 * with the product. It reproduces test/recordings.
 *
 * The configuration is valid or invalid as a whole, without the peers and BGPAdvertisements of other nodes. A running
 * speaker keeps its last valid one, and goes on following Services and endpoints. A new speaker announces nothing.
 *
 * The recordings do not show restarts, or that other nodes' objects are left out. These rules follow MetalLB's source. */
#include "common/base/ip.h"
#include "test/lib/metallb/objects.h"

constexpr int REFERENCE_ROUTES_MAX = 256;

struct reference_speaker { /* Set `node`, and zero the rest. */
        const char *node;
        struct reference_objects config; /* As they were when the configuration was last valid. */
        bool is_stale; /* The current configuration is invalid. */
};

struct reference_route { /* What one advertisement makes of one Service for one peer. */
        struct ip ip, router;
        struct ip_prefix prefix;
        unsigned communities; /* A set of reference_community_bit(). */
        uint32_t local_pref;
        const cJSON *pool, *peer;
};

struct reference_routes {
        struct reference_route v[REFERENCE_ROUTES_MAX];
        size_t n;
};

/* Call this after each change other than of a Service or an EndpointSlice. */
void reference_reload(struct reference_speaker *s, const struct reference_objects *now);
void reference_list_routes(
        const struct reference_speaker *s, const struct reference_objects *now, struct reference_routes *ret);
/* True if the speaker replies to ARP for the IP of @service, while all nodes have a speaker. */
bool reference_replies_to_arp(
        const struct reference_speaker *s, const struct reference_objects *now, const cJSON *service);

/* ---- single rules, with which tests describe a situation ---- */

/* True if the configuration of @node is valid. If @node is nullptr, every object counts as selecting it. */
bool reference_is_valid(const struct reference_objects *objects, const cJSON *node);
/* Ignores conflicts. */
bool reference_is_valid_adv(const struct reference_objects *objects, const cJSON *adv);
bool reference_is_valid_peer(const struct reference_objects *objects, const cJSON *peer);
/* True if an invalid BGPAdvertisement selects @node and @pool. */
bool reference_has_invalid_adv(const struct reference_objects *objects, const cJSON *node, const cJSON *pool);
bool reference_selects_node(const cJSON *object, const cJSON *node);
bool reference_pool_has(const cJSON *pool, const struct ip *ip);
struct ip reference_service_ip(const cJSON *service);

/* Returns the bit for one of the communities that the tests use, such as "65000:1", or 0. */
unsigned reference_community_bit(const char *text);
/* Returns the community of the lowest bit of @set. */
const char *reference_community_text(unsigned set);
