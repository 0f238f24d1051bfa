/* SPDX-License-Identifier: Apache-2.0 */
/* Runs deferred work from a timer: attaching the packet filters to the next batch of sockets, and the retry,
 * one second later, of an operation that failed for lack of memory. */
#include "speaker/layer2/dataplane/internal.h"

#define RETRY_MS 1000

static void on_deferred_timer(uv_timer_t *t);

void engine_retry_later(struct engine *e)
{
        e->sync_again = true;
        /* Starting a timer fails only for a closing handle. */
        if (!uv_is_active((uv_handle_t *)&e->deferred_timer))
                (void)uv_timer_start(&e->deferred_timer, on_deferred_timer, RETRY_MS, 0);
}

void engine_attach_filters_soon(struct engine *e)
{
        timer_soon(&e->deferred_timer, on_deferred_timer);
}

static void on_deferred_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, deferred_timer);

        if (e->closer.closing)
                return;
        if (e->pending)
                engine_apply_pending(e);
        if (e->sync_again)
                engine_sync_ifaces(e);
        else
                engine_attach_filters(e);
}
