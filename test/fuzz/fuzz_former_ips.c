/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the parser of a Service's former IPs. Parsed IPs must survive formatting and parsing again. */
#include <stdlib.h>
#include <string.h>

#include "common/ipam/conditions/former_ips.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        CLEANUP(freep) char *text = size > 0 ? strndup((const char *)data, size) : nullptr;
        const struct former_ips parsed = former_ips_parse(text ? text : "");
        const char *message = former_ips_format(a, &parsed);
        const struct former_ips again = former_ips_parse(message ? message : "");

        assert(again.n == parsed.n);
        for (size_t i = 0; i < parsed.n; i++) {
                assert(ip_equal(&again.v[i].ip, &parsed.v[i].ip));
                assert(again.v[i].cause == parsed.v[i].cause);
                assert(again.v[i].is_temporary == parsed.v[i].is_temporary);
        }
        return 0;
}
