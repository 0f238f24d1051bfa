/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* node_addresses - lists the addresses by which the dataplane thread recognizes Nodes that run no speaker
 * (net/node_macs.h).
 *
 * A Node runs a speaker if it is a member, or if the kubelet says so. A speaker that gossip does not reach may
 * really own a VIP, so its replies must not be taken for those of its kernel.
 *
 * Without memberlist no speaker publishes its MAC addresses, so every Node is recognized in this way. Its replies then
 * keep no speaker from announcing, as in MetalLB. */
#include "common/kube/informer.h"
#include "speaker/layer2/control/members.h"
#include "speaker/layer2/control/peers.h"

/* The list also has the addresses of this many Nodes with a speaker, which unmask a proxy. */
constexpr int NODE_ADDRESSES_SPEAKERS = 3;

struct node_addresses { /* Zero-initialize the fields that the caller does not set. */
        /* Receives each list that differs from the previous one. */
        void (*on_change)(void *ctx, const struct node_macs_address *v, size_t n);
        void *ctx;
        uint64_t digest; /* Of the last list; 0 for an empty one. */
};

/* Builds the list. Does nothing until the speaker Pods are known. @peers is nullptr without memberlist. */
void node_addresses_update(struct node_addresses *a, const struct informer *nodes, const struct peers *peers,
        struct l2members *members);
/* True if this update of a Node may change the list. @old or @now may be nullptr. */
bool node_addresses_differ(const struct object *old, const struct object *now);
