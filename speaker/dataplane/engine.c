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

#define AGAIN_MS 1000
#define SLOW_MS  10000
#define WARN_MS  60000 /* A warning with the same reason is not repeated within this time. */
#define STALL_MS 250 /* Stall threshold with memberlist: other nodes take over after about this long. */
/* Stall threshold without memberlist, where other nodes learn of a failure much later, from the API
 * server. */
#define STALL_API  3000
#define PUMP_BATCH 32 /* Number of announcements sent before the loop polls the sockets again. */

const enum ip_family engine_families[FAMILIES] = { IP_V4, IP_V6 };

static void on_pump(uv_timer_t *t);
static void on_chores(uv_timer_t *t);

void engine_again(struct engine *e)
{
        e->sync_again = true;
        if (!uv_is_active((uv_handle_t *)&e->chores)) /* Starting a timer fails only for a closing handle. */
                (void)uv_timer_start(&e->chores, on_chores, AGAIN_MS, 0);
}

void engine_soon(struct engine *e)
{
        timer_soon(&e->chores, on_chores);
}

void engine_warn(struct engine *e, const char *words)
{
        const char *reason = strchr(words, ':'); /* Skip the interface name at the start of the message. */
        uint64_t now = uv_now(e->loop);

        reason = reason ? reason : words;
        if (e->warned && strcmp(e->warned, reason) == 0 && now - e->warned_ms < WARN_MS)
                return;
        free(e->warned);
        e->warned = strdup(reason); /* If the copy fails, the warning may be repeated once too often. */
        e->warned_ms = now;
        e->conf.on_warning(e->conf.ctx, words);
}

void engine_pump(struct engine *e)
{
        uint64_t now = uv_now(e->loop), due;
        struct announce_item item;

        if (duties_stood_still(e)) {
                engine_pump_soon(e);
                return;
        }
        for (unsigned n = 0; n < PUMP_BATCH && announce_pop(e->announce, now, &item); n++)
                if (!answer_announce(e, &item))
                        announce_again(e->announce, &item, now);
        due = announce_deadline(e->announce);
        if (due == UINT64_MAX)
                (void)uv_timer_stop(&e->pump);
        else
                timer_at(&e->pump, on_pump, due);
}

void engine_pump_soon(struct engine *e)
{
        timer_soon(&e->pump, on_pump);
}

static void on_pump(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, pump);

        if (!e->closing)
                engine_pump(e);
}

static void on_chores(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, chores);

        if (e->closing)
                return;
        if (e->next)
                engine_adopt(e);
        if (e->sync_again)
                ports_sync(e);
        else
                ports_filters(e);
}

static void on_slow(uv_timer_t *t)
{
        struct engine *e = container_of(t, struct engine, slow);

        if (e->closing)
                return;
        for (size_t i = 0; i < e->n_ports; i++)
                for (unsigned f = 0; f < FAMILIES; f++)
                        if (e->ports[i]->side[f].responder)
                                series_add(e->stat.lost, responder_lost(e->ports[i]->side[f].responder));
        if (e->groups_failed > 0) {
                e->groups_dirty = true;
                ports_groups(e);
        }
        if (e->dropped || (!e->wide && e->n_asked > e->n_owned)) {
                /* Rebuild the filters, so that they stop passing requests for VIPs that were removed or
                 * handed over. */
                engine_filters(e);
                ports_filters(e);
        }
}

/* Records how long the loop has been busy. libuv updates uv_now() when the loop wakes up and when timers run,
 * so any time since then was spent in callbacks. */
static void note_stall(struct engine *e)
{
        uint64_t now = uv_hrtime() / 1000000;

        if (now > uv_now(e->loop))
                wirestat_stall(&e->stat, (double)(now - uv_now(e->loop)) / 1000);
}

static void on_prepare(uv_prepare_t *p)
{
        struct engine *e = container_of(p, struct engine, prepare);

        note_stall(e);
        if (!e->closing)
                (void)duties_stood_still(e);
        e->alive_ms = duties_clock();
}

static void on_check(uv_check_t *c)
{
        note_stall(container_of(c, struct engine, check));
}

static void on_links_changed(void *ctx)
{
        struct engine *e = ctx;

        if (!e->closing)
                ports_sync(e);
}

void engine_exclude(struct engine *e, struct exclude *x)
{
        (void)exclude_free(e->exclude);
        e->exclude = x;
        memset(e->known, 0, sizeof(e->known));
        if (!e->closing)
                ports_sync(e);
}

static struct engine *engine_free(struct engine *e)
{
        if (!e)
                return NULL;
        for (size_t i = 0; i < e->n_ports; i++)
                free(e->ports[i]);
        free(e->ports);
        (void)exclude_free(e->exclude);
        (void)desired_free(e->desired);
        (void)desired_free(e->next);
        (void)announce_free(e->announce);
        (void)duty_free(e->duty);
        (void)selftest_free(e->selftest);
        (void)segment_free(e->segment);
        (void)limit_free(e->limit);
        (void)groups_free(e->groups);
        free(e->vips);
        free(e->view);
        free(e->warned);
        free(e);
        return NULL;
}
DEFINE_CLEANUP(struct engine, engine_free);

static int parts_new(struct engine *e)
{
        struct announce_conf conf = {
                .refresh_ms = e->conf.refresh_ms,
                .rate_s = e->conf.max_frames_s,
                .rng = &e->rng,
                .wants = answer_wants,
                .home = answer_home,
                .ctx = e,
        };
        uint64_t salt;
        int r = uv_random(NULL, NULL, &e->rng.state, sizeof(e->rng.state), 0, NULL);

        if (r >= 0)
                r = uv_random(NULL, NULL, &salt, sizeof(salt), 0, NULL);
        if (r >= 0)
                r = announce_new(&e->announce, &conf);
        if (r >= 0)
                r = duties_new(e);
        if (r >= 0)
                r = tests_new(e);
        if (r >= 0)
                r = limit_new(&e->limit, e->conf.max_sender_s, salt);
        if (r >= 0)
                r = segment_new(&e->segment);
        if (r >= 0)
                r = groups_new(&e->groups, e->loop, ports_on_groups, e);
        if (r >= 0)
                r = desired_new(&e->desired, 0);
        if (r >= 0)
                desired_seal(e->desired);
        return r;
}

static void on_undone(void *ctx)
{
        (void)ctx;
}

/* Closes a partly started engine and returns @code. As after any failure of engine_new(), the caller then
 * runs the loop until it has no handles left. */
static int undo(struct engine *e, int code)
{
        engine_close(e, on_undone, NULL);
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
        e->stall_ms = conf->gossip ? STALL_MS : STALL_API;
        wirestat_init(&e->stat, conf->reg);
        r = parts_new(e);
        if (r < 0)
                return err_set(err, r, "layer 2 cannot start: %s", err_name(r));
        engine_filters(e);
        r = links_new(&e->links, loop, on_links_changed, e, err);
        if (r < 0)
                return r;
        (void)uv_timer_init(loop, &e->pump); /* These initializations cannot fail. */
        (void)uv_timer_init(loop, &e->chores);
        (void)uv_timer_init(loop, &e->slow);
        (void)uv_timer_init(loop, &e->duties);
        (void)uv_timer_init(loop, &e->tests);
        (void)uv_prepare_init(loop, &e->prepare);
        (void)uv_check_init(loop, &e->check);
        e->n_open = 9; /* The seven handles above, the link monitor and the multicast groups. */
        /* Starting a handle fails only if the handle is closing. */
        (void)uv_timer_start(&e->slow, on_slow, SLOW_MS, SLOW_MS);
        (void)uv_prepare_start(&e->prepare, on_prepare);
        (void)uv_check_start(&e->check, on_check);
        duties_soon(e);
        if (conf->gossip) {
                r = duties_ring(e, conf->gossip, err);
                if (r < 0)
                        return undo(TAKE(e), r);
        }
        e->exclude = conf->exclude;
        *ret = TAKE(e);
        return 0;
}

void engine_part_closed(void *ctx)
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
        engine_part_closed(h->data);
}

void engine_close(struct engine *e, void (*closed)(void *ctx), void *ctx)
{
        uv_handle_t *const handles[] = {
                (uv_handle_t *)&e->pump,
                (uv_handle_t *)&e->chores,
                (uv_handle_t *)&e->slow,
                (uv_handle_t *)&e->duties,
                (uv_handle_t *)&e->tests,
                (uv_handle_t *)&e->prepare,
                (uv_handle_t *)&e->check,
        };

        if (e->closing)
                return;
        e->closing = true;
        e->closed = closed;
        e->closed_ctx = ctx;
        ports_close(e);
        if (e->ring)
                ring_close(TAKE(e->ring), engine_part_closed, e);
        links_close(e->links, engine_part_closed, e);
        groups_close(TAKE(e->groups), engine_part_closed, e);
        for (size_t i = 0; i < ARRAY_LEN(handles); i++) {
                handles[i]->data = e;
                uv_close(handles[i], on_handle_closed);
        }
}
