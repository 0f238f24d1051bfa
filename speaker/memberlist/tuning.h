/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tuning - the times and counts a ring lives by: memberlist's LAN and WAN profiles, and MetalLB's file that overrides them
 * (/etc/metallb/memberlist/config.json, Go duration strings). Pure. */
#include "common/base/base.h"
#include "common/base/err.h"

struct tuning { /* times in milliseconds; names as in memberlist's Config */
        uint32_t tcp_timeout, push_pull_interval, probe_interval, probe_timeout, gossip_interval,
                gossip_to_dead;
        unsigned indirect_checks, retransmit_mult, suspicion_mult, suspicion_max_mult, awareness_max,
                gossip_nodes;
        unsigned udp_buffer;
        bool no_tcp_pings, verify_incoming, verify_outgoing, compress;
};

extern const struct tuning tuning_lan, tuning_wan;

/* The file's content over the LAN profile. A key that is missing or null keeps the profile's value (MetalLB makes it 0 for
 * counts, and refuses to start for times); one that cannot be right is an error that names it. Keys in any case, as Go reads
 * them; unknown ones are ignored. Of the times only push_pull_interval (never) and gossip_to_dead may be 0. 0; -EINVAL with words;
 * -ENOMEM. */
int tuning_parse(struct tuning *ret, const char *json, size_t n, struct err *e) MUST_CHECK;
