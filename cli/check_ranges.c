/* SPDX-License-Identifier: Apache-2.0 */
/* The range checks of `kubectl metallb check`. All IPs and networks that the cluster uses are collected in
 * one list, and each range of each pool is compared with that list and with the node subnets. */
#include <stdlib.h>
#include <string.h>

#include "cli/check.h"
#include "common/base/yaml.h"
#include "common/diagnose/link_rank.h"

#define ROWS_MAX 5 /* Maximum number of rows per pool, because a pool may have thousands of ranges. */

enum kind { POD_NET, POD_CIDR, SERVICE_NET, CLUSTER_IP, NODE_IP, KINDS };

struct taken {
        enum kind kind;
        struct ip_range range;
        /* The Service or Node that uses the range; NULL for a cluster-wide network. */
        const struct object *by;
        const char *net; /* The range in CIDR notation; NULL for a single IP. */
};

struct takens {
        struct check *c;
        struct taken *v;
        size_t n, room;
};

/* ---- Collecting the ranges in use ---- */

static void take_net(struct takens *t, enum kind kind, const struct ip_prefix *net, const struct object *by)
{
        char ip[IP_TEXT_MAX];

        if (t->n < t->room)
                t->v[t->n++] = (struct taken){ kind, ip_prefix_range(net), by,
                        arena_printf(t->c->w->a, "%s/%u", ip_format(&net->ip, ip), net->len) };
}

static void take_ip(struct takens *t, enum kind kind, const struct ip *ip, const struct object *by)
{
        if (t->n < t->room)
                t->v[t->n++] = (struct taken){ kind, { *ip, *ip }, by, NULL };
}

/* Adds a comma-separated list of prefixes, such as "10.96.0.0/12". */
static void take_nets(struct takens *t, enum kind kind, const char *text)
{
        while (text[0] != '\0') {
                size_t n = strcspn(text, ",");
                const char *one = arena_dup_n(t->c->w->a, text, n);
                struct ip_prefix net;

                text += n + (text[n] == ',');
                if (one && ip_prefix_parse(&net, one, NULL) == 0)
                        take_net(t, kind, &net, NULL);
        }
}

/* Adds the Pod and Service networks from the kubeadm configuration, and the ServiceCIDRs that newer API
 * servers provide. */
static void take_cluster(struct takens *t)
{
        const struct snapshot *s = t->c->w->s;
        const struct object *o = snapshot_find(s, SNAP_CONFIGMAP, "kube-system", "kubeadm-config");
        CLEANUP(json_deletep) cJSON *conf = NULL;

        if (o && yaml_parse(&conf, fact_of(o)->text, strlen(fact_of(o)->text), NULL) == 0) {
                take_nets(t, POD_NET, json_str_at(conf, "networking.podSubnet", ""));
                take_nets(t, SERVICE_NET, json_str_at(conf, "networking.serviceSubnet", ""));
        }
        SNAPSHOT_FOREACH(cidr, s, SNAP_CIDR)
        take_nets(t, SERVICE_NET, fact_of(cidr)->text);
}

static void take_node(struct takens *t, const struct object *o)
{
        const struct node *n = node_of(o);

        for (size_t i = 0; i < n->n_addresses; i++)
                take_ip(t, NODE_IP, &n->addresses[i], o);
        for (size_t i = 0; i < n->n_pod_cidrs; i++)
                take_net(t, POD_CIDR, &n->pod_cidrs[i], o);
}

static void take_service(struct takens *t, const struct object *o)
{
        const struct str_list *l = &service_of(o)->cluster_ips;
        struct ip ip;

        for (size_t i = 0; i < l->n; i++)
                if (ip_parse(&ip, l->v[i]) == 0)
                        take_ip(t, CLUSTER_IP, &ip, o);
}

static void take_all(struct takens *t)
{
        const struct snapshot *s = t->c->w->s;

        t->room = 64;
        SNAPSHOT_FOREACH(o, s, SNAP_NODE)
        t->room += node_of(o)->n_addresses + node_of(o)->n_pod_cidrs;
        SNAPSHOT_FOREACH(o, s, SNAP_SERVICE)
        t->room += service_of(o)->cluster_ips.n;
        t->v = arena_calloc(t->c->w->a, t->room, sizeof(*t->v));
        if (!t->v)
                return;
        take_cluster(t);
        SNAPSHOT_FOREACH(o, s, SNAP_NODE)
        take_node(t, o);
        SNAPSHOT_FOREACH(o, s, SNAP_SERVICE)
        take_service(t, o);
}

/* ---- Messages ---- */

/* Formats range @i of the pool. The text from the spec is used if all entries of the spec could be parsed. */
static const char *range_text(struct outlook *w, const struct pool *p, size_t i)
{
        char a[IP_TEXT_MAX], b[IP_TEXT_MAX];

        if (p->addresses.n == p->n_ranges)
                return p->addresses.v[i];
        return arena_printf(
                w->a, "%s-%s", ip_format(&p->ranges[i].first, a), ip_format(&p->ranges[i].last, b));
}

static const char *taken_text(struct outlook *w, const struct taken *t)
{
        char ip[IP_TEXT_MAX];

        (void)ip_format(&t->range.first, ip);
        switch (t->kind) {
        case POD_NET: return arena_printf(w->a, "overlaps the pods of the cluster (%s)", t->net);
        case POD_CIDR: return arena_printf(w->a, "overlaps the pods of node %s (%s)", t->by->name, t->net);
        case SERVICE_NET: return arena_printf(w->a, "overlaps the cluster IPs of Services (%s)", t->net);
        case CLUSTER_IP:
                return arena_printf(
                        w->a, "holds the cluster IP %s of Service %s/%s", ip, t->by->ns, t->by->name);
        default: return arena_printf(w->a, "holds %s of node %s, which is never given out", ip, t->by->name);
        }
}

struct rows { /* Counts and limits the output rows for one pool. */
        struct check *c;
        const struct pool *p;
        const char *what;
        size_t n;
};

static void add_row(struct rows *r, enum mark mark, size_t range, const char *text)
{
        if (r->n++ < ROWS_MAX)
                check_row(r->c, mark, r->what, "pool %s: %s %s", r->p->meta.name,
                        range_text(r->c->w, r->p, range), text);
        r->c->worst = MAX(r->c->worst, mark);
}

static void end_rows(struct rows *r)
{
        if (r->n > ROWS_MAX)
                check_row(
                        r->c, MARK_WARN, r->what, "pool %s: and %zu more", r->p->meta.name, r->n - ROWS_MAX);
}

/* ---- Checking the pools ---- */

/* Adds at most one row each for overlaps with Pods, Services and nodes. A row names the first overlap and
 * counts the others of the same kind. */
static void check_range(struct rows *rows, const struct takens *t, size_t range)
{
        const struct taken *first[KINDS] = { NULL };
        size_t n[KINDS] = { 0 };

        for (size_t i = 0; i < t->n; i++) {
                const struct taken *x = &t->v[i];

                if (ip_range_overlaps(&rows->p->ranges[range], &x->range) && n[x->kind]++ == 0)
                        first[x->kind] = x;
        }
        for (enum kind k = 0; k < KINDS; k++) {
                bool is_said = (k == POD_CIDR && first[POD_NET]) || (k == CLUSTER_IP && first[SERVICE_NET]);
                const char *text = first[k] && !is_said ? taken_text(rows->c->w, first[k]) : NULL;

                if (text && n[k] > 1)
                        text = arena_printf(rows->c->w->a, "%s (and %zu more)", text, n[k] - 1);
                if (text)
                        add_row(rows, k == NODE_IP ? MARK_WARN : MARK_FAIL, range, text);
        }
}

static void check_subnets(struct check *c)
{
        size_t n_far = 0;

        if (!links_any_subnet(c->w)) {
                check_row(c, MARK_UNKNOWN, "subnets", "no speaker tells about its links");
                return;
        }
        SNAPSHOT_FOREACH(o, c->w->s, SNAP_POOL)
        {
                struct rows rows = { c, pool_of(o), "subnets", 0 };

                for (size_t i = 0; i < rows.p->n_ranges; i++) {
                        bool first = links_is_near(c->w, &rows.p->ranges[i].first);
                        bool last = links_is_near(c->w, &rows.p->ranges[i].last);

                        if (!first || !last)
                                add_row(&rows, MARK_WARN, i,
                                        first || last
                                                ? "is only in part in a subnet of a node: who is on the LAN needs a route"
                                                : "is in no subnet of any node: who is on the LAN needs a route");
                }
                end_rows(&rows);
                n_far += rows.n;
        }
        if (n_far == 0)
                check_row(c, MARK_OK, "subnets", "every range is in a subnet of some node");
}

/* Reports that there is no pool yet, and lists the networks that a new pool must avoid. */
static void say_taken(struct check *c, const struct takens *t)
{
        const char *text = "";

        for (size_t i = 0; i < t->n; i++)
                if (t->v[i].kind == POD_NET || t->v[i].kind == SERVICE_NET)
                        text = arena_printf(c->w->a, "%s%s%s", text, text[0] ? ", " : "", t->v[i].net);
        check_row(c, c->is_early ? MARK_OK : MARK_WARN, "ranges", "there is no IPAddressPool in %s%s%s",
                c->w->s->ns, text[0] ? "; keep it clear of pods and Services: " : "", text);
}

void check_ranges(struct check *c)
{
        struct takens t = { .c = c };
        size_t n = 0;

        take_all(&t);
        if (c->w->s->lists[SNAP_POOL].n == 0) {
                say_taken(c, &t);
                return;
        }
        SNAPSHOT_FOREACH(o, c->w->s, SNAP_POOL)
        {
                struct rows rows = { c, pool_of(o), "ranges", 0 };

                for (size_t i = 0; i < rows.p->n_ranges; i++)
                        check_range(&rows, &t, i);
                end_rows(&rows);
                n += rows.n;
        }
        if (n == 0)
                check_row(c, MARK_OK, "ranges",
                        "no pool overlaps nodes, pods or cluster IPs, as far as they are known");
        check_subnets(c);
}
