/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* object - the parts that all decoded Kubernetes objects share: metadata, conditions, and one arena that
 * holds the whole object. Pure: no I/O, clock or logging.
 *
 * A decoder takes the JSON of one object and copies only the fields that the programs use, so the JSON tree
 * can be freed immediately. No content that the API server can store makes a decoder fail: a field of an
 * unexpected type is treated as absent. The only error is ERR_MALFORMED (metadata.name is missing).
 * A configuration error, such as a range that does not parse, is stored in the object as a message
 * for the user. */
#include "common/api/selector.h"
#include "common/base/arena.h"
#include "common/base/ip.h"
#include "common/base/json.h"

/* An object with more labels may have lost some to its field mask. */
constexpr int OBJECT_LABELS_MAX = 10000;

struct object { /* Object metadata. This struct is the first member of every decoded kind. */
        struct arena *arena; /* Owns this object and everything that the object points to. */
        const char *ns; /* Namespace; "" for cluster-scoped kinds. */
        const char *name;
        const char *uid;
        const char *resource_version; /* metadata.resourceVersion, an opaque string. */
        int64_t created_s; /* metadata.creationTimestamp as Unix time; 0 if absent. */
        uint32_t generation; /* metadata.generation; 0 if absent. */
        bool deleting; /* metadata.deletionTimestamp is set. */
        bool is_large; /* An informer had to reduce the object's JSON; see common/api/field_mask.h. */
        uint16_t extra_refs; /* Number of object_ref() calls that no object_free() has matched yet. */
        struct kv_list labels;
        /* Only the annotations whose key starts with one of object_annotation_prefixes. */
        struct kv_list annotations;
};

/* The annotation prefixes that are kept: "metallb.io/" and "metallb.universe.tf/", followed by nullptr. Other
 * annotations are dropped because they can be large. */
extern const char *const object_annotation_prefixes[];

/* Decodes one object of a specific kind. On success the caller owns *ret and frees it with object_free(). */
typedef int (*object_decode_fn)(struct object **ret, const cJSON *json);

/* Releases one reference to an object of any kind, and frees the object with the last reference. Accepts
 * nullptr. Always returns nullptr. */
struct object *object_free(struct object *o);
/* Takes an extra reference to @o, which object_free() releases. Lets a caller keep an old version of an
 * object after a newer version has replaced it. Not thread-safe. */
struct object *object_ref(const struct object *o);
DEFINE_CLEANUP(struct object, object_free);

/* Describes a kind to object_build(). Used only by decoders. */
struct object_kind {
        size_t size; /* Size of the kind's struct, which starts with a struct object. */
        bool minimal_metadata; /* Do not keep the uid, labels and annotations; they stay "" or empty. */
        /* Optional. Copies the labels and annotations, for a kind that does not keep all of them. */
        void (*fill_maps)(struct object *o, const cJSON *json);
        /* Copies the kind's fields from @json into @o, which is zeroed except for the metadata. Allocate
         * strings and arrays from o->arena. The callback runs twice per object, the first time only to
         * measure the size. nullptr for a kind that has only metadata. */
        void (*fill)(struct object *o, const cJSON *json);
};
/* Decodes an object into an arena of exactly the required size. Returns 0, or ERR_MALFORMED if metadata.name
 * is missing. */
int object_build(struct object **ret, const struct object_kind *kind, const cJSON *json) MUST_CHECK;
/* Stores a formatted message of printable ASCII in *@error, allocated from @a. Does nothing if *@error is
 * already set, so the first error wins. */
void object_set_error(const char **error, struct arena *a, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Returns a copy of the string member @key, or "" if the member is absent or not a string. */
const char *object_text(struct arena *a, const cJSON *obj, const char *key);

struct condition { /* A meta/v1 Condition. */
        const char *type, *status, *reason, *message; /* Never nullptr. */
        int64_t observed_generation, last_transition_s;
};

struct condition_list {
        struct condition *v;
        size_t n;
};

struct condition_list condition_list_from(struct arena *a, const cJSON *json);
/* Returns the condition of the given @type, or nullptr if there is none. */
const struct condition *condition_get(const struct condition_list *l, const char *type);

struct str_list {
        const char **v;
        size_t n;
};

/* Copies a JSON array of strings. Items that are not strings are skipped. */
struct str_list str_list_from(struct arena *a, const cJSON *json);
/* Like str_list_from(), for a member @field that must be either absent or a list of strings. Any other value
 * sets *@error, because treating a mistyped restriction as absent would lift the restriction. */
struct str_list str_list_field(struct arena *a, const cJSON *obj, const char *field, const char **error);
bool str_list_has(const struct str_list *l, const char *text);
/* Returns a string that occurs more than once in @l, or nullptr. Allocates a sorted copy of the list from
 * @a. */
const char *str_list_find_duplicate(const struct str_list *l, struct arena *a);
/* True if @o is in @names or matches one of @selectors, or if both lists are empty. */
bool object_is_selected(
        const struct object *o, const struct str_list *names, const struct selector_list *selectors);
