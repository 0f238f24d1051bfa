/* SPDX-License-Identifier: Apache-2.0 */
/* The message header, and the messages that have only fixed fields. Pure: no I/O, clock or logging. */
#include "speaker/bgp/wire/message.h"

#include <string.h>

constexpr int LENGTH_AT = 16;
constexpr int TYPE_AT = 18;

static const uint8_t marker[16] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
        0xff, 0xff, 0xff, 0xff };

static bool is_valid_length(enum bgp_message_type type, size_t length)
{
        static const uint8_t shortest[] = {
                [BGP_OPEN] = 29, [BGP_UPDATE] = 23, [BGP_NOTIFICATION] = 21, [BGP_ROUTE_REFRESH] = 23
        };

        if (type == BGP_KEEPALIVE)
                return length == BGP_HEADER_LEN;
        return length >= shortest[type] && length <= BGP_MESSAGE_MAX;
}

/* Returns the length of the message, or ERR_MALFORMED (RFC 4271 section 6.1). */
static int check_header(const uint8_t header[static BGP_HEADER_LEN], struct bgp_error *e)
{
        int length = header[LENGTH_AT] << 8 | header[LENGTH_AT + 1];
        uint8_t type = header[TYPE_AT];
        bool is_known = type >= BGP_OPEN && type <= BGP_ROUTE_REFRESH;

        if (memcmp(header, marker, sizeof(marker)) != 0)
                return bgp_error_set(e, BGP_ERROR_NOT_SYNCHRONIZED, nullptr, 0);
        if (!is_known)
                return bgp_error_set(e, BGP_ERROR_BAD_MESSAGE_TYPE, &type, 1);
        if (!is_valid_length(type, (size_t)length))
                return bgp_error_set(e, BGP_ERROR_BAD_MESSAGE_LENGTH, header + LENGTH_AT, 2);
        return length;
}

/* Returns whether @f holds @len octets, after taking what is missing from @input. */
static bool fill(struct bgp_framer *f, struct bgp_reader *input, size_t len)
{
        struct bgp_reader part;

        assert(len <= sizeof(f->octets));
        if (f->len >= len)
                return true;
        part = bgp_read_part(input, MIN(len - f->len, input->len));
        memcpy(f->octets + f->len, part.p, part.len);
        f->len += part.len;
        return f->len == len;
}

int bgp_framer_next(
        struct bgp_framer *f, struct bgp_reader *input, struct bgp_message *ret, struct bgp_error *e)
{
        int length;

        if (!fill(f, input, BGP_HEADER_LEN))
                return 0;
        length = check_header(f->octets, e);
        if (length < 0)
                return length;
        if (!fill(f, input, (size_t)length))
                return 0;
        ret->type = f->octets[TYPE_AT];
        ret->body = (struct bgp_reader){ .p = f->octets + BGP_HEADER_LEN, .len = f->len - BGP_HEADER_LEN };
        f->len = 0;
        return 1;
}

size_t bgp_message_begin(struct buf *out, enum bgp_message_type type)
{
        size_t start = out->len;

        buf_add(out, marker, sizeof(marker));
        bgp_put(out, 2, 0);
        bgp_put(out, 1, type);
        return start;
}

void bgp_message_end(struct buf *out, size_t start)
{
        assert(out->len - start <= BGP_MESSAGE_MAX);
        bgp_put_at(out, start + LENGTH_AT, 2, out->len - start);
}

void bgp_keepalive_encode(struct buf *out)
{
        bgp_message_end(out, bgp_message_begin(out, BGP_KEEPALIVE));
}

void bgp_notification_encode(struct buf *out, const struct bgp_error *e)
{
        size_t start = bgp_message_begin(out, BGP_NOTIFICATION);

        bgp_put(out, 2, e->code);
        buf_add(out, e->data, e->data_len);
        bgp_message_end(out, start);
}

struct bgp_error bgp_notification_decode(struct bgp_reader body)
{
        uint32_t code = bgp_read(&body, 2);
        bool wraps_another = code == BGP_CEASE_HARD_RESET && body.len >= 2;
        struct bgp_error e;

        if (wraps_another)
                code = bgp_read(&body, 2);
        (void)bgp_error_set(&e, (uint16_t)code, body.p, body.len);
        return e;
}

unsigned bgp_route_refresh_decode(struct bgp_reader body)
{
        uint32_t afi = bgp_read(&body, 2);
        uint32_t subtype = bgp_read(&body, 1);

        if (subtype != 0) /* RFC 7313 uses the other values for markers, which request nothing. */
                return 0;
        return bgp_unicast_afi(afi, bgp_read(&body, 1));
}

unsigned bgp_unicast_afi(uint32_t afi, uint32_t safi)
{
        bool is_ip = afi == BGP_AFI_IPV4 || afi == BGP_AFI_IPV6;

        return is_ip && safi == BGP_SAFI_UNICAST ? afi : 0;
}

enum bgp_afi bgp_afi_of(const struct ip *ip)
{
        return ip->family == IP_V4 ? BGP_AFI_IPV4 : BGP_AFI_IPV6;
}

uint16_t bgp_two_octet_as(uint32_t asn)
{
        return asn > UINT16_MAX ? BGP_AS_TRANS : (uint16_t)asn;
}
