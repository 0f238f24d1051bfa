/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* wire - the second thread of the speaker: its own libuv loop, every packet socket, the links, the timers of
 * announcements (and later gossip). It holds the announced set and nothing else decides for it.
 *
 * The control loop hands over desired sets and gets observations back; no other state is shared, and no
 * handler takes a lock that the other thread can hold for long. A relist of 10,000 objects in the control loop does not
 * delay one answer here. */
#include <uv.h>

#include "common/base/err.h"
#include "common/runtime/metrics.h"
#include "speaker/failover/failover.h"
#include "speaker/failover/link_state.h"
#include "speaker/failover/selftest.h"
#include "speaker/memberlist/transport.h"

struct wire;

enum wire_event_type {
        WIRE_LINKS, /* the set of links changed: links, n_links */
        WIRE_ASKED, /* what asking the LAN for addresses led to: asked, n_asked */
        WIRE_DUTY, /* what this node answers for, or might, changed: duty. All of them, in order */
        WIRE_MEMBERS, /* the ring's members changed, or it was joined: members, n_members */
        WIRE_SELF, /* how this node stands changed: self */
        WIRE_LEFT, /* what wire_leave() began is done */
        WIRE_WARNING, /* words: something the owner should see (a socket that cannot be opened, ...) */
};

struct wire_asked { /* an address handed over with desired_vip.ask */
        struct ip ip;
        bool answered; /* another host has it, and we stay silent; else it is announced from now on */
        uint8_t mac[6]; /* of that host */
};

struct wire_member { /* of the ring */
        const char *name; /* the Node's */
        struct ip ip;
        bool alive; /* suspected ones too */
        bool self;
        bool suspect, left; /* left: else one that is not alive is dead */
        bool ours; /* not one of MetalLB's own speakers */
        const uint8_t *meta; /* see meta_get() */
        size_t n_meta;
};

struct wire_self {
        bool joined; /* the ring is known: another speaker was reached, or each was tried */
        bool leaving;
        uint64_t
                withheld_until_ms; /* it takes nothing from others until then (uv_hrtime() in ms); 0: it may */
        const struct duty_held *held; /* names are "" where they are unknown; not more than 256 */
        size_t n_held;
        struct selftest_wrong wrong[SELFTEST_WRONG]; /* what asking the LAN for others' addresses has shown */
        size_t n_wrong;
};

struct wire_event {
        enum wire_event_type type;
        const struct duty_event *duty;
        const struct wire_member *members;
        size_t n_members;
        const struct wire_self *self;
        const struct wire_link *links;
        size_t n_links;
        const struct wire_asked *asked;
        size_t n_asked;
        const char *words;
};

struct wire_conf { /* zero: the default in brackets; copied */
        const char
                *exclude_file; /* YAML, key announcedInterfacesToExclude; missing file: nothing excluded; one
                                        * that may not be read: the usual ones, with a warning; re-read when it
                                        * changes */
        uint32_t refresh_ms; /* periodic announcement [30000]; UINT32_MAX: off */
        uint32_t max_frames_s; /* unsolicited frames a second over all addresses [500]; see announce.h */
        uint32_t max_sender_s; /* requests answered a second for one sender [10000] */
        struct metrics *reg; /* may be NULL */
        const char *node; /* own name, as in lines */
        const struct gossip_conf *gossip; /* the ring; NULL: none, and every node counts as living. Copied */
        bool require_subnet;
        enum duty_policy policy;
        unsigned probes; /* before first use; 0: none */
        uint32_t probe_gap_ms, failback_ms, return_ms; /* see duty_conf */
        uint32_t selftest_ms; /* how often each address of others is asked for; 0: never */
        uint32_t beat_ms; /* how often the thread is asked for a sign of life [5000] */
        /* On the control loop's thread. Pointers in @ev are valid during the call. */
        void (*on_event)(void *ctx, const struct wire_event *ev);
        void *ctx;
};

/* Starts the thread. The exclusion file is read at once: one that is there but broken is an error with words. */
int wire_new(struct wire **ret, uv_loop_t *control, const struct wire_conf *conf, struct err *e) MUST_CHECK;
/* Hands over the next set; takes @d. Never blocks; what came before a whole set may never be looked at. */
void wire_post(struct wire *w, struct desired *d);
/* All is known that decides what this node is to announce: it may join the ring, which it does at the latest with the first
 * set. See ring_begin(). */
void wire_begin(struct wire *w);
/* Where the other speakers are: their pods' addresses. Copied. Without a ring nothing happens. 0 or -ENOMEM. */
int wire_peers(struct wire *w, const struct ip *peers, size_t n) MUST_CHECK;
int wire_keys(
        struct wire *w, const struct keyring *keys) MUST_CHECK; /* of the ring, from now on. 0 or -ENOMEM */
/* Hands everything over to other nodes; WIRE_LEFT when they have it, or after a second. */
void wire_leave(struct wire *w);
/* False: it has missed six beats in a row. They are counted by the control loop, so time in which that stood still, too, is
 * none: the process was stopped, the machine suspended or overloaded. */
bool wire_is_alive(const struct wire *w);
/* Withdraws everything, stops the thread, then @closed on the control loop. Asynchronous. */
void wire_close(struct wire *w, void (*closed)(void *ctx), void *ctx);
