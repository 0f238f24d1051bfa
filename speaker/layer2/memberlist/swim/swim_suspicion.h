/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim_suspicion - computes how long a suspect member has to refute (Lifeguard). Pure: no I/O, clock or
 * logging.
 *
 * The timeout shrinks as more members confirm the suspicion. Source: memberlist's suspicion.go and
 * util.go. */
#include "speaker/layer2/memberlist/swim/tuning.h"

/* Maximum confirmations tracked. memberlist's profiles expect 2 (LAN) and 4 (WAN). */
constexpr int SWIM_SUSPICION_CONFIRM_MAX = 16;

struct swim_suspicion {
        uint64_t since_ms;
        uint32_t min_ms, max_ms;
        /* Confirmations expected and received, not counting the first accuser. */
        unsigned expected, confirmed;
        /* Name hashes of the accusers; from[0] is the first accuser. */
        uint64_t from[SWIM_SUSPICION_CONFIRM_MAX + 1];
};

/* @members is the number of known members, including the local member and dead members. */
void swim_suspicion_init(
        struct swim_suspicion *ret, const struct tuning *t, size_t members, uint64_t from, uint64_t now_ms);
/* Records a confirmation by @from. Returns true if it was new and was counted. */
bool swim_suspicion_confirm(struct swim_suspicion *s, uint64_t from);
/* Returns the expiry time in milliseconds, which may be in the past. */
uint64_t swim_suspicion_deadline(const struct swim_suspicion *s);
/* Returns the total suspicion timeout after @confirmed of @expected confirmations. */
uint64_t swim_suspicion_timeout_ms(uint32_t min_ms, uint32_t max_ms, unsigned expected, unsigned confirmed);
