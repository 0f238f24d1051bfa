/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads the part of the Announced condition's message that says who announces. A condition has no other field for
 * that, so it is a stored format. Pure: no I/O, clock or logging. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/diagnose/condition.h"

#define NODES_PREFIX "announced by "
/* The message names neither the nodes nor the peers of BGP. Every node announces most Services, so the restart of one
 * speaker would rewrite all of them. */
#define BY_BGP "by BGP"

void announced_append_message(struct announced_result *result, const char *fmt, ...)
{
        size_t n = strlen(result->message);
        va_list ap;

        va_start(ap, fmt);
        /* Truncation is acceptable in a human-readable message. */
        (void)vsnprintf(result->message + n, sizeof(result->message) - n, fmt, ap);
        va_end(ap);
        for (char *c = result->message + n; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
}

void announced_format_nodes(struct announced_result *ret, const char *const *nodes, size_t n)
{
        *ret = (struct announced_result){ .reason = "Announced" };
        announced_append_message(ret, NODES_PREFIX "%s", n > 1 ? "the nodes " : "node ");
        for (size_t i = 0; i < n; i++) {
                if (i > 0)
                        announced_append_message(ret, i + 1 < n ? ", " : " and ");
                announced_append_message(ret, "\"%s\"", nodes[i]);
        }
}

void announced_append_bgp(struct announced_result *result)
{
        announced_append_message(result, "%s " BY_BGP, result->message[0] != '\0' ? " and" : "announced");
}

bool announced_names_bgp(const char *message)
{
        return strstr(message, BY_BGP) != nullptr;
}

bool announced_names_announcers(const char *message)
{
        return strncmp(message, NODES_PREFIX, strlen(NODES_PREFIX)) == 0;
}

/* Only the first run of quoted names counts, because later text may quote a pool. */
const char *announced_next_node(const char *message, const char *previous, size_t *ret_len)
{
        const char *after = previous ? strchr(previous, '"') + 1 : nullptr;
        const char *open = after ? after + strspn(after, ", and") : strchr(message, '"');
        const char *close = open && *open == '"' ? strchr(open + 1, '"') : nullptr;

        if (!close) /* A message may also have been truncated. */
                return nullptr;
        *ret_len = (size_t)(close - open - 1);
        return open + 1;
}
