/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* metrics - the Prometheus metrics of the dataplane thread. The counter names that lack "_total", and the
 * label "ip", are taken from MetalLB. Pure: no I/O, clock or logging. */
#include "common/base/ip.h"
#include "common/runtime/metrics.h"
#include "speaker/layer2/net/frame.h"

/* The reason why a received frame was not answered. The first values equal those of enum frame_result. */
enum dataplane_drop_reason {
        DATAPLANE_DROP_MALFORMED = FRAME_MALFORMED,
        DATAPLANE_DROP_BAD_SENDER = FRAME_BAD_SENDER,
        DATAPLANE_DROP_NOT_FOR_US = FRAME_OTHER_HOST,
        DATAPLANE_DROP_IRRELEVANT = FRAME_IRRELEVANT,
        /* This node does not own the address. The kernel's packet filter lets some requests for such
         * addresses through. */
        DATAPLANE_DROP_UNOWNED = FRAME_N_RESULTS,
        DATAPLANE_DROP_INTERFACE, /* The L2Advertisement does not allow this interface. */
        DATAPLANE_DROP_KERNEL, /* The address is configured on the interface itself, so the kernel replies. */
        DATAPLANE_DROP_SEGMENT, /* Another local interface on the same LAN replies. */
        DATAPLANE_DROP_CONFLICT, /* The sender claims the address for itself. */
        DATAPLANE_DROP_OWN_FRAME, /* Another interface of this node sent the frame. */
        /* Never counted: requests for a VIP that is being probed count as DATAPLANE_DROP_UNOWNED. */
        DATAPLANE_DROP_PROBING,
        DATAPLANE_DROP_STALE, /* The frame arrived while the thread was stalled. */
        /* The sender exceeded the rate limit. A request dropped for this or a later reason still counts as
         * received. */
        DATAPLANE_DROP_RATE,
        DATAPLANE_DROP_SEND, /* The reply could not be sent. */
        DATAPLANE_N_DROP_REASONS
};

struct dataplane_metrics {
        struct metrics_family *vips; /* A counter group, labeled by IP address. */
        struct metrics_family *links, *selftests;
        struct series *drops[2][DATAPLANE_N_DROP_REASONS]; /* Indexed by [is IPv6][reason]. */
        struct series *latency, *stall, *reopened, *lost, *owned, *shared;
        double stall_max_s;
};

enum { /* The counters of one VIP, for series_count(). */
        DATAPLANE_VIP_REQUESTS,
        DATAPLANE_VIP_RESPONSES,
        DATAPLANE_VIP_GRATUITOUS,
        DATAPLANE_VIP_CONFLICTS,
};

/* Registers the metrics. If @reg is nullptr, nothing is counted. */
void dataplane_metrics_init(struct dataplane_metrics *s, struct metrics *reg);
void dataplane_metrics_drop(struct dataplane_metrics *s, bool ipv6, enum dataplane_drop_reason why);
/* Records how long the loop was busy without polling its sockets. The gauge keeps the maximum. */
void dataplane_metrics_stall(struct dataplane_metrics *s, double seconds);
/* Returns the series that holds the counters of the VIP; may be nullptr. */
struct series *dataplane_metrics_vip(struct dataplane_metrics *s, const struct ip *ip);
/* Removes the counters of the VIP. */
void dataplane_metrics_remove_vip(struct dataplane_metrics *s, const struct ip *ip);
void dataplane_metrics_link(struct dataplane_metrics *s, const char *name, bool exists, bool up);
