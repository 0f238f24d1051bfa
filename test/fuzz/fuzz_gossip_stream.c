/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoding of a memberlist TCP stream, with and without an encryption key and a memberlist label
 * (a prefix that identifies the cluster). The first input byte sets the size of the pieces in which the rest
 * is delivered. The stream must give the same message whether it arrives at once or in pieces. If there is no
 * message, the decoder may report an error in one of the two runs while in the other it still waits for more
 * bytes. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/memberlist/wire/packet.h"
#include "test/fuzz/require.h"
#include "test/lib/speaker/gossip_key.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Passes up to @n bytes to the decoder, @step bytes at a time. */
static int read_in_pieces(const struct packet_conf *c, bool outbound, const uint8_t *bytes, size_t n,
        size_t step, struct buf *ret)
{
        CLEANUP(buf_fini) struct buf scratch = {};
        struct packet_stream s = { .outbound = outbound };
        struct memberlist_bytes plain = {};
        const char *message;
        int r = -EAGAIN;

        for (size_t len = MIN(step, n);; len = MIN(len + step, n)) {
                r = packet_decode_stream(&plain, c, &s, bytes, len, &scratch, &message);
                require(r == 0 || r == -EAGAIN || r == -EBADMSG);
                require(r == -EBADMSG || !message);
                if (r != -EAGAIN || len == n)
                        break;
        }
        if (r == 0) {
                require(plain.n > 0);
                buf_add(ret, plain.p, plain.n);
        }
        return r;
}

static void compare_whole_and_pieces(
        const struct packet_conf *c, bool outbound, const uint8_t *bytes, size_t n, size_t step)
{
        CLEANUP(buf_fini) struct buf once = {}, pieces = {};
        int r = read_in_pieces(c, outbound, bytes, n, n ? n : 1, &once),
            p = read_in_pieces(c, outbound, bytes, n, step, &pieces);

        require(r == p || (r == -EBADMSG && p == -EAGAIN) || (r == -EAGAIN && p == -EBADMSG));
        require(r != 0 || (once.len == pieces.len && memcmp(once.p, pieces.p, once.len) == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        static const struct keyring keys = { { { .bytes = { GOSSIP_KEY_BYTES }, .n = 32 } }, 1, false };
        struct packet_conf c = { .keys = &keys, .verify_incoming = true };
        size_t step = size > 0 ? 1 + data[0] : 1, n = size > 0 ? size - 1 : 0;
        uint8_t *exact = malloc(n ? n : 1);

        if (!exact)
                return 0;
        memcpy(exact, data + (size > 0), n);
        compare_whole_and_pieces(&c, false, exact, n, step);
        compare_whole_and_pieces(&c, true, exact, n, step);
        c.keys = nullptr;
        compare_whole_and_pieces(&c, false, exact, n, step);
        compare_whole_and_pieces(&c, true, exact, n, step);
        c.label = "lab1";
        compare_whole_and_pieces(&c, false, exact, n, step);
        free(exact);
        return 0;
}
