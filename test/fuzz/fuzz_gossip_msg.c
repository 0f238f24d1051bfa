/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the memberlist message decoder. The input is decoded both as one message and as a push/pull node
 * list. Anything that decodes must decode to the same value after being encoded again. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/memberlist/msg.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const uint8_t *at, *end; /* Bounds of the input. Decoded pointers must lie within these bounds. */

static void require(bool what)
{
        if (!what)
                abort();
}

static void inside(struct memberlist_bytes b)
{
        require(b.n == 0 || (b.p >= at && b.p + b.n <= end));
}

static bool same(struct memberlist_bytes a, struct memberlist_bytes b)
{
        return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

static void same_msg(const struct memberlist_msg *a, const struct memberlist_msg *b)
{
        require(a->type == b->type && a->seq == b->seq && a->incarnation == b->incarnation);
        require(a->port == b->port && a->source_port == b->source_port && a->nack == b->nack);
        require(same(a->node, b->node) && same(a->from, b->from) && same(a->addr, b->addr));
        require(same(a->meta, b->meta) && same(a->vsn, b->vsn) && same(a->payload, b->payload));
        require(same(a->source_addr, b->source_addr) && same(a->source_node, b->source_node));
        require(same(a->error, b->error));
}

static void check_msg(const uint8_t *bytes, size_t n)
{
        CLEANUP(buf_fini) struct buf out = BUF_INIT, twice = BUF_INIT;
        struct memberlist_msg m, back;
        size_t used;
        int r = memberlist_msg_decode(&m, bytes, n);

        if (memberlist_msg_decode_stream(&back, bytes, n, &used) == 0)
                require(r == 0 && used <= n);
        require(r == 0 || r == -EBADMSG || r == -ENOTSUP);
        if (r < 0)
                return;
        inside(m.node), inside(m.from), inside(m.addr), inside(m.meta), inside(m.vsn), inside(m.payload);
        inside(m.source_addr), inside(m.source_node), inside(m.error);
        require(m.type != MEMBERLIST_MSG_ALIVE || m.vsn.n == MEMBERLIST_VSN_LEN);
        require(memberlist_msg_encode(&out, &m) == 0);
        require(memberlist_msg_decode(&back, (uint8_t *)out.p, out.len) == 0);
        same_msg(&m, &back);
        require(memberlist_msg_encode(&twice, &back) == 0);
        require(out.len == twice.len && memcmp(out.p, twice.p, out.len) == 0);
}

static void check_list(const uint8_t *bytes, size_t n)
{
        struct memberlist_reader r = { bytes, n, 0 };
        struct memberlist_push_pull head;
        struct memberlist_entry e, back;

        if (memberlist_push_pull_decode(&head, &r) < 0)
                return;
        require(head.n_entries <= MEMBERLIST_NODES_MAX && head.user_len <= MEMBERLIST_PUSH_PULL_MAX && r.offset <= n);
        for (size_t i = 0; i < head.n_entries && memberlist_entry_decode(&e, &r) == 0; i++) {
                CLEANUP(buf_fini) struct buf out = BUF_INIT;
                struct memberlist_reader again = { 0 };

                inside(e.name), inside(e.addr), inside(e.meta), inside(e.vsn);
                require(r.offset <= n && (e.vsn.n == 0 || e.vsn.n == MEMBERLIST_VSN_LEN));
                require(memberlist_entry_encode(&out, &e) == 0);
                again.p = (uint8_t *)out.p;
                again.n = out.len;
                require(memberlist_entry_decode(&back, &again) == 0 && again.offset == out.len);
                require(same(e.name, back.name) && same(e.addr, back.addr) && same(e.meta, back.meta));
                require(same(e.vsn, back.vsn) && e.port == back.port && e.state == back.state);
                require(e.incarnation == back.incarnation);
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        uint8_t *exact = malloc(size ? size : 1);

        if (!exact)
                return 0;
        memcpy(exact, data, size);
        at = exact;
        end = exact + size;
        check_msg(exact, size);
        check_list(exact, size);
        free(exact);
        return 0;
}
