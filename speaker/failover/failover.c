/* SPDX-License-Identifier: Apache-2.0 */
/* Core of the failover state machine: ranks the candidates, changes VIP states, and runs the timers. Input
 * functions only mark work, except when they report a reply to a probe. failover_tick() makes the decisions,
 * so that all input from one loop iteration is decided together. Evaluating one VIP costs a few comparisons,
 * and all VIPs are evaluated when a peer changes or a full set arrives. Pure: no I/O, clock or logging. */
#include "speaker/failover/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static const char *const states[DUTY_N_STATES] = { "silent", "probing", "asking", "holding", "owning",
        "yielding", "rechecking" };
static const char *const causes[DUTY_N_CAUSES] = { "first", "handed", "left", "died", "freed", "resumed",
        "elected", "withdrawn", "rival", "stranger" };

const char *duty_state_name(enum duty_state s)
{
        return states[s];
}

const char *duty_cause_name(enum duty_cause c)
{
        return causes[c];
}

/* ---- who is first ---- */

/* What a node has it may keep, and what nobody has goes to whom it belongs: it withholds itself from what others have. One of
 * MetalLB's has ceased to answer by then. */
static bool withholds(const struct duty *d, const struct post *p, const struct node *n)
{
        if (!p->holder || node_is_theirs(d, p->holder) || (p->holder == n && !p->voided))
                return false;
        return n == d->me ? d->withhold : n->meta && n->meta->withhold;
}

static bool leaves(const struct duty *d, const struct node *n)
{
        return n == d->me ? d->leaving : n->meta && n->meta->leaving;
}

/* It will not begin to answer for anything. */
static bool stands_back(const struct duty *d, const struct node *n)
{
        return leaves(d, n) || (n != d->me && n->meta && n->meta->out);
}

enum links { TRUSTED, SHAKY, OFF_SUBNET, SHAKY_OFF_SUBNET, DOWN, N_LINKS }; /* the best first */

/* After a switch has restarted, the links of all nodes are shaky. They still go before one that has not come back. */
static enum links links_of(const struct duty *d, size_t vip, size_t place)
{
        const struct desired_vip *v = &d->set->vips[vip];
        const struct line_place *at = &v->line->places[place];
        const struct meta *m = d->posts[vip].line[place]->meta;
        enum meta_able able = m ? meta_able(m, &v->ip, at->interfaces, at->n_interfaces) : META_ABLE, heard;

        if (able == META_ABLE || (able == META_OFF_SUBNET && !d->conf.require_subnet))
                return TRUSTED;
        heard = meta_heard(m, &v->ip, at->interfaces, at->n_interfaces);
        if (heard == META_UNABLE)
                return DOWN;
        if (heard == META_ABLE || !d->conf.require_subnet)
                return SHAKY;
        return able == META_OFF_SUBNET ? OFF_SUBNET : SHAKY_OFF_SUBNET;
}

/* What speaks against this node of ours; the line's order decides among equals. */
static unsigned penalty(const struct duty *d, size_t vip, size_t place)
{
        const struct node *n = d->posts[vip].line[place];

        return 2 * (links_of(d, vip, place) + (stands_back(d, n) ? N_LINKS : 0)) +
                withholds(d, &d->posts[vip], n);
}

/* Between two of MetalLB's, and between one of theirs and one of ours, the order alone decides, since theirs know of nothing
 * else. So one of theirs has an address as soon as none of ours is before it, however good its link is, and never where one is:
 * then it is silent, and ours settle it among themselves. */
struct node *duty_first(const struct duty *d, size_t vip, const struct node *without)
{
        const struct desired_vip *v = &d->set->vips[vip];
        const struct post *p = &d->posts[vip];
        struct node *best = NULL;
        unsigned least = UINT32_MAX;
        bool ours = false; /* one was there that stays */

        if (!v->line)
                return without == d->me ? NULL : d->me;
        for (size_t i = 0; i < v->line->n; i++) {
                struct node *n = p->line[i];
                unsigned against;

                if (n == without || !node_present(d, n))
                        continue;
                if (node_is_theirs(d, n)) {
                        if (!ours)
                                return n;
                        continue;
                }
                ours |= !stands_back(d, n);
                against = penalty(d, vip, i);
                if (against < least) {
                        least = against;
                        best = n;
                }
        }
        return best;
}

struct node *duty_followed(const struct duty *d, size_t vip)
{
        struct node *h = d->posts[vip].holder, *n = h && h != d->me ? h : duty_first(d, vip, d->me);

        return n && node_is_theirs(d, n) && node_present(d, n) ? n : NULL;
}

size_t duty_place(const struct duty *d, size_t vip, const struct node *n)
{
        for (size_t i = 0; i < line_count(d->set->vips[vip].line); i++)
                if (d->posts[vip].line[i] == n)
                        return i;
        return SIZE_MAX;
}

bool duty_before_us(const struct duty *d, size_t vip, const struct node *n)
{
        for (size_t i = 0; i < AHEAD_MAX; i++)
                if (d->posts[vip].ahead[i] == n)
                        return true;
        return duty_place(d, vip, n) < duty_place(d, vip, d->me);
}

/* ---- one address ---- */

void duty_say(struct duty *d, size_t vip, enum duty_event_type type, enum duty_cause why,
        const struct node *n, const uint8_t *mac)
{
        struct duty_event ev = {
                .type = type,
                .cause = why,
                .ip = d->set->vips[vip].ip,
                .node = n ? n->name : NULL,
                .state = d->posts[vip].state,
                .handed_ms = d->handed_ms,
        };

        if (mac)
                memcpy(ev.mac, mac, sizeof(ev.mac));
        if (type == DUTY_TAKEN && why == DUTY_DIED && n) {
                ev.asked_ms = (uint32_t)(d->posts[vip].since_ms - n->started_ms);
                ev.detected_ms =
                        n->missing_ms ? (uint32_t)(d->posts[vip].since_ms - n->missing_ms) : ev.asked_ms;
        }
        d->conf.event(d->conf.ctx, &ev);
}

static void enlist(struct duty *d, size_t vip, uint64_t due_ms)
{
        d->due_ms = MIN(d->due_ms, due_ms);
        if (d->posts[vip].waits)
                return;
        d->posts[vip].waits = true;
        d->waiting[d->n_waiting++] = vip;
}

void post_wait(struct duty *d, size_t vip, uint64_t until_ms)
{
        d->posts[vip].next_ms = until_ms;
        if (until_ms != NEVER) /* else tick_all() drops it */
                enlist(d, vip, until_ms);
}

void post_mark(struct duty *d, size_t vip, uint64_t now_ms)
{
        d->posts[vip].changed = true;
        enlist(d, vip, now_ms);
}

void post_set(struct duty *d, size_t vip, enum duty_state s, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        bool was = duty_answers(p->state);

        d->held_changed |= (p->state == DUTY_HOLD) != (s == DUTY_HOLD);
        p->state = s;
        p->since_ms = now_ms;
        post_wait(d, vip, s == DUTY_SILENT || s == DUTY_OWN || s == DUTY_ASK ? NEVER : now_ms);
        p->asked = 0;
        if (was != duty_answers(s))
                d->conf.own(d->conf.ctx, vip, !was);
}

void post_holder(struct post *p, struct node *n)
{
        if (p->holder != n)
                p->voided = p->heard = false;
        p->holder = n;
}

void post_own(struct duty *d, size_t vip, enum duty_cause why, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        struct node *from = p->holder == d->me ? NULL : p->holder;

        post_set(d, vip, DUTY_OWN, now_ms);
        p->fought_ms = 0;
        duty_say(d, vip, DUTY_TAKEN, why, from, NULL);
        post_holder(p, d->me);
}

void post_lose(struct duty *d, size_t vip, enum duty_cause why, struct node *to, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        bool answered = duty_answers(p->state) || p->state == DUTY_RECHECK;
        bool held = p->state == DUTY_HOLD && p->told;
        struct node *first;

        post_set(d, vip, DUTY_SILENT, now_ms);
        post_holder(p, to);
        first = duty_first(d, vip, NULL);
        d->dirty |= to && to != first && first != d->me; /* a third node takes it from that one */
        if (answered || held)
                duty_say(d, vip, answered ? DUTY_LOST : DUTY_PASSED, why, to, NULL);
}

/* None of its links that may carry the address has a carrier: whatever it says, nobody hears it. */
static bool cut_off(const struct duty *d, size_t vip, const struct node *n)
{
        size_t place = duty_place(d, vip, n);

        return place != SIZE_MAX && links_of(d, vip, place) == DOWN;
}

/* First in line is somebody else, or nobody. */
static void give_up(struct duty *d, size_t vip, struct node *to, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        /* It may have taken it before we knew that it was to: then nothing but an answer will be heard of it. */
        bool heard = p->fought_ms != 0 && now_ms - p->fought_ms < d->conf.hand_over_ms;

        if (p->state == DUTY_YIELD)
                return;
        if (p->state == DUTY_OWN && to && !cut_off(d, vip, d->me)) {
                post_set(d, vip, DUTY_YIELD, now_ms);
                p->told = p->speaks = false;
                post_wait(d, vip, now_ms + (heard ? 0 : YIELD_FIRST_MS));
        } else if (p->state != DUTY_SILENT) {
                post_lose(d, vip, to ? DUTY_ELECTED : DUTY_WITHDRAWN, to, now_ms);
        } else if (to && !(p->heard && !p->holder->gone && !node_present(d, p->holder))) {
                post_holder(p, to);
        }
}

/* It is ours by the line, and we are silent. A good-bye alone is not enough: it may have been recorded and sent again. One of ours
 * goes on answering after it, but not to its successor (duty_replies()), so that the question costs nothing; one of MetalLB's
 * answers to everybody until its process has ended. */
static void begin(struct duty *d, size_t vip, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];
        struct node *h = p->holder;

        if (!h || h == d->me) {
                if (d->conf.probes > 0 || d->set->vips[vip].ask || duty_followed(d, vip))
                        post_set(d, vip, DUTY_PROBE, now_ms);
                else
                        post_own(d, vip, DUTY_FIRST, now_ms);
        } else if (h->gone) {
                post_own(d, vip, h->status == DUTY_LEFT ? DUTY_LEFT_RING : DUTY_DIED, now_ms);
        } else if (node_present(d, h)) {
                if (node_is_theirs(d, h))
                        post_set(d, vip, DUTY_PROBE, now_ms);
                else
                        post_own(d, vip, DUTY_HANDED, now_ms);
        } else {
                post_set(d, vip, DUTY_ASK, now_ms);
        }
}

/* It lives, and has said that it cannot go on with what it answers for: it waits for us, or is silent already. */
static bool gives_away(const struct duty *d, size_t vip, const struct node *n)
{
        if (d->set->vips[vip].ask) /* an old set: who comes next is not known */
                return false;
        return d->posts[vip].voided || leaves(d, n) || cut_off(d, vip, n);
}

static void take(struct duty *d, size_t vip, uint64_t now_ms)
{
        struct post *p = &d->posts[vip];

        if ((p->state == DUTY_PROBE || p->state == DUTY_HOLD) && d->conf.probes == 0 &&
                !d->set->vips[vip].ask && !duty_followed(d, vip))
                post_own(d, vip, DUTY_FIRST, now_ms); /* whoever decides has decided */
        switch (p->state) {
        case DUTY_SILENT: begin(d, vip, now_ms); break;
        case DUTY_YIELD: /* it never stopped */
                post_set(d, vip, DUTY_OWN, now_ms);
                d->conf.announce(d->conf.ctx, vip);
                break;
        case DUTY_ASK: /* unless its owner is back or was given up since */
                if (p->holder->gone || node_present(d, p->holder))
                        begin(d, vip, now_ms);
                break;
        case DUTY_HOLD:
                if (!p->stranger && p->holder && p->holder != d->me &&
                        (!node_present(d, p->holder) || gives_away(d, vip, p->holder))) {
                        post_set(d, vip, DUTY_SILENT, now_ms);
                        begin(d, vip, now_ms);
                }
                break;
        case DUTY_PROBE:
        case DUTY_OWN:
        case DUTY_RECHECK:
        case DUTY_N_STATES: break;
        }
}

void post_consider(struct duty *d, size_t vip, uint64_t now_ms)
{
        struct node *first = duty_first(d, vip, NULL);

        d->posts[vip].changed = false;
        d->watch_changed = true;
        if (first != d->me) {
                give_up(d, vip, first, now_ms);
                if (first && !first->watched)
                        first->watched = d->conf.gossip && duty_first(d, vip, first) == d->me;
                return;
        }
        take(d, vip, now_ms);
        post_watch_rival(d, vip);
        /* Whom we took it from is pinged on, so that its return is noticed at once. */
        for (size_t i = 0; i < line_count(d->set->vips[vip].line) && d->conf.gossip; i++) {
                struct node *n = d->posts[vip].line[i];

                if (n == d->me)
                        break;
                n->watched |= n->gone || n->status == DUTY_DEAD;
        }
        for (size_t i = 0; i < AHEAD_MAX && d->conf.gossip; i++)
                if (d->posts[vip].ahead[i])
                        d->posts[vip].ahead[i]->watched |= d->posts[vip].ahead[i]->status == DUTY_DEAD;
}

static void consider_all(struct duty *d, uint64_t now_ms)
{
        d->dirty = false;
        d->watch_changed = true;
        for (struct node *n = d->nodes; n; n = n->hh.next)
                n->watched = n->gone && n->status == DUTY_ALIVE; /* only its answer tells that it is there */
        for (size_t i = 0; i < d->set->n; i++)
                post_consider(d, i, now_ms);
}

/* ---- input ---- */

static const struct desired empty_set;

int duty_new(struct duty **ret, const struct duty_conf *conf, uint64_t now_ms)
{
        CLEANUP(duty_freep) struct duty *d = calloc(1, sizeof(*d));

        if (!d)
                return -ENOMEM;
        d->conf = *conf;
        d->set = &empty_set;
        d->due_ms = NEVER;
        d->handed_ms = UINT32_MAX;
        d->tokens_ms = now_ms;
        d->tokens = DUTY_ASKS_AT_ONCE;
        d->me = node_get(d, conf->node);
        if (!d->me)
                return -ENOMEM;
        d->conf.node = d->me->name;
        *ret = TAKE(d);
        return 0;
}

struct duty *duty_free(struct duty *d)
{
        struct node *n, *next;

        if (!d)
                return NULL;
        HASH_ITER (hh, d->nodes, n, next)
                node_free(d, n);
        free(d->posts);
        free(d->waiting);
        free(d);
        return NULL;
}

/* It begins to withhold itself: it has restarted, or stood still, and knows nothing of what it had. */
static void void_holder(struct duty *d, const struct node *n)
{
        for (size_t i = 0; i < d->set->n; i++)
                d->posts[i].voided |= d->posts[i].holder == n;
}

int duty_member(struct duty *d, const char *name, enum duty_status status, struct meta *meta, uint64_t now_ms)
{
        struct node *n = node_get(d, name);

        if (!n) {
                free(meta);
                return -ENOMEM;
        }
        if (meta) {
                bool was = n->meta && n->meta->withhold;

                node_set_meta(d, n, meta);
                if (meta->withhold && !was)
                        void_holder(d, n);
        }
        if (n == d->me)
                return 0;
        if (status == DUTY_ALIVE && n->status != DUTY_ALIVE) {
                n->gone = false;
                n->missed = 0;
                n->missing_ms = 0;
                inquest_end(d, n);
                n->came_ms = now_ms;
                if (n->status != DUTY_UNKNOWN)
                        announce_to(d, n);
        }
        if (n->status != status)
                n->died_ms = now_ms; /* if it did */
        n->status = status;
        node_count_bare(d, n);
        d->dirty = true;
        d->due_ms = now_ms;
        return 0;
}

void duty_missed(struct duty *d, const char *name, unsigned in_a_row, uint64_t now_ms)
{
        struct node *n = node_find(d, name);

        if (!n || n == d->me)
                return;
        if (n->missed == 0) {
                n->missing_ms = now_ms;
                post_rival_missed(d, n, now_ms);
        }
        n->missed = MAX(in_a_row, 1u);
        n->missed_ms = now_ms;
        d->due_ms = now_ms;
}

void duty_back(struct duty *d, const char *name, uint64_t now_ms)
{
        struct node *n = node_find(d, name);

        if (!n)
                return;
        n->missed = 0;
        n->missing_ms = 0;
        if (n->status == DUTY_ALIVE)
                inquest_end(d, n);
        if (n->gone) {
                n->gone = false;
                d->dirty = true;
                announce_to(d, n);
        }
        d->due_ms = now_ms;
}

void duty_self(struct duty *d, struct meta *meta, uint64_t now_ms)
{
        node_set_meta(d, d->me, meta);
        d->dirty = true;
        d->due_ms = now_ms;
}

void duty_withhold(struct duty *d, uint64_t now_ms)
{
        if (d->conf.failback_ms == 0 || !d->conf.gossip)
                return;
        if (!d->withhold) {
                bool starts = d->set == &empty_set, again = d->back_ms != 0 && now_ms - d->back_ms < REST_MS;

                d->withhold_ms = again ? MIN(d->withhold_ms * 2, MAX(d->conf.failback_ms, WITHHOLD_MAX_MS))
                        : starts       ? MAX(d->conf.return_ms, d->conf.failback_ms)
                                       : d->conf.failback_ms;
                if (!starts || d->conf.return_ms > d->conf.failback_ms) /* a start alone is no relapse */
                        d->back_ms = now_ms;
                void_holder(d, d->me);
        }
        d->withhold = true;
        d->withhold_until_ms = now_ms + d->withhold_ms;
        d->dirty = true;
        d->due_ms = now_ms;
}

void duty_leave(struct duty *d, uint64_t now_ms)
{
        d->leaving = true;
        d->dirty = true;
        d->due_ms = now_ms;
}

void duty_stalled(struct duty *d, uint64_t now_ms)
{
        bool others = !d->conf.gossip; /* nobody tells who else may have been given what is ours */

        for (struct node *n = d->nodes; n; n = n->hh.next) {
                others |= n != d->me &&
                        (((n->in_line || n->holds) && node_present(d, n)) || node_may_live(n, now_ms));
                n->missed = 0; /* who did not answer was we */
                n->missing_ms = 0;
                inquest_end(d, n); /* answers were not waited for: from the beginning */
        }
        for (size_t i = 0; i < d->set->n && others; i++)
                if (duty_answers(d->posts[i].state))
                        post_set(d, i, DUTY_RECHECK, now_ms);
        d->due_ms = now_ms;
}

/* ---- time ---- */

/* That a ping was answered may not be told, when whom to ping has changed meanwhile; that one was missed is told each time. */
static void look_for_return(struct duty *d, struct node *n, uint64_t now_ms)
{
        if ((!n->gone && n->missed == 0) || n->status != DUTY_ALIVE)
                return;
        if (now_ms - n->missed_ms < NO_MISS_MS)
                d->due_ms = MIN(d->due_ms, n->missed_ms + NO_MISS_MS);
        else
                duty_back(d, n->name, now_ms);
}

/* A LAN that was in two may heal while gossip does not, and then neither owner announces anything. Only the node itself is
 * asked, as in a hold, wherever it stands: it may not know of us. */
static void look_on_lan(struct duty *d, struct node *n, uint64_t now_ms)
{
        uint64_t dead_ms = n->status == DUTY_DEAD ? now_ms - n->died_ms : 0;

        if ((!n->in_line && !n->holds && !node_may_live(n, now_ms)) || n->n_macs == 0 ||
                n->phase != NO_INQUEST || n->status == DUTY_LEFT || node_present(d, n))
                return;
        for (size_t i = 0; now_ms >= n->look_ms && i < d->set->n; i++) {
                size_t vip = n->looked++ % d->set->n;

                if (d->posts[vip].state == DUTY_OWN) {
                        for (size_t m = 0; m < MIN(n->n_macs, (size_t)REPS); m++)
                                (void)ask(d, vip, n->macs[m].mac, now_ms);
                        break;
                }
        }
        if (now_ms >= n->look_ms)
                n->look_ms = now_ms + MIN(MAX(dead_ms / 16, (uint64_t)LOOK_MS), (uint64_t)LOOK_MAX_MS);
        d->due_ms = MIN(d->due_ms, n->look_ms);
}

/* In the order in which they came; those that begin to wait meanwhile come next time. */
static void tick_waiting(struct duty *d, uint64_t now_ms)
{
        size_t kept = 0, end = d->n_waiting;

        for (size_t i = 0; i < end; i++) {
                size_t vip = d->waiting[i];
                struct post *p = &d->posts[vip];

                if (p->next_ms <= now_ms)
                        post_tick(d, vip, now_ms);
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

static void tick_all(struct duty *d, uint64_t now_ms)
{
        d->due_ms = d->withhold ? d->withhold_until_ms : NEVER;
        for (struct node *n = d->nodes; n; n = n->hh.next)
                look_for_return(d, n, now_ms);
        for (struct node *n = d->nodes; n; n = n->hh.next)
                inquest(d, n, now_ms);
        if (d->dirty) /* somebody was given up: its addresses are free now */
                consider_all(d, now_ms);
        for (struct node *n = d->nodes; n && d->conf.gossip; n = n->hh.next)
                look_on_lan(d, n, now_ms); /* at those from whom something was just taken, too */
        tick_waiting(d, now_ms);
        for (const struct node *n = d->nodes; n; n = n->hh.next)
                if (n->phase != NO_INQUEST)
                        d->due_ms = MIN(d->due_ms, n->next_ms);
}

void duty_tick(struct duty *d, uint64_t now_ms)
{
        if (d->withhold && now_ms >= d->withhold_until_ms) {
                d->withhold = false;
                d->dirty = true;
        }
        if (now_ms < d->due_ms && !d->dirty)
                return;
        if (d->dirty)
                consider_all(d, now_ms);
        for (size_t i = 0; i < d->n_waiting; i++)
                if (d->posts[d->waiting[i]].changed)
                        post_consider(d, d->waiting[i], now_ms);
        tick_all(d, now_ms);
        if (d->dirty)
                d->due_ms = now_ms;
        else
                d->due_ms = MAX(d->due_ms, now_ms + 1);
}

uint64_t duty_deadline(const struct duty *d)
{
        return d->due_ms;
}

/* ---- questions ---- */

bool duty_flags(struct duty *d, struct duty_flags *ret)
{
        const struct duty_flags was = d->told;

        *ret = d->told = (struct duty_flags){ .withhold = d->withhold,
                .leaving = d->leaving || d->set == &empty_set, /* for the others it is the same */
                .out = d->set->is_out };
        return ret->withhold != was.withhold || ret->leaving != was.leaving || ret->out != was.out;
}
