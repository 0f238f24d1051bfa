/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the command-line parser. The value syntax follows Go's strconv package. */
#include "common/base/flags.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/radix.h"

/* Exactly the spellings that Go's strconv.ParseBool accepts. */
static const struct {
        const char *text;
        bool value;
} bools[] = {
        { "1", true },
        { "t", true },
        { "T", true },
        { "true", true },
        { "TRUE", true },
        { "True", true },
        { "0", false },
        { "f", false },
        { "F", false },
        { "false", false },
        { "FALSE", false },
        { "False", false },
};

bool flags_parse_bool(bool *ret, const char *text)
{
        for (size_t i = 0; i < ARRAY_LEN(bools); i++) {
                if (strcmp(text, bools[i].text) == 0) {
                        *ret = bools[i].value;
                        return true;
                }
        }
        return false;
}

/* Parses like Go's strconv.ParseInt with base 0, except that underscores are not accepted. */
static bool parse_int(int *ret, const char *text)
{
        double n;
        const bool is_valid = radix_parse(&n, text) && n >= -INT_MAX && n <= INT_MAX;

        if (is_valid)
                *ret = (int)n;
        return is_valid;
}

/* Parses @text and stores the value in the flag's field. @origin names the source of the value in error
 * messages: "flag --port" or "$METALLB_PORT". */
static int store_value(
        void *options, const struct flag_def *d, const char *text, const char *origin, struct err *e)
{
        char *field = (char *)options + d->offset;
        bool b;
        int i;

        switch (d->type) {
        case FLAG_TYPE_STRING: memcpy(field, &text, sizeof(text)); return 0;
        case FLAG_TYPE_BOOL:
                if (!flags_parse_bool(&b, text))
                        return err_set(e, -EINVAL, "invalid boolean value \"%s\" for %s", text, origin);
                memcpy(field, &b, sizeof(b));
                return 0;
        case FLAG_TYPE_INT:
                if (!parse_int(&i, text))
                        return err_set(
                                e, -EINVAL, "invalid value \"%s\" for %s: not an integer", text, origin);
                if (i < d->min || i > d->max)
                        return err_set(e, -EINVAL, "invalid value \"%s\" for %s: must be %d to %d", text,
                                origin, d->min, d->max);
                memcpy(field, &i, sizeof(i));
                return 0;
        }
        return -EINVAL;
}

static int store_default(void *options, const struct flag_set *set, const struct flag_def *d, struct err *e)
{
        static const char *const zero[] = { "", "false", "0" };
        const char *text = set->env && d->env ? set->env(d->env) : nullptr;
        char origin[80];

        (void)snprintf(origin, sizeof(origin), "$%s", d->env ? d->env : d->name);
        if (text && *text)
                return store_value(options, d, text, origin, e);
        return store_value(options, d, d->default_value ? d->default_value : zero[d->type], origin, e);
}

static const struct flag_def *find_flag(const struct flag_set *set, const char *name, size_t len)
{
        for (size_t i = 0; i < set->n_defs; i++)
                if (strlen(set->defs[i].name) == len && memcmp(set->defs[i].name, name, len) == 0)
                        return &set->defs[i];
        return nullptr;
}

static void note_ignored(struct flags_result *result, const char *before, const char *arg, const char *after)
{
        size_t len = strlen(result->ignored);

        (void)snprintf(result->ignored + len, sizeof(result->ignored) - len, "%s%s%s%s", len ? ", " : "",
                before, arg, after);
}

struct flags_parser {
        int argc, next;
        char *const *argv;
        uint64_t seen; /* Bit i is set if flag i of the table was on the command line. */
};

static bool is_help(const char *name, size_t len)
{
        return (len == 4 && memcmp(name, "help", 4) == 0) || (len == 1 && *name == 'h');
}

/* Returns the value of the flag @d, or nullptr if it is missing. @rest is the text that follows the flag's
 * name. */
static const char *take_value(struct flags_parser *parser, const struct flag_def *d, const char *rest)
{
        if (*rest == '=')
                return rest + 1;
        if (d->type == FLAG_TYPE_BOOL)
                return "true";
        if (parser->next == parser->argc)
                return nullptr;
        return parser->argv[parser->next++];
}

/* Parses the flag at argv[next] and advances past the flag and its value. */
static int parse_flag(struct flags_parser *parser, struct flags_result *result, void *options,
        const struct flag_set *set, struct err *e)
{
        const char *arg = parser->argv[parser->next++], *name = arg + 1 + (arg[1] == '-'), *value;
        size_t len = strcspn(name, "=");
        const struct flag_def *d = find_flag(set, name, len);
        char origin[80];
        bool repeated;

        if (len == 0 || *name == '-')
                return err_set(e, -EINVAL, "bad flag syntax: %s", arg);
        if (!d && is_help(name, len)) {
                result->help = true;
                return 0;
        }
        if (!d)
                return err_set(
                        e, -EINVAL, "flag provided but not defined: -%.*s", (int)MIN(len, (size_t)100), name);
        value = take_value(parser, d, name + len);
        if (!value)
                return err_set(e, -EINVAL, "flag needs an argument: -%s", d->name);
        repeated = parser->seen >> (d - set->defs) & 1;
        parser->seen |= UINT64_C(1) << (d - set->defs);
        if (d->ignored) {
                if (!repeated)
                        note_ignored(result, "--", d->name, "");
                return 0;
        }
        (void)snprintf(origin, sizeof(origin), "flag -%s", d->name);
        return store_value(options, d, value, origin, e);
}

int flags_parse(struct flags_result *ret, void *options, const struct flag_set *set, int argc,
        char *const *argv, struct err *e)
{
        struct flags_parser parser = { argc, 1, argv, 0 };
        struct flags_result result = {};
        int r;

        assert(set->n_defs <= FLAGS_MAX);
        while (parser.next < argc && argv[parser.next][0] == '-' && argv[parser.next][1] != '\0' &&
                !result.help) {
                if (strcmp(argv[parser.next], "--") == 0) {
                        parser.next++;
                        break;
                }
                r = parse_flag(&parser, &result, options, set, e);
                if (r < 0)
                        return r;
        }
        for (size_t i = 0; i < set->n_defs && !result.help; i++) {
                if (set->defs[i].ignored || parser.seen >> i & 1)
                        continue;
                r = store_default(options, set, &set->defs[i], e);
                if (r < 0)
                        return r;
        }
        if (parser.next < argc && !result.help)
                note_ignored(&result, "all from '", argv[parser.next], "' on");
        *ret = result;
        return 0;
}

void flags_usage(struct buf *out, const struct flag_set *set, const char *program)
{
        static const char *const types[] = { " string", "", " int" };
        const char *sep = "\nAccepted for compatibility, without effect: ";

        buf_addf(out, "Usage of %s:\n", program);
        for (size_t i = 0; i < set->n_defs; i++) {
                const struct flag_def *d = &set->defs[i];

                if (d->ignored)
                        continue;
                buf_addf(out, "  --%s%s\n        %s", d->name, types[d->type], d->help);
                if (d->env)
                        buf_addf(out, " [$%s]", d->env);
                if (d->default_value && *d->default_value)
                        buf_addf(out, " (default %s)", d->default_value);
                buf_addc(out, '\n');
        }
        for (size_t i = 0; i < set->n_defs; i++) {
                if (!set->defs[i].ignored)
                        continue;
                buf_addf(out, "%s--%s", sep, set->defs[i].name);
                sep = ", ";
        }
        if (*sep == ',')
                buf_addc(out, '\n');
}
