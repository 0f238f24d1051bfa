/* SPDX-License-Identifier: Apache-2.0 */
/* Implements memberlist_secret.h with three requests in sequence: list the Secret by name, get the
 * Deployment, create the Secret. After a failure, the sequence restarts with backoff. */
#include "controller/tasks/memberlist_secret.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/kube/permission.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"

constexpr int KEY_BYTES = 16;
constexpr int KEY_TEXT_LEN = 22; /* Length of 16 bytes in base64, without the two padding characters. */
constexpr int LOG_INTERVAL_MS = 60000;
constexpr int CHECK_INTERVAL_MS = 60000;

struct memberlist_secret {
        struct kube *k;
        char *ns, *name, *deployment;
        char *owner_uid; /* UID of the owning Deployment; nullptr for no owner. */
        struct permission_state permission; /* Permission to get the Deployment. */
        uv_timer_t timer;
        struct kube_request *request;
        struct backoff backoff;
        struct rng rng;
        struct log_limit log_limit;
        bool exists;
        struct closer closer;
};

static void list_secret(struct memberlist_secret *s);

static void on_timer(uv_timer_t *t)
{
        struct memberlist_secret *s = container_of(t, struct memberlist_secret, timer);

        if (!s->closer.closing && !s->request)
                list_secret(s);
}

static void retry_later(struct memberlist_secret *s, const char *op, int code, const char *message)
{
        uint64_t now_ms = uv_now(kube_loop(s->k)), suppressed = 0;

        if (s->exists) { /* Only the periodic check of an existing Secret failed. Wait for the next check. */
                uv_timer_start(&s->timer, on_timer, CHECK_INTERVAL_MS, 0);
                return;
        }
        if (log_limit_ok(&s->log_limit, now_ms, LOG_INTERVAL_MS, &suppressed))
                log_error("cannot create the memberlist Secret, retrying", F_STR("secret", s->name),
                        F_STR("op", op), F_STR("error", message),
                        F_STR("mend", kube_error_hint(code == ERR_DENIED ? -EAGAIN : code)),
                        F_UINT("more", suppressed));
        uv_timer_start(&s->timer, on_timer, backoff_next(&s->backoff, &s->rng), 0);
}

static void mark_exists(struct memberlist_secret *s)
{
        s->exists = true;
        uv_timer_start(&s->timer, on_timer, CHECK_INTERVAL_MS, 0);
}

/* Clears the pending request. Returns false if the task is closing, in which case @s may have been
 * freed and the caller must return immediately. */
static bool end_request(struct memberlist_secret *s)
{
        assert(s->request);
        s->request = nullptr;
        return closer_finish_job(&s->closer);
}

static int send_call(struct memberlist_secret *s, struct buf *path, struct kube_call *call)
{
        int r;

        assert(!s->request);
        call->path = buf_str(path);
        call->ctx = s;
        r = kube_send(s->k, &s->request, call);
        if (r == 0)
                closer_ref(&s->closer);
        return r;
}

static void on_created(void *ctx, const struct kube_response *res)
{
        struct memberlist_secret *s = ctx;
        int code = kube_response_code(res);

        if (!end_request(s))
                return;
        if (code < 0 && code != ERR_CONFLICT) {
                retry_later(s, "create", code, res->error);
                return;
        }
        mark_exists(s); /* A conflict means that another replica created the Secret first. */
        if (code >= 0)
                log_info(
                        "created the memberlist Secret", F_STR("secret", s->name), F_STR("namespace", s->ns));
}

/* Generates a random key and encodes it for the Secret's data field, which is the base64 of the 22 key
 * characters. */
static int generate_key_value(char out[static 4 * KEY_TEXT_LEN])
{
        unsigned char key[KEY_BYTES], text[4 * KEY_BYTES];
        int r = RAND_bytes(key, sizeof(key)) == 1 ? 0 : -EIO;

        if (r == 0) {
                EVP_EncodeBlock(text, key, sizeof(key));
                EVP_EncodeBlock((unsigned char *)out, text, KEY_TEXT_LEN);
        }
        OPENSSL_cleanse(key, sizeof(key));
        OPENSSL_cleanse(text, sizeof(text));
        return r;
}

static int create_secret(struct memberlist_secret *s)
{
        CLEANUP(buf_fini) struct buf path = {};
        CLEANUP(buf_fini) struct buf body = {};
        struct kube_call call = {
                .method = "POST", .on_done = on_created, .verb = "create", .resource = "secrets"
        };
        char value[4 * KEY_TEXT_LEN] = {};
        int r = generate_key_value(value);

        buf_adds(&body, "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{\"name\":");
        buf_add_json(&body, s->name);
        buf_adds(&body, ",\"namespace\":");
        buf_add_json(&body, s->ns);
        if (s->owner_uid) {
                buf_adds(&body,
                        ",\"ownerReferences\":[{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"name\":");
                buf_add_json(&body, s->deployment);
                buf_adds(&body, ",\"uid\":");
                buf_add_json(&body, s->owner_uid);
                buf_adds(&body, "}]");
        }
        buf_adds(&body, "},\"data\":{\"secretkey\":");
        buf_add_json(&body, value);
        buf_adds(&body, "}}");
        kube_path(&path, "", "v1", s->ns, "secrets", nullptr, nullptr);
        call.body = buf_str(&body);
        call.body_len = body.len;
        if (r == 0)
                r = send_call(s, &path, &call);
        OPENSSL_cleanse(value, sizeof(value));
        OPENSSL_cleanse(body.p, body.len);
        return r;
}

static void on_deployment(void *ctx, const struct kube_response *res)
{
        struct memberlist_secret *s = ctx;
        CLEANUP(json_deletep) cJSON *object = nullptr;
        int code = kube_response_code(res), r;

        if (!end_request(s))
                return;
        if (code >= 0)
                code = json_parse(&object, res->body, res->len);
        /* The Secret is created only once and cannot get an owner later, so give up on the owner only if the
         * failure is permanent. Listing Secrets has just succeeded, so a 403 here is evidence of a missing
         * permission. */
        if (code == ERR_MISSING ||
                (code == ERR_DENIED && permission_note_denied(&s->permission, uv_now(kube_loop(s->k))))) {
                log_warn(
                        "cannot read the Deployment; creating the memberlist Secret without an owner reference",
                        F_STR("deployment", s->deployment), F_STR("error", res->error));
        } else if (code < 0) {
                retry_later(s, "get deployment", code, res->error);
                return;
        } else {
                free(s->owner_uid);
                s->owner_uid = json_str_at(object, "metadata.uid", nullptr)
                        ? xstrdup(json_str_at(object, "metadata.uid", ""))
                        : nullptr;
        }
        r = create_secret(s);
        if (r < 0)
                retry_later(s, "create", r, err_name(r));
}

static int get_deployment(struct memberlist_secret *s)
{
        CLEANUP(buf_fini) struct buf path = {};
        struct kube_call call = {
                .method = "GET", .on_done = on_deployment, .verb = "get", .resource = "deployments"
        };

        kube_path(&path, "apps", "v1", s->ns, "deployments", s->deployment, nullptr);
        return send_call(s, &path, &call);
}

static void on_listed(void *ctx, const struct kube_response *res)
{
        struct memberlist_secret *s = ctx;
        CLEANUP(json_deletep) cJSON *list = nullptr;
        const cJSON *items = nullptr;
        int r = kube_response_code(res);

        if (!end_request(s))
                return;
        if (r >= 0)
                r = json_parse(&list, res->body, res->len);
        if (r >= 0)
                r = json_arr(list, "items", &items);
        if (r < 0 && r != -ENOENT) {
                permission_note_inconclusive(&s->permission);
                retry_later(s, "list", r, res->error[0] != '\0' ? res->error : err_name(r));
                return;
        }
        if (cJSON_GetArraySize(items) > 0) {
                mark_exists(s);
                return;
        }
        if (s->exists)
                log_warn(
                        "the memberlist Secret was deleted; creating a new one, whose key the speakers load within minutes",
                        F_STR("secret", s->name), F_STR("namespace", s->ns));
        s->exists = false;
        r = s->deployment[0] != '\0' ? get_deployment(s) : create_secret(s);
        if (r < 0)
                retry_later(s, "create", r, err_name(r));
}

static void list_secret(struct memberlist_secret *s)
{
        CLEANUP(buf_fini) struct buf path = {};
        struct kube_call call = {
                .method = "GET", .on_done = on_listed, .verb = "list", .resource = "secrets"
        };
        int r;

        kube_path(&path, "", "v1", s->ns, "secrets", nullptr, nullptr);
        buf_adds(&path, "?fieldSelector=metadata.name%3D");
        buf_add_url(&path, s->name);
        r = send_call(s, &path, &call);
        if (r < 0)
                retry_later(s, "list", r, err_name(r));
}

static void destroy(void *object)
{
        struct memberlist_secret *s = object;

        free(s->ns);
        free(s->name);
        free(s->deployment);
        free(s->owner_uid);
        free(s);
}

struct memberlist_secret *memberlist_secret_new(const struct memberlist_secret_conf *conf)
{
        struct memberlist_secret *s = xcalloc(1, sizeof(*s));

        s->k = conf->kube;
        s->ns = xstrdup(conf->ns);
        s->name = xstrdup(conf->name);
        s->deployment = xstrdup(conf->deployment);
        s->backoff = (struct backoff){ .base_ms = 500, .cap_ms = 30000 };
        s->rng.state = uv_hrtime();
        (void)uv_timer_init(kube_loop(s->k), &s->timer); /* Cannot fail. */
        closer_init(&s->closer, destroy, s);
        timer_soon(&s->timer, on_timer);
        return s;
}

void memberlist_secret_close(struct memberlist_secret *s, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&s->closer, closed, ctx))
                return;
        if (s->request)
                kube_cancel(s->request);
        closer_close_last(&s->closer, &s->timer);
}

bool memberlist_secret_exists(const struct memberlist_secret *s)
{
        return s->exists;
}
