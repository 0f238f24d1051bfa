/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* loopback_members - runs memberlist members on the test's own loop. The members use loopback addresses that
 * are unique to the process (127.x.y.*, derived from the PID). Timers run about ten times faster than in
 * memberlist's LAN profile. */
#include <uv.h>

#include "speaker/memberlist/transport.h"

#define LOOPRING_MAX  32
#define LOOPRING_PORT 7946

struct loopring_member {
        struct memberlist *g; /* NULL if the member is closed or was never opened. */
        struct loopring *ring;
        char name[16];
        struct swim_addr at;
        struct metrics *reg;
        /* Number of events without a member, which tell the receiver to re-read the member list. */
        unsigned n_lost;
        unsigned n_events[SWIM_FAST_PING_RECOVERED + 1], n_warnings, n_left, n_closed;
        char last_warning[256];
        unsigned close_at_event; /* The member closes itself during its n-th event; 0 means never. */
};

struct loopring {
        uv_loop_t loop;
        struct tuning tuning;
        struct loopring_member m[LOOPRING_MAX];
        struct keyring keys; /* Keys for members that are opened later. */
        const char *label;
        bool quiet; /* The value of memberlist_conf.quiet for members that are opened later. */
};

void loopring_init(struct loopring *r);
void loopring_fini(struct loopring *r); /* Closes all open members. Fails the test if any handle remains. */
struct swim_addr loopring_addr(unsigned i);
/* Opens member @i and returns the result of memberlist_new(). */
int loopring_try_open(struct loopring *r, unsigned i);
void loopring_open(struct loopring *r, unsigned i); /* Opens member @i, which is named "m<i>". */
void loopring_close(struct loopring *r, unsigned i);
/* Makes member @i join the @n members starting at index @first. */
void loopring_peers(struct loopring *r, unsigned i, unsigned first, unsigned n);
/* Runs the loop until @done returns true. After 20 s, fails the test with a message that includes @what. */
void loopring_until(struct loopring *r, bool (*done)(struct loopring *r, const void *arg), const void *arg,
        const char *what);
void loopring_run(struct loopring *r, unsigned ms); /* Runs the loop for about @ms milliseconds. */
/* Returns the status of member @peer as seen by member @i, or -1 if @i does not know @peer. */
int loopring_status(struct loopring *r, unsigned i, unsigned who);
void loopring_until_status(struct loopring *r, unsigned i, unsigned who, int status);
/* Returns the value of a series given in Prometheus text form, or -1 if the series does not exist. */
double loopring_metric(struct loopring *r, unsigned i, const char *series);
