/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the YAML parser. A rejected input must give an error message. Printing a parsed tree as JSON and
 * parsing that JSON must give the same tree. */
#include <stdlib.h>
#include <string.h>

#include "common/base/yaml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_json_round_trip(const cJSON *tree)
{
        cJSON *again = nullptr;
        char *text = cJSON_PrintUnformatted(tree);

        if (!text || json_parse(&again, text, strlen(text)) < 0 || !cJSON_Compare(tree, again, true))
                abort();
        cJSON_Delete(again);
        free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        char *exact = malloc(size ? size : 1);
        cJSON *one = nullptr, *all = nullptr;
        struct err e = {};
        int r;

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        r = yaml_parse(&one, exact, size, &e);
        if (r < 0 ? one != nullptr || e.text[0] == '\0' : one == nullptr)
                abort();
        r = yaml_parse_all(&all, exact, size, nullptr);
        if (one && r < 0)
                /* Input that parses as a single document must also parse as a multi-document stream. */
                abort();
        if (all)
                check_json_round_trip(all);
        cJSON_Delete(one);
        cJSON_Delete(all);
        free(exact);
        return 0;
}
