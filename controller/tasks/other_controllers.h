/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* other_controllers - detects other MetalLB controllers and obsolete MetalLB configuration in the cluster.
 *
 * The task looks for two things:
 * - Controllers that assign addresses without coordinating with this one: upstream MetalLB, or another
 *   metallb-c release in a different namespace.
 * - A ConfigMap in the format used before MetalLB 0.13, which is no longer read.
 *
 * Each finding is logged once, with a remedy. Another controller is also reported by an AnotherController
 * event on both Pods and by the gauge metallb_controller_rivals. This controller keeps running, because two
 * controllers that assign addresses are less harmful than none.
 *
 * The first check runs after initial_delay_ms, and later checks every two minutes. A missing permission to
 * list Pods is not an error; the next check then runs after an hour. */
#include "common/kube/event.h"
#include "common/kube/kube.h"

struct other_controllers;

struct other_controllers_conf { /* All pointers are borrowed and must stay valid until the task is closed. */
        struct kube *kube;
        struct events *events;
        struct metrics *reg; /* May be nullptr. */
        const char *ns, *pod, *uid; /* Identify this controller's Pod. uid is "" while it is unknown. */
        unsigned initial_delay_ms;
};

struct other_controllers *other_controllers_new(const struct other_controllers_conf *conf);
/* Frees the task asynchronously, then calls @closed, which may be nullptr. */
void other_controllers_close(struct other_controllers *task, void (*closed)(void *ctx), void *ctx);
