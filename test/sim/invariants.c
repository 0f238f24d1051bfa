/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the invariants of docs/failover.md while a schedule runs:
 *
 *   single owner  Two nodes that reach each other do not both answer with their own MAC address.
 *   answered      If a fit node knows the VIP, the client gets a reply.
 *   served        If a fit node knows the VIP, the client's traffic does not go to an unfit one.
 *   no idle wait  If a fit node knows the VIP, some running speaker owns it.
 *   stable        A fault causes at most one move and one failback, and the right node owns the VIP in the end.
 *
 * Each of the first four may be violated for a bounded time after a fault begins or ends. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "speaker/control/warm_start.h"
#include "test/sim/schedule.h"

/* The timings that the state machine promises. They are repeated here, so that a change there is noticed. */
#define T(r)             ((uint64_t)(r)->d.failover_ms)
#define HEARTBEAT(r)     (T(r) / 7)
#define ROUND(r)         (T(r) / 16)
#define BLIND_MS         3000 /* Additional wait of a node that has no witness. */
#define CLAIM_MS         3000 /* Wait for a better candidate that does not know a new VIP. */
#define SKEW_MS          2000 /* Wait before an owner is told that its view of the API may be old. */
#define PROBING_MS       (FAILOVER_CONFLICT_PROBES * FAILOVER_PROBE_GAP_MS)
#define VERIFYING_MS     1000 /* Time to recognize a reply from a proxy. */
#define REPLY_MS         300 /* Wait for a reply to a probe after a conflict. */
#define RETRY_MS         1000 /* Longest interval between requests to a silent peer. */
#define REFRESH_MS       33000 /* Longest interval between announcements. */
#define FORWARDING_MS(r) (1400 + 35 * MAX(T(r) / 24, 35)) /* The wait for the next check, and one burst. */

#define CLIENT_CACHE_MS \
        5000 /* The client asks again after this time without a reply from its cached address. */
#define QUIET_MS 6000 /* A cluster has settled once it has been in order for this long. */
#define STEP_MS  250

static const char *const names[N_INVARIANTS] = { "single owner", "answered", "served", "no idle wait",
        "stable" };

/* With an injected bug, only the invariant that must catch it counts. */
static void PRINTF_LIKE(4, 5)
        fail(struct schedule *r, enum invariant which, unsigned vip, const char *fmt, ...)
{
        const char *only = sim_fault_invariant();
        va_list ap;

        if (r->failed || (only && strcmp(only, names[which]) != 0))
                return;
        r->failed = true;
        printf("FAILED: failover seed %" PRIu64 ", %u members, at %.3f s: %s: VIP %u ", r->seed, r->d.n,
                (double)r->s->now_ms / 1000, names[which], vip);
        va_start(ap, fmt);
        vprintf(fmt, ap);
        va_end(ap);
        printf(";");
        for (size_t i = 0; i < r->n_faults; i++)
                printf(" [%s]", schedule_fault_name(r->faults[i].kind));
        printf("\n  replay: sim --duty-seed %" PRIu64 " --trace\n", r->seed);
}

/* ---- What is true of the cluster ---- */

static bool lan_connects(const struct sim_failover *d, unsigned a, unsigned b)
{
        return sim_lan_reaches(d, a, b) && sim_lan_reaches(d, b, a);
}

static bool gossip_connects(const struct sim_failover *d, unsigned a, unsigned b)
{
        return sim_reaches(d->s, a, b, false) && sim_reaches(d->s, b, a, false);
}

static bool can_talk(const struct sim_failover *d, unsigned a, unsigned b)
{
        return gossip_connects(d, a, b) || (lan_connects(d, a, b) && !d->drops_messages);
}

static bool carries_traffic(const struct sim_failover *d, unsigned k)
{
        return lan_connects(d, k, d->n) && !d->nodes[k].host.no_forwarding;
}

/* True if node @at runs, and has node @k as a candidate for the VIP. */
static bool lists(const struct sim_failover *d, unsigned at, unsigned k, unsigned vip)
{
        int index = sim_failover_index(d, at, vip);
        const struct candidate_list *list = index < 0 ? NULL : d->members[at]->set->vips[index].candidates;
        bool listed = index >= 0 && !list && at == k;

        for (size_t i = 0; i < candidate_list_count(list); i++)
                listed |= strcmp(list->entries[i].node, d->s->nodes[k].name) == 0;
        return listed;
}

/* A node without the API server does not insist on a VIP that another node has seen deleted. */
static bool is_fit(const struct sim_failover *d, unsigned k, unsigned vip)
{
        for (unsigned j = 0; j < d->n && !sim_api_reaches(d, k); j++)
                if (d->members[j] && sim_bit(d->members[j]->view.deleted, vip))
                        return false;
        return lists(d, k, k, vip) && !d->members[k]->leaving_ms && carries_traffic(d, k) &&
                !sim_bit(d->api.excluded, k) && !d->nodes[k].host.no_management;
}

/* True if @owner carries traffic, but must hand the VIP to the fit node @fit. An owner that is cut off from
 * the API server has to do so only if the other candidates are not. */
static bool must_yield(const struct sim_failover *d, unsigned owner, unsigned fit, unsigned vip)
{
        const struct sim_failover_member *m = d->members[owner];
        bool cut_off = !sim_api_reaches(d, owner);

        for (unsigned k = 0; cut_off && k < d->n; k++)
                cut_off = k == owner || sim_failover_index(d, k, vip) < 0 || sim_api_reaches(d, k);
        return lists(d, owner, fit, vip) && can_talk(d, owner, fit) &&
                ((cut_off && d->nodes[owner].host.no_management) ||
                        (sim_bit(d->api.excluded, owner) && sim_bit(d->members[fit]->view.excluded, owner) &&
                                (cut_off || sim_bit(m->view.excluded, owner))));
}

static bool has_lan_witness(const struct sim_failover *d, unsigned k)
{
        for (unsigned j = 0; j < d->n + !d->no_gateway; j++)
                if (j != k && lan_connects(d, j, k) && (j == d->n || carries_traffic(d, j)))
                        return true;
        return false;
}

/* True if node @k cannot tell its own failure from that of all the others, and so takes VIPs on a guess. */
static bool is_blind(const struct sim_failover *d, unsigned k)
{
        bool blind = d->members[k] && !d->members[k]->knows_gateway;

        for (unsigned j = 0; j < d->n && blind; j++)
                blind = j == k || !sim_is_running(d->s, j) || !can_talk(d, j, k);
        return blind && (d->no_gateway || !lan_connects(d, k, d->n));
}

/* True if the only sign of a running speaker is its ARP reply, and a proxy gives the same reply or
 * heavy loss hides it. */
static bool is_masked(const struct sim_failover *d, unsigned a, unsigned b)
{
        return (d->proxy || d->s->loss > 100) && lan_connects(d, a, b) && !can_talk(d, a, b);
}

/* The forwarding check judges an owner only if the owner has answered the first standby before, and if that
 * standby could serve the VIP itself. */
static bool escapes_check(const struct sim_failover *d, unsigned owner, unsigned vip)
{
        const char *name;

        if (d->nodes[owner].host.off || d->nodes[owner].host.no_carrier)
                return false;
        if (d->isolated_ports || (d->udp_only && (lan_connects(d, owner, d->n) || d->management)))
                return true;
        for (unsigned k = 0; k < d->n; k++) {
                int index = sim_failover_index(d, k, vip);

                if (index >= 0 && failover_should_selftest(d->members[k]->failover, (size_t)index, &name) &&
                        (!d->members[k]->forwarded[owner] || !carries_traffic(d, k) ||
                                (!lan_connects(d, k, owner) && !has_lan_witness(d, k))))
                        return true;
        }
        return false;
}

/* ---- Bounds ---- */

/* Returns the fault of an episode that has only one, or NULL. */
static const struct fault *single_fault(const struct schedule *r)
{
        return r->n_faults == 1 ? &r->faults[0] : NULL;
}

static bool is_lossy(const struct schedule *r)
{
        return r->s->loss || r->s->late;
}

/* The time for four round trips: to get a fresh stamp, to make an offer, to accept it, and to confirm it. A
 * lost packet is sent again within RETRY_MS. */
static uint64_t network_ms(const struct schedule *r)
{
        return 8 * r->s->delay_max + 4 + (is_lossy(r) ? 2 * RETRY_MS + T(r) : 0);
}

/* A takeover from a silent node. The first standby notices the silence within a heartbeat interval, and the
 * others within T/2. They wait up to T/2 for the better candidates that have failed too. */
static uint64_t takeover_ms(const struct schedule *r, const struct fault *f)
{
        unsigned victims = 0;

        for (unsigned k = 0; k < r->d.n; k++)
                victims += sim_bit(f->nodes, k);
        return T(r) + (victims == 1 ? HEARTBEAT(r) : MAX(T(r) / 2, 40 * MIN(r->d.n, 4u)) + T(r) / 2) +
                ROUND(r) + (r->d.proxy && r->d.isolated_ports ? 4 * HEARTBEAT(r) : 0) +
                (r->d.no_gateway && (victims + 1 == r->d.n || r->api_outage) ? BLIND_MS : 0);
}

static uint64_t first_use_ms(const struct schedule *r)
{
        return SIM_API_SKEW_MS + ROUND(r) + PROBING_MS + (r->d.proxy ? VERIFYING_MS + PROBING_MS : 0);
}

/* Returns how long one fault in a settled cluster may leave the client without a reply or without service. */
static uint64_t single_outage_ms(const struct schedule *r, const struct fault *f)
{
        bool blind = r->d.isolated_ports, management = r->d.management;

        switch (f->kind) {
        case POWER_LOSS: return takeover_ms(r, f);
        case KILL:
        case PAUSE:
                if (blind || r->d.restart_grace_ms == 0 || f->nodes & (f->nodes - 1))
                        return takeover_ms(r, f) + PROBING_MS;
                return HEARTBEAT(r) +
                        MAX(MIN(T(r) / 2, 400), r->d.drops_echo ? HEARTBEAT(r) + 3 * ROUND(r) : 0) + ROUND(r);
        case TERMINATE:
        case DRAIN: return 0;
        case CARRIER_LOSS: return management ? 0 : takeover_ms(r, f);
        case LINK_DROP:
        case LAN_PARTITION: /* An owner that only sends is heard once more, and its announcements are corrected. */
                return management ? FORWARDING_MS(r)
                                  : takeover_ms(r, f) + (f->direction == 2 ? T(r) / 2 + REPLY_MS : 0);
        case NO_FORWARDING: return FORWARDING_MS(r);
        case MANAGEMENT_DOWN: return 2 * HEARTBEAT(r) + T(r) + SIM_API_CHECK_MS + T(r) / 2;
        case EXCLUSION:
                return SIM_API_SKEW_MS + (f->late_nodes ? 2 * SKEW_MS + SIM_API_CHECK_MS + f->late_ms : 0);
        case DELETION: return first_use_ms(r) + (f->late_nodes ? CLAIM_MS + r->d.n * T(r) / 3 : 0);
        case ISOLATED_PORTS:
        case GOSSIP_CUT:
        case LATENCY:
        case LOSS:
        case API_CUT:
        case API_DOWN:
        case PREFERENCE:
        case N_FAULT_KINDS: break;
        }
        return 0;
}

/* With overlapping faults a node may have to sit out each wait in turn. */
static uint64_t overlap_ms(const struct schedule *r)
{
        return 2 * T(r) + MIN(r->d.n, CANDIDATE_LIST_MAX) * T(r) / 3 + BLIND_MS + CLAIM_MS +
                FORWARDING_MS(r) + VERIFYING_MS;
}

static uint64_t bound_ms(const struct schedule *r, enum invariant which)
{
        const struct fault *f = single_fault(r);
        uint64_t outage_ms = network_ms(r) + (f ? single_outage_ms(r, f) : overlap_ms(r));

        /* A node that runs from its state file probes first, and as a standby it waits for two others. */
        outage_ms += r->api_outage ? first_use_ms(r) + T(r) / 2 : 0;
        if (which == SINGLE_OWNER && r->d.drops_messages && !f)
                return REFRESH_MS + overlap_ms(r);
        if (which == SINGLE_OWNER)
                return network_ms(r) + (f ? RETRY_MS : overlap_ms(r));
        if (which == NO_IDLE_WAIT)
                return outage_ms + MAX(r->d.restart_grace_ms, T(r)) + T(r);
        return outage_ms + (which == SERVED && !f ? CLIENT_CACHE_MS : 0);
}

/* Returns how often the faults of the episode may move one VIP. */
static unsigned max_moves(const struct schedule *r)
{
        const struct fault *f = single_fault(r);
        const struct sim_failover *d = &r->d;
        unsigned both = d->failback_ms == FAILOVER_NO_FAILBACK ? 1 : 2, changes = 0, unranked = 0;
        uint64_t margin_ms = HEARTBEAT(r) + ROUND(r) + network_ms(r);

        for (size_t i = 0; i < r->n_faults; i++)
                changes += r->faults[i].n_changes * (unsigned)__builtin_popcountll(r->faults[i].nodes);
        for (const struct fault *g = r->faults; g < r->faults + r->n_faults; g++)
                if (g->kind == ISOLATED_PORTS ||
                        (d->isolated_ports && (g->kind == GOSSIP_CUT || g->kind == MANAGEMENT_DOWN)))
                        return 2 * (changes + d->n); /* To each node, the other nodes seem to have failed. */
        if (!f)
                return r->n_faults ? 2 * changes : d->n;
        if (f->nodes & (f->nodes - 1) && f->kind != GOSSIP_CUT)
                both += (unsigned)__builtin_popcountll(f->nodes) - 1; /* The nodes come back one by one. */
        for (unsigned k = 0; k < d->n; k++)
                unranked += d->members[k] && !d->members[k]->converged;
        both += unranked > 1 ? 2 : 0; /* Speakers that run from their state files have no order among them. */
        if (f->kind == LAN_PARTITION && f->nodes & (f->nodes - 1))
                both += 2; /* The owner that wins the conflict finds the other side's nodes one by one. */
        if ((f->kind == KILL || f->kind == PAUSE) && d->proxy &&
                (d->restart_grace_ms == 0 || d->isolated_ports))
                both++; /* The standbys recognize the proxy at different times, so a later one may act first. */
        if (f->kind == LINK_DROP && f->direction != 0)
                both += 2; /* The old owner may defend the VIP once before it can be told. */
        switch (f->kind) {
        case KILL:
        case PAUSE:
        case TERMINATE:
                if (f->kind == TERMINATE && d->restart_grace_ms == 0)
                        return both;
                return f->duration_ms + margin_ms +
                                        (f->kind == PAUSE ? 0
                                                          : 2 * SIM_CONTROL_MS +
                                                                1500 * (f->kind == TERMINATE)) +
                                        (r->api_outage ? WARM_START_WAIT_MS : 0) <
                                MAX(d->isolated_ports ? 0 : d->restart_grace_ms, T(r))
                        ? 0
                        : both;
        case LINK_DROP:
        case LAN_PARTITION:
        case NO_FORWARDING:
        case MANAGEMENT_DOWN:
                if (f->repeats == 0 && f->duration_ms + margin_ms < T(r))
                        return 0;
                /* No node tests a held node, so it may take the VIP back between two faults. */
                if ((d->management || f->duration_ms < T(r) + margin_ms) &&
                        d->failback_ms < 2 * (f->repeats + 1) * f->duration_ms)
                        return both * (f->repeats + 1);
                __attribute__((fallthrough));
        case CARRIER_LOSS: return d->failback_ms > 2 * f->duration_ms ? both : both * (f->repeats + 1);
        case LOSS: /* Gossip is then the only sign of a running speaker, and T is all the time it gets. */
                return d->proxy && d->drops_messages && d->restart_grace_ms == 0 ? 2 * d->n : 0;
        case GOSSIP_CUT:
        case LATENCY:
        case API_CUT:
        case API_DOWN:
        case ISOLATED_PORTS: return 0;
        case POWER_LOSS:
        case DRAIN: return both;
        case EXCLUSION:
        case PREFERENCE:
        case DELETION:
        case N_FAULT_KINDS: break;
        }
        return f->late_nodes || d->failback_ms == FAILOVER_NO_FAILBACK ? 4 : 2;
}

/* ---- Observation ---- */

/* The client keeps its cached address for a while after the replies have changed. */
static void update_client(struct schedule *r, unsigned vip, unsigned reply, bool confirmed)
{
        uint64_t *stale_ms = &r->stale_ms[vip];

        if (sim_bit(r->d.api.deleted, vip))
                return;
        *stale_ms = confirmed || reply == SIM_NOBODY ? 0 : *stale_ms ? *stale_ms : r->s->now_ms;
        if (*stale_ms && (r->d.resolved[vip] == SIM_NOBODY || r->s->now_ms - *stale_ms >= CLIENT_CACHE_MS))
                sim_lan_resolve(&r->d, vip, reply);
}

static void observe_vip(struct schedule *r, unsigned vip, bool violated[static N_INVARIANTS])
{
        struct sim_failover *d = &r->d;
        unsigned reply = SIM_NOBODY, at = d->resolved[vip];
        bool any_fit = false, any_owner = false, confirmed = false, exempt = false, displaced = false;

        for (unsigned k = 0; k < d->n; k++) {
                unsigned mac = lan_connects(d, k, d->n) ? sim_lan_reply(d, k, vip) : SIM_NOBODY;

                reply = mac == SIM_NOBODY ? reply : mac;
                confirmed |= mac == at && mac != SIM_NOBODY;
                if (is_fit(d, k, vip)) {
                        any_fit = true;
                        displaced |= at != SIM_NOBODY && k != at && must_yield(d, at, k, vip);
                }
                if (!sim_failover_answers(d, k, vip))
                        continue;
                any_owner = true;
                r->guessed |= is_blind(d, k) && k != r->first_owner[vip];
                exempt |= !carries_traffic(d, k) &&
                        ((is_blind(d, k) && k != r->first_owner[vip]) || escapes_check(d, k, vip));
                for (unsigned j = 0; j < d->n && d->drops_messages; j++)
                        r->guessed |= j != k && sim_is_running(d->s, j) && is_masked(d, j, k);
                for (unsigned j = 0; j < k && !d->nodes[k].host.no_carrier; j++)
                        violated[SINGLE_OWNER] |= sim_failover_answers(d, j, vip) &&
                                !d->nodes[j].host.no_carrier && !is_masked(d, j, k) &&
                                (gossip_connects(d, j, k) || lan_connects(d, j, k));
        }
        update_client(r, vip, reply, confirmed);
        at = d->resolved[vip];
        for (unsigned k = 0; k < d->n && at != SIM_NOBODY && d->drops_messages; k++)
                exempt |= k != at && is_masked(d, k, at);
        if (!any_fit || sim_bit(d->api.deleted, vip))
                return;
        violated[ANSWERED] =
                reply == SIM_NOBODY && !exempt && !(d->proxy && at != SIM_NOBODY && carries_traffic(d, at));
        violated[SERVED] = reply != SIM_NOBODY && !exempt && (!carries_traffic(d, at) || displaced);
        violated[NO_IDLE_WAIT] = !any_owner;
}

static void check_bounds(struct schedule *r)
{
        uint64_t from_ms = MAX(r->changed_ms, r->d.started_ms);

        for (unsigned vip = 0; vip < r->d.n_vips; vip++)
                for (enum invariant i = 0; i < STABLE; i++) {
                        uint64_t since_ms = r->since_ms[vip][i];

                        if (since_ms && r->s->now_ms - MAX(since_ms, from_ms) > bound_ms(r, i))
                                fail(r, i, vip,
                                        "has been in violation since %.3f s, and the bound is %" PRIu64 " ms",
                                        (double)since_ms / 1000, bound_ms(r, i));
                }
}

void schedule_observe(struct schedule *r)
{
        check_bounds(r);
        for (unsigned vip = 0; vip < r->d.n_vips; vip++) {
                bool violated[N_INVARIANTS] = { false };

                observe_vip(r, vip, violated);
                for (enum invariant i = 0; i < STABLE; i++) {
                        uint64_t *since_ms = &r->since_ms[vip][i];

                        *since_ms = !violated[i] ? 0 : *since_ms ? *since_ms : r->s->now_ms;
                }
        }
}

void schedule_run(struct schedule *r, uint64_t until_ms)
{
        while (r->s->now_ms < until_ms && !r->failed) {
                sim_failover_step(&r->d, MIN(until_ms, r->s->now_ms + STEP_MS));
                schedule_observe(r);
        }
}

/* ---- The end of an episode ---- */

/* True if exactly the right node is active for the VIP. Without failback, or without the API server, that may
 * be any node. */
static bool is_in_order(const struct schedule *r, unsigned vip)
{
        const struct sim_failover *d = &r->d;
        unsigned first = sim_api_first(d, &d->api, vip), at = d->resolved[vip], active = 0, busy = 0;
        bool any = d->failback_ms == FAILOVER_NO_FAILBACK || r->api_outage;

        for (unsigned k = 0; k < d->n; k++) {
                int index = sim_failover_index(d, k, vip);
                enum failover_state state = index < 0
                        ? FAILOVER_BACKUP
                        : failover_get_state(d->members[k]->failover, (size_t)index);

                active += failover_state_answers(state) && k == at && (any || k == first);
                busy += state != FAILOVER_BACKUP && state != FAILOVER_CHECKING_OWNER &&
                        state != FAILOVER_PROXYING;
        }
        return r->api_outage || (busy == active && active == (first != SIM_NOBODY));
}

static bool has_all_members(const struct schedule *r)
{
        for (unsigned k = 0; k < r->d.n && !r->api_outage; k++) {
                struct swim_stats c;
                uint64_t failback_ms;

                if (!r->d.members[k] || r->d.members[k]->view_ms != UINT64_MAX)
                        return false;
                swim_get_stats(r->s->nodes[k].swim, &c);
                failback_ms = failover_failback_deadline(r->d.members[k]->failover);
                if (c.alive < r->d.n || (failback_ms != 0 && failback_ms != UINT64_MAX))
                        return false;
        }
        return true;
}

/* Memberlist's recovery and the failback delays, which double with each fault, get up to ten minutes. */
void schedule_settle(struct schedule *r)
{
        uint64_t began_ms = r->s->now_ms, members_ms = began_ms, order_ms = began_ms;

        while (!r->failed && r->s->now_ms - order_ms < QUIET_MS + (r->api_outage ? WARM_START_WAIT_MS : 0)) {
                unsigned vip = 0;

                schedule_run(r, r->s->now_ms + STEP_MS);
                if (!has_all_members(r) && r->s->now_ms - began_ms < 600000)
                        members_ms = order_ms = r->s->now_ms;
                while (vip < r->d.n_vips && is_in_order(r, vip))
                        vip++;
                if (vip == r->d.n_vips)
                        continue;
                order_ms = r->s->now_ms;
                if (order_ms - members_ms > overlap_ms(r) + network_ms(r) + CLIENT_CACHE_MS) {
                        fail(r, STABLE, vip, "is at n%d in the end, and n%d is first in line",
                                (int)r->d.resolved[vip], (int)sim_api_first(&r->d, &r->d.api, vip));
                        break;
                }
        }
        for (unsigned vip = 0; vip < r->d.n_vips; vip++) {
                /* An owner that does not hear of its replacement goes on announcing, and is corrected. */
                if (r->d.moves[vip] > max_moves(r) + (max_moves(r) > 0) * 2 * r->d.repeated[vip] &&
                        !r->guessed)
                        fail(r, STABLE, vip, "has moved %u times, and the limit is %u", r->d.moves[vip],
                                max_moves(r));
                r->d.moves[vip] = r->d.repeated[vip] = 0;
                r->first_owner[vip] = r->d.resolved[vip];
        }
        r->guessed = false;
}
