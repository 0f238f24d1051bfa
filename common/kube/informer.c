/* SPDX-License-Identifier: Apache-2.0 */
/* Implements informer.h as two phases, with one request at a time.
 *
 * Listing: each object is put into the cache as it is read. When the list is complete, cached objects that
 * were not in the list are deleted. Watching: the watch starts at the last known resourceVersion. Watches end
 * often (timeout, server restart, broken connection) and then resume from that resourceVersion.
 *
 * The informer relists in these cases, keeping the cache and reporting only the differences:
 * - The server responds with 410, as a status or an ERROR event, because the requested history has been
 *   compacted.
 * - The server rejects the resourceVersion itself.
 * - No watch has worked for minutes although the server responds. The role may lack the watch permission, and
 *   a list every few minutes is then the only option.
 *
 * After any other failure, the same request (same page, same resourceVersion) is retried after a backoff.
 *
 * A list must never go back in time, whichever of several API servers responds, because an assigned IP would
 * then look free again. The first list therefore leaves resourceVersion unset, which makes it a consistent,
 * paginated read from etcd. resourceVersion=0 is not used, because it allows arbitrarily old data: a previous
 * controller may have assigned IPs a moment ago, and a speaker may just have lost some.
 *
 * All clients relist at the same time after an API server restart, so relists use
 * resourceVersionMatch=NotOlderThan with the last known resourceVersion. The server can serve that from its
 * watch cache, but only without pagination, and responds with 429 or 503 until the watch cache is filled. If
 * such a list fails for a reason specific to that kind of list, the next attempt is again a paginated read
 * from etcd. There are three such reasons: the resourceVersion is too new for this server (504, "Too large
 * resource version") or is rejected; the unpaginated response is too big for the server's time limit or for a
 * slow link; or a partial response has already delivered objects newer than the requested resourceVersion.
 *
 * A 410 between pages restarts the list without pagination, so that no continue token can expire again.
 *
 * An etcd restore does move the cluster back in time. The API server then accepts a watch from a
 * resourceVersion that it has not reached yet, and sends no events up to that version. Before a watch
 * resumes, a third phase therefore reads the current resourceVersion with a consistent list of one object.
 * Relists also reveal a restore, when the list or one of its objects is older than the cache allows. */
#include "common/kube/informer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/api/field_mask.h"
#include "common/base/alloc.h"
#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/base/fnv.h"
#include "common/kube/denied.h"
#include "common/kube/peek.h"
#include "common/kube/store.h"
#include "common/kube/stream.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

constexpr int DEFAULT_PAGE_SIZE = 500;
constexpr int PAGES_MAX = 20000; /* Stops a list that the server never ends. */
constexpr size_t OBJECT_MAX = 2 << 20;
constexpr unsigned CONTINUE_MAX = 16 * 1024;
constexpr int BACKOFF_BASE_MS = 100;
constexpr int BACKOFF_CAP_MS = 4000;
constexpr int WATCH_MIN_S = 300; /* A watch is renewed after 5 to 10 minutes, as in client-go. */
constexpr int WATCH_JITTER_S = 300;
/* If the server has not ended a watch this long after timeoutSeconds, the informer ends the watch. */
constexpr int WATCH_GRACE_S = 30;
constexpr int STALL_TIMEOUT_MS = 15000;
constexpr int CHECK_TIMEOUT_S = 10;
/* API servers that send bookmarks do so once a minute (defaultBookmarkFrequency). */
constexpr int IDLE_TIMEOUT_MS = 90000;
/* A watch that lasted this long counts as successful and resets the backoff. */
constexpr int HEALTHY_WATCH_MS = 1000;
constexpr int RELIST_MS = 5 * 60 * 1000; /* Relist interval while watches keep failing. */
/* Number of reported bad objects that are remembered, to avoid duplicate reports. */
constexpr int BAD_OBJECTS_MAX = 256;

enum informer_phase { LISTING, CHECKING, WATCHING };

struct informer_metrics {
        struct series *lists, *watches, *errors, *bad_objects, *objects, *last_contact;
};

enum informer_severity { SEVERITY_OTHER, SEVERITY_MAYBE_DENIED, SEVERITY_REFUSED };

struct informer {
        LIST_ENTRY(informer) link; /* Entry in all_informers. */
        struct kube *k;
        struct informer_conf conf;
        /* Built from conf, whose strings must not be used later. @query may be nullptr. */
        char *path, *query;
        struct store *store;
        enum informer_phase phase;
        struct kube_request *request; /* The request in flight, or nullptr. */
        struct stream *stream; /* Parser for the response to that request. */
        /* While a request is in flight, the watchdog, which cancels a request that has stalled or a watch
         * that is due to end. Otherwise, times the delay before the next request. */
        uv_timer_t timer;
        uint64_t watch_deadline_ms; /* Time at which the informer ends the current watch. */
        /* How long the watch may be silent. Doubles after each watch that stayed silent. */
        uint64_t idle_timeout_ms;
        /* Random addition to idle_timeout_ms, because many clients start at the same time. */
        uint64_t idle_jitter_ms;
        bool is_partial; /* The data received so far ends in the middle of a list or a watch event. */
        /* Non-zero if the watchdog cancelled the request: -ETIMEDOUT for a stall, or 1 for a normal end of
         * the watch. */
        int watchdog_result;
        struct kube_waiter waiter; /* Ends the backoff when the server is reachable again. */
        struct rng rng;
        struct backoff backoff;

        /* resourceVersion of the cache. The watch resumes here, and no list may be older. "" forces a
         * consistent read from etcd. */
        char rv[128];
        /* The last value of @rv as a number, kept when @rv is cleared; 0 if unknown. */
        uint64_t revision;
        bool listed; /* The list is complete, so the next request is a watch or its check. */
        bool needs_check; /* The server's resourceVersion must be checked before the next watch. */
        /* etcd was restored after the last complete list, so the cached resourceVersions mean nothing. */
        bool is_restored;
        bool is_aborted; /* The request in flight was cancelled because etcd was restored. */
        char list_rv[128]; /* resourceVersion of the first page of the current list. */
        char *continue_token; /* Token for the next page; nullptr for the first page. */
        unsigned pages;
        bool unpaged; /* List without pagination; set after a 410 between pages. */
        /* The current list contains an unreadable object with an unknown name, so no cached object can be
         * assumed deleted. */
        bool has_unnamed_object;

        uint64_t last_in_sync_ms; /* Last time at which the cache was known to be up to date. */
        bool is_polling; /* Watches are failing, and periodic lists take their place. */
        uint64_t watch_started_ms; /* Time at which the server accepted the current watch; 0 until then. */
        bool watch_had_changes; /* The current watch has delivered at least one change. */
        int watch_error; /* Error code from an ERROR event of the current watch, or 0. */
        char watch_error_message[256];

        uint64_t reported_bad[BAD_OBJECTS_MAX];
        unsigned n_reported_bad;
        struct informer_stats stats;
        struct informer_metrics metrics;
        /* Denial history for list and watch; see conf.debounce_denials. */
        struct permission_state permission;
        bool synced, notified_failing;
        enum informer_severity notified_severity; /* Of the last call of on_state(). */
        int notified_code; /* The last code passed to on_state() or on_new_cause(). */
        struct closer closer;
};

/* All informers of this thread. A restore that one of them detects affects every informer of its client. */
static thread_local LIST_HEAD(, informer) all_informers;

static void start_request(struct informer *inf);
static void on_timer(uv_timer_t *t);
static int on_data(void *ctx, const char *bytes, size_t len);
static void on_done(void *ctx, const struct kube_response *res);

/* ---- notifying the informer's owner (any callback may close the informer) ---- */

static void notify_new_cause(struct informer *inf, int code, const char *message)
{
        const bool needs_action = code == ERR_UNAUTHENTICATED || code == ERR_REJECTED || code == -EPROTO;
        const bool is_news = needs_action && code != inf->notified_code;

        if (!is_news)
                return;
        inf->notified_code = code;
        if (inf->conf.on_new_cause)
                inf->conf.on_new_cause(inf->conf.ctx, code, message);
}

static enum informer_severity severity_of(int code)
{
        switch (code) {
        case ERR_DENIED:
        case ERR_MISSING: return SEVERITY_REFUSED;
        case -EAGAIN: return SEVERITY_MAYBE_DENIED;
        default: return SEVERITY_OTHER;
        }
}

/* An owner that waits for the first list must learn that none will come. After the first list, only a confirmed
 * refusal is news, because a server that has just started denies requests temporarily. */
static bool is_escalation(const struct informer *inf, enum informer_severity severity)
{
        if (severity <= inf->notified_severity)
                return false;
        if (!inf->synced)
                return true;
        return severity == SEVERITY_REFUSED && inf->conf.debounce_denials;
}

static void notify_state(struct informer *inf, bool ok, int code, const char *message)
{
        const bool was_refused = informer_is_refused(inf);
        const bool is_news = inf->notified_failing == ok || is_escalation(inf, severity_of(code));

        inf->stats.ok = ok;
        if (!is_news) {
                notify_new_cause(inf, code, message);
                return;
        }
        inf->notified_code = code;
        inf->notified_failing = !ok;
        inf->notified_severity = severity_of(code);
        if (inf->conf.on_state)
                inf->conf.on_state(inf->conf.ctx, ok, code, message);
        if (informer_is_refused(inf) == was_refused)
                return;
        if (inf->conf.on_refusal)
                inf->conf.on_refusal(inf->conf.ctx, code, message);
}

static void notify_change(struct informer *inf, struct object *old, const struct object *now)
{
        inf->stats.events++;
        series_set(inf->metrics.objects, (double)store_count(inf->store));
        if (inf->conf.on_change)
                inf->conf.on_change(inf->conf.ctx, old, now);
        (void)object_free(old);
}

/* Handles an object that is too big or cannot be decoded. The previous version stays cached, and a list in
 * progress must not treat the object as deleted. */
static void report_bad_object(
        struct informer *inf, const char *ns, const char *name, const char *rv, const char *message)
{
        uint64_t h = fnv_text(fnv_text(fnv_text(FNV_BASIS, ns), name), rv);

        if (name[0] == '\0')
                inf->has_unnamed_object = true;
        else
                /* If the object is not cached, there is nothing to preserve. */
                (void)store_mark_seen(inf->store, ns, name);
        for (unsigned i = 0; i < MIN(inf->n_reported_bad, (unsigned)BAD_OBJECTS_MAX); i++)
                if (inf->reported_bad[i] == h)
                        return;
        inf->reported_bad[inf->n_reported_bad++ % BAD_OBJECTS_MAX] = h;
        inf->stats.bad_objects++;
        series_add(inf->metrics.bad_objects, 1);
        if (inf->conf.on_bad_object)
                inf->conf.on_bad_object(inf->conf.ctx, ns, name, message);
}

/* ---- detecting an etcd restore ---- */

uint64_t informer_revision(const char *rv)
{
        size_t n = strspn(rv, "0123456789");

        return rv[n] == '\0' && n < 20 ? strtoull(rv, nullptr, 10) : 0;
}

/* Reports a restore and returns true if the server's resourceVersion @rv is lower than @at_least. */
static bool detect_restore(struct informer *inf, const char *rv, uint64_t at_least)
{
        uint64_t revision = informer_revision(rv);

        if (inf->is_restored || revision == 0 || revision >= at_least)
                return false;
        informer_report_restore(inf->k, inf->conf.type->plural, at_least, revision);
        return true;
}

/* Returns the lowest revision that a listed object can have without a restore. @known is the cached version
 * or nullptr. An object that is not cached must be newer than the cache, unless it was unreadable before. */
static uint64_t min_listed_revision(const struct informer *inf, const struct object *known)
{
        if (known)
                return informer_revision(known->resource_version);
        return inf->revision > 0 && inf->n_reported_bad == 0 ? inf->revision + 1 : 0;
}

/* ---- applying objects and events ---- */

static int upsert(struct informer *inf, const cJSON *json)
{
        const char *ns = json_str_at(json, "metadata.namespace", "");
        const char *name = json_str_at(json, "metadata.name", "");
        const char *rv = json_str_at(json, "metadata.resourceVersion", "");
        const struct object *known = store_get(inf->store, ns, name);
        struct object *o = nullptr;
        int r;

        if (inf->phase == LISTING && detect_restore(inf, rv, min_listed_revision(inf, known)))
                return -ECANCELED;
        if (known && !inf->is_restored && rv[0] != '\0' && strcmp(known->resource_version, rv) == 0) {
                (void)store_mark_seen(inf->store, ns, name);
                return 0;
        }
        r = inf->conf.decode(&o, json);
        if (r < 0) {
                report_bad_object(inf, ns, name, rv, err_name(r));
                return 0;
        }
        o->is_large = stream_is_pruned(inf->stream);
        notify_change(inf, store_put(inf->store, o), o);
        return 0;
}

static void remove_object(struct informer *inf, const char *ns, const char *name)
{
        struct object *old = store_remove(inf->store, ns, name);

        if (old)
                notify_change(inf, old, nullptr);
}

/* Returns the result for on_data: @r, or -ECANCELED if the owner closed the informer from a callback. */
static int cancel_if_closing(const struct informer *inf, int r)
{
        return inf->closer.closing ? -ECANCELED : r;
}

static int on_list_item(void *ctx, const char *bytes, size_t len, bool truncated)
{
        struct informer *inf = ctx;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        int r = truncated ? ERR_TOO_BIG : json_parse(&json, bytes, len);

        if (r < 0) {
                struct peek p;

                peek_names(&p, bytes, len);
                report_bad_object(inf, p.ns, p.name, p.rv, err_name(r));
                return cancel_if_closing(inf, 0);
        }
        return cancel_if_closing(inf, upsert(inf, json));
}

static void save_rv(struct informer *inf, const char *rv)
{
        if (rv[0] == '\0' || strlen(rv) >= sizeof(inf->rv))
                return;
        (void)snprintf(inf->rv, sizeof(inf->rv), "%s", rv);
        inf->revision = informer_revision(rv);
}

/* Handles a watch event that is too big or is not valid JSON. The first bytes usually still identify the
 * object. */
static void on_unreadable_event(struct informer *inf, const char *bytes, size_t len, int error)
{
        struct peek p;

        peek_names(&p, bytes, len);
        save_rv(inf, p.rv);
        inf->watch_had_changes = true;
        if (strcmp(p.type, "DELETED") == 0 && p.name[0] != '\0')
                remove_object(inf, p.ns, p.name);
        else
                report_bad_object(inf, p.ns, p.name, p.rv, err_name(error));
}

/* Handles an ERROR event, whose object is a Status. The usual code is 410, meaning that the resourceVersion
 * is too old. */
static int on_error_event(struct informer *inf, const cJSON *status)
{
        int64_t code = 0;

        (void)json_int(status, "code", &code); /* If the field is absent, code stays 0, an unknown error. */
        (void)snprintf(inf->watch_error_message, sizeof(inf->watch_error_message), "%s",
                json_str_at(status, "message", "the server ended the watch with an error"));
        if (code == 410 || strcmp(json_str_at(status, "reason", ""), "Expired") == 0)
                inf->watch_error = ERR_GONE;
        else
                inf->watch_error = code == 429 || code >= 500 ? ERR_BUSY : ERR_REJECTED;
        return inf->watch_error;
}

static int on_event(struct informer *inf, const cJSON *event)
{
        const char *type = json_str_at(event, "type", "");
        const cJSON *obj = nullptr;
        int r = 0;

        if (json_obj(event, "object", &obj) < 0)
                return 0; /* Ignore an event without an object; later events may be valid. */
        if (strcmp(type, "ERROR") == 0)
                return on_error_event(inf, obj);
        if (strcmp(type, "ADDED") == 0 || strcmp(type, "MODIFIED") == 0)
                r = upsert(inf, obj);
        else if (strcmp(type, "DELETED") == 0)
                remove_object(inf, json_str_at(obj, "metadata.namespace", ""),
                        json_str_at(obj, "metadata.name", ""));
        else if (strcmp(type, "BOOKMARK") != 0)
                return 0;
        if (r < 0)
                return r;
        inf->idle_timeout_ms = inf->conf.idle_timeout_ms;
        inf->last_in_sync_ms = uv_now(kube_loop(inf->k));
        inf->watch_had_changes |= strcmp(type, "BOOKMARK") != 0;
        save_rv(inf, json_str_at(obj, "metadata.resourceVersion", ""));
        return 0;
}

static int on_watch_item(void *ctx, const char *bytes, size_t len, bool truncated)
{
        struct informer *inf = ctx;
        CLEANUP(json_deletep) cJSON *json = nullptr;
        int r = truncated ? ERR_TOO_BIG : json_parse(&json, bytes, len);
        bool is_passed_on;

        if (r < 0) {
                on_unreadable_event(inf, bytes, len, r);
                return cancel_if_closing(inf, 0);
        }
        r = on_event(inf, json);
        is_passed_on =
                r == 0 && inf->conf.on_raw_event && !inf->closer.closing && !stream_is_pruned(inf->stream);
        if (is_passed_on)
                inf->conf.on_raw_event(inf->conf.ctx, inf->rv, bytes, len);
        return cancel_if_closing(inf, r);
}

static int skip_item(void *, const char *, size_t, bool)
{
        return 0;
}

/* ---- sending requests ---- */

static void list_url(const struct informer *inf, struct buf *url)
{
        buf_addf(url, "%s?", inf->path);
        if (inf->rv[0] != '\0' && !inf->continue_token) {
                buf_adds(url, "resourceVersionMatch=NotOlderThan&resourceVersion=");
                buf_add_url(url, inf->rv);
        } else if (!inf->unpaged) {
                buf_addf(url, "limit=%u", inf->conf.page_size);
        }
        if (inf->continue_token) {
                buf_adds(url, "&continue=");
                buf_add_url(url, inf->continue_token);
        }
        if (inf->query)
                buf_addf(url, "&%s", inf->query);
}

/* Keeps the query, because an RBAC rule with resourceNames allows only lists that select the name. */
static void check_url(const struct informer *inf, struct buf *url)
{
        buf_addf(url, "%s?limit=1&timeoutSeconds=%d", inf->path, CHECK_TIMEOUT_S);
        if (inf->query)
                buf_addf(url, "&%s", inf->query);
}

static void watch_url(struct informer *inf, struct buf *url)
{
        unsigned for_s = WATCH_MIN_S + (unsigned)rng_below(&inf->rng, WATCH_JITTER_S);

        inf->idle_jitter_ms = rng_below(&inf->rng, inf->conf.idle_timeout_ms / 4 + 1);
        inf->watch_deadline_ms = uv_now(kube_loop(inf->k)) + (uint64_t)(for_s + WATCH_GRACE_S) * 1000;
        buf_addf(url, "%s?watch=1&allowWatchBookmarks=true&timeoutSeconds=%u&resourceVersion=", inf->path,
                for_s);
        buf_add_url(url, inf->rv);
        if (inf->query)
                buf_addf(url, "&%s", inf->query);
}

/* Starts a list at its first page. Objects seen only by an earlier attempt no longer count as seen, because
 * they may have been deleted since. */
static void begin_list(struct informer *inf)
{
        inf->pages = 0;
        inf->has_unnamed_object = false;
        store_begin_list(inf->store);
}

static enum informer_phase next_phase(const struct informer *inf)
{
        if (!inf->listed)
                return LISTING;
        return inf->needs_check ? CHECKING : WATCHING;
}

/* Builds the URL of the request for @phase, and creates the parser for its response. */
static void prepare_request(struct informer *inf, enum informer_phase phase, struct buf *url)
{
        inf->stream = stream_free(inf->stream);
        switch (phase) {
        case LISTING:
                inf->stream = stream_new(STREAM_LIST, inf->conf.max_object, on_list_item, inf);
                if (!inf->continue_token)
                        begin_list(inf);
                list_url(inf, url);
                break;
        case CHECKING:
                inf->stream = stream_new(STREAM_LIST, inf->conf.max_object, skip_item, inf);
                check_url(inf, url);
                break;
        case WATCHING:
                inf->stream = stream_new(STREAM_WATCH, inf->conf.max_object, on_watch_item, inf);
                watch_url(inf, url);
                break;
        }
        stream_set_mask(inf->stream, field_mask_of(inf->conf.type));
}

static int send_request(struct informer *inf)
{
        CLEANUP(buf_fini) struct buf url = {};
        enum informer_phase phase = next_phase(inf);
        bool watch = phase == WATCHING;
        struct kube_call call = { .method = "GET",
                .stream = true,
                .on_data = on_data,
                .on_done = on_done,
                .ctx = inf,
                .verb = watch ? "watch" : "list",
                .resource = inf->conf.type->plural };
        int r;

        assert(!inf->request && !inf->closer.closing);
        /* A watch without the list's resourceVersion would miss deletions. */
        assert(!watch || (inf->rv[0] != '\0' && !inf->continue_token));
        prepare_request(inf, phase, &url);
        call.path = buf_str(&url);
        r = kube_send(inf->k, &inf->request, &call);
        if (r < 0)
                return r;
        closer_ref(&inf->closer);
        inf->phase = phase;
        inf->watch_had_changes = inf->is_partial = inf->is_aborted = false;
        inf->watch_error = inf->watchdog_result = 0;
        inf->watch_started_ms = 0;
        return 0;
}

/* Returns the time at which the current request is aborted. The client detects dead connections and responses
 * that never begin. This watchdog covers a single stream that hangs while others still work. */
static uint64_t watchdog_deadline(const struct informer *inf)
{
        uint64_t last_ms = inf->stats.last_contact_ms;

        if (inf->is_partial)
                return last_ms + inf->conf.stall_timeout_ms;
        if (inf->phase != WATCHING || inf->watch_started_ms == 0)
                return UINT64_MAX;
        return MIN(inf->watch_deadline_ms, last_ms + inf->idle_timeout_ms + inf->idle_jitter_ms);
}

static void run_watchdog(struct informer *inf)
{
        uint64_t now = uv_now(kube_loop(inf->k)), due = watchdog_deadline(inf);

        assert(inf->request); /* Without a request, the timer holds the retry delay. */
        if (now < due) {
                if (due != UINT64_MAX)
                        /* Fails only if the timer is closing. */
                        (void)uv_timer_start(&inf->timer, on_timer, due - now, 0);
                return;
        }
        inf->watchdog_result = inf->is_partial ? -ETIMEDOUT : 1;
        if (!inf->is_partial && now < inf->watch_deadline_ms)
                inf->idle_timeout_ms =
                        MIN(2 * inf->idle_timeout_ms, (uint64_t)(WATCH_MIN_S + WATCH_JITTER_S) * 1000);
        kube_cancel(inf->request);
}

static void on_timer(uv_timer_t *t)
{
        struct informer *inf = t->data;

        if (inf->closer.closing)
                return;
        if (!inf->request)
                start_request(inf);
        else if (inf->watchdog_result == 0)
                run_watchdog(inf);
}

static void retry_in(struct informer *inf, uint64_t ms)
{
        (void)uv_timer_start(&inf->timer, on_timer, ms, 0); /* Fails only if the timer is closing. */
}

/* Makes the next request a list from the first page. The cache is kept. */
static void require_relist(struct informer *inf)
{
        free(TAKE(inf->continue_token));
        inf->listed = false;
}

static void retry_after_failure(struct informer *inf, int code, const char *message, unsigned retry_after_s)
{
        inf->stats.errors++;
        series_add(inf->metrics.errors, 1);
        retry_in(inf, backoff_next_after(&inf->backoff, &inf->rng, retry_after_s));
        /* Ends the backoff early when an outage is over. Has no effect while the server responds to other
         * requests. */
        kube_wait_reachable(inf->k, &inf->waiter);
        if (message[0] == '\0')
                message = err_name(code);
        if (inf->conf.debounce_denials)
                code = denied_classify(inf->k, &inf->permission, code);
        /* Must come last, because the callback may close the informer. */
        notify_state(inf, false, code, message);
}

/* Called when any request of this client gets a response after an outage. */
static void on_reachable(void *ctx)
{
        struct informer *inf = ctx;

        backoff_reset(&inf->backoff);
        if (!inf->request && !inf->closer.closing)
                retry_in(inf, 0);
}

static void start_request(struct informer *inf)
{
        int r = send_request(inf);

        kube_cancel_wait(inf->k, &inf->waiter);
        if (r == 0)
                run_watchdog(inf);
        /* -ECANCELED means that the client is closing, so the owner is about to close this informer too. */
        else if (r != -ECANCELED)
                retry_after_failure(inf, r, "", 0);
}

/* ---- list ---- */

static void list_complete(struct informer *inf)
{
        struct object *deleted;

        while (!inf->has_unnamed_object && !inf->closer.closing && (deleted = store_sweep(inf->store)))
                notify_change(inf, deleted, nullptr);
        if (inf->closer.closing)
                return;
        save_rv(inf, inf->list_rv);
        free(TAKE(inf->continue_token));
        inf->unpaged = inf->needs_check = inf->is_restored = false;
        inf->listed = true;
        inf->last_in_sync_ms = uv_now(kube_loop(inf->k));
        inf->stats.lists++;
        series_add(inf->metrics.lists, 1);
        series_set(inf->metrics.objects, (double)store_count(inf->store));
        if (!inf->synced) {
                inf->synced = true;
                if (inf->conf.on_synced)
                        inf->conf.on_synced(inf->conf.ctx);
        }
        if (!inf->closer.closing && !inf->is_polling)
                notify_state(inf, true, 0, "");
}

/* Reads the metadata of a finished page. Returns 1 if another page follows, 0 after the last page, or a
 * negative code (ERR_MALFORMED if the metadata is not valid list metadata). */
static int page_done(struct informer *inf)
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        size_t len = 0;
        const char *bytes = stream_metadata(inf->stream, &len), *rv, *continue_token;
        int r = bytes ? json_parse(&json, bytes, len) : ERR_MALFORMED;

        if (r < 0)
                return r;
        rv = json_str_at(json, "resourceVersion", "");
        continue_token = json_str_at(json, "continue", "");
        if (rv[0] == '\0' || strlen(rv) >= sizeof(inf->list_rv) || strlen(continue_token) > CONTINUE_MAX)
                return ERR_MALFORMED;
        if (++inf->pages > PAGES_MAX)
                return ERR_TOO_BIG;
        if (inf->pages == 1)
                (void)snprintf(inf->list_rv, sizeof(inf->list_rv), "%s", rv);
        free(TAKE(inf->continue_token));
        if (continue_token[0] == '\0')
                return 0;
        inf->continue_token = xstrdup(continue_token);
        return 1;
}

/* True if the next list must be a consistent read from etcd. Repeating the request would either fail in the
 * same way or go back in time, because objects already received may be newer than the requested
 * resourceVersion. */
static bool needs_consistent_list(const struct informer *inf, int code, const struct kube_response *res)
{
        return inf->is_partial || code == ERR_GONE || code == ERR_REJECTED || res->status == 504 ||
                (code == -ETIMEDOUT && kube_reachable(inf->k));
}

static void list_ended(struct informer *inf, int code, const struct kube_response *res)
{
        if (code == 0)
                code = page_done(inf);
        if (code >= 0 && detect_restore(inf, inf->list_rv, inf->revision))
                return;
        if (code == 0)
                list_complete(inf);
        if (inf->closer.closing)
                return;
        if (code >= 0) {
                start_request(inf); /* Request the next page, or start the watch. */
                return;
        }
        if (needs_consistent_list(inf, code, res))
                inf->rv[0] = '\0';
        if (code == ERR_GONE)
                inf->unpaged = inf->continue_token != nullptr;
        else if (inf->is_partial)
                inf->unpaged = false;
        if (code == ERR_GONE || code == ERR_REJECTED || code == ERR_TOO_BIG)
                require_relist(inf);
        retry_after_failure(inf, code, res->error, res->retry_after_s);
}

/* ---- watch ---- */

static void watch_ended(struct informer *inf, int code, const struct kube_response *res)
{
        uint64_t lasted = inf->watch_started_ms ? uv_now(kube_loop(inf->k)) - inf->watch_started_ms : 0;
        const char *message = res->error;

        /* A 4xx response comes from a running server, so no restore can have happened since the check. */
        inf->needs_check |= res->status / 100 != 4;
        if (inf->watch_had_changes || lasted >= HEALTHY_WATCH_MS)
                backoff_reset(&inf->backoff);
        if (inf->watch_error != 0) {
                code = inf->watch_error;
                message = inf->watch_error_message;
        }
        if (code == 0) {
                /* The watch ended normally. Back off if it was short, to avoid a busy loop with a server that
                 * ends every watch immediately. */
                retry_in(inf, lasted >= HEALTHY_WATCH_MS ? 0 : backoff_next(&inf->backoff, &inf->rng));
                return;
        }
        if (code == ERR_GONE) { /* A 410 is part of normal operation and is not reported as a failure. */
                require_relist(inf);
                retry_in(inf, backoff_next(&inf->backoff, &inf->rng));
                return;
        }
        /* Relist if the server may not know the resourceVersion or the resource, or if watches have failed
         * for RELIST_MS. If the watch still fails after that list, the watch itself is the problem, and the
         * informer then relists only every RELIST_MS. */
        if (((code == ERR_REJECTED || code == ERR_MISSING) && !inf->is_polling) ||
                (kube_reachable(inf->k) && uv_now(kube_loop(inf->k)) - inf->last_in_sync_ms >= RELIST_MS)) {
                require_relist(inf);
                inf->is_polling = true;
        }
        retry_after_failure(inf, code, message, res->retry_after_s);
}

/* The check is the first step of a watch, so a failed check counts as a failed watch. */
static void check_ended(struct informer *inf, int code, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *json = nullptr;
        size_t len = 0;
        const char *bytes = code == 0 ? stream_metadata(inf->stream, &len) : nullptr;

        if (code == 0)
                code = bytes ? json_parse(&json, bytes, len) : ERR_MALFORMED;
        if (code < 0) {
                watch_ended(inf, code, res);
        } else if (!detect_restore(inf, json_str_at(json, "resourceVersion", ""), inf->revision)) {
                inf->needs_check = false;
                start_request(inf);
        }
}

/* ---- client callbacks ---- */

static int on_data(void *ctx, const char *bytes, size_t len)
{
        struct informer *inf = ctx;
        bool was_partial = inf->is_partial;
        int r;

        if (inf->closer.closing || inf->is_aborted)
                return -ECANCELED;
        inf->stats.last_contact_ms = uv_now(kube_loop(inf->k));
        if (inf->metrics.last_contact)
                series_set(inf->metrics.last_contact, (double)time(nullptr));
        if (len == 0 && inf->phase == WATCHING) {
                inf->watch_started_ms = inf->stats.last_contact_ms;
                inf->is_polling = false;
                permission_note_granted(&inf->permission);
                inf->stats.watches++;
                series_add(inf->metrics.watches, 1);
                run_watchdog(inf);
                notify_state(inf, true, 0, "");
                return cancel_if_closing(inf, 0);
        }
        r = len > 0 ? stream_write(inf->stream, bytes, len) : 0;
        inf->is_partial = inf->phase != WATCHING || stream_end(inf->stream) != 0;
        if (r == 0 && inf->is_partial && !was_partial)
                run_watchdog(inf);
        return r;
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct informer *inf = ctx;
        int code = kube_response_code(res);

        inf->request = nullptr;
        (void)uv_timer_stop(&inf->timer); /* Stops the watchdog. Cannot fail. */
        if (inf->watchdog_result != 0 && code == -ECANCELED)
                code = MIN(inf->watchdog_result, 0);
        if (code == 0)
                code = stream_end(inf->stream);
        if (!inf->closer.closing && inf->is_aborted) {
                retry_in(inf, 0);
        } else if (!inf->closer.closing && code != -ECANCELED) {
                if (inf->phase == LISTING)
                        list_ended(inf, code, res);
                else if (inf->phase == CHECKING)
                        check_ended(inf, code, res);
                else
                        watch_ended(inf, code, res);
        }
        closer_unref(&inf->closer);
}

/* ---- public functions ---- */

static void init_metrics(struct informer *inf)
{
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_k8s_informer_lists_total", "Completed list requests.",
                        .labels = { "resource" }, .values = { inf->conf.type->plural },
                        .series = &inf->metrics.lists },
                { METRIC_COUNTER, "metallb_k8s_informer_watches_total", "Watches opened.",
                        .labels = { "resource" }, .values = { inf->conf.type->plural },
                        .series = &inf->metrics.watches },
                { METRIC_COUNTER, "metallb_k8s_informer_retries_total",
                        "Lists and watches that failed and were retried.", .labels = { "resource" },
                        .values = { inf->conf.type->plural }, .series = &inf->metrics.errors },
                { METRIC_COUNTER, "metallb_k8s_informer_bad_objects_total",
                        "Objects that could not be decoded.", .labels = { "resource" },
                        .values = { inf->conf.type->plural }, .series = &inf->metrics.bad_objects },
                { METRIC_GAUGE, "metallb_k8s_informer_objects", "Objects in the cache.",
                        .labels = { "resource" }, .values = { inf->conf.type->plural },
                        .series = &inf->metrics.objects },
                { METRIC_GAUGE, "metallb_k8s_informer_last_contact_seconds",
                        "Unix time at which data was last received from the API server.",
                        .labels = { "resource" }, .values = { inf->conf.type->plural },
                        .series = &inf->metrics.last_contact },
        };

        metrics_register(kube_metrics(inf->k), defs, ARRAY_LEN(defs));
}

static void conf_copy(struct informer *inf, const struct informer_conf *conf)
{
        CLEANUP(buf_fini) struct buf path = {}, query = {};

        kube_resource_path(&path, conf->type, conf->ns, nullptr, nullptr);
        buf_adds(&query, conf->query ? conf->query : "");
        buf_add_url(&query, conf->query_value ? conf->query_value : "");
        inf->conf = *conf;
        inf->path = buf_take(&path);
        inf->query = conf->query ? buf_take(&query) : nullptr;
        if (inf->conf.page_size == 0)
                inf->conf.page_size = DEFAULT_PAGE_SIZE;
        if (inf->conf.stall_timeout_ms == 0)
                inf->conf.stall_timeout_ms = STALL_TIMEOUT_MS;
        if (inf->conf.idle_timeout_ms == 0)
                inf->conf.idle_timeout_ms = IDLE_TIMEOUT_MS;
        inf->idle_timeout_ms = inf->conf.idle_timeout_ms;
        if (inf->conf.max_object == 0)
                inf->conf.max_object = OBJECT_MAX;
}

static struct informer *informer_free(struct informer *inf)
{
        if (!inf)
                return nullptr;
        (void)store_free(inf->store);
        (void)stream_free(inf->stream);
        free(inf->continue_token);
        free(inf->path);
        free(inf->query);
        free(inf);
        return nullptr;
}
DEFINE_CLEANUP(struct informer, informer_free);

static void destroy(void *object)
{
        struct informer *inf = object;

        assert(!inf->request);
        LIST_REMOVE(inf, link);
        (void)informer_free(inf);
}

int informer_new(struct informer **ret, struct kube *k, const struct informer_conf *conf)
{
        CLEANUP(informer_freep) struct informer *inf = xcalloc(1, sizeof(*inf));
        int r;

        inf->k = k;
        closer_init(&inf->closer, destroy, inf);
        inf->backoff = (struct backoff){ .base_ms = BACKOFF_BASE_MS,
                .cap_ms = conf->retry_cap_ms > 0 ? conf->retry_cap_ms : BACKOFF_CAP_MS };
        conf_copy(inf, conf);
        inf->store = store_new();
        init_metrics(inf);
        r = uv_random(nullptr, nullptr, &inf->rng.state, sizeof(inf->rng.state), 0, nullptr);
        if (r == 0)
                r = send_request(inf);
        if (r < 0)
                return r;
        (void)uv_timer_init(kube_loop(k), &inf->timer); /* Cannot fail. */
        inf->timer.data = inf;
        inf->waiter = (struct kube_waiter){ .on_reachable = on_reachable, .ctx = inf };
        LIST_INSERT_HEAD(&all_informers, inf, link);
        run_watchdog(inf);
        *ret = TAKE(inf);
        return 0;
}

void informer_close(struct informer *inf, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&inf->closer, closed, ctx))
                return;
        kube_cancel_wait(inf->k, &inf->waiter);
        if (inf->request)
                kube_cancel(inf->request);
        closer_close_last(&inf->closer, &inf->timer);
}

void informer_report_restore(struct kube *k, const char *resource, uint64_t expected, uint64_t found)
{
        struct informer *inf;

        log_warn("a resourceVersion went backwards, probably after an etcd restore; relisting all objects",
                F_STR("event", "etcdRestored"), F_STR("resource", resource), F_UINT("expected", expected),
                F_UINT("found", found));
        /* A callback may close informers, but they stay in the list until control returns to the loop. */
        LIST_FOREACH (inf, &all_informers, link) {
                if (inf->k != k || inf->closer.closing)
                        continue;
                require_relist(inf);
                inf->rv[0] = '\0';
                inf->is_restored = true;
                inf->is_aborted = inf->request != nullptr;
                if (inf->request)
                        kube_cancel(inf->request);
                else
                        retry_in(inf, 0);
                if (inf->conf.on_restore)
                        inf->conf.on_restore(inf->conf.ctx);
        }
}

bool informer_is_synced(const struct informer *inf)
{
        return inf->synced;
}

bool informer_is_refused(const struct informer *inf)
{
        return inf && inf->notified_severity == SEVERITY_REFUSED;
}

bool informer_is_loading(const struct informer *inf)
{
        return inf && !inf->synced && !informer_is_refused(inf);
}

const struct informer *informer_if_usable(const struct informer *inf)
{
        const bool is_usable = inf && inf->synced && !informer_is_refused(inf);

        return is_usable ? inf : nullptr;
}

const struct object *informer_get(const struct informer *inf, const char *ns, const char *name)
{
        return store_get(inf->store, ns, name);
}

size_t informer_count(const struct informer *inf)
{
        return store_count(inf->store);
}

int informer_each(const struct informer *inf, int (*fn)(void *ctx, const struct object *o), void *ctx)
{
        return store_each(inf->store, fn, ctx);
}

static int append_object(void *ctx, const struct object *o)
{
        const struct object ***end = ctx;

        *(*end)++ = o;
        return 0;
}

const struct object **informer_list(const struct informer *inf, size_t *ret_n)
{
        size_t n = inf ? informer_count(inf) : 0;
        const struct object **v = xcalloc(n + 1, sizeof(const struct object *)), **end = v;

        *ret_n = n;
        if (n > 0)
                (void)informer_each(inf, append_object, &end); /* append_object() never fails. */
        return v;
}

const struct object **informer_by_name(const struct informer *inf, size_t *ret_n)
{
        *ret_n = inf ? informer_count(inf) : 0;
        return inf ? store_by_name(inf->store) : nullptr;
}

void informer_get_stats(const struct informer *inf, struct informer_stats *ret)
{
        *ret = inf->stats;
}
