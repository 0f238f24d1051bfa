/* SPDX-License-Identifier: Apache-2.0 */
/* Injects bugs into the SWIM and failover code on request, to prove that the simulator detects them. The
 * linker's --wrap option routes calls between source files through the wrappers here. */
#include <string.h>

#include "speaker/failover/internal.h"
#include "speaker/memberlist/swim_internal.h"
#include "test/sim/sim.h"

enum {
        NONE,
        NO_REFUTATIONS,
        IGNORE_ACKS,
        NO_RETRANSMITS,
        NO_MISSES,
        ACCEPT_STALE_ALIVE,
        LEFT_IS_DEAD,
        NO_SUSPICION,
        NO_HEALING,
        FAILOVER_NO_PROBES,
        FAILOVER_IGNORE_CLAIMS,
        FAILOVER_IGNORE_MISSES,
        FAILOVER_NEVER_RELEASES,
        FAILOVER_NO_HANDOVER_RETRY,
        FAILOVER_NO_HANDOVER_WAIT,
};
static const char *const names[] = {
        "mute-refutations",
        "deaf-to-acks",
        "tell-once",
        "no-misses",
        "old-news",
        "left-is-dead",
        "no-suspicion",
        "no-healing",
        "duty-no-questions",
        "duty-deaf-to-claims",
        "duty-deaf-to-misses",
        "duty-never-loses",
        "duty-no-second-look",
        "duty-no-patience",
};
static unsigned injected;

const char *sim_fault_name(size_t i)
{
        return i < ARRAY_LEN(names) ? names[i] : NULL;
}

bool sim_inject_fault(const char *name)
{
        for (unsigned i = 0; i < ARRAY_LEN(names); i++)
                if (strcmp(names[i], name) == 0) {
                        injected = i + 1;
                        return true;
                }
        return false;
}

#define WRAP(ret, name, ...) \
        ret __real_##name(__VA_ARGS__); \
        ret __wrap_##name(__VA_ARGS__); \
        ret __wrap_##name(__VA_ARGS__)

/* A member never raises the incarnation in its alive message, so it cannot refute. */
WRAP(struct memberlist_msg, swim_self_alive_msg, const struct swim *s)
{
        struct memberlist_msg m = __real_swim_self_alive_msg(s);

        if (injected == NO_REFUTATIONS)
                m.incarnation = 1;
        return m;
}

WRAP(void, swim_handle_ack, struct swim *s, uint32_t seq)
{
        if (injected != IGNORE_ACKS)
                __real_swim_handle_ack(s, seq);
}

WRAP(unsigned, swim_queue_retransmit_limit, unsigned mult, size_t members)
{
        return __real_swim_queue_retransmit_limit(injected == NO_RETRANSMITS ? 0 : mult, members);
}

/* A fast ping never times out. */
WRAP(void, swim_fast_ping_missed, struct swim *s, struct swim_ping *p)
{
        if (injected == NO_MISSES && p->kind == SWIM_PING_FAST)
                swim_timer_arm(s, &p->timer, s->now_ms + 1000);
        else
                __real_swim_fast_ping_missed(s, p);
}

/* Alive messages are accepted regardless of their incarnation. */
WRAP(void, swim_handle_alive, struct swim *s, const struct memberlist_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);

        if (injected == ACCEPT_STALE_ALIVE && n && n != s->self && m->incarnation > 0)
                n->incarnation = m->incarnation - 1;
        __real_swim_handle_alive(s, m);
}

/* A leave message is treated as a death. */
WRAP(void, swim_handle_dead, struct swim *s, const struct memberlist_msg *m)
{
        struct memberlist_msg changed = *m;

        if (injected == LEFT_IS_DEAD && !s->leaving)
                changed.from = swim_name_of(s->self);
        __real_swim_handle_dead(s, &changed);
}

/* A suspect member is declared dead immediately. */
WRAP(void, swim_handle_suspect, struct swim *s, const struct memberlist_msg *m)
{
        if (injected == NO_SUSPICION)
                __real_swim_handle_dead(s, m);
        else
                __real_swim_handle_suspect(s, m);
}

/* Dead members get no fast pings. */
WRAP(void, swim_fast_ping_due, struct swim *s, struct swim_fast_ping_target *target)
{
        if (injected == NO_HEALING && (!target->node || swim_is_dead_or_left(target->node)))
                swim_timer_arm(s, &target->timer, s->now_ms + 200);
        else
                __real_swim_fast_ping_due(s, target);
}

/* ---- Bugs in the failover code ---- */

/* A node that misses three pings is considered down without probing the LAN. */
WRAP(void, failover_liveness_tick, struct failover *d, struct failover_peer *n, uint64_t now_ms)
{
        if (injected != FAILOVER_NO_PROBES) {
                __real_failover_liveness_tick(d, n, now_ms);
        } else if (n != d->self && !n->down &&
                (n->missed >= FAILOVER_MISSED_PINGS || n->status == FAILOVER_PEER_DEAD)) {
                n->down = true;
                d->dirty = true;
        }
}

WRAP(void, failover_on_announcement, struct failover *d, size_t vip, const uint8_t mac[static 6],
        uint64_t now_ms)
{
        if (injected != FAILOVER_IGNORE_CLAIMS)
                __real_failover_on_announcement(d, vip, mac, now_ms);
}

WRAP(void, failover_on_ping_missed, struct failover *d, const char *name, unsigned in_a_row, uint64_t now_ms)
{
        if (injected != FAILOVER_IGNORE_MISSES)
                __real_failover_on_ping_missed(d, name, in_a_row, now_ms);
}

/* A claim seen on the LAN never makes a node release a VIP. */
WRAP(void, failover_vip_lose, struct failover *d, size_t vip, enum failover_cause why,
        struct failover_peer *to, uint64_t now_ms)
{
        if (injected != FAILOVER_NEVER_RELEASES)
                __real_failover_vip_lose(d, vip, why, to, now_ms);
}

/* A node that hands over a VIP does nothing if the successor never announces it. */
WRAP(void, failover_vip_tick, struct failover *d, size_t vip, uint64_t now_ms)
{
        if (injected == FAILOVER_NO_HANDOVER_RETRY && d->vips[vip].state == FAILOVER_YIELDING)
                d->vips[vip].next_ms = NEVER;
        else
                __real_failover_vip_tick(d, vip, now_ms);
}

/* Nodes never appear to share a subnet, so an owner does not wait long for its successor. */
WRAP(bool, node_meta_shares_subnet, const struct node_meta *m, const char *const *interfaces, size_t n,
        const struct node_meta *other)
{
        return injected != FAILOVER_NO_HANDOVER_WAIT &&
                __real_node_meta_shares_subnet(m, interfaces, n, other);
}
