/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announcer - who announces each Service, as speakers say it in their ServiceL2Status objects, and whether the LAN agrees, as
 * their self-tests hear it. What a speaker said that does not live (speakers.h) counts no more. Where nobody has announced an
 * address for a second and a half, EndpointSlices are listed to find out why, so that it is said within two seconds; while
 * nothing is known against the node whose turn it is, that one has two, and longer while ServiceL2Statuses keep coming in.
 *
 * Slices are read for as many Services as wait for an answer, in a tenth of the time at most, and while nothing changes ever more
 * rarely, up to once in 5 minutes. While there are pods of speakers, or they may not be listed, but none has ever
 * reported, they are given a minute to start. Where the role or the API server has no ServiceL2Status, one log line says so, and
 * nothing is said of any Service. */
#include "common/kube/informer.h"
#include "controller/status/patch.h"

struct announcer;

struct announcer_conf { /* all borrowed, and alive until @closed */
        struct kube *kube;
        const char *ns, *lb_class;
        const struct informer *pools, *services;
        const struct informer *(*ads)(void *ctx), *(*nodes)(void *ctx); /* NULL: not known */
        void (*on_news)(void *ctx, const char *ns,
                const char *name); /* announcer_want() may say something else now */
        void (*on_links)(void *ctx); /* announcer_speakers() tells of other interfaces now */
        void *ctx;
};

int announcer_new(struct announcer **ret, const struct announcer_conf *conf) MUST_CHECK;
void announcer_stop(struct announcer *a); /* nothing new is looked for */
void announcer_close(struct announcer *a, void (*closed)(void *ctx), void *ctx); /* asynchronous */

/* What the condition of "ns/name" should be. @s NULL: the Service is gone, has no address, or is not ours. Texts are valid
 * until the next call. */
struct patch_announced announcer_want(
        struct announcer *a, const char *ns, const char *name, const struct service *s);
/* What speakers say, as far as they may be read; NULL: not known. */
const struct announced_speakers *announcer_speakers(struct announcer *a);
bool announcer_is_asking(const struct announcer *a); /* not known yet: on_links() comes */
/* Nodes, pools or advertisements changed: the reasons may be others. @config: more than nodes, and than a status. */
void announcer_touch(struct announcer *a, bool config);
