/* SPDX-License-Identifier: Apache-2.0 */
/* Implements view.h. Pure: no I/O, clock or logging.
 *
 * The slots of an entry lie directly before it, so that a Service's name can follow it. */
#include "speaker/view/view.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/alloc.h"
#include "common/base/array.h"

/* Size limit of a key: a namespace plus a name. The API server allows 63 and 253 characters. */
constexpr int KEY_MAX = 1024;
constexpr size_t SLOT_ALIGNMENT = sizeof(uint64_t);

struct view_grace { /* The grace period of a Service that has lost its last endpoint. */
        TAILQ_ENTRY(view_grace) link;
        struct view_service *service;
        uint64_t until_ms;
};

struct view {
        char *lb_class;
        uint32_t grace_ms;
        struct view_slots slots; /* The total size of the slots in each kind of entry. */
        struct inventory *inventory;
        uint64_t inventory_version; /* As of the last view_run(). */
        struct tree services;
        struct view_service *dirty; /* Stack of the Services to present. */
        bool presents_all;
        /* A FIFO queue is enough, because all grace periods have the same length. */
        TAILQ_HEAD(, view_grace) grace_queue;
        struct ip *ips; /* Reused, to avoid an allocation for each Service. */
        size_t cap_ips;
};

/* ---- entries ---- */

static size_t align_slot(size_t size)
{
        return (size + SLOT_ALIGNMENT - 1) / SLOT_ALIGNMENT * SLOT_ALIGNMENT;
}

struct view_slots view_reserve_slots(struct view *v, size_t service_size, size_t claim_size)
{
        assert(v->services.n == 0);
        v->slots.service += align_slot(service_size);
        v->slots.claim += align_slot(claim_size);
        return v->slots;
}

static void *new_entry(size_t slots_size, size_t size)
{
        return (char *)xcalloc(1, slots_size + size) + slots_size;
}

const char *view_service_name(const struct view_service *s)
{
        return s->ns + strlen(s->ns) + 1;
}

static struct view_service *service_at(struct tree_node *node)
{
        return container_of(node, struct view_service, node);
}

static int compare_key(const void *key, struct tree_node *node)
{
        const char *const *names = key; /* The namespace, then the name. */
        int order = strcmp(names[0], service_at(node)->ns);

        return order != 0 ? order : strcmp(names[1], view_service_name(service_at(node)));
}

static int compare_services(struct tree_node *a, struct tree_node *b)
{
        return compare_key((const char *[]){ service_at(a)->ns, view_service_name(service_at(a)) }, b);
}

struct view_service *view_find_service(const struct view *v, const char *ns, const char *name)
{
        struct tree_node *node = tree_find(&v->services, (const char *[]){ ns, name }, compare_key);

        return node ? service_at(node) : nullptr;
}

/* Finds or creates an entry. Returns nullptr for a name that the API server would reject as too long. */
static struct view_service *get_service(struct view *v, const char *ns, const char *name)
{
        const size_t ns_size = strlen(ns) + 1, name_size = strlen(name) + 1;
        struct view_service *s = view_find_service(v, ns, name);

        if (s || ns_size + name_size > KEY_MAX)
                return s;
        s = new_entry(v->slots.service, sizeof(*s) + ns_size + name_size);
        memcpy(s->ns, ns, ns_size);
        memcpy(s->ns + ns_size, name, name_size);
        (void)tree_insert(&v->services, &s->node, compare_services); /* The key is not in the tree. */
        return s;
}

static void release_ref(struct view_service *s, struct view_endpointslice_ref *ref)
{
        if (ref == &s->embedded_ref)
                ref->o = nullptr;
        else
                free(ref);
}

static void free_claims(const struct view *v, struct view_claim *c)
{
        for (struct view_claim *next; c; c = next) {
                next = c->next;
                free(view_claim_slot(v->slots, c));
        }
}

static void end_grace_period(struct view *v, struct view_service *s)
{
        if (!s->grace)
                return;
        TAILQ_REMOVE(&v->grace_queue, s->grace, link);
        free(TAKE(s->grace));
}

static void free_service(struct view *v, struct view_service *s)
{
        tree_remove(&v->services, &s->node);
        for (struct view_endpointslice_ref *ref = s->endpointslices, *next; ref; ref = next) {
                next = ref->next;
                release_ref(s, ref);
        }
        free_claims(v, s->claims);
        end_grace_period(v, s);
        free(view_service_slot(v->slots, s));
}

static void free_if_unused(struct view *v, struct view_service *s)
{
        const bool has_objects = s->o || s->endpointslices;
        const bool is_referenced = s->dirty || s->n_holds > 0;

        if (!has_objects && !is_referenced)
                free_service(v, s);
}

void view_hold(struct view_service *s)
{
        assert(s->n_holds < UINT8_MAX);
        s->n_holds++;
}

void view_release(struct view *v, struct view_service *s)
{
        assert(s->n_holds > 0);
        s->n_holds--;
        free_if_unused(v, s);
}

struct view *view_new(const struct view_conf *conf)
{
        struct view *v = xcalloc(1, sizeof(*v));

        TAILQ_INIT(&v->grace_queue);
        v->grace_ms = conf->grace_ms;
        v->lb_class = xstrdup(conf->lb_class);
        v->inventory = inventory_new(conf->node, conf->ignore_exclude, conf->grace_ms);
        return v;
}

struct view *view_free(struct view *v)
{
        if (!v)
                return nullptr;
        while (v->services.root)
                free_service(v, service_at(v->services.root));
        (void)inventory_free(v->inventory);
        free(v->ips);
        free(v->lb_class);
        free(v);
        return nullptr;
}

/* ---- updates ---- */

static void mark(struct view *v, struct view_service *s)
{
        if (s->dirty)
                return;
        s->dirty = true;
        s->next_dirty = v->dirty;
        v->dirty = s;
}

void view_update_service(struct view *v, const struct object *old, const struct object *now)
{
        struct view_service *s =
                now ? get_service(v, now->ns, now->name) : view_find_service(v, old->ns, old->name);

        if (!s)
                return;
        s->o = service_of(now);
        mark(v, s);
}

static void remove_endpointslice(struct view *v, const struct endpointslice *eps)
{
        struct view_service *s = view_find_service(v, eps->meta.ns, eps->service);

        if (!s)
                return;
        mark(v, s);
        for (struct view_endpointslice_ref **at = &s->endpointslices; *at; at = &(*at)->next) {
                struct view_endpointslice_ref *ref = *at;

                if (ref->o == eps) {
                        *at = ref->next;
                        release_ref(s, ref);
                        return;
                }
        }
}

static void add_endpointslice(struct view *v, const struct endpointslice *eps)
{
        struct view_service *s =
                eps->service[0] != '\0' ? get_service(v, eps->meta.ns, eps->service) : nullptr;
        struct view_endpointslice_ref *ref;

        if (!s)
                return;
        mark(v, s);
        ref = s->embedded_ref.o ? xmalloc(sizeof(*ref)) : &s->embedded_ref;
        *ref = (struct view_endpointslice_ref){ .next = s->endpointslices, .o = eps };
        s->endpointslices = ref;
}

void view_update_endpointslice(struct view *v, const struct object *old, const struct object *now)
{
        if (old)
                remove_endpointslice(v, endpointslice_of(old));
        if (now)
                add_endpointslice(v, endpointslice_of(now));
}

struct inventory *view_inventory(const struct view *v)
{
        return v->inventory;
}

void view_present_all(struct view *v)
{
        v->presents_all = true;
}

/* ---- presenting ---- */

size_t view_count_endpoints(const struct view_service *s, const char *node)
{
        size_t n = 0;

        for (const struct view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next)
                n += eligibility_count_endpoints(ref->o, node);
        return n;
}

size_t view_count_ready_endpoints(const struct view_service *s, const char *node)
{
        size_t n = 0;

        for (const struct view_endpointslice_ref *ref = s->endpointslices; ref; ref = ref->next)
                for (size_t i = 0; i < ref->o->n_nodes; i++)
                        if (strcmp(ref->o->nodes[i].node, node) == 0)
                                n += ref->o->nodes[i].ready;
        return n;
}

static void start_grace_period(struct view *v, struct view_service *s, uint64_t now_ms)
{
        s->grace = xmalloc(sizeof(*s->grace));
        *s->grace = (struct view_grace){ .service = s, .until_ms = now_ms + v->grace_ms };
        TAILQ_INSERT_TAIL(&v->grace_queue, s->grace, link);
}

/* With externalTrafficPolicy Cluster, a Service that loses its last endpoint still counts as having one during
 * the grace period. */
static void refresh_endpoints(struct view *v, struct view_service *s, uint64_t now_ms)
{
        const bool has_endpoint = view_count_endpoints(s, nullptr) > 0;
        const bool allows_grace = s->o && !s->o->local_policy && v->grace_ms > 0;

        if (has_endpoint || !allows_grace)
                end_grace_period(v, s);
        else if (s->any_endpoint && !s->grace)
                start_grace_period(v, s, now_ms);
        s->any_endpoint = has_endpoint || s->grace;
}

static void expire_grace_periods(struct view *v, uint64_t now_ms)
{
        const struct view_grace *grace;

        while ((grace = TAILQ_FIRST(&v->grace_queue)) != nullptr && grace->until_ms <= now_ms) {
                struct view_service *s = grace->service;

                end_grace_period(v, s);
                s->any_endpoint = false;
                mark(v, s);
        }
}

/* Unlinks the claim on @ip from @list, or creates one if there is none. */
static struct view_claim *take_claim(const struct view *v, struct view_claim **list, const struct ip *ip)
{
        struct view_claim *c;

        for (struct view_claim **at = list; *at; at = &(*at)->next) {
                c = *at;
                if (ip_equal(&c->ip, ip)) {
                        *at = TAKE(c->next);
                        return c;
                }
        }
        c = new_entry(v->slots.claim, sizeof(*c));
        c->ip = *ip;
        return c;
}

/* Updates the claims of a Service to match its status. The caller frees the lost claims. */
static struct view_change refresh_claims(struct view *v, struct view_service *s)
{
        struct view_change change = { .service = s, .lost = TAKE(s->claims) };
        struct view_claim **tail = &s->claims;
        size_t n;

        ARRAY_RESERVE(v->ips, v->cap_ips, s->o ? s->o->n_ingress : 0);
        change.reason = eligibility_addresses(s->o, v->lb_class, v->ips, &n);
        if (change.reason == REASON_ANNOUNCED)
                change.reason = REASON_IP_CHANGED;
        for (size_t i = 0; i < n; i++) {
                *tail = take_claim(v, &change.lost, &v->ips[i]);
                tail = &(*tail)->next;
        }
        return change;
}

static bool is_inventory_changed(const struct view *v)
{
        return v->inventory_version != inventory_version(v->inventory);
}

void view_refresh_inventory(struct view *v, uint64_t now_ms)
{
        inventory_expire(v->inventory, now_ms);
        inventory_build(v->inventory);
}

void view_run(
        struct view *v, uint64_t now_ms, void (*present)(void *ctx, const struct view_change *c), void *ctx)
{
        view_refresh_inventory(v, now_ms);
        expire_grace_periods(v, now_ms);
        if (v->presents_all || is_inventory_changed(v))
                TREE_FOREACH (node, &v->services)
                        if (v->presents_all || service_at(node)->claims)
                                mark(v, service_at(node));
        v->presents_all = false;
        v->inventory_version = inventory_version(v->inventory);
        for (struct view_service *s; (s = v->dirty) != nullptr;) {
                const struct view_change change = refresh_claims(v, s);

                refresh_endpoints(v, s, now_ms);
                present(ctx, &change);
                free_claims(v, change.lost);
                assert(v->dirty == s);
                v->dirty = s->next_dirty;
                s->dirty = false;
                free_if_unused(v, s);
        }
}

uint64_t view_deadline(const struct view *v)
{
        const struct view_grace *grace = TAILQ_FIRST(&v->grace_queue);
        uint64_t due;

        if (v->dirty || v->presents_all || is_inventory_changed(v))
                return 0;
        due = inventory_deadline(v->inventory);
        return grace ? MIN(due, grace->until_ms) : due;
}

size_t view_count_services(const struct view *v)
{
        return v->services.n;
}
