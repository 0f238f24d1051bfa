/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the memberlist message decoder. The input is decoded both as one message and as a push/pull node
 * list. Decoded fields must point into the input, and must keep their values through a round trip of encoding
 * and decoding. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/memberlist/wire/msg.h"
#include "test/fuzz/require.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Bounds of the input. Decoded pointers must lie within these bounds. */
static const uint8_t *input_start, *input_end;

static void require_in_input(struct memberlist_bytes b)
{
        require(b.n == 0 || (b.p >= input_start && b.p + b.n <= input_end));
}

static bool bytes_equal(struct memberlist_bytes a, struct memberlist_bytes b)
{
        return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

static void require_same_msg(const struct memberlist_msg *a, const struct memberlist_msg *b)
{
        require(a->type == b->type && a->seq == b->seq && a->incarnation == b->incarnation);
        require(a->port == b->port && a->source_port == b->source_port && a->nack == b->nack);
        require(bytes_equal(a->node, b->node) && bytes_equal(a->from, b->from) &&
                bytes_equal(a->addr, b->addr));
        require(bytes_equal(a->meta, b->meta) && bytes_equal(a->vsn, b->vsn) &&
                bytes_equal(a->payload, b->payload));
        require(bytes_equal(a->source_addr, b->source_addr) && bytes_equal(a->source_node, b->source_node));
        require(bytes_equal(a->error, b->error));
}

static void check_msg(const uint8_t *bytes, size_t n)
{
        CLEANUP(buf_fini) struct buf out = {}, twice = {};
        struct memberlist_msg m, back;
        size_t used;
        int r = memberlist_msg_decode(&m, bytes, n);

        if (memberlist_msg_decode_stream(&back, bytes, n, &used) == 0)
                require(r == 0 && used <= n);
        require(r == 0 || r == -EBADMSG || r == -ENOTSUP);
        if (r < 0)
                return;
        require_in_input(m.node), require_in_input(m.from), require_in_input(m.addr),
                require_in_input(m.meta), require_in_input(m.vsn), require_in_input(m.payload);
        require_in_input(m.source_addr), require_in_input(m.source_node), require_in_input(m.error);
        require(m.type != MEMBERLIST_MSG_ALIVE || m.vsn.n == MEMBERLIST_VSN_LEN);
        memberlist_msg_encode(&out, &m);
        require(memberlist_msg_decode(&back, (uint8_t *)out.p, out.len) == 0);
        require_same_msg(&m, &back);
        memberlist_msg_encode(&twice, &back);
        require(out.len == twice.len && memcmp(out.p, twice.p, out.len) == 0);
}

static void check_push_pull(const uint8_t *bytes, size_t n)
{
        struct memberlist_reader r = { bytes, n, 0 };
        struct memberlist_push_pull head;
        struct memberlist_entry e, back;

        if (memberlist_push_pull_decode(&head, &r) < 0)
                return;
        require(head.n_entries <= MEMBERLIST_NODES_MAX && head.user_len <= MEMBERLIST_PUSH_PULL_MAX &&
                r.offset <= n);
        for (size_t i = 0; i < head.n_entries && memberlist_entry_decode(&e, &r) == 0; i++) {
                CLEANUP(buf_fini) struct buf out = {};
                struct memberlist_reader again = {};

                require_in_input(e.name), require_in_input(e.addr), require_in_input(e.meta),
                        require_in_input(e.vsn);
                require(r.offset <= n && (e.vsn.n == 0 || e.vsn.n == MEMBERLIST_VSN_LEN));
                memberlist_entry_encode(&out, &e);
                again.p = (uint8_t *)out.p;
                again.n = out.len;
                require(memberlist_entry_decode(&back, &again) == 0 && again.offset == out.len);
                require(bytes_equal(e.name, back.name) && bytes_equal(e.addr, back.addr) &&
                        bytes_equal(e.meta, back.meta));
                require(bytes_equal(e.vsn, back.vsn) && e.port == back.port && e.state == back.state);
                require(e.incarnation == back.incarnation);
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        uint8_t *exact = malloc(size ? size : 1);

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        input_start = exact;
        input_end = exact + size;
        check_msg(exact, size);
        check_push_pull(exact, size);
        free(exact);
        return 0;
}
