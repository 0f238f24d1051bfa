/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* sharing - gives peers their sessions on the BGP thread. A router keeps one session for each address of the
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

struct bgp_sharing_user {
        bool wants_session;
        /* It gets the settings of a user with the same ends that is not, so that the two do not compete. */
        bool is_deleted;
        struct bgp_settings settings;
        struct bgp_shared_session *session; /* The result, or nullptr. */
};

/* Adds, updates and removes peers of @thread, so that each user has its session. The caller must then set or withdraw
 * every route again, because a session keeps those of its earlier users. */
void bgp_sharing_assign(
        struct bgp_sharing *all, struct bgp_thread *thread, struct bgp_sharing_user *users, size_t n);
void bgp_sharing_set_complete(const struct bgp_sharing *all); /* See bgp_thread_set_complete(). */
void bgp_sharing_fini(struct bgp_sharing *all); /* Call this after bgp_thread_close(). */
