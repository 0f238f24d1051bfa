/* SPDX-License-Identifier: Apache-2.0 */
/* Implements Lifeguard's suspicion timeout. Pure: no I/O, clock or logging.
 *
 * min = suspicion_mult * max(1, log10(members)) * probe_interval, and max = suspicion_max_mult * min.
 * Confirmations reduce the timeout from max to min on a logarithmic scale. */
#include "speaker/layer2/memberlist/swim/swim_suspicion.h"

#include <math.h>

void swim_suspicion_init(
        struct swim_suspicion *ret, const struct tuning *t, size_t members, uint64_t from, uint64_t now_ms)
{
        double scale = fmax(1.0, log10(fmax(1.0, (double)members)));
        uint64_t min = (uint64_t)t->suspicion_mult * (uint64_t)(scale * 1000) * t->probe_interval / 1000;
        uint64_t max = min * t->suspicion_max_mult;
        unsigned expected = t->suspicion_mult > 2 ? t->suspicion_mult - 2 : 0;

        /* There are too few other members to provide the expected number of confirmations. */
        if (members < (size_t)expected + 2)
                expected = 0;
        *ret = (struct swim_suspicion){
                .since_ms = now_ms,
                .min_ms = (uint32_t)MIN(min, UINT32_MAX),
                .max_ms = (uint32_t)MIN(max, UINT32_MAX),
                .expected = MIN(expected, SWIM_SUSPICION_CONFIRM_MAX),
                .from = { from },
        };
}

uint64_t swim_suspicion_timeout_ms(uint32_t min_ms, uint32_t max_ms, unsigned expected, unsigned confirmed)
{
        double frac, raw;

        if (expected < 1)
                return min_ms;
        frac = log((double)confirmed + 1) / log((double)expected + 1);
        raw = floor((double)max_ms - frac * ((double)max_ms - (double)min_ms));
        return raw < (double)min_ms ? min_ms : (uint64_t)raw;
}

bool swim_suspicion_confirm(struct swim_suspicion *s, uint64_t from)
{
        if (s->confirmed >= s->expected)
                return false;
        for (unsigned i = 0; i <= s->confirmed; i++)
                if (s->from[i] == from)
                        return false;
        s->from[++s->confirmed] = from;
        return true;
}

uint64_t swim_suspicion_deadline(const struct swim_suspicion *s)
{
        return s->since_ms + swim_suspicion_timeout_ms(s->min_ms, s->max_ms, s->expected, s->confirmed);
}
