/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* forwarding - what the files of the forwarding check share. The check tests whether a peer's node passes a
 * client's traffic on, by sending a TCP SYN for a VIP to that node's MAC address. Pure: no I/O, clock or logging.
 *
 * A verdict covers all VIPs of one LAN and address family (a scope), because the faults in question affect a
 * whole node or link. A check is one SYN. If that goes unanswered, a burst follows, which the first SYN-ACK
 * ends. The burst also sends the SYNs for one VIP through a third candidate, and has the peer send them through
 * this node. failover_forwarding_verdict() judges the result. The burst is long, so that a Service with some dead
 * Pods does not fail a healthy node by chance. */
#include "speaker/layer2/failover/internal.h"

constexpr int REPEATS = 4; /* Number of consecutive checks that use the same VIP, if it answers. */
constexpr int BURST = 24;
/* A later SYN through another node may only show that the Pods have just come back. */
constexpr int REFERENCE_UNTIL = 16;
constexpr int FIRST_WAIT = 4; /* The wait for the first SYN-ACK, in gaps of a burst. */
constexpr int LAST_WAIT = 7; /* The same, for the last one. */

/* A token is the check's token, plus one of these, plus the round. */
enum { TOKEN_COMPARED = 0, TOKEN_OTHER = 32, TOKEN_REFERENCE = 64, TOKEN_PING = 96, TOKEN_END = 128 };

/* What a VIP must have to be chosen. REMOTE_PODS: at least half of its Pods run on other nodes than the tested one. */
enum { HAS_PORT = 1, ANSWERS = 2, COMPARABLE = 4, REMOTE_PODS = 8 };

/* ---- forwarding_choice.c ---- */
/* Returns the node's entry of desired_vip.local_pods, or 0 if it is no candidate. */
uint8_t forwarding_local_percent(
        const struct failover *fo, const struct failover_vip *v, const struct failover_peer *p);
bool forwarding_is_in_scope(
        const struct failover *fo, const struct failover_vip *v, const struct failover_scope *s);
struct failover_scope *forwarding_scope_of(
        const struct failover *fo, const struct failover_vip *v, struct failover_peer *p);
/* Returns the next VIP after *cursor that suits, or nullptr. */
struct failover_vip *forwarding_next_vip(struct failover *fo, const struct failover_peer *p,
        const struct failover_scope *s, size_t *cursor, unsigned needs);
/* Returns the VIP with that address if it still suits, or nullptr. */
struct failover_vip *forwarding_find_vip(struct failover *fo, const struct failover_peer *p,
        const struct failover_scope *s, const struct ip *ip, unsigned needs);
/* The first round takes the VIPs in turn, and so finds out which of them answer at all. It repeats a VIP that
 * answers, because the kernel resolves each new one in order to reset the connection. */
struct failover_vip *forwarding_choose_first(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s);
/* Any Service can decide a failback, but only a comparable one can fail a node. */
struct failover_vip *forwarding_choose_compared(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s);
/* Some faults follow the load. A node that has had one is no reference, or the VIP would move in a circle. */
bool forwarding_is_trusted(const struct failover *fo, const struct failover_peer *p, uint64_t now_ms);
/* Returns a trusted third candidate if there is one, or else any; or nullptr. The checks take them in turn,
 * but keep the same one until a failure has lasted for M, because the next one may be broken too. */
const struct failover_peer *forwarding_choose_third_node(const struct failover *fo,
        const struct failover_vip *v, const struct failover_peer *p, const struct failover_scope *s,
        uint64_t now_ms);
const struct failover_slot *forwarding_find_third_node(
        const struct failover_vip *v, const struct failover_burst *b);

/* ---- forwarding_result.c ---- */
void forwarding_conclude(struct failover *fo, struct failover_peer *p, struct failover_scope *s,
        enum failover_verdict verdict, uint64_t now_ms);
/* True if a witness has answered since the last call for this burst. */
bool forwarding_take_witness(const struct failover *fo, struct failover_scope *s, uint64_t now_ms);
void forwarding_end_burst(
        struct failover *fo, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms);
/* Clients may be waiting for a failback. A wrong verdict on it does no more than MetalLB does, or lasts only until
 * the burst ends, so it needs fewer SYNs than a failure. A node that is failing a comparison gets no early
 * verdict, because each further burst would be another chance for a wrong one. */
void forwarding_judge_failback_early(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s, uint64_t now_ms);
void forwarding_expire_unproven(struct failover *fo, struct failover_scope *s, uint64_t now_ms);
bool forwarding_acts_on_verdict(const struct failover *fo, const struct failover_scope *s);
void forwarding_mark_answered(struct failover *fo, const struct ip *ip);
