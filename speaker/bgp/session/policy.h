/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* policy - what follows from a peer's settings: the defaults of each mode, the OPEN, timers and next hops. Pure: no
 * I/O, clock or logging. */
#include "speaker/bgp/shared/settings.h"
#include "speaker/bgp/wire/open.h"
#include "speaker/bgp/wire/update.h"

struct bgp_link { /* The node's end of a connection. An address that is missing is IP_NONE. */
        struct ip local;
        struct ip other_family; /* An address of the same interface. */
        struct ip link_local; /* Of that interface, if the router is on its link. */
        uint32_t default_router_id;
};

struct bgp_history { /* What earlier connections change about the next OPEN. */
        bool was_established;
        bool capabilities_refused;
};

struct bgp_negotiated { /* What both OPENs agree on. */
        uint32_t remote_asn;
        bool is_internal;
        uint16_t hold_time_s;
        unsigned families;
        bool four_octet_as, extended_next_hop, graceful_restart;
};

enum bgp_stop { /* Why a session ends for good. */
        BGP_STOP_REMOVED, /* The BGPPeer was deleted, or no longer selects the node. */
        BGP_STOP_REPLACED, /* The speaker exits, and another one follows. */
        BGP_STOP_SHUTDOWN, /* The speaker exits, and none is known to follow. */
        BGP_STOP_ABORTED, /* The speaker exits without having found out which. */
};

bool bgp_policy_is_unnumbered(const struct bgp_settings *s);
const char *bgp_policy_device(const struct bgp_settings *s); /* The device to bind sockets to, or "". */
uint32_t bgp_policy_asn(const struct bgp_settings *s); /* The AS number that the router sees. */
unsigned bgp_policy_families(const struct bgp_settings *s);
int bgp_policy_ttl(const struct bgp_settings *s); /* -1 selects the system's default. */
bool bgp_policy_is_bfd_multihop(const struct bgp_settings *s, bool is_connected);
struct bfd_settings bgp_policy_bfd(const struct bgp_settings *s);
bool bgp_policy_accepts_asn(const struct bgp_settings *s, uint32_t remote_asn);
/* Returns whether the connection or the OPEN of @a would differ under @b. */
bool bgp_policy_needs_reset(const struct bgp_settings *a, const struct bgp_settings *b);
/* Returns whether the router should keep the routes during that reset. It should not if it may refuse the next session,
 * because nothing would update them. */
bool bgp_policy_resets_gracefully(const struct bgp_settings *a, const struct bgp_settings *b);
bool bgp_policy_keeps_routes(const struct bgp_settings *s, enum bgp_stop why);

struct bgp_open bgp_policy_open(
        const struct bgp_settings *s, const struct bgp_link *link, const struct bgp_history *history);
struct bgp_negotiated bgp_policy_negotiate(const struct bgp_open *sent, const struct bgp_open *received);

constexpr unsigned BGP_KEEPALIVE_MIN_MS = 1000; /* RFC 4271 section 4.4 */

/* A time of 0 turns the timer off. */
uint32_t bgp_policy_hold_ms(const struct bgp_settings *s, const struct bgp_negotiated *n);
uint32_t bgp_policy_send_hold_ms(const struct bgp_settings *s, const struct bgp_negotiated *n);
uint32_t bgp_policy_keepalive_ms(const struct bgp_settings *s, const struct bgp_negotiated *n);
/* Returns the limit for TCP's retransmission timeout, or 0 to leave it to the kernel. */
uint32_t bgp_policy_rto_max_ms(uint16_t hold_time_s);

struct bgp_next_hop bgp_policy_next_hop(
        const struct bgp_link *link, const struct bgp_negotiated *n, enum bgp_afi afi);
struct bgp_path bgp_policy_path(
        const struct bgp_settings *s, const struct bgp_negotiated *n, const struct bgp_next_hop *next_hop);
