/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_watch.h with one timer, which sends a round of probes to every target. */
#include "speaker/layer2/control/node_watch.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/node_probe.h"
#include "speaker/layer2/control/watch_targets.h"
#include "speaker/layer2/failover/failover.h"

constexpr int SILENT_ROUNDS = 4;

struct node_watch_target {
        struct object *node; /* A reference to the Node. */
        struct node_probe probe;
};

struct node_watch {
        struct node_watch_conf conf;
        struct node_watch_target targets[NODEREPORT_WATCHED_MAX];
        size_t n_targets;
        bool targets_dirty, report_dirty;
        uv_timer_t timer;
        struct closer closer;
};

struct node_watch_candidates {
        const struct members *speakers;
        struct watch_candidate *v;
        size_t n;
};

static int add_candidate(void *ctx, const struct object *o)
{
        struct node_watch_candidates *l = ctx;

        if (node_of(o)->n_addresses > 0)
                l->v[l->n++] = (struct watch_candidate){ .node = node_of(o),
                        .has_speaker = members_is_alive(l->speakers, o->name) };
        return 0;
}

static bool is_target_of(const struct node_watch_target *t, const struct node *node)
{
        return strcmp(t->node->name, node->meta.name) == 0 && ip_equal(&t->probe.ip, &node->addresses[0]);
}

static void remove_target(struct node_watch *w, size_t i)
{
        node_probe_fini(&w->targets[i].probe);
        (void)object_free(w->targets[i].node);
        w->targets[i] = w->targets[--w->n_targets];
        w->report_dirty = true;
}

/* A node that stays a target keeps its probe, and with it the knowledge that it has answered before. */
static void update_targets(struct node_watch *w)
{
        CLEANUP(freep) struct watch_candidate *v = xcalloc(informer_count(w->conf.nodes) + 1, sizeof(*v));
        struct node_watch_candidates all = { w->conf.speakers, v, 0 };
        bool exists[NODEREPORT_WATCHED_MAX] = {};
        size_t n;

        w->targets_dirty = false;
        (void)informer_each(w->conf.nodes, add_candidate, &all); /* add_candidate() never fails. */
        n = watch_targets_select(v, all.n, w->conf.node, NODEREPORT_WATCHED_MAX);
        for (size_t i = w->n_targets; i-- > 0;) {
                size_t k = 0;

                while (k < n && !is_target_of(&w->targets[i], v[k].node))
                        k++;
                if (k < n)
                        exists[k] = true;
                else
                        remove_target(w, i);
        }
        for (size_t k = 0; k < n; k++) {
                if (exists[k])
                        continue;
                w->targets[w->n_targets].node = object_ref(&v[k].node->meta);
                node_probe_init(
                        &w->targets[w->n_targets++].probe, &v[k].node->addresses[0], w->conf.memberlist_port);
        }
}

static bool is_silent(const struct node_probe *p)
{
        return p->has_answered && p->n_unanswered >= SILENT_ROUNDS;
}

static void on_timer(uv_timer_t *timer)
{
        struct node_watch *w = container_of(timer, struct node_watch, timer);
        struct nodereport_watched watched[NODEREPORT_WATCHED_MAX];
        size_t n = 0;

        if (w->targets_dirty && informer_is_synced(w->conf.nodes))
                update_targets(w);
        for (struct node_watch_target *t = w->targets; t < w->targets + w->n_targets; t++) {
                bool had_answered = t->probe.has_answered, was_silent = is_silent(&t->probe);

                node_probe_step(&t->probe);
                if (is_silent(&t->probe) && !was_silent)
                        log_warn("a node has stopped answering", F_STR("node", t->node->name));
                w->report_dirty |=
                        t->probe.has_answered != had_answered || is_silent(&t->probe) != was_silent;
                if (t->probe.has_answered)
                        watched[n++] = (struct nodereport_watched){ t->node->name, is_silent(&t->probe) };
        }
        if (w->report_dirty)
                w->conf.on_change(w->conf.ctx, watched, n);
        w->report_dirty = false;
}

void node_watch_mark_dirty(struct node_watch *w)
{
        if (w)
                w->targets_dirty = true;
}

struct node_watch *node_watch_new(const struct node_watch_conf *conf)
{
        uint64_t round_ms = MAX(conf->failover_ms, (uint32_t)FAILOVER_TIME_MS) / SILENT_ROUNDS;
        struct node_watch *w = xcalloc(1, sizeof(*w));

        w->conf = *conf;
        closer_init(&w->closer, free, w);
        w->targets_dirty = true;
        (void)uv_timer_init(conf->loop, &w->timer); /* Never fails. */
        (void)uv_timer_start(&w->timer, on_timer, round_ms, round_ms);
        return w;
}

void node_watch_close(struct node_watch *w, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&w->closer, closed, ctx))
                return;
        while (w->n_targets > 0)
                remove_target(w, 0);
        closer_close_last(&w->closer, &w->timer);
}
