/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announcement - says which nodes announce a Service, and by which protocol. Pure: no I/O, clock or logging.
 *
 * For each protocol, a speaker writes one status object per Service that its node announces. The protocols
 * are independent of each other, so every list of nodes belongs to one protocol. */
#include "common/diagnose/snapshot.h"

enum announcement_protocol { ANNOUNCEMENT_LAYER2, ANNOUNCEMENT_BGP, ANNOUNCEMENT_N_PROTOCOLS };

#define ANNOUNCEMENT_FOREACH_PROTOCOL(p) \
        for (enum announcement_protocol p = 0; p < ANNOUNCEMENT_N_PROTOCOLS; p++)

struct announcement_status { /* What one status object says. The strings are borrowed from that object. */
        const char *node; /* "" until the speaker has written the status. */
        const char *service_ns, *service_name;
        uint32_t service_uid_hash;
};

/* Returns the list of a snapshot that holds the status objects of @protocol. */
enum snapshot_kind announcement_status_kind(enum announcement_protocol protocol);
struct announcement_status announcement_read(
        enum announcement_protocol protocol, const struct object *status);
/* Returns true if a status object of any protocol names a node for @service. Scans all status objects. */
bool announcement_is_reported(const struct snapshot *s, const struct object *service);

struct announcement_nodes { /* The nodes that announce a Service or an IP. Zero-initialize before use. */
        struct str_list by[ANNOUNCEMENT_N_PROTOCOLS];
};

/* Appends @node, which is borrowed, unless the list of @protocol is full. Returns false in that case. */
bool announcement_add_node(struct announcement_nodes *nodes, struct arena *a,
        enum announcement_protocol protocol, const char *node);
/* Returns the first node of the first protocol that has one, or nullptr if no node announces. */
const char *announcement_first_node(const struct announcement_nodes *nodes);
