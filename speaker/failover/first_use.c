/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for a VIP that no peer has stated to own, because it is new or because a mute speaker has it: the
 * states BACKUP, PROBING, VERIFYING and BLOCKED. Only the LAN can tell whether another host answers for such
 * a VIP (RFC 5227 section 2.1.1; RFC 4862 section 5.4). Pure: no I/O, clock or logging. */
#include "speaker/failover/internal.h"

#define CLAIM_WAIT_MS 3000 /* How long a better candidate has to learn of the VIP and to start probing. */
#define RETRY_MS      UINT64_C(5) /* First delay after a probe could not be sent. */
#define RETRY_MAX_MS  UINT64_C(250)
/* A mute speaker gives no signal when it stops answering, so it is probed at short intervals. */
#define MUTE_PROBES      2
#define MUTE_GAP_MS      UINT64_C(8)
#define MUTE_CHECK_MS    UINT64_C(500) /* Longest interval between probes while a mute speaker blocks the VIP. */
#define UNKNOWN_CHECK_MS 100 /* The same, while the host may be a speaker that is about to stop. */
#define FOREIGN_CHECK_MS 2000
#define VERIFY_GAP_MS    110
#define VERIFY_ROUNDS    9
#define NEIGHBORS        4

/* Returns the mute speaker that may be answering for the VIP, or NULL. A legacy speaker that is next after
 * this node answers until it learns of this node. */
static struct failover_peer *mute_predecessor(const struct failover *d, const struct failover_vip *v)
{
        if (v->owner)
                return v->owner;
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_listed; s++)
                if (s->peer != d->self && failover_peer_is_member(d, s->peer))
                        return failover_peer_is_legacy(s->peer) ? s->peer : NULL;
        return NULL;
}

/* True if the mute speaker @p is expected to stop answering by itself, as opposed to being down. */
static bool is_stopping(const struct failover *d, const struct failover_peer *p, uint64_t now_ms)
{
        return p &&
                (failover_peer_is_reachable(d, p) ||
                        (p->status == FAILOVER_PEER_LEFT && now_ms - p->status_ms < SKEW_MS));
}

/* True if this node should stay out of the VIP for now. No wait is unlimited, except for a peer that says it
 * is working on the VIP. */
static bool must_wait(
        struct failover *d, struct failover_vip *v, const struct failover_order *o, uint64_t now_ms)
{
        const struct failover_slot *self = failover_slot_find(v, d->self);
        bool starts = v->state == FAILOVER_BACKUP, behind = o->self > 0, busy = false;

        v->waiting_ms = v->waiting_ms ? v->waiting_ms : now_ms;
        for (const struct failover_slot *s = v->slots; s < v->slots + v->n_slots; s++) {
                bool ahead = false, unaware = s->known && s->fitness == FITNESS_UNKNOWN_VIP;

                if (!s->peer->speaks || !failover_peer_is_reachable(d, s->peer))
                        continue;
                for (size_t i = 0; i < o->self; i++)
                        ahead |= o->v[i] == s;
                behind |= unaware && s < self && !v->last_owner && !(s->peer->meta && s->peer->meta->leaving);
                if (ahead || s->role > OWNERSHIP_CLAIMING)
                        failover_watch(d, s->peer, WATCH_SECOND);
                busy |= s->role > OWNERSHIP_CLAIMING || (starts && !s->known) ||
                        (ahead && s->role == OWNERSHIP_CLAIMING && (starts || v->blocked_ms));
                /* The owner has dropped the VIP. Its news is probably better, unless this node is up to date. */
                if (unaware && s->peer == v->last_owner && starts) {
                        busy |= !failover_is_due(d, v, v->waiting_ms + SKEW_MS, now_ms) ||
                                !failover_api_is(d, true, SKEW_MS, now_ms);
                        failover_wake_vip(d, v, now_ms + SKEW_MS);
                }
        }
        return busy ||
                (behind &&
                        !failover_is_due(
                                d, v, v->waiting_ms + CLAIM_WAIT_MS + o->self * STAGGER_MS(d), now_ms));
}

static void block(struct failover *d, struct failover_vip *v, bool report, uint64_t pause_ms, uint64_t now_ms)
{
        struct failover_event ev = { .type = FAILOVER_EVENT_CONFLICT, .cause = FAILOVER_CAUSE_FOREIGN_HOST };

        failover_enter(d, v, FAILOVER_BLOCKED, now_ms);
        v->next_ms = now_ms + pause_ms;
        if (!report || v->reported)
                return;
        v->reported = d->status_changed = true;
        if (!v->foreign && v->owner)
                ev = (struct failover_event){ .type = FAILOVER_EVENT_BLOCKED,
                        .cause = failover_peer_is_reachable(d, v->owner) ? FAILOVER_CAUSE_PEER_CONFLICT
                                                                         : FAILOVER_CAUSE_OWNER_DIED,
                        .node = v->owner->name };
        failover_emit(d, v, ev);
}

static void take(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_peer *p = v->last_owner == d->self ? NULL : v->last_owner;
        struct failover_event ev = { .cause = p ? FAILOVER_CAUSE_HANDOVER : FAILOVER_CAUSE_FIRST_USE,
                .move = failover_handover_move(d, v) };

        if (p && !failover_peer_is_reachable(d, p)) {
                bool left = p->status == FAILOVER_PEER_LEFT;

                ev.cause = left ? FAILOVER_CAUSE_OWNER_LEFT : FAILOVER_CAUSE_OWNER_DIED;
                ev.move = left ? FAILOVER_MOVE_SHUTDOWN : FAILOVER_MOVE_NODE_DOWN;
                ev.probed_ms = (uint32_t)(now_ms - v->since_ms);
                ev.detected_ms = p->silent_ms ? (uint32_t)(now_ms - p->silent_ms) : ev.probed_ms;
        } else if (v->reported) {
                ev.cause = FAILOVER_CAUSE_UNBLOCKED;
        }
        failover_acquire(d, v, ev, false, now_ms);
}

/* The host v->mac really has the address, or belongs to a mute speaker that only seems to be down. */
static void on_real_host(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_peer *by = failover_peer_by_mac(d, v->mac);

        if (by ||
                (v->owner && !failover_peer_is_reachable(d, v->owner) &&
                        v->owner->status != FAILOVER_PEER_LEFT)) {
                block(d, v, true, MUTE_CHECK_MS, now_ms);
                return;
        }
        v->foreign = true;
        if (d->conf.policy != FAILOVER_POLICY_WARN || v->probe_first) {
                /* Speakers that cannot talk to each other must not probe at the same moment. */
                block(d, v, true, rng_jitter(&d->rng, FOREIGN_CHECK_MS, 25), now_ms);
                return;
        }
        take(d, v, now_ms);
        v->defended_ms = now_ms;
        failover_emit(d, v,
                (struct failover_event){
                        .type = FAILOVER_EVENT_CONFLICT, .cause = FAILOVER_CAUSE_FOREIGN_HOST });
}

static void step_probing(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_peer *mute = mute_predecessor(d, v);
        bool quick = !v->probe_first && !v->reported && is_stopping(d, mute, now_ms);
        bool first = !mute && !v->blocked_ms && d->conf.probes > 0;
        unsigned n = quick ? MUTE_PROBES : first ? d->conf.probes : FAILOVER_CONFLICT_PROBES;
        uint64_t gap_ms = quick          ? MUTE_GAP_MS
                : first                  ? d->conf.probe_gap_ms
                : mute && !v->blocked_ms ? 2 * MUTE_GAP_MS
                                         : FAILOVER_PROBE_GAP_MS;

        /* An address that was in use may have been given up because of a conflict, so it is always probed. */
        if (d->conf.probes == 0 && !mute && !v->probe_first && !v->last_owner)
                n = 0;
        if (n > 0 && !failover_is_due(d, v, v->next_ms, now_ms))
                return;
        if (v->probes_sent < n && failover_send_probe(d, v, NULL, now_ms)) {
                /* If many VIPs are being probed, one probe each must do, except with --conflict-probe=full. */
                bool once = d->tokens < PROBE_BURST / 2 && !v->blocked_ms && gap_ms <= FAILOVER_PROBE_GAP_MS;

                v->probes_sent = once ? (uint8_t)n : v->probes_sent + 1;
                v->next_ms = now_ms + gap_ms;
                failover_wake_vip(d, v, v->next_ms);
        } else if (v->probes_sent < n && !(quick && d->tokens == 0)) { /* Two answers are better than none. */
                failover_wake_vip(d, v,
                        now_ms +
                                (d->tokens == 0 ? RETRY_MS
                                                : MIN(MAX((now_ms - v->since_ms) / 8, RETRY_MS),
                                                          RETRY_MAX_MS)));
        } else if (v->owner && v->owner->contact == CONTACT_LOST && failover_peer_is_member(d, v->owner) &&
                !failover_is_witnessed(d, now_ms) && now_ms - v->since_ms < BLIND_MS) {
                v->probes_sent = 0;
                failover_wake_vip(d, v, now_ms + 1);
        } else if (failover_is_confirmed(d, v)) {
                take(d, v, now_ms);
        }
}

/* Tells a real host from a device that answers for it: a gateway with proxy ARP, or an access point or fabric
 * with a stale entry. A host that answers a ping is real. So is one with a firewall, if it behaves like a
 * host: it answers probes that are sent to its MAC address (rounds 0 to 2), ignores probes for a MAC address
 * that nobody has (rounds 4 to 6), and does not answer for the neighboring addresses too. Round 8 confirms
 * that the host has not simply gone. */
static void step_verifying(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        static const uint8_t flips[NEIGHBORS] = { 0x33, 0x55, 0xaa, 0xcc };
        const struct desired_vip *vip = failover_desired(d, v);
        struct failover_check c = { FAILOVER_CHECK_ECHO, { vip->ip, vip->tcp_port, v->link.lan, { 0 } },
                d->verify_token + 2 * (uint32_t)failover_index(d, v) };
        unsigned round = v->probes_sent;
        bool proxy;

        if (!failover_is_due(d, v, v->next_ms, now_ms))
                return;
        if (v->pinged) {
                on_real_host(d, v, now_ms);
                return;
        }
        if (round < VERIFY_ROUNDS) {
                if (round % 4 != 3 &&
                        !failover_send_probe(d, v,
                                round < 3           ? v->mac
                                        : round < 7 ? NOBODY_MAC
                                                    : NULL,
                                now_ms)) {
                        failover_wake_vip(d, v, now_ms + VERIFY_GAP_MS);
                        return;
                }
                memcpy(c.to.mac, v->mac, 6);
                c.type = round % 2 && vip->tcp_port ? FAILOVER_CHECK_SYN : FAILOVER_CHECK_ECHO;
                (void)d->conf.check(d->conf.ctx, &c);
                if (round >= 1 && round <= NEIGHBORS) {
                        c = (struct failover_check){ FAILOVER_CHECK_RESOLVE, c.to, c.token + 1 };
                        c.to.ip.b[ip_bits(&vip->ip) / 8 - 1] ^= flips[round - 1];
                        (void)d->conf.check(d->conf.ctx, &c);
                }
                (void)d->conf.is_gateway(d->conf.ctx, failover_index(d, v), v->mac); /* Starts the lookup. */
                v->probes_sent++;
                v->next_ms = now_ms + VERIFY_GAP_MS;
                failover_wake_vip(d, v, v->next_ms);
                return;
        }
        proxy = !(v->replies & 0x0f) || __builtin_popcount(v->replies & 0xf0) >= 2 ||
                v->n_resolved >= NEIGHBORS || d->conf.is_gateway(d->conf.ctx, failover_index(d, v), v->mac);
        if (!proxy && v->replies & 0x100) {
                on_real_host(d, v, now_ms);
                return;
        }
        if (v->replies & 0x100) {
                memmove(v->proxy_macs[1], v->proxy_macs[0], 6);
                memcpy(v->proxy_macs[0], v->mac, 6);
                failover_emit(d, v, (struct failover_event){ .type = FAILOVER_EVENT_PROXY_ARP });
        }
        failover_enter(d, v, FAILOVER_PROBING, now_ms); /* A real host may answer as well. */
}

/* The peer's own statement outranks a frame, which may come from its kernel or from a stale entry. */
static void on_peer_claim(struct failover *d, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_slot *s = failover_slot_get(d, v, by);

        if (!s || failover_peer_is_reachable(d, by)) {
                failover_slot_mark(d, v, s);
                if (v->state != FAILOVER_BACKUP)
                        failover_enter(d, v, FAILOVER_PROBING, now_ms);
                return;
        }
        if (v->state == FAILOVER_BACKUP)
                return;
        s->known = false;
        memcpy(s->mac, mac, 6);
        failover_stand_down(d, v, FAILOVER_CAUSE_PEER_CONFLICT, by, now_ms);
}

void failover_first_use_on_claim(struct failover *d, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        bool same = v->blocked_ms && mac_equal(v->mac, mac);
        struct failover_slot *s;
        uint64_t age;

        if (by && by->speaks) {
                if (v->state == FAILOVER_BACKUP || v->state == FAILOVER_PROBING)
                        on_peer_claim(d, v, by, mac, now_ms);
                return;
        }
        if (by && (s = failover_slot_get(d, v, by))) {
                memcpy(s->mac, mac, 6);
                v->owner = v->last_owner = by;
        }
        if (v->state == FAILOVER_VERIFYING && same && v->probes_sent > 0)
                v->replies |= 1u << (v->probes_sent - 1);
        if (v->state != FAILOVER_PROBING)
                return;
        v->blocked_ms = v->blocked_ms ? v->blocked_ms : now_ms;
        d->status_changed |= !same;
        v->foreign &= same;
        v->pinged &= same;
        memcpy(v->mac, mac, 6);
        age = now_ms - v->blocked_ms;
        if (!v->probe_first && is_stopping(d, mute_predecessor(d, v), now_ms) && (by || age < SKEW_MS)) {
                block(d, v, age >= SKEW_MS, MIN(MAX(age / 32, MUTE_GAP_MS), MUTE_CHECK_MS), now_ms);
        } else if (!v->probe_first && !v->foreign && !d->conf.use_memberlist && age < SKEW_MS) {
                block(d, v, false, UNKNOWN_CHECK_MS, now_ms);
        } else if (same && v->reported && !v->pinged && (v->foreign || by)) {
                on_real_host(d, v, now_ms); /* Only a host that answered pings can be seen to go. */
        } else {
                v->pinged = false;
                v->n_resolved = 0;
                if (!by)
                        failover_send_hello(d, v, now_ms);
                failover_enter(d, v, FAILOVER_VERIFYING, now_ms);
        }
}

/* A mute speaker starts answering when it is the best candidate, and says nothing. */
static void presume_owner(
        struct failover *d, struct failover_vip *v, const struct failover_order *o, uint64_t now_ms)
{
        struct failover_peer *best = o->n > 0 && o->self != 0 ? o->v[0]->peer : NULL;

        if (best && !best->speaks && (best != v->owner || v->state != FAILOVER_BACKUP))
                failover_stand_down(d, v, FAILOVER_CAUSE_PEER_ELECTED, best, now_ms);
        if (!v->owner || o->ahead != 0)
                return;
        failover_watch_owner(d, v,
                v->owner->contact != CONTACT_OK && failover_peer_is_member(d, v->owner) ? WATCH_CHECK
                                                                                        : WATCH_FAST);
}

void failover_step_first_use(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        const struct failover_peer *was = v->owner;
        const struct failover_order o = failover_get_order(d, v);
        struct failover_peer *by = v->blocked_ms ? failover_peer_by_mac(d, v->mac) : NULL;

        presume_owner(d, v, &o, now_ms);
        if (v->owner != was)
                return;
        v->next_in_line = v->state == FAILOVER_BACKUP && v->owner && o.owner == 0 && o.ahead == 0;
        if (o.self == SIZE_MAX || (o.self > 0 && !o.v[0]->peer->speaks))
                v->waiting_ms = 0;
        if (o.self == SIZE_MAX || (o.self > 0 && !o.v[0]->peer->speaks) || must_wait(d, v, &o, now_ms)) {
                if (v->state != FAILOVER_BACKUP)
                        failover_stand_down(d, v, FAILOVER_CAUSE_PEER_ELECTED, v->owner, now_ms);
                return;
        }
        if (by && by->speaks &&
                v->state != FAILOVER_PROBING) { /* The unknown host has turned out to be a peer. */
                on_peer_claim(d, v, by, v->mac, now_ms);
                return;
        }
        if (v->state == FAILOVER_PROBING)
                step_probing(d, v, now_ms);
        else if (v->state == FAILOVER_VERIFYING)
                step_verifying(d, v, now_ms);
        else if (v->state == FAILOVER_BACKUP || failover_is_due(d, v, v->next_ms, now_ms))
                failover_enter(d, v, FAILOVER_PROBING, now_ms);
}
