/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the shutdown signal handlers with libuv signal handles. */
#include "common/runtime/signals.h"

#include <signal.h>

static void on_signal(uv_signal_t *h, int number)
{
        struct stop *s = h->data;

        s->on_stop(s->ctx, number);
}

int stop_start(struct stop *s, uv_loop_t *loop, void (*on_stop)(void *ctx, int number), void *ctx)
{
        static const int numbers[ARRAY_LEN(s->v)] = { SIGTERM, SIGINT, SIGQUIT };
        int r = 0;

        *s = (struct stop){ .on_stop = on_stop, .ctx = ctx };
        for (size_t i = 0; i < ARRAY_LEN(s->v); i++) {
                (void)uv_signal_init(loop, &s->v[i]); /* Can fail only if uv_loop_init() failed. */
                s->v[i].data = s;
                if (r == 0)
                        r = uv_signal_start(&s->v[i], on_signal, numbers[i]);
        }
        return r;
}

void stop_close(struct stop *s)
{
        for (size_t i = 0; i < ARRAY_LEN(s->v); i++)
                uv_close((uv_handle_t *)&s->v[i], NULL);
}
