/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* poolstatus - keeps status and metrics of IPAddressPools true: counters, whether the pool can be used (condition
 * metallb.io/Valid), and whether anybody answers for its addresses (metallb.io/Advertised). How often it writes, and what
 * it does where the CRD is MetalLB's own: keeper.h. */
#include "common/ipam/ipam.h"
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/l2adv.h"
#include "controller/status/writer.h"

struct poolstatus;

struct poolstatus_conf { /* all borrowed, and alive until @closed */
        struct kube *kube;
        struct writer *writer;
        struct events *events;
        const struct ipam *ipam;
        const struct informer *pools, *namespaces;
        struct adstatus *ads;
        const char *ns;
        void (*on_verdict)(void *ctx); /* poolstatus_errors() may differ */
        void *ctx;
};

int poolstatus_new(struct poolstatus **ret, const struct poolstatus_conf *conf) MUST_CHECK;
/* The writer must have answered every job before: close it first. Asynchronous. */
void poolstatus_stop(struct poolstatus *p); /* see keeper.h */
void poolstatus_close(struct poolstatus *p, void (*closed)(void *ctx), void *ctx);

/* Counters in the ipam may differ, or pools came and went. Not before the holders are claimed: the counters would be
 * wrong until then. */
void poolstatus_update(struct poolstatus *p);
/* The object of the pool changed; @wanted: more of it than its status. */
void poolstatus_touch(struct poolstatus *p, const char *name, bool wanted);
/* A Service or a namespace came, went, or has other labels. */
void poolstatus_touch_selecting(struct poolstatus *p);
/* Other pools may be advertised now. */
void poolstatus_touch_all(struct poolstatus *p);

/* "pool \"a\": ..." for every bad pool, a line each, into @out; returns how many there are. */
struct buf;
size_t poolstatus_errors(const struct poolstatus *p, struct buf *out);
