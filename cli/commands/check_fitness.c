/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of the `check` command about the fitness of the nodes and about the coverage of the forwarding
 * check. Pure: no I/O, clock or logging. */
#include <string.h>

#include "cli/commands/internal.h"
#include "common/api/comparable.h"
#include "common/election/fitness.h"

/* Longer lists are abbreviated, so that the advice after them fits in the row. */
constexpr int NAMES_MAX = 3;

struct check_name_list {
        const char *text;
        size_t n;
};

static void add_name(struct model *m, struct check_name_list *l, const char *name)
{
        if (l->n < NAMES_MAX)
                l->text = l->n > 0 ? bounded_printf(m->arena, "%s, %s", l->text, name)
                                   : bounded_dup(m->arena, name);
        l->n++;
}

static const char *format_names(struct model *m, const struct check_name_list *l)
{
        return l->n <= NAMES_MAX ? l->text
                                 : bounded_printf(m->arena, "%s and %zu more", l->text, l->n - NAMES_MAX);
}

/* Returns the report of @node if its speaker is alive and has a forwarding check, which needs memberlist. */
static const struct nodereport *checker_report(const struct model *m, size_t node)
{
        const struct nodereport *r = m->speakers[node].report;

        return m->speakers[node].alive && r && r->format >= 2 && r->has_memberlist ? r : nullptr;
}

/* Returns the IPs for which @r reports the fitness @f. */
static struct check_name_list ips_with_fitness(struct model *m, const struct nodereport *r, enum fitness f)
{
        struct check_name_list l = { "", 0 };
        char ip[IP_TEXT_MAX];

        for (size_t i = 0; r && i < r->n_unfit; i++)
                if (strcmp(r->unfit[i].fitness, fitness_name(f)) == 0)
                        add_name(m, &l, ip_format(&r->unfit[i].ip, ip));
        return l;
}

/* Adds a row for each node that does not forward or is cut off. Returns false if a node does not forward. */
static bool check_unfit_nodes(struct check_report *c)
{
        struct model *m = c->model;
        bool all_forward = true;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = checker_report(m, i);
                struct check_name_list ips = ips_with_fitness(m, r, FITNESS_NOT_FORWARDING);

                all_forward &= ips.n == 0;
                if (ips.n > 0)
                        check_add_row(c, CHECK_FAIL, "forwarding",
                                "%s does not forward traffic for %s. " DIAGNOSE_CHECK_PROXY
                                ", IP forwarding, firewall and switch port",
                                m->speakers[i].node, format_names(m, &ips));
                if (ips_with_fitness(m, r, FITNESS_CUT_OFF).n > 0)
                        check_add_row(c, CHECK_FAIL, "API server",
                                "%s is cut off from the API server and hands its IPs over. Check the node's route and firewall to the control plane",
                                m->speakers[i].node);
        }
        return all_forward;
}

/* Adds a row for the failed checks that a NetworkPolicy can explain. Returns false if there are any. */
static bool check_unproven_failures(struct check_report *c)
{
        struct check_name_list ips = { "", 0 };
        struct model *m = c->model;
        char ip[IP_TEXT_MAX];

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = checker_report(m, i);

                for (size_t k = 0; r && k < r->n_unproven; k++)
                        add_name(m, &ips, ip_format(&r->unproven[k], ip));
        }
        if (ips.n > 0)
                check_add_row(c, CHECK_WARN, "forwarding",
                        "test connections to %s fail through the node that runs most of the Pods. A NetworkPolicy can cause that, so no IP moves. Admit the nodes' addresses in that policy. If clients cannot connect either, check that node's forwarding rules",
                        format_names(m, &ips));
        return ips.n == 0;
}

static bool has_usable_port(const struct model_address *address)
{
        for (const struct model_claim *c = address->claims; c; c = c->next)
                if (c->service->object->tcp_port != 0)
                        return true;
        return false;
}

static bool leaves_cluster(const struct model_service *s)
{
        for (const struct model_endpoints *e = s->endpointslices; e; e = e->next)
                if (endpointslice_leaves_cluster(e->eps))
                        return true;
        return false;
}

static bool gets_syns(const struct model_address *address)
{
        for (const struct model_claim *c = address->claims; c; c = c->next) {
                const bool is_tested = c->service->object->tcp_port != 0 && !leaves_cluster(c->service);

                if (is_tested)
                        return true;
        }
        return false;
}

static bool has_never_answered(const struct model *m, const struct ip *ip)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = checker_report(m, i);

                for (size_t k = 0; r && k < r->n_unchecked; k++)
                        if (ip_equal(&r->unchecked[k], ip))
                                return true;
        }
        return false;
}

static void note_unchecked_ips(struct check_report *c)
{
        struct check_name_list no_tcp = { "", 0 }, outside = { "", 0 }, unanswered = { "", 0 };
        struct model *m = c->model;
        char ip[IP_TEXT_MAX];

        for (const struct model_address *a = m->addresses; a; a = a->hh.next) {
                if (!has_usable_port(a))
                        add_name(m, &no_tcp, ip_format(&a->ip, ip));
                else if (!gets_syns(a))
                        add_name(m, &outside, ip_format(&a->ip, ip));
                else if (has_never_answered(m, &a->ip))
                        add_name(m, &unanswered, ip_format(&a->ip, ip));
        }
        if (unanswered.n > 0)
                check_add_row(c, CHECK_NOTE, "forwarding",
                        "not checked for %s: no SYN has ever been answered (direct server return, a NetworkPolicy or loadBalancerSourceRanges). Only the lowest usable TCP port is tested, so it must be open",
                        format_names(m, &unanswered));
        if (no_tcp.n > 0)
                check_add_row(c, CHECK_NOTE, "forwarding",
                        "not checked for %s: the check needs a TCP port that is not for SSH (22, or named ssh), in a Service that the annotation metallb.io/forwarding-check does not exempt",
                        format_names(m, &no_tcp));
        if (outside.n > 0)
                check_add_row(c, CHECK_NOTE, "forwarding",
                        "not checked for %s: a Service with an endpoint outside the cluster (without nodeName) gets no test connections",
                        format_names(m, &outside));
}

static bool is_comparable(const struct model_service *s)
{
        bool has_hints = false;

        for (const struct model_endpoints *e = s->endpointslices; e; e = e->next)
                has_hints |= e->eps->has_hints;
        return s->any_endpoint && !leaves_cluster(s) && comparable_service(s->object, has_hints);
}

static void note_if_nothing_is_comparable(struct check_report *c)
{
        if (!c->model->addresses)
                return;
        for (const struct model_address *a = c->model->addresses; a; a = a->hh.next)
                for (const struct model_claim *claim = a->claims; claim; claim = claim->next)
                        if (is_comparable(claim->service))
                                return;
        check_add_row(c, CHECK_NOTE, "forwarding",
                "no Service can show that a node does not forward. That needs a Service with a TCP port that is not for SSH, ready endpoints that are all on nodes, the traffic policy Cluster, and no session affinity, source ranges, topology hints or exemption by metallb.io/forwarding-check");
}

void check_fitness(struct check_report *c)
{
        struct check_name_list nodes[NODEREPORT_N_FORWARDING_MODES] = { { "", 0 }, { "", 0 }, { "", 0 } };
        bool all_forward = check_unfit_nodes(c);
        struct model *m = c->model;

        all_forward &= check_unproven_failures(c);
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = checker_report(m, i);

                if (r)
                        add_name(m, &nodes[r->forwarding], m->speakers[i].node);
        }
        if (nodes[NODEREPORT_FORWARDING_ACT].n + nodes[NODEREPORT_FORWARDING_WARN].n > 0) {
                if (all_forward)
                        check_add_row(
                                c, CHECK_OK, "forwarding", "no speaker reports a failed forwarding check");
                note_unchecked_ips(c);
                note_if_nothing_is_comparable(c);
        }
        if (nodes[NODEREPORT_FORWARDING_WARN].n > 0)
                check_add_row(c, CHECK_NOTE, "forwarding",
                        "a failed check moves no IP on %s (--forwarding-check=warn)",
                        format_names(m, &nodes[NODEREPORT_FORWARDING_WARN]));
        if (nodes[NODEREPORT_FORWARDING_OFF].n > 0)
                check_add_row(c, CHECK_NOTE, "forwarding",
                        "not checked by %s (--forwarding-check=off): a node that stops forwarding keeps its IPs",
                        format_names(m, &nodes[NODEREPORT_FORWARDING_OFF]));
}
