/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* drift - hashes the content of a Service in order to detect a write conflict, in which another client keeps
 * reverting the controller's writes. Pure: no I/O, clock or logging. */
#include "controller/status/patch.h"

/* Hashes the content that the Service would have after applying the plan, independently of its current
 * content. */
uint64_t drift_hash_plan(const struct plan *p, const struct patch_announced *announced);
/* Hashes the inputs that the Service's owner and the speakers control. After a change to these inputs,
 * writing the same content again does not count as a write conflict. */
uint64_t drift_hash_inputs(const struct service *service, const struct patch_announced *announced);

uint64_t drift_hash_ingress(const struct service_ingress *v, size_t n);
/* True if an address from a pool appeared in the status of @service before the controller could write its own
 * choice. @replaced_hash is the drift_hash_ingress() of the status that the pending update was planned from,
 * or 0 if no update is pending. This happens if a controller sent an update just before it was killed, and
 * the next leader planned the Service before the update was stored. */
bool drift_is_late_write(
        const struct service *service, uint64_t replaced_hash, const struct ipam *m, const char *key);

struct drift_tracker { /* Write history of one Service. Initialize it to zero. */
        uint8_t n_reverts; /* Consecutive writes that repeated reverted content. */
        uint8_t n_changes; /* Writes since @window_start_ms that did not repeat reverted content. */
        uint8_t n_edits; /* Edits of the Service since @window_start_ms that led to a write. */
        uint64_t window_start_ms, last_write_ms;
        uint64_t inputs_hash; /* drift_hash_inputs() at the last attempt to write. */
        uint64_t written[2]; /* Hashes of the last two different contents written, newest first. */
};

/* Call before writing the content with @hash to @service. Returns 0 if the write may proceed, and otherwise
 * the number of consecutive writes by which the limit (REVERTS_ALLOWED or CHANGES_ALLOWED in drift.c) is
 * exceeded. Writing different content while the last write is still intact is the controller's own change,
 * and does not count as a revert. */
unsigned drift_check_write(struct drift_tracker *tracker, const struct service *service,
        const struct patch_announced *announced, uint64_t hash, uint64_t now_ms);
/* Records that the content with @hash was written. */
void drift_record_write(struct drift_tracker *tracker, uint64_t hash, uint64_t now_ms);
/* Records that a client edited the Service since the last attempt to write. */
void drift_record_edit(struct drift_tracker *tracker);
/* True if clients edit the Service so often that they, and not changes of the pools or nodes, are the likely
 * reason for its many writes. One edit can cause several writes, so the last write alone does not tell. */
bool drift_is_edited_often(const struct drift_tracker *tracker);
/* True if drift_check_write() postpones writes because another client reverts the writes, and not because the
 * desired content keeps changing. */
bool drift_is_conflict(const struct drift_tracker *tracker);
