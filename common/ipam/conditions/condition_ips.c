/* SPDX-License-Identifier: Apache-2.0 */
/* Implements condition_ips.h. Pure: no I/O, clock or logging. */
#include "common/ipam/conditions/condition_ips.h"

#include <stdio.h>
#include <string.h>

const char *condition_ips_format(const struct ip *ips, size_t n, char out[static CONDITION_IPS_TEXT_MAX])
{
        char ip[2][IP_TEXT_MAX] = { "", "" };

        assert(n <= ARRAY_LEN(ip));
        for (size_t i = 0; i < n; i++)
                ip_format(&ips[i], ip[i]);
        if (n == 2)
                (void)snprintf(out, CONDITION_IPS_TEXT_MAX, "[\"%s\" \"%s\"]", ip[0], ip[1]);
        else
                (void)snprintf(out, CONDITION_IPS_TEXT_MAX, n ? "[\"%s\"]" : "[]%s", ip[0]);
        return out;
}

/* Parses a quoted IP at @p. Returns the text after it, or nullptr. */
static const char *parse_quoted(struct ip *ret, const char *p)
{
        size_t len = *p == '"' ? strcspn(p + 1, "\"") : 0;

        return len > 0 && p[1 + len] == '"' && ip_parse_n(ret, p + 1, len) == 0 ? p + len + 2 : nullptr;
}

/* Appends the IPs of the list that begins at @open, if it is well-formed. */
static void add_list(struct condition_ips *l, const char *open)
{
        struct ip ips[2];
        const char *p = parse_quoted(&ips[0], open + 1);
        size_t n = 1;

        if (p && *p == ' ')
                p = parse_quoted(&ips[n++], p + 1);
        for (size_t i = 0; p && *p == ']' && i < n && l->n < ARRAY_LEN(l->v); i++)
                l->v[l->n++] = ips[i];
}

struct condition_ips condition_ips_parse(const char *message)
{
        struct condition_ips l = {};

        for (const char *open = strchr(message, '['); open; open = strchr(open + 1, '['))
                add_list(&l, open);
        return l;
}

struct condition_ips condition_ips_parse_assigned(const char *message)
{
        static const char *const starts[] = { CONDITION_IPS_ASSIGNED "[", CONDITION_IPS_KEPT "[" };
        struct condition_ips l = {};

        for (size_t i = 0; i < ARRAY_LEN(starts); i++)
                if (strncmp(message, starts[i], strlen(starts[i])) == 0)
                        add_list(&l, strchr(message, '['));
        return l;
}

bool condition_ips_has(const struct condition_ips *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n; i++)
                if (ip_equal(&l->v[i], ip))
                        return true;
        return false;
}

bool condition_ips_refused_node_ip(const char *message, const struct ip *ip)
{
        /* In these two messages, the Service requested no IP and the node's IP is only a hint. */
        bool is_hint = strstr(message, CONDITION_IPS_NONE_AVAILABLE) || condition_ips_lacks_family(message);
        char text[IP_TEXT_MAX], refusal[IP_TEXT_MAX + 32];

        if (is_hint)
                return false;
        (void)snprintf(refusal, sizeof(refusal), " %s " CONDITION_IPS_OF_NODE, ip_format(ip, text));
        return strstr(message, refusal) || strstr(message, refusal + 1) == message;
}

bool condition_ips_lacks_family(const char *message)
{
        return strstr(message, CONDITION_IPS_ONE_FAMILY) != nullptr;
}

bool condition_ips_names_cool_down(const char *message)
{
        return strstr(message, CONDITION_IPS_IN_COOL_DOWN) != nullptr;
}
