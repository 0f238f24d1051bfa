/* SPDX-License-Identifier: Apache-2.0 */
/* Implements options.h from two tables: commands[] and flags[]. */
#include "cli/options.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/duration.h"
#include "common/base/json.h"
#include "common/diagnose/completeness.h"

constexpr int SINCE_MAX_S = 10 * 365 * 24 * 3600;
#define FOR(c) (1u << (c))
constexpr unsigned FOR_ALL = 0xffffffffu;
constexpr unsigned FOR_SNAPSHOT_COMMANDS = FOR(CLI_CMD_STATUS) | FOR(CLI_CMD_WHY) | FOR(CLI_CMD_WHO) |
        FOR(CLI_CMD_POOLS) | FOR(CLI_CMD_SPEAKERS) | FOR(CLI_CMD_BGP) | FOR(CLI_CMD_PLAN) |
        FOR(CLI_CMD_RECLAIM) | FOR(CLI_CMD_CHECK);
constexpr unsigned FOR_CLUSTER_COMMANDS = FOR_SNAPSHOT_COMMANDS | FOR(CLI_CMD_BUG_REPORT);

static const struct {
        enum cli_command command;
        const char *name, *arg_name, *help;
        const char *examples; /* "%p" is replaced by the program name. */
} commands[] = {
        { CLI_CMD_STATUS, "status", nullptr, "Show all problems, then the Services, pools and speakers",
                "%p status\n%p status -n shop -o wide\n%p status -o json\n%p status --watch\n" },
        { CLI_CMD_WHY, "why", "SERVICE|IP",
                "Explain the state of a Service; the first line gives the cause and the fix",
                "%p why web -n shop\n%p why svc/web -A\n%p why 192.168.1.240\n%p why shop/web --from cluster.yaml\n" },
        { CLI_CMD_WHO, "who", "IP", "Show which Service has an IP and which node announces it",
                "%p who 192.168.1.240\n%p who fd00::240\n" },
        { CLI_CMD_POOLS, "pools", nullptr,
                "Show the usage and the advertisements of each pool, and who may use it",
                "%p pools\n%p pools -o wide    # adds the priority and the namespaces\n"
                "%p pools -n shop    # marks the pools that this namespace may use\n" },
        { CLI_CMD_SPEAKERS, "speakers", nullptr,
                "Show the version, interfaces and memberlist members of each speaker", "%p speakers\n" },
        { CLI_CMD_BGP, "bgp", nullptr, "Show the state, uptime, prefixes and last error of each BGP session",
                "%p bgp\n%p bgp -o json\n" },
        { CLI_CMD_PLAN, "plan", nullptr,
                "Show what applying pools, advertisements, BGP peers and Namespaces would change",
                "%p plan -f pools.yaml\n%p plan -f pools.yaml -f ads.yaml -o json\n"
                "%p plan -f all.yaml --prune              # as if all other objects were deleted\n" COMPLETENESS_SAVE_COMMAND
                " > now.yaml\n"
                "%p plan -f pools.yaml --from now.yaml    # without a cluster\n" },
        { CLI_CMD_RECLAIM, "reclaim", "[NAME...]",
                "Give Services back the IPs that a wrong change of the configuration took from them",
                "%p reclaim -A --dry-run\n%p reclaim -A --at 2027-01-04T09:12:40Z\n%p reclaim web api -n shop\n%p reclaim -n shop --since 72h --yes\n" },
        { CLI_CMD_CHECK, "check", nullptr,
                "Check the prerequisites and the configuration, before or after installing", "%p check\n" },
        { CLI_CMD_BUG_REPORT, "bug-report", "[FILE]",
                "Save versions, objects, node reports and logs, without Secrets, in a tar archive",
                "%p bug-report\n%p bug-report - > report.tar\n%p status --from report.tar\n" },
        { CLI_CMD_COMPLETION, "completion", "SHELL", "Print a completion script for bash, zsh or fish",
                "source <(%p completion bash)             # completes `kubectl-metallb`\nln -s kubectl-metallb kubectl_complete-metallb   # completes `kubectl metallb`\n" },
        { CLI_CMD_VERSION, "version", nullptr, "Print the version of this plugin", "%p version\n" },
        { CLI_CMD_HELP, "help", "[COMMAND]", "Show the help of a command", "%p help plan\n" },
};

enum cli_flag_id {
        F_NAMESPACE,
        F_ALL_NAMESPACES,
        F_INSTALL_NAMESPACE,
        F_KUBECONFIG,
        F_CONTEXT,
        F_AS,
        F_AS_GROUP,
        F_AS_UID,
        F_CLASS,
        F_IGNORE_EXCLUDE,
        F_OUTPUT,
        F_FILE,
        F_FROM,
        F_WATCH,
        F_PRUNE,
        F_AT,
        F_SINCE,
        F_DRY_RUN,
        F_YES,
        F_NO_COLOR,
        F_TIMEOUT,
        F_VERSION,
        F_HELP,
};

static const struct {
        enum cli_flag_id id;
        char short_name;
        /* value is the word that stands for the flag's argument in the help; nullptr for a boolean flag. */
        const char *name, *value;
        unsigned for_commands;
        const char *help;
} flags[] = {
        { F_NAMESPACE, 'n', "namespace", "NS", FOR_ALL,
                "why, status, reclaim: namespace of the Services. pools: show which pools it may use. Other commands: where to look for MetalLB first" },
        { F_ALL_NAMESPACES, 'A', "all-namespaces", nullptr, FOR_ALL,
                "Search all namespaces. This is the default, except for `why NAME` and `reclaim`" },
        { F_FILE, 'f', "filename", "FILE", FOR_SNAPSHOT_COMMANDS,
                "plan: YAML or JSON file or directory to apply; \"-\" is stdin. Other commands: same as --from" },
        { F_PRUNE, 0, "prune", nullptr, FOR(CLI_CMD_PLAN),
                "plan: treat pools, advertisements and BGP objects that are not in the files as deleted" },
        { F_AT, 0, "at", "TIME", FOR(CLI_CMD_RECLAIM),
                "reclaim: undo the change with this time, and no other. `status` lists the changes" },
        { F_SINCE, 0, "since", "DURATION", FOR(CLI_CMD_RECLAIM),
                "reclaim: undo all changes within this time. Default: the change of the last 24h, if there is only one" },
        { F_DRY_RUN, 0, "dry-run", nullptr, FOR(CLI_CMD_RECLAIM),
                "reclaim: show what would move, and change nothing" },
        { F_YES, 'y', "yes", nullptr, FOR(CLI_CMD_RECLAIM), "reclaim: do not ask before the Services move" },
        { F_OUTPUT, 'o', "output", "FORMAT", FOR_CLUSTER_COMMANDS | FOR(CLI_CMD_VERSION),
                "Output format: json, yaml, or wide for more rows and columns in status and pools" },
        { F_WATCH, 'w', "watch", nullptr, FOR(CLI_CMD_STATUS),
                "status: refresh every 2 seconds and print when the output changes" },
        { F_FROM, 0, "from", "FILE", FOR_SNAPSHOT_COMMANDS,
                "Read a bug report or saved objects (see `help plan`) instead of a cluster. Repeatable" },
        { F_INSTALL_NAMESPACE, 0, "metallb-namespace", "NS", FOR_CLUSTER_COMMANDS,
                "Namespace of the controller and the speakers. Default: $METALLB_NAMESPACE, or detected" },
        { F_CLASS, 0, "lb-class", "CLASS", FOR_SNAPSHOT_COMMANDS,
                "loadBalancerClass that the installation handles. Default: detected" },
        { F_IGNORE_EXCLUDE, 0, "ignore-exclude-lb", nullptr, FOR_SNAPSHOT_COMMANDS,
                "Assume that nodes with the exclude label also announce. Default: the speakers' setting" },
        { F_KUBECONFIG, 0, "kubeconfig", "FILE", FOR_ALL,
                "Kubeconfig file. Default: $KUBECONFIG, ~/.kube/config, or the Pod's ServiceAccount" },
        { F_CONTEXT, 0, "context", "NAME", FOR_ALL, "Kubeconfig context. Default: the current context" },
        { F_AS, 0, "as", "USER", FOR_ALL, "User or ServiceAccount to impersonate" },
        { F_AS_GROUP, 0, "as-group", "GROUP", FOR_ALL, "Group to impersonate. Repeatable; requires --as" },
        { F_AS_UID, 0, "as-uid", "UID", FOR_ALL, "UID to impersonate. Requires --as" },
        { F_TIMEOUT, 0, "timeout", "SECONDS", FOR_CLUSTER_COMMANDS,
                "Seconds to wait for the API server, from 1 to 3600. Default: 15" },
        { F_NO_COLOR, 0, "no-color", nullptr, FOR_CLUSTER_COMMANDS, "Disable colors, as $NO_COLOR does" },
        { F_VERSION, 0, "version", nullptr, FOR_ALL, "Print the version of this plugin" },
        { F_HELP, 'h', "help", nullptr, FOR_ALL, "Show help and examples" },
};

/* ---- Parsing ---- */

static int set_format(struct cli_options *o, const char *text, struct err *e)
{
        static const char *const names[] = { "text", "wide", "json", "yaml" };

        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                if (strcmp(text, names[i]) == 0) {
                        o->format = (enum cli_format)i;
                        return 0;
                }
        return err_set(e, -EINVAL, "--output must be wide, json or yaml, not \"%s\"", text);
}

static int set_timeout(struct cli_options *o, const char *text, struct err *e)
{
        char *end;
        unsigned long s;

        errno = 0;
        s = strtoul(text, &end, 10);
        if (end != text && strcmp(end, "s") == 0)
                end++;
        if (end == text || *end != '\0' || errno != 0 || s < 1 || s > 3600)
                return err_set(
                        e, -EINVAL, "--timeout must be a number of seconds from 1 to 3600, not \"%s\"", text);
        o->timeout_s = (unsigned)s;
        return 0;
}

static int set_since(struct cli_options *o, const char *text, struct err *e)
{
        double s;
        const bool is_valid = duration_parse(&s, text) && s >= 1 && s <= SINCE_MAX_S;

        if (!is_valid)
                return err_set(e, -EINVAL,
                        "--since must be a duration from 1s to 87600h, such as 90m or 72h, not \"%s\"", text);
        o->since_s = (int64_t)s;
        return 0;
}

static int set_at(struct cli_options *o, const char *text, struct err *e)
{
        const bool is_valid = json_time(text, &o->at_s) == 0 && o->at_s > 0;

        if (!is_valid)
                return err_set(e, -EINVAL,
                        "--at must be a time as `status` prints it, such as 2027-01-04T09:12:40Z, not \"%s\"",
                        text);
        return 0;
}

static int add_file(const char **list, size_t *n, const char *name, struct err *e)
{
        if (name[0] == '\0')
                return err_set(e, -EINVAL, "the file name is empty. Check for an unset shell variable");
        if (*n == CLI_OPTIONS_FILES_MAX)
                return err_set(
                        e, -EINVAL, "more than %d files. Pass a directory instead", CLI_OPTIONS_FILES_MAX);
        list[(*n)++] = name;
        return 0;
}

/* Treats an empty value as not given, as kubectl does. An empty value usually comes from an unset shell
 * variable. */
static const char *null_if_empty(const char *value)
{
        return value[0] != '\0' ? value : nullptr;
}

/* The value becomes an HTTP header, which a line break would end early. curl omits a blank header. */
static int set_impersonation(struct cli_options *o, enum cli_flag_id id, const char *value, struct err *e)
{
        if (strpbrk(value, "\r\n") || (value[0] != '\0' && value[strspn(value, " \t\v\f")] == '\0'))
                return err_set(e, -EINVAL,
                        "--as, --as-group and --as-uid must not be blank or contain a line break");
        if (id != F_AS_GROUP)
                *(id == F_AS ? &o->as : &o->as_uid) = null_if_empty(value);
        else if (o->n_as_groups == CLI_OPTIONS_GROUPS_MAX)
                return err_set(
                        e, -EINVAL, "--as-group may be given at most %d times", CLI_OPTIONS_GROUPS_MAX);
        else if (value[0] != '\0')
                o->as_groups[o->n_as_groups++] = value;
        return 0;
}

void cli_options_impersonation(struct buf *out, const struct cli_options *o)
{
        buf_addf(out, "Impersonate-User: %s", o->as);
        if (o->as_uid)
                buf_addf(out, "\nImpersonate-Uid: %s", o->as_uid);
        for (size_t i = 0; i < o->n_as_groups; i++)
                buf_addf(out, "\nImpersonate-Group: %s", o->as_groups[i]);
}

static int set_flag(struct cli_options *o, enum cli_flag_id id, const char *value, struct err *e)
{
        switch (id) {
        case F_NAMESPACE: o->ns = null_if_empty(value); break;
        case F_INSTALL_NAMESPACE: o->install_ns = null_if_empty(value); break;
        case F_KUBECONFIG: o->kubeconfig = value; break;
        case F_CONTEXT: o->context = null_if_empty(value); break;
        case F_ALL_NAMESPACES: o->all_namespaces = true; break;
        case F_AS:
        case F_AS_GROUP:
        case F_AS_UID: return set_impersonation(o, id, value, e);
        case F_VERSION: o->version = true; break;
        case F_CLASS: o->lb_class = value; break;
        case F_IGNORE_EXCLUDE: o->ignore_exclude = true; break;
        case F_OUTPUT: return set_format(o, value, e);
        case F_FILE: return add_file(o->files, &o->n_files, value, e);
        case F_FROM: return add_file(o->from, &o->n_from, value, e);
        case F_WATCH: o->watch = true; break;
        case F_PRUNE: o->prune = true; break;
        case F_AT: return set_at(o, value, e);
        case F_SINCE: return set_since(o, value, e);
        case F_DRY_RUN: o->dry_run = true; break;
        case F_YES: o->yes = true; break;
        case F_NO_COLOR: o->no_color = true; break;
        case F_TIMEOUT: return set_timeout(o, value, e);
        case F_HELP: o->help = true; break;
        }
        return 0;
}

/* Returns the index of the flag that @arg names, or SIZE_MAX. *ret_value is set to a value attached to the
 * same argument ("-ojson", "--output=json"), or to nullptr. */
static size_t find_flag(const char *arg, const char **ret_value)
{
        *ret_value = nullptr;
        for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
                size_t n = strlen(flags[i].name);

                if (arg[1] != '-' && flags[i].short_name != '\0' && arg[1] == flags[i].short_name) {
                        if (arg[2] != '\0')
                                *ret_value = arg + 2 + (arg[2] == '=');
                        return i;
                }
                if (arg[1] == '-' && strncmp(arg + 2, flags[i].name, n) == 0 &&
                        (arg[2 + n] == '\0' || arg[2 + n] == '=')) {
                        if (arg[2 + n] == '=')
                                *ret_value = arg + 3 + n;
                        return i;
                }
        }
        return SIZE_MAX;
}

enum cli_command cli_options_find_command(const char *name)
{
        for (size_t i = 0; i < ARRAY_LEN(commands); i++)
                if (strcmp(commands[i].name, name) == 0)
                        return commands[i].command;
        return strcmp(name, "__complete") == 0 ? CLI_CMD_COMPLETE : CLI_CMD_NONE;
}

static const char *command_name(enum cli_command c)
{
        for (size_t i = 0; i < ARRAY_LEN(commands); i++)
                if (commands[i].command == c)
                        return commands[i].name;
        return "";
}

static bool takes_argument(enum cli_command c)
{
        for (size_t i = 0; i < ARRAY_LEN(commands); i++)
                if (commands[i].command == c)
                        return commands[i].arg_name != nullptr;
        return false;
}

bool cli_options_is_service_type(const char *arg, size_t n)
{
        static const char *const types[] = { "svc", "service", "services" };

        if (n > 4 && memcmp(arg + n - 4, ".v1.", 4) == 0)
                n -= 4;
        for (size_t i = 0; i < ARRAY_LEN(types); i++)
                if (strlen(types[i]) == n && strncasecmp(arg, types[i], n) == 0)
                        return true;
        return false;
}

static int add_service(struct cli_options *o, const char *arg, struct err *e)
{
        const bool follows_type =
                o->n_services == 1 && cli_options_is_service_type(o->services[0], strlen(o->services[0]));

        if (o->n_services == CLI_OPTIONS_SERVICES_MAX)
                return err_set(e, -EINVAL, "more than %d Services are named. Use -n NAMESPACE or -A instead",
                        CLI_OPTIONS_SERVICES_MAX);
        o->n_services -= follows_type;
        o->services[o->n_services++] = arg;
        return 0;
}

static int parse_positional(struct cli_options *o, const char *arg, struct err *e)
{
        if (o->command == CLI_CMD_NONE) {
                o->command = cli_options_find_command(arg);
                return o->command == CLI_CMD_NONE
                        ? err_set(e, -EINVAL, "unknown command \"%s\": see --help", arg)
                        : 0;
        }
        if (o->command == CLI_CMD_RECLAIM)
                return add_service(o, arg, e);
        if (o->command == CLI_CMD_WHY && o->arg && cli_options_is_service_type(o->arg, strlen(o->arg))) {
                o->arg = arg; /* In "why svc web", "web" replaces "svc" as the argument. */
                return 0;
        }
        if (o->arg || !takes_argument(o->command))
                return err_set(e, -EINVAL, "unexpected argument \"%s\" for %s%s", arg,
                        command_name(o->command),
                        o->command == CLI_CMD_PLAN ? ": put -f before each file" : "");
        o->arg = arg;
        return 0;
}

static int misplaced_flag_error(const struct cli_options *o, size_t flag, struct err *e)
{
        CLEANUP(buf_fini) struct buf b = {};

        if (o->command == CLI_CMD_NONE)
                return err_set(e, -EINVAL, "--%s requires a command: see --help", flags[flag].name);
        for (size_t i = 0; i < ARRAY_LEN(commands); i++)
                if (flags[flag].for_commands & FOR(commands[i].command))
                        buf_addf(&b, "%s%s", b.len > 0 ? ", " : "", commands[i].name);
        return err_set(e, -EINVAL, "--%s does not apply to %s, only to %s", flags[flag].name,
                command_name(o->command), buf_str(&b));
}

static int check_reclaim_input(const struct cli_options *o, struct err *e)
{
        const bool writes_to_files = o->n_from + o->n_files > 0 && !o->dry_run;
        const bool asks_blindly = o->format > CLI_FORMAT_WIDE && !o->dry_run && !o->yes;
        const bool has_two_periods = o->at_s != 0 && o->since_s != 0;

        if (has_two_periods)
                return err_set(e, -EINVAL, "--at conflicts with --since. Give only one of them");
        if (writes_to_files)
                return err_set(e, -EINVAL,
                        "reclaim cannot change saved objects. Add --dry-run, or leave out --from");
        if (asks_blindly)
                return err_set(e, -EINVAL, "reclaim cannot ask with this --output. Add --dry-run or --yes");
        return 0;
}

/* Checks what individual commands require. */
static int check_command_input(const struct cli_options *o, struct err *e)
{
        if (o->command == CLI_CMD_RECLAIM)
                return check_reclaim_input(o, e);
        if (o->command == CLI_CMD_WHY && !o->arg)
                return err_set(e, -EINVAL, "why requires a Service or an IP: `why NAME -n NAMESPACE`");
        if (o->command == CLI_CMD_WHO && !o->arg)
                return err_set(e, -EINVAL, "who requires an IP address: `who IP`");
        if (o->command == CLI_CMD_PLAN && o->n_files == 0)
                return err_set(e, -EINVAL, "plan requires a file: `plan -f FILE`");
        if (o->command == CLI_CMD_PLAN && o->format == CLI_FORMAT_WIDE)
                return err_set(e, -EINVAL, "--output must be json or yaml for plan");
        return 0;
}

static int validate_options(const struct cli_options *o, unsigned seen, struct err *e)
{
        if (o->help || o->version || o->command == CLI_CMD_HELP)
                return 0;
        if (!o->as && (o->as_uid || o->n_as_groups > 0))
                return err_set(e, -EINVAL, "--as-group and --as-uid require --as");
        for (size_t i = 0; i < ARRAY_LEN(flags); i++)
                if ((seen & (1u << i)) && !(flags[i].for_commands & FOR(o->command)))
                        return misplaced_flag_error(o, i, e);
        return check_command_input(o, e);
}

/* Parses the flag @arg and sets its bit in @seen. @next is the argument after it, or nullptr. Returns 1 if
 * @next was the flag's value, 0 if not, or -EINVAL. */
static int parse_flag(struct cli_options *o, unsigned *seen, const char *arg, const char *next, struct err *e)
{
        const char *value;
        size_t f = find_flag(arg, &value);
        bool takes_next;
        int r;

        if (f == SIZE_MAX)
                return err_set(e, -EINVAL, "unknown flag %s: see --help", arg);
        if (!flags[f].value && value)
                return err_set(e, -EINVAL, "--%s takes no value", flags[f].name);
        takes_next = flags[f].value && !value;
        if (takes_next && !next)
                return err_set(e, -EINVAL, "--%s needs a value (%s)", flags[f].name, flags[f].value);
        *seen |= 1u << f;
        r = set_flag(o, flags[f].id, takes_next ? next : value, e);
        return r < 0 ? r : takes_next;
}

/* Parses @argv, which does not include the program name. Sets a bit in @ret_seen for each entry of flags[]. */
static int parse_arguments(
        struct cli_options *ret, unsigned *ret_seen, int argc, char *const *argv, struct err *e)
{
        struct cli_options o = { .timeout_s = 15 };
        bool flags_ended = false;
        unsigned seen = 0;

        for (int i = 0; i < argc; i++) {
                const char *arg = argv[i], *next = i + 1 < argc ? argv[i + 1] : nullptr;
                bool is_flag = !flags_ended && arg[0] == '-' && arg[1] != '\0';
                int r = 0;

                if (o.command == CLI_CMD_COMPLETE) {
                        o.complete_args = argv + i;
                        o.n_complete_args = (size_t)(argc - i);
                        break;
                }
                if (!is_flag)
                        r = parse_positional(&o, arg, e);
                else if (strcmp(arg, "--") == 0)
                        flags_ended = true;
                else
                        r = parse_flag(&o, &seen, arg, next, e);
                if (r < 0)
                        return r;
                i += r;
        }
        if (o.all_namespaces)
                o.ns = nullptr;
        *ret = o;
        *ret_seen = seen;
        return 0;
}

int cli_options_parse(struct cli_options *ret, int argc, char *const *argv, struct err *e)
{
        unsigned seen = 0;
        int r = parse_arguments(ret, &seen, argc - 1, argv + 1, e);

        return r < 0 ? r : validate_options(ret, seen, e);
}

/* ---- Help ---- */

static void add_examples(struct buf *out, const char *text, const char *program)
{
        bool at_start = true;

        for (; *text; text++) {
                if (at_start)
                        buf_adds(out, "  ");
                at_start = *text == '\n';
                if (text[0] == '%' && text[1] == 'p') {
                        buf_adds(out, program);
                        text++;
                } else {
                        buf_addc(out, *text);
                }
        }
}

static void add_flags(struct buf *out, unsigned which)
{
        buf_adds(out, "\nFlags:\n");
        for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
                char left[64] = "";
                struct buf name = {};

                /* Except for `plan`, -f is only an alias of --from and is not listed. */
                if (!(flags[i].for_commands & which) ||
                        (flags[i].id == F_FILE && !(which & FOR(CLI_CMD_PLAN))))
                        continue;
                if (flags[i].short_name)
                        buf_addf(&name, "-%c, ", flags[i].short_name);
                buf_addf(&name, "--%s%s%s", flags[i].name, flags[i].value ? " " : "",
                        flags[i].value ? flags[i].value : "");
                if (name.len < sizeof(left))
                        memcpy(left, buf_str(&name), name.len + 1);
                buf_fini(&name);
                buf_addf(out, "  %-26s %s\n", left, flags[i].help);
        }
}

void cli_options_help(struct buf *out, enum cli_command c, const char *program)
{
        for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
                if (commands[i].command != c || c == CLI_CMD_HELP)
                        continue;
                buf_addf(out, "%s %s%s%s: %s\n\nExamples:\n", program, commands[i].name,
                        commands[i].arg_name ? " " : "", commands[i].arg_name ? commands[i].arg_name : "",
                        commands[i].help);
                add_examples(out, commands[i].examples, program);
                add_flags(out, FOR(c));
                if (c == CLI_CMD_PLAN)
                        buf_adds(out,
                                "\nExit code: 0 if no Service or BGP session would change, 2 if one would, 1 on error.\n");
                else if (c == CLI_CMD_RECLAIM)
                        buf_adds(out,
                                "\nExit code: 0 on success, 2 if a Service cannot get or use its IP, or if you must choose a change, 1 on error.\n");
                else if (c == CLI_CMD_CHECK)
                        buf_adds(out, "\nExit code: 0 if no check fails, 2 if one fails, 1 on error.\n");
                else if (c < CLI_CMD_COMPLETION)
                        buf_adds(out,
                                "\nExit code: 0 on success, even if problems are reported; 1 on error.\n");
                return;
        }
        buf_addf(out,
                "%s explains why a LoadBalancer Service has no external IP or is unreachable.\n\nCommands:\n",
                program);
        for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
                buf_addf(out, "  %-11s %-11s %s\n", commands[i].name,
                        commands[i].arg_name ? commands[i].arg_name : "", commands[i].help);
        }
        buf_addf(out, "\nExamples:\n  %s status\n  %s why shop/web\n  %s plan -f pools.yaml\n", program,
                program, program);
        add_flags(out, FOR_CLUSTER_COMMANDS);
        buf_adds(out,
                "\nExit code: 0 on success, 1 on error, 2 if something would change (plan), a Service cannot move (reclaim) or a check fails (check).\n");
}

/* ---- Shell completion ---- */

int cli_options_completion_script(struct buf *out, const char *shell, const char *, struct err *e)
{
        static const char bash[] =
                "# bash completion for kubectl-metallb. For `kubectl metallb` itself, with kubectl 1.26 or later:\n"
                "# ln -s kubectl-metallb kubectl_complete-metallb   (both in PATH)\n"
                "_kubectl_metallb() {\n"
                "        local IFS=$'\\n'\n"
                "        COMPREPLY=($(compgen -W \"$(kubectl-metallb __complete \"${COMP_WORDS[@]:1:COMP_CWORD}\" 2>/dev/null |"
                " sed -e '/^:/d' -e 's/\\t.*//')\" -- \"${COMP_WORDS[COMP_CWORD]}\"))\n"
                "}\n"
                "complete -o default -F _kubectl_metallb kubectl-metallb\n";
        static const char zsh[] =
                "#compdef kubectl-metallb\n"
                "_kubectl_metallb() {\n"
                "        local -a found\n"
                "        found=(\"${(@f)$(kubectl-metallb __complete \"${(@)words[2,CURRENT]}\" 2>/dev/null |"
                " sed -e '/^:/d' -e 's/:/\\\\:/g' -e 's/\\t/:/')}\")\n"
                "        _describe command found || _files\n"
                "}\n"
                "compdef _kubectl_metallb kubectl-metallb\n";
        static const char fish[] =
                "complete -c kubectl-metallb -a '(kubectl-metallb __complete (commandline -opc)[2..-1] "
                "(commandline -ct) 2>/dev/null | string match -v \":*\")'\n";

        if (shell && strcmp(shell, "bash") == 0)
                buf_adds(out, bash);
        else if (shell && strcmp(shell, "zsh") == 0)
                buf_adds(out, zsh);
        else if (shell && strcmp(shell, "fish") == 0)
                buf_adds(out, fish);
        else
                return err_set(e, -EINVAL, "completion requires a shell: bash, zsh or fish");
        return 0;
}

static void add_candidate(struct buf *out, const char *text, const char *help, const char *start)
{
        if (strncmp(text, start, strlen(start)) == 0)
                buf_addf(out, "%s\t%s\n", text, help);
}

/* Decides whether the word after @args comes from the cluster. @before is the last of @args. */
static enum cli_completion find_cluster_completion(
        struct cli_options *o, char *const *args, size_t n, const char *before)
{
        bool is_namespace = strcmp(before, "-n") == 0 || strcmp(before, "--namespace") == 0 ||
                strcmp(before, "--metallb-namespace") == 0;
        unsigned seen;

        if (parse_arguments(o, &seen, (int)n - is_namespace, args, nullptr) < 0)
                return CLI_COMPLETE_DONE;
        if (is_namespace)
                return CLI_COMPLETE_NAMESPACES;
        if (o->command == CLI_CMD_RECLAIM)
                return CLI_COMPLETE_SERVICES;
        if (o->command == CLI_CMD_WHY && (!o->arg || cli_options_is_service_type(o->arg, strlen(o->arg))))
                return CLI_COMPLETE_SERVICES;
        return o->command == CLI_CMD_WHO && !o->arg ? CLI_COMPLETE_IPS : CLI_COMPLETE_DONE;
}

/* Shells expand candidates, and a file can contain any name, so only names with harmless characters are offered. */
static void add_object_candidate(struct buf *out, const char *word, size_t prefix_len, const char *name)
{
        const char *typed = word + prefix_len;

        if (name[0] != '\0' && name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.:")] == '\0' &&
                strncmp(name, typed, strlen(typed)) == 0)
                buf_addf(out, "%.*s%s\n", (int)prefix_len, word, name);
}

void cli_options_complete_objects(
        struct buf *out, enum cli_completion what, const struct snapshot *s, const char *ns, const char *word)
{
        const char *slash = what == CLI_COMPLETE_SERVICES ? strchr(word, '/') : nullptr;

        SNAPSHOT_FOREACH (o, s, what == CLI_COMPLETE_NAMESPACES ? SNAP_NAMESPACE : SNAP_SERVICE) {
                if (what == CLI_COMPLETE_NAMESPACES)
                        add_object_candidate(out, word, 0, o->name);
                else if (what == CLI_COMPLETE_IPS)
                        for (size_t i = 0; i < service_of(o)->n_ingress; i++)
                                add_object_candidate(out, word, 0, service_of(o)->ingress[i].ip);
                else if (service_of(o)->is_load_balancer && (!ns || strcmp(o->ns, ns) == 0))
                        add_object_candidate(out, word, slash ? (size_t)(slash - word) + 1 : 0, o->name);
        }
        buf_adds(out, ":4\n");
}

static bool expects_value(const char *arg)
{
        const char *unused;
        size_t f = arg[0] == '-' && arg[1] != '\0' ? find_flag(arg, &unused) : SIZE_MAX;

        return f != SIZE_MAX && flags[f].value;
}

static void complete_format(struct buf *out, enum cli_command c, const char *word)
{
        if (c != CLI_CMD_PLAN)
                add_candidate(out, "wide", "", word);
        add_candidate(out, "json", "", word);
        add_candidate(out, "yaml", "", word);
}

static void complete_flag(struct buf *out, enum cli_command c, const char *word)
{
        for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
                CLEANUP(buf_fini) struct buf name = {};

                buf_addf(&name, "--%s", flags[i].name);
                if (flags[i].for_commands & (c == CLI_CMD_NONE ? FOR_CLUSTER_COMMANDS : FOR(c)))
                        add_candidate(out, buf_str(&name), flags[i].help, word);
        }
}

static void complete_positional(struct buf *out, enum cli_command c, const char *word)
{
        static const char *const shells[] = { "bash", "zsh", "fish" };

        if (c == CLI_CMD_NONE || c == CLI_CMD_HELP)
                for (size_t i = 0; i < ARRAY_LEN(commands); i++)
                        add_candidate(out, commands[i].name, commands[i].help, word);
        if (c == CLI_CMD_COMPLETION)
                for (size_t i = 0; i < ARRAY_LEN(shells); i++)
                        add_candidate(out, shells[i], "", word);
}

/* Writes the candidates for @word that need no cluster. Returns true if @word may also be a file name. */
static bool complete_from_tables(struct buf *out, enum cli_command c, const char *before, const char *word)
{
        if (strcmp(before, "-o") == 0 || strcmp(before, "--output") == 0)
                complete_format(out, c, word);
        else if (expects_value(before))
                return true;
        else if (word[0] == '-')
                complete_flag(out, c, word);
        else
                complete_positional(out, c, word);
        return c == CLI_CMD_BUG_REPORT && word[0] != '-';
}

enum cli_completion cli_options_complete(
        struct buf *out, char *const *args, size_t n, struct cli_options *ret_typed)
{
        const char *last = n > 0 ? args[n - 1] : "", *before = n > 1 ? args[n - 2] : "";
        enum cli_command c = CLI_CMD_NONE;
        enum cli_completion what = n > 0 && last[0] != '-'
                ? find_cluster_completion(ret_typed, args, n - 1, before)
                : CLI_COMPLETE_DONE;
        bool allows_files;

        if (what != CLI_COMPLETE_DONE)
                return what;
        for (size_t i = 0; i + 1 < n && c == CLI_CMD_NONE; i++)
                c = cli_options_find_command(args[i]);
        allows_files = complete_from_tables(out, c, before, last);
        /* cobra's directive: ":0" allows file name completion and ":4" disables it. */
        buf_adds(out, allows_files ? ":0\n" : ":4\n");
        return CLI_COMPLETE_DONE;
}
