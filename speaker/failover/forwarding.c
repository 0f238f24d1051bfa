/* SPDX-License-Identifier: Apache-2.0 */
/* The forwarding check: tests whether a peer's node passes a client's traffic on, by sending a TCP SYN for a
 * VIP to that node's MAC address. Pure: no I/O, clock or logging.
 *
 * A verdict covers all VIPs of one LAN and address family (a scope), because the faults in question affect a
 * whole node or link. A check is one SYN. If that goes unanswered, a burst follows, which the first answer
 * ends. The peer fails if it answers nothing although, early in the burst,
 * - a reference answers the same SYNs: a third candidate, or this node itself, tested by the peer; or
 * - another host on the LAN answers, and the peer no longer answers pings either. If the LAN has a
 *   gateway, other nodes do not count, because they may be cut off together with this one.
 * The burst is long, so that a Service with some dead Pods does not fail a healthy node by chance. */
#include "speaker/failover/internal.h"

#define PERIOD_MS       1400 /* Interval between checks of a scope, for up to two scopes of a peer. */
#define BACKOFF_MS      5000 /* Interval after an inconclusive burst. */
#define VALID_MS        4000 /* How long a verdict is valid for a failback. */
#define REPEATS         4 /* Number of consecutive checks that use the same VIP, if it answers. */
#define BURST           24
#define REFERENCE_UNTIL 16 /* A later reference may only show that the Pods have just come back. */
#define GAP_MS(d)       MAX(T_MS(d) / 24, 35)

enum { TOKEN_PEER = 0, TOKEN_REFERENCE = 32, TOKEN_PING = 64, TOKEN_WITNESS = 96, TOKEN_END = 128 };

static bool send_check(struct failover *d, enum failover_check_type type, const struct failover_route *at,
        const struct ip *ip, uint16_t port, uint32_t token)
{
        struct failover_check c = { type, *at, token };

        c.to.ip = ip ? *ip : (struct ip){ .family = IP_NONE };
        c.to.port = port;
        return at->lan != 0 && (type == FAILOVER_CHECK_WITNESSES || mac_is_set(at->mac)) &&
                d->conf.check(d->conf.ctx, &c);
}

void failover_ping(struct failover *d, const struct failover_peer *p, const struct failover_route *to,
        const struct desired_vip *vip, uint32_t token)
{
        const struct ip *ip = p->route.ip.family != IP_NONE ? &p->route.ip : NULL;
        bool sent = false;

        for (uint32_t kind = token; kind != token + 4 && !sent; kind++)
                switch (kind % 4) {
                case 0: sent = ip && send_check(d, FAILOVER_CHECK_ECHO, to, ip, 0, token); break;
                case 1: sent = send_check(d, FAILOVER_CHECK_ECHO, to, NULL, 0, token); break;
                case 2: sent = ip && send_check(d, FAILOVER_CHECK_SYN, to, ip, p->route.port, token); break;
                default:
                        sent = vip && vip->tcp_port &&
                                send_check(d, FAILOVER_CHECK_SYN, to, &vip->ip, vip->tcp_port, token);
                }
}

static struct failover_route route_of(const struct failover_vip *v, const uint8_t mac[static 6])
{
        struct failover_route r = { .lan = v->link.lan };

        memcpy(r.mac, mac, 6);
        return r;
}

static void send_syn(
        struct failover *d, const struct failover_vip *v, const uint8_t mac[static 6], uint32_t token)
{
        const struct desired_vip *vip = failover_desired(d, v);
        const struct failover_route to = route_of(v, mac);

        if (vip->tcp_port)
                (void)send_check(d, FAILOVER_CHECK_SYN, &to, &vip->ip, vip->tcp_port, token);
}

static void test_peer(struct failover *d, const struct failover_vip *v, const struct failover_peer *p,
        struct failover_scope *s, unsigned round)
{
        s->third_party =
                (round > 0 ? s->third_party : 0) | (uint32_t)(v->owner != p && v->owner != d->self) << round;
        send_syn(d, v, failover_slot_find(v, p)->mac, s->token + TOKEN_PEER + round);
}

static bool is_in_scope(
        const struct failover *d, const struct failover_vip *v, const struct failover_scope *s)
{
        return s->lan != 0 && s->lan == v->link.lan && s->family == failover_desired(d, v)->ip.family;
}

static struct failover_scope *scope_of(
        const struct failover *d, const struct failover_vip *v, struct failover_peer *p)
{
        for (size_t i = 0; i < SCOPES_MAX; i++)
                if (is_in_scope(d, v, &p->scopes[i]))
                        return &p->scopes[i];
        return NULL;
}

/* True if the node of @s should be able to forward the VIP. */
static bool can_test(const struct failover_vip *v, const struct failover_slot *s)
{
        return s && s < v->slots + v->n_listed && mac_is_set(s->mac) &&
                (!s->known || s->fitness < FITNESS_NO_LINK);
}

enum vip_choice { ANY_VIP, VIP_WITH_PORT, VIP_THAT_ANSWERED };

/* Returns the next VIP of the scope that @p should forward, or NULL. */
static struct failover_vip *next_vip(
        struct failover *d, const struct failover_peer *p, struct failover_scope *s, enum vip_choice choice)
{
        for (size_t i = 1; i <= d->set->n; i++) {
                size_t at = (s->cursor + i) % d->set->n;
                struct failover_vip *v = &d->vips[at];

                if (is_in_scope(d, v, s) && (choice == ANY_VIP || d->set->vips[at].tcp_port) &&
                        (choice != VIP_THAT_ANSWERED || v->answered) &&
                        can_test(v, failover_slot_find(v, p))) {
                        s->cursor = at;
                        return v;
                }
        }
        return NULL;
}

static struct failover_vip *best_vip(
        struct failover *d, const struct failover_peer *p, struct failover_scope *s, enum vip_choice choice)
{
        struct failover_vip *v = next_vip(d, p, s, choice);

        return v || choice == ANY_VIP ? v : best_vip(d, p, s, choice - 1);
}

static void conclude(struct failover *d, struct failover_peer *p, struct failover_scope *s,
        enum failover_verdict verdict, uint64_t now_ms)
{
        bool failed = verdict == VERDICT_FAILED, changed = failed != (s->verdict == VERDICT_FAILED);
        unsigned n_scopes = 0;

        for (size_t i = 0; i < SCOPES_MAX; i++)
                n_scopes += p->scopes[i].wanted;
        s->next_ms = s->started_ms +
                (s->round > BURST && verdict == VERDICT_INCONCLUSIVE ? BACKOFF_MS
                                                                     : PERIOD_MS * MAX(n_scopes, 2u) / 2);
        s->round = 0;
        s->verdict = verdict;
        s->verdict_ms = s->for_failback ? now_ms : 0;
        for (struct failover_vip *v = d->vips; changed && v < d->vips + d->set->n; v++) {
                struct failover_slot *slot = is_in_scope(d, v, s) ? failover_slot_find(v, p) : NULL;

                failover_slot_mark(d, v, slot);
                if (slot && failed && ip_equal(&failover_desired(d, v)->ip, &s->ip))
                        failover_emit(d, v,
                                (struct failover_event){
                                        .type = FAILOVER_EVENT_NOT_FORWARDING, .node = p->name });
        }
        if (changed || s->gating)
                failover_wake_all(d);
}

/* The first round takes the VIPs in turn, and so finds out which of them answer at all. It repeats a VIP that
 * answers, because the kernel resolves each new one in order to reset the connection. */
static void start_check(
        struct failover *d, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        struct failover_vip *v = failover_find_vip(d, &s->ip);
        struct failover_route to;

        if (++s->n_checks % REPEATS == 0 || s->verdict != VERDICT_PASSED || !v || !v->answered ||
                !failover_desired(d, v)->tcp_port || !is_in_scope(d, v, s) ||
                !can_test(v, failover_slot_find(v, p)))
                v = best_vip(d, p, s, s->verdict == VERDICT_FAILED ? VIP_THAT_ANSWERED : VIP_WITH_PORT);
        s->started_ms = now_ms;
        s->for_failback = s->gating;
        if (!v) {
                conclude(d, p, s, VERDICT_INCONCLUSIVE, now_ms);
                return;
        }
        s->ip = failover_desired(d, v)->ip;
        s->token = (uint32_t)rng_next(&d->rng);
        s->got_ping = s->got_reference = s->got_witness = false;
        s->by_syn = failover_desired(d, v)->tcp_port &&
                (s->gating || s->answered || (s->by_syn && s->verdict == VERDICT_FAILED));
        s->round = 1;
        s->next_ms = now_ms + 4 * GAP_MS(d);
        to = route_of(v, failover_slot_find(v, p)->mac);
        test_peer(d, v, p, s, 0);
        for (unsigned i = 0; i < (!s->pinged ? 4 : !s->by_syn); i++)
                failover_ping(d, p, &to, NULL, s->token + TOKEN_PING + i);
        if (v->syns < UNCHECKED_SYNS && ++v->syns == UNCHECKED_SYNS)
                d->status_changed |= !v->answered;
}

static void send_round(struct failover *d, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        struct failover_vip *v = best_vip(d, p, s, VIP_THAT_ANSWERED), *first;
        const struct failover_slot *reference;
        unsigned round = s->round++;
        struct failover_route to;

        s->verdict_ms = 0; /* The peer has missed a reply since the last verdict. */
        /* A reply may take three round trips: the SYN, the path to the Pod, and address resolution. */
        s->next_ms = now_ms + (round < BURST ? GAP_MS(d) : 7 * GAP_MS(d) + 3 * (uint64_t)p->rtt_ms);
        if (!v)
                return;
        s->ip = round == 1 ? failover_desired(d, v)->ip : s->ip;
        s->by_syn &= v->answered || s->gating;
        to = route_of(v, failover_slot_find(v, p)->mac);
        for (unsigned i = 0; i < (s->by_syn ? 1 : 4);
                i++) /* Without SYNs, each kind of ping must be tried. */
                failover_ping(d, p, &to, NULL, s->token + TOKEN_PING + round + i);
        if (s->by_syn)
                test_peer(d, v, p, s, round);
        if (round > REFERENCE_UNTIL)
                return;
        if (round % 4 == 2 && !s->got_ping)
                (void)send_check(d, FAILOVER_CHECK_WITNESSES, &to, NULL, 0, s->token + TOKEN_WITNESS + round);
        if (!s->by_syn || s->got_reference)
                return;
        for (size_t i = 0; i < v->n_listed; i++) {
                reference = &v->slots[(round + i) % v->n_listed];
                if (reference->peer != p && reference->peer != d->self && can_test(v, reference)) {
                        send_syn(d, v, reference->mac, s->token + TOKEN_REFERENCE + round);
                        break;
                }
        }
        first = failover_find_vip(d, &s->ip);
        if (first && round % 4 == 2)
                failover_slot_mark(d, first, failover_slot_find(first, p)); /* Sends OWNERSHIP_TEST_ME. */
}

static void step(struct failover *d, struct failover_peer *p, struct failover_scope *s, uint64_t now_ms)
{
        bool reached = s->answered || s->pinged || s->gating;

        if (s->round == 0)
                start_check(d, p, s, now_ms);
        else if (s->verdict == VERDICT_FAILED || !reached) /* A burst could tell nothing new. */
                conclude(d, p, s, s->verdict == VERDICT_FAILED ? VERDICT_FAILED : VERDICT_INCONCLUSIVE,
                        now_ms);
        else if (s->round > 4 && p->contact == CONTACT_LOST && !s->got_ping) /* A takeover deals with that. */
                conclude(d, p, s, VERDICT_NONE, now_ms);
        else if (s->round <= BURST)
                send_round(d, p, s, now_ms);
        else if (s->pinged && !s->got_ping ? s->got_witness || (s->got_reference && d->gateway_lan != s->lan)
                                           : s->by_syn && s->got_reference)
                conclude(d, p, s, VERDICT_FAILED, now_ms);
        else
                conclude(d, p, s, VERDICT_INCONCLUSIVE, now_ms);
}

/* A failed peer is checked until it passes, whoever owns the VIPs by then. */
void failover_forwarding_tick(struct failover *d, struct failover_peer *p, uint64_t now_ms)
{
        for (struct failover_scope *s = p->scopes; s < p->scopes + SCOPES_MAX && s->lan; s++) {
                if (!s->wanted && s->round == 0 && s->verdict != VERDICT_FAILED)
                        continue;
                if (now_ms >= s->next_ms)
                        step(d, p, s, now_ms);
                failover_wake(d, s->next_ms);
        }
}

enum failover_verdict failover_forwarding_check(
        struct failover *d, struct failover_vip *v, struct failover_peer *p, bool gating, uint64_t now_ms)
{
        struct failover_scope *s = scope_of(d, v, p);

        if (d->conf.forwarding == FAILOVER_FORWARDING_OFF || v->link.lan == 0 ||
                (gating && d->conf.forwarding == FAILOVER_FORWARDING_WARN))
                return VERDICT_INCONCLUSIVE;
        /* Take a free entry. If there is none, reuse the last one, unless it is in use. */
        for (struct failover_scope *at = p->scopes; !s && at < p->scopes + SCOPES_MAX; at++)
                if (at->lan == 0 ||
                        (at == p->scopes + SCOPES_MAX - 1 && !at->wanted && at->verdict != VERDICT_FAILED)) {
                        s = at;
                        *s = (struct failover_scope){ .lan = v->link.lan,
                                .family = failover_desired(d, v)->ip.family };
                }
        if (!s)
                return VERDICT_INCONCLUSIVE;
        if (!s->wanted)
                failover_wake(d, s->next_ms);
        s->wanted = true;
        s->gating |= gating;
        if (s->verdict == VERDICT_FAILED)
                return d->conf.forwarding == FAILOVER_FORWARDING_ACT ? VERDICT_FAILED : VERDICT_INCONCLUSIVE;
        if (!gating || (s->verdict_ms && now_ms - s->verdict_ms < VALID_MS))
                return s->verdict;
        if (s->round == 0) {
                s->next_ms = now_ms;
                failover_wake(d, now_ms);
        }
        return VERDICT_NONE;
}

uint8_t failover_forwarding_flags(
        const struct failover *d, const struct failover_vip *v, struct failover_peer *p, uint64_t now_ms)
{
        const struct ip *ip = &failover_desired(d, v)->ip;
        const struct failover_scope *s = scope_of(d, v, p);
        uint8_t flags = 0;

        if (s && s->verdict == VERDICT_FAILED && d->conf.forwarding == FAILOVER_FORWARDING_ACT)
                flags |= OWNERSHIP_FAILED;
        if (s && s->by_syn && s->round > 2 && !s->got_reference && ip_equal(&s->ip, ip))
                flags |= OWNERSHIP_TEST_ME;
        for (const struct failover_test *t = p->tests; t < p->tests + SCOPES_MAX; t++)
                if (t->answered_ms && now_ms - t->answered_ms < 8 * GAP_MS(d) && ip_equal(&t->ip, ip))
                        flags |= OWNERSHIP_PASSED;
        return flags;
}

void failover_forwarding_on_entry(struct failover *d, struct failover_vip *v, struct failover_peer *p,
        const struct ownership_entry *e, uint64_t now_ms)
{
        struct failover_scope *s = scope_of(d, v, p);
        struct failover_test *t = p->tests;

        if (s && e->flags & OWNERSHIP_PASSED && s->round <= REFERENCE_UNTIL && ip_equal(&s->ip, &e->ip))
                s->got_reference = true;
        if (!(e->flags & OWNERSHIP_TEST_ME))
                return;
        /* Use the entry of this VIP, or else the oldest one. */
        for (size_t i = 1; i < SCOPES_MAX && !ip_equal(&t->ip, &e->ip); i++)
                if (ip_equal(&p->tests[i].ip, &e->ip) || p->tests[i].sent_ms < t->sent_ms)
                        t = &p->tests[i];
        *t = (struct failover_test){ e->ip, (uint32_t)rng_next(&d->rng), now_ms,
                ip_equal(&t->ip, &e->ip) ? t->answered_ms : 0 };
        send_syn(d, v, e->mac, t->token);
}

/* A node without forwarding rules routes the SYN on to the VIP's owner, so a reply from another MAC address
 * proves nothing if a third node is the owner. Otherwise such a reply shows that clients are served, for
 * example with direct server return. */
static void on_syn_reply(struct failover *d, struct failover_peer *p, struct failover_scope *s,
        bool from_peer, unsigned round, uint64_t now_ms)
{
        struct failover_vip *v = failover_find_vip(d, &s->ip);

        if (!from_peer && s->third_party >> round & 1)
                return;
        s->answered |= from_peer;
        if (v && from_peer && round == 0 && s->round <= 1 && !v->answered) {
                v->answered = true;
                d->status_changed |= v->syns == UNCHECKED_SYNS;
        }
        if (s->round > 0 || s->verdict != VERDICT_PASSED)
                conclude(d, p, s, VERDICT_PASSED, now_ms);
}

void failover_forwarding_on_reply(struct failover *d, struct failover_peer *p, const uint8_t mac[static 6],
        uint32_t token, uint64_t now_ms)
{
        for (struct failover_test *t = p->tests; t < p->tests + SCOPES_MAX && t->sent_ms; t++)
                if (token == t->token && now_ms - t->sent_ms < 8 * GAP_MS(d) &&
                        failover_peer_by_mac(d, mac) == p)
                        t->answered_ms = now_ms;
        for (struct failover_scope *s = p->scopes; s < p->scopes + SCOPES_MAX && s->lan; s++) {
                uint32_t offset = token - s->token;
                bool from_peer;

                if (offset >= TOKEN_END || s->started_ms == 0)
                        continue;
                from_peer = failover_peer_by_mac(d, mac) == p;
                if (offset < TOKEN_REFERENCE) {
                        on_syn_reply(d, p, s, from_peer, offset - TOKEN_PEER, now_ms);
                } else if (offset < TOKEN_PING) {
                        s->got_reference |= !from_peer;
                } else if (offset >= TOKEN_WITNESS) {
                        s->got_witness |= d->gateway_lan != s->lan || !failover_peer_by_mac(d, mac);
                } else if (from_peer) {
                        s->got_ping = s->pinged = true;
                        if (!s->by_syn && (s->round > 0 || s->verdict != VERDICT_PASSED))
                                conclude(d, p, s, VERDICT_PASSED, now_ms);
                }
        }
}
