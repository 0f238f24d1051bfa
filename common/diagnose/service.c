/* SPDX-License-Identifier: Apache-2.0 */
/* Implements service.h. The describe_*() functions build the text of one cause, and the diagnose_*()
 * functions choose the findings (the messages of a diagnosis, each with a severity). */
#include "common/diagnose/service.h"

#include <string.h>

#include "common/diagnose/allocation.h"
#include "common/diagnose/bgp/bgp.h"
#include "common/diagnose/completeness.h"
#include "common/diagnose/describe.h"
#include "common/diagnose/foreign_lb.h"
#include "common/diagnose/layer2/layer2.h"
#include "common/diagnose/model_delivery.h"
#include "common/diagnose/namespace.h"

/* Each function that is named explain_* returns a cause, and sets ctx->fix. */

static const char *explain_no_endpoints(struct diagnose_context *ctx)
{
        size_t not_usable = 0;

        for (const struct model_endpoints *e = ctx->result->service->endpointslices; e; e = e->next)
                for (size_t i = 0; i < e->eps->n_nodes; i++)
                        not_usable += e->eps->nodes[i].not_usable;
        if (not_usable > 0) {
                ctx->fix = "Check the readiness probes of its Pods";
                return bounded_printf(
                        ctx->model->arena, "the Service has no ready endpoint (%zu not ready)", not_usable);
        }
        if (ctx->service->selector.n == 0) {
                ctx->fix = "Add a selector, or create an EndpointSlice";
                return "the Service has no endpoints: it has no selector and no EndpointSlice";
        }
        ctx->fix = "Start the Pods, or correct spec.selector";
        return "the Service has no endpoints: no running Pod matches its selector";
}

/* True if the policy Local can use no ready endpoint, because none names its node. */
static bool lacks_node_names(const struct diagnose_context *ctx)
{
        size_t n[2] = {}; /* With and without a node. */

        for (const struct model_endpoints *e = ctx->result->service->endpointslices; e; e = e->next)
                for (size_t i = 0; i < e->eps->n_nodes; i++)
                        n[e->eps->nodes[i].node[0] == '\0'] += e->eps->nodes[i].usable;
        return ctx->service->local_policy && n[0] == 0 && n[1] > 0;
}

static const char *explain_no_node_names(struct diagnose_context *ctx)
{
        ctx->reason = "NoNode";
        ctx->fix = "Set nodeName in the EndpointSlice, or set externalTrafficPolicy to Cluster";
        return "externalTrafficPolicy is Local, and every ready endpoint lacks a nodeName";
}

static const char *explain_no_pool(struct diagnose_context *ctx, const struct ip *ip)
{
        struct model *m = ctx->model;

        if (inventory_is_node_ip(m->inventory, ip))
                return "the IP belongs to a node. Request another IP";
        if (completeness_files_lack(m->snap, SNAP_POOL))
                return "the files contain no IPAddressPool";
        if (!namespace_only_misplaced(m->snap, SNAP_POOL))
                ctx->fix = "Add the IP to a pool, or request an IP from an existing pool";
        return bounded_printf(
                m->arena, "no IPAddressPool contains it%s", diagnose_describe_misplaced(m, SNAP_POOL));
}

static const char *condition_reason(const struct model *m, const struct diagnose_address_result *a)
{
        if (!a->pool)
                return "NotInAnyPool";
        if (!model_has_endpoints(m, a->claim->service))
                return "NoEndpoints";
        return diagnose_l2_condition_reason(m, a);
}

static bool l2_covers_service(const struct diagnose_address_result *a)
{
        for (size_t i = 0; a->pool && i < a->pool->n_l2advs; i++) {
                const struct l2adv *l2adv = l2adv_of(*a->pool->l2advs[i]->object);

                if (selector_list_matches(&l2adv->service_selectors, &a->claim->service->object->meta.labels))
                        return true;
        }
        return false;
}

static void choose_protocols(struct diagnose_address_result *a)
{
        bool has_l2adv = l2_covers_service(a);

        a->uses_bgp = has_l2adv ? a->bgp.covers_service : a->bgp.covers_pool;
        a->uses_l2 = has_l2adv || !a->uses_bgp;
}

/* One protocol is enough to reach an IP, so it is no problem if the other does not announce it. But BGP does not
 * replace layer 2 in a subnet of the nodes, whose hosts use no router. */
static void diagnose_protocols(struct diagnose_context *ctx, struct diagnose_address_result *a)
{
        bool bgp_may_work = a->uses_bgp && a->bgp.state >= DIAGNOSE_BGP_UNREPORTED;

        ctx->protocol = a->uses_bgp ? "layer 2" : nullptr;
        ctx->is_announced = bgp_may_work;
        ctx->is_served = a->uses_bgp && a->bgp.state == DIAGNOSE_BGP_SENT &&
                !pool_lint_find_subnet(&ctx->model->subnets, &a->claim->ip);
        if (a->uses_l2)
                diagnose_l2_address(ctx, a);
        ctx->is_announced = !bgp_may_work && a->l2.reason == REASON_ANNOUNCED;
        ctx->is_served = a->announcers.by[ANNOUNCEMENT_LAYER2].n > 0;
        if (a->uses_bgp)
                diagnose_bgp_address(ctx, a);
        ctx->protocol = nullptr;
        ctx->is_announced = ctx->is_served = false;
        model_diagnose_delivery(ctx, a);
}

/* Checks what every protocol requires of an IP, and then hands it to the protocols. */
static int diagnose_address(
        struct diagnose_context *ctx, struct diagnose_address_result *a, const struct model_claim *c)
{
        char text[IP_TEXT_MAX];
        struct model *m = ctx->model;
        int r;

        *a = (struct diagnose_address_result){ .claim = c,
                .text = bounded_dup(m->arena, ip_format(&c->ip, text)),
                .pool = model_find_pool(m, c->address) };
        r = diagnose_l2_elect(m, a);
        if (r < 0)
                return r;
        diagnose_bgp_evaluate(m, a);
        choose_protocols(a);
        ctx->reason = condition_reason(m, a);
        ctx->claim = c;
        if (m->speakers_disabled)
                diagnose_add_finding(ctx, DIAGNOSE_OK, bounded_printf(m->arena, "%s is assigned", a->text));
        else if (!a->pool)
                diagnose_add_not_announced(ctx, a, explain_no_pool(ctx, &c->ip));
        else if (!model_has_endpoints(m, c->service))
                diagnose_add_not_announced(ctx, a, explain_no_endpoints(ctx));
        else if (lacks_node_names(ctx))
                diagnose_add_not_announced(ctx, a, explain_no_node_names(ctx));
        else
                diagnose_protocols(ctx, a);
        ctx->claim = nullptr;
        return 0;
}

static void diagnose_other_class(struct diagnose_context *ctx)
{
        const char *service_class = ctx->service->lb_class, *installed_class = ctx->model->snap->lb_class;

        if (!service_class)
                service_class = "";
        if (ctx->model->snap->class_unknown) {
                diagnose_add_finding(ctx, DIAGNOSE_WARNING,
                        bounded_printf(ctx->model->arena,
                                "the loadBalancerClass is \"%s\", but the class of this installation is unknown. Pass it with --lb-class",
                                service_class));
                return;
        }
        ctx->fix = "Recreate the Service with a matching loadBalancerClass";
        diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                bounded_printf(ctx->model->arena,
                        "not handled by this installation: the loadBalancerClass is %s%s%s, but the controller handles %s%s%s",
                        service_class[0] ? "\"" : "", service_class[0] ? service_class : "not set",
                        service_class[0] ? "\"" : "", installed_class[0] ? "\"" : "",
                        installed_class[0] ? installed_class : "only Services without a class",
                        installed_class[0] ? "\"" : ""));
}

/* Reports a Service that another load balancer manages and that no speaker announces, and returns true in
 * that case. Findings about individual IPs are then suppressed. */
static bool check_foreign_lb(struct diagnose_context *ctx)
{
        bool is_servicelb = false;
        const char *other = !model_is_announced(ctx->model, ctx->result->service)
                ? foreign_lb_describe(ctx->model, ctx->result->service, &is_servicelb)
                : nullptr;

        if (!other)
                return false;
        ctx->reason = "OtherLoadBalancer";
        /* k3s ServiceLB clears the status of Services of any class, so it has to be disabled. */
        diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                bounded_printf(ctx->model->arena, "not handled by this installation: %s. %s", other,
                        is_servicelb
                                ? "Disable it with `k3s server --disable servicelb`"
                                : "Remove one of the two load balancers, or give each its own loadBalancerClass"));
        ctx->is_final = true;
        return true;
}

static const char *first_invalid_ip(const struct service *s)
{
        const char *text = "";
        struct ip ip;

        for (size_t i = 0; i < s->n_ingress && text[0] == '\0'; i++)
                if (ip_parse(&ip, s->ingress[i].ip) < 0)
                        text = s->ingress[i].ip;
        return text;
}

static void note_disabled_speakers(struct diagnose_context *ctx)
{
        bool applies = ctx->model->speakers_disabled && ctx->result->n_addresses > 0;

        if (applies)
                diagnose_add_finding(
                        ctx, DIAGNOSE_NOTE, PODS_SPEAKERS_DISABLED ", so announcements are not checked");
}

/* Reports a Service that this installation does not handle, or that has no usable IP. */
static void diagnose_type_and_status(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;
        struct model *m = ctx->model;

        if (s->reason == REASON_NOT_LOAD_BALANCER) {
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        "not of type LoadBalancer, so it gets no external IP. Set spec.type to LoadBalancer");
                return;
        }
        if (s->reason == REASON_OTHER_CLASS) {
                diagnose_other_class(ctx);
                return;
        }
        if (check_foreign_lb(ctx))
                return;
        if (s->reason == REASON_NO_IP) {
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        bounded_printf(m->arena, "no external IP: %s", allocation_describe_pending(ctx)));
        } else if (s->reason == REASON_INVALID_IP) {
                ctx->reason = "InvalidIP";
                ctx->fix = "Check which controller writes the status of this Service";
                diagnose_add_finding(ctx, DIAGNOSE_ERROR,
                        bounded_printf(m->arena,
                                "not announced: the status contains \"%s\", which is not an IP address",
                                first_invalid_ip(s->object)));
        }
}

int diagnose_service(struct diagnose_result *ret, struct model *m, struct model_service *s)
{
        struct diagnose_context ctx = {
                .result = ret, .model = m, .service = s->object, .reason = "NoAddress"
        };
        bool can_simulate = !m->snap->lists[SNAP_SERVICE].partial && snapshot_knows(m->snap, SNAP_POOL);
        int r = bounded_check(m->arena);

        *ret = (struct diagnose_result){ .service = s };
        if (r == 0 && can_simulate)
                r = model_simulate_allocation(m);
        if (r < 0)
                return r;
        diagnose_type_and_status(&ctx);
        ret->addresses = arena_calloc(m->arena, s->n_claims, sizeof(*ret->addresses));
        ret->n_addresses = s->n_claims;
        for (size_t i = 0; i < s->n_claims; i++) {
                r = diagnose_address(&ctx, &ret->addresses[i], &s->claims[i]);
                if (r < 0)
                        return r;
        }
        if (s->n_claims > 0 && m->ipam)
                allocation_diagnose(&ctx);
        note_disabled_speakers(&ctx);
        diagnose_l2_spread_group(&ctx);
        allocation_note_missing_family(&ctx);
        diagnose_l2_note_conflict_history(&ctx);
        assert(ret->n_findings > 0);
        return bounded_check(m->arena);
}
