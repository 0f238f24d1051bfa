/* SPDX-License-Identifier: Apache-2.0 */
/* Implements speaker_pods.h. */
#include "speaker/control/speaker_pods.h"

#include "common/runtime/log.h"

/* Longest retry interval, and so the longest time until a newly granted RBAC permission is noticed. */
constexpr int RETRY_MAX_MS = 30000;

static void on_change(void *ctx, const struct object *old, const struct object *now)
{
        const struct speaker_pods *p = ctx;

        for (size_t i = 0; i < p->n_listeners; i++)
                p->listeners[i].on_change(p->listeners[i].ctx, old, now);
}

static void on_synced(void *ctx)
{
        on_change(ctx, nullptr, nullptr);
}

/* MetalLB's own roles allow speakers to list Pods but not to watch them. */
static void log_denial(const struct speaker_pods *p)
{
        if (informer_is_synced(p->informer))
                log_warn(
                        "no RBAC permission to watch Pods; listing the other speakers every five minutes instead",
                        F_STR("op", "memberDiscovery"), F_STR("mend", kube_error_hint(ERR_DENIED)));
        else
                log_warn(
                        "no RBAC permission to list Pods, so this speaker cannot discover the other speakers",
                        F_STR("op", "memberDiscovery"), F_STR("mend", kube_error_hint(ERR_DENIED)));
}

static void on_refusal(void *ctx, int code, const char *)
{
        struct speaker_pods *p = ctx;

        if (code == ERR_DENIED)
                log_denial(p);
        if (code < 0)
                on_change(p, nullptr, nullptr);
}

void speaker_pods_listen(struct speaker_pods *p, struct speaker_pods_listener listener)
{
        assert(p->n_listeners < SPEAKER_PODS_LISTENERS_MAX);
        p->listeners[p->n_listeners++] = listener;
}

int speaker_pods_start(struct speaker_pods *p)
{
        const struct informer_conf conf = { .type = &resource_pods,
                .ns = p->ns,
                .query = INFORMER_BY_LABELS,
                .query_value = p->labels[0] != '\0' ? p->labels : REVISIONS_LABEL,
                .decode = pod_decode,
                .retry_cap_ms = RETRY_MAX_MS,
                .on_change = on_change,
                .on_synced = on_synced,
                .on_refusal = on_refusal,
                .debounce_denials = true,
                .ctx = p };

        return p->informer ? 0 : informer_new(&p->informer, p->kube, &conf);
}

void speaker_pods_close(struct speaker_pods *p, struct closer *owner)
{
        p->n_listeners = 0;
        if (p->informer)
                informer_close(TAKE(p->informer), closer_unref, closer_ref(owner));
}

bool speaker_pods_is_loading(const struct speaker_pods *p)
{
        return informer_is_loading(p->informer);
}

struct revisions speaker_pods_revisions(const struct speaker_pods *p)
{
        struct revisions r = { .are_all_speakers = p->labels[0] != '\0' };

        r.pods = informer_list(p->informer, &r.n_pods);
        revisions_find_own(&r, p->node, p->pod);
        return r;
}
