/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a relist costs no ARP replies. Both speaker threads run as in main.c, on a real LAN. The API
 * server forces relists of 10,000 objects, each with a new resourceVersion, while another host sends 500
 * requests per second. Every request must be answered. Under TSan, this test also exposes races between the
 * two threads. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "speaker/control/loop.h"
#include "speaker/layer2/control/l2control.h"
#include "speaker/layer2/net/arp.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int SERVICES = 5000; /* Each Service also has one EndpointSlice. */
constexpr int GAP_US = 2000;
constexpr int REQUESTED_VIPS = 1000; /* Number of distinct VIPs that the client requests. */

struct fixture {
        uv_loop_t loop;
        struct fake_http *api;
        struct kube *kube;
        struct metrics *reg;
        struct dataplane *dataplane;
        struct control *control;
        struct l2control *l2;
        struct fake_conn *watches[8];
        unsigned n_watches, n_lists, version, n_closed;
        size_t n_desired;
        bool is_desired[SERVICES];
};

static struct fixture w;

/* ---- fake API server ---- */

static void ip_of(unsigned i, char out[static 16])
{
        (void)snprintf(out, 16, "10.0.%u.%u", (uint8_t)(i / 250), i % 250 + 1);
}

static void add_service(struct buf *b, unsigned i)
{
        char ip[16];

        ip_of(i, ip);
        buf_addf(b,
                "{\"metadata\":{\"name\":\"s%u\",\"namespace\":\"default\",\"uid\":\"u%u\",\"resourceVersion\":\"%u\"},"
                "\"spec\":{\"type\":\"LoadBalancer\",\"ports\":[{\"port\":80}]},"
                "\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"%s\"}]}}}",
                i, i, w.version, ip);
}

static void add_endpointslice(struct buf *b, unsigned i)
{
        buf_addf(b,
                "{\"metadata\":{\"name\":\"s%u-x\",\"namespace\":\"default\",\"resourceVersion\":\"%u\",\"labels\":{"
                "\"kubernetes.io/service-name\":\"s%u\"}},\"addressType\":\"IPv4\",\"endpoints\":[{\"nodeName\":\"n1\","
                "\"conditions\":{\"ready\":true}}]}",
                i, w.version, i);
}

static void reply_list(struct fake_conn *c, const char *target)
{
        CLEANUP(buf_fini) struct buf b = {};
        bool services = strstr(target, "/services?") != nullptr,
             endpointslices = strstr(target, "endpointslices") != nullptr;

        w.n_lists++;
        buf_addf(&b, "{\"kind\":\"List\",\"metadata\":{\"resourceVersion\":\"%u\"},\"items\":[", w.version);
        for (unsigned i = 0; i < (services || endpointslices ? SERVICES : 0); i++) {
                buf_adds(&b, i > 0 ? "," : "");
                if (services)
                        add_service(&b, i);
                else
                        add_endpointslice(&b, i);
        }
        if (strstr(target, "/nodes?"))
                buf_addf(&b, "{\"metadata\":{\"name\":\"n1\",\"resourceVersion\":\"%u\"}}", w.version);
        if (strstr(target, "ipaddresspools"))
                buf_addf(&b,
                        "{\"metadata\":{\"name\":\"p\",\"namespace\":\"lb\",\"resourceVersion\":\"%u\"},"
                        "\"spec\":{\"addresses\":[\"10.0.0.0/16\"]}}",
                        w.version);
        if (strstr(target, "l2advertisements"))
                buf_addf(&b,
                        "{\"metadata\":{\"name\":\"a\",\"namespace\":\"lb\",\"resourceVersion\":\"%u\"},\"spec\":{}}",
                        w.version);
        buf_adds(&b, "]}");
        ck_assert(buf_ok(&b));
        fake_reply(c, 200, "Content-Type: application/json\r\n", buf_str(&b));
}

static void serve(void *, struct fake_conn *c, const struct fake_request *req)
{
        if (strcmp(req->method, "GET") != 0 || strstr(req->target, "servicel2statuses") ||
                strstr(req->target, "configurationstates")) {
                fake_reply(c, 403, "", "{}"); /* Writes are irrelevant to this test. */
        } else if (strstr(req->target, "watch=")) {
                fake_begin(c, 200, "Content-Type: application/json\r\n");
                if (w.n_watches < ARRAY_LEN(w.watches))
                        w.watches[w.n_watches++] = c;
        } else {
                reply_list(c, req->target);
        }
}

static void force_relist(void)
{
        static const char expired[] =
                "{\"type\":\"ERROR\",\"object\":{\"kind\":\"Status\",\"code\":410,\"reason\":\"Expired\"}}\n";
        unsigned n = w.n_watches;

        w.version++;
        w.n_watches = 0;
        for (unsigned i = 0; i < n; i++) {
                fake_chunk(w.watches[i], expired);
                fake_end(w.watches[i]);
        }
}

/* ---- speaker ---- */

static void on_dataplane_event(void *, const struct dataplane_event *ev)
{
        l2control_on_dataplane_event(w.l2, ev);
}

static void publish(void *, struct desired *d)
{
        if (!d->is_partial) {
                memset(w.is_desired, 0, sizeof(w.is_desired));
                w.n_desired = 0;
        }
        /* In this test, a partial set removes no VIP. It repeats one that has become used. */
        for (size_t i = 0; i < d->n; i++) {
                bool *is_desired = &w.is_desired[d->vips[i].ip.b[2] * 250 + d->vips[i].ip.b[3] - 1];

                w.n_desired += !*is_desired;
                *is_desired = true;
        }
        dataplane_publish(w.dataplane, d);
}

static void on_closed(void *)
{
        w.n_closed++;
}

static void fixture_open(void)
{
        const struct dataplane_conf dataplane_conf = {
                .reg = nullptr, .node = "n1", .on_event = on_dataplane_event
        };
        struct control_announcer announcer;
        struct err e = {};

        ck_assert(log_set_level("error") == 0);
        ck_assert_int_eq(uv_loop_init(&w.loop), 0);
        w.reg = metrics_new();
        w.version = 1;
        w.api = fake_http_new(&w.loop, serve, nullptr);
        w.kube = connect_kube(&w.loop, fake_http_url(w.api), nullptr, w.reg);
        ck_assert_msg(dataplane_new(&w.dataplane, &w.loop, &dataplane_conf, &e) == 0, "%s", e.text);
        w.l2 = l2control_new(&(struct l2control_conf){ .state_file_path = "", .publish = publish });
        announcer = l2control_announcer(w.l2);
        ck_assert_int_eq(control_new(&w.control,
                                 &(struct control_conf){ .kube = w.kube,
                                         .reg = w.reg,
                                         .ns = "lb",
                                         .node = "n1",
                                         .pod = "",
                                         .lb_class = "",
                                         .pod_labels = "",
                                         .announcers = &announcer,
                                         .n_announcers = 1 }),
                0);
}

static bool two_closed(void *)
{
        return w.n_closed == 2;
}

static void fixture_close(void)
{
        control_close(TAKE(w.control), on_closed, nullptr);
        dataplane_close(w.dataplane, on_closed, nullptr);
        ck_assert(fake_run_until(&w.loop, two_closed, nullptr));
        kube_close(w.kube, on_closed, nullptr);
        fake_http_close(w.api);
        fake_finish_loop(&w.loop);
        l2control_free(w.l2);
        metrics_free(w.reg);
}

static bool all_is_desired(void *)
{
        return w.n_desired == SERVICES && w.n_watches == 5;
}

/* The lists take 3 s under TSan, which is too close to the timeout of one wait. */
static void wait_for_lists(void)
{
        for (int waits = 1; !fake_run_until(&w.loop, all_is_desired, nullptr); waits++)
                ck_assert_msg(waits < 4, "the lists are not complete");
}

/* ---- client host ---- */

static struct client {
        uv_thread_t thread;
        atomic_bool stop;
        int fd;
        uint8_t frames[REQUESTED_VIPS][128];
        size_t len;
        unsigned sent[REQUESTED_VIPS], answered[REQUESTED_VIPS], unexpected;
        atomic_uint n_sent;
} p;

static void read_replies(void)
{
        uint8_t frame[2048];
        struct arp_msg m;
        size_t len;

        while ((len = lan_receive(p.fd, frame)) > 0) {
                unsigned nr;

                if (arp_parse(&m, frame, len) < 0 || m.op != ARP_REPLY || eth_mac_is_broadcast(m.eth_dst))
                        continue;
                nr = (unsigned)m.spa[2] * 250 + m.spa[3] - 1;
                if (m.spa[0] != 10 || nr >= REQUESTED_VIPS || m.sha[5] != 0x0a)
                        p.unexpected++;
                else
                        p.answered[nr]++;
        }
}

static void client_main(void *)
{
        for (unsigned i = 0; !p.stop; i = (i + 1) % REQUESTED_VIPS) {
                if (send(p.fd, p.frames[i], p.len, 0) == (ssize_t)p.len) {
                        p.sent[i]++;
                        p.n_sent++;
                }
                (void)usleep(GAP_US);
                read_replies();
        }
        for (int i = 0; i < 500; i++) { /* Collect late replies, which occur on an overloaded machine. */
                (void)usleep(2000);
                read_replies();
        }
}

static bool sent_enough(void *ctx)
{
        return p.n_sent >= *(const unsigned *)ctx;
}

static bool first_answer(void *)
{
        lan_send(p.fd, p.frames[0], p.len);
        fake_run_for(&w.loop, 2);
        read_replies();
        return p.answered[0] > 0;
}

TEST(every_arp_request_is_answered_during_relist)
{
        unsigned want, missing = 0;
        char ip[16];

        lan_new();
        lan_ip("link set lo up");
        lan_veth("a0", "b0", 0);
        p.fd = lan_socket("b0", true);
        for (unsigned i = 0; i < REQUESTED_VIPS; i++) {
                ip_of(i, ip);
                p.len = dataplane_fixture_build_request(p.frames[i], ip, "192.0.2.99");
        }
        fixture_open();
        wait_for_lists();
        /* Wait until the sockets and filters are set up. */
        ck_assert(fake_run_until(&w.loop, first_answer, nullptr));
        memset(p.answered, 0, sizeof(p.answered));
        ck_assert_int_eq(uv_thread_create(&p.thread, client_main, nullptr), 0);
        for (int round = 0; round < 3; round++) {
                unsigned lists = w.n_lists;

                want = p.n_sent + 200;
                force_relist();
                wait_for_lists();
                ck_assert_uint_ge(w.n_lists, lists + 5);
                ck_assert(fake_run_until(&w.loop, sent_enough, &want));
        }
        p.stop = true;
        ck_assert_int_eq(uv_thread_join(&p.thread), 0);
        for (unsigned i = 0; i < REQUESTED_VIPS; i++)
                missing += p.sent[i] - MIN(p.answered[i], p.sent[i]);
        ck_assert_uint_ge(p.n_sent, 600);
        ck_assert_uint_eq(p.unexpected, 0);
        for (unsigned i = 0; i < REQUESTED_VIPS && missing > 0; i++)
                if (p.answered[i] < p.sent[i])
                        printf("%u: asked %u, answered %u\n", i, p.sent[i], p.answered[i]);
        ck_assert_msg(missing == 0, "%u of %u without an answer", missing, (unsigned)p.n_sent);
        fixture_close();
}

UNIT_MAIN(.timeout_s = 120);
