/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the model of model.h from a snapshot: indexes the Services by name and by IP, and finds the nodes
 * that announce them. */
#include "common/diagnose/model.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/event.h"
#include "common/diagnose/condition.h"
#include "common/diagnose/internal.h"
#include "common/diagnose/layer2/model_spread.h"

/* ---- Indexing Services and IPs ---- */

static struct model_service *add_service(struct model *m, const struct object *o)
{
        struct model_service *s = arena_calloc(m->arena, 1, sizeof(*s));

        s->key = arena_printf(m->arena, "%s/%s", o->ns, o->name);
        s->object = service_of(o);
        s->message = s->planned_pool = "";
        HASH_ADD_KEYPTR(hh, m->services, s->key, strlen(s->key), s);
        return s;
}

struct model_service *model_find_service(const struct model *m, const char *ns, const char *name)
{
        char key[1024];
        struct model_service *s = nullptr;
        size_t ns_len = strlen(ns), name_len = strlen(name);

        if (ns_len + name_len + 2 > sizeof(key))
                return nullptr;
        memcpy(key, ns, ns_len);
        key[ns_len] = '/';
        memcpy(key + ns_len + 1, name, name_len + 1);
        HASH_FIND(hh, m->services, key, ns_len + name_len + 1, s);
        return s;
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
        address->ip = *ip;
        HASH_ADD(hh, m->addresses, ip, sizeof(address->ip), address);
        return address;
}

static void add_claims(struct model *m, struct model_service *s)
{
        struct ip *ips = arena_calloc(m->arena, s->object->n_ingress + 1, sizeof(*ips));
        size_t n;

        s->reason = eligibility_addresses(s->object, m->snap->lb_class, ips, &n);
        s->claims = arena_calloc(m->arena, n + 1, sizeof(*s->claims));
        for (size_t i = 0; i < n; i++) {
                struct model_claim *c = &s->claims[s->n_claims++];
                struct model_address *address = get_or_add_address(m, &ips[i]);

                *c = (struct model_claim){ .ip = ips[i],
                        .service = s,
                        .address = address,
                        .next = address->claims,
                        .index = address->claims ? address->claims->index + 1 : 0 };
                address->claims = c;
        }
}

static const struct service *next_service(void *ctx)
{
        const struct model_claim **at = ctx;
        const struct service *s = nullptr;

        for (; *at && !s; *at = (*at)->next)
                s = (*at)->service->object;
        return s;
}

const struct cluster_pool *model_find_pool(const struct model *m, const struct model_address *address)
{
        const struct model_claim *at = address->claims;

        return claim_find_pool(m->cluster, &address->ip, next_service, &at);
}

const struct pool *model_find_bgp_pool(const struct model *m, const struct model_address *address)
{
        const struct model_claim *at = address->claims;
        size_t i =
                eligibility_pool_of(m->inventory, m->bgp.conf->advertised, &address->ip, next_service, &at);

        return i == SIZE_MAX ? nullptr : pool_of(*m->tables->pools[i].object);
}

bool model_has_endpoints(const struct model *m, const struct model_service *s)
{
        return s->any_endpoint || !snapshot_knows(m->snap, SNAP_ENDPOINTSLICE);
}

/* ---- The announcing nodes ---- */

static void read_announcers(struct model *m, enum announcement_protocol protocol)
{
        SNAPSHOT_FOREACH (o, m->snap, announcement_status_kind(protocol)) {
                const struct announcement_status status = announcement_read(protocol, o);
                struct model_service *s = model_find_service(m, status.service_ns, status.service_name);

                if (s && status.node[0] != '\0' && status_is_for(status.service_uid_hash, &s->object->meta))
                        (void)announcement_add_node(&s->announcers, m->arena, protocol, status.node);
        }
}

static void index_bgp_statuses(struct model *m)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_BGPSTATUS) {
                const struct bgpstatus *status = bgpstatus_of(o);
                struct model_service *s = model_find_service(m, status->service_ns, status->service_name);

                if (s && status_is_for(status->service_uid_hash, &s->object->meta))
                        model_add_bgp_status(m, s, status);
        }
}

/* The event nodeAssigned quotes its node as the condition does. */
static void parse_l2_announcers(struct model *m, struct model_service *s, const char *text)
{
        size_t len = 0;

        for (const char *node = nullptr; (node = announced_next_node(text, node, &len));)
                if (!announcement_add_node(&s->announcers, m->arena, ANNOUNCEMENT_LAYER2,
                            bounded_printf(m->arena, "%.*s", (int)len, node)))
                        return;
}

static void keep_latest(const struct event **latest, const struct event *e)
{
        const bool is_later = !*latest || e->last_s > (*latest)->last_s;

        if (is_later)
                *latest = e;
}

static void find_assigned_events(struct model *m)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_EVENT) {
                const struct event *e = event_of(o);
                bool is_l2_assignment =
                        strcmp(e->reason, "nodeAssigned") == 0 && strstr(e->message, "\"layer2\"");
                struct model_service *s =
                        is_l2_assignment ? model_find_service(m, e->involved_ns, e->involved_name) : nullptr;

                if (s)
                        keep_latest(&s->assigned_event, e);
        }
}

static void read_announced_condition(struct model *m, struct model_service *s, const struct condition *c)
{
        bool lists_nodes = announced_names_announcers(c->message);
        bool has_network_problem = strcmp(c->reason, ANNOUNCED_REASON_NO_REPLY) == 0 ||
                strcmp(c->reason, ANNOUNCED_REASON_OTHER_REPLY) == 0;

        if (has_network_problem)
                s->network_problem = c->message;
        if (lists_nodes)
                parse_l2_announcers(m, s, c->message);
        s->reported_unannounced = !lists_nodes && !has_network_problem;
}

/* Finds the announcing nodes when ServiceL2Statuses cannot be read. The controller can read them and
 * summarises them in the Announced condition. Without that condition, the speakers' latest nodeAssigned event
 * is used, whose text is the same as in MetalLB. */
static void infer_l2_announcers(struct model *m)
{
        find_assigned_events(m);
        for (struct model_service *s = m->services; s; s = s->hh.next) {
                const struct condition *c = condition_get(&s->object->conditions, ANNOUNCED_CONDITION);

                if (c)
                        read_announced_condition(m, s, c);
                else if (s->assigned_event)
                        parse_l2_announcers(m, s, s->assigned_event->message);
        }
}

const char *model_announcer(const struct model *m, const struct model_service *s,
        enum announcement_protocol protocol, const char *preferred)
{
        const struct str_list *nodes = &s->announcers.by[protocol];
        const char *best = "", *restarting = "";

        for (size_t i = 0; i < nodes->n; i++) {
                const struct model_speaker *sp = model_find_speaker(m, nodes->v[i]);

                if (sp && sp->is_restarting)
                        restarting = sp->node;
                /* Skip a stale status from a node that was deleted or whose speaker is down. */
                if (!sp || (m->speakers_known && !sp->alive))
                        continue;
                if (best[0] == '\0' || strcmp(nodes->v[i], preferred) == 0)
                        best = nodes->v[i];
        }
        return best[0] != '\0' ? best : restarting;
}

bool model_is_announced(const struct model *m, const struct model_service *s)
{
        ANNOUNCEMENT_FOREACH_PROTOCOL (p) {
                if (model_announcer(m, s, p, "")[0] != '\0')
                        return true;
        }
        return false;
}

/* ---- Building the model ---- */

static void find_refused_events(struct model *m)
{
        SNAPSHOT_FOREACH (o, m->snap, SNAP_EVENT) {
                const struct event *e = event_of(o);
                const bool is_refusal =
                        strcmp(e->reason, "StatusRefused") == 0 && strcmp(e->involved_kind, "Service") == 0;
                struct model_service *s =
                        is_refusal ? model_find_service(m, e->involved_ns, e->involved_name) : nullptr;

                if (s)
                        keep_latest(&s->refused_event, e);
        }
}

static int add_services(struct model *m)
{
        struct model_service *s;

        SNAPSHOT_FOREACH (o, m->snap, SNAP_SERVICE) {
                if (bounded_is_full(m->arena))
                        return ERR_TOO_BIG;
                s = add_service(m, o);
                add_claims(m, s);
                spread_groups_update(&m->own_groups, nullptr, s->object, m->snap->lb_class);
        }
        SNAPSHOT_FOREACH (o, m->snap, SNAP_ENDPOINTSLICE) {
                struct model_endpoints *e;

                s = model_find_service(m, o->ns, endpointslice_of(o)->service);
                if (!s)
                        continue;
                e = arena_calloc(m->arena, 1, sizeof(*e));
                *e = (struct model_endpoints){ endpointslice_of(o), s->endpointslices };
                s->endpointslices = e;
                s->any_endpoint |= eligibility_count_endpoints(e->eps, nullptr) > 0;
        }
        ANNOUNCEMENT_FOREACH_PROTOCOL (p) {
                read_announcers(m, p);
        }
        index_bgp_statuses(m);
        find_refused_events(m);
        if (!snapshot_knows(m->snap, SNAP_L2STATUS))
                infer_l2_announcers(m);
        return bounded_check(m->arena);
}

static int build(struct model *m)
{
        int r;

        m->elect = elect_new();
        m->election_arena = arena_new(1024);
        m->inventory = inventory_new("", false, 0);
        inventory_set_clock(m->inventory, m->snap->now_s * 1000);
        m->cluster = cluster_new(m->inventory, 0, &m->members);
        SNAPSHOT_FOREACH (o, m->snap, SNAP_NODE) {
                inventory_update_node(m->inventory, nullptr, o, 0);
        }
        SNAPSHOT_FOREACH (o, m->snap, SNAP_POOL) {
                inventory_update_pool(m->inventory, nullptr, o, 0);
        }
        SNAPSHOT_FOREACH (o, m->snap, SNAP_L2ADV) {
                cluster_update_l2adv(m->cluster, nullptr, o, 0);
        }
        cluster_build(m->cluster);
        m->tables = cluster_tables(m->cluster);
        m->speakers = arena_calloc(m->arena, m->tables->n_nodes + 1, sizeof(*m->speakers));
        m->reachable = arena_calloc(m->arena, m->tables->n_nodes + 1, sizeof(*m->reachable));
        r = model_read_speakers(m);
        if (r == 0)
                r = model_resolve_bgp(m, nullptr);
        if (r < 0)
                return r;
        m->groups = &m->own_groups;
        m->spread_off = m->speakers_disabled ? "there are no speakers" : model_why_spread_is_off(m);
        model_mark_spread_nodes(m);
        return add_services(m);
}

int model_init(struct model *ret, const struct snapshot *s)
{
        int r;

        *ret = (struct model){ .snap = s, .arena = arena_new(1 << 20) };
        r = build(ret);
        if (r < 0)
                model_fini(ret);
        return r;
}

void model_fini(struct model *m)
{
        model_fini_bgp(m);
        HASH_CLEAR(hh, m->services);
        HASH_CLEAR(hh, m->addresses);
        pool_lint_subnets_fini(&m->subnets);
        spread_groups_fini(&m->own_groups);
        m->ipam = ipam_free(m->ipam);
        m->cluster = cluster_free(m->cluster);
        m->inventory = inventory_free(m->inventory);
        m->elect = elect_free(m->elect);
        m->election_arena = arena_free(m->election_arena);
        m->arena = arena_free(m->arena);
}
