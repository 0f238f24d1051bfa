/* SPDX-License-Identifier: Apache-2.0 */
/* Records the evidence for the rule "Paused node". Pure: no I/O, clock or logging.
 *
 * A virtual machine need not notice that it was paused, because its clock may stop too. So a standby that has seen the node
 * go down and return tells it. The node then states that it pauses, which also reaches the standbys that saw nothing. */
#include "speaker/layer2/failover/internal.h"

void failover_pause_on_return(struct failover *fo, struct failover_peer *p, uint64_t now_ms)
{
        const bool has_paused = p->was_down && is_within(p->silent_ms, fo->ms.m, now_ms);

        if (has_paused)
                p->paused_ms = now_ms;
        p->was_down = false;
}

void failover_pause_on_notice(struct failover *fo, uint64_t now_ms)
{
        if (!failover_pauses(fo, now_ms))
                fo->pause.since_ms = now_ms;
        fo->pause.until_ms = now_ms + FAILOVER_PAUSES_MS;
        fo->status_changed = true;
}

bool failover_pauses(const struct failover *fo, uint64_t now_ms)
{
        return now_ms < fo->pause.until_ms;
}

struct failover_pause failover_get_pause(const struct failover *fo)
{
        return fo->pause;
}
