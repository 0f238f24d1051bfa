/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the failover state machine to a simulated member as speaker/dataplane does, and starts and stops
 * the speakers. */
#include "test/sim/failover.h"

#include <stdio.h>
#include <string.h>

#include "common/base/fnv.h"
#include "speaker/net/announce.h"
#include "test/sim/internal.h"

/* These values mirror speaker/dataplane/membership.c and membership_io.c. */
#define FAST_PING_MS         100
#define FAST_PING_TIMEOUT_MS 80
#define FAST_PING_PER_S      200
#define PEER_LIST_MAX        1024
#define LEAVE_MS             1200
#define HANDOVER_MS          150
#define REFRESH_MS           30000
#define POLL_MS              10 /* Interval at which starting and leaving speakers are looked at. */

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

static void on_set_proxying(void *ctx, size_t index UNUSED, bool proxies UNUSED)
{
        ((struct sim_failover_member *)ctx)->cluster->s->interrupted = true;
}

static void on_get_link(void *ctx, size_t index UNUSED, struct failover_link *ret)
{
        const struct sim_failover_member *m = ctx;

        *ret = (struct failover_link){ .fitness = FITNESS_NO_LINK };
        if (m->cluster->nodes[m->k].host.no_carrier)
                return;
        *ret = (struct failover_link){ .lan = SIM_LAN_INDEX, .fitness = FITNESS_FIT };
        sim_lan_mac(ret->mac, m->k);
}

static bool on_is_gateway(void *ctx, size_t index UNUSED, const uint8_t mac[static 6])
{
        struct sim_failover_member *m = ctx;
        uint8_t gateway[6];

        sim_lan_mac(gateway, m->cluster->n);
        m->knows_gateway |= memcmp(mac, gateway, 6) == 0;
        return memcmp(mac, gateway, 6) == 0;
}

static void on_failover_event(void *ctx, const struct failover_event *ev)
{
        static const char *const types[] = { "acquired", "lost", "blocked", "handover delayed", "conflict",
                "reassigned", "proxy ARP", "not forwarding", "moved", "node answers" };
        const struct sim_failover_member *m = ctx;

        m->cluster->taken += ev->type == FAILOVER_EVENT_ACQUIRED;
        if (m->cluster->s->trace)
                printf("%8.3f n%u: VIP %u %s (%s, %s, %s)\n", (double)m->cluster->s->now_ms / 1000, m->k,
                        sim_vip_of(&ev->ip), types[ev->type], failover_cause_name(ev->cause),
                        failover_move_name(ev->move), ev->node ? ev->node : "-");
}

/* ---- Between SWIM and failover ---- */

static void publish_meta(struct sim_failover_member *m)
{
        static const struct ip_prefix subnet = { { IP_V4, { 10 } }, 8 };
        struct node_meta_link link = { .name = "eth0",
                .up = !m->cluster->nodes[m->k].host.no_carrier,
                .subnets = &subnet,
                .n_subnets = 1 };
        const struct node_meta meta = { .native = true,
                .ownership = true,
                .in_failback_delay = m->flags.in_failback_delay,
                .leaving = m->flags.leaving,
                .ineligible = m->flags.ineligible,
                .links = &link,
                .n_links = 1 };
        struct sim *s = m->cluster->s;
        uint8_t bytes[NODE_META_MAX];

        sim_lan_mac(link.mac, m->k);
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

static void update_peer(struct sim_failover_member *m, const struct swim_member *about)
{
        enum failover_peer_status status = about->status == SWIM_DEAD ? FAILOVER_PEER_DEAD
                : about->status == SWIM_LEFT                          ? FAILOVER_PEER_LEFT
                                                                      : FAILOVER_PEER_ALIVE;
        struct node_meta *meta = NULL;

        if (about->self)
                return;
        if (status == FAILOVER_PEER_ALIVE) {
                meta = node_meta_decode(about->meta, about->n_meta);
                sim_must(meta ? 0 : -1);
        }
        sim_must(failover_update_peer(m->failover, about->name, status,
                &(struct failover_route){ .ip = about->addr.ip, .port = about->addr.port }, meta,
                m->cluster->s->now_ms));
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
                        m->cluster->s->now_ms);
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
        failover_on_stall(m->failover, m->cluster->s->now_ms);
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
                        unsigned moves = m->cluster->moves[vip];

                        if (failover_may_announce(m->failover, i, now_ms))
                                sim_lan_announce(m, vip);
                        m->cluster->repeated[vip] += a->rounds > 0 ? m->cluster->moves[vip] - moves : 0;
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

static void on_tick(void *layer, uint64_t now_ms)
{
        struct sim_failover_member *m = layer;

        check_stall(m);
        sim_control_tick(m, now_ms);
        if (m->tick_pending || m->leaving_ms || now_ms >= failover_deadline(m->failover)) {
                m->tick_pending = false;
                failover_tick(m->failover, now_ms);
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
        uint64_t at = MIN(failover_deadline(m->failover), sim_control_deadline(m));

        return m->tick_pending ? 0 : MIN(MIN(at, m->announce_ms), m->leave_ms ? m->leave_ms : UINT64_MAX);
}

static bool on_reaches(const struct sim *s, unsigned from, unsigned to)
{
        const struct sim_failover *d = s->conf.ctx;

        return d->management ? !d->nodes[from].host.no_management && !d->nodes[to].host.no_management
                             : sim_lan_reaches(d, from, to);
}

/* ---- Starting and stopping speakers ---- */

static void *on_start(struct sim *s, unsigned k)
{
        struct sim_failover *d = s->conf.ctx;
        struct sim_failover_member *m = sim_alloc(1, sizeof(*m));
        struct failover_conf conf = {
                .node = s->nodes[k].name,
                .use_memberlist = true,
                .require_subnet = true,
                .probes = FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = FAILOVER_PROBE_GAP_MS,
                .failover_ms = d->failover_ms,
                .restart_grace_ms = d->restart_grace_ms,
                .failback_ms = d->failback_ms,
                .set_answering = on_set_answering,
                .set_proxying = on_set_proxying,
                .announce = on_announce,
                .get_link = on_get_link,
                .probe = sim_lan_probe,
                .check = sim_lan_check,
                .is_gateway = on_is_gateway,
                .send = sim_lan_send,
                .check_api = sim_control_check_api,
                .event = on_failover_event,
                .ctx = m,
        };

        d->s = s; /* Members start before sim_new() returns. */
        for (size_t i = 0; i < ARRAY_LEN(conf.seed); i++)
                conf.seed[i] = rng_next(&d->rng);
        *m = (struct sim_failover_member){ .cluster = d,
                .k = k,
                .vips = sim_alloc(d->n_vips, sizeof(*m->vips)),
                .announce_ms = UINT64_MAX,
                .forwarded = sim_alloc(d->n, sizeof(*m->forwarded)) };
        sim_must(failover_new(&m->failover, &conf, s->now_ms));
        m->flags = failover_get_flags(m->failover);
        publish_meta(m);
        sim_control_start(m);
        d->members[k] = m;
        return m;
}

static void on_stop(void *layer)
{
        struct sim_failover_member *m = layer;

        m->cluster->s->interrupted = true;
        m->cluster->members[m->k] = NULL;
        sim_control_stop(m);
        (void)failover_free(m->failover);
        (void)desired_free(m->set);
        free(m->vips);
        free(m->forwarded);
        free(m);
}

/* Ends the speakers that have finished leaving, and starts those that are due. Returns true if any is left. */
static bool run_kubelets(struct sim_failover *d)
{
        bool pending = false;

        for (unsigned k = 0; k < d->n; k++) {
                const struct sim_failover_member *m = d->members[k];
                struct sim_node_state *node = &d->nodes[k];

                if (m && m->leaving_ms && sim_is_running(d->s, k) && swim_leave_done(d->s->nodes[k].swim) &&
                        (failover_is_idle(m->failover) || d->s->now_ms - m->leaving_ms >= LEAVE_MS))
                        sim_crash(d->s, k);
                if (!d->members[k] && node->start_ms && !node->host.paused && sim_control_can_start(d, k)) {
                        node->start_ms = 0;
                        sim_start(d->s, k);
                        d->started_ms = d->s->now_ms;
                }
                pending |= node->start_ms || (d->members[k] && d->members[k]->leaving_ms);
        }
        return pending;
}

void sim_failover_set_host(struct sim_failover *d, unsigned k, const struct sim_host *host)
{
        struct sim_node_state *node = &d->nodes[k];
        const struct sim_host was = node->host;
        struct sim_failover_member *m;
        uint64_t now = d->s->now_ms;

        node->host = *host;
        d->s->nodes[k].latency_ms = host->latency_ms;
        if (host->off || host->killed)
                sim_crash(d->s, k);
        if (host->off || host->killed || host->terminated)
                node->start_ms = 0;
        else if (was.off || was.killed || was.terminated)
                node->start_ms = now;
        d->pending = true;
        m = d->members[k];
        if (!m)
                return;
        if (was.no_carrier != host->no_carrier) {
                failover_on_links(m->failover);
                publish_meta(m);
                restart_announcements(m);
        }
        if (m->set && sim_api_reaches(d, k))
                m->set->node_draining = host->draining;
        m->stalled |=
                d->s->nodes[k].paused && now - d->s->nodes[k].silent_ms >= failover_stall_ms(m->failover);
        m->tick_pending = true;
        sim_pause(d->s, k, host->paused);
        if (host->terminated && !host->paused && !m->leaving_ms) {
                check_stall(m);
                m->leaving_ms = now;
                m->leave_ms = now + HANDOVER_MS;
                failover_leave(m->failover, true, now);
        }
        sim_wake(d->s, k);
}

void sim_failover_step(struct sim_failover *d, uint64_t until_ms)
{
        d->s->interrupted = false;
        sim_run(d->s, d->pending ? MIN(until_ms, d->s->now_ms + POLL_MS) : until_ms);
        d->pending = d->pending && run_kubelets(d);
}

void sim_failover_run(struct sim_failover *d, uint64_t until_ms)
{
        while (d->s->now_ms < until_ms)
                sim_failover_step(d, until_ms);
}

int sim_failover_index(const struct sim_failover *d, unsigned k, unsigned vip)
{
        const struct sim_failover_member *m = d->members[k];
        const struct ip ip = sim_vip_ip(vip);
        const struct desired_vip *v =
                m && m->set && sim_is_running(d->s, k) ? desired_find(m->set, &ip) : NULL;

        return v ? (int)(v - m->set->vips) : -1;
}

bool sim_failover_answers(const struct sim_failover *d, unsigned k, unsigned vip)
{
        return d->members[k] && d->members[k]->vips[vip].due_ms && sim_is_running(d->s, k);
}

void sim_failover_init(struct sim_failover *d, unsigned n, unsigned vips, uint64_t seed)
{
        static const struct sim_layer layer = { .start = on_start,
                .stop = on_stop,
                .event = on_event,
                .frame = on_frame,
                .tick = on_tick,
                .deadline = on_deadline,
                .reaches = on_reaches };

        d->rng.state = seed;
        d->n = n;
        d->n_vips = vips;
        d->nodes = sim_alloc(n + 1, sizeof(*d->nodes));
        d->members = sim_alloc(n, sizeof(struct sim_failover_member *));
        d->rankings = sim_alloc((size_t)vips * n, sizeof(*d->rankings));
        d->resolved = sim_alloc(vips, sizeof(*d->resolved));
        d->repeated = sim_alloc(vips, sizeof(*d->repeated));
        d->moves = sim_alloc(vips, sizeof(*d->moves));
        for (unsigned vip = 0; vip < vips; vip++) {
                unsigned *all = &d->rankings[(size_t)vip * n];

                d->resolved[vip] = SIM_NOBODY;
                for (unsigned i = 0; i < n; i++) { /* Fisher-Yates shuffle */
                        unsigned j = (unsigned)rng_below(&d->rng, i + 1);

                        all[i] = all[j];
                        all[j] = i;
                }
        }
        d->s = sim_new(&(struct sim_conf){ .n = n,
                .seed = rng_next(&d->rng),
                .by_join = n < SIM_FAILOVER_LARGE,
                .layer = &layer,
                .ctx = d });
}

void sim_failover_fini(struct sim_failover *d)
{
        d->s = sim_free(d->s);
        candidate_list_table_fini(&d->lists);
        free(d->nodes);
        free(d->members);
        free(d->rankings);
        free(d->resolved);
        free(d->moves);
        free(d->repeated);
        free(d->sent);
}
