/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* informer_set - the informers without which the speaker decides nothing. It logs an outage of the API server once
 * for all of them, and counts their updates. */
#include "common/kube/informer.h"
#include "common/runtime/closer.h"
#include "common/runtime/metrics.h"

constexpr int INFORMER_SET_MAX = 8;

struct informer_set_resource {
        const struct resource_type *type;
        bool own_ns; /* Watch only the installation's namespace. */
        object_decode_fn decode;
        /* As in informer_conf. */
        void (*on_change)(void *ctx, const struct object *old, const struct object *now);
};

struct informer_set_entry {
        struct informer_set *set;
        const struct informer_set_resource *resource;
        void *ctx;
        struct informer *informer;
        bool failing;
        /* The informer is failing for a reason other than a denial of this particular resource. */
        bool unreachable;
};

struct informer_set_conf { /* The pointers are borrowed. */
        struct kube *kube;
        const char *ns;
        struct metrics *reg;
        void (*on_synced)(void *ctx); /* Called once, when the first list of every informer is complete. */
        void *ctx;
};

struct informer_set { /* The fields are private. */
        struct informer_set_conf conf;
        struct informer_set_entry entries[INFORMER_SET_MAX];
        size_t n, n_synced, n_failing;
        uint64_t failing_since_ms;
        int logged_code; /* The cause of the failure that was logged last. */
        struct series *updates, *update_errors;
        uv_timer_t outage_log_timer;
        bool closing;
};

void informer_set_init(struct informer_set *s, const struct informer_set_conf *conf);
/* Starts an informer for @resource, which must be static. Call this before the loop runs. Returns the result of
 * informer_new(). */
int informer_set_add(struct informer_set *s, const struct informer_set_resource *resource, void *ctx,
        const struct informer **ret) MUST_CHECK;
/* Holds references to @owner until everything is closed. */
void informer_set_close(struct informer_set *s, struct closer *owner);

/* Logs and counts an object that cannot be decoded. Its informer need not belong to the set. */
void informer_set_report_bad_object(struct informer_set *s, const struct resource_type *type, const char *ns,
        const char *name, const char *message);

/* Appends the resources whose first list is incomplete to the comma-separated @list. */
void informer_set_list_unsynced(const struct informer_set *s, struct buf *list);
/* During an outage, appends a clause about it to the readiness @message. */
void informer_set_describe_outage(const struct informer_set *s, struct buf *message);
