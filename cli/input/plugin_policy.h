/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* plugin_policy - checks that the user's kuberc (kuberc.h) permits a kubeconfig's exec credential plugin.
 *
 * The file is $KUBERC, or else ~/.kube/kuberc if that exists. KUBERC=off and KUBECTL_KUBERC=false disable the
 * check, as in kubectl. Unlike in kubectl, an invalid ~/.kube/kuberc permits no plugin: kubectl accepts more
 * YAML, and may be enforcing a policy in that file. */
#include "common/kube/config/conf.h"

/* Returns 0 if the plugin in conf->exec may run. Otherwise returns -EPERM or another negative code, with a
 * message in @e. */
int plugin_policy_check(const struct kube_conf *conf, struct err *e) MUST_CHECK;
