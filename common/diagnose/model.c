/* SPDX-License-Identifier: Apache-2.0 */
/* Implements model.h: estimates which speakers are alive, indexes Services by name and IP, and runs the real
 * election and allocator on the snapshot. */
#include "common/diagnose/model.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/event.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/link_rank.h"

/* ---- Speaker liveness ---- */

const struct outlook_speaker *outlook_speaker(const struct outlook *w, const char *node)
{
        size_t lo = 0, hi = w->t->n_nodes;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;
                int c = strcmp(node, w->speakers[mid].node);

                if (c == 0)
                        return &w->speakers[mid];
                if (c < 0)
                        hi = mid;
                else
                        lo = mid + 1;
        }
        return NULL;
}

static struct outlook_speaker *speaker_at(struct outlook *w, const char *node)
{
        const struct outlook_speaker *s = outlook_speaker(w, node);

        return s ? &w->speakers[s - w->speakers] : NULL;
}

static int read_report(struct outlook *w, struct outlook_speaker *s)
{
        const char *text = kv_get(&s->state->annotations, NODEREPORT_ANNOTATION);
        struct nodereport *report = text ? arena_calloc(w->a, 1, sizeof(*report)) : NULL;
        int r = report ? nodereport_decode(report, w->a, text) : 0;

        if (r == 0)
                s->report = report;
        return r == -ENOMEM || !arena_ok(w->a) ? -ENOMEM : 0;
}

/* Returns true if @s reports @node as dead. If two speakers report each other as dead, the network between
 * them is partitioned and neither is down. */
static bool is_deaf_to(const struct outlook_speaker *s, const char *node)
{
        const struct nodereport *r = s->report;

        for (size_t i = 0; r && i < r->n_members; i++)
                if (strcmp(r->members[i].name, node) == 0)
                        return r->members[i].state == NODEREPORT_DEAD;
        return false;
}

/* Counts the membership view of @from as votes on the other speakers. Its view of itself is skipped, because
 * that is always alive. If the cluster is too large to list in a report, only the members that are not alive
 * are listed. */
static void take_votes(struct outlook *w, const struct outlook_speaker *from)
{
        const struct nodereport *r = from->report;
        size_t total = 0;

        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                total += r->state_counts[i];
        for (size_t i = 0; i < w->t->n_nodes && total > r->n_members; i++)
                w->speakers[i].alive += &w->speakers[i] != from;
        for (size_t m = 0; m < r->n_members; m++) {
                struct outlook_speaker *s = speaker_at(w, r->members[m].name);

                if (!s || s == from)
                        continue;
                s->theirs |= !r->members[m].is_native && r->members[m].state == NODEREPORT_ALIVE;
                if (r->members[m].state == NODEREPORT_ALIVE || r->members[m].state == NODEREPORT_SUSPECT) {
                        s->alive += total <= r->n_members;
                } else {
                        s->alive -= total > r->n_members && s->alive > 0;
                        s->gone += !is_deaf_to(s, from->node);
                }
        }
}

bool outlook_is_cut(uint64_t *const *hears, size_t n, size_t a, size_t b)
{
        if (!hears[a] && hears[b])
                return outlook_is_cut(hears, n, b, a);
        if (!hears[a] || elect_bit(hears[a], b))
                return false;
        if (hears[b])
                return !elect_bit(hears[b], a);
        for (size_t i = 0; i < n; i++)
                if (hears[i] && elect_bit(hears[i], a) && elect_bit(hears[i], b))
                        return false;
        return true;
}

static void take_hearing(struct outlook *w, size_t from)
{
        size_t total = 0, words = ELECT_WORDS(w->t->n_nodes);
        const struct nodereport *r = w->speakers[from].report;
        uint64_t *hears = w->hears[from] = arena_calloc(w->a, words, sizeof(*hears));

        if (!hears)
                return;
        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                total += r->state_counts[i];
        if (total > r->n_members) /* The member list is abbreviated, so unlisted members are alive. */
                memset(hears, 0xff, words * sizeof(*hears));
        for (size_t i = 0; i < r->n_members; i++) {
                const struct outlook_speaker *x = outlook_speaker(w, r->members[i].name);
                size_t at = x ? (size_t)(x - w->speakers) : 0;

                if (x && r->members[i].state <= NODEREPORT_SUSPECT)
                        elect_set_bit(hears, at);
                else if (x)
                        hears[at / 64] &= ~((uint64_t)1 << at % 64);
        }
}

static void take_reports(struct outlook *w)
{
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                const struct nodereport *r = w->speakers[i].report;

                if (r)
                        w->all_nodes |= r->ignore_exclude_lb;
                if (r && r->has_memberlist && w->speakers[i].is_vouched)
                        take_votes(w, &w->speakers[i]);
        }
}

/* Sets is_running for every speaker. @pods_known is true if speaker Pods were found. When a kubelet stops,
 * its Node becomes unready and the API server marks all its Pods unready, even if they still run. If every
 * Node is unready, readiness is ignored, because the caller itself runs on one of those Nodes. */
static void vouch(struct outlook *w, bool pods)
{
        size_t lost = 0;

        SNAPSHOT_FOREACH(o, w->s, SNAP_NODE)
        lost += node_of(o)->unready;
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                struct outlook_speaker *s = &w->speakers[i];
                const struct object *o = snapshot_find(w->s, SNAP_NODE, "", s->node);

                if (lost == w->t->n_nodes)
                        s->is_vouched = s->pod || s->state;
                else
                        s->is_vouched = (pods ? s->pod && s->pod->ready : s->state != NULL) &&
                                !(o && node_of(o)->unready);
        }
}

static int read_speakers(struct outlook *w)
{
        bool pods = false;

        w->all_nodes = w->s->ignore_exclude;
        for (size_t i = 0; i < w->t->n_nodes; i++)
                w->speakers[i].node = w->t->nodes[i].name;
        SNAPSHOT_FOREACH(o, w->s, SNAP_POD)
        {
                struct outlook_speaker *s;

                if (!pod_is_speaker(pod_of(o)))
                        continue;
                w->n_pods++;
                w->all_nodes |= pod_ignores_exclude(pod_of(o));
                s = speaker_at(w, pod_of(o)->node);
                if (s && (!s->pod || pod_of(o)->ready))
                        s->pod = pod_of(o);
                pods |= s != NULL;
        }
        SNAPSHOT_FOREACH(o, w->s, SNAP_CONFSTATE)
        {
                struct outlook_speaker *s =
                        strncmp(o->name, "speaker-", 8) == 0 ? speaker_at(w, o->name + 8) : NULL;

                if (!s)
                        continue;
                s->state = o;
                w->speakers_known = true;
                if (read_report(w, s) < 0)
                        return -ENOMEM;
        }
        w->speakers_known |= pods || snapshot_knows(w->s, SNAP_POD);
        vouch(w, pods);
        take_reports(w);
        for (size_t i = 0; i < w->t->n_nodes; i++) {
                struct outlook_speaker *s = &w->speakers[i];

                s->lives = s->is_vouched ? s->gone <= s->alive : s->gone < s->alive;
                if (s->lives && s->report && s->report->has_memberlist)
                        take_hearing(w, i);
                w->n_speakers += s->lives;
                w->t->nodes[i].has_speaker = s->lives || !w->speakers_known;
                w->t->nodes[i].excluded &= !w->all_nodes;
                /* Node readiness is already included in the liveness estimate, which also uses the Pod. */
                w->t->nodes[i].last = false;
        }
        return 0;
}

/* ---- Indexing Services and IPs ---- */

static struct outlook_service *service_at(struct outlook *w, const char *ns, const char *name, bool make)
{
        struct outlook_service *s;
        const char *key = arena_printf(w->a, "%s/%s", ns, name);

        if (!arena_ok(w->a))
                return NULL;
        HASH_FIND_STR(w->services, key, s);
        if (s || !make)
                return s;
        s = arena_calloc(w->a, 1, sizeof(*s));
        if (!s)
                return NULL;
        s->key = key;
        s->why = "";
        HASH_ADD_KEYPTR(hh, w->services, s->key, strlen(s->key), s);
        return s->hh.tbl ? s : NULL;
}

struct outlook_service *outlook_service(const struct outlook *w, const char *ns, const char *name)
{
        char key[1024];
        struct outlook_service *s = NULL;
        size_t n = strlen(ns), m = strlen(name);

        if (n + m + 2 > sizeof(key))
                return NULL;
        memcpy(key, ns, n);
        key[n] = '/';
        memcpy(key + n + 1, name, m + 1);
        HASH_FIND(hh, w->services, key, n + m + 1, s);
        return s && s->o ? s : NULL;
}

struct outlook_address *outlook_address(const struct outlook *w, const struct ip *ip)
{
        struct outlook_address *p;

        HASH_FIND(hh, w->addresses, ip, sizeof(*ip), p);
        return p;
}

static struct outlook_address *address_at(struct outlook *w, const struct ip *ip)
{
        struct outlook_address *p = outlook_address(w, ip);

        if (p)
                return p;
        p = arena_calloc(w->a, 1, sizeof(*p));
        if (!p)
                return NULL;
        p->ip = *ip;
        HASH_ADD(hh, w->addresses, ip, sizeof(p->ip), p);
        return p->hh.tbl ? p : NULL;
}

static int add_claims(struct outlook *w, struct outlook_service *s)
{
        struct ip *ips = arena_calloc(w->a, s->o->n_ingress + 1, sizeof(*ips));
        size_t n;

        if (!ips)
                return -ENOMEM;
        s->reason = claim_addresses(s->o, w->s->lb_class, ips, &n);
        s->claims = arena_calloc(w->a, n + 1, sizeof(*s->claims));
        if (!s->claims)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++) {
                struct outlook_claim *c = &s->claims[s->n_claims++];
                struct outlook_address *p = address_at(w, &ips[i]);

                if (!p)
                        return -ENOMEM;
                *c = (struct outlook_claim){ .ip = ips[i], .s = s, .address = p, .next = p->claims };
                p->claims = c;
        }
        return 0;
}

/* Parses node names from a condition or event message: the first run of quoted names that are separated by ",
 * " or " and ". Parsing stops there, because later text may quote a pool name. */
static void add_announcers(struct outlook *w, struct outlook_service *s, const char *text)
{
        const char *end;

        for (text = strchr(text, '"'); text && *text == '"' && s->n_announcers < ARRAY_LEN(s->announcers);
                text = end + 1 + strspn(end + 1, ", and")) {
                end = strchr(++text, '"');
                if (!end)
                        return; /* The message was truncated. */
                s->announcers[s->n_announcers++] = arena_dup_n(w->a, text, (size_t)(end - text));
        }
}

/* Finds the announcing nodes when ServiceL2Statuses cannot be read. The controller can read them and
 * summarises them in the Announced condition. Without that condition, the speakers' latest nodeAssigned event
 * is used.
 *
 * This function parses user-facing text. It looks for "announced by " and " is announced by " in the messages
 * of condition.c and service.c, and for "layer2" and the quoted node name in the event. Rewording those
 * messages changes behaviour. */
static void take_hearsay(struct outlook *w)
{
        SNAPSHOT_FOREACH(o, w->s, SNAP_EVENT)
        {
                const struct event *e = event_of(o);
                struct outlook_service *s =
                        strcmp(e->reason, "nodeAssigned") == 0 && strstr(e->message, "\"layer2\"")
                        ? outlook_service(w, e->involved_ns, e->involved_name)
                        : NULL;

                if (s && (!s->assigned || e->last_s > s->assigned->last_s))
                        s->assigned = e;
        }
        for (struct outlook_service *s = w->services; s; s = s->hh.next) {
                const struct condition *c =
                        s->o ? condition_get(&s->o->conditions, ANNOUNCED_CONDITION) : NULL;

                s->is_told = c && !strstr(c->message, "announced by ");
                s->misheard = c && strstr(c->message, " is announced by ") ? c->message : NULL;
                if (c && strncmp(c->message, "announced by ", 13) == 0)
                        add_announcers(w, s, c->message);
                else if (!c && s->assigned)
                        add_announcers(w, s, s->assigned->message);
        }
}

static int add_services(struct outlook *w)
{
        struct outlook_service *s;

        SNAPSHOT_FOREACH(o, w->s, SNAP_SERVICE)
        {
                s = service_at(w, o->ns, o->name, true);
                if (!s)
                        return -ENOMEM;
                s->o = service_of(o);
                if (add_claims(w, s) < 0)
                        return -ENOMEM;
        }
        SNAPSHOT_FOREACH(o, w->s, SNAP_SLICE)
        {
                struct outlook_endpoints *e;

                s = outlook_service(w, o->ns, endpointslice_of(o)->service);
                if (!s)
                        continue;
                e = arena_calloc(w->a, 1, sizeof(*e));
                if (!e)
                        return -ENOMEM;
                *e = (struct outlook_endpoints){ endpointslice_of(o), s->slices };
                s->slices = e;
                s->any_endpoint |= claim_has_usable(e->o);
        }
        SNAPSHOT_FOREACH(o, w->s, SNAP_L2STATUS)
        {
                const struct l2status *l = l2status_of(o);

                s = outlook_service(w, l->service_ns, l->service_name);
                if (s && l->node[0] != '\0' && s->n_announcers < ARRAY_LEN(s->announcers))
                        s->announcers[s->n_announcers++] = l->node;
        }
        if (!snapshot_knows(w->s, SNAP_L2STATUS))
                take_hearsay(w);
        return arena_ok(w->a) ? 0 : -ENOMEM;
}

static int build(struct outlook *w)
{
        int r = cluster_new(&w->cluster, "", false, 0, &w->members);

        if (r < 0)
                return r;
        SNAPSHOT_FOREACH(o, w->s, SNAP_NODE)
        if (cluster_node(w->cluster, NULL, o, 0) < 0)
                return -ENOMEM;
        SNAPSHOT_FOREACH(o, w->s, SNAP_POOL)
        if (cluster_pool(w->cluster, NULL, o, 0) < 0)
                return -ENOMEM;
        SNAPSHOT_FOREACH(o, w->s, SNAP_AD)
        if (cluster_ad(w->cluster, NULL, o, 0) < 0)
                return -ENOMEM;
        r = cluster_build(w->cluster);
        if (r < 0)
                return r;
        w->t = cluster_tables(w->cluster);
        w->speakers = arena_calloc(w->a, w->t->n_nodes + 1, sizeof(*w->speakers));
        w->hears = arena_calloc(w->a, w->t->n_nodes + 1, sizeof(*w->hears));
        if (!w->speakers || !w->hears || read_speakers(w) < 0)
                return -ENOMEM;
        return add_services(w);
}

int outlook_init(struct outlook *ret, const struct snapshot *s)
{
        int r;

        *ret = (struct outlook){ .s = s, .a = arena_new(1 << 20) };
        r = ret->a ? elect_new(&ret->elect) : -ENOMEM;
        if (r == 0)
                r = build(ret);
        if (r < 0)
                outlook_fini(ret);
        return r;
}

void outlook_fini(struct outlook *w)
{
        HASH_CLEAR(hh, w->services);
        HASH_CLEAR(hh, w->addresses);
        w->ipam = ipam_free(w->ipam);
        w->cluster = cluster_free(w->cluster);
        w->elect = elect_free(w->elect);
        w->a = arena_free(w->a);
}

/* ---- Elections ---- */

static const struct service *next_service(void *ctx)
{
        const struct outlook_claim **at = ctx;
        const struct service *s = NULL;

        for (; *at && !s; *at = (*at)->next)
                s = (*at)->s->o;
        return s;
}

static int fill_claims(struct outlook *w, const struct outlook_address *p, const struct cluster_pool *pool,
        struct elect_input *in, struct elect_claim *claims, struct ip *key)
{
        size_t n = 0;

        for (const struct outlook_claim *c = p->claims; c; c = c->next, n++) {
                const struct elect_ad **ads =
                        arena_calloc(w->a, pool->n_ads + 1, sizeof(const struct elect_ad *));
                uint64_t *local = arena_calloc(w->a, ELECT_WORDS(w->t->n_nodes) + 1, sizeof(*local));

                if (!arena_ok(w->a))
                        return -ENOMEM;
                claim_fill(&claims[n], c->s->o, c->s->any_endpoint, pool, ads, local);
                /* If EndpointSlices are unknown, assume that every node has an endpoint. */
                if (!snapshot_knows(w->s, SNAP_SLICE)) {
                        claims[n].any_endpoint = true;
                        memset(local, 0xff, ELECT_WORDS(w->t->n_nodes) * sizeof(*local));
                }
                for (const struct outlook_endpoints *e = c->s->slices; e && claims[n].local_policy;
                        e = e->next)
                        claim_local(w->cluster, e->o, local);
                if (n == 0 || ip_cmp(&c->s->claims->ip, key) < 0)
                        *key = c->s->claims->ip;
        }
        in->n_claims = n;
        return 0;
}

int outlook_elect(struct outlook *w, const struct outlook_address *p, struct outlook_election *ret)
{
        struct elect_input in = { .nodes = w->t->nodes, .n_nodes = w->t->n_nodes };
        struct elect_place *places;
        struct elect_claim *claims;
        char text[IP_TEXT_MAX];
        struct ip key = p->ip;
        const struct outlook_claim *at = p->claims;
        size_t n = 0;
        int r;

        *ret = (struct outlook_election){
                .pool = claim_pool(w->cluster, &p->ip, next_service, &at),
                .result = { .reason = ELECT_IP_NOT_ALLOWED, .chosen = SIZE_MAX },
        };
        if (!ret->pool)
                return 0;
        for (const struct outlook_claim *c = p->claims; c; c = c->next)
                n++;
        claims = arena_calloc(w->a, n + 1, sizeof(*claims));
        places = arena_calloc(w->a, w->t->n_nodes + 1, sizeof(*places));
        if (!arena_ok(w->a) || fill_claims(w, p, ret->pool, &in, claims, &key) < 0)
                return -ENOMEM;
        in.key = ip_format(&key, text);
        in.claims = claims;
        r = elect_run(&ret->result, w->elect, &in, places);
        if (r == 0)
                r = elect_rank(w->elect, &in, places);
        ret->places = places;
        ret->claims = claims;
        ret->n_claims = n;
        return r == 0 ? links_arrange(w, ret, places, &p->ip) : r;
}

enum elect_reason outlook_outcome(const struct outlook_election *e, const struct outlook_claim *c)
{
        enum elect_reason r;
        size_t i = 0;

        if (!e->pool)
                return ELECT_IP_NOT_ALLOWED;
        for (const struct outlook_claim *x = c->address->claims; x && x != c; x = x->next)
                i++;
        r = elect_claim_reason(&e->claims[i]);
        if (r != ELECT_ANNOUNCED)
                return r;
        return e->result.chosen == SIZE_MAX ? ELECT_NO_CANDIDATE : ELECT_ANNOUNCED;
}

const char *outlook_announcer(const struct outlook *w, const struct outlook_service *s, const char *elected)
{
        const char *best = "";

        for (size_t i = 0; i < s->n_announcers; i++) {
                const struct outlook_speaker *sp = outlook_speaker(w, s->announcers[i]);

                if (!sp || (w->speakers_known && !sp->lives))
                        /* Skip a stale status from a node that was deleted or whose speaker is down. */
                        continue;
                if (best[0] == '\0' || strcmp(s->announcers[i], elected) == 0)
                        best = s->announcers[i];
        }
        return best;
}

/* ---- Simulated allocation ---- */

static int fill_ipam(struct outlook *w)
{
        const struct snapshot_list *l = &w->s->lists[SNAP_POOL];
        const struct pool **pools = arena_calloc(w->a, l->n + 1, sizeof(const struct pool *));
        size_t n = 0, room = 1;
        struct ip *ips;
        int r;

        SNAPSHOT_FOREACH(o, w->s, SNAP_NODE)
        room += node_of(o)->n_addresses;
        ips = arena_calloc(w->a, room, sizeof(*ips));
        if (!arena_ok(w->a))
                return -ENOMEM;
        for (size_t i = 0; i < l->n; i++)
                pools[i] = pool_of(l->v[i]);
        SNAPSHOT_FOREACH(o, w->s, SNAP_NODE)
        for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                ips[n++] = node_of(o)->addresses[i];
        r = ipam_set_pools(w->ipam, pools, l->n, 0);
        if (r >= 0)
                r = ipam_set_nodes(w->ipam, ips, n);
        return MIN(r, 0);
}

/* Records why the Service got no IP by repeating the allocation. The allocation fails again, so it does not
 * change the ipam. */
static int keep_refusals(struct outlook *w, struct outlook_service *s, const struct plan_in *in)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct ipam_why *why = arena_calloc(w->a, 1, sizeof(*why));
        struct request q;
        int r;

        if (!a || !why || request_init(&q, a, in->service, in->ns_labels) < 0)
                return -ENOMEM;
        if (q.fault != REQUEST_OK)
                return 0;
        r = ipam_allocate(w->ipam, &q, 0, why);
        for (size_t i = 0; i < why->n; i++) {
                /* Copy the names, because the next change to the ipam may free them. */
                why->v[i].pool = arena_dup(w->a, why->v[i].pool);
                why->v[i].other = arena_dup(w->a, why->v[i].other);
        }
        s->refusals = why->n > 0 ? why : NULL;
        return r == -ENOMEM || !arena_ok(w->a) ? -ENOMEM : 0;
}

static const char *due_text(struct outlook *w, const struct plan *p)
{
        const char *text = "";

        if (!p->ingress_differs)
                return NULL;
        for (size_t i = 0; i < p->n_ingress; i++)
                text = arena_printf(w->a, "%s%s%s", text, i ? " and " : "", p->ingress[i].ip);
        return text;
}

int outlook_replan(struct outlook *w, struct outlook_service *s)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const struct object *ns = snapshot_find(w->s, SNAP_NAMESPACE, "", s->o->meta.ns);
        const struct plan_in in = { .service = s->o, .ns_labels = ns ? &ns->labels : NULL };
        const struct plan_conf conf = { .lb_class = w->s->lb_class };
        struct plan p;
        int r = a ? plan_service(&p, a, w->ipam, &conf, &in, 0) : -ENOMEM;

        if (r < 0)
                return r;
        s->state = p.state;
        s->why = "";
        s->refusals = NULL;
        s->due = due_text(w, &p);
        if (p.state == PLAN_NOT_OURS)
                return 0;
        if (p.condition && p.state != PLAN_ASSIGNED)
                s->why = arena_dup(w->a, p.condition->message);
        /* The Service has an IP for each of its families. */
        if (p.state == PLAN_ASSIGNED && (s->o->cluster_ips.n < 2 || p.n_ingress > 1))
                return 0;
        return keep_refusals(w, s, &in);
}

/* Undoes a trial allocation by restoring the Service's real IPs from @allocation. */
static int give_back(struct outlook *w, const struct outlook_service *s, const struct ipam_held *held)
{
        CLEANUP(arena_freep) struct arena *a = NULL;
        const struct object *ns = snapshot_find(w->s, SNAP_NAMESPACE, "", s->o->meta.ns);
        struct ipam_held now;
        struct request q;
        int r;

        if (!ipam_get(w->ipam, s->key, &now))
                return 0;
        if (now.n == held->n && memcmp(now.ips, held->ips, now.n * sizeof(now.ips[0])) == 0)
                return 0;
        a = arena_new(4096);
        r = a ? request_init(&q, a, s->o, ns ? &ns->labels : NULL) : -ENOMEM;
        return r < 0 ? r : MIN(ipam_claim(w->ipam, &q, held->ips, held->n, 0, NULL), 0);
}

static int try_service(struct outlook *w, struct outlook_service *s)
{
        struct ipam_held held = { .n = 0 };
        int r;

        /* If the ipam does not know the Service, the allocation stays empty. */
        (void)ipam_get(w->ipam, s->key, &held);
        r = outlook_replan(w, s);
        return r < 0 ? r : give_back(w, s, &held);
}

int outlook_claim(struct outlook *w)
{
        const struct ipam_conf none = { .reuse_delay_ms = 0 };
        const struct plan_conf conf = { .lb_class = w->s->lb_class };
        const struct snapshot_list *l = &w->s->lists[SNAP_SERVICE];
        struct plan_in *v = arena_calloc(w->a, l->n + 1, sizeof(*v));
        int r = v ? 0 : -ENOMEM;

        if (r == 0 && w->ipam)
                ipam_forget(w->ipam);
        else if (r == 0)
                r = ipam_new(&w->ipam, &none);
        if (r == 0)
                r = fill_ipam(w);
        if (r < 0)
                return r;
        for (size_t i = 0; i < l->n; i++) {
                const struct object *ns = snapshot_find(w->s, SNAP_NAMESPACE, "", l->v[i]->ns);

                v[i] = (struct plan_in){ service_of(l->v[i]), ns ? &ns->labels : NULL };
        }
        return plan_claim_all(w->ipam, &conf, v, l->n, 0);
}

int outlook_allocate(struct outlook *w)
{
        int r = w->ipam ? 0 : outlook_claim(w);

        if (w->is_allocated)
                return r;
        for (struct outlook_service *s = w->services; s && r == 0; s = s->hh.next)
                if (s->o && (!w->only || s == w->only))
                        r = try_service(w, s);
        w->is_allocated = r == 0;
        return r;
}
