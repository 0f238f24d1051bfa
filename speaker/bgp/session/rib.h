/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rib - the Adj-RIB-Out of one peer (RFC 4271 section 3.2): its routes, and which of them the router still has to be
 * told. It queues routes and not messages, so a router that stops reading costs no memory beyond the routes that it
 * was sent. Pure: no I/O, clock or logging. */
#include "speaker/bgp/session/route_table.h"
#include "speaker/bgp/wire/update.h"

struct bgp_rib { /* Starts zeroed. Other files only read @families and @n_advertised. */
        struct bgp_table table;
        struct tree queue; /* Routes that can share an UPDATE are adjacent. */
        unsigned families; /* The bgp_afi bits of the families that are being advertised. */
        uint32_t n_advertised;
        uint32_t n_routes[BGP_AFI_IPV6 + 1];
};

void bgp_rib_fini(struct bgp_rib *rib);
/* Withdraws the route if @attributes is nullptr. O(log n). */
void bgp_rib_set(
        struct bgp_rib *rib, const struct ip_prefix *prefix, const struct bgp_attributes *attributes);
uint32_t bgp_rib_count(const struct bgp_rib *rib, unsigned families);

/* Queues all routes of the family, whether or not the router has them. If @enabled is false, withdraws them. */
void bgp_rib_advertise(struct bgp_rib *rib, enum bgp_afi afi, bool enabled);
void bgp_rib_reset(struct bgp_rib *rib); /* The session has ended, so nothing is advertised or queued. */

unsigned bgp_rib_next_family(const struct bgp_rib *rib); /* Returns the bgp_afi of the next UPDATE, or 0. */
/* Appends that UPDATE, with as many queued routes as it can carry. */
void bgp_rib_encode_next(struct bgp_rib *rib, const struct bgp_path *path, struct buf *out);
