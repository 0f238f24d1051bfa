/* SPDX-License-Identifier: Apache-2.0 */
/* Implements other_class.h. Only a Service whose condition may be out of date has an entry. */
#include "controller/announced/other_class.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/alloc.h"
#include "common/base/tree.h"
#include "common/runtime/closer.h"
#include "common/runtime/timer.h"

/* The time between two checks for a speaker, and the time that another installation has to restore its condition. */
#define WAIT_MS 5000

enum other_class_step {
        OTHER_CLASS_ANNOUNCED, /* A speaker may still announce the Service. The entry is in the queue. */
        OTHER_CLASS_REMOVING,
        OTHER_CLASS_REMOVED, /* The Warning is due soon. The entry is in the queue. */
        OTHER_CLASS_DONE,
};

struct other_class_entry {
        struct tree_node node;
        TAILQ_ENTRY(other_class_entry) link;
        struct object *o; /* The latest version of the Service. */
        enum other_class_step step;
        uint64_t due_ms; /* 0 unless the entry is in the queue. */
};

struct other_class {
        struct other_class_conf conf;
        struct tree entries;
        TAILQ_HEAD(other_class_queue, other_class_entry) queue; /* Ordered by due time. */
        uv_timer_t timer;
        struct closer closer;
};

static void on_timer(uv_timer_t *t);

static struct other_class_entry *as_entry(struct tree_node *n)
{
        return n ? container_of(n, struct other_class_entry, node) : NULL;
}

static int compare_name(const void *key, struct tree_node *n)
{
        const struct object *a = key, *b = as_entry(n)->o;
        int c = strcmp(a->ns, b->ns);

        return c != 0 ? c : strcmp(a->name, b->name);
}

static int order_by_name(struct tree_node *a, struct tree_node *b)
{
        return compare_name(as_entry(a)->o, b);
}

static void arm_timer(struct other_class *c)
{
        const bool has_work = !TAILQ_EMPTY(&c->queue) && !c->closer.closing;

        if (has_work)
                timer_at(&c->timer, on_timer, TAILQ_FIRST(&c->queue)->due_ms);
}

static void set_step(struct other_class *c, struct other_class_entry *e, enum other_class_step step)
{
        const bool must_wait = step == OTHER_CLASS_ANNOUNCED || step == OTHER_CLASS_REMOVED;

        if (e->due_ms != 0)
                TAILQ_REMOVE(&c->queue, e, link);
        e->step = step;
        e->due_ms = must_wait ? uv_now(c->timer.loop) + WAIT_MS : 0;
        if (must_wait)
                TAILQ_INSERT_TAIL(&c->queue, e, link);
        arm_timer(c);
}

static void free_entry(struct other_class *c, struct other_class_entry *e)
{
        set_step(c, e, OTHER_CLASS_DONE);
        tree_remove(&c->entries, &e->node);
        (void)object_free(e->o);
        free(e);
}

static const struct condition *announced_condition(const struct object *service)
{
        return condition_get(&service_of(service)->conditions, ANNOUNCED_CONDITION);
}

static bool has_ip_from_own_pool(const struct other_class *c, const struct service *s)
{
        const char *name = kv_get(&s->meta.annotations, PLAN_POOL_ANNOTATION);
        const struct object *pool = name ? informer_get(c->conf.pools, c->conf.ns, name) : NULL;
        struct ip ip;

        if (!pool)
                return false;
        if (s->n_ingress == 0)
                return false;
        return ip_parse(&ip, s->ingress[0].ip) == 0 && announced_pool_has(pool_of(pool), &ip);
}

static void warn(const struct other_class *c, const struct service *s)
{
        const struct object *o = &s->meta;
        const char *own = c->conf.lb_class, *quote = *own ? "\"" : "",
                   *service_quote = s->lb_class ? "\"" : "";

        events_record(c->conf.events, &(struct event_object){ "v1", "Service", o->ns, o->name, o->uid },
                EVENT_WARNING, "ClassNotHandled",
                "%s is no longer announced, because the Service's loadBalancerClass is %s%s%s, and this installation now handles "
                "%s%s%s%s. Recreate the Service with a matching loadBalancerClass, or change the Helm value loadBalancerClass back",
                s->ingress[0].ip, service_quote, s->lb_class ? s->lb_class : "not set", service_quote,
                *own ? "the class " : "only Services without a class", quote, own, quote);
}

static void end_wait(struct other_class *c, struct other_class_entry *e)
{
        if (e->step == OTHER_CLASS_REMOVED) {
                warn(c, service_of(e->o));
                set_step(c, e, OTHER_CLASS_DONE);
        } else if (c->conf.may_be_announced(c->conf.ctx, e->o)) {
                set_step(c, e, OTHER_CLASS_ANNOUNCED);
        } else {
                set_step(c, e, OTHER_CLASS_REMOVING);
                c->conf.on_service_changed(c->conf.ctx, e->o->ns, e->o->name);
        }
}

static void on_timer(uv_timer_t *t)
{
        struct other_class *c = container_of(t, struct other_class, timer);
        struct other_class_entry *e;

        while ((e = TAILQ_FIRST(&c->queue)) && e->due_ms <= uv_now(t->loop))
                end_wait(c, e);
        arm_timer(c);
}

static void add_entry(struct other_class *c, const struct service *s)
{
        struct other_class_entry *e = xcalloc(1, sizeof(*e));

        e->o = object_ref(&s->meta);
        (void)tree_insert(&c->entries, &e->node, order_by_name); /* The name is not in the tree. */
        set_step(c, e, OTHER_CLASS_ANNOUNCED);
}

/* True if the condition has been written since the version @old, which only another controller can have done. */
static bool was_rewritten(const struct object *old, const struct object *o)
{
        const struct condition *before = announced_condition(old), *after = announced_condition(o);

        if (!after)
                return false;
        return !before || before->last_transition_s != after->last_transition_s;
}

static void update_entry(struct other_class *c, struct other_class_entry *e, const struct service *s)
{
        CLEANUP(object_freep) struct object *old = e->o;
        const bool is_removed = e->step == OTHER_CLASS_REMOVING && !announced_condition(&s->meta);

        e->o = object_ref(&s->meta);
        if (was_rewritten(old, e->o))
                set_step(c, e, OTHER_CLASS_DONE);
        else if (is_removed)
                set_step(c, e, OTHER_CLASS_REMOVED);
}

enum patch_action other_class_update(
        struct other_class *c, const char *ns, const char *name, const struct service *s)
{
        struct other_class_entry *e =
                as_entry(tree_find(&c->entries, &(struct object){ .ns = ns, .name = name }, compare_name));
        const bool has_own_ip = s && has_ip_from_own_pool(c, s);

        if (!has_own_ip) {
                if (e)
                        free_entry(c, e);
                return PATCH_KEEP;
        }
        if (!e) {
                if (announced_condition(&s->meta))
                        add_entry(c, s);
                return PATCH_KEEP;
        }
        update_entry(c, e, s);
        return e->step == OTHER_CLASS_REMOVING ? PATCH_REMOVE : PATCH_KEEP;
}

static void destroy(void *object)
{
        struct other_class *c = object;

        while (c->entries.n > 0)
                free_entry(c, as_entry(tree_first(&c->entries)));
        free(c);
}

struct other_class *other_class_new(const struct other_class_conf *conf)
{
        struct other_class *c = xcalloc(1, sizeof(*c));

        c->conf = *conf;
        TAILQ_INIT(&c->queue);
        (void)uv_timer_init(kube_loop(conf->kube), &c->timer); /* Cannot fail. */
        closer_init(&c->closer, destroy, c);
        return c;
}

void other_class_close(struct other_class *c, void (*closed)(void *ctx), void *ctx)
{
        if (closer_begin(&c->closer, closed, ctx))
                closer_close_last(&c->closer, &c->timer);
}
