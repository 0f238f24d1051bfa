/* SPDX-License-Identifier: Apache-2.0 */
/* Implements event.h. Pure: no I/O, clock or logging. */
#include "controller/announced/event.h"

#include <string.h>

#include "common/base/fnv.h"

constexpr int INTERVAL_MS = 1000; /* Time between two events after a burst. */

static const unsigned delay_s[] = { [ANNOUNCED_CONFIG_DELAY] = 10, [ANNOUNCED_STARTUP_DELAY] = 30 };

static enum announced_event_delay delay_of(const char *reason)
{
        static const char *const config[] = { "NoAdvertisement", "NoNode", "NoPeer" };

        for (size_t i = 0; i < ARRAY_LEN(config); i++)
                if (strcmp(reason, config[i]) == 0)
                        return ANNOUNCED_CONFIG_DELAY;
        return ANNOUNCED_STARTUP_DELAY;
}

static uint32_t cause_of(const char *reason)
{
        return (uint32_t)fnv_text(FNV_BASIS, reason) | 1u << 31;
}

static void cancel(struct announced_event_queue *q, struct announced_event *e)
{
        if (e->cause != 0)
                TAILQ_REMOVE(&q->lists[e->list], e, link);
        e->cause = 0;
}

void announced_event_queue_init(struct announced_event_queue *q)
{
        for (size_t i = 0; i < ARRAY_LEN(q->lists); i++)
                TAILQ_INIT(&q->lists[i]);
        q->refilled_ms = 0;
}

void announced_event_reset(struct announced_event_queue *q, struct announced_event *e)
{
        cancel(q, e);
        e->reported_cause = 0;
}

void announced_event_update(struct announced_event_queue *q, struct announced_event *e,
        const struct service *s, const struct patch_announced *desired, uint64_t now_ms, int64_t wall_s)
{
        const struct condition *c = condition_get(&s->conditions, ANNOUNCED_CONDITION);
        bool is_false = c && strcmp(c->status, "False") == 0;
        uint32_t cause = is_false ? cause_of(c->reason) : 0;

        if (!e->is_seen && is_false && c->last_transition_s <= wall_s - delay_s[delay_of(c->reason)])
                e->reported_cause = cause;
        e->is_seen = true;
        if (desired->action == PATCH_SET && desired->is_true) {
                announced_event_reset(q, e);
        } else if (!is_false || desired->action != PATCH_SET || cause_of(desired->reason) != cause ||
                cause == e->reported_cause) {
                cancel(q, e);
        } else if (cause != e->cause) {
                cancel(q, e);
                e->cause = cause;
                e->list = delay_of(c->reason);
                e->due_ms = now_ms + (uint64_t)delay_s[e->list] * 1000;
                TAILQ_INSERT_TAIL(&q->lists[e->list], e, link);
        }
}

static struct announced_event *first_event(const struct announced_event_queue *q)
{
        struct announced_event *a = TAILQ_FIRST(&q->lists[0]), *b = TAILQ_FIRST(&q->lists[1]);

        return !a || (b && b->due_ms < a->due_ms) ? b : a;
}

uint64_t announced_event_deadline(const struct announced_event_queue *q)
{
        const uint64_t credit_ms = (uint64_t)(ANNOUNCED_EVENT_BURST - 1) * INTERVAL_MS;
        const struct announced_event *e = first_event(q);

        return e ? MAX(e->due_ms, q->refilled_ms - MIN(q->refilled_ms, credit_ms)) : UINT64_MAX;
}

struct announced_event *announced_event_due(const struct announced_event_queue *q, uint64_t now_ms)
{
        return announced_event_deadline(q) <= now_ms ? first_event(q) : nullptr;
}

void announced_event_recorded(struct announced_event_queue *q, struct announced_event *e, uint64_t now_ms)
{
        e->reported_cause = e->cause;
        cancel(q, e);
        q->refilled_ms = MAX(q->refilled_ms, now_ms) + INTERVAL_MS;
}
