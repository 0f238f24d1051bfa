/* SPDX-License-Identifier: Apache-2.0 */
/* Implements kuberc.h. Pure: no I/O, clock or logging. */
#include "cli/input/kuberc.h"

#include <errno.h>
#include <string.h>

#include "common/base/yaml.h"

#define GROUP "kubectl.config.k8s.io/"

static int read_allowlist(struct kuberc_policy *ret, struct arena *a, const cJSON *list, struct err *e)
{
        struct kuberc_policy p = {};
        const cJSON *item;

        if (cJSON_GetArraySize(list) == 0)
                return err_set(
                        e, -EINVAL, "credentialPluginAllowlist is empty: list a command, or use DenyAll");
        p.allowlist = arena_calloc(a, (size_t)cJSON_GetArraySize(list), sizeof(*p.allowlist));
        cJSON_ArrayForEach (item, list) {
                /* kubectl 1.35 calls the field `name`, and later versions call it `command`. */
                const char *name = json_str_at(item, "name", ""), *command = json_str_at(item, "command", "");

                if (command[0] == '\0')
                        command = name;
                if (command[0] == '\0' || (name[0] != '\0' && strcmp(name, command) != 0))
                        return err_set(e, -EINVAL,
                                "entry %zu of credentialPluginAllowlist must have one command",
                                p.n_allowlist + 1);
                p.allowlist[p.n_allowlist++] = arena_dup(a, command);
        }
        *ret = p;
        return 0;
}

static int read_policy(struct kuberc_policy *ret, struct arena *a, const cJSON *doc, struct err *e)
{
        const cJSON *list = nullptr;
        const char *policy = "";
        bool allow_all;

        if (json_str(doc, "credentialPluginPolicy", &policy) == -EPROTOTYPE)
                policy = "?";
        if (json_arr(doc, "credentialPluginAllowlist", &list) == -EPROTOTYPE)
                return err_set(e, -EINVAL, "credentialPluginAllowlist must be a list");
        if (strcmp(policy, "Allowlist") == 0)
                return read_allowlist(ret, a, list, e);
        allow_all = policy[0] == '\0' || strcmp(policy, "AllowAll") == 0;
        if (!allow_all && strcmp(policy, "DenyAll") != 0)
                return err_set(e, -EINVAL, "credentialPluginPolicy must be AllowAll, DenyAll or Allowlist");
        if (list)
                return err_set(
                        e, -EINVAL, "credentialPluginAllowlist requires credentialPluginPolicy: Allowlist");
        *ret = (struct kuberc_policy){ .allow_all = allow_all };
        return 0;
}

int kuberc_parse(struct kuberc_policy *ret, struct arena *a, const char *text, size_t len, struct err *e)
{
        CLEANUP(json_deletep) cJSON *docs = nullptr;
        const cJSON *doc;
        int r = yaml_parse_all(&docs, text, len, e);

        if (r < 0)
                return r;
        cJSON_ArrayForEach (doc, docs)
                if (strcmp(json_str_at(doc, "kind", ""), "Preference") == 0 &&
                        strncmp(json_str_at(doc, "apiVersion", ""), GROUP, strlen(GROUP)) == 0)
                        return read_policy(ret, a, doc, e);
        if (cJSON_GetArraySize(docs) > 0)
                return err_set(e, -EINVAL,
                        "no preferences found: set kind: Preference and apiVersion: " GROUP "v1beta1");
        *ret = (struct kuberc_policy){ .allow_all = true };
        return 0;
}
