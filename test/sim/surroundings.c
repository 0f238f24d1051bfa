/* SPDX-License-Identifier: Apache-2.0 */
/* Draws the surroundings of a run: the speakers' settings, the network, the Services, and a node that is always broken. */
#include <inttypes.h>
#include <stdio.h>

#include "test/sim/schedule.h"

constexpr int SMALL_MAX = 40; /* A larger cluster has the default failover time, and Pods on all nodes. */

static uint32_t draw_failback_ms(struct schedule *r)
{
        switch (schedule_below(r, 12)) {
        case 0: return 30000;
        case 1:
        case 2: return FAILOVER_NO_FAILBACK;
        case 3:
        case 4:
        case 5: return 0;
        default: return 1000 + (uint32_t)schedule_below(r, 9000);
        }
}

static void draw_settings(struct schedule *r, unsigned n)
{
        static const uint32_t times[] = { 100, 300, 800, 800, 800, 800, 800, 2000 },
                              graces[] = { 0, 3000, 10000, 60000, 60000 };
        struct sim_failover *cluster = &r->cluster;

        cluster->failover_ms = n > SMALL_MAX ? FAILOVER_TIME_MS : times[schedule_below(r, ARRAY_LEN(times))];
        cluster->restart_grace_ms = graces[schedule_below(r, ARRAY_LEN(graces))];
        cluster->failback_ms = draw_failback_ms(r);
}

static void draw_links(struct schedule *r)
{
        struct sim_failover *cluster = &r->cluster;

        cluster->management = schedule_one_in(r, 2);
        cluster->named_interface = schedule_one_in(r, 2);
        cluster->unaddressed = cluster->management && schedule_one_in(r, 6);
        cluster->no_link_local = schedule_one_in(r, 3);
        cluster->no_gateway = cluster->unaddressed || schedule_one_in(r, 5);
        cluster->has_neighbor = !cluster->unaddressed && schedule_one_in(r, 2);
        cluster->proxy = schedule_one_in(r, 6);
        cluster->drops_messages = schedule_one_in(r, 6);
        cluster->drops_echo = schedule_one_in(r, 8);
        cluster->reroutes = schedule_one_in(r, 2);
        cluster->ipvs = schedule_one_in(r, 4);
        cluster->isolated_ports = r->base_isolated = cluster->management && schedule_one_in(r, 10);
}

static uint64_t draw_pods(struct schedule *r, unsigned n)
{
        const uint64_t all = n < 64 ? (UINT64_C(1) << n) - 1 : UINT64_MAX;
        const bool everywhere = n > SMALL_MAX || schedule_one_in(r, 2);

        return everywhere ? all : 1 + schedule_below(r, all);
}

static struct sim_service draw_service(struct schedule *r, unsigned n)
{
        struct sim_service s = { .nodes = draw_pods(r, n) };
        uint64_t filter;

        s.udp = schedule_one_in(r, 6);
        s.local = n <= SMALL_MAX && schedule_one_in(r, 3);
        s.affinity = schedule_one_in(r, 6);
        filter = schedule_below(r, 8);
        s.source_ranges = filter == 0;
        s.policy = filter == 1 && !s.local; /* With only local Pods, a policy acts like source ranges. */
        return s;
}

/* Services with different Pods can share an IP only if both have the policy Cluster. */
static void draw_services(struct schedule *r, unsigned n, unsigned vips)
{
        for (unsigned vip = 0; vip < vips; vip++) {
                struct sim_service *first = &r->cluster.services[vip], *second = first + SIM_FAILOVER_VIPS;

                *first = draw_service(r, n);
                if (first->local || !schedule_one_in(r, 4))
                        continue;
                first->udp = schedule_one_in(r, 2);
                *second = draw_service(r, n);
                second->local = false;
        }
}

/* The protocol assumes that a round trip takes much less than the failover time. */
static void draw_network(struct schedule *r)
{
        static const unsigned delays[][2] = { { 0, 1 }, { 0, 5 }, { 2, 15 } };
        const bool tolerant = r->cluster.failover_ms >= FAILOVER_TIME_MS;
        const unsigned *delay = delays[tolerant ? schedule_below(r, ARRAY_LEN(delays)) : 0];

        r->s->delay_min = delay[0];
        r->s->delay_max = delay[1];
        if (schedule_one_in(r, 5))
                r->s->loss = r->base_loss = (unsigned)schedule_below(r, 30);
        if (schedule_one_in(r, 3))
                r->s->duplicate = 20;
        if (tolerant && schedule_one_in(r, 8))
                r->s->late = 20;
}

static bool is_first_for_any_vip(const struct sim_failover *cluster, unsigned k)
{
        for (unsigned vip = 0; vip < cluster->n_vips; vip++) {
                unsigned first = SIM_NOBODY;

                for (unsigned i = 0; i < 2 * cluster->n && first == SIM_NOBODY; i++)
                        first = sim_api_ranked(cluster, &cluster->api, vip, i);
                if (first == k)
                        return true;
        }
        return false;
}

/* Nobody has noticed the broken node, because it has never owned an IP. */
static void draw_broken_node(struct schedule *r)
{
        const unsigned k = sim_failover_ranking(&r->cluster, 0)[1];
        const uint64_t how = r->cluster.management ? schedule_below(r, 3) : 0;
        const bool breaks = r->cluster.n < SIM_POD_NODES && schedule_one_in(r, 4) &&
                !is_first_for_any_vip(&r->cluster, k);

        r->broken_node = breaks ? k : SIM_NOBODY;
        if (!breaks)
                return;
        r->broken_host = (struct sim_host){
                .no_forwarding = how == 0, .no_carrier = how == 1, .no_tx = how == 2, .no_rx = how == 2
        };
        sim_failover_set_host(&r->cluster, k, &r->broken_host);
}

static void print_if(bool condition, const char *text)
{
        if (condition)
                printf(", %s", text);
}

static void print_service(const struct sim_failover *cluster, unsigned i)
{
        const struct sim_service *s = &cluster->services[i];

        if (s->nodes == 0)
                return;
        printf("; Service %u has Pods on %#" PRIx64, i, s->nodes);
        print_if(s->udp, "UDP");
        print_if(s->local, "Local");
        print_if(s->affinity, "affinity");
        print_if(s->source_ranges, "source ranges");
        print_if(s->policy, "NetworkPolicy");
}

static void print_surroundings(const struct schedule *r)
{
        const struct sim_failover *cluster = &r->cluster;

        printf("-- %u nodes, failover %u ms, grace %u ms, failback %d ms, delay %u ms, loss %u, late %u",
                cluster->n, cluster->failover_ms, cluster->restart_grace_ms, (int)cluster->failback_ms,
                r->s->delay_max, r->s->loss, r->s->late);
        print_if(cluster->management, "management network");
        print_if(cluster->named_interface, "named interface");
        print_if(cluster->unaddressed, "no addresses");
        print_if(cluster->no_link_local, "no link-local addresses");
        print_if(cluster->no_gateway, "no gateway");
        print_if(cluster->has_neighbor, "neighbor");
        print_if(cluster->proxy, "proxy");
        print_if(cluster->drops_messages, "no messages on the LAN");
        print_if(cluster->drops_echo, "no echo");
        print_if(cluster->reroutes, "rerouting");
        print_if(cluster->ipvs, "IPVS");
        print_if(cluster->isolated_ports, "isolated ports");
        print_if(r->broken_host.no_forwarding, "a node without rules");
        print_if(r->broken_host.no_carrier, "a node without the interface");
        print_if(r->broken_host.no_tx, "a node without the VLAN");
        if (r->broken_node != SIM_NOBODY)
                printf(": n%u", r->broken_node);
        for (unsigned vip = 0; vip < cluster->n_vips; vip++) {
                printf("\n-- VIP %u ranks", vip);
                for (unsigned i = 0; i < MIN(cluster->n, CANDIDATE_LIST_MAX + 2u); i++)
                        printf(" n%u", sim_failover_ranking(cluster, vip)[i]);
                print_service(cluster, vip);
                print_service(cluster, vip + SIM_FAILOVER_VIPS);
        }
        printf("\n");
}

void surroundings_create(struct schedule *r, unsigned n, bool trace)
{
        const unsigned vips = 1 + (unsigned)schedule_below(r, SIM_FAILOVER_VIPS);

        draw_settings(r, n);
        draw_links(r);
        draw_services(r, n, vips);
        sim_failover_init(&r->cluster, n, vips, rng_next(&r->rng));
        r->s = r->cluster.s;
        r->s->trace = trace;
        r->changed_ms = r->s->now_ms;
        draw_network(r);
        draw_broken_node(r);
        if (trace)
                print_surroundings(r);
}
