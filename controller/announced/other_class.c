/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the Announced condition that this installation wrote before its --lb-class changed, and records one Warning on the
 * Service.
 *
 * The record of used IPs names the installation that has written the condition. The condition stays while a speaker still
 * announces the Service. Another installation may be about to take the Service over, so the Warning follows only if the
 * condition stays away. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "controller/announced/internal.h"

/* The time between two checks for a speaker, and the time that another installation has to write its condition. */
constexpr int WAIT_MS = 5000;

enum other_class_step {
        OTHER_CLASS_ANNOUNCED, /* A speaker may still announce the Service. The job is queued. */
        OTHER_CLASS_REMOVING,
        OTHER_CLASS_REMOVED, /* The Warning is due soon. The job is queued. */
};

struct announced_other_class {
        struct announced_job job;
        struct announced_entry *entry;
        struct object *service; /* The latest version. */
        enum other_class_step step;
};

static void end_wait(struct announced_status *a, struct announced_job *job);

static void set_step(struct announced_status *a, struct announced_other_class *c, enum other_class_step step)
{
        c->step = step;
        announced_cancel(a, &c->job);
        if (step != OTHER_CLASS_REMOVING)
                announced_schedule(a, &c->job, announced_now(a) + WAIT_MS, end_wait);
}

static void end(struct announced_status *a, struct announced_entry *entry)
{
        if (!entry->other_class)
                return;
        announced_cancel(a, &entry->other_class->job);
        (void)object_free(entry->other_class->service);
        free(TAKE(entry->other_class));
}

static void warn(const struct announced_status *a, const struct service *s)
{
        const struct object *o = &s->meta;
        const char *own = a->conf.lb_class, *quote = *own ? "\"" : "",
                   *service_quote = s->lb_class ? "\"" : "";

        events_record(a->conf.events, &(struct event_object){ "v1", "Service", o->ns, o->name, o->uid },
                EVENT_WARNING, "ClassNotHandled",
                "%s is no longer announced, because the Service's loadBalancerClass is %s%s%s, and this installation now handles "
                "%s%s%s%s. Recreate the Service with a matching loadBalancerClass, or change the Helm value loadBalancerClass back",
                s->ingress[0].ip, service_quote, s->lb_class ? s->lb_class : "not set", service_quote,
                *own ? "the class " : "only Services without a class", quote, own, quote);
}

/* True if a speaker announces the Service, or if that is not known yet. */
static bool may_be_announced(const struct announced_status *a, const struct announced_other_class *c)
{
        const bool is_known = a->liveness_known && !bgp_cache_is_loading(a->conf.bgp);
        const struct ip_pair ips = service_ips(service_of(c->service));

        return !is_known || announced_by_l2(c->entry) ||
                announced_find_bgp_families(a, c->entry, &ips, UINT8_MAX).announced != 0;
}

static void end_wait(struct announced_status *a, struct announced_job *job)
{
        struct announced_other_class *c = container_of(job, struct announced_other_class, job);
        struct announced_entry *entry = c->entry;

        if (c->step == OTHER_CLASS_REMOVED) {
                warn(a, service_of(c->service));
                end(a, entry);
                announced_release(a, entry);
        } else if (may_be_announced(a, c)) {
                set_step(a, c, OTHER_CLASS_ANNOUNCED);
        } else {
                set_step(a, c, OTHER_CLASS_REMOVING);
                announced_notify(a, entry);
        }
}

static void follow(struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        if (!entry->other_class) {
                entry->other_class = xcalloc(1, sizeof(*entry->other_class));
                entry->other_class->entry = entry;
                set_step(a, entry->other_class, OTHER_CLASS_ANNOUNCED);
        }
        (void)object_free(entry->other_class->service);
        entry->other_class->service = object_ref(&s->meta);
}

enum patch_action announced_other_class_update(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const bool has_ip = s && s->n_ingress > 0;
        const bool has_condition = has_ip && condition_get(&s->conditions, ANNOUNCED_CONDITION);
        const bool is_own = has_condition && announced_is_own(a, s);
        const bool is_removed = has_ip && !has_condition && entry->other_class &&
                entry->other_class->step != OTHER_CLASS_ANNOUNCED;

        if (is_own) {
                follow(a, entry, s);
                return entry->other_class->step == OTHER_CLASS_REMOVING ? PATCH_REMOVE : PATCH_KEEP;
        }
        if (!is_removed)
                end(a, entry);
        else if (entry->other_class->step == OTHER_CLASS_REMOVING)
                set_step(a, entry->other_class, OTHER_CLASS_REMOVED);
        return PATCH_KEEP;
}
