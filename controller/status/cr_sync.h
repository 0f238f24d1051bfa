/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* keeper - keeps the status of the custom resources of one kind as it should be.
 *
 * An object is looked at a moment after it was touched, so that several changes make one write, and written when its
 * status is another than it should be: at most once a second (once in two while changes go on), and not while a write
 * of ours is under way or its echo has not come back. What somebody else changes is put back at once, and
 * once a minute when it goes on.
 * Where the CRD is MetalLB's own, the server drops or refuses what it does not know: that is said once, and for ten
 * minutes only what it knows is written. Where the role may not write, that is said once, and tried every ten minutes. What
 * is refused for one object, as by a policy, is tried every minute, and an event on the object says so. */
#include "common/api/object.h"
#include "controller/status/writer.h"

struct buf;
struct events;
struct keeper;

struct keeper_conf { /* all borrowed, and alive until @closed */
        struct kube *kube;
        struct writer *writer;
        const char *ns;
        const char *resource, *kind; /* static strings: "ipaddresspools", "IPAddressPool" */
        struct events *events;
        /* The object as it is in the cache; NULL: there is none (any more). */
        const struct object *(*find)(void *ctx, const char *name);
        /* True: its status should be another one, and the merge patch that makes it so goes into @body. @extended false:
         * the CRD is MetalLB's own. Called when a write would be due. */
        bool (*differs)(void *ctx, const struct object *o, bool extended, struct buf *body);
        void (*on_round)(
                void *ctx); /* all that were due have been asked about, in one turn of the loop; may be NULL */
        void *ctx;
        unsigned again_ms; /* how often what somebody else changes back is written; 0: a minute */
};

int keeper_new(struct keeper **ret, const struct keeper_conf *conf) MUST_CHECK;
void keeper_stop(struct keeper *k); /* sends nothing any more: before the writer is closed */
/* The writer must have answered every job before: close it first. Asynchronous. */
void keeper_close(struct keeper *k, void (*closed)(void *ctx), void *ctx);

/* The object changed, came or went; @wanted: what its status should be may be different, too. */
void keeper_touch(struct keeper *k, const char *name, bool wanted);
