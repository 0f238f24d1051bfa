/* SPDX-License-Identifier: Apache-2.0 */
/* Finds an IP whose subnet is only on interfaces that no L2Advertisement selects. The speakers then reply on another
 * network than that of its clients. Pure: no I/O, clock or logging. */
#include "common/diagnose/layer2/internal.h"
#include "common/diagnose/layer2/link_rank.h"

struct unselected_search {
        bool *const *allowed; /* See link_rank_find_allowed(). */
        const struct ip *ip;
        const char *subject; /* What the message calls the IP. */
        bool any_selected; /* Some interface is selected. If none is, the diagnosis says that instead. */
        bool may_be_served; /* A selected interface is in the subnet, or a node's interfaces are unknown. */
        /* An interface in the subnet that is not selected, if `link` is set. */
        size_t node;
        const struct nodereport_link *link;
        const struct ip_prefix *subnet;
};

/* A prefix of one address has no clients. */
static const struct ip_prefix *find_subnet(const struct nodereport_link *l, const struct ip *ip)
{
        for (const struct ip_prefix *p = l->subnets; p && p < l->subnets + l->n_subnets; p++) {
                const bool is_match = p->len < ip_bits(ip) && ip_prefix_has(p, ip);

                if (is_match)
                        return p;
        }
        return nullptr;
}

/* An interface of a selected node is the better one to name, because one change selects it. */
static void search_link(
        struct unselected_search *s, size_t node, const struct nodereport_link *l, bool is_selected)
{
        const struct ip_prefix *subnet = find_subnet(l, s->ip);
        const bool is_lan = subnet && !fitness_is_pod_device(l->name);
        const bool is_better = !s->link || (s->allowed[node] && !s->allowed[s->node]);

        s->any_selected |= is_selected;
        s->may_be_served |= is_selected && subnet;
        if (!is_lan)
                return;
        if (!is_better)
                return;
        s->node = node;
        s->link = l;
        s->subnet = subnet;
}

static void search_node(struct unselected_search *s, const struct model *m, size_t node)
{
        const struct nodereport *r = m->speakers[node].report;

        s->may_be_served |= r ? !nodereport_has_all_links(r) : m->speakers[node].alive;
        for (size_t i = 0; r && i < r->n_links; i++)
                search_link(s, node, &r->links[i], s->allowed[node] && s->allowed[node][i]);
}

/* Searches the nodes from @first to before @end. Returns the problem and the fix, or nullptr. */
static const char *describe(struct model *m, struct unselected_search s, size_t first, size_t end)
{
        char text[IP_TEXT_MAX];
        const char *fix;
        bool is_problem;

        for (size_t node = first; node < end && !s.may_be_served; node++)
                search_node(&s, m, node);
        is_problem = s.link && s.any_selected && !s.may_be_served;
        if (!is_problem)
                return nullptr;
        fix = s.allowed[s.node] ? bounded_printf(m->arena, "Add %s to spec.interfaces", s.link->name)
                                : "Select that node in spec.nodeSelectors";
        return bounded_printf(m->arena,
                "no L2Advertisement for %s selects interface %s of node %s, which is in its subnet %s/%u, so clients there cannot reach it. "
                "%s, or annotate a routed pool with metallb.io/" POOL_ROUTED_ANNOTATION "=true",
                s.subject, s.link->name, m->speakers[s.node].node, ip_format(&s.subnet->ip, text),
                s.subnet->len, fix);
}

void l2_warn_unselected(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct model_election *e = &a->l2.election;
        const struct unselected_search s = {
                .allowed = e->allowed_links, .ip = &a->claim->ip, .subject = a->text
        };
        const size_t node = e->owner != SIZE_MAX ? e->owner : e->result.chosen;
        struct diagnose_context announced = *ctx; /* The finding must not decide the Announced condition. */
        struct model *m = ctx->model;

        if (pool_of(*a->pool->object)->is_routed)
                return;
        announced.is_announced = true;
        /* The right interface on another node does not help while this node has the IP. */
        diagnose_add_finding(&announced, DIAGNOSE_WARNING,
                describe(m, s, node, node + 1) ?: describe(m, s, 0, m->tables->n_nodes));
}

const char *diagnose_l2_describe_unselected(struct model *m, const struct pool *p)
{
        CLEANUP(arena_freep) struct arena *scratch = arena_new(1024);
        const struct cluster_pool *pool =
                p->n_ranges > 0 ? cluster_pool_of(m->cluster, &p->ranges->first) : nullptr;
        struct unselected_search s = { .subject = "the pool" };
        const char *text = nullptr;

        if (!pool)
                return nullptr;
        if (p->is_routed)
                return nullptr;
        s.allowed = link_rank_allowed_for_pool(m, scratch, pool);
        for (size_t i = 0; i < 2 * p->n_ranges && !text; i++) {
                s.ip = i % 2 == 0 ? &p->ranges[i / 2].first : &p->ranges[i / 2].last;
                text = describe(m, s, 0, m->tables->n_nodes);
        }
        return text;
}
