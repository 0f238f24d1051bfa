/* SPDX-License-Identifier: Apache-2.0 */
/* Implements ip_pair.h. Pure: no I/O, clock or logging. */
#include "common/base/ip_pair.h"

#include <stdio.h>
#include <string.h>

void ip_pair_add(struct ip_pair *p, const struct ip *ip)
{
        struct ip *slot = &p->v[ip->family == IP_V6];

        if (slot->family == IP_NONE)
                *slot = *ip;
}

bool ip_pair_has(const struct ip_pair *p, const struct ip *ip)
{
        return ip->family != IP_NONE && ip_equal(&p->v[ip->family == IP_V6], ip);
}

bool ip_pair_is_empty(const struct ip_pair *p)
{
        return p->v[0].family == IP_NONE && p->v[1].family == IP_NONE;
}

bool ip_pair_equal(const struct ip_pair *a, const struct ip_pair *b)
{
        return ip_equal(&a->v[0], &b->v[0]) && ip_equal(&a->v[1], &b->v[1]);
}

struct ip_pair ip_pair_intersect(const struct ip_pair *a, const struct ip_pair *b)
{
        struct ip_pair both = {};

        for (size_t f = 0; f < ARRAY_LEN(a->v); f++)
                if (ip_pair_has(b, &a->v[f]))
                        both.v[f] = a->v[f];
        return both;
}

struct ip_pair ip_pair_parse(const char *text, size_t len)
{
        struct ip_pair p = {};

        for (size_t i = 0, at = 0; i < ARRAY_LEN(p.v) && at < len; i++) {
                const char *comma = memchr(text + at, ',', len - at);
                const size_t end = comma ? (size_t)(comma - text) : len;
                struct ip ip;

                if (ip_parse_n(&ip, text + at, end - at) == 0)
                        ip_pair_add(&p, &ip);
                at = end + 1;
        }
        return p;
}

const char *ip_pair_format(const struct ip_pair *p, char out[static IP_PAIR_TEXT_MAX])
{
        char text[2][IP_TEXT_MAX] = { "", "" };

        for (size_t f = 0; f < ARRAY_LEN(p->v); f++)
                if (p->v[f].family != IP_NONE)
                        ip_format(&p->v[f], text[f]);
        (void)snprintf(out, IP_PAIR_TEXT_MAX, "%s%s%s", text[0], *text[0] && *text[1] ? "," : "", text[1]);
        return out;
}
