/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* programs - the pods of controller and speakers: which they are, and what their flags and images tell. Pure. */
#include "common/api/misc.h"
#include "common/diagnose/snapshot.h"

bool pod_is_speaker(const struct pod *p);
bool pod_is_controller(const struct pod *p);
/* What stands behind "--name=" or "--name VALUE" in the arguments, NULL: not there; "true" for a bare flag. */
const char *pod_flag(const struct pod *p, const char *name);
/* A speaker's --ignore-exclude-lb; for those that do not report. */
bool pod_ignores_exclude(const struct pod *p);
/* The tag of the image, "" when there is none. */
const char *pod_version(const struct pod *p);

/* Which loadBalancerClass the installation serves: @told by the user (NULL: not), else what the programs are told, else that of
 * Services which have an address from a pool. */
void programs_read_class(struct snapshot *s, const char *told);
