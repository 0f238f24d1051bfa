/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the broadcast queue as one tree, ordered by urgency, transmit count, descending length and
 * descending id. Pure: no I/O, clock or logging. */
#include "speaker/layer2/memberlist/swim/swim_queue.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

constexpr uint32_t RANK_NORMAL = 1 << 16; /* added to the transmit count of a non-urgent item */

struct swim_queue_key {
        uint32_t rank;
        size_t n;
        uint64_t id;
};

static struct swim_queue_item *item_of(struct tree_node *node)
{
        return container_of(node, struct swim_queue_item, node);
}

static int key_cmp(const void *key, struct tree_node *node)
{
        const struct swim_queue_key *k = key;
        const struct swim_queue_item *i = item_of(node);

        if (k->rank != i->rank)
                return k->rank < i->rank ? -1 : 1;
        if (k->n != i->n)
                return k->n > i->n ? -1 : 1;
        if (k->id != i->id)
                return k->id > i->id ? -1 : 1;
        return 0;
}

static int item_cmp(struct tree_node *a, struct tree_node *b)
{
        const struct swim_queue_item *i = item_of(a);
        const struct swim_queue_key key = { i->rank, i->n, i->id };

        return key_cmp(&key, b);
}

void swim_queue_fini(struct swim_queue *q)
{
        struct tree_node *node;

        while ((node = tree_pop_any(&q->order))) {
                struct swim_queue_item *i = item_of(node);

                *i->slot = nullptr;
                free(i);
        }
}

void swim_queue_drop(struct swim_queue *q, struct swim_queue_item **slot)
{
        if (!*slot)
                return;
        assert((*slot)->slot == slot);
        tree_remove(&q->order, &(*slot)->node);
        free(*slot);
        *slot = nullptr;
}

void swim_queue_add(
        struct swim_queue *q, struct swim_queue_item **slot, bool urgent, const uint8_t *bytes, size_t n)
{
        struct swim_queue_item *i = xmalloc(sizeof(*i) + n);
        struct tree_node *last;

        assert(n <= UINT16_MAX); /* A compound message stores the length in two bytes. */
        swim_queue_drop(q, slot);
        while (q->max && q->order.n >= q->max && (last = tree_last(&q->order))) {
                if (item_of(last)->rank < RANK_NORMAL)
                        break;
                swim_queue_drop(q, item_of(last)->slot);
                q->dropped++;
        }
        i->slot = slot;
        i->id = q->next_id++;
        i->rank = urgent ? 0 : RANK_NORMAL;
        i->n = (uint32_t)n;
        memcpy(i->bytes, bytes, n);
        (void)tree_insert(&q->order, &i->node, item_cmp); /* cannot fail, because ids are unique */
        *slot = i;
}

size_t swim_queue_take(
        struct swim_queue *q, size_t budget, size_t overhead, struct swim_queue_item **ret, size_t max)
{
        struct swim_queue_key key = { 0, 0, UINT64_MAX };
        size_t n = 0;

        while (n < max && budget > overhead) {
                struct tree_node *node;
                struct swim_queue_item *i;

                key.n = budget - overhead;
                node = tree_at_least(&q->order, &key, key_cmp);
                if (!node)
                        break;
                i = item_of(node);
                if (i->n > key.n) {
                        /* No remaining item of the previous rank fits into the budget, so search among the
                         * items with this item's rank. */
                        key.rank = i->rank;
                        continue;
                }
                key.rank = i->rank;
                tree_remove(&q->order, node);
                budget -= overhead + i->n;
                ret[n++] = i;
        }
        return n;
}

void swim_queue_mark_sent(struct swim_queue *q, struct swim_queue_item **items, size_t n, unsigned limit)
{
        for (size_t k = 0; k < n; k++) {
                struct swim_queue_item *i = items[k];

                /* An item must not be replaced between swim_queue_take() and swim_queue_mark_sent(). */
                assert(*i->slot == i);
                i->rank++;
                if (i->rank % RANK_NORMAL >= MIN(limit, RANK_NORMAL - 1)) {
                        *i->slot = nullptr;
                        free(i);
                } else {
                        (void)tree_insert(&q->order, &i->node, item_cmp);
                }
        }
}

unsigned swim_queue_retransmit_limit(unsigned mult, size_t members)
{
        unsigned digits = 0;

        for (size_t n = 1; n < members + 1; n *= 10) /* computes ceil(log10(members + 1)) */
                digits++;
        return mult * digits;
}
