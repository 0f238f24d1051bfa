/* SPDX-License-Identifier: Apache-2.0 */
/* Implements literal.h. */
#include "test/lib/literal.h"

#include <string.h>

#include "common/base/json.h"
#include "test/lib/unit.h"

struct ip literal_ip(const char *text)
{
        struct ip ip = { .family = IP_NONE };

        ck_assert_msg(ip_parse(&ip, text) == 0, "invalid IP address in the test: %s", text);
        return ip;
}

cJSON *literal_json(const char *text)
{
        cJSON *tree = nullptr;

        ck_assert_msg(json_parse(&tree, text, strlen(text)) == 0, "invalid JSON in the test: %s", text);
        return tree;
}

int literal_args(char *argv[static LITERAL_ARGS_MAX], char *line)
{
        int argc = 0;

        while (*line != '\0') {
                argv[argc++] = line;
                ck_assert_int_lt(argc, LITERAL_ARGS_MAX);
                line += strcspn(line, " ");
                if (*line != '\0')
                        *line++ = '\0';
        }
        argv[argc] = nullptr;
        return argc;
}
