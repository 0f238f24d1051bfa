/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* responder - handles received ARP and NDP frames: replies to requests, and passes claims and probes on to the failover
 * state machine. A reply allocates nothing and makes no system call other than the send. */
#include "speaker/layer2/dataplane/selftest_io.h"
#include "speaker/layer2/net/ratelimit.h"

/* A request that waits to see whether it also arrives on a preferred interface. */
struct responder_held_request {
        struct frame_info info;
        uint64_t at_ns; /* The kernel's receive time. */
        unsigned ifindex;
        bool due; /* The request is decided when hold_timer next fires. */
};

struct responder {
        /* The fields that every reply needs come first, because its time is dominated by cache misses. */
        uv_loop_t *loop;
        const struct dataplane_stall *stall;
        struct dataplane_vips *vips;
        struct failover *failover;
        struct failover_io *failover_io;
        struct dataplane_metrics *metrics;
        struct ratelimit *limit; /* Owned. */
        struct dataplane_ifaces *ifaces;
        struct dataplane_announcer *announcer;
        struct dataplane_checks *checks;
        struct selftest_io *selftest_io;
        uv_timer_t hold_timer; /* Runs while there are held requests. */
        size_t n_held;
        struct responder_held_request held[64];
        struct senders senders; /* The senders of recent requests on interfaces that share a LAN. */
};

/* For the arguments and the result, see ratelimit_new(). Close the responder even if this fails. */
int responder_init(struct responder *r, uint32_t max_sender_s, uint64_t salt) MUST_CHECK;
void responder_close(struct responder *r, struct closer *closer);
void responder_fini(struct responder *r);
/* Handles a frame that the kernel received at @at_ns on the socket of @fam. */
void responder_on_frame(struct responder *r, struct dataplane_iface_family *fam, const uint8_t *frame,
        size_t len, uint64_t at_ns);
