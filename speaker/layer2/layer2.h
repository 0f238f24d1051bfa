/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* layer2 - announces VIPs with ARP and NDP. This is all that the speaker's main() knows of that protocol. It connects
 * the announcer on the control loop (control/l2control.h) with the dataplane thread (dataplane/thread.h). */
#include "speaker/control/announcer.h"
#include "speaker/options.h"

struct layer2;

/* Reads the memberlist configuration. Borrows @opt. Returns 0, or an error with a message in @e. */
int layer2_new(struct layer2 **ret, const struct speaker_options *opt, struct err *e) MUST_CHECK;
struct layer2 *layer2_free(struct layer2 *s); /* Call this after the loop has ended. */

/* Starts the dataplane thread. Returns 0 or a negative error code. */
int layer2_start(struct layer2 *s, uv_loop_t *loop, struct metrics *reg, struct err *e) MUST_CHECK;
struct control_announcer layer2_announcer(const struct layer2 *s); /* Requires layer2_start(). */
bool layer2_is_alive(const struct layer2 *s, struct buf *why);
/* Stops the thread. Call this directly after control_close(). If no thread runs, calls @closed at once. */
void layer2_close(struct layer2 *s, void (*closed)(void *ctx), void *ctx);
