/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* legacy_peer - identifies legacy speakers (MetalLB's Go speakers) among the members, and finds their MAC
 * addresses, which these speakers do not advertise. */
#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/memberlist/swim/swim.h"

/* True if @m is a legacy speaker that is alive or suspect. */
bool legacy_peer_is_alive(const struct swim_member *m);
/* Looks up the MAC addresses of all such members in the kernel's neighbor table, and passes them to
 * @failover. Returns the delay in milliseconds until the next lookup, which also retries a failed lookup, or
 * 0 if there is no such member. */
uint64_t legacy_peer_learn_macs(const struct swim *s, struct failover *failover);
