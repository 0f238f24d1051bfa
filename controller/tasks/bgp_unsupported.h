/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp_unsupported - records one "NotSupported" Warning event on every BGP object, because this implementation
 * ignores them.
 *
 * The task runs on the leader. It lists the BGP kinds every ten minutes and keeps only the UIDs of the
 * objects already reported. A kind that RBAC does not allow listing is skipped silently. */
#include "common/kube/event.h"
#include "common/kube/kube.h"

struct inert;

/* Starts the task. The first list runs after @initial_delay_ms. All pointers, including @ns, are borrowed. */
int inert_new(
        struct inert **ret, struct kube *k, struct events *ev, const char *ns, unsigned first_ms) MUST_CHECK;
/* Closes asynchronously, then calls @closed. */
void inert_close(struct inert *i, void (*closed)(void *ctx), void *ctx);
