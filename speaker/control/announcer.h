/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* announcer - the border between the control loop (loop.h), which knows what this node may announce, and a protocol,
 * which knows how. Announcers know nothing of each other, and none waits for another. Everything here runs on the
 * control loop's thread.
 *
 * A batch calls prepare(), presents the changed Services through update() and withdraw(), and then calls run(). */
#include "speaker/control/informer_set.h"
#include "speaker/control/speaker_pods.h"
#include "speaker/status/announcements.h"
#include "speaker/status/node_report.h"
#include "speaker/view/view.h"

struct control;

struct control_host { /* What the control loop lends to an announcer. Valid until its close() returns. */
        struct control *control;
        uv_loop_t *loop;
        struct kube *kube;
        struct metrics *reg;
        const char *ns, *node, *pod, *lb_class; /* As in control_conf. */
        uint32_t grace_ms;
        struct view *view;
        struct informer_set *informers; /* No batch runs until each informer that is added here has synced. */
        const struct informer *services, *endpointslices, *nodes, *pools;
        /* An announcer that may call control_find_successor() starts this. */
        struct speaker_pods *speaker_pods;
        struct events *events;
        const struct announcements *announcements;
        struct node_reporter *node_reporter;
};

/* An announcer's part of the readiness message. The strings are borrowed, or nullptr. */
struct control_readiness {
        bool is_ready;
        const char *awaited; /* Completes "waiting for the first list of". */
        const char *activity; /* What the announcer does until it is ready. */
        const char *problem;
        const char *only_message; /* Replaces the whole message. */
};

struct control_announcer_ops { /* @self is control_announcer.self. */
        /* Returns 0 or a negative error code. close() follows in either case. */
        int (*open)(void *self, const struct control_host *host);
        /* Holds references to @owner until everything is closed. No other function is called afterwards. */
        void (*close)(void *self, struct closer *owner);

        /* Optional. Tells of a changed Service or Node at once, while @old is still valid. */
        void (*on_object)(void *self, const struct resource_type *type, const struct object *old,
                const struct object *now);
        void (*on_synced)(void *self); /* The caches are complete. The first batch presents every Service. */
        /* Tells the UID of this speaker's Pod. An earlier call may pass nullptr, which means: do not wait for
         * it. */
        void (*on_pod_uid)(void *self, const char *uid);

        /* Optional. Begins a batch, with an up-to-date inventory. A call of view_present_all() or
         * control_config_changed() takes effect in this batch. */
        void (*prepare)(void *self);
        /* The Service claims at least one IP. */
        void (*update)(void *self, const struct view_change *change);
        void (*withdraw)(void *self, const struct view_change *change); /* The Service claims none. */
        void (*run)(void *self); /* Ends a batch. Must do a bounded amount of work. */
        /* Returns the uv_now() time at which run() is needed, or UINT64_MAX. See control_schedule(). */
        uint64_t (*deadline)(const void *self);

        /* Appends one line for each invalid configuration object, for the ConfigurationState. */
        void (*check_config)(void *self, struct buf *errors);
        struct control_readiness (*ready)(const void *self);

        /* The speaker is shutting down. The announcer calls control_left() when it is done, which may be at once. */
        void (*leave)(void *self);
        /* Receives the result of control_find_successor(). */
        void (*on_successor)(void *self, bool is_expected);
        /* Optional. Tells of the node report that an earlier speaker has left, before this speaker's replaces it. */
        void (*on_previous_report)(void *self, const struct nodereport *report);
};

struct control_announcer {
        const struct control_announcer_ops *ops;
        void *self;
};

/* ---- what an announcer may call ---- */

/* Call this when the result of deadline() or view_deadline() may have changed outside a batch. */
void control_schedule(struct control *c);
void control_config_changed(struct control *c); /* Schedules a batch that calls check_config(). */
/* Finds out whether another speaker is about to start on this node; see successor.h. Announcers share one verdict.
 * Call this only from leave(). */
void control_find_successor(struct control *c, const void *self);
/* Says when the next node reports outlive this speaker's Pod, for its successor. */
enum control_keeping { CONTROL_KEEP_NEVER, CONTROL_KEEP_DURING_UPDATE, CONTROL_KEEP_ALWAYS };
void control_keep_report(struct control *c, enum control_keeping when);
/* Tells the UID of this speaker's Pod, if an announcer has learned it by other means. */
void control_set_own_uid(struct control *c, const char *uid);
void control_left(struct control *c, const void *self);
