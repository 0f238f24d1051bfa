/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* octets - reads and appends numbers in network byte order. Pure: no I/O, clock or logging. */
#include "common/base/buf.h"

/* A read past the end yields zero and sets @overrun, so a parser checks once, after its last read. */
struct bgp_reader {
        const uint8_t *p;
        size_t len;
        bool overrun;
};

uint32_t bgp_read(struct bgp_reader *r, size_t octets); /* Reads a number of 1 to 4 octets. */
struct bgp_reader bgp_read_part(struct bgp_reader *r, size_t len); /* The part is empty after an overrun. */
/* Reads a length of @length_octets, and then a part of that length. */
struct bgp_reader bgp_read_sized(struct bgp_reader *r, size_t length_octets);

void bgp_put(struct buf *out, size_t octets, size_t value); /* @value must fit into 1 to 4 octets. */
void bgp_put_at(struct buf *out, size_t at, size_t octets, size_t value); /* Overwrites a number. */

struct bgp_length_field {
        size_t at, octets;
};

/* Appends a length field, which bgp_length_end() sets to the number of octets that follow it. */
struct bgp_length_field bgp_length_begin(struct buf *out, size_t octets);
void bgp_length_end(struct buf *out, struct bgp_length_field field);
