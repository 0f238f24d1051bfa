/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* selector - Kubernetes label selectors (meta/v1 LabelSelector), compiled once and matched many times, and
 * the key-value lists that hold labels. Pure: no I/O, clock or logging.
 *
 * matchLabels and matchExpressions are ANDed, and an empty selector matches everything. The operators are In,
 * NotIn, Exists and DoesNotExist. The selectors in a list are ORed. */
#include <cjson/cJSON.h>

#include "common/base/arena.h"
#include "common/base/err.h"

struct kv {
        const char *key, *value;
};

struct kv_digest { /* The hashes of a label's key and value. */
        uint32_t key, value;
};

/* Whether an object has labels that were not read, and what selector_matches() assumes of them. */
enum kv_rest : uint8_t {
        KV_COMPLETE,
        KV_REST_FAILS,
        KV_REST_MATCHES,
};

struct kv_list { /* Key-value pairs with unique keys, sorted by key. */
        union {
                struct kv *v;
                const struct kv_digest *digests; /* See kv_list_digest(). Then @n is 0. */
        };
        uint32_t n;
        uint16_t n_digests;
        enum kv_rest rest;
};

/* Copies a JSON object of strings (labels, annotations, spec.selector) into the arena. Members that are not
 * strings are skipped. For a duplicate key, the first value wins. A nullptr @json gives an empty list. */
struct kv_list kv_list_from(struct arena *a, const cJSON *json);
/* Like kv_list_from(), for annotations: keeps only keys that start with one of @prefixes, a
 * Null-terminated list, and trims the values with kv_trim(). */
struct kv_list kv_list_from_prefixed(struct arena *a, const cJSON *json, const char *const *prefixes);
/* Keeps only the hashes of the first @max labels in @json, which takes 8 bytes for each. Selectors can match such a
 * list, but kv_get() finds nothing in it. */
struct kv_list kv_list_digest(struct arena *a, const cJSON *json, uint16_t max);

struct kv_filter {
        /* As for kv_list_from_prefixed(). nullptr keeps all keys, and trims nothing. */
        const char *const *prefixes;
        /* Keys that do not count towards @max_entries, followed by nullptr; or nullptr. */
        const char *const *known;
        size_t max_entries; /* Further entries are dropped. */
        size_t max_value; /* A longer value is replaced by its beginning and a hash of the whole. */
        bool is_exceeded; /* Set if an entry was dropped. */
};
struct kv_list kv_list_from_filtered(struct arena *a, const cJSON *json, struct kv_filter *filter);

/* Returns a copy of @l in which @key has @value. The copy borrows all strings. */
struct kv_list kv_list_with(struct arena *a, const struct kv_list *l, const char *key, const char *value);

const char *kv_get(const struct kv_list *l, const char *key); /* Returns nullptr if @key is absent. */
/* True if @l has the label @key with @value, or with any value if that is nullptr. */
bool kv_has(const struct kv_list *l, const char *key, const char *value);
/* Returns a copy of @text without the white space around it, which the caller frees. A text of only white space
 * stays as it is, because that is a valid sharing key. */
char *kv_trim(const char *text);
bool kv_list_equal(const struct kv_list *a, const struct kv_list *b);

/* True if @name is a DNS subdomain (RFC 1123), as the name of most objects must be. */
bool selector_is_object_name(const char *name);
bool selector_is_label_key(const char *key); /* The keys of annotations and taints have the same form. */
bool selector_is_label_value(const char *value);

struct selector;

/* Compiles one LabelSelector into @a and sorts the values of each expression. Returns 0, or -EINVAL
 * with a message for:
 * - an unknown operator;
 * - In or NotIn without values, or Exists or DoesNotExist with values;
 * - an invalid label key or label value (by the RFC 1123 rules of the Kubernetes API). */
int selector_parse(const struct selector **ret, struct arena *a, const cJSON *json, struct err *e) MUST_CHECK;
bool selector_matches(const struct selector *s, const struct kv_list *labels);
/* Returns the canonical text of @s, with values and expressions sorted, so that equivalent selectors have
 * equal text. The string belongs to the selector's arena. */
const char *selector_text(const struct selector *s);

struct selector_list { /* Selectors that are ORed. */
        const struct selector **v;
        size_t n;
};

/* Compiles a JSON array of LabelSelectors; a nullptr @json gives an empty list. @field names the list in
 * error messages, for example "serviceSelectors". Returns the errors of selector_parse(). Unless
 * @allow_duplicates is set, also returns -EINVAL ("duplicate definition of <field> ...") for two equal
 * selectors, two equal expressions in one selector, or a repeated value in one expression. */
int selector_list_parse(struct selector_list *ret, struct arena *a, const cJSON *json, const char *field,
        bool allow_duplicates, struct err *e) MUST_CHECK;
/* Compiles the usable part of a list that selector_list_parse() rejected. Duplicates are harmless and are
 * kept. Each invalid entry becomes a selector that matches nothing. Returns the number of invalid entries. */
size_t selector_list_parse_lenient(struct selector_list *ret, struct arena *a, const cJSON *json);
/* True if any selector matches, or if the list is empty. */
bool selector_list_matches(const struct selector_list *l, const struct kv_list *labels);
enum selector_result { SELECTOR_FAILS, SELECTOR_UNKNOWN, SELECTOR_MATCHES };
/* Like selector_list_matches(), but assumes nothing about labels that were not read. */
enum selector_result selector_list_evaluate(const struct selector_list *l, const struct kv_list *labels);
/* True if the list is not empty and selector_list_parse_lenient() found every entry invalid. */
bool selector_list_all_invalid(const struct selector_list *l);
/* Makes a deep copy of @l in @a that does not depend on the original's arena. */
void selector_list_dup(struct selector_list *ret, struct arena *a, const struct selector_list *l);
