/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* tuning - memberlist's timing and fan-out parameters. Pure: no I/O, clock or logging.
 *
 * Provides memberlist's LAN and WAN profiles, and parses the MetalLB file that overrides them
 * (/etc/metallb/memberlist/config.json, with durations as Go duration strings). */
#include "common/base/base.h"
#include "common/base/err.h"

struct tuning { /* The field names follow memberlist's Config struct. Durations are in milliseconds. */
        uint32_t tcp_timeout, push_pull_interval, probe_interval, probe_timeout, gossip_interval,
                gossip_to_dead;
        unsigned indirect_checks, retransmit_mult, suspicion_mult, suspicion_max_mult, awareness_max,
                gossip_nodes;
        unsigned udp_buffer;
        bool no_tcp_pings, verify_incoming, verify_outgoing, compress;
};

extern const struct tuning tuning_lan, tuning_wan;

/* Fills *ret with the LAN profile, overridden by the values in @json.
 *
 * A missing or null key keeps the profile's value. (MetalLB instead uses 0 for a missing count and refuses to
 * start for a missing duration.) An invalid value is an error whose message names the key. Keys are
 * case-insensitive, as in Go, and unknown keys are ignored. The only durations that may be 0 are
 * push_pull_interval (meaning never) and gossip_to_dead. Returns 0, or -EINVAL with a message in @e. */
int tuning_parse(struct tuning *ret, const char *json, size_t n, struct err *e) MUST_CHECK;
