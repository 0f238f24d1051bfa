/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - declarations that the files of common/diagnose share. Pure: no I/O, clock or logging.
 *
 * The layers, from the top. A file calls only files that are listed after it.
 *   1. condition.c, layer2/l2adv.c, speaker_summary.c: the conditions of Services, pools and L2Advertisements.
 *   2. service.c: the diagnosis of one Service.
 *   3. model_delivery.c, layer2/, bgp/, allocation.c, foreign_lb.c: the parts of that diagnosis.
 *   4. result.c, describe.c, delivery.c: findings, shared parts of messages, and the rules for endpoints.
 *   5. layer2/model_elect.c, layer2/link_rank.c, model_ipam.c: the election and the allocator, run on the model.
 *   6. model.c, model_bgp.c, model_speakers.c, layer2/model_spread.c: the model, which indexes a snapshot.
 *   7. announcement.c, completeness.c, namespace.c, pods.c, pool_lint.c: queries, checks and filters on a snapshot.
 *   8. snapshot.c, snapshot_summary.c, bounded.c: the decoded objects, and the limit on memory. */
#include "common/diagnose/model.h"

/* ---- model_bgp.c ---- */

void model_fini_bgp(struct model *m); /* Idempotent. */

/* ---- model_speakers.c ---- */

/* Fills m->speakers and m->reachable, which must be allocated, and stores each node's liveness in
 * m->tables->nodes for the election. Returns 0 or ERR_TOO_BIG. */
int model_read_speakers(struct model *m) MUST_CHECK;

/* ---- snapshot_summary.c ---- */

/* Each of these decodes one object into a struct snapshot_summary. */
int snapshot_decode_bgp_extras(struct object **ret, const cJSON *json) MUST_CHECK;
int snapshot_decode_cidr(struct object **ret, const cJSON *json) MUST_CHECK;
int snapshot_decode_webhook(struct object **ret, const cJSON *json) MUST_CHECK;
int snapshot_decode_configmap(struct object **ret, const cJSON *json) MUST_CHECK;
int snapshot_decode_workload(struct object **ret, const cJSON *json) MUST_CHECK;
