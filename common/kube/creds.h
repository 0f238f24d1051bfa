/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* creds - holds the token, CA bundle and client certificate in memory, and reloads them when their files
 * change.
 *
 * Bound service account tokens are valid for one hour, and the kubelet rewrites the token file before they
 * expire. A CA bundle can be rotated too. After startup, the files are checked only on request
 * (creds_refresh()), and always on a worker thread, so that the event loop never blocks. */
#include <uv.h>

#include "common/kube/kube.h"

struct creds;

enum creds_part { CREDS_TOKEN, CREDS_CA, CREDS_CERT, CREDS_KEY, CREDS_PARTS };

/* Reads all credential files synchronously. @on_checked is called from the event loop when a check started by
 * creds_refresh() has finished; @changed is true if any credential has new content. Returns 0, or a negative
 * code with a message in @e. */
int creds_new(struct creds **ret, uv_loop_t *loop, const struct kube_conf *conf,
        void (*on_checked)(void *ctx, bool changed), void *ctx, struct err *e) MUST_CHECK;
/* Adds the module's handle to the event loop. Release @c with creds_close() after this call, and with
 * creds_free() before. */
void creds_start(struct creds *c);
/* Wipes and frees the credentials. Accepts nullptr; returns nullptr. */
struct creds *creds_free(struct creds *c);
/* Wipes and frees the credentials. Asynchronous, because a worker thread may be reading the files. */
void creds_close(struct creds *c, void (*closed)(void *ctx), void *ctx);

/* Returns the content of @part, or nullptr if that part is not configured. The string is borrowed and valid
 * until the caller returns to the event loop. */
const char *creds_text(const struct creds *c, enum creds_part part);
bool creds_has_files(const struct creds *c);
/* Checks the files for changes in the background. Without @urgent, a check starts only if @now_ms (loop time)
 * is at least one second after the previous check. With @urgent, a check starts immediately; if a check is
 * already running, another follows, because the running check may have missed the change. */
void creds_refresh(struct creds *c, uint64_t now_ms, bool urgent);
