/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* crc32 - the CRC-32 of IEEE 802.3, as Go's crc32.ChecksumIEEE() computes it. Pure: no I/O, clock or
 * logging. */
#include "common/base/base.h"

/* Computes the checksum four bits at a time. */
static inline uint32_t crc32_of(const void *data, size_t n)
{
        static const uint32_t table[16] = { 0x00000000, 0x1db71064, 0x3b6e20c8, 0x26d930ac, 0x76dc4190,
                0x6b6b51f4, 0x4db26158, 0x5005713c, 0xedb88320, 0xf00f9344, 0xd6d6a3e8, 0xcb61b38c,
                0x9b64c2b0, 0x86d3d2d4, 0xa00ae278, 0xbdbdf21c };
        const uint8_t *p = data;
        uint32_t crc = 0xffffffff;

        for (size_t i = 0; i < n; i++) {
                crc = crc >> 4 ^ table[(crc ^ p[i]) & 15];
                crc = crc >> 4 ^ table[(crc ^ p[i] >> 4) & 15];
        }
        return ~crc;
}
