/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the queue of released addresses that are in their reuse delay. All delays have the same length,
 * so the first address in the queue is also the first that is due. Pure: no I/O, clock or logging. */
#include "common/ipam/internal.h"

void ipam_reuse_queue_add(struct ipam *m, struct ipam_alloc *alloc)
{
        assert(!alloc->owners && alloc->reuse_at_ms > 0);
        assert(!alloc->group); /* The queue and the share groups use the same links. */
        alloc->next = nullptr;
        alloc->prev = m->reuse_queue_tail;
        *m->reuse_queue_tail = alloc;
        m->reuse_queue_tail = &alloc->next;
        m->n_reuse_delayed++;
}

void ipam_reuse_queue_remove(struct ipam *m, struct ipam_alloc *alloc)
{
        assert(!alloc->owners && *alloc->prev == alloc && m->n_reuse_delayed > 0);
        *alloc->prev = alloc->next;
        if (alloc->next)
                alloc->next->prev = alloc->prev;
        else
                m->reuse_queue_tail = alloc->prev;
        m->n_reuse_delayed--;
}
