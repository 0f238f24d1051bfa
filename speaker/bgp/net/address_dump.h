/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* address_dump - reads the node's addresses from the kernel with one rtnetlink request, which may wait for
 * the kernel's RTNL lock. */
#include "speaker/bgp/net/addresses.h"

/* Leaves out the Service IPs that kube-proxy puts on kube-ipvs0, because every node has them. Returns 0, or
 * -errno with an empty snapshot. Release the snapshot with host_addresses_fini(). */
int host_addresses_read(struct host_addresses *ret) MUST_CHECK;
