/* SPDX-License-Identifier: Apache-2.0 */
/* Implements spread_support.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/spread_support.h"

#include "common/base/fnv.h"

enum node_meta_spread spread_support_update(struct spread_support *s,
        const char *(*next)(void *ctx, enum node_meta_spread *ret), void *ctx, uint64_t now_ms)
{
        enum node_meta_spread stated;
        uint64_t lacking = 0;
        bool alive = false, has_gone, is_remembered;

        for (const char *name; (name = next(ctx, &stated));) {
                uint64_t node = fnv_text(FNV_BASIS, name) | 1;

                alive |= node == s->node;
                if (stated == NODE_META_SPREAD_OFF)
                        lacking = node;
        }
        has_gone = s->node != 0 && !alive;
        if (has_gone)
                s->forget_ms = s->forget_ms != 0 ? s->forget_ms : now_ms + FAILOVER_FORGET_MS;
        is_remembered = has_gone && now_ms < s->forget_ms;
        if (!is_remembered)
                *s = (struct spread_support){ .node = lacking };
        return s->node != 0 ? NODE_META_SPREAD_WAITING : NODE_META_SPREAD_ON;
}
