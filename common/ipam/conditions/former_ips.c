/* SPDX-License-Identifier: Apache-2.0 */
/* Implements former_ips.h. Pure: no I/O, clock or logging. */
#include "common/ipam/conditions/former_ips.h"

#include <string.h>

#include "common/base/buf.h"

#define SEPARATOR ", "

const char *former_ips_format(struct arena *a, const struct former_ips *l)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT;
        char text[IP_TEXT_MAX];

        if (l->n == 0)
                return NULL;
        for (size_t i = 0; i < l->n; i++)
                buf_addf(&out, "%s%s", i ? SEPARATOR : "Most recent first: ", ip_format(&l->v[i], text));
        return arena_dup(a, buf_str(&out));
}

struct former_ips former_ips_parse(const char *message)
{
        struct former_ips l = { .n = 0 };
        size_t n_of_family[2] = { 0, 0 };

        for (const char *word = message; *word; word += strspn(word, SEPARATOR)) {
                const size_t len = strcspn(word, SEPARATOR);
                struct ip ip;
                const bool is_ip = ip_parse_n(&ip, word, len) == 0;

                word += len;
                if (!is_ip)
                        continue;
                if (n_of_family[ip.family == IP_V6]++ < FORMER_IPS_PER_FAMILY)
                        l.v[l.n++] = ip;
        }
        return l;
}

const char *former_ips_message(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, FORMER_IPS_TYPE);

        return c ? c->message : "";
}

bool former_ips_has(const struct former_ips *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n; i++)
                if (ip_equal(&l->v[i], ip))
                        return true;
        return false;
}
