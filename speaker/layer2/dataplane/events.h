/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* events - passes the dataplane thread's events to whoever runs its loop. */
#include "speaker/layer2/dataplane/thread.h"

struct dataplane_events {
        uv_loop_t *loop;
        void (*on_event)(void *ctx, const struct dataplane_event *ev);
        void *ctx;
        char *last_warning; /* The text of the last warning, from its first colon on. */
        uint64_t warned_ms;
};

void events_fini(struct dataplane_events *e);
void events_emit(const struct dataplane_events *e, struct dataplane_event ev);
/* Emits a warning. Consecutive warnings with the same reason (the text after the interface name) are emitted at
 * most once a minute. */
void events_warn(struct dataplane_events *e, const char *message);
