/* SPDX-License-Identifier: Apache-2.0 */
/* Implements foreign_lb.h. check_foreign_lb() in service.c looks for "ServiceLB" in the messages built
 * here. */
#include "common/diagnose/foreign_lb.h"

#include <errno.h>
#include <string.h>

/* ---- Evidence from managedFields ---- */

static int fill(struct object *o, const cJSON *json)
{
        const char *name = service_ingress_manager(json);

        ((struct fact *)o)->text = name ? arena_dup(o->arena, name) : "";
        return 0;
}

int writer_decode(struct object **ret, const cJSON *json)
{
        static const struct object_kind kind = { .size = sizeof(struct fact), .minimal_metadata = true, .fill = fill };

        return object_build(ret, &kind, json);
}

static const struct {
        /* A substring of the field manager, and the display name (NULL to show the field manager itself). */
        const char *part, *name;
} balancers[] = {
        { "k3s", "ServiceLB of k3s" },
        { "kube-vip", NULL },
        { "cloud-controller", NULL },
        { "purelb", NULL },
        { "openelb", NULL },
        { "loxilb", NULL },
        { "cilium", NULL },
};

/* Returns the field manager of the Service's status. Returns "" if it is this controller, MetalLB or not
 * recorded. */
static const char *manager_of(const struct snapshot *s, const struct object *o)
{
        const struct object *f = snapshot_find(s, SNAP_WRITER, o->ns, o->name);

        return f ? fact_of(f)->text : "";
}

/* Returns the display name if @manager is a known load balancer, otherwise NULL. Other programs write the
 * status too, for example when they restore a backup. */
static const char *balancer_of(const char *manager)
{
        for (size_t i = 0; i < ARRAY_LEN(balancers); i++)
                if (strstr(manager, balancers[i].part))
                        return balancers[i].name ? balancers[i].name : manager;
        return NULL;
}

bool writer_is_known(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);

        return service_annotation(&s->meta, "ip-allocated-from-pool") ||
                (c && strcmp(c->status, "True") == 0);
}

/* ---- Evidence from the status ---- */

static bool is_of_node(const struct snapshot *s, const char *text)
{
        struct ip ip;

        if (ip_parse(&ip, text) < 0)
                return false;
        SNAPSHOT_FOREACH(o, s, SNAP_NODE)
        for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                if (ip_equal(&node_of(o)->addresses[i], &ip))
                        return true;
        return false;
}

const char *writer_other(struct outlook *w, const struct outlook_service *s)
{
        const char *manager = manager_of(w->s, &s->o->meta), *by = balancer_of(manager), *held = "";
        bool nodes = s->o->n_ingress > 0, host = false;

        for (size_t i = 0; i < s->o->n_ingress; i++) {
                const struct service_ingress *in = &s->o->ingress[i];

                held = arena_printf(w->a, "%s%s%s", held, i ? ", " : "", in->ip[0] ? in->ip : in->hostname);
                host |= in->hostname[0] != '\0' && in->ip[0] == '\0';
                nodes &= is_of_node(w->s, in->ip);
        }
        if (!by && writer_is_known(s->o))
                return NULL;
        if (!by && manager[0] != '\0')
                by = manager;
        if (by && s->o->n_ingress > 0)
                return arena_printf(w->a, "its status holds %s%s, which %s wrote",
                        nodes ? "node addresses " : "", held, by);
        if (nodes)
                return arena_printf(
                        w->a, "its status holds node addresses %s, as ServiceLB of k3s writes them", held);
        return host ? arena_printf(w->a, "its status holds %s, as controllers of clouds write it", held)
                    : NULL;
}
