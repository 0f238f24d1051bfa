/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* other_class - removes the Announced condition that this installation wrote before its --lb-class changed, and records
 * one Warning on the Service.
 *
 * A condition does not name its writer. It counts as this installation's if the Service's pool annotation names one of its
 * pools, and that pool contains the IP. It stays while a speaker still announces the Service. Another installation may
 * have an identical pool, and then restores its condition. So the Warning follows only if the condition stays away, and a
 * process removes it only once. */
#include "common/kube/event.h"
#include "common/kube/informer.h"
#include "controller/status/patch.h"

struct other_class;

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct other_class_conf {
        struct kube *kube;
        struct events *events;
        const char *ns, *lb_class;
        const struct informer *pools;
        /* True if a speaker announces the Service, or if that is not known yet. */
        bool (*may_be_announced)(void *ctx, const struct object *service);
        /* Called when other_class_update() has a new result. Must not call this module. */
        void (*on_service_changed)(void *ctx, const char *ns, const char *name);
        void *ctx;
};

struct other_class *other_class_new(const struct other_class_conf *conf);
/* Closes asynchronously, then calls @closed. */
void other_class_close(struct other_class *c, void (*closed)(void *ctx), void *ctx);

/* Call after each change of a Service. @s is NULL unless it is a LoadBalancer Service of another class. Returns
 * PATCH_REMOVE or PATCH_KEEP for its condition. */
enum patch_action other_class_update(
        struct other_class *c, const char *ns, const char *name, const struct service *s);
