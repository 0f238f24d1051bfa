/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* event - decodes the objects in which the controller and the speakers report on their work: core/v1 Event
 * and metallb.io ConfigurationState. Pure: no I/O, clock or logging. */
#include "common/api/object.h"

struct event {
        struct object meta;
        const char *involved_kind, *involved_ns, *involved_name; /* Fields of involvedObject. */
        const char *reason, *message;
        const char *component; /* source.component, falling back to reportingComponent. */
        const char *host; /* source.host, falling back to reportingInstance. */
        bool is_warning;
        int64_t count; /* Number of occurrences; 1 if absent. */
        /* Unix time of the last occurrence: the first of lastTimestamp, eventTime and creationTimestamp that
         * is set; 0 if none is. */
        int64_t last_s;
};

int event_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct event *event_of(const struct object *o)
{
        return (const struct event *)o;
}

struct confstate_object {
        struct object meta;
        const char *result; /* status.result: "Valid", "Invalid" or "Unknown"; "" if absent. */
        const char *summary; /* status.errorSummary. */
};

int confstate_decode(struct object **ret, const cJSON *json) MUST_CHECK;
static inline const struct confstate_object *confstate_of(const struct object *o)
{
        return (const struct confstate_object *)o;
}
