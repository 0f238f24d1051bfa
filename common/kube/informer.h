/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* informer - a local cache of one collection of API objects, kept up to date by list and watch.
 *
 * The informer first lists the collection and decodes each object as its bytes arrive, so a whole response is
 * never held in memory. One object may take up to conf.max_object bytes, unless its kind has a field mask
 * (common/api/field_mask.h). The informer then watches with
 * bookmarks and resumes from the last resourceVersion.
 *
 * Error handling:
 * - A 410, as an HTTP status or an ERROR event, causes a relist. A relist neither misses nor invents
 *   deletions.
 * - A resourceVersion that goes backwards means that etcd was restored. This is logged, and all informers of
 *   the client relist.
 * - A 429 is retried as Retry-After specifies.
 * - Other failures keep the cache and are retried with jittered backoff, from 100 ms doubling up to
 *   retry_cap_ms. During an outage, the backoff ends as soon as any request of the same client gets a
 *   response.
 * - If watches fail permanently, the informer relists every five minutes.
 * - A response that stalls midway, or a watch that is silent for longer than the bookmark interval allows, is
 *   restarted.
 * - An object that is too big or cannot be decoded is counted and reported once through on_bad_object. Its
 *   previous version stays in the cache.
 *
 * Call all functions from the loop's thread. */
#include "common/api/object.h"
#include "common/kube/kube.h"

/* Values for informer_conf.query. The name or the label selector follows in query_value. */
#define INFORMER_BY_NAME   "fieldSelector=metadata.name%3D"
#define INFORMER_BY_LABELS "labelSelector="

/* A value for informer_conf.retry_cap_ms, for a resource that may be refused for good. */
constexpr unsigned INFORMER_OPTIONAL_RETRY_MS = 60000;

struct informer;

struct informer_conf { /* informer_new() copies this struct and its strings. */
        const struct resource_type *type; /* Must be static. */
        const char *ns; /* nullptr for all namespaces, and for a cluster-scoped type. */
        /* Extra query parameters, already URL-escaped; may be nullptr. @query_value is escaped and appended,
         * unless it is nullptr. */
        const char *query, *query_value;
        object_decode_fn decode;
        unsigned page_size; /* Objects per page of a paginated list; 0 means 500. */
        unsigned retry_cap_ms; /* Maximum backoff between retries; 0 means 4 s. */
        /* If no byte arrives for this long in the middle of a list or a watch event, the request is aborted
         * and retried; 0 means 15 s. */
        unsigned stall_timeout_ms;
        /* A watch that is silent for this long is reopened at the same resourceVersion, which costs the
         * server almost nothing. 0 means 90 s, because bookmarks arrive every minute. The timeout doubles
         * after each watch that stayed silent, and up to 25% of jitter is added. */
        unsigned idle_timeout_ms;
        /* Maximum size of one object's JSON in bytes; 0 means 2 MiB (etcd's own limit is 1.5 MiB). */
        size_t max_object;
        /* Reports an added (@old is nullptr), updated or deleted (@now is nullptr) object. @old is freed
         * after the call; @now stays valid in the cache until the object changes again. During a list or
         * relist, changes are reported one by one as the objects arrive, and deletions are reported at the
         * end. An object with the same resourceVersion as the cached copy is not reported. */
        void (*on_change)(void *ctx, const struct object *old, const struct object *now);
        /* Optional. Receives the JSON text of each watch event, after on_change(). @rv is the resourceVersion
         * of the event's object. Large objects are omitted. */
        void (*on_raw_event)(void *ctx, const char *rv, const char *bytes, size_t len);
        void (*on_synced)(void *ctx); /* Called once, when the first list is complete. */
        /* Optional. Called with @ok false and an error @message when list or watch starts to fail, and with
         * @ok true when it works again. Before the first sync, the callback is also called when another kind
         * of failure turns into ERR_DENIED or ERR_MISSING. */
        void (*on_state)(void *ctx, bool ok, int code, const char *message);
        /* Optional. Called in place of on_state() when a failure gets a new cause that waiting will not cure: the
         * server rejects the credentials or the request, or the TLS handshake fails. */
        void (*on_new_cause)(void *ctx, int code, const char *message);
        /* Optional. Called only when informer_is_refused() changes, for callers that need no other state
         * from on_state(). @code is 0 when the refusal has ended. */
        void (*on_refusal)(void *ctx, int code, const char *message);
        /* For callers that do not classify 403s themselves. If set, on_state() receives a 403 as -EAGAIN
         * while the denial may be transient, and as ERR_DENIED once the permission is known to be missing
         * (see permission.h). That ERR_DENIED is reported even after the first sync. Before the first sync,
         * the -EAGAIN is reported even if it follows another failure. */
        bool debounce_denials;
        /* Optional. Reports an object that is too big or cannot be decoded, once per name and
         * resourceVersion. */
        void (*on_bad_object)(void *ctx, const char *ns, const char *name, const char *message);
        /* Optional. Called when an etcd restore is detected. The relist that follows may report older
         * versions of objects, and objects that had been deleted. */
        void (*on_restore)(void *ctx);
        void *ctx;
};

/* Starts the first list. Returns 0, -ECANCELED if @k is closing, or the error of uv_random(). */
int informer_new(struct informer **ret, struct kube *k, const struct informer_conf *conf) MUST_CHECK;
/* Closes asynchronously: @closed, which may be nullptr, is called once after @inf has been freed. The
 * cached objects are freed without calls to on_change(), so the owner must drop all pointers to them,
 * including pointers from a list that never completed. */
void informer_close(struct informer *inf, void (*closed)(void *ctx), void *ctx);

/* Returns the etcd revision in the resourceVersion @rv, or 0 if @rv is not a number. */
uint64_t informer_revision(const char *rv);
/* Logs an etcd restore and makes all informers of @k relist. The evidence is that @resource had the revision
 * @found instead of at least @expected. */
void informer_report_restore(struct kube *k, const char *resource, uint64_t expected, uint64_t found);

bool informer_is_synced(const struct informer *inf);
/* These three are for a resource that the owner can do without, and accept nullptr. The server refuses a
 * resource if RBAC denies it or its CRD is missing. The informer keeps trying meanwhile. */
bool informer_is_refused(const struct informer *inf);
bool informer_is_loading(const struct informer *inf); /* The first list is awaited, and is not refused. */
/* Returns @inf if it has synced and is not refused, and otherwise nullptr. */
const struct informer *informer_if_usable(const struct informer *inf);

/* Returns nullptr if the object is not in the cache. */
const struct object *informer_get(const struct informer *inf, const char *ns, const char *name);
size_t informer_count(const struct informer *inf);
/* Calls @fn for each cached object in unspecified order. The cache must not change during the iteration. A
 * non-zero result from @fn stops the iteration and is returned. */
int informer_each(const struct informer *inf, int (*fn)(void *ctx, const struct object *o), void *ctx);
/* Returns an array of the cached objects in unspecified order. The caller frees the array but not the
 * objects. The array is empty if @inf is nullptr. */
const struct object **informer_list(const struct informer *inf, size_t *ret_n) MUST_CHECK;
/* Like informer_list(), but sorted by name, and the array is borrowed like its objects. It is nullptr if @inf
 * is. */
const struct object **informer_by_name(const struct informer *inf, size_t *ret_n) MUST_CHECK;

struct informer_stats {
        uint64_t lists, watches, events, bad_objects, errors;
        uint64_t last_contact_ms; /* uv_now() at the last byte from the server. */
        bool ok; /* True if list or watch currently works. */
};
void informer_get_stats(const struct informer *inf, struct informer_stats *ret);
