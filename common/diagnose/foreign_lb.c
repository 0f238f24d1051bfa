/* SPDX-License-Identifier: Apache-2.0 */
/* Implements foreign_lb.h. */
#include "common/diagnose/foreign_lb.h"

#include <string.h>

#include "common/api/annotation.h"
#include "common/base/buf.h"

/* ---- Evidence from managedFields ---- */

static const char servicelb[] = "k3s ServiceLB";

static const struct {
        /* A substring that identifies a load balancer's field manager, and the name to show for that load
         * balancer (nullptr to show the field manager itself). */
        const char *substring, *name;
} balancers[] = {
        { "k3s", servicelb },
        { "kube-vip", nullptr },
        { "cloud-controller", nullptr },
        { "purelb", nullptr },
        { "openelb", nullptr },
        { "loxilb", nullptr },
        { "cilium", nullptr },
};

/* Returns the field manager of the Service's status. Returns "" if it is this controller, MetalLB or not
 * recorded. */
static const char *manager_of(const struct snapshot *s, const struct object *o)
{
        const struct object *f = snapshot_find(s, SNAP_STATUS_MANAGER, o->ns, o->name);

        return f ? snapshot_summary_of(f)->text : "";
}

/* Returns the name to show if the field manager @manager is a known load balancer, otherwise nullptr.
 * Programs that are not load balancers write the status too, for example when they restore a backup. */
static const char *balancer_name(const char *manager)
{
        for (size_t i = 0; i < ARRAY_LEN(balancers); i++)
                if (strstr(manager, balancers[i].substring))
                        return balancers[i].name ? balancers[i].name : manager;
        return nullptr;
}

bool foreign_lb_controller_has_allocated(const struct service *s)
{
        const struct condition *c = condition_get(&s->conditions, PLAN_CONDITION);

        return annotation_get(&s->meta, "ip-allocated-from-pool") || (c && strcmp(c->status, "True") == 0);
}

/* ---- Evidence from the status ---- */

static bool is_node_ip(const struct snapshot *s, const char *text)
{
        struct ip ip;

        if (ip_parse(&ip, text) < 0)
                return false;
        SNAPSHOT_FOREACH (o, s, SNAP_NODE)
                for (size_t i = 0; i < node_of(o)->n_addresses; i++)
                        if (ip_equal(&node_of(o)->addresses[i], &ip))
                                return true;
        return false;
}

const char *foreign_lb_describe(struct model *m, const struct model_service *s, bool *ret_is_servicelb)
{
        const char *manager = manager_of(m->snap, &s->object->meta), *author = balancer_name(manager);
        CLEANUP(buf_fini) struct buf ingress = {};
        bool all_node_ips = s->object->n_ingress > 0, has_hostname = false;

        for (size_t i = 0; i < s->object->n_ingress; i++) {
                const struct service_ingress *in = &s->object->ingress[i];

                buf_addf(&ingress, "%s%s", i ? ", " : "", in->ip[0] ? in->ip : in->hostname);
                has_hostname |= in->hostname[0] != '\0' && in->ip[0] == '\0';
                all_node_ips &= is_node_ip(m->snap, in->ip);
        }
        if (!author && foreign_lb_controller_has_allocated(s->object))
                return nullptr;
        if (!author && manager[0] != '\0')
                author = manager;
        *ret_is_servicelb = author ? author == servicelb : all_node_ips;
        if (author && s->object->n_ingress > 0)
                return bounded_printf(m->arena, "the status contains %s%s, which %s wrote",
                        all_node_ips ? "node IPs " : "", buf_str(&ingress), author);
        if (all_node_ips)
                return bounded_printf(m->arena,
                        "the status contains node IPs %s, as written by k3s ServiceLB", buf_str(&ingress));
        return has_hostname
                ? bounded_printf(m->arena, "the status contains %s, as written by cloud load balancers",
                          buf_str(&ingress))
                : nullptr;
}
