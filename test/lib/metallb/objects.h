/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* objects - the objects of a small cluster as JSON, which the model of MetalLB and the speaker's code both read. */
#include "common/base/json.h"

constexpr int REFERENCE_OBJECTS_MAX = 8; /* Of one kind. */

enum reference_kind {
        REFERENCE_POOLS,
        REFERENCE_COMMUNITIES,
        REFERENCE_ADVS,
        REFERENCE_PEERS,
        REFERENCE_L2ADVS,
        REFERENCE_SECRETS,
        REFERENCE_NODES,
        REFERENCE_SERVICES,
        REFERENCE_SLICES,
        REFERENCE_N_KINDS,
};

/* An object never changes, so a copy of this struct is a snapshot. Free slots are nullptr. */
struct reference_objects {
        const cJSON *v[REFERENCE_N_KINDS][REFERENCE_OBJECTS_MAX];
};

#define REFERENCE_FOREACH(o, objects, kind) \
        for (const cJSON *const *o##_at = (objects)->v[kind], *o; \
                o##_at < (objects)->v[kind] + REFERENCE_OBJECTS_MAX; o##_at++) \
                if ((o = *o##_at) != nullptr)

struct reference_store { /* Initialize to zero. */
        struct reference_objects now;
        cJSON *versions; /* Owns every version of every object. */
        int n_versions;
};

struct reference_change {
        enum reference_kind kind;
        size_t slot;
};

/* Creates or replaces an object, and takes it over. A Service gets the IP that it requests. */
struct reference_change reference_store_put(
        struct reference_store *s, enum reference_kind kind, cJSON *object);
struct reference_change reference_store_delete(
        struct reference_store *s, enum reference_kind kind, const char *name);
/* Applies one request of test/recordings. */
struct reference_change reference_store_request(struct reference_store *s, const cJSON *request);
void reference_store_fini(struct reference_store *s);

const char *reference_name(const cJSON *object);
/* May be nullptr. */
const cJSON *reference_find(
        const struct reference_objects *objects, enum reference_kind kind, const char *name);
