/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the shared parts of all decoders: metadata, reference counting, conditions and string lists. */
#include "common/api/object.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* First block of the arena in which object_build() measures an object's size. Most objects need no second
 * block. */
constexpr int MEASURE_ARENA_SIZE = 4096;

const char *const object_annotation_prefixes[] = { "metallb.io/", "metallb.universe.tf/", nullptr };

struct object *object_free(struct object *o)
{
        if (o && o->extra_refs > 0)
                o->extra_refs--;
        else if (o)
                (void)arena_free(o->arena);
        return nullptr;
}

struct object *object_ref(const struct object *o)
{
        /* Casting away const is safe, because only this file reads the reference count. */
        struct object *writable = (struct object *)(uintptr_t)o;

        assert(o->extra_refs < UINT16_MAX);
        writable->extra_refs++;
        return writable;
}

const char *object_text(struct arena *a, const cJSON *obj, const char *key)
{
        const char *text = "";

        (void)json_str(obj, key, &text); /* If the member is absent or not a string, text stays "". */
        return text[0] != '\0' ? arena_dup(a, text) : "";
}

void object_set_error(const char **error, struct arena *a, const char *fmt, ...)
{
        char text[ERR_TEXT_MAX];
        va_list ap;

        if (*error)
                return;
        va_start(ap, fmt);
        /* Truncation is acceptable in a message for the user. */
        (void)vsnprintf(text, sizeof(text), fmt, ap);
        va_end(ap);
        /* Replace everything but printable ASCII. The message quotes user input that may be truncated
         * mid-character, and a status that contains the message must read back unchanged from the API
         * server. */
        for (char *c = text; *c; c++)
                if (*c < ' ' || *c > '~')
                        *c = '?';
        *error = arena_dup(a, text);
}

/* Like object_text(), but does not copy a text that thousands of cached objects have in common. */
static const char *common_text(struct arena *a, const cJSON *obj, const char *key)
{
        static const char *const known[] = { "metallb-system", "True", "False", "metallb.io/IPAllocated",
                "IPAllocated", "metallb.io/Announced", "Announced" };
        const char *text = "";

        (void)json_str(obj, key, &text);
        for (size_t i = 0; i < ARRAY_LEN(known); i++)
                if (strcmp(text, known[i]) == 0)
                        return known[i];
        return object_text(a, obj, key);
}

static int64_t get_time(const cJSON *obj, const char *key)
{
        const char *text = "";
        int64_t seconds = 0;

        if (json_str(obj, key, &text) < 0 || json_time(text, &seconds) < 0)
                return 0;
        return seconds;
}

static void fill_metadata(struct object *o, const struct object_kind *kind, const cJSON *json)
{
        const cJSON *meta = json_at(json, "metadata");
        int64_t generation = json_int_clamped(meta, "generation", 0);
        const char *text;

        /* Arrays come before strings, because an array after a string needs padding. */
        if (kind->fill_maps) {
                kind->fill_maps(o, json);
        } else if (!kind->minimal_metadata) {
                o->labels = kv_list_from(o->arena, json_at(meta, "labels"));
                o->labels.rest = o->labels.n > OBJECT_LABELS_MAX ? KV_REST_FAILS : KV_COMPLETE;
                o->annotations = kv_list_from_prefixed(
                        o->arena, json_at(meta, "annotations"), object_annotation_prefixes);
        }
        o->ns = common_text(o->arena, meta, "namespace");
        o->name = object_text(o->arena, meta, "name");
        o->uid = kind->minimal_metadata ? "" : object_text(o->arena, meta, "uid");
        o->resource_version = object_text(o->arena, meta, "resourceVersion");
        o->generation = generation > 0 && generation <= UINT32_MAX ? (uint32_t)generation : 0;
        o->created_s = get_time(meta, "creationTimestamp");
        o->deleting = json_str(meta, "deletionTimestamp", &text) == 0;
}

static struct object *build_in_arena(size_t arena_bytes, const struct object_kind *kind, const cJSON *json)
{
        struct arena *a = arena_new(arena_bytes);
        struct object *o = arena_calloc(a, 1, kind->size);

        o->arena = a;
        fill_metadata(o, kind, json);
        if (kind->fill)
                kind->fill(o, json);
        return o;
}

/* Each object is decoded twice: once to measure it, and again into a block of exactly that size. Memory
 * matters more than time here, because ten thousand objects decode in a second but are kept for hours. */
int object_build(struct object **ret, const struct object_kind *kind, const cJSON *json)
{
        CLEANUP(object_freep) struct object *measured = nullptr;
        const char *name = "";

        assert(kind->size >= sizeof(struct object));
        (void)json_str(json_at(json, "metadata"), "name", &name);
        if (name[0] == '\0')
                return ERR_MALFORMED;
        measured = build_in_arena(MEASURE_ARENA_SIZE, kind, json);
        *ret = build_in_arena(arena_used(measured->arena), kind, json);
        return 0;
}

struct condition_list condition_list_from(struct arena *a, const cJSON *json)
{
        struct condition_list l = {};
        const cJSON *item;
        size_t n = 0;

        if (!cJSON_IsArray(json))
                return l;
        cJSON_ArrayForEach (item, json)
                n += json_str_at(item, "type", nullptr) != nullptr;
        l.v = arena_calloc(a, n, sizeof(*l.v));
        cJSON_ArrayForEach (item, json) {
                if (!json_str_at(item, "type", nullptr))
                        continue;
                l.v[l.n++] = (struct condition){
                        .type = common_text(a, item, "type"),
                        .status = common_text(a, item, "status"),
                        .reason = common_text(a, item, "reason"),
                        .message = object_text(a, item, "message"),
                        .observed_generation = json_int_clamped(item, "observedGeneration", 0),
                        .last_transition_s = get_time(item, "lastTransitionTime"),
                };
        }
        return l;
}

const struct condition *condition_get(const struct condition_list *l, const char *type)
{
        for (size_t i = 0; i < l->n; i++)
                if (strcmp(l->v[i].type, type) == 0)
                        return &l->v[i];
        return nullptr;
}

struct str_list str_list_from(struct arena *a, const cJSON *json)
{
        struct str_list l = {};
        const cJSON *item;
        size_t n = 0;

        if (!cJSON_IsArray(json))
                return l;
        cJSON_ArrayForEach (item, json)
                n += cJSON_IsString(item) != 0;
        l.v = arena_calloc(a, n, sizeof(*l.v));
        cJSON_ArrayForEach (item, json) {
                if (cJSON_IsString(item))
                        l.v[l.n++] = arena_dup(a, item->valuestring);
        }
        return l;
}

struct str_list str_list_field(struct arena *a, const cJSON *obj, const char *field, const char **error)
{
        const cJSON *list = json_at(obj, field);
        struct str_list l = str_list_from(a, list);

        if (list && (!cJSON_IsArray(list) || l.n != (size_t)cJSON_GetArraySize(list)))
                object_set_error(error, a, "%s must be a list of strings", field);
        return l;
}

bool str_list_has(const struct str_list *l, const char *text)
{
        for (size_t i = 0; i < l->n; i++)
                if (strcmp(l->v[i], text) == 0)
                        return true;
        return false;
}

const char *str_list_find_duplicate(const struct str_list *l, struct arena *a)
{
        const char **sorted = arena_sort(a, l->v, l->n);

        for (size_t i = 1; i < l->n; i++)
                if (strcmp(sorted[i - 1], sorted[i]) == 0)
                        return sorted[i];
        return nullptr;
}

bool object_is_selected(
        const struct object *o, const struct str_list *names, const struct selector_list *selectors)
{
        if (str_list_has(names, o->name))
                return true;
        return selectors->n > 0 ? selector_list_matches(selectors, &o->labels) : names->n == 0;
}
