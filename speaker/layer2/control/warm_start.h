/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* warm_start - lets a speaker start while the API server is unreachable. The VIPs that the node announces are
 * saved in a small file (state_file.h). If a starting speaker has no complete view of the cluster after
 * WARM_START_WAIT_MS, it announces each saved VIP for which no other host on the LAN answers, until the view
 * is complete.
 *
 * The file is rewritten after a change, at most once per WARM_START_SAVE_MS; a file with 10,000 VIPs is
 * rewritten about every five seconds. The write runs in libuv's thread pool and goes to a temporary file that
 * is then renamed. If the write fails, the old file is removed because its content would be stale; the
 * failure is logged once and the write is retried.
 *
 * All functions run on the control loop. They are declared in the order in which they are normally called. */
#include <uv.h>

#include "common/runtime/metrics.h"
#include "speaker/layer2/control/state_file.h"
#include "speaker/layer2/dataplane/thread.h"
#include "speaker/layer2/view/l2view.h"
#include "speaker/status/announcements.h"

constexpr int WARM_START_WAIT_MS = 2000;
constexpr int WARM_START_SAVE_MS = 2000;

struct warm_start;

struct warm_start_conf { /* Copied by warm_start_new(), including the strings. */
        uv_loop_t *loop;
        const char *path; /* Path of the state file; "" disables both reading and writing. */
        uint32_t wait_ms, save_ms; /* 0 selects WARM_START_WAIT_MS and WARM_START_SAVE_MS respectively. */
        const char *node; /* This node's name. A file written on another node is ignored. */
        struct metrics *reg;
        const struct announcements *announcements; /* Borrowed. */
        /* Takes ownership of a finished desired set (see desired_seal()) and sends it to the dataplane
         * thread. */
        void (*publish)(void *ctx, struct desired *d);
        /* Must call state_file_add() for every VIP that this node announces. */
        void (*write)(void *ctx, struct state_file_writer *w);
        void *ctx;
};

/* Reads the state file, if it exists. An unusable file is logged and ignored. */
struct warm_start *warm_start_new(const struct warm_start_conf *conf) MUST_CHECK;
/* True while the saved VIPs are in effect. During that time the caller must not publish another desired set
 * until all elections have run. */
bool warm_start_is_active(const struct warm_start *ws);
/* Handles a DATAPLANE_PROBE_RESULTS event. */
void warm_start_on_probe_results(struct warm_start *ws, const struct dataplane_probe_result *v, size_t n);
/* Handles a DATAPLANE_LINKS event. */
void warm_start_on_links(struct warm_start *ws, const struct link_state_iface *links, size_t n);
/* Called when the view of the cluster is complete and elections are about to run. If the saved VIPs are not
 * in effect yet, they will never be used. */
void warm_start_on_synced(struct warm_start *ws);
/* Called when all elections have run and the caller is about to publish its own desired set. From this call
 * on, the state file is written. */
void warm_start_on_converged(struct warm_start *ws, struct l2view *view);
/* Schedules a write, because this node's VIPs or their Services have changed. */
void warm_start_mark_dirty(struct warm_start *ws);
void warm_start_close(struct warm_start *ws, void (*closed)(void *ctx), void *ctx);
