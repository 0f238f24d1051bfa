/* SPDX-License-Identifier: Apache-2.0 */
/* Implements elector.h with one request at a time. Each response is passed to the lock state machine
 * (lock.h), which determines the next request. The timer waits until that request is due or until the held
 * lease expires. The timer does not run while a request is in flight, so an expiry during a request is
 * reported to on_change only when that request ends. elector_may_write() is always up to date. */
#include "controller/leader/elector.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/kube/informer.h"
#include "common/kube/permission.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/leader/controller_pods.h"
#include "controller/leader/lock.h"

constexpr int READ_TIMEOUT_MS = 3000;
/* Two write timeouts fit into one lease duration. If the server applies a write up to a second after this
 * timeout, the read that follows the timeout still sees that write. */
constexpr int WRITE_TIMEOUT_MS = 4500;
constexpr int RELEASE_TIMEOUT_MS = 1500;
constexpr int RETRY_MS = 1000; /* Delay before retrying a request that could not be sent at all. */
constexpr int LOG_INTERVAL_MS = 60000;

struct elector {
        struct kube *k;
        char *ns, *identity;
        void (*on_change)(void *ctx, bool leading);
        void *ctx;
        struct leader_lock lock;
        uv_timer_t timer;
        struct kube_request *request;
        struct leader_lock_op current_op; /* What the request in flight does. */
        bool notified_leading; /* The value last passed to on_change. */
        bool annotation_logged, lockless_logged;
        bool healthy;
        /* HTTP status of the last response about the Lease if that response maps to ERR_DENIED,
         * ERR_UNAUTHENTICATED or ERR_REJECTED; otherwise 0. */
        int denied_status;
        struct err denial; /* The API server's message from the most recent denial of the Lease. */
        uint64_t lease_revision; /* Revision of the Lease in the last response; 0 if unknown. */
        struct leader_lock_op answered_op; /* The previous request; LEASE_WAIT if it has failed. */
        struct log_limit log_limit, timeout_log_limit;
        char status_text[64 + LEASE_IDENTITY_MAX];
        struct series *gauge, *changes;
        void (*on_released)(void *ctx);
        void *released_ctx;
        struct closer closer;
};

static void step(struct elector *el);

static uint64_t now(const struct elector *el)
{
        return uv_now(kube_loop(el->k));
}

static void on_timer(uv_timer_t *t)
{
        struct elector *el = container_of(t, struct elector, timer);

        if (!el->closer.closing)
                step(el);
}

static const char *lock_name(const struct leader_lock *l)
{
        if (l->lockless)
                return "none";
        return l->uses_annotation ? LEADER_LOCK_ANNOTATION : LEADER_LOCK_LEASE_NAME;
}

static void notify_if_changed(struct elector *el)
{
        bool leading = leader_lock_may_write(&el->lock, now(el), 0);

        if (el->notified_leading == leading || el->lock.releasing)
                return;
        el->notified_leading = leading;
        series_set(el->gauge, leading);
        series_add(el->changes, 1);
        if (leading)
                log_info("became the leader: this controller assigns IPs", F_STR("event", "leader"),
                        F_STR("lease", lock_name(&el->lock)), F_STR("identity", el->identity));
        else
                log_warn("no longer the leader: this controller stops assigning IPs",
                        F_STR("event", "leader"), F_STR("identity", el->identity),
                        F_STR("holder", leader_lock_holder(&el->lock, now(el))));
        el->on_change(el->ctx, leading);
}

static void log_fallback_once(struct elector *el)
{
        bool is_new_fallback = el->lock.uses_annotation && !el->annotation_logged;
        const char *instead = is_new_fallback
                ? "leader election uses an annotation of the ConfigurationState"
                : "leader election is disabled: run only one controller replica";

        if (!is_new_fallback && (!el->lock.lockless || el->lockless_logged))
                return;
        el->annotation_logged |= el->lock.uses_annotation;
        el->lockless_logged |= el->lock.lockless;
        if (permission_is_rbac_denial(el->denial.text))
                log_warn("no RBAC permission to use Leases", F_STR("instead", instead),
                        F_STR("error", el->denial.text));
        else
                log_warn("the API server rejects the Lease", F_STR("instead", instead),
                        F_STR("error", el->denial.text));
}

/* This warning has its own limit, because the first write that times out is a renewal, which follows no read. */
static void log_write_timeout(struct elector *el)
{
        uint64_t suppressed = 0;

        if (log_limit_ok(&el->timeout_log_limit, now(el), LOG_INTERVAL_MS, &suppressed))
                log_warn("the leader-election Lease can be read, but its update times out, retrying; "
                         "check the admission webhooks, and whether etcd's disk is slow",
                        F_STR("server", kube_server(el->k)), F_UINT("more", suppressed));
}

static void log_failure(struct elector *el, const struct kube_response *res)
{
        const bool was_read =
                el->answered_op.action == LEASE_READ && el->answered_op.target == el->current_op.target;
        const bool only_writes_time_out =
                was_read && el->current_op.action != LEASE_READ && res->code == -ETIMEDOUT;
        uint64_t suppressed = 0;

        if (only_writes_time_out) /* Only writes wait for admission webhooks and for etcd's disk. */
                log_write_timeout(el);
        else if (log_limit_ok(&el->log_limit, now(el), LOG_INTERVAL_MS, &suppressed))
                log_warn("cannot read or update the leader-election Lease, retrying",
                        F_STR("server", kube_server(el->k)), F_STR("error", res->error),
                        F_UINT("more", suppressed));
}

static enum lease_result classify_response(const struct elector *el, const struct kube_response *res)
{
        int code = kube_response_code(res);

        if (code >= 0)
                return LEASE_DONE;
        if (code == ERR_CONFLICT)
                return LEASE_CONFLICT;
        /* On create, a 404 means that the namespace is missing, not the object. */
        if (code == ERR_MISSING && el->current_op.action != LEASE_CREATE)
                return LEASE_MISSING;
        /* 422 counts as a denial: an admission policy that sets no reason responds with 422, and the objects
         * written here are never invalid. */
        return res->status == 403 || res->status == 422 ? LEASE_DENIED : LEASE_FAILED;
}

/* Reports an etcd restore if the Lease is older than in the previous response. The Lease changes every few
 * seconds, so it reveals a restore even when the cluster has already passed the informers' revisions. */
static void detect_restore(struct elector *el, const cJSON *lease)
{
        uint64_t previous = el->lease_revision;

        el->lease_revision = informer_revision(json_str_at(lease, "metadata.resourceVersion", ""));
        if (el->lease_revision > 0 && el->lease_revision < previous)
                informer_report_restore(el->k, "leases", previous, el->lease_revision);
}

/* Remembers whether and why the API server has denied a request for the Lease. */
static void note_lease_denial(struct elector *el, const struct kube_response *res, enum lease_result result)
{
        int code = kube_response_code(res);
        bool is_denied = code == ERR_DENIED || code == ERR_UNAUTHENTICATED || code == ERR_REJECTED;

        el->denied_status = is_denied ? res->status : 0;
        if (result == LEASE_DENIED)
                (void)err_set(&el->denial, 0, "%s", res->error);
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct elector *el = ctx;
        CLEANUP(json_deletep) cJSON *object = nullptr;
        enum lease_result result = classify_response(el, res);
        int code = kube_response_code(res);

        el->request = nullptr;
        if (!closer_finish_job(&el->closer))
                return;
        el->healthy = res->status > 0 && code != ERR_BUSY;
        if (el->current_op.target == LEADER_LOCK_ON_LEASE)
                note_lease_denial(el, res, result);
        if (result == LEASE_DONE)
                /* On a parse error, object stays nullptr and the lock is read again. */
                (void)!json_parse(&object, res->body, res->len);
        if (object && el->current_op.target == LEADER_LOCK_ON_LEASE)
                detect_restore(el, object);
        leader_lock_handle_result(&el->lock, el->current_op, result, object, now(el));
        if (result == LEASE_FAILED || (el->denied_status && !el->lock.uses_annotation && !el->lock.lockless))
                log_failure(el, res);
        el->answered_op =
                result == LEASE_FAILED ? (struct leader_lock_op){ .action = LEASE_WAIT } : el->current_op;
        log_fallback_once(el);
        step(el);
}

static void build_path(const struct elector *el, struct leader_lock_op op, struct buf *path)
{
        bool create = op.action == LEASE_CREATE;

        if (op.target == LEADER_LOCK_ON_LEASE) {
                kube_path(path, "coordination.k8s.io", "v1", el->ns, "leases",
                        create ? nullptr : LEADER_LOCK_LEASE_NAME, nullptr);
        } else if (op.target == LEADER_LOCK_ON_POOLS) {
                kube_path(path, "metallb.io", "v1beta1", el->ns, "ipaddresspools", nullptr, nullptr);
                buf_adds(path, "?limit=1");
        } else if (op.target == LEADER_LOCK_ON_PODS) {
                kube_path(path, "", "v1", el->ns, "pods", nullptr, nullptr);
                buf_addf(path, "?%s", CONTROLLER_PODS_QUERY);
        } else {
                kube_path(path, "metallb.io", "v1beta1", el->ns, "configurationstates",
                        op.action == LEASE_UPDATE ? LEADER_LOCK_CONFSTATE_NAME : nullptr, nullptr);
                if (op.action == LEASE_READ)
                        buf_adds(path, "?fieldSelector=metadata.name%3D" LEADER_LOCK_CONFSTATE_NAME);
        }
}

static void set_write_method(struct kube_call *call, struct leader_lock_op op)
{
        if (op.action == LEASE_CREATE) {
                call->method = "POST";
                call->verb = "create";
        } else if (op.target == LEADER_LOCK_ON_LEASE) {
                call->method = "PUT";
                call->verb = "update";
        } else {
                call->method = "PATCH";
                call->verb = "patch";
                call->content_type = KUBE_MERGE_PATCH;
        }
}

static int send_op(struct elector *el, struct leader_lock_op op)
{
        static const char *const resources[] = { "leases", "configurationstates", "ipaddresspools", "pods" };
        CLEANUP(buf_fini) struct buf path = {};
        CLEANUP(buf_fini) struct buf body = {};
        bool on_lease = op.target == LEADER_LOCK_ON_LEASE;
        struct kube_call call = { .urgent = true,
                .separate_connection = true,
                .on_done = on_done,
                .ctx = el,
                .resource = resources[op.target] };
        uv_timeval64_t wall = {};

        assert(!el->request && !el->closer.closing);
        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        build_path(el, op, &path);
        if (op.action == LEASE_READ) {
                call.method = "GET";
                call.verb = on_lease ? "get" : "list";
                call.timeout_ms = READ_TIMEOUT_MS;
        } else {
                set_write_method(&call, op);
                call.timeout_ms = el->lock.releasing ? RELEASE_TIMEOUT_MS : WRITE_TIMEOUT_MS;
                leader_lock_format_body(
                        &el->lock, op, &body, el->ns, now(el), wall.tv_sec * 1000000 + wall.tv_usec);
                call.body = buf_str(&body);
        }
        call.path = buf_str(&path);
        call.body_len = body.len;
        el->current_op = op;
        return kube_send(el->k, &el->request, &call);
}

static void finish_release(struct elector *el)
{
        void (*done)(void *ctx) = el->on_released;

        el->on_released = nullptr;
        if (done)
                done(el->released_ctx);
}

static void step(struct elector *el)
{
        struct leader_lock_op op;
        uint64_t at_ms, now_ms = now(el);

        notify_if_changed(el); /* The on_change callback may close the elector. */
        if (el->closer.closing || el->request)
                return;
        op = leader_lock_next(&el->lock, now_ms, &at_ms);
        if (op.action != LEASE_WAIT) {
                if (send_op(el, op) == 0) {
                        closer_ref(&el->closer);
                        return;
                }
                leader_lock_handle_result(&el->lock, op, LEASE_FAILED, nullptr, now_ms);
                at_ms = now_ms + RETRY_MS;
        }
        if (el->lock.releasing)
                finish_release(el);
        else if (at_ms != UINT64_MAX)
                timer_at(&el->timer, on_timer, at_ms);
}

static void destroy(void *object)
{
        struct elector *el = object;

        free(el->ns);
        free(el->identity);
        free(el);
}

static void register_metrics(struct elector *el, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_controller_leader",
                        "1 while this process is the leader and assigns IPs.", .series = &el->gauge },
                { METRIC_COUNTER, "metallb_controller_leader_changes_total",
                        "Times this process became or stopped being the leader.", .series = &el->changes },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
}

int elector_new(struct elector **ret, const struct elector_conf *conf)
{
        struct elector *el = xcalloc(1, sizeof(*el));
        int r;

        el->k = conf->kube;
        el->on_change = conf->on_change;
        el->ctx = conf->ctx;
        el->ns = xstrdup(conf->ns);
        el->identity = xstrdup(conf->identity);
        r = leader_lock_init(&el->lock, conf->identity, now(el));
        if (r < 0) {
                destroy(el);
                return r;
        }
        (void)uv_timer_init(kube_loop(el->k), &el->timer); /* Cannot fail. */
        closer_init(&el->closer, destroy, el);
        register_metrics(el, kube_metrics(conf->kube));
        timer_soon(&el->timer, on_timer); /* Send the first request from the event loop. */
        *ret = el;
        return 0;
}

bool elector_is_leading(const struct elector *el)
{
        return elector_may_write(el, 0);
}

bool elector_may_write(const struct elector *el, unsigned for_ms)
{
        return leader_lock_may_write(&el->lock, now(el), for_ms);
}

bool elector_has_lease(const struct elector *el)
{
        return el->lock.leads_by_lease;
}

bool elector_is_healthy(const struct elector *el)
{
        return el->healthy;
}

static bool is_lease_denied(const struct elector *el)
{
        return el->denied_status && !el->lock.uses_annotation;
}

bool elector_is_standby(struct elector *el)
{
        return !el->lock.releasing && !el->lock.lockless && !elector_is_leading(el) && !is_lease_denied(el) &&
                leader_lock_holder(&el->lock, now(el))[0] != '\0';
}

const char *elector_status_text(struct elector *el)
{
        const char *holder = leader_lock_holder(&el->lock, now(el));

        if (el->lock.releasing)
                return "shutting down";
        if (elector_is_leading(el))
                return el->lock.lockless ? "leader without a Lease" : "leader";
        if (is_lease_denied(el)) {
                (void)snprintf(el->status_text, sizeof(el->status_text),
                        "the API server rejects the Lease (%d)", el->denied_status);
                return el->status_text;
        }
        if (holder[0] == '\0')
                return "waiting for leader election";
        (void)snprintf(el->status_text, sizeof(el->status_text), "standby, the leader is %s", holder);
        return el->status_text;
}

void elector_release(struct elector *el, void (*done)(void *ctx), void *ctx)
{
        el->on_released = done;
        el->released_ctx = ctx;
        el->notified_leading = false;
        leader_lock_release(&el->lock);
        series_set(el->gauge, 0);
        /* Deferred, so that @done is not called before this function returns. */
        timer_soon(&el->timer, on_timer);
}

void elector_close(struct elector *el, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&el->closer, closed, ctx))
                return;
        if (el->request)
                kube_cancel(el->request);
        closer_close_last(&el->closer, &el->timer);
}
