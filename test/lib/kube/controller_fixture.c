/* SPDX-License-Identifier: Apache-2.0 */
/* Implements controller_fixture.h. */
#include "test/lib/kube/controller_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "common/runtime/log.h"
#include "test/lib/kube/connect.h"
#include "test/lib/unit.h"

static int inject_fault(void *ctx, const struct fake_cluster_request *q)
{
        struct controller_fixture *s = ctx;

        if (s->faults_left == 0 || (s->method && strcmp(q->method, s->method) != 0) ||
                (s->resource && strcmp(q->resource, s->resource) != 0) ||
                (s->contains && !strstr(q->target, s->contains)))
                return FAKE_CLUSTER_NONE;
        s->faults_left--;
        return s->fault;
}

void controller_fixture_start(struct controller_fixture *s)
{
        const struct manager_conf conf = { .kube = s->k,
                .events = s->events,
                .ns = "lb",
                .lb_class = s->lb_class ? s->lb_class : "",
                .reuse_delay_ms = s->reuse_delay_ms,
                .skip_conflicts = s->skip_conflicts,
                .speakers_disabled = s->speakers_disabled,
                .bgp_disabled = s->bgp_disabled,
                .seed = 7 };

        ck_assert_int_eq(manager_new(&s->r, &conf), 0);
}

void controller_fixture_init(struct controller_fixture *s)
{
        struct kube_limits limits = { .max_in_flight = 32 };

        ck_assert_int_eq(log_set_level("none"), 0);
        *s = (struct controller_fixture){};
        ck_assert_int_eq(uv_loop_init(&s->loop), 0);
        s->api = fake_cluster_new(&s->loop);
        fake_cluster_set_fault(s->api, inject_fault, s);
        s->m = metrics_new();
        s->k = connect_kube(&s->loop, fake_cluster_url(s->api), &limits, s->m);
        s->events = events_new(s->k, "metallb-controller", "h", s->m);
        fake_cluster_put(s->api, "namespaces", "{\"metadata\":{\"name\":\"d\",\"labels\":{\"team\":\"x\"}}}");
        fake_cluster_put(s->api, "nodes",
                "{\"metadata\":{\"name\":\"n1\"},\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":"
                "\"10.0.0.1\"}]}}");
}

void controller_fixture_init_with_pool(struct controller_fixture *s, const char *range)
{
        controller_fixture_init(s);
        controller_fixture_put_pool(s, "p", range);
}

static void on_kube_closed(void *ctx)
{
        struct controller_fixture *s = ctx;

        s->closed = true;
        fake_cluster_close(s->api);
}

static void on_events_closed(void *ctx)
{
        struct controller_fixture *s = ctx;

        kube_close(s->k, on_kube_closed, s);
}

static void on_manager_closed(void *ctx)
{
        struct controller_fixture *s = ctx;

        s->r = nullptr;
        events_close(s->events, on_events_closed, s);
}

void controller_fixture_fini(struct controller_fixture *s)
{
        manager_close(s->r, on_manager_closed, s);
        fake_finish_loop(&s->loop);
        ck_assert(s->closed);
        metrics_free(s->m);
}

static void on_restart_closed(void *ctx)
{
        ((struct controller_fixture *)ctx)->r = nullptr;
}

static bool is_stopped(void *ctx)
{
        return !((struct controller_fixture *)ctx)->r;
}

void controller_fixture_restart(struct controller_fixture *s)
{
        manager_close(s->r, on_restart_closed, s);
        ck_assert(fake_run_until(&s->loop, is_stopped, s));
        controller_fixture_start(s);
}

void controller_fixture_put_pool(struct controller_fixture *s, const char *name, const char *range)
{
        static int generation; /* Every edit gets a new generation. */
        char text[256];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"generation\":%d},\"spec\":{\"addresses\":[\"%s\"]}}",
                name, ++generation, range);
        fake_cluster_put(s->api, "ipaddresspools", text);
}

void controller_fixture_put_service(
        struct controller_fixture *s, const char *name, const char *type, const char *status)
{
        char text[512];

        (void)snprintf(text, sizeof(text),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"d\"},\"spec\":{\"type\":\"%s\",\"clusterIP\":\"10.96.0.1\","
                "\"clusterIPs\":[\"10.96.0.1\"],\"ports\":[{\"port\":80,\"protocol\":\"TCP\"}]},\"status\":%s}",
                name, type, status);
        fake_cluster_put(s->api, "services", text);
}

void controller_fixture_put_services(struct controller_fixture *s, unsigned n)
{
        for (unsigned i = 0; i < n; i++) {
                char name[16];

                (void)snprintf(name, sizeof(name), "s%u", i);
                controller_fixture_put_service(s, name, "LoadBalancer", "{}");
        }
}

const char *service_ip(const struct controller_fixture *s, const char *name)
{
        const cJSON *o = fake_cluster_get(s->api, "services", "d", name);

        return json_str_at(cJSON_GetArrayItem(json_at(o, "status.loadBalancer.ingress"), 0), "ip", "");
}

const char *condition_field(const cJSON *o, const char *type, const char *field)
{
        const cJSON *c;

        cJSON_ArrayForEach (c, json_at(o, "status.conditions")) {
                if (strcmp(json_str_at(c, "type", ""), type) == 0)
                        return json_str_at(c, field, "");
        }
        return "";
}

const char *controller_fixture_allocation_message(const struct controller_fixture *s, const char *name)
{
        return condition_field(
                fake_cluster_get(s->api, "services", "d", name), "metallb.io/IPAllocated", "message");
}

bool controller_fixture_has_ip(void *ctx)
{
        const struct controller_fixture *s = ctx;

        return service_ip(s, s->want_name)[0] != '\0';
}

bool controller_fixture_is_idle(void *ctx)
{
        struct controller_fixture *s = ctx;

        return s->r && manager_is_ready(s->r, nullptr) && manager_pending_count(s->r) == 0;
}

void controller_fixture_wait_idle(struct controller_fixture *s)
{
        ck_assert(fake_run_until(&s->loop, controller_fixture_is_idle, s));
        /* Allow time for the watch events of the controller's own writes, and for pool status updates. */
        fake_run_for(&s->loop, 100);
        ck_assert(fake_run_until(&s->loop, controller_fixture_is_idle, s));
}
