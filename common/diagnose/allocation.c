/* SPDX-License-Identifier: Apache-2.0 */
/* Implements allocation.h. Pure: no I/O, clock or logging. */
#include "common/diagnose/allocation.h"

#include <inttypes.h>
#include <string.h>

#include "common/diagnose/completeness.h"
#include "common/diagnose/controller_reason.h"
#include "common/diagnose/cool_down.h"
#include "common/diagnose/describe.h"
#include "common/diagnose/namespace.h"
#include "common/ipam/conditions/condition_ips.h"

static const char *describe_rejection(struct diagnose_context *ctx, const struct ipam_rejection *f)
{
        struct ipam_rejection_list one = { .v = { *f }, .n = 1 };
        struct ipam_pool_info info;
        char text[IPAM_MESSAGE_MAX];
        size_t v6 = f->family == IP_V6;

        if (f->reason == IPAM_INVALID_POOL && ipam_pool_get(ctx->model->ipam, f->pool, &info) && info.error)
                return bounded_printf(ctx->model->arena, "pool \"%s\" is invalid: %s", f->pool, info.error);
        if ((f->reason == IPAM_FULL || f->reason == IPAM_REMAINDER_RESERVED) &&
                ipam_pool_get(ctx->model->ipam, f->pool, &info)) {
                if (f->family == IP_NONE)
                        v6 = info.counts.capacity[0] == 0;
                if (info.counts.reserved[v6] == 0)
                        return bounded_printf(ctx->model->arena,
                                "pool \"%s\" is full (%" PRId64 " of %" PRId64 "%s addresses in use)",
                                f->pool, info.counts.assigned[v6], info.counts.capacity[v6],
                                v6 ? " IPv6" : "");
                return bounded_printf(ctx->model->arena,
                        "pool \"%s\" is full (%" PRId64 " of %" PRId64 "%s addresses in use, %" PRId64
                        " reserved)",
                        f->pool, info.counts.assigned[v6], info.counts.capacity[v6], v6 ? " IPv6" : "",
                        info.counts.reserved[v6]);
        }
        return bounded_dup(ctx->model->arena, ipam_format_rejections(&one, text));
}

static const char *describe_rejections(struct diagnose_context *ctx)
{
        const struct ipam_rejection_list *rejections = ctx->result->service->rejections;
        const char *text = "";
        size_t n = 0;

        /* List full pools first, because that is the cause that most users can fix. */
        for (int pass = 0; pass < 2; pass++)
                for (size_t i = 0; i < rejections->n && n < DIAGNOSE_NAMES_MAX; i++) {
                        bool full = rejections->v[i].reason == IPAM_FULL ||
                                rejections->v[i].reason == IPAM_REMAINDER_RESERVED;

                        if (full == (pass == 0))
                                text = bounded_printf(ctx->model->arena, "%s%s%s", text, n++ ? "; " : "",
                                        describe_rejection(ctx, &rejections->v[i]));
                }
        if (rejections->n + rejections->n_omitted > DIAGNOSE_NAMES_MAX)
                text = bounded_printf(ctx->model->arena, "%s; and %zu more", text,
                        rejections->n + rejections->n_omitted - DIAGNOSE_NAMES_MAX);
        return text;
}

static const char *describe_controller_state(struct diagnose_context *ctx)
{
        const struct model *m = ctx->model;
        bool any = false;

        ctx->fix =
                bounded_printf(m->arena, "Check the controller's Pod and log in namespace %s", m->snap->ns);

        SNAPSHOT_FOREACH (o, m->snap, SNAP_POD) {
                if (!pods_is_controller(pod_of(o)))
                        continue;
                any = true;
                if (pod_of(o)->ready)
                        return "the controller has not assigned it yet";
        }
        if (any)
                return "no controller Pod is ready";
        return snapshot_knows(m->snap, SNAP_POD) ? "no controller Pod is running"
                                                 : "the controller has not assigned it";
}

/* Returns the advice for a Service that no pool accepts. A full pool comes first, as in
 * describe_rejections(). */
static const char *fix_rejections(struct model *m, const struct ipam_rejection_list *l)
{
        if (l->v[0].reason == IPAM_NO_POOLS)
                return bounded_printf(m->arena, "Create an IPAddressPool in namespace %s", m->snap->ns);
        for (size_t i = 0; i < l->n; i++)
                if (l->v[i].reason == IPAM_FULL || l->v[i].reason == IPAM_REMAINDER_RESERVED)
                        return ipam_full_pool_fix(l);
        return ipam_rejection_fix(l);
}

/* Describes the cool-down that leaves the pool of the planned IP without a free one, or returns nullptr. */
static const char *describe_cool_down(struct diagnose_context *ctx)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(256);
        const char *pool = ctx->result->service->planned_pool, *text;
        struct request q;

        request_init(&q, a, ctx->service, nullptr);
        text = cool_down_describe_shortage(ctx->model, pool, &q);
        return text ? bounded_printf(ctx->model->arena, "pool \"%s\": %s", pool, text) : nullptr;
}

/* Returns what the controller reports on the Service and its pool if that differs from the model's result, or
 * nullptr. */
static const char *describe_controller_reason(struct diagnose_context *ctx)
{
        const char *reason = controller_reason_find(ctx->model, ctx->result->service);
        const bool is_named = reason && condition_ips_names_cool_down(reason);
        const char *cool_down = is_named ? nullptr : describe_cool_down(ctx);
        const bool waits_for_cool_down = is_named || cool_down;

        if (waits_for_cool_down)
                ctx->fix = IPAM_REUSE_DELAY_FIX;
        if (!reason)
                return cool_down;
        return cool_down ? bounded_printf(ctx->model->arena, "%s; %s", reason, cool_down) : reason;
}

/* Describes why the model's allocator has no IP for the Service, or that it has one. */
static const char *describe_simulation(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;
        struct err e = {};

        if (s->rejections && completeness_check_namespace_labels(ctx->model->snap, &e) < 0)
                return bounded_dup(ctx->model->arena, e.text);
        if (s->rejections && !namespace_only_misplaced(ctx->model->snap, SNAP_POOL))
                ctx->fix = fix_rejections(ctx->model, s->rejections);
        if (s->rejections)
                return bounded_printf(ctx->model->arena, "%s%s", describe_rejections(ctx),
                        diagnose_describe_misplaced(ctx->model, SNAP_POOL));
        if (s->state == PLAN_PENDING)
                return s->message;
        return bounded_printf(
                ctx->model->arena, "an IP is available, but %s", describe_controller_state(ctx));
}

const char *allocation_describe_pending(struct diagnose_context *ctx)
{
        const struct condition *c = condition_get(&ctx->service->conditions, PLAN_CONDITION);
        const char *reason;

        if (completeness_files_lack(ctx->model->snap, SNAP_POOL))
                return "the files contain no IPAddressPool";
        if (!ctx->model->ipam)
                return c && strcmp(c->status, "False") == 0 ? bounded_dup(ctx->model->arena, c->message)
                                                            : describe_controller_state(ctx);
        reason = describe_controller_reason(ctx);
        return reason ? reason : describe_simulation(ctx);
}

/* Describes a Service whose IP differs from what the allocator would assign now, because its request or a
 * pool has changed and the controller has not assigned it yet. Returns nullptr otherwise. */
static const char *describe_pending_reassignment(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;
        /* Other Services were not fetched, so the planned IP may already be in use. */
        bool single_service = ctx->model->snap->lists[SNAP_SERVICE].single_service;
        const char *reason;

        if (!s->planned_ips || completeness_check_namespace_labels(ctx->model->snap, nullptr) < 0)
                return nullptr;
        reason = describe_controller_reason(ctx);
        if (reason)
                return reason;
        return bounded_printf(ctx->model->arena, "the Service should have %s, but %s",
                single_service ? "another IP" : s->planned_ips, describe_controller_state(ctx));
}

static const char *describe_release(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;

        if (!ctx->result->addresses[0].pool) /* The finding about the IP says so already. */
                return nullptr;
        if (completeness_check_namespace_labels(ctx->model->snap, nullptr) < 0)
                return nullptr;
        return bounded_printf(ctx->model->arena, "the controller will release the Service's IP: %s",
                s->rejections ? describe_rejections(ctx) : s->message);
}

void allocation_diagnose(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;

        switch (s->state) {
        case PLAN_DEGRADED: diagnose_add_finding(ctx, DIAGNOSE_WARNING, s->message); break;
        case PLAN_PENDING: diagnose_add_finding(ctx, DIAGNOSE_WARNING, describe_release(ctx)); break;
        case PLAN_ASSIGNED:
                diagnose_add_finding(ctx, DIAGNOSE_WARNING, describe_pending_reassignment(ctx));
                diagnose_add_finding(
                        ctx, DIAGNOSE_WARNING, plan_annotation_typo(ctx->model->arena, s->object));
                break;
        default: break;
        }
}

void allocation_note_missing_family(struct diagnose_context *ctx)
{
        const struct model_service *s = ctx->result->service;
        bool lacks_family = s->n_claims == 1 && s->state == PLAN_ASSIGNED && s->rejections;

        if (lacks_family)
                diagnose_add_finding(ctx, DIAGNOSE_NOTE,
                        bounded_printf(ctx->model->arena, "no IP of the second family: %s",
                                describe_rejections(ctx)));
}
