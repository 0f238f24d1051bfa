/* SPDX-License-Identifier: Apache-2.0 */
/* validate_l2 - validates IPAddressPools and L2Advertisements. The decoders have already found the errors
 * within a single object; this file reports them and checks the object against other objects. Pure: no I/O,
 * clock or logging. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/diagnose/condition.h"
#include "common/diagnose/layer2/l2adv.h"
#include "common/diagnose/pool_lint.h"
#include "common/ipam/overlap.h"
#include "controller/webhook/internal.h"

constexpr int LINT_WARNINGS_MAX = 3; /* Maximum number of warnings about the entries of one pool. */

/* ---- overlapping pools ---- */

static void validate_overlap(
        struct webhook_review *review, struct pool *p, const struct webhook_object_list *pools)
{
        CLEANUP(overlap_fini) struct overlap o = {};

        if (!pools->known)
                return;
        if (review->op == WEBHOOK_OP_CREATE)
                /* In an overlap, a pool that is being created counts as the youngest, whatever its
                 * creationTimestamp says. */
                p->meta.created_s = INT64_MAX;
        overlap_check(&o, pools->v, pools->n, p);
        if (!o.error)
                return;
        if (o.invalidated_pool)
                webhook_deny(review, "this change would make pool \"%s\" invalid: %s", o.invalidated_pool,
                        o.error);
        else if (!o.is_tolerable)
                webhook_deny(review, "%s", o.error);
        else
                webhook_warn(review,
                        "IPAddressPool %.60s overlaps pool %.60s and assigns no IPs until you delete that pool or remove the overlap",
                        p->meta.name, o.overlaps_with);
}

/* ---- IPAddressPool ---- */

static bool has_bgp_adv(const struct pool *p, const struct webhook_snapshot *snapshot)
{
        const struct webhook_object_list *advs = &snapshot->lists[WEBHOOK_BGP_ADVS];

        for (size_t i = 0; i < advs->n; i++) {
                if (bgpadv_of(advs->v[i])->error)
                        continue;
                if (bgpadv_selects_pool(bgpadv_of(advs->v[i]), &p->meta))
                        return true;
        }
        return false;
}

/* A pool for BGP is usually outside the nodes' subnets. A new pool has no advertisement yet, so a BGPPeer also
 * counts as a sign of that use. */
static bool needs_node_subnet(const struct pool *p, const struct webhook_snapshot *snapshot)
{
        const struct webhook_object_list *l2advs = &snapshot->lists[WEBHOOK_L2ADVS];

        if (snapshot->speakers_disabled)
                return false;
        if (has_bgp_adv(p, snapshot))
                return false;
        for (size_t i = 0; i < l2advs->n; i++)
                if (l2adv_selects_pool(l2adv_of(l2advs->v[i]), &p->meta))
                        return true;
        return snapshot->lists[WEBHOOK_BGP_PEERS].n == 0;
}

static void warn_if_not_advertised(
        struct webhook_review *review, const struct pool *p, const struct webhook_snapshot *snapshot)
{
        CLEANUP(freep) const struct object **l2advs = nullptr, **bgpadvs = nullptr;
        struct diagnose_l2adv_result result;

        if (!snapshot->lists[WEBHOOK_L2ADVS].known)
                return;
        bgpadvs = webhook_sort_by_name(&snapshot->lists[WEBHOOK_BGP_ADVS]);
        l2advs = webhook_sort_by_name(&snapshot->lists[WEBHOOK_L2ADVS]);
        diagnose_l2adv_pool(&result,
                &(struct diagnose_l2adv_input){ .l2advs = l2advs,
                        .n_l2advs = snapshot->lists[WEBHOOK_L2ADVS].n,
                        .bgpadvs = bgpadvs,
                        .n_bgpadvs = snapshot->lists[WEBHOOK_BGP_ADVS].n,
                        .has_bgp_peers = snapshot->lists[WEBHOOK_BGP_PEERS].n > 0,
                        .speakers_disabled = snapshot->speakers_disabled },
                p);
        if (!result.ok)
                webhook_warn(review, "IPAddressPool %.60s: %s", p->meta.name, result.message);
}

static void collect_subnets(struct pool_lint_subnets *subnets, const struct webhook_object_list *states)
{
        for (size_t i = 0; states->known && i < states->n; i++) {
                const char *text = kv_get(&states->v[i]->annotations, NODEREPORT_ANNOTATION);
                CLEANUP(arena_freep) struct arena *a = nullptr;
                struct nodereport report;

                if (!announced_state_node_name(states->v[i]))
                        continue;
                a = arena_new(1024);
                pool_lint_subnets_add(
                        subnets, text && nodereport_decode(&report, a, text) == 0 ? &report : nullptr);
        }
}

static void warn_about_entries(
        struct webhook_review *review, const struct pool *p, const struct webhook_snapshot *snapshot)
{
        CLEANUP(pool_lint_subnets_fini) struct pool_lint_subnets subnets = {};
        char text[POOL_LINT_TEXT_MAX];
        size_t n = 0;

        assert(p->addresses.n == p->n_ranges); /* The pool is valid. */
        if (needs_node_subnet(p, snapshot))
                collect_subnets(&subnets, &snapshot->lists[WEBHOOK_CONFSTATES]);
        for (size_t i = 0; i < p->n_ranges; i++) {
                if (pool_lint_host_bits(text, p->addresses.v[i]) && n++ < LINT_WARNINGS_MAX)
                        webhook_warn(review, "IPAddressPool %.60s: %s", p->meta.name, text);
                if (pool_lint_off_subnet(text, p, i, &subnets) && n++ < LINT_WARNINGS_MAX)
                        webhook_warn(review, "IPAddressPool %.60s: %s", p->meta.name, text);
        }
        if (n > LINT_WARNINGS_MAX)
                webhook_warn(review,
                        "IPAddressPool %.60s: warnings about spec.addresses that are not shown: %zu",
                        p->meta.name, n - LINT_WARNINGS_MAX);
}

static void warn_about_annotations(struct webhook_review *review, const struct pool *p)
{
        char text[ANNOTATION_TYPO_MAX];

        if (annotation_find_typo(text, ANNOTATION_OF_POOL, &p->meta))
                webhook_warn(review, "IPAddressPool %.60s: %s", p->meta.name, text);
}

unsigned webhook_pool_required_kinds(const struct webhook_review *review)
{
        unsigned required =
                WEBHOOK_BIT(WEBHOOK_POOLS) | WEBHOOK_BIT(WEBHOOK_L2ADVS) | WEBHOOK_BIT(WEBHOOK_CONFSTATES);
        const struct pool *updated = review->object ? pool_of(review->object) : nullptr,
                          *old = review->old ? pool_of(review->old) : nullptr;

        if (!old || review->spec_unchanged || review->op == WEBHOOK_OP_CREATE || (updated && updated->error))
                return required;
        required |= WEBHOOK_BIT(WEBHOOK_SERVICES);

        const bool needs_namespaces = (updated && updated->ns_selectors.n > 0) || old->ns_selectors.n > 0 ||
                webhook_changes_protected_pool(review);

        if (needs_namespaces)
                required |= WEBHOOK_BIT(WEBHOOK_NAMESPACES);
        return required;
}

static bool has_same_error(const struct pool *a, const struct pool *b)
{
        const char *x = pool_config_error(a), *y = pool_config_error(b);

        return x && y && strcmp(x, y) == 0;
}

/* Checks a new or changed spec against the other objects. @old is nullptr for a new pool. */
static void validate_pool_spec(struct webhook_review *review, const struct webhook_snapshot *snapshot,
        const struct pool *old, struct pool *p)
{
        validate_overlap(review, p, &snapshot->lists[WEBHOOK_POOLS]);
        webhook_protect_pool(review, snapshot);
        if (!review->code)
                webhook_warn_pool_impact(review, snapshot, old, p);
}

void webhook_validate_pool(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        struct pool *p = (struct pool *)review->object;
        const struct pool *old = pool_of(review->old);
        const char *error;

        if (review->op == WEBHOOK_OP_DELETE) {
                webhook_protect_pool(review, snapshot);
                if (review->code)
                        return;
                if (old)
                        webhook_warn_pool_impact(review, snapshot, old, nullptr);
                return;
        }
        /* A request whose objects are missing or cannot be decoded was denied before this call. */
        assert(p && (old || !review->spec_unchanged));
        error = pool_config_error(p);
        if (review->spec_unchanged && has_same_error(p, old)) {
                webhook_warn(review, "the pool is still invalid: %s", error);
                return;
        }
        if (error)
                webhook_deny(review, "%s", error);
        else if (!review->spec_unchanged)
                validate_pool_spec(review, snapshot, old, p);
        if (review->code)
                return;
        warn_about_entries(review, p, snapshot);
        warn_about_annotations(review, p);
        webhook_warn_about_protection(review, &p->meta);
        webhook_warn_bgp_impact(review, snapshot);
        if (review->op != WEBHOOK_OP_CREATE)
                warn_if_not_advertised(review, p, snapshot);
}

/* ---- L2Advertisement ---- */

unsigned webhook_l2adv_required_kinds(const struct webhook_review *review)
{
        unsigned required = WEBHOOK_BIT(WEBHOOK_POOLS);

        if (review->op == WEBHOOK_OP_DELETE)
                return 0;
        if (review->object && l2adv_of(review->object)->node_selectors.n > 0)
                required |= WEBHOOK_BIT(WEBHOOK_NODES);
        return required;
}

static void warn_if_ineffective(
        struct webhook_review *review, const struct l2adv *l, const struct webhook_snapshot *snapshot)
{
        const struct webhook_object_list *pools = &snapshot->lists[WEBHOOK_POOLS],
                                         *nodes = &snapshot->lists[WEBHOOK_NODES];
        CLEANUP(freep) const struct object **sorted_pools = nullptr, **sorted_nodes = nullptr;
        struct diagnose_l2adv_input input = { .n_pools = pools->n,
                .n_nodes = nodes->n,
                .nodes_known = nodes->known,
                .speakers_disabled = snapshot->speakers_disabled };
        struct diagnose_l2adv_result result;

        if (!pools->known)
                return;
        input.pools = sorted_pools = webhook_sort_by_name(pools);
        input.nodes = sorted_nodes = webhook_sort_by_name(nodes);
        diagnose_l2adv(&result, &input, l);
        if (!result.ok)
                webhook_warn(review, "L2Advertisement %.60s is not fully effective: %s", l->meta.name,
                        result.message);
}

void webhook_validate_l2adv(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        const struct l2adv *l = review->object ? l2adv_of(review->object) : nullptr;
        const char *spec_error = l ? l2adv_config_error(l) : nullptr;

        if (review->op == WEBHOOK_OP_DELETE)
                return;
        if (!spec_error)
                warn_if_ineffective(review, l, snapshot);
        else if (review->spec_unchanged)
                webhook_warn(review, "the L2Advertisement is still invalid: %s", spec_error);
        else
                webhook_deny(review, "%s", spec_error);
}
