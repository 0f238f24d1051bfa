/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* yaml - parses YAML into the same cJSON tree that json_parse() produces, so the json_* accessors work for
 * both formats. Pure: no I/O, clock or logging.
 *
 * Scalars are resolved as in the Kubernetes tools (YAML 1.1, sigs.k8s.io/yaml). Quoted scalars are strings. A
 * plain scalar becomes null, a boolean (true/false, yes/no, y/n, on/off), an integer (decimal, 0x, 0o, 0b, or
 * octal with a leading zero) or a float if the scalar has that form. Dates stay strings, and keys are always
 * strings. Anchors and aliases are supported within size limits.
 *
 * The following are rejected with an error message: merge keys (<<), tags outside the core schema, non-scalar
 * keys, duplicate keys, NUL characters, .inf and .nan. */
#include "common/base/json.h"

constexpr int YAML_BYTES_MAX = 1 << 20; /* Maximum input size in bytes. */
/* Maximum size of the tree in bytes, with aliases expanded. JSON_DEPTH_MAX limits the nesting. */
constexpr int YAML_TREE_MAX = 16 << 20;
/* Aliases may add this many bytes to the tree, plus sixteen for each byte of input. */
constexpr int YAML_ALIAS_MAX = 8 << 20;

/* Parses input that holds a single document; empty input gives a JSON null. Free the tree with
 * cJSON_Delete(). Returns 0, or ERR_MALFORMED or ERR_TOO_BIG with a message that includes the line number. */
int yaml_parse(cJSON **ret, const char *bytes, size_t len, struct err *e) MUST_CHECK;
/* Parses any number of documents into a JSON array. Empty documents are skipped, as kubectl does. */
int yaml_parse_all(cJSON **ret, const char *bytes, size_t len, struct err *e) MUST_CHECK;
/* Like yaml_parse_all(), but the input may have @max bytes and the tree sixteen times as many. Intended for
 * files that the user supplies. */
int yaml_parse_large(cJSON **ret, const char *bytes, size_t len, size_t max, struct err *e) MUST_CHECK;
