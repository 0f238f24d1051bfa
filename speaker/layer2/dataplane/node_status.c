/* SPDX-License-Identifier: Apache-2.0 */
/* Takes snapshots of this node's status (struct dataplane_node_status), and emits DATAPLANE_NODE_STATUS
 * when it changes. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/internal.h"

/* Maximum number of blocked VIPs in a snapshot. A VIP is blocked if this node would own it, but another host
 * answers for it. */
#define BLOCKED_MAX 256

void engine_notify_node_status(struct engine *e)
{
        uint64_t until_ms = failover_failback_deadline(e->failover);
        bool joined = e->membership && membership_is_joined(e->membership),
             changed = failover_status_changed(e->failover);

        changed |= e->selftest_changed;
        e->selftest_changed = false;
        if (!changed && until_ms == e->reported.failback_until_ms && joined == e->reported.joined &&
                e->leaving == e->reported.leaving)
                return;
        e->reported.failback_until_ms = until_ms;
        e->reported.joined = joined;
        e->reported.leaving = e->leaving;
        engine_emit(e, (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS });
}

struct dataplane_node_status *engine_get_node_status(const struct engine *e)
{
        CLEANUP(freep) struct failover_blocked_vip *blocked = xcalloc(BLOCKED_MAX, sizeof(*blocked));
        size_t n = failover_get_blocked(e->failover, blocked, BLOCKED_MAX), names_size = 1;
        struct failover_blocked_vip *copy;
        struct dataplane_node_status *s;
        char *names;

        assert(engine_on_own_thread(e));
        for (size_t i = 0; i < n; i++)
                names_size += blocked[i].node ? strlen(blocked[i].node) + 1 : 0;
        s = xcalloc(1, sizeof(*s) + n * sizeof(*blocked) + names_size);
        if (e->selftest)
                s->n_failures = selftest_get_failures(e->selftest, s->failures);
        s->n_unfit = failover_get_unfit(e->failover, s->unfit, ARRAY_LEN(s->unfit));
        s->n_unchecked = failover_get_unchecked(e->failover, s->unchecked, ARRAY_LEN(s->unchecked));
        copy = (struct failover_blocked_vip *)(s + 1);
        names = (char *)(copy + n) + 1; /* The first byte is the empty string used for unknown nodes. */
        for (size_t i = 0; i < n; i++) {
                copy[i] = blocked[i];
                copy[i].node = (const char *)(copy + n);
                if (!blocked[i].node)
                        continue;
                copy[i].node = names;
                memcpy(names, blocked[i].node, strlen(blocked[i].node) + 1);
                names += strlen(blocked[i].node) + 1;
        }
        s->joined = e->reported.joined;
        s->leaving = e->leaving;
        s->failback_until_ms = e->reported.failback_until_ms;
        s->blocked = copy;
        s->n_blocked = n;
        return s;
}
