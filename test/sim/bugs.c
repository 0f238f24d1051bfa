/* SPDX-License-Identifier: Apache-2.0 */
/* Injects bugs into the SWIM and failover code on request, to prove that the simulator detects them. The
 * linker's --wrap option routes calls between source files through the wrappers here. */
#include <string.h>

#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/failover/judge.h"
#include "speaker/layer2/memberlist/swim/swim_internal.h"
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
        KEEPS_ANSWERING,
        SLOW_TAKEOVER,
        ENDLESS_GRACE,
        NO_FAILBACK,
        LATE_TAKEOVER,
        IGNORE_PING_REPLIES,
        DOUBLE_EVENTS,
        NO_FORWARDING_CHECK,
        NO_GRACE,
        UNWITNESSED_PAUSE,
        N_BUGS
};

/* A name that starts with "failover-" must be caught by the schedules, and one with "event-" by the single events. */
static const struct {
        const char *name, *invariant;
} bugs[N_BUGS] = {
        [NO_REFUTATIONS] = { "mute-refutations", nullptr },
        [IGNORE_ACKS] = { "ignores-acks", nullptr },
        [NO_RETRANSMITS] = { "tell-once", nullptr },
        [NO_MISSES] = { "no-misses", nullptr },
        [ACCEPT_STALE_ALIVE] = { "old-news", nullptr },
        [LEFT_IS_DEAD] = { "left-is-dead", nullptr },
        [NO_SUSPICION] = { "no-suspicion", nullptr },
        [NO_HEALING] = { "no-healing", nullptr },
        [KEEPS_ANSWERING] = { "failover-keeps-answering", "single owner" },
        [SLOW_TAKEOVER] = { "failover-slow-takeover", "answered" },
        [ENDLESS_GRACE] = { "event-endless-grace", "no idle wait" },
        [NO_FAILBACK] = { "failover-no-failback", "right owner" },
        [LATE_TAKEOVER] = { "event-late-takeover", "no longer outage" },
        [IGNORE_PING_REPLIES] = { "event-ignores-ping-replies", "no needless move" },
        [DOUBLE_EVENTS] = { "event-double-events", "true events" },
        [NO_FORWARDING_CHECK] = { "event-no-forwarding-check", "promised time" },
        [NO_GRACE] = { "event-no-grace", "promised stay" },
        [UNWITNESSED_PAUSE] = { "event-unwitnessed-pause", "true pauses" },
};
static unsigned injected;

const char *sim_fault_name(size_t i)
{
        return i + 1 < N_BUGS ? bugs[i + 1].name : nullptr;
}

const char *sim_fault_invariant(void)
{
        return bugs[injected].invariant;
}

bool sim_inject_fault(const char *name)
{
        for (unsigned i = NONE + 1; i < N_BUGS; i++)
                if (strcmp(bugs[i].name, name) == 0) {
                        injected = i;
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

static struct failover_conf original; /* All speakers have the same callbacks. */

static void keep_answering(void *ctx, size_t vip, bool answers)
{
        if (answers)
                original.set_answering(ctx, vip, true);
}

static void emit_twice(void *ctx, const struct failover_event *ev)
{
        original.event(ctx, ev);
        original.event(ctx, ev);
}

WRAP(struct failover *, failover_new, const struct failover_conf *conf, uint64_t now_ms)
{
        struct failover_conf changed = original = *conf;

        switch (injected) {
        case KEEPS_ANSWERING: changed.set_answering = keep_answering; break;
        case SLOW_TAKEOVER: changed.failover_ms = 30000; break;
        case ENDLESS_GRACE: changed.restart_grace_ms = UINT32_MAX; break;
        case NO_FAILBACK: changed.failback_ms = FAILOVER_NO_FAILBACK; break;
        case LATE_TAKEOVER: changed.failover_ms = 9000; break;
        case DOUBLE_EVENTS: changed.event = emit_twice; break;
        case NO_FORWARDING_CHECK: changed.forwarding = FAILOVER_FORWARDING_OFF; break;
        case NO_GRACE: changed.restart_grace_ms = 0; break;
        default: break;
        }
        return __real_failover_new(&changed, now_ms);
}

/* The replies of one node are ignored half of the time, so it seems to fail. */
WRAP(void, failover_on_check_reply, struct failover *fo, const uint8_t mac[static 6], uint32_t token,
        bool reset, uint64_t now_ms)
{
        const bool ignored = injected == IGNORE_PING_REPLIES && mac[5] == 0 && now_ms / 4000 % 2 == 0;

        if (!ignored)
                __real_failover_on_check_reply(fo, mac, token, reset, now_ms);
}

/* A standby that was cut off itself takes the owner for paused. */
WRAP(bool, failover_witnessed_throughout, const struct failover_lan_evidence *lan, uint64_t down_ms,
        const struct failover_timing *ms, uint64_t now_ms)
{
        return injected == UNWITNESSED_PAUSE ||
                __real_failover_witnessed_throughout(lan, down_ms, ms, now_ms);
}
