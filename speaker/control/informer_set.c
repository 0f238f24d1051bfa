/* SPDX-License-Identifier: Apache-2.0 */
/* Implements informer_set.h. */
#include "speaker/control/informer_set.h"

#include <errno.h>

#include "common/runtime/log.h"

/* Interval between repeated log messages about an unusable API server. */
constexpr int LOG_REPEAT_MS = 300000;

static uint64_t now_ms(const struct informer_set *s)
{
        return uv_now(kube_loop(s->conf.kube));
}

static void on_change(void *ctx, const struct object *old, const struct object *now)
{
        const struct informer_set_entry *inf = ctx;

        if (inf->set->closing)
                return;
        series_add(inf->set->updates, 1);
        inf->resource->on_change(inf->ctx, old, now);
}

static void on_synced(void *ctx)
{
        struct informer_set *s = ((struct informer_set_entry *)ctx)->set;

        if (++s->n_synced == s->n && !s->closing)
                s->conf.on_synced(s->conf.ctx);
}

void informer_set_report_bad_object(struct informer_set *s, const struct resource_type *type, const char *ns,
        const char *name, const char *message)
{
        series_add(s->update_errors, 1);
        log_warn("cannot decode an object; using its previous version", F_STR("resource", type->plural),
                F_STR("namespace", ns), F_STR("name", name), F_STR("error", message));
}

static void on_decode_error(void *ctx, const char *ns, const char *name, const char *message)
{
        const struct informer_set_entry *inf = ctx;

        informer_set_report_bad_object(inf->set, inf->resource->type, ns, name, message);
}

static void log_ongoing_outage(uv_timer_t *t)
{
        struct informer_set *s = container_of(t, struct informer_set, outage_log_timer);
        CLEANUP(buf_fini) struct buf names = {};

        for (size_t i = 0; i < s->n; i++)
                if (s->entries[i].failing)
                        buf_addf(&names, "%s%s", names.len > 0 ? ", " : "",
                                s->entries[i].resource->type->plural);
        if (s->n_failing > 0 && s->n_failing < s->n)
                log_warn("some resources still cannot be read from the API server; using cached data",
                        F_STR("server", kube_server(s->conf.kube)), F_STR("resource", buf_str(&names)),
                        F_UINT("seconds", (now_ms(s) - s->failing_since_ms) / 1000));
        else if (s->n_failing > 0)
                log_warn("the API server is still unavailable; keeping the current announcements",
                        F_STR("server", kube_server(s->conf.kube)),
                        F_UINT("seconds", (now_ms(s) - s->failing_since_ms) / 1000));
}

static bool is_api_unreachable(const struct informer_set *s)
{
        for (size_t i = 0; i < s->n; i++)
                if (s->entries[i].unreachable)
                        return true;
        return false;
}

static void log_failure(const struct informer_set_entry *inf, int code, const char *message)
{
        inf->set->logged_code = code;
        log_warn("the API server is unavailable; retrying", F_STR("server", kube_server(inf->set->conf.kube)),
                F_STR("resource", inf->resource->type->plural), F_STR("reason", message),
                F_STR("mend", kube_error_hint(code)), F_ERR(code));
}

/* Each informer reports the new cause, which is logged once. */
static void on_new_cause(void *ctx, int code, const char *message)
{
        const struct informer_set_entry *inf = ctx;
        const bool is_news = !inf->set->closing && code != inf->set->logged_code;

        if (is_news)
                log_failure(inf, code, message);
}

static void on_informer_state(void *ctx, bool ok, int code, const char *message)
{
        struct informer_set_entry *inf = ctx;
        struct informer_set *s = inf->set;
        /* A denied or missing resource concerns this informer alone. Such an error may arrive while informers
         * are already failing for another reason. */
        bool resource_specific = code == ERR_DENIED || code == ERR_MISSING,
             was_unreachable = is_api_unreachable(s);
        size_t before = s->n_failing;

        if (s->closing)
                return;
        assert(!inf->failing || before > 0);
        s->n_failing = before - inf->failing + !ok;
        inf->failing = !ok;
        inf->unreachable = !ok && !resource_specific && code != -EAGAIN;
        if (before > 0 && s->n_failing == 0) {
                (void)uv_timer_stop(&s->outage_log_timer);
                log_info("the API server is available again", F_STR("server", kube_server(s->conf.kube)));
        } else if (before == 0 && s->n_failing > 0) {
                s->failing_since_ms = now_ms(s);
                (void)uv_timer_start(&s->outage_log_timer, log_ongoing_outage, LOG_REPEAT_MS, LOG_REPEAT_MS);
        }
        /* Log a general outage once, rather than once for each resource. */
        if (!ok && (before == 0 || resource_specific || (inf->unreachable && !was_unreachable)))
                log_failure(inf, code, message);
}

void informer_set_list_unsynced(const struct informer_set *s, struct buf *list)
{
        for (size_t i = 0; i < s->n; i++)
                if (!informer_is_synced(s->entries[i].informer))
                        buf_addf(list, "%s%s", list->len > 0 ? ", " : "",
                                s->entries[i].resource->type->plural);
}

void informer_set_describe_outage(const struct informer_set *s, struct buf *message)
{
        if (s->n_failing > 0)
                buf_addf(message, "; the API server has been unavailable for %llu s",
                        (unsigned long long)((now_ms(s) - s->failing_since_ms) / 1000));
}

void informer_set_init(struct informer_set *s, const struct informer_set_conf *conf)
{
        const struct metric_def defs[] = {
                { METRIC_COUNTER, "metallb_k8s_client_updates_total",
                        "Kubernetes object updates that were processed.", .series = &s->updates },
                { METRIC_COUNTER, "metallb_k8s_client_update_errors_total",
                        "Kubernetes object updates that failed to be processed.",
                        .series = &s->update_errors },
        };

        *s = (struct informer_set){ .conf = *conf };
        metrics_register(conf->reg, defs, ARRAY_LEN(defs));
        (void)uv_timer_init(kube_loop(conf->kube), &s->outage_log_timer); /* Never fails. */
}

int informer_set_add(struct informer_set *s, const struct informer_set_resource *resource, void *ctx,
        const struct informer **ret)
{
        struct informer_set_entry *inf = &s->entries[s->n];
        int r;

        assert(s->n < INFORMER_SET_MAX && s->n_synced == 0);
        *inf = (struct informer_set_entry){ .set = s, .resource = resource, .ctx = ctx };
        r = informer_new(&inf->informer, s->conf.kube,
                &(struct informer_conf){ .type = resource->type,
                        .ns = resource->own_ns ? s->conf.ns : nullptr,
                        .decode = resource->decode,
                        .on_change = on_change,
                        .on_synced = on_synced,
                        .on_state = on_informer_state,
                        .on_new_cause = on_new_cause,
                        .debounce_denials = true,
                        .on_bad_object = on_decode_error,
                        .ctx = inf });
        if (r < 0)
                return r;
        s->n++;
        *ret = inf->informer;
        return 0;
}

void informer_set_close(struct informer_set *s, struct closer *owner)
{
        s->closing = true;
        for (size_t i = 0; i < s->n; i++)
                informer_close(s->entries[i].informer, closer_unref, closer_ref(owner));
        closer_close_handle(owner, &s->outage_log_timer);
}
