/* SPDX-License-Identifier: Apache-2.0 */
/* Implements cert_rotator.h with three informers, at most one write in flight, and a worker thread for key
 * generation. The logic is level-triggered: reconcile() inspects the cached objects and performs the next
 * missing step. Watch events, responses and the timer only trigger reconcile(). */
#include "controller/webhook/cert_rotator.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/kube/informer.h"
#include "common/kube/permission.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/webhook/cert_objects.h"

/* Longest time between two checks of the certificates against the wall clock. It is short, because a certificate from a
 * clock that was ahead is not valid yet after the correction, and every webhook call fails until it is replaced. */
constexpr int RESYNC_MAX_S = 30;
constexpr int RETRY_CAP_MS = 30000;
/* Time for the API servers to load a new CA bundle. The old certificate is served meanwhile. */
constexpr int BUNDLE_PROPAGATION_MS = 5000;
/* Minimum time between two writes of one object. The watch can deliver a write later than its response, and another
 * client may keep undoing it. */
constexpr int REWRITE_INTERVAL_MS = 1000;
constexpr int LOG_INTERVAL_MS = 60000;
/* The same field manager as upstream MetalLB's rotator, because users refer to this name in their GitOps
 * tools. */
#define FIELD_MANAGER "MetalLB"

enum cert_target { SECRET, WEBHOOK_CONFIG, CRD, N_TARGETS };

struct cert_resource {
        struct cert_rotator *rotator;
        enum cert_target target;
        struct informer *inf;
        bool known; /* The informer has synced, or the object is known to be unreadable. */
        bool denied; /* Reading the object is denied. */
        bool is_foreign; /* The object belongs to another installation, and this has been logged. */
        uint64_t written_ms; /* When the last write of the object ended; 0 if never. */
        struct permission_state write_permission; /* Permission to write the object. */
};

struct cert_job { /* One certificate generation, which runs on a worker thread. */
        uv_work_t work;
        struct cert_rotator *rotator;
        enum cert_renewal renewal;
        struct cert_set old, generated;
        struct cert_params params;
        uint64_t serial;
        char rv[128]; /* resourceVersion of the Secret when the job started; "" if there was no Secret. */
        int r;
};

struct cert_rotator {
        struct cert_rotator_conf conf;
        char *ns, *secret, *dns;
        struct cert_resource resources[N_TARGETS];
        uv_timer_t timer;
        struct kube_request *request;
        enum cert_target writing; /* The object that @request is writing. */
        struct cert_job *job;
        struct backoff backoff;
        uint64_t not_before_ms; /* After a failure: the earliest time for the next write or generation. */
        struct rng rng;
        struct log_limit log_limit;
        char *served; /* The certificate (PEM) last passed to on_cert(); nullptr if none. */
        int64_t served_not_after_s;
        const char *not_ready_reason;
        /* The CA bundle that the webhook configuration and the CRD, as far as this installation can write
         * them, have contained since published_ms. */
        char *published_ca;
        uint64_t published_ms;
        struct series *renewals, *errors, *expiry;
        struct closer closer;
};

static const struct {
        const struct resource_type *type;
        object_decode_fn decode;
} targets[N_TARGETS] = {
        [SECRET] = { &resource_secrets, cert_objects_secret_decode },
        [WEBHOOK_CONFIG] = { &resource_webhook_configs, cert_objects_webhook_config_decode },
        [CRD] = { &resource_crds, cert_objects_crd_decode },
};

static void reconcile(struct cert_rotator *rotator);

static uint64_t now(const struct cert_rotator *rotator)
{
        return uv_now(kube_loop(rotator->conf.kube));
}

static const char *name_of(const struct cert_rotator *rotator, enum cert_target target)
{
        if (target == SECRET)
                return rotator->secret;
        return target == WEBHOOK_CONFIG ? CERT_ROTATOR_WEBHOOK_CONFIG : CERT_ROTATOR_CRD;
}

static const struct object *cached_object(const struct cert_rotator *rotator, enum cert_target target)
{
        const struct informer *inf = rotator->resources[target].inf;

        if (!inf)
                return nullptr;
        return informer_get(inf, target == SECRET ? rotator->ns : "", name_of(rotator, target));
}

static void on_timer(uv_timer_t *t)
{
        struct cert_rotator *rotator = container_of(t, struct cert_rotator, timer);

        if (!rotator->closer.closing)
                reconcile(rotator);
}

/* Makes the timer fire within @in_ms. An earlier deadline is kept. */
static void arm_timer(struct cert_rotator *rotator, uint64_t in_ms)
{
        if (!rotator->closer.closing &&
                (!uv_is_active((uv_handle_t *)&rotator->timer) ||
                        uv_timer_get_due_in(&rotator->timer) > in_ms))
                uv_timer_start(&rotator->timer, on_timer, in_ms, 0);
}

static void retry_after_failure(struct cert_rotator *rotator, const char *op, const char *message)
{
        uint64_t suppressed = 0, pause_ms = backoff_next(&rotator->backoff, &rotator->rng);

        series_add(rotator->errors, 1);
        if (log_limit_ok(&rotator->log_limit, now(rotator), LOG_INTERVAL_MS, &suppressed))
                log_error("cannot update the webhook certificates, retrying", F_STR("op", op),
                        F_STR("error", message), F_UINT("more", suppressed));
        rotator->not_before_ms = now(rotator) + pause_ms;
        arm_timer(rotator, pause_ms);
}

/* ---- writes ---- */

/* Returns true if @target may be written now. Otherwise a response or the timer triggers reconcile() again. */
static bool may_write(struct cert_rotator *rotator, enum cert_target target)
{
        const uint64_t written_ms = rotator->resources[target].written_ms;
        const bool is_busy = rotator->request || now(rotator) < rotator->not_before_ms;
        const bool was_just_written = written_ms != 0 && now(rotator) - written_ms < REWRITE_INTERVAL_MS;

        if (is_busy)
                return false;
        if (was_just_written)
                arm_timer(rotator, REWRITE_INTERVAL_MS);
        return !was_just_written;
}

/* Postpones the next write of a CA bundle after a 403. The certificate is served anyway, because another tool
 * may inject the bundle. */
static void handle_write_denied(struct cert_resource *resource, const char *message)
{
        struct cert_rotator *rotator = resource->rotator;
        struct informer_stats stats;

        informer_get_stats(resource->inf, &stats);
        if (!stats.ok)
                permission_note_inconclusive(&resource->write_permission);
        if (permission_defer(&resource->write_permission, now(rotator)))
                log_error(
                        "no RBAC permission to write the CA bundle; grant patch on this object, or copy ca.crt from "
                        "the webhook Secret into its caBundle",
                        F_STR("name", name_of(rotator, resource->target)), F_STR("secret", rotator->secret),
                        F_STR("error", message));
}

static void on_written(void *ctx, const struct kube_response *res)
{
        struct cert_rotator *rotator = ctx;
        struct cert_resource *resource = &rotator->resources[rotator->writing];
        int code = kube_response_code(res);

        rotator->request = nullptr;
        if (!closer_finish_job(&rotator->closer))
                return;
        resource->written_ms = now(rotator);
        if (code >= 0) {
                backoff_reset(&rotator->backoff);
                permission_note_granted(&resource->write_permission);
                if (resource->target == SECRET)
                        log_info("webhook certificates written", F_STR("secret", rotator->secret));
                else
                        log_info("CA bundle written", F_STR("name", name_of(rotator, resource->target)));
        } else if (code == ERR_CONFLICT || (code == ERR_MISSING && resource->target != SECRET)) {
                /* The watch will deliver the other writer's change. Reconcile again after that. */
                arm_timer(rotator, REWRITE_INTERVAL_MS);
                return;
        } else if (code == ERR_DENIED && resource->target != SECRET) {
                handle_write_denied(resource, res->error);
        } else {
                retry_after_failure(rotator, "write", res->error[0] != '\0' ? res->error : err_name(code));
                return;
        }
        reconcile(rotator);
}

static int send_body(struct cert_rotator *rotator, enum cert_target target, const char *method,
        const char *type, const struct buf *body)
{
        CLEANUP(buf_fini) struct buf path = {};
        struct kube_call call = { .method = method,
                .content_type = type,
                .body = buf_str(body),
                .body_len = body->len,
                .on_done = on_written,
                .ctx = rotator,
                .verb = type ? "patch" : "create",
                .resource = targets[target].type->plural };
        int r;

        assert(!rotator->request);
        kube_resource_path(&path, targets[target].type, target == SECRET ? rotator->ns : nullptr,
                type ? name_of(rotator, target) : nullptr, nullptr);
        buf_adds(&path, "?fieldManager=" FIELD_MANAGER);
        call.path = buf_str(&path);
        rotator->writing = target;
        r = kube_send(rotator->conf.kube, &rotator->request, &call);
        if (r == 0)
                closer_ref(&rotator->closer);
        return r;
}

static void wipe_buf(struct buf *b)
{
        if (b->p)
                OPENSSL_cleanse(b->p, b->cap);
        buf_fini(b);
}

static void write_secret(struct cert_rotator *rotator, const struct cert_set *set)
{
        CLEANUP(wipe_buf) struct buf body = {};
        const struct object *o = cached_object(rotator, SECRET);
        int r;

        cert_objects_secret_body(&body, rotator->ns, rotator->secret, o ? o->resource_version : nullptr, set);
        r = send_body(rotator, SECRET, o ? "PATCH" : "POST", o ? KUBE_MERGE_PATCH : nullptr, &body);
        if (r < 0)
                retry_after_failure(rotator, "write secret", err_name(r));
}

static void write_bundle(struct cert_rotator *rotator, enum cert_target target, const char *ca_crt)
{
        CLEANUP(buf_fini) struct buf body = {};
        const struct object *o = cached_object(rotator, target);
        int r;

        assert(target != SECRET && o);
        if (target == WEBHOOK_CONFIG)
                cert_objects_webhook_config_patch(&body, o, ca_crt);
        else
                cert_objects_crd_patch(&body, o, ca_crt);
        r = send_body(rotator, target, "PATCH",
                target == WEBHOOK_CONFIG ? KUBE_STRATEGIC_PATCH : KUBE_MERGE_PATCH, &body);
        if (r < 0)
                retry_after_failure(rotator, "write CA bundle", err_name(r));
}

/* ---- certificate generation ---- */

static void generate_on_worker(uv_work_t *w)
{
        struct cert_job *j = container_of(w, struct cert_job, work);

        j->r = cert_generate(&j->generated, &j->old, j->renewal, &j->params, j->serial);
}

static void job_free(struct cert_job *j)
{
        cert_set_fini(&j->old);
        cert_set_fini(&j->generated);
        free(j);
}

static const char *rv_of(const struct object *o)
{
        return o ? o->resource_version : "";
}

static void on_generated(uv_work_t *w, int status)
{
        struct cert_job *j = container_of(w, struct cert_job, work);
        struct cert_rotator *rotator = j->rotator;

        assert(rotator->job == j);
        rotator->job = nullptr;
        if (!closer_finish_job(&rotator->closer)) {
                job_free(j);
                return;
        }
        if (status < 0 || j->r < 0)
                retry_after_failure(rotator, "make", err_name(status < 0 ? status : j->r));
        /* Discard the generated certificates: another replica changed the Secret first, or a write is in
         * flight. */
        else if (rotator->request || strcmp(j->rv, rv_of(cached_object(rotator, SECRET))) != 0)
                arm_timer(rotator, 0);
        else
                write_secret(rotator, &j->generated);
        job_free(j);
}

static int start_job(struct cert_rotator *rotator, const struct cert_set *set, enum cert_renewal renewal,
        const struct cert_params *params)
{
        struct cert_job *j = xcalloc(1, sizeof(*j));
        int r;

        assert(!rotator->job);
        j->rotator = rotator;
        j->renewal = renewal;
        j->params = *params;
        (void)snprintf(j->rv, sizeof(j->rv), "%s", rv_of(cached_object(rotator, SECRET)));
        j->old = cert_set_copy(set);
        r = uv_random(nullptr, nullptr, &j->serial, sizeof(j->serial), 0, nullptr);
        if (r == 0)
                r = uv_queue_work(kube_loop(rotator->conf.kube), &j->work, generate_on_worker, on_generated);
        if (r < 0) {
                job_free(j);
                return r;
        }
        rotator->job = j;
        closer_ref(&rotator->closer);
        return 0;
}

static void renew(struct cert_rotator *rotator, const struct cert_set *set, const struct cert_result *result,
        const struct cert_params *params)
{
        int r;

        if (rotator->job)
                return;
        if (!may_write(rotator, SECRET))
                return;
        log_info("generating webhook certificates", F_STR("secret", rotator->secret),
                F_STR("reason", result->reason), F_BOOL("ca", result->renewal == CERT_RENEW_ALL));
        series_add(rotator->renewals, 1);
        r = start_job(rotator, set, result->renewal, params);
        if (r < 0)
                retry_after_failure(rotator, "make", err_name(r));
}

/* ---- CA bundles and reconciling ---- */

/* True if the object belongs to another installation. Such an object is not written, because two
 * installations that overwrite each other's CA would break each other's webhooks. */
static bool is_foreign_object(struct cert_resource *resource, const struct object *o)
{
        const char *ns = cert_objects_foreign_namespace(o, resource->rotator->ns);

        if (ns && !resource->is_foreign)
                log_warn(
                        "the webhooks belong to another installation and are left unchanged: delete only the "
                        "Deployment and DaemonSet of one installation, then apply the other again",
                        F_STR("name", name_of(resource->rotator, resource->target)), F_STR("namespace", ns));
        resource->is_foreign = ns != nullptr;
        return resource->is_foreign;
}

/* Returns true if every CA bundle that this installation can read and write equals @ca_crt. Otherwise starts
 * a write if one is allowed now. */
static bool ensure_ca_bundles(struct cert_rotator *rotator, const char *ca_crt)
{
        bool all = true;

        for (enum cert_target target = WEBHOOK_CONFIG; target <= CRD; target++) {
                struct cert_resource *resource = &rotator->resources[target];
                const struct object *o = cached_object(rotator, target);

                if (!resource->known) {
                        all = false;
                        continue;
                }
                if (resource->denied || !o || is_foreign_object(resource, o) ||
                        cert_objects_bundles_match(o, ca_crt))
                        continue;
                if (now(rotator) < resource->write_permission.retry_ms) {
                        arm_timer(rotator, resource->write_permission.retry_ms - now(rotator));
                        continue;
                }
                all = false;
                if (may_write(rotator, target))
                        write_bundle(rotator, target, ca_crt);
        }
        return all;
}

/* Passes a new certificate to on_cert(), after giving the API servers time to load its CA bundle. */
static void deliver_cert(struct cert_rotator *rotator, const struct cert_set *set,
        const struct cert_result *result, const struct cert_params *params)
{
        uint64_t propagation_ms =
                         MIN((uint64_t)BUNDLE_PROPAGATION_MS, (uint64_t)params->lifetime_s * 1000 / 20),
                 elapsed_ms;

        if (!rotator->published_ca || strcmp(rotator->published_ca, set->ca_crt) != 0) {
                free(rotator->published_ca);
                rotator->published_ca = xstrdup(set->ca_crt);
                rotator->published_ms = now(rotator);
        }
        if (rotator->served && strcmp(rotator->served, set->tls_crt) == 0)
                return;
        elapsed_ms = now(rotator) - rotator->published_ms;
        /* Wait for the bundle to propagate only if the new bundle also trusts the old certificate. Otherwise
         * every webhook call fails until the new certificate is served. */
        if (rotator->served && elapsed_ms < propagation_ms &&
                params->now_s + BUNDLE_PROPAGATION_MS / 1000 < rotator->served_not_after_s &&
                cert_is_trusted(set->ca_crt, rotator->served, params->now_s)) {
                arm_timer(rotator, propagation_ms - elapsed_ms);
                return;
        }
        free(rotator->served);
        rotator->served = xstrdup(set->tls_crt);
        rotator->served_not_after_s = result->not_after_s;
        series_set(rotator->expiry, (double)result->not_after_s);
        rotator->conf.on_cert(rotator->conf.ctx, set->tls_crt, set->tls_key);
}

static void reconcile(struct cert_rotator *rotator)
{
        struct cert_params params = {
                .dns = rotator->dns, .now_s = (int64_t)time(nullptr), .lifetime_s = rotator->conf.lifetime_s
        };
        const char *service = cert_objects_service_name(cached_object(rotator, WEBHOOK_CONFIG), rotator->ns);
        /* Borrowed from the cached Secret. */
        struct cert_set set = cert_objects_secret_certs(cached_object(rotator, SECRET));
        struct cert_result result;
        int64_t in_s = RESYNC_MAX_S;

        if (!rotator->resources[SECRET].known || rotator->resources[SECRET].denied ||
                !rotator->resources[WEBHOOK_CONFIG].known)
                return;
        if (service)
                (void)snprintf(params.alt_dns, sizeof(params.alt_dns), "%s.%s.svc", service, rotator->ns);
        cert_validate(&result, &set, &params);
        if (result.renewal == CERT_RENEW_NONE)
                in_s = MAX(MIN(result.renew_at_s - params.now_s, in_s), (int64_t)1);
        else
                renew(rotator, &set, &result, &params);
        arm_timer(rotator, (uint64_t)in_s * 1000);
        if (now(rotator) < rotator->not_before_ms) /* Reconcile again when the backoff ends. */
                arm_timer(rotator, rotator->not_before_ms - now(rotator));
        rotator->not_ready_reason = result.renewal == CERT_RENEW_NONE
                ? "the CA bundle is not in the webhook configuration yet"
                : result.reason;
        if (result.is_usable && ensure_ca_bundles(rotator, set.ca_crt))
                deliver_cert(rotator, &set, &result, &params);
}

/* ---- informer callbacks ---- */

static void on_change(void *ctx, const struct object *, const struct object *)
{
        struct cert_resource *resource = ctx;

        /* Reconcile from the event loop, not from inside the informer. This also merges several changes into
         * one reconcile. */
        if (resource->known && !resource->rotator->closer.closing)
                timer_soon(&resource->rotator->timer, on_timer);
}

static void on_synced(void *ctx)
{
        struct cert_resource *resource = ctx;
        struct cert_rotator *rotator = resource->rotator;

        resource->known = true;
        resource->denied = false;
        if (resource->target == WEBHOOK_CONFIG && informer_count(resource->inf) == 0)
                log_warn(
                        "there is no ValidatingWebhookConfiguration, so objects are not validated when applied; "
                        "apply the chart or manifests again, or set --webhook-mode=disabled",
                        F_STR("name", CERT_ROTATOR_WEBHOOK_CONFIG));
        if (!rotator->closer.closing)
                timer_soon(&rotator->timer, on_timer);
}

/* Handles a failure of the initial list. If an object with a CA bundle is unreadable, reconciling continues
 * immediately, because the bundle can still be written later. The Secret counts as unreadable only after a
 * confirmed denial; an unconfirmed one is only passed to on_denied(). */
static void on_state(void *ctx, bool ok, int code, const char *message)
{
        bool is_missing = code == ERR_DENIED || code == ERR_MISSING;
        struct cert_resource *resource = ctx;
        struct cert_rotator *rotator = resource->rotator;

        /* An informer that has synced before is expected to recover. */
        if (rotator->closer.closing || ok || informer_is_synced(resource->inf))
                return;
        if (!is_missing && code != -EAGAIN)
                return;
        if (!is_missing && resource->target == SECRET) {
                rotator->conf.on_denied(rotator->conf.ctx, false);
                return;
        }
        resource->known = resource->denied = true;
        timer_soon(&rotator->timer, on_timer);
        if (!is_missing)
                return;
        if (resource->target == SECRET)
                log_warn("no RBAC permission to read the webhook Secret; using the certificate in --cert-dir",
                        F_STR("secret", rotator->secret), F_STR("error", message),
                        F_STR("mend", kube_error_hint(code)));
        else
                log_warn(
                        "no RBAC permission to read the object that holds the CA bundle; leaving it unchanged",
                        F_STR("name", name_of(rotator, resource->target)), F_STR("error", message),
                        F_STR("mend", kube_error_hint(code)));
        if (resource->target == SECRET)
                rotator->conf.on_denied(rotator->conf.ctx, true);
}

static int open_informer(struct cert_resource *resource)
{
        struct cert_rotator *rotator = resource->rotator;
        const struct informer_conf conf = { .type = targets[resource->target].type,
                .ns = resource->target == SECRET ? rotator->ns : nullptr,
                .query = INFORMER_BY_NAME,
                .query_value = name_of(rotator, resource->target),
                .decode = targets[resource->target].decode,
                .retry_cap_ms = RETRY_CAP_MS,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .debounce_denials = true,
                .ctx = resource };

        return informer_new(&resource->inf, rotator->conf.kube, &conf);
}

/* ---- lifecycle ---- */

static void destroy(void *object)
{
        struct cert_rotator *rotator = object;

        assert(!rotator->request && !rotator->job);
        free(rotator->ns);
        free(rotator->secret);
        free(rotator->dns);
        free(rotator->served);
        free(rotator->published_ca);
        free(rotator);
}

void cert_rotator_close(struct cert_rotator *rotator, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&rotator->closer, closed, ctx))
                return;
        if (rotator->request)
                kube_cancel(rotator->request);
        for (size_t i = 0; i < N_TARGETS; i++)
                if (rotator->resources[i].inf)
                        informer_close(
                                TAKE(rotator->resources[i].inf), closer_unref, closer_ref(&rotator->closer));
        closer_close_last(&rotator->closer, &rotator->timer);
}

static void register_metrics(struct cert_rotator *rotator, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_webhook_cert_renewals_total",
                        "Webhook certificates that were generated.", .series = &rotator->renewals },
                { METRIC_COUNTER, "metallb_webhook_cert_errors_total",
                        "Failures to generate or store webhook certificates.", .series = &rotator->errors },
                { METRIC_GAUGE, "metallb_webhook_cert_expiry_seconds",
                        "Unix time at which the webhook certificate in use expires.",
                        .series = &rotator->expiry },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
}

int cert_rotator_new(struct cert_rotator **ret, const struct cert_rotator_conf *conf)
{
        struct cert_rotator *rotator = xcalloc(1, sizeof(*rotator));
        int r = 0;

        rotator->conf = *conf;
        rotator->ns = xstrdup(conf->ns);
        rotator->secret = xstrdup(conf->secret);
        rotator->dns = xstrdup(conf->dns);
        rotator->backoff = (struct backoff){ .base_ms = 500, .cap_ms = RETRY_CAP_MS };
        rotator->rng.state = uv_hrtime();
        rotator->not_ready_reason = "the webhook Secret and configuration have not been read yet";
        (void)uv_timer_init(kube_loop(conf->kube), &rotator->timer); /* Cannot fail. */
        closer_init(&rotator->closer, destroy, rotator);
        register_metrics(rotator, kube_metrics(conf->kube));
        for (size_t i = 0; i < N_TARGETS; i++)
                rotator->resources[i] =
                        (struct cert_resource){ .rotator = rotator, .target = (enum cert_target)i };
        for (size_t i = 0; i < N_TARGETS && r == 0; i++)
                r = open_informer(&rotator->resources[i]);
        if (r < 0) {
                cert_rotator_close(rotator, nullptr, nullptr); /* Frees the object asynchronously. */
                return r;
        }
        *ret = rotator;
        return 0;
}

bool cert_rotator_is_ready(const struct cert_rotator *rotator, struct buf *reason)
{
        if (rotator->served && (int64_t)time(nullptr) < rotator->served_not_after_s)
                return true;
        buf_addf(reason, "webhook certificate: %s", rotator->not_ready_reason);
        return false;
}

bool cert_rotator_has_no_access(const struct cert_rotator *rotator)
{
        return rotator->resources[SECRET].denied && rotator->resources[WEBHOOK_CONFIG].denied;
}
