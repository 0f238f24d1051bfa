/* SPDX-License-Identifier: Apache-2.0 */
/* Implements service.h. The describe_*() functions build the text of one cause, and the diagnose_*()
 * functions choose the findings (the messages of a diagnosis, each with a severity). */
#include "common/diagnose/service.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/mac.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/foreign_lb.h"
#include "common/diagnose/link_rank.h"
#include "common/diagnose/namespace.h"
#include "common/diagnose/spare_pool.h"

#define DIAGNOSE_NAMES_MAX 6 /* Maximum number of entries shown in one list. */

#define POD_SECURITY_LABEL "pod-security.kubernetes.io/enforce"
/* Both formats take the install namespace. */
#define ALLOW_PRIVILEGED    "`kubectl label --overwrite namespace %s " POD_SECURITY_LABEL "=privileged`"
#define DIAGNOSE_CHECK_PODS "See `kubectl get pods -n %s -o wide`"

struct diagnose_context {
        struct diagnose_result *result;
        struct model *model;
        const struct service *service;
        const char *reason; /* Condition reason given to the findings that are added next. */
        const struct model_claim *claim; /* The Service's IP that the findings added next are about. */
        const char *fix; /* Advice that is appended to the next finding; may be NULL. */
        bool is_final; /* The diagnosis is complete; further findings are dropped. */
};

static void diagnose_add_finding(struct diagnose_context *ctx, enum diagnose_level level, const char *text)
{
        struct diagnose_result *result = ctx->result;
        size_t at = result->n_findings;
        const char *fix = TAKE(ctx->fix);

        if (at == DIAGNOSE_FINDINGS_MAX || !text || ctx->is_final)
                return;
        if (fix)
                text = arena_printf(ctx->model->arena, "%s. %s", text, fix);
        for (; at > 0 && result->findings[at - 1].level < level; at--)
                result->findings[at] = result->findings[at - 1];
        result->findings[at] = (struct diagnose_finding){ level, ctx->reason, text, ctx->claim };
        result->n_findings++;
        result->level = MAX(result->level, level);
}

const char *diagnose_format_mac(struct arena *a, const uint8_t mac[static 6])
{
        char text[MAC_TEXT_MAX];
        const char *t = arena_dup(a, mac_format(mac, text));

        return t ? t : "";
}

const char *diagnose_format_ranges(struct model *m, const struct pool *p)
{
        size_t len = 1; /* Compute the length first, because a pool may have thousands of ranges. */
        char *text, *end;

        for (size_t i = 0; i < p->addresses.n; i++)
                len += strlen(p->addresses.v[i]) + 1;
        text = end = arena_calloc(m->arena, len, 1);
        for (size_t i = 0; text && i < p->addresses.n; i++)
                end = stpcpy(stpcpy(end, i ? "," : ""), p->addresses.v[i]);
        return text ? text : "";
}

const char *diagnose_describe_misplaced(struct model *m, enum snapshot_kind kind)
{
        const struct object *o = namespace_only_misplaced(m->snap, kind);

        return o ? arena_printf(m->arena, "; %s %s is in namespace %s, where it is ignored (create it in %s)",
                           snapshot_types[kind].api->kind, o->name, o->ns, m->snap->ns)
                 : "";
}

/* ---- Lists of nodes ---- */

struct diagnose_name_list {
        struct model *model;
        const char *text;
        size_t n;
};

static void diagnose_add_name(struct diagnose_name_list *l, const char *name)
{
        if (l->n < DIAGNOSE_NAMES_MAX)
                l->text =
                        arena_printf(l->model->arena, "%s%s%s", l->n ? l->text : "", l->n ? ", " : "", name);
        l->n++;
}

static const char *diagnose_names_text(const struct diagnose_name_list *l)
{
        if (l->n <= DIAGNOSE_NAMES_MAX)
                return l->n ? l->text : "";
        return arena_printf(l->model->arena, "%s and %zu more", l->text, l->n - DIAGNOSE_NAMES_MAX);
}

static struct diagnose_name_list nodes_with_status(
        struct model *m, const struct elect_node_result *node_results, enum elect_node_status status)
{
        struct diagnose_name_list l = { .model = m };

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (node_results[i].status == status)
                        diagnose_add_name(&l, m->tables->nodes[i].name);
        return l;
}

/* Returns a clause that explains why the nodes in @l are not candidates. */
static const char *describe_ineligible(
        struct model *m, enum elect_node_status status, const struct diagnose_name_list *l)
{
        const char *names = diagnose_names_text(l);
        bool one = l->n == 1;

        switch (status) {
        case ELECT_NO_SPEAKER: return arena_printf(m->arena, "no running speaker on %s", names);
        case ELECT_NETWORK_UNAVAILABLE:
                return arena_printf(
                        m->arena, "%s %s the condition NetworkUnavailable", names, one ? "has" : "have");
        case ELECT_EXCLUDED:
                return arena_printf(
                        m->arena, "%s %s the label " NODE_EXCLUDE_LABEL, names, one ? "has" : "have");
        case ELECT_NOT_COVERED:
                return arena_printf(m->arena, "no L2Advertisement of the pool selects %s", names);
        case ELECT_NO_LOCAL_ENDPOINT:
                return arena_printf(
                        m->arena, "externalTrafficPolicy is Local and no ready endpoint is on %s", names);
        default: return arena_printf(m->arena, "%s: %s", names, elect_node_status_message(status));
        }
}

/* Returns the advice that makes nodes with this status eligible, or NULL. */
static const char *fix_ineligible(struct model *m, enum elect_node_status status)
{
        switch (status) {
        case ELECT_NO_SPEAKER: return arena_printf(m->arena, DIAGNOSE_CHECK_PODS, m->snap->ns);
        case ELECT_NETWORK_UNAVAILABLE: return "Check the network plugin (CNI) on those nodes";
        case ELECT_EXCLUDED: return "Remove the label, or set the chart value speaker.ignoreExcludeLB=true";
        case ELECT_NOT_COVERED: return "Correct the nodeSelectors of the L2Advertisement";
        case ELECT_NO_LOCAL_ENDPOINT:
                return "Run a Pod on an eligible node, or set externalTrafficPolicy to Cluster";
        default: return NULL;
        }
}

const char *diagnose_pod_security(struct model *m)
{
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", m->snap->ns);
        const char *level = ns ? kv_get(&ns->labels, POD_SECURITY_LABEL) : NULL;

        if (!level || strcmp(level, "privileged") == 0)
                return NULL;
        return arena_printf(m->arena,
                "namespace %s has the label " POD_SECURITY_LABEL
                "=%s, which rejects speaker Pods. Run " ALLOW_PRIVILEGED,
                m->snap->ns, level, m->snap->ns);
}

const char *diagnose_no_speaker(struct model *m)
{
        const char *ns = m->snap->ns, *pod_security = diagnose_pod_security(m);

        if (m->n_speaker_pods > 0)
                return arena_printf(m->arena,
                        "no speaker is ready (%zu Pod%s in namespace %s). " DIAGNOSE_CHECK_PODS,
                        m->n_speaker_pods, m->n_speaker_pods == 1 ? "" : "s", ns, ns);
        if (pod_security)
                return arena_printf(m->arena, "no speaker is running: %s", pod_security);
        if (!snapshot_knows(m->snap, SNAP_POD))
                return arena_printf(m->arena, "no running speaker was found. " DIAGNOSE_CHECK_PODS, ns);
        /* A cluster-wide Pod Security default, as in Talos, leaves no label on the namespace. */
        return arena_printf(m->arena,
                "no speaker is running: namespace %s has no speaker Pod. See `kubectl describe daemonset -n %s`. "
                "If Pod Security rejects the Pods, run " ALLOW_PRIVILEGED,
                ns, ns, ns);
}

static const char *l2_describe_no_candidate(
        struct diagnose_context *ctx, const struct elect_node_result *node_results)
{
        struct model *m = ctx->model;
        const char *text = "";

        if (m->tables->n_nodes == 0)
                return snapshot_knows(m->snap, SNAP_NODE) ? "the cluster has no node" : "no node is known";
        if (m->speakers_known && m->n_alive_speakers == 0)
                return diagnose_no_speaker(m);
        for (enum elect_node_status status = ELECT_NO_SPEAKER; status < ELECT_IP_NOT_ANNOUNCED; status++) {
                struct diagnose_name_list l = nodes_with_status(m, node_results, status);

                if (l.n == 0)
                        continue;
                text = arena_printf(
                        m->arena, "%s%s%s", text, text[0] ? "; " : "", describe_ineligible(m, status, &l));
                /* The nodes with the last status have passed the most checks, so one change makes them eligible. */
                ctx->fix = fix_ineligible(m, status);
        }
        return arena_printf(m->arena, "no eligible node: %s", text);
}

/* Names the speakers that run but are cut off from the memberlist cluster, or returns NULL. */
static const char *l2_describe_blocked_port(struct model *m)
{
        struct diagnose_name_list l = { .model = m };

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (m->speakers[i].is_isolated)
                        diagnose_add_name(&l, m->speakers[i].node);
        if (l.n == 0)
                return NULL;
        return arena_printf(m->arena,
                "the other speakers cannot reach the speaker on %s. If the node is up, open TCP and UDP port 7946 between the nodes",
                diagnose_names_text(&l));
}

/* ---- Link problems and replies from other hosts ---- */

/* Returns a clause saying that the candidates have none of the allowed interfaces. */
static const char *describe_no_interface(struct model *m, const struct diagnose_address_result *a)
{
        const char *allowed = link_rank_allowed_ifaces(m, &a->l2.election), *lack = "no interface ";
        struct diagnose_name_list l = { .model = m };

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (a->l2.election.node_results[i].status <= ELECT_ELIGIBLE)
                        diagnose_add_name(&l, m->tables->nodes[i].name);
        if (allowed[0] == '\0')
                lack = "no interface to announce on";
        else if (strchr(allowed, ','))
                lack = "none of the interfaces ";
        return arena_printf(
                m->arena, "%s %s %s%s", diagnose_names_text(&l), l.n == 1 ? "has" : "have", lack, allowed);
}

static bool has_legacy_candidate(const struct model *m, const struct model_election *e)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                if (m->speakers[i].is_legacy && e->node_results[i].status <= ELECT_ELIGIBLE)
                        return true;
        return false;
}

/* Describes the link problem that prevents @node from announcing the IP, or returns NULL. */
static const char *l2_describe_link_problem(
        struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct model_election *e = &a->l2.election;
        const char *down = link_rank_down_ifaces(m, e, &a->claim->ip, node),
                   *name = m->tables->nodes[node].name;
        bool another_may_announce;

        if (down[0] != '\0')
                return arena_printf(m->arena, "interface %s of node %s is down", down, name);
        if (link_rank_classify(m, e, &a->claim->ip, node) != LINK_RANK_NO_IFACE)
                return NULL;
        /* Name all candidates only if none can announce. Legacy speakers report no interfaces. */
        another_may_announce = e->first != SIZE_MAX || has_legacy_candidate(m, e);
        if (another_may_announce)
                return arena_printf(m->arena, "node %s has none of the L2Advertisement's interfaces", name);
        return arena_printf(m->arena, "%s%s",
                a->l2.announcer[0] ? "" : "no eligible node: ", describe_no_interface(m, a));
}

/* Describes the fault that makes @node unfit for the IP, or returns NULL. Being off the IP's subnet is not a
 * fault, because a pool may be routed. */
static const char *l2_describe_fault(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const char *link = l2_describe_link_problem(m, a, node);
        enum fitness f = link_rank_fitness(m, &a->l2.election, &a->claim->ip, node);

        if (link || f <= FITNESS_OFF_SUBNET)
                return link;
        return arena_printf(m->arena, "node %s %s", m->tables->nodes[node].name, fitness_message(f));
}

/* Returns the advice for a fault from l2_describe_fault(). */
static const char *l2_fix_fault(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        enum link_rank_state state = link_rank_classify(m, &a->l2.election, &a->claim->ip, node);

        if (state == LINK_RANK_NO_IFACE)
                return "Correct spec.interfaces of the L2Advertisement";
        if (state == LINK_RANK_DOWN)
                return "Check the node's network link";
        switch (link_rank_fitness(m, &a->l2.election, &a->claim->ip, node)) {
        case FITNESS_NOT_FORWARDING: return "Check kube-proxy and IP forwarding on that node";
        case FITNESS_CUT_OFF: return "Check the node's route and firewall to the control plane";
        default: return NULL;
        }
}

/* Returns the speaker whose node has the MAC address, or NULL if it belongs to another host. */
static const struct model_speaker *find_mac(const struct model *m, const uint8_t mac[static 6])
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                for (size_t k = 0; r && k < r->n_links; k++)
                        if (memcmp(r->links[k].mac, mac, 6) == 0)
                                return &m->speakers[i];
        }
        return NULL;
}

bool diagnose_is_ip_conflict(const struct model *m, const struct nodereport_address *x)
{
        return (x->reason == NODEREPORT_CONFLICT || x->reason == NODEREPORT_WRONG_REPLY ||
                       x->reason == NODEREPORT_EXTRA_REPLY) &&
                !find_mac(m, x->mac);
}

bool diagnose_is_unreliable(
        const struct model *m, const struct model_speaker *s, const struct nodereport_address *x)
{
        return s->is_isolated && x->reason != NODEREPORT_KERNEL && !diagnose_is_ip_conflict(m, x);
}

const char *diagnose_describe_selftest(
        struct model *m, const struct model_speaker *s, const struct nodereport_address *failure)
{
        const struct model_speaker *other = find_mac(m, failure->mac);
        const char *mac = diagnose_format_mac(m->arena, failure->mac), *observer;

        if (failure->reason == NODEREPORT_NO_REPLY)
                return arena_printf(m->arena,
                        "ARP/NDP probes from %s get no reply. Check that the nodes share a layer 2 network that does not filter ARP or NDP",
                        s->node);
        if (failure->reason == NODEREPORT_KERNEL)
                return arena_printf(m->arena,
                        "the kernel of %s also replies to ARP for it, because the IP is on %s. Set strictARP: true in the kube-proxy configuration",
                        s->node, failure->iface);
        observer = arena_printf(
                m->arena, "detected by %s%s%s", s->node, failure->iface[0] ? " on " : "", failure->iface);
        if (!other)
                return arena_printf(m->arena,
                        "another host (MAC %s) uses the IP (IP address conflict, %s). "
                        "Change that host's IP, and exclude the pool from DHCP or list the IP in the pool annotation metallb.io/" POOL_RESERVED_ANNOTATION,
                        mac, observer);
        return arena_printf(m->arena, "node %s (MAC %s) replies for it%s (%s). %s", other->node, mac,
                failure->reason == NODEREPORT_EXTRA_REPLY ? " too" : " instead", observer,
                other->is_isolated || s->is_isolated
                        ? DIAGNOSE_OPEN_PORT
                        : "Check that node for strictARP, proxy ARP and a blocked port 7946");
}

/* Describes the foreign host that blocks a node from announcing @ip, or returns NULL. If @announcer is not
 * "", only the report of that node is considered. */
static const char *describe_conflict(struct model *m, const struct ip *ip, const char *announcer)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];

                if (announcer[0] != '\0' && strcmp(announcer, s->node) != 0)
                        continue;
                for (size_t k = 0; s->alive && s->report && k < s->report->n_blocked; k++) {
                        const struct nodereport_address *x = &s->report->blocked[k];

                        if (ip_equal(&x->ip, ip) && x->reason == NODEREPORT_CONFLICT)
                                return diagnose_describe_selftest(m, s, x);
                }
        }
        return NULL;
}

/* Returns true if a self-test failure (a missing or wrong reply for an IP that a speaker reported) no longer
 * applies now that @node announces the IP: the IP has moved, or the node whose kernel replied has become the
 * announcer. */
static bool failure_is_stale(
        const struct model_speaker *s, const struct nodereport_address *x, const char *node)
{
        if (x->reason == NODEREPORT_KERNEL)
                return strcmp(s->node, node) == 0;
        return x->node[0] != '\0' && strcmp(x->node, node) != 0;
}

/* Describes the most significant self-test failure for @ip, which @node announces. A reply from a node's
 * kernel ranks first, then an extra reply, a wrong reply and a missing reply. Returns NULL if there is no
 * failure. */
static const char *describe_worst_selftest_failure(struct model *m, const struct ip *ip, const char *node)
{
        const struct nodereport_address *worst = NULL;
        const struct model_speaker *by = NULL;

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];

                for (size_t k = 0; s->alive && s->report && k < s->report->n_anomalies; k++) {
                        const struct nodereport_address *x = &s->report->anomalies[k];

                        if (!ip_equal(&x->ip, ip) || failure_is_stale(s, x, node) ||
                                diagnose_is_unreliable(m, s, x) || (worst && x->reason <= worst->reason))
                                continue;
                        worst = x;
                        by = s;
                }
        }
        return worst ? diagnose_describe_selftest(m, by, worst) : NULL;
}

const char *diagnose_isolation(struct model *m, const struct model_speaker *s, const char *subject)
{
        const struct nodereport *r = s->report;
        size_t others = m->n_alive_speakers - 1, n_reachable = 0;

        assert(s->alive); /* n_alive_speakers counts @s, so the subtraction above cannot wrap. */
        if (!r || !r->has_memberlist)
                return NULL;
        n_reachable = r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT];
        n_reachable -= n_reachable > 0; /* Do not count the speaker itself. */
        return 2 * n_reachable < others
                ? arena_printf(m->arena, "%s can reach %zu of %zu other speakers. " DIAGNOSE_OPEN_PORT,
                          subject, n_reachable, others)
                : NULL;
}

/* ---- Diagnosing one IP ---- */

static const char *describe_no_endpoints(struct diagnose_context *ctx)
{
        size_t not_usable = 0;

        for (const struct model_endpoints *e = ctx->result->service->endpointslices; e; e = e->next)
                for (size_t i = 0; i < e->eps->n_nodes; i++)
                        not_usable += e->eps->nodes[i].not_usable;
        if (not_usable > 0) {
                ctx->fix = "Check the readiness probes of its Pods";
                return arena_printf(
                        ctx->model->arena, "the Service has no ready endpoint (%zu not ready)", not_usable);
        }
        if (ctx->service->selector.n == 0) {
                ctx->fix = "Add a selector, or create an EndpointSlice";
                return "the Service has no endpoints: it has no selector and no EndpointSlice";
        }
        ctx->fix = "Start the Pods, or correct spec.selector";
        return "the Service has no endpoints: no running Pod matches its selector";
}

/* Returns a clause that names an invalid or partly invalid L2Advertisement that may apply to @pool, or "" if
 * there is none. */
static const char *l2_describe_invalid_l2adv(struct model *m, const struct cluster_pool *pool)
{
        SNAPSHOT_FOREACH(o, m->snap, SNAP_L2ADV)
        {
                const struct l2adv *l = l2adv_of(o);

                if ((l->error || l->has_invalid_selector) &&
                        (l->pool_selectors.n > 0 || l2adv_selects_pool(l, *pool->object)))
                        return arena_printf(m->arena, "; L2Advertisement %s is invalid: %s", o->name,
                                l2adv_config_error(l));
        }
        return "";
}

static const char *l2_describe_no_l2adv(struct diagnose_context *ctx, const struct cluster_pool *pool)
{
        struct diagnose_name_list other = { .model = ctx->model };
        const struct snapshot_list *lists = ctx->model->snap->lists;
        const struct spare_pool_config config = { lists[SNAP_POOL].v, lists[SNAP_POOL].n, lists[SNAP_L2ADV].v,
                lists[SNAP_L2ADV].n };
        const char *name = (*pool->object)->name;

        if (completeness_files_lack(ctx->model->snap, SNAP_L2ADV))
                return "the files contain no L2Advertisement";
        for (size_t i = 0; i < pool->n_l2advs; i++)
                diagnose_add_name(&other, (*pool->l2advs[i]->object)->name);
        if (other.n > 0)
                ctx->fix = "Label the Service to match, or change the serviceSelectors";
        else if (!namespace_only_misplaced(ctx->model->snap, SNAP_L2ADV))
                ctx->fix = arena_printf(ctx->model->arena, DIAGNOSE_CREATE_L2ADV_FORMAT, ctx->model->snap->ns,
                        spare_pool_advice(ctx->service, pool_of(*pool->object), &config));
        if (other.n > 0)
                return arena_printf(ctx->model->arena,
                        "no L2Advertisement for pool \"%s\" selects this Service: serviceSelectors of %s do not match%s",
                        name, diagnose_names_text(&other), l2_describe_invalid_l2adv(ctx->model, pool));
        return arena_printf(ctx->model->arena, "no L2Advertisement covers pool \"%s\"%s%s", name,
                diagnose_describe_misplaced(ctx->model, SNAP_L2ADV),
                l2_describe_invalid_l2adv(ctx->model, pool));
}

static const char *describe_no_pool(struct diagnose_context *ctx, const struct ip *ip)
{
        struct model *m = ctx->model;

        if (cluster_is_node_ip(m->cluster, ip))
                return "the IP belongs to a node. Request another IP";
        if (completeness_files_lack(m->snap, SNAP_POOL))
                return "the files contain no IPAddressPool";
        if (!namespace_only_misplaced(m->snap, SNAP_POOL))
                ctx->fix = "Add the IP to a pool, or request an IP from an existing pool";
        return arena_printf(
                m->arena, "no IPAddressPool contains it%s", diagnose_describe_misplaced(m, SNAP_POOL));
}

static void diagnose_add_not_announced(
        struct diagnose_context *ctx, const struct diagnose_address_result *a, const char *cause)
{
        diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                arena_printf(ctx->model->arena, "%s is not announced: %s", a->text, cause));
}

bool diagnose_is_joining(const struct nodereport *r)
{
        return r->has_memberlist && !r->joined &&
                r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT] <= 1;
}

/* Uses the elected speaker's report to explain why it does not announce @ip yet. */
static const char *describe_delay(struct model *m, const struct nodereport *r, const struct ip *ip)
{
        const char *blocked_port = l2_describe_blocked_port(m);

        for (size_t i = 0; r && i < r->n_blocked; i++)
                if (ip_equal(&r->blocked[i].ip, ip) && r->blocked[i].reason == NODEREPORT_BLOCKED_BY_PEER)
                        return arena_printf(m->arena, "another node (%s) still announces it%s%s",
                                r->blocked[i].node[0] ? r->blocked[i].node
                                                      : diagnose_format_mac(m->arena, r->blocked[i].mac),
                                blocked_port ? ": " : "", blocked_port ? blocked_port : "");
        if (r && r->has_memberlist && r->leaving)
                return "its speaker is shutting down";
        if (r && diagnose_is_joining(r))
                return "its speaker is still joining the memberlist cluster";
        if (r && r->failback_until_s > m->snap->now_s)
                return "its speaker is waiting for the failback delay to end";
        return "no speaker has reported announcing it yet";
}

/* Returns another node that announces the IP on the same network segment because it cannot reach the
 * announcer (split brain), or NULL. */
static const char *find_conflicting_peer(
        const struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct model_speaker *by = model_find_speaker(ctx->model, a->l2.announcer);
        const struct str_list *nodes = &ctx->result->service->announcers.by[ANNOUNCEMENT_LAYER2];

        for (size_t i = 0; i < nodes->n && by; i++) {
                const struct model_speaker *x = model_find_speaker(ctx->model, nodes->v[i]);

                if (x && x->alive && x != by &&
                        model_is_partitioned(ctx->model->reachable, ctx->model->tables->n_nodes,
                                (size_t)(x - ctx->model->speakers), (size_t)(by - ctx->model->speakers)) &&
                        link_rank_same_segment(x, by, &a->claim->ip))
                        return x->node;
        }
        return NULL;
}

/* Returns true for a ready speaker without a ConfigurationState. MetalLB speakers before 0.14.6 do not report
 * what they announce. */
static bool lacks_status_reporting(const struct model *m, const struct model_speaker *s)
{
        return s->pod && s->pod->ready && !s->state && snapshot_knows(m->snap, SNAP_CONFSTATE);
}

static bool starts_with_address(const char *message, const char *address)
{
        size_t n = strlen(address);

        return message && strncmp(message, address, n) == 0 && message[n] == ' ';
}

/* Describes an IP whose announcer has no fault, and says why the announcer is not the elected node. */
static const char *describe_announced(struct model *m, const struct diagnose_address_result *a)
{
        const struct model_election *e = &a->l2.election;
        const char *text = arena_printf(m->arena, "%s is announced by %s", a->text, a->l2.announcer);

        if (e->first != SIZE_MAX && e->first != e->owner && !m->speakers[e->first].is_restarting)
                return arena_printf(
                        m->arena, "%s, although %s ranks first", text, m->speakers[e->first].node);
        if (!link_rank_is_held(m, e, e->result.chosen))
                return text;
        if (m->speakers[e->result.chosen].report->no_failback)
                return arena_printf(
                        m->arena, "%s; %s does not fail back (--failback-delay=never)", text, a->l2.elected);
        return arena_printf(m->arena, "%s until the failback delay of %s ends", text, a->l2.elected);
}

static bool l2_owner_is_restarting(const struct model *m, const struct model_election *e)
{
        return e->owner != SIZE_MAX && m->speakers[e->owner].is_restarting;
}

/* Reports a wrong or missing reply for the IP on the network, and returns true if there is one. */
static bool l2_check_replies(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const char *announcer = a->l2.announcer, *reported = ctx->result->service->network_problem;
        const bool is_announced = announcer[0] != '\0';
        const char *peer = find_conflicting_peer(ctx, a);
        const char *conflict = describe_conflict(m, &a->claim->ip, announcer);
        const char *failure =
                describe_worst_selftest_failure(m, &a->claim->ip, is_announced ? announcer : a->l2.elected);

        if (peer)
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        arena_printf(m->arena, DIAGNOSE_SPLIT_BRAIN_FORMAT, a->text, announcer, peer));
        else if (conflict)
                diagnose_add_not_announced(ctx, a, conflict);
        else if (failure && is_announced)
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        arena_printf(m->arena, "%s is announced by %s, but %s", a->text, announcer, failure));
        else if (failure)
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        arena_printf(m->arena, "%s: %s is elected, but %s", a->text, a->l2.elected, failure));
        else if (starts_with_address(reported, a->text))
                diagnose_add_finding(ctx, DIAGNOSE_ERROR, reported);
        else
                return false;
        return true;
}

/* Returns true if the lack of a report means that no node announces the Service. */
static bool announcers_are_known(const struct diagnose_context *ctx)
{
        return snapshot_knows(ctx->model->snap, SNAP_L2STATUS) || ctx->result->service->reported_unannounced;
}

/* Diagnoses an IP that a node reports announcing. */
static void diagnose_announced(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_election *e = &a->l2.election;
        /* A fault of the owner affects clients, so it takes precedence over one of the elected node. */
        const bool owner_has_fault = e->owner != SIZE_MAX && l2_describe_fault(m, a, e->owner);
        const size_t node = owner_has_fault ? e->owner : e->result.chosen;
        const char *fault = l2_describe_fault(m, a, node);

        if (!fault) {
                diagnose_add_finding(ctx, DIAGNOSE_OK, describe_announced(m, a));
                return;
        }
        ctx->fix = l2_fix_fault(m, a, node);
        diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                arena_printf(m->arena, "%s is announced by %s, but %s", a->text, a->l2.announcer, fault));
}

/* Diagnoses an IP that moves to the first node of the failover order, because the elected node has @fault. */
static void diagnose_failover(
        struct diagnose_context *ctx, const struct diagnose_address_result *a, const char *fault)
{
        struct model *m = ctx->model;
        const struct model_speaker *successor = &m->speakers[a->l2.election.first];
        const char *text =
                arena_printf(m->arena, "%s: %s, so it fails over to %s", a->text, fault, successor->node);

        if (announcers_are_known(ctx))
                text = arena_printf(
                        m->arena, "%s, but %s", text, describe_delay(m, successor->report, &a->claim->ip));
        else
                text = arena_printf(
                        m->arena, "%s; whether %s announces it is not known", text, successor->node);
        diagnose_add_finding(ctx, DIAGNOSE_WARNING, text);
}

/* Diagnoses an IP whose elected node has no fault but has not reported announcing it. */
static void diagnose_unreported(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_speaker *s = &m->speakers[a->l2.election.result.chosen];
        const bool is_known = announcers_are_known(ctx);

        if (is_known && s->is_isolated)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        arena_printf(m->arena, "%s: %s is elected, but %s", a->text, s->node,
                                l2_describe_blocked_port(m)));
        else if (lacks_status_reporting(m, s))
                diagnose_add_finding(ctx, DIAGNOSE_OK,
                        arena_printf(m->arena,
                                "%s is assigned to %s, whose speaker does not report what it announces",
                                a->text, s->node));
        else if (is_known)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        arena_printf(m->arena, "%s: %s is elected, but %s", a->text, s->node,
                                describe_delay(m, s->report, &a->claim->ip)));
        else
                diagnose_add_finding(
                        ctx, DIAGNOSE_OK, arena_printf(m->arena, "%s is assigned to %s", a->text, s->node));
}

/* Diagnoses an IP that no node reports announcing. */
static void diagnose_unannounced(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_election *e = &a->l2.election;
        const size_t elected = e->result.chosen;
        const bool has_successor = e->first != SIZE_MAX && e->first != elected;
        /* A node that is first in spite of its fault still starts to announce, unless its link is down. */
        const char *fault = e->first == elected ? l2_describe_link_problem(m, a, elected)
                                                : l2_describe_fault(m, a, elected);

        if (!fault) {
                diagnose_unreported(ctx, a);
        } else if (has_successor) {
                diagnose_failover(ctx, a, fault);
        } else {
                ctx->fix = l2_fix_fault(m, a, elected);
                diagnose_add_not_announced(ctx, a, fault);
        }
}

/* Diagnoses an IP for which a node was elected, by checking whether that node really announces it. */
static void l2_diagnose_elected(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const struct model_election *e = &a->l2.election;

        if (l2_check_replies(ctx, a))
                return;
        if (l2_owner_is_restarting(m, e))
                diagnose_add_finding(ctx, DIAGNOSE_OK,
                        arena_printf(m->arena, "%s stays on %s while the speaker on that node restarts",
                                a->text, m->speakers[e->owner].node));
        else if (a->l2.announcer[0] != '\0')
                diagnose_announced(ctx, a);
        else
                diagnose_unannounced(ctx, a);
}

/* Adds notes about nodes that would be candidates if they were not excluded, down or unfit. */
static void l2_note_unusable_nodes(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        static const enum elect_node_status statuses[] = { ELECT_EXCLUDED, ELECT_NETWORK_UNAVAILABLE,
                ELECT_NO_SPEAKER };
        struct model *m = ctx->model;
        struct diagnose_name_list without_link = { .model = m }, unfit = { .model = m };
        const char *link = NULL, *fault = NULL;

        for (size_t i = 0; i < ARRAY_LEN(statuses); i++) {
                struct diagnose_name_list l = nodes_with_status(m, a->l2.election.node_results, statuses[i]);

                if (l.n > 0)
                        diagnose_add_finding(ctx, DIAGNOSE_NOTE, describe_ineligible(m, statuses[i], &l));
        }
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct elect_node_result *p = &a->l2.election.node_results[i];
                const char *text;

                if (p->status != ELECT_ELIGIBLE || i == a->l2.election.owner ||
                        link_rank_classify(m, &a->l2.election, &a->claim->ip, i) == LINK_RANK_NO_IFACE)
                        continue;
                text = l2_describe_link_problem(m, a, i);
                if (text) {
                        diagnose_add_name(&without_link, m->tables->nodes[i].name);
                        link = text;
                } else if ((text = l2_describe_fault(m, a, i))) {
                        diagnose_add_name(&unfit, m->tables->nodes[i].name);
                        fault = text;
                }
        }
        if (unfit.n > 1)
                fault = arena_printf(m->arena, "%s cannot take the IP over", diagnose_names_text(&unfit));
        if (without_link.n > 1)
                link = arena_printf(m->arena, "%s have no working interface for the IP",
                        diagnose_names_text(&without_link));
        diagnose_add_finding(ctx, DIAGNOSE_NOTE, link);
        diagnose_add_finding(ctx, DIAGNOSE_NOTE, fault);
        diagnose_add_finding(ctx, DIAGNOSE_NOTE, l2_describe_blocked_port(m));
}

/* Adds a note if the elected node is not eligible for every Service on the IP. The IP has one owner, so that
 * node also gets the traffic of the others. */
static void note_unserved_sharers(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        const struct model_election *e = &a->l2.election;
        size_t n_served = e->node_results[e->result.chosen].n_served, n_active = 0;

        for (size_t i = 0; i < e->n_claims; i++)
                n_active += elect_claim_reason(&e->claims[i]) == ELECT_ANNOUNCED;
        if (n_served < n_active)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        arena_printf(ctx->model->arena,
                                "no node is eligible for all Services that share %s, and %s is eligible for %zu of %zu",
                                a->text, a->l2.elected, n_served, n_active));
}

static const char *l2_condition_reason(const struct model *m, const struct diagnose_address_result *a)
{
        if (a->l2.announcer[0] != '\0')
                return "Announced";
        if (a->l2.reason == ELECT_ANNOUNCED)
                return l2_owner_is_restarting(m, &a->l2.election) ? "SpeakerRestarting" : "NotTaken";
        if (a->l2.reason == ELECT_NO_ADVERTISEMENT)
                return "NoAdvertisement";
        return m->speakers_known && m->n_alive_speakers == 0 ? "NoSpeaker" : "NoNode";
}

static const char *condition_reason(const struct model *m, const struct diagnose_address_result *a)
{
        if (!a->pool)
                return "NotInAnyPool";
        if (!model_has_endpoints(m, a->claim->service))
                return "NoEndpoints";
        return l2_condition_reason(m, a);
}

/* Diagnoses an IP for which no node was elected. The IP may still be announced, because running speakers keep
 * using the last valid version of an L2Advertisement that has become invalid. */
static void diagnose_not_elected(struct diagnose_context *ctx, struct diagnose_address_result *a)
{
        struct model *m = ctx->model;
        const char *invalid = l2_describe_invalid_l2adv(m, a->pool), *cause;
        const bool has_invalid_l2adv = invalid[0] != '\0';

        if (a->l2.reason == ELECT_NO_ADVERTISEMENT)
                cause = l2_describe_no_l2adv(ctx, a->pool);
        else
                cause = arena_printf(m->arena, "%s%s",
                        l2_describe_no_candidate(ctx, a->l2.election.node_results), invalid);
        if (has_invalid_l2adv)
                ctx->fix = "Correct that L2Advertisement";
        if (has_invalid_l2adv && ctx->result->service->n_claims == 1)
                a->l2.announcer = model_announcer(m, ctx->result->service, ANNOUNCEMENT_LAYER2, "");
        if (a->l2.announcer[0] != '\0')
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        arena_printf(m->arena,
                                "%s is announced by %s, but only until the speakers restart: %s", a->text,
                                a->l2.announcer, cause));
        else
                diagnose_add_not_announced(ctx, a, cause);
}

static bool is_off_subnet(const struct model *m, const struct ip *ip)
{
        for (size_t i = 0; i < m->subnets.n; i++)
                if (ip_prefix_has(&m->subnets.v[i].prefix, ip))
                        return false;
        return pool_lint_subnets_known(&m->subnets);
}

static void add_notes(struct diagnose_context *ctx, const struct diagnose_address_result *a)
{
        struct model *m = ctx->model;

        note_unserved_sharers(ctx, a);
        if (!pool_of(*a->pool->object)->is_routed && is_off_subnet(m, &a->claim->ip))
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        arena_printf(m->arena,
                                "%s is outside every node's subnet, so clients need a route to it", a->text));
        if (a != ctx->result->addresses)
                return;
        /* The notes about nodes are about the whole Service, so only its first IP adds them. */
        ctx->claim = NULL;
        l2_note_unusable_nodes(ctx, a);
        ctx->claim = a->claim;
}

static int l2_elect(struct model *m, struct diagnose_address_result *a)
{
        const struct model_claim *c = a->claim;
        struct diagnose_l2_result *l2 = &a->l2;
        int r = model_elect(m, c->address, c->service, &l2->election);

        if (r < 0)
                return r;
        l2->reason = model_claim_reason(&l2->election, c);
        l2->elected = l2->announcer = "";
        if (l2->election.result.chosen != SIZE_MAX)
                l2->elected = m->tables->nodes[l2->election.result.chosen].name;
        /* Announcers are reported per Service, not per IP. If no node is elected for this IP, any reported
         * node is taken to announce another IP of the Service. */
        if (l2->reason == ELECT_ANNOUNCED)
                l2->announcer = model_announcer(m, c->service, ANNOUNCEMENT_LAYER2, l2->elected);
        return 0;
}

static void l2_diagnose_address(struct diagnose_context *ctx, struct diagnose_address_result *a)
{
        if (a->l2.reason == ELECT_ANNOUNCED) {
                l2_diagnose_elected(ctx, a);
                add_notes(ctx, a);
        } else {
                diagnose_not_elected(ctx, a);
        }
        if (a->l2.announcer[0] != '\0')
                (void)announcement_add_node(
                        &a->announcers, ctx->model->arena, ANNOUNCEMENT_LAYER2, a->l2.announcer);
}

/* Checks what every protocol requires of an IP, and then hands it to layer 2. */
static int diagnose_address(
        struct diagnose_context *ctx, struct diagnose_address_result *a, const struct model_claim *c)
{
        char text[IP_TEXT_MAX];
        struct model *m = ctx->model;
        int r;

        *a = (struct diagnose_address_result){ .claim = c,
                .text = arena_dup(m->arena, ip_format(&c->ip, text)),
                .pool = model_find_pool(m, c->address) };
        r = l2_elect(m, a);
        if (r < 0)
                return r;
        ctx->reason = condition_reason(m, a);
        ctx->claim = c;
        if (m->speakers_disabled)
                diagnose_add_finding(ctx, DIAGNOSE_OK, arena_printf(m->arena, "%s is assigned", a->text));
        else if (!a->pool)
                diagnose_add_not_announced(ctx, a, describe_no_pool(ctx, &c->ip));
        else if (!model_has_endpoints(m, c->service))
                diagnose_add_not_announced(ctx, a, describe_no_endpoints(ctx));
        else
                l2_diagnose_address(ctx, a);
        ctx->claim = NULL;
        return 0;
}

static const char *with_weight(struct model *m, const char *text, const struct elect_node_result *p)
{
        return p->score != 0 ? arena_printf(m->arena, "%s, preference weight %" PRId64, text, p->score)
                             : text;
}

/* Describes a node that is eligible but has no place in the failover order. */
static const char *describe_unranked(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        if (m->speakers[node].is_legacy)
                return "runs MetalLB's speaker, which announces only if it wins the election";
        if (link_rank_classify(m, &a->l2.election, &a->claim->ip, node) == LINK_RANK_NO_IFACE)
                return "has none of the L2Advertisement's interfaces";
        return l2_describe_fault(m, a, node);
}

static const char *describe_ranked(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct elect_node_result *p = &a->l2.election.node_results[node];
        const struct model_speaker *s = &m->speakers[node];
        const char *text = with_weight(m, p->rank == 1 ? "first choice" : "standby", p);
        const char *fault = l2_describe_fault(m, a, node);

        if (s->is_restarting)
                text = arena_printf(m->arena, "%s, its speaker is restarting", text);
        else if (link_rank_is_held(m, &a->l2.election, node) && !s->report->no_failback)
                text = arena_printf(m->arena, "%s, failback delay ends in %" PRId64 "s", text,
                        s->report->failback_until_s - m->snap->now_s);
        return fault ? arena_printf(m->arena, "%s, but %s", text, fault) : text;
}

const char *diagnose_describe_candidate(struct model *m, const struct diagnose_address_result *a, size_t node)
{
        const struct elect_node_result *p = &a->l2.election.node_results[node];

        if (p->status == ELECT_IP_NOT_ANNOUNCED)
                return "eligible, but the IP is not announced";
        if (p->status == ELECT_EXCLUDED)
                return "excluded by label " NODE_EXCLUDE_LABEL;
        if (p->status > ELECT_ELIGIBLE)
                return with_weight(m, elect_node_status_message(p->status), p);
        return p->rank == 0 ? describe_unranked(m, a, node) : describe_ranked(m, a, node);
}

const char *diagnose_fitness_name(const struct model *m, const struct diagnose_address_result *a, size_t node)
{
        if (a->l2.election.node_results[node].status > ELECT_ELIGIBLE)
                return NULL;
        if (!m->speakers[node].report || m->speakers[node].is_legacy)
                return "unknown";
        return fitness_name(link_rank_fitness(m, &a->l2.election, &a->claim->ip, node));
}

/* ---- Diagnosing the allocation ---- */

static const char *describe_rejection(struct diagnose_context *ctx, const struct ipam_rejection *f)
{
        struct ipam_rejection_list one = { .v = { *f }, .n = 1 };
        struct ipam_pool_info info;
        char text[IPAM_MESSAGE_MAX];
        size_t v6 = f->family == IP_V6;

        if (f->reason == IPAM_INVALID_POOL && ipam_pool_get(ctx->model->ipam, f->pool, &info) && info.error)
                return arena_printf(ctx->model->arena, "pool \"%s\" is invalid: %s", f->pool, info.error);
        if ((f->reason == IPAM_FULL || f->reason == IPAM_REMAINDER_RESERVED) &&
                ipam_pool_get(ctx->model->ipam, f->pool, &info)) {
                if (f->family == IP_NONE)
                        v6 = info.counts.capacity[0] == 0;
                if (info.counts.reserved[v6] == 0)
                        return arena_printf(ctx->model->arena,
                                "pool \"%s\" is full (%" PRId64 " of %" PRId64 "%s addresses in use)",
                                f->pool, info.counts.assigned[v6], info.counts.capacity[v6],
                                v6 ? " IPv6" : "");
                return arena_printf(ctx->model->arena,
                        "pool \"%s\" is full (%" PRId64 " of %" PRId64 "%s addresses in use, %" PRId64
                        " reserved)",
                        f->pool, info.counts.assigned[v6], info.counts.capacity[v6], v6 ? " IPv6" : "",
                        info.counts.reserved[v6]);
        }
        return arena_dup(ctx->model->arena, ipam_format_rejections(&one, text));
}

static const char *describe_rejections(struct diagnose_context *ctx)
{
        const struct ipam_rejection_list *rejections = ctx->result->service->rejections;
        const char *text = "";
        size_t n = 0;

        /* List full pools first, because that is the cause that most users can fix. */
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < rejections->n && n < DIAGNOSE_NAMES_MAX; i++) {
                        bool full = rejections->v[i].reason == IPAM_FULL ||
                                rejections->v[i].reason == IPAM_REMAINDER_RESERVED;

                        if (full == (pass == 0))
                                text = arena_printf(ctx->model->arena, "%s%s%s", text, n++ ? "; " : "",
                                        describe_rejection(ctx, &rejections->v[i]));
                }
        if (rejections->n + rejections->n_omitted > DIAGNOSE_NAMES_MAX)
                text = arena_printf(ctx->model->arena, "%s; and %zu more", text,
                        rejections->n + rejections->n_omitted - DIAGNOSE_NAMES_MAX);
        return text;
}

static const char *describe_controller_state(struct diagnose_context *ctx)
{
        const struct model *m = ctx->model;
        bool any = false;

        ctx->fix = arena_printf(m->arena, "Check the controller's Pod and log in namespace %s", m->snap->ns);

        SNAPSHOT_FOREACH(o, m->snap, SNAP_POD)
        {
                if (!pods_is_controller(pod_of(o)))
                        continue;
                any = true;
                if (pod_of(o)->ready)
                        return "the controller has not assigned it yet";
        }
        if (any)
                return "no controller Pod is ready";
        return snapshot_knows(m->snap, SNAP_POD) ? "no controller Pod is running"
                                                 : "the controller has not assigned it";
}

/* Returns the advice for a Service that no pool accepts. A full pool comes first, as in describe_rejections(). */
static const char *fix_rejections(struct model *m, const struct ipam_rejection_list *l)
{
        if (l->v[0].reason == IPAM_NO_POOLS)
                return arena_printf(m->arena, "Create an IPAddressPool in namespace %s", m->snap->ns);
        for (size_t i = 0; i < l->n; i++)
                if (l->v[i].reason == IPAM_FULL || l->v[i].reason == IPAM_REMAINDER_RESERVED)
                        return ipam_rejection_fix(&(struct ipam_rejection_list){ .v = { l->v[i] }, .n = 1 });
        return ipam_rejection_fix(l);
}

static const char *allocation_describe_pending(struct diagnose_context *ctx)
{
        const struct condition *c = condition_get(&ctx->service->conditions, PLAN_CONDITION);
        const struct model_service *s = ctx->result->service;
        struct err e;

        if (completeness_files_lack(ctx->model->snap, SNAP_POOL))
                return "the files contain no IPAddressPool";
        if (!ctx->model->ipam)
                return c && strcmp(c->status, "False") == 0 ? arena_dup(ctx->model->arena, c->message)
                                                            : describe_controller_state(ctx);
        if (s->rejections && completeness_check_namespace_labels(ctx->model->snap, &e) < 0)
                return arena_dup(ctx->model->arena, e.text);
        if (s->rejections && !namespace_only_misplaced(ctx->model->snap, SNAP_POOL))
                ctx->fix = fix_rejections(ctx->model, s->rejections);
        if (s->rejections)
                return arena_printf(ctx->model->arena, "%s%s", describe_rejections(ctx),
                        diagnose_describe_misplaced(ctx->model, SNAP_POOL));
        if (s->state == PLAN_PENDING)
                return s->message;
        return arena_printf(ctx->model->arena, "an IP is available, but %s", describe_controller_state(ctx));
}

/* Describes a Service whose IP differs from what the allocator would assign now, because its request or a
 * pool has changed and the controller has not assigned it yet. Returns NULL otherwise. */
static const char *describe_pending_reassignment(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;
        /* Other Services were not fetched, so the planned IP may already be in use. */
        bool single_service = ctx->model->snap->lists[SNAP_SERVICE].single_service;

        if (!s->planned_ips || completeness_check_namespace_labels(ctx->model->snap, NULL) < 0)
                return NULL;
        return arena_printf(ctx->model->arena, "the Service should have %s, but %s",
                single_service ? "another IP" : s->planned_ips, describe_controller_state(ctx));
}

static void diagnose_other_class(struct diagnose_context *ctx)
{
        const char *service_class = ctx->service->lb_class, *installed_class = ctx->model->snap->lb_class;

        if (!service_class)
                service_class = "";
        if (ctx->model->snap->class_unknown) {
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        arena_printf(ctx->model->arena,
                                "the loadBalancerClass is \"%s\", but the class of this installation is unknown. Pass it with --lb-class",
                                service_class));
                return;
        }
        ctx->fix = "Recreate the Service with a matching loadBalancerClass";
        diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                arena_printf(ctx->model->arena,
                        "not handled by this installation: the loadBalancerClass is %s%s%s, but the controller handles %s%s%s",
                        service_class[0] ? "\"" : "", service_class[0] ? service_class : "not set",
                        service_class[0] ? "\"" : "", installed_class[0] ? "\"" : "",
                        installed_class[0] ? installed_class : "only Services without a class",
                        installed_class[0] ? "\"" : ""));
}

/* Reports a Service that another load balancer manages and that no speaker announces, and returns true in
 * that case. Findings about individual IPs are then suppressed. */
static bool check_foreign_lb(struct diagnose_context *ctx)
{
        bool is_servicelb = false;
        const char *other = !model_is_announced(ctx->model, ctx->result->service)
                ? foreign_lb_describe(ctx->model, ctx->result->service, &is_servicelb)
                : NULL;

        if (!other)
                return false;
        ctx->reason = "OtherLoadBalancer";
        /* k3s ServiceLB clears the status of Services of any class, so it has to be disabled. */
        diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                arena_printf(ctx->model->arena, "not handled by this installation: %s. %s", other,
                        is_servicelb
                                ? "Disable it with `k3s server --disable servicelb`"
                                : "Remove one of the two load balancers, or give each its own loadBalancerClass"));
        ctx->is_final = true;
        return true;
}

static const char *first_invalid_ip(const struct service *s)
{
        const char *text = "";
        struct ip ip;

        for (size_t i = 0; i < s->n_ingress && text[0] == '\0'; i++)
                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        text = s->ingress[i].ip;
        return text;
}

/* Adds notes about the addresses that the controller has skipped in the last hour, and about a conflict that
 * it has not resolved. */
static void l2_note_conflict_history(struct diagnose_context *ctx)
{
        struct model *m = ctx->model;
        struct conflict_history h;
        const char *skipped = "";
        char ip[IP_TEXT_MAX];

        plan_conflict_history(&h, ctx->service);
        for (const struct conflict_entry *e = h.v; e < h.v + h.n; e++) {
                if (e->step == CONFLICT_KEPT && describe_conflict(m, &e->ip, ""))
                        diagnose_add_finding(ctx, DIAGNOSE_NOTE, conflict_describe(m->arena, &h, e));
                if (conflict_is_set_aside(e, m->snap->now_s))
                        skipped = arena_printf(m->arena, "%s%s%s (MAC %s)", skipped, *skipped ? ", " : "",
                                ip_format(&e->ip, ip), e->mac);
        }
        if (*skipped)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        arena_printf(
                                m->arena, "the controller skipped IPs that other hosts use: %s", skipped));
}

static const char *describe_release(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;

        if (!ctx->result->addresses[0].pool) /* The finding about the IP says so already. */
                return NULL;
        if (completeness_check_namespace_labels(ctx->model->snap, NULL) < 0)
                return NULL;
        return arena_printf(ctx->model->arena, "the controller will release the Service's IP: %s",
                s->rejections ? describe_rejections(ctx) : s->message);
}

/* Compares the IPs that the Service has with what the allocator would do now. */
static void allocation_diagnose(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;

        switch (s->state) {
        case PLAN_DEGRADED: diagnose_add_finding(ctx, DIAGNOSE_WARNING, s->message); break;
        case PLAN_PENDING: diagnose_add_finding(ctx, DIAGNOSE_WARNING, describe_release(ctx)); break;
        case PLAN_ASSIGNED:
                diagnose_add_finding(ctx, DIAGNOSE_WARNING, describe_pending_reassignment(ctx));
                diagnose_add_finding(
                        ctx, DIAGNOSE_WARNING, plan_annotation_typo(ctx->model->arena, s->object));
                break;
        default: break;
        }
}

static void note_disabled_speakers(struct diagnose_context *ctx)
{
        bool applies = ctx->model->speakers_disabled && ctx->result->n_addresses > 0;

        if (applies)
                diagnose_add_finding(
                        ctx, DIAGNOSE_NOTE, PODS_SPEAKERS_DISABLED ", so announcements are not checked");
}

static void l2_diagnose_spread_group(struct diagnose_context *ctx)
{
        struct model *m = ctx->model;
        const char *problem = spread_groups_problem(m->groups, ctx->service);

        /* The controller, which brings its own index, reports these problems as events instead. */
        if (ctx->result->n_addresses == 0 || !spread_group_name(ctx->service) || m->groups != &m->own_groups)
                return;
        if (problem)
                diagnose_add_finding(ctx, DIAGNOSE_WARNING, problem);
        else if (m->spread_off)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        arena_printf(m->arena, "spread groups are off: %s", m->spread_off));
        else if (m->snap->lists[SNAP_SERVICE].partial)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        "the other Services of its spread group cannot be listed, so the real order of the nodes may differ");
}

static void allocation_note_missing_family(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;
        bool lacks_family = s->n_claims == 1 && s->state == PLAN_ASSIGNED && s->rejections;

        if (lacks_family)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        arena_printf(ctx->model->arena, "no IP of the second family: %s",
                                describe_rejections(ctx)));
}

/* Reports a Service that this installation does not handle, or that has no usable IP. */
static void diagnose_type_and_status(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;
        struct model *m = ctx->model;

        if (s->reason == ELECT_NOT_LOAD_BALANCER) {
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        "not of type LoadBalancer, so it gets no external IP. Set spec.type to LoadBalancer");
                return;
        }
        if (s->reason == ELECT_OTHER_CLASS) {
                diagnose_other_class(ctx);
                return;
        }
        if (check_foreign_lb(ctx))
                return;
        if (s->reason == ELECT_NO_IP) {
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        arena_printf(m->arena, "no external IP: %s", allocation_describe_pending(ctx)));
        } else if (s->reason == ELECT_INVALID_IP) {
                ctx->reason = "InvalidIP";
                ctx->fix = "Check which controller writes the status of this Service";
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        arena_printf(m->arena,
                                "not announced: the status contains \"%s\", which is not an IP address",
                                first_invalid_ip(s->object)));
        }
}

int diagnose_service(struct diagnose_result *ret, struct model *m, struct model_service *s)
{
        struct diagnose_context ctx = {
                .result = ret, .model = m, .service = s->object, .reason = "NoAddress"
        };
        bool can_simulate = !m->snap->lists[SNAP_SERVICE].partial && snapshot_knows(m->snap, SNAP_POOL);
        int r = can_simulate ? model_simulate_allocation(m) : 0;

        *ret = (struct diagnose_result){ .service = s };
        if (r < 0)
                return r;
        diagnose_type_and_status(&ctx);
        ret->addresses = arena_calloc(m->arena, s->n_claims, sizeof(*ret->addresses));
        ret->n_addresses = s->n_claims;
        for (size_t i = 0; i < s->n_claims; i++) {
                r = diagnose_address(&ctx, &ret->addresses[i], &s->claims[i]);
                if (r < 0)
                        return r;
        }
        if (s->n_claims > 0 && m->ipam)
                allocation_diagnose(&ctx);
        note_disabled_speakers(&ctx);
        l2_diagnose_spread_group(&ctx);
        allocation_note_missing_family(&ctx);
        l2_note_conflict_history(&ctx);
        assert(ret->n_findings > 0);
        return 0;
}

static bool applies_to_claim(const struct diagnose_finding *f, const struct model_claim *c)
{
        return !c || !f->claim || f->claim == c;
}

const char *diagnose_claim_summary(struct model *m, const struct diagnose_result *result,
        const struct model_claim *c, enum diagnose_level *ret)
{
        const char *text = "";
        size_t n = 0;

        *ret = DIAGNOSE_OK;
        /* Findings are sorted most severe first, so iterating backwards ends on the most severe one for
         * @c. */
        for (size_t i = result->n_findings; i-- > 0;)
                if (applies_to_claim(&result->findings[i], c)) {
                        *ret = result->findings[i].level;
                        text = result->findings[i].text;
                }
        if (*ret >= DIAGNOSE_WARNING)
                return text;
        /* The first pass adds the successes and the second pass adds the notes. */
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < result->n_findings; i++)
                        if ((result->findings[i].level == DIAGNOSE_OK) == (pass == 0) &&
                                applies_to_claim(&result->findings[i], c))
                                text = n++ == 0
                                        ? result->findings[i].text
                                        : arena_printf(m->arena, "%s; %s", text, result->findings[i].text);
        return text;
}

const char *diagnose_summary(struct model *m, const struct diagnose_result *result)
{
        enum diagnose_level unused;

        return diagnose_claim_summary(m, result, NULL, &unused);
}
