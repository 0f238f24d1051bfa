/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* members - the callbacks through which an election learns which nodes have a speaker. Pure: no I/O,
 * clock or logging. */
#include "common/base/base.h"

struct members {
        /* Returns true if a live speaker is known on @node. If the callback is nullptr, liveness is unknown:
         * every Node in the API is a candidate, and Nodes that are not Ready are used only as a last resort.
         * Every node must then run a speaker. */
        bool (*is_alive)(void *ctx, const char *node);
        void *ctx;
        /* Returns true if @node has a speaker, running or not. If the callback is nullptr, every Node has
         * one. */
        bool (*has_speaker)(void *ctx, const char *node);
        void *has_speaker_ctx;
};

static inline bool members_has_speaker(const struct members *m, const char *node)
{
        return !m->has_speaker || m->has_speaker(m->has_speaker_ctx, node);
}

static inline bool members_is_alive(const struct members *m, const char *node)
{
        return !m->is_alive || m->is_alive(m->ctx, node);
}
