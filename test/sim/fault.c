/* SPDX-License-Identifier: Apache-2.0 */
/* fault - breaks the core on demand: the linker's --wrap sends calls between its files through here. A simulator that does
 * not notice would prove nothing. */
#include <string.h>

#include "speaker/failover/internal.h"
#include "speaker/memberlist/swim_internal.h"
#include "test/sim/sim.h"

enum {
        NONE,
        MUTE_REFUTATIONS,
        DEAF_TO_ACKS,
        TELL_ONCE,
        NO_MISSES,
        OLD_NEWS,
        LEFT_IS_DEAD,
        NO_SUSPICION,
        NO_HEALING,
        DUTY_NO_QUESTIONS,
        DUTY_DEAF_TO_CLAIMS,
        DUTY_DEAF_TO_MISSES,
        DUTY_NEVER_LOSES,
        DUTY_NO_SECOND_LOOK,
        DUTY_NO_PATIENCE,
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
static unsigned planted;

const char *sim_fault_name(size_t i)
{
        return i < ARRAY_LEN(names) ? names[i] : NULL;
}

bool sim_fault(const char *name)
{
        for (unsigned i = 0; i < ARRAY_LEN(names); i++)
                if (strcmp(names[i], name) == 0) {
                        planted = i + 1;
                        return true;
                }
        return false;
}

#define WRAP(ret, name, ...) \
        ret __real_##name(__VA_ARGS__); \
        ret __wrap_##name(__VA_ARGS__); \
        ret __wrap_##name(__VA_ARGS__)

/* Whatever a member is accused of, it only says what it said before. */
WRAP(struct gossip_msg, swim_self_msg, const struct swim *s)
{
        struct gossip_msg m = __real_swim_self_msg(s);

        if (planted == MUTE_REFUTATIONS)
                m.incarnation = 1;
        return m;
}

WRAP(void, swim_ack, struct swim *s, uint32_t seq)
{
        if (planted != DEAF_TO_ACKS)
                __real_swim_ack(s, seq);
}

WRAP(unsigned, swim_queue_limit, unsigned mult, size_t members)
{
        return __real_swim_queue_limit(planted == TELL_ONCE ? 0 : mult, members);
}

WRAP(void, swim_watch_missed, struct swim *s, struct swim_ping *p)
{
        if (planted == NO_MISSES && p->kind == PING_WATCH)
                swim_arm(s, &p->timer, s->now_ms + 1000);
        else
                __real_swim_watch_missed(s, p);
}

/* Alive messages count whatever their incarnation. */
WRAP(void, swim_alive, struct swim *s, const struct gossip_msg *m)
{
        struct swim_node *n = swim_node_find(s, m->node.p, m->node.n);

        if (planted == OLD_NEWS && n && n != s->self && m->incarnation > 0)
                n->incarnation = m->incarnation - 1;
        __real_swim_alive(s, m);
}

WRAP(void, swim_dead, struct swim *s, const struct gossip_msg *m)
{
        struct gossip_msg changed = *m;

        if (planted == LEFT_IS_DEAD && !s->leaving)
                changed.from = swim_name_of(s->self);
        __real_swim_dead(s, &changed);
}

/* Suspects are dead at once. */
WRAP(void, swim_suspect, struct swim *s, const struct gossip_msg *m)
{
        if (planted == NO_SUSPICION)
                __real_swim_dead(s, m);
        else
                __real_swim_suspect(s, m);
}

/* The dead are not pinged. */
WRAP(void, swim_watch_due, struct swim *s, struct swim_watched *w)
{
        if (planted == NO_HEALING && (!w->of || swim_is_gone(w->of)))
                swim_arm(s, &w->timer, s->now_ms + 200);
        else
                __real_swim_watch_due(s, w);
}

/* ---- in duty ---- */

/* Who misses three pings is gone, whatever the LAN would say. */
WRAP(void, inquest, struct duty *d, struct node *n, uint64_t now_ms)
{
        if (planted != DUTY_NO_QUESTIONS) {
                __real_inquest(d, n, now_ms);
        } else if (n != d->me && !n->gone && (n->missed >= DUTY_MISSES || n->status == DUTY_DEAD)) {
                n->gone = true;
                d->dirty = true;
        }
}

WRAP(void, duty_claimed, struct duty *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        if (planted != DUTY_DEAF_TO_CLAIMS)
                __real_duty_claimed(d, vip, mac, now_ms);
}

WRAP(void, duty_missed, struct duty *d, const char *name, unsigned in_a_row, uint64_t now_ms)
{
        if (planted != DUTY_DEAF_TO_MISSES)
                __real_duty_missed(d, name, in_a_row, now_ms);
}

/* What is heard on the LAN makes nobody stop. */
WRAP(void, post_lose, struct duty *d, size_t vip, enum duty_cause why, struct node *to, uint64_t now_ms)
{
        if (planted != DUTY_NEVER_LOSES)
                __real_post_lose(d, vip, why, to, now_ms);
}

/* Who yields and hears no successor does nothing about it. */
WRAP(void, post_tick, struct duty *d, size_t vip, uint64_t now_ms)
{
        if (planted == DUTY_NO_SECOND_LOOK && d->posts[vip].state == DUTY_YIELD)
                d->posts[vip].next_ms = NEVER;
        else
                __real_post_tick(d, vip, now_ms);
}

/* An address is kept for nobody for long. */
WRAP(bool, meta_meets, const struct meta *m, const char *const *interfaces, size_t n,
        const struct meta *other)
{
        return planted != DUTY_NO_PATIENCE && __real_meta_meets(m, interfaces, n, other);
}
