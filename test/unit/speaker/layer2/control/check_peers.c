/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the discovery of other speakers under different RBAC permissions. */
#include "speaker/layer2/control/peers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/json.h"
#include "common/runtime/log.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/kube/fake_kube.h"
#include "test/lib/unit.h"

#define PODS "/api/v1/namespaces/lb/pods"
constexpr int MINUTES = 60000;
constexpr int ALWAYS = 1000000;

struct fixture {
        uv_loop_t loop;
        struct fake_kube *api;
        struct kube *kube;
        struct speaker_pods pods;
        struct closer closer;
        struct peers *peers;
        size_t n, want; /* The reported and the expected number of speakers. */
        size_t n_starting;
        uint8_t last_octets[3];
        unsigned n_closed;
        FILE *log;
};

static void on_peers(void *ctx, const struct ip *ips, size_t n, size_t n_starting)
{
        struct fixture *r = ctx;

        r->n = n;
        r->n_starting = n_starting;
        for (size_t i = 0; i < MIN(n, ARRAY_LEN(r->last_octets)); i++)
                r->last_octets[i] = ips[i].b[3];
}

static bool has_expected_peers(void *ctx)
{
        const struct fixture *r = ctx;

        return r->n == r->want;
}

static void put_speaker(struct fixture *r, unsigned i)
{
        char json[256];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"s%u\",\"namespace\":\"lb\",\"labels\":{\"app\":\"metallb\"}},"
                "\"status\":{\"phase\":\"Running\",\"podIPs\":[{\"ip\":\"192.0.2.%u\"}]}}",
                i, i);
        fake_kube_put(r->api, PODS, json);
}

static void fixture_init(struct fixture *r)
{
        *r = (struct fixture){ .log = tmpfile() };
        ck_assert_ptr_nonnull(r->log);
        log_set_fd(fileno(r->log));
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->api = fake_kube_new(&r->loop);
        r->kube = connect_kube(&r->loop, fake_kube_url(r->api), nullptr, nullptr);
        put_speaker(r, 1);
        put_speaker(r, 2);
}

static void fixture_start(struct fixture *r)
{
        r->pods = (struct speaker_pods){ .kube = r->kube, .ns = "lb", .labels = "app=metallb" };
        ck_assert_int_eq(peers_new(&r->peers,
                                 &(struct peers_conf){
                                         .pods = &r->pods, .family = IP_V4, .on_peers = on_peers, .ctx = r }),
                0);
}

static void on_closed(void *ctx)
{
        ++*(unsigned *)ctx;
}

static void keep(void *)
{
}

static void fixture_fini(struct fixture *r)
{
        peers_close(r->peers, on_closed, &r->n_closed);
        closer_init(&r->closer, keep, r);
        speaker_pods_close(&r->pods, &r->closer);
        kube_close(r->kube, on_closed, &r->n_closed);
        fake_kube_close(r->api);
        fake_finish_loop(&r->loop);
        ck_assert_uint_eq(r->n_closed, 2);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(r->log), 0);
}

static unsigned lines_with(struct fixture *r, const char *text)
{
        char line[1024];
        unsigned n = 0;

        rewind(r->log);
        while (fgets(line, sizeof(line), r->log))
                n += strstr(line, text) != nullptr;
        return n;
}

/* MetalLB's own roles allow listing Pods but not watching them. */
TEST(falls_back_to_listing_when_watch_is_denied)
{
        struct fixture r;
        unsigned tries;

        fixture_init(&r);
        fake_kube_open_authorized_watch(r.kube);
        fake_kube_fail(r.api, "GET", "/pods?watch=", 403, ALWAYS);
        fixture_start(&r);
        r.want = 2;
        ck_assert(fake_run_until(&r.loop, has_expected_peers, &r));
        put_speaker(&r, 3);
        fake_run_for(&r.loop, 6 * MINUTES);
        ck_assert_uint_eq(r.n, 3);
        fake_run_for(&r.loop, 19 * MINUTES);
        tries = fake_kube_reads(r.api, "/pods?watch=");
        ck_assert_uint_le(tries, 25 * 4 + 10);
        ck_assert_uint_le(fake_kube_reads(r.api, "/pods?") - tries, 6);
        ck_assert_uint_eq(lines_with(&r, "no RBAC permission to watch Pods"), 1);
        ck_assert_uint_eq(lines_with(&r, "memberDiscovery"), 1);
        fake_kube_fail(r.api, "GET", "watch=", 0, 0);
        fake_run_for(&r.loop, MINUTES / 2); /* The permission has now been granted. */
        put_speaker(&r, 4);
        fake_run_for(&r.loop, 1000);
        ck_assert_uint_eq(r.n, 4);
        fixture_fini(&r);
}

/* An API server that has just started denies every request. The denial lasts a moment in case 0, forever in
 * case 1, and minutes in case 2. */
TEST(only_persistent_denial_is_logged, .rows = 3)
{
        struct fixture r;

        fixture_init(&r);
        if (_i < 2)
                fake_kube_open_authorized_watch(r.kube);
        fake_kube_fail(r.api, "GET", "/pods?", 403, _i == 0 ? 3 : _i == 1 ? ALWAYS : 12);
        fixture_start(&r);
        fake_run_for(&r.loop, 10 * MINUTES);
        ck_assert_uint_eq(r.n, _i == 1 ? 0 : 2);
        ck_assert_uint_eq(lines_with(&r, "memberDiscovery"), _i == 1);
        ck_assert_uint_le(fake_kube_reads(r.api, "/pods?"), 10 * 4 + 10);
        fixture_fini(&r);
}

static void put_pod_on(struct fixture *r, const char *name, const char *node, const char *phase)
{
        char json[256];

        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"%s\",\"uid\":\"%s\",\"namespace\":\"lb\",\"labels\":{\"app\":\"metallb\"}},"
                "\"spec\":{\"nodeName\":\"%s\"},\"status\":{\"phase\":\"%s\"}}",
                name, name, node, phase);
        fake_kube_put(r->api, PODS, json);
}

TEST(uid_is_found_only_if_one_pod_fits)
{
        struct fixture r;

        fixture_init(&r);
        put_pod_on(&r, "a", "n1", "Running");
        put_pod_on(&r, "b", "n1", "Failed");
        put_pod_on(&r, "c", "n2", "Running");
        put_pod_on(&r, "d", "n2", "Pending");
        fixture_start(&r);
        fake_run_for(&r.loop, 1000);
        ck_assert_pstr_eq(peers_find_uid(r.peers, "n1", ""), "a");
        ck_assert_pstr_eq(peers_find_uid(r.peers, "n1", "x"), nullptr);
        ck_assert_pstr_eq(peers_find_uid(r.peers, "n2", ""), nullptr);
        ck_assert_pstr_eq(peers_find_uid(r.peers, "n2", "c"), "c");
        fixture_fini(&r);
}

/* The third Pod's container is being created in case 0. In case 1, the Pod is being replaced. */
TEST(starting_speakers_come_first, .rows = 2)
{
        char json[512], now[32];
        struct fixture r;

        fixture_init(&r);
        (void)json_time_format(time(nullptr), now);
        (void)snprintf(json, sizeof(json),
                "{\"metadata\":{\"name\":\"s3\",\"namespace\":\"lb\",\"labels\":{\"app\":\"metallb\"},\"%s\":\"%s\"},"
                "\"spec\":{\"containers\":[{\"name\":\"speaker\"}]},"
                "\"status\":{\"podIP\":\"192.0.2.3\",\"startTime\":\"%s\",\"phase\":\"%s\",\"containerStatuses\":"
                "[{\"name\":\"speaker\",\"state\":{\"waiting\":{\"reason\":\"ContainerCreating\"}}}]}}",
                _i == 0 ? "unused" : "deletionTimestamp", now, now, _i == 0 ? "Pending" : "Succeeded");
        fake_kube_put(r.api, PODS, json);
        fixture_start(&r);
        r.want = 3;
        ck_assert(fake_run_until(&r.loop, has_expected_peers, &r));
        ck_assert_uint_eq(r.n_starting, 1);
        ck_assert_uint_eq(r.last_octets[0], 3);
        ck_assert_uint_eq(r.last_octets[1] + r.last_octets[2], 1 + 2);
        fixture_fini(&r);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
