/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgpadv.h. */
#include "common/api/bgpadv.h"

#include <string.h>

#include "common/api/annotation.h"
#include "common/api/spec.h"

static void fill_aggregation(struct bgpadv *adv, const struct spec_reader *r)
{
        bool aggregates;

        adv->length4 = (uint8_t)spec_uint(r, "aggregationLength", 1, 32, 32);
        adv->length6 = (uint8_t)spec_uint(r, "aggregationLengthV6", 0, 128, 128);
        aggregates = adv->length4 != 32 || adv->length6 != 128;
        if (!aggregates)
                return;
        if (adv->service_selectors.n > 0)
                SPEC_FAIL(r,
                        "serviceSelectors and aggregationLength are mutually exclusive; remove one of them");
}

static void fill_link_bandwidth(struct bgpadv *adv)
{
        const char *value = annotation_get(&adv->meta, BGPADV_BANDWIDTH_ANNOTATION);

        if (!value)
                return;
        if (strcmp(value, "true") == 0)
                adv->link_bandwidth = true;
        else if (strcmp(value, "false") != 0)
                object_set_error(&adv->warning, adv->meta.arena,
                        "annotation " BGPADV_BANDWIDTH_ANNOTATION
                        " is ignored: set it to \"true\" or \"false\"");
}

static void fill_adv(struct object *o, const cJSON *json)
{
        struct bgpadv *adv = (struct bgpadv *)o;
        const struct spec_reader r = { json_at(json, "spec"), o->arena, &adv->error };

        adv->pools = spec_names(&r, "ipAddressPools");
        adv->peers = spec_names(&r, "peers");
        adv->communities = spec_names(&r, "communities");
        adv->pool_selectors = spec_selectors(&r, "ipAddressPoolSelectors");
        adv->node_selectors = spec_selectors(&r, "nodeSelectors");
        adv->service_selectors = spec_selectors(&r, "serviceSelectors");
        adv->local_pref = spec_uint(&r, "localPref", 0, UINT32_MAX, 0);
        fill_aggregation(adv, &r);
        adv->prepends = (uint8_t)spec_uint(&r, "asPathPrepend", 1, BGPADV_PREPENDS_MAX, 0);
        annotation_warn_about_typo(&adv->warning, ANNOTATION_OF_BGPADV, o);
        fill_link_bandwidth(adv);
        adv->avoided_taints = annotation_taints(o, &adv->warning);
}

int bgpadv_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct bgpadv), .fill = fill_adv };

        return object_build(ret, &kind, json);
}

bool bgpadv_selects_pool(const struct bgpadv *adv, const struct object *pool)
{
        return object_is_selected(pool, &adv->pools, &adv->pool_selectors);
}

bool bgpadv_selects_peer(const struct bgpadv *adv, const char *name)
{
        return adv->peers.n == 0 || str_list_has(&adv->peers, name);
}

uint8_t bgpadv_length(const struct bgpadv *adv, enum ip_family family)
{
        return family == IP_V4 ? adv->length4 : adv->length6;
}
