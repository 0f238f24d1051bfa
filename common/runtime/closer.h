/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* closer - the asynchronous close of an object that libuv handles, requests or child objects point to.
 *
 * The object embeds a struct closer, which counts references. The count starts with the owner's reference,
 * which closer_close_last() drops. When the last reference is dropped, the closer destroys the object and then
 * calls the owner's callback. A close function looks like this:
 *
 *     if (!closer_begin(&x->closer, closed, ctx))
 *             return;
 *     if (x->request) // The request has held a reference since it was sent.
 *             kube_cancel(x->request);
 *     informer_close(x->informer, closer_unref, closer_ref(&x->closer));
 *     closer_close_last(&x->closer, &x->timer);
 *
 * The closer uses no timer and does not depend on the order in which the references are dropped. Call all
 * functions from the loop's thread. */
#include "common/base/base.h"

struct closer {
        bool closing; /* closer_begin() was called. The only member that the object reads. */
        unsigned refs;
        void (*destroy)(void *object);
        void *object;
        void (*closed)(void *ctx);
        void *closed_ctx;
};

/* @destroy frees @object, in which @c is embedded. */
void closer_init(struct closer *c, void (*destroy)(void *object), void *object);
/* Marks the object as closing. @closed may be nullptr. Returns false, and changes nothing, if the object is
 * closing already. */
bool closer_begin(struct closer *c, void (*closed)(void *ctx), void *ctx) MUST_CHECK;

/* Keeps the object alive until closer_unref(). Returns @c, to be the context of that call. */
struct closer *closer_ref(struct closer *c);
/* Drops a reference, which may destroy the object. Has the type of a child's `closed` callback. */
void closer_unref(void *closer);
/* Drops the reference of a request or job that has ended. Returns false if the object is closing, in which
 * case it may have been destroyed. */
bool closer_finish_job(struct closer *c) MUST_CHECK;

/* Closes a libuv handle of any type, and holds a reference until libuv has released the handle. Overwrites the
 * handle's data pointer. */
void closer_close_handle(struct closer *c, void *handle);
/* Like closer_close_handle(), but passes the owner's reference to the handle. Call this once per object. */
void closer_close_last(struct closer *c, void *handle);
