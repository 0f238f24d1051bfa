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

#include "common/base/backoff.h"
#include "common/base/buf.h"
#include "common/kube/informer.h"
#include "common/kube/permission.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/webhook/cert_objects.h"

#define LOOK_S    3600 /* Longest time between two checks of the expiry against the wall clock. */
#define RETRY_CAP 30000
/* Time for the API servers to load a new CA bundle. The old certificate is served meanwhile. */
#define TRUST_MS 5000
/* Minimum time between two writes of one CA bundle, in case another client keeps removing it. */
#define REWRITE_MS 1000
#define HANDS_OFF  600000 /* Wait before retrying a write whose permission is missing. */
#define SOON_MS    5000 /* Retry interval after a 403, until the permission is confirmed to be missing. */
#define SAY_MS     60000
/* The same field manager as upstream MetalLB's rotator, because users refer to this name in their GitOps
 * tools. */
#define MANAGER "MetalLB"

enum place { SECRET, HOOKS, CRD, N_PLACES };

struct source {
        struct certstore *s;
        enum place place;
        struct informer *inf;
        bool known; /* The informer has synced, or the object is known to be unreadable. */
        bool denied; /* Reading the object is denied. */
        bool elsewhere; /* The object belongs to another installation, and this has been logged. */
        uint64_t written_ms; /* When the CA bundle was last written; 0 if never. */
        struct permission_state right; /* Permission to write the object. */
        uint64_t hands_off_ms; /* After a denied write: when to try again. */
};

struct job { /* One certificate generation, which runs on a worker thread. */
        uv_work_t work;
        struct certstore *s;
        enum cert_work what;
        struct cert_set old, made;
        struct cert_terms terms;
        uint64_t serial;
        char rv[128]; /* resourceVersion of the Secret when the job started; "" if there was no Secret. */
        int r;
};

struct certstore {
        struct certstore_conf conf;
        char *ns, *secret, *dns;
        struct source sources[N_PLACES];
        uv_timer_t timer;
        struct kube_request *request;
        enum place writing; /* The object that @request is writing. */
        struct job *job;
        struct backoff backoff;
        uint64_t not_before_ms; /* After a failure: the earliest time for the next write or generation. */
        struct rng rng;
        struct log_limit say;
        char *served; /* The certificate (PEM) last passed to on_cert(); NULL if none. */
        int64_t served_end_s;
        const char *waits_for;
        char *trusted; /* The CA bundle that all webhook objects have contained since published_ms. */
        uint64_t trusted_ms;
        bool closing;
        unsigned n_open;
        struct series *renewals, *errors, *expiry;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static const struct {
        const char *group, *version, *resource;
        object_decode_fn decode;
} places[N_PLACES] = {
        [SECRET] = { "", "v1", "secrets", certobj_secret_decode },
        [HOOKS] = { "admissionregistration.k8s.io", "v1", "validatingwebhookconfigurations",
                certobj_hooks_decode },
        [CRD] = { "apiextensions.k8s.io", "v1", "customresourcedefinitions", certobj_crd_decode },
};

static void turn(struct certstore *s);
static void released(void *ctx);

static uint64_t now(const struct certstore *s)
{
        return uv_now(kube_loop(s->conf.kube));
}

static const char *name_of(const struct certstore *s, enum place p)
{
        return p == SECRET ? s->secret : p == HOOKS ? CERTSTORE_HOOKS : CERTSTORE_CRD;
}

static const struct object *object_at(const struct certstore *s, enum place p)
{
        const struct informer *inf = s->sources[p].inf;

        return inf ? informer_get(inf, p == SECRET ? s->ns : "", name_of(s, p)) : NULL;
}

static void on_timer(uv_timer_t *t)
{
        struct certstore *s = container_of(t, struct certstore, timer);

        if (!s->closing)
                turn(s);
}

/* Makes the timer fire within @in_ms. An earlier deadline is kept. */
static void arm(struct certstore *s, uint64_t in_ms)
{
        if (!s->closing &&
                (!uv_is_active((uv_handle_t *)&s->timer) || uv_timer_get_due_in(&s->timer) > in_ms))
                uv_timer_start(&s->timer, on_timer, in_ms, 0);
}

static void failed(struct certstore *s, const char *what, const char *words)
{
        uint64_t held = 0, pause_ms = backoff_next(&s->backoff, &s->rng);

        series_add(s->errors, 1);
        if (log_limit_ok(&s->say, now(s), SAY_MS, &held))
                log_error("webhook certificates: retrying", F_STR("op", what), F_STR("error", words),
                        F_UINT("more", held));
        s->not_before_ms = now(s) + pause_ms;
        arm(s, pause_ms);
}

/* ---- writes ---- */

/* Postpones the next write of a CA bundle after a 403. The webhook is served meanwhile, because another tool
 * may inject the bundle. */
static void write_denied(struct source *src, const char *words)
{
        struct certstore *s = src->s;
        struct informer_stats stats;
        bool is_missing;

        informer_get_stats(src->inf, &stats);
        if (!stats.ok)
                permission_note_inconclusive(&src->right);
        is_missing = permission_note_denied(&src->right, now(s));
        src->hands_off_ms = now(s) + (is_missing ? HANDS_OFF : SOON_MS);
        if (is_missing)
                log_error(
                        "the CA bundle may not be written; put ca.crt of the secret there by hand, or allow to patch it",
                        F_STR("name", name_of(s, src->place)), F_STR("secret", s->secret),
                        F_STR("error", words));
}

static void on_written(void *ctx, const struct kube_response *res)
{
        struct certstore *s = ctx;
        struct source *src = &s->sources[s->writing];
        int code = kube_response_code(res);

        s->request = NULL;
        if (s->closing) {
                released(s);
                return;
        }
        s->n_open--;
        if (code >= 0) {
                backoff_reset(&s->backoff);
                permission_note_granted(&src->right);
                if (src->place == SECRET)
                        log_info("webhook certificates written", F_STR("secret", s->secret));
                else
                        log_info("CA bundle written", F_STR("name", name_of(s, src->place)));
        } else if (code == ERR_CONFLICT || (code == ERR_MISSING && src->place != SECRET)) {
                /* The watch will deliver the other writer's change. Reconcile again after that. */
                arm(s, REWRITE_MS);
                return;
        } else if (code == ERR_DENIED && src->place != SECRET) {
                write_denied(src, res->error);
        } else {
                failed(s, "write", res->error[0] != '\0' ? res->error : err_name(code));
                return;
        }
        turn(s);
}

static int send_body(
        struct certstore *s, enum place p, const char *method, const char *type, const struct buf *body)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        struct kube_call call = { .method = method,
                .content_type = type,
                .body = buf_str(body),
                .body_len = body->len,
                .on_done = on_written,
                .ctx = s,
                .verb = type ? "patch" : "create",
                .resource = places[p].resource };
        int r;

        kube_path(&path, places[p].group, places[p].version, p == SECRET ? s->ns : NULL, places[p].resource,
                type ? name_of(s, p) : NULL, NULL);
        buf_adds(&path, "?fieldManager=" MANAGER);
        if (!buf_ok(&path) || !buf_ok(body))
                return -ENOMEM;
        call.path = buf_str(&path);
        s->writing = p;
        r = kube_send(s->conf.kube, &s->request, &call);
        s->n_open += r == 0;
        return r;
}

static void wipe_buf(struct buf *b)
{
        if (b->p)
                OPENSSL_cleanse(b->p, b->cap);
        buf_fini(b);
}

static void write_secret(struct certstore *s, const struct cert_set *set)
{
        CLEANUP(wipe_buf) struct buf body = BUF_INIT;
        const struct object *o = object_at(s, SECRET);
        int r;

        certobj_secret_body(&body, s->ns, s->secret, o ? o->resource_version : NULL, set);
        r = send_body(s, SECRET, o ? "PATCH" : "POST", o ? KUBE_MERGE_PATCH : NULL, &body);
        if (r < 0)
                failed(s, "write secret", err_name(r));
}

static void write_bundle(struct certstore *s, enum place p, const char *ca_crt)
{
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        const struct object *o = object_at(s, p);
        int r;

        if (p == HOOKS)
                certobj_hooks_patch(&body, o, ca_crt);
        else
                certobj_crd_patch(&body, o, ca_crt);
        s->sources[p].written_ms = now(s);
        r = send_body(s, p, "PATCH", p == HOOKS ? KUBE_STRATEGIC_PATCH : KUBE_MERGE_PATCH, &body);
        if (r < 0)
                failed(s, "write CA bundle", err_name(r));
}

/* ---- certificate generation ---- */

static void make(uv_work_t *w)
{
        struct job *j = container_of(w, struct job, work);

        j->r = cert_make(&j->made, &j->old, j->what, &j->terms, j->serial);
}

static void job_free(struct job *j)
{
        cert_set_fini(&j->old);
        cert_set_fini(&j->made);
        free(j);
}

static const char *rv_of(const struct object *o)
{
        return o ? o->resource_version : "";
}

static void on_made(uv_work_t *w, int status)
{
        struct job *j = container_of(w, struct job, work);
        struct certstore *s = j->s;

        s->job = NULL;
        if (s->closing) {
                job_free(j);
                released(s);
                return;
        }
        s->n_open--;
        if (status < 0 || j->r < 0)
                failed(s, "make", err_name(status < 0 ? status : j->r));
        /* Discard the result: another replica changed the Secret first, or a write is in flight. */
        else if (s->request || strcmp(j->rv, rv_of(object_at(s, SECRET))) != 0)
                arm(s, 0);
        else
                write_secret(s, &j->made);
        job_free(j);
}

static int begin_job(
        struct certstore *s, const struct cert_set *set, enum cert_work what, const struct cert_terms *t)
{
        struct job *j = calloc(1, sizeof(*j));
        int r;

        if (!j)
                return -ENOMEM;
        j->s = s;
        j->what = what;
        j->terms = *t;
        (void)snprintf(j->rv, sizeof(j->rv), "%s", rv_of(object_at(s, SECRET)));
        r = cert_set_copy(&j->old, set);
        if (r == 0)
                r = uv_random(NULL, NULL, &j->serial, sizeof(j->serial), 0, NULL);
        if (r == 0)
                r = uv_queue_work(kube_loop(s->conf.kube), &j->work, make, on_made);
        if (r < 0) {
                job_free(j);
                return r;
        }
        s->job = j;
        s->n_open++;
        return 0;
}

static void renew(struct certstore *s, const struct cert_set *set, const struct cert_verdict *v,
        const struct cert_terms *t)
{
        int r;

        if (s->job || s->request || now(s) < s->not_before_ms)
                return;
        log_info("webhook certificates are made", F_STR("secret", s->secret), F_STR("reason", v->why),
                F_BOOL("ca", v->work == CERT_ALL));
        series_add(s->renewals, 1);
        r = begin_job(s, set, v->work, t);
        if (r < 0)
                failed(s, "make", err_name(r));
}

/* ---- CA bundles and reconciling ---- */

/* True if the object belongs to another installation. Such an object is not written, because two
 * installations that overwrite each other's CA would break each other's webhooks. */
static bool is_elsewhere(struct source *src, const struct object *o)
{
        const char *ns = certobj_bundles_elsewhere(o, src->s->ns);

        if (ns && !src->elsewhere)
                log_warn(
                        "the webhooks belong to another installation and are left to it: delete the Deployment and the "
                        "DaemonSet of one of the two, nothing else, and apply the other again",
                        F_STR("name", name_of(src->s, src->place)), F_STR("namespace", ns));
        src->elsewhere = ns != NULL;
        return src->elsewhere;
}

/* Returns true if every CA bundle that this installation can read and write equals @ca_crt. Otherwise starts
 * a write if one is allowed now. */
static bool is_trusted(struct certstore *s, const char *ca_crt)
{
        bool all = true;

        for (enum place p = HOOKS; p <= CRD; p++) {
                struct source *src = &s->sources[p];
                const struct object *o = object_at(s, p);

                if (!src->known) {
                        all = false;
                        continue;
                }
                if (src->denied || !o || is_elsewhere(src, o) || certobj_bundles_hold(o, ca_crt) == 1)
                        continue;
                if (now(s) < src->hands_off_ms) {
                        arm(s, src->hands_off_ms - now(s));
                        continue;
                }
                all = false;
                if (s->request || now(s) < s->not_before_ms)
                        continue;
                if (src->written_ms != 0 && now(s) - src->written_ms < REWRITE_MS)
                        arm(s, REWRITE_MS);
                else
                        write_bundle(s, p, ca_crt);
        }
        return all;
}

/* Passes a new certificate to on_cert(), after giving the API servers time to load its CA bundle. */
static void hand_over(struct certstore *s, const struct cert_set *set, const struct cert_verdict *v,
        const struct cert_terms *t)
{
        uint64_t trust_ms = MIN((uint64_t)TRUST_MS, (uint64_t)t->life_s * 1000 / 20), since_ms;

        if (!s->trusted || strcmp(s->trusted, set->ca_crt) != 0) {
                free(s->trusted);
                /* If out of memory, the wait restarts on the next call, which is harmless. */
                s->trusted = strdup(set->ca_crt);
                s->trusted_ms = now(s);
        }
        if (s->served && strcmp(s->served, set->tls_crt) == 0)
                return;
        since_ms = now(s) - s->trusted_ms;
        /* Wait for the bundle to propagate only if the new bundle also trusts the old certificate. Otherwise
         * every webhook call fails until the new certificate is served. */
        if (s->served && since_ms < trust_ms && t->now_s + TRUST_MS / 1000 < s->served_end_s &&
                cert_vouches(set->ca_crt, s->served, t->now_s)) {
                arm(s, trust_ms - since_ms);
                return;
        }
        free(s->served);
        s->served = strdup(set->tls_crt);
        s->served_end_s = v->end_s;
        series_set(s->expiry, (double)v->end_s);
        s->conf.on_cert(s->conf.ctx, set->tls_crt, set->tls_key);
}

static void turn(struct certstore *s)
{
        struct cert_terms terms = { .dns = s->dns, .now_s = (int64_t)time(NULL), .life_s = s->conf.life_s };
        const char *service = certobj_bundles_service(object_at(s, HOOKS), s->ns);
        struct cert_set set = certobj_secret_set(object_at(s, SECRET)); /* Borrowed from the cached Secret. */
        struct cert_verdict v;
        int64_t in_s = LOOK_S;

        if (!s->sources[SECRET].known || s->sources[SECRET].denied || !s->sources[HOOKS].known)
                return;
        if (service)
                (void)snprintf(terms.also, sizeof(terms.also), "%s.%s.svc", service, s->ns);
        cert_judge(&v, &set, &terms);
        if (v.work == CERT_NOTHING)
                in_s = MAX(MIN(v.due_s - terms.now_s, in_s), (int64_t)1);
        else
                renew(s, &set, &v, &terms);
        arm(s, (uint64_t)in_s * 1000);
        if (now(s) < s->not_before_ms) /* This call may have come before the end of the backoff. */
                arm(s, s->not_before_ms - now(s));
        s->waits_for =
                v.work == CERT_NOTHING ? "the CA bundle is not in the webhook configuration yet" : v.why;
        if (v.is_usable && is_trusted(s, set.ca_crt))
                hand_over(s, &set, &v, &terms);
}

/* ---- informer callbacks ---- */

static void on_change(void *ctx, const struct object *old UNUSED, const struct object *o UNUSED)
{
        struct source *src = ctx;

        /* Reconcile from the event loop, not from inside the informer. This also merges several changes into
         * one reconcile. */
        if (src->known && !src->s->closing)
                timer_soon(&src->s->timer, on_timer);
}

static void on_synced(void *ctx)
{
        struct source *src = ctx;
        struct certstore *s = src->s;

        src->known = true;
        src->denied = false;
        if (src->place == HOOKS && informer_count(src->inf) == 0)
                log_warn("there is no webhook configuration: nobody will ask us to judge objects",
                        F_STR("name", CERTSTORE_HOOKS));
        if (!s->closing)
                timer_soon(&s->timer, on_timer);
}

/* Handles a failure of the initial list. If an object with a CA bundle is unreadable, reconciling continues
 * immediately, because the bundle can still be written later. Doing without the Secret is a permanent
 * decision, so it requires a confirmed denial. */
static void on_state(void *ctx, bool ok, int code, const char *words)
{
        bool is_missing = code == ERR_DENIED || code == ERR_MISSING;
        struct source *src = ctx;
        struct certstore *s = src->s;

        /* An informer that has synced once is expected to recover. */
        if (s->closing || ok || informer_is_synced(src->inf))
                return;
        if (!is_missing && code != -EAGAIN)
                return;
        if (!is_missing && src->place == SECRET) {
                s->conf.on_denied(s->conf.ctx, false);
                return;
        }
        src->known = src->denied = true;
        timer_soon(&s->timer, on_timer);
        if (!is_missing)
                return;
        if (src->place == SECRET)
                log_warn("this role may not read the webhook secret; certificates are taken from files",
                        F_STR("secret", s->secret), F_STR("error", words), F_STR("mend", kube_error_hint(code)));
        else
                log_warn("this role may not read where the CA bundle goes; it is left as it is",
                        F_STR("name", name_of(s, src->place)), F_STR("error", words),
                        F_STR("mend", kube_error_hint(code)));
        if (src->place == SECRET)
                s->conf.on_denied(s->conf.ctx, true);
}

static int source_open(struct source *src)
{
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        CLEANUP(buf_fini) struct buf query = BUF_INIT;
        struct certstore *s = src->s;
        struct informer_conf conf = { .resource = places[src->place].resource,
                .decode = places[src->place].decode,
                .retry_cap_ms = RETRY_CAP,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_state = on_state,
                .debounce_denials = true,
                .ctx = src };
        int r;

        kube_path(&path, places[src->place].group, places[src->place].version,
                src->place == SECRET ? s->ns : NULL, places[src->place].resource, NULL, NULL);
        buf_adds(&query, "fieldSelector=metadata.name%3D");
        buf_add_url(&query, name_of(s, src->place));
        if (!buf_ok(&path) || !buf_ok(&query))
                return -ENOMEM;
        conf.path = buf_str(&path);
        conf.query = buf_str(&query);
        r = informer_new(&src->inf, s->conf.kube, &conf);
        s->n_open += r == 0;
        return r;
}

/* ---- lifecycle ---- */

static void finish(struct certstore *s)
{
        void (*closed)(void *ctx) = s->closed;
        void *ctx = s->closed_ctx;

        free(s->ns);
        free(s->secret);
        free(s->dns);
        free(s->served);
        free(s->trusted);
        free(s);
        if (closed)
                closed(ctx);
}

static void released(void *ctx)
{
        struct certstore *s = ctx;

        if (--s->n_open == 0)
                finish(s);
}

static void on_timer_closed(uv_handle_t *h)
{
        released(container_of(h, struct certstore, timer));
}

void certstore_close(struct certstore *s, void (*closed)(void *ctx), void *ctx)
{
        if (s->closing)
                return;
        s->closing = true;
        s->closed = closed;
        s->closed_ctx = ctx;
        if (s->request)
                kube_cancel(s->request);
        for (size_t i = 0; i < N_PLACES; i++)
                if (s->sources[i].inf)
                        informer_close(TAKE(s->sources[i].inf), released, s);
        uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}

static void register_metrics(struct certstore *s, struct metrics *reg)
{
        if (!reg)
                return;
        s->renewals =
                metrics_series(metrics_family(reg, METRIC_COUNTER, "metallb_webhook_cert_renewals_total",
                                       "Webhook certificates that were made.", NULL, NULL, 0),
                        NULL);
        s->errors = metrics_series(metrics_family(reg, METRIC_COUNTER, "metallb_webhook_cert_errors_total",
                                           "Failures to make or write webhook certificates.", NULL, NULL, 0),
                NULL);
        s->expiry = metrics_series(
                metrics_family(reg, METRIC_GAUGE, "metallb_webhook_cert_expiry_seconds",
                        "End of the webhook certificate in use, in seconds since 1970.", NULL, NULL, 0),
                NULL);
}

int certstore_new(struct certstore **ret, const struct certstore_conf *conf)
{
        struct certstore *s = calloc(1, sizeof(*s));
        int r = -ENOMEM;

        if (!s)
                return r;
        s->conf = *conf;
        s->ns = strdup(conf->ns);
        s->secret = strdup(conf->secret);
        s->dns = strdup(conf->dns);
        s->backoff = (struct backoff){ .base_ms = 500, .cap_ms = RETRY_CAP };
        s->rng.state = uv_hrtime();
        s->waits_for = "the webhook secret and configuration are not read yet";
        if (s->ns && s->secret && s->dns)
                r = uv_timer_init(kube_loop(conf->kube), &s->timer);
        if (r < 0) {
                finish(s);
                return r;
        }
        s->n_open = 1;
        register_metrics(s, kube_metrics(conf->kube));
        for (size_t i = 0; i < N_PLACES; i++)
                s->sources[i] = (struct source){ .s = s, .place = (enum place)i };
        for (size_t i = 0; i < N_PLACES && r == 0; i++)
                r = source_open(&s->sources[i]);
        if (r < 0) {
                certstore_close(s, NULL, NULL); /* Frees the object asynchronously. */
                return r;
        }
        *ret = s;
        return 0;
}

bool certstore_is_ready(const struct certstore *s, struct buf *why)
{
        if (s->served && (int64_t)time(NULL) < s->served_end_s)
                return true;
        buf_addf(why, "webhook certificate: %s", s->waits_for);
        return false;
}

bool certstore_is_shut_out(const struct certstore *s)
{
        return s->sources[SECRET].denied && s->sources[HOOKS].denied;
}
