/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* router_advert - the ICMPv6 messages of router discovery (RFC 4861 sections 4.1 and 4.2), and the choice of
 * the router among their senders. The kernel computes and verifies the checksums. Pure: no I/O, clock or
 * logging. */
#include "speaker/bgp/net/datagram.h"

constexpr int ROUTER_ADVERT_MAX = 24;

struct router_choice {
        struct ip ip; /* IP_NONE until a router has been heard. */
        uint64_t heard_ms;
};

/* Writes an advertisement that changes no setting of its receivers, and returns its length. @mac is nullptr
 * on a link without Ethernet addresses. */
size_t router_advert_build(uint8_t out[static ROUTER_ADVERT_MAX], const uint8_t *mac);
/* Applies the checks of RFC 4861 section 6.1.2. */
bool router_advert_is_valid(const struct datagram *d);
/* Chooses the sender of the valid advertisement @d. An advertisement like the speaker's own probably comes
 * from another node on the link, so it does not replace a router that was heard in the last 30 s. */
void router_choice_update(struct router_choice *c, const struct datagram *d, uint64_t now_ms);
