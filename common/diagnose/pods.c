/* SPDX-License-Identifier: Apache-2.0 */
/* Implements pods.h, using the labels of both the Helm chart and the plain manifests. */
#include "common/diagnose/pods.h"

#include <string.h>

#include "common/api/annotation.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/base/flags.h"

static const char *label(const struct object *o, const char *key)
{
        const char *value = kv_get(&o->labels, key);

        return value ? value : "";
}

/* Returns true if the Pod belongs to another application. Other applications have controllers too, and
 * ingress-nginx even uses the same component label. A MetalLB Pod is recognised by its name label or, because
 * a chart value can change that label, by its image. */
static bool is_other_application(const struct pod *p)
{
        const char *name = label(&p->meta, "app.kubernetes.io/name"), *app = label(&p->meta, "app");

        return (name[0] != '\0' || app[0] != '\0') && strcmp(name, "metallb") != 0 &&
                strcmp(app, "metallb") != 0 && !strstr(p->image, "metallb");
}

const char *pods_component(const struct object *o)
{
        const char *c = label(o, "app.kubernetes.io/component");

        if (c[0] == '\0')
                c = label(o, "component");
        return c;
}

bool pods_is_speaker(const struct pod *p)
{
        return strcmp(pods_component(&p->meta), "speaker") == 0;
}

bool pods_is_controller(const struct pod *p)
{
        return strcmp(pods_component(&p->meta), "controller") == 0 && !is_other_application(p);
}

bool pods_is_pending(const struct pod *p)
{
        return strcmp(p->phase, "Pending") == 0;
}

bool pods_is_stopped(const struct pod *p)
{
        if (!p)
                return false;
        return p->lacks_image || p->state == POD_CONTAINER_ENDED || pods_is_pending(p);
}

const struct pod *pods_find_ready_controller(const struct snapshot *s)
{
        SNAPSHOT_FOREACH (o, s, SNAP_POD) {
                const bool is_ready_controller = pods_is_controller(pod_of(o)) && pod_of(o)->ready;

                if (is_ready_controller)
                        return pod_of(o);
        }
        return nullptr;
}

/* A boolean flag never takes the next argument as its value; see flags.h. */
static const char *flag_value(const struct pod *p, const char *name, bool is_bool)
{
        size_t n = strlen(name);

        for (size_t i = p->args.n; i-- > 0;) { /* If a flag is repeated, the last occurrence wins. */
                const char *arg = p->args.v[i];

                if (arg[0] != '-')
                        continue;
                arg += arg[1] == '-' ? 2 : 1;
                if (strncmp(arg, name, n) != 0)
                        continue;
                if (arg[n] == '=')
                        return arg + n + 1;
                if (arg[n] == '\0')
                        return !is_bool && i + 1 < p->args.n && p->args.v[i + 1][0] != '-' ? p->args.v[i + 1]
                                                                                           : "true";
        }
        return nullptr;
}

const char *pods_flag_value(const struct pod *p, const char *name)
{
        return flag_value(p, name, false);
}

const char *pods_image_tag(const struct pod *p)
{
        const char *slash = strrchr(p->image, '/'), *colon = strchr(slash ? slash : p->image, ':');

        return colon ? colon + 1 : "";
}

bool pods_ignores_exclude_label(const struct pod *p)
{
        const char *flag = flag_value(p, "ignore-exclude-lb", true);
        bool value;

        return flag && flags_parse_bool(&value, flag) && value;
}

static bool is_controller_without(const struct pod *p, const char *name)
{
        const char *flag = flag_value(p, name, true);
        bool value;

        return pods_is_controller(p) && flag && flags_parse_bool(&value, flag) && !value;
}

static bool shows_disabled_speakers(const struct pool *p)
{
        const struct condition *c = condition_get(&p->conditions, "metallb.io/Advertised");

        return c && strcmp(c->reason, PODS_SPEAKERS_DISABLED_REASON) == 0;
}

bool pods_speakers_disabled(const struct snapshot *s)
{
        bool is_disabled = false;

        SNAPSHOT_FOREACH (o, s, SNAP_POD) {
                if (pods_is_speaker(pod_of(o)))
                        return false;
                is_disabled |= is_controller_without(pod_of(o), "speakers");
        }
        SNAPSHOT_FOREACH (o, s, SNAP_POOL)
                is_disabled |= shows_disabled_speakers(pool_of(o));
        return is_disabled;
}

bool pods_bgp_disabled(const struct snapshot *s)
{
        SNAPSHOT_FOREACH (o, s, SNAP_POD) {
                if (is_controller_without(pod_of(o), "bgp"))
                        return true;
        }
        return false;
}

/* Returns the --lb-class of a controller or speaker Pod, "" if none of them has the flag, or nullptr if there
 * are no such Pods. */
static const char *class_from_pods(const struct snapshot *s)
{
        const char *class = nullptr;

        SNAPSHOT_FOREACH (o, s, SNAP_POD) {
                const struct pod *p = pod_of(o);

                if (!pods_is_speaker(p) && !pods_is_controller(p))
                        continue;
                if (pods_flag_value(p, "lb-class"))
                        return pods_flag_value(p, "lb-class");
                class = "";
        }
        return class;
}

/* Returns the class of the Services that have an IP from this installation. Returns nullptr if there are no
 * such Services or if their classes differ. */
static const char *class_from_services(const struct snapshot *s, bool *any_has_class)
{
        const char *class = nullptr;

        SNAPSHOT_FOREACH (o, s, SNAP_SERVICE) {
                const char *service_class = service_of(o)->lb_class ? service_of(o)->lb_class : "";

                *any_has_class |= service_of(o)->is_load_balancer && service_class[0] != '\0';
                if (!service_of(o)->is_load_balancer || !annotation_get(o, "ip-allocated-from-pool"))
                        continue;
                if (class && strcmp(class, service_class) != 0)
                        return nullptr;
                class = service_class;
        }
        return class;
}

void pods_detect_lb_class(struct snapshot *s, const char *user_class)
{
        const char *class = user_class ? user_class : class_from_pods(s);
        bool any_has_class = false;

        if (!class)
                class = class_from_services(s, &any_has_class);
        s->lb_class = class ? class : "";
        s->class_unknown = !class && any_has_class;
}
