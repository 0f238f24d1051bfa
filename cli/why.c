/* SPDX-License-Identifier: Apache-2.0 */
/* The `why` command, which explains the state of one Service, and the `who` command, which explains the state
 * of one IP. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/commands.h"
#include "common/api/event.h"
#include "common/diagnose/condition.h"
#include "common/ipam/plan.h"

#define EVENTS_MAX 8

static enum tint tint_of(enum level l)
{
        return l == LEVEL_BAD     ? TINT_BAD
                : l == LEVEL_WARN ? TINT_WARN
                : l == LEVEL_GOOD ? TINT_GOOD
                                  : TINT_NONE;
}

/* Prints the one-line summary. If the summary is a warning or an error, the other findings follow on their
 * own lines. */
static void say_headline(struct page *p, struct outlook *w, const struct verdict *v)
{
        page_say(p, TINT_BOLD, "%s: ", v->s->key);
        page_line(p, tint_of(v->level), "%s", judge_headline(w, v));
        for (size_t i = 1; i < v->n_findings && v->level >= LEVEL_WARN; i++)
                page_line(p, TINT_NONE, "  %s", v->findings[i].text);
}

/* ---- Allocation ---- */

static void say_request(struct page *p, const struct request *q)
{
        char text[IP_TEXT_MAX];

        if (q->pool[0] != '\0')
                page_say(p, TINT_NONE, ", asks for pool %s", q->pool);
        for (size_t i = 0; i < q->n_ips; i++)
                page_say(p, TINT_NONE, "%s%s", i ? " and " : ", asks for ", ip_format(&q->ips[i], text));
        if (q->share_key[0] != '\0')
                page_say(p, TINT_NONE, ", shares under the key %s", q->share_key);
}

static void say_address(struct page *p, const struct verdict *v, const struct request *q)
{
        page_say(p, TINT_DIM, "address     ");
        for (size_t i = 0; i < v->n_addresses; i++) {
                const struct cluster_pool *pool = v->addresses[i].election.pool;

                page_say(p, TINT_NONE, "%s%s", i ? ", " : "", v->addresses[i].text);
                if (pool)
                        page_say(p, TINT_NONE, " from pool %s", (*pool->object)->name);
        }
        if (v->n_addresses == 0)
                page_say(p, TINT_NONE, "none");
        say_request(p, q);
        buf_addc(p->out, '\n');
        for (size_t i = 0; i < v->n_addresses; i++) {
                const char *sep = "shared with ";

                for (const struct outlook_claim *c = v->addresses[i].claim->address->claims; c; c = c->next) {
                        if (c->s == v->s)
                                continue;
                        page_say(p, TINT_NONE, "%*s%s%s", sep[0] == ',' ? 0 : 12, "", sep, c->s->key);
                        sep = ", ";
                }
                if (sep[0] == ',')
                        buf_addc(p->out, '\n');
        }
}

static void say_endpoints(struct page *p, const struct verdict *v)
{
        const char *sep = "";

        page_say(p, TINT_DIM, "endpoints   ");
        for (const struct outlook_endpoints *e = v->s->slices; e; e = e->next)
                for (size_t i = 0; i < e->o->n_nodes; i++) {
                        const struct slice_node *n = &e->o->nodes[i];

                        page_say(p, TINT_NONE, "%s%s: %u ready", sep, n->node[0] ? n->node : "(no node)",
                                n->usable);
                        if (n->not_usable > 0)
                                page_say(p, TINT_NONE, " and %u not", n->not_usable);
                        sep = ", ";
                }
        page_line(p, TINT_NONE, "%s%s", sep[0] == '\0' ? "none" : "",
                v->s->o->local_policy ? "; externalTrafficPolicy is Local" : "");
}

/* Returns true if the pool's status shows no free IP for the request. The status is used only when the other
 * Services were not fetched. */
static bool is_full(const struct outlook *w, const struct request *q, const struct pool *p)
{
        return w->s->lists[SNAP_SERVICE].lone && p && p->has_status && (!q->want4 || p->available4 == 0) &&
                (!q->want6 || p->available6 == 0);
}

/* Describes whether the pool could give this Service an IP, by running a trial allocation with a copy of its
 * request. The prefix 'pool "NAME" ' is cut from the text of ipam_why_text() by its length, so rewording that
 * text changes this output. */
static int try_pool(struct outlook *w, const struct request *like, const struct ipam_pool_info *pool,
        const struct pool *p, const char **ret)
{
        struct request q = *like;
        struct ipam_why why = { 0 };
        struct ipam_held held;
        char text[IPAM_WHY_TEXT_MAX];
        int r;

        if (!pool->auto_assign && like->pool[0] == '\0' && like->n_ips == 0) {
                *ret = "autoAssign is false: only on request";
                return 0;
        }
        q.key = arena_printf(w->a, "%s (as a trial)", like->key);
        q.pool = pool->name;
        q.n_ips = 0;
        r = ipam_claim(w->ipam, &q, NULL, 0, 0, NULL);
        if (r < 0)
                return r;
        r = ipam_allocate(w->ipam, &q, 0, &why);
        if (r == 0 && is_full(w, like, p))
                *ret = "has no free address";
        else if (r == 0 && w->s->lists[SNAP_SERVICE].lone)
                *ret = "could give one too";
        else if (r == 0 && ipam_get(w->ipam, q.key, &held) && held.n > 0)
                *ret = arena_printf(w->a, "could give %s", ip_format(&held.ips[0], text));
        else {
                size_t skip = strlen(pool->name) + strlen("pool \"\" ");

                ipam_why_text(&why, text);
                if (why.n > 0 && why.v[0].ip.family == IP_NONE && strlen(text) > skip)
                        *ret = arena_dup(w->a, text + skip);
                else
                        *ret = arena_dup(w->a, text);
        }
        (void)ipam_release(w->ipam, q.key, 0);
        return r == -ENOMEM ? r : 0;
}

static bool has_from(const struct verdict *v, const char *pool)
{
        for (size_t i = 0; i < v->n_addresses; i++) {
                const struct cluster_pool *from = v->addresses[i].election.pool;

                if (from && strcmp((*from->object)->name, pool) == 0)
                        return true;
        }
        return false;
}

/* Formats the usage of a pool. The count comes from the fetched Services, or from the pool's status if the
 * other Services were not fetched. */
static const char *usage(struct outlook *w, const struct ipam_pool_info *i, const struct pool *p)
{
        bool lone = w->s->lists[SNAP_SERVICE].lone;
        int64_t used = i->counts.assigned[0] + i->counts.assigned[1];

        if (lone && (!p || !p->has_status))
                return "?";
        return arena_printf(w->a, "%" PRId64 " of %" PRId64,
                lone ? MAX(used, p->assigned4 + p->assigned6) : used,
                i->counts.capacity[0] + i->counts.capacity[1]);
}

static int say_pools(struct page *p, struct outlook *w, const struct verdict *v, const struct request *q)
{
        struct grid g = GRID_INIT(p);

        grid_row(&g);
        for (size_t i = 0; i < 4; i++)
                grid_cell(&g, TINT_DIM, "%s",
                        ((const char *const[]){ "POOL", "ADDRESSES", "IN USE", "FOR THIS SERVICE" })[i]);
        for (size_t i = 0; w->ipam && i < ipam_n_pools(w->ipam); i++) {
                struct ipam_pool_info info;
                const struct pool *pool;
                const struct object *o;
                const char *what = "";
                int r = 0;

                if (!ipam_pool_at(w->ipam, i, &info))
                        continue;
                o = snapshot_find(w->s, SNAP_POOL, w->s->ns, info.name);
                pool = o ? pool_of(o) : NULL;
                if (has_from(v, info.name))
                        what = "gave the address";
                else if (info.error)
                        what = arena_printf(w->a, "invalid: %s", info.error);
                else
                        r = try_pool(w, q, &info, pool, &what);
                if (r < 0)
                        return r;
                grid_row(&g);
                grid_cell(&g, TINT_NONE, "%s", info.name);
                grid_cell(&g, TINT_NONE, "%s", pool ? pool_ranges(w, pool) : "");
                grid_cell(&g, TINT_NONE, "%s", usage(w, &info, pool));
                grid_cell(&g, TINT_NONE, "%s", what);
        }
        if (g.n > 1) {
                buf_addc(p->out, '\n');
                grid_print(&g, 0);
        }
        return 0;
}

/* ---- Announcement ---- */

static int say_candidates(struct page *p, struct outlook *w, const struct judged_address *a)
{
        const struct elect_place *places = a->election.places;
        size_t n = w->t->n_nodes;
        struct grid g = GRID_INIT(p);

        if (!places || n == 0)
                return 0;
        grid_row(&g);
        grid_cell(&g, TINT_DIM, "RANK");
        grid_cell(&g, TINT_DIM, "NODE");
        grid_cell(&g, TINT_DIM, "FOR %s", a->text);
        /* The last iteration lists the nodes that have no rank. */
        for (uint32_t rank = 1; rank <= n + 1; rank++)
                for (size_t i = 0; i < n; i++) {
                        if (places[i].rank != (rank <= n ? rank : 0))
                                continue;
                        grid_row(&g);
                        grid_cell(&g, TINT_NONE, places[i].rank ? "%u" : "-", places[i].rank);
                        grid_cell(&g, TINT_NONE, "%s", w->t->nodes[i].name);
                        grid_cell(&g, strcmp(a->announcer, w->t->nodes[i].name) == 0 ? TINT_GOOD : TINT_NONE,
                                "%s%s", strcmp(a->announcer, w->t->nodes[i].name) == 0 ? "announces; " : "",
                                judge_place(w, a, i));
                }
        buf_addc(p->out, '\n');
        grid_print(&g, 0);
        return 0;
}

static int by_time(const void *a, const void *b)
{
        const struct event *x = *(const struct event *const *)a, *y = *(const struct event *const *)b;

        return (x->last_s < y->last_s) - (x->last_s > y->last_s);
}

static int say_events(struct page *p, struct outlook *w, const struct service *s)
{
        const struct event **v =
                arena_calloc(w->a, w->s->lists[SNAP_EVENT].n + 1, sizeof(const struct event *));
        struct grid g = GRID_INIT(p);
        char age[AGE_MAX];
        size_t n = 0;

        if (!v)
                return -ENOMEM;
        SNAPSHOT_FOREACH(o, w->s, SNAP_EVENT)
        {
                const struct event *e = event_of(o);

                if (strcmp(e->kind, "Service") == 0 && strcmp(e->on_ns, s->meta.ns) == 0 &&
                        strcmp(e->on_name, s->meta.name) == 0)
                        v[n++] = e;
        }
        qsort(v, n, sizeof(const struct event *), by_time);
        for (size_t i = 0; i < n && i < EVENTS_MAX; i++) {
                grid_row(&g);
                grid_cell(&g, TINT_NONE, "%s", page_age(w->s->now_s - v[i]->last_s, age));
                grid_cell(&g, v[i]->is_warning ? TINT_WARN : TINT_NONE, "%s", v[i]->reason);
                grid_cell(&g, TINT_NONE, "%s%s", v[i]->message,
                        v[i]->count > 1 ? arena_printf(w->a, " (%" PRId64 " times)", v[i]->count) : "");
        }
        if (g.n > 0) {
                buf_addc(p->out, '\n');
                page_line(p, TINT_DIM, "LAST EVENTS");
                grid_print(&g, 0);
        }
        return 0;
}

static int tell(struct page *p, struct outlook *w, const struct verdict *v)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const struct object *ns = snapshot_find(w->s, SNAP_NAMESPACE, "", v->s->o->meta.ns);
        struct request q;
        int r = a ? request_init(&q, a, v->s->o, ns ? &ns->labels : NULL) : -ENOMEM;

        if (r < 0)
                return r;
        say_headline(p, w, v);
        if (v->s->reason == ELECT_NOT_LOAD_BALANCER || v->s->reason == ELECT_OTHER_CLASS)
                return 0;
        buf_addc(p->out, '\n');
        say_address(p, v, &q);
        if (snapshot_knows(w->s, SNAP_SLICE))
                say_endpoints(p, v);
        if (q.fault == REQUEST_OK)
                r = say_pools(p, w, v, &q);
        for (size_t i = 0; i < v->n_addresses && r == 0; i++)
                r = say_candidates(p, w, &v->addresses[i]);
        if (r == 0)
                r = say_events(p, w, v->s->o);
        return r;
}

/* Prints the conditions that the controller wrote on the Service, for a user who may not read the objects
 * that a full diagnosis needs. */
static int tell_hearsay(struct page *p, struct outlook *w, const struct outlook_service *s)
{
        const struct condition *given = condition_get(&s->o->conditions, PLAN_CONDITION);
        const struct condition *announced = condition_get(&s->o->conditions, ANNOUNCED_CONDITION);
        const struct service_ingress *in = s->o->n_ingress > 0 ? s->o->ingress : NULL;
        const char *ip = in ? in->ip : "";

        page_say(p, TINT_BOLD, "%s: ", s->key);
        if (s->reason == ELECT_NOT_LOAD_BALANCER)
                page_line(p, TINT_BAD, "not of type LoadBalancer: it gets no address");
        else if (given && strcmp(given->status, "True") != 0)
                page_line(p, TINT_BAD, "%s", given->message);
        else if (announced && *ip)
                page_line(p, strcmp(announced->status, "True") == 0 ? TINT_GOOD : TINT_BAD, "%s: %s", ip,
                        announced->message);
        else if (*ip)
                page_line(p, TINT_WARN, "%s: nothing on the Service says who announces it", ip);
        else if (in)
                page_line(p, TINT_WARN, "%s: a host name, and no address", in->hostname);
        else
                page_line(p, TINT_WARN, "no address, and nothing on the Service says why");
        if (given && strcmp(given->status, "True") == 0)
                page_line(p, TINT_NONE, "  %s", given->message);
        return say_events(p, w, s->o);
}

/* Returns the key ("shop/web") of a Service called @name in any namespace, or NULL if there is none. */
static const char *namesake(const struct outlook *w, const char *name)
{
        for (const struct outlook_service *s = w->services; s; s = s->hh.next)
                if (s->o && strcmp(s->o->meta.name, name) == 0)
                        return s->key;
        return NULL;
}

int answer_why(struct page *p, struct outlook *w, const char *ns, const char *name, struct err *e)
{
        struct outlook_service *s = outlook_service(w, ns, name);
        const char *other = s ? NULL : namesake(w, name);
        struct verdict v;
        int r;

        if (!s)
                return err_set(e, ERR_MISSING, "there is no Service %s in namespace %s%s%s", name, ns,
                        other ? ", but there is " : "", other ? other : "");
        if (w->s->is_hearsay)
                return tell_hearsay(p, w, s);
        w->only = s;
        r = judge_service(&v, w, s);
        if (r == 0)
                r = tell(p, w, &v);
        return r;
}

/* ---- The who command ---- */

/* Prints the summary for the IP of @c, followed by the relevant other findings of its Service. */
static void say_claim(
        struct page *p, struct outlook *w, const struct verdict *v, const struct outlook_claim *c)
{
        enum level level;
        const char *text = judge_headline_of(w, v, c, &level);

        page_say(p, TINT_BOLD, "%s: ", v->s->key);
        page_line(p, tint_of(level), "%s", text);
        for (size_t i = 0; i < v->n_findings; i++)
                if (v->findings[i].text != text &&
                        (level >= LEVEL_WARN || v->findings[i].level >= LEVEL_WARN))
                        page_line(p, TINT_NONE, "  %s", v->findings[i].text);
}

static void say_place(struct page *p, struct outlook *w, const struct ip *ip, const char *text, bool is_held)
{
        const struct cluster_pool *pool = cluster_pool_of(w->cluster, ip);

        SNAPSHOT_FOREACH(o, w->s, SNAP_NODE)
        for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                if (ip_equal(&node_of(o)->addresses[i], ip))
                        page_line(p, TINT_WARN, "%s is the address of node %s", text, o->name);
        for (const struct outlook_service *s = w->services; s; s = s->hh.next)
                for (const struct ip *x = s->o ? s->o->external_ips : NULL; x && x->family != IP_NONE; x++)
                        if (ip_equal(x, ip))
                                page_line(p, TINT_WARN, "%s is in spec.externalIPs of %s", text, s->key);
        if (!pool) {
                page_line(p, TINT_BAD, "%s is in no IPAddressPool", text);
                return;
        }
        for (size_t i = 0; i < pool_of(*pool->object)->n_reserved; i++)
                if (ip_range_has(&pool_of(*pool->object)->reserved[i], ip))
                        page_line(p, TINT_WARN, "%s is reserved on pool %s: nobody is given it", text,
                                (*pool->object)->name);
        page_line(p, TINT_NONE, "%s is in pool %s (%s) and no Service %sholds it", text,
                (*pool->object)->name, pool_ranges(w, pool_of(*pool->object)), is_held ? "of ours " : "");
}

/* Prints the Services that have @ip in their status but are not handled by this installation. */
static int say_holders(struct page *p, struct outlook *w, const struct ip *ip, const char *text, bool *any)
{
        for (struct outlook_service *s = w->services; s; s = s->hh.next) {
                struct verdict v;
                int r;

                if (!s->o || !service_ingress_of(s->o->ingress, s->o->n_ingress, ip))
                        continue;
                r = judge_service(&v, w, s);
                if (r < 0)
                        return r;
                *any = true;
                page_say(p, TINT_BOLD, "%s holds %s: ", s->key, text);
                page_line(p, tint_of(v.level), "%s", judge_headline(w, &v));
        }
        return 0;
}

int answer_who(struct page *p, struct outlook *w, const char *address, struct err *e)
{
        const struct outlook_address *at;
        struct ip ip;

        if (ip_parse(&ip, address) < 0)
                return err_set(e, -EINVAL, "\"%s\" is no IP address", address);
        at = outlook_address(w, &ip);
        if (!at) {
                bool is_held = false;
                int r = say_holders(p, w, &ip, address, &is_held);

                if (r == 0)
                        say_place(p, w, &ip, address, is_held);
                return r;
        }
        for (const struct outlook_claim *c = at->claims; c; c = c->next) {
                struct verdict v;
                int r = judge_service(&v, w, c->s);

                if (r < 0)
                        return r;
                say_claim(p, w, &v, c);
                for (size_t i = 0; i < v.n_addresses && r == 0 && !c->next; i++)
                        if (v.addresses[i].claim == c)
                                r = say_candidates(p, w, &v.addresses[i]);
                if (r < 0)
                        return r;
        }
        return 0;
}
