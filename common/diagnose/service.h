/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* judge - what is the matter with one Service, worst first, in words for its owner. Pure. What `kubectl metallb why` says, and
 * the Service's condition metallb.io/Announced (common/diagnose/condition.h).
 * Each cause is one row of what can be seen: an election's outcome, an allocation's refusal, or what speakers report. */
#include "common/diagnose/model.h"

enum level { LEVEL_GOOD, LEVEL_NOTE, LEVEL_WARN, LEVEL_BAD };

struct finding {
        enum level level;
        const char *reason; /* one CamelCase word; static */
        const char *text;
        const struct outlook_claim *claim; /* NULL: it is not about one address alone */
};

struct judged_address {
        const struct outlook_claim *claim;
        const char *text; /* of the address */
        struct outlook_election election;
        enum elect_reason reason; /* for this Service */
        const char *elected; /* node, "" */
        const char *announcer; /* the node that says so itself, "" */
};

#define JUDGE_FINDINGS 16

struct verdict {
        const struct outlook_service *s;
        enum level level; /* of the worst finding */
        struct finding findings[JUDGE_FINDINGS]; /* worst first; at least one */
        size_t n_findings;
        struct judged_address *addresses;
        size_t n_addresses;
};

/* Texts are in w->a. With all Services known, outlook_allocate() is called. 0 or -ENOMEM. */
int judge_service(struct verdict *ret, struct outlook *w, struct outlook_service *s) MUST_CHECK;

/* The first line: the worst finding; where all is well, what works, and what is unusual about it. In w->a. */
const char *judge_headline(struct outlook *w, const struct verdict *v);
/* The same of one of its addresses, with how bad that is. */
const char *judge_headline_of(
        struct outlook *w, const struct verdict *v, const struct outlook_claim *c, enum level *ret);

/* Why this node is, or is not, in line for the address: "chosen", "next in line", "excluded by label ...", with what its
 * speaker says of its links and of others who answer. In w->a. */
const char *judge_place(struct outlook *w, const struct judged_address *a, size_t node);

/* What the self-test of @s heard of an address, one of its report's wrong[], as a clause: "foreign MAC ... answers for it too
 * (heard by n2 on eth0)". In w->a. */
const char *judge_heard(
        struct outlook *w, const struct outlook_speaker *s, const struct nodereport_address *x);

/* It looks for other speakers, and none has found it: one that may not list pods is found all the same. */
bool judge_is_seeking(const struct nodereport *r);

/* Where port 7946 is closed, each part of the ring announces everything: "@who hears 0 of 2 other speakers ...", of a living speaker
 * in the smaller part; else NULL. In w->a. */
const char *judge_isolation(struct outlook *w, const struct outlook_speaker *s, const char *who);

/* "; IPAddressPool lan is in namespace default, where it counts for nothing", if there is no other one of the kind; else "". In w->a. */
const char *judge_stray(struct outlook *w, enum snapshot_kind kind);

/* An address and two nodes whose speakers do not hear each other, so that each takes it for its own. */
#define JUDGE_TWINS \
        "%s is announced by %s and %s at once, so connections may break: they do not hear each other, TCP and UDP 7946 open?"

const char *mac_text(struct arena *a, const uint8_t mac[static 6]);
/* "10.0.0.1-10.0.0.9,fd00::/64": as written. In w->a. */
const char *pool_ranges(struct outlook *w, const struct pool *p);
