/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* loopring - members of a ring in the test's own loop, on loopback addresses that belong to this process alone (127.x.y.*, from
 * the pid). Timers are ten times faster than the LAN profile's. */
#include <uv.h>

#include "speaker/memberlist/transport.h"

#define LOOPRING_MAX  32
#define LOOPRING_PORT 7946

struct loopring_member {
        struct gossip *g; /* NULL: closed, or never opened */
        struct loopring *ring;
        char name[16];
        struct swim_addr at;
        struct metrics *reg;
        unsigned n_lost; /* events without a member: look for yourself */
        unsigned n_events[SWIM_WATCH_BACK + 1], n_warnings, n_left, n_closed;
        char last_warning[256];
        unsigned close_at_event; /* closes itself inside the n-th event; 0: never */
};

struct loopring {
        uv_loop_t loop;
        struct tuning tuning;
        struct loopring_member m[LOOPRING_MAX];
        struct keyring keys; /* of members opened from now on */
        const char *label;
        bool quiet; /* as gossip_conf's, of members opened from now on */
};

void loopring_init(struct loopring *r);
void loopring_fini(struct loopring *r); /* closes whoever is open; fails the test if anything stays */
struct swim_addr loopring_addr(unsigned i);
int loopring_try_open(struct loopring *r, unsigned i); /* what gossip_new() says */
void loopring_open(struct loopring *r, unsigned i); /* member "m<i>" */
void loopring_close(struct loopring *r, unsigned i);
void loopring_peers(struct loopring *r, unsigned i, unsigned first, unsigned n); /* joins members first.. */
/* Runs the loop until @done says so; fails the test, naming @what, after 20 s. */
void loopring_until(struct loopring *r, bool (*done)(struct loopring *r, const void *arg), const void *arg,
        const char *what);
void loopring_run(struct loopring *r, unsigned ms); /* for about that long */
/* The state of member @who as member @i has it; -1: unknown. */
int loopring_status(struct loopring *r, unsigned i, unsigned who);
void loopring_until_status(struct loopring *r, unsigned i, unsigned who, int status);
double loopring_metric(
        struct loopring *r, unsigned i, const char *series); /* as printed; -1: there is none */
