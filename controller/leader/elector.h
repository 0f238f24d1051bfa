/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* leader - holds the lock that says which controller may write, and tells when that changes.
 *
 * All decisions are locks.h's; this file sends and measures. Where it may not use the Lease, that is said once, and
 * why. */
#include "common/kube/kube.h"

struct leader;

struct leader_conf { /* copied */
        struct kube *kube;
        const char *ns, *identity;
        /* Only on change, from the loop; at first nobody leads. */
        void (*on_change)(void *ctx, bool leading);
        void *ctx;
};

int leader_new(struct leader **ret, const struct leader_conf *conf) MUST_CHECK;
/* Without giving the lease up. Asynchronous. */
void leader_close(struct leader *l, void (*closed)(void *ctx), void *ctx);

bool leader_is_leading(const struct leader *l);
/* A request that takes at most @for_ms would end while we still lead. */
bool leader_may_write(const struct leader *l, unsigned for_ms);
/* Leads by the Lease, not by what stands in for it. */
bool leader_has_lease(const struct leader *l);
/* The API server answered our last question: a standby that cannot see the lease is not ready. */
bool leader_is_well(const struct leader *l);
/* "leading", "leading without a lease", "standby, NAME leads", "looking for the lease", "the API server refuses the lease
 * (403)". Valid until the next turn. Who neither leads nor is a standby is not ready. */
const char *leader_words(struct leader *l);

/* Gives the lock up, so that a standby takes over at once; @done once, also when that failed or there was nothing to
 * give up. Leads no more from the call on (without on_change). */
void leader_release(struct leader *l, void (*done)(void *ctx), void *ctx);
