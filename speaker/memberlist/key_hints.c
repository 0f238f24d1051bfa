/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the key hints as a fixed-size hash table with linear probing. Pure: no I/O, clock or logging. */
#include "speaker/memberlist/key_hints.h"

#define NEAR 16 /* number of consecutive slots in which an address may be stored */

static size_t slot(const struct ip *ip, size_t i)
{
        return (ip_hash(ip) + i) % DIALECT_SLOTS;
}

static size_t find(const struct dialect *d, const struct ip *ip)
{
        size_t i = 0;

        while (i < NEAR && !ip_equal(&d->peers[slot(ip, i)].ip, ip))
                i++;
        return i;
}

unsigned dialect_of(const struct dialect *d, const struct ip *to)
{
        size_t i = find(d, to);

        return to->family != IP_NONE && i < NEAR ? d->peers[slot(to, i)].form : 0;
}

void dialect_heard(struct dialect *d, const struct ip *from, unsigned form)
{
        size_t i = find(d, from);

        if (from->family == IP_NONE || (form == 0 && i == NEAR))
                return;
        if (i == NEAR)
                for (i = 0; i < NEAR - 1 && d->peers[slot(from, i)].ip.family != IP_NONE;)
                        i++;
        /* If no slot was free, this overwrites the last one and evicts another peer. */
        d->peers[slot(from, i)].ip = form == 0 ? (struct ip){ .family = IP_NONE } : *from;
        d->peers[slot(from, i)].form = form;
}
