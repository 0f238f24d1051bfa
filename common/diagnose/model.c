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

const struct model_speaker *model_find_speaker(const struct model *m, const char *node)
{
        size_t lo = 0, hi = m->tables->n_nodes;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;
                int c = strcmp(node, m->speakers[mid].node);

                if (c == 0)
                        return &m->speakers[mid];
                if (c < 0)
                        hi = mid;
                else
                        lo = mid + 1;
        }
        return NULL;
}

static struct model_speaker *speaker_at(struct model *m, const char *node)
{
        const struct model_speaker *s = model_find_speaker(m, node);

        return s ? &m->speakers[s - m->speakers] : NULL;
}

static int read_report(struct model *m, struct model_speaker *s)
{
        const char *text = kv_get(&s->state->annotations, NODEREPORT_ANNOTATION);
        struct nodereport *report = text ? arena_calloc(m->arena, 1, sizeof(*report)) : NULL;
        int r = report ? nodereport_decode(report, m->arena, text) : 0;

        if (r == 0)
                s->report = report;
        return r == -ENOMEM || !arena_ok(m->arena) ? -ENOMEM : 0;
}

/* Returns true if @s reports @node as dead. If two speakers report each other as dead, the network between
 * them is partitioned and neither is down. */
static bool reports_peer_dead(const struct model_speaker *s, const char *node)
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
static void count_votes(struct model *m, const struct model_speaker *from)
{
        const struct nodereport *r = from->report;
        size_t total = 0;

        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                total += r->state_counts[i];
        for (size_t i = 0; i < m->tables->n_nodes && total > r->n_members; i++)
                m->speakers[i].alive_votes += &m->speakers[i] != from;
        for (size_t k = 0; k < r->n_members; k++) {
                struct model_speaker *s = speaker_at(m, r->members[k].name);

                if (!s || s == from)
                        continue;
                s->is_legacy |= !r->members[k].is_native && r->members[k].state == NODEREPORT_ALIVE;
                if (r->members[k].state == NODEREPORT_ALIVE || r->members[k].state == NODEREPORT_SUSPECT) {
                        s->alive_votes += total <= r->n_members;
                } else {
                        s->alive_votes -= total > r->n_members && s->alive_votes > 0;
                        s->down_votes += !reports_peer_dead(s, from->node);
                }
        }
}

bool model_is_partitioned(uint64_t *const *reachable, size_t n, size_t a, size_t b)
{
        if (!reachable[a] && reachable[b])
                return model_is_partitioned(reachable, n, b, a);
        if (!reachable[a] || elect_bit(reachable[a], b))
                return false;
        if (reachable[b])
                return !elect_bit(reachable[b], a);
        for (size_t i = 0; i < n; i++)
                if (reachable[i] && elect_bit(reachable[i], a) && elect_bit(reachable[i], b))
                        return false;
        return true;
}

static void build_reachable(struct model *m, size_t from)
{
        size_t total = 0, bitmap_len = ELECT_BITMAP_WORDS(m->tables->n_nodes);
        const struct nodereport *r = m->speakers[from].report;
        uint64_t *reachable = m->reachable[from] = arena_calloc(m->arena, bitmap_len, sizeof(*reachable));

        if (!reachable)
                return;
        for (size_t i = 0; i < NODEREPORT_N_MEMBER_STATES; i++)
                total += r->state_counts[i];
        if (total > r->n_members) /* The member list is abbreviated, so unlisted members are alive. */
                memset(reachable, 0xff, bitmap_len * sizeof(*reachable));
        for (size_t i = 0; i < r->n_members; i++) {
                const struct model_speaker *x = model_find_speaker(m, r->members[i].name);
                size_t at = x ? (size_t)(x - m->speakers) : 0;

                if (x && r->members[i].state <= NODEREPORT_SUSPECT)
                        elect_set_bit(reachable, at);
                else if (x)
                        reachable[at / 64] &= ~((uint64_t)1 << at % 64);
        }
}

static void process_reports(struct model *m)
{
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                const struct nodereport *r = m->speakers[i].report;

                if (r)
                        m->ignore_exclude |= r->ignore_exclude_lb;
                if (r && r->has_memberlist && m->speakers[i].is_running)
                        count_votes(m, &m->speakers[i]);
        }
}

/* Sets is_running for every speaker. @pods_known is true if speaker Pods were found. When a kubelet stops,
 * its Node becomes unready and the API server marks all its Pods unready, even if they still run. If every
 * Node is unready, readiness is ignored, because the caller itself runs on one of those Nodes. */
static void mark_running_speakers(struct model *m, bool pods_known)
{
        size_t n_unready = 0;

        SNAPSHOT_FOREACH(o, m->snap, SNAP_NODE)
        n_unready += node_of(o)->unready;
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                struct model_speaker *s = &m->speakers[i];
                const struct object *o = snapshot_find(m->snap, SNAP_NODE, "", s->node);

                if (n_unready == m->tables->n_nodes)
                        s->is_running = s->pod || s->state;
                else
                        s->is_running = (pods_known ? s->pod && s->pod->ready : s->state != NULL) &&
                                !(o && node_of(o)->unready);
        }
}

static int model_read_speakers(struct model *m)
{
        bool pods_known = false;

        m->ignore_exclude = m->snap->ignore_exclude;
        for (size_t i = 0; i < m->tables->n_nodes; i++)
                m->speakers[i].node = m->tables->nodes[i].name;
        SNAPSHOT_FOREACH(o, m->snap, SNAP_POD)
        {
                struct model_speaker *s;

                if (!pods_is_speaker(pod_of(o)))
                        continue;
                m->n_speaker_pods++;
                m->ignore_exclude |= pods_ignores_exclude_label(pod_of(o));
                s = speaker_at(m, pod_of(o)->node);
                if (s && (!s->pod || pod_of(o)->ready))
                        s->pod = pod_of(o);
                pods_known |= s != NULL;
        }
        SNAPSHOT_FOREACH(o, m->snap, SNAP_CONFSTATE)
        {
                struct model_speaker *s =
                        strncmp(o->name, "speaker-", 8) == 0 ? speaker_at(m, o->name + 8) : NULL;

                if (!s)
                        continue;
                s->state = o;
                m->speakers_known = true;
                if (read_report(m, s) < 0)
                        return -ENOMEM;
        }
        m->speakers_known |= pods_known || snapshot_knows(m->snap, SNAP_POD);
        mark_running_speakers(m, pods_known);
        process_reports(m);
        for (size_t i = 0; i < m->tables->n_nodes; i++) {
                struct model_speaker *s = &m->speakers[i];

                s->alive = s->is_running ? s->down_votes <= s->alive_votes : s->down_votes < s->alive_votes;
                if (s->alive && s->report && s->report->has_memberlist)
                        build_reachable(m, i);
                m->n_alive_speakers += s->alive;
                m->tables->nodes[i].has_speaker = s->alive || !m->speakers_known;
                m->tables->nodes[i].excluded &= !m->ignore_exclude;
                /* Node readiness is already included in the liveness estimate, which also uses the Pod. */
                m->tables->nodes[i].last_resort = false;
        }
        return 0;
}

/* ---- Indexing Services and IPs ---- */

static struct model_service *get_service(struct model *m, const char *ns, const char *name, bool create)
{
        struct model_service *s;
        const char *key = arena_printf(m->arena, "%s/%s", ns, name);

        if (!arena_ok(m->arena))
                return NULL;
        HASH_FIND_STR(m->services, key, s);
        if (s || !create)
                return s;
        s = arena_calloc(m->arena, 1, sizeof(*s));
        if (!s)
                return NULL;
        s->key = key;
        s->message = "";
        HASH_ADD_KEYPTR(hh, m->services, s->key, strlen(s->key), s);
        return s->hh.tbl ? s : NULL;
}

struct model_service *model_find_service(const struct model *m, const char *ns, const char *name)
{
        char key[1024];
        struct model_service *s = NULL;
        size_t ns_len = strlen(ns), name_len = strlen(name);

        if (ns_len + name_len + 2 > sizeof(key))
                return NULL;
        memcpy(key, ns, ns_len);
        key[ns_len] = '/';
        memcpy(key + ns_len + 1, name, name_len + 1);
        HASH_FIND(hh, m->services, key, ns_len + name_len + 1, s);
        return s && s->object ? s : NULL;
}

struct model_address *model_find_address(const struct model *m, const struct ip *ip)
{
        struct model_address *address;

        HASH_FIND(hh, m->addresses, ip, sizeof(*ip), address);
        return address;
}

static struct model_address *get_or_add_address(struct model *m, const struct ip *ip)
{
        struct model_address *address = model_find_address(m, ip);

        if (address)
                return address;
        address = arena_calloc(m->arena, 1, sizeof(*address));
        if (!address)
                return NULL;
        address->ip = *ip;
        HASH_ADD(hh, m->addresses, ip, sizeof(address->ip), address);
        return address->hh.tbl ? address : NULL;
}

static int add_claims(struct model *m, struct model_service *s)
{
        struct ip *ips = arena_calloc(m->arena, s->object->n_ingress + 1, sizeof(*ips));
        size_t n;

        if (!ips)
                return -ENOMEM;
        s->reason = claim_addresses(s->object, m->snap->lb_class, ips, &n);
        s->claims = arena_calloc(m->arena, n + 1, sizeof(*s->claims));
        if (!s->claims)
                return -ENOMEM;
        for (size_t i = 0; i < n; i++) {
                struct model_claim *c = &s->claims[s->n_claims++];
                struct model_address *address = get_or_add_address(m, &ips[i]);

                if (!address)
                        return -ENOMEM;
                *c = (struct model_claim){
                        .ip = ips[i], .service = s, .address = address, .next = address->claims
                };
                address->claims = c;
        }
        return 0;
}

/* Parses node names from a condition or event message: the first run of quoted names that are separated by ",
 * " or " and ". Parsing stops there, because later text may quote a pool name. */
static void parse_announcers(struct model *m, struct model_service *s, const char *text)
{
        const char *end;

        for (text = strchr(text, '"'); text && *text == '"' && s->n_announcers < ARRAY_LEN(s->announcers);
                text = end + 1 + strspn(end + 1, ", and")) {
                end = strchr(++text, '"');
                if (!end)
                        return; /* The message was truncated. */
                s->announcers[s->n_announcers++] = arena_dup_n(m->arena, text, (size_t)(end - text));
        }
}

/* Finds the announcing nodes when ServiceL2Statuses cannot be read. The controller can read them and
 * summarises them in the Announced condition. Without that condition, the speakers' latest nodeAssigned event
 * is used.
 *
 * This function parses user-facing text. It looks for "announced by " and " is announced by " in the messages
 * of condition.c and service.c, and for "layer2" and the quoted node name in the event. Rewording those
 * messages changes behaviour. */
static void infer_announcers(struct model *m)
{
        SNAPSHOT_FOREACH(o, m->snap, SNAP_EVENT)
        {
                const struct event *e = event_of(o);
                struct model_service *s =
                        strcmp(e->reason, "nodeAssigned") == 0 && strstr(e->message, "\"layer2\"")
                        ? model_find_service(m, e->involved_ns, e->involved_name)
                        : NULL;

                if (s && (!s->assigned_event || e->last_s > s->assigned_event->last_s))
                        s->assigned_event = e;
        }
        for (struct model_service *s = m->services; s; s = s->hh.next) {
                const struct condition *c =
                        s->object ? condition_get(&s->object->conditions, ANNOUNCED_CONDITION) : NULL;

                s->reported_unannounced = c && !strstr(c->message, "announced by ");
                s->network_problem = c && strstr(c->message, " is announced by ") ? c->message : NULL;
                if (c && strncmp(c->message, "announced by ", 13) == 0)
                        parse_announcers(m, s, c->message);
                else if (!c && s->assigned_event)
                        parse_announcers(m, s, s->assigned_event->message);
        }
}

static int add_services(struct model *m)
{
        struct model_service *s;

        SNAPSHOT_FOREACH(o, m->snap, SNAP_SERVICE)
        {
                s = get_service(m, o->ns, o->name, true);
                if (!s)
                        return -ENOMEM;
                s->object = service_of(o);
                if (add_claims(m, s) < 0)
                        return -ENOMEM;
        }
        SNAPSHOT_FOREACH(o, m->snap, SNAP_ENDPOINTSLICE)
        {
                struct model_endpoints *e;

                s = model_find_service(m, o->ns, endpointslice_of(o)->service);
                if (!s)
                        continue;
                e = arena_calloc(m->arena, 1, sizeof(*e));
                if (!e)
                        return -ENOMEM;
                *e = (struct model_endpoints){ endpointslice_of(o), s->endpointslices };
                s->endpointslices = e;
                s->any_endpoint |= claim_has_usable_endpoint(e->eps);
        }
        SNAPSHOT_FOREACH(o, m->snap, SNAP_L2STATUS)
        {
                const struct l2status *l = l2status_of(o);

                s = model_find_service(m, l->service_ns, l->service_name);
                if (s && l->node[0] != '\0' && s->n_announcers < ARRAY_LEN(s->announcers))
                        s->announcers[s->n_announcers++] = l->node;
        }
        if (!snapshot_knows(m->snap, SNAP_L2STATUS))
                infer_announcers(m);
        return arena_ok(m->arena) ? 0 : -ENOMEM;
}

static int build(struct model *m)
{
        int r = cluster_new(&m->cluster, "", false, 0, &m->members);

        if (r < 0)
                return r;
        SNAPSHOT_FOREACH(o, m->snap, SNAP_NODE)
        if (cluster_update_node(m->cluster, NULL, o, 0) < 0)
                return -ENOMEM;
        SNAPSHOT_FOREACH(o, m->snap, SNAP_POOL)
        if (cluster_update_pool(m->cluster, NULL, o, 0) < 0)
                return -ENOMEM;
        SNAPSHOT_FOREACH(o, m->snap, SNAP_L2ADV)
        if (cluster_update_l2adv(m->cluster, NULL, o, 0) < 0)
                return -ENOMEM;
        r = cluster_build(m->cluster);
        if (r < 0)
                return r;
        m->tables = cluster_tables(m->cluster);
        m->speakers = arena_calloc(m->arena, m->tables->n_nodes + 1, sizeof(*m->speakers));
        m->reachable = arena_calloc(m->arena, m->tables->n_nodes + 1, sizeof(*m->reachable));
        if (!m->speakers || !m->reachable || model_read_speakers(m) < 0)
                return -ENOMEM;
        return add_services(m);
}

int model_init(struct model *ret, const struct snapshot *s)
{
        int r;

        *ret = (struct model){ .snap = s, .arena = arena_new(1 << 20) };
        r = ret->arena ? elect_new(&ret->elect) : -ENOMEM;
        if (r == 0)
                r = build(ret);
        if (r < 0)
                model_fini(ret);
        return r;
}

void model_fini(struct model *m)
{
        HASH_CLEAR(hh, m->services);
        HASH_CLEAR(hh, m->addresses);
        m->ipam = ipam_free(m->ipam);
        m->cluster = cluster_free(m->cluster);
        m->elect = elect_free(m->elect);
        m->arena = arena_free(m->arena);
}

/* ---- Elections ---- */

static const struct service *next_service(void *ctx)
{
        const struct model_claim **at = ctx;
        const struct service *s = NULL;

        for (; *at && !s; *at = (*at)->next)
                s = (*at)->service->object;
        return s;
}

static int fill_claims(struct model *m, const struct model_address *address, const struct cluster_pool *pool,
        struct elect_input *in, struct elect_claim *claims, struct ip *key)
{
        size_t n = 0;

        for (const struct model_claim *c = address->claims; c; c = c->next, n++) {
                const struct elect_l2adv **l2advs =
                        arena_calloc(m->arena, pool->n_l2advs + 1, sizeof(const struct elect_l2adv *));
                uint64_t *local =
                        arena_calloc(m->arena, ELECT_BITMAP_WORDS(m->tables->n_nodes) + 1, sizeof(*local));

                if (!arena_ok(m->arena))
                        return -ENOMEM;
                claim_fill(&claims[n], c->service->object, c->service->any_endpoint, pool, l2advs, local);
                /* If EndpointSlices are unknown, assume that every node has an endpoint. */
                if (!snapshot_knows(m->snap, SNAP_ENDPOINTSLICE)) {
                        claims[n].any_endpoint = true;
                        memset(local, 0xff, ELECT_BITMAP_WORDS(m->tables->n_nodes) * sizeof(*local));
                }
                for (const struct model_endpoints *e = c->service->endpointslices;
                        e && claims[n].local_policy; e = e->next)
                        claim_mark_local_endpoints(m->cluster, e->eps, local);
                if (n == 0 || ip_cmp(&c->service->claims->ip, key) < 0)
                        *key = c->service->claims->ip;
        }
        in->n_claims = n;
        return 0;
}

int model_elect(struct model *m, const struct model_address *address, struct model_election *ret)
{
        struct elect_input in = { .nodes = m->tables->nodes, .n_nodes = m->tables->n_nodes };
        struct elect_node_result *node_results;
        struct elect_claim *claims;
        char text[IP_TEXT_MAX];
        struct ip key = address->ip;
        const struct model_claim *at = address->claims;
        size_t n = 0;
        int r;

        *ret = (struct model_election){
                .pool = claim_find_pool(m->cluster, &address->ip, next_service, &at),
                .result = { .reason = ELECT_IP_NOT_ALLOWED, .chosen = SIZE_MAX },
        };
        if (!ret->pool)
                return 0;
        for (const struct model_claim *c = address->claims; c; c = c->next)
                n++;
        claims = arena_calloc(m->arena, n + 1, sizeof(*claims));
        node_results = arena_calloc(m->arena, m->tables->n_nodes + 1, sizeof(*node_results));
        if (!arena_ok(m->arena) || fill_claims(m, address, ret->pool, &in, claims, &key) < 0)
                return -ENOMEM;
        in.key = ip_format(&key, text);
        in.claims = claims;
        r = elect_run(&ret->result, m->elect, &in, node_results);
        if (r == 0)
                r = elect_rank(m->elect, &in, node_results);
        ret->node_results = node_results;
        ret->claims = claims;
        ret->n_claims = n;
        return r == 0 ? link_rank_reorder(m, ret, node_results, &address->ip) : r;
}

enum elect_reason model_claim_reason(const struct model_election *e, const struct model_claim *c)
{
        enum elect_reason r;
        size_t i = 0;

        if (!e->pool)
                return ELECT_IP_NOT_ALLOWED;
        for (const struct model_claim *x = c->address->claims; x && x != c; x = x->next)
                i++;
        r = elect_claim_reason(&e->claims[i]);
        if (r != ELECT_ANNOUNCED)
                return r;
        return e->result.chosen == SIZE_MAX ? ELECT_NO_CANDIDATE : ELECT_ANNOUNCED;
}

const char *model_announcer(const struct model *m, const struct model_service *s, const char *elected)
{
        const char *best = "";

        for (size_t i = 0; i < s->n_announcers; i++) {
                const struct model_speaker *sp = model_find_speaker(m, s->announcers[i]);

                if (!sp || (m->speakers_known && !sp->alive))
                        /* Skip a stale status from a node that was deleted or whose speaker is down. */
                        continue;
                if (best[0] == '\0' || strcmp(s->announcers[i], elected) == 0)
                        best = s->announcers[i];
        }
        return best;
}

/* ---- Simulated allocation ---- */

static int fill_ipam(struct model *m)
{
        const struct snapshot_list *l = &m->snap->lists[SNAP_POOL];
        const struct pool **pools = arena_calloc(m->arena, l->n + 1, sizeof(const struct pool *));
        size_t n = 0, capacity = 1;
        struct ip *ips;
        int r;

        SNAPSHOT_FOREACH(o, m->snap, SNAP_NODE)
        capacity += node_of(o)->n_addresses;
        ips = arena_calloc(m->arena, capacity, sizeof(*ips));
        if (!arena_ok(m->arena))
                return -ENOMEM;
        for (size_t i = 0; i < l->n; i++)
                pools[i] = pool_of(l->v[i]);
        SNAPSHOT_FOREACH(o, m->snap, SNAP_NODE)
        for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                ips[n++] = node_of(o)->addresses[i];
        r = ipam_set_pools(m->ipam, pools, l->n, 0);
        if (r >= 0)
                r = ipam_set_nodes(m->ipam, ips, n);
        return MIN(r, 0);
}

/* Records why the Service got no IP by repeating the allocation. The allocation fails again, so it does not
 * change the ipam. */
static int record_rejections(struct model *m, struct model_service *s, const struct plan_input *in)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        struct ipam_rejection_list *rejections = arena_calloc(m->arena, 1, sizeof(*rejections));
        struct request q;
        int r;

        if (!a || !rejections || request_init(&q, a, in->service, in->ns_labels) < 0)
                return -ENOMEM;
        if (q.error != REQUEST_OK)
                return 0;
        r = ipam_allocate(m->ipam, &q, 0, rejections);
        for (size_t i = 0; i < rejections->n; i++) {
                /* Copy the names, because the next change to the ipam may free them. */
                rejections->v[i].pool = arena_dup(m->arena, rejections->v[i].pool);
                rejections->v[i].other = arena_dup(m->arena, rejections->v[i].other);
        }
        s->rejections = rejections->n > 0 ? rejections : NULL;
        return r == -ENOMEM || !arena_ok(m->arena) ? -ENOMEM : 0;
}

static const char *format_planned_ips(struct model *m, const struct plan *plan)
{
        const char *text = "";

        if (!plan->ingress_differs)
                return NULL;
        for (size_t i = 0; i < plan->n_ingress; i++)
                text = arena_printf(m->arena, "%s%s%s", text, i ? " and " : "", plan->ingress[i].ip);
        return text;
}

int model_replan(struct model *m, struct model_service *s)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", s->object->meta.ns);
        const struct plan_input in = { .service = s->object, .ns_labels = ns ? &ns->labels : NULL };
        const struct plan_conf conf = { .lb_class = m->snap->lb_class };
        struct plan plan;
        int r = a ? plan_service(&plan, a, m->ipam, &conf, &in, 0) : -ENOMEM;

        if (r < 0)
                return r;
        s->state = plan.state;
        s->message = "";
        s->rejections = NULL;
        s->planned_ips = format_planned_ips(m, &plan);
        if (plan.state == PLAN_UNMANAGED)
                return 0;
        if (plan.condition && plan.state != PLAN_ASSIGNED)
                s->message = arena_dup(m->arena, plan.condition->message);
        /* The Service has an IP for each of its families. */
        if (plan.state == PLAN_ASSIGNED && (s->object->cluster_ips.n < 2 || plan.n_ingress > 1))
                return 0;
        return record_rejections(m, s, &in);
}

/* Undoes a trial allocation by restoring the Service's real IPs from @allocation. */
static int restore_allocation(
        struct model *m, const struct model_service *s, const struct ipam_assignment *allocation)
{
        CLEANUP(arena_freep) struct arena *a = NULL;
        const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", s->object->meta.ns);
        struct ipam_assignment now;
        struct request q;
        int r;

        if (!ipam_get_assignment(m->ipam, s->key, &now))
                return 0;
        if (now.n == allocation->n && memcmp(now.ips, allocation->ips, now.n * sizeof(now.ips[0])) == 0)
                return 0;
        a = arena_new(4096);
        r = a ? request_init(&q, a, s->object, ns ? &ns->labels : NULL) : -ENOMEM;
        return r < 0 ? r : MIN(ipam_claim(m->ipam, &q, allocation->ips, allocation->n, 0, NULL), 0);
}

static int simulate_service(struct model *m, struct model_service *s)
{
        struct ipam_assignment allocation = { .n = 0 };
        int r;

        /* If the ipam does not know the Service, the allocation stays empty. */
        (void)ipam_get_assignment(m->ipam, s->key, &allocation);
        r = model_replan(m, s);
        return r < 0 ? r : restore_allocation(m, s, &allocation);
}

int model_load_ipam(struct model *m)
{
        const struct ipam_conf none = { .reuse_delay_ms = 0 };
        const struct plan_conf conf = { .lb_class = m->snap->lb_class };
        const struct snapshot_list *l = &m->snap->lists[SNAP_SERVICE];
        struct plan_input *v = arena_calloc(m->arena, l->n + 1, sizeof(*v));
        int r = v ? 0 : -ENOMEM;

        if (r == 0 && m->ipam)
                ipam_reset(m->ipam);
        else if (r == 0)
                r = ipam_new(&m->ipam, &none);
        if (r == 0)
                r = fill_ipam(m);
        if (r < 0)
                return r;
        for (size_t i = 0; i < l->n; i++) {
                const struct object *ns = snapshot_find(m->snap, SNAP_NAMESPACE, "", l->v[i]->ns);

                v[i] = (struct plan_input){ service_of(l->v[i]), ns ? &ns->labels : NULL };
        }
        return plan_claim_all(m->ipam, &conf, v, l->n, 0);
}

int model_simulate_allocation(struct model *m)
{
        int r = m->ipam ? 0 : model_load_ipam(m);

        if (m->is_simulated)
                return r;
        for (struct model_service *s = m->services; s && r == 0; s = s->hh.next)
                if (s->object && (!m->only_service || s == m->only_service))
                        r = simulate_service(m, s);
        m->is_simulated = r == 0;
        return r;
}
