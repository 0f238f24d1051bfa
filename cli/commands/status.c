/* SPDX-License-Identifier: Apache-2.0 */
/* The `status` command, which prints the problems first and then all Services, pools and speakers. Pure: no
 * I/O, clock or logging. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/commands/internal.h"
#include "cli/reclaim/change_list.h"
#include "common/api/event.h"
#include "common/diagnose/cool_down.h"
#include "common/diagnose/layer2/l2adv.h"

constexpr int SERVICES_MAX = 25; /* Maximum number of Services shown without -o wide. */
constexpr int PROBLEMS_MAX = 25;
constexpr int SESSIONS_MAX = 25;

struct cli_status_problem {
        enum diagnose_level level;
        const char *kind, *name, *text;
};

struct cli_status {
        struct model *model;
        const char *service_ns; /* Only the Services in this namespace are shown; nullptr shows all. */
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
        struct change_list changes; /* They are no problems, because they may be meant. */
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
                any |= announcement_first_node(&result->addresses[i].announcers) != nullptr;
        return any && result->level < DIAGNOSE_ERROR;
}

static int diagnose_services(struct cli_status *s)
{
        struct model_service *x;
        int r = 0;

        for (x = s->model->services; x && r == 0; x = x->hh.next) {
                struct diagnose_result *result = &s->results[s->n];

                if (x->reason == REASON_NOT_LOAD_BALANCER ||
                        (s->service_ns && strcmp(x->object->meta.ns, s->service_ns) != 0))
                        continue;
                if (x->reason == REASON_OTHER_CLASS) {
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

static void add_pool_warnings(struct cli_status *s, const struct pool *p)
{
        struct cli_pool_warnings w = {};

        cli_warn_annotation(&w, s->model, p);
        cli_warn_namespaces(&w, s->model, p);
        cli_warn_off_subnet(&w, s->model, p);
        cli_warn_entries(&w, s->model, p);
        for (size_t i = 0; i < w.n; i++)
                add_problem(s, DIAGNOSE_WARNING, "IPAddressPool", p->meta.name, w.v[i]);
}

static void warn_if_full(struct cli_status *s, struct ipam_pool_info *info)
{
        struct model *m = s->model;
        const struct cool_down cooling = cool_down_subtract(m, info);
        const struct ipam_counts *c = &info->counts;
        const char *cool_down = cool_down_describe(m, &cooling), *rest = ". Add addresses to the pool";

        if (c->available[0] + c->available[1] > 0)
                return;
        if (cool_down)
                rest = bounded_printf(m->arena, ", and %s. " IPAM_REUSE_DELAY_FIX, cool_down);
        add_problem(s, DIAGNOSE_WARNING, "IPAddressPool", info->name,
                bounded_printf(m->arena, "no IP is free (%" PRId64 " of %" PRId64 " in use)%s",
                        c->assigned[0] + c->assigned[1], c->capacity[0] + c->capacity[1], rest));
}

static void diagnose_pools(struct cli_status *s)
{
        struct model *m = s->model;

        for (size_t i = 0; m->ipam && i < ipam_n_pools(m->ipam); i++) {
                struct diagnose_l2adv_result result;
                struct ipam_pool_info info;
                const struct object *o;
                bool is_unadvertised;

                if (!ipam_pool_at(m->ipam, i, &info))
                        continue;
                o = snapshot_find(m->snap, SNAP_POOL, m->snap->ns, info.name);
                if (info.error) {
                        add_problem(s, DIAGNOSE_ERROR, "IPAddressPool", info.name,
                                bounded_dup(m->arena, info.error));
                        continue;
                }
                if (o) {
                        add_pool_warnings(s, pool_of(o));
                        diagnose_l2adv_pool(&result, &s->l2adv_input, pool_of(o));
                }
                is_unadvertised = o && !result.ok && !model_lacks_bgp_advertisements(m);
                if (is_unadvertised)
                        add_problem(s, DIAGNOSE_WARNING, "IPAddressPool", info.name,
                                bounded_dup(m->arena, result.message));
                warn_if_full(s, &info);
        }
        SNAPSHOT_FOREACH (o, m->snap, SNAP_L2ADV) {
                struct diagnose_l2adv_result result;

                diagnose_l2adv(&result, &s->l2adv_input, l2adv_of(o));
                if (!result.ok)
                        add_problem(s, DIAGNOSE_WARNING, "L2Advertisement", o->name,
                                bounded_dup(m->arena, result.message));
        }
}

static void diagnose_controller(struct cli_status *s)
{
        struct model *m = s->model;

        SNAPSHOT_FOREACH (o, m->snap, SNAP_POD) {
                s->controllers += pods_is_controller(pod_of(o));
                s->controllers_ready += pods_is_controller(pod_of(o)) && pod_of(o)->ready;
        }
        if (snapshot_knows(m->snap, SNAP_POD) && s->controllers_ready == 0)
                add_problem(s, DIAGNOSE_ERROR, "Pod", "controller",
                        s->controllers > 0
                                ? "no controller Pod is ready, so IPs are not assigned or released. Check the controller's log"
                                : "no controller Pod is running, so IPs are not assigned or released. Check the controller's Deployment");
}

static const char *describe_stopped_pod(struct model *m, const struct pod *p)
{
        if (p->lacks_image)
                return bounded_printf(m->arena,
                        "the kubelet cannot use the image for Pod %s (ErrImageNeverPull). " CLI_PROVIDE_IMAGE,
                        p->meta.name);
        if (p->state == POD_CONTAINER_ENDED)
                return bounded_printf(m->arena, "the speaker has exited. See `kubectl logs -n %s %s`",
                        p->meta.ns, p->meta.name);
        return bounded_printf(m->arena, "the speaker has not started. See `kubectl describe pod -n %s %s`",
                p->meta.ns, p->meta.name);
}

/* Returns why the speaker takes no part, or nullptr if it does or if the node has none. The kubelet's report
 * comes before those of the other speakers, which cannot tell a stopped speaker from a blocked port. */
static const char *describe_absent_speaker(struct model *m, const struct model_speaker *x)
{
        const bool is_absent = !x->alive && (x->pod || x->state);

        if (x->is_restarting)
                return "the speaker is restarting, and its node keeps its IPs for up to --restart-grace";
        if (pods_is_stopped(x->pod))
                return describe_stopped_pod(m, x->pod);
        if (!is_absent)
                return nullptr;
        if (x->down_votes > x->alive_votes)
                return bounded_printf(m->arena, "the other speakers cannot reach this speaker. %s",
                        diagnose_gossip_advice(m, DIAGNOSE_OPEN_PORT_IF_UP));
        return "the speaker Pod is not ready. Check its log and its node";
}

static void diagnose_speakers(struct cli_status *s)
{
        struct model *m = s->model;

        if (m->speakers_disabled)
                return;
        if (snapshot_knows(m->snap, SNAP_POD) && m->n_speaker_pods == 0)
                add_problem(s, DIAGNOSE_ERROR, "Pod", "speaker", diagnose_no_speaker(m));
        for (size_t i = 0; m->speakers_known && i < m->tables->n_nodes; i++) {
                const struct model_speaker *x = &m->speakers[i];
                const char *problem = describe_absent_speaker(m, x);
                bool needs_memberlist = !problem && x->alive && !snapshot_uses_only_bgp(m->snap);
                const char *isolation = needs_memberlist ? diagnose_isolation(m, x, "the speaker") : nullptr;

                if (isolation)
                        add_problem(s, DIAGNOSE_ERROR, "Speaker", x->node, isolation);
                else if (problem)
                        add_problem(s, DIAGNOSE_WARNING, "Speaker", x->node, problem);
        }
}

/* A speaker's ConfigurationState is out of date once that speaker is down or its node is deleted. */
static bool is_current(const struct model *m, const struct object *state)
{
        const char *node = announced_state_node_name(state);
        const struct model_speaker *speaker = node ? model_find_speaker(m, node) : nullptr;

        return !node || (speaker && speaker->alive);
}

static void diagnose_config_states(struct cli_status *s)
{
        SNAPSHOT_FOREACH (o, s->model->snap, SNAP_CONFSTATE) {
                bool is_invalid = strcmp(confstate_of(o)->result, "Invalid") == 0 && is_current(s->model, o);

                if (is_invalid)
                        add_problem(
                                s, DIAGNOSE_ERROR, "ConfigurationState", o->name, confstate_of(o)->summary);
        }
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
        struct diagnose_bgp_problems bgp = { .model = s->model };
        int r;

        diagnose_bgp_config_problems(&bgp);
        diagnose_bgp_session_problems(&bgp);
        diagnose_bgp_speaker_problems(&bgp);
        s->problems_cap = n + bgp.n + (2 + CLI_POOL_WARNINGS_MAX) * l[SNAP_POOL].n + l[SNAP_L2ADV].n +
                l[SNAP_CONFSTATE].n + s->model->tables->n_nodes + 2;
        s->results = arena_calloc(s->model->arena, n + 1, sizeof(*s->results));
        s->problems = arena_calloc(s->model->arena, s->problems_cap, sizeof(*s->problems));
        s->l2adv_input = diagnose_l2adv_input_of(s->model->snap, &s->speakers);
        r = announced_collect_speakers_from_model(&s->speakers, s->model);
        if (r == 0)
                r = model_simulate_allocation(s->model);
        if (r < 0)
                return r;
        /* These come first, because their problems cause those of the Services. */
        diagnose_controller(s);
        diagnose_speakers(s);
        for (const struct diagnose_bgp_problem *p = bgp.first; p; p = p->next)
                add_problem(s, p->level, p->kind, p->name, p->text);
        diagnose_config_states(s);
        r = diagnose_services(s);
        if (r < 0)
                return r;
        diagnose_pools(s);
        s->changes = change_list_recent(s->model, s->service_ns);
        qsort(s->problems, s->n_problems, sizeof(*s->problems), by_level);
        return 0;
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
        for (size_t i = 0; i < s->n_problems && (i < PROBLEMS_MAX || out->format == CLI_FORMAT_WIDE); i++) {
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

static void print_changes(struct cli_output *out, const struct cli_status *s)
{
        if (s->changes.changes.n == 0)
                return;
        buf_addc(out->buf, '\n');
        cli_print(out, CLI_COLOR_BOLD, "CHANGES");
        cli_print_line(out, CLI_COLOR_DIM,
                "   that took IPs from Services in the last 24h. If one was a mistake, revert it and run its command");
        change_list_print(out, &s->changes, 2);
}

static const char *format_addresses(struct model *m, const struct diagnose_result *result)
{
        const char *t = "";

        for (size_t i = 0; i < result->n_addresses; i++)
                t = bounded_printf(m->arena, "%s%s%s", t, i ? "," : "", result->addresses[i].text);
        return t[0] ? t : "<pending>";
}

/* Returns the node that announces by layer 2, and the nodes that do so by BGP. */
static const char *format_announcers(struct model *m, const struct diagnose_result *result)
{
        const char *l2 = "", *bgp = "";

        for (size_t i = 0; i < result->n_addresses; i++) {
                const struct str_list *by = result->addresses[i].announcers.by;

                if (by[ANNOUNCEMENT_LAYER2].n > 0)
                        l2 = by[ANNOUNCEMENT_LAYER2].v[0];
                if (by[ANNOUNCEMENT_BGP].n == 1)
                        bgp = by[ANNOUNCEMENT_BGP].v[0];
                else if (by[ANNOUNCEMENT_BGP].n > 1)
                        bgp = bounded_printf(m->arena, "%zu nodes", by[ANNOUNCEMENT_BGP].n);
        }
        if (bgp[0] == '\0')
                return l2[0] ? l2 : "-";
        return bounded_printf(m->arena, "%s%sBGP: %s", l2, l2[0] ? ", " : "", bgp);
}

static const char *format_candidates(struct model *m, const struct diagnose_result *result)
{
        const struct model_election *e =
                result->n_addresses > 0 ? &result->addresses[0].l2.election : nullptr;
        const char *t = "";

        for (uint32_t rank = 1; e && e->node_results && rank <= CLI_CANDIDATES_MAX; rank++)
                for (size_t i = 0; i < m->tables->n_nodes; i++)
                        if (e->node_results[i].rank == rank)
                                t = bounded_printf(
                                        m->arena, "%s%s%s", t, t[0] ? "," : "", m->tables->nodes[i].name);
        return t[0] ? t : "-";
}

static const char *pool_name_of(const struct diagnose_result *result)
{
        return result->n_addresses > 0 && result->addresses[0].pool
                ? (*result->addresses[0].pool->object)->name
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
                cli_print_line(out, CLI_COLOR_DIM, ", handles loadBalancerClass \"%s\"", snap->lb_class);
        else if (snap->class_unknown)
                cli_print_line(out, CLI_COLOR_DIM, ", loadBalancerClass unknown");
        else
                cli_print_line(out, CLI_COLOR_DIM, ", handles Services without a loadBalancerClass");
}

static void print_services(struct cli_output *out, const struct cli_status *s)
{
        struct cli_table table = CLI_TABLE_INIT(out);

        buf_addc(out->buf, '\n');
        cli_print(out, CLI_COLOR_BOLD, "SERVICES");
        cli_print(out, CLI_COLOR_DIM, "   %zu of type LoadBalancer", s->n);
        if (!s->model->speakers_disabled)
                cli_print(out, CLI_COLOR_DIM, ", %zu announced", s->n_announced);
        if (s->service_ns)
                cli_print(out, CLI_COLOR_DIM, " in namespace %s (-A shows all)", s->service_ns);
        if (s->n_other_class > 0)
                cli_print(out, CLI_COLOR_DIM, "; %zu of another loadBalancerClass, %zu of them without an IP",
                        s->n_other_class, s->n_other_class_pending);
        buf_addc(out->buf, '\n');
        for (size_t i = 0; i < s->n && (i < SERVICES_MAX || out->format == CLI_FORMAT_WIDE); i++) {
                const struct diagnose_result *result = &s->results[i];

                if (table.n == 0) {
                        cli_table_add_row(&table);
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "NAME");
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "EXTERNAL-IP");
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "POOL");
                        cli_table_add_cell(&table, CLI_COLOR_DIM, "NODE");
                        if (out->format == CLI_FORMAT_WIDE)
                                cli_table_add_cell(&table, CLI_COLOR_DIM, "FAILOVER ORDER");
                }
                cli_table_add_row(&table);
                cli_table_add_cell(&table, result->level == DIAGNOSE_ERROR ? CLI_COLOR_BAD : CLI_COLOR_NONE,
                        "%s", result->service->key);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_addresses(s->model, result));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", pool_name_of(result));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_announcers(s->model, result));
                if (out->format == CLI_FORMAT_WIDE)
                        cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_candidates(s->model, result));
        }
        cli_table_print(&table, 2);
        if (table.n > 0 && table.n - 1 < s->n)
                cli_print_line(out, CLI_COLOR_DIM, "  and %zu more: -o wide lists all", s->n - (table.n - 1));
}

static bool is_empty(const struct cli_status *s)
{
        return s->model->snap->lists[SNAP_POOL].n == 0 && s->model->snap->lists[SNAP_L2ADV].n == 0 &&
                s->n == 0 && !s->model->bgp.is_used;
}

static int print_all(struct cli_output *out, struct cli_status *s, struct err *e)
{
        int r;

        if (is_empty(s) && s->n_problems == 0) {
                cli_print_line(out, CLI_COLOR_NONE,
                        "nothing to do: no IPAddressPool in %s, and no Service of type LoadBalancer. Create a pool%s first",
                        s->model->snap->ns, s->model->speakers_disabled ? "" : " and an L2Advertisement");
                return 0;
        }
        print_problems(out, s);
        print_changes(out, s);
        print_controller(out, s);
        print_services(out, s);
        buf_addc(out->buf, '\n');
        cli_print_line(out, CLI_COLOR_BOLD, "POOLS");
        r = cli_cmd_pools(out, s->model, e);
        if (r < 0)
                return r;
        buf_addc(out->buf, '\n');
        if (s->model->bgp.is_used) {
                cli_print_line(out, CLI_COLOR_BOLD, "BGP SESSIONS");
                (void)cli_print_bgp_sessions(
                        out, s->model, out->format == CLI_FORMAT_WIDE ? SIZE_MAX : SESSIONS_MAX);
                buf_addc(out->buf, '\n');
        }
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

static void print_document(struct cli_output *out, const struct cli_status *s, enum cli_format f)
{
        struct encode_doc d = { .first = true };

        encode_open(&d, nullptr, '{');
        encode_string(&d, "namespace", s->model->snap->ns);
        encode_open(&d, "problems", '[');
        for (size_t i = 0; i < s->n_problems; i++) {
                const struct cli_status_problem *x = &s->problems[i];

                encode_problem(&d, x->level, x->kind, x->name, x->text);
        }
        encode_close(&d, ']');
        change_list_encode(&d, &s->changes);
        encode_controller(&d, s);
        encode_open(&d, "services", '[');
        for (size_t i = 0; i < s->n; i++) {
                encode_open(&d, nullptr, '{');
                cli_encode_service(&d, s->model, &s->results[i]);
                encode_close(&d, '}');
        }
        encode_close(&d, ']');
        cli_encode_pools(&d, s->model, s->service_ns);
        cli_encode_speakers(&d, s->model);
        if (s->model->bgp.is_used)
                cli_encode_bgp_sessions(&d, s->model, "bgpSessions");
        encode_close(&d, '}');
        encode_finish(&d, out->buf, f);
}

int cli_cmd_status(struct cli_output *out, struct model *m, enum cli_format f, struct err *e)
{
        struct cli_status s = { .model = m, .service_ns = out->service_ns };
        int r = diagnose_all(&s);

        if (r == 0 && f > CLI_FORMAT_WIDE)
                print_document(out, &s, f);
        else if (r == 0)
                r = print_all(out, &s, e);
        announced_speakers_fini(&s.speakers);
        return r;
}
