/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of Kubernetes around the simulated speakers: the kubelets, which start the speakers and report on Pods; the
 * controllers for Nodes and EndpointSlices; and kube-proxy, which copies the endpoints into each node's NAT rules. */
#include <string.h>

#include "test/sim/failover.h"

#define LEAVE_MS \
        1200 /* Longest time that a speaker takes to exit, as in speaker/layer2/dataplane/membership.c. */
#define POLL_MS       10 /* Interval at which starting and leaving speakers are looked at. */
#define REPORT_MIN_MS 200 /* A kubelet reports a change of a container within these bounds. */
#define REPORT_MAX_MS 900
#define NOT_READY_MS  40000 /* The default of --node-monitor-grace-period before Kubernetes 1.32. */

static void wake_at(struct sim_failover *d, uint64_t at_ms)
{
        d->kubelets_ms = MIN(d->kubelets_ms, at_ms);
}

/* ---- The speaker's container ---- */

static bool has_finished_leaving(const struct sim_failover *d, unsigned k)
{
        const struct sim_failover_member *m = d->members[k];

        return m && m->leaving_ms && sim_is_running(d->s, k) && swim_leave_done(d->s->nodes[k].swim) &&
                (failover_is_idle(m->failover) || d->s->now_ms - m->leaving_ms >= LEAVE_MS);
}

static bool may_start(const struct sim_failover *d, unsigned k)
{
        const struct sim_node_state *node = &d->nodes[k];

        return !d->members[k] && node->start_ms && !node->host.paused && sim_control_can_start(d, k);
}

static void start_speaker(struct sim_failover *d, unsigned k)
{
        struct sim_node_state *node = &d->nodes[k];
        const uint64_t uid = node->reported.speaker.uid;

        node->pod = (struct failover_pod){ .uid = uid,
                .restart_count = node->pod.uid == uid ? node->pod.restart_count + 1 : 0 };
        node->start_ms = 0;
        sim_start(d->s, k);
        d->started_ms = d->s->now_ms;
}

static void run_speaker(struct sim_failover *d, unsigned k)
{
        struct sim_node_state *node = &d->nodes[k];
        bool changing;

        if (has_finished_leaving(d, k))
                sim_crash(d->s, k);
        node->pod.ended = !d->members[k];
        if (may_start(d, k))
                start_speaker(d, k);
        changing = node->start_ms || (d->members[k] && d->members[k]->leaving_ms);
        if (changing)
                wake_at(d, d->s->now_ms + POLL_MS);
}

/* ---- Reports ---- */

static struct sim_pod_status true_status(const struct sim_failover *d, unsigned k)
{
        const struct sim_node_state *node = &d->nodes[k];
        /* The kubelet says nothing about a new Pod until its container starts. */
        struct sim_pod_status status = {
                .speaker = node->pod.uid == node->reported.speaker.uid ? node->pod : node->reported.speaker
        };

        for (unsigned i = 0; i < SIM_SERVICES; i++)
                status.ready |= (unsigned)(sim_has_pod(d, i, k) && node->host.pods[i] != SIM_POD_GONE) << i;
        return status;
}

static bool status_equal(const struct sim_pod_status *a, const struct sim_pod_status *b)
{
        return a->ready == b->ready && a->speaker.ended == b->speaker.ended &&
                a->speaker.restart_count == b->speaker.restart_count;
}

static bool kubelet_works(const struct sim_failover *d, unsigned k)
{
        return !d->nodes[k].host.no_kubelet && sim_api_reaches(d, k);
}

static void report(struct sim_failover *d, unsigned k)
{
        struct sim_node_state *node = &d->nodes[k];
        const struct sim_pod_status status = true_status(d, k);
        const bool has_news = kubelet_works(d, k) && !status_equal(&status, &node->reported);

        if (!has_news) {
                node->report_ms = 0;
                return;
        }
        if (node->report_ms == 0)
                node->report_ms =
                        d->s->now_ms + REPORT_MIN_MS + rng_below(&d->rng, REPORT_MAX_MS - REPORT_MIN_MS);
        if (d->s->now_ms < node->report_ms) {
                wake_at(d, node->report_ms);
                return;
        }
        node->reported = status;
        node->report_ms = 0;
}

/* ---- Controllers ---- */

static bool is_ready(struct sim_failover *d, unsigned k)
{
        struct sim_node_state *node = &d->nodes[k];
        const bool renews = kubelet_works(d, k) || d->api_down;

        if (renews) {
                node->lease_ms = 0;
                return true;
        }
        if (node->lease_ms == 0)
                node->lease_ms = d->s->now_ms;
        if (d->s->now_ms >= node->lease_ms + NOT_READY_MS)
                return false;
        wake_at(d, node->lease_ms + NOT_READY_MS);
        return true;
}

static void update_endpoints(struct sim_failover *d)
{
        for (unsigned i = 0; i < SIM_SERVICES; i++) {
                uint64_t nodes = 0;

                for (unsigned k = 0; k < MIN(d->n, (unsigned)SIM_POD_NODES); k++)
                        nodes |= (uint64_t)(sim_bit(d->nodes[k].reported.ready, i) && sim_has_pod(d, i, k))
                                << k;
                d->api.endpoints[i] = nodes & ~d->api.not_ready;
        }
}

static void run_controllers(struct sim_failover *d)
{
        const struct sim_api was = d->api;

        d->api.not_ready = 0;
        for (unsigned k = 0; k < MIN(d->n, (unsigned)SIM_POD_NODES); k++)
                d->api.not_ready |= (uint64_t)!is_ready(d, k) << k;
        update_endpoints(d);
        if (memcmp(&was, &d->api, sizeof(was)) != 0)
                sim_api_changed(d);
}

static void run_kube_proxy(struct sim_failover *d, unsigned k)
{
        memcpy(d->nodes[k].endpoints, d->api.endpoints, sizeof(d->api.endpoints));
}

void sim_kubelets_run(struct sim_failover *d)
{
        d->kubelets_ms = UINT64_MAX;
        for (unsigned k = 0; k < d->n; k++) {
                run_speaker(d, k);
                report(d, k);
        }
        run_controllers(d);
        for (unsigned k = 0; k < d->n; k++)
                if (kubelet_works(d, k))
                        run_kube_proxy(d, k);
}

void sim_kubelets_init(struct sim_failover *d)
{
        for (unsigned i = 0; i < SIM_FAILOVER_VIPS; i++)
                if (d->services[i].nodes == 0)
                        d->services[i].nodes = UINT64_MAX;
        for (unsigned k = 0; k < d->n; k++)
                d->nodes[k].reported = true_status(d, k);
        update_endpoints(d);
        for (unsigned k = 0; k < d->n; k++)
                run_kube_proxy(d, k);
        d->kubelets_ms = UINT64_MAX;
}
