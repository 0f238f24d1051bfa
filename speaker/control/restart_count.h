/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ringlives - how often this speaker has come back of late, so that one that crashes again and again is given its addresses
 * back later each time, as a node that stands still again and again is (duty_withhold()). A process that has ended remembers
 * nothing, so it is kept in a small file beside that of saved.h, which lives as long as the Pod:
 *
 *     metallb-speaker-starts 1 3 1735689600   version of the format, starts in a row, when the last one was (UTC)
 *
 * A file that is missing, broken or cannot be written means what no file means: the usual delay. */
#include "common/base/base.h"

#define RINGLIVES_REST_S 600 /* after so long without another start all is forgotten */
#define RINGLIVES_MAX_MS 300000u

/* Counts a start at @now_s (seconds of 1970), the first of all with @text NULL. Returns how many came in a row with it. */
unsigned ringlives_next(const char *text, uint64_t now_s);
/* The delay at the n-th start in a row: the first one is no return, and the second not yet one too many. */
uint32_t ringlives_delay(unsigned starts, uint32_t failback_ms);
/* Reads the file "<announced>.starts", counts, and writes it; @announced "": nothing is kept. */
unsigned ringlives_count(const char *announced, uint64_t now_s);
