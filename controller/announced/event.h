/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* event - decides when a Service whose metallb.io/Announced condition is False gets a Warning
 * event. The event is needed because `kubectl describe service` shows no conditions. Pure: no I/O, clock or
 * logging.
 *
 * - A Service gets one event per cause, which is the condition's reason, until it is announced again.
 * - The cause must last 10 s if only a change of the configuration can end it. Other causes must last 30 s,
 *   because they also occur while Pods start.
 * - The stored condition is the only state that outlives the process. If it is already older than that delay
 *   when a controller first sees it, the previous leader is assumed to have recorded the event.
 * - After a burst of 100 events, one is recorded per second. A Service that is announced again before its turn
 *   gets none. */
#include <sys/queue.h>

#include "controller/status/patch.h"

#define ANNOUNCED_EVENT_REASON "NotAnnounced"
constexpr int ANNOUNCED_EVENT_BURST = 100;

enum announced_event_delay : uint8_t { ANNOUNCED_CONFIG_DELAY, ANNOUNCED_STARTUP_DELAY };

struct announced_event { /* The state of one Service. Zero-initialize before use. */
        TAILQ_ENTRY(announced_event) link;
        uint64_t due_ms;
        uint32_t cause, reported_cause; /* Hashes of condition reasons; 0 for none. */
        enum announced_event_delay list; /* While @cause is not 0: the list in which the event waits. */
        bool is_seen; /* announced_event_update() has been called. */
};

struct announced_event_queue {
        TAILQ_HEAD(announced_event_list, announced_event) lists[2]; /* One per delay, ordered by due time. */
        uint64_t refilled_ms; /* When the rate limit allows a full burst again. */
};

void announced_event_queue_init(struct announced_event_queue *q);

/* Schedules or cancels the event of the Service @s, whose condition should be @desired. An event is scheduled
 * only while the stored condition agrees with @desired. @wall_s is Unix time. */
void announced_event_update(struct announced_event_queue *q, struct announced_event *e,
        const struct service *s, const struct patch_announced *desired, uint64_t now_ms, int64_t wall_s);
/* Cancels the event and forgets the reported cause. Must be called before @e is freed. */
void announced_event_reset(struct announced_event_queue *q, struct announced_event *e);

/* Returns when announced_event_due() will return an event, or UINT64_MAX if none is scheduled. */
uint64_t announced_event_deadline(const struct announced_event_queue *q);
/* Returns the next event to record, or nullptr. It stays queued until it is canceled or marked as
 * recorded. */
struct announced_event *announced_event_due(const struct announced_event_queue *q, uint64_t now_ms);
void announced_event_recorded(struct announced_event_queue *q, struct announced_event *e, uint64_t now_ms);
