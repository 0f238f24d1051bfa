/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgp_cache.h. */
#include "controller/status/bgp_cache.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

constexpr int STATUSES = BGPCONF_N_KINDS; /* The index of the ServiceBGPStatuses in bgp_cache.resources. */

struct bgp_cache_resource {
        struct bgp_cache *cache;
        const struct resource_type *type;
        struct informer *inf; /* nullptr until it is needed. */
};

struct bgp_cache {
        struct bgp_cache_conf conf;
        struct bgp_cache_resource resources[STATUSES + 1];
        struct closer closer;
};

static void open_informer(struct bgp_cache *c, size_t index);

const struct informer *bgp_cache_informer(const struct bgp_cache *c, enum bgpconf_kind kind)
{
        return informer_if_usable(c->resources[kind].inf);
}

bool bgp_cache_is_loading(const struct bgp_cache *c)
{
        return informer_is_loading(c->resources[BGPCONF_ADVS].inf) ||
                informer_is_loading(c->resources[STATUSES].inf);
}

bool bgp_cache_has_statuses(const struct bgp_cache *c)
{
        return informer_if_usable(c->resources[STATUSES].inf) != nullptr;
}

static void on_status(void *ctx, const struct object *old, const struct object *o)
{
        const struct bgp_cache *c = ((const struct bgp_cache_resource *)ctx)->cache;

        if (!c->closer.closing)
                c->conf.on_status_changed(c->conf.ctx, old, o);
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

static void on_refusal(void *ctx, int code, const char *message)
{
        struct bgp_cache_resource *resource = ctx;

        if (code < 0)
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
                .retry_cap_ms = INFORMER_OPTIONAL_RETRY_MS,
                .on_change = index == STATUSES ? on_status : on_config,
                .on_synced = on_synced,
                .on_refusal = on_refusal,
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

struct bgp_cache *bgp_cache_new(const struct bgp_cache_conf *conf)
{
        struct bgp_cache *c = xcalloc(1, sizeof(*c));

        c->conf = *conf;
        closer_init(&c->closer, free, c);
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
