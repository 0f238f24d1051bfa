/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* event - what the failover state machine (failover.h) reports to the rest of the speaker: VIP states, events
 * and status entries. Pure: no I/O, clock or logging. */
#include "common/base/ip.h"
#include "common/election/fitness.h"

/* Why a VIP moved from one node to another. */
enum failover_move {
        FAILOVER_MOVE_NONE, /* The event is not a move. */
        FAILOVER_MOVE_NODE_DOWN, /* The owner stopped answering on the network. */
        FAILOVER_MOVE_SPEAKER_DOWN, /* The owner's node is up, but its speaker did not return in time. */
        FAILOVER_MOVE_SHUTDOWN, /* The owner's speaker handed the VIP over when it shut down. */
        FAILOVER_MOVE_LINK_DOWN, /* The owner has no usable interface on the VIP's LAN. */
        FAILOVER_MOVE_NOT_FORWARDING, /* The owner failed the forwarding check. */
        FAILOVER_MOVE_CUT_OFF, /* The owner is cut off from the API server. */
        FAILOVER_MOVE_INELIGIBLE, /* A change in the API made the owner ineligible. */
        FAILOVER_MOVE_PREFERRED, /* The new owner ranks higher: a failback, or a change in the API. */
        FAILOVER_N_MOVES
};

/* Returns a static name for metrics, events and the node report. */
static inline const char *failover_move_name(enum failover_move m)
{
        static const char *const names[FAILOVER_N_MOVES] = { "none", "nodeDown", "speakerDown", "shutdown",
                "linkDown", "notForwarding", "cutOff", "ineligible", "preferred" };

        return names[m];
}

struct failover_fitness_entry { /* A VIP for which this node is a candidate but is not fit. */
        struct ip ip;
        enum fitness fitness;
};
