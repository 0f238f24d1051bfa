/* SPDX-License-Identifier: Apache-2.0 */
/* Implements service.h. The describe_*() functions build the text of one cause, and the diagnose_*()
 * functions choose the findings. */
#include "common/diagnose/service.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/mac.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/foreign_lb.h"
#include "common/diagnose/link_rank.h"
#include "common/diagnose/namespace.h"

#define NAMES_MAX 6 /* Maximum number of entries shown in one list. */

struct judge {
        struct verdict *v;
        struct outlook *w;
        const struct service *o;
        const char *reason; /* Reason given to the findings that are added next. */
        const struct outlook_claim *claim; /* Claim given to the findings that are added next. */
        bool is_settled; /* The diagnosis is complete; further findings are dropped. */
};

static void add(struct judge *j, enum level level, const char *text)
{
        struct verdict *v = j->v;
        size_t at = v->n_findings;

        if (at == JUDGE_FINDINGS || !text || j->is_settled)
                return;
        for (; at > 0 && v->findings[at - 1].level < level; at--)
                v->findings[at] = v->findings[at - 1];
        v->findings[at] = (struct finding){ level, j->reason, text, j->claim };
        v->n_findings++;
        v->level = MAX(v->level, level);
}

const char *mac_text(struct arena *a, const uint8_t m[static 6])
{
        char text[MAC_TEXT_MAX];
        const char *t = arena_dup(a, mac_format(m, text));

        return t ? t : "";
}

const char *pool_ranges(struct outlook *w, const struct pool *p)
{
        size_t len = 1; /* Compute the length first, because a pool may have thousands of ranges. */
        char *text, *end;

        for (size_t i = 0; i < p->addresses.n; i++)
                len += strlen(p->addresses.v[i]) + 1;
        text = end = arena_calloc(w->a, len, 1);
        for (size_t i = 0; text && i < p->addresses.n; i++)
                end = stpcpy(stpcpy(end, i ? "," : ""), p->addresses.v[i]);
        return text ? text : "";
}

const char *judge_stray(struct outlook *w, enum snapshot_kind kind)
{
        const struct object *o = home_only_stray(w->s, kind);

        return o ? arena_printf(w->a, "; %s %s is in namespace %s, where it counts for nothing",
                           snapshot_types[kind].kind, o->name, o->ns)
                 : "";
}

/* ---- Lists of nodes ---- */

struct names {
        struct outlook *w;
        const char *text;
        size_t n;
};

static void add_name(struct names *l, const char *name)
{
        if (l->n < NAMES_MAX)
                l->text = arena_printf(l->w->a, "%s%s%s", l->n ? l->text : "", l->n ? ", " : "", name);
        l->n++;
}

static const char *names_text(const struct names *l)
{
        if (l->n <= NAMES_MAX)
                return l->n ? l->text : "";
        return arena_printf(l->w->a, "%s and %zu more", l->text, l->n - NAMES_MAX);
}

static struct names nodes_that(struct outlook *w, const struct elect_place *places, enum elect_why why)
{
        struct names l = { .w = w };

        for (size_t i = 0; i < w->t->n_nodes; i++)
                if (places[i].why == why)
                        add_name(&l, w->t->nodes[i].name);
        return l;
}

/* Returns a clause that explains why the nodes in @l are not candidates. */
static const char *clause(struct outlook *w, enum elect_why why, const struct names *l)
{
        const char *who = names_text(l);
        bool one = l->n == 1;

        switch (why) {
        case ELECT_NO_SPEAKER: return arena_printf(w->a, "no living speaker on %s", who);
        case ELECT_NETWORK_UNAVAILABLE:
                return arena_printf(
                        w->a, "%s %s the condition NetworkUnavailable", who, one ? "has" : "have");
        case ELECT_EXCLUDED:
                return arena_printf(
                        w->a, "%s %s the label " NODE_EXCLUDE_LABEL, who, one ? "carries" : "carry");
        case ELECT_NOT_COVERED: return arena_printf(w->a, "no L2Advertisement of the pool selects %s", who);
        case ELECT_NO_LOCAL_ENDPOINT:
                return arena_printf(
                        w->a, "externalTrafficPolicy is Local and no ready endpoint is on %s", who);
        default: return arena_printf(w->a, "%s: %s", who, elect_why_words(why));
        }
}

static const char *no_speaker(struct outlook *w)
{
        if (w->n_pods > 0)
                return arena_printf(w->a, "no speaker is ready (%zu pod%s, in namespace %s)", w->n_pods,
                        w->n_pods == 1 ? "" : "s", w->s->ns);
        if (snapshot_knows(w->s, SNAP_POD))
                return arena_printf(w->a, "no speaker runs: namespace %s has no pod of one", w->s->ns);
        return "no living speaker is known";
}

static const char *no_candidate(struct outlook *w, const struct elect_place *places)
{
        const char *text = "";

        if (w->t->n_nodes == 0)
                return snapshot_knows(w->s, SNAP_NODE) ? "the cluster has no node" : "no node is known";
        if (w->speakers_known && w->n_speakers == 0)
                return no_speaker(w);
        for (enum elect_why why = ELECT_NO_SPEAKER; why < ELECT_NOT_ASKED; why++) {
                struct names l = nodes_that(w, places, why);

                if (l.n > 0)
                        text = arena_printf(w->a, "%s%s%s", text, text[0] ? "; " : "", clause(w, why, &l));
        }
        return arena_printf(w->a, "no node can: %s", text);
}

/* ---- Link problems and replies from other hosts ---- */

/* Returns a clause saying that the candidates have none of the allowed interfaces. */
static const char *no_interface(struct outlook *w, const struct judged_address *a)
{
        const char *allowed = links_allowed(w, &a->election);
        struct names l = { .w = w };

        for (size_t i = 0; i < w->t->n_nodes; i++)
                if (a->election.places[i].why <= ELECT_RUNNER_UP)
                        add_name(&l, w->t->nodes[i].name);
        return arena_printf(w->a, "%s %s %s%s", names_text(&l), l.n == 1 ? "has" : "have",
                !allowed[0]                    ? "no interface to announce on"
                        : strchr(allowed, ',') ? "none of the interfaces "
                                               : "no interface ",
                allowed);
}

/* Describes the link problem that prevents @node from announcing the IP, or returns NULL. */
static const char *link_text(struct outlook *w, const struct judged_address *a, size_t node)
{
        const char *down, *name = w->t->nodes[node].name;

        if (links_of(w, &a->election, &a->claim->ip, node) == LINKS_NONE)
                /* The node keeps its rank when legacy speakers are involved, because they do not skip
                 * nodes. */
                return a->election.places[node].rank > 0
                        ? arena_printf(w->a, "node %s has none of the interfaces it may use", name)
                        : arena_printf(
                                  w->a, "%s%s", a->announcer[0] ? "" : "no node can: ", no_interface(w, a));
        down = links_down(w, &a->election, &a->claim->ip, node);
        return down[0] ? arena_printf(w->a, "link %s of node %s is down", down, name) : NULL;
}

/* Formats a MAC address together with the node and interface that own it, or marks it as foreign. */
static const char *mac_owner(struct outlook *w, const uint8_t mac[static 6])
{
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct nodereport *r = w->speakers[i].report;

                for (size_t k = 0; r && k < r->n_links; k++)
                        if (memcmp(r->links[k].mac, mac, 6) == 0)
                                return arena_printf(w->a, "MAC %s (node %s, %s)", mac_text(w->a, mac),
                                        w->speakers[i].node, r->links[k].name);
        }
        return arena_printf(w->a, "foreign MAC %s", mac_text(w->a, mac));
}

static const char *heard_by(
        struct outlook *w, const struct outlook_speaker *s, const struct nodereport_address *x)
{
        return arena_printf(w->a, "heard by %s%s%s", s->node, x->iface[0] ? " on " : "", x->iface);
}

const char *judge_heard(
        struct outlook *w, const struct outlook_speaker *s, const struct nodereport_address *x)
{
        if (x->reason == NODEREPORT_NO_REPLY)
                return arena_printf(w->a, "nobody answers on the LAN when %s asks for it", s->node);
        if (x->reason == NODEREPORT_KERNEL)
                return arena_printf(w->a,
                        "the kernel of %s answers for it too: it has it on %s, and strictARP is off", s->node,
                        x->iface);
        return arena_printf(w->a, "%s answers for it%s (%s)", mac_owner(w, x->mac),
                x->reason == NODEREPORT_EXTRA_REPLY ? " too" : " instead of the announcing node", heard_by(w, s, x));
}

/* Describes the foreign host that blocks a node from announcing @ip, or returns NULL. If @announcer is not
 * "", only the report of that node is considered. */
static const char *stranger(struct outlook *w, const struct ip *ip, const char *announcer)
{
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct outlook_speaker *s = &w->speakers[i];

                if (announcer[0] != '\0' && strcmp(announcer, s->node) != 0)
                        continue;
                for (size_t k = 0; s->lives && s->report && k < s->report->n_blocked; k++) {
                        const struct nodereport_address *x = &s->report->blocked[k];

                        if (ip_equal(&x->ip, ip) && x->reason == NODEREPORT_CONFLICT)
                                return arena_printf(w->a, "%s answers for it, so %s holds back (%s)",
                                        mac_owner(w, x->mac), s->node, heard_by(w, s, x));
                }
        }
        return NULL;
}

/* Returns true if a self-test failure no longer applies now that @node announces the IP: the IP has moved, or
 * the node whose kernel replied has become the announcer. */
static bool is_over(const struct outlook_speaker *s, const struct nodereport_address *x, const char *node)
{
        if (x->reason == NODEREPORT_KERNEL)
                return strcmp(s->node, node) == 0;
        return x->node[0] != '\0' && strcmp(x->node, node) != 0;
}

/* Describes the most significant self-test failure for @ip, which @node announces. A cause is preferred over
 * its symptoms. Returns NULL if there is no failure. */
static const char *misheard(struct outlook *w, const struct ip *ip, const char *node)
{
        const struct nodereport_address *worst = NULL;
        const struct outlook_speaker *by = NULL;

        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct outlook_speaker *s = &w->speakers[i];

                for (size_t k = 0; s->lives && s->report && k < s->report->n_anomalies; k++) {
                        const struct nodereport_address *x = &s->report->anomalies[k];

                        if (!ip_equal(&x->ip, ip) || is_over(s, x, node) || (worst && x->reason <= worst->reason))
                                continue;
                        worst = x;
                        by = s;
                }
        }
        return worst ? judge_heard(w, by, worst) : NULL;
}

const char *judge_isolation(struct outlook *w, const struct outlook_speaker *s, const char *who)
{
        const struct nodereport *r = s->report;
        size_t others = w->n_speakers - 1, heard = 0;

        if (!r || !r->has_memberlist)
                return NULL;
        heard = r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT];
        heard -= heard > 0; /* Do not count the speaker itself. */
        return 2 * heard < others
                ? arena_printf(w->a, "%s hears %zu of %zu other speakers: TCP and UDP 7946 open?", who, heard,
                          others)
                : NULL;
}

/* ---- Diagnosing one IP ---- */

static const char *endpoints_text(struct judge *j)
{
        size_t not_usable = 0;

        for (const struct outlook_endpoints *e = j->v->s->slices; e; e = e->next)
                for (size_t i = 0; i < e->o->n_nodes; i++)
                        not_usable += e->o->nodes[i].not_usable;
        if (not_usable > 0)
                return arena_printf(j->w->a, "the Service has no ready endpoint (%zu not ready)", not_usable);
        if (j->o->selector.n == 0)
                return "the Service has no endpoint: it has no selector, and nobody made an EndpointSlice for it";
        return "the Service has no endpoint: no running pod matches its selector";
}

/* Returns a clause that names an invalid or partly invalid L2Advertisement that may apply to @pool, or "" if
 * there is none. */
static const char *invalid_text(struct outlook *w, const struct cluster_pool *pool)
{
        SNAPSHOT_FOREACH(o, w->s, SNAP_AD)
        {
                const struct l2adv *l = l2adv_of(o);

                if ((l->error || l->has_invalid_selector) && (l->pool_selectors.n > 0 || l2adv_selects_pool(l, *pool->object)))
                        return arena_printf(
                                w->a, "; L2Advertisement %s is invalid: %s", o->name, l2adv_config_error(l));
        }
        return "";
}

static const char *sharing_text(struct judge *j, const struct cluster_pool *pool)
{
        struct names l = { .w = j->w };

        for (size_t i = 0; i < pool->n_ads; i++) {
                const struct object *o = *pool->ads[i]->object;
                const struct selector_list *selectors = &l2adv_of(o)->service_selectors;

                if (selectors->n > 0 && selector_list_matches(selectors, &j->o->meta.labels))
                        add_name(&l, o->name);
        }
        return arena_printf(j->w->a,
                "its annotation allow-shared-ip does not go with the serviceSelectors of L2Advertisement %s",
                names_text(&l));
}

static const char *advertisement_text(struct judge *j, const struct cluster_pool *pool)
{
        struct names other = { .w = j->w };
        const char *name = (*pool->object)->name;

        if (whole_has_none(j->w->s, SNAP_AD))
                return "the files hold no L2Advertisement";
        for (size_t i = 0; i < pool->n_ads; i++)
                add_name(&other, (*pool->ads[i]->object)->name);
        if (other.n > 0)
                return arena_printf(j->w->a,
                        "no L2Advertisement for pool \"%s\" takes this Service: serviceSelectors of %s do not match%s",
                        name, names_text(&other), invalid_text(j->w, pool));
        return arena_printf(j->w->a, "no L2Advertisement covers pool \"%s\"%s%s", name,
                judge_stray(j->w, SNAP_AD), invalid_text(j->w, pool));
}

static const char *why_not(struct judge *j, const struct judged_address *a)
{
        switch (a->reason) {
        case ELECT_IP_NOT_ALLOWED:
                if (cluster_is_node(j->w->cluster, &a->claim->ip))
                        return "it is an address of a node, which answers for it itself";
                return whole_has_none(j->w->s, SNAP_POOL)
                        ? "the files hold no IPAddressPool"
                        : arena_printf(j->w->a, "no IPAddressPool holds it%s", judge_stray(j->w, SNAP_POOL));
        case ELECT_NO_ENDPOINTS: return endpoints_text(j);
        case ELECT_NO_ADVERTISEMENT: return advertisement_text(j, a->election.pool);
        case ELECT_NO_CANDIDATE:
                return arena_printf(j->w->a, "%s%s", no_candidate(j->w, a->election.places),
                        invalid_text(j->w, a->election.pool));
        case ELECT_SHARED_WITH_SELECTOR: return sharing_text(j, a->election.pool);
        default: return elect_reason_words(a->reason);
        }
}

bool judge_is_seeking(const struct nodereport *r)
{
        return r->has_memberlist && !r->joined && r->state_counts[NODEREPORT_ALIVE] + r->state_counts[NODEREPORT_SUSPECT] <= 1;
}

/* Uses the elected speaker's report to explain why it does not announce @ip yet. */
static const char *hesitation(struct outlook *w, const struct nodereport *r, const struct ip *ip)
{
        for (size_t i = 0; r && i < r->n_blocked; i++)
                if (ip_equal(&r->blocked[i].ip, ip) && r->blocked[i].reason == NODEREPORT_BLOCKED_BY_PEER)
                        return arena_printf(w->a, "another node still answers for it, %s",
                                r->blocked[i].node[0] ? r->blocked[i].node : mac_text(w->a, r->blocked[i].mac));
        if (r && r->has_memberlist && r->leaving)
                return "its speaker is ending";
        if (r && judge_is_seeking(r))
                return "its speaker still looks for the others";
        if (r && r->failback_until_s > w->s->now_s)
                return "its speaker has just started and waits";
        return "no speaker says yet that it announces it";
}

/* Returns another node that announces the IP on the same network segment because it cannot reach the
 * announcer (split brain), or NULL. */
static const char *rival(const struct judge *j, const struct judged_address *a)
{
        const struct outlook_speaker *by = outlook_speaker(j->w, a->announcer);
        const struct outlook_service *s = j->v->s;

        for (size_t i = 0; i < s->n_announcers && by; i++) {
                const struct outlook_speaker *x = outlook_speaker(j->w, s->announcers[i]);

                if (x && x->lives && x != by &&
                        outlook_is_cut(j->w->hears, j->w->t->n_nodes, (size_t)(x - j->w->speakers),
                                (size_t)(by - j->w->speakers)) &&
                        links_share_lan(x, by, &a->claim->ip))
                        return x->node;
        }
        return NULL;
}

/* Returns true for a ready speaker without a ConfigurationState. MetalLB speakers before 0.14.6 do not report
 * what they announce. */
static bool is_mute(const struct outlook *w, const struct outlook_speaker *s)
{
        return s && s->pod && s->pod->ready && !s->state && snapshot_knows(w->s, SNAP_CONFSTATE);
}

static bool is_about_address(const char *words, const char *address)
{
        size_t n = strlen(address);

        return words && strncmp(words, address, n) == 0 && words[n] == ' ';
}

/* Diagnoses an IP for which a node was elected, by checking whether that node really announces it.
 *
 * These messages can end up in the Announced condition, which is parsed back: infer_announcers() in model.c
 * looks for "announced by ", and starts_with_address() expects the IP first. Rewording them changes
 * behaviour. */
static void judge_announced(struct judge *j, const struct judged_address *a)
{
        struct outlook *w = j->w;
        const struct outlook_speaker *s = outlook_speaker(w, a->elected);
        const char *link = link_text(w, a, a->election.result.chosen);
        const char *held = stranger(w, &a->claim->ip, a->announcer);
        const char *other = misheard(w, &a->claim->ip, a->announcer[0] ? a->announcer : a->elected);
        const char *twin = rival(j, a), *heir = NULL;
        bool is_told = snapshot_knows(w->s, SNAP_L2STATUS) || j->v->s->is_told;

        if (link)
                heir = links_heir(w, &a->election, &a->claim->ip);

        if (twin)
                add(j, LEVEL_BAD, arena_printf(w->a, JUDGE_TWINS, a->text, a->announcer, twin));
        else if (held)
                add(j, LEVEL_BAD, arena_printf(w->a, "%s is not announced: %s", a->text, held));
        else if (other && a->announcer[0] != '\0')
                add(j, LEVEL_BAD,
                        arena_printf(w->a, "%s is announced by %s, but %s", a->text, a->announcer, other));
        else if (other)
                add(j, LEVEL_BAD,
                        arena_printf(w->a, "%s: %s is elected, but %s", a->text, a->elected, other));
        else if (is_about_address(j->v->s->misheard, a->text))
                add(j, LEVEL_BAD, j->v->s->misheard);
        else if (a->announcer[0] == '\0' && heir && is_told)
                add(j, LEVEL_WARN,
                        arena_printf(w->a, "%s: %s, so it belongs to %s, but %s", a->text, link, heir,
                                hesitation(w, outlook_speaker(w, heir)->report, &a->claim->ip)));
        else if (a->announcer[0] == '\0' && heir)
                add(j, LEVEL_WARN,
                        arena_printf(w->a,
                                "%s: %s, so it belongs to %s; whether %s announces it is not known", a->text,
                                link, heir, heir));
        else if (a->announcer[0] == '\0' && link)
                add(j, LEVEL_BAD, arena_printf(w->a, "%s is not announced: %s", a->text, link));
        else if (a->announcer[0] == '\0' && is_mute(w, s))
                add(j, LEVEL_GOOD,
                        arena_printf(w->a, "%s belongs to %s, whose speaker does not say what it announces",
                                a->text, a->elected));
        else if (a->announcer[0] == '\0' && is_told)
                add(j, LEVEL_WARN,
                        arena_printf(w->a, "%s: %s is elected, but %s", a->text, a->elected,
                                hesitation(w, s ? s->report : NULL, &a->claim->ip)));
        else if (a->announcer[0] == '\0')
                add(j, LEVEL_GOOD, arena_printf(w->a, "%s belongs to %s", a->text, a->elected));
        else if (strcmp(a->announcer, a->elected) == 0 && !link)
                add(j, LEVEL_GOOD, arena_printf(w->a, "%s is announced by %s", a->text, a->announcer));
        else if (link)
                add(j, LEVEL_WARN,
                        arena_printf(w->a, "%s is announced by %s, but %s", a->text, a->announcer, link));
        else
                add(j, LEVEL_GOOD,
                        arena_printf(w->a, "%s is announced by %s, ahead of %s, which is first in line",
                                a->text, a->announcer, a->elected));
}

/* Adds notes about nodes that would be candidates if they were not excluded, down or without a link. */
static void judge_bystanders(struct judge *j, const struct judged_address *a)
{
        static const enum elect_why whys[] = { ELECT_EXCLUDED, ELECT_NETWORK_UNAVAILABLE, ELECT_NO_SPEAKER };
        struct outlook *w = j->w;
        struct names unlinked = { .w = w };
        const char *link = NULL;

        for (size_t i = 0; i < ARRAY_LEN(whys); i++) {
                struct names l = nodes_that(w, a->election.places, whys[i]);

                if (l.n > 0)
                        add(j, LEVEL_NOTE, clause(w, whys[i], &l));
        }
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct elect_place *p = &a->election.places[i];
                const char *text = p->why == ELECT_RUNNER_UP && p->rank > 0 ? link_text(w, a, i) : NULL;

                if (text)
                        add_name(&unlinked, w->t->nodes[i].name);
                link = text ? text : link;
        }
        if (unlinked.n > 1)
                link = arena_printf(w->a, "%s have no link that could carry it", names_text(&unlinked));
        add(j, LEVEL_NOTE, link);
}

static const char *const reasons[ELECT_N_REASONS] = {
        [ELECT_ANNOUNCED] = "NotTaken",
        [ELECT_IP_NOT_ALLOWED] = "NotInAnyPool",
        [ELECT_NO_ENDPOINTS] = "NoEndpoints",
        [ELECT_SHARED_WITH_SELECTOR] = "SharedIPWithServiceSelector",
        [ELECT_NO_ADVERTISEMENT] = "NoAdvertisement",
        [ELECT_NO_CANDIDATE] = "NoNode",
};

static const char *reason_of(const struct outlook *w, const struct judged_address *a)
{
        if (a->announcer[0] != '\0')
                return "Announced";
        if (a->reason == ELECT_NO_CANDIDATE && w->speakers_known && w->n_speakers == 0)
                return "NoSpeaker";
        return reasons[a->reason] ? reasons[a->reason] : "Unknown";
}

/* Diagnoses an IP for which no node was elected. The IP may still be announced, because running speakers keep
 * using the last valid version of an L2Advertisement that has become invalid. infer_announcers() in model.c
 * looks for "announced by " in these messages. */
static void judge_silence(struct judge *j, struct judged_address *a)
{
        struct outlook *w = j->w;
        bool remembered = (a->reason == ELECT_NO_ADVERTISEMENT || a->reason == ELECT_NO_CANDIDATE) &&
                j->v->s->n_claims == 1 && invalid_text(w, a->election.pool)[0] != '\0';

        if (remembered)
                a->announcer = outlook_announcer(w, j->v->s, "");
        if (a->announcer[0] != '\0')
                add(j, LEVEL_WARN,
                        arena_printf(w->a, "%s is announced by %s, but only until the speakers restart: %s",
                                a->text, a->announcer, why_not(j, a)));
        else
                add(j, LEVEL_BAD, arena_printf(w->a, "%s is not announced: %s", a->text, why_not(j, a)));
}

static int judge_address(struct judge *j, struct judged_address *a, const struct outlook_claim *c)
{
        char text[IP_TEXT_MAX];
        struct outlook *w = j->w;
        int r;

        a->claim = c;
        a->text = arena_dup(w->a, ip_format(&c->ip, text));
        a->elected = a->announcer = "";
        r = outlook_elect(w, c->address, &a->election);
        if (r < 0)
                return r;
        a->reason = outlook_outcome(&a->election, c);
        if (a->election.result.chosen != SIZE_MAX)
                a->elected = w->t->nodes[a->election.result.chosen].name;
        /* Otherwise the reported announcers refer to another IP of the Service. */
        if (a->reason == ELECT_ANNOUNCED)
                a->announcer = outlook_announcer(w, j->v->s, a->elected);
        j->reason = reason_of(w, a);
        j->claim = c;
        if (a->reason != ELECT_ANNOUNCED) {
                judge_silence(j, a);
                return 0;
        }
        judge_announced(j, a);
        if (links_any_subnet(w) && !links_is_near(w, &c->ip))
                add(j, LEVEL_NOTE,
                        arena_printf(w->a, "%s is in no subnet of any node: who is on the LAN needs a route",
                                a->text));
        j->claim = NULL;
        if (a == j->v->addresses)
                judge_bystanders(j, a);
        return 0;
}

const char *judge_place(struct outlook *w, const struct judged_address *a, size_t node)
{
        const struct elect_place *p = &a->election.places[node];
        const char *link, *text;

        switch (p->why) {
        case ELECT_CHOSEN: text = "first in line"; break;
        case ELECT_RUNNER_UP: text = p->rank == 2 ? "next in line" : "in line"; break;
        case ELECT_EXCLUDED: text = "excluded by label " NODE_EXCLUDE_LABEL; break;
        default: text = elect_why_words(p->why); break;
        }
        if (p->why <= ELECT_RUNNER_UP && p->rank == 0)
                return "has none of the interfaces it may use";
        link = p->why <= ELECT_RUNNER_UP ? link_text(w, a, node) : NULL;
        if (p->score != 0)
                text = arena_printf(w->a, "%s, preferred with %" PRId64, text, p->score);
        return link ? arena_printf(w->a, "%s, but %s", text, link) : text;
}

/* ---- Diagnosing the allocation ---- */

static const char *refusal_text(struct judge *j, const struct ipam_refusal *f)
{
        struct ipam_why one = { .v = { *f }, .n = 1 };
        struct ipam_pool_info info;
        char text[IPAM_WHY_TEXT_MAX];
        size_t v6 = f->family == IP_V6;

        if (f->reason == IPAM_BAD_POOL && ipam_pool_get(j->w->ipam, f->pool, &info) && info.error)
                return arena_printf(j->w->a, "pool \"%s\" is invalid: %s", f->pool, info.error);
        if ((f->reason == IPAM_FULL || f->reason == IPAM_WITHHELD) &&
                ipam_pool_get(j->w->ipam, f->pool, &info)) {
                if (f->family == IP_NONE)
                        v6 = info.counts.capacity[0] == 0;
                if (info.counts.withheld[v6] == 0)
                        return arena_printf(j->w->a,
                                "pool \"%s\" is full (%" PRId64 " of %" PRId64 "%s addresses in use)",
                                f->pool, info.counts.assigned[v6], info.counts.capacity[v6],
                                v6 ? " IPv6" : "");
                return arena_printf(j->w->a,
                        "pool \"%s\" is full (%" PRId64 " of %" PRId64 "%s addresses in use, %" PRId64
                        " withheld)",
                        f->pool, info.counts.assigned[v6], info.counts.capacity[v6], v6 ? " IPv6" : "",
                        info.counts.withheld[v6]);
        }
        return arena_dup(j->w->a, ipam_why_text(&one, text));
}

static const char *refusals_text(struct judge *j)
{
        const struct ipam_why *why = j->v->s->refusals;
        const char *text = "";
        size_t n = 0;

        /* List full pools first, because that is the cause that most users can fix. */
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < why->n && n < NAMES_MAX; i++) {
                        bool full = why->v[i].reason == IPAM_FULL || why->v[i].reason == IPAM_WITHHELD;

                        if (full == (pass == 0))
                                text = arena_printf(j->w->a, "%s%s%s", text, n++ ? "; " : "",
                                        refusal_text(j, &why->v[i]));
                }
        if (why->n + why->n_more > NAMES_MAX)
                text = arena_printf(j->w->a, "%s; and %zu more", text, why->n + why->n_more - NAMES_MAX);
        return text;
}

static const char *controller_text(const struct outlook *w)
{
        bool any = false;

        SNAPSHOT_FOREACH(o, w->s, SNAP_POD)
        {
                if (!pod_is_controller(pod_of(o)))
                        continue;
                any = true;
                if (pod_of(o)->ready)
                        return "the controller has not acted yet";
        }
        if (any)
                return "no controller pod is ready";
        return snapshot_knows(w->s, SNAP_POD) ? "there is no controller pod"
                                              : "the controller has not acted (is it running?)";
}

static const char *pending_text(struct judge *j)
{
        const struct condition *c = condition_get(&j->o->conditions, PLAN_CONDITION);
        const struct outlook_service *s = j->v->s;
        struct err e;

        if (whole_has_none(j->w->s, SNAP_POOL))
                return "the files hold no IPAddressPool";
        if (!j->w->ipam)
                return c && strcmp(c->status, "False") == 0 ? arena_dup(j->w->a, c->message)
                                                            : controller_text(j->w);
        if (s->refusals && whole_labels(j->w->s, &e) < 0)
                return arena_dup(j->w->a, e.text);
        if (s->refusals)
                return arena_printf(j->w->a, "%s%s", refusals_text(j), judge_stray(j->w, SNAP_POOL));
        if (s->state == PLAN_PENDING)
                return s->why;
        return arena_printf(j->w->a, "an address is free for it, but %s", controller_text(j->w));
}

/* Describes a Service whose IP differs from what the allocator would assign now, because its request or a
 * pool has changed and the controller has not acted yet. Returns NULL otherwise. */
static const char *overdue_text(struct judge *j)
{
        const struct outlook_service *s = j->v->s;
        /* Other Services were not fetched, so the planned IP may already be in use. */
        bool lone = j->w->s->lists[SNAP_SERVICE].lone;

        if (!s->due || whole_labels(j->w->s, NULL) < 0)
                return NULL;
        return arena_printf(j->w->a, "it should have %s, but %s", lone ? "another address" : s->due,
                controller_text(j->w));
}

static void judge_class(struct judge *j)
{
        const char *theirs = j->o->lb_class, *ours = j->w->s->lb_class;

        if (!theirs)
                theirs = "";
        if (j->w->s->class_unknown) {
                add(j, LEVEL_WARN,
                        arena_printf(j->w->a,
                                "its loadBalancerClass is \"%s\", and whether this installation serves it is not known "
                                "here: say it with --lb-class",
                                theirs));
                return;
        }
        add(j, LEVEL_BAD,
                arena_printf(j->w->a,
                        "not ours: its loadBalancerClass is %s%s%s, this installation serves %s%s%s",
                        theirs[0] ? "\"" : "", theirs[0] ? theirs : "not set", theirs[0] ? "\"" : "",
                        ours[0] ? "\"" : "", ours[0] ? ours : "those without one", ours[0] ? "\"" : ""));
}

/* Reports a Service that another load balancer manages and that no speaker announces, and returns true in
 * that case. Findings about individual IPs are then suppressed. */
static bool judge_writer(struct judge *j)
{
        const char *other =
                outlook_announcer(j->w, j->v->s, "")[0] == '\0' ? writer_other(j->w, j->v->s) : NULL;

        if (!other)
                return false;
        j->reason = "OtherLoadBalancer";
        /* k3s ServiceLB clears the status of Services of any class, so it has to be disabled. It is
         * recognised by searching the user-facing text from foreign_lb.c for "ServiceLB"; rewording that text
         * changes behaviour. */
        add(j, LEVEL_BAD,
                arena_printf(j->w->a, "not ours: %s; %s", other,
                        strstr(other, "ServiceLB") ? "turn it off (k3s server --disable servicelb)"
                                                   : "let one of the two serve it (loadBalancerClass)"));
        j->is_settled = true;
        return true;
}

static const char *no_address(const struct service *s)
{
        const char *text = "";
        struct ip ip;

        for (size_t i = 0; i < s->n_ingress && text[0] == '\0'; i++)
                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        text = s->ingress[i].ip;
        return text;
}

int judge_service(struct verdict *ret, struct outlook *w, struct outlook_service *s)
{
        struct judge j = { .v = ret, .w = w, .o = s->o, .reason = "NoAddress" };
        int r = w->s->lists[SNAP_SERVICE].partial || !snapshot_knows(w->s, SNAP_POOL) ? 0
                                                                                      : outlook_allocate(w);

        *ret = (struct verdict){ .s = s };
        if (r < 0)
                return r;
        if (s->reason == ELECT_NOT_LOAD_BALANCER)
                add(&j, LEVEL_BAD, "not of type LoadBalancer: it gets no address");
        else if (s->reason == ELECT_OTHER_CLASS)
                judge_class(&j);
        else if (judge_writer(&j))
                r = 0; /* check_foreign_lb() has added the only finding. */
        else if (s->reason == ELECT_NO_IP)
                add(&j, LEVEL_BAD, arena_printf(w->a, "no address: %s", pending_text(&j)));
        else if (s->reason == ELECT_INVALID_IP) {
                j.reason = "InvalidIP";
                add(&j, LEVEL_BAD,
                        arena_printf(w->a, "not announced: its status holds \"%s\", which is no address",
                                no_address(s->o)));
        }
        ret->addresses = arena_calloc(w->a, s->n_claims, sizeof(*ret->addresses));
        if (s->n_claims > 0 && !ret->addresses)
                return -ENOMEM;
        ret->n_addresses = s->n_claims;
        for (size_t i = 0; i < s->n_claims && r == 0; i++)
                r = judge_address(&j, &ret->addresses[i], &s->claims[i]);
        j.claim = NULL;
        if (s->n_claims > 0 && w->ipam && s->state == PLAN_DEGRADED)
                add(&j, LEVEL_WARN, s->why);
        else if (s->n_claims > 0 && w->ipam && s->state == PLAN_ASSIGNED)
                add(&j, LEVEL_WARN, overdue_text(&j));
        if (s->n_claims > 0 && w->ipam && s->state == PLAN_ASSIGNED)
                add(&j, LEVEL_WARN, plan_slip(w->a, s->o));
        if (s->n_claims == 1 && w->ipam && s->state == PLAN_ASSIGNED && s->refusals)
                add(&j, LEVEL_NOTE, arena_printf(w->a, "it has no second address: %s", refusals_text(&j)));
        return r == 0 && !arena_ok(w->a) ? -ENOMEM : r;
}

static bool is_about(const struct finding *f, const struct outlook_claim *c)
{
        return !c || !f->claim || f->claim == c;
}

const char *judge_headline_of(
        struct outlook *w, const struct verdict *v, const struct outlook_claim *c, enum level *ret)
{
        const char *text = "";
        size_t n = 0;

        *ret = LEVEL_GOOD;
        /* Iterate backwards to end on the first match, which is the most severe. */
        for (size_t i = v->n_findings; i-- > 0;)
                if (is_about(&v->findings[i], c)) {
                        *ret = v->findings[i].level;
                        text = v->findings[i].text;
                }
        if (*ret >= LEVEL_WARN)
                return text;
        /* The first pass adds the successes and the second pass adds the notes. */
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < v->n_findings; i++)
                        if ((v->findings[i].level == LEVEL_GOOD) == (pass == 0) &&
                                is_about(&v->findings[i], c))
                                text = n++ == 0 ? v->findings[i].text
                                                : arena_printf(w->a, "%s; %s", text, v->findings[i].text);
        return text;
}

const char *judge_headline(struct outlook *w, const struct verdict *v)
{
        enum level unused;

        return judge_headline_of(w, v, NULL, &unused);
}
