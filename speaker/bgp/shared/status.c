/* SPDX-License-Identifier: Apache-2.0 */
/* The names of a session's states. Pure: no I/O, clock or logging. */
#include "speaker/bgp/shared/status.h"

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
