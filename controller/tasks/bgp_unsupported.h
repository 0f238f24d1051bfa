/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp_unsupported - records one "NotSupported" Warning event on every BGP object, because this implementation
 * ignores them.
 *
 * The task runs on the leader. It lists the BGP kinds every ten minutes and keeps only the UIDs of the
 * objects already reported. A kind that RBAC does not allow listing is skipped silently. */
#include "common/kube/event.h"
#include "common/kube/kube.h"

struct bgp_unsupported;

/* Starts the task. The first list runs after @initial_delay_ms. All pointers, including @ns, are borrowed. */
struct bgp_unsupported *bgp_unsupported_new(
        struct kube *k, struct events *ev, const char *ns, unsigned initial_delay_ms);
/* Closes asynchronously, then calls @closed. */
void bgp_unsupported_close(struct bgp_unsupported *task, void (*closed)(void *ctx), void *ctx);
