/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pods - recognises controller and speaker Pods, and reads settings from their arguments and images. Pure: no
 * I/O, clock or logging. */
#include "common/api/misc.h"
#include "common/diagnose/snapshot.h"

/* Returns the component label of a Pod or a workload, or "". */
const char *pods_component(const struct object *o);
bool pods_is_speaker(const struct pod *p);
bool pods_is_controller(const struct pod *p);
bool pods_is_pending(const struct pod *p);
/* Returns true if the kubelet reports that the Pod's container has not started or has exited. A node that is
 * down reports neither. @p may be nullptr. */
bool pods_is_stopped(const struct pod *p);
/* Returns a controller Pod that is ready, or nullptr. */
const struct pod *pods_find_ready_controller(const struct snapshot *s);
/* Returns the value of "--name=VALUE" or "--name VALUE" in the Pod's arguments. Returns "true" for a flag
 * without a value, and nullptr if the flag is absent. */
const char *pods_flag_value(const struct pod *p, const char *name);
/* Returns true if a speaker Pod runs with --ignore-exclude-lb. This is needed for speakers that publish no
 * node report. */
bool pods_ignores_exclude_label(const struct pod *p);
/* Returns the tag of the Pod's image, or "" if it has none. */
const char *pods_image_tag(const struct pod *p);

/* Sets the loadBalancerClass that the installation handles in @s. Uses @user_class if it is not nullptr,
 * otherwise the --lb-class flag of the Pods, otherwise the class of the Services that have an IP from a pool.
 * Call snapshot_seal() first, because the class is borrowed from an object and sealing frees duplicate
 * objects. */
void pods_detect_lb_class(struct snapshot *s, const char *user_class);

/* The reason of a pool's Advertised condition under --speakers=false. The plugin reads it, so it is a stored
 * format. */
#define PODS_SPEAKERS_DISABLED_REASON "SpeakersDisabled"
#define PODS_SPEAKERS_DISABLED        "the speakers are disabled (--speakers=false)"

/* Returns true if the controller runs with --speakers=false and there is no speaker Pod. The flag is read from
 * the controller's Pod or, because the user may not be allowed to list Pods, from the conditions of the pools. */
bool pods_speakers_disabled(const struct snapshot *s);
/* Returns true if a controller Pod runs with --bgp=false. */
bool pods_bgp_disabled(const struct snapshot *s);
