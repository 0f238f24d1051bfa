/* SPDX-License-Identifier: Apache-2.0 */
/* The `pools` command, which prints the usage and the advertisements of each pool. Pure: no I/O, clock or
 * logging. */
#include <inttypes.h>

#include "cli/commands/internal.h"
#include "cli/commands/pool_users.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/cool_down.h"

static bool is_dual_stack(const struct ipam_counts *c)
{
        return c->capacity[0] > 0 && c->capacity[1] > 0;
}

/* Formats a counter for the IP families of a pool: "3" for one family, or "3+1" for IPv4 and IPv6. */
static const char *format_family_counts(
        struct model *m, const struct ipam_counts *c, const int64_t v[static 2])
{
        if (is_dual_stack(c))
                return bounded_printf(m->arena, "%" PRId64 "+%" PRId64, v[0], v[1]);
        return bounded_printf(m->arena, "%" PRId64, v[c->capacity[0] == 0 && c->capacity[1] > 0]);
}

static const char *format_advertisements(struct model *m, const struct object *pool)
{
        const struct bgpconf_entries *bgp = &m->bgp.conf->lists[BGPCONF_ADVS];
        CLEANUP(buf_fini) struct buf names = {};

        SNAPSHOT_FOREACH (o, m->snap, SNAP_L2ADV) {
                if (l2adv_selects_pool(l2adv_of(o), pool))
                        buf_addf(&names, "%s%s%s", names.len > 0 ? "," : "", o->name,
                                l2adv_of(o)->error ? "(invalid)" : "");
        }
        for (size_t i = 0; i < bgp->n; i++)
                if (bgpadv_selects_pool(bgpadv_of(bgp->v[i].latest), pool))
                        buf_addf(&names, "%s%s(BGP%s)", names.len > 0 ? "," : "", bgp->v[i].latest->name,
                                bgp->v[i].error ? ",invalid" : "");
        return names.len > 0 ? bounded_dup(m->arena, buf_str(&names)) : "-";
}

static void encode_bgp_advertisements(struct encode_doc *d, const struct model *m, const struct object *pool)
{
        const struct bgpconf_entries *l = &m->bgp.conf->lists[BGPCONF_ADVS];

        encode_open(d, "bgpAdvertisedBy", '[');
        for (size_t i = 0; i < l->n; i++) {
                bool advertises = !l->v[i].error && bgpadv_selects_pool(bgpadv_of(l->v[i].latest), pool);

                if (advertises)
                        encode_string(d, nullptr, l->v[i].latest->name);
        }
        encode_close(d, ']');
}

static void encode_pool_spec(struct encode_doc *d, const struct model *m, const struct object *pool)
{
        encode_open(d, "addresses", '[');
        for (size_t i = 0; i < pool_of(pool)->addresses.n; i++)
                encode_string(d, nullptr, pool_of(pool)->addresses.v[i]);
        encode_close(d, ']');
        encode_open(d, "advertisedBy", '[');
        SNAPSHOT_FOREACH (o, m->snap, SNAP_L2ADV)
                if (!l2adv_of(o)->error && l2adv_selects_pool(l2adv_of(o), pool))
                        encode_string(d, nullptr, o->name);
        encode_close(d, ']');
        if (m->bgp.is_used)
                encode_bgp_advertisements(d, m, pool);
}

/* Lists the addresses of @pool that are set aside because another host uses them: in the document @d, or as
 * lines of @out if @d is nullptr. */
static void list_set_aside(
        struct cli_output *out, struct encode_doc *d, struct model *m, const struct object *pool)
{
        struct ip ip = { .family = IP_NONE };
        char text[IP_TEXT_MAX];

        for (const char *mac; (mac = ipam_next_set_aside(m->ipam, pool->name, &ip));) {
                if (!d) {
                        cli_print_line(out, CLI_COLOR_WARN,
                                "pool %s: %s is set aside, because another host (MAC %s) uses it", pool->name,
                                ip_format(&ip, text), mac);
                        continue;
                }
                encode_open(d, nullptr, '{');
                encode_string(d, "ip", ip_format(&ip, text));
                encode_string(d, "mac", mac);
                encode_close(d, '}');
        }
}

/* Returns the object of a pool that the allocator has. */
static const struct object *object_of(const struct model *m, const struct ipam_pool_info *info)
{
        return snapshot_find(m->snap, SNAP_POOL, m->snap->ns, info->name);
}

static void encode_counts(struct encode_doc *d, const struct model *m, struct ipam_pool_info *info)
{
        static const char *const families[] = { "ipv4", "ipv6" };
        const struct cool_down cooling = cool_down_subtract(m, info);

        for (size_t f = 0; f < 2; f++) {
                if (info->counts.capacity[f] == 0)
                        continue;
                encode_open(d, families[f], '{');
                encode_int(d, "capacity", info->counts.capacity[f]);
                encode_int(d, "assigned", info->counts.assigned[f]);
                encode_int(d, "available", info->counts.available[f]);
                encode_int(d, "withheld", info->counts.reserved[f]);
                if (cooling.n[f] > 0)
                        encode_int(d, "coolingDown", cooling.n[f]);
                encode_close(d, '}');
        }
}

void cli_encode_pools(struct encode_doc *d, struct model *m, const char *service_ns)
{
        struct ipam_pool_info info;

        encode_open(d, "pools", '[');
        for (size_t i = 0; m->ipam && ipam_pool_at(m->ipam, i, &info); i++) {
                const struct object *o = object_of(m, &info);

                encode_open(d, nullptr, '{');
                encode_string(d, "name", info.name);
                encode_string(d, "error", info.error);
                encode_bool(d, "autoAssign", info.auto_assign);
                encode_int(d, "services", (int64_t)info.n_services);
                if (o) {
                        encode_pool_spec(d, m, o);
                        pool_users_encode(d, m, pool_of(o), service_ns);
                }
                if (o && ipam_next_set_aside(m->ipam, info.name, &(struct ip){ .family = IP_NONE })) {
                        encode_open(d, "setAside", '[');
                        list_set_aside(nullptr, d, m, o);
                        encode_close(d, ']');
                }
                encode_counts(d, m, &info);
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void add_header(struct cli_table *table)
{
        static const char *const names[] = { "NAME", "ADDRESSES", "IN USE", "FREE", "RESERVED", "AUTO ASSIGN",
                "SERVICES", "ADVERTISED BY" };

        cli_table_add_header(table, names, ARRAY_LEN(names));
        if (table->out->format == CLI_FORMAT_WIDE) {
                cli_table_add_cell(table, CLI_COLOR_DIM, "PRIORITY");
                cli_table_add_cell(table, CLI_COLOR_DIM, "NAMESPACES");
        }
        if (table->out->service_ns)
                cli_table_add_cell(table, CLI_COLOR_DIM, "USABLE IN %s", table->out->service_ns);
}

static void add_user_cells(struct cli_table *table, struct model *m, const struct pool *p)
{
        const struct cli_output *out = table->out;

        if (out->format == CLI_FORMAT_WIDE) {
                cli_table_add_cell(table, CLI_COLOR_NONE, p->priority > 0 ? "%" PRId64 : "-", p->priority);
                cli_table_add_cell(table, CLI_COLOR_NONE, "%s", pool_users_describe_namespaces(m, p));
        }
        if (out->service_ns)
                cli_table_add_cell(
                        table, CLI_COLOR_NONE, "%s", pool_users_describe_access(m, p, out->service_ns));
}

static void add_row(struct cli_table *table, struct model *m, const struct ipam_pool_info *info)
{
        const struct ipam_counts *c = &info->counts;
        const struct object *o = object_of(m, info);

        cli_table_add_row(table);
        cli_table_add_cell(table, info->error ? CLI_COLOR_BAD : CLI_COLOR_NONE, "%s", info->name);
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", o ? diagnose_format_ranges(m, pool_of(o)) : "");
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", format_family_counts(m, c, c->assigned));
        cli_table_add_cell(table, c->available[0] + c->available[1] == 0 ? CLI_COLOR_WARN : CLI_COLOR_NONE,
                "%s", format_family_counts(m, c, c->available));
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", format_family_counts(m, c, c->reserved));
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", info->auto_assign ? "yes" : "no");
        cli_table_add_cell(table, CLI_COLOR_NONE, "%zu", info->n_services);
        cli_table_add_cell(table, CLI_COLOR_NONE, "%s", o ? format_advertisements(m, o) : "-");
        if (o)
                add_user_cells(table, m, pool_of(o));
}

static bool is_missing_namespace(const struct snapshot *s, const char *ns)
{
        return ns && snapshot_knows(s, SNAP_NAMESPACE) && !snapshot_find(s, SNAP_NAMESPACE, "", ns);
}

static void print_cool_down(struct cli_output *out, struct model *m, struct ipam_pool_info *info)
{
        const struct cool_down cooling = cool_down_subtract(m, info);
        const char *text = cool_down_describe(m, &cooling);

        if (text)
                cli_print_line(out, CLI_COLOR_NONE, "pool %s: %s", info->name, text);
}

/* Prints the lines below the table. */
static void print_notes(struct cli_output *out, struct model *m)
{
        struct ipam_pool_info info;
        bool needs_legend = false;

        for (size_t i = 0; ipam_pool_at(m->ipam, i, &info); i++)
                needs_legend |= is_dual_stack(&info.counts);
        if (is_missing_namespace(m->snap, out->service_ns))
                cli_print_line(out, CLI_COLOR_WARN, "namespace %s does not exist. Check the value of -n",
                        out->service_ns);
        if (needs_legend)
                cli_print_line(out, CLI_COLOR_DIM, "a count such as 3+1 means 3 IPv4 and 1 IPv6 addresses");
        for (size_t i = 0; ipam_pool_at(m->ipam, i, &info); i++)
                if (info.error)
                        cli_print_line(out, CLI_COLOR_BAD, "pool %s is invalid: %s", info.name, info.error);
        for (size_t i = 0; ipam_pool_at(m->ipam, i, &info); i++)
                print_cool_down(out, m, &info);
        SNAPSHOT_FOREACH (o, m->snap, SNAP_POOL)
                list_set_aside(out, nullptr, m, o);
}

int cli_cmd_pools(struct cli_output *out, struct model *m, struct err *)
{
        struct cli_table table = CLI_TABLE_INIT(out);
        struct ipam_pool_info info;
        int r = model_simulate_allocation(m);

        if (r < 0)
                return r;
        if (cli_is_document(out)) {
                struct encode_doc d = { .first = true };

                encode_open(&d, nullptr, '{');
                encode_string(&d, "namespace", m->snap->ns);
                cli_encode_pools(&d, m, out->service_ns);
                cli_finish_document(out, &d, m);
                return 0;
        }
        if (ipam_n_pools(m->ipam) == 0) {
                if (completeness_files_lack(m->snap, SNAP_POOL))
                        cli_print_line(out, CLI_COLOR_NONE, "the files contain no IPAddressPool");
                else
                        cli_print_line(out, CLI_COLOR_WARN, "no IPAddressPool in namespace %s%s", m->snap->ns,
                                diagnose_describe_misplaced(m, SNAP_POOL));
                return 0;
        }
        add_header(&table);
        for (size_t i = 0; ipam_pool_at(m->ipam, i, &info); i++) {
                (void)cool_down_subtract(m, &info);
                add_row(&table, m, &info);
        }
        cli_table_print(&table, 0);
        print_notes(out, m);
        return 0;
}
