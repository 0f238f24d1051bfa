/* SPDX-License-Identifier: Apache-2.0 */
/* Implements closer.h. */
#include "common/runtime/closer.h"

#include <uv.h>

void closer_init(struct closer *c, void (*destroy)(void *object), void *object)
{
        *c = (struct closer){ .refs = 1, .destroy = destroy, .object = object };
}

bool closer_begin(struct closer *c, void (*closed)(void *ctx), void *ctx)
{
        if (c->closing)
                return false;
        c->closing = true;
        c->closed = closed;
        c->closed_ctx = ctx;
        return true;
}

struct closer *closer_ref(struct closer *c)
{
        assert(c->refs > 0);
        c->refs++;
        return c;
}

void closer_unref(void *closer)
{
        struct closer *c = closer;
        const struct closer copy = *c; /* destroy() frees @c. */

        assert(c->refs > 0);
        if (--c->refs > 0)
                return;
        assert(c->closing); /* The owner's reference lasts until the object is closed. */
        copy.destroy(copy.object);
        if (copy.closed)
                copy.closed(copy.closed_ctx);
}

bool closer_finish_job(struct closer *c)
{
        bool is_open = !c->closing;

        closer_unref(c);
        return is_open;
}

static void on_handle_closed(uv_handle_t *h)
{
        closer_unref(h->data);
}

static void close_handle(struct closer *c, uv_handle_t *h)
{
        h->data = c;
        uv_close(h, on_handle_closed);
}

void closer_close_handle(struct closer *c, void *handle)
{
        close_handle(closer_ref(c), handle);
}

void closer_close_last(struct closer *c, void *handle)
{
        assert(c->closing);
        close_handle(c, handle);
}
