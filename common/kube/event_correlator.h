/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* event_correlator - decides which Events are written, when, and with what count. Pure: no I/O, clock or
 * logging.
 *
 * There is one entry for each distinct (object, type, reason, message) recorded in the last 10 minutes. An
 * entry is written when it is new, and again when its count has grown.
 *
 * Limits:
 * - The first EVENT_REPEAT_BURST repeats are written promptly (one second after the previous write), because
 *   each occurrence of a flapping condition is of interest. Later repeats are written once a minute. Each
 *   quiet minute restores one prompt repeat.
 * - Each object gets at most 25 new events in five minutes. This is tracked for up to EVENT_MAX_OBJECTS
 *   objects.
 * - All writes share a token bucket of 100 per second.
 * - Up to EVENT_MAX_ENTRIES entries can be pending, so that a burst with one event for each of many objects
 *   is not lost.
 * - Of the entries already written, the EVENT_MAX_CACHED most recent are cached, so that repeats can be
 *   counted. */
#include "common/base/buf.h"

constexpr int EVENT_MAX_ENTRIES = 65536; /* Limit on all entries. Each entry takes a few hundred bytes. */
constexpr int EVENT_MAX_CACHED = 4096;
constexpr int EVENT_MAX_OBJECTS = 16384;
constexpr int EVENT_REPEAT_BURST = 4;
/* Longer messages are truncated to this many bytes, which is the limit for notes in events.k8s.io. */
constexpr int EVENT_MESSAGE_MAX = 1024;
/* Maximum attempts for one write of an Event, spread over about two minutes. */
constexpr int EVENT_TRIES_MAX = 8;

enum event_type : uint8_t { EVENT_NORMAL, EVENT_WARNING };

struct event_object { /* The Event's involvedObject. */
        /* If ns is "", the Event is created in the namespace "default". */
        const char *api_version, *kind, *ns, *name, *uid;
};

struct event_correlator;
struct event_entry;

struct event_spec { /* An event to record. All pointers are borrowed. */
        const struct event_object *object;
        enum event_type type;
        const char *reason, *message;
};

enum event_outcome {
        EVENT_WRITTEN,
        EVENT_EXPIRED, /* The Event to be patched has expired on the server and must be created again. */
        EVENT_RETRY,
        EVENT_REJECTED, /* A permanent failure; the write is not retried. */
};

struct event_correlator *event_correlator_new(void) MUST_CHECK;
/* Accepts nullptr; returns nullptr. */
struct event_correlator *event_correlator_free(struct event_correlator *c);
DEFINE_CLEANUP(struct event_correlator, event_correlator_free);

/* Records one occurrence of an event. @now_ms is monotonic time and @wall_ns is Unix time. Returns 0 if the
 * event was added or counted as a repeat, or ERR_FULL if a limit dropped the event. */
int event_correlator_record(struct event_correlator *c, uint64_t now_ms, uint64_t wall_ns,
        const struct event_spec *spec) MUST_CHECK;
/* Returns the time at which event_correlator_next() will return an entry if nothing changes, or UINT64_MAX if
 * no write is pending. */
uint64_t event_correlator_deadline(struct event_correlator *c, uint64_t now_ms);
/* Returns an entry that is due to be written, or nullptr. The entry is borrowed and is not returned again
 * before event_correlator_done() has been called for it. */
struct event_entry *event_correlator_next(struct event_correlator *c, uint64_t now_ms);
/* Reports the outcome of writing @entry. @retry_after_s is the server's Retry-After value for EVENT_RETRY,
 * otherwise 0. Returns false if the write is abandoned. */
bool event_correlator_done(struct event_correlator *c, struct event_entry *entry, uint64_t now_ms,
        enum event_outcome outcome, unsigned retry_after_s);
size_t event_correlator_count(const struct event_correlator *c);
/* Returns the number of entries waiting to be written, not counting writes in flight. */
size_t event_correlator_pending(const struct event_correlator *c);
/* Makes all delayed repeats and retries due at @now_ms. Used at shutdown. */
void event_correlator_flush(struct event_correlator *c, uint64_t now_ms);

/* True if the Event already exists on the server. event_entry_body() then produces a merge patch for the
 * named Event instead of a whole object. */
bool event_entry_exists(const struct event_entry *e);
/* Returns the Event's namespace, which is "default" for cluster-scoped objects. */
const char *event_entry_ns(const struct event_entry *e);
/* Appends "<object name>.<time in hex>". */
void event_entry_name(const struct event_entry *e, struct buf *out);
/* Appends the core/v1 Event as JSON, in the form that client-go's recorder produces. */
void event_entry_body(const struct event_entry *e, const char *component, const char *host, struct buf *out);
