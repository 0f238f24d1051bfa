/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* comparable - decides whether every node treats a Service alike. Only such a Service can show that a node does not
 * forward: if SYNs for any other Service fail through one node and pass through another, that may be intended. Pure:
 * no I/O, clock or logging. */
#include "common/api/service.h"

/* True if the JSON of a Service has a setting that makes the endpoint, or whether a packet passes, depend on the
 * node or the client. This is the value of service.node_dependent. */
bool comparable_is_node_dependent(const cJSON *json);
/* True if @s can show that a node does not forward. @has_hints is true if any of its EndpointSlices has_hints. */
bool comparable_service(const struct service *s, bool has_hints);
