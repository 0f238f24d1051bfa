/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* flags - parses a command line in the syntax of Go's flag package, driven by a static table. Pure: no I/O,
 * clock or logging.
 *
 *     struct options { int port; bool wan; const char *ns; };
 *     static const struct flag_def defs[] = {
 *         FLAG_INT("port", struct options, port, "7472", nullptr, 0, 65535, "port for metrics"),
 *         FLAG_BOOL("ml-wan-config", struct options, wan, nullptr, nullptr, "use the wide-area timing"),
 *         FLAG_STRING("namespace", struct options, ns, "", "METALLB_NAMESPACE", "own namespace"),
 *         FLAG_IGNORED("host", false),
 *     };
 *
 * - A flag starts with one or two dashes; there is no difference.
 * - A value is written "--x=v" or "--x v". A boolean flag is written "--x" or "--x=v".
 * - Parsing stops at "--" or at the first argument that is not a flag.
 * - If a flag is repeated, the last value wins.
 * - The command line takes precedence, then the environment variable (if set and not empty), then the default
 *   in the table.
 * - Integers may also be written as 0x1f, 0o17, 017 or 0b11.
 * - "-h" and "--help" request the usage text. */
#include "common/base/buf.h"
#include "common/base/err.h"

enum flag_type { FLAG_TYPE_STRING, FLAG_TYPE_BOOL, FLAG_TYPE_INT };

struct flag_def {
        const char *name;
        enum flag_type type;
        /* The flag is accepted and listed in flags_result.ignored, but has no effect. Used for flags of other
         * MetalLB versions and modes. */
        bool ignored;
        size_t offset; /* Offset of the field (const char *, bool or int) in the options struct. */
        const char *default_value; /* Default as text; nullptr means "", false or 0. */
        const char *env; /* Name of the environment variable, or nullptr. */
        int min, max; /* Inclusive range of an int flag. */
        const char *help;
};

/* Yields the offset of member @m in @T. Fails to compile unless the member has type @type. */
#define FLAG_OFFSET_(T, m, type) \
        (offsetof(T, m) + 0 * sizeof(char[_Generic(((T *)0)->m, type: 1, default: -1)]))

#define FLAG_STRING(name, T, m, initial, env, help) \
        { (name), FLAG_TYPE_STRING, false, FLAG_OFFSET_(T, m, const char *), (initial), (env), 0, 0, (help) }
#define FLAG_BOOL(name, T, m, initial, env, help) \
        { (name), FLAG_TYPE_BOOL, false, FLAG_OFFSET_(T, m, bool), (initial), (env), 0, 0, (help) }
#define FLAG_INT(name, T, m, initial, env, min, max, help) \
        { (name), FLAG_TYPE_INT, false, FLAG_OFFSET_(T, m, int), (initial), (env), (min), (max), (help) }
#define FLAG_IGNORED(name, is_bool) \
        { (name), (is_bool) ? FLAG_TYPE_BOOL : FLAG_TYPE_STRING, true, 0, nullptr, nullptr, 0, 0, nullptr }

constexpr int FLAGS_MAX = 64; /* Maximum number of flags in one table. */

struct flag_set {
        const struct flag_def *defs;
        size_t n_defs;
        char *(*env)(const char *name); /* getenv, or a test double; nullptr ignores the environment. */
};

struct flags_result {
        /* Help was requested: the caller prints the usage text and exits with 0. The caller's options struct
         * is then only partly filled in. */
        bool help;
        /* Describes the parts of the command line that have no effect, for example "--host, all from 'true'
         * on"; "" if there are none. These parts are the ignored flags and all arguments after the point
         * where parsing stopped (as in "--wan true"), which Go programs ignore silently. */
        char ignored[200];
};

/* Fills in every field of @options that the table lists. If a flag is on the command line, its environment
 * variable is not read. argv[0] is skipped. Strings are borrowed from @argv, the environment and the table.
 *
 * Returns 0, or -EINVAL with a message for the user. On error @options is incomplete, and the caller should
 * print the usage text (Go programs then exit with 2). */
int flags_parse(struct flags_result *ret, void *options, const struct flag_set *set, int argc,
        char *const *argv, struct err *e) MUST_CHECK;

/* Parses the value of a boolean flag. Returns false, and leaves *ret unchanged, if @text is not a boolean. */
bool flags_parse_bool(bool *ret, const char *text);

/* Appends the usage text: one paragraph per flag, in table order. Ignored flags are listed by name only, at
 * the end. */
void flags_usage(struct buf *out, const struct flag_set *set, const char *program);
