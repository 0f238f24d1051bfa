/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* view_int - what the files of view share among themselves; nobody else includes it. Pure. */
#include "common/base/table.h"
#include "common/election/claim.h"
#include "speaker/failover/ifset.h"
#include "speaker/view/view.h"

#define UNCOUNTED ELECT_N_REASONS

struct slot { /* one slice of a Service */
        struct slot *next;
        const struct slice *o;
};

struct claim { /* one address of one Service */
        struct claim *next; /* of the Service, in the order of its status */
        struct claim *next_in_vip;
        struct vservice *s;
        struct vip *vip; /* NULL: the Service lost it */
        struct ip ip;
        struct ifset *shown; /* as last said */
        enum view_state state; /* as last said */
        enum elect_reason reason, counted;
        enum elect_why here; /* as last said; see view_address */
};

struct vservice { /* a Service, or slices that name one */
        UT_hash_handle hh; /* by "<ns>\0<name>" */
        const struct service *o; /* NULL: gone, or not seen yet */
        struct slot *slices;
        struct claim *claims;
        struct claim *lost; /* no longer claimed, not yet said */
        struct vservice *next_dirty, *next_report, *next_held;
        bool dirty, report, held;
        bool any_endpoint; /* for elections: the hold counted in */
        bool had_endpoint; /* the last time it mattered */
        uint64_t hold_until_ms; /* 0: no hold runs */
        enum elect_reason counted; /* why it claims nothing; UNCOUNTED when it does, or is none of ours */
        enum elect_reason said; /* of that, the last one told */
        const char *name; /* in key, behind the namespace */
        char key[];
};

struct vip { /* one address, whoever claims it. What view_desired() asks of each comes first */
        struct ip ip;
        bool mine;
        bool handed; /* this node was in the line that was handed over last */
        bool dirty;
        bool taken; /* view_taken() said so: it stays for as long, even when nobody claims it */
        bool stranger; /* a host that is no speaker has it since view_lost(); see heir */
        struct line *line; /* only with conf.lines */
        struct ifset *interfaces; /* when mine, or in line; kept while it is being handed over */
        UT_hash_handle hh;
        struct claim *claims;
        struct vip *next_dirty;
        size_t chosen; /* node index; SIZE_MAX: nobody. Good while not dirty */
        enum elect_why here; /* what this node was to the election */
        size_t n_candidates; /* SIZE_MAX: not elected yet */
        struct ifset *heir; /* who has it since view_lost(): a node's name alone */
};

struct scratch { /* a buffer that grows and is used again */
        void *p;
        size_t cap;
};

struct view {
        char *lb_class, *node;
        bool lines, desired_changed;
        bool is_out; /* see struct desired */
        uint32_t hold_ms;
        struct cluster *cluster;
        struct elect *elect;
        struct vservice *services;
        struct vip *vips;
        struct vip **sorted; /* the same by ip: what goes through all of them need not wait for memory */
        size_t n_sorted, cap_sorted;
        struct lines kept;
        struct ifset_table interfaces, names_kept;
        struct vservice *dirty, *report; /* stacks */
        struct vservice *held, **held_tail; /* a queue: the hold is the same for all */
        struct vip *dirty_vips;
        struct scratch changed; /* addresses, since view_next() */
        size_t n_changed;
        size_t changes_left; /* until a whole set is due; there is room for them */
        struct voices voices;
        struct scratch ips, places, claims, ads, local, names, addresses, order;
        enum meta_able (*able)(
                void *ctx, const char *node, const struct ip *ip, const char *const *interfaces, size_t n);
        void *able_ctx;
        struct view_counts counts;
};

/* view.c: marking never fails; an item is on its list once. */
int view_scratch(struct scratch *s, size_t n, size_t size) MUST_CHECK; /* 0 or -ENOMEM */
void view_mark_service(struct view *v, struct vservice *s);
void view_mark_report(struct view *v, struct vservice *s);
void view_mark_vip(struct view *v, struct vip *p);
/* Moves one item from the count of *at to that of @now; UNCOUNTED is counted nowhere. */
void view_count_reason(struct view *v, enum elect_reason *at, enum elect_reason now);
void view_count_candidates(struct view *v, struct vip *p, size_t now);

/* view_set.c: what is handed over for the address may be different. Never fails. */
void view_mark_changed(struct view *v, const struct vip *p);

/* view_line.c: the nodes that are handed over, each with the interfaces it may use. 0 or -ENOMEM. */
int view_make_line(
        struct view *v, struct vip *p, const struct elect_input *in, size_t n_candidates) MUST_CHECK;
void view_set_line(
        struct view *v, struct vip *p, struct line *line); /* taken; NULL: nobody is to announce it */
/* The interfaces of every advertisement that takes part and covers this node, united; NULL is all of them. 0 or -ENOMEM. */
int view_interfaces_of(
        struct view *v, const struct elect_input *in, size_t node, struct ifset **ret) MUST_CHECK;

/* view_claim.c: out of the hash and the list. */
void view_drop_vip(struct view *v, struct vip *p);
/* view_claim.c: the entry of an address, made if there is none; NULL: no memory. */
struct vip *view_vip_at(struct view *v, const struct ip *ip);
/* view_claim.c, step 1: brings the claims of a Service in line with its status. 0 or -ENOMEM. */
int view_refresh_service(struct view *v, struct vservice *s, uint64_t now_ms) MUST_CHECK;

/* view_elect.c: see claim_pool(). */
const struct cluster_pool *view_pool_of(const struct view *v, const struct vip *p);
/* view_elect.c, step 2: elects. Marks the Services that claim the address. 0 or -ENOMEM. */
int view_elect_vip(struct view *v, struct vip *p) MUST_CHECK;
