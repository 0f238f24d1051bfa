/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rollout_guard - applies rollout.h. While the speaker lacks routes during an update and is not Ready yet, it watches the
 * node reports. It logs a pause, and records it as an event of the Pod. */
#include "speaker/bgp/control/rollout.h"
#include "speaker/control/announcer.h"

struct bgp_rollout_guard { /* Must not be moved. */
        const struct control_host *host;
        uint64_t started_ms; /* Monotonic time. */
        struct arena *arena; /* Owns `previous`. */
        const struct nodereport_bgp *previous; /* See struct bgp_rollout. */
        struct informer *states; /* nullptr until the watch is needed. */
        /* bgp_rollout_guard_check() may give another answer now. A batch has been scheduled. */
        bool has_changed;
        struct buf pause; /* Why the speaker pauses the update, and the way out. Empty unless it does. */
};

void bgp_rollout_guard_init(struct bgp_rollout_guard *g, const struct control_host *host);
void bgp_rollout_guard_set_previous(struct bgp_rollout_guard *g, const struct nodereport_bgp *report);
/* Returns true if the speaker may become Ready despite @lacks. Returns false until the lists are complete. */
bool bgp_rollout_guard_check(struct bgp_rollout_guard *g, const struct bgp_rollout_lack *lacks, size_t n);
void bgp_rollout_guard_stop(struct bgp_rollout_guard *g); /* Ends the watch and the pause. Idempotent. */
