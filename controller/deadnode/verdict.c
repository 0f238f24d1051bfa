/* SPDX-License-Identifier: Apache-2.0 */
/* Implements verdict.h. Pure: no I/O, clock or logging. */
#include "controller/deadnode/verdict.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"

struct dead_node *dead_nodes_find(struct dead_node *table, const char *name)
{
        struct dead_node *node;

        HASH_FIND_STR(table, name, node);
        return node;
}

static void add_report(struct dead_node **table, const char *name, const char *reporter, uint64_t revision)
{
        struct dead_node *node = dead_nodes_find(*table, name);

        if (strlen(name) >= DEAD_NAME_MAX || strlen(reporter) >= DEAD_NAME_MAX || strcmp(name, reporter) == 0)
                return;
        if (!node) {
                if (HASH_COUNT(*table) >= DEAD_NODES_MAX)
                        return;
                node = xcalloc(1, sizeof(*node));
                memcpy(node->name, name, strlen(name));
                HASH_ADD_STR(*table, name, node);
        }
        for (size_t i = 0; i < node->n_reports; i++)
                if (strcmp(node->reports[i].reporter, reporter) == 0)
                        return;
        if (node->n_reports == DEAD_REPORTS_MAX)
                return;
        node->reports[node->n_reports] = (struct dead_report){ .revision = revision };
        memcpy(node->reports[node->n_reports++].reporter, reporter, strlen(reporter));
        node->is_pending = true;
}

static bool reports_silent(const struct nodereport *r, const char *name)
{
        const struct nodereport_watched *watched = r ? nodereport_find_watched(r, name) : nullptr;

        return watched && watched->is_silent;
}

void dead_nodes_update(struct dead_node **table, const char *reporter, const struct nodereport *r,
        uint64_t revision, uint64_t now_ms)
{
        struct dead_node *node, *next;

        for (size_t i = 0; r && i < r->n_watched; i++)
                if (r->watched[i].is_silent)
                        add_report(table, r->watched[i].name, reporter, revision);
        HASH_ITER (hh, *table, node, next) {
                for (size_t i = node->n_reports; i-- > 0;)
                        if (strcmp(node->reports[i].reporter, reporter) == 0 &&
                                !reports_silent(r, node->name))
                                node->reports[i] = node->reports[--node->n_reports];
                if (node->n_reports > 0 || now_ms < node->hold_until_ms)
                        continue;
                HASH_DEL(*table, node);
                free(node);
        }
}

void dead_nodes_free(struct dead_node **table)
{
        struct dead_node *node = *table;

        HASH_CLEAR(hh, *table);
        while (node) {
                struct dead_node *next = node->hh.next;

                free(node);
                node = next;
        }
}

/* Counts the reports that are newer than @revision, and whose reporter answers the controller's probes. */
static size_t count_reachable_since(const struct dead_node *node, uint64_t revision)
{
        size_t n = 0;

        for (size_t i = 0; i < node->n_reports; i++)
                n += node->reports[i].is_reachable && node->reports[i].revision > revision;
        return n;
}

static size_t count_reachable(const struct dead_node *node)
{
        size_t n = 0;

        for (size_t i = 0; i < node->n_reports; i++)
                n += node->reports[i].is_reachable;
        return n;
}

enum dead_verdict dead_decide(const struct dead_node *node, const struct dead_evidence *e)
{
        size_t quorum = e->n_nodes == 2 ? 1 : 2;

        if (!e->is_ready)
                return DEAD_NOT_READY;
        if (!node || node->n_reports < quorum)
                return DEAD_TOO_FEW_REPORTS;
        if (e->n_silent > MAX(e->n_nodes / 3, (size_t)1))
                return DEAD_TOO_MANY_SILENT;
        if (e->stage != DEAD_IS_MARKING && e->now_ms < node->hold_until_ms)
                return DEAD_MARKED_RECENTLY;
        if (e->stage == DEAD_HAS_REPORTS)
                return DEAD_PROCEED;
        if (!e->is_silent)
                return DEAD_NOT_SILENT;
        /* The silence means something only if the same probes reach other nodes. */
        if (count_reachable(node) < quorum)
                return DEAD_REPORTERS_UNREACHABLE;
        if (e->stage == DEAD_HAS_PROBES)
                return DEAD_PROCEED;
        if (e->lease_revision == 0)
                return DEAD_NO_LEASE;
        return count_reachable_since(node, e->lease_revision) < quorum ? DEAD_LEASE_RENEWED : DEAD_PROCEED;
}

const char *dead_verdict_text(enum dead_verdict v)
{
        switch (v) {
        case DEAD_TOO_MANY_SILENT: return "more than a third of the nodes are silent or not Ready";
        case DEAD_MARKED_RECENTLY: return "they were marked less than five minutes ago";
        case DEAD_NOT_SILENT:
                return "the node answers the controller, or the controller has no route to it. Check the network between the nodes";
        case DEAD_REPORTERS_UNREACHABLE:
                return "the controller cannot reach the reporting nodes either. Allow TCP from its Pod to port 9, 7946 or 10250 of the nodes";
        case DEAD_NO_LEASE: return "the node has no Lease in kube-node-lease";
        case DEAD_LEASE_RENEWED: return "the node has renewed its Lease since the reports";
        case DEAD_PROCEED:
        case DEAD_NOT_READY:
        case DEAD_TOO_FEW_REPORTS: break;
        }
        return nullptr;
}
