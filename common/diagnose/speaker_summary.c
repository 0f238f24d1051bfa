/* SPDX-License-Identifier: Apache-2.0 */
/* Builds and searches struct announced_speakers of condition.h, a summary of the speakers' node reports. The
 * summary copies what it needs from the cluster model (model.h), so it stays valid after the model and its
 * objects are freed. Pure: no I/O, clock or logging. */
#include <stdlib.h>
#include <string.h>

#include "common/base/fnv.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/layer2/layer2.h"

#define STATE_PREFIX "speaker-"

const char *announced_state_node_name(const struct object *o)
{
        size_t len = strlen(STATE_PREFIX);

        return strncmp(o->name, STATE_PREFIX, len) == 0 && o->name[len] ? o->name + len : nullptr;
}

bool announced_is_speaker(const struct object *pod)
{
        return pods_is_speaker(pod_of(pod));
}

static int by_name(const void *x, const void *y)
{
        return strcmp(((const struct announced_node *)x)->name, ((const struct announced_node *)y)->name);
}

static int by_address(const void *x, const void *y)
{
        const struct announced_selftest_failure *a = x, *b = y;
        int c = ip_cmp(&a->ip, &b->ip);

        if (c == 0)
                c = (int)b->kind - (int)a->kind;
        return c != 0 ? c : strcmp(a->message, b->message);
}

static void copy_ifaces(struct announced_speakers *to, struct announced_node *n, const struct nodereport *r)
{
        size_t capacity = 1;

        for (size_t i = 0; i < r->n_links; i++)
                capacity += r->links[i].n_subnets;
        n->ifaces.v = arena_calloc(to->arena, r->n_links + 1, sizeof(*n->ifaces.v));
        n->subnets = arena_calloc(to->arena, capacity, sizeof(*n->subnets));
        for (; n->ifaces.n < r->n_links; n->ifaces.n++) {
                const struct nodereport_link *l = &r->links[n->ifaces.n];

                n->ifaces.v[n->ifaces.n] = bounded_dup(to->arena, l->name);
                to->ifaces_hash = fnv_text(to->ifaces_hash, l->name);
                for (size_t i = 0; i < l->n_subnets; i++) {
                        n->subnets[n->n_subnets++] = l->subnets[i];
                        to->ifaces_hash =
                                fnv_bytes(to->ifaces_hash, l->subnets[i].ip.b, sizeof(l->subnets[i].ip.b));
                        to->ifaces_hash = fnv_byte(to->ifaces_hash, l->subnets[i].len);
                }
        }
}

static void copy_sessions(
        struct announced_speakers *to, struct announced_node *n, const struct nodereport_bgp *bgp)
{
        if (!bgp)
                return;
        n->bgp.sessions = arena_calloc(to->arena, bgp->n_sessions, sizeof(*n->bgp.sessions));
        for (size_t i = 0; i < bgp->n_sessions; i++) {
                const struct nodereport_session *s = &bgp->sessions[i];

                if (s->state != NODEREPORT_SESSION_ESTABLISHED)
                        continue;
                n->bgp.sessions[n->bgp.n_sessions++] =
                        (struct nodereport_session){ .peer = bounded_dup(to->arena, s->peer),
                                .state = s->state,
                                .has_ipv4 = s->has_ipv4,
                                .has_ipv6 = s->has_ipv6 };
                to->restart_time_s = MAX(to->restart_time_s, s->restart_time_s);
                to->bgp_hash = fnv_text(fnv_text(to->bgp_hash, n->name), s->peer);
                to->bgp_hash = fnv_byte(fnv_byte(to->bgp_hash, s->has_ipv4), s->has_ipv6);
        }
}

static uint64_t *copy_reachable(struct arena *a, const uint64_t *reachable, size_t n_nodes)
{
        size_t size = ELECT_BITMAP_WORDS(n_nodes) * sizeof(*reachable);

        return reachable ? memcpy(arena_calloc(a, 1, size), reachable, size) : nullptr;
}

static void collect_nodes(struct announced_speakers *to, const struct model *m)
{
        if (m->tables->n_nodes == 0 || (m->n_speaker_pods == 0 && !to->any_reported))
                return;
        to->nodes = arena_calloc(to->arena, m->tables->n_nodes, sizeof(*to->nodes));
        to->reachable = arena_calloc(to->arena, m->tables->n_nodes, sizeof(*to->reachable));
        for (; to->n_nodes < m->tables->n_nodes && !bounded_is_full(to->arena); to->n_nodes++) {
                const struct model_speaker *s = &m->speakers[to->n_nodes];
                struct announced_node *n = &to->nodes[to->n_nodes];
                bool has_speaker = s->pod || s->state || !snapshot_knows(m->snap, SNAP_POD);

                *n = (struct announced_node){ .name = bounded_dup(to->arena, s->node),
                        .alive = s->alive,
                        .is_restarting = s->is_restarting };
                n->ifaces_incomplete = s->report ? !nodereport_has_all_links(s->report) : has_speaker;
                to->ifaces_hash = fnv_byte(fnv_text(to->ifaces_hash, s->node), n->ifaces_incomplete);
                if (s->report)
                        copy_ifaces(to, n, s->report);
                copy_sessions(to, n, model_bgp_report(m, s));
                to->reachable[to->n_nodes] =
                        copy_reachable(to->arena, m->reachable[to->n_nodes], m->tables->n_nodes);
        }
}

static void add_failure(struct announced_speakers *to, struct model *m, const struct model_speaker *s,
        const struct nodereport_address *x)
{
        const bool is_about_reporter = x->reason == NODEREPORT_KERNEL || x->reason == NODEREPORT_CONFLICT;

        if (diagnose_is_unreliable(m, s, x))
                return;
        to->failures[to->n_failures++] = (struct announced_selftest_failure){ x->ip, x->reason,
                bounded_dup(to->arena, is_about_reporter ? s->node : x->node),
                bounded_dup(to->arena, diagnose_describe_selftest(m, s, x)) };
}

static void add_failures_of(struct announced_speakers *to, struct model *m, const struct model_speaker *s)
{
        const struct nodereport *r = s->alive ? s->report : nullptr;

        if (!r)
                return;
        for (size_t k = 0; k < r->n_anomalies; k++)
                add_failure(to, m, s, &r->anomalies[k]);
        /* A node may announce one IP of a Service, and be blocked from announcing the other. */
        for (size_t k = 0; k < r->n_blocked; k++)
                if (diagnose_is_ip_conflict(m, &r->blocked[k]))
                        add_failure(to, m, s, &r->blocked[k]);
}

static void collect_selftest_failures(struct announced_speakers *to, struct model *m)
{
        size_t capacity = 0;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                capacity += r ? r->n_anomalies + r->n_blocked : 0;
        }
        to->failures = arena_calloc(to->arena, capacity + 1, sizeof(*to->failures));
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                add_failures_of(to, m, &m->speakers[i]);
        if (to->n_failures > 1)
                qsort(to->failures, to->n_failures, sizeof(*to->failures), by_address);
}

/* Collects nothing while a speaker of MetalLB runs or a speaker is isolated. Such a speaker may announce an IP
 * without the others knowing, and they may take its node for another host. */
static void collect_conflicts(struct announced_speakers *to, const struct model *m)
{
        const struct model_speaker *end = m->speakers + m->tables->n_nodes;
        size_t capacity = 1;

        for (const struct model_speaker *s = m->speakers; s < end; s++) {
                if (s->alive && (!s->report || s->is_legacy || s->is_isolated))
                        return;
                capacity += s->alive ? s->report->n_blocked : 0;
        }
        to->conflicts = arena_calloc(to->arena, capacity, sizeof(*to->conflicts));
        for (const struct model_speaker *s = m->speakers; s < end; s++)
                for (size_t k = 0; s->alive && k < s->report->n_blocked; k++) {
                        const struct nodereport_address *x = &s->report->blocked[k];

                        if (!x->is_first_use || !diagnose_is_ip_conflict(m, x))
                                continue;
                        to->conflicts[to->n_conflicts] =
                                (struct conflict_report){ .ip = x->ip, .since_s = x->since_s };
                        mac_format(x->mac, to->conflicts[to->n_conflicts++].mac);
                }
}

int announced_collect_speakers_from_model(struct announced_speakers *ret, struct model *m)
{
        struct announced_speakers s = { .any_reported = !snapshot_knows(m->snap, SNAP_CONFSTATE),
                .no_pods = snapshot_knows(m->snap, SNAP_POD) && m->n_speaker_pods == 0,
                .arena = arena_new(1024),
                .ifaces_hash = FNV_BASIS };
        const bool has_address_problem = diagnose_find_unbound(m) || diagnose_duplicate_node_ip(m);

        SNAPSHOT_FOREACH (o, m->snap, SNAP_CONFSTATE)
                s.any_reported |= announced_state_node_name(o) != nullptr;
        /* These two come first, because their arrays are limited only by the size of the model. */
        collect_conflicts(&s, m);
        collect_selftest_failures(&s, m);
        collect_nodes(&s, m);
        if (has_address_problem)
                s.gossip_advice = bounded_dup(s.arena, diagnose_gossip_advice(m, ""));
        if (bounded_is_full(s.arena) || bounded_is_full(m->arena)) {
                announced_speakers_fini(&s);
                return ERR_TOO_BIG;
        }
        *ret = s;
        return 0;
}

void announced_speakers_fini(struct announced_speakers *s)
{
        (void)arena_free(s->arena);
        *s = (struct announced_speakers){};
}

const struct announced_node *announced_find_node(const struct announced_speakers *s, const char *name)
{
        const struct announced_node key = { .name = name };

        return s->nodes ? bsearch(&key, s->nodes, s->n_nodes, sizeof(key), by_name) : nullptr;
}

bool announced_speaker_is_alive(const struct announced_speakers *s, const char *node)
{
        const struct announced_node *n = announced_find_node(s, node);

        return !s->nodes || (n && (n->alive || n->is_restarting));
}
