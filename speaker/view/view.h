/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* view - the speaker's picture of the cluster: from Services, EndpointSlices, Nodes, IPAddressPools and
 * L2Advertisements to an election for each address, and what changed by it. Pure.
 *
 * Objects are fed as informers report them; that only marks work. view_run() then does what is marked.
 * Services, slices, pools and advertisements are borrowed: an object must live until the next call about it. In
 * which order things are fed does not matter for the outcome.
 *
 * An advertisement with an error is left out; of a pool with an error those ranges count that could be read, and for
 * each Service what the controller says it gave it from there.
 * An address in several pools belongs to the oldest of them (then to the first by name). */
#include "common/api/endpointslice.h"
#include "common/api/l2adv.h"
#include "common/api/node.h"
#include "common/api/pool.h"
#include "common/api/service.h"
#include "common/election/elect.h"
#include "common/election/members.h"
#include "speaker/failover/desired.h"
#include "speaker/failover/node_meta.h"
#include "speaker/view/link_health.h"

struct view;

struct view_conf { /* copied; strings too, members not */
        const char *node; /* own name */
        const char *lb_class; /* --lb-class, "" for none */
        bool ignore_exclude; /* --ignore-exclude-lb */
        /* For how long a Node or an advertisement that vanished from the API still counts, and the last usable endpoint
         * of a Service under policy Cluster: an object made anew, or slices that are empty for a moment, move nothing. What
         * a pool covered counts for longer, see cluster.h. Only what would have been withdrawn or moved is delayed. 0: no hold. */
        uint32_t hold_ms;
        const struct members *members;
        /* True: view_desired() gives lines of nodes. False: what this node is elected for. Either way it is announced when
         * view_taken() says that this node answers for it, and not before. */
        bool lines;
        /* How well a node can announce @ip on @interfaces (n 0: every one), as far as it tells. NULL: nobody knows. Only
         * asked where more nodes may announce than are handed over; view_members_changed() when it answers otherwise. */
        enum meta_able (*able)(
                void *ctx, const char *node, const struct ip *ip, const char *const *interfaces, size_t n);
        void *able_ctx;
};

int view_new(struct view **ret, const struct view_conf *conf) MUST_CHECK; /* 0 or -ENOMEM */
struct view *view_free(struct view *v);
DEFINE_CLEANUP(struct view, view_free);

/* @old NULL: new; @now NULL: gone; both the same object: seen again, which is fine. 0 or -ENOMEM, after
 * which @now is not known and should be fed again. Taking an object out never fails. */
int view_service(struct view *v, const struct object *old, const struct object *now) MUST_CHECK;
int view_slice(struct view *v, const struct object *old, const struct object *now) MUST_CHECK;
int view_pool(struct view *v, const struct object *old, const struct object *now, uint64_t now_ms) MUST_CHECK;
int view_l2adv(
        struct view *v, const struct object *old, const struct object *now, uint64_t now_ms) MUST_CHECK;
int view_node(struct view *v, const struct object *old, const struct object *now, uint64_t now_ms) MUST_CHECK;
/* The interfaces there are now. 0, or -ENOMEM: then, as before the first call, every address that is ours counts as heard. */
int view_links(struct view *v, const struct wire_link *links, size_t n, uint64_t now_ms) MUST_CHECK;
void view_members_changed(struct view *v); /* conf.members answers otherwise now */
/* This node answers for it now; that may come before the Service that claims the address, and stays true between two of
 * them. 0, or -ENOMEM and it is not known. */
int view_taken(struct view *v, const struct ip *ip) MUST_CHECK;
/* It does not, or not any more: @to has it (NULL: nobody, or it is not known who), or a host that is no speaker. */
void view_lost(struct view *v, const struct ip *ip, const char *to, bool stranger);

enum view_state {
        VIEW_SILENT, /* not ours to answer for */
        VIEW_ANNOUNCED,
        VIEW_FAILED, /* ours, but nobody hears it: there is no interface, carrier or packet socket for it */
};

struct view_address { /* one address of a Service */
        struct ip ip;
        enum view_state was, now;
        enum elect_reason reason; /* ELECT_ANNOUNCED, or why not by this node */
        enum elect_why here; /* with ELECT_NO_CANDIDATE: this node's part in that */
        bool other_reason; /* than the last time */
        const char *winner; /* the node that is chosen, or that has it instead; NULL: nobody */
        bool stranger; /* a host that is no speaker has it */
        const char *pool; /* "" when in none */
        const char *const *interfaces; /* of addresses that are ours: sorted; n_interfaces 0: every one */
        size_t n_interfaces;
};

struct view_change { /* one Service for which something is different; all valid during the call only */
        const char *ns, *name;
        const struct service *service; /* NULL: gone */
        const struct view_address *addresses; /* in the order of the status; those it lost last */
        size_t n;
        enum elect_reason
                nothing; /* why it has no address that could be announced; ELECT_ANNOUNCED: it has */
        bool reasons_only; /* nothing but reasons is different */
};

/* Does at least some of the marked work; more than @budget candidate nodes are not looked at in one call.
 * @on_change for every Service of which an address changed its state, or its interfaces while it is ours, or only the reason
 * why it is not. It must not feed the view. 0: all done; 1: call again; -ENOMEM: call again later, nothing is lost. */
int view_run(struct view *v, uint64_t now_ms, size_t budget,
        void (*on_change)(void *ctx, const struct view_change *c), void *ctx) MUST_CHECK;
bool view_is_dirty(const struct view *v); /* work is marked */
uint64_t view_deadline(const struct view *v); /* when to run although nothing is fed; UINT64_MAX: never */

/* view_desired() may give something else than when this was asked last. */
bool view_desired_changed(struct view *v);
/* Every address that is ours, also those without an existing interface: it may appear. A new sealed set. */
int view_desired(const struct view *v, struct desired **ret) MUST_CHECK;
/* What the wire thread lacks, if it got all that this gave before: that set, or a partial one. 0, or -ENOMEM and nothing is lost. */
int view_next(struct view *v, struct desired **ret) MUST_CHECK;

struct view_mine { /* an address that is ours, for one Service */
        struct ip ip;
        const char *const *interfaces; /* sorted; n_interfaces 0: every one */
        size_t n_interfaces;
        const char *ns, *name;
};
/* All of them, the Services of one address after each other. @fn must not feed the view. */
void view_each_mine(const struct view *v, void (*fn)(void *ctx, const struct view_mine *m), void *ctx);
/* As last said to on_change: this address of this Service is VIEW_ANNOUNCED. */
bool view_is_announced(struct view *v, const char *ns, const char *name, const struct ip *ip);

/* IPv4 addresses that Services claim and this node does not answer for, always the same ones of more than @max. Returns how many. */
size_t view_others(const struct view *v, struct ip *ips, size_t max);

struct view_holder { /* a Service that claims an address; valid during the call */
        const char *ns, *name, *uid;
};
void view_each_holder(
        struct view *v, const struct ip *ip, void (*fn)(void *ctx, const struct view_holder *h), void *ctx);

struct view_counts {
        size_t reasons[ELECT_N_REASONS]; /* addresses of Services (Services that have none count once) */
        size_t candidates[4]; /* addresses with 0, 1, 2, 3 or more able nodes */
        size_t services, nodes, addresses, announced;
        size_t own_nodes; /* 0: this one is none of the cluster */
};
void view_count(const struct view *v, struct view_counts *ret);
