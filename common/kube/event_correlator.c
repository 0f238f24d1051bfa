/* SPDX-License-Identifier: Apache-2.0 */
/* Implements event_correlator.h. Every entry is in the tree `all` and in at most one list:
 * - new_entries: waiting for the first write, in the order recorded
 * - delayed: repeats and retries, sorted by due time
 * - cached: nothing to write, oldest first for eviction
 *
 * An entry whose write is in flight is in no list. Thousands of entries can be cached, so cached entries keep
 * only a hash of their strings; a caller that records a repeat supplies the strings again.
 *
 * Pure: no I/O, clock or logging. */
#include "common/kube/event_correlator.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/fnv.h"
#include "common/base/json.h"
#include "common/base/tree.h"

#define FORGET_MS     (10 * 60 * 1000u)
#define REPEAT_MS     (60 * 1000u)
#define TOGETHER_MS   1000 /* Repeats within this time after a write are merged into one write. */
#define WINDOW_MS     (5 * 60 * 1000u)
#define WINDOW_EVENTS 25
#define BURST         100 /* Size of the token bucket, and also the sustained number of writes per second. */
#define TOKEN_MS      (1000 / BURST)
#define RETRY_BASE_MS 1000
#define RETRY_CAP_MS  32000
/* Upper limit on Retry-After, so that a server cannot suppress events for longer. */
#define RETRY_AFTER_S  300
#define NAME_MAX_BYTES 253 /* Maximum length of a Kubernetes object name (RFC 1123 subdomain). */

enum where { KEPT, FRESH, LATER, BUSY };

/* A tree node keyed by the hash of some strings. Equal hashes are assumed to mean equal strings. */
struct digest {
        struct tree_node node;
        uint64_t value;
};

/* Counts the new events of one object in a five-minute window. The window is fixed, not sliding. */
struct window {
        struct digest object;
        STAILQ_ENTRY(window) link; /* The list is ordered by start_ms. */
        uint64_t start_ms;
        unsigned n;
};

enum text { KIND, NS, NAME, UID, API_VERSION, REASON, MESSAGE };

struct event_entry {
        struct digest what;
        /* NUL-terminated strings, concatenated in the order of enum event_field; NULL in state
         * ENTRY_CACHED. */
        char *texts;
        TAILQ_ENTRY(event_entry) link;
        uint64_t said_ms, written_ms, due_ms;
        /* Leaky bucket that meters repeats: the time at which the bucket is empty again. Each write adds
         * REPEAT_MS. */
        uint64_t paid_ms;
        uint64_t first_ns, last_ns;
        unsigned count, count_written;
        uint8_t where; /* An enum event_entry_state. */
        uint8_t type; /* An enum event_type. */
        uint8_t tries;
        bool exists; /* The Event exists on the server. */
};

TAILQ_HEAD(entry_list, event_entry);
STAILQ_HEAD(window_list, window);

struct event_book {
        struct tree all, windows;
        struct entry_list kept, fresh, later;
        unsigned n_kept;
        size_t n_waiting; /* Number of entries in new_entries and delayed. */
        struct window_list windows_by_start;
        uint64_t tokens_ms; /* Token bucket level, expressed as time. One write costs TOKEN_MS. */
        uint64_t filled_ms; /* Time at which tokens_ms was last updated. */
        /* Timestamp in the most recent Event name. Kept strictly increasing so that names are unique. */
        uint64_t last_ns;
};

int event_book_new(struct event_book **ret)
{
        struct event_book *b = calloc(1, sizeof(*b));

        if (!b)
                return -ENOMEM;
        TAILQ_INIT(&b->kept);
        TAILQ_INIT(&b->fresh);
        TAILQ_INIT(&b->later);
        STAILQ_INIT(&b->windows_by_start);
        b->tokens_ms = BURST * TOKEN_MS;
        *ret = b;
        return 0;
}

static int value_cmp(const void *value, struct tree_node *n)
{
        uint64_t a = *(const uint64_t *)value, b = container_of(n, struct digest, node)->value;

        return (a > b) - (a < b);
}

static int digest_cmp(struct tree_node *a, struct tree_node *b)
{
        return value_cmp(&container_of(a, struct digest, node)->value, b);
}

static void oldest_window_forget(struct event_book *b)
{
        struct window *w = STAILQ_FIRST(&b->windows_by_start);

        STAILQ_REMOVE_HEAD(&b->windows_by_start, link);
        tree_remove(&b->windows, &w->object.node);
        free(w);
}

static void leave_list(struct event_book *b, struct event_entry *e)
{
        if (e->where == FRESH)
                TAILQ_REMOVE(&b->fresh, e, link);
        if (e->where == LATER)
                TAILQ_REMOVE(&b->later, e, link);
        if (e->where == KEPT) {
                TAILQ_REMOVE(&b->kept, e, link);
                b->n_kept--;
        }
        b->n_waiting -= e->where == FRESH || e->where == LATER;
        e->where = BUSY;
}

static void entry_forget(struct event_book *b, struct event_entry *e)
{
        leave_list(b, e);
        tree_remove(&b->all, &e->what.node);
        free(e->texts);
        free(e);
}

static void keep(struct event_book *b, struct event_entry *e)
{
        e->where = KEPT;
        free(e->texts);
        e->texts = NULL;
        TAILQ_INSERT_TAIL(&b->kept, e, link);
        if (++b->n_kept > EVENT_BOOK_KEPT)
                entry_forget(b, TAILQ_FIRST(&b->kept));
}

struct event_book *event_book_free(struct event_book *b)
{
        if (!b)
                return NULL;
        while (b->all.root)
                entry_forget(b, container_of(b->all.root, struct event_entry, what.node));
        while (!STAILQ_EMPTY(&b->windows_by_start))
                oldest_window_forget(b);
        free(b);
        return NULL;
}

/* ---- limits ---- */

static void fill_tokens(struct event_book *b, uint64_t now_ms)
{
        uint64_t passed = now_ms > b->filled_ms ? now_ms - b->filled_ms : 0;

        b->tokens_ms =
                MIN(b->tokens_ms + MIN(passed, (uint64_t)BURST * TOKEN_MS), (uint64_t)BURST * TOKEN_MS);
        b->filled_ms = MAX(now_ms, b->filled_ms);
}

/* Counts one new event against the limit of the object that @key identifies. Returns 0, ERR_FULL if the limit
 * is reached, or -ENOMEM. */
static int window_take(struct event_book *b, uint64_t now_ms, const char *key, size_t len)
{
        uint64_t object = fnv_bytes(FNV_BASIS, key, len);
        struct tree_node *node;
        struct window *w;

        while ((w = STAILQ_FIRST(&b->windows_by_start)) &&
                (now_ms - w->start_ms >= WINDOW_MS || b->windows.n > EVENT_BOOK_OBJECTS))
                oldest_window_forget(b);
        node = tree_find(&b->windows, &object, value_cmp);
        if (node) {
                w = container_of(node, struct window, object.node);
                return w->n < WINDOW_EVENTS ? (int)(w->n++, 0) : ERR_FULL;
        }
        w = calloc(1, sizeof(*w));
        if (!w)
                return -ENOMEM;
        w->object.value = object;
        w->start_ms = now_ms;
        w->n = 1;
        /* Cannot fail: the lookup above found nothing. */
        (void)tree_insert(&b->windows, &w->object.node, digest_cmp);
        STAILQ_INSERT_TAIL(&b->windows_by_start, w, link);
        return 0;
}

/* Evicts cached entries that have expired or whose space is needed. Returns ERR_FULL if too many entries are
 * pending. */
static int make_room(struct event_book *b, uint64_t now_ms)
{
        struct event_entry *e;

        while ((e = TAILQ_FIRST(&b->kept)) &&
                (now_ms - e->said_ms >= FORGET_MS || b->all.n >= EVENT_BOOK_MAX))
                entry_forget(b, e);
        return b->all.n < EVENT_BOOK_MAX ? 0 : ERR_FULL;
}

/* ---- recording ---- */

static void put_later(struct event_book *b, struct event_entry *e, uint64_t due_ms)
{
        struct event_entry *at = TAILQ_LAST(&b->later, entry_list);

        while (at && at->due_ms > due_ms)
                at = TAILQ_PREV(at, entry_list, link);
        e->due_ms = due_ms;
        e->where = LATER;
        b->n_waiting++;
        if (at)
                TAILQ_INSERT_AFTER(&b->later, at, e, link);
        else
                TAILQ_INSERT_HEAD(&b->later, e, link);
}

/* Builds the deduplication key: all strings of the event, followed by the type. The first *ret_object_len
 * bytes identify the object. */
static void add_texts(struct buf *key, const struct event_text *t, size_t *ret_object_len)
{
        const struct event_object *on = t->on;
        const char *const object[] = { on->kind, on->ns, on->name, on->uid, on->api_version };

        for (size_t i = 0; i < ARRAY_LEN(object); i++)
                buf_add(key, object[i] ? object[i] : "", object[i] ? strlen(object[i]) + 1 : 1);
        *ret_object_len = key->len;
        buf_add(key, t->reason, strlen(t->reason) + 1);
        buf_add(key, t->message, strnlen(t->message, EVENT_TEXT_MAX));
        buf_addc(key, '\0');
        buf_addc(key, (char)t->type);
}

static int take_texts(struct event_entry *e, const struct buf *key)
{
        e->texts = malloc(key->len);
        if (!e->texts)
                return -ENOMEM;
        memcpy(e->texts, key->p, key->len);
        return 0;
}

static const char *text_of(const struct event_entry *e, enum text which)
{
        const char *at = e->texts;

        for (unsigned i = 0; i < which; i++)
                at += strlen(at) + 1;
        return at;
}

static void put_repeat(struct event_book *b, struct event_entry *e)
{
        uint64_t spare = EVENT_REPEATS * (uint64_t)REPEAT_MS;

        put_later(b, e, MAX(e->written_ms + TOGETHER_MS, e->paid_ms - MIN(spare, e->paid_ms)));
}

static void pay(struct event_entry *e, uint64_t now_ms, uint64_t writes)
{
        e->written_ms = now_ms;
        e->paid_ms = MAX(e->paid_ms, now_ms) + writes * REPEAT_MS;
}

static int count_again(
        struct event_book *b, struct event_entry *e, uint64_t now_ms, uint64_t wall_ns, const struct buf *key)
{
        if (e->where == KEPT && take_texts(e, key) < 0)
                return -ENOMEM;
        e->count += e->count < UINT32_MAX;
        e->said_ms = now_ms;
        e->last_ns = MAX(wall_ns, e->last_ns);
        if (e->where == KEPT) {
                leave_list(b, e);
                put_repeat(b, e);
        }
        return 0;
}

static int say_new(struct event_book *b, uint64_t now_ms, uint64_t wall_ns, const struct event_text *t,
        const struct buf *key, uint64_t digest)
{
        struct event_entry *e = calloc(1, sizeof(*e));

        if (!e || take_texts(e, key) < 0) {
                free(e);
                return -ENOMEM;
        }
        e->what.value = digest;
        /* Cannot fail: the caller has checked that the key is new. */
        (void)tree_insert(&b->all, &e->what.node, digest_cmp);
        b->last_ns = MAX(wall_ns, b->last_ns + 1);
        e->first_ns = e->last_ns = b->last_ns;
        e->type = (uint8_t)t->type;
        e->count = 1;
        e->said_ms = now_ms;
        e->where = FRESH;
        b->n_waiting++;
        TAILQ_INSERT_TAIL(&b->fresh, e, link);
        return 0;
}

int event_book_say(struct event_book *b, uint64_t now_ms, uint64_t wall_ns, const struct event_text *t)
{
        CLEANUP(buf_fini) struct buf key = BUF_INIT;
        struct event_entry *e;
        struct tree_node *node;
        size_t object_len = 0;
        uint64_t digest;
        int r;

        add_texts(&key, t, &object_len);
        if (!buf_ok(&key))
                return -ENOMEM;
        digest = fnv_bytes(FNV_BASIS, key.p, key.len);
        node = tree_find(&b->all, &digest, value_cmp);
        e = node ? container_of(node, struct event_entry, what.node) : NULL;
        if (e && (e->where != KEPT || now_ms - e->said_ms < FORGET_MS))
                return count_again(b, e, now_ms, wall_ns, &key);
        if (e)
                entry_forget(b, e); /* The entry has expired, so start a new Event with its own count. */
        r = make_room(b, now_ms);
        if (r == 0)
                r = window_take(b, now_ms, key.p, object_len);
        return r == 0 ? say_new(b, now_ms, wall_ns, t, &key, digest) : r;
}

/* ---- scheduling writes ---- */

uint64_t event_book_deadline(struct event_book *b, uint64_t now_ms)
{
        const struct event_entry *later = TAILQ_FIRST(&b->later);
        uint64_t due = UINT64_MAX, token;

        fill_tokens(b, now_ms);
        token = b->tokens_ms >= TOKEN_MS ? now_ms : now_ms + TOKEN_MS - b->tokens_ms;
        if (!TAILQ_EMPTY(&b->fresh))
                due = now_ms;
        else if (later)
                due = later->due_ms;
        return due == UINT64_MAX ? due : MAX(due, token);
}

struct event_entry *event_book_next(struct event_book *b, uint64_t now_ms)
{
        struct event_entry *e = TAILQ_FIRST(&b->fresh);

        if (!e)
                e = TAILQ_FIRST(&b->later);
        if (!e || event_book_deadline(b, now_ms) > now_ms)
                return NULL;
        leave_list(b, e);
        b->tokens_ms -= TOKEN_MS;
        e->count_written = e->count;
        return e;
}

static bool retry(struct event_book *b, struct event_entry *e, uint64_t now_ms, unsigned retry_after_s)
{
        uint64_t pause = RETRY_BASE_MS;

        if (++e->tries >= EVENT_TRIES_MAX)
                return false;
        for (unsigned i = 1; i < e->tries && pause < RETRY_CAP_MS; i++)
                pause *= 2;
        put_later(b, e, now_ms + MAX(pause, (uint64_t)MIN(retry_after_s, (unsigned)RETRY_AFTER_S) * 1000));
        return true;
}

bool event_book_done(struct event_book *b, struct event_entry *e, uint64_t now_ms, enum event_outcome outcome,
        unsigned retry_after_s)
{
        switch (outcome) {
        case EVENT_WRITTEN:
                e->exists = true;
                e->tries = 0;
                pay(e, now_ms, 1);
                /* The event was recorded again while the write was in flight. */
                if (e->count > e->count_written)
                        put_repeat(b, e);
                else
                        keep(b, e);
                return true;
        case EVENT_GONE:
                e->exists = false;
                if (retry(b, e, now_ms, 0))
                        return true;
                break;
        case EVENT_RETRY:
                if (retry(b, e, now_ms, retry_after_s))
                        return true;
                break;
        case EVENT_REFUSED: break;
        }
        /* Abandon the write. If the event is recorded again, the next attempt is a minute from now at the
         * earliest. */
        e->tries = 0;
        e->paid_ms = 0;
        pay(e, now_ms, 1 + EVENT_REPEATS);
        keep(b, e);
        return false;
}

size_t event_book_count(const struct event_book *b)
{
        return b->all.n;
}

size_t event_book_waiting(const struct event_book *b)
{
        return b->n_waiting;
}

void event_book_hurry(struct event_book *b, uint64_t now_ms)
{
        struct event_entry *e;

        TAILQ_FOREACH(e, &b->later, link)
        e->due_ms = MIN(e->due_ms, now_ms);
}

/* ---- building the Event object ---- */

bool event_entry_exists(const struct event_entry *e)
{
        return e->exists;
}

const char *event_entry_ns(const struct event_entry *e)
{
        const char *ns = text_of(e, NS);

        return ns[0] != '\0' ? ns : "default";
}

void event_entry_name(const struct event_entry *e, struct buf *out)
{
        const char *name = text_of(e, NAME);
        char stamp[24];
        size_t len;

        (void)snprintf(stamp, sizeof(stamp), ".%" PRIx64, e->first_ns);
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
        CLEANUP(buf_fini) struct buf name = BUF_INIT;

        if (e->exists) {
                buf_addf(out, "{\"count\":%u", e->count);
                add_time(out, ",\"lastTimestamp\":", e->last_ns);
                buf_addc(out, '}');
                return;
        }
        event_entry_name(e, &name);
        out->failed |= !buf_ok(&name);
        add_text(out, "{\"apiVersion\":\"v1\",\"kind\":\"Event\",\"metadata\":{\"name\":", buf_str(&name));
        add_text(out, ",\"namespace\":", event_entry_ns(e));
        add_text(out, "},\"involvedObject\":{\"kind\":", text_of(e, KIND));
        if (text_of(e, NS)[0] != '\0')
                add_text(out, ",\"namespace\":", text_of(e, NS));
        add_text(out, ",\"name\":", text_of(e, NAME));
        if (text_of(e, UID)[0] != '\0')
                add_text(out, ",\"uid\":", text_of(e, UID));
        add_text(out, ",\"apiVersion\":", text_of(e, API_VERSION));
        add_text(out, "},\"reason\":", text_of(e, REASON));
        add_text(out, ",\"message\":", text_of(e, MESSAGE));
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
