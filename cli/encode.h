/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* encode - machine-readable output. A document is built as JSON, one member at a time, and then
 * pretty-printed as JSON or YAML. Pure: no I/O, clock or logging. */
#include "cli/commands.h"
#include "common/base/buf.h"

struct doc {
        struct buf text; /* The document so far, as compact JSON. */
        bool first; /* The next member is the first in its container and needs no comma. */
};

/* Opens an object ('{') or an array ('['). @key is NULL inside an array. */
void doc_open(struct doc *d, const char *key, char bracket);
void doc_close(struct doc *d, char bracket); /* Closes an object ('}') or an array (']'). */
/* Adds a string, or nothing if @text is NULL. */
void doc_text(struct doc *d, const char *key, const char *text);
void doc_int(struct doc *d, const char *key, int64_t n);
void doc_bool(struct doc *d, const char *key, bool b);

/* Pretty-prints the document to @out in format @f and empties @d. Returns 0 or -ENOMEM. */
int doc_print(struct doc *d, struct buf *out, enum format f) MUST_CHECK;
