/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* status_object - decodes the objects that say that a node announces a Service, such as ServiceL2Status, and
 * builds the request bodies that create and update them. Pure: no I/O, clock or logging.
 *
 * A node may have thousands of these objects, so the decoded form consists mostly of hashes. */
#include "common/api/object.h"
#include "common/api/resource.h"
#include "common/base/buf.h"
#include "common/base/ip_pair.h"

/* A kind of status object. The status names the node and the Service, and has one list of names. */
struct status_object_kind {
        const struct resource_type *type;
        const char *name_prefix; /* For metadata.generateName. */
        const char *list; /* The name of the list in the status. */
        void (*add_item)(struct buf *b, const char *name); /* Appends one element of that list, as JSON. */
        const char *(*item_name)(const cJSON *item); /* Returns "" for an element that is invalid. */
        object_decode_fn decode; /* Calls status_object_decode() with this kind. */
};

struct status_object { /* A stored object. The label list and the strings of the status are not kept. */
        struct object meta;
        const char *service_ns, *service_name; /* Taken from the labels; "" if absent. */
        /* Hash of status.node, serviceName and serviceNamespace, which are immutable once set. */
        uint64_t identity_hash;
        uint64_t names_hash; /* Order-independent hash of the list. */
        /* Hash of the UID in ownerReferences; 0 unless that list has exactly one entry. */
        uint64_t owner_hash;
        uint32_t service_uid_hash; /* See status_read_uid_hash(). */
        struct ip_pair ips; /* See status_read_ips(). */
        bool has_status;
        /* The status has serviceName and serviceNamespace. The CRD of MetalLB 0.14 lacks these fields;
         * identity_hash then uses the labels. */
        bool status_names_service;
        /* The list is sorted and has no duplicates, as this speaker would write it. */
        bool is_sorted;
};

int status_object_decode(
        struct object **ret, const cJSON *json, const struct status_object_kind *kind) MUST_CHECK;
static inline const struct status_object *status_object_of(const struct object *o)
{
        return (const struct status_object *)o;
}

struct status_object_desired { /* The desired content of an object. All pointers are borrowed. */
        const struct status_object_kind *kind;
        const char *node, *service_ns, *service_name;
        uint32_t service_uid_hash;
        struct ip_pair ips;
        const char *const *names; /* Sorted. */
        size_t n_names;
};

uint64_t status_object_hash_identity(const char *node, const char *service_ns, const char *service_name);
uint64_t status_object_hash_names(const char *const *names, size_t n);
uint64_t status_object_hash_owner(const char *uid);
/* Copies an array of strings into a single allocation, which the caller releases with free(). Returns nullptr
 * if @n is 0. */
char **status_object_copy_names(const char *const *names, size_t n) MUST_CHECK;

/* These functions append request bodies: a POST that creates the object (the API server generates the name),
 * a merge patch of its annotations and ownerReferences, and a merge patch of its status. If @pod is nullptr,
 * no owner is written. */
void status_object_create_body(
        struct buf *b, const struct status_object_desired *desired, const char *pod, const char *uid);
void status_object_metadata_patch(
        struct buf *b, const struct status_object_desired *desired, const char *pod, const char *uid);
void status_object_status_patch(struct buf *b, const struct status_object_desired *desired);
