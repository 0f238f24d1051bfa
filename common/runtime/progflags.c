/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the defaults that link --port and --metrics-plain-http, by parsing a second time with a modified
 * table. Pure: no I/O, clock or logging. */
#include "common/runtime/progflags.h"

#include <assert.h>
#include <string.h>

constexpr int PORT_PLAIN = 7472;
#define PORT_PLAIN_TEXT "7472"

static const void *option_field(const void *options, const struct flag_set *set, const char *name)
{
        for (size_t i = 0; i < set->n_defs; i++)
                if (strcmp(set->defs[i].name, name) == 0)
                        return (const char *)options + set->defs[i].offset;
        assert(!"a flag of PROGFLAGS");
        return nullptr;
}

int progflags_parse(struct flags_result *ret, void *options, const struct flag_set *set, int argc,
        char *const *argv, struct err *e)
{
        struct flag_def defs[FLAGS_MAX];
        const struct flag_set adjusted_set = { .defs = defs, .n_defs = set->n_defs, .env = set->env };
        const int *port = option_field(options, set, "port");
        const bool *plain = option_field(options, set, "metrics-plain-http");
        int r = flags_parse(ret, options, set, argc, argv, e);
        bool was_plain;

        if (r < 0 || ret->help || (!*plain && *port != PORT_PLAIN))
                return r;
        was_plain = *plain;
        assert(set->n_defs <= ARRAY_LEN(defs));
        memcpy(defs, set->defs, set->n_defs * sizeof(*defs));
        for (size_t i = 0; i < set->n_defs; i++) {
                /* Change only the defaults, so that explicit flags still win. */
                if (was_plain && strcmp(defs[i].name, "port") == 0)
                        defs[i].default_value = PORT_PLAIN_TEXT;
                if (!was_plain && strcmp(defs[i].name, "metrics-plain-http") == 0)
                        defs[i].default_value = "true";
        }
        return flags_parse(ret, options, &adjusted_set, argc, argv, e);
}
