/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* context - what the peers and connections of the BGP thread share. Only that thread uses it. */
#include "common/base/rng.h"
#include "common/runtime/closer.h"
#include "speaker/bgp/bfd/bfd.h"

struct bgp_context {
        uv_loop_t *loop;
        struct bfd *bfd;
        const char *node;
        struct rng rng;
        /* Each peer and connection holds a reference while it closes. @closer.closing means that the thread exits. */
        struct closer closer;
};
