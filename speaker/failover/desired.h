/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* desired - which addresses are announced, and by which nodes in which order. The control loop builds a set and gives it to the
 * wire loop, which knows at any moment who of the nodes lives (duty.h). A set is whole, or partial: then it has only what is
 * different from the sets before it, and the wire loop carries that over to the whole one that it has. Pure. */
#include "common/base/ip.h"
#include "speaker/failover/candidate_list.h"

struct desired_vip {
        struct ip ip;
        /* False: announced at once. True: only when nobody else on the LAN answers for it, unless it is announced already.
         * May be set until the set is sealed. */
        bool ask;
        bool gone; /* in a partial set: it is to be taken out */
        uint32_t n_interfaces; /* 0: every one */
        const char *const *interfaces; /* this node's: names, sorted and unique */
        struct line *
                line; /* in the order of the election: the first announces while it can. NULL: this node alone, always */
};

struct desired {
        struct desired_vip *vips; /* unique; sorted by ip until desired_put() or desired_drop() */
        size_t n;
        bool is_partial;
        bool is_out; /* this node may announce nothing, whichever address it is. A partial set says it, too */
        struct desired *next; /* owned; see desired_queue() */
};

int desired_new(struct desired **ret, size_t max_vips) MUST_CHECK; /* empty, room for @max_vips */
struct desired *desired_free(struct desired *d);
DEFINE_CLEANUP(struct desired, desired_free);

/* Adds an address. The same address twice: interfaces are united (every interface wins). 0 or -ENOMEM. */
int desired_add(struct desired *d, const struct ip *ip, const char *const *interfaces, size_t n) MUST_CHECK;
void desired_line(struct desired *d, const struct ip *ip, struct line *l); /* of one that was added. Taken */
void desired_seal(struct desired *d); /* sorts; call once, last */
const struct desired_vip *desired_find(
        const struct desired *d, const struct ip *ip); /* sealed sets; NULL: none */
/* @v, of another set, in the place of what @d has of its address, or behind all others. Returns the position, or -ENOMEM and
 * nothing has changed. */
int desired_put(struct desired *d, const struct desired_vip *v) MUST_CHECK;
void desired_drop(struct desired *d, size_t at); /* the last address takes its position */
/* Sets that wait to be taken in, oldest first: @d and those behind it come after @waiting (NULL: none), which a whole set makes
 * needless. Takes both, returns the first. */
struct desired *desired_queue(struct desired *waiting, struct desired *d) MUST_CHECK;
bool desired_vip_allows(const struct desired_vip *v, const char *interface);
uint64_t desired_digest(
        const struct desired *d); /* of a sealed set: another one where anything is different */
