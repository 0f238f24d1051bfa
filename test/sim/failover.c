/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the failover state machine to a simulated member as speaker/layer2/dataplane does. */
#include "test/sim/failover.h"

#include <stdio.h>
#include <string.h>

#include "common/base/fnv.h"
#include "speaker/layer2/failover/internal.h"
#include "speaker/layer2/net/announce.h"
#include "test/sim/internal.h"

/* These values mirror speaker/layer2/dataplane/membership.c and loop.c, and speaker/control/pod_reader.h. */
constexpr int FAST_PING_MS = 100;
constexpr int FAST_PING_TIMEOUT_MS = 80;
constexpr int FAST_PING_PER_S = 200;
constexpr int PEER_LIST_MAX = 1024;
constexpr int HANDOVER_MS = 150;
constexpr int REFRESH_MS = 30000;
constexpr int OWN_POD_MS = 300; /* Longest time for which a stopping speaker reads its own Pod. */
/* As in common/kube/curl_uv.c. A watch notices a broken connection within this time. */
constexpr int KEEPALIVE_MS = 5000;

/* ---- Callbacks from the failover state machine ---- */

static void on_announce(void *ctx, size_t index)
{
        struct sim_failover_member *m = ctx;
        struct sim_member_vip *v = &m->vips[sim_vip_of(&m->set->vips[index].ip)];

        m->announce_ms = m->cluster->s->now_ms;
        v->due_ms = m->announce_ms;
        v->rounds = 0;
}

static void on_set_answering(void *ctx, size_t index, bool answers)
{
        struct sim_failover_member *m = ctx;

        m->cluster->s->interrupted = true;
        if (answers)
                on_announce(m, index);
        else
                m->vips[sim_vip_of(&m->set->vips[index].ip)].due_ms = 0;
}

static void on_set_proxying(void *ctx, size_t, bool)
{
        ((struct sim_failover_member *)ctx)->cluster->s->interrupted = true;
}

static void on_get_link(void *ctx, size_t, struct failover_link *ret)
{
        const struct sim_failover_member *m = ctx;

        *ret = sim_lan_best_link(m->cluster, m->k);
}

/* True if the speaker makes an ipMoved event of @ev. */
static bool is_move(const struct failover_event *ev)
{
        return (ev->type == FAILOVER_EVENT_ACQUIRED || ev->type == FAILOVER_EVENT_MOVED) &&
                ev->move != FAILOVER_MOVE_NONE;
}

/* A handover is reported even if the client cannot follow it, because both speakers know that it has happened. So is a
 * takeover by a node without an address on the LAN, which can ask no witness. */
static bool is_reported_unseen(const struct sim_failover_member *m, const struct failover_event *ev)
{
        const struct sim_failover *cluster = m->cluster;

        if (cluster->unaddressed && !sim_lan_connects(cluster, m->k, cluster->n))
                return true;
        return ev->cause == FAILOVER_CAUSE_HANDOVER &&
                !(sim_lan_connects(cluster, m->k, cluster->n) &&
                        sim_lan_connects(cluster, sim_member_index(ev->node), cluster->n));
}

/* A handover is reported even "if the IP moves on before it is announced". Clients then see neither handover. */
static void count_reports(const struct sim_failover_member *m, const struct failover_event *ev)
{
        const unsigned vip = sim_vip_of(&ev->ip);
        const bool counts = is_move(ev) && !is_reported_unseen(m, ev);
        const bool hands_on = ev->type == FAILOVER_EVENT_LOST && ev->cause == FAILOVER_CAUSE_PEER_ELECTED;

        m->cluster->reported[vip] += counts;
        if (ev->type == FAILOVER_EVENT_ACQUIRED)
                m->vips[vip].unannounced = counts && ev->cause == FAILOVER_CAUSE_HANDOVER;
        if (hands_on && m->vips[vip].unannounced)
                m->cluster->reported[vip] -= 2;
}

/* Notes the causes of two departures that judge.c exempts. */
static void note_departures(const struct sim_failover_member *m, const struct failover_event *ev)
{
        struct sim_failover *cluster = m->cluster;
        const unsigned vip = sim_vip_of(&ev->ip), other = ev->node ? sim_member_index(ev->node) : SIM_NOBODY;
        const int index = other == SIM_NOBODY ? -1 : sim_failover_index(cluster, other, vip);
        const bool is_handed = ev->type == FAILOVER_EVENT_ACQUIRED && ev->cause == FAILOVER_CAUSE_HANDOVER;
        const bool gives_way = ev->type == FAILOVER_EVENT_LOST && ev->cause == FAILOVER_CAUSE_PEER_CONFLICT;
        const bool was_provisional = index >= 0 && is_handed &&
                !epoch_is_final(cluster->members[other]->failover->vips[index].epoch);
        const bool lacks_messages = cluster->drops_messages && !cluster->management;
        const bool loses_by_name =
                index >= 0 && gives_way && lacks_messages && !sim_lan_has_address(cluster, other);

        if (was_provisional)
                cluster->handed_provisionally |= UINT64_C(1) << vip % 64;
        if (loses_by_name)
                cluster->won_by_name |= UINT64_C(1) << vip % 64;
}

/* The controller records an IP as used once a speaker has reported that it announces it. */
static void record_use(const struct sim_failover_member *m, const struct failover_event *ev)
{
        struct sim_api *api = &m->cluster->api;
        const bool is_reported = ev->type == FAILOVER_EVENT_ACQUIRED && sim_api_reaches(m->cluster, m->k);

        if (is_reported)
                api->used |= (UINT64_C(1) << (sim_vip_of(&ev->ip) % 64)) & ~api->deleted;
}

static void on_failover_event(void *ctx, const struct failover_event *ev)
{
        static const char *const types[] = { "acquired", "lost", "blocked", "handover delayed", "conflict",
                "reassigned", "proxy ARP", "not forwarding", "unproven failure", "moved", "node answers" };
        const struct sim_failover_member *m = ctx;

        m->cluster->taken += ev->type == FAILOVER_EVENT_ACQUIRED;
        m->cluster->n_conflicts += ev->cause == FAILOVER_CAUSE_FOREIGN_HOST;
        count_reports(m, ev);
        note_departures(m, ev);
        record_use(m, ev);
        if (ev->type == FAILOVER_EVENT_NOT_FORWARDING)
                m->cluster->nodes[sim_member_index(ev->node)].failed_check = true;
        if (m->cluster->s->trace)
                printf("%8.3f n%u: VIP %u %s (%s, %s, %s)\n", (double)m->cluster->s->now_ms / 1000, m->k,
                        sim_vip_of(&ev->ip), types[ev->type], failover_cause_name(ev->cause),
                        failover_move_name(ev->move), ev->node ? ev->node : "-");
}

/* ---- Between SWIM and failover ---- */

static void publish_meta(struct sim_failover_member *m)
{
        static const struct ip_prefix lan = { { IP_V4, { 10, 255 } }, 16 }, nodes = { { IP_V4, { 10 } }, 16 },
                                      both = { { IP_V4, { 10 } }, 8 };
        const struct sim_failover *cluster = m->cluster;
        struct node_meta_link links[] = {
                { .name = "eth0",
                        .up = !cluster->nodes[m->k].host.no_carrier,
                        .subnets = cluster->management ? &lan : &both,
                        .n_subnets = sim_lan_has_address(cluster, m->k) },
                { .name = "eth1", .up = true, .subnets = &nodes, .n_subnets = 1 },
        };
        const struct node_meta meta = { .native = true,
                .ownership = true,
                .in_failback_delay = m->flags.in_failback_delay,
                .leaving = m->flags.leaving,
                .ineligible = m->flags.ineligible,
                .links = links,
                .n_links = 1u + cluster->management };
        struct sim *s = m->cluster->s;
        uint8_t bytes[NODE_META_MAX];

        sim_link_mac(links[0].mac, SIM_LAN, m->k);
        sim_link_mac(links[1].mac, SIM_MANAGEMENT, m->k);
        sim_must(swim_set_meta(s->nodes[m->k].swim, bytes, node_meta_encode(bytes, &meta), s->now_ms));
}

static bool list_changed(
        struct sim_failover_member *m, enum failover_peer_list list, const char **names, size_t *ret_n)
{
        uint64_t was = m->list_hashes[list];

        *ret_n = failover_get_peers(m->failover, list, names, PEER_LIST_MAX);
        m->list_hashes[list] = 0;
        for (size_t i = 0; i < *ret_n; i++)
                m->list_hashes[list] += fnv_text(FNV_BASIS, names[i]);
        return m->list_hashes[list] != was;
}

/* Does the work of membership_after_tick(). */
static void after_tick(struct sim_failover_member *m, uint64_t now_ms)
{
        const struct failover_flags was = m->flags;
        const char *names[PEER_LIST_MAX];
        struct sim *s = m->cluster->s;
        size_t n;

        if (list_changed(m, FAILOVER_LIST_FAST_PING, names, &n))
                sim_must(swim_fast_ping_set(s->nodes[m->k].swim,
                        &(struct swim_fast_ping_conf){
                                names, n, FAST_PING_MS, FAST_PING_TIMEOUT_MS, FAST_PING_PER_S },
                        now_ms));
        if (list_changed(m, FAILOVER_LIST_AWAITED, names, &n))
                sim_control_on_members(m);
        m->flags = failover_get_flags(m->failover);
        if (memcmp(&was, &m->flags, sizeof(was)) != 0)
                publish_meta(m);
        if (m->leave_ms && (failover_is_idle(m->failover) || now_ms >= m->leave_ms)) {
                m->leave_ms = 0;
                sim_leave(s, m->k);
        }
}

static enum failover_peer_status status_of(const struct swim_member *about)
{
        switch (about->status) {
        case SWIM_DEAD: return FAILOVER_PEER_DEAD;
        case SWIM_LEFT: return FAILOVER_PEER_LEFT;
        default: return FAILOVER_PEER_ALIVE;
        }
}

static void update_peer(struct sim_failover_member *m, const struct swim_member *about)
{
        const enum failover_peer_status status = status_of(about);
        struct node_meta *meta = nullptr;

        if (about->self)
                return;
        if (status == FAILOVER_PEER_ALIVE)
                meta = node_meta_decode(about->meta, about->n_meta);
        sim_must(failover_update_peer(m->failover, about->name, status,
                &(struct failover_route){ .ip = about->addr.ip, .port = about->addr.port }, meta,
                sim_member_ms(m)));
}

static void on_event(void *layer, const struct swim_event *ev)
{
        struct sim_failover_member *m = layer;

        if (ev->type == SWIM_JOIN || ev->type == SWIM_LEAVE || ev->type == SWIM_UPDATE)
                update_peer(m, ev->member);
        if (ev->type == SWIM_JOIN || ev->type == SWIM_LEAVE)
                sim_control_on_members(m);
        if (ev->type == SWIM_FAST_PING_MISSED || ev->type == SWIM_FAST_PING_RECOVERED)
                failover_on_fast_ping(m->failover, ev->member->name, ev->type == SWIM_FAST_PING_RECOVERED,
                        sim_member_ms(m));
        m->tick_pending = true;
}

static void restart_announcements(struct sim_failover_member *m)
{
        for (size_t i = 0; m->set && i < m->set->n; i++)
                if (failover_state_answers(failover_get_state(m->failover, i)))
                        on_announce(m, i);
}

static void check_stall(struct sim_failover_member *m)
{
        if (!m->stalled)
                return;
        m->stalled = false;
        failover_on_stall(m->failover, sim_member_ms(m));
        restart_announcements(m);
}

static void on_frame(void *layer, unsigned from, const void *bytes, size_t n)
{
        check_stall(layer);
        sim_lan_on_frame(layer, from, bytes, n);
}

static void send_announcements(struct sim_failover_member *m, uint64_t now_ms)
{
        m->announce_ms = UINT64_MAX;
        for (size_t i = 0; i < m->set->n; i++) {
                unsigned vip = sim_vip_of(&m->set->vips[i].ip);
                struct sim_member_vip *a = &m->vips[vip];

                if (a->due_ms && now_ms >= a->due_ms) {
                        if (failover_may_announce(m->failover, i, sim_member_ms(m)))
                                sim_lan_announce(m, vip);
                        a->due_ms = now_ms +
                                (++a->rounds < ANNOUNCE_ROUNDS
                                                ? ANNOUNCE_GAP_MS
                                                : rng_jitter(&m->cluster->rng, REFRESH_MS, 10));
                }
                m->announce_ms = a->due_ms ? MIN(m->announce_ms, a->due_ms) : m->announce_ms;
        }
}

/* Prints each change of state, because not all of them have an event. */
static void trace_states(struct sim_failover_member *m, uint64_t now_ms)
{
        for (size_t i = 0; m->set && i < m->set->n; i++) {
                unsigned vip = sim_vip_of(&m->set->vips[i].ip);
                enum failover_state state = failover_get_state(m->failover, i);

                if (m->vips[vip].traced != state)
                        printf("%8.3f n%u: VIP %u is %s\n", (double)now_ms / 1000, m->k, vip,
                                failover_state_name(state));
                m->vips[vip].traced = state;
        }
}

/* The speaker has read its own Pod after SIGTERM, or has given up. */
static void leave(struct sim_failover_member *m, uint64_t now_ms)
{
        const struct sim_failover *cluster = m->cluster;
        const bool is_draining = sim_bit(m->view.cordoned | m->view.not_ready, m->k);

        m->own_pod_ms = 0;
        m->leave_ms = now_ms + HANDOVER_MS;
        failover_leave(m->failover, m->pod_deleted && sim_api_reaches(cluster, m->k) && !is_draining,
                sim_member_ms(m));
}

static void on_tick(void *layer, uint64_t now_ms)
{
        struct sim_failover_member *m = layer;

        check_stall(m);
        sim_control_tick(m, now_ms);
        if (m->own_pod_ms && now_ms >= m->own_pod_ms)
                leave(m, now_ms);
        if (m->tick_pending || m->leaving_ms || sim_member_ms(m) >= failover_deadline(m->failover)) {
                m->tick_pending = false;
                failover_tick(m->failover, sim_member_ms(m));
                after_tick(m, now_ms);
        }
        if (now_ms >= m->announce_ms)
                send_announcements(m, now_ms);
        if (m->cluster->s->trace)
                trace_states(m, now_ms);
}

static uint64_t on_deadline(const void *layer)
{
        const struct sim_failover_member *m = layer;
        const uint64_t failover_ms =
                MIN(failover_deadline(m->failover), UINT64_MAX - m->behind_ms) + m->behind_ms;
        uint64_t at = MIN(failover_ms, sim_control_deadline(m));

        at = MIN(at, m->leave_ms ? m->leave_ms : UINT64_MAX);
        at = MIN(at, m->own_pod_ms ? m->own_pod_ms : UINT64_MAX);
        return m->tick_pending ? 0 : MIN(at, m->announce_ms);
}

static bool on_reaches(const struct sim *s, unsigned from, unsigned to)
{
        return sim_ip_reaches(s->conf.ctx, from, to);
}

/* ---- Starting and stopping speakers ---- */

static void *on_start(struct sim *s, unsigned k)
{
        struct sim_failover *cluster = s->conf.ctx;
        struct sim_failover_member *m = xcalloc(1, sizeof(*m));
        struct failover_conf conf = {
                .node = s->nodes[k].name,
                .use_memberlist = true,
                .require_subnet = true,
                .probes = FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = FAILOVER_PROBE_GAP_MS,
                .failover_ms = cluster->failover_ms,
                .restart_grace_ms = cluster->restart_grace_ms,
                .failback_ms = cluster->failback_ms,
                .set_answering = on_set_answering,
                .set_proxying = on_set_proxying,
                .announce = on_announce,
                .get_link = on_get_link,
                .is_unaddressed = sim_lan_is_unaddressed,
                .probe = sim_lan_probe,
                .check = sim_lan_check,
                .is_gateway = sim_lan_is_gateway,
                .lacks_default_route = sim_lan_lacks_default_route,
                .find_node = sim_control_find_node,
                .send = sim_lan_send,
                .check_api = sim_control_check_api,
                .read_pod = sim_control_read_pod,
                .event = on_failover_event,
                .ctx = m,
        };

        cluster->s = s; /* Members start before sim_new() returns. */
        for (size_t i = 0; i < ARRAY_LEN(conf.seed); i++)
                conf.seed[i] = rng_next(&cluster->rng);
        *m = (struct sim_failover_member){ .cluster = cluster,
                .k = k,
                .vips = xcalloc(cluster->n_vips, sizeof(*m->vips)),
                .announce_ms = UINT64_MAX };
        m->failover = failover_new(&conf, s->now_ms);
        m->flags = failover_get_flags(m->failover);
        publish_meta(m);
        sim_control_start(m);
        cluster->members[k] = m;
        cluster->n_changes++;
        return m;
}

static void on_stop(void *layer)
{
        struct sim_failover_member *m = layer;

        m->cluster->s->interrupted = true;
        m->cluster->members[m->k] = nullptr;
        m->cluster->nodes[m->k].has_paused = false;
        m->cluster->n_changes++;
        sim_control_stop(m);
        (void)failover_free(m->failover);
        (void)desired_free(m->set);
        free(m->vips);
        free(m);
}

static void terminate(struct sim_failover_member *m)
{
        const struct sim *s = m->cluster->s;

        check_stall(m);
        m->leaving_ms = s->now_ms;
        m->pod_deleted = m->cluster->nodes[m->k].host.pod_deleted;
        m->own_pod_ms = s->now_ms + (sim_api_reaches(m->cluster, m->k) ? 2 + 2 * s->delay_max : OWN_POD_MS);
}

static void notify_speaker(struct sim_failover_member *m, const struct sim_host *was)
{
        struct sim *s = m->cluster->s;
        const struct sim_host *host = &m->cluster->nodes[m->k].host;
        const bool links_changed = was->no_carrier != host->no_carrier || was->no_address != host->no_address;
        const bool gets_sigterm = host->terminated && !host->paused && !m->leaving_ms;

        if (links_changed) {
                failover_on_links(m->failover);
                publish_meta(m);
                restart_announcements(m);
        }
        m->stalled |= s->nodes[m->k].paused &&
                s->now_ms - s->nodes[m->k].silent_ms >= failover_stall_ms(m->failover);
        m->tick_pending = true;
        sim_pause(s, m->k, host->paused);
        if (gets_sigterm)
                terminate(m);
        sim_wake(s, m->k);
}

static bool stops_speaker(const struct sim_host *h)
{
        return h->off || h->killed || h->terminated;
}

void sim_failover_set_host(struct sim_failover *cluster, unsigned k, const struct sim_host *host)
{
        struct sim_node_state *node = &cluster->nodes[k];
        const struct sim_host was = node->host;

        node->host = *host;
        cluster->n_changes++;
        cluster->kubelets_ms = cluster->s->now_ms;
        if (k >= cluster->n)
                return;
        cluster->s->nodes[k].latency_ms = host->latency_ms;
        if (host->pod_deleted > was.pod_deleted) /* The new Pod exists whether or not the node runs. */
                node->reported.speaker = (struct failover_pod){ .uid = node->reported.speaker.uid + 1 };
        if (host->off || host->killed)
                sim_crash(cluster->s, k);
        if (stops_speaker(host))
                node->start_ms = 0;
        else if (stops_speaker(&was))
                node->start_ms = cluster->s->now_ms;
        if (cluster->members[k])
                notify_speaker(cluster->members[k], &was);
}

static void adopt(struct sim_failover *cluster, struct sim_failover_member *m)
{
        m->cluster = cluster;
        m->failover->conf.ctx = m;
}

/* The speaker notices no stall, because its clock goes back with it. Its connections to the API server are broken. */
void sim_failover_revert(struct sim_failover *cluster, struct sim_failover *snapshot, unsigned k)
{
        struct sim_failover_member *m = cluster->members[k];
        const struct sim_failover_member present = *m;
        const uint64_t lost_ms = cluster->s->now_ms - snapshot->s->now_ms;

        *m = *snapshot->members[k];
        *snapshot->members[k] = present;
        adopt(cluster, m);
        adopt(snapshot, snapshot->members[k]);
        m->behind_ms += lost_ms;
        for (unsigned vip = 0; vip < cluster->n_vips; vip++)
                if (m->vips[vip].due_ms)
                        m->vips[vip].due_ms += lost_ms;
        m->view_ms = cluster->s->now_ms + rng_below(&cluster->rng, KEEPALIVE_MS);
        cluster->n_changes++;
        sim_wake(cluster->s, k);
}

void sim_failover_step(struct sim_failover *cluster, uint64_t until_ms)
{
        cluster->s->interrupted = false;
        sim_run(cluster->s, MIN(until_ms, cluster->kubelets_ms));
        if (cluster->s->now_ms >= cluster->kubelets_ms)
                sim_kubelets_run(cluster);
}

void sim_failover_run(struct sim_failover *cluster, uint64_t until_ms)
{
        while (cluster->s->now_ms < until_ms)
                sim_failover_step(cluster, until_ms);
}

int sim_failover_index(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        const struct sim_failover_member *m = cluster->members[k];
        const struct ip ip = sim_vip_ip(vip);
        const struct desired_vip *v =
                m && m->set && sim_is_running(cluster->s, k) ? desired_find(m->set, &ip) : nullptr;

        return v ? (int)(v - m->set->vips) : -1;
}

bool sim_failover_answers(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        return cluster->members[k] && cluster->members[k]->vips[vip].due_ms && sim_is_running(cluster->s, k);
}

bool sim_failover_pauses(const struct sim_failover *cluster, unsigned k)
{
        const struct sim_failover_member *m = cluster->members[k];

        return m && failover_get_pause(m->failover).until_ms > sim_member_ms(m);
}

void sim_failover_init(struct sim_failover *cluster, unsigned n, unsigned vips, uint64_t seed)
{
        static const struct sim_layer layer = { .start = on_start,
                .stop = on_stop,
                .event = on_event,
                .frame = on_frame,
                .tick = on_tick,
                .deadline = on_deadline,
                .reaches = on_reaches };

        cluster->rng.state = seed;
        cluster->n = n;
        cluster->n_vips = vips;
        cluster->nodes = xcalloc(n + 2, sizeof(*cluster->nodes));
        cluster->members = xcalloc(n, sizeof(struct sim_failover_member *));
        cluster->rankings = xcalloc((size_t)vips * n, sizeof(*cluster->rankings));
        cluster->clients = xcalloc(vips, sizeof(*cluster->clients));
        cluster->reported = xcalloc(vips, sizeof(*cluster->reported));
        for (unsigned vip = 0; vip < vips; vip++) {
                unsigned *all = &cluster->rankings[(size_t)vip * n];

                cluster->clients[vip].at = SIM_NOBODY;
                for (unsigned i = 0; i < n; i++) { /* Fisher-Yates shuffle */
                        unsigned j = (unsigned)rng_below(&cluster->rng, i + 1);

                        all[i] = all[j];
                        all[j] = i;
                }
        }
        sim_kubelets_init(cluster);
        cluster->s = sim_new(&(struct sim_conf){ .n = n,
                .seed = rng_next(&cluster->rng),
                .by_join = n < SIM_FAILOVER_LARGE,
                .layer = &layer,
                .ctx = cluster });
}

void sim_failover_fini(struct sim_failover *cluster)
{
        cluster->s = sim_free(cluster->s);
        candidate_list_table_fini(&cluster->lists);
        free(cluster->nodes);
        free(cluster->members);
        free(cluster->rankings);
        free(cluster->clients);
        free(cluster->reported);
        free(cluster->sent);
}
