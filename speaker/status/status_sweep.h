/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* status_sweep - finds the stale status objects that other nodes left for Services that this node
 * announces.
 *
 * A sweep is a single list request. The response is decoded one object at a time; matches are passed to a
 * callback and nothing is stored. */
#include "common/kube/kube.h"
#include "speaker/status/status_object.h"

struct status_sweep;

struct status_sweep_conf { /* The struct is copied, but not the strings that it points to. */
        struct kube *kube;
        const struct status_object_kind *kind;
        const char *ns, *node;
        /* Limits the sweep to Services with these names. If n_services is 0, all Services are covered. */
        const char *const *services;
        size_t n_services;
        /* Returns true if this node announces the Service. */
        bool (*is_announced)(void *ctx, const char *ns, const char *name);
        /* Called with the name of each stale object. Not called after status_sweep_cancel(). */
        void (*on_stale_found)(void *ctx, const char *object);
        /* Called exactly once, as the last callback, and never from inside status_sweep_start(). */
        void (*on_done)(void *ctx, int code);
        void *ctx;
};

int status_sweep_start(struct status_sweep **ret, const struct status_sweep_conf *conf) MUST_CHECK;
/* Cancels the sweep. on_done() is then called with -ECANCELED. */
void status_sweep_cancel(struct status_sweep *s);
