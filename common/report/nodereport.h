/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* nodereport - the report that a speaker publishes about its node, in an annotation on its ConfigurationState
 * object "speaker-<node>". The report is JSON with short keys in a fixed order. Pure: no I/O, clock or
 * logging.
 *
 *   {"v":7,"ver":VERSION,"cut":true,"allnodes":true,"anysubnet":true,"fwdcheck":"warn|off","spread":"waiting|on",
 *    "speakernodes":true,"bgp":{...},
 *    "ring":{"joined":B,"leaving":B,"withhold":UNTIL,"nofailback":B,"unbound":IP,"slowsince":TIME,"slowuntil":TIME,
 *            "alive":N,"suspect":N,"dead":N,"left":N,
 *            "members":[{"n":NODE,"s":"alive|suspect|dead|left","ip":IP,"ours":B,"awaited":B}]},
 *    "watched":[{"n":NODE,"silent":B}],
 *    "held":[{"ip":IP,"s":"hold|conflict","mac":MAC,"if":IFACE,"node":OWNER,"since":TIME,"first":B}],
 *    "wrong":[{"ip":IP,"s":"silent|other|more|kernel","mac":MAC,"if":IFACE,"node":OWNER,"since":TIME}],
 *    "links":[{"n":NAME,"mac":MAC,"up":B,"nets":[PREFIX]}],
 *    "unfit":[{"ip":IP,"s":FITNESS}],"unchecked":[IP],"unproven":[IP],
 *    "moves":[{"ip":IP,"from":NODE,"cause":CAUSE,"at":TIME}],"absent":[NODE]}
 *
 * "ring" describes the memberlist cluster and is omitted without memberlist. "withhold" is the end of the
 * failback delay, "ours" marks a metallb-c speaker, "allnodes" means --ignore-exclude-lb, "held" lists
 * blocked VIPs (this node is elected, but another host already answers) and "wrong" lists anomalies (VIPs for
 * which no host or an unexpected host answers); see enum nodereport_reason. Times are Unix times in seconds.
 * Values that are false, zero, empty or unknown are omitted, except "joined". If the report is too large,
 * entries are dropped from the end of each list and "cut" is set.
 *
 * Version 2 adds "anysubnet" (--require-subnet=off), "fwdcheck" (--forwarding-check, unless it is "act"),
 * "nofailback", "awaited", "first", "unfit", "unchecked", "moves" and "spread"; struct nodereport describes them.
 * Version 3 adds "speakernodes" and "absent". Version 4 adds "bgp" (nodereport_bgp.h), and version 5 its keys
 * "expects", "paused", "detect" and "nodetect". Version 6 adds "unbound" and "unproven". Version 7 adds
 * "slowsince" and "slowuntil".
 * Every reader accepts any version from 1 upwards and skips unknown keys, so a new version may only add keys.
 *
 * Only a speaker with --report-dead-nodes writes "watched". */
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/ip.h"
#include "common/report/nodereport_bgp.h"

#define NODEREPORT_ANNOTATION "metallb.io/node-report"
constexpr int NODEREPORT_FORMAT = 7; /* The "v" that the encoder writes. */
constexpr int NODEREPORT_MAX = 32768; /* Maximum size of the encoded report in bytes. */
/* With more members than this, only members that are not alive are listed. */
constexpr int NODEREPORT_MEMBERS_MAX = 64;
constexpr int NODEREPORT_LINKS_MAX = 64; /* A speaker reports at most this many interfaces. */
constexpr int NODEREPORT_MOVES_MAX = 32; /* A speaker reports at most this many moves. */
constexpr int NODEREPORT_ABSENT_MAX = 32; /* A speaker reports at most this many absent speakers. */
constexpr int NODEREPORT_WATCHED_MAX = 32; /* A speaker watches at most this many nodes. */

struct nodereport_watched { /* Another node that this speaker probes, and that has answered before. */
        const char *name;
        bool is_silent; /* The node's kernel no longer answers. */
};

struct nodereport_link { /* An interface on which this node announces or could announce. */
        const char *name;
        uint8_t mac[6];
        bool up; /* The interface has carrier, and any packet sockets that it needs are open. */
        struct ip_prefix *subnets;
        size_t n_subnets;
};

enum nodereport_member_state {
        NODEREPORT_ALIVE,
        NODEREPORT_SUSPECT,
        NODEREPORT_DEAD,
        NODEREPORT_LEFT,
        NODEREPORT_N_MEMBER_STATES
};

struct nodereport_member { /* A member of the memberlist cluster. The reporting node is listed too. */
        const char *name;
        enum nodereport_member_state state;
        struct ip ip; /* The family is IP_NONE if the address is unknown. */
        bool is_native; /* True for a metallb-c speaker, false for MetalLB's Go speaker. */
        /* The member is not alive, but its node keeps its VIPs because the speaker is expected back. */
        bool is_awaited;
};

enum nodereport_reason {
        /* Reasons in the blocked list. This node is elected for the VIP but does not announce it, because
         * another MAC address already answers for the VIP. */
        NODEREPORT_BLOCKED_BY_PEER, /* The MAC address belongs to another cluster member. */
        NODEREPORT_CONFLICT, /* The MAC address belongs to a host outside the cluster. */
        /* Reasons in the anomalies list. Except for NODEREPORT_KERNEL, each is the result of a probe that
         * this node sent for another node's VIP. */
        NODEREPORT_NO_REPLY, /* No host replied. */
        NODEREPORT_WRONG_REPLY, /* Only a MAC address other than the owner's replied. */
        NODEREPORT_EXTRA_REPLY, /* Another MAC address replied in addition to the owner. */
        /* This node's kernel answers for the VIP, because the VIP is configured on a local interface. */
        NODEREPORT_KERNEL,
        NODEREPORT_N_REASONS
};

/* The interface on which kube-proxy puts every Service IP in IPVS mode. For a NODEREPORT_KERNEL on any other
 * interface, strictARP is no cure. */
#define NODEREPORT_IPVS_IFACE "kube-ipvs0"
/* The advice for the anomalies that a working network can also cause. */
#define NODEREPORT_SELFTEST_OFF_ADVICE "set the speaker flag --self-test-interval=0"
#define NODEREPORT_NO_REPLY_ADVICE     "If clients are served, " NODEREPORT_SELFTEST_OFF_ADVICE

struct nodereport_address {
        struct ip ip;
        enum nodereport_reason reason;
        uint8_t mac[6]; /* MAC address that answers for the VIP; all zero if unknown. */
        const char *iface; /* Interface on which the MAC address was seen; "" if unknown. */
        const char *node; /* Node that owns the VIP; "" if unknown. */
        int64_t since_s; /* Unix time at which the condition began; 0 if unknown. */
        bool is_first_use; /* NODEREPORT_CONFLICT: the speaker knows of no node that has owned the VIP. */
};

struct nodereport_unfit { /* A VIP for which this node is a candidate but is not fit. */
        struct ip ip;
        const char *fitness; /* See fitness_name(). A later version may write other names. */
};

struct nodereport_move { /* A move of a VIP to this node. */
        struct ip ip;
        const char *from; /* The previous owner; "" if unknown. */
        const char *cause; /* See failover_move_name(). A later version may write other names. */
        int64_t at_s;
};

enum nodereport_forwarding { /* The values of --forwarding-check. */
        NODEREPORT_FORWARDING_ACT,
        NODEREPORT_FORWARDING_WARN,
        NODEREPORT_FORWARDING_OFF,
        NODEREPORT_N_FORWARDING_MODES
};

enum nodereport_spread { /* Whether the speaker uses spread groups. */
        NODEREPORT_SPREAD_OFF, /* It does not know them, or they are switched off. */
        NODEREPORT_SPREAD_WAITING, /* It would, but another speaker does not. */
        NODEREPORT_SPREAD_ON,
};

struct nodereport {
        int64_t format; /* The "v" of a decoded report. The encoder ignores this field. */
        const char *version;
        bool truncated;
        /* --ignore-exclude-lb is set, so nodes with NODE_EXCLUDE_LABEL (node.h) also announce. */
        bool ignore_exclude_lb;
        bool any_subnet; /* --require-subnet=off */
        enum nodereport_forwarding forwarding; /* A speaker that writes format 1 has no forwarding check. */
        enum nodereport_spread spread;
        /* Memberlist is in use. If false, the fields that are encoded under "ring" are zero. */
        bool has_memberlist;
        bool joined; /* The speaker has reached another speaker, or has tried every known speaker. */
        bool leaving; /* The speaker is handing over all its VIPs and shutting down. */
        /* Unix time at which the failback delay ends; 0 if there is none. Until then, this newly started or
         * recovered speaker does not take VIPs from other nodes. */
        int64_t failback_until_s;
        /* The failback delay is running and never ends (--failback-delay=never). failback_until_s is 0. */
        bool no_failback;
        /* The address to which memberlist is bound, if the node no longer has it. Otherwise the family is IP_NONE. */
        struct ip lost_address;
        /* Between these Unix times, the standbys wait for 5 s before they take this node's VIPs over, because it has
         * paused. Both are 0 if it never has. */
        int64_t slow_since_s, slow_until_s;
        size_t state_counts[NODEREPORT_N_MEMBER_STATES]; /* Number of members in each state. */
        struct nodereport_member *members;
        size_t n_members;
        struct nodereport_address *blocked, *anomalies;
        size_t n_blocked, n_anomalies;
        struct nodereport_link *links;
        size_t n_links;
        struct nodereport_unfit *unfit;
        size_t n_unfit;
        /* VIPs whose owner this node checks, but which have never answered the forwarding check. */
        struct ip *unchecked;
        size_t n_unchecked;
        /* VIPs for which another node fails the forwarding check, although a NetworkPolicy can explain that. */
        struct ip *unproven;
        size_t n_unproven;
        struct nodereport_move *moves; /* The last moves since the speaker started, newest first. */
        size_t n_moves;
        struct nodereport_watched *watched;
        size_t n_watched;
        /* Spread groups are placed on the nodes that have a speaker. If false, they are placed on all Nodes. */
        bool spreads_over_speakers;
        /* Nodes that have just lost their speaker and its Pod, and still count as having one. */
        const char **absent;
        size_t n_absent;
        struct nodereport_bgp bgp;
};

static inline bool nodereport_in_failback_delay(const struct nodereport *r, int64_t now_s)
{
        return r->no_failback || r->failback_until_s > now_s;
}

/* True if the report lists every interface of its node. */
static inline bool nodereport_has_all_links(const struct nodereport *r)
{
        return !r->truncated && r->n_links < NODEREPORT_LINKS_MAX;
}

const char *nodereport_member_state_name(enum nodereport_member_state state);
/* Returns nullptr if the speaker does not watch @node. */
const struct nodereport_watched *nodereport_find_watched(const struct nodereport *r, const char *node);

/* Encodes @r into @out, which must be empty and unlimited. First sorts the lists of @r except the moves, and
 * computes state_counts, so equal content always gives equal text. */
void nodereport_encode(struct buf *out, struct nodereport *r);

/* Decodes a report. All memory is allocated from @a, and no string but bgp.mode is nullptr. Invalid entries
 * and unknown JSON keys are skipped, so that reports of later versions can be read. Returns 0, ERR_MALFORMED
 * if @text is not a report, or ERR_TOO_BIG. */
int nodereport_decode(struct nodereport *ret, struct arena *a, const char *text) MUST_CHECK;
