/* SPDX-License-Identifier: Apache-2.0 */
/* Routes the ack, nack or timeout of a ping in flight to the probe, relay or fast ping that sent it.
 * Pure: no I/O, clock or logging. */
#include "speaker/layer2/memberlist/swim/swim_internal.h"

void swim_ping_due(struct swim *s, struct swim_ping *p)
{
        switch (p->kind) {
        case SWIM_PING_PROBE: swim_probe_timeout(s, p); break;
        case SWIM_PING_RELAY:
                if (p->nack_requested)
                        swim_relay_end(s, p, MEMBERLIST_MSG_NACK);
                else
                        swim_ping_drop(s, p);
                break;
        case SWIM_PING_FAST:
        case SWIM_PING_FAST_INDIRECT: swim_fast_ping_missed(s, p); break;
        }
}

void swim_handle_ack(struct swim *s, uint32_t seq)
{
        struct swim_ping *p = swim_ping_find(s, seq);

        if (!p) {
                s->stats.ignored++;
                return;
        }
        s->stats.acks++;
        switch (p->kind) {
        case SWIM_PING_PROBE: swim_probe_end(s, p, -1); break;
        case SWIM_PING_RELAY: swim_relay_end(s, p, MEMBERLIST_MSG_ACK); break;
        case SWIM_PING_FAST:
        case SWIM_PING_FAST_INDIRECT: swim_fast_ping_acked(s, p); break;
        }
}

void swim_handle_nack(struct swim *s, uint32_t seq)
{
        struct swim_ping *p = swim_ping_find(s, seq);

        s->stats.nacks += p != nullptr;
        if (p)
                p->nacks++;
}

void swim_stream_acked(struct swim *s, uint32_t seq, uint64_t now_ms)
{
        struct swim_ping *p = swim_ping_find(s, seq);

        s->now_ms = MAX(s->now_ms, now_ms);
        if (p && p->kind == SWIM_PING_PROBE)
                p->stream_acked = true;
}
