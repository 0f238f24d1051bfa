/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* service_status - reconciles this node's status objects of one kind, such as ServiceL2Status. There is one for
 * each Service that the node announces.
 *
 * The writer is level-triggered. It compares the announced Services with the objects in the API and writes
 * only the differences, a few at a time. Objects left by an earlier speaker on this node are adopted.
 * Duplicates, and objects for Services that this node does not announce, are deleted. If only one node at a
 * time announces a Service, the objects that other nodes left for it are deleted shortly after it has moved here.
 *
 * A failed request pauses all writes (for 1 s, doubling up to 5 minutes) and does not affect the rest of the
 * speaker. If a write is rejected for one object only, or a policy reverts it, only that object waits, for up
 * to ten minutes. If the CRD is not installed or RBAC denies access, a warning is logged.
 *
 * Required permissions: list, watch, create, patch and delete on the resource, and patch on its status. */
#include "common/kube/informer.h"
#include "speaker/status/status_object.h"

/* For informer_conf.query: selects the objects of the node whose label_value() follows. */
#define SERVICE_STATUS_BY_NODE INFORMER_BY_LABELS "metallb.io%2Fnode%3D"

struct service_status_writer;

struct service_status_conf { /* The struct and its strings are copied. */
        struct kube *kube;
        const struct status_object_kind *kind; /* Must be static. */
        /* Only one node at a time announces a Service, so other nodes' objects for it are stale. */
        bool is_exclusive;
        /* Logs that the objects cannot be updated. Called at most once an hour. */
        void (*warn)(const char *reason, int code);
        const char *ns; /* The installation's namespace. */
        const char *node;
        /* Delay from announcing a Service to searching for other nodes' objects for it; 0 means 2000. */
        unsigned sweep_delay_ms;
        /* How long after service_status_start() to retain an earlier speaker's objects whose Services have not been
         * announced again. The delay is needed because a restarted speaker probes the LAN before it takes an
         * address back. 0 disables the delay. */
        unsigned retain_ms;
        /* Called when the initial list completes or fails permanently, once for each announced Service that
         * has no status object from this node yet. An object for another UID does not count. May be
         * nullptr. */
        void (*on_new_announcement)(void *ctx, const char *ns, const char *name);
        /* Receives the code of each permanent failure, and 0 when a request has succeeded. May be nullptr. */
        void (*on_result)(void *ctx, int code);
        void *ctx;
};

int service_status_new(struct service_status_writer **ret, const struct service_status_conf *conf) MUST_CHECK;
/* Closes asynchronously. Call this before kube_close(), and call no other function on @w afterwards. */
void service_status_close(struct service_status_writer *w, void (*closed)(void *ctx), void *ctx);

/* Sets the speaker's Pod as the owner of all new and existing objects. Until this is called, objects are
 * created without an owner. */
void service_status_set_owner(struct service_status_writer *w, const char *pod, const char *uid);
/* Declares that this node announces @ips of the Service. @names is the list in the status, and must be sorted. Repeating
 * the call causes no extra write. */
void service_status_announce(struct service_status_writer *w, const struct object *service,
        const struct ip_pair *ips, const char *const *names, size_t n);
/* Declares that this node no longer announces the Service. */
void service_status_withdraw(struct service_status_writer *w, const char *ns, const char *name);
/* False until the initial list has completed or failed permanently. Until then service_status_exists() is not
 * reliable, and Services that have no status object yet are reported through on_new_announcement() when the
 * wait ends. */
bool service_status_is_synced(const struct service_status_writer *w);
/* True if the API has an object from this node with a status for the Service. This means that the node
 * announced the Service earlier and has not withdrawn it. An object of a deleted Service of the same name does
 * not count. It has another UID or, if it has none, is older than the Service. */
bool service_status_exists(const struct service_status_writer *w, const struct object *service);
/* Enables writes and deletions. Call this after all currently announced Services have been declared. */
void service_status_start(struct service_status_writer *w);
