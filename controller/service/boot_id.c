/* SPDX-License-Identifier: Apache-2.0 */
/* Implements boot_id.h with /proc. */
#include "controller/service/boot_id.h"

#include "common/base/fnv.h"
#include "common/runtime/read_file.h"

uint32_t boot_id_get(uint64_t seed)
{
        uint64_t h = fnv_bytes(FNV_BASIS, &seed, sizeof(seed));
        char text[128];

        if (read_file_head(text, sizeof(text), "/proc/sys/kernel/random/boot_id") > 0)
                h = fnv_text(FNV_BASIS, text);
        /* The file is missing if the kernel has no time namespaces. */
        if (read_file_head(text, sizeof(text), "/proc/self/timens_offsets") > 0)
                h = fnv_text(h, text);
        return (uint32_t)(h >> 32) | 1;
}
