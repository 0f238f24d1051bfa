/* SPDX-License-Identifier: Apache-2.0 */
/* Implements oversized.h. */
#include "controller/service/oversized.h"

#include "common/base/buf.h"
#include "common/runtime/log.h"

void oversized_init(
        struct oversized_services *o, struct events *events, const char *lb_class, struct metrics *reg)
{
        const struct metric_def def = { METRIC_GAUGE, "metallb_controller_services_oversized",
                "Services that exceed a size limit, and are read only in part.", .series = &o->gauge };

        *o = (struct oversized_services){ .events = events, .lb_class = lb_class };
        metrics_register(reg, &def, 1);
}

void oversized_fini(struct oversized_services *o)
{
        series_set(o->gauge, 0);
}

static enum service_limit exceeded_limit(const struct oversized_services *o, const struct object *service)
{
        const struct service *s = service_of(service);
        const bool is_read = s && (s->external_ips || service_class_matches(s, o->lb_class));

        return is_read ? s->exceeded : SERVICE_WITHIN_LIMITS;
}

void oversized_on_service(struct oversized_services *o, const struct object *old, const struct object *now)
{
        const enum service_limit before = exceeded_limit(o, old), after = exceeded_limit(o, now);
        CLEANUP(buf_fini) struct buf key = {};

        if (after == before)
                return;
        series_add(o->gauge, (after != SERVICE_WITHIN_LIMITS) - (before != SERVICE_WITHIN_LIMITS));
        if (after == SERVICE_WITHIN_LIMITS)
                return;
        buf_addf(&key, "%s/%s", now->ns, now->name);
        log_warn("a Service is too large, and is read only in part", F_STR("service", buf_str(&key)),
                F_STR("error", service_describe_limit(after)));
        events_record(o->events, &(struct event_object){ "v1", "Service", now->ns, now->name, now->uid },
                EVENT_WARNING, "ServiceTooLarge", "the Service is too large: %s",
                service_describe_limit(after));
}
