/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fnv - FNV-1a, 64 bits: tells apart what one process compares with what it had before. Pure. */
#include "common/base/base.h"

#define FNV_BASIS ((uint64_t)14695981039346656037u) /* to begin with */

static inline uint64_t fnv_byte(uint64_t h, uint8_t byte)
{
        return (h ^ byte) * 1099511628211u;
}

static inline uint64_t fnv_bytes(uint64_t h, const void *bytes, size_t n)
{
        for (size_t i = 0; i < n; i++)
                h = fnv_byte(h, ((const uint8_t *)bytes)[i]);
        return h;
}

/* The end of the text included, so that two in a row are not one. */
static inline uint64_t fnv_text(uint64_t h, const char *text)
{
        do
                h = fnv_byte(h, (uint8_t)*text);
        while (*text++ != '\0');
        return h;
}
