/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the key hints as a fixed-size hash table with linear probing. Pure: no I/O, clock or logging. */
#include "speaker/layer2/memberlist/key_hints.h"

#define PROBE_LEN 16 /* number of consecutive slots in which an address may be stored */

static size_t slot(const struct ip *ip, size_t i)
{
        return (ip_hash(ip) + i) % KEY_HINTS_SLOTS;
}

static size_t find(const struct key_hints *hints, const struct ip *ip)
{
        size_t i = 0;

        while (i < PROBE_LEN && !ip_equal(&hints->peers[slot(ip, i)].ip, ip))
                i++;
        return i;
}

unsigned key_hints_lookup(const struct key_hints *hints, const struct ip *to)
{
        size_t i = find(hints, to);

        return to->family != IP_NONE && i < PROBE_LEN ? hints->peers[slot(to, i)].variant : 0;
}

void key_hints_record(struct key_hints *hints, const struct ip *from, unsigned variant)
{
        size_t i = find(hints, from);

        if (from->family == IP_NONE || (variant == 0 && i == PROBE_LEN))
                return;
        if (i == PROBE_LEN)
                for (i = 0; i < PROBE_LEN - 1 && hints->peers[slot(from, i)].ip.family != IP_NONE;)
                        i++;
        /* If no slot was free, this overwrites the last of the address's PROBE_LEN slots and evicts another
         * peer. */
        hints->peers[slot(from, i)].ip = variant == 0 ? (struct ip){ .family = IP_NONE } : *from;
        hints->peers[slot(from, i)].variant = variant;
}
