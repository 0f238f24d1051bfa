/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of a diagnosis that several commands print. Pure: no I/O, clock or logging. */
#include <string.h>

#include "cli/commands/internal.h"
#include "common/diagnose/layer2/l2adv.h"
#include "common/diagnose/pool_namespaces.h"

enum cli_color cli_level_color(enum diagnose_level l)
{
        static const enum cli_color colors[] = {
                [DIAGNOSE_OK] = CLI_COLOR_GOOD,
                [DIAGNOSE_NOTE] = CLI_COLOR_NONE,
                [DIAGNOSE_WARNING] = CLI_COLOR_WARN,
                [DIAGNOSE_ERROR] = CLI_COLOR_BAD,
        };

        return colors[l];
}

void cli_print_candidates(struct cli_output *out, struct model *m, const struct diagnose_address_result *a)
{
        const struct elect_node_result *node_results = a->l2.election.node_results;
        size_t n = m->tables->n_nodes;
        struct cli_table table = CLI_TABLE_INIT(out);

        if (!a->uses_l2)
                return;
        if (!node_results || n == 0)
                return;
        cli_table_add_row(&table);
        cli_table_add_cell(&table, CLI_COLOR_DIM, "RANK");
        cli_table_add_cell(&table, CLI_COLOR_DIM, "NODE");
        cli_table_add_cell(&table, CLI_COLOR_DIM, "FITNESS");
        cli_table_add_cell(&table, CLI_COLOR_DIM, "SELECTED BY");
        cli_table_add_cell(&table, CLI_COLOR_DIM, "ROLE FOR %s", a->text);
        /* The last iteration lists the nodes that have no rank. */
        for (uint32_t rank = 1; rank <= n + 1; rank++)
                for (size_t i = 0; i < n; i++) {
                        const char *fitness, *l2advs;

                        if (node_results[i].rank != (rank <= n ? rank : 0))
                                continue;
                        fitness = diagnose_fitness_name(m, a, i);
                        l2advs = diagnose_selecting_l2advs(m, a, i);
                        cli_table_add_row(&table);
                        cli_table_add_cell(&table, CLI_COLOR_NONE, node_results[i].rank ? "%u" : "-",
                                node_results[i].rank);
                        cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", m->tables->nodes[i].name);
                        cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", fitness ? fitness : "-");
                        cli_table_add_cell(&table, CLI_COLOR_NONE, "%s", l2advs ? l2advs : "-");
                        cli_table_add_cell(&table,
                                strcmp(a->l2.announcer, m->tables->nodes[i].name) == 0 ? CLI_COLOR_GOOD
                                                                                       : CLI_COLOR_NONE,
                                "%s%s",
                                strcmp(a->l2.announcer, m->tables->nodes[i].name) == 0 ? "active; " : "",
                                diagnose_describe_candidate(m, a, i));
                }
        buf_addc(out->buf, '\n');
        cli_table_print(&table, 0);
}

void cli_collect_moves(struct cli_move_list *l, const struct model *m, const struct model_claim *c)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                for (size_t k = 0; r && k < r->n_moves; k++) {
                        size_t at = l->n;

                        if (!ip_equal(&r->moves[k].ip, &c->ip) ||
                                r->moves[k].at_s < c->service->object->meta.created_s)
                                continue;
                        while (at > 0 && l->v[at - 1].move->at_s < r->moves[k].at_s)
                                at--;
                        if (at == CLI_MOVES_MAX)
                                continue;
                        l->n += l->n < CLI_MOVES_MAX;
                        memmove(&l->v[at + 1], &l->v[at], (l->n - 1 - at) * sizeof(*l->v));
                        l->v[at] = (struct cli_move){ &r->moves[k], m->speakers[i].node };
                }
        }
}

/* ---- JSON and YAML ---- */

static void encode_candidates(
        struct encode_doc *d, const struct model *m, const struct diagnose_address_result *a)
{
        encode_open(d, "candidates", '[');
        for (uint32_t rank = 1; a->l2.election.node_results && rank <= CLI_CANDIDATES_MAX; rank++)
                for (size_t i = 0; i < m->tables->n_nodes; i++) {
                        if (a->l2.election.node_results[i].rank != rank)
                                continue;
                        encode_open(d, nullptr, '{');
                        encode_string(d, "node", m->speakers[i].node);
                        encode_string(d, "fitness", diagnose_fitness_name(m, a, i));
                        encode_close(d, '}');
                }
        encode_close(d, ']');
}

static void encode_moves(struct encode_doc *d, const struct model *m, const struct model_claim *c)
{
        struct cli_move_list moves = {};

        cli_collect_moves(&moves, m, c);
        encode_open(d, "moves", '[');
        for (size_t i = 0; i < moves.n; i++) {
                const struct nodereport_move *move = moves.v[i].move;

                encode_open(d, nullptr, '{');
                encode_int(d, "unixTime", move->at_s);
                encode_string(d, "from", move->from[0] ? move->from : nullptr);
                encode_string(d, "to", moves.v[i].to);
                encode_string(d, "cause", move->cause);
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

static void encode_bgp_nodes(struct encode_doc *d, const struct diagnose_address_result *a)
{
        const struct str_list *nodes = &a->announcers.by[ANNOUNCEMENT_BGP];

        if (!a->uses_bgp)
                return;
        encode_open(d, "bgpNodes", '[');
        for (size_t i = 0; i < nodes->n; i++)
                encode_string(d, nullptr, nodes->v[i]);
        encode_close(d, ']');
}

/* As for layer 2, the reason says whether some node may announce the IP. */
static enum announce_reason reason_of(const struct model *m, const struct diagnose_address_result *a)
{
        if (a->uses_l2)
                return a->l2.reason;
        if (!model_has_endpoints(m, a->claim->service))
                return REASON_NO_ENDPOINTS;
        if (a->bgp.state >= DIAGNOSE_BGP_UNREPORTED)
                return REASON_ANNOUNCED;
        return a->bgp.covers_service ? REASON_NO_CANDIDATE : REASON_NO_ADVERTISEMENT;
}

void cli_encode_service(struct encode_doc *d, struct model *m, const struct diagnose_result *result)
{
        static const char *const levels[] = { "good", "note", "warning", "bad" };

        encode_string(d, "namespace", result->service->object->meta.ns);
        encode_string(d, "name", result->service->object->meta.name);
        encode_string(d, "level", levels[result->level]);
        encode_string(d, "cause", diagnose_summary(m, result));
        encode_open(d, "addresses", '[');
        for (size_t k = 0; k < result->n_addresses; k++) {
                const struct diagnose_address_result *a = &result->addresses[k];
                struct spread_group group;

                encode_open(d, nullptr, '{');
                encode_string(d, "ip", a->text);
                encode_string(d, "pool", a->pool ? (*a->pool->object)->name : nullptr);
                encode_string(d, "elected", a->l2.elected[0] ? a->l2.elected : nullptr);
                encode_string(d, "announcedBy", announcement_first_node(&a->announcers));
                encode_string(d, "reason", announce_reason_name(reason_of(m, a)));
                encode_bgp_nodes(d, a);
                if (!m->spread_off && a->pool && spread_groups_find(m->groups, &a->l2.election.key, &group))
                        encode_string(d, "spreadGroup", group.name);
                encode_candidates(d, m, a);
                encode_moves(d, m, a->claim);
                encode_close(d, '}');
        }
        encode_close(d, ']');
}

/* ---- Warnings about pools ---- */

static void add_warning(struct cli_pool_warnings *w, struct model *m, const char *text)
{
        if (w->total++ < CLI_POOL_WARNINGS_MAX)
                w->v[w->n++] = bounded_dup(m->arena, text);
}

static bool may_be_routed_by_bgp(const struct model *m, const struct pool *p)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_BGPADV) {
                if (bgpadv_selects_pool(bgpadv_of(o), &p->meta))
                        return true;
        }
        return model_lacks_bgp_advertisements(m);
}

void cli_warn_off_subnet(struct cli_pool_warnings *w, struct model *m, const struct pool *p)
{
        const char *unselected = diagnose_l2_describe_unselected(m, p);
        char text[POOL_LINT_TEXT_MAX];

        if (unselected)
                add_warning(w, m, unselected);
        if (may_be_routed_by_bgp(m, p))
                return;
        for (size_t i = 0; i < p->n_ranges; i++)
                if (pool_lint_off_subnet(text, p, i, &m->subnets))
                        add_warning(w, m, text);
}

void cli_warn_entries(struct cli_pool_warnings *w, struct model *m, const struct pool *p)
{
        char text[POOL_LINT_TEXT_MAX];

        if (p->ignored)
                add_warning(w, m, bounded_printf(m->arena, "%s. The entry is ignored", p->ignored));
        for (size_t i = 0; i < p->addresses.n; i++)
                if (pool_lint_host_bits(text, p->addresses.v[i]))
                        add_warning(w, m, text);
}

void cli_warn_annotation(struct cli_pool_warnings *w, struct model *m, const struct pool *p)
{
        char text[ANNOTATION_TYPO_MAX];

        if (annotation_find_typo(text, ANNOTATION_OF_POOL, &p->meta))
                add_warning(w, m, text);
}

void cli_warn_namespaces(struct cli_pool_warnings *w, struct model *m, const struct pool *p)
{
        const struct pool_namespaces_source source = pool_namespaces_source_of(m->snap);
        CLEANUP(pool_namespaces_unmatched_fini) struct pool_namespaces_unmatched u = {};
        struct diagnose_l2adv_result result = { .ok = true };

        if (!snapshot_knows(m->snap, SNAP_NAMESPACE))
                return;
        u = pool_namespaces_find_unmatched(p, &source);
        diagnose_l2adv_add_unmatched(&result,
                &(struct diagnose_l2adv_unmatched){ .namespaces = u.names, .ns_selectors = u.selectors });
        if (result.message[0] != '\0')
                add_warning(w, m,
                        bounded_printf(m->arena,
                                "%s. Correct spec.serviceAllocation, or create or label the namespace",
                                result.message));
}
