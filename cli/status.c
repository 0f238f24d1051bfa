/* SPDX-License-Identifier: Apache-2.0 */
/* The `status` command, which prints the problems first and then all Services, pools and speakers. Pure: no
 * I/O, clock or logging. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/encode.h"
#include "common/api/event.h"
#include "common/diagnose/l2adv.h"

#define SERVICES_MAX 25 /* Maximum number of Services shown without -o wide. */
#define PROBLEMS_MAX 25

struct problem {
        enum level level;
        const char *kind, *name, *text;
};

struct status {
        struct outlook *w;
        struct announced_speakers said;
        struct advert_world adverts;
        struct verdict *v; /* One diagnosis per LoadBalancer Service of this installation's class. */
        size_t n, n_good;
        /* Services of another loadBalancerClass, and how many of them have no IP. */
        size_t n_others, n_others_pending;
        /* Number of controller Pods, and how many of them are ready. */
        size_t controllers, controllers_ready;
        struct problem *problems;
        size_t n_problems, room;
};

static void add_problem(
        struct status *s, enum level level, const char *kind, const char *name, const char *text)
{
        if (s->n_problems < s->room)
                s->problems[s->n_problems++] = (struct problem){ level, kind, name, text };
}

/* ---- Finding problems ---- */

/* Returns true if the Service counts as announced. If no report is available, the elected node is assumed to
 * announce it. */
static bool is_announced(const struct verdict *v)
{
        bool any = v->n_addresses > 0 && v->level < LEVEL_WARN;

        for (size_t i = 0; i < v->n_addresses; i++)
                any |= v->addresses[i].announcer[0] != '\0';
        return any && v->level < LEVEL_BAD;
}

static int judge_services(struct status *s)
{
        struct outlook_service *x;
        int r = 0;

        for (x = s->w->services; x && r == 0; x = x->hh.next) {
                struct verdict *v = &s->v[s->n];

                if (!x->o || x->reason == ELECT_NOT_LOAD_BALANCER)
                        continue;
                if (x->reason == ELECT_OTHER_CLASS) {
                        s->n_others++;
                        s->n_others_pending += x->o->n_ingress == 0;
                        continue;
                }
                r = judge_service(v, s->w, x);
                s->n++;
                if (r < 0 || v->n_findings == 0)
                        continue;
                s->n_good += is_announced(v);
                if (v->level >= LEVEL_WARN)
                        add_problem(s, v->level, "Service", x->key, judge_headline(s->w, v));
        }
        return r;
}

static void judge_pools(struct status *s)
{
        struct outlook *w = s->w;

        for (size_t i = 0; w->ipam && i < ipam_n_pools(w->ipam); i++) {
                struct advert_verdict *v = arena_calloc(w->a, 1, sizeof(*v));
                struct ipam_pool_info info;
                const struct object *o;

                if (!v || !ipam_pool_at(w->ipam, i, &info))
                        continue;
                o = snapshot_find(w->s, SNAP_POOL, w->s->ns, info.name);
                if (info.error) {
                        add_problem(s, LEVEL_BAD, "IPAddressPool", info.name, arena_dup(w->a, info.error));
                        continue;
                }
                if (o)
                        advert_judge_pool(v, &s->adverts, pool_of(o));
                if (o && !v->ok)
                        add_problem(s, LEVEL_WARN, "IPAddressPool", info.name, v->message);
                if (info.counts.available[0] + info.counts.available[1] == 0)
                        add_problem(s, LEVEL_WARN, "IPAddressPool", info.name,
                                arena_printf(w->a, "no address is free (%" PRId64 " of %" PRId64 " in use)",
                                        info.counts.assigned[0] + info.counts.assigned[1],
                                        info.counts.capacity[0] + info.counts.capacity[1]));
        }
        SNAPSHOT_FOREACH(o, w->s, SNAP_AD)
        {
                struct advert_verdict *v = arena_calloc(w->a, 1, sizeof(*v));

                if (!v)
                        return;
                advert_judge(v, &s->adverts, l2adv_of(o));
                if (!v->ok)
                        add_problem(s, LEVEL_WARN, "L2Advertisement", o->name, v->message);
        }
}

static void judge_programs(struct status *s)
{
        struct outlook *w = s->w;

        SNAPSHOT_FOREACH(o, w->s, SNAP_POD)
        {
                s->controllers += pod_is_controller(pod_of(o));
                s->controllers_ready += pod_is_controller(pod_of(o)) && pod_of(o)->ready;
        }
        if (snapshot_knows(w->s, SNAP_POD) && s->controllers_ready == 0)
                add_problem(s, LEVEL_BAD, "Pod", "controller",
                        s->controllers > 0 ? "no controller pod is ready: nothing is given or taken back"
                                           : "there is no controller pod: nothing is given or taken back");
        for (size_t i = 0; w->speakers_known && i < w->t->n_nodes; i++) {
                const struct outlook_speaker *x = &w->speakers[i];
                const char *alone = x->lives ? judge_isolation(w, x, "it") : NULL;

                if (alone)
                        add_problem(s, LEVEL_BAD, "Speaker", x->node, alone);
                else if (!x->lives && (x->pod || x->state))
                        add_problem(s, LEVEL_WARN, "Speaker", x->node,
                                x->gone > x->alive ? "the other speakers do not reach it"
                                                   : "its pod is not ready");
        }
        SNAPSHOT_FOREACH(o, w->s, SNAP_CONFSTATE)
        if (strcmp(confstate_of(o)->result, "Invalid") == 0)
                add_problem(s, LEVEL_BAD, "ConfigurationState", o->name, confstate_of(o)->summary);
}

static int by_level(const void *a, const void *b)
{
        const struct problem *x = a, *y = b;

        if (x->level != y->level)
                return x->level > y->level ? -1 : 1;
        return (x > y) - (x < y); /* Keep problems of the same level in the order in which they were found. */
}

static int judge_all(struct status *s)
{
        const struct snapshot_list *l = s->w->s->lists;
        size_t n = HASH_COUNT(s->w->services);
        int r;

        s->room = n + 2 * l[SNAP_POOL].n + l[SNAP_AD].n + l[SNAP_CONFSTATE].n + s->w->t->n_nodes + 2;
        s->v = arena_calloc(s->w->a, n + 1, sizeof(*s->v));
        s->problems = arena_calloc(s->w->a, s->room, sizeof(*s->problems));
        if (!arena_ok(s->w->a))
                return -ENOMEM;
        s->adverts = (struct advert_world){ l[SNAP_POOL].v, l[SNAP_POOL].n, l[SNAP_AD].v, l[SNAP_AD].n,
                l[SNAP_NODE].v, l[SNAP_NODE].n, snapshot_knows(s->w->s, SNAP_NODE), &s->said };
        r = announced_ask_outlook(&s->said, s->w);
        if (r == 0)
                r = outlook_allocate(s->w);
        if (r == 0)
                r = judge_services(s);
        if (r < 0)
                return r;
        judge_pools(s);
        judge_programs(s);
        qsort(s->problems, s->n_problems, sizeof(*s->problems), by_level);
        return arena_ok(s->w->a) ? 0 : -ENOMEM;
}

/* ---- Text output ---- */

static void say_problems(struct page *p, const struct status *s)
{
        struct grid g = GRID_INIT(p);

        if (s->n_problems == 0) {
                page_line(p, TINT_GOOD, "no problems");
                return;
        }
        page_line(p, TINT_BOLD, "PROBLEMS");
        for (size_t i = 0; i < s->n_problems && (i < PROBLEMS_MAX || p->wide); i++) {
                const struct problem *x = &s->problems[i];

                grid_row(&g);
                grid_cell(&g, TINT_NONE, "%s", x->kind);
                grid_cell(&g, TINT_NONE, "%s", x->name);
                grid_cell(&g, x->level == LEVEL_BAD ? TINT_BAD : TINT_WARN, "%s", x->text);
        }
        grid_print(&g, 2);
        if (g.n < s->n_problems)
                page_line(p, TINT_DIM, "  and %zu more: -o wide lists all", s->n_problems - g.n);
}

static const char *addresses_of(struct outlook *w, const struct verdict *v)
{
        const char *t = "";

        for (size_t i = 0; i < v->n_addresses; i++)
                t = arena_printf(w->a, "%s%s%s", t, i ? "," : "", v->addresses[i].text);
        return t[0] ? t : "<pending>";
}

static const char *announcer_of(const struct verdict *v)
{
        const char *who = "-";

        for (size_t i = 0; i < v->n_addresses; i++)
                if (v->addresses[i].reason == ELECT_ANNOUNCED || v->addresses[i].announcer[0])
                        who = v->addresses[i].announcer[0] ? v->addresses[i].announcer : "-";
        return who;
}

static const char *line_of(struct outlook *w, const struct verdict *v)
{
        const struct outlook_election *e = v->n_addresses > 0 ? &v->addresses[0].election : NULL;
        const char *t = "";

        for (uint32_t rank = 1; e && e->places && rank <= 3; rank++)
                for (size_t i = 0; i < w->t->n_nodes; i++)
                        if (e->places[i].rank == rank)
                                t = arena_printf(w->a, "%s%s%s", t, t[0] ? "," : "", w->t->nodes[i].name);
        return t[0] ? t : "-";
}

static const char *pool_name_of(const struct verdict *v)
{
        return v->n_addresses > 0 && v->addresses[0].election.pool
                ? (*v->addresses[0].election.pool->object)->name
                : "-";
}

static void say_controller(struct page *p, const struct status *s)
{
        const struct snapshot *now = s->w->s;

        buf_addc(p->out, '\n');
        page_say(p, TINT_BOLD, "CONTROLLER");
        if (snapshot_knows(now, SNAP_POD))
                page_say(p, TINT_DIM, "   %zu ready", s->controllers_ready);
        else
                page_say(p, TINT_DIM, "   unknown");
        if (now->lb_class[0] != '\0')
                page_line(p, TINT_DIM, ", serves loadBalancerClass \"%s\"", now->lb_class);
        else if (now->class_unknown)
                page_line(p, TINT_DIM, ", and which loadBalancerClass it serves");
        else
                page_line(p, TINT_DIM, ", serves Services without a loadBalancerClass");
}

static void say_services(struct page *p, const struct status *s)
{
        struct grid g = GRID_INIT(p);

        buf_addc(p->out, '\n');
        page_say(p, TINT_BOLD, "SERVICES");
        page_say(p, TINT_DIM, "   %zu of type LoadBalancer, %zu announced", s->n, s->n_good);
        if (s->n_others > 0)
                page_say(p, TINT_DIM, "; %zu of another loadBalancerClass, %zu of them without an address",
                        s->n_others, s->n_others_pending);
        buf_addc(p->out, '\n');
        for (size_t i = 0; i < s->n && (i < SERVICES_MAX || p->wide); i++) {
                const struct verdict *v = &s->v[i];

                if (g.n == 0) {
                        grid_row(&g);
                        grid_cell(&g, TINT_DIM, "NAME");
                        grid_cell(&g, TINT_DIM, "ADDRESS");
                        grid_cell(&g, TINT_DIM, "POOL");
                        grid_cell(&g, TINT_DIM, "NODE");
                        if (p->wide)
                                grid_cell(&g, TINT_DIM, "LINE");
                }
                grid_row(&g);
                grid_cell(&g, v->level == LEVEL_BAD ? TINT_BAD : TINT_NONE, "%s", v->s->key);
                grid_cell(&g, TINT_NONE, "%s", addresses_of(s->w, v));
                grid_cell(&g, TINT_NONE, "%s", pool_name_of(v));
                grid_cell(&g, TINT_NONE, "%s", announcer_of(v));
                if (p->wide)
                        grid_cell(&g, TINT_NONE, "%s", line_of(s->w, v));
        }
        grid_print(&g, 2);
        if (g.n > 0 && g.n - 1 < s->n)
                page_line(p, TINT_DIM, "  and %zu more: -o wide lists all", s->n - (g.n - 1));
}

static bool is_empty(const struct status *s)
{
        return s->w->s->lists[SNAP_POOL].n == 0 && s->w->s->lists[SNAP_AD].n == 0 && s->n == 0;
}

static int say_all(struct page *p, struct status *s, struct err *e)
{
        int r;

        if (is_empty(s)) {
                page_line(p, TINT_NONE,
                        "nothing to do: no IPAddressPool in %s, and no Service of type LoadBalancer",
                        s->w->s->ns);
                if (s->n_problems == 0)
                        return 0;
        }
        say_problems(p, s);
        say_controller(p, s);
        say_services(p, s);
        buf_addc(p->out, '\n');
        page_line(p, TINT_BOLD, "POOLS");
        r = answer_pools(p, s->w, e);
        if (r < 0)
                return r;
        buf_addc(p->out, '\n');
        page_line(p, TINT_BOLD, "SPEAKERS");
        return answer_speakers(p, s->w, e);
}

/* ---- JSON and YAML output ---- */

static void doc_controller(struct doc *d, const struct status *s)
{
        const struct snapshot *now = s->w->s;

        doc_open(d, "controller", '{');
        if (snapshot_knows(now, SNAP_POD)) {
                doc_int(d, "pods", (int64_t)s->controllers);
                doc_int(d, "ready", (int64_t)s->controllers_ready);
        }
        if (!now->class_unknown)
                doc_text(d, "loadBalancerClass", now->lb_class);
        doc_close(d, '}');
        doc_open(d, "otherClasses", '{');
        doc_int(d, "services", (int64_t)s->n_others);
        doc_int(d, "pending", (int64_t)s->n_others_pending);
        doc_close(d, '}');
}

static void doc_services(struct doc *d, const struct status *s)
{
        static const char *const levels[] = { "good", "note", "warning", "bad" };

        doc_open(d, "services", '[');
        for (size_t i = 0; i < s->n; i++) {
                const struct verdict *v = &s->v[i];

                doc_open(d, NULL, '{');
                doc_text(d, "namespace", v->s->o->meta.ns);
                doc_text(d, "name", v->s->o->meta.name);
                doc_text(d, "level", levels[v->level]);
                doc_text(d, "cause", judge_headline(s->w, v));
                doc_open(d, "addresses", '[');
                for (size_t k = 0; k < v->n_addresses; k++) {
                        const struct judged_address *a = &v->addresses[k];

                        doc_open(d, NULL, '{');
                        doc_text(d, "ip", a->text);
                        doc_text(d, "pool", a->election.pool ? (*a->election.pool->object)->name : NULL);
                        doc_text(d, "elected", a->elected[0] ? a->elected : NULL);
                        doc_text(d, "announcedBy", a->announcer[0] ? a->announcer : NULL);
                        doc_text(d, "reason", elect_reason_name(a->reason));
                        doc_close(d, '}');
                }
                doc_close(d, ']');
                doc_close(d, '}');
        }
        doc_close(d, ']');
}

static void doc_pools(struct doc *d, const struct status *s)
{
        static const char *const families[] = { "ipv4", "ipv6" };

        doc_open(d, "pools", '[');
        for (size_t i = 0; s->w->ipam && i < ipam_n_pools(s->w->ipam); i++) {
                struct ipam_pool_info info;

                if (!ipam_pool_at(s->w->ipam, i, &info))
                        continue;
                doc_open(d, NULL, '{');
                doc_text(d, "name", info.name);
                doc_text(d, "error", info.error);
                doc_bool(d, "autoAssign", info.auto_assign);
                doc_int(d, "services", (int64_t)info.n_services);
                for (size_t f = 0; f < 2; f++) {
                        if (info.counts.capacity[f] == 0)
                                continue;
                        doc_open(d, families[f], '{');
                        doc_int(d, "capacity", info.counts.capacity[f]);
                        doc_int(d, "assigned", info.counts.assigned[f]);
                        doc_int(d, "available", info.counts.available[f]);
                        doc_int(d, "withheld", info.counts.withheld[f]);
                        doc_close(d, '}');
                }
                doc_close(d, '}');
        }
        doc_close(d, ']');
}

static void doc_speakers(struct doc *d, const struct status *s)
{
        const struct outlook *w = s->w;

        doc_open(d, "speakers", '[');
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct outlook_speaker *x = &w->speakers[i];

                doc_open(d, NULL, '{');
                doc_text(d, "node", x->node);
                if (w->speakers_known)
                        doc_bool(d, "alive", x->lives);
                doc_text(d, "pod", x->pod ? x->pod->meta.name : NULL);
                doc_text(d, "version", x->report ? x->report->version : x->pod ? pod_version(x->pod) : NULL);
                doc_open(d, "links", '[');
                for (size_t k = 0; x->report && k < x->report->n_links; k++) {
                        const struct nodereport_link *l = &x->report->links[k];

                        doc_open(d, NULL, '{');
                        doc_text(d, "name", l->name);
                        doc_text(d, "mac", mac_text(w->a, l->mac));
                        doc_bool(d, "up", l->up);
                        doc_close(d, '}');
                }
                doc_close(d, ']');
                doc_close(d, '}');
        }
        doc_close(d, ']');
}

static int doc_all(struct page *p, const struct status *s, enum format f)
{
        struct doc d = { .first = true };

        doc_open(&d, NULL, '{');
        doc_text(&d, "namespace", s->w->s->ns);
        doc_open(&d, "problems", '[');
        for (size_t i = 0; i < s->n_problems; i++) {
                const struct problem *x = &s->problems[i];

                doc_open(&d, NULL, '{');
                doc_text(&d, "level", x->level == LEVEL_BAD ? "bad" : "warning");
                doc_text(&d, "kind", x->kind);
                doc_text(&d, "name", x->name);
                doc_text(&d, "text", x->text);
                doc_close(&d, '}');
        }
        doc_close(&d, ']');
        doc_controller(&d, s);
        doc_services(&d, s);
        doc_pools(&d, s);
        doc_speakers(&d, s);
        doc_close(&d, '}');
        return doc_print(&d, p->out, f);
}

int answer_status(struct page *p, struct outlook *w, enum format f, struct err *e)
{
        struct status s = { .w = w };
        int r = judge_all(&s);

        if (r == 0)
                r = f == FORMAT_JSON || f == FORMAT_YAML ? doc_all(p, &s, f) : say_all(p, &s, e);
        announced_speakers_fini(&s.said);
        return r;
}
