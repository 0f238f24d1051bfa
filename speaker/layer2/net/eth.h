/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* eth - helpers for Ethernet header fields and MAC addresses in byte arrays. Pure: no I/O, clock or
 * logging. */
#include <string.h>

#include "common/base/base.h"

constexpr int ETH_HEADER_LEN = 14; /* destination MAC, source MAC and EtherType */
/* IEEE 802.3 minimum length without the frame check sequence. Shorter frames are padded. */
constexpr int ETH_FRAME_MIN = 60;
constexpr int ETH_TYPE_ARP = 0x0806;
constexpr int ETH_TYPE_IPV6 = 0x86dd;

static inline uint16_t eth_get_be16(const uint8_t *p)
{
        return (uint16_t)(p[0] << 8 | p[1]);
}

static inline uint32_t eth_get_be32(const uint8_t *p)
{
        return (uint32_t)eth_get_be16(p) << 16 | eth_get_be16(p + 2);
}

static inline void eth_put_be16(uint8_t *p, uint16_t v)
{
        p[0] = (uint8_t)(v >> 8);
        p[1] = (uint8_t)v;
}

static inline bool eth_mac_equal(const uint8_t a[static 6], const uint8_t b[static 6])
{
        return memcmp(a, b, 6) == 0;
}

static inline bool eth_mac_is_broadcast(const uint8_t mac[static 6])
{
        return memcmp(mac, "\xff\xff\xff\xff\xff\xff", 6) == 0;
}

/* Returns whether @mac can belong to a single host. It must not be zero or have the group bit set (the low
 * bit of the first byte, which is also set for broadcast). */
static inline bool eth_mac_is_unicast(const uint8_t mac[static 6])
{
        return !(mac[0] & 1) && memcmp(mac, "\0\0\0\0\0\0", 6) != 0;
}

/* Writes an Ethernet header to @out, which must have room for ETH_HEADER_LEN bytes. */
static inline void eth_build_header(
        uint8_t *out, const uint8_t dst[static 6], const uint8_t src[static 6], uint16_t type)
{
        memcpy(out, dst, 6);
        memcpy(out + 6, src, 6);
        eth_put_be16(out + 12, type);
}
