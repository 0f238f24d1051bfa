/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* link_state - the state of one network interface, as the dataplane thread reports it to the control loop.
 * Pure: no I/O, clock or logging. */
#include "common/base/ip.h"

enum link_state { /* Whether an interface can send announcements. Ordered from worst to best. */
        LINK_STATE_DOWN, /* The interface does not exist or is down. */
        LINK_STATE_NO_CARRIER,
        LINK_STATE_NO_SOCKET, /* A required packet socket cannot be opened. */
        /* Neither usable nor failed: no packet socket is open yet, none is needed, or a failure is too recent
         * to count. The state that was last reported stays valid. */
        LINK_STATE_UNKNOWN,
        LINK_STATE_USABLE,
};

/* One interface as seen by the dataplane thread. Excluded interfaces are not reported. */
struct link_state_iface {
        char name[16];
        uint8_t mac[6];
        unsigned index;
        bool up; /* The interface has a carrier, and none of its required packet sockets has failed. */
        /* The interface is in a VRF, and is used only for VIPs whose L2Advertisement names it. */
        bool in_vrf;
        enum link_state arp, ndp;
        const struct ip_prefix *subnets; /* The subnets of the interface's own IP addresses. */
        size_t n_subnets;
};
