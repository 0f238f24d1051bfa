/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* routes - turns the claims of Services into this node's routes, by the rules of common/bgp/decide.h. Pure: no I/O,
 * clock or logging. */
#include "speaker/bgp/control/prefixes.h"
#include "speaker/bgp/status/outcome.h"

struct bgp_carriers { /* The peers with an established session for each family, as in bgp_outcome.peers. */
        uint64_t ipv4, ipv6;
};

struct bgp_routes { /* Must not be moved. */
        const struct inventory *inventory;
        const char *node_name;
        const struct bgpconf *conf;
        struct bgpconf_node node;
        struct bgpconf_gateways gateways; /* The owner sets them before bgp_routes_configure(). */
        struct bgp_carriers carriers; /* The owner sets them before bgp_routes_update(). */
        struct bgp_prefixes table;
        struct bgpconf_route *scratch; /* Room for the routes of one claim. */
        struct err failure;
        /* An invalid advertisement that has kept a route from a peer under this configuration, or nullptr. */
        const struct bgpconf_entry *withholding_adv;
};

void bgp_routes_init(struct bgp_routes *r, const struct inventory *inventory, const char *node_name);
void bgp_routes_fini(struct bgp_routes *r);

/* Borrows @conf until the next call has returned. Every claim must be updated before the table is flushed again. */
void bgp_routes_configure(struct bgp_routes *r, const struct bgpconf *conf);
/* Puts the routes of @claim into the table, or removes them. The result is valid until the next call. */
struct bgp_outcome bgp_routes_update(
        struct bgp_routes *r, const struct view_service *service, const struct view_claim *claim);
