/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* update - the UPDATE message (RFC 4271 section 4.3, RFC 4760). Pure: no I/O, clock or logging. */
#include "speaker/bgp/shared/attributes.h"
#include "speaker/bgp/wire/message.h"

struct bgp_next_hop {
        struct ip address; /* IP_NONE if there is none. May be IPv6 for IPv4 prefixes (RFC 8950). */
        struct ip link_local; /* May accompany an IPv6 address (RFC 2545). */
};

struct bgp_path { /* The path attributes that are the same for all routes of a session and family. */
        uint32_t asn;
        bool is_internal;
        bool four_octet_as;
        bool has_med; /* MULTI_EXIT_DISC is 0 instead of absent. */
        uint32_t default_local_pref;
        struct bgp_next_hop next_hop;
};

struct bgp_update { /* An UPDATE that is being filled with prefixes. The members are private. */
        enum bgp_afi afi;
        const struct bgp_next_hop *next_hop; /* nullptr in a withdrawal. */
        struct buf attributes, prefixes;
};

/* Begins an announcement, or a withdrawal if @attributes is nullptr. Borrows @path until bgp_update_end(). A
 * withdrawal without prefixes is the End-of-RIB marker (RFC 4724 section 2). */
void bgp_update_begin(struct bgp_update *u, enum bgp_afi afi, const struct bgp_path *path,
        const struct bgp_attributes *attributes);
/* Returns false if the message is full. The first prefix always fits. */
bool bgp_update_add(struct bgp_update *u, const struct ip_prefix *prefix) MUST_CHECK;
void bgp_update_end(struct bgp_update *u, struct buf *out); /* Appends the message and releases @u. */

/* Checks only the two length fields. The speaker discards received routes, so no attribute is a reason to reset
 * the session (RFC 7606). */
int bgp_update_check(struct bgp_reader body, struct bgp_error *e) MUST_CHECK;
