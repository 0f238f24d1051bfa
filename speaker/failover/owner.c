/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for a VIP that this node owns: the states ACTIVE, YIELDING and RECHECKING. Pure: no I/O, clock or
 * logging. */
#include "speaker/failover/internal.h"

#define RECHECK_GAP_MS 40
#define RETRY_MS       5
#define YIELD_MS       5000 /* A handover that takes longer is reported. */
/* A mute successor's announcement usually arrives before the first probe. Later the probes become rare. */
#define YIELD_FIRST_MS UINT64_C(50)
#define YIELD_LAST_MS  UINT64_C(2000)
#define HELLO_MS       100 /* Time for an unknown host to identify itself as a speaker. */
#define REPLY_MS       300
#define DEFEND_MS      10000 /* RFC 5227 section 1.1: DEFEND_INTERVAL */

static void announce(struct failover *d, const struct failover_vip *v)
{
        d->conf.announce(d->conf.ctx, failover_index(d, v));
}

/* Gives the VIP up to a host that answers for it without stating so. The rules for first use follow. */
static void back_off(struct failover *d, struct failover_vip *v, struct failover_peer *by, uint64_t now_ms)
{
        struct failover_slot *s = by ? failover_slot_get(d, v, by) : NULL;
        uint8_t mac[6];

        memcpy(mac, v->mac, 6);
        if (s) {
                s->known = false;
                memcpy(s->mac, mac, 6);
        }
        failover_stand_down(d, v,
                v->foreign || (!by && !failover_has_mute_peers(d, now_ms)) ? FAILOVER_CAUSE_FOREIGN_HOST
                                                                           : FAILOVER_CAUSE_PEER_CONFLICT,
                s ? by : NULL, now_ms);
        if (by && by->speaks)
                return;
        failover_enter(d, v, FAILOVER_PROBING, now_ms);
        v->blocked_ms = now_ms; /* What is known about v->mac stays valid. */
        failover_first_use_on_claim(d, v, by, mac, now_ms);
}

static void on_foreign_host(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        v->foreign = true;
        if (d->conf.policy == FAILOVER_POLICY_YIELD) {
                back_off(d, v, NULL, now_ms);
                return;
        }
        if (v->defended_ms && now_ms - v->defended_ms < DEFEND_MS)
                return;
        v->defended_ms = now_ms;
        if (d->conf.policy == FAILOVER_POLICY_DEFEND)
                announce(d, v);
        failover_emit(d, v,
                (struct failover_event){
                        .type = FAILOVER_EVENT_CONFLICT, .cause = FAILOVER_CAUSE_FOREIGN_HOST });
}

/* Looks into a claim by v->mac. Messages settle a conflict with a peer, and a mute speaker may just have
 * learned of a move earlier or later than this node. So the claim counts only if it persists. Between two
 * peers that cannot exchange messages, the lower node name wins. */
static void step_conflict(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        struct failover_peer *by = failover_peer_by_mac(d, v->mac);
        bool talks = by && by->speaks && by->contact != CONTACT_LOST;
        const struct failover_slot *s = failover_slot_find(v, by);

        /* A peer's reply tells who has won, and only the winner may announce. */
        if (talks ? s && s->dirty : !failover_is_due(d, v, v->next_ms, now_ms))
                return;
        v->next_ms = 0;
        if (!by && (v->replies || !failover_has_mute_peers(d, now_ms))) {
                on_foreign_host(d, v, now_ms);
        } else if (!talks && v->probes_sent == 0) {
                (void)failover_send_probe(d, v, NULL, now_ms);
                v->probes_sent = 1;
                v->next_ms = now_ms + REPLY_MS;
                failover_wake_vip(d, v, v->next_ms);
        } else if (!talks && v->replies && (!by->speaks || strcmp(by->name, d->self->name) < 0)) {
                back_off(d, v, by, now_ms);
        } else if (!talks || now_ms - v->corrected_ms >= REPLY_MS) {
                v->corrected_ms = now_ms;
                announce(d, v); /* Clients may have cached the other MAC address. */
        }
}

void failover_owner_on_claim(struct failover *d, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        bool same = mac_equal(v->mac, mac), talks = by && by->speaks;

        /* The network answers for this MAC address whether or not the peer is alive, so only the peer can tell. */
        if (talks && by->proxied > PROXIED_MIN && by->contact == CONTACT_LOST) {
                by->urgent = true;
                return;
        }
        if (v->state == FAILOVER_ACTIVE && v->next_ms) {
                v->replies |= same && v->probes_sent > 0;
                v->next_ms = v->replies ? now_ms : v->next_ms;
                return;
        }
        if (talks) {
                failover_slot_mark(d, v, failover_slot_get(d, v, by));
                by->urgent = true;
        }
        if (v->state == FAILOVER_YIELDING) {
                if (!talks && v->successor && !v->successor->speaks && !(same && v->foreign))
                        failover_stand_down(d, v, FAILOVER_CAUSE_PEER_ELECTED, v->successor, now_ms);
                return;
        }
        v->foreign &= same;
        memcpy(v->mac, mac, 6);
        if (v->state == FAILOVER_RECHECKING) {
                if (!v->foreign && !(talks && by->contact != CONTACT_LOST))
                        back_off(d, v, by, now_ms);
                return;
        }
        if (v->foreign && !by) {
                on_foreign_host(d, v, now_ms);
                return;
        }
        if (!by)
                failover_send_hello(d, v, now_ms);
        v->probes_sent = 0;
        v->replies = 0;
        v->next_ms = now_ms +
                (talks                                                     ? T_MS(d)
                                : by || failover_has_mute_peers(d, now_ms) ? SKEW_MS
                                                                           : HELLO_MS);
}

/* The candidates' statements show whether another node has taken over. If some are missing, so must the LAN. */
static void step_rechecking(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        bool all_talk = v->n_slots > 1 && failover_desired(d, v)->candidates;

        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++)
                all_talk &= s->peer == d->self ||
                        (s->peer->speaks && s->peer->contact == CONTACT_OK && s->epoch <= v->epoch);
        if (!(all_talk && failover_is_confirmed(d, v)) && v->link.lan != 0) {
                if (!failover_is_due(d, v,
                            v->next_ms ? v->next_ms : v->since_ms + (all_talk ? RECHECK_GAP_MS : 0), now_ms))
                        return;
                if (v->probes_sent < FAILOVER_CONFLICT_PROBES) {
                        bool sent = failover_send_probe(d, v, NULL, now_ms);

                        v->probes_sent += !sent               ? 0
                                : d->tokens < PROBE_BURST / 2 ? FAILOVER_CONFLICT_PROBES
                                                              : 1;
                        v->next_ms = now_ms + (sent ? RECHECK_GAP_MS : RETRY_MS);
                        failover_wake_vip(d, v, v->next_ms);
                        return;
                }
        }
        /* Wait for a socket that is opening. Without any link, go on and hand the VIP over. */
        if (failover_is_confirmed(d, v) && (v->link.lan != 0 || v->link.fitness == FITNESS_NO_LINK))
                failover_acquire(
                        d, v, (struct failover_event){ .cause = FAILOVER_CAUSE_RESUMED }, false, now_ms);
}

/* True if the VIP would move on from @best as soon as the failback delay of a better node ends. */
static bool is_detour(const struct failover *d, const struct failover_order *o)
{
        const struct failover_slot *best = o->v[0];

        if (d->conf.failback_ms == FAILOVER_NO_FAILBACK || o->self == SIZE_MAX ||
                best->score != o->v[o->self]->score)
                return false;
        for (size_t i = 1; i < o->n; i++)
                if (o->v[i] < best && o->v[i]->known && o->v[i]->fitness <= best->fitness)
                        return true;
        return false;
}

/* Returns the node that should own the VIP instead of this one, or NULL. A node that merely ranks higher must
 * first pass the forwarding check, because the VIP works where it is. */
static struct failover_peer *choose_successor(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_order o = failover_get_order(d, v);
        enum failover_verdict verdict;
        struct failover_peer *best;

        if (o.n == 0 || o.self == 0)
                return NULL;
        best = o.v[0]->peer;
        if (!best->speaks || failover_slot_fitness(d, v, o.v[0]) < v->fitness || best == v->successor)
                return best;
        if (!o.v[0]->known || d->leaving || is_detour(d, &o) ||
                (v->waiting_ms && !failover_is_due(d, v, v->waiting_ms + SKEW_MS, now_ms)))
                return NULL;
        verdict = failover_forwarding_check(d, v, best, true, now_ms);
        return verdict == VERDICT_PASSED || verdict == VERDICT_INCONCLUSIVE ? best : NULL;
}

/* This node keeps answering until the successor has the VIP, because otherwise no node might. A mute successor
 * shows that only on the LAN, where it may be out of earshot. */
static void step_yielding(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        bool mute = v->successor && !v->successor->speaks;
        uint64_t age = now_ms - v->since_ms;

        if (failover_is_due(d, v, v->since_ms + YIELD_MS, now_ms)) {
                if (mute && (failover_peer_is_legacy(v->successor) || v->fitness == FITNESS_INELIGIBLE)) {
                        failover_stand_down(d, v, FAILOVER_CAUSE_WITHDRAWN, v->successor, now_ms);
                        return;
                }
                if (!v->reported)
                        failover_emit(d, v,
                                (struct failover_event){ .type = FAILOVER_EVENT_HANDOVER_DELAYED,
                                        .cause = FAILOVER_CAUSE_PEER_ELECTED,
                                        .node = (v->successor ? v->successor : v->slots[0].peer)->name });
                v->reported = true;
        }
        if (!mute || !failover_is_due(d, v, MAX(v->next_ms, v->since_ms + YIELD_FIRST_MS), now_ms))
                return;
        (void)failover_send_probe(d, v, NULL, now_ms);
        v->next_ms = now_ms + MIN(MAX(age / 4, YIELD_FIRST_MS), YIELD_LAST_MS);
        failover_wake_vip(d, v, v->next_ms);
}

void failover_step_owner(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        struct failover_peer *was = v->successor, *successor;
        bool any_alive = false;

        if (v->state == FAILOVER_RECHECKING) {
                step_rechecking(d, v, now_ms);
                return;
        }
        successor = choose_successor(d, v, now_ms);
        /* Only one offer is open at a time, because two nodes could both accept. */
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++)
                if (s->offered && s->peer != successor && failover_peer_is_reachable(d, s->peer))
                        successor = NULL;
        for (size_t i = 0; i < v->n_listed; i++)
                any_alive |= failover_peer_is_member(d, v->slots[i].peer);
        if (v->fitness == FITNESS_INELIGIBLE && !successor && !any_alive) {
                failover_stand_down(d, v, FAILOVER_CAUSE_WITHDRAWN, NULL, now_ms);
                return;
        }
        failover_enter(d, v,
                successor || v->fitness == FITNESS_INELIGIBLE ? FAILOVER_YIELDING : FAILOVER_ACTIVE, now_ms);
        v->successor = successor;
        if (successor != was) {
                failover_slot_mark(d, v, failover_slot_find(v, was));
                failover_slot_mark(d, v, failover_slot_find(v, successor));
                if (was && !was->speaks && v->state == FAILOVER_ACTIVE)
                        announce(d, v);
        }
        if (successor) {
                failover_slot_find(v, successor)->offered = successor->speaks;
                failover_watch(d, successor, WATCH_SECOND);
        }
        if (v->state == FAILOVER_YIELDING)
                step_yielding(d, v, now_ms);
        else if (v->next_ms)
                step_conflict(d, v, now_ms);
}
