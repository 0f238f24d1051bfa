/* SPDX-License-Identifier: Apache-2.0 */
/* The lowest layer of the engine: emits events, and frees the engine's state. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/internal.h"

/* A warning with the same reason (the text after the interface name) is not repeated within this time. */
#define WARN_REPEAT_MS 60000

const enum ip_family engine_families[ENGINE_N_FAMILIES] = { IP_V4, IP_V6 };

bool engine_is_in_top(const struct engine *e, size_t vip, size_t n)
{
        const struct candidate_list *candidates = e->desired->vips[vip].candidates;

        if (!candidates)
                return true;
        for (size_t i = 0; i < MIN(candidate_list_count(candidates), n); i++)
                if (strcmp(candidates->entries[i].node, e->conf.node) == 0)
                        return true;
        return false;
}

bool engine_may_reply(const struct engine *e, size_t vip, size_t n)
{
        const enum failover_state state = failover_get_state(e->failover, vip);

        return failover_state_answers(state) || state == FAILOVER_PROXYING || engine_is_in_top(e, vip, n);
}

void engine_emit(struct engine *e, struct dataplane_event ev)
{
        e->conf.on_event(e->conf.ctx, &ev);
}

void engine_warn(struct engine *e, const char *message)
{
        const char *reason = strchr(message, ':'); /* Skip the interface name at the start of the message. */
        uint64_t now = uv_now(e->loop);

        reason = reason ? reason : message;
        if (e->last_warning && strcmp(e->last_warning, reason) == 0 && now - e->warned_ms < WARN_REPEAT_MS)
                return;
        free(e->last_warning);
        e->last_warning = xstrdup(reason);

        e->warned_ms = now;
        engine_emit(e, (struct dataplane_event){ .type = DATAPLANE_WARNING, .message = message });
}

struct engine *engine_free(struct engine *e)
{
        if (!e)
                return NULL;
        for (size_t i = 0; i < e->n_ifaces; i++)
                free(e->ifaces[i]);
        free(e->ifaces);
        (void)exclude_free(e->exclude);
        (void)desired_free(e->desired);
        (void)announce_free(e->announce);
        (void)failover_free(e->failover);
        (void)selftest_free(e->selftest);
        (void)node_macs_free(e->node_macs);
        (void)segment_free(e->segment);
        (void)ratelimit_free(e->limit);
        free(e->vips);
        free(e->reported_links);
        free(e->last_warning);
        free(e);
        return NULL;
}
