/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ip_index - finds the IP ranges that overlap a given one, among ranges that may overlap each other. A search takes
 * logarithmic time for each range that it finds. Pure: no I/O, clock or logging. */
#include "common/base/ip.h"

struct ip_index { /* All zero when empty. */
        struct ip_index_entry *v;
        size_t n, cap;
};

/* Borrows @range. Add all ranges, and then call ip_index_seal(). */
void ip_index_add(struct ip_index *index, const struct ip_range *range, const void *owner);
void ip_index_seal(struct ip_index *index);
void ip_index_fini(struct ip_index *index); /* Usable with CLEANUP(). */

/* Calls @fn once for each range that overlaps @range, in no defined order. */
void ip_index_each_overlap(const struct ip_index *index, const struct ip_range *range,
        void (*fn)(void *ctx, const void *owner), void *ctx);
