/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* doc - answers for programs: JSON written member by member, then shown as JSON or YAML for people to read too. Pure. */
#include "cli/commands.h"
#include "common/base/buf.h"

struct doc {
        struct buf text; /* compact JSON */
        bool first; /* no comma before what comes next */
};

void doc_open(struct doc *d, const char *key, char bracket); /* '{' or '['; @key NULL inside a list */
void doc_close(struct doc *d, char bracket); /* '}' or ']' */
void doc_text(struct doc *d, const char *key, const char *text); /* left out when NULL */
void doc_int(struct doc *d, const char *key, int64_t n);
void doc_bool(struct doc *d, const char *key, bool b);

/* The whole into @out, and empties @d. 0 or -ENOMEM. */
int doc_print(struct doc *d, struct buf *out, enum format f) MUST_CHECK;
