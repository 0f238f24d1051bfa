/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the command-line parser: syntax, precedence, error messages and usage text. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/base/flags.h"
#include "test/lib/unit.h"

struct options {
        const char *ns;
        bool wan;
        int port;
        int level;
        bool on;
};

static const struct flag_def defs[] = {
        FLAG_STRING("namespace", struct options, ns, "metallb-system", "X_NAMESPACE", "own namespace"),
        FLAG_BOOL("wan", struct options, wan, nullptr, nullptr, "use the wide-area timing"),
        FLAG_INT("port", struct options, port, "9120", "X_PORT", 0, 65535, "port for metrics"),
        FLAG_INT("level", struct options, level, nullptr, nullptr, -3, 3, "how much"),
        FLAG_BOOL("on", struct options, on, "true", "X_ON", "a bool that is on"),
        FLAG_IGNORED("host", false),
        FLAG_IGNORED("ho", false),
        FLAG_IGNORED("enable-pprof", true),
};

static const char *env_text; /* The fake environment: one "NAME=value" entry, or nullptr. */

static char *fake_env(const char *name)
{
        size_t n = strlen(name);

        if (!env_text || strncmp(env_text, name, n) != 0 || env_text[n] != '=')
                return nullptr;
        return (char *)(uintptr_t)(env_text + n + 1);
}

static const struct flag_set set = { defs, ARRAY_LEN(defs), fake_env };

static const struct {
        const char *name;
        const char *args[8];
        const char *env;
        struct options want;
        const char *ignored;
} good_cases[] = {
        { "nothing", {}, nullptr, { "metallb-system", false, 9120, 0, true }, "" },
        { "one dash", { "-port=1" }, nullptr, { "metallb-system", false, 1, 0, true }, "" },
        { "two dashes", { "--port=1" }, nullptr, { "metallb-system", false, 1, 0, true }, "" },
        { "value apart", { "--port", "2", "-namespace", "x" }, nullptr, { "x", false, 2, 0, true }, "" },
        { "value looks like a flag", { "--namespace", "-x" }, nullptr, { "-x", false, 9120, 0, true }, "" },
        { "empty value", { "--namespace=" }, nullptr, { "", false, 9120, 0, true }, "" },
        { "value with =", { "--namespace=a=b" }, nullptr, { "a=b", false, 9120, 0, true }, "" },
        { "last wins", { "--port=1", "--port=2" }, nullptr, { "metallb-system", false, 2, 0, true }, "" },
        { "bool", { "--wan" }, nullptr, { "metallb-system", true, 9120, 0, true }, "" },
        { "bool off", { "--wan", "--wan=F", "--on=False" }, nullptr,
                { "metallb-system", false, 9120, 0, false }, "" },
        { "bool takes no next", { "--wan", "false", "--port=1" }, nullptr,
                { "metallb-system", true, 9120, 0, true }, "all from 'false' on" },
        { "range ends", { "--port=65535", "--level=-3" }, nullptr,
                { "metallb-system", false, 65535, -3, true }, "" },
        { "hex, octal, binary", { "--port=0x1F", "--level=0b11" }, nullptr,
                { "metallb-system", false, 31, 3, true }, "" },
        { "octal both ways", { "--port=017", "--level=0o3" }, nullptr,
                { "metallb-system", false, 15, 3, true }, "" },
        { "plus", { "--port=+0" }, nullptr, { "metallb-system", false, 0, 0, true }, "" },
        { "two dashes end", { "--port=1", "--", "--port=2" }, nullptr,
                { "metallb-system", false, 1, 0, true }, "all from '--port=2' on" },
        { "one dash ends", { "-", "--port=2" }, nullptr, { "metallb-system", false, 9120, 0, true },
                "all from '-' on" },
        { "empty argument ends", { "", "--port=2" }, nullptr, { "metallb-system", false, 9120, 0, true },
                "all from '' on" },
        { "environment", {}, "X_NAMESPACE=lb", { "lb", false, 9120, 0, true }, "" },
        { "environment number", {}, "X_PORT=7472", { "metallb-system", false, 7472, 0, true }, "" },
        { "environment bool", {}, "X_ON=0", { "metallb-system", false, 9120, 0, false }, "" },
        { "empty environment", {}, "X_PORT=", { "metallb-system", false, 9120, 0, true }, "" },
        { "flag beats environment", { "--port=1" }, "X_PORT=2", { "metallb-system", false, 1, 0, true }, "" },
        { "flag hides environment", { "--port=1" }, "X_PORT=nonsense",
                { "metallb-system", false, 1, 0, true }, "" },
        { "ignored flags", { "--host=x", "--enable-pprof", "--ho", "y", "-host", "x", "--ho=2" }, nullptr,
                { "metallb-system", false, 9120, 0, true }, "--host, --enable-pprof, --ho" },
        { "ignored flags and arguments", { "--host=x", "--wan", "true", "--port=1" }, nullptr,
                { "metallb-system", true, 9120, 0, true }, "--host, all from 'true' on" },
};

static int parse(struct flags_result *result, struct options *o, const char *const args[8], struct err *e)
{
        char *argv[10] = { (char *)(uintptr_t)"prog" };
        int argc = 1;

        for (; argc < 9 && args[argc - 1]; argc++)
                argv[argc] = (char *)(uintptr_t)args[argc - 1];
        return flags_parse(result, o, &set, argc, argv, e);
}

TEST(accepts_valid_command_lines, .rows = ARRAY_LEN(good_cases))
{
        const struct options *want = &good_cases[_i].want;
        struct flags_result result;
        struct options o = {};
        struct err e = {};
        int r;

        env_text = good_cases[_i].env;
        r = parse(&result, &o, good_cases[_i].args, &e);
        ck_assert_msg(r == 0, "%s: %s", good_cases[_i].name, e.text);
        ck_assert_str_eq(o.ns, want->ns);
        ck_assert_int_eq(o.wan, want->wan);
        ck_assert_int_eq(o.port, want->port);
        ck_assert_int_eq(o.level, want->level);
        ck_assert_int_eq(o.on, want->on);
        ck_assert_str_eq(result.ignored, good_cases[_i].ignored);
        ck_assert(!result.help);
}

static const struct {
        const char *args[8];
        const char *env, *want;
} bad_cases[] = {
        { { "--nope" }, nullptr, "flag provided but not defined: -nope" },
        { { "-nope=1" }, nullptr, "flag provided but not defined: -nope" },
        { { "--por" }, nullptr, "flag provided but not defined: -por" },
        { { "--ports=1" }, nullptr, "flag provided but not defined: -ports" },
        { { "---port=1" }, nullptr, "bad flag syntax: ---port=1" },
        { { "--=1" }, nullptr, "bad flag syntax: --=1" },
        { { "-=1" }, nullptr, "bad flag syntax: -=1" },
        { { "--port" }, nullptr, "flag needs an argument: -port" },
        { { "--host" }, nullptr, "flag needs an argument: -host" },
        { { "--wan=" }, nullptr, "invalid boolean value \"\" for flag -wan" },
        { { "--wan=yes" }, nullptr, "invalid boolean value \"yes\" for flag -wan" },
        { { "--wan=tRUE" }, nullptr, "invalid boolean value \"tRUE\" for flag -wan" },
        { { "--port=" }, nullptr, "invalid value \"\" for flag -port: not an integer" },
        { { "--port=x" }, nullptr, "invalid value \"x\" for flag -port: not an integer" },
        { { "--port=1 " }, nullptr, "invalid value \"1 \" for flag -port: not an integer" },
        { { "--port=0x" }, nullptr, "invalid value \"0x\" for flag -port: not an integer" },
        { { "--port=0x0x10" }, nullptr, "invalid value \"0x0x10\" for flag -port: not an integer" },
        { { "--port=08" }, nullptr, "invalid value \"08\" for flag -port: not an integer" },
        { { "--port=-" }, nullptr, "invalid value \"-\" for flag -port: not an integer" },
        { { "--port=-1" }, nullptr, "invalid value \"-1\" for flag -port: must be 0 to 65535" },
        { { "--port=65536" }, nullptr, "invalid value \"65536\" for flag -port: must be 0 to 65535" },
        { { "--port=2147483648" }, nullptr, "invalid value \"2147483648\" for flag -port: not an integer" },
        { { "--port=99999999999999999999999" }, nullptr,
                "invalid value \"99999999999999999999999\" for flag -port: not an integer" },
        { { "--level=4" }, nullptr, "invalid value \"4\" for flag -level: must be -3 to 3" },
        { {}, "X_PORT=tcp", "invalid value \"tcp\" for $X_PORT: not an integer" },
        { {}, "X_ON=on", "invalid boolean value \"on\" for $X_ON" },
};

TEST(rejects_invalid_command_lines, .rows = ARRAY_LEN(bad_cases))
{
        struct flags_result result = { .ignored = "untouched" };
        struct options o = {};
        struct err e = {};

        env_text = bad_cases[_i].env;
        ck_assert_int_eq(parse(&result, &o, bad_cases[_i].args, &e), -EINVAL);
        ck_assert_str_eq(e.text, bad_cases[_i].want);
        ck_assert_str_eq(result.ignored, "untouched");
}

TEST(recognizes_help_flags, .rows = 6)
{
        static const char *const help_args[][8] = { { "-h" }, { "--h" }, { "-help" }, { "--help" },
                { "--help=1", "--nope" }, { "--port=1", "-h", "--port" } };
        struct flags_result result = {};
        struct options o = {};
        struct err e = {};

        ck_assert_int_eq(parse(&result, &o, help_args[_i], &e), 0);
        ck_assert(result.help);
        env_text = "X_PORT=nonsense";
        ck_assert_int_eq(parse(&result, &o, help_args[_i], &e), 0);
}

TEST(long_list_of_ignored_flags_is_truncated)
{
        static char names[40][24];
        static struct flag_def many[ARRAY_LEN(names)];
        static const struct flag_set big = { many, ARRAY_LEN(names), nullptr };
        char args[ARRAY_LEN(names)][32], *argv[ARRAY_LEN(names) + 1] = { args[0] };
        struct flags_result result;
        struct err e = {};

        for (unsigned i = 0; i < ARRAY_LEN(names); i++) {
                (void)snprintf(names[i], sizeof(names[i]), "obsolete-%u", i);
                (void)snprintf(args[i], sizeof(args[i]), "--obsolete-%u", i);
                many[i] = (struct flag_def)FLAG_IGNORED(names[i], true);
                argv[i + 1] = args[i];
        }
        ck_assert_int_eq(flags_parse(&result, nullptr, &big, ARRAY_LEN(names) + 1, argv, &e), 0);
        ck_assert_uint_eq(strlen(result.ignored), sizeof(result.ignored) - 1);
}

TEST(prints_usage)
{
        CLEANUP(buf_fini) struct buf out = {};

        flags_usage(&out, &set, "speaker");
        ck_assert_str_eq(buf_str(&out),
                "Usage of speaker:\n"
                "  --namespace string\n        own namespace [$X_NAMESPACE] (default metallb-system)\n"
                "  --wan\n        use the wide-area timing\n"
                "  --port int\n        port for metrics [$X_PORT] (default 9120)\n"
                "  --level int\n        how much\n"
                "  --on\n        a bool that is on [$X_ON] (default true)\n"
                "\nAccepted for compatibility, without effect: --host, --ho, --enable-pprof\n");
}

UNIT_MAIN();
