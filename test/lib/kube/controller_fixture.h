/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* controller_fixture - the complete controller, running against a fake API server (fake_cluster.h).
 *
 * The cluster starts with the namespace "d" (label team: x) and the node n1 with the address 10.0.0.1. Pools
 * are in the namespace "lb". */
#include "controller/manager.h"
#include "test/lib/kube/fake_cluster.h"
#include "test/lib/kube/fake_http.h"

struct controller_fixture {
        uv_loop_t loop;
        struct fake_cluster *api;
        struct kube *k;
        struct metrics *m;
        struct events *events;
        struct manager *r;
        uint64_t reuse_delay_ms; /* Set this before controller_fixture_start(). */
        bool skip_conflicts; /* Likewise. */
        bool speakers_disabled, bgp_disabled; /* Likewise. */
        const char *lb_class; /* Likewise; nullptr for none. */
        bool closed;
        int fault, faults_left;
        /* Select the requests that fail; nullptr matches any request. */
        const char *method, *resource, *contains;
        /* For wait conditions: the expected number of Services with an IP, and the number that had an IP from
         * the start. */
        unsigned want, n_before;
        const char *want_name;
        unsigned reverts;
};

void controller_fixture_init(struct controller_fixture *s);
/* Calls controller_fixture_init(), and creates the pool "p" with the addresses @range. */
void controller_fixture_init_with_pool(struct controller_fixture *s, const char *range);
void controller_fixture_start(struct controller_fixture *s); /* Starts the controller. */
/* Restarts the controller as after a crash: only the API server's state survives. */
void controller_fixture_restart(struct controller_fixture *s);
void controller_fixture_fini(struct controller_fixture *s);

void controller_fixture_put_pool(struct controller_fixture *s, const char *name, const char *range);
void controller_fixture_put_service(
        struct controller_fixture *s, const char *name, const char *type, const char *status);
/* Creates the LoadBalancer Services "s0" to "s<n-1>", without a status. */
void controller_fixture_put_services(struct controller_fixture *s, unsigned n);
/* Returns the Service's first ingress IP, or "" if there is none. */
const char *service_ip(const struct controller_fixture *s, const char *name);
/* Returns @field of the object's condition of @type, or "" if there is no such condition. */
const char *condition_field(const cJSON *o, const char *type, const char *field);
/* Returns the message of the Service's IPAllocated condition, or "" if there is none. */
const char *controller_fixture_allocation_message(const struct controller_fixture *s, const char *name);

bool controller_fixture_has_ip(void *ctx); /* True if the Service `want_name` has an IP. */
bool controller_fixture_is_idle(void *ctx); /* True if the controller is ready and has no pending work. */
void controller_fixture_wait_idle(struct controller_fixture *s);
