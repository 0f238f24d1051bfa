/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bgp_announcer_fixture - the control loop and the BGP announcer of the node n1, with a fake API server.
 *
 * This header defines the functions of the BGP thread, so the linker leaves the real ones out and the virtual clock
 * can run. In JSON, ' stands for ". The cluster starts with the Node and a pool of 192.0.2.0/24 and 2001:db8::/64. */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/runtime/log.h"
#include "speaker/bgp/control/announcer.h"
#include "speaker/bgp/transport/thread.h"
#include "speaker/control/loop.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

#define METALLB        "/apis/metallb.io/v1beta1/namespaces/lb/"
#define PEERS          "/apis/metallb.io/v1beta2/namespaces/lb/bgppeers"
#define ADVS           METALLB "bgpadvertisements"
#define STATUSES       METALLB "servicebgpstatuses"
#define STATES         METALLB "configurationstates"
#define SECRETS        "/api/v1/namespaces/lb/secrets"
#define PODS           "/api/v1/namespaces/lb/pods"
#define SERVICES       "/api/v1/services"
#define PEER_EVENTS    "/api/v1/namespaces/lb/events"
#define SERVICE_EVENTS "/api/v1/namespaces/default/events"

#define EXPECT_IN(text, part)     ck_assert_msg(strstr(text, part), "no %s in %.3000s", part, text)
#define EXPECT_NOT_IN(text, part) ck_assert_msg(!strstr(text, part), "%s in %.3000s", part, text)

struct bgp_thread {
        struct bgp_thread_conf conf;
        bool is_running, is_stalled, fails_to_start, has_left, being_replaced;
};

struct bgp_thread_peer {
        void *ctx; /* nullptr unless the peer exists. */
        struct bgp_settings settings;
        bool is_complete;
        bool is_marked; /* A test sets this to recognize the session later. */
};

static struct bgp_announcer_fixture {
        uv_loop_t loop;
        struct fake_kube *api;
        struct kube *kube;
        struct metrics *reg;
        struct control *control;
        struct bgp_announcer *bgp;
        struct bgp_thread thread;
        struct bgp_thread_peer peers[80]; /* By the router's AS number. */
        /* "AS+prefix*weight " for each route, and "AS-prefix " for each withdrawal. */
        struct buf uncommitted, routes;
        struct buf text;
        bool leaves_rollout_alone; /* --bgp-protect-rollout=false */
} f;

/* ---- the BGP thread ---- */

int bgp_thread_new(struct bgp_thread **ret, uv_loop_t *, const struct bgp_thread_conf *conf, struct err *e)
{
        ck_assert(!f.thread.is_running);
        if (f.thread.fails_to_start)
                return err_set(e, -EAGAIN, "no thread");
        f.thread = (struct bgp_thread){ .conf = *conf, .is_running = true };
        *ret = &f.thread;
        return 0;
}

void bgp_thread_close(struct bgp_thread *t, void (*)(void *ctx), void *)
{
        t->is_running = false;
}

bool bgp_thread_is_alive(const struct bgp_thread *t)
{
        return !t->is_stalled;
}

struct bgp_thread_peer *bgp_thread_add_peer(
        struct bgp_thread *, const struct bgp_settings *settings, void *peer_ctx)
{
        struct bgp_thread_peer *peer = &f.peers[settings->peer_asn];

        ck_assert_ptr_null(peer->ctx);
        *peer = (struct bgp_thread_peer){ .ctx = peer_ctx, .settings = *settings };
        return peer;
}

void bgp_thread_update_peer(struct bgp_thread_peer *peer, const struct bgp_settings *settings)
{
        peer->settings = *settings;
}

void bgp_thread_remove_peer(struct bgp_thread_peer *peer)
{
        peer->ctx = nullptr;
}

void bgp_thread_set_route(
        struct bgp_thread_peer *peer, const struct ip_prefix *prefix, const struct bgp_attributes *attributes)
{
        char ip[IP_TEXT_MAX];

        buf_addf(&f.uncommitted, "%u%c%s/%u", peer->settings.peer_asn, attributes ? '+' : '-',
                ip_format(&prefix->ip, ip), prefix->len);
        if (attributes && attributes->weight > 0)
                buf_addf(&f.uncommitted, "*%u", attributes->weight);
        buf_addc(&f.uncommitted, ' ');
}

void bgp_thread_set_complete(struct bgp_thread_peer *peer)
{
        peer->is_complete = true;
}

void bgp_thread_commit(struct bgp_thread *)
{
        buf_adds(&f.routes, buf_str(&f.uncommitted));
        buf_reset(&f.uncommitted);
}

void bgp_thread_leave(struct bgp_thread *t, bool being_replaced)
{
        t->has_left = true;
        t->being_replaced = being_replaced;
}

/* ---- input ---- */

static inline void run_for(unsigned ms)
{
        fake_run_for(&f.loop, ms);
}

static inline PRINTF_LIKE(2, 3) void put(const char *collection, const char *fmt, ...)
{
        char json[2048];
        va_list ap;

        va_start(ap, fmt);
        (void)vsnprintf(json, sizeof(json), fmt, ap);
        va_end(ap);
        for (char *p = json; (p = strchr(p, '\'')) != nullptr;)
                *p = '"';
        fake_kube_put(f.api, collection, json);
}

static inline void put_config(const char *collection, const char *name, const char *spec)
{
        put(collection, "{'metadata':{'namespace':'lb','name':'%s'},'spec':{%s}}", name, spec);
}

/* Creates the BGPPeer "r@n" for a router with the AS @n and the address 10.0.0.@n. @more starts with a comma. */
static inline void put_peer(unsigned n, const char *more)
{
        put(PEERS,
                "{'metadata':{'namespace':'lb','name':'r%u'},'spec':{'myASN':100,'peerASN':%u,'peerAddress':'10.0.0.%u'%s}}",
                n, n, n, more);
}

static inline void put_endpoints(const char *endpoints)
{
        put("/apis/discovery.k8s.io/v1/endpointslices",
                "{'metadata':{'namespace':'default','name':'web',"
                "'labels':{'kubernetes.io/service-name':'web'}},'endpoints':[%s]}",
                endpoints);
}

static inline void put_service(const char *ip, const char *policy)
{
        put(SERVICES,
                "{'metadata':{'namespace':'default','name':'web','labels':{'app':'web'}},'spec':{'type':'LoadBalancer',"
                "'externalTrafficPolicy':'%s'},'status':{'loadBalancer':{'ingress':[{'ip':'%s'}]}}}",
                policy, ip);
}

/* Creates what makes the node announce 192.0.2.1 to r1. */
static inline void put_announcement(void)
{
        put_peer(1, "");
        put_config(ADVS, "all", "");
        put_service("192.0.2.1", "Local");
        put_endpoints("{'nodeName':'n1'}");
}

static inline void report_status(unsigned peer, struct bgp_session_status status)
{
        f.thread.conf.on_status(f.thread.conf.ctx, f.peers[peer].ctx, &status);
        run_for(100);
}

static inline void establish(unsigned peer)
{
        report_status(peer,
                (struct bgp_session_status){
                        .state = BGP_FSM_ESTABLISHED, .times_established = 1, .end_of_rib_sent = true });
}

/* ---- output; each text is valid until the next call ---- */

#define EXPECT_ROUTES(want) \
        do { \
                run_for(500); \
                ck_assert_str_eq(buf_str(&f.routes), want); \
                buf_reset(&f.routes); \
        } while (0)

/* Returns the objects of a collection as JSON, without quotes and backslashes. */
static inline const char *stored(const char *collection)
{
        buf_reset(&f.text);
        for (size_t i = 0; i < fake_kube_count(f.api, collection); i++) {
                CLEANUP(freep) char *json = cJSON_PrintUnformatted(fake_kube_at(f.api, collection, i));

                for (const char *p = json; *p; p++)
                        if (!strchr("\"\\", *p))
                                buf_addc(&f.text, *p);
        }
        return buf_str(&f.text);
}

static inline const char *scrape(void)
{
        buf_reset(&f.text);
        metrics_print(f.reg, &f.text);
        return buf_str(&f.text);
}

static inline bool is_ready(void) /* Leaves the message in f.text. */
{
        buf_reset(&f.text);
        return control_is_ready(f.control, &f.text);
}

/* ---- setup ---- */

static inline void start_with(
        enum bgp_mode mode, bool graceful_restart, const struct control_announcer *second)
{
        struct control_announcer announcers[2];
        struct control_conf conf = { .kube = f.kube,
                .reg = f.reg,
                .ns = "lb",
                .node = "n1",
                .pod = "speaker",
                .pod_labels = "",
                .lb_class = "",
                .announcers = announcers };

        f.bgp = bgp_announcer_new(
                &(struct bgp_options){ mode, graceful_restart, 15, !f.leaves_rollout_alone });
        announcers[conf.n_announcers++] = bgp_announcer_interface(f.bgp);
        if (second)
                announcers[conf.n_announcers++] = *second;
        ck_assert_int_eq(control_new(&f.control, &conf), 0);
        run_for(500);
}

static inline void start(void)
{
        start_with(BGP_MODE_NATIVE, true, nullptr);
}

static inline void setup(void)
{
        f = (struct bgp_announcer_fixture){ .reg = metrics_new() };
        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(uv_loop_init(&f.loop), 0);
        f.api = fake_kube_new(&f.loop);
        f.kube = connect_kube(&f.loop, fake_kube_url(f.api), nullptr, f.reg);
        put("/api/v1/nodes", "{'metadata':{'name':'n1'}}");
        put("/api/v1/namespaces/lb/pods", "{'metadata':{'namespace':'lb','name':'speaker','uid':'u'}}");
        put_config(METALLB "ipaddresspools", "pool", "'addresses':['192.0.2.0/24','2001:db8::/64']");
}

static inline void teardown(void)
{
        control_close(f.control, nullptr, nullptr);
        kube_close(f.kube, nullptr, nullptr);
        fake_kube_close(f.api);
        fake_finish_loop(&f.loop);
        ck_assert(!f.thread.is_running);
        bgp_announcer_free(f.bgp);
        metrics_free(f.reg);
        buf_fini(&f.uncommitted);
        buf_fini(&f.routes);
        buf_fini(&f.text);
}
