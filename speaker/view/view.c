/* SPDX-License-Identifier: Apache-2.0 */
/* Implements view.h. Pure: no I/O, clock or logging.
 *
 * view_run() works in three steps, each with its own list of marked items:
 *   1. Services: determine which addresses each Service claims (claims.c).
 *   2. VIPs: elect the node that announces each VIP (elect.c).
 *   3. Services again: report each Service's changes to the caller.
 *
 * A change to any node, pool or L2Advertisement marks all VIPs. The lists are intrusive, so marking never
 * allocates. A step that runs out of memory leaves its item on the list. */
#include "speaker/view/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define KEY_MAX 1024 /* Size of a namespace plus a name. The API server allows 63 and 253 characters. */

/* ---- helpers ---- */

int view_scratch(struct scratch *s, size_t n, size_t size)
{
        size_t need = n * size;
        void *p;

        if (s->p && need <= s->cap)
                return 0;
        /* Always allocate, so that pointer arithmetic on the buffer is valid. */
        need = MAX(2 * need, (size_t)64);
        p = realloc(s->p, need);
        if (!p)
                return -ENOMEM;
        s->p = p;
        s->cap = need;
        return 0;
}

void view_mark_service(struct view *v, struct vservice *s)
{
        if (s->dirty)
                return;
        s->dirty = true;
        s->next_dirty = v->dirty;
        v->dirty = s;
}

void view_mark_report(struct view *v, struct vservice *s)
{
        if (s->report)
                return;
        s->report = true;
        s->next_report = v->report;
        v->report = s;
}

void view_mark_vip(struct view *v, struct vip *p)
{
        if (p->dirty)
                return;
        p->dirty = true;
        p->next_dirty = v->dirty_vips;
        v->dirty_vips = p;
}

void view_count_reason(struct view *v, enum elect_reason *at, enum elect_reason now)
{
        if (*at != UNCOUNTED)
                v->counts.reasons[*at]--;
        *at = now;
        if (now != UNCOUNTED)
                v->counts.reasons[now]++;
}

void view_count_candidates(struct view *v, struct vip *p, size_t now)
{
        if (p->n_candidates != SIZE_MAX)
                v->counts.candidates[MIN(p->n_candidates, (size_t)3)]--;
        p->n_candidates = now;
        if (now != SIZE_MAX)
                v->counts.candidates[MIN(now, (size_t)3)]++;
}

static void set_state(struct view *v, struct claim *c, enum view_state now)
{
        v->counts.announced += (size_t)(now == VIEW_ANNOUNCED) - (size_t)(c->state == VIEW_ANNOUNCED);
        c->state = now;
}

/* ---- setup and teardown ---- */

int view_new(struct view **ret, const struct view_conf *conf)
{
        CLEANUP(view_freep) struct view *v = calloc(1, sizeof(*v));
        int r;

        if (!v)
                return -ENOMEM;
        v->held_tail = &v->held;
        v->hold_ms = conf->hold_ms;
        v->lines = conf->lines;
        v->able = conf->able;
        v->able_ctx = conf->able_ctx;
        v->lb_class = strdup(conf->lb_class);
        v->node = strdup(conf->node);
        if (!v->lb_class || !v->node)
                return -ENOMEM;
        r = elect_new(&v->elect);
        if (r < 0)
                return r;
        r = cluster_new(&v->cluster, conf->node, conf->ignore_exclude, conf->hold_ms, conf->members);
        if (r < 0)
                return r;

        *ret = TAKE(v);
        return 0;
}

static void claims_free(struct view *v, struct claim *c)
{
        for (struct claim *next; c; c = next) {
                next = c->next;
                ifset_unref(&v->interfaces, c->shown);
                set_state(v, c, VIEW_SILENT);
                view_count_reason(v, &c->counted, UNCOUNTED);
                free(c);
        }
}

static void service_free(struct view *v, struct vservice *s)
{
        HASH_DEL(v->services, s);
        for (struct slot *slot = s->slices, *next; slot; slot = next) {
                next = slot->next;
                free(slot);
        }
        claims_free(v, s->claims);
        claims_free(v, s->lost);
        view_count_reason(v, &s->counted, UNCOUNTED);
        free(s);
}

/* Resets a VIP that no Service claims any longer. */
static void vip_clear(struct view *v, struct vip *p)
{
        view_count_candidates(v, p, SIZE_MAX);
        view_set_line(v, p, NULL);
        ifset_unref(&v->interfaces, p->interfaces);
        p->interfaces = NULL;
        p->chosen = SIZE_MAX;
        if (p->mine && !v->lines)
                view_mark_changed(v, p);
        p->mine = p->handed = false;
}

static void forget_heir(struct view *v, struct vip *p)
{
        ifset_unref(&v->names_kept, p->heir);
        p->heir = NULL;
        p->stranger = false;
}

static void vip_free(struct view *v, struct vip *p)
{
        view_drop_vip(v, p);
        vip_clear(v, p);
        forget_heir(v, p);
        free(p);
}

struct view *view_free(struct view *v)
{
        struct vservice *s, *next;
        struct vip *p, *after;

        if (!v)
                return NULL;
        HASH_ITER (hh, v->services, s, next)
                service_free(v, s);
        HASH_ITER (hh, v->vips, p, after)
                vip_free(v, p);
        cluster_free(v->cluster);
        elect_free(v->elect);
        voices_fini(&v->voices);
        candidate_list_table_fini(&v->kept);
        free(v->ips.p);
        free(v->places.p);
        free(v->claims.p);
        free(v->ads.p);
        free(v->local.p);
        free(v->names.p);
        free(v->addresses.p);
        free(v->order.p);
        free(v->changed.p);
        free(v->sorted);
        free(v->lb_class);
        free(v->node);
        free(v);
        return NULL;
}

/* ---- object updates ---- */

/* True if the name fits in a hash key. The API server stores no longer names; an object with such a name
 * would be ignored. */
static bool key_fits(const char *ns, const char *name)
{
        return strlen(ns) + strlen(name) + 2 <= KEY_MAX;
}

/* Returns the entry for a Service, and creates a missing entry if @create is set. Returns NULL if there is no
 * entry or allocation fails. */
static struct vservice *service_at(struct view *v, const char *ns, const char *name, bool make)
{
        size_t ns_len = strlen(ns), len = ns_len + strlen(name) + 2;
        struct vservice *s;
        char key[KEY_MAX];

        memcpy(key, ns, ns_len + 1);
        memcpy(key + ns_len + 1, name, len - ns_len - 1);
        HASH_FIND(hh, v->services, key, len, s);
        if (s || !make)
                return s;
        s = calloc(1, sizeof(*s) + len);
        if (!s)
                return NULL;
        memcpy(s->key, key, len);
        s->name = s->key + ns_len + 1;
        s->counted = s->said = UNCOUNTED;
        HASH_ADD_KEYPTR(hh, v->services, s->key, len, s);
        if (!s->hh.tbl) {
                free(s);
                return NULL;
        }
        return s;
}

int view_service(struct view *v, const struct object *old, const struct object *now)
{
        const struct object *any = now ? now : old;
        struct vservice *s;

        if (!key_fits(any->ns, any->name))
                return 0;
        s = service_at(v, any->ns, any->name, now != NULL);
        if (!s)
                return now ? -ENOMEM : 0;
        s->o = now ? service_of(now) : NULL;
        view_mark_service(v, s);
        return 0;
}

static struct slot **slot_of(struct vservice *s, const struct object *o)
{
        struct slot **at = &s->slices;

        while (*at && &(*at)->o->meta != o)
                at = &(*at)->next;
        return at;
}

static bool slice_counts(const struct object *o)
{
        return o && endpointslice_of(o)->service[0] != '\0' && key_fits(o->ns, endpointslice_of(o)->service);
}

int view_slice(struct view *v, const struct object *old, const struct object *now)
{
        bool wanted = slice_counts(now);
        struct vservice *from =
                slice_counts(old) ? service_at(v, old->ns, endpointslice_of(old)->service, false) : NULL;
        struct vservice *to = wanted ? service_at(v, now->ns, endpointslice_of(now)->service, true) : NULL;
        struct slot **at = from ? slot_of(from, old) : NULL;
        struct slot *slot = at ? *at : NULL;

        if (slot)
                *at = slot->next;
        if (from)
                view_mark_service(v, from);
        if (!to) {
                free(slot);
                return wanted ? -ENOMEM : 0;
        }
        if (!slot)
                slot = malloc(sizeof(*slot));
        view_mark_service(v, to);
        if (!slot)
                return -ENOMEM;
        *slot = (struct slot){ .next = to->slices, .o = endpointslice_of(now) };
        to->slices = slot;
        return 0;
}

int view_pool(struct view *v, const struct object *old, const struct object *now, uint64_t now_ms)
{
        return cluster_update_pool(v->cluster, old, now, now_ms);
}

int view_l2adv(struct view *v, const struct object *old, const struct object *now, uint64_t now_ms)
{
        return cluster_update_l2adv(v->cluster, old, now, now_ms);
}

int view_node(struct view *v, const struct object *old, const struct object *now, uint64_t now_ms)
{
        return cluster_update_node(v->cluster, old, now, now_ms);
}

void view_members_changed(struct view *v)
{
        cluster_members_changed(v->cluster);
}

/* After a change of link state, marks for reporting the Services of all VIPs for which this node is elected
 * or active. */
static void judge_mine(struct view *v)
{
        for (struct vip *p = v->vips; p; p = p->hh.next)
                for (struct claim *c = p->claims; c && (p->mine || p->taken); c = c->next_in_vip)
                        view_mark_report(v, c->s);
}

int view_links(struct view *v, const struct link_state_iface *links, size_t n, uint64_t now_ms)
{
        int r = voices_set(&v->voices, links, n, now_ms);

        judge_mine(v);
        return r;
}

/* ---- step 3: reporting changes per Service ---- */

/* True if a link failure should be reported for a VIP that this node is not active for. The dataplane thread
 * cannot activate the VIP, and one of these holds: no other node can take the VIP; no other node will,
 * because there are no candidate lists; or this node has none of the interfaces that the L2Advertisements
 * name. */
static bool is_hopeless(const struct view *v, const struct vip *p, enum link_state voice)
{
        return voice < LINK_STATE_UNKNOWN &&
                (!v->lines || p->n_candidates == 1 || (voice == LINK_STATE_DOWN && p->interfaces));
}

/* Sets the state of an address that this node should announce, according to the state of its interfaces. */
static void judge_voice(const struct claim *c, enum link_state voice, struct view_address *a)
{
        static const enum elect_reason why[] = { [LINK_STATE_DOWN] = ELECT_NO_INTERFACE,
                [LINK_STATE_NO_CARRIER] = ELECT_NO_CARRIER,
                [LINK_STATE_NO_SOCKET] = ELECT_NO_SOCKET };

        if (voice < LINK_STATE_UNKNOWN) {
                a->now = VIEW_FAILED;
                a->reason = why[voice];
                a->winner = c->vip->heir ? a->winner : NULL;
        } else if (voice == LINK_STATE_USABLE || c->state == VIEW_ANNOUNCED) {
                a->now = VIEW_ANNOUNCED;
        } else { /* The link state is not known yet, so repeat the last report. */
                a->now = c->state;
                a->reason = c->counted;
                a->here = c->here;
        }
}

static struct view_address address_of(const struct view *v, const struct claim *c)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        const struct cluster_pool *pool =
                c->vip ? view_pool_of(v, c->vip) : cluster_pool_of(v->cluster, &c->ip);
        struct view_address a = { .ip = c->ip, .was = c->state, .reason = c->reason };
        enum link_state voice;

        a.pool = pool ? (*pool->object)->name : "";
        if (!c->vip)
                return a;
        if (c->vip->chosen != SIZE_MAX)
                a.winner = t->nodes[c->vip->chosen].name;
        if (c->vip->heir)
                a.winner = ifset_names(c->vip->heir)[0];
        a.stranger = c->vip->stranger;
        if (a.reason == ELECT_NO_CANDIDATE)
                a.here = c->vip->here;
        /* Higher-ranked nodes could not take the VIP, so this node did. */
        if (v->lines && c->vip->taken && c->reason == ELECT_NOT_OWNER)
                a.reason = ELECT_ANNOUNCED;
        if (a.reason != ELECT_ANNOUNCED)
                return a;
        a.interfaces = ifset_names(c->vip->interfaces);
        a.n_interfaces = ifset_count(c->vip->interfaces);
        voice = voices_of(&v->voices, &c->ip, a.interfaces, a.n_interfaces);
        if (!c->vip->heir)
                a.winner = c->vip->taken ? v->node : NULL;
        if (!c->vip->taken && !is_hopeless(v, c->vip, voice))
                a.reason = a.stranger ? ELECT_CONFLICT : ELECT_NOT_OWNER;
        else
                judge_voice(c, voice, &a);
        return a;
}

static bool is_different(const struct claim *c, const struct view_address *a)
{
        return a->was != a->now || (a->now != VIEW_SILENT && c->shown != c->vip->interfaces);
}

static void said(struct view *v, struct claim *c, const struct view_address *a)
{
        struct ifset *shown = c->vip && a->now != VIEW_SILENT ? c->vip->interfaces : NULL;

        ifset_ref(shown);
        ifset_unref(&v->interfaces, c->shown);
        c->shown = shown;
        set_state(v, c, a->now);
        c->here = a->here;
        if (c->vip)
                view_count_reason(v, &c->counted, a->reason);
}

static int report_service(struct view *v, struct vservice *s,
        void (*on_change)(void *ctx, const struct view_change *c), void *ctx)
{
        struct view_change change = { .ns = s->key, .name = s->name, .service = s->o };
        struct view_address *addresses;
        bool different = false, reasons = s->counted != s->said;
        size_t n = 0;

        for (const struct claim *c = s->claims; c; c = c->next)
                n++;
        for (const struct claim *c = s->lost; c; c = c->next)
                n++;
        if (view_scratch(&v->addresses, n, sizeof(*addresses)) < 0)
                return -ENOMEM;
        addresses = v->addresses.p;
        for (struct claim *list = s->claims, *next = s->lost; list || next; list = next, next = NULL) {
                for (struct claim *c = list; c; c = c->next) {
                        addresses[change.n] = address_of(v, c);
                        addresses[change.n].other_reason = c->vip &&
                                (c->counted != addresses[change.n].reason ||
                                        c->here != addresses[change.n].here);
                        different |= is_different(c, &addresses[change.n]);
                        reasons |= addresses[change.n].other_reason;
                        said(v, c, &addresses[change.n]);
                        change.n++;
                }
        }
        claims_free(v, TAKE(s->lost));
        s->said = s->counted;
        change.addresses = addresses;
        change.nothing = s->counted == UNCOUNTED ? ELECT_ANNOUNCED : s->counted;
        change.reasons_only = !different;
        if (different || reasons)
                on_change(ctx, &change);
        return 0;
}

/* True if nothing refers to the entry any longer and the entry is on no work list. */
static bool service_is_over(const struct vservice *s)
{
        return !s->o && !s->slices && !s->claims && !s->lost && !s->dirty && !s->report && !s->held;
}

static bool awaits_election(const struct vservice *s)
{
        for (const struct claim *c = s->claims; c; c = c->next)
                if (c->vip->dirty)
                        return true;
        return false;
}

/* ---- running the three steps ---- */

/* Marks for re-evaluation the Services whose endpoint grace period has expired. */
static void end_holds(struct view *v, uint64_t now_ms)
{
        struct vservice *s;

        while ((s = v->held) != NULL && s->hold_until_ms <= now_ms) {
                v->held = s->next_held;
                if (!v->held)
                        v->held_tail = &v->held;
                s->held = false;
                view_mark_service(v, s);
        }
}

static int run_services(struct view *v, uint64_t now_ms)
{
        for (struct vservice *s; (s = v->dirty) != NULL;) {
                if (view_refresh_service(v, s, now_ms) < 0)
                        return -ENOMEM;
                v->dirty = s->next_dirty;
                s->dirty = false;
        }
        return 0;
}

static int run_vips(struct view *v, size_t budget)
{
        size_t cost = cluster_tables(v->cluster)->n_nodes + 1, spent = 0;

        for (struct vip *p; (p = v->dirty_vips) != NULL;) {
                if (spent >= budget)
                        return 1;
                spent += cost;
                if (p->claims && view_elect_vip(v, p) < 0)
                        return -ENOMEM;
                v->dirty_vips = p->next_dirty;
                p->dirty = false;
                /* Keep an active VIP, so that the next Service to claim it is reported as announced. */
                if (!p->claims && p->taken)
                        vip_clear(v, p);
                else if (!p->claims)
                        vip_free(v, p);
        }
        return 0;
}

static int run_reports(struct view *v, void (*on_change)(void *ctx, const struct view_change *c), void *ctx)
{
        struct vservice *waiting = NULL, *s;
        int r = 0;

        while (r == 0 && (s = v->report) != NULL) {
                if (awaits_election(s)) {
                        v->report = s->next_report;
                        s->next_report = waiting;
                        waiting = s;
                        continue;
                }
                r = report_service(v, s, on_change, ctx);
                if (r < 0)
                        break;
                v->report = s->next_report;
                s->report = false;
                if (service_is_over(s))
                        service_free(v, s);
        }
        while ((s = waiting) != NULL) {
                waiting = s->next_report;
                s->next_report = v->report;
                v->report = s;
        }
        return r;
}

static void judge_own_node(struct view *v)
{
        const struct cluster_tables *t = cluster_tables(v->cluster);
        bool is_out =
                v->lines && (t->self_index == SIZE_MAX || elect_node_eligibility(&t->nodes[t->self_index]) != ELECT_ELIGIBLE);

        v->desired_changed |= is_out != v->is_out;
        v->is_out = is_out;
}

int view_run(struct view *v, uint64_t now_ms, size_t budget,
        void (*on_change)(void *ctx, const struct view_change *c), void *ctx)
{
        int more, r;

        cluster_expire(v->cluster, now_ms);
        end_holds(v, now_ms);
        if (voices_tick(&v->voices, now_ms))
                judge_mine(v);
        if (cluster_is_changed(v->cluster)) {
                r = cluster_build(v->cluster);
                if (r < 0)
                        return r;
                judge_own_node(v);
                for (struct vip *p = v->vips; p; p = p->hh.next)
                        view_mark_vip(v, p);
        }
        r = run_services(v, now_ms);
        if (r < 0)
                return r;
        more = run_vips(v, budget);
        if (more < 0)
                return more;
        r = run_reports(v, on_change, ctx);
        return r < 0 ? r : more;
}

bool view_is_dirty(const struct view *v)
{
        return v->dirty || v->dirty_vips || v->report || cluster_is_changed(v->cluster);
}

uint64_t view_deadline(const struct view *v)
{
        uint64_t due = MIN(cluster_deadline(v->cluster), voices_deadline(&v->voices));

        return v->held ? MIN(due, v->held->hold_until_ms) : due;
}

size_t view_others(const struct view *v, struct ip *ips, size_t max)
{
        size_t n = 0;

        for (const struct vip *p = v->vips; p && n < max; p = p->hh.next)
                if (p->claims && !p->taken && p->ip.family == IP_V4)
                        ips[n++] = p->ip;
        return n;
}

void view_each_holder(
        struct view *v, const struct ip *ip, void (*fn)(void *ctx, const struct view_holder *h), void *ctx)
{
        struct vip *p;

        HASH_FIND(hh, v->vips, ip, sizeof(*ip), p);
        for (const struct claim *c = p ? p->claims : NULL; c; c = c->next_in_vip)
                if (c->s->o)
                        fn(ctx, &(struct view_holder){ c->s->key, c->s->name, c->s->o->meta.uid });
}

static void set_taken(struct view *v, struct vip *p, bool taken)
{
        p->taken = taken;
        if (!p->claims) /* The entry may now be unused and due to be freed. */
                view_mark_vip(v, p);
        for (struct claim *c = p->claims; c; c = c->next_in_vip)
                view_mark_report(v, c->s);
}

int view_taken(struct view *v, const struct ip *ip)
{
        struct vip *p = view_vip_at(v, ip);

        if (!p)
                return -ENOMEM;
        forget_heir(v, p);
        set_taken(v, p, true);
        return 0;
}

void view_lost(struct view *v, const struct ip *ip, const char *to, bool stranger)
{
        struct vip *p;

        HASH_FIND(hh, v->vips, ip, sizeof(*ip), p);
        if (!p)
                return;
        forget_heir(v, p);
        if (to && ifset_get(&p->heir, &v->names_kept, &to, 1) < 0)
                p->heir = NULL; /* Without memory, only the owner's name is missing from reports. */
        p->stranger = stranger;
        set_taken(v, p, false);
}

void view_each_mine(const struct view *v, void (*fn)(void *ctx, const struct view_mine *m), void *ctx)
{
        for (size_t i = 0; i < v->n_sorted; i++) {
                const struct vip *p = v->sorted[i];
                struct view_mine m = { .ip = p->ip };

                if (!p->taken)
                        continue;
                m.interfaces = ifset_names(p->interfaces);
                m.n_interfaces = ifset_count(p->interfaces);
                for (const struct claim *c = p->claims; c; c = c->next_in_vip) {
                        m.ns = c->s->key;
                        m.name = c->s->name;
                        if (c->reason == ELECT_ANNOUNCED || (v->lines && c->reason == ELECT_NOT_OWNER))
                                fn(ctx, &m);
                }
        }
}

bool view_is_announced(struct view *v, const char *ns, const char *name, const struct ip *ip)
{
        struct vservice *s = key_fits(ns, name) ? service_at(v, ns, name, false) : NULL;

        for (const struct claim *c = s ? s->claims : NULL; c; c = c->next)
                if (ip_equal(&c->ip, ip))
                        return c->state == VIEW_ANNOUNCED;
        return false;
}

void view_count(const struct view *v, struct view_counts *ret)
{
        *ret = v->counts;
        ret->services = HASH_COUNT(v->services);
        ret->nodes = cluster_tables(v->cluster)->n_nodes;
        ret->addresses = HASH_COUNT(v->vips);
        ret->own_nodes = cluster_tables(v->cluster)->self_index != SIZE_MAX;
}
