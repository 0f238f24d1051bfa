/* SPDX-License-Identifier: Apache-2.0 */
/* The forwarding check: tests whether a peer's node passes a client's traffic on, by sending a TCP SYN for a
 * VIP to that node's MAC address. Pure: no I/O, clock or logging.
 *
 * A verdict covers all VIPs of one LAN and address family (a scope), because the faults in question affect a
 * whole node or link. A check is one SYN. If that goes unanswered, a burst follows, which the first SYN-ACK
 * ends. The burst also sends the SYNs for one VIP through a third candidate, and has the peer send them through
 * this node. failover_forwarding_verdict() judges the result. The burst is long, so that a Service with some dead
 * Pods does not fail a healthy node by chance. */
#include "speaker/layer2/failover/internal.h"

#define REPEATS 4 /* Number of consecutive checks that use the same VIP, if it answers. */
#define BURST   24
#define REFERENCE_UNTIL \
        16 /* A later SYN through another node may only show that the Pods have just come back. */
#define FIRST_WAIT 4 /* The wait for the first SYN-ACK, in gaps of a burst. */
#define LAST_WAIT  7 /* The same, for the last one. */

/* A token is the check's token, plus one of these, plus the round. */
enum { TOKEN_COMPARED = 0, TOKEN_OTHER = 32, TOKEN_REFERENCE = 64, TOKEN_PING = 96, TOKEN_END = 128 };

/* ---- Choosing VIPs and nodes ---- */

static bool is_in_scope(
        const struct failover *fo, const struct failover_vip *v, const struct failover_scope *s)
{
        return s->lan == v->link.lan && s->family == failover_desired(fo, v)->ip.family;
}

static struct failover_scope *scope_of(
        const struct failover *fo, const struct failover_vip *v, struct failover_peer *p)
{
        for (struct failover_scope *s = p->scopes; s < p->scopes + SCOPES_MAX && s->lan != 0; s++)
                if (is_in_scope(fo, v, s))
                        return s;
        return NULL;
}

/* True if the node of @slot should be able to forward the VIP on this node's LAN. */
static bool can_test(const struct failover_vip *v, const struct failover_slot *slot)
{
        const bool has_part = slot && (failover_is_listed(v, slot) || slot->peer == v->owner);
        bool is_on_another_lan;

        if (!has_part)
                return false;
        if (!mac_is_set(slot->mac))
                return false;
        if (!slot->known)
                return true;
        is_on_another_lan = v->link.fitness == FITNESS_OFF_SUBNET && slot->fitness == FITNESS_FIT;
        return fitness_can_announce(slot->fitness) && !is_on_another_lan;
}

enum { HAS_PORT = 1, ANSWERS = 2, COMPARABLE = 4 }; /* What a VIP must have to be chosen. */

static bool suits(const struct failover *fo, const struct failover_vip *v, const struct failover_peer *p,
        const struct failover_scope *s, unsigned needs)
{
        const struct desired_vip *vip = failover_desired(fo, v);
        const unsigned has = (vip->tcp_port ? HAS_PORT : 0) | (v->answers ? ANSWERS : 0) |
                (vip->comparable ? COMPARABLE : 0);

        return (has & needs) == needs && is_in_scope(fo, v, s) && can_test(v, failover_slot_find(v, p));
}

/* Returns the next VIP after *cursor that suits, or NULL. */
static struct failover_vip *next_vip(struct failover *fo, const struct failover_peer *p,
        const struct failover_scope *s, size_t *cursor, unsigned needs)
{
        for (size_t i = 1; i <= fo->set->n; i++) {
                const size_t at = (*cursor + i) % fo->set->n;

                if (suits(fo, &fo->vips[at], p, s, needs)) {
                        *cursor = at;
                        return &fo->vips[at];
                }
        }
        return NULL;
}

/* Returns the VIP with that address if it still suits, or NULL. */
static struct failover_vip *find_vip(struct failover *fo, const struct failover_peer *p,
        const struct failover_scope *s, const struct ip *ip, unsigned needs)
{
        struct failover_vip *v = ip->family != IP_NONE ? failover_find_vip(fo, ip) : NULL;

        return v && suits(fo, v, p, s, needs) ? v : NULL;
}

/* The first round takes the VIPs in turn, and so finds out which of them answer at all. It repeats a VIP that
 * answers, because the kernel resolves each new one in order to reset the connection. */
static struct failover_vip *choose_first(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s)
{
        const bool repeats = s->n_checks % REPEATS != 0 && s->verdict == VERDICT_PASSED;
        struct failover_vip *v = repeats ? find_vip(fo, p, s, &s->burst.first, HAS_PORT | ANSWERS) : NULL;

        if (failover_verdict_fails(s->verdict))
                v = next_vip(fo, p, s, &s->first_cursor, HAS_PORT | ANSWERS);
        if (!v)
                v = next_vip(fo, p, s, &s->first_cursor, HAS_PORT);
        return v ? v : next_vip(fo, p, s, &s->first_cursor, 0);
}

/* Any Service can decide a failback, but only a comparable one can fail a node. */
static struct failover_vip *choose_compared(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s)
{
        static const unsigned choices[] = { HAS_PORT | COMPARABLE | ANSWERS, HAS_PORT | COMPARABLE,
                HAS_PORT | ANSWERS, HAS_PORT };
        struct failover_vip *v = NULL;

        for (size_t i = 0; i < ARRAY_LEN(choices) && !v; i++) {
                const bool allowed = choices[i] & COMPARABLE || s->burst.for_failback;

                if (allowed)
                        v = next_vip(fo, p, s, &s->compared_cursor, choices[i]);
        }
        return v;
}

/* Some faults follow the load. A node that has had one is no reference, or the VIP would move in a circle. */
static bool is_trusted(const struct failover *fo, const struct failover_peer *p, uint64_t now_ms)
{
        return !is_within(p->burst_failed_ms, fo->ms.m, now_ms) && !failover_peer_has_failed(p, now_ms);
}

/* Returns a trusted third candidate if there is one, or else any; or NULL. The checks take them in turn. */
static const struct failover_peer *choose_third_node(const struct failover *fo, const struct failover_vip *v,
        const struct failover_peer *p, const struct failover_scope *s, uint64_t now_ms)
{
        const struct failover_peer *any = NULL;

        for (size_t i = 0; i < v->n_listed; i++) {
                const struct failover_slot *slot = &v->slots[(s->n_checks + i) % v->n_listed];
                const bool is_third = slot->peer != p && slot->peer != fo->self && can_test(v, slot) &&
                        slot->peer->contact != CONTACT_LOST;

                if (!is_third)
                        continue;
                if (is_trusted(fo, slot->peer, now_ms))
                        return slot->peer;
                any = slot->peer;
        }
        return any;
}

static const struct failover_slot *find_third_node(
        const struct failover_vip *v, const struct failover_burst *b)
{
        for (const struct failover_slot *slot = v->slots; slot < v->slots + v->n_listed; slot++)
                if (slot->peer->id == b->third_node)
                        return slot;
        return NULL;
}

/* ---- Ending a check ---- */

static void report_verdict(struct failover *fo, struct failover_peer *p, const struct failover_scope *s)
{
        const struct ip *ip = s->verdict == VERDICT_NO_FORWARDING ? &s->burst.compared : &s->burst.first;
        const struct failover_vip *example = failover_find_vip(fo, ip);
        const bool has_event = failover_verdict_fails(s->verdict) && example;

        for (struct failover_vip *v = fo->vips; v < fo->vips + fo->set->n; v++)
                if (is_in_scope(fo, v, s))
                        failover_slot_mark(fo, v, failover_slot_find(v, p));
        if (has_event)
                failover_emit(fo, example,
                        (struct failover_event){ .type = FAILOVER_EVENT_NOT_FORWARDING, .node = p->name });
        failover_wake_all(fo);
}

/* A peer with more than two scopes is checked less often, so that the number of SYNs stays the same. */
static uint64_t period_ms(const struct failover_peer *p)
{
        unsigned n_scopes = 0;

        for (size_t i = 0; i < SCOPES_MAX; i++)
                n_scopes += p->scopes[i].wanted;
        return FAILOVER_CHECK_PERIOD_MS * MAX(n_scopes, 2u) / 2;
}

static void conclude(struct failover *fo, struct failover_peer *p, struct failover_scope *s,
        enum failover_verdict verdict, uint64_t now_ms)
{
        const bool changed = failover_verdict_fails(verdict) != failover_verdict_fails(s->verdict);

        s->next_ms = s->burst.started_ms + period_ms(p);
        s->burst.round = 0;
        s->verdict = verdict;
        s->verdict_ms = s->burst.for_failback ? now_ms : 0;
        if (verdict == VERDICT_NO_FORWARDING) /* The loss of a LAN does not follow the load. */
                p->check_failed_ms = now_ms;
        if (changed)
                report_verdict(fo, p, s);
        if (s->decides_failback)
                failover_wake_all(fo);
}

/* True if a witness has answered since the last call for this burst. */
static bool take_witness(const struct failover *fo, struct failover_scope *s, uint64_t now_ms)
{
        const bool answered =
                failover_best_witness_ms(failover_lan_evidence(fo, s->lan)) > s->burst.witness_mark_ms;

        s->burst.witness_mark_ms = now_ms;
        return answered;
}

static void end_burst(struct failover *fo, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        struct failover_burst *b = &s->burst;
        struct failover_burst_evidence *e = &b->evidence;
        struct failover_vip *v = b->by_syn ? find_vip(fo, p, s, &b->compared, HAS_PORT) : NULL;
        const struct failover_slot *third = v ? find_third_node(v, b) : NULL;
        const bool passed_elsewhere = e->third_node.passed + e->this_node.passed > 0;
        /* Nothing suggests that the next burst would have another result. On a node that has just returned, kube-proxy
         * or the Pods may still be starting. */
        const bool futile =
                !passed_elsewhere && !(v && v->answers) && !is_within(s->failback_ms, 2 * fo->ms.m, now_ms);

        e->comparable = v && failover_desired(fo, v)->comparable && v->endpoints_ms + fo->ms.m <= now_ms;
        e->has_failed = failover_verdict_fails(s->verdict);
        e->used_to_ping = s->pinged;
        e->witnessed = take_witness(fo, s, now_ms) && b->early_witness;
        e->third_node.trusted = third && is_trusted(fo, third->peer, now_ms);
        e->this_node.trusted = is_trusted(fo, fo->self, now_ms);
        p->burst_failed_ms = now_ms;
        if (v)
                v->answers = passed_elsewhere;
        conclude(fo, p, s, failover_forwarding_verdict(e), now_ms);
        if (s->verdict != VERDICT_INCONCLUSIVE)
                return;
        if (futile)
                s->next_ms = b->started_ms + FAILOVER_METALLB_MS;
}

/* Clients may be waiting for a failback. A wrong verdict on it does no more than MetalLB does, or lasts only until
 * the burst ends, so it needs fewer SYNs than a failure. */
static void judge_failback_early(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        const struct failover_burst *b = &s->burst;
        const bool is_awaited = b->for_failback && !failover_verdict_fails(s->verdict);
        const bool has_evidence =
                b->round > FIRST_WAIT && now_ms - b->started_ms >= 2 * FAILOVER_REPLY_MS + p->rtt_ms;
        const bool judges = is_awaited && has_evidence;
        struct failover_burst_evidence e = b->evidence;
        enum failover_verdict verdict;
        bool is_news;

        if (!judges)
                return;
        e.witnessed = failover_best_witness_ms(failover_lan_evidence(fo, s->lan)) > b->started_ms;
        verdict = failover_forwarding_verdict(&e);
        assert(!failover_verdict_fails(verdict));
        is_news = s->verdict_ms == 0 || verdict != s->verdict;
        if (is_news)
                failover_wake_all(fo);
        s->verdict = verdict;
        s->verdict_ms = now_ms;
}

/* ---- Running a check ---- */

/* Returns false if nothing was sent. */
static bool test_peer(struct failover *fo, const struct failover_vip *v, const struct failover_peer *p,
        struct failover_burst *b, unsigned offset)
{
        b->third_party |= (uint64_t)(v->owner != p && v->owner != fo->self) << offset;
        return failover_send_syn(fo, v, failover_slot_find(v, p)->mac, b->token + offset);
}

/* Sends the first @n kinds of ping, because a firewall may drop some kinds. */
static void ping_peer(struct failover *fo, const struct failover_vip *v, const struct failover_peer *p,
        const struct failover_burst *b, unsigned n)
{
        const struct failover_route to = failover_route_to(v, failover_slot_find(v, p)->mac);

        for (unsigned kind = 0; kind < n; kind++)
                (void)failover_send_ping(fo, p, &to, v, kind, b->token + TOKEN_PING + b->round);
}

static void start_check(
        struct failover *fo, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        const bool was_healthy = s->pinged && s->verdict == VERDICT_PASSED;
        const bool continues_failback = is_within(s->burst.started_ms, 2 * fo->ms.m, now_ms);
        struct failover_burst *b = &s->burst;
        struct failover_vip *v;

        if (!continues_failback)
                s->failback_ms = 0;
        track_since(&s->failback_ms, s->decides_failback, now_ms);
        s->n_checks++;
        v = choose_first(fo, p, s);
        *b = (struct failover_burst){ .started_ms = now_ms,
                .token = (uint32_t)rng_next(&fo->rng),
                .for_failback = s->decides_failback,
                .witness_mark_ms = now_ms };
        if (!v) {
                conclude(fo, p, s, VERDICT_INCONCLUSIVE, now_ms);
                return;
        }
        b->first = failover_desired(fo, v)->ip;
        b->by_syn = test_peer(fo, v, p, b, TOKEN_OTHER);
        if (!was_healthy)
                ping_peer(fo, v, p, b, PING_VIP);
        else if (!b->by_syn)
                ping_peer(fo, v, p, b, 1);
        b->round = 1;
        s->next_ms = now_ms + FIRST_WAIT * fo->ms.burst_gap;
        if (v->syns == UNCHECKED_SYNS)
                return;
        if (++v->syns == UNCHECKED_SYNS)
                fo->status_changed |= !v->answered;
}

static void send_references(
        struct failover *fo, struct failover_vip *v, const struct failover_peer *p, struct failover_burst *b)
{
        const struct failover_slot *third = find_third_node(v, b);

        if (third)
                b->evidence.third_node.sent +=
                        failover_send_syn(fo, v, third->mac, b->token + TOKEN_REFERENCE + b->round);
        failover_slot_mark(fo, v, failover_slot_find(v, p)); /* Sends OWNERSHIP_TEST_ME. */
}

/* The node passes with a SYN-ACK for any Service, so each round also tries another VIP. */
static void send_syns(
        struct failover *fo, struct failover_vip *v, const struct failover_peer *p, struct failover_scope *s)
{
        const struct failover_vip *other = next_vip(fo, p, s, &s->other_cursor, HAS_PORT | ANSWERS);
        const bool has_other = other && other != v;
        struct failover_burst *b = &s->burst;

        (void)test_peer(fo, v, p, b, TOKEN_COMPARED + b->round);
        if (has_other)
                (void)test_peer(fo, other, p, b, TOKEN_OTHER + b->round);
}

static void send_round(
        struct failover *fo, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        struct failover_burst *b = &s->burst;
        struct failover_vip *v = find_vip(fo, p, s, &b->compared, 0);

        if (!v) { /* The VIP is gone, or is no longer the peer's business. */
                conclude(fo, p, s, failover_verdict_fails(s->verdict) ? s->verdict : VERDICT_NONE, now_ms);
                return;
        }
        if (b->round == 1) /* The peer has missed a reply since the last verdict. */
                s->verdict_ms = 0;
        judge_failback_early(fo, p, s, now_ms);
        if (b->by_syn)
                send_syns(fo, v, p, s);
        if (b->round <= REFERENCE_UNTIL)
                send_references(fo, v, p, b);
        if (b->round == REFERENCE_UNTIL)
                b->early_witness = take_witness(fo, s, now_ms);
        if (!b->evidence.answers_pings) {
                ping_peer(fo, v, p, b, PING_VIP);
                failover_ask_witnesses(fo, v, FIRST_WAIT * fo->ms.burst_gap, now_ms);
        }
        /* The last reply may take three round trips: the SYN, the path to the Pod, and address resolution. */
        s->next_ms = now_ms +
                (b->round < BURST ? fo->ms.burst_gap
                                  : LAST_WAIT * fo->ms.burst_gap + 3 * (uint64_t)p->rtt_ms);
        b->round++;
}

/* Decides what follows an unanswered first round. */
static void start_burst(
        struct failover *fo, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        struct failover_burst *b = &s->burst;
        const bool back_on_lan = s->verdict == VERDICT_NO_PINGS && b->evidence.answers_pings;
        /* A node that has failed is rarely compared again, only to learn whether other nodes still pass. */
        const bool verdict_stands =
                failover_verdict_fails(s->verdict) && !back_on_lan && s->n_checks % REPEATS != 0;
        const struct failover_vip *v;
        const struct failover_peer *third;

        if (verdict_stands) {
                conclude(fo, p, s, s->verdict, now_ms);
                return;
        }
        v = b->by_syn ? choose_compared(fo, p, s) : NULL;
        b->by_syn = v != NULL;
        if (!v) {
                const bool may_have_left_lan = (s->pinged || b->for_failback) && !b->evidence.answers_pings;

                b->compared = b->first;
                if (may_have_left_lan)
                        send_round(fo, p, s, now_ms);
                else
                        conclude(fo, p, s, VERDICT_INCONCLUSIVE, now_ms);
                return;
        }
        third = choose_third_node(fo, v, p, s, now_ms);
        b->compared = failover_desired(fo, v)->ip;
        b->third_node = third ? third->id : 0;
        send_round(fo, p, s, now_ms);
}

static void step(struct failover *fo, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        const struct failover_burst *b = &s->burst;
        /* The rule "Node down" deals with that, and there is no point in sending more. */
        const bool seems_down =
                b->round > FIRST_WAIT && p->contact == CONTACT_LOST && !b->evidence.answers_pings;

        if (b->round == 0)
                start_check(fo, p, s, now_ms);
        else if (seems_down)
                conclude(fo, p, s, failover_verdict_fails(s->verdict) ? s->verdict : VERDICT_NONE, now_ms);
        else if (b->round > BURST)
                end_burst(fo, p, s, now_ms);
        else if (b->round > 1)
                send_round(fo, p, s, now_ms);
        else
                start_burst(fo, p, s, now_ms);
}

/* A peer that has failed is checked until it passes, whoever owns the VIPs by then. */
void failover_forwarding_tick(struct failover *fo, struct failover_peer *p, uint64_t now_ms)
{
        for (struct failover_scope *s = p->scopes; s < p->scopes + SCOPES_MAX && s->lan != 0; s++) {
                const bool runs = s->wanted || s->burst.round > 0 || failover_verdict_fails(s->verdict);

                if (!runs)
                        continue;
                if (now_ms >= s->next_ms)
                        step(fo, p, s, now_ms);
                failover_wake(fo, s->next_ms);
        }
}

/* ---- What the states ask for ---- */

/* Takes a free entry. If there is none, reuses the last one, unless it is in use. */
static struct failover_scope *new_scope(
        const struct failover *fo, const struct failover_vip *v, struct failover_peer *p)
{
        struct failover_scope *s = p->scopes;
        bool in_use;

        while (s->lan != 0 && s < p->scopes + SCOPES_MAX - 1)
                s++;
        in_use = s->wanted || failover_verdict_fails(s->verdict);
        if (in_use)
                return NULL;
        *s = (struct failover_scope){ .lan = v->link.lan, .family = failover_desired(fo, v)->ip.family };
        return s;
}

/* Returns NULL if the peer cannot be checked. */
static struct failover_scope *want_scope(
        struct failover *fo, const struct failover_vip *v, struct failover_peer *p)
{
        const bool can_check = fo->conf.forwarding != FAILOVER_FORWARDING_OFF && v->link.lan != 0;
        struct failover_scope *s;

        if (!can_check)
                return NULL;
        s = scope_of(fo, v, p);
        if (!s)
                s = new_scope(fo, v, p);
        if (!s)
                return NULL;
        s->wanted = true;
        failover_wake(fo, s->next_ms);
        return s;
}

static bool acts_on_verdict(const struct failover *fo, const struct failover_scope *s)
{
        return s && failover_verdict_fails(s->verdict) && fo->conf.forwarding == FAILOVER_FORWARDING_ACT;
}

bool failover_forwarding_watch(struct failover *fo, struct failover_vip *v, struct failover_peer *p)
{
        return acts_on_verdict(fo, want_scope(fo, v, p));
}

enum failover_verdict failover_forwarding_compare(
        struct failover *fo, struct failover_vip *v, struct failover_peer *p, uint64_t now_ms)
{
        struct failover_scope *s =
                fo->conf.forwarding == FAILOVER_FORWARDING_ACT ? want_scope(fo, v, p) : NULL;
        bool is_valid;

        if (!s)
                return VERDICT_INCONCLUSIVE;
        s->decides_failback = true;
        s->burst.for_failback |= s->burst.round > 0 && s->burst.by_syn;
        is_valid =
                failover_verdict_fails(s->verdict) || is_within(s->verdict_ms, FAILOVER_METALLB_MS, now_ms);
        if (is_valid)
                return s->verdict;
        if (s->burst.round == 0) {
                s->next_ms = now_ms;
                failover_wake(fo, now_ms);
        }
        return VERDICT_NONE;
}

/* ---- The SYNs that a peer sends through this node, and the reverse ---- */

static struct failover_test *find_test(struct failover_peer *p, const struct ip *ip)
{
        for (struct failover_test *t = p->tests; t < p->tests + SCOPES_MAX; t++)
                if (ip_equal(&t->ip, ip))
                        return t;
        return NULL;
}

static bool is_compared(const struct failover_scope *s, const struct ip *ip)
{
        return s && s->burst.round > 0 && ip_equal(&s->burst.compared, ip);
}

static uint16_t verdict_flags(const struct failover *fo, const struct failover_scope *s)
{
        if (!acts_on_verdict(fo, s))
                return 0;
        return OWNERSHIP_FAILED | (s->verdict == VERDICT_NO_PINGS ? OWNERSHIP_OFF_LAN : 0);
}

/* Returns who has answered this node since the peer's burst began. */
static uint16_t witness_flags(
        const struct failover *fo, const struct failover_vip *v, const struct failover_test *t)
{
        const struct failover_lan_evidence *lan = failover_lan_evidence(fo, v->link.lan);

        return (lan->any_host.last_ms >= t->started_ms ? OWNERSHIP_HEARS_HOST : 0) |
                (lan->gateway.last_ms >= t->started_ms ? OWNERSHIP_HEARS_GATEWAY : 0);
}

uint16_t failover_forwarding_flags(struct failover *fo, const struct failover_vip *v, struct failover_peer *p)
{
        const struct ip *ip = &failover_desired(fo, v)->ip;
        struct failover_scope *s = scope_of(fo, v, p);
        struct failover_test *t = find_test(p, ip);
        const bool asks = is_compared(s, ip) && s->burst.round <= REFERENCE_UNTIL + 1;
        const bool reports = t && t->reported < t->passed;
        const bool reports_witnesses = t && p->heard_ms < t->sent_ms + FIRST_WAIT * fo->ms.burst_gap;
        uint16_t flags = verdict_flags(fo, s) | (reports_witnesses ? witness_flags(fo, v, t) : 0);

        if (asks) {
                flags |= OWNERSHIP_TEST_ME;
                s->burst.evidence.this_node.sent++;
        }
        if (reports) {
                flags |= OWNERSHIP_PASSED;
                t->reported++;
        }
        return flags;
}

/* Returns the entry of the burst that is going on, or else the oldest entry, which starts anew. */
static struct failover_test *get_test(
        struct failover *fo, struct failover_peer *p, const struct ip *ip, uint64_t now_ms)
{
        struct failover_test *t = find_test(p, ip);
        const bool goes_on = t && now_ms - t->sent_ms < LAST_WAIT * fo->ms.burst_gap + p->rtt_ms;

        if (goes_on)
                return t;
        if (!t) {
                t = p->tests;
                for (size_t i = 1; i < SCOPES_MAX; i++)
                        if (p->tests[i].sent_ms < t->sent_ms)
                                t = &p->tests[i];
        }
        *t = (struct failover_test){ .ip = *ip, .started_ms = now_ms, .token = (uint32_t)rng_next(&fo->rng) };
        return t;
}

static void mark_answered(struct failover *fo, const struct ip *ip)
{
        struct failover_vip *v = failover_find_vip(fo, ip);

        if (!v)
                return;
        fo->status_changed |= !v->answered && v->syns == UNCHECKED_SYNS;
        v->answered = v->answers = true;
}

/* A node that has never heard the gateway takes any host for a witness, so this node's knowledge decides. */
static bool states_witness(
        const struct failover *fo, const struct failover_scope *s, const struct ownership_entry *e)
{
        const bool has_gateway = failover_lan_evidence(fo, s->lan)->gateway.last_ms != 0;

        return e->flags & (has_gateway ? OWNERSHIP_HEARS_GATEWAY : OWNERSHIP_HEARS_HOST);
}

/* What is known about one interface of the peer says nothing about another, which may be on another LAN. */
static void forget_other_interface(struct failover *fo, const struct failover_vip *v, struct failover_peer *p,
        const struct ownership_entry *e, uint64_t now_ms)
{
        const struct failover_slot *slot = failover_slot_find(v, p);
        struct failover_scope *s = scope_of(fo, v, p);
        const bool has_changed =
                s && slot && mac_is_set(slot->mac) && mac_is_set(e->mac) && !mac_equal(slot->mac, e->mac);

        if (!has_changed)
                return;
        s->pinged = false;
        conclude(fo, p, s, VERDICT_NONE, now_ms);
}

void failover_forwarding_on_entry(struct failover *fo, struct failover_vip *v, struct failover_peer *p,
        const struct ownership_entry *e, uint64_t now_ms)
{
        struct failover_scope *s = scope_of(fo, v, p);
        const bool is_burst_reply = is_compared(s, &e->ip);
        const bool passed_here = e->flags & OWNERSHIP_PASSED && is_burst_reply && s->burst.by_syn;
        struct failover_test *t;
        bool peer_forwards;

        forget_other_interface(fo, v, p, e, now_ms);
        if (is_burst_reply)
                s->burst.evidence.peer_witnessed |= states_witness(fo, s, e);
        if (passed_here) {
                s->burst.evidence.this_node.passed++;
                mark_answered(fo, &e->ip);
        }
        if (!(e->flags & OWNERSHIP_TEST_ME))
                return;
        t = get_test(fo, p, &e->ip, now_ms);
        t->sent_ms = now_ms;
        (void)failover_send_syn(fo, v, e->mac, t->token + t->sent++);
        if (t->passed == 0) /* The peer may be unable to tell which of the two nodes has lost the LAN. */
                failover_ask_witnesses(fo, v, FIRST_WAIT * fo->ms.burst_gap, now_ms);
        if (t->sent < REFERENCE_UNTIL)
                return;
        /* The peer asks only while no SYN passes through this node. Even if it lacks a trusted reference to fail
         * this node, this node must not serve as one. */
        fo->self->burst_failed_ms = now_ms;
        peer_forwards = failover_desired(fo, v)->comparable && 2 * t->passed > t->sent;
        if (peer_forwards)
                fo->self->check_failed_ms = now_ms;
}

/* ---- Replies ---- */

/* A node without forwarding rules routes the SYN on to the VIP's owner, so a reply from another MAC address
 * proves nothing if a third node is the owner. Otherwise such a reply shows that clients are served, for
 * example with direct server return. */
static void on_syn_ack(struct failover *fo, struct failover_peer *p, struct failover_scope *s, bool from_peer,
        unsigned offset, uint64_t now_ms)
{
        const bool may_be_rerouted = !from_peer && s->burst.third_party >> offset & 1;
        const bool is_news = s->burst.round > 0 || s->verdict != VERDICT_PASSED;

        if (may_be_rerouted)
                return;
        if (offset == TOKEN_OTHER)
                mark_answered(fo, &s->burst.first);
        if (offset < TOKEN_OTHER)
                mark_answered(fo, &s->burst.compared);
        if (is_news)
                conclude(fo, p, s, VERDICT_PASSED, now_ms);
}

static void on_ping_reply(
        struct failover *fo, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        const bool ends_check = !s->burst.by_syn && (s->burst.round > 0 || s->verdict == VERDICT_NO_PINGS);

        s->burst.evidence.answers_pings = s->pinged = true;
        if (ends_check)
                conclude(fo, p, s, VERDICT_PASSED, now_ms);
}

static void on_scope_reply(struct failover *fo, struct failover_peer *p, struct failover_scope *s,
        bool from_peer, uint32_t offset, bool reset, uint64_t now_ms)
{
        const bool is_syn_ack = offset < TOKEN_PING && !reset;
        const bool through_peer = is_syn_ack && offset < TOKEN_REFERENCE;
        const bool through_third_node = is_syn_ack && offset >= TOKEN_REFERENCE && !from_peer;
        const bool is_ping_reply = from_peer && !is_syn_ack; /* An RST shows no more than a ping does. */

        failover_lan_on_host(fo, s->lan, now_ms);
        if (through_peer)
                on_syn_ack(fo, p, s, from_peer, offset, now_ms);
        if (through_third_node) {
                s->burst.evidence.third_node.passed++;
                mark_answered(fo, &s->burst.compared);
        }
        if (is_ping_reply)
                on_ping_reply(fo, p, s, now_ms);
}

void failover_forwarding_on_reply(struct failover *fo, struct failover_peer *p,
        const struct failover_peer *by, uint32_t token, bool reset, uint64_t now_ms)
{
        const bool is_peers_syn_ack = by == p && !reset;

        for (struct failover_test *t = p->tests; is_peers_syn_ack && t < p->tests + SCOPES_MAX; t++)
                if (token - t->token < t->sent)
                        t->passed = MIN(t->passed + 1, t->sent);
        for (struct failover_scope *s = p->scopes; s < p->scopes + SCOPES_MAX && s->lan != 0; s++) {
                const bool is_ours = s->burst.started_ms != 0 && token - s->burst.token < TOKEN_END;

                if (is_ours)
                        on_scope_reply(fo, p, s, by == p, token - s->burst.token, reset, now_ms);
        }
}
