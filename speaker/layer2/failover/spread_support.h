/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* spread_support - remembers a speaker that does not use spread groups (common/election/spread.h). Pure: no
 * I/O, clock or logging.
 *
 * Speakers must agree on the order of the candidates, so they use spread groups only if all of them do. The
 * member list alone would switch the groups on whenever the last such speaker restarts or its node is down,
 * and off again when it returns. So each speaker states NODE_META_SPREAD_WAITING until it has seen that speaker
 * with the feature, or has not seen it for an hour. The statement also reaches speakers that start meanwhile. */
#include "speaker/layer2/failover/timing.h"
#include "speaker/layer2/shared/node_meta.h"

struct spread_support { /* Zero-initialize before use. */
        uint64_t node; /* Hash of the name of the remembered speaker; 0 if there is none. */
        uint64_t forget_ms; /* When to forget that speaker; 0 while it is alive. */
};

/* Updates @s from the member list. @next returns the name and the statement of each other live speaker, and
 * then nullptr. Returns this speaker's statement. Call again at s->forget_ms, unless that is 0. */
enum node_meta_spread spread_support_update(struct spread_support *s,
        const char *(*next)(void *ctx, enum node_meta_spread *ret), void *ctx, uint64_t now_ms);
