/* SPDX-License-Identifier: Apache-2.0 */
/* protection - denies a change that would take an IP from a Service of a protected pool. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/base/alloc.h"
#include "controller/webhook/internal.h"

#define PROTECTED_SUFFIX "protected"
/* The chart's webhook for deletions selects the same label. */
#define PROTECTED_LABEL "metallb.io/" PROTECTED_SUFFIX

static bool has_label_value(const struct object *pool, const char *value)
{
        const char *found = kv_get(&pool->labels, PROTECTED_LABEL);

        return found && strcmp(found, value) == 0;
}

/* The stored object decides, so that one edit cannot remove both the label and the IPs. */
bool webhook_changes_protected_pool(const struct webhook_review *review)
{
        const bool changes_pool = webhook_is_about_pool(review) && review->old && !review->spec_unchanged;

        return changes_pool && has_label_value(review->old, "true");
}

static bool selects_namespaces(const struct object *pool)
{
        return pool && pool_of(pool)->ns_selectors.n > 0;
}

/* Any pool counts, because another one may take IPs over. */
static bool needs_namespaces(const struct webhook_review *review, const struct webhook_object_list *pools)
{
        for (size_t i = 0; i < pools->n; i++)
                if (selects_namespaces(pools->v[i]))
                        return true;
        return selects_namespaces(review->old) || selects_namespaces(review->object);
}

/* Returns the kind without which the effect of the change is unknown, or nullptr. Unknown pools can only cause a denial. */
static const char *find_unknown_kind(
        const struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        if (!snapshot->lists[WEBHOOK_SERVICES].known)
                return "Services";
        if (snapshot->lists[WEBHOOK_NAMESPACES].known)
                return nullptr;
        return needs_namespaces(review, &snapshot->lists[WEBHOOK_POOLS]) ? "Namespaces" : nullptr;
}

/* Like webhook_name_losing_services(), but a pool that only waits for a finalizer takes no IP over. */
static size_t name_losing_services(
        struct buf *names, const struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        const struct webhook_object_list *pools = &snapshot->lists[WEBHOOK_POOLS];
        CLEANUP(freep) const struct object **lasting = xcalloc(pools->n + 1, sizeof(*lasting));
        struct webhook_snapshot later = *snapshot;
        size_t n = 0;

        for (size_t i = 0; i < pools->n; i++)
                if (!pools->v[i]->deleting)
                        lasting[n++] = pools->v[i];
        later.lists[WEBHOOK_POOLS] = (struct webhook_object_list){ lasting, n, pools->known };
        return webhook_name_losing_services(names, &later, pool_of(review->old), pool_of(review->object));
}

static void deny(struct webhook_review *review, const struct buf *reason)
{
        webhook_deny(review,
                "IPAddressPool %s is protected, and %s. To make the change anyway, first run: "
                "kubectl label ipaddresspools.metallb.io %s -n %s " PROTECTED_LABEL "-",
                review->old->name, buf_str(reason), review->old->name, review->ns);
}

void webhook_protect_pool(struct webhook_review *review, const struct webhook_snapshot *snapshot)
{
        CLEANUP(buf_fini) struct buf names = {}, reason = {};

        if (!webhook_changes_protected_pool(review))
                return;
        if (strcmp(review->ns, snapshot->ns) != 0) /* The controller ignores this pool. */
                return;

        const char *unknown = find_unknown_kind(review, snapshot);

        if (unknown) {
                buf_addf(&reason,
                        "the controller cannot list the %s to check this change. Try again, or see the controller's log",
                        unknown);
                deny(review, &reason);
                return;
        }

        const size_t n = name_losing_services(&names, review, snapshot);

        if (n == 0)
                return;
        buf_addf(&reason, "this change would release the %s %s", n == 1 ? "IP of Service" : "IPs of Services",
                buf_str(&names));
        deny(review, &reason);
}

static void warn_if_only_apparent(struct webhook_review *review, const struct object *pool)
{
        const bool is_mentioned =
                kv_get(&pool->labels, PROTECTED_LABEL) || annotation_get(pool, PROTECTED_SUFFIX);
        const bool only_looks_protected = is_mentioned && !has_label_value(pool, "false");

        if (only_looks_protected)
                webhook_warn(review,
                        "IPAddressPool %.60s is not protected: that needs " PROTECTED_LABEL
                        " in metadata.labels, with the value \"true\"",
                        pool->name);
}

/* Helm 3 does not print why a deletion has failed, so this is the only place to say it. */
static void warn_if_helm_deletes(struct webhook_review *review, const struct object *pool)
{
        const cJSON *annotations = json_at(review->json, "metadata.annotations");
        const char *release = nullptr, *policy = "";

        (void)json_str(annotations, "meta.helm.sh/release-name", &release);
        (void)json_str(annotations, "helm.sh/resource-policy", &policy);

        const bool is_deleted_with_release = release && strcmp(policy, "keep") != 0;

        if (is_deleted_with_release)
                webhook_warn(review,
                        "IPAddressPool %.60s is protected, so `helm uninstall` of its release can fail. To let Helm keep the "
                        "pool, add the annotation helm.sh/resource-policy: keep in its values or chart",
                        pool->name);
}

void webhook_warn_about_protection(struct webhook_review *review, const struct object *pool)
{
        if (has_label_value(pool, "true"))
                warn_if_helm_deletes(review, pool);
        else
                warn_if_only_apparent(review, pool);
}
