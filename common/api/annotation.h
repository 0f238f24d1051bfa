/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* annotation - the annotations that users write, and the detection of their misspellings. Pure: no I/O, clock
 * or logging.
 *
 * The names here lack the prefix, which is "metallb.io/" or "metallb.universe.tf/". A new name also needs an
 * entry in the table of annotation.c. */
#include "common/api/object.h"

#define REQUEST_POOL_SUFFIX  "address-pool"
#define REQUEST_IPS_SUFFIX   "loadBalancerIPs"
#define REQUEST_SHARE_SUFFIX "allow-shared-ip"
#define SPREAD_ANNOTATION    "spread-group"
/* Any value but "true", in any letter case, stops the speakers' SYNs to the ports of a Service. */
#define FORWARDING_CHECK_ANNOTATION "forwarding-check"
/* The controller writes these two on a Service. */
#define FROM_POOL_SUFFIX         "ip-allocated-from-pool"
#define ASSIGNED_IPS_SUFFIX      "assigned-ips"
#define ANNOTATION_KEYS(X, name) X("metallb.io/" name), X("metallb.universe.tf/" name)
/* Applies X to the key of each annotation that is read from a Service, however many others it has. */
#define SERVICE_ANNOTATION_KEYS(X) \
        ANNOTATION_KEYS(X, REQUEST_POOL_SUFFIX), ANNOTATION_KEYS(X, REQUEST_IPS_SUFFIX), \
                ANNOTATION_KEYS(X, REQUEST_SHARE_SUFFIX), ANNOTATION_KEYS(X, SPREAD_ANNOTATION), \
                ANNOTATION_KEYS(X, FORWARDING_CHECK_ANNOTATION), ANNOTATION_KEYS(X, FROM_POOL_SUFFIX), \
                ANNOTATION_KEYS(X, ASSIGNED_IPS_SUFFIX)
/* Lists the addresses and ranges of a pool that are never allocated, separated by commas or newlines. */
#define POOL_RESERVED_ANNOTATION "reserved-addresses"
/* The value "true" states that clients reach the pool through a route, and turns off the warning about ranges
 * outside the nodes' subnets. It changes nothing else. */
#define POOL_ROUTED_ANNOTATION "routed"
/* The value "true" makes a BGPAdvertisement weight each node's routes by its ready endpoints. */
#define BGPADV_BANDWIDTH_ANNOTATION "link-bandwidth"
/* Lists taints, separated by commas or white space. A node with one of them leaves the IPs of the L2Advertisement
 * or BGPAdvertisement to the other nodes. */
#define ADV_TAINTS_ANNOTATION "avoid-taints"
constexpr int ADV_TAINTS_MAX = 32;
/* Each makes a BGPPeer take one setting from the node, and overrides the spec; see struct bgppeer_source. */
#define BGPPEER_ADDRESS_ANNOTATION  "peer-address-from"
#define BGPPEER_MY_ASN_ANNOTATION   "my-asn-from"
#define BGPPEER_PEER_ASN_ANNOTATION "peer-asn-from"

enum annotation_kind {
        ANNOTATION_OF_SERVICE,
        ANNOTATION_OF_POOL,
        ANNOTATION_OF_L2ADV,
        ANNOTATION_OF_BGPADV,
        ANNOTATION_OF_BGPPEER,
};

constexpr int ANNOTATION_TYPO_MAX = 160;

/* If @name is a misspelling of an annotation of @kind, returns the correct name, and otherwise nullptr. Case,
 * separators and up to TYPO_DISTANCE_MAX other characters may be wrong. */
const char *annotation_suggest(enum annotation_kind kind, const char *name);

/* Returns true, and writes a message to @out, if @o has a misspelled annotation and lacks the correct one. */
bool annotation_find_typo(
        char out[static ANNOTATION_TYPO_MAX], enum annotation_kind kind, const struct object *o);
/* Like annotation_find_typo(), but makes the message the warning of a decoder, unless that already has one. */
void annotation_warn_about_typo(const char **warning, enum annotation_kind kind, const struct object *o);

/* Returns the taints in ADV_TAINTS_ANNOTATION as "key" or "key=value", without any effect. Sets *@warning about an
 * entry that is left out, or that is valid but probably meant as something else. */
struct str_list annotation_taints(const struct object *adv, const char **warning);

/* Returns the annotation "metallb.io/<suffix>" of an object of any kind, falling back to
 * "metallb.universe.tf/<suffix>". The metallb.io key wins even if its value is empty. Returns nullptr if
 * neither key is present. */
const char *annotation_get(const struct object *o, const char *suffix);
