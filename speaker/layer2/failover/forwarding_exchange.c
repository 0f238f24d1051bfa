/* SPDX-License-Identifier: Apache-2.0 */
/* The part of the forwarding check that travels in statements: the verdict, and the SYNs that the tested node sends
 * through the testing one; see forwarding.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/forwarding.h"
#include "speaker/layer2/failover/internal.h"

static struct failover_test *find_test(struct failover_peer *p, const struct ip *ip)
{
        for (struct failover_test *t = p->tests; t < p->tests + SCOPES_MAX; t++)
                if (ip_equal(&t->ip, ip))
                        return t;
        return nullptr;
}

static bool is_compared(const struct failover_scope *s, const struct ip *ip)
{
        return s && s->burst.round > 0 && ip_equal(&s->burst.compared, ip);
}

static uint16_t verdict_flags(const struct failover *fo, const struct failover_scope *s)
{
        if (!forwarding_acts_on_verdict(fo, s))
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
        struct failover_scope *s = forwarding_scope_of(fo, v, p);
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

/* The peer asks for a SYN in each round of its burst, but its heartbeats repeat the request. So the requests must also
 * have lasted as long as those rounds, less one gap for jitter. */
static bool is_whole_burst(const struct failover *fo, const struct failover_test *t)
{
        const uint64_t shortest_ms = (REFERENCE_UNTIL - 2) * fo->ms.burst_gap;

        return t->sent >= REFERENCE_UNTIL && t->sent_ms - t->started_ms >= shortest_ms;
}

/* A node that has never heard the gateway takes any host for a witness, so this node's knowledge decides. */
static bool states_witness(
        const struct failover *fo, const struct failover_scope *s, const struct ownership_entry *e)
{
        const bool has_gateway = failover_knows_gateway(failover_lan_evidence(fo, s->lan));

        return e->flags & (has_gateway ? OWNERSHIP_HEARS_GATEWAY : OWNERSHIP_HEARS_HOST);
}

/* What is known about one interface of the peer says nothing about another, which may be on another LAN. */
static void forget_other_interface(struct failover *fo, const struct failover_vip *v, struct failover_peer *p,
        const struct ownership_entry *e, uint64_t now_ms)
{
        const struct failover_slot *slot = failover_slot_find(v, p);
        struct failover_scope *s = forwarding_scope_of(fo, v, p);
        const bool has_changed =
                s && slot && mac_is_set(slot->mac) && mac_is_set(e->mac) && !mac_equal(slot->mac, e->mac);

        if (!has_changed)
                return;
        s->pinged = false;
        forwarding_conclude(fo, p, s, VERDICT_NONE, now_ms);
}

void failover_forwarding_on_entry(struct failover *fo, struct failover_vip *v, struct failover_peer *p,
        const struct ownership_entry *e, uint64_t now_ms)
{
        struct failover_scope *s = forwarding_scope_of(fo, v, p);
        const bool is_burst_reply = is_compared(s, &e->ip);
        const bool passed_here = e->flags & OWNERSHIP_PASSED && is_burst_reply && s->burst.by_syn;
        struct failover_test *t;
        bool peer_forwards;

        forget_other_interface(fo, v, p, e, now_ms);
        if (is_burst_reply)
                s->burst.evidence.peer_witnessed |= states_witness(fo, s, e);
        if (passed_here) {
                s->burst.evidence.this_node.passed++;
                forwarding_mark_answered(fo, &e->ip);
        }
        if (!(e->flags & OWNERSHIP_TEST_ME))
                return;
        t = get_test(fo, p, &e->ip, now_ms);
        t->sent_ms = now_ms;
        (void)failover_send_syn(fo, v, e->mac, t->token + t->sent++);
        if (t->passed == 0) /* The peer may be unable to tell which of the two nodes has lost the LAN. */
                failover_ask_witnesses(fo, v, FIRST_WAIT * fo->ms.burst_gap, now_ms);
        if (!is_whole_burst(fo, t))
                return;
        /* The peer asks only while no SYN passes through this node. Even if it lacks a trusted reference to fail
         * this node, this node must not serve as one. */
        fo->self->burst_failed_ms = now_ms;
        peer_forwards = failover_desired(fo, v)->comparable && 2 * t->passed > t->sent &&
                forwarding_local_percent(fo, v, fo->self) != DESIRED_ALL_LOCAL;
        if (peer_forwards)
                fo->self->check_failed_ms = now_ms;
}
