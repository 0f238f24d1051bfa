/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of `kubectl metallb check` for what the speakers need from the nodes and from each other. Pure: no I/O, clock or
 * logging. */
#include <string.h>

#include "cli/commands/internal.h"
#include "cli/commands/workloads.h"
#include "common/base/yaml.h"
#include "common/diagnose/layer2/layer2.h"

#define PORT_TOPIC "port 7946" /* Scripts match this topic, so it is the same for every memberlist port. */

/* Describes a node whose speaker reports that the kernel replies for an IP that another node announces.
 * Returns nullptr if there is no such report. */
static const char *describe_kernel_reply(struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                char ip[IP_TEXT_MAX];

                for (size_t k = 0; s->alive && s->report && k < s->report->n_anomalies; k++)
                        if (s->report->anomalies[k].reason == NODEREPORT_KERNEL)
                                return bounded_printf(m->arena, "%s: %s",
                                        ip_format(&s->report->anomalies[k].ip, ip),
                                        diagnose_describe_selftest(m, s, &s->report->anomalies[k]));
        }
        return nullptr;
}

/* True if there is a live speaker, and each has a report, which would name the replies of its kernel. */
static bool all_speakers_report(const struct model *m)
{
        size_t n = 0;

        for (size_t i = 0; i < m->tables->n_nodes; i++)
                n += m->speakers[i].alive && m->speakers[i].report;
        return n > 0 && n == m->n_alive_speakers;
}

/* Checks kube-proxy's strictARP setting. The check also fails if a speaker reports that its node's kernel
 * replies for another node's IP. That report counts even if the configuration looks correct, because the
 * ConfigMap may not exist or kube-proxy may not have loaded it yet. */
static void check_kube_proxy(struct check_report *c)
{
        const struct object *o = snapshot_find(c->model->snap, SNAP_CONFIGMAP, "kube-system", "kube-proxy");
        const char *text = o ? snapshot_summary_of(o)->text : "",
                   *kernel_reply = describe_kernel_reply(c->model), *mode;
        CLEANUP(json_deletep) cJSON *conf = nullptr;
        bool known = text[0] != '\0' && yaml_parse(&conf, text, strlen(text), nullptr) == 0, strict = false;

        mode = json_str_at(conf, "mode", "");
        (void)json_bool(json_at(conf, "ipvs"), "strictARP", &strict);
        if (strcmp(mode, "ipvs") == 0 && !strict)
                check_add_row(c, CHECK_FAIL, "strictARP",
                        "kube-proxy uses IPVS without strictARP, so every node replies to ARP for every IP. Set ipvs.strictARP: true in ConfigMap kube-system/kube-proxy, and restart kube-proxy");
        else if (kernel_reply)
                check_add_row(c, CHECK_FAIL, "strictARP", "%s", kernel_reply);
        else if (known)
                check_add_row(c, CHECK_OK, "strictARP", "kube-proxy is in mode %s%s",
                        mode[0] ? mode : "iptables", strcmp(mode, "ipvs") == 0 ? " with strictARP" : "");
        else if (all_speakers_report(c->model))
                check_add_row(c, CHECK_OK, "strictARP",
                        "no speaker reports that its kernel replies to ARP for another node's IP");
        else
                check_add_row(c, CHECK_UNKNOWN, "strictARP",
                        text[0] ? "the configuration of kube-proxy cannot be read"
                                : "ConfigMap kube-system/kube-proxy is missing or unreadable");
}

static void check_exclude_label(struct check_report *c)
{
        const char *names = "";
        size_t n = 0;

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_NODE) {
                if (!node_of(o)->excluded)
                        continue;
                n++;
                if (n <= 5)
                        names = check_append_name(c, names, o->name);
        }
        if (n == 0 || c->model->ignore_exclude)
                check_add_row(c, CHECK_OK, "exclude label", "%s",
                        n == 0 ? "no node has the label" : "ignored by the speakers (--ignore-exclude-lb)");
        else
                check_add_row(c, n == c->model->tables->n_nodes ? CHECK_FAIL : CHECK_WARN, "exclude label",
                        "%zu of %zu nodes do not announce (%s), because they have the label " NODE_EXCLUDE_LABEL
                        ". To use them, remove it or set the chart value speaker.ignoreExcludeLB=true",
                        n, c->model->tables->n_nodes, names);
}

/* Looks for other workloads that use the host port of memberlist. Whether a firewall blocks the
 * port cannot be seen until speakers are running. */
static void check_memberlist_port(struct check_report *c)
{
        const uint16_t port = workloads_memberlist_port(c->model->snap);
        size_t n = 0;

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_WORKLOAD) {
                const bool is_own = !c->not_installed && workloads_is_speakers(c->model->snap, o);
                const bool clashes = !is_own && workloads_uses_host_port(o, port);

                if (!clashes)
                        continue;
                n++;
                check_add_row(c, CHECK_FAIL, PORT_TOPIC,
                        "%s/%s uses host port %u, which the speakers require. Change its port, or the chart value speaker.memberlist.mlBindPort",
                        o->ns, o->name, port);
        }
        if (n == 0 && c->not_installed)
                check_add_row(c, CHECK_UNKNOWN, PORT_TOPIC,
                        "the speakers will require the memberlist port (7946 by default): open it between all nodes for TCP and UDP");
}

static const char *members_topic(struct check_report *c)
{
        return diagnose_node_ip_problem(c->model) ? "node IP" : PORT_TOPIC;
}

/* Adds the rows about the speakers that @reporter cannot reach. @n_rows also counts the rows over the
 * limit. */
static void check_members(struct check_report *c, const struct model_speaker *reporter, size_t *n_rows)
{
        const char *isolation = diagnose_isolation(c->model, reporter, reporter->node);
        const char *topic = members_topic(c);
        const struct nodereport *r = reporter->report;

        if (isolation) {
                if ((*n_rows)++ < CLI_UNREACHABLE_PAIRS_MAX)
                        check_add_row(c, CHECK_FAIL, topic, "%s", isolation);
                return;
        }
        for (size_t i = 0; i < r->n_members; i++) {
                const struct model_speaker *s = model_find_speaker(c->model, r->members[i].name);
                bool is_ready = s && s->pod && s->pod->ready;

                if (!is_ready || r->members[i].state == NODEREPORT_ALIVE)
                        continue;
                if ((*n_rows)++ < CLI_UNREACHABLE_PAIRS_MAX)
                        check_add_row(c, CHECK_FAIL, topic,
                                "%s reports %s as %s although its Pod is ready. %s", reporter->node, s->node,
                                nodereport_member_state_name(r->members[i].state),
                                diagnose_gossip_advice(c->model, DIAGNOSE_OPEN_PORT));
        }
}

/* Infers from the member lists in the node reports whether the memberlist port is open between the
 * nodes. */
static void check_memberlist_connectivity(struct check_report *c)
{
        const struct model_speaker *unbound = diagnose_find_unbound(c->model);
        size_t reports = 0, n_unreachable = 0;

        if (unbound) { /* That explains the missing members, so they say nothing about the port. */
                check_add_row(c, CHECK_FAIL, "bind address", "%s", diagnose_gossip_advice(c->model, ""));
                return;
        }
        for (size_t i = 0; i < c->model->tables->n_nodes; i++) {
                const struct model_speaker *reporter = &c->model->speakers[i];
                const struct nodereport *r = reporter->report;

                if (!r || !r->has_memberlist || !reporter->alive)
                        continue;
                reports++;
                check_members(c, reporter, &n_unreachable);
        }
        if (n_unreachable > CLI_UNREACHABLE_PAIRS_MAX)
                check_add_row(c, CHECK_FAIL, members_topic(c), "... and %zu more",
                        n_unreachable - CLI_UNREACHABLE_PAIRS_MAX);
        if (reports == 0)
                check_add_row(c, CHECK_UNKNOWN, PORT_TOPIC, "no speaker reports its memberlist members");
        else if (n_unreachable == 0)
                check_add_row(
                        c, CHECK_OK, PORT_TOPIC, "the %zu reporting speakers can reach each other", reports);
}

/* Returns the number of live speakers that watch @node. */
static size_t count_watchers(const struct model *m, const char *node)
{
        size_t n = 0;

        for (const struct model_speaker *s = m->speakers; s < m->speakers + m->tables->n_nodes; s++)
                n += s->alive && s->report && nodereport_find_watched(s->report, node);
        return n;
}

/* Reports how long clients are still sent to the Pods of a dead node. */
static void check_dead_nodes(struct check_report *c)
{
        size_t n_nodes = c->model->tables->n_nodes, n_unwatched = 0;
        const char *names = "";

        if (n_nodes < 2 || !snapshot_knows(c->model->snap, SNAP_POD))
                return;
        if (!check_marks_dead_pods(c)) {
                check_add_row(c, CHECK_NOTE, "dead nodes",
                        "their Pods get new connections for about 50 s. Set the chart value controller.markDeadPods=true, or use externalTrafficPolicy: Local");
                return;
        }
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_NODE) {
                if (!node_of(o)->unready && count_watchers(c->model, o->name) < MIN(n_nodes - 1, (size_t)2) &&
                        n_unwatched++ < 5)
                        names = check_append_name(c, names, o->name);
        }
        if (n_unwatched == 0)
                check_add_row(
                        c, CHECK_OK, "dead nodes", "their Pods are marked as not ready (--mark-dead-pods)");
        else
                check_add_row(c, CHECK_WARN, "dead nodes",
                        "too few speakers watch %zu of %zu nodes (%s). Run all speakers with --report-dead-nodes, and open TCP port 9, 7946 or 10250 between the nodes",
                        n_unwatched, n_nodes, names);
}

void check_nodes(struct check_report *c)
{
        bool may_use_l2 = !snapshot_uses_only_bgp(c->model->snap), runs_l2 = may_use_l2 && !c->not_installed;

        if (may_use_l2)
                check_kube_proxy(c);
        check_memberlist_port(c);
        if (runs_l2) {
                check_memberlist_connectivity(c);
                check_fitness(c);
        }
        check_exclude_label(c);
        if (!c->not_installed)
                check_dead_nodes(c);
}
