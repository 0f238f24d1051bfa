/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peek - extracts an object's namespace, name and resourceVersion from the first bytes of its JSON, for
 * objects that are too big to parse or do not need parsing.
 *
 * The input is untrusted and extraction is best effort: a field that is not found or is too long for its
 * array in struct peek is "". Pure: no I/O, clock or logging. */
#include "common/base/base.h"

struct peek {
        char type[16]; /* The "type" of a watch event; "" for a bare object. */
        /* metadata.namespace and metadata.name, which Kubernetes limits to 253 characters. */
        char ns[256], name[256];
        char rv[64]; /* metadata.resourceVersion. */
};

/* @bytes must start at the "{" of an API object, or of a watch event that holds the API object in its
 * "object" member. */
void peek_names(struct peek *ret, const char *bytes, size_t len);
