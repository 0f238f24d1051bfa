/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, resets and frees the view's VIP entries. Each entry is both in a hash table and in an array
 * sorted by IP address. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "speaker/view/internal.h"

/* Returns the index of @ip in v->sorted, or the index at which @ip would be inserted. */
static size_t sorted_index_of(const struct view *v, const struct ip *ip)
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

static void remove_vip(struct view *v, struct view_vip *vip)
{
        size_t at = sorted_index_of(v, &vip->ip);

        assert(at < v->n_sorted && v->sorted[at] == vip);
        HASH_DEL(v->vips, vip);
        v->n_sorted--;
        memmove(v->sorted + at, v->sorted + at + 1, (v->n_sorted - at) * sizeof(struct view_vip *));
}

static int add_vip(struct view *v, struct view_vip *vip)
{
        size_t at = sorted_index_of(v, &vip->ip);

        if (ARRAY_RESERVE(v->sorted, v->cap_sorted, v->n_sorted + 1) < 0)
                return -ENOMEM;
        HASH_ADD(hh, v->vips, ip, sizeof(vip->ip), vip);
        if (!vip->hh.tbl)
                return -ENOMEM;
        memmove(v->sorted + at + 1, v->sorted + at, (v->n_sorted - at) * sizeof(struct view_vip *));
        v->sorted[at] = vip;
        v->n_sorted++;
        return 0;
}

struct view_vip *view_get_vip(struct view *v, const struct ip *ip)
{
        struct view_vip *vip;

        HASH_FIND(hh, v->vips, ip, sizeof(*ip), vip);
        if (vip)
                return vip;
        vip = calloc(1, sizeof(*vip));
        if (!vip)
                return NULL;
        vip->ip = *ip;
        vip->chosen = vip->n_candidates = SIZE_MAX;
        if (add_vip(v, vip) < 0) {
                free(vip);
                return NULL;
        }
        return vip;
}

void view_clear_vip(struct view *v, struct view_vip *vip)
{
        view_count_candidates(v, vip, SIZE_MAX);
        view_set_candidates(v, vip, NULL);
        ifset_unref(&v->interfaces, vip->interfaces);
        vip->interfaces = NULL;
        vip->chosen = SIZE_MAX;
        if (vip->elected && !v->use_candidate_lists)
                view_mark_changed(v, vip);
        vip->elected = vip->published = false;
}

void view_clear_owner(struct view *v, struct view_vip *vip)
{
        ifset_unref(&v->owner_names, vip->owner_name);
        vip->owner_name = NULL;
        vip->foreign_owner = false;
}

void view_free_vip(struct view *v, struct view_vip *vip)
{
        remove_vip(v, vip);
        view_clear_vip(v, vip);
        view_clear_owner(v, vip);
        free(vip);
}
