/* SPDX-License-Identifier: Apache-2.0 */
/* Applies full and partial desired sets to the failover state machine. A VIP that is in both the old and the
 * new set keeps its state. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/failover/internal.h"

#define MEMO 64 /* lines whose nodes were looked up, remembered */

/* Nodes that no line names and the ring does not have are gone from the cluster. The control loop takes the dead out of the
 * lines; where only gossip is cut, or who left has come again with another key, they are on the LAN all the same, and must
 * not be taken for strangers there. */
static void forget_nodes(struct duty *d, uint64_t now_ms)
{
        struct node *n, *next;

        for (n = d->nodes; n; n = n->hh.next)
                n->holds = false;
        for (size_t i = 0; i < d->set->n; i++)
                if (d->posts[i].holder)
                        d->posts[i].holder->holds = true;
        HASH_ITER (hh, d->nodes, n, next)
                if (n != d->me && !n->in_line && !n->holds && n->status != DUTY_ALIVE &&
                        !node_is_known(n, now_ms))
                        node_free(d, n);
}

struct looked_up {
        const struct line *line;
        struct node *nodes[LINE_PLACES];
};

/* The nodes of a line; addresses share lines. 0 or -ENOMEM. */
static int look_up(
        struct duty *d, struct looked_up memo[static MEMO], const struct line *line, struct post *p)
{
        struct looked_up *m = &memo[((uintptr_t)line >> 4) % MEMO];

        if (m->line != line) {
                m->line = NULL;
                for (size_t i = 0; i < line->n; i++) {
                        m->nodes[i] = node_get(d, line->places[i].node);
                        if (!m->nodes[i])
                                return -ENOMEM;
                }
                m->line = line;
        }
        memcpy(p->line, m->nodes, line->n * sizeof(*p->line));
        return 0;
}

static int fill_lines(struct duty *d, const struct desired *set, struct post *posts)
{
        struct looked_up memo[MEMO] = { { .line = NULL } };

        for (size_t i = 0; i < set->n; i++) {
                posts[i].next_ms = NEVER;
                if (set->vips[i].line && look_up(d, memo, set->vips[i].line, &posts[i]) < 0)
                        return -ENOMEM;
        }
        return 0;
}

/* Of @n in the line of @p; where it is not in it, the length of that. */
static size_t place_in(const struct post *p, const struct node *n)
{
        size_t at = 0;

        while (at < LINE_PLACES && p->line[at] && p->line[at] != n)
                at++;
        return at;
}

static void count_line(const struct post *p, int by)
{
        for (size_t i = 0; i < LINE_PLACES && p->line[i]; i++)
                p->line[i]->in_line += (unsigned)by;
}

/* @h may come back, and is not named by the new line. */
static bool is_lost(const struct duty *d, const struct node *h, const struct post *now, uint64_t now_ms)
{
        return h && h != d->me && node_may_live(h, now_ms) && place_in(now, h) == place_in(now, NULL);
}

/* What is remembered of the line before, and that line itself. Where gossip alone is cut, who died as the first in line goes
 * on announcing, and of several who did the one who died first: those are forgotten last. */
static void keep_ahead(const struct duty *d, const struct post *old, struct post *p, uint64_t now_ms)
{
        size_t n = 0, ours = place_in(old, d->me);
        struct node *found[AHEAD_MAX] = { NULL };

        for (size_t i = 0; i < old->n_firsts; i++)
                if (is_lost(d, old->ahead[i], p, now_ms))
                        found[n++] = old->ahead[i];
        if (n < AHEAD_MAX && ours > 0 && is_lost(d, old->line[0], p, now_ms))
                found[n++] = old->line[0];
        p->n_firsts = (uint8_t)n;
        for (size_t i = old->n_firsts; i < AHEAD_MAX && n < AHEAD_MAX; i++)
                if (is_lost(d, old->ahead[i], p, now_ms))
                        found[n++] = old->ahead[i];
        for (size_t i = 1; i < ours && n < AHEAD_MAX; i++)
                if (is_lost(d, old->line[i], p, now_ms))
                        found[n++] = old->line[i];
        memcpy(p->ahead, found, sizeof(found));
}

/* @p has nothing but its line; all else comes from @old. */
static void inherit(const struct duty *d, const struct post *old, struct post *p, uint64_t now_ms)
{
        struct node *line[LINE_PLACES];

        memcpy(line, p->line, sizeof(line));
        *p = *old;
        memcpy(p->line, line, sizeof(line));
        if (old->ahead[0] || memcmp(old->line, line, sizeof(line)) != 0)
                keep_ahead(d, old, p, now_ms);
}

static void withdraw(struct duty *d, size_t vip, uint64_t now_ms)
{
        if (d->posts[vip].state != DUTY_SILENT)
                post_lose(d, vip, DUTY_WITHDRAWN, NULL, now_ms);
}

static void carry_over(struct duty *d, const struct desired *set, struct post *posts, uint64_t now_ms)
{
        for (size_t i = 0; i < d->set->n; i++) {
                const struct desired_vip *v = desired_find(set, &d->set->vips[i].ip);

                if (v)
                        inherit(d, &d->posts[i], &posts[v - set->vips], now_ms);
                else
                        withdraw(d, i, now_ms);
        }
}

/* Positions are other than before. */
static void wait_again(struct duty *d)
{
        d->n_waiting = 0;
        for (size_t i = 0; i < d->set->n; i++) {
                d->posts[i].waits = d->posts[i].next_ms != NEVER;
                if (d->posts[i].waits)
                        d->waiting[d->n_waiting++] = i;
        }
}

int duty_desired(struct duty *d, const struct desired *set, uint64_t now_ms)
{
        CLEANUP(freep) struct post *posts = calloc(set->n + 1, sizeof(*posts));
        CLEANUP(freep) size_t *waiting = calloc(2 * set->n + 1, sizeof(*waiting));

        if (!posts || !waiting || fill_lines(d, set, posts) < 0)
                return -ENOMEM;
        carry_over(d, set, posts, now_ms);
        free(d->posts);
        d->posts = TAKE(posts);
        d->set = set;
        free(d->waiting);
        d->waiting = TAKE(waiting);
        wait_again(d);
        for (struct node *n = d->nodes; n; n = n->hh.next)
                n->in_line = 0;
        for (size_t i = 0; i < set->n; i++)
                count_line(&d->posts[i], 1);
        d->held_changed = true;
        forget_nodes(d, now_ms);
        duty_changed(d);
        d->dirty = true;
        d->due_ms = now_ms;
        return 0;
}

/* ---- single addresses. Nodes are forgotten, and cease to be watched, with the next whole set at the latest ---- */

int duty_reserve(struct duty *d, const struct desired *partial)
{
        size_t n = d->set->n + partial->n + 1, *waiting;
        struct post *posts = realloc(d->posts, n * sizeof(*posts));

        if (!posts)
                return -ENOMEM;
        d->posts = posts;
        waiting = realloc(d->waiting, 2 * n * sizeof(*waiting));
        if (!waiting)
                return -ENOMEM;
        d->waiting = waiting;
        for (size_t i = 0; i < partial->n; i++)
                for (size_t k = 0; k < line_count(partial->vips[i].line); k++)
                        if (!node_get(d, partial->vips[i].line->places[k].node))
                                return -ENOMEM;
        return 0;
}

void duty_put(struct duty *d, size_t vip, bool is_new, uint64_t now_ms)
{
        const struct line *line = d->set->vips[vip].line;
        struct post p = { .next_ms = NEVER };

        for (size_t i = 0; i < line_count(line); i++)
                p.line[i] = node_find(d, line->places[i].node);
        count_line(&p, 1);
        if (!is_new) {
                count_line(&d->posts[vip], -1);
                inherit(d, &d->posts[vip], &p, now_ms);
        }
        if (p.holder)
                p.holder->holds = true;
        d->posts[vip] = p;
        post_mark(d, vip, now_ms);
}

void duty_drop(struct duty *d, size_t vip, uint64_t now_ms)
{
        size_t last = d->set->n - 1, kept = 0;

        withdraw(d, vip, now_ms);
        count_line(&d->posts[vip], -1);
        d->posts[vip] = d->posts[last];
        for (size_t i = 0; i < d->n_waiting; i++)
                if (d->waiting[i] != vip)
                        d->waiting[kept++] = d->waiting[i] == last ? vip : d->waiting[i];
        d->n_waiting = kept;
}

void duty_changed(struct duty *d)
{
        for (struct node *n = d->nodes; n; n = n->hh.next) {
                d->held_changed |= n->held_said;
                if (n->phase != NO_INQUEST) /* it goes on, however often sets come */
                        inquest_rebase(d, n);
        }
}
