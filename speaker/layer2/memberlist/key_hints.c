/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the key hints as a fixed-size hash table with linear probing. Pure: no I/O, clock or logging. */
#include "speaker/layer2/memberlist/key_hints.h"

constexpr int PROBE_LEN = 16; /* number of consecutive slots in which an address may be stored */

static size_t slot(uint32_t hash, size_t i)
{
        return (hash + i) % KEY_HINTS_SLOTS;
}

static size_t find(const struct key_hints *hints, const struct ip *ip, uint32_t hash)
{
        for (size_t i = 0; i < PROBE_LEN; i++) {
                const struct ip *stored = &hints->peers[slot(hash, i)].ip;

                /* Nearly all slots are free, and comparing the family first skips them quickly. */
                if (stored->family == ip->family && ip_equal(stored, ip))
                        return i;
        }
        return PROBE_LEN;
}

unsigned key_hints_lookup(const struct key_hints *hints, const struct ip *to)
{
        uint32_t hash = ip_hash(to);
        size_t i = find(hints, to, hash);

        return to->family != IP_NONE && i < PROBE_LEN ? hints->peers[slot(hash, i)].variant : 0;
}

void key_hints_record(struct key_hints *hints, const struct ip *from, unsigned variant)
{
        uint32_t hash = ip_hash(from);
        size_t i = find(hints, from, hash);

        if (from->family == IP_NONE || (variant == 0 && i == PROBE_LEN))
                return;
        if (i == PROBE_LEN)
                for (i = 0; i < PROBE_LEN - 1 && hints->peers[slot(hash, i)].ip.family != IP_NONE;)
                        i++;
        /* If no slot was free, this overwrites the last of the address's PROBE_LEN slots and evicts another
         * peer. */
        hints->peers[slot(hash, i)].ip = variant == 0 ? (struct ip){ .family = IP_NONE } : *from;
        hints->peers[slot(hash, i)].variant = variant;
}
