/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_report.h with one timer. Starting that timer fails only after it has been closed. */
#include "speaker/status/node_report.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "common/runtime/closer.h"

constexpr int DEBOUNCE_MS = 2000;
constexpr int JITTER_PER_NODE_MS = 100;

struct node_reporter {
        struct node_reporter_conf conf;
        struct nodereport report;
        char *last_text; /* The report last passed to write(); nullptr if none. */
        uv_timer_t timer;
        struct rng rng;
        struct closer closer;
};

static void on_timer(uv_timer_t *t)
{
        struct node_reporter *nr = container_of(t, struct node_reporter, timer);
        CLEANUP(buf_fini) struct buf b = {};

        nodereport_encode(&b, &nr->report);
        if (nr->last_text && strcmp(nr->last_text, buf_str(&b)) == 0)
                return;
        free(nr->last_text);
        nr->last_text = buf_take(&b);
        nr->conf.write(nr->conf.ctx, nr->last_text);
}

struct nodereport *node_reporter_report(struct node_reporter *nr)
{
        return &nr->report;
}

void node_reporter_hurry(struct node_reporter *nr, unsigned ms)
{
        if (uv_timer_get_due_in(&nr->timer) > ms)
                (void)uv_timer_start(&nr->timer, on_timer, ms, 0);
}

void node_reporter_schedule(struct node_reporter *nr)
{
        if (uv_is_active((uv_handle_t *)&nr->timer))
                node_reporter_hurry(nr, nr->conf.debounce_ms);
        else
                (void)uv_timer_start(&nr->timer, on_timer, nr->conf.debounce_ms, 0);
}

void node_reporter_schedule_spread(struct node_reporter *nr, size_t n_nodes)
{
        const uint64_t jitter_ms = rng_below(&nr->rng, n_nodes * JITTER_PER_NODE_MS);

        if (!uv_is_active((uv_handle_t *)&nr->timer))
                (void)uv_timer_start(&nr->timer, on_timer, nr->conf.debounce_ms + jitter_ms, 0);
}

static void destroy(void *object)
{
        struct node_reporter *nr = object;

        free(nr->last_text);
        free(nr);
}

struct node_reporter *node_reporter_new(const struct node_reporter_conf *conf)
{
        struct node_reporter *nr = xcalloc(1, sizeof(*nr));

        nr->conf = *conf;
        nr->conf.debounce_ms = conf->debounce_ms ? conf->debounce_ms : DEBOUNCE_MS;
        nr->report.version = VERSION;
        nr->report.ignore_exclude_lb = conf->ignore_exclude_lb;
        nr->rng.state = uv_hrtime() ^ (uint64_t)getpid();
        (void)uv_timer_init(conf->loop, &nr->timer); /* Never fails. */
        closer_init(&nr->closer, destroy, nr);
        return nr;
}

void node_reporter_close(struct node_reporter *nr, void (*closed)(void *ctx), void *ctx)
{
        if (closer_begin(&nr->closer, closed, ctx))
                closer_close_last(&nr->closer, &nr->timer);
}
