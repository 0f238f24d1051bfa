/* SPDX-License-Identifier: Apache-2.0 */
/* Implements join_wait.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/dataplane/join_wait.h"

/* True if an attempt that is still running may yet reach a speaker. */
static bool may_reach_a_peer(const struct join_wait_facts *f)
{
        if (f->all_tried)
                return false;
        return f->any_listens || f->dialed_ms < JOIN_WAIT_CONNECT_MS;
}

static bool is_cold_start(const struct join_wait_facts *f)
{
        if (f->any_announces)
                return false;
        return f->any_listens || f->any_starts;
}

bool join_wait_is_over(const struct join_wait_facts *f)
{
        if (f->age_ms >= JOIN_WAIT_MAX_MS)
                return true;
        if (may_reach_a_peer(f))
                return false;
        return f->age_ms >= JOIN_WAIT_COLD_START_MS || !is_cold_start(f);
}
