/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, resets and frees the allocator. internal.h lists the files that implement the rest of ipam.h.
 * Pure: no I/O, clock or logging. */
#include "common/ipam/ipam.h"

#include <errno.h>
#include <stdlib.h>

#include "common/ipam/internal.h"

int ipam_new(struct ipam **ret, const struct ipam_conf *conf)
{
        struct ipam *m = calloc(1, sizeof(*m));

        if (!m)
                return -ENOMEM;
        m->conf = *conf;
        m->reuse_queue_tail = &m->reuse_queue;
        *ret = m;
        return 0;
}

struct ipam *ipam_free(struct ipam *m)
{
        if (!m)
                return NULL;
        ipam_reset(m);
        ipam_pools_clear(m);
        free(m->nodes);
        free(m->freed_pools);
        free(m->buckets);
        free(m);
        return NULL;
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
        m->conf.reuse_delay_ms = delay;
}

void ipam_get_stats(const struct ipam *m, struct ipam_stats *ret)
{
        *ret = (struct ipam_stats){
                .n_services = m->n_svcs,
                .n_waiting = m->n_waiters,
                .n_allocated = m->allocs.n - m->n_reuse_delayed,
                .n_reuse_delayed = m->n_reuse_delayed,
        };
}
