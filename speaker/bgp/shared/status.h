/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* status - what the BGP thread reports about one session. The struct has no pointers, so it is copied by
 * assignment. Pure: no I/O, clock or logging. */
#include "common/base/ip.h"
#include "speaker/bgp/shared/bfd.h"

constexpr int BGP_FAILURE_TEXT_SIZE = 400;

enum bgp_afi {
        BGP_AFI_IPV4 = 1,
        BGP_AFI_IPV6 = 2
}; /* IANA's numbers, which also serve as the bits of a set. */

enum bgp_fsm_state { /* RFC 4271 section 8.2.2. The speaker does not listen, so it is never Active. */
        BGP_FSM_IDLE,
        BGP_FSM_CONNECT,
        BGP_FSM_OPEN_SENT,
        BGP_FSM_OPEN_CONFIRM,
        BGP_FSM_ESTABLISHED,
};

enum bgp_failure_kind {
        BGP_FAILURE_NONE,
        BGP_FAILURE_NO_DEVICE, /* The node lacks the interface or the VRF. */
        BGP_FAILURE_NO_SOURCE_ADDRESS, /* The node lacks sourceAddress. */
        BGP_FAILURE_NO_ROUTER, /* No router has been discovered on an unnumbered link. */
        BGP_FAILURE_SOCKET, /* Another error on the node, such as a kernel without TCP MD5. */
        BGP_FAILURE_REFUSED,
        BGP_FAILURE_UNREACHABLE,
        BGP_FAILURE_TIMEOUT,
        BGP_FAILURE_PASSWORD_TIMEOUT, /* A timeout with a password set, which is how a wrong key shows. */
        BGP_FAILURE_CLOSED_AT_ONCE, /* The router closed the connection before the session was established. */
        BGP_FAILURE_OTHER_DAEMON, /* Another BGP daemon on the node is connected to the router. */
        BGP_FAILURE_WRONG_AS, /* Either side expects another AS number. */
        BGP_FAILURE_NO_COMMON_FAMILY,
        BGP_FAILURE_NOTIFICATION, /* The router gave another reason. */
        BGP_FAILURE_PROTOCOL, /* The router sent an invalid message. */
        BGP_FAILURE_HOLD_TIMER,
        BGP_FAILURE_SEND_HOLD_TIMER, /* The router stopped reading. */
        BGP_FAILURE_CONNECTION_LOST,
        BGP_FAILURE_BFD_DOWN,
        /* Only in bgp_session_status.unsent: */
        BGP_FAILURE_FAMILY_REFUSED, /* The router did not negotiate one of two families. */
        BGP_FAILURE_NO_NEXT_HOP, /* The interface has no address of one family. */
};

struct bgp_failure {
        enum bgp_failure_kind kind;
        /* The problem, then the likely fix. Valid UTF-8 without control characters. The same failure always has
         * the same text. */
        char text[BGP_FAILURE_TEXT_SIZE];
};

struct bgp_message_counts {
        uint64_t opens, updates, notifications, keepalives, route_refreshes, total;
};

struct bgp_session_status {
        enum bgp_fsm_state state; /* A failing session cycles through the states below Established. */
        /* Monotonic time at which the session was added, or last entered or left Established. */
        uint64_t since_ms;
        uint32_t times_established;
        uint32_t failures; /* Consecutive ones, including the loss of the session. 0 while Established. */
        struct bgp_failure last_failure; /* Stays after the session is established again. */
        struct ip remote; /* For an unnumbered peer, IP_NONE until the router is discovered. */

        /* These are zero unless the session is established. */
        struct ip local;
        uint32_t remote_asn;
        uint16_t hold_time_s; /* As negotiated. */
        uint16_t restart_time_s; /* 0 unless both sides offered graceful restart. */
        unsigned families; /* The bgp_afi bits of the families that are negotiated and have a next hop. */
        struct bgp_failure unsent; /* Why there are routes of a configured family that is not in @families. */
        uint32_t prefixes_sent;
        bool end_of_rib_sent; /* The routes are complete, and the socket has accepted them and End-of-RIB. */

        uint32_t prefixes_wanted; /* Of the configured families, in any state. */
        struct bgp_message_counts sent, received; /* Since the peer was added. */

        bool has_bfd;
        struct bfd_status bfd;
};

const char *bgp_fsm_state_name(enum bgp_fsm_state state); /* As in RFC 4271, such as "OpenSent". */

/* True if the last attempt has found no router, as opposed to one that rejects the node. */
bool bgp_status_is_unanswered(const struct bgp_session_status *s);

enum bgp_status_change {
        BGP_STATUS_SAME,
        BGP_STATUS_COUNTED /* Only the counters differ. */,
        BGP_STATUS_CHANGED
};

/* Compares two consecutive statuses of one session. */
enum bgp_status_change bgp_status_compare(
        const struct bgp_session_status *a, const struct bgp_session_status *b);
