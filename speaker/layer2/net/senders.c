/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the cache of recent senders as a direct-mapped table. Pure: no I/O, clock or logging. */
#include "speaker/layer2/net/senders.h"

#include <string.h>

#include "speaker/layer2/net/eth.h"

static size_t slot_of(const struct senders *s, unsigned ifindex, const uint8_t mac[static 6])
{
        return ((uint64_t)eth_get_be32(mac + 2) * 31 + ifindex) % ARRAY_LEN(s->v);
}

void senders_record(struct senders *s, unsigned ifindex, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct senders_entry *entry = &s->v[slot_of(s, ifindex, mac)];

        entry->until_ms = now_ms + SENDERS_MAX_AGE_MS;
        entry->ifindex = ifindex;
        memcpy(entry->mac, mac, sizeof(entry->mac));
}

bool senders_has(const struct senders *s, unsigned ifindex, const uint8_t mac[static 6], uint64_t now_ms)
{
        const struct senders_entry *entry = &s->v[slot_of(s, ifindex, mac)];

        return now_ms < entry->until_ms && entry->ifindex == ifindex && eth_mac_equal(entry->mac, mac);
}
