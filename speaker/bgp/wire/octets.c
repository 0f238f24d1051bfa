/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and appends numbers in network byte order. Pure: no I/O, clock or logging. */
#include "speaker/bgp/wire/octets.h"

struct bgp_reader bgp_read_part(struct bgp_reader *r, size_t len)
{
        struct bgp_reader part = { .p = r->p };

        if (len > r->len) {
                r->overrun = true;
                r->len = 0;
                return part;
        }
        part.len = len;
        r->p += len;
        r->len -= len;
        return part;
}

uint32_t bgp_read(struct bgp_reader *r, size_t octets)
{
        struct bgp_reader part = bgp_read_part(r, octets);
        uint32_t value = 0;

        for (size_t i = 0; i < part.len; i++)
                value = value << 8 | part.p[i];
        return value;
}

struct bgp_reader bgp_read_sized(struct bgp_reader *r, size_t length_octets)
{
        return bgp_read_part(r, bgp_read(r, length_octets));
}

void bgp_put_at(struct buf *out, size_t at, size_t octets, size_t value)
{
        assert(at + octets <= out->len);
        for (size_t i = octets; i > 0; i--) {
                out->p[at + i - 1] = (char)(value & 0xff);
                value >>= 8;
        }
        assert(value == 0);
}

void bgp_put(struct buf *out, size_t octets, size_t value)
{
        static const uint8_t zeros[4];

        assert(octets <= sizeof(zeros));
        buf_add(out, zeros, octets);
        bgp_put_at(out, out->len - octets, octets, value);
}

struct bgp_length_field bgp_length_begin(struct buf *out, size_t octets)
{
        struct bgp_length_field field = { out->len, octets };

        bgp_put(out, octets, 0);
        return field;
}

void bgp_length_end(struct buf *out, struct bgp_length_field field)
{
        bgp_put_at(out, field.at, field.octets, out->len - field.at - field.octets);
}
