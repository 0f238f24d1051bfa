/* SPDX-License-Identifier: Apache-2.0 */
/* Implements publisher.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/control/publisher.h"

/* After an idle period a set is published at once and the next one soon after (22 ms with 10,000 Services). While
 * changes continue the delay doubles, up to ten times that value. */
static void delay_next(struct publisher *p, size_t n_services, uint64_t now_ms)
{
        const uint64_t min_gap = 2 + n_services / 500;
        const bool was_idle = p->gap_ms == 0 || now_ms > p->next_ms + 10 * min_gap;

        p->gap_ms = was_idle ? min_gap : MIN(2 * p->gap_ms, 10 * min_gap);
        p->next_ms = now_ms + p->gap_ms;
}

uint64_t publisher_deadline(const struct publisher *p)
{
        return p->is_needed ? p->next_ms : UINT64_MAX;
}

struct desired *publisher_next(
        struct publisher *p, struct l2view *view, bool incomplete, size_t n_services, uint64_t now_ms)
{
        struct desired *d;
        uint64_t digest;

        if (now_ms < publisher_deadline(p))
                return nullptr;
        d = l2view_next_desired(view);
        d->incomplete = incomplete;
        p->is_needed = false;
        delay_next(p, n_services, now_ms);
        digest = d->is_partial ? 0 : desired_digest(d);
        if (digest != 0 && digest == p->digest)
                return desired_free(d);
        p->digest = digest;
        return d;
}
