/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* netlink - keeps a linktab up to date over rtnetlink.
 *
 * The monitor requests one dump and then applies the kernel's change notifications, without polling. If the
 * kernel reports lost messages, another dump is requested. */
#include <uv.h>

#include "common/base/err.h"
#include "speaker/layer2/net/linktab.h"

struct netlink_monitor;

/* Opens the socket and requests the first dump. @on_change is called from the loop when the table is first
 * complete, and after every later change. Pointers into the table are valid until the next such call. Returns
 * 0, or a negative error code with a message in @e. */
int netlink_monitor_new(struct netlink_monitor **ret, uv_loop_t *loop, void (*on_change)(void *ctx),
        void *ctx, struct err *e) MUST_CHECK;
void netlink_monitor_close(struct netlink_monitor *l, void (*closed)(void *ctx), void *ctx);
/* Returns the table (borrowed), or nullptr until the first dump is complete. */
const struct linktab *netlink_monitor_table(const struct netlink_monitor *l);
/* For each IPv4 address in @ips, stores in @ret the ifindex of the local interface that has it, or 0.
 * Interfaces that cannot announce are included. This needs no monitor, and its cost does not depend on how
 * many addresses the node has. Returns 0 or a negative error code. */
int netlink_find_local(unsigned *ret, const struct ip *ips, size_t n) MUST_CHECK;
/* Returns the ifindex through which the kernel sends to the hosts of @prefix, or 0 if that is unknown. This needs no
 * monitor, and its cost does not depend on how many routes the node has. */
unsigned netlink_find_route(const struct ip_prefix *prefix);
