/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the failover state machine's ARP and NDP probes, and handles replies, announcements and timeouts.
 * Pure: no I/O, clock or logging.
 *
 * A VIP is probed individually before first use, while it is blocked, and after a stall. The liveness of an
 * owner is checked once per owner, by probing a small sample of that owner's VIPs. */
#include <string.h>

#include "speaker/failover/internal.h"

#define RETRY_MS               UINT64_C(5)
#define RETRY_MAX_MS           UINT64_C(250)
#define PAUSE_MS               300 /* for a better placed rival who asks for the same */
#define UNICAST_PROBE_GAP_MS   200
#define LATE_REPLY_MS          60 /* answers to the last broadcast question still come in */
#define BLOCKED_CHECK_MS       1000 /* a member answers for it, ... */
#define BLOCKED_FIRST_MS       250 /* ... and holds that began a moment ago often end as soon */
#define BLOCKED_APART_MS       300 /* two who hold the same for each other */
#define BLOCKED_SOON_MS        100 /* it may have been old news */
#define FOREIGN_CHECK_MS       5000
#define LEGACY_PROBES          2 /* one of MetalLB's is silent after so many questions ... */
#define LEGACY_GAP_MS          8 /* ... of which each has so long */
#define DISPUTE_MS             5000
#define YIELD_SOON_MS          100 /* between questions, for a moment ... */
#define YIELD_PROBE_MS         400 /* ... and of many less often: */
#define YIELD_EACH_MS          5
#define YIELD_PROBES_PER_REPLY 8 /* questions of ours for one answer to it, that its hold can end */
#define YIELD_MAX_MS           5000 /* for a successor that could not be heard */
#define DEFEND_MS              10000
#define DEFEND_AGAIN_MS        300
#define TIE_BREAK_MS           2000
#define FRESH_MS               850 /* after taking, others' announcements are old news: three FIGHT_AGAIN_MS */

bool failover_send_probe(struct failover *d, size_t vip, const uint8_t *mac, uint64_t now_ms)
{
        uint64_t more = (now_ms - d->tokens_ms) * FAILOVER_PROBES_PER_S / 1000;

        if (more > 0) {
                d->tokens = (unsigned)MIN(d->tokens + more, (uint64_t)FAILOVER_PROBE_BURST);
                d->tokens_ms = now_ms;
        }
        if (d->tokens == 0 || d->conf.probe(d->conf.ctx, vip, mac) == 0)
                return false;
        d->tokens--;
        return true;
}

/* When to try again what ask() did not do. The budget is full soon, and so are packet sockets open; a cable may be missing for days. */
static uint64_t retry_time(const struct failover *d, uint64_t since_ms, uint64_t now_ms)
{
        return now_ms +
                (d->tokens == 0 ? RETRY_MS : MIN(MAX((now_ms - since_ms) / 8, RETRY_MS), RETRY_MAX_MS));
}

/* ---- is an owner gone? ---- */

void failover_liveness_end(struct failover *d, struct failover_peer *n)
{
        d->blocked_changed |= n->block_reported;
        n->phase = FAILOVER_LIVENESS_IDLE;
        n->block_reported = false;
}

/* It would be heard if it announced the address. */
static bool shares_subnet(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        size_t rank = n ? failover_rank(d, vip, n) : SIZE_MAX;
        const struct candidate_list_entry *at;

        if (rank == SIZE_MAX || !n->meta || !d->self->meta)
                return false;
        at = &d->set->vips[vip].candidates->entries[rank];
        return node_meta_shares_subnet(n->meta, at->interfaces, at->n_interfaces, d->self->meta);
}

/* How well it can announce the address. NODE_META_UNREACHABLE: not at all, or it does not tell. */
static enum node_meta_reach peer_reachability(
        const struct failover *d, size_t vip, const struct failover_peer *n)
{
        const struct desired_vip *v = &d->set->vips[vip];
        size_t rank = failover_rank(d, vip, n);

        if (rank == SIZE_MAX || !n->meta || !n->meta->native || n->meta->truncated)
                return NODE_META_UNREACHABLE;
        return node_meta_reachability(n->meta, &v->ip, v->candidates->entries[rank].interfaces,
                v->candidates->entries[rank].n_interfaces);
}

/* It is on the address's LAN and we are not: from silence where we ask follows nothing. */
static bool is_far(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        return peer_reachability(d, vip, n) == NODE_META_REACHABLE &&
                peer_reachability(d, vip, d->self) == NODE_META_OFF_SUBNET && !shares_subnet(d, vip, n);
}

/* The address would be ours if @n were gone. */
static bool concerns(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        const struct failover_vip *p = &d->vips[vip];

        if (p->owner != n)
                return false;
        if (p->state == FAILOVER_CHECKING_OWNER)
                return true;
        return p->state == FAILOVER_BACKUP && n->missed > 0 && failover_best_candidate(d, vip, NULL) == n &&
                failover_best_candidate(d, vip, n) == d->self && !is_far(d, vip, n);
}

bool failover_liveness_blocks(const struct failover *d, size_t vip)
{
        const struct failover_peer *h = d->vips[vip].owner;

        return h && h->phase == FAILOVER_LIVENESS_ANSWERED && h->block_reported && concerns(d, vip, h);
}

/* Up to REPS addresses, both families among them where there are both. */
static void choose_sample_vips(const struct failover *d, struct failover_peer *n)
{
        unsigned of[2] = { 0, 0 };

        n->n_sample_vips = 0;
        for (size_t i = 0; i < d->set->n && n->n_sample_vips < SAMPLE_VIPS; i++) {
                unsigned family = d->set->vips[i].ip.family == IP_V6;

                if (of[family] < SAMPLE_VIPS / 2 && concerns(d, i, n)) {
                        of[family]++;
                        n->sample_vips[n->n_sample_vips++] = i;
                }
        }
}

static void declare_down(struct failover *d, struct failover_peer *n)
{
        failover_liveness_end(d, n);
        n->down = true;
        d->dirty = true;
}

/* One of MetalLB's has said good-bye: it answers until its process has ended, and is asked often, since that is soon. */
static bool is_ending(const struct failover *d, const struct failover_peer *n, uint64_t now_ms)
{
        return n->status == FAILOVER_PEER_LEFT && failover_peer_is_legacy(d, n) &&
                now_ms - n->died_ms < MOVE_MS;
}

static void tick_liveness_probing(struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        bool ending = is_ending(d, n, now_ms);
        unsigned n_probes = ending ? LEGACY_PROBES : FAILOVER_LIVENESS_PROBES;

        if (now_ms < n->next_ms)
                return;
        if (n->probes_sent >= n_probes &&
                (n->status != FAILOVER_PEER_ALIVE || n->missed >= FAILOVER_MISSED_PINGS)) {
                declare_down(d, n);
                return;
        }
        for (size_t i = 0; i < n->n_sample_vips; i++)
                if (!failover_send_probe(d, n->sample_vips[i], NULL, now_ms)) {
                        n->next_ms = retry_time(d, n->started_ms, now_ms);
                        return;
                }
        n->probes_sent++;
        n->next_ms = now_ms +
                (ending                                      ? LEGACY_GAP_MS
                                : n->probes_sent >= n_probes ? FAILOVER_REPLY_WAIT_MS
                                                             : FAILOVER_LIVENESS_GAP_MS);
}

/* One lost ping is no news. */
static void report_blocked(struct failover *d, struct failover_peer *n, size_t vip, uint64_t now_ms)
{
        if (n->block_reported || (n->status == FAILOVER_PEER_ALIVE && n->missed < FAILOVER_MISSED_PINGS) ||
                is_ending(d, n, now_ms))
                return;
        n->block_reported = true;
        d->blocked_changed = true;
        failover_emit_event(d, vip, FAILOVER_EVENT_BLOCKED, FAILOVER_CAUSE_OWNER_DIED, n, n->mac);
}

static void tick_liveness_answered(struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        bool ending = is_ending(d, n, now_ms);
        /* A hold that has just begun may be of a link that was back for a moment, and not of gossip that is cut. */
        uint64_t haste = n->answered_ms - n->started_ms < FAILOVER_BLOCK_TIMEOUT_MS ? 2 : 1;

        if (now_ms - n->answered_ms >=
                (ending ? LEGACY_PROBES * LEGACY_GAP_MS : FAILOVER_BLOCK_TIMEOUT_MS / haste)) {
                declare_down(d, n);
                return;
        }
        if (now_ms < n->next_ms)
                return;
        for (size_t i = 0; i < (ending ? 1 : n->n_sample_vips); i++)
                (void)failover_send_probe(d, n->sample_vips[i], n->mac, now_ms);
        report_blocked(d, n, n->sample_vips[0], now_ms);
        n->next_ms = now_ms + (ending ? LEGACY_GAP_MS : UNICAST_PROBE_GAP_MS / haste);
}

void failover_liveness_tick(struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        if (n == d->self || n->down || !d->conf.use_memberlist ||
                (n->status == FAILOVER_PEER_ALIVE && n->missed == 0))
                return;
        choose_sample_vips(d, n);
        if (n->n_sample_vips == 0) {
                failover_liveness_end(d, n);
                return;
        }
        switch (n->phase) {
        case FAILOVER_LIVENESS_IDLE:
                n->phase = FAILOVER_LIVENESS_PROBING;
                n->started_ms = n->next_ms = now_ms;
                n->probes_sent = 0;
                tick_liveness_probing(d, n, now_ms);
                break;
        case FAILOVER_LIVENESS_PROBING: tick_liveness_probing(d, n, now_ms); break;
        case FAILOVER_LIVENESS_ANSWERED: tick_liveness_answered(d, n, now_ms); break;
        }
}

void failover_liveness_rebase(struct failover *d, struct failover_peer *n)
{
        choose_sample_vips(d, n);
        if (n->n_sample_vips == 0)
                failover_liveness_end(d, n);
}

void failover_liveness_answered(
        struct failover *d, struct failover_peer *n, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        uint64_t late_reply_ms = is_ending(d, n, now_ms) ? 0 : LATE_REPLY_MS;

        if (n->phase == FAILOVER_LIVENESS_ANSWERED) {
                if (memcmp(mac, n->mac, 6) == 0 && now_ms - n->started_ms >= late_reply_ms)
                        n->answered_ms = now_ms;
                report_blocked(d, n, vip, now_ms);
                return;
        }
        n->phase = FAILOVER_LIVENESS_ANSWERED;
        n->started_ms = n->answered_ms = now_ms;
        n->next_ms = now_ms + late_reply_ms;
        memcpy(n->mac, mac, 6);
        d->due_ms = MIN(d->due_ms, n->next_ms);
        report_blocked(d, n, vip, now_ms);
}

/* ---- what one address waits for ---- */

/* One of MetalLB's answers for what is ours, and we have had no reason so far to think that it will not cease. */
static bool waits_for_legacy_owner(const struct failover *d, const struct failover_vip *p)
{
        return p->state == FAILOVER_BLOCKED && !p->reported && p->owner &&
                failover_peer_is_legacy(d, p->owner);
}

void failover_vip_block(struct failover *d, size_t vip, struct failover_peer *by, const uint8_t mac[static 6],
        bool report, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        bool member = by || failover_has_new_peer_without_macs(d, now_ms),
             reported = p->state == FAILOVER_BLOCKED && p->reported;
        uint64_t check_ms, pause;

        if (p->state == FAILOVER_RECHECKING) /* for the others it was ours until now */
                failover_vip_lose(d, vip,
                        member || !d->conf.use_memberlist ? FAILOVER_CAUSE_PEER_CONFLICT
                                                          : FAILOVER_CAUSE_FOREIGN_HOST,
                        by, now_ms);
        if (p->state != FAILOVER_BLOCKED)
                p->blocked_since_ms = now_ms;
        check_ms = MIN(MAX((now_ms - p->blocked_since_ms) / 2, (uint64_t)BLOCKED_FIRST_MS),
                (uint64_t)BLOCKED_CHECK_MS);
        d->blocked_changed |= memcmp(p->mac, mac, sizeof(p->mac)) != 0;
        memcpy(p->mac, mac, sizeof(p->mac));
        failover_vip_set_state(d, vip, FAILOVER_BLOCKED, now_ms);
        p->reported = reported || report;
        d->blocked_changed |= p->foreign != (!member && p->reported);
        p->foreign = !member && p->reported;
        failover_vip_set_owner(p, by);
        failover_vip_fast_ping_blocker(d, vip);
        p->owner_reset = false; /* whatever it has said before: it has it now */
        pause = !report ? BLOCKED_SOON_MS : member || !d->conf.use_memberlist ? check_ms : FOREIGN_CHECK_MS;
        if (waits_for_legacy_owner(d, p))
                pause = MAX((now_ms - p->blocked_since_ms) / 16, (uint64_t)LEGACY_GAP_MS);
        if (by && reported && failover_peer_is_up(d, by) && now_ms - by->disputed_ms >= DISPUTE_MS) {
                by->disputed_ms = now_ms;
                d->disputed = by;
        }
        /* Both may hold: not both again at the same moment. One of MetalLB's never does. */
        if (by && !failover_peer_is_legacy(d, by) && strcmp(by->name, d->self->name) < 0)
                pause += BLOCKED_APART_MS;
        failover_vip_wait(d, vip, now_ms + pause);
        if (report && !reported)
                failover_emit_event(d, vip, member ? FAILOVER_EVENT_BLOCKED : FAILOVER_EVENT_CONFLICT,
                        member ? FAILOVER_CAUSE_PEER_CONFLICT : FAILOVER_CAUSE_FOREIGN_HOST, by, mac);
}

void failover_vip_fast_ping_blocker(struct failover *d, size_t vip)
{
        struct failover_peer *h = d->vips[vip].owner;

        if (d->vips[vip].state != FAILOVER_BLOCKED || !h || h->fast_pinged || !d->conf.use_memberlist)
                return;
        h->fast_pinged = d->fast_ping_changed = true;
}

void failover_on_blocker_ping_missed(struct failover *d, const struct failover_peer *n, uint64_t now_ms)
{
        for (size_t i = 0; i < d->n_waiting; i++) {
                const struct failover_vip *p = &d->vips[d->waiting[i]];

                if (p->state == FAILOVER_BLOCKED && p->owner == n && p->probes_sent == 0)
                        failover_vip_wait(d, d->waiting[i], now_ms);
        }
}

void failover_on_peer_macs_learned(struct failover *d, struct failover_peer *n)
{
        for (size_t i = 0; i < d->set->n; i++) {
                struct failover_vip *p = &d->vips[i];

                if (p->state != FAILOVER_BLOCKED || !p->foreign || failover_peer_by_mac(d, p->mac) != n)
                        continue;
                p->foreign = p->reported = false;
                d->blocked_changed = true;
                failover_vip_set_owner(p, n);
                failover_vip_wait(d, i, 0); /* it may be waiting for our question: see yielding() */
        }
}

/* Asks @times, @gap apart, and says whether all of it passed in silence. */
static bool probes_went_unanswered(
        struct failover *d, size_t vip, unsigned times, uint32_t gap, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        if (p->probes_sent >= times)
                return true;
        if (!failover_send_probe(d, vip, NULL, now_ms)) {
                failover_vip_wait(d, vip, retry_time(d, p->since_ms, now_ms));
                return false;
        }
        p->probes_sent++;
        if (d->tokens < FAILOVER_PROBE_BURST / 2 && times > 1 && p->state != FAILOVER_BLOCKED)
                p->probes_sent = times; /* many at once: one question each must do */
        failover_vip_wait(d, vip, now_ms + gap);
        return false;
}

/* Like asked_enough(), when one of MetalLB's has had the address until now. Its silence is all that tells us to begin. When very
 * many move at once, we begin without: two answers are better than none. */
static bool legacy_owner_stopped(struct failover *d, size_t vip, uint64_t now_ms)
{
        return probes_went_unanswered(d, vip, LEGACY_PROBES, LEGACY_GAP_MS, now_ms) || d->tokens == 0;
}

static void tick_probing(struct failover *d, size_t vip, uint64_t now_ms)
{
        const struct failover_peer *h = d->vips[vip].owner;
        unsigned probes = d->conf.probes > 0 ? d->conf.probes : FAILOVER_CONFLICT_PROBES;

        if (!d->set->vips[vip].probe_first && failover_legacy_owner(d, vip)
                        ? legacy_owner_stopped(d, vip, now_ms)
                        : probes_went_unanswered(d, vip, probes, d->conf.probe_gap_ms, now_ms))
                failover_vip_acquire(d, vip,
                        h && h != d->self ? FAILOVER_CAUSE_HANDOVER : FAILOVER_CAUSE_FIRST_USE, now_ms);
}

/* A rival was shown that it is ours. As long as we have only just taken it, it may need a moment. */
static void tick_defending(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        if (p->probes_sent > 0) { /* it has understood: the next time is another story */
                /* Who was doubted has not turned out a stranger. It has gone, and clients have its MAC. */
                if (failover_vip_is_doubted(p, now_ms) &&
                        (p->warned_ms == 0 || now_ms - p->warned_ms >= 2 * DEFEND_MS))
                        d->conf.announce(d->conf.ctx, vip);
                p->probes_sent = 0;
                p->peer_defended_ms = 0;
                failover_vip_wait(d, vip, NEVER);
                return;
        }
        (void)failover_send_probe(d, vip, NULL, now_ms);
        p->probes_sent = now_ms - p->since_ms >= FRESH_MS;
        failover_vip_wait(d, vip, now_ms + (p->probes_sent ? DEFEND_AGAIN_MS : FRESH_MS));
}

/* Nobody has been heard who took it: the new owner may have had it all the time (the LAN was in two), may be slow, or may
 * believe that it is ours, since the API tells each node at another moment, and one of them nothing for as long as it is
 * gone. Silence would help nobody. */
static void tick_yielding(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        uint64_t age = now_ms - p->since_ms;
        struct failover_peer *first = failover_best_candidate(d, vip, NULL);

        if (age >= (d->leaving ? d->conf.handover_ms : YIELD_MAX_MS)) {
                if (d->leaving || !shares_subnet(d, vip, first)) {
                        failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_ELECTED, first, now_ms);
                        return;
                }
                if (!p->reported)
                        failover_emit_event(d, vip, FAILOVER_EVENT_HANDOVER_DELAYED,
                                FAILOVER_CAUSE_PEER_ELECTED, first, NULL);
                p->reported = true;
                p->may_reply_to_successor |= p->probes_sent++ % YIELD_PROBES_PER_REPLY == 0;
        }
        (void)failover_send_probe(d, vip, NULL, now_ms);
        failover_vip_wait(d, vip,
                now_ms +
                        (age < d->conf.handover_ms
                                        ? YIELD_SOON_MS
                                        : MAX((uint64_t)YIELD_PROBE_MS, YIELD_EACH_MS * d->n_waiting)));
}

void failover_vip_tick(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        switch (p->state) {
        case FAILOVER_PROBING: tick_probing(d, vip, now_ms); break;
        case FAILOVER_BLOCKED:
                if (waits_for_legacy_owner(d, p)) {
                        if (legacy_owner_stopped(d, vip, now_ms))
                                failover_vip_acquire(d, vip, FAILOVER_CAUSE_HANDOVER, now_ms);
                } else if (probes_went_unanswered(
                                   d, vip, FAILOVER_LIVENESS_PROBES, FAILOVER_PROBE_GAP_MS, now_ms))
                        failover_vip_acquire(d, vip, FAILOVER_CAUSE_UNBLOCKED, now_ms);
                break;
        case FAILOVER_RECHECKING:
                if (probes_went_unanswered(
                            d, vip, FAILOVER_CONFLICT_PROBES, FAILOVER_REPLY_WAIT_MS, now_ms)) {
                        failover_vip_set_state(d, vip, FAILOVER_ACTIVE, now_ms);
                        failover_emit_event(
                                d, vip, FAILOVER_EVENT_ACQUIRED, FAILOVER_CAUSE_RESUMED, NULL, NULL);
                        failover_vip_evaluate(d, vip, now_ms);
                }
                break;
        case FAILOVER_YIELDING: tick_yielding(d, vip, now_ms); break;
        case FAILOVER_ACTIVE: tick_defending(d, vip, now_ms); break;
        case FAILOVER_BACKUP:
        case FAILOVER_CHECKING_OWNER:
        case FAILOVER_N_STATES: failover_vip_wait(d, vip, NEVER); break;
        }
}

/* ---- what is heard ---- */

/* It may have announced our addresses, or have answered for them, while it was away. Both sides learn of that now, and
 * whoever goes on owning an address announces it last. */
void failover_announce_to(struct failover *d, const struct failover_peer *n)
{
        for (size_t i = 0; i < d->set->n; i++)
                if (d->vips[i].state == FAILOVER_ACTIVE &&
                        (failover_rank(d, i, n) != SIZE_MAX || !n->n_candidacies))
                        d->conf.announce(d->conf.ctx, i);
}

/* A stranger claims what we announce. */
static void on_foreign_conflict(struct failover *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        if (d->conf.policy == FAILOVER_POLICY_YIELD) {
                failover_vip_lose(d, vip, FAILOVER_CAUSE_FOREIGN_HOST, NULL, now_ms);
                failover_vip_block(d, vip, NULL, mac, true, now_ms);
                return;
        }
        memcpy(p->foreign_mac, mac, sizeof(p->foreign_mac));
        if (d->conf.policy == FAILOVER_POLICY_DEFEND &&
                (p->foreign_defended_ms == 0 || now_ms - p->foreign_defended_ms >= DEFEND_MS)) {
                p->foreign_defended_ms = now_ms;
                d->conf.announce(d->conf.ctx, vip);
        }
        if (p->warned_ms == 0 || now_ms - p->warned_ms >= DEFEND_MS) {
                p->warned_ms = now_ms;
                failover_emit_event(d, vip, FAILOVER_EVENT_CONFLICT, FAILOVER_CAUSE_FOREIGN_HOST, NULL, mac);
        }
}

/* The ends of lines are not kept: of two that do not know which of them is before the other, one must know it all the same.
 * Not for long: we may be a stranger to it. */
static bool wins_tie_break(
        const struct failover *d, size_t vip, const struct failover_peer *by, uint64_t now_ms)
{
        return by && now_ms - by->announced_to_ms < TIE_BREAK_MS && failover_rank(d, vip, by) == SIZE_MAX &&
                strcmp(d->self->name, by->name) < 0;
}

/* It hears what is ours at once, not address by address as it announces them. */
static void meet(struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        if (failover_peer_is_up(d, n) || (n->announced_to_ms != 0 && now_ms - n->announced_to_ms < DEFEND_MS))
                return;
        n->announced_to_ms = now_ms;
        failover_announce_to(d, n);
}

/* A member (@by NULL: one of MetalLB's, we do not know which) announces what we own. */
static void on_peer_conflict(struct failover *d, size_t vip, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        bool better = by && failover_outranks_self(d, vip, by);

        if (better && !failover_peer_is_up(d, by)) { /* the ring takes it for dead, and the LAN does not */
                by->down = false;
                d->dirty = true;
                failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_ELECTED, by, now_ms);
                failover_announce_to(d, by);
        } else if (better) { /* most likely it has its reasons, and we shall hear of them in a moment */
                failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_ELECTED, by, now_ms);
                if (failover_best_candidate(d, vip, NULL) == d->self)
                        failover_vip_block(d, vip, by, mac, false, now_ms);
        } else if (p->peer_defended_ms == 0 || now_ms - p->peer_defended_ms >= DEFEND_MS ||
                (now_ms - p->peer_defended_ms >= DEFEND_AGAIN_MS &&
                        (now_ms - p->since_ms < FRESH_MS || wins_tie_break(d, vip, by, now_ms)))) {
                p->peer_defended_ms = now_ms;
                p->probes_sent = 0;
                failover_vip_wait(d, vip, now_ms + DEFEND_AGAIN_MS); /* then ask whether it has understood */
                d->conf.announce(d->conf.ctx, vip);
                if (by)
                        meet(d, by, now_ms);
        } else if (now_ms - p->peer_defended_ms >= DEFEND_AGAIN_MS && now_ms - p->since_ms >= FRESH_MS) {
                failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_CONFLICT, by, now_ms);
                failover_vip_block(d, vip, by, mac, true, now_ms);
        }
}

/* One of MetalLB's may have heard before us that it has moved, or not yet. If it is ours all the same when everybody has heard, the
 * LAN is asked. */
static void doubt(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        if (failover_vip_is_doubted(p, now_ms))
                return;
        p->doubted_ms = now_ms;
        p->probes_sent = 0;
        failover_vip_wait(d, vip, now_ms + MOVE_MS);
}

/* The API and the ring tell one node later than another that an address has moved. */
static bool is_new(const struct failover_vip *p, uint64_t now_ms)
{
        return p->state != FAILOVER_BLOCKED || now_ms - p->blocked_since_ms < MOVE_MS;
}

/* A MAC that nobody has told may be a member's: in a moment we know. Without a ring it may be of any node that has the address,
 * and does not know yet that it is ours. */
static bool may_explain(const struct failover *d, const struct failover_vip *p, uint64_t now_ms)
{
        return failover_has_new_peer_without_macs(d, now_ms) ||
                (!d->conf.use_memberlist && is_new(p, now_ms));
}

/* We asked, before using it for the first time or after a stall, and somebody has it. */
static void found_taken(struct failover *d, size_t vip, struct failover_peer *by, const uint8_t mac[static 6],
        uint64_t now_ms)
{
        const struct failover_vip *p = &d->vips[vip];
        bool stalled = p->state == FAILOVER_RECHECKING, new = is_new(p, now_ms);
        struct failover_peer *legacy = by ? by
                : new                     ? failover_legacy_owner(d, vip)
                                          : NULL; /* not all of its MACs are known */

        if (stalled && !by && memcmp(p->foreign_mac, mac, sizeof(p->foreign_mac)) == 0 &&
                !failover_has_new_peer_without_macs(d, now_ms))
                return; /* it was ours all the same before; one that we have not met may be a new node */
        if (d->set->vips[vip].probe_first) { /* what we know is old: whoever has it knows better */
                failover_vip_block(d, vip, by, mac, true, now_ms);
                return;
        }
        if (legacy && failover_peer_is_legacy(d, legacy) && failover_peer_is_up(d, legacy)) {
                failover_vip_block(d, vip, legacy, mac, !new, now_ms);
                if (stalled)
                        failover_start_failback_delay(d, now_ms);
                return;
        }
        if (!by) {
                if (may_explain(d, p, now_ms)) {
                        failover_vip_block(d, vip, NULL, mac, false, now_ms);
                        return;
                }
                if (d->conf.policy == FAILOVER_POLICY_WARN) {
                        failover_vip_acquire(d, vip, FAILOVER_CAUSE_FIRST_USE, now_ms);
                        failover_emit_event(
                                d, vip, FAILOVER_EVENT_CONFLICT, FAILOVER_CAUSE_FOREIGN_HOST, NULL, mac);
                } else {
                        failover_vip_block(d, vip, NULL, mac, true, now_ms);
                }
                return;
        }
        failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_CONFLICT, by, now_ms);
        if (stalled)
                failover_start_failback_delay(d, now_ms);
        /* It hands over; or it is the better one; or the ring takes it for dead, and the LAN does not. */
        failover_vip_evaluate(d, vip, now_ms);
}

/* Whoever it is: the owner that we think gone, another member that was quicker, or a stranger. */
static void on_claim_while_backup(struct failover *d, size_t vip, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        struct failover_peer *h = p->owner;
        bool known = h && h->meta && h->meta->native;

        if (h && h != d->self && h->phase != FAILOVER_LIVENESS_IDLE && (by == h || (!by && !known))) {
                failover_liveness_answered(d, h, vip, mac, now_ms);
                return;
        }
        if (by && by == h && failover_peer_is_up(d, h))
                return; /* it has come back just now, and gives it away */
        if (by &&
                !failover_peer_is_up(
                        d, by)) { /* the ring has not told yet that it is there, or takes it for dead */
                failover_vip_set_owner(p, by);
                p->owner_answers = true;
                d->dirty = true;
        } else if (p->state == FAILOVER_CHECKING_OWNER) {
                failover_vip_block(d, vip, by, mac, true, now_ms);
        }
}

/* Whoever has just started takes the first in line for the owner; but that one may want nothing for a while, and @mac has it. */
static void correct_owner(struct failover *d, size_t vip, const uint8_t mac[static 6])
{
        struct failover_vip *p = &d->vips[vip];
        struct failover_peer *by;

        if (!p->owner || !p->owner->meta || !p->owner->meta->in_failback_delay)
                return;
        by = failover_peer_by_mac(d, mac);
        if (!by || by == p->owner || !failover_peer_is_up(d, by))
                return;
        failover_vip_set_owner(p, by);
        d->dirty = true;
}

void failover_on_announcement(struct failover *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        struct failover_peer *by;

        if (p->state == FAILOVER_BACKUP && !p->owner_answers &&
                (!p->owner || p->owner->phase == FAILOVER_LIVENESS_IDLE)) {
                correct_owner(d, vip, mac); /* else it is none of our business */
                return;
        }
        by = failover_peer_by_mac(d, mac);
        if (p->state == FAILOVER_BACKUP && p->owner_answers && by &&
                by == failover_best_candidate(d, vip, NULL)) { /* it has it now */
                failover_vip_set_owner(p, by);
                return;
        }
        switch (p->state) {
        case FAILOVER_ACTIVE:
                if (failover_is_foreign_host(d, vip, mac, now_ms))
                        on_foreign_conflict(d, vip, mac, now_ms);
                else if (by || failover_has_new_peer_without_macs(d, now_ms))
                        on_peer_conflict(d, vip, by, mac, now_ms);
                else
                        doubt(d, vip, now_ms);
                break;
        case FAILOVER_YIELDING:
                d->handover_ms = (uint32_t)MIN(now_ms - p->since_ms, (uint64_t)UINT32_MAX - 1);
                failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_ELECTED,
                        by ? by : failover_best_candidate(d, vip, NULL), now_ms);
                d->handover_ms = UINT32_MAX;
                break;
        case FAILOVER_PROBING:
        case FAILOVER_RECHECKING: found_taken(d, vip, by, mac, now_ms); break;
        case FAILOVER_BLOCKED:
                if (waits_for_legacy_owner(d, p) || (!by && !p->owner && !p->reported)) /* still undecided */
                        found_taken(d, vip, by, mac, now_ms);
                else
                        failover_vip_block(d, vip, by, mac, true, now_ms);
                break;
        case FAILOVER_BACKUP:
        case FAILOVER_CHECKING_OWNER: on_claim_while_backup(d, vip, by, mac, now_ms); break;
        case FAILOVER_N_STATES: break;
        }
}

/* @n asks for what we are about to take. Where we know that it lives, we have passed it over for what it has said of itself, and
 * it will not begin. It asks for another reason, and may go on with that for ever: it gives the address away, say. */
static bool may_go_first(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        return !failover_peer_is_up(d, n) && failover_rank(d, vip, n) < failover_rank(d, vip, d->self);
}

void failover_on_request(struct failover *d, size_t vip, const uint8_t mac[static 6], bool is_probe,
        const uint8_t local_mac[static 6], uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        struct failover_peer *by, *h = p->owner;
        bool checking_owner = h && h->phase == FAILOVER_LIVENESS_PROBING &&
                concerns(d, vip, h); /* our share of its addresses */

        if (p->may_reply_to_successor &&
                failover_peer_by_mac(d, mac) == failover_best_candidate(d, vip, NULL))
                p->may_reply_to_successor = false;
        if (p->state != FAILOVER_PROBING && !checking_owner) /* whoever asks, it is a question */
                return;
        by = failover_peer_by_mac(d, mac);
        if (!by && p->state == FAILOVER_PROBING && is_probe && memcmp(mac, local_mac, 6) < 0)
                found_taken(d, vip, NULL, mac, now_ms);
        if (!by || by == h || !may_go_first(d, vip, by))
                return;
        if (p->state == FAILOVER_PROBING) {
                p->probes_sent = 0;
                failover_vip_wait(d, vip, now_ms + PAUSE_MS);
        } else {
                h->probes_sent = 0;
                h->next_ms = now_ms + PAUSE_MS;
        }
}

/* ---- witness ---- */

bool failover_should_selftest(const struct failover *d, size_t vip, const char **ret_owner)
{
        const struct failover_vip *p = &d->vips[vip];
        const struct failover_peer *owner = p->owner;

        if (p->state != FAILOVER_BACKUP || d->leaving || !owner || owner == d->self || owner->missed > 0 ||
                owner->phase != FAILOVER_LIVENESS_IDLE || failover_best_candidate(d, vip, NULL) != owner ||
                failover_best_candidate(d, vip, owner) != d->self || is_far(d, vip, owner))
                return false;
        *ret_owner = owner->name;
        return true;
}

bool failover_is_owner_mac(const struct failover *d, size_t vip, const uint8_t mac[static 6])
{
        const struct failover_peer *owner = d->vips[vip].owner, *by = failover_peer_by_mac(d, mac);

        return owner && (by == owner || (!by && (!owner->meta || !owner->meta->native)));
}
