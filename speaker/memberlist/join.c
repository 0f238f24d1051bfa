/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the join schedule as a sorted array of peers that is scanned once per second. */
#include "speaker/memberlist/join.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct join {
        struct swim_addr at;
        uint64_t due_ms;
        uint32_t pause_ms; /* Delay after the next attempt that connects without making the peer a member. */
        bool busy, tried, in;
};

static int by_address(const void *pa, const void *pb)
{
        const struct join *a = pa, *b = pb;
        int r = ip_cmp(&a->at.ip, &b->at.ip);

        return r != 0 ? r : (a->at.port > b->at.port) - (a->at.port < b->at.port);
}

void joins_init(struct joins *j, uint64_t seed)
{
        *j = (struct joins){ .rng = { seed } };
}

void joins_fini(struct joins *j)
{
        free(j->list);
        *j = (struct joins){ .list = NULL };
}

static struct join *find(const struct joins *j, const struct swim_addr *at)
{
        struct join key = { .at = *at };

        return j->n > 0 ? bsearch(&key, j->list, j->n, sizeof(key), by_address) : NULL;
}

static bool all_tried(const struct joins *j)
{
        for (size_t i = 0; i < j->n; i++)
                if (!j->list[i].tried && !j->list[i].in)
                        return false;
        return j->given;
}

int joins_set(struct joins *j, const struct swim_addr *peers, size_t n, uint64_t now_ms)
{
        struct join *list = calloc(n + 1, sizeof(*list));
        size_t kept = 0, n_busy = 0;

        if (!list)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++) {
                const struct join *old = find(j, &peers[i]);

                if (old)
                        list[i] = *old;
                else
                        list[i] = (struct join){
                                .at = peers[i], .due_ms = now_ms, .pause_ms = JOINS_PAUSE_MIN_MS
                        };
        }
        qsort(list, n, sizeof(*list), by_address);
        for (size_t i = 0; i < n; i++)
                if (kept == 0 || by_address(&list[kept - 1], &list[i]) != 0) {
                        list[kept++] = list[i];
                        n_busy += list[i].busy;
                }
        free(j->list);
        j->list = list;
        j->n = kept;
        j->n_busy = n_busy;
        j->next = 0;
        j->given = true;
        j->look_ms = now_ms;
        j->settled |= n == 0;
        return 0;
}

static uint32_t pace_of(const struct joins *j)
{
        return (uint32_t)MIN(
                MAX(j->n * JOINS_EACH_MS, (size_t)JOINS_PAUSE_MIN_MS), (size_t)JOINS_PAUSE_MAX_MS);
}

bool joins_next(struct joins *j, bool (*is_member)(void *ctx, const struct swim_addr *at), void *ctx,
        uint64_t now_ms, struct swim_addr *ret)
{
        if (now_ms < j->look_ms)
                return false;
        for (; j->next < j->n; j->next++) {
                struct join *one = &j->list[j->next];

                one->in = is_member(ctx, &one->at);
                if (one->in) {
                        /* Reset the backoff, so that the peer is dialed at once when it stops being a
                         * member. */
                        one->due_ms = now_ms;
                        one->pause_ms = JOINS_PAUSE_MIN_MS;
                } else if (!one->busy && one->due_ms <= now_ms) {
                        one->busy = true;
                        one->due_ms = now_ms + rng_jitter(&j->rng, pace_of(j), 20);
                        j->n_busy++;
                        *ret = one->at;
                        j->next++;
                        return true;
                }
        }
        j->next = 0;
        j->look_ms = now_ms + JOINS_LOOK_MS;
        j->settled |= all_tried(j);
        return false;
}

void joins_done(struct joins *j, const struct swim_addr *peer, enum joins_end end, uint64_t now_ms)
{
        struct join *one = find(j, peer);

        j->settled |= end == JOINS_OK;
        if (!one || !one->busy)
                return;
        one->busy = false;
        one->tried = true;
        one->in |= end == JOINS_OK;
        j->n_busy--;
        if (end == JOINS_SILENT) {
                one->pause_ms = JOINS_PAUSE_MIN_MS;
        } else {
                one->due_ms = now_ms + rng_jitter(&j->rng, one->pause_ms, 20);
                one->pause_ms = MIN(one->pause_ms * 2, (uint32_t)JOINS_PAUSE_MAX_MS);
        }
        j->settled |= all_tried(j);
}

uint64_t joins_deadline(const struct joins *j)
{
        return j->n > 0 ? j->look_ms : UINT64_MAX;
}

bool joins_settled(const struct joins *j)
{
        return j->settled;
}

size_t joins_out(const struct joins *j)
{
        size_t n = 0;

        for (size_t i = 0; i < j->n; i++)
                n += !j->list[i].in;
        return n;
}
