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

static unsigned families_of(const struct ip_pair *ips)
{
        return (ANNOUNCED_FAMILY(ips->v[0].family) | ANNOUNCED_FAMILY(ips->v[1].family)) &
                ~ANNOUNCED_FAMILY(IP_NONE);
}

/* Returns what a status object that names @ips says about the IPs @of_service. */
static struct announced_families match(const struct ip_pair *ips, const struct ip_pair *of_service)
{
        const struct ip_pair both = ip_pair_intersect(ips, of_service);

        return (struct announced_families){ (uint8_t)families_of(ip_pair_is_empty(ips) ? of_service : &both),
                (uint8_t)families_of(&both) };
}

bool announced_is_about(const struct ip_pair *ips, const struct ip_pair *of_service)
{
        return match(ips, of_service).announced != 0;
}

static void add_families(struct announced_families *to, struct announced_families added, unsigned wanted)
{
        to->announced |= (uint8_t)(added.announced & wanted);
        to->named |= (uint8_t)(added.named & wanted);
}

static bool are_equal(struct announced_families x, struct announced_families y)
{
        return x.announced == y.announced && x.named == y.named;
}

const struct ip *announced_missing_ip(const struct announced_entry *entry)
{
        const unsigned missing =
                families_of(&entry->ips) & ~(unsigned)(entry->l2.announced | entry->bgp.announced);

        return missing != 0 ? &entry->ips.v[!(missing & ANNOUNCED_FAMILY(IP_V4))] : nullptr;
}

/* ---- Layer 2 ---- */

/* @service is nullptr if it is not cached. */
static bool is_current(const struct announced_status *a, const struct announced_entry *entry,
        const struct l2status *status, const struct service *service)
{
        const struct announced_speakers *summary = announced_summary(a);
        const bool is_of_deleted_service =
                service && !status_is_for(status->service_uid_hash, &service->meta);
        const bool is_of_former_ips = entry->has_address && !announced_is_about(&status->ips, &entry->ips);

        if (is_of_deleted_service)
                return false;
        if (is_of_former_ips)
                return false;
        return !summary || announced_speaker_is_alive(summary, status->node);
}

bool announced_update_l2(const struct announced_status *a, struct announced_entry *entry)
{
        const struct service *service = entry->l2_statuses.n > 0 ? announced_service(a, entry) : nullptr;
        struct announced_families families = {};
        uint32_t nodes_hash = 0;
        bool has_changed;

        for (size_t i = 0; i < entry->l2_statuses.n; i++) {
                const struct l2status *status = l2status_of(entry->l2_statuses.v[i]);

                if (!is_current(a, entry, status, service))
                        continue;
                nodes_hash = (nodes_hash + (uint32_t)fnv_text(FNV_BASIS, status->node)) | 1u << 31;
                add_families(&families, match(&status->ips, &entry->ips), UINT8_MAX);
        }
        has_changed = nodes_hash != entry->l2_nodes_hash || !are_equal(families, entry->l2);
        entry->l2_nodes_hash = nodes_hash;
        entry->l2 = families;
        return has_changed;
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

                if (is_current(a, entry, status, service))
                        nodes.v[nodes.n++] = status->node;
        }
        return announced_distinct(nodes, arena);
}

/* ---- BGP ---- */

static size_t count_bgp_statuses(const struct announced_status *a, const struct announced_entry *entry)
{
        return announced_summary(a) && bgp_cache_has_statuses(a->conf.bgp) ? entry->bgp_statuses.n : 0;
}

/* Adds those of the families @wanted in which a session carries the routes that @o stands for. */
static void add_bgp_status(struct announced_families *to, const struct announced_status *a,
        const struct object *o, const struct ip_pair *ips, unsigned wanted)
{
        const struct bgpstatus *status = bgpstatus_of(o);

        add_families(
                to, match(&status->ips, ips), wanted & announced_bgp_families(announced_summary(a), status));
}

struct announced_families announced_find_bgp_families(const struct announced_status *a,
        const struct announced_entry *entry, const struct ip_pair *ips, unsigned wanted)
{
        const size_t n = count_bgp_statuses(a, entry);
        struct announced_families families = {};

        for (size_t i = 0; i < n && families.named != wanted; i++)
                add_bgp_status(&families, a, entry->bgp_statuses.v[i], ips, wanted);
        return families;
}

bool announced_update_bgp(const struct announced_status *a, struct announced_entry *entry)
{
        const struct announced_families before = entry->bgp;

        entry->bgp = announced_find_bgp_families(a, entry, &entry->ips, entry->bgp_allowed);
        return !are_equal(entry->bgp, before);
}

bool announced_by_bgp(const struct announced_entry *entry)
{
        return entry->bgp.announced != 0 && entry->bgp.announced == families_of(&entry->ips);
}

void announced_add_bgp_nodes(const struct announced_status *a, const struct announced_entry *entry,
        enum ip_family family, struct str_list *nodes)
{
        const size_t n = count_bgp_statuses(a, entry);

        for (size_t i = 0; i < n; i++) {
                struct announced_families families = {};

                add_bgp_status(&families, a, entry->bgp_statuses.v[i], &entry->ips, entry->bgp_allowed);
                if (families.announced & ANNOUNCED_FAMILY(family))
                        nodes->v[nodes->n++] = bgpstatus_of(entry->bgp_statuses.v[i])->node;
        }
}
