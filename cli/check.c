/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `kubectl metallb check`, except for the checks of pool ranges in check_ranges.c. */
#include "cli/check.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/yaml.h"

void check_row(struct check *c, enum mark mark, const char *what, const char *fmt, ...)
{
        static const char *const words[] = { "ok", "unknown", "warning", "FAIL" };
        static const enum tint tints[] = { TINT_GOOD, TINT_DIM, TINT_WARN, TINT_BAD };
        struct err text;
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(text.text, sizeof(text.text), fmt, ap); /* Truncation is acceptable. */
        va_end(ap);
        grid_row(&c->g);
        grid_cell(&c->g, tints[mark], "%s", words[mark]);
        grid_cell(&c->g, TINT_NONE, "%s", what);
        grid_cell(&c->g, TINT_NONE, "%s", text.text);
        c->worst = MAX(c->worst, mark);
}

static const char *listed(struct check *c, const char *list, const char *name)
{
        return arena_printf(c->w->a, "%s%s%s", list, list[0] ? ", " : "", name);
}

/* ---- The installation ---- */

/* Returns the denied verbs of an RBAC rule, such as "list, watch", or "" if none is denied. */
static const char *missing(struct check *c, const struct check_asked *asked, size_t right)
{
        const char *verb, *text = "";
        size_t len;

        for (unsigned i = 0; (verb = right_verb(&rights[right], i, &len)); i++)
                if ((asked->rights[right].known & ~asked->rights[right].allowed) >> i & 1)
                        text = arena_printf(c->w->a, "%s%s%.*s", text, text[0] ? ", " : "", (int)len, verb);
        return text;
}

static void check_rights(struct check *c, const struct check_asked *asked)
{
        size_t of_controller = 0, of_speaker = 0, denied = 0;

        for (size_t i = 0; asked && i < RIGHTS; i++) {
                const char *verbs = missing(c, asked, i), *without = rights[i].without;

                *(rights[i].who[0] == 's' ? &of_speaker : &of_controller) += asked->rights[i].known != 0;
                if (verbs[0] == '\0')
                        continue;
                denied++;
                check_row(c, without ? MARK_WARN : MARK_FAIL, "RBAC", "the %s may not %s %s: %s",
                        rights[i].who, verbs, rights[i].resource,
                        without ? without : "it cannot do its work");
        }
        if (!asked)
                check_row(c, MARK_UNKNOWN, "RBAC", "not asked without a cluster");
        else if (of_controller == 0 || of_speaker == 0)
                check_row(c, MARK_UNKNOWN, "RBAC",
                        "what %s may do: who asks is not allowed to, or nothing tells the account",
                        of_controller > 0        ? "speakers"
                                : of_speaker > 0 ? "the controller"
                                                 : "controller and speakers");
        else if (denied == 0)
                check_row(c, MARK_OK, "RBAC", "controller and speakers may do what they need");
}

static void check_pods(struct check *c)
{
        size_t controllers = 0, speakers = 0, n_ready = 0;

        if (!snapshot_knows(c->w->s, SNAP_POD)) {
                check_row(c, MARK_UNKNOWN, "pods", "pods in %s could not be read", c->w->s->ns);
                return;
        }
        SNAPSHOT_FOREACH(o, c->w->s, SNAP_POD)
        {
                controllers += pod_is_controller(pod_of(o)) && pod_of(o)->ready;
                speakers += pod_is_speaker(pod_of(o));
                n_ready += pod_is_speaker(pod_of(o)) && pod_of(o)->ready;
        }
        check_row(c, controllers > 0 ? MARK_OK : MARK_FAIL, "controller", "%zu ready in namespace %s",
                controllers, c->w->s->ns);
        check_row(c,
                n_ready == 0                 ? MARK_FAIL
                        : n_ready < speakers ? MARK_WARN
                                             : MARK_OK,
                "speakers", "%zu of %zu ready, on %zu nodes", n_ready, speakers, c->w->t->n_nodes);
}

/* Evaluates the response to the dry run that creates an invalid pool. The API server's message is searched
 * for "denied the request" to tell MetalLB's webhook apart from other webhooks and from other errors. */
static void check_admission(struct check *c, const struct check_asked *asked, bool has_hook)
{
        const char *words = asked ? asked->refusal : "";

        if (!asked || asked->offered < 0)
                check_row(c, MARK_UNKNOWN, "admission", "not asked without a cluster");
        else if (strstr(words, "metallb.io\" denied the request"))
                check_row(c, MARK_OK, "admission", "a wrong pool is refused (a dry run: nothing was stored)");
        else if (asked->offered == 403 || strstr(words, "denied the request"))
                check_row(c, MARK_UNKNOWN, "admission", "nobody could offer a wrong pool: %s", words);
        else if (asked->offered / 100 != 2)
                check_row(c, MARK_FAIL, "admission", "pools cannot be changed: %s",
                        words[0] ? words : "the API server does not answer");
        else if (has_hook)
                check_row(c, MARK_FAIL, "admission",
                        "a wrong pool would be stored: the webhook does not answer");
}

/* Checks the ValidatingWebhookConfigurations. Returns true if this installation has one, or if they cannot be
 * read. */
static bool check_webhooks(struct check *c)
{
        const struct snapshot *s = c->w->s;
        size_t n = 0;

        if (!snapshot_knows(s, SNAP_WEBHOOK)) {
                check_row(c, MARK_UNKNOWN, "webhook", "webhook configurations could not be read");
                return true;
        }
        SNAPSHOT_FOREACH(o, s, SNAP_WEBHOOK)
        {
                const char *to = fact_of(o)->text, *slash = strchr(to, '/');
                bool usable = false;

                if (!slash || (size_t)(slash - to) != strlen(s->ns) || strncmp(to, s->ns, strlen(s->ns)) != 0)
                        continue;
                n++;
                SNAPSHOT_FOREACH(e, s, SNAP_SLICE)
                usable |= strcmp(e->ns, s->ns) == 0 && strcmp(slice_of(e)->service, slash + 1) == 0 &&
                        claim_has_usable(slice_of(e));
                if (!fact_of(o)->is_fine)
                        check_row(c, MARK_FAIL, "webhook", "%s has no caBundle: pools cannot be changed",
                                o->name);
                else if (!usable && snapshot_knows(s, SNAP_SLICE))
                        check_row(c, MARK_FAIL, "webhook", "%s: no ready endpoint behind Service %s", o->name,
                                to);
                else
                        check_row(c, MARK_OK, "webhook", "%s is served by Service %s", o->name, to);
        }
        if (n == 0)
                check_row(c, MARK_WARN, "webhook",
                        "none for this installation: mistakes are stored as they are");
        return n > 0;
}

/* ---- Other sources of ARP replies and IPs ---- */

/* Describes a node whose speaker reports that the kernel replies for an IP that another node announces.
 * Returns NULL if there is no such report. */
static const char *kernel_heard(struct outlook *w)
{
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct outlook_speaker *s = &w->speakers[i];
                char ip[IP_TEXT_MAX];

                for (size_t k = 0; s->lives && s->report && k < s->report->n_wrong; k++)
                        if (s->report->wrong[k].why == NODEREPORT_KERNEL)
                                return arena_printf(w->a, "%s: %s", ip_format(&s->report->wrong[k].ip, ip),
                                        judge_heard(w, s, &s->report->wrong[k]));
        }
        return NULL;
}

/* Checks kube-proxy's strictARP setting. A speaker's observation overrides a configuration that looks
 * correct, because the ConfigMap may not exist or kube-proxy may not have loaded it yet. */
static void check_kube_proxy(struct check *c)
{
        const struct object *o = snapshot_find(c->w->s, SNAP_CONFIGMAP, "kube-system", "kube-proxy");
        const char *text = o ? fact_of(o)->text : "", *heard = kernel_heard(c->w), *mode;
        CLEANUP(json_deletep) cJSON *conf = NULL;
        bool known = text[0] != '\0' && yaml_parse(&conf, text, strlen(text), NULL) == 0, strict = false;

        mode = json_str_at(conf, "mode", "");
        (void)json_bool(json_at(conf, "ipvs"), "strictARP", &strict);
        if (strcmp(mode, "ipvs") == 0 && !strict)
                check_row(c, MARK_FAIL, "strictARP",
                        "kube-proxy is in mode ipvs without strictARP: every node answers for every address");
        else if (heard)
                check_row(c, MARK_FAIL, "strictARP", "%s", heard);
        else if (!known)
                check_row(c, MARK_UNKNOWN, "strictARP",
                        text[0] ? "the configuration of kube-proxy cannot be read"
                                : "no ConfigMap kube-system/kube-proxy that can be read");
        else
                check_row(c, MARK_OK, "strictARP", "kube-proxy is in mode %s%s", mode[0] ? mode : "iptables",
                        strcmp(mode, "ipvs") == 0 ? " with strictARP" : "");
}

/* Returns true if @o is in the install namespace. That namespace may be kube-system, so @o may still be
 * unrelated to MetalLB. */
static bool is_beside_us(const struct check *c, const struct object *o)
{
        return !c->is_early && strcmp(o->ns, c->w->s->ns) == 0;
}

static void check_rivals(struct check *c)
{
        static const struct {
                const char *part, *name;
        } rivals[] = { { "kube-vip", "kube-vip" }, { "klipper-lb", "ServiceLB of k3s" },
                { "purelb", "PureLB" }, { "openelb", "OpenELB" }, { "porter-manager", "OpenELB" },
                { "loxilb", "LoxiLB" }, { "metallb/controller", "MetalLB" },
                { "metallb/speaker", "MetalLB" } };
        const char *last = "";
        size_t n = 0;

        if (!snapshot_knows(c->w->s, SNAP_WORKLOAD)) {
                check_row(
                        c, MARK_UNKNOWN, "other controllers", "Deployments and DaemonSets could not be read");
                return;
        }
        SNAPSHOT_FOREACH(o, c->w->s, SNAP_WORKLOAD)
        {
                for (size_t i = 0; i < ARRAY_LEN(rivals); i++) {
                        if (!strstr(fact_of(o)->text, rivals[i].part) ||
                                (is_beside_us(c, o) && strcmp(rivals[i].name, "MetalLB") == 0))
                                continue;
                        if (strcmp(last, rivals[i].name) != 0)
                                check_row(c, MARK_FAIL, "other controllers",
                                        "%s in %s/%s gives out addresses too", rivals[i].name, o->ns,
                                        o->name);
                        last = rivals[i].name;
                        n++;
                        break;
                }
        }
        if (n == 0)
                check_row(c, MARK_OK, "other controllers", "none is known to this check");
}

/* ---- Nodes ---- */

static void check_labels(struct check *c)
{
        const char *names = "";
        size_t n = 0;

        SNAPSHOT_FOREACH(o, c->w->s, SNAP_NODE)
        {
                if (!node_of(o)->excluded)
                        continue;
                n++;
                if (n <= 5)
                        names = listed(c, names, o->name);
        }
        if (n == 0 || c->w->all_nodes)
                check_row(c, MARK_OK, "exclude label", "%s",
                        n == 0 ? "no node carries it" : "ignored by the speakers (--ignore-exclude-lb)");
        else
                check_row(c, n == c->w->t->n_nodes ? MARK_FAIL : MARK_WARN, "exclude label",
                        "%zu of %zu nodes never announce (%s): " NODE_EXCLUDE_LABEL, n, c->w->t->n_nodes,
                        names);
}

/* Looks for other workloads that use host port 7946. Whether a firewall blocks the port cannot be seen until
 * speakers are running. */
static void check_port(struct check *c)
{
        size_t n = 0;

        SNAPSHOT_FOREACH(o, c->w->s, SNAP_WORKLOAD)
        {
                if (fact_of(o)->is_fine ||
                        (is_beside_us(c, o) &&
                                (strstr(o->name, "speaker") || strstr(fact_of(o)->text, "speaker"))))
                        continue;
                n++;
                check_row(c, MARK_FAIL, "port 7946", "%s/%s takes it on its nodes, and speakers need it",
                        o->ns, o->name);
        }
        if (n == 0 && c->is_early)
                check_row(c, MARK_UNKNOWN, "port 7946",
                        "speakers will need it: open TCP and UDP 7946 between all nodes");
}

/* Infers from the speakers' membership reports whether the memberlist port 7946 is open between the nodes. */
static void check_gossip(struct check *c)
{
        size_t reports = 0, apart = 0;

        for (size_t i = 0; i < c->w->t->n_nodes; i++) {
                const struct outlook_speaker *by = &c->w->speakers[i];
                const struct nodereport *r = by->report;
                const char *alone;

                if (!r || !r->has_ring || !by->lives)
                        continue;
                reports++;
                alone = judge_isolation(c->w, by, by->node);
                if (alone && apart++ < ANSWER_APART)
                        check_row(c, MARK_FAIL, "port 7946", "%s", alone);
                for (size_t k = 0; k < r->n_members && !alone; k++) {
                        const struct outlook_speaker *s = outlook_speaker(c->w, r->members[k].name);

                        if (!s || !s->pod || !s->pod->ready || r->members[k].life == NODEREPORT_ALIVE)
                                continue;
                        if (apart++ >= ANSWER_APART)
                                continue;
                        check_row(c, MARK_FAIL, "port 7946",
                                "%s sees %s %s although its pod is ready: TCP and UDP 7946 open?", by->node,
                                s->node, nodereport_life_name(r->members[k].life));
                }
        }
        if (apart > ANSWER_APART)
                check_row(c, MARK_FAIL, "port 7946", "... and %zu more like that", apart - ANSWER_APART);
        if (reports == 0)
                check_row(c, MARK_UNKNOWN, "port 7946", "no speaker tells about its ring");
        else if (apart == 0)
                check_row(c, MARK_OK, "port 7946", "the %zu speakers that tell reach each other", reports);
}

int answer_check(struct page *p, struct outlook *w, const struct check_asked *asked, struct err *e)
{
        struct check c = {
                .w = w, .g = GRID_INIT(p), .is_early = w->s->lists[SNAP_POOL].have == SNAP_UNSERVED
        };

        (void)e;
        if (c.is_early) {
                check_row(&c, MARK_OK, "installation", "there is none yet: this is what it would find");
        } else {
                check_rights(&c, asked);
                check_pods(&c);
                check_admission(&c, asked, check_webhooks(&c));
        }
        check_kube_proxy(&c);
        check_port(&c);
        if (!c.is_early)
                check_gossip(&c);
        check_labels(&c);
        check_rivals(&c);
        check_ranges(&c);
        if (!arena_ok(w->a))
                return -ENOMEM;
        grid_print(&c.g, 0);
        return c.worst == MARK_FAIL ? ANSWER_FOUND : ANSWER_FINE;
}
