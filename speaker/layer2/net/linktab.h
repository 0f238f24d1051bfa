/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* linktab - a table of the node's network interfaces, built from rtnetlink messages. Pure: it parses bytes
 * and opens no socket.
 *
 * Kernel messages are bounds-checked like any other input. Apply a dump between linktab_mark() and
 * linktab_sweep(); the sweep removes the entries that the dump did not contain. */
#include "common/base/ip.h"

constexpr int LINKTAB_NAME_MAX = 16; /* IFNAMSIZ */
constexpr int LINKTAB_ADDRS_MAX = 256; /* addresses stored per interface; further ones are ignored */

struct linktab_addr {
        struct ip ip; /* the local address */
        struct ip_prefix subnet; /* on a point-to-point interface, the peer's prefix */
        bool stale;
};

struct linktab_link {
        unsigned index;
        char name[LINKTAB_NAME_MAX];
        uint8_t mac[6]; /* all zero if the interface has no 6-byte hardware address */
        unsigned flags; /* IFF_* flags */
        unsigned type; /* ARPHRD_* hardware type */
        unsigned mtu; /* 0: unknown */
        unsigned master; /* ifindex of the master (bridge, bond, team or VRF); 0: none */
        bool in_vrf; /* The master is a VRF. Frames then still arrive on this interface, not on the master. */
        bool in_bond; /* the master is a bond */
        /* For a VLAN, macvlan or ipvlan, the ifindex of the underlying interface. 0: none in this network
         * namespace. */
        unsigned lower;
        /* Equal to lower if both interfaces are on the same LAN (macvlan, ipvlan), otherwise 0. */
        unsigned l2_parent;
        unsigned carrier_ups; /* the kernel's count of carrier-up transitions */
        /* Changes whenever the LAN may have lost track of this interface's MAC, even if no other field
         * changes. The causes are a brief carrier loss, a bond failover and a virtual machine migration. */
        unsigned notify_seq;
        /* A member of this master had a notify event (one that changes notify_seq) that
         * linktab_propagate_notify() has yet to apply. */
        bool notify_pending;
        unsigned vlan; /* VLAN ID of a VLAN interface; 0: frames are untagged */
        struct linktab_addr *addrs; /* stored only if linktab_link_can_announce() */
        size_t n_addrs;
        bool stale;
};

/* True for an Ethernet interface that has a unicast MAC, supports broadcast, is not a loopback and has ARP
 * enabled. */
bool linktab_link_can_announce(const struct linktab_link *l);
bool linktab_link_is_up(const struct linktab_link *l); /* administratively up */
bool linktab_link_is_running(const struct linktab_link *l); /* up and has carrier */
/* True if @ip is assigned to the interface, so that the kernel itself answers for it. */
bool linktab_link_has_ip(const struct linktab_link *l, const struct ip *ip);
bool linktab_link_subnet_contains(const struct linktab_link *l, const struct ip *ip);

struct linktab;

struct linktab *linktab_new(void) MUST_CHECK;
struct linktab *linktab_free(struct linktab *t);
DEFINE_CLEANUP(struct linktab, linktab_free);

struct linktab_result {
        bool changed; /* the table was modified */
        bool dump_done; /* the end of a dump was reached */
        bool needs_dump; /* The dump was inconsistent or messages were lost, so request another dump. */
        int error; /* the kernel's error response to a request, as -errno; 0: none */
};

struct linktab_route {
        unsigned type; /* RTN_* route type */
        unsigned prefix_len;
        /* For RTN_LOCAL, the interface that has the address. 0: several next hops, or none. */
        unsigned ifindex;
};

/* Applies one datagram of rtnetlink messages, skipping malformed ones. @result is always filled. */
void linktab_apply(struct linktab *t, const void *bytes, size_t len, struct linktab_result *result);
/* Propagates a notify event from a bridge member to the bridge and to all interfaces stacked on it, at any
 * depth, by changing their notify_seq. This scans the whole table, so call it once before the table is read,
 * not after each message. */
void linktab_propagate_notify(struct linktab *t);
/* Parses the response to a route lookup. The result is all zero if there is no route. */
struct linktab_route linktab_parse_route(const void *bytes, size_t len);
void linktab_mark(struct linktab *t);
bool linktab_sweep(struct linktab *t); /* returns true if anything was removed */

size_t linktab_count(const struct linktab *t);
const struct linktab_link *linktab_at(const struct linktab *t, size_t i); /* entries are sorted by ifindex */
const struct linktab_link *linktab_find(const struct linktab *t, unsigned index); /* nullptr: not found */
/* Returns an interface with this MAC, or nullptr. */
const struct linktab_link *linktab_by_mac(const struct linktab *t, const uint8_t mac[static 6]);
/* False if @l has only link-local addresses, as the interfaces of containers and virtual machines do. */
bool linktab_has_own_subnet(const struct linktab_link *l);
/* True if @l is a bond member whose MAC differs from the bond's. In balance-alb mode, the kernel may put that
 * MAC into frames that the bond sends. */
bool linktab_bond_may_use_mac(const struct linktab *t, const struct linktab_link *l);
