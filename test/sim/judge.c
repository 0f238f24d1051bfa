/* SPDX-License-Identifier: Apache-2.0 */
/* Judges what the clients of each VIP go through in a single event. MetalLB's behaviour is the floor:
 *
 *   no longer outage  The time without service is at most 1 s longer than if MetalLB detects a silent speaker after 7 s.
 *   no needless move  There are at most as many moves as if MetalLB detects it after M, or two for each time that the
 *                     owner did not serve for T.
 *   true events       There are no more ipMoved events than moves that the client saw, and no speaker reports a foreign host.
 *   promised time, promised stay   See promises.c.
 *
 * Only the departures that docs/differences.md states are exempt. */
#include <inttypes.h>

#include "test/sim/schedule.h"

constexpr int OUTAGE_SLACK_MS = 1000;
constexpr int CHECK_MS = 1400; /* Interval between forwarding checks. */
constexpr int RETRY_MS = 1000; /* Longest interval between requests to a silent peer. */

static bool is_flapping(const struct schedule *r)
{
        return r->events[0].kind == EVENT_FLAPPING;
}

/* ---- Departures ---- */

/* True if a SYN for the VIP gets through node @k to a Pod. */
static bool passes_syns(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        const unsigned service = sim_tested_service(cluster, vip);

        return service != SIM_NOBODY && !cluster->services[service].source_ranges && !cluster->unaddressed &&
                !cluster->isolated_ports && sim_serves(cluster, k, service);
}

/* "The other node must not have failed a comparison within ten minutes." That rules out node @k, and an owner without
 * the LAN cannot send SYNs through the third node, which checks it. */
static bool lacks_reference(const struct sim_failover *cluster, unsigned k, unsigned owner)
{
        return cluster->n == 3 && cluster->nodes[k].failed_check && cluster->nodes[owner].host.no_tx;
}

/* True if node @k reaches no other node on the LAN, so that the first comparison has no reference. */
static bool is_alone_on_lan(const struct sim_failover *cluster, unsigned k)
{
        for (unsigned j = 0; j < cluster->n; j++) {
                const bool is_reference = j != k && sim_lan_connects(cluster, k, j);

                if (is_reference)
                        return false;
        }
        return true;
}

/* A node that is alone on the LAN needs a witness to tell which side has the clients. To fail the owner, it must also
 * have reached it before. An owner without a carrier needs no comparison, because it knows that it is unfit. */
static bool cannot_compare_alone(const struct sim_failover *cluster, unsigned k, unsigned owner)
{
        const bool has_witness = !cluster->no_gateway || cluster->has_neighbor;
        const bool needs_failure = cluster->failback_ms == FAILOVER_NO_FAILBACK;

        if (cluster->nodes[owner].host.no_carrier)
                return false;
        if (!is_alone_on_lan(cluster, k))
                return false;
        if (!has_witness)
                return true;
        return needs_failure && !sim_bit(cluster->members[k]->replied, owner);
}

/* "With --failback-delay=never, only a comparison that proves the owner notForwarding counts." An owner that runs most
 * of the Pods cannot be proven so, and then also keeps the IP from a node @k that has failed a check itself. */
static bool comparison_counts(
        const struct sim_failover *cluster, unsigned service, unsigned k, unsigned owner)
{
        const struct sim_service *s = &cluster->services[service];
        const bool never = cluster->failback_ms == FAILOVER_NO_FAILBACK;

        if (cannot_compare_alone(cluster, k, owner))
                return false;
        if (!sim_service_is_comparable(s))
                return !never;
        if (lacks_reference(cluster, k, owner))
                return false;
        if (sim_local_percent(s, cluster->api.endpoints[service], owner) != DESIRED_ALL_LOCAL)
                return !sim_policy_hides_only_pod(s);
        return !never && !cluster->nodes[k].failed_check;
}

/* True if the SYNs of a Service for which both are candidates pass through node @k, and not through @owner. */
static bool can_be_compared(const struct sim_failover *cluster, unsigned k, unsigned owner)
{
        for (unsigned vip = 0; vip < cluster->n_vips; vip++) {
                const bool both_eligible = sim_api_is_eligible(cluster, &cluster->api, vip, k) &&
                        sim_api_is_eligible(cluster, &cluster->api, vip, owner);
                const bool differs =
                        both_eligible && passes_syns(cluster, k, vip) && !passes_syns(cluster, owner, vip);

                if (differs && comparison_counts(cluster, sim_tested_service(cluster, vip), k, owner))
                        return true;
        }
        return false;
}

static uint64_t check_ms(const struct schedule *r)
{
        return MAX(CHECK_MS, 2 * SIM_T(r));
}

/* However short the delay is, a node that has recovered may have to wait for M. A node that has failed the forwarding
 * check has recovered only when it passes the next one. */
static bool is_in_failback_delay(const struct schedule *r, unsigned k)
{
        const struct sim_failover *cluster = &r->cluster;
        const uint64_t recovered_ms = r->changed_ms + (cluster->nodes[k].failed_check ? check_ms(r) : 0);

        return failover_failback_deadline(cluster->members[k]->failover) != 0 ||
                cluster->s->now_ms < recovered_ms + SIM_M(r);
}

/* Each Service that does not answer at all uses up one check. */
static bool is_being_compared(const struct schedule *r, unsigned better)
{
        const bool never = r->cluster.failback_ms == FAILOVER_NO_FAILBACK;
        /* Node @better cannot take the VIP by a failback then, so the owner's failure has to last for M. */
        const bool needs_failure = never || r->cluster.nodes[better].failed_check;
        const uint64_t checks_ms =
                (uint64_t)(r->cluster.n_vips + 1) * check_ms(r) + (needs_failure ? SIM_M(r) : 0);
        /* A new speaker has to see that the endpoints do not change, before it can prove a node notForwarding. */
        const uint64_t endpoints_ms = never ? SIM_M(r) : 0;

        return r->s->now_ms < MAX(r->changed_ms, r->cluster.started_ms + endpoints_ms) + checks_ms;
}

/* "If the new owner is broken, the outage lasts until a comparison shows that. If none can, it lasts until the failback
 * delay ends." */
static bool waits_for_failback(const struct schedule *r, unsigned vip)
{
        const struct sim_failover *cluster = &r->cluster;
        const unsigned better = r->metallb.clients[vip].at;

        for (unsigned k = 0; k < cluster->n && better < cluster->n; k++) {
                const bool is_broken_owner =
                        k != better && sim_failover_answers(cluster, k, vip) && !sim_serves(cluster, k, vip);

                if (!is_broken_owner)
                        continue;
                if (k == r->broken_node && is_being_compared(r, better))
                        return true;
                if (sim_failover_index(cluster, better, vip) < 0)
                        return true;
                if (is_in_failback_delay(r, better) && !can_be_compared(cluster, better, k))
                        return true;
        }
        return false;
}

static bool has_state(const struct sim_failover *cluster, unsigned vip, enum failover_state state)
{
        for (unsigned k = 0; k < cluster->n; k++) {
                const int index = sim_failover_index(cluster, k, vip);

                if (index >= 0 && failover_get_state(cluster->members[k]->failover, (size_t)index) == state)
                        return true;
        }
        return false;
}

/* "First use takes the time of a probe." So does an owner whose link has returned, which adds up only if the link flaps. */
static bool is_probing(const struct schedule *r, unsigned vip)
{
        const bool rechecks = is_flapping(r) && r->cluster.clients[vip].served &&
                has_state(&r->cluster, vip, FAILOVER_RECHECKING);

        return rechecks || has_state(&r->cluster, vip, FAILOVER_PROBING) ||
                has_state(&r->cluster, vip, FAILOVER_VERIFYING);
}

/* "The side without clients can win if no gateway is known" */
static bool wrong_side_may_win(const struct schedule *r)
{
        return r->cluster.no_gateway &&
                (faults_include(r, FAULT_LAN_PARTITION) || r->events[0].kind == EVENT_SWITCH_REBOOT);
}

static bool wrong_side_has_won(const struct schedule *r, unsigned vip)
{
        const struct sim_failover *cluster = &r->cluster;
        const unsigned metallb_at = r->metallb.clients[vip].at;
        const bool keeps_serving =
                metallb_at == r->metallb.first[vip] && sim_carries_traffic(cluster, metallb_at);

        return wrong_side_may_win(r) && keeps_serving && !sim_failover_answers(cluster, metallb_at, vip);
}

bool judge_is_departure(const struct schedule *r, unsigned vip)
{
        return waits_for_failback(r, vip) || wrong_side_has_won(r, vip);
}

/* ---- Observation ---- */

/* "A verdict covers all IPs of the node on that LAN", so a node fails as soon as it fails one comparison. */
static bool node_fails(const struct sim_failover *cluster, unsigned k)
{
        if (!sim_carries_traffic(cluster, k))
                return true;
        for (unsigned vip = 0; vip < cluster->n_vips; vip++) {
                const unsigned service = sim_tested_service(cluster, vip);

                if (service == SIM_NOBODY || !sim_service_is_comparable(&cluster->services[service]) ||
                        sim_serves(cluster, k, service))
                        continue;
                for (unsigned other = 0; other < cluster->n; other++)
                        if (sim_serves(cluster, other, service))
                                return true;
        }
        return false;
}

static bool has_lost_pods(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        return !sim_ip_reaches(cluster, k, cluster->n) && !sim_serves(cluster, k, vip);
}

/* True if the VIP exists and node @k may announce it, but its speaker has not learned that. */
static bool is_unaware(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        return cluster->members[k] && cluster->members[k]->synced &&
                sim_api_is_eligible(cluster, &cluster->api, vip, k) &&
                !sim_api_is_eligible(cluster, &cluster->members[k]->view, vip, k);
}

static void count_failures(struct schedule *r, unsigned vip)
{
        struct verdict *v = &r->judge.verdicts[vip];
        const unsigned at = r->cluster.clients[vip].at;
        const uint64_t now_ms = r->s->now_ms;
        const bool lasted = v->failing != SIM_NOBODY && v->failing_ms <= now_ms &&
                now_ms - v->failing_ms + schedule_resolution_ms(r) >= SIM_T(r);
        const bool fails = at < r->cluster.n &&
                (node_fails(&r->cluster, at) || has_lost_pods(&r->cluster, at, vip) ||
                        is_unaware(&r->cluster, at, vip));

        v->met_broken_node |= at == r->broken_node;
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

static bool has_just_healed(const struct schedule *r, unsigned k)
{
        return k < r->cluster.n &&
                r->s->now_ms - r->cluster.nodes[k].connected_ms <= schedule_resolution_ms(r);
}

/* A node without a default route cannot ask the gateway, so it notices a heal only with its next request to a peer. */
static bool may_have_missed_heal(const struct schedule *r, unsigned k)
{
        return faults_include(r, FAULT_NO_DEFAULT_ROUTE) &&
                r->s->now_ms - r->cluster.nodes[k].connected_ms <= RETRY_MS + schedule_resolution_ms(r);
}

/* Exempts the moments on a node that count_crossings() misses: on the first owner, between two observations, and on a
 * node that notices the heal late. */
static void count_visits(struct schedule *r, unsigned vip)
{
        struct verdict *v = &r->judge.verdicts[vip];
        struct sim_client *c = &r->cluster.clients[vip];

        for (unsigned k = 0; k < r->cluster.n; k++) {
                const bool is_missed = sim_bit(c->visited, k) && (k == r->metallb.first[vip] || k != v->at);
                const bool was_moment = sim_bit(c->visited, k) && c->visit_ms <= schedule_resolution_ms(r);
                const bool is_exempt =
                        (is_missed && has_just_healed(r, k)) || (was_moment && may_have_missed_heal(r, k));

                if (is_exempt)
                        v->exempt_moves += 2;
        }
        c->visited = 0;
        v->at = c->at;
}

/* "If a partition heals just as a node behind it announces an IP, clients follow that node for a moment. After a
 * partition that has lasted for M, they may follow the owner of each side once." */
static void count_crossings(struct schedule *r, unsigned vip)
{
        struct verdict *v = &r->judge.verdicts[vip];
        const struct sim_client *c = &r->cluster.clients[vip];
        const bool left_first = c->moves != v->moves && c->at != r->metallb.first[vip];

        for (unsigned k = 0; k < r->cluster.n; k++)
                v->split_owners |= (uint64_t)(r->cluster.nodes[k].disconnected &&
                                           sim_bit(r->judge.eager[0].speakers[k].owned, vip))
                        << k;
        v->moves = c->moves;
        if (!left_first)
                return;
        if (has_just_healed(r, c->at))
                v->exempt_moves += 2;
        else if (sim_bit(v->split_owners, c->at))
                v->exempt_moves++;
        v->split_owners &= ~(UINT64_C(1) << c->at);
}

static bool is_avoidable(const struct schedule *r, unsigned vip)
{
        const struct sim_client *c = &r->cluster.clients[vip];

        for (unsigned k = 0; k < r->cluster.n && !(c->served && c->new_served); k++)
                if (schedule_is_fit(r, k, vip) && sim_serves(&r->cluster, k, vip))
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

        for (unsigned vip = 0; vip < r->cluster.n_vips && j->active; vip++) {
                struct verdict *v = &j->verdicts[vip];

                /* A departure is exempt only for as long as it costs more than MetalLB's behaviour does. */
                add_outage(&v->ours, v->excused ? &r->metallb.clients[vip] : &r->cluster.clients[vip],
                        r->s->now_ms - j->observed_ms);
                add_outage(&v->metallb, &r->metallb.clients[vip], r->s->now_ms - j->observed_ms);
                if (is_flapping(r))
                        minutes_check(r, vip);
        }
        j->observed_ms = r->s->now_ms;
}

/* A deleted Service has no connections that a move could reset. Nor has a new one, until it has an owner. */
static void forget_moves(struct schedule *r, unsigned vip)
{
        struct verdict *v = &r->judge.verdicts[vip];

        v->moves = r->cluster.clients[vip].moves = 0;
        r->cluster.reported[vip] = 0;
        v->exempt_moves = 1;
}

void judge_observe(struct schedule *r)
{
        if (!r->judge.active)
                return;
        for (size_t i = 0; i < ARRAY_LEN(r->judge.eager); i++)
                sim_metallb_update(&r->judge.eager[i]);
        for (unsigned vip = 0; vip < r->cluster.n_vips; vip++) {
                const struct sim_client *c = &r->cluster.clients[vip];

                r->judge.verdicts[vip].excused =
                        !(c->served && c->new_served) && (judge_is_departure(r, vip) || is_probing(r, vip));
                if (sim_bit(r->cluster.api.deleted, vip))
                        forget_moves(r, vip);
                count_failures(r, vip);
                count_crossings(r, vip);
                count_visits(r, vip);
                check_promised_time(r, vip);
        }
}

/* "A restart grace below M also applies to a speaker whose crash the kubelet has reported." */
static uint64_t eager_detection_ms(const struct schedule *r)
{
        const uint64_t grace_ms = MAX(r->cluster.restart_grace_ms, SIM_T(r));
        const uint64_t ms = faults_include(r, FAULT_SIGKILL) ? MIN(grace_ms, SIM_M(r)) : SIM_M(r);

        return ms - MIN(ms, schedule_resolution_ms(r));
}

/* "A speaker that answers only memberlist's TCP pings, and nothing on the LAN, counts as silent." */
static bool has_lan_path(const struct schedule *r)
{
        const bool lacks_lan = r->broken_node != SIM_NOBODY && !r->broken_host.no_forwarding;

        return !r->cluster.isolated_ports && !lacks_lan &&
                !(r->cluster.proxy && (r->cluster.drops_messages || r->cluster.unaddressed));
}

void judge_begin(struct schedule *r)
{
        struct judge *j = &r->judge;

        *j = (struct judge){ .active = true, .observed_ms = r->s->now_ms };
        for (size_t i = 0; i < ARRAY_LEN(j->eager); i++)
                sim_metallb_init(&j->eager[i], &r->cluster, eager_detection_ms(r), i == 1);
        j->eager[1].udp_only = !has_lan_path(r);
        j->eager[1].skipped = r->broken_host.no_forwarding ? SIM_NOBODY : r->broken_node;
        for (unsigned vip = 0; vip < r->cluster.n_vips; vip++) {
                r->cluster.clients[vip].moves = 0;
                r->cluster.reported[vip] = 0;
                j->verdicts[vip] = (struct verdict){ .failing = SIM_NOBODY,
                        .promised_ms = promise_time_ms(r, vip),
                        .promised_stay = promise_stay(r, vip) };
        }
}

/* ---- Verdicts ---- */

static void check_outage(
        struct schedule *r, unsigned vip, const char *whom, uint64_t ours_ms, uint64_t metallb_ms)
{
        /* "A node that has got its link back checks the owner for T before it takes an IP." */
        const uint64_t slack_ms = MAX(OUTAGE_SLACK_MS,
                r->events[0].kind == EVENT_SWITCH_REBOOT ? SIM_T(r) + schedule_resolution_ms(r) : 0);

        if (ours_ms > metallb_ms + slack_ms)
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

static void check_moves(struct schedule *r, unsigned vip)
{
        const struct verdict *v = &r->judge.verdicts[vip];
        const unsigned moves = r->cluster.clients[vip].moves, metallb = metallb_moves(&r->judge, vip);
        /* "A node that has lost its address can win a conflict by its name. A third node then takes over, which is one more move." */
        const unsigned detours = sim_bit(r->cluster.won_by_name, vip);
        /* "The side without clients can win ... if the IP was handed over within that side." */
        const bool handed_behind_partition =
                sim_bit(r->cluster.handed_provisionally, vip) && faults_include(r, FAULT_LAN_PARTITION);
        const bool may_move_and_return = wrong_side_may_win(r) || handed_behind_partition;
        const unsigned exempt = (may_move_and_return ? 2 : 0) + detours + v->exempt_moves;

        if (moves > MAX(metallb, 2 * v->failures) + exempt + v->met_broken_node)
                schedule_fail(r, NO_NEEDLESS_MOVE, vip,
                        "moved %u times, with MetalLB %u times, and its owner failed %u times", moves,
                        metallb, v->failures);
        if (v->promised_stay && moves > 0)
                schedule_fail(r, PROMISED_STAY, vip, "moved %u times", moves);
        if (r->cluster.reported[vip] > (int)(moves + exempt))
                schedule_fail(r, TRUE_EVENTS, vip, "moved %u times, and has %d events", moves,
                        r->cluster.reported[vip]);
}

void judge_end(struct schedule *r)
{
        if (r->cluster.n_conflicts > 0)
                schedule_fail(r, TRUE_EVENTS, 0, "or another one is reported to be in use by a foreign host");
        /* These bounds allow for one fault, so a flapping link is judged by the minute instead. */
        for (unsigned vip = 0; vip < r->cluster.n_vips && !is_flapping(r); vip++) {
                const struct verdict *v = &r->judge.verdicts[vip];

                check_outage(r, vip, "the client", v->ours.cached_ms, v->metallb.cached_ms);
                check_outage(r, vip, "new clients", v->ours.new_ms, v->metallb.new_ms);
                check_moves(r, vip);
        }
        for (size_t i = 0; i < ARRAY_LEN(r->judge.eager); i++)
                sim_metallb_fini(&r->judge.eager[i]);
        r->judge.active = false;
}
