/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* open - the OPEN message (RFC 4271 section 4.2) and its capabilities (RFC 5492). Pure: no I/O, clock or logging. */
#include "speaker/bgp/wire/message.h"

struct bgp_capabilities {
        bool multiprotocol; /* RFC 4760: the sender names its families, which may all be unknown here. */
        unsigned families; /* bgp_afi bits */
        bool route_refresh; /* RFC 2918 */
        bool extended_next_hop; /* RFC 8950, for IPv4 unicast */
        bool four_octet_as; /* RFC 6793 */
        /* RFC 4724. The encoder sets the F bit for each family. It never sets the N bit, with which a router keeps
         * a dead node's routes beyond the hold time. */
        bool graceful_restart;
        bool restart_state; /* The R bit. */
        uint16_t restart_time_s;
};

struct bgp_open {
        uint32_t asn;
        uint16_t hold_time_s;
        uint32_t identifier;
        struct bgp_capabilities capabilities;
};

void bgp_open_encode(struct buf *out, const struct bgp_open *open);
/* Makes the checks of RFC 4271 section 6.2 that need no configuration. Ignores unknown capabilities. */
int bgp_open_decode(struct bgp_open *ret, struct bgp_reader body, struct bgp_error *e) MUST_CHECK;
/* Returns the error for a router that has none of @families, which lists them as RFC 5492 section 3 requires. */
struct bgp_error bgp_open_missing_families(unsigned families);
