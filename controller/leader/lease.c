/* SPDX-License-Identifier: Apache-2.0 */
/* Implements lease.h. Pure: no I/O, clock or logging. */
#include "controller/leader/lease.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Upper limit on another holder's leaseDurationSeconds. A longer duration than this process's own is honored,
 * but a duration of hours (from an edited object) must not block a takeover. */
constexpr int DURATION_MAX_S = 60;
/* holderIdentity that lease_observe_deleted() records for the unknown process that may still hold the
 * lease. */
#define UNKNOWN_HOLDER "another"

static void copy_text(char *out, size_t cap, const char *text)
{
        size_t n = strlen(text);

        if (n >= cap)
                n = cap - 1;
        memcpy(out, text, n);
        out[n] = '\0';
}

int lease_init(struct lease *l, const struct lease_conf *conf, uint64_t now_ms)
{
        unsigned duration_s = conf->duration_s ? conf->duration_s : 12;
        unsigned renew_ms = conf->renew_ms ? conf->renew_ms : 4000;

        if (!conf->identity || conf->identity[0] == '\0' || renew_ms >= duration_s * 1000 / 2)
                return -EINVAL;
        *l = (struct lease){
                .duration_ms = (uint64_t)duration_s * 1000,
                .renew_ms = renew_ms,
                .poll_ms = conf->poll_ms ? conf->poll_ms : 1000,
                .retry_ms = conf->retry_ms ? conf->retry_ms : 1000,
                .next_ms = now_ms,
                .must_read = true,
        };
        copy_text(l->identity, sizeof(l->identity), conf->identity);
        return 0;
}

/* True if the observed Lease has this process's identity and the acquireTime of its current term. A term is
 * one period of leadership: an acquisition and all its renewals, which keep the same acquireTime. */
static bool is_own_term(const struct lease *l)
{
        return l->own_acquire_time[0] != '\0' && strcmp(l->observed.holder, l->identity) == 0 &&
                strcmp(l->observed.acquire_time, l->own_acquire_time) == 0;
}

/* True if this process may acquire or renew the Lease now. Otherwise *ret_at_ms is the time at which the
 * holder's lease expires. */
static bool can_acquire(const struct lease *l, uint64_t now_ms, uint64_t *ret_at_ms)
{
        int64_t s = l->observed.duration_s;
        uint64_t expiry_ms;

        if (l->observed.holder[0] == '\0' || l->is_inherited || is_own_term(l))
                return true;
        if (s <= 0)
                s = (int64_t)(l->duration_ms / 1000);
        expiry_ms = l->observed_ms + (uint64_t)MIN(s, DURATION_MAX_S) * 1000;
        *ret_at_ms = expiry_ms;
        return now_ms >= expiry_ms;
}

enum lease_action lease_next(const struct lease *l, uint64_t now_ms, uint64_t *ret_at_ms)
{
        uint64_t expiry_ms = UINT64_MAX;

        if (now_ms < l->next_ms) {
                *ret_at_ms = l->next_ms;
                return LEASE_WAIT;
        }
        if (l->must_read || !l->has_observed)
                return LEASE_READ;
        if (!l->exists)
                return LEASE_CREATE;
        /* Write if the Lease is free, belongs to this process, or has not changed for a whole lease duration.
         * If the holder has renewed since the last read, the resourceVersion precondition makes the write
         * fail. */
        if (can_acquire(l, now_ms, &expiry_ms))
                return LEASE_UPDATE;
        return LEASE_READ;
}

static void read_text(char *out, size_t cap, const cJSON *spec, const char *key)
{
        const char *text = "";

        (void)json_str(spec, key, &text); /* Stays "" if the field is absent or not a string. */
        copy_text(out, cap, text);
}

static void parse_record(struct lease_record *record, const cJSON *json)
{
        const cJSON *spec = json_at(json, "spec");

        *record = (struct lease_record){};
        read_text(record->holder, sizeof(record->holder), spec, "holderIdentity");
        read_text(record->renew_time, sizeof(record->renew_time), spec, "renewTime");
        read_text(record->acquire_time, sizeof(record->acquire_time), spec, "acquireTime");
        (void)json_int(spec, "leaseDurationSeconds", &record->duration_s); /* Stays 0 if absent or invalid. */
        (void)json_int(spec, "leaseTransitions", &record->transitions); /* Stays 0 if absent or invalid. */
        copy_text(record->rv, sizeof(record->rv), json_str_at(json, "metadata.resourceVersion", ""));
}

/* Called when l->observed is up to date. Determines whether this process holds the lease, and when to send
 * the next request. */
static void evaluate_observed(struct lease *l, uint64_t now_ms)
{
        uint64_t expiry_ms = UINT64_MAX;

        l->must_read = false;
        if (!l->exists || !is_own_term(l)) {
                /* The Lease was deleted, or its holder or acquireTime is not this process's. */
                l->held = false;
        } else if (strcmp(l->observed.renew_time, l->sent_renew_time) == 0) {
                /* The Lease has the renewTime of this process's last write, so that write was applied,
                 * whether or not its response arrived. */
                l->held = true;
                l->expiry_ms = l->sent_ms + l->duration_ms;
        }
        /* If the Lease shows another process as its holder, no delayed write from this process can succeed
         * any more. The next acquisition therefore starts a new term, with a new acquireTime. A Lease left by
         * this container's previous run (is_inherited) does not count as another process's. */
        if (l->exists && l->observed.holder[0] != '\0' && !is_own_term(l) && !l->is_inherited)
                l->own_acquire_time[0] = '\0';
        if (!l->exists || can_acquire(l, now_ms, &expiry_ms))
                l->next_ms = now_ms;
        else
                l->next_ms = MIN(now_ms + l->poll_ms, expiry_ms);
}

void lease_observe(struct lease *l, const cJSON *json, uint64_t now_ms)
{
        struct lease_record record = {};
        bool exists = json != nullptr, changed;
        uint64_t expiry_ms;

        if (!exists && l->observed.renew_time[0] != '\0') {
                /* The Lease is gone, but may have been renewed since the last read, so count its duration
                 * from now. Clearing renew_time keeps later reads that find no Lease from restarting that
                 * count. */
                l->observed.renew_time[0] = '\0';
                l->observed_ms = now_ms;
        }
        if (!exists && !can_acquire(l, now_ms, &expiry_ms)) {
                /* The holder may not know about the deletion yet, so keep the last observed contents of the
                 * Lease until the holder's lease expires. */
                evaluate_observed(l, now_ms);
                return;
        }
        if (exists)
                parse_record(&record, json);
        /* Also compare renewTime and the holder, because a Lease spec that is stored in an annotation of the
         * ConfigurationState (see lock.h) has no resourceVersion of its own. */
        changed = !l->has_observed || exists != l->exists || strcmp(record.rv, l->observed.rv) != 0 ||
                strcmp(record.renew_time, l->observed.renew_time) != 0 ||
                strcmp(record.holder, l->observed.holder) != 0;
        if (changed)
                l->observed_ms = now_ms;
        l->is_inherited = strcmp(record.holder, l->identity) == 0 &&
                (!l->has_observed || (l->is_inherited && !changed));
        l->has_observed = true;
        l->exists = exists;
        l->observed = record;
        evaluate_observed(l, now_ms);
}

void lease_observe_deleted(struct lease *l, uint64_t now_ms)
{
        if (!lease_is_held(l, now_ms) && strcmp(l->observed.holder, UNKNOWN_HOLDER) != 0) {
                l->observed = (struct lease_record){ .holder = UNKNOWN_HOLDER,
                        .transitions = l->observed.transitions };
                l->observed_ms = now_ms;
                l->is_inherited = false;
                l->own_acquire_time[0] = '\0';
        }
        evaluate_observed(l, now_ms);
}

void lease_schedule_read(struct lease *l, uint64_t at_ms)
{
        l->must_read = true;
        l->next_ms = at_ms;
}

void lease_read_failed(struct lease *l, uint64_t now_ms)
{
        lease_schedule_read(l, now_ms + l->retry_ms);
}

/* Formats a meta/v1 MicroTime, which is RFC 3339 with microseconds. Unlike Time, MicroTime requires exactly
 * six fractional digits. */
static void micro_time(char out[static LEASE_TIME_MAX], int64_t wall_us)
{
        char day[32];
        size_t n;

        json_time_format(wall_us / 1000000, day);
        n = strlen(day);
        if (n > 0 && day[n - 1] == 'Z')
                day[n - 1] = '\0';
        snprintf(out, LEASE_TIME_MAX, "%.20s.%06dZ", day, (int)(wall_us % 1000000));
}

void lease_format_spec(struct lease *l, struct buf *out, uint64_t now_ms, int64_t wall_us, bool release)
{
        bool is_renewal = l->exists && is_own_term(l);
        char now[LEASE_TIME_MAX];

        micro_time(now, wall_us);
        if (l->own_acquire_time[0] == '\0')
                copy_text(l->own_acquire_time, sizeof(l->own_acquire_time), now);
        buf_adds(out, "{\"holderIdentity\":");
        buf_add_json(out, release ? "" : l->identity);
        buf_addf(out, ",\"leaseDurationSeconds\":%" PRIu64, release ? 1 : l->duration_ms / 1000);
        buf_addf(out, ",\"leaseTransitions\":%" PRId64,
                l->observed.transitions + (is_renewal || !l->exists ? 0 : 1));
        buf_adds(out, ",\"acquireTime\":");
        buf_add_json(out, l->own_acquire_time);
        buf_adds(out, ",\"renewTime\":");
        buf_add_json(out, now);
        buf_adds(out, "}");
        l->sent_ms = now_ms;
        copy_text(l->sent_renew_time, sizeof(l->sent_renew_time), now);
        l->releasing = release;
        if (release)
                l->held = false;
}

void lease_format_object(struct lease *l, struct buf *out, const char *ns, const char *name, uint64_t now_ms,
        int64_t wall_us, bool release)
{
        buf_adds(
                out, "{\"apiVersion\":\"coordination.k8s.io/v1\",\"kind\":\"Lease\",\"metadata\":{\"name\":");
        buf_add_json(out, name);
        buf_adds(out, ",\"namespace\":");
        buf_add_json(out, ns);
        if (l->exists) {
                buf_adds(out, ",\"resourceVersion\":");
                buf_add_json(out, l->observed.rv);
        }
        buf_adds(out, "},\"spec\":");
        lease_format_spec(l, out, now_ms, wall_us, release);
        buf_adds(out, "}");
}

static void on_write_succeeded(struct lease *l, const cJSON *json, uint64_t now_ms)
{
        l->has_observed = l->exists = true;
        l->is_inherited = false;
        l->observed_ms = now_ms;
        l->must_read = !json;
        if (json) {
                parse_record(&l->observed, json);
                /* Use the server's formatting of acquireTime, so that the string comparison in is_own_term()
                 * matches. */
                copy_text(l->own_acquire_time, sizeof(l->own_acquire_time), l->observed.acquire_time);
        }
        l->held = !l->releasing;
        l->expiry_ms = l->sent_ms + l->duration_ms;
        l->next_ms = l->sent_ms + l->renew_ms;
}

void lease_write_done(struct lease *l, enum lease_result result, const cJSON *json, uint64_t now_ms)
{
        if (result == LEASE_DONE) {
                on_write_succeeded(l, json, now_ms);
                return;
        }
        /* A write that got no response may still have been applied, and only a read can tell. */
        l->must_read = true;
        l->next_ms = now_ms + (result >= LEASE_FAILED ? l->retry_ms : l->retry_ms / 10);
}

bool lease_is_held(const struct lease *l, uint64_t now_ms)
{
        return l->held && now_ms < l->expiry_ms;
}

bool lease_may_write(const struct lease *l, uint64_t now_ms, unsigned request_ms)
{
        return lease_is_held(l, now_ms) && l->expiry_ms - now_ms > request_ms;
}

uint64_t lease_expiry(const struct lease *l)
{
        return l->held ? l->expiry_ms : UINT64_MAX;
}
