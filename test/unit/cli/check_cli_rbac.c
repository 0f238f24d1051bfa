/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies that `check` probes exactly the RBAC permissions that the manifests grant. */
#include "cli/commands/check_rbac.h"

#include <stdio.h>
#include <string.h>

#include "common/base/yaml.h"
#include "test/lib/files.h"
#include "test/lib/unit.h"

struct granted {
        const char *component, *group, *resource, *verb, *name;
        bool namespaced;
};

static bool has_verb(const struct check_rbac_rule *r, const char *verb)
{
        const char *v;
        size_t len;

        for (unsigned i = 0; (v = check_rbac_verb(r, i, &len)); i++)
                if (strlen(verb) == len && strncmp(v, verb, len) == 0)
                        return true;
        return false;
}

static bool is_checked(const struct granted *g)
{
        for (size_t i = 0; i < CHECK_RBAC_N_DEFAULT_RULES; i++)
                if (strcmp(check_rbac_rules[i].component, g->component) == 0 &&
                        strcmp(check_rbac_rules[i].group, g->group) == 0 &&
                        strcmp(check_rbac_rules[i].resource, g->resource) == 0 &&
                        check_rbac_rules[i].namespaced == g->namespaced &&
                        strcmp(check_rbac_rules[i].name ? check_rbac_rules[i].name : "", g->name) == 0 &&
                        has_verb(&check_rbac_rules[i], g->verb))
                        return true;
        return false;
}

/* Returns true for a permission that `check` does not probe. The names of Secrets and workloads depend on
 * the installation. "update" on services/status is granted for MetalLB's Go controller, until this controller
 * is ready. */
static bool is_exempt(const struct granted *g)
{
        return strcmp(g->resource, "secrets") == 0 || strcmp(g->resource, "deployments") == 0 ||
                strcmp(g->resource, "daemonsets") == 0 ||
                (strcmp(g->resource, "services/status") == 0 && strcmp(g->verb, "update") == 0);
}

static size_t count_rule_permissions(struct granted *g, const cJSON *rule)
{
        const cJSON *group, *resource, *verb;
        size_t n = 0;

        g->name = "";
        if (json_at(rule, "resourceNames"))
                g->name = json_at(rule, "resourceNames")->child->valuestring;
        cJSON_ArrayForEach (group, json_at(rule, "apiGroups"))
                cJSON_ArrayForEach (resource, json_at(rule, "resources"))
                        cJSON_ArrayForEach (verb, json_at(rule, "verbs")) {
                                g->group = group->valuestring;
                                g->resource = resource->valuestring;
                                g->verb = verb->valuestring;
                                ck_assert_msg(is_exempt(g) || is_checked(g),
                                        "nobody asks whether the %s may %s %s/%s", g->component, g->verb,
                                        g->group, g->resource);
                                n += !is_exempt(g);
                        }
        return n;
}

TEST(rules_match_manifest_permissions)
{
        CLEANUP(json_deletep) cJSON *docs = nullptr;
        const cJSON *doc, *rule;
        size_t granted = 0, checked = 0, len;

        docs = files_read_manifests();
        cJSON_ArrayForEach (doc, docs) {
                const char *kind = json_str_at(doc, "kind", ""),
                           *name = json_str_at(doc, "metadata.name", "");
                struct granted g = { .component = strstr(name, "controller") ? "controller" : "speaker",
                        .namespaced = strcmp(kind, "Role") == 0 };

                if (!g.namespaced && strcmp(kind, "ClusterRole") != 0)
                        continue;
                cJSON_ArrayForEach (rule, json_at(doc, "rules"))
                        granted += count_rule_permissions(&g, rule);
        }
        for (size_t i = 0; i < CHECK_RBAC_N_DEFAULT_RULES; i++)
                for (unsigned k = 0; check_rbac_verb(&check_rbac_rules[i], k, &len); k++)
                        checked++;
        ck_assert_uint_eq(checked, granted);
}

UNIT_MAIN();
