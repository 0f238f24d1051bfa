/* SPDX-License-Identifier: Apache-2.0 */
/* Implements other_controllers.h with a periodic one-shot list of controller Pods and ConfigMaps. */
#include "controller/tasks/other_controllers.h"

#include <stdlib.h>
#include <string.h>

#include "common/api/misc.h"
#include "common/base/alloc.h"
#include "common/kube/list_once.h"
#include "common/kube/permission.h"
#include "common/runtime/closer.h"
#include "common/runtime/log.h"

/* Any tenant can give a Pod the labels of a controller. A real controller's Pod has about 10 KiB. */
constexpr size_t POD_SIZE_MAX = 128 << 10;
constexpr int INTERVAL_MS = 120000;
/* Replaces INTERVAL_MS when RBAC denies listing Pods, because such a denial rarely ends. */
constexpr unsigned DENIED_INTERVAL_MS = 60 * 60 * 1000;
constexpr int LIST_TIMEOUT_MS = 30000;

/* Pods from upstream MetalLB's Helm chart have no "app" label. metallb-c's Pods carry the labels of both
 * upstream's chart and upstream's manifests. */
#define COMPONENT_LABEL "app.kubernetes.io/component"
#define CHART_POD_QUERY \
        "labelSelector=app.kubernetes.io%2Fname%3Dmetallb%2Capp.kubernetes.io%2Fcomponent%3Dcontroller%2Capp%21%3Dmetallb"
#define MANIFEST_POD_QUERY "labelSelector=app%3Dmetallb%2Ccomponent%3Dcontroller"
/* The advice is not to uninstall, because both installations share the webhook configuration. Upstream MetalLB would
 * also delete the CRDs, and with them every pool. */
#define REMEDY \
        "delete only the Deployment and DaemonSet of one installation. Uninstalling upstream MetalLB deletes the " \
        "shared CRDs and all pools"

enum { CHART_PODS, MANIFEST_PODS, CONFIG_MAPS, N_LISTS };

struct other_controllers {
        struct other_controllers_conf conf;
        struct series *controllers_gauge;
        char *logged_pod; /* "namespace/name" of the controller Pod last logged; nullptr if none. */
        /* Other controllers and obsolete ConfigMaps found by the current check. */
        size_t n_controllers, n_config_maps;
        bool logged_config_maps;
        /* pod-template-hash of this controller's Pod, set during a check; nullptr if unknown. */
        const char *own_template_hash;
        struct permission_state permission; /* Permission to list Pods. */
        uv_timer_t timer;
        struct list_once *list;
        struct closer closer;
};

static bool is_own_pod(const struct other_controllers *task, const struct object *o)
{
        return strcmp(o->ns, task->conf.ns) == 0 && strcmp(o->name, task->conf.pod) == 0;
}

static int find_own_template_hash(void *ctx, const struct object *o)
{
        struct other_controllers *task = ctx;

        if (is_own_pod(task, o))
                task->own_template_hash = kv_get(&o->labels, "pod-template-hash");
        return 0;
}

/* Returns a description of the installation that a controller Pod belongs to. Returns nullptr for Pods of
 * this release, which coordinate through their Lease. If only the image was replaced in upstream MetalLB's
 * manifests, this release's Pods carry upstream's labels; they are then recognized by having the same
 * pod-template-hash as this Pod. */
static const char *classify_pod(const struct other_controllers *task, const struct object *o)
{
        const char *component = kv_get(&o->labels, COMPONENT_LABEL), *app = kv_get(&o->labels, "app");
        const char *hash = kv_get(&o->labels, "pod-template-hash");

        if (is_own_pod(task, o) ||
                (strcmp(o->ns, task->conf.ns) == 0 && task->own_template_hash && hash &&
                        strcmp(hash, task->own_template_hash) == 0))
                return nullptr;
        if (!component || !app || strcmp(app, "metallb") != 0)
                return "MetalLB";
        return strcmp(o->ns, task->conf.ns) == 0 ? nullptr : "another metallb-c installation";
}

static void report_controller(struct other_controllers *task, const struct object *o, const char *origin)
{
        const struct event_object other_pod = { "v1", "Pod", o->ns, o->name, o->uid };
        const struct event_object own_pod = { "v1", "Pod", task->conf.ns, task->conf.pod, task->conf.uid };
        CLEANUP(buf_fini) struct buf name = {};

        events_record(task->conf.events, &other_pod, EVENT_WARNING, "AnotherController",
                "%s/%s also assigns IPs in this cluster: " REMEDY, task->conf.ns, task->conf.pod);
        if (task->conf.uid[0] != '\0')
                events_record(task->conf.events, &own_pod, EVENT_WARNING, "AnotherController",
                        "%s/%s (%s) also assigns IPs in this cluster: " REMEDY, o->ns, o->name, origin);
        buf_addf(&name, "%s/%s", o->ns, o->name);
        if (task->logged_pod && strcmp(task->logged_pod, buf_str(&name)) == 0)
                return;
        free(task->logged_pod);
        task->logged_pod = xstrdup(buf_str(&name));
        log_warn(
                "another controller also assigns IPs in this cluster, so IPs may be assigned twice or change: " REMEDY,
                F_STR("whose", origin), F_STR("pod", o->name), F_STR("namespace", o->ns));
}

static int check_pod(void *ctx, const struct object *o)
{
        struct other_controllers *task = ctx;
        const struct pod *p = pod_of(o);
        const char *origin = classify_pod(task, o);

        if (origin && strcmp(p->phase, "Running") == 0 && !o->deleting && task->n_controllers++ == 0)
                report_controller(task, o, origin);
        return 0;
}

static void check_pods(struct other_controllers *task)
{
        task->n_controllers = 0;
        task->own_template_hash = nullptr;
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = CHART_PODS; i <= MANIFEST_PODS; i++) {
                        const struct informer *inf = list_once_informer(task->list, i);

                        (void)informer_each(inf, pass ? check_pod : find_own_template_hash, task);
                }
        task->own_template_hash = nullptr; /* The string belongs to the list, which is about to be closed. */
        series_set(task->controllers_gauge, (double)task->n_controllers);
        if (task->n_controllers == 0 && task->logged_pod) {
                log_info("the other controller is no longer running");
                free(task->logged_pod);
                task->logged_pod = nullptr;
        }
}

static int check_config_map(void *ctx, const struct object *o)
{
        struct other_controllers *task = ctx;

        if (!config_map_of(o)->is_legacy_config)
                return 0;
        task->n_config_maps++;
        if (!task->logged_config_maps)
                log_warn(
                        "this ConfigMap has the configuration format of MetalLB before 0.13 and is ignored: create "
                        "an IPAddressPool for each of its address-pools and an L2Advertisement, then delete it",
                        F_STR("configmap", o->name), F_STR("namespace", o->ns));
        return 0;
}

static void check_config_maps(struct other_controllers *task, const struct informer *maps)
{
        task->n_config_maps = 0;
        (void)informer_each(maps, check_config_map, task); /* check_config_map() never fails. */
        task->logged_config_maps = task->n_config_maps > 0;
}

static void on_timer(uv_timer_t *t);

/* Returns false once the permission to list Pods is confirmed to be missing. The ConfigMap list runs at the
 * same time, and its success shows that the API server has loaded the RBAC roles. */
static bool may_list_pods(struct other_controllers *task)
{
        if (list_once_informer(task->list, CHART_PODS))
                permission_note_granted(&task->permission);
        if (!list_once_informer(task->list, CONFIG_MAPS))
                permission_note_inconclusive(&task->permission);
        return !list_once_is_unavailable(task->list, CHART_PODS) ||
                !permission_note_denied(&task->permission, uv_now(kube_loop(task->conf.kube)));
}

static void on_listed(void *ctx, bool)
{
        struct other_controllers *task = ctx;
        const struct informer *maps = list_once_informer(task->list, CONFIG_MAPS);
        uint64_t interval_ms = may_list_pods(task) ? INTERVAL_MS : DENIED_INTERVAL_MS;

        if (list_once_informer(task->list, CHART_PODS) && list_once_informer(task->list, MANIFEST_PODS))
                check_pods(task);
        if (maps)
                check_config_maps(task, maps);
        list_once_close(TAKE(task->list), nullptr, nullptr);
        uv_timer_start(&task->timer, on_timer, interval_ms, 0);
}

static void on_timer(uv_timer_t *t)
{
        struct other_controllers *task = container_of(t, struct other_controllers, timer);
        const struct list_once_spec targets[N_LISTS] = {
                [CHART_PODS] = { &resource_pods, nullptr, pod_decode, .query = CHART_POD_QUERY,
                        .max_object = POD_SIZE_MAX },
                [MANIFEST_PODS] = { &resource_pods, nullptr, pod_decode, .query = MANIFEST_POD_QUERY,
                        .max_object = POD_SIZE_MAX },
                [CONFIG_MAPS] = { &resource_config_maps, task->conf.ns, .decode = config_map_decode },
        };

        if (task->closer.closing)
                return;
        assert(!task->list); /* The timer does not run during a list. */
        if (list_once_new(&task->list, task->conf.kube, targets, N_LISTS, LIST_TIMEOUT_MS, on_listed, task) <
                0)
                uv_timer_start(&task->timer, on_timer, INTERVAL_MS, 0);
}

static void destroy(void *object)
{
        struct other_controllers *task = object;

        series_set(task->controllers_gauge, 0);
        free(task->logged_pod);
        free(task);
}

static void register_metrics(struct other_controllers *task, struct metrics *reg)
{
        const struct metric_def defs[] = {
                { METRIC_GAUGE, "metallb_controller_rivals",
                        "Number of other MetalLB or metallb-c controllers that run in this cluster.",
                        .series = &task->controllers_gauge },
        };

        metrics_register(reg, defs, ARRAY_LEN(defs));
}

struct other_controllers *other_controllers_new(const struct other_controllers_conf *conf)
{
        struct other_controllers *task = xcalloc(1, sizeof(*task));

        task->conf = *conf;
        (void)uv_timer_init(kube_loop(conf->kube), &task->timer); /* Cannot fail. */
        closer_init(&task->closer, destroy, task);
        register_metrics(task, conf->reg);
        uv_timer_start(&task->timer, on_timer, conf->initial_delay_ms, 0);
        return task;
}

void other_controllers_close(struct other_controllers *task, void (*closed)(void *ctx), void *ctx)
{
        if (!closer_begin(&task->closer, closed, ctx))
                return;
        if (task->list)
                list_once_close(TAKE(task->list), nullptr, nullptr);
        closer_close_last(&task->closer, &task->timer);
}
