/* SPDX-License-Identifier: Apache-2.0 */
/* Core of the failover state machine: ranks the candidates, changes VIP states, and runs the timers. Input
 * functions only mark work, except when they report a reply to a probe. failover_tick() makes the decisions,
 * so that all input from one loop iteration is decided together. Evaluating one VIP costs a few comparisons,
 * and all VIPs are evaluated when a peer changes or a full desired set arrives. Pure: no I/O, clock or
 * logging. failover.h defines the terms, and describes the VIP states. */
#include "speaker/failover/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static const char *const states[FAILOVER_N_STATES] = { "silent", "probing", "asking", "holding", "owning",
        "yielding", "rechecking" };
static const char *const causes[FAILOVER_N_CAUSES] = { "first", "handed", "left", "died", "freed", "resumed",
        "elected", "withdrawn", "rival", "stranger" };

const char *failover_state_name(enum failover_state s)
{
        return states[s];
}

const char *failover_cause_name(enum failover_cause c)
{
        return causes[c];
}

/* ---- ranking the candidates ---- */

/* True if the failback delay of @n applies to this VIP. The delay only keeps a node from taking VIPs that
 * other nodes own. The node may keep its own VIPs, and an unowned VIP goes to the elected node. The delay
 * does not apply if the owner is a legacy speaker, which knows no delay and stops answering as soon as it
 * sees @n join. */
static bool is_in_failback_delay(
        const struct failover *d, const struct failover_vip *p, const struct failover_peer *n)
{
        if (!p->owner || failover_peer_is_legacy(d, p->owner) || (p->owner == n && !p->owner_reset))
                return false;
        return n == d->self ? d->in_failback_delay : n->meta && n->meta->in_failback_delay;
}

static bool is_leaving(const struct failover *d, const struct failover_peer *n)
{
        return n == d->self ? d->leaving : n->meta && n->meta->leaving;
}

/* True if @n will not start answering for any VIP. */
static bool declines_new_vips(const struct failover *d, const struct failover_peer *n)
{
        return is_leaving(d, n) || (n != d->self && n->meta && n->meta->ineligible);
}

enum failover_link_rank {
        RANK_TRUSTED,
        RANK_DAMPENED,
        RANK_OFF_SUBNET,
        RANK_DAMPENED_OFF_SUBNET,
        RANK_DOWN,
        N_LINK_RANKS
}; /* Ordered from best to worst. */

/* Rates the links of the candidate at position @rank. A dampened link (one that works again but failed
 * recently) ranks above a link that is still down, because after a switch restart the links of all nodes are
 * dampened. */
static enum failover_link_rank link_rank_of(const struct failover *d, size_t vip, size_t rank)
{
        const struct desired_vip *v = &d->set->vips[vip];
        const struct candidate_list_entry *at = &v->candidates->entries[rank];
        const struct node_meta *m = d->vips[vip].candidates[rank]->meta;
        enum node_meta_reach reach = m ? node_meta_reachability(m, &v->ip, at->interfaces, at->n_interfaces)
                                       : NODE_META_REACHABLE,
                             reach_with_dampened;

        if (reach == NODE_META_REACHABLE || (reach == NODE_META_OFF_SUBNET && !d->conf.require_subnet))
                return RANK_TRUSTED;
        reach_with_dampened =
                node_meta_reachability_with_dampened(m, &v->ip, at->interfaces, at->n_interfaces);
        if (reach_with_dampened == NODE_META_UNREACHABLE)
                return RANK_DOWN;
        if (reach_with_dampened == NODE_META_REACHABLE || !d->conf.require_subnet)
                return RANK_DAMPENED;
        return reach == NODE_META_OFF_SUBNET ? RANK_OFF_SUBNET : RANK_DAMPENED_OFF_SUBNET;
}

/* Returns a score for the metallb-c candidate at position @rank. It grows most if the node declines new VIPs,
 * less for worse links, and least for a failback delay. The lowest score wins, and the order of the candidate
 * list breaks ties. */
static unsigned penalty(const struct failover *d, size_t vip, size_t rank)
{
        const struct failover_peer *n = d->vips[vip].candidates[rank];

        return 2 * (link_rank_of(d, vip, rank) + (declines_new_vips(d, n) ? N_LINK_RANKS : 0)) +
                is_in_failback_delay(d, &d->vips[vip], n);
}

/* Between two legacy speakers, and between a legacy speaker and a metallb-c speaker, only the list order
 * decides, because legacy speakers know no other rule. A legacy speaker therefore gets the VIP whenever no
 * alive metallb-c speaker that accepts VIPs precedes it, regardless of link quality. If such a speaker does
 * precede it, the legacy speaker stays silent, and the metallb-c speakers decide among themselves. */
struct failover_peer *failover_best_candidate(
        const struct failover *d, size_t vip, const struct failover_peer *without)
{
        const struct desired_vip *v = &d->set->vips[vip];
        const struct failover_vip *p = &d->vips[vip];
        struct failover_peer *best = NULL;
        unsigned least = UINT32_MAX;
        bool saw_native = false; /* An earlier candidate is a metallb-c speaker that accepts VIPs. */

        if (!v->candidates)
                return without == d->self ? NULL : d->self;
        for (size_t i = 0; i < v->candidates->n; i++) {
                struct failover_peer *n = p->candidates[i];
                unsigned against;

                if (n == without || !failover_peer_is_up(d, n))
                        continue;
                if (failover_peer_is_legacy(d, n)) {
                        if (!saw_native)
                                return n;
                        continue;
                }
                saw_native |= !declines_new_vips(d, n);
                against = penalty(d, vip, i);
                if (against < least) {
                        least = against;
                        best = n;
                }
        }
        return best;
}

struct failover_peer *failover_legacy_owner(const struct failover *d, size_t vip)
{
        struct failover_peer *h = d->vips[vip].owner,
                             *n = h && h != d->self ? h : failover_best_candidate(d, vip, d->self);

        return n && failover_peer_is_legacy(d, n) && failover_peer_is_up(d, n) ? n : NULL;
}

size_t failover_rank(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        for (size_t i = 0; i < candidate_list_count(d->set->vips[vip].candidates); i++)
                if (d->vips[vip].candidates[i] == n)
                        return i;
        return SIZE_MAX;
}

bool failover_outranks_self(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        for (size_t i = 0; i < AHEAD_MAX; i++)
                if (d->vips[vip].ahead[i] == n)
                        return true;
        return failover_rank(d, vip, n) < failover_rank(d, vip, d->self);
}

/* ---- state changes of one VIP ---- */

void failover_emit_event(struct failover *d, size_t vip, enum failover_event_type type,
        enum failover_cause why, const struct failover_peer *n, const uint8_t *mac)
{
        struct failover_event ev = {
                .type = type,
                .cause = why,
                .ip = d->set->vips[vip].ip,
                .node = n ? n->name : NULL,
                .state = d->vips[vip].state,
                .handover_ms = d->handover_ms,
        };

        if (mac)
                memcpy(ev.mac, mac, sizeof(ev.mac));
        if (type == FAILOVER_EVENT_ACQUIRED && why == FAILOVER_CAUSE_OWNER_DIED && n) {
                ev.probed_ms = (uint32_t)(d->vips[vip].since_ms - n->started_ms);
                ev.detected_ms =
                        n->missing_ms ? (uint32_t)(d->vips[vip].since_ms - n->missing_ms) : ev.probed_ms;
        }
        d->conf.event(d->conf.ctx, &ev);
}

static void enlist(struct failover *d, size_t vip, uint64_t due_ms)
{
        d->due_ms = MIN(d->due_ms, due_ms);
        if (d->vips[vip].waits)
                return;
        d->vips[vip].waits = true;
        d->waiting[d->n_waiting++] = vip;
}

void failover_vip_wait(struct failover *d, size_t vip, uint64_t until_ms)
{
        d->vips[vip].next_ms = until_ms;
        if (until_ms != NEVER) /* For NEVER, tick_waiting() removes the VIP from d->waiting. */
                enlist(d, vip, until_ms);
}

void failover_vip_mark(struct failover *d, size_t vip, uint64_t now_ms)
{
        d->vips[vip].changed = true;
        enlist(d, vip, now_ms);
}

void failover_vip_set_state(struct failover *d, size_t vip, enum failover_state s, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        bool was = failover_state_answers(p->state);

        d->blocked_changed |= (p->state == FAILOVER_BLOCKED) != (s == FAILOVER_BLOCKED);
        p->state = s;
        p->since_ms = now_ms;
        failover_vip_wait(d, vip,
                s == FAILOVER_BACKUP || s == FAILOVER_ACTIVE || s == FAILOVER_CHECKING_OWNER ? NEVER
                                                                                             : now_ms);
        p->probes_sent = 0;
        if (was != failover_state_answers(s))
                d->conf.set_answering(d->conf.ctx, vip, !was);
}

void failover_vip_set_owner(struct failover_vip *p, struct failover_peer *n)
{
        if (p->owner != n)
                p->owner_reset = p->owner_answers = false;
        p->owner = n;
}

void failover_vip_acquire(struct failover *d, size_t vip, enum failover_cause why, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        struct failover_peer *from = p->owner == d->self ? NULL : p->owner;

        failover_vip_set_state(d, vip, FAILOVER_ACTIVE, now_ms);
        p->peer_defended_ms = 0;
        failover_emit_event(d, vip, FAILOVER_EVENT_ACQUIRED, why, from, NULL);
        failover_vip_set_owner(p, d->self);
}

void failover_vip_lose(
        struct failover *d, size_t vip, enum failover_cause why, struct failover_peer *to, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        bool answered = failover_state_answers(p->state) || p->state == FAILOVER_RECHECKING;
        bool was_blocked = p->state == FAILOVER_BLOCKED && p->reported;
        struct failover_peer *first;

        failover_vip_set_state(d, vip, FAILOVER_BACKUP, now_ms);
        failover_vip_set_owner(p, to);
        first = failover_best_candidate(d, vip, NULL);
        /* If neither @to nor this node is the best candidate, a third node will take the VIP over from @to,
         * so evaluate the VIPs again. */
        d->dirty |= to && to != first && first != d->self;
        if (answered || was_blocked)
                failover_emit_event(
                        d, vip, answered ? FAILOVER_EVENT_LOST : FAILOVER_EVENT_REASSIGNED, why, to, NULL);
}

/* True if no link on which @n may announce the VIP has a carrier, so that no host hears its frames. */
static bool has_no_usable_link(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        size_t rank = failover_rank(d, vip, n);

        return rank != SIZE_MAX && link_rank_of(d, vip, rank) == RANK_DOWN;
}

/* Handles a VIP for which another node, or no node, is elected. */
static void give_up(struct failover *d, size_t vip, struct failover_peer *to, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        /* The new owner may have taken the VIP before this node learned of the election. It will then not
         * announce again, and is heard only if it replies to a probe. */
        bool recently_defended =
                p->peer_defended_ms != 0 && now_ms - p->peer_defended_ms < d->conf.handover_ms;

        if (p->state == FAILOVER_YIELDING)
                return;
        if (p->state == FAILOVER_ACTIVE && to && !has_no_usable_link(d, vip, d->self)) {
                failover_vip_set_state(d, vip, FAILOVER_YIELDING, now_ms);
                p->reported = p->may_reply_to_successor = false;
                failover_vip_wait(d, vip, now_ms + (recently_defended ? 0 : YIELD_FIRST_MS));
        } else if (p->state != FAILOVER_BACKUP) {
                failover_vip_lose(
                        d, vip, to ? FAILOVER_CAUSE_PEER_ELECTED : FAILOVER_CAUSE_WITHDRAWN, to, now_ms);
        } else if (to && !(p->owner_answers && !p->owner->down && !failover_peer_is_up(d, p->owner))) {
                failover_vip_set_owner(p, to);
        }
}

/* Handles a VIP for which this node is elected but does not answer yet. If the owner has left, this node
 * probes first, because memberlist's leave message may be a replay. A metallb-c speaker that has left keeps
 * answering, but not to its successor (see failover_should_reply()), so the probe goes unanswered while
 * clients are still served. A legacy speaker answers every host until its process exits. */
static void begin_takeover(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        struct failover_peer *h = p->owner;

        if (!h || h == d->self) {
                if (d->conf.probes > 0 || d->set->vips[vip].probe_first || failover_legacy_owner(d, vip))
                        failover_vip_set_state(d, vip, FAILOVER_PROBING, now_ms);
                else
                        failover_vip_acquire(d, vip, FAILOVER_CAUSE_FIRST_USE, now_ms);
        } else if (h->down) {
                failover_vip_acquire(d, vip,
                        h->status == FAILOVER_PEER_LEFT ? FAILOVER_CAUSE_OWNER_LEFT
                                                        : FAILOVER_CAUSE_OWNER_DIED,
                        now_ms);
        } else if (failover_peer_is_up(d, h)) {
                if (failover_peer_is_legacy(d, h))
                        failover_vip_set_state(d, vip, FAILOVER_PROBING, now_ms);
                else
                        failover_vip_acquire(d, vip, FAILOVER_CAUSE_HANDOVER, now_ms);
        } else {
                failover_vip_set_state(d, vip, FAILOVER_CHECKING_OWNER, now_ms);
        }
}

/* True if the alive peer @n has advertised that it cannot keep the VIP. The peer is then waiting for this
 * node to take over, or has already stopped answering. */
static bool gives_away(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        if (d->set->vips[vip].probe_first) /* The desired set is outdated: the next owner is unknown. */
                return false;
        return d->vips[vip].owner_reset || is_leaving(d, n) || has_no_usable_link(d, vip, n);
}

static void take(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        if ((p->state == FAILOVER_PROBING || p->state == FAILOVER_BLOCKED) && d->conf.probes == 0 &&
                !d->set->vips[vip].probe_first && !failover_legacy_owner(d, vip))
                /* Conflict probes are disabled, and the control loop has decided that the VIP belongs to this
                 * node (probe_first is not set), so probing is no longer required. */
                failover_vip_acquire(d, vip, FAILOVER_CAUSE_FIRST_USE, now_ms);
        switch (p->state) {
        case FAILOVER_BACKUP: begin_takeover(d, vip, now_ms); break;
        case FAILOVER_YIELDING: /* This node never stopped answering. */
                failover_vip_set_state(d, vip, FAILOVER_ACTIVE, now_ms);
                d->conf.announce(d->conf.ctx, vip);
                break;
        case FAILOVER_CHECKING_OWNER: /* Keep checking, unless the owner has returned or was declared down. */
                if (p->owner->down || failover_peer_is_up(d, p->owner))
                        begin_takeover(d, vip, now_ms);
                break;
        case FAILOVER_BLOCKED:
                if (!p->foreign && p->owner && p->owner != d->self &&
                        (!failover_peer_is_up(d, p->owner) || gives_away(d, vip, p->owner))) {
                        failover_vip_set_state(d, vip, FAILOVER_BACKUP, now_ms);
                        begin_takeover(d, vip, now_ms);
                }
                break;
        case FAILOVER_PROBING:
        case FAILOVER_ACTIVE:
        case FAILOVER_RECHECKING:
        case FAILOVER_N_STATES: break;
        }
}

void failover_vip_evaluate(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_peer *first = failover_best_candidate(d, vip, NULL);

        d->vips[vip].changed = false;
        d->fast_ping_changed = true;
        if (first != d->self) {
                give_up(d, vip, first, now_ms);
                if (first && !first->fast_pinged)
                        first->fast_pinged =
                                d->conf.use_memberlist && failover_best_candidate(d, vip, first) == d->self;
                return;
        }
        take(d, vip, now_ms);
        failover_vip_fast_ping_blocker(d, vip);
        /* Keep pinging the peers from which this node took over, so that their return is noticed at once. */
        for (size_t i = 0; i < candidate_list_count(d->set->vips[vip].candidates) && d->conf.use_memberlist;
                i++) {
                struct failover_peer *n = d->vips[vip].candidates[i];

                if (n == d->self)
                        break;
                n->fast_pinged |= n->down || n->status == FAILOVER_PEER_DEAD;
        }
        for (size_t i = 0; i < AHEAD_MAX && d->conf.use_memberlist; i++)
                if (d->vips[vip].ahead[i])
                        d->vips[vip].ahead[i]->fast_pinged |=
                                d->vips[vip].ahead[i]->status == FAILOVER_PEER_DEAD;
}

static void consider_all(struct failover *d, uint64_t now_ms)
{
        d->dirty = false;
        d->fast_ping_changed = true;
        for (struct failover_peer *n = d->peers; n; n = n->hh.next)
                /* Keep pinging a peer that this node declared down while memberlist considers it alive: only
                 * an answered ping shows that the peer is back. */
                n->fast_pinged = n->down && n->status == FAILOVER_PEER_ALIVE;
        for (size_t i = 0; i < d->set->n; i++)
                failover_vip_evaluate(d, i, now_ms);
}

/* ---- inputs ---- */

static const struct desired empty_set;

int failover_new(struct failover **ret, const struct failover_conf *conf, uint64_t now_ms)
{
        CLEANUP(failover_freep) struct failover *d = calloc(1, sizeof(*d));

        if (!d)
                return -ENOMEM;
        d->conf = *conf;
        d->set = &empty_set;
        d->due_ms = NEVER;
        d->handover_ms = UINT32_MAX;
        d->tokens_ms = now_ms;
        d->tokens = FAILOVER_PROBE_BURST;
        d->self = failover_peer_get(d, conf->node);
        if (!d->self)
                return -ENOMEM;
        d->conf.node = d->self->name;
        *ret = TAKE(d);
        return 0;
}

struct failover *failover_free(struct failover *d)
{
        struct failover_peer *n, *next;

        if (!d)
                return NULL;
        HASH_ITER (hh, d->peers, n, next)
                failover_peer_free(d, n);
        free(d->vips);
        free(d->waiting);
        free(d);
        return NULL;
}

/* Called when @n starts its failback delay. The node has restarted or stalled, and no longer knows which VIPs
 * it owned. */
static void mark_owner_reset(struct failover *d, const struct failover_peer *n)
{
        for (size_t i = 0; i < d->set->n; i++)
                d->vips[i].owner_reset |= d->vips[i].owner == n;
}

int failover_update_peer(struct failover *d, const char *name, enum failover_peer_status status,
        struct node_meta *meta, uint64_t now_ms)
{
        struct failover_peer *n = failover_peer_get(d, name);

        if (!n) {
                free(meta);
                return -ENOMEM;
        }
        if (meta) {
                bool was = n->meta && n->meta->in_failback_delay;

                failover_peer_set_meta(d, n, meta);
                if (meta->in_failback_delay && !was)
                        mark_owner_reset(d, n);
        }
        if (n == d->self)
                return 0;
        if (status == FAILOVER_PEER_ALIVE && n->status != FAILOVER_PEER_ALIVE) {
                n->down = false;
                n->missed = 0;
                n->missing_ms = 0;
                failover_liveness_end(d, n);
                n->joined_ms = now_ms;
                if (n->status != FAILOVER_PEER_UNKNOWN)
                        failover_announce_to(d, n);
        }
        if (n->status != status)
                n->died_ms = now_ms; /* Meaningful only if the peer died or left. */
        n->status = status;
        failover_peer_update_macs_unknown(d, n);
        d->dirty = true;
        d->due_ms = now_ms;
        return 0;
}

void failover_on_ping_missed(struct failover *d, const char *name, unsigned in_a_row, uint64_t now_ms)
{
        struct failover_peer *n = failover_peer_find(d, name);

        if (!n || n == d->self)
                return;
        if (n->missed == 0) {
                n->missing_ms = now_ms;
                failover_on_blocker_ping_missed(d, n, now_ms);
        }
        n->missed = MAX(in_a_row, 1u);
        n->missed_ms = now_ms;
        d->due_ms = now_ms;
}

void failover_on_ping_answered(struct failover *d, const char *name, uint64_t now_ms)
{
        struct failover_peer *n = failover_peer_find(d, name);

        if (!n)
                return;
        n->missed = 0;
        n->missing_ms = 0;
        if (n->status == FAILOVER_PEER_ALIVE)
                failover_liveness_end(d, n);
        if (n->down) {
                n->down = false;
                d->dirty = true;
                failover_announce_to(d, n);
        }
        d->due_ms = now_ms;
}

void failover_set_local_meta(struct failover *d, struct node_meta *meta, uint64_t now_ms)
{
        failover_peer_set_meta(d, d->self, meta);
        d->dirty = true;
        d->due_ms = now_ms;
}

void failover_start_failback_delay(struct failover *d, uint64_t now_ms)
{
        if (d->conf.failback_ms == 0 || !d->conf.use_memberlist)
                return;
        if (!d->in_failback_delay) {
                bool starts = d->set == &empty_set,
                     again = d->last_flap_ms != 0 && now_ms - d->last_flap_ms < FAILBACK_RESET_MS;

                d->failback_delay_ms = again
                        ? MIN(d->failback_delay_ms * 2, MAX(d->conf.failback_ms, FAILBACK_MAX_MS))
                        : starts ? MAX(d->conf.initial_failback_ms, d->conf.failback_ms)
                                 : d->conf.failback_ms;
                /* The speaker's first start does not count as a flap (a stall or restart that lengthens the
                 * next failback delay). */
                if (!starts || d->conf.initial_failback_ms > d->conf.failback_ms)
                        d->last_flap_ms = now_ms;
                mark_owner_reset(d, d->self);
        }
        d->in_failback_delay = true;
        d->failback_until_ms = now_ms + d->failback_delay_ms;
        d->dirty = true;
        d->due_ms = now_ms;
}

void failover_leave(struct failover *d, uint64_t now_ms)
{
        d->leaving = true;
        d->dirty = true;
        d->due_ms = now_ms;
}

void failover_on_stall(struct failover *d, uint64_t now_ms)
{
        /* Without memberlist, it is unknown whether another node may have taken over. */
        bool others = !d->conf.use_memberlist;

        for (struct failover_peer *n = d->peers; n; n = n->hh.next) {
                others |= n != d->self &&
                        (((n->n_candidacies || n->owns_vips) && failover_peer_is_up(d, n)) ||
                                failover_peer_may_be_alive(n, now_ms));
                n->missed = 0; /* This node was stalled, so missed pings say nothing about the peer. */
                n->missing_ms = 0;
                /* Restart any liveness check of the peer, because this node was not listening for replies. */
                failover_liveness_end(d, n);
        }
        for (size_t i = 0; i < d->set->n && others; i++)
                if (failover_state_answers(d->vips[i].state))
                        failover_vip_set_state(d, i, FAILOVER_RECHECKING, now_ms);
        d->due_ms = now_ms;
}

/* ---- timers ---- */

/* Treats a peer that has stopped missing pings as recovered. An answered ping may go unreported if the list
 * of pinged peers changed meanwhile, whereas every missed ping is reported. */
static void check_peer_recovered(struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        if ((!n->down && n->missed == 0) || n->status != FAILOVER_PEER_ALIVE)
                return;
        if (now_ms - n->missed_ms < NO_MISS_MS)
                d->due_ms = MIN(d->due_ms, n->missed_ms + NO_MISS_MS);
        else
                failover_on_ping_answered(d, n->name, now_ms);
}

/* Probes a peer that seems dead. A partitioned LAN may heal while gossip stays interrupted, and then this
 * node and the peer both own a VIP but neither sends an announcement that would reveal the conflict. The
 * probe is unicast to the peer, as during a blocked takeover. The peer's rank does not matter, because the
 * peer may not know of this node. */
static void probe_dead_peer(struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        uint64_t dead_ms = n->status == FAILOVER_PEER_DEAD ? now_ms - n->died_ms : 0;

        if ((!n->n_candidacies && !n->owns_vips && !failover_peer_may_be_alive(n, now_ms)) ||
                n->n_macs == 0 || n->phase != FAILOVER_LIVENESS_IDLE || n->status == FAILOVER_PEER_LEFT ||
                failover_peer_is_up(d, n))
                return;
        for (size_t i = 0; now_ms >= n->next_dead_probe_ms && i < d->set->n; i++) {
                size_t vip = n->dead_probe_cursor++ % d->set->n;

                if (d->vips[vip].state == FAILOVER_ACTIVE) {
                        for (size_t m = 0; m < MIN(n->n_macs, (size_t)SAMPLE_VIPS); m++)
                                (void)failover_send_probe(d, vip, n->macs[m].mac, now_ms);
                        break;
                }
        }
        if (now_ms >= n->next_dead_probe_ms)
                n->next_dead_probe_ms = now_ms +
                        MIN(MAX(dead_ms / 16, (uint64_t)DEAD_PEER_PROBE_MS),
                                (uint64_t)DEAD_PEER_PROBE_MAX_MS);
        d->due_ms = MIN(d->due_ms, n->next_dead_probe_ms);
}

/* Calls failover_vip_tick() for each VIP in d->waiting whose deadline has passed, in list order. VIPs that
 * are added to the list during this call are handled by the next call. */
static void tick_waiting(struct failover *d, uint64_t now_ms)
{
        size_t kept = 0, end = d->n_waiting;

        for (size_t i = 0; i < end; i++) {
                size_t vip = d->waiting[i];
                struct failover_vip *p = &d->vips[vip];

                if (p->next_ms <= now_ms)
                        failover_vip_tick(d, vip, now_ms);
                p->waits = p->next_ms != NEVER;
                if (!p->waits)
                        continue;
                d->waiting[kept++] = vip;
                d->due_ms = MIN(d->due_ms, p->next_ms);
        }
        for (size_t i = end; i < d->n_waiting; i++)
                d->waiting[kept++] = d->waiting[i];
        d->n_waiting = kept;
}

static void tick_all(struct failover *d, uint64_t now_ms)
{
        d->due_ms = d->in_failback_delay ? d->failback_until_ms : NEVER;
        for (struct failover_peer *n = d->peers; n; n = n->hh.next)
                check_peer_recovered(d, n, now_ms);
        for (struct failover_peer *n = d->peers; n; n = n->hh.next)
                failover_liveness_tick(d, n, now_ms);
        if (d->dirty) /* A peer was declared down, so its VIPs can be taken over. */
                consider_all(d, now_ms);
        for (struct failover_peer *n = d->peers; n && d->conf.use_memberlist; n = n->hh.next)
                probe_dead_peer(d, n, now_ms); /* Includes peers whose VIPs were just taken over. */
        tick_waiting(d, now_ms);
        for (const struct failover_peer *n = d->peers; n; n = n->hh.next)
                if (n->phase != FAILOVER_LIVENESS_IDLE)
                        d->due_ms = MIN(d->due_ms, n->next_ms);
}

void failover_tick(struct failover *d, uint64_t now_ms)
{
        if (d->in_failback_delay && now_ms >= d->failback_until_ms) {
                d->in_failback_delay = false;
                d->dirty = true;
        }
        if (now_ms < d->due_ms && !d->dirty)
                return;
        if (d->dirty)
                consider_all(d, now_ms);
        for (size_t i = 0; i < d->n_waiting; i++)
                if (d->vips[d->waiting[i]].changed)
                        failover_vip_evaluate(d, d->waiting[i], now_ms);
        tick_all(d, now_ms);
        if (d->dirty)
                d->due_ms = now_ms;
        else
                d->due_ms = MAX(d->due_ms, now_ms + 1);
}

uint64_t failover_deadline(const struct failover *d)
{
        return d->due_ms;
}

/* ---- queries ---- */

bool failover_get_flags(struct failover *d, struct failover_flags *ret)
{
        const struct failover_flags was = d->reported_flags;

        *ret = d->reported_flags = (struct failover_flags){ .in_failback_delay = d->in_failback_delay,
                /* Until its first desired set arrives, this node advertises itself as leaving. */
                .leaving = d->leaving || d->set == &empty_set,
                .ineligible = d->set->node_ineligible };
        return ret->in_failback_delay != was.in_failback_delay || ret->leaving != was.leaving ||
                ret->ineligible != was.ineligible;
}
