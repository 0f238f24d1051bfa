/* SPDX-License-Identifier: Apache-2.0 */
/* Implements rtnl_parse.h. Pure: no I/O, clock or logging. */
#include "speaker/net/rtnl_parse.h"

#include <errno.h>
#include <string.h>

constexpr int ERRNO_MAX = 4095;

static void skip(struct rtnl_span *s, size_t len)
{
        const size_t step = MIN((size_t)RTA_ALIGN(len), s->len);

        s->p += step;
        s->len -= step;
}

static bool peek(void *ret, size_t size, struct rtnl_span s)
{
        if (s.len < size)
                return false;
        memcpy(ret, s.p, size);
        return true;
}

/* Takes an item of @len bytes, and stores what follows its header in @ret_payload. */
static bool take_item(struct rtnl_span *ret_payload, struct rtnl_span *s, size_t header_size, size_t len)
{
        if (len < header_size || len > s->len)
                return false;
        *ret_payload = (struct rtnl_span){ s->p + header_size, len - header_size };
        skip(s, len);
        return true;
}

bool rtnl_take(void *ret, size_t size, struct rtnl_span *s)
{
        if (!peek(ret, size, *s))
                return false;
        skip(s, size);
        return true;
}

bool rtnl_next_message(struct rtnl_message *ret, struct rtnl_span *s)
{
        if (!peek(&ret->header, sizeof(ret->header), *s))
                return false;
        return take_item(&ret->body, s, sizeof(ret->header), ret->header.nlmsg_len);
}

bool rtnl_next_attribute(struct rtnl_attribute *ret, struct rtnl_span *s)
{
        struct rtattr header;

        if (!peek(&header, sizeof(header), *s))
                return false;
        ret->type = header.rta_type & NLA_TYPE_MASK;
        return take_item(&ret->value, s, sizeof(header), header.rta_len);
}

struct rtnl_span rtnl_find(struct rtnl_span attributes, unsigned type)
{
        for (struct rtnl_attribute a; rtnl_next_attribute(&a, &attributes);)
                if (a.type == type)
                        return a.value;
        return (struct rtnl_span){ attributes.p, 0 };
}

uint32_t rtnl_u32(struct rtnl_span value)
{
        uint32_t number = 0;

        if (value.len == sizeof(number))
                memcpy(&number, value.p, sizeof(number));
        return number;
}

struct ip rtnl_ip(struct rtnl_span value)
{
        struct ip ip = { .family = IP_NONE };

        if (value.len != 4 && value.len != 16)
                return ip;
        ip.family = value.len == 4 ? IP_V4 : IP_V6;
        memcpy(ip.b, value.p, value.len);
        return ip;
}

int rtnl_result(const struct rtnl_message *m)
{
        const bool is_done = m->header.nlmsg_type == NLMSG_DONE;
        int code = 0;

        if (!is_done && m->header.nlmsg_type != NLMSG_ERROR)
                return 0;
        (void)peek(&code, sizeof(code), m->body); /* Without a code, it stays 0. */
        if (code < 0 && code >= -ERRNO_MAX)
                return code;
        return is_done ? 1 : -EPROTO;
}

static struct ip gateway_in(struct rtnl_span attributes)
{
        const struct rtnl_span via = rtnl_find(attributes, RTA_VIA);

        if (via.len > sizeof(struct rtvia))
                return rtnl_ip(
                        (struct rtnl_span){ via.p + sizeof(struct rtvia), via.len - sizeof(struct rtvia) });
        return rtnl_ip(rtnl_find(attributes, RTA_GATEWAY));
}

void rtnl_each_next_hop(
        struct rtnl_span attributes, void (*fn)(void *ctx, const struct rtnl_next_hop *hop), void *ctx)
{
        struct rtnl_span hops = rtnl_find(attributes, RTA_MULTIPATH), payload;
        const unsigned ifindex = rtnl_u32(rtnl_find(attributes, RTA_OIF));
        struct rtnexthop header;

        if (ifindex != 0)
                fn(ctx, &(struct rtnl_next_hop){ gateway_in(attributes), ifindex, false, false });
        while (peek(&header, sizeof(header), hops) &&
                take_item(&payload, &hops, sizeof(header), header.rtnh_len))
                fn(ctx,
                        &(struct rtnl_next_hop){ gateway_in(payload), (unsigned)header.rtnh_ifindex,
                                header.rtnh_flags & RTNH_F_DEAD, header.rtnh_flags & RTNH_F_LINKDOWN });
}
