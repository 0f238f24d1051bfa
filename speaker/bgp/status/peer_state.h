/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peer_state - what is known about one BGPPeer that selects this node. Pure: no I/O, clock or logging. */
#include "common/bgp/config.h"
#include "common/report/nodereport_bgp.h"
#include "speaker/bgp/shared/status.h"

struct bgp_peer_state {
        const struct bgpconf_entry *entry;
        struct err refusal; /* Why this node cannot use a peer that is in effect, or "". */
        struct err unused_hop; /* See gateways_check_hops(). */
        struct bgp_session_status session; /* Zeros while the peer has no session. */
};

/* Returns the version in effect, or else the latest. */
const struct bgppeer *bgp_peer_state_spec(const struct bgp_peer_state *p);
/* False for a link-local gateway too, which its interface identifies. */
bool bgp_peer_state_has_address(const struct bgp_peer_state *p);
/* Returns the router's address, or the interface of an unnumbered peer. An invalid peer may have neither. */
const char *bgp_peer_state_address(const struct bgp_peer_state *p, char text[static IP_TEXT_MAX]);
/* Returns why the speaker does not try to connect, or nullptr. */
const char *bgp_peer_state_why_ignored(const struct bgp_peer_state *p);
/* Returns the peer's part of the node report, with its texts in @a. @since_s is session.since_ms as Unix time. */
struct nodereport_session bgp_peer_state_report(
        const struct bgp_peer_state *p, int64_t since_s, struct arena *a);
