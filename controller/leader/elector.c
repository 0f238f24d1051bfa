/* SPDX-License-Identifier: Apache-2.0 */
/* Implements elector.h with one request at a time. Each response is passed to the lock state machine
 * (lock.h), which determines the next request. The timer waits until that request is due or until the held
 * lease expires. */
#include "controller/leader/elector.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/kube/permission.h"
#include "common/runtime/log.h"
#include "common/runtime/timer.h"
#include "controller/leader/lock.h"

#define READ_MS 3000
/* Two write timeouts fit into one lease duration. A write that takes up to a second longer is still detected
 * by the next read. */
#define WRITE_MS   4500
#define RELEASE_MS 1500
#define RETRY_MS   1000 /* Delay before retrying a request that could not be sent at all. */
#define SAY_MS     60000

struct leader {
        struct kube *k;
        char *ns, *identity;
        void (*on_change)(void *ctx, bool leading);
        void *ctx;
        struct locks locks;
        uv_timer_t timer;
        struct kube_request *request;
        struct locks_ask doing; /* What the request in flight does. */
        bool leading; /* The value last passed to on_change. */
        bool told_by_record, told_unguarded;
        bool well;
        /* HTTP status of the last response about the Lease if that response was a denial or rejection;
         * otherwise 0. */
        int refused;
        struct err refusal; /* The API server's message from the most recent denial of the Lease. */
        bool closing, timer_closed;
        struct log_limit say;
        char words[64 + LEASE_IDENTITY_MAX];
        struct series *gauge, *changes;
        void (*released)(void *ctx);
        void *released_ctx;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static void step(struct leader *l);

static uint64_t now(const struct leader *l)
{
        return uv_now(kube_loop(l->k));
}

static void maybe_closed(struct leader *l)
{
        void (*closed)(void *ctx) = l->closed;
        void *ctx = l->closed_ctx;

        if (!l->timer_closed || l->request)
                return;
        free(l->ns);
        free(l->identity);
        free(l);
        closed(ctx);
}

static void on_timer(uv_timer_t *t)
{
        struct leader *l = container_of(t, struct leader, timer);

        if (!l->closing)
                step(l);
}

static void tell(struct leader *l)
{
        bool leading = locks_may_write(&l->locks, now(l), 0);
        const char *lock = l->locks.unguarded ? "none" : l->locks.by_record ? LOCKS_ANNOTATION : LOCKS_LEASE;

        if (l->leading == leading || l->locks.ending)
                return;
        l->leading = leading;
        series_set(l->gauge, leading);
        series_add(l->changes, 1);
        if (leading)
                log_info("leading: this controller assigns addresses", F_STR("event", "leader"),
                        F_STR("lease", lock), F_STR("identity", l->identity));
        else
                log_warn("not leading any more: this controller assigns nothing", F_STR("event", "leader"),
                        F_STR("identity", l->identity), F_STR("holder", locks_holder(&l->locks, now(l))));
        l->on_change(l->ctx, leading);
}

static void tell_of_lock(struct leader *l)
{
        bool by_record = l->locks.by_record && !l->told_by_record;
        const char *instead = by_record ? "an annotation of the ConfigurationState says who leads"
                                        : "it leads without a lock: never run two of these controllers";

        if (!by_record && (!l->locks.unguarded || l->told_unguarded))
                return;
        l->told_by_record |= l->locks.by_record;
        l->told_unguarded |= l->locks.unguarded;
        if (permission_is_rbac_denial(l->refusal.text))
                log_warn("this role may not use Leases", F_STR("instead", instead),
                        F_STR("error", l->refusal.text));
        else
                log_warn("the API server refuses the Lease", F_STR("instead", instead),
                        F_STR("error", l->refusal.text));
}

static void failed(struct leader *l, const struct kube_response *res)
{
        uint64_t held = 0;

        if (log_limit_ok(&l->say, now(l), SAY_MS, &held))
                log_warn("the API server does not serve the lease, retrying",
                        F_STR("server", kube_server(l->k)), F_STR("error", res->error), F_UINT("more", held));
}

static enum lease_result result_of(const struct leader *l, const struct kube_response *res)
{
        int code = kube_response_code(res);

        if (code >= 0)
                return LEASE_DONE;
        if (code == ERR_CONFLICT)
                return LEASE_CONFLICT;
        /* On create, a 404 means that the namespace is missing, not the object. */
        if (code == ERR_MISSING && l->doing.what != LEASE_CREATE)
                return LEASE_MISSING;
        /* 422 counts as a denial: an admission policy that sets no reason responds with 422, and the objects
         * written here are never invalid. */
        return res->status == 403 || res->status == 422 ? LEASE_REFUSED : LEASE_FAILED;
}

static void on_done(void *ctx, const struct kube_response *res)
{
        struct leader *l = ctx;
        CLEANUP(json_deletep) cJSON *object = NULL;
        enum lease_result result = result_of(l, res);
        int code = kube_response_code(res);

        l->request = NULL;
        if (l->closing) {
                maybe_closed(l);
                return;
        }
        l->well = res->status > 0 && code != ERR_BUSY;
        if (l->doing.on == LOCKS_ON_LEASE)
                l->refused =
                        code == ERR_DENIED || code == ERR_UNAUTHENTICATED || code == ERR_REJECTED ? res->status : 0;
        if (l->doing.on == LOCKS_ON_LEASE && result == LEASE_REFUSED)
                (void)err_set(&l->refusal, 0, "%s", res->error);
        if (result == LEASE_DONE)
                /* On a parse error, object stays NULL and the lock is read again. */
                (void)!json_parse(&object, res->body, res->len);
        locks_took(&l->locks, l->doing, result, object, now(l));
        if (result == LEASE_FAILED || (l->refused && !l->locks.by_record && !l->locks.unguarded))
                failed(l, res);
        tell_of_lock(l);
        step(l);
}

static void build_path(const struct leader *l, struct locks_ask ask, struct buf *path)
{
        bool create = ask.what == LEASE_CREATE;

        if (ask.on == LOCKS_ON_LEASE) {
                kube_path(path, "coordination.k8s.io", "v1", l->ns, "leases", create ? NULL : LOCKS_LEASE,
                        NULL);
        } else if (ask.on == LOCKS_ON_POOLS) {
                kube_path(path, "metallb.io", "v1beta1", l->ns, "ipaddresspools", NULL, NULL);
                buf_adds(path, "?limit=1");
        } else {
                kube_path(path, "metallb.io", "v1beta1", l->ns, "configurationstates",
                        ask.what == LEASE_UPDATE ? LOCKS_STATE : NULL, NULL);
                if (ask.what == LEASE_READ)
                        buf_adds(path, "?fieldSelector=metadata.name%3D" LOCKS_STATE);
        }
}

static int request(struct leader *l, struct locks_ask ask)
{
        static const char *const resources[] = { "leases", "configurationstates", "ipaddresspools" };
        CLEANUP(buf_fini) struct buf path = BUF_INIT;
        CLEANUP(buf_fini) struct buf body = BUF_INIT;
        bool on_lease = ask.on == LOCKS_ON_LEASE;
        struct kube_call call = { .on_done = on_done, .ctx = l, .resource = resources[ask.on] };
        uv_timeval64_t wall = { 0 };

        (void)uv_gettimeofday(&wall); /* Cannot fail with a valid pointer. */
        build_path(l, ask, &path);
        if (ask.what == LEASE_READ) {
                call.method = "GET";
                call.verb = on_lease ? "get" : "list";
                call.timeout_ms = READ_MS;
        } else {
                call.method = ask.what == LEASE_CREATE ? "POST" : on_lease ? "PUT" : "PATCH";
                call.verb = ask.what == LEASE_CREATE ? "create" : on_lease ? "update" : "patch";
                call.content_type = ask.what == LEASE_UPDATE && !on_lease ? KUBE_MERGE_PATCH : NULL;
                call.timeout_ms = l->locks.ending ? RELEASE_MS : WRITE_MS;
                locks_body(&l->locks, ask, &body, l->ns, now(l), wall.tv_sec * 1000000 + wall.tv_usec);
                call.body = buf_str(&body);
        }
        if (!buf_ok(&path) || !buf_ok(&body))
                return -ENOMEM;
        call.path = buf_str(&path);
        call.body_len = body.len;
        l->doing = ask;
        return kube_send(l->k, &l->request, &call);
}

static void released(struct leader *l)
{
        void (*done)(void *ctx) = l->released;

        l->released = NULL;
        if (done)
                done(l->released_ctx);
}

static void step(struct leader *l)
{
        struct locks_ask ask;
        uint64_t at_ms, now_ms = now(l);

        tell(l); /* The on_change callback may close the elector. */
        if (l->closing || l->request)
                return;
        ask = locks_next(&l->locks, now_ms, &at_ms);
        if (ask.what != LEASE_WAIT) {
                if (request(l, ask) == 0)
                        return;
                locks_took(&l->locks, ask, LEASE_FAILED, NULL, now_ms);
                at_ms = now_ms + RETRY_MS;
        }
        if (l->locks.ending)
                released(l);
        else if (at_ms != UINT64_MAX)
                timer_at(&l->timer, on_timer, at_ms);
}

int leader_new(struct leader **ret, const struct leader_conf *conf)
{
        struct metrics *m = kube_metrics(conf->kube);
        struct leader *l = calloc(1, sizeof(*l));
        int r;

        if (!l)
                return -ENOMEM;
        l->k = conf->kube;
        l->on_change = conf->on_change;
        l->ctx = conf->ctx;
        l->ns = strdup(conf->ns);
        l->identity = strdup(conf->identity);
        r = l->ns && l->identity ? locks_init(&l->locks, conf->identity, now(l)) : -ENOMEM;
        if (r == 0)
                r = uv_timer_init(kube_loop(l->k), &l->timer);
        if (r < 0) {
                free(l->ns);
                free(l->identity);
                free(l);
                return r;
        }
        if (m) {
                l->gauge = metrics_series(metrics_family(m, METRIC_GAUGE, "metallb_controller_leader",
                                                  "1 while this process assigns addresses.", NULL, NULL, 0),
                        NULL);
                l->changes = metrics_series(
                        metrics_family(m, METRIC_COUNTER, "metallb_controller_leader_changes_total",
                                "How often this process began or stopped to lead.", NULL, NULL, 0),
                        NULL);
        }
        timer_soon(&l->timer, on_timer); /* Send the first request from the event loop. */
        *ret = l;
        return 0;
}

bool leader_is_leading(const struct leader *l)
{
        return leader_may_write(l, 0);
}

bool leader_may_write(const struct leader *l, unsigned for_ms)
{
        return locks_may_write(&l->locks, now(l), for_ms);
}

bool leader_has_lease(const struct leader *l)
{
        return l->locks.is_clear;
}

bool leader_is_well(const struct leader *l)
{
        return l->well;
}

const char *leader_words(struct leader *l)
{
        const char *holder = locks_holder(&l->locks, now(l));

        if (l->locks.ending)
                return "ending";
        if (l->locks.unguarded)
                return "leading without a lease";
        if (leader_is_leading(l))
                return "leading";
        if (l->refused && !l->locks.by_record) {
                (void)snprintf(
                        l->words, sizeof(l->words), "the API server refuses the lease (%d)", l->refused);
                return l->words;
        }
        if (holder[0] == '\0')
                return "looking for the lease";
        (void)snprintf(l->words, sizeof(l->words), "standby, %s leads", holder);
        return l->words;
}

void leader_release(struct leader *l, void (*done)(void *ctx), void *ctx)
{
        l->released = done;
        l->released_ctx = ctx;
        l->leading = false;
        locks_end(&l->locks);
        series_set(l->gauge, 0);
        /* Deferred, so that @done is not called before this function returns. */
        timer_soon(&l->timer, on_timer);
}

static void on_timer_closed(uv_handle_t *h)
{
        struct leader *l = container_of(h, struct leader, timer);

        l->timer_closed = true;
        maybe_closed(l);
}

void leader_close(struct leader *l, void (*closed)(void *ctx), void *ctx)
{
        if (l->closing)
                return;
        l->closing = true;
        l->closed = closed;
        l->closed_ctx = ctx;
        if (l->request)
                kube_cancel(l->request);
        uv_close((uv_handle_t *)&l->timer, on_timer_closed);
}
