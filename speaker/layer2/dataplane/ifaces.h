/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* ifaces - the interfaces that the dataplane uses, and their packet sockets.
 *
 * An interface is used if it is up, is Ethernet, supports broadcast, is not excluded, and is not enslaved to a
 * bridge or bond. An interface in a VRF is used only for VIPs whose L2Advertisement names it. An interface has a
 * packet socket for an address family while the desired set allows a VIP of that family on the interface.
 *
 * If several interfaces are on the same LAN (see net/segment.h), only one of them replies. Among the running
 * interfaces on which the VIP is allowed, one whose subnet contains the VIP is preferred, then one that is no device
 * of the Pod network, then the one that the kernel's route uses, and then the lowest interface index. Another
 * interface replies, after a short wait, only to a host that the preferred interfaces do not hear. */
#include "common/runtime/closer.h"
#include "speaker/layer2/dataplane/events.h"
#include "speaker/layer2/dataplane/metrics.h"
#include "speaker/layer2/dataplane/vips.h"
#include "speaker/layer2/net/exclude.h"
#include "speaker/layer2/net/netlink.h"
#include "speaker/layer2/net/packet_socket.h"
#include "speaker/layer2/net/segment.h"
#include "speaker/layer2/net/senders.h"

constexpr int IFACES_ROUTES_MAX = 64; /* In further subnets, the route does not count. */

struct dataplane_filter { /* The packet filter of one address family. */
        unsigned gen; /* Changes with the program. */
        struct bpf_socket_filter program;
};

struct dataplane_iface_family { /* The state of one interface for one address family. */
        struct dataplane_iface *iface;
        /* The packet socket; nullptr if no VIP of this family is allowed on the interface. */
        struct packet_socket *socket;
        bool scheduled; /* The interface is in the announcement schedule. */
        bool failed; /* The required packet socket currently cannot be opened. */
        unsigned filter_gen; /* The value of dataplane_filter.gen when the socket's filter was attached. */
};

struct dataplane_iface {
        struct dataplane_ifaces *table;
        const struct linktab_link *link; /* The interface's entry in the current link table. */
        unsigned index;
        char name[LINKTAB_NAME_MAX];
        uint8_t mac[6];
        bool in_vrf, running;
        bool is_pod_device; /* See fitness_is_pod_device(). */
        /* Last seen value of linktab_link.notify_seq. A change means that the LAN may have lost track of this
         * interface's MAC address, so all VIPs are announced again. */
        unsigned reannounce_gen;
        unsigned mtu;
        unsigned groups_gen; /* Incremented to make the interface join its multicast groups again. */
        bool has_vip; /* A VIP is configured as an address of the interface itself. */
        bool shared; /* Another of this node's interfaces is on the same LAN. */
        /* The number and the lowest index of this node's interfaces on the same LAN, including this one. Unlike
         * `shared`, these also go by the subnets. iface_routes.c sets them. */
        unsigned n_on_lan, first_on_lan;
        bool reannounce; /* All VIPs must be announced again on this interface. */
        bool gone; /* The interface is no longer usable, and `link` is invalid. See ifaces_match(). */
        struct dataplane_iface_family family[N_FAMILIES];
};

struct ifaces_exclude_cache_entry { /* Cached result of matching one interface against the exclusion list. */
        unsigned index; /* Interface index; 0 if the entry is free. */
        char name[LINKTAB_NAME_MAX];
        bool excluded;
};

struct ifaces_route { /* The kernel's choice among interfaces on one LAN. */
        struct ip_prefix prefix; /* A subnet of several interfaces, or the prefix of a default route. */
        unsigned index; /* The interface that the route last used; 0 if none is known. */
};

struct dataplane_ifaces {
        /* These three report what the kernel delivers. They run from the event loop, never within a call. */
        void (*on_frame)(void *ctx, struct dataplane_iface_family *fam, const uint8_t *frame, size_t len,
                uint64_t at_ns);
        void (*on_socket)(void *ctx); /* A packet socket has opened or failed. */
        void (*on_links)(void *ctx); /* The link table has changed. */
        void *ctx;
        struct netlink_monitor *links;
        struct dataplane_iface **v; /* Owned, and sorted by interface index. */
        size_t n, cap;
        struct segment *segment;
        struct ifaces_route routes[IFACES_ROUTES_MAX];
        size_t n_routes;
        bool segments_changed; /* Since the last ifaces_refresh_routes(). */
        uv_loop_t *loop;
        /* Of the object that contains this one. Each closing socket holds a reference. */
        struct closer *closer;
        struct dataplane_events *events;
        struct dataplane_metrics *metrics;
        const struct dataplane_vips *vips;
        /* The IPv6 multicast groups of the interfaces must be determined anew. Whoever does so clears the flag. */
        bool groups_changed;
        bool warned_idle; /* The warning that no interface is usable has been issued. */
        /* When packet sockets were last found to be opening, or a desired set was applied. */
        uint64_t opening_ms;
        struct packet_socket_batcher batcher;
        struct exclude *exclude;
        /* Indexed by the interface index modulo the array size. */
        struct ifaces_exclude_cache_entry exclude_cache[512];
};

/* ---- ifaces.c: changes the table ---- */

/* Close the table even if this fails. */
int ifaces_init(struct dataplane_ifaces *t, struct err *e) MUST_CHECK;
void ifaces_close(struct dataplane_ifaces *t);
void ifaces_fini(struct dataplane_ifaces *t);
/* Takes ownership of @x, which may be nullptr. */
void ifaces_set_exclude(struct dataplane_ifaces *t, struct exclude *x);
/* Adds the usable links that are new, and sets `gone` on the interfaces that are no longer usable. Returns false if
 * the link table is still incomplete. Otherwise ifaces_update() must follow. */
bool ifaces_match(struct dataplane_ifaces *t) MUST_CHECK;
/* Removes the interfaces that are gone, updates the others, and opens and closes sockets. A new socket borrows its
 * family's element of @filters. */
void ifaces_update(struct dataplane_ifaces *t, const struct dataplane_filter filters[static N_FAMILIES]);
/* Handles a change in which interfaces share a LAN. Sets `reannounce` on all affected interfaces. */
void ifaces_on_segments_changed(struct dataplane_ifaces *t);
void ifaces_warn_if_idle(struct dataplane_ifaces *t);
void ifaces_count_lost_frames(struct dataplane_ifaces *t);

/* ---- iface_routes.c: the kernel's routes ---- */

/* Determines which routes matter, without asking the kernel. None does on a node with one interface on each LAN. */
void ifaces_list_routes(struct dataplane_ifaces *t);
/* Lists the routes, and looks up only the unknown ones, because a DHCP client may add an address before its route.
 * Returns true if an interface has gained a route, and sets its `reannounce`. */
bool ifaces_add_routes(struct dataplane_ifaces *t) MUST_CHECK;
/* Looks up all listed routes, and sets `reannounce` likewise. Returns true if the ranking may have changed. */
bool ifaces_refresh_routes(struct dataplane_ifaces *t) MUST_CHECK;

/* ---- iface_select.c: queries ---- */

static inline bool iface_can_send(const struct dataplane_iface_family *fam)
{
        return fam->socket && packet_socket_is_open(fam->socket) && fam->iface->running;
}

static inline bool iface_is_allowed(const struct desired_vip *v, const struct dataplane_iface *iface)
{
        if (v->n_interfaces == 0)
                return !iface->in_vrf;
        return desired_vip_allows(v, iface->name);
}

/* Returns nullptr if the dataplane does not use the interface. */
struct dataplane_iface *ifaces_find(const struct dataplane_ifaces *t, unsigned index);
/* Covers unused interfaces too. */
bool ifaces_is_local_mac(const struct dataplane_ifaces *t, const uint8_t mac[static 6]);
/* True if a running interface has a packet socket that is neither open nor known to have failed. */
bool ifaces_any_socket_opening(const struct dataplane_ifaces *t);
/* Returns the index of the interface on which the VIP's clients are expected, which is the most preferred one that can
 * announce the VIP. Returns 0 if there is none. */
unsigned ifaces_primary_index(const struct dataplane_ifaces *t, const struct desired_vip *v);
/* Returns this node's best interface for the VIP, as the failover state machine needs it. */
struct failover_link ifaces_best_link(
        const struct dataplane_ifaces *t, const struct desired_vip *v, bool require_subnet);
/* Returns an address of the interface that is not link-local, or nullptr. */
const struct ip *iface_address(const struct dataplane_iface *iface);
/* True if @v is allowed on @iface, and @iface can send frames of that address family now. */
bool iface_can_announce(const struct desired_vip *v, const struct dataplane_iface *iface);
/* True if @iface is the interface that replies for @v, among this node's interfaces on the same LAN. */
bool iface_is_preferred(const struct desired_vip *v, const struct dataplane_iface *iface);
/* True if an interface on the same LAN that is preferred to @iface for @v has recently received a request from
 * @sender. */
bool iface_preferred_one_hears(const struct desired_vip *v, const struct dataplane_iface *iface,
        const struct senders *senders, const uint8_t sender[static 6]);
/* True if frames on interface @iface are relevant to the VIP. If the VIP is allowed on a running interface on
 * its own subnet, only interfaces on that subnet are relevant, because clients send their requests there. A
 * node that is cut off from that LAN may still answer on another LAN, such as a management network. */
bool iface_is_client_facing(const struct desired_vip *v, const struct dataplane_iface *iface);

/* ---- link_list.c: snapshots ---- */

struct dataplane_link_list { /* A snapshot of the interfaces, in a single allocation. */
        size_t n;
        /* n plus the number of bond members appended to v, which are listed only for their MAC addresses; see
 * linktab_bond_may_use_mac(). */
        size_t n_all;
        struct link_state_iface *v;
};

/* Release it with free(). */
struct dataplane_link_list *link_list_new(const struct dataplane_ifaces *t) MUST_CHECK;
bool link_list_equal(const struct dataplane_link_list *a, const struct dataplane_link_list *b);
