/* SPDX-License-Identifier: Apache-2.0 */
/* The timers of the SWIM state machine, ordered by due time. Pure: no I/O, clock or logging.
 *
 * All timers are in one tree and are embedded in the objects they belong to, so arming a timer cannot fail.
 * swim_tick() in swim.c fires them. */
#include "speaker/layer2/memberlist/swim/swim_internal.h"

struct swim_timer *swim_timer_of(struct tree_node *node)
{
        return container_of(node, struct swim_timer, node);
}

static int timer_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct swim_timer *x = swim_timer_of(a), *y = swim_timer_of(b);

        if (x->due_ms != y->due_ms)
                return x->due_ms < y->due_ms ? -1 : 1;
        if (x->seq != y->seq)
                return x->seq < y->seq ? -1 : 1;
        return 0;
}

void swim_timer_disarm(struct swim *s, struct swim_timer *t)
{
        if (t->armed)
                tree_remove(&s->timers, &t->node);
        t->armed = false;
}

void swim_timer_arm(struct swim *s, struct swim_timer *t, uint64_t at_ms)
{
        swim_timer_disarm(s, t);
        t->due_ms = MAX(at_ms, s->now_ms);
        t->seq = s->timer_seq++;
        t->extended = false;
        t->armed = true;
        (void)tree_insert(&s->timers, &t->node, timer_cmp); /* cannot fail, because seq is unique */
}

uint64_t swim_deadline(const struct swim *s)
{
        struct tree_node *first = tree_first(&s->timers);

        return first ? swim_timer_of(first)->due_ms : UINT64_MAX;
}
