/* SPDX-License-Identifier: Apache-2.0 */
/* Implements schema.h with the tables of schema_fields.h. For a misspelled field or kind it suggests
 * the closest known name. */
#include "cli/input/schema.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "cli/input/schema_fields.h"
#include "common/api/selector.h"
#include "common/base/typo.h"

#define GROUP "metallb.io/"
constexpr int FIELD_PATH_MAX = 160;
constexpr int KEY_MAX = 320; /* Above the longest valid key: a prefix of 253 bytes, a slash and 63 bytes. */
#define LABEL_RULE "at most 63 letters, digits, \"-\", \"_\" and \".\", with a letter or digit at both ends"

/* ---- Suggestions for typos ---- */

struct schema_suggestion {
        const char *word;
        size_t distance;
};

static void consider_suggestion(struct schema_suggestion *suggestion, const char *word, const char *candidate)
{
        size_t d = strcasecmp(word, candidate) == 0 ? 0 : typo_distance(word, candidate);

        if (d <= TYPO_DISTANCE_MAX && (!suggestion->word || d < suggestion->distance))
                *suggestion = (struct schema_suggestion){ candidate, d };
}

/* ---- Validating fields ---- */

struct schema_validator {
        struct buf *message;
        const char *kind, *name;
        bool is_v1beta2;
        const struct schema_field *spec; /* The field "spec" of this kind. */
        char path[FIELD_PATH_MAX]; /* Path of the field that is being validated. */
};

static int PRINTF_LIKE(2, 3) reject(const struct schema_validator *c, const char *fmt, ...)
{
        va_list ap;

        buf_addf(c->message, "%.40s %.60s would be rejected: ", c->kind, c->name);
        va_start(ap, fmt);
        buf_addv(c->message, fmt, ap);
        va_end(ap);
        return -EINVAL;
}

/* Appends @name to the path and returns the previous length, to which the caller truncates the path
 * afterwards. */
static size_t push_path(struct schema_validator *c, const char *name)
{
        size_t len = strlen(c->path);

        /* A path that is too long is truncated. */
        (void)snprintf(c->path + len, sizeof(c->path) - len, "%s%.60s", len ? "." : "", name);
        return len;
}

static int check_object(struct schema_validator *c, const cJSON *json, const struct schema_field *f);

static int check_string(const struct schema_validator *c, const cJSON *json)
{
        if (cJSON_IsString(json))
                return 0;
        return reject(c, "%s must be a string%s", c->path,
                cJSON_IsObject(json) || cJSON_IsArray(json) ? "" : ": put it in quotes");
}

static int check_name(const struct schema_validator *c, const cJSON *json)
{
        if (!cJSON_IsString(json))
                return check_string(c, json);
        if (selector_is_object_name(json->valuestring))
                return 0;
        return reject(c, "%s must consist of a-z, 0-9, \"-\" and \".\", with a letter or digit at both ends",
                c->path);
}

/* The API server converts the key of an annotation to lower case before it validates the key. */
static bool is_valid_key(const char *key, enum schema_type type)
{
        char lower[KEY_MAX] = "";

        if (type != ANNOTATIONS)
                return selector_is_label_key(key);
        for (size_t i = 0; key[i] != '\0' && i < sizeof(lower) - 1; i++)
                lower[i] = (char)tolower((unsigned char)key[i]);
        return selector_is_label_key(lower);
}

/* The cluster would accept the object, but not as it was meant. */
static int reject_without_value(const struct schema_validator *c, enum schema_type type)
{
        buf_addf(c->message, "%.40s %.60s: %s has no value", c->kind, c->name, c->path);
        if (type != ANNOTATIONS) /* For an annotation, kubectl 1.34 sends "". */
                buf_adds(c->message, ", so kubectl apply drops it");
        if (type == MATCH_LABELS)
                buf_adds(c->message, ", and the selector can match everything");
        buf_adds(c->message, ". For an empty value, write \"\"");
        return -EINVAL;
}

static int check_map_entry(const struct schema_validator *c, const cJSON *entry, enum schema_type type)
{
        if (cJSON_IsNull(entry))
                return reject_without_value(c, type);
        if (!cJSON_IsString(entry))
                return check_string(c, entry);
        if (type == MATCH_LABELS)
                return 0; /* The decoders validate selectors. */
        if (!is_valid_key(entry->string, type))
                return reject(c, "%s: after an optional DNS prefix, the key must have " LABEL_RULE, c->path);
        if (type == ANNOTATIONS)
                return 0;
        if (!selector_is_label_value(entry->valuestring))
                return reject(c, "%s: the value must have " LABEL_RULE, c->path);
        return 0;
}

static int check_string_map(struct schema_validator *c, const cJSON *json, enum schema_type type)
{
        const cJSON *item;
        int r = 0;

        if (!cJSON_IsObject(json))
                return reject(c, "%s must be an object", c->path);
        cJSON_ArrayForEach (item, json) {
                size_t len = push_path(c, item->string);

                if (r == 0)
                        r = check_map_entry(c, item, type);
                c->path[len] = '\0';
        }
        return r;
}

static bool is_quoted_integer(const cJSON *json)
{
        const char *text = cJSON_IsString(json) ? json->valuestring : "";

        text += text[0] == '-';
        return text[0] != '\0' && text[strspn(text, "0123456789")] == '\0';
}

static int check_bool(const struct schema_validator *c, const cJSON *json)
{
        const char *text = cJSON_IsString(json) ? json->valuestring : "";
        const bool is_quoted = strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0;

        if (cJSON_IsBool(json))
                return 0;
        return reject(c, "%s must be true or false%s", c->path, is_quoted ? ", without quotes" : "");
}

static int check_text(const struct schema_validator *c, const cJSON *json, const struct schema_field *f)
{
        if (!f->example || cJSON_IsString(json))
                return check_string(c, json);
        return reject(c, "%s must be a string such as \"%s\"", c->path, f->example);
}

static int check_int(const struct schema_validator *c, const cJSON *json, const struct schema_field *f)
{
        const bool is_integer = cJSON_IsNumber(json) && json->valuedouble == floor(json->valuedouble);

        if (is_quoted_integer(json))
                return reject(c, "%s must be an integer, without quotes", c->path);
        if (!is_integer)
                return reject(c, "%s must be an integer%s%s", c->path, f->example ? ", such as " : "",
                        f->example ? f->example : "");
        if (f->max > 0 && (json->valuedouble < 1 || json->valuedouble > f->max))
                return reject(c, "%s must be from 1 to %d", c->path, f->max);
        return 0;
}

static int check_value(struct schema_validator *c, const cJSON *json, const struct schema_field *f)
{
        switch (f->type) {
        case STRING: return check_text(c, json, f);
        case NAME: return check_name(c, json);
        case BOOL: return check_bool(c, json);
        case INT: return check_int(c, json, f);
        case LABELS:
        case ANNOTATIONS:
        case MATCH_LABELS: return check_string_map(c, json, f->type);
        case OBJECT: return check_object(c, json, f);
        default: return 0;
        }
}

static int check_item(struct schema_validator *c, const cJSON *item, const struct schema_field *f)
{
        if (cJSON_IsNull(item))
                return reject(c, "%s has an empty item: remove it", c->path);
        return check_value(c, item, f);
}

static int check_field(struct schema_validator *c, const cJSON *json, const struct schema_field *f)
{
        size_t len = push_path(c, f->name);
        const cJSON *item;
        int r = 0;

        if (!json || cJSON_IsNull(json))
                r = f->required ? reject(c, "%s is missing", c->path) : 0;
        else if (f->needs_v1beta2 && !c->is_v1beta2)
                r = reject(c, "%s does not exist in v1beta1: set apiVersion to " GROUP "v1beta2", c->path);
        else if (!f->is_list)
                r = check_value(c, json, f);
        else if (!cJSON_IsArray(json))
                r = reject(c, "%s must be a list", c->path);
        else
                cJSON_ArrayForEach (item, json)
                        r = r == 0 ? check_item(c, item, f) : r;
        c->path[len] = '\0';
        return r;
}

static const struct schema_field *find_field(const struct schema_field *fields, const char *name)
{
        for (; fields->name; fields++)
                if (strcmp(fields->name, name) == 0)
                        return fields;
        return nullptr;
}

static int check_known(struct schema_validator *c, const char *name, const struct schema_field *fields)
{
        struct schema_suggestion suggestion = { nullptr, 0 };
        const bool is_of_spec = strcmp(name, "spec") == 0 || find_field(c->spec->children, name);
        const bool is_indented_too_far = fields == schema_metadata && is_of_spec;

        if (find_field(fields, name))
                return 0;
        /* Validation ends here, so the path does not need to be restored. */
        (void)push_path(c, name);
        if (is_indented_too_far)
                return reject(c,
                        "unknown field %s: it is indented too far. Put spec at the level of metadata, and its fields below spec",
                        c->path);
        for (; fields->name; fields++)
                consider_suggestion(&suggestion, name, fields->name);
        return reject(c, "unknown field %s%s%s%s", c->path, suggestion.word ? " (" : "",
                suggestion.word ? suggestion.word : "", suggestion.word ? "?)" : "");
}

/* The objects in lists all have at least two fields. */
static int reject_non_object(const struct schema_validator *c, const struct schema_field *f)
{
        if (!f->is_list)
                return reject(c, "%s must be an object", c->path);
        return reject(c, "each item of %s must be an object with the fields %s and %s", c->path,
                f->children[0].name, f->children[1].name);
}

static int check_object(struct schema_validator *c, const cJSON *json, const struct schema_field *f)
{
        const cJSON *item;
        int r = 0;

        if (!cJSON_IsObject(json))
                return reject_non_object(c, f);
        /* Check for unknown fields first, because a misspelled required field would otherwise be reported as
         * missing. */
        cJSON_ArrayForEach (item, json)
                r = r == 0 ? check_known(c, item->string, f->children) : r;
        for (const struct schema_field *x = f->children; x->name && r == 0; x++)
                r = check_field(c, cJSON_GetObjectItemCaseSensitive(json, x->name), x);
        return r;
}

/* ---- Validating objects ---- */

static bool is_known_version(const char *version, const char *known)
{
        size_t n = strlen(GROUP);
        const char *at;

        if (strncmp(version, GROUP, n) != 0)
                return false;
        at = strstr(known, version + n);
        n = strlen(version + n);
        return at && n > 0 && (at == known || at[-1] == ' ') && (at[n] == ' ' || at[n] == '\0');
}

/* True if the apiVersion @version names another project's API group. A missing group, or one that resembles
 * MetalLB's, is more likely a mistake. */
static bool is_of_other_project(const char *version)
{
        const size_t len = strcspn(version, "/");
        const bool has_group = len > 0 && version[len] == '/';
        char group[TYPO_LEN_MAX + 1];

        /* A truncated group is still far from MetalLB's. */
        (void)snprintf(group, sizeof(group), "%.*s/", (int)MIN(len, sizeof(group)), version);
        return has_group && !strcasestr(group, "metallb") && typo_distance(group, GROUP) > TYPO_DISTANCE_MAX;
}

static bool is_namespace(const char *version, const char *kind)
{
        return strcmp(version, "v1") == 0 && strcmp(kind, "Namespace") == 0;
}

/* SOPS adds the member "sops", and may encrypt any value. An encrypted object of another kind does no harm. */
static bool is_needed_but_encrypted(const cJSON *json, const char *version, const char *kind)
{
        bool hides_kind = kind[0] == '\0' || strncmp(kind, "ENC[", 4) == 0;
        bool is_service = strcmp(kind, "Service") == 0 && !is_of_other_project(version);
        bool is_needed =
                strncmp(version, GROUP, strlen(GROUP)) == 0 || is_service || is_namespace(version, kind);

        return json_at(json, "sops.mac") && (hides_kind || is_needed);
}

static int reject_file(struct buf *message, const char *text)
{
        buf_adds(message, text);
        return -EINVAL;
}

static int reject_without_kind(const cJSON *json, struct buf *message)
{
        if (json_at(json, "metadata"))
                return reject_file(message, "an object in the files would be rejected: it has no kind");
        return reject_file(message,
                "this is not a Kubernetes object, because it has no kind: render Helm values with `helm template`, and keep other files out of the directory");
}

static int check_top_level(struct schema_validator *c, const cJSON *json, const struct schema_field *fields)
{
        const struct schema_field top = { .type = OBJECT, .children = fields };

        c->spec = find_field(fields, "spec");
        assert(c->spec);
        return check_object(c, json, &top);
}

static int check_one(const cJSON *json, struct buf *message)
{
        const char *version = json_str_at(json, "apiVersion", ""), *kind = json_str_at(json, "kind", "");
        struct schema_validator c = { .message = message,
                .kind = kind,
                .name = json_str_at(json, "metadata.name", ""),
                .is_v1beta2 = strcmp(version, GROUP "v1beta2") == 0 };
        struct schema_suggestion suggestion = { nullptr, 0 };

        if (is_needed_but_encrypted(json, version, kind))
                return reject_file(message,
                        "the file is encrypted with SOPS: decrypt it first (sops -d FILE | kubectl metallb plan -f -)");
        if (kind[0] == '\0')
                return reject_without_kind(json, message);
        if (is_of_other_project(version))
                return 0;
        if (is_namespace(version, kind))
                return check_top_level(&c, json, schema_namespace);
        for (size_t i = 0; schema_kinds[i].name; i++) {
                consider_suggestion(&suggestion, kind, schema_kinds[i].name);
                if (strcmp(schema_kinds[i].name, kind) != 0)
                        continue;
                if (!is_known_version(version, schema_kinds[i].versions))
                        return reject(&c, "its apiVersion must be " GROUP "%.*s",
                                (int)strcspn(schema_kinds[i].versions, " "), schema_kinds[i].versions);
                return schema_kinds[i].fields ? check_top_level(&c, json, schema_kinds[i].fields) : 0;
        }
        if (strncmp(version, GROUP, strlen(GROUP)) != 0)
                return 0; /* Such as a Service or an FRRConfiguration. */
        return reject(&c, "unknown kind%s%s%s", suggestion.word ? " (" : "",
                suggestion.word ? suggestion.word : "", suggestion.word ? "?)" : "");
}

int schema_check(const cJSON *tree, struct buf *message)
{
        const cJSON *items = nullptr, *item;
        int r = 0;

        if (cJSON_IsArray(tree))
                items = tree;
        else if (json_arr(tree, "items", &items) < 0)
                return check_one(tree, message);
        /* The recursion is bounded, because the parser limits the nesting depth. */
        cJSON_ArrayForEach (item, items)
                r = r == 0 ? schema_check(item, message) : r;
        return r;
}
