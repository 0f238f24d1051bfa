/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes reach_parse() with one received Ethernet frame. A message must lie inside the frame, and the RST for a
 * SYN-ACK must go to a single host and must not itself count as a reply. */
#include <stdlib.h>

#include "speaker/layer2/net/reach_frame.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_input(const struct reach_input *in, const uint8_t *end)
{
        struct reach_input again;
        struct reach_frame rst;

        require(eth_mac_is_unicast(in->mac));
        if (in->kind == REACH_MESSAGE)
                require(in->n_message <= REACH_MESSAGE_MAX && in->n_message <= (size_t)(end - in->message));
        if (in->kind != REACH_SYN_ACK)
                return;
        reach_build_rst(&rst, in);
        require(eth_mac_equal(rst.bytes, in->mac) && reach_parse(&again, rst.bytes, rst.len) < 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        uint8_t *exact = malloc(size ? size : 1);
        struct reach_input in;

        if (!exact)
                return 0;
        memcpy(exact, data, size); /* An exact-size heap copy lets ASan detect a read past the end. */
        if (reach_parse(&in, exact, size) == 0)
                check_input(&in, exact + size);
        free(exact);
        return 0;
}
