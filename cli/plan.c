/* SPDX-License-Identifier: Apache-2.0 */
/* The `plan` command, which compares the current cluster with the cluster after a set of files has been
 * applied. Pure: no I/O, clock or logging.
 *
 * To predict IPs, an ipam is loaded with the current allocations and given the proposed pools, and every
 * Service is reconciled again, as in the controller. To predict announcements, the election for each IP is
 * run on both the current and the proposed model. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/encode.h"
#include "cli/plan_apply.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/link_rank.h"

enum what { RENUMBERED, RELEASED, GIVEN, SILENCED, ANNOUNCED, MOVED, WHATS };

static const struct {
        const char *word, *name;
} whats[WHATS] = {
        [RENUMBERED] = { "renumbered", "renumbered" },
        [RELEASED] = { "released", "released" },
        [GIVEN] = { "given an address", "given" },
        [SILENCED] = { "no longer announced", "noLongerAnnounced" },
        [ANNOUNCED] = { "announced", "announced" },
        [MOVED] = { "moves", "moved" },
};

struct change {
        const char *key, *ns, *name;
        enum what what;
        const char *text, *before, *after; /* before and after are NULL if there is no such value. */
};

struct side { /* The IPs of one Service and the pools that they come from. */
        struct ip ips[2];
        const char *pools[2];
        size_t n;
};

struct compare {
        struct page *p;
        struct arena *a;
        const struct snapshot *now;
        struct snapshot then; /* The cluster after the change. Its objects are borrowed. */
        struct outlook w0, w1;
        /* Allocations, parallel to the list of current Services. baseline is the result of reconciling
         * without the change. */
        struct side *before, *due, *after;
        struct change *v;
        size_t n, room, count[WHATS];
        struct apply files;
};

/* ---- Predicting IPs ---- */

static void note_side(struct compare *c, struct side *ret, const struct outlook_service *s)
{
        struct ipam_held h;

        *ret = (struct side){ .n = 0 };
        if (!ipam_get(c->w0.ipam, s->key, &h))
                return;
        ret->n = h.n;
        for (size_t i = 0; i < h.n; i++) {
                ret->ips[i] = h.ips[i];
                ret->pools[i] = arena_dup(c->a, h.pools[i]);
        }
}

static int set_new_pools(struct compare *c)
{
        const struct snapshot_list *l = &c->then.lists[SNAP_POOL];
        const struct pool **pools = arena_calloc(c->a, l->n + 1, sizeof(const struct pool *));
        int r;

        if (!pools)
                return -ENOMEM;
        for (size_t i = 0; i < l->n; i++)
                pools[i] = pool_of(l->v[i]);
        r = ipam_set_pools(c->w0.ipam, pools, l->n, 0);
        return MIN(r, 0);
}

static int by_age(const void *a, const void *b)
{
        const struct outlook_service *x = *(struct outlook_service *const *)a,
                                     *y = *(struct outlook_service *const *)b;

        if (x->o->meta.created_s != y->o->meta.created_s)
                return x->o->meta.created_s < y->o->meta.created_s ? -1 : 1;
        return strcmp(x->key, y->key);
}

/* Reconciles every Service, oldest first. Then reconciles the Services that were waiting for a released IP,
 * until none is left. */
static int replan_all(struct compare *c)
{
        size_t n = c->now->lists[SNAP_SERVICE].n, turns = 4 * n + 16;
        struct outlook_service **v = arena_calloc(c->a, n + 1, sizeof(struct outlook_service *));
        const char *key;
        int r = v ? 0 : -ENOMEM;

        for (size_t i = 0; r == 0 && i < n; i++) {
                const struct object *o = c->now->lists[SNAP_SERVICE].v[i];

                v[i] = outlook_service(&c->w0, o->ns, o->name);
        }
        if (r == 0)
                qsort(v, n, sizeof(struct outlook_service *), by_age);
        for (size_t i = 0; r == 0 && i < n; i++)
                r = outlook_replan(&c->w0, v[i]);
        while (r == 0 && turns-- > 0 && (key = ipam_woken(c->w0.ipam))) {
                struct outlook_service *s;

                HASH_FIND_STR(c->w0.services, key, s);
                r = s && s->o ? outlook_replan(&c->w0, s) : 0;
        }
        return r;
}

/* Fills the proposed snapshot with copies of the Services that have their predicted IPs. */
static int make_services(struct compare *c)
{
        const struct snapshot_list *now = &c->now->lists[SNAP_SERVICE];
        struct snapshot_list *l = &c->then.lists[SNAP_SERVICE];
        struct service *copies = arena_calloc(c->a, now->n + 1, sizeof(*copies));
        char text[IP_TEXT_MAX];

        *l = (struct snapshot_list){ .have = SNAP_KNOWN };
        l->v = arena_calloc(c->a, now->n + 1, sizeof(const struct object *));
        if (!arena_ok(c->a))
                return -ENOMEM;
        for (size_t i = 0; i < now->n; i++) {
                const struct side *s = &c->after[i];
                struct service_ingress *ingress = arena_calloc(c->a, s->n, sizeof(*ingress));

                copies[i] = *service_of(now->v[i]);
                l->v[l->n++] = &copies[i].meta;
                if (!copies[i].is_load_balancer || !service_class_matches(&copies[i], c->now->lb_class))
                        continue;
                copies[i].ingress = ingress;
                copies[i].n_ingress = s->n;
                for (size_t k = 0; ingress && k < s->n; k++)
                        ingress[k] =
                                (struct service_ingress){ .ip = arena_dup(c->a, ip_format(&s->ips[k], text)),
                                        .hostname = "",
                                        .ip_mode = "" };
        }
        return arena_ok(c->a) ? 0 : -ENOMEM;
}

static int note_sides(struct compare *c, struct side **ret)
{
        const struct snapshot_list *l = &c->now->lists[SNAP_SERVICE];

        *ret = arena_calloc(c->a, l->n + 1, sizeof(**ret));
        for (size_t i = 0; *ret && i < l->n; i++)
                note_side(c, &(*ret)[i], outlook_service(&c->w0, l->v[i]->ns, l->v[i]->name));
        return *ret ? 0 : -ENOMEM;
}

/* Computes the allocations before and after the change. A Service that is only waiting for the controller
 * would get an IP even without the change, so a baseline is simulated first and the ipam is then reset. */
static int allocate(struct compare *c)
{
        int r = outlook_claim(&c->w0);

        if (r == 0)
                r = note_sides(c, &c->before);
        if (r == 0)
                r = replan_all(c);
        if (r == 0)
                r = note_sides(c, &c->due);
        if (r == 0)
                r = outlook_claim(&c->w0);
        if (r == 0)
                r = set_new_pools(c);
        if (r == 0)
                r = replan_all(c);
        if (r == 0)
                r = note_sides(c, &c->after);
        return r == 0 ? make_services(c) : r;
}

/* ---- Comparing ---- */

static void add(struct compare *c, const struct outlook_service *s, enum what what, const char *before,
        const char *after, const char *text)
{
        if (c->n == c->room)
                return;
        c->v[c->n++] = (struct change){ .key = s->key,
                .ns = s->o->meta.ns,
                .name = s->o->meta.name,
                .what = what,
                .before = before,
                .after = after,
                .text = text };
        c->count[what]++;
}

static const char *side_text(struct compare *c, const struct side *s)
{
        char text[IP_TEXT_MAX];
        const char *t = "";

        for (size_t i = 0; i < s->n; i++)
                t = arena_printf(
                        c->a, "%s%s%s (%s)", t, i ? "," : "", ip_format(&s->ips[i], text), s->pools[i]);
        return t;
}

static bool holds(const struct side *s, const struct ip *ip)
{
        for (size_t i = 0; i < s->n; i++)
                if (ip_equal(&s->ips[i], ip))
                        return true;
        return false;
}

static bool is_same(const struct side *a, const struct side *b)
{
        bool same = b->n == a->n;

        for (size_t i = 0; i < a->n; i++)
                same &= holds(b, &a->ips[i]);
        return same;
}

/* Returns the IPs that are in @a but not in @b. */
static struct side without(const struct side *a, const struct side *b)
{
        struct side s = { .n = 0 };

        for (size_t i = 0; i < a->n; i++) {
                if (holds(b, &a->ips[i]))
                        continue;
                s.ips[s.n] = a->ips[i];
                s.pools[s.n++] = a->pools[i];
        }
        return s;
}

static const char *why_less(struct compare *c, const struct outlook_service *s)
{
        char text[IPAM_WHY_TEXT_MAX];

        if (s->why[0] || !s->refusals)
                return s->why;
        return arena_dup(c->a, ipam_why_text(s->refusals, text));
}

static void compare_addresses(struct compare *c, const struct outlook_service *s, size_t i)
{
        const struct side *b = &c->before[i], *a = &c->after[i];
        struct side lost = without(b, a), won = without(a, b);
        const char *before, *after;

        if (is_same(a, b) || is_same(a, &c->due[i]))
                return;
        before = b->n > 0 ? side_text(c, b) : NULL;
        after = a->n > 0 ? side_text(c, a) : NULL;
        if (lost.n == 0)
                add(c, s, GIVEN, before, after, side_text(c, &won));
        else if (won.n == 0)
                add(c, s, RELEASED, before, after,
                        arena_printf(c->a, "%s: %s", side_text(c, &lost), why_less(c, s)));
        else
                add(c, s, RENUMBERED, before, after, arena_printf(c->a, "%s -> %s", before, after));
}

/* Finds the highest-ranked candidate whose link is up. *ret is NULL if there is none. */
static int first_able(struct outlook *w, const struct outlook_claim *c, const char **ret)
{
        struct outlook_election e;
        uint32_t best = UINT32_MAX;
        int r = outlook_elect(w, c->address, &e);

        *ret = NULL;
        if (r < 0 || outlook_outcome(&e, c) != ELECT_ANNOUNCED)
                return r;
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                uint32_t rank = e.places[i].rank;

                if (rank == 0 || rank >= best || links_of(w, &e, &c->ip, i) >= LINKS_DOWN)
                        continue;
                best = rank;
                *ret = w->t->nodes[i].name;
        }
        return 0;
}

static const struct outlook_claim *claim_of(const struct outlook_service *s, const struct ip *ip)
{
        for (size_t i = 0; s && i < s->n_claims; i++)
                if (ip_equal(&s->claims[i].ip, ip))
                        return &s->claims[i];
        return NULL;
}

static int say_silenced(struct compare *c, const struct outlook_service *s0, struct outlook_service *s1,
        const struct outlook_claim *c1, const char *before)
{
        enum level level;
        struct verdict v;
        int r = judge_service(&v, &c->w1, s1);

        if (r == 0)
                add(c, s0, SILENCED, before, NULL,
                        arena_dup(c->a, judge_headline_of(&c->w1, &v, c1, &level)));
        return r;
}

/* Compares the announcing node of an IP that the Service keeps. If the election gives the same node before
 * and after, the change does not move the IP. Otherwise the node that really announces the IP is reported as
 * the previous node. */
static int compare_announcer(struct compare *c, const struct outlook_service *s0, struct outlook_service *s1,
        const struct outlook_claim *c0)
{
        const struct outlook_claim *c1 = claim_of(s1, &c0->ip);
        const char *n0, *n1, *really;
        char ip[IP_TEXT_MAX];
        int r;

        if (!c1)
                return 0;
        r = first_able(&c->w0, c0, &n0);
        if (r == 0)
                r = first_able(&c->w1, c1, &n1);
        if (r < 0 || (!n0 && !n1) || (n0 && n1 && strcmp(n0, n1) == 0))
                return r;
        really = outlook_announcer(&c->w0, s0, n1 ? n1 : "");
        if (n0 && really[0] != '\0')
                n0 = really;
        if (n0 && n1 && strcmp(n0, n1) == 0)
                return 0;
        ip_format(&c0->ip, ip);
        if (!n1)
                return say_silenced(c, s0, s1, c1, n0);
        if (n0)
                add(c, s0, MOVED, n0, n1, arena_printf(c->a, "%s: %s -> %s", ip, n0, n1));
        else
                add(c, s0, ANNOUNCED, NULL, n1, arena_printf(c->a, "%s by %s", ip, n1));
        return 0;
}

/* Reports a withdrawal if a Service that was announced gets a new IP that no node would announce. */
static int compare_new(struct compare *c, const struct outlook_service *s0, struct outlook_service *s1,
        const struct outlook_claim *c1)
{
        const char *n0, *n1;
        int r;

        if (s0->n_claims == 0 || claim_of(s0, &c1->ip))
                return 0;
        r = first_able(&c->w1, c1, &n1);
        if (r == 0 && !n1)
                r = first_able(&c->w0, s0->claims, &n0);
        return r == 0 && !n1 && n0 ? say_silenced(c, s0, s1, c1, n0) : r;
}

/* Adds a note for each new range in the files that is outside the subnets of all nodes. */
static void note_subnets(struct compare *c)
{
        char ip[IP_TEXT_MAX];

        SNAPSHOT_FOREACH(o, &c->then, SNAP_POOL)
        for (size_t i = 0; i < pool_of(o)->n_ranges; i++) {
                const struct ip *first = &pool_of(o)->ranges[i].first;

                if (apply_has(&c->files, SNAP_POOL, o->name) && links_any_subnet(&c->w0) &&
                        !links_is_near(&c->w0, first) && !cluster_pool_of(c->w0.cluster, first))
                        apply_say(&c->files,
                                "IPAddressPool %s: %s is in no subnet of any node: who is on the LAN needs a route",
                                o->name, ip_format(first, ip));
        }
}

static int compare_all(struct compare *c)
{
        const struct snapshot_list *l = &c->now->lists[SNAP_SERVICE];
        int r = 0;

        c->room = 3 * l->n;
        c->v = arena_calloc(c->a, c->room + 1, sizeof(*c->v));
        if (!c->v)
                return -ENOMEM;
        for (size_t i = 0; i < l->n && r == 0; i++) {
                struct outlook_service *s0 = outlook_service(&c->w0, l->v[i]->ns, l->v[i]->name);
                struct outlook_service *s1 = outlook_service(&c->w1, l->v[i]->ns, l->v[i]->name);

                compare_addresses(c, s0, i);
                for (size_t k = 0; k < s0->n_claims && r == 0; k++)
                        r = compare_announcer(c, s0, s1, &s0->claims[k]);
                for (size_t k = 0; k < s1->n_claims && r == 0; k++)
                        r = compare_new(c, s0, s1, &s1->claims[k]);
        }
        return r == 0 && !arena_ok(c->a) ? -ENOMEM : r;
}

/* ---- Output ---- */

static int by_what(const void *a, const void *b)
{
        const struct change *x = a, *y = b;

        if (x->what != y->what)
                return x->what < y->what ? -1 : 1;
        return strcmp(x->key, y->key);
}

static void say_text(const struct compare *c)
{
        struct page *p = c->p;
        struct grid g = GRID_INIT(p);
        const char *sep = "";

        for (const struct apply_note *n = c->files.notes; n; n = n->next)
                page_line(p, TINT_NONE, "%s", n->text);
        if (c->n == 0) {
                page_line(p, TINT_GOOD, "no Service would change");
                return;
        }
        for (size_t i = 0; i < c->n; i++) {
                const struct change *x = &c->v[i];

                grid_row(&g);
                grid_cell(&g, TINT_NONE, "%s", x->key);
                grid_cell(&g, x->what <= RELEASED || x->what == SILENCED ? TINT_BAD : TINT_WARN, "%s",
                        whats[x->what].word);
                grid_cell(&g, TINT_NONE, "%s", x->text);
        }
        grid_print(&g, 0);
        for (size_t i = 0; i < WHATS; i++) {
                if (c->count[i] == 0)
                        continue;
                page_say(p, TINT_BOLD, "%s%zu %s", sep, c->count[i], whats[i].word);
                sep = ", ";
        }
        buf_addc(p->out, '\n');
}

/* Fails if the loadBalancerClass or the required Namespace labels are unknown. Without them the plan could
 * wrongly report "no Service would change". */
static int check_known(const struct compare *c, struct err *e)
{
        int r;

        if (c->now->class_unknown)
                return err_set(e, ERR_MISSING,
                        "which loadBalancerClass this installation serves is not known here: say it with --lb-class "
                        "(--lb-class \"\": those without one)");
        r = whole_labels(c->now, e);
        return r < 0 ? r : whole_labels(&c->then, e);
}

static int say_doc(const struct compare *c, enum format f)
{
        struct doc d = { .first = true };

        doc_open(&d, NULL, '{');
        doc_bool(&d, "changes", c->n > 0);
        doc_open(&d, "summary", '{');
        for (size_t i = 0; i < WHATS; i++)
                doc_int(&d, whats[i].name, (int64_t)c->count[i]);
        doc_close(&d, '}');
        doc_open(&d, "services", '[');
        for (size_t i = 0; i < c->n; i++) {
                const struct change *x = &c->v[i];

                doc_open(&d, NULL, '{');
                doc_text(&d, "namespace", x->ns);
                doc_text(&d, "name", x->name);
                doc_text(&d, "change", whats[x->what].name);
                doc_text(&d, "before", x->before);
                doc_text(&d, "after", x->after);
                doc_text(&d, "text", x->text);
                doc_close(&d, '}');
        }
        doc_close(&d, ']');
        doc_open(&d, "notes", '[');
        for (const struct apply_note *n = c->files.notes; n; n = n->next)
                doc_text(&d, NULL, n->text);
        for (size_t i = 0; i < ANSWER_GAPS; i++)
                doc_text(&d, NULL, answer_gap(c->a, c->now, ~0u, i));
        doc_close(&d, ']');
        doc_close(&d, '}');
        return doc_print(&d, c->p->out, f);
}

static int warn(struct compare *c)
{
        struct announced_speakers said;
        int r = announced_ask_outlook(&said, &c->w0);

        if (r < 0)
                return r;
        apply_warn(&c->files, &c->then, &said);
        announced_speakers_fini(&said);
        return 0;
}

static int compare_and_say(struct compare *c, enum format f, struct err *e)
{
        int r = apply_files(&c->files, &c->then, e);

        if (r == 0)
                r = check_known(c, e);
        if (r == 0)
                r = outlook_init(&c->w0, c->now);
        if (r == 0)
                r = warn(c);
        if (r == 0)
                r = allocate(c);
        /* No speaker has reported an announcement for the proposed state. */
        c->then.lists[SNAP_L2STATUS] = (struct snapshot_list){ .have = SNAP_KNOWN };
        /* An object that is missing from the proposed state is really absent, not merely missing from a
         * file. */
        c->then.from_files = false;
        if (r == 0)
                r = outlook_init(&c->w1, &c->then);
        if (r == 0)
                r = compare_all(c);
        if (r < 0)
                return r;
        note_subnets(c);
        qsort(c->v, c->n, sizeof(*c->v), by_what);
        if (f == FORMAT_JSON || f == FORMAT_YAML)
                r = say_doc(c, f);
        else {
                say_text(c);
                answer_gaps(c->p, c->now, ~0u);
        }
        return r < 0 ? r : c->n > 0 ? ANSWER_FOUND : ANSWER_FINE;
}

int answer_plan(struct page *p, const struct snapshot *now, const struct snapshot *change, bool prune,
        enum format f, struct err *e)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1 << 16);
        struct compare c = { .p = p, .a = a, .now = now, .then = *now };
        int r;

        if (!a)
                return -ENOMEM;
        p->a = a;
        c.files = (struct apply){ .a = a, .now = now, .files = change, .prune = prune };
        r = whole_pools(now, e);
        if (r == 0)
                r = compare_and_say(&c, f, e);
        outlook_fini(&c.w0);
        outlook_fini(&c.w1);
        p->a = NULL;
        return r;
}
