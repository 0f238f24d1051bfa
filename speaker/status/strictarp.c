/* SPDX-License-Identifier: Apache-2.0 */
#include "speaker/status/strictarp.h"

#include <stdio.h>
#include <string.h>

bool strictarp_is_off(unsigned all, unsigned own)
{
        switch (MAX(all, own)) {
        case 1: /* only for what the interface itself has */
        case 2: /* ... and only to its subnet */
        case 8: return false; /* for nothing */
        default: return true; /* 3: all but addresses of scope host; 4 to 7 mean nothing yet */
        }
}

void strictarp_add(struct strictarp *s, const char *link, const struct ip *ip)
{
        if (strcmp(link, "lo") == 0 || s->n == STRICTARP_MAX)
                return;
        s->v[s->n].ip = *ip;
        (void)snprintf(s->v[s->n++].link, sizeof(s->v[0].link), "%s", link); /* no name is longer */
}

bool strictarp_equal(const struct strictarp *a, const struct strictarp *b)
{
        return a->n == b->n && memcmp(a->v, b->v, a->n * sizeof(a->v[0])) == 0;
}
