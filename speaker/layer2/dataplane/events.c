/* SPDX-License-Identifier: Apache-2.0 */
/* Implements events.h. */
#include "speaker/layer2/dataplane/events.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

constexpr int WARN_REPEAT_MS = 60000;

void events_fini(struct dataplane_events *e)
{
        free(TAKE(e->last_warning));
}

void events_emit(const struct dataplane_events *e, struct dataplane_event ev)
{
        e->on_event(e->ctx, &ev);
}

void events_warn(struct dataplane_events *e, const char *message)
{
        const char *reason = strchr(message, ':'); /* Skip the interface name at the start of the message. */
        uint64_t now = uv_now(e->loop);

        reason = reason ? reason : message;
        if (e->last_warning && strcmp(e->last_warning, reason) == 0 && now - e->warned_ms < WARN_REPEAT_MS)
                return;
        free(e->last_warning);
        e->last_warning = xstrdup(reason);

        e->warned_ms = now;
        events_emit(e, (struct dataplane_event){ .type = DATAPLANE_WARNING, .message = message });
}
