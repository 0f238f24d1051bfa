/* SPDX-License-Identifier: Apache-2.0 */
/* The states CHECKING_OWNER and PROXYING, in which the owner's speaker is silent, is restarting, or has not resumed
 * the VIP yet. Pure: no I/O, clock or logging.
 *
 * The times, in the order in which they occur:
 *
 *   since_ms     The last sign of the owner's speaker. A later sign moves it forward.
 *   noticed_ms   This node begins to ping the owner's node.
 *   + at most 300 ms
 *                If the node answers, the first standby that reaches it replies on its behalf (should_proxy()).
 *   due_ms       due_move() finds a cause. That is the first of:
 *                  the node has been silent for T                    nodeDown
 *                  or, if it pauses, its speaker for M too
 *                  noticed_ms + T, after a failed forwarding check   notForwarding
 *                  since_ms + the stay, but T after noticed_ms       speakerDown, shutdown or ineligible
 *                The stay is the restart grace with proof of a restart, 0 after a stop, and otherwise M. A proxy that
 *                knows better decides instead, up to since_ms + the longest stay + FAILOVER_API_DELAY_MS.
 *   start_ms     With a witness, due_ms, or when the witness was found. Without one, at least M + 2T/3 after the last
 *                sign. Without proof and without the API server, at least since_ms + M + FAILOVER_NO_API_WAIT_MS.
 *   takeover     start_ms + T/3 for each better candidate. */
#include "speaker/layer2/failover/internal.h"

/* Without a candidate list this node does not know its rank, so it lets two others go first. */
constexpr int UNRANKED = 2;

struct failover_situation { /* What one step has found out about the owner. */
        const struct failover_order *order;
        const struct failover_slot *owner;
        const struct failover_slot *proxy; /* A peer that answers on the owner's behalf, or nullptr. */
        uint64_t silent_ms; /* Since when the speaker's silence counts; 0 if it answers. */
        bool reached; /* The owner's node answers this node on the VIP's LAN. */
        bool has_failed;
        enum failover_liveness liveness;
        enum failover_restart restart;
};

/* ---- Evidence ---- */

static void begin(
        struct failover *fo, struct failover_vip *v, const struct failover_order *o, uint64_t now_ms)
{
        const bool silent = v->owner->contact != CONTACT_OK;

        failover_enter(fo, v, FAILOVER_CHECKING_OWNER, now_ms);
        /* An older silence may date from when this node had no link, so it proves nothing about the owner's node. */
        v->in.absence.noticed_ms = silent ? now_ms - fo->ms.heartbeat : now_ms;
        v->in.absence.since_ms = silent ? v->owner->silent_ms : now_ms;
        /* The question about the owner starts the better candidates' checks within their head start. */
        for (size_t i = 0; silent && i < o->self; i++)
                if (o->v[i]->peer != v->owner)
                        failover_peer_ask_now(fo, o->v[i]->peer);
}

static bool is_unexplained(const struct failover_peer *p)
{
        return p->contact != CONTACT_OK && !(p->flags & OWNERSHIP_RESTARTING);
}

static bool has_mute_candidate(const struct failover *fo, const struct failover_vip *v)
{
        for (const struct failover_slot *s = v->slots; failover_is_listed(v, s); s++) {
                const bool is_mute = !s->peer->uses_messages && s->peer != fo->self &&
                        failover_peer_is_member(fo, s->peer);

                if (is_mute)
                        return true;
        }
        return false;
}

static bool has_stopped(const struct failover_slot *owner)
{
        const struct failover_peer *p = owner->peer;
        const bool stated = owner->known && owner->fitness == FITNESS_LEAVING;
        const bool left = p->status == FAILOVER_PEER_LEFT && p->status_ms >= p->heard_ms && is_unexplained(p);

        return p->contact != CONTACT_OK && (stated || left);
}

static enum failover_restart judge_restart(
        struct failover *fo, struct failover_vip *v, const struct failover_slot *owner, uint64_t now_ms)
{
        const struct candidate_list_entry *entry = failover_slot_entry(fo, v, owner);
        const struct failover_absence *a = &v->in.absence;
        /* The control loop needs a moment to put an awaited owner back into the candidate list. */
        const bool eligible = entry || !failover_wait_until(fo, v, a->noticed_ms + FAILOVER_RETRY_MS, now_ms);

        return failover_restart_proof(&(struct failover_absence_evidence){ .stopped = has_stopped(owner),
                .announced = owner->peer->flags & OWNERSHIP_RESTARTING,
                .restarted = failover_owner_has_restarted(fo, v),
                .eligible = eligible,
                .draining = entry && entry->draining,
                .covered = !(owner->flags & OWNERSHIP_NO_PROXY) && is_within(a->covered_ms, fo->ms.t, now_ms),
                .mute_candidate = has_mute_candidate(fo, v) });
}

/* Returns when a reply to a probe last showed that the owner's speaker runs. The reply may come from the node's kernel,
 * so it keeps no VIP on a node that the API has given up, unless that node has won a conflict. */
static uint64_t probe_reply_ms(
        const struct failover *fo, const struct failover_vip *v, const struct failover_slot *owner)
{
        const struct candidate_list_entry *entry = failover_slot_entry(fo, v, owner);
        const bool is_given_up = failover_desired(fo, v)->candidates && (!entry || entry->draining);

        return is_given_up ? owner->peer->node.contested_ms : owner->peer->node.claim_ms;
}

static struct failover_situation assess(struct failover *fo, struct failover_vip *v,
        const struct failover_order *o, bool has_failed, uint64_t now_ms)
{
        const uint64_t ping_ms = failover_owner_replies(v)->last_ms;
        const struct failover_peer *p = v->owner;
        struct failover_absence *a = &v->in.absence;
        struct failover_situation s = { .order = o,
                .owner = failover_slot_find(v, p),
                .proxy = failover_find_proxy(fo, v),
                .silent_ms = p->contact == CONTACT_OK ? 0 : MAX(p->silent_ms, a->noticed_ms),
                .reached = ping_ms >= a->noticed_ms && now_ms - ping_ms < fo->ms.t,
                .has_failed = has_failed };
        const bool covered = s.reached || s.proxy;
        /* The owner may go on serving on an interface that cannot be pinged. */
        const bool pings_miss_clients = s.owner->flags & OWNERSHIP_NO_PROXY;
        bool proves_nothing;

        /* A speaker that replies to probes or to another peer is not away, but only cut off from this one. */
        if (is_unexplained(p))
                a->since_ms = MAX(a->since_ms, MAX(probe_reply_ms(fo, v, s.owner), p->node.peer_heard_ms));
        if (covered)
                a->covered_ms = now_ms;
        s.liveness = failover_owner_liveness(&p->node, s.silent_ms, &fo->ms, now_ms);
        proves_nothing = pings_miss_clients && s.liveness != LIVENESS_ALIVE;
        if (proves_nothing)
                s.liveness = LIVENESS_UNKNOWN;
        s.restart = judge_restart(fo, v, s.owner, now_ms);
        return s;
}

/* The speaker's whole silence counts here, because this node may have had no link when it began. */
static void note_node_down(struct failover *fo, const struct failover_vip *v, uint64_t now_ms)
{
        struct failover_peer *p = v->owner;

        p->was_down |= failover_witnessed_throughout(failover_lan_evidence(fo, v->link.lan),
                failover_down_ms(&p->node, p->silent_ms, &fo->ms), &fo->ms, now_ms);
}

/* Better candidates are waited for only while they answer. The others can tell whether they hear the owner. */
static void watch_candidates(struct failover *fo, const struct failover_situation *s)
{
        const struct failover_order *o = s->order;
        const bool alive = s->liveness == LIVENESS_ALIVE;
        const enum failover_watch level = alive && o->ahead != 1 ? WATCH_SLOW : WATCH_FAST;

        for (size_t i = 0; i < (alive ? o->self : o->n); i++)
                failover_watch(fo, o->v[i]->peer, level);
}

/* Few standbys ask, to spare the API server. The others follow the one that answers on the owner's behalf. */
static void seek_restart_proof(struct failover *fo, const struct failover_vip *v,
        const struct failover_situation *s, uint64_t now_ms)
{
        const bool is_next = s->order->ahead <= 1 || v->state == FAILOVER_PROXYING;
        const bool needs_proof = is_unexplained(v->owner) && !failover_owner_has_restarted(fo, v) &&
                now_ms - v->in.absence.since_ms >= FAILOVER_REPLY_MS;
        const bool asks = is_next && s->reached && needs_proof;

        if (asks)
                failover_read_pod(fo, v->owner, now_ms);
}

/* ---- Taking over ---- */

static bool is_proxy_ahead(const struct failover_situation *s)
{
        return failover_position(s->order, s->proxy) < s->order->self;
}

/* The standby that answers on the owner's behalf has the best evidence, so it decides. That wait has a limit too. */
static bool defers_to_proxy(
        struct failover *fo, struct failover_vip *v, const struct failover_situation *s, uint64_t now_ms)
{
        const uint64_t longest_ms = MAX(fo->conf.restart_grace_ms, fo->ms.m);
        const bool knows_better = is_proxy_ahead(s) || (s->proxy && !s->reached);

        return knows_better &&
                !failover_wait_until(
                        fo, v, v->in.absence.since_ms + longest_ms + FAILOVER_API_DELAY_MS, now_ms);
}

static enum failover_move move_after_stay(const struct failover_vip *v, const struct failover_situation *s)
{
        if (s->restart == RESTART_STOPPED)
                return FAILOVER_MOVE_SHUTDOWN;
        if (s->restart != RESTART_REFUSED)
                return FAILOVER_MOVE_SPEAKER_DOWN;
        return failover_is_listed(v, s->owner) ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_INELIGIBLE;
}

/* An owner whose speaker answers hands the VIP over by itself, so it gets T for that. */
static bool acts_on_failed_check(
        struct failover *fo, struct failover_vip *v, const struct failover_situation *s, uint64_t now_ms)
{
        return s->has_failed && failover_wait_until(fo, v, v->in.absence.noticed_ms + fo->ms.t, now_ms);
}

/* Rule "Paused node": a node that has paused may do so again, as for a nightly snapshot. So it gets the time that MetalLB
 * gives it. That is none if its speaker has stopped, or if the API has made the node ineligible. A node that has only just
 * paused gets none either, or one with a bad cable would keep its VIPs. */
static bool may_be_paused(
        struct failover *fo, struct failover_vip *v, const struct failover_situation *s, uint64_t now_ms)
{
        const struct failover_peer *p = v->owner;
        const bool flaps = is_within(p->paused_ms, FAILOVER_PAUSE_GAP_MS, p->silent_ms);
        const bool waits = p->flags & OWNERSHIP_PAUSES && s->restart == RESTART_UNPROVEN && !flaps;

        return waits &&
                !failover_wait_until(fo, v, MAX(p->silent_ms, p->node.peer_heard_ms) + fo->ms.m, now_ms);
}

/* Returns why the VIP must move now, or FAILOVER_MOVE_NONE. */
static enum failover_move due_move(
        struct failover *fo, struct failover_vip *v, const struct failover_situation *s, uint64_t now_ms)
{
        const struct failover_absence *a = &v->in.absence;
        /* The first standby may read the Pod up to one interval later than this one. */
        const bool lets_first_read = s->restart == RESTART_PROVEN && s->order->ahead > 0;
        /* A speaker that is about to resume gets the time to do so, however long it was away. */
        const bool resumes = s->owner->role == OWNERSHIP_RECHECKING;
        const bool has_just_returned =
                resumes && s->silent_ms == 0 && is_within(v->owner->returned_ms, fo->ms.t, now_ms);
        const uint64_t stay_ms = failover_stay_ms(s->restart, fo->conf.restart_grace_ms, &fo->ms) +
                (resumes ? fo->ms.t : 0) + (lets_first_read ? FAILOVER_RETRY_MS : 0);
        /* A node that has only just become a standby first gathers its own evidence. */
        const uint64_t stay_until_ms = MAX(a->since_ms + stay_ms, a->noticed_ms + MIN(stay_ms, fo->ms.t));
        const bool may_be_down = s->liveness == LIVENESS_SILENT && s->restart != RESTART_STOPPED;

        if (defers_to_proxy(fo, v, s, now_ms))
                return FAILOVER_MOVE_NONE;
        if (has_just_returned)
                return FAILOVER_MOVE_NONE;
        if (s->liveness == LIVENESS_DOWN)
                return may_be_paused(fo, v, s, now_ms) ? FAILOVER_MOVE_NONE : FAILOVER_MOVE_NODE_DOWN;
        if (may_be_down) {
                (void)failover_wait_until(
                        fo, v, failover_down_ms(&v->owner->node, s->silent_ms, &fo->ms), now_ms);
                return FAILOVER_MOVE_NONE;
        }
        if (acts_on_failed_check(fo, v, s, now_ms))
                return FAILOVER_MOVE_NOT_FORWARDING;
        if (failover_wait_until(fo, v, stay_until_ms, now_ms))
                return move_after_stay(v, s);
        return FAILOVER_MOVE_NONE;
}

/* A speaker that has stopped cannot be on the other side of a partition. Nor can a node that answers. */
static enum failover_witness witness_for(const struct failover *fo, const struct failover_vip *v,
        const struct failover_situation *s, uint64_t now_ms)
{
        if (s->restart == RESTART_STOPPED)
                return WITNESS_FINAL;
        if (failover_replies_are_steady(failover_owner_replies(v), &fo->ms, now_ms))
                return WITNESS_FINAL;
        return failover_witness(failover_lan_evidence(fo, v->link.lan), &fo->ms, now_ms);
}

/* Returns when MetalLB would take the VIP over. */
static uint64_t metallb_takeover_ms(
        const struct failover *fo, const struct failover_vip *v, const struct failover_situation *s)
{
        const bool is_ineligible = s->restart == RESTART_REFUSED && !failover_is_listed(v, s->owner);

        if (is_ineligible)
                return v->in.absence.since_ms;
        return MAX(v->in.absence.since_ms, v->owner->node.ping_ms) + fo->ms.m;
}

static void take_over(struct failover *fo, struct failover_vip *v, const struct failover_situation *s,
        enum failover_move move, enum failover_witness witness, uint64_t now_ms)
{
        const struct failover_peer *p = v->owner;
        const uint64_t noticed_ms = v->in.absence.noticed_ms, quiet_until_ms = metallb_takeover_ms(fo, v, s);
        const bool off_subnet = v->fitness == FITNESS_OFF_SUBNET && s->owner->fitness == FITNESS_FIT;
        const bool left = p->flags & OWNERSHIP_RESTARTING || s->restart == RESTART_STOPPED;
        const struct failover_lan_evidence *lan = failover_lan_evidence(fo, v->link.lan);
        const bool has_heard_lan = lan->any_host.last_ms != 0;
        /* Without a way to ask a witness, this node cannot learn more than it knows now. */
        const bool cannot_ask = !lan->asked && !has_heard_lan;
        const struct failover_event ev = { .move = move,
                .cause = left ? FAILOVER_CAUSE_OWNER_LEFT : FAILOVER_CAUSE_OWNER_DIED,
                .detected_ms = (uint32_t)(now_ms - (p->silent_ms ? p->silent_ms : noticed_ms)),
                .probed_ms = (uint32_t)(now_ms - v->since_ms) };

        failover_acquire(fo, v, ev, witness != WITNESS_FINAL || off_subnet, now_ms);
        if (witness == WITNESS_PROVISIONAL)
                v->tenure.quiet_until_ms = quiet_until_ms;
        v->tenure.may_not_receive = witness == WITNESS_NONE && has_heard_lan && !off_subnet;
        if (off_subnet) { /* No witness can show that this node reaches the clients. */
                v->tenure.provisional = false;
        } else if (cannot_ask) {
                v->tenure.provisional = false;
                failover_report_move(fo, v);
        }
}

/* A standby that cannot reach the API server may itself be the node that is cut off. Without proof, it waits longer.
 * Returns until when, or 0. */
static uint64_t wait_without_api_ms(struct failover *fo, const struct failover_vip *v,
        const struct failover_situation *s, enum failover_witness witness, uint64_t now_ms)
{
        const uint64_t due_ms = v->in.absence.since_ms + fo->ms.m;
        const bool is_proven_down = s->liveness == LIVENESS_DOWN && witness != WITNESS_NONE;
        const bool has_proof = is_proven_down || s->has_failed || s->restart != RESTART_UNPROVEN;

        if (has_proof)
                return 0;
        if (now_ms + FAILOVER_API_CHECK_MS < due_ms) /* The result is not needed yet. */
                return 0;
        return failover_poll_api(fo, false, FAILOVER_API_CHECK_MS, now_ms) ? due_ms + FAILOVER_NO_API_WAIT_MS
                                                                           : 0;
}

/* Rule "Witness": a standby without one lets the others go first, and waits for M. Returns true after a takeover. */
static bool try_takeover(
        struct failover *fo, struct failover_vip *v, const struct failover_situation *s, uint64_t now_ms)
{
        const enum failover_move move = due_move(fo, v, s, now_ms);
        const size_t rank = failover_desired(fo, v)->candidates ? s->order->ahead : UNRANKED;
        const enum failover_witness witness = witness_for(fo, v, s, now_ms);
        const uint64_t earliest_ms = wait_without_api_ms(fo, v, s, witness, now_ms);
        struct failover_absence *a = &v->in.absence;
        uint64_t start_ms;

        track_since(&a->due_ms, move != FAILOVER_MOVE_NONE, now_ms);
        if (move == FAILOVER_MOVE_NONE)
                return false;
        if (witness == WITNESS_NONE) {
                a->unwitnessed_ms = now_ms;
                fo->isolated |= now_ms - fo->connected_ms > fo->ms.witness;
                start_ms = MAX(a->due_ms, metallb_takeover_ms(fo, v, s) + 2 * fo->ms.stagger);
        } else {
                /* All standbys may have found their witness at the same moment. */
                start_ms = MAX(a->due_ms, a->unwitnessed_ms);
        }
        if (!failover_wait_until(fo, v, MAX(start_ms, earliest_ms) + rank * fo->ms.stagger, now_ms))
                return false;
        take_over(fo, v, s, move, witness, now_ms);
        return true;
}

/* ---- Answering on the owner's behalf ---- */

/* The first standby that reaches the owner on the VIP's LAN answers for it. */
static bool should_proxy(
        struct failover *fo, struct failover_vip *v, const struct failover_situation *s, uint64_t now_ms)
{
        const struct failover_absence *a = &v->in.absence;
        const bool able = s->reached && v->epoch > 0 && fo->conf.restart_grace_ms > 0;
        /* A silent speaker may only be slow, and then two hosts would reply. */
        const uint64_t start_ms = is_unexplained(v->owner)
                ? a->since_ms + MIN(fo->ms.witness, FAILOVER_REPLY_MS)
                : a->noticed_ms;

        if (!able)
                return false;
        if (is_proxy_ahead(s))
                return false;
        return failover_wait_until(fo, v, start_ms + s->order->ahead * FAILOVER_PROBE_GAP_MS, now_ms);
}

void failover_step_absence(struct failover *fo, struct failover_vip *v, const struct failover_order *o,
        bool has_failed, uint64_t now_ms)
{
        struct failover_situation s;
        bool is_calm;

        if (v->state == FAILOVER_STANDBY)
                begin(fo, v, o, now_ms);
        s = assess(fo, v, o, has_failed, now_ms);
        if (s.liveness == LIVENESS_DOWN)
                note_node_down(fo, v, now_ms);
        v->owner->awaited = true;
        watch_candidates(fo, &s);
        is_calm = s.liveness == LIVENESS_ALIVE && s.reached;
        failover_wake_vip(fo, v, now_ms + (is_calm ? MIN(fo->ms.stagger, FAILOVER_RETRY_MS) : fo->ms.round));
        if (v->link.lan == 0) /* A socket is opening. */
                return;
        if (try_takeover(fo, v, &s, now_ms))
                return;
        failover_enter(
                fo, v, should_proxy(fo, v, &s, now_ms) ? FAILOVER_PROXYING : FAILOVER_CHECKING_OWNER, now_ms);
        seek_restart_proof(fo, v, &s, now_ms);
}
