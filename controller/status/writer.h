/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* writer - sends the controller's writes to status subresources, for many objects concurrently. All such
 * writes go through this module.
 *
 * A job is one PATCH, with the resourceVersion that the patch was built from as its precondition. A job is
 * retried until it gets a definitive response. A request without a response may have been applied, so a retry
 * sends exactly the same bytes; the precondition then prevents the patch from being applied twice. Connection
 * failures, 401, 429 and 503 pause all jobs, with backoff. Timeouts and other 5xx responses delay only the
 * affected job. If they persist, as while an admission webhook is down, they are reported to the caller.
 *
 * If RBAC denies a PATCH (403), the writer reads the object and sends it back with PUT instead. If the PUT
 * succeeds, the jobs of the next few seconds also use PUT, and one warning is logged per resource. Once the
 * patch permission is confirmed to be missing (common/kube/permission.h), PATCH is tried only every ten
 * minutes.
 *
 * Nothing is sent while conf.may_send() returns false, that is, while this process is not the leader or its
 * leadership could end before the request does. */
#include "common/kube/kube.h"

constexpr int WRITER_IN_FLIGHT = 16;
/* The start of the event that reports a call of on_failing(). */
#define WRITER_FAILING_MESSAGE \
        "the status is out of date because updates keep failing; if an admission webhook is down, repair it " \
        "or exempt the controller from it"

struct writer;
struct writer_job; /* Owned by the writer. */

enum writer_result {
        WRITER_DONE, /* The write was applied. */
        WRITER_CONFLICT, /* The object now has a different resourceVersion. */
        WRITER_NOT_FOUND, /* The object does not exist. */
        WRITER_REJECTED, /* The API server denied or rejected the write. */
        WRITER_EXPIRED, /* writer_call.send_by_ms has passed. An earlier attempt may have been applied. */
        WRITER_CANCELED, /* Canceled by writer_stop() or writer_close(). */
};

struct writer_response {
        enum writer_result result;
        int status; /* HTTP status code; 0 if there is none. */
        /* The stored object for WRITER_DONE, the error message for WRITER_REJECTED, otherwise "".
         * Borrowed. */
        const char *text;
        size_t len;
};

/* The timeouts and 5xx responses that the writes of one object got in a row. The caller keeps this state, because a
 * change of the object can replace the job. Zero it to start a new series. */
struct writer_failures {
        uint64_t report_ms; /* If n > 0: the earliest time for the next call of on_failing(). */
        unsigned n;
};

struct writer_call { /* One status write. writer_send() copies the contents. */
        const char *group, *version; /* As for kube_path(); "" is the core group. */
        const char *resource; /* A static string, such as "services". */
        const char *ns, *name;
        const char *rv; /* The resourceVersion that @body was built from; @body must contain it too. */
        const char *body;
        size_t body_len;
        bool strategic; /* True for a strategic merge patch, false for a JSON merge patch. */
        uint64_t send_by_ms; /* From this time of the event loop on, no request is sent. 0: no limit. */
        /* Called exactly once, from the event loop. */
        void (*on_done)(void *ctx, const struct writer_response *response);
        struct writer_failures *failures; /* Borrowed until the job ends. */
        /* Called when @failures has lasted for ten seconds, and then once an hour. @status is 0 for a timeout. The job
         * is still retried. Must not call the writer. */
        void (*on_failing)(void *ctx, int status, const char *message);
        void *ctx;
};

struct writer_conf {
        unsigned max_in_flight; /* 0 means WRITER_IN_FLIGHT. */
        unsigned timeout_ms; /* Timeout of one request; 0 means 5000. */
        /* Returns whether a request that takes up to @for_ms may be sent now. nullptr means always. */
        bool (*may_send)(void *ctx, unsigned for_ms);
        /* Called when a job has ended and writer_has_capacity() is true. May be nullptr. */
        void (*on_capacity)(void *ctx);
        void *ctx;
        uint64_t seed; /* Seed for the backoff jitter. */
};

struct writer *writer_new(struct kube *k, const struct writer_conf *conf);
/* Closes asynchronously. Every remaining job completes with WRITER_CANCELED, then @closed is called once. */
void writer_close(struct writer *w, void (*closed)(void *ctx), void *ctx);

/* Passes the writer a watch event for an object that may be written soon. If the write has to use PUT, the
 * cached event saves a GET. */
void writer_cache_event(
        struct writer *w, const char *resource, const char *rv, const char *event, size_t len);
/* True if the number of ready and in-flight jobs is below max_in_flight. Callers should build the next patch
 * only then, so that patches do not pile up in memory. Jobs that are backing off after their own failure are
 * not counted. */
bool writer_has_capacity(const struct writer *w);
/* Queues a job, even if the writer has no capacity. Returns 0, or -ECANCELED if the writer is
 * stopped. *ret is valid until on_done() is called. */
int writer_send(struct writer *w, struct writer_job **ret, const struct writer_call *call) MUST_CHECK;
/* Drops a job that is waiting to be sent and returns true; its on_done() is not called. Returns false if the
 * job is in flight or already canceled. */
bool writer_drop(struct writer *w, struct writer_job *job);
/* Stops sending new requests and completes the waiting jobs with WRITER_CANCELED. writer_is_idle() becomes
 * true once the in-flight jobs have ended. */
void writer_stop(struct writer *w);
/* True if no request is in flight and no canceled job still awaits its callback. */
bool writer_is_idle(const struct writer *w);
