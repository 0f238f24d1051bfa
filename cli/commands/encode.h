/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* encode - machine-readable output. A document is built as JSON, one member at a time, and then
 * pretty-printed as JSON or YAML. Pure: no I/O, clock or logging. */
#include "cli/commands/commands.h"
#include "common/base/buf.h"

struct encode_doc {
        struct buf text; /* The document so far, as compact JSON. */
        bool first; /* The next member is the first in its container and needs no comma. */
};

void encode_fini(struct encode_doc *d); /* Discards the document. Idempotent. */

/* Opens an object ('{') or an array ('['). @key is nullptr inside an array. */
void encode_open(struct encode_doc *d, const char *key, char bracket);
void encode_close(struct encode_doc *d, char bracket); /* Closes an object ('}') or an array (']'). */
/* Adds a string, or nothing if @text is nullptr. */
void encode_string(struct encode_doc *d, const char *key, const char *text);
void encode_int(struct encode_doc *d, const char *key, int64_t n);
void encode_bool(struct encode_doc *d, const char *key, bool b);
/* Adds one element of the array "problems". */
void encode_problem(struct encode_doc *d, enum diagnose_level level, const char *kind, const char *name,
        const char *text);

/* Pretty-prints the document to @out in format @f and empties @d. */
void encode_finish(struct encode_doc *d, struct buf *out, enum cli_format f);
