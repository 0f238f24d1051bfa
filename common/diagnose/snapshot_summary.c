/* SPDX-License-Identifier: Apache-2.0 */
/* The decoders for struct snapshot_summary, which keep only the few fields of an object that the diagnostics
 * read. Pure: no I/O, clock or logging. */
#include <string.h>

#include "common/api/service.h"
#include "common/base/buf.h"
#include "common/diagnose/internal.h"
#include "common/diagnose/pods.h"

static const char *arena_text(struct arena *a, const struct buf *b)
{
        return arena_dup(a, buf_str(b));
}

static void fill_webhook(struct object *o, const cJSON *json)
{
        CLEANUP(buf_fini) struct buf b = {};
        struct snapshot_summary *summary = (struct snapshot_summary *)o;
        const cJSON *hook;

        summary->is_ok = true;
        cJSON_ArrayForEach (hook, json_at(json, "webhooks")) {
                const cJSON *to = json_at(hook, "clientConfig.service");

                buf_reset(&b);
                buf_addf(&b, "%s/%s", json_str_at(to, "namespace", ""), json_str_at(to, "name", ""));
                summary->text = arena_text(o->arena, &b);
                summary->is_ok &= json_str_at(hook, "clientConfig.caBundle", "")[0] != '\0' ||
                        strcmp(json_str_at(hook, "failurePolicy", ""), "Ignore") == 0;
        }
        if (!summary->text)
                summary->text = "";
}

static void fill_configmap(struct object *o, const cJSON *json)
{
        const cJSON *data = json_at(json, "data");

        ((struct snapshot_summary *)o)->text = "";
        if (strstr(o->name, "kube-proxy")) {
                const cJSON *conf = cJSON_GetObjectItemCaseSensitive(data, "config.conf");

                ((struct snapshot_summary *)o)->text =
                        arena_dup(o->arena, cJSON_IsString(conf) ? conf->valuestring : "");
        } else if (strcmp(o->name, "kubeadm-config") == 0) {
                ((struct snapshot_summary *)o)->text = object_text(o->arena, data, "ClusterConfiguration");
        }
}

/* Returns true for a kube-vip container that handles only the control plane and assigns no IPs to Services.
 * Settings from a ConfigMap (envFrom) are unknown, so such a container is assumed to handle Services. */
static bool is_control_plane_only_kube_vip(const cJSON *container)
{
        const cJSON *env = json_at(container, "env"), *item;

        if (!strstr(json_str_at(container, "image", ""), "kube-vip") || json_at(container, "envFrom"))
                return false;
        cJSON_ArrayForEach (item, env)
                if (strcmp(json_str_at(item, "name", ""), "svc_enable") == 0 &&
                        strcmp(json_str_at(item, "value", "true"), "false") != 0)
                        return false;
        cJSON_ArrayForEach (item, json_at(container, "args"))
                if (cJSON_IsString(item) && strcmp(item->valuestring, "--services") == 0)
                        return false;
        return true;
}

static void fill_host_ports(struct snapshot_summary *summary, const cJSON *pod)
{
        const cJSON *c, *item;
        bool host = false;
        uint16_t *ports;
        size_t max = 0;

        (void)json_bool(pod, "hostNetwork", &host); /* An absent hostNetwork means false. */
        cJSON_ArrayForEach (c, json_at(pod, "containers"))
                max += (size_t)cJSON_GetArraySize(json_at(c, "ports"));
        summary->host_ports = ports = arena_calloc(summary->meta.arena, max, sizeof(*ports));
        cJSON_ArrayForEach (c, json_at(pod, "containers")) {
                cJSON_ArrayForEach (item, json_at(c, "ports")) {
                        const int64_t port = json_int_clamped(item, host ? "containerPort" : "hostPort", 0);
                        const bool is_port = port > 0 && port <= UINT16_MAX;

                        if (is_port)
                                ports[summary->n_host_ports++] = (uint16_t)port;
                }
        }
}

static const char *copy_variable(struct arena *a, const cJSON *workload, const char *name)
{
        const cJSON *container, *variable;

        cJSON_ArrayForEach (container, json_at(workload, "spec.template.spec.containers")) {
                cJSON_ArrayForEach (variable, json_at(container, "env"))
                        if (strcmp(json_str_at(variable, "name", ""), name) == 0)
                                return object_text(a, variable, "value");
        }
        return "";
}

/* The flag takes precedence over the variable. */
static const char *copy_memberlist_port(struct arena *a, const cJSON *workload)
{
        const cJSON *container;

        cJSON_ArrayForEach (container, json_at(workload, "spec.template.spec.containers")) {
                const struct pod pod = { .args = str_list_from(a, json_at(container, "args")) };
                const char *flag = pods_flag_value(&pod, "ml-bindport");

                if (flag)
                        return flag;
        }
        return copy_variable(a, workload, "METALLB_ML_BIND_PORT");
}

static const char *copy_int_or_string(struct arena *a, const cJSON *json, const char *key)
{
        int64_t n;

        return json_int(json, key, &n) == 0 ? arena_printf(a, "%lld", (long long)n)
                                            : object_text(a, json, key);
}

static bool has_flag(const cJSON *workload, const char *flag)
{
        const cJSON *container, *arg;

        cJSON_ArrayForEach (container, json_at(workload, "spec.template.spec.containers")) {
                cJSON_ArrayForEach (arg, json_at(container, "args")) {
                        const bool is_flag =
                                cJSON_IsString(arg) && strncmp(arg->valuestring, flag, strlen(flag)) == 0;

                        if (is_flag)
                                return true;
                }
        }
        return false;
}

static void fill_workload(struct object *o, const cJSON *json)
{
        CLEANUP(buf_fini) struct buf b = {};
        struct snapshot_summary *summary = (struct snapshot_summary *)o;
        const cJSON *status = json_at(json, "status"), *c;

        summary->desired = json_int_clamped(
                status, "desiredNumberScheduled", json_int_clamped(json_at(json, "spec"), "replicas", 0));
        summary->ready =
                json_int_clamped(status, "numberReady", json_int_clamped(status, "readyReplicas", 0));
        fill_host_ports(summary, json_at(json, "spec.template.spec"));
        summary->memberlist_port = copy_memberlist_port(o->arena, json);
        summary->has_memberlist_labels = copy_variable(o->arena, json, "METALLB_ML_LABELS")[0] != '\0';
        summary->is_metallb_c = has_flag(json, "--metrics-plain-http");
        summary->bgp_type = copy_variable(o->arena, json, "METALLB_BGP_TYPE");
        summary->frrk8s_ns = copy_variable(o->arena, json, "FRRK8S_NAMESPACE");
        summary->update_strategy = object_text(o->arena, json_at(json, "spec.updateStrategy"), "type");
        summary->max_unavailable = copy_int_or_string(
                o->arena, json_at(json, "spec.updateStrategy.rollingUpdate"), "maxUnavailable");
        summary->service_account =
                object_text(o->arena, json_at(json, "spec.template.spec"), "serviceAccountName");
        if (summary->service_account[0] == '\0')
                summary->service_account = "default";
        cJSON_ArrayForEach (c, json_at(json, "spec.template.spec.containers"))
                if (!is_control_plane_only_kube_vip(c))
                        buf_addf(&b, " %s", json_str_at(c, "image", ""));
        summary->text = arena_text(o->arena, &b);
}

static void fill_cidr(struct object *o, const cJSON *json)
{
        CLEANUP(buf_fini) struct buf b = {};
        const cJSON *item;

        cJSON_ArrayForEach (item, json_at(json, "spec.cidrs"))
                if (cJSON_IsString(item))
                        buf_addf(&b, "%s%s", b.len > 0 ? "," : "", item->valuestring);
        ((struct snapshot_summary *)o)->text = arena_text(o->arena, &b);
}

static void fill_status_manager(struct object *o, const cJSON *json)
{
        const char *name = service_ingress_manager(json);

        ((struct snapshot_summary *)o)->text = name ? arena_dup(o->arena, name) : "";
}

/* The text is not kept, because it may contain passwords. */
static void fill_bgp_extras(struct object *o, const cJSON *json)
{
        struct snapshot_summary *summary = (struct snapshot_summary *)o;
        const char *text = json_str_at(json, "data.extras", "");

        summary->text = "";
        summary->is_ok = text[strspn(text, " \t\r\n")] == '\0';
}

int snapshot_decode_bgp_extras(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct snapshot_summary),
                .fill = fill_bgp_extras };

        return object_build(ret, &kind, json);
}

int snapshot_decode_cidr(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct snapshot_summary), .fill = fill_cidr };

        return object_build(ret, &kind, json);
}

int snapshot_decode_webhook(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct snapshot_summary),
                .fill = fill_webhook };

        return object_build(ret, &kind, json);
}

int snapshot_decode_configmap(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct snapshot_summary),
                .fill = fill_configmap };

        return object_build(ret, &kind, json);
}

int snapshot_decode_workload(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct snapshot_summary),
                .fill = fill_workload };

        return object_build(ret, &kind, json);
}

int snapshot_decode_status_manager(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct snapshot_summary), .minimal_metadata = true, .fill = fill_status_manager
        };

        return object_build(ret, &kind, json);
}
