/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* connect - creates an API client for one of the fake API servers. */
#include "common/kube/kube.h"

/* Returns a client for @url, without credentials. @limits and @reg may be nullptr. An error fails the
 * test. */
struct kube *connect_kube(
        uv_loop_t *loop, const char *url, const struct kube_limits *limits, struct metrics *reg);
