/* SPDX-License-Identifier: Apache-2.0 */
/* Implements config_problems.h. */
#include "speaker/bgp/status/config_problems.h"

#include <string.h>

#include "common/runtime/log.h"

constexpr int LISTED_MAX = 64;

static bool is_new(const char *now, const char *before)
{
        return now && (!before || strcmp(now, before) != 0);
}

static bool selects_own_node(
        const struct inventory *inventory, enum bgpconf_kind kind, const struct object *o)
{
        if (!o)
                return false;
        return inventory_selects_own_node(inventory,
                kind == BGPCONF_PEERS ? &bgppeer_of(o)->node_selectors : &bgpadv_of(o)->node_selectors);
}

/* What a peer or an advertisement names is needed only on the nodes that it selects. */
static bool concerns_other_nodes(
        const struct inventory *inventory, enum bgpconf_kind kind, const struct bgpconf_entry *e)
{
        if (e->state != BGPCONF_UNRESOLVED)
                return false;
        assert(kind == BGPCONF_PEERS || kind == BGPCONF_ADVS);
        return !selects_own_node(inventory, kind, e->latest) && !selects_own_node(inventory, kind, e->active);
}

static const char *effect_of(enum bgpconf_kind kind, const struct bgpconf_entry *invalid)
{
        if (kind == BGPCONF_ADVS)
                return "changes to the BGPAdvertisements of its pools wait";
        return invalid->active ? "its last valid version applies" : "it is ignored";
}

static void log_entry(
        enum bgpconf_kind kind, const struct bgpconf_entry *now, const struct bgpconf_entry *before)
{
        const char *kind_name = bgpconf_resource(kind)->kind, *name = now->latest->name;
        const bool is_fixed = before->error && !now->error;

        if (is_new(now->error, before->error))
                log_warn("a BGP object is invalid", F_STR("kind", kind_name), F_STR("name", name),
                        F_STR("error", now->error), F_STR("effect", effect_of(kind, now)));
        if (is_fixed)
                log_info("a configuration error has been fixed", F_STR("kind", kind_name),
                        F_STR("name", name));
        if (is_new(now->warning, before->warning))
                log_warn("a BGP object may not work as intended", F_STR("kind", kind_name),
                        F_STR("name", name), F_STR("reason", now->warning));
}

void bgp_config_problems_log(
        const struct bgpconf *conf, const struct bgpconf *previous, const struct inventory *inventory)
{
        static const struct bgpconf_entry absent;

        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++) {
                for (size_t i = 0; i < conf->lists[kind].n; i++) {
                        const struct bgpconf_entry *now = &conf->lists[kind].v[i];
                        const struct bgpconf_entry *before = bgpconf_find(previous, kind, now->latest->name);

                        if (!concerns_other_nodes(inventory, kind, now))
                                log_entry(kind, now, before ? before : &absent);
                }
        }
}

void bgp_config_problems_add(struct buf *out, enum bgpconf_kind kind, const char *name, const char *error)
{
        buf_addf(out, "%s%s \"%s\": %s", out->len > 0 ? "\n" : "", bgpconf_resource(kind)->kind, name, error);
}

static void format_kind(struct buf *out, enum bgpconf_kind kind, const struct bgpconf_entries *entries,
        const struct inventory *inventory)
{
        size_t n = 0;

        for (size_t i = 0; i < entries->n; i++) {
                const struct bgpconf_entry *e = &entries->v[i];
                const bool has_lasting_effect = e->active || kind == BGPCONF_ADVS;

                if (!e->error)
                        continue;
                if (concerns_other_nodes(inventory, kind, e))
                        continue;
                if (++n > LISTED_MAX)
                        continue;
                bgp_config_problems_add(out, kind, e->latest->name, e->error);
                if (has_lasting_effect)
                        buf_addf(out, " (%s)", effect_of(kind, e));
        }
        if (n > LISTED_MAX)
                buf_addf(out, "\nand %zu more of kind %s", n - LISTED_MAX, bgpconf_resource(kind)->kind);
}

void bgp_config_problems_format(
        struct buf *out, const struct bgpconf *conf, const struct inventory *inventory)
{
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                format_kind(out, kind, &conf->lists[kind], inventory);
}
