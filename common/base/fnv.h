/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* fnv - the 64-bit FNV-1a hash. It detects whether data has changed. Status objects store such a hash
 * (status_hash_uid()), so the results must stay the same in every release. Pure: no I/O, clock or logging. */
#include "common/base/base.h"

constexpr uint64_t FNV_BASIS = 14695981039346656037u; /* Initial hash value. */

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

/* Hashes a string including its terminating NUL, so that hashing "a" and then "b" differs from hashing
 * "ab". */
static inline uint64_t fnv_text(uint64_t h, const char *text)
{
        do
                h = fnv_byte(h, (uint8_t)*text);
        while (*text++ != '\0');
        return h;
}
