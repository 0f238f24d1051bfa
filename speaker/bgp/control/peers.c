/* SPDX-License-Identifier: Apache-2.0 */
/* Implements peers.h. */
#include "speaker/bgp/control/peers.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/runtime/log.h"
#include "common/runtime/wall_clock.h"
#include "speaker/bgp/status/config_problems.h"
#include "speaker/bgp/status/peer_events.h"
#include "speaker/bgp/status/peer_metrics.h"

struct bgp_peer {
        struct tree_node node;
        /* nullptr if the peer is ignored, or its Secret has not been read. */
        struct bgp_shared_session *session;
        struct bgp_peer_state state;
        struct bgp_peer_events events;
        struct bgp_peer_metrics metrics;
        bool is_selected; /* By the configuration that is being applied. */
        bool lacks_node_value; /* A restart does not change that, so readiness does not wait for the peer. */
};

static struct bgp_peer *peer_at(struct tree_node *node)
{
        return container_of(node, struct bgp_peer, node);
}

static const char *name_of(const struct bgp_peer *p)
{
        return p->state.entry->latest->name;
}

static int compare_name(const void *name, struct tree_node *node)
{
        return strcmp(name, name_of(peer_at(node)));
}

static int compare_peers(struct tree_node *a, struct tree_node *b)
{
        return compare_name(name_of(peer_at(a)), b);
}

static void report(const struct bgp_peers *ps, struct bgp_peer *p)
{
        bgp_peer_metrics_update(&p->metrics, &p->state.session);
        bgp_peer_events_report(&p->events, &p->state, ps->conf.host->announcements);
}

/* ---- the thread ---- */

static void on_status(void *ctx, void *peer_ctx, const struct bgp_session_status *status)
{
        const struct bgp_peers *ps = ctx;
        struct bgp_shared_session *session = peer_ctx;

        if (ps->has_left)
                return;
        session->status = *status;
        for (size_t i = session->first_user; i < ps->n_active; i++) {
                if (ps->active[i]->session != session)
                        continue;
                ps->active[i]->state.session = *status;
                report(ps, ps->active[i]);
        }
        ps->conf.on_status(ps->conf.ctx);
}

static void on_left(void *ctx)
{
        const struct bgp_peers *ps = ctx;

        ps->conf.on_left(ps->conf.ctx);
}

static int start_thread(struct bgp_peers *ps, struct err *e)
{
        const struct bgp_thread_conf conf = {
                .node = ps->conf.host->node, .on_status = on_status, .on_left = on_left, .ctx = ps
        };

        return ps->thread ? 0 : bgp_thread_new(&ps->thread, ps->conf.host->loop, &conf, e);
}

static void stop_thread(struct bgp_peers *ps)
{
        if (ps->thread)
                bgp_thread_close(TAKE(ps->thread), nullptr, nullptr);
}

/* ---- configuration ---- */

static void set_session(struct bgp_peer *p, struct bgp_shared_session *session)
{
        const bool begins = session && !p->session, ends = !session && p->session;

        if (begins)
                log_info("peer configured, starting BGP session", F_STR("event", "peerAdded"),
                        F_STR("name", name_of(p)));
        if (ends)
                log_info("peer deconfigured, closing BGP session", F_STR("event", "peerRemoved"),
                        F_STR("name", name_of(p)));
        p->session = session;
        p->state.session = session ? session->status : (struct bgp_session_status){ .state = BGP_FSM_IDLE };
}

/* Returns false if the thread could not be started. */
static bool configure_sessions(struct bgp_peers *ps)
{
        CLEANUP(freep) struct bgp_sharing_user *users = xcalloc(ps->n_active + 1, sizeof(*users));
        bool ok = true;

        for (size_t i = 0; i < ps->n_active; i++) {
                struct bgp_peer_state *p = &ps->active[i]->state;

                if (bgp_peer_settings(&users[i].settings, p->entry, &ps->conf.options, &p->refusal) < 0)
                        continue;
                users[i].is_deleted = p->entry->deleted_until_ms != 0;
                users[i].wants_session = start_thread(ps, &p->refusal) == 0;
                ok &= users[i].wants_session;
        }
        bgp_sharing_assign(&ps->sessions, ps->thread, users, ps->n_active);
        for (size_t i = 0; i < ps->n_active; i++)
                set_session(ps->active[i], users[i].session);
        return ok;
}

/* Finds or creates the peer for @entry. Active peers come first, so that they get the plain metric labels. */
static struct bgp_peer *select_peer(struct bgp_peers *ps, const struct bgpconf_entry *entry)
{
        struct tree_node *node = tree_find(&ps->all, entry->latest->name, compare_name);
        struct bgp_peer *p = node ? peer_at(node) : xcalloc(1, sizeof(*p));

        p->is_selected = true;
        p->lacks_node_value = false;
        p->state.entry = entry;
        p->state.refusal.text[0] = p->state.unused_hop.text[0] = '\0';
        if (!node)
                (void)tree_insert(&ps->all, &p->node, compare_peers); /* The name is not in the tree. */
        bgp_peer_metrics_init(&p->metrics, ps->conf.host->reg, ps->conf.options.mode, &p->state);
        for (size_t i = 0; i < ps->n_active; i++)
                bgp_peer_metrics_distinguish(&p->metrics, &ps->active[i]->metrics, name_of(p));
        return p;
}

static void select_ignored_peers(
        struct bgp_peers *ps, const struct bgpconf *conf, const struct bgpconf_node *node)
{
        const struct inventory *inventory = view_inventory(ps->conf.host->view);
        const struct bgpconf_entries *entries = &conf->lists[BGPCONF_PEERS];

        for (size_t i = 0; i < node->n_excess; i++) {
                struct bgp_peer *p = select_peer(ps, node->peers[node->n_peers + i]);

                (void)err_set(
                        &p->state.refusal, ERR_FULL, BGPCONF_EXCESS_PEER_FORMAT, BGPCONF_NODE_PEERS_MAX);
                set_session(p, nullptr);
        }
        for (size_t i = 0; i < node->n_lacking_peers; i++) {
                struct bgp_peer *p = select_peer(ps, node->lacking_peers[i]);

                p->lacks_node_value = true;
                set_session(p, nullptr);
        }
        for (size_t i = 0; i < entries->n; i++) {
                if (entries->v[i].active)
                        continue;
                if (inventory_selects_own_node(inventory, &bgppeer_of(entries->v[i].latest)->node_selectors))
                        set_session(select_peer(ps, &entries->v[i]), nullptr);
        }
}

static void remove_unselected_peers(struct bgp_peers *ps)
{
        for (struct tree_node *node = tree_first(&ps->all), *next; node; node = next) {
                struct bgp_peer *p = peer_at(node);

                next = tree_next(node);
                if (p->is_selected)
                        continue;
                set_session(p, nullptr);
                tree_remove(&ps->all, node);
                free(p);
        }
}

bool bgp_peers_configure(struct bgp_peers *ps, const struct bgpconf *conf, const struct bgpconf_node *node)
{
        bool ok;

        TREE_FOREACH (at, &ps->all) {
                peer_at(at)->is_selected = false;
                bgp_peer_metrics_fini(&peer_at(at)->metrics); /* Its labels may pass to another peer. */
        }
        for (ps->n_active = 0; ps->n_active < node->n_peers; ps->n_active++)
                ps->active[ps->n_active] = select_peer(ps, node->peers[ps->n_active]);
        select_ignored_peers(ps, conf, node);
        remove_unselected_peers(ps);
        ok = configure_sessions(ps);
        for (size_t i = 0; i < ps->n_active; i++)
                gateways_check_hops(ps->conf.gateways, bgppeer_of(node->peers[i]->active), node->peers,
                        node->n_peers, &ps->active[i]->state.unused_hop);
        TREE_FOREACH (at, &ps->all)
                report(ps, peer_at(at));
        if (!bgp_peers_has_sessions(ps))
                stop_thread(ps);
        return ok;
}

/* ---- routes ---- */

void bgp_peers_share_routes(const struct bgp_peers *ps, struct bgp_prefixes *table)
{
        for (size_t a = 0; a < ps->n_active; a++)
                for (size_t b = 0; ps->active[a]->session && b < a; b++)
                        if (ps->active[a]->session == ps->active[b]->session)
                                bgp_prefixes_share(table, a, b);
}

/* All peers of a session have the same routes. */
static void send_route(
        void *ctx, size_t peer, const struct ip_prefix *prefix, const struct bgp_attributes *attributes)
{
        const struct bgp_shared_session *session = ((const struct bgp_peers *)ctx)->active[peer]->session;
        const bool applies = session && session->first_user == peer;

        if (applies)
                bgp_thread_set_route(session->handle, prefix, attributes);
}

bool bgp_peers_send(struct bgp_peers *ps, struct bgp_prefixes *table, bool is_complete)
{
        const bool has_room = bgp_prefixes_flush(table, uv_now(ps->conf.host->loop), send_route, ps);

        if (is_complete)
                bgp_sharing_set_complete(&ps->sessions);
        if (ps->thread)
                bgp_thread_commit(ps->thread);
        return has_room;
}

/* ---- queries ---- */

bool bgp_peers_has_sessions(const struct bgp_peers *ps)
{
        return !LIST_EMPTY(&ps->sessions);
}

uint64_t bgp_peers_carrying(const struct bgp_peers *ps, enum bgp_afi afi)
{
        uint64_t peers = 0;

        for (size_t i = 0; i < ps->n_active; i++)
                if (ps->active[i]->state.session.families & afi)
                        peers |= UINT64_C(1) << i;
        return peers;
}

bool bgp_peers_awaits_secret(const struct bgp_peers *ps)
{
        TREE_FOREACH (node, &ps->all)
                if (peer_at(node)->state.entry->state == BGPCONF_PENDING)
                        return true;
        return false;
}

bool bgp_peers_is_alive(const struct bgp_peers *ps)
{
        return !ps->thread || bgp_thread_is_alive(ps->thread);
}

void bgp_peers_count(const struct bgp_peers *ps, struct bgp_readiness *readiness)
{
        readiness->n_peers = readiness->n_served = 0;
        TREE_FOREACH (node, &ps->all)
                readiness->n_peers += !peer_at(node)->lacks_node_value;
        for (size_t i = 0; i < ps->n_active; i++)
                readiness->n_served += ps->active[i]->state.session.end_of_rib_sent;
}

static struct bgp_rollout_lack lack_of(
        const struct bgp_peer *p, struct bgp_rollout_lack lack, struct arena *a)
{
        const struct bgp_session_status *s = &p->state.session;
        const char *why_ignored = bgp_peer_state_why_ignored(&p->state);

        lack.peer = name_of(p);
        if (!p->session) {
                lack.cause = arena_printf(a, "it cannot use BGPPeer %.63s: %s", lack.peer,
                        why_ignored ? why_ignored : "its Secret has not been read");
                return lack;
        }
        lack.has_routes = s->failures > 0 ? s->prefixes_wanted > 0 : lack.has_routes;
        lack.is_silent = bgp_status_is_unanswered(s);
        lack.cause = arena_printf(a, "%s this node's routes (BGPPeer %.63s: %s)",
                lack.serves_another ? "a router lacks" : "no router has", lack.peer,
                s->failures > 0 ? s->last_failure.text : "they have not been sent yet");
        return lack;
}

size_t bgp_peers_find_lacks(
        const struct bgp_peers *ps, bool has_routes, struct bgp_rollout_lack *ret, struct arena *a)
{
        struct bgp_rollout_lack common = { .has_routes = has_routes };
        size_t n = 0;

        for (size_t i = 0; i < ps->n_active; i++)
                common.serves_another |= ps->active[i]->state.session.prefixes_sent > 0;
        TREE_FOREACH (node, &ps->all) {
                const struct bgp_peer *p = peer_at(node);
                const bool is_awaited = !p->lacks_node_value && !p->state.session.end_of_rib_sent;

                if (is_awaited)
                        ret[n++] = lack_of(p, common, a);
        }
        return n;
}

void bgp_peers_format_errors(const struct bgp_peers *ps, struct buf *errors)
{
        TREE_FOREACH (node, &ps->all) {
                const struct bgp_peer *p = peer_at(node);

                if (p->state.refusal.text[0] != '\0')
                        bgp_config_problems_add(errors, BGPCONF_PEERS, name_of(p), p->state.refusal.text);
        }
}

void bgp_peers_report(const struct bgp_peers *ps, struct nodereport_bgp *report, struct arena *a)
{
        report->sessions = arena_calloc(a, ps->all.n, sizeof(*report->sessions));
        report->n_sessions = 0;
        TREE_FOREACH (node, &ps->all)
                report->sessions[report->n_sessions++] = bgp_peer_state_report(
                        &peer_at(node)->state, wall_clock_unix_s(peer_at(node)->state.session.since_ms), a);
}

/* ---- shutdown ---- */

void bgp_peers_leave(struct bgp_peers *ps, bool being_replaced)
{
        ps->has_left = true;
        bgp_thread_leave(ps->thread, being_replaced);
}

void bgp_peers_close(struct bgp_peers *ps)
{
        stop_thread(ps);
        bgp_sharing_fini(&ps->sessions);
        ps->n_active = 0;
        for (struct tree_node *node; (node = tree_pop_any(&ps->all)) != nullptr;) {
                bgp_peer_metrics_fini(&peer_at(node)->metrics);
                free(peer_at(node));
        }
}
