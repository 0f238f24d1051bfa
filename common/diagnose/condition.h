/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announced - the words of the Service condition metallb.io/Announced: who announces it, and if nobody does, or the LAN hears
 * somebody else, why. Pure.
 *
 * Which speakers live, and what is wrong, is what `kubectl metallb why` says in its first line: both ask common/diagnose/service.h. */
#include "common/api/nodereport.h"
#include "common/api/service.h"

#define ANNOUNCED_CONDITION "metallb.io/Announced"
#define ANNOUNCED_TEXT_MAX  1024

struct announced_list {
        const struct object **v; /* each object once; put in order here */
        size_t n;
        bool known; /* false: it may not be read, and is blamed for nothing */
};

struct announced_lists { /* borrowed until announced_free() */
        struct announced_list services; /* those that will be asked about */
        struct announced_list slices; /* theirs; of others they do no harm */
        struct announced_list nodes, pools, ads;
        struct announced_list states; /* ConfigurationStates, as metadata_decode() leaves them */
        struct announced_list pods; /* of speakers */
        const char *ns; /* of the installation */
        const char *lb_class; /* the flag --lb-class; "" */
        int64_t now_s; /* wall clock */
};

struct announced_why {
        const char *reason; /* one CamelCase word */
        bool is_passing; /* somebody is elected, and may just not have begun */
        bool is_unknown; /* somebody is elected who may well announce it: his speaker never tells */
        char message[ANNOUNCED_TEXT_MAX]; /* printable, one line */
};

struct announced;

/* 0 or -ENOMEM. */
int announced_new(struct announced **ret, const struct announced_lists *l) MUST_CHECK;
struct announced *announced_free(struct announced *a); /* NULL is fine; returns NULL */
DEFINE_CLEANUP(struct announced, announced_free);

/* Why no node announces this Service of the list, which has an address. 0, -ENOENT: it is not in the list; -ENOMEM. */
int announced_why(struct announced *a, const struct service *s, struct announced_why *ret) MUST_CHECK;
/* By these nodes (sorted, at least one). */
void announced_by(struct announced_why *ret, const char *const *nodes, size_t n);
/* True, and added to what announced_by() said, if no advertisement takes one of the Service's addresses, or none that selects
 * a node. Asks for nodes, pools and advertisements alone. */
bool announced_in_part(struct announced_why *ret, const struct service *s, const struct announced_lists *l);

struct announced_heard { /* instead of the announcer of an address alone */
        struct ip ip;
        enum nodereport_why why;
        const char *node; /* that announces it; "": unknown. Of NODEREPORT_KERNEL: that does not */
        const char *words;
};

struct announced_node {
        const char *name;
        bool lives; /* its speaker */
        bool is_untold; /* it has a speaker that has not told all its interfaces */
        struct str_list links; /* interfaces that it can announce on */
        struct ip_prefix *subnets; /* of those */
        size_t n_subnets;
};

struct announced_speakers { /* what speakers say of each other, of themselves and of the LAN */
        struct arena *arena; /* all of it */
        bool is_any; /* one has ever reported, or nobody may see whether */
        bool is_none; /* there is no Pod of one */
        struct announced_node
                *nodes; /* by name; NULL: nobody knows which speakers live, so all are taken to */
        size_t n_nodes;
        uint64_t **hears; /* as outlook.hears, one a node */
        uint64_t links; /* hash of all nodes' */
        struct announced_heard *heard; /* by address, causes first and silence last */
        size_t n_heard;
};
/* From nodes, states and pods of @l. 0 or -ENOMEM. */
int announced_ask(struct announced_speakers *ret, const struct announced_lists *l) MUST_CHECK;
struct outlook; /* common/diagnose/model.h, for those who may include it */
int announced_ask_outlook(struct announced_speakers *ret, struct outlook *w) MUST_CHECK;
void announced_speakers_fini(struct announced_speakers *s); /* idempotent */
const struct announced_node *announced_node(
        const struct announced_speakers *s, const char *name); /* NULL: none */
bool announced_lives(const struct announced_speakers *s, const char *node);
/* True, and instead of what announced_by() said, if speakers say something else of one of the Service's addresses, which these
 * nodes announce, or if two of them do so since they do not hear each other. */
bool announced_misheard(struct announced_why *ret, const struct service *s,
        const struct announced_speakers *said, const char *const *nodes, size_t n);

/* The node that the ConfigurationState @o is about, or NULL: it is no speaker's. */
const char *announced_node_of(const struct object *o);
bool announced_is_speaker(const struct object *pod);
