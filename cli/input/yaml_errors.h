/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* yaml_errors - explains to the author why a file is neither valid YAML nor valid JSON. A parser reports
 * where it gave up, which is often far from the place that needs fixing. Pure: no I/O, clock or logging. */
#include "common/base/json.h"

/* Replaces the parser's message in @e with a more helpful one if the cause is recognised, such as a tab or a missing
 * "---" between two objects. Line numbers start at 1. Returns ERR_MALFORMED. */
int yaml_errors_explain(struct err *e, const char *text, size_t len);

/* Replaces the message in @e, and returns true, if the text has a trace of being copied from a web page: a
 * no-break space, a Markdown code fence, a shell command or a comment in JSON. Such a text may parse, but not as it was meant. */
bool yaml_errors_explain_pasted(struct err *e, const char *text, size_t len);
/* Returns true if a key in @tree contains a no-break space or the like, which was then meant as indentation. */
bool yaml_errors_has_odd_key(const cJSON *tree);
