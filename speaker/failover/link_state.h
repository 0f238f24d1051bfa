/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* link_state - the state of one network interface, as the dataplane reports it to the control loop. Pure. */
#include "common/base/ip.h"

enum voice { /* the worst first */
        VOICE_NO_LINK, /* no such interface, or it is down */
        VOICE_NO_CARRIER,
        VOICE_NO_SOCKET, /* the packet socket that is needed cannot be had */
        VOICE_UNKNOWN, /* the socket is on its way, or something is wrong for a moment: nothing new can be said */
        VOICE_HEARD,
};

struct wire_link { /* one interface as the wire loop sees it; only those that are not excluded */
        char name[16];
        uint8_t mac[6];
        unsigned index;
        bool up; /* with carrier, and the sockets that are needed there can be had */
        bool in_vrf; /* only for addresses whose advertisement names it */
        enum voice arp, ndp;
        const struct ip_prefix *subnets; /* addresses' prefixes on it */
        size_t n_subnets;
};
