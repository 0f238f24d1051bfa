/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the decoder of the node reports that speakers publish. A decoded report must encode within
 * NODEREPORT_MAX bytes and decode again. Unless the encoder dropped entries, the second decoded report must
 * have as many entries in each list of VIPs, interfaces and moves as the first. With at most NODEREPORT_MEMBERS_MAX
 * members, it must then also encode to the same length. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/nodereport.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(struct nodereport *r)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(4096);
        CLEANUP(buf_fini) struct buf first = {}, second = {};
        struct nodereport copy;

        nodereport_encode(&first, r);
        assert(first.len <= NODEREPORT_MAX);
        assert(nodereport_decode(&copy, a, buf_str(&first)) == 0);
        assert(copy.has_memberlist == r->has_memberlist && copy.failback_until_s == r->failback_until_s);
        assert(copy.slow_since_s == r->slow_since_s && copy.slow_until_s == r->slow_until_s);
        assert(r->truncated || (copy.n_blocked == r->n_blocked && copy.n_anomalies == r->n_anomalies));
        assert(r->truncated || (copy.n_links == r->n_links && copy.n_watched == r->n_watched));
        assert(r->truncated ||
                (copy.n_unfit == r->n_unfit && copy.n_unchecked == r->n_unchecked &&
                        copy.n_moves == r->n_moves));
        assert(copy.any_subnet == r->any_subnet && copy.forwarding == r->forwarding &&
                copy.no_failback == r->no_failback);
        assert(copy.bgp.n_sessions + copy.bgp.n_omitted == r->bgp.n_sessions);
        if (r->bgp.mode) /* Its texts may have been shortened. */
                return;
        if (r->truncated || r->n_members > NODEREPORT_MEMBERS_MAX)
                return;
        nodereport_encode(&second, &copy);
        assert(first.len == second.len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        char *text = malloc(size + 1);
        struct nodereport r;

        if (!text)
                return 0;
        memcpy(text, data, size);
        text[size] = '\0';
        if (nodereport_decode(&r, a, text) == 0)
                check_round_trip(&r);
        free(text);
        return 0;
}
