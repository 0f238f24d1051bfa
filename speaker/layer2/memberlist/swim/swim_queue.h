/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_queue - the queue of broadcasts waiting to be gossiped, least transmitted first. Pure: no I/O, clock
 * or logging.
 *
 * The queue holds one message per member; a newer message replaces the older one. A packet is filled starting
 * with the least transmitted messages. Among messages with the same transmit count, the longest that fits
 * into the packet is taken first, and the newest among equals. A message is dropped after @limit
 * transmissions. Source: memberlist's TransmitLimitedQueue.
 *
 * There are two extensions. Urgent messages (those about the local member) are sent first and never evicted,
 * because a late refutation causes a false failure. The queue also has a size limit, at which the most
 * transmitted message is evicted. */
#include "common/base/base.h"
#include "common/base/tree.h"

struct swim_queue_item {
        struct tree_node node;
        /* The caller's pointer to this item, as passed to swim_queue_add(). It is set to nullptr when the
         * item is freed. */
        struct swim_queue_item **slot;
        uint64_t id; /* higher ids are newer */
        uint32_t rank; /* Transmit count, offset so that urgent items sort before all others. */
        uint32_t n;
        uint8_t bytes[];
};

struct swim_queue { /* A zeroed struct is an empty queue without a size limit. */
        struct tree order;
        size_t max;
        uint64_t next_id, dropped;
};

void swim_queue_fini(struct swim_queue *q);
/* Queues a copy of @bytes, replacing the item in *slot. */
void swim_queue_add(
        struct swim_queue *q, struct swim_queue_item **slot, bool urgent, const uint8_t *bytes, size_t n);
void swim_queue_drop(struct swim_queue *q, struct swim_queue_item **slot); /* *slot may be nullptr */
/* Removes up to @max items that fit into @budget bytes, counting @overhead extra bytes per item. The caller
 * must return them with swim_queue_mark_sent(). */
size_t swim_queue_take(
        struct swim_queue *q, size_t budget, size_t overhead, struct swim_queue_item **ret, size_t max);
/* Counts one transmission of each item and requeues it, or frees it after @limit transmissions. */
void swim_queue_mark_sent(struct swim_queue *q, struct swim_queue_item **items, size_t n, unsigned limit);
/* Returns mult * ceil(log10(members + 1)). */
unsigned swim_queue_retransmit_limit(unsigned mult, size_t members);
