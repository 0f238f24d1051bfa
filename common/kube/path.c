/* SPDX-License-Identifier: Apache-2.0 */
/* Implements path.h. Each path segment is URL-escaped separately. */
#include "common/kube/path.h"

static void add_segment(struct buf *out, const char *text)
{
        buf_addc(out, '/');
        buf_add_url(out, text);
}

static bool is_nonempty(const char *text)
{
        return text && text[0] != '\0';
}

void kube_path(struct buf *out, const char *group, const char *version, const char *ns, const char *resource,
        const char *name, const char *subresource)
{
        buf_adds(out, is_nonempty(group) ? "/apis" : "/api");
        if (is_nonempty(group))
                add_segment(out, group);
        add_segment(out, version);
        if (is_nonempty(ns)) {
                buf_adds(out, "/namespaces");
                add_segment(out, ns);
        }
        add_segment(out, resource);
        if (is_nonempty(name))
                add_segment(out, name);
        if (is_nonempty(subresource))
                add_segment(out, subresource);
}

void kube_resource_path(struct buf *out, const struct resource_type *type, const char *ns, const char *name,
        const char *subresource)
{
        kube_path(out, type->group, type->version, ns, type->plural, name, subresource);
}
