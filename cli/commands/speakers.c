/* SPDX-License-Identifier: Apache-2.0 */
/* The `speakers` command, which prints the state, interfaces and memberlist view of each node's speaker.
 * Pure: no I/O, clock or logging. */

#include "cli/commands/internal.h"
#include "common/base/json.h"

static const char *format_ifaces(struct model *m, const struct nodereport *r)
{
        const char *t = "";

        for (size_t i = 0; r && i < r->n_links; i++)
                t = bounded_printf(m->arena, "%s%s%s%s", t, i ? "," : "", r->links[i].name,
                        r->links[i].up ? "" : "(down)");
        return t[0] ? t : "-";
}

static const char *format_failback(const struct model *m, const struct nodereport *r)
{
        if (r->no_failback)
                return ", no failback";
        return r->failback_until_s > m->snap->now_s ? ", in failback delay" : "";
}

static const char *format_membership(struct model *m, const struct nodereport *r)
{
        static const char *const state_names[] = { "alive", "suspect", "dead", "left" };
        const char *t = "";

        if (!r)
                return "-";
        if (!r->has_memberlist)
                return "memberlist off";
        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                if (r->state_counts[i] > 0)
                        t = bounded_printf(m->arena, "%s%s%zu %s", t, t[0] ? ", " : "", r->state_counts[i],
                                state_names[i]);
        return bounded_printf(m->arena, "%s%s%s%s", t[0] ? t : "none",
                diagnose_is_joining(r) ? ", not joined" : "", r->leaving ? ", leaving" : "",
                format_failback(m, r));
}

/* Returns the version in the speaker's report or, without a report, its image tag. Returns nullptr if there
 * is neither. */
static const char *version_of(const struct model_speaker *s)
{
        if (s->report)
                return s->report->version;
        return s->pod ? pods_image_tag(s->pod) : nullptr;
}

static const char *format_version(const struct model_speaker *s)
{
        const char *tag = s->pod ? pods_image_tag(s->pod) : "";

        if (s->report && s->report->version[0] != '\0')
                return s->report->version;
        return tag[0] != '\0' ? tag : "-";
}

static const char *format_speaker_state(const struct model *m, const struct model_speaker *s)
{
        if (!m->speakers_known)
                return "unknown";
        if (s->alive)
                return "alive";
        if (s->is_restarting)
                return "restarting";
        if (!s->pod && !s->state)
                return "none";
        if (pods_is_stopped(s->pod))
                return "not ready";
        return s->down_votes > s->alive_votes ? "unreachable" : "not ready";
}

/* Prints the members that each speaker sees as not alive. */
static void print_unreachable_members(struct cli_output *out, struct model *m)
{
        size_t n_unreachable = 0;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                for (size_t k = 0; r && k < r->n_members; k++)
                        if (r->members[k].state != NODEREPORT_ALIVE &&
                                n_unreachable++ < CLI_UNREACHABLE_PAIRS_MAX)
                                cli_print_line(out, CLI_COLOR_WARN, "%s reports %s as %s",
                                        m->speakers[i].node, r->members[k].name,
                                        nodereport_member_state_name(r->members[k].state));
        }
        if (n_unreachable > CLI_UNREACHABLE_PAIRS_MAX)
                cli_print_line(
                        out, CLI_COLOR_WARN, "... and %zu more", n_unreachable - CLI_UNREACHABLE_PAIRS_MAX);
}

static void print_address_problem(struct cli_output *out, struct model *m, const struct model_speaker *s,
        const char *verb, const struct nodereport_address *x)
{
        char ip[IP_TEXT_MAX];
        const char *cause = x->reason == NODEREPORT_BLOCKED_BY_PEER
                ? bounded_printf(m->arena, "another node (MAC %s) still announces it",
                          diagnose_format_mac(m->arena, x->mac))
                : diagnose_describe_selftest(m, s, x);

        cli_print_line(out, CLI_COLOR_WARN, "%s %s %s: %s", s->node, verb, ip_format(&x->ip, ip), cause);
}

/* Prints the IPs that each speaker does not announce because another host answers for them, and its failed self-tests
 * (IPs that get no reply or a reply from the wrong host). */
static void print_address_problems(struct cli_output *out, struct model *m)
{
        for (const struct model_speaker *s = m->speakers; s < m->speakers + m->tables->n_nodes; s++) {
                const struct nodereport *r = s->report;

                if (!r)
                        continue;
                for (size_t i = 0; i < r->n_blocked; i++)
                        print_address_problem(out, m, s, "does not announce", &r->blocked[i]);
                for (size_t i = 0; i < r->n_anomalies; i++)
                        if (!diagnose_is_unreliable(m, s, &r->anomalies[i]))
                                print_address_problem(
                                        out, m, s, "reports a failed self-test for", &r->anomalies[i]);
        }
}

static void print_slow_failovers(struct cli_output *out, struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const char *text = diagnose_describe_slow_failover(m, &m->speakers[i]);

                if (text)
                        cli_print_line(out, CLI_COLOR_NONE, "%s", text);
        }
}

static void print_alive_members(struct cli_output *out, struct model *m)
{
        struct cli_table table = CLI_TABLE_INIT(out);

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;
                const char *t = "";

                for (size_t k = 0; r && k < r->n_members; k++)
                        if (r->members[k].state == NODEREPORT_ALIVE)
                                t = bounded_printf(m->arena, "%s%s%s%s", t, t[0] ? " " : "",
                                        r->members[k].name, r->members[k].is_native ? "" : "(MetalLB)");
                if (!r || !r->has_memberlist)
                        continue;
                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s can reach", m->speakers[i].node);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", t[0] ? t : "none");
        }
        if (table.n > 0) {
                buf_addc(out->buf, '\n');
                cli_table_print(&table, 0);
        }
}

static void encode_members(struct encode_doc *d, const struct nodereport *r)
{
        if (!r || !r->has_memberlist)
                return;
        encode_open(d, "members", '{');
        for (enum nodereport_member_state state = 0; state < NODEREPORT_N_MEMBER_STATES; state++)
                encode_int(d, nodereport_member_state_name(state), (int64_t)r->state_counts[state]);
        encode_close(d, '}');
}

static void encode_slow_failover(struct encode_doc *d, const struct model *m, const struct model_speaker *s)
{
        char text[32];

        if (!diagnose_fails_over_slowly(m, s))
                return;
        encode_open(d, "slowFailover", '{');
        encode_string(d, "since", json_time_format(s->report->slow_since_s, text));
        encode_string(d, "until", json_time_format(s->report->slow_until_s, text));
        encode_close(d, '}');
}

void cli_encode_speakers(struct encode_doc *d, struct model *m)
{
        encode_open(d, "speakers", '[');
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *x = &m->speakers[i];

                encode_open(d, nullptr, '{');
                encode_string(d, "node", x->node);
                if (m->speakers_known)
                        encode_bool(d, "alive", x->alive);
                encode_string(d, "pod", x->pod ? x->pod->meta.name : nullptr);
                encode_string(d, "version", version_of(x));
                encode_string(d, "bgpMode", x->report ? x->report->bgp.mode : nullptr);
                encode_members(d, x->report);
                encode_slow_failover(d, m, x);
                encode_open(d, "links", '[');
                for (size_t k = 0; x->report && k < x->report->n_links; k++) {
                        const struct nodereport_link *l = &x->report->links[k];

                        encode_open(d, nullptr, '{');
                        encode_string(d, "name", l->name);
                        encode_string(d, "mac", diagnose_format_mac(m->arena, l->mac));
                        encode_bool(d, "up", l->up);
                        encode_close(d, '}');
                }
                encode_close(d, ']');
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

int cli_cmd_speakers(struct cli_output *out, struct model *m, struct err *)
{
        static const char *const names[] = { "NODE", "SPEAKER", "VERSION", "MEMBERS", "INTERFACES", "POD" };
        struct cli_table table = CLI_TABLE_INIT(out);

        if (cli_is_document(out)) {
                struct encode_doc d = { .first = true };

                encode_open(&d, nullptr, '{');
                encode_string(&d, "namespace", m->snap->ns);
                cli_encode_speakers(&d, m);
                cli_finish_document(out, &d, m);
                return 0;
        }
        if (m->speakers_disabled) {
                cli_print_line(out, CLI_COLOR_NONE, PODS_SPEAKERS_DISABLED);
                return 0;
        }
        if (m->tables->n_nodes == 0) {
                cli_print_line(out, CLI_COLOR_NONE, "no node is known");
                return 0;
        }
        cli_table_add_header(&table, names, ARRAY_LEN(names));
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                const struct nodereport *r = s->report;

                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", s->node);
                cli_table_add_cell(&table, !m->speakers_known || s->alive ? CLI_COLOR_NONE : CLI_COLOR_BAD,
                        "%s%s", format_speaker_state(m, s),
                        m->tables->nodes[i].excluded ? ", excluded by label" : "");
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_version(s));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_membership(m, r));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_ifaces(m, r));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", s->pod ? s->pod->meta.name : "-");
        }
        cli_table_print(&table, 0);
        print_alive_members(out, m);
        print_unreachable_members(out, m);
        print_address_problems(out, m);
        print_slow_failovers(out, m);
        return 0;
}
