/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cli.h: loads a snapshot of the cluster (common/diagnose/snapshot.h) from the API server or from
 * files, runs one command on it and prints the output. With --watch these steps repeat. */
#include "cli/cli.h"

#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cli/bug_report/bug_report.h"
#include "cli/commands/encode.h"
#include "cli/input/fetch.h"
#include "cli/input/plugin_policy.h"
#include "cli/memory_guard.h"
#include "cli/options.h"
#include "cli/reclaim/command.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/namespace.h"
#include "common/diagnose/pods.h"
#include "common/kube/config/execrun.h"
#include "common/runtime/log.h"

constexpr int WATCH_INTERVAL_S = 2;
constexpr int COMPLETION_TIMEOUT_S = 3; /* The shell is blocked meanwhile. */
#define KIND(k) (1u << SNAP_##k)
constexpr unsigned BGP_KINDS = KIND(BGPPEER) | KIND(BGPADV) | KIND(COMMUNITY) | KIND(BFDPROFILE);
constexpr unsigned CONFIG_KINDS = KIND(POOL) | KIND(L2ADV) | KIND(NODE) | KIND(CONFSTATE) | KIND(POD);
constexpr unsigned CLUSTER_KINDS =
        CONFIG_KINDS | KIND(SERVICE) | KIND(ENDPOINTSLICE) | KIND(NAMESPACE) | KIND(L2STATUS) | BGP_KINDS;

/* The kinds of objects that each command reads. */
static const unsigned command_kinds[CLI_N_COMMANDS] = {
        [CLI_CMD_STATUS] = CLUSTER_KINDS | KIND(BGPSTATUS),
        [CLI_CMD_WHY] = CLUSTER_KINDS | KIND(BGPSTATUS) | KIND(EVENT),
        [CLI_CMD_WHO] = CLUSTER_KINDS | KIND(BGPSTATUS),
        [CLI_CMD_POOLS] = CONFIG_KINDS | BGP_KINDS | KIND(SERVICE) | KIND(NAMESPACE),
        [CLI_CMD_SPEAKERS] = CONFIG_KINDS,
        [CLI_CMD_BGP] = CONFIG_KINDS | BGP_KINDS,
        [CLI_CMD_PLAN] = CLUSTER_KINDS,
        [CLI_CMD_RECLAIM] = CONFIG_KINDS | KIND(BGPADV) | KIND(SERVICE) | KIND(NAMESPACE),
        [CLI_CMD_CHECK] = CLUSTER_KINDS | KIND(WEBHOOK) | KIND(CONFIGMAP) | KIND(WORKLOAD) | KIND(CIDR) |
                KIND(FRRCONFIG) | KIND(BGP_EXTRAS),
};

struct cli_state {
        const char *program;
        bool in_controller; /* Runs as `controller explain`. */
        struct cli_options opts;
        struct kube_conf kube;
        int64_t credentials_expire_s; /* Expiry time of the credentials from a kubeconfig exec plugin. */
        struct snapshot current, to_apply;
        struct buf message; /* For err.whole. */
        /* Namespace and name or IP of the Service given to `why`. The namespace is "" to search all. */
        char ns[256], name[256];
        /* For an argument like "svc/web" without -n, the prefix "svc"; otherwise "". If a namespace of that
         * name contains the Service, the prefix is taken as the namespace and not as the resource type. */
        char preferred_ns[16];
};

/* ---- The Service argument ---- */

/* Stores the namespace of "namespace/name", which is the first @n bytes of @arg. */
static int set_explicit_namespace(struct cli_state *cli, const char *arg, size_t n, struct err *e)
{
        const char *flag = cli->opts.ns;
        bool conflicts = flag && (strlen(flag) != n || strncmp(flag, arg, n) != 0);

        if (conflicts)
                return err_set(
                        e, -EINVAL, "\"%s\" conflicts with -n %s. Give the namespace only once", arg, flag);
        (void)snprintf(cli->ns, sizeof(cli->ns), "%.*s", (int)n, arg);
        return 0;
}

static const char *context_namespace(const struct cli_state *cli)
{
        return cli->kube.ns ? cli->kube.ns : "default";
}

/* Parses "name", "namespace/name", "svc/name" or an IP into cli->ns and cli->name. */
static int parse_service_name(struct cli_state *cli, const char *arg, struct err *e)
{
        const char *slash = strchr(arg, '/');
        size_t n = slash ? (size_t)(slash - arg) : 0;
        struct ip ip;

        (void)snprintf(cli->name, sizeof(cli->name), "%s", slash ? slash + 1 : arg);
        if (slash && !cli_options_is_service_type(arg, n))
                return set_explicit_namespace(cli, arg, n, e);
        if (cli->opts.ns) {
                (void)snprintf(cli->ns, sizeof(cli->ns), "%s", cli->opts.ns);
                return 0;
        }
        if (cli->opts.all_namespaces || ip_parse(&ip, cli->name) == 0)
                return 0;
        if (slash && !memchr(arg, '.', n)) /* A prefix that contains a dot cannot be a namespace. */
                (void)snprintf(cli->preferred_ns, sizeof(cli->preferred_ns), "%.*s", (int)n, arg);
        (void)snprintf(cli->ns, sizeof(cli->ns), "%s", context_namespace(cli));
        return 0;
}

static int parse_why_argument(struct cli_state *cli, struct err *e)
{
        int r = parse_service_name(cli, cli->opts.arg, e);

        if (r == 0 && (cli->name[0] == '\0' || strchr(cli->name, '/') || cli->opts.arg[0] == '/'))
                return err_set(e, -EINVAL, "\"%s\" is not a Service name. Use NAME, NAMESPACE/NAME or an IP",
                        cli->opts.arg);
        return r;
}

/* Returns true if `why` was given one Service by namespace and name, so that the others need not be fetched. */
static bool has_single_target(const struct cli_state *cli)
{
        struct ip ip;

        return cli->opts.command == CLI_CMD_WHY && cli->ns[0] != '\0' && ip_parse(&ip, cli->name) < 0;
}

/* Returns the namespace in which `why` looks for the Service, or nullptr for all. */
static const char *target_namespace(const struct cli_state *cli, const struct model *m)
{
        if (cli->preferred_ns[0] != '\0' && model_find_service(m, cli->preferred_ns, cli->name))
                return cli->preferred_ns;
        return cli->ns[0] != '\0' ? cli->ns : nullptr;
}

/* ---- Loading the snapshot ---- */

static int read_files(struct snapshot *s, const char *const *files, size_t n, bool to_apply, struct err *e)
{
        int r = 0;

        for (size_t i = 0; i < n && r == 0; i++)
                r = fetch_from_file(s, files[i], to_apply, e);
        return r;
}

/* Returns the name of the file that holds the saved cluster, or nullptr if there are several files. */
static const char *only_file(const struct cli_state *cli)
{
        /* For `plan`, the -f files are the change to apply, not the saved cluster. */
        bool include_files = cli->opts.command != CLI_CMD_PLAN;

        if (cli->opts.n_from + (include_files ? cli->opts.n_files : 0) != 1)
                return nullptr;
        return cli->opts.n_from > 0 ? cli->opts.from[0] : cli->opts.files[0];
}

static int load_from_files(struct cli_state *cli, struct err *e)
{
        int r = read_files(&cli->current, cli->opts.from, cli->opts.n_from, false, e);

        if (r == 0 && cli->opts.command != CLI_CMD_PLAN)
                r = read_files(&cli->current, cli->opts.files, cli->opts.n_files, false, e);
        snapshot_seal(&cli->current);
        if (r == 0)
                r = completeness_check_cluster(
                        &cli->current, command_kinds[cli->opts.command], only_file(cli), e);
        if (r < 0)
                return r;
        cli->current.from_files = true;
        if (cli->opts.install_ns)
                namespace_set(&cli->current, cli->opts.install_ns);
        else if (cli->current.ns[0] == '\0') /* A bug report records its namespace. */
                namespace_set(&cli->current, namespace_detect(&cli->current));
        namespace_filter(&cli->current);
        pods_detect_lb_class(&cli->current, cli->opts.lb_class);
        return 0;
}

/* Returns the install namespace from --metallb-namespace, from $METALLB_NAMESPACE or, for `controller
 * explain`, from the controller's ServiceAccount. The plugin can run in any Pod, so its ServiceAccount says
 * nothing about the installation. Returns nullptr if the namespace has to be detected. */
static const char *configured_namespace(const struct cli_state *cli)
{
        const char *env = getenv("METALLB_NAMESPACE");

        if (cli->opts.install_ns)
                return cli->opts.install_ns;
        if (env && env[0] != '\0')
                return env;
        return cli->in_controller && cli->kube.token_file &&
                        strcmp(cli->kube.token_file, KUBE_CONF_POD_DIR "/token") == 0
                ? cli->kube.ns
                : nullptr;
}

static int refresh_credentials(struct cli_state *cli, struct err *e)
{
        int r;

        if (!cli->kube.exec || time(nullptr) < cli->credentials_expire_s)
                return 0;
        r = plugin_policy_check(&cli->kube, e);
        if (r < 0)
                return r;
        r = execrun(&cli->kube, &cli->credentials_expire_s, cli->opts.timeout_s, e);
        if (r == -ETIMEDOUT)
                return err_set(e, r, "%s. Log in with kubectl first, or raise --timeout", err_message(e));
        return r;
}

static int load_from_cluster(struct cli_state *cli, struct cli_check_probes *probes, struct err *e)
{
        const struct fetch_conf conf = { .kube = &cli->kube,
                .install_ns = configured_namespace(cli),
                .lb_class = cli->opts.lb_class,
                .kinds = command_kinds[cli->opts.command],
                .service_ns = has_single_target(cli) ? cli->ns : nullptr,
                .service_name = has_single_target(cli) ? cli->name : nullptr,
                .service_preferred_ns = cli->preferred_ns[0] != '\0' ? cli->preferred_ns : nullptr,
                .address = cli->opts.command == CLI_CMD_WHO ? cli->opts.arg : cli->name,
                .timeout_s = cli->opts.timeout_s,
                .probes = probes };
        int r = refresh_credentials(cli, e);

        if (r == 0)
                r = fetch_from_cluster(&cli->current, &conf, e);
        if (r == ERR_DENIED)
                cli->credentials_expire_s = 0; /* Make the next --watch iteration fetch new credentials. */
        return r;
}

static bool is_offline(const struct cli_options *o)
{
        return o->n_from > 0 || (o->command != CLI_CMD_PLAN && o->n_files > 0);
}

/* Loads the kubeconfig. As a whole, --as, --as-group and --as-uid replace its impersonation settings. */
static int load_kubeconfig(struct cli_state *cli, struct err *e)
{
        CLEANUP(buf_fini) struct buf headers = {};
        int r = kube_conf_load_as_kubectl(
                &cli->kube, cli->opts.kubeconfig, cli->opts.context, KUBE_CONF_POD_DIR, e);

        if (r < 0 || !cli->opts.as)
                return r;
        cli_options_impersonation(&headers, &cli->opts);
        free(cli->kube.impersonate_headers);
        cli->kube.impersonate_headers = buf_take(&headers);
        return 0;
}

/* ---- Running commands ---- */

static int parse_reclaim_name(
        struct reclaim_name *ret, struct cli_state *cli, struct model *m, const char *arg, struct err *e)
{
        const char *ns;
        int r;

        cli->ns[0] = cli->preferred_ns[0] = '\0';
        r = parse_service_name(cli, arg, e);
        ns = target_namespace(cli, m);
        *ret = (struct reclaim_name){ ns ? bounded_dup(m->arena, ns) : nullptr,
                bounded_dup(m->arena, cli->name) };
        return r;
}

static struct reclaim_period reclaim_period_from(const struct cli_options *o, int64_t now_s)
{
        if (o->at_s != 0)
                return (struct reclaim_period){ .scope = RECLAIM_AT, .time_s = o->at_s };
        if (o->since_s != 0)
                return (struct reclaim_period){ .scope = RECLAIM_SINCE, .time_s = now_s - o->since_s };
        return (struct reclaim_period){ .scope = RECLAIM_NEW, .time_s = now_s - FORMER_IPS_RECENT_S };
}

static int run_reclaim(struct cli_state *cli, struct cli_output *out, struct model *m, struct err *e)
{
        const struct cli_options *o = &cli->opts;
        struct reclaim_name *names = arena_calloc(m->arena, o->n_services + 1, sizeof(*names));
        const char *ns = o->ns ? o->ns : context_namespace(cli);
        const struct reclaim_command c = {
                .selection = { o->all_namespaces ? nullptr : ns, names, o->n_services,
                        reclaim_period_from(o, m->snap->now_s) },
                .cluster = { &cli->kube, o->timeout_s },
                .is_dry_run = o->dry_run,
                .is_confirmed = o->yes,
        };
        int r = 0;

        for (size_t i = 0; i < o->n_services && r == 0; i++)
                r = parse_reclaim_name(&names[i], cli, m, o->services[i], e);
        return r < 0 ? r : reclaim_run(out, m, &c, e);
}

static int dispatch_command(
        struct cli_state *cli, struct cli_output *out, const struct cli_check_probes *probes, struct err *e)
{
        struct model m = {};
        int r;

        if (cli->opts.command == CLI_CMD_PLAN)
                return cli_cmd_plan(out, &cli->current, &cli->to_apply, cli->opts.prune, cli->opts.format, e);
        r = model_init(&m, &cli->current);
        if (r < 0)
                return r;
        out->arena = m.arena;
        /* `status -n metallb-system` asks about the installation, not about the Services in that namespace. */
        if (cli->opts.ns && strcmp(cli->opts.ns, cli->current.ns) != 0)
                out->service_ns = cli->opts.ns;
        switch (cli->opts.command) {
        case CLI_CMD_STATUS: r = cli_cmd_status(out, &m, cli->opts.format, e); break;
        case CLI_CMD_WHY: r = cli_cmd_why(out, &m, target_namespace(cli, &m), cli->name, e); break;
        case CLI_CMD_WHO: r = cli_cmd_who(out, &m, cli->opts.arg, e); break;
        case CLI_CMD_POOLS: r = cli_cmd_pools(out, &m, e); break;
        case CLI_CMD_SPEAKERS: r = cli_cmd_speakers(out, &m, e); break;
        case CLI_CMD_BGP: r = cli_cmd_bgp(out, &m); break;
        case CLI_CMD_RECLAIM: r = run_reclaim(cli, out, &m, e); break;
        default: r = cli_cmd_check(out, &m, probes, e); break;
        }
        if (r >= 0 && cli->opts.format <= CLI_FORMAT_WIDE)
                cli_print_missing_data(out, &cli->current, command_kinds[cli->opts.command]);
        if (bounded_is_full(m.arena))
                r = ERR_TOO_BIG;
        model_fini(&m);
        return r;
}

static int run_within_limits(
        struct cli_state *cli, struct cli_output *out, const struct cli_check_probes *probes, struct err *e)
{
        int r;

        for (size_t k = 0; k < SNAP_KINDS; k++)
                if (cli->current.lists[k].n > CLI_OBJECTS_MAX)
                        return err_set(e, ERR_TOO_BIG,
                                "there are more than %d %s. Save a part of them in a file, and pass it with --from",
                                CLI_OBJECTS_MAX, snapshot_types[k].api->plural);
        r = dispatch_command(cli, out, probes, e);
        if (r == ERR_TOO_BIG)
                return err_set(e, r,
                        "the analysis needs more than %zu MiB of memory. Use `why NAME`, or pass fewer objects with --from",
                        BOUNDED_ARENA_MAX >> 20);
        return r;
}

static int run_once(struct cli_state *cli, struct buf *out, struct err *e)
{
        bool run_probes = cli->opts.command == CLI_CMD_CHECK && !is_offline(&cli->opts);
        struct cli_output output = { .buf = out,
                .use_color = !cli->opts.no_color && isatty(STDOUT_FILENO) && !getenv("NO_COLOR"),
                .format = cli->opts.format };
        struct cli_check_probes results, *probes = run_probes ? &results : nullptr;
        int r;

        cli->current.ignore_exclude = cli->opts.ignore_exclude;
        cli->current.now_s = (int64_t)time(nullptr);
        r = is_offline(&cli->opts) ? load_from_files(cli, e) : load_from_cluster(cli, probes, e);
        if (r == 0)
                r = run_within_limits(cli, &output, probes, e);
        snapshot_fini(&cli->current);
        cli->current.ns[0] = '\0';
        return r;
}

static const char *error_message(int code, struct err *e)
{
        return e->text[0] != '\0' ? cli_sanitize(err_message(e)) : err_name(code);
}

static int print_error(const struct cli_state *cli, int code, struct err *e)
{
        (void)fprintf(stderr, "%s: %s\n", cli->program, error_message(code, e));
        return CLI_EXIT_ERROR;
}

static int print_incomplete_cluster(const struct cli_state *cli, struct err *e)
{
        (void)fprintf(stderr, "%s: %s: save the cluster with `" COMPLETENESS_SAVE_COMMAND "`\n", cli->program,
                error_message(-ENODATA, e));
        return CLI_EXIT_ERROR;
}

static int write_output(const struct cli_state *cli, const struct buf *out)
{
        if (fwrite(buf_str(out), 1, out->len, stdout) == out->len && fflush(stdout) == 0)
                return 0;
        if (errno != EPIPE) /* A closed pipe, as with "| head", needs no error message. */
                (void)fprintf(stderr, "%s: cannot write the output: %s\n", cli->program, strerror(errno));
        return CLI_EXIT_ERROR;
}

/* Prints the next output or error in --watch mode. JSON and YAML are read by programs, so the documents are
 * separated as kubectl separates them and errors go to stderr. */
static int write_watch_update(struct cli_state *cli, const struct buf *out, bool failed)
{
        if (failed && cli->opts.format > CLI_FORMAT_WIDE)
                return fputs(buf_str(out), stderr) < 0 ? CLI_EXIT_ERROR : 0;
        if (isatty(STDOUT_FILENO))
                (void)fputs("\033[H\033[2J", stdout);
        else if (cli->opts.format != CLI_FORMAT_JSON)
                (void)fputs("---\n", stdout);
        return write_output(cli, out);
}

/* Repeats the command every WATCH_INTERVAL_S seconds and prints the output when it changes. Only an error in
 * the first run is fatal, because later errors may be temporary. */
static int watch(struct cli_state *cli)
{
        CLEANUP(buf_fini) struct buf last = {};
        bool is_repeat = false;

        for (;; is_repeat = true) {
                struct buf out = {};
                struct err e = { .whole = &cli->message };
                int r = run_once(cli, &out, &e);

                if (r < 0 && !is_repeat)
                        return print_error(cli, r, &e);
                if (r < 0) {
                        buf_reset(&out);
                        buf_addf(&out, "%s: %s\n", cli->program, error_message(r, &e));
                }
                if (strcmp(buf_str(&out), buf_str(&last)) != 0 &&
                        (is_repeat ? write_watch_update(cli, &out, r < 0) : write_output(cli, &out)) != 0)
                        return CLI_EXIT_ERROR;
                buf_fini(&last);
                last = out;
                (void)sleep(WATCH_INTERVAL_S);
        }
}

static int run_bug_report(struct cli_state *cli)
{
        CLEANUP(buf_fini) struct buf out = {};
        const struct bug_report_conf conf = { .kube = &cli->kube,
                .install_ns = configured_namespace(cli),
                .ns_hint = cli->opts.ns,
                .path = cli->opts.arg,
                .now_s = (int64_t)time(nullptr),
                .timeout_s = cli->opts.timeout_s,
                .format = cli->opts.format };
        struct err e = { .whole = &cli->message };
        int r = refresh_credentials(cli, &e);

        if (r == 0)
                r = bug_report_write(&out, &conf, &e);
        if (r < 0)
                return print_error(cli, r, &e);
        if (conf.path && strcmp(conf.path, "-") == 0) /* The archive went to stdout. */
                return fputs(buf_str(&out), stderr) < 0 ? CLI_EXIT_ERROR : CLI_EXIT_OK;
        return write_output(cli, &out);
}

/* Returns true if -n names the namespace of Services, and so says nothing about the installation. */
static bool is_about_services(enum cli_command c)
{
        return c == CLI_CMD_WHY || c == CLI_CMD_STATUS || c == CLI_CMD_WHO || c == CLI_CMD_RECLAIM;
}

/* Reads the input that stays the same in --watch mode: the kubeconfig, the argument and the files to
 * apply. */
static int prepare(struct cli_state *cli, struct err *e)
{
        int r = is_offline(&cli->opts) ? 0 : load_kubeconfig(cli, e);

        if (r < 0)
                return r;
        if (!is_about_services(cli->opts.command))
                cli->current.ns_hint = cli->opts.ns;
        if (cli->opts.command == CLI_CMD_WHY)
                return parse_why_argument(cli, e);
        if (cli->opts.command == CLI_CMD_PLAN)
                return read_files(&cli->to_apply, cli->opts.files, cli->opts.n_files, true, e);
        return 0;
}

static int run_cluster_command(struct cli_state *cli)
{
        CLEANUP(buf_fini) struct buf out = {};
        struct err e = { .whole = &cli->message };
        int r = prepare(cli, &e);

        if (r < 0)
                return print_error(cli, r, &e);
        if (cli->opts.command == CLI_CMD_BUG_REPORT)
                return run_bug_report(cli);
        if (cli->opts.watch && !is_offline(&cli->opts))
                return watch(cli);
        r = run_once(cli, &out, &e);
        if (r == -ENODATA)
                return print_incomplete_cluster(cli, &e);
        if (r < 0)
                return print_error(cli, r, &e);
        return write_output(cli, &out) != 0 ? CLI_EXIT_ERROR : r;
}

/* Completes the last word of the command line. Errors are not shown, because they would disturb the prompt. */
static void complete(struct cli_state *cli, struct buf *out)
{
        char *const *args = cli->opts.complete_args;
        size_t n = cli->opts.n_complete_args;
        enum cli_completion what = cli_options_complete(out, args, n, &cli->opts);
        struct fetch_conf conf = { .kube = &cli->kube,
                .kinds = what == CLI_COMPLETE_NAMESPACES ? KIND(NAMESPACE) : KIND(SERVICE),
                .timeout_s = COMPLETION_TIMEOUT_S };
        struct err e = {};
        int r;

        if (what == CLI_COMPLETE_DONE)
                return;
        cli->opts.timeout_s = COMPLETION_TIMEOUT_S;
        r = cli->opts.n_from > 0 ? 0 : load_kubeconfig(cli, &e);
        if (r == 0 && what == CLI_COMPLETE_SERVICES)
                r = parse_service_name(cli, args[n - 1], &e);
        conf.service_ns = cli->ns[0] != '\0' ? cli->ns : nullptr;
        if (r == 0)
                r = refresh_credentials(cli, &e);
        for (size_t i = 0; i < cli->opts.n_from && r == 0; i++)
                if (strcmp(cli->opts.from[i], "-") != 0)
                        r = fetch_from_file(&cli->current, cli->opts.from[i], false, &e);
        if (r == 0 && cli->opts.n_from == 0)
                r = fetch_from_cluster(&cli->current, &conf, &e);
        if (r < 0)
                snapshot_fini(&cli->current);
        cli_options_complete_objects(out, what, &cli->current, conf.service_ns, args[n - 1]);
        snapshot_fini(&cli->current);
}

static void print_version(struct buf *out, enum cli_format f)
{
        struct encode_doc d = { .first = true };

        if (f <= CLI_FORMAT_WIDE) {
                buf_adds(out, VERSION "\n");
                return;
        }
        encode_open(&d, nullptr, '{');
        encode_string(&d, "version", VERSION);
        encode_close(&d, '}');
        encode_finish(&d, out, f);
}

static int run_local_command(struct cli_state *cli)
{
        CLEANUP(buf_fini) struct buf out = {};
        enum cli_command c = cli->opts.version ? CLI_CMD_VERSION : cli->opts.command;
        struct err e = {};
        int r = 0;

        if (cli->opts.help || c == CLI_CMD_NONE) {
                cli_options_help(&out, c, cli->program);
        } else if (c == CLI_CMD_HELP) {
                c = cli->opts.arg ? cli_options_find_command(cli->opts.arg) : CLI_CMD_NONE;
                if (cli->opts.arg && c == CLI_CMD_NONE)
                        r = err_set(&e, -EINVAL, "unknown command \"%s\": see --help", cli->opts.arg);
                cli_options_help(&out, c, cli->program);
        } else if (c == CLI_CMD_COMPLETION) {
                r = cli_options_completion_script(&out, cli->opts.arg, cli->program, &e);
        } else if (c == CLI_CMD_COMPLETE) {
                complete(cli, &out);
        } else {
                print_version(&out, cli->opts.format);
        }
        if (r < 0)
                return print_error(cli, r, &e);
        return write_output(cli, &out);
}

static int run_program(const char *program, bool in_controller, int argc, char *const *argv)
{
        struct cli_state cli = { .program = program,
                .in_controller = in_controller,
                .current = SNAPSHOT_INIT,
                .to_apply = SNAPSHOT_INIT };
        struct err e = {};
        int r;

        (void)signal(SIGPIPE, SIG_IGN);
        /* Disable glibc's fastbins. JSON trees are freed as fast as they are built, and glibc would walk its
         * lists of small free chunks repeatedly. Disabling them makes a run on 10,000 Services 25% faster.
         * This call always returns 1, so the result is not checked. */
        (void)mallopt(M_MXFAST, 0);
        /* Disable logging, because the CLI prints each error to stderr itself, once. */
        if (log_set_level("none") < 0)
                return CLI_EXIT_ERROR;
        r = cli_options_parse(&cli.opts, argc, argv, &e);
        if (r < 0)
                return print_error(&cli, r, &e);
        r = cli.opts.help || cli.opts.version || cli.opts.command == CLI_CMD_NONE ||
                        cli.opts.command >= CLI_CMD_COMPLETION
                ? run_local_command(&cli)
                : run_cluster_command(&cli);
        snapshot_fini(&cli.to_apply);
        kube_conf_fini(&cli.kube);
        buf_fini(&cli.message);
        return r;
}

int cli_main(const char *program, int argc, char *const *argv)
{
        return run_program(program, false, argc, argv);
}

int cli_main_in_controller(int argc, char *const *argv)
{
        memory_guard_start();
        return run_program("controller explain", true, argc, argv);
}
