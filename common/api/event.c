/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes Event and ConfigurationState objects. */
#include "common/api/event.h"

#include <string.h>

static const char *first_nonempty(
        struct arena *a, const cJSON *json, const char *path, const char *fallback_path)
{
        const char *text = json_str_at(json, path, "");

        return arena_dup(a, text[0] != '\0' ? text : json_str_at(json, fallback_path, ""));
}

static void fill_event(struct object *o, const cJSON *json)
{
        struct event *e = (struct event *)o;
        const cJSON *involved = json_at(json, "involvedObject");
        const char *timestamp = json_str_at(json, "lastTimestamp", "");

        e->involved_kind = object_text(o->arena, involved, "kind");
        e->involved_ns = object_text(o->arena, involved, "namespace");
        e->involved_name = object_text(o->arena, involved, "name");
        e->reason = object_text(o->arena, json, "reason");
        e->message = object_text(o->arena, json, "message");
        e->component = first_nonempty(o->arena, json, "source.component", "reportingComponent");
        e->host = first_nonempty(o->arena, json, "source.host", "reportingInstance");
        e->is_warning = strcmp(json_str_at(json, "type", ""), "Warning") == 0;
        e->count = json_int_clamped(json, "count", 1);
        if (json_time(timestamp, &e->last_s) < 0 &&
                json_time(json_str_at(json, "eventTime", ""), &e->last_s) < 0)
                e->last_s = o->created_s;
}

int event_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct event), .fill = fill_event };

        return object_build(ret, &kind, json);
}

static void fill_confstate(struct object *o, const cJSON *json)
{
        struct confstate_object *c = (struct confstate_object *)o;

        c->result = object_text(o->arena, json_at(json, "status"), "result");
        c->summary = object_text(o->arena, json_at(json, "status"), "errorSummary");
}

int confstate_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct confstate_object),
                .fill = fill_confstate };

        return object_build(ret, &kind, json);
}
