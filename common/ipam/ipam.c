/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, resets and frees the allocator. internal.h lists the files that implement the rest of ipam.h.
 * Pure: no I/O, clock or logging. */
#include "common/ipam/ipam.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/ipam/internal.h"

struct ipam *ipam_new(const struct ipam_conf *conf)
{
        struct ipam *m = xcalloc(1, sizeof(*m));

        m->conf = *conf;
        m->set_aside_due_ms = UINT64_MAX;
        m->reuse_queue_tail = &m->reuse_queue;
        return m;
}

struct ipam *ipam_free(struct ipam *m)
{
        if (!m)
                return nullptr;
        ipam_reset(m);
        ipam_pools_clear(m);
        free(m->nodes);
        free(m->anycast_ips);
        free(m->freed_pools);
        free(m->buckets);
        free(m->swapped);
        free(m);
        return nullptr;
}

void ipam_reset(struct ipam *m)
{
        uint64_t delay = m->conf.reuse_delay_ms;

        /* Start no reuse delays: they are part of the state that is being discarded. */
        m->conf.reuse_delay_ms = 0;
        ipam_tick(m, UINT64_MAX);
        for (size_t i = 0; i < m->n_buckets; i++)
                while (m->buckets[i])
                        ipam_svc_free(m, m->buckets[i], 0);
        ipam_reservations_clear(m);
        ipam_orphan_free_unused(m);
        /* Every remaining structure belonged to a Service. */
        assert(m->n_svcs == 0 && m->allocs.n == 0 && m->groups.n == 0 && m->n_reuse_delayed == 0);
        assert(m->n_waiters == 0 && m->watches.n == 0 && m->awake_queues.n == 0 && m->dirty.n == 0);
        assert(m->reserved_ips.n == 0 && m->formers.n == 0 && m->n_swapped == 0 && !m->orphan_pools);
        m->conf.reuse_delay_ms = delay;
}

void ipam_get_stats(const struct ipam *m, struct ipam_stats *ret)
{
        assert(m->n_reuse_delayed <= m->allocs.n);
        *ret = (struct ipam_stats){
                .n_services = m->n_svcs,
                .n_waiting = m->n_waiters,
                .n_allocated = m->allocs.n - m->n_reuse_delayed,
                .n_reuse_delayed = m->n_reuse_delayed,
        };
}
