/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* beside - what else of MetalLB is in the cluster: controllers that give out addresses beside us and know nothing of us (MetalLB's own,
 * or another release of ours in another namespace), and a ConfigMap of the time before 0.13, which nothing reads any more. The
 * log says so and what to do, once; of controllers also an event AnotherController on both Pods, and the gauge
 * metallb_controller_rivals. We go on: two that give out addresses are bad, none would be worse. Looks first_ms after its
 * start and then every two minutes; a role that may not look at Pods is no error, and asked again after an hour only. */
#include "common/kube/event.h"
#include "common/kube/kube.h"

struct beside;

struct beside_conf { /* borrowed, and alive until it is closed */
        struct kube *kube;
        struct events *events;
        struct metrics *reg; /* may be NULL */
        const char *ns, *pod, *uid; /* of the own Pod; uid "" while it is unknown */
        unsigned first_ms;
};

int beside_new(struct beside **ret, const struct beside_conf *conf) MUST_CHECK;
/* Frees itself from the loop, then calls @closed (may be NULL). */
void beside_close(struct beside *b, void (*closed)(void *ctx), void *ctx);
