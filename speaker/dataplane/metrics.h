/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* metrics - the Prometheus metrics of the dataplane thread. The counter names that lack "_total", and the
 * label "ip", are taken from MetalLB. Pure: no I/O, clock or logging. */
#include "common/base/ip.h"
#include "common/runtime/metrics.h"
#include "speaker/net/frame.h"

/* The reason why a received frame was not answered. The first values equal those of enum heard_verdict. */
enum wire_drop {
        DROP_MALFORMED = HEARD_MALFORMED,
        DROP_BAD_SENDER = HEARD_BAD_SENDER,
        DROP_NOT_FOR_US = HEARD_NOT_FOR_US,
        DROP_NOTHING = HEARD_NOTHING,
        /* This node does not own the address. The kernel filter is coarser than the desired set. */
        DROP_UNOWNED = HEARD_VERDICTS,
        DROP_INTERFACE, /* The L2Advertisement does not allow this interface. */
        DROP_KERNEL, /* The address is configured on the interface itself, so the kernel replies. */
        DROP_SEGMENT, /* Another local interface on the same LAN replies. */
        DROP_CONFLICT, /* The sender claims the address for itself. */
        DROP_OWN, /* Another interface of this node sent the frame. */
        DROP_ASKING, /* This node is still probing for the address, or another host has the address. */
        DROP_OLD, /* The frame arrived while the thread was stalled. */
        /* The sender exceeded the rate limit. From this value on, the request still counts as received. */
        DROP_RATE,
        DROP_SEND, /* The reply could not be sent. */
        WIRE_DROPS
};

struct wirestat {
        struct metrics_family *requests, *responses, *gratuitous, *conflicts; /* Labeled by IP address. */
        struct metrics_family *links, *selftests;
        struct series *drops[2][WIRE_DROPS]; /* Indexed by [is IPv6][reason]. */
        struct series *latency, *stall, *reopened, *lost, *owned, *shared;
        double stall_max_s;
};

struct vipstat { /* The series of one VIP. All of them may be NULL. */
        struct series *requests, *responses, *gratuitous, *conflicts;
};

/* Registers the metrics. If @reg is NULL, nothing is counted. */
void wirestat_init(struct wirestat *s, struct metrics *reg);
void wirestat_drop(struct wirestat *s, bool ipv6, enum wire_drop why);
/* Records how long the loop was busy without polling its sockets. The gauge keeps the maximum. */
void wirestat_stall(struct wirestat *s, double seconds);
struct vipstat wirestat_vip(struct wirestat *s, const struct ip *ip);
void wirestat_forget(struct wirestat *s, const struct ip *ip); /* Removes all series of the VIP. */
void wirestat_link(struct wirestat *s, const char *name, bool known, bool up);
