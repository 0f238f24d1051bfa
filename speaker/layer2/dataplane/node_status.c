/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_status.h. */
#include "speaker/layer2/dataplane/node_status.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

/* Maximum number of blocked VIPs in a snapshot. A VIP is blocked if this node would own it, but another host
 * answers for it. */
constexpr int BLOCKED_MAX = 256;

void node_status_report(struct node_status *ns, bool joined, bool leaving)
{
        const uint64_t until_ms = failover_failback_deadline(ns->failover);
        const bool lists_changed = failover_status_changed(ns->failover) || ns->selftest_changed;
        const bool fields_changed =
                until_ms != ns->failback_until_ms || joined != ns->joined || leaving != ns->leaving;

        if (!lists_changed && !fields_changed)
                return;
        ns->selftest_changed = false;
        ns->failback_until_ms = until_ms;
        ns->joined = joined;
        ns->leaving = leaving;
        events_emit(ns->events, (struct dataplane_event){ .type = DATAPLANE_NODE_STATUS });
}

struct dataplane_node_status *node_status_snapshot(const struct node_status *ns)
{
        CLEANUP(freep) struct failover_blocked_vip *blocked = xcalloc(BLOCKED_MAX, sizeof(*blocked));
        size_t n = failover_get_blocked(ns->failover, blocked, BLOCKED_MAX), names_size = 1;
        struct failover_blocked_vip *copy;
        struct dataplane_node_status *s;
        char *names;

        for (size_t i = 0; i < n; i++)
                names_size += blocked[i].node ? strlen(blocked[i].node) + 1 : 0;
        s = xcalloc(1, sizeof(*s) + n * sizeof(*blocked) + names_size);
        if (ns->selftest)
                s->n_failures = selftest_get_failures(ns->selftest, s->failures);
        s->n_unfit = failover_get_unfit(ns->failover, s->unfit, ARRAY_LEN(s->unfit));
        s->n_unchecked = failover_get_unchecked(ns->failover, s->unchecked, ARRAY_LEN(s->unchecked));
        s->n_unproven = failover_get_unproven(ns->failover, s->unproven, ARRAY_LEN(s->unproven));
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
        s->joined = ns->joined;
        s->leaving = ns->leaving;
        s->failback_until_ms = ns->failback_until_ms;
        s->pause = failover_get_pause(ns->failover);
        s->blocked = copy;
        s->n_blocked = n;
        return s;
}
