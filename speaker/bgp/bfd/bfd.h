/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* bfd - runs BFD sessions (RFC 5880, 5881 and 5883) on a libuv loop. This is the folder's public header.
 *
 * Each BGP peer with a BFDProfile is a client (RFC 5882). Clients with the same target share one session,
 * which uses the fastest of their settings. Without a client there is no socket or timer.
 *
 * Add a client as soon as the peer's address is known, and keep it while BGP reconnects: some routers refuse
 * BGP while BFD is down. Others start BFD only after BGP, so BGP must not wait for BFD.
 *
 * No call fails or logs. A socket that cannot be opened is retried, and the status gives the cause. */
#include <net/if.h>
#include <uv.h>

#include "common/base/ip.h"
#include "speaker/bgp/shared/bfd.h"

struct bfd;
struct bfd_client;

struct bfd_target {
        struct ip peer;
        struct ip source; /* IP_NONE: the kernel chooses, as it does for the BGP connection. */
        char device[IF_NAMESIZE]; /* The interface of a link-local peer, or else the VRF, or else "". */
        /* Both ends must agree. FRR's rule: eBGP with ebgpMultiHop, or iBGP with a peer that is not on a
         * connected subnet. */
        bool multihop;
};

/* Called when the state or the problem has changed. If @path_failed is true, a session that was Up has failed
 * and the client closes its BGP connection; a router that only turns BFD off is no failure. The callback
 * never runs inside a function of this header, and may call any of them except bfd_close(). */
typedef void bfd_change_fn(void *ctx, bool path_failed);

/* @seed is random, for discriminators and jitter. */
struct bfd *bfd_new(uv_loop_t *loop, uint64_t seed) MUST_CHECK;
/* Sends AdminDown on each session that was not handed over or abandoned. Remove all clients first, and let their BGP
 * connections close: BIRD refuses a node for a minute if AdminDown overtakes the Cease. */
void bfd_close(struct bfd *bfd, void (*closed)(void *ctx), void *ctx);

/* Copies @target and @settings. A session that the previous speaker has handed over resumes in the state Up. */
struct bfd_client *bfd_client_new(struct bfd *bfd, const struct bfd_target *target,
        const struct bfd_settings *settings, bfd_change_fn *on_change, void *ctx) MUST_CHECK;
/* Accepts and returns nullptr. No callback follows. A session outlives its last client by a second, so
 * replacing a client does not disturb it. */
struct bfd_client *bfd_client_free(struct bfd_client *c);

/* Applies new settings without a change of state, or moves the client to the session of a new target. Does
 * nothing if both are unchanged. */
void bfd_client_update(
        struct bfd_client *c, const struct bfd_target *target, const struct bfd_settings *settings);
/* Asks the router to wait at least 76 s for the next speaker. Call this before an exit that keeps the peer's
 * routes. The packets have been sent when the call returns. */
void bfd_client_hand_over(struct bfd_client *c);
/* Makes the session end without AdminDown, so that the router reacts as to a crash. */
void bfd_client_abandon(struct bfd_client *c);
void bfd_client_status(const struct bfd_client *c, struct bfd_status *ret);
