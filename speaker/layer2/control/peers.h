/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* peers - discovers the other speakers, and reports the IP addresses of their Pods. Runs on the control loop. */
#include "common/base/ip.h"
#include "speaker/control/speaker_pods.h"

struct peers;

struct peers_conf { /* Copied by peers_new(). */
        struct speaker_pods *pods; /* Must have a label selector. Close it together with the peers. */
        /* Address family used by memberlist. Pod addresses of the other family are ignored. */
        enum ip_family family;
        /* Called once after the first list and again after every change. @ips is valid only during the
         * call. Its first @n_starting entries belong to Pods whose speaker is about to start. */
        void (*on_peers)(void *ctx, const struct ip *ips, size_t n, size_t n_starting);
        /* Optional. Called for each change of a Pod, as informer_conf.on_change() is. */
        void (*on_pod)(void *ctx, const struct object *old, const struct object *now);
        void *ctx;
};

/* Returns the result of speaker_pods_start(). After a failure, *ret must still be passed to peers_close(). */
int peers_new(struct peers **ret, const struct peers_conf *conf) MUST_CHECK;
const struct informer *peers_informer(const struct peers *p); /* The cache of the speaker Pods. */
/* Returns the UID of the only unfinished speaker Pod on @node that has this @name, where "" matches every
 * name. Returns nullptr if there is none or there are several. The string is valid until the loop runs
 * again. */
const char *peers_find_uid(const struct peers *p, const char *node, const char *name);
/* Must be called before kube_close(). */
void peers_close(struct peers *p, void (*closed)(void *ctx), void *ctx);
