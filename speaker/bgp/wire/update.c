/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and checks the UPDATE message. Pure: no I/O, clock or logging. */
#include "speaker/bgp/wire/update.h"

#include <string.h>

constexpr int ORIGIN_IGP = 0;
constexpr int AS_SEQUENCE = 2;
/* The transitive type, because FRR 10 ignores the other. */
constexpr int LINK_BANDWIDTH = 0x0004;
/* 1 Mbit/s in bytes per second. Only the ratio between the nodes matters. */
constexpr float BANDWIDTH_PER_WEIGHT = 125000.0f;
/* A route of last resort must lose against that of a standby site too. Over eBGP it therefore has more prepends than
 * asPathPrepend allows, and RFC 8326's community. Over iBGP it has the lowest LOCAL_PREF, and a MED because that
 * LOCAL_PREF is the default in native mode. */
constexpr int LAST_RESORT_PREPENDS = 11;
constexpr int LAST_RESORT_MED = 1000;
constexpr unsigned GRACEFUL_SHUTDOWN = 0xffff0000u;
/* The header, both length fields, and an MP_REACH_NLRI with two next hops and no prefix. */
constexpr int OVERHEAD_MAX = BGP_HEADER_LEN + 4 + 41;

enum { OPTIONAL = 0x80, TRANSITIVE = 0x40, EXTENDED_LENGTH = 0x10 };

enum {
        ORIGIN = 1,
        AS_PATH = 2,
        NEXT_HOP = 3,
        MULTI_EXIT_DISC = 4,
        LOCAL_PREF = 5,
        COMMUNITIES = 8,
        MP_REACH_NLRI = 14,
        MP_UNREACH_NLRI = 15,
        EXTENDED_COMMUNITIES = 16,
        AS4_PATH = 17,
        LARGE_COMMUNITY = 32,
};

static void put_attribute_header(struct buf *out, uint8_t flags, uint8_t type, size_t len)
{
        bool is_long = len > UINT8_MAX;

        bgp_put(out, 1, is_long ? flags | EXTENDED_LENGTH : flags);
        bgp_put(out, 1, type);
        bgp_put(out, is_long ? 2 : 1, len);
}

static void put_as_path(struct buf *out, uint8_t type, size_t as_octets, uint32_t asn, size_t length)
{
        put_attribute_header(
                out, type == AS_PATH ? TRANSITIVE : OPTIONAL | TRANSITIVE, type, 2 + length * as_octets);
        bgp_put(out, 1, AS_SEQUENCE);
        bgp_put(out, 1, length);
        for (size_t i = 0; i < length; i++)
                bgp_put(out, as_octets, asn);
}

static void put_communities(struct buf *out, uint8_t type, const uint32_t *numbers, size_t n)
{
        if (n == 0)
                return;
        put_attribute_header(out, OPTIONAL | TRANSITIVE, type, 4 * n);
        for (size_t i = 0; i < n; i++)
                bgp_put(out, 4, numbers[i]);
}

static void put_communities_with_shutdown(struct buf *out, const struct bgp_attributes *a)
{
        uint32_t numbers[BGP_ATTRIBUTES_COMMUNITIES_MAX + 1];
        size_t n = 0;

        for (size_t i = 0; i < a->n_communities; i++)
                if (a->communities[i] != GRACEFUL_SHUTDOWN)
                        numbers[n++] = a->communities[i];
        numbers[n++] = GRACEFUL_SHUTDOWN;
        put_communities(out, COMMUNITIES, numbers, n);
}

static void put_number(struct buf *out, uint8_t flags, uint8_t type, uint32_t value)
{
        put_attribute_header(out, flags, type, 4);
        bgp_put(out, 4, value);
}

/* Appends MULTI_EXIT_DISC and LOCAL_PREF. */
static void put_preferences(struct buf *out, const struct bgp_path *path, const struct bgp_attributes *a)
{
        const bool is_internal_last_resort = path->is_internal && a->is_last_resort;

        if (is_internal_last_resort) {
                put_number(out, OPTIONAL, MULTI_EXIT_DISC, LAST_RESORT_MED);
                put_number(out, TRANSITIVE, LOCAL_PREF, 0);
                return;
        }
        if (path->has_med)
                put_number(out, OPTIONAL, MULTI_EXIT_DISC, 0);
        if (path->is_internal)
                put_number(out, TRANSITIVE, LOCAL_PREF,
                        a->local_pref > 0 ? a->local_pref : path->default_local_pref);
}

static void put_link_bandwidth(struct buf *out, uint32_t asn, uint32_t weight)
{
        float bandwidth = (float)weight * BANDWIDTH_PER_WEIGHT;
        uint32_t ieee754;

        memcpy(&ieee754, &bandwidth, sizeof(ieee754));
        put_attribute_header(out, OPTIONAL | TRANSITIVE, EXTENDED_COMMUNITIES, 8);
        bgp_put(out, 2, LINK_BANDWIDTH);
        bgp_put(out, 2, bgp_two_octet_as(asn));
        bgp_put(out, 4, ieee754);
}

/* Appends all attributes but MP_REACH_NLRI, in the order of their types. */
static void put_attributes(struct buf *out, const struct bgp_path *path, const struct bgp_attributes *a)
{
        bool needs_as4_path = !path->is_internal && !path->four_octet_as && path->asn > UINT16_MAX;
        const bool is_external_last_resort = !path->is_internal && a->is_last_resort;
        const size_t path_length =
                1 + (size_t)a->prepends + (is_external_last_resort ? LAST_RESORT_PREPENDS : 0);

        put_attribute_header(out, TRANSITIVE, ORIGIN, 1);
        bgp_put(out, 1, ORIGIN_IGP);
        if (path->is_internal)
                put_attribute_header(out, TRANSITIVE, AS_PATH, 0);
        else if (path->four_octet_as)
                put_as_path(out, AS_PATH, 4, path->asn, path_length);
        else
                put_as_path(out, AS_PATH, 2, bgp_two_octet_as(path->asn), path_length);
        if (path->next_hop.address.family == IP_V4) {
                put_attribute_header(out, TRANSITIVE, NEXT_HOP, 4);
                buf_add(out, path->next_hop.address.b, 4);
        }
        put_preferences(out, path, a);
        if (is_external_last_resort)
                put_communities_with_shutdown(out, a);
        else
                put_communities(out, COMMUNITIES, a->communities, a->n_communities);
        if (a->weight > 0)
                put_link_bandwidth(out, path->asn, a->weight);
        if (needs_as4_path)
                put_as_path(out, AS4_PATH, 4, path->asn, path_length);
        put_communities(out, LARGE_COMMUNITY, a->large_communities, 3 * a->n_large_communities);
}

void bgp_update_begin(struct bgp_update *u, enum bgp_afi afi, const struct bgp_path *path,
        const struct bgp_attributes *attributes)
{
        *u = (struct bgp_update){ .afi = afi };
        if (!attributes)
                return;
        assert(path->next_hop.address.family != IP_NONE);
        assert(attributes->n_communities <= BGP_ATTRIBUTES_COMMUNITIES_MAX);
        assert(attributes->n_large_communities <= BGP_ATTRIBUTES_LARGE_COMMUNITIES_MAX);
        u->next_hop = &path->next_hop;
        put_attributes(&u->attributes, path, attributes);
}

bool bgp_update_add(struct bgp_update *u, const struct ip_prefix *prefix)
{
        size_t octets = (prefix->len + 7u) / 8;

        assert(bgp_afi_of(&prefix->ip) == u->afi);
        if (OVERHEAD_MAX + u->attributes.len + u->prefixes.len + 1 + octets > BGP_MESSAGE_MAX)
                return false;
        bgp_put(&u->prefixes, 1, prefix->len);
        buf_add(&u->prefixes, prefix->ip.b, octets);
        return true;
}

static void append(struct buf *out, const struct buf *part)
{
        buf_add(out, buf_str(part), part->len);
}

static void put_ipv4_withdrawal(struct buf *out, const struct bgp_update *u)
{
        bgp_put(out, 2, u->prefixes.len);
        append(out, &u->prefixes);
        bgp_put(out, 2, 0); /* Total Path Attribute Length */
}

static void put_ipv4_announcement(struct buf *out, const struct bgp_update *u)
{
        bgp_put(out, 2, 0); /* Withdrawn Routes Length */
        bgp_put(out, 2, u->attributes.len);
        append(out, &u->attributes);
        append(out, &u->prefixes);
}

static void put_ipv6_next_hop(struct buf *out, const struct bgp_next_hop *next_hop)
{
        struct bgp_length_field length = bgp_length_begin(out, 1);

        buf_add(out, next_hop->address.b, 16);
        if (next_hop->link_local.family == IP_V6)
                buf_add(out, next_hop->link_local.b, 16);
        bgp_length_end(out, length);
        bgp_put(out, 1, 0); /* Reserved */
}

/* The attribute with the prefixes comes first (RFC 7606 section 5.1). */
static void put_multiprotocol(struct buf *out, const struct bgp_update *u)
{
        CLEANUP(buf_fini) struct buf value = {};
        struct bgp_length_field attributes;

        bgp_put(&value, 2, u->afi);
        bgp_put(&value, 1, BGP_SAFI_UNICAST);
        if (u->next_hop)
                put_ipv6_next_hop(&value, u->next_hop);
        append(&value, &u->prefixes);

        bgp_put(out, 2, 0); /* Withdrawn Routes Length */
        attributes = bgp_length_begin(out, 2);
        put_attribute_header(out, OPTIONAL, u->next_hop ? MP_REACH_NLRI : MP_UNREACH_NLRI, value.len);
        append(out, &value);
        append(out, &u->attributes);
        bgp_length_end(out, attributes);
}

void bgp_update_end(struct bgp_update *u, struct buf *out)
{
        bool has_ipv6 = u->afi == BGP_AFI_IPV6 || (u->next_hop && u->next_hop->address.family == IP_V6);
        size_t start = bgp_message_begin(out, BGP_UPDATE);

        if (has_ipv6)
                put_multiprotocol(out, u);
        else if (u->next_hop)
                put_ipv4_announcement(out, u);
        else
                put_ipv4_withdrawal(out, u);
        bgp_message_end(out, start);
        buf_fini(&u->attributes);
        buf_fini(&u->prefixes);
}

int bgp_update_check(struct bgp_reader body, struct bgp_error *e)
{
        (void)bgp_read_sized(&body, 2); /* Withdrawn Routes */
        (void)bgp_read_sized(&body, 2); /* Path Attributes */
        if (body.overrun)
                return bgp_error_set(e, BGP_ERROR_MALFORMED_ATTRIBUTE_LIST, nullptr, 0);
        return 0;
}
