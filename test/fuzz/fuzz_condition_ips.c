/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the parser of the IP lists in a Service's condition. Parsed IPs must survive formatting and parsing
 * again. */
#include <stdlib.h>
#include <string.h>

#include "common/ipam/conditions/condition_ips.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(freep) char *text = size > 0 ? strndup((const char *)data, size) : nullptr;
        struct condition_ips parsed = condition_ips_parse(text ? text : ""), again;
        size_t n = MIN(parsed.n, (size_t)2);
        char list[CONDITION_IPS_TEXT_MAX];

        assert(condition_ips_parse_assigned(text ? text : "").n <= n);
        again = condition_ips_parse(condition_ips_format(parsed.v, n, list));
        assert(again.n == n);
        for (size_t i = 0; i < n; i++)
                assert(ip_equal(&again.v[i], &parsed.v[i]));
        return 0;
}
