/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* scene - the controller's whole shell before a fakecluster: namespace "d" (label team: x), node n1 with 10.0.0.1, pools
 * in namespace "lb". */
#include "controller/manager.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"

struct scene {
        uv_loop_t loop;
        struct fakecluster *api;
        struct kube *k;
        struct metrics *m;
        struct events *events;
        struct reconcile *r;
        uint64_t reuse_delay_ms; /* for scene_open() */
        bool closed;
        int fault, faults_left;
        const char *method, *resource, *contains; /* of the requests that fail; NULL: any */
        unsigned want, n_before; /* for conditions: how many have an address, and had it from the start */
        const char *want_name;
        unsigned reverts;
};

void scene_init(struct scene *s);
void scene_open(struct scene *s); /* starts the shell */
void scene_restart(struct scene *s); /* as after a crash: nothing is kept but what the server has */
void scene_fini(struct scene *s);

void scene_put_pool(struct scene *s, const char *name, const char *range);
void scene_put_service(struct scene *s, const char *name, const char *type, const char *status);
const char *ip_of(const struct scene *s, const char *name); /* the Service's first; "": none */
/* A field of the object's condition, "" without one. */
const char *condition_of(const cJSON *o, const char *type, const char *field);

bool scene_is_settled(void *ctx); /* ready, and nothing to do */
void scene_settle(struct scene *s);
