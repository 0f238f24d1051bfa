/* SPDX-License-Identifier: Apache-2.0 */
/* Judges what the clients of each VIP go through in a single event. MetalLB's behaviour is the floor:
 *
 *   no longer outage  The time without service is at most 1 s longer than if MetalLB detects a silent speaker after 7 s.
 *   no needless move  There are at most as many moves as if MetalLB detects it after M, or two for each time that the
 *                     owner did not serve for T.
 *   true events       There are no more ipMoved events than moves that the client saw.
 *   promised time, promised stay   See promises.c.
 *
 * Only the departures that docs/failover.md states are exempt. */
#include <inttypes.h>

#include "test/sim/schedule.h"

#define OUTAGE_SLACK_MS 1000

/* A speaker that asks at intervals cannot tell exactly when a silence began and ended. */
static uint64_t resolution_ms(const struct schedule *r)
{
        return SIM_HEARTBEAT(r) + SIM_ROUND(r) + schedule_round_trips_ms(r) +
                (r->s->loss || r->s->late ? SIM_T(r) / 4 : 0);
}

/* ---- Departures ---- */

/* True if a SYN for the VIP gets through node @k to a Pod. */
static bool passes_syns(const struct sim_failover *d, unsigned k, unsigned vip)
{
        const unsigned service = sim_tested_service(d, vip);

        return service != SIM_NOBODY && !d->services[service].source_ranges && !d->unaddressed &&
                !d->isolated_ports && sim_serves(d, k, service);
}

/* True if the SYNs of a Service for which both are candidates pass through node @k, and not through @owner. */
static bool can_be_compared(const struct sim_failover *d, unsigned k, unsigned owner)
{
        for (unsigned vip = 0; vip < d->n_vips; vip++)
                if (sim_api_is_eligible(d, &d->api, vip, k) && sim_api_is_eligible(d, &d->api, vip, owner) &&
                        passes_syns(d, k, vip) && !passes_syns(d, owner, vip))
                        return true;
        return false;
}

static bool is_in_failback_delay(const struct sim_failover *d, unsigned k)
{
        return sim_is_running(d->s, k) && failover_failback_deadline(d->members[k]->failover) != 0;
}

/* "If the new owner is broken in a way that cannot be tested, the outage lasts until the failback delay ends." */
static bool waits_for_failback(const struct schedule *r, unsigned vip)
{
        const struct sim_failover *d = &r->d;
        const unsigned better = r->metallb.clients[vip].at;

        if (better >= d->n || !is_in_failback_delay(d, better))
                return false;
        for (unsigned k = 0; k < d->n; k++)
                if (k != better && sim_failover_answers(d, k, vip) && !can_be_compared(d, better, k))
                        return true;
        return false;
}

/* "First use takes the time of a probe." */
static bool is_probing(const struct sim_failover *d, unsigned vip)
{
        for (unsigned k = 0; k < d->n; k++) {
                const int index = sim_failover_index(d, k, vip);
                const enum failover_state state = index < 0
                        ? FAILOVER_BACKUP
                        : failover_get_state(d->members[k]->failover, (size_t)index);

                if (state == FAILOVER_PROBING || state == FAILOVER_VERIFYING)
                        return true;
        }
        return false;
}

bool judge_is_departure(const struct schedule *r, unsigned vip)
{
        return waits_for_failback(r, vip);
}

/* ---- Observation ---- */

/* "A verdict covers all IPs of the node on that LAN", so a node fails as soon as it fails one comparison. */
static bool node_fails(const struct sim_failover *d, unsigned k)
{
        if (!sim_carries_traffic(d, k))
                return true;
        for (unsigned vip = 0; vip < d->n_vips; vip++) {
                const unsigned service = sim_tested_service(d, vip);

                if (service == SIM_NOBODY || !sim_service_is_comparable(&d->services[service]) ||
                        sim_serves(d, k, service))
                        continue;
                for (unsigned other = 0; other < d->n; other++)
                        if (sim_serves(d, other, service))
                                return true;
        }
        return false;
}

/* True if the VIP exists and node @k may announce it, but its speaker has not learned that. */
static bool is_unaware(const struct sim_failover *d, unsigned k, unsigned vip)
{
        return d->members[k] && d->members[k]->synced && sim_api_is_eligible(d, &d->api, vip, k) &&
                !sim_api_is_eligible(d, &d->members[k]->view, vip, k);
}

static void count_failures(struct schedule *r, unsigned vip)
{
        struct verdict *v = &r->judge.verdicts[vip];
        const unsigned at = r->d.clients[vip].at;
        const uint64_t now_ms = r->s->now_ms;
        const bool lasted = v->failing != SIM_NOBODY && v->failing_ms <= now_ms &&
                now_ms - v->failing_ms + resolution_ms(r) >= SIM_T(r);
        const bool fails = at < r->d.n && (node_fails(&r->d, at) || is_unaware(&r->d, at, vip));

        if (lasted) {
                v->failures++;
                v->failing_ms = UINT64_MAX;
        }
        if (!fails) {
                v->failing = SIM_NOBODY;
        } else if (at != v->failing) {
                v->failing = at;
                v->failing_ms = now_ms;
        }
}

static bool is_avoidable(const struct schedule *r, unsigned vip)
{
        const struct sim_client *c = &r->d.clients[vip];

        for (unsigned k = 0; k < r->d.n && !(c->served && c->new_served); k++)
                if (schedule_is_fit(r, k, vip) && sim_serves(&r->d, k, vip))
                        return true;
        return false;
}

/* A promise is about the first outage. What follows when the event ends is compared only with MetalLB. */
static void check_promised_time(struct schedule *r, unsigned vip)
{
        struct verdict *v = &r->judge.verdicts[vip];

        if (v->recovered || v->promised_ms == NO_PROMISE)
                return;
        if (v->avoidable_ms && r->s->now_ms - v->avoidable_ms > v->promised_ms)
                schedule_fail(r, PROMISED_TIME, vip,
                        "has not been served since %.3f s, and the bound is %" PRIu64 " ms",
                        (double)v->avoidable_ms / 1000, v->promised_ms);
        if (!is_avoidable(r, vip))
                v->recovered = v->avoidable_ms != 0 ||
                        r->s->now_ms >= r->events[0].begin_ms + r->events[0].duration_ms;
        else if (v->avoidable_ms == 0)
                v->avoidable_ms = r->s->now_ms;
}

static void add_outage(struct outage *o, const struct sim_client *c, uint64_t ms)
{
        o->cached_ms += c->served ? 0 : ms;
        o->new_ms += c->new_served ? 0 : ms;
}

void judge_add_time(struct schedule *r)
{
        struct judge *j = &r->judge;

        for (unsigned vip = 0; vip < r->d.n_vips && j->active; vip++) {
                struct verdict *v = &j->verdicts[vip];

                /* A departure is exempt only for as long as it costs more than MetalLB's behaviour does. */
                add_outage(&v->ours, v->excused ? &r->metallb.clients[vip] : &r->d.clients[vip],
                        r->s->now_ms - j->observed_ms);
                add_outage(&v->metallb, &r->metallb.clients[vip], r->s->now_ms - j->observed_ms);
        }
        j->observed_ms = r->s->now_ms;
}

void judge_observe(struct schedule *r)
{
        if (!r->judge.active)
                return;
        for (size_t i = 0; i < ARRAY_LEN(r->judge.eager); i++)
                sim_metallb_update(&r->judge.eager[i]);
        for (unsigned vip = 0; vip < r->d.n_vips; vip++) {
                const struct sim_client *c = &r->d.clients[vip];

                r->judge.verdicts[vip].excused = !(c->served && c->new_served) &&
                        (judge_is_departure(r, vip) || is_probing(&r->d, vip));
                count_failures(r, vip);
                check_promised_time(r, vip);
        }
}

void judge_begin(struct schedule *r)
{
        struct judge *j = &r->judge;

        *j = (struct judge){ .active = true, .observed_ms = r->s->now_ms };
        for (size_t i = 0; i < ARRAY_LEN(j->eager); i++)
                sim_metallb_init(&j->eager[i], &r->d, SIM_M(r) - resolution_ms(r), i == 1);
        for (unsigned vip = 0; vip < r->d.n_vips; vip++) {
                r->d.clients[vip].moves = r->d.reported[vip] = 0;
                j->verdicts[vip] = (struct verdict){ .failing = SIM_NOBODY,
                        .promised_ms = promise_time_ms(r, vip),
                        .promised_stay = promise_stay(r, vip) };
        }
}

/* ---- Verdicts ---- */

static void check_outage(
        struct schedule *r, unsigned vip, const char *whom, uint64_t ours_ms, uint64_t metallb_ms)
{
        if (ours_ms > metallb_ms + OUTAGE_SLACK_MS)
                schedule_fail(r, NO_LONGER_OUTAGE, vip,
                        "did not serve %s for %" PRIu64 " ms, and with MetalLB for %" PRIu64 " ms", whom,
                        ours_ms, metallb_ms);
}

/* A client whose cache is stale when the run ends has one move still to come. */
static unsigned metallb_moves(const struct judge *j, unsigned vip)
{
        unsigned moves = 0;

        for (const struct sim_metallb *m = j->eager; m < j->eager + ARRAY_LEN(j->eager); m++)
                moves = MAX(moves, m->clients[vip].moves + (m->clients[vip].stale_ms != 0));
        return moves;
}

/* "On a LAN with no known gateway, the smaller side of a partition can win when it heals." */
static bool smaller_side_may_win(const struct schedule *r)
{
        return r->d.no_gateway && faults_include(r, FAULT_LAN_PARTITION);
}

static void check_moves(struct schedule *r, unsigned vip)
{
        const struct verdict *v = &r->judge.verdicts[vip];
        const unsigned moves = r->d.clients[vip].moves, metallb = metallb_moves(&r->judge, vip);
        const unsigned exempt = smaller_side_may_win(r) ? 2 : 0;

        if (moves > MAX(metallb, 2 * v->failures) + exempt)
                schedule_fail(r, NO_NEEDLESS_MOVE, vip,
                        "moved %u times, with MetalLB %u times, and its owner failed %u times", moves,
                        metallb, v->failures);
        if (v->promised_stay && moves > 0)
                schedule_fail(r, PROMISED_STAY, vip, "moved %u times", moves);
        if (r->d.reported[vip] > moves + exempt)
                schedule_fail(
                        r, TRUE_EVENTS, vip, "moved %u times, and has %u events", moves, r->d.reported[vip]);
}

void judge_end(struct schedule *r)
{
        for (unsigned vip = 0; vip < r->d.n_vips; vip++) {
                const struct verdict *v = &r->judge.verdicts[vip];

                check_outage(r, vip, "the client", v->ours.cached_ms, v->metallb.cached_ms);
                check_outage(r, vip, "new clients", v->ours.new_ms, v->metallb.new_ms);
                check_moves(r, vip);
        }
        for (size_t i = 0; i < ARRAY_LEN(r->judge.eager); i++)
                sim_metallb_fini(&r->judge.eager[i]);
        r->judge.active = false;
}
