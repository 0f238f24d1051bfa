/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the failover state machine to the simulator's SWIM members and LAN, in place of the speaker's
 * dataplane and control loop. */
#include "test/sim/failover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/net/announce.h"
#include "test/sim/internal.h"

/* These timings mirror speaker/dataplane/membership.c, membership_io.c and engine.c. */
#define FAST_PING_MS         100
#define FAST_PING_TIMEOUT_MS 80
#define FAST_PING_PER_S      200
#define JOIN_MS              5000
#define LEAVE_MS             1200
#define HAND_OVER_MS         150
#define STALL_MS             250
#define TICK_MS              100
#define REFRESH_MS           30000
#define API_SKEW_MS          20 /* spread of the times at which members see an API change */
#define CONTROL_LOOP_MS      200 /* maximum delay of the control loop after it learns the membership */

struct lan_frame {
        enum { LAN_PROBE, LAN_CLAIM } type;
        size_t vip;
};

static void exit_on_error(int r)
{
        if (r < 0)
                sim_alloc(SIZE_MAX, 1);
}

static struct ip vip_ip(size_t vip)
{
        return (struct ip){ .family = IP_V4, .b = { 10, 255, 0, (uint8_t)(vip + 1) } };
}

static void mac_of(uint8_t mac[static 6], unsigned k)
{
        memcpy(mac, (uint8_t[]){ 2, 0, 0, 0, (uint8_t)(k >> 8), (uint8_t)k }, 6);
}

/* ---- Callbacks from the failover state machine ---- */

static void send_frame(struct sim_failover_member *m, int to, int type, size_t vip)
{
        const struct lan_frame f = { type, vip };

        sim_lan_send(m->cluster->s, m->k, to, &f, sizeof(f));
}

static void on_announce(void *ctx, size_t vip)
{
        struct sim_failover_member *m = ctx;

        send_frame(m, -1, LAN_CLAIM, vip);
        m->announced[vip] = 1;
        m->next_announce_ms[vip] = m->cluster->s->now_ms + ANNOUNCE_GAP_MS;
}

static void on_set_answering(void *ctx, size_t vip, bool answers)
{
        struct sim_failover_member *m = ctx;

        m->cluster->changed = true;
        if (answers)
                on_announce(m, vip);
        else
                m->next_announce_ms[vip] = UINT64_MAX;
}

static unsigned on_probe(void *ctx, size_t vip, const uint8_t *mac)
{
        send_frame(ctx, mac ? mac[4] << 8 | mac[5] : -1, LAN_PROBE, vip);
        return 1;
}

static void on_failover_event(void *ctx, const struct failover_event *ev)
{
        static const char *const types[] = { "takes", "loses", "holds", "keeps", "conflict about", "passes",
                "proxy ARP for", "sees no forwarding for" };
        const struct sim_failover_member *m = ctx;

        m->cluster->taken += ev->type == FAILOVER_EVENT_ACQUIRED;
        if (m->cluster->s->trace)
                printf("%8.3f n%u: %s address %u, %s, %s (%s, detected %u asked %u)\n",
                        (double)m->cluster->s->now_ms / 1000, m->k, types[ev->type], ev->ip.b[3] - 1,
                        failover_cause_name(ev->cause), ev->node ? ev->node : "-",
                        failover_state_name(ev->state), ev->detected_ms, ev->probed_ms);
}

/* ---- Between SWIM and failover ---- */

static void publish_meta(struct sim_failover_member *m)
{
        static const struct ip_prefix subnet = { { IP_V4, { 10 } }, 8 };
        struct node_meta_link link = { .name = "eth0", .up = true, .subnets = &subnet, .n_subnets = 1 };
        const struct node_meta meta = { .native = true,
                .in_failback_delay = m->flags.in_failback_delay,
                .leaving = m->flags.leaving,
                .ineligible = m->flags.ineligible,
                .links = &link,
                .n_links = 1 };
        struct sim *s = m->cluster->s;
        const char *successors[SIM_FAILOVER_VIPS];
        size_t n_successors = failover_get_successors(m->failover, successors, SIM_FAILOVER_VIPS), n;
        uint8_t bytes[NODE_META_MAX];
        struct node_meta *own;

        mac_of(link.mac, m->k);
        n = node_meta_encode(bytes, &meta);
        own = node_meta_decode(bytes, n);
        exit_on_error(own ? 0 : -1);
        failover_set_local_meta(m->failover, own, s->now_ms);
        exit_on_error(swim_set_meta(s->nodes[m->k].swim, bytes, n, s->now_ms));
        swim_send_alive_to(s->nodes[m->k].swim, successors, n_successors, s->now_ms);
}

static void sync_to_swim(struct sim_failover_member *m)
{
        struct sim *s = m->cluster->s;
        const char *disputed, **names = sim_alloc(s->conf.n, sizeof(*names));
        size_t n;

        if (failover_get_fast_ping_peers(m->failover, names, s->conf.n, &n))
                exit_on_error(swim_fast_ping_set(s->nodes[m->k].swim,
                        &(struct swim_fast_ping_conf){
                                names, n, FAST_PING_MS, FAST_PING_TIMEOUT_MS, FAST_PING_PER_S },
                        s->now_ms));
        free(names);
        disputed = failover_take_conflicting_peer(m->failover);
        if (disputed)
                swim_push_pull_with(s->nodes[m->k].swim, disputed, s->now_ms);
        if (failover_get_flags(m->failover, &m->flags))
                publish_meta(m);
}

static enum failover_peer_status status_of(enum swim_status s)
{
        return s == SWIM_DEAD    ? FAILOVER_PEER_DEAD
                : s == SWIM_LEFT ? FAILOVER_PEER_LEFT
                                 : FAILOVER_PEER_ALIVE;
}

static void update_peer(struct sim_failover_member *m, const struct swim_member *about)
{
        uint64_t now = m->cluster->s->now_ms, known_ms;
        struct node_meta *meta = NULL;

        if (about->self)
                return;
        if (!m->set || m->publish_ms == UINT64_MAX) {
                /* The membership has changed, so the control loop publishes a new desired state shortly. */
                known_ms = now + rng_below(&m->cluster->rng, CONTROL_LOOP_MS);
                m->publish_ms = MIN(m->publish_ms, known_ms);
        }
        if (status_of(about->status) == FAILOVER_PEER_ALIVE) {
                meta = node_meta_decode(about->meta, about->n_meta);
                exit_on_error(meta ? 0 : -1);
        }
        exit_on_error(failover_update_peer(m->failover, about->name, status_of(about->status), meta, now));
}

static void on_event(void *layer, const struct swim_event *ev)
{
        struct sim_failover_member *m = layer;
        uint64_t now = m->cluster->s->now_ms;

        switch (ev->type) {
        case SWIM_JOIN:
        case SWIM_LEAVE:
        case SWIM_UPDATE: update_peer(m, ev->member); break;
        case SWIM_FAST_PING_MISSED:
                failover_on_ping_missed(m->failover, ev->member->name, ev->n_missed, now);
                break;
        case SWIM_FAST_PING_RECOVERED: failover_on_ping_answered(m->failover, ev->member->name, now); break;
        case SWIM_SUSPECTED:
        case SWIM_REFUTED:
        case SWIM_CONFLICT: return;
        }
        m->tick_pending = true;
}

/* Detects a stall before each frame and each tick, as speaker/dataplane/stall.c does. */
static void check_stall(struct sim_failover_member *m, uint64_t now_ms)
{
        if (now_ms - m->last_tick_ms < STALL_MS)
                return;
        m->last_tick_ms = now_ms;
        failover_on_stall(m->failover, now_ms);
        m->tick_pending = true;
}

static void on_frame(void *layer, unsigned from, const void *bytes, size_t n)
{
        struct sim_failover_member *m = layer;
        uint64_t now = m->cluster->s->now_ms;
        uint8_t mac[6], own[6];
        struct lan_frame f;

        memcpy(&f, bytes, n);
        if (!m->set)
                return;
        check_stall(m, now);
        mac_of(mac, from);
        mac_of(own, m->k);
        if (f.type == LAN_CLAIM) {
                failover_on_announcement(m->failover, f.vip, mac, now);
                m->tick_pending = true;
                return;
        }
        if (failover_should_reply(m->failover, f.vip, mac))
                send_frame(m, (int)from, LAN_CLAIM, f.vip);
        failover_on_request(m->failover, f.vip, mac, true, own, now);
}

/* ---- Timers ---- */

static bool is_excluded(unsigned excluded, unsigned k)
{
        return excluded == k + 1;
}

/* Builds the desired state as the control loop does, leaving dead and excluded nodes out of the candidate
 * lists. The real control loop drops a VIP whose list is empty. Here a VIP is identified by its index, so
 * such a list keeps one dead node instead. */
static struct desired *build_desired(struct sim_failover_member *m)
{
        struct sim_failover *d = m->cluster;
        struct desired *set;

        exit_on_error(desired_new(&set, d->n_vips));
        for (size_t v = 0; v < d->n_vips; v++) {
                struct candidate_list_entry candidates[CANDIDATE_LIST_MAX] = { 0 };
                struct ip ip = vip_ip(v);
                const char *dead = NULL;
                struct candidate_list *list;
                size_t n = 0;

                for (unsigned i = 0; i < d->n_candidates; i++) {
                        const char *name = d->s->nodes[d->candidates[v][i]].name;
                        struct swim_member about;

                        if (is_excluded(m->excluded, d->candidates[v][i]))
                                continue;
                        dead = name;
                        if (d->candidates[v][i] == m->k || d->s->forming ||
                                (swim_find_member(d->s->nodes[m->k].swim, name, &about) &&
                                        status_of(about.status) == FAILOVER_PEER_ALIVE))
                                candidates[n++].node = name;
                }
                if (n == 0)
                        candidates[n++].node = dead;
                exit_on_error(desired_add(set, &ip, NULL, 0));
                exit_on_error(candidate_list_get(&list, &d->lists, candidates, n));
                desired_set_candidates(set, &ip, list);
        }
        set->node_ineligible = d->excluded_by_label && is_excluded(m->excluded, m->k);
        desired_seal(set);
        return set;
}

/* Applies the changed candidate lists of @set one VIP at a time. The VIPs must be the same as before. Takes
 * ownership of @set. */
static void apply_incrementally(struct sim_failover_member *m, struct desired *set, uint64_t now_ms)
{
        exit_on_error(failover_begin_partial(m->failover, set));
        m->set->node_ineligible = set->node_ineligible;
        for (size_t v = 0; v < set->n; v++) {
                if (set->vips[v].candidates == m->set->vips[v].candidates)
                        continue;
                desired_set_candidates(m->set, &set->vips[v].ip, candidate_list_ref(set->vips[v].candidates));
                failover_put_vip(m->failover, v, false, now_ms);
        }
        failover_finish_partial(m->failover);
        (void)desired_free(set);
}

static void on_tick(void *layer, uint64_t now_ms)
{
        struct sim_failover_member *m = layer;

        check_stall(m, now_ms);
        m->last_tick_ms = now_ms;
        m->tick_pending = false;
        if (now_ms >= m->exclusion_due_ms) {
                m->exclusion_due_ms = UINT64_MAX;
                m->excluded = m->cluster->excluded;
                if (m->set)
                        m->publish_ms = now_ms;
        }
        if (now_ms >= m->publish_ms) {
                struct desired *old = m->set;

                m->publish_ms = UINT64_MAX;
                if (old && now_ms % 2 > 0) {
                        apply_incrementally(m, build_desired(m), now_ms);
                } else {
                        m->set = build_desired(m);
                        exit_on_error(failover_set_desired(m->failover, m->set, now_ms));
                        (void)desired_free(old);
                }
                m->cluster->changed = true;
        }
        failover_tick(m->failover, now_ms);
        for (size_t v = 0; m->set && v < m->cluster->n_vips; v++) {
                if (now_ms < m->next_announce_ms[v])
                        continue;
                if (failover_get_state(m->failover, v) ==
                        FAILOVER_ACTIVE) /* the same condition as engine_should_announce() */
                        send_frame(m, -1, LAN_CLAIM, v);
                m->next_announce_ms[v] = now_ms +
                        (++m->announced[v] < ANNOUNCE_ROUNDS ? ANNOUNCE_GAP_MS
                                                             : rng_jitter(&m->cluster->rng, REFRESH_MS, 10));
        }
        sync_to_swim(m);
        if (m->leave_ms && (failover_is_idle(m->failover) || now_ms >= m->leave_ms)) {
                m->leave_ms = 0;
                sim_leave(m->cluster->s, m->k);
        }
}

static uint64_t on_deadline(const void *layer)
{
        const struct sim_failover_member *m = layer;
        uint64_t at = MIN(failover_deadline(m->failover), m->last_tick_ms + TICK_MS);

        if (m->tick_pending)
                return m->cluster->s->now_ms;
        at = MIN(at, MIN(m->publish_ms, m->exclusion_due_ms));
        if (m->leave_ms)
                at = MIN(at, m->leave_ms);
        for (size_t v = 0; v < m->cluster->n_vips; v++)
                at = MIN(at, m->next_announce_ms[v]);
        return at;
}

/* ---- Starting and stopping members ---- */

static void *on_start(struct sim *s, unsigned k)
{
        struct sim_failover *d = s->conf.ctx;
        struct sim_failover_member *m = sim_alloc(1, sizeof(*m));
        const struct failover_conf conf = {
                .node = s->nodes[k].name,
                .use_memberlist = true,
                .require_subnet = true,
                .probes = FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = FAILOVER_PROBE_GAP_MS,
                .handover_ms = 1000,
                .failback_ms = d->failback_ms,
                .set_answering = on_set_answering,
                .announce = on_announce,
                .probe = on_probe,
                .event = on_failover_event,
                .ctx = m,
        };

        d->s = s; /* Members start before sim_new() returns. */
        *m = (struct sim_failover_member){ .cluster = d,
                .k = k,
                .last_tick_ms = s->now_ms,
                .publish_ms = s->now_ms + JOIN_MS,
                .excluded = d->excluded,
                .exclusion_due_ms = UINT64_MAX };
        for (size_t v = 0; v < SIM_FAILOVER_VIPS; v++)
                m->next_announce_ms[v] = UINT64_MAX;
        exit_on_error(failover_new(&m->failover, &conf, s->now_ms));
        if (s->forming) {
                /* The cluster starts fully formed, so this member is already established and has no failback
                 * delay. */
                m->set = build_desired(m);
                exit_on_error(failover_set_desired(m->failover, m->set, s->now_ms));
        } else {
                failover_start_failback_delay(m->failover, s->now_ms);
        }
        publish_meta(m);
        sync_to_swim(m);
        d->members[k] = m;
        return m;
}

static void on_stop(void *layer)
{
        struct sim_failover_member *m = layer;

        m->cluster->changed = true;
        m->cluster->members[m->k] = NULL;
        (void)failover_free(m->failover);
        (void)desired_free(m->set);
        free(m);
}

const struct sim_layer sim_failover_layer = {
        .start = on_start,
        .stop = on_stop,
        .event = on_event,
        .frame = on_frame,
        .tick = on_tick,
        .deadline = on_deadline,
};

void sim_failover_leave(struct sim_failover *d, unsigned k)
{
        struct sim_failover_member *m = d->members[k];

        m->leaving_ms = d->s->now_ms;
        failover_leave(m->failover, d->s->now_ms);
        m->leave_ms = m->leaving_ms + HAND_OVER_MS;
        m->tick_pending = true;
        sim_wake(d->s, k);
}

bool sim_failover_leave_done(const struct sim_failover *d, unsigned k)
{
        const struct sim_failover_member *m = d->members[k];

        return m && m->leaving_ms && sim_is_running(d->s, k) && swim_leave_done(d->s->nodes[k].swim) &&
                (failover_is_idle(m->failover) || d->s->now_ms - m->leaving_ms >= LEAVE_MS);
}

bool sim_failover_answers(const struct sim_failover *d, unsigned k, size_t vip)
{
        const struct sim_failover_member *m = d->members[k];

        return m && m->set && sim_is_running(d->s, k) &&
                failover_state_answers(failover_get_state(m->failover, vip));
}

bool sim_failover_ready(const struct sim_failover *d, unsigned k)
{
        const struct sim_failover_member *m = d->members[k];

        return m && m->set && sim_is_running(d->s, k) && !m->leaving_ms &&
                !is_excluded(d->excluded | m->excluded, k);
}

void sim_failover_exclude(struct sim_failover *d, unsigned k, bool excluded, uint64_t late, uint64_t late_ms)
{
        d->excluded = excluded ? k + 1 : 0;
        for (unsigned i = 0; i < d->s->conf.n; i++) {
                struct sim_failover_member *m = d->members[i];

                if (!m)
                        continue;
                m->exclusion_due_ms = d->s->now_ms + 1 + rng_below(&d->rng, API_SKEW_MS) +
                        (late >> i % 64 & 1 ? late_ms : 0);
                sim_wake(d->s, i);
        }
}

unsigned sim_failover_segment(const struct sim_failover *d, unsigned k)
{
        unsigned ret = 0, bit = 1;

        for (unsigned i = 0; i < SIM_CUTS; i++) {
                const struct sim_cut *c = &d->s->cuts[i];

                if (!c->on || !c->lan)
                        continue;
                ret |= c->in_a[k] ? bit : 0;
                bit <<= 1;
        }
        return ret;
}

void sim_failover_init(struct sim_failover *d, unsigned n, unsigned vips, uint64_t seed)
{
        unsigned *all = sim_alloc(n, sizeof(*all));

        d->rng.state = seed;
        d->n_vips = vips;
        d->n_candidates = MIN(n, (unsigned)CANDIDATE_LIST_MAX);
        d->members = sim_alloc(n, sizeof(struct sim_failover_member *));
        for (size_t v = 0; v < vips; v++) {
                for (unsigned i = 0; i < n; i++) { /* Fisher-Yates shuffle */
                        unsigned j = (unsigned)rng_below(&d->rng, i + 1);

                        all[i] = all[j];
                        all[j] = i;
                }
                memcpy(d->candidates[v], all, d->n_candidates * sizeof(*all));
        }
        free(all);
        d->s = sim_new(&(struct sim_conf){ .n = n,
                .seed = rng_next(&d->rng),
                .by_join = n < SIM_FAILOVER_LARGE,
                .layer = &sim_failover_layer,
                .ctx = d });
}

void sim_failover_fini(struct sim_failover *d)
{
        d->s = sim_free(d->s);
        candidate_list_table_fini(&d->lists);
        free(d->members);
}
