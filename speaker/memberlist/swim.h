/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* swim - one member of a memberlist ring: who else is in it, who is suspected, dead or gone, and what to send when. Pure:
 * messages and time in, messages and events out; randomness from the given generator. Sockets are in net.c, the
 * simulator runs the same code under a virtual clock.
 *
 * Source: hashicorp/memberlist 0.5 (SWIM with Lifeguard): probes, indirect probes, suspicion, incarnations, gossip
 * with retransmit limits, push/pull. Beyond it: swim_watch(), a close watch on few members by the same pings.
 *
 * What it is given is the plain inside of a datagram (after label, decryption, CRC, decompression: packet.h) and the
 * plain inside of a stream. What it gives out is the same. Callbacks run inside the call that causes them; they must not
 * call back into the core, except for its const functions. */
#include "common/base/base.h"
#include "common/base/buf.h"
#include "common/base/ip.h"
#include "common/base/rng.h"
#include "speaker/memberlist/msg.h"
#include "speaker/memberlist/tuning.h"

struct swim;

struct swim_addr {
        struct ip ip;
        uint16_t port;
};

enum swim_status { SWIM_ALIVE, SWIM_SUSPECT, SWIM_DEAD, SWIM_LEFT };

struct swim_member { /* valid until the next call that takes input */
        const char *name;
        struct swim_addr at;
        enum swim_status status;
        uint32_t incarnation;
        const uint8_t *meta;
        size_t n_meta;
        bool self;
        uint8_t vsn[GOSSIP_VSN_LEN];
};

enum swim_event_type {
        SWIM_JOIN, /* alive after being unknown, dead or gone */
        SWIM_LEAVE, /* dead or gone: member->status says which */
        SWIM_UPDATE, /* its meta changed */
        SWIM_CONFLICT, /* another address claims a name that lives, or ours: words. At most one a second */
        SWIM_SUSPECTED, /* alive so far; still a member */
        SWIM_REFUTED, /* somebody accused us and we answered */
        SWIM_WATCH_MISS, /* a watched member did not answer one ping in time: n_missed in a row */
        SWIM_WATCH_BACK, /* it answers again (directly, or through another member) after a miss */
};

struct swim_event {
        enum swim_event_type type;
        const struct swim_member *member;
        unsigned n_missed;
        const char *words;
};

struct swim_conf { /* copied */
        const char *name;
        struct swim_addr at; /* advertised: an IPv4 address goes out as 4 bytes */
        const struct tuning *tuning; /* borrowed until swim_free() */
        uint64_t seed;
        size_t max_members; /* more are not taken in; who is gone makes room first. 0: 20000 */
        uint8_t delegate
                [3]; /* versions of an application's own messages: lowest, highest, used. All of a ring agree; MetalLB: 0 */
        unsigned label_and_crypt_overhead; /* bytes that the layers add to a datagram */
        /* One datagram's plain inside: a message or a compound. @crc: the receiver understands a CRC header. */
        void (*send)(void *ctx, const struct swim_addr *to, const uint8_t *bytes, size_t n, bool crc);
        /* Start a push/pull (swim_local_state() out, swim_merge() in), or a ping over TCP (swim_stream_acked() if it is
         * answered in time). That they fail need not be told. */
        void (*push_pull)(void *ctx, const struct swim_addr *to, bool join);
        void (*stream_ping)(
                void *ctx, const struct swim_addr *to, const char *node, uint32_t seq, uint32_t timeout_ms);
        void (*event)(void *ctx, const struct swim_event *ev);
        void *ctx;
};

struct swim_counts {
        uint64_t suspicions, refutations, conflicts, acks, nacks, probes, probe_failures, watch_pings,
                watch_misses, bad_messages, ignored;
        uint64_t dropped_broadcasts; /* no memory, or more than the queue holds */
        uint64_t refused_members; /* beyond max_members, all of them alive */
        size_t members, alive; /* alive: suspected ones too */
        size_t health; /* 0 is well; else probes are given more time */
        size_t broadcasts, watched; /* now */
};

int swim_new(struct swim **ret, const struct swim_conf *conf,
        uint64_t now_ms) MUST_CHECK; /* 0, -EINVAL, -ENOMEM */
struct swim *swim_free(struct swim *s);
DEFINE_CLEANUP(struct swim, swim_free);

/* ---- input ---- */

/* One plain datagram; compounds and compressed parts are opened here. Whatever is wrong with it is counted. */
void swim_packet(
        struct swim *s, const struct swim_addr *from, const uint8_t *bytes, size_t n, uint64_t now_ms);
/* A whole push/pull of another member (type byte first). 0, -EBADMSG, -EPROTO (versions do not meet; nothing is merged). */
int swim_merge(struct swim *s, const uint8_t *bytes, size_t n, uint64_t now_ms) MUST_CHECK;
/* Our own side of a push/pull, type byte first; taken before merging. 0 or -ENOMEM. */
int swim_local_state(const struct swim *s, bool join, struct buf *out) MUST_CHECK;
void swim_stream_acked(
        struct swim *s, uint32_t seq, uint64_t now_ms); /* the TCP ping of that number was answered */
/* Does what is due. Call at swim_deadline(), and after a stall once: missed ticks are not made up for. */
void swim_tick(struct swim *s, uint64_t now_ms);
uint64_t swim_deadline(const struct swim *s); /* monotonic ms; UINT64_MAX: never */

/* ---- orders ---- */

/* Our meta from now on; told to everybody when it differs, in a small ring to each at once. 0, -E2BIG, -ENOMEM. */
int swim_set_meta(struct swim *s, const uint8_t *meta, size_t n, uint64_t now_ms) MUST_CHECK;
/* Tells these members (by name; unknown ones and the gone are left out) what we say of ourselves, now and beside the rounds of
 * gossip, which bring it to everybody: a hand-over does not wait for a round. */
void swim_tell(struct swim *s, const char *const *names, size_t n, uint64_t now_ms);
/* Compares with this member what both know, beside the rounds of push/pull; unknown or gone: nothing. */
void swim_sync(struct swim *s, const char *name, uint64_t now_ms);
/* Tells the ring that we go. Pings are still answered. */
void swim_leave(struct swim *s, uint64_t now_ms);
bool swim_left(const struct swim
                *s); /* ... and it was sent as often as the rules ask, or nobody is there to hear it */

/* Pings these members (by name) every @every_ms, each one beside the ordinary probing; an ack is due in @timeout_ms. At a
 * miss, indirect pings through tuning->indirect_checks others go out at once, and pings go on. Members that are not
 * known are watched as soon as they are. Dead ones are pinged too, at most every 200 ms, so that a heal is noticed at once.
 * Replaces the list before. At most @max_per_s pings a second: the period stretches. 0 or -ENOMEM. */
struct swim_watch {
        const char *const *names;
        size_t n;
        uint32_t every_ms, timeout_ms, max_per_s;
};
int swim_watch(struct swim *s, const struct swim_watch *w, uint64_t now_ms) MUST_CHECK;

/* ---- questions ---- */

size_t swim_count(const struct swim *s);
bool swim_at(const struct swim *s, size_t i,
        struct swim_member *ret); /* any order; dead ones too until forgotten */
bool swim_find(const struct swim *s, const char *name, struct swim_member *ret);
void swim_count_all(const struct swim *s, struct swim_counts *ret);
