/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ring - joins the member of the gossip ring (gossip/) and duty: who lives goes in, whom to watch and what this node says of
 * itself comes out. On the wire thread, all calls on its loop; callbacks never inside a call.
 *
 * A link that lost its carrier, or vanished, and is there again counts for others only after it was up for the failback delay,
 * so that one that flaps does not move addresses twice a minute; the delay doubles with each loss, to 5 minutes, and is forgotten
 * after 10 minutes of rest. Meanwhile it is shaky (meta.h): it is heard, and better than none. */
#include <uv.h>

#include "speaker/dataplane/thread.h"
#include "speaker/failover/failover.h"
#include "speaker/memberlist/transport.h"

struct ring;

struct ring_conf { /* copied; gossip's callbacks are filled in */
        struct gossip_conf gossip;
        struct duty *duty; /* borrowed */
        uint32_t failback_ms;
        void (*on_duty)(void *ctx); /* duty was told something */
        void (*on_members)(void *ctx); /* ring_members() gives something else */
        void (*on_relink)(void *ctx); /* call ring_links() again: a link counts now */
        void (*on_warning)(void *ctx, const char *words);
        void *ctx;
};

int ring_new(struct ring **ret, uv_loop_t *loop, const struct ring_conf *conf, struct err *e) MUST_CHECK;
void ring_close(struct ring *r, void (*closed)(void *ctx), void *ctx);

/* Until here nobody in the ring hears of this node: MetalLB's members give up what is this node's as soon as they do, so it
 * must be about to know what that is. A second call does nothing. */
void ring_begin(struct ring *r);
void ring_peers(struct ring *r, const struct ip *peers, size_t n); /* where the other speakers' pods are */
void ring_keys(struct ring *r, const struct keyring *keys);
void ring_links(struct ring *r, const struct wire_link *links, size_t n); /* our own, after every change */
void ring_after(struct ring *r); /* duty has decided: what follows for the watch and our meta */
/* After duty_leave(). Tells those who are next in line that they may have what is ours, and says good-bye when that is done, or
 * after a moment. @done when it was heard, or after a second; until then, and until a successor is heard, duty goes on. */
void ring_leave(struct ring *r, void (*done)(void *ctx), void *ctx);

bool ring_is_joined(const struct ring *r); /* it is known: see gossip_joined() */
/* One block, to be freed with free(); NULL: no memory. n 0 as long as the ring was not joined. */
struct wire_member *ring_members(const struct ring *r, size_t *ret_n) MUST_CHECK;
