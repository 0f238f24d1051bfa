/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what the control loop gives an announcer. A stub runs beside layer 2, whose memberlist never joins. */
#include <stdio.h>
#include <string.h>

#include "common/runtime/log.h"
#include "speaker/control/loop.h"
#include "speaker/layer2/control/l2control.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

#define SERVICES "/api/v1/services"

static struct fixture {
        uv_loop_t loop;
        struct fake_kube *api;
        struct kube *kube;
        struct metrics *reg;
        struct control *control;
        struct l2control *l2;
        const struct control_host *host;
        struct view_slots slots;
        struct buf calls;
        unsigned n_l2_leaves, n_left, n_config_checks;
} f;

static int stub_open(void *, const struct control_host *host)
{
        f.host = host;
        f.slots = view_reserve_slots(host->view, sizeof(unsigned), sizeof(unsigned));
        return 0;
}

static void stub_close(void *, struct closer *)
{
}

static void on_object(void *, const struct resource_type *, const struct object *, const struct object *)
{
}

static void on_synced(void *)
{
        buf_adds(&f.calls, "synced;");
}

static void on_pod_uid(void *, const char *)
{
}

/* The slots count how often the Service and its first claim have been presented. */
static void update(void *, const struct view_change *c)
{
        unsigned *service = view_service_slot(f.slots, c->service),
                 *claim = view_claim_slot(f.slots, c->service->claims);

        buf_addf(&f.calls, "update %u/%u lost=%d here=%zu;", ++*service, ++*claim, c->lost != nullptr,
                view_count_endpoints(c->service, "n1"));
}

static void withdraw(void *, const struct view_change *c)
{
        buf_addf(&f.calls, "withdraw %s lost=%d;", announce_reason_name(c->reason), c->lost != nullptr);
}

static void ignore(void *)
{
}

static uint64_t deadline(const void *)
{
        return UINT64_MAX;
}

static void check_config(void *, struct buf *errors)
{
        f.n_config_checks++;
        buf_adds(errors, "stub error");
}

static struct control_readiness ready(const void *)
{
        return (struct control_readiness){ .is_ready = true, .problem = "stub problem" };
}

static void leave(void *self)
{
        control_find_successor(f.control, self);
}

static void on_successor(void *self, bool)
{
        control_left(f.control, self);
}

static void on_peers(void *, const struct ip *, size_t, size_t)
{
}

static void on_l2_leave(void *, bool)
{
        f.n_l2_leaves++;
}

static void on_left(void *)
{
        f.n_left++;
}

static void put_service(unsigned octet)
{
        char json[256];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"web\",\"namespace\":\"default\"},\"spec\":{\"type\":\"LoadBalancer\"},"
                "\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"192.0.2.%u\"}]}}}",
                octet);
        fake_kube_put(f.api, SERVICES, json);
}

static void expect_calls(const char *want)
{
        fake_run_for(&f.loop, 500);
        ck_assert_str_eq(buf_str(&f.calls), want);
        buf_reset(&f.calls);
}

static void setup(void)
{
        static const struct control_announcer_ops ops = { stub_open, stub_close, on_object, on_synced,
                on_pod_uid, ignore, update, withdraw, ignore, deadline, check_config, ready, leave,
                on_successor, nullptr };
        struct control_announcer announcers[2] = { [1] = { &ops, &f } };

        f = (struct fixture){};
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&f.loop), 0);
        f.reg = metrics_new();
        f.api = fake_kube_new(&f.loop);
        f.kube = connect_kube(&f.loop, fake_kube_url(f.api), nullptr, f.reg);
        put_service(1);
        f.l2 = l2control_new(&(struct l2control_conf){ .state_file_path = "",
                .use_memberlist = true,
                .ml_labels = "app=metallb",
                .awaits_successor = true,
                .on_synced = ignore,
                .on_peers = on_peers,
                .on_successor = on_l2_leave });
        announcers[0] = l2control_announcer(f.l2);
        ck_assert_int_eq(control_new(&f.control,
                                 &(struct control_conf){ .kube = f.kube,
                                         .reg = f.reg,
                                         .ns = "lb",
                                         .node = "n1",
                                         .pod = "speaker-x",
                                         .pod_labels = "app=metallb",
                                         .lb_class = "",
                                         .announcers = announcers,
                                         .n_announcers = 2 }),
                0);
        expect_calls("synced;update 1/1 lost=0 here=0;");
}

static void teardown(void)
{
        control_close(f.control, ignore, nullptr);
        fake_run_for(&f.loop, 100);
        kube_close(f.kube, ignore, nullptr);
        fake_kube_close(f.api);
        fake_finish_loop(&f.loop);
        l2control_free(f.l2);
        metrics_free(f.reg);
        buf_fini(&f.calls);
}

TEST(services_are_presented_without_memberlist)
{
        fake_kube_put(f.api, "/apis/discovery.k8s.io/v1/endpointslices",
                "{\"metadata\":{\"name\":\"x\",\"namespace\":\"default\",\"labels\":{\"kubernetes.io/service-name\":\"web\"}},"
                "\"endpoints\":[{\"nodeName\":\"n1\"},{\"nodeName\":\"n1\"},{\"nodeName\":\"n2\"}]}");
        expect_calls("update 2/2 lost=0 here=2;");
        put_service(2);
        expect_calls("update 3/1 lost=1 here=2;");
        fake_kube_put(f.api, "/api/v1/nodes", "{\"metadata\":{\"name\":\"n1\"}}");
        expect_calls("update 4/2 lost=0 here=2;");
        view_present_all(f.host->view);
        control_schedule(f.control);
        expect_calls("update 5/3 lost=0 here=2;");
        fake_kube_remove(f.api, SERVICES, "default", "web");
        expect_calls("withdraw serviceDeleted lost=1;");
}

static const char *const configured[] = { "/apis/metallb.io/v1beta1/namespaces/lb/ipaddresspools",
        "/apis/metallb.io/v1beta1/namespaces/lb/l2advertisements" };

/* Writes an object that both kinds accept, and returns how often the configuration is then checked. */
static unsigned count_checks(const char *collection, const char *metadata, unsigned assigned)
{
        CLEANUP(buf_fini) struct buf json = {};

        buf_addf(&json,
                "{\"metadata\":{\"name\":\"x\",\"namespace\":\"lb\",\"uid\":\"u\",%s},"
                "\"spec\":{\"addresses\":[\"192.0.2.0/24\"]},\"status\":{\"assignedIPv4\":%u}}",
                metadata, assigned);
        f.n_config_checks = 0;
        fake_kube_put(f.api, collection, buf_str(&json));
        fake_run_for(&f.loop, 500);
        return f.n_config_checks;
}

TEST(status_write_rechecks_nothing, .rows = ARRAY_LEN(configured))
{
        const char *collection = configured[_i];

        ck_assert_uint_eq(count_checks(collection, "\"generation\":1", 0), 1);
        buf_reset(&f.calls);
        ck_assert_uint_eq(count_checks(collection, "\"generation\":1", 1), 0);
        expect_calls("");
        ck_assert_uint_eq(count_checks(collection, "\"generation\":2", 1), 1);
        ck_assert_uint_eq(count_checks(collection,
                                  "\"generation\":2,\"annotations\":{\"metallb.io/avoid-taints\":\"b\"}", 1),
                1);
        f.n_config_checks = 0;
        fake_kube_remove(f.api, collection, "lb", "x");
        fake_run_for(&f.loop, 500);
        ck_assert_uint_eq(f.n_config_checks, 1);
}

TEST(each_announcer_adds_to_readiness_and_errors)
{
        const cJSON *state = fake_kube_get(
                f.api, "/apis/metallb.io/v1beta1/namespaces/lb/configurationstates", "speaker-n1");

        ck_assert(!control_is_ready(f.control, &f.calls));
        ck_assert_str_eq(buf_str(&f.calls), "waiting for the first list of other speakers; stub problem");
        ck_assert_ptr_nonnull(strstr(json_str_at(state, "status.errorSummary", ""), "stub error"));
}

TEST(shutdown_waits_for_every_announcer)
{
        control_leave(f.control, on_left, nullptr);
        fake_run_for(&f.loop, 500);
        ck_assert_uint_eq(f.n_l2_leaves, 1);
        ck_assert_uint_eq(f.n_left, 0);
        l2control_on_dataplane_event(f.l2, &(struct dataplane_event){ .type = DATAPLANE_LEFT });
        ck_assert_uint_eq(f.n_left, 1);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60, .setup = setup, .teardown = teardown);
