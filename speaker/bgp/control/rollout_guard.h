/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* rollout_guard - applies rollout.h. While the speaker lacks routes and is not Ready yet, it watches the speaker Pods and,
 * during an update, the node reports. It logs a pause, and records it as an event of the Pod. */
#include "speaker/bgp/control/rollout.h"
#include "speaker/control/announcer.h"

struct bgp_rollout_watch {
        struct bgp_rollout_guard *guard;
        struct informer *informer; /* NULL until the watch is needed. */
        bool is_unavailable; /* The list is denied or missing, and counts as empty. */
};

struct bgp_rollout_guard { /* Set `host`, and the rest to zero. Must not be moved. */
        const struct control_host *host;
        struct bgp_rollout_watch pods, states;
        bool has_changed; /* bgp_rollout_guard_check() may give another answer now. A batch has been scheduled. */
        struct buf pause; /* Why the speaker pauses the update, and the way out. Empty unless it does. */
};

/* Returns true if the speaker may become Ready, although @problem says that it lacks routes. Returns false until the
 * lists are complete. */
bool bgp_rollout_guard_check(struct bgp_rollout_guard *g, const char *problem, size_t n_peers);
void bgp_rollout_guard_stop(struct bgp_rollout_guard *g); /* Ends the watches and the pause. Idempotent. */
