/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* loop - the speaker's control loop. It passes objects from the API server to the view (speaker/view/view.h), and
 * presents the Services that have changed to the announcers (announcer.h). It knows no protocol.
 *
 * Nothing is presented until every informer has synced. If the API server becomes slow or unreachable later, the
 * announcements stay as they are. Changes that arrive in one loop iteration are processed as a batch. */
#include "speaker/control/announcer.h"

constexpr int CONTROL_ANNOUNCERS_MAX = 2;

struct control_conf { /* Copied by control_new(). The strings and each announcer's `self` are borrowed. */
        struct kube *kube; /* API client. The control loop runs on the client's libuv loop. */
        struct metrics *reg;
        const char *ns, *node;
        const char *pod; /* Name of this speaker's Pod; "" if unknown. */
        const char *pod_labels; /* Label selector of the speaker Pods; "" if unknown. */
        const char *lb_class;
        bool ignore_exclude;
        uint32_t grace_ms; /* Time for which deleted objects still count; see view_conf.grace_ms. */
        const struct control_announcer *announcers;
        size_t n_announcers;
};

/* Returns 0 or a negative error code. In either case, *ret must be passed to control_close(). */
int control_new(struct control **ret, const struct control_conf *conf) MUST_CHECK;
/* Asks the announcers to leave, and writes delayed Kubernetes events now. Calls @on_left when all announcers have
 * left, possibly before it returns. */
void control_leave(struct control *c, void (*on_left)(void *ctx), void *ctx);
/* True if no Kubernetes event is waiting to be written, or if the API server is not responding. */
bool control_events_flushed(const struct control *c);
/* Must be called before kube_close(). */
void control_close(struct control *c, void (*closed)(void *ctx), void *ctx);

/* True if the caches are complete and every announcer is ready. Always appends a description of the current state
 * to @message. */
bool control_is_ready(const struct control *c, struct buf *message);
