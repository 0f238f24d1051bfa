/* SPDX-License-Identifier: Apache-2.0 */
/* Implements router_advert.h. */
#include "speaker/bgp/net/router_advert.h"

#include <netinet/icmp6.h>
#include <string.h>

constexpr size_t HEADER_LEN = sizeof(struct nd_router_advert);
constexpr int SETTINGS_AT = 4; /* The hop limit, flags and times follow the type, code and checksum. */
constexpr unsigned OPTION_UNIT = 8;
constexpr int ROUTER_FRESH_MS = 30000;

size_t router_advert_build(uint8_t out[static ROUTER_ADVERT_MAX], const uint8_t *mac)
{
        uint8_t *option = out + HEADER_LEN;

        memset(out, 0, ROUTER_ADVERT_MAX);
        out[0] = ND_ROUTER_ADVERT;
        if (!mac)
                return HEADER_LEN;
        option[0] = ND_OPT_SOURCE_LINKADDR;
        option[1] = 1;
        memcpy(option + 2, mac, 6);
        return HEADER_LEN + OPTION_UNIT;
}

static bool has_whole_options(const struct datagram *d)
{
        size_t at = HEADER_LEN;

        while (at + OPTION_UNIT <= d->len) {
                const size_t units = d->bytes[at + 1];

                if (units == 0)
                        return false;
                at += units * OPTION_UNIT;
        }
        return at == d->len;
}

bool router_advert_is_valid(const struct datagram *d)
{
        const bool is_from_link = d->ttl == DATAGRAM_TTL && ip_is_link_local(&d->from);
        const bool has_header = d->len >= HEADER_LEN && d->bytes[0] == ND_ROUTER_ADVERT && d->bytes[1] == 0;

        return is_from_link && has_header && has_whole_options(d);
}

static bool is_like_own(const struct datagram *d)
{
        static const uint8_t unspecified[HEADER_LEN - SETTINGS_AT];

        return memcmp(d->bytes + SETTINGS_AT, unspecified, sizeof(unspecified)) == 0;
}

void router_choice_update(struct router_choice *c, const struct datagram *d, uint64_t now_ms)
{
        const bool has_fresh_router = c->ip.family != IP_NONE && now_ms - c->heard_ms < ROUTER_FRESH_MS;
        const bool is_other_node = has_fresh_router && !ip_equal(&c->ip, &d->from) && is_like_own(d);

        if (!is_other_node)
                *c = (struct router_choice){ .ip = d->from, .heard_ms = now_ms };
}
