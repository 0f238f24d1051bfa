/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* foreign_lb - detects that another load balancer wrote a Service's status, and identifies it. The field
 * manager in metadata.managedFields is used if it is available; otherwise the content of the status is the
 * evidence. Pure: no I/O, clock or logging. */
#include "common/diagnose/model.h"

/* Returns a clause such as "the status contains 10.0.0.1, which kube-vip wrote", or nullptr if this
 * installation may have written the status. The string is allocated in m->arena. *ret_is_servicelb is set to
 * true if the other load balancer is k3s ServiceLB. */
const char *foreign_lb_describe(struct model *m, const struct model_service *s, bool *ret_is_servicelb);
/* Returns true if the Service's annotation or condition shows that this installation's controller has
 * allocated its IPs. */
bool foreign_lb_controller_has_allocated(const struct service *s);
