/* SPDX-License-Identifier: Apache-2.0 */
/* The `bgp` command, which lists the BGP sessions of each node, and the BGP parts of the output of other commands.
 * Pure: no I/O, clock or logging. */
#include <inttypes.h>

#include "cli/commands/internal.h"

static const char *state_name(const struct diagnose_bgp_session *s)
{
        return s->report ? nodereport_session_state_name(s->report->state) : "Unknown";
}

static const char *or_dash(const char *text)
{
        return text[0] != '\0' ? text : "-";
}

static const char *or_null(const char *text)
{
        return text[0] != '\0' ? text : nullptr;
}

/* ---- Text ---- */

static void add_detection_cell(struct cli_table *table, const struct nodereport_session *r)
{
        if (r->has_no_detection)
                cli_table_add_cell(table, CLI_COLOR_WARN, "never");
        else if (r->detection_ms == 0)
                cli_table_add_cell(table, CLI_COLOR_NONE, "-");
        else
                cli_table_add_cell(table, CLI_COLOR_NONE, "%gs", r->detection_ms / 1000.0);
}

static void add_established_cells(
        struct cli_table *table, const struct model *m, const struct nodereport_session *r)
{
        static const char *const families[2][2] = { { "none", "IPv6" }, { "IPv4", "IPv4,IPv6" } };
        char age[CLI_AGE_MAX];

        cli_table_add_cell(table, CLI_COLOR_NONE, "%s",
                r->since_s > 0 ? cli_format_age(m->snap->now_s - r->since_s, age) : "-");
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", families[r->has_ipv4][r->has_ipv6]);
        cli_table_add_cell(table, CLI_COLOR_NONE, "%" PRIu32, r->n_prefixes);
        add_detection_cell(table, r);
}

static void add_session_row(
        struct cli_table *table, const struct model *m, const struct diagnose_bgp_session *s)
{
        enum nodereport_bfd bfd = s->report ? s->report->bfd : NODEREPORT_BFD_OFF;
        bool is_established = s->report && s->level == DIAGNOSE_OK;

        cli_table_add_row(table);
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", s->node);
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", s->peer);
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", or_dash(s->address));
        cli_table_add_cell(table, cli_level_color(s->level), "%s", state_name(s));
        if (is_established)
                add_established_cells(table, m, s->report);
        else
                for (int i = 0; i < 4; i++)
                        cli_table_add_cell(table, CLI_COLOR_NONE, "-");
        cli_table_add_cell(table, bfd == NODEREPORT_BFD_DOWN ? CLI_COLOR_WARN : CLI_COLOR_NONE, "%s",
                or_dash(nodereport_bfd_name(bfd)));
        cli_table_add_cell(table, is_established ? CLI_COLOR_DIM : CLI_COLOR_NONE, "%s", or_dash(s->error));
}

static const char *describe_no_session(struct model *m)
{
        if (m->speakers_disabled)
                return PODS_SPEAKERS_DISABLED;
        if (!m->bgp.peers_known)
                return "no speaker reports one, and the BGPPeers were not read";
        if (m->snap->lists[SNAP_BGPPEER].n == 0)
                return bounded_printf(m->arena, "namespace %s has no BGPPeer", m->snap->ns);
        return "no valid BGPPeer selects a node that has a speaker";
}

size_t cli_print_bgp_sessions(struct cli_output *out, struct model *m, size_t rows_max)
{
        static const char *const names[] = { "NODE", "PEER", "ADDRESS", "STATE", "UPTIME", "FAMILIES",
                "PREFIXES", "DEAD AFTER", "BFD", "LAST ERROR" };
        struct cli_table table = CLI_TABLE_INIT(out);
        size_t n = 0, n_established = 0;

        cli_table_add_header(&table, names, ARRAY_LEN(names));
        for (const struct diagnose_bgp_session *s = diagnose_bgp_sessions(m); s; s = s->next) {
                n_established += s->level == DIAGNOSE_OK;
                if (n++ < rows_max)
                        add_session_row(&table, m, s);
        }
        if (n == 0)
                cli_print_line(out, CLI_COLOR_NONE, "no BGP session: %s", describe_no_session(m));
        else
                cli_table_print(&table, 0);
        if (n > rows_max)
                cli_print_line(
                        out, CLI_COLOR_DIM, "and %zu more: `kubectl metallb bgp` lists all", n - rows_max);
        return n_established;
}

void cli_print_bgp_nodes(struct cli_output *out, struct model *m, const struct diagnose_address_result *a)
{
        struct cli_table table = CLI_TABLE_INIT(out);

        if (!a->bgp.nodes)
                return;
        cli_table_add_row(&table);
        cli_table_add_cell(&table, CLI_COLOR_DIM, "NODE");
        cli_table_add_cell(&table, CLI_COLOR_DIM, "SELECTED BY");
        cli_table_add_cell(&table, CLI_COLOR_DIM, "BGP FOR %s", a->text);
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const char *advs = diagnose_bgp_selecting_advs(m, a->claim, i);

                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", m->speakers[i].node);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", advs ? advs : "-");
                cli_table_add_cell(&table,
                        a->bgp.nodes[i].state == DIAGNOSE_BGP_SENT ? CLI_COLOR_GOOD : CLI_COLOR_NONE, "%s",
                        diagnose_bgp_describe_node(m, a, i));
        }
        buf_addc(out->buf, '\n');
        cli_table_print(&table, 0);
        if (a->bgp.state == DIAGNOSE_BGP_SENT)
                cli_print_line(out, CLI_COLOR_DIM, DIAGNOSE_BGP_IMPORT_HINT);
}

/* ---- JSON and YAML ---- */

static void encode_report(struct encode_doc *d, const struct nodereport_session *r)
{
        if (r->since_s > 0)
                encode_int(d, "sinceUnixTime", r->since_s);
        encode_open(d, "families", '[');
        encode_string(d, nullptr, nodereport_session_carries(r, IP_V4) ? "ipv4" : nullptr);
        encode_string(d, nullptr, nodereport_session_carries(r, IP_V6) ? "ipv6" : nullptr);
        encode_close(d, ']');
        encode_int(d, "prefixesSent", r->n_prefixes);
        encode_int(d, "restartTimeSeconds", r->restart_time_s);
        if (r->detection_ms > 0)
                encode_int(d, "deadAfterMilliseconds", r->detection_ms);
        if (r->has_no_detection)
                encode_bool(d, "neverDead", true);
        encode_string(d, "bfd", or_null(nodereport_bfd_name(r->bfd)));
        encode_string(d, "warning", or_null(r->warning));
}

void cli_encode_bgp_sessions(struct encode_doc *d, struct model *m, const char *key)
{
        encode_open(d, key, '[');
        for (const struct diagnose_bgp_session *s = diagnose_bgp_sessions(m); s; s = s->next) {
                encode_open(d, nullptr, '{');
                encode_string(d, "node", s->node);
                encode_string(d, "peer", s->peer);
                encode_string(d, "address", s->address);
                encode_string(d, "state", state_name(s));
                if (s->report)
                        encode_report(d, s->report);
                encode_string(d, "lastError", or_null(s->error));
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void print_document(
        struct cli_output *out, struct model *m, const struct diagnose_bgp_problems *problems)
{
        struct encode_doc d = { .first = true };

        encode_open(&d, nullptr, '{');
        encode_string(&d, "namespace", m->snap->ns);
        cli_encode_bgp_sessions(&d, m, "sessions");
        encode_open(&d, "problems", '[');
        for (const struct diagnose_bgp_problem *p = problems->first; p; p = p->next)
                encode_problem(&d, p->level, p->kind, p->name, p->text);
        encode_close(&d, ']');
        cli_finish_document(out, &d, m);
}

int cli_cmd_bgp(struct cli_output *out, struct model *m)
{
        struct diagnose_bgp_problems problems = { .model = m };

        diagnose_bgp_config_problems(&problems);
        diagnose_bgp_speaker_problems(&problems);
        if (cli_is_document(out)) {
                print_document(out, m, &problems);
                return CLI_EXIT_OK;
        }
        if (cli_print_bgp_sessions(out, m, SIZE_MAX) > 0)
                cli_print_line(out, CLI_COLOR_DIM, DIAGNOSE_BGP_IMPORT_HINT);
        if (problems.first)
                buf_addc(out->buf, '\n');
        for (const struct diagnose_bgp_problem *p = problems.first; p; p = p->next)
                cli_print_line(out, cli_level_color(p->level), "%s %s: %s", p->kind, p->name, p->text);
        return CLI_EXIT_OK;
}
