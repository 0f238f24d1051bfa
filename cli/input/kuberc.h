/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* kuberc - reads credentialPluginPolicy from kubectl's preferences file, with which a user restricts the
 * programs that a kubeconfig may run. All other preferences are ignored. Pure: plugin_policy.h finds the file
 * and applies the policy. */
#include "common/base/arena.h"
#include "common/base/err.h"

struct kuberc_policy {
        bool allow_all;
        const char **allowlist; /* The permitted commands, unless allow_all is true. Empty for DenyAll. */
        size_t n_allowlist;
};

/* Parses the first Preference in @text, which may have up to YAML_BYTES_MAX bytes. An empty file allows all
 * plugins. The result is allocated in @a. Returns 0, or a negative code with a message in @e. */
int kuberc_parse(
        struct kuberc_policy *ret, struct arena *a, const char *text, size_t len, struct err *e) MUST_CHECK;
