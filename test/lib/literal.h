/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* literal - parses the string literals of a test. Invalid text fails the test. */
#include <cjson/cJSON.h>

#include "common/base/ip.h"

enum { LITERAL_ARGS_MAX = 40 };

struct ip literal_ip(const char *text);
cJSON *literal_json(const char *text); /* The caller deletes the tree. */
/* Splits the command line @line at spaces, in place. Fills @argv, ends it with nullptr and returns argc. */
int literal_args(char *argv[static LITERAL_ARGS_MAX], char *line);
