/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bfd.h: groups the clients by neighbor, and closes the neighbors that have no client left. */
#include "speaker/bgp/bfd/bfd.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"
#include "speaker/bgp/bfd/neighbor.h"
#include "speaker/bgp/bfd/session.h"

constexpr int LINGER_MS = 1000;

struct bfd_client {
        struct bfd_group *group;
        struct bfd_settings settings;
        bool awaits_callback;
        bfd_change_fn *on_change;
        void *ctx;
        LIST_ENTRY(bfd_client) of_group;
};

/* A neighbor and the clients that share it. */
struct bfd_group {
        struct bfd *bfd;
        struct bfd_neighbor *neighbor;
        LIST_HEAD(, bfd_client) clients;
        LIST_ENTRY(bfd_group) of_bfd;
};

struct bfd {
        uv_timer_t linger_timer;
        LIST_HEAD(, bfd_group) groups;
        struct bfd_listeners listeners;
        struct rng rng;
        struct closer closer;
};

static struct bfd_client *next_to_call(const struct bfd_group *g)
{
        struct bfd_client *c;

        LIST_FOREACH (c, &g->clients, of_group)
                if (c->awaits_callback)
                        return c;
        return nullptr;
}

/* A callback may remove any client, so the search starts again after each. */
static void call_clients(void *ctx, bool path_failed)
{
        struct bfd_group *g = ctx;
        struct bfd_client *c;

        LIST_FOREACH (c, &g->clients, of_group)
                c->awaits_callback = true;
        while ((c = next_to_call(g))) {
                c->awaits_callback = false;
                c->on_change(c->ctx, path_failed);
        }
}

static void close_empty_groups(uv_timer_t *timer)
{
        struct bfd *bfd = container_of(timer, struct bfd, linger_timer);

        for (struct bfd_group *g = LIST_FIRST(&bfd->groups), *next; g; g = next) {
                next = LIST_NEXT(g, of_bfd);
                if (!LIST_EMPTY(&g->clients))
                        continue;
                bfd_neighbor_close(g->neighbor, closer_unref, closer_ref(&bfd->closer));
                LIST_REMOVE(g, of_bfd);
                free(g);
        }
}

static struct bfd_group *group_for(
        struct bfd *bfd, const struct bfd_target *target, const struct bfd_settings *settings)
{
        struct bfd_group *g;

        LIST_FOREACH (g, &bfd->groups, of_bfd)
                if (bfd_neighbor_serves(g->neighbor, target))
                        return g;
        g = xcalloc(1, sizeof(*g));
        g->bfd = bfd;
        g->neighbor = bfd_neighbor_new(&(struct bfd_neighbor_conf){
                .loop = bfd->linger_timer.loop,
                .listeners = &bfd->listeners,
                .target = target,
                .settings = settings,
                .seed = rng_next(&bfd->rng),
                .on_change = call_clients,
                .ctx = g,
        });
        LIST_INSERT_HEAD(&bfd->groups, g, of_bfd);
        return g;
}

static void apply_settings(struct bfd_group *g)
{
        struct bfd_settings merged = LIST_FIRST(&g->clients)->settings;
        struct bfd_client *c;

        LIST_FOREACH (c, &g->clients, of_group)
                bfd_settings_merge(&merged, &c->settings);
        bfd_neighbor_configure(g->neighbor, &merged);
}

static void join_group(struct bfd_client *c, struct bfd_group *g)
{
        c->group = g;
        LIST_INSERT_HEAD(&g->clients, c, of_group);
        apply_settings(g);
}

static void leave_group(struct bfd_client *c)
{
        struct bfd_group *g = c->group;
        uv_timer_t *timer = &g->bfd->linger_timer;

        LIST_REMOVE(c, of_group);
        if (LIST_EMPTY(&g->clients))
                timer_at(timer, close_empty_groups, uv_now(timer->loop) + LINGER_MS);
        else
                apply_settings(g);
}

struct bfd *bfd_new(uv_loop_t *loop, uint64_t seed)
{
        struct bfd *bfd = xcalloc(1, sizeof(*bfd));

        bfd->rng.state = seed;
        closer_init(&bfd->closer, free, bfd);
        (void)uv_timer_init(loop, &bfd->linger_timer);
        return bfd;
}

void bfd_close(struct bfd *bfd, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&bfd->closer, closed, ctx))
                return;
        close_empty_groups(&bfd->linger_timer);
        assert(LIST_EMPTY(&bfd->groups));
        closer_close_last(&bfd->closer, &bfd->linger_timer);
}

struct bfd_client *bfd_client_new(struct bfd *bfd, const struct bfd_target *target,
        const struct bfd_settings *settings, bfd_change_fn *on_change, void *ctx)
{
        struct bfd_client *c = xmalloc(sizeof(*c));

        *c = (struct bfd_client){ .settings = *settings, .on_change = on_change, .ctx = ctx };
        join_group(c, group_for(bfd, target, settings));
        return c;
}

struct bfd_client *bfd_client_free(struct bfd_client *c)
{
        if (c)
                leave_group(c);
        free(c);
        return nullptr;
}

void bfd_client_update(
        struct bfd_client *c, const struct bfd_target *target, const struct bfd_settings *settings)
{
        struct bfd_group *g = group_for(c->group->bfd, target, settings);

        c->settings = *settings;
        if (g == c->group) {
                apply_settings(g);
                return;
        }
        leave_group(c);
        join_group(c, g);
}

void bfd_client_hand_over(struct bfd_client *c)
{
        bfd_neighbor_hand_over(c->group->neighbor);
}

void bfd_client_abandon(struct bfd_client *c)
{
        bfd_neighbor_abandon(c->group->neighbor);
}

void bfd_client_status(const struct bfd_client *c, struct bfd_status *ret)
{
        *ret = *bfd_neighbor_status(c->group->neighbor);
}
