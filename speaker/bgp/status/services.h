/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* services - reports the Services that this node announces by BGP: in the log, events and ServiceBGPStatus
 * objects. As in MetalLB, these show what the node intends. The gauges also depend on the state of its sessions. */
#include "common/kube/list_once.h"
#include "speaker/bgp/status/outcome.h"
#include "speaker/status/announcements.h"
#include "speaker/status/service_status.h"

struct bgp_services_conf { /* The pointers are borrowed. */
        struct kube *kube;
        const char *ns, *pod;
        const struct informer *services;
        const struct announcements *announcements;
        void (*on_write_error)(void *ctx); /* bgp_services.write_error has changed. */
        void *ctx;
};

struct bgp_services { /* Set `conf`, and the rest to zero. */
        struct bgp_services_conf conf;
        int write_error; /* Why ServiceBGPStatus objects cannot be written, or 0. */

        /* These fields are private. */
        struct service_status_writer *writer; /* nullptr until there is an object to write or to delete. */
        struct list_once *leftovers; /* The search for the objects of an earlier speaker on this node. */
        char *pod_uid;
        bool is_pod_known, is_complete;
};

void bgp_services_close(struct bgp_services *s);
/* See control_announcer_ops.on_pod_uid. */
void bgp_services_set_pod_uid(struct bgp_services *s, const char *uid);
/* Declares that every Service has been reported, which allows writes and deletions. Idempotent. */
void bgp_services_set_complete(struct bgp_services *s);

/* Reports how @outcome differs from the fields of @claim. Returns true if the node starts to announce the IP. */
bool bgp_services_report_claim(const struct bgp_services *s, const struct view_service *service,
        const struct view_claim *claim, const struct bgp_outcome *outcome);
/* Reports the union of the @peers of a Service's claims. */
void bgp_services_report_peers(struct bgp_services *s, const struct view_service *service,
        const struct bgpconf_node *node, uint64_t peers, bool has_new_ip);
