/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* join - decides which peer addresses to dial for a memberlist join, and when. Pure: no I/O, clock or
 * logging.
 *
 * The caller lists the peers' addresses. Each one that does not belong to a live member is dialed. An
 * unreachable peer is retried forever at a constant interval, so that the cluster merges as soon as a network
 * partition heals, even after hours. A peer that accepts the connection but does not become a member (because
 * it has another key, for example) is retried with exponential backoff. */
#include "common/base/rng.h"
#include "speaker/layer2/memberlist/swim/swim.h"

/* Interval between checks of whether each peer is still a member. */
constexpr int JOIN_SCAN_INTERVAL_MS = 1000;
constexpr int JOIN_RETRY_MIN_MS = 1000;
constexpr int JOIN_RETRY_MAX_MS = 10000;
/* The retry interval grows by this much per listed peer. In a large cluster, some other member is always
 * dialing the same peer. */
constexpr int JOIN_RETRY_PER_PEER_MS = 50;
/* A listed peer may have no speaker for this long, while its Pod is being replaced. */
constexpr int JOIN_PATIENCE_MS = 60000;

struct join_list {
        struct join_peer *peers; /* sorted by address */
        size_t n, n_dialing;
        size_t scan_index; /* Index in `peers` at which join_next() resumes, so that no peer is starved. */
        bool has_list; /* join_set_peers() has been called */
        bool first_pass_done; /* see join_first_pass_done() */
        struct rng rng;
        uint64_t next_scan_ms; /* time of the next scan of the list */
};

void join_list_init(struct join_list *j, uint64_t seed);
void join_list_fini(struct join_list *j);
/* Replaces the peer list with a copy of @peers, without duplicates. Peers that were already listed keep their
 * backoff. */
void join_set_peers(struct join_list *j, const struct swim_addr *peers, size_t n, uint64_t now_ms);
/* Stores the next address to dial in *ret. The caller must report the outcome with join_done(). @is_member
 * returns whether a live member has a given address. Returns false if there is nothing to dial until
 * join_deadline(). */
bool join_next(struct join_list *j, bool (*is_member)(void *ctx, const struct swim_addr *addr), void *ctx,
        uint64_t now_ms, struct swim_addr *ret);
void join_connected(struct join_list *j, const struct swim_addr *peer); /* An attempt has connected. */
/* True if @peer accepted the last connection, which shows that a process has its port open. */
bool join_is_listening(const struct join_list *j, const struct swim_addr *peer);
/* Outcome of a join attempt: no connection; connected, but the state exchange failed; state exchanged. */
enum join_result { JOIN_UNREACHABLE, JOIN_EXCHANGE_FAILED, JOIN_OK };
void join_done(struct join_list *j, const struct swim_addr *peer, enum join_result result, uint64_t now_ms);
/* True if the attempts to join @peer have been failing for JOIN_PATIENCE_MS. */
bool join_is_overdue(const struct join_list *j, const struct swim_addr *peer, uint64_t now_ms);
uint64_t join_deadline(const struct join_list *j); /* UINT64_MAX: the list is empty */
/* True once a list was set and each of its peers was tried or is a member, or once any attempt succeeded.
 * Never becomes false again. */
bool join_first_pass_done(const struct join_list *j);
/* Returns the number of listed peers that are not known to be members. */
size_t join_count_missing(const struct join_list *j);
