/* SPDX-License-Identifier: Apache-2.0 */
/* Implements redact.h. Each allowlist is a string of words that are separated by spaces. */
#include "cli/bug_report/redact.h"

#include <errno.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/buf.h"
#include "common/base/yaml.h"

/* The flags of the controller and the speaker. None of them takes a secret value. */
static const char safe_flags[] =
        "announce-rate announced-file api-hold-ms cert-dir cert-life cert-service-name conflict-policy conflict-probe "
        "deployment disable-cert-rotation exclude-file failback-delay failover-time-ms forwarding-check "
        "gratuitous-arp-interval health-probe-port ignore-exclude-lb kubeconfig lb-class log-level mark-dead-pods "
        "metrics-cert-dir metrics-plain-http ml-bindaddr ml-bindport ml-key-delay ml-labels ml-secret-key-path "
        "ml-secret-name ml-wan-config namespace node-name on-conflict pod-name port refresh-interval "
        "report-dead-nodes require-subnet restart-grace reuse-delay self-test-interval speakers spread-groups tls-cipher-suites "
        "tls-curve-preferences tls-min-version webhook-http2 webhook-mode webhook-port webhook-secret";
/* svc_enable tells `check` whether kube-vip handles Services. */
static const char safe_variables[] =
        "METALLB_BGP_TYPE METALLB_DEPLOYMENT METALLB_HOST METALLB_ML_BIND_ADDR METALLB_ML_BIND_PORT METALLB_ML_LABELS "
        "METALLB_ML_SECRET_KEY_PATH METALLB_ML_SECRET_NAME METALLB_NAMESPACE METALLB_NODE_NAME METALLB_POD_NAME "
        "METALLB_PORT svc_enable";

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
        for (cJSON *item = object ? object->child : NULL, *next; item; item = next) {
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
        for (cJSON *item = annotations ? annotations->child : NULL, *next; item; item = next) {
                bool keep = false;

                next = item->next;
                for (const char *const *prefix = object_annotation_prefixes; *prefix && item->string;
                        prefix++)
                        keep |= strncmp(item->string, *prefix, strlen(*prefix)) == 0;
                if (!keep)
                        cJSON_Delete(cJSON_DetachItemViaPointer(annotations, item));
        }
}

/* Replaces all but the first @keep bytes of a string. Returns false on failure. */
static bool redact_string(cJSON *item, size_t keep)
{
        CLEANUP(buf_fini) struct buf text = BUF_INIT;

        if (!cJSON_IsString(item))
                return true;
        buf_addf(&text, "%.*s" REDACTED, (int)keep, item->valuestring);
        return buf_ok(&text) && cJSON_SetValuestring(item, buf_str(&text));
}

/* Keeps the safe flags with their values, and the names of other long flags. */
static bool redact_args(cJSON *args)
{
        bool ok = true, is_safe_value = false, may_be_value = false;
        cJSON *item;

        cJSON_ArrayForEach (item, args) {
                const char *arg = cJSON_IsString(item) ? item->valuestring : "";
                size_t dashes = strspn(arg, "-"),
                       end = dashes + strspn(arg + dashes, "abcdefghijklmnopqrstuvwxyz0123456789-");
                bool is_flag = dashes > 0 && (arg[end] == '\0' || arg[end] == '=');
                bool is_safe = is_flag && is_listed(safe_flags, arg + dashes, end - dashes);
                bool has_value = arg[end] == '=';

                /* After an unknown flag, a word that looks like a flag may be its value. */
                if (is_flag && !is_safe && dashes == 2 &&
                        (!may_be_value || has_value || strcmp(arg, "--services") == 0))
                        ok &= !has_value || redact_string(item, end + 1);
                else if (!is_safe && !(is_safe_value && dashes == 0))
                        ok &= redact_string(item, 0);
                is_safe_value = is_safe && !has_value;
                may_be_value = !is_safe && dashes > 0 && !has_value;
        }
        return ok;
}

static bool redact_pod_spec(cJSON *spec)
{
        cJSON *container, *variable;
        bool ok = true;

        keep_only(spec,
                "containers nodeName nodeSelector affinity tolerations hostNetwork serviceAccountName securityContext priorityClassName terminationGracePeriodSeconds");
        cJSON_ArrayForEach (container, member(spec, "containers")) {
                keep_only(container, "name image args env envFrom ports resources securityContext");
                ok &= redact_args(member(container, "args"));
                cJSON_ArrayForEach (variable, member(container, "env")) {
                        const char *name = json_str_at(variable, "name", "");

                        if (!is_listed(safe_variables, name, strlen(name)))
                                ok &= redact_string(member(variable, "value"), 0);
                }
        }
        return ok;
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
static bool redact_configmap(cJSON *json)
{
        cJSON *data = member(json, "data"), *item;

        keep_only(json, "apiVersion kind metadata data");
        keep_only(data, "config.conf ClusterConfiguration");
        cJSON_ArrayForEach (item, data) {
                CLEANUP(json_deletep) cJSON *conf = NULL;
                CLEANUP(freep) char *text = NULL;

                if (!cJSON_IsString(item))
                        continue;
                if (yaml_parse(&conf, item->valuestring, strlen(item->valuestring), NULL) == -ENOMEM)
                        return false;
                keep_only(conf, "mode ipvs networking");
                text = cJSON_IsObject(conf) ? cJSON_PrintUnformatted(conf) : xstrdup("");
                if (!text || !cJSON_SetValuestring(item, text))
                        return false;
        }
        return true;
}

int redact_object(cJSON *json, enum snapshot_kind kind)
{
        cJSON *template = member(member(json, "spec"), "template"), *hook;
        bool ok = true;

        redact_metadata(member(json, "metadata"));
        switch (kind) {
        case SNAP_POD:
                ok = redact_pod_spec(member(json, "spec"));
                redact_pod_status(member(json, "status"));
                break;
        case SNAP_WORKLOAD:
                redact_metadata(member(template, "metadata"));
                ok = redact_pod_spec(member(template, "spec"));
                break;
        case SNAP_CONFIGMAP: ok = redact_configmap(json); break;
        case SNAP_NODE: keep_only(member(json, "status"), "addresses conditions nodeInfo"); break;
        case SNAP_WEBHOOK: /* A URL can contain a token. */
                cJSON_ArrayForEach (hook, member(json, "webhooks"))
                        keep_only(member(hook, "clientConfig"), "service caBundle");
                break;
        default: break;
        }
        return ok ? 0 : -ENOMEM;
}
