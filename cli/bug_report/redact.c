/* SPDX-License-Identifier: Apache-2.0 */
/* Implements redact.h. Each allowlist is a string of words that are separated by spaces. */
#include "cli/bug_report/redact.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/yaml.h"

/* The flags of the controller and the speaker. None of them takes a secret value. */
static const char safe_flags[] =
        "announce-rate announced-file api-hold-ms bgp bgp-graceful-restart bgp-protect-rollout bgp-restart-time "
        "cert-dir cert-life cert-service-name conflict-policy conflict-probe "
        "deployment disable-cert-rotation exclude-file failback-delay failover-time-ms forwarding-check "
        "gratuitous-arp-interval health-probe-port ignore-exclude-lb kubeconfig lb-class log-level mark-dead-pods "
        "metrics-cert-dir metrics-plain-http ml-bindaddr ml-bindport ml-key-delay ml-labels ml-secret-key-path "
        "ml-secret-name ml-wan-config namespace node-name on-conflict pod-name port record-ips refresh-interval "
        "report-dead-nodes require-subnet restart-grace reuse-delay self-test-interval speakers spread-groups tls-cipher-suites "
        "tls-curve-preferences tls-min-version webhook-http2 webhook-mode webhook-port webhook-secret";
/* svc_enable tells `check` whether kube-vip handles Services. */
static const char safe_variables[] =
        "METALLB_BGP_TYPE METALLB_DEPLOYMENT METALLB_HOST METALLB_ML_BIND_ADDR METALLB_ML_BIND_PORT METALLB_ML_LABELS "
        "METALLB_ML_SECRET_KEY_PATH METALLB_ML_SECRET_NAME METALLB_NAMESPACE METALLB_NODE_NAME METALLB_POD_NAME "
        "METALLB_PORT FRRK8S_NAMESPACE svc_enable";

static bool is_listed(const char *list, const char *word, size_t len)
{
        while (*list != '\0') {
                size_t n = strcspn(list, " ");

                if (n == len && memcmp(list, word, n) == 0)
                        return true;
                list += n + (list[n] == ' ');
        }
        return false;
}

static cJSON *member(cJSON *object, const char *key)
{
        return cJSON_GetObjectItemCaseSensitive(object, key);
}

static void keep_only(cJSON *object, const char *keys)
{
        for (cJSON *item = object ? object->child : nullptr, *next; item; item = next) {
                next = item->next;
                if (!item->string || !is_listed(keys, item->string, strlen(item->string)))
                        cJSON_Delete(cJSON_DetachItemViaPointer(object, item));
        }
}

/* Other annotations are dropped because they often hold a copy of the object, as last-applied-configuration does. */
static void redact_metadata(cJSON *metadata)
{
        cJSON *annotations = member(metadata, "annotations");

        keep_only(metadata,
                "name namespace uid resourceVersion generation creationTimestamp deletionTimestamp labels annotations ownerReferences finalizers managedFields");
        for (cJSON *item = annotations ? annotations->child : nullptr, *next; item; item = next) {
                bool keep = false;

                next = item->next;
                for (const char *const *prefix = object_annotation_prefixes; *prefix && item->string;
                        prefix++)
                        keep |= strncmp(item->string, *prefix, strlen(*prefix)) == 0;
                if (!keep)
                        cJSON_Delete(cJSON_DetachItemViaPointer(annotations, item));
        }
}

/* cJSON_SetValuestring() fails only for an item that does not own a string. A secret must not survive
 * that. */
static void set_string(cJSON *item, const char *text)
{
        const char *stored = cJSON_SetValuestring(item, text);

        assert(stored);
}

/* Replaces all but the first @keep bytes of a string. */
static void redact_string(cJSON *item, size_t keep)
{
        CLEANUP(buf_fini) struct buf text = {};

        if (!cJSON_IsString(item))
                return;
        buf_addf(&text, "%.*s" REDACTED, (int)keep, item->valuestring);
        set_string(item, buf_str(&text));
}

struct redact_arg { /* One argument of a container. */
        const char *text;
        size_t n_dashes, name_end; /* name_end is the offset after the flag's name. */
        bool is_flag, is_safe, has_value;
};

static struct redact_arg parse_arg(const cJSON *item)
{
        struct redact_arg a = { .text = cJSON_IsString(item) ? item->valuestring : "" };

        a.n_dashes = strspn(a.text, "-");
        a.name_end = a.n_dashes + strspn(a.text + a.n_dashes, "abcdefghijklmnopqrstuvwxyz0123456789-");
        a.has_value = a.text[a.name_end] == '=';
        a.is_flag = a.n_dashes > 0 && (a.text[a.name_end] == '\0' || a.has_value);
        a.is_safe = a.is_flag && is_listed(safe_flags, a.text + a.n_dashes, a.name_end - a.n_dashes);
        return a;
}

static bool is_value_of_safe_flag(const struct redact_arg *a, const struct redact_arg *previous)
{
        return previous->is_safe && !previous->has_value && a->n_dashes == 0;
}

static bool is_certainly_long_flag(const struct redact_arg *a, const struct redact_arg *previous)
{
        /* After an unknown flag, a word that looks like a flag may be its value. */
        bool may_be_value = !previous->is_safe && previous->n_dashes > 0 && !previous->has_value;

        if (!a->is_flag || a->n_dashes != 2)
                return false;
        return !may_be_value || a->has_value || strcmp(a->text, "--services") == 0;
}

/* Keeps the safe flags with their values, and the names of other long flags. */
static void redact_args(cJSON *args)
{
        struct redact_arg previous = {}; /* Its text is not used, because it may have been replaced. */
        cJSON *item;

        cJSON_ArrayForEach (item, args) {
                const struct redact_arg a = parse_arg(item);
                bool is_kept = a.is_safe || is_value_of_safe_flag(&a, &previous);
                bool keeps_name = is_certainly_long_flag(&a, &previous);

                previous = a;
                if (is_kept)
                        continue;
                if (!keeps_name)
                        redact_string(item, 0);
                else if (a.has_value)
                        redact_string(item, a.name_end + 1);
        }
}

static void redact_pod_spec(cJSON *spec)
{
        cJSON *container, *variable;

        keep_only(spec,
                "containers nodeName nodeSelector affinity tolerations hostNetwork serviceAccountName securityContext priorityClassName terminationGracePeriodSeconds");
        cJSON_ArrayForEach (container, member(spec, "containers")) {
                keep_only(container, "name image args env envFrom ports resources securityContext");
                redact_args(member(container, "args"));
                cJSON_ArrayForEach (variable, member(container, "env")) {
                        const char *name = json_str_at(variable, "name", "");

                        if (!is_listed(safe_variables, name, strlen(name)))
                                redact_string(member(variable, "value"), 0);
                }
        }
}

/* A container's termination message is a part of its output. */
static void redact_pod_status(cJSON *status)
{
        cJSON *container;

        keep_only(status, "phase reason conditions hostIP podIP podIPs startTime containerStatuses");
        cJSON_ArrayForEach (container, member(status, "containerStatuses")) {
                cJSON_DeleteItemFromObjectCaseSensitive(
                        member(member(container, "state"), "terminated"), "message");
                cJSON_DeleteItemFromObjectCaseSensitive(
                        member(member(container, "lastState"), "terminated"), "message");
        }
}

/* Reduces the YAML documents of kube-proxy and kubeadm to the settings that `check` reads. */
static void redact_configmap(cJSON *json)
{
        cJSON *data = member(json, "data"), *item;

        keep_only(json, "apiVersion kind metadata data");
        keep_only(data, "config.conf ClusterConfiguration");
        cJSON_ArrayForEach (item, data) {
                CLEANUP(json_deletep) cJSON *conf = nullptr;
                CLEANUP(freep) char *text = nullptr;

                if (!cJSON_IsString(item))
                        continue;
                /* A document that cannot be parsed leaves conf nullptr and is dropped. */
                (void)!yaml_parse(&conf, item->valuestring, strlen(item->valuestring), nullptr);
                keep_only(conf, "mode ipvs networking");
                text = cJSON_IsObject(conf) ? cJSON_PrintUnformatted(conf) : xstrdup("");
                set_string(item, text);
        }
}

/* Keeps only whether the member @key is set, because that affects the diagnosis. */
static void redact_member(cJSON *object, const char *key)
{
        const char *text = json_str_at(object, key, "");

        if (text[strspn(text, " \t\r\n")] == '\0')
                cJSON_DeleteItemFromObjectCaseSensitive(object, key);
        else
                redact_string(member(object, key), 0);
}

void redact_object(cJSON *json, enum snapshot_kind kind)
{
        cJSON *template = member(member(json, "spec"), "template"), *hook;

        redact_metadata(member(json, "metadata"));
        switch (kind) {
        case SNAP_POD:
                redact_pod_spec(member(json, "spec"));
                redact_pod_status(member(json, "status"));
                break;
        case SNAP_WORKLOAD:
                redact_metadata(member(template, "metadata"));
                redact_pod_spec(member(template, "spec"));
                break;
        case SNAP_CONFIGMAP: redact_configmap(json); break;
        case SNAP_NODE: keep_only(member(json, "status"), "addresses conditions nodeInfo"); break;
        case SNAP_WEBHOOK: /* A URL can contain a token. */
                cJSON_ArrayForEach (hook, member(json, "webhooks"))
                        keep_only(member(hook, "clientConfig"), "service caBundle");
                break;
        case SNAP_BGPPEER:
                keep_only(member(member(json, "metadata"), "annotations"), "");
                redact_member(member(json, "spec"), "password");
                break;
        /* Raw FRR configuration can contain a password anywhere. */
        case SNAP_FRRCONFIG: keep_only(json, "apiVersion kind metadata"); break;
        case SNAP_BGP_EXTRAS:
                keep_only(json, "apiVersion kind metadata data");
                keep_only(member(json, "data"), "extras");
                redact_member(member(json, "data"), "extras");
                break;
        default: break;
        }
}
