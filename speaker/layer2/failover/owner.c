/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for a VIP that this node owns: the states ACTIVE, YIELDING and RECHECKING. conflict.c has those for the
 * claims of other hosts. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/internal.h"

/* Clients wait, so the probes are quicker than on first use. */
constexpr int RECHECK_GAP_MS = FAILOVER_PROBE_GAP_MS / 2;

/* ---- RECHECKING ---- */

/* True if this node has lost its address or carrier, and with it all peers. They will take the VIP over, and could not
 * make this node stop answering. */
static bool has_lost_link_and_peers(const struct failover *fo, const struct failover_vip *v)
{
        const bool lost_link = v->tenure.link_lost_ms != 0 && v->fitness >= v->link.fitness;

        if (!lost_link)
                return false;
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool is_in_touch = s->peer != fo->self && failover_peer_is_reachable(fo, s->peer);

                if (is_in_touch)
                        return false;
        }
        return v->n_slots > 1 || v->state == FAILOVER_RECHECKING;
}

/* True if the candidates' statements will show whether another node has taken over. */
static bool all_candidates_talk(const struct failover *fo, const struct failover_vip *v)
{
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool talks = s->peer == fo->self ||
                        (s->peer->uses_messages && s->peer->contact == CONTACT_OK && s->epoch <= v->epoch);

                if (!talks)
                        return false;
        }
        return v->n_slots > 1 && failover_desired(fo, v)->candidates;
}

/* Returns true when all probes have gone unanswered. If many VIPs are being probed, one probe each must do. */
static bool probe_for_successor(
        struct failover *fo, struct failover_vip *v, uint64_t start_ms, uint64_t now_ms)
{
        uint64_t gap_ms = FAILOVER_QUICK_GAP_MS;

        if (!failover_wait_until(
                    fo, v, v->in.rechecking.next_ms ? v->in.rechecking.next_ms : start_ms, now_ms))
                return false;
        if (v->in.rechecking.sent >= FAILOVER_CONFLICT_PROBES)
                return true;
        if (failover_send_probe(fo, v, nullptr, now_ms)) {
                v->in.rechecking.sent += fo->tokens < PROBE_BURST / 2 ? FAILOVER_CONFLICT_PROBES : 1;
                gap_ms = RECHECK_GAP_MS;
        }
        v->in.rechecking.next_ms = now_ms + gap_ms;
        failover_wake_vip(fo, v, v->in.rechecking.next_ms);
        return false;
}

static void step_rechecking(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const bool all_talk = all_candidates_talk(fo, v), confirmed = failover_is_confirmed(fo, v);
        const bool needs_probes = !(all_talk && confirmed) && v->link.lan != 0;
        /* Without any link, this node goes on and hands the VIP over. */
        const bool socket_is_opening = v->link.lan == 0 && v->link.fitness != FITNESS_NO_LINK;
        const bool probes_ended = !needs_probes ||
                probe_for_successor(fo, v, v->since_ms + (all_talk ? RECHECK_GAP_MS : 0), now_ms);
        const bool resumes = probes_ended && confirmed && !socket_is_opening;

        if (resumes)
                failover_acquire(
                        fo, v, (struct failover_event){ .cause = FAILOVER_CAUSE_RESUMED }, false, now_ms);
}

/* ---- After a provisional takeover ---- */

/* Until M has passed, a provisional owner is quiet after its first announcement. A later one, or a reply, could cross
 * a partition that has just healed, and take clients from the old owner. Clients may have missed that announcement,
 * so it is repeated when the quiet time ends and when this node reaches them. */
static void step_provisional(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_lan_evidence *lan = failover_lan_evidence(fo, v->link.lan);
        const uint64_t answered_ms = failover_best_witness_ms(lan);
        /* While announcements are repeated, this node must notice at once that a partition has healed. */
        const bool is_urgent = is_within(answered_ms, FAILOVER_RECENT_MS, now_ms) ||
                is_within(v->tenure.began_ms, 2 * fo->ms.m, now_ms);
        const uint64_t interval_ms = is_urgent ? fo->ms.round : FAILOVER_RETRY_MS;
        struct failover_tenure *t = &v->tenure;
        const bool reaches_clients = failover_witness(lan, &fo->ms, now_ms) == WITNESS_FINAL;
        const bool quiet_ends =
                t->quiet_until_ms != 0 && failover_wait_until(fo, v, t->quiet_until_ms, now_ms);
        const bool announces = reaches_clients || quiet_ends;
        const bool hears_lan = t->seen || failover_replies_are_steady(&lan->any_host, &fo->ms, now_ms);

        t->may_not_receive &= !hears_lan;
        if (announces) {
                t->quiet_until_ms = 0;
                failover_announce(fo, v);
        }
        if (reaches_clients) {
                failover_report_move(fo, v);
                t->provisional = false;
                return;
        }
        failover_ask_witnesses(fo, v, interval_ms, now_ms);
        failover_wake_vip(fo, v, now_ms + MIN(interval_ms, FAILOVER_REPLY_MS));
}

/* ---- Choosing a successor ---- */

/* True if the VIP would move on from the best node as soon as the failback delay of a better one ends. */
static bool is_detour(const struct failover *fo, const struct failover_order *o)
{
        const struct failover_slot *best = o->v[0];
        const bool is_failback = o->self != SIZE_MAX && best->score == o->v[o->self]->score;

        if (fo->conf.failback_ms == FAILOVER_NO_FAILBACK)
                return false;
        for (size_t i = 1; is_failback && i < o->n; i++) {
                const bool is_better = o->v[i] < best && o->v[i]->known && o->v[i]->fitness <= best->fitness;

                if (is_better)
                        return true;
        }
        return false;
}

/* True if the peer is away, or has come back too recently to have its place in the order. */
static bool is_unsettled(const struct failover *fo, const struct failover_peer *p, uint64_t now_ms)
{
        return !failover_peer_is_member(fo, p) || !failover_peer_is_reachable(fo, p) ||
                is_within(MAX(p->returned_ms, p->status_ms), FAILOVER_RETRY_MS, now_ms);
}

/* Nodes that have failed together return together. So a node that has just returned waits for M, while one that may rank
 * higher is still missing or less fit. */
static bool awaits_better_node(
        struct failover *fo, struct failover_vip *v, const struct failover_slot *best, uint64_t now_ms)
{
        if (!is_within(best->peer->returned_ms, fo->ms.m, now_ms))
                return false;
        for (const struct failover_peer *p = fo->peers; p; p = p->hh.next) {
                const struct failover_slot *s = failover_slot_find(v, p);
                const bool may_rank_higher = p != fo->self && (!failover_is_listed(v, s) || s < best);
                const bool is_less_fit = failover_is_listed(v, s) &&
                        failover_slot_fitness(fo, v, s) > failover_slot_fitness(fo, v, best);
                const bool is_awaited = may_rank_higher && (is_less_fit || is_unsettled(fo, p, now_ms));

                if (is_awaited) {
                        failover_wake_vip(fo, v, now_ms + FAILOVER_REPLY_MS);
                        return true;
                }
        }
        return false;
}

/* True unless a comparison is pending, or shows that the VIP works only here. */
static bool serves_as_well(
        struct failover *fo, struct failover_vip *v, struct failover_peer *p, uint64_t now_ms)
{
        const enum failover_verdict verdict = failover_forwarding_compare(fo, v, p, now_ms);

        return verdict == VERDICT_PASSED || verdict == VERDICT_INCONCLUSIVE || verdict == VERDICT_LOCAL_PODS;
}

/* Rule "Failback": the VIP works where it is, so a node that merely ranks higher must serve it as well. */
static bool may_move_by_rank(
        struct failover *fo, struct failover_vip *v, const struct failover_order *o, uint64_t now_ms)
{
        /* The previous owner may have had a newer candidate list. */
        const bool list_may_be_stale = v->tenure.outranked &&
                !failover_wait_until(fo, v, v->tenure.began_ms + FAILOVER_API_DELAY_MS, now_ms);
        const bool waits = !o->v[0]->known || fo->leaving_ms != 0 || is_detour(fo, o) || list_may_be_stale;

        return !waits && !awaits_better_node(fo, v, o->v[0], now_ms) &&
                serves_as_well(fo, v, o->v[0]->peer, now_ms);
}

/* Some faults follow the load. An owner that has failed the forwarding check therefore prefers a node that has
 * not failed it too, or two nodes could pass the VIP back and forth. */
static const struct failover_slot *best_candidate(const struct failover *fo, const struct failover_vip *v,
        const struct failover_order *o, uint64_t now_ms)
{
        for (size_t i = 0; v->fitness == FITNESS_NOT_FORWARDING && i < o->n; i++) {
                const bool has_not_failed =
                        failover_slot_fitness(fo, v, o->v[i]) == failover_slot_fitness(fo, v, o->v[0]) &&
                        !failover_peer_has_failed(o->v[i]->peer, now_ms);

                if (has_not_failed)
                        return o->v[i];
        }
        return o->v[0];
}

static bool may_move_to(struct failover *fo, struct failover_vip *v, const struct failover_order *o,
        const struct failover_slot *best, uint64_t now_ms)
{
        const bool is_decided = !best->peer->uses_messages || best->peer == failover_successor(v) ||
                best->flags & OWNERSHIP_BETTER;

        if (is_decided)
                return true;
        if (failover_slot_fitness(fo, v, best) >= v->fitness)
                return may_move_by_rank(fo, v, o, now_ms);
        /* A node that is only cut off may still serve, and its Pods may be out of the other nodes' reach. */
        return v->fitness != FITNESS_CUT_OFF || serves_as_well(fo, v, best->peer, now_ms);
}

/* Returns the node that should own the VIP instead of this one, or nullptr. */
static struct failover_peer *choose_successor(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_order o = failover_get_order(fo, v);
        /* An owner that is cut off has a stale candidate list, so it believes a peer that reaches the API server. */
        const struct failover_slot *claimant =
                v->fitness >= FITNESS_CUT_OFF ? failover_find_claimant(fo, v) : nullptr;
        const bool claimant_is_fitter = claimant && claimant->fitness < v->fitness;
        const bool has_better = o.n > 0 && o.self != 0;
        const struct failover_slot *best;

        if (claimant_is_fitter)
                return claimant->peer;
        if (!has_better)
                return nullptr;
        best = best_candidate(fo, v, &o, now_ms);
        return may_move_to(fo, v, &o, best, now_ms) ? best->peer : nullptr;
}

/* Only one offer is open at a time, because two nodes could both accept. */
static bool has_other_offer(
        const struct failover *fo, const struct failover_vip *v, const struct failover_peer *to)
{
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                const bool is_open = s->offered && s->peer != to && failover_peer_is_reachable(fo, s->peer);

                if (is_open)
                        return true;
        }
        return false;
}

static bool has_live_candidate(const struct failover *fo, const struct failover_vip *v)
{
        for (size_t i = 0; i < v->n_listed; i++)
                if (failover_peer_is_member(fo, v->slots[i].peer))
                        return true;
        return false;
}

/* ---- YIELDING ---- */

static void report_delayed_handover(struct failover *fo, struct failover_vip *v)
{
        const struct failover_peer *to = failover_successor(v) ? failover_successor(v) : v->slots[0].peer;

        if (v->in.yielding.reported)
                return;
        v->in.yielding.reported = true;
        failover_emit(fo, v,
                (struct failover_event){ .type = FAILOVER_EVENT_HANDOVER_DELAYED,
                        .cause = FAILOVER_CAUSE_PEER_ELECTED,
                        .node = to->name });
}

/* A mute successor's announcement usually arrives before the first probe. Later the probes become rare. */
static void probe_mute_successor(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        if (!failover_wait_until(fo, v, MAX(v->in.yielding.probe_ms, v->since_ms + RECHECK_GAP_MS), now_ms))
                return;
        (void)failover_send_probe(fo, v, nullptr, now_ms);
        v->in.yielding.probe_ms =
                now_ms + MIN(MAX((now_ms - v->since_ms) / 4, RECHECK_GAP_MS), FAILOVER_IDLE_PING_MS);
        failover_wake_vip(fo, v, v->in.yielding.probe_ms);
}

/* This node keeps answering until the successor has the VIP, because otherwise no node might. A mute successor
 * shows that only on the LAN, where it may be out of earshot. */
static void step_yielding(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        struct failover_peer *successor = failover_successor(v);
        const bool is_mute = failover_peer_is_mute(successor);
        const bool is_overdue = failover_wait_until(fo, v, v->since_ms + FAILOVER_METALLB_MS, now_ms);
        const bool gives_up = is_overdue && is_mute;

        if (gives_up) {
                failover_stand_down(fo, v, FAILOVER_CAUSE_WITHDRAWN, successor, now_ms);
                return;
        }
        if (is_overdue)
                report_delayed_handover(fo, v);
        if (is_mute)
                probe_mute_successor(fo, v, now_ms);
}

static void yield_to(
        struct failover *fo, struct failover_vip *v, struct failover_peer *successor, uint64_t now_ms)
{
        const struct failover_peer *was = failover_successor(v);

        failover_enter(fo, v, FAILOVER_YIELDING, now_ms);
        v->in.yielding.successor = successor;
        if (successor != was) {
                failover_slot_mark(fo, v, failover_slot_find(v, was));
                failover_slot_mark(fo, v, failover_slot_find(v, successor));
        }
        if (successor) {
                failover_slot_find(v, successor)->offered = successor->uses_messages;
                failover_watch(fo, successor, WATCH_SECOND);
        }
        step_yielding(fo, v, now_ms);
}

/* ---- ACTIVE ---- */

static void stay_active(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        /* A mute speaker may have begun to answer without an offer. */
        const bool corrects_caches = failover_peer_is_mute(failover_successor(v));

        failover_enter(fo, v, FAILOVER_ACTIVE, now_ms);
        /* After a revert to a snapshot, only this node takes itself for the owner, so no peer may be writing to it. */
        for (size_t i = 0; i < v->n_listed; i++)
                failover_watch(fo, v->slots[i].peer, WATCH_STANDBY);
        if (corrects_caches)
                failover_announce(fo, v);
        failover_step_conflict(fo, v, now_ms);
}

void failover_step_owner(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        struct failover_peer *successor;

        if (has_lost_link_and_peers(fo, v)) {
                failover_enter(fo, v, FAILOVER_RECHECKING, now_ms);
                return;
        }
        if (v->state == FAILOVER_RECHECKING) {
                step_rechecking(fo, v, now_ms);
                return;
        }
        if (v->tenure.seen)
                failover_report_move(fo, v);
        if (v->tenure.provisional)
                step_provisional(fo, v, now_ms);
        successor = choose_successor(fo, v, now_ms);
        if (has_other_offer(fo, v, successor))
                successor = nullptr;
        if (successor)
                yield_to(fo, v, successor, now_ms);
        else if (v->fitness != FITNESS_INELIGIBLE)
                stay_active(fo, v, now_ms);
        else if (has_live_candidate(fo, v))
                yield_to(fo, v, nullptr, now_ms);
        else
                failover_stand_down(fo, v, FAILOVER_CAUSE_WITHDRAWN, nullptr, now_ms);
}
