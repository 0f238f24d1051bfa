/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the commands of the allocator fixture, by building and decoding the JSON of pools, namespaces
 * and Services. */
#include "test/lib/ipam/fixture.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "test/lib/kube/objects.h"

void ipam_fixture_init(struct ipam_fixture *w, uint64_t reuse_delay_ms)
{
        memset(w, 0, sizeof(*w));
        w->conf.lb_class = "";
        w->now_ms = 1000;
        w->ipam_conf.reuse_delay_ms = reuse_delay_ms;
        w->m = ipam_new(&w->ipam_conf);
}

static void svc_fini(struct ipam_fixture_svc *s)
{
        free(s->key);
        free(s->meta);
        free(s->spec);
        free(s->annotations);
        free(s->ingress);
        free(s->pool);
        free(s->record);
        free(s->condition);
        free(s->former_ips);
        free(s->reclaim);
        object_free(s->o);
        memset(s, 0, sizeof(*s));
}

void ipam_fixture_fini(struct ipam_fixture *w)
{
        for (size_t i = 0; i < w->n_pools; i++) {
                free(w->pools[i].name);
                object_free(w->pools[i].o);
        }
        for (size_t i = 0; i < w->n_svcs; i++)
                svc_fini(&w->svcs[i]);
        for (size_t i = 0; i < w->n_namespaces; i++)
                object_free(w->namespaces[i]);
        buf_fini(&w->out);
        w->m = ipam_free(w->m);
}

static void set_namespaces(struct ipam_fixture *w)
{
        ipam_set_namespaces(w->m, (const struct object *const *)w->namespaces, w->n_namespaces);
        for (size_t i = 0; i < w->n_svcs; i++) {
                const struct service *s = ipam_fixture_service(&w->svcs[i]);

                plan_reserve_external_ips(
                        w->m, &(struct plan_input){ s, ipam_fixture_ns_labels(w, s->meta.ns) });
        }
}

int ipam_fixture_set_pools(struct ipam_fixture *w)
{
        const struct pool *v[IPAM_FIXTURE_POOLS_MAX];
        int r;

        for (size_t i = 0; i < w->n_pools; i++)
                v[i] = pool_of(w->pools[i].o);
        ipam_set_wall_clock(w->m, w->conf.wall_s);
        r = ipam_set_pools(w->m, v, w->n_pools, w->now_ms);
        set_namespaces(w);
        return r;
}

void ipam_fixture_restart(struct ipam_fixture *w)
{
        w->m = ipam_free(w->m);
        w->m = ipam_new(&w->ipam_conf);
        ipam_fixture_set_pools(w);
        ipam_set_nodes(w->m, w->nodes, w->n_nodes);
        if (w->n_subnets > 0)
                ipam_set_subnets(w->m, w->subnets, w->n_subnets);
}

/* ---- argument parsing, pools, nodes and namespaces ---- */

static const char *value_of(const char *arg, const char *name)
{
        size_t len = strlen(name);

        return strncmp(arg, name, len) == 0 && arg[len] == '=' ? arg + len + 1 : nullptr;
}

/* Appends "a:b" as 'a':'b'. */
static void add_pair(struct buf *b, const char *text)
{
        const char *colon = strchr(text, ':');

        ck_assert_msg(colon != nullptr, "no pair: %s", text);
        buf_addf(b, "'%.*s':'%s'", (int)(colon - text), text, colon + 1);
}

/* Appends "a,b" as 'a','b', and "_" as a space. */
static void add_list(struct buf *b, const char *text)
{
        buf_addc(b, '\'');
        for (; *text; text++)
                buf_adds(b, *text == ',' ? "','" : *text == '_' ? " " : (const char[]){ *text, '\0' });
        buf_addc(b, '\'');
}

static void parse_pool_args(
        struct buf *meta, struct buf *spec, struct buf *allocation, char *args, int64_t *age)
{
        const char *sep = "", *arg, *v;

        buf_adds(spec, "'addresses':[");
        while ((arg = strsep(&args, " "))) {
                if (!*arg)
                        continue;
                if (strcmp(arg, "noauto") == 0 || strcmp(arg, "buggy") == 0 || strcmp(arg, "pin") == 0)
                        continue;
                if (strcmp(arg, "broken") == 0)
                        arg = "10.0.0.0/99";
                if (strchr(arg, '=')) {
                        if ((v = value_of(arg, "age"))) {
                                *age = strtoll(v, nullptr, 10);
                        } else if ((v = value_of(arg, "reserve"))) {
                                buf_addf(meta, "'annotations':{'metallb.io/reserved-addresses':'%s'}", v);
                        } else if ((v = value_of(arg, "prio"))) {
                                buf_addf(allocation, ",'priority':%s", v);
                        } else if ((v = value_of(arg, "ns"))) {
                                buf_adds(allocation, ",'namespaces':[");
                                add_list(allocation, v);
                                buf_addc(allocation, ']');
                        } else if ((v = value_of(arg, "nssel")) || (v = value_of(arg, "svcsel"))) {
                                buf_addf(allocation, ",'%s':[{'matchLabels':{",
                                        arg[0] == 'n' ? "namespaceSelectors" : "serviceSelectors");
                                add_pair(allocation, v);
                                buf_adds(allocation, "}}]");
                        } else {
                                ck_abort_msg("unknown word %s", arg);
                        }
                        continue;
                }
                buf_adds(spec, sep);
                add_list(spec, arg);
                sep = ",";
        }
        buf_addc(spec, ']');
}

static struct object *pool_from(const char *name, const char *text)
{
        CLEANUP(buf_fini) struct buf meta = {}, spec = {}, allocation = {};
        CLEANUP(freep) char *copy = strdup(text);
        int64_t age = 0;

        parse_pool_args(&meta, &spec, &allocation, copy, &age);
        if (strstr(text, " noauto"))
                buf_adds(&spec, ",'autoAssign':false");
        if (strstr(text, " buggy"))
                buf_adds(&spec, ",'avoidBuggyIPs':true");
        if (allocation.len > 0 || strstr(text, " pin"))
                buf_addf(&spec, ",'serviceAllocation':{%s}", allocation.len ? buf_str(&allocation) + 1 : "");
        return object_make(pool_decode,
                &(struct object_text){
                        "metallb-system", name, age, buf_str(&meta), buf_str(&spec), nullptr });
}

static void cmd_pool(struct ipam_fixture *w, const char *name, const char *args)
{
        struct object *o = pool_from(name, args);

        for (size_t i = 0; i < w->n_pools; i++)
                if (strcmp(w->pools[i].name, name) == 0) {
                        object_free(w->pools[i].o);
                        w->pools[i].o = o;
                        return;
                }
        ck_assert_uint_lt(w->n_pools, IPAM_FIXTURE_POOLS_MAX);
        w->pools[w->n_pools++] = (struct ipam_fixture_pool){ strdup(name), o };
}

static void del_pool(struct ipam_fixture *w, const char *name)
{
        for (size_t i = 0; i < w->n_pools; i++) {
                if (strcmp(w->pools[i].name, name) != 0)
                        continue;
                free(w->pools[i].name);
                object_free(w->pools[i].o);
                w->pools[i] = w->pools[--w->n_pools];
                return;
        }
}

void ipam_fixture_rename_pool(struct ipam_fixture *w, const char *name, const char *new_name)
{
        for (size_t i = 0; i < w->n_pools; i++)
                if (strcmp(w->pools[i].name, name) == 0) {
                        free(w->pools[i].name);
                        w->pools[i].name = strdup(new_name);
                        /* Patch the decoded object, because its JSON source is not kept. */
                        w->pools[i].o->name = w->pools[i].name;
                }
        ipam_fixture_set_pools(w);
}

static void cmd_nodes(struct ipam_fixture *w, char *args)
{
        const char *arg;

        w->n_nodes = 0;
        while ((arg = strsep(&args, " "))) {
                if (!*arg)
                        continue;
                ck_assert_uint_lt(w->n_nodes, IPAM_FIXTURE_NODES_MAX);
                ck_assert_msg(ip_parse(&w->nodes[w->n_nodes++], arg) == 0, "no address: %s", arg);
        }
        ipam_set_nodes(w->m, w->nodes, w->n_nodes);
}

static void cmd_subnets(struct ipam_fixture *w, char *args)
{
        const char *arg;

        w->n_subnets = 0;
        while ((arg = strsep(&args, " "))) {
                ck_assert_uint_lt(w->n_subnets, ARRAY_LEN(w->subnets));
                ck_assert_int_eq(ip_prefix_parse(&w->subnets[w->n_subnets++], arg, nullptr), 0);
        }
        ipam_set_subnets(w->m, w->subnets, w->n_subnets);
}

static void cmd_ns(struct ipam_fixture *w, const char *name, char *args)
{
        CLEANUP(buf_fini) struct buf meta = {};
        const char *arg;
        size_t i;

        buf_adds(&meta, "'labels':{");
        while ((arg = strsep(&args, " ")))
                if (*arg) {
                        buf_adds(&meta, meta.p[meta.len - 1] == '{' ? "" : ",");
                        add_pair(&meta, arg);
                }
        buf_addc(&meta, '}');
        for (i = 0; i < w->n_namespaces; i++)
                if (strcmp(w->namespaces[i]->name, name) == 0)
                        break;
        ck_assert_uint_lt(i, IPAM_FIXTURE_NS_MAX);
        if (i < w->n_namespaces)
                object_free(w->namespaces[i]);
        else
                w->n_namespaces++;
        w->namespaces[i] = object_make(
                metadata_decode, &(struct object_text){ nullptr, name, 0, buf_str(&meta), nullptr, nullptr });
        set_namespaces(w);
}

const struct kv_list *ipam_fixture_ns_labels(const struct ipam_fixture *w, const char *ns)
{
        for (size_t i = 0; i < w->n_namespaces; i++)
                if (strcmp(w->namespaces[i]->name, ns) == 0)
                        return &w->namespaces[i]->labels;
        return nullptr;
}

/* ---- Services ---- */

struct svc_text {
        struct buf spec, annotations, labels;
        const char *type, *families, *ip_policy;
        int64_t age;
        bool is_oversized;
};

static void add_ports(struct buf *b, const char *text)
{
        buf_adds(b, ",'ports':[");
        for (const char *sep = ""; *text; sep = ",") {
                char *end;
                unsigned long port = strtoul(text, &end, 10);

                buf_addf(b, "%s{'port':%lu,'protocol':'%s'}", sep, port, *end == 'u' ? "UDP" : "TCP");
                end += *end == 'u';
                text = end + (*end == ',');
        }
        buf_addc(b, ']');
}

static void parse_svc_arg(struct svc_text *t, const char *arg)
{
        const char *v;

        if (strcmp(arg, "4") == 0 || strcmp(arg, "6") == 0 || strcmp(arg, "46") == 0 ||
                strcmp(arg, "64") == 0 || strcmp(arg, "0") == 0 || strcmp(arg, "none") == 0) {
                t->families = arg;
        } else if (strcmp(arg, "prefer") == 0) {
                t->ip_policy = "PreferDualStack";
        } else if (strcmp(arg, "require") == 0) {
                t->ip_policy = "RequireDualStack";
        } else if (strcmp(arg, "oversized") == 0) {
                t->is_oversized = true;
        } else if (strcmp(arg, "local") == 0) {
                buf_adds(&t->spec, ",'externalTrafficPolicy':'Local'");
        } else if ((v = value_of(arg, "sel"))) {
                buf_adds(&t->spec, ",'selector':{");
                add_pair(&t->spec, v);
                buf_addc(&t->spec, '}');
        } else if ((v = value_of(arg, "ports"))) {
                add_ports(&t->spec, v);
        } else if ((v = value_of(arg, "ext"))) {
                buf_addf(&t->spec, ",'externalIPs':['%s']", v);
        } else if ((v = value_of(arg, "lbip"))) {
                buf_addf(&t->spec, ",'loadBalancerIP':'%s'", v);
        } else if ((v = value_of(arg, "class"))) {
                buf_addf(&t->spec, ",'loadBalancerClass':'%s'", v);
        } else if ((v = value_of(arg, "type"))) {
                t->type = v;
        } else if ((v = value_of(arg, "ip"))) {
                buf_addf(&t->annotations, "'metallb.io/loadBalancerIPs':'%s',", v);
        } else if ((v = value_of(arg, "pool"))) {
                buf_addf(&t->annotations, "'metallb.io/address-pool':'%s',", v);
        } else if ((v = value_of(arg, "key"))) {
                buf_addf(&t->annotations, "'metallb.io/allow-shared-ip':'%s',", v);
        } else if ((v = value_of(arg, "note"))) {
                add_pair(&t->annotations, v);
                buf_addc(&t->annotations, ',');
        } else if ((v = value_of(arg, "label"))) {
                buf_adds(&t->labels, t->labels.len ? "," : "");
                add_pair(&t->labels, v);
        } else if ((v = value_of(arg, "age"))) {
                t->age = strtoll(v, nullptr, 10);
        } else {
                ck_abort_msg("unknown word %s", arg);
        }
}

static const char *cluster_ips(const char *families)
{
        return strcmp(families, "4") == 0       ? "'10.96.0.1'"
                : strcmp(families, "6") == 0    ? "'fd96::1'"
                : strcmp(families, "0") == 0    ? ""
                : strcmp(families, "none") == 0 ? "'None'"
                : strcmp(families, "46") == 0   ? "'10.96.0.1','fd96::1'"
                                                : "'fd96::1','10.96.0.1'";
}

/* Adds so many labels that only their hashes are kept, and a member that is nested too deeply to be parsed. */
static void add_excess(struct buf *meta)
{
        for (int i = 0; i < SERVICE_PLAIN_LABELS_MAX + 5; i++)
                buf_addf(meta, "%s'x%d':''", meta->p[meta->len - 1] == '{' ? "" : ",", i);
        buf_adds(meta, "},'unknown':{'a':");
        for (int i = 0; i < 2 * JSON_DEPTH_MAX; i++)
                buf_addc(meta, i < JSON_DEPTH_MAX ? '[' : ']');
}

static void cmd_svc(struct ipam_fixture *w, const char *key, char *args)
{
        struct svc_text t = { {}, {}, {}, "LoadBalancer", "4", "SingleStack", 0, false };
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);
        CLEANUP(buf_fini) struct buf all = {};
        const char *arg;

        while ((arg = strsep(&args, " ")))
                if (*arg)
                        parse_svc_arg(&t, arg);
        if (!s) {
                ck_assert_uint_lt(w->n_svcs, IPAM_FIXTURE_SVCS_MAX);
                s = &w->svcs[w->n_svcs++];
                s->key = strdup(key);
        }
        free(s->meta);
        free(s->spec);
        free(s->annotations);
        buf_addf(&all, "'labels':{%s", buf_str(&t.labels));
        if (t.is_oversized)
                add_excess(&all);
        buf_addc(&all, '}');
        s->meta = buf_take(&all);
        buf_addf(&all, "'type':'%s','clusterIPs':[%s],'ipFamilyPolicy':'%s'%s", t.type,
                cluster_ips(t.families), t.ip_policy, buf_str(&t.spec));
        s->spec = buf_take(&all);
        s->annotations = buf_take(&t.annotations);
        s->created_s = t.age ? t.age : s->created_s;
        s->o = object_free(s->o);
        buf_fini(&t.spec);
        buf_fini(&t.labels);
        ipam_invalidate_request(w->m, key);
}

struct ipam_fixture_svc *ipam_fixture_find_svc(struct ipam_fixture *w, const char *key)
{
        for (size_t i = 0; i < w->n_svcs; i++)
                if (strcmp(w->svcs[i].key, key) == 0)
                        return &w->svcs[i];
        return nullptr;
}

const struct service *ipam_fixture_service(struct ipam_fixture_svc *s)
{
        CLEANUP(buf_fini) struct buf meta = {}, status = {};
        char ns[64];
        const char *slash = strchr(s->key, '/');

        if (s->o)
                return service_of(s->o);
        ck_assert_ptr_nonnull(slash);
        (void)snprintf(ns, sizeof(ns), "%.*s", (int)(slash - s->key), s->key);
        buf_addf(&meta, "%s,'annotations':{%s", s->meta, s->annotations);
        if (s->pool)
                buf_addf(&meta, "'%s':'%s',", PLAN_POOL_ANNOTATION, s->pool);
        if (s->record)
                buf_addf(&meta, "'%s':'%s',", REQUEST_RECORD_ANNOTATION, s->record);
        buf_adds(&meta, "'x':''}");
        if (s->ingress)
                buf_addf(&status, "'loadBalancer':{'ingress':%s}", s->ingress);
        buf_addf(&status, "%s'conditions':[", status.len ? "," : "");
        if (s->condition)
                buf_addf(&status, "%.*s%s", (int)strlen(s->condition) - 2, s->condition + 1,
                        s->former_ips ? "," : "");
        if (s->former_ips)
                buf_addf(&status, "{'type':'%s','status':'True','message':'%s'}", FORMER_IPS_TYPE,
                        s->former_ips);
        if (s->reclaim) {
                char at[32];

                buf_addf(&status, "%s{'type':'%s','status':'True','lastTransitionTime':'%s','message':",
                        s->condition || s->former_ips ? "," : "", RECLAIM_REQUEST_TYPE,
                        json_time_format(s->reclaim_s, at));
                buf_add_json(&status, s->reclaim);
                buf_addc(&status, '}');
        }
        buf_addc(&status, ']');
        s->o = object_make_listed_service(&(struct object_text){
                ns, slash + 1, s->created_s, buf_str(&meta), s->spec, buf_str(&status) });
        return service_of(s->o);
}

static void cmd_nosvc(struct ipam_fixture *w, const char *key)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);

        ck_assert_msg(s != nullptr, "no Service %s", key);
        svc_fini(s);
        *s = w->svcs[--w->n_svcs];
        memset(&w->svcs[w->n_svcs], 0, sizeof(*s));
}

static void cmd_record(struct ipam_fixture_svc *s, const char *text)
{
        assert(s);
        free(s->record);
        s->record = strdup(text);
        s->o = object_free(s->o);
}

static void cmd_shown(struct ipam_fixture *w, const char *key, char *args)
{
        const char *word;
        struct ip ips[4];
        size_t n = 0;

        while ((word = strsep(&args, " ")))
                ck_assert_int_eq(ip_parse(&ips[n++], word), 0);
        (void)ipam_set_pending_release(w->m, key, ips, n);
}

bool ipam_fixture_exec(struct ipam_fixture *w, const char *line)
{
        CLEANUP(freep) char *copy = strdup(line);
        char *args = copy, *verb = strsep(&args, " "), *name;
        char key[128];

        if (strcmp(verb, "nodes") == 0) {
                cmd_nodes(w, args);
                return true;
        }
        if (strcmp(verb, "subnets") == 0) {
                cmd_subnets(w, args);
                return true;
        }
        name = strsep(&args, " ");
        (void)snprintf(key, sizeof(key), "%s%s", name && strchr(name, '/') ? "" : "d/", name ? name : "");
        if (strcmp(verb, "pool") == 0) {
                cmd_pool(w, name, strchr(strchr(line, ' ') + 1, ' '));
                ipam_fixture_set_pools(w);
        } else if (strcmp(verb, "nopool") == 0) {
                del_pool(w, name);
                ipam_fixture_set_pools(w);
        } else if (strcmp(verb, "ns") == 0) {
                cmd_ns(w, name, args);
        } else if (strcmp(verb, "svc") == 0) {
                cmd_svc(w, key, args);
        } else if (strcmp(verb, "nosvc") == 0) {
                cmd_nosvc(w, key);
        } else if (strcmp(verb, "tick") == 0) {
                ipam_tick(w->m, w->now_ms += strtoull(name, nullptr, 10));
        } else if (strcmp(verb, "record") == 0) {
                cmd_record(ipam_fixture_find_svc(w, key), args);
        } else if (strcmp(verb, "several-nodes") == 0) {
                ipam_set_several_nodes(w->m, true);
        } else if (strcmp(verb, "restores") == 0) {
                w->ipam_conf.orphan_grace_ms = strtoull(name, nullptr, 10);
                w->show_records = true;
                ipam_fixture_restart(w);
        } else if (strcmp(verb, "shown") == 0) {
                cmd_shown(w, key, args);
        } else if (strcmp(verb, "stuck") == 0) {
                ipam_set_release_stuck(w->m, key);
        } else if (strcmp(verb, "confirm") == 0) {
                if (name)
                        ipam_mark_namespace(w->m, name);
                ipam_fixture_confirm_owners(w);
        } else if (strcmp(verb, "reuse-delay") == 0) {
                w->ipam_conf.reuse_delay_ms = strtoull(name, nullptr, 10);
                ipam_fixture_restart(w);
        } else if (strcmp(verb, "orphans") == 0) {
                w->ipam_conf.orphan_grace_ms = strtoull(name, nullptr, 10);
                ipam_fixture_restart(w);
        } else {
                return false;
        }
        return true;
}

/* ---- transcript output ---- */

void ipam_fixture_show_assigned(struct ipam_fixture *w, const char *key)
{
        struct ipam_assignment assigned;
        char ip[IP_TEXT_MAX];

        buf_adds(&w->out, strncmp(key, "d/", 2) == 0 ? key + 2 : key);
        if (!ipam_get_assignment(w->m, key, &assigned) || assigned.n == 0)
                buf_adds(&w->out, " -");
        for (size_t i = 0; i < assigned.n; i++)
                buf_addf(&w->out, "%s%s@%s", i ? "," : " ", ip_format(&assigned.ips[i], ip),
                        assigned.pools[i]);
}

void ipam_fixture_show_pools(struct ipam_fixture *w)
{
        struct ipam_pool_info info;

        for (size_t i = 0; ipam_pool_at(w->m, i, &info); i++) {
                const struct ipam_counts *c = &info.counts;

                buf_addf(&w->out, "%s%s", i ? "; " : "", info.name);
                for (size_t f = 0; f < 2; f++) {
                        if (c->capacity[f] == 0 && c->assigned[f] == 0)
                                continue;
                        buf_addf(
                                &w->out, " %lld/%lld", (long long)c->assigned[f], (long long)c->available[f]);
                        if (c->reserved[f])
                                buf_addf(&w->out, "-%lld", (long long)c->reserved[f]);
                }
                if (info.error)
                        buf_addf(&w->out, " BAD: %s", info.error);
        }
}
