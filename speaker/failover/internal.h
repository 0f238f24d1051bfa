/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - types and functions shared by the files of the failover state machine (failover.h). No other
 * code may include this header. Pure: no I/O, clock or logging. */
#include "common/base/table.h"
#include "speaker/failover/failover.h"

#define NEVER UINT64_MAX

enum phase { NO_INQUEST, ASKING, HELD };

#define DUTY_ASKS_PER_S   1000 /* over all addresses */
#define DUTY_ASKS_AT_ONCE 300
#define YIELD_FIRST_MS    50 /* an announcement comes sooner; after it, it is asked for */
#define LOOK_MS           1000 /* an address of whom was given up may be answered for again ... */
#define LOOK_MAX_MS       30000 /* ... and less and less often is it asked whether it is */
#define NO_MISS_MS        2000 /* who misses no ping for so long is there */
#define NEW_MS            3000 /* who has come has told its MACs by then, if it has any */
#define WITHHOLD_MAX_MS   300000u
#define REST_MS           600000 /* after so long without another one, that a node flapped is forgotten */
#define KEEP_MS           3600000 /* the MACs of a dead node */
#define AHEAD_MAX         6
#define REPS              4 /* addresses that stand for all of an owner's */
#define MOVE_MS           2000 /* in which others have heard, too, that an address has moved */
#define DOUBT_MS          10000 /* then it is another story */

struct mac_of { /* which node an interface belongs to */
        UT_hash_handle hh;
        struct node *node;
        uint8_t mac[6];
};

struct node {
        UT_hash_handle hh;
        struct mac_of *macs; /* of its meta */
        size_t n_macs;
        enum duty_status status;
        struct meta *meta; /* NULL: not told */
        bool gone; /* we took over from it; until it answers again */
        bool watched; /* some address is its, and ours after it */
        bool holds; /* the holder of some address, when the set came */
        bool heir; /* within duty_heirs() */
        bool bare; /* lives, and where it is on the LAN is not known */
        unsigned in_line; /* for so many addresses */
        unsigned missed;
        uint64_t came_ms, died_ms; /* when the ring said so last */
        uint64_t missing_ms; /* since when it misses pings */
        uint64_t missed_ms; /* when it last missed one */
        uint64_t look_ms; /* when to ask next whether it is on the LAN all the same */
        size_t looked;
        uint64_t met_ms; /* when it, dead for the ring, was last told all that is ours */
        uint64_t disputed_ms; /* when it was last given by duty_disputed() */
        /* The inquest: is it really gone? */
        enum phase phase;
        uint64_t started_ms, next_ms, answered_ms;
        unsigned asked;
        bool held_said;
        uint8_t mac[6]; /* that answered */
        size_t reps[REPS];
        size_t n_reps;
        char name[];
};

struct post { /* one address, at the same position as in the set */
        enum duty_state state;
        struct node *line[LINE_PLACES]; /* NULL behind its end */
        /* Were before us in line until the control loop heard that they are dead: if they live, it is theirs. */
        struct node *ahead[AHEAD_MAX];
        uint8_t n_firsts; /* of ahead: they died as the first in line */
        struct node *holder; /* who answers for it as far as we know; NULL: nobody so far */
        uint64_t next_ms; /* NEVER: nothing is due; set by post_wait() */
        uint64_t since_ms; /* of the state */
        uint64_t fought_ms; /* when a rival's claim was last met with an announcement */
        uint64_t defended_ms; /* ... and a stranger's */
        uint64_t warned_ms; /* when a stranger's was last reported */
        uint64_t
                doubted_ms; /* since when somebody claims it who may be one of MetalLB's; before since_ms: not now */
        unsigned asked;
        uint64_t held_ms; /* HOLD: since when */
        uint8_t mac[6]; /* HOLD: who answers */
        uint8_t foe[6]; /* the stranger against whom it was announced last */
        bool heard; /* its holder answers on the LAN, though the ring takes it for dead */
        bool voided; /* its holder has said that it wants nothing since it became the holder */
        bool stranger; /* HOLD: it is one */
        bool told; /* HOLD, YIELD: the event was given */
        bool speaks; /* YIELD: one question of its successor may be answered: that may be yielding to us */
        bool waits; /* stands in duty.waiting */
        bool changed; /* by duty_put(), and not considered since; it waits */
};

static inline bool post_is_doubted(const struct post *p, uint64_t now_ms)
{
        return p->doubted_ms >= p->since_ms && now_ms - p->doubted_ms < DOUBT_MS;
}

struct duty {
        struct duty_conf conf;
        struct node *nodes; /* by name */
        struct mac_of *macs; /* of all other nodes; of two that claim the same and live, the first */
        struct node *me;
        const struct desired *set;
        struct post *posts;
        size_t *waiting; /* positions of those for which something is, or was, due; room for each twice: see tick_waiting() */
        size_t n_waiting;
        bool dirty; /* lines or nodes changed: look at every address */
        bool withhold, leaving;
        struct duty_flags told;
        uint64_t withhold_until_ms;
        uint64_t back_ms; /* when it last had to withhold itself though it had not just started; 0: never */
        uint32_t withhold_ms; /* how long, this time */
        uint64_t due_ms;
        unsigned tokens; /* questions that may be sent now */
        uint64_t tokens_ms;
        bool watch_changed; /* perhaps, since the names were given last */
        uint64_t watch_sum; /* of those */
        size_t n_bare;
        bool held_changed;
        uint32_t handed_ms; /* of the event that comes next */
        struct node *disputed; /* see duty_disputed() */
};

/* duty_node.c */
struct node *node_find(const struct duty *d, const char *name); /* NULL: never heard of */
struct node *node_get(struct duty *d, const char *name); /* made if need be; NULL: no memory */
void node_free(struct duty *d, struct node *n);
void node_set_meta(struct duty *d, struct node *n, struct meta *meta); /* taken */
void node_count_bare(struct duty *d, struct node *n); /* after every change of its status or its MACs */
bool node_present(const struct duty *d, const struct node *n);
/* A speaker of MetalLB's. It answers for what it is the first living one in line for, whatever anybody's links and wishes are:
 * from when it hears of that until some time after it has ended, or until its process has. It asks nobody, and nothing is heard
 * of it when it ceases. */
bool node_is_theirs(const struct duty *d, const struct node *n);
bool node_is_known(const struct node *n, uint64_t now_ms); /* its MACs are, though it may be dead */
/* The ring takes it for dead, and it may answer on the LAN. */
bool node_may_live(const struct node *n, uint64_t now_ms);
struct node *duty_by_mac(const struct duty *d, const uint8_t mac[static 6]);
/* A MAC that nobody has told: one that has just come may have it. */
bool duty_may_be_members(const struct duty *d, uint64_t now_ms);

/* duty.c */
/* The speaker of MetalLB's that has the address until it hears that it is ours, as far as is known. NULL: none has. */
struct node *duty_followed(const struct duty *d, size_t vip);
struct node *duty_first(
        const struct duty *d, size_t vip, const struct node *without); /* in line; NULL: nobody */
size_t duty_place(const struct duty *d, size_t vip, const struct node *n); /* SIZE_MAX: not in line */
bool duty_before_us(const struct duty *d, size_t vip, const struct node *n); /* in line, or before it died */
void post_wait(struct duty *d, size_t vip, uint64_t until_ms); /* for post_tick(); NEVER: no more */
void post_mark(struct duty *d, size_t vip, uint64_t now_ms); /* for post_consider() */
void post_set(struct duty *d, size_t vip, enum duty_state s, uint64_t now_ms);
void post_own(struct duty *d, size_t vip, enum duty_cause why, uint64_t now_ms);
void post_lose(struct duty *d, size_t vip, enum duty_cause why, struct node *to, uint64_t now_ms);
void post_holder(struct post *p, struct node *n);
void post_consider(struct duty *d, size_t vip, uint64_t now_ms);
void duty_say(struct duty *d, size_t vip, enum duty_event_type type, enum duty_cause why,
        const struct node *n, const uint8_t *mac);

/* duty_ask.c */
void announce_to(struct duty *d, const struct node *n);
bool ask(struct duty *d, size_t vip, const uint8_t *mac, uint64_t now_ms); /* false: not now */
void inquest(struct duty *d, struct node *n, uint64_t now_ms); /* begins, goes on or ends it */
void inquest_rebase(struct duty *d, struct node *n); /* addresses have other positions now */
void inquest_answered(
        struct duty *d, struct node *n, size_t vip, const uint8_t mac[static 6], uint64_t now_ms);
void inquest_end(struct duty *d, struct node *n);
bool inquest_holds(const struct duty *d, size_t vip); /* its owner seems gone, but answers on the LAN */
void post_tick(struct duty *d, size_t vip, uint64_t now_ms);
/* @by NULL: a stranger, or one of MetalLB's members, which are not known by their MACs. */
void post_hold(
        struct duty *d, size_t vip, struct node *by, const uint8_t mac[static 6], bool say, uint64_t now_ms);
/* A hold is checked once a second. So that it ends sooner when the member dies that has the address, that one is pinged; and
 * when it begins to miss pings, the LAN is asked at once. */
void post_watch_rival(struct duty *d, size_t vip);
void post_rival_missed(struct duty *d, const struct node *n, uint64_t now_ms);
void post_is_members(
        struct duty *d, struct node *n); /* its MACs are known now: none of them is a stranger's */
