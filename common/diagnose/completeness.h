/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* completeness - checks that files saved from a cluster contain the objects that a command needs. The check
 * is necessary because `kubectl get ... > FILE` creates the file even when kubectl fails. Pure: no I/O, clock
 * or logging. */
#include "common/diagnose/snapshot.h"

/* The command that saves a cluster for offline use. The user appends "> FILE". It is too long for a struct err,
 * so the caller adds it to the message of -ENODATA. */
#define COMPLETENESS_SAVE_COMMAND \
        "kubectl get -A -o yaml svc,endpointslices,nodes,ns,ipaddresspools.metallb.io,l2advertisements.metallb.io," \
        "servicel2statuses.metallb.io,configurationstates.metallb.io,bgppeers.metallb.io,bgpadvertisements.metallb.io"

/* Returns false if a List in @tree was truncated. kubectl writes keys in alphabetical order, so "kind"
 * follows "items", and a List that has "items" but no "kind" was cut off. */
bool completeness_list_is_intact(const cJSON *tree);

/* Checks that the snapshot contains Services and Nodes, which every cluster has. Only the kinds in @kinds (a
 * bitmask of 1u << enum snapshot_kind) are checked. Returns 0, or -ENODATA with a message that says what
 * @file lacks. @file is nullptr if several files were read. */
int completeness_check_cluster(
        const struct snapshot *s, unsigned kinds, const char *file, struct err *e) MUST_CHECK;

/* Returns true if the snapshot was loaded from files that contain no object of @kind. The cluster itself may
 * still have such objects. */
bool completeness_files_lack(const struct snapshot *s, enum snapshot_kind kind);
/* Checks that the files contain a pool if any Service has an IP that was allocated from a pool. Otherwise a
 * cluster without pools is valid. Returns 0, or -ENODATA with a message. */
int completeness_check_pools(const struct snapshot *s, struct err *e) MUST_CHECK;
/* Checks that the loadBalancerClass of the installation is known. Returns 0, or ERR_MISSING with a message. */
int completeness_check_class(const struct snapshot *s, struct err *e) MUST_CHECK;
/* Checks that the Namespace labels are known if any pool has namespaceSelectors. Returns 0, or ERR_MISSING
 * with a message. */
int completeness_check_namespace_labels(const struct snapshot *s, struct err *e) MUST_CHECK;
