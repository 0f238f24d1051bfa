/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the invariants of docs/development/failover-protocol.md that hold in every episode, however its faults overlap:
 *
 *   single owner  Two nodes that reach each other do not both answer with their own MAC address.
 *   answered      If a fit node knows the VIP and MetalLB would serve a new client, the client gets a reply.
 *   no idle wait  If a fit node knows the VIP, some running speaker owns it.
 *   right owner   When all faults have ended, the first node in the election owns the VIP.
 *
 * Each may be violated for a bounded time after a fault begins or ends. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "test/sim/schedule.h"

constexpr int CLAIM_MS = 3000; /* Wait for a better candidate that does not know a new VIP. */
constexpr int VERIFYING_MS = 1000; /* Time to recognize a reply from a proxy. */
constexpr int REFRESH_MS = 33000; /* Longest interval between announcements. */
/* Limit for memberlist's recovery and the failback delays, which double with each fault. */
constexpr int RECOVERY_MS = 900000;
constexpr int STEP_MS = 250;
constexpr int JUDGE_STEP_MS = 50;

static const char *const names[N_INVARIANTS] = { "single owner", "answered", "no idle wait", "right owner",
        "no longer outage", "no needless move", "true events", "promised time", "promised stay", "in contact",
        "true pauses", "no worse minute" };

/* With an injected bug, only the invariant that must catch it counts. */
void schedule_fail(struct schedule *r, enum invariant which, unsigned vip, const char *fmt, ...)
{
        const char *only = sim_fault_invariant();
        const bool counts = !r->failed && (!only || strcmp(only, names[which]) == 0);
        va_list ap;

        if (!counts)
                return;
        r->failed = true;
        printf("FAILED: failover seed %" PRIu64 ", %u members, at %.3f s: %s: VIP %u ", r->seed, r->cluster.n,
                (double)r->s->now_ms / 1000, names[which], vip);
        va_start(ap, fmt);
        vprintf(fmt, ap);
        va_end(ap);
        printf(";");
        for (size_t i = 0; i < r->n_events; i++)
                printf(" [%s]", event_name(r->events[i].kind));
        printf("\n  replay: sim %s %" PRIu64 " --trace\n", r->replay_flag, r->seed);
}

/* ---- What is true of the cluster ---- */

/* True if the speaker of node @k runs, and has itself as a candidate for the VIP. */
static bool lists_itself(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        const int index = sim_failover_index(cluster, k, vip);
        const struct candidate_list *list =
                index < 0 ? nullptr : cluster->members[k]->set->vips[index].candidates;

        for (size_t i = 0; i < candidate_list_count(list); i++)
                if (strcmp(list->entries[i].node, cluster->s->nodes[k].name) == 0)
                        return true;
        return index >= 0 && !list;
}

/* A node without the API server does not insist on a VIP that another node has seen deleted. */
static bool may_be_deleted(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        for (unsigned j = 0; j < cluster->n && !sim_api_reaches(cluster, k); j++)
                if (cluster->members[j] && sim_bit(cluster->members[j]->view.deleted, vip))
                        return true;
        return false;
}

bool schedule_is_fit(const struct schedule *r, unsigned k, unsigned vip)
{
        const struct sim_failover *cluster = &r->cluster;

        return sim_carries_traffic(cluster, k) && sim_api_is_eligible(cluster, &cluster->api, vip, k) &&
                lists_itself(cluster, k, vip) && !cluster->members[k]->leaving_ms &&
                !may_be_deleted(cluster, k, vip);
}

static bool has_fit_node(const struct schedule *r, unsigned vip)
{
        for (unsigned k = 0; k < r->cluster.n; k++)
                if (schedule_is_fit(r, k, vip))
                        return true;
        return false;
}

/* Messages travel on the interface that a speaker takes for the VIP's. */
static bool passes_messages(const struct sim_failover *cluster)
{
        return !cluster->drops_messages && !(cluster->unaddressed && !cluster->named_interface);
}

/* True if each of two speakers can tell that the other runs. An ARP reply shows that only if no proxy gives the same
 * reply, and no heavy loss hides it. */
static bool reach_each_other(const struct sim_failover *cluster, unsigned a, unsigned b)
{
        const bool by_gossip = sim_reaches(cluster->s, a, b, false) && sim_reaches(cluster->s, b, a, false);
        const bool by_arp = !cluster->proxy && cluster->s->loss <= 100;

        return by_gossip || (sim_lan_connects(cluster, a, b) && (passes_messages(cluster) || by_arp));
}

static bool answers_on_lan(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        return sim_failover_answers(cluster, k, vip) && !cluster->nodes[k].host.no_carrier;
}

static bool has_two_owners(const struct sim_failover *cluster, unsigned vip)
{
        for (unsigned k = 0; k < cluster->n; k++)
                for (unsigned j = 0; j < k && answers_on_lan(cluster, k, vip); j++)
                        if (answers_on_lan(cluster, j, vip) && reach_each_other(cluster, j, k))
                                return true;
        return false;
}

static bool has_owner(const struct sim_failover *cluster, unsigned vip)
{
        for (unsigned k = 0; k < cluster->n; k++)
                if (sim_failover_answers(cluster, k, vip))
                        return true;
        return false;
}

static bool is_unanswered(const struct schedule *r, unsigned vip)
{
        const struct sim_client *ours = &r->cluster.clients[vip], *theirs = &r->metallb.clients[vip];

        return !ours->answered && !ours->new_served && theirs->answered && theirs->new_served &&
                has_fit_node(r, vip) && !judge_is_departure(r, vip);
}

/* ---- Bounds ---- */

/* With overlapping faults a node may have to sit out each wait in turn. */
static uint64_t overlap_ms(const struct schedule *r)
{
        return schedule_network_ms(r) + 2 * SIM_T(r) + MIN(r->cluster.n, CANDIDATE_LIST_MAX) * SIM_T(r) / 3 +
                SIM_M(r) + CLAIM_MS + VERIFYING_MS;
}

static uint64_t bound_ms(const struct schedule *r, enum invariant which)
{
        if (which == NO_IDLE_WAIT)
                return overlap_ms(r) + r->cluster.restart_grace_ms;
        if (which == ANSWERED)
                return overlap_ms(r);
        if (r->judge.active)
                return schedule_network_ms(r) + 1000 + (passes_messages(&r->cluster) ? 0 : SIM_T(r));
        return overlap_ms(r) + (passes_messages(&r->cluster) ? 0 : REFRESH_MS);
}

static void check_bound(struct schedule *r, unsigned vip, enum invariant which, bool violated)
{
        uint64_t *since_ms = &r->since_ms[vip][which];
        const uint64_t from_ms = MAX(*since_ms, MAX(r->changed_ms, r->cluster.started_ms));

        if (*since_ms && r->s->now_ms - from_ms > bound_ms(r, which))
                schedule_fail(r, which, vip,
                        "has been in violation since %.3f s, and the bound is %" PRIu64 " ms",
                        (double)*since_ms / 1000, bound_ms(r, which));
        if (!violated)
                *since_ms = 0;
        else if (*since_ms == 0)
                *since_ms = r->s->now_ms;
}

/* ---- Observation ---- */

static void trace_client(
        struct schedule *r, const char *whose, unsigned vip, const struct sim_client *c, unsigned *was)
{
        const unsigned now = c->at << 2 | (unsigned)c->served << 1 | c->new_served;

        if (now != *was)
                printf("%8.3f %s client: VIP %u is at n%d%s%s\n", (double)r->s->now_ms / 1000, whose, vip,
                        (int)c->at, c->served ? "" : ", not served",
                        c->new_served ? "" : ", new clients not served");
        *was = now;
}

void schedule_observe(struct schedule *r)
{
        struct sim_failover *cluster = &r->cluster;

        judge_add_time(r);
        sim_metallb_update(&r->metallb);
        for (unsigned vip = 0; vip < cluster->n_vips; vip++) {
                const unsigned was_at = cluster->clients[vip].at;

                sim_client_update(&cluster->clients[vip], cluster, vip, sim_lan_reply, cluster);
                if (cluster->clients[vip].at != was_at)
                        sim_lan_request(cluster, vip);
                check_bound(r, vip, SINGLE_OWNER, has_two_owners(cluster, vip));
                check_bound(r, vip, ANSWERED, is_unanswered(r, vip));
                check_bound(r, vip, NO_IDLE_WAIT, !has_owner(cluster, vip) && has_fit_node(r, vip));
                if (!r->s->trace)
                        continue;
                trace_client(r, "our", vip, &cluster->clients[vip], &r->traced_at[vip][0]);
                trace_client(r, "MetalLB's", vip, &r->metallb.clients[vip], &r->traced_at[vip][1]);
        }
        judge_observe(r);
}

void schedule_run(struct schedule *r, uint64_t until_ms)
{
        while (r->s->now_ms < until_ms && !r->failed) {
                sim_failover_step(&r->cluster,
                        MIN(until_ms, r->s->now_ms + (r->judge.active ? JUDGE_STEP_MS : STEP_MS)));
                schedule_observe(r);
        }
}

/* ---- The end of an episode ---- */

/* True if node @k is first in the election, or follows a node that is always broken. */
static bool is_first(const struct schedule *r, unsigned k, unsigned vip)
{
        for (unsigned i = 0; i < 2 * r->cluster.n; i++) {
                const unsigned at = sim_api_ranked(&r->cluster, &r->cluster.api, vip, i);

                if (at == k)
                        return true;
                if (at != SIM_NOBODY && at != r->broken_node)
                        return false;
        }
        return false;
}

static bool is_standby(const struct sim_failover *cluster, unsigned k, unsigned vip)
{
        const int index = sim_failover_index(cluster, k, vip);

        return index < 0 ||
                failover_get_state(cluster->members[k]->failover, (size_t)index) == FAILOVER_STANDBY;
}

/* True if exactly the right node answers for the VIP. Without failback, that may be any node. */
static bool is_in_order(const struct schedule *r, unsigned vip)
{
        const struct sim_failover *cluster = &r->cluster;
        const bool any = cluster->failback_ms == FAILOVER_NO_FAILBACK;
        unsigned owners = 0;

        for (unsigned k = 0; k < cluster->n; k++) {
                const bool is_heard = k == cluster->clients[vip].at || k == r->broken_node;

                if (is_standby(cluster, k, vip))
                        continue;
                if (!sim_failover_answers(cluster, k, vip) || !is_heard || !(any || is_first(r, k, vip)))
                        return false;
                owners++;
        }
        return owners == 1;
}

static bool has_recovered(const struct schedule *r, unsigned k)
{
        const struct sim_failover_member *m = r->cluster.members[k];
        struct swim_stats c;
        uint64_t failback_ms;

        if (!m || m->view_ms != UINT64_MAX)
                return false;
        swim_get_stats(r->s->nodes[k].swim, &c);
        failback_ms = failover_failback_deadline(m->failover);
        return c.alive == r->cluster.n && (failback_ms == 0 || failback_ms == UINT64_MAX);
}

static bool all_have_recovered(const struct schedule *r)
{
        for (unsigned k = 0; k < r->cluster.n; k++)
                if (!has_recovered(r, k))
                        return false;
        return r->cluster.kubelets_ms == UINT64_MAX;
}

/* Returns a VIP that is not in order, or SIM_NOBODY. */
static unsigned find_disorder(const struct schedule *r)
{
        for (unsigned vip = 0; vip < r->cluster.n_vips; vip++)
                if (!is_in_order(r, vip))
                        return vip;
        return SIM_NOBODY;
}

void schedule_settle(struct schedule *r, uint64_t quiet_ms)
{
        const uint64_t began_ms = r->s->now_ms;
        uint64_t recovered_ms = began_ms, order_ms = began_ms;

        while (!r->failed && r->s->now_ms - order_ms < quiet_ms) {
                unsigned vip;

                schedule_run(r, r->s->now_ms + STEP_MS);
                if (!all_have_recovered(r) && r->s->now_ms - began_ms < RECOVERY_MS)
                        recovered_ms = order_ms = r->s->now_ms;
                vip = find_disorder(r);
                if (vip == SIM_NOBODY)
                        continue;
                order_ms = r->s->now_ms;
                if (order_ms - recovered_ms <= overlap_ms(r) + SIM_CLIENT_CACHE_MS)
                        continue;
                schedule_fail(r, RIGHT_OWNER, vip, "is at n%d in the end", (int)r->cluster.clients[vip].at);
                return;
        }
}
