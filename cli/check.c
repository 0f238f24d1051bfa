/* SPDX-License-Identifier: Apache-2.0 */
/* The `check` command, which looks for anything in the cluster that would prevent layer 2 mode from working
 * and prints one row per result. The pool ranges are checked in check_ranges.c, and the fitness of the nodes in check_fitness.c. Pure: no I/O, clock or
 * logging.
 *
 * Anything that the API cannot show is reported as unknown and is never guessed. */
#include <errno.h>
#include <string.h>

#include "cli/internal.h"
#include "common/base/yaml.h"

static const char *append_name(struct check_report *c, const char *list, const char *name)
{
        return arena_printf(c->model->arena, "%s%s%s", list, list[0] ? ", " : "", name);
}

/* ---- The installation ---- */

/* Returns the denied verbs of an RBAC rule, such as "list, watch", or "" if none is denied. */
static const char *missing_verbs(struct check_report *c, const struct cli_check_probes *probes, size_t rule)
{
        const char *verb, *text = "";
        size_t len;

        for (unsigned i = 0; (verb = check_rbac_verb(&check_rbac_rules[rule], i, &len)); i++)
                if ((probes->permissions[rule].known & ~probes->permissions[rule].allowed) >> i & 1)
                        text = arena_printf(
                                c->model->arena, "%s%s%.*s", text, text[0] ? ", " : "", (int)len, verb);
        return text;
}

static void check_permissions(struct check_report *c, const struct cli_check_probes *probes)
{
        size_t n_controller_rules = 0, n_speaker_rules = 0, denied = 0;

        for (size_t i = 0; probes && i < CHECK_RBAC_N_RULES; i++) {
                const char *verbs = missing_verbs(c, probes, i), *impact = check_rbac_rules[i].impact;

                *(check_rbac_rules[i].component[0] == 's' ? &n_speaker_rules : &n_controller_rules) +=
                        probes->permissions[i].known != 0;
                if (verbs[0] == '\0')
                        continue;
                denied++;
                check_add_row(c, impact ? CHECK_WARN : CHECK_FAIL, "RBAC", "the %s may not %s %s: %s",
                        check_rbac_rules[i].component, verbs, check_rbac_rules[i].resource,
                        impact ? impact : "it cannot do its work");
        }
        if (!probes)
                check_add_row(c, CHECK_UNKNOWN, "RBAC", "not asked without a cluster");
        else if (n_controller_rules == 0 || n_speaker_rules == 0)
                check_add_row(c, CHECK_UNKNOWN, "RBAC",
                        "what %s may do: who asks is not allowed to, or nothing tells the account",
                        n_controller_rules > 0        ? "speakers"
                                : n_speaker_rules > 0 ? "the controller"
                                                      : "controller and speakers");
        else if (denied == 0)
                check_add_row(c, CHECK_OK, "RBAC", "controller and speakers may do what they need");
}

static void check_pods(struct check_report *c)
{
        size_t controllers = 0, speakers = 0, n_ready = 0;

        if (!snapshot_knows(c->model->snap, SNAP_POD)) {
                check_add_row(c, CHECK_UNKNOWN, "pods", "pods in %s could not be read", c->model->snap->ns);
                return;
        }
        SNAPSHOT_FOREACH(o, c->model->snap, SNAP_POD)
        {
                controllers += pods_is_controller(pod_of(o)) && pod_of(o)->ready;
                speakers += pods_is_speaker(pod_of(o));
                n_ready += pods_is_speaker(pod_of(o)) && pod_of(o)->ready;
        }
        check_add_row(c, controllers > 0 ? CHECK_OK : CHECK_FAIL, "controller", "%zu ready in namespace %s",
                controllers, c->model->snap->ns);
        check_add_row(c,
                n_ready == 0                 ? CHECK_FAIL
                        : n_ready < speakers ? CHECK_WARN
                                             : CHECK_OK,
                "speakers", "%zu of %zu ready, on %zu nodes", n_ready, speakers, c->model->tables->n_nodes);
}

/* Tests the admission webhook by evaluating the response to a dry run that creates an invalid pool. The API
 * server's message is searched for "denied the request" to tell MetalLB's webhook apart from other webhooks
 * and from other errors. */
static void check_admission(struct check_report *c, const struct cli_check_probes *probes, bool has_hook)
{
        const char *message = probes ? probes->dry_run_message : "";

        if (!probes || probes->dry_run_status < 0)
                check_add_row(c, CHECK_UNKNOWN, "admission", "not asked without a cluster");
        else if (strstr(message, "metallb.io\" denied the request"))
                check_add_row(
                        c, CHECK_OK, "admission", "a wrong pool is refused (a dry run: nothing was stored)");
        else if (probes->dry_run_status == 403 || strstr(message, "denied the request"))
                check_add_row(c, CHECK_UNKNOWN, "admission", "nobody could offer a wrong pool: %s", message);
        else if (probes->dry_run_status / 100 != 2)
                check_add_row(c, CHECK_FAIL, "admission", "pools cannot be changed: %s",
                        message[0] ? message : "the API server does not answer");
        else if (has_hook)
                check_add_row(c, CHECK_FAIL, "admission",
                        "a wrong pool would be stored: the webhook does not answer");
}

/* Checks the ValidatingWebhookConfigurations. Returns true if this installation has one, or if they cannot be
 * read. */
static bool check_webhooks(struct check_report *c)
{
        const struct snapshot *s = c->model->snap;
        size_t n = 0;

        if (!snapshot_knows(s, SNAP_WEBHOOK)) {
                check_add_row(c, CHECK_UNKNOWN, "webhook", "webhook configurations could not be read");
                return true;
        }
        SNAPSHOT_FOREACH(o, s, SNAP_WEBHOOK)
        {
                const char *to = snapshot_summary_of(o)->text, *slash = strchr(to, '/');
                bool usable = false;

                if (!slash || (size_t)(slash - to) != strlen(s->ns) || strncmp(to, s->ns, strlen(s->ns)) != 0)
                        continue;
                n++;
                SNAPSHOT_FOREACH(e, s, SNAP_ENDPOINTSLICE)
                usable |= strcmp(e->ns, s->ns) == 0 && strcmp(endpointslice_of(e)->service, slash + 1) == 0 &&
                        claim_has_usable_endpoint(endpointslice_of(e));
                if (!snapshot_summary_of(o)->is_ok)
                        check_add_row(c, CHECK_FAIL, "webhook", "%s has no caBundle: pools cannot be changed",
                                o->name);
                else if (!usable && snapshot_knows(s, SNAP_ENDPOINTSLICE))
                        check_add_row(c, CHECK_FAIL, "webhook", "%s: no ready endpoint behind Service %s",
                                o->name, to);
                else
                        check_add_row(c, CHECK_OK, "webhook", "%s is served by Service %s", o->name, to);
        }
        if (n == 0)
                check_add_row(c, CHECK_WARN, "webhook",
                        "none for this installation: mistakes are stored as they are");
        return n > 0;
}

/* ---- Other sources of ARP replies and IPs ---- */

/* Describes a node whose speaker reports that the kernel replies for an IP that another node announces.
 * Returns NULL if there is no such report. */
static const char *describe_kernel_reply(struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                char ip[IP_TEXT_MAX];

                for (size_t k = 0; s->alive && s->report && k < s->report->n_anomalies; k++)
                        if (s->report->anomalies[k].reason == NODEREPORT_KERNEL)
                                return arena_printf(m->arena, "%s: %s",
                                        ip_format(&s->report->anomalies[k].ip, ip),
                                        diagnose_describe_selftest(m, s, &s->report->anomalies[k]));
        }
        return NULL;
}

/* Checks kube-proxy's strictARP setting. The check also fails if a speaker reports that its node's kernel
 * replies for another node's IP. That report counts even if the configuration looks correct, because the
 * ConfigMap may not exist or kube-proxy may not have loaded it yet. */
static void check_kube_proxy(struct check_report *c)
{
        const struct object *o = snapshot_find(c->model->snap, SNAP_CONFIGMAP, "kube-system", "kube-proxy");
        const char *text = o ? snapshot_summary_of(o)->text : "",
                   *kernel_reply = describe_kernel_reply(c->model), *mode;
        CLEANUP(json_deletep) cJSON *conf = NULL;
        bool known = text[0] != '\0' && yaml_parse(&conf, text, strlen(text), NULL) == 0, strict = false;

        mode = json_str_at(conf, "mode", "");
        (void)json_bool(json_at(conf, "ipvs"), "strictARP", &strict);
        if (strcmp(mode, "ipvs") == 0 && !strict)
                check_add_row(c, CHECK_FAIL, "strictARP",
                        "kube-proxy is in mode ipvs without strictARP: every node answers for every address");
        else if (kernel_reply)
                check_add_row(c, CHECK_FAIL, "strictARP", "%s", kernel_reply);
        else if (!known)
                check_add_row(c, CHECK_UNKNOWN, "strictARP",
                        text[0] ? "the configuration of kube-proxy cannot be read"
                                : "no ConfigMap kube-system/kube-proxy that can be read");
        else
                check_add_row(c, CHECK_OK, "strictARP", "kube-proxy is in mode %s%s",
                        mode[0] ? mode : "iptables", strcmp(mode, "ipvs") == 0 ? " with strictARP" : "");
}

/* Returns true if @o is in the install namespace. That namespace may be kube-system, so @o may still be
 * unrelated to MetalLB. */
static bool is_in_install_namespace(const struct check_report *c, const struct object *o)
{
        return !c->not_installed && strcmp(o->ns, c->model->snap->ns) == 0;
}

static void check_other_load_balancers(struct check_report *c)
{
        static const struct {
                const char *image, *name;
        } balancers[] = { { "kube-vip", "kube-vip" }, { "klipper-lb", "ServiceLB of k3s" },
                { "purelb", "PureLB" }, { "openelb", "OpenELB" }, { "porter-manager", "OpenELB" },
                { "loxilb", "LoxiLB" }, { "metallb/controller", "MetalLB" },
                { "metallb/speaker", "MetalLB" } };
        const char *last = "";
        size_t n = 0;

        if (!snapshot_knows(c->model->snap, SNAP_WORKLOAD)) {
                check_add_row(c, CHECK_UNKNOWN, "other controllers",
                        "Deployments and DaemonSets could not be read");
                return;
        }
        SNAPSHOT_FOREACH(o, c->model->snap, SNAP_WORKLOAD)
        {
                for (size_t i = 0; i < ARRAY_LEN(balancers); i++) {
                        if (!strstr(snapshot_summary_of(o)->text, balancers[i].image) ||
                                (is_in_install_namespace(c, o) && strcmp(balancers[i].name, "MetalLB") == 0))
                                continue;
                        if (strcmp(last, balancers[i].name) != 0)
                                check_add_row(c, CHECK_FAIL, "other controllers",
                                        "%s in %s/%s gives out addresses too", balancers[i].name, o->ns,
                                        o->name);
                        last = balancers[i].name;
                        n++;
                        break;
                }
        }
        if (n == 0)
                check_add_row(c, CHECK_OK, "other controllers", "none is known to this check");
}

/* ---- Nodes ---- */

static void check_exclude_label(struct check_report *c)
{
        const char *names = "";
        size_t n = 0;

        SNAPSHOT_FOREACH(o, c->model->snap, SNAP_NODE)
        {
                if (!node_of(o)->excluded)
                        continue;
                n++;
                if (n <= 5)
                        names = append_name(c, names, o->name);
        }
        if (n == 0 || c->model->ignore_exclude)
                check_add_row(c, CHECK_OK, "exclude label", "%s",
                        n == 0 ? "no node carries it" : "ignored by the speakers (--ignore-exclude-lb)");
        else
                check_add_row(c, n == c->model->tables->n_nodes ? CHECK_FAIL : CHECK_WARN, "exclude label",
                        "%zu of %zu nodes never announce (%s): " NODE_EXCLUDE_LABEL, n,
                        c->model->tables->n_nodes, names);
}

/* Looks for other workloads that use host port 7946, which memberlist needs. Whether a firewall blocks the
 * port cannot be seen until speakers are running. */
static void check_memberlist_port(struct check_report *c)
{
        size_t n = 0;

        SNAPSHOT_FOREACH(o, c->model->snap, SNAP_WORKLOAD)
        {
                if (snapshot_summary_of(o)->is_ok ||
                        (is_in_install_namespace(c, o) &&
                                (strstr(o->name, "speaker") ||
                                        strstr(snapshot_summary_of(o)->text, "speaker"))))
                        continue;
                n++;
                check_add_row(c, CHECK_FAIL, "port 7946", "%s/%s takes it on its nodes, and speakers need it",
                        o->ns, o->name);
        }
        if (n == 0 && c->not_installed)
                check_add_row(c, CHECK_UNKNOWN, "port 7946",
                        "speakers will need it: open TCP and UDP 7946 between all nodes");
}

/* Infers from the member lists in the node reports whether the memberlist port 7946 is open between the
 * nodes. */
static void check_memberlist_connectivity(struct check_report *c)
{
        size_t reports = 0, n_unreachable = 0;

        for (size_t i = 0; i < c->model->tables->n_nodes; i++) {
                const struct model_speaker *reporter = &c->model->speakers[i];
                const struct nodereport *r = reporter->report;
                const char *isolation;

                if (!r || !r->has_memberlist || !reporter->alive)
                        continue;
                reports++;
                isolation = diagnose_isolation(c->model, reporter, reporter->node);
                if (isolation && n_unreachable++ < CLI_UNREACHABLE_PAIRS_MAX)
                        check_add_row(c, CHECK_FAIL, "port 7946", "%s", isolation);
                for (size_t k = 0; k < r->n_members && !isolation; k++) {
                        const struct model_speaker *s = model_find_speaker(c->model, r->members[k].name);

                        if (!s || !s->pod || !s->pod->ready || r->members[k].state == NODEREPORT_ALIVE)
                                continue;
                        if (n_unreachable++ >= CLI_UNREACHABLE_PAIRS_MAX)
                                continue;
                        check_add_row(c, CHECK_FAIL, "port 7946",
                                "%s sees %s %s although its pod is ready: TCP and UDP 7946 open?",
                                reporter->node, s->node, nodereport_member_state_name(r->members[k].state));
                }
        }
        if (n_unreachable > CLI_UNREACHABLE_PAIRS_MAX)
                check_add_row(c, CHECK_FAIL, "port 7946", "... and %zu more like that",
                        n_unreachable - CLI_UNREACHABLE_PAIRS_MAX);
        if (reports == 0)
                check_add_row(c, CHECK_UNKNOWN, "port 7946", "no speaker tells about its ring");
        else if (n_unreachable == 0)
                check_add_row(
                        c, CHECK_OK, "port 7946", "the %zu speakers that tell reach each other", reports);
}

int cli_cmd_check(
        struct cli_output *out, struct model *m, const struct cli_check_probes *probes, struct err *e)
{
        struct check_report c = { .model = m,
                .table = CLI_TABLE_INIT(out),
                .not_installed = m->snap->lists[SNAP_POOL].state == SNAP_NOT_SERVED };

        (void)e;
        if (c.not_installed) {
                check_add_row(&c, CHECK_OK, "installation", "there is none yet: this is what it would find");
        } else {
                check_permissions(&c, probes);
                check_pods(&c);
                check_admission(&c, probes, check_webhooks(&c));
        }
        check_kube_proxy(&c);
        check_memberlist_port(&c);
        if (!c.not_installed) {
                check_memberlist_connectivity(&c);
                check_fitness(&c);
        }
        check_exclude_label(&c);
        check_other_load_balancers(&c);
        check_ranges(&c);
        if (!arena_ok(m->arena))
                return -ENOMEM;
        cli_table_print(&c.table, 0);
        return c.worst == CHECK_FAIL ? CLI_EXIT_FINDINGS : CLI_EXIT_OK;
}
