/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* loopback_members - runs memberlist members on the test's own loop. The members use loopback addresses that
 * are unique to the process (127.x.y.*, derived from the PID). Timers run about ten times faster than in
 * memberlist's LAN profile. */
#include <uv.h>

#include "speaker/layer2/memberlist/transport.h"

constexpr int LOOPBACK_MEMBERS_MAX = 32;
constexpr int LOOPBACK_MEMBERS_PORT = 7946;

struct loopback_members_node {
        struct memberlist *g; /* nullptr if the member is closed or was never opened. */
        struct loopback_members *cluster;
        char name[16];
        struct swim_addr at;
        struct metrics *reg;
        /* Number of events without a member, which tell the receiver to re-read the member list. */
        unsigned n_resyncs;
        unsigned n_events[SWIM_FAST_PING_RECOVERED + 1], n_warnings, n_left, n_closed;
        char last_warning[256];
        unsigned close_at_event; /* The member closes itself during its n-th event; 0 means never. */
};

struct loopback_members {
        uv_loop_t loop;
        struct tuning tuning;
        struct loopback_members_node m[LOOPBACK_MEMBERS_MAX];
        struct keyring keys; /* Keys for members that are opened later. */
        const char *label;
        bool quiet; /* The value of memberlist_conf.quiet for members that are opened later. */
};

void loopback_members_init(struct loopback_members *r);
/* Closes all open members. Fails the test if any handle remains. */
void loopback_members_fini(struct loopback_members *r);
struct swim_addr loopback_members_addr(unsigned i);
/* Opens member @i and returns the result of memberlist_new(). */
int loopback_members_try_open(struct loopback_members *r, unsigned i);
/* Opens member @i, which is named "m<i>". */
void loopback_members_open(struct loopback_members *r, unsigned i);
void loopback_members_close(struct loopback_members *r, unsigned i);
/* Makes member @i join the @n members starting at index @first. */
void loopback_members_peers(struct loopback_members *r, unsigned i, unsigned first, unsigned n);
/* Runs the loop until @done returns true. After 20 s, fails the test with a message that includes @what. */
void loopback_members_until(struct loopback_members *r,
        bool (*done)(struct loopback_members *r, const void *arg), const void *arg, const char *what);
/* Runs the loop for about @ms milliseconds. */
void loopback_members_run(struct loopback_members *r, unsigned ms);
/* Returns the status of member @peer as seen by member @i, or -1 if @i does not know @peer. */
int loopback_members_status(struct loopback_members *r, unsigned i, unsigned peer);
void loopback_members_until_status(struct loopback_members *r, unsigned i, unsigned peer, int status);
/* Returns the value of a series given in Prometheus text form, or -1 if the series does not exist. */
double loopback_members_metric(struct loopback_members *r, unsigned i, const char *series);
