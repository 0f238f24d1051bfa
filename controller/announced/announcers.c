/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the nodes that announce a Service, from its status objects and the speaker summary. The summary is needed because the
 * objects of a dead node stay in the API, and because a ServiceBGPStatus says nothing about the sessions. */
#include <string.h>

#include "common/api/misc.h"
#include "common/base/fnv.h"
#include "controller/announced/internal.h"

struct str_list announced_distinct(struct str_list nodes, struct arena *arena)
{
        struct str_list sorted = { .v = arena_sort(arena, nodes.v, nodes.n) };

        for (size_t i = 0; i < nodes.n; i++) {
                const bool is_new = i == 0 || strcmp(sorted.v[i], sorted.v[sorted.n - 1]) != 0;

                if (is_new)
                        sorted.v[sorted.n++] = sorted.v[i];
        }
        return sorted;
}

/* ---- Layer 2 ---- */

/* @service is NULL if it is not cached. */
static bool is_current(
        const struct announced_status *a, const struct l2status *status, const struct service *service)
{
        const struct announced_speakers *summary = announced_summary(a);
        const bool is_of_deleted_service =
                service && !status_is_for(status->service_uid_hash, &service->meta);

        if (is_of_deleted_service)
                return false;
        return !summary || announced_speaker_is_alive(summary, status->node);
}

bool announced_update_l2(const struct announced_status *a, struct announced_entry *entry)
{
        const struct service *service = entry->l2_statuses.n > 0 ? announced_service(a, entry) : NULL;
        const uint32_t before = entry->l2_nodes_hash;

        entry->l2_nodes_hash = 0;
        for (size_t i = 0; i < entry->l2_statuses.n; i++) {
                const struct l2status *status = l2status_of(entry->l2_statuses.v[i]);

                if (is_current(a, status, service))
                        entry->l2_nodes_hash =
                                (entry->l2_nodes_hash + (uint32_t)fnv_text(FNV_BASIS, status->node)) |
                                1u << 31;
        }
        return entry->l2_nodes_hash != before;
}

bool announced_by_l2(const struct announced_entry *entry)
{
        return entry->l2_nodes_hash != 0;
}

struct str_list announced_l2_nodes(
        const struct announced_status *a, const struct announced_entry *entry, struct arena *arena)
{
        const struct service *service = announced_service(a, entry);
        struct str_list nodes = { .v = arena_calloc(arena, entry->l2_statuses.n, sizeof(*nodes.v)) };

        for (size_t i = 0; i < entry->l2_statuses.n; i++) {
                const struct l2status *status = l2status_of(entry->l2_statuses.v[i]);

                if (is_current(a, status, service))
                        nodes.v[nodes.n++] = status->node;
        }
        return announced_distinct(nodes, arena);
}

/* ---- BGP ---- */

static size_t count_bgp_statuses(const struct announced_status *a, const struct announced_entry *entry)
{
        return announced_summary(a) && bgp_cache_has_statuses(a->conf.bgp) ? entry->bgp_statuses.n : 0;
}

unsigned announced_find_bgp_families(
        const struct announced_status *a, const struct announced_entry *entry, unsigned wanted)
{
        const size_t n = count_bgp_statuses(a, entry);
        unsigned families = 0;

        for (size_t i = 0; i < n && families != wanted; i++)
                families |=
                        announced_bgp_families(announced_summary(a), bgpstatus_of(entry->bgp_statuses.v[i])) &
                        wanted;
        return families;
}

bool announced_update_bgp(const struct announced_status *a, struct announced_entry *entry)
{
        const uint8_t before = entry->bgp_families;

        entry->bgp_families = (uint8_t)announced_find_bgp_families(a, entry, entry->bgp_allowed);
        return entry->bgp_families != before;
}

bool announced_by_bgp(const struct announced_entry *entry)
{
        return entry->families != 0 && entry->bgp_families == entry->families;
}

void announced_add_bgp_nodes(const struct announced_status *a, const struct announced_entry *entry,
        enum ip_family family, struct str_list *nodes)
{
        const size_t n = count_bgp_statuses(a, entry);

        for (size_t i = 0; i < n; i++) {
                const struct bgpstatus *status = bgpstatus_of(entry->bgp_statuses.v[i]);

                if (announced_bgp_families(announced_summary(a), status) & entry->bgp_allowed &
                        ANNOUNCED_FAMILY(family))
                        nodes->v[nodes->n++] = status->node;
        }
}
