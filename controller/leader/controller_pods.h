/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* controller_pods - tells from a list of Pods whether another controller may be running. Pure: no I/O, clock
 * or logging. */
#include "common/base/json.h"

/* The query for the list. MetalLB's chart and its manifests label the controller differently, and a selector
 * cannot match one of two keys, so the query only leaves out the speakers. */
#define CONTROLLER_PODS_QUERY \
        "limit=100&labelSelector=component%21%3Dspeaker%2Capp.kubernetes.io%2Fcomponent%21%3Dspeaker"

/* True if @list proves that no controller other than the Pod @own_name runs in the namespace. @list may be
 * nullptr. */
bool controller_pods_is_alone(const cJSON *list, const char *own_name);
