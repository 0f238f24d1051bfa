/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* engine_impl - what engine.c, ports.c (what is there) and answer.c (what is said) share. Nobody else includes it. */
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

enum { V4, V6, FAMILIES }; /* index of everything that exists once a family */

static inline unsigned side_of(const struct ip *ip)
{
        return ip->family == IP_V6 ? V6 : V4;
}

struct port;

struct side { /* one family of a port */
        struct port *port;
        struct responder *responder; /* NULL: no address of this family is allowed here */
        bool announced; /* the schedule knows the port */
        bool failed; /* the socket that is needed cannot be had, for now */
        unsigned filter_gen; /* of the program that the socket has */
};

struct port {
        struct engine *engine;
        const struct link *link; /* of the current table */
        unsigned index;
        char name[LINK_NAME_MAX];
        uint8_t mac[6];
        bool in_vrf, running;
        unsigned stirred; /* see struct link */
        unsigned mtu;
        unsigned generation; /* of its group memberships: another one, join again */
        bool has_vip; /* an owned address is on the interface itself */
        bool shared; /* another port is on the same LAN */
        bool burst; /* announce everything again */
        bool seen; /* in the table, during a sync */
        struct side side[FAMILIES];
};

struct vip { /* beside desired->vips, at the same position */
        struct vipstat stat;
        bool own; /* ours to answer for; else it may become so */
        bool asked; /* the filters let every question for it through */
        bool near; /* ... at once: the socket is in its multicast groups already */
        bool first; /* in line: most likely about to be ours */
};

struct known { /* whether an interface is excluded, remembered */
        unsigned index; /* 0: free */
        char name[LINK_NAME_MAX];
        bool excluded;
};

struct engine {
        /* What every frame needs, side by side: an answer is mostly waiting for memory. */
        uv_loop_t *loop;
        struct desired *desired; /* never NULL */
        struct vip *vips;
        struct limit *limit;
        struct links *links;
        struct port **ports; /* by index; each owned */
        size_t n_ports, cap_ports;
        struct segment *segment;
        struct announce *announce;
        struct duty *duty;
        struct selftest *selftest; /* NULL: off */
        struct ring *ring; /* NULL: none */
        bool leaving, ring_left;
        bool tests_changed; /* the self-test's findings; not told yet */
        struct {
                uint64_t until_ms;
                bool joined, leaving;
        } told; /* of on_self */
        uint64_t leaving_ms;
        bool owned_changed; /* since owned_sync() */
        bool owned_unsaid; /* there was no memory to tell the schedule of one */
        size_t n_vips[FAMILIES]; /* in the set */
        size_t n_owned, n_asked; /* vip.own, vip.asked */
        const struct port *heard_on; /* while a frame is looked at */
        struct wirestat stat;
        struct engine_conf conf;
        struct desired *next; /* there was no memory for it yet; NULL: none */
        struct exclude *exclude;
        struct responder_gate gate;
        struct groups *groups;
        bool groups_dirty; /* other memberships are wanted, or some failed */
        size_t groups_failed;
        uint64_t groups_refused_ms; /* when that began */
        struct filter_ranges ours[FAMILIES], asked[FAMILIES];
        bool ranges_changed; /* perhaps, since the programs were made of them */
        bool dropped; /* they have addresses that the set has no more */
        struct filter filter[FAMILIES];
        unsigned filter_gen[FAMILIES];
        size_t filter_at; /* the socket that got it last, or is the next */
        bool wide; /* too many sockets to change all at once: questions for every address come through */
        struct known known[512]; /* by index modulo its size */
        struct rng rng;
        struct engine_view *view; /* the last one reported */
        char *warned; /* the last warning's reason */
        uint64_t warned_ms;
        bool warned_idle; /* said that there is no usable interface */
        uv_timer_t pump; /* armed to the schedule's deadline */
        uv_timer_t chores; /* work left over: filters to attach, a sync that lacked memory */
        uv_timer_t slow; /* now and then: counters that have to be asked for */
        uv_timer_t duties; /* armed to the deadline of duty */
        uv_timer_t tests; /* ... of the self-test */
        uint64_t opening_ms; /* since when packet sockets are being opened, or other addresses wanted */
        /* Standing still for so long matters. An idle loop looks up twice in that time, so that the two can be told apart. */
        uint64_t stall_ms;
        uint64_t alive_ms; /* when the loop last went to sleep, by duties_clock() */
        uint64_t woke_ms; /* when it was last found to have stood still, by uv_now() */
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

/* engine.c */
void engine_again(struct engine *e); /* memory was short: ports_sync() in a second */
void engine_soon(struct engine *e); /* ports_filters() in a moment */
void engine_warn(struct engine *e, const char *words); /* the same reason at most once a minute */
void engine_pump(struct engine *e); /* sends what is due */
void engine_pump_soon(struct engine *e);
void engine_part_closed(void *engine); /* one of n_open */

/* engine_set.c */
void engine_adopt(struct engine *e); /* the sets that wait */
void engine_let_through(struct engine *e, size_t vip); /* adds to the ranges what the address needs now */
void engine_programs(struct engine *e); /* of the ranges; ports_filters() gives them to sockets */
void engine_filters(struct engine *e); /* ranges and programs anew, without what is not needed any more */

/* ports.c */
void ports_sync(struct engine *e);
bool ports_are_many(const struct engine *e); /* more than ports_filters() gives a program in one go */
void ports_announce(struct engine *e); /* tells the schedule which ports there are */
void ports_filters(struct engine *e); /* gives the sockets the programs they lack, a few at a time */
void ports_groups(struct engine *e); /* asks for other memberships, if the flag says so */
void ports_on_groups(void *engine, size_t n_failed, int code);
void ports_close(struct engine *e); /* their sockets */
struct port *engine_port(const struct engine *e, unsigned index); /* NULL: none */
/* Which ports share a LAN is other than before: everybody on it announces again. */
void engine_segments_changed(struct engine *e);

/* engine_duty.c: which addresses are ours to answer for */
int duties_new(struct engine *e) MUST_CHECK;
int duties_desired(struct engine *e, const struct desired *d) MUST_CHECK; /* before it is in force */
void duties_adopted(struct engine *e); /* ... and after */
void duties_soon(struct engine *e); /* duty has been told something */
void duties_ports(struct engine *e); /* other ports than before can speak */
/* A claim, or a question, for an address of the set. */
void duties_claimed(struct port *p, size_t vip, const struct heard *h);
void duties_asked(struct port *p, size_t vip, const struct heard *h);
uint64_t duties_clock(void); /* in ms; goes on while the machine is suspended */
/* The loop has stood still for so long that other nodes may have acted: nothing is answered before they were asked. True in the
 * turn that notices it: nothing is said before the news of links is read. */
bool duties_stood_still(struct engine *e);
int duties_ring(struct engine *e, const struct gossip_conf *conf, struct err *err) MUST_CHECK;
/* The number of frames sent to ask everybody for the address. @claim false: in no form that says it is about to be ours. */
unsigned duties_probe(struct engine *e, const struct desired_vip *v, const uint8_t *mac, bool claim);
void duties_links(struct engine *e); /* engine_links() gives something else */

/* engine_test.c: does the LAN answer as it should for addresses that are others'? */
int tests_new(struct engine *e) MUST_CHECK;
void tests_adopted(struct engine *e); /* another set is in force */
void tests_heard(struct port *p, size_t vip, const struct heard *h);

/* answer.c */
const struct desired_vip *engine_find(const struct engine *e, const struct ip *ip, struct vip **ret);
bool engine_allows(const struct desired_vip *v, const struct port *p);
/* Of the ports on this LAN, @p is the one to speak for @v. */
bool engine_leads(const struct engine *e, const struct desired_vip *v, const struct port *p);
void answer_frame(struct port *p, unsigned side, const uint8_t *frame, size_t len, uint64_t at_ns);
bool answer_announce(struct engine *e, const struct announce_item *item); /* false: to be tried again */
bool answer_wants(void *engine, const struct ip *ip, unsigned ifindex);
/* Of all ports that speak for it, the nearest one to its clients: on its subnet, if any is. 0: none speaks. */
unsigned answer_home(void *engine, const struct ip *ip);
