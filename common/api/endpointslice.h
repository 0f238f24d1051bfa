/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* slice - discovery.k8s.io/v1 EndpointSlice, reduced to what an election asks: where are usable endpoints?
 * Pure. Addresses are not kept (but for those of the API servers), only counts by node, and of the metadata no uid, labels or
 * annotations, so that 10,000 slices stay small. */
#include "common/api/object.h"

struct slice_node {
        const char *node; /* endpoints[].nodeName, "" when absent */
        uint32_t usable; /* ready (absent counts as true), or serving */
        uint32_t not_usable;
};

struct slice_servers { /* the usable endpoints of the slice default/kubernetes, which API servers write themselves */
        struct ip *ips;
        size_t n;
        uint16_t port;
};

struct slice {
        struct object meta;
        const char *service; /* label kubernetes.io/service-name, "" when absent */
        struct slice_node *nodes; /* sorted by node, each once */
        size_t n_nodes;
        const struct slice_servers *servers; /* NULL: another slice, or no endpoint or port */
};

int slice_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct slice *slice_of(const struct object *o)
{
        return (const struct slice *)o;
}
