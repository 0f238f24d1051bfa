/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* metallb - a model of MetalLB's speakers, which runs beside the real speakers and meets the same faults. Its speakers
 * start, stop and learn of changes in the API when the real ones do. It has four rules:
 *
 *   1. The owner is the first eligible live member in hash order.
 *   2. A speaker that stops hands over at once.
 *   3. A silent speaker loses its IPs after `detect_ms`.
 *   4. A returning speaker takes them back.
 *
 * Memberlist learns of a silence, and of its end, only by a probe. So a speaker whose link flaps is declared dead although no
 * single outage lasts for `detect_ms`. `probe_ms` models that. */
#include "test/sim/failover.h"

struct sim_metallb_speaker {
        bool running;
        unsigned n_members;
        unsigned owned; /* Bit i is set if the speaker answers for VIP i. */
        unsigned rounds; /* Number of announcements that are still to be sent. */
        uint64_t announce_ms;
};

struct sim_metallb {
        const struct sim_failover *cluster;
        uint64_t detect_ms;
        /* A speaker is suspected once it has been silent for this long, and until it has been back for as long. May be 0. */
        uint64_t probe_ms;
        bool prompt; /* The speakers learn of each change in the API at once, even if the real ones do not. */
        struct sim_metallb_speaker *speakers;
        /* At index a * n + b: from when speaker a takes b for dead; UINT64_MAX while it hears b. */
        uint64_t *dead_ms;
        /* At the same index: when b, which is back, ends a's suspicion; 0 if it is not back. */
        uint64_t *refuted_ms;
        /* The members are up to date until either is reached or differs. */
        uint64_t next_death_ms, n_changes;
        bool udp_only; /* Pings do not fall back to TCP. */
        unsigned skipped; /* A node that is left out of the election, or SIM_NOBODY. */
        unsigned first[SIM_FAILOVER_VIPS]; /* The owner at the start, or SIM_NOBODY. */
        /* That owner precedes the nodes that were eligible at the start, whatever their hash. */
        struct sim_api initial;
        struct sim_client clients[SIM_FAILOVER_VIPS];
};

/* Starts the model with the owners that the cluster's clients use now. */
void sim_metallb_init(
        struct sim_metallb *m, const struct sim_failover *cluster, uint64_t detect_ms, bool prompt);
/* From now on, a speaker that is back refutes each suspicion at once. */
void sim_metallb_refute_at_once(struct sim_metallb *m);
void sim_metallb_fini(struct sim_metallb *m);
/* Advances the model and its clients to the cluster's time. Call it before and after each change of the faults. */
void sim_metallb_update(struct sim_metallb *m);
