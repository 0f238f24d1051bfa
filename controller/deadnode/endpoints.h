/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* endpoints - selects the Pods of a dead node that are to be marked as not ready. Pure: no I/O, clock or logging.
 *
 * A Pod is selected if it is a ready endpoint of a LoadBalancer Service that this controller handles and that has
 * the policy Cluster. The mark removes the Pod from all its Services, of any type. The Pod is therefore spared if
 * one of them would have no ready endpoint of that address family on a live node. */
#include "common/api/endpointslice.h"
#include "common/api/service.h"

struct dead_pod {
        const char *ns, *name, *uid;
        bool is_wanted, is_needed; /* Used during the selection. */
};

struct dead_endpoints_input {
        const char *node; /* The dead node. */
        const char *lb_class;
        const struct endpointslice_pods **slices; /* All EndpointSlices of the cluster; they are reordered. */
        size_t n_slices;
        /* nullptr if unknown. */
        const struct service *(*find_service)(void *ctx, const char *ns, const char *name);
        bool (*is_silent)(void *ctx, const char *node); /* True if endpoints on @node cannot be relied on. */
        void *ctx;
};

struct dead_pod_list {
        struct dead_pod *v;
        size_t n;
        size_t n_spared; /* Pods that were left out only because a Service needs them. */
};

/* The result and its strings are allocated from @a. */
void dead_endpoints_select(struct dead_pod_list *ret, struct arena *a, const struct dead_endpoints_input *in);
