/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* senders - remembers which interface has recently received a request from which MAC address. Pure: no I/O,
 * clock or logging.
 *
 * Two interfaces on one LAN do not always receive the same frames. For example, the broadcasts of a Pod on a
 * macvlan reach the node's own macvlan interface, but not the parent of both.
 *
 * The table is a fixed-size cache, in which a new entry may displace another. A zeroed table is empty. */
#include "common/base/base.h"

/* Shorter than the one second after which a host repeats a request. */
constexpr int SENDERS_MAX_AGE_MS = 500;

struct senders_entry {
        uint64_t until_ms;
        unsigned ifindex;
        uint8_t mac[6];
};

struct senders {
        struct senders_entry v[509];
};

void senders_record(struct senders *s, unsigned ifindex, const uint8_t mac[static 6], uint64_t now_ms);
/* True if the pair was recorded within the last SENDERS_MAX_AGE_MS. */
bool senders_has(const struct senders *s, unsigned ifindex, const uint8_t mac[static 6], uint64_t now_ms);
