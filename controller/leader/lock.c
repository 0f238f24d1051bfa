/* SPDX-License-Identifier: Apache-2.0 */
/* Implements lock.h with two lease.h state machines, one for the Lease and one for the annotation lock.
 * lock.h defines the terms annotation lock, (leader) record and Lease marker. Pure: no I/O, clock or
 * logging. */
#include "controller/leader/lock.h"

#include <stdio.h>
#include <string.h>

#include "controller/leader/controller_pods.h"

/* Interval between reads of the Lease while the annotation lock is in use. */
constexpr int LEASE_RECHECK_MS = 60000;
/* The holder of the Lease reads the Lease marker at the longer interval. While the ConfigurationState does
 * not exist, the interval doubles from the shorter one. */
constexpr int MARKER_RECHECK_MIN_MS = 200;
constexpr int MARKER_RECHECK_MAX_MS = 60000;
constexpr int MARKER_AFTER_RENEWAL_MS = 1000;
/* Until this process falls back to the annotation lock or to no lock, a denied request is retried after as
 * long as the denial has lasted, within these two bounds. */
constexpr int DENIED_RETRY_MIN_MS = 1000;
constexpr int DENIED_RETRY_MAX_MS = 4000;
/* How long a permission that was never granted must be denied before it is treated as missing, if there is no
 * Lease marker; see note_denial(). */
constexpr int FAST_FALLBACK_MS = 5000;

int leader_lock_init(struct leader_lock *l, const char *identity, uint64_t now_ms)
{
        const struct lease_conf conf = { .identity = identity };
        int r;

        *l = (struct leader_lock){ .last_denied = &l->lease_read_perm,
                .may_acquire_ms = UINT64_MAX,
                .no_lock_since_ms = UINT64_MAX };
        r = lease_init(&l->lease, &conf, now_ms);
        return r < 0 ? r : lease_init(&l->annotation, &conf, now_ms);
}

/* True if another process holds @lock. Only valid directly after @lock was read. */
static bool is_held_by_other(const struct lease *lock, uint64_t now_ms)
{
        uint64_t at_ms;

        return lock->exists && lease_next(lock, now_ms, &at_ms) == LEASE_WAIT;
}

static void reset_annotation_lock(struct leader_lock *l, uint64_t now_ms)
{
        const struct lease_conf conf = { .identity = l->lease.identity };

        /* Cannot fail, because the same identity was accepted before. */
        (void)!lease_init(&l->annotation, &conf, now_ms);
        l->uses_annotation = false;
}

static void lead_by_lease(struct leader_lock *l, uint64_t now_ms)
{
        reset_annotation_lock(l, now_ms);
        l->leads_by_lease = true;
        l->lockless = l->must_write_marker = false;
        l->marker_retry_ms = MARKER_RECHECK_MIN_MS;
        l->marker_due_ms = now_ms + l->marker_retry_ms;
}

/* Resets the time for which reading and writing the Lease have been denied. Called on evidence that another
 * process with the same role can use the Lease, which means that any denial is transient. */
static void reset_lease_denials(struct leader_lock *l)
{
        l->lease_read_perm.denied_for_ms = l->lease_read_perm.last_denied_ms = 0;
        l->lease_write_perm.denied_for_ms = l->lease_write_perm.last_denied_ms = 0;
}

/* Called when other requests fail too, so that the recent denials are no evidence about individual
 * permissions. */
static void mark_denials_inconclusive(struct leader_lock *l)
{
        permission_note_inconclusive(&l->lease_read_perm);
        permission_note_inconclusive(&l->lease_write_perm);
        permission_note_inconclusive(&l->confstate_perm);
}

/* Returns the time at which to retry a denied request. */
static uint64_t denied_retry_at(const struct permission_state *perm, uint64_t now_ms)
{
        return now_ms +
                MIN(MAX(perm->denied_for_ms, (uint64_t)DENIED_RETRY_MIN_MS), (uint64_t)DENIED_RETRY_MAX_MS);
}

/* Records that @perm was denied while other requests of the same role were granted, and returns true if the
 * permission should be treated as missing. Without the Lease marker, no process is known to lead by the
 * Lease, so FAST_FALLBACK_MS of denials are enough, unless @perm was granted earlier. That lets a controller
 * that starts under upstream MetalLB's roles assign IPs soon. */
static bool note_denial(const struct leader_lock *l, struct permission_state *perm, uint64_t now_ms)
{
        return permission_note_denied(perm, now_ms) ||
                (!l->has_lease_marker && !perm->was_granted && perm->denied_for_ms >= FAST_FALLBACK_MS);
}

/* ---- processes that lead without a lock ---- */

/* Called after @lock was read. From then on the roles allow a lock, so nobody can prolong a term without one.
 * If the lock has a holder, that holder has already waited for such a term to end. */
static void note_lock_readable(struct leader_lock *l, const struct lease *lock, uint64_t now_ms)
{
        l->no_lock_since_ms = UINT64_MAX;
        l->may_acquire_ms = MIN(l->may_acquire_ms, now_ms + lock->duration_ms);
        l->may_acquire |= now_ms >= l->may_acquire_ms || lock->observed.holder[0] != '\0';
}

static void on_pods_result(struct leader_lock *l, const cJSON *list, uint64_t now_ms)
{
        struct lease *lock = l->uses_annotation ? &l->annotation : &l->lease;

        l->may_acquire = controller_pods_is_alone(list, lock->identity);
        if (!l->may_acquire)
                lease_schedule_read(lock, now_ms + lock->poll_ms);
}

/* True if the process has concluded that the roles allow no lock. One more denial then confirms that, even
 * after requests have failed. */
static bool expects_no_lock(const struct leader_lock *l)
{
        return l->lockless || l->no_lock_since_ms != UINT64_MAX;
}

/* Called when neither lock can be used although other requests are granted. @denied_for_ms is the time for
 * which that has been so. Starts or prolongs the term without a lock. */
static void on_no_lock(struct leader_lock *l, uint64_t denied_for_ms, uint64_t now_ms)
{
        bool may_be_locked;

        l->no_lock_since_ms = MIN(l->no_lock_since_ms, now_ms - denied_for_ms);
        may_be_locked = !l->lockless && now_ms - l->no_lock_since_ms < l->lease.duration_ms;
        if (may_be_locked)
                return;
        l->lockless = l->may_acquire = true;
        l->lockless_until_ms = l->lease_requested_ms + l->lease.duration_ms;
}

/* ---- Lease ---- */

static void on_lease_denied(struct leader_lock *l, struct permission_state *permission, uint64_t now_ms)
{
        uint64_t retry_ms = denied_retry_at(permission, now_ms);

        if (l->lockless)
                retry_ms = l->lease_requested_ms + l->lease.renew_ms;
        else if (l->uses_annotation)
                retry_ms = now_ms + LEASE_RECHECK_MS;
        l->last_denied = permission;
        lease_schedule_read(&l->lease, retry_ms);
        /* Check the annotation next, unless it is already the lock or this process holds the Lease. A holder
         * needs its remaining time for retrying the renewal. */
        if (!l->uses_annotation && !lease_is_held(&l->lease, now_ms))
                l->pending_check = LEADER_LOCK_ON_CONFSTATE;
}

static void on_lease_result(struct leader_lock *l, enum lease_action action, enum lease_result result,
        const cJSON *json, uint64_t now_ms)
{
        struct permission_state *permission =
                action == LEASE_READ ? &l->lease_read_perm : &l->lease_write_perm;

        if (result == LEASE_DENIED) {
                on_lease_denied(l, permission, now_ms);
                return;
        }
        if (result < LEASE_FAILED)
                permission_note_granted(permission);
        else
                permission_note_inconclusive(permission);
        if (action != LEASE_READ) {
                lease_write_done(&l->lease, result, json, now_ms);
        } else if (result == LEASE_MISSING || (result == LEASE_DONE && json)) {
                lease_observe(&l->lease, result == LEASE_DONE ? json : nullptr, now_ms);
                note_lock_readable(l, &l->lease, now_ms);
                if (is_held_by_other(&l->lease, now_ms)) {
                        l->uses_annotation = l->lockless = false;
                        reset_lease_denials(l);
                }
        } else {
                lease_read_failed(&l->lease, now_ms);
        }
}

/* ---- annotation lock ---- */

static const cJSON *find_confstate(const cJSON *list)
{
        const cJSON *o;

        cJSON_ArrayForEach (o, json_at(list, "items"))
                if (strcmp(json_str_at(o, "metadata.name", ""), LEADER_LOCK_CONFSTATE_NAME) == 0)
                        return o;
        return nullptr;
}

/* Parses the annotation of @confstate. Returns the leader record wrapped as a Lease object, or nullptr if the
 * annotation is absent or holds the Lease marker. */
static cJSON *parse_annotation(const cJSON *confstate, bool *ret_has_marker)
{
        const cJSON *all = json_at(confstate, "metadata.annotations");
        const char *text =
                cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(all, LEADER_LOCK_ANNOTATION));
        cJSON *lease, *spec;

        *ret_has_marker = text && strcmp(text, LEADER_LOCK_LEASE_MARKER) == 0;
        if (!text || *ret_has_marker)
                return nullptr;
        lease = cJSON_CreateObject();
        /* A record that cannot be parsed counts as having no holder. */
        if (json_parse(&spec, text, strlen(text)) == 0)
                cJSON_AddItemToObject(lease, "spec", spec);
        return lease;
}

static void save_rv(struct leader_lock *l, const cJSON *confstate)
{
        (void)snprintf(l->rv, sizeof(l->rv), "%s", json_str_at(confstate, "metadata.resourceVersion", ""));
}

/* Falls back to the annotation lock, which must still be acquired. `lockless` stays set until this or another
 * process holds the annotation lock or the Lease. */
static void use_annotation(struct leader_lock *l, uint64_t now_ms)
{
        /* The Lease was requested a moment ago, so postpone the next attempt. */
        if (!l->uses_annotation)
                lease_schedule_read(&l->lease, now_ms + LEASE_RECHECK_MS);
        l->uses_annotation = true;
}

static void observe_annotation(struct leader_lock *l, const cJSON *record, uint64_t now_ms)
{
        /* A record can vanish while its holder still leads, because the ConfigurationState is
         * garbage-collected with the last Pod that owns it. */
        if (record || !l->annotation.exists)
                lease_observe(&l->annotation, record, now_ms);
        else
                lease_observe_deleted(&l->annotation, now_ms);
        if (is_held_by_other(&l->annotation, now_ms))
                l->lockless = false;
}

/* Handles the read of the ConfigurationState after a write to release the annotation lock got a 409. If this
 * process still holds the annotation lock, the release is sent again. */
static void on_read_while_releasing(struct leader_lock *l, const cJSON *confstate)
{
        CLEANUP(json_deletep) cJSON *record = nullptr;
        bool has_marker;

        l->release_conflicted = false;
        save_rv(l, confstate);
        record = parse_annotation(confstate, &has_marker);
        l->annotation.held =
                strcmp(json_str_at(record, "spec.holderIdentity", ""), l->annotation.identity) == 0;
}

static void on_confstate_denied(struct leader_lock *l, uint64_t now_ms)
{
        l->pending_check = LEADER_LOCK_ON_POOLS;
        lease_schedule_read(&l->annotation, denied_retry_at(&l->confstate_perm, now_ms));
}

/* Chooses the lock after the Lease was denied. @is_served: the CRD of the ConfigurationState exists. */
static void fall_back(struct leader_lock *l, bool is_served, uint64_t now_ms)
{
        bool is_missing = note_denial(l, l->last_denied, now_ms);
        bool has_no_lock = !is_served && (is_missing || expects_no_lock(l));

        if (!is_served)
                l->may_acquire_ms = UINT64_MAX;
        if (has_no_lock)
                on_no_lock(l, l->last_denied->denied_for_ms, now_ms);
        else if (is_missing)
                use_annotation(l, now_ms);
}

static void observe_confstate(
        struct leader_lock *l, bool is_served, bool has_marker, const cJSON *record, uint64_t now_ms)
{
        if (has_marker && !l->has_lease_marker)
                reset_lease_denials(l);
        l->has_lease_marker = has_marker;
        if (has_marker || !is_served)
                reset_annotation_lock(l, now_ms);
        observe_annotation(l, record, now_ms);
        if (is_served)
                note_lock_readable(l, &l->annotation, now_ms);
}

/* Handles the result of reading the ConfigurationState. @lease_was_denied is true if this read follows a
 * denied request for the Lease. */
static void on_confstate_read(struct leader_lock *l, bool lease_was_denied, enum lease_result result,
        const cJSON *json, uint64_t now_ms)
{
        CLEANUP(json_deletep) cJSON *record = nullptr;
        bool is_served = result != LEASE_MISSING, has_marker = false;
        const cJSON *confstate = find_confstate(json);

        if (!l->uses_annotation && !lease_is_held(&l->lease, now_ms))
                reset_annotation_lock(l, now_ms); /* The earlier observations of the annotation are stale. */
        if (result == LEASE_DENIED) {
                l->may_acquire_ms = UINT64_MAX;
                on_confstate_denied(l, now_ms);
                return;
        }
        if (is_served && (result != LEASE_DONE || !json)) {
                mark_denials_inconclusive(l);
                lease_read_failed(&l->annotation, now_ms);
                return;
        }
        record = parse_annotation(confstate, &has_marker);
        save_rv(l, confstate);
        observe_confstate(l, is_served, has_marker, record, now_ms);
        if (lease_is_held(&l->lease, now_ms)) {
                if (!l->annotation.exists)
                        lead_by_lease(l, now_ms);
                return;
        }
        if (lease_was_denied)
                fall_back(l, is_served, now_ms);
        if (record)
                use_annotation(l, now_ms);
}

static void on_confstate_written(
        struct leader_lock *l, enum lease_result result, const cJSON *json, uint64_t now_ms)
{
        CLEANUP(json_deletep) cJSON *record = nullptr;
        bool has_marker;

        if (result == LEASE_DONE) {
                permission_note_granted(&l->confstate_perm);
                save_rv(l, json);
                if (l->writes_marker) {
                        lead_by_lease(l, now_ms);
                        return;
                }
                l->lockless = false;
                record = parse_annotation(json, &has_marker);
        }
        l->release_conflicted = l->releasing && result == LEASE_CONFLICT;
        lease_write_done(&l->annotation, result, record, now_ms);
        if (result == LEASE_DENIED)
                on_confstate_denied(l, now_ms);
}

/* Handles the result of listing pools after a request for the ConfigurationState was denied. The result shows
 * whether the API server denies everything or only access to the ConfigurationState. */
static void on_pools_result(struct leader_lock *l, enum lease_result result, uint64_t now_ms)
{
        bool is_granted = result == LEASE_DONE || result == LEASE_MISSING;
        bool is_missing, has_no_lock;

        if (!is_granted)
                mark_denials_inconclusive(l);
        is_missing = note_denial(l, &l->confstate_perm, now_ms);
        if (lease_is_held(&l->lease, now_ms)) {
                if (is_missing)
                        lead_by_lease(l, now_ms);
                return;
        }
        if (l->uses_annotation) {
                if (!is_missing)
                        return;
                reset_annotation_lock(l, now_ms);
                lease_schedule_read(&l->lease, now_ms);
                return;
        }
        has_no_lock =
                (note_denial(l, l->last_denied, now_ms) && is_missing) || (expects_no_lock(l) && is_granted);
        if (has_no_lock)
                on_no_lock(l, MIN(l->last_denied->denied_for_ms, l->confstate_perm.denied_for_ms), now_ms);
}

/* ---- Lease marker ---- */

/* A request about the marker follows a renewal closely, so that its timeout does not delay the next one. */
static bool is_marker_due(const struct leader_lock *l, uint64_t now_ms)
{
        bool has_just_renewed = now_ms - l->lease.observed_ms < MARKER_AFTER_RENEWAL_MS;

        return l->leads_by_lease && has_just_renewed && now_ms >= l->marker_due_ms;
}

/* Handles the response to a request with which the leader maintains the Lease marker. A failure does not
 * affect its leadership. */
static void on_marker_result(
        struct leader_lock *l, enum lease_action action, const cJSON *json, uint64_t now_ms)
{
        CLEANUP(json_deletep) cJSON *record = nullptr;
        const cJSON *confstate = action == LEASE_READ ? find_confstate(json) : json;
        const char *holder;
        bool has_rival;

        l->must_write_marker = false;
        if (!confstate) {
                l->marker_retry_ms = MIN(2 * l->marker_retry_ms, (uint64_t)MARKER_RECHECK_MAX_MS);
                l->marker_due_ms = now_ms + l->marker_retry_ms;
                return;
        }
        l->marker_due_ms = now_ms + MARKER_RECHECK_MAX_MS;
        record = parse_annotation(confstate, &l->has_lease_marker);
        holder = json_str_at(record, "spec.holderIdentity", "");
        has_rival = holder[0] != '\0';
        save_rv(l, confstate);
        l->leads_by_lease &= !has_rival;
        l->must_write_marker = action == LEASE_READ && !l->has_lease_marker;
        if (l->must_write_marker)
                l->marker_due_ms = now_ms;
}

/* ---- public functions ---- */

static struct leader_lock_op make_op(enum leader_lock_target target, enum lease_action action)
{
        return (struct leader_lock_op){ target, action };
}

static struct leader_lock_op confstate_write_op(const struct leader_lock *l)
{
        return make_op(LEADER_LOCK_ON_CONFSTATE, l->rv[0] != '\0' ? LEASE_UPDATE : LEASE_CREATE);
}

/* Returns the next request for the annotation lock. */
static struct leader_lock_op next_annotation_op(
        const struct leader_lock *l, uint64_t now_ms, uint64_t *ret_at_ms)
{
        enum lease_action action = lease_next(&l->annotation, now_ms, ret_at_ms);

        return action == LEASE_WAIT || action == LEASE_READ ? make_op(LEADER_LOCK_ON_CONFSTATE, action)
                                                            : confstate_write_op(l);
}

/* Returns the next request after leader_lock_release(). */
static struct leader_lock_op next_release_op(const struct leader_lock *l)
{
        if (l->lease.held)
                return make_op(LEADER_LOCK_ON_LEASE, LEASE_UPDATE);
        if (l->annotation.held)
                return confstate_write_op(l);
        if (l->release_conflicted)
                return make_op(LEADER_LOCK_ON_CONFSTATE, LEASE_READ);
        return make_op(LEADER_LOCK_ON_LEASE, LEASE_WAIT);
}

/* Returns the next request that reads, acquires or renews a lock. */
static struct leader_lock_op next_lock_op(const struct leader_lock *l, uint64_t now_ms, uint64_t *ret_at_ms)
{
        bool held = lease_is_held(&l->lease, now_ms);
        uint64_t lease_ms = UINT64_MAX, annotation_ms = UINT64_MAX;
        struct leader_lock_op next = make_op(LEADER_LOCK_ON_LEASE, LEASE_WAIT);

        /* The holder of the Lease does not lead until the annotation holds no competing record. Requests for
         * the annotation go first, because on a slow server a renewal of the Lease is always due. */
        if (held && !l->leads_by_lease)
                next = next_annotation_op(l, now_ms, &annotation_ms);
        if (next.action == LEASE_WAIT)
                next = make_op(LEADER_LOCK_ON_LEASE, lease_next(&l->lease, now_ms, &lease_ms));
        if (next.action == LEASE_WAIT && !held && l->uses_annotation)
                next = next_annotation_op(l, now_ms, &annotation_ms);
        *ret_at_ms = MIN(lease_ms, annotation_ms);
        return next;
}

/* Returns the next time at which leadership may end or the Lease marker is due, or UINT64_MAX. */
static uint64_t next_deadline(const struct leader_lock *l, uint64_t now_ms)
{
        const uint64_t times[] = { lease_expiry(&l->lease), lease_expiry(&l->annotation),
                l->lockless_until_ms, l->marker_due_ms };
        uint64_t at_ms = UINT64_MAX;

        for (size_t i = 0; i < ARRAY_LEN(times); i++)
                if (times[i] > now_ms)
                        at_ms = MIN(at_ms, times[i]);
        return at_ms;
}

struct leader_lock_op leader_lock_next(struct leader_lock *l, uint64_t now_ms, uint64_t *ret_at_ms)
{
        bool held = lease_is_held(&l->lease, now_ms);
        bool holds_unused_annotation = l->annotation.held && !l->uses_annotation && !held;
        struct leader_lock_op next;
        bool must_wait_to_acquire;

        *ret_at_ms = UINT64_MAX;
        l->maintains_marker = false;
        if (l->releasing)
                return next_release_op(l);
        if (holds_unused_annotation)
                return confstate_write_op(l); /* Release the annotation lock. */
        if (l->pending_check != LEADER_LOCK_ON_LEASE)
                return make_op(l->pending_check, LEASE_READ);
        l->leads_by_lease &= held;
        next = next_lock_op(l, now_ms, ret_at_ms);
        must_wait_to_acquire =
                !l->may_acquire && (next.action == LEASE_CREATE || next.action == LEASE_UPDATE);
        if (must_wait_to_acquire)
                return make_op(LEADER_LOCK_ON_PODS, LEASE_READ);
        if (next.action != LEASE_WAIT) {
                if (next.target == LEADER_LOCK_ON_LEASE)
                        l->lease_requested_ms = now_ms;
                return next;
        }
        l->maintains_marker = is_marker_due(l, now_ms);
        if (l->maintains_marker)
                return make_op(LEADER_LOCK_ON_CONFSTATE, l->must_write_marker ? LEASE_UPDATE : LEASE_READ);
        *ret_at_ms = MIN(*ret_at_ms, next_deadline(l, now_ms));
        return next;
}

void leader_lock_format_body(struct leader_lock *l, struct leader_lock_op op, struct buf *out, const char *ns,
        uint64_t now_ms, int64_t wall_us)
{
        CLEANUP(buf_fini) struct buf record = {};

        assert(op.action == LEASE_CREATE || op.action == LEASE_UPDATE);
        assert(op.target == LEADER_LOCK_ON_LEASE || op.target == LEADER_LOCK_ON_CONFSTATE);
        if (op.target == LEADER_LOCK_ON_LEASE) {
                lease_format_object(
                        &l->lease, out, ns, LEADER_LOCK_LEASE_NAME, now_ms, wall_us, l->releasing);
                return;
        }
        l->writes_marker = !l->releasing && lease_is_held(&l->lease, now_ms);
        if (l->writes_marker)
                buf_adds(&record, LEADER_LOCK_LEASE_MARKER);
        else
                lease_format_spec(
                        &l->annotation, &record, now_ms, wall_us, l->releasing || !l->uses_annotation);
        buf_adds(
                out, "{\"apiVersion\":\"metallb.io/v1beta1\",\"kind\":\"ConfigurationState\",\"metadata\":{");
        if (op.action == LEASE_UPDATE) {
                buf_adds(out, "\"resourceVersion\":");
                buf_add_json(out, l->rv);
        } else {
                buf_adds(out, "\"name\":\"" LEADER_LOCK_CONFSTATE_NAME "\",\"namespace\":");
                buf_add_json(out, ns);
        }
        buf_adds(out, ",\"annotations\":{\"" LEADER_LOCK_ANNOTATION "\":");
        buf_add_json(out, buf_str(&record));
        buf_adds(out, "}}}");
        out->failed |= record.failed;
}

void leader_lock_handle_result(struct leader_lock *l, struct leader_lock_op op, enum lease_result result,
        const cJSON *json, uint64_t now_ms)
{
        bool is_pending_check = op.target == l->pending_check;

        assert(op.action != LEASE_WAIT);
        if (is_pending_check)
                l->pending_check = LEADER_LOCK_ON_LEASE;
        if (op.target == LEADER_LOCK_ON_LEASE)
                on_lease_result(l, op.action, result, json, now_ms);
        else if (op.target == LEADER_LOCK_ON_POOLS)
                on_pools_result(l, result, now_ms);
        else if (op.target == LEADER_LOCK_ON_PODS)
                on_pods_result(l, json, now_ms);
        else if (l->maintains_marker)
                on_marker_result(l, op.action, json, now_ms);
        else if (op.action == LEASE_READ && l->releasing)
                on_read_while_releasing(l, find_confstate(json));
        else if (op.action == LEASE_READ)
                on_confstate_read(l, is_pending_check, result, json, now_ms);
        else
                on_confstate_written(l, result, json, now_ms);
}

bool leader_lock_may_write(const struct leader_lock *l, uint64_t now_ms, unsigned for_ms)
{
        bool leads_lockless = l->lockless && now_ms < l->lockless_until_ms;
        bool holds_annotation = l->uses_annotation && lease_may_write(&l->annotation, now_ms, for_ms);
        bool holds_lease = l->leads_by_lease && lease_may_write(&l->lease, now_ms, for_ms);

        return !l->releasing && (leads_lockless || holds_annotation || holds_lease);
}

const char *leader_lock_holder(const struct leader_lock *l, uint64_t now_ms)
{
        const struct lease *lock =
                l->uses_annotation || lease_is_held(&l->lease, now_ms) ? &l->annotation : &l->lease;

        return lock->has_observed && lock->exists && strcmp(lock->observed.holder, lock->identity) != 0
                ? lock->observed.holder
                : "";
}

void leader_lock_release(struct leader_lock *l)
{
        l->releasing = true;
}
