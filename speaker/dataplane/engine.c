/* SPDX-License-Identifier: Apache-2.0 */
/* The engine's timers, startup and shutdown. An operation that fails for lack of memory is retried one second
 * later. */
#include "speaker/dataplane/engine.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/dataplane/internal.h"
#include "speaker/net/eth.h"

#define RETRY_MS        1000
#define HOUSEKEEPING_MS 10000
#define WARN_REPEAT_MS  60000 /* A warning with the same reason is not repeated within this time. */
/* Stall threshold with memberlist: other nodes take over after about this long. */
#define STALL_MS 250
/* Stall threshold without memberlist, where other nodes learn of a failure much later, from the API
 * server. */
#define STALL_NO_MEMBERLIST_MS 3000
#define ANNOUNCE_BATCH         32 /* Number of announcements sent before the loop polls the sockets again. */

const enum ip_family engine_families[ENGINE_N_FAMILIES] = { IP_V4, IP_V6 };

static void on_announce_timer(uv_timer_t *t);
static void on_deferred_timer(uv_timer_t *t);

void engine_retry_later(struct engine *e)
{
        e->sync_again = true;
        /* Starting a timer fails only for a closing handle. */
        if (!uv_is_active((uv_handle_t *)&e->deferred_timer))
                (void)uv_timer_start(&e->deferred_timer, on_deferred_timer, RETRY_MS, 0);
}

void engine_attach_filters_soon(struct engine *e)
{
        timer_soon(&e->deferred_timer, on_deferred_timer);
}

void engine_warn(struct engine *e, const char *message)
{
        const char *reason = strchr(message, ':'); /* Skip the interface name at the start of the message. */
        uint64_t now = uv_now(e->loop);

        reason = reason ? reason : message;
        if (e->last_warning && strcmp(e->last_warning, reason) == 0 && now - e->warned_ms < WARN_REPEAT_MS)
                return;
        free(e->last_warning);
        e->last_warning = strdup(reason); /* If the copy fails, the warning may be repeated once too often. */
        e->warned_ms = now;
        e->conf.on_warning(e->conf.ctx, message);
}

void engine_send_announcements(struct engine *e)
{
        uint64_t now = uv_now(e->loop), due;
        struct announce_item item;

        if (engine_check_stall(e)) {
                engine_send_announcements_soon(e);
                return;
        }
        for (unsigned n = 0; n < ANNOUNCE_BATCH && announce_pop(e->announce, now, &item); n++)
                if (!engine_send_announcement(e, &item))
                        announce_retry(e->announce, &item, now);
        due = announce_deadline(e->announce);
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&e->announce_timer);
        else
                timer_at(&e->announce_timer, on_announce_timer, due);
}

void engine_send_announcements_soon(struct engine *e)
{
        timer_soon(&e->announce_timer, on_announce_timer);
}

static void on_announce_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, announce_timer);

        if (!e->closing)
                engine_send_announcements(e);
}

static void on_deferred_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, deferred_timer);

        if (e->closing)
                return;
        if (e->pending)
                engine_apply_pending(e);
        if (e->sync_again)
                engine_sync_ifaces(e);
        else
                engine_attach_filters(e);
}

static void on_housekeeping_timer(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, housekeeping_timer);

        if (e->closing)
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
                /* Rebuild the filters, so that they stop passing requests for VIPs that were removed or
                 * handed over. */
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
        if (!e->closing)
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

        if (!e->closing)
                engine_sync_ifaces(e);
}

void engine_set_exclude(struct engine *e, struct exclude *x)
{
        (void)exclude_free(e->exclude);
        e->exclude = x;
        memset(e->exclude_cache, 0, sizeof(e->exclude_cache));
        if (!e->closing)
                engine_sync_ifaces(e);
}

static struct engine *engine_free(struct engine *e)
{
        if (!e)
                return NULL;
        for (size_t i = 0; i < e->n_ifaces; i++)
                free(e->ifaces[i]);
        free(e->ifaces);
        (void)exclude_free(e->exclude);
        (void)desired_free(e->desired);
        (void)desired_free(e->pending);
        (void)announce_free(e->announce);
        (void)failover_free(e->failover);
        (void)selftest_free(e->selftest);
        (void)segment_free(e->segment);
        (void)ratelimit_free(e->limit);
        (void)mcast_free(e->groups);
        free(e->vips);
        free(e->reported_links);
        free(e->last_warning);
        free(e);
        return NULL;
}
DEFINE_CLEANUP(struct engine, engine_free);

static int create_components(struct engine *e)
{
        struct announce_conf conf = {
                .refresh_ms = e->conf.refresh_ms,
                .rate_s = e->conf.max_frames_s,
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
        if (r >= 0)
                r = segment_new(&e->segment);
        if (r >= 0)
                r = mcast_new(&e->groups, e->loop, engine_on_groups_result, e);
        if (r >= 0)
                r = desired_new(&e->desired, 0);
        if (r >= 0)
                desired_seal(e->desired);
        return r;
}

static void on_aborted(void *ctx)
{
        (void)ctx;
}

/* Closes a partly started engine and returns @code. As after any failure of engine_new(), the caller then
 * runs the loop until it has no handles left. */
static int abort_start(struct engine *e, int code)
{
        engine_close(e, on_aborted, NULL);
        return code;
}

int engine_new(struct engine **ret, uv_loop_t *loop, const struct engine_conf *conf, struct err *err)
{
        CLEANUP(engine_freep) struct engine *e = calloc(1, sizeof(*e));
        int r;

        if (!e)
                return err_set(err, -ENOMEM, "no memory");
        e->loop = loop;
        e->conf = *conf;
        e->stall_ms = conf->gossip ? STALL_MS : STALL_NO_MEMBERLIST_MS;
        dataplane_metrics_init(&e->metrics, conf->reg);
        r = create_components(e);
        if (r < 0)
                return err_set(err, r, "layer 2 cannot start: %s", err_name(r));
        engine_rebuild_filters(e);
        r = netlink_monitor_new(&e->links, loop, on_links_changed, e, err);
        if (r < 0)
                return r;
        (void)uv_timer_init(loop, &e->announce_timer); /* These initializations cannot fail. */
        (void)uv_timer_init(loop, &e->deferred_timer);
        (void)uv_timer_init(loop, &e->housekeeping_timer);
        (void)uv_timer_init(loop, &e->failover_timer);
        (void)uv_timer_init(loop, &e->selftest_timer);
        (void)uv_prepare_init(loop, &e->prepare);
        (void)uv_check_init(loop, &e->check);
        e->n_open = 9; /* The seven handles above, the link monitor and the multicast groups. */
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
        e->exclude = conf->exclude;
        *ret = TAKE(e);
        return 0;
}

void engine_on_child_closed(void *ctx)
{
        struct engine *e = ctx;
        void (*closed)(void *ctx) = e->closed;
        void *closed_ctx = e->closed_ctx;

        if (--e->n_open > 0)
                return;
        (void)engine_free(e);
        closed(closed_ctx);
}

static void on_handle_closed(uv_handle_t *h)
{
        engine_on_child_closed(h->data);
}

void engine_close(struct engine *e, void (*closed)(void *ctx), void *ctx)
{
        uv_handle_t *const handles[] = {
                (uv_handle_t *)&e->announce_timer,
                (uv_handle_t *)&e->deferred_timer,
                (uv_handle_t *)&e->housekeeping_timer,
                (uv_handle_t *)&e->failover_timer,
                (uv_handle_t *)&e->selftest_timer,
                (uv_handle_t *)&e->prepare,
                (uv_handle_t *)&e->check,
        };

        if (e->closing)
                return;
        e->closing = true;
        e->closed = closed;
        e->closed_ctx = ctx;
        engine_close_sockets(e);
        if (e->membership)
                membership_close(TAKE(e->membership), engine_on_child_closed, e);
        netlink_monitor_close(e->links, engine_on_child_closed, e);
        mcast_close(TAKE(e->groups), engine_on_child_closed, e);
        for (size_t i = 0; i < ARRAY_LEN(handles); i++) {
                handles[i]->data = e;
                uv_close(handles[i], on_handle_closed);
        }
}
