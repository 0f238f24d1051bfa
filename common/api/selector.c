/* SPDX-License-Identifier: Apache-2.0 */
/* Implements label selectors.
 *
 * A selector is compiled to a list of requirements, each with a key, an operator and values. The matchLabels
 * come first, sorted by key, each as an In with one value. The matchExpressions follow in their original
 * order. Every requirement has a text form, and all equality checks compare text. That is unambiguous because
 * keys and values are validated as label keys and values, so they cannot contain a separator. */
#include "common/api/selector.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/json.h"

constexpr int NAME_MAX_LEN = 63; /* Maximum length of a label name or label value. */
constexpr int SUBDOMAIN_MAX_LEN = 253; /* Maximum length of the prefix of a label key. */

enum selector_op { OP_IN, OP_NOT_IN, OP_EXISTS, OP_DOES_NOT_EXIST };

static const struct {
        const char *name;
        bool has_values;
} ops[] = {
        [OP_IN] = { "In", true },
        [OP_NOT_IN] = { "NotIn", true },
        [OP_EXISTS] = { "Exists", false },
        [OP_DOES_NOT_EXIST] = { "DoesNotExist", false },
};

struct selector_requirement {
        const char *key;
        enum selector_op op;
        const char **values; /* Sorted. */
        size_t n_values;
};

struct selector {
        struct selector_requirement *v;
        const char **texts; /* The text form of each requirement. */
        size_t n, n_labels; /* The first n_labels of the n requirements come from matchLabels. */
        const char *canonical;
};

static bool is_alnum(char c)
{
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* True for 1 to 63 characters of [A-Za-z0-9-_.] that start and end with a letter or digit. */
static bool is_label_name(const char *p, size_t len)
{
        if (len == 0 || len > NAME_MAX_LEN || !is_alnum(p[0]) || !is_alnum(p[len - 1]))
                return false;
        for (size_t i = 0; i < len; i++)
                if (!is_alnum(p[i]) && p[i] != '-' && p[i] != '_' && p[i] != '.')
                        return false;
        return true;
}

/* True for a DNS subdomain: lower-case RFC 1123 labels joined by dots. */
static bool is_subdomain(const char *p, size_t len)
{
        if (len == 0 || len > SUBDOMAIN_MAX_LEN)
                return false;
        for (size_t i = 0; i < len; i++) {
                bool edge = i == 0 || i == len - 1 || p[i - 1] == '.' || p[i + 1] == '.';

                if (p[i] == '.' || p[i] == '-') {
                        if (edge)
                                return false;
                } else if (!is_alnum(p[i]) || (p[i] >= 'A' && p[i] <= 'Z')) {
                        return false;
                }
        }
        return true;
}

bool selector_is_object_name(const char *name)
{
        return is_subdomain(name, strlen(name));
}

bool selector_is_label_key(const char *key)
{
        const char *slash = strchr(key, '/');

        if (slash && !is_subdomain(key, (size_t)(slash - key)))
                return false;
        return slash ? is_label_name(slash + 1, strlen(slash + 1)) : is_label_name(key, strlen(key));
}

bool selector_is_label_value(const char *value)
{
        return value[0] == '\0' || is_label_name(value, strlen(value));
}

static const char *requirement_text(struct arena *a, const struct selector_requirement *req)
{
        CLEANUP(buf_fini) struct buf b = {};

        if (req->op == OP_DOES_NOT_EXIST)
                buf_addc(&b, '!');
        buf_adds(&b, req->key);
        if (req->op == OP_IN && req->n_values == 1) {
                buf_addf(&b, "=%s", req->values[0]);
        } else if (ops[req->op].has_values) {
                buf_adds(&b, req->op == OP_IN ? " in (" : " notin (");
                for (size_t i = 0; i < req->n_values; i++)
                        buf_addf(&b, "%s%s", i > 0 ? "," : "", req->values[i]);
                buf_addc(&b, ')');
        }
        return arena_dup_n(a, buf_str(&b), b.len);
}

/* Joins the strings with commas, skipping any string that equals its predecessor. */
static const char *join_unique(struct arena *a, const char *const *texts, size_t n)
{
        CLEANUP(buf_fini) struct buf b = {};

        for (size_t i = 0; i < n; i++)
                if (i == 0 || strcmp(texts[i - 1], texts[i]) != 0)
                        buf_addf(&b, "%s%s", b.len > 0 ? "," : "", texts[i]);
        return arena_dup_n(a, buf_str(&b), b.len);
}

static int add_label(struct selector_requirement *req, struct arena *a, const cJSON *item, struct err *e)
{
        if (!selector_is_label_key(item->string))
                return err_set(e, -EINVAL, "matchLabels: \"%.100s\" is not a valid label key", item->string);
        if (!cJSON_IsString(item) || !selector_is_label_value(item->valuestring))
                return err_set(e, -EINVAL, "matchLabels: the value of \"%.100s\" is not a valid label value",
                        item->string);
        *req = (struct selector_requirement){ .key = arena_dup(a, item->string), .op = OP_IN, .n_values = 1 };
        req->values = arena_calloc(a, 1, sizeof(*req->values));
        req->values[0] = arena_dup(a, item->valuestring);
        return 0;
}

static int read_values(struct selector_requirement *req, struct arena *a, const cJSON *json, struct err *e)
{
        const char **values;
        const cJSON *item;
        size_t n = 0;

        cJSON_ArrayForEach (item, json) {
                if (!cJSON_IsString(item) || !selector_is_label_value(item->valuestring))
                        return err_set(e, -EINVAL, "values[%zu] is not a valid label value", n);
                n++;
        }
        if (ops[req->op].has_values != (n > 0))
                return err_set(e, -EINVAL, "operator %s %s values", ops[req->op].name,
                        ops[req->op].has_values ? "needs" : "takes no");
        if (n == 0)
                return 0;
        values = arena_calloc(a, n, sizeof(*values));
        cJSON_ArrayForEach (item, json)
                values[req->n_values++] = arena_dup(a, item->valuestring);
        req->values = arena_sort(a, values, n);
        return 0;
}

static int read_expression(
        struct selector_requirement *req, struct arena *a, const cJSON *json, struct err *e)
{
        const char *key = "", *op = "";
        const cJSON *values = nullptr;

        if (!cJSON_IsObject(json))
                return err_set(e, -EINVAL, "not an object");
        (void)json_str(json, "key", &key); /* A key of the wrong type stays "", which is rejected below. */
        (void)json_str(json, "operator", &op);
        if (json_arr(json, "values", &values) == -EPROTOTYPE)
                return err_set(e, -EINVAL, "values is not a list");
        if (!selector_is_label_key(key))
                return err_set(e, -EINVAL, "key \"%.100s\" is not a valid label key", key);
        *req = (struct selector_requirement){ .key = arena_dup(a, key) };
        for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
                if (strcmp(ops[i].name, op) == 0) {
                        req->op = (enum selector_op)i;
                        return read_values(req, a, values, e);
                }
        }
        return err_set(e, -EINVAL, "unknown operator \"%.60s\"; use In, NotIn, Exists or DoesNotExist", op);
}

static size_t array_size(const cJSON *json)
{
        return json ? (size_t)cJSON_GetArraySize(json) : 0;
}

static int read_requirements(
        struct selector *s, struct arena *a, const cJSON *labels, const cJSON *expressions, struct err *e)
{
        const cJSON *item;
        int r;

        cJSON_ArrayForEach (item, labels) {
                r = add_label(&s->v[s->n++], a, item, e);
                if (r < 0)
                        return r;
        }
        s->n_labels = s->n;
        cJSON_ArrayForEach (item, expressions) {
                r = read_expression(&s->v[s->n++], a, item, e);
                if (r < 0)
                        return err_wrap(e, r, "matchExpressions[%zu]", s->n - 1 - s->n_labels);
        }
        return 0;
}

static int compare_by_key(const void *a, const void *b)
{
        const struct selector_requirement *x = a, *y = b;

        return strcmp(x->key, y->key);
}

int selector_parse(const struct selector **ret, struct arena *a, const cJSON *json, struct err *e)
{
        const cJSON *labels = nullptr, *expressions = nullptr;
        struct selector *s;
        int r;

        if (!cJSON_IsObject(json))
                return err_set(e, -EINVAL, "a selector must be an object");
        if (json_obj(json, "matchLabels", &labels) == -EPROTOTYPE)
                return err_set(e, -EINVAL, "matchLabels is not an object");
        if (json_arr(json, "matchExpressions", &expressions) == -EPROTOTYPE)
                return err_set(e, -EINVAL, "matchExpressions is not a list");
        s = arena_calloc(a, 1, sizeof(*s));
        s->v = arena_calloc(a, array_size(labels) + array_size(expressions), sizeof(*s->v));
        /* Allocate one extra element so that the array is never nullptr. */
        s->texts = arena_calloc(a, array_size(labels) + array_size(expressions) + 1, sizeof(*s->texts));
        r = read_requirements(s, a, labels, expressions, e);
        if (r < 0)
                return r;
        if (s->n_labels > 1)
                qsort(s->v, s->n_labels, sizeof(*s->v), compare_by_key);
        for (size_t i = 0; i < s->n; i++)
                s->texts[i] = requirement_text(a, &s->v[i]);
        s->canonical = join_unique(a, arena_sort(a, s->texts, s->n), s->n);
        *ret = s;
        return 0;
}

/* True if @labels has the key of @req, with one of its values if it has any. */
static bool has_label(const struct selector_requirement *req, const struct kv_list *labels)
{
        for (size_t i = 0; i < req->n_values; i++)
                if (kv_has(labels, req->key, req->values[i]))
                        return true;
        return !ops[req->op].has_values && kv_has(labels, req->key, nullptr);
}

static enum selector_result evaluate_requirement(
        const struct selector_requirement *req, const struct kv_list *labels)
{
        const bool is_positive = req->op == OP_IN || req->op == OP_EXISTS;
        /* The requirement of match_nothing() has no key. */
        const bool may_be_unread =
                labels->rest != KV_COMPLETE && *req->key && !kv_has(labels, req->key, nullptr);

        if (may_be_unread)
                return SELECTOR_UNKNOWN;
        return has_label(req, labels) == is_positive ? SELECTOR_MATCHES : SELECTOR_FAILS;
}

static enum selector_result evaluate(const struct selector *s, const struct kv_list *labels)
{
        enum selector_result worst = SELECTOR_MATCHES;

        for (size_t i = 0; i < s->n && worst != SELECTOR_FAILS; i++) {
                const enum selector_result result = evaluate_requirement(&s->v[i], labels);

                worst = MIN(worst, result);
        }
        return worst;
}

static bool counts_as_match(enum selector_result result, const struct kv_list *labels)
{
        return result == SELECTOR_UNKNOWN ? labels->rest == KV_REST_MATCHES : result == SELECTOR_MATCHES;
}

bool selector_matches(const struct selector *s, const struct kv_list *labels)
{
        return counts_as_match(evaluate(s, labels), labels);
}

const char *selector_text(const struct selector *s)
{
        return s->canonical;
}

/* Returns the first string that occurs more than once in @sorted, or nullptr. */
static const char *find_duplicate(const char *const *sorted, size_t n)
{
        for (size_t i = 1; i < n; i++)
                if (strcmp(sorted[i - 1], sorted[i]) == 0)
                        return sorted[i];
        return nullptr;
}

static int check_duplicate_expressions(
        const struct selector *s, struct arena *a, const char *field, struct err *e)
{
        const char **sorted, *duplicate;

        for (size_t i = s->n_labels; i < s->n; i++) {
                duplicate = find_duplicate(s->v[i].values, s->v[i].n_values);
                if (duplicate)
                        return err_set(e, -EINVAL, "duplicate definition of %s expression value \"%s\"",
                                field, duplicate);
        }
        sorted = arena_sort(a, s->texts + s->n_labels, s->n - s->n_labels);
        duplicate = find_duplicate(sorted, s->n - s->n_labels);
        return duplicate
                ? err_set(e, -EINVAL, "duplicate definition of %s expression \"%s\"", field, duplicate)
                : 0;
}

/* Rejects a list that contains the same selector twice. As in MetalLB, two selectors with the same
 * expressions in a different order are not duplicates, because every configuration that MetalLB accepts must
 * load. */
static int check_duplicate_selectors(
        const struct selector *const *v, size_t n, struct arena *a, const char *field, struct err *e)
{
        const char **written = arena_calloc(a, n, sizeof(*written)), *duplicate;

        for (size_t i = 0; i < n; i++) {
                const char *labels = join_unique(a, v[i]->texts, v[i]->n_labels);
                const char *expressions =
                        join_unique(a, v[i]->texts + v[i]->n_labels, v[i]->n - v[i]->n_labels);

                written[i] = arena_printf(a, "%s;%s", labels, expressions);
        }
        duplicate = find_duplicate(arena_sort(a, written, n), n);
        for (size_t i = 0; duplicate && i < n; i++)
                if (strcmp(written[i], duplicate) == 0)
                        return err_set(
                                e, -EINVAL, "duplicate definition of %s \"%s\"", field, selector_text(v[i]));
        return 0;
}

int selector_list_parse(struct selector_list *ret, struct arena *a, const cJSON *json, const char *field,
        bool allow_duplicates, struct err *e)
{
        struct selector_list l = {};
        const cJSON *item;
        int r;

        if (json && !cJSON_IsNull(json) && !cJSON_IsArray(json))
                return err_set(e, -EINVAL, "%s is not a list", field);
        l.v = arena_calloc(a, array_size(json), sizeof(*l.v));
        cJSON_ArrayForEach (item, json) {
                r = selector_parse(&l.v[l.n], a, item, e);
                if (r < 0)
                        return err_wrap(e, r, "%s[%zu]", field, l.n);
                r = allow_duplicates ? 0 : check_duplicate_expressions(l.v[l.n], a, field, e);
                if (r < 0)
                        return r;
                l.n++;
        }
        r = allow_duplicates ? 0 : check_duplicate_selectors(l.v, l.n, a, field, e);
        if (r == 0)
                *ret = l;
        return r;
}

/* Returns a selector that matches nothing: a single In requirement without values. */
static const struct selector *match_nothing(struct arena *a)
{
        struct selector *s = arena_calloc(a, 1, sizeof(*s));

        s->v = arena_calloc(a, 1, sizeof(*s->v));
        s->v[0] = (struct selector_requirement){ .key = "", .op = OP_IN };
        s->n = 1;
        s->canonical = "";
        return s;
}

size_t selector_list_parse_lenient(struct selector_list *ret, struct arena *a, const cJSON *json)
{
        size_t n = cJSON_IsArray(json) ? array_size(json) : 1;
        struct selector_list l = { .v = arena_calloc(a, n, sizeof(*l.v)) };
        const cJSON *item = cJSON_IsArray(json) ? json->child : json;
        size_t n_bad = 0;

        for (; l.n < n; l.n++, item = item->next) {
                if (selector_parse(&l.v[l.n], a, item, nullptr) < 0) {
                        l.v[l.n] = match_nothing(a);
                        n_bad++;
                }
        }
        *ret = l;
        return n_bad;
}

enum selector_result selector_list_evaluate(const struct selector_list *l, const struct kv_list *labels)
{
        enum selector_result best = l->n == 0 ? SELECTOR_MATCHES : SELECTOR_FAILS;

        for (size_t i = 0; i < l->n && best != SELECTOR_MATCHES; i++) {
                const enum selector_result result = evaluate(l->v[i], labels);

                best = MAX(best, result);
        }
        return best;
}

bool selector_list_matches(const struct selector_list *l, const struct kv_list *labels)
{
        return counts_as_match(selector_list_evaluate(l, labels), labels);
}

bool selector_list_all_invalid(const struct selector_list *l)
{
        for (size_t i = 0; i < l->n; i++)
                if (l->v[i]->n == 0 || l->v[i]->v[0].op != OP_IN || l->v[i]->v[0].n_values > 0)
                        return false;
        return l->n > 0;
}

/* Copies a selector. The text forms of the requirements are not copied, because only selector_list_parse()
 * needs them. */
static const struct selector *selector_dup(struct arena *a, const struct selector *from)
{
        struct selector *s = arena_calloc(a, 1, sizeof(*s));

        s->n = from->n;
        s->n_labels = from->n_labels;
        s->canonical = arena_dup(a, from->canonical);
        s->v = arena_calloc(a, from->n, sizeof(*s->v));
        for (size_t i = 0; i < from->n; i++) {
                const struct selector_requirement *req = &from->v[i];

                s->v[i] = (struct selector_requirement){ .key = arena_dup(a, req->key), .op = req->op };
                s->v[i].values = arena_calloc(a, req->n_values, sizeof(*req->values));
                for (size_t j = 0; j < req->n_values; j++)
                        s->v[i].values[j] = arena_dup(a, req->values[j]);
                s->v[i].n_values = req->n_values;
        }
        return s;
}

void selector_list_dup(struct selector_list *ret, struct arena *a, const struct selector_list *l)
{
        struct selector_list copy = { .n = l->n };

        copy.v = arena_calloc(a, l->n, sizeof(*copy.v));
        for (size_t i = 0; i < l->n; i++)
                copy.v[i] = selector_dup(a, l->v[i]);
        *ret = copy;
}
