/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgp_trace.h. */
#include "test/lib/speaker/bgp_trace.h"

#include <check.h>
#include <string.h>

#include "test/lib/literal.h"

enum { EXTENDED_LENGTH = 0x10, MP_REACH_NLRI = 14, MP_UNREACH_NLRI = 15 };

static unsigned add_prefixes(struct bgp_trace *t, char sign, enum ip_family family, struct bgp_reader list)
{
        unsigned n = 0;

        for (; list.len > 0; n++) {
                uint32_t len = bgp_read(&list, 1);
                struct bgp_reader octets = bgp_read_part(&list, (len + 7) / 8);
                struct ip ip = { .family = family };
                char text[IP_TEXT_MAX];

                ck_assert(!list.overrun && len <= ip_bits(&ip));
                memcpy(ip.b, octets.p, octets.len);
                buf_addf(&t->text, "%c%s/%u", sign, ip_format(&ip, text), len);
        }
        return n;
}

static void add_multiprotocol(struct bgp_trace *t, uint32_t type, struct bgp_reader value)
{
        enum ip_family family = bgp_read(&value, 2) == BGP_AFI_IPV4 ? IP_V4 : IP_V6;

        ck_assert_uint_eq(bgp_read(&value, 1), BGP_SAFI_UNICAST);
        if (type == MP_REACH_NLRI) {
                (void)bgp_read_sized(&value, 1);
                (void)bgp_read(&value, 1);
                t->announced += add_prefixes(t, '+', family, value);
        } else if (value.len > 0) {
                t->withdrawn += add_prefixes(t, '-', family, value);
        } else {
                buf_addf(&t->text, "EOR%d", family);
        }
}

static void add_update(struct bgp_trace *t, struct bgp_reader body)
{
        struct bgp_reader attributes;

        t->updates++;
        if (body.len == 4)
                buf_adds(&t->text, "EOR4");
        t->withdrawn += add_prefixes(t, '-', IP_V4, bgp_read_sized(&body, 2));
        attributes = bgp_read_sized(&body, 2);
        while (attributes.len > 0) {
                uint32_t flags = bgp_read(&attributes, 1);
                uint32_t type = bgp_read(&attributes, 1);
                struct bgp_reader value = bgp_read_sized(&attributes, flags & EXTENDED_LENGTH ? 2 : 1);

                if (type == MP_REACH_NLRI || type == MP_UNREACH_NLRI)
                        add_multiprotocol(t, type, value);
        }
        ck_assert(!attributes.overrun && !body.overrun);
        t->announced += add_prefixes(t, '+', IP_V4, body);
}

void bgp_trace_add(struct bgp_trace *t, const void *data, size_t len)
{
        struct bgp_reader input = { .p = data, .len = len };
        struct bgp_message m;
        struct bgp_error e;
        int r;

        while ((r = bgp_framer_next(&t->framer, &input, &m, &e)) > 0) {
                if (t->text.len > 0)
                        buf_addc(&t->text, ' ');
                if (m.type == BGP_OPEN) {
                        ck_assert_int_eq(bgp_open_decode(&t->open, m.body, &e), 0);
                        buf_adds(&t->text, "OPEN");
                } else if (m.type == BGP_NOTIFICATION) {
                        t->notification = bgp_notification_decode(m.body);
                        buf_addf(&t->text, "NOTIFICATION(%d/%d)", m.body.p[0], m.body.p[1]);
                } else if (m.type == BGP_UPDATE) {
                        add_update(t, m.body);
                } else {
                        ck_assert_int_eq(m.type, BGP_KEEPALIVE);
                        buf_adds(&t->text, "KEEPALIVE");
                }
        }
        ck_assert_int_eq(r, 0);
}

struct ip_prefix bgp_test_prefix(const char *text)
{
        struct ip_prefix prefix;

        ck_assert_int_eq(ip_prefix_parse(&prefix, text, nullptr), 0);
        return prefix;
}

struct ip_prefix bgp_test_host_route(unsigned number)
{
        return (struct ip_prefix){ ip_from_u128(IP_V4, (struct u128){ .lo = 0x0a000000u + number }), 32 };
}

struct bgp_settings bgp_test_settings(void)
{
        return (struct bgp_settings){ .address = literal_ip("192.0.2.1"),
                .port = 179,
                .my_asn = 64500,
                .peer_asn = 64501,
                .restart = BGP_RESTART_DEFAULT,
                .restart_time_s = 15 };
}

struct bgp_open bgp_test_router_open(void)
{
        return (struct bgp_open){ .asn = 64501,
                .hold_time_s = 180,
                .identifier = 0xc0000201,
                .capabilities = { .multiprotocol = true,
                        .families = BGP_AFI_IPV4 | BGP_AFI_IPV6,
                        .route_refresh = true,
                        .extended_next_hop = true,
                        .four_octet_as = true,
                        .graceful_restart = true } };
}
