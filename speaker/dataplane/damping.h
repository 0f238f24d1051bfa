/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* damping - flap damping of this node's links, so that a flapping link does not move VIPs twice a minute.
 * Pure: no I/O, clock or logging.
 *
 * A link that lost its carrier or was removed is advertised as up only after it has been up again for a
 * delay. The delay doubles with each failure, up to 5 minutes, and is reset after 10 minutes without a
 * failure. In the meantime the link is advertised as dampened (failover/node_meta.h): the link works, and is
 * preferred to having no link. All times are monotonic milliseconds. */
#include "speaker/failover/link_state.h"

#define DAMPING_LINKS_MAX 64 /* Maximum number of links that are tracked and advertised. */

/* Flap damping state of one local link. A link that is deleted and re-created with the same name keeps its
 * state. */
struct damping_link {
        char name[16]; /* Interface name; "" if the entry is free. */
        bool up;
        uint64_t lost_ms; /* Time at which the link last went down; 0 if never. */
        uint64_t trusted_ms; /* Time from which the link is advertised as up again. */
        uint32_t delay_ms;
};

struct damping { /* Initialize with first_delay_ms set and all else zero. */
        uint32_t first_delay_ms; /* How long a link stays dampened after its first failure. */
        struct damping_link links[DAMPING_LINKS_MAX];
};

/* Counts a failure for every link that was up and is missing from @links. */
void damping_detect_removed(
        struct damping *t, const struct link_state_iface *links, size_t n, uint64_t now_ms);
/* Records the link's current state. Returns how long the link stays dampened, or 0 if it is down or not
 * dampened. */
uint64_t damping_update(struct damping *t, const struct link_state_iface *l, uint64_t now_ms);
/* Returns true if the damping delay of some link has ended since the last call. Sets *ret_wait_ms to the time
 * until the next delay ends, or to UINT64_MAX if no delay is running. */
bool damping_expire(struct damping *t, uint64_t now_ms, uint64_t *ret_wait_ms);
