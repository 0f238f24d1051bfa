/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peers - where the other speakers are: the addresses of the Pods that a label selector finds in our namespace, kept true by
 * a watch, or by a list every five minutes where the role has no more. On the control loop. */
#include "common/base/ip.h"
#include "common/kube/kube.h"

struct peers;

struct peers_conf { /* copied, strings too */
        struct kube *kube;
        const char *ns, *labels; /* --ml-labels: "app=metallb,component=speaker" */
        enum ip_family family; /* of the ring: addresses of the other family are left out */
        /* After every change, and once for the first list; @ips is valid during the call. */
        void (*on_peers)(void *ctx, const struct ip *ips, size_t n);
        void *ctx;
};

int peers_new(struct peers **ret, const struct peers_conf *conf) MUST_CHECK; /* 0 or -ENOMEM */
void peers_close(struct peers *p, void (*closed)(void *ctx), void *ctx); /* before kube_close() */
