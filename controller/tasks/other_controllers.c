/* SPDX-License-Identifier: Apache-2.0 */
/* Implements other_controllers.h with a periodic one-shot list of controller Pods and ConfigMaps. */
#include "controller/tasks/other_controllers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/kube/list_once.h"
#include "common/kube/permission.h"
#include "common/runtime/log.h"

#define AGAIN_MS  120000
#define DENIED_MS (60 * 60 * 1000u) /* Used when RBAC denies listing Pods, which rarely changes. */
#define LOOK_MS   30000

/* Pods from upstream MetalLB's Helm chart have no "app" label. metallb-c's Pods carry the labels of both
 * upstream's chart and upstream's manifests. */
#define COMPONENT "app.kubernetes.io/component"
#define OF_CHART \
        "labelSelector=app.kubernetes.io%2Fname%3Dmetallb%2Capp.kubernetes.io%2Fcomponent%3Dcontroller%2Capp%21%3Dmetallb"
#define OF_MANIFESTS "labelSelector=app%3Dmetallb%2Ccomponent%3Dcontroller"
/* The advice is deliberately not "uninstall". The other installation owns the CRDs, and deleting them would
 * delete every pool. */
#define REMEDY \
        "delete the Deployment and the DaemonSet of one of the two, nothing else: all pools would go with its kinds"

enum { PODS_OF_CHART, PODS_OF_MANIFESTS, CONFIG_MAPS, N_LOOKS };

struct beside {
        struct beside_conf conf;
        struct series *rivals;
        char *told; /* "namespace/name" of the controller Pod last logged; NULL if none. */
        size_t n_rivals, n_maps; /* Other controllers and obsolete ConfigMaps found by the current check. */
        bool told_maps;
        /* pod-template-hash of this controller's Pod, set during a check; NULL if unknown. */
        const char *hash;
        struct permission_state right; /* Permission to list Pods. */
        uv_timer_t timer;
        struct list_once *look;
        bool closing;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static bool is_own(const struct beside *b, const struct object *o)
{
        return strcmp(o->ns, b->conf.ns) == 0 && strcmp(o->name, b->conf.pod) == 0;
}

static int find_own(void *ctx, const struct object *o)
{
        struct beside *b = ctx;

        if (is_own(b, o))
                b->hash = kv_get(&o->labels, "pod-template-hash");
        return 0;
}

/* Returns a description of the installation that a controller Pod belongs to. Returns NULL for Pods of this
 * release, which coordinate through their Lease. If only the image was replaced in upstream MetalLB's
 * manifests, this release's Pods carry upstream's labels; they are then recognized by having the same
 * pod-template-hash as this Pod. */
static const char *whose(const struct beside *b, const struct object *o)
{
        const char *component = kv_get(&o->labels, COMPONENT), *app = kv_get(&o->labels, "app");
        const char *hash = kv_get(&o->labels, "pod-template-hash");

        if (is_own(b, o) || (strcmp(o->ns, b->conf.ns) == 0 && b->hash && hash && strcmp(hash, b->hash) == 0))
                return NULL;
        if (!component || !app || strcmp(app, "metallb") != 0)
                return "MetalLB";
        return strcmp(o->ns, b->conf.ns) == 0 ? NULL : "another release of this program";
}

static void tell(struct beside *b, const struct object *o, const char *owner)
{
        const struct event_object theirs = { "v1", "Pod", o->ns, o->name, o->uid };
        const struct event_object ours = { "v1", "Pod", b->conf.ns, b->conf.pod, b->conf.uid };
        CLEANUP(buf_fini) struct buf name = BUF_INIT;

        events_record(b->conf.events, &theirs, EVENT_WARNING, "AnotherController",
                "%s/%s gives out addresses in this cluster, too: " REMEDY, b->conf.ns, b->conf.pod);
        if (b->conf.uid[0] != '\0')
                events_record(b->conf.events, &ours, EVENT_WARNING, "AnotherController",
                        "%s/%s (%s) gives out addresses in this cluster, too: " REMEDY, o->ns, o->name,
                        owner);
        buf_addf(&name, "%s/%s", o->ns, o->name);
        if (b->told && strcmp(b->told, buf_str(&name)) == 0)
                return;
        free(b->told);
        b->told = strdup(buf_str(&name)); /* If out of memory, the warning is logged again later. */
        log_warn(
                "another controller gives out addresses in this cluster and knows nothing of this one, so addresses are "
                "given twice and taken away again: " REMEDY,
                F_STR("whose", owner), F_STR("pod", o->name), F_STR("namespace", o->ns));
}

static int look_at_pod(void *ctx, const struct object *o)
{
        struct beside *b = ctx;
        const struct pod *p = pod_of(o);
        const char *owner = whose(b, o);

        if (owner && strcmp(p->phase, "Running") == 0 && !o->deleting && b->n_rivals++ == 0)
                tell(b, o, owner);
        return 0;
}

static void look_at_pods(struct beside *b)
{
        b->n_rivals = 0;
        b->hash = NULL;
        for (int again = 0; again < 2; again++)
                for (size_t i = PODS_OF_CHART; i <= PODS_OF_MANIFESTS; i++) {
                        const struct informer *inf = list_once_informer(b->look, i);

                        (void)informer_each(inf, again ? look_at_pod : find_own, b);
                }
        b->hash = NULL; /* The string belongs to the list, which is about to be closed. */
        series_set(b->rivals, (double)b->n_rivals);
        if (b->n_rivals == 0 && b->told) {
                log_info("no other controller gives out addresses any more");
                free(b->told);
                b->told = NULL;
        }
}

static int tell_config_map(void *ctx, const struct object *o)
{
        struct beside *b = ctx;

        if (!config_map_of(o)->is_legacy_config)
                return 0;
        b->n_maps++;
        if (!b->told_maps)
                log_warn(
                        "this ConfigMap holds pools as MetalLB read them before 0.13; nothing reads it any more: write an "
                        "IPAddressPool for each of its address-pools and an L2Advertisement, then delete it",
                        F_STR("configmap", o->name), F_STR("namespace", o->ns));
        return 0;
}

static void look_at_config_maps(struct beside *b, const struct informer *maps)
{
        b->n_maps = 0;
        (void)informer_each(maps, tell_config_map, b); /* check_config_map() never fails. */
        b->told_maps = b->n_maps > 0;
}

static void on_timer(uv_timer_t *t);

/* Returns false once the permission to list Pods is confirmed to be missing. The ConfigMap list runs at the
 * same time, and its success shows that the API server has loaded the RBAC roles. */
static bool may_list_pods(struct beside *b)
{
        if (list_once_informer(b->look, PODS_OF_CHART))
                permission_note_granted(&b->right);
        if (!list_once_informer(b->look, CONFIG_MAPS))
                permission_note_inconclusive(&b->right);
        return !list_once_is_unavailable(b->look, PODS_OF_CHART) ||
                !permission_note_denied(&b->right, uv_now(kube_loop(b->conf.kube)));
}

static void on_looked(void *ctx, bool ok UNUSED)
{
        struct beside *b = ctx;
        const struct informer *maps = list_once_informer(b->look, CONFIG_MAPS);
        uint64_t again_ms = may_list_pods(b) ? AGAIN_MS : DENIED_MS;

        if (list_once_informer(b->look, PODS_OF_CHART) && list_once_informer(b->look, PODS_OF_MANIFESTS))
                look_at_pods(b);
        if (maps)
                look_at_config_maps(b, maps);
        list_once_close(TAKE(b->look), NULL, NULL);
        uv_timer_start(&b->timer, on_timer, again_ms, 0);
}

static void on_timer(uv_timer_t *t)
{
        struct beside *b = container_of(t, struct beside, timer);
        const struct list_once_spec at[N_LOOKS] = {
                [PODS_OF_CHART] = { "", "v1", NULL, "pods", pod_decode, OF_CHART },
                [PODS_OF_MANIFESTS] = { "", "v1", NULL, "pods", pod_decode, OF_MANIFESTS },
                [CONFIG_MAPS] = { "", "v1", b->conf.ns, "configmaps", config_map_decode, NULL },
        };

        if (b->closing)
                return;
        if (list_once_new(&b->look, b->conf.kube, at, N_LOOKS, LOOK_MS, on_looked, b) < 0)
                uv_timer_start(&b->timer, on_timer, AGAIN_MS, 0);
}

int beside_new(struct beside **ret, const struct beside_conf *conf)
{
        struct beside *b = calloc(1, sizeof(*b));
        int r;

        if (!b)
                return -ENOMEM;
        b->conf = *conf;
        r = uv_timer_init(kube_loop(conf->kube), &b->timer);
        if (r < 0) {
                free(b);
                return r;
        }
        if (conf->reg)
                b->rivals = metrics_series(
                        metrics_family(conf->reg, METRIC_GAUGE, "metallb_controller_rivals",
                                "Other controllers that give out addresses in this cluster", NULL, NULL, 0),
                        NULL);
        uv_timer_start(&b->timer, on_timer, conf->first_ms, 0);
        *ret = b;
        return 0;
}

static void on_timer_closed(uv_handle_t *h)
{
        struct beside *b = container_of(h, struct beside, timer);
        void (*closed)(void *ctx) = b->closed;
        void *ctx = b->closed_ctx;

        series_set(b->rivals, 0);
        free(b->told);
        free(b);
        if (closed)
                closed(ctx);
}

void beside_close(struct beside *b, void (*closed)(void *ctx), void *ctx)
{
        if (b->closing)
                return;
        b->closing = true;
        b->closed = closed;
        b->closed_ctx = ctx;
        if (b->look)
                list_once_close(TAKE(b->look), NULL, NULL);
        uv_close((uv_handle_t *)&b->timer, on_timer_closed);
}
