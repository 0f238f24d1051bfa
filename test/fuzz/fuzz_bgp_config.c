/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoders of the BGP kinds and common/bgp. The input is a series of JSON objects. Each takes one of two
 * places of its kind, and the configuration is resolved again. Messages must be printable, an object that was in effect
 * must stay so, and every route must contain its IP. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/bgp/decide.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

constexpr int PLACES = 2;

enum { POOLS = BGPCONF_N_KINDS, SECRETS, N_KINDS };

static const struct {
        const char *name;
        object_decode_fn decode;
} kinds[N_KINDS] = { { "Community", community_decode }, { "BFDProfile", bfdprofile_decode },
        { "BGPAdvertisement", bgpadv_decode }, { "BGPPeer", bgppeer_decode_with_password },
        { "IPAddressPool", pool_decode }, { "Secret", bgppeer_secret_decode } };

struct fixture {
        struct object *v[N_KINDS][PLACES];
        size_t n[N_KINDS];
        struct inventory *inventory;
        struct bgpconf *conf;
        struct bgpconf_node node;
};

static void store(struct fixture *f, size_t kind, const cJSON *json)
{
        CLEANUP(object_freep) struct object *o = nullptr;
        size_t at = 0;

        if (kinds[kind].decode(&o, json) < 0)
                return;
        while (at < f->n[kind] && strcmp(f->v[kind][at]->name, o->name) != 0)
                at++;
        if (at == PLACES)
                return;
        if (kind == POOLS)
                inventory_update_pool(f->inventory, f->v[kind][at], o, 0);
        object_free(f->v[kind][at]);
        f->v[kind][at] = TAKE(o);
        f->n[kind] = MAX(f->n[kind], at + 1);
}

static int find_secret(void *ctx, const struct bgppeer *, const struct bgppeer_secret **ret)
{
        const struct fixture *f = ctx;

        *ret = bgppeer_secret_of(f->v[SECRETS][0]);
        return *ret ? 0 : ERR_MISSING;
}

static void check_entry(const struct bgpconf_entry *e, const struct bgpconf_entry *before)
{
        require(!e->error == (e->state == BGPCONF_VALID));
        for (const char *c = e->error; c && *c; c++)
                require(*c >= ' ' && *c <= '~');
        if (before && before->active)
                require(e->active != nullptr);
        require(e->adv.n_communities <= BGPCONF_COMMUNITIES_MAX);
        require(!e->peer.password || bgppeer_word_of(e->peer.password).len <= BGPPEER_PASSWORD_MAX);
}

static void check_routes(const struct bgpconf_node *node, const struct pool *pool)
{
        static const struct service service;
        CLEANUP(freep) struct bgpconf_route *routes = xcalloc(node->offers.max + 1, sizeof(*routes));

        for (size_t i = 0; i < pool->n_ranges; i++) {
                const struct bgpconf_claim claim = { .service = &service,
                        .ip = pool->ranges[i].last,
                        .pool = pool,
                        .any_endpoint = true,
                        .local_endpoint = true };
                size_t n;
                const enum bgpconf_reason reason = bgpconf_decide(node, &claim, routes, &n);

                require((reason == BGPCONF_ANNOUNCED) == (n > 0));
                for (size_t k = 0; k < n; k++)
                        require(ip_prefix_has(&routes[k].prefix, &claim.ip));
        }
}

static void resolve(struct fixture *f)
{
        CLEANUP(bgpconf_unrefp) struct bgpconf *previous = f->conf;
        CLEANUP(bgpconf_node_fini) struct bgpconf_node before = f->node;
        const struct inventory_node own = { .name = "n" };
        struct bgpconf_input in = {
                .inventory = inventory_tables(f->inventory), .find_secret = find_secret, .ctx = f
        };

        inventory_build(f->inventory);
        for (size_t k = 0; k < BGPCONF_N_KINDS; k++)
                in.lists[k] =
                        (struct bgpconf_objects){ (const struct object *const *)f->v[k], f->n[k], false };
        f->conf = bgpconf_new(&in, previous);
        for (enum bgpconf_kind k = 0; k < BGPCONF_N_KINDS; k++)
                for (size_t i = 0; i < f->n[k]; i++)
                        check_entry(&f->conf->lists[k].v[i],
                                bgpconf_find(previous, k, f->conf->lists[k].v[i].latest->name));
        bgpconf_node_init(&f->node, f->conf, &own, nullptr);
        bgpconf_offers_keep(&f->node.offers, &before.offers, &own);
        for (size_t i = 0; i < f->n[POOLS]; i++)
                check_routes(&f->node, pool_of(f->v[POOLS][i]));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(json_deletep) cJSON *list = nullptr;
        struct fixture f = {};
        const cJSON *item;

        if (size > 16384 || json_parse_all(&list, (const char *)data, size) < 0)
                return 0;
        f.inventory = inventory_new("n", false, 0);
        cJSON_ArrayForEach (item, list) {
                for (size_t k = 0; k < N_KINDS; k++)
                        if (strcmp(json_str_at(item, "kind", ""), kinds[k].name) == 0)
                                store(&f, k, item);
                resolve(&f);
        }
        bgpconf_node_fini(&f.node);
        bgpconf_unref(f.conf);
        inventory_free(f.inventory);
        for (size_t k = 0; k < N_KINDS; k++)
                for (size_t i = 0; i < f.n[k]; i++)
                        object_free(f.v[k][i]);
        return 0;
}
