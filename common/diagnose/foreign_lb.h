/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* writer - what another load balancer left in a Service's status, and who that was. Pure.
 * The API server notes who wrote which field (metadata.managedFields); where it is not there, what stands in the status tells. */
#include "common/diagnose/model.h"

/* A struct fact of a Service: its text is service_ingress_manager(), or "". */
int writer_decode(struct object **ret, const cJSON *json) MUST_CHECK;

/* "its status holds 10.0.0.1, which kube-vip wrote"; NULL: what is there may well be this installation's. In w->a. */
const char *writer_other(struct outlook *w, const struct outlook_service *s);
/* The controller of this installation has taken notice of the Service's addresses, as far as it says so there. */
bool writer_is_known(const struct service *s);
