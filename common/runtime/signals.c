/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the shutdown signal handlers with libuv signal handles. */
#include "common/runtime/signals.h"

#include <signal.h>

static void on_signal(uv_signal_t *h, int signum)
{
        struct signals *s = h->data;

        s->on_stop(s->ctx, signum);
}

int signals_start(struct signals *s, uv_loop_t *loop, void (*on_stop)(void *ctx, int signum), void *ctx)
{
        static const int numbers[ARRAY_LEN(s->handles)] = { SIGTERM, SIGINT, SIGQUIT };
        int r = 0;

        *s = (struct signals){ .on_stop = on_stop, .ctx = ctx };
        for (size_t i = 0; i < ARRAY_LEN(s->handles); i++) {
                (void)uv_signal_init(loop, &s->handles[i]); /* Can fail only if uv_loop_init() failed. */
                s->handles[i].data = s;
                if (r == 0)
                        r = uv_signal_start(&s->handles[i], on_signal, numbers[i]);
        }
        return r;
}

void signals_close(struct signals *s)
{
        for (size_t i = 0; i < ARRAY_LEN(s->handles); i++)
                uv_close((uv_handle_t *)&s->handles[i], nullptr);
}
