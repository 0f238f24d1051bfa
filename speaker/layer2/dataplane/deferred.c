/* SPDX-License-Identifier: Apache-2.0 */
/* Attaches the packet filters to the next batch of sockets, from a timer. */
#include "speaker/layer2/dataplane/internal.h"

static void on_deferred_timer(uv_timer_t *t);

void engine_attach_filters_soon(struct engine *e)
{
        timer_soon(&e->deferred_timer, on_deferred_timer);
}

static void on_deferred_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, deferred_timer);

        if (e->closer.closing)
                return;

        engine_attach_filters(e);
}
