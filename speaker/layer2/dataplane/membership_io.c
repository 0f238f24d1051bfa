/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the engine to the membership module (membership.h): joins and leaves the cluster, and forwards its
 * callbacks. */
#include "speaker/layer2/dataplane/internal.h"

#define LEAVE_TIMEOUT_MS 1200 /* Slightly longer than the one second allowed for a handover. */

static void on_failover_input(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closer.closing)
                engine_failover_tick_soon(e);
}

static void on_message(void *ctx, const struct swim_addr *from, const uint8_t *bytes, size_t n)
{
        struct engine *e = ctx;

        (void)engine_check_stall(e);
        failover_on_message(e->failover, &(struct failover_route){ .ip = from->ip, .port = from->port },
                bytes, n, uv_now(e->loop));
        engine_failover_on_input(e);
}

static void on_members(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closer.closing)
                engine_emit(e, (struct dataplane_event){ .type = DATAPLANE_MEMBERS });
}

static void on_membership_warning(void *ctx, const char *message)
{
        struct engine *e = ctx;

        if (!e->closer.closing)
                engine_warn(e, message);
}

int engine_membership_new(struct engine *e, const struct memberlist_conf *gossip, struct err *err)
{
        const struct membership_conf conf = {
                .gossip = *gossip,
                .failover = e->failover,
                .spread_groups = e->conf.spread_groups,
                .on_failover_input = on_failover_input,
                .on_members = on_members,
                .on_message = on_message,
                .on_warning = on_membership_warning,
                .ctx = e,
        };

        return membership_new(&e->membership, e->loop, &conf, err);
}

void engine_join(struct engine *e)
{
        assert(engine_on_own_thread(e));
        if (e->membership && !e->closer.closing)
                membership_join(e->membership);
}

void engine_set_peers(struct engine *e, const struct ip *peers, size_t n, size_t n_starting)
{
        assert(engine_on_own_thread(e));
        if (e->membership && !e->closer.closing)
                membership_set_peers(e->membership, peers, n, n_starting);
}

void engine_set_keys(struct engine *e, const struct keyring *keys)
{
        assert(engine_on_own_thread(e));
        if (e->membership && !e->closer.closing)
                membership_set_keys(e->membership, keys);
}

struct dataplane_member *engine_get_members(const struct engine *e, size_t *ret_n)
{
        assert(engine_on_own_thread(e));
        *ret_n = 0;
        return e->membership && !e->closer.closing ? membership_get_members(e->membership, ret_n) : NULL;
}

static void on_membership_left(void *ctx)
{
        struct engine *e = ctx;

        e->cluster_left = true;
        on_failover_input(e);
}

void engine_leave(struct engine *e, bool pod_deleted)
{
        assert(engine_on_own_thread(e));
        if (e->closer.closing || e->leaving)
                return;
        e->leaving = true;
        e->leaving_ms = uv_now(e->loop);
        failover_leave(e->failover, pod_deleted, e->leaving_ms);
        if (e->membership)
                membership_leave(e->membership, on_membership_left, e);
        else
                e->cluster_left = true;
        engine_failover_tick_soon(e);
}

void engine_check_left(struct engine *e)
{
        if (!e->leaving || !e->cluster_left)
                return;
        if (!failover_is_idle(e->failover) && uv_now(e->loop) - e->leaving_ms < LEAVE_TIMEOUT_MS)
                return;
        e->cluster_left = false;
        engine_emit(e, (struct dataplane_event){ .type = DATAPLANE_LEFT });
}
