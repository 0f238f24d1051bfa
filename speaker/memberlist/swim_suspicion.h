/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_suspicion - how long a suspected member has to answer for itself (Lifeguard). Pure.
 * The more members confirm the suspicion, the shorter. Source: memberlist's suspicion.go, util.go. */
#include "speaker/memberlist/tuning.h"

#define SUSPICION_CONFIRM_MAX \
        16 /* confirmations that are told apart; memberlist's profiles ask for 2 and 4 */

struct swim_suspicion {
        uint64_t since_ms;
        uint32_t min_ms, max_ms;
        unsigned wanted, confirmed; /* of others than the first accuser */
        uint64_t from[SUSPICION_CONFIRM_MAX + 1]; /* hashes of names; the first accuser's first */
};

/* @members: all that are known, ourselves and the dead included. */
void swim_suspicion_init(
        struct swim_suspicion *ret, const struct tuning *t, size_t members, uint64_t from, uint64_t now_ms);
bool swim_suspicion_confirm(struct swim_suspicion *s, uint64_t from); /* true: that was news */
uint64_t swim_suspicion_ends(const struct swim_suspicion *s); /* ms; may lie in the past */
/* The whole time that is given after @confirmed of @wanted. */
uint64_t swim_suspicion_ms(uint32_t min_ms, uint32_t max_ms, unsigned wanted, unsigned confirmed);
