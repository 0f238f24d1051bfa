/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* memberlist_secret - creates the memberlist Secret if it is missing.
 *
 * The task checks at startup and then once a minute, so a deleted Secret is recreated. An existing Secret is
 * never modified. As in upstream MetalLB, the data key "secretkey" holds 22 characters: 16 random bytes in
 * unpadded base64. The controller's Deployment becomes the owner of the Secret if that Deployment can be
 * read. Failures are retried indefinitely, because the speakers wait for the Secret. */
#include "common/kube/kube.h"

struct memberlist_secret;

struct memberlist_secret_conf { /* The strings are copied. */
        struct kube *kube;
        const char *ns, *name;
        const char *deployment; /* Name of the Deployment that will own the Secret; "" for no owner. */
};

struct memberlist_secret *memberlist_secret_new(const struct memberlist_secret_conf *conf);
/* Closes asynchronously, then calls @closed. */
void memberlist_secret_close(struct memberlist_secret *s, void (*closed)(void *ctx), void *ctx);
/* True if the last successful check found or created the Secret. */
bool memberlist_secret_exists(const struct memberlist_secret *s);
