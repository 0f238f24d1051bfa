/* SPDX-License-Identifier: Apache-2.0 */
/* Implements controller_pods.h. Pure: no I/O, clock or logging. */
#include "controller/leader/controller_pods.h"

#include <string.h>

static bool is_controller(const cJSON *pod)
{
        static const char *const keys[] = { "component", "app.kubernetes.io/component" };
        const cJSON *labels = json_at(pod, "metadata.labels");

        for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
                const char *value = "";

                (void)json_str(labels, keys[i], &value); /* Stays "" if the label is absent. */
                if (strcmp(value, "controller") == 0)
                        return true;
        }
        return false;
}

static bool has_ended(const cJSON *pod)
{
        const char *phase = json_str_at(pod, "status.phase", "");

        return strcmp(phase, "Succeeded") == 0 || strcmp(phase, "Failed") == 0;
}

bool controller_pods_is_alone(const cJSON *list, const char *own_name)
{
        bool is_complete = list && json_str_at(list, "metadata.continue", "")[0] == '\0';
        const cJSON *pod;

        if (!is_complete)
                return false;
        cJSON_ArrayForEach (pod, json_at(list, "items")) {
                bool is_own = strcmp(json_str_at(pod, "metadata.name", ""), own_name) == 0;
                bool is_other_controller = !is_own && is_controller(pod) && !has_ended(pod);

                if (is_other_controller)
                        return false;
        }
        return true;
}
