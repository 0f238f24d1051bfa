/* SPDX-License-Identifier: Apache-2.0 */
/* Turns what the index knows about a Service into its condition, and records the Warning for a condition that stays False. */
#include <string.h>
#include <time.h>

#include "controller/announced/internal.h"

constexpr int NODES_MAX = 16; /* Maximum number of nodes named in a condition. */

static const struct patch_announced keep = { .action = PATCH_KEEP };

static struct patch_announced set_false(const struct announced_result *result)
{
        return (struct patch_announced){
                .action = PATCH_SET, .reason = result->reason, .message = result->message
        };
}

/* ---- The condition ---- */

/* Sets a->last_condition to the layer 2 nodes, and returns true if the LAN contradicts them. */
static bool check_l2_nodes(
        struct announced_status *a, const struct announced_entry *entry, const struct service *s)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(256);
        const struct str_list nodes = announced_l2_nodes(a, entry, arena);
        const size_t n = MIN(nodes.n, (size_t)NODES_MAX);

        announced_format_nodes(&a->last_condition, nodes.v, n);
        if (entry->bgp.announced != 0)
                announced_append_bgp(&a->last_condition);
        return announced_check_network(&a->last_condition, s, announced_summary(a), nodes.v, n);
}

/* True if the configuration prevents announcing one of the Service's IPs, in which case a->last_condition says so. */
static bool is_partly_announced(
        struct announced_status *a, const struct announced_entry *entry, const struct service *s)
{
        CLEANUP(arena_freep) struct arena *arena = arena_new(4096);
        struct announced_lists l = { .bgp_families = entry->bgp.announced };

        announced_collect_config(a, &l, arena);
        speaker_health_collect_informer(&l.nodes, arena, a->conf.nodes(a->conf.ctx));
        return announced_check_partial(&a->last_condition, s, &l);
}

/* Returns the condition of a Service whose IPs are all announced, as a->last_condition describes. */
static struct patch_announced condition_from_delivery(
        struct announced_status *a, const struct announced_entry *entry)
{
        const struct announced_delivery_result problem = announced_delivery_get(entry);

        if (problem.is_pending)
                return keep;
        if (!problem.reason)
                return (struct patch_announced){ .action = PATCH_SET,
                        .is_true = true,
                        .reason = "Announced",
                        .message = a->last_condition.message };
        a->last_condition.reason = problem.reason;
        announced_append_message(&a->last_condition, ", but %s", problem.message);
        return set_false(&a->last_condition);
}

static struct patch_announced condition_from_bgp(
        struct announced_status *a, const struct announced_entry *entry)
{
        a->last_condition.message[0] = '\0';
        announced_append_bgp(&a->last_condition);
        return condition_from_delivery(a, entry);
}

static struct patch_announced condition_from_l2(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const struct ip *missing = announced_missing_ip(entry);
        char text[IP_TEXT_MAX];
        bool has_known_problem;

        entry->has_lan_mismatch = check_l2_nodes(a, entry, s);
        has_known_problem =
                entry->has_lan_mismatch || (entry->has_multiple_ips && is_partly_announced(a, entry, s));
        if (has_known_problem)
                return set_false(&a->last_condition);
        if (!missing)
                return condition_from_delivery(a, entry);
        a->last_condition.reason = "NotTaken";
        announced_append_message(&a->last_condition,
                ", but not %s: no speaker has reported announcing it. `kubectl metallb why` shows the cause",
                ip_format(missing, text));
        return set_false(&a->last_condition);
}

/* A controller that has just started must not replace what its predecessor wrote about BGP. */
static bool must_wait_for_bgp(const struct announced_status *a, const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);

        return c && bgp_cache_is_loading(a->conf.bgp) && announced_names_bgp(c->message);
}

static struct patch_announced desired_condition(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const bool is_unknown = a->l2.is_unavailable || (entry->diagnosis && entry->diagnosis->is_unknown);
        /* A Service whose last IP has just been announced waits for nothing. */
        const bool is_changing = entry->handover.run && (entry->is_partial || announced_is_true(s));

        if (is_unknown)
                return (struct patch_announced){ .action = PATCH_REMOVE };
        if (!a->liveness_known)
                return keep;
        if (entry->diagnosis)
                return set_false(entry->diagnosis);
        if (is_changing)
                return keep;
        if (must_wait_for_bgp(a, s)) {
                a->waited_for_bgp = true;
                return keep;
        }
        if (announced_by_l2(entry))
                return condition_from_l2(a, entry, s);
        return announced_by_bgp(entry) ? condition_from_bgp(a, entry) : keep;
}

struct patch_announced announced_status_planned(struct announced_status *a, const struct service *s)
{
        const bool is_outdated = announced_is_outdated(s);
        const bool is_open = is_outdated || !condition_get(&s->conditions, ANNOUNCED_CONDITION);
        /* Without a list of ServiceL2Status objects, Services get no condition at all. */
        const bool is_known =
                is_open && a->l2.synced_ms != 0 && announced_is_uncovered(a, s, &a->last_condition);
        struct patch_announced desired = { .action = is_outdated ? PATCH_REMOVE : PATCH_KEEP };

        if (is_known)
                desired = set_false(&a->last_condition);
        announced_record(a, nullptr, s, &desired);
        return desired;
}

/* ---- Changes of the speaker summary ---- */

static bool has_conflict(const struct announced_speakers *summary, const struct service *s)
{
        struct conflict_history h = {};

        if (summary->n_conflicts > 0)
                plan_conflict_history(&h, s);
        for (size_t i = 0; i < h.n; i++)
                for (size_t k = 0; h.v[i].step == CONFLICT_ASSIGNED && k < summary->n_conflicts; k++)
                        if (ip_equal(&h.v[i].ip, &summary->conflicts[k].ip))
                                return true;
        return false;
}

bool announced_is_affected(struct announced_status *a, const struct announced_speakers *summary,
        const struct announced_entry *entry)
{
        const bool may_mismatch = entry->has_address && announced_by_l2(entry) &&
                (summary->n_failures > 0 || entry->l2_statuses.n > 1);
        const struct service *s =
                may_mismatch || summary->n_conflicts > 0 ? announced_service(a, entry) : nullptr;

        if (entry->has_lan_mismatch)
                return true;
        return s && (has_conflict(summary, s) || (may_mismatch && check_l2_nodes(a, entry, s)));
}

/* ---- The Warning ---- */

/* Each Service is evaluated again first, because the reconciler may not have processed its latest change yet. */
static void record_due_events(struct announced_status *a, struct announced_job *job)
{
        for (struct announced_event *e; (e = announced_event_due(&a->events, announced_now(a)));) {
                struct announced_entry *entry = container_of(e, struct announced_entry, event);
                const struct service *s = announced_service(a, entry);
                const bool exists = s && !s->meta.deleting;
                struct patch_announced desired;

                if (!exists) {
                        announced_event_reset(&a->events, e);
                        continue;
                }
                desired = announced_evaluate(a, entry, s);
                if (announced_event_due(&a->events, announced_now(a)) != e)
                        continue;
                events_record(a->conf.events,
                        &(struct event_object){ "v1", "Service", entry->ns, entry->name, s->meta.uid },
                        EVENT_WARNING, ANNOUNCED_EVENT_REASON, "%s", desired.message);
                announced_event_recorded(&a->events, e, announced_now(a));
        }
        announced_schedule(a, job, announced_event_deadline(&a->events), record_due_events);
}

struct patch_announced announced_evaluate(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        struct patch_announced desired = desired_condition(a, entry, s);
        const bool keeps_outdated = desired.action == PATCH_KEEP && announced_is_outdated(s);

        if (keeps_outdated)
                desired.action = PATCH_REMOVE;
        announced_record(a, desired.action == PATCH_SET ? entry : nullptr, s, &desired);
        announced_event_update(
                &a->events, &entry->event, s, &desired, announced_now(a), (int64_t)time(nullptr));
        announced_schedule(a, &a->events_job, announced_event_deadline(&a->events), record_due_events);
        return desired;
}
