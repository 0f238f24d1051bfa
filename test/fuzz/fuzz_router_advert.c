/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the validation of router advertisements with one ICMPv6 message. The result must not depend on the
 * bytes after the message, and the sender of the first valid one must be chosen. */
#include <string.h>

#include "speaker/bgp/net/router_advert.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        struct datagram d = { .from = { IP_V6, { 0xfe, 0x80, [15] = 1 } }, .ttl = DATAGRAM_TTL };
        struct router_choice choice = {};
        bool is_valid;

        d.len = MIN(size, sizeof(d.bytes));
        memcpy(d.bytes, data, d.len);
        is_valid = router_advert_is_valid(&d);
        memset(d.bytes + d.len, 1, sizeof(d.bytes) - d.len);
        require(router_advert_is_valid(&d) == is_valid);
        if (is_valid) {
                require(d.len >= 16 && d.len % 8 == 0);
                router_choice_update(&choice, &d, 0);
                require(ip_equal(&choice.ip, &d.from));
        }
        return 0;
}
