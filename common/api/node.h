/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node - decodes a core/v1 Node: its labels, its addresses, and the conditions and taints that affect announcing. Pure:
 * no I/O, clock or logging. */
#include "common/api/object.h"

/* A node with this label does not announce VIPs, whatever the label's value, unless the speakers run with
 * --ignore-exclude-lb. */
#define NODE_EXCLUDE_LABEL "node.kubernetes.io/exclude-from-external-load-balancers"
#define NODE_CORDON_TAINT  "node.kubernetes.io/unschedulable"

struct node {
        struct object meta;
        bool network_unavailable; /* The NetworkUnavailable condition is "True". */
        /* If that is only because Calico is shutting down: the Unix time at which it began. Otherwise 0. */
        int64_t calico_down_s;
        bool ready; /* The Ready condition is "True". */
        bool unready; /* The Ready condition is present but not "True". */
        bool unschedulable; /* spec.unschedulable: the node is cordoned. */
        /* The Node is being deleted, or has a taint that announces the end of the machine. */
        bool is_being_removed;
        bool excluded; /* The node has NODE_EXCLUDE_LABEL. */
        struct ip *addresses; /* The valid InternalIP and ExternalIP entries of status.addresses. */
        size_t n_addresses;
        size_t n_internal; /* The InternalIP entries, which come first in `addresses`. */
        struct ip_prefix *pod_cidrs; /* The valid entries of spec.podCIDRs. */
        size_t n_pod_cidrs;
        struct str_list evicting_taints; /* The keys of the taints with the effect NoExecute. */
        struct str_list blocking_taints; /* Those with the effect NoSchedule. */
        /* All taints, as "key" and, if they have a value, also as "key=value". A cordoned node has its taint here even
         * before Kubernetes has added it. */
        struct str_list taints;
        /* The annotations that a BGPPeer may name, trimmed, and cut off if they are too long for an IP address. */
        struct kv_list values;
};

int node_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct node *node_of(const struct object *o)
{
        return (const struct node *)o;
}

/* True if the node is cordoned, being removed or not Ready, so that a speaker that stops there is not expected
 * back. The kubelet reports a node that is shutting down as not Ready. */
static inline bool node_is_draining(const struct node *n)
{
        return n->unschedulable || n->is_being_removed || n->unready;
}
