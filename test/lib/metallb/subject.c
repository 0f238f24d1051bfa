/* SPDX-License-Identifier: Apache-2.0 */
/* Implements subject.h. */
#include "test/lib/metallb/subject.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "common/api/l2adv.h"

constexpr int LONGEST_DELAY_MS = 10000; /* The old ranges of a pool stay for this long. */

void subject_init(struct subject *s, const char *node)
{
        *s = (struct subject){ .view = view_new(&(struct view_conf){ .node = node, .lb_class = "" }) };
        bgp_routes_init(&s->routes, view_inventory(s->view), node);
}

void subject_fini(struct subject *s)
{
        bgp_routes_fini(&s->routes);
        bgpconf_unref(s->conf);
        view_free(s->view);
        for (size_t kind = 0; kind < REFERENCE_N_KINDS; kind++)
                for (size_t i = 0; i < REFERENCE_OBJECTS_MAX; i++)
                        object_free(s->objects[kind][i]);
}

void subject_update(struct subject *s, const struct reference_objects *now, struct reference_change change)
{
        static const object_decode_fn decoders[REFERENCE_N_KINDS] = { pool_decode, community_decode,
                bgpadv_decode, bgppeer_decode, l2adv_decode, bgppeer_secret_decode, node_decode,
                service_decode, endpointslice_decode };
        const cJSON *json = now->v[change.kind][change.slot];
        CLEANUP(object_freep) struct object *old = s->objects[change.kind][change.slot];
        struct object *o = nullptr;

        if (json && decoders[change.kind](&o, json) < 0)
                ck_abort_msg("cannot decode %s", reference_name(json));
        s->objects[change.kind][change.slot] = o;
        if (!old && !o)
                return;
        switch (change.kind) {
        case REFERENCE_POOLS: inventory_update_pool(view_inventory(s->view), old, o, s->now_ms); break;
        case REFERENCE_NODES: inventory_update_node(view_inventory(s->view), old, o, s->now_ms); break;
        case REFERENCE_SERVICES: view_update_service(s->view, old, o); break;
        case REFERENCE_SLICES: view_update_endpointslice(s->view, old, o); break;
        default: break;
        }
}

/* ---- the routers ---- */

static unsigned community_bits(const struct bgp_attributes *a)
{
        unsigned bits = 0;
        char text[16];

        for (size_t i = 0; i < a->n_communities; i++) {
                (void)snprintf(
                        text, sizeof(text), "%u:%u", a->communities[i] >> 16, a->communities[i] & 0xffff);
                bits |= reference_community_bit(text);
        }
        return bits;
}

static void on_send(void *ctx, size_t index, const struct ip_prefix *prefix, const struct bgp_attributes *a)
{
        struct subject *s = ctx;
        const struct bgppeer *peer = bgppeer_of(s->routes.node.peers[index]->active);
        struct subject_route route = { .router = peer->address, .prefix = *prefix };

        for (size_t i = s->n_sent; i-- > 0;) {
                const bool is_replaced = s->sent[i].prefix.len == prefix->len &&
                        ip_equal(&s->sent[i].prefix.ip, &prefix->ip) &&
                        strcmp(s->sent[i].peer, peer->meta.name) == 0;

                if (is_replaced)
                        s->sent[i] = s->sent[--s->n_sent];
        }
        if (!a)
                return;
        (void)snprintf(route.peer, sizeof(route.peer), "%s", peer->meta.name);
        route.communities = community_bits(a);
        route.local_pref = a->local_pref;
        assert(s->n_sent < REFERENCE_ROUTES_MAX);
        s->sent[s->n_sent++] = route;
}

static void share_sessions(struct subject *s)
{
        const struct bgpconf_node *node = &s->routes.node;

        for (size_t a = 0; a < node->n_peers; a++)
                for (size_t b = 0; b < a; b++)
                        if (ip_equal(&bgppeer_of(node->peers[a]->active)->address,
                                    &bgppeer_of(node->peers[b]->active)->address))
                                bgp_prefixes_share(&s->routes.table, a, b);
}

static void end_lost_sessions(struct subject *s)
{
        for (size_t i = s->n_sent; i-- > 0;) {
                bool has_session = false;

                for (size_t k = 0; k < s->routes.node.n_peers; k++)
                        has_session |= strcmp(s->routes.node.peers[k]->active->name, s->sent[i].peer) == 0;
                if (!has_session)
                        s->sent[i] = s->sent[--s->n_sent];
        }
}

/* ---- batches ---- */

/* There is at most one Secret. */
static int find_secret(void *ctx, const struct bgppeer *peer, const struct bgppeer_secret **ret)
{
        const struct subject *s = ctx;
        const struct object *secret = s->objects[REFERENCE_SECRETS][0];

        *ret = nullptr;
        if (!inventory_selects_own_node(view_inventory(s->view), &peer->node_selectors))
                return 0;
        *ret = bgppeer_secret_of(secret);
        return secret ? 0 : ERR_MISSING;
}

static struct bgpconf_objects list_of(
        const struct subject *s, enum reference_kind kind, const struct object **v)
{
        size_t n = 0;

        for (size_t i = 0; i < REFERENCE_OBJECTS_MAX; i++)
                if (s->objects[kind][i])
                        v[n++] = s->objects[kind][i];
        return (struct bgpconf_objects){ v, n, false };
}

static void configure(struct subject *s)
{
        CLEANUP(bgpconf_unrefp) struct bgpconf *previous = s->conf;
        const struct object *communities[REFERENCE_OBJECTS_MAX], *advs[REFERENCE_OBJECTS_MAX],
                *peers[REFERENCE_OBJECTS_MAX];
        const struct bgpconf_input in = { .lists = { [BGPCONF_COMMUNITIES] =
                                                             list_of(s, REFERENCE_COMMUNITIES, communities),
                                                  [BGPCONF_ADVS] = list_of(s, REFERENCE_ADVS, advs),
                                                  [BGPCONF_PEERS] = list_of(s, REFERENCE_PEERS, peers) },
                .inventory = inventory_tables(view_inventory(s->view)),
                .find_secret = find_secret,
                .ctx = s,
                .delays_deletions = true,
                .now_ms = s->now_ms };

        s->conf = bgpconf_new(&in, previous);
        s->inventory_version = inventory_version(view_inventory(s->view));
        bgp_routes_configure(&s->routes, s->conf);
        share_sessions(s);
        end_lost_sessions(s);
        view_present_all(s->view);
}

static void present(void *ctx, const struct view_change *change)
{
        struct subject *s = ctx;

        for (const struct view_claim *claim = change->lost; claim; claim = claim->next)
                bgp_prefixes_remove(&s->routes.table, claim);
        for (const struct view_claim *claim = change->service->claims; claim; claim = claim->next)
                (void)bgp_routes_update(&s->routes, change->service, claim);
}

static bool is_outdated(const struct subject *s)
{
        return !s->conf || s->conf->deadline_ms <= s->now_ms ||
                s->inventory_version != inventory_version(view_inventory(s->view));
}

void subject_run(struct subject *s, bool reconfigures)
{
        view_refresh_inventory(s->view, s->now_ms);
        if (reconfigures || is_outdated(s))
                configure(s);
        view_run(s->view, s->now_ms, present, s);
        (void)bgp_prefixes_flush(&s->routes.table, s->now_ms, on_send, s);
}

void subject_wait(struct subject *s, uint64_t ms)
{
        s->now_ms += ms;
        subject_run(s, false);
}

void subject_settle(struct subject *s)
{
        subject_wait(s, LONGEST_DELAY_MS);
}

void subject_restart(struct subject *s)
{
        const char *node = s->routes.node_name;

        bgp_routes_fini(&s->routes);
        s->conf = bgpconf_unref(s->conf);
        s->n_sent = 0;
        bgp_routes_init(&s->routes, view_inventory(s->view), node);
        subject_run(s, true);
}
