/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the control loop against a fake API server. A stub replaces the dataplane thread: the stub records
 * the last desired set and, without memberlist, activates its VIPs at once. The local node is n1, which wins
 * the election for 192.168.1.200 whenever n1 is eligible. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/runtime/log.h"
#include "speaker/control/loop.h"
#include "speaker/layer2/control/l2control.h"
#include "speaker/layer2/control/node_addresses.h"
#include "speaker/layer2/control/speaker_nodes.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

#define CR              "/apis/metallb.io/v1beta1/namespaces/lb/"
#define SERVICE_C       "/api/v1/services"
#define ENDPOINTSLICE_C "/apis/discovery.k8s.io/v1/endpointslices"
#define NODE_C          "/api/v1/nodes"
#define POOL_C          CR "ipaddresspools"
#define L2ADV_C         CR "l2advertisements"
#define L2STATUS_C      CR "servicel2statuses"
#define EVENT_C         "/api/v1/namespaces/default/events"
#define WEB             ((struct ip){ IP_V4, { 192, 168, 1, 200 } })

struct fixture {
        uv_loop_t loop;
        struct fake_kube *api;
        struct kube *kube;
        struct metrics *reg;
        struct control *control;
        struct l2control *l2;
        unsigned n_closed, n_published, n_incomplete;
        bool incomplete; /* The flag of the last desired set. */
        char desired[32768]; /* The desired VIPs, as text. */
        const char *want;
        int log_fd;
        uint32_t grace_ms;
        const char *state_file_path;
        bool use_memberlist;
        unsigned n_api_results;
        bool api_reachable;
        unsigned n_pods, n_own_pods;
        struct failover_pod pod; /* The last Pod of n2 that was reported. */
        bool pod_deleted;
        unsigned n_node_lists;
        char nodes[256]; /* The last list of Node addresses. A "+" marks a Node with a speaker. */
        size_t n_candidates; /* Of the last VIP that was published. */
};

static void on_closed(void *ctx)
{
        struct fixture *r = ctx;

        r->n_closed++;
}

static void send_failover_event(
        struct fixture *r, const struct ip *ip, enum failover_event_type type, enum failover_cause cause)
{
        const enum failover_state state =
                type == FAILOVER_EVENT_CONFLICT ? FAILOVER_BLOCKED : FAILOVER_STANDBY;
        const struct failover_event failover = { .type = type, .ip = *ip, .cause = cause, .state = state };

        l2control_on_dataplane_event(
                r->l2, &(struct dataplane_event){ .type = DATAPLANE_FAILOVER, .failover = &failover });
}

static void on_publish(void *ctx, struct desired *d)
{
        struct fixture *r = ctx;
        char text[IP_TEXT_MAX];

        r->n_published++;
        r->n_incomplete += d->incomplete;
        r->incomplete = d->incomplete;
        /* Partial sets are appended: the tests that are large enough to produce them remove no VIP. */
        if (!d->is_partial)
                r->desired[0] = '\0';
        for (size_t i = 0; i < d->n; i++) {
                (void)snprintf(r->desired + strlen(r->desired), sizeof(r->desired) - strlen(r->desired),
                        "%s%s", *r->desired ? " " : "", ip_format(&d->vips[i].ip, text));
                r->n_candidates = candidate_list_count(d->vips[i].candidates);
                if (!r->use_memberlist && !d->vips[i].probe_first)
                        send_failover_event(
                                r, &d->vips[i].ip, FAILOVER_EVENT_ACQUIRED, FAILOVER_CAUSE_FIRST_USE);
        }
        desired_free(d);
}

/* ---- API objects ---- */

static void put_node(struct fixture *r, const char *name)
{
        char json[256];

        (void)snprintf(json, sizeof(json), "{\"metadata\":{\"name\":\"%s\"}}", name);
        fake_kube_put(r->api, NODE_C, json);
}

static void put_pool(struct fixture *r, const char *name, const char *range)
{
        char json[256];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\"},\"spec\":{\"addresses\":[\"%s\"]}}",
                name, range);
        fake_kube_put(r->api, POOL_C, json);
}

static void put_l2adv(struct fixture *r, const char *name, const char *spec)
{
        char json[512];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\"},\"spec\":%s}", name, spec);
        fake_kube_put(r->api, L2ADV_C, json);
}

static void put_service(struct fixture *r, const char *name, const char *ip)
{
        char json[512];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"default\",\"uid\":\"u\"},\"spec\":{\"type\":\"LoadBalancer\"},"
                "\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"%s\"}]}}}",
                name, ip);
        fake_kube_put(r->api, SERVICE_C, json);
        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s-x\",\"namespace\":\"default\",\"labels\":{\"kubernetes.io/service-name\":"
                "\"%s\"}},\"endpoints\":[{\"nodeName\":\"n2\",\"conditions\":{\"ready\":true}}]}",
                name, name);
        fake_kube_put(r->api, ENDPOINTSLICE_C, json);
}

static void put_basics(struct fixture *r)
{
        put_node(r, "n1");
        put_node(r, "n2");
        put_node(r, "n3");
        put_pool(r, "p", "192.168.1.0/24");
        put_l2adv(r, "a", "{}");
        fake_kube_put(r->api, "/api/v1/namespaces/lb/pods",
                "{\"metadata\":{\"name\":\"speaker-x\",\"namespace\":\"lb\",\"uid\":\"pod-uid\"}}");
}

/* ---- fixture ---- */

static void on_peers(void *, const struct ip *, size_t, size_t)
{
}

static void on_api_checked(void *ctx, bool reachable)
{
        struct fixture *r = ctx;

        r->n_api_results++;
        r->api_reachable = reachable;
}

static void on_pod(void *ctx, const char *node, const struct failover_pod *pod)
{
        struct fixture *r = ctx;

        ck_assert_str_eq(node, "n2");
        r->n_pods++;
        r->pod = *pod;
}

static void on_successor(void *ctx, bool deleted)
{
        struct fixture *r = ctx;

        r->n_own_pods++;
        r->pod_deleted = deleted;
}

static void on_nodes(void *ctx, const struct node_macs_address *v, size_t n)
{
        struct fixture *r = ctx;
        size_t len = 0;

        r->n_node_lists++;
        r->nodes[0] = '\0';
        for (unsigned octet = 0; octet < 256; octet++)
                for (size_t i = 0; i < n; i++)
                        if (v[i].ip.b[3] == octet)
                                len += (size_t)snprintf(r->nodes + len, sizeof(r->nodes) - len, "%s%s=%u ",
                                        v[i].has_speaker ? "+" : "", v[i].node, octet);
}

static void on_synced(void *)
{
}

static void on_left(void *)
{
}

static int start(struct fixture *r, struct control **ret)
{
        struct control_announcer announcer;

        r->l2 = l2control_new(
                &(struct l2control_conf){ .state_file_path = r->state_file_path ? r->state_file_path : "",
                        .use_memberlist = r->use_memberlist,
                        .ml_labels = "app=metallb",
                        .memberlist_family = IP_V4,
                        .on_peers = on_peers,
                        .on_nodes = on_nodes,
                        .on_api_checked = on_api_checked,
                        .on_pod = on_pod,
                        .awaits_successor = true,
                        .on_successor = on_successor,
                        .on_synced = on_synced,
                        .publish = on_publish,
                        .ctx = r });
        announcer = l2control_announcer(r->l2);
        return control_new(ret,
                &(struct control_conf){ .kube = r->kube,
                        .reg = r->reg,
                        .ns = "lb",
                        .node = "n1",
                        .pod = "speaker-x",
                        .pod_labels = r->use_memberlist ? "app=metallb" : "",
                        .lb_class = "",
                        .grace_ms = r->grace_ms,
                        .announcers = &announcer,
                        .n_announcers = 1 });
}

static void fixture_init(struct fixture *r)
{
        char path[] = "/tmp/check_control.XXXXXX";

        *r = (struct fixture){};
        r->log_fd = mkstemp(path);
        ck_assert_int_ge(r->log_fd, 0);
        ck_assert_int_eq(unlink(path), 0);
        log_set_fd(r->log_fd);
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->reg = metrics_new();
        r->api = fake_kube_new(&r->loop);
        r->kube = connect_kube(&r->loop, fake_kube_url(r->api), nullptr, r->reg);
}

static void fixture_start(struct fixture *r)
{
        ck_assert_int_eq(start(r, &r->control), 0);
}

static bool one_closed(void *ctx)
{
        return ((struct fixture *)ctx)->n_closed == 1;
}

static void fixture_stop(struct fixture *r)
{
        r->n_closed = 0;
        control_close(r->control, on_closed, r);
        ck_assert(fake_run_until(&r->loop, one_closed, r));
        r->control = nullptr;
        r->l2 = l2control_free(r->l2);
}

static void fixture_fini(struct fixture *r)
{
        if (r->control)
                fixture_stop(r);
        kube_close(r->kube, on_closed, r);
        fake_kube_close(r->api);
        fake_finish_loop(&r->loop);
        metrics_free(r->reg);
        log_set_fd(1);
        (void)close(r->log_fd);
}

static bool desired_matches(void *ctx)
{
        struct fixture *r = ctx;

        return r->n_published > 0 && strcmp(r->desired, r->want) == 0;
}

static void expect_desired(struct fixture *r, const char *want)
{
        r->want = want;
        ck_assert_msg(
                fake_run_until(&r->loop, desired_matches, r), "desired \"%s\", not \"%s\"", r->desired, want);
}

/* Returns the number of log lines that contain both strings. */
static unsigned logged(struct fixture *r, const char *first, const char *second)
{
        static char text[1 << 20];
        ssize_t len = pread(r->log_fd, text, sizeof(text) - 1, 0);
        unsigned n = 0;

        ck_assert_int_ge(len, 0);
        text[len] = '\0';
        for (char *line = text, *end; (end = strchr(line, '\n')) != nullptr; line = end + 1) {
                *end = '\0';
                n += strstr(line, first) && strstr(line, second);
        }
        return n;
}

static bool has_metric(struct fixture *r, const char *line)
{
        CLEANUP(buf_fini) struct buf b = {};

        metrics_print(r->reg, &b);
        return strstr(buf_str(&b), line) != nullptr;
}

/* Returns the number of Event objects with this reason. */
static unsigned events(struct fixture *r, const char *reason)
{
        unsigned n = 0;

        for (size_t i = 0; fake_kube_at(r->api, EVENT_C, i); i++)
                n += strcmp(json_str_at(fake_kube_at(r->api, EVENT_C, i), "reason", ""), reason) == 0;
        return n;
}

static bool has_l2status(void *ctx)
{
        struct fixture *r = ctx;

        return fake_kube_count(r->api, L2STATUS_C) == 1 &&
                json_at(fake_kube_at(r->api, L2STATUS_C, 0), "status.node");
}

static bool has_no_l2status(void *ctx)
{
        return fake_kube_count(((struct fixture *)ctx)->api, L2STATUS_C) == 0;
}

/* Events are written independently, so one may come between the two requests. */
static bool has_replaced_l2status(void *ctx)
{
        const struct fixture *r = ctx;
        const char *deletion = strstr(fake_kube_writes(r->api), "DELETE servicel2statuses; ");

        return deletion && strstr(deletion, "POST servicel2statuses; ");
}

static bool is_ready(void *ctx)
{
        CLEANUP(buf_fini) struct buf message = {};

        return control_is_ready(((struct fixture *)ctx)->control, &message);
}

/* ---- tests ---- */

TEST(service_produces_desired_set_logs_events_and_status)
{
        struct fixture r;

        fixture_init(&r);
        put_basics(&r);
        fixture_start(&r);
        expect_desired(&r, "");
        put_service(&r, "web", "192.168.1.200");
        expect_desired(&r, "192.168.1.200");
        ck_assert(fake_run_until(&r.loop, has_l2status, &r));
        fake_run_for(&r.loop, 300);
        ck_assert_uint_eq(logged(&r, "service has IP, announcing", "\"service\":\"default/web\""), 1);
        ck_assert_uint_eq(logged(&r, "\"event\":\"serviceAnnounced\"", "\"ips\":[\"192.168.1.200\"]"), 1);
        ck_assert_uint_eq(logged(&r, "announcing", "\"pool\":\"p\""), 1);
        ck_assert_uint_eq(events(&r, "nodeAssigned"), 1);
        ck_assert_str_eq(json_str_at(fake_kube_at(r.api, EVENT_C, 0), "message", ""),
                "announcing from node \"n1\" with protocol \"layer2\"");
        ck_assert_str_eq(
                json_str_at(fake_kube_at(r.api, EVENT_C, 0), "source.component", ""), "metallb-speaker");
        ck_assert(has_metric(&r,
                "metallb_speaker_announced{ip=\"192.168.1.200\",node=\"n1\",protocol=\"layer2\","
                "service=\"default/web\"} 1\n"));
        ck_assert(has_metric(&r, "metallb_speaker_addresses{reason=\"announced\"} 1\n"));
        ck_assert(has_metric(&r, "metallb_speaker_addresses_by_candidates{able_nodes=\"3+\"} 1\n"));
        ck_assert(has_metric(&r, "metallb_k8s_client_config_loaded_bool 1\n"));
        ck_assert(has_metric(&r, "metallb_k8s_client_config_stale_bool 0\n"));
        ck_assert_str_eq(json_str_at(cJSON_GetArrayItem(json_at(fake_kube_at(r.api, L2STATUS_C, 0),
                                                                "metadata.ownerReferences"),
                                             0),
                                 "uid", ""),
                "pod-uid");

        fake_kube_remove(r.api, SERVICE_C, "default", "web");
        expect_desired(&r, "");
        ck_assert(fake_run_until(&r.loop, has_no_l2status, &r));
        ck_assert_uint_eq(logged(&r, "withdrawing service announcement", "\"reason\":\"serviceDeleted\""), 1);
        ck_assert(has_metric(&r, "metallb_speaker_withdrawn_total{reason="));
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        fixture_fini(&r);
}

/* Sets up a cluster with the Service "web", whose IP this node wins. */
static void init_with_service(struct fixture *r)
{
        fixture_init(r);
        put_basics(r);
        put_service(r, "web", "192.168.1.200");
}

TEST(no_op_updates_and_restarts_report_nothing)
{
        struct fixture r;
        char json[512];

        init_with_service(&r);
        fixture_start(&r);
        expect_desired(&r, "192.168.1.200");
        ck_assert(fake_run_until(&r.loop, has_l2status, &r));
        fake_run_for(&r.loop, 2500); /* Long enough to include the sweep for leftover status objects. */
        fake_kube_reset_writes(r.api);
        r.n_published = 0;
        for (int i = 0; i < 20; i++) { /* Update every object in a way that has no effect. */
                put_service(&r, "web", "192.168.1.200");
                put_pool(&r, "p", "192.168.1.0/24");
                put_node(&r, "n2");
                put_l2adv(&r, "a", "{}");
                (void)snprintf(json, sizeof(json),
                        "{\"metadata\":{\"name\":\"n3\"},\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"}]}}",
                        i % 2 ? "True" : "False");
                fake_kube_put(r.api, NODE_C, json);
                fake_run_for(&r.loop, 10);
        }
        fake_run_for(&r.loop, 200);
        ck_assert_str_eq(fake_kube_writes(r.api), "");
        ck_assert_uint_eq(r.n_published, 0);
        ck_assert_uint_eq(logged(&r, "announc", "192.168.1.200"), 1);
        fixture_stop(&r);

        /* After a restart, an unchanged announcement must not produce a new event. */
        fixture_start(&r);
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        fake_run_for(&r.loop, 2500);
        ck_assert_str_eq(fake_kube_writes(r.api), "");
        ck_assert_uint_eq(events(&r, "nodeAssigned"), 1);

        /* The status object of a Service is not taken for that of a new one with its name. */
        fixture_stop(&r);
        fake_kube_put(r.api, SERVICE_C,
                "{\"metadata\":{\"name\":\"web\",\"namespace\":\"default\",\"uid\":\"other\"},"
                "\"spec\":{\"type\":\"LoadBalancer\"},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"192.168.1.200\"}]}}}");
        fixture_start(&r);
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        ck_assert_msg(fake_run_until(&r.loop, has_replaced_l2status, &r), "%s", fake_kube_writes(r.api));
        fixture_fini(&r);
}

static void report_pause(struct fixture *r, uint64_t since_ms, uint64_t until_ms)
{
        const struct dataplane_node_status status = { .pause = { since_ms, until_ms } };

        l2control_on_dataplane_event(
                r->l2, &(struct dataplane_event){ .type = DATAPLANE_NODE_STATUS, .node_status = &status });
        fake_run_for(&r->loop, 300);
}

TEST(node_gets_one_event_when_its_failover_becomes_slower)
{
        const cJSON *event;
        struct fixture r;

        fixture_init(&r);
        put_basics(&r);
        fixture_start(&r);
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        report_pause(&r, 0, 0);
        ck_assert_uint_eq(logged(&r, "nodePaused", "5 s"), 0);
        report_pause(&r, 1000, 5000);
        report_pause(&r, 1000, 6000);
        ck_assert_uint_eq(logged(&r, "nodePaused", "5 s"), 1);
        ck_assert_uint_eq(events(&r, "nodePaused"), 1);
        event = fake_kube_at(r.api, EVENT_C, 0);
        ck_assert_str_eq(json_str_at(event, "involvedObject.kind", ""), "Node");
        ck_assert_str_eq(json_str_at(event, "involvedObject.name", ""), "n1");
        report_pause(&r, 7000, 9000);
        ck_assert_uint_eq(logged(&r, "nodePaused", "5 s"), 2);
        fixture_fini(&r);
}

TEST(nothing_is_published_before_all_informers_sync)
{
        CLEANUP(buf_fini) struct buf message = {};
        struct fixture r;

        init_with_service(&r);
        fake_kube_fail(r.api, "GET", "endpointslices", 403, 2);
        fixture_start(&r);
        fake_run_for(&r.loop, 100);
        ck_assert_uint_eq(r.n_published, 0);
        ck_assert(!control_is_ready(r.control, &message));
        ck_assert_ptr_nonnull(strstr(buf_str(&message), "endpointslices"));
        expect_desired(&r, "192.168.1.200");
        ck_assert_uint_eq(r.n_published, 1); /* No set was published before the sync. */
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        ck_assert_uint_eq(logged(&r, "is unavailable; retrying", "endpointslices"), 1);
        fixture_fini(&r);
}

TEST(unreachable_api_server_is_logged_once)
{
        CLEANUP(buf_fini) struct buf message = {};
        struct kube_conf conf = { .server = strdup("http://127.0.0.1:1") };
        struct kube *fine;
        struct fixture r;

        fixture_init(&r);
        fine = r.kube;
        ck_assert_int_eq(kube_new(&r.kube, &r.loop, &conf, nullptr, r.reg, nullptr), 0);
        kube_conf_fini(&conf);
        fixture_start(&r);
        fake_run_for(&r.loop, 1000);
        ck_assert(!control_is_ready(r.control, &message));
        ck_assert_ptr_nonnull(strstr(buf_str(&message), "unavailable"));
        /* Logged once, not once for each of the five resources. */
        ck_assert_uint_eq(logged(&r, "is unavailable", ""), 1);
        ck_assert_uint_eq(r.n_published, 0);
        fixture_stop(&r);
        kube_close(fine, on_closed, &r);
        fixture_fini(&r);
}

TEST(desired_set_survives_api_outage)
{
        struct fixture r;

        init_with_service(&r);
        fixture_start(&r);
        expect_desired(&r, "192.168.1.200");
        fake_run_for(&r.loop, 200);
        r.n_published = 0;
        fake_kube_fail(r.api, "GET", "", 500, 40);
        fake_kube_close_watches(r.api);
        fake_run_for(&r.loop, 600);
        ck_assert_uint_eq(r.n_published, 0);
        ck_assert_str_eq(r.desired, "192.168.1.200");
        put_service(&r, "api", "192.168.1.201"); /* Created while the API server is unavailable. */
        fake_kube_fail(r.api, "GET", "", 500, 0);
        put_l2adv(&r, "b", "{}");
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        fake_kube_remove(r.api, SERVICE_C, "default", "web");
        expect_desired(&r, "");
        ck_assert_uint_eq(logged(&r, "is unavailable; retrying", ""), 1);
        fixture_fini(&r);
}

TEST(invalid_object_does_not_affect_others)
{
        struct fixture r;

        init_with_service(&r);
        put_pool(&r, "bad", "nonsense");
        put_l2adv(&r, "bad", "{\"ipAddressPools\":[\"p\",\"p\"]}");
        fixture_start(&r);
        expect_desired(&r, "192.168.1.200");
        ck_assert(has_metric(&r, "metallb_k8s_client_config_stale_bool 1\n"));
        ck_assert_uint_eq(logged(&r, "IPAddressPool is invalid", "\"pool\":\"bad\""), 1);
        ck_assert_uint_eq(logged(&r, "L2Advertisement has an error", "\"advertisement\":\"bad\""), 1);
        fake_run_for(&r.loop, 300);
        ck_assert_str_eq(json_str_at(fake_kube_get(r.api, CR "configurationstates", "speaker-n1"),
                                 "status.result", ""),
                "Invalid");
        ck_assert_ptr_nonnull(strstr(json_str_at(fake_kube_get(r.api, CR "configurationstates", "speaker-n1"),
                                             "status.errorSummary", ""),
                "L2Advertisement \"bad\": "));
        put_pool(&r, "bad", "192.168.9.0/24");
        fake_kube_remove(r.api, L2ADV_C, "lb", "bad");
        fake_run_for(&r.loop, 300);
        ck_assert_str_eq(json_str_at(fake_kube_get(r.api, CR "configurationstates", "speaker-n1"),
                                 "status.result", ""),
                "Valid");
        ck_assert(has_metric(&r, "metallb_k8s_client_config_stale_bool 0\n"));
        ck_assert_uint_eq(logged(&r, "has been fixed", "\"name\":\"bad\""), 1);
        fixture_fini(&r);
}

TEST(ineffective_l2adv_is_logged_once)
{
        static const char message[] = "has no effect";
        struct fixture r;

        fixture_init(&r);
        put_basics(&r);
        put_l2adv(&r, "half", "{\"ipAddressPools\":[\"p\",\"later\"]}");
        put_l2adv(&r, "none", "{\"ipAddressPools\":[\"typo\"]}");
        fixture_start(&r);
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        ck_assert_uint_eq(logged(&r, message, "UnknownPools"), 1);
        ck_assert_uint_eq(logged(&r, message, "later"), 1);
        ck_assert_uint_eq(logged(&r, message, "NoPools"), 1);
        ck_assert_uint_eq(logged(&r, message, "typo"), 1);
        put_pool(&r, "q", "192.168.2.0/24"); /* Triggers another check, which must log nothing new. */
        fake_run_for(&r.loop, 200);
        ck_assert_uint_eq(logged(&r, message, ""), 2);
        put_pool(&r, "later", "192.168.3.0/24");
        fake_run_for(&r.loop, 200);
        fake_kube_remove(r.api, POOL_C, "lb", "later");
        fake_run_for(&r.loop, 200);
        ck_assert_uint_eq(logged(&r, message, "later"), 2);
        ck_assert_uint_eq(logged(&r, message, ""), 3);
        fixture_fini(&r);
}

TEST(missing_interface_reports_announce_failed)
{
        static const struct link_state_iface links[] = { { .name = "eth0", .arp = LINK_STATE_USABLE },
                { .name = "eth7", .arp = LINK_STATE_USABLE } };
        struct fixture r;

        fixture_init(&r);
        put_basics(&r);
        put_l2adv(&r, "a", "{\"interfaces\":[\"eth8\",\"eth7\"]}");
        put_service(&r, "web", "192.168.1.200");
        fixture_start(&r);
        l2control_on_dataplane_event(
                r.l2, &(struct dataplane_event){ .type = DATAPLANE_LINKS, .links = links, .n_links = 1 });
        /* The VIP is published anyway, so that it is answered as soon as an interface appears. */
        expect_desired(&r, "192.168.1.200");
        fake_run_for(&r.loop, 300);
        ck_assert_uint_eq(logged(&r, "\"event\":\"announceFailed\"", "192.168.1.200"), 1);
        ck_assert_uint_eq(events(&r, "announceFailed"), 1);
        ck_assert_str_eq(json_str_at(fake_kube_at(r.api, EVENT_C, 0), "message", ""),
                "the interfaces specified by LB IP \"192.168.1.200\" doesn't exist in assigned node \"n1\" with "
                "protocol \"layer2\": eth7, eth8");
        ck_assert_uint_eq(events(&r, "nodeAssigned"), 0);
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        ck_assert_uint_eq(fake_kube_count(r.api, L2STATUS_C), 0);
        l2control_on_dataplane_event(
                r.l2, &(struct dataplane_event){ .type = DATAPLANE_LINKS, .links = links, .n_links = 2 });
        ck_assert(fake_run_until(&r.loop, has_l2status, &r));
        ck_assert(has_metric(&r, "metallb_speaker_announced{"));
        ck_assert_uint_eq(logged(&r, "announcing", "\"interfaces\":[\"eth7\",\"eth8\"]"), 1);
        l2control_on_dataplane_event(
                r.l2, &(struct dataplane_event){ .type = DATAPLANE_LINKS, .links = links, .n_links = 1 });
        ck_assert(fake_run_until(&r.loop, has_no_l2status, &r));
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        fixture_fini(&r);
}

static bool has_failed(void *ctx)
{
        return events(ctx, "announceFailed") == 1;
}

static void send_link_state(struct fixture *r, enum link_state arp)
{
        const struct link_state_iface eth0 = { .name = "eth0", .arp = arp, .ndp = arp };

        l2control_on_dataplane_event(
                r->l2, &(struct dataplane_event){ .type = DATAPLANE_LINKS, .links = &eth0, .n_links = 1 });
}

/* Logs, events and status follow the link state that the dataplane reports. A brief flap is not reported. */
TEST(carrier_loss_is_reported_after_debounce)
{
        CLEANUP(buf_fini) struct buf message = {};
        struct fixture r;

        init_with_service(&r);
        fixture_start(&r);
        send_link_state(&r, LINK_STATE_UNKNOWN);
        expect_desired(&r, "192.168.1.200");
        fake_run_for(&r.loop, 500);
        ck_assert(!has_metric(&r, "metallb_speaker_announced{")); /* The socket is not open yet. */
        ck_assert_uint_eq(events(&r, "nodeAssigned") + events(&r, "announceFailed"), 0);
        send_link_state(&r, LINK_STATE_USABLE);
        ck_assert(fake_run_until(&r.loop, has_l2status, &r));
        ck_assert(has_metric(&r, "metallb_speaker_announced{"));
        fake_run_for(&r.loop, 2500);
        fake_kube_reset_writes(r.api);
        for (int i = 0; i < 20; i++) {
                send_link_state(&r, i % 2 ? LINK_STATE_USABLE : LINK_STATE_NO_CARRIER);
                fake_run_for(&r.loop, 1000);
        }
        ck_assert_str_eq(fake_kube_writes(r.api), "");
        send_link_state(&r, LINK_STATE_NO_CARRIER);
        ck_assert(fake_run_until(&r.loop, has_failed, &r));
        ck_assert(fake_run_until(&r.loop, has_no_l2status, &r));
        ck_assert_str_eq(json_str_at(fake_kube_at(r.api, EVENT_C, 1), "message", ""),
                "LB IP \"192.168.1.200\" is not announced from assigned node \"n1\": the allowed interfaces of this node "
                "have no carrier");
        ck_assert_uint_eq(logged(&r, "\"event\":\"serviceWithdrawn\"", "no carrier"), 1);
        ck_assert_uint_eq(logged(&r, "\"event\":\"announceFailed\"", "no carrier"), 1);
        ck_assert(!has_metric(&r, "metallb_speaker_announced{"));
        ck_assert(has_metric(&r, "metallb_speaker_addresses{reason=\"noCarrier\"} 1\n"));
        ck_assert(is_ready(&r)); /* The Pod stays ready, because replacing the Pod would not help. */
        send_link_state(&r, LINK_STATE_USABLE);
        ck_assert(fake_run_until(&r.loop, has_l2status, &r));
        ck_assert(has_metric(&r, "metallb_speaker_announced{"));
        ck_assert_uint_eq(logged(&r, "\"event\":\"serviceAnnounced\"", "192.168.1.200"), 2);
        /* The Pod becomes unready, so a rollout without NET_RAW stops at its first Pod. */
        send_link_state(&r, LINK_STATE_NO_SOCKET);
        ck_assert(!control_is_ready(r.control, &message));
        ck_assert_ptr_nonnull(strstr(buf_str(&message), "cannot open a packet socket"));
        fixture_fini(&r);
}

TEST(dataplane_events_are_logged)
{
        struct fixture r;
        const struct failover_event failover = { FAILOVER_EVENT_CONFLICT, FAILOVER_CAUSE_FOREIGN_HOST,
                .ip = WEB, .mac = { 2, [5] = 9 }, .link = "eth0", .state = FAILOVER_ACTIVE };

        fixture_init(&r);
        fixture_start(&r);
        l2control_on_dataplane_event(
                r.l2, &(struct dataplane_event){ .type = DATAPLANE_FAILOVER, .failover = &failover });
        ck_assert_uint_eq(
                logged(&r, "\"event\":\"addressConflict\",\"interface\":\"eth0\"", "02:00:00:00:00:09"), 1);
        l2control_on_dataplane_event(
                r.l2, &(struct dataplane_event){ .type = DATAPLANE_WARNING, .message = "no socket" });
        ck_assert_uint_eq(logged(&r, "\"level\":\"warn\"", "no socket"), 1);
        fixture_fini(&r);
}

static bool events_flushed(void *ctx)
{
        return control_events_flushed(((struct fixture *)ctx)->control);
}

/* A repeated Kubernetes event is delayed for up to a minute, unless the speaker is shutting down. */
TEST(delayed_events_are_flushed_at_shutdown)
{
        const struct failover_event failover = { FAILOVER_EVENT_CONFLICT, FAILOVER_CAUSE_FOREIGN_HOST,
                .ip = WEB, .state = FAILOVER_ACTIVE };
        const struct dataplane_event ev = { .type = DATAPLANE_FAILOVER, .failover = &failover };
        struct fixture r;

        init_with_service(&r);
        fixture_start(&r);
        expect_desired(&r, "192.168.1.200");
        l2control_on_dataplane_event(r.l2, &ev);
        ck_assert(!events_flushed(&r));
        ck_assert(fake_run_until(&r.loop, events_flushed, &r));
        l2control_on_dataplane_event(r.l2, &ev);
        fake_run_for(&r.loop, 100);
        ck_assert(!events_flushed(&r));
        control_leave(r.control, on_left, nullptr);
        ck_assert(fake_run_until(&r.loop, events_flushed, &r));
        ck_assert_uint_eq(events(&r, "addressConflict"), 1);
        fixture_fini(&r);
}

/* The first change is published at once. With many VIPs, later changes are batched. */
TEST(many_changes_are_published_in_batches)
{
        struct fixture r;
        char name[32], ip[32];

        fixture_init(&r);
        put_node(&r, "n1");
        put_pool(&r, "p", "10.0.0.0/16");
        put_l2adv(&r, "a", "{}");
        fixture_start(&r);
        expect_desired(&r, "");
        r.n_published = 0;
        for (int i = 0; i < 1000; i++) {
                (void)snprintf(name, sizeof(name), "s%d", i);
                (void)snprintf(ip, sizeof(ip), "10.0.%d.%d", i / 250, i % 250 + 1);
                put_service(&r, name, ip);
                if (i % 10 == 0)
                        fake_run_for(&r.loop, 1);
        }
        r.want = "all";
        for (int i = 0; i < 2000 && !has_metric(&r, "metallb_speaker_addresses{reason=\"announced\"} 1000\n");
                i++)
                fake_run_for(&r.loop, 10);
        fake_run_for(&r.loop, 100);
        ck_assert(has_metric(&r, "metallb_speaker_addresses{reason=\"announced\"} 1000\n"));
        ck_assert_ptr_nonnull(strstr(r.desired, "10.0.3.250"));
        ck_assert_uint_lt(r.n_published, 500);
        fixture_fini(&r);
}

/* The first elections need several batches. This node wins none of them, so only the flag changes. */
TEST(complete_set_follows_incomplete_sets)
{
        struct fixture r;
        char name[32], ip[32];

        fixture_init(&r);
        put_pool(&r, "p", "10.0.0.0/16");
        put_l2adv(&r, "a", "{}");
        for (int i = 0; i < 200; i++) {
                (void)snprintf(name, sizeof(name), "x%d", i);
                (void)snprintf(ip, sizeof(ip), "10.0.0.%d", i + 1);
                put_node(&r, name);
                put_service(&r, name, ip);
        }
        fixture_start(&r);
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        ck_assert_uint_eq(r.n_incomplete, 1);
        ck_assert(!r.incomplete);
        fixture_fini(&r);
}

TEST(closes_at_any_step, .rows = 40)
{
        struct fixture r;

        init_with_service(&r);
        fixture_start(&r);
        for (int i = 0; i < _i * 4; i++)
                (void)uv_run(&r.loop, UV_RUN_NOWAIT);
        fixture_fini(&r);
}

/* Reports a joined memberlist cluster with three alive members. */
static void send_members(struct fixture *r)
{
        static const struct dataplane_member members[] = { { .name = "n1", .alive = true, .self = true },
                { .name = "n2", .alive = true }, { .name = "n3", .alive = true } };
        const struct dataplane_event ev = { .type = DATAPLANE_MEMBERS, .members = members, .n_members = 3 };

        l2control_on_dataplane_event(r->l2, &ev);
}

static bool is_saved(void *ctx)
{
        char text[256] = "";
        int fd = open(((struct fixture *)ctx)->state_file_path, O_RDONLY);

        ck_assert_int_ge(fd, 0);
        ck_assert_int_ge(read(fd, text, sizeof(text) - 1), 0);
        ck_assert_int_eq(close(fd), 0);
        return strstr(text, "192.168.1.200 default/web") && !strstr(text, "192.168.1.201");
}

/* Without the API server, the saved VIPs are published with probe_first. When the API server returns, exactly
 * one more set is published, after all elections have run, and that set contains every VIP that stays. The
 * test also runs with memberlist, where the dataplane reports its active VIPs long before the sync. */
TEST(warm_start_without_api_server, .rows = 2)
{
        static const char file[] = "metallb-speaker-announces 1\nnode n1\n192.168.1.200 default/web\n"
                                   "192.168.1.201 default/old\nend 2 8de8642b\n";
        char path[] = "/tmp/check_control_saved.XXXXXX";
        struct dataplane_probe_result results[2] = { { .ip = WEB }, { .ip = WEB } };
        const struct dataplane_event ev = {
                .type = DATAPLANE_PROBE_RESULTS, .probe_results = results, .n_probe_results = 2
        };
        int fd = mkstemp(path);
        struct fixture r;

        ck_assert_int_eq(write(fd, file, strlen(file)), (ssize_t)strlen(file));
        ck_assert_int_eq(close(fd), 0);
        results[1].ip.b[3]++;
        fixture_init(&r);
        r.state_file_path = path;
        r.use_memberlist = _i == 1;
        put_basics(&r);
        put_service(&r, "web", "192.168.1.200");
        put_service(&r, "elsewhere", "192.168.1.203"); /* Another node wins this address. */
        fake_kube_fail(r.api, "GET", "/", 503, 100000);
        fixture_start(&r);
        expect_desired(&r, "192.168.1.200 192.168.1.201");
        ck_assert(!is_ready(&r));
        for (size_t i = 0; i < 2; i++)
                send_failover_event(&r, &results[i].ip, FAILOVER_EVENT_ACQUIRED, FAILOVER_CAUSE_FIRST_USE);
        l2control_on_dataplane_event(r.l2, &ev);
        if (r.use_memberlist)
                send_members(&r);
        ck_assert(has_metric(&r,
                "metallb_speaker_announced{ip=\"192.168.1.201\",node=\"n1\",protocol=\"layer2\",service=\"default/old\"} 1\n"));
        fake_run_for(&r.loop, 500);
        ck_assert_uint_eq(r.n_published, 1);
        ck_assert(r.incomplete);
        fake_kube_fail(r.api, "GET", "/", 503, 0);
        /* With memberlist, this node is also a candidate for the second address. */
        r.want = r.use_memberlist ? "192.168.1.200 192.168.1.203" : "192.168.1.200";
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        expect_desired(&r, r.want);
        ck_assert_uint_eq(r.n_published, 2);
        ck_assert(!r.incomplete);
        ck_assert_uint_eq(logged(&r, "\"kept\":1,", "\"withdrawn\":1"), 1);
        if (r.use_memberlist)
                send_failover_event(&r, &results[1].ip, FAILOVER_EVENT_LOST, FAILOVER_CAUSE_WITHDRAWN);
        ck_assert(!has_metric(&r, "192.168.1.201"));
        ck_assert(has_metric(&r,
                "metallb_speaker_announced{ip=\"192.168.1.200\",node=\"n1\",protocol=\"layer2\",service=\"default/web\"} 1\n"));
        ck_assert(fake_run_until(&r.loop, has_l2status, &r));
        ck_assert(fake_run_until(&r.loop, is_saved, &r)); /* The file is updated for the next warm start. */
        fixture_fini(&r);
        ck_assert_int_eq(unlink(path), 0);
}

/* Problems that only the operator can fix are always logged. Other reasons are logged at debug level. */
TEST(reason_for_not_announcing_is_logged, .rows = 2)
{
        struct fixture r;

        ck_assert_int_eq(log_set_level(_i == 0 ? "info" : "debug"), 0);
        fixture_init(&r);
        put_basics(&r);
        put_service(&r, "out", "10.9.9.9");
        put_service(&r, "name", "host.example");
        put_service(&r, "other", "192.168.1.203"); /* Won by n2 or n3. */
        put_service(&r, "web", "192.168.1.200");
        fixture_start(&r);
        expect_desired(&r, "192.168.1.200");
        fake_run_for(&r.loop, 100);
        ck_assert_uint_eq(logged(&r, "not allowed by config", "default/out"), 1);
        ck_assert_uint_eq(logged(&r, "invalid IP allocated by controller", "default/name"), 1);
        ck_assert_uint_eq(logged(&r, "shouldannounce", "default/other"), _i);
        put_l2adv(&r, "a", "{\"ipAddressPools\":[\"none\"]}");
        expect_desired(&r, "");
        fake_run_for(&r.loop, 100);
        ck_assert_uint_eq(logged(&r, "no advertisement matching service", "default/other"), _i);
        ck_assert_uint_eq(logged(&r, "serviceWithdrawn", "default/web"), 1);
        ck_assert_uint_eq(logged(&r, "no advertisement matching service", "default/web"), 0);
        fixture_fini(&r);
        ck_assert_int_eq(log_set_level("info"), 0);
}

TEST(missing_own_node_is_logged_once)
{
        struct fixture r;

        fixture_init(&r);
        put_node(&r, "n2");
        fixture_start(&r);
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        ck_assert_uint_eq(logged(&r, "no Node has this speaker's node name", "n1"), 1);
        put_basics(&r);
        put_service(&r, "web", "192.168.1.200");
        expect_desired(&r, "192.168.1.200");
        ck_assert_uint_eq(logged(&r, "no Node has this speaker's node name", "n1"), 1);
        fixture_fini(&r);
}

TEST(foreign_host_is_reported_as_conflict)
{
        struct fixture r;

        fixture_init(&r);
        r.use_memberlist = true;
        put_basics(&r);
        put_service(&r, "web", "192.168.1.200");
        fixture_start(&r);
        send_members(&r);
        expect_desired(&r, "192.168.1.200");
        /* The conflict is detected before the VIP's first use. */
        send_failover_event(&r, &WEB, FAILOVER_EVENT_CONFLICT, FAILOVER_CAUSE_FOREIGN_HOST);
        fake_run_for(&r.loop, 100);
        ck_assert(has_metric(&r, "metallb_speaker_addresses{reason=\"conflict\"} 1\n"));
        send_failover_event(&r, &WEB, FAILOVER_EVENT_REASSIGNED, FAILOVER_CAUSE_PEER_ELECTED);
        fake_run_for(&r.loop, 100);
        ck_assert(has_metric(&r, "metallb_speaker_addresses{reason=\"notOwner\"} 1\n"));
        send_failover_event(&r, &WEB, FAILOVER_EVENT_ACQUIRED, FAILOVER_CAUSE_UNBLOCKED);
        ck_assert(fake_run_until(&r.loop, has_l2status, &r));
        send_failover_event(&r, &WEB, FAILOVER_EVENT_LOST, FAILOVER_CAUSE_FOREIGN_HOST);
        ck_assert(fake_run_until(&r.loop, has_no_l2status, &r));
        ck_assert_uint_eq(logged(&r, "serviceWithdrawn", "another host uses the IP"), 1);
        fixture_fini(&r);
}

TEST(awaited_member_stays_a_candidate)
{
        static const struct {
                bool alive, awaited;
                unsigned candidates, joins, leaves;
        } steps[] = { { true, false, 2, 1, 0 }, { false, true, 2, 1, 1 }, { true, false, 2, 2, 1 },
                { false, true, 2, 2, 2 }, { false, false, 1, 2, 2 }, { false, true, 2, 2, 2 } };
        struct dataplane_member members[] = { { .name = "n1", .alive = true, .self = true },
                { .name = "n2" } };
        const struct dataplane_event ev = { .type = DATAPLANE_MEMBERS, .members = members, .n_members = 2 };
        struct fixture r;

        fixture_init(&r);
        r.use_memberlist = true;
        put_basics(&r);
        put_service(&r, "web", "192.168.1.200");
        fixture_start(&r);
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
                members[1].alive = steps[i].alive;
                members[1].awaited = steps[i].awaited;
                l2control_on_dataplane_event(r.l2, &ev);
                fake_run_for(&r.loop, 500);
                ck_assert_msg(r.n_candidates == steps[i].candidates, "step %zu", i);
                ck_assert_uint_eq(logged(&r, "NodeJoin", "\"n2\""), steps[i].joins);
                ck_assert_uint_eq(logged(&r, "NodeLeave", "\"n2\""), steps[i].leaves);
        }
        fixture_fini(&r);
}

static bool report_matches(void *ctx)
{
        struct fixture *r = ctx;
        const cJSON *state = fake_kube_get(r->api, CR "configurationstates", "speaker-n1");
        const char *text = "";

        (void)json_str(json_at(state, "metadata.annotations"), "metallb.io/node-report", &text);
        return strstr(text, "\"speakernodes\":true") &&
                (strstr(text, "\"absent\":[\"n2\"]") != nullptr) == (r->want != nullptr);
}

TEST(deleted_speaker_pod_counts_until_the_delay_ends)
{
        uint8_t meta[NODE_META_MAX];
        const struct dataplane_member self = { .name = "n1",
                .alive = true,
                .self = true,
                .meta = meta,
                .n_meta = node_meta_encode(meta, &(struct node_meta){ .spread = NODE_META_SPREAD_OFF }) };
        struct fixture r;

        fixture_init(&r);
        r.use_memberlist = true;
        put_basics(&r);
        fake_kube_put(r.api, "/api/v1/namespaces/lb/pods",
                "{\"metadata\":{\"name\":\"s2\",\"namespace\":\"lb\",\"labels\":{\"app\":\"metallb\"}},\"spec\":{\"nodeName\":\"n2\"}}");
        fixture_start(&r);
        l2control_on_dataplane_event(r.l2,
                &(struct dataplane_event){ .type = DATAPLANE_MEMBERS, .members = &self, .n_members = 1 });
        ck_assert(fake_run_until(&r.loop, report_matches, &r));
        fake_kube_remove(r.api, "/api/v1/namespaces/lb/pods", "lb", "s2");
        r.want = "absent";
        fake_run_for(&r.loop, SPEAKER_NODES_FORGET_MS - 1000);
        ck_assert(report_matches(&r));
        r.want = nullptr;
        fake_run_for(&r.loop, 30000);
        ck_assert(report_matches(&r));
        fixture_fini(&r);
}

static void request_api_check(struct fixture *r)
{
        l2control_on_dataplane_event(r->l2, &(struct dataplane_event){ .type = DATAPLANE_CHECK_API });
}

/* The checks start before the informers have synced. With status 0 the server never responds. */
TEST(api_check_reports_one_result_within_a_second, .rows = 4)
{
        static const int statuses[] = { 0, 401, 403, 500 };
        struct fixture r;

        fixture_init(&r);
        put_basics(&r);
        fake_kube_fail(r.api, "GET", "/livez", statuses[_i], 2);
        fixture_start(&r);
        for (unsigned n = 1; n <= 2; n++) {
                request_api_check(&r);
                request_api_check(&r);
                fake_run_for(&r.loop, 950);
                ck_assert_uint_eq(r.n_api_results, statuses[_i] ? n : n - 1);
                fake_run_for(&r.loop, 100);
                ck_assert_uint_eq(r.n_api_results, n);
                ck_assert_uint_eq(fake_kube_reads(r.api, "/livez"), n);
                ck_assert(r.api_reachable == (statuses[_i] != 0));
        }
        ck_assert(kube_reachable(r.kube));
        ck_assert_uint_eq(logged(&r, "\"level\":\"warn\"", ""), 0);
        request_api_check(&r); /* Closing cancels this check. */
        fixture_fini(&r);
        ck_assert_uint_eq(r.n_api_results, 2);
}

static void send_event(struct fixture *r, struct failover_event failover)
{
        l2control_on_dataplane_event(
                r->l2, &(struct dataplane_event){ .type = DATAPLANE_FAILOVER, .failover = &failover });
}

static void send_move(struct fixture *r, const char *from, enum failover_move move)
{
        send_event(r,
                (struct failover_event){ .type = FAILOVER_EVENT_ACQUIRED,
                        .cause = FAILOVER_CAUSE_OWNER_DIED,
                        .move = move,
                        .ip = WEB,
                        .node = from,
                        .state = FAILOVER_ACTIVE,
                        .detected_ms = 850 });
}

/* Starts with memberlist and the Service "web", which this node does not announce yet. */
static void start_as_candidate(struct fixture *r)
{
        fixture_init(r);
        r->use_memberlist = true;
        put_basics(r);
        put_service(r, "web", "192.168.1.200");
        fixture_start(r);
        send_members(r);
        fake_run_for(&r->loop, 500);
}

TEST(move_is_one_event_per_service_and_one_count)
{
        struct fixture r;

        start_as_candidate(&r);
        put_service(&r, "shared", "192.168.1.200");
        fake_run_for(&r.loop, 500);
        ck_assert(has_metric(&r, "metallb_layer2_moves_total{from=\"n2\",to=\"n1\",cause=\"nodeDown\"} 0\n"));
        send_move(&r, "n2", FAILOVER_MOVE_NODE_DOWN);
        send_failover_event(&r, &WEB, FAILOVER_EVENT_ACQUIRED, FAILOVER_CAUSE_RESUMED);
        fake_run_for(&r.loop, 500);
        ck_assert_uint_eq(events(&r, "nodeAssigned"), 2);
        ck_assert_uint_eq(events(&r, "ipMoved"), 2);
        for (size_t i = 2; i < 4; i++) { /* The nodeAssigned events are written first. */
                ck_assert_str_eq(json_str_at(fake_kube_at(r.api, EVENT_C, i), "message", ""),
                        "192.168.1.200 moved from node \"n2\" to node \"n1\": node \"n2\" stopped answering on the network (nodeDown)");
                ck_assert_str_eq(json_str_at(fake_kube_at(r.api, EVENT_C, i), "type", ""), "Normal");
        }
        ck_assert_uint_eq(logged(&r, "192.168.1.200", ""), 2); /* One line for each Service. */
        ck_assert(has_metric(&r, "metallb_layer2_moves_total{from=\"n2\",to=\"n1\",cause=\"nodeDown\"} 1\n"));
        ck_assert(has_metric(&r, "metallb_layer2_taken_total{cause=\"resumed\"} 1\n"));
        ck_assert(has_metric(&r, "metallb_layer2_takeover_detection_seconds_bucket{le=\"0.9\"} 1\n"));

        /* The same move again raises the count of the existing event. */
        send_failover_event(&r, &WEB, FAILOVER_EVENT_LOST, FAILOVER_CAUSE_PEER_ELECTED);
        send_move(&r, "n2", FAILOVER_MOVE_NODE_DOWN);
        fake_run_for(&r.loop, 2000);
        ck_assert_int_eq(json_at(fake_kube_at(r.api, EVENT_C, 3), "count")->valueint, 2);
        fixture_fini(&r);
}

TEST(every_cause_has_a_message_and_node_labels_are_limited)
{
        struct fixture r;
        char name[16];

        start_as_candidate(&r);
        for (int m = FAILOVER_MOVE_NONE + 1; m < FAILOVER_N_MOVES; m++)
                send_move(&r, "n2", (enum failover_move)m);
        fake_run_for(&r.loop, 500);
        ck_assert_uint_eq(events(&r, "ipMoved"), FAILOVER_N_MOVES - 1);
        for (int i = 0; i < 130; i++) { /* n2 and n3 use two of the 128 names. */
                (void)snprintf(name, sizeof(name), "x%d", i);
                send_move(&r, name, FAILOVER_MOVE_CUT_OFF);
        }
        ck_assert(has_metric(
                &r, "metallb_layer2_moves_total{from=\"(other)\",to=\"n1\",cause=\"cutOff\"} 4\n"));
        fixture_fini(&r);
}

TEST(proxy_arp_and_forwarding_failure_only_warn)
{
        struct failover_event ev = {
                .ip = WEB, .node = "n2", .mac = { 2, [5] = 9 }, .state = FAILOVER_BLOCKED
        };
        struct fixture r;

        start_as_candidate(&r);
        send_failover_event(&r, &WEB, FAILOVER_EVENT_ACQUIRED, FAILOVER_CAUSE_FIRST_USE);
        ev.type = FAILOVER_EVENT_PROXY_ARP;
        send_event(&r, ev);
        ev.type = FAILOVER_EVENT_NOT_FORWARDING;
        send_event(&r, ev);
        fake_run_for(&r.loop, 500);
        ck_assert(has_metric(&r, "metallb_speaker_announced{"));
        ck_assert(has_metric(&r, "metallb_layer2_forwarding_failures_total{node=\"n2\"} 1\n"));
        ck_assert_uint_eq(events(&r, "proxyARP"), 1);
        ck_assert_uint_eq(events(&r, "forwardingFailed"), 1);
        ck_assert_uint_eq(events(&r, "ipMoved"), 0);
        ck_assert_uint_eq(logged(&r, "\"event\":\"proxyARP\"", "\"mac\":\"02:00:00:00:00:09\""), 1);
        ck_assert_uint_eq(logged(&r, "\"event\":\"forwardingFailed\"", "\"node\":\"n2\""), 1);
        ck_assert_uint_eq(logged(&r, "\"event\":\"forwardingFailed\"", "a replacement such as Cilium"), 1);
        ev.type = FAILOVER_EVENT_UNPROVEN_FAILURE;
        send_event(&r, ev);
        fake_run_for(&r.loop, 500);
        ck_assert(has_metric(&r, "metallb_layer2_forwarding_failures_total{node=\"n2\"} 1\n"));
        ck_assert_uint_eq(events(&r, "forwardingFailed"), 2);
        ck_assert_uint_eq(logged(&r, "\"event\":\"forwardingFailed\"", "NetworkPolicy"), 1);
        fixture_fini(&r);
}

static void put_speaker_pod(struct fixture *r, const char *name, const char *node, const char *state)
{
        char json[512];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lb\",\"uid\":\"%s\",\"labels\":{\"app\":\"metallb\"}},"
                "\"spec\":{\"nodeName\":\"%s\",\"containers\":[{\"name\":\"speaker\"}]},\"status\":{"
                "\"containerStatuses\":[{\"name\":\"speaker\",\"restartCount\":3,\"state\":{\"%s\":{}}}]}}",
                name, name, node, state);
        fake_kube_put(r->api, "/api/v1/namespaces/lb/pods", json);
}

static void ignore_left(void *)
{
}

/* Bit 0: the speaker may only list Pods, as under MetalLB 0.14. Bit 1: the Pod is gone. Bit 2: only the watch shows it. */
TEST(own_pod_that_is_gone_counts_as_deleted, .rows = 8)
{
        const bool is_gone = _i & 2;
        struct fixture r;

        fixture_init(&r);
        r.use_memberlist = true;
        put_node(&r, "n1");
        put_speaker_pod(&r, "speaker-x", "n1", "running");
        if (_i & 1)
                fake_kube_fail(r.api, "GET", "/pods/speaker-x", 403, 1000);
        fixture_start(&r);
        fake_run_for(&r.loop, 500);
        if (is_gone)
                fake_kube_remove(r.api, "/api/v1/namespaces/lb/pods", "lb", "speaker-x");
        if (_i & 4)
                fake_kube_fail(r.api, "GET", "pods?fieldSelector", 0, 1000);
        control_leave(r.control, ignore_left, nullptr);
        fake_run_for(&r.loop, 1500);
        ck_assert_uint_eq(r.n_own_pods, 1);
        ck_assert_int_eq(r.pod_deleted, is_gone);
        fixture_fini(&r);
}

TEST(pod_of_another_node_is_read_on_request)
{
        struct fixture r;

        fixture_init(&r);
        r.use_memberlist = true;
        put_speaker_pod(&r, "speaker-x", "n1", "running");
        fixture_start(&r);
        for (unsigned ended = 0; ended < 2; ended++) {
                const uint64_t old_uid = r.pod.uid;

                fake_kube_remove(r.api, "/api/v1/namespaces/lb/pods", "lb", ended ? "a" : "speaker-x");
                put_speaker_pod(&r, ended ? "b" : "a", "n2", ended ? "terminated" : "running");
                l2control_on_dataplane_event(
                        r.l2, &(struct dataplane_event){ DATAPLANE_READ_POD, .node = "n2" });
                fake_run_for(&r.loop, 500);
                ck_assert_uint_eq(r.n_pods, ended + 1);
                ck_assert_int_eq(r.pod.ended, ended);
                ck_assert_uint_eq(r.pod.restart_count, 3);
                ck_assert_uint_ne(r.pod.uid, old_uid);
        }
        fixture_fini(&r);
}

static void put_node_at(struct fixture *r, const char *name, unsigned octet)
{
        char json[256];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\"},\"status\":{\"addresses\":[{\"type\":\"InternalIP\",\"address\":\"10.0.0.%u\"}]}}",
                name, octet);
        fake_kube_put(r->api, NODE_C, json);
}

static void expect_nodes(struct fixture *r, unsigned n_lists, const char *want)
{
        fake_run_for(&r->loop, 500);
        ck_assert_str_eq(r->nodes, want);
        ck_assert_uint_eq(r->n_node_lists, n_lists);
}

/* n1, n2 and n3 are members. */
TEST(nodes_without_a_speaker_are_listed)
{
        unsigned n_with_speaker = 0;
        struct fixture r;

        start_as_candidate(&r);
        put_node_at(&r, "n1", 1);
        expect_nodes(&r, 0, "");
        put_node_at(&r, "n4", 4);
        expect_nodes(&r, 1, "+n1=1 n4=4 ");
        put_node_at(&r, "n4", 44);
        expect_nodes(&r, 2, "+n1=1 n4=44 ");
        put_speaker_pod(&r, "s4", "n4", "terminated");
        expect_nodes(&r, 2, "+n1=1 n4=44 ");
        put_speaker_pod(&r, "s4", "n4", "running");
        expect_nodes(&r, 3, "");
        put_node_at(&r, "n5", 5);
        expect_nodes(&r, 4, "+n1=1 n5=5 +n4=44 ");
        l2control_on_dataplane_event(r.l2,
                &(struct dataplane_event){ DATAPLANE_MEMBERS,
                        .members = &(struct dataplane_member){ .name = "n5", .alive = true },
                        .n_members = 1 });
        expect_nodes(&r, 5, "n1=1 +n5=5 +n4=44 ");
        fake_kube_remove(r.api, NODE_C, nullptr, "n1");
        expect_nodes(&r, 6, "");
        for (unsigned i = 6; i < 9; i++) { /* With these, five Nodes have a speaker. */
                const char name[] = { 'n', (char)('0' + i), '\0' };

                put_speaker_pod(&r, name, name, "running");
                put_node_at(&r, name, i);
        }
        put_node_at(&r, "n1", 1);
        fake_run_for(&r.loop, 500);
        for (const char *c = r.nodes; *c; c++)
                n_with_speaker += *c == '+';
        ck_assert_uint_eq(n_with_speaker, NODE_ADDRESSES_SPEAKERS);
        fixture_fini(&r);
}

TEST(no_node_is_listed_while_the_pods_are_unknown)
{
        struct fixture r;

        fixture_init(&r);
        r.use_memberlist = true;
        put_basics(&r);
        put_node_at(&r, "n4", 4);
        fake_kube_fail(r.api, "GET", "/pods?", 403, 1000);
        fixture_start(&r);
        send_members(&r);
        ck_assert(fake_run_until(&r.loop, is_ready, &r));
        expect_nodes(&r, 0, "");
        fixture_fini(&r);
}

TEST(node_that_answers_is_a_warning_and_no_conflict)
{
        struct fixture r;

        start_as_candidate(&r);
        send_failover_event(&r, &WEB, FAILOVER_EVENT_ACQUIRED, FAILOVER_CAUSE_FIRST_USE);
        send_event(&r,
                (struct failover_event){
                        FAILOVER_EVENT_NODE_ANSWERS, .ip = WEB, .node = "n4", .state = FAILOVER_BLOCKED });
        fake_run_for(&r.loop, 500);
        ck_assert_uint_eq(events(&r, "strictARP"), 1);
        ck_assert_uint_eq(logged(&r, "node \\\"n4\\\"", "set strictARP: true"), 1);
        ck_assert(has_metric(&r, "metallb_layer2_strangers_total 0\n"));
        ck_assert(has_metric(&r, "metallb_speaker_announced{"));
        fixture_fini(&r);
}

/* In case 0 the view is idle when the move is reported. In case 1 it has yet to report the takeover. */
TEST(move_after_a_provisional_takeover_is_recorded, .rows = 2)
{
        struct fixture r;

        start_as_candidate(&r);
        send_move(&r, "n2", FAILOVER_MOVE_NONE);
        if (_i == 0)
                fake_run_for(&r.loop, 500);
        ck_assert_uint_eq(events(&r, "ipMoved"), 0);
        send_event(&r,
                (struct failover_event){
                        FAILOVER_EVENT_MOVED, .move = FAILOVER_MOVE_NODE_DOWN, .ip = WEB, .node = "n2" });
        fake_run_for(&r.loop, 500);
        ck_assert_uint_eq(events(&r, "ipMoved"), 1);
        ck_assert_str_eq(json_str_at(fake_kube_at(r.api, EVENT_C, 0), "reason", ""), "nodeAssigned");
        ck_assert(has_metric(&r, "metallb_layer2_moves_total{from=\"n2\",to=\"n1\",cause=\"nodeDown\"} 1\n"));
        fixture_fini(&r);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
