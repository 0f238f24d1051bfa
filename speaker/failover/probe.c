/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the failover state machine's ARP and NDP probes, and handles replies, announcements and timeouts.
 * Pure: no I/O, clock or logging.
 *
 * A VIP is probed individually before first use, while it is blocked, and after a stall. The liveness of an
 * owner is checked once per owner, by probing a small sample of that owner's VIPs. */
#include <string.h>

#include "speaker/failover/internal.h"

#define AGAIN_MS       UINT64_C(5)
#define AGAIN_MAX_MS   UINT64_C(250)
#define PAUSE_MS       300 /* for a better placed rival who asks for the same */
#define HELD_GAP_MS    200
#define SETTLE_MS      60 /* answers to the last broadcast question still come in */
#define HOLD_CHECK_MS  1000 /* a member answers for it, ... */
#define HOLD_FIRST_MS  250 /* ... and holds that began a moment ago often end as soon */
#define HOLD_APART_MS  300 /* two who hold the same for each other */
#define HOLD_SOON_MS   100 /* it may have been old news */
#define STRANGER_MS    5000
#define FOLLOW_ASKS    2 /* one of MetalLB's is silent after so many questions ... */
#define FOLLOW_GAP_MS  8 /* ... of which each has so long */
#define DISPUTE_MS     5000
#define YIELD_SOON_MS  100 /* between questions, for a moment ... */
#define YIELD_ASK_MS   400 /* ... and of many less often: */
#define YIELD_EACH_MS  5
#define YIELD_SPEAKS   8 /* questions of ours for one answer to it, that its hold can end */
#define YIELD_MAX_MS   5000 /* for a successor that could not be heard */
#define FIGHT_MS       10000
#define FIGHT_AGAIN_MS 300
#define INSIST_MS      2000
#define FRESH_MS       850 /* after taking, others' announcements are old news: three FIGHT_AGAIN_MS */

bool ask(struct duty *d, size_t vip, const uint8_t *mac, uint64_t now_ms)
{
        uint64_t more = (now_ms - d->tokens_ms) * DUTY_ASKS_PER_S / 1000;

        if (more > 0) {
                d->tokens = (unsigned)MIN(d->tokens + more, (uint64_t)DUTY_ASKS_AT_ONCE);
                d->tokens_ms = now_ms;
        }
        if (d->tokens == 0 || d->conf.ask(d->conf.ctx, vip, mac) == 0)
                return false;
        d->tokens--;
        return true;
}

/* When to try again what ask() did not do. The budget is full soon, and so are packet sockets open; a cable may be missing for days. */
static uint64_t again_ms(const struct duty *d, uint64_t since_ms, uint64_t now_ms)
{
        return now_ms +
                (d->tokens == 0 ? AGAIN_MS : MIN(MAX((now_ms - since_ms) / 8, AGAIN_MS), AGAIN_MAX_MS));
}

/* ---- is an owner gone? ---- */

void inquest_end(struct duty *d, struct node *n)
{
        d->held_changed |= n->held_said;
        n->phase = NO_INQUEST;
        n->held_said = false;
}

/* It would be heard if it announced the address. */
static bool in_earshot(const struct duty *d, size_t vip, const struct node *n)
{
        size_t place = n ? duty_place(d, vip, n) : SIZE_MAX;
        const struct line_place *at;

        if (place == SIZE_MAX || !n->meta || !d->me->meta)
                return false;
        at = &d->set->vips[vip].line->places[place];
        return meta_meets(n->meta, at->interfaces, at->n_interfaces, d->me->meta);
}

/* How well it can announce the address. META_UNABLE: not at all, or it does not tell. */
static enum meta_able able(const struct duty *d, size_t vip, const struct node *n)
{
        const struct desired_vip *v = &d->set->vips[vip];
        size_t place = duty_place(d, vip, n);

        if (place == SIZE_MAX || !n->meta || !n->meta->ours || n->meta->truncated)
                return META_UNABLE;
        return meta_able(
                n->meta, &v->ip, v->line->places[place].interfaces, v->line->places[place].n_interfaces);
}

/* It is on the address's LAN and we are not: from silence where we ask follows nothing. */
static bool is_far(const struct duty *d, size_t vip, const struct node *n)
{
        return able(d, vip, n) == META_ABLE && able(d, vip, d->me) == META_OFF_SUBNET &&
                !in_earshot(d, vip, n);
}

/* The address would be ours if @n were gone. */
static bool concerns(const struct duty *d, size_t vip, const struct node *n)
{
        const struct post *p = &d->posts[vip];

        if (p->holder != n)
                return false;
        if (p->state == DUTY_ASK)
                return true;
        return p->state == DUTY_SILENT && n->missed > 0 && duty_first(d, vip, NULL) == n &&
                duty_first(d, vip, n) == d->me && !is_far(d, vip, n);
}

bool inquest_holds(const struct duty *d, size_t vip)
{
        const struct node *h = d->posts[vip].holder;

        return h && h->phase == HELD && h->held_said && concerns(d, vip, h);
}

/* Up to REPS addresses, both families among them where there are both. */
static void choose_reps(const struct duty *d, struct node *n)
{
        unsigned of[2] = { 0, 0 };

        n->n_reps = 0;
        for (size_t i = 0; i < d->set->n && n->n_reps < REPS; i++) {
                unsigned family = d->set->vips[i].ip.family == IP_V6;

                if (of[family] < REPS / 2 && concerns(d, i, n)) {
                        of[family]++;
                        n->reps[n->n_reps++] = i;
                }
        }
}

static void given_up(struct duty *d, struct node *n)
{
        inquest_end(d, n);
        n->gone = true;
        d->dirty = true;
}

/* One of MetalLB's has said good-bye: it answers until its process has ended, and is asked often, since that is soon. */
static bool is_ending(const struct duty *d, const struct node *n, uint64_t now_ms)
{
        return n->status == DUTY_LEFT && node_is_theirs(d, n) && now_ms - n->died_ms < MOVE_MS;
}

static void asking(struct duty *d, struct node *n, uint64_t now_ms)
{
        bool ending = is_ending(d, n, now_ms);
        unsigned asks = ending ? FOLLOW_ASKS : DUTY_ASKS;

        if (now_ms < n->next_ms)
                return;
        if (n->asked >= asks && (n->status != DUTY_ALIVE || n->missed >= DUTY_MISSES)) {
                given_up(d, n);
                return;
        }
        for (size_t i = 0; i < n->n_reps; i++)
                if (!ask(d, n->reps[i], NULL, now_ms)) {
                        n->next_ms = again_ms(d, n->started_ms, now_ms);
                        return;
                }
        n->asked++;
        n->next_ms = now_ms + (ending ? FOLLOW_GAP_MS : n->asked >= asks ? DUTY_WAIT_MS : DUTY_ASK_GAP_MS);
}

/* One lost ping is no news. */
static void say_held(struct duty *d, struct node *n, size_t vip, uint64_t now_ms)
{
        if (n->held_said || (n->status == DUTY_ALIVE && n->missed < DUTY_MISSES) || is_ending(d, n, now_ms))
                return;
        n->held_said = true;
        d->held_changed = true;
        duty_say(d, vip, DUTY_HELD, DUTY_DIED, n, n->mac);
}

static void held(struct duty *d, struct node *n, uint64_t now_ms)
{
        bool ending = is_ending(d, n, now_ms);
        /* A hold that has just begun may be of a link that was back for a moment, and not of gossip that is cut. */
        uint64_t haste = n->answered_ms - n->started_ms < DUTY_HOLD_MS ? 2 : 1;

        if (now_ms - n->answered_ms >= (ending ? FOLLOW_ASKS * FOLLOW_GAP_MS : DUTY_HOLD_MS / haste)) {
                given_up(d, n);
                return;
        }
        if (now_ms < n->next_ms)
                return;
        for (size_t i = 0; i < (ending ? 1 : n->n_reps); i++)
                (void)ask(d, n->reps[i], n->mac, now_ms);
        say_held(d, n, n->reps[0], now_ms);
        n->next_ms = now_ms + (ending ? FOLLOW_GAP_MS : HELD_GAP_MS / haste);
}

void inquest(struct duty *d, struct node *n, uint64_t now_ms)
{
        if (n == d->me || n->gone || !d->conf.gossip || (n->status == DUTY_ALIVE && n->missed == 0))
                return;
        choose_reps(d, n);
        if (n->n_reps == 0) {
                inquest_end(d, n);
                return;
        }
        switch (n->phase) {
        case NO_INQUEST:
                n->phase = ASKING;
                n->started_ms = n->next_ms = now_ms;
                n->asked = 0;
                asking(d, n, now_ms);
                break;
        case ASKING: asking(d, n, now_ms); break;
        case HELD: held(d, n, now_ms); break;
        }
}

void inquest_rebase(struct duty *d, struct node *n)
{
        choose_reps(d, n);
        if (n->n_reps == 0)
                inquest_end(d, n);
}

void inquest_answered(
        struct duty *d, struct node *n, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        uint64_t settle = is_ending(d, n, now_ms) ? 0 : SETTLE_MS;

        if (n->phase == HELD) {
                if (memcmp(mac, n->mac, 6) == 0 && now_ms - n->started_ms >= settle)
                        n->answered_ms = now_ms;
                say_held(d, n, vip, now_ms);
                return;
        }
        n->phase = HELD;
        n->started_ms = n->answered_ms = now_ms;
        n->next_ms = now_ms + settle;
        memcpy(n->mac, mac, 6);
        d->due_ms = MIN(d->due_ms, n->next_ms);
        say_held(d, n, vip, now_ms);
}

/* ---- what one address waits for ---- */

/* One of MetalLB's answers for what is ours, and we have had no reason so far to think that it will not cease. */
static bool is_followed(const struct duty *d, const struct post *p)
{
        return p->state == DUTY_HOLD && !p->told && p->holder && node_is_theirs(d, p->holder);
}

void post_hold(
        struct duty *d, size_t vip, struct node *by, const uint8_t mac[static 6], bool say, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        bool member = by || duty_may_be_members(d, now_ms), told = p->state == DUTY_HOLD && p->told;
        uint64_t check_ms, pause;

        if (p->state == DUTY_RECHECK) /* for the others it was ours until now */
                post_lose(d, vip, member || !d->conf.gossip ? DUTY_RIVAL : DUTY_STRANGER, by, now_ms);
        if (p->state != DUTY_HOLD)
                p->held_ms = now_ms;
        check_ms = MIN(MAX((now_ms - p->held_ms) / 2, (uint64_t)HOLD_FIRST_MS), (uint64_t)HOLD_CHECK_MS);
        d->held_changed |= memcmp(p->mac, mac, sizeof(p->mac)) != 0;
        memcpy(p->mac, mac, sizeof(p->mac));
        post_set(d, vip, DUTY_HOLD, now_ms);
        p->told = told || say;
        d->held_changed |= p->stranger != (!member && p->told);
        p->stranger = !member && p->told;
        post_holder(p, by);
        post_watch_rival(d, vip);
        p->voided = false; /* whatever it has said before: it has it now */
        pause = !say ? HOLD_SOON_MS : member || !d->conf.gossip ? check_ms : STRANGER_MS;
        if (is_followed(d, p))
                pause = MAX((now_ms - p->held_ms) / 16, (uint64_t)FOLLOW_GAP_MS);
        if (by && told && node_present(d, by) && now_ms - by->disputed_ms >= DISPUTE_MS) {
                by->disputed_ms = now_ms;
                d->disputed = by;
        }
        /* Both may hold: not both again at the same moment. One of MetalLB's never does. */
        if (by && !node_is_theirs(d, by) && strcmp(by->name, d->me->name) < 0)
                pause += HOLD_APART_MS;
        post_wait(d, vip, now_ms + pause);
        if (say && !told)
                duty_say(d, vip, member ? DUTY_HELD : DUTY_CONFLICT, member ? DUTY_RIVAL : DUTY_STRANGER, by,
                        mac);
}

void post_watch_rival(struct duty *d, size_t vip)
{
        struct node *h = d->posts[vip].holder;

        if (d->posts[vip].state != DUTY_HOLD || !h || h->watched || !d->conf.gossip)
                return;
        h->watched = d->watch_changed = true;
}

void post_rival_missed(struct duty *d, const struct node *n, uint64_t now_ms)
{
        for (size_t i = 0; i < d->n_waiting; i++) {
                const struct post *p = &d->posts[d->waiting[i]];

                if (p->state == DUTY_HOLD && p->holder == n && p->asked == 0)
                        post_wait(d, d->waiting[i], now_ms);
        }
}

void post_is_members(struct duty *d, struct node *n)
{
        for (size_t i = 0; i < d->set->n; i++) {
                struct post *p = &d->posts[i];

                if (p->state != DUTY_HOLD || !p->stranger || duty_by_mac(d, p->mac) != n)
                        continue;
                p->stranger = p->told = false;
                d->held_changed = true;
                post_holder(p, n);
                post_wait(d, i, 0); /* it may be waiting for our question: see yielding() */
        }
}

/* Asks @times, @gap apart, and says whether all of it passed in silence. */
static bool asked_enough(struct duty *d, size_t vip, unsigned times, uint32_t gap, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];

        if (p->asked >= times)
                return true;
        if (!ask(d, vip, NULL, now_ms)) {
                post_wait(d, vip, again_ms(d, p->since_ms, now_ms));
                return false;
        }
        p->asked++;
        if (d->tokens < DUTY_ASKS_AT_ONCE / 2 && times > 1 && p->state != DUTY_HOLD)
                p->asked = times; /* many at once: one question each must do */
        post_wait(d, vip, now_ms + gap);
        return false;
}

/* Like asked_enough(), when one of MetalLB's has had the address until now. Its silence is all that tells us to begin. When very
 * many move at once, we begin without: two answers are better than none. */
static bool is_over(struct duty *d, size_t vip, uint64_t now_ms)
{
        return asked_enough(d, vip, FOLLOW_ASKS, FOLLOW_GAP_MS, now_ms) || d->tokens == 0;
}

static void probing(struct duty *d, size_t vip, uint64_t now_ms)
{
        const struct node *h = d->posts[vip].holder;
        unsigned probes = d->conf.probes > 0 ? d->conf.probes : DUTY_PROBES;

        if (!d->set->vips[vip].ask && duty_followed(d, vip)
                        ? is_over(d, vip, now_ms)
                        : asked_enough(d, vip, probes, d->conf.probe_gap_ms, now_ms))
                post_own(d, vip, h && h != d->me ? DUTY_HANDED : DUTY_FIRST, now_ms);
}

/* A rival was shown that it is ours. As long as we have only just taken it, it may need a moment. */
static void fighting(struct duty *d, size_t vip, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];

        if (p->asked > 0) { /* it has understood: the next time is another story */
                /* Who was doubted has not turned out a stranger. It has gone, and clients have its MAC. */
                if (post_is_doubted(p, now_ms) &&
                        (p->warned_ms == 0 || now_ms - p->warned_ms >= 2 * FIGHT_MS))
                        d->conf.announce(d->conf.ctx, vip);
                p->asked = 0;
                p->fought_ms = 0;
                post_wait(d, vip, NEVER);
                return;
        }
        (void)ask(d, vip, NULL, now_ms);
        p->asked = now_ms - p->since_ms >= FRESH_MS;
        post_wait(d, vip, now_ms + (p->asked ? FIGHT_AGAIN_MS : FRESH_MS));
}

/* Nobody has been heard who took it: the new owner may have had it all the time (the LAN was in two), may be slow, or may
 * believe that it is ours, since the API tells each node at another moment, and one of them nothing for as long as it is
 * gone. Silence would help nobody. */
static void yielding(struct duty *d, size_t vip, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        uint64_t age = now_ms - p->since_ms;
        struct node *first = duty_first(d, vip, NULL);

        if (age >= (d->leaving ? d->conf.hand_over_ms : YIELD_MAX_MS)) {
                if (d->leaving || !in_earshot(d, vip, first)) {
                        post_lose(d, vip, DUTY_ELECTED, first, now_ms);
                        return;
                }
                if (!p->told)
                        duty_say(d, vip, DUTY_KEPT, DUTY_ELECTED, first, NULL);
                p->told = true;
                p->speaks |= p->asked++ % YIELD_SPEAKS == 0;
        }
        (void)ask(d, vip, NULL, now_ms);
        post_wait(d, vip,
                now_ms +
                        (age < d->conf.hand_over_ms
                                        ? YIELD_SOON_MS
                                        : MAX((uint64_t)YIELD_ASK_MS, YIELD_EACH_MS * d->n_waiting)));
}

void post_tick(struct duty *d, size_t vip, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];

        switch (p->state) {
        case DUTY_PROBE: probing(d, vip, now_ms); break;
        case DUTY_HOLD:
                if (is_followed(d, p)) {
                        if (is_over(d, vip, now_ms))
                                post_own(d, vip, DUTY_HANDED, now_ms);
                } else if (asked_enough(d, vip, DUTY_ASKS, DUTY_PROBE_GAP_MS, now_ms))
                        post_own(d, vip, DUTY_FREED, now_ms);
                break;
        case DUTY_RECHECK:
                if (asked_enough(d, vip, DUTY_PROBES, DUTY_WAIT_MS, now_ms)) {
                        post_set(d, vip, DUTY_OWN, now_ms);
                        duty_say(d, vip, DUTY_TAKEN, DUTY_RESUMED, NULL, NULL);
                        post_consider(d, vip, now_ms);
                }
                break;
        case DUTY_YIELD: yielding(d, vip, now_ms); break;
        case DUTY_OWN: fighting(d, vip, now_ms); break;
        case DUTY_SILENT:
        case DUTY_ASK:
        case DUTY_N_STATES: post_wait(d, vip, NEVER); break;
        }
}

/* ---- what is heard ---- */

/* It may have announced our addresses, or have answered for them, while it was away. Both sides learn of that now, and
 * whoever goes on owning an address announces it last. */
void announce_to(struct duty *d, const struct node *n)
{
        for (size_t i = 0; i < d->set->n; i++)
                if (d->posts[i].state == DUTY_OWN && (duty_place(d, i, n) != SIZE_MAX || !n->in_line))
                        d->conf.announce(d->conf.ctx, i);
}

/* A stranger claims what we announce. */
static void stranger(struct duty *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct post *p = &d->posts[vip];

        if (d->conf.policy == DUTY_GIVE_IN) {
                post_lose(d, vip, DUTY_STRANGER, NULL, now_ms);
                post_hold(d, vip, NULL, mac, true, now_ms);
                return;
        }
        memcpy(p->foe, mac, sizeof(p->foe));
        if (d->conf.policy == DUTY_DEFEND && (p->defended_ms == 0 || now_ms - p->defended_ms >= FIGHT_MS)) {
                p->defended_ms = now_ms;
                d->conf.announce(d->conf.ctx, vip);
        }
        if (p->warned_ms == 0 || now_ms - p->warned_ms >= FIGHT_MS) {
                p->warned_ms = now_ms;
                duty_say(d, vip, DUTY_CONFLICT, DUTY_STRANGER, NULL, mac);
        }
}

/* The ends of lines are not kept: of two that do not know which of them is before the other, one must know it all the same.
 * Not for long: we may be a stranger to it. */
static bool insists(const struct duty *d, size_t vip, const struct node *by, uint64_t now_ms)
{
        return by && now_ms - by->met_ms < INSIST_MS && duty_place(d, vip, by) == SIZE_MAX &&
                strcmp(d->me->name, by->name) < 0;
}

/* It hears what is ours at once, not address by address as it announces them. */
static void meet(struct duty *d, struct node *n, uint64_t now_ms)
{
        if (node_present(d, n) || (n->met_ms != 0 && now_ms - n->met_ms < FIGHT_MS))
                return;
        n->met_ms = now_ms;
        announce_to(d, n);
}

/* A member (@by NULL: one of MetalLB's, we do not know which) announces what we own. */
static void rival(struct duty *d, size_t vip, struct node *by, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        bool better = by && duty_before_us(d, vip, by);

        if (better && !node_present(d, by)) { /* the ring takes it for dead, and the LAN does not */
                by->gone = false;
                d->dirty = true;
                post_lose(d, vip, DUTY_ELECTED, by, now_ms);
                announce_to(d, by);
        } else if (better) { /* most likely it has its reasons, and we shall hear of them in a moment */
                post_lose(d, vip, DUTY_ELECTED, by, now_ms);
                if (duty_first(d, vip, NULL) == d->me)
                        post_hold(d, vip, by, mac, false, now_ms);
        } else if (p->fought_ms == 0 || now_ms - p->fought_ms >= FIGHT_MS ||
                (now_ms - p->fought_ms >= FIGHT_AGAIN_MS &&
                        (now_ms - p->since_ms < FRESH_MS || insists(d, vip, by, now_ms)))) {
                p->fought_ms = now_ms;
                p->asked = 0;
                post_wait(d, vip, now_ms + FIGHT_AGAIN_MS); /* then ask whether it has understood */
                d->conf.announce(d->conf.ctx, vip);
                if (by)
                        meet(d, by, now_ms);
        } else if (now_ms - p->fought_ms >= FIGHT_AGAIN_MS && now_ms - p->since_ms >= FRESH_MS) {
                post_lose(d, vip, DUTY_RIVAL, by, now_ms);
                post_hold(d, vip, by, mac, true, now_ms);
        }
}

/* One of MetalLB's may have heard before us that it has moved, or not yet. If it is ours all the same when everybody has heard, the
 * LAN is asked. */
static void doubt(struct duty *d, size_t vip, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];

        if (post_is_doubted(p, now_ms))
                return;
        p->doubted_ms = now_ms;
        p->asked = 0;
        post_wait(d, vip, now_ms + MOVE_MS);
}

/* The API and the ring tell one node later than another that an address has moved. */
static bool is_new(const struct post *p, uint64_t now_ms)
{
        return p->state != DUTY_HOLD || now_ms - p->held_ms < MOVE_MS;
}

/* A MAC that nobody has told may be a member's: in a moment we know. Without a ring it may be of any node that has the address,
 * and does not know yet that it is ours. */
static bool may_explain(const struct duty *d, const struct post *p, uint64_t now_ms)
{
        return duty_may_be_members(d, now_ms) || (!d->conf.gossip && is_new(p, now_ms));
}

/* We asked, before using it for the first time or after a stall, and somebody has it. */
static void found_taken(
        struct duty *d, size_t vip, struct node *by, const uint8_t mac[static 6], uint64_t now_ms)
{
        const struct post *p = &d->posts[vip];
        bool stalled = p->state == DUTY_RECHECK, new = is_new(p, now_ms);
        struct node *theirs = by ? by
                : new            ? duty_followed(d, vip)
                                 : NULL; /* not all of its MACs are known */

        if (stalled && !by && memcmp(p->foe, mac, sizeof(p->foe)) == 0 && !duty_may_be_members(d, now_ms))
                return; /* it was ours all the same before; one that we have not met may be a new node */
        if (d->set->vips[vip].ask) { /* what we know is old: whoever has it knows better */
                post_hold(d, vip, by, mac, true, now_ms);
                return;
        }
        if (theirs && node_is_theirs(d, theirs) && node_present(d, theirs)) {
                post_hold(d, vip, theirs, mac, !new, now_ms);
                if (stalled)
                        duty_withhold(d, now_ms);
                return;
        }
        if (!by) {
                if (may_explain(d, p, now_ms)) {
                        post_hold(d, vip, NULL, mac, false, now_ms);
                        return;
                }
                if (d->conf.policy == DUTY_WARN) {
                        post_own(d, vip, DUTY_FIRST, now_ms);
                        duty_say(d, vip, DUTY_CONFLICT, DUTY_STRANGER, NULL, mac);
                } else {
                        post_hold(d, vip, NULL, mac, true, now_ms);
                }
                return;
        }
        post_lose(d, vip, DUTY_RIVAL, by, now_ms);
        if (stalled)
                duty_withhold(d, now_ms);
        /* It hands over; or it is the better one; or the ring takes it for dead, and the LAN does not. */
        post_consider(d, vip, now_ms);
}

/* Whoever it is: the owner that we think gone, another member that was quicker, or a stranger. */
static void claimed_silent(
        struct duty *d, size_t vip, struct node *by, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        struct node *h = p->holder;
        bool known = h && h->meta && h->meta->ours;

        if (h && h != d->me && h->phase != NO_INQUEST && (by == h || (!by && !known))) {
                inquest_answered(d, h, vip, mac, now_ms);
                return;
        }
        if (by && by == h && node_present(d, h))
                return; /* it has come back just now, and gives it away */
        if (by &&
                !node_present(d, by)) { /* the ring has not told yet that it is there, or takes it for dead */
                post_holder(p, by);
                p->heard = true;
                d->dirty = true;
        } else if (p->state == DUTY_ASK) {
                post_hold(d, vip, by, mac, true, now_ms);
        }
}

/* Whoever has just started takes the first in line for the owner; but that one may want nothing for a while, and @mac has it. */
static void correct_holder(struct duty *d, size_t vip, const uint8_t mac[static 6])
{
        struct post *p = &d->posts[vip];
        struct node *by;

        if (!p->holder || !p->holder->meta || !p->holder->meta->withhold)
                return;
        by = duty_by_mac(d, mac);
        if (!by || by == p->holder || !node_present(d, by))
                return;
        post_holder(p, by);
        d->dirty = true;
}

void duty_claimed(struct duty *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        struct node *by;

        if (p->state == DUTY_SILENT && !p->heard && (!p->holder || p->holder->phase == NO_INQUEST)) {
                correct_holder(d, vip, mac); /* else it is none of our business */
                return;
        }
        by = duty_by_mac(d, mac);
        if (p->state == DUTY_SILENT && p->heard && by && by == duty_first(d, vip, NULL)) { /* it has it now */
                post_holder(p, by);
                return;
        }
        switch (p->state) {
        case DUTY_OWN:
                if (duty_is_strangers(d, vip, mac, now_ms))
                        stranger(d, vip, mac, now_ms);
                else if (by || duty_may_be_members(d, now_ms))
                        rival(d, vip, by, mac, now_ms);
                else
                        doubt(d, vip, now_ms);
                break;
        case DUTY_YIELD:
                d->handed_ms = (uint32_t)MIN(now_ms - p->since_ms, (uint64_t)UINT32_MAX - 1);
                post_lose(d, vip, DUTY_ELECTED, by ? by : duty_first(d, vip, NULL), now_ms);
                d->handed_ms = UINT32_MAX;
                break;
        case DUTY_PROBE:
        case DUTY_RECHECK: found_taken(d, vip, by, mac, now_ms); break;
        case DUTY_HOLD:
                if (is_followed(d, p) || (!by && !p->holder && !p->told)) /* still undecided */
                        found_taken(d, vip, by, mac, now_ms);
                else
                        post_hold(d, vip, by, mac, true, now_ms);
                break;
        case DUTY_SILENT:
        case DUTY_ASK: claimed_silent(d, vip, by, mac, now_ms); break;
        case DUTY_N_STATES: break;
        }
}

/* @n asks for what we are about to take. Where we know that it lives, we have passed it over for what it has said of itself, and
 * it will not begin. It asks for another reason, and may go on with that for ever: it gives the address away, say. */
static bool may_go_first(const struct duty *d, size_t vip, const struct node *n)
{
        return !node_present(d, n) && duty_place(d, vip, n) < duty_place(d, vip, d->me);
}

void duty_asked(struct duty *d, size_t vip, const uint8_t mac[static 6], bool probe,
        const uint8_t own[static 6], uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        struct node *by, *h = p->holder;
        bool inquest = h && h->phase == ASKING && concerns(d, vip, h); /* our share of its addresses */

        if (p->speaks && duty_by_mac(d, mac) == duty_first(d, vip, NULL))
                p->speaks = false;
        if (p->state != DUTY_PROBE && !inquest) /* whoever asks, it is a question */
                return;
        by = duty_by_mac(d, mac);
        if (!by && p->state == DUTY_PROBE && probe && memcmp(mac, own, 6) < 0)
                found_taken(d, vip, NULL, mac, now_ms);
        if (!by || by == h || !may_go_first(d, vip, by))
                return;
        if (p->state == DUTY_PROBE) {
                p->asked = 0;
                post_wait(d, vip, now_ms + PAUSE_MS);
        } else {
                h->asked = 0;
                h->next_ms = now_ms + PAUSE_MS;
        }
}

/* ---- witness ---- */

bool duty_is_witness(const struct duty *d, size_t vip, const char **ret_owner)
{
        const struct post *p = &d->posts[vip];
        const struct node *owner = p->holder;

        if (p->state != DUTY_SILENT || d->leaving || !owner || owner == d->me || owner->missed > 0 ||
                owner->phase != NO_INQUEST || duty_first(d, vip, NULL) != owner ||
                duty_first(d, vip, owner) != d->me || is_far(d, vip, owner))
                return false;
        *ret_owner = owner->name;
        return true;
}

bool duty_is_owners(const struct duty *d, size_t vip, const uint8_t mac[static 6])
{
        const struct node *owner = d->posts[vip].holder, *by = duty_by_mac(d, mac);

        return owner && (by == owner || (!by && (!owner->meta || !owner->meta->ours)));
}
