/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of Kubernetes around the simulated speakers: the kubelets, which start the speakers and report on Pods; the
 * controllers for Nodes and EndpointSlices; and kube-proxy, which copies the endpoints into each node's NAT rules. */
#include <string.h>

#include "test/sim/failover.h"

/* Longest time that a speaker takes to exit, as in speaker/layer2/dataplane/membership.c. */
constexpr int LEAVE_MS = 1200;
constexpr int POLL_MS = 10; /* Interval at which starting and leaving speakers are looked at. */
constexpr int REPORT_MIN_MS = 200; /* A kubelet reports a change of a container within these bounds. */
constexpr int REPORT_MAX_MS = 900;
constexpr int NOT_READY_MS = 40000; /* The default of --node-monitor-grace-period before Kubernetes 1.32. */

static void wake_at(struct sim_failover *cluster, uint64_t at_ms)
{
        cluster->kubelets_ms = MIN(cluster->kubelets_ms, at_ms);
}

/* ---- The speaker's container ---- */

static bool has_finished_leaving(const struct sim_failover *cluster, unsigned k)
{
        const struct sim_failover_member *m = cluster->members[k];

        return m && m->leaving_ms && sim_is_running(cluster->s, k) &&
                swim_leave_done(cluster->s->nodes[k].swim) &&
                (failover_is_idle(m->failover) || cluster->s->now_ms - m->leaving_ms >= LEAVE_MS);
}

static bool may_start(const struct sim_failover *cluster, unsigned k)
{
        const struct sim_node_state *node = &cluster->nodes[k];

        return !cluster->members[k] && node->start_ms && !node->host.paused &&
                sim_control_can_start(cluster, k);
}

static void start_speaker(struct sim_failover *cluster, unsigned k)
{
        struct sim_node_state *node = &cluster->nodes[k];
        const uint64_t uid = node->reported.speaker.uid;

        node->pod = (struct failover_pod){ .uid = uid,
                .restart_count = node->pod.uid == uid ? node->pod.restart_count + 1 : 0 };
        node->start_ms = 0;
        sim_start(cluster->s, k);
        cluster->started_ms = cluster->s->now_ms;
}

static void run_speaker(struct sim_failover *cluster, unsigned k)
{
        struct sim_node_state *node = &cluster->nodes[k];
        bool changing;

        if (has_finished_leaving(cluster, k))
                sim_crash(cluster->s, k);
        node->pod.ended = !cluster->members[k];
        if (may_start(cluster, k))
                start_speaker(cluster, k);
        changing = node->start_ms || (cluster->members[k] && cluster->members[k]->leaving_ms);
        if (changing)
                wake_at(cluster, cluster->s->now_ms + POLL_MS);
}

/* ---- Reports ---- */

static struct sim_pod_status true_status(const struct sim_failover *cluster, unsigned k)
{
        const struct sim_node_state *node = &cluster->nodes[k];
        /* The kubelet says nothing about a new Pod until its container starts. */
        struct sim_pod_status status = {
                .speaker = node->pod.uid == node->reported.speaker.uid ? node->pod : node->reported.speaker
        };

        for (unsigned i = 0; i < SIM_SERVICES; i++)
                status.ready |= (unsigned)(sim_has_pod(cluster, i, k) && node->host.pods[i] != SIM_POD_GONE)
                        << i;
        return status;
}

static bool status_equal(const struct sim_pod_status *a, const struct sim_pod_status *b)
{
        return a->ready == b->ready && a->speaker.ended == b->speaker.ended &&
                a->speaker.restart_count == b->speaker.restart_count;
}

static bool kubelet_works(const struct sim_failover *cluster, unsigned k)
{
        return !cluster->nodes[k].host.no_kubelet && sim_api_reaches(cluster, k);
}

static void report(struct sim_failover *cluster, unsigned k)
{
        struct sim_node_state *node = &cluster->nodes[k];
        const struct sim_pod_status status = true_status(cluster, k);
        const bool has_news = kubelet_works(cluster, k) && !status_equal(&status, &node->reported);

        if (!has_news) {
                node->report_ms = 0;
                return;
        }
        if (node->report_ms == 0)
                node->report_ms = cluster->s->now_ms + REPORT_MIN_MS +
                        rng_below(&cluster->rng, REPORT_MAX_MS - REPORT_MIN_MS);
        if (cluster->s->now_ms < node->report_ms) {
                wake_at(cluster, node->report_ms);
                return;
        }
        node->reported = status;
        node->report_ms = 0;
}

/* ---- Controllers ---- */

static bool is_ready(struct sim_failover *cluster, unsigned k)
{
        struct sim_node_state *node = &cluster->nodes[k];
        const bool renews = kubelet_works(cluster, k) || cluster->api_down;

        if (renews) {
                node->lease_ms = 0;
                return true;
        }
        if (node->lease_ms == 0)
                node->lease_ms = cluster->s->now_ms;
        if (cluster->s->now_ms >= node->lease_ms + NOT_READY_MS)
                return false;
        wake_at(cluster, node->lease_ms + NOT_READY_MS);
        return true;
}

static void update_endpoints(struct sim_failover *cluster)
{
        for (unsigned i = 0; i < SIM_SERVICES; i++) {
                uint64_t nodes = 0;

                for (unsigned k = 0; k < MIN(cluster->n, (unsigned)SIM_POD_NODES); k++)
                        nodes |= (uint64_t)(sim_bit(cluster->nodes[k].reported.ready, i) &&
                                         sim_has_pod(cluster, i, k))
                                << k;
                cluster->api.endpoints[i] = nodes & ~cluster->api.not_ready;
        }
}

static void run_controllers(struct sim_failover *cluster)
{
        const struct sim_api was = cluster->api;

        cluster->api.not_ready = 0;
        for (unsigned k = 0; k < MIN(cluster->n, (unsigned)SIM_POD_NODES); k++)
                cluster->api.not_ready |= (uint64_t)!is_ready(cluster, k) << k;
        update_endpoints(cluster);
        if (memcmp(&was, &cluster->api, sizeof(was)) != 0)
                sim_api_changed(cluster);
}

static void run_kube_proxy(struct sim_failover *cluster, unsigned k)
{
        memcpy(cluster->nodes[k].endpoints, cluster->api.endpoints, sizeof(cluster->api.endpoints));
}

void sim_kubelets_run(struct sim_failover *cluster)
{
        cluster->kubelets_ms = UINT64_MAX;
        for (unsigned k = 0; k < cluster->n; k++) {
                run_speaker(cluster, k);
                report(cluster, k);
        }
        run_controllers(cluster);
        for (unsigned k = 0; k < cluster->n; k++)
                if (kubelet_works(cluster, k))
                        run_kube_proxy(cluster, k);
}

void sim_kubelets_init(struct sim_failover *cluster)
{
        for (unsigned i = 0; i < SIM_FAILOVER_VIPS; i++)
                if (cluster->services[i].nodes == 0)
                        cluster->services[i].nodes = UINT64_MAX;
        for (unsigned k = 0; k < cluster->n; k++)
                cluster->nodes[k].reported = true_status(cluster, k);
        update_endpoints(cluster);
        for (unsigned k = 0; k < cluster->n; k++)
                run_kube_proxy(cluster, k);
        cluster->kubelets_ms = UINT64_MAX;
}
