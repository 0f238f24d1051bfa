/* SPDX-License-Identifier: Apache-2.0 */
/* The bookkeeping that all steps of the view share: the lookup of a VIP, work lists, counters and scratch buffers.
 * Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/view/internal.h"

size_t l2view_vip_position(const struct l2view *v, const struct ip *ip)
{
        size_t lo = 0, hi = v->n_sorted;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (ip_cmp(&v->sorted[mid]->ip, ip) < 0)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return lo;
}

struct l2view_vip *l2view_find_vip(const struct l2view *v, const struct ip *ip)
{
        size_t at = l2view_vip_position(v, ip);

        return at < v->n_sorted && ip_equal(&v->sorted[at]->ip, ip) ? v->sorted[at] : nullptr;
}

struct l2view_claim *l2view_find_claim(
        const struct l2view *v, const char *ns, const char *name, const struct ip *ip)
{
        const struct view_service *s = view_find_service(v->view, ns, name);

        for (struct view_claim *claim = s ? s->claims : nullptr; claim; claim = claim->next)
                if (ip_equal(&claim->ip, ip))
                        return l2view_claim_of(v, claim);
        return nullptr;
}

void *l2view_scratch_reserve(struct l2view_scratch *s, size_t n, size_t size)
{
        /* Always allocate, so that pointer arithmetic on the buffer is valid. */
        if (!s->p || n * size > s->cap) {
                s->cap = MAX(2 * n * size, (size_t)64);
                s->p = xrealloc(s->p, s->cap);
        }
        return s->p;
}

void l2view_mark_report(struct l2view *v, struct view_service *s)
{
        struct l2view_service *service = l2view_service_of(v, s);

        if (service->needs_report)
                return;
        view_hold(s);
        service->needs_report = true;
        service->next_report = v->report;
        v->report = s;
}

void l2view_mark_vip(struct l2view *v, struct l2view_vip *vip)
{
        if (vip->dirty)
                return;
        vip->dirty = true;
        vip->next_dirty = v->dirty_vips;
        v->dirty_vips = vip;
}

void l2view_count_reason(struct l2view *v, enum announce_reason old, enum announce_reason now)
{
        assert(old == L2VIEW_UNCOUNTED || v->counts.reasons[old] > 0);
        if (old != L2VIEW_UNCOUNTED)
                v->counts.reasons[old]--;
        if (now != L2VIEW_UNCOUNTED)
                v->counts.reasons[now]++;
}

bool l2view_is_only_routed(const struct l2view *v, const struct l2view_vip *vip)
{
        for (const struct l2view_claim *c = vip->claims; c; c = c->next_in_vip) {
                if (c->has_l2adv)
                        return false;
                if (view_claim_of_slot(v->slots, c)->routing == VIEW_NOT_ROUTED)
                        return false;
        }
        return true;
}

void l2view_count_candidates(struct l2view *v, struct l2view_vip *vip, size_t now)
{
        assert(vip->n_candidates == L2VIEW_NOT_ELECTED || v->counts.candidates[vip->n_candidates] > 0);
        if (vip->n_candidates != L2VIEW_NOT_ELECTED)
                v->counts.candidates[vip->n_candidates]--;
        vip->n_candidates =
                now == SIZE_MAX ? L2VIEW_NOT_ELECTED : (uint8_t)MIN(now, (size_t)L2VIEW_CANDIDATES_MAX);
        if (now != SIZE_MAX)
                v->counts.candidates[vip->n_candidates]++;
}

void l2view_set_claim_state(struct l2view *v, struct l2view_claim *c, enum l2view_state now)
{
        assert(c->state != L2VIEW_ANNOUNCED || v->counts.announced > 0);
        v->counts.announced += (size_t)(now == L2VIEW_ANNOUNCED) - (size_t)(c->state == L2VIEW_ANNOUNCED);
        c->state = now;
}
