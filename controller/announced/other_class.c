/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the Announced condition that this installation wrote before its --lb-class changed, and records one Warning on the
 * Service.
 *
 * A condition does not name its writer. It counts as this installation's if the Service's pool annotation names one of its
 * pools, and that pool contains the IP. It stays while a speaker still announces the Service. Another installation may
 * have an identical pool, and then restores its condition. So the Warning follows only if the condition stays away, and a
 * process removes it only once. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "controller/announced/internal.h"

/* The time between two checks for a speaker, and the time that another installation has to write its condition. */
#define WAIT_MS 5000

enum other_class_step {
        OTHER_CLASS_ANNOUNCED, /* A speaker may still announce the Service. The job is queued. */
        OTHER_CLASS_REMOVING,
        OTHER_CLASS_REMOVED, /* The Warning is due soon. The job is queued. */
        OTHER_CLASS_DONE,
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
        const bool must_wait = step == OTHER_CLASS_ANNOUNCED || step == OTHER_CLASS_REMOVED;

        c->step = step;
        announced_cancel(a, &c->job);
        if (must_wait)
                announced_schedule(a, &c->job, announced_now(a) + WAIT_MS, end_wait);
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

        if (c->step == OTHER_CLASS_REMOVED) {
                warn(a, service_of(c->service));
                set_step(a, c, OTHER_CLASS_DONE);
        } else if (may_be_announced(a, c)) {
                set_step(a, c, OTHER_CLASS_ANNOUNCED);
        } else {
                set_step(a, c, OTHER_CLASS_REMOVING);
                announced_notify(a, c->entry);
        }
}

static const struct condition *condition_of(const struct object *service)
{
        return condition_get(&service_of(service)->conditions, ANNOUNCED_CONDITION);
}

static bool has_ip_from_own_pool(const struct announced_status *a, const struct service *s)
{
        const char *name = kv_get(&s->meta.annotations, PLAN_POOL_ANNOTATION);
        const struct object *pool = name ? informer_get(a->conf.pools, a->conf.ns, name) : NULL;
        struct ip ip;

        if (!pool)
                return false;
        if (s->n_ingress == 0)
                return false;
        return ip_parse(&ip, s->ingress[0].ip) == 0 && announced_pool_has(pool_of(pool), &ip);
}

/* True if the condition has been written since the version @old, which only another controller can have done. */
static bool was_rewritten(const struct object *old, const struct object *o)
{
        const struct condition *before = condition_of(old), *after = condition_of(o);

        if (!after)
                return false;
        return !before || before->last_transition_s != after->last_transition_s;
}

static void begin(struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        entry->other_class = xcalloc(1, sizeof(*entry->other_class));
        entry->other_class->entry = entry;
        entry->other_class->service = object_ref(&s->meta);
        set_step(a, entry->other_class, OTHER_CLASS_ANNOUNCED);
}

static void end(struct announced_status *a, struct announced_entry *entry)
{
        if (!entry->other_class)
                return;
        announced_cancel(a, &entry->other_class->job);
        (void)object_free(entry->other_class->service);
        free(TAKE(entry->other_class));
}

static void follow(struct announced_status *a, struct announced_other_class *c, const struct service *s)
{
        CLEANUP(object_freep) struct object *old = c->service;
        const bool is_removed = c->step == OTHER_CLASS_REMOVING && !condition_of(&s->meta);

        c->service = object_ref(&s->meta);
        if (was_rewritten(old, c->service))
                set_step(a, c, OTHER_CLASS_DONE);
        else if (is_removed)
                set_step(a, c, OTHER_CLASS_REMOVED);
}

enum patch_action announced_other_class_update(
        struct announced_status *a, struct announced_entry *entry, const struct service *s)
{
        const bool has_own_ip = s && has_ip_from_own_pool(a, s);

        if (!has_own_ip)
                end(a, entry);
        else if (entry->other_class)
                follow(a, entry->other_class, s);
        else if (condition_of(&s->meta))
                begin(a, entry, s);
        return entry->other_class && entry->other_class->step == OTHER_CLASS_REMOVING ? PATCH_REMOVE
                                                                                      : PATCH_KEEP;
}
