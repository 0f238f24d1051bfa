/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* execcred - credentials from a program that a kubeconfig names (client.authentication.k8s.io/v1, "exec" of a user): cloud
 * providers and OIDC log people in that way. Pure: what the program is told, and what it answers. */
#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/json.h"
#include "common/kube/conf.h"

enum execcred_input {
        EXECCRED_IF_TERMINAL,
        EXECCRED_NEVER,
        EXECCRED_ALWAYS
}; /* may it ask the user on stdin? */

struct execcred {
        const char *version; /* apiVersion of request and answer */
        const char *command; /* a path if it has a slash, else looked up in $PATH */
        const char *const *args; /* with @command as the first, NULL-terminated */
        const char *const *env; /* "NAME=VALUE", NULL-terminated; beside the own environment */
        const char *hint; /* installHint, "" */
        enum execcred_input input;
        bool tell_cluster; /* provideClusterInfo */
};

/* The stanza that kubeconfig_pick() left in @conf. Everything lies in @a. 0, -EINVAL or -ENOTSUP with words, -ENOMEM. */
int execcred_read(
        struct execcred *ret, struct arena *a, const struct kube_conf *conf, struct err *e) MUST_CHECK;

/* What stands in $KUBERNETES_EXEC_INFO. @ca: PEM of the roots of the API server, or NULL. @a is for the way there. Failures
 * are @out's and @a's. */
void execcred_tell(struct buf *out, struct arena *a, const struct execcred *x, const struct kube_conf *conf,
        const char *ca, bool is_interactive);

/* The answer's token, or certificate and key, into @conf, in place of those before; *ret_until_s: when they end in
 * seconds since 1970, INT64_MAX: it does not say. 0; -EINVAL with words, and nothing is touched; -ENOMEM. */
int execcred_take(struct kube_conf *conf, int64_t *ret_until_s, const struct execcred *x, const char *answer,
        size_t len, struct err *e) MUST_CHECK;
