/* SPDX-License-Identifier: Apache-2.0 */
/* validate_bgp - validates the BGP kinds with the speakers' own rules: it resolves the configuration
 * (common/bgp/config.h) without and with the change, and compares the two. A reference to a missing object only causes
 * a warning, so objects can be created in any order. Secrets are never read. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/bgp/config.h"
#include "controller/webhook/internal.h"

static const enum webhook_kind snapshot_kinds[BGPCONF_N_KINDS] = {
        [BGPCONF_COMMUNITIES] = WEBHOOK_COMMUNITIES,
        [BGPCONF_PROFILES] = WEBHOOK_BFD_PROFILES,
        [BGPCONF_ADVS] = WEBHOOK_BGP_ADVS,
        [BGPCONF_PEERS] = WEBHOOK_BGP_PEERS,
};

/* ---- the configuration before and after a change ---- */

static struct bgpconf *resolve(const struct webhook_snapshot *snapshot, const struct bgpconf *previous)
{
        const struct webhook_object_list *pools = &snapshot->lists[WEBHOOK_POOLS],
                                         *nodes = &snapshot->lists[WEBHOOK_NODES];
        struct inventory *inventory = inventory_new("", false, 0);
        struct bgpconf_input in = { .inventory = inventory_tables(inventory) };
        struct bgpconf *conf;

        for (size_t i = 0; i < pools->n; i++)
                inventory_update_pool(inventory, nullptr, pools->v[i], 0);
        for (size_t i = 0; i < nodes->n; i++)
                inventory_update_node(inventory, nullptr, nodes->v[i], 0);
        inventory_build(inventory);
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++) {
                const struct webhook_object_list *list = &snapshot->lists[snapshot_kinds[kind]];

                in.lists[kind] = (struct bgpconf_objects){ list->v, list->n, !list->known };
        }
        conf = bgpconf_new(&in, previous);
        (void)inventory_free(inventory);
        return conf;
}

/* Like resolve(), with @o added to the objects of @kind, or in place of the one that has its name. */
static struct bgpconf *resolve_with(const struct webhook_snapshot *snapshot, const struct bgpconf *previous,
        enum webhook_kind kind, const struct object *o)
{
        const struct webhook_object_list *stored = &snapshot->lists[kind];
        CLEANUP(freep) const struct object **v = xcalloc(stored->n + 1, sizeof(*v));
        struct webhook_snapshot changed = *snapshot;
        size_t n = 0;

        for (size_t i = 0; i < stored->n; i++)
                if (strcmp(stored->v[i]->name, o->name) != 0)
                        v[n++] = stored->v[i];
        v[n++] = o;
        changed.lists[kind] = (struct webhook_object_list){ v, n, stored->known };
        return resolve(&changed, previous);
}

static void warn_about_invalidated_advs(
        struct webhook_review *review, const struct bgpconf *before, const struct bgpconf *after)
{
        for (size_t i = 0; i < after->lists[BGPCONF_ADVS].n; i++) {
                const struct bgpconf_entry *now = &after->lists[BGPCONF_ADVS].v[i];
                const struct bgpconf_entry *was = bgpconf_find(before, BGPCONF_ADVS, now->latest->name);
                const bool was_valid = was && was->latest == now->latest && !was->error;

                if (!was_valid)
                        continue;
                if (now->error)
                        webhook_warn(review, "this change makes BGPAdvertisement %.60s invalid: %s",
                                now->latest->name, now->error);
        }
}

void webhook_warn_bgp_impact(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        CLEANUP(bgpconf_unrefp) struct bgpconf *before = nullptr, *after = nullptr;

        if (snapshot->lists[WEBHOOK_BGP_ADVS].n == 0)
                return;
        before = resolve(snapshot, nullptr);
        after = resolve_with(snapshot, before, WEBHOOK_POOLS, review->object);
        warn_about_invalidated_advs(review, before, after);
}

/* ---- what all four kinds share ---- */

/* An unchanged spec is never denied, so that the labels and finalizers of an invalid object remain editable. */
static void report(struct webhook_review *review, const struct bgpconf_entry *entry)
{
        const char *kind = webhook_review_kind(review), *name = entry->latest->name;

        if (entry->warning)
                webhook_warn(review, "%s %.60s: %s", kind, name, entry->warning);
        if (entry->state == BGPCONF_VALID)
                return;
        if (entry->state == BGPCONF_UNRESOLVED)
                webhook_warn(review, "%s %.60s does not take effect yet: %s", kind, name, entry->error);
        else if (review->spec_unchanged)
                webhook_warn(review, "the %s is still invalid: %s", kind, entry->error);
        else
                webhook_deny(review, "%s", entry->error);
}

static void validate(
        struct webhook_review *review, const struct webhook_snapshot *snapshot, enum bgpconf_kind kind)
{
        CLEANUP(bgpconf_unrefp) struct bgpconf *before = nullptr, *after = nullptr;

        if (review->op == WEBHOOK_OP_DELETE)
                return;
        if (snapshot->bgp_disabled)
                webhook_warn(review,
                        "BGP is turned off, so %s objects are ignored. Set the Helm value speaker.bgp.enabled=true",
                        webhook_review_kind(review));
        before = resolve(snapshot, nullptr);
        after = resolve_with(snapshot, before, snapshot_kinds[kind], review->object);
        report(review, bgpconf_find(after, kind, review->object->name));
        if (!review->code)
                warn_about_invalidated_advs(review, before, after);
}

static bool stores_object(const struct webhook_review *review)
{
        return review->op != WEBHOOK_OP_DELETE && review->object;
}

/* ---- each kind ---- */

unsigned webhook_community_required_kinds(const struct webhook_review *review)
{
        return stores_object(review) ? WEBHOOK_BIT(WEBHOOK_COMMUNITIES) : 0;
}

void webhook_validate_community(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        validate(review, snapshot, BGPCONF_COMMUNITIES);
}

unsigned webhook_bgp_adv_required_kinds(const struct webhook_review *review)
{
        unsigned required =
                WEBHOOK_BIT(WEBHOOK_BGP_ADVS) | WEBHOOK_BIT(WEBHOOK_POOLS) | WEBHOOK_BIT(WEBHOOK_NODES);

        if (!stores_object(review))
                return 0;
        if (bgpadv_of(review->object)->communities.n > 0)
                required |= WEBHOOK_BIT(WEBHOOK_COMMUNITIES);
        return required;
}

void webhook_validate_bgp_adv(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        validate(review, snapshot, BGPCONF_ADVS);
}

unsigned webhook_bgp_peer_required_kinds(const struct webhook_review *review)
{
        unsigned required = WEBHOOK_BIT(WEBHOOK_NODES);

        if (!stores_object(review))
                return 0;
        if (*bgppeer_of(review->object)->bfd_profile != '\0')
                required |= WEBHOOK_BIT(WEBHOOK_BFD_PROFILES) | WEBHOOK_BIT(WEBHOOK_POOLS);
        return required;
}

void webhook_validate_bgp_peer(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        const bool has_disable_mp = stores_object(review) && bgppeer_of(review->object)->disable_mp;

        if (has_disable_mp)
                webhook_warn(review, "disableMP is deprecated and has no effect; see dualStackAddressFamily");
        validate(review, snapshot, BGPCONF_PEERS);
}

unsigned webhook_bfd_required_kinds(const struct webhook_review *review)
{
        return review->op == WEBHOOK_OP_DELETE ? WEBHOOK_BIT(WEBHOOK_BGP_PEERS) : 0;
}

void webhook_validate_bfd(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        const struct webhook_object_list *peers = &snapshot->lists[WEBHOOK_BGP_PEERS];

        validate(review, snapshot, BGPCONF_PROFILES);
        if (review->op != WEBHOOK_OP_DELETE)
                return;
        for (size_t i = 0; i < peers->n; i++)
                if (strcmp(bgppeer_of(peers->v[i])->bfd_profile, review->name) == 0)
                        webhook_deny(review,
                                "failed to delete BFDProfile %.60s: BGPPeer \"%.80s\" uses it; remove its spec.bfdProfile first",
                                review->name, peers->v[i]->name);
}
