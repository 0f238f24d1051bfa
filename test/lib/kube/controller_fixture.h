/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* controller_fixture - the complete controller, running against a fake API server (fake_cluster.h).
 *
 * The cluster starts with the namespace "d" (label team: x) and the node n1 with the address 10.0.0.1. Pools
 * are in the namespace "lb". */
#include "controller/manager.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"

struct scene {
        uv_loop_t loop;
        struct fakecluster *api;
        struct kube *k;
        struct metrics *m;
        struct events *events;
        struct manager *r;
        uint64_t reuse_delay_ms; /* Set this before controller_fixture_start(). */
        bool closed;
        int fault, faults_left;
        /* Select the requests that fail; NULL matches any request. */
        const char *method, *resource, *contains;
        /* For wait conditions: the expected number of Services with an IP, and the number that had an IP from
         * the start. */
        unsigned want, n_before;
        const char *want_name;
        unsigned reverts;
};

void scene_init(struct scene *s);
void scene_open(struct scene *s); /* Starts the controller. */
/* Restarts the controller as after a crash: only the API server's state survives. */
void scene_restart(struct scene *s);
void scene_fini(struct scene *s);

void scene_put_pool(struct scene *s, const char *name, const char *range);
void scene_put_service(struct scene *s, const char *name, const char *type, const char *status);
/* Returns the Service's first ingress IP, or "" if there is none. */
const char *ip_of(const struct scene *s, const char *name);
/* Returns @field of the object's condition of @type, or "" if there is no such condition. */
const char *condition_of(const cJSON *o, const char *type, const char *field);

bool scene_is_settled(void *ctx); /* True if the controller is ready and has no pending work. */
void scene_settle(struct scene *s);
