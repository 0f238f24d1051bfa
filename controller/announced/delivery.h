/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* delivery_watch - keeps the result of common/diagnose/delivery.h up to date for each Service.
 *
 * Only dual-stack Services and those with a sharing key are tracked. An IP is checked again a second after a change of
 * one of its Services, of their EndpointSlices or of their announcing nodes. A problem counts once it has lasted ten
 * seconds, because Kubernetes updates the slices of two families or Services one after the other. */
#include "common/diagnose/delivery.h"
#include "common/kube/kube.h"

struct delivery_watch;

struct delivery_watch_nodes { /* A growing list of node names. They are borrowed, and may repeat. */
        struct str_list names;
        size_t cap;
};
void delivery_watch_add_node(void *nodes, const char *name);

/* All pointers are borrowed and must stay valid until the @closed callback has run. */
struct delivery_watch_conf {
        struct kube *kube;
        bool (*are_nodes_known)(void *ctx); /* No IP is checked while this returns false. */
        /* These add the nodes that announce the Service: by layer 2, and by BGP in @family. */
        void (*find_l2_nodes)(void *ctx, const struct object *service, struct delivery_watch_nodes *nodes);
        void (*find_bgp_nodes)(void *ctx, const struct object *service, enum ip_family family,
                struct delivery_watch_nodes *nodes);
        /* Called when delivery_watch_get() has a new result. Must not call this module. */
        void (*on_service_changed)(void *ctx, const char *ns, const char *name);
        void *ctx;
};

struct delivery_watch *delivery_watch_new(const struct delivery_watch_conf *conf);
/* Closes asynchronously, then calls @closed. */
void delivery_watch_close(struct delivery_watch *w, void (*closed)(void *ctx), void *ctx);

/* Call when the Service or its announcing nodes have changed. @s is NULL if it has no IP from this controller. Otherwise
 * it is a decoded object, to which a reference is kept. */
void delivery_watch_update(
        struct delivery_watch *w, const char *ns, const char *name, const struct service *s);
/* Call when only the announcing nodes have changed. */
void delivery_watch_mark_dirty(struct delivery_watch *w, const char *ns, const char *name);

struct delivery_watch_result {
        const char *reason, *message; /* From delivery_check(); NULL if no problem is known. */
        bool is_pending; /* The stored condition reports a problem, which is neither confirmed nor refuted yet. */
};
/* The strings are valid until the next update, or until the caller returns to the event loop. */
struct delivery_watch_result delivery_watch_get(
        const struct delivery_watch *w, const char *ns, const char *name);
