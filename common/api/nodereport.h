/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* nodereport - what a speaker says of its node for others to read: the text in the annotation of its own
 * ConfigurationState object "speaker-<node>". JSON with short keys, in a fixed order. Pure.
 *
 *   {"v":1,"ver":VERSION,"cut":true,"allnodes":true,
 *    "ring":{"joined":B,"leaving":B,"withhold":UNTIL,"alive":N,"suspect":N,"dead":N,"left":N,
 *            "members":[{"n":NODE,"s":"alive|suspect|dead|left","ip":IP,"ours":B}]},
 *    "held":[{"ip":IP,"s":"hold|conflict","mac":MAC,"if":INTERFACE,"node":OWNER,"since":TIME}],
 *    "wrong":[{"ip":IP,"s":"silent|other|more|kernel","mac":MAC,"if":INTERFACE,"node":OWNER,"since":TIME}],
 *    "links":[{"n":NAME,"mac":MAC,"up":B,"nets":[PREFIX]}]}
 *
 * Times are seconds since 1970. What is false, zero, empty or unknown is left out; without a ring, so is "ring". Where the
 * whole does not fit, entries are left out from the end of each list, and "cut" says so. */
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/ip.h"

#define NODEREPORT_ANNOTATION "metallb.io/node-report"
#define NODEREPORT_MAX        32768 /* bytes of the text */
#define NODEREPORT_MEMBERS    64 /* beyond so many only those that are not alive are listed */
#define NODEREPORT_LINKS      64 /* more are left out */

struct nodereport_link { /* an interface that this node announces on, or could */
        const char *name;
        uint8_t mac[6];
        bool up; /* with carrier, and packet sockets where they are needed */
        struct ip_prefix *subnets;
        size_t n_subnets;
};

enum nodereport_life {
        NODEREPORT_ALIVE,
        NODEREPORT_SUSPECT,
        NODEREPORT_DEAD,
        NODEREPORT_LEFT,
        NODEREPORT_LIVES
};

struct nodereport_member { /* of the gossip ring, this node among them */
        const char *name;
        enum nodereport_life life;
        struct ip ip; /* family IP_NONE: unknown */
        bool ours; /* a speaker of this program; else one of MetalLB's */
};

enum nodereport_why {
        /* of held: not announced although it is this node's turn, since mac answers for it, */
        NODEREPORT_HOLD, /* ... which is another member's */
        NODEREPORT_CONFLICT, /* ... which is no member's */
        /* of wrong: this node asked the LAN for an address of another node, and */
        NODEREPORT_SILENT, /* ... nobody answered */
        NODEREPORT_OTHER, /* ... only mac answered, which is not the owner's */
        NODEREPORT_MORE, /* ... mac did, beside the owner */
        NODEREPORT_KERNEL, /* no question: its own kernel answers for it, since it has it on link */
        NODEREPORT_WHYS
};

struct nodereport_address {
        struct ip ip;
        enum nodereport_why why;
        uint8_t mac[6]; /* who answers; zero: unknown */
        const char *link; /* on which interface it was heard; "": unknown */
        const char *node; /* whose the address is; "": unknown */
        int64_t since_s; /* 0: unknown */
};

struct nodereport {
        const char *version;
        bool cut;
        bool all_nodes; /* --ignore-exclude-lb: labelled nodes announce, too */
        bool has_ring; /* else all of the ring is zero */
        bool joined; /* another speaker was reached, or each that is known was tried */
        bool leaving; /* it hands everything over and ends */
        int64_t withhold_until_s; /* it has just come (back) and takes nothing that others have until then; 0: no */
        size_t lives[NODEREPORT_LIVES]; /* how many members of each */
        struct nodereport_member *members;
        size_t n_members;
        struct nodereport_address *held, *wrong;
        size_t n_held, n_wrong;
        struct nodereport_link *links;
        size_t n_links;
};

/* It has every interface of its node. */
static inline bool nodereport_has_all_links(const struct nodereport *r)
{
        return !r->cut && r->n_links < NODEREPORT_LINKS;
}

const char *nodereport_life_name(enum nodereport_life l);

/* Puts the lists in order (by name, by address), counts lives, and appends the text to the empty @out. The same content
 * gives the same text. Failures are @out's. */
void nodereport_encode(struct buf *out, struct nodereport *r);

/* Everything lies in @a; texts are never NULL. Entries that make no sense are left out, and unknown members are passed
 * over, so that a later version can be read. 0; ERR_MALFORMED: no report; ERR_TOO_BIG; -ENOMEM. */
int nodereport_decode(struct nodereport *ret, struct arena *a, const char *text) MUST_CHECK;
