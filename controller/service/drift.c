/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the content hashes and the detection of write conflicts. Pure: no I/O, clock or logging. */
#include "controller/service/drift.h"

#include <string.h>

#include "common/base/fnv.h"

#define FLIPS_FREE   3 /* Number of times that the same content is rewritten without delay. */
#define CHANGES_FREE 30 /* Number of other writes allowed without delay in WINDOW_MS. */
#define CALM_MS      60000 /* A status that stays unchanged for this long is no longer in conflict. */

static uint64_t hash_text(uint64_t h, const char *text)
{
        return fnv_text(h, text ? text : "\1"); /* NULL must hash differently from "". */
}

uint64_t content_of_plan(const struct plan *p, const struct patch_announced *w)
{
        uint64_t h = hash_text(FNV_BASIS, p->pool);

        for (size_t i = 0; i < p->n_ingress; i++) {
                h = hash_text(h, p->ingress[i].ip);
                h = hash_text(h, strcmp(p->ingress[i].ip_mode, "VIP") == 0 ? "" : p->ingress[i].ip_mode);
        }
        if (p->condition) {
                h = hash_text(h, p->condition->status);
                h = hash_text(h, p->condition->message);
        }
        return w->wish == PATCH_SET ? hash_text(h, w->message) : h;
}

static uint64_t hash_kv(uint64_t h, const struct kv_list *l)
{
        for (size_t i = 0; i < l->n; i++) {
                if (strcmp(l->v[i].key, PLAN_POOL_ANNOTATION) != 0)
                        h = hash_text(hash_text(h, l->v[i].key), l->v[i].value);
        }
        return h;
}

uint64_t content_of_owner(const struct service *v, const struct patch_announced *w)
{
        uint64_t h = hash_kv(hash_kv(FNV_BASIS, &v->meta.annotations), &v->meta.labels);

        h = hash_text(hash_text(h, v->lb_ip), v->lb_class);
        h = hash_text(hash_text(h, v->meta.uid), v->is_load_balancer ? "1" : "0");
        h = hash_text(h, v->local_policy ? "1" : "0") + (uint64_t)v->ip_policy;
        for (size_t i = 0; i < v->n_ports; i++)
                h = hash_text(h, v->ports[i].protocol) + v->ports[i].port;
        for (size_t i = 0; i < v->cluster_ips.n; i++)
                h = hash_text(h, v->cluster_ips.v[i]);
        return hash_text(h, w->wish == PATCH_SET ? w->message : NULL);
}

uint64_t content_of_addresses(const struct service_ingress *v, size_t n)
{
        uint64_t h = FNV_BASIS;

        for (size_t i = 0; i < n; i++)
                h = fnv_text(h, v[i].ip);
        return h;
}

bool content_is_given(const struct service *v, uint64_t saw, const struct ipam *m, const char *key)
{
        struct ip ip;

        if (saw == 0 || saw == content_of_addresses(v->ingress, v->n_ingress))
                return false;
        for (size_t i = 0; i < v->n_ingress; i++)
                if (ip_parse(&ip, v->ingress[i].ip) == 0 && !ipam_is_assigned(m, key, &ip) && ipam_covers(m, &ip) &&
                        !ipam_is_node_ip(m, &ip))
                        return true;
        return false;
}

/* True if @v still has the content whose drift_hash_plan() is @written, with or without the condition that is
 * derived from the speakers' reports. */
static bool has_still(const struct service *v, uint64_t wrote)
{
        const struct condition *c = condition_get(&v->conditions, PLAN_CONDITION),
                               *said = condition_get(&v->conditions, ANNOUNCED_CONDITION);
        const struct plan_condition there = { c ? c->status : "", "", c ? c->message : "" };
        const struct plan p = { .ingress = v->ingress,
                .n_ingress = v->n_ingress,
                .pool = kv_get(&v->meta.annotations, PLAN_POOL_ANNOTATION),
                .condition = c ? &there : NULL };
        struct patch_announced w = { .wish = PATCH_KEEP, .message = said ? said->message : "" };
        bool has = content_of_plan(&p, &w) == wrote;

        w.wish = PATCH_SET;
        return has || content_of_plan(&p, &w) == wrote;
}

unsigned content_fight_next(struct content_fight *f, const struct service *v, const struct patch_announced *w,
        uint64_t hash, uint64_t now_ms)
{
        uint64_t owner = content_of_owner(v, w);
        bool is_flip = owner == f->owner &&
                (hash == f->wrote[0] || (hash == f->wrote[1] && !has_still(v, f->wrote[0])));

        if (now_ms - f->wrote_ms > CALM_MS || owner != f->owner)
                f->flips = 0;
        if (now_ms - f->changes_ms > CALM_MS) {
                f->changes = 0;
                f->changes_ms = now_ms;
        }
        f->owner = owner;
        if (is_flip) {
                f->flips += f->flips < UINT8_MAX;
                return f->flips > FLIPS_FREE ? f->flips - FLIPS_FREE : 0;
        }
        f->changes += f->changes < UINT8_MAX;
        return f->changes > CHANGES_FREE ? f->changes - CHANGES_FREE : 0;
}

void content_fight_wrote(struct content_fight *f, uint64_t hash, uint64_t now_ms)
{
        f->wrote_ms = now_ms;
        if (hash == f->wrote[0])
                return;
        f->wrote[1] = f->wrote[0];
        f->wrote[0] = hash;
}

bool content_fight_is_on(const struct content_fight *f)
{
        return f->flips > FLIPS_FREE;
}
