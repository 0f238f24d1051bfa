/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes an L2Advertisement. An invalid selector causes a warning, and the remaining selectors stay in
 * effect. */
#include "common/api/l2adv.h"

#include <string.h>

#include "common/api/annotation.h"

static void fill_selectors(struct selector_list *ret, struct l2adv *l, const cJSON *spec, const char *field)
{
        const cJSON *list = cJSON_GetObjectItemCaseSensitive(spec, field);
        struct err e = {};

        if (selector_list_parse(ret, l->meta.arena, list, field, false, &e) == 0)
                return;
        object_set_error(&l->warning, l->meta.arena, "%s", e.text);
        if (selector_list_parse_lenient(ret, l->meta.arena, list) > 0)
                l->has_invalid_selector = true;
}

static void sort_unique(struct str_list *strings, struct arena *a)
{
        size_t kept = 0;

        strings->v = arena_sort(a, strings->v, strings->n);
        for (size_t i = 0; i < strings->n; i++)
                if (kept == 0 || strcmp(strings->v[kept - 1], strings->v[i]) != 0)
                        strings->v[kept++] = strings->v[i];
        strings->n = kept;
}

static void fill_preferences(struct l2adv *l, const cJSON *spec)
{
        const cJSON *list = json_at(spec, "preferredNodeSelectors"), *item;
        struct err e = {};
        size_t position = 0;

        if (list && !cJSON_IsArray(list)) {
                object_set_error(&l->warning, l->meta.arena, "preferredNodeSelectors is not a list");
                l->has_invalid_selector = true;
        }
        if (!cJSON_IsArray(list))
                return;
        l->preferences =
                arena_calloc(l->meta.arena, (size_t)cJSON_GetArraySize(list), sizeof(*l->preferences));
        cJSON_ArrayForEach (item, list) {
                struct l2adv_preference *p = &l->preferences[l->n_preferences];
                int r = selector_parse(
                        &p->nodes, l->meta.arena, cJSON_GetObjectItemCaseSensitive(item, "preference"), &e);

                position++;
                if (r < 0) {
                        (void)err_wrap(&e, r, "preferredNodeSelectors[%zu]", position - 1);
                        object_set_error(&l->warning, l->meta.arena, "%s", e.text);
                        l->has_invalid_selector = true;
                        continue;
                }
                /* The CRD schema requires a weight of 1..100. Clamp the weight anyway, so that sums of
                 * weights cannot overflow. */
                p->weight = json_int_clamped(item, "weight", 0);
                p->weight = MAX(MIN(p->weight, (int64_t)INT32_MAX), (int64_t)INT32_MIN);
                l->n_preferences++;
        }
}

static void fill_l2adv(struct object *o, const cJSON *json)
{
        struct l2adv *l = (struct l2adv *)o;
        const cJSON *spec = json_at(json, "spec");
        const struct {
                const char *field;
                struct selector_list *list;
        } selectors[] = {
                { "ipAddressPoolSelectors", &l->pool_selectors },
                { "nodeSelectors", &l->node_selectors },
                { "serviceSelectors", &l->service_selectors },
        };
        const char *duplicate;

        l->pools = str_list_field(o->arena, spec, "ipAddressPools", &l->error);
        duplicate = str_list_find_duplicate(&l->pools, o->arena);
        if (duplicate) {
                object_set_error(
                        &l->warning, o->arena, "duplicate definition of ipAddressPools \"%s\"", duplicate);
                sort_unique(&l->pools, o->arena);
        }
        for (size_t i = 0; i < ARRAY_LEN(selectors); i++)
                fill_selectors(selectors[i].list, l, spec, selectors[i].field);
        l->interfaces = str_list_field(o->arena, spec, "interfaces", &l->error);
        sort_unique(&l->interfaces, o->arena);
        l->conditions = condition_list_from(o->arena, json_at(json, "status.conditions"));
        fill_preferences(l, spec);
        l->avoided_taints = annotation_taints(o, &l->taints_warning);
        annotation_warn_about_typo(&l->warning, ANNOTATION_OF_L2ADV, o);
}

int l2adv_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct l2adv), .fill = fill_l2adv };

        return object_build(ret, &kind, json);
}

bool l2adv_selects_pool(const struct l2adv *l, const struct object *pool)
{
        return object_is_selected(pool, &l->pools, &l->pool_selectors);
}
