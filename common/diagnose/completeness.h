/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* whole - whether files that somebody saved of a cluster hold what an answer needs. Pure.
 * `kubectl get ... > FILE` leaves a file also when it fails. */
#include "common/diagnose/snapshot.h"

/* What saves a cluster; people put "> FILE" behind it. */
#define WHOLE_SAVE \
        "kubectl get -A -o yaml svc,endpointslices,nodes,ns,ipaddresspools,l2advertisements,servicel2statuses," \
        "configurationstates"

/* kubectl writes the members of a List in order, so "kind" behind "items": without it the text was cut off. */
bool whole_list(const cJSON *tree);

/* Of the asked @kinds (bits: 1u << enum snapshot_kind) those that no cluster is without must be there: Services and Nodes.
 * 0, or ERR_MISSING with words that say what @file lacks and how it is saved. @file NULL: several. */
int whole_cluster(const struct snapshot *s, unsigned kinds, const char *file, struct err *e) MUST_CHECK;

/* Of this kind there is nothing in the files, which is no word about the cluster. */
bool whole_has_none(const struct snapshot *s, enum snapshot_kind kind);
/* A cluster may be without any pool, but not where a Service has its address from one. 0, or ERR_MISSING with words. */
int whole_pools(const struct snapshot *s, struct err *e) MUST_CHECK;
/* Whom a pool serves may depend on labels of namespaces. 0, or ERR_MISSING with words: those are not known. */
int whole_labels(const struct snapshot *s, struct err *e) MUST_CHECK;
