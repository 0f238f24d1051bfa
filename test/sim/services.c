/* SPDX-License-Identifier: Apache-2.0 */
/* The ground truth of the failover simulator: what happens to a connection that reaches a node. */
#include "test/sim/failover.h"

/* A full Pod accepts a SYN whenever another connection has just ended. */
constexpr int FULL_ACCEPTS_ONE_IN = 16;

unsigned sim_tested_service(const struct sim_failover *cluster, unsigned vip)
{
        for (unsigned i = vip % SIM_FAILOVER_VIPS; i < SIM_SERVICES; i += SIM_FAILOVER_VIPS)
                if (cluster->services[i].nodes && !cluster->services[i].udp)
                        return i;
        return SIM_NOBODY;
}

bool sim_policy_hides_only_pod(const struct sim_service *s)
{
        return s->policy && __builtin_popcountll(s->nodes) == 1;
}

bool sim_service_is_comparable(const struct sim_service *s)
{
        return !s->udp && !s->local && !s->affinity && !s->source_ranges;
}

uint8_t sim_local_percent(const struct sim_service *s, uint64_t endpoints, unsigned k)
{
        const bool has_pod = k < SIM_POD_NODES && sim_bit(endpoints, k); /* A node runs at most one. */

        if (!has_pod || s->local)
                return 0;
        return sim_service_is_comparable(s) ? (uint8_t)(100 / __builtin_popcountll(endpoints))
                                            : DESIRED_ALL_LOCAL;
}

bool sim_has_pod(const struct sim_failover *cluster, unsigned service, unsigned k)
{
        const struct sim_host *h = &cluster->nodes[k].host;

        return k < SIM_POD_NODES &&
                (sim_bit(cluster->services[service].nodes, k) || sim_bit(h->added_pods, service)) &&
                !sim_bit(h->removed_pods, service);
}

bool sim_carries_traffic(const struct sim_failover *cluster, unsigned k)
{
        return k < cluster->n && !cluster->nodes[k].host.no_forwarding &&
                !cluster->nodes[k].host.no_address && sim_lan_connects(cluster, k, cluster->n);
}

/* Returns the nodes to whose Pods node @k sends the Service's connections. */
static uint64_t endpoints_of(const struct sim_failover *cluster, unsigned k, unsigned service)
{
        const uint64_t all = cluster->nodes[k].endpoints[service];

        return cluster->services[service].local ? all & UINT64_C(1) << k % 64 : all;
}

/* Returns how the Service's Pod on node @at appears from node @k. */
static enum sim_pod_state pod_state(
        const struct sim_failover *cluster, unsigned k, unsigned service, unsigned at)
{
        const bool connected = at == k || (sim_ip_reaches(cluster, k, at) && sim_ip_reaches(cluster, at, k));

        return connected && sim_has_pod(cluster, service, at) ? cluster->nodes[at].host.pods[service]
                                                              : SIM_POD_GONE;
}

bool sim_serves(const struct sim_failover *cluster, unsigned k, unsigned service)
{
        const bool forwards = sim_carries_traffic(cluster, k) &&
                !sim_bit(cluster->api.deleted, service % SIM_FAILOVER_VIPS);

        for (uint64_t left = forwards ? endpoints_of(cluster, k, service) : 0; left; left &= left - 1)
                if (pod_state(cluster, k, service, (unsigned)__builtin_ctzll(left)) == SIM_POD_SERVES)
                        return true;
        return false;
}

/* With session affinity, each node sends all SYNs of one source to the same Pod. */
static unsigned pick_endpoint(struct sim_failover *cluster, unsigned from, unsigned k, unsigned service)
{
        uint64_t left = endpoints_of(cluster, k, service);
        const unsigned n = (unsigned)__builtin_popcountll(left);

        for (uint64_t i = cluster->services[service].affinity ? (from + k) % n : rng_below(&cluster->rng, n);
                i > 0; i--)
                left &= left - 1;
        return (unsigned)__builtin_ctzll(left);
}

static enum sim_syn_reply full_pod_reply(
        struct sim_failover *cluster, unsigned k, unsigned service, unsigned vip)
{
        const bool idle = cluster->services[service].local && cluster->clients[vip].at != k;

        return idle || rng_below(&cluster->rng, FULL_ACCEPTS_ONE_IN) == 0 ? SIM_SYN_ACK : SIM_NO_REPLY;
}

enum sim_syn_reply sim_forward_syn(struct sim_failover *cluster, unsigned from, unsigned k, unsigned vip)
{
        const unsigned service = sim_tested_service(cluster, vip);
        const bool dropped = service == SIM_NOBODY || sim_bit(cluster->api.deleted, vip) ||
                cluster->services[service].source_ranges || endpoints_of(cluster, k, service) == 0;
        unsigned at;

        if (dropped)
                return SIM_NO_REPLY;
        at = pick_endpoint(cluster, from, k, service);
        if (cluster->services[service].policy && at == k)
                return SIM_NO_REPLY;
        switch (pod_state(cluster, k, service, at)) {
        case SIM_POD_SERVES: return SIM_SYN_ACK;
        case SIM_POD_FULL: return full_pod_reply(cluster, k, service, vip);
        case SIM_POD_REFUSES: return SIM_RST;
        case SIM_POD_HANGS:
        case SIM_POD_GONE: break;
        }
        return SIM_NO_REPLY;
}
