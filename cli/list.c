/* SPDX-License-Identifier: Apache-2.0 */
/* The `pools` and `speakers` commands, which print one table each, and the notes about missing data that
 * follow the output of a command. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "cli/commands.h"
#include "common/diagnose/completeness.h"

static void heads(struct grid *g, const char *const *names, size_t n)
{
        grid_row(g);
        for (size_t i = 0; i < n; i++)
                grid_cell(g, TINT_DIM, "%s", names[i]);
}

/* Formats a counter for the IP families of a pool: "3" for one family, or "3+1" for IPv4 and IPv6. */
static const char *both(struct outlook *w, const struct ipam_counts *c, const int64_t v[static 2])
{
        if (c->capacity[0] > 0 && c->capacity[1] > 0)
                return arena_printf(w->a, "%" PRId64 "+%" PRId64, v[0], v[1]);
        return arena_printf(w->a, "%" PRId64, v[c->capacity[0] == 0 && c->capacity[1] > 0]);
}

static const char *ads_of(struct outlook *w, const struct object *pool)
{
        const char *t = "";

        SNAPSHOT_FOREACH(o, w->s, SNAP_AD)
        if (l2adv_covers(l2adv_of(o), pool))
                t = arena_printf(
                        w->a, "%s%s%s%s", t, t[0] ? "," : "", o->name, l2adv_of(o)->error ? "(invalid)" : "");
        return t[0] ? t : "-";
}

int answer_pools(struct page *p, struct outlook *w, struct err *e)
{
        static const char *const names[] = { "NAME", "ADDRESSES", "IN USE", "FREE", "WITHHELD", "AUTO",
                "SERVICES", "ADVERTISED BY" };
        struct grid g = GRID_INIT(p);
        int r = outlook_allocate(w);

        (void)e;
        if (r < 0)
                return r;
        if (ipam_n_pools(w->ipam) == 0) {
                if (whole_has_none(w->s, SNAP_POOL))
                        page_line(p, TINT_NONE, "the files hold no IPAddressPool");
                else
                        page_line(p, TINT_WARN, "no IPAddressPool in namespace %s%s", w->s->ns,
                                judge_stray(w, SNAP_POOL));
                return 0;
        }
        heads(&g, names, ARRAY_LEN(names));
        for (size_t i = 0; i < ipam_n_pools(w->ipam); i++) {
                struct ipam_pool_info info;
                const struct object *o;

                if (!ipam_pool_at(w->ipam, i, &info))
                        continue;
                o = snapshot_find(w->s, SNAP_POOL, w->s->ns, info.name);
                grid_row(&g);
                grid_cell(&g, info.error ? TINT_BAD : TINT_NONE, "%s", info.name);
                grid_cell(&g, TINT_NONE, "%s", o ? pool_ranges(w, pool_of(o)) : "");
                grid_cell(&g, TINT_NONE, "%s", both(w, &info.counts, info.counts.assigned));
                grid_cell(&g,
                        info.counts.available[0] + info.counts.available[1] == 0 ? TINT_WARN : TINT_NONE,
                        "%s", both(w, &info.counts, info.counts.available));
                grid_cell(&g, TINT_NONE, "%s", both(w, &info.counts, info.counts.withheld));
                grid_cell(&g, TINT_NONE, "%s", info.auto_assign ? "yes" : "no");
                grid_cell(&g, TINT_NONE, "%zu", info.n_services);
                grid_cell(&g, TINT_NONE, "%s", o ? ads_of(w, o) : "-");
        }
        grid_print(&g, 0);
        for (size_t i = 0; i < ipam_n_pools(w->ipam); i++) {
                struct ipam_pool_info info;

                if (ipam_pool_at(w->ipam, i, &info) && info.error)
                        page_line(p, TINT_BAD, "pool %s is invalid: %s", info.name, info.error);
        }
        return 0;
}

/* ---- Speakers ---- */

static const char *links_of(struct outlook *w, const struct nodereport *r)
{
        const char *t = "";

        for (size_t i = 0; r && i < r->n_links; i++)
                t = arena_printf(
                        w->a, "%s%s%s%s", t, i ? "," : "", r->links[i].name, r->links[i].up ? "" : "(down)");
        return t[0] ? t : "-";
}

static const char *ring_of(struct outlook *w, const struct nodereport *r)
{
        static const char *const words[] = { "alive", "suspect", "dead", "left" };
        const char *t = "";

        if (!r)
                return "-";
        if (!r->has_ring)
                return "no ring";
        for (size_t i = 0; i < NODEREPORT_LIVES; i++)
                if (r->lives[i] > 0)
                        t = arena_printf(w->a, "%s%s%zu %s", t, t[0] ? ", " : "", r->lives[i], words[i]);
        return arena_printf(w->a, "%s%s%s%s", t[0] ? t : "nobody", judge_is_seeking(r) ? ", not joined" : "",
                r->leaving ? ", leaving" : "",
                r->withhold_until_s > w->s->now_s ? ", waits after a start" : "");
}

static const char *state_of(const struct outlook *w, const struct outlook_speaker *s)
{
        if (!w->speakers_known)
                return "unknown";
        if (s->lives)
                return "alive";
        if (!s->pod && !s->state)
                return "none";
        return s->gone > s->alive ? "not reached" : "not ready";
}

/* Prints the members that each speaker sees as not alive, the IPs that it is blocked from announcing, and its
 * failed self-tests. */
static void say_views(struct page *p, struct outlook *w)
{
        size_t apart = 0;

        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct nodereport *r = w->speakers[i].report;

                for (size_t k = 0; r && k < r->n_members; k++)
                        if (r->members[k].life != NODEREPORT_ALIVE && apart++ < ANSWER_APART)
                                page_line(p, TINT_WARN, "%s sees %s %s", w->speakers[i].node,
                                        r->members[k].name, nodereport_life_name(r->members[k].life));
        }
        if (apart > ANSWER_APART)
                page_line(p, TINT_WARN, "... and %zu more like that", apart - ANSWER_APART);
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct nodereport *r = w->speakers[i].report;
                char ip[IP_TEXT_MAX];

                for (size_t k = 0; r && k < r->n_held + r->n_wrong; k++) {
                        const struct nodereport_address *x =
                                k < r->n_held ? &r->held[k] : &r->wrong[k - r->n_held];

                        page_line(p, TINT_WARN, "%s: %s %s%s%s%s%s", w->speakers[i].node,
                                ip_format(&x->ip, ip),
                                k < r->n_held ? "held back, since it is answered by " : "answered wrongly: ",
                                x->why == NODEREPORT_SILENT           ? "nobody answers"
                                        : x->why == NODEREPORT_KERNEL ? "its own kernel, which has it"
                                                                      : mac_text(w->a, x->mac),
                                x->link[0] ? " on " : "", x->link,
                                x->why == NODEREPORT_MORE ? " beside its owner" : "");
                }
        }
}

static void say_rings(struct page *p, struct outlook *w)
{
        struct grid g = GRID_INIT(p);

        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct nodereport *r = w->speakers[i].report;
                const char *t = "";

                for (size_t k = 0; r && k < r->n_members; k++)
                        if (r->members[k].life == NODEREPORT_ALIVE)
                                t = arena_printf(w->a, "%s%s%s%s", t, t[0] ? " " : "", r->members[k].name,
                                        r->members[k].ours ? "" : "(MetalLB)");
                if (!r || !r->has_ring)
                        continue;
                grid_row(&g);
                grid_cell(&g, TINT_NONE, "%s sees", w->speakers[i].node);
                grid_cell(&g, TINT_NONE, "%s", t[0] ? t : "nobody");
        }
        if (g.n > 0) {
                buf_addc(p->out, '\n');
                grid_print(&g, 0);
        }
}

int answer_speakers(struct page *p, struct outlook *w, struct err *e)
{
        static const char *const names[] = { "NODE", "SPEAKER", "VERSION", "RING", "LINKS", "POD" };
        struct grid g = GRID_INIT(p);

        (void)e;
        if (w->t->n_nodes == 0) {
                page_line(p, TINT_NONE, "no node is known");
                return 0;
        }
        heads(&g, names, ARRAY_LEN(names));
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct outlook_speaker *s = &w->speakers[i];
                const struct nodereport *r = s->report;
                const char *version = r && r->version[0] ? r->version : s->pod ? pod_version(s->pod) : "";

                grid_row(&g);
                grid_cell(&g, TINT_NONE, "%s", s->node);
                grid_cell(&g, !w->speakers_known || s->lives ? TINT_NONE : TINT_BAD, "%s%s", state_of(w, s),
                        w->t->nodes[i].excluded ? ", excluded by label" : "");
                grid_cell(&g, TINT_NONE, "%s", version[0] ? version : "-");
                grid_cell(&g, TINT_NONE, "%s", ring_of(w, r));
                grid_cell(&g, TINT_NONE, "%s", links_of(w, r));
                grid_cell(&g, TINT_NONE, "%s", s->pod ? s->pod->meta.name : "-");
        }
        grid_print(&g, 0);
        say_rings(p, w);
        say_views(p, w);
        return arena_ok(w->a) ? 0 : -ENOMEM;
}

static bool any_address(const struct snapshot *s)
{
        SNAPSHOT_FOREACH(o, s, SNAP_SERVICE)
        if (service_of(o)->n_ingress > 0)
                return true;
        return false;
}

const char *answer_gap(struct arena *a, const struct snapshot *s, unsigned kinds, size_t i)
{
        const char *what = i < SNAP_KINDS ? snapshot_types[i].plural : "";

        if (i < SNAP_KINDS && s->lists[i].have == SNAP_DENIED)
                return arena_printf(a, "not allowed to read %s: what they would tell is missing here", what);
        if (i < SNAP_KINDS && s->lists[i].have == SNAP_FAILED)
                return arena_printf(a, "%s could not be read: %s", what, s->lists[i].words);
        if (i == SNAP_SLICE && (kinds & (1u << i)) && whole_has_none(s, SNAP_SLICE))
                return "the files hold no EndpointSlice: every Service is taken to have endpoints on every node";
        if (i == SNAP_L2STATUS && (kinds & (1u << i)) && whole_has_none(s, SNAP_L2STATUS) && any_address(s))
                return "the files hold no ServiceL2Status: nobody announces, or it was not saved";
        if (i == SNAP_KINDS && s->n_odd > 0)
                return arena_printf(a, "%zu objects could not be read and are left out", s->n_odd);
        if (i == SNAP_KINDS + 1 && s->class_unknown)
                return "which loadBalancerClass this installation serves is not known here: say it with --lb-class";
        return NULL;
}

void answer_gaps(struct page *p, const struct snapshot *s, unsigned kinds)
{
        for (size_t i = 0; i < ANSWER_GAPS; i++) {
                const char *gap = answer_gap(p->a, s, kinds, i);

                if (gap)
                        page_line(p, TINT_DIM, "(%s)", gap);
        }
}
