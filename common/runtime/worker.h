/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* worker - starts a thread that has to answer the network on time. */
#include <uv.h>

#include "common/base/base.h"

/* The thread blocks all signals, which leaves them to the main loop. Returns 0 or -errno. */
int worker_start(uv_thread_t *ret, uv_thread_cb run, void *arg) MUST_CHECK;
/* Names the calling thread, and asks the kernel to schedule it promptly. */
void worker_enter(const char *name);
