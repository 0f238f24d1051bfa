/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* speaker_pods - tells on which nodes a speaker is ready. A tainted node must know that before it leaves its IPs to
 * the others. The watch runs only while it is needed. */
#include "speaker/control/announcer.h"

struct bgp_speaker_pods { /* Set `host`, and zero the rest. */
        const struct control_host *host;
        struct informer *informer; /* NULL while the watch does not run. */
        bool has_changed; /* The owner clears this. */
};

/* Starts the watch if necessary. Sets the flag of each node in the inventory on which a speaker is known to be ready. */
void bgp_speaker_pods_mark(struct bgp_speaker_pods *s, bool *has_speaker);
void bgp_speaker_pods_stop(struct bgp_speaker_pods *s);
