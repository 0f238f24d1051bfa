/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the content hashes and the detection of write conflicts. Pure: no I/O, clock or logging. */
#include "controller/service/drift.h"

#include <string.h>

#include "common/base/fnv.h"

#define REVERTS_ALLOWED 3 /* Number of times that the same content is rewritten without delay. */
#define CHANGES_ALLOWED 30 /* Number of other writes allowed without delay in WINDOW_MS. */
/* Number of edits in WINDOW_MS from which drift_is_edited_often() is true. One edit causes up to about five
 * writes, so fewer edits do not explain CHANGES_ALLOWED writes. */
#define FREQUENT_EDITS 6
/* Period in which CHANGES_ALLOWED applies. The count of reverts also restarts after this long without a
 * write. */
#define WINDOW_MS 60000

static uint64_t hash_text(uint64_t h, const char *text)
{
        return fnv_text(h, text ? text : "\1"); /* NULL must hash differently from "". */
}

uint64_t drift_hash_plan(const struct plan *p, const struct patch_announced *announced)
{
        uint64_t h = hash_text(FNV_BASIS, p->pool);

        for (size_t i = 0; i < p->n_ingress; i++) {
                h = hash_text(h, p->ingress[i].ip);
                h = hash_text(h, strcmp(p->ingress[i].ip_mode, "VIP") == 0 ? "" : p->ingress[i].ip_mode);
        }
        if (p->condition) {
                h = hash_text(h, p->condition->status);
                h = hash_text(h, p->condition->message);
        }
        return announced->action == PATCH_SET ? hash_text(h, announced->message) : h;
}

static uint64_t hash_kv(uint64_t h, const struct kv_list *l)
{
        for (size_t i = 0; i < l->n; i++) {
                if (strcmp(l->v[i].key, PLAN_POOL_ANNOTATION) != 0)
                        h = hash_text(hash_text(h, l->v[i].key), l->v[i].value);
        }
        return h;
}

uint64_t drift_hash_inputs(const struct service *service, const struct patch_announced *announced)
{
        uint64_t h = hash_kv(hash_kv(FNV_BASIS, &service->meta.annotations), &service->meta.labels);

        h = hash_text(hash_text(h, service->lb_ip), service->lb_class);
        h = hash_text(hash_text(h, service->meta.uid), service->is_load_balancer ? "1" : "0");
        h = hash_text(h, service->local_policy ? "1" : "0") + (uint64_t)service->ip_policy;
        for (size_t i = 0; i < service->n_ports; i++)
                h = hash_text(h, service->ports[i].protocol) + service->ports[i].port;
        for (size_t i = 0; i < service->cluster_ips.n; i++)
                h = hash_text(h, service->cluster_ips.v[i]);
        return hash_text(h, announced->action == PATCH_SET ? announced->message : NULL);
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

/* True if @service still has the content whose drift_hash_plan() is @written, with or without
 * ANNOUNCED_CONDITION. */
static bool still_matches(const struct service *service, uint64_t written)
{
        const struct condition *c = condition_get(&service->conditions, PLAN_CONDITION),
                               *announced = condition_get(&service->conditions, ANNOUNCED_CONDITION);
        const struct plan_condition existing = { c ? c->status : "", "", c ? c->message : "" };
        const struct plan p = { .ingress = service->ingress,
                .n_ingress = service->n_ingress,
                .pool = kv_get(&service->meta.annotations, PLAN_POOL_ANNOTATION),
                .condition = c ? &existing : NULL };
        struct patch_announced w = { .action = PATCH_KEEP, .message = announced ? announced->message : "" };
        bool has = drift_hash_plan(&p, &w) == written;

        w.action = PATCH_SET;
        return has || drift_hash_plan(&p, &w) == written;
}

unsigned drift_check_write(struct drift_tracker *tracker, const struct service *service,
        const struct patch_announced *announced, uint64_t hash, uint64_t now_ms)
{
        uint64_t inputs_hash = drift_hash_inputs(service, announced);
        bool is_revert = inputs_hash == tracker->inputs_hash &&
                (hash == tracker->written[0] ||
                        (hash == tracker->written[1] && !still_matches(service, tracker->written[0])));

        if (now_ms - tracker->last_write_ms > WINDOW_MS || inputs_hash != tracker->inputs_hash)
                tracker->n_reverts = 0;
        if (now_ms - tracker->window_start_ms > WINDOW_MS) {
                tracker->n_changes = tracker->n_edits = 0;
                tracker->window_start_ms = now_ms;
        }
        tracker->inputs_hash = inputs_hash;
        if (is_revert) {
                tracker->n_reverts += tracker->n_reverts < UINT8_MAX;
                return tracker->n_reverts > REVERTS_ALLOWED ? tracker->n_reverts - REVERTS_ALLOWED : 0;
        }
        tracker->n_changes += tracker->n_changes < UINT8_MAX;
        return tracker->n_changes > CHANGES_ALLOWED ? tracker->n_changes - CHANGES_ALLOWED : 0;
}

void drift_record_write(struct drift_tracker *tracker, uint64_t hash, uint64_t now_ms)
{
        tracker->last_write_ms = now_ms;
        if (hash == tracker->written[0])
                return;
        tracker->written[1] = tracker->written[0];
        tracker->written[0] = hash;
}

void drift_record_edit(struct drift_tracker *tracker)
{
        tracker->n_edits += tracker->n_edits < UINT8_MAX;
}

bool drift_is_edited_often(const struct drift_tracker *tracker)
{
        return tracker->n_edits >= FREQUENT_EDITS;
}

bool drift_is_conflict(const struct drift_tracker *tracker)
{
        return tracker->n_reverts > REVERTS_ALLOWED;
}
