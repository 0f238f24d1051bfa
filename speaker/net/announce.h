/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announce - when is which address announced on which interface, without being asked? Pure: no socket, clock or
 * log. The caller passes monotonic milliseconds in and sends what announce_pop() says.
 *
 * An address that is new (or taken again after a loss) and a port that is new (or has carrier again, or another MAC)
 * start a burst: round one at once, then ANNOUNCE_ROUNDS - 1 more, ANNOUNCE_GAP_MS apart, for all their pairs. A pair
 * of a new address and a new port belongs to the burst that started later, so it is not sent twice. After its burst an
 * address is announced again every refresh_ms (10% jitter), for those who missed everything; less often where that would
 * be more than a fifth of rate_s: every host of the LAN has to look at each frame.
 *
 * What matters most goes first: one frame for each new address, at home, that is where its clients ask; the same for the
 * addresses of a new port; the rest of their first round, and their repeats, at home; then first rounds and repeats on all other
 * ports; refreshes. So an address is heard at home as soon as if that were the only port.
 *
 * Switches and receivers bear only so many frames. Repeats and refreshes: rate_s a second, and a fifth of a second's worth at
 * once. First rounds: ANNOUNCE_HASTE times as many, from what was saved while there was little to say, ANNOUNCE_SAVED_S
 * seconds' worth at most, of which half is kept for frames at home. So in t seconds there are never more than
 * rate_s * (t + ANNOUNCE_SAVED_S) frames, whatever flaps. Memory is two small records an address and two a port, never one a
 * pair. */
#include "common/base/ip.h"
#include "common/base/rng.h"

#define ANNOUNCE_ROUNDS  5
#define ANNOUNCE_GAP_MS  1100
#define ANNOUNCE_HASTE   10
#define ANNOUNCE_SAVED_S 20

struct announce;

struct announce_conf {
        uint32_t refresh_ms; /* UINT32_MAX: never again after the burst; at least 1000 */
        uint32_t rate_s; /* frames a second, 10 or more */
        struct rng *rng; /* borrowed */
        /* False: this pair must stay silent now (not allowed there, another port of the segment speaks, no
         * socket). Asked for each pair each time. */
        bool (*wants)(void *ctx, const struct ip *ip, unsigned ifindex);
        unsigned (*home)(void *ctx, const struct ip *ip); /* the port where its clients ask; 0: none */
        void *ctx;
};

/* A port is one interface for one family. @conf is copied. 0, -EINVAL or -ENOMEM. */
int announce_new(struct announce **ret, const struct announce_conf *conf) MUST_CHECK;
struct announce *announce_free(struct announce *a);
DEFINE_CLEANUP(struct announce, announce_free);

/* An address from now on, which starts a burst, and no more. One that is there already keeps its state. 0, or -ENOMEM and
 * nothing has changed. */
int announce_add(struct announce *a, const struct ip *ip) MUST_CHECK;
void announce_remove(struct announce *a, const struct ip *ip); /* unknown: nothing */
void announce_restart(struct announce *a, const struct ip *ip); /* unknown: nothing */
/* Adds a port, or starts its burst again. 0 or -ENOMEM. */
int announce_port(struct announce *a, enum ip_family family, unsigned ifindex) MUST_CHECK;
void announce_port_gone(struct announce *a, enum ip_family family, unsigned ifindex); /* unknown: nothing */

enum announce_form {
        ANNOUNCE_ASK = 1,
        ANNOUNCE_TELL = 2
}; /* IPv4: as an ARP request, as a reply. IPv6 has one form */

struct announce_item {
        struct ip ip;
        unsigned ifindex;
        unsigned forms; /* a frame for each; at least one */
        bool first; /* of the first round of a burst */
};

/* True: announce *ret now. False: nothing until announce_deadline(). Work per call is bounded. */
bool announce_pop(struct announce *a, uint64_t now_ms, struct announce_item *ret);
/* What announce_pop() has just given could not be sent, for want of room in a queue: it comes again in a moment, while others
 * go on. An address whose port stays stuck for half a second goes on to its other ports. */
void announce_again(struct announce *a, const struct announce_item *item, uint64_t now_ms);
/* When announce_pop() may have something: monotonic milliseconds, UINT64_MAX: never. */
uint64_t announce_deadline(struct announce *a);
