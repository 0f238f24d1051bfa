/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* schema_fields - a hand-written copy of the schemas of the CRDs and of a Namespace. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

/* NAME is a Kubernetes object name. LABELS, ANNOTATIONS and MATCH_LABELS are objects whose values are
 * strings. */
enum schema_type { STRING, NAME, BOOL, INT, LABELS, ANNOTATIONS, MATCH_LABELS, OBJECT, ANY };

struct schema_field {
        const char *name; /* nullptr terminates a list of fields. */
        enum schema_type type;
        bool is_list, required;
        const struct schema_field *children; /* For an OBJECT: its fields. */
        int max; /* For an INT: the valid range is 1 to max; 0 allows any value. */
        /* A valid value, for a field whose form matters. Quotes alone would then not correct a wrong type. */
        const char *example;
        bool needs_v1beta2;
};

struct schema_kind {
        const char *name, *versions; /* versions is space-separated, newest first. */
        const struct schema_field *fields; /* nullptr if the fields of this kind are not validated. */
};

extern const struct schema_kind schema_kinds[]; /* Ends with a null name. */
extern const struct schema_field schema_metadata[], schema_namespace[];
