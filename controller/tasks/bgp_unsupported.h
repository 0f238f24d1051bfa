/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* inert - says on every BGP object, once, that nothing acts on it: a Warning event "NotSupported".
 *
 * Looks every ten minutes and keeps nothing but the uids that were told. For whoever leads. A role that may not list a kind
 * is no reason to say more than nothing. */
#include "common/kube/event.h"
#include "common/kube/kube.h"

struct inert;

/* @first_ms: until the first look. Pointers and @ns are borrowed. */
int inert_new(
        struct inert **ret, struct kube *k, struct events *ev, const char *ns, unsigned first_ms) MUST_CHECK;
void inert_close(struct inert *i, void (*closed)(void *ctx), void *ctx); /* asynchronous */
