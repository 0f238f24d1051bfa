/* SPDX-License-Identifier: Apache-2.0 */
/* Implements LAN segment tracking. A node has only a few LAN interfaces, so an array of interface pairs and
 * linear scans are enough. Pure: no I/O, clock or logging. */
#include "speaker/layer2/net/segment.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

struct segment_pair {
        unsigned from, on;
        unsigned label; /* Identifies the LAN by its lowest ifindex; equal for all pairs on that LAN. */
        bool stacked; /* known from interface stacking, not learned from frames */
        unsigned missed; /* announcements sent on `from` since `on` last received one */
        uint64_t missed_ms; /* when the first of the missed announcements was sent */
};

struct segment {
        struct segment_pair v[SEGMENT_PAIRS];
        size_t n;
};

struct segment *segment_new(void)
{
        return xcalloc(1, sizeof(struct segment));
}

struct segment *segment_free(struct segment *s)
{
        free(s);
        return nullptr;
}

static bool share_iface(const struct segment_pair *x, const struct segment_pair *y)
{
        return x->from == y->from || x->from == y->on || x->on == y->from || x->on == y->on;
}

/* Recomputes the labels after a change, by propagating the lowest ifindex across pairs that share an
 * interface until no label changes. */
static void label_all(struct segment *s)
{
        bool moved = true;

        for (size_t i = 0; i < s->n; i++)
                s->v[i].label = MIN(s->v[i].from, s->v[i].on);
        while (moved) {
                moved = false;
                for (size_t i = 0; i < s->n; i++) {
                        for (size_t k = 0; k < s->n; k++) {
                                if (s->v[k].label >= s->v[i].label || !share_iface(&s->v[i], &s->v[k]))
                                        continue;
                                s->v[i].label = s->v[k].label;
                                moved = true;
                        }
                }
        }
}

static unsigned label_of(const struct segment *s, unsigned index)
{
        for (size_t i = 0; i < s->n; i++)
                if (s->v[i].from == index || s->v[i].on == index)
                        return s->v[i].label;
        return 0;
}

static bool add(struct segment *s, struct segment_pair p)
{
        for (size_t i = 0; i < s->n; i++) {
                if (s->v[i].from == p.from && s->v[i].on == p.on && s->v[i].stacked == p.stacked) {
                        s->v[i].missed = 0;
                        return false;
                }
        }
        if (s->n == SEGMENT_PAIRS || p.from == p.on)
                return false;
        s->v[s->n++] = p;
        label_all(s);
        return true;
}

bool segment_record_received(struct segment *s, unsigned from, unsigned on)
{
        return add(s, (struct segment_pair){ .from = from, .on = on });
}

bool segment_record_stacked(struct segment *s, unsigned upper, unsigned lower)
{
        return add(s, (struct segment_pair){ .from = upper, .on = lower, .stacked = true });
}

/* Removes a learned pair in both directions. Only one of two interfaces on a LAN sends, so the reverse pair
 * would never expire on its own. */
static void remove_pair(struct segment *s, unsigned from, unsigned on)
{
        for (size_t i = s->n; i-- > 0;)
                if (!s->v[i].stacked &&
                        ((s->v[i].from == from && s->v[i].on == on) ||
                                (s->v[i].from == on && s->v[i].on == from)))
                        s->v[i] = s->v[--s->n];
}

/* Returns a pair with sender @from that has missed too many announcements, or nullptr. */
static const struct segment_pair *find_expired(const struct segment *s, unsigned from, uint64_t now_ms)
{
        for (size_t i = 0; i < s->n; i++)
                if (s->v[i].from == from && !s->v[i].stacked && s->v[i].missed > SEGMENT_MISSES &&
                        now_ms - s->v[i].missed_ms >= SEGMENT_GRACE_MS)
                        return &s->v[i];
        return nullptr;
}

bool segment_record_sent(struct segment *s, unsigned from, uint64_t now_ms,
        bool (*listens)(const void *ctx, unsigned index), const void *ctx)
{
        const struct segment_pair *expired;
        bool removed = false;

        for (size_t i = 0; i < s->n; i++) {
                struct segment_pair *p = &s->v[i];

                if (p->from != from || p->stacked || (listens && !listens(ctx, p->on)))
                        continue;
                if (p->missed == 0)
                        p->missed_ms = now_ms;
                p->missed++;
        }
        while ((expired = find_expired(s, from, now_ms)) != nullptr) {
                remove_pair(s, expired->from, expired->on);
                removed = true;
        }
        if (removed)
                label_all(s);
        return removed;
}

bool segment_reset(struct segment *s, unsigned index)
{
        size_t before = s->n;

        for (size_t i = s->n; i-- > 0;)
                if (!s->v[i].stacked && (s->v[i].from == index || s->v[i].on == index))
                        s->v[i] = s->v[--s->n];
        if (s->n != before)
                label_all(s);
        return s->n != before;
}

void segment_clear_stacked(struct segment *s)
{
        for (size_t i = s->n; i-- > 0;)
                if (s->v[i].stacked)
                        s->v[i] = s->v[--s->n];
        label_all(s);
}

bool segment_is_shared(const struct segment *s, unsigned index)
{
        return label_of(s, index) != 0;
}

bool segment_same(const struct segment *s, unsigned a, unsigned b)
{
        unsigned label = label_of(s, a);

        return label != 0 && label == label_of(s, b);
}
