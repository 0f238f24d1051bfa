/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* l2adv - decodes a metallb.io/v1beta1 L2Advertisement. As in pool.h, an invalid object still decodes and
 * carries an error message for the user. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

struct l2adv_preference { /* One entry of spec.preferredNodeSelectors. */
        int64_t weight;
        const struct selector *nodes;
};

struct l2adv {
        struct object meta;
        struct str_list pools; /* spec.ipAddressPools. */
        /* If both this list and @pools are empty, every pool is selected. */
        struct selector_list pool_selectors;
        struct selector_list node_selectors; /* An empty list selects every node. */
        struct selector_list service_selectors;
        struct str_list interfaces; /* Sorted, without duplicates. An empty list means all interfaces. */
        struct l2adv_preference *preferences;
        size_t n_preferences;
        struct str_list avoided_taints; /* From ADV_TAINTS_ANNOTATION. */
        /* Why the L2Advertisement is invalid and must not be used; nullptr if it is usable. */
        const char *error;
        /* A problem that leaves the L2Advertisement usable, or nullptr. The valid parts of the spec are
         * decoded and take effect. */
        const char *warning;
        /* About ADV_TAINTS_ANNOTATION, or nullptr. It does not make the object invalid. */
        const char *taints_warning;
        /* At least one selector could not be parsed. Such a selector matches nothing. */
        bool has_invalid_selector;
        struct condition_list conditions;
};

int l2adv_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct l2adv *l2adv_of(const struct object *o)
{
        return (const struct l2adv *)o;
}

/* Returns the error or, if there is no error, the warning. Returns nullptr if @l is fully valid. */
static inline const char *l2adv_config_error(const struct l2adv *l)
{
        return l->error ? l->error : l->warning;
}

/* True if @l selects @pool by name or by label, or selects all pools. Does not check l->error. */
bool l2adv_selects_pool(const struct l2adv *l, const struct object *pool);
