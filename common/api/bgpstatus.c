/* SPDX-License-Identifier: Apache-2.0 */
/* Implements bgpstatus.h. Pure: no I/O, clock or logging. */
#include "common/api/bgpstatus.h"

#include "common/api/misc.h"

static void fill(struct object *o, const cJSON *json)
{
        struct bgpstatus *s = (struct bgpstatus *)o;
        const cJSON *status = json_at(json, "status");

        s->node = object_text(o->arena, status, "node");
        s->service_name = object_text(o->arena, status, "serviceName");
        s->service_ns = object_text(o->arena, status, "serviceNamespace");
        s->service_uid_hash = status_read_uid_hash(json);
        s->ips = status_read_ips(json);
        s->peers = str_list_from(o->arena, json_at(status, "peers"));
}

int bgpstatus_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct bgpstatus), .fill = fill };

        return object_build(ret, &kind, json);
}

int bgpstatus_decode_brief(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = {
                .size = sizeof(struct bgpstatus), .minimal_metadata = true, .fill = fill
        };

        return object_build(ret, &kind, json);
}
