/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* community - parses BGP communities, and decodes a metallb.io/v1beta1 Community, which gives them aliases. Pure: no
 * I/O, clock or logging. */
#include "common/api/object.h"

struct community_value {
        bool is_large;
        /* The three numbers of a large community (RFC 8092). A standard one (RFC 1997) has its 32 bits in parts[0]. */
        uint32_t parts[3];
};

/* Parses "1234:5678" or "large:1:2:3". Returns 0, or ERR_MALFORMED with a message. */
int community_value_parse(struct community_value *ret, const char *text, struct err *e) MUST_CHECK;
/* Orders standard communities before large ones, then by value. */
int community_value_cmp(const struct community_value *a, const struct community_value *b);

struct community_alias {
        const char *name;
        struct community_value value;
};

struct community {
        struct object meta;
        struct community_alias *aliases; /* Sorted by name. */
        size_t n_aliases;
        const char *error; /* Why the Community is invalid; nullptr if it is valid. */
};

int community_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct community *community_of(const struct object *o)
{
        return (const struct community *)o;
}
/* May be nullptr. */
const struct community_alias *community_find(const struct community *c, const char *name);
