/* SPDX-License-Identifier: Apache-2.0 */
/* Implements l2status.h. */
#include "speaker/layer2/status/l2status.h"

#include "common/kube/kube.h"
#include "common/runtime/log.h"

static void add_interface(struct buf *b, const char *name)
{
        buf_adds(b, "{\"name\":");
        buf_add_json(b, name);
        buf_adds(b, "}");
}

static const char *interface_name(const cJSON *item)
{
        return json_str_at(item, "name", "");
}

static int decode(struct object **ret, const cJSON *json)
{
        return status_object_decode(ret, json, &l2status_kind);
}

const struct status_object_kind l2status_kind = { .type = &resource_l2statuses,
        .name_prefix = "l2-",
        .list = "interfaces",
        .add_item = add_interface,
        .item_name = interface_name,
        .decode = decode };

void l2status_warn(const char *reason, int code)
{
        log_warn("cannot update ServiceL2Status objects; announcements are not affected",
                F_STR("reason", reason), F_STR("mend", kube_error_hint(code)), F_ERR(code));
}
