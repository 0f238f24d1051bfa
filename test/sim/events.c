/* SPDX-License-Identifier: Apache-2.0 */
/* Plans the faults of each kind of event; see schedule.h. */
#include "test/sim/schedule.h"

constexpr uint64_t ALL_NODES = UINT64_MAX;
constexpr unsigned ALL_SERVICES = (1u << SIM_SERVICES) - 1;
constexpr int STEPS_MAX = 6; /* An event that goes from node to node ends after this many. */
constexpr int HOUR_MS = 3600000;
constexpr int FLAPPING_MS = 90000; /* Longer than the minute over which it is judged. */
constexpr int START_MS = 3000; /* After a boot, each process starts within this time. */

static uint64_t below(struct schedule *r, uint64_t n)
{
        return schedule_below(r, n);
}

static bool one_in(struct schedule *r, unsigned n)
{
        return schedule_one_in(r, n);
}

static uint64_t mask_of(unsigned k)
{
        return UINT64_C(1) << k % 64;
}

/* Picks a VIP's owner most of the time, or one of the next candidates, because faults on other nodes exercise
 * less code. */
static uint64_t pick_node(struct schedule *r)
{
        const unsigned vip = (unsigned)below(r, r->cluster.n_vips), owner = r->cluster.clients[vip].at;
        const bool takes_owner = owner < r->cluster.n && !one_in(r, 4);

        return mask_of(takes_owner ? owner
                                   : sim_failover_ranking(&r->cluster, vip)[below(r, MIN(r->cluster.n, 3u))]);
}

/* Picks the best candidates of a VIP, or its standbys. At least one node and half of the candidate list remain. */
static uint64_t pick_nodes(struct schedule *r)
{
        const unsigned *ranking = sim_failover_ranking(&r->cluster, (unsigned)below(r, r->cluster.n_vips));
        const uint64_t first = below(r, 2);
        uint64_t nodes = 0;

        for (uint64_t i = 1 + below(r, MIN(r->cluster.n - 1, CANDIDATE_LIST_MAX / 2u)); i-- > 0;)
                nodes |= mask_of(ranking[first + i]);
        return nodes;
}

static unsigned pick_service(struct schedule *r)
{
        const unsigned vip = (unsigned)below(r, r->cluster.n_vips), second = vip + SIM_FAILOVER_VIPS;

        return r->cluster.services[second].nodes && one_in(r, 2) ? second : vip;
}

/* Adds a fault on the event's nodes that begins with the event, and lasts @extra_ms longer. */
static struct fault *add(struct schedule *r, const struct event *e, enum fault_kind kind, uint64_t extra_ms)
{
        assert(r->n_faults < FAULTS_MAX);
        r->faults[r->n_faults] = (struct fault){ .kind = kind,
                .nodes = e->nodes,
                .services = ALL_SERVICES,
                .begin_ms = e->begin_ms,
                .duration_ms = e->duration_ms + extra_ms };
        return &r->faults[r->n_faults++];
}

/* ---- Nodes and speakers ---- */

/* The speaker, kube-proxy and the Pods start in any order, after the kubelet. */
static void stop_processes(struct schedule *r, const struct event *e, enum fault_kind signal)
{
        (void)add(r, e, FAULT_NO_KUBELET, 0);
        (void)add(r, e, signal, below(r, START_MS));
        add(r, e, FAULT_PODS, below(r, START_MS))->value = SIM_POD_GONE;
}

static void power_off(struct schedule *r, const struct event *e)
{
        (void)add(r, e, FAULT_NO_POWER, 0);
        (void)add(r, e, FAULT_NO_FORWARDING, below(r, START_MS));
}

static void plan_power_loss(struct schedule *r, struct event *e)
{
        e->nodes = one_in(r, 4) ? pick_nodes(r) : e->nodes;
        e->duration_ms += 3 * SIM_T(r) + 2000;
        power_off(r, e);
        stop_processes(r, e, FAULT_SIGKILL);
        if (one_in(r, 5))
                (void)add(r, e, FAULT_ROUTER_DOWN, 0);
}

/* All processes get SIGTERM, and the kernel stays up for a while. */
static void plan_reboot(struct schedule *r, struct event *e)
{
        const uint64_t shutdown_ms = 500 + e->duration_ms;
        const struct event off = {
                .nodes = e->nodes, .begin_ms = e->begin_ms + shutdown_ms, .duration_ms = 5000
        };

        e->duration_ms = shutdown_ms + off.duration_ms;
        stop_processes(r, e, FAULT_SIGTERM);
        power_off(r, &off);
}

/* An operator may delete the speaker's Pod by force, which the node does not notice. */
static void plan_hang(struct schedule *r, struct event *e)
{
        struct event deletion = *e;

        (void)add(r, e, FAULT_SIGSTOP, 0);
        (void)add(r, e, FAULT_NO_KUBELET, 0);
        add(r, e, FAULT_PODS, 0)->value = SIM_POD_HANGS;
        deletion.begin_ms += below(r, MIN(e->duration_ms, 5000));
        if (one_in(r, 3))
                (void)add(r, &deletion, FAULT_POD_DELETED, 0);
}

/* A hypervisor stops a virtual machine for between T and M. Its speaker notices no stall if the clock stops too. */
static void plan_freeze(struct schedule *r, struct event *e)
{
        const uint64_t margin_ms = 2 * schedule_resolution_ms(r);

        e->duration_ms =
                SIM_T(r) + margin_ms + below(r, MAX(SIM_M(r) - SIM_T(r), 2 * margin_ms + 1) - 2 * margin_ms);
        (void)add(r, e, FAULT_NO_TX, 0);
        (void)add(r, e, FAULT_NO_RX, 0);
        (void)add(r, e, FAULT_NO_MANAGEMENT, 0);
        if (one_in(r, 2))
                (void)add(r, e, FAULT_SIGSTOP, 0);
}

static void plan_crash(struct schedule *r, struct event *e)
{
        add(r, e, FAULT_SIGKILL, 0)->repeats = e->duration_ms < 6000 && one_in(r, 3) ? 2 : 0;
}

static void plan_replacement(struct schedule *r, struct event *e)
{
        (void)add(r, e, FAULT_POD_DELETED, 0);
        (void)add(r, e, FAULT_SIGTERM, 0);
}

static void plan_drain(struct schedule *r, struct event *e)
{
        struct event stop = *e;

        stop.begin_ms += 200;
        (void)add(r, e, FAULT_CORDON, 200);
        plan_replacement(r, &stop);
}

/* The next speaker stops when a new one has become ready. */
static void plan_rolling_update(struct schedule *r, struct event *e)
{
        const unsigned unavailable = one_in(r, 3) ? 2 : 1;
        const uint64_t first = below(r, r->cluster.n);
        struct event step;

        e->duration_ms = 1500 + below(r, 5000);
        step = *e;
        for (unsigned i = 0; i < MIN(r->cluster.n, (unsigned)STEPS_MAX); i++) {
                step.nodes = mask_of((unsigned)((first + i) % r->cluster.n));
                e->nodes |= step.nodes;
                plan_replacement(r, &step);
                step.begin_ms +=
                        (i + 1) % unavailable ? below(r, 20) : step.duration_ms + 1000 + below(r, 1000);
        }
}

/* A firewall that reloads refuses new connections for less than M. That happens again, up to three minutes later. */
static void plan_brief_refusal(struct schedule *r, struct event *e)
{
        struct event again;

        e->duration_ms = 1 + below(r, SIM_M(r) - 1);
        again = *e;
        again.begin_ms += e->duration_ms + SIM_M(r) + below(r, one_in(r, 4) ? 180000 : 10000);
        (void)add(r, e, FAULT_NO_FORWARDING, 0);
        (void)add(r, &again, FAULT_NO_FORWARDING, 0);
}

/* ---- Links ---- */

static unsigned draw_flapping(struct schedule *r, struct event *e)
{
        if (!one_in(r, 4))
                return 0;
        e->duration_ms = 100 + below(r, 3000);
        return 1 + (unsigned)below(r, 4);
}

static void plan_carrier_loss(struct schedule *r, struct event *e)
{
        const unsigned repeats = draw_flapping(r, e);

        add(r, e, FAULT_NO_CARRIER, 0)->repeats = repeats;
}

static void plan_link_drop(struct schedule *r, struct event *e)
{
        const unsigned repeats = draw_flapping(r, e);
        const uint64_t direction = below(r, 4);

        if (direction != 0)
                add(r, e, FAULT_NO_TX, 0)->repeats = repeats;
        if (direction != 1)
                add(r, e, FAULT_NO_RX, 0)->repeats = repeats;
}

/* A bad cable is down and up for random times. Each cable has its own limits for them, so that some are mostly down. */
static void plan_flapping(struct schedule *r, struct event *e)
{
        const uint64_t down_limits[] = { 2 * SIM_T(r), SIM_M(r), SIM_M(r), 12000 };
        const uint64_t up_limits[] = { 500, 2000, 8000, 45000 };
        const uint64_t down_ms = down_limits[below(r, ARRAY_LEN(down_limits))];
        const uint64_t up_ms = up_limits[below(r, ARRAY_LEN(up_limits))];
        const bool keeps_carrier = one_in(r, 2);
        struct event outage = *e;

        for (unsigned i = 0; i < FAULTS_MAX / 2 && outage.begin_ms < e->begin_ms + FLAPPING_MS; i++) {
                outage.duration_ms = 1 + below(r, down_ms);
                (void)add(r, &outage, keeps_carrier ? FAULT_NO_TX : FAULT_NO_CARRIER, 0);
                if (keeps_carrier)
                        (void)add(r, &outage, FAULT_NO_RX, 0);
                e->duration_ms = outage.begin_ms + outage.duration_ms - e->begin_ms;
                outage.begin_ms += outage.duration_ms + 1 + below(r, up_ms);
        }
}

static void plan_partition(struct schedule *r, struct event *e)
{
        e->nodes = pick_nodes(r);
        (void)add(r, e, FAULT_LAN_PARTITION, 0);
}

/* A hypervisor with several nodes and another host loses its uplink. */
static void plan_hypervisor(struct schedule *r, struct event *e)
{
        e->nodes = pick_nodes(r);
        add(r, e, FAULT_LAN_PARTITION, 0)->neighbor = true;
        (void)add(r, e, FAULT_MANAGEMENT_PARTITION, 0);
}

/* The ports return one by one. Nodes on a virtual switch keep their carrier. */
static void plan_switch_reboot(struct schedule *r, struct event *e)
{
        const uint64_t spread_ms = 1 + below(r, 6000);
        const enum fault_kind kind = one_in(r, 3) ? FAULT_LAN_PARTITION : FAULT_NO_CARRIER;
        struct event port = *e;

        e->nodes = 0;
        for (unsigned k = 0; k < MIN(r->cluster.n, (unsigned)STEPS_MAX); k++) {
                port.nodes = mask_of(k);
                e->nodes |= port.nodes;
                (void)add(r, &port, kind, below(r, spread_ms));
        }
        port.nodes = 0;
        add(r, &port, kind, below(r, spread_ms))->neighbor = true;
        if (one_in(r, 2))
                add(r, &port, kind, below(r, spread_ms))->gateway_port = true;
}

/* The switch of the standbys drops its ports, and its uplink returns later. Their default route is learned from the
 * router, so it is away meanwhile. */
static void plan_lost_route(struct schedule *r, struct event *e)
{
        const uint64_t uplink_ms = 1 + below(r, 25000);

        e->nodes = ALL_NODES;
        for (unsigned vip = 0; vip < r->cluster.n_vips; vip++)
                e->nodes &= ~mask_of(r->cluster.clients[vip].at);
        e->duration_ms = 1 + below(r, 4000);
        (void)add(r, e, FAULT_NO_CARRIER, 0);
        add(r, e, FAULT_LAN_PARTITION, uplink_ms)->neighbor = one_in(r, 2);
        (void)add(r, e, FAULT_NO_DEFAULT_ROUTE, uplink_ms + below(r, 3000));
}

/* A cable is out for longer than the speakers remember a node that has gone. */
static void plan_long_outage(struct schedule *r, struct event *e)
{
        e->duration_ms += HOUR_MS + 60000;
        (void)add(r, e, FAULT_NO_CARRIER, 0);
}

static void plan_gossip_cut(struct schedule *r, struct event *e)
{
        e->nodes = one_in(r, 3) ? pick_nodes(r) : e->nodes;
        add(r, e, FAULT_GOSSIP_CUT, 0)->value = one_in(r, 2) ? 0 : 1 + (unsigned)below(r, 2);
}

static void plan_latency(struct schedule *r, struct event *e)
{
        add(r, e, FAULT_LATENCY, 0)->value = r->cluster.failover_ms * (one_in(r, 2) ? 3 : 1) / 8;
}

/* ---- The API ---- */

/* Some speakers may learn of the event late, or only when it has ended. */
static void delay_watches(struct schedule *r, const struct event *e)
{
        struct event late = *e;

        late.nodes = one_in(r, 2) ? e->nodes : pick_nodes(r);
        switch (below(r, 4)) {
        case 0: (void)add(r, &late, FAULT_NO_API, below(r, 2000)); break;
        case 1: add(r, &late, FAULT_API_LAG, 1)->value = (unsigned)below(r, 8000); break;
        default: break;
        }
}

static void plan_exclusion(struct schedule *r, struct event *e)
{
        delay_watches(r, e);
        (void)add(r, e, FAULT_EXCLUSION, 0);
}

static void plan_preference(struct schedule *r, struct event *e)
{
        delay_watches(r, e);
        (void)add(r, e, FAULT_PREFERENCE, 0);
}

/* The late speakers miss the deletion, or the return of the VIP. */
static void plan_deletion(struct schedule *r, struct event *e)
{
        struct event late = *e;

        late.begin_ms += one_in(r, 2) ? e->duration_ms : 0;
        delay_watches(r, &late);
        add(r, e, FAULT_DELETION, 0)->services = 1u << below(r, r->cluster.n_vips);
}

/* ---- The Pods of Services ---- */

static void plan_overload(struct schedule *r, struct event *e)
{
        struct fault *f;

        e->nodes = ALL_NODES;
        f = add(r, e, FAULT_PODS, 0);
        f->value = SIM_POD_FULL;
        f->services = one_in(r, 2) ? ALL_SERVICES : 1u << pick_service(r);
}

static void plan_pod_failure(struct schedule *r, struct event *e)
{
        struct fault *f;

        e->nodes = one_in(r, 3) ? pick_nodes(r) : e->nodes;
        f = add(r, e, FAULT_PODS, 0);
        f->value = SIM_POD_REFUSES + (unsigned)below(r, 3);
        f->services = one_in(r, 2) ? ALL_SERVICES : 1u << pick_service(r);
}

/* A Pod is replaced on another node. */
static void plan_pod_move(struct schedule *r, struct event *e)
{
        const unsigned services = 1u << pick_service(r);
        struct event target = *e;

        target.nodes = mask_of((unsigned)below(r, MIN(r->cluster.n, (unsigned)SIM_POD_NODES)));
        delay_watches(r, e);
        add(r, e, FAULT_PODS_REMOVED, 0)->services = services;
        add(r, &target, FAULT_PODS_ADDED, 0)->services = services;
}

static void plan_pod_rollout(struct schedule *r, struct event *e)
{
        const unsigned services = 1u << pick_service(r);
        const uint64_t first = below(r, r->cluster.n);
        struct event step = *e;

        step.duration_ms = 500 + below(r, 4000);
        for (unsigned i = 0; i < MIN(r->cluster.n, (unsigned)STEPS_MAX); i++) {
                step.nodes = mask_of((unsigned)((first + i) % r->cluster.n));
                add(r, &step, FAULT_PODS_REMOVED, 0)->services = services;
                step.begin_ms += step.duration_ms + 1000 + below(r, 1000);
        }
}

static const struct {
        const char *name;
        void (*plan)(struct schedule *r, struct event *e);
        enum fault_kind fault; /* The only fault of an event without `plan`. */
} kinds[N_EVENT_KINDS] = {
        [EVENT_POWER_LOSS] = { "power loss", .plan = plan_power_loss },
        [EVENT_REBOOT] = { "reboot", .plan = plan_reboot },
        [EVENT_HANG] = { "hang", .plan = plan_hang },
        [EVENT_CRASH] = { "crash", .plan = plan_crash },
        [EVENT_PAUSE] = { "pause", .fault = FAULT_SIGSTOP },
        [EVENT_LIVENESS_PROBE] = { "failed liveness probe", .fault = FAULT_SIGTERM },
        [EVENT_REPLACEMENT] = { "replacement", .plan = plan_replacement },
        [EVENT_DRAIN] = { "drain", .plan = plan_drain },
        [EVENT_ROLLING_UPDATE] = { "rolling update", .plan = plan_rolling_update },
        [EVENT_CARRIER_LOSS] = { "carrier loss", .plan = plan_carrier_loss },
        [EVENT_ADDRESS_LOSS] = { "address loss", .fault = FAULT_NO_ADDRESS },
        [EVENT_LINK_DROP] = { "link drop", .plan = plan_link_drop },
        [EVENT_PARTITION] = { "partition", .plan = plan_partition },
        [EVENT_HYPERVISOR] = { "hypervisor", .plan = plan_hypervisor },
        [EVENT_SWITCH_REBOOT] = { "switch reboot", .plan = plan_switch_reboot },
        [EVENT_ISOLATED_PORTS] = { "isolated ports", .fault = FAULT_ISOLATED_PORTS },
        [EVENT_GOSSIP_CUT] = { "gossip cut", .plan = plan_gossip_cut },
        [EVENT_MANAGEMENT_DOWN] = { "management down", .fault = FAULT_NO_MANAGEMENT },
        [EVENT_NO_FORWARDING] = { "no forwarding", .fault = FAULT_NO_FORWARDING },
        [EVENT_LATENCY] = { "latency", .plan = plan_latency },
        [EVENT_LOSS] = { "loss", .fault = FAULT_LOSS },
        [EVENT_ROUTER_DOWN] = { "router down", .fault = FAULT_ROUTER_DOWN },
        [EVENT_API_CUT] = { "API cut", .fault = FAULT_NO_API },
        [EVENT_API_DOWN] = { "API down", .fault = FAULT_API_DOWN },
        [EVENT_EXCLUSION] = { "exclusion", .plan = plan_exclusion },
        [EVENT_PREFERENCE] = { "preference", .plan = plan_preference },
        [EVENT_DELETION] = { "deletion", .plan = plan_deletion },
        [EVENT_OVERLOAD] = { "overload", .plan = plan_overload },
        [EVENT_POD_FAILURE] = { "Pod failure", .plan = plan_pod_failure },
        [EVENT_POD_MOVE] = { "Pod move", .plan = plan_pod_move },
        [EVENT_POD_ROLLOUT] = { "Pod rollout", .plan = plan_pod_rollout },
        [EVENT_LOST_ROUTE] = { "lost route", .plan = plan_lost_route },
        [EVENT_LONG_OUTAGE] = { "long outage", .plan = plan_long_outage },
        [EVENT_BRIEF_REFUSAL] = { "brief refusal", .plan = plan_brief_refusal },
        [EVENT_FREEZE] = { "freeze", .plan = plan_freeze },
        [EVENT_FLAPPING] = { "flapping link", .plan = plan_flapping },
};

const char *event_name(enum event_kind kind)
{
        return kinds[kind].name;
}

static bool is_possible(const struct schedule *r, enum event_kind kind)
{
        switch (kind) {
        case EVENT_MANAGEMENT_DOWN:
        case EVENT_ISOLATED_PORTS: return r->cluster.management;
        case EVENT_ADDRESS_LOSS: return !r->cluster.unaddressed;
        case EVENT_LOSS: /* Mutual suspicion in a large cluster takes minutes to simulate. */
                return r->cluster.n < SIM_FAILOVER_LARGE;
        default: return true;
        }
}

enum event_kind event_pick(struct schedule *r)
{
        enum event_kind kind;

        do
                kind = one_in(r, 16) ? EVENT_POWER_LOSS : (enum event_kind)below(r, N_RANDOM_EVENT_KINDS);
        while (!is_possible(r, kind));
        return kind;
}

/* The durations lie around each timing of the rules: T, M, the restart grace, and the time until a Node is NotReady. */
static uint64_t draw_duration_ms(struct schedule *r)
{
        const uint64_t limits[] = { SIM_T(r), 3 * SIM_T(r) + 2000, 8000, 12000, 25000 };

        return 1 + below(r, one_in(r, 30) ? 70000 : limits[below(r, ARRAY_LEN(limits))]);
}

const struct event *event_plan(struct schedule *r, enum event_kind kind, uint64_t begin_ms)
{
        struct event *e = &r->events[r->n_events++];

        assert(r->n_events <= EVENTS_MAX);
        *e = (struct event){ .kind = kind, .nodes = pick_node(r), .begin_ms = begin_ms };
        e->duration_ms = draw_duration_ms(r);
        if (kinds[kind].plan)
                kinds[kind].plan(r, e);
        else
                (void)add(r, e, kinds[kind].fault, 0);
        return e;
}
