/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* kubeconfig - extracts the server address, CA and user credentials from kubeconfig files.
 *
 * The configuration of an exec credential plugin is only copied; execcred.h interprets it. auth-provider is
 * rejected with an error message. Pure: the caller passes the files as parsed trees. */
#include "common/base/json.h"
#include "common/kube/config/conf.h"

struct kubeconfig_file {
        cJSON *tree; /* Result of yaml_parse(); the content has not been validated. */
        /* Used in error messages. Relative paths in the file are resolved against this file's directory. */
        const char *path;
};

/* Returns the first current-context in @files, or nullptr if there is none. */
const char *kubeconfig_current_context(const struct kubeconfig_file *files, size_t n);

/* Builds the configuration for @context, or for the current context if @context is nullptr. @files are merged
 * as kubectl does: the first file that defines a name wins. Returns 0 or, with a message in @e, -EINVAL,
 * -ENOENT (no current context, or an unknown name) or -ENOTSUP. On failure, *ret is unchanged. */
int kubeconfig_resolve(struct kube_conf *ret, const struct kubeconfig_file *files, size_t n,
        const char *context, struct err *e) MUST_CHECK;
