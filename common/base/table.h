/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* table - includes uthash with this project's settings. Pure: no I/O, clock or logging.
 *
 * The hash function is FNV-1a followed by MurmurHash3's finalizer, which is needed because uthash uses only
 * the low bits. uthash's default hash is not used because its switch fall-throughs trigger clang warnings. */
#include "common/base/alloc.h"

static inline unsigned table_hash(const void *key, size_t len)
{
        const uint8_t *p = key;
        uint32_t h = 2166136261u;

        for (size_t i = 0; i < len; i++)
                h = (h ^ p[i]) * 16777619u;
        h = (h ^ (h >> 16)) * 0x85ebca6bu;
        h = (h ^ (h >> 13)) * 0xc2b2ae35u;
        return h ^ (h >> 16);
}

#define uthash_fatal(message)          alloc_failed()
#define HASH_FUNCTION(key, len, value) ((value) = table_hash((key), (len)))
#include <uthash.h>
