/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pod_reader - reads speaker Pods from the API server on demand, never from a cache.
 *
 * Each read is a list with a field selector, because the role of MetalLB 0.14 allows no other verb on Pods. A
 * read is not repeated and logs nothing. */
#include "common/api/misc.h"
#include "common/kube/kube.h"

#define POD_READER_OWN_MS  300 /* The time limit of pod_reader_read_own(). */
#define POD_READER_NODE_MS 3000 /* The time limit of pod_reader_read_node(). */
#define POD_READER_MAX     32 /* Maximum number of nodes that are read at the same time. */

struct pod_reader;

struct pod_reader_conf { /* Copied by pod_reader_new(), including the strings. */
        struct kube *kube;
        const char *ns, *node;
        const char *
                pod; /* The name of this process's Pod; "" if unknown, as in MetalLB's chart before 0.14.6. */
        const char *labels; /* The label selector of the speaker Pods; "" if unknown. */
        /* Receives the result of pod_reader_read_own(). */
        void (*on_own)(void *ctx, bool deleted);
        /* Receives the result of pod_reader_read_node(). @pod is valid only during the call. */
        void (*on_node)(void *ctx, const char *node, const struct pod *pod);
        void *ctx;
};

struct pod_reader *pod_reader_new(const struct pod_reader_conf *conf);
/* Closes asynchronously. Running reads report no result. Call this before kube_close(). */
void pod_reader_close(struct pod_reader *r, void (*closed)(void *ctx), void *ctx);

/* Records the UID of this process's Pod. Only the first call counts, because a later Pod is a replacement. */
void pod_reader_set_own_uid(struct pod_reader *r, const char *uid);
/* Finds out whether this process's Pod is being deleted, is gone, or has been replaced. Calls on_own once, possibly
 * before it returns. A Pod that cannot be read does not count as deleted. */
void pod_reader_read_own(struct pod_reader *r);
/* Reads the Pod in which the speaker of @node last ran, unless that node is being read already. Calls on_node only
 * if the read succeeds and there is such a Pod. */
void pod_reader_read_node(struct pod_reader *r, const char *node);
