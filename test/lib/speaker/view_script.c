/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the script language for view tests; see view_script.h. */
#include "test/lib/speaker/view_script.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"

static const object_decode_fn decoders[] = { service_decode, endpointslice_decode, node_decode, pool_decode,
        l2adv_decode };

bool view_script_is_alive(void *ctx, const char *node)
{
        const struct view_script *w = ctx;

        for (const char *const *p = w->alive; p && *p; p++)
                if (strcmp(*p, node) == 0)
                        return true;
        return w->alive == nullptr;
}

/* ---- objects ---- */

static struct object *decode(enum view_script_kind kind, const char *json)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct object *o = nullptr;

        ck_assert_msg(json_parse(&tree, json, strlen(json)) == 0, "%s", json);
        ck_assert_msg(decoders[kind](&o, tree) == 0, "%s", json);
        return o;
}

void view_script_init(struct view_script *w, const struct view_script_conf *conf)
{
        w->shared = view_new(&(struct view_conf){
                .node = conf->node, .lb_class = conf->lb_class, .grace_ms = conf->grace_ms });
        w->view = l2view_new(&(struct l2view_conf){ .view = w->shared,
                .node = conf->node,
                .lb_class = conf->lb_class,
                .grace_ms = conf->grace_ms,
                .members = conf->members,
                .use_candidate_lists = conf->use_candidate_lists,
                .probe_new_vips = conf->probe_new_vips,
                .reachability = conf->reachability });
}

void view_script_update(
        struct view_script *w, enum view_script_kind kind, const struct object *old, const struct object *now)
{
        switch (kind) {
        case VIEW_SCRIPT_SERVICE:
                view_update_service(w->shared, old, now);
                l2view_update_service(w->view, old, now);
                break;
        case VIEW_SCRIPT_ENDPOINTSLICE: view_update_endpointslice(w->shared, old, now); break;
        case VIEW_SCRIPT_NODE:
                inventory_update_node(view_inventory(w->shared), old, now, w->now_ms);
                l2view_update_node(w->view, now);
                break;
        case VIEW_SCRIPT_POOL: inventory_update_pool(view_inventory(w->shared), old, now, w->now_ms); break;
        case VIEW_SCRIPT_L2ADV: l2view_update_l2adv(w->view, old, now, w->now_ms); break;
        }
}

static void present(void *ctx, const struct view_change *change)
{
        l2view_update_claims(ctx, change);
}

bool view_script_batch(struct view_script *w, size_t budget,
        void (*report)(void *ctx, const struct l2view_change *c), void *ctx)
{
        view_run(w->shared, w->now_ms, present, w->view);
        return l2view_run(w->view, w->now_ms, budget, report, ctx);
}

bool view_script_is_dirty(const struct view_script *w)
{
        return view_deadline(w->shared) == 0 || l2view_is_dirty(w->view);
}

uint64_t view_script_deadline(const struct view_script *w)
{
        return MIN(view_deadline(w->shared), l2view_deadline(w->view));
}

static struct view_script_object *find(
        struct view_script *w, enum view_script_kind kind, const char *ns, const char *name)
{
        for (size_t i = 0; i < w->n; i++)
                if (w->objects[i].kind == kind && strcmp(w->objects[i].o->name, name) == 0 &&
                        strcmp(w->objects[i].o->ns, ns) == 0)
                        return &w->objects[i];
        return nullptr;
}

void view_script_put(struct view_script *w, enum view_script_kind kind, const char *json)
{
        struct object *o = decode(kind, json), *old = nullptr;
        struct view_script_object *at = find(w, kind, o->ns, o->name);

        if (!at) {
                ck_assert_uint_lt(w->n, VIEW_SCRIPT_OBJECTS_MAX);
                at = &w->objects[w->n++];
                *at = (struct view_script_object){ .kind = kind };
        }
        old = at->o;
        at->o = o;
        view_script_update(w, kind, old, o);
        object_free(old);
}

void view_script_delete(struct view_script *w, enum view_script_kind kind, const char *ns, const char *name)
{
        struct view_script_object *at = find(w, kind, ns, name);
        struct object *old;

        ck_assert_msg(at != nullptr, "nothing to remove: %s", name);
        old = at->o;
        *at = w->objects[--w->n];
        view_script_update(w, kind, old, nullptr);
        object_free(old);
}

void view_script_fini(struct view_script *w)
{
        w->view = l2view_free(w->view);
        w->shared = view_free(w->shared);
        w->last_desired = desired_free(w->last_desired);
        for (size_t i = 0; i < w->n; i++)
                object_free(w->objects[i].o);
        w->n = 0;
}

/* ---- script commands ---- */

struct tokens {
        char *v[24];
        size_t n;
        char text[1024];
};

static void split(struct tokens *w, const char *line)
{
        w->n = 0;
        ck_assert_uint_lt(strlen(line), sizeof(w->text));
        memcpy(w->text, line, strlen(line) + 1);
        for (char *p = w->text; *p;) {
                ck_assert_uint_lt(w->n, ARRAY_LEN(w->v));
                w->v[w->n++] = p;
                p += strcspn(p, " ");
                if (*p)
                        *p++ = '\0';
        }
}

static bool has_token(const struct tokens *w, const char *word)
{
        for (size_t i = 2; i < w->n; i++)
                if (strcmp(w->v[i], word) == 0)
                        return true;
        return false;
}

/* Appends a JSON object with one member for each token of the form "<prefix>KEY=VALUE". */
static void add_labels(struct buf *b, const struct tokens *w, const char *prefix)
{
        bool first = true;

        buf_adds(b, "{");
        for (size_t i = 2; i < w->n; i++) {
                const char *eq = strchr(w->v[i], '=');

                if (strncmp(w->v[i], prefix, strlen(prefix)) != 0 || !eq)
                        continue;
                buf_addf(b, "%s\"%.*s\":\"%s\"", first ? "" : ",", (int)(eq - w->v[i] - (long)strlen(prefix)),
                        w->v[i] + strlen(prefix), eq + 1);
                first = false;
        }
        buf_adds(b, "}");
}

static void add_list(struct buf *b, const char *text)
{
        buf_adds(b, "[");
        for (const char *p = text; *p;) {
                size_t len = strcspn(p, ",");

                buf_addf(b, "%s\"%.*s\"", p == text ? "" : ",", (int)len, p);
                p += len + (p[len] == ',');
        }
        buf_adds(b, "]");
}

/* Syntax: node NAME [unavailable] [ready] [cordoned] [ip=ADDRESS] [l:KEY=VALUE] */
static void exec_node(struct view_script *w, const struct tokens *in)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b, "{\"metadata\":{\"name\":\"%s\",\"labels\":", in->v[1]);
        add_labels(&b, in, "l:");
        buf_addf(&b, "},\"spec\":{\"unschedulable\":%s", has_token(in, "cordoned") ? "true" : "false");
        buf_addf(&b,
                "},\"status\":{\"conditions\":[{\"type\":\"NetworkUnavailable\",\"status\":\"%s\"},"
                "{\"type\":\"Ready\",\"status\":\"%s\"}],\"addresses\":[",
                has_token(in, "unavailable") ? "True" : "False", has_token(in, "ready") ? "True" : "Unknown");
        for (size_t i = 2; i < in->n; i++)
                if (strncmp(in->v[i], "ip=", 3) == 0)
                        buf_addf(&b, "{\"type\":\"InternalIP\",\"address\":\"%s\"}", in->v[i] + 3);
        buf_adds(&b, "]}}");
        view_script_put(w, VIEW_SCRIPT_NODE, buf_str(&b));
}

/* Syntax: pool NAME RANGES [l:KEY=VALUE] [born=YEAR] */
static void exec_pool(struct view_script *w, const struct tokens *in)
{
        CLEANUP(buf_fini) struct buf b = {};
        const char *year = "2020";

        for (size_t i = 3; i < in->n; i++)
                if (strncmp(in->v[i], "born=", 5) == 0)
                        year = in->v[i] + 5;
        buf_addf(&b,
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"uid\":\"u\",\"creationTimestamp\":"
                "\"%s-01-01T00:00:00Z\",\"labels\":",
                in->v[1], year);
        add_labels(&b, in, "l:");
        buf_adds(&b, "},\"spec\":{\"addresses\":");
        add_list(&b, in->v[2]);
        buf_adds(&b, "}}");
        view_script_put(w, VIEW_SCRIPT_POOL, buf_str(&b));
}

/* Creates an L2Advertisement. Syntax: ad NAME [spec as JSON without spaces] */
static void exec_l2adv(struct view_script *w, const struct tokens *in)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b, "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"uid\":\"u\"},\"spec\":%s}",
                in->v[1], in->n > 2 ? in->v[2] : "{}");
        view_script_put(w, VIEW_SCRIPT_L2ADV, buf_str(&b));
}

static void add_record(struct buf *b, const struct tokens *in)
{
        for (size_t i = 3; i < in->n; i++) {
                const bool is_list =
                        strncmp(in->v[i], "layer2=", 7) == 0 || strncmp(in->v[i], "bgp=", 4) == 0;

                if (is_list)
                        buf_addf(b,
                                ",\"conditions\":[{\"type\":\"metallb.io/UsedIPs\",\"message\":\"%s uid=%s\"}]",
                                in->v[i], has_token(in, "restored") ? "old" : "");
        }
}

/* Syntax: svc NAME IPS|- [local] [affinity] [share] [from=POOL] [class=X] [type=X] [port=N] [l:KEY=VALUE]
 * [layer2=IPS|bgp=IPS] [restored], of which the last give the record of used IPs. A Service has no UID. */
static void exec_service(struct view_script *w, const struct tokens *in)
{
        CLEANUP(buf_fini) struct buf b = {};
        const char *type = "LoadBalancer", *class = nullptr;

        for (size_t i = 3; i < in->n; i++) {
                if (strncmp(in->v[i], "type=", 5) == 0)
                        type = in->v[i] + 5;
                if (strncmp(in->v[i], "class=", 6) == 0)
                        class = in->v[i] + 6;
        }
        buf_addf(&b, "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"default\",\"labels\":", in->v[1]);
        add_labels(&b, in, "l:");
        buf_adds(&b, ",\"annotations\":{\"x\":\"\"");
        if (has_token(in, "share"))
                buf_adds(&b, ",\"metallb.universe.tf/allow-shared-ip\":\"\"");
        for (size_t i = 3; i < in->n; i++)
                if (strncmp(in->v[i], "from=", 5) == 0)
                        buf_addf(&b, ",\"metallb.io/ip-allocated-from-pool\":\"%s\"", in->v[i] + 5);
        buf_addc(&b, '}');
        buf_addf(&b, "},\"spec\":{\"type\":\"%s\",\"externalTrafficPolicy\":\"%s\"", type,
                has_token(in, "local") ? "Local" : "Cluster");
        if (has_token(in, "affinity"))
                buf_adds(&b, ",\"sessionAffinity\":\"ClientIP\"");
        for (size_t i = 3; i < in->n; i++)
                if (strncmp(in->v[i], "port=", 5) == 0)
                        buf_addf(&b, ",\"ports\":[{\"port\":%s}]", in->v[i] + 5);
        if (class)
                buf_addf(&b, ",\"loadBalancerClass\":\"%s\"", class);
        buf_adds(&b, "},\"status\":{\"loadBalancer\":{\"ingress\":[");
        for (const char *p = in->v[2]; *p && strcmp(in->v[2], "-") != 0;) {
                size_t len = strcspn(p, ",");

                if (strncmp(p, "host.", 5) == 0)
                        buf_addf(&b, "%s{\"hostname\":\"%.*s\"}", p == in->v[2] ? "" : ",", (int)len, p);
                else
                        buf_addf(&b, "%s{\"ip\":\"%.*s\"}", p == in->v[2] ? "" : ",", (int)len, p);
                p += len + (p[len] == ',');
        }
        buf_adds(&b, "]}");
        add_record(&b, in);
        buf_adds(&b, "}}");
        view_script_put(w, VIEW_SCRIPT_SERVICE, buf_str(&b));
}

/* Creates an EndpointSlice. Syntax: slice NAME SERVICE [NODE=ready|serving|no ...]. The node "?" stands for
 * an endpoint without a node name. */
static void exec_endpointslice(struct view_script *w, const struct tokens *in)
{
        CLEANUP(buf_fini) struct buf b = {};

        buf_addf(&b,
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"default\",\"labels\":"
                "{\"kubernetes.io/service-name\":\"%s\"}},\"endpoints\":[",
                in->v[1], in->v[2]);
        for (size_t i = 3; i < in->n; i++) {
                const char *eq = strchr(in->v[i], '=');
                bool ready = strcmp(eq, "=ready") == 0, serving = strcmp(eq, "=serving") == 0;

                buf_addf(&b,
                        "%s{\"addresses\":[\"10.1.1.1\"],\"conditions\":{\"ready\":%s,\"serving\":%s,\"terminating\":%s}",
                        i > 3 ? "," : "", ready ? "true" : "false", serving || ready ? "true" : "false",
                        serving ? "true" : "false");
                if (in->v[i][0] != '?')
                        buf_addf(&b, ",\"nodeName\":\"%.*s\"", (int)(eq - in->v[i]), in->v[i]);
                buf_adds(&b, "}");
        }
        buf_adds(&b, "]}");
        view_script_put(w, VIEW_SCRIPT_ENDPOINTSLICE, buf_str(&b));
}

/* Sets the local interfaces. Syntax: links [NAME[=carrier|socket|opening] ...]. The suffix means that the
 * interface has no carrier, has no socket, or is still opening its socket. */
static void exec_links(struct view_script *w, const struct tokens *in)
{
        static const char *const lacks[LINK_STATE_USABLE] = { "link", "carrier", "socket", "opening" };
        struct link_state_iface links[24] = { { .name = "" } };

        for (size_t i = 1; i < in->n; i++) {
                struct link_state_iface *l = &links[i - 1];
                const char *eq = strchr(in->v[i], '=');

                (void)snprintf(l->name, sizeof(l->name), "%.*s", (int)strcspn(in->v[i], "="), in->v[i]);
                l->arp = eq ? LINK_STATE_DOWN : LINK_STATE_USABLE;
                while (eq && l->arp < LINK_STATE_USABLE && strcmp(lacks[l->arp], eq + 1) != 0)
                        l->arp++;
                l->ndp = l->arp;
        }
        l2view_update_links(w->view, links, in->n - 1, w->now_ms);
}

/* Records each change as text:
 *   +web 192.168.1.200@p[eth0]   announced, from pool p, on eth0
 *   =web ...                     still announced, possibly on other interfaces
 *   !web ...                     announcing failed
 *   -web ... reason              not announced */
static void on_change(void *ctx, const struct l2view_change *c)
{
        struct view_script *w = ctx;

        ck_assert_str_eq(c->ns, "default");
        if (c->reasons_only)
                return;
        for (size_t i = 0; i < c->n; i++) {
                const struct l2view_address *a = &c->addresses[i];
                char text[IP_TEXT_MAX], interfaces[128] = "", line[256];

                if (a->was == a->now && a->now != L2VIEW_ANNOUNCED)
                        continue;
                for (size_t k = 0; k < a->n_interfaces; k++)
                        (void)snprintf(interfaces + strlen(interfaces),
                                sizeof(interfaces) - strlen(interfaces), "%s%s%s", k == 0 ? "[" : ",",
                                a->interfaces[k], k + 1 == a->n_interfaces ? "]" : "");
                if (a->now == L2VIEW_NOT_ANNOUNCED)
                        (void)snprintf(line, sizeof(line), "-%s %s %s%s%s; ", c->name,
                                ip_format(&a->ip, text), announce_reason_name(a->reason),
                                a->winner ? " " : "", a->winner ? a->winner : "");
                else
                        (void)snprintf(line, sizeof(line), "%s%s %s@%s%s; ",
                                a->now == L2VIEW_FAILED    ? "!"
                                        : a->was == a->now ? "="
                                                           : "+",
                                c->name, ip_format(&a->ip, text), a->pool, interfaces);
                ck_assert_uint_lt(strlen(w->reported) + strlen(line), sizeof(w->reported));
                memcpy(w->reported + strlen(w->reported), line, strlen(line) + 1);
        }
}

static void run(struct view_script *w)
{
        while (!view_script_batch(w, 1, on_change, w))
                ck_assert(view_script_is_dirty(w));
        ck_assert(!view_script_is_dirty(w));
}

void view_script_run(struct view_script *w)
{
        struct desired *now;

        run(w);
        if (w->manual_activation)
                return;
        now = l2view_desired(w->view);
        for (size_t i = 0; i < now->n; i++)
                if (!now->vips[i].candidates)
                        l2view_set_active(w->view, &now->vips[i].ip);
        for (size_t i = 0; w->last_desired && i < w->last_desired->n; i++)
                if (!w->last_desired->vips[i].candidates && !desired_find(now, &w->last_desired->vips[i].ip))
                        l2view_set_inactive(w->view, &w->last_desired->vips[i].ip, nullptr, false);
        (void)desired_free(w->last_desired);
        w->last_desired = now;
        run(w);
}

/* Sorts reports before they are compared, because their order within one run is unspecified. */
static int by_text(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

static void sort_reports(const char *in, char *out, size_t size)
{
        char copy[8192], *parts[64];
        size_t n = 0;

        (void)snprintf(copy, sizeof(copy), "%s", in);
        for (char *p = copy, *end; (end = strstr(p, "; ")) != nullptr; p = end + 2) {
                *end = '\0';
                ck_assert_uint_lt(n, ARRAY_LEN(parts));
                parts[n++] = p;
        }
        qsort(parts, n, sizeof(parts[0]), by_text);
        out[0] = '\0';
        for (size_t i = 0; i < n; i++)
                (void)snprintf(out + strlen(out), size - strlen(out), "%s; ", parts[i]);
}

void view_script_expect(struct view_script *w, const char *want, const char *case_name)
{
        char got[8192], wanted[8192];

        view_script_run(w);
        sort_reports(w->reported, got, sizeof(got));
        sort_reports(want, wanted, sizeof(wanted));
        ck_assert_msg(
                strcmp(got, wanted) == 0, "%s:\n  said   \"%s\"\n  wanted \"%s\"", case_name, got, wanted);
        w->reported[0] = '\0';
}

static void add_names(char out[static 512], const char *const *names, size_t n)
{
        for (size_t k = 0; k < n; k++)
                (void)snprintf(out + strlen(out), 512 - strlen(out), "%s%s%s", k == 0 ? "[" : ",", names[k],
                        k + 1 == n ? "]" : "");
}

void view_script_format_desired(const struct l2view *v, char out[static 512])
{
        CLEANUP(desired_freep) struct desired *d = nullptr;

        d = l2view_desired(v);
        out[0] = '\0';
        for (size_t i = 0; i < d->n; i++) {
                const struct desired_vip *vip = &d->vips[i];
                char text[IP_TEXT_MAX];

                (void)snprintf(out + strlen(out), 512 - strlen(out), "%s%s", i > 0 ? " " : "",
                        ip_format(&vip->ip, text));
                add_names(out, vip->interfaces, vip->n_interfaces);
                for (size_t k = 0; k < candidate_list_count(vip->candidates); k++) {
                        (void)snprintf(out + strlen(out), 512 - strlen(out), "%s%s", k == 0 ? "=" : ",",
                                vip->candidates->entries[k].node);
                        add_names(out, vip->candidates->entries[k].interfaces,
                                vip->candidates->entries[k].n_interfaces);
                }
        }
}

void view_script_exec(struct view_script *w, const char *line, const char *case_name)
{
        static const char *const alive[] = { "n2", "n3", nullptr };
        char text[512];
        struct tokens in;

        split(&in, line);
        if (strcmp(in.v[0], "node") == 0)
                exec_node(w, &in);
        else if (strcmp(in.v[0], "pool") == 0)
                exec_pool(w, &in);
        else if (strcmp(in.v[0], "ad") == 0)
                exec_l2adv(w, &in);
        else if (strcmp(in.v[0], "svc") == 0)
                exec_service(w, &in);
        else if (strcmp(in.v[0], "slice") == 0)
                exec_endpointslice(w, &in);
        else if (strcmp(in.v[0], "node-") == 0)
                view_script_delete(w, VIEW_SCRIPT_NODE, "", in.v[1]);
        else if (strcmp(in.v[0], "pool-") == 0)
                view_script_delete(w, VIEW_SCRIPT_POOL, "lb", in.v[1]);
        else if (strcmp(in.v[0], "ad-") == 0)
                view_script_delete(w, VIEW_SCRIPT_L2ADV, "lb", in.v[1]);
        else if (strcmp(in.v[0], "svc-") == 0)
                view_script_delete(w, VIEW_SCRIPT_SERVICE, "default", in.v[1]);
        else if (strcmp(in.v[0], "slice-") == 0)
                view_script_delete(w, VIEW_SCRIPT_ENDPOINTSLICE, "default", in.v[1]);
        else if (strcmp(in.v[0], "links") == 0)
                exec_links(w, &in);
        else if (strcmp(in.v[0], "wait") == 0)
                w->now_ms += strtoull(in.v[1], nullptr, 10);
        else if (strcmp(in.v[0], "members") == 0) {
                w->alive = alive;
                l2view_members_changed(w->view);
        } else if (strcmp(in.v[0], "take") == 0 || strcmp(in.v[0], "lose") == 0) {
                struct ip ip;

                ck_assert_int_eq(ip_parse(&ip, in.v[1]), 0);
                if (in.v[0][0] == 't')
                        l2view_set_active(w->view, &ip);
                else
                        l2view_set_inactive(w->view, &ip, in.n > 2 ? in.v[2] : nullptr, false);
        } else if (strcmp(in.v[0], "desired") == 0) {
                view_script_run(w);
                view_script_format_desired(w->view, text);
                ck_assert_msg(strcmp(text, line + strlen("desired") + (in.n > 1)) == 0,
                        "%s: desired is \"%s\"", case_name, text);
        } else if (strcmp(in.v[0], "basic") == 0) {
                /* The setup that most scripts use: three nodes, one pool and one L2Advertisement. */
                view_script_exec(w, "node n1", case_name);
                view_script_exec(w, "node n2", case_name);
                view_script_exec(w, "node n3", case_name);
                view_script_exec(w, "pool p 192.168.1.0/24,10.4.11.0/24,2001:db8::/64", case_name);
                view_script_exec(w, "ad a", case_name);
        } else {
                ck_abort_msg("no such line: %s", line);
        }
}
