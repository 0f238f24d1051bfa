/* SPDX-License-Identifier: Apache-2.0 */
/* Implements connect.h. */
#include "test/lib/kube/connect.h"

#include <string.h>

#include "test/lib/unit.h"

struct kube *connect_kube(
        uv_loop_t *loop, const char *url, const struct kube_limits *limits, struct metrics *reg)
{
        struct kube_conf conf = { .server = strdup(url) };
        struct kube *k = nullptr;

        ck_assert_int_eq(kube_new(&k, loop, &conf, limits, reg, nullptr), 0);
        kube_conf_fini(&conf);
        return k;
}
