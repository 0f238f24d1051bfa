/* SPDX-License-Identifier: Apache-2.0 */
/* Implements link_rank.h. A node may use the interfaces of every L2Advertisement that takes part in the
 * election and selects that node. */
#include "common/diagnose/layer2/link_rank.h"
#include "common/base/alloc.h"
#include "common/base/buf.h"

#include <string.h>

/* ---- Allowed interfaces ---- */

static const struct l2adv *l2adv_object(const struct elect_l2adv *l2adv)
{
        /* The cast is valid because struct elect_l2adv is the first member of struct cluster_l2adv. */
        return l2adv_of(*((const struct cluster_l2adv *)(const void *)l2adv)->object);
}

static void allow_links(
        bool **allowed, struct arena *arena, const struct nodereport *r, const struct str_list *names)
{
        if (!r)
                return;
        if (!*allowed)
                *allowed = arena_calloc(arena, r->n_links + 1, sizeof(**allowed));
        for (size_t i = 0; i < r->n_links; i++)
                (*allowed)[i] |= names->n == 0 ? !fitness_is_pod_device(r->links[i].name)
                                               : str_list_has(names, r->links[i].name);
}

static void add_l2adv(
        const struct model *m, struct arena *arena, bool **allowed, const struct elect_l2adv *l2adv)
{
        for (size_t word = 0; word < ELECT_BITMAP_WORDS(m->tables->n_nodes); word++)
                for (uint64_t left = l2adv->selected_nodes[word]; left != 0;) {
                        const size_t node = word * 64 + elect_take_bit(&left);

                        allow_links(&allowed[node], arena, m->speakers[node].report,
                                &l2adv_object(l2adv)->interfaces);
                }
}

void link_rank_find_allowed(const struct model *m, struct arena *arena, struct model_election *e)
{
        e->allowed_links = arena_calloc(arena, m->tables->n_nodes + 1, sizeof(*e->allowed_links));
        for (size_t c = 0; c < e->n_claims; c++) {
                if (elect_claim_reason(&e->claims[c]) != REASON_ANNOUNCED)
                        continue;
                for (size_t i = 0; i < e->claims[c].n_l2advs; i++)
                        add_l2adv(m, arena, e->allowed_links, e->claims[c].l2advs[i]);
        }
}

bool **link_rank_allowed_for_pool(const struct model *m, struct arena *arena, const struct cluster_pool *pool)
{
        bool **allowed = arena_calloc(arena, m->tables->n_nodes + 1, sizeof(*allowed));

        for (size_t i = 0; i < pool->n_l2advs; i++)
                add_l2adv(m, arena, allowed, &pool->l2advs[i]->elect);
        return allowed;
}

/* @link is an index into the links of @r, which is the report of @node. */
static bool link_is_allowed(
        const struct model_election *e, size_t node, const struct nodereport *r, size_t link)
{
        const bool *allowed = e->allowed_links[node];

        return allowed ? allowed[link] : !fitness_is_pod_device(r->links[link].name);
}

const char *link_rank_allowed_ifaces(struct model *m, const struct model_election *e)
{
        CLEANUP(buf_fini) struct buf text = {};

        for (size_t c = 0; c < e->n_claims; c++)
                for (size_t i = 0; i < e->claims[c].n_l2advs; i++) {
                        const struct str_list *l = &l2adv_object(e->claims[c].l2advs[i])->interfaces;

                        if (l->n == 0)
                                return "";
                        for (size_t k = 0; k < l->n; k++)
                                /* The duplicate check also drops a name that is a substring of an earlier
                                 * one, which is acceptable in a message. */
                                if (!strstr(buf_str(&text), l->v[k]))
                                        buf_addf(&text, "%s%s", text.len > 0 ? ", " : "", l->v[k]);
                }
        return bounded_dup(m->arena, buf_str(&text));
}

/* ---- Link state of a node ---- */

static bool is_on_subnet(const struct nodereport_link *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n_subnets; i++)
                if (ip_prefix_has(&l->subnets[i], ip))
                        return true;
        return false;
}

/* Number of allowed interfaces (n) and of those that are up (up). Index 1 counts the interfaces on the IP's
 * subnet, index 0 the others. */
struct link_rank_counts {
        size_t n[2], up[2];
};

static struct link_rank_counts count_ifaces(
        const struct nodereport *r, const struct model_election *e, size_t node, const struct ip *ip)
{
        struct link_rank_counts s = {};

        for (size_t i = 0; i < r->n_links; i++) {
                const struct nodereport_link *l = &r->links[i];
                bool on = is_on_subnet(l, ip);

                if (!link_is_allowed(e, node, r, i))
                        continue;
                s.n[on]++;
                s.up[on] += l->up;
        }
        return s;
}

enum link_rank_state link_rank_classify(
        const struct model *m, const struct model_election *e, const struct ip *ip, size_t node)
{
        const struct nodereport *r = m->speakers[node].report;
        struct link_rank_counts s;

        if (!r || !nodereport_has_all_links(r))
                return LINK_RANK_OK;
        s = count_ifaces(r, e, node, ip);
        if (s.n[0] + s.n[1] == 0)
                return LINK_RANK_NO_IFACE;
        if (s.n[1] > 0)
                return s.up[1] > 0 ? LINK_RANK_OK : LINK_RANK_DOWN;
        return s.up[0] > 0 ? LINK_RANK_OFF_SUBNET : LINK_RANK_DOWN;
}

const char *link_rank_down_ifaces(
        struct model *m, const struct model_election *e, const struct ip *ip, size_t node)
{
        const struct nodereport *r = m->speakers[node].report;
        const char *text = "";
        struct link_rank_counts s;

        if (link_rank_classify(m, e, ip, node) != LINK_RANK_DOWN)
                return "";
        s = count_ifaces(r, e, node, ip);
        for (size_t i = 0; i < r->n_links; i++)
                if (link_is_allowed(e, node, r, i) && (s.n[1] == 0 || is_on_subnet(&r->links[i], ip)))
                        text = bounded_printf(
                                m->arena, "%s%s%s", text, text[0] ? ", " : "", r->links[i].name);
        return text;
}

/* Returns true if a reported subnet contains @ip. */
static bool has_subnet(const struct nodereport *r, const struct ip *ip)
{
        for (size_t i = 0; r && i < r->n_links; i++)
                if (is_on_subnet(&r->links[i], ip))
                        return true;
        return false;
}

bool link_rank_same_segment(const struct model_speaker *a, const struct model_speaker *b, const struct ip *ip)
{
        if (!a->report || !b->report || !nodereport_has_all_links(a->report) ||
                !nodereport_has_all_links(b->report))
                return true;
        return has_subnet(a->report, ip) == has_subnet(b->report, ip);
}

/* ---- Fitness and failover order ---- */

/* Rates @node by its reported interfaces. With @assume_up, interfaces without carrier count as usable. */
static enum fitness rate_links(const struct model *m, const struct model_election *e, const struct ip *ip,
        size_t node, bool assume_up)
{
        const struct nodereport *r = m->speakers[node].report;
        struct link_rank_counts s;
        const size_t *usable = assume_up ? s.n : s.up;

        if (!r || !nodereport_has_all_links(r))
                return FITNESS_FIT;
        s = count_ifaces(r, e, node, ip);
        return fitness_of_links(usable[0] + usable[1] > 0, usable[1] > 0, !r->any_subnet);
}

enum fitness link_rank_fitness(
        const struct model *m, const struct model_election *e, const struct ip *ip, size_t node)
{
        /* The list of a speaker that has exited describes its shutdown, not its node. */
        const struct nodereport *r = m->speakers[node].is_restarting ? nullptr : m->speakers[node].report;

        for (size_t i = 0; r && i < r->n_unfit; i++) {
                if (!ip_equal(&r->unfit[i].ip, ip))
                        continue;
                for (enum fitness f = FITNESS_FIT; f < FITNESS_N; f++)
                        if (strcmp(r->unfit[i].fitness, fitness_name(f)) == 0)
                                return f;
        }
        return rate_links(m, e, ip, node, false);
}

static bool is_in_failback_delay(const struct model *m, size_t node)
{
        return m->speakers[node].report &&
                nodereport_in_failback_delay(m->speakers[node].report, m->snap->now_s);
}

bool link_rank_is_held(const struct model *m, const struct model_election *e, size_t node)
{
        if (e->owner == SIZE_MAX || e->owner == node)
                return false;
        if (m->speakers[e->owner].is_legacy || e->node_results[e->owner].is_fallback)
                return false;
        return is_in_failback_delay(m, node);
}

/* Returns the fitness that decides the order. With --forwarding-check=warn, a failed check moves no IP. */
static enum fitness ordering_fitness(
        const struct model *m, const struct model_election *e, const struct ip *ip, size_t node)
{
        enum fitness f = link_rank_fitness(m, e, ip, node);

        return f == FITNESS_NOT_FORWARDING &&
                        m->speakers[node].report->forwarding != NODEREPORT_FORWARDING_ACT
                ? rate_links(m, e, ip, node, false)
                : f;
}

/* Returns the position of the IP's owner among the @n candidates @nodes, or SIZE_MAX.
 *
 * A speaker's ServiceL2Status objects are deleted with its Pod. If no node reports announcing the Service, the
 * owner is therefore taken to be the best restarting candidate, unless a better node is free to take the IP. */
static size_t find_owner(const struct model *m, const struct model_election *e,
        const struct model_service *service, const size_t *nodes, const struct fitness_candidate *candidates,
        size_t n)
{
        const char *announcer =
                model_announcer(m, service, ANNOUNCEMENT_LAYER2, m->speakers[e->result.chosen].node);

        for (size_t i = 0; i < n; i++) {
                const struct model_speaker *s = &m->speakers[nodes[i]];

                if (announcer[0] != '\0' ? strcmp(s->node, announcer) == 0 : s->is_restarting)
                        return i;
                if (announcer[0] == '\0' && candidates[i].fitness == FITNESS_FIT &&
                        !is_in_failback_delay(m, nodes[i]))
                        break;
        }
        return SIZE_MAX;
}

void link_rank_reorder(struct model *m, struct model_election *e, struct elect_node_result *node_results,
        const struct ip *ip, const struct model_service *service)
{
        CLEANUP(freep) size_t *nodes = nullptr; /* The candidates in election order. */
        CLEANUP(freep) size_t *order = nullptr;
        CLEANUP(freep) struct fitness_candidate *candidates = nullptr;
        size_t n = e->result.n_candidates, n_order, owner;

        if (e->result.chosen == SIZE_MAX)
                return;
        nodes = xcalloc(n, sizeof(*nodes));
        order = xcalloc(n, sizeof(*order));
        candidates = xcalloc(n, sizeof(*candidates));
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                if (node_results[i].rank > 0)
                        nodes[node_results[i].rank - 1] = i;
                node_results[i].rank = 0;
        }

        /* The elected node is the one that would be first without any fault or failback delay. */
        for (size_t i = 0; i < n; i++)
                candidates[i] = (struct fitness_candidate){ .fitness = rate_links(m, e, ip, nodes[i], true),
                        .member = true,
                        .reachable = true,
                        .legacy = m->speakers[nodes[i]].is_legacy };
        if (fitness_order(candidates, n, SIZE_MAX, order) > 0) {
                node_results[e->result.chosen].status = NODE_ELIGIBLE;
                e->result.chosen = nodes[order[0]];
                node_results[e->result.chosen].status = NODE_CHOSEN;
        }

        for (size_t i = 0; i < n; i++)
                candidates[i].fitness = ordering_fitness(m, e, ip, nodes[i]);
        owner = service ? find_owner(m, e, service, nodes, candidates, n) : SIZE_MAX;
        e->owner = owner == SIZE_MAX ? SIZE_MAX : nodes[owner];
        for (size_t i = 0; i < n; i++)
                candidates[i].held = link_rank_is_held(m, e, nodes[i]);
        n_order = fitness_order(candidates, n, owner, order);
        for (size_t i = 0; i < n_order; i++)
                node_results[nodes[order[i]]].rank = (uint32_t)i + 1;
        e->first = n_order > 0 ? nodes[order[0]] : SIZE_MAX;
}
