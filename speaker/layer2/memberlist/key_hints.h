/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* key_hints - remembers which key variant each peer last encrypted with. Pure: no I/O, clock or logging.
 *
 * A peer may know only the key that is staged to become the primary key, or only the SHA-256 variant of a key
 * (see keyring.h), so messages to it use the variant that it last sent. The table has a fixed size. A peer
 * that was evicted is sent the default variant until it sends again. */
#include "common/base/ip.h"

constexpr int KEY_HINTS_SLOTS = 2048;

struct key_hints {
        struct {
                struct ip ip; /* IP_NONE: the slot is free */
                unsigned variant;
        } peers[KEY_HINTS_SLOTS]; /* hash table with a short linear probe */
};

/* Records the key variant of a message received from @from. @variant is a combination of
 * KEYRING_VARIANT_SHA256 and KEYRING_VARIANT_NEXT, or 0 for the default. */
void key_hints_record(struct key_hints *hints, const struct ip *from, unsigned variant);
unsigned key_hints_lookup(const struct key_hints *hints, const struct ip *to);
