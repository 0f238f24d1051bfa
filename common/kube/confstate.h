/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* confstate - maintains one ConfigurationState object, which shows whether this component's configuration is
 * valid.
 *
 * The object is created at startup and again whenever it is missing. Its labels, owner, condition and result
 * are written only when they differ from the desired values, and lastTransitionTime changes only when the
 * condition's status changes.
 *
 * Only one request is in flight at a time. Failures are retried with a backoff of up to 5 minutes and affect
 * nothing else. If the CRD is not installed or RBAC denies access, that is logged once, and not again until
 * the access has worked in between.
 *
 * Requires list, watch, create and patch on configurationstates, and patch on configurationstates/status. */
#include "common/api/object.h"
#include "common/kube/kube.h"

struct confstate;

enum confstate_result { CONFSTATE_UNKNOWN, CONFSTATE_VALID, CONFSTATE_INVALID };

struct confstate_conf { /* Copied by confstate_new(). */
        struct kube *kube;
        const char *ns; /* Namespace of the installation. */
        /* Node name for a speaker, whose object is named "speaker-<node>". nullptr for the controller, whose
         * object is named "controller". */
        const char *node;
        /* True if the caller will never call confstate_report(). The result is then set to Unknown, unless
         * another process has already set a result. */
        bool skips_validation;
        /* Optional. Receives the object if it exists at startup, before the first write. */
        void (*on_found)(void *ctx, const struct object *state);
        void *ctx;
};

/* Starts maintaining the object. The condition type is configReconcilerValid for a speaker and
 * poolReconcilerValid for the controller. Returns 0 or an error code of informer_new(). */
int confstate_new(struct confstate **ret, uv_loop_t *loop, const struct confstate_conf *conf) MUST_CHECK;
/* Call this before kube_close(). */
void confstate_close(struct confstate *c, void (*closed)(void *ctx), void *ctx);

/* Adds this process's Pod to the object's ownerReferences and keeps existing owners. Until this is called,
 * ownerReferences are not changed. */
void confstate_set_owner(struct confstate *c, const char *pod, const char *uid);

/* Makes the speaker's Node an owner beside its Pod, so that the object outlives the Pod. @uid is the Node's,
 * or nullptr to end that. Takes effect with the next change of the annotation, or at confstate_apply(). */
void confstate_set_node_owner(struct confstate *c, const char *uid);
void confstate_apply(struct confstate *c);

/* Sets the desired value of the annotation @key. Only one key is supported, and @key must be a static string.
 * @text is copied.
 *
 * The annotation is rewritten whenever it differs, without a resourceVersion precondition. Any value from
 * another writer is therefore overwritten. */
void confstate_annotate(struct confstate *c, const char *key, const char *text);

/* Sets the desired status. Until the first call, the status is left unchanged (but see skips_validation).
 * Repeating a call with the same values causes no write.
 *
 * For CONFSTATE_INVALID, @errors lists one error per line. The text is truncated to 30,000 bytes, prefixed
 * with "configuration error: ", and used as both errorSummary and the condition's message. CONFSTATE_UNKNOWN
 * removes the condition. */
void confstate_report(struct confstate *c, enum confstate_result result, const char *errors);
