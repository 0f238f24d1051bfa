/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoding of a received memberlist datagram, with and without an encryption key and a memberlist
 * label (a prefix that identifies the cluster). An encrypted copy of the input is decoded too, so that the
 * fuzzer reaches the code behind decryption. A dropped datagram must have a drop reason. The extracted
 * messages must be neither compound nor compressed, and their total size must not exceed the size of the
 * decoded datagram by more than PACKET_PLAIN_MAX. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/memberlist/wire/packet.h"
#include "test/fuzz/require.h"
#include "test/lib/speaker/gossip_key.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_message(void *ctx, const uint8_t *bytes, size_t n)
{
        struct memberlist_msg m;

        require(n > 0 && bytes[0] != MEMBERLIST_MSG_COMPOUND && bytes[0] != MEMBERLIST_MSG_COMPRESS);
        *(size_t *)ctx += n;
        /* fuzz_gossip_msg.c checks messages in more detail. */
        require(memberlist_msg_decode(&m, bytes, n) <= 0);
}

static void split_messages(const uint8_t *bytes, size_t n)
{
        size_t seen = 0;
        unsigned bad = 0;

        packet_for_each_message(bytes, n, on_message, &seen, &bad);
        require(seen <= n + PACKET_PLAIN_MAX);
}

static void check_decode(const struct packet_conf *c, const uint8_t *bytes, size_t n)
{
        CLEANUP(buf_fini) struct buf scratch = {};
        struct memberlist_bytes plain = {};
        enum packet_drop_reason reason = PACKET_N_DROPS;
        int r = packet_decode(&plain, c, bytes, n, &scratch, &reason);

        require(r == 0 ? reason == PACKET_OK
                       : r == -EBADMSG && reason != PACKET_OK && reason < PACKET_N_DROPS);
        if (r == 0)
                split_messages(plain.p, plain.n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        static const struct keyring keys = { { { .bytes = { GOSSIP_KEY_BYTES }, .n = 32 } }, 1, false };
        static const uint8_t nonce[PACKET_NONCE_LEN];
        struct packet_conf c = { .keys = &keys, .verify_incoming = true, .verify_outgoing = true };
        CLEANUP(buf_fini) struct buf out = {};
        uint8_t *exact = malloc(size ? size : 1);

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        check_decode(&c, exact, size);
        if (size > 0 && packet_encode(&out, &c, exact, size, false, nonce) == 0)
                check_decode(&c, (uint8_t *)out.p, out.len);
        c.verify_incoming = false;
        check_decode(&c, exact, size);
        c.label = "lab1";
        check_decode(&c, exact, size);
        c.keys = nullptr;
        check_decode(&c, exact, size);
        c.label = nullptr;
        check_decode(&c, exact, size);
        free(exact);
        return 0;
}
