/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* delivery - decides whether the traffic for an announced IP reaches a Pod of a Service. Pure: no I/O, clock or
 * logging.
 *
 * The speakers count the endpoints of both families together, and announce a shared IP wherever one of its Services
 * allows it, as MetalLB's do. A node can therefore get traffic for which it has no endpoint. A node that merely has not
 * withdrawn an IP yet is no problem here. Neither is a Service that has no usable endpoint on any node: either it is not
 * announced, which the diagnosis says, or its endpoints do not show where its traffic goes. */
#include "common/api/endpointslice.h"
#include "common/api/service.h"
#include "common/base/buf.h"

struct delivery_service {
        const struct service *object;
        const struct object *const *slices; /* Its EndpointSlices. */
        size_t n_slices;
};

struct delivery_address { /* One IP, and all Services that have it. */
        struct ip ip;
        struct delivery_service *services; /* Sorted by namespace and name. */
        size_t n_services;
        /* The nodes that send a route for the IP, for any of the Services. Sorted. */
        struct str_list bgp_nodes;
};

/* Returns false if delivery_check() finds nothing for @s, whatever the endpoints are. */
bool delivery_may_fail(const struct service *s, bool shares_ip);
/* Checks the Service @s, which is one of a->services. @l2_nodes announce it by layer 2, and are sorted.
 * Returns nullptr if there is no problem. Otherwise returns the reason for the condition, and appends the
 * problem and the fix to @message. */
const char *delivery_check(const struct delivery_address *a, const struct delivery_service *s,
        const struct str_list *l2_nodes, struct buf *message);
/* Checks what can go wrong with any Service, but is not worth a watch of all EndpointSlices: it has endpoints, but none in the
 * family of @ip, or none for one of its ports. Returns the reason and appends to @message as delivery_check() does. The slices
 * must have their ports. */
const char *delivery_check_endpoints(
        const struct ip *ip, const struct delivery_service *s, struct buf *message);
/* True if delivery_check() can return @reason. */
bool delivery_has_reason(const char *reason);
