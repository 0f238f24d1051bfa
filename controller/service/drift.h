/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* drift - decides when a write to a Service must wait, because another client keeps reverting it or because
 * the desired content keeps changing. Pure: no I/O, clock or logging.
 *
 * Each part of the Service has its own backoff. A write waits only if every part that it changes must wait, so
 * a conflict about the annotation never delays a new IP. */
#include "controller/status/patch.h"

enum drift_part { DRIFT_INGRESS, DRIFT_POOL, DRIFT_ALLOCATED, DRIFT_ANNOUNCED, DRIFT_N_PARTS };

struct drift_write { /* Describes one write. A set of parts has the bit 1 << part for each member. */
        /* Hash of each part after the write; 0 if the write leaves it alone. */
        uint32_t content[DRIFT_N_PARTS];
        uint8_t reverted; /* The parts that the write restores after another client has reverted them. */
};

/* Describes the write that applies @p and @announced to @service. */
struct drift_write drift_describe_write(
        const struct service *service, const struct plan *p, const struct patch_announced *announced);
/* Returns the set of parts that @w changes. */
unsigned drift_changed_parts(const struct drift_write *w);

/* Hashes the inputs that the Service's owner controls. */
uint64_t drift_hash_inputs(const struct service *service);

uint64_t drift_hash_ingress(const struct service_ingress *v, size_t n);
/* True if an address from a pool appeared in the status of @service before the controller could write its own
 * choice. @replaced_hash is the drift_hash_ingress() of the status that the pending update was planned from,
 * or 0 if no update is pending. This happens if a controller sent an update just before it was killed, and
 * the next leader planned the Service before the update was stored. */
bool drift_is_late_write(
        const struct service *service, uint64_t replaced_hash, const struct ipam *m, const char *key);

struct drift_part_history {
        uint32_t written[2]; /* Hashes of the last two different contents written, newest first; 0 if none. */
        uint32_t written_ms; /* The low 32 bits of the time of the last write. */
        uint8_t n_reverts; /* Consecutive writes that another client has reverted. */
        bool is_reverted; /* n_reverts includes the last write. */
};

struct drift_tracker { /* Write history of one Service. Initialize it to zero. */
        struct drift_part_history parts[DRIFT_N_PARTS];
        uint64_t window_start_ms, last_write_ms;
        uint64_t inputs_hash; /* drift_hash_inputs() at the last attempt to write. */
        uint8_t n_changes; /* Writes of new content since @window_start_ms. */
        uint8_t n_edits; /* Edits of the Service since @window_start_ms that led to a write. */
        bool are_edits_reported; /* Since @window_start_ms. */
};

enum drift_conflict { /* What another client keeps changing. */
        DRIFT_CONFLICT_NONE,
        DRIFT_CONFLICT_INGRESS,
        DRIFT_CONFLICT_ANNOTATION,
        DRIFT_CONFLICT_CONDITIONS,
        DRIFT_CONFLICT_REQUEST,
};

struct drift_verdict {
        uint64_t wait_ms; /* 0 if the write may proceed. */
        enum drift_conflict new_conflict; /* Set once, when a conflict begins. */
};

/* Call before each attempt to send @w to @service. Sets w->reverted. A repeated call counts nothing twice. An
 * edit by the Service's owner ends every backoff. */
struct drift_verdict drift_check_write(
        struct drift_tracker *tracker, const struct service *service, struct drift_write *w, uint64_t now_ms);
/* Records that the API server has accepted @w. */
void drift_record_write(struct drift_tracker *tracker, const struct drift_write *w, uint64_t now_ms);
