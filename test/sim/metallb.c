/* SPDX-License-Identifier: Apache-2.0 */
/* Implements metallb.h. */
#include "test/sim/metallb.h"

#include <string.h>

#include "test/sim/internal.h"

constexpr int ANNOUNCEMENTS = 5; /* MetalLB repeats an announcement for 5 s. */
constexpr int ANNOUNCEMENT_MS = 1100;

/* MetalLB's speaker does nothing before it has read the API. */
static bool is_running(const struct sim_failover *cluster, unsigned k)
{
        return sim_is_running(cluster->s, k) && cluster->members[k]->synced &&
                !cluster->members[k]->leaving_ms;
}

/* Memberlist falls back to TCP if a ping over UDP goes unanswered. */
static bool can_ping(const struct sim_metallb *m, unsigned a, unsigned b)
{
        const struct sim *s = m->cluster->s;

        return a == b || (!m->udp_only && sim_reaches(s, a, b, true)) ||
                (sim_reaches(s, a, b, false) && sim_reaches(s, b, a, false));
}

/* True if speaker @a still suspects @b, or takes it for dead, although it could hear it again. */
static bool awaits_refutation(struct sim_metallb *m, unsigned a, unsigned b)
{
        const uint64_t now_ms = m->cluster->s->now_ms;
        const size_t i = a * m->cluster->n + b;
        const bool is_suspected = m->dead_ms[i] != 0 && m->dead_ms[i] <= now_ms + m->detect_ms - m->probe_ms;

        if (m->refuted_ms[i] == 0)
                m->refuted_ms[i] = now_ms + (is_suspected ? m->probe_ms : 0);
        if (now_ms >= m->refuted_ms[i])
                return false;
        m->next_death_ms = MIN(m->next_death_ms, m->refuted_ms[i]);
        return true;
}

/* Returns from when the running speaker @a takes @b for dead. */
static uint64_t death_ms(struct sim_metallb *m, unsigned a, unsigned b)
{
        const struct sim_failover *cluster = m->cluster;
        const bool connected = can_ping(m, a, b);
        const bool says_goodbye =
                connected && sim_is_running(cluster->s, b) && cluster->members[b]->leaving_ms;

        if (connected && is_running(cluster, b))
                return awaits_refutation(m, a, b) ? m->dead_ms[a * cluster->n + b] : UINT64_MAX;
        m->refuted_ms[a * cluster->n + b] = 0;
        if (says_goodbye || !m->speakers[a].running)
                return 0;
        return MIN(m->dead_ms[a * cluster->n + b], cluster->s->now_ms + m->detect_ms);
}

static void announce_again(struct sim_metallb_speaker *s, uint64_t now_ms)
{
        s->rounds = ANNOUNCEMENTS;
        s->announce_ms = now_ms;
}

/* Each change of the members makes a speaker announce all its IPs again. */
static void update_members(struct sim_metallb *m, unsigned a)
{
        const struct sim_failover *cluster = m->cluster;
        struct sim_metallb_speaker *s = &m->speakers[a];
        unsigned n_members = 0;

        for (unsigned b = 0; b < cluster->n && is_running(cluster, a); b++) {
                const uint64_t at_ms = m->dead_ms[a * cluster->n + b] = death_ms(m, a, b);

                if (at_ms <= cluster->s->now_ms)
                        continue;
                n_members++;
                m->next_death_ms = MIN(m->next_death_ms, at_ms);
        }
        if (n_members != s->n_members)
                announce_again(s, cluster->s->now_ms);
        s->n_members = n_members;
        s->running = is_running(cluster, a);
}

static bool is_member(const struct sim_metallb *m, unsigned a, unsigned b)
{
        return b != SIM_NOBODY && b != m->skipped &&
                m->dead_ms[a * m->cluster->n + b] > m->cluster->s->now_ms;
}

/* Returns the owner in the view of speaker @a, or SIM_NOBODY. */
static unsigned elect(const struct sim_metallb *m, unsigned a, unsigned vip)
{
        const struct sim_failover *cluster = m->cluster;
        const struct sim_api *view = m->prompt ? &cluster->api : &cluster->members[a]->view;
        const unsigned first = m->first[vip];
        const bool first_wins = is_member(m, a, first) && sim_api_is_eligible(cluster, view, vip, first);

        for (unsigned i = view->preferred ? 0 : cluster->n; i < 2 * cluster->n; i++) {
                const unsigned k = sim_api_ranked(cluster, view, vip, i);

                if (!is_member(m, a, k))
                        continue;
                if (!sim_api_is_eligible(cluster, &m->initial, vip, k))
                        return k;
                return first_wins && (i >= cluster->n || sim_bit(view->preferred, first)) ? first : k;
        }
        return SIM_NOBODY;
}

/* Two speakers that announce at the same moment do so in any order. The model takes the worse one. */
static bool is_overtaken(const struct sim_metallb *m, unsigned vip)
{
        const struct sim_failover *cluster = m->cluster;
        const unsigned at = m->clients[vip].at;

        return at < cluster->n && sim_bit(m->speakers[at].owned, vip) &&
                m->speakers[at].announce_ms == cluster->s->now_ms + ANNOUNCEMENT_MS &&
                sim_link_reaches(cluster, SIM_LAN, at, cluster->n) && !sim_serves(cluster, at, vip);
}

static void announce(struct sim_metallb *m, unsigned k)
{
        const struct sim_failover *cluster = m->cluster;
        struct sim_metallb_speaker *s = &m->speakers[k];

        s->rounds--;
        s->announce_ms = cluster->s->now_ms + ANNOUNCEMENT_MS;
        for (unsigned vip = 0; vip < cluster->n_vips && sim_link_reaches(cluster, SIM_LAN, k, cluster->n);
                vip++)
                if (sim_bit(s->owned, vip) && !is_overtaken(m, vip))
                        sim_client_follow(&m->clients[vip], k);
}

static void run_speaker(struct sim_metallb *m, unsigned k)
{
        const struct sim_failover *cluster = m->cluster;
        struct sim_metallb_speaker *s = &m->speakers[k];
        unsigned owned = 0;

        for (unsigned vip = 0; vip < cluster->n_vips && s->running; vip++)
                owned |= (unsigned)(elect(m, k, vip) == k) << vip;
        if (owned & ~s->owned)
                announce_again(s, cluster->s->now_ms);
        s->owned = owned;
        if (s->rounds > 0 && cluster->s->now_ms >= s->announce_ms)
                announce(m, k);
}

static unsigned reply(const void *model, unsigned k, unsigned vip)
{
        return sim_bit(((const struct sim_metallb *)model)->speakers[k].owned, vip) ? k : SIM_NOBODY;
}

void sim_metallb_update(struct sim_metallb *m)
{
        const struct sim_failover *cluster = m->cluster;
        const bool members_changed =
                m->n_changes != cluster->n_changes || cluster->s->now_ms >= m->next_death_ms;

        if (members_changed) {
                m->n_changes = cluster->n_changes;
                m->next_death_ms = UINT64_MAX;
                for (unsigned k = 0; k < cluster->n; k++)
                        update_members(m, k);
        }
        for (unsigned k = 0; k < cluster->n; k++)
                run_speaker(m, k);
        for (unsigned vip = 0; vip < cluster->n_vips; vip++)
                sim_client_update(&m->clients[vip], cluster, vip, reply, m);
}

void sim_metallb_init(
        struct sim_metallb *m, const struct sim_failover *cluster, uint64_t detect_ms, bool prompt)
{
        *m = (struct sim_metallb){ .cluster = cluster,
                .detect_ms = detect_ms,
                .prompt = prompt,
                .initial = cluster->api,
                .skipped = SIM_NOBODY,
                .speakers = xcalloc(cluster->n, sizeof(*m->speakers)),
                .dead_ms = xcalloc((size_t)cluster->n * cluster->n, sizeof(*m->dead_ms)),
                .refuted_ms = xcalloc((size_t)cluster->n * cluster->n, sizeof(*m->refuted_ms)) };
        for (unsigned vip = 0; vip < cluster->n_vips; vip++)
                m->first[vip] = m->clients[vip].at = cluster->clients[vip].at;
        sim_metallb_update(m);
        for (unsigned k = 0; k < cluster->n; k++)
                m->speakers[k].rounds = 0;
}

void sim_metallb_refute_at_once(struct sim_metallb *m)
{
        if (m->probe_ms == 0)
                return;
        m->probe_ms = m->next_death_ms = 0;
        memset(m->refuted_ms, 0, (size_t)m->cluster->n * m->cluster->n * sizeof(*m->refuted_ms));
}

void sim_metallb_fini(struct sim_metallb *m)
{
        free(m->speakers);
        free(m->dead_ms);
        free(m->refuted_ms);
}
