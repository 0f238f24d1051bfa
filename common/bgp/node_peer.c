/* SPDX-License-Identifier: Apache-2.0 */
/* Implements node_peer.h. */
#include "common/bgp/node_peer.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

struct bgpconf_peer_copy {
        struct bgpconf_entry entry;
        struct bgppeer spec; /* Borrows all its texts and lists. */
};

struct bgpconf_node_reader {
        const struct inventory_node *node;
        struct arena *arena;
        const char **error;
};

/* Returns "" if the Node lacks the value. */
static const char *value_of(const struct bgpconf_node_reader *r, const struct bgppeer_source *from)
{
        const char *text =
                kv_get(from->origin == BGPPEER_FROM_LABEL ? &r->node->labels : &r->node->values, from->key);

        return text ? text : "";
}

static void report_unusable(
        const struct bgpconf_node_reader *r, const struct bgppeer_source *from, const char *what)
{
        const char *kind = from->origin == BGPPEER_FROM_LABEL ? "label" : "annotation",
                   *text = value_of(r, from);

        if (*text)
                object_set_error(r->error, r->arena,
                        "the Node's %s %.100s is \"%.60s\", which is not %s, so it has no session; correct it",
                        kind, from->key, text, what);
        else
                object_set_error(r->error, r->arena,
                        "the Node has no %s %.100s with %s, so it has no session; set that, or leave the node out with nodeSelectors",
                        kind, from->key, what);
}

/* Reads the digits at *@p and advances past them. Returns UINT64_MAX if there are none, or too many. */
static uint64_t take_number(const char **p)
{
        const size_t n = strspn(*p, "0123456789");
        const uint64_t value = n > 0 ? strtoull(*p, nullptr, 10) : UINT64_MAX;

        *p += n;
        return value;
}

/* Accepts the notations asplain and asdot (RFC 5396), with or without "AS" in front. Returns 0 for anything else. */
static uint32_t parse_asn(const char *p)
{
        uint64_t high, low;

        if (strncasecmp(p, "AS", 2) == 0)
                p += strspn(p, "ASNasn ");
        high = take_number(&p);
        if (*p != '.')
                return *p == '\0' && high <= UINT32_MAX ? (uint32_t)high : 0;
        p++;
        low = take_number(&p);
        return *p == '\0' && MAX(high, low) <= UINT16_MAX ? (uint32_t)(high << 16 | low) : 0;
}

static void read_asn(uint32_t *asn, const struct bgpconf_node_reader *r, const struct bgppeer_source *from)
{
        if (from->origin == BGPPEER_FROM_SPEC)
                return;
        *asn = parse_asn(value_of(r, from));
        if (*asn == 0)
                report_unusable(r, from, "an AS number");
}

static void read_gateway(
        struct bgppeer *p, const struct bgpconf_node_reader *r, const struct bgpconf_gateways *gateways)
{
        const enum ip_family family = bgppeer_gateway_family(p);
        const struct bgpconf_gateway *gateway = family == IP_V4 ? &gateways->v4 : &gateways->v6;

        if (gateway->ip.family == IP_NONE)
                object_set_error(r->error, r->arena,
                        "the node has no IPv%d default gateway, so it has no session; add the route, or leave the node out with nodeSelectors",
                        (int)family);
        p->address = gateway->ip;
        p->interface = arena_dup(r->arena, gateway->interface);
}

static void read_address(
        struct bgppeer *p, const struct bgpconf_node_reader *r, const struct bgpconf_gateways *gateways)
{
        struct ip ip;

        if (p->address_from.origin == BGPPEER_FROM_SPEC)
                return;
        if (bgppeer_gateway_family(p) != IP_NONE) {
                if (gateways)
                        read_gateway(p, r, gateways);
                return;
        }
        if (ip_parse(&ip, value_of(r, &p->address_from)) == 0)
                p->address = ip;
        else
                report_unusable(r, &p->address_from, "an IP address");
}

const struct bgpconf_entry *bgpconf_peer_on_node(const struct bgpconf *conf, const struct bgpconf_entry *peer,
        const struct inventory_node *node, const struct bgpconf_gateways *gateways)
{
        const char *error = nullptr;
        const struct bgpconf_node_reader r = { node, conf->arena, &error };
        struct bgpconf_peer_copy *copy;

        if (!bgppeer_depends_on_node(bgppeer_of(peer->active)))
                return peer;
        copy = arena_calloc(conf->arena, 1, sizeof(*copy));
        *copy = (struct bgpconf_peer_copy){ *peer, *bgppeer_of(peer->active) };
        read_address(&copy->spec, &r, gateways);
        read_asn(&copy->spec.my_asn, &r, &copy->spec.my_asn_from);
        read_asn(&copy->spec.peer_asn, &r, &copy->spec.peer_asn_from);
        copy->entry.active = &copy->spec.meta;
        if (error)
                copy->entry = (struct bgpconf_entry){
                        .latest = peer->latest, .state = BGPCONF_UNRESOLVED, .error = error
                };
        return &copy->entry;
}
