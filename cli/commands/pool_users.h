/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* pool_users - describes who may use a pool, for the `pools` command. Pure: no I/O, clock or logging.
 *
 * Texts are allocated in the model's arena. model_load_ipam() must have run. */
#include "cli/commands/encode.h"

/* Returns the namespaces that the pool allows, followed by its selectors: "shop, web (team=a)", or "all". */
const char *pool_users_describe_namespaces(struct model *m, const struct pool *p);
/* Says whether the Services in @ns may use the pool: "no", "unknown", or "yes" with any further conditions. */
const char *pool_users_describe_access(struct model *m, const struct pool *p, const char *ns);
/* Adds the fields of spec.serviceAllocation that are set, and the member "usable" unless @ns is nullptr. */
void pool_users_encode(struct encode_doc *d, const struct model *m, const struct pool *p, const char *ns);
