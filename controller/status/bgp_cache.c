/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgp_cache.h. There can be a status for each pair of a Service and a node, so the index adds only one
 * pointer to each. */
#include "controller/status/bgp_cache.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/tree.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

#define STATUSES     BGPCONF_N_KINDS /* The index of the ServiceBGPStatuses in bgp_cache.resources. */
#define RETRY_CAP_MS 60000

struct bgp_cache_resource {
        struct bgp_cache *cache;
        const struct resource_type *type;
        struct informer *inf; /* NULL until it is needed. */
        bool is_unavailable;
};

struct bgp_cache_service { /* The statuses of one Service. There is at least one, and the first is the key. */
        struct tree_node node;
        const struct bgpstatus **v;
        size_t n;
};

struct bgp_cache {
        struct bgp_cache_conf conf;
        struct bgp_cache_resource resources[STATUSES + 1];
        struct tree services;
        struct closer closer;
};

static void open_informer(struct bgp_cache *c, size_t index);

static const struct informer *usable_informer(const struct bgp_cache_resource *resource)
{
        bool is_usable = resource->inf && informer_is_synced(resource->inf) && !resource->is_unavailable;

        return is_usable ? resource->inf : NULL;
}

const struct informer *bgp_cache_informer(const struct bgp_cache *c, enum bgpconf_kind kind)
{
        return usable_informer(&c->resources[kind]);
}

static bool is_loading(const struct bgp_cache_resource *resource)
{
        return resource->inf && !informer_is_synced(resource->inf) && !resource->is_unavailable;
}

bool bgp_cache_is_loading(const struct bgp_cache *c)
{
        return is_loading(&c->resources[BGPCONF_ADVS]) || is_loading(&c->resources[STATUSES]);
}

/* ---- The index of statuses ---- */

static int compare_key(const void *key, struct tree_node *n)
{
        const struct bgpstatus *x = key, *y = container_of(n, struct bgp_cache_service, node)->v[0];
        int c = strcmp(x->service_ns, y->service_ns);

        return c != 0 ? c : strcmp(x->service_name, y->service_name);
}

static int compare_services(struct tree_node *a, struct tree_node *b)
{
        return compare_key(container_of(a, struct bgp_cache_service, node)->v[0], b);
}

static struct bgp_cache_service *find_service(const struct bgp_cache *c, const char *ns, const char *name)
{
        const struct bgpstatus key = { .service_ns = ns, .service_name = name };
        struct tree_node *n = tree_find(&c->services, &key, compare_key);

        return n ? container_of(n, struct bgp_cache_service, node) : NULL;
}

static void free_service(struct bgp_cache_service *s)
{
        free(s->v);
        free(s);
}

static void add_status(struct bgp_cache *c, const struct bgpstatus *status)
{
        struct bgp_cache_service *s = find_service(c, status->service_ns, status->service_name);

        if (!s)
                s = xcalloc(1, sizeof(*s));
        s->v = xreallocarray(s->v, s->n + 1, sizeof(const struct bgpstatus *));
        s->v[s->n++] = status;
        if (s->n == 1) /* Cannot fail: the key is not in the tree. */
                (void)tree_insert(&c->services, &s->node, compare_services);
}

static void remove_status(struct bgp_cache *c, const struct bgpstatus *status)
{
        struct bgp_cache_service *s = find_service(c, status->service_ns, status->service_name);
        size_t i = 0;

        assert(s);
        while (i < s->n && s->v[i] != status)
                i++;
        assert(i < s->n);
        s->v[i] = s->v[--s->n];
        if (s->n > 0)
                return;
        tree_remove(&c->services, &s->node);
        free_service(s);
}

unsigned bgp_cache_families(const struct bgp_cache *c, const struct announced_speakers *speakers,
        const char *ns, const char *name, unsigned wanted)
{
        const struct bgp_cache_service *s =
                usable_informer(&c->resources[STATUSES]) ? find_service(c, ns, name) : NULL;
        unsigned families = 0;

        for (size_t i = 0; s && i < s->n && families != wanted; i++)
                families |= announced_bgp_families(speakers, s->v[i]) & wanted;
        return families;
}

void bgp_cache_each_node(const struct bgp_cache *c, const struct announced_speakers *speakers,
        const struct object *service, unsigned wanted, void (*fn)(void *ctx, const char *node), void *ctx)
{
        const struct bgp_cache_service *s =
                usable_informer(&c->resources[STATUSES]) ? find_service(c, service->ns, service->name) : NULL;

        for (size_t i = 0; s && i < s->n; i++)
                if (announced_bgp_families(speakers, s->v[i]) & wanted)
                        fn(ctx, s->v[i]->node);
}

static const struct bgpstatus *const *find_statuses(
        const void *cache, const struct object *service, size_t *ret_n)
{
        const struct bgp_cache_service *s = find_service(cache, service->ns, service->name);

        *ret_n = s ? s->n : 0;
        return s ? s->v : NULL;
}

void bgp_cache_provide_statuses(const struct bgp_cache *c, struct announced_lists *l)
{
        l->find_bgp_statuses = usable_informer(&c->resources[STATUSES]) ? find_statuses : NULL;
        l->bgp_status_index = c;
}

/* ---- Informers ---- */

/* A speaker creates the object first, and writes its status in a second request. */
static const struct bgpstatus *written_status(const struct object *o)
{
        return o && bgpstatus_of(o)->node[0] != '\0' ? bgpstatus_of(o) : NULL;
}

static void on_status(void *ctx, const struct object *old, const struct object *o)
{
        const struct bgp_cache_resource *resource = ctx;
        struct bgp_cache *c = resource->cache;
        const struct bgpstatus *removed = written_status(old), *added = written_status(o);

        if (c->closer.closing)
                return;
        if (added)
                add_status(c, added);
        if (removed)
                remove_status(c, removed);
        if (!usable_informer(resource))
                return;
        if (added)
                c->conf.on_status_changed(c->conf.ctx, added->service_ns, added->service_name);
        if (removed)
                c->conf.on_status_changed(c->conf.ctx, removed->service_ns, removed->service_name);
}

static void on_config(void *ctx, const struct object *old, const struct object *o)
{
        const struct bgp_cache_resource *resource = ctx;
        struct bgp_cache *c = resource->cache;
        bool is_same = old && o && inventory_is_same_spec(old, o);

        if (c->closer.closing)
                return;
        if (resource->type == &resource_bgp_advs)
                for (size_t i = 0; i < ARRAY_LEN(c->resources); i++)
                        open_informer(c, i);
        if (!is_same)
                c->conf.on_config_changed(c->conf.ctx);
}

static void on_synced(void *ctx)
{
        const struct bgp_cache *c = ((const struct bgp_cache_resource *)ctx)->cache;

        if (!c->closer.closing)
                c->conf.on_lists_changed(c->conf.ctx);
}

static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct bgp_cache_resource *resource = ctx;
        bool is_unavailable = !ok && (code == ERR_DENIED || code == ERR_MISSING);

        if (resource->is_unavailable == is_unavailable)
                return;
        resource->is_unavailable = is_unavailable;
        if (is_unavailable)
                log_warn(
                        "cannot list a BGP resource, so the conditions of Services and pools may not show BGP",
                        F_STR("resource", resource->type->plural), F_STR("error", message),
                        F_STR("mend", kube_error_hint(code)));
        on_synced(resource);
}

/* Does nothing if the informer is open. */
static void open_informer(struct bgp_cache *c, size_t index)
{
        static const object_decode_fn decoders[] = { [BGPCONF_COMMUNITIES] = community_decode,
                [BGPCONF_PROFILES] = bfdprofile_decode,
                [BGPCONF_ADVS] = bgpadv_decode,
                [BGPCONF_PEERS] = bgppeer_decode,
                [STATUSES] = bgpstatus_decode_brief };
        struct bgp_cache_resource *resource = &c->resources[index];
        const struct informer_conf conf = { .type = index == STATUSES ? &resource_bgp_statuses
                                                                      : bgpconf_resource(index),
                .ns = c->conf.ns,
                .decode = decoders[index],
                .retry_cap_ms = RETRY_CAP_MS,
                .on_change = index == STATUSES ? on_status : on_config,
                .on_synced = on_synced,
                .on_state = on_state,
                .debounce_denials = true,
                .ctx = resource };
        int r;

        if (resource->inf)
                return;
        *resource = (struct bgp_cache_resource){ .cache = c, .type = conf.type };
        r = informer_new(&resource->inf, c->conf.kube, &conf);
        if (r < 0)
                log_warn("cannot watch a BGP resource", F_STR("resource", conf.type->plural), F_ERR(r));
}

static void destroy(void *object)
{
        struct bgp_cache *c = object;
        struct tree_node *n;

        while ((n = tree_pop_any(&c->services)))
                free_service(container_of(n, struct bgp_cache_service, node));
        free(c);
}

struct bgp_cache *bgp_cache_new(const struct bgp_cache_conf *conf)
{
        struct bgp_cache *c = xcalloc(1, sizeof(*c));

        c->conf = *conf;
        closer_init(&c->closer, destroy, c);
        if (!conf->is_disabled) {
                open_informer(c, BGPCONF_ADVS);
                open_informer(c, BGPCONF_PEERS);
        }
        return c;
}

void bgp_cache_close(struct bgp_cache *c, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&c->closer, closed, ctx))
                return;
        for (size_t i = 0; i < ARRAY_LEN(c->resources); i++)
                if (c->resources[i].inf)
                        informer_close(TAKE(c->resources[i].inf), closer_unref, closer_ref(&c->closer));
        closer_unref(&c->closer);
}
