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
struct scene {
        struct client_fixture w;
        int service;
        uint16_t service_port;
};

static void scene_open(struct scene *s, fake_handler handler, bool is_service)
{
        struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
        socklen_t len = sizeof(at);
        char url[64];

        *s = (struct scene){ .w = { .status = 200, .headers = "", .body = "" },
                .service = socket(AF_INET, SOCK_STREAM, 0) };
        ck_assert_int_eq(bind(s->service, (struct sockaddr *)&at, len), 0);
        ck_assert_int_eq(getsockname(s->service, (struct sockaddr *)&at, &len), 0);
        s->service_port = ntohs(at.sin_port);
        (void)snprintf(url, sizeof(url), "http://127.0.0.1:%u", s->service_port);
        ck_assert_int_eq(uv_loop_init(&s->w.loop), 0);
        s->w.f = fake_http_new(&s->w.loop, handler, &s->w);
        ck_assert_int_eq(
                kube_new(&s->w.k, &s->w.loop, &(struct kube_conf){ .server = url, .is_service = is_service },
                        &(struct kube_limits){ .silence_ms = 1000 }, NULL, NULL),
                0);
}

static void scene_close(struct scene *s)
{
        client_fixture_close(&s->w);
        (void)close(s->service);
}

/* Sets one fallback address 127.0.0.X for each digit X in @hosts, with the fake server's port. */
static void behind(struct scene *s, const char *hosts)
{
        struct ip ips[16];
        size_t n = 0;

        for (; hosts[n]; n++)
                ips[n] = (struct ip){ IP_V4, { 127, 0, 0, (uint8_t)(hosts[n] - '0') } };
        kube_set_fallback_servers(s->w.k, ips, n, (uint16_t)strtoul(strrchr(fake_http_url(s->w.f), ':') + 1, NULL, 10));
}

static bool service_is_asked(void *ctx)
{
        return poll(&(struct pollfd){ .fd = ((struct scene *)ctx)->service, .events = POLLIN }, 1, 0) == 1;
}

static const struct {
        bool is_service;
        const char *before, *hosts;
        /* Expected result of each successive request: '+' for a response, '-' for a refused connection. */
        const char *outcomes;
} ways[] = {
        /* A proxy that the user configured is never bypassed. */
        { true, "", "1", "+++" }, { false, "", "1", "--" }, { true, "", "", "--" },
        /* The last server removed itself from the Service when it stopped, so the previous list is kept. */
        { true, "1", "", "++" }, { true, "1", "2", "---" }, { true, "", "231", "--++" },
        { true, "", "222222221", "----------" }, /* Addresses beyond KUBE_FALLBACK_MAX are dropped. */
};

START_TEST(what_is_refused_goes_to_the_servers_in_turn)
{
        struct scene s;

        scene_open(&s, handler_reply, ways[_i].is_service);
        behind(&s, ways[_i].before);
        behind(&s, ways[_i].hosts);
        for (unsigned i = 0; ways[_i].outcomes[i]; i++) {
                get(&s.w, i, "/x");
                wait_done(&s.w, i);
                ck_assert_int_eq(s.w.results[i].code, ways[_i].outcomes[i] == '+' ? 0 : -ECONNREFUSED);
                ck_assert(kube_reachable(s.w.k) == (ways[_i].outcomes[i] == '+'));
        }
        scene_close(&s);
}
END_TEST

START_TEST(each_is_sent_once_under_the_name_of_the_service)
{
        FILE *log = tmpfile();
        struct scene s;
        char host[64];

        log_set_fd(fileno(log));
        scene_open(&s, handler_reply, true);
        behind(&s, "12");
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
        ck_assert_uint_eq(unit_count_log_lines(log, "asked directly"), 1);
        scene_close(&s);
        log_set_fd(STDOUT_FILENO);
        (void)fclose(log);
}
END_TEST

enum end { RESET, FROZEN, CANCELLED, N_ENDS };

START_TEST(the_service_is_asked_again_when_the_server_fails)
{
        struct scene s;

        scene_open(&s, handler_defer, true);
        behind(&s, "1");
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
        ck_assert(!service_is_asked(&s));
        s.w.n_pending = 0;
        get(&s.w, 1, "/next");
        if (_i == CANCELLED) /* A cancellation is not a server failure, so the fallback stays in use. */
                ck_assert(fake_run_until(&s.w.loop, has_pending, &s.w));
        else
                ck_assert(fake_run_until(&s.w.loop, service_is_asked, &s));
        ck_assert(service_is_asked(&s) == (_i != CANCELLED));
        scene_close(&s);
}
END_TEST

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

START_TEST(slice_of_the_api_servers)
{
        CLEANUP(buf_fini) struct buf json = BUF_INIT, got = BUF_INIT;
        CLEANUP(object_freep) struct object *o = NULL;
        CLEANUP(json_deletep) cJSON *tree = NULL;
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
END_TEST

int main(void)
{
        Suite *s = suite_create("kube_behind");
        TCase *t = tcase_create("behind");

        tcase_set_timeout(t, 60);
        tcase_add_loop_test(t, what_is_refused_goes_to_the_servers_in_turn, 0, ARRAY_LEN(ways));
        tcase_add_test(t, each_is_sent_once_under_the_name_of_the_service);
        tcase_add_loop_test(t, the_service_is_asked_again_when_the_server_fails, 0, N_ENDS);
        tcase_add_loop_test(t, slice_of_the_api_servers, 0, ARRAY_LEN(servers));
        suite_add_tcase(s, t);
        return unit_main_virtual(s);
}
