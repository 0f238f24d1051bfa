/* SPDX-License-Identifier: Apache-2.0 */
/* The `status` command, which prints the problems first and then all Services, pools and speakers. Pure: no
 * I/O, clock or logging. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/encode.h"
#include "cli/internal.h"
#include "common/api/event.h"
#include "common/diagnose/l2adv.h"

#define SERVICES_MAX   25 /* Maximum number of Services shown without -o wide. */
#define CANDIDATES_MAX 3 /* Number of nodes shown from the failover order of an IP. */
#define PROBLEMS_MAX   25

struct cli_status_problem {
        enum diagnose_level level;
        const char *kind, *name, *text;
};

struct cli_status {
        struct model *model;
        struct announced_speakers speakers;
        struct diagnose_l2adv_input l2adv_input;
        /* One diagnosis per LoadBalancer Service of this installation's class. */
        struct diagnose_result *results;
        size_t n, n_announced;
        /* Services of another loadBalancerClass, and how many of them have no IP. */
        size_t n_other_class, n_other_class_pending;
        /* Number of controller Pods, and how many of them are ready. */
        size_t controllers, controllers_ready;
        struct cli_status_problem *problems;
        size_t n_problems, problems_cap;
};

static void add_problem(
        struct cli_status *s, enum diagnose_level level, const char *kind, const char *name, const char *text)
{
        if (s->n_problems < s->problems_cap)
                s->problems[s->n_problems++] = (struct cli_status_problem){ level, kind, name, text };
}

/* ---- Finding problems ---- */

/* Returns true if the Service counts as announced. That is the case if its diagnosis has no error and a node
 * reports announcing it. Without such a report, the elected node is assumed to announce it unless the
 * diagnosis has a warning. */
static bool is_announced(const struct diagnose_result *result)
{
        bool any = result->n_addresses > 0 && result->level < DIAGNOSE_WARNING;

        for (size_t i = 0; i < result->n_addresses; i++)
                any |= result->addresses[i].announcer[0] != '\0';
        return any && result->level < DIAGNOSE_ERROR;
}

static int diagnose_services(struct cli_status *s)
{
        struct model_service *x;
        int r = 0;

        for (x = s->model->services; x && r == 0; x = x->hh.next) {
                struct diagnose_result *result = &s->results[s->n];

                if (!x->object || x->reason == ELECT_NOT_LOAD_BALANCER)
                        continue;
                if (x->reason == ELECT_OTHER_CLASS) {
                        s->n_other_class++;
                        s->n_other_class_pending += x->object->n_ingress == 0;
                        continue;
                }
                r = diagnose_service(result, s->model, x);
                s->n++;
                if (r < 0 || result->n_findings == 0)
                        continue;
                s->n_announced += is_announced(result);
                if (result->level >= DIAGNOSE_WARNING)
                        add_problem(s, result->level, "Service", x->key, diagnose_summary(s->model, result));
        }
        return r;
}

static void diagnose_pools(struct cli_status *s)
{
        struct model *m = s->model;

        for (size_t i = 0; m->ipam && i < ipam_n_pools(m->ipam); i++) {
                struct diagnose_l2adv_result *result = arena_calloc(m->arena, 1, sizeof(*result));
                struct ipam_pool_info info;
                const struct object *o;

                if (!result || !ipam_pool_at(m->ipam, i, &info))
                        continue;
                o = snapshot_find(m->snap, SNAP_POOL, m->snap->ns, info.name);
                if (info.error) {
                        add_problem(s, DIAGNOSE_ERROR, "IPAddressPool", info.name,
                                arena_dup(m->arena, info.error));
                        continue;
                }
                if (o)
                        diagnose_l2adv_pool(result, &s->l2adv_input, pool_of(o));
                if (o && !result->ok)
                        add_problem(s, DIAGNOSE_WARNING, "IPAddressPool", info.name, result->message);
                if (info.counts.available[0] + info.counts.available[1] == 0)
                        add_problem(s, DIAGNOSE_WARNING, "IPAddressPool", info.name,
                                arena_printf(m->arena,
                                        "no address is free (%" PRId64 " of %" PRId64 " in use)",
                                        info.counts.assigned[0] + info.counts.assigned[1],
                                        info.counts.capacity[0] + info.counts.capacity[1]));
        }
        SNAPSHOT_FOREACH(o, m->snap, SNAP_L2ADV)
        {
                struct diagnose_l2adv_result *result = arena_calloc(m->arena, 1, sizeof(*result));

                if (!result)
                        return;
                diagnose_l2adv(result, &s->l2adv_input, l2adv_of(o));
                if (!result->ok)
                        add_problem(s, DIAGNOSE_WARNING, "L2Advertisement", o->name, result->message);
        }
}

static void diagnose_components(struct cli_status *s)
{
        struct model *m = s->model;

        SNAPSHOT_FOREACH(o, m->snap, SNAP_POD)
        {
                s->controllers += pods_is_controller(pod_of(o));
                s->controllers_ready += pods_is_controller(pod_of(o)) && pod_of(o)->ready;
        }
        if (snapshot_knows(m->snap, SNAP_POD) && s->controllers_ready == 0)
                add_problem(s, DIAGNOSE_ERROR, "Pod", "controller",
                        s->controllers > 0 ? "no controller pod is ready: nothing is given or taken back"
                                           : "there is no controller pod: nothing is given or taken back");
        for (size_t i = 0; m->speakers_known && i < m->tables->n_nodes; i++) {
                const struct model_speaker *x = &m->speakers[i];
                const char *isolation = x->alive ? diagnose_isolation(m, x, "it") : NULL;

                if (isolation)
                        add_problem(s, DIAGNOSE_ERROR, "Speaker", x->node, isolation);
                else if (x->is_restarting)
                        add_problem(s, DIAGNOSE_WARNING, "Speaker", x->node,
                                "it is restarting, and its node keeps its IPs for up to --restart-grace");
                else if (!x->alive && (x->pod || x->state))
                        add_problem(s, DIAGNOSE_WARNING, "Speaker", x->node,
                                x->down_votes > x->alive_votes ? "the other speakers do not reach it"
                                                               : "its pod is not ready");
        }
        SNAPSHOT_FOREACH(o, m->snap, SNAP_CONFSTATE)
        if (strcmp(confstate_of(o)->result, "Invalid") == 0)
                add_problem(s, DIAGNOSE_ERROR, "ConfigurationState", o->name, confstate_of(o)->summary);
}

static int by_level(const void *a, const void *b)
{
        const struct cli_status_problem *x = a, *y = b;

        if (x->level != y->level)
                return x->level > y->level ? -1 : 1;
        return (x > y) - (x < y); /* Keep problems of the same level in the order in which they were found. */
}

static int diagnose_all(struct cli_status *s)
{
        const struct snapshot_list *l = s->model->snap->lists;
        size_t n = HASH_COUNT(s->model->services);
        int r;

        s->problems_cap = n + 2 * l[SNAP_POOL].n + l[SNAP_L2ADV].n + l[SNAP_CONFSTATE].n +
                s->model->tables->n_nodes + 2;
        s->results = arena_calloc(s->model->arena, n + 1, sizeof(*s->results));
        s->problems = arena_calloc(s->model->arena, s->problems_cap, sizeof(*s->problems));
        if (!arena_ok(s->model->arena))
                return -ENOMEM;
        s->l2adv_input = (struct diagnose_l2adv_input){ l[SNAP_POOL].v, l[SNAP_POOL].n, l[SNAP_L2ADV].v,
                l[SNAP_L2ADV].n, l[SNAP_NODE].v, l[SNAP_NODE].n, snapshot_knows(s->model->snap, SNAP_NODE),
                &s->speakers };
        r = announced_collect_speakers_from_model(&s->speakers, s->model);
        if (r == 0)
                r = model_simulate_allocation(s->model);
        if (r == 0)
                r = diagnose_services(s);
        if (r < 0)
                return r;
        diagnose_pools(s);
        diagnose_components(s);
        qsort(s->problems, s->n_problems, sizeof(*s->problems), by_level);
        return arena_ok(s->model->arena) ? 0 : -ENOMEM;
}

/* ---- Text output ---- */

static void print_problems(struct cli_output *out, const struct cli_status *s)
{
        struct cli_table table = CLI_TABLE_INIT(out);

        if (s->n_problems == 0) {
                cli_print_line(out, CLI_COLOR_GOOD, "no problems");
                return;
        }
        cli_print_line(out, CLI_COLOR_BOLD, "PROBLEMS");
        for (size_t i = 0; i < s->n_problems && (i < PROBLEMS_MAX || out->wide); i++) {
                const struct cli_status_problem *x = &s->problems[i];

                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", x->kind);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", x->name);
                cli_table_add_cell(
                        &table, x->level == DIAGNOSE_ERROR ? CLI_COLOR_BAD : CLI_COLOR_WARN, "%s", x->text);
        }
        cli_table_print(&table, 2);
        if (table.n < s->n_problems)
                cli_print_line(
                        out, CLI_COLOR_DIM, "  and %zu more: -o wide lists all", s->n_problems - table.n);
}

static const char *format_addresses(struct model *m, const struct diagnose_result *result)
{
        const char *t = "";

        for (size_t i = 0; i < result->n_addresses; i++)
                t = arena_printf(m->arena, "%s%s%s", t, i ? "," : "", result->addresses[i].text);
        return t[0] ? t : "<pending>";
}

static const char *announcer_of(const struct diagnose_result *result)
{
        const char *node = "-";

        for (size_t i = 0; i < result->n_addresses; i++)
                if (result->addresses[i].reason == ELECT_ANNOUNCED || result->addresses[i].announcer[0])
                        node = result->addresses[i].announcer[0] ? result->addresses[i].announcer : "-";
        return node;
}

static const char *format_candidates(struct model *m, const struct diagnose_result *result)
{
        const struct model_election *e = result->n_addresses > 0 ? &result->addresses[0].election : NULL;
        const char *t = "";

        for (uint32_t rank = 1; e && e->node_results && rank <= CANDIDATES_MAX; rank++)
                for (size_t i = 0; i < m->tables->n_nodes; i++)
                        if (e->node_results[i].rank == rank)
                                t = arena_printf(
                                        m->arena, "%s%s%s", t, t[0] ? "," : "", m->tables->nodes[i].name);
        return t[0] ? t : "-";
}

static const char *pool_name_of(const struct diagnose_result *result)
{
        return result->n_addresses > 0 && result->addresses[0].election.pool
                ? (*result->addresses[0].election.pool->object)->name
                : "-";
}

static void print_controller(struct cli_output *out, const struct cli_status *s)
{
        const struct snapshot *snap = s->model->snap;

        buf_addc(out->buf, '\n');
        cli_print(out, CLI_COLOR_BOLD, "CONTROLLER");
        if (snapshot_knows(snap, SNAP_POD))
                cli_print(out, CLI_COLOR_DIM, "   %zu ready", s->controllers_ready);
        else
                cli_print(out, CLI_COLOR_DIM, "   unknown");
        if (snap->lb_class[0] != '\0')
                cli_print_line(out, CLI_COLOR_DIM, ", serves loadBalancerClass \"%s\"", snap->lb_class);
        else if (snap->class_unknown)
                cli_print_line(out, CLI_COLOR_DIM, ", and which loadBalancerClass it serves");
        else
                cli_print_line(out, CLI_COLOR_DIM, ", serves Services without a loadBalancerClass");
}

static void print_services(struct cli_output *out, const struct cli_status *s)
{
        struct cli_table table = CLI_TABLE_INIT(out);

        buf_addc(out->buf, '\n');
        cli_print(out, CLI_COLOR_BOLD, "SERVICES");
        cli_print(out, CLI_COLOR_DIM, "   %zu of type LoadBalancer, %zu announced", s->n, s->n_announced);
        if (s->n_other_class > 0)
                cli_print(out, CLI_COLOR_DIM,
                        "; %zu of another loadBalancerClass, %zu of them without an address",
                        s->n_other_class, s->n_other_class_pending);
        buf_addc(out->buf, '\n');
        for (size_t i = 0; i < s->n && (i < SERVICES_MAX || out->wide); i++) {
                const struct diagnose_result *result = &s->results[i];

                if (table.n == 0) {
                        cli_table_add_row(&table);
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "NAME");
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "ADDRESS");
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "POOL");
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "NODE");
                        if (out->wide)
                                cli_table_add_cell(&table, CLI_COLOR_DIM, "LINE");
                }
                cli_table_add_row(&table);
                cli_table_add_cell(&table, result->level == DIAGNOSE_ERROR ? CLI_COLOR_BAD : CLI_COLOR_NONE,
                        "%s", result->service->key);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_addresses(s->model, result));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", pool_name_of(result));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", announcer_of(result));
                if (out->wide)
                        cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_candidates(s->model, result));
        }
        cli_table_print(&table, 2);
        if (table.n > 0 && table.n - 1 < s->n)
                cli_print_line(out, CLI_COLOR_DIM, "  and %zu more: -o wide lists all", s->n - (table.n - 1));
}

static bool is_empty(const struct cli_status *s)
{
        return s->model->snap->lists[SNAP_POOL].n == 0 && s->model->snap->lists[SNAP_L2ADV].n == 0 &&
                s->n == 0;
}

static int print_all(struct cli_output *out, struct cli_status *s, struct err *e)
{
        int r;

        if (is_empty(s)) {
                cli_print_line(out, CLI_COLOR_NONE,
                        "nothing to do: no IPAddressPool in %s, and no Service of type LoadBalancer",
                        s->model->snap->ns);
                if (s->n_problems == 0)
                        return 0;
        }
        print_problems(out, s);
        print_controller(out, s);
        print_services(out, s);
        buf_addc(out->buf, '\n');
        cli_print_line(out, CLI_COLOR_BOLD, "POOLS");
        r = cli_cmd_pools(out, s->model, e);
        if (r < 0)
                return r;
        buf_addc(out->buf, '\n');
        cli_print_line(out, CLI_COLOR_BOLD, "SPEAKERS");
        return cli_cmd_speakers(out, s->model, e);
}

/* ---- JSON and YAML output ---- */

static void encode_controller(struct encode_doc *d, const struct cli_status *s)
{
        const struct snapshot *snap = s->model->snap;

        encode_open(d, "controller", '{');
        if (snapshot_knows(snap, SNAP_POD)) {
                encode_int(d, "pods", (int64_t)s->controllers);
                encode_int(d, "ready", (int64_t)s->controllers_ready);
        }
        if (!snap->class_unknown)
                encode_string(d, "loadBalancerClass", snap->lb_class);
        encode_close(d, '}');
        encode_open(d, "otherClasses", '{');
        encode_int(d, "services", (int64_t)s->n_other_class);
        encode_int(d, "pending", (int64_t)s->n_other_class_pending);
        encode_close(d, '}');
}

static void encode_candidates(
        struct encode_doc *d, const struct model *m, const struct diagnose_address_result *a)
{
        encode_open(d, "candidates", '[');
        for (uint32_t rank = 1; a->election.node_results && rank <= CANDIDATES_MAX; rank++)
                for (size_t i = 0; i < m->tables->n_nodes; i++) {
                        if (a->election.node_results[i].rank != rank)
                                continue;
                        encode_open(d, NULL, '{');
                        encode_string(d, "node", m->speakers[i].node);
                        encode_string(d, "fitness", diagnose_fitness_name(m, a, i));
                        encode_close(d, '}');
                }
        encode_close(d, ']');
}

static void encode_moves(struct encode_doc *d, const struct model *m, const struct model_claim *c)
{
        struct cli_move_list moves = { .n = 0 };

        cli_collect_moves(&moves, m, c);
        encode_open(d, "moves", '[');
        for (size_t i = 0; i < moves.n; i++) {
                const struct nodereport_move *move = moves.v[i].move;

                encode_open(d, NULL, '{');
                encode_int(d, "unixTime", move->at_s);
                encode_string(d, "from", move->from[0] ? move->from : NULL);
                encode_string(d, "to", moves.v[i].to);
                encode_string(d, "cause", move->cause);
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void encode_services(struct encode_doc *d, const struct cli_status *s)
{
        static const char *const levels[] = { "good", "note", "warning", "bad" };

        encode_open(d, "services", '[');
        for (size_t i = 0; i < s->n; i++) {
                const struct diagnose_result *result = &s->results[i];

                encode_open(d, NULL, '{');
                encode_string(d, "namespace", result->service->object->meta.ns);
                encode_string(d, "name", result->service->object->meta.name);
                encode_string(d, "level", levels[result->level]);
                encode_string(d, "cause", diagnose_summary(s->model, result));
                encode_open(d, "addresses", '[');
                for (size_t k = 0; k < result->n_addresses; k++) {
                        const struct diagnose_address_result *a = &result->addresses[k];

                        encode_open(d, NULL, '{');
                        encode_string(d, "ip", a->text);
                        encode_string(d, "pool", a->election.pool ? (*a->election.pool->object)->name : NULL);
                        encode_string(d, "elected", a->elected[0] ? a->elected : NULL);
                        encode_string(d, "announcedBy", a->announcer[0] ? a->announcer : NULL);
                        encode_string(d, "reason", elect_reason_name(a->reason));
                        encode_candidates(d, s->model, a);
                        encode_moves(d, s->model, a->claim);
                        encode_close(d, '}');
                }
                encode_close(d, ']');
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void encode_pools(struct encode_doc *d, const struct cli_status *s)
{
        static const char *const families[] = { "ipv4", "ipv6" };

        encode_open(d, "pools", '[');
        for (size_t i = 0; s->model->ipam && i < ipam_n_pools(s->model->ipam); i++) {
                struct ipam_pool_info info;

                if (!ipam_pool_at(s->model->ipam, i, &info))
                        continue;
                encode_open(d, NULL, '{');
                encode_string(d, "name", info.name);
                encode_string(d, "error", info.error);
                encode_bool(d, "autoAssign", info.auto_assign);
                encode_int(d, "services", (int64_t)info.n_services);
                for (size_t f = 0; f < 2; f++) {
                        if (info.counts.capacity[f] == 0)
                                continue;
                        encode_open(d, families[f], '{');
                        encode_int(d, "capacity", info.counts.capacity[f]);
                        encode_int(d, "assigned", info.counts.assigned[f]);
                        encode_int(d, "available", info.counts.available[f]);
                        encode_int(d, "withheld", info.counts.reserved[f]);
                        encode_close(d, '}');
                }
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void encode_speakers(struct encode_doc *d, const struct cli_status *s)
{
        const struct model *m = s->model;

        encode_open(d, "speakers", '[');
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *x = &m->speakers[i];

                encode_open(d, NULL, '{');
                encode_string(d, "node", x->node);
                if (m->speakers_known)
                        encode_bool(d, "alive", x->alive);
                encode_string(d, "pod", x->pod ? x->pod->meta.name : NULL);
                encode_string(d, "version",
                        x->report        ? x->report->version
                                : x->pod ? pods_image_tag(x->pod)
                                         : NULL);
                encode_open(d, "links", '[');
                for (size_t k = 0; x->report && k < x->report->n_links; k++) {
                        const struct nodereport_link *l = &x->report->links[k];

                        encode_open(d, NULL, '{');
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

static int print_document(struct cli_output *out, const struct cli_status *s, enum cli_format f)
{
        struct encode_doc d = { .first = true };

        encode_open(&d, NULL, '{');
        encode_string(&d, "namespace", s->model->snap->ns);
        encode_open(&d, "problems", '[');
        for (size_t i = 0; i < s->n_problems; i++) {
                const struct cli_status_problem *x = &s->problems[i];

                encode_open(&d, NULL, '{');
                encode_string(&d, "level", x->level == DIAGNOSE_ERROR ? "bad" : "warning");
                encode_string(&d, "kind", x->kind);
                encode_string(&d, "name", x->name);
                encode_string(&d, "text", x->text);
                encode_close(&d, '}');
        }
        encode_close(&d, ']');
        encode_controller(&d, s);
        encode_services(&d, s);
        encode_pools(&d, s);
        encode_speakers(&d, s);
        encode_close(&d, '}');
        return encode_finish(&d, out->buf, f);
}

int cli_cmd_status(struct cli_output *out, struct model *m, enum cli_format f, struct err *e)
{
        struct cli_status s = { .model = m };
        int r = diagnose_all(&s);

        if (r == 0)
                r = f == CLI_FORMAT_JSON || f == CLI_FORMAT_YAML ? print_document(out, &s, f)
                                                                 : print_all(out, &s, e);
        announced_speakers_fini(&s.speakers);
        return r;
}
