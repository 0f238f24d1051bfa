/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* duty - for which addresses does this node answer right now? Pure: no socket, clock or log; the simulator runs this code.
 *
 * The control loop says in which order nodes may announce each address (desired.h). Who of them lives, is able and wants
 * to changes faster than the API tells, so that is decided here, on the wire thread: the first in line who can, announces.
 * Nobody begins without a reason that the LAN confirms:
 *  - the owner lives and gives the address away: the new one begins at once, the old one answers until it hears that, however
 *    long the new one is not told by the API. Only where it could not hear it (no subnet in common) it ends after five seconds.
 *    A node that may announce nothing says so in the ring, too, and is passed over by those whom the API has not told yet.
 *  - the owner said good-bye: one of ours answers for a second more, but not to its successor, which asks once more.
 *  - the owner is a speaker of MetalLB's, which answers until it has heard that the address is ours, or until its process has
 *    ended, and says nothing then: ask it every few milliseconds, and begin when it is silent.
 *  - the owner does not answer pings any more, or the ring believes it dead: the next in line asks the LAN for a few of the
 *    owner's addresses. Silence: take over. The owner's MAC: only gossip is cut, so hold, and ask that MAC alone from then
 *    on (proxies and switches answer questions to everybody); one second without an answer ends the hold, half of one in
 *    its first second.
 *  - nobody had the address: ask whether a stranger has it (RFC 5227 section 2.1.1; RFC 4862 section 5.4).
 *  - this node stood still: ask before going on.
 * Two who ask at the same time, since one takes the other for dead: the worse placed one stops. A member that announces what
 * we own: the better placed one goes on; where views differ for longer, the one that heard the other twice holds, and pings
 * the other. So at any time one node answers, and no rule needs the API to be reachable.
 *
 * All times are monotonic milliseconds. Callbacks run inside the call that causes them and must not call back. */
#include "speaker/failover/desired.h"
#include "speaker/failover/node_meta.h"

#define DUTY_ASKS         5 /* questions before silence counts ... */
#define DUTY_ASK_GAP_MS   25
#define DUTY_WAIT_MS      40 /* ... and the wait after the last one */
#define DUTY_MISSES       3 /* unanswered pings that silence on the LAN must be joined by */
#define DUTY_HOLD_MS      1000 /* a hold that its owner does not confirm ends */
#define DUTY_PROBES       3 /* before first use */
#define DUTY_PROBE_GAP_MS 80
#define DUTY_FULL_GAP_MS  1700 /* RFC 5227 section 1.1: 1 to 2 s between probes, then 2 s */

struct duty;

enum duty_state {
        DUTY_SILENT, /* another node's */
        DUTY_PROBE, /* ours, used for the first time: has a stranger got it? */
        DUTY_ASK, /* ours once its owner is surely gone */
        DUTY_HOLD, /* ours, but somebody else answers for it */
        DUTY_OWN, /* ours: answer and announce */
        DUTY_YIELD, /* another node's: answer until it is heard there */
        DUTY_RECHECK, /* ours, and this node has just stood still */
        DUTY_N_STATES
};
const char *duty_state_name(enum duty_state s); /* static, one word */
static inline bool duty_answers(enum duty_state s)
{
        return s == DUTY_OWN || s == DUTY_YIELD;
}

enum duty_status { DUTY_UNKNOWN, DUTY_ALIVE, DUTY_DEAD, DUTY_LEFT }; /* in the ring; suspects are alive */

enum duty_cause {
        DUTY_FIRST, /* nobody had it */
        DUTY_HANDED, /* its owner lives and gave it away */
        DUTY_LEFT_RING, /* its owner said good-bye */
        DUTY_DIED, /* its owner is gone, and the LAN is silent */
        DUTY_FREED, /* whoever answered for it does not any more */
        DUTY_RESUMED, /* after standing still, and nobody else had it */
        DUTY_ELECTED, /* lost: another node is first in line */
        DUTY_WITHDRAWN, /* lost: nobody announces it any more, or not from here */
        DUTY_RIVAL, /* lost or not taken: a member announces it, and its view differs */
        DUTY_STRANGER, /* lost or not taken: a MAC that no member has */
        DUTY_N_CAUSES
};
const char *duty_cause_name(enum duty_cause c);

enum duty_event_type {
        DUTY_TAKEN, /* answers now: cause, node (whose it was, NULL: nobody's) */
        DUTY_LOST, /* does not any more: cause, node (whose it is, NULL: unknown) */
        DUTY_HELD, /* would take over from node, but mac answers: cause RIVAL, or DIED for an owner who lives on the LAN */
        DUTY_KEPT, /* still answers, since node, whose it is, is not heard to have begun: cause ELECTED */
        DUTY_CONFLICT, /* a stranger's mac claims it: cause STRANGER; state tells what came of it */
        DUTY_PASSED, /* is not held any more, since it is another's now: node (NULL: nobody's) */
};

struct duty_event {
        enum duty_event_type type;
        enum duty_cause cause;
        struct ip ip;
        const char *node;
        uint8_t mac[6];
        char link[16]; /* where mac was heard; "": unknown. Filled in by the owner */
        enum duty_state state;
        uint32_t detected_ms,
                asked_ms; /* DUTY_TAKEN by DUTY_DIED: from the first miss; from the first question */
        uint32_t
                handed_ms; /* DUTY_LOST: from giving it away to hearing the next owner; UINT32_MAX: it was not heard */
};

enum duty_policy { DUTY_DEFEND, DUTY_GIVE_IN, DUTY_WARN }; /* --conflict-policy */

struct duty_conf { /* copied */
        const char *node;
        bool gossip; /* false: nobody tells who lives, so everybody does */
        bool require_subnet; /* a node on the address's subnet goes before one that is not */
        enum duty_policy policy;
        unsigned probes; /* before first use, 0: none */
        uint32_t probe_gap_ms, hand_over_ms,
                failback_ms; /* failback 0: a node that came back takes at once */
        uint32_t
                return_ms; /* the first delay, of a process that was restarted again and again; 0: failback_ms */
        /* @vip is a position in the set that was given last. */
        void (*own)(void *ctx, size_t vip, bool answers);
        void (*announce)(void *ctx, size_t vip); /* again and now; it is owned */
        /* NULL: everybody on its LANs. The number of frames sent: 0, there is no way to ask now. */
        unsigned (*ask)(void *ctx, size_t vip, const uint8_t *mac);
        void (*event)(void *ctx, const struct duty_event *ev);
        void *ctx;
};

int duty_new(struct duty **ret, const struct duty_conf *conf, uint64_t now_ms) MUST_CHECK; /* 0 or -ENOMEM */
struct duty *duty_free(struct duty *d);
DEFINE_CLEANUP(struct duty, duty_free);

/* ---- input ---- */

/* The next set; borrowed until the one after. Addresses that are in both keep their state. Those that are missing are lost at once,
 * and told by their old positions; all else waits for duty_tick(). 0, or -ENOMEM and nothing has changed. */
int duty_desired(struct duty *d, const struct desired *set, uint64_t now_ms) MUST_CHECK;
/* The owner carries a partial set over to the one that was given last. First duty_reserve(): 0 or -ENOMEM. Then, for each of its
 * addresses, duty_put() after desired_put(), or duty_drop() before desired_drop(). Last duty_changed(). */
int duty_reserve(struct duty *d, const struct desired *partial) MUST_CHECK;
void duty_put(struct duty *d, size_t vip, bool is_new, uint64_t now_ms);
void duty_drop(struct duty *d, size_t vip, uint64_t now_ms);
void duty_changed(struct duty *d);
/* What the ring says of a node. @meta is taken (free() is enough); NULL: as before. 0 or -ENOMEM. */
int duty_member(struct duty *d, const char *node, enum duty_status status, struct meta *meta,
        uint64_t now_ms) MUST_CHECK;
/* Where it is on our LANs, of a member that does not tell its links itself; else nothing happens. Kept beyond its death. 0 or
 * -ENOMEM: as before. */
int duty_macs(struct duty *d, const char *node, const uint8_t (*macs)[6], size_t n) MUST_CHECK;
void duty_missed(
        struct duty *d, const char *node, unsigned in_a_row, uint64_t now_ms); /* a ping was not answered */
void duty_back(struct duty *d, const char *node, uint64_t now_ms); /* one was, after a miss */
void duty_self(struct duty *d, struct meta *meta, uint64_t now_ms); /* our own links; taken */
/* This node has just come (back): others keep theirs for failback_ms; for twice as long each time that it stood still and
 * lost them again within ten minutes, to five minutes. What restarts do to it is the caller's (ringlives.h). */
void duty_withhold(struct duty *d, uint64_t now_ms);
void duty_leave(struct duty *d, uint64_t now_ms); /* this node is about to end: everything is handed over */
void duty_stalled(
        struct duty *d, uint64_t now_ms); /* this thread stood still for so long that others may have acted */

/* Somebody at @mac, not one of our own interfaces, says that it has the address: by an answer or unasked. */
void duty_claimed(struct duty *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms);
/* Somebody at @mac asks for it without having an address of its own (@probe), or a member may do. @own is the MAC of the
 * interface: of two strangers who ask at once before their first use, the lower MAC goes ahead. */
void duty_asked(struct duty *d, size_t vip, const uint8_t mac[static 6], bool probe,
        const uint8_t own[static 6], uint64_t now_ms);

void duty_tick(struct duty *d, uint64_t now_ms); /* does what is due: all decisions are made here */
uint64_t duty_deadline(const struct duty *d); /* UINT64_MAX: never */

/* ---- questions ---- */

/* Whether to answer what somebody at @mac asks about it. Not to whom it is handed over: that one would wait for our silence. */
bool duty_replies(const struct duty *d, size_t vip, const uint8_t mac[static 6]);
enum duty_state duty_state(const struct duty *d, size_t vip);
/* This node is to answer for it, and who claims it at @mac now is no member. Of MetalLB's not all MACs are known: while one of them
 * lives, or where no ring tells, that is so only of who still claims it when all have heard whose it is. */
bool duty_is_strangers(const struct duty *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms);
/* Owners to watch closely, and those believed dead. True: other names than at the last call, at most @max. */
bool duty_watch(struct duty *d, const char **names, size_t max, size_t *ret_n);
/* Who would have what this node answers for if it had not: to be told first when it gives something away. At most @max are
 * written; returns how many. */
size_t duty_heirs(struct duty *d, const char **names, size_t max);
/* A living member that goes on answering for what should be ours: the two know different things of the ring, and are to compare
 * them. NULL: none, or it was given a moment ago. Valid until the next input. */
const char *duty_disputed(struct duty *d);
struct duty_flags {
        bool withhold, leaving, out;
};
/* For the meta; true: other than at the last call. Leaving it is also before its first set: what it does not know of it
 * cannot announce. */
bool duty_flags(struct duty *d, struct duty_flags *ret);
bool duty_idle(const struct duty *d); /* it answers for nothing */
/* Another node announces it and is well, and this one is next in line, so that it is the one to ask the LAN now and then
 * whether that is so. *ret_owner: whose it is, valid until the next input. */
bool duty_is_witness(const struct duty *d, size_t vip, const char **ret_owner);
/* An interface of the address's owner has it, or may have it: the MACs of MetalLB's members are not known. */
bool duty_is_owners(const struct duty *d, size_t vip, const uint8_t mac[static 6]);
uint64_t duty_withheld_until(const struct duty *d); /* monotonic milliseconds; 0: it withholds nothing */

struct duty_held { /* an address that would be ours, but somebody answers for it */
        struct ip ip;
        const char *node; /* whose it is; NULL: a stranger's, or unknown. Valid until the next input */
        uint8_t mac[6];
        bool stranger;
        uint64_t since_ms;
};
/* At most @max of them; returns how many there are. Takes time by the size of the set. */
size_t duty_held(const struct duty *d, struct duty_held *v, size_t max);
bool duty_held_changed(struct duty *d); /* true: duty_held() may give something else than at the last call */
