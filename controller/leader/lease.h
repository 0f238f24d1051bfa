/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* lease - the leader election state machine for one coordination.k8s.io/v1 Lease, which decides which
 * controller may write.
 *
 * Pure: the Lease as read, the results of writes, and the monotonic and wall clocks are passed as arguments.
 * The output is the next request to send.
 *
 * No other machine's clock is trusted. Another holder's lease lasts for its leaseDurationSeconds from the
 * moment this process saw the Lease change. This process's own lease lasts from the moment the renewal was
 * sent. A holder therefore always considers its lease expired before any other process does.
 *
 * A process that finds its own identity in the Lease on its first read (a restarted container) acquires the
 * Lease immediately. A term (one period of leadership: an acquisition and all its renewals) is identified by
 * its acquireTime. If two running processes have the same identity, the older process therefore loses the
 * Lease, instead of both renewing it alternately. */
#include "common/base/buf.h"
#include "common/base/json.h"

constexpr int LEASE_IDENTITY_MAX = 256; /* Includes the terminating NUL. Longer identities are truncated. */
constexpr int LEASE_TIME_MAX = 32; /* Size of a MicroTime string, including the terminating NUL. */

struct lease_conf {
        const char *identity;
        unsigned duration_s; /* leaseDurationSeconds to write into the Lease [12]. */
        unsigned renew_ms; /* Interval between renewals [4000]. Must be less than half of duration_s. */
        unsigned poll_ms; /* Interval between reads while another process holds the Lease [1000]. */
        unsigned retry_ms; /* Delay after a failed request [1000]. */
};

enum lease_action {
        LEASE_WAIT, /* Send nothing before the time that lease_next() returns in *ret_at_ms. */
        LEASE_READ, /* GET the Lease. */
        LEASE_CREATE, /* POST the result of lease_format_object(). */
        LEASE_UPDATE, /* PUT the result of lease_format_object(). */
};

/* The outcome of a request. The order matters: values below LEASE_FAILED prove that the request was
 * authorized. */
enum lease_result {
        LEASE_DONE, /* 2xx. */
        LEASE_CONFLICT, /* 409: the resourceVersion was stale, or the object to be created exists. */
        LEASE_MISSING, /* 404. */
        LEASE_FAILED, /* No response, or any other error. A write may still have been applied. */
        LEASE_DENIED /* 403 or 422. */
};

struct lease_record { /* The contents of a Lease, like client-go's LeaderElectionRecord. */
        char holder[LEASE_IDENTITY_MAX]; /* holderIdentity; "" if the Lease is free. */
        char renew_time[LEASE_TIME_MAX], acquire_time[LEASE_TIME_MAX];
        char rv[64];
        int64_t duration_s, transitions;
};

struct lease { /* Callers may read the fields but must not change them. */
        char identity[LEASE_IDENTITY_MAX];
        uint64_t duration_ms, renew_ms, poll_ms, retry_ms;
        /* has_observed: the Lease has been read or written at least once. exists: the object exists on the
         * server. */
        bool has_observed, exists;
        struct lease_record observed;
        uint64_t observed_ms; /* Time at which `observed` last changed. */
        uint64_t next_ms; /* Earliest time for the next request. */
        bool must_read; /* `observed` may be stale, so the next request is a read. */
        /* The first read found this process's identity, left there by the previous run of the container. */
        bool is_inherited;
        /* acquireTime of this process's current term; no other process writes the same value. It is "" if
         * there is none yet. */
        char own_acquire_time[LEASE_TIME_MAX];
        uint64_t sent_ms; /* Time at which the last write was sent. */
        char sent_renew_time[LEASE_TIME_MAX]; /* renewTime of the last write. */
        bool releasing; /* The last write released the Lease. */
        bool held;
        /* Time at which this process's lease expires; only meaningful while `held` is true. */
        uint64_t expiry_ms;
};

/* Initializes @l. A field of @conf that is 0 takes the default shown in brackets. Returns 0, or -EINVAL if
 * the identity is empty or the renewal interval is not less than half of the duration. */
int lease_init(struct lease *l, const struct lease_conf *conf, uint64_t now_ms) MUST_CHECK;

/* Returns the request to send now. For LEASE_WAIT, *ret_at_ms is the time at which to call again. */
enum lease_action lease_next(const struct lease *l, uint64_t now_ms, uint64_t *ret_at_ms);

/* Processes the result of a read. @json is the Lease from the API server, or nullptr if the Lease does not
 * exist. Fields of the wrong type are treated as absent. */
void lease_observe(struct lease *l, const cJSON *json, uint64_t now_ms);
/* Records that the Lease was deleted, which its last holder may not know yet. If this process is the holder,
 * it may write the Lease again. Otherwise the lease is treated as held by an unknown process for one lease
 * duration. */
void lease_observe_deleted(struct lease *l, uint64_t now_ms);
/* Records a failed read and schedules a retry. */
void lease_read_failed(struct lease *l, uint64_t now_ms);
/* Makes the next request a read, no earlier than @at_ms. */
void lease_schedule_read(struct lease *l, uint64_t at_ms);

/* Appends the body for the write that lease_next() requested. @now_ms is saved as the start of the lease
 * period. @wall_us (Unix time in microseconds) is only used for the timestamps that other readers see. If
 * @release is true, the write releases the Lease instead of acquiring or renewing it. */
void lease_format_object(struct lease *l, struct buf *out, const char *ns, const char *name, uint64_t now_ms,
        int64_t wall_us, bool release);
/* Like lease_format_object(), but appends only the spec, which lock.h stores in an annotation of the
 * ConfigurationState. */
void lease_format_spec(struct lease *l, struct buf *out, uint64_t now_ms, int64_t wall_us, bool release);
/* Processes the response to a write. For LEASE_DONE, @json is the returned object, whose resourceVersion is
 * the precondition for the next write. @json may be nullptr. */
void lease_write_done(struct lease *l, enum lease_result result, const cJSON *json, uint64_t now_ms);

bool lease_is_held(const struct lease *l, uint64_t now_ms);
/* True if the lease is held and would still be valid at the end of a request that takes @request_ms. */
bool lease_may_write(const struct lease *l, uint64_t now_ms, unsigned request_ms);
/* Returns the time at which lease_is_held() becomes false unless the lease is renewed, or UINT64_MAX if the
 * lease is not held. */
uint64_t lease_expiry(const struct lease *l);
