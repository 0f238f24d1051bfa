/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for cert_rotator when it cannot read the webhook Secret, because RBAC denies that or the watch is late, and when
 * a clock is wrong. The other cert_rotator tests are in check_webhook.c. */
#include "controller/webhook/cert_rotator.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/runtime/log.h"
#include "controller/webhook/cert.h"
#include "controller/webhook/server.h"
#include "test/lib/clock.h"
#include "test/lib/files.h"
#include "test/lib/keys.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/tcp_client.h"
#include "test/lib/unit.h"

struct fixture {
        int denials; /* Number of Secret requests still to be denied with 403. */
        int outages; /* Number of 500 responses before the denials start. */
        bool deny_webhook_config; /* Also deny access to the webhook configuration. */
        unsigned n_certs, n_denied, n_closed;
};

static int inject_fault(void *ctx, const struct fake_cluster_request *q)
{
        struct fixture *r = ctx;

        if (r->deny_webhook_config && strcmp(q->resource, "validatingwebhookconfigurations") == 0)
                return 403;
        if (strcmp(q->resource, "secrets") != 0 || r->denials == 0)
                return FAKE_CLUSTER_NONE;
        if (r->outages > 0) {
                r->outages--;
                return 500;
        }
        r->denials--;
        return 403;
}

static void on_cert(void *ctx, const char *, const char *)
{
        ((struct fixture *)ctx)->n_certs++;
}

static void on_denied(void *ctx, bool is_confirmed)
{
        ((struct fixture *)ctx)->n_denied += is_confirmed;
}

static void on_closed(void *ctx)
{
        ((struct fixture *)ctx)->n_closed++;
}

static struct fake_cluster *cluster_open(uv_loop_t *loop, struct fixture *r, struct kube **ret_kube)
{
        struct fake_cluster *api;

        ck_assert_int_eq(uv_loop_init(loop), 0);
        api = fake_cluster_new(loop);
        fake_cluster_set_fault(api, inject_fault, r);
        *ret_kube = connect_kube(loop, fake_cluster_url(api), nullptr, nullptr);
        return api;
}

/* Closes the client and the fake cluster. The caller must already have started closing the object under
 * test. */
static void cluster_close(uv_loop_t *loop, struct fixture *r, struct kube *kube, struct fake_cluster *api)
{
        fake_run_for(loop, 100);
        kube_close(kube, on_closed, r);
        fake_cluster_close(api);
        fake_finish_loop(loop);
        ck_assert_uint_eq(r->n_closed, 2);
}

struct logged_rotator {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *kube;
        struct cert_rotator *rotator;
        FILE *log;
};

static struct cert_rotator_conf rotator_conf(struct fixture *r)
{
        return (struct cert_rotator_conf){ .ns = "lb",
                .secret = "cert",
                .dns = "hook.lb.svc",
                .lifetime_s = 365LL * 86400,
                .on_cert = on_cert,
                .on_denied = on_denied,
                .ctx = r };
}

static void rotator_open(struct logged_rotator *s, struct fixture *r)
{
        struct cert_rotator_conf conf = rotator_conf(r);

        s->log = tmpfile();
        ck_assert_int_eq(log_set_level("info"), 0);
        log_set_fd(fileno(s->log));
        s->api = cluster_open(&s->loop, r, &s->kube);
        conf.kube = s->kube;
        ck_assert_int_eq(cert_rotator_new(&s->rotator, &conf), 0);
}

static void rotator_close(struct logged_rotator *s, struct fixture *r)
{
        cert_rotator_close(s->rotator, on_closed, r);
        cluster_close(&s->loop, r, s->kube, s->api);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(s->log), 0);
}

/* The Secret is denied by an API server that has just started (case 0) or because the permission is missing
 * (case 1). */
TEST(only_persistent_denial_is_logged, .rows = 2)
{
        struct fixture r = { .denials = _i == 0 ? 7 : 1000 };
        struct logged_rotator s;

        rotator_open(&s, &r);
        fake_run_for(&s.loop, 60000);
        ck_assert_uint_eq(r.n_certs, _i == 0);
        ck_assert_uint_eq(r.n_denied, _i == 1);
        ck_assert_uint_eq(unit_count_log_lines(s.log, "rbac.create=true"), (unsigned)_i);
        rotator_close(&s, &r);
}

/* Certificate files mounted from the Secret are served immediately, before it is known whether the denial is
 * permanent (case 0) or temporary (case 1). Case 2 starts with an API server outage. */
TEST(files_are_served_while_denial_is_unconfirmed, .rows = 3)
{
        char dir[] = "/tmp/check_certstore.XXXXXX", crt[64], key[64];
        const struct cert_params params = {
                .dns = "hook.lb.svc", .now_s = (int64_t)time(nullptr), .lifetime_s = 365LL * 86400
        };
        CLEANUP(cert_set_fini) struct cert_set set = {};
        CLEANUP(buf_fini) struct buf reason = {};
        struct fixture r = { .denials = 1000, .outages = _i == 2 };
        struct tlsopt tls;
        struct webhook_server_conf conf = { .ns = "lb",
                .lb_class = "",
                .tls = &tls,
                .rotate = true,
                .cert_dir = dir,
                .secret = "cert",
                .dns = params.dns,
                .cert_lifetime_s = params.lifetime_s };
        struct fake_cluster *api;
        struct webhook_server *w;
        uv_loop_t loop;

        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_ptr_nonnull(mkdtemp(dir));
        (void)snprintf(crt, sizeof(crt), "%s/tls.crt", dir);
        (void)snprintf(key, sizeof(key), "%s/tls.key", dir);
        ck_assert_int_eq(cert_generate(&set, nullptr, CERT_RENEW_ALL, &params, 1), 0);
        files_write(crt, set.tls_crt);
        files_write(key, set.tls_key);
        ck_assert_int_eq(tlsopt_parse(&tls, "", "", "", nullptr), 0);
        api = cluster_open(&loop, &r, &conf.kube);
        ck_assert_int_eq(webhook_server_new(&w, &conf), 0);
        fake_run_for(&loop, 2000);
        ck_assert_msg(webhook_server_is_ready(w, &reason), "%s", buf_str(&reason));
        if (_i == 1)
                r.denials = 0;
        fake_run_for(&loop, 60000);
        ck_assert_int_eq(unlink(crt), 0);
        ck_assert_int_eq(unlink(key), 0);
        fake_run_for(&loop, 10000);
        ck_assert_msg(webhook_server_is_ready(w, &reason), "%s", buf_str(&reason));
        ck_assert_uint_eq(fake_cluster_count(api, "secrets"), _i == 1);
        webhook_server_close(w, on_closed, &r);
        cluster_close(&loop, &r, conf.kube, api);
        tlsopt_fini(&tls);
        ck_assert_int_eq(rmdir(dir), 0);
}

static int delay_secret_watch(void *, const struct fake_cluster_request *q)
{
        const bool is_secret_watch = strcmp(q->resource, "secrets") == 0 && strstr(q->target, "watch=");

        return is_secret_watch ? FAKE_CLUSTER_DELAY_REQUEST : FAKE_CLUSTER_NONE;
}

static bool is_secret_written(void *log)
{
        return unit_count_log_lines(log, "webhook certificates written") > 0;
}

static bool has_cert(void *ctx)
{
        return ((struct fixture *)ctx)->n_certs > 0;
}

TEST(generates_once_if_response_arrives_before_watch_event)
{
        struct fixture r = {};
        struct logged_rotator s;

        rotator_open(&s, &r);
        fake_cluster_set_fault(s.api, delay_secret_watch, nullptr);
        tcp_client_run_until(&s.loop, is_secret_written, s.log);
        ck_assert_uint_eq(unit_count_log_lines(s.log, "generating webhook certificates"), 1);
        ck_assert_uint_eq(r.n_certs, 0);
        fake_cluster_set_fault(s.api, nullptr, nullptr);
        fake_cluster_release(s.api);
        tcp_client_run_until(&s.loop, has_cert, &r);
        rotator_close(&s, &r);
}

/* No event follows the pause between two writes, so only the timer can end it. */
TEST(secret_that_is_emptied_at_once_is_written_again)
{
        struct fixture r = {};
        struct logged_rotator s;

        rotator_open(&s, &r);
        tcp_client_run_until(&s.loop, has_cert, &r);
        fake_cluster_put(s.api, "secrets", "{\"metadata\":{\"namespace\":\"lb\",\"name\":\"cert\"}}");
        fake_run_for(&s.loop, 3000);
        ck_assert_ptr_nonnull(json_at(fake_cluster_get(s.api, "secrets", "lb", "cert"), "data"));
        rotator_close(&s, &r);
}

TEST(certificate_is_replaced_within_a_minute_after_the_clock_is_corrected)
{
        const int64_t ahead_ms = 3 * 3600000LL;
        struct fixture r = {};
        struct logged_rotator s;

        clock_simulate_step(ahead_ms);
        rotator_open(&s, &r);
        fake_run_for(&s.loop, 10000);
        clock_simulate_step(-ahead_ms);
        ck_assert_uint_eq(r.n_certs, 1);
        fake_run_for(&s.loop, 45000);
        ck_assert_uint_eq(r.n_certs, 2);
        ck_assert_uint_eq(unit_count_log_lines(s.log, "the CA is not valid yet"), 1);
        fake_run_for(&s.loop, 120000);
        ck_assert_uint_eq(r.n_certs, 2);
        rotator_close(&s, &r);
}

/* Runs @s for @ms, and in turns the loop @other, whose wall clock is @behind_ms behind. */
static void run_both(struct logged_rotator *s, uv_loop_t *other, int64_t behind_ms, unsigned ms)
{
        for (uint64_t end_ms = uv_now(&s->loop) + ms; uv_now(&s->loop) < end_ms;) {
                fake_run_for(&s->loop, 100);
                for (int i = 0; i < 5; i++) {
                        clock_simulate_step(-behind_ms);
                        (void)uv_run(other, UV_RUN_NOWAIT);
                        clock_simulate_step(behind_ms);
                        (void)uv_run(&s->loop, UV_RUN_NOWAIT);
                }
        }
}

constexpr int DISTANT_RUN_S = 35; /* Includes a periodic check of each controller. */

static const struct {
        int64_t behind_s;
        unsigned min_writes, max_writes;
} distant_clocks[] = {
        /* The controller whose clock is behind replaces the first certificate, and both accept the second one. */
        { 3 * 3600LL, 2, 2 },
        { 270 * 86400LL, 2, 2 },
        /* No certificate suits both. Each of them writes at most once a second. */
        { 300 * 86400LL, 3, 1 + 2 * DISTANT_RUN_S },
};

TEST(controllers_with_distant_clocks_replace_certificates_at_a_limited_rate,
        .rows = ARRAY_LEN(distant_clocks))
{
        const int64_t behind_ms = distant_clocks[_i].behind_s * 1000;
        struct fixture r = {}, other = {};
        struct cert_rotator_conf conf = rotator_conf(&other);
        struct cert_rotator *rotator;
        struct logged_rotator s;
        uv_loop_t loop;
        unsigned n;

        ck_assert_int_eq(uv_loop_init(&loop), 0);
        rotator_open(&s, &r);
        tcp_client_run_until(&s.loop, has_cert, &r);
        conf.kube = connect_kube(&loop, fake_cluster_url(s.api), nullptr, nullptr);
        ck_assert_int_eq(cert_rotator_new(&rotator, &conf), 0);
        run_both(&s, &loop, behind_ms, DISTANT_RUN_S * 1000);
        n = unit_count_log_lines(s.log, "webhook certificates written");
        ck_assert_uint_gt(other.n_certs, 0);
        ck_assert_uint_ge(n, distant_clocks[_i].min_writes);
        ck_assert_uint_le(n, distant_clocks[_i].max_writes);
        cert_rotator_close(rotator, on_closed, &other);
        run_both(&s, &loop, behind_ms, 500);
        kube_close(conf.kube, on_closed, &other);
        fake_finish_loop(&loop);
        rotator_close(&s, &r);
}

static const struct {
        const char *cert_dir;
        bool deny_webhook_config, is_ready;
} installations[] = {
        { "/nonexistent", true, true }, /* The manifests of the first release, which have no webhooks. */
        { "/", true, false }, /* The directory exists, so certificate files are expected. */
        { "/nonexistent", false, false }, /* The role has webhook permissions, so webhooks are expected. */
};

TEST(ready_where_no_webhooks_are_installed, .rows = ARRAY_LEN(installations))
{
        CLEANUP(buf_fini) struct buf reason = {};
        struct fixture r = { .denials = 1000, .deny_webhook_config = installations[_i].deny_webhook_config };
        struct tlsopt tls;
        struct webhook_server_conf conf = { .ns = "lb",
                .lb_class = "",
                .tls = &tls,
                .rotate = true,
                .cert_dir = installations[_i].cert_dir,
                .secret = "cert",
                .dns = "hook.lb.svc" };
        struct fake_cluster *api;
        struct webhook_server *w;
        uv_loop_t loop;

        ck_assert_int_eq(log_set_level("none"), 0);
        ck_assert_int_eq(tlsopt_parse(&tls, "", "", "", nullptr), 0);
        api = cluster_open(&loop, &r, &conf.kube);
        ck_assert_int_eq(webhook_server_new(&w, &conf), 0);
        fake_run_for(&loop, 10000);
        ck_assert(!webhook_server_is_ready(w, &reason)); /* The denial may still be temporary. */
        fake_run_for(&loop, 50000);
        ck_assert(webhook_server_is_ready(w, &reason) == installations[_i].is_ready);
        webhook_server_close(w, on_closed, &r);
        cluster_close(&loop, &r, conf.kube, api);
        tlsopt_fini(&tls);
}

int main(void)
{
        int failed;

        keys_pregenerate();
        failed = unit_main((struct unit_options){ .virtual_clock = true, .timeout_s = 60 });
        keys_free();
        return failed;
}
