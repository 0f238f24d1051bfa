/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* path - builds URL paths for the Kubernetes API. Pure: no I/O, clock or logging. */
#include "common/api/resource.h"
#include "common/base/buf.h"

/* Appends the escaped path "/apis/<group>/<version>/namespaces/<ns>/<resource>/<name>/<subresource>" to @out.
 * If @group is "" (the core group), the path starts with "/api/<version>". @ns, @name and @subresource are
 * omitted if they are "" or nullptr. */
void kube_path(struct buf *out, const char *group, const char *version, const char *ns, const char *resource,
        const char *name, const char *subresource);
/* Like kube_path(), with the names of @type. */
void kube_resource_path(struct buf *out, const struct resource_type *type, const char *ns, const char *name,
        const char *subresource);
