/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* options - the speaker's flags and environment variables that concern BGP. */
#include "common/bgp/mode.h"

struct bgp_options {
        enum bgp_mode mode;
        bool graceful_restart; /* For the BGPPeers that do not set enableGracefulRestart. */
        uint16_t restart_time_s;
        bool protects_rollout; /* See rollout.h. */
};
