/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the messages of condition.h. To explain why a Service is not announced, the controller's lists are
 * wrapped in a snapshot (snapshot.h) and passed to diagnose_service(). */
#include "common/diagnose/condition.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/diagnose/service.h"

struct announced_context {
        struct snapshot snap; /* The object arrays are borrowed from the caller. */
        struct model model;
        struct announced_lists lists;
};

static void borrow_list(struct announced_context *a, enum snapshot_kind kind, const struct announced_list *l)
{
        a->snap.lists[kind] = (struct snapshot_list){
                .v = l->v, .n = l->known ? l->n : 0, .state = l->known ? SNAP_KNOWN : SNAP_DENIED
        };
}

int announced_new(struct announced_context **ret, const struct announced_lists *l)
{
        CLEANUP(announced_freep) struct announced_context *a = xcalloc(1, sizeof(*a));
        size_t n = MIN(strlen(l->ns), sizeof(a->snap.ns) - 1);
        int r;

        memcpy(a->snap.ns, l->ns, n);
        a->snap.lb_class = l->lb_class;
        a->snap.now_s = l->now_s;
        borrow_list(a, SNAP_SERVICE, &l->services);
        borrow_list(a, SNAP_ENDPOINTSLICE, &l->endpointslices);
        borrow_list(a, SNAP_NODE, &l->nodes);
        borrow_list(a, SNAP_POOL, &l->pools);
        borrow_list(a, SNAP_L2ADV, &l->l2advs);
        borrow_list(a, SNAP_CONFSTATE, &l->states);
        borrow_list(a, SNAP_POD, &l->pods);
        a->lists = *l;
        a->snap.lists[SNAP_BGPSTATUS].state = l->find_bgp_statuses ? SNAP_KNOWN : SNAP_DENIED;
        for (enum bgpconf_kind kind = 0; kind < BGPCONF_N_KINDS; kind++)
                borrow_list(a, model_bgp_kind(kind), &l->bgp[kind]);
        /* Marking the Service list as partial keeps diagnose_service() from simulating the IP allocation. */
        a->snap.lists[SNAP_SERVICE].partial = true;
        /* The ServiceL2Status list is marked as known and left empty, because only Services that no node
         * announces are diagnosed. */
        a->snap.lists[SNAP_L2STATUS].state = SNAP_KNOWN;
        snapshot_seal(&a->snap);
        r = model_init(&a->model, &a->snap);
        if (r < 0)
                return r;
        a->model.skips_delivery = true;
        if (l->spread_groups)
                a->model.groups = l->spread_groups;
        *ret = TAKE(a);
        return 0;
}

struct announced_context *announced_free(struct announced_context *a)
{
        if (!a)
                return nullptr;
        model_fini(&a->model);
        free(a);
        return nullptr;
}

int announced_collect_speakers(struct announced_speakers *ret, const struct announced_lists *l)
{
        CLEANUP(announced_freep) struct announced_context *a = nullptr;
        int r = announced_new(&a, l);

        *ret = (struct announced_speakers){ .any_reported = true };
        return r < 0 ? r : announced_collect_speakers_from_model(ret, &a->model);
}

bool announced_pool_has(const struct pool *p, const struct ip *ip)
{
        size_t i = 0;

        while (i < p->n_ranges && !ip_range_has(&p->ranges[i], ip))
                i++;
        return i < p->n_ranges;
}

unsigned announced_service_families(const struct service *s)
{
        unsigned families = 0;
        struct ip ip;

        for (size_t i = 0; i < s->n_ingress; i++)
                if (ip_parse(&ip, s->ingress[i].ip) == 0)
                        families |= ANNOUNCED_FAMILY(ip.family);
        return families;
}

/* ---- Condition messages ---- */

static const struct diagnose_finding *deciding_finding(const struct diagnose_result *diagnosis)
{
        for (size_t i = 0; i < diagnosis->n_findings; i++)
                if (!diagnosis->findings[i].is_announced)
                        return &diagnosis->findings[i];
        return &diagnosis->findings[0];
}

static void summarize(struct announced_result *ret, struct model *m, const struct diagnose_result *diagnosis)
{
        const struct diagnose_finding *f = deciding_finding(diagnosis);
        bool is_fine = f->level < DIAGNOSE_WARNING;
        bool has_address = diagnosis->n_addresses > 0;

        *ret = (struct announced_result){ .reason = f->reason,
                .is_transient = f->level <= DIAGNOSE_WARNING,
                .is_unknown = is_fine,
                .is_announced = has_address };
        announced_append_message(ret, "%s", ret->is_unknown ? diagnose_summary(m, diagnosis) : f->text);
        for (size_t i = 0; i < diagnosis->n_addresses; i++) {
                const struct diagnose_address_result *a = &diagnosis->addresses[i];

                ret->may_recover |= a->claim == f->claim && a->bgp.may_recover;
                ret->is_announced &= a->bgp.has_status;
        }
}

static void attach_bgp_statuses(struct announced_context *a, struct model_service *s)
{
        const struct object *const *v;
        size_t n;

        if (!a->lists.find_bgp_statuses)
                return;
        v = a->lists.find_bgp_statuses(a->lists.bgp_status_index, &s->object->meta, &n);
        for (size_t i = 0; i < n; i++)
                model_add_bgp_status(&a->model, s, bgpstatus_of(v[i]));
}

int announced_diagnose(struct announced_context *a, const struct service *s, struct announced_result *ret)
{
        struct model_service *o = model_find_service(&a->model, s->meta.ns, s->meta.name);
        CLEANUP(arena_freep) struct arena *scratch = arena_new(4096);
        struct arena *saved_arena = a->model.arena;
        struct diagnose_result diagnosis;
        int r;

        if (!o)
                return -ENOENT;
        /* Use a scratch arena, so that diagnosing ten thousand Services keeps only one diagnosis in memory at
         * a time. */
        a->model.arena = scratch;
        attach_bgp_statuses(a, o);
        r = diagnose_service(&diagnosis, &a->model, o);
        if (r == 0)
                summarize(ret, &a->model, &diagnosis);
        o->bgp_statuses = nullptr;
        a->model.arena = saved_arena;
        return r;
}
