/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the parsers of a Service's used IPs and of a pair of IPs. A record must survive formatting and parsing again. */
#include <stdlib.h>
#include <string.h>

#include "common/api/used_ips.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(freep) char *text = size > 0 ? strndup((const char *)data, size) : nullptr;
        CLEANUP(buf_fini) struct buf message = {};
        const struct used_ips parsed = used_ips_parse(text ? text : "", "u");
        struct used_ips again;

        (void)ip_pair_parse((const char *)data, size);
        (void)used_ips_is_written_by(text ? text : "", "lb");
        used_ips_format(&message, &parsed, "u", "lb");
        again = used_ips_parse(buf_str(&message), "u");
        assert(again.is_valid && used_ips_is_written_by(buf_str(&message), "lb"));
        assert(ip_pair_equal(&again.layer2, &parsed.layer2) && ip_pair_equal(&again.bgp, &parsed.bgp));
        return 0;
}
