/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and closes the engine, and runs its periodic work. internal.h lists the other files that implement
 * engine.h. */
#include "speaker/layer2/dataplane/engine.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "speaker/layer2/dataplane/internal.h"

#define HOUSEKEEPING_MS              10000
#define DEFAULT_REFRESH_MS           30000
#define DEFAULT_FRAMES_PER_S         500
#define DEFAULT_SENDER_REPLIES_PER_S 10000

static void on_housekeeping_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, housekeeping_timer);

        if (e->closer.closing)
                return;
        for (size_t i = 0; i < e->n_ifaces; i++)
                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++)
                        if (e->ifaces[i]->family[f].socket)
                                series_add(e->metrics.lost,
                                        packet_socket_take_drops(e->ifaces[i]->family[f].socket));
        if (e->groups_failed > 0) {
                e->groups_dirty = true;
                engine_sync_groups(e);
        }
        if (e->ranges_stale || (!e->pass_all_requests && e->n_requests_pass > e->n_owned)) {
                /* Rebuild the packet filters, so that they stop passing requests for VIPs that were removed
                 * or handed over. */
                engine_rebuild_filters(e);
                engine_attach_filters(e);
        }
}

/* Records how long the loop has been busy. libuv updates uv_now() when the loop wakes up and when timers run,
 * so any time since then was spent in callbacks. */
static void record_busy_time(struct engine *e)
{
        uint64_t now = uv_hrtime() / 1000000;

        if (now > uv_now(e->loop))
                dataplane_metrics_stall(&e->metrics, (double)(now - uv_now(e->loop)) / 1000);
}

static void on_prepare(uv_prepare_t *p)
{
        struct engine *e = container_of(p, struct engine, prepare);

        record_busy_time(e);
        if (!e->closer.closing)
                (void)engine_check_stall(e);
        e->alive_ms = engine_boottime_ms();
}

static void on_check(uv_check_t *c)
{
        record_busy_time(container_of(c, struct engine, check));
}

static void on_links_changed(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closer.closing)
                engine_sync_ifaces(e);
}

void engine_adopt(struct engine *e)
{
        e->thread = uv_thread_self();
}

void engine_set_exclude(struct engine *e, struct exclude *x)
{
        assert(engine_on_own_thread(e));
        (void)exclude_free(e->exclude);
        e->exclude = x;
        memset(e->exclude_cache, 0, sizeof(e->exclude_cache));
        if (!e->closer.closing)
                engine_sync_ifaces(e);
}

static int create_components(struct engine *e)
{
        struct announce_conf conf = {
                .refresh_ms = e->conf.refresh_ms,
                .rate_s = e->conf.max_frames_s,
                .limit_s = e->conf.announce_rate,
                .rng = &e->rng,
                .may_announce = engine_should_announce,
                .primary_iface = engine_primary_ifindex,
                .ctx = e,
        };
        uint64_t salt;
        int r = uv_random(NULL, NULL, &e->rng.state, sizeof(e->rng.state), 0, NULL);

        if (r >= 0)
                r = uv_random(NULL, NULL, &salt, sizeof(salt), 0, NULL);
        if (r >= 0)
                r = announce_new(&e->announce, &conf);
        if (r >= 0)
                r = engine_failover_new(e);
        if (r >= 0)
                r = engine_selftest_new(e);
        if (r >= 0)
                r = ratelimit_new(&e->limit, e->conf.max_sender_s, salt);
        e->segment = segment_new();
        e->node_macs = node_macs_new();
        (void)!desired_new(&e->desired, 0);
        desired_seal(e->desired);
        return r;
}

/* Closes a partly started engine and returns @code. As after any failure of engine_new(), the caller then
 * runs the loop until it has no handles left. */
static int abort_start(struct engine *e, int code)
{
        engine_close(e, NULL, NULL);
        return code;
}

static void destroy(void *object)
{
        (void)engine_free(object);
}

int engine_new(struct engine **ret, uv_loop_t *loop, const struct dataplane_conf *conf,
        struct exclude *exclude, struct err *err)
{
        CLEANUP(engine_freep) struct engine *e = xcalloc(1, sizeof(*e));
        int r;

        e->loop = loop;
        e->conf = *conf;
        e->conf.refresh_ms = conf->refresh_ms ? conf->refresh_ms : DEFAULT_REFRESH_MS;
        e->conf.max_frames_s = conf->max_frames_s ? conf->max_frames_s : DEFAULT_FRAMES_PER_S;
        e->conf.max_sender_s = conf->max_sender_s ? conf->max_sender_s : DEFAULT_SENDER_REPLIES_PER_S;
        e->conf.failover_ms = conf->failover_ms ? conf->failover_ms : FAILOVER_TIME_MS;
        e->thread = uv_thread_self();
        dataplane_metrics_init(&e->metrics, conf->reg);
        r = create_components(e);
        if (r < 0)
                return err_set(err, r, "layer 2 cannot start: %s", err_name(r));
        e->stall_ms = failover_stall_ms(e->failover);
        engine_rebuild_filters(e);
        r = netlink_monitor_new(&e->links, loop, on_links_changed, e, err);
        if (r < 0)
                return r;
        e->groups = mcast_new(loop, engine_on_groups_result, e);
        (void)uv_timer_init(loop, &e->announce_timer); /* These initializations cannot fail. */
        (void)uv_timer_init(loop, &e->deferred_timer);
        (void)uv_timer_init(loop, &e->housekeeping_timer);
        (void)uv_timer_init(loop, &e->failover_timer);
        (void)uv_timer_init(loop, &e->selftest_timer);
        (void)uv_timer_init(loop, &e->node_macs_timer);
        (void)uv_timer_init(loop, &e->hold_timer);
        (void)uv_prepare_init(loop, &e->prepare);
        (void)uv_check_init(loop, &e->check);
        closer_init(&e->closer, destroy, e);
        /* Starting a handle fails only if the handle is closing. */
        (void)uv_timer_start(&e->housekeeping_timer, on_housekeeping_timer, HOUSEKEEPING_MS, HOUSEKEEPING_MS);
        (void)uv_prepare_start(&e->prepare, on_prepare);
        (void)uv_check_start(&e->check, on_check);
        engine_failover_tick_soon(e);
        if (conf->gossip) {
                r = engine_membership_new(e, conf->gossip, err);
                if (r < 0)
                        return abort_start(TAKE(e), r);
        }
        e->exclude = exclude;
        *ret = TAKE(e);
        return 0;
}

void engine_close(struct engine *e, void (*closed)(void *ctx), void *ctx)
{
        assert(engine_on_own_thread(e));
        if (!closer_begin(&e->closer, closed, ctx))
                return;
        engine_close_sockets(e);
        if (e->membership)
                membership_close(TAKE(e->membership), closer_unref, closer_ref(&e->closer));
        netlink_monitor_close(e->links, closer_unref, closer_ref(&e->closer));
        mcast_close(TAKE(e->groups), closer_unref, closer_ref(&e->closer));
        closer_close_handle(&e->closer, &e->announce_timer);
        closer_close_handle(&e->closer, &e->deferred_timer);
        closer_close_handle(&e->closer, &e->housekeeping_timer);
        closer_close_handle(&e->closer, &e->failover_timer);
        closer_close_handle(&e->closer, &e->selftest_timer);
        closer_close_handle(&e->closer, &e->node_macs_timer);
        closer_close_handle(&e->closer, &e->hold_timer);
        closer_close_handle(&e->closer, &e->prepare);
        closer_close_last(&e->closer, &e->check);
}
