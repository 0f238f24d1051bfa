/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for command-line parsing, loading documents into a snapshot, and output formatting. */
#include <errno.h>
#include <string.h>

#include "cli/commands/encode.h"
#include "cli/commands/table.h"
#include "cli/options.h"
#include "common/base/yaml.h"
#include "test/lib/unit.h"

constexpr int ARGS_MAX = 20;

static int split(char *args[static ARGS_MAX], char *line)
{
        int n = 1;

        args[0] = line; /* Placeholder for argv[0], which the parser ignores. */
        for (char *arg; n < ARGS_MAX && (arg = strsep(&line, " "));)
                args[n++] = arg;
        return n;
}

static const struct {
        const char *line, *error; /* error is nullptr if the command line is valid. */
} command_lines[] = {
        { "status", nullptr },
        { "status -o wide --no-color", nullptr },
        { "-o json status", nullptr },
        { "status -oyaml", nullptr },
        { "status --output=json", nullptr },
        { "why web -n shop", nullptr },
        { "why --namespace=shop web", nullptr },
        { "why -- -odd-", nullptr },
        { "who 10.0.0.1 --timeout 5s", nullptr },
        { "plan -f a -f b --prune --from c", nullptr },
        { "plan -f -", nullptr },
        { "plan --help", nullptr },
        { "--help", nullptr },
        { "help why", nullptr },
        { "completion zsh", nullptr },
        { "version", nullptr },
        { "__complete why -", nullptr },
        { "nope", "unknown command \"nope\": see --help" },
        { "status --nope", "unknown flag --nope: see --help" },
        { "status -o", "--output needs a value (FORMAT)" },
        { "status -o xml", "--output must be wide, json or yaml, not \"xml\"" },
        { "plan -f a -o wide", "--output must be json or yaml for plan" },
        { "status --watch=1", "--watch takes no value" },
        { "who 1 --timeout 0", "--timeout must be a number of seconds from 1 to 3600, not \"0\"" },
        { "who 1 --timeout 1h", "--timeout must be a number of seconds from 1 to 3600, not \"1h\"" },
        { "who 1 --timeout 99999999999999999999", "--timeout must be a number of seconds" },
        { "why", "why requires a Service or an IP: `why NAME -n NAMESPACE`" },
        { "who", "who requires an IP address: `who IP`" },
        { "plan", "plan requires a file: `plan -f FILE`" },
        { "why a b", "unexpected argument \"b\" for why" },
        { "plan -f a.yaml b.yaml", "unexpected argument \"b.yaml\" for plan: put -f before each file" },
        { "pools x", "unexpected argument \"x\" for pools" },
        { "pools --prune", "--prune does not apply to pools" },
        { "plan -f=", "the file name is empty. Check for an unset shell variable" },
        { "pools -w", "--watch does not apply to pools, only to status" },
        { "pools -o json -n x -A --as u --as-group a --as-group b --as-uid 1", nullptr },
        { "--version", nullptr },
        { "version -n x --context c -o yaml", nullptr },
        { "pools --as-group a", "--as-group and --as-uid require --as" },
        { "pools --as=a\nX:y", "--as, --as-group and --as-uid must not be blank" },
        { "pools --as=\t", "--as, --as-group and --as-uid must not be blank" },
        { "bug-report --from x", "--from does not apply to bug-report" },
        { "-w", "--watch requires a command: see --help" },
};

TEST(command_lines_are_validated, .rows = ARRAY_LEN(command_lines))
{
        char line[128], *args[ARGS_MAX];
        struct err e = {};
        struct cli_options o;
        int r;

        memcpy(line, command_lines[_i].line, strlen(command_lines[_i].line) + 1);
        r = cli_options_parse(&o, split(args, line), args, &e);
        ck_assert_msg((r == 0) == !command_lines[_i].error, "%s: %s", command_lines[_i].line, e.text);
        if (command_lines[_i].error)
                ck_assert_msg(strncmp(e.text, command_lines[_i].error, strlen(command_lines[_i].error)) == 0,
                        "%s", e.text);
}

TEST(flags_are_stored_in_options)
{
        char line[] =
                "plan -f a --from=b -f c -o yaml --prune --timeout 7 --lb-class x/y --metallb-namespace m";
        char *args[ARGS_MAX];
        struct cli_options o;

        ck_assert_int_eq(cli_options_parse(&o, split(args, line), args, nullptr), 0);
        ck_assert(o.command == CLI_CMD_PLAN && o.format == CLI_FORMAT_YAML && o.prune && o.timeout_s == 7);
        ck_assert(o.n_files == 2 && o.n_from == 1);
        ck_assert_str_eq(o.files[1], "c");
        ck_assert_str_eq(o.from[0], "b");
}

TEST(impersonation_flags_become_headers)
{
        char line[] = "pools --as-group a --as u --as-group=b --as-uid 1", *args[ARGS_MAX];
        CLEANUP(buf_fini) struct buf headers = {};
        struct cli_options o;

        ck_assert_int_eq(cli_options_parse(&o, split(args, line), args, nullptr), 0);
        cli_options_impersonation(&headers, &o);
        ck_assert_str_eq(buf_str(&headers),
                "Impersonate-User: u\nImpersonate-Uid: 1\nImpersonate-Group: a\nImpersonate-Group: b");
}

TEST(empty_flag_value_means_unset)
{
        char line[] = "why web -n= --context= --metallb-namespace= --lb-class=";
        char *args[ARGS_MAX];
        struct cli_options o;

        ck_assert_int_eq(cli_options_parse(&o, split(args, line), args, nullptr), 0);
        ck_assert(!o.ns && !o.context && !o.install_ns);
        /* An empty class is kept: it means Services without a loadBalancerClass. */
        ck_assert_str_eq(o.lb_class, "");
}

TEST(every_command_has_help_and_examples)
{
        CLEANUP(buf_fini) struct buf all = {};

        cli_options_help(&all, CLI_CMD_NONE, "prog");
        for (enum cli_command c = CLI_CMD_STATUS; c <= CLI_CMD_COMPLETION; c++) {
                CLEANUP(buf_fini) struct buf out = {};

                cli_options_help(&out, c, "prog");
                ck_assert_msg(strstr(buf_str(&out), "Examples:\n  ") && strstr(buf_str(&out), "--help"), "%s",
                        buf_str(&out));
                ck_assert(!strchr(buf_str(&out), '%'));
        }
        ck_assert(strstr(buf_str(&all), "why"));
}

static const struct {
        const char *line, *want; /* want is the expected start of the completion output. */
} completions[] = {
        { "st", "status" },
        { "status --wa", "--watch" },
        { "plan --pr", "--prune" },
        { "status -o j", "json" },
        { "completion f", "fish" },
        { "help pl", "plan" },
        { "plan -f ", ":0" },
        { "pools --prune", ":4" },
};

TEST(arguments_are_completed, .rows = ARRAY_LEN(completions))
{
        CLEANUP(buf_fini) struct buf out = {};
        char line[64], *args[ARGS_MAX];
        const char *want = completions[_i].want;
        struct cli_options typed;
        int n;

        memcpy(line, completions[_i].line, strlen(completions[_i].line) + 1);
        n = split(args, line);
        ck_assert_int_eq(cli_options_complete(&out, args + 1, (size_t)n - 1, &typed), CLI_COMPLETE_DONE);
        ck_assert_msg(strncmp(buf_str(&out), want, strlen(want)) == 0, "%s", buf_str(&out));
        ck_assert_int_eq(buf_str(&out)[out.len - 1], '\n');
}

TEST(completion_scripts_are_generated, .rows = 3)
{
        static const char *const shells[] = { "bash", "zsh", "fish" };
        CLEANUP(buf_fini) struct buf out = {};
        struct err e = {};

        ck_assert_int_eq(cli_options_completion_script(&out, shells[_i], "prog", &e), 0);
        ck_assert(strstr(buf_str(&out), "kubectl-metallb __complete"));
        ck_assert_int_eq(cli_options_completion_script(&out, "csh", "prog", &e), -EINVAL);
}

/* ---- Loading documents ---- */

static void add_yaml(struct snapshot *s, const char *text)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;

        ck_assert_int_eq(yaml_parse_all(&tree, text, strlen(text), nullptr), 0);
        ck_assert_int_eq(snapshot_add_json(s, tree, nullptr), 0);
}

TEST(lists_and_documents_are_loaded_by_kind)
{
        struct snapshot s = SNAPSHOT_INIT;

        add_yaml(&s,
                "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Node, metadata: {name: b}}\n"
                "- {apiVersion: v1, kind: Node, metadata: {name: a}}\n"
                "- {apiVersion: v1, kind: Secret, metadata: {name: a}}\n---\n"
                "{apiVersion: v1, kind: ServiceList, items: []}\n---\n"
                "{apiVersion: v1, kind: Node, metadata: {}}\n---\n"
                "{apiVersion: other/v1, kind: Service, metadata: {name: knative}}\n---\n"
                "{apiVersion: v1, kind: Node, metadata: {name: a, labels: {new: ''}}}\n");
        snapshot_seal(&s);
        ck_assert_uint_eq(s.lists[SNAP_NODE].n, 2);
        ck_assert_ptr_nonnull(kv_get(&snapshot_find(&s, SNAP_NODE, "", "a")->labels, "new"));
        ck_assert_ptr_null(snapshot_find(&s, SNAP_NODE, "", "c"));
        ck_assert(snapshot_knows(&s, SNAP_SERVICE) && s.lists[SNAP_SERVICE].n == 0);
        ck_assert(!snapshot_knows(&s, SNAP_POOL));
        ck_assert_uint_eq(s.n_other_kinds, 2);
        ck_assert_uint_eq(s.n_undecodable, 1);
        snapshot_fini(&s);
}

/* ---- Output formatting ---- */

TEST(table_aligns_columns_and_sanitizes_text, .rows = 2)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        CLEANUP(buf_fini) struct buf out = {};
        struct cli_output p = { .buf = &out, .arena = a, .use_color = _i == 1 };
        struct cli_table g = CLI_TABLE_INIT(&p);

        for (int i = 0; i < 2; i++) {
                cli_table_add_row(&g);
                cli_table_add_cell(&g, CLI_COLOR_BAD, "%s", i ? "b\xc3\xa4" : "a\033[2Jz\xc2\x9b");
                cli_table_add_cell(&g, CLI_COLOR_NONE, "%d", i);
        }
        cli_table_print(&g, 1);
        ck_assert_str_eq(buf_str(&out),
                _i ? " \033[31ma?[2Jz??\033[0m   0\n \033[31mb\xc3\xa4\033[0m         1\n"
                   : " a?[2Jz??   0\n b\xc3\xa4         1\n");
}

static const struct {
        int64_t s;
        const char *text;
} ages[] = {
        { -5, "0s" },
        { 119, "119s" },
        { 190, "3m10s" },
        { 660, "11m" },
        { 4 * 3600, "4h" },
        { 3 * 86400, "3d" },
        { INT64_MAX, "" },
};

TEST(ages_are_formatted_like_kubectl, .rows = ARRAY_LEN(ages))
{
        char text[CLI_AGE_MAX];

        cli_format_age(ages[_i].s, text);
        if (ages[_i].text[0] != '\0')
                ck_assert_str_eq(text, ages[_i].text);
}

static void make_doc(struct buf *out, enum cli_format f)
{
        struct encode_doc d = { .first = true };

        encode_open(&d, nullptr, '{');
        encode_string(&d, "a", "x: \"y\"");
        encode_string(&d, "gone", nullptr);
        encode_open(&d, "empty", '[');
        encode_close(&d, ']');
        encode_open(&d, "list", '[');
        encode_open(&d, nullptr, '{');
        encode_int(&d, "n", -3);
        encode_bool(&d, "b", true);
        encode_close(&d, '}');
        encode_string(&d, nullptr, "yes");
        encode_close(&d, ']');
        encode_close(&d, '}');
        encode_finish(&d, out, f);
}

TEST(encoded_documents_round_trip, .rows = 2)
{
        static const enum cli_format formats[] = { CLI_FORMAT_JSON, CLI_FORMAT_YAML };
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        CLEANUP(buf_fini) struct buf out = {};
        CLEANUP(freep) char *again = nullptr;

        make_doc(&out, formats[_i]);
        ck_assert_int_eq(yaml_parse(&tree, buf_str(&out), out.len, nullptr), 0);
        again = cJSON_PrintUnformatted(tree);
        ck_assert_str_eq(
                again, "{\"a\":\"x: \\\"y\\\"\",\"empty\":[],\"list\":[{\"n\":-3,\"b\":true},\"yes\"]}");
}

UNIT_MAIN();
