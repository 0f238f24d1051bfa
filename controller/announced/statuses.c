/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the speakers' ServiceL2Statuses and ServiceBGPStatuses in the index, and reacts to their changes. bgp_cache.h watches
 * the latter. */
#include <string.h>

#include "common/api/misc.h"
#include "controller/announced/internal.h"

/* Delay before reporting a second announcing node, or that only one of two IPs is announced. Usually the first node is about to
 * withdraw, and the other IP about to follow. */
constexpr int HANDOVER_GRACE_MS = 3000;
constexpr int DENIED_RETRY_MS = 60 * 1000;
/* Retry interval after a 403, until the permission is confirmed to be missing. */
constexpr int UNCONFIRMED_RETRY_MS = 4000;

static void end_handover(struct announced_status *a, struct announced_job *job)
{
        announced_notify(a, container_of(job, struct announced_entry, handover));
}

static void start_handover(struct announced_status *a, struct announced_entry *entry)
{
        announced_schedule(a, &entry->handover, announced_now(a) + HANDOVER_GRACE_MS, end_handover);
}

bool announced_refresh(struct announced_status *a, struct announced_entry *entry)
{
        const bool has_changed = announced_update_l2(a, entry);
        const bool is_partial = announced_by_l2(entry) && announced_missing_ip(entry);
        const bool becomes_partial = is_partial && !entry->is_partial;

        if (has_changed)
                announced_delivery_mark_dirty(a, entry);
        if (becomes_partial) {
                announced_cancel(a, &entry->handover);
                start_handover(a, entry);
        }
        entry->is_partial = is_partial;
        announced_set_unannounced(
                a, entry, entry->has_address && !announced_by_l2(entry) && !announced_by_bgp(entry));
        return has_changed;
}

void announced_refresh_bgp(struct announced_status *a, struct announced_entry *entry)
{
        announced_delivery_mark_dirty(a, entry);
        if (!announced_update_bgp(a, entry))
                return;
        (void)announced_refresh(a, entry);
        announced_notify(a, entry);
}

void announced_release(struct announced_status *a, struct announced_entry *entry)
{
        const bool is_used = entry->has_address || entry->other_class || entry->l2_statuses.n > 0 ||
                entry->bgp_statuses.n > 0;

        if (is_used)
                return;
        announced_cancel(a, &entry->handover);
        announced_entry_free(&a->index, entry);
}

/* ---- ServiceBGPStatuses ---- */

/* A speaker creates a status object first, and writes its status in a second request. */
static struct announced_entry *entry_of_bgp_status(struct announced_status *a, const struct object *o)
{
        const struct bgpstatus *s = bgpstatus_of(o);

        return s && s->node[0] != '\0' ? announced_entry_get(&a->index, s->service_ns, s->service_name)
                                       : nullptr;
}

static void on_bgp_statuses_changed(struct announced_status *a, struct announced_entry *entry)
{
        if (!bgp_cache_has_statuses(a->conf.bgp))
                return;
        a->last_status_ms = announced_now(a);
        announced_refresh_bgp(a, entry);
        /* The cause may have changed, for example from missing endpoints to a session. */
        if (entry->is_unannounced)
                announced_rounds_resync(a, false);
}

void announced_status_bgp_status_changed(
        struct announced_status *a, const struct object *old, const struct object *o)
{
        struct announced_entry *from = entry_of_bgp_status(a, old), *to = entry_of_bgp_status(a, o);

        if (to)
                announced_objects_add(&to->bgp_statuses, o);
        if (from)
                announced_objects_remove(&from->bgp_statuses, old);
        if (to)
                on_bgp_statuses_changed(a, to);
        if (from) {
                on_bgp_statuses_changed(a, from);
                announced_release(a, from);
        }
}

/* ---- ServiceL2Statuses ---- */

static struct announced_entry *entry_of_l2_status(struct announced_status *a, const struct object *o)
{
        const struct l2status *s = l2status_of(o);
        const bool is_written = s && s->node[0] != '\0' && s->service_name[0] != '\0';

        return is_written ? announced_entry_get(&a->index, s->service_ns, s->service_name) : nullptr;
}

static void add_l2_status(struct announced_status *a, struct announced_entry *entry, const struct object *o)
{
        announced_objects_add(&entry->l2_statuses, o);
        a->last_status_ms = announced_now(a);
        if (entry->l2_statuses.n > 1)
                start_handover(a, entry);
        if (announced_refresh(a, entry))
                announced_notify(a, entry);
}

static void remove_l2_status(
        struct announced_status *a, struct announced_entry *entry, const struct object *o)
{
        const bool has_others = entry->l2_statuses.n > 1 || announced_by_bgp(entry);

        announced_objects_remove(&entry->l2_statuses, o);
        if (has_others)
                start_handover(a, entry);
        (void)announced_refresh(a, entry);
        announced_release(a, entry);
}

static void on_change(void *ctx, const struct object *old, const struct object *o)
{
        struct announced_status *a = ctx;
        struct announced_entry *from = entry_of_l2_status(a, old), *to = entry_of_l2_status(a, o);
        const bool is_update = to && to == from && strcmp(l2status_of(old)->node, l2status_of(o)->node) == 0;

        if (is_update) {
                announced_objects_remove(&to->l2_statuses, old);
                announced_objects_add(&to->l2_statuses, o);
                if (announced_refresh(a, to))
                        announced_notify(a, to);
                return;
        }
        if (to) /* This comes first, so that the change does not look like the end of the announcement. */
                add_l2_status(a, to, o);
        if (from)
                remove_l2_status(a, from, old);
}

static void on_synced(void *ctx)
{
        struct announced_status *a = ctx;

        a->l2.synced_ms = announced_now(a);
        a->l2.is_unavailable = false;
        a->l2.on_settled(a);
}

static int drop_l2_status(void *ctx, const struct object *o)
{
        on_change(ctx, o, nullptr);
        return 0;
}

static void reopen(struct announced_status *a, struct announced_job *job)
{
        if (announced_l2_statuses_open(a) < 0)
                announced_schedule(a, job, announced_now(a) + DENIED_RETRY_MS, reopen);
}

/* Handles a first list that is denied or whose CRD is missing: closes the informer, and opens it again later. */
static void on_state(void *ctx, bool ok, int code, const char *message)
{
        struct announced_status *a = ctx;
        struct announced_l2_statuses *l2 = &a->l2;
        const bool is_refused = !ok && l2->synced_ms == 0 && (code == ERR_DENIED || code == ERR_MISSING);
        const bool was_unavailable = l2->is_unavailable;

        if (!is_refused)
                return;
        /* The same role grants access to pools. If they cannot be listed either, this 403 does not show that the permission is
         * missing. */
        if (!informer_is_synced(a->conf.pools))
                permission_note_inconclusive(&l2->permission);
        l2->is_unavailable |=
                code == ERR_MISSING || permission_note_denied(&l2->permission, announced_now(a));
        announced_schedule(a, &l2->reopen,
                announced_now(a) + (l2->is_unavailable ? DENIED_RETRY_MS : UNCONFIRMED_RETRY_MS), reopen);
        /* An incomplete list may have delivered objects, which the informer frees without a delete event. */
        (void)informer_each(l2->inf, drop_l2_status, a);
        informer_close(TAKE(l2->inf), closer_unref, closer_ref(&a->closer));
        if (l2->is_unavailable == was_unavailable)
                return;
        log_warn(
                "cannot list ServiceL2Statuses, so Services get no NotAnnounced event and no condition " ANNOUNCED_CONDITION,
                F_STR("error", message), F_STR("mend", kube_error_hint(code)));
        l2->on_settled(a);
}

int announced_l2_statuses_open(struct announced_status *a)
{
        const struct informer_conf conf = { .type = &resource_l2statuses,
                .ns = a->conf.ns,
                .decode = l2status_decode_brief,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .ctx = a };

        return informer_new(&a->l2.inf, a->conf.kube, &conf);
}
