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
        FIRST_FAILOVER_FAULT,
        NEVER_STANDS_DOWN = FIRST_FAILOVER_FAULT,
        NO_WITNESSES,
        NO_FORWARDING_CHECK,
        ENDLESS_GRACE,
        IGNORE_PING_REPLIES,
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
        "failover-never-stands-down",
        "failover-no-witnesses",
        "failover-no-forwarding-check",
        "failover-endless-grace",
        "failover-ignores-ping-replies",
};
static const char *const invariants[] = { "single owner", "answered", "served", "no idle wait", "stable" };
static unsigned injected;

const char *sim_fault_name(size_t i)
{
        return i < ARRAY_LEN(names) ? names[i] : NULL;
}

const char *sim_fault_invariant(void)
{
        return injected >= FIRST_FAILOVER_FAULT ? invariants[injected - FIRST_FAILOVER_FAULT] : NULL;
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

/* An owner that has lost a conflict keeps the VIP. */
WRAP(void, failover_stand_down, struct failover *d, struct failover_vip *v, enum failover_cause why,
        struct failover_peer *to, uint64_t now_ms)
{
        if (injected != NEVER_STANDS_DOWN || v->owner != d->self || why != FAILOVER_CAUSE_PEER_CONFLICT ||
                !to)
                __real_failover_stand_down(d, v, why, to, now_ms);
}

/* A standby always doubts its own link, so each takeover is late. */
WRAP(bool, failover_is_witnessed, const struct failover *d, uint64_t now_ms)
{
        return injected != NO_WITNESSES && __real_failover_is_witnessed(d, now_ms);
}

WRAP(int, failover_new, struct failover **ret, const struct failover_conf *conf, uint64_t now_ms)
{
        struct failover_conf changed = *conf;

        if (injected == NO_FORWARDING_CHECK)
                changed.forwarding = FAILOVER_FORWARDING_OFF;
        if (injected == ENDLESS_GRACE && conf->restart_grace_ms > 0)
                changed.restart_grace_ms = UINT32_MAX;
        return __real_failover_new(ret, &changed, now_ms);
}

/* A node whose speaker is away is taken for dead. */
WRAP(void, failover_on_check_reply, struct failover *d, const uint8_t mac[static 6], uint32_t token,
        bool reset, uint64_t now_ms)
{
        const struct failover_peer *p = failover_peer_by_mac(d, mac);

        if (injected != IGNORE_PING_REPLIES || !p || p->contact == CONTACT_OK)
                __real_failover_on_check_reply(d, mac, token, reset, now_ms);
}
