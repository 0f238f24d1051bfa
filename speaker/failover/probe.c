/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the failover state machine's ARP and NDP probes, and handles replies, announcements and timeouts.
 * Pure: no I/O, clock or logging.
 *
 * A VIP is probed individually before first use, while it is blocked, and after a stall. The liveness of an
 * owner is checked once per owner, by probing a small sample of that owner's VIPs. failover.h defines the
 * terms, and describes the VIP states. */
#include <string.h>

#include "speaker/failover/internal.h"

#define RETRY_MS     UINT64_C(5)
#define RETRY_MAX_MS UINT64_C(250)
/* Probing pauses this long if a higher-ranked peer probes for the same VIP. */
#define PAUSE_MS             300
#define UNICAST_PROBE_GAP_MS 200
#define LATE_REPLY_MS        60 /* Replies to the last broadcast probe may still arrive for this long. */
/* Longest interval between rechecks (probes) of a VIP that a peer blocks. */
#define BLOCKED_CHECK_MS 1000
#define BLOCKED_FIRST_MS 250 /* The first such interval, because a new block often ends soon. */
#define BLOCKED_APART_MS 300 /* Offset between the rechecks of two nodes that block each other. */
/* Delay before rechecking a block for which no event is emitted yet, because its cause may be outdated. */
#define BLOCKED_SOON_MS  100
#define FOREIGN_CHECK_MS 5000
/* A legacy speaker has stopped answering after this many unanswered probes. */
#define LEGACY_PROBES 2
#define LEGACY_GAP_MS 8 /* Time to wait for a reply to each of those probes. */
#define DISPUTE_MS    5000
#define YIELD_SOON_MS 100 /* Interval between probes at the start of a handover. */
/* Interval between probes later in a handover. If YIELD_EACH_MS times the number of VIPs that have a deadline
 * is longer, that interval applies. */
#define YIELD_PROBE_MS 400
#define YIELD_EACH_MS  5
/* During a delayed handover, this node may reply to its successor once per this many probes that it sends. If
 * the successor is in turn yielding to this node, the reply ends its wait. */
#define YIELD_PROBES_PER_REPLY 8
#define YIELD_MAX_MS           5000 /* Longest wait for a successor that this node cannot hear. */
#define DEFEND_MS              10000
#define DEFEND_AGAIN_MS        300
#define TIE_BREAK_MS           2000
/* For this long after a takeover, announcements by other nodes count as outdated. About three times
 * DEFEND_AGAIN_MS. */
#define FRESH_MS 850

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

/* Returns when to retry after failover_send_probe() has failed. The rate limit recovers quickly and packet
 * sockets open quickly, but a cable may stay unplugged for days, so the delay grows. */
static uint64_t retry_time(const struct failover *d, uint64_t since_ms, uint64_t now_ms)
{
        return now_ms +
                (d->tokens == 0 ? RETRY_MS : MIN(MAX((now_ms - since_ms) / 8, RETRY_MS), RETRY_MAX_MS));
}

/* ---- liveness check of an owner ---- */

void failover_liveness_end(struct failover *d, struct failover_peer *n)
{
        d->blocked_changed |= n->block_reported;
        n->phase = FAILOVER_LIVENESS_IDLE;
        n->block_reported = false;
}

/* True if this node would hear @n announce the VIP. */
static bool shares_subnet(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        size_t rank = n ? failover_rank(d, vip, n) : SIZE_MAX;
        const struct candidate_list_entry *at;

        if (rank == SIZE_MAX || !n->meta || !d->self->meta)
                return false;
        at = &d->set->vips[vip].candidates->entries[rank];
        return node_meta_shares_subnet(n->meta, at->interfaces, at->n_interfaces, d->self->meta);
}

/* Returns how well @n can announce the VIP. Also returns NODE_META_UNREACHABLE if that is unknown: @n is not
 * a candidate, or its metadata is absent, truncated or not from metallb-c. */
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

/* True if @n is on the VIP's LAN and this node is not. An unanswered probe from this node then proves
 * nothing. */
static bool is_far(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        return peer_reachability(d, vip, n) == NODE_META_REACHABLE &&
                peer_reachability(d, vip, d->self) == NODE_META_OFF_SUBNET && !shares_subnet(d, vip, n);
}

/* True if @n owns the VIP, and this node would take over if @n were down. */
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

/* Selects up to SAMPLE_VIPS VIPs, including both address families if both are present. */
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

/* True if @n is a legacy speaker that has just left. It answers until its process exits, which happens soon,
 * so it is probed at short intervals. */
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

/* Emits FAILOVER_EVENT_BLOCKED once per block, that is, when @n seems dead but answers probes. Emits nothing
 * while @n is alive in memberlist and has missed fewer than FAILOVER_MISSED_PINGS pings, or is a legacy
 * speaker that has just left. */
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
        /* Use half of FAILOVER_BLOCK_TIMEOUT_MS for a block that has just begun, which may be caused by a
         * link that came back briefly rather than by interrupted gossip. */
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

/* ---- deadlines of one VIP ---- */

/* True if a legacy speaker answers for a VIP for which this node is elected, and is still expected to
 * stop. */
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

        /* This node counted as the owner until now, so report the loss. */
        if (p->state == FAILOVER_RECHECKING)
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
        p->owner_reset = false; /* Whatever the blocker advertised earlier, it owns the VIP now. */
        pause = !report ? BLOCKED_SOON_MS : member || !d->conf.use_memberlist ? check_ms : FOREIGN_CHECK_MS;
        if (waits_for_legacy_owner(d, p))
                pause = MAX((now_ms - p->blocked_since_ms) / 16, (uint64_t)LEGACY_GAP_MS);
        if (by && reported && failover_peer_is_up(d, by) && now_ms - by->disputed_ms >= DISPUTE_MS) {
                by->disputed_ms = now_ms;
                d->disputed = by;
        }
        /* Two nodes may block each other, so they must not recheck at the same moment. A legacy speaker is
         * never blocked. */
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
                /* The peer may be waiting for a probe from this node; see tick_yielding(). */
                failover_vip_wait(d, i, 0);
        }
}

/* Sends @times probes, @gap milliseconds apart, one per call. Returns true when all have gone unanswered.
 * Unless the VIP is blocked, stops early if over half of the rate limit's burst is used up. */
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
                p->probes_sent = times; /* Many VIPs are being probed, so one probe each must do. */
        failover_vip_wait(d, vip, now_ms + gap);
        return false;
}

/* Like probes_went_unanswered(), for a VIP that a legacy speaker has owned until now. The absence of replies
 * is the only signal to take over. If so many VIPs move at once that the rate limit is reached, take over
 * without that signal, because it is better for two nodes to answer for a VIP than for none. */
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

/* Follows up on an announcement that defended the VIP, by probing whether the other node has stopped
 * answering. Shortly after a takeover, the other node is given more time. */
static void tick_defending(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        if (p->probes_sent > 0) {
                /* The probe went unanswered, so the other host has stopped, and a further claim counts as a
                 * new conflict. */
                /* If that host may have been a legacy speaker (see doubt()) and no foreign host was reported
                 * recently, announce the VIP again, because clients have cached the host's MAC address. */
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

/* Handles a handover in which the new owner has not been heard yet. The new owner may have owned the VIP all
 * along (during a LAN partition), may be slow, or may believe that this node is the owner. The API server
 * informs each node at a different time, and a node that cannot reach it learns nothing. This node keeps
 * answering, because otherwise no node might answer. */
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

/* ---- received frames ---- */

/* Announces this node's VIPs again because peer @n is back. While it was away, the peer may have announced
 * these VIPs or answered for them. The announcements reveal any VIP that both nodes own, and the node that
 * keeps a VIP announces it last. */
void failover_announce_to(struct failover *d, const struct failover_peer *n)
{
        for (size_t i = 0; i < d->set->n; i++)
                if (d->vips[i].state == FAILOVER_ACTIVE &&
                        (failover_rank(d, i, n) != SIZE_MAX || !n->n_candidacies))
                        d->conf.announce(d->conf.ctx, i);
}

/* Handles a foreign host's claim of a VIP that this node owns. */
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

/* Candidate lists are truncated, so two conflicting peers may be unable to rank each other. Break the tie by
 * node name. Defend for TIE_BREAK_MS only: the peer may see this node as a foreign host and never back
 * off. */
static bool wins_tie_break(
        const struct failover *d, size_t vip, const struct failover_peer *by, uint64_t now_ms)
{
        return by && now_ms - by->announced_to_ms < TIE_BREAK_MS && failover_rank(d, vip, by) == SIZE_MAX &&
                strcmp(d->self->name, by->name) < 0;
}

/* Announces all of this node's VIPs at once to a peer that seems dead, rather than one by one as the peer
 * claims them. */
static void meet(struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        if (failover_peer_is_up(d, n) || (n->announced_to_ms != 0 && now_ms - n->announced_to_ms < DEFEND_MS))
                return;
        n->announced_to_ms = now_ms;
        failover_announce_to(d, n);
}

/* Handles a peer's claim of a VIP that this node owns. @by is NULL for a legacy speaker that cannot be
 * identified. */
static void on_peer_conflict(struct failover *d, size_t vip, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        bool better = by && failover_outranks_self(d, vip, by);

        if (better && !failover_peer_is_up(d, by)) {
                /* Memberlist considers the peer dead, but the peer is active on the LAN. */
                by->down = false;
                d->dirty = true;
                failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_ELECTED, by, now_ms);
                failover_announce_to(d, by);
        } else if (better) {
                /* The higher-ranked peer probably knows of a change that this node will learn shortly. */
                failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_ELECTED, by, now_ms);
                if (failover_best_candidate(d, vip, NULL) == d->self)
                        failover_vip_block(d, vip, by, mac, false, now_ms);
        } else if (p->peer_defended_ms == 0 || now_ms - p->peer_defended_ms >= DEFEND_MS ||
                (now_ms - p->peer_defended_ms >= DEFEND_AGAIN_MS &&
                        (now_ms - p->since_ms < FRESH_MS || wins_tie_break(d, vip, by, now_ms)))) {
                p->peer_defended_ms = now_ms;
                p->probes_sent = 0;
                /* After this delay, tick_defending() probes whether the peer has stopped answering. */
                failover_vip_wait(d, vip, now_ms + DEFEND_AGAIN_MS);
                d->conf.announce(d->conf.ctx, vip);
                if (by)
                        meet(d, by, now_ms);
        } else if (now_ms - p->peer_defended_ms >= DEFEND_AGAIN_MS && now_ms - p->since_ms >= FRESH_MS) {
                failover_vip_lose(d, vip, FAILOVER_CAUSE_PEER_CONFLICT, by, now_ms);
                failover_vip_block(d, vip, by, mac, true, now_ms);
        }
}

/* Handles a claim by a host that may be a legacy speaker. That speaker may have learned of a move earlier
 * than this node, or may not have learned of it yet. If this node still owns the VIP once all speakers have
 * had time to learn, it probes the LAN. */
static void doubt(struct failover *d, size_t vip, uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];

        if (failover_vip_is_doubted(p, now_ms))
                return;
        p->doubted_ms = now_ms;
        p->probes_sent = 0;
        failover_vip_wait(d, vip, now_ms + MOVE_MS);
}

/* True if the VIP is not blocked, or has been blocked for less than MOVE_MS. Within that time, the API server
 * and memberlist may not yet have informed every node that the VIP has moved. */
static bool is_new(const struct failover_vip *p, uint64_t now_ms)
{
        return p->state != FAILOVER_BLOCKED || now_ms - p->blocked_since_ms < MOVE_MS;
}

/* True if an unknown MAC address may belong to a speaker. It may belong to a new peer, which will be known
 * shortly. Without memberlist, it may belong to any previous owner that has not learned of the move yet. */
static bool may_explain(const struct failover *d, const struct failover_vip *p, uint64_t now_ms)
{
        return failover_has_new_peer_without_macs(d, now_ms) ||
                (!d->conf.use_memberlist && is_new(p, now_ms));
}

/* Handles another host's claim of a VIP that this node is probing, before first use or after a stall. */
static void found_taken(struct failover *d, size_t vip, struct failover_peer *by, const uint8_t mac[static 6],
        uint64_t now_ms)
{
        const struct failover_vip *p = &d->vips[vip];
        bool stalled = p->state == FAILOVER_RECHECKING, new = is_new(p, now_ms);
        struct failover_peer *legacy = by ? by
                : new                     ? failover_legacy_owner(d, vip)
                                          : NULL; /* Not all MAC addresses of a legacy speaker are known. */

        if (stalled && !by && memcmp(p->foreign_mac, mac, sizeof(p->foreign_mac)) == 0 &&
                !failover_has_new_peer_without_macs(d, now_ms))
                /* Ignore the foreign host against which this node kept the VIP before the stall. Any other
                 * unknown host may be a new node, and is not ignored. */
                return;
        if (d->set->vips[vip].probe_first) {
                /* This node's desired set is outdated (probe_first), so defer to the host that answers. */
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
        /* The peer is handing the VIP over, or ranks higher, or is active on the LAN although memberlist
         * considers it dead. */
        failover_vip_evaluate(d, vip, now_ms);
}

/* Handles a claim of a VIP that this node does not answer for. The sender may be the owner that seems to be
 * down, another peer that took over first, or a foreign host. */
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
                return; /* The owner has just returned, and is handing the VIP over. */
        if (by && !failover_peer_is_up(d, by)) {
                /* Memberlist has not reported the peer yet, or considers it dead. */
                failover_vip_set_owner(p, by);
                p->owner_answers = true;
                d->dirty = true;
        } else if (p->state == FAILOVER_CHECKING_OWNER) {
                failover_vip_block(d, vip, by, mac, true, now_ms);
        }
}

/* A node that has just started assumes that the first candidate owns the VIP. If that candidate is in its
 * failback delay, the real owner is the peer with @mac. */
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
                /* This node is a backup and is not checking the owner, so the claim matters only if it shows
                 * that another peer is the owner. */
                correct_owner(d, vip, mac);
                return;
        }
        by = failover_peer_by_mac(d, mac);
        if (p->state == FAILOVER_BACKUP && p->owner_answers && by &&
                by == failover_best_candidate(d, vip, NULL)) {
                /* The elected node has taken over. */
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
                /* Decide again who the blocking host is, if it is a legacy speaker that is expected to stop,
                 * or an unknown host that has not been reported yet. */
                if (waits_for_legacy_owner(d, p) || (!by && !p->owner && !p->reported))
                        found_taken(d, vip, by, mac, now_ms);
                else
                        failover_vip_block(d, vip, by, mac, true, now_ms);
                break;
        case FAILOVER_BACKUP:
        case FAILOVER_CHECKING_OWNER: on_claim_while_backup(d, vip, by, mac, now_ms); break;
        case FAILOVER_N_STATES: break;
        }
}

/* True if this node should pause its own probes because @n probes for a VIP that this node is about to take.
 * That is the case if @n ranks higher and seems dead. A higher-ranked peer that is known to be alive was not
 * elected because of its own metadata, and will not take the VIP. Such a peer probes for another reason, such
 * as handing the VIP over, and may do so indefinitely. */
static bool may_go_first(const struct failover *d, size_t vip, const struct failover_peer *n)
{
        return !failover_peer_is_up(d, n) && failover_rank(d, vip, n) < failover_rank(d, vip, d->self);
}

void failover_on_request(struct failover *d, size_t vip, const uint8_t mac[static 6], bool is_probe,
        const uint8_t local_mac[static 6], uint64_t now_ms)
{
        struct failover_vip *p = &d->vips[vip];
        struct failover_peer *by, *h = p->owner;
        /* True if the owner's liveness check is probing, and this node would take this VIP over. */
        bool checking_owner = h && h->phase == FAILOVER_LIVENESS_PROBING && concerns(d, vip, h);

        if (p->may_reply_to_successor &&
                failover_peer_by_mac(d, mac) == failover_best_candidate(d, vip, NULL))
                p->may_reply_to_successor = false;
        /* A request needs further action only while this node probes for the VIP or for its owner. */
        if (p->state != FAILOVER_PROBING && !checking_owner)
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

/* ---- self-test ---- */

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
