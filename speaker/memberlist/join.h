/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* joins - which addresses are dialled, and when: those of a list that no living member has. Who does not answer is dialled on, at
 * an even pace and for ever, so that a network that was in two for hours is one ring as soon as it is whole. Who answers and stays
 * out (another key, say) is dialled with growing pauses. Pure. */
#include "common/base/rng.h"
#include "speaker/memberlist/swim.h"

#define JOINS_LOOK_MS      1000 /* how often it is checked whether a member is still one */
#define JOINS_PAUSE_MIN_MS 1000
#define JOINS_PAUSE_MAX_MS 10000
#define JOINS_EACH_MS      50 /* the pause grows with the list: in a large ring somebody always dials just now */

struct joins {
        struct join *list; /* by address */
        size_t n, n_busy;
        size_t next; /* where the next search begins: nobody is starved */
        bool given; /* there was a list */
        bool settled; /* see joins_settled() */
        struct rng rng;
        uint64_t look_ms; /* when the list is looked through again */
};

void joins_init(struct joins *j, uint64_t seed);
void joins_fini(struct joins *j);
/* Replaces the list (copied, doubles dropped); those that were in it keep their pauses. 0 or -ENOMEM. */
int joins_set(struct joins *j, const struct swim_addr *peers, size_t n, uint64_t now_ms) MUST_CHECK;
/* The next one to dial now, of which joins_done() must be told. @is_member tells whether a living member has the address.
 * False: none until joins_deadline(). */
bool joins_next(struct joins *j, bool (*is_member)(void *ctx, const struct swim_addr *at), void *ctx,
        uint64_t now_ms, struct swim_addr *ret);
enum joins_end { JOINS_SILENT, JOINS_IN_VAIN, JOINS_OK }; /* no connection; no use of it; all was exchanged */
void joins_done(struct joins *j, const struct swim_addr *peer, enum joins_end end, uint64_t now_ms);
uint64_t joins_deadline(const struct joins *j); /* UINT64_MAX: the list is empty */
/* Once a list was given and all of it was tried (or is in the ring), or an attempt succeeded; from then on. */
bool joins_settled(const struct joins *j);
size_t joins_out(const struct joins *j); /* those that are not in the ring, as far as is known */
