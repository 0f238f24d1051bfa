/* SPDX-License-Identifier: Apache-2.0 */
/* Names and compares the status of a session. Pure: no I/O, clock or logging. */
#include "speaker/bgp/shared/status.h"

#include <string.h>

const char *bgp_fsm_state_name(enum bgp_fsm_state state)
{
        static const char *const names[] = {
                [BGP_FSM_IDLE] = "Idle",
                [BGP_FSM_CONNECT] = "Connect",
                [BGP_FSM_OPEN_SENT] = "OpenSent",
                [BGP_FSM_OPEN_CONFIRM] = "OpenConfirm",
                [BGP_FSM_ESTABLISHED] = "Established",
        };

        assert(state < ARRAY_LEN(names));
        return names[state];
}

bool bgp_status_is_unanswered(const struct bgp_session_status *s)
{
        switch (s->last_failure.kind) {
        case BGP_FAILURE_NO_ROUTER:
        case BGP_FAILURE_REFUSED:
        case BGP_FAILURE_UNREACHABLE:
        case BGP_FAILURE_TIMEOUT: return true;
        default: return false;
        }
}

static bool same_routes(const struct bgp_session_status *a, const struct bgp_session_status *b)
{
        bool same_families = a->families == b->families && a->unsent.kind == b->unsent.kind;
        bool same_prefixes = a->prefixes_sent == b->prefixes_sent && a->prefixes_wanted == b->prefixes_wanted;

        return same_families && same_prefixes && a->end_of_rib_sent == b->end_of_rib_sent;
}

static bool same_counters(const struct bgp_session_status *a, const struct bgp_session_status *b)
{
        return a->sent.total == b->sent.total && a->received.total == b->received.total &&
                memcmp(&a->bfd.counters, &b->bfd.counters, sizeof(a->bfd.counters)) == 0;
}

/* The members that are not compared change only together with one that is. */
enum bgp_status_change bgp_status_compare(
        const struct bgp_session_status *a, const struct bgp_session_status *b)
{
        bool same_session = a->state == b->state && a->failures == b->failures &&
                a->last_failure.kind == b->last_failure.kind &&
                a->times_established == b->times_established && ip_equal(&a->remote, &b->remote);
        bool same_bfd = a->has_bfd == b->has_bfd && a->bfd.state == b->bfd.state &&
                a->bfd.remote_detection_ms == b->bfd.remote_detection_ms &&
                strcmp(a->bfd.problem, b->bfd.problem) == 0;
        bool same_facts = same_session && same_bfd && same_routes(a, b);

        if (!same_facts)
                return BGP_STATUS_CHANGED;
        return same_counters(a, b) ? BGP_STATUS_SAME : BGP_STATUS_COUNTED;
}
