/* SPDX-License-Identifier: Apache-2.0 */
/* Tests for the webhook server, including its certificates, caches and admission requests, with a fake
 * cluster and real TLS clients. */
#include "controller/webhook/server.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/kube/event.h"
#include "common/runtime/log.h"
#include "controller/webhook/cert_objects.h"
#include "test/lib/files.h"
#include "test/lib/keys.h"
#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/tcp_client.h"
#include "test/lib/unit.h"

#define NS             "lb"
#define DNS            "hook.lb.svc"
#define WEBHOOK_CONFIG "metallb-webhook-configuration"
#define CRD            "bgppeers.metallb.io"
constexpr int64_t LIFETIME_S = 365LL * 86400;
#define POOLS "/validate-metallb-io-v1beta1-ipaddresspool"

static struct cert_set valid_certs; /* Generated once, because key generation is slow. */

struct fixture {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *kube;
        struct metrics *reg;
        struct webhook_server *w;
        struct tlsopt tls;
        unsigned n_closed;
        bool is_closed;
        int faults; /* Number of requests for fault_resource that will still fail. */
        const char *fault_method, *fault_resource;
        int fault;
};

static void fixture_init(struct fixture *r)
{
        *r = (struct fixture){};
        log_set_fd(open("/dev/null", O_WRONLY));
        ck_assert_int_eq(uv_loop_init(&r->loop), 0);
        r->reg = metrics_new();
        r->api = fake_cluster_new(&r->loop);
        r->kube = connect_kube(&r->loop, fake_cluster_url(r->api), nullptr, r->reg);
        ck_assert_int_eq(tlsopt_parse(&r->tls, "", "", "", nullptr), 0);
        fake_cluster_put(r->api, "validatingwebhookconfigurations",
                "{\"metadata\":{\"name\":\"" WEBHOOK_CONFIG
                "\"},\"webhooks\":[{\"name\":\"a\",\"clientConfig\":{\"service\":{}}},"
                "{\"name\":\"b\",\"clientConfig\":{\"service\":{}}}]}");
        fake_cluster_put(r->api, "customresourcedefinitions",
                "{\"metadata\":{\"name\":\"" CRD
                "\"},\"spec\":{\"conversion\":{\"strategy\":\"Webhook\",\"webhook\":{"
                "\"clientConfig\":{\"service\":{}}}}}}");
}

static void put_secret(struct fixture *r, const struct cert_set *s)
{
        CLEANUP(buf_fini) struct buf b = {};

        cert_objects_secret_body(&b, NS, "cert", nullptr, s);
        fake_cluster_put(r->api, "secrets", buf_str(&b));
}

static void open_webhook(struct fixture *r, struct webhook_server_conf conf)
{
        conf.kube = r->kube;
        conf.ns = NS;
        conf.lb_class = "";
        conf.tls = &r->tls;
        conf.secret = "cert";
        conf.dns = DNS;
        conf.cert_lifetime_s = LIFETIME_S;
        if (!conf.cert_dir)
                conf.cert_dir = "/nonexistent";
        ck_assert_int_eq(webhook_server_new(&r->w, &conf), 0);
}

static void on_closed(void *ctx)
{
        struct fixture *r = ctx;

        r->n_closed++;
}

static bool one_closed(void *ctx)
{
        return ((struct fixture *)ctx)->n_closed == 1;
}

static void fixture_fini(struct fixture *r)
{
        if (r->w) {
                webhook_server_close(r->w, on_closed, r);
                tcp_client_run_until(&r->loop, one_closed, r);
        } else {
                r->n_closed++;
        }
        kube_close(r->kube, on_closed, r);
        fake_cluster_close(r->api);
        fake_finish_loop(&r->loop);
        ck_assert_uint_eq(r->n_closed, 2);
        tlsopt_fini(&r->tls);
        metrics_free(r->reg);
}

static bool is_ready(void *ctx)
{
        struct fixture *r = ctx;
        CLEANUP(buf_fini) struct buf reason = {};
        bool ready = webhook_server_is_ready(r->w, &reason);

        ck_assert_int_eq(ready, reason.len == 0);
        return ready;
}

static void wait_ready(struct fixture *r)
{
        tcp_client_run_until(&r->loop, is_ready, r);
}

static int on_fault(void *ctx, const struct fake_cluster_request *q)
{
        struct fixture *r = ctx;

        if (r->faults == 0 || strcmp(q->resource, r->fault_resource) != 0 ||
                (r->fault_method && strcmp(q->method, r->fault_method) != 0))
                return FAKE_CLUSTER_NONE;
        r->faults--;
        return r->fault;
}

static void set_fault(struct fixture *r, const char *method, const char *resource, int fault, int times)
{
        r->fault_method = method;
        r->fault_resource = resource;
        r->fault = fault;
        r->faults = times;
        fake_cluster_set_fault(r->api, on_fault, r);
}

/* ---- HTTPS client ---- */

/* Sends a POST with the body @text, in which a single quote stands for a double quote. Does not wait for the
 * response. */
static void send_post(struct tcp_client *c, const char *path, const char *text)
{
        CLEANUP(buf_fini) struct buf b = {};
        size_t head;

        buf_addf(&b, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\n", path, strlen(text));
        head = b.len;
        buf_adds(&b, text);
        for (char *p = b.p + head; *p; p++)
                if (*p == '\'')
                        *p = '"';
        tcp_client_send(c, b.p, b.len);
}

static void connect_to(struct fixture *r, struct tcp_client *c)
{
        tcp_client_open(c, &r->loop, webhook_server_port(r->w));
        ck_assert(tcp_client_handshake(c, nullptr));
}

static char *post(struct fixture *r, const char *path, const char *text)
{
        struct tcp_client c;
        char *answer;

        connect_to(r, &c);
        send_post(&c, path, text);
        answer = tcp_client_read_response(&c, false);
        ck_assert_ptr_nonnull(answer);
        tcp_client_close(&c);
        return answer;
}

#define REVIEW(op, name, object, old) \
        "{'kind':'AdmissionReview','apiVersion':'admission.k8s.io/v1','request':{'uid':'u','kind':{'group':'metallb.io'," \
        "'kind':'IPAddressPool'},'name':'" name "','namespace':'" NS "','operation':'" op \
        "','object':" object ",'oldObject':" old "}}"
#define POOL(name, range) \
        "{'metadata':{'name':'" name "','namespace':'" NS "'},'spec':{'addresses':['" range "']}}"
#define STORED(name, range) \
        "{\"metadata\":{\"name\":\"" name "\",\"namespace\":\"" NS \
        "\",\"generation\":1},\"spec\":{\"addresses\":[\"" range "\"]}}"

static void expect(struct fixture *r, const char *review, const char *part)
{
        CLEANUP(freep) char *answer = post(r, POOLS, review);

        ck_assert_msg(strncmp(answer, "HTTP/1.1 200", 12) == 0 && strstr(answer, part), "no \"%s\": %s", part,
                answer);
}

/* ---- certificates ---- */

static const char *bundle_of(
        struct fixture *r, const char *resource, const char *name, const char *path, int i)
{
        const cJSON *o = fake_cluster_get(r->api, resource, "", name);
        const cJSON *hooks = cJSON_GetObjectItem(o, "webhooks");

        return json_str_at(hooks ? cJSON_GetArrayItem(hooks, i) : o, path, "");
}

static void check_bundles(struct fixture *r)
{
        const char *ca = json_str_at(fake_cluster_get(r->api, "secrets", NS, "cert"), "data", "");
        const cJSON *data = json_at(fake_cluster_get(r->api, "secrets", NS, "cert"), "data");

        ck_assert_int_eq(json_str(data, "ca.crt", &ca), 0);
        ck_assert_str_eq(
                bundle_of(r, "validatingwebhookconfigurations", WEBHOOK_CONFIG, "clientConfig.caBundle", 0),
                ca);
        ck_assert_str_eq(
                bundle_of(r, "validatingwebhookconfigurations", WEBHOOK_CONFIG, "clientConfig.caBundle", 1),
                ca);
        ck_assert_str_eq(bundle_of(r, "customresourcedefinitions", CRD,
                                 "spec.conversion.webhook.clientConfig.caBundle", 0),
                ca);
}

static const struct {
        const char *name;
        bool secret_exists; /* An empty Secret exists at startup. */
        const char *method, *resource;
        int fault, times;
} startup_cases[] = {
        { "a secret that is empty", true, nullptr, "", 0, 0 },
        { "no secret", false, nullptr, "", 0, 0 },
        { "refused at first", true, "PATCH", "secrets", 500, 1 },
        { "may not be read at first", true, "GET", "secrets", 403, 1 },
        { "carried out without an answer", false, "POST", "secrets", FAKE_CLUSTER_LOSE_RESPONSE, 1 },
        { "cut", true, "PATCH", "secrets", FAKE_CLUSTER_RESET, 1 },
        { "somebody is faster", true, "PATCH", "secrets", 409, 1 },
        { "a bundle that is refused at first", true, "PATCH", "validatingwebhookconfigurations", 503, 1 },
        { "a bundle's answer is lost", true, "PATCH", "customresourcedefinitions", FAKE_CLUSTER_LOSE_RESPONSE,
                1 },
};

TEST(generates_certificates, .rows = ARRAY_LEN(startup_cases))
{
        struct fixture r;

        fixture_init(&r);
        set_fault(&r, startup_cases[_i].method, startup_cases[_i].resource, startup_cases[_i].fault,
                startup_cases[_i].times);
        if (startup_cases[_i].secret_exists)
                fake_cluster_put(
                        r.api, "secrets", "{\"metadata\":{\"name\":\"cert\",\"namespace\":\"" NS "\"}}");
        open_webhook(&r, (struct webhook_server_conf){ .rotate = true });
        wait_ready(&r);
        ck_assert_int_eq(r.faults, 0);
        check_bundles(&r);
        expect(&r, REVIEW("CREATE", "p", POOL("p", "10.0.0.0/24"), "null"), "\"allowed\":true");
        fixture_fini(&r);
}

static void start_with_valid_certs(struct fixture *r)
{
        fixture_init(r);
        put_secret(r, &valid_certs);
        open_webhook(r, (struct webhook_server_conf){ .rotate = true });
        wait_ready(r);
}

/* Valid certificates in the Secret are reused, and only the CA bundles are written. */
TEST(reuses_valid_certificates)
{
        struct fixture r;

        start_with_valid_certs(&r);
        check_bundles(&r);
        ck_assert_uint_eq(fake_cluster_requests(r.api, "PATCH", "secrets"), 0);
        ck_assert_uint_eq(fake_cluster_requests(r.api, "POST", nullptr), 0);
        ck_assert_uint_eq(fake_cluster_requests(r.api, "PATCH", nullptr), 2);
        fixture_fini(&r);
}

/* The manifests of MetalLB 0.14.3 use a different Service name, which the API server verifies in the
 * certificate. In case 1, the Secret already holds a certificate without that name. */
TEST(cert_includes_configured_service_name, .rows = 2)
{
        struct tcp_client c;
        struct fixture r;

        fixture_init(&r);
        fake_cluster_put(r.api, "validatingwebhookconfigurations",
                "{\"metadata\":{\"name\":\"" WEBHOOK_CONFIG
                "\"},\"webhooks\":[{\"name\":\"a\",\"clientConfig\":{"
                "\"service\":{\"name\":\"webhook-service\",\"namespace\":\"" NS "\"}}}]}");
        if (_i == 1)
                put_secret(&r, &valid_certs);
        open_webhook(&r, (struct webhook_server_conf){ .rotate = true });
        wait_ready(&r);
        connect_to(&r, &c);
        for (size_t i = 0; i < 2; i++)
                ck_assert_int_eq(X509_check_host(SSL_get0_peer_certificate(c.ssl),
                                         i == 0 ? DNS : "webhook-service." NS ".svc", 0, 0, nullptr),
                        1);
        tcp_client_close(&c);
        ck_assert_uint_eq(fake_cluster_requests(r.api, _i == 0 ? "POST" : "PATCH", "secrets"), 1);
        fixture_fini(&r);
}

struct change_wait {
        struct fixture *r;
        const char *crt; /* The earlier base64 value, which the test waits to see replaced. */
};

static bool new_cert_is_stored(void *ctx)
{
        struct change_wait *s = ctx;
        const char *now = "";

        (void)json_str(json_at(fake_cluster_get(s->r->api, "secrets", NS, "cert"), "data"), "tls.crt", &now);
        return *now != '\0' && strcmp(now, s->crt) != 0 && is_ready(s->r);
}

static void wait_renewed(struct fixture *r)
{
        CLEANUP(freep) char *before = nullptr;
        const char *now = "";

        (void)json_str(json_at(fake_cluster_get(r->api, "secrets", NS, "cert"), "data"), "tls.crt", &now);
        before = strdup(now);
        tcp_client_run_until(&r->loop, new_cert_is_stored, &(struct change_wait){ r, before });
}

/* Invalid certificates are replaced both at startup (cases 0 and 1) and while the server is running (case
 * 2). */
TEST(replaces_invalid_certificates, .rows = 3)
{
        CLEANUP(cert_set_fini) struct cert_set old = {};
        struct cert_params past = {
                .dns = DNS, .now_s = (int64_t)time(nullptr) - 2 * LIFETIME_S, .lifetime_s = LIFETIME_S
        };
        struct cert_set mixed = valid_certs;
        struct fixture r;

        ck_assert_int_eq(cert_generate(&old, &valid_certs, CERT_RENEW_LEAF, &past, 3), 0);
        mixed.tls_key = _i == 0 ? valid_certs.ca_key : old.tls_key;
        /* Case 0 has a mismatched key; the other cases have an expired certificate. */
        mixed.tls_crt = _i == 0 ? valid_certs.tls_crt : old.tls_crt;
        fixture_init(&r);
        put_secret(&r, _i == 2 ? &valid_certs : &mixed);
        open_webhook(&r, (struct webhook_server_conf){ .rotate = true });
        if (_i == 2) {
                wait_ready(&r);
                put_secret(&r, &mixed);
        }
        wait_renewed(&r);
        expect(&r, REVIEW("CREATE", "p", POOL("p", "10.0.0.0/24"), "null"), "\"allowed\":true");
        fixture_fini(&r);
}

/* Returns the PEM of the certificate that the server presents to a client. The caller frees it. */
static char *served_cert(struct fixture *r)
{
        BIO *bio = BIO_new(BIO_s_mem());
        struct tcp_client c;
        char *p, *text;
        long n;

        connect_to(r, &c);
        ck_assert_int_eq(PEM_write_bio_X509(bio, SSL_get0_peer_certificate(c.ssl)), 1);
        n = BIO_get_mem_data(bio, &p);
        text = strndup(p, (size_t)n);
        BIO_free(bio);
        tcp_client_close(&c);
        return text;
}

static bool bundle_is_new(void *ctx)
{
        struct change_wait *s = ctx;

        return strcmp(bundle_of(s->r, "validatingwebhookconfigurations", WEBHOOK_CONFIG,
                              "clientConfig.caBundle", 0),
                       s->crt) != 0;
}

/* The new CA bundle is published first. The new certificate is served only after clients have had time to
 * load the bundle. */
TEST(rotates_ca_without_downtime)
{
        CLEANUP(cert_set_fini) struct cert_set next = {};
        struct cert_params t = { .dns = DNS, .now_s = (int64_t)time(nullptr), .lifetime_s = LIFETIME_S };
        CLEANUP(freep) char *first = nullptr, *then = nullptr, *before = nullptr;
        struct fixture r;

        ck_assert_int_eq(cert_generate(&next, &valid_certs, CERT_RENEW_ALL, &t, 3), 0);
        start_with_valid_certs(&r);
        before = strdup(
                bundle_of(&r, "validatingwebhookconfigurations", WEBHOOK_CONFIG, "clientConfig.caBundle", 0));
        put_secret(&r, &next);
        tcp_client_run_until(&r.loop, bundle_is_new, &(struct change_wait){ &r, before });
        first = served_cert(&r);
        ck_assert_str_eq(first, valid_certs.tls_crt);
        ck_assert(is_ready(&r) && cert_is_trusted(next.ca_crt, first, t.now_s));
        for (int i = 0; i < 200 && (!then || strcmp(then, next.tls_crt) != 0); i++) {
                free(then);
                fake_run_for(&r.loop, 100);
                then = served_cert(&r);
        }
        ck_assert_str_eq(then, next.tls_crt);
        fixture_fini(&r);
}

static bool bundle_is_set(void *ctx)
{
        struct fixture *r = ctx;

        return *bundle_of(r, "validatingwebhookconfigurations", WEBHOOK_CONFIG, "clientConfig.caBundle", 0) !=
                '\0';
}

static void remove_bundles_and_expect_them_back(struct fixture *r)
{
        fake_cluster_put(r->api, "validatingwebhookconfigurations",
                "{\"metadata\":{\"name\":\"" WEBHOOK_CONFIG
                "\"},\"webhooks\":[{\"name\":\"a\",\"clientConfig\":{}},"
                "{\"name\":\"b\",\"clientConfig\":{}}]}");
        tcp_client_run_until(&r->loop, bundle_is_set, r);
        check_bundles(r);
}

TEST(restores_removed_ca_bundle)
{
        struct fixture r;

        start_with_valid_certs(&r);
        remove_bundles_and_expect_them_back(&r);
        fixture_fini(&r);
}

/* A restarting API server denies all requests for a moment. A ready webhook server must stay ready and keep
 * maintaining the CA bundles. */
TEST(transient_denial_does_not_stop_reconciling, .rows = 3)
{
        static const char *const denied[] = { "validatingwebhookconfigurations", "secrets",
                "ipaddresspools" };
        struct fixture r;

        start_with_valid_certs(&r);
        set_fault(&r, "GET", denied[_i], 403, 1);
        for (unsigned s = 0; s < 120; s++) { /* An idle watch is reopened within this time. */
                fake_run_for(&r.loop, 1000);
                ck_assert(is_ready(&r));
        }
        ck_assert_int_eq(r.faults, 0);
        remove_bundles_and_expect_them_back(&r);
        fixture_fini(&r);
}

TEST(ca_bundle_is_written_after_transient_denial)
{
        struct fixture r;

        fixture_init(&r);
        put_secret(&r, &valid_certs);
        set_fault(&r, "PATCH", "validatingwebhookconfigurations", 403, 2);
        open_webhook(&r, (struct webhook_server_conf){ .rotate = true });
        wait_ready(&r);
        fake_run_for(&r.loop, 12000);
        ck_assert(bundle_is_set(&r));
        check_bundles(&r);
        fixture_fini(&r);
}

/* The webhooks are served even if the webhook configuration is missing, unreadable or not writable. */
TEST(serves_without_webhook_configuration, .rows = 3)
{
        struct fixture r;

        fixture_init(&r);
        put_secret(&r, &valid_certs);
        if (_i == 0)
                fake_cluster_delete(r.api, "validatingwebhookconfigurations", "", WEBHOOK_CONFIG);
        else
                set_fault(&r, _i == 1 ? "GET" : "PATCH", "validatingwebhookconfigurations", 403, 1000);
        open_webhook(&r, (struct webhook_server_conf){ .rotate = true });
        wait_ready(&r);
        expect(&r, REVIEW("CREATE", "p", POOL("p", "10.0.0.0/24"), "null"), "\"allowed\":true");
        fixture_fini(&r);
}

static bool reports_missing_file(void *ctx)
{
        struct fixture *r = ctx;
        CLEANUP(buf_fini) struct buf reason = {};

        return !webhook_server_is_ready(r->w, &reason) && strstr(buf_str(&reason), "tls.crt: No such file");
}

static void remove_files(const char *dir)
{
        char path[128];

        for (size_t i = 0; i < 2; i++) {
                (void)snprintf(path, sizeof(path), "%s/%s", dir, i ? "tls.key" : "tls.crt");
                ck_assert_int_eq(unlink(path), 0);
        }
        ck_assert_int_eq(rmdir(dir), 0);
}

/* If rotation is disabled (case 0) or the Secret is unreadable (case 1), the server uses the certificate
 * files as soon as they appear. */
TEST(serves_files, .rows = 2)
{
        char dir[] = "/tmp/check_webhook.XXXXXX";
        struct fixture r;

        ck_assert_ptr_nonnull(mkdtemp(dir));
        fixture_init(&r);
        set_fault(&r, "GET", "secrets", 403, 1000);
        open_webhook(&r, (struct webhook_server_conf){ .rotate = _i == 1, .cert_dir = dir });
        /* A missing permission is confirmed within a minute. */
        for (int i = 0; i < 600 && !reports_missing_file(&r); i++)
                fake_run_for(&r.loop, 100);
        ck_assert(reports_missing_file(&r));
        files_write_in(dir, "tls.key", valid_certs.tls_key);
        files_write_in(dir, "tls.crt", valid_certs.tls_crt);
        wait_ready(&r);
        expect(&r, REVIEW("CREATE", "p", POOL("p", "10.0.0.0/24"), "null"), "\"allowed\":true");
        ck_assert_uint_eq(fake_cluster_requests(r.api, "PATCH", nullptr), 0);
        fixture_fini(&r);
        remove_files(dir);
}

static bool is_served(void *ctx)
{
        return webhook_server_port(((struct fixture *)ctx)->w) != 0;
}

/* An expired certificate file causes a warning. Clients that connect anyway get a response, and renewed files
 * are picked up. */
TEST(expired_cert_file_is_logged_and_reloaded)
{
        const struct cert_params past = {
                .dns = DNS, .now_s = (int64_t)time(nullptr) - 2 * LIFETIME_S, .lifetime_s = LIFETIME_S
        };
        CLEANUP(cert_set_fini) struct cert_set old = {};
        char dir[] = "/tmp/check_webhook.XXXXXX", logged[4096] = "";
        FILE *log = tmpfile();
        struct fixture r;

        ck_assert_int_eq(cert_generate(&old, &valid_certs, CERT_RENEW_LEAF, &past, 3), 0);
        ck_assert_ptr_nonnull(mkdtemp(dir));
        files_write_in(dir, "tls.key", old.tls_key);
        files_write_in(dir, "tls.crt", old.tls_crt);
        fixture_init(&r);
        log_set_fd(fileno(log));
        open_webhook(&r, (struct webhook_server_conf){ .cert_dir = dir });
        tcp_client_run_until(&r.loop, is_served, &r);
        expect(&r, REVIEW("CREATE", "p", POOL("p", "10.0.0.0/24"), "null"), "\"allowed\":true");
        ck_assert(!is_ready(&r));
        rewind(log);
        ck_assert_uint_gt(fread(logged, 1, sizeof(logged) - 1, log), 0);
        ck_assert_msg(
                strstr(logged, "\"level\":\"warn\"") && strstr(logged, "webhook certificate: it has expired"),
                "%s", logged);
        files_write_in(dir, "tls.key", valid_certs.tls_key);
        files_write_in(dir, "tls.crt", valid_certs.tls_crt);
        wait_ready(&r);
        fixture_fini(&r);
        log_set_fd(STDOUT_FILENO);
        ck_assert_int_eq(fclose(log), 0);
        remove_files(dir);
}

/* While another socket has the TCP port, the server is not ready and keeps trying to listen. */
TEST(retries_while_tcp_port_is_in_use)
{
        struct sockaddr_in6 at = { .sin6_family = AF_INET6 };
        socklen_t len = sizeof(at);
        int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
        struct fixture r;

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(bind(fd, (struct sockaddr *)&at, sizeof(at)), 0);
        ck_assert_int_eq(listen(fd, 1), 0);
        ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&at, &len), 0);
        fixture_init(&r);
        put_secret(&r, &valid_certs);
        open_webhook(&r, (struct webhook_server_conf){ .rotate = true, .port = ntohs(at.sin6_port) });
        fake_run_for(&r.loop, 300);
        ck_assert(!is_ready(&r));
        ck_assert_uint_eq(webhook_server_port(r.w), 0);
        ck_assert_int_eq(close(fd), 0);
        wait_ready(&r);
        fixture_fini(&r);
}

/* ---- admission requests ---- */

static void fixture_init_ready(struct fixture *r)
{
        fixture_init(r);
        put_secret(r, &valid_certs);
        fake_cluster_put(r->api, "ipaddresspools", STORED("gold", "10.0.0.0/24"));
        open_webhook(r, (struct webhook_server_conf){ .rotate = true });
        wait_ready(r);
}

TEST(responds_to_requests)
{
        static const struct {
                const char *path, *body, *want;
        } rows[] = {
                { POOLS, REVIEW("CREATE", "p", POOL("p", "10.1.0.0/24"), "null"), "\"allowed\":true" },
                { POOLS, REVIEW("CREATE", "p", POOL("p", "10.0.0.8/31"), "null"),
                        "of the older pool \\\"gold\\\"" },
                { POOLS, REVIEW("CREATE", "p", POOL("p", "10.0.0.9"), "null"), "\"allowed\":false" },
                { POOLS, "{", "HTTP/1.1 400" },
                { POOLS, "{}", "HTTP/1.1 400" },
                { "/nothing", "{}", "HTTP/1.1 404" },
                { "/convert", "{}", "HTTP/1.1 400" },
                { "/convert",
                        "{'kind':'ConversionReview','apiVersion':'apiextensions.k8s.io/v1','request':{'uid':'u',"
                        "'desiredAPIVersion':'metallb.io/v1beta1','objects':[]}}",
                        "\"convertedObjects\":[]" },
        };
        struct tcp_client c;
        struct fixture r;

        fixture_init_ready(&r);
        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
                CLEANUP(freep) char *answer = post(&r, rows[i].path, rows[i].body);

                ck_assert_msg(strstr(answer, rows[i].want), "row %zu: %s", i, answer);
        }
        connect_to(&r, &c);
        tcp_client_expect(&c, "GET " POOLS " HTTP/1.1\r\nHost: x\r\n\r\n", 405, nullptr);
        tcp_client_close(&c);
        fixture_fini(&r);
}

/* The request for the second of two overlapping pools arrives before the watch has delivered the first
 * pool. */
TEST(waits_for_admitted_pool_in_cache, .rows = 2)
{
        struct tcp_client a;
        struct fixture r;
        char *answer;

        fixture_init_ready(&r);
        expect(&r, REVIEW("CREATE", "p", POOL("p", "10.1.0.0/24"), "null"), "\"allowed\":true");
        connect_to(&r, &a);
        send_post(&a, POOLS, REVIEW("CREATE", "q", POOL("q", "10.1.0.6/31"), "null"));
        for (int i = 0; i < 5; i++)
                tcp_client_poll(&a);
        /* In case 0 the first pool is stored. In case 1 a later admission step has rejected it. */
        if (_i == 0)
                fake_cluster_put(r.api, "ipaddresspools", STORED("p", "10.1.0.0/24"));
        answer = tcp_client_read_response(&a, false);
        ck_assert_ptr_nonnull(answer);
        ck_assert_msg(
                strstr(answer, _i == 0 ? "of the older pool \\\"p\\\"" : "\"allowed\":true"), "%s", answer);
        free(answer);
        tcp_client_close(&a);
        fixture_fini(&r);
}

#define SHRINK REVIEW("UPDATE", "gold", POOL("gold", "10.0.0.128/25"), POOL("gold", "10.0.0.0/24"))

/* A replica that is not the leader has no Service cache, so it lists the Services for the request. */
TEST(lists_services_when_not_cached)
{
        struct fixture r;

        fixture_init_ready(&r);
        fake_cluster_put(r.api, "services",
                "{\"metadata\":{\"name\":\"web\",\"namespace\":\"shop\"},\"spec\":{\"type\":\"LoadBalancer\",\"clusterIPs\":["
                "\"10.96.0.1\"]},\"status\":{\"loadBalancer\":{\"ingress\":[{\"ip\":\"10.0.0.1\"}]}}}");
        expect(&r, SHRINK, "of Service shop/web;");
        set_fault(&r, "GET", "services", 403, 1000);
        /* If Services cannot be listed, the request is still allowed. */
        expect(&r, SHRINK, "\"allowed\":true");
        fixture_fini(&r);
}

TEST(parallel_requests_start_few_lists_of_the_whole_cluster)
{
        struct tcp_client c[5];
        struct fixture r;

        fixture_init_ready(&r);
        set_fault(&r, "GET", "services", FAKE_CLUSTER_DELAY_RESPONSE, 1000);
        for (size_t i = 0; i < ARRAY_LEN(c); i++) {
                connect_to(&r, &c[i]);
                send_post(&c[i], POOLS, SHRINK);
        }
        fake_run_for(&r.loop, 1500);
        ck_assert_uint_eq(fake_cluster_requests(r.api, "GET", "services"), 2);
        fixture_fini(&r);
        for (size_t i = 0; i < ARRAY_LEN(c); i++)
                tcp_client_close(&c[i]);
}

/* While a request waits for a list, the client disconnects (case 0) or the server is closed (case 1). */
TEST(waiting_request_can_be_aborted, .rows = 2)
{
        struct tcp_client c;
        struct fixture r;

        fixture_init_ready(&r);
        set_fault(&r, "GET", "services", FAKE_CLUSTER_DELAY_RESPONSE, 1);
        connect_to(&r, &c);
        send_post(&c, POOLS, SHRINK);
        for (int i = 0; i < 20; i++)
                tcp_client_poll(&c);
        if (_i == 0) {
                tcp_client_close(&c);
                fake_run_for(&r.loop, 100);
                fake_cluster_release(r.api);
                expect(&r, REVIEW("CREATE", "x", POOL("x", "10.9.0.0/24"), "null"), "\"allowed\":true");
        }
        fixture_fini(&r);
        if (_i == 1)
                tcp_client_close(&c);
}

/* ---- lifecycle ---- */

/* Runs one loop iteration, after waiting briefly for socket activity. */
static void step(uv_loop_t *loop)
{
        struct pollfd p = { .fd = uv_backend_fd(loop), .events = POLLIN };

        (void)poll(&p, 1, 2);
        (void)uv_run(loop, UV_RUN_NOWAIT);
}

TEST(closes_at_any_step)
{
        for (unsigned n = 0; n < 60; n++) {
                struct fixture r;

                fixture_init(&r);
                put_secret(&r, &valid_certs);
                open_webhook(&r, (struct webhook_server_conf){ .rotate = n % 2 == 0 });
                for (unsigned i = 0; i < n; i++)
                        step(&r.loop);
                fixture_fini(&r);
        }
}

TEST(closes_during_key_generation)
{
        keys_set_real_keygen(true);
        for (unsigned n = 0; n < 12; n += 3) {
                struct fixture r;

                fixture_init(&r);
                open_webhook(&r, (struct webhook_server_conf){ .rotate = true });
                for (unsigned i = 0; i < n; i++)
                        step(&r.loop);
                fixture_fini(&r);
        }
        keys_set_real_keygen(false);
}

int main(void)
{
        struct cert_params params = { .dns = DNS, .now_s = (int64_t)time(nullptr), .lifetime_s = LIFETIME_S };
        int failed;

        keys_pregenerate();
        /* Generate once, before the test processes are forked. */
        if (cert_generate(&valid_certs, nullptr, CERT_RENEW_ALL, &params, 1) < 0)
                return 1;
        failed = unit_main((struct unit_options){ .virtual_clock = true, .timeout_s = 60 });
        cert_set_fini(&valid_certs);
        keys_free();
        return failed;
}
