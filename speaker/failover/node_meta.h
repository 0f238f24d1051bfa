/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* meta - what a speaker tells the others about its node in its memberlist meta (at most 512 bytes): that it is one of ours,
 * its interfaces with MAC, carrier and subnets, and whether it wants addresses just now. Pure.
 *
 * A MetalLB speaker has no meta: nothing is known of its interfaces, and it counts as able. Reading never fails: what is
 * no meta of ours is nobody's. Layout: "mlbC", version 1, flags, number of links; a link: flags, MAC, length and bytes of
 * its name, number of subnets; a subnet: family (4 or 6), prefix length, the bytes of the prefix. Unknown flags are passed over. */
#include "common/base/ip.h"

#define META_MAX 512

struct meta_link {
        char name[16];
        uint8_t mac[6];
        bool up; /* with carrier, and a socket can be had on it */
        bool shaky; /* not up: it would be, but has failed a short while ago */
        const struct ip_prefix *subnets;
        size_t n_subnets;
};

struct meta {
        bool ours;
        bool withhold; /* it has just come (back): others keep what they announce */
        bool leaving; /* it is about to end, or does not know yet what there is to announce */
        bool out; /* by what the API has told it, it may announce nothing: it will not begin */
        bool truncated; /* it has more interfaces with carrier than fit: nothing follows from one that is missing */
        const struct meta_link *links;
        size_t n_links;
};

/* Writes at most META_MAX bytes; links that do not fit are left out, and truncated is set. Returns the length. */
size_t meta_put(uint8_t out[static META_MAX], const struct meta *m);
/* One allocation, to be freed with free(); NULL: no memory. */
struct meta *meta_get(const uint8_t *bytes, size_t n) MUST_CHECK;

bool meta_is_ours(const uint8_t *bytes, size_t n); /* by its first bytes */
uint64_t meta_links_hash(const uint8_t *bytes, size_t n); /* another one when the links are others */

/* Frames that the node sends on @interfaces (n 0: every one) reach @other: on both sides a link, up or shaky, is there in the
 * same subnet (RFC 4291 section 2.5.6: all links have that of fe80::). False where one of them tells no links. */
bool meta_meets(const struct meta *m, const char *const *interfaces, size_t n, const struct meta *other);

/* How well the node can announce @ip on @interfaces (n 0: every one). */
enum meta_able {
        META_UNABLE, /* none of them is there and up */
        META_OFF_SUBNET, /* one is, but the address is in none of its subnets */
        META_ABLE,
};
enum meta_able meta_able(const struct meta *m, const struct ip *ip, const char *const *interfaces, size_t n);
/* The same if shaky links are trusted: how well it would be heard. */
enum meta_able meta_heard(const struct meta *m, const struct ip *ip, const char *const *interfaces, size_t n);
