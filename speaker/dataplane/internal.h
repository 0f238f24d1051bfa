/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - the engine's state, and the functions shared by the files that implement engine.h. No other
 * product code may include this header. */
#include "common/base/rng.h"
#include "common/runtime/timer.h"
#include "speaker/dataplane/engine.h"
#include "speaker/dataplane/membership.h"
#include "speaker/dataplane/metrics.h"
#include "speaker/failover/failover.h"
#include "speaker/failover/selftest.h"
#include "speaker/net/announce.h"
#include "speaker/net/mcast.h"
#include "speaker/net/netlink.h"
#include "speaker/net/packet_socket.h"
#include "speaker/net/ratelimit.h"
#include "speaker/net/segment.h"

enum { V4, V6, FAMILIES }; /* Indexes for arrays that have one element per address family. */

static inline unsigned side_of(const struct ip *ip)
{
        return ip->family == IP_V6 ? V6 : V4;
}

struct port;

struct side { /* The state of one interface for one address family. */
        struct port *port;
        /* The packet socket; NULL if no VIP of this family is allowed on the interface. */
        struct responder *responder;
        bool announced; /* The interface is in the announcement schedule. */
        bool failed; /* The required packet socket currently cannot be opened. */
        unsigned filter_gen; /* Generation of the filter that is attached to the socket. */
};

struct port {
        struct engine *engine;
        const struct link *link; /* The interface's entry in the current link table. */
        unsigned index;
        char name[LINK_NAME_MAX];
        uint8_t mac[6];
        bool in_vrf, running;
        /* Last seen value of the link's counter (see struct link). A change means that the LAN may have
         * forgotten this node, so all VIPs are announced again. */
        unsigned stirred;
        unsigned mtu;
        unsigned generation; /* Incremented to make the interface join its multicast groups again. */
        bool has_vip; /* A VIP is configured as an address of the interface itself. */
        bool shared; /* Another of this node's interfaces is on the same LAN. */
        bool burst; /* All VIPs must be announced again on this interface. */
        bool seen; /* During a sync: the interface was found in the link table. */
        struct side side[FAMILIES];
};

struct vip { /* The engine's state for the VIP at the same index in desired->vips. */
        struct vipstat stat;
        bool own; /* This node answers for the VIP. Otherwise this node is only a candidate. */
        bool asked; /* The packet filters pass every request for the VIP. */
        /* This node is one of the top two candidates, so it joins the VIP's multicast group in advance and
         * can take over at once. */
        bool near;
        bool first; /* This node is the first candidate, and will most likely own the VIP. */
};

struct known { /* Cached result of matching one interface against the exclusion list. */
        unsigned index; /* Interface index; 0 if the entry is free. */
        char name[LINK_NAME_MAX];
        bool excluded;
};

struct engine {
        /* The fields that every received frame needs are kept together, because the time for a reply is
         * dominated by cache misses. */
        uv_loop_t *loop;
        struct desired *desired; /* Never NULL. */
        struct vip *vips;
        struct limit *limit;
        struct links *links;
        struct port **ports; /* Sorted by interface index. The engine owns each element. */
        size_t n_ports, cap_ports;
        struct segment *segment;
        struct announce *announce;
        struct duty *duty;
        struct selftest *selftest; /* NULL if the self-test is disabled. */
        struct ring *ring; /* NULL if memberlist is disabled. */
        bool leaving, ring_left;
        bool tests_changed; /* The self-test's failures have changed and have not been reported yet. */
        struct {
                uint64_t until_ms;
                bool joined, leaving;
        } told; /* The values at the last call of on_node_status. */
        uint64_t leaving_ms;
        bool owned_changed; /* Ownership has changed since the last apply_ownership_changes(). */
        bool owned_unsaid; /* A VIP could not be added to the announcement schedule for lack of memory. */
        size_t n_vips[FAMILIES]; /* Number of VIPs in the desired set, per address family. */
        size_t n_owned, n_asked; /* Number of VIPs with `answering` set, and with `requests_pass` set. */
        const struct port *heard_on; /* The receiving interface, set only while a frame is being processed. */
        struct wirestat stat;
        struct engine_conf conf;
        /* Queue of sets that could not be applied yet for lack of memory; NULL if empty. */
        struct desired *next;
        struct exclude *exclude;
        struct responder_gate gate;
        struct groups *groups;
        bool groups_dirty; /* The wanted multicast memberships have changed, or some joins have failed. */
        size_t groups_failed;
        uint64_t groups_refused_ms; /* Time since which multicast joins have been failing. */
        struct filter_ranges ours[FAMILIES], asked[FAMILIES];
        bool ranges_changed; /* The address ranges may have changed since the filters were compiled. */
        bool dropped; /* The ranges contain addresses that are no longer in the desired set. */
        struct filter filter[FAMILIES];
        unsigned filter_gen[FAMILIES];
        size_t filter_at; /* Index of the socket at which the next batch of filter updates starts. */
        /* There are too many sockets to update in one batch, so the filters pass requests for every VIP in
         * the set. */
        bool wide;
        struct known known[512]; /* Indexed by the interface index modulo the array size. */
        struct rng rng;
        struct engine_view *view; /* The interface list that was last reported. */
        char *warned; /* The reason given in the last warning. */
        uint64_t warned_ms;
        bool warned_idle; /* The warning that no interface is usable has been issued. */
        uv_timer_t pump; /* Fires at the announcement schedule's next deadline. */
        /* Runs deferred work: attaching filters, or retrying a sync that ran out of memory. */
        uv_timer_t chores;
        uv_timer_t slow; /* Runs periodic work, such as polling the sockets' drop counters. */
        uv_timer_t duties; /* Fires at the failover state machine's next deadline. */
        uv_timer_t tests; /* Fires at the self-test's next deadline. */
        /* Last time at which packet sockets were found to be opening, or a desired set was applied. */
        uint64_t opening_ms;
        /* A pause of this length counts as a stall. An idle loop wakes up twice within this time, so that
         * idling is not mistaken for a stall. */
        uint64_t stall_ms;
        uint64_t alive_ms; /* Time at which the loop last went to sleep, from engine_boottime_ms(). */
        uint64_t woke_ms; /* Time at which a stall was last detected, from uv_now(). */
        uv_prepare_t prepare;
        uv_check_t check;
        bool sync_again, closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

static inline bool side_speaks(const struct side *s)
{
        return s->responder && responder_is_open(s->responder) && s->port->running;
}

extern const enum ip_family engine_families[FAMILIES];

/* ---- engine.c: timers and warnings ---- */
/* Schedules engine_sync_ifaces() in one second, after an allocation failure. */
void engine_again(struct engine *e);
void engine_soon(struct engine *e); /* Schedules engine_attach_filters() for the next loop iteration. */
/* Reports a warning. Consecutive warnings with the same reason are reported at most once a minute. */
void engine_warn(struct engine *e, const char *words);
void engine_pump(struct engine *e); /* Sends the announcements that are due. */
void engine_pump_soon(struct engine *e);
/* Decrements n_open, and frees the engine when the count reaches zero. */
void engine_part_closed(void *engine);

/* ---- vips.c: the desired set and the packet filters ---- */
void engine_adopt(struct engine *e); /* Applies the queued desired sets. */
/* Adds the VIP to the filter ranges that its current state requires. */
void engine_let_through(struct engine *e, size_t vip);
/* Compiles the ranges into BPF programs. engine_attach_filters() attaches the programs to the sockets. */
void engine_programs(struct engine *e);
/* Rebuilds the ranges and programs from scratch, which drops obsolete addresses. */
void engine_filters(struct engine *e);

/* ---- ifaces.c: interfaces and their sockets ---- */
void ports_sync(struct engine *e);
/* True if more interfaces have sockets than engine_attach_filters() updates in one batch. */
bool ports_are_many(const struct engine *e);
void ports_announce(struct engine *e); /* Tells the announcement schedule which interfaces are usable. */
/* Attaches the current filters to sockets with an outdated filter, one batch at a time. */
void ports_filters(struct engine *e);
void ports_groups(struct engine *e); /* Updates the multicast group memberships if groups_dirty is set. */
void ports_on_groups(void *engine, size_t n_failed, int code);
void ports_close(struct engine *e); /* Closes the packet sockets of all interfaces. */
/* Returns NULL if the engine does not use the interface. */
struct port *engine_port(const struct engine *e, unsigned index);
/* Handles a change in which interfaces share a LAN. All affected interfaces announce their VIPs again. */
void engine_segments_changed(struct engine *e);

/* ---- failover_io.c: connection to the failover state machine and memberlist ---- */
int duties_new(struct engine *e) MUST_CHECK;
/* Called before a full set takes effect. */
int duties_desired(struct engine *e, const struct desired *d) MUST_CHECK;
void duties_adopted(struct engine *e); /* Called after sets have taken effect. */
void duties_soon(struct engine *e); /* Schedules failover_tick() after an input to the state machine. */
void duties_ports(struct engine *e); /* Called when the list of usable interfaces may have changed. */
/* These two functions handle a received frame that claims, or requests, a VIP in the desired set. */
void duties_claimed(struct port *p, size_t vip, const struct heard *h);
void duties_asked(struct port *p, size_t vip, const struct heard *h);
/* Returns a time in milliseconds that keeps advancing while the machine is suspended. */
uint64_t duties_clock(void);
/* Checks whether the loop was stalled for so long that other nodes may have taken over. If so, the VIPs are
 * probed before this node answers again. Returns true throughout the loop iteration that detects the stall;
 * the caller must then send nothing, because pending link changes have not been read yet. */
bool duties_stood_still(struct engine *e);
int duties_ring(struct engine *e, const struct gossip_conf *conf, struct err *err) MUST_CHECK;
/* Sends a probe for the VIP to @mac, or to all hosts if @mac is NULL, and returns the number of frames sent.
 * If @use_dad is false, avoids IPv6 duplicate address detection probes, which signal that this node is about
 * to use the address. */
unsigned duties_probe(struct engine *e, const struct desired_vip *v, const uint8_t *mac, bool claim);
void duties_links(struct engine *e); /* Passes the current result of engine_get_links() to memberlist. */

/* ---- selftest_io.c: checks that the LAN answers correctly for other nodes' VIPs ---- */
int tests_new(struct engine *e) MUST_CHECK;
void tests_adopted(struct engine *e); /* Called after sets have taken effect. */
void tests_heard(struct port *p, size_t vip, const struct heard *h);

/* ---- responder.c: replies and announcements ---- */
const struct desired_vip *engine_find(const struct engine *e, const struct ip *ip, struct vip **ret);
bool engine_allows(const struct desired_vip *v, const struct port *p);
/* True if @p is the interface that replies for @v, among this node's interfaces on the same LAN. */
bool engine_leads(const struct engine *e, const struct desired_vip *v, const struct port *p);
void answer_frame(struct port *p, unsigned side, const uint8_t *frame, size_t len, uint64_t at_ns);
/* Returns false if the announcement must be retried. */
bool answer_announce(struct engine *e, const struct announce_item *item);
bool answer_wants(void *engine, const struct ip *ip, unsigned ifindex);
/* Returns the index of the usable interface that is closest to the VIP's clients, preferring an interface on
 * the VIP's subnet. Returns 0 if no interface is usable. */
unsigned answer_home(void *engine, const struct ip *ip);
