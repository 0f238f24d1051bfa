/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the join schedule as a sorted array of peers that is scanned once per second. */
#include "speaker/layer2/memberlist/join.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

struct join_peer {
        struct swim_addr addr;
        uint64_t due_ms;
        /* When the current series of failures has lasted too long; 0 if there is none. */
        uint64_t overdue_ms;
        /* Delay after the next attempt that connects without making the peer a member. */
        uint32_t backoff_ms;
        bool dialing, tried, is_member;
        bool listening; /* The last attempt that has a result so far connected. */
};

static int compare_by_address(const void *pa, const void *pb)
{
        const struct join_peer *a = pa, *b = pb;
        int r = ip_cmp(&a->addr.ip, &b->addr.ip);

        return r != 0 ? r : (a->addr.port > b->addr.port) - (a->addr.port < b->addr.port);
}

void join_list_init(struct join_list *j, uint64_t seed)
{
        *j = (struct join_list){ .rng = { seed } };
}

void join_list_fini(struct join_list *j)
{
        free(j->peers);
        *j = (struct join_list){};
}

static struct join_peer *find(const struct join_list *j, const struct swim_addr *addr)
{
        struct join_peer key = { .addr = *addr };

        return j->n > 0 ? bsearch(&key, j->peers, j->n, sizeof(key), compare_by_address) : nullptr;
}

static bool all_tried(const struct join_list *j)
{
        for (size_t i = 0; i < j->n; i++)
                if (!j->peers[i].tried && !j->peers[i].is_member)
                        return false;
        return j->has_list;
}

void join_set_peers(struct join_list *j, const struct swim_addr *peers, size_t n, uint64_t now_ms)
{
        struct join_peer *list = xcalloc(n + 1, sizeof(*list));
        size_t kept = 0, n_dialing = 0;

        for (size_t i = 0; i < n; i++) {
                const struct join_peer *old = find(j, &peers[i]);

                if (old)
                        list[i] = *old;
                else
                        list[i] = (struct join_peer){
                                .addr = peers[i], .due_ms = now_ms, .backoff_ms = JOIN_RETRY_MIN_MS
                        };
        }
        qsort(list, n, sizeof(*list), compare_by_address);
        for (size_t i = 0; i < n; i++)
                if (kept == 0 || compare_by_address(&list[kept - 1], &list[i]) != 0) {
                        list[kept++] = list[i];
                        n_dialing += list[i].dialing;
                }
        free(j->peers);
        j->peers = list;
        j->n = kept;
        j->n_dialing = n_dialing;
        j->scan_index = 0;
        j->has_list = true;
        j->next_scan_ms = now_ms;
        j->first_pass_done |= n == 0;
}

static uint32_t retry_interval_ms(const struct join_list *j)
{
        return (uint32_t)MIN(
                MAX(j->n * JOIN_RETRY_PER_PEER_MS, (size_t)JOIN_RETRY_MIN_MS), (size_t)JOIN_RETRY_MAX_MS);
}

bool join_next(struct join_list *j, bool (*is_member)(void *ctx, const struct swim_addr *addr), void *ctx,
        uint64_t now_ms, struct swim_addr *ret)
{
        if (now_ms < j->next_scan_ms)
                return false;
        for (; j->scan_index < j->n; j->scan_index++) {
                struct join_peer *entry = &j->peers[j->scan_index];

                entry->is_member = is_member(ctx, &entry->addr);
                if (entry->is_member) {
                        /* Reset the backoff, so that the peer is dialed at once when it stops being a
                         * member. */
                        entry->due_ms = now_ms;
                        entry->overdue_ms = 0;
                        entry->backoff_ms = JOIN_RETRY_MIN_MS;
                } else if (!entry->dialing && entry->due_ms <= now_ms) {
                        entry->dialing = true;
                        entry->due_ms = now_ms + rng_jitter(&j->rng, retry_interval_ms(j), 20);
                        j->n_dialing++;
                        *ret = entry->addr;
                        j->scan_index++;
                        return true;
                }
        }
        j->scan_index = 0;
        j->next_scan_ms = now_ms + JOIN_SCAN_INTERVAL_MS;
        j->first_pass_done |= all_tried(j);
        return false;
}

void join_connected(struct join_list *j, const struct swim_addr *peer)
{
        struct join_peer *entry = find(j, peer);

        if (entry)
                entry->listening = true;
}

bool join_is_listening(const struct join_list *j, const struct swim_addr *peer)
{
        const struct join_peer *entry = find(j, peer);

        return entry && entry->listening;
}

void join_done(struct join_list *j, const struct swim_addr *peer, enum join_result result, uint64_t now_ms)
{
        struct join_peer *entry = find(j, peer);

        j->first_pass_done |= result == JOIN_OK;
        if (!entry || !entry->dialing)
                return;
        assert(j->n_dialing > 0);
        entry->dialing = false;
        entry->tried = true;
        entry->listening = result != JOIN_UNREACHABLE;
        entry->is_member |= result == JOIN_OK;
        j->n_dialing--;
        if (result == JOIN_OK)
                entry->overdue_ms = 0;
        else if (entry->overdue_ms == 0)
                entry->overdue_ms = now_ms + JOIN_PATIENCE_MS;
        if (result == JOIN_UNREACHABLE) {
                entry->backoff_ms = JOIN_RETRY_MIN_MS;
        } else {
                entry->due_ms = now_ms + rng_jitter(&j->rng, entry->backoff_ms, 20);
                entry->backoff_ms = MIN(entry->backoff_ms * 2, (uint32_t)JOIN_RETRY_MAX_MS);
        }
        j->first_pass_done |= all_tried(j);
}

bool join_is_overdue(const struct join_list *j, const struct swim_addr *peer, uint64_t now_ms)
{
        const struct join_peer *entry = find(j, peer);

        return entry && entry->overdue_ms != 0 && now_ms >= entry->overdue_ms;
}

uint64_t join_deadline(const struct join_list *j)
{
        return j->n > 0 ? j->next_scan_ms : UINT64_MAX;
}

bool join_first_pass_done(const struct join_list *j)
{
        return j->first_pass_done;
}

size_t join_count_missing(const struct join_list *j)
{
        size_t n = 0;

        for (size_t i = 0; i < j->n; i++)
                n += !j->peers[i].is_member;
        return n;
}
