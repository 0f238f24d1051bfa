/* SPDX-License-Identifier: Apache-2.0 */
/* Tests token authorization against a fake API server with scripted responses and a manually advanced
 * clock. */
#include "common/http/authz.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/runtime/log.h"
#include "test/lib/unit.h"

#define TOKEN_PATH  "/apis/authentication.k8s.io/v1/tokenreviews"
#define ACCESS_PATH "/apis/authorization.k8s.io/v1/subjectaccessreviews"
#define USER \
        "{\"username\":\"system:serviceaccount:mon:prom\",\"uid\":\"u1\",\"groups\":[\"a\",\"b\"]," \
        "\"extra\":{\"k\":[\"v\"]},\"other\":1}"
#define TOKEN_VALID    "{\"kind\":\"TokenReview\",\"status\":{\"authenticated\":true,\"user\":" USER "}}"
#define TOKEN_INVALID  "{\"kind\":\"TokenReview\",\"status\":{\"error\":\"invalid bearer token\"}}"
#define ACCESS_ALLOWED "{\"status\":{\"allowed\":true}}"
#define ACCESS_DENIED  "{\"status\":{\"allowed\":false}}"

struct call {
        char path[80], body[512];
        void (*on_done)(void *ctx, const struct kube_response *res);
        void *ctx;
};

struct fake_api {
        struct call calls[64];
        unsigned n_calls, n_answered;
        int send_error;
        uint64_t now_ms;
        struct authz *a;
        enum authz_result results[64];
        unsigned n_results;
        bool free_in_done;
};

static int fake_send(void *ctx, struct kube_request **ret, const struct kube_call *call)
{
        struct fake_api *api = ctx;
        struct call *c = &api->calls[api->n_calls % 64];

        if (ret || strcmp(call->method, "POST") != 0 || call->content_type || call->stream)
                abort();
        if (api->send_error)
                return api->send_error;
        api->n_calls++;
        (void)snprintf(c->path, sizeof(c->path), "%s", call->path);
        (void)snprintf(c->body, sizeof(c->body), "%.*s", (int)call->body_len, call->body);
        c->on_done = call->on_done;
        c->ctx = call->ctx;
        return 0;
}

static uint64_t fake_now(void *ctx)
{
        return ((struct fake_api *)ctx)->now_ms;
}

static void on_result(void *ctx, enum authz_result v)
{
        struct fake_api *api = ctx;

        api->results[api->n_results++] = v;
        if (api->free_in_done)
                api->a = authz_free(api->a);
}

/* Completes the oldest pending API call with @body. A negative @code or an error @status makes the call
 * fail. */
static void respond(struct fake_api *api, int code, int status, const char *body)
{
        struct call *c = &api->calls[api->n_answered++ % 64];
        const struct kube_response res = { .code = code,
                .status = status,
                .body = body,
                .len = strlen(body),
                .error = code || status >= 300 ? "refused" : "" };

        c->on_done(c->ctx, &res);
}

static void start(struct fake_api *api)
{
        const struct authz_conf conf = { .send = fake_send, .now_ms = fake_now, .ctx = api };

        memset(api, 0, sizeof(*api));
        api->now_ms = 1000;
        ck_assert_int_eq(log_set_level("none"), 0);
        api->a = authz_new(&conf);
}

static enum authz_result check_verb(
        struct fake_api *api, const char *token, const char *verb, struct authz_request **ret)
{
        return authz_check(api->a, ret, token, verb, "/metrics", on_result, api);
}

static enum authz_result check_get(struct fake_api *api, const char *token)
{
        struct authz_request *req;

        return check_verb(api, token, "get", &req);
}

TEST(sends_two_reviews_then_caches)
{
        struct fake_api api;

        start(&api);
        ck_assert_int_eq(check_get(&api, "to\"ken"), AUTHZ_PENDING);
        ck_assert_str_eq(api.calls[0].path, TOKEN_PATH);
        ck_assert_str_eq(api.calls[0].body,
                "{\"apiVersion\":\"authentication.k8s.io/v1\",\"kind\":\"TokenReview\",\"spec\":{\"token\":\"to\\\"ken\"}}");
        respond(&api, 0, 201, TOKEN_VALID);
        ck_assert_uint_eq(api.n_results, 0);
        ck_assert_str_eq(api.calls[1].path, ACCESS_PATH);
        ck_assert_str_eq(api.calls[1].body,
                "{\"apiVersion\":\"authorization.k8s.io/v1\",\"kind\":\"SubjectAccessReview\",\"spec\":{"
                "\"user\":\"system:serviceaccount:mon:prom\",\"uid\":\"u1\",\"groups\":[\"a\",\"b\"],"
                "\"extra\":{\"k\":[\"v\"]},\"nonResourceAttributes\":{\"path\":\"/metrics\",\"verb\":\"get\"}}}");
        respond(&api, 0, 201, ACCESS_ALLOWED);
        ck_assert_uint_eq(api.n_results, 1);
        ck_assert_int_eq(api.results[0], AUTHZ_ALLOWED);
        ck_assert_int_eq(check_get(&api, "to\"ken"), AUTHZ_ALLOWED);
        ck_assert_uint_eq(api.n_calls, 2);
        authz_free(api.a);
}

static const struct {
        const char *name;
        int token_code, token_status;
        const char *token_body;
        const char *access_body; /* nullptr if no SubjectAccessReview is expected. */
        int access_status;
        enum authz_result want;
} reviews[] = {
        { "allowed", 0, 201, TOKEN_VALID, ACCESS_ALLOWED, 201, AUTHZ_ALLOWED },
        { "not allowed", 0, 201, TOKEN_VALID, ACCESS_DENIED, 201, AUTHZ_DENIED },
        { "denied wins", 0, 201, TOKEN_VALID, "{\"status\":{\"allowed\":true,\"denied\":true}}", 201,
                AUTHZ_DENIED },
        { "nothing said", 0, 201, TOKEN_VALID, "{\"status\":{}}", 201, AUTHZ_DENIED },
        { "wrong type", 0, 201, TOKEN_VALID, "{\"status\":{\"allowed\":\"true\"}}", 201, AUTHZ_DENIED },
        { "access: no status", 0, 201, TOKEN_VALID, "{}", 201, AUTHZ_FAILED },
        { "access: no json", 0, 201, TOKEN_VALID, "<html>", 201, AUTHZ_FAILED },
        { "access: forbidden to ask", 0, 201, TOKEN_VALID, ACCESS_ALLOWED, 403, AUTHZ_FAILED },
        { "invalid token", 0, 201, TOKEN_INVALID, nullptr, 0, AUTHZ_UNAUTHENTICATED },
        { "authenticated without a user", 0, 201, "{\"status\":{\"authenticated\":true}}", nullptr, 0,
                AUTHZ_UNAUTHENTICATED },
        { "anonymous", 0, 201,
                "{\"status\":{\"authenticated\":true,\"user\":{\"username\":\"system:anonymous\"}}}", nullptr,
                0, AUTHZ_UNAUTHENTICATED },
        { "user but not authenticated", 0, 201, "{\"status\":{\"authenticated\":false,\"user\":" USER "}}",
                nullptr, 0, AUTHZ_UNAUTHENTICATED },
        { "token: forbidden to ask", 0, 403, "{\"kind\":\"Status\"}", nullptr, 0, AUTHZ_FAILED },
        { "token: server error", 0, 500, "", nullptr, 0, AUTHZ_FAILED },
        { "token: no answer", -ETIMEDOUT, 0, "", nullptr, 0, AUTHZ_FAILED },
        { "token: cancelled", -ECANCELED, 0, "", nullptr, 0, AUTHZ_FAILED },
        { "token: no status", 0, 201, "{}", nullptr, 0, AUTHZ_FAILED },
        { "token: no json", 0, 201, "", nullptr, 0, AUTHZ_FAILED },
};

TEST(maps_review_responses_to_results, .rows = ARRAY_LEN(reviews))
{
        struct fake_api api;

        start(&api);
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        respond(&api, reviews[_i].token_code, reviews[_i].token_status, reviews[_i].token_body);
        if (reviews[_i].access_body)
                respond(&api, 0, reviews[_i].access_status, reviews[_i].access_body);
        ck_assert_uint_eq(api.n_calls, api.n_answered);
        ck_assert_uint_eq(api.n_results, 1);
        ck_assert_msg(api.results[0] == reviews[_i].want, "%s: %d", reviews[_i].name, api.results[0]);
        /* A failed check is retried, but any other result comes from the cache. */
        ck_assert_int_eq(
                check_get(&api, "t"), reviews[_i].want == AUTHZ_FAILED ? AUTHZ_PENDING : reviews[_i].want);
        if (api.n_calls > api.n_answered)
                respond(&api, -ECANCELED, 0, "");
        authz_free(api.a);
}

TEST(cache_entries_expire)
{
        struct fake_api api;

        start(&api);
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_VALID);
        respond(&api, 0, 201, ACCESS_ALLOWED);
        api.now_ms += 59999;
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_ALLOWED);
        api.now_ms += 1; /* After 1 min the token is reviewed again, while the permission is still cached. */
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_VALID);
        ck_assert_int_eq(api.results[1], AUTHZ_ALLOWED);
        ck_assert_uint_eq(api.n_calls, 3);
        api.now_ms += 240000; /* After 5 min both reviews are repeated. */
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_VALID);
        respond(&api, 0, 201, ACCESS_DENIED);
        ck_assert_int_eq(api.results[2], AUTHZ_DENIED);
        api.now_ms += 29999;
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_DENIED);
        api.now_ms += 1; /* After 30 s the denial has expired, while the token is still cached. */
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        ck_assert_str_eq(api.calls[5].path, ACCESS_PATH);
        respond(&api, 0, 201, ACCESS_ALLOWED);
        ck_assert_int_eq(api.results[3], AUTHZ_ALLOWED);
        authz_free(api.a);
}

TEST(invalid_tokens_are_cached)
{
        struct fake_api api;

        start(&api);
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_INVALID);
        api.now_ms += 59999;
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_UNAUTHENTICATED);
        api.now_ms += 1;
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_INVALID);
        authz_free(api.a);
}

TEST(cache_distinguishes_verbs_and_tokens)
{
        struct authz_request *req;
        struct fake_api api;

        start(&api);
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_VALID);
        respond(&api, 0, 201, ACCESS_ALLOWED);
        ck_assert_int_eq(check_verb(&api, "t", "head", &req), AUTHZ_PENDING);
        ck_assert_str_eq(api.calls[2].path, ACCESS_PATH);
        respond(&api, 0, 201, ACCESS_DENIED);
        ck_assert_int_eq(check_verb(&api, "t", "head", &req), AUTHZ_DENIED);
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_ALLOWED);
        ck_assert_int_eq(check_get(&api, "T"), AUTHZ_PENDING);
        ck_assert_str_eq(api.calls[3].path, TOKEN_PATH);
        respond(&api, 0, 201, TOKEN_INVALID);
        authz_free(api.a);
}

TEST(cache_is_bounded)
{
        struct fake_api api;
        char token[16];

        start(&api);
        for (int i = 0; i < 200; i++) {
                (void)snprintf(token, sizeof(token), "%d", i);
                ck_assert_int_eq(check_get(&api, token), AUTHZ_PENDING);
                respond(&api, 0, 201, TOKEN_INVALID);
                api.n_results = 0;
                api.now_ms++;
        }
        for (int i = 199; i >= 199 - 63; i--) { /* The 64 most recent tokens are cached. */
                (void)snprintf(token, sizeof(token), "%d", i);
                ck_assert_int_eq(check_get(&api, token), AUTHZ_UNAUTHENTICATED);
        }
        ck_assert_int_eq(check_get(&api, "0"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_INVALID);
        authz_free(api.a);
}

TEST(pending_checks_are_bounded)
{
        struct fake_api api;
        char token[16];

        start(&api);
        for (int i = 0; i < 16; i++) {
                (void)snprintf(token, sizeof(token), "%d", i);
                ck_assert_int_eq(check_get(&api, token), AUTHZ_PENDING);
        }
        ck_assert_int_eq(check_get(&api, "more"), AUTHZ_BUSY);
        ck_assert_uint_eq(api.n_calls, 16);
        /* The second review of a pending check is sent despite the limit. */
        respond(&api, 0, 201, TOKEN_VALID);
        ck_assert_uint_eq(api.n_calls, 17);
        for (int i = 1; i < 16; i++)
                respond(&api, 0, 201, TOKEN_INVALID);
        respond(&api, 0, 201, ACCESS_ALLOWED);
        ck_assert_uint_eq(api.n_results, 16);
        ck_assert_int_eq(check_get(&api, "0"), AUTHZ_ALLOWED);
        ck_assert_int_eq(check_get(&api, "more"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_INVALID);
        authz_free(api.a);
}

TEST(send_error_fails_the_check)
{
        struct fake_api api;

        start(&api);
        api.send_error = -ENOBUFS;
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_FAILED);
        api.send_error = 0;
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        api.send_error = -ENOBUFS;
        respond(&api, 0, 201, TOKEN_VALID);
        ck_assert_int_eq(api.results[0], AUTHZ_FAILED);
        ck_assert_uint_eq(api.n_results, 1);
        authz_free(api.a);
}

/* The check is cancelled before the first response (_i 0) or the second (_i 1). For _i 2 and 3, the struct
 * authz is freed at the same two points instead. */
TEST(cancelled_check_has_no_callback, .rows = 4)
{
        struct authz_request *req;
        struct fake_api api;

        start(&api);
        ck_assert_int_eq(check_verb(&api, "t", "get", &req), AUTHZ_PENDING);
        if (_i % 2 == 1)
                respond(&api, 0, 201, TOKEN_VALID);
        if (_i < 2)
                authz_cancel(req);
        else
                api.a = authz_free(api.a);
        respond(&api, 0, 201, _i % 2 ? ACCESS_ALLOWED : TOKEN_VALID);
        ck_assert_uint_eq(api.n_calls, api.n_answered);
        ck_assert_uint_eq(api.n_results, 0);
        if (_i < 2) { /* The responses to a cancelled check are still cached. */
                ck_assert_int_eq(check_get(&api, "t"), _i ? AUTHZ_ALLOWED : AUTHZ_PENDING);
                if (_i == 0) {
                        ck_assert_str_eq(api.calls[1].path, ACCESS_PATH);
                        respond(&api, 0, 201, ACCESS_ALLOWED);
                }
        }
        authz_free(api.a);
}

TEST(callback_may_free_authz)
{
        struct fake_api api;

        start(&api);
        api.free_in_done = true;
        ck_assert_int_eq(check_get(&api, "t"), AUTHZ_PENDING);
        ck_assert_int_eq(check_get(&api, "u"), AUTHZ_PENDING);
        respond(&api, 0, 201, TOKEN_INVALID);
        ck_assert_ptr_null(api.a);
        respond(&api, 0, 201, TOKEN_VALID);
        ck_assert_uint_eq(api.n_results, 1);
        ck_assert_uint_eq(api.n_calls, 2);
}

UNIT_MAIN();
