/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the parser of the conflict history in a Service's condition. Parsed entries must survive formatting
 * and parsing again. */
#include <stdlib.h>
#include <string.h>

#include "common/ipam/conflict.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(freep) char *text = size > 0 ? strndup((const char *)data, size) : nullptr;
        CLEANUP(buf_fini) struct buf b = {};
        struct conflict_history parsed, again;

        conflict_history_parse(&parsed, text ? text : "");
        conflict_history_format(&b, &parsed);
        conflict_history_parse(&again, buf_str(&b));
        assert(again.n == parsed.n);
        for (size_t i = 0; i < parsed.n; i++)
                assert(ip_equal(&again.v[i].ip, &parsed.v[i].ip) && again.v[i].step == parsed.v[i].step &&
                        again.v[i].at.wall_s == parsed.v[i].at.wall_s &&
                        again.v[i].at.boot_id == parsed.v[i].at.boot_id &&
                        strcmp(again.v[i].mac, parsed.v[i].mac) == 0);
        return 0;
}
