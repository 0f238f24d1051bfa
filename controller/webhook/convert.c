/* SPDX-License-Identifier: Apache-2.0 */
/* Implements convert.h. The parsed objects are edited in place and printed again, so fields that this file
 * does not know are preserved. Pure: no I/O, clock or logging. */
#include "controller/webhook/convert.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/json.h"
#include "controller/webhook/validate.h"

#define GROUP "metallb.io/"
/* CONVERT_ANNOTATION holds a few fields. One with more JSON values is ignored, because it is parsed too. */
constexpr int SAVED_VALUES_MAX = 100;
/* Annotations can have 256 KiB, and the rest of a BGPPeer is small. */
constexpr size_t OBJECT_MAX = 1 << 20;
constexpr int UID_MAX = 128;

static const char *const only_v1beta2[] = { "connectTime", "disableMP", "dualStackAddressFamily",
        "dynamicASN", "enableGracefulRestart", "interface", "localASN", "passwordSecret", "vrf" };

static cJSON *member(cJSON *obj, const char *key)
{
        return cJSON_GetObjectItemCaseSensitive(obj, key);
}

/* Returns the JSON object stored under @key, and creates it if it is missing or null. Returns nullptr if the
 * member has another type. */
static cJSON *ensure_object_member(cJSON *obj, const char *key)
{
        cJSON *m = member(obj, key);

        if (m && !cJSON_IsNull(m))
                return cJSON_IsObject(m) ? m : nullptr;
        cJSON_DeleteItemFromObjectCaseSensitive(obj, key);
        return cJSON_AddObjectToObject(obj, key);
}

/* ---- v1beta2 to v1beta1 ---- */

static bool save_to_annotation(cJSON *object, const cJSON *extra)
{
        cJSON *meta = ensure_object_member(object, "metadata");
        cJSON *annotations = meta ? ensure_object_member(meta, "annotations") : nullptr;
        char *text;

        if (!annotations)
                return false;
        text = cJSON_PrintUnformatted(extra);
        cJSON_DeleteItemFromObjectCaseSensitive(annotations, CONVERT_ANNOTATION);
        cJSON_AddStringToObject(annotations, CONVERT_ANNOTATION, text);
        cJSON_free(text);
        return true;
}

/* Returns false if a member has the wrong type, as the other functions that edit an object do. */
static bool to_v1beta1(cJSON *object)
{
        CLEANUP(json_deletep) cJSON *extra = cJSON_CreateObject();
        cJSON *spec = member(object, "spec");

        for (size_t i = 0; i < ARRAY_LEN(only_v1beta2); i++) {
                cJSON *m = cJSON_DetachItemFromObjectCaseSensitive(spec, only_v1beta2[i]);

                if (m)
                        cJSON_AddItemToObject(extra, only_v1beta2[i], m);
        }
        return !extra->child || save_to_annotation(object, extra);
}

/* ---- v1beta1 to v1beta2 ---- */

/* Moves the fields saved in CONVERT_ANNOTATION back into the spec. Only the v1beta2-only fields are accepted,
 * because any user may have edited the annotation. */
static bool restore_from_annotation(cJSON *object, const char *text)
{
        CLEANUP(json_deletep) cJSON *extra = nullptr;
        cJSON *spec = ensure_object_member(object, "spec");
        const size_t len = strlen(text);
        int r = json_count_values(text, len) <= SAVED_VALUES_MAX ? json_parse(&extra, text, len)
                                                                 : ERR_TOO_BIG;

        if (!spec)
                return false;
        for (size_t i = 0; r == 0 && i < ARRAY_LEN(only_v1beta2); i++) {
                cJSON *m = cJSON_DetachItemFromObjectCaseSensitive(extra, only_v1beta2[i]);

                if (!m)
                        continue;
                cJSON_DeleteItemFromObjectCaseSensitive(spec, only_v1beta2[i]);
                cJSON_AddItemToObject(spec, only_v1beta2[i], m);
        }
        return true;
}

static bool to_v1beta2(cJSON *object)
{
        cJSON *spec = member(object, "spec"), *meta = member(object, "metadata");
        cJSON *annotations = member(meta, "annotations");
        const char *text = nullptr;
        int64_t port = 1;

        /* In v1beta1, port 0 selects the default port. In v1beta2, the field is omitted instead. */
        if (json_int(spec, "peerPort", &port) == 0 && port == 0)
                cJSON_DeleteItemFromObjectCaseSensitive(spec, "peerPort");
        if (json_str(annotations, CONVERT_ANNOTATION, &text) < 0)
                return true;
        if (!restore_from_annotation(object, text))
                return false;
        cJSON_DeleteItemFromObjectCaseSensitive(annotations, CONVERT_ANNOTATION);
        if (!annotations->child)
                cJSON_DeleteItemFromObjectCaseSensitive(meta, "annotations");
        return true;
}

/* ---- ConversionReview handling ---- */

static bool is_supported_version(const char *version)
{
        return strcmp(version, GROUP "v1beta1") == 0 || strcmp(version, GROUP "v1beta2") == 0;
}

/* Returns the path of the member that has made editing @object fail. */
static const char *mistyped_member(const cJSON *object)
{
        static const char *const paths[] = { "spec", "metadata" };

        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
                const cJSON *m = json_at(object, paths[i]);
                bool has_wrong_type = m && !cJSON_IsNull(m) && !cJSON_IsObject(m);

                if (has_wrong_type)
                        return paths[i];
        }
        return "metadata.annotations";
}

/* Returns about the length of @json as text, if every byte is escaped that can be. The recursion is bounded, because
 * the parser limits the nesting depth. */
static size_t printed_size(const cJSON *json)
{
        const char *const texts[] = { json->string, json->valuestring };
        const cJSON *item;
        size_t n = cJSON_IsNumber(json) ? 26 : 8;

        for (size_t i = 0; i < ARRAY_LEN(texts); i++)
                for (const char *c = texts[i]; c && *c != '\0'; c++)
                        n += (unsigned char)*c < ' ' ? 6 : 1 + (*c == '"' || *c == '\\');
        cJSON_ArrayForEach (item, json)
                n += printed_size(item);
        return n;
}

static int convert_one(cJSON *object, const char *to, struct err *e)
{
        const char *from = json_str_at(object, "apiVersion", "");
        bool converted;

        if (strcmp(json_str_at(object, "kind", ""), "BGPPeer") != 0 || !is_supported_version(from))
                return err_set(e, ERR_REJECTED, "cannot convert %.60s of %.60s",
                        json_str_at(object, "kind", ""), from);
        if (printed_size(object) > OBJECT_MAX)
                return err_set(
                        e, ERR_REJECTED, "cannot convert a BGPPeer of more than %zu KiB", OBJECT_MAX >> 10);
        if (strcmp(from, to) == 0)
                return 0;
        converted = strcmp(to, GROUP "v1beta1") == 0 ? to_v1beta1(object) : to_v1beta2(object);
        if (!converted)
                return err_set(e, ERR_REJECTED, "cannot convert a BGPPeer whose %s is not an object",
                        mistyped_member(object));
        cJSON_SetValuestring(member(object, "apiVersion"), to);
        return 0;
}

static int convert_all(cJSON *objects, const char *to, struct err *e)
{
        cJSON *item;

        if (!is_supported_version(to))
                return err_set(e, ERR_REJECTED, "cannot convert to %.60s", to);
        cJSON_ArrayForEach (item, objects) {
                int r = convert_one(item, to, e);

                if (r < 0)
                        return r;
        }
        return 0;
}

/* Prints one object at a time, because cJSON needs three times the size of the text. */
static void write_objects(struct buf *out, const cJSON *objects)
{
        const cJSON *item;

        buf_adds(out, ",\"convertedObjects\":[");
        cJSON_ArrayForEach (item, objects) {
                CLEANUP(freep) char *text = cJSON_PrintUnformatted(item);

                buf_adds(out, text);
                buf_adds(out, item->next ? "," : "");
        }
        buf_addc(out, ']');
}

int convert_review(struct buf *out, const char *body, size_t len, struct err *e)
{
        CLEANUP(json_deletep) cJSON *review = nullptr;
        const cJSON *request = nullptr, *list = nullptr;
        struct err failure = {};
        const char *version, *uid;
        int r;

        r = webhook_check_size(body, len, e);
        if (r < 0)
                return r;
        r = json_parse(&review, body, len);
        if (r < 0)
                return err_set(e, r, "the body is not valid JSON");
        version = json_str_at(review, "apiVersion", "");
        if (strcmp(json_str_at(review, "kind", ""), "ConversionReview") != 0 ||
                (strcmp(version, "apiextensions.k8s.io/v1") != 0 &&
                        strcmp(version, "apiextensions.k8s.io/v1beta1") != 0))
                return err_set(
                        e, ERR_MALFORMED, "the body is not a ConversionReview of apiextensions.k8s.io");
        (void)json_obj(review, "request", &request);
        uid = json_str_at(request, "uid", "");
        if (*uid == '\0' || strlen(uid) > UID_MAX)
                return err_set(e, ERR_MALFORMED, "the request has no uid");
        (void)json_arr(request, "objects", &list);
        r = convert_all((cJSON *)(uintptr_t)list, json_str_at(request, "desiredAPIVersion", ""), &failure);
        buf_adds(out, "{\"apiVersion\":");
        buf_add_json(out, version);
        buf_adds(out, ",\"kind\":\"ConversionReview\",\"response\":{\"uid\":");
        buf_add_json(out, uid);
        if (r == 0) {
                write_objects(out, list);
                buf_adds(out, ",\"result\":{\"status\":\"Success\"}}}");
        } else {
                buf_adds(out, ",\"result\":{\"status\":\"Failure\",\"message\":");
                buf_add_json(out, failure.text);
                buf_adds(out, "}}}");
        }
        return buf_ok(out) ? 0 : err_set(e, ERR_TOO_BIG, "the converted objects are too large");
}
