/* SPDX-License-Identifier: Apache-2.0 */
/* Implements addresses.h. */
#include "speaker/bgp/net/addresses.h"

#include <byteswap.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/crc32.h"

constexpr int LOOPBACK_IFINDEX = 1;

void host_addresses_fini(struct host_addresses *a)
{
        free(a->v);
        *a = (struct host_addresses){};
}

static bool is_on(const struct host_address *a, unsigned ifindex_or_any)
{
        return ifindex_or_any == 0 || a->ifindex == ifindex_or_any;
}

static bool is_ipv6_link_local(const struct ip *ip)
{
        return ip->family == IP_V6 && ip_is_link_local(ip);
}

static bool is_loopback(const struct ip *ip)
{
        static const struct ip v6 = { .family = IP_V6, .b[15] = 1 };

        return ip->family == IP_V4 ? ip->b[0] == 127 : ip_equal(ip, &v6);
}

unsigned host_addresses_ifindex(const struct host_addresses *a, const struct ip *ip)
{
        for (size_t i = 0; i < a->n; i++)
                if (ip_equal(&a->v[i].ip, ip))
                        return a->v[i].ifindex;
        return 0;
}

bool host_addresses_is_connected(const struct host_addresses *a, unsigned ifindex, const struct ip *peer)
{
        for (size_t i = 0; i < a->n; i++) {
                if (!is_on(&a->v[i], ifindex))
                        continue;
                if (ip_prefix_has(&a->v[i].subnet, peer))
                        return true;
        }
        return is_ipv6_link_local(peer);
}

/* A higher value is better. An address without a subnet is often one that keepalived or kube-vip moves. */
static int stability(const struct host_address *a)
{
        if (a->is_transient)
                return 1;
        return a->subnet.len == ip_bits(&a->ip) ? 2 : 3;
}

static struct ip most_stable(
        const struct host_addresses *all, unsigned ifindex, enum ip_family family, bool link_local)
{
        struct ip best = { .family = IP_NONE };
        int best_stability = 0;

        for (size_t i = 0; i < all->n; i++) {
                const struct host_address *a = &all->v[i];
                const bool has_scope = is_ipv6_link_local(&a->ip) == link_local && !is_loopback(&a->ip);
                const bool matches = a->ifindex == ifindex && a->ip.family == family && has_scope;

                if (!matches)
                        continue;
                if (stability(a) > best_stability) {
                        best = a->ip;
                        best_stability = stability(a);
                }
        }
        return best;
}

struct ip host_addresses_next_hop(const struct host_addresses *a, unsigned ifindex, enum ip_family family)
{
        return most_stable(a, ifindex, family, false);
}

struct ip host_addresses_link_local(const struct host_addresses *a, unsigned ifindex)
{
        return most_stable(a, ifindex, IP_V6, true);
}

/* Returns the bits in which the last octets of the two hosts differ, or 0 unless @a is one of two hosts. */
static uint8_t other_end_mask(const struct host_address *a)
{
        const uint8_t host = a->ip.b[3] & 3;
        const bool is_host_of_30 = a->subnet.len == 30 && (host == 1 || host == 2);

        if (a->ip.family != IP_V4)
                return 0;
        if (a->subnet.len == 31)
                return 1;
        return is_host_of_30 ? 3 : 0;
}

struct ip host_addresses_other_end(const struct host_addresses *a, unsigned ifindex)
{
        for (size_t i = 0; i < a->n; i++) {
                const uint8_t mask = a->v[i].ifindex == ifindex ? other_end_mask(&a->v[i]) : 0;
                struct ip other = a->v[i].ip;

                other.b[3] ^= mask;
                if (mask != 0)
                        return other;
        }
        return (struct ip){ .family = IP_NONE };
}

/* Returns 0 unless @ip is an IPv4 address. */
static uint32_t router_id_of(const struct ip *ip)
{
        return ip->family == IP_V4 ? (uint32_t)ip_to_u128(ip).lo : 0;
}

static uint32_t highest_router_id(const struct host_addresses *a, unsigned ifindex_or_any)
{
        uint32_t highest = 0;

        for (size_t i = 0; i < a->n; i++) {
                const bool qualifies = is_on(&a->v[i], ifindex_or_any) && !is_loopback(&a->v[i].ip);
                const uint32_t id = router_id_of(&a->v[i].ip);

                if (qualifies)
                        highest = MAX(highest, id);
        }
        return highest;
}

static uint32_t frr_router_id(const struct host_addresses *a, unsigned vrf_ifindex)
{
        uint32_t id;

        if (vrf_ifindex)
                return highest_router_id(a, vrf_ifindex);
        id = highest_router_id(a, LOOPBACK_IFINDEX);
        return id ? id : highest_router_id(a, 0);
}

uint32_t host_addresses_router_id(const struct host_addresses *a, const struct router_id_query *q)
{
        const struct ip of_interface = host_addresses_next_hop(a, q->ifindex, IP_V4);
        const uint32_t choices[] = {
                q->like_frr ? frr_router_id(a, q->vrf_ifindex) : 0,
                router_id_of(&q->local),
                router_id_of(&of_interface),
                /* MetalLB sends the low byte first. */
                bswap_32(crc32_of(q->node_name, strlen(q->node_name))),
        };

        for (size_t i = 0; i < ARRAY_LEN(choices); i++)
                if (choices[i])
                        return choices[i];
        return 1;
}
