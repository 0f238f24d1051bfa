/* SPDX-License-Identifier: Apache-2.0 */
/* The `plan` command, which compares the current cluster with the cluster after a set of files has been
 * applied. Pure: no I/O, clock or logging.
 *
 * To predict IPs, an IP allocator (struct ipam) is loaded with the current allocations and given the proposed
 * pools and Namespaces, and every Service is reconciled again, as in the controller. To predict announcements, the election
 * for each IP is run on models (common/diagnose/model.h) of both the current and the proposed cluster. So is the
 * decision of each node about its BGP routes (plan_bgp.h). */
#include <stdlib.h>
#include <string.h>

#include "cli/commands/internal.h"
#include "cli/commands/plan_bgp.h"
#include "cli/commands/plan_ignored.h"
#include "cli/commands/plan_namespaces.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/layer2/link_rank.h"

enum cli_change_kind {
        RENUMBERED,
        RELEASED,
        ASSIGNED,
        WITHDRAWN,
        ANNOUNCED,
        MOVED,
        REROUTED,
        N_CHANGE_KINDS
};

static const struct {
        const char *label, *json_name;
} change_names[N_CHANGE_KINDS] = {
        [RENUMBERED] = { "renumbered", "renumbered" },
        [RELEASED] = { "released", "released" },
        [ASSIGNED] = { "assigned", "given" },
        [WITHDRAWN] = { "no longer announced", "noLongerAnnounced" },
        [ANNOUNCED] = { "announced", "announced" },
        [MOVED] = { "moved", "moved" },
        [REROUTED] = { "BGP routes changed", "bgpRoutesChanged" },
};

struct cli_plan_change {
        const char *key, *ns, *name;
        enum cli_change_kind kind;
        /* text describes the change. before and after are the old and the new value, or nullptr if there is
         * none. */
        const char *text, *before, *after;
};

struct cli_plan_allocation { /* The IPs of one Service and the pools that they come from. */
        struct ip ips[2];
        const char *pools[2];
        size_t n;
};

struct cli_plan {
        struct cli_output *out;
        struct arena *arena;
        const struct snapshot *current;
        struct snapshot proposed; /* The cluster after the change. Its objects are borrowed. */
        struct model old_model, new_model;
        /* Allocations, parallel to the list of current Services. baseline is the result of reconciling
         * without the change. */
        struct cli_plan_allocation *before, *baseline, *after;
        struct cli_plan_change *changes;
        /* Length and capacity of the changes array, and the number of changes of each kind. */
        size_t n, cap, count[N_CHANGE_KINDS];
        const struct plan_bgp_session_change *sessions;
        struct plan_apply files;
        const char *ignored; /* See plan_ignored_describe(). */
};

/* ---- Predicting IPs ---- */

static void read_allocation(
        struct cli_plan *c, struct cli_plan_allocation *ret, const struct model_service *s)
{
        struct ipam_assignment assignment;

        *ret = (struct cli_plan_allocation){};
        if (!ipam_get_assignment(c->old_model.ipam, s->key, &assignment))
                return;
        assert(assignment.n <= ARRAY_LEN(ret->ips));
        ret->n = assignment.n;
        for (size_t i = 0; i < assignment.n; i++) {
                ret->ips[i] = assignment.ips[i];
                ret->pools[i] = bounded_dup(c->arena, assignment.pools[i]);
        }
}

static void claim_only(void *ctx, const char *key)
{
        const struct cli_plan *c = ctx;
        const struct model_service *s;
        const struct object *ns;

        HASH_FIND_STR(c->old_model.services, key, s);
        assert(s);
        ns = snapshot_find(&c->proposed, SNAP_NAMESPACE, "", s->object->meta.ns);
        plan_claim_only(c->old_model.ipam, &(struct plan_conf){ .lb_class = c->current->lb_class },
                &(struct plan_input){ s->object, ns ? &ns->labels : nullptr }, 0);
}

static void mark_changed_namespaces(struct cli_plan *c)
{
        SNAPSHOT_FOREACH (o, &c->proposed, SNAP_NAMESPACE) {
                const struct object *old = snapshot_find(c->current, SNAP_NAMESPACE, "", o->name);
                const bool has_other_labels = old && !kv_list_equal(&old->labels, &o->labels);

                if (has_other_labels)
                        ipam_mark_namespace(c->old_model.ipam, o->name);
        }
}

static void set_new_configuration(struct cli_plan *c)
{
        const struct snapshot_list *l = &c->proposed.lists[SNAP_POOL],
                                   *namespaces = &c->proposed.lists[SNAP_NAMESPACE];
        const struct pool **pools = arena_calloc(c->arena, l->n + 1, sizeof(const struct pool *));

        for (size_t i = 0; i < l->n; i++)
                pools[i] = pool_of(l->v[i]);
        ipam_set_pools(c->old_model.ipam, pools, l->n, 0);
        ipam_set_namespaces(c->old_model.ipam, namespaces->v, namespaces->n);
        SNAPSHOT_FOREACH (o, c->current, SNAP_SERVICE) {
                const struct object *ns = snapshot_find(&c->proposed, SNAP_NAMESPACE, "", o->ns);

                plan_reserve_external_ips(
                        c->old_model.ipam, &(struct plan_input){ service_of(o), ns ? &ns->labels : nullptr });
        }
        mark_changed_namespaces(c);
        ipam_confirm_owners(c->old_model.ipam, claim_only, c);
}

static int by_age(const void *a, const void *b)
{
        const struct model_service *x = *(struct model_service *const *)a,
                                   *y = *(struct model_service *const *)b;

        if (x->object->meta.created_s != y->object->meta.created_s)
                return x->object->meta.created_s < y->object->meta.created_s ? -1 : 1;
        return strcmp(x->key, y->key);
}

/* Reconciles the Services that the allocator returns, until none is left or *@budget is used up. */
static int replan_runnable(struct cli_plan *c, const struct snapshot *labels, size_t *budget)
{
        const char *key;
        int r = 0;

        for (; r == 0 && *budget > 0 && (key = ipam_next_runnable(c->old_model.ipam)); --*budget) {
                struct model_service *s;

                HASH_FIND_STR(c->old_model.services, key, s);
                r = s ? model_replan(&c->old_model, s, labels) : 0;
        }
        return r;
}

/* Reconciles every Service, oldest first. As in the controller, the Services that the allocator returns come before
 * each of them, such as one whose former IP is free. The Namespaces are those of @labels. */
static int replan_all(struct cli_plan *c, const struct snapshot *labels)
{
        size_t n = c->current->lists[SNAP_SERVICE].n, budget = 5 * n + 16;
        struct model_service **v = arena_calloc(c->arena, n + 1, sizeof(struct model_service *));
        int r = replan_runnable(c, labels, &budget);

        for (size_t i = 0; i < n; i++) {
                const struct object *o = c->current->lists[SNAP_SERVICE].v[i];

                v[i] = model_find_service(&c->old_model, o->ns, o->name);
        }
        qsort(v, n, sizeof(struct model_service *), by_age);
        for (size_t i = 0; r == 0 && i < n; i++) {
                r = model_replan(&c->old_model, v[i], labels);
                if (r == 0)
                        r = replan_runnable(c, labels, &budget);
        }
        return r;
}

/* Fills the proposed snapshot with copies of the Services that have their predicted IPs. */
static void build_proposed_services(struct cli_plan *c)
{
        const struct snapshot_list applied = c->proposed.lists[SNAP_SERVICE], *current = &applied;
        struct snapshot_list *l = &c->proposed.lists[SNAP_SERVICE];
        struct service *copies = arena_calloc(c->arena, current->n + 1, sizeof(*copies));
        char text[IP_TEXT_MAX];

        *l = (struct snapshot_list){ .state = SNAP_KNOWN };
        l->v = arena_calloc(c->arena, current->n + 1, sizeof(const struct object *));
        for (size_t i = 0; i < current->n; i++) {
                const struct cli_plan_allocation *s = &c->after[i];
                struct service_ingress *ingress = arena_calloc(c->arena, s->n, sizeof(*ingress));

                copies[i] = *service_of(current->v[i]);
                l->v[l->n++] = &copies[i].meta;
                if (!copies[i].is_load_balancer || !service_class_matches(&copies[i], c->current->lb_class))
                        continue;
                copies[i].ingress = ingress;
                copies[i].n_ingress = s->n;
                for (size_t k = 0; k < s->n; k++)
                        ingress[k] = (struct service_ingress){ .ip = bounded_dup(
                                                                       c->arena, ip_format(&s->ips[k], text)),
                                .hostname = "",
                                .ip_mode = "" };
        }
}

static struct cli_plan_allocation *read_allocations(struct cli_plan *c)
{
        const struct snapshot_list *l = &c->current->lists[SNAP_SERVICE];
        struct cli_plan_allocation *v = arena_calloc(c->arena, l->n + 1, sizeof(*v));

        for (size_t i = 0; i < l->n; i++)
                read_allocation(c, &v[i], model_find_service(&c->old_model, l->v[i]->ns, l->v[i]->name));
        return v;
}

/* Computes the allocations before and after the change. A Service that is only waiting for the controller
 * would get an IP even without the change, so the Services are first reconciled with the current pools (the
 * baseline). The allocator is then reset and run with the proposed pools and Namespaces. */
static int simulate_allocation(struct cli_plan *c)
{
        int r;

        model_load_ipam(&c->old_model);
        c->before = read_allocations(c);
        r = replan_all(c, c->current);
        if (r < 0)
                return r;
        c->baseline = read_allocations(c);
        model_load_ipam(&c->old_model);
        set_new_configuration(c);
        r = replan_all(c, &c->proposed);
        if (r < 0)
                return r;
        c->after = read_allocations(c);
        build_proposed_services(c);
        return 0;
}

/* ---- Comparing ---- */

static void add_change(struct cli_plan *c, const struct model_service *s, enum cli_change_kind kind,
        const char *before, const char *after, const char *text)
{
        if (c->n == c->cap)
                return;
        c->changes[c->n++] = (struct cli_plan_change){ .key = s->key,
                .ns = s->object->meta.ns,
                .name = s->object->meta.name,
                .kind = kind,
                .before = before,
                .after = after,
                .text = text };
        c->count[kind]++;
}

static const char *format_allocation(struct cli_plan *c, const struct cli_plan_allocation *s)
{
        char text[IP_TEXT_MAX];
        const char *t = "";

        for (size_t i = 0; i < s->n; i++)
                t = bounded_printf(
                        c->arena, "%s%s%s (%s)", t, i ? "," : "", ip_format(&s->ips[i], text), s->pools[i]);
        return t;
}

static bool has_ip(const struct cli_plan_allocation *s, const struct ip *ip)
{
        for (size_t i = 0; i < s->n; i++)
                if (ip_equal(&s->ips[i], ip))
                        return true;
        return false;
}

static bool is_same(const struct cli_plan_allocation *a, const struct cli_plan_allocation *b)
{
        bool same = b->n == a->n;

        for (size_t i = 0; i < a->n; i++)
                same &= has_ip(b, &a->ips[i]);
        return same;
}

/* Returns the IPs that are in @a but not in @b. */
static struct cli_plan_allocation subtract(
        const struct cli_plan_allocation *a, const struct cli_plan_allocation *b)
{
        struct cli_plan_allocation s = {};

        for (size_t i = 0; i < a->n; i++) {
                if (has_ip(b, &a->ips[i]))
                        continue;
                s.ips[s.n] = a->ips[i];
                s.pools[s.n++] = a->pools[i];
        }
        return s;
}

static const char *describe_release(struct cli_plan *c, const struct model_service *s)
{
        char text[IPAM_MESSAGE_MAX];

        if (s->message[0] || !s->rejections)
                return s->message;
        return bounded_dup(c->arena, ipam_format_rejections(s->rejections, text));
}

static void compare_addresses(struct cli_plan *c, const struct model_service *s, size_t i)
{
        const struct cli_plan_allocation *b = &c->before[i], *a = &c->after[i];
        struct cli_plan_allocation lost = subtract(b, a), gained = subtract(a, b);
        const char *before, *after;

        if (is_same(a, b) || is_same(a, &c->baseline[i]))
                return;
        before = b->n > 0 ? format_allocation(c, b) : nullptr;
        after = a->n > 0 ? format_allocation(c, a) : nullptr;
        if (lost.n == 0)
                add_change(c, s, ASSIGNED, before, after, format_allocation(c, &gained));
        else if (gained.n == 0)
                add_change(c, s, RELEASED, before, after,
                        bounded_printf(
                                c->arena, "%s: %s", format_allocation(c, &lost), describe_release(c, s)));
        else
                add_change(
                        c, s, RENUMBERED, before, after, bounded_printf(c->arena, "%s -> %s", before, after));
}

/* Finds the highest-ranked candidate whose link is up. *ret is nullptr if there is none. Failback delays are
 * ignored, because the plan shows the lasting effect of a change. */
static int first_usable_candidate(struct model *m, const struct model_claim *c, const char **ret)
{
        CLEANUP(arena_freep) struct arena *scratch = arena_new(1024);
        struct model_election e;
        uint32_t best = UINT32_MAX;
        int r = model_elect(m, scratch, c->address, nullptr, &e);

        *ret = nullptr;
        if (r < 0 || model_claim_reason(&e, c) != REASON_ANNOUNCED)
                return r;
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                uint32_t rank = e.node_results[i].rank;

                if (rank == 0 || rank >= best || link_rank_classify(m, &e, &c->ip, i) >= LINK_RANK_DOWN)
                        continue;
                best = rank;
                *ret = m->tables->nodes[i].name;
        }
        return 0;
}

static const struct model_claim *find_claim(const struct model_service *s, const struct ip *ip)
{
        for (size_t i = 0; s && i < s->n_claims; i++)
                if (ip_equal(&s->claims[i].ip, ip))
                        return &s->claims[i];
        return nullptr;
}

static int add_withdrawal(struct cli_plan *c, const struct model_service *old_svc,
        struct model_service *new_svc, const struct model_claim *new_claim, const char *before)
{
        enum diagnose_level level;
        struct diagnose_result result;
        char ip[IP_TEXT_MAX];
        int r;

        if (plan_bgp_hash_routes(&c->new_model, new_claim) != 0) {
                add_change(c, old_svc, WITHDRAWN, before, nullptr,
                        bounded_printf(
                                c->arena, "%s by layer 2; BGP announces it", ip_format(&new_claim->ip, ip)));
                return 0;
        }
        r = diagnose_service(&result, &c->new_model, new_svc);
        if (r == 0)
                add_change(c, old_svc, WITHDRAWN, before, nullptr,
                        bounded_dup(
                                c->arena, diagnose_claim_summary(&c->new_model, &result, new_claim, &level)));
        return r;
}

/* nullptr stands for no node. */
static bool is_same_node(const char *a, const char *b)
{
        return a && b ? strcmp(a, b) == 0 : a == b;
}

/* Compares the announcing node of an IP that the Service keeps. If the election gives the same node before
 * and after, the change does not move the IP. Otherwise the previous node in the output is the one that
 * reports announcing the IP or, if none does, the one elected before the change. */
static int compare_announcer(struct cli_plan *c, const struct model_service *old_svc,
        struct model_service *new_svc, const struct model_claim *old_claim)
{
        const struct model_claim *new_claim = find_claim(new_svc, &old_claim->ip);
        const char *old_node, *new_node, *actual_node;
        char ip[IP_TEXT_MAX];
        int r;

        if (!new_claim)
                return 0;
        r = first_usable_candidate(&c->old_model, old_claim, &old_node);
        if (r == 0)
                r = first_usable_candidate(&c->new_model, new_claim, &new_node);
        if (r < 0 || is_same_node(old_node, new_node))
                return r;
        actual_node = model_announcer(&c->old_model, old_svc, ANNOUNCEMENT_LAYER2, new_node ? new_node : "");
        if (old_node && actual_node[0] != '\0')
                old_node = actual_node;
        if (is_same_node(old_node, new_node))
                return 0;
        ip_format(&old_claim->ip, ip);
        if (!new_node)
                return add_withdrawal(c, old_svc, new_svc, new_claim, old_node);
        if (old_node)
                add_change(c, old_svc, MOVED, old_node, new_node,
                        bounded_printf(c->arena, "%s: %s -> %s", ip, old_node, new_node));
        else
                add_change(c, old_svc, ANNOUNCED, nullptr, new_node,
                        bounded_printf(c->arena, "%s by %s", ip, new_node));
        return 0;
}

/* Reports "no longer announced" if a Service that was announced gets a new IP that no node would announce. */
static int compare_new_ip(struct cli_plan *c, const struct model_service *old_svc,
        struct model_service *new_svc, const struct model_claim *new_claim)
{
        const char *old_node, *new_node;
        int r;

        if (old_svc->n_claims == 0 || find_claim(old_svc, &new_claim->ip))
                return 0;
        if (plan_bgp_hash_routes(&c->new_model, new_claim) != 0)
                return 0;
        r = first_usable_candidate(&c->new_model, new_claim, &new_node);
        if (r < 0 || new_node)
                return r;
        if (plan_bgp_hash_routes(&c->old_model, old_svc->claims) != 0)
                return add_withdrawal(c, old_svc, new_svc, new_claim,
                        plan_bgp_describe_routes(&c->old_model, old_svc->claims));
        r = first_usable_candidate(&c->old_model, old_svc->claims, &old_node);
        return r == 0 && old_node ? add_withdrawal(c, old_svc, new_svc, new_claim, old_node) : r;
}

/* Compares the BGP routes of an IP that the Service keeps. */
static void compare_routes(
        struct cli_plan *c, const struct model_service *new_svc, const struct model_claim *old_claim)
{
        const struct model_claim *new_claim = find_claim(new_svc, &old_claim->ip);
        const char *before, *after;

        if (!new_claim)
                return;
        if (plan_bgp_hash_routes(&c->old_model, old_claim) == plan_bgp_hash_routes(&c->new_model, new_claim))
                return;
        before = plan_bgp_describe_routes(&c->old_model, old_claim);
        after = plan_bgp_describe_routes(&c->new_model, new_claim);
        if (before[0] == '\0')
                add_change(
                        c, new_svc, ANNOUNCED, nullptr, after, bounded_printf(c->arena, "by BGP: %s", after));
        else if (after[0] == '\0')
                add_change(c, new_svc, WITHDRAWN, before, nullptr,
                        bounded_printf(c->arena, "by BGP: %s", before));
        else
                add_change(c, new_svc, REROUTED, before, after,
                        bounded_printf(c->arena, "%s -> %s", before, after));
}

static struct cli_pool_warnings lint_pool(struct cli_plan *c, const struct pool *p)
{
        struct cli_pool_warnings w = {};

        cli_warn_annotation(&w, &c->old_model, p);
        cli_warn_namespaces(&w, &c->new_model, p);
        cli_warn_entries(&w, &c->old_model, p);
        cli_warn_off_subnet(&w, &c->new_model, p);
        return w;
}

/* Returns the warning that the Namespaces in the files cause for a pool which is not in the files. */
static struct cli_pool_warnings lint_unchanged_pool(struct cli_plan *c, const struct pool *p)
{
        struct cli_pool_warnings before = { .v = { "" } }, after = { .v = { "" } };

        cli_warn_namespaces(&before, &c->old_model, p);
        cli_warn_namespaces(&after, &c->new_model, p);
        if (strcmp(before.v[0], after.v[0]) == 0)
                after.n = 0;
        return after;
}

static void warn_about_pools(struct cli_plan *c)
{
        SNAPSHOT_FOREACH (o, &c->proposed, SNAP_POOL) {
                const struct cli_pool_warnings w = plan_apply_files_contain(&c->files, SNAP_POOL, o->name)
                        ? lint_pool(c, pool_of(o))
                        : lint_unchanged_pool(c, pool_of(o));

                for (size_t i = 0; i < w.n; i++)
                        plan_apply_add_warning(&c->files, "warning: IPAddressPool %s: %s", o->name, w.v[i]);
        }
}

/* Adds a warning for each spread group annotation that the change adds or alters and that would have no effect. */
static void warn_about_spread_groups(struct cli_plan *c)
{
        bool changed = false;

        for (size_t i = 0; i < c->proposed.lists[SNAP_SERVICE].n; i++) {
                const struct service *old = service_of(c->current->lists[SNAP_SERVICE].v[i]),
                                     *now = service_of(c->proposed.lists[SNAP_SERVICE].v[i]);
                const char *problem = spread_groups_problem(c->new_model.groups, now);

                changed |= spread_group_name(now) && spread_group_name(now) != spread_group_name(old);
                if (problem && problem != spread_groups_problem(c->old_model.groups, old))
                        plan_apply_add_warning(&c->files, "warning: Service %s/%s: %s", now->meta.ns,
                                now->meta.name, problem);
        }
        if (changed && c->new_model.spread_off)
                plan_apply_add_warning(
                        &c->files, "warning: spread groups are off: %s", c->new_model.spread_off);
}

static int compare_all(struct cli_plan *c)
{
        const struct snapshot_list *l = &c->current->lists[SNAP_SERVICE];
        int r = 0;

        c->cap = 5 * l->n; /* One change of the addresses, and one for each of two IPs and two protocols. */
        c->changes = arena_calloc(c->arena, c->cap + 1, sizeof(*c->changes));
        for (size_t i = 0; i < l->n && r == 0; i++) {
                struct model_service *old_svc = model_find_service(&c->old_model, l->v[i]->ns, l->v[i]->name);
                struct model_service *new_svc = model_find_service(&c->new_model, l->v[i]->ns, l->v[i]->name);

                compare_addresses(c, old_svc, i);
                for (size_t k = 0; k < old_svc->n_claims; k++)
                        compare_routes(c, new_svc, &old_svc->claims[k]);
                for (size_t k = 0; k < old_svc->n_claims && r == 0; k++)
                        r = compare_announcer(c, old_svc, new_svc, &old_svc->claims[k]);
                for (size_t k = 0; k < new_svc->n_claims && r == 0; k++)
                        r = compare_new_ip(c, old_svc, new_svc, &new_svc->claims[k]);
        }
        return r;
}

/* ---- Output ---- */

static int by_kind_and_key(const void *a, const void *b)
{
        const struct cli_plan_change *x = a, *y = b;

        if (x->kind != y->kind)
                return x->kind < y->kind ? -1 : 1;
        return strcmp(x->key, y->key);
}

static bool has_changes(const struct cli_plan *c)
{
        return c->n > 0 || c->sessions;
}

static void print_sessions(struct cli_plan *c)
{
        for (const struct plan_bgp_session_change *s = c->sessions; s; s = s->next) {
                struct diagnose_name_list nodes = { .model = &c->new_model };

                for (size_t i = 0; i < s->nodes.n; i++)
                        diagnose_add_name(&nodes, s->nodes.v[i]);
                cli_print_line(c->out, CLI_COLOR_WARN, "the BGP session with %s would be %s on %s", s->peer,
                        s->change, diagnose_names_text(&nodes));
        }
}

static void encode_sessions(struct encode_doc *d, const struct cli_plan *c)
{
        encode_open(d, "bgpSessions", '[');
        for (const struct plan_bgp_session_change *s = c->sessions; s; s = s->next) {
                encode_open(d, nullptr, '{');
                encode_string(d, "peer", s->peer);
                encode_string(d, "change", s->change);
                encode_open(d, "nodes", '[');
                for (size_t i = 0; i < s->nodes.n; i++)
                        encode_string(d, nullptr, s->nodes.v[i]);
                encode_close(d, ']');
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void print_text(struct cli_plan *c)
{
        struct cli_output *out = c->out;
        struct cli_table table = CLI_TABLE_INIT(out);
        const char *sep = "";

        for (int warnings = 1; warnings >= 0; warnings--)
                for (const struct plan_apply_note *n = c->files.notes; n; n = n->next)
                        if (n->is_warning == warnings)
                                cli_print_line(
                                        out, warnings ? CLI_COLOR_WARN : CLI_COLOR_NONE, "%s", n->text);
        print_sessions(c);
        if (c->n == 0) {
                cli_print_line(out, CLI_COLOR_GOOD, "no Service would change");
                return;
        }
        for (size_t i = 0; i < c->n; i++) {
                const struct cli_plan_change *x = &c->changes[i];

                cli_table_add_row(&table);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", x->key);
                cli_table_add_cell(&table,
                        x->kind <= RELEASED || x->kind == WITHDRAWN ? CLI_COLOR_BAD : CLI_COLOR_WARN, "%s",
                        change_names[x->kind].label);
                cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", x->text);
        }
        cli_table_print(&table, 0);
        for (size_t i = 0; i < N_CHANGE_KINDS; i++) {
                if (c->count[i] == 0)
                        continue;
                cli_print(out, CLI_COLOR_BOLD, "%s%zu %s", sep, c->count[i], change_names[i].label);
                sep = ", ";
        }
        buf_addc(out->buf, '\n');
}

/* Fails if the loadBalancerClass, the BGPAdvertisements or the required Namespace labels are unknown. Without them the plan could
 * wrongly report "no Service would change". */
static int check_known(const struct cli_plan *c, struct err *e)
{
        int r = completeness_check_class(c->current, e);

        if (r < 0)
                return r;
        if (model_lacks_bgp_advertisements(&c->old_model))
                return err_set(e, ERR_MISSING,
                        "BGP is in use, but the BGPAdvertisements were not read. Save them with the cluster, or ask for permission to list them");
        r = completeness_check_namespace_labels(c->current, e);
        return r < 0 ? r : completeness_check_namespace_labels(&c->proposed, e);
}

static void print_document(const struct cli_plan *c, enum cli_format f)
{
        struct encode_doc d = { .first = true };
        bool uses_bgp = c->old_model.bgp.is_used || c->new_model.bgp.is_used;
        size_t n_kinds = uses_bgp ? N_CHANGE_KINDS : REROUTED;

        encode_open(&d, nullptr, '{');
        encode_bool(&d, "changes", has_changes(c));
        encode_open(&d, "summary", '{');
        for (size_t i = 0; i < n_kinds; i++)
                encode_int(&d, change_names[i].json_name, (int64_t)c->count[i]);
        encode_close(&d, '}');
        encode_open(&d, "services", '[');
        for (size_t i = 0; i < c->n; i++) {
                const struct cli_plan_change *x = &c->changes[i];

                encode_open(&d, nullptr, '{');
                encode_string(&d, "namespace", x->ns);
                encode_string(&d, "name", x->name);
                encode_string(&d, "change", change_names[x->kind].json_name);
                encode_string(&d, "before", x->before);
                encode_string(&d, "after", x->after);
                encode_string(&d, "text", x->text);
                encode_close(&d, '}');
        }
        encode_close(&d, ']');
        if (uses_bgp)
                encode_sessions(&d, c);
        plan_ignored_encode(&d, &c->files);
        encode_open(&d, "notes", '[');
        for (const struct plan_apply_note *n = c->files.notes; n; n = n->next)
                encode_string(&d, nullptr, n->text);
        for (size_t i = 0; i < CLI_N_MISSING_DATA_NOTES; i++)
                encode_string(&d, nullptr, cli_missing_data_note(c->arena, c->current, ~0u, i));
        encode_string(&d, nullptr, c->ignored);
        encode_close(&d, ']');
        encode_close(&d, '}');
        encode_finish(&d, c->out->buf, f);
}

static void print_result(struct cli_plan *c, enum cli_format f)
{
        if (f > CLI_FORMAT_WIDE) {
                print_document(c, f);
                return;
        }
        print_text(c);
        cli_print_missing_data(c->out, c->current, ~0u);
        if (c->ignored)
                cli_print_line(c->out, CLI_COLOR_WARN, "%s", c->ignored);
}

static int add_webhook_warnings(struct cli_plan *c)
{
        struct announced_speakers speakers;
        int r = announced_collect_speakers_from_model(&speakers, &c->old_model);

        if (r < 0)
                return r;
        plan_apply_warn(&c->files, &c->proposed, &speakers);
        announced_speakers_fini(&speakers);
        return 0;
}

static int build_new_model(struct cli_plan *c, struct err *e)
{
        int r;

        /* No speaker has reported an announcement for the proposed state. */
        c->proposed.lists[SNAP_L2STATUS] = (struct snapshot_list){ .state = SNAP_KNOWN };
        c->proposed.lists[SNAP_BGPSTATUS] = (struct snapshot_list){ .state = SNAP_UNKNOWN };
        /* An object that is missing from the proposed state is really absent, not merely missing from a
         * file. */
        c->proposed.from_files = false;
        r = model_init(&c->new_model, &c->proposed);
        if (r == 0)
                r = model_resolve_bgp(&c->new_model, &c->old_model);
        return r < 0 ? r : plan_bgp_validate(&c->files, &c->old_model, &c->new_model, e);
}

static int run_plan(struct cli_plan *c, enum cli_format f, struct err *e)
{
        int r = plan_apply_files(&c->files, &c->proposed, e);

        if (r == 0)
                r = plan_namespaces_apply(&c->files, &c->proposed.lists[SNAP_NAMESPACE]);
        if (r == 0)
                r = model_init(&c->old_model, c->current);
        if (r == 0)
                r = check_known(c, e);
        if (r == 0)
                r = add_webhook_warnings(c);
        if (r == 0)
                r = simulate_allocation(c);
        if (r == 0)
                r = build_new_model(c, e);
        if (r == 0)
                r = compare_all(c);
        if (r < 0)
                return r;
        c->sessions = plan_bgp_compare_sessions(&c->old_model, &c->new_model);
        warn_about_pools(c);
        warn_about_spread_groups(c);
        qsort(c->changes, c->n, sizeof(*c->changes), by_kind_and_key);
        c->ignored = plan_ignored_describe(&c->new_model, &c->files);
        print_result(c, f);
        if (bounded_is_full(c->arena) || bounded_is_full(c->old_model.arena) ||
                bounded_is_full(c->new_model.arena))
                return ERR_TOO_BIG;
        return has_changes(c) ? CLI_EXIT_FINDINGS : CLI_EXIT_OK;
}

int cli_cmd_plan(struct cli_output *out, const struct snapshot *current, const struct snapshot *change,
        bool prune, enum cli_format f, struct err *e)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1 << 16);
        struct cli_plan c = { .out = out, .arena = a, .current = current, .proposed = *current };
        int r;

        out->arena = a;
        c.files = (struct plan_apply){ .arena = a, .current = current, .files = change, .prune = prune };
        r = completeness_check_pools(current, e);
        if (r == 0)
                r = run_plan(&c, f, e);
        model_fini(&c.old_model);
        model_fini(&c.new_model);
        out->arena = nullptr;
        return r;
}
