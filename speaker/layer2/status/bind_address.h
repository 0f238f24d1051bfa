/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bind_address - checks whether this node still has the address to which memberlist is bound. If the node has got
 * another one, as from DHCP, the sockets stay open but receive nothing, which looks like a blocked port. */
#include "common/base/ip.h"

/* True only if the kernel says that no interface has @ip. Does not block. */
bool bind_address_is_gone(const struct ip *ip);
/* Logs that the address @lost is gone, or that the former one is back if its family is IP_NONE. */
void bind_address_log_change(const struct ip *lost);
