/* SPDX-License-Identifier: Apache-2.0 */
/* Implements token authentication and authorization through the API server, with two small result caches. */
#include "common/http/authz.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/runtime/log.h"

/* A check (struct authz_request) sends up to two API requests ("reviews") in sequence: a TokenReview and a
 * SubjectAccessReview. The API client reports the end of every request exactly once, and the check stays
 * allocated until then, even if the caller has cancelled or the struct authz has been freed. A pending check
 * is therefore freed in only one place, finish(). */

/* Timeout of each review. Two reviews fit into the 10 s limit of an HTTP request and of a Prometheus
 * scrape. */
constexpr int REVIEW_TIMEOUT_MS = 4000;
constexpr int TOKEN_TTL_MS = 60000;
constexpr int ALLOW_TTL_MS = 300000;
constexpr int DENY_TTL_MS = 30000;
constexpr int CACHE_MAX = 64;
constexpr int PENDING_MAX = 16;
constexpr int WARN_INTERVAL_MS = 60000;

struct authz_cache_entry {
        unsigned char key[32];
        uint64_t expires_ms; /* Expiry time; 0 marks an unused entry. */
        bool allowed;
        /* Token cache only: status.user of the TokenReview as JSON; nullptr if the token is invalid. */
        char *user;
};

struct authz_cache {
        struct authz_cache_entry entries[CACHE_MAX];
};

TAILQ_HEAD(authz_request_list, authz_request);

struct authz_request {
        TAILQ_ENTRY(authz_request) link;
        struct authz *a; /* nullptr after authz_free(); the result is then discarded. */
        void (*done)(void *ctx, enum authz_result result); /* nullptr after authz_cancel(). */
        void *ctx;
        bool is_pending; /* The check is in a->pending and counts towards PENDING_MAX. */
        /* Cache key: the hash of the token during the TokenReview, then the hash of the user, verb and path
         * during the SubjectAccessReview. */
        unsigned char key[32];
        char *user, *verb, *path;
};

struct authz {
        struct authz_conf conf;
        struct authz_cache tokens, permissions;
        struct authz_request_list pending;
        unsigned n_pending;
        struct log_limit warn_limit;
};

static void cache_clear(struct authz_cache *c)
{
        for (size_t i = 0; i < CACHE_MAX; i++)
                free(c->entries[i].user);
}

static const struct authz_cache_entry *cache_get(
        const struct authz_cache *c, const unsigned char key[static 32], uint64_t now_ms)
{
        for (size_t i = 0; i < CACHE_MAX; i++)
                if (c->entries[i].expires_ms > now_ms && memcmp(c->entries[i].key, key, 32) == 0)
                        return &c->entries[i];
        return nullptr;
}

/* Stores a result and takes ownership of @user. Replaces the existing entry for @key, or else the entry that
 * expires first. */
static void cache_put(struct authz_cache *c, const unsigned char key[static 32], uint64_t expires_ms,
        bool allowed, char *user)
{
        struct authz_cache_entry *slot = &c->entries[0];

        for (size_t i = 0; i < CACHE_MAX; i++) {
                if (memcmp(c->entries[i].key, key, 32) == 0) {
                        slot = &c->entries[i];
                        break;
                }
                if (c->entries[i].expires_ms < slot->expires_ms)
                        slot = &c->entries[i];
        }
        free(slot->user);
        memcpy(slot->key, key, 32);
        slot->expires_ms = expires_ms;
        slot->allowed = allowed;
        slot->user = user;
}

/* Computes the SHA-256 of the strings, including their terminating NULs. Returns false if OpenSSL fails. */
static bool hash_strings(unsigned char ret[static 32], const char *const *parts, size_t n)
{
        EVP_MD_CTX *md = EVP_MD_CTX_new();
        bool ok = md && EVP_DigestInit_ex(md, EVP_sha256(), nullptr) == 1;

        for (size_t i = 0; i < n && ok; i++)
                ok = EVP_DigestUpdate(md, parts[i], strlen(parts[i]) + 1) == 1;
        ok = ok && EVP_DigestFinal_ex(md, ret, nullptr) == 1;
        EVP_MD_CTX_free(md);
        return ok;
}

static uint64_t now(const struct authz *a)
{
        return a->conf.now_ms(a->conf.ctx);
}

struct authz *authz_new(const struct authz_conf *conf)
{
        struct authz *a = xcalloc(1, sizeof(*a));

        a->conf = *conf;
        TAILQ_INIT(&a->pending);
        return a;
}

static struct authz_request *request_free(struct authz_request *req)
{
        if (!req)
                return nullptr;
        free(req->user);
        free(req->verb);
        free(req->path);
        free(req);
        return nullptr;
}
DEFINE_CLEANUP(struct authz_request, request_free);

struct authz *authz_free(struct authz *a)
{
        struct authz_request *req;

        if (!a)
                return nullptr;
        for (req = TAILQ_FIRST(&a->pending); req; req = TAILQ_NEXT(req, link))
                req->a = nullptr;
        cache_clear(&a->tokens);
        cache_clear(&a->permissions);
        free(a);
        return nullptr;
}

void authz_cancel(struct authz_request *req)
{
        req->done = nullptr;
}

static void finish(struct authz_request *req, enum authz_result result)
{
        void (*done)(void *ctx, enum authz_result result) = req->a ? req->done : nullptr;
        void *ctx = req->ctx;

        assert(req->is_pending && result != AUTHZ_PENDING);
        if (req->a) {
                assert(req->a->n_pending > 0);
                TAILQ_REMOVE(&req->a->pending, req, link);
                req->a->n_pending--;
        }
        request_free(req);
        if (done)
                done(ctx, result);
}

static void warn_failure(struct authz *a, const char *op, const char *reason)
{
        if (log_limit_ok(&a->warn_limit, now(a), WARN_INTERVAL_MS, nullptr))
                log_warn(
                        "cannot authorize a metrics request, responding with 500; the service account must be "
                        "allowed to create TokenReviews and SubjectAccessReviews",
                        F_STR("op", op), F_STR("error", reason));
}

/* ---- TokenReview and SubjectAccessReview ---- */

static enum authz_result post_review(struct authz_request *req, const char *path, const char *resource,
        struct buf *body, void (*on_done)(void *ctx, const struct kube_response *res))
{
        struct kube_call call = { .method = "POST",
                .path = path,
                .body = body->p,
                .body_len = body->len,
                .timeout_ms = REVIEW_TIMEOUT_MS,
                .on_done = on_done,
                .ctx = req,
                .verb = "create",
                .resource = resource };
        int r;

        if (!req->is_pending && req->a->n_pending >= PENDING_MAX)
                return AUTHZ_BUSY;
        r = req->a->conf.send(req->a->conf.ctx, nullptr, &call);
        OPENSSL_cleanse(body->p, body->cap); /* The body may contain the token. */
        if (r == 0)
                return AUTHZ_PENDING;
        warn_failure(req->a, resource, err_name(r));
        return AUTHZ_FAILED;
}

/* Returns the "status" member of a review response; the member belongs to *@ret_tree, which the caller frees.
 * If the review failed, logs a warning and returns nullptr. */
static const cJSON *parse_review_status(
        struct authz_request *req, const char *op, cJSON **ret_tree, const struct kube_response *res)
{
        const cJSON *status;

        if (kube_response_code(res) < 0) {
                warn_failure(req->a, op, *res->error ? res->error : err_name(kube_response_code(res)));
                return nullptr;
        }
        if (json_parse(ret_tree, res->body, res->len) < 0 || json_obj(*ret_tree, "status", &status) < 0) {
                warn_failure(req->a, op, "the response has no status");
                return nullptr;
        }
        return status;
}

static enum authz_result cache_permission(struct authz *a, const unsigned char key[static 32], bool allowed)
{
        cache_put(&a->permissions, key, now(a) + (allowed ? ALLOW_TTL_MS : DENY_TTL_MS), allowed, nullptr);
        return allowed ? AUTHZ_ALLOWED : AUTHZ_DENIED;
}

static void on_access_review(void *ctx, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        enum authz_result result = AUTHZ_FAILED;
        struct authz_request *req = ctx;
        const cJSON *status = req->a ? parse_review_status(req, "subjectaccessreviews", &tree, res) : nullptr;
        bool allowed = false, denied = false;

        if (status) {
                (void)json_bool(status, "allowed", &allowed);
                (void)json_bool(status, "denied", &denied);
                result = cache_permission(req->a, req->key, allowed && !denied);
        }
        finish(req, result);
}

/* Builds a SubjectAccessReview. Its spec takes the members of the TokenReview's status.user, with "username"
 * renamed to "user". */
static bool build_access_review(struct buf *out, const struct authz_request *req)
{
        static const struct {
                const char *from, *to;
        } members[] = { { "username", "user" }, { "uid", "uid" }, { "groups", "groups" },
                { "extra", "extra" } };
        CLEANUP(json_deletep) cJSON *user = nullptr;

        if (json_parse(&user, req->user, strlen(req->user)) < 0)
                return false;
        buf_adds(out,
                "{\"apiVersion\":\"authorization.k8s.io/v1\",\"kind\":\"SubjectAccessReview\",\"spec\":{");
        for (size_t i = 0; i < ARRAY_LEN(members); i++) {
                const cJSON *member = json_at(user, members[i].from);
                CLEANUP(freep) char *text = member ? cJSON_PrintUnformatted(member) : nullptr;

                if (member)
                        buf_addf(out, "\"%s\":%s,", members[i].to, text);
        }
        buf_adds(out, "\"nonResourceAttributes\":{\"path\":");
        buf_add_json(out, req->path);
        buf_adds(out, ",\"verb\":");
        buf_add_json(out, req->verb);
        buf_adds(out, "}}}");
        return true;
}

/* Checks the access of an authenticated user. Returns the cached result, or sends a SubjectAccessReview and
 * returns AUTHZ_PENDING. */
static enum authz_result review_access(struct authz_request *req)
{
        static const char path[] = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        const char *const parts[] = { req->user, req->verb, req->path };
        CLEANUP(buf_fini) struct buf body = {};
        const struct authz_cache_entry *cached;

        if (!hash_strings(req->key, parts, ARRAY_LEN(parts)))
                return AUTHZ_FAILED;
        cached = cache_get(&req->a->permissions, req->key, now(req->a));
        if (cached)
                return cached->allowed ? AUTHZ_ALLOWED : AUTHZ_DENIED;
        if (!build_access_review(&body, req))
                return AUTHZ_FAILED;
        return post_review(req, path, "subjectaccessreviews", &body, on_access_review);
}

/* Returns the JSON text of status.user, or nullptr if the token is unauthenticated or anonymous. */
static char *serialize_user(const cJSON *status)
{
        const char *name = json_str_at(status, "user.username", "");
        bool authenticated = false;

        (void)json_bool(status, "authenticated", &authenticated);
        if (!authenticated || !*name || strcmp(name, "system:anonymous") == 0)
                return nullptr;
        return cJSON_PrintUnformatted(json_at(status, "user"));
}

static void on_token_review(void *ctx, const struct kube_response *res)
{
        CLEANUP(json_deletep) cJSON *tree = nullptr;
        struct authz_request *req = ctx;
        const cJSON *status = req->a ? parse_review_status(req, "tokenreviews", &tree, res) : nullptr;
        enum authz_result result = AUTHZ_FAILED;

        if (!status) {
                finish(req, AUTHZ_FAILED);
                return;
        }
        req->user = serialize_user(status);
        cache_put(&req->a->tokens, req->key, now(req->a) + TOKEN_TTL_MS, req->user != nullptr,
                req->user ? xstrdup(req->user) : nullptr);
        if (!req->user)
                result = AUTHZ_UNAUTHENTICATED;
        else if (req->done)
                result = review_access(req);
        if (result != AUTHZ_PENDING)
                finish(req, result);
}

static enum authz_result review_token(struct authz_request *req, const char *token)
{
        CLEANUP(buf_fini) struct buf body = {};

        buf_adds(&body,
                "{\"apiVersion\":\"authentication.k8s.io/v1\",\"kind\":\"TokenReview\",\"spec\":{\"token\":");
        buf_add_json(&body, token);
        buf_adds(&body, "}}");
        return post_review(
                req, "/apis/authentication.k8s.io/v1/tokenreviews", "tokenreviews", &body, on_token_review);
}

enum authz_result authz_check(struct authz *a, struct authz_request **ret, const char *token,
        const char *verb, const char *path, void (*done)(void *ctx, enum authz_result result), void *ctx)
{
        CLEANUP(request_freep) struct authz_request *req = nullptr;
        const struct authz_cache_entry *cached;
        enum authz_result result;

        req = xcalloc(1, sizeof(*req));
        if (!hash_strings(req->key, &token, 1))
                return AUTHZ_FAILED;
        cached = cache_get(&a->tokens, req->key, now(a));
        if (cached && !cached->user)
                return AUTHZ_UNAUTHENTICATED;
        req->a = a;
        req->done = done;
        req->ctx = ctx;
        req->user = cached ? xstrdup(cached->user) : nullptr;
        req->verb = xstrdup(verb);
        req->path = xstrdup(path);
        result = cached ? review_access(req) : review_token(req, token);
        if (result != AUTHZ_PENDING)
                return result;
        assert(a->n_pending < PENDING_MAX); /* post_review() refuses a new check at the limit. */
        req->is_pending = true;
        a->n_pending++;
        TAILQ_INSERT_TAIL(&a->pending, req, link);
        *ret = TAKE(req);
        return AUTHZ_PENDING;
}
