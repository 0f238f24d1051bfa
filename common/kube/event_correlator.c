/* SPDX-License-Identifier: Apache-2.0 */
/* Implements event_correlator.h. Every entry (one distinct object, type, reason and message) is in the tree
 * `all` and in at most one list:
 * - new_entries: waiting for the first write, in the order recorded
 * - delayed: repeats and retries, sorted by due time
 * - cached: nothing to write, oldest first for eviction
 *
 * An entry whose write is in flight is in no list. Thousands of entries can be cached, so cached entries keep
 * only a hash of their strings; a caller that records a repeat supplies the strings again.
 *
 * Pure: no I/O, clock or logging. */
#include "common/kube/event_correlator.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/alloc.h"
#include "common/base/fnv.h"
#include "common/base/json.h"
#include "common/base/tree.h"

constexpr unsigned FORGET_MS = 10 * 60 * 1000;
constexpr unsigned REPEAT_MS = 60 * 1000;
constexpr int COALESCE_MS = 1000; /* Repeats within this time after a write are merged into one write. */
constexpr unsigned WINDOW_MS = 5 * 60 * 1000;
constexpr int WINDOW_EVENTS = 25;
constexpr int BURST = 100; /* Size of the token bucket, and also the sustained number of writes per second. */
constexpr int TOKEN_MS = 1000 / BURST;
constexpr int RETRY_BASE_MS = 1000;
constexpr int RETRY_CAP_MS = 32000;
/* Upper limit on Retry-After, so that a server cannot suppress events for longer. */
constexpr int RETRY_AFTER_MAX_S = 300;
constexpr int NAME_MAX_BYTES = 253; /* Maximum length of a Kubernetes object name (RFC 1123 subdomain). */

enum event_entry_state : uint8_t { ENTRY_CACHED, ENTRY_NEW, ENTRY_DELAYED, ENTRY_IN_FLIGHT };

/* A tree node keyed by the hash of some strings. Equal hashes are assumed to mean equal strings. */
struct event_digest {
        struct tree_node node;
        uint64_t value;
};

/* Counts the new events of one object in a five-minute window. The window is fixed, not sliding. */
struct event_window {
        struct event_digest object;
        STAILQ_ENTRY(event_window) link; /* The list is ordered by start_ms. */
        uint64_t start_ms;
        unsigned n;
};

enum event_field {
        FIELD_KIND,
        FIELD_NS,
        FIELD_NAME,
        FIELD_UID,
        FIELD_API_VERSION,
        FIELD_REASON,
        FIELD_MESSAGE
};

struct event_entry {
        struct event_digest key;
        /* NUL-terminated strings, concatenated in the order of enum event_field; nullptr in state
         * ENTRY_CACHED. */
        char *fields;
        TAILQ_ENTRY(event_entry) link;
        uint64_t recorded_ms, written_ms, due_ms;
        /* Leaky bucket that meters repeats: the time at which the bucket is empty again. Each write adds
         * REPEAT_MS. */
        uint64_t bucket_empty_ms;
        uint64_t first_ns, last_ns; /* Unix time of the first and of the most recent occurrence. */
        /* The timestamp in the name. It is ahead of first_ns after the clock was set back. */
        uint64_t name_ns;
        unsigned count, count_written; /* Occurrences so far, and as of the start of the last write. */
        enum event_entry_state state;
        enum event_type type;
        uint8_t tries;
        bool exists; /* The Event exists on the server. */
};

TAILQ_HEAD(event_entry_list, event_entry);
STAILQ_HEAD(event_window_list, event_window);

struct event_correlator {
        struct tree all, windows;
        struct event_entry_list cached, new_entries, delayed;
        unsigned n_cached;
        size_t n_pending; /* Number of entries in new_entries and delayed. */
        struct event_window_list windows_by_start;
        uint64_t tokens_ms; /* Token bucket level, expressed as time. One write costs TOKEN_MS. */
        uint64_t filled_ms; /* Time at which tokens_ms was last updated. */
        /* Timestamp in the most recent Event name. Kept strictly increasing so that names are unique. */
        uint64_t last_ns;
};

struct event_correlator *event_correlator_new(void)
{
        struct event_correlator *c = xcalloc(1, sizeof(*c));

        TAILQ_INIT(&c->cached);
        TAILQ_INIT(&c->new_entries);
        TAILQ_INIT(&c->delayed);
        STAILQ_INIT(&c->windows_by_start);
        c->tokens_ms = BURST * TOKEN_MS;
        return c;
}

static int value_cmp(const void *value, struct tree_node *n)
{
        uint64_t a = *(const uint64_t *)value, b = container_of(n, struct event_digest, node)->value;

        return (a > b) - (a < b);
}

static int digest_cmp(struct tree_node *a, struct tree_node *b)
{
        return value_cmp(&container_of(a, struct event_digest, node)->value, b);
}

static void remove_oldest_window(struct event_correlator *c)
{
        struct event_window *w = STAILQ_FIRST(&c->windows_by_start);

        STAILQ_REMOVE_HEAD(&c->windows_by_start, link);
        tree_remove(&c->windows, &w->object.node);
        free(w);
}

static void leave_list(struct event_correlator *c, struct event_entry *e)
{
        if (e->state == ENTRY_NEW)
                TAILQ_REMOVE(&c->new_entries, e, link);
        if (e->state == ENTRY_DELAYED)
                TAILQ_REMOVE(&c->delayed, e, link);
        if (e->state == ENTRY_CACHED) {
                TAILQ_REMOVE(&c->cached, e, link);
                assert(c->n_cached > 0);
                c->n_cached--;
        }
        assert(c->n_pending > 0 || (e->state != ENTRY_NEW && e->state != ENTRY_DELAYED));
        c->n_pending -= e->state == ENTRY_NEW || e->state == ENTRY_DELAYED;
        e->state = ENTRY_IN_FLIGHT;
}

static void remove_entry(struct event_correlator *c, struct event_entry *e)
{
        leave_list(c, e);
        tree_remove(&c->all, &e->key.node);
        free(e->fields);
        free(e);
}

static void cache_entry(struct event_correlator *c, struct event_entry *e)
{
        e->state = ENTRY_CACHED;
        free(e->fields);
        e->fields = nullptr;
        TAILQ_INSERT_TAIL(&c->cached, e, link);
        if (++c->n_cached > EVENT_MAX_CACHED)
                remove_entry(c, TAILQ_FIRST(&c->cached));
}

struct event_correlator *event_correlator_free(struct event_correlator *c)
{
        if (!c)
                return nullptr;
        while (c->all.root)
                remove_entry(c, container_of(c->all.root, struct event_entry, key.node));
        while (!STAILQ_EMPTY(&c->windows_by_start))
                remove_oldest_window(c);
        free(c);
        return nullptr;
}

/* ---- limits ---- */

static void fill_tokens(struct event_correlator *c, uint64_t now_ms)
{
        uint64_t passed = now_ms > c->filled_ms ? now_ms - c->filled_ms : 0;

        c->tokens_ms =
                MIN(c->tokens_ms + MIN(passed, (uint64_t)BURST * TOKEN_MS), (uint64_t)BURST * TOKEN_MS);
        c->filled_ms = MAX(now_ms, c->filled_ms);
}

/* Counts one new event against the limit of the object that @key identifies. Returns 0, or ERR_FULL if the
 * limit is reached. */
static int window_take(struct event_correlator *c, uint64_t now_ms, const char *key, size_t len)
{
        uint64_t object = fnv_bytes(FNV_BASIS, key, len);
        struct tree_node *node;
        struct event_window *w;

        while ((w = STAILQ_FIRST(&c->windows_by_start)) &&
                (now_ms - w->start_ms >= WINDOW_MS || c->windows.n > EVENT_MAX_OBJECTS))
                remove_oldest_window(c);
        node = tree_find(&c->windows, &object, value_cmp);
        if (node) {
                w = container_of(node, struct event_window, object.node);
                return w->n < WINDOW_EVENTS ? (int)(w->n++, 0) : ERR_FULL;
        }
        w = xcalloc(1, sizeof(*w));
        w->object.value = object;
        w->start_ms = now_ms;
        w->n = 1;
        /* Cannot fail: the lookup above found nothing. */
        (void)tree_insert(&c->windows, &w->object.node, digest_cmp);
        STAILQ_INSERT_TAIL(&c->windows_by_start, w, link);
        return 0;
}

/* Evicts cached entries that have expired or whose space is needed. Returns ERR_FULL if EVENT_MAX_ENTRIES
 * entries remain, all of them pending or in flight. */
static int make_room(struct event_correlator *c, uint64_t now_ms)
{
        struct event_entry *e;

        assert(c->n_cached + c->n_pending <= c->all.n); /* The remaining entries are in flight. */
        while ((e = TAILQ_FIRST(&c->cached)) &&
                (now_ms - e->recorded_ms >= FORGET_MS || c->all.n >= EVENT_MAX_ENTRIES))
                remove_entry(c, e);
        return c->all.n < EVENT_MAX_ENTRIES ? 0 : ERR_FULL;
}

/* ---- recording ---- */

static void schedule_entry(struct event_correlator *c, struct event_entry *e, uint64_t due_ms)
{
        struct event_entry *at = TAILQ_LAST(&c->delayed, event_entry_list);

        assert(e->state == ENTRY_IN_FLIGHT); /* The entry must not be in any list. */
        while (at && at->due_ms > due_ms)
                at = TAILQ_PREV(at, event_entry_list, link);
        e->due_ms = due_ms;
        e->state = ENTRY_DELAYED;
        c->n_pending++;
        if (at)
                TAILQ_INSERT_AFTER(&c->delayed, at, e, link);
        else
                TAILQ_INSERT_HEAD(&c->delayed, e, link);
}

/* Builds the deduplication key: all strings of the event, followed by the type. The first *ret_object_len
 * bytes identify the object. */
static void build_key(struct buf *key, const struct event_spec *spec, size_t *ret_object_len)
{
        const struct event_object *on = spec->object;
        const char *const object[] = { on->kind, on->ns, on->name, on->uid, on->api_version };

        for (size_t i = 0; i < ARRAY_LEN(object); i++)
                buf_add(key, object[i] ? object[i] : "", object[i] ? strlen(object[i]) + 1 : 1);
        *ret_object_len = key->len;
        buf_add(key, spec->reason, strlen(spec->reason) + 1);
        buf_add(key, spec->message, strnlen(spec->message, EVENT_MESSAGE_MAX));
        buf_addc(key, '\0');
        buf_addc(key, (char)spec->type);
}

static void copy_fields(struct event_entry *e, const struct buf *key)
{
        e->fields = xmalloc(key->len);
        memcpy(e->fields, key->p, key->len);
}

static const char *get_field(const struct event_entry *e, enum event_field which)
{
        const char *at = e->fields;

        for (unsigned i = 0; i < which; i++)
                at += strlen(at) + 1;
        return at;
}

static void schedule_repeat(struct event_correlator *c, struct event_entry *e)
{
        uint64_t burst_ms = EVENT_REPEAT_BURST * (uint64_t)REPEAT_MS;

        schedule_entry(c, e,
                MAX(e->written_ms + COALESCE_MS, e->bucket_empty_ms - MIN(burst_ms, e->bucket_empty_ms)));
}

static void charge_writes(struct event_entry *e, uint64_t now_ms, uint64_t writes)
{
        e->written_ms = now_ms;
        e->bucket_empty_ms = MAX(e->bucket_empty_ms, now_ms) + writes * REPEAT_MS;
}

static void count_repeat(struct event_correlator *c, struct event_entry *e, uint64_t now_ms, uint64_t wall_ns,
        const struct buf *key)
{
        e->count += e->count < UINT32_MAX;
        e->recorded_ms = now_ms;
        e->last_ns = MAX(wall_ns, e->last_ns);
        if (e->state == ENTRY_CACHED) {
                copy_fields(e, key);
                leave_list(c, e);
                schedule_repeat(c, e);
        }
}

static void add_entry(struct event_correlator *c, uint64_t now_ms, uint64_t wall_ns,
        const struct event_spec *spec, const struct buf *key, uint64_t digest)
{
        struct event_entry *e = xcalloc(1, sizeof(*e));

        copy_fields(e, key);
        e->key.value = digest;
        /* Cannot fail: the caller has checked that the key is new. */
        (void)tree_insert(&c->all, &e->key.node, digest_cmp);
        c->last_ns = MAX(wall_ns, c->last_ns + 1);
        e->name_ns = c->last_ns;
        e->first_ns = e->last_ns = wall_ns;
        e->type = spec->type;
        e->count = 1;
        e->recorded_ms = now_ms;
        e->state = ENTRY_NEW;
        c->n_pending++;
        TAILQ_INSERT_TAIL(&c->new_entries, e, link);
}

int event_correlator_record(
        struct event_correlator *c, uint64_t now_ms, uint64_t wall_ns, const struct event_spec *spec)
{
        CLEANUP(buf_fini) struct buf key = {};
        struct event_entry *e;
        struct tree_node *node;
        size_t object_len = 0;
        uint64_t digest;
        int r;

        build_key(&key, spec, &object_len);
        digest = fnv_bytes(FNV_BASIS, key.p, key.len);
        node = tree_find(&c->all, &digest, value_cmp);
        e = node ? container_of(node, struct event_entry, key.node) : nullptr;
        if (e && (e->state != ENTRY_CACHED || now_ms - e->recorded_ms < FORGET_MS)) {
                count_repeat(c, e, now_ms, wall_ns, &key);
                return 0;
        }
        if (e)
                remove_entry(c, e); /* The entry has expired, so start a new Event with its own count. */
        r = make_room(c, now_ms);
        if (r == 0)
                r = window_take(c, now_ms, key.p, object_len);
        if (r == 0)
                add_entry(c, now_ms, wall_ns, spec, &key, digest);
        return r;
}

/* ---- scheduling writes ---- */

uint64_t event_correlator_deadline(struct event_correlator *c, uint64_t now_ms)
{
        const struct event_entry *later = TAILQ_FIRST(&c->delayed);
        uint64_t due = UINT64_MAX, token;

        fill_tokens(c, now_ms);
        token = c->tokens_ms >= TOKEN_MS ? now_ms : now_ms + TOKEN_MS - c->tokens_ms;
        if (!TAILQ_EMPTY(&c->new_entries))
                due = now_ms;
        else if (later)
                due = later->due_ms;
        return due == UINT64_MAX ? due : MAX(due, token);
}

struct event_entry *event_correlator_next(struct event_correlator *c, uint64_t now_ms)
{
        struct event_entry *e = TAILQ_FIRST(&c->new_entries);

        if (!e)
                e = TAILQ_FIRST(&c->delayed);
        if (!e || event_correlator_deadline(c, now_ms) > now_ms)
                return nullptr;
        leave_list(c, e);
        assert(c->tokens_ms >= TOKEN_MS); /* event_correlator_deadline() includes the wait for a token. */
        c->tokens_ms -= TOKEN_MS;
        e->count_written = e->count;
        return e;
}

static bool schedule_retry(
        struct event_correlator *c, struct event_entry *e, uint64_t now_ms, unsigned retry_after_s)
{
        uint64_t pause = RETRY_BASE_MS;

        if (++e->tries >= EVENT_TRIES_MAX)
                return false;
        for (unsigned i = 1; i < e->tries && pause < RETRY_CAP_MS; i++)
                pause *= 2;
        schedule_entry(
                c, e, now_ms + MAX(pause, (uint64_t)MIN(retry_after_s, (unsigned)RETRY_AFTER_MAX_S) * 1000));
        return true;
}

bool event_correlator_done(struct event_correlator *c, struct event_entry *e, uint64_t now_ms,
        enum event_outcome outcome, unsigned retry_after_s)
{
        assert(e->state == ENTRY_IN_FLIGHT);
        switch (outcome) {
        case EVENT_WRITTEN:
                e->exists = true;
                e->tries = 0;
                charge_writes(e, now_ms, 1);
                /* The event was recorded again while the write was in flight. */
                if (e->count > e->count_written)
                        schedule_repeat(c, e);
                else
                        cache_entry(c, e);
                return true;
        case EVENT_EXPIRED:
                e->exists = false;
                if (schedule_retry(c, e, now_ms, 0))
                        return true;
                break;
        case EVENT_RETRY:
                if (schedule_retry(c, e, now_ms, retry_after_s))
                        return true;
                break;
        case EVENT_REJECTED: break;
        }
        /* Abandon the write. If the event is recorded again, the next attempt is a minute from now at the
         * earliest. */
        e->tries = 0;
        e->bucket_empty_ms = 0;
        charge_writes(e, now_ms, 1 + EVENT_REPEAT_BURST);
        cache_entry(c, e);
        return false;
}

size_t event_correlator_count(const struct event_correlator *c)
{
        return c->all.n;
}

size_t event_correlator_pending(const struct event_correlator *c)
{
        return c->n_pending;
}

void event_correlator_flush(struct event_correlator *c, uint64_t now_ms)
{
        struct event_entry *e;

        TAILQ_FOREACH (e, &c->delayed, link)
                e->due_ms = MIN(e->due_ms, now_ms);
}

/* ---- building the Event object ---- */

bool event_entry_exists(const struct event_entry *e)
{
        return e->exists;
}

const char *event_entry_ns(const struct event_entry *e)
{
        const char *ns = get_field(e, FIELD_NS);

        return ns[0] != '\0' ? ns : "default";
}

void event_entry_name(const struct event_entry *e, struct buf *out)
{
        const char *name = get_field(e, FIELD_NAME);
        char stamp[24];
        size_t len;

        (void)snprintf(stamp, sizeof(stamp), ".%" PRIx64, e->name_ns);
        len = strnlen(name, NAME_MAX_BYTES - strlen(stamp));
        while (len > 0 && (name[len - 1] == '.' || name[len - 1] == '-'))
                len--; /* A truncated name must still have a letter or digit before the dot. */
        buf_add(out, name, len);
        buf_adds(out, stamp);
}

static void add_text(struct buf *out, const char *before, const char *value)
{
        buf_adds(out, before);
        buf_add_json(out, value);
}

static void add_time(struct buf *out, const char *before, uint64_t ns)
{
        char text[32];

        add_text(out, before, json_time_format((int64_t)(ns / 1000000000u), text));
}

void event_entry_body(const struct event_entry *e, const char *component, const char *host, struct buf *out)
{
        CLEANUP(buf_fini) struct buf name = {};

        if (e->exists) {
                buf_addf(out, "{\"count\":%u", e->count);
                add_time(out, ",\"lastTimestamp\":", e->last_ns);
                buf_addc(out, '}');
                return;
        }
        event_entry_name(e, &name);
        add_text(out, "{\"apiVersion\":\"v1\",\"kind\":\"Event\",\"metadata\":{\"name\":", buf_str(&name));
        add_text(out, ",\"namespace\":", event_entry_ns(e));
        add_text(out, "},\"involvedObject\":{\"kind\":", get_field(e, FIELD_KIND));
        if (get_field(e, FIELD_NS)[0] != '\0')
                add_text(out, ",\"namespace\":", get_field(e, FIELD_NS));
        add_text(out, ",\"name\":", get_field(e, FIELD_NAME));
        if (get_field(e, FIELD_UID)[0] != '\0')
                add_text(out, ",\"uid\":", get_field(e, FIELD_UID));
        add_text(out, ",\"apiVersion\":", get_field(e, FIELD_API_VERSION));
        add_text(out, "},\"reason\":", get_field(e, FIELD_REASON));
        add_text(out, ",\"message\":", get_field(e, FIELD_MESSAGE));
        add_text(out, ",\"source\":{\"component\":", component);
        if (host[0] != '\0')
                add_text(out, ",\"host\":", host);
        add_time(out, "},\"firstTimestamp\":", e->first_ns);
        add_time(out, ",\"lastTimestamp\":", e->last_ns);
        buf_addf(out, ",\"count\":%u", e->count);
        add_text(out, ",\"type\":", e->type == EVENT_WARNING ? "Warning" : "Normal");
        add_text(out, ",\"reportingComponent\":", component);
        add_text(out, ",\"reportingInstance\":", host);
        buf_addc(out, '}');
}
