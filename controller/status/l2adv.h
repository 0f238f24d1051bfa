/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* adstatus - says on each L2Advertisement whether it can be used (condition metallb.io/Valid) and whether all it says has
 * an effect (metallb.io/Effective), and tells which pools are advertised. What is wrong is logged once, too. */
#include "common/diagnose/l2adv.h"
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/writer.h"

struct adstatus;

struct adstatus_conf { /* all borrowed, and alive until @closed */
        struct kube *kube;
        struct writer *writer;
        struct events *events;
        const char *ns;
        const struct informer *(*ads)(void *ctx), *(*nodes)(void *ctx); /* NULL: not known (now) */
        const struct announced_speakers *(*said)(void *ctx); /* NULL: not known */
        bool (*is_asking)(void *ctx); /* it is about to be: until then nothing is said of interfaces */
        const struct informer *pools, *services;
        void *ctx;
};

int adstatus_new(struct adstatus **ret, const struct adstatus_conf *conf) MUST_CHECK;
/* The writer must have answered every job before: close it first. Asynchronous. */
void adstatus_stop(struct adstatus *s); /* see keeper.h */
void adstatus_close(struct adstatus *s, void (*closed)(void *ctx), void *ctx);

/* The object changed, came or went; @wanted: more of it than its status. */
void adstatus_touch(struct adstatus *s, const char *name, bool wanted);
/* A Service came, went, or has other labels. */
void adstatus_touch_selecting(struct adstatus *s);
/* Interfaces of nodes came or went. True: some advertisement names any. */
bool adstatus_touch_links(struct adstatus *s);
/* Pools or nodes came, went, or have other labels. */
void adstatus_touch_all(struct adstatus *s);

/* Some Service of type LoadBalancer matches today. */
bool adstatus_finds_service(const struct adstatus *s, const struct selector_list *selectors);

/* Will somebody answer for addresses of the pool? If not, says so once. False: not known (yet). */
bool adstatus_judge_pool(struct adstatus *s, const struct pool *pool, struct advert_verdict *ret);
/* After one or many of those, before the loop goes on. */
void adstatus_end_round(struct adstatus *s);
