/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the failover state machine to the simulator's SWIM members and LAN, in place of the speaker's
 * dataplane and control loop. */
#include "test/sim/failover.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/net/announce.h"
#include "test/sim/internal.h"

/* These timings mirror speaker/dataplane/membership.c, failover_io.c and engine.c. */
#define WATCH_MS         100
#define WATCH_TIMEOUT_MS 80
#define WATCH_PER_S      200
#define JOIN_MS          5000
#define LEAVE_MS         1200
#define HAND_OVER_MS     150
#define STALL_MS         250
#define BEAT_MS          100
#define REFRESH_MS       30000
#define TOLD_MS          20 /* spread of the times at which members see an API change */
#define API_MS           200 /* maximum delay of the control loop after it learns the membership */

struct lan_frame {
        enum { QUESTION, CLAIM } what;
        size_t vip;
};

static void must(int r)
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

static void tell_lan(struct duties_member *m, int to, int what, size_t vip)
{
        const struct lan_frame f = { what, vip };

        sim_lan_send(m->all->s, m->k, to, &f, sizeof(f));
}

static void on_announce(void *ctx, size_t vip)
{
        struct duties_member *m = ctx;

        tell_lan(m, -1, CLAIM, vip);
        m->announced[vip] = 1;
        m->again_ms[vip] = m->all->s->now_ms + ANNOUNCE_GAP_MS;
}

static void on_own(void *ctx, size_t vip, bool answers)
{
        struct duties_member *m = ctx;

        m->all->changed = true;
        if (answers)
                on_announce(m, vip);
        else
                m->again_ms[vip] = UINT64_MAX;
}

static unsigned on_ask(void *ctx, size_t vip, const uint8_t *mac)
{
        tell_lan(ctx, mac ? mac[4] << 8 | mac[5] : -1, QUESTION, vip);
        return 1;
}

static void on_duty_event(void *ctx, const struct failover_event *ev)
{
        static const char *const types[] = { "takes", "loses", "holds", "keeps", "conflict about", "passes" };
        const struct duties_member *m = ctx;

        m->all->taken += ev->type == FAILOVER_EVENT_ACQUIRED;
        if (m->all->s->trace)
                printf("%8.3f n%u: %s address %u, %s, %s (%s, detected %u asked %u)\n",
                        (double)m->all->s->now_ms / 1000, m->k, types[ev->type], ev->ip.b[3] - 1,
                        failover_cause_name(ev->cause), ev->node ? ev->node : "-", failover_state_name(ev->state),
                        ev->detected_ms, ev->probed_ms);
}

/* ---- Between SWIM and failover ---- */

static void publish(struct duties_member *m)
{
        static const struct ip_prefix subnet = { { IP_V4, { 10 } }, 8 };
        struct node_meta_link link = { .name = "eth0", .up = true, .subnets = &subnet, .n_subnets = 1 };
        const struct node_meta meta = { .native = true,
                .in_failback_delay = m->flags.in_failback_delay,
                .leaving = m->flags.leaving,
                .ineligible = m->flags.ineligible,
                .links = &link,
                .n_links = 1 };
        struct sim *s = m->all->s;
        const char *heirs[DUTIES_VIPS];
        size_t n_heirs = failover_get_successors(m->duty, heirs, DUTIES_VIPS), n;
        uint8_t bytes[NODE_META_MAX];
        struct node_meta *own;

        mac_of(link.mac, m->k);
        n = node_meta_encode(bytes, &meta);
        own = node_meta_decode(bytes, n);
        must(own ? 0 : -1);
        failover_set_local_meta(m->duty, own, s->now_ms);
        must(swim_set_meta(s->nodes[m->k].swim, bytes, n, s->now_ms));
        swim_send_alive_to(s->nodes[m->k].swim, heirs, n_heirs, s->now_ms);
}

static void after(struct duties_member *m)
{
        struct sim *s = m->all->s;
        const char *disputed, **names = sim_alloc(s->conf.n, sizeof(*names));
        size_t n;

        if (failover_get_fast_ping_peers(m->duty, names, s->conf.n, &n))
                must(swim_fast_ping_set(s->nodes[m->k].swim,
                        &(struct swim_fast_ping_conf){ names, n, WATCH_MS, WATCH_TIMEOUT_MS, WATCH_PER_S },
                        s->now_ms));
        free(names);
        disputed = failover_take_conflicting_peer(m->duty);
        if (disputed)
                swim_push_pull_with(s->nodes[m->k].swim, disputed, s->now_ms);
        if (failover_get_flags(m->duty, &m->flags))
                publish(m);
}

static enum failover_peer_status status_of(enum swim_status s)
{
        return s == SWIM_DEAD ? FAILOVER_PEER_DEAD : s == SWIM_LEFT ? FAILOVER_PEER_LEFT : FAILOVER_PEER_ALIVE;
}

static void tell(struct duties_member *m, const struct swim_member *about)
{
        uint64_t now = m->all->s->now_ms, known_ms;
        struct node_meta *meta = NULL;

        if (about->self)
                return;
        if (!m->set || m->set_ms == UINT64_MAX) {
                /* The membership has changed, so the control loop publishes a new desired state shortly. */
                known_ms = now + rng_below(&m->all->rng, API_MS);
                m->set_ms = MIN(m->set_ms, known_ms);
        }
        if (status_of(about->status) == FAILOVER_PEER_ALIVE) {
                meta = node_meta_decode(about->meta, about->n_meta);
                must(meta ? 0 : -1);
        }
        must(failover_update_peer(m->duty, about->name, status_of(about->status), meta, now));
}

static void on_event(void *layer, const struct swim_event *ev)
{
        struct duties_member *m = layer;
        uint64_t now = m->all->s->now_ms;

        switch (ev->type) {
        case SWIM_JOIN:
        case SWIM_LEAVE:
        case SWIM_UPDATE: tell(m, ev->member); break;
        case SWIM_FAST_PING_MISSED: failover_on_ping_missed(m->duty, ev->member->name, ev->n_missed, now); break;
        case SWIM_FAST_PING_RECOVERED: failover_on_ping_answered(m->duty, ev->member->name, now); break;
        case SWIM_SUSPECTED:
        case SWIM_REFUTED:
        case SWIM_CONFLICT: return;
        }
        m->soon = true;
}

/* Detects a stall before each frame and each tick, as speaker/dataplane/failover_io.c does. */
static void check_stall(struct duties_member *m, uint64_t now_ms)
{
        if (now_ms - m->alive_ms < STALL_MS)
                return;
        m->alive_ms = now_ms;
        failover_on_stall(m->duty, now_ms);
        m->soon = true;
}

static void on_frame(void *layer, unsigned from, const void *bytes, size_t n)
{
        struct duties_member *m = layer;
        uint64_t now = m->all->s->now_ms;
        uint8_t mac[6], own[6];
        struct lan_frame f;

        memcpy(&f, bytes, n);
        if (!m->set)
                return;
        check_stall(m, now);
        mac_of(mac, from);
        mac_of(own, m->k);
        if (f.what == CLAIM) {
                failover_on_announcement(m->duty, f.vip, mac, now);
                m->soon = true;
                return;
        }
        if (failover_should_reply(m->duty, f.vip, mac))
                tell_lan(m, (int)from, CLAIM, f.vip);
        failover_on_request(m->duty, f.vip, mac, true, own, now);
}

/* ---- Timers ---- */

static bool is_out(unsigned out, unsigned k)
{
        return out == k + 1;
}

/* Builds the desired state as the control loop does, leaving dead and excluded nodes out of the candidate
 * lists. The real control loop drops a VIP whose list is empty. Here a VIP is identified by its index, so
 * such a list keeps one dead node instead. */
static struct desired *lines(struct duties_member *m)
{
        struct duties *d = m->all;
        struct desired *set;

        must(desired_new(&set, d->n_vips));
        for (size_t v = 0; v < d->n_vips; v++) {
                struct candidate_list_entry places[CANDIDATE_LIST_MAX] = { 0 };
                struct ip ip = vip_ip(v);
                const char *dead = NULL;
                struct candidate_list *line;
                size_t n = 0;

                for (unsigned i = 0; i < d->n_line; i++) {
                        const char *name = d->s->nodes[d->line[v][i]].name;
                        struct swim_member about;

                        if (is_out(m->out, d->line[v][i]))
                                continue;
                        dead = name;
                        if (d->line[v][i] == m->k || d->s->mute ||
                                (swim_find_member(d->s->nodes[m->k].swim, name, &about) &&
                                        status_of(about.status) == FAILOVER_PEER_ALIVE))
                                places[n++].node = name;
                }
                if (n == 0)
                        places[n++].node = dead;
                must(desired_add(set, &ip, NULL, 0));
                must(candidate_list_get(&line, &d->known, places, n));
                desired_set_candidates(set, &ip, line);
        }
        set->node_ineligible = d->says_out && is_out(m->out, m->k);
        desired_seal(set);
        return set;
}

/* Applies the changed candidate lists of @set one VIP at a time. The VIPs must be the same as before. Takes
 * ownership of @set. */
static void put_changes(struct duties_member *m, struct desired *set, uint64_t now_ms)
{
        must(failover_begin_partial(m->duty, set));
        m->set->node_ineligible = set->node_ineligible;
        for (size_t v = 0; v < set->n; v++) {
                if (set->vips[v].candidates == m->set->vips[v].candidates)
                        continue;
                desired_set_candidates(m->set, &set->vips[v].ip, candidate_list_ref(set->vips[v].candidates));
                failover_put_vip(m->duty, v, false, now_ms);
        }
        failover_finish_partial(m->duty);
        (void)desired_free(set);
}

static void on_tick(void *layer, uint64_t now_ms)
{
        struct duties_member *m = layer;

        check_stall(m, now_ms);
        m->alive_ms = now_ms;
        m->soon = false;
        if (now_ms >= m->told_ms) {
                m->told_ms = UINT64_MAX;
                m->out = m->all->out;
                if (m->set)
                        m->set_ms = now_ms;
        }
        if (now_ms >= m->set_ms) {
                struct desired *old = m->set;

                m->set_ms = UINT64_MAX;
                if (old && now_ms % 2 > 0) {
                        put_changes(m, lines(m), now_ms);
                } else {
                        m->set = lines(m);
                        must(failover_set_desired(m->duty, m->set, now_ms));
                        (void)desired_free(old);
                }
                m->all->changed = true;
        }
        failover_tick(m->duty, now_ms);
        for (size_t v = 0; m->set && v < m->all->n_vips; v++) {
                if (now_ms < m->again_ms[v])
                        continue;
                if (failover_get_state(m->duty, v) == FAILOVER_ACTIVE) /* the same condition as engine_should_announce() */
                        tell_lan(m, -1, CLAIM, v);
                m->again_ms[v] = now_ms +
                        (++m->announced[v] < ANNOUNCE_ROUNDS ? ANNOUNCE_GAP_MS
                                                             : rng_jitter(&m->all->rng, REFRESH_MS, 10));
        }
        after(m);
        if (m->leave_ms && (failover_is_idle(m->duty) || now_ms >= m->leave_ms)) {
                m->leave_ms = 0;
                sim_leave(m->all->s, m->k);
        }
}

static uint64_t on_deadline(const void *layer)
{
        const struct duties_member *m = layer;
        uint64_t at = MIN(failover_deadline(m->duty), m->alive_ms + BEAT_MS);

        if (m->soon)
                return m->all->s->now_ms;
        at = MIN(at, MIN(m->set_ms, m->told_ms));
        if (m->leave_ms)
                at = MIN(at, m->leave_ms);
        for (size_t v = 0; v < m->all->n_vips; v++)
                at = MIN(at, m->again_ms[v]);
        return at;
}

/* ---- Starting and stopping members ---- */

static void *on_start(struct sim *s, unsigned k)
{
        struct duties *d = s->conf.ctx;
        struct duties_member *m = sim_alloc(1, sizeof(*m));
        const struct failover_conf conf = {
                .node = s->nodes[k].name,
                .use_memberlist = true,
                .require_subnet = true,
                .probes = FAILOVER_CONFLICT_PROBES,
                .probe_gap_ms = FAILOVER_PROBE_GAP_MS,
                .handover_ms = 1000,
                .failback_ms = d->failback_ms,
                .set_answering = on_own,
                .announce = on_announce,
                .probe = on_ask,
                .event = on_duty_event,
                .ctx = m,
        };

        d->s = s; /* Members start before sim_new() returns. */
        *m = (struct duties_member){ .all = d,
                .k = k,
                .alive_ms = s->now_ms,
                .set_ms = s->now_ms + JOIN_MS,
                .out = d->out,
                .told_ms = UINT64_MAX };
        for (size_t v = 0; v < DUTIES_VIPS; v++)
                m->again_ms[v] = UINT64_MAX;
        must(failover_new(&m->duty, &conf, s->now_ms));
        if (s->mute) {
                /* The cluster starts fully formed, so this member is already established and has no failback
                 * delay. */
                m->set = lines(m);
                must(failover_set_desired(m->duty, m->set, s->now_ms));
        } else {
                failover_start_failback_delay(m->duty, s->now_ms);
        }
        publish(m);
        after(m);
        d->of[k] = m;
        return m;
}

static void on_stop(void *layer)
{
        struct duties_member *m = layer;

        m->all->changed = true;
        m->all->of[m->k] = NULL;
        (void)failover_free(m->duty);
        (void)desired_free(m->set);
        free(m);
}

const struct sim_layer duties_layer = {
        .start = on_start,
        .stop = on_stop,
        .event = on_event,
        .frame = on_frame,
        .tick = on_tick,
        .deadline = on_deadline,
};

void duties_leave(struct duties *d, unsigned k)
{
        struct duties_member *m = d->of[k];

        m->leaving_ms = d->s->now_ms;
        failover_leave(m->duty, d->s->now_ms);
        m->leave_ms = m->leaving_ms + HAND_OVER_MS;
        m->soon = true;
        sim_wake(d->s, k);
}

bool duties_left(const struct duties *d, unsigned k)
{
        const struct duties_member *m = d->of[k];

        return m && m->leaving_ms && sim_up(d->s, k) && swim_leave_done(d->s->nodes[k].swim) &&
                (failover_is_idle(m->duty) || d->s->now_ms - m->leaving_ms >= LEAVE_MS);
}

bool duties_answers(const struct duties *d, unsigned k, size_t vip)
{
        const struct duties_member *m = d->of[k];

        return m && m->set && sim_up(d->s, k) && failover_state_answers(failover_get_state(m->duty, vip));
}

bool duties_ready(const struct duties *d, unsigned k)
{
        const struct duties_member *m = d->of[k];

        return m && m->set && sim_up(d->s, k) && !m->leaving_ms && !is_out(d->out | m->out, k);
}

void duties_exclude(struct duties *d, unsigned k, bool out, uint64_t late, uint64_t late_ms)
{
        d->out = out ? k + 1 : 0;
        for (unsigned i = 0; i < d->s->conf.n; i++) {
                struct duties_member *m = d->of[i];

                if (!m)
                        continue;
                m->told_ms =
                        d->s->now_ms + 1 + rng_below(&d->rng, TOLD_MS) + (late >> i % 64 & 1 ? late_ms : 0);
                sim_wake(d->s, i);
        }
}

unsigned duties_segment(const struct duties *d, unsigned k)
{
        unsigned ret = 0, bit = 1;

        for (unsigned i = 0; i < SIM_CUTS; i++) {
                const struct sim_cut *c = &d->s->cuts[i];

                if (!c->on || !c->lan)
                        continue;
                ret |= c->a[k] ? bit : 0;
                bit <<= 1;
        }
        return ret;
}

void duties_init(struct duties *d, unsigned n, unsigned vips, uint64_t seed)
{
        unsigned *all = sim_alloc(n, sizeof(*all));

        d->rng.state = seed;
        d->n_vips = vips;
        d->n_line = MIN(n, (unsigned)CANDIDATE_LIST_MAX);
        d->of = sim_alloc(n, sizeof(struct duties_member *));
        for (size_t v = 0; v < vips; v++) {
                for (unsigned i = 0; i < n; i++) { /* Fisher-Yates shuffle */
                        unsigned j = (unsigned)rng_below(&d->rng, i + 1);

                        all[i] = all[j];
                        all[j] = i;
                }
                memcpy(d->line[v], all, d->n_line * sizeof(*all));
        }
        free(all);
        d->s = sim_new(&(struct sim_conf){ .n = n,
                .seed = rng_next(&d->rng),
                .by_join = n < DUTIES_MANY,
                .layer = &duties_layer,
                .ctx = d });
}

void duties_fini(struct duties *d)
{
        d->s = sim_free(d->s);
        candidate_list_table_fini(&d->known);
        free(d->of);
}
