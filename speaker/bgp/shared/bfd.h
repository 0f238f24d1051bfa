/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bfd - the settings and the status of a BFD session, as plain data that crosses the threads. Pure: no I/O,
 * clock or logging. */
#include "common/base/base.h"

/* The fields of a valid BFDProfile, with the defaults filled in. */
struct bfd_settings {
        uint32_t receive_interval_ms, transmit_interval_ms, echo_interval_ms; /* 10 to 60,000 */
        uint8_t detect_multiplier; /* At least 2. */
        uint8_t minimum_ttl; /* Applies to multihop sessions only. */
        bool echo_mode; /* Applies to single-hop IPv4 sessions only. */
        bool passive_mode;
        /* The C bit, which is no field of the profile. It tells the router that a BFD failure ends a graceful
         * restart (RFC 5882 section 4.3), so that the routes of a dead node are not kept. */
        bool control_plane_independent;
};

/* The values are those of RFC 5880 section 4.1. */
enum bfd_state { BFD_ADMIN_DOWN, BFD_DOWN, BFD_INIT, BFD_UP };

/* Each member is the metric metallb_bfd_<member>. */
struct bfd_counters {
        uint64_t control_packet_input, control_packet_output;
        uint64_t echo_packet_input, echo_packet_output;
        uint64_t session_up_events, session_down_events;
        uint64_t zebra_notifications; /* FRR's name for the changes of state that BFD has reported to BGP. */
};

constexpr int BFD_PROBLEM_MAX = 256;

struct bfd_status {
        enum bfd_state state;
        /* What is wrong and how to fix it, or "" if the session is healthy or has only just started. In the
         * state Up, the text can only be about echo mode. The text is constant while its cause lasts. */
        char problem[BFD_PROBLEM_MAX];
        /* In the state Up, the time after which the router declares this node down. Otherwise 0. */
        uint32_t remote_detection_ms;
        uint64_t failed_up_ms; /* When the router last confirmed the state Up before the latest failure. */
        struct bfd_counters counters;
};

static inline const char *bfd_state_name(enum bfd_state state)
{
        static const char *const names[] = { "AdminDown", "Down", "Init", "Up" };

        return names[state];
}
