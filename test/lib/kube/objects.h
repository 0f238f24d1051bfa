/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* objects - builds decoded Kubernetes objects from short JSON strings, in which ' stands for ". Invalid input
 * fails the test. */
#include "common/api/pool.h"
#include "common/api/service.h"

struct object *object_from(object_decode_fn decode, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* The parts of an object; optional parts may be nullptr. object_make() assembles them as { metadata: {
 * namespace, name, creationTimestamp, @meta }, spec: { @spec }, status: { @status } }. */
struct object_text {
        const char *ns, *name;
        int64_t created_s;
        const char *meta, *spec, *status;
};
struct object *object_make(object_decode_fn decode, const struct object_text *t);
/* Like object_make() for a Service, with the JSON passing through a list's stream, as in an informer. */
struct object *object_make_listed_service(const struct object_text *t);
