/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* execrun - runs an exec credential plugin (see execcred.h) and waits for its response.
 *
 * The call blocks, so it is for the CLI only, not for the controller or the speaker. The plugin inherits
 * stderr. The plugin also inherits stdin if stdin is a terminal and the configuration allows interaction. */
#include "common/kube/config/conf.h"

/* Runs the plugin and stores the credentials in @conf. *ret_expiry_s is set as by execcred_apply_response().
 * A non-interactive plugin is killed after @timeout_s. Returns 0, or a negative code with a message in @e. */
int execrun(struct kube_conf *conf, int64_t *ret_expiry_s, unsigned timeout_s, struct err *e) MUST_CHECK;
