/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the planning part of the allocator fixture: runs a plan, stores its write like an API server,
 * and appends it to the transcript. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/rng.h"
#include "test/lib/ipam/fixture.h"

static void store_ingress(struct ipam_fixture_svc *s, const struct plan *p)
{
        CLEANUP(buf_fini) struct buf b = {};

        for (size_t i = 0; i < p->n_ingress; i++) {
                const struct service_ingress *in = &p->ingress[i];

                buf_adds(&b, i ? ",{" : "[{");
                if (*in->ip) /* The API server defaults ipMode to "VIP". */
                        buf_addf(&b, "'ip':'%s','ipMode':'%s'%s", in->ip, *in->ip_mode ? in->ip_mode : "VIP",
                                *in->hostname ? "," : "");
                if (*in->hostname)
                        buf_addf(&b, "'hostname':'%s'", in->hostname);
                if (in->ports)
                        buf_addf(&b, ",'ports':%s", in->ports);
                buf_addc(&b, '}');
        }
        buf_adds(&b, p->n_ingress ? "]" : "[]");
        free(s->ingress);
        s->ingress = buf_take(&b);
        for (char *c = s->ingress; *c; c++)
                if (*c == '"')
                        *c = '\'';
}

/* Removes the deprecated pool annotation, as the real patch does whenever it writes the current one. */
static void drop_old_pool(struct ipam_fixture_svc *s)
{
        char *at = strstr(s->annotations, "'" PLAN_OLD_POOL_ANNOTATION "'"),
             *end = at ? strchr(at, ',') : nullptr;

        if (end)
                memmove(at, end + 1, strlen(end));
}

static void store(struct ipam_fixture_svc *s, const struct plan *p)
{
        CLEANUP(buf_fini) struct buf b = {};

        if (p->ingress_differs)
                store_ingress(s, p);
        if (p->pool_differs) {
                free(s->pool);
                s->pool = p->pool ? strdup(p->pool) : nullptr;
                drop_old_pool(s);
        }
        if (p->record_differs) {
                free(s->record);
                s->record = p->record ? strdup(p->record) : nullptr;
        }
        if (p->former_ips_differ) {
                free(s->former_ips);
                s->former_ips = p->former_ips ? strdup(p->former_ips) : nullptr;
        }
        if (p->ends_reclaim)
                free(TAKE(s->reclaim));
        if (p->condition_differs) {
                free(s->condition);
                s->condition = nullptr;
        }
        if (p->condition_differs && p->condition) {
                buf_addf(&b, "[{'type':'%s','status':'%s','reason':'%s','message':", PLAN_CONDITION,
                        p->condition->status, p->condition->reason);
                buf_add_json(&b, p->condition->message);
                buf_adds(&b, "}]");
                s->condition = buf_take(&b);
        }
        s->o = object_free(s->o);
}

static void show_ingress(struct ipam_fixture *w, const struct plan *p)
{
        buf_adds(&w->out, " [");
        for (size_t i = 0; i < p->n_ingress; i++) {
                const struct service_ingress *in = &p->ingress[i];

                buf_addf(&w->out, "%s%s", i ? " " : "", in->ip);
                if (*in->hostname)
                        buf_addf(&w->out, "/%s", in->hostname);
                if (*in->ip_mode && strcmp(in->ip_mode, "VIP") != 0)
                        buf_addf(&w->out, "/%s", in->ip_mode);
                if (in->ports)
                        buf_addf(&w->out, "/%s", in->ports);
        }
        buf_addc(&w->out, ']');
}

static void show_plan(struct ipam_fixture *w, const struct plan *p)
{
        static const char *const states[] = {
                [PLAN_UNMANAGED] = "other",
                [PLAN_ASSIGNED] = "assigned",
                [PLAN_DEGRADED] = "degraded",
                [PLAN_PENDING] = "pending",
                [PLAN_FOREIGN] = "left",
        };
        static const char *const levels[] = { "debug", "info", "warn", "error" };

        buf_addf(&w->out, " %s%s%s%s", states[p->state], *p->pending_reason ? "(" : "", p->pending_reason,
                *p->pending_reason ? ")" : "");
        if (!p->needs_write && p->n_events == 0)
                buf_adds(&w->out, " quiet");
        if (p->ingress_differs)
                show_ingress(w, p);
        if (p->pool_differs)
                buf_addf(&w->out, " pool=%s", p->pool ? p->pool : "-");
        if (p->keeps_reclaim || p->ends_reclaim)
                buf_adds(&w->out, p->keeps_reclaim ? " reclaim=waits" : " reclaim=ends");
        if (p->record_differs && w->show_records)
                buf_addf(&w->out, " record=%s", p->record ? p->record : "-");
        if (p->condition_differs && p->condition)
                buf_addf(&w->out, "\n  %s %s: %s.", p->condition->status, p->condition->reason,
                        p->condition->message);
        else if (p->condition_differs)
                buf_adds(&w->out, "\n  -condition");
        for (size_t i = 0; i < p->n_events; i++) {
                buf_addf(&w->out, "\n  %c:%s: %s.", p->events[i].is_warning ? 'W' : 'N', p->events[i].reason,
                        p->events[i].message);
                if (w->show_fixes && p->events[i].fix)
                        buf_addf(&w->out, " %s.", p->events[i].fix);
        }
        for (size_t i = 0; w->show_logs && i < p->n_logs; i++) {
                const struct plan_log *l = &p->logs[i];

                buf_addf(&w->out, "\n  %s<%s%s%s|%s|%s|%s|%s>", levels[l->level], l->event, l->op ? " " : "",
                        l->op ? l->op : "", l->reason, l->ips, l->pool, l->error);
        }
}

static void check_plan(const struct plan *p)
{
        ck_assert_int_eq(p->needs_write, p->ingress_differs || p->pool_differs || p->condition_differs);
        for (size_t i = 0; i < p->n_events; i++) {
                ck_assert_uint_le(strlen(p->events[i].message), 1024);
                ck_assert_ptr_null(strstr(p->events[i].message, "<nil>"));
                ck_assert_ptr_null(strpbrk(p->events[i].reason, " \n\""));
        }
        if (p->condition) {
                ck_assert_uint_le(strlen(p->condition->message), 1024);
                ck_assert_ptr_null(strpbrk(p->condition->message, "\r\n\t"));
                ck_assert_str_ne(p->condition->message, "");
        }
        for (size_t i = 0; i < p->n_logs; i++) {
                const struct plan_log *l = &p->logs[i];

                ck_assert(l->event && l->reason && l->ips && l->pool && l->error && *l->msg);
        }
}

void ipam_fixture_plan(struct ipam_fixture *w, const char *key)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(1024);
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);
        const struct service *o = s ? ipam_fixture_service(s) : nullptr;
        struct plan p;

        if (o)
                plan_service(&p, a, w->m, &w->conf,
                        &(struct plan_input){ o, ipam_fixture_ns_labels(w, o->meta.ns) }, w->now_ms);
        else
                plan_deleted(&p, a, w->m, key, w->now_ms);
        check_plan(&p);
        buf_adds(&w->out, strncmp(key, "d/", 2) == 0 ? key + 2 : key);
        show_plan(w, &p);
        w->n_writes += p.needs_write;
        w->n_events += p.n_events;
        if (s && (p.needs_write || p.record_differs) && !w->stale)
                store(s, &p);
}

static void claim_only(void *ctx, const char *key)
{
        struct ipam_fixture *w = ctx;
        const struct service *o = ipam_fixture_service(ipam_fixture_find_svc(w, key));

        plan_claim_only(
                w->m, &w->conf, &(struct plan_input){ o, ipam_fixture_ns_labels(w, o->meta.ns) }, w->now_ms);
}

void ipam_fixture_confirm_owners(struct ipam_fixture *w)
{
        ipam_set_wall_clock(w->m, w->conf.wall_s);
        ipam_confirm_owners(w->m, claim_only, w);
}

void ipam_fixture_claim_all(struct ipam_fixture *w, uint64_t seed)
{
        CLEANUP(freep) struct plan_input *v = calloc(w->n_svcs + 1, sizeof(*v));
        struct rng rng = { seed };

        ck_assert_ptr_nonnull(v);
        for (size_t i = 0; i < w->n_svcs; i++) {
                size_t j = rng_below(&rng, i + 1);
                const struct service *o = ipam_fixture_service(&w->svcs[i]);

                v[i] = v[j];
                v[j] = (struct plan_input){ o, ipam_fixture_ns_labels(w, o->meta.ns) };
        }
        plan_claim_all(w->m, &w->conf, v, w->n_svcs, w->now_ms);
}

void ipam_fixture_set_status(struct ipam_fixture *w, const char *key, const char *ingress)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);

        ck_assert_msg(s != nullptr, "no Service %s", key);
        free(s->ingress);
        s->ingress = ingress ? strdup(ingress) : nullptr;
        s->o = object_free(s->o);
}
