/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - the engine's state, and the functions shared by the files that implement engine.h. No other
 * product code may include this header.
 *
 * The files form layers, listed here from the bottom up. A file calls only files that are listed before it:
 * - state.c, iface_select.c
 * - filters.c, groups.c, link_report.c, node_status.c, probe_io.c, reach_io.c, stall.c
 * - node_macs_io.c
 * - announcer.c, selftest_io.c, membership_io.c
 * - failover_io.c
 * - responder.c
 * - ifaces.c
 * - vips.c
 * - deferred.c
 * - engine.c
 *
 * The exception is scheduling. Any file may call the four functions under "scheduling" below, which only
 * start a timer. The work then runs from the event loop. */
#include "common/base/rng.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"
#include "speaker/layer2/dataplane/engine.h"
#include "speaker/layer2/dataplane/membership.h"
#include "speaker/layer2/dataplane/metrics.h"
#include "speaker/layer2/failover/failover.h"
#include "speaker/layer2/failover/selftest.h"
#include "speaker/layer2/net/announce.h"
#include "speaker/layer2/net/mcast.h"
#include "speaker/layer2/net/netlink.h"
#include "speaker/layer2/net/packet_socket.h"
#include "speaker/layer2/net/ratelimit.h"
#include "speaker/layer2/net/reach.h"
#include "speaker/layer2/net/segment.h"
#include "speaker/layer2/net/senders.h"

enum {
        ENGINE_V4,
        ENGINE_V6,
        ENGINE_N_FAMILIES
}; /* Indexes for arrays that have one element per address family. */

static inline unsigned engine_family_index(const struct ip *ip)
{
        return ip->family == IP_V6 ? ENGINE_V6 : ENGINE_V4;
}

struct engine_iface;

struct engine_iface_family { /* The state of one interface for one address family. */
        struct engine_iface *iface;
        /* The packet socket; NULL if no VIP of this family is allowed on the interface. */
        struct packet_socket *socket;
        bool scheduled; /* The interface is in the announcement schedule. */
        bool failed; /* The required packet socket currently cannot be opened. */
        /* Value of engine.filter_gen when the socket's filter was attached; differs if that filter is
         * outdated. */
        unsigned filter_gen;
};

struct engine_iface {
        struct engine *engine;
        const struct linktab_link *link; /* The interface's entry in the current link table. */
        unsigned index;
        char name[LINKTAB_NAME_MAX];
        uint8_t mac[6];
        bool in_vrf, running;
        /* Last seen value of linktab_link.notify_seq. A change means that the LAN may have lost track of this
         * interface's MAC address, so all VIPs are announced again. */
        unsigned reannounce_gen;
        unsigned mtu;
        unsigned groups_gen; /* Incremented to make the interface join its multicast groups again. */
        bool has_vip; /* A VIP is configured as an address of the interface itself. */
        bool shared; /* Another of this node's interfaces is on the same LAN. */
        bool reannounce; /* All VIPs must be announced again on this interface. */
        bool seen; /* During engine_sync_ifaces(): the interface was found in the link table. */
        struct engine_iface_family family[ENGINE_N_FAMILIES];
};

struct engine_vip { /* The engine's state for the VIP at the same index in desired->vips. */
        struct series *counters; /* See dataplane_metrics_vip(). */
        unsigned claim_ifindex; /* The interface on which another host last claimed the VIP; 0 if none. */
        bool requests_pass; /* The packet filters pass every request for the VIP. */
};

struct engine_exclude_cache_entry { /* Cached result of matching one interface against the exclusion list. */
        unsigned index; /* Interface index; 0 if the entry is free. */
        char name[LINKTAB_NAME_MAX];
        bool excluded;
};

/* A request that waits to see whether it also arrives on a preferred interface. */
struct engine_held_request {
        struct frame_info info;
        uint64_t at_ns; /* The kernel's receive time. */
        unsigned ifindex;
        bool due; /* The request is decided when hold_timer next fires. */
};

struct engine {
        /* The fields that every received frame needs are kept together, because the time for a reply is
         * dominated by cache misses. */
        uv_loop_t *loop;
        struct desired *desired; /* Never NULL. */
        struct engine_vip *vips;
        struct ratelimit *limit;
        struct netlink_monitor *links;
        struct engine_iface **ifaces; /* Sorted by interface index. The engine owns each element. */
        size_t n_ifaces, cap_ifaces;
        struct segment *segment;
        struct announce *announce;
        struct failover *failover;
        struct selftest *selftest; /* NULL if the self-test is disabled. */
        struct membership *membership; /* NULL if memberlist is disabled. */
        struct reach *reach; /* NULL while there are no VIPs. */
        bool leaving, cluster_left;
        bool links_changed; /* The failover state machine has not acted on a change of the links yet. */
        /* The self-test's failures have changed since the last DATAPLANE_NODE_STATUS. */
        bool selftest_changed;
        struct {
                uint64_t failback_until_ms;
                bool joined, leaving;
        } reported; /* The values at the last DATAPLANE_NODE_STATUS. */
        uint64_t leaving_ms;
        bool owned_changed; /* Ownership has changed since the last apply_ownership_changes(). */
        size_t n_vips[ENGINE_N_FAMILIES]; /* Number of VIPs in the desired set, per address family. */
        /* Number of VIPs that this node answers for, and with `requests_pass` set. */
        size_t n_owned, n_requests_pass;
        struct dataplane_metrics metrics;
        struct dataplane_conf conf; /* With the defaults filled in. */
        uv_thread_t thread; /* The only thread that may use the engine. */
        struct exclude *exclude;
        struct packet_socket_batcher batcher;
        struct mcast *groups;
        bool groups_dirty; /* The wanted multicast memberships have changed, or some joins have failed. */
        size_t groups_failed;
        uint64_t groups_failed_ms; /* Time since which multicast joins have been failing. */
        struct bpf_ranges vip_ranges[ENGINE_N_FAMILIES], request_ranges[ENGINE_N_FAMILIES];
        /* vip_ranges or request_ranges may have changed since the filters were compiled. */
        bool ranges_changed;
        /* vip_ranges or request_ranges contain addresses that are no longer in the desired set. */
        bool ranges_stale;
        struct bpf_socket_filter filter[ENGINE_N_FAMILIES];
        unsigned filter_gen[ENGINE_N_FAMILIES];
        size_t filter_cursor; /* Index of the socket at which the next batch of filter updates starts. */
        /* There are too many sockets to attach a new filter to all of them in one batch, so the filters pass
         * requests for every VIP in the desired set, whichever node owns it. */
        bool pass_all_requests;
        /* Indexed by the interface index modulo the array size. */
        struct engine_exclude_cache_entry exclude_cache[512];
        struct rng rng;
        struct engine_link_list *reported_links; /* The interface list that was last reported. */
        /* The text of the last warning from its first colon on, used to suppress repeats. */
        char *last_warning;
        uint64_t warned_ms;
        bool warned_idle; /* The warning that no interface is usable has been issued. */
        uv_timer_t announce_timer; /* Fires at the announcement schedule's next deadline. */
        /* Runs deferred work: attaching filters. */
        uv_timer_t deferred_timer;
        uv_timer_t housekeeping_timer; /* Runs periodic work, such as polling the sockets' drop counters. */
        uv_timer_t failover_timer; /* Fires at the failover state machine's next deadline. */
        uv_timer_t selftest_timer; /* Fires at the self-test's next deadline. */
        struct node_macs *node_macs;
        uv_timer_t node_macs_timer; /* Runs while node_macs is sweeping. */
        uint64_t
                next_neigh_ms; /* The earliest time at which a sweep reads the kernel's neighbor table again. */
        uv_timer_t hold_timer; /* Runs while there are held requests. */
        struct engine_held_request held[64];
        size_t n_held;
        struct senders senders; /* The senders of recent requests on interfaces that share a LAN. */
        /* Last time at which packet sockets were found to be opening, or a desired set was applied. */
        uint64_t opening_ms;
        /* The loop counts as stalled if it does not run for this long. An idle loop wakes up twice within
         * this time, so that idling is not mistaken for a stall. */
        uint64_t stall_ms;
        uint64_t alive_ms; /* Time at which the loop last went to sleep, from engine_boottime_ms(). */
        uint64_t last_stall_ms; /* Time at which a stall was last detected, from uv_now(). */
        uv_prepare_t prepare;
        uv_check_t check;
        struct closer closer;
};

static inline bool engine_on_own_thread(const struct engine *e)
{
        uv_thread_t self = uv_thread_self();

        return uv_thread_equal(&self, &e->thread);
}

static inline bool engine_can_send(const struct engine_iface_family *fam)
{
        return fam->socket && packet_socket_is_open(fam->socket) && fam->iface->running;
}

/* Returns the VIP's entry in the desired set and stores its state in *ret, or returns NULL. */
static inline const struct desired_vip *engine_find_vip(
        const struct engine *e, const struct ip *ip, struct engine_vip **ret)
{
        const struct desired_vip *v = desired_find(e->desired, ip);

        if (v)
                *ret = &e->vips[v - e->desired->vips];
        return v;
}

/* Only the failover state machine stores which VIPs this node answers for. */
static inline bool engine_is_answering(const struct engine *e, size_t vip)
{
        return failover_state_answers(failover_get_state(e->failover, vip));
}

/* True if this node replies for the VIP, for itself or on the owner's behalf, or is among its first @n candidates
 * and so may have to reply at any moment. In state.c. */
bool engine_may_reply(const struct engine *e, size_t vip, size_t n);
bool engine_is_in_top(const struct engine *e, size_t vip, size_t n);

static inline bool engine_vip_allows_iface(const struct desired_vip *v, const struct engine_iface *iface)
{
        if (v->n_interfaces == 0)
                return !iface->in_vrf;
        return desired_vip_allows(v, iface->name);
}

/* ---- scheduling: each function starts a timer and returns ---- */
/* Schedules engine_attach_filters() for the next loop iteration. In deferred.c. */
void engine_attach_filters_soon(struct engine *e);
/* Schedules engine_send_announcements() for the next loop iteration. In announcer.c. */
void engine_send_announcements_soon(struct engine *e);
/* Schedules failover_tick() after an input to the state machine. In failover_io.c. */
void engine_failover_tick_soon(struct engine *e);
/* Like engine_failover_tick_soon(), for frequent inputs that usually leave nothing to do. In failover_io.c. */
void engine_failover_on_input(struct engine *e);

/* ---- state.c ---- */
void engine_emit(struct engine *e, struct dataplane_event ev); /* Calls conf.on_event. */
extern const enum ip_family engine_families[ENGINE_N_FAMILIES];
/* Reports a warning. Consecutive warnings with the same reason (the text after the interface name) are
 * reported at most once a minute. */
void engine_warn(struct engine *e, const char *message);
struct engine *engine_free(struct engine *e); /* The engine must have no open handles. */
DEFINE_CLEANUP(struct engine, engine_free);

/* ---- iface_select.c ---- */
/* Returns NULL if the engine does not use the interface. */
struct engine_iface *engine_find_iface(const struct engine *e, unsigned index);
/* True if @v is allowed on @iface, and @iface can send frames of that address family now. */
bool engine_can_announce_on(const struct desired_vip *v, const struct engine_iface *iface);
/* True if @iface is the interface that replies for @v, among this node's interfaces on the same LAN. */
bool engine_is_preferred_iface(
        const struct engine *e, const struct desired_vip *v, const struct engine_iface *iface);
/* True if an interface on the same LAN that is preferred to @iface for @v has recently received a request from
 * @sender. */
bool engine_preferred_iface_hears(const struct engine *e, const struct desired_vip *v,
        const struct engine_iface *iface, const uint8_t sender[static 6]);
/* Returns the index of the interface on which the VIP's clients are expected. Among the interfaces that can
 * announce the VIP, prefers one on the VIP's subnet, and then the lowest index. Returns 0 if no interface can
 * announce the VIP. */
unsigned engine_primary_ifindex(void *engine, const struct ip *ip);
/* Returns an address of the interface that is not link-local, or NULL. */
const struct ip *engine_iface_address(const struct engine_iface *iface);
/* The get_link callback of the failover state machine. */
void engine_get_link(void *engine, size_t vip, struct failover_link *ret);
/* True if frames on interface @iface are relevant to the VIP. If the VIP is allowed on a running interface on
 * its own subnet, only interfaces on that subnet are relevant, because clients send their requests there. A
 * node that is cut off from that LAN may still answer on another LAN, such as a management network. */
bool engine_is_client_facing(
        const struct engine *e, const struct desired_vip *v, const struct engine_iface *iface);

/* ---- filters.c ---- */
/* True if more interfaces have sockets than engine_attach_filters() updates in one batch. */
bool engine_has_many_sockets(const struct engine *e);
/* Adds the VIP to vip_ranges, the addresses whose claims and probes pass the packet filters. Also adds it to
 * request_ranges, the addresses whose requests pass, if this node answers for the VIP or is its first
 * candidate, or if pass_all_requests is set. */
void engine_add_to_ranges(struct engine *e, size_t vip);
/* Compiles vip_ranges and request_ranges into BPF programs. engine_attach_filters() attaches the programs to
 * the sockets. */
void engine_compile_filters(struct engine *e);
/* Rebuilds the address ranges and the BPF programs from scratch, which drops obsolete addresses. */
void engine_rebuild_filters(struct engine *e);
/* Attaches the current filters to sockets with an outdated filter, one batch at a time. */
void engine_attach_filters(struct engine *e);

/* ---- groups.c ---- */
/* Updates the multicast group memberships if groups_dirty is set. */
void engine_sync_groups(struct engine *e);
void engine_on_groups_result(void *engine, size_t n_failed, int code); /* The callback for mcast_new(). */

/* ---- link_report.c ---- */
/* Notifies failover and memberlist, and emits DATAPLANE_LINKS, if the result of
 * engine_get_links() differs from the last report. */
void engine_report_links_if_changed(struct engine *e);

/* ---- node_status.c ---- */
/* Emits DATAPLANE_NODE_STATUS if this node's status may differ from the last report. */
void engine_notify_node_status(struct engine *e);

/* ---- probe_io.c ---- */
enum engine_probe_type {
        ENGINE_PROBE_CONFLICT, /* Precedes the use of a VIP, or resolves a conflict. */
        /* The self-test, or the check of a silent owner. Has the lowest priority under --announce-rate. */
        ENGINE_PROBE_CHECK,
};
/* Sends a probe for the VIP to @mac, or to all hosts if @mac is NULL. Returns the number of frames sent, which is
 * 0 if --announce-rate leaves no room. IPv6 duplicate address detection probes signal that this node is about to
 * use the address. Except for a conflict probe to all hosts, they are sent only on interfaces without a
 * link-local address. */
unsigned engine_send_probe(
        struct engine *e, const struct desired_vip *v, const uint8_t *mac, enum engine_probe_type type);
/* True if a running interface has a packet socket that is neither open nor known to have failed. */
bool engine_any_socket_opening(const struct engine *e);
/* Called when the list of usable interfaces may have changed. */
void engine_failover_on_ifaces(struct engine *e);

/* ---- reach_io.c; the last three functions are callbacks of the failover state machine ---- */
/* Opens or closes the sockets for checks and messages. Their filters see every packet of the node. */
void engine_set_reach_wanted(struct engine *e, bool want);
/* Returns NULL if checks cannot be sent on the interface. */
const struct linktab_link *engine_reach_link(const struct engine *e, unsigned ifindex);
/* Tells node_macs that @mac answers for @ip. */
void engine_on_neighbor(void *engine, const struct ip *ip, const uint8_t mac[static 6]);
bool engine_send_check(void *engine, const struct failover_check *c);
bool engine_is_gateway(void *engine, size_t vip, const uint8_t mac[static 6]);
void engine_send_message(void *engine, const struct failover_route *to, const uint8_t *bytes, size_t n);

/* ---- node_macs_io.c; both functions ask on the interface on which the VIP was last claimed ---- */
/* The find_node callback of the failover state machine. */
const char *engine_find_node(void *engine, size_t vip, const uint8_t mac[static 6]);
/* True if @mac belongs to a Node without a speaker, or if its first lookup has only just started. */
bool engine_may_be_node(struct engine *e, size_t vip, const uint8_t mac[static 6]);

/* ---- stall.c ---- */
/* Returns a time in milliseconds that keeps advancing while the machine is suspended. */
uint64_t engine_boottime_ms(void);
/* Checks whether the loop was stalled for so long that other nodes may have taken over. If so, the VIPs are
 * probed before this node answers again. Returns true throughout the loop iteration that detects the stall;
 * the caller must then send nothing, because pending link changes have not been read yet. */
bool engine_check_stall(struct engine *e);

/* ---- announcer.c ---- */
/* Adds usable interfaces to the announcement schedule, and removes unusable interfaces. */
void engine_sync_schedule(struct engine *e);
void engine_update_shared_flags(struct engine *e); /* Recomputes `shared` for every interface. */
void engine_reannounce_on_shared(struct engine *e); /* Sets `reannounce` on interfaces with `shared` set. */
/* Handles a change in which interfaces share a LAN. All affected interfaces announce their VIPs again. */
void engine_segments_changed(struct engine *e);
/* The may_announce callback of the announcement schedule. */
bool engine_should_announce(void *engine, const struct ip *ip, unsigned ifindex);
void engine_send_announcements(struct engine *e); /* Sends the announcements that are due. */

/* ---- selftest_io.c ---- */
int engine_selftest_new(struct engine *e) MUST_CHECK;
void engine_selftest_on_applied(struct engine *e); /* Called after desired sets have been applied. */
void engine_selftest_on_reply(struct engine_iface *iface, size_t vip, const struct frame_info *info);

/* ---- membership_io.c ---- */
int engine_membership_new(struct engine *e, const struct memberlist_conf *conf, struct err *err) MUST_CHECK;
/* Emits DATAPLANE_LEFT once this node has left the cluster and handed over all VIPs. If no node takes some
 * VIP, the event follows shortly after the one second allowed for a handover. */
void engine_check_left(struct engine *e);

/* ---- failover_io.c ---- */
int engine_failover_new(struct engine *e) MUST_CHECK;
/* Passes a full desired set to the failover state machine, before the engine applies it. */
void engine_failover_set_desired(struct engine *e, const struct desired *d);
void engine_failover_on_applied(struct engine *e); /* Called after desired sets have been applied. */
/* These two functions handle a received frame that claims, or probes for, a VIP in the desired set. */
void engine_failover_on_announcement(struct engine_iface *iface, size_t vip, const struct frame_info *info);
void engine_failover_on_probe(struct engine_iface *iface, size_t vip, const struct frame_info *info);

/* ---- responder.c ---- */
/* Handles a frame that the kernel received at @at_ns. @family is ENGINE_V4 or ENGINE_V6. */
void engine_handle_frame(
        struct engine_iface *iface, unsigned family, const uint8_t *frame, size_t len, uint64_t at_ns);

/* ---- ifaces.c ---- */
/* Brings the interfaces, their sockets and all dependent state in line with the link table and the desired
 * set. */
void engine_sync_ifaces(struct engine *e);
void engine_close_sockets(struct engine *e); /* Closes the packet sockets of all interfaces. */
