/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* told - what programs tell about their work: core/v1 Event and metallb.io ConfigurationState. Pure. */
#include "common/api/object.h"

struct event {
        struct object meta;
        const char *kind, *on_ns, *on_name; /* involvedObject */
        const char *reason, *message;
        const char *source; /* source.component, else reportingComponent */
        const char *host; /* source.host, else reportingInstance */
        bool is_warning;
        int64_t count; /* 1 when absent */
        int64_t last_s; /* lastTimestamp, else eventTime, else creationTimestamp; 0: none of them */
};

int event_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct event *event_of(const struct object *o)
{
        return (const struct event *)o;
}

struct confstate_object {
        struct object meta;
        const char *result; /* "Valid", "Invalid", "Unknown"; "" when absent */
        const char *summary; /* errorSummary */
};

int confstate_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct confstate_object *confstate_of(const struct object *o)
{
        return (const struct confstate_object *)o;
}
