/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the reading of speaker Pods against an API server that responds as each test says. */
#include "speaker/control/pod_reader.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "test/lib/kube/connect.h"
#include "test/lib/kube/fake_http.h"
#include "test/lib/unit.h"

#define PODS        "/api/v1/namespaces/lb/pods?fieldSelector="
#define BY_NODE(n)  PODS "spec.nodeName%3D" n "&labelSelector=app%3Dmetallb"
#define POD(uid)    "{\"metadata\":{\"name\":\"s1\",\"uid\":\"" uid "\"}}"
#define FOUR(x)     x "," x "," x "," x
#define LIST(items) "{\"items\":[" items "]}"

struct fixture {
        uv_loop_t loop;
        struct fake_http *api;
        struct kube *kube;
        struct pod_reader *reader;
        int status; /* 0 never responds. */
        const char *body;
        char target[256], node[64], uid[64];
        unsigned n_own, n_node, n_closed;
        int code;
        size_t n_pods;
        uint64_t own_ms;
};

static void on_request(void *ctx, struct fake_conn *c, const struct fake_request *req)
{
        struct fixture *f = ctx;

        (void)snprintf(f->target, sizeof(f->target), "%s", req->target);
        if (f->status != 0)
                fake_reply(c, f->status, "", f->body);
}

static void on_own(void *ctx, int code, const struct pod *const *, size_t n)
{
        struct fixture *f = ctx;

        f->n_own++;
        f->code = code;
        f->n_pods = n;
        f->own_ms = uv_now(&f->loop);
}

static void on_node(void *ctx, const char *node, const struct pod *pod)
{
        struct fixture *f = ctx;

        f->n_node++;
        (void)snprintf(f->node, sizeof(f->node), "%s", node);
        (void)snprintf(f->uid, sizeof(f->uid), "%s", pod->meta.uid);
}

static void on_closed(void *ctx)
{
        ((struct fixture *)ctx)->n_closed++;
}

static void fixture_init(struct fixture *f, const char *pod, const char *labels)
{
        *f = (struct fixture){ .status = 200, .body = LIST("") };
        ck_assert_int_eq(uv_loop_init(&f->loop), 0);
        f->api = fake_http_new(&f->loop, on_request, f);
        f->kube = connect_kube(
                &f->loop, fake_http_url(f->api), &(struct kube_limits){ .max_in_flight = 64 }, nullptr);
        f->reader = pod_reader_new(
                &(struct pod_reader_conf){ f->kube, "lb", "n1", pod, labels, on_own, on_node, f });
}

static void fixture_fini(struct fixture *f)
{
        pod_reader_close(f->reader, on_closed, f);
        ck_assert_uint_eq(f->n_closed, 0);
        kube_close(f->kube, on_closed, f);
        fake_http_close(f->api);
        fake_finish_loop(&f->loop);
        ck_assert_uint_eq(f->n_closed, 2);
}

static const struct {
        int status;
        const char *body;
        int code;
} responses[] = {
        { 200, LIST(POD("first")), 0 },
        { 200, LIST(""), 0 },
        { 403, LIST(""), ERR_DENIED },
        { 404, "{}", ERR_MISSING },
        { 200, "<html>", ERR_MALFORMED },
        { 200, "{}", ERR_MALFORMED },
        { 200, LIST("{}"), ERR_MALFORMED },
        { 200, LIST(FOUR(FOUR(POD("x"))) "," POD("x")), ERR_TOO_BIG },
        { 0, "", -ECANCELED },
};

static void ignore_response(void *, const struct kube_response *)
{
}

TEST(own_pod_is_read_while_slow_writes_fill_the_queue)
{
        const struct kube_call write = { .method = "DELETE", .path = "/x", .on_done = ignore_response };
        struct fixture f;

        fixture_init(&f, "s1", "");
        f.status = 0;
        for (unsigned i = 0; i < 70; i++)
                ck_assert_int_eq(kube_send(f.kube, nullptr, &write), 0);
        fake_run_for(&f.loop, 1000);
        f.status = 200;
        pod_reader_read_own(f.reader);
        fake_run_for(&f.loop, 1000);
        ck_assert(f.n_own == 1 && f.code == 0);
        fixture_fini(&f);
}

TEST(own_pod_is_reported_only_from_a_complete_list, .rows = ARRAY_LEN(responses))
{
        struct fixture f;
        uint64_t start_ms;

        fixture_init(&f, "s1", "app=metallb");
        f.status = responses[_i].status;
        f.body = responses[_i].body;
        start_ms = uv_now(&f.loop);
        pod_reader_read_own(f.reader);
        fake_run_for(&f.loop, 2000);
        ck_assert_str_eq(f.target, PODS "metadata.name%3Ds1");
        ck_assert_uint_eq(f.n_own, 1);
        ck_assert_int_eq(f.code, responses[_i].code);
        ck_assert(f.code < 0 || f.n_pods == (_i == 0));
        ck_assert_uint_le(f.own_ms - start_ms, POD_READER_OWN_MS + 5);
        fixture_fini(&f);
}

TEST(own_pod_without_a_name_is_found_by_node)
{
        struct fixture f;

        fixture_init(&f, "", "app=metallb");
        pod_reader_read_own(f.reader);
        fake_run_for(&f.loop, 1000);
        ck_assert_str_eq(f.target, BY_NODE("n1"));
        ck_assert(f.n_own == 1 && f.code == 0);
        fixture_fini(&f);
}

TEST(nothing_is_read_without_a_name_or_labels)
{
        struct fixture f;

        fixture_init(&f, "", "");
        pod_reader_read_own(f.reader);
        pod_reader_read_node(f.reader, "n2");
        fake_run_for(&f.loop, 1000);
        ck_assert_uint_eq(fake_http_requests(f.api), 0);
        ck_assert_uint_eq(f.n_own, 1);
        ck_assert_int_lt(f.code, 0);
        fixture_fini(&f);
}

TEST(node_is_reported_only_with_a_pod)
{
        static const char *const bodies[] = { LIST(""), LIST(POD("u") ",{}"), LIST(POD("u")) };
        struct fixture f;

        fixture_init(&f, "s1", "app=metallb");
        for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
                f.body = bodies[i];
                pod_reader_read_node(f.reader, "n2");
                pod_reader_read_node(f.reader, "n2");
                pod_reader_read_node(f.reader, "");
                fake_run_for(&f.loop, 1000);
        }
        ck_assert_uint_eq(fake_http_requests(f.api), ARRAY_LEN(bodies));
        ck_assert_str_eq(f.target, BY_NODE("n2"));
        ck_assert_uint_eq(f.n_node, 1);
        ck_assert_str_eq(f.node, "n2");
        ck_assert_str_eq(f.uid, "u");
        fixture_fini(&f);
}

TEST(reads_are_limited_and_end_silently_at_close)
{
        struct fixture f;
        char node[16];

        fixture_init(&f, "s1", "app=metallb");
        f.status = 0;
        for (unsigned i = 0; i < POD_READER_MAX + 5; i++) {
                (void)snprintf(node, sizeof(node), "n%u", i);
                pod_reader_read_node(f.reader, node);
        }
        fake_run_for(&f.loop, POD_READER_NODE_MS + 100);
        ck_assert_uint_eq(fake_http_requests(f.api), POD_READER_MAX);
        pod_reader_read_node(f.reader, "n0");
        fake_run_for(&f.loop, 100);
        ck_assert_uint_eq(fake_http_requests(f.api), POD_READER_MAX + 1);
        pod_reader_read_own(f.reader);
        fixture_fini(&f);
        ck_assert_uint_eq(f.n_own + f.n_node, 0);
}

UNIT_MAIN(.virtual_clock = true, .timeout_s = 60);
