/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* json_prune - copies the wanted parts of a JSON document as its bytes arrive, so that the size of the rest costs no
 * memory. It does not validate the input; the copy of a valid document is valid. Pure: no I/O, clock or logging. */
#include "common/base/buf.h"

constexpr int JSON_PRUNE_DEPTH_MAX = 16;
/* A member with a longer name is dropped. A label's key has up to 317 bytes. */
constexpr int JSON_PRUNE_KEY_MAX = 320;

struct json_mask { /* What to keep of one value. */
        const char *key; /* The member's name. A final "*" matches any rest. nullptr ends a list of masks. */
        /* Of an object, or of each object in an array: the members to keep. nullptr keeps none. */
        const struct json_mask *members;
        unsigned max_members; /* Further members that match a "*" are dropped; 0 means 32. */
        unsigned max_items; /* Of an array. Further items are dropped; 0 means 4. */
        /* A string with more bytes is replaced by max_text + 1 question marks, so that the reader still finds it too
         * long. 0 means 256. */
        unsigned max_text;
};

enum json_prune_token { JSON_PRUNE_NONE, JSON_PRUNE_KEY, JSON_PRUNE_STRING, JSON_PRUNE_LITERAL };

struct json_pruner { /* Set @root and @out, and zero the rest. */
        const struct json_mask *root;
        struct buf *out;
        struct json_prune_level {
                const struct json_mask *mask;
                bool is_array;
                unsigned n_kept, n_wildcards;
        } open[JSON_PRUNE_DEPTH_MAX]; /* The open arrays and objects that are kept. */
        unsigned depth;
        uint64_t dropped_depth; /* The number of open arrays and objects that are dropped. */
        enum json_prune_token token; /* The token being read. */
        const struct json_mask *kept; /* The mask of that string or literal; nullptr if it is dropped. */
        size_t token_len;
        bool is_escaped, expects_key;
        char key[JSON_PRUNE_KEY_MAX];
        size_t key_len; /* May exceed the size of @key. */
};

/* Processes the next bytes of the document, which may be split anywhere. */
void json_prune(struct json_pruner *p, const char *bytes, size_t len);
