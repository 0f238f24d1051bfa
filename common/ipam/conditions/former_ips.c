/* SPDX-License-Identifier: Apache-2.0 */
/* Implements former_ips.h. Pure: no I/O, clock or logging. */
#include "common/ipam/conditions/former_ips.h"

#include <stdio.h>
#include <string.h>

#include "common/base/json.h"

#define SEPARATOR ", "
#define TEMPORARY "a temporary replacement"

/* The texts are part of the stored format. */
static const struct {
        const char *name, *text;
} causes[] = {
        [FORMER_CONFIGURATION] = { "configuration", "taken away by the configuration at " },
        [FORMER_REQUEST] = { "request", "given up by the request of the Service at " },
        [FORMER_TYPE] = { "type", "given up by a change of the type at " },
        [FORMER_SHARING] = { "sharing", "left to a Service that cannot share it at " },
        [FORMER_STATUS] = { "status", "replaced by another client in the status at " },
        [FORMER_RECLAIM] = { "reclaim", "replaced by kubectl metallb reclaim at " },
};

const char *former_ips_cause_name(enum former_cause cause)
{
        return causes[cause].name;
}

void former_ips_format_note(struct buf *out, const struct former_ip *x)
{
        char at[32];

        if (x->cause != FORMER_UNKNOWN)
                buf_addf(out, " (%s%s%s)", x->is_temporary ? TEMPORARY SEPARATOR : "", causes[x->cause].text,
                        json_time_format(x->lost_s, at));
        else if (x->is_temporary)
                buf_adds(out, " (" TEMPORARY ")");
}

const char *former_ips_format(struct arena *a, const struct former_ips *l)
{
        CLEANUP(buf_fini) struct buf out = {};
        char text[IP_TEXT_MAX];

        if (l->n == 0)
                return nullptr;
        for (size_t i = 0; i < l->n; i++) {
                buf_addf(&out, "%s%s", i ? SEPARATOR : "Most recent first: ", ip_format(&l->v[i].ip, text));
                former_ips_format_note(&out, &l->v[i]);
        }
        return arena_dup(a, buf_str(&out));
}

/* Advances *@p past @text if it begins with that. */
static bool skip(const char **p, const char *text)
{
        const bool is_there = strncmp(*p, text, strlen(text)) == 0;

        *p += is_there ? strlen(text) : 0;
        return is_there;
}

/* Reads the note at @p, if there is one. A cause counts only together with its time. */
static void parse_note(struct former_ip *x, const char *p)
{
        size_t cause = FORMER_UNKNOWN + 1;
        char at[32];

        if (!skip(&p, " ("))
                return;
        x->is_temporary = skip(&p, TEMPORARY);
        (void)skip(&p, SEPARATOR);
        while (cause < ARRAY_LEN(causes) && !skip(&p, causes[cause].text))
                cause++;
        if (cause == ARRAY_LEN(causes))
                return;
        (void)snprintf(at, sizeof(at), "%.*s", (int)strcspn(p, ")"), p);
        if (json_time(at, &x->lost_s) == 0)
                x->cause = (enum former_cause)cause;
}

struct former_ips former_ips_parse(const char *message)
{
        struct former_ips l = {};
        size_t n_of_family[2] = {};

        for (const char *word = message; *word; word += strspn(word, SEPARATOR)) {
                const size_t len = strcspn(word, SEPARATOR);
                struct former_ip x = { .cause = FORMER_UNKNOWN };
                const bool is_ip = ip_parse_n(&x.ip, word, len) == 0;

                word += len;
                if (!is_ip)
                        continue;
                if (n_of_family[x.ip.family == IP_V6]++ >= FORMER_IPS_PER_FAMILY)
                        continue;
                parse_note(&x, word);
                l.v[l.n++] = x;
        }
        return l;
}

const char *former_ips_message(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, FORMER_IPS_TYPE);

        return c ? c->message : "";
}

const struct former_ip *former_ips_find(const struct former_ips *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n; i++)
                if (ip_equal(&l->v[i].ip, ip))
                        return &l->v[i];
        return nullptr;
}

const char *former_ips_undo_command(struct arena *a, const char *selection, int64_t lost_s)
{
        char at[32];

        return arena_printf(a, "kubectl metallb reclaim %s --at %s", selection, json_time_format(lost_s, at));
}
