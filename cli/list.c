/* SPDX-License-Identifier: Apache-2.0 */
/* The `pools` and `speakers` commands, which print one table each, and the notes about missing data that
 * follow the output of a command. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "cli/commands.h"
#include "common/diagnose/completeness.h"

static void cli_table_add_header(struct cli_table *table, const char *const *names, size_t n)
{
        cli_table_add_row(table);
        for (size_t i = 0; i < n; i++)
                cli_table_add_cell(table, CLI_COLOR_DIM, "%s", names[i]);
}

/* Formats a counter for the IP families of a pool: "3" for one family, or "3+1" for IPv4 and IPv6. */
static const char *format_family_counts(
        struct model *m, const struct ipam_counts *c, const int64_t v[static 2])
{
        if (c->capacity[0] > 0 && c->capacity[1] > 0)
                return arena_printf(m->arena, "%" PRId64 "+%" PRId64, v[0], v[1]);
        return arena_printf(m->arena, "%" PRId64, v[c->capacity[0] == 0 && c->capacity[1] > 0]);
}

static const char *format_l2advs(struct model *m, const struct object *pool)
{
        const char *t = "";

        SNAPSHOT_FOREACH(o, m->snap, SNAP_L2ADV)
        if (l2adv_selects_pool(l2adv_of(o), pool))
                t = arena_printf(m->arena, "%s%s%s%s", t, t[0] ? "," : "", o->name,
                        l2adv_of(o)->error ? "(invalid)" : "");
        return t[0] ? t : "-";
}

int cli_cmd_pools(struct cli_output *out, struct model *m, struct err *e)
{
        static const char *const names[] = { "NAME", "ADDRESSES", "IN USE", "FREE", "WITHHELD", "AUTO",
                "SERVICES", "ADVERTISED BY" };
        struct cli_table table = CLI_TABLE_INIT(out);
        int r = model_simulate_allocation(m);

        (void)e;
        if (r < 0)
                return r;
        if (ipam_n_pools(m->ipam) == 0) {
                if (completeness_files_lack(m->snap, SNAP_POOL))
                        cli_print_line(out, CLI_COLOR_NONE, "the files hold no IPAddressPool");
                else
                        cli_print_line(out, CLI_COLOR_WARN, "no IPAddressPool in namespace %s%s", m->snap->ns,
                                diagnose_describe_misplaced(m, SNAP_POOL));
                return 0;
        }
        cli_table_add_header(&table, names, ARRAY_LEN(names));
        for (size_t i = 0; i < ipam_n_pools(m->ipam); i++) {
                struct ipam_pool_info info;
                const struct object *o;

                if (!ipam_pool_at(m->ipam, i, &info))
                        continue;
                o = snapshot_find(m->snap, SNAP_POOL, m->snap->ns, info.name);
                cli_table_add_row(&table);
                cli_table_add_cell(&table, info.error ? CLI_COLOR_BAD : CLI_COLOR_NONE, "%s", info.name);
                cli_table_add_cell(
                        &table, CLI_COLOR_NONE, "%s", o ? diagnose_format_ranges(m, pool_of(o)) : "");
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s",
                        format_family_counts(m, &info.counts, info.counts.assigned));
                cli_table_add_cell(&table,
                        info.counts.available[0] + info.counts.available[1] == 0 ? CLI_COLOR_WARN
                                                                                 : CLI_COLOR_NONE,
                        "%s", format_family_counts(m, &info.counts, info.counts.available));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s",
                        format_family_counts(m, &info.counts, info.counts.reserved));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", info.auto_assign ? "yes" : "no");
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%zu", info.n_services);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", o ? format_l2advs(m, o) : "-");
        }
        cli_table_print(&table, 0);
        for (size_t i = 0; i < ipam_n_pools(m->ipam); i++) {
                struct ipam_pool_info info;

                if (ipam_pool_at(m->ipam, i, &info) && info.error)
                        cli_print_line(out, CLI_COLOR_BAD, "pool %s is invalid: %s", info.name, info.error);
        }
        return 0;
}

/* ---- Speakers ---- */

static const char *format_ifaces(struct model *m, const struct nodereport *r)
{
        const char *t = "";

        for (size_t i = 0; r && i < r->n_links; i++)
                t = arena_printf(m->arena, "%s%s%s%s", t, i ? "," : "", r->links[i].name,
                        r->links[i].up ? "" : "(down)");
        return t[0] ? t : "-";
}

static const char *format_membership(struct model *m, const struct nodereport *r)
{
        static const char *const state_names[] = { "alive", "suspect", "dead", "left" };
        const char *t = "";

        if (!r)
                return "-";
        if (!r->has_memberlist)
                return "no ring";
        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                if (r->state_counts[i] > 0)
                        t = arena_printf(m->arena, "%s%s%zu %s", t, t[0] ? ", " : "", r->state_counts[i],
                                state_names[i]);
        return arena_printf(m->arena, "%s%s%s%s", t[0] ? t : "nobody",
                diagnose_is_joining(r) ? ", not joined" : "", r->leaving ? ", leaving" : "",
                r->failback_until_s > m->snap->now_s ? ", waits after a start" : "");
}

static const char *format_speaker_state(const struct model *m, const struct model_speaker *s)
{
        if (!m->speakers_known)
                return "unknown";
        if (s->alive)
                return "alive";
        if (!s->pod && !s->state)
                return "none";
        return s->down_votes > s->alive_votes ? "not reached" : "not ready";
}

/* Prints the members that each speaker sees as not alive, the IPs that it is blocked from announcing, and its
 * failed self-tests. */
static void print_speaker_problems(struct cli_output *out, struct model *m)
{
        size_t n_unreachable = 0;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                for (size_t k = 0; r && k < r->n_members; k++)
                        if (r->members[k].state != NODEREPORT_ALIVE &&
                                n_unreachable++ < CLI_UNREACHABLE_PAIRS_MAX)
                                cli_print_line(out, CLI_COLOR_WARN, "%s sees %s %s", m->speakers[i].node,
                                        r->members[k].name,
                                        nodereport_member_state_name(r->members[k].state));
        }
        if (n_unreachable > CLI_UNREACHABLE_PAIRS_MAX)
                cli_print_line(out, CLI_COLOR_WARN, "... and %zu more like that",
                        n_unreachable - CLI_UNREACHABLE_PAIRS_MAX);
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;
                char ip[IP_TEXT_MAX];

                for (size_t k = 0; r && k < r->n_blocked + r->n_anomalies; k++) {
                        const struct nodereport_address *x =
                                k < r->n_blocked ? &r->blocked[k] : &r->anomalies[k - r->n_blocked];

                        cli_print_line(out, CLI_COLOR_WARN, "%s: %s %s%s%s%s%s", m->speakers[i].node,
                                ip_format(&x->ip, ip),
                                k < r->n_blocked ? "held back, since it is answered by "
                                                 : "answered wrongly: ",
                                x->reason == NODEREPORT_NO_REPLY ? "nobody answers"
                                        : x->reason == NODEREPORT_KERNEL
                                        ? "its own kernel, which has it"
                                        : diagnose_format_mac(m->arena, x->mac),
                                x->iface[0] ? " on " : "", x->iface,
                                x->reason == NODEREPORT_EXTRA_REPLY ? " beside its owner" : "");
                }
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
                                t = arena_printf(m->arena, "%s%s%s%s", t, t[0] ? " " : "", r->members[k].name,
                                        r->members[k].is_native ? "" : "(MetalLB)");
                if (!r || !r->has_memberlist)
                        continue;
                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s sees", m->speakers[i].node);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", t[0] ? t : "nobody");
        }
        if (table.n > 0) {
                buf_addc(out->buf, '\n');
                cli_table_print(&table, 0);
        }
}

int cli_cmd_speakers(struct cli_output *out, struct model *m, struct err *e)
{
        static const char *const names[] = { "NODE", "SPEAKER", "VERSION", "RING", "LINKS", "POD" };
        struct cli_table table = CLI_TABLE_INIT(out);

        (void)e;
        if (m->tables->n_nodes == 0) {
                cli_print_line(out, CLI_COLOR_NONE, "no node is known");
                return 0;
        }
        cli_table_add_header(&table, names, ARRAY_LEN(names));
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                const struct nodereport *r = s->report;
                const char *version = r && r->version[0] ? r->version : s->pod ? pods_image_tag(s->pod) : "";

                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", s->node);
                cli_table_add_cell(&table, !m->speakers_known || s->alive ? CLI_COLOR_NONE : CLI_COLOR_BAD,
                        "%s%s", format_speaker_state(m, s),
                        m->tables->nodes[i].excluded ? ", excluded by label" : "");
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", version[0] ? version : "-");
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_membership(m, r));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_ifaces(m, r));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", s->pod ? s->pod->meta.name : "-");
        }
        cli_table_print(&table, 0);
        print_alive_members(out, m);
        print_speaker_problems(out, m);
        return arena_ok(m->arena) ? 0 : -ENOMEM;
}

static bool any_service_has_ip(const struct snapshot *s)
{
        SNAPSHOT_FOREACH(o, s, SNAP_SERVICE)
        if (service_of(o)->n_ingress > 0)
                return true;
        return false;
}

const char *cli_missing_data_note(struct arena *a, const struct snapshot *s, unsigned kinds, size_t i)
{
        const char *plural = i < SNAP_KINDS ? snapshot_types[i].plural : "";

        if (i < SNAP_KINDS && s->lists[i].state == SNAP_DENIED)
                return arena_printf(
                        a, "not allowed to read %s: what they would tell is missing here", plural);
        if (i < SNAP_KINDS && s->lists[i].state == SNAP_FAILED)
                return arena_printf(a, "%s could not be read: %s", plural, s->lists[i].error);
        if (i == SNAP_ENDPOINTSLICE && (kinds & (1u << i)) && completeness_files_lack(s, SNAP_ENDPOINTSLICE))
                return "the files hold no EndpointSlice: every Service is taken to have endpoints on every node";
        if (i == SNAP_L2STATUS && (kinds & (1u << i)) && completeness_files_lack(s, SNAP_L2STATUS) &&
                any_service_has_ip(s))
                return "the files hold no ServiceL2Status: nobody announces, or it was not saved";
        if (i == SNAP_KINDS && s->n_undecodable > 0)
                return arena_printf(a, "%zu objects could not be read and are left out", s->n_undecodable);
        if (i == SNAP_KINDS + 1 && s->class_unknown)
                return "which loadBalancerClass this installation serves is not known here: say it with --lb-class";
        return NULL;
}

void cli_print_missing_data(struct cli_output *out, const struct snapshot *s, unsigned kinds)
{
        for (size_t i = 0; i < CLI_N_MISSING_DATA_NOTES; i++) {
                const char *note = cli_missing_data_note(out->arena, s, kinds, i);

                if (note)
                        cli_print_line(out, CLI_COLOR_DIM, "(%s)", note);
        }
}
