/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the content hashes and the detection of write conflicts. Pure: no I/O, clock or logging. */
#include "controller/service/drift.h"

#include <string.h>

#include "common/base/fnv.h"

constexpr int REVERTS_ALLOWED = 3; /* Number of times that the same content is rewritten without delay. */
constexpr int BACKOFF_MIN_MS = 1000;
constexpr int BACKOFF_MAX_MS = 60000;
constexpr int CHANGES_ALLOWED = 30; /* Number of other writes allowed without delay in WINDOW_MS. */
constexpr int THROTTLE_MS = 2000; /* Interval between such writes after that. */
/* From this number of edits in WINDOW_MS, the edits are blamed for exceeding CHANGES_ALLOWED. One edit changes
 * each part once or twice, so fewer edits hardly explain that many writes. */
constexpr int FREQUENT_EDITS = 6;
/* Period in which CHANGES_ALLOWED applies. The count of reverts also restarts if a write has lasted this
 * long. */
constexpr int WINDOW_MS = 60000;

/* ---- hashes ---- */

static uint64_t hash_text(uint64_t h, const char *text)
{
        return fnv_text(h, text ? text : "\1"); /* nullptr must hash differently from "". */
}

/* Shortens @h to the hash of a part, which is never 0. */
static uint32_t part_hash(uint64_t h)
{
        return (uint32_t)(h >> 32) | 1;
}

static uint32_t hash_entries(const struct service_ingress *v, size_t n)
{
        uint64_t h = FNV_BASIS;

        for (size_t i = 0; i < n; i++) {
                h = hash_text(hash_text(hash_text(h, v[i].ip), v[i].hostname), v[i].ports);
                h = hash_text(h, strcmp(v[i].ip_mode, "VIP") == 0 ? "" : v[i].ip_mode);
        }
        return part_hash(h);
}

static uint32_t hash_annotations(const char *pool, const char *old_pool, const char *record)
{
        return part_hash(hash_text(hash_text(hash_text(FNV_BASIS, pool), old_pool), record));
}

/* @reason is nullptr for an absent condition. The history of conflict.h, which follows a semicolon, is left
 * out, because its times differ when a removed condition is written again. */
static uint32_t hash_condition(const char *reason, const char *message)
{
        return part_hash(fnv_bytes(hash_text(FNV_BASIS, reason), message, strcspn(message, ";")));
}

static uint32_t hash_stored_condition(const struct service *service, const char *type)
{
        const struct condition *c = condition_get(&service->conditions, type);

        return c ? hash_condition(c->reason, c->message) : hash_condition(nullptr, "");
}

static uint32_t hash_written_condition(const struct service *service, const char *type,
        enum patch_action action, const char *reason, const char *message)
{
        if (action == PATCH_KEEP)
                return hash_stored_condition(service, type);
        return action == PATCH_SET ? hash_condition(reason, message) : hash_condition(nullptr, "");
}

/* Hashes the condition Announced and the record of used IPs as they are after @a has been written. */
static uint32_t hash_announced(const struct service *service, const struct patch_announced *a)
{
        const uint32_t parts[] = {
                hash_written_condition(service, ANNOUNCED_CONDITION, a->action, a->reason, a->message),
                hash_written_condition(service, USED_IPS_TYPE, a->record_action, USED_IPS_REASON, a->record)
        };

        return part_hash(fnv_bytes(FNV_BASIS, parts, sizeof(parts)));
}

static uint32_t hash_stored_part(const struct service *service, enum drift_part part)
{
        const struct kv_list *annotations = &service->meta.annotations;

        if (part == DRIFT_INGRESS)
                return hash_entries(service->ingress, service->n_ingress);
        if (part == DRIFT_POOL)
                return hash_annotations(kv_get(annotations, PLAN_POOL_ANNOTATION),
                        kv_get(annotations, PLAN_OLD_POOL_ANNOTATION),
                        kv_get(annotations, REQUEST_RECORD_ANNOTATION));
        if (part == DRIFT_ALLOCATED)
                return hash_stored_condition(service, PLAN_CONDITION);
        return hash_announced(service, &(struct patch_announced){ .action = PATCH_KEEP });
}

struct drift_write drift_describe_write(
        const struct service *service, const struct plan *p, const struct patch_announced *announced)
{
        const struct plan_condition *c = p->condition;
        const uint32_t absent = hash_condition(nullptr, "");
        const bool annotations_differ = p->pool_differs || p->record_differs;
        struct drift_write w = {};

        if (p->ingress_differs)
                w.content[DRIFT_INGRESS] = hash_entries(p->ingress, p->n_ingress);
        if (annotations_differ)
                w.content[DRIFT_POOL] = hash_annotations(p->pool, nullptr, p->record);
        if (p->condition_differs)
                w.content[DRIFT_ALLOCATED] = c ? hash_condition(c->reason, c->message) : absent;
        if (patch_announced_differs(service, announced))
                w.content[DRIFT_ANNOUNCED] = hash_announced(service, announced);
        return w;
}

unsigned drift_changed_parts(const struct drift_write *w)
{
        unsigned parts = 0;

        for (unsigned i = 0; i < DRIFT_N_PARTS; i++)
                parts |= (unsigned)(w->content[i] != 0) << i;
        return parts;
}

static uint64_t hash_kv(uint64_t h, const struct kv_list *l)
{
        for (size_t i = 0; i < l->n; i++) {
                const bool is_output = strcmp(l->v[i].key, PLAN_POOL_ANNOTATION) == 0 ||
                        strcmp(l->v[i].key, REQUEST_RECORD_ANNOTATION) == 0;

                if (!is_output)
                        h = hash_text(hash_text(h, l->v[i].key), l->v[i].value);
        }
        return h;
}

uint64_t drift_hash_inputs(const struct service *service)
{
        uint64_t h = hash_kv(hash_kv(FNV_BASIS, &service->meta.annotations), &service->meta.labels);

        h = hash_text(hash_text(h, service->lb_ip), service->lb_class);
        h = hash_text(hash_text(h, service->meta.uid), service->is_load_balancer ? "1" : "0");
        h = hash_text(h, service->local_policy ? "1" : "0") + (uint64_t)service->ip_policy;
        for (size_t i = 0; i < service->n_ports; i++)
                h = hash_text(h, service->ports[i].protocol) + service->ports[i].port;
        for (size_t i = 0; i < service->cluster_ips.n; i++)
                h = hash_text(h, service->cluster_ips.v[i]);
        return h;
}

uint64_t drift_hash_ingress(const struct service_ingress *v, size_t n)
{
        uint64_t h = FNV_BASIS;

        for (size_t i = 0; i < n; i++)
                h = fnv_text(h, v[i].ip);
        return h;
}

bool drift_is_late_write(
        const struct service *service, uint64_t replaced_hash, const struct ipam *m, const char *key)
{
        struct ip ip;

        if (replaced_hash == 0 || replaced_hash == drift_hash_ingress(service->ingress, service->n_ingress))
                return false;
        for (size_t i = 0; i < service->n_ingress; i++)
                if (ip_parse(&ip, service->ingress[i].ip) == 0 && !ipam_is_assigned(m, key, &ip) &&
                        ipam_covers(m, &ip) && !ipam_is_node_ip(m, &ip))
                        return true;
        return false;
}

/* ---- backoff ---- */

static uint32_t age_ms(const struct drift_part_history *h, uint64_t now_ms)
{
        return (uint32_t)now_ms - h->written_ms;
}

/* True if writing @content restores what another client has reverted. While the last write is intact, other
 * content is the controller's own change. */
static bool is_revert(const struct drift_part_history *h, uint32_t stored, uint32_t content)
{
        return stored != h->written[0] && (content == h->written[0] || content == h->written[1]);
}

static void forget_old_reverts(struct drift_part_history *h, uint64_t now_ms)
{
        if (age_ms(h, now_ms) > WINDOW_MS)
                h->n_reverts = 0;
}

static void count_revert(struct drift_part_history *h, uint64_t now_ms)
{
        if (h->is_reverted)
                return;
        h->is_reverted = true;
        forget_old_reverts(h, now_ms);
        h->n_reverts += h->n_reverts < UINT8_MAX;
}

/* Returns the time until the reverted part may be written again. @seed takes up to a fifth off the delay, so
 * that the writes to many Services do not coincide. */
static uint64_t revert_wait_ms(const struct drift_part_history *h, uint64_t seed, uint64_t now_ms)
{
        uint64_t delay_ms;

        if (h->n_reverts <= REVERTS_ALLOWED)
                return 0;
        delay_ms = (uint64_t)BACKOFF_MIN_MS << MIN(h->n_reverts - REVERTS_ALLOWED - 1, 16);
        delay_ms = MIN(delay_ms, (uint64_t)BACKOFF_MAX_MS);
        delay_ms -= seed % (delay_ms / 5);
        return delay_ms - MIN(delay_ms, (uint64_t)age_ms(h, now_ms));
}

static uint64_t change_wait_ms(const struct drift_tracker *tracker, uint64_t now_ms)
{
        if (tracker->n_changes < CHANGES_ALLOWED)
                return 0;
        return THROTTLE_MS - MIN((uint64_t)THROTTLE_MS, now_ms - tracker->last_write_ms);
}

/* Returns the conflict about the most important part that another client keeps reverting. */
static enum drift_conflict revert_conflict(const struct drift_tracker *tracker, uint64_t now_ms)
{
        static const enum drift_conflict conflicts[DRIFT_N_PARTS] = { DRIFT_CONFLICT_INGRESS,
                DRIFT_CONFLICT_ANNOTATION, DRIFT_CONFLICT_CONDITIONS, DRIFT_CONFLICT_CONDITIONS };

        for (size_t i = 0; i < DRIFT_N_PARTS; i++) {
                const struct drift_part_history *h = &tracker->parts[i];
                bool is_current = h->is_reverted || age_ms(h, now_ms) <= WINDOW_MS;
                bool is_conflict = is_current && h->n_reverts > REVERTS_ALLOWED;

                if (is_conflict)
                        return conflicts[i];
        }
        return DRIFT_CONFLICT_NONE;
}

/* Starts a new window if the last one has ended, and notes an edit by the Service's owner. */
static void update_window(struct drift_tracker *tracker, uint64_t inputs_hash, uint64_t now_ms)
{
        if (now_ms - tracker->window_start_ms > WINDOW_MS) {
                tracker->n_changes = tracker->n_edits = 0;
                tracker->are_edits_reported = false;
                tracker->window_start_ms = now_ms;
        }
        if (inputs_hash == tracker->inputs_hash)
                return;
        tracker->inputs_hash = inputs_hash;
        tracker->n_edits += tracker->n_edits < UINT8_MAX;
        memset(tracker->parts, 0, sizeof(tracker->parts));
}

/* True once per window, if clients edit the Service so often that they, and not changes of the pools or nodes,
 * are the likely reason for its many writes. */
static bool take_edit_conflict(struct drift_tracker *tracker)
{
        bool is_new = tracker->n_changes >= CHANGES_ALLOWED && tracker->n_edits >= FREQUENT_EDITS &&
                !tracker->are_edits_reported;

        tracker->are_edits_reported |= is_new;
        return is_new;
}

struct drift_verdict drift_check_write(
        struct drift_tracker *tracker, const struct service *service, struct drift_write *w, uint64_t now_ms)
{
        struct drift_verdict verdict = { .wait_ms = UINT64_MAX };
        enum drift_conflict before, after;

        assert(drift_changed_parts(w) != 0);
        update_window(tracker, drift_hash_inputs(service), now_ms);
        before = revert_conflict(tracker, now_ms);
        w->reverted = 0;
        for (enum drift_part i = 0; i < DRIFT_N_PARTS; i++) {
                struct drift_part_history *h = &tracker->parts[i];
                uint64_t wait_ms = change_wait_ms(tracker, now_ms);

                if (w->content[i] == 0)
                        continue;
                if (is_revert(h, hash_stored_part(service, i), w->content[i])) {
                        count_revert(h, now_ms);
                        w->reverted |= 1U << i;
                        wait_ms = revert_wait_ms(h, tracker->inputs_hash, now_ms);
                }
                verdict.wait_ms = MIN(verdict.wait_ms, wait_ms);
        }
        after = revert_conflict(tracker, now_ms);
        if (after != before)
                verdict.new_conflict = after;
        else if (take_edit_conflict(tracker))
                verdict.new_conflict = DRIFT_CONFLICT_REQUEST;
        return verdict;
}

void drift_record_write(struct drift_tracker *tracker, const struct drift_write *w, uint64_t now_ms)
{
        tracker->last_write_ms = now_ms;
        if (drift_changed_parts(w) != w->reverted)
                tracker->n_changes += tracker->n_changes < UINT8_MAX;
        for (size_t i = 0; i < DRIFT_N_PARTS; i++) {
                struct drift_part_history *h = &tracker->parts[i];

                if (w->content[i] == 0)
                        continue;
                if (!(w->reverted & 1U << i))
                        forget_old_reverts(h, now_ms);
                if (w->content[i] != h->written[0])
                        h->written[1] = h->written[0];
                h->written[0] = w->content[i];
                h->written_ms = (uint32_t)now_ms;
                h->is_reverted = false;
        }
}
