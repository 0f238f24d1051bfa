/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* linktab - the node's network interfaces, kept from rtnetlink messages. Pure: takes bytes, opens nothing.
 *
 * The kernel's messages are read with bounds like anybody's. A dump is folded in between linktab_mark() and
 * linktab_sweep(): what the dump did not mention is gone. */
#include "common/base/ip.h"

#define LINK_NAME_MAX  16 /* IFNAMSIZ */
#define LINK_ADDRS_MAX 256 /* kept for one interface; more are ignored */

struct link_addr {
        struct ip ip; /* the node's own */
        struct ip_prefix subnet; /* on a point-to-point interface: the peer's */
        bool stale;
};

struct link {
        unsigned index;
        char name[LINK_NAME_MAX];
        uint8_t mac[6]; /* zero when it has none of six bytes */
        unsigned flags; /* IFF_* */
        unsigned type; /* ARPHRD_* */
        unsigned mtu; /* 0: unknown */
        unsigned master; /* interface it is enslaved to (bridge, bond, team, VRF); 0: none */
        bool in_vrf; /* ... and that is a VRF: frames still arrive here, not at the master */
        bool in_bond; /* ... and that is a bond */
        unsigned below; /* VLAN, macvlan, ipvlan: the interface that it is stacked on; 0: none here */
        unsigned parent; /* the same, if both are on one LAN, as macvlan and ipvlan are; else 0 */
        unsigned ups; /* how often the carrier came, as the kernel counts */
        /* Another number than before: the LAN may have forgotten who is here, also when nothing else differs. The carrier was
         * gone for a moment, a bond goes on with another member, or a virtual machine has moved. */
        unsigned stirred;
        bool shaken; /* by a port of it: for linktab_settle() */
        unsigned vlan; /* its tag's number, of a VLAN interface; 0: frames are untagged */
        struct link_addr *addrs; /* only for interfaces that link_speaks() */
        size_t n_addrs;
        bool stale;
};

/* Ethernet with a host's MAC, no loopback, broadcast-capable, ARP not switched off. */
bool link_speaks(const struct link *l);
bool link_is_up(const struct link *l); /* administratively */
bool link_is_running(const struct link *l); /* up, with carrier */
bool link_has_ip(const struct link *l, const struct ip *ip); /* the kernel itself answers for it here */
bool link_subnet_has(const struct link *l, const struct ip *ip);

struct linktab;

int linktab_new(struct linktab **ret) MUST_CHECK;
struct linktab *linktab_free(struct linktab *t);
DEFINE_CLEANUP(struct linktab, linktab_free);

struct linktab_news {
        bool changed; /* something in the table differs now */
        bool done; /* the end of a dump went by */
        bool again; /* the dump was inconsistent, or messages were lost: ask for another */
        int error; /* the kernel's answer to a request: -errno, 0 for none */
};

/* One datagram of rtnetlink messages. 0, or -ENOMEM (the table is whole, but a message was not taken: ask again).
 * Malformed messages are skipped. @news is always filled. */
int linktab_feed(struct linktab *t, const void *bytes, size_t len, struct linktab_news *news) MUST_CHECK;
/* What stirred the port of a bridge stirs the bridge, and all that is stacked on that, however deep. Before anybody looks, and
 * not after each message: it goes through the whole table. */
void linktab_settle(struct linktab *t);
/* The answer to a question for a route: the interface that has the address itself; 0: none of this node. */
unsigned linktab_local_route(const void *bytes, size_t len);
void linktab_mark(struct linktab *t);
bool linktab_sweep(struct linktab *t); /* true: something was removed */

size_t linktab_count(const struct linktab *t);
const struct link *linktab_at(const struct linktab *t, size_t i); /* by ascending index */
const struct link *linktab_find(const struct linktab *t, unsigned index); /* NULL: none */
/* An interface with this MAC; NULL: none. */
const struct link *linktab_by_mac(const struct linktab *t, const uint8_t mac[static 6]);
/* A bond's member with a MAC of its own: the kernel may put that into what the bond sends (mode balance-alb). */
bool linktab_lends_mac(const struct linktab *t, const struct link *l);
