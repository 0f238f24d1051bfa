/* SPDX-License-Identifier: Apache-2.0 */
/* The `check` command, which looks for anything in the cluster that would prevent MetalLB from working
 * and prints one row per result. The pool ranges are checked in check_ranges.c, and the fitness of the nodes in check_fitness.c. Pure: no I/O, clock or
 * logging.
 *
 * Anything that the API cannot show is reported as unknown and is never guessed. */
#include <string.h>

#include "cli/commands/check_metallb.h"
#include "cli/commands/check_migration.h"
#include "cli/commands/check_migration_source.h"
#include "cli/commands/internal.h"
#include "cli/commands/workloads.h"
#include "common/base/flags.h"
#include "common/base/yaml.h"
#include "common/diagnose/layer2/l2adv.h"

#define CONFLICTS_MAX      5 /* Maximum number of IP conflicts that are listed. */
#define MISSING_IMAGES_MAX 5 /* Likewise, of Pods without their image. */
#define PORT_TOPIC         "port 7946" /* Scripts match this topic, so it is the same for every memberlist port. */

static const char *append_name(struct check_report *c, const char *list, const char *name)
{
        return bounded_printf(c->model->arena, "%s%s%s", list, list[0] ? ", " : "", name);
}

/* ---- The installation ---- */

/* True if a controller Pod has the flag --mark-dead-pods. */
static bool marks_dead_pods(const struct check_report *c)
{
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD) {
                const char *flag = pods_flag_value(pod_of(o), "mark-dead-pods");
                bool is_on = false;

                if (flag && pods_is_controller(pod_of(o)) && flags_parse_bool(&is_on, flag) && is_on)
                        return true;
        }
        return false;
}

/* Returns the denied verbs of an RBAC rule, such as "list, watch", or "" if none is denied. */
static const char *missing_verbs(struct check_report *c, const struct cli_check_probes *probes, size_t rule)
{
        const char *verb, *text = "";
        size_t len;

        for (unsigned i = 0; (verb = check_rbac_verb(&check_rbac_rules[rule], i, &len)); i++)
                if ((probes->permissions[rule].known & ~probes->permissions[rule].allowed) >> i & 1)
                        text = bounded_printf(
                                c->model->arena, "%s%s%.*s", text, text[0] ? ", " : "", (int)len, verb);
        return text;
}

static bool is_needed(const struct check_report *c, const struct check_rbac_rule *rule)
{
        bool needs_bgp = c->model->bgp.is_used && !pods_bgp_disabled(c->model->snap);

        return needs_bgp || !check_rbac_is_bgp(rule);
}

struct check_rbac_counts {
        size_t n_known, n_denied; /* Numbers of rules. */
        size_t n_pending; /* The denied rules that MetalLB does not need, while it has not been replaced. */
};

/* Adds a row for each rule of @component that is denied and not pending. */
static struct check_rbac_counts check_component_permissions(
        struct check_report *c, const struct cli_check_probes *probes, const char *component)
{
        size_t n_rules = marks_dead_pods(c) ? CHECK_RBAC_N_RULES : CHECK_RBAC_N_DEFAULT_RULES;
        const struct migration_source from = migration_source_of(c->model);
        struct check_rbac_counts counts = { 0 };

        for (size_t i = 0; i < n_rules; i++) {
                const char *verbs = missing_verbs(c, probes, i), *impact = check_rbac_rules[i].impact;
                const bool is_pending = impact && migration_source_is_untouched(&from);

                if (strcmp(check_rbac_rules[i].component, component) != 0)
                        continue;
                if (!is_needed(c, &check_rbac_rules[i]))
                        continue;
                counts.n_known += probes->permissions[i].known != 0;
                if (verbs[0] == '\0')
                        continue;
                counts.n_denied++;
                counts.n_pending += is_pending;
                if (is_pending)
                        continue;
                check_add_row(c, impact ? CHECK_WARN : CHECK_FAIL, "RBAC",
                        "the %s lacks permission to %s %s: %s. Apply the RBAC rules of the chart or manifests",
                        component, verbs, check_rbac_rules[i].resource, impact ? impact : "it cannot run");
        }
        return counts;
}

static void check_permissions(struct check_report *c, const struct cli_check_probes *probes)
{
        static const char *const unchecked[2][2] = { { NULL, "speakers" },
                { "the controller", "controller and speakers" } };
        const bool has_speakers = !c->model->speakers_disabled;
        struct check_rbac_counts controller, speaker = { 0 };
        const char *whom;

        if (!probes) {
                check_add_row(c, CHECK_UNKNOWN, "RBAC", "not checked: this requires a live cluster");
                return;
        }
        controller = check_component_permissions(c, probes, "controller");
        if (has_speakers)
                speaker = check_component_permissions(c, probes, "speaker");
        if (controller.n_pending + speaker.n_pending > 0)
                check_add_row(c, CHECK_NOTE, "RBAC",
                        "MetalLB's roles lack %zu of metallb-c's permissions. The migration adds them",
                        controller.n_pending + speaker.n_pending);
        whom = unchecked[controller.n_known == 0][has_speakers && speaker.n_known == 0];
        if (whom)
                check_add_row(c, CHECK_UNKNOWN, "RBAC",
                        "not checked for %s: you lack permission to create SubjectAccessReviews, or the ServiceAccount was not found",
                        whom);
        else if (controller.n_denied + speaker.n_denied == 0)
                check_add_row(c, CHECK_OK, "RBAC", "the controller %s all required permissions",
                        has_speakers ? "and the speakers have" : "has");
}

static void check_images(struct check_report *c)
{
        const char *nodes = "";
        size_t n = 0;

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD) {
                const struct pod *p = pod_of(o);
                const bool is_stuck = p->lacks_image && (pods_is_speaker(p) || pods_is_controller(p));

                if (!is_stuck)
                        continue;
                if (++n <= MISSING_IMAGES_MAX)
                        nodes = append_name(
                                c, nodes, bounded_printf(c->model->arena, "%s on node %s", o->name, p->node));
        }
        if (n > 0)
                check_add_row(c, CHECK_FAIL, "images",
                        "the kubelet cannot use the image for %s%s. If your Helm values or kustomization lack the images that `make cluster-images` prints, add them. If it was never loaded, as on a node that joined later, repeat the command that loaded it: `make deploy`, or `make cluster-images` and then apply the images that it prints. If the kubelet has imagePullCredentialsVerificationPolicy: AlwaysVerify, change that or use a registry",
                        nodes, n > MISSING_IMAGES_MAX ? " and others" : "");
}

static size_t count_ready_controllers(const struct check_report *c)
{
        size_t n = 0;

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD)
                n += pods_is_controller(pod_of(o)) && pod_of(o)->ready;
        return n;
}

static void check_pods(struct check_report *c)
{
        size_t controllers = count_ready_controllers(c), speakers = 0, n_ready = 0;
        const char *pod_security = diagnose_pod_security(c->model);

        if (c->model->speakers_disabled)
                check_add_row(
                        c, CHECK_OK, "speakers", PODS_SPEAKERS_DISABLED ", so announcements are not checked");
        else if (pod_security)
                check_add_row(c, CHECK_FAIL, "Pod Security", "%s", pod_security);
        if (!snapshot_knows(c->model->snap, SNAP_POD)) {
                check_add_row(c, CHECK_UNKNOWN, "pods", "Pods in %s could not be read", c->model->snap->ns);
                return;
        }
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_POD) {
                speakers += pods_is_speaker(pod_of(o));
                n_ready += pods_is_speaker(pod_of(o)) && pod_of(o)->ready;
        }
        check_images(c);
        if (controllers > 0)
                check_add_row(c, CHECK_OK, "controller", "%zu ready in namespace %s", controllers,
                        c->model->snap->ns);
        else
                check_add_row(c, CHECK_FAIL, "controller",
                        "no controller Pod is ready. See `kubectl get pods -n %s`", c->model->snap->ns);
        if (c->model->speakers_disabled)
                return;
        if (n_ready == 0)
                check_add_row(c, CHECK_FAIL, "speakers", "%s", diagnose_no_speaker(c->model));
        else
                check_add_row(c, n_ready < speakers ? CHECK_WARN : CHECK_OK, "speakers",
                        "%zu of %zu ready, on %zu nodes%s", n_ready, speakers, c->model->tables->n_nodes,
                        n_ready < speakers ? ". `kubectl metallb speakers` shows which are not" : "");
}

/* Returns the fix if @message says that the network keeps the API server from MetalLB's webhook, or else "".
 * A controller must be ready, because the calls also fail while none is. "proxy error from" is what k3s reports. */
static const char *unreachable_webhook_fix(const struct check_report *c, const char *message)
{
        static const char *const causes[] = { "deadline exceeded", "i/o timeout", "Client.Timeout",
                "no route to host", "connection refused", "proxy error from" };
        const char *call = strstr(message, "metallb.io\": failed to call webhook");

        if (count_ready_controllers(c) == 0)
                return "";
        for (size_t i = 0; call && i < ARRAY_LEN(causes); i++)
                if (strstr(call, causes[i]))
                        return ". Let the API server reach the controller's port 9443";
        return "";
}

/* Tests the admission webhook by evaluating the response to a dry run that creates an invalid pool. The API
 * server's message is searched for "denied the request" to tell MetalLB's webhook apart from other webhooks
 * and from other errors. */
static void check_admission(struct check_report *c, const struct cli_check_probes *probes, bool has_hook)
{
        const char *message = probes ? probes->dry_run_message : "";

        if (!probes || probes->dry_run_status < 0)
                check_add_row(c, CHECK_UNKNOWN, "admission", "not checked: this requires a live cluster");
        else if (strstr(message, "metallb.io\" denied the request"))
                check_add_row(c, CHECK_OK, "admission",
                        "the webhook rejects an invalid pool (tested with a dry run)");
        else if (probes->dry_run_status == 403 || strstr(message, "denied the request"))
                check_add_row(
                        c, CHECK_UNKNOWN, "admission", "the dry run did not reach the webhook: %s", message);
        else if (probes->dry_run_status / 100 != 2)
                check_add_row(c, CHECK_FAIL, "admission", "pools cannot be changed: %s%s",
                        message[0] ? message : "the API server does not respond",
                        unreachable_webhook_fix(c, message));
        else if (has_hook)
                check_add_row(c, CHECK_FAIL, "admission",
                        "an invalid pool would be accepted, because the webhook does not respond. Check the controller's log, and let the API server reach its port 9443");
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
        SNAPSHOT_FOREACH (o, s, SNAP_WEBHOOK) {
                const char *to = snapshot_summary_of(o)->text, *slash = strchr(to, '/');
                bool usable = false;

                if (!slash || (size_t)(slash - to) != strlen(s->ns) || strncmp(to, s->ns, strlen(s->ns)) != 0)
                        continue;
                n++;
                SNAPSHOT_FOREACH (e, s, SNAP_ENDPOINTSLICE)
                        usable |= strcmp(e->ns, s->ns) == 0 &&
                                strcmp(endpointslice_of(e)->service, slash + 1) == 0 &&
                                eligibility_count_endpoints(endpointslice_of(e), NULL) > 0;
                if (!snapshot_summary_of(o)->is_ok)
                        check_add_row(c, CHECK_FAIL, "webhook",
                                "%s has no caBundle, so pools cannot be changed. Check the controller's log",
                                o->name);
                else if (!usable && snapshot_knows(s, SNAP_ENDPOINTSLICE))
                        check_add_row(c, CHECK_FAIL, "webhook",
                                "%s: Service %s has no ready endpoint. Check the controller's Pod", o->name,
                                to);
                else
                        check_add_row(c, CHECK_OK, "webhook", "%s is served by Service %s", o->name, to);
        }
        if (n == 0)
                check_add_row(c, CHECK_WARN, "webhook",
                        "not installed, so invalid pools and L2Advertisements are accepted");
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
                                return bounded_printf(m->arena, "%s: %s",
                                        ip_format(&s->report->anomalies[k].ip, ip),
                                        diagnose_describe_selftest(m, s, &s->report->anomalies[k]));
        }
        return NULL;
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
        CLEANUP(json_deletep) cJSON *conf = NULL;
        bool known = text[0] != '\0' && yaml_parse(&conf, text, strlen(text), NULL) == 0, strict = false;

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

/* Returns true if @o is in the install namespace. That namespace may be kube-system, so @o may still be
 * unrelated to MetalLB. */
static bool is_in_install_namespace(const struct check_report *c, const struct object *o)
{
        return !c->not_installed && strcmp(o->ns, c->model->snap->ns) == 0;
}

static const struct {
        const char *image, *name;
} balancers[] = { { "kube-vip", "kube-vip" }, { "klipper-lb", "k3s ServiceLB" }, { "purelb", "PureLB" },
        { "openelb", "OpenELB" }, { "porter-manager", "OpenELB" }, { "loxilb", "LoxiLB" },
        { "metallb/controller", "MetalLB" }, { "metallb/speaker", "MetalLB" } };

bool cli_check_reports_workload(const struct snapshot *s, const struct object *o)
{
        for (size_t i = 0; i < ARRAY_LEN(balancers); i++)
                if (strstr(snapshot_summary_of(o)->text, balancers[i].image))
                        return true;
        return workloads_uses_host_port(o, workloads_memberlist_port(s));
}

static void check_other_load_balancers(struct check_report *c)
{
        const char *last = "";
        size_t n = 0;

        if (!snapshot_knows(c->model->snap, SNAP_WORKLOAD)) {
                check_add_row(c, CHECK_UNKNOWN, "other controllers",
                        "Deployments and DaemonSets could not be read");
                return;
        }
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_WORKLOAD) {
                for (size_t i = 0; i < ARRAY_LEN(balancers); i++) {
                        if (!strstr(snapshot_summary_of(o)->text, balancers[i].image) ||
                                (is_in_install_namespace(c, o) && strcmp(balancers[i].name, "MetalLB") == 0))
                                continue;
                        if (strcmp(last, balancers[i].name) != 0)
                                check_add_row(c, CHECK_FAIL, "other controllers",
                                        "%s in %s/%s also assigns external IPs. %s", balancers[i].name, o->ns,
                                        o->name,
                                        strcmp(balancers[i].image, "klipper-lb") == 0
                                                ? "Disable it with `k3s server --disable servicelb`"
                                                : "Disable it, or give each load balancer its own loadBalancerClass");
                        last = balancers[i].name;
                        n++;
                        break;
                }
        }
        if (n == 0)
                check_add_row(c, CHECK_OK, "other controllers", "no other known load balancer was found");
}

/* Returns the report entry that shows another host using the IP, or NULL. Stores its speaker in @ret_by. As in
 * `why`, only entries about the node that announces the IP now are considered. */
static const struct nodereport_address *find_conflict(
        const struct model *m, const struct model_address *a, const struct model_speaker **ret_by)
{
        const char *announcer = model_announcer(m, a->claims->service, ANNOUNCEMENT_LAYER2, "");

        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct model_speaker *s = &m->speakers[i];
                const struct nodereport *r = s->alive ? s->report : NULL;

                for (size_t k = 0; r && k < r->n_blocked + r->n_anomalies; k++) {
                        const struct nodereport_address *x =
                                k < r->n_blocked ? &r->blocked[k] : &r->anomalies[k - r->n_blocked];
                        const char *owner = k < r->n_blocked ? s->node : x->node;

                        *ret_by = s;
                        if (ip_equal(&x->ip, &a->ip) && diagnose_is_ip_conflict(m, x) &&
                                (announcer[0] == '\0' || owner[0] == '\0' || strcmp(owner, announcer) == 0))
                                return x;
                }
        }
        return NULL;
}

static void check_ip_conflicts(struct check_report *c)
{
        bool any_report = false;
        size_t n = 0;

        for (size_t i = 0; i < c->model->tables->n_nodes; i++)
                any_report |= c->model->speakers[i].alive && c->model->speakers[i].report;
        for (const struct model_address *a = c->model->addresses; a; a = a->hh.next) {
                const struct model_speaker *by = NULL;
                const struct nodereport_address *x = find_conflict(c->model, a, &by);
                char ip[IP_TEXT_MAX];

                if (x && n++ < CONFLICTS_MAX)
                        check_add_row(c, CHECK_FAIL, "IP conflicts", "%s of Service %s: %s",
                                ip_format(&a->ip, ip), a->claims->service->key,
                                diagnose_describe_selftest(c->model, by, x));
        }
        if (n > CONFLICTS_MAX)
                check_add_row(c, CHECK_FAIL, "IP conflicts", "... and %zu more", n - CONFLICTS_MAX);
        if (n == 0)
                check_add_row(c, any_report ? CHECK_OK : CHECK_UNKNOWN, "IP conflicts", "%s",
                        any_report ? "no speaker reports another host with an assigned IP"
                                   : "no speaker has published a report");
}

/* ---- Advertisements ---- */

/* A pool without a valid advertisement is a failure if a Service has one of its IPs or if no pool is
 * advertised. Otherwise it may be a spare pool, and is a warning. Returns 0 or ERR_TOO_BIG. */
static int check_advertisements(struct check_report *c)
{
        struct model *m = c->model;
        const struct snapshot_list *l = m->snap->lists;
        CLEANUP(announced_speakers_fini) struct announced_speakers speakers = { .arena = NULL };
        const struct diagnose_l2adv_input input = diagnose_l2adv_input_of(m->snap, &speakers);
        struct diagnose_l2adv_result result;
        const char *kinds = diagnose_advertisement_kinds(m->bgp.is_used);
        size_t n_advertised = 0;

        if (l[SNAP_POOL].n == 0)
                return 0;
        if (l[SNAP_L2ADV].n + l[SNAP_BGPADV].n == 0) {
                check_add_row(c, CHECK_FAIL, "advertisements",
                        "no IP is announced, because namespace %s has no %s%s. Create one there", m->snap->ns,
                        kinds, diagnose_describe_misplaced(m, SNAP_L2ADV));
                return 0;
        }
        if (announced_collect_speakers_from_model(&speakers, m) < 0)
                return ERR_TOO_BIG;
        model_load_ipam(m);
        SNAPSHOT_FOREACH (o, m->snap, SNAP_POOL) {
                diagnose_l2adv_pool(&result, &input, pool_of(o));
                n_advertised += result.ok;
        }
        SNAPSHOT_FOREACH (o, m->snap, SNAP_POOL) {
                struct ipam_pool_info info;
                bool is_used = ipam_pool_get(m->ipam, o->name, &info) && info.n_services > 0;

                diagnose_l2adv_pool(&result, &input, pool_of(o));
                if (!result.ok)
                        check_add_row(c, is_used || n_advertised == 0 ? CHECK_FAIL : CHECK_WARN,
                                "advertisements", "pool %s: %s", o->name, result.message);
        }
        if (n_advertised == l[SNAP_POOL].n)
                check_add_row(c, CHECK_OK, "advertisements", "every pool has a valid %s", kinds);
        return 0;
}

/* ---- Nodes ---- */

static void check_exclude_label(struct check_report *c)
{
        const char *names = "";
        size_t n = 0;

        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_NODE) {
                if (!node_of(o)->excluded)
                        continue;
                n++;
                if (n <= 5)
                        names = append_name(c, names, o->name);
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
                const bool is_speaker =
                        strstr(o->name, "speaker") || strstr(snapshot_summary_of(o)->text, "speaker");
                const bool is_own = is_speaker && is_in_install_namespace(c, o);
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
        if (!marks_dead_pods(c)) {
                check_add_row(c, CHECK_NOTE, "dead nodes",
                        "their Pods get new connections for about 50 s. Set the chart value controller.markDeadPods=true, or use externalTrafficPolicy: Local");
                return;
        }
        SNAPSHOT_FOREACH (o, c->model->snap, SNAP_NODE) {
                if (!node_of(o)->unready && count_watchers(c->model, o->name) < MIN(n_nodes - 1, (size_t)2) &&
                        n_unwatched++ < 5)
                        names = append_name(c, names, o->name);
        }
        if (n_unwatched == 0)
                check_add_row(
                        c, CHECK_OK, "dead nodes", "their Pods are marked as not ready (--mark-dead-pods)");
        else
                check_add_row(c, CHECK_WARN, "dead nodes",
                        "too few speakers watch %zu of %zu nodes (%s). Run all speakers with --report-dead-nodes, and open TCP port 9, 7946 or 10250 between the nodes",
                        n_unwatched, n_nodes, names);
}

/* Checks what the speakers need from the nodes and from each other. */
static void check_nodes(struct check_report *c)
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

/* Returns 0 or ERR_TOO_BIG. */
static int check_announcements(struct check_report *c)
{
        bool runs_l2 = !c->not_installed && !snapshot_uses_only_bgp(c->model->snap);

        if (c->model->speakers_disabled)
                return 0;
        if (runs_l2)
                check_ip_conflicts(c);
        check_bgp(c);
        check_migration(c);
        check_metallb_return(c);
        return model_lacks_bgp_advertisements(c->model) ? 0 : check_advertisements(c);
}

int cli_cmd_check(
        struct cli_output *out, struct model *m, const struct cli_check_probes *probes, struct err *e)
{
        struct check_report c = { .model = m,

                .not_installed = m->snap->lists[SNAP_POOL].state == SNAP_NOT_SERVED };

        (void)e;
        if (c.not_installed) {
                check_add_row(&c, CHECK_OK, "installation", "not installed yet; checking the prerequisites");
        } else {
                check_permissions(&c, probes);
                check_metallb_permissions(&c, probes);
                check_pods(&c);
                check_admission(&c, probes, check_webhooks(&c));
        }
        if (!m->speakers_disabled)
                check_nodes(&c);
        check_other_load_balancers(&c);
        check_ranges(&c);
        if (check_announcements(&c) < 0)
                return ERR_TOO_BIG;
        check_print(out, &c);
        return c.worst == CHECK_FAIL ? CLI_EXIT_FINDINGS : CLI_EXIT_OK;
}
