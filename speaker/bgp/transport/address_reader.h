/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* address_reader - keeps a snapshot of the node's addresses. It reads them in the thread pool, because the kernel may
 * hold its RTNL lock for longer than BFD can wait. */
#include <uv.h>

#include "common/runtime/closer.h"
#include "speaker/bgp/net/addresses.h"

struct bgp_address_reader { /* The owner embeds this, sets the first three members, and zeroes the others. */
        uv_loop_t *loop;
        struct closer *owner;
        /* @error is 0 or -errno. Not called once the owner is closing. */
        void (*on_read)(struct bgp_address_reader *r, int error);

        struct host_addresses addresses; /* From the last read that succeeded. */
        uint64_t started_at; /* When the last read began. */

        uv_work_t work;
        struct host_addresses result; /* The thread pool uses this and @error. */
        int error;
        bool is_running;
};

void bgp_address_reader_start(struct bgp_address_reader *r); /* Does nothing during a read. */
void bgp_address_reader_fini(struct bgp_address_reader *r); /* Call this when the owner is destroyed. */
