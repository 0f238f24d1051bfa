/* SPDX-License-Identifier: Apache-2.0 */
/* Implements lock.h with two lease.h state machines, one for the Lease and one for the annotation lock. Pure:
 * no I/O, clock or logging. */
#include "controller/leader/lock.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Interval between reads of the Lease while the annotation lock or no lock is in use. */
#define LOOK_MS 60000
/* Until a fallback is chosen, a denied request is retried after as long as the denial has lasted, within
 * these two bounds. */
#define PAUSE_MS     1000
#define PAUSE_MAX_MS 4000
/* Denial time after which a process falls back if there is no Lease marker; see note_denial(). */
#define UNSAID_MS 5000

int locks_init(struct locks *l, const char *identity, uint64_t now_ms)
{
        const struct lease_conf conf = { .identity = identity };
        int r;

        *l = (struct locks){ .refused = &l->reading };
        r = lease_init(&l->lease, &conf, now_ms);
        return r < 0 ? r : lease_init(&l->record, &conf, now_ms);
}

/* True if another process holds @lock. Only valid directly after @lock was read. */
static bool is_taken(const struct lease *lock, uint64_t now_ms)
{
        uint64_t at_ms;

        return lock->exists && lease_next(lock, now_ms, &at_ms) == LEASE_WAIT;
}

static void forget_record(struct locks *l, uint64_t now_ms)
{
        const struct lease_conf conf = { .identity = l->lease.identity };

        /* Cannot fail, because the same identity was accepted before. */
        (void)!lease_init(&l->record, &conf, now_ms);
        l->by_record = false;
}

static void lead_by_lease(struct locks *l, uint64_t now_ms)
{
        forget_record(l, now_ms);
        l->is_clear = true;
        l->unguarded = false;
}

/* Restarts the denial timers of the Lease. Called on evidence that another process with the same role can use
 * the Lease, which means that any denial is transient. */
static void others_may_lease(struct locks *l)
{
        l->reading.denied_for_ms = l->reading.last_denied_ms = 0;
        l->writing.denied_for_ms = l->writing.last_denied_ms = 0;
}

/* Called when other requests fail too, so that the recent denials are no evidence about individual
 * permissions. */
static void doubt(struct locks *l)
{
        permission_note_inconclusive(&l->reading);
        permission_note_inconclusive(&l->writing);
        permission_note_inconclusive(&l->states);
}

/* Returns the time at which to retry a denied request. */
static uint64_t again_ms(const struct permission_state *r, uint64_t now_ms)
{
        return now_ms + MIN(MAX(r->denied_for_ms, (uint64_t)PAUSE_MS), (uint64_t)PAUSE_MAX_MS);
}

/* Records that @r was denied while other requests of the same role were granted, and returns true if the
 * permission should be treated as missing. Without the Lease marker, no process is known to lead by the
 * Lease, so a few seconds of denials are enough. That lets a controller that starts under upstream MetalLB's
 * roles assign IPs soon. */
static bool lacks(const struct locks *l, struct permission_state *r, uint64_t now_ms)
{
        return permission_note_denied(r, now_ms) || (!l->lease_counts && !r->was_granted && r->denied_for_ms >= UNSAID_MS);
}

/* ---- Lease ---- */

static void lease_refused(struct locks *l, struct permission_state *right, uint64_t now_ms)
{
        bool is_other = l->by_record || l->unguarded;

        l->refused = right;
        lease_read_at(&l->lease, is_other ? now_ms + LOOK_MS : again_ms(right, now_ms));
        /* Check the annotation next, unless it is already the lock or this process holds the Lease. A holder
         * needs its remaining time for retrying the renewal. */
        if (!l->by_record && !lease_is_held(&l->lease, now_ms))
                l->question = LOCKS_ON_STATE;
}

static void took_lease(
        struct locks *l, enum lease_do what, enum lease_result result, const cJSON *json, uint64_t now_ms)
{
        struct permission_state *right = what == LEASE_READ ? &l->reading : &l->writing;

        if (result == LEASE_REFUSED) {
                lease_refused(l, right, now_ms);
                return;
        }
        if (result < LEASE_FAILED)
                permission_note_granted(right);
        else
                permission_note_inconclusive(right);
        if (what != LEASE_READ) {
                lease_wrote(&l->lease, result, json, now_ms);
        } else if (result == LEASE_MISSING || (result == LEASE_DONE && json)) {
                lease_saw(&l->lease, result == LEASE_DONE ? json : NULL, now_ms);
                if (is_taken(&l->lease, now_ms)) {
                        l->by_record = l->unguarded = false;
                        others_may_lease(l);
                }
        } else {
                lease_read_failed(&l->lease, now_ms);
        }
}

/* ---- annotation lock ---- */

static const cJSON *find_state(const cJSON *list)
{
        const cJSON *o;

        cJSON_ArrayForEach (o, json_at(list, "items"))
                if (strcmp(json_str_at(o, "metadata.name", ""), LOCKS_STATE) == 0)
                        return o;
        return NULL;
}

/* Parses the annotation of @confstate. *ret is the leader record wrapped as a Lease object, or NULL if the
 * annotation is absent or holds the Lease marker. Returns 0 or -ENOMEM. */
static int record_of(cJSON **ret, const cJSON *state, bool *ret_lease_counts)
{
        const cJSON *all = json_at(state, "metadata.annotations");
        const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(all, LOCKS_ANNOTATION));
        CLEANUP(json_deletep) cJSON *lease = NULL;
        cJSON *spec = NULL;

        *ret = NULL;
        *ret_lease_counts = text && strcmp(text, LOCKS_BY_LEASE) == 0;
        if (!text || *ret_lease_counts)
                return 0;
        lease = cJSON_CreateObject();
        if (!lease || json_parse(&spec, text, strlen(text)) == -ENOMEM)
                return -ENOMEM;
        if (spec) /* A record that cannot be parsed counts as having no holder. */
                cJSON_AddItemToObject(lease, "spec", spec);
        *ret = TAKE(lease);
        return 0;
}

static void keep_version(struct locks *l, const cJSON *state)
{
        (void)snprintf(l->rv, sizeof(l->rv), "%s", json_str_at(state, "metadata.resourceVersion", ""));
}

static void lead_without_lease(struct locks *l, bool by_record, uint64_t now_ms)
{
        /* The Lease was requested a moment ago, so postpone the next attempt. */
        if (!l->by_record && !l->unguarded)
                lease_read_at(&l->lease, now_ms + LOOK_MS);
        l->by_record = by_record;
        l->unguarded |= !by_record; /* Stays set until this or another process holds the annotation lock. */
}

static void saw_record(struct locks *l, const cJSON *record, uint64_t now_ms)
{
        if (record || !l->record.exists)
                lease_saw(&l->record, record, now_ms);
        /* The record has vanished: the ConfigurationState is garbage-collected with the last Pod that owns
         * it. */
        else
                lease_gone(&l->record, now_ms);
        if (is_taken(&l->record, now_ms))
                l->unguarded = false;
}

/* Handles the read after a conflicting release. If this process still holds the annotation lock, the release
 * is sent again. */
static void read_at_end(struct locks *l, const cJSON *state)
{
        CLEANUP(json_deletep) cJSON *record = NULL;
        bool lease_counts;

        l->owes = false;
        keep_version(l, state);
        l->record.held = record_of(&record, state, &lease_counts) == 0 &&
                strcmp(json_str_at(record, "spec.holderIdentity", ""), l->record.identity) == 0;
}

/* Handles the result of reading the ConfigurationState. @lease_was_denied is true if this read follows a
 * denied request for the Lease. */
static void read_state(
        struct locks *l, bool is_refused, enum lease_result result, const cJSON *json, uint64_t now_ms)
{
        CLEANUP(json_deletep) cJSON *record = NULL;
        bool is_served = result != LEASE_MISSING, lease_counts = false;
        const cJSON *state = find_state(json);

        if (!l->by_record && !lease_is_held(&l->lease, now_ms))
                forget_record(l, now_ms); /* The earlier observations of the annotation are stale. */
        if (result == LEASE_REFUSED) {
                l->question = LOCKS_ON_POOLS;
                lease_read_at(&l->record, again_ms(&l->states, now_ms));
                return;
        }
        if ((is_served && (result != LEASE_DONE || !json)) || record_of(&record, state, &lease_counts) < 0) {
                doubt(l);
                lease_read_failed(&l->record, now_ms);
                return;
        }
        if (lease_counts && !l->lease_counts)
                others_may_lease(l);
        l->lease_counts = lease_counts;
        if (lease_counts || !is_served)
                forget_record(l, now_ms);
        keep_version(l, state);
        saw_record(l, record, now_ms);
        if (lease_is_held(&l->lease, now_ms)) {
                if (!l->record.exists)
                        lead_by_lease(l, now_ms);
        } else if ((is_refused && lacks(l, l->refused, now_ms)) || record) {
                lead_without_lease(l, is_served, now_ms);
        }
}

static void wrote_state(struct locks *l, enum lease_result result, const cJSON *json, uint64_t now_ms)
{
        CLEANUP(json_deletep) cJSON *record = NULL;
        bool lease_counts;

        if (result == LEASE_DONE) {
                permission_note_granted(&l->states);
                keep_version(l, json);
                if (l->removes) {
                        lead_by_lease(l, now_ms);
                        return;
                }
                l->unguarded = false;
                /* If this fails, record stays NULL and the annotation is read again. */
                (void)!record_of(&record, json, &lease_counts);
        }
        l->owes = l->ending && result == LEASE_CONFLICT;
        lease_wrote(&l->record, result, record, now_ms);
        if (result == LEASE_REFUSED) {
                l->question = LOCKS_ON_POOLS;
                lease_read_at(&l->record, again_ms(&l->states, now_ms));
        }
}

/* Handles the result of listing pools after the ConfigurationState was denied. The result shows whether the
 * API server denies everything or only this permission is missing. */
static void took_pools(struct locks *l, enum lease_result result, uint64_t now_ms)
{
        bool is_missing;

        if (result != LEASE_DONE && result != LEASE_MISSING)
                doubt(l);
        is_missing = lacks(l, &l->states, now_ms);
        if (lease_is_held(&l->lease, now_ms)) {
                if (is_missing)
                        lead_by_lease(l, now_ms);
        } else if (l->by_record) {
                if (is_missing)
                        forget_record(l, now_ms);
        } else if (lacks(l, l->refused, now_ms) && is_missing) {
                lead_without_lease(l, false, now_ms);
        }
}

/* ---- public functions ---- */

static struct locks_ask ask(enum locks_on on, enum lease_do what)
{
        return (struct locks_ask){ on, what };
}

static struct locks_ask write_state(const struct locks *l)
{
        return ask(LOCKS_ON_STATE, l->rv[0] != '\0' ? LEASE_UPDATE : LEASE_CREATE);
}

/* Returns the next request for the annotation lock. */
static struct locks_ask next_of_record(const struct locks *l, uint64_t now_ms, uint64_t *ret_at_ms)
{
        enum lease_do what = lease_next(&l->record, now_ms, ret_at_ms);

        return what == LEASE_WAIT || what == LEASE_READ ? ask(LOCKS_ON_STATE, what) : write_state(l);
}

struct locks_ask locks_next(struct locks *l, uint64_t now_ms, uint64_t *ret_at_ms)
{
        bool held = lease_is_held(&l->lease, now_ms);
        uint64_t lease_ms = UINT64_MAX, record_ms = UINT64_MAX;
        struct locks_ask next = ask(l->question, LEASE_READ);

        *ret_at_ms = UINT64_MAX;
        if (l->ending && l->lease.held)
                return ask(LOCKS_ON_LEASE, LEASE_UPDATE);
        if (l->record.held && (l->ending || (!l->by_record && !held)))
                return write_state(l); /* Release the annotation lock. */
        if (l->ending)
                return l->owes ? ask(LOCKS_ON_STATE, LEASE_READ) : ask(LOCKS_ON_LEASE, LEASE_WAIT);
        if (l->question != LOCKS_ON_LEASE)
                return next;
        l->is_clear &= held;
        next.what = LEASE_WAIT;
        /* Deal with the annotation before the next renewal, because on a slow server the renewals take up all
         * the time. */
        if (held && !l->is_clear)
                next = next_of_record(l, now_ms, &record_ms);
        if (next.what == LEASE_WAIT)
                next = ask(LOCKS_ON_LEASE, lease_next(&l->lease, now_ms, &lease_ms));
        if (next.what == LEASE_WAIT && !held && l->by_record)
                next = next_of_record(l, now_ms, &record_ms);
        if (next.what != LEASE_WAIT)
                return next;
        *ret_at_ms = MIN(lease_ms, record_ms);
        for (int i = 0; i < 2; i++) {
                /* Also wake up when either lock expires, because leadership may end then. */
                uint64_t until_ms = lease_until(i ? &l->record : &l->lease);

                if (until_ms > now_ms)
                        *ret_at_ms = MIN(*ret_at_ms, until_ms);
        }
        return next;
}

void locks_body(struct locks *l, struct locks_ask to, struct buf *out, const char *ns, uint64_t now_ms,
        int64_t wall_us)
{
        CLEANUP(buf_fini) struct buf record = BUF_INIT;

        if (to.on == LOCKS_ON_LEASE) {
                lease_body(&l->lease, out, ns, LOCKS_LEASE, now_ms, wall_us, l->ending);
                return;
        }
        l->removes = !l->ending && lease_is_held(&l->lease, now_ms);
        if (l->removes)
                buf_adds(&record, LOCKS_BY_LEASE);
        else
                lease_spec(&l->record, &record, now_ms, wall_us, l->ending || !l->by_record);
        buf_adds(
                out, "{\"apiVersion\":\"metallb.io/v1beta1\",\"kind\":\"ConfigurationState\",\"metadata\":{");
        if (to.what == LEASE_UPDATE) {
                buf_adds(out, "\"resourceVersion\":");
                buf_add_json(out, l->rv);
        } else {
                buf_adds(out, "\"name\":\"" LOCKS_STATE "\",\"namespace\":");
                buf_add_json(out, ns);
        }
        buf_adds(out, ",\"annotations\":{\"" LOCKS_ANNOTATION "\":");
        buf_add_json(out, buf_str(&record));
        buf_adds(out, "}}}");
        out->failed |= record.failed;
}

void locks_took(
        struct locks *l, struct locks_ask to, enum lease_result result, const cJSON *json, uint64_t now_ms)
{
        bool is_question = to.on == l->question;

        if (is_question)
                l->question = LOCKS_ON_LEASE;
        if (to.on == LOCKS_ON_LEASE)
                took_lease(l, to.what, result, json, now_ms);
        else if (to.on == LOCKS_ON_POOLS)
                took_pools(l, result, now_ms);
        else if (to.what == LEASE_READ && l->ending)
                read_at_end(l, find_state(json));
        else if (to.what == LEASE_READ)
                read_state(l, is_question, result, json, now_ms);
        else
                wrote_state(l, result, json, now_ms);
}

bool locks_may_write(const struct locks *l, uint64_t now_ms, unsigned for_ms)
{
        return !l->ending &&
                (l->unguarded || (l->by_record && lease_may_write(&l->record, now_ms, for_ms)) ||
                        (l->is_clear && lease_may_write(&l->lease, now_ms, for_ms)));
}

const char *locks_holder(const struct locks *l, uint64_t now_ms)
{
        const struct lease *lock = l->by_record || lease_is_held(&l->lease, now_ms) ? &l->record : &l->lease;

        return lock->known && lock->exists && strcmp(lock->seen.holder, lock->identity) != 0
                ? lock->seen.holder
                : "";
}

void locks_end(struct locks *l)
{
        l->ending = true;
}
