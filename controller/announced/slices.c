/* SPDX-License-Identifier: Apache-2.0 */
/* Implements slices.h. */
#include "controller/announced/slices.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/tree.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

#define RETRY_CAP_MS 60000

struct endpoint_cache_service { /* The slices of one Service. There is at least one, and the first is the key. */
        struct tree_node node;
        const struct endpointslice **v;
        size_t n;
};

struct endpoint_cache {
        struct endpoint_cache_conf conf;
        struct informer *inf; /* NULL until it is needed. */
        bool is_denied;
        struct tree services;
        struct closer closer;
};

/* ---- The index ---- */

static int compare_key(const void *key, struct tree_node *n)
{
        const struct endpointslice *x = key, *y = container_of(n, struct endpoint_cache_service, node)->v[0];
        int c = strcmp(x->meta.ns, y->meta.ns);

        return c != 0 ? c : strcmp(x->service, y->service);
}

static int compare_services(struct tree_node *a, struct tree_node *b)
{
        return compare_key(container_of(a, struct endpoint_cache_service, node)->v[0], b);
}

static struct endpoint_cache_service *find_service(
        const struct endpoint_cache *c, const struct endpointslice *key)
{
        struct tree_node *n = tree_find(&c->services, key, compare_key);

        return n ? container_of(n, struct endpoint_cache_service, node) : NULL;
}

static void free_service(struct endpoint_cache_service *s)
{
        free(s->v);
        free(s);
}

static void add_slice(struct endpoint_cache *c, const struct endpointslice *slice)
{
        struct endpoint_cache_service *s = find_service(c, slice);

        if (!s)
                s = xcalloc(1, sizeof(*s));
        s->v = xreallocarray(s->v, s->n + 1, sizeof(const struct endpointslice *));
        s->v[s->n++] = slice;
        if (s->n == 1) /* Cannot fail: the key is not in the tree. */
                (void)tree_insert(&c->services, &s->node, compare_services);
}

static void remove_slice(struct endpoint_cache *c, const struct endpointslice *slice)
{
        struct endpoint_cache_service *s = find_service(c, slice);
        size_t i = 0;

        assert(s);
        while (i < s->n && s->v[i] != slice)
                i++;
        assert(i < s->n);
        s->v[i] = s->v[--s->n];
        if (s->n > 0)
                return;
        tree_remove(&c->services, &s->node);
        free_service(s);
}

const struct endpointslice *const *endpoint_cache_get(
        const struct endpoint_cache *c, const struct object *service, size_t *ret_n)
{
        const struct endpointslice key = { .meta.ns = service->ns, .service = service->name };
        const struct endpoint_cache_service *s = find_service(c, &key);

        *ret_n = s ? s->n : 0;
        return s ? s->v : NULL;
}

/* ---- The informer ---- */

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct endpoint_cache *c = ctx;

        if (c->closer.closing)
                return;
        if (o) {
                add_slice(c, endpointslice_of(o));
                c->conf.on_service_changed(c->conf.ctx, o->ns, endpointslice_of(o)->service);
        }
        if (old) {
                remove_slice(c, endpointslice_of(old));
                c->conf.on_service_changed(c->conf.ctx, old->ns, endpointslice_of(old)->service);
        }
}

static void on_synced(void *ctx)
{
        const struct endpoint_cache *c = ctx;

        if (!c->closer.closing)
                c->conf.on_state_changed(c->conf.ctx);
}

static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct endpoint_cache *c = ctx;
        const bool is_denied = !ok && code == ERR_DENIED;

        if (c->is_denied == is_denied)
                return;
        c->is_denied = is_denied;
        if (is_denied)
                log_warn(
                        "cannot watch EndpointSlices, so the Announced condition cannot report an IP that reaches no Pod; grant list and watch on endpointslices",
                        F_STR("error", message));
        on_synced(c);
}

enum endpoint_cache_state endpoint_cache_open(struct endpoint_cache *c)
{
        const struct informer_conf conf = { .type = &resource_endpoint_slices,
                .decode = endpointslice_decode,
                .retry_cap_ms = RETRY_CAP_MS,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .debounce_denials = true,
                .ctx = c };
        const int r = c->inf ? 0 : informer_new(&c->inf, c->conf.kube, &conf);

        if (r < 0) /* The next call tries again. */
                return ENDPOINT_CACHE_LOADING;
        if (c->is_denied)
                return ENDPOINT_CACHE_DENIED;
        return informer_is_synced(c->inf) ? ENDPOINT_CACHE_READY : ENDPOINT_CACHE_LOADING;
}

static void destroy(void *object)
{
        struct endpoint_cache *c = object;
        struct tree_node *n;

        while ((n = tree_pop_any(&c->services)))
                free_service(container_of(n, struct endpoint_cache_service, node));
        free(c);
}

struct endpoint_cache *endpoint_cache_new(const struct endpoint_cache_conf *conf)
{
        struct endpoint_cache *c = xcalloc(1, sizeof(*c));

        c->conf = *conf;
        closer_init(&c->closer, destroy, c);
        return c;
}

void endpoint_cache_close(struct endpoint_cache *c, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&c->closer, closed, ctx))
                return;
        if (c->inf)
                informer_close(TAKE(c->inf), closer_unref, closer_ref(&c->closer));
        closer_unref(&c->closer);
}
