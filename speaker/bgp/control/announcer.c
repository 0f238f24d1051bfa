/* SPDX-License-Identifier: Apache-2.0 */
/* Implements announcer.h. A new configuration takes effect within one batch: prepare() resolves it and empties the
 * table, the view presents every Service, and run() sends the differences. */
#include "speaker/bgp/control/announcer.h"

#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/runtime/log.h"
#include "common/runtime/memtrim.h"
#include "speaker/bgp/control/peers.h"
#include "speaker/bgp/control/report.h"
#include "speaker/bgp/control/rollout_guard.h"
#include "speaker/bgp/control/routes.h"
#include "speaker/bgp/control/sources.h"
#include "speaker/bgp/status/config_problems.h"
#include "speaker/bgp/status/services.h"

constexpr int THREAD_RETRY_MS = 5000;

struct bgp_announcer {
        struct bgp_options options;
        const struct control_host *host;
        struct bgp_sources sources;
        enum bgp_sources_state state; /* As of the last batch. */
        struct buf unreadable; /* See bgp_sources_report_problem(). */
        struct bgpconf *conf; /* nullptr until a BGPPeer has been seen and the lists have been answered. */
        uint64_t inventory_version, state_version; /* Those of `conf`. */
        struct gateways gateways;
        /* When to configure again, because a deletion takes effect or the thread did not start; or UINT64_MAX. */
        uint64_t retry_ms;
        struct bgp_routes routes;
        struct bgp_peers peers;
        struct bgp_services services;
        struct bgp_report report;
        uint64_t synced_ms;
        /* Never cleared. A router's failure would otherwise make all speakers unready, and Kubernetes replaces unready
         * Pods of a DaemonSet all at once. */
        bool is_ready;
        bool is_wait_over; /* Only the guard keeps the speaker unready. */
        bool has_routed_service; /* Under `conf`, an advertisement has selected a Service. */
        struct bgp_rollout_guard guard;
        bool is_leaving; /* The routes and the reports stay as they are. */
};

static void on_status_changed(void *self)
{
        struct bgp_announcer *b = self;

        b->report.is_stale = true;
        control_schedule(b->host->control);
}

static void update_report(struct bgp_announcer *b)
{
        const struct bgp_report_input in = { .mode = b->options.mode,
                .is_starting = b->state == BGP_SOURCES_LISTING,
                .expects_session = !b->is_ready && !bgp_rollout_had_no_session(b->guard.previous, nullptr),
                .pause = buf_str(&b->guard.pause),
                .peers = &b->peers,
                .unreadable = buf_str(&b->unreadable),
                .write_error = b->services.write_error,
                .is_over_limit = b->routes.table.n_refused > 0 };

        bgp_report_update(&b->report, &in, b->host);
}

/* ---- readiness ---- */

static void on_synced(void *self)
{
        struct bgp_announcer *b = self;

        b->synced_ms = uv_now(b->host->loop);
}

static struct bgp_readiness readiness_of(const struct bgp_announcer *b)
{
        struct bgp_readiness r = { .is_refused = bgp_sources_is_refused(&b->sources),
                .knows_peers = b->state != BGP_SOURCES_LISTING };

        bgp_peers_count(&b->peers, &r);
        return r;
}

static uint64_t readiness_deadline(const struct bgp_announcer *b)
{
        struct bgp_readiness r;

        if (b->is_ready)
                return UINT64_MAX;
        if (b->is_wait_over) /* Every batch checks again. */
                return b->guard.has_changed ? 0 : UINT64_MAX;
        r = readiness_of(b);
        return b->synced_ms + bgp_readiness_wait_ms(&r);
}

static void become_ready(struct bgp_announcer *b)
{
        const struct bgp_readiness r = readiness_of(b);

        b->is_ready = true;
        b->report.is_stale = true;
        bgp_rollout_guard_stop(&b->guard);
        if (r.n_served >
                0) /* The start is over, and a quarter of the resident pages were needed only for it. */
                memtrim_now();
        if (r.n_served < r.n_peers)
                log_warn("readiness no longer waits for the BGPPeers that lack this node's routes",
                        F_UINT("peers", r.n_peers - r.n_served),
                        F_STR("mend", "kubectl metallb bgp shows the cause"));
}

static void on_previous_report(void *self, const struct nodereport *report)
{
        struct bgp_announcer *b = self;

        bgp_rollout_guard_set_previous(&b->guard, &report->bgp);
        on_status_changed(b);
}

/* Returns why all routers may lack routes of this node, or nullptr. */
static const char *describe_common_lack(const struct bgp_announcer *b, struct arena *a)
{
        const struct bgpconf_entry *adv = b->routes.withholding_adv;
        const bool has_lists = bgp_sources_is_listed(&b->sources, BGPCONF_PEERS) &&
                (b->peers.all.n == 0 || bgp_sources_is_listed(&b->sources, BGPCONF_ADVS));

        if (!has_lists || b->state == BGP_SOURCES_LISTING)
                return b->unreadable.len > 0 ? buf_str(&b->unreadable) : "it has not read the BGP objects";
        if (!adv)
                return nullptr;
        return arena_printf(a, "it withholds routes of the invalid BGPAdvertisement %.63s: %s",
                adv->latest->name, adv->error);
}

static bool passes_guard(struct bgp_announcer *b)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        struct bgp_rollout_lack *lacks = arena_calloc(a, b->peers.all.n + 1, sizeof(*lacks));
        size_t n;

        if (!b->options.protects_rollout)
                return true;
        lacks[0] = (struct bgp_rollout_lack){ .cause = describe_common_lack(b, a),
                .has_routes = b->peers.all.n > 0 };
        n = lacks[0].cause != nullptr;
        n += bgp_peers_find_lacks(&b->peers, b->has_routed_service, lacks + n, a);
        b->report.is_stale = true;
        return n == 0 || bgp_rollout_guard_check(&b->guard, lacks, n);
}

static void update_readiness(struct bgp_announcer *b, uint64_t now)
{
        if (b->is_ready)
                return;
        b->is_wait_over |= readiness_deadline(b) <= now;
        if (!b->is_wait_over)
                return;
        if (passes_guard(b))
                become_ready(b);
}

static struct control_readiness ready(const void *self)
{
        const struct bgp_announcer *b = self;
        const struct bgp_readiness facts = readiness_of(b);
        struct control_readiness r = { .is_ready = b->is_ready };

        if (!facts.knows_peers)
                r.awaited = "BGP objects";
        if (facts.n_served < facts.n_peers)
                r.activity = "waiting for BGP sessions";
        if (b->unreadable.len > 0)
                r.problem = buf_str(&b->unreadable);
        if (b->guard.pause.len > 0)
                r.problem = buf_str(&b->guard.pause);
        return r;
}

/* ---- batches ---- */

/* Batching delays a watch event, and so its UPDATE, by up to 40 ms. */
static void update_read_batching(const struct bgp_announcer *b)
{
        const bool may_announce = b->state == BGP_SOURCES_LISTING || bgp_peers_has_sessions(&b->peers);

        kube_set_read_batching(b->host->kube, !may_announce);
}

static void configure(struct bgp_announcer *b)
{
        CLEANUP(bgpconf_unrefp) struct bgpconf *previous = b->conf;

        b->conf = bgp_sources_resolve(&b->sources, previous);
        b->inventory_version = inventory_version(b->routes.inventory);
        b->state_version = inventory_state_version(b->routes.inventory);
        (void)gateways_poll(&b->gateways, b->conf, uv_now(b->host->loop)); /* A change takes effect below. */
        b->routes.gateways = b->gateways.chosen;
        bgp_config_problems_log(b->conf, previous, b->routes.inventory);
        bgp_routes_configure(&b->routes, b->conf);
        b->retry_ms = b->conf->deadline_ms;
        if (!bgp_peers_configure(&b->peers, b->conf, &b->routes.node))
                b->retry_ms = MIN(b->retry_ms, uv_now(b->host->loop) + THREAD_RETRY_MS);
        bgp_peers_share_routes(&b->peers, &b->routes.table);
        if (bgp_peers_has_sessions(&b->peers))
                (void)speaker_pods_start(b->host->speaker_pods); /* The Pod is also read at the exit. */
        b->has_routed_service = false;
        view_present_all(b->host->view);
        control_config_changed(b->host->control);
}

/* The view runs no batch for such a change. */
static bool has_node_state_changed(const struct bgp_announcer *b)
{
        if (!b->conf || !b->conf->reads_node_state)
                return false;
        return b->state_version != inventory_state_version(b->routes.inventory);
}

static bool is_outdated(const struct bgp_announcer *b)
{
        if (b->sources.has_changed)
                return true;
        if (!b->conf)
                return false;
        if (b->retry_ms <= uv_now(b->host->loop))
                return true;
        if (has_node_state_changed(b))
                return true;
        return b->inventory_version != inventory_version(b->routes.inventory);
}

static void update_config(struct bgp_announcer *b)
{
        bool can_resolve;

        if (gateways_deadline(&b->gateways) <= uv_now(b->host->loop))
                b->sources.has_changed |= gateways_poll(&b->gateways, b->conf, uv_now(b->host->loop));
        if (!is_outdated(b))
                return;
        b->sources.has_changed = false;
        b->state = bgp_sources_state(&b->sources);
        b->report.is_stale = true;
        buf_reset(&b->unreadable);
        bgp_sources_report_problem(&b->sources, &b->unreadable);
        can_resolve = b->conf || b->state >= BGP_SOURCES_PARTIAL;
        if (can_resolve)
                configure(b);
        update_read_batching(b);
}

/* The gauges of every IP depend on which sessions are established. */
static void update_carriers(struct bgp_announcer *b)
{
        const struct bgp_carriers now = { bgp_peers_carrying(&b->peers, BGP_AFI_IPV4),
                bgp_peers_carrying(&b->peers, BGP_AFI_IPV6) };
        const bool is_same = now.ipv4 == b->routes.carriers.ipv4 && now.ipv6 == b->routes.carriers.ipv6;

        if (is_same)
                return;
        b->routes.carriers = now;
        view_present_all(b->host->view);
}

static void prepare(void *self)
{
        struct bgp_announcer *b = self;

        if (b->is_leaving)
                return;
        update_config(b);
        update_carriers(b);
}

static void check_config(void *self, struct buf *errors)
{
        const struct bgp_announcer *b = self;

        if (b->conf)
                bgp_config_problems_format(errors, b->conf, b->routes.inventory);
        bgp_peers_format_errors(&b->peers, errors);
}

static void remove_lost_claims(struct bgp_announcer *b, const struct view_change *change)
{
        const struct bgp_outcome lost = { VIEW_NOT_ROUTED, .reason = announce_reason_metallb(change->reason),
                .message = announce_reason_message(change->reason) };

        for (const struct view_claim *claim = change->lost; claim; claim = claim->next) {
                bgp_prefixes_remove(&b->routes.table, claim);
                (void)bgp_services_report_claim(&b->services, change->service, claim, &lost);
        }
}

static void update_service(void *self, const struct view_change *change)
{
        struct bgp_announcer *b = self;
        const size_t n_refused = b->routes.table.n_refused;
        bool has_new_ip = false;
        uint64_t peers = 0;

        if (!b->conf)
                return;
        if (b->is_leaving)
                return;
        remove_lost_claims(b, change);
        for (struct view_claim *claim = change->service->claims; claim; claim = claim->next) {
                const struct bgp_outcome outcome = bgp_routes_update(&b->routes, change->service, claim);

                has_new_ip |= bgp_services_report_claim(&b->services, change->service, claim, &outcome);
                claim->routing = outcome.routing;
                claim->is_carried = outcome.is_carried;
                b->has_routed_service |= outcome.routing != VIEW_NOT_ROUTED;
                peers |= outcome.peers;
        }
        bgp_services_report_peers(&b->services, change->service, &b->routes.node, peers, has_new_ip);
        b->report.is_stale |= n_refused != b->routes.table.n_refused;
}

/* True if a status object that no Service has asked for is certain to be stale. */
static bool knows_all_announcements(const struct bgp_announcer *b)
{
        if (b->state == BGP_SOURCES_UNUSED)
                return !bgp_sources_is_refused(&b->sources);
        return b->state == BGP_SOURCES_COMPLETE && !bgp_peers_awaits_secret(&b->peers);
}

static void run(void *self)
{
        struct bgp_announcer *b = self;
        const uint64_t now = uv_now(b->host->loop);
        bool has_room_for_refused;

        if (b->is_leaving)
                return;
        has_room_for_refused = bgp_peers_send(&b->peers, &b->routes.table, b->state == BGP_SOURCES_COMPLETE);
        if (has_room_for_refused)
                view_present_all(b->host->view);
        if (knows_all_announcements(b))
                bgp_services_set_complete(&b->services);
        update_readiness(b, now);
        if (bgp_report_deadline(&b->report) <= now)
                update_report(b);
}

static uint64_t deadline(const void *self)
{
        const struct bgp_announcer *b = self;
        const uint64_t table_ms = bgp_prefixes_deadline(&b->routes.table),
                       readiness_ms = readiness_deadline(b), report_ms = bgp_report_deadline(&b->report);
        const uint64_t gateways_ms = gateways_deadline(&b->gateways),
                       configure_ms = MIN(b->retry_ms, gateways_ms);

        if (b->is_leaving)
                return UINT64_MAX;
        if (b->sources.has_changed || has_node_state_changed(b))
                return 0;
        return MIN(MIN(table_ms, configure_ms), MIN(readiness_ms, report_ms));
}

/* ---- shutdown ---- */

static void on_left(void *self)
{
        const struct bgp_announcer *b = self;

        control_left(b->host->control, b);
}

static void on_successor(void *self, bool is_expected)
{
        struct bgp_announcer *b = self;

        log_info("closing the BGP sessions", F_STR("op", "shutdown"), F_BOOL("restartExpected", is_expected));
        bgp_peers_leave(&b->peers, is_expected);
}

static void leave(void *self)
{
        struct bgp_announcer *b = self;

        b->is_leaving = true;
        if (bgp_peers_has_sessions(&b->peers))
                control_find_successor(b->host->control, b);
        else
                on_left(b);
}

/* The parts call nothing back once they are closing, and their handles keep the loop running. */
static void close_announcer(void *self, struct closer *)
{
        struct bgp_announcer *b = self;

        bgp_peers_close(&b->peers);
        bgp_services_close(&b->services);
        bgp_sources_close(&b->sources);
        bgp_rollout_guard_stop(&b->guard);
        bgp_routes_fini(&b->routes);
        b->conf = bgpconf_unref(b->conf);
}

/* ---- setup ---- */

static void on_pod_uid(void *self, const char *uid)
{
        bgp_services_set_pod_uid(&((struct bgp_announcer *)self)->services, uid);
}

static int open_announcer(void *self, const struct control_host *h)
{
        struct bgp_announcer *b = self;

        b->host = h;
        bgp_rollout_guard_init(&b->guard, h);
        b->peers.conf = (struct bgp_peers_conf){ .host = h,
                .options = b->options,
                .gateways = &b->gateways,
                .on_status = on_status_changed,
                .on_left = on_left,
                .ctx = b };
        b->services.conf = (struct bgp_services_conf){ .kube = h->kube,
                .ns = h->ns,
                .pod = h->pod,
                .services = h->services,
                .announcements = h->announcements,
                .on_write_error = on_status_changed,
                .ctx = b };
        bgp_routes_init(&b->routes, view_inventory(h->view), h->node);
        bgp_sources_open(&b->sources, h);
        update_read_batching(b);
        update_report(b);
        return 0;
}

struct control_announcer bgp_announcer_interface(struct bgp_announcer *b)
{
        static const struct control_announcer_ops ops = { .open = open_announcer,
                .close = close_announcer,
                .on_synced = on_synced,
                .on_pod_uid = on_pod_uid,
                .prepare = prepare,
                .update = update_service,
                .withdraw = update_service,
                .run = run,
                .deadline = deadline,
                .check_config = check_config,
                .ready = ready,
                .leave = leave,
                .on_successor = on_successor,
                .on_previous_report = on_previous_report };

        return (struct control_announcer){ &ops, b };
}

bool bgp_announcer_is_alive(const struct bgp_announcer *b, struct buf *why)
{
        if (bgp_peers_is_alive(&b->peers))
                return true;
        buf_adds(why, "the thread that runs the BGP sessions has stalled");
        return false;
}

struct bgp_announcer *bgp_announcer_new(const struct bgp_options *options)
{
        struct bgp_announcer *b = xcalloc(1, sizeof(*b));

        b->options = *options;
        b->retry_ms = UINT64_MAX;
        return b;
}

struct bgp_announcer *bgp_announcer_free(struct bgp_announcer *b)
{
        if (!b)
                return nullptr;
        bgp_report_fini(&b->report);
        buf_fini(&b->unreadable);
        free(b);
        return nullptr;
}
