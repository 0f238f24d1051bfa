/* SPDX-License-Identifier: Apache-2.0 */
/* Implements announced.h by passing each change to the parts that internal.h lists. The "speaker summary" (speaker_health.h)
 * says which speakers are alive and what they observe on the LAN. */
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/diagnose/delivery.h"
#include "controller/announced/internal.h"

static void notify_all(const struct announced_status *a)
{
        ANNOUNCED_FOREACH (entry, &a->index)
                announced_notify(a, entry);
}

/* ---- The speaker summary ---- */

/* Called when a speaker has died or recovered, a self-test has a new result, or an interface was added or removed. */
static void on_speakers_changed(void *ctx)
{
        struct announced_status *a = ctx;
        const struct announced_speakers *summary = speaker_health_summary(a->speakers);
        const bool reports_ifaces = a->ifaces_hash != summary->ifaces_hash && !a->is_stopped;

        ANNOUNCED_FOREACH (entry, &a->index) {
                const bool has_other_nodes = announced_refresh(a, entry);
                const bool may_change =
                        has_other_nodes || !a->liveness_known || announced_is_affected(a, summary, entry);

                if (a->bgp_hash != summary->bgp_hash)
                        announced_refresh_bgp(a, entry);
                if (may_change)
                        announced_notify(a, entry);
        }
        a->bgp_hash = summary->bgp_hash;
        a->ifaces_hash = summary->ifaces_hash;
        a->liveness_known = true;
        announced_rounds_note_speakers(a, summary);
        if (reports_ifaces)
                a->conf.on_ifaces_changed(a->conf.ctx);
}

static const struct informer *nodes_of(void *ctx)
{
        const struct announced_status *a = ctx;

        return a->conf.nodes(a->conf.ctx);
}

/* This is deferred until a caller first needs a result, because the Nodes are known by then. */
static void start_speaker_health(struct announced_status *a)
{
        const struct speaker_health_conf conf = { .kube = a->conf.kube,
                .ns = a->conf.ns,
                .nodes = nodes_of,
                .on_summary_changed = on_speakers_changed,
                .ctx = a };
        const bool starts = a->l2.synced_ms != 0 && !a->speakers && !a->is_stopped;

        a->speakers_needed = true;
        if (starts) /* On failure, the next call tries again. */
                (void)!speaker_health_new(&a->speakers, &conf);
}

static void on_l2_statuses_settled(struct announced_status *a)
{
        if (a->speakers_needed)
                start_speaker_health(a);
        if (a->l2.is_unavailable) /* No speaker summary will arrive, so callers must stop waiting for one. */
                a->conf.on_ifaces_changed(a->conf.ctx);
        notify_all(a);
}

const struct announced_speakers *announced_status_speakers(struct announced_status *a)
{
        start_speaker_health(a);
        return announced_summary(a);
}

bool announced_status_speakers_pending(const struct announced_status *a)
{
        return !announced_summary(a) && !a->l2.is_unavailable;
}

static bool shows_announcement(const struct condition *c)
{
        return strcmp(c->status, "True") == 0 || strcmp(c->reason, ANNOUNCED_REASON_NO_REPLY) == 0 ||
                strcmp(c->reason, ANNOUNCED_REASON_OTHER_REPLY) == 0 || delivery_has_reason(c->reason);
}

bool announced_status_evidence(
        struct announced_status *a, const struct service *s, struct conflict_evidence *ret)
{
        const struct announced_speakers *summary = announced_summary(a);
        const struct announced_entry *entry = announced_entry_find(&a->index, s->meta.ns, s->meta.name);
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);
        const struct ip_pair ips = service_ips(s);

        if (!summary)
                return false;
        *ret = (struct conflict_evidence){ .reports = summary->conflicts,
                .n_reports = summary->n_conflicts,
                .was_announced = c && shows_announcement(c) };
        for (size_t i = 0; entry && i < entry->l2_statuses.n; i++) {
                const int64_t created_s = entry->l2_statuses.v[i]->created_s;

                if (!announced_is_about(&l2status_of(entry->l2_statuses.v[i])->ips, &ips))
                        continue;
                ret->announced_s = ret->is_announced ? MIN(ret->announced_s, created_s) : created_s;
                ret->is_announced = true;
        }
        return true;
}

/* ---- Services ---- */

/* A ServiceBGPStatus may name no IPs. With a single IP, the status shows that BGP may announce it. */
static void update_ips(
        const struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        entry->has_address = s != nullptr;
        entry->has_multiple_ips = s && s->n_ingress > 1;
        entry->ips = s ? service_ips(s) : (struct ip_pair){};
        entry->bgp_allowed = s ? (uint8_t)announced_service_families(s) : 0;
        if (entry->has_multiple_ips) {
                CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
                struct announced_lists l;

                announced_collect_config(a, &l, arena);
                entry->bgp_allowed = (uint8_t)announced_bgp_covered_families(&l, s);
        }
        (void)announced_update_bgp(a, entry);
}

/* @s is as for announced_status_desired(). */
static void update_entry(struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        announced_spread_update(
                &a->spread, entry, spread_group_name(s) ? announced_service(a, entry) : nullptr);
        /* All Services are planned again when the first speaker summary arrives. */
        announced_delivery_update(a, entry, a->liveness_known ? s : nullptr);
        update_ips(a, entry, s);
        announced_rounds_note_service(a, entry, s);
        (void)announced_refresh(a, entry);
}

static struct patch_announced desired_without_ip(struct announced_status *a, struct announced_entry *entry)
{
        const struct service *cached = announced_service(a, entry);
        const bool is_of_other_class =
                cached && cached->is_load_balancer && !service_class_matches(cached, a->conf.lb_class);
        const enum patch_action of_other_class =
                announced_other_class_update(a, entry, is_of_other_class ? cached : nullptr);
        const enum patch_action action = is_of_other_class ? of_other_class : PATCH_REMOVE;

        announced_event_reset(&a->events, &entry->event);
        announced_release(a, entry);
        return (struct patch_announced){ .action = action, .record_action = action };
}

struct patch_announced announced_status_desired(
        struct announced_status *a, const char *ns, const char *name, const struct service *s)
{
        struct announced_entry *entry = announced_entry_get(&a->index, ns, name);

        update_entry(a, entry, s);
        if (!s)
                return desired_without_ip(a, entry);
        (void)announced_other_class_update(a, entry, nullptr);
        start_speaker_health(a);
        return announced_evaluate(a, entry, s);
}

static void warn_about_spread_group(void *ctx, const struct object *o, const char *message)
{
        const struct announced_status *a = ctx;

        events_record(a->conf.events, &(struct event_object){ "v1", "Service", o->ns, o->name, o->uid },
                EVENT_WARNING, ANNOUNCED_SPREAD_REASON, "%s", message);
}

/* ---- The configuration ---- */

static void notify_multi_ip_services(struct announced_status *a, struct announced_job *)
{
        ANNOUNCED_FOREACH (entry, &a->index)
                if (entry->has_multiple_ips)
                        announced_notify(a, entry);
}

void announced_status_mark_dirty(struct announced_status *a, bool config_changed)
{
        announced_schedule(
                a, &a->multi_ip_job, announced_now(a) + ANNOUNCED_GRACE_MS, notify_multi_ip_services);
        if (a->speakers)
                speaker_health_mark_dirty(a->speakers);
        announced_rounds_resync(a, config_changed);
}

void announced_status_bgp_lists_changed(struct announced_status *a)
{
        ANNOUNCED_FOREACH (entry, &a->index)
                announced_refresh_bgp(a, entry);
        if (a->waited_for_bgp)
                notify_all(a);
        a->waited_for_bgp = false;
}

/* ---- Lifecycle ---- */

static void destroy(void *object)
{
        struct announced_status *a = object;

        announced_spread_fini(&a->spread);
        buf_fini(&a->last_record);
        while (a->index.n > 0)
                announced_entry_free(&a->index, announced_entry_at(a->index.root));
        free(a);
}

int announced_status_new(struct announced_status **ret, const struct announced_status_conf *conf)
{
        struct announced_status *a = xcalloc(1, sizeof(*a));
        int r;

        a->conf = *conf;
        a->slices.on_change = announced_delivery_mark_dirty;
        a->slices.on_loaded = announced_rounds_on_slices_loaded;
        a->l2.on_settled = on_l2_statuses_settled;
        a->l2.is_unavailable = conf->speakers_disabled;
        a->spread = (struct announced_spread){
                .index = &a->index, .lb_class = conf->lb_class, .warn = warn_about_spread_group, .ctx = a
        };
        announced_rounds_init(&a->rounds);
        announced_event_queue_init(&a->events);
        (void)uv_timer_init(kube_loop(conf->kube), &a->timer); /* Cannot fail. */
        closer_init(&a->closer, destroy, a);
        r = conf->speakers_disabled ? 0 : announced_l2_statuses_open(a);
        if (r < 0) {
                announced_status_close(a, nullptr, nullptr); /* Frees the object asynchronously. */
                return r;
        }
        *ret = a;
        return 0;
}

void announced_status_stop(struct announced_status *a)
{
        a->is_stopped = true;
}

void announced_status_close(struct announced_status *a, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&a->closer, closed, ctx))
                return;
        a->is_stopped = true;
        ANNOUNCED_FOREACH (entry, &a->index) {
                announced_delivery_update(a, entry, nullptr);
                (void)announced_other_class_update(a, entry, nullptr);
        }
        announced_slices_close(a);
        if (a->l2.inf)
                informer_close(TAKE(a->l2.inf), closer_unref, closer_ref(&a->closer));
        if (a->speakers)
                speaker_health_close(TAKE(a->speakers), closer_unref, closer_ref(&a->closer));
        closer_close_last(&a->closer, &a->timer);
}
