/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* sharing - gives a list of settings their sessions on the BGP thread. A router keeps one session for each address of the
 * node, so a session belongs to its two ends and not to a BGPPeer. It therefore survives the renaming of its BGPPeer,
 * whether the old object or the new one goes first. Runs on the control loop. */
#include <sys/queue.h>

#include "speaker/bgp/transport/thread.h"

struct bgp_shared_session { /* The thread passes this as `peer_ctx`. */
        struct bgp_thread_peer *handle;
        struct bgp_session_status status; /* For the caller. Starts as zeros. */
        size_t first_user; /* The lowest index in the last bgp_sharing_assign() that got this session. */

        struct bgp_settings settings;
        LIST_ENTRY(bgp_shared_session) link;
};

LIST_HEAD(bgp_sharing, bgp_shared_session); /* Initialize to zero. */

/* Adds, updates and removes peers of @thread, so that ret[i] serves settings[i]. A NULL entry gets NULL. The caller must
 * then set or withdraw every route again, because a session keeps those of its earlier users. */
void bgp_sharing_assign(struct bgp_sharing *all, struct bgp_thread *thread,
        const struct bgp_settings *const *settings, size_t n, struct bgp_shared_session **ret);
void bgp_sharing_set_complete(const struct bgp_sharing *all); /* See bgp_thread_set_complete(). */
void bgp_sharing_fini(struct bgp_sharing *all); /* Call this after bgp_thread_close(). */
