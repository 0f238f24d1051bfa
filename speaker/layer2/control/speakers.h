/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* speakers - keeps track of the other speakers, from their Pods and from memberlist, and passes that on to the
 * election, the dataplane thread and the node report. */
#include "speaker/layer2/control/l2control.h"
#include "speaker/layer2/control/node_addresses.h"
#include "speaker/layer2/control/speaker_nodes.h"
#include "speaker/layer2/status/l2report.h"
#include "speaker/layer2/view/l2view.h"

struct speakers { /* Zero-initialize, and set the first four fields, which are borrowed. */
        const struct l2control_conf *conf;
        const struct control_host *host;
        struct l2view *view;
        struct l2report *report;

        /* For the election. Without memberlist it is empty, so every Node counts as alive. */
        struct members members;
        struct l2members alive;
        struct speaker_nodes nodes;
        struct peers *peers; /* nullptr if memberlist is disabled. */
        struct pod_reader *pod_reader;
        struct node_addresses addresses;
        bool addresses_dirty; /* The Nodes, the members or the speaker Pods have changed. */
        struct node_watch *node_watch; /* nullptr without --report-dead-nodes. */
};

int speakers_open(struct speakers *s) MUST_CHECK; /* Call speakers_close() after a failure too. */
void speakers_close(struct speakers *s, struct closer *owner);

void speakers_on_node(struct speakers *s, const struct object *old, const struct object *now);
/* Returns true if the change affects the election. */
bool speakers_set_members(struct speakers *s, const struct dataplane_member *members, size_t n);
void speakers_read_pod(struct speakers *s, const char *node); /* Handles DATAPLANE_READ_POD. */
void speakers_run(struct speakers *s);
uint64_t speakers_deadline(const struct speakers *s);
