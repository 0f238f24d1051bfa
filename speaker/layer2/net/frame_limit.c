/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the sliding window of frame_limit.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/net/frame_limit.h"

uint64_t frame_limit_ready_ms(const struct frame_limit *l, unsigned n, bool urgent)
{
        unsigned needed = MIN(n + (urgent ? 0 : l->frames / 3), l->frames);

        return needed == 0 ? 0 : l->expires_ms[(l->oldest + needed - 1) % l->frames];
}

void frame_limit_add(struct frame_limit *l, unsigned n, uint64_t now_ms)
{
        for (; n > 0 && l->frames > 0; n--) {
                l->expires_ms[l->oldest] = now_ms + FRAME_LIMIT_WINDOW_MS;
                l->oldest = (l->oldest + 1) % l->frames;
        }
}

void frame_limit_undo(struct frame_limit *l, unsigned n)
{
        for (; n > 0 && l->frames > 0; n--) {
                l->oldest = (l->oldest + l->frames - 1) % l->frames;
                l->expires_ms[l->oldest] = 0; /* The entry that was overwritten had expired. */
        }
}
