/* SPDX-License-Identifier: Apache-2.0 */
/* Implements controller_reason.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/controller_reason.h"

#include <string.h>

#include "common/api/event.h"
#include "common/ipam/conditions/condition_ips.h"

static bool may_have_ready_controller(const struct snapshot *s)
{
        return !snapshot_knows(s, SNAP_POD) || pods_find_ready_controller(s);
}

/* An event outlives its cause, and even its Service. */
static bool is_status_refused(const struct model_service *s, const struct condition *c)
{
        const int64_t since_s = c ? c->last_transition_s : s->object->meta.created_s;

        return s->refused_event && s->refused_event->last_s >= since_s;
}

static bool is_false(const struct condition *c)
{
        return c && strcmp(c->status, "False") == 0;
}

/* Returns the reason why the Service does not have the IPs that the model has found for it, or nullptr. */
static const char *reason_against_ips(const struct model_service *s, const struct condition *c)
{
        const bool reports_lack = is_false(c) || (c && condition_ips_lacks_family(c->message));

        if (is_status_refused(s, c))
                return s->refused_event->message;
        return reports_lack ? c->message : nullptr;
}

const char *controller_reason_find(const struct model *m, const struct model_service *s)
{
        const struct condition *c = condition_get(&s->object->conditions, PLAN_CONDITION);
        const bool finds_new_ips = s->state == PLAN_ASSIGNED && s->planned_ips;
        /* If both fail to allocate an IP, the model has the same reason, with more detail. */
        const bool has_other_reason = is_false(c) && strcmp(c->reason, "AllocationFailed") != 0;

        if (!may_have_ready_controller(m->snap))
                return nullptr;
        if (finds_new_ips)
                return reason_against_ips(s, c);
        return has_other_reason ? c->message : nullptr;
}
