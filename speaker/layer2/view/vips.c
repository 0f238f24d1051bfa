/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, resets and frees the view's VIP entries. Each entry is both in a list and in an array
 * sorted by IP address. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "speaker/layer2/view/internal.h"

static void remove_vip(struct l2view *v, struct l2view_vip *vip)
{
        size_t at = l2view_vip_position(v, &vip->ip);

        assert(at < v->n_sorted && v->sorted[at] == vip);
        TAILQ_REMOVE(&v->vips, vip, link);
        v->n_sorted--;
        memmove(v->sorted + at, v->sorted + at + 1, (v->n_sorted - at) * sizeof(struct l2view_vip *));
}

static void add_vip(struct l2view *v, struct l2view_vip *vip)
{
        size_t at = l2view_vip_position(v, &vip->ip);

        ARRAY_RESERVE(v->sorted, v->cap_sorted, v->n_sorted + 1);
        TAILQ_INSERT_TAIL(&v->vips, vip, link);
        memmove(v->sorted + at + 1, v->sorted + at, (v->n_sorted - at) * sizeof(struct l2view_vip *));
        v->sorted[at] = vip;
        v->n_sorted++;
}

struct l2view_vip *l2view_get_vip(struct l2view *v, const struct ip *ip)
{
        struct l2view_vip *vip = l2view_find_vip(v, ip);

        if (vip)
                return vip;
        vip = xcalloc(1, sizeof(*vip));
        vip->ip = *ip;
        vip->chosen = SIZE_MAX;
        vip->n_candidates = L2VIEW_NOT_ELECTED;
        add_vip(v, vip);
        return vip;
}

void l2view_clear_vip(struct l2view *v, struct l2view_vip *vip)
{
        l2view_count_candidates(v, vip, SIZE_MAX);
        l2view_set_candidates(v, vip, nullptr);
        l2view_clear_probe_only(v, vip);
        ifset_unref(&v->interfaces, vip->interfaces);
        vip->interfaces = nullptr;
        vip->chosen = SIZE_MAX;
        if (vip->elected && !v->use_candidate_lists)
                l2view_mark_changed(v, vip);
        vip->elected = vip->published = false;
}

void l2view_clear_owner(struct l2view *v, struct l2view_vip *vip)
{
        ifset_unref(&v->owner_names, vip->owner_name);
        vip->owner_name = nullptr;
        vip->owner = L2VIEW_OWNER_PEER;
}

void l2view_free_vip(struct l2view *v, struct l2view_vip *vip)
{
        remove_vip(v, vip);
        l2view_clear_vip(v, vip);
        l2view_clear_owner(v, vip);
        free(vip);
}
