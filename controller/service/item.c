/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the work items: finding one by key, and moving it between the queue and the wait lists. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "controller/service/internal.h"

static struct reconciler_item *first_waiting(const struct tree *list)
{
        struct tree_node *n = tree_first(list);

        return n ? container_of(n, struct reconciler_item, by_due) : nullptr;
}

uint64_t reconciler_first_due_ms(const struct tree *list)
{
        const struct reconciler_item *item = first_waiting(list);

        return item ? item->due_ms : UINT64_MAX;
}

static struct tree *wait_list_of(const struct reconciler_item *item)
{
        return item->wait_reason == RECONCILER_WAIT_RELEASE ? &item->reconciler->waiting_for_release
                                                            : &item->reconciler->waiting;
}

/* Never returns 0, so that a new item sorts after existing items with the same due time. */
static int due_cmp(struct tree_node *a, struct tree_node *b)
{
        return container_of(a, struct reconciler_item, by_due)->due_ms <
                        container_of(b, struct reconciler_item, by_due)->due_ms
                ? -1
                : 1;
}

static struct reconciler_queue *queue_of(const struct reconciler_item *item)
{
        return item->is_deferred ? &item->reconciler->deferred : &item->reconciler->queue;
}

void reconciler_item_set_deferred(struct reconciler_item *item, bool is_deferred)
{
        assert(item->state == RECONCILER_QUEUED);
        if (item->is_deferred == is_deferred)
                return;
        TAILQ_REMOVE(queue_of(item), item, next);
        item->is_deferred = is_deferred;
        TAILQ_INSERT_TAIL(queue_of(item), item, next);
}

void reconciler_item_set_state(struct reconciler_item *item, enum reconciler_item_state to)
{
        struct reconciler *s = item->reconciler;

        assert(to != RECONCILER_WAITING);
        /* Only a plan starts a write, so at most one write per Service is in flight. */
        assert(to != RECONCILER_WRITING || item->state == RECONCILER_QUEUED);
        assert(item->state != RECONCILER_QUEUED || s->n_queued > 0);
        assert(item->state != RECONCILER_WRITING || s->n_writing > 0);
        if (item->state == to)
                return;
        if (item->state == RECONCILER_QUEUED)
                TAILQ_REMOVE(queue_of(item), item, next);
        else if (item->state == RECONCILER_WAITING)
                tree_remove(wait_list_of(item), &item->by_due);
        else if (item->state == RECONCILER_WRITING)
                s->n_large_writes -= item->is_large_write;
        else
                item->since_ms = reconciler_now(s);
        s->n_queued += (size_t)(to == RECONCILER_QUEUED) - (item->state == RECONCILER_QUEUED);
        s->n_writing += (size_t)(to == RECONCILER_WRITING) - (item->state == RECONCILER_WRITING);
        item->state = to;
        if (to == RECONCILER_QUEUED) {
                TAILQ_INSERT_TAIL(&s->queue, item, next);
                item->is_deferred = false;
                item->queued_ms = reconciler_now(s);
                series_add(s->metrics.adds, 1);
        } else {
                item->wait_reason = RECONCILER_WAIT_TIMEOUT;
        }
}

void reconciler_item_wait(struct reconciler_item *item, enum reconciler_wait_reason reason, uint64_t for_ms)
{
        reconciler_item_set_state(item, RECONCILER_IDLE);
        item->state = RECONCILER_WAITING;
        item->wait_reason = reason;
        item->due_ms = reconciler_now(item->reconciler) + for_ms;
        (void)tree_insert(wait_list_of(item), &item->by_due, due_cmp); /* Cannot collide; see due_cmp(). */
}

void reconciler_item_back_off(struct reconciler_item *item, enum reconciler_wait_reason reason,
        uint64_t base_ms, unsigned step, uint64_t cap_ms)
{
        uint64_t ms = base_ms << MIN(step, 16U);

        reconciler_item_wait(item, reason, rng_jitter(&item->reconciler->rng, MIN(ms, cap_ms), 20));
}

/* Call when the status is up to date. Counts the success and records the pending events. */
void reconciler_item_finish(struct reconciler_item *item)
{
        item->n_rejections = 0;
        item->failures.n = 0;
        reconciler_metrics_count_result(&item->reconciler->metrics, RECONCILER_SUCCESS,
                reconciler_now(item->reconciler) - item->since_ms);
        pending_events_record(item->pending_events, item->reconciler->conf.events);
        item->pending_events = pending_events_free(item->pending_events);
}

void reconciler_enqueue_due(struct tree *list, uint64_t due_ms)
{
        for (struct reconciler_item *item; (item = first_waiting(list)) && item->due_ms <= due_ms;)
                reconciler_item_set_state(item, RECONCILER_QUEUED);
}

void reconciler_wake_release_waiters(struct reconciler *s)
{
        reconciler_enqueue_due(&s->waiting_for_release, UINT64_MAX);
        s->check_runnable = true;
}

static int key_cmp(const void *key, struct tree_node *node)
{
        return strcmp(key, container_of(node, struct reconciler_item, node)->key);
}

static int item_cmp(struct tree_node *a, struct tree_node *b)
{
        return key_cmp(container_of(a, struct reconciler_item, node)->key, b);
}

struct reconciler_item *reconciler_item_find(struct reconciler *s, const char *key)
{
        struct tree_node *n = tree_find(&s->items, key, key_cmp);

        return n ? container_of(n, struct reconciler_item, node) : nullptr;
}

struct reconciler_item *reconciler_item_get(struct reconciler *s, const char *ns, const char *name)
{
        size_t n_ns = strlen(ns) + 1, n_name = strlen(name) + 1;
        struct reconciler_item *item = xcalloc(1, sizeof(*item) + n_ns + n_name + n_ns);
        struct tree_node *old;
        char *copy;

        memcpy(item->key, ns, n_ns);
        item->key[n_ns - 1] = '/';
        memcpy(item->key + n_ns, name, n_name);
        copy = item->key + n_ns + n_name; /* A second, NUL-terminated copy of the namespace. */
        memcpy(copy, ns, n_ns);
        old = tree_insert(&s->items, &item->node, item_cmp);
        if (old) {
                free(item);
                return container_of(old, struct reconciler_item, node);
        }
        item->reconciler = s;
        item->ns = copy;
        item->name = item->key + n_ns;
        item->pending_label = -1;
        return item;
}

const struct service *reconciler_item_service(const struct reconciler_item *item)
{
        const struct object *o = informer_get(item->reconciler->conf.services, item->ns, item->name);

        return o ? service_of(o) : nullptr;
}
