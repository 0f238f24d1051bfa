/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* event - records core/v1 Events on objects, with deduplication and rate limiting, like client-go's
 * EventRecorder.
 *
 * An event with the same object, reason and message as an event of the last 10 minutes does not create a new
 * Event. Instead, count and lastTimestamp of the existing Event are patched, after the first few repeats at
 * most once a minute. At most 100 events are written per second, and further events wait. Each object gets at
 * most 25 new Events per five minutes.
 *
 * Events that are dropped by a limit or abandoned after errors are counted in a metric and logged at most
 * once a minute. While the API server is unreachable, all events wait. Requires create and patch on
 * events. */
#include "common/kube/event_correlator.h"
#include "common/kube/kube.h"

struct events;

struct events *events_new(struct kube *k, const char *component, const char *host, struct metrics *reg);
/* Closes the recorder. Events that are still pending are lost; they are counted and reported in one log
 * line. */
void events_close(struct events *ev, void (*closed)(void *ctx), void *ctx);

/* Writes all pending events as fast as the overall rate limit allows. Call this before shutting down. */
void events_flush(struct events *ev);
/* True if there is no point in delaying shutdown: either no event is pending or the API server is
 * unreachable. Must not be called after events_close(). */
bool events_is_idle(const struct events *ev);

/* Starts no event writes for the next @ms, to leave the API server to more urgent requests. After 30 s of
 * continuous deferral, calls are ignored until writes have been allowed for one second, so that events do not
 * starve. */
void events_defer(struct events *ev, unsigned ms);

/* Records an event on @object and copies all arguments. The caller gets no result: a failed write is retried
 * a few times and then counted as failed. */
void events_record(struct events *ev, const struct event_object *object, enum event_type type,
        const char *reason, const char *fmt, ...) PRINTF_LIKE(5, 6);
