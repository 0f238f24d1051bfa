/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the OPEN message. Pure: no I/O, clock or logging. */
#include "speaker/bgp/wire/open.h"

constexpr int BGP_VERSION = 4;
constexpr int PARAMETER_CAPABILITIES = 2;
constexpr int PARAMETER_EXTENDED = 255; /* RFC 9072 */
constexpr int RESTART_STATE = 0x8000;
constexpr int RESTART_TIME_MASK = 0x0fff;
constexpr int FORWARDING_STATE = 0x80;

enum {
        CAPABILITY_MULTIPROTOCOL = 1,
        CAPABILITY_ROUTE_REFRESH = 2,
        CAPABILITY_EXTENDED_NEXT_HOP = 5,
        CAPABILITY_GRACEFUL_RESTART = 64,
        CAPABILITY_FOUR_OCTET_AS = 65,
};

/* ---- encoding ---- */

static void put_type_and_length(struct buf *out, uint8_t type, size_t len)
{
        bgp_put(out, 1, type);
        bgp_put(out, 1, len);
}

static void put_multiprotocol(struct buf *out, unsigned families)
{
        for (unsigned afi = BGP_AFI_IPV4; afi <= BGP_AFI_IPV6; afi++) {
                if (!(families & afi))
                        continue;
                put_type_and_length(out, CAPABILITY_MULTIPROTOCOL, 4);
                bgp_put(out, 2, afi);
                bgp_put(out, 1, 0); /* Reserved */
                bgp_put(out, 1, BGP_SAFI_UNICAST);
        }
}

static void put_graceful_restart(struct buf *out, const struct bgp_capabilities *c)
{
        struct bgp_length_field length;

        bgp_put(out, 1, CAPABILITY_GRACEFUL_RESTART);
        length = bgp_length_begin(out, 1);
        bgp_put(out, 2, (c->restart_state ? RESTART_STATE : 0) | c->restart_time_s);
        for (unsigned afi = BGP_AFI_IPV4; afi <= BGP_AFI_IPV6; afi++) {
                if (!(c->families & afi))
                        continue;
                bgp_put(out, 2, afi);
                bgp_put(out, 1, BGP_SAFI_UNICAST);
                bgp_put(out, 1, FORWARDING_STATE);
        }
        bgp_length_end(out, length);
}

static void put_capabilities(struct buf *out, const struct bgp_open *open)
{
        const struct bgp_capabilities *c = &open->capabilities;

        put_multiprotocol(out, c->families);
        if (c->route_refresh)
                put_type_and_length(out, CAPABILITY_ROUTE_REFRESH, 0);
        if (c->extended_next_hop) {
                put_type_and_length(out, CAPABILITY_EXTENDED_NEXT_HOP, 6);
                bgp_put(out, 2, BGP_AFI_IPV4);
                bgp_put(out, 2, BGP_SAFI_UNICAST);
                bgp_put(out, 2, BGP_AFI_IPV6);
        }
        if (c->graceful_restart)
                put_graceful_restart(out, c);
        if (c->four_octet_as) {
                put_type_and_length(out, CAPABILITY_FOUR_OCTET_AS, 4);
                bgp_put(out, 4, open->asn);
        }
}

void bgp_open_encode(struct buf *out, const struct bgp_open *open)
{
        CLEANUP(buf_fini) struct buf capabilities = {};
        size_t start = bgp_message_begin(out, BGP_OPEN);
        struct bgp_length_field parameters;

        bgp_put(out, 1, BGP_VERSION);
        bgp_put(out, 2, bgp_two_octet_as(open->asn));
        bgp_put(out, 2, open->hold_time_s);
        bgp_put(out, 4, open->identifier);
        parameters = bgp_length_begin(out, 1);
        put_capabilities(&capabilities, open);
        if (capabilities.len > 0) {
                put_type_and_length(out, PARAMETER_CAPABILITIES, capabilities.len);
                buf_add(out, capabilities.p, capabilities.len);
        }
        bgp_length_end(out, parameters);
        bgp_message_end(out, start);
}

struct bgp_error bgp_open_missing_families(unsigned families)
{
        CLEANUP(buf_fini) struct buf data = {};
        struct bgp_error e;

        put_multiprotocol(&data, families);
        (void)bgp_error_set(&e, BGP_ERROR_UNSUPPORTED_CAPABILITY, data.p, data.len);
        return e;
}

/* ---- decoding ---- */

static void read_multiprotocol(struct bgp_capabilities *c, struct bgp_reader *value)
{
        uint32_t afi = bgp_read(value, 2);

        (void)bgp_read(value, 1); /* Reserved */
        c->multiprotocol = true;
        c->families |= bgp_unicast_afi(afi, bgp_read(value, 1));
}

static void read_extended_next_hop(struct bgp_capabilities *c, struct bgp_reader value)
{
        while (value.len > 0) {
                uint32_t afi = bgp_read(&value, 2);
                uint32_t safi = bgp_read(&value, 2);
                uint32_t next_hop_afi = bgp_read(&value, 2);

                if (bgp_unicast_afi(afi, safi) == BGP_AFI_IPV4)
                        c->extended_next_hop |= next_hop_afi == BGP_AFI_IPV6;
        }
}

/* The families that follow concern only the router's own restart. */
static void read_graceful_restart(struct bgp_capabilities *c, struct bgp_reader value)
{
        uint32_t flags_and_time = bgp_read(&value, 2);

        c->graceful_restart = true;
        c->restart_state = flags_and_time & RESTART_STATE;
        c->restart_time_s = flags_and_time & RESTART_TIME_MASK;
}

/* Returns false if the list is truncated, or a capability on which the session depends. MetalLB's native mode
 * skips the others, so their content is no reason to refuse a router. */
static bool read_capabilities(struct bgp_open *open, struct bgp_reader list)
{
        struct bgp_capabilities *c = &open->capabilities;

        while (list.len > 0) {
                uint32_t code = bgp_read(&list, 1);
                struct bgp_reader value = bgp_read_sized(&list, 1);

                switch (code) {
                case CAPABILITY_MULTIPROTOCOL: read_multiprotocol(c, &value); break;
                case CAPABILITY_ROUTE_REFRESH: c->route_refresh = true; break;
                case CAPABILITY_EXTENDED_NEXT_HOP: read_extended_next_hop(c, value); break;
                case CAPABILITY_GRACEFUL_RESTART: read_graceful_restart(c, value); break;
                case CAPABILITY_FOUR_OCTET_AS:
                        c->four_octet_as = true;
                        open->asn = bgp_read(&value, 4);
                        break;
                default: break;
                }
                if (value.overrun)
                        return false;
        }
        return !list.overrun;
}

/* @body starts at the Optional Parameters Length. */
static int read_parameters(struct bgp_open *open, struct bgp_reader body, struct bgp_error *e)
{
        bool is_extended = body.len >= 4 && body.p[0] != 0 && body.p[1] == PARAMETER_EXTENDED;
        size_t length_octets = is_extended ? 2 : 1;
        size_t length;

        if (is_extended)
                (void)bgp_read(&body, 2);
        length = bgp_read(&body, length_octets);
        if (length != body.len)
                return bgp_error_set(e, BGP_ERROR_MALFORMED_OPEN, nullptr, 0);
        while (body.len > 0) {
                uint32_t type = bgp_read(&body, 1);
                struct bgp_reader value = bgp_read_sized(&body, length_octets);

                if (body.overrun)
                        return bgp_error_set(e, BGP_ERROR_MALFORMED_OPEN, nullptr, 0);
                if (type != PARAMETER_CAPABILITIES)
                        return bgp_error_set(e, BGP_ERROR_UNSUPPORTED_PARAMETER, nullptr, 0);
                if (!read_capabilities(open, value))
                        return bgp_error_set(e, BGP_ERROR_MALFORMED_OPEN, nullptr, 0);
        }
        return 0;
}

int bgp_open_decode(struct bgp_open *ret, struct bgp_reader body, struct bgp_error *e)
{
        static const uint8_t supported_version[] = { 0, BGP_VERSION };
        struct bgp_open open = {};
        bool is_hold_time_valid;

        if (bgp_read(&body, 1) != BGP_VERSION)
                return bgp_error_set(e, BGP_ERROR_UNSUPPORTED_VERSION, supported_version, 2);
        open.asn = bgp_read(&body, 2);
        open.hold_time_s = (uint16_t)bgp_read(&body, 2);
        open.identifier = bgp_read(&body, 4);
        if (read_parameters(&open, body, e) < 0)
                return ERR_MALFORMED;
        if (open.asn == 0) /* RFC 7607 */
                return bgp_error_set(e, BGP_ERROR_BAD_PEER_AS, nullptr, 0);
        is_hold_time_valid = open.hold_time_s == 0 || open.hold_time_s >= 3;
        if (!is_hold_time_valid)
                return bgp_error_set(e, BGP_ERROR_UNACCEPTABLE_HOLD_TIME, nullptr, 0);
        if (open.identifier == 0) /* RFC 6286 */
                return bgp_error_set(e, BGP_ERROR_BAD_IDENTIFIER, nullptr, 0);
        *ret = open;
        return 0;
}
