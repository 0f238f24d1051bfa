/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* verdict - collects the speakers' reports of silent nodes, and decides whether a node's Pods may be marked as
 * not ready. Pure: no I/O, clock or logging.
 *
 * No timestamp of another machine is used. A report and a renewal of the node's Lease are ordered by their etcd
 * revisions. A report keeps the revision at which it was first seen, so rewriting it does not make it newer. */
#include "common/base/table.h"
#include "common/report/nodereport.h"

constexpr int DEAD_NODES_MAX = 4096; /* Reports of further nodes are ignored. */
constexpr int DEAD_REPORTS_MAX = 8; /* Further reports of one node are ignored. */
constexpr int DEAD_NAME_MAX = 254; /* Size of the longest node name, including the NUL. */
constexpr int DEAD_HOLD_MS = 5 * 60 * 1000; /* Shortest interval between two markings of one node. */

struct dead_report {
        char reporter[DEAD_NAME_MAX]; /* The node of the reporting speaker. */
        uint64_t revision;
        bool is_reachable; /* The reporter's node answers the controller's probes. Set by the caller. */
};

struct dead_node { /* A node that is reported as silent, or whose Pods were marked recently. */
        UT_hash_handle hh;
        char name[DEAD_NAME_MAX];
        struct dead_report reports[DEAD_REPORTS_MAX];
        size_t n_reports;
        bool is_pending; /* A report was added since the caller last cleared this flag. */
        uint64_t hold_until_ms; /* Set by the caller when it marks Pods. */
};

struct dead_node *dead_nodes_find(struct dead_node *table, const char *name);
/* Replaces the reports of @reporter with the silent nodes in @r, which is nullptr if the node report is gone.
 * Frees the entries that are no longer needed. */
void dead_nodes_update(struct dead_node **table, const char *reporter, const struct nodereport *r,
        uint64_t revision, uint64_t now_ms);
void dead_nodes_free(struct dead_node **table);

/* The evidence is gathered in this order, the cheapest first. In the last stage, the caller has begun to mark
 * Pods and has set hold_until_ms. */
enum dead_stage { DEAD_HAS_REPORTS, DEAD_HAS_PROBES, DEAD_HAS_LEASE, DEAD_IS_MARKING };

struct dead_evidence {
        enum dead_stage stage;
        uint64_t now_ms;
        bool is_ready; /* The Node exists and is Ready. */
        size_t n_nodes;
        /* Nodes that at least one speaker reports or that are not Ready, including this one. */
        size_t n_silent;
        bool is_silent; /* From DEAD_HAS_PROBES: the node answers none of the controller's probes. */
        /* From DEAD_HAS_LEASE: the revision of the node's Lease; 0 if it has none. */
        uint64_t lease_revision;
};

enum dead_verdict {
        DEAD_PROCEED, /* No guard objects at this stage. */
        DEAD_NOT_READY, /* Kubernetes has already marked the Pods. */
        DEAD_TOO_FEW_REPORTS,
        DEAD_TOO_MANY_SILENT,
        DEAD_MARKED_RECENTLY,
        DEAD_NOT_SILENT,
        DEAD_REPORTERS_UNREACHABLE,
        DEAD_NO_LEASE,
        DEAD_LEASE_RENEWED
};

/* @node is nullptr if no speaker reports the node. */
enum dead_verdict dead_decide(const struct dead_node *node, const struct dead_evidence *e);
/* Explains a refusal to the user. Returns nullptr for a verdict that needs no explanation. */
const char *dead_verdict_text(enum dead_verdict v);
