/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* loop - all the work of the dataplane thread, on one libuv loop. It creates no thread itself; thread.h runs it on one.
 * All calls and callbacks happen on the loop passed to dataplane_loop_new().
 *
 * The work is split into the parts of struct dataplane_loop. A part calls only parts that are listed before it, and
 * borrows those it needs through the pointers in its struct, which are set before its init function runs. A part's
 * close function closes its handles, and its fini function frees its memory after that. */
#include "speaker/layer2/dataplane/responder.h"

struct dataplane_loop {
        struct dataplane_events events;
        struct dataplane_metrics metrics;
        struct dataplane_stall stall;
        struct dataplane_vips vips;
        struct dataplane_ifaces ifaces;
        struct dataplane_filters filters;
        struct dataplane_groups groups;
        struct dataplane_announcer announcer;
        struct dataplane_checks checks;
        struct membership *membership; /* nullptr if memberlist is disabled, and once the loop is closing. */
        struct node_status node_status;
        struct failover_io failover_io;
        struct selftest_io selftest_io;
        struct responder responder;

        uv_loop_t *uv;
        uv_thread_t thread; /* The only thread that may use this object. */
        struct rng rng;
        struct dataplane_link_list *reported_links; /* The interfaces at the last DATAPLANE_LINKS. */
        uv_timer_t housekeeping_timer; /* Runs periodic work, such as polling the sockets' drop counters. */
        uv_prepare_t prepare;
        uv_check_t check;
        struct closer closer;
};

/* Does not use the fields exclude_file and heartbeat_ms of @conf. @exclude lists the interfaces to exclude
 * and may be nullptr; the loop takes ownership of it on success.
 *
 * conf->on_event runs on the loop's thread, and never from within this call. DATAPLANE_LINKS,
 * DATAPLANE_MEMBERS and DATAPLANE_NODE_STATUS carry no data: they mean that the result of the corresponding
 * dataplane_loop_get_*() function has changed.
 *
 * Returns 0, or a negative error code with a message in @e. After a failure the caller must run @uv until it
 * has no handles left. */
int dataplane_loop_new(struct dataplane_loop **ret, uv_loop_t *uv, const struct dataplane_conf *conf,
        struct exclude *exclude, struct err *e) MUST_CHECK;
/* Makes the calling thread the only one that may use @l. Until then, that is the thread that created @l. */
void dataplane_loop_adopt(struct dataplane_loop *l);
/* No other function may be called afterwards. */
void dataplane_loop_close(struct dataplane_loop *l, void (*closed)(void *ctx), void *ctx);

/* Takes ownership of @d and the sets queued after it. The first set must be full (see shared/desired.h). */
void dataplane_loop_set_desired(struct dataplane_loop *l, struct desired *d);
/* Takes ownership of @x. nullptr excludes no interface. */
void dataplane_loop_set_exclude(struct dataplane_loop *l, struct exclude *x);
/* Takes ownership of @table. */
void dataplane_loop_set_nodes(struct dataplane_loop *l, struct node_macs_table *table);
/* For the next six functions, see their namesakes in thread.h. The first three do nothing without memberlist. */
void dataplane_loop_join(struct dataplane_loop *l);
void dataplane_loop_set_peers(struct dataplane_loop *l, const struct ip *peers, size_t n, size_t n_starting);
void dataplane_loop_set_keys(struct dataplane_loop *l, const struct keyring *keys);
void dataplane_loop_report_api(struct dataplane_loop *l, bool reachable);
void dataplane_loop_report_pod(struct dataplane_loop *l, const char *node, const struct failover_pod *pod);
void dataplane_loop_leave(struct dataplane_loop *l, bool has_successor);

/* Each of these returns a snapshot in a single allocation, which the caller frees with free(). */
struct dataplane_link_list *dataplane_loop_get_links(const struct dataplane_loop *l) MUST_CHECK;
struct dataplane_node_status *dataplane_loop_get_node_status(const struct dataplane_loop *l) MUST_CHECK;
/* Memberlist must be enabled. */
struct dataplane_member *dataplane_loop_get_members(const struct dataplane_loop *l, size_t *ret_n) MUST_CHECK;

/* For loop.c only, in apply_set.c: passes one full or partial set to the parts, and takes ownership of it. */
void dataplane_loop_apply_set(struct dataplane_loop *l, struct desired *d);
