/* SPDX-License-Identifier: Apache-2.0 */
/* Implements link_rank.h. A node may use the interfaces of every L2Advertisement that takes part in the
 * election and selects that node. */
#include "common/diagnose/link_rank.h"

#include <errno.h>
#include <string.h>

/* ---- Allowed interfaces ---- */

static const struct l2adv *ad_of(const struct elect_ad *ad)
{
        /* The cast is valid because the election data is the first member of struct cluster_l2adv. */
        return l2adv_of(*((const struct cluster_ad *)(const void *)ad)->object);
}

static bool may_use(const struct outlook_election *e, size_t node, const char *name)
{
        bool any = false;

        for (size_t c = 0; c < e->n_claims; c++) {
                if (elect_claim_reason(&e->claims[c]) != ELECT_ANNOUNCED)
                        continue;
                for (size_t i = 0; i < e->claims[c].n_ads; i++) {
                        const struct elect_ad *ad = e->claims[c].ads[i];
                        const struct str_list *l = &ad_of(ad)->interfaces;

                        if (!elect_bit(ad->covers, node))
                                continue;
                        if (l->n == 0 || str_list_has(l, name))
                                return true;
                        any = true;
                }
        }
        return !any;
}

const char *links_allowed(struct outlook *w, const struct outlook_election *e)
{
        const char *text = "";

        for (size_t c = 0; c < e->n_claims; c++)
                for (size_t i = 0; i < e->claims[c].n_ads; i++) {
                        const struct str_list *l = &ad_of(e->claims[c].ads[i])->interfaces;

                        if (l->n == 0)
                                return "";
                        for (size_t k = 0; k < l->n; k++)
                                /* A name that is a substring of another name may be omitted, which is
                                 * acceptable in a message. */
                                if (!strstr(text, l->v[k]))
                                        text = arena_printf(
                                                w->a, "%s%s%s", text, text[0] ? ", " : "", l->v[k]);
                }
        return text;
}

/* ---- Link state of a node ---- */

static bool is_on(const struct nodereport_link *l, const struct ip *ip)
{
        for (size_t i = 0; i < l->n_subnets; i++)
                if (ip_prefix_has(&l->subnets[i], ip))
                        return true;
        return false;
}

/* Number of allowed interfaces (n) and of those that are up (up). Index 1 counts the interfaces on the IP's
 * subnet, index 0 the others. */
struct seen {
        size_t n[2], up[2];
};

static struct seen look(
        const struct nodereport *r, const struct outlook_election *e, size_t node, const struct ip *ip)
{
        struct seen s = { { 0 }, { 0 } };

        for (size_t i = 0; i < r->n_links; i++) {
                const struct nodereport_link *l = &r->links[i];
                bool on = is_on(l, ip);

                if (!may_use(e, node, l->name))
                        continue;
                s.n[on]++;
                s.up[on] += l->up;
        }
        return s;
}

enum links links_of(
        const struct outlook *w, const struct outlook_election *e, const struct ip *ip, size_t node)
{
        const struct nodereport *r = w->speakers[node].report;
        struct seen s;

        if (!r || !nodereport_has_all_links(r))
                return LINKS_FINE;
        s = look(r, e, node, ip);
        if (s.n[0] + s.n[1] == 0)
                return LINKS_NONE;
        if (s.n[1] > 0)
                return s.up[1] > 0 ? LINKS_FINE : LINKS_DOWN;
        return s.up[0] > 0 ? LINKS_OFF_SUBNET : LINKS_DOWN;
}

const char *links_down(struct outlook *w, const struct outlook_election *e, const struct ip *ip, size_t node)
{
        const struct nodereport *r = w->speakers[node].report;
        const char *text = "";
        struct seen s;

        if (links_of(w, e, ip, node) != LINKS_DOWN)
                return "";
        s = look(r, e, node, ip);
        for (size_t i = 0; i < r->n_links; i++)
                if (may_use(e, node, r->links[i].name) && (s.n[1] == 0 || is_on(&r->links[i], ip)))
                        text = arena_printf(w->a, "%s%s%s", text, text[0] ? ", " : "", r->links[i].name);
        return text;
}

const char *links_heir(const struct outlook *w, const struct outlook_election *e, const struct ip *ip)
{
        size_t best = SIZE_MAX;

        for (size_t i = 0; i < w->t->n_nodes && !w->speakers[e->result.chosen].theirs; i++)
                if (e->places[i].rank > 0 && !w->speakers[i].theirs && links_of(w, e, ip, i) < LINKS_DOWN &&
                        (best == SIZE_MAX || e->places[i].rank < e->places[best].rank))
                        best = i;
        return best == SIZE_MAX ? NULL : w->t->nodes[best].name;
}

/* Returns true if a reported subnet contains @ip. If @ip is NULL, returns true if any subnet is reported. */
static bool has_subnet(const struct nodereport *r, const struct ip *ip)
{
        for (size_t i = 0; r && i < r->n_links; i++)
                if (ip ? is_on(&r->links[i], ip) : r->links[i].n_subnets > 0)
                        return true;
        return false;
}

static bool find_subnet(const struct outlook *w, const struct ip *ip)
{
        for (size_t i = 0; i < w->t->n_nodes; i++)
                if (has_subnet(w->speakers[i].report, ip))
                        return true;
        return false;
}

bool links_share_lan(const struct outlook_speaker *a, const struct outlook_speaker *b, const struct ip *ip)
{
        if (!a->report || !b->report || !nodereport_has_all_links(a->report) ||
                !nodereport_has_all_links(b->report))
                return true;
        return has_subnet(a->report, ip) == has_subnet(b->report, ip);
}

bool links_any_subnet(const struct outlook *w)
{
        return find_subnet(w, NULL);
}

bool links_is_near(const struct outlook *w, const struct ip *ip)
{
        return find_subnet(w, ip);
}

/* ---- Reordering the candidates ---- */

enum { NEAR, OFF, THEIRS };

int links_arrange(
        struct outlook *w, struct outlook_election *e, struct elect_place *places, const struct ip *ip)
{
        size_t n = w->t->n_nodes, first = e->result.chosen, *by_rank;
        uint32_t next = 1;

        if (first == SIZE_MAX || w->speakers[first].theirs)
                return 0;
        by_rank = arena_calloc(w->a, n + 1, sizeof(*by_rank));
        if (!by_rank)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++)
                by_rank[places[i].rank] = i; /* Slot 0 receives the non-candidates and is never read. */
        for (int group = NEAR; group <= THEIRS; group++)
                for (size_t rank = 1; rank <= e->result.n_candidates; rank++) {
                        size_t i = by_rank[rank];
                        enum links l = w->speakers[i].theirs ? LINKS_FINE : links_of(w, e, ip, i);

                        if (l == LINKS_NONE)
                                places[i].rank = 0;
                        if (l == LINKS_NONE ||
                                group !=
                                        (w->speakers[i].theirs                  ? THEIRS
                                                        : l == LINKS_OFF_SUBNET ? OFF
                                                                                : NEAR))
                                continue;
                        /* Legacy speakers defer to the election winner even if it cannot announce. */
                        if (group == THEIRS && next == 1)
                                places[first].rank = next++;
                        if (next == 1)
                                e->result.chosen = i;
                        places[i].why = next == 1 ? ELECT_CHOSEN : ELECT_RUNNER_UP;
                        places[i].rank = next++;
                }
        return 0;
}
