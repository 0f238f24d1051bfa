/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoder of ownership messages. A message that decodes must encode to the same bytes, apart from
 * any trailing bytes. */
#include <assert.h>
#include <string.h>

#include "speaker/layer2/failover/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        uint8_t bytes[OWNERSHIP_MESSAGE_MAX];
        struct ownership_message m;
        size_t n;

        if (ownership_decode(&m, data, size) < 0)
                return 0;
        n = ownership_encode(bytes, &m);
        assert(n <= size && memcmp(bytes, data, n) == 0);
        return 0;
}
