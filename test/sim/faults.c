/* SPDX-License-Identifier: Apache-2.0 */
/* Begins and ends the faults of an episode at their times; see schedule.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "test/sim/internal.h"
#include "test/sim/schedule.h"

constexpr int LOSS_OF_1000 = 300;

static const struct {
        const char *name;
        bool is_flag;
        size_t offset; /* Of the flag in struct sim_host. */
} kinds[N_FAULT_KINDS] = {
        [FAULT_NO_POWER] = { "no power", true, offsetof(struct sim_host, off) },
        [FAULT_SIGKILL] = { "SIGKILL", true, offsetof(struct sim_host, killed) },
        [FAULT_SIGTERM] = { "SIGTERM", true, offsetof(struct sim_host, terminated) },
        [FAULT_SIGSTOP] = { "SIGSTOP", true, offsetof(struct sim_host, paused) },
        [FAULT_POD_DELETED] = { "speaker Pod deleted", true, offsetof(struct sim_host, pod_deleted) },
        [FAULT_NO_KUBELET] = { "no kubelet", true, offsetof(struct sim_host, no_kubelet) },
        [FAULT_NO_CARRIER] = { "no carrier", true, offsetof(struct sim_host, no_carrier) },
        [FAULT_NO_ADDRESS] = { "no address", true, offsetof(struct sim_host, no_address) },
        [FAULT_NO_DEFAULT_ROUTE] = { "no default route", true, offsetof(struct sim_host, no_default_route) },
        [FAULT_NO_TX] = { "no sending", true, offsetof(struct sim_host, no_tx) },
        [FAULT_NO_RX] = { "no receiving", true, offsetof(struct sim_host, no_rx) },
        [FAULT_NO_MANAGEMENT] = { "no management", true, offsetof(struct sim_host, no_management) },
        [FAULT_NO_FORWARDING] = { "no forwarding", true, offsetof(struct sim_host, no_forwarding) },
        [FAULT_NO_API] = { "no API", true, offsetof(struct sim_host, no_api) },
        [FAULT_LAN_PARTITION] = { .name = "LAN partition" },
        [FAULT_MANAGEMENT_PARTITION] = { .name = "management partition" },
        [FAULT_LATENCY] = { .name = "latency" },
        [FAULT_API_LAG] = { .name = "API lag" },
        [FAULT_PODS] = { .name = "Pod state" },
        [FAULT_PODS_ADDED] = { .name = "Pods added" },
        [FAULT_PODS_REMOVED] = { .name = "Pods removed" },
        [FAULT_GOSSIP_CUT] = { .name = "gossip cut" },
        [FAULT_ISOLATED_PORTS] = { .name = "isolated ports" },
        [FAULT_LOSS] = { .name = "loss" },
        [FAULT_ROUTER_DOWN] = { .name = "router down" },
        [FAULT_API_DOWN] = { .name = "API down" },
        [FAULT_CORDON] = { .name = "cordon" },
        [FAULT_EXCLUSION] = { .name = "exclusion" },
        [FAULT_PREFERENCE] = { .name = "preference" },
        [FAULT_DELETION] = { .name = "deletion" },
};

static bool is_active(const struct fault *f)
{
        return f->n_changes % 2 == 1;
}

static bool affects(const struct schedule *r, const struct fault *f, unsigned k)
{
        if (k < r->cluster.n)
                return sim_bit(f->nodes, k);
        return k == r->cluster.n ? f->gateway_port : f->neighbor;
}

static void set_pods(struct sim_host *h, const struct fault *f)
{
        for (unsigned i = 0; i < SIM_SERVICES; i++)
                if (sim_bit(f->services, i))
                        h->pods[i] = MAX(h->pods[i], (enum sim_pod_state)f->value);
}

static void add_to_host(const struct schedule *r, const struct fault *f, struct sim_host *h)
{
        const unsigned side = 1 + (unsigned)(f - r->faults);

        if (kinds[f->kind].is_flag)
                *((bool *)h + kinds[f->kind].offset) = true;
        switch (f->kind) {
        case FAULT_LAN_PARTITION: h->side = h->side * (FAULTS_MAX + 1) + side; break;
        case FAULT_MANAGEMENT_PARTITION:
                h->management_side = h->management_side * (FAULTS_MAX + 1) + side;
                break;
        case FAULT_LATENCY: h->latency_ms = f->value; break;
        case FAULT_API_LAG: h->api_lag_ms = f->value; break;
        case FAULT_PODS: set_pods(h, f); break;
        case FAULT_PODS_ADDED: h->added_pods |= f->services; break;
        case FAULT_PODS_REMOVED: h->removed_pods |= f->services; break;
        default: break;
        }
}

static void add_to_cluster(struct sim_failover *cluster, const struct fault *f)
{
        switch (f->kind) {
        case FAULT_ISOLATED_PORTS: cluster->isolated_ports = true; break;
        case FAULT_LOSS: cluster->s->loss = LOSS_OF_1000; break;
        case FAULT_ROUTER_DOWN: cluster->router_down = true; break;
        case FAULT_API_DOWN: cluster->api_down = true; break;
        case FAULT_CORDON: cluster->api.cordoned |= f->nodes; break;
        case FAULT_EXCLUSION: cluster->api.excluded |= f->nodes; break;
        case FAULT_PREFERENCE: cluster->api.preferred |= f->nodes; break;
        case FAULT_DELETION: cluster->api.deleted |= f->services; break;
        default: break;
        }
}

static void apply_to_host(struct schedule *r, unsigned k)
{
        struct sim_host h = k == r->broken_node ? r->broken_host : (struct sim_host){};

        for (const struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                if (is_active(f) && affects(r, f, k))
                        add_to_host(r, f, &h);
        sim_failover_set_host(&r->cluster, k, &h);
}

static void note_connection(struct sim_failover *cluster, unsigned k)
{
        struct sim_node_state *node = &cluster->nodes[k];
        const bool connected = sim_lan_connects(cluster, k, cluster->n);

        if (connected && node->disconnected)
                node->connected_ms = cluster->s->now_ms;
        node->disconnected = !connected;
}

void faults_apply(struct schedule *r)
{
        struct sim_failover *cluster = &r->cluster;
        const struct sim_api was = cluster->api;

        cluster->api.cordoned = cluster->api.excluded = cluster->api.preferred = cluster->api.deleted = 0;
        cluster->api_down = r->api_outage;
        cluster->router_down = false;
        cluster->isolated_ports = r->base_isolated;
        r->s->loss = r->base_loss;
        for (const struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                if (is_active(f))
                        add_to_cluster(cluster, f);
        cluster->api.used &= ~cluster->api.deleted;
        for (unsigned k = 0; k < cluster->n + 2; k++)
                apply_to_host(r, k);
        for (unsigned k = 0; k < cluster->n; k++)
                note_connection(cluster, k);
        pauses_observe(r);
        if (memcmp(&was, &cluster->api, sizeof(was)) != 0)
                sim_api_changed(cluster);
        r->changed_ms = r->s->now_ms;
        schedule_observe(r);
}

static void toggle_gossip_cut(struct schedule *r, struct fault *f)
{
        bool *in_a;

        if (!is_active(f)) {
                sim_heal(r->s, f->cut);
                return;
        }
        in_a = xcalloc(r->cluster.n, sizeof(bool));
        for (unsigned k = 0; k < r->cluster.n; k++)
                in_a[k] = sim_bit(f->nodes, k) != (f->value == 2);
        f->cut = sim_cut(r->s, in_a, f->value == 0, true, !schedule_one_in(r, 4));
        free(in_a);
}

static void toggle(struct schedule *r, struct fault *f)
{
        f->n_changes++;
        if (r->s->trace)
                printf("%8.3f -- %s of %s, nodes %#" PRIx64 "%s%s, Services %#x, value %u\n",
                        (double)r->s->now_ms / 1000, is_active(f) ? "begin" : "end", kinds[f->kind].name,
                        f->nodes, f->gateway_port ? " and the gateway" : "",
                        f->neighbor ? " and the neighbor" : "", f->services, f->value);
        if (f->kind == FAULT_GOSSIP_CUT)
                toggle_gossip_cut(r, f);
}

static uint64_t next_change_ms(const struct fault *f)
{
        return f->n_changes < 2 * (f->repeats + 1) ? f->begin_ms + f->n_changes * f->duration_ms : UINT64_MAX;
}

void faults_run(struct schedule *r)
{
        while (!r->failed) {
                uint64_t at_ms = UINT64_MAX;

                for (const struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                        at_ms = MIN(at_ms, next_change_ms(f));
                if (at_ms == UINT64_MAX)
                        return;
                schedule_run(r, at_ms);
                for (struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                        if (next_change_ms(f) == at_ms)
                                toggle(r, f);
                faults_apply(r);
        }
}

bool faults_include(const struct schedule *r, enum fault_kind kind)
{
        for (const struct fault *f = r->faults; f < r->faults + r->n_faults; f++)
                if (f->kind == kind)
                        return true;
        return false;
}
