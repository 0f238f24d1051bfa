/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of kube_set_fallback_servers(): how the client behaves when the API server's Service refuses
 * connections. */
#include <arpa/inet.h>
#include <poll.h>

#include "common/api/endpointslice.h"
#include "common/runtime/log.h"
#include "test/lib/kube/client_fixture.h"

/* The fake server on 127.0.0.1 plays the API server. The Service is a bound port that is not listening
 * yet. */
struct fallback_fixture {
        struct client_fixture w;
        int service;
        uint16_t service_port;
};

static void fallback_fixture_open(struct fallback_fixture *s, fake_handler handler, bool is_service)
{
        struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        socklen_t len = sizeof(at);
        char url[64];

        *s = (struct fallback_fixture){ .w = { .status = 200, .headers = "", .body = "" },
                .service = socket(AF_INET, SOCK_STREAM, 0) };
        ck_assert_int_eq(bind(s->service, (struct sockaddr *)&at, len), 0);
        ck_assert_int_eq(getsockname(s->service, (struct sockaddr *)&at, &len), 0);
        s->service_port = ntohs(at.sin_port);
        (void)snprintf(url, sizeof(url), "http://127.0.0.1:%u", s->service_port);
        ck_assert_int_eq(uv_loop_init(&s->w.loop), 0);
        s->w.f = fake_http_new(&s->w.loop, handler, &s->w);
        ck_assert_int_eq(
                kube_new(&s->w.k, &s->w.loop, &(struct kube_conf){ .server = url, .is_service = is_service },
                        &(struct kube_limits){ .silence_ms = 1000 }, nullptr, nullptr),
                0);
}

static void fallback_fixture_close(struct fallback_fixture *s)
{
        client_fixture_close(&s->w);
        (void)close(s->service);
}

/* Sets one fallback address 127.0.0.X for each digit X in @hosts, with the fake server's port. */
static void set_fallbacks(struct fallback_fixture *s, const char *hosts)
{
        struct ip ips[16];
        size_t n = 0;

        for (; hosts[n]; n++)
                ips[n] = (struct ip){ IP_V4, { 127, 0, 0, (uint8_t)(hosts[n] - '0') } };
        kube_set_fallback_servers(
                s->w.k, ips, n, (uint16_t)strtoul(strrchr(fake_http_url(s->w.f), ':') + 1, nullptr, 10));
}

static bool service_has_connection(void *ctx)
{
        return poll(&(struct pollfd){ .fd = ((struct fallback_fixture *)ctx)->service, .events = POLLIN }, 1,
                       0) == 1;
}

static const struct {
        bool is_service;
        const char *before, *hosts;
        /* Expected result of each successive request: '+' for a response, '-' for a refused connection. */
        const char *outcomes;
} fallback_cases[] = {
        /* A proxy that the user configured is never bypassed. */
        { true, "", "1", "+++" },
        { false, "", "1", "--" },
        { true, "", "", "--" },
        /* The last server removed itself from the Service when it stopped, so the previous list is kept. */
        { true, "1", "", "++" },
        { true, "1", "2", "---" },
        { true, "", "231", "--++" },
        { true, "", "222222221", "----------" }, /* Addresses beyond KUBE_FALLBACK_MAX are dropped. */
};

TEST(refused_connection_tries_fallbacks_round_robin, .rows = ARRAY_LEN(fallback_cases))
{
        struct fallback_fixture s;

        fallback_fixture_open(&s, handler_reply, fallback_cases[_i].is_service);
        set_fallbacks(&s, fallback_cases[_i].before);
        set_fallbacks(&s, fallback_cases[_i].hosts);
        for (unsigned i = 0; fallback_cases[_i].outcomes[i]; i++) {
                get(&s.w, i, "/x");
                wait_done(&s.w, i);
                ck_assert_int_eq(
                        s.w.results[i].code, fallback_cases[_i].outcomes[i] == '+' ? 0 : -ECONNREFUSED);
                ck_assert(kube_reachable(s.w.k) == (fallback_cases[_i].outcomes[i] == '+'));
        }
        fallback_fixture_close(&s);
}

TEST(fallback_sends_once_with_service_host)
{
        FILE *log = tmpfile();
        struct fallback_fixture s;
        char host[64];

        log_set_fd(fileno(log));
        fallback_fixture_open(&s, handler_reply, true);
        set_fallbacks(&s, "12");
        for (unsigned i = 0; i < 20; i++)
                ck_assert_int_eq(
                        send_call(&s.w, i,
                                (struct kube_call){
                                        .method = "POST", .path = "/x", .body = "{}", .body_len = 2 }),
                        0);
        for (unsigned i = 0; i < 20; i++) {
                wait_done(&s.w, i);
                ck_assert_int_eq(s.w.results[i].status, 200);
        }
        ck_assert_uint_eq(fake_http_requests(s.w.f), 20);
        ck_assert_str_eq(buf_str(&s.w.last_body), "{}");
        (void)snprintf(host, sizeof(host), "Host: 127.0.0.1:%u\r\n", s.service_port);
        ck_assert_ptr_nonnull(strstr(buf_str(&s.w.last_headers), host));
        ck_assert_uint_eq(unit_count_log_lines(log, "API server directly"), 1);
        fallback_fixture_close(&s);
        log_set_fd(STDOUT_FILENO);
        (void)fclose(log);
}

enum end { RESET, FROZEN, CANCELLED, N_ENDS };

TEST(returns_to_service_when_fallback_fails, .rows = N_ENDS)
{
        struct fallback_fixture s;

        fallback_fixture_open(&s, handler_defer, true);
        set_fallbacks(&s, "1");
        watch(&s.w, 0, "/s");
        ck_assert(fake_run_until(&s.w.loop, has_pending, &s.w));
        fake_begin(s.w.pending[0], 200, "");
        ck_assert(fake_run_until(&s.w.loop, has_opened, &s.w.results[0]));
        ck_assert_int_eq(listen(s.service, 8), 0);
        s.w.results[0].cancel_in_data = true;
        if (_i == RESET)
                fake_reset(s.w.pending[0]);
        else if (_i == FROZEN)
                fake_http_freeze(s.w.f, true);
        else
                fake_chunk(s.w.pending[0], "x");
        wait_done(&s.w, 0);
        ck_assert(!service_has_connection(&s));
        s.w.n_pending = 0;
        get(&s.w, 1, "/next");
        if (_i == CANCELLED) /* A cancellation is not a server failure, so the fallback stays in use. */
                ck_assert(fake_run_until(&s.w.loop, has_pending, &s.w));
        else
                ck_assert(fake_run_until(&s.w.loop, service_has_connection, &s));
        ck_assert(service_has_connection(&s) == (_i != CANCELLED));
        fallback_fixture_close(&s);
}

static const struct {
        const char *ns, *name, *ports, *want;
} servers[] = {
        { "default", "kubernetes", "[{\"port\":6443}]", "6443 192.0.2.1 2001:db8::1" },
        { "shop", "kubernetes", "[{\"port\":6443}]", "" },
        { "default", "kubernetes-x", "[{\"port\":6443}]", "" },
        { "default", "kubernetes", "[]", "" },
        { "default", "kubernetes", "null", "" },
        { "default", "kubernetes", "[{\"port\":0}]", "" },
        { "default", "kubernetes", "[{\"port\":65536}]", "" },
};

TEST(api_server_endpointslice_is_decoded, .rows = ARRAY_LEN(servers))
{
        CLEANUP(buf_fini) struct buf json = {}, got = {};
        CLEANUP(object_freep) struct object *o = nullptr;
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        const struct endpointslice_api_servers *s;
        char text[IP_TEXT_MAX];

        buf_addf(&json,
                "{\"metadata\":{\"namespace\":\"%s\",\"name\":\"%s\"},\"ports\":%s,\"endpoints\":["
                "{\"addresses\":[\"192.0.2.1\"]},5,{\"addresses\":[]},{\"addresses\":[\"a.example\"]},"
                "{\"addresses\":[\"192.0.2.2\"],\"conditions\":{\"ready\":false}},"
                "{\"addresses\":[\"2001:db8::1\"]}]}",
                servers[_i].ns, servers[_i].name, servers[_i].ports);
        ck_assert_int_eq(json_parse(&tree, json.p, json.len), 0);
        ck_assert_int_eq(endpointslice_decode(&o, tree), 0);
        s = endpointslice_of(o)->api_servers;
        if (s)
                buf_addf(&got, "%u", s->port);
        for (size_t i = 0; s && i < s->n; i++)
                buf_addf(&got, " %s", ip_format(&s->ips[i], text));
        ck_assert_str_eq(buf_str(&got), servers[_i].want);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
