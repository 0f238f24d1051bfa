/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_queue - what is still to be told to the ring, least told first. Pure.
 *
 * One message for each subject: a newer one replaces the older. Taken for a packet: from the least sent tier up, in a tier
 * the longest that fits, the newest first among equals. What was sent @limit times is forgotten. Source: memberlist's
 * TransmitLimitedQueue. Beyond it: urgent messages (those about ourselves: a late refutation is a false death) go first
 * and are never dropped, and the queue has a cap; beyond it the most often sent goes. */
#include "common/base/base.h"
#include "common/base/tree.h"

struct swim_item {
        struct tree_node node;
        struct swim_item **slot; /* where its owner keeps it; NULL there when it is gone from here */
        uint64_t id; /* greater: newer */
        uint32_t rank; /* how often sent; urgent ones below all others */
        uint32_t n;
        uint8_t bytes[];
};

struct swim_queue { /* zeroed: empty, and without a cap */
        struct tree order;
        size_t max;
        uint64_t next_id, dropped;
};

void swim_queue_fini(struct swim_queue *q);
/* Copies @bytes; replaces *slot. 0 or -ENOMEM (*slot is as before then). */
int swim_queue_add(struct swim_queue *q, struct swim_item **slot, bool urgent, const uint8_t *bytes,
        size_t n) MUST_CHECK;
void swim_queue_drop(struct swim_queue *q, struct swim_item **slot); /* *slot may be NULL */
/* Takes out what fits into @budget bytes, each one costing @overhead more, at most @max. Then give them back. */
size_t swim_queue_take(
        struct swim_queue *q, size_t budget, size_t overhead, struct swim_item **ret, size_t max);
/* They were sent once more: back into the queue, or freed after @limit times. */
void swim_queue_sent(struct swim_queue *q, struct swim_item **items, size_t n, unsigned limit);
/* mult x ceil(log10(members + 1)) */
unsigned swim_queue_limit(unsigned mult, size_t members);
