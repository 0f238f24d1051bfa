/* SPDX-License-Identifier: Apache-2.0 */
/* Implements plan_bgp.h. Pure: no I/O, clock or logging. */
#include "cli/commands/plan_bgp.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/base/fnv.h"
#include "common/diagnose/bgp/bgp.h"
#include "common/diagnose/describe.h"

/* ---- Validation ---- */

static bool has_problem(const struct diagnose_bgp_problems *l, const struct diagnose_bgp_problem *x)
{
        for (const struct diagnose_bgp_problem *p = l->first; p; p = p->next) {
                bool is_same = strcmp(p->name, x->name) == 0 && strcmp(p->kind, x->kind) == 0 &&
                        strcmp(p->text, x->text) == 0;

                if (is_same)
                        return true;
        }
        return false;
}

int plan_bgp_validate(struct plan_apply *apply, struct model *before, struct model *after, struct err *e)
{
        struct diagnose_bgp_problems old = { .model = before }, now = { .model = after };

        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++) {
                const struct bgpconf_entries *l = &after->bgp.conf->lists[kind];

                for (size_t i = 0; i < l->n; i++) {
                        const char *name = l->v[i].latest->name;
                        bool is_rejected = l->v[i].state == BGPCONF_INVALID &&
                                plan_apply_files_contain(apply, model_bgp_kind(kind), name);

                        if (is_rejected)
                                return err_set(e, -EINVAL, "%s %s would be rejected: %s",
                                        bgpconf_resource(kind)->kind, name, l->v[i].error);
                }
        }
        diagnose_bgp_config_problems(&old);
        diagnose_bgp_config_problems(&now);
        for (const struct diagnose_bgp_problem *p = now.first; p; p = p->next)
                if (!has_problem(&old, p))
                        plan_apply_add_warning(apply, "warning: %s %s: %s", p->kind, p->name, p->text);
        return 0;
}

/* ---- Routes ---- */

/* Each fact is the hash of a node, a peer, a prefix and one attribute. Advertisements that yield the same prefix unite
 * their communities, so the facts form a set. */
struct plan_bgp_facts {
        uint64_t *v;
        size_t n, cap;
};

static void add_fact(struct plan_bgp_facts *facts, uint64_t hash)
{
        ARRAY_RESERVE(facts->v, facts->cap, facts->n + 1);
        facts->v[facts->n++] = hash;
}

static void add_facts(void *ctx, const struct diagnose_bgp_route *r)
{
        const struct bgpconf_entry *entry = r->route->adv;
        const struct bgpadv *adv = bgpadv_of(entry->active);
        uint32_t local_pref = bgppeer_is_internal(r->peer) ? adv->local_pref : 0;
        uint64_t h = fnv_bytes(fnv_text(FNV_BASIS, r->peer->meta.name), &r->node, sizeof(r->node));

        h = fnv_byte(h, r->route->prefix.len);
        add_fact(ctx, fnv_bytes(h, &local_pref, sizeof(local_pref)));
        if (adv->link_bandwidth)
                add_fact(ctx, fnv_text(h, "link bandwidth"));
        if (adv->prepends > 0 && !bgppeer_is_internal(r->peer))
                add_fact(ctx, fnv_byte(fnv_text(h, "prepends"), adv->prepends));
        for (size_t i = 0; i < entry->adv.n_communities; i++) {
                const struct community_value *c = &entry->adv.communities[i];

                add_fact(ctx, fnv_bytes(fnv_byte(h, c->is_large), c->parts, sizeof(c->parts)));
        }
}

static int compare_facts(const void *a, const void *b)
{
        return memcmp(a, b, sizeof(uint64_t));
}

uint64_t plan_bgp_hash_routes(const struct model *m, const struct model_claim *c)
{
        struct plan_bgp_facts facts = {};
        uint64_t h = FNV_BASIS;

        if (m->bgp.is_used)
                diagnose_bgp_each_route(m, c, add_facts, &facts);
        if (facts.n == 0)
                return 0;
        qsort(facts.v, facts.n, sizeof(*facts.v), compare_facts);
        for (size_t i = 0; i < facts.n; i++) {
                bool is_repeated = i > 0 && facts.v[i] == facts.v[i - 1];

                if (!is_repeated)
                        h = fnv_bytes(h, &facts.v[i], sizeof(facts.v[i]));
        }
        free(facts.v);
        return h | 1;
}

struct plan_bgp_spread { /* The nodes and peers between which the route of one advertisement is sent. */
        const struct bgpconf_entry *adv; /* It may belong to the configuration before the change. */
        struct ip_prefix prefix;
        struct diagnose_name_list nodes, peers;
        size_t last_node;
        bool *has_peer; /* Parallel to the configuration's peers. */
};

struct plan_bgp_description {
        struct model *model;
        struct plan_bgp_spread *advs; /* Sorted by name. */
        size_t n;
};

static struct plan_bgp_spread *get_spread(struct plan_bgp_description *d, const struct bgpconf_route *route)
{
        size_t at = 0;

        for (size_t i = 0; i < d->n; i++) {
                if (d->advs[i].adv == route->adv)
                        return &d->advs[i];
                at += strcmp(d->advs[i].adv->latest->name, route->adv->latest->name) <= 0;
        }
        d->advs = xreallocarray(d->advs, d->n + 1, sizeof(*d->advs));
        memmove(&d->advs[at + 1], &d->advs[at], (d->n++ - at) * sizeof(*d->advs));
        d->advs[at] = (struct plan_bgp_spread){ .adv = route->adv,
                .prefix = route->prefix,
                .nodes.model = d->model,
                .peers.model = d->model,
                .last_node = SIZE_MAX,
                .has_peer = xcalloc(d->model->bgp.conf->lists[BGPCONF_PEERS].n, sizeof(bool)) };
        return &d->advs[at];
}

static void add_to_description(void *ctx, const struct diagnose_bgp_route *r)
{
        struct plan_bgp_description *d = ctx;
        const struct bgpconf *conf = d->model->bgp.conf;
        struct plan_bgp_spread *s = get_spread(d, r->route);
        ptrdiff_t peer = bgpconf_find(conf, BGPCONF_PEERS, r->peer->meta.name) - conf->lists[BGPCONF_PEERS].v;

        if (s->last_node != r->node)
                diagnose_add_name(&s->nodes, d->model->speakers[r->node].node);
        if (!s->has_peer[peer])
                diagnose_add_name(&s->peers, r->peer->meta.name);
        s->last_node = r->node;
        s->has_peer[peer] = true;
}

static void describe_attributes(struct buf *text, const struct bgpconf_entry *entry)
{
        const struct bgpadv *adv = bgpadv_of(entry->active);

        if (adv->local_pref > 0)
                buf_addf(text, " (localPref %" PRIu32 ")", adv->local_pref);
        if (adv->link_bandwidth)
                buf_adds(text, " (link bandwidth)");
        if (adv->prepends > 0)
                buf_addf(text, " (asPathPrepend %u)", adv->prepends);
        if (entry->adv.n_communities == 0)
                return;
        buf_adds(text, " (communities");
        for (size_t i = 0; i < entry->adv.n_communities; i++) {
                const uint32_t *parts = entry->adv.communities[i].parts;

                if (entry->adv.communities[i].is_large)
                        buf_addf(text, " large:%" PRIu32 ":%" PRIu32 ":%" PRIu32, parts[0], parts[1],
                                parts[2]);
                else
                        buf_addf(text, " %" PRIu32 ":%" PRIu32, parts[0] >> 16, parts[0] & 0xffff);
        }
        buf_addc(text, ')');
}

const char *plan_bgp_describe_routes(struct model *m, const struct model_claim *c)
{
        struct plan_bgp_description d = { .model = m };
        CLEANUP(buf_fini) struct buf text = {};
        char ip[IP_TEXT_MAX];

        diagnose_bgp_each_route(m, c, add_to_description, &d);
        for (size_t i = 0; i < d.n; i++) {
                struct plan_bgp_spread *s = &d.advs[i];

                buf_addf(&text, "%s%s/%u from %s to %s", text.len > 0 ? "; " : "",
                        ip_format(&s->prefix.ip, ip), s->prefix.len, diagnose_names_text(&s->nodes),
                        diagnose_names_text(&s->peers));
                describe_attributes(&text, s->adv);
                free(s->has_peer);
        }
        free(d.advs);
        return bounded_dup(m->arena, buf_str(&text));
}

/* ---- Sessions ---- */

enum plan_bgp_effect { OPENED, CLOSED, RECONFIGURED, UNCHANGED };

static uint64_t hash_profile(const struct bfdprofile *p)
{
        const uint32_t numbers[] = { p->receive_ms, p->transmit_ms, p->echo_ms, p->detect_multiplier,
                p->minimum_ttl, p->echo_mode, p->passive_mode };

        return fnv_bytes(FNV_BASIS, numbers, sizeof(numbers));
}

static uint64_t hash_settings(const struct bgpconf_entry *entry, bool with_password)
{
        const struct bgppeer *p = bgppeer_of(entry->active);
        const uint32_t numbers[] = { p->my_asn, p->peer_asn, p->local_asn, p->dynamic_asn, p->port,
                p->has_hold_time, p->hold_time_s, p->keepalive_s, p->connect_time_s, p->has_password,
                p->graceful_restart, p->multihop, p->dual_stack, bgppeer_gateway_family(p) };
        const struct ip addresses[] = { p->address, p->source, p->router_id };
        const char *const texts[] = { p->interface, p->vrf, p->secret, p->bfd_profile,
                with_password ? p->password : "" };
        uint64_t h = entry->peer.bfd ? hash_profile(entry->peer.bfd) : FNV_BASIS;

        for (size_t i = 0; i < ARRAY_LEN(texts); i++)
                h = fnv_text(h, texts[i]);
        return fnv_bytes(fnv_bytes(h, numbers, sizeof(numbers)), addresses, sizeof(addresses));
}

static const struct bgpconf_entry *find_peer(const struct model *m, size_t node, const char *name)
{
        const struct bgpconf_node *n = &m->bgp.nodes[node];

        for (size_t i = 0; i < n->n_peers; i++)
                if (strcmp(n->peers[i]->latest->name, name) == 0)
                        return n->peers[i];
        return nullptr;
}

static enum plan_bgp_effect effect_on(
        const struct model *before, const struct model *after, size_t node, const char *peer)
{
        const struct bgpconf_entry *old = find_peer(before, node, peer), *now = find_peer(after, node, peer);
        bool with_password = !before->snap->from_files; /* A bug report has no passwords. */

        if (!diagnose_bgp_has_speaker(before, node))
                return UNCHANGED;
        if (!old)
                return now ? OPENED : UNCHANGED;
        if (!now)
                return CLOSED;
        return hash_settings(old, with_password) == hash_settings(now, with_password) ? UNCHANGED
                                                                                      : RECONFIGURED;
}

/* Appends the changes of one peer to @last, and returns the new end of the list. */
static struct plan_bgp_session_change *compare_peer(const struct model *before, struct model *after,
        const char *peer, struct plan_bgp_session_change *last)
{
        static const char *const names[] = {
                [OPENED] = "opened", [CLOSED] = "closed", [RECONFIGURED] = "reconfigured"
        };
        CLEANUP(freep) const char **nodes = xcalloc(after->tables->n_nodes + 1, sizeof(*nodes));
        CLEANUP(freep) enum plan_bgp_effect *effects = xcalloc(after->tables->n_nodes + 1, sizeof(*effects));

        for (size_t i = 0; i < after->tables->n_nodes; i++)
                effects[i] = effect_on(before, after, i, peer);
        for (enum plan_bgp_effect effect = 0; effect < UNCHANGED && !bounded_is_full(after->arena);
                effect++) {
                struct plan_bgp_session_change *change;
                size_t n = 0;

                for (size_t i = 0; i < after->tables->n_nodes; i++)
                        if (effects[i] == effect)
                                nodes[n++] = after->speakers[i].node;
                if (n == 0)
                        continue;
                change = arena_calloc(after->arena, 1, sizeof(*change));
                *change = (struct plan_bgp_session_change){ peer, names[effect],
                        { arena_sort(after->arena, nodes, n), n }, nullptr };
                last->next = change;
                last = change;
        }
        return last;
}

const struct plan_bgp_session_change *plan_bgp_compare_sessions(
        const struct model *before, struct model *after)
{
        struct plan_bgp_session_change head = {}, *last = &head;

        assert(before->tables->n_nodes == after->tables->n_nodes);
        SNAPSHOT_FOREACH (o, before->snap, SNAP_BGPPEER)
                last = compare_peer(before, after, o->name, last);
        SNAPSHOT_FOREACH (o, after->snap, SNAP_BGPPEER) {
                if (!bgpconf_find(before->bgp.conf, BGPCONF_PEERS, o->name))
                        last = compare_peer(before, after, o->name, last);
        }
        return head.next;
}
