/* SPDX-License-Identifier: Apache-2.0 */
/* The `why` command, which explains the state of one Service. Pure: no I/O, clock or logging. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/commands/internal.h"
#include "cli/commands/why_endpoints.h"
#include "cli/reclaim/change_list.h"
#include "common/api/event.h"
#include "common/base/alloc.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/controller_reason.h"
#include "common/diagnose/cool_down.h"
#include "common/ipam/plan.h"

constexpr int EVENTS_MAX = 8;
#define ASK_ADMINISTRATOR "Ask a cluster administrator to run this command"

/* Prints the one-line diagnosis of the Service. If that line is a warning or an error, the other findings
 * follow on their own lines. */
static void print_summary(struct cli_output *out, struct model *m, const struct diagnose_result *result)
{
        cli_print(out, CLI_COLOR_BOLD, "%s: ", result->service->key);
        cli_print_line(out, cli_level_color(result->level), "%s", diagnose_summary(m, result));
        for (size_t i = 1; i < result->n_findings && result->level >= DIAGNOSE_WARNING; i++)
                cli_print_line(out, CLI_COLOR_NONE, "  %s", result->findings[i].text);
}

/* ---- Allocation ---- */

static void print_request(struct cli_output *out, const struct request *q)
{
        char text[IP_TEXT_MAX];

        if (q->pool[0] != '\0')
                cli_print(out, CLI_COLOR_NONE, ", requests pool %s", q->pool);
        for (size_t i = 0; i < q->n_ips; i++)
                cli_print(out, CLI_COLOR_NONE, "%s%s", i ? " and " : ", requests ",
                        ip_format(&q->ips[i], text));
        if (q->share_key[0] != '\0')
                cli_print(out, CLI_COLOR_NONE, ", sharing key %s", q->share_key);
}

static void print_missing_record(struct cli_output *out, const struct service *s, const struct request *q)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);
        const bool is_assigned = c && strcmp(c->status, "True") == 0;
        const bool can_change = is_assigned && q->n_recorded + q->n_ips == 0;

        if (can_change)
                cli_print_line(out, CLI_COLOR_NONE,
                        "%12sno annotation " REQUEST_RECORD_ANNOTATION ", so a restore can change the IP",
                        "");
}

static void print_address(
        struct cli_output *out, const struct diagnose_result *result, const struct request *q)
{
        cli_print(out, CLI_COLOR_DIM, "external IP ");
        for (size_t i = 0; i < result->n_addresses; i++) {
                const struct cluster_pool *pool = result->addresses[i].pool;

                cli_print(out, CLI_COLOR_NONE, "%s%s", i ? ", " : "", result->addresses[i].text);
                if (pool)
                        cli_print(out, CLI_COLOR_NONE, " from pool %s", (*pool->object)->name);
        }
        if (result->n_addresses == 0)
                cli_print(out, CLI_COLOR_NONE, "none");
        print_request(out, q);
        buf_addc(out->buf, '\n');
        print_missing_record(out, result->service->object, q);
        for (size_t i = 0; i < result->n_addresses; i++) {
                const char *sep = "shared with ";

                for (const struct model_claim *c = result->addresses[i].claim->address->claims; c;
                        c = c->next) {
                        if (c->service == result->service)
                                continue;
                        cli_print(out, CLI_COLOR_NONE, "%*s%s%s", sep[0] == ',' ? 0 : 12, "", sep,
                                c->service->key);
                        sep = ", ";
                }
                if (sep[0] == ',')
                        buf_addc(out->buf, '\n');
        }
}

static void print_endpoints(struct cli_output *out, const struct diagnose_result *result)
{
        CLEANUP(buf_fini) struct buf text = {};

        why_describe_endpoints(&text, result->service);
        cli_print(out, CLI_COLOR_DIM, "endpoints   ");
        cli_print_line(out, CLI_COLOR_NONE, "%s%s", buf_str(&text),
                result->service->object->local_policy ? "; externalTrafficPolicy is Local" : "");
}

/* Prints a line for each node with endpoints of @s that a speaker reports as silent (--report-dead-nodes). */
static void print_silent_nodes(struct cli_output *out, const struct model *m, const struct model_service *s)
{
        const struct model_speaker *end = m->speakers + m->tables->n_nodes;

        for (const struct model_speaker *at = m->speakers; at < end && !s->object->local_policy; at++) {
                size_t n_usable = 0, n_not_usable = 0, n_reports = 0;

                for (const struct model_endpoints *e = s->endpointslices; e; e = e->next)
                        for (size_t i = 0; i < e->eps->n_nodes; i++)
                                if (strcmp(e->eps->nodes[i].node, at->node) == 0) {
                                        n_usable += e->eps->nodes[i].usable;
                                        n_not_usable += e->eps->nodes[i].not_usable;
                                }
                for (const struct model_speaker *by = m->speakers; by < end && n_usable + n_not_usable > 0;
                        by++) {
                        const struct nodereport_watched *watched = by->alive && by->report
                                ? nodereport_find_watched(by->report, at->node)
                                : nullptr;

                        n_reports += watched && watched->is_silent;
                }
                if (n_reports > 0 && n_usable > 0)
                        cli_print_line(out, CLI_COLOR_WARN,
                                "%12s%s does not answer, but its Pods still get connections. See `kubectl describe node %s`",
                                "", at->node, at->node);
                else if (n_reports > 0)
                        cli_print_line(out, CLI_COLOR_NONE,
                                "%12s%s does not answer, and its Pods get no connections", "", at->node);
        }
}

/* Prints the node that each member of the Service's spread group has while all nodes are usable. */
static void print_spread_group(struct cli_output *out, struct model *m, const struct diagnose_result *result)
{
        struct elect_order orders[SPREAD_MEMBERS_MAX];
        struct spread_group group;

        if (m->spread_off || result->n_addresses == 0 || !result->addresses[0].pool ||
                !spread_groups_find(m->groups, &result->addresses[0].l2.election.key, &group))
                return;
        spread_place(orders, group.n, &group, m->cluster, m->elect);
        cli_print(out, CLI_COLOR_DIM, "spread      ");
        cli_print(out, CLI_COLOR_NONE, "group %s places", group.name);
        for (size_t i = 0; i < group.n; i++)
                cli_print(out, CLI_COLOR_NONE, "%s %s on %s", i ? "," : "",
                        group.members[i].service->meta.name,
                        orders[i].n > 0 ? m->tables->nodes[orders[i].nodes[0]].name : "no node");
        buf_addc(out->buf, '\n');
}

/* Returns true if the pool's status shows no free IP for the request. The status is used only when the other
 * Services were not fetched. */
static bool is_full_by_status(const struct model *m, const struct request *q, const struct pool *pool)
{
        return m->snap->lists[SNAP_SERVICE].single_service && pool && pool->has_status &&
                (!q->want4 || pool->available4 == 0) && (!q->want6 || pool->available6 == 0);
}

/* Describes a pool from which a trial allocation got @ip. @is_refused says that the Service has no IP, and that
 * the controller gives a reason which the trial does not know. */
static const char *describe_free_ip(struct model *m, const struct request *q, struct ipam_pool_info info,
        const struct ip *ip, bool is_refused)
{
        const char *shortage = cool_down_describe_shortage(m, info.name, q);
        const struct cool_down cooling = cool_down_subtract(m, &info);
        const bool contradicts_controller = is_refused && (q->n_ips == 0 || request_has_ip(q, ip));
        char text[IP_TEXT_MAX];

        if (shortage)
                return bounded_printf(m->arena, "has no free IP: %s", shortage);
        if (contradicts_controller)
                return "see the controller's reason above";
        if (m->snap->lists[SNAP_SERVICE].single_service)
                return "could also assign an IP";
        if (cooling.n[ip->family == IP_V6] > 0) /* It is unknown which IPs those are. */
                return "could assign an IP";
        return bounded_printf(m->arena, "could assign %s", ip_format(ip, text));
}

/* Describes whether the pool could assign this Service an IP, by running a trial allocation with a copy of its
 * request. */
static const char *describe_trial_allocation(struct model *m, const struct request *original,
        const struct ipam_pool_info *info, const struct pool *spec, bool is_refused)
{
        CLEANUP(buf_fini) struct buf key = {};
        struct request q = *original;
        struct ipam_rejection_list rejections = {};
        struct ipam_assignment allocation = {};
        char text[IPAM_MESSAGE_MAX];

        if (!info->auto_assign && original->pool[0] == '\0' && original->n_ips == 0)
                return "used only on request (autoAssign is false)";
        buf_addf(&key, "%s (as a trial)", original->key);
        q.key = buf_str(&key);
        q.pool = info->name;
        q.n_ips = 0;
        ipam_claim(m->ipam, &q, nullptr, 0, 0, nullptr);
        if (ipam_allocate(m->ipam, &q, 0, &rejections) == 0)
                (void)ipam_get_assignment(m->ipam, q.key, &allocation);
        ipam_format_rejections(&rejections, text);
        (void)ipam_release(m->ipam, q.key, 0);
        if (allocation.n == 0)
                return bounded_dup(m->arena, text);
        if (is_full_by_status(m, original, spec))
                return "has no free IP";
        return describe_free_ip(m, original, *info, &allocation.ips[0], is_refused);
}

static bool has_ip_from_pool(const struct diagnose_result *result, const char *pool)
{
        for (size_t i = 0; i < result->n_addresses; i++) {
                const struct cluster_pool *from = result->addresses[i].pool;

                if (from && strcmp((*from->object)->name, pool) == 0)
                        return true;
        }
        return false;
}

/* Formats the usage of a pool. The count comes from the fetched Services, or from the pool's status if the
 * other Services were not fetched. */
static const char *format_usage(struct model *m, const struct ipam_pool_info *i, const struct pool *pool)
{
        bool single_service = m->snap->lists[SNAP_SERVICE].single_service;
        int64_t used = i->counts.assigned[0] + i->counts.assigned[1];

        if (single_service && (!pool || !pool->has_status))
                return "?";
        return bounded_printf(m->arena, "%" PRId64 " of %" PRId64,
                single_service ? MAX(used, pool->assigned4 + pool->assigned6) : used,
                i->counts.capacity[0] + i->counts.capacity[1]);
}

static void print_pools(struct cli_output *out, struct model *m, const struct diagnose_result *result,
        const struct request *q)
{
        const bool is_refused = result->service->n_claims == 0 && controller_reason_find(m, result->service);
        struct cli_table table = CLI_TABLE_INIT(out);

        cli_table_add_row(&table);
        for (size_t i = 0; i < 4; i++)
                cli_table_add_cell(&table, CLI_COLOR_DIM, "%s",
                        ((const char *const[]){ "POOL", "ADDRESSES", "IN USE", "FOR THIS SERVICE" })[i]);
        for (size_t i = 0; m->ipam && i < ipam_n_pools(m->ipam); i++) {
                struct ipam_pool_info info;
                const struct pool *pool;
                const struct object *o;
                const char *text;

                if (!ipam_pool_at(m->ipam, i, &info))
                        continue;
                o = snapshot_find(m->snap, SNAP_POOL, m->snap->ns, info.name);
                pool = o ? pool_of(o) : nullptr;
                if (has_ip_from_pool(result, info.name))
                        text = "assigned the IP";
                else if (info.error)
                        text = bounded_printf(m->arena, "invalid: %s", info.error);
                else
                        text = describe_trial_allocation(m, q, &info, pool, is_refused);
                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", info.name);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", pool ? diagnose_format_ranges(m, pool) : "");
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", format_usage(m, &info, pool));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", text);
        }
        if (table.n > 1) {
                buf_addc(out->buf, '\n');
                cli_table_print(&table, 0);
        }
}

/* ---- Moves ---- */

/* Puts the cause of a move (failover_move_name()) into words. An unknown cause is returned unchanged. */
static const char *describe_cause(const char *cause)
{
        static const char *const texts[][2] = {
                { "nodeDown", "the old node stopped responding" },
                { "speakerDown", "the old node's speaker did not return in time" },
                { "shutdown", "the old node's speaker shut down" },
                { "linkDown", "the old node lost its link" },
                { "notForwarding", "the old node did not forward traffic" },
                { "cutOff", "the old node was cut off from the API server" },
                { "ineligible", "the old node was no longer eligible" },
                { "preferred", "the new node ranks higher (failback or a configuration change)" },
        };

        for (size_t i = 0; i < ARRAY_LEN(texts); i++)
                if (strcmp(cause, texts[i][0]) == 0)
                        return texts[i][1];
        return cause;
}

static void print_moves(struct cli_output *out, const struct model *m, const struct diagnose_result *result)
{
        static const char *const names[] = { "AGE", "IP", "FROM", "TO", "CAUSE" };
        struct cli_table table = CLI_TABLE_INIT(out);
        struct cli_move_list moves = {};
        char age[CLI_AGE_MAX], ip[IP_TEXT_MAX];

        for (size_t i = 0; i < result->n_addresses; i++)
                cli_collect_moves(&moves, m, result->addresses[i].claim);
        if (moves.n == 0)
                return;
        cli_table_add_header(&table, names, ARRAY_LEN(names));
        for (size_t i = 0; i < moves.n; i++) {
                const struct nodereport_move *move = moves.v[i].move;

                cli_table_add_row(&table);
                cli_table_add_cell(
                        &table, CLI_COLOR_NONE, "%s", cli_format_age(m->snap->now_s - move->at_s, age));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", ip_format(&move->ip, ip));
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", move->from[0] ? move->from : "-");
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", moves.v[i].to);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", describe_cause(move->cause));
        }
        buf_addc(out->buf, '\n');
        cli_print_line(out, CLI_COLOR_DIM, "LAST MOVES");
        cli_table_print(&table, 0);
}

/* ---- Events ---- */

static int by_time(const void *a, const void *b)
{
        const struct event *x = *(const struct event *const *)a, *y = *(const struct event *const *)b;

        return (x->last_s < y->last_s) - (x->last_s > y->last_s);
}

static void print_events(struct cli_output *out, struct model *m, const struct service *s)
{
        CLEANUP(freep)
        const struct event **events = xcalloc(m->snap->lists[SNAP_EVENT].n + 1, sizeof(const struct event *));
        struct cli_table table = CLI_TABLE_INIT(out);
        char age[CLI_AGE_MAX];
        size_t n = 0;

        SNAPSHOT_FOREACH (o, m->snap, SNAP_EVENT) {
                const struct event *e = event_of(o);

                if (strcmp(e->involved_kind, "Service") == 0 && strcmp(e->involved_ns, s->meta.ns) == 0 &&
                        strcmp(e->involved_name, s->meta.name) == 0)
                        events[n++] = e;
        }
        qsort(events, n, sizeof(const struct event *), by_time);
        for (size_t i = 0; i < n && i < EVENTS_MAX; i++) {
                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s",
                        cli_format_age(m->snap->now_s - events[i]->last_s, age));
                cli_table_add_cell(&table, events[i]->is_warning ? CLI_COLOR_WARN : CLI_COLOR_NONE, "%s",
                        events[i]->reason);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s%s", events[i]->message,
                        events[i]->count > 1
                                ? bounded_printf(m->arena, " (%" PRId64 " times)", events[i]->count)
                                : "");
        }
        if (table.n > 0) {
                buf_addc(out->buf, '\n');
                cli_print_line(out, CLI_COLOR_DIM, "LAST EVENTS");
                cli_table_print(&table, 0);
        }
}

/* ---- The command ---- */

static void print_diagnosis(struct cli_output *out, struct model *m, const struct diagnose_result *result)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const struct object *ns =
                snapshot_find(m->snap, SNAP_NAMESPACE, "", result->service->object->meta.ns);
        struct request q;

        request_init(&q, a, result->service->object, ns ? &ns->labels : nullptr);
        print_summary(out, m, result);
        if (result->service->reason == REASON_NOT_LOAD_BALANCER ||
                result->service->reason == REASON_OTHER_CLASS)
                return;
        buf_addc(out->buf, '\n');
        print_address(out, result, &q);
        if (snapshot_knows(m->snap, SNAP_ENDPOINTSLICE))
                print_endpoints(out, result);
        print_silent_nodes(out, m, result->service);
        print_spread_group(out, m, result);
        if (q.error == REQUEST_OK)
                print_pools(out, m, result, &q);
        for (size_t i = 0; i < result->n_addresses; i++) {
                cli_print_candidates(out, m, &result->addresses[i]);
                cli_print_bgp_nodes(out, m, &result->addresses[i]);
        }
        print_moves(out, m, result);
        print_events(out, m, result->service->object);
}

/* Builds a diagnosis from the conditions that the controller wrote on the Service, for a user who may not read
 * the objects that a full diagnosis needs. */
static void diagnose_from_conditions(
        struct diagnose_result *ret, struct model *m, const struct model_service *s)
{
        const struct condition *allocated = condition_get(&s->object->conditions, PLAN_CONDITION);
        const struct condition *announced = condition_get(&s->object->conditions, ANNOUNCED_CONDITION);
        const struct service_ingress *in = s->object->n_ingress > 0 ? s->object->ingress : nullptr;
        const char *ip = in ? in->ip : "";
        const bool is_only_assigned = allocated && !announced && *ip; /* As with --speakers=false. */
        struct diagnose_finding f = { .level = DIAGNOSE_WARNING, .reason = "Unknown" };

        if (s->reason == REASON_NOT_LOAD_BALANCER) {
                f.level = DIAGNOSE_ERROR;
                f.text = "not of type LoadBalancer, so it gets no external IP. Set spec.type to LoadBalancer";
        } else if (allocated && strcmp(allocated->status, "True") != 0) {
                f.level = DIAGNOSE_ERROR;
                f.text = allocated->message;
        } else if (announced && *ip) {
                f.level = strcmp(announced->status, "True") == 0 ? DIAGNOSE_OK : DIAGNOSE_ERROR;
                f.text = bounded_printf(m->arena, "%s: %s", ip, announced->message);
        } else if (is_only_assigned) {
                f.level = DIAGNOSE_NOTE;
                f.text = bounded_printf(m->arena,
                        "%s is assigned; the controller does not report whether it is announced", ip);
        } else if (*ip) {
                f.text = bounded_printf(
                        m->arena, "%s: the Service has no Announced condition. " ASK_ADMINISTRATOR, ip);
        } else if (in) {
                f.text = bounded_printf(
                        m->arena, "%s: the status contains a host name and no IP", in->hostname);
        } else {
                f.text =
                        "no external IP, and no condition on the Service gives the cause. " ASK_ADMINISTRATOR;
        }
        *ret = (struct diagnose_result){ .service = s, .level = f.level, .findings = { f }, .n_findings = 1 };
}

static void print_conditions_only(
        struct cli_output *out, struct model *m, const struct diagnose_result *result)
{
        const struct condition *allocated =
                condition_get(&result->service->object->conditions, PLAN_CONDITION);

        print_summary(out, m, result);
        if (allocated && strcmp(allocated->status, "True") == 0)
                cli_print_line(out, CLI_COLOR_NONE, "  %s", allocated->message);
        print_events(out, m, result->service->object);
}

static void encode_diagnosis(struct encode_doc *d, struct model *m, const struct diagnose_result *result)
{
        encode_open(d, nullptr, '{');
        cli_encode_service(d, m, result);
        encode_open(d, "findings", '[');
        for (size_t i = 0; i < result->n_findings; i++)
                encode_string(d, nullptr, result->findings[i].text);
        encode_close(d, ']');
        encode_close(d, '}');
}

/* @ip is nullptr if the user gave a name. */
static bool is_requested(const struct model_service *s, const char *ns, const char *name, const struct ip *ip)
{
        if (ns && strcmp(s->object->meta.ns, ns) != 0)
                return false;
        return ip ? service_find_ingress(s->object->ingress, s->object->n_ingress, ip) != nullptr
                  : strcmp(s->object->meta.name, name) == 0;
}

static int not_found(
        const struct model *m, const char *ns, const char *name, const struct ip *ip, struct err *e)
{
        const char *where = ns ? bounded_printf(m->arena, "namespace %s", ns) : "any namespace";

        for (const struct model_service *s = m->services; s; s = s->hh.next)
                if (is_requested(s, nullptr, name, ip))
                        return err_set(e, ERR_MISSING, "there is no Service %s%s in %s, but there is %s",
                                ip ? "with the IP " : "", name, where, s->key);
        if (ip)
                return err_set(e, ERR_MISSING,
                        "no Service has the IP %s. `who %s` shows its pool and its other users", name, name);
        return err_set(e, ERR_MISSING, "there is no Service %s in %s%s", name, where,
                ns ? ". Use -n NAMESPACE, or -A to search all namespaces" : "");
}

static void note_lost_ips(struct diagnose_result *result, struct model *m, const struct change_list *l)
{
        struct diagnose_context ctx = {
                .result = result, .model = m, .service = result->service->object, .reason = "FormerIP"
        };

        for (size_t i = 0; i < l->changes.n; i++) {
                const struct reclaim_change *c = &l->changes.v[i];

                for (const struct reclaim_loss *x = c->losses; x < c->losses + c->n_losses; x++)
                        if (x->service == ctx.service)
                                diagnose_add_finding(&ctx, DIAGNOSE_NOTE, change_list_describe_loss(l, x));
        }
}

/* Adds the diagnosis of @s to the document @d, or prints it if the output is text. */
static int explain_service(struct cli_output *out, struct encode_doc *d, struct model *m,
        struct model_service *s, const struct change_list *changes)
{
        struct diagnose_result result;
        int r = 0;

        if (m->snap->conditions_only)
                diagnose_from_conditions(&result, m, s);
        else
                r = diagnose_service(&result, m, s);
        if (r < 0)
                return r;
        note_lost_ips(&result, m, changes);
        if (cli_is_document(out))
                encode_diagnosis(d, m, &result);
        else if (m->snap->conditions_only)
                print_conditions_only(out, m, &result);
        else
                print_diagnosis(out, m, &result);
        return 0;
}

int cli_cmd_why(struct cli_output *out, struct model *m, const char *ns, const char *name, struct err *e)
{
        CLEANUP(encode_fini) struct encode_doc d = { .first = true };
        struct ip parsed;
        const struct ip *ip = ip_parse(&parsed, name) == 0 ? &parsed : nullptr;
        const struct change_list changes = change_list_recent(m, nullptr);
        size_t n = 0;

        if (ns && !ip)
                m->only_service = model_find_service(m, ns, name);
        encode_open(&d, nullptr, '{');
        encode_open(&d, "services", '[');
        for (struct model_service *s = m->services; s; s = s->hh.next) {
                int r;

                if (!is_requested(s, ns, name, ip))
                        continue;
                if (n++ > 0 && !cli_is_document(out))
                        buf_addc(out->buf, '\n');
                r = explain_service(out, &d, m, s, &changes);
                if (r < 0)
                        return r;
        }
        if (n == 0)
                return not_found(m, ns, name, ip, e);
        encode_close(&d, ']');
        if (cli_is_document(out))
                cli_finish_document(out, &d, m);
        return 0;
}
