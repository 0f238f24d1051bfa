/* SPDX-License-Identifier: Apache-2.0 */
/* The table of pings in flight. Pure: no I/O, clock or logging.
 *
 * Each ping is stored by sequence number and has one timer. Probes, relayed pings and fast pings share the
 * table. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/memberlist/swim/swim_internal.h"

static struct swim_ping **slot_of(struct swim *s, uint32_t seq)
{
        return &s->pings[seq % SWIM_PINGS_SLOTS];
}

struct swim_ping *swim_ping_find(struct swim *s, uint32_t seq)
{
        struct swim_ping *p = *slot_of(s, seq);

        while (p && p->seq != seq)
                p = p->next;
        return p;
}

struct swim_ping *swim_ping_new(struct swim *s, enum swim_ping_kind kind, uint64_t due_ms)
{
        struct swim_ping *p = xcalloc(1, sizeof(*p)), **slot;

        p->kind = kind;
        p->seq = ++s->seq;
        p->sent_ms = s->now_ms;
        p->timer.kind = SWIM_TIMER_PING;
        slot = slot_of(s, p->seq);
        p->next = *slot;
        *slot = p;
        swim_timer_arm(s, &p->timer, due_ms);
        return p;
}

void swim_ping_drop(struct swim *s, struct swim_ping *p)
{
        struct swim_ping **link = slot_of(s, p->seq);

        assert(!p->node || p->node->refs > 0);
        assert(p->kind != SWIM_PING_RELAY || s->n_relays > 0);
        while (*link != p)
                link = &(*link)->next;
        *link = p->next;
        swim_timer_disarm(s, &p->timer);
        if (p->node)
                p->node->refs--;
        if (p->kind == SWIM_PING_RELAY)
                s->n_relays--;
        if (s->periodic_probe == p)
                s->periodic_probe = nullptr;
        free(p);
}
