/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pod_reader - reads speaker Pods from the API server on demand, never from a cache.
 *
 * Each read is a list with a field selector, because the role of MetalLB 0.14 allows no other verb on Pods. A
 * read is not repeated and logs nothing. */
#include "common/api/misc.h"
#include "common/kube/kube.h"

constexpr int POD_READER_OWN_MS = 1000; /* The time limit of pod_reader_read_own(). */
constexpr int POD_READER_NODE_MS = 3000; /* The time limit of pod_reader_read_node(). */
constexpr int POD_READER_MAX = 32; /* Maximum number of nodes that are read at the same time. */

struct pod_reader;

struct pod_reader_conf { /* Copied by pod_reader_new(), including the strings. */
        struct kube *kube;
        const char *ns, *node;
        /* The name of this process's Pod; "" if unknown, as in MetalLB's chart before 0.14.6. */
        const char *pod;
        const char *labels; /* The label selector of the speaker Pods; "" if unknown. */
        /* Receives the result of pod_reader_read_own(): 0 and the Pods, which are valid during the call, or an error. */
        void (*on_own)(void *ctx, int code, const struct pod *const *pods, size_t n);
        /* Receives the result of pod_reader_read_node(). @pod is valid only during the call. */
        void (*on_node)(void *ctx, const char *node, const struct pod *pod);
        void *ctx;
};

struct pod_reader *pod_reader_new(const struct pod_reader_conf *conf);
/* Closes asynchronously. Running reads report no result. Call this before kube_close(). */
void pod_reader_close(struct pod_reader *r, void (*closed)(void *ctx), void *ctx);

/* Reads the Pods that may be that of this process. Calls on_own once, possibly before it returns. */
void pod_reader_read_own(struct pod_reader *r);
/* Reads the Pod in which the speaker of @node last ran, unless that node is being read already. Calls on_node only
 * if the read succeeds and there is such a Pod. */
void pod_reader_read_node(struct pod_reader *r, const char *node);
