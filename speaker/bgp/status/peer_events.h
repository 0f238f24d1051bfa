/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peer_events - logs the changes of a session, and records its problems as events on the BGPPeer. A cause is reported
 * once while it lasts, however often the speaker retries. */
#include "speaker/bgp/status/peer_state.h"
#include "speaker/status/announcements.h"

constexpr int BGP_PEER_EVENTS_CAUSES = 4; /* A failing session may alternate between a few causes. */

struct bgp_peer_events { /* What has been reported, with hashes for texts. Initialize to zero. */
        uint64_t causes[BGP_PEER_EVENTS_CAUSES];
        size_t n_causes; /* Since the session was last established. The array holds the latest ones. */
        uint64_t config_error, unused_hop, unsent, bfd_problem;
        uint32_t times_established;
        bool is_bfd_up;
};

void bgp_peer_events_report(
        struct bgp_peer_events *reported, const struct bgp_peer_state *peer, const struct announcements *to);
