/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* outlook - a snapshot arranged for questions: who claims an address, who is elected for it, who says to announce it, what
 * speakers report, and what the allocator would do. Pure. Decides nothing itself: elections are elect's over
 * cluster and claim, allocation is plan's over ipam, as in the speaker and the controller. */
#include "common/api/misc.h"
#include "common/api/nodereport.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/base/table.h"
#include "common/diagnose/pods.h"
#include "common/election/claim.h"
#include "common/ipam/plan.h"

struct outlook_claim { /* one address of one Service */
        struct ip ip;
        struct outlook_service *s;
        struct outlook_address *address;
        struct outlook_claim *next; /* of the same address, in the order of the snapshot */
};

struct outlook_endpoints {
        const struct slice *o;
        struct outlook_endpoints *next;
};

struct outlook_service {
        UT_hash_handle hh; /* by key */
        const char *key; /* "namespace/name" */
        const struct service *o; /* NULL: only slices name it */
        struct outlook_endpoints *slices;
        enum elect_reason reason; /* ELECT_ANNOUNCED: it claims addresses */
        struct outlook_claim *claims;
        size_t n_claims;
        bool any_endpoint;
        /* Nodes of its ServiceL2Statuses; where those cannot be read, of its condition or its last event. */
        const char *announcers[4];
        size_t n_announcers;
        const struct event *assigned; /* that one, NULL */
        bool is_told; /* by the condition: nobody announces it */
        const char *misheard; /* its words, if they say that somebody announces an address in vain; NULL */
        /* after outlook_allocate() */
        enum plan_state state;
        const char *why; /* words for what it goes without; "" */
        const struct ipam_why *refusals; /* NULL: none */
        const char *due; /* the addresses that it would be given; NULL: those that it has */
};

struct outlook_address {
        UT_hash_handle hh;
        struct ip ip;
        struct outlook_claim *claims;
};

struct outlook_speaker { /* of one node */
        const char *node;
        const struct pod *pod; /* NULL: none is known */
        const struct object *state; /* its ConfigurationState, NULL */
        const struct nodereport *report; /* NULL: it has not said */
        bool is_vouched; /* Kubernetes says that it runs, and hears its node */
        unsigned alive, gone; /* how many other speakers that are vouched for see it so */
        bool lives; /* as far as can be told */
        bool theirs; /* one of MetalLB's */
};

struct outlook {
        const struct snapshot *s;
        struct arena *a; /* everything here, and texts of answers */
        struct cluster *cluster;
        const struct cluster_tables *t;
        struct elect *elect;
        struct members members;
        struct outlook_speaker *speakers; /* one a Node, in the order of t->nodes */
        uint64_t **
                hears; /* one a speaker: whom in its ring, a bit a Node; NULL: it is dead, or tells of no ring */
        bool speakers_known; /* else every Node is taken to have one */
        size_t n_speakers, n_pods; /* that live; pods of speakers */
        bool all_nodes; /* the speakers take no notice of the label that excludes a node */
        struct outlook_service *services; /* hash; in the order of the snapshot */
        struct outlook_address *addresses; /* hash */
        struct ipam *ipam; /* after outlook_claim() */
        bool is_allocated;
        const struct outlook_service *only; /* not NULL: only its state is asked for */
};

/* Borrows @s, which must be sealed. 0 or -ENOMEM. */
int outlook_init(struct outlook *ret, const struct snapshot *s) MUST_CHECK;
void outlook_fini(struct outlook *w); /* idempotent */

struct outlook_service *outlook_service(const struct outlook *w, const char *ns, const char *name);
struct outlook_address *outlook_address(const struct outlook *w, const struct ip *ip);

struct outlook_election {
        const struct cluster_pool *pool; /* NULL: in none */
        struct elect_result result;
        const struct elect_place *places; /* one a node, with ranks; NULL without a pool */
        const struct elect_claim *claims; /* in the order of the address's */
        size_t n_claims;
};

/* Who announces @p, by the rules of the speaker, links among them (links.h). Memory is the outlook's. 0 or -ENOMEM. */
int outlook_elect(
        struct outlook *w, const struct outlook_address *p, struct outlook_election *ret) MUST_CHECK;
/* What came of it for one of its claims: ELECT_ANNOUNCED, or why it is not announced by anybody. */
enum elect_reason outlook_outcome(const struct outlook_election *e, const struct outlook_claim *c);

/* Fills w->ipam with what every status says, as the controller does after a start; again: anew. Needs all Services. 0 or
 * -ENOMEM. */
int outlook_claim(struct outlook *w) MUST_CHECK;

/* Lets the controller's rules try what each Service would get: fills its state, why and refusals. In w->ipam it holds
 * afterwards what it really has. Once; later calls are free. Needs all Services. 0 or -ENOMEM. */
int outlook_allocate(struct outlook *w) MUST_CHECK;

/* Gives the Service its turn in w->ipam, as its object says, and lets it keep what it gets. 0 or -ENOMEM. */
int outlook_replan(struct outlook *w, struct outlook_service *s) MUST_CHECK;

/* A node that says to announce the Service, @elected if it is among several; "": nobody does. */
const char *outlook_announcer(const struct outlook *w, const struct outlook_service *s, const char *elected);

/* The speaker of a Node, NULL if there is no such Node. */
const struct outlook_speaker *outlook_speaker(const struct outlook *w, const char *node);
/* Whether gossip is cut between two speakers that live, by their places in @hears, an outlook's. Who alone has lost the other
 * may be the first to know that it has died: the other, or if that one tells nothing all who hear it, must have lost him, too. */
bool outlook_is_cut(uint64_t *const *hears, size_t n, size_t a, size_t b);
