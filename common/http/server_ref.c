/* SPDX-License-Identifier: Apache-2.0 */
/* Frees an HTTP server when the last of its libuv handles, connections and certificate checks has
 * finished. */
#include "common/http/internal.h"

#include <stdlib.h>
#include <unistd.h>

struct http_server *http_server_free(struct http_server *s)
{
        if (!s)
                return NULL;
        if (s->fd >= 0)
                (void)close(s->fd);
        SSL_CTX_free(s->tls);
        tlsctx_config_unref(s->tls_config);
        free(s);
        return NULL;
}

void http_server_release_ref(struct http_server *s)
{
        void (*closed)(void *ctx) = s->closed;
        void *ctx = s->closed_ctx;

        assert(s->n_open > 0);
        if (--s->n_open > 0)
                return;
        assert(s->closing && !s->checking);
        assert(s->n_conns == 0 && s->total_body == 0);
        http_server_free(s);
        if (closed)
                closed(ctx);
}
