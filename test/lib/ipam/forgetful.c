/* SPDX-License-Identifier: Apache-2.0 */
/* Implements forgetful.h. */
#include "test/lib/ipam/forgetful.h"

#include <string.h>

struct forgetful_choice { /* The new addresses of a Service, by family. */
        int ips[2], ranks[2];
        int n_shared;
};

void forgetful_init(struct forgetful *ret, struct ipam_fixture *w, const char *key)
{
        struct ipam_fixture_svc *s = ipam_fixture_find_svc(w, key);

        *ret = (struct forgetful){
                .w = w, .key = key, .service = s ? object_ref(&ipam_fixture_service(s)->meta) : nullptr
        };
        (void)ipam_get_assignment(w->m, key, &ret->before);
}

void forgetful_fini(struct forgetful *x)
{
        object_free(x->service);
}

static bool has(const struct ip *v, size_t n, const struct ip *ip)
{
        for (size_t i = 0; i < n; i++)
                if (ip_equal(&v[i], ip))
                        return true;
        return false;
}

static bool is_new(const struct forgetful *x, const struct request *q, const struct ip *ip)
{
        return !has(x->before.ips, x->before.n, ip) && !has(q->current, q->n_current, ip);
}

static bool is_restored_or_pending(const struct request *q, enum ip_family family)
{
        const struct former_ips l = former_ips_parse(q->former_message);
        const struct ip *recorded = request_recorded_ip(q, family);

        for (size_t i = 0; i < q->n_current; i++)
                if (q->current[i].family == family)
                        return recorded && !ip_equal(recorded, &q->current[i]);
        for (size_t i = 0; i < l.n && !recorded; i++)
                if (l.v[i].ip.family == family)
                        return l.v[i].cause == FORMER_CONFIGURATION;
        return recorded != nullptr;
}

static struct request without_memory(struct request q)
{
        q.former_message = q.allocated_message = q.current_pool = "";
        q.n_recorded = 0;
        q.current_is_confirmed = true;
        return q;
}

/* Returns false if @twin does not let the Service keep an address of a valid pool, which it is about to lose. */
static bool copy_service(
        struct ipam_fixture *w, struct ipam *twin, struct ipam_fixture_svc *s, const struct model *model)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        const struct service *o = ipam_fixture_service(s);
        struct ipam_assignment owned;
        struct request q;
        char text[IP_TEXT_MAX];

        request_init(&q, a, o, ipam_fixture_ns_labels(w, o->meta.ns));
        q = without_memory(q);
        if (o->is_load_balancer && o->lb_class)
                ipam_set_foreign_ips(twin, s->key, q.current, q.n_current);
        (void)ipam_get_assignment(w->m, s->key, &owned);
        (void)ipam_claim(twin, &q, owned.ips, owned.n, 0, nullptr);
        for (size_t i = 0; i < owned.n; i++)
                if (!ipam_is_assigned(twin, s->key, &owned.ips[i]) &&
                        model_pool_of(model, model_ip_number(ip_format(&owned.ips[i], text))) != MODEL_NONE)
                        return false;
        return true;
}

static struct ipam *new_twin(const struct forgetful *x, const struct model *model)
{
        struct ipam *real = TAKE(x->w->m), *twin;
        bool is_equal = true;

        ipam_fixture_restart(x->w);
        twin = x->w->m;
        x->w->m = real;
        for (size_t i = 0; i < x->w->n_svcs; i++)
                if (strcmp(x->w->svcs[i].key, x->key) != 0)
                        is_equal &= copy_service(x->w, twin, &x->w->svcs[i], model);
        return is_equal ? twin : ipam_free(twin);
}

static struct forgetful_choice read_choice(const struct ipam *m, const char *key, const struct ip *kept,
        size_t n_kept, const struct model *model)
{
        struct forgetful_choice c = { { MODEL_NONE, MODEL_NONE }, { MODEL_NONE, MODEL_NONE }, 0 };
        struct ipam_assignment owned;
        char text[IP_TEXT_MAX];

        (void)ipam_get_assignment(m, key, &owned);
        for (size_t i = 0; i < owned.n; i++) {
                const bool v6 = owned.ips[i].family == IP_V6;

                if (has(kept, n_kept, &owned.ips[i]))
                        continue;
                c.ips[v6] = model_ip_number(ip_format(&owned.ips[i], text));
                /* A scripted test leaves the model empty. */
                const int pool = model_pool_of(model, c.ips[v6]);

                c.ranks[v6] = pool == MODEL_NONE ? MODEL_NONE : model_rank(model, pool, v6);
                c.n_shared += ipam_other_owner(m, &owned.ips[i], key) != nullptr;
        }
        return c;
}

/* True if @twin has replaced a kept address that is in no valid pool. Only the grace period keeps that one, and the
 * twin has none. */
static bool ended_grace_period(const struct ipam *twin, const char *key, const struct ip *kept, size_t n_kept,
        const struct model *model)
{
        char text[IP_TEXT_MAX];

        for (size_t i = 0; i < n_kept; i++) {
                const bool has_pool =
                        model_pool_of(model, model_ip_number(ip_format(&kept[i], text))) != MODEL_NONE;
                const bool was_replaced = !has_pool && !ipam_is_assigned(twin, key, &kept[i]);

                if (was_replaced)
                        return true;
        }
        return false;
}

enum forgetful_result forgetful_compare(const struct forgetful *x, const struct model *model)
{
        CLEANUP(arena_freep) struct arena *a = nullptr;
        CLEANUP(ipam_freep) struct ipam *twin = nullptr;
        struct forgetful_choice with, without;
        struct ipam_assignment after;
        struct request q;
        struct ip kept[2];
        size_t n_kept = 0;

        if (!x->service || !ipam_get_assignment(x->w->m, x->key, &after))
                return FORGETFUL_NO_DIFFERENCE;
        a = arena_new(512);
        request_init(&q, a, service_of(x->service), ipam_fixture_ns_labels(x->w, x->service->ns));
        for (size_t i = 0; i < after.n; i++) {
                if (!is_new(x, &q, &after.ips[i]))
                        kept[n_kept++] = after.ips[i];
                else if (q.n_ips > 0 || is_restored_or_pending(&q, after.ips[i].family))
                        return FORGETFUL_NO_DIFFERENCE;
        }
        twin = n_kept < after.n ? new_twin(x, model) : nullptr;
        q = without_memory(q);
        if (!twin || ipam_claim(twin, &q, kept, n_kept, 0, nullptr) != n_kept)
                return FORGETFUL_NO_DIFFERENCE;
        (void)ipam_allocate(twin, &q, 0, nullptr);
        if (ended_grace_period(twin, x->key, kept, n_kept, model))
                return FORGETFUL_NO_DIFFERENCE;
        with = read_choice(x->w->m, x->key, kept, n_kept, model);
        without = read_choice(twin, x->key, kept, n_kept, model);
        if (memcmp(with.ranks, without.ranks, sizeof(with.ranks)) != 0 || with.n_shared != without.n_shared)
                return FORGETFUL_OVERRULED;
        return memcmp(with.ips, without.ips, sizeof(with.ips)) != 0 ? FORGETFUL_TIE_BROKEN
                                                                    : FORGETFUL_NO_DIFFERENCE;
}
