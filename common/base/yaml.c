/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the YAML parser: libyaml produces events, and recursive descent builds the tree from them. Three
 * limits protect against hostile input: the nesting depth (including expanded aliases), the size of the tree,
 * and the number of anchors. The size is checked before the tree grows. Aliases also have a budget that
 * depends on the length of the input, so a small file cannot expand to the size allowed for a large one. */
#include "common/base/yaml.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "common/base/alloc.h"
#include "common/base/radix.h"

constexpr int ANCHORS_MAX = 256;
constexpr size_t NODE_COST = sizeof(cJSON) + 16; /* Bytes per node, including malloc overhead. */
#define CORE_TAG "tag:yaml.org,2002:"

struct yaml_anchor {
        char *name;
        const cJSON *node; /* Borrowed from the tree under construction. */
};

struct yaml_reader {
        yaml_parser_t parser;
        struct err *e;
        struct yaml_anchor anchors[ANCHORS_MAX];
        size_t n_anchors;
        size_t cost, cost_max; /* Bytes in the cJSON trees of all documents so far, and their limit. */
        size_t alias_cost, alias_cost_max; /* The part of @cost that aliases added, and its limit. */
};

static void event_fini(yaml_event_t *ev)
{
        yaml_event_delete(ev);
}

static int syntax_error(struct yaml_reader *r, const yaml_event_t *at, const char *message)
{
        return err_set(r->e, ERR_MALFORMED, "line %zu: %s", at->start_mark.line + 1, message);
}

static int next_event(struct yaml_reader *r, yaml_event_t *ret)
{
        const yaml_parser_t *p = &r->parser;

        if (yaml_parser_parse(&r->parser, ret))
                return 0;
        if (p->error == YAML_MEMORY_ERROR)
                alloc_failed();
        if (p->error == YAML_READER_ERROR) /* The encoding is checked before there are lines. */
                return err_set(r->e, ERR_MALFORMED, "byte %zu: %s", p->problem_offset + 1, p->problem);
        return err_set(r->e, ERR_MALFORMED, "line %zu: %s%s%s", p->problem_mark.line + 1,
                p->context ? p->context : "", p->context ? ", " : "", p->problem ? p->problem : "not YAML");
}

static int add_cost(struct yaml_reader *r, size_t cost)
{
        if (cost > r->cost_max - r->cost)
                return err_set(
                        r->e, ERR_TOO_BIG, "more than %zu bytes with all aliases expanded", r->cost_max);
        r->cost += cost;
        return 0;
}

/* ---- Scalars ---- */

static bool is_one_of(const char *text, const char *const *strings, size_t n)
{
        for (size_t i = 0; i < n; i++)
                if (strcmp(strings[i], text) == 0)
                        return true;
        return false;
}

/* The set of characters keeps strtod() from reading "inf", "nan" and hexadecimal numbers. */
static bool parse_float(const char *text, double *ret)
{
        char *end;

        *ret = strtod(text, &end);
        return end != text && *end == '\0' && text[strspn(text, "+-.0123456789eE")] == '\0';
}

enum yaml_scalar_kind { TYPE_STR, TYPE_NULL, TYPE_TRUE, TYPE_FALSE, TYPE_INT, TYPE_FLOAT, TYPE_NOT_FINITE };

/* Resolves a plain scalar that may be a number. Underscores in the number are dropped, as in YAML 1.1. A
 * number that is too large for a double stays a string. Returns a TYPE_* value. */
static int resolve_number(const char *text, double *ret)
{
        CLEANUP(freep) char *plain = nullptr;
        size_t n = 0;
        int type;

        if (!strchr("+-.0123456789", text[0]))
                return TYPE_STR;
        plain = xmalloc(strlen(text) + 1);
        for (const char *p = text; *p; p++)
                if (*p != '_' || text[0] == '.')
                        plain[n++] = *p;
        plain[n] = '\0';
        if (radix_parse(ret, plain))
                type = TYPE_INT;
        else if (parse_float(plain, ret))
                type = TYPE_FLOAT;
        else
                return TYPE_STR;
        return isfinite(*ret) ? type : TYPE_STR;
}

/* Determines the type of a plain scalar. Returns a TYPE_* value. */
static int resolve_scalar(const char *text, double *ret_number)
{
        static const char *const nulls[] = { "", "~", "null", "Null", "NULL" };
        static const char *const trues[] = { "y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on",
                "On", "ON" };
        static const char *const falses[] = { "n", "N", "no", "No", "NO", "false", "False", "FALSE", "off",
                "Off", "OFF" };
        static const char *const non_finite[] = { ".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF", "-.inf",
                "-.Inf", "-.INF", ".nan", ".NaN", ".NAN" };

        if (is_one_of(text, nulls, ARRAY_LEN(nulls)))
                return TYPE_NULL;
        if (is_one_of(text, trues, ARRAY_LEN(trues)))
                return TYPE_TRUE;
        if (is_one_of(text, falses, ARRAY_LEN(falses)))
                return TYPE_FALSE;
        if (is_one_of(text, non_finite, ARRAY_LEN(non_finite)))
                return TYPE_NOT_FINITE;
        return resolve_number(text, ret_number);
}

/* True if a scalar's explicit @tag agrees with its resolved @type. The float tag also accepts an integer. */
static bool tag_fits(const char *tag, int type)
{
        if (strcmp(tag, CORE_TAG "null") == 0)
                return type == TYPE_NULL;
        if (strcmp(tag, CORE_TAG "bool") == 0)
                return type == TYPE_TRUE || type == TYPE_FALSE;
        if (strcmp(tag, CORE_TAG "int") == 0)
                return type == TYPE_INT;
        return strcmp(tag, CORE_TAG "float") == 0 && (type == TYPE_INT || type == TYPE_FLOAT);
}

static cJSON *make_scalar(int type, const char *text, double number)
{
        if (type == TYPE_STR)
                return cJSON_CreateString(text);
        if (type == TYPE_NULL)
                return cJSON_CreateNull();
        return type == TYPE_TRUE || type == TYPE_FALSE ? cJSON_CreateBool(type == TYPE_TRUE)
                                                       : cJSON_CreateNumber(number);
}

static int read_scalar(struct yaml_reader *r, const yaml_event_t *ev, cJSON **ret)
{
        const char *text = (const char *)ev->data.scalar.value, *tag = (const char *)ev->data.scalar.tag;
        bool as_text = tag ? strcmp(tag, "!") == 0 || strcmp(tag, CORE_TAG "str") == 0
                           : ev->data.scalar.style != YAML_PLAIN_SCALAR_STYLE;
        int type = TYPE_STR, err;
        double number = 0;

        if (strlen(text) != ev->data.scalar.length)
                return syntax_error(r, ev, "a string contains a NUL character");
        err = add_cost(r, NODE_COST + ev->data.scalar.length);
        if (err < 0)
                return err;
        if (!as_text)
                type = resolve_scalar(text, &number);
        if (type == TYPE_NOT_FINITE)
                return syntax_error(r, ev, "a number that is not finite");
        if (tag && !as_text && !tag_fits(tag, type))
                return syntax_error(r, ev, "the tag is unsupported or does not match the value; remove it");
        *ret = make_scalar(type, text, number);
        return 0;
}

/* ---- Anchors and aliases ---- */

static int add_anchor(
        struct yaml_reader *r, const yaml_event_t *ev, const yaml_char_t *name, const cJSON *node)
{
        struct yaml_anchor *a = &r->anchors[r->n_anchors];

        if (!name)
                return 0;
        if (r->n_anchors == ANCHORS_MAX)
                return err_set(r->e, ERR_TOO_BIG, "line %zu: more than %d anchors", ev->start_mark.line + 1,
                        ANCHORS_MAX);
        a->name = xstrdup((const char *)name);
        a->node = node;
        r->n_anchors++;
        return 0;
}

static void clear_anchors(struct yaml_reader *r)
{
        while (r->n_anchors > 0)
                free(r->anchors[--r->n_anchors].name);
}

/* Returns the nesting depth of a complete node and adds the node's size to *@cost. The recursion is bounded
 * because a complete node is at most JSON_DEPTH_MAX deep. */
static unsigned measure_node(const cJSON *node, size_t *cost)
{
        const cJSON *item;
        unsigned deepest = 0;

        *cost += NODE_COST + (node->valuestring ? strlen(node->valuestring) : 0) +
                (node->string ? strlen(node->string) : 0);
        cJSON_ArrayForEach (item, node) {
                unsigned depth = measure_node(item, cost);

                deepest = MAX(deepest, depth);
        }
        return deepest + (cJSON_IsObject(node) || cJSON_IsArray(node));
}

static int nesting_error(struct yaml_reader *r, const yaml_event_t *ev)
{
        return err_set(r->e, ERR_TOO_BIG, "line %zu: nested deeper than %d", ev->start_mark.line + 1,
                JSON_DEPTH_MAX);
}

/* Expands an alias by copying the anchored node. An anchor is registered only when its node is complete, so
 * an alias cannot refer to a node that contains the alias. */
static int read_alias(struct yaml_reader *r, const yaml_event_t *ev, unsigned depth, cJSON **ret)
{
        const char *name = (const char *)ev->data.alias.anchor;
        size_t cost = 0;
        int err;

        for (size_t i = r->n_anchors; i-- > 0;) { /* The most recent anchor with this name wins. */
                if (strcmp(r->anchors[i].name, name) != 0)
                        continue;
                if (measure_node(r->anchors[i].node, &cost) + depth > JSON_DEPTH_MAX)
                        return nesting_error(r, ev);
                if (cost > r->alias_cost_max - r->alias_cost)
                        return err_set(r->e, ERR_TOO_BIG,
                                "line %zu: more than %zu bytes with all aliases expanded; use fewer aliases",
                                ev->start_mark.line + 1, r->alias_cost_max);
                r->alias_cost += cost;
                err = add_cost(r, cost);
                if (err < 0)
                        return err;
                *ret = cJSON_Duplicate(r->anchors[i].node, true);
                return 0;
        }
        /* The message omits the name, which may be an unquoted password. */
        return err_set(r->e, ERR_MALFORMED,
                "line %zu: an alias refers to an undefined anchor; quote a value that starts with *",
                ev->start_mark.line + 1);
}

/* ---- Sequences and mappings ---- */

static int read_node(struct yaml_reader *r, const yaml_event_t *ev, unsigned depth, cJSON **ret);

static int check_tag(struct yaml_reader *r, const yaml_event_t *ev, const yaml_char_t *tag, const char *want)
{
        if (!tag || strcmp((const char *)tag, "!") == 0 || strcmp((const char *)tag, want) == 0)
                return 0;
        return syntax_error(r, ev, "the tag is unsupported or does not match the value; remove it");
}

static int read_sequence(struct yaml_reader *r, const yaml_event_t *start, unsigned depth, cJSON **ret)
{
        CLEANUP(json_deletep) cJSON *list = cJSON_CreateArray();
        int err = check_tag(r, start, start->data.sequence_start.tag, CORE_TAG "seq");

        if (err < 0)
                return err;
        for (;;) {
                CLEANUP(event_fini) yaml_event_t ev = {};
                cJSON *item = nullptr;

                err = next_event(r, &ev);
                if (err < 0)
                        return err;
                if (ev.type == YAML_SEQUENCE_END_EVENT)
                        break;
                err = read_node(r, &ev, depth, &item);
                if (err < 0)
                        return err;
                /* Cannot fail: the arguments are non-null and distinct. */
                (void)cJSON_AddItemToArray(list, item);
        }
        *ret = TAKE(list);
        return 0;
}

static int compare_strings(const void *a, const void *b)
{
        const char *const *x = a, *const *y = b;

        return strcmp(*x, *y);
}

static int check_duplicate_keys(struct yaml_reader *r, const yaml_event_t *at, const cJSON *map)
{
        CLEANUP(freep) const char **keys = nullptr;
        const cJSON *item;
        size_t n = 0;

        if (!map->child || !map->child->next)
                return 0;
        keys = xcalloc((size_t)cJSON_GetArraySize(map), sizeof(*keys));
        cJSON_ArrayForEach (item, map)
                keys[n++] = item->string;
        qsort(keys, n, sizeof(*keys), compare_strings);
        for (size_t i = 1; i < n; i++)
                if (strcmp(keys[i - 1], keys[i]) == 0)
                        return err_set(r->e, ERR_MALFORMED,
                                "line %zu: key \"%.100s\" appears twice in the mapping",
                                at->start_mark.line + 1, keys[i]);
        return 0;
}

static int check_key(struct yaml_reader *r, const yaml_event_t *ev)
{
        const char *text = (const char *)ev->data.scalar.value;

        if (ev->type != YAML_SCALAR_EVENT)
                return syntax_error(r, ev, "a mapping key must be a string");
        if (strlen(text) != ev->data.scalar.length)
                return syntax_error(r, ev, "a string contains a NUL character");
        if (strcmp(text, "<<") == 0 && ev->data.scalar.style == YAML_PLAIN_SCALAR_STYLE)
                return syntax_error(r, ev, "merge keys (<<) are not supported: repeat the keys instead");
        return add_cost(r, ev->data.scalar.length);
}

static int read_member(struct yaml_reader *r, const yaml_event_t *key, unsigned depth, cJSON *map)
{
        CLEANUP(event_fini) yaml_event_t ev = {};
        cJSON *item = nullptr;
        int err = check_key(r, key);

        if (err < 0)
                return err;
        err = next_event(r, &ev);
        if (err < 0)
                return err;
        err = read_node(r, &ev, depth, &item);
        if (err < 0)
                return err;
        (void)cJSON_AddItemToObject(map, (const char *)key->data.scalar.value, item);
        return 0;
}

static int read_mapping(struct yaml_reader *r, const yaml_event_t *start, unsigned depth, cJSON **ret)
{
        CLEANUP(json_deletep) cJSON *map = cJSON_CreateObject();
        int err = check_tag(r, start, start->data.mapping_start.tag, CORE_TAG "map");

        if (err < 0)
                return err;
        for (;;) {
                CLEANUP(event_fini) yaml_event_t ev = {};

                err = next_event(r, &ev);
                if (err < 0)
                        return err;
                if (ev.type == YAML_MAPPING_END_EVENT)
                        break;
                err = read_member(r, &ev, depth, map);
                if (err < 0)
                        return err;
        }
        err = check_duplicate_keys(r, start, map);
        if (err == 0)
                *ret = TAKE(map);
        return err;
}

/* Reads the node that starts with @ev. @depth is the number of collections that enclose the node. */
static int read_node(struct yaml_reader *r, const yaml_event_t *ev, unsigned depth, cJSON **ret)
{
        CLEANUP(json_deletep) cJSON *node = nullptr;
        const yaml_char_t *anchor = nullptr;
        bool is_list = ev->type == YAML_SEQUENCE_START_EVENT;
        int err;

        if (ev->type == YAML_ALIAS_EVENT)
                return read_alias(r, ev, depth, ret);
        if (ev->type == YAML_SCALAR_EVENT) {
                anchor = ev->data.scalar.anchor;
                err = read_scalar(r, ev, &node);
        } else {
                anchor = is_list ? ev->data.sequence_start.anchor : ev->data.mapping_start.anchor;
                err = depth == JSON_DEPTH_MAX ? nesting_error(r, ev) : add_cost(r, NODE_COST);
                if (err == 0)
                        err = is_list ? read_sequence(r, ev, depth + 1, &node)
                                      : read_mapping(r, ev, depth + 1, &node);
        }
        if (err == 0)
                err = add_anchor(r, ev, anchor, node);
        if (err == 0)
                *ret = TAKE(node);
        return err;
}

/* ---- Documents ---- */

static int read_documents(struct yaml_reader *r, cJSON *docs)
{
        for (;;) {
                CLEANUP(event_fini) yaml_event_t ev = {};
                cJSON *node = nullptr;
                int err = next_event(r, &ev);

                if (err < 0 || ev.type == YAML_STREAM_END_EVENT)
                        return err;
                if (ev.type == YAML_STREAM_START_EVENT || ev.type == YAML_DOCUMENT_END_EVENT)
                        continue;
                if (ev.type == YAML_DOCUMENT_START_EVENT) {
                        clear_anchors(r);
                        continue;
                }
                err = read_node(r, &ev, 0, &node);
                if (err < 0)
                        return err;
                if (cJSON_IsNull(node))
                        cJSON_Delete(node);
                else
                        /* Cannot fail: the arguments are non-null and distinct. */
                        (void)cJSON_AddItemToArray(docs, node);
        }
}

int yaml_parse_large(cJSON **ret, const char *bytes, size_t len, size_t max, struct err *e)
{
        CLEANUP(json_deletep) cJSON *docs = nullptr;
        CLEANUP(freep) struct yaml_reader *r = nullptr;
        int err;

        if (len > max)
                return err_set(e, ERR_TOO_BIG, "more than %zu bytes", max);
        docs = cJSON_CreateArray();
        r = xcalloc(1, sizeof(*r)); /* On the heap, because the anchor table makes the reader 6 KiB large. */
        if (!yaml_parser_initialize(&r->parser))
                alloc_failed();
        r->e = e;
        r->cost_max = max * (YAML_TREE_MAX / YAML_BYTES_MAX);
        r->alias_cost_max = YAML_ALIAS_MAX + len * (YAML_TREE_MAX / YAML_BYTES_MAX);
        yaml_parser_set_input_string(&r->parser, (const unsigned char *)(len > 0 ? bytes : ""), len);
        err = read_documents(r, docs);
        clear_anchors(r);
        yaml_parser_delete(&r->parser);
        if (err == 0)
                *ret = TAKE(docs);
        return err;
}

int yaml_parse_all(cJSON **ret, const char *bytes, size_t len, struct err *e)
{
        return yaml_parse_large(ret, bytes, len, YAML_BYTES_MAX, e);
}

int yaml_parse(cJSON **ret, const char *bytes, size_t len, struct err *e)
{
        CLEANUP(json_deletep) cJSON *docs = nullptr;
        int err = yaml_parse_all(&docs, bytes, len, e);

        if (err < 0)
                return err;
        if (cJSON_GetArraySize(docs) > 1)
                return err_set(e, ERR_MALFORMED, "more than one document");
        *ret = docs->child ? cJSON_DetachItemFromArray(docs, 0) : cJSON_CreateNull();
        return 0;
}
