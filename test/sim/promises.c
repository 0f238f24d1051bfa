/* SPDX-License-Identifier: Apache-2.0 */
/* Where the surroundings allow proof, docs/failover.md promises more than MetalLB does: an IP is served again within a
 * given time, or does not move at all. Without these checks, a speaker that merely copied MetalLB would pass. */
#include "test/sim/schedule.h"

constexpr int PROXY_MAX_MS = 400; /* Longest silence of a speaker before a standby answers on its behalf. */
constexpr int HANDOVER_MS = 500;
constexpr int OFF_LAN_MS = 3000;
constexpr int FORWARDING_MS = 9000;
constexpr int SLOW_PROOF_MS = 16000; /* The same, if that takes several bursts. */
constexpr int STALE_OWNER_MS = 3000;
/* From the start of a speaker until it has resumed its IPs, with the exit of the old one. */
constexpr int SPEAKER_START_MS = 1500;

/* True if the event hits the VIP's owner, and no other node. */
static bool hits_only_owner(const struct schedule *r, unsigned vip)
{
        const unsigned owner = r->cluster.clients[vip].at;

        return r->cluster.n <= 64 && owner < r->cluster.n && r->events[0].nodes == UINT64_C(1) << owner;
}

/* True if the nodes can test each other on the LAN. */
static bool can_test(const struct schedule *r)
{
        return !r->cluster.unaddressed && !r->cluster.isolated_ports;
}

/* True if a takeover is final. */
static bool has_witness(const struct schedule *r)
{
        const struct sim_failover *cluster = &r->cluster;
        const bool by_host = cluster->has_neighbor || (!cluster->management && cluster->n > 2);

        return can_test(r) && (cluster->no_gateway ? by_host : !faults_include(r, FAULT_ROUTER_DOWN));
}

/* Returns when a rolling update stops the speaker of node @k, or 0 if it does not. */
static uint64_t update_ms(const struct schedule *r, unsigned k)
{
        for (const struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                if (f->kind == FAULT_SIGTERM && sim_bit(f->nodes, k % 64))
                        return f->begin_ms;
        return 0;
}

static bool are_updated_together(const struct schedule *r, unsigned a, unsigned b)
{
        const uint64_t a_ms = update_ms(r, a), b_ms = update_ms(r, b);

        return r->events[0].kind == EVENT_ROLLING_UPDATE && MIN(a_ms, b_ms) != 0 &&
                MAX(a_ms, b_ms) - MIN(a_ms, b_ms) < r->events[0].duration_ms;
}

/* True if another candidate can answer on behalf of the owner. */
static bool has_proxy(const struct schedule *r, unsigned vip)
{
        const struct sim_failover *cluster = &r->cluster;
        const unsigned owner = cluster->clients[vip].at;

        for (unsigned k = 0; k < cluster->n && can_test(r); k++) {
                const bool runs = k != owner && k != r->broken_node && !are_updated_together(r, k, owner);

                if (runs && sim_api_is_eligible(cluster, &cluster->api, vip, k))
                        return true;
        }
        return false;
}

static bool ends_within_grace(const struct schedule *r)
{
        const uint64_t away_ms = r->events[0].duration_ms + SPEAKER_START_MS + schedule_network_ms(r);

        return away_ms < MIN(r->cluster.restart_grace_ms, 35000u);
}

/* A node that has paused gets MetalLB's time. If it returns sooner, it keeps its IPs, and only the model says what follows. */
static uint64_t takeover_ms(const struct schedule *r, unsigned vip)
{
        const bool has_paused = r->cluster.nodes[r->cluster.clients[vip].at].has_paused;
        const uint64_t ms = (has_paused ? SIM_M(r) : SIM_T(r)) + SIM_HEARTBEAT(r) + SIM_ROUND(r);
        const bool returns_sooner = has_paused && r->events[0].duration_ms < ms + schedule_network_ms(r);

        return has_witness(r) && !returns_sooner ? ms : NO_PROMISE;
}

static uint64_t proxy_ms(const struct schedule *r, unsigned vip)
{
        const bool proxies = has_proxy(r, vip) && r->cluster.restart_grace_ms > 0;

        return proxies ? 2 * SIM_HEARTBEAT(r) + MIN(SIM_T(r) / 2, PROXY_MAX_MS) + 4 * SIM_ROUND(r)
                       : NO_PROMISE;
}

static uint64_t forwarding_ms(const struct schedule *r, bool provable, uint64_t ms)
{
        return provable ? ms + (SIM_T(r) > FAILOVER_TIME_MS ? SIM_T(r) : 0) : NO_PROMISE;
}

enum proof_speed { PROOF_NONE, PROOF_UNSURE, PROOF_SLOW, PROOF_AT_ONCE };

/* SYNs through the other nodes must pass clearly more often than the Pods of @owner can explain. If a NetworkPolicy
 * drops some of them, that takes several bursts, a third node, and Pods on more than one node. If @owner runs half of the Pods, nearly all
 * SYNs must pass, which packet loss can prevent. */
static enum proof_speed proof_by(const struct schedule *r, unsigned vip, unsigned owner)
{
        const unsigned service = sim_tested_service(&r->cluster, vip);
        const struct sim_service *s = service == SIM_NOBODY ? nullptr : &r->cluster.services[service];
        const unsigned percent = s ? sim_local_percent(s, s->nodes, owner) : 0;
        const bool is_comparable = s && sim_service_is_comparable(s) && percent != DESIRED_ALL_LOCAL;

        if (!is_comparable)
                return PROOF_NONE;
        if (s->policy)
                return percent < 50 && r->cluster.n > 2 && !sim_policy_hides_only_pod(s) ? PROOF_SLOW
                                                                                         : PROOF_UNSURE;
        return percent == 50 && r->s->loss ? PROOF_UNSURE : PROOF_AT_ONCE;
}

/* The bursts take the Services in turn, so one that needs several bursts delays the move of every VIP. */
static uint64_t comparison_ms(const struct schedule *r, unsigned vip)
{
        const unsigned owner = r->cluster.clients[vip].at;
        const bool provable = can_test(r) && proof_by(r, vip, owner) >= PROOF_SLOW;

        for (unsigned other = 0; provable && other < r->cluster.n_vips; other++) {
                const enum proof_speed speed = proof_by(r, other, owner);

                if (speed == PROOF_UNSURE || speed == PROOF_SLOW)
                        return SLOW_PROOF_MS;
        }
        return forwarding_ms(r, provable, FORWARDING_MS);
}

static uint64_t link_drop_ms(const struct schedule *r, unsigned vip)
{
        const bool both_ways = faults_include(r, FAULT_NO_TX) && faults_include(r, FAULT_NO_RX);

        if (r->cluster.management)
                return forwarding_ms(r, has_witness(r) && !r->cluster.drops_echo, OFF_LAN_MS);
        return both_ways ? takeover_ms(r, vip) : NO_PROMISE;
}

static bool only_owner_is_late(const struct schedule *r)
{
        const struct fault *f = &r->faults[0];

        return (f->kind == FAULT_NO_API || f->kind == FAULT_API_LAG) && f->nodes == r->events[0].nodes;
}

static uint64_t time_ms(const struct schedule *r, unsigned vip)
{
        switch (r->events[0].kind) {
        case EVENT_POWER_LOSS:
        case EVENT_FREEZE:
        case EVENT_CARRIER_LOSS: return takeover_ms(r, vip);
        case EVENT_LINK_DROP: return link_drop_ms(r, vip);
        case EVENT_NO_FORWARDING: return comparison_ms(r, vip);
        case EVENT_CRASH:
        case EVENT_PAUSE: return proxy_ms(r, vip);
        case EVENT_REBOOT:
        case EVENT_LIVENESS_PROBE:
        case EVENT_DRAIN: return HANDOVER_MS;
        case EVENT_REPLACEMENT: return can_test(r) ? 0 : HANDOVER_MS;
        case EVENT_POD_MOVE:
                return only_owner_is_late(r) && r->cluster.services[vip].local ? STALE_OWNER_MS : NO_PROMISE;
        default: return NO_PROMISE;
        }
}

uint64_t promise_time_ms(const struct schedule *r, unsigned vip)
{
        const bool applies =
                hits_only_owner(r, vip) && r->broken_node == SIM_NOBODY && r->faults[0].repeats == 0;
        const uint64_t ms = applies ? time_ms(r, vip) : NO_PROMISE;

        return ms == NO_PROMISE ? ms : ms + schedule_network_ms(r);
}

bool promise_notices_freeze(const struct schedule *r, unsigned vip)
{
        const bool is_lossless = r->s->loss == 0 && r->s->late == 0;
        /* After a takeover, a standby asks the old owner again when its silence has grown by an eighth. */
        const bool is_heard_in_time = r->events[0].duration_ms * 9 / 8 + schedule_resolution_ms(r) < SIM_M(r);

        return is_lossless && is_heard_in_time && hits_only_owner(r, vip) && has_witness(r) &&
                has_proxy(r, vip);
}

bool promise_leaves_flapping_node(const struct schedule *r)
{
        return has_witness(r) && SIM_T(r) <= FAILOVER_TIME_MS;
}

bool promise_stay(const struct schedule *r, unsigned vip)
{
        switch (r->events[0].kind) {
        case EVENT_CRASH:
        case EVENT_REPLACEMENT:
        case EVENT_ROLLING_UPDATE: return has_proxy(r, vip) && ends_within_grace(r);
        case EVENT_GOSSIP_CUT:
                return can_test(r) && !r->cluster.drops_messages && r->broken_node == SIM_NOBODY;
        case EVENT_BRIEF_REFUSAL: return true;
        case EVENT_FREEZE:
                return hits_only_owner(r, vip) &&
                        sim_failover_pauses(&r->cluster, r->cluster.clients[vip].at);
        default: return false;
        }
}
