/* SPDX-License-Identifier: Apache-2.0 */
/* Implements moves.h. Pure: no I/O, clock or logging. */
#include "common/ipam/reclaim/moves.h"

#include <stdlib.h>

#include "common/base/table.h"

struct reclaim_address {
        UT_hash_handle hh;
        struct ip ip;
        struct reclaim_slot *holders, *movers;
};

/* One IP family of one Service. The family of move.to is IP_NONE if it has no target. */
struct reclaim_slot {
        struct reclaim_move move;
        const struct reclaim_input *input;
        struct reclaim_slot *sibling; /* The other family. */
        struct reclaim_address *address; /* Of move.from, or nullptr. */
        struct reclaim_slot *next_holder, *next_mover, *next_blocked;
        /* The Services that move together. The first of them has lost the target first. */
        struct reclaim_slot *leader, *next_in_group;
        int64_t order_s; /* When the target was lost, at the earliest. */
        bool is_active; /* A Service of the group is selected. */
        bool needs_sibling;
        bool is_reverted; /* See reclaim_is_reverted(). */
};

struct reclaim_state {
        struct arena *scratch;
        const struct reclaim_query *query;
        const struct ipam *m;
        struct reclaim_slot *slots;
        size_t n_slots;
        struct reclaim_slot **by_loss; /* The slots that have a target of their own. */
        size_t n_losses;
        struct reclaim_address *addresses;
        struct reclaim_slot *blocked; /* The blocked moves whose consequences are not known yet. */
};

static void reclaim_state_fini(struct reclaim_state *s)
{
        HASH_CLEAR(hh, s->addresses);
        arena_free(s->scratch);
        free(s->slots);
        free(s->by_loss);
}

static struct reclaim_address *address_of(struct reclaim_state *s, const struct ip *ip)
{
        struct reclaim_address *x;

        HASH_FIND(hh, s->addresses, ip, sizeof(*ip), x);
        if (x)
                return x;
        x = arena_calloc(s->scratch, 1, sizeof(*x));
        x->ip = *ip;
        HASH_ADD(hh, s->addresses, ip, sizeof(x->ip), x);
        return x;
}

static struct request request_of(struct arena *a, const struct reclaim_slot *x)
{
        struct request q;

        request_init(&q, a, x->input->in.service, x->input->in.ns_labels);
        return q;
}

static bool moves(const struct reclaim_slot *x)
{
        return x->is_active && x->move.obstacle == RECLAIM_NONE;
}

static void block(
        struct reclaim_state *s, struct reclaim_slot *x, enum reclaim_obstacle obstacle, const char *other)
{
        if (x->move.obstacle != RECLAIM_NONE)
                return;
        x->move.obstacle = obstacle;
        x->move.other = other;
        x->next_blocked = s->blocked;
        s->blocked = x;
}

/* ---- targets ---- */

static void add_holder(struct reclaim_state *s, struct reclaim_slot *x, const struct ip *ip)
{
        x->move.from = *ip;
        x->address = address_of(s, ip);
        x->next_holder = x->address->holders;
        x->address->holders = x;
}

/* The user must learn why a change that they have named is not undone. */
static bool find_unreverted(
        struct former_ip *ret, const struct request *q, enum ip_family family, struct reclaim_period period)
{
        const struct former_ips l =
                reclaim_losses(period.scope == RECLAIM_AT ? q->former_message : "", period);

        for (size_t i = 0; i < l.n; i++)
                if (l.v[i].ip.family == family) {
                        *ret = l.v[i];
                        return true;
                }
        return false;
}

static void choose_targets(
        struct reclaim_state *s, struct reclaim_slot pair[static 2], struct reclaim_period period)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        const struct request q = request_of(a, pair);
        const struct condition *c = condition_get(&pair->move.service->conditions, FORMER_IPS_TYPE);
        struct former_ip target;

        for (struct reclaim_slot *x = pair; x < pair + 2; x++) {
                const enum ip_family family = x == pair ? IP_V4 : IP_V6;

                x->needs_sibling =
                        q.want4 && q.want6 && q.policy != SERVICE_PREFER_DUAL_STACK && !x->sibling->address;
                x->is_reverted = reclaim_find_target(&target, s->m, &q, family, period);
                const bool has_target = x->is_reverted || find_unreverted(&target, &q, family, period);

                if (!has_target)
                        continue;
                if (ip_equal(&target.ip, &x->move.from)) /* Another client has written it into the status. */
                        continue;
                x->move.to = target.ip;
                x->move.lost_s = target.lost_s;
                x->order_s = target.cause == FORMER_UNKNOWN ? c->last_transition_s : target.lost_s;
                s->by_loss[s->n_losses++] = x;
        }
}

static void add_service(struct reclaim_state *s, struct arena *a, const struct reclaim_input *input)
{
        const struct service *service = input->in.service;
        const struct reclaim_period period = reclaim_period_of(s->query, input);
        const char *key = arena_printf(a, "%s/%s", service->meta.ns, service->meta.name);
        struct reclaim_slot *pair = &s->slots[s->n_slots];
        struct ipam_assignment assigned;

        if (!ipam_get_assignment(s->m, key, &assigned)) /* It has another class. */
                return;
        s->n_slots += 2;
        for (size_t f = 0; f < 2; f++)
                pair[f] = (struct reclaim_slot){ .move = { .service = service, .key = key, .other = "" },
                        .input = input,
                        .sibling = &pair[!f] };
        for (size_t i = 0; i < assigned.n; i++)
                add_holder(s, &pair[assigned.ips[i].family == IP_V6], &assigned.ips[i]);
        if (reclaim_has_loss(service, period))
                choose_targets(s, pair, period);
}

static int loss_cmp(const void *a, const void *b)
{
        const struct reclaim_slot *x = *(struct reclaim_slot *const *)a,
                                  *y = *(struct reclaim_slot *const *)b;

        return x->order_s != y->order_s ? (x->order_s > y->order_s) - (x->order_s < y->order_s)
                                        : (x > y) - (x < y);
}

/* ---- Services that move together ---- */

static struct reclaim_slot *first_sharer(const struct reclaim_slot *x)
{
        return x->address ? x->address->holders : nullptr;
}

static bool find_memory(struct former_ip *ret, const struct reclaim_slot *x, const struct ip *ip)
{
        const struct former_ips l = former_ips_parse(former_ips_message(x->move.service));
        const struct former_ip *found = former_ips_find(&l, ip);

        *ret = found ? *found : (struct former_ip){ .cause = FORMER_UNKNOWN };
        return found;
}

/* A Service that was created while its sharers had a replacement cannot know that its first IP was one. */
static bool was_temporary_for_sharer(const struct reclaim_state *s, const struct reclaim_slot *x)
{
        struct former_ip memory;

        if (s->query->period.scope == RECLAIM_AT)
                return false;
        for (const struct reclaim_slot *y = first_sharer(x); y; y = y->next_holder) {
                const bool was_temporary = find_memory(&memory, y, &x->move.to) && memory.is_temporary;

                if (was_temporary)
                        return true;
        }
        return false;
}

static void take_along(struct reclaim_state *s, struct reclaim_slot *leader, struct reclaim_slot *x)
{
        CLEANUP(arena_freep) struct arena *a = nullptr;
        struct former_ip memory;
        const bool belongs = find_memory(&memory, x, &leader->move.to) ||
                x->move.service->meta.created_s > leader->order_s;
        struct request q;

        if (!belongs)
                return;
        x->move.to = leader->move.to;
        x->move.lost_s = memory.lost_s;
        x->leader = leader;
        x->next_in_group = leader->next_in_group;
        leader->next_in_group = x;
        a = arena_new(512);
        q = request_of(a, x);
        if (!leader->is_reverted)
                block(s, x, RECLAIM_NOT_REVERTED, "");
        if (!reclaim_is_allowed(s->m, &q, &x->move.to))
                block(s, x, RECLAIM_NOT_ALLOWED, leader->move.key);
}

static void form_group(struct reclaim_state *s, struct reclaim_slot *leader)
{
        bool is_active = false;

        leader->leader = leader;
        if (!leader->is_reverted)
                block(s, leader, RECLAIM_NOT_REVERTED, "");
        for (struct reclaim_slot *x = first_sharer(leader); x; x = x->next_holder)
                if (!x->leader)
                        take_along(s, leader, x);
        for (const struct reclaim_slot *x = leader; x; x = x->next_in_group)
                is_active |= x->input->is_selected;
        for (struct reclaim_slot *x = leader; x; x = x->next_in_group)
                x->is_active = is_active;
}

/* ---- obstacles ---- */

static bool excludes(
        const struct reclaim_state *s, const struct reclaim_slot *x, const struct reclaim_slot *y)
{
        return !ipam_may_share(s->m, x->move.key, y->move.key);
}

static void check_holders(
        struct reclaim_state *s, struct reclaim_slot *x, const struct reclaim_address *target)
{
        CLEANUP(arena_freep) struct arena *a = arena_new(512);
        const struct request q = request_of(a, x);
        const struct ipam_rejection r = ipam_check_former(s->m, &q, &x->move.to);

        if (reclaim_is_foreign_use(r.reason))
                block(s, x, RECLAIM_HOLDER_STAYS, r.other);
        for (const struct reclaim_slot *y = target->holders; y; y = y->next_holder) {
                const bool is_in_the_way = !y->is_active && excludes(s, x, y);

                if (is_in_the_way)
                        block(s, x, y->leader ? RECLAIM_HOLDER_NOT_SELECTED : RECLAIM_HOLDER_STAYS,
                                y->move.key);
        }
}

static bool is_advertised(const struct reclaim_state *s, const struct reclaim_slot *x, const struct ip *ip)
{
        return s->query->is_advertised(s->query->ctx, x->move.service, ipam_pool_name_at(s->m, ip));
}

static bool ends_announcement(const struct reclaim_state *s, const struct reclaim_slot *x)
{
        const bool has_announcement = x->address && is_advertised(s, x, &x->move.from);

        return has_announcement && !is_advertised(s, x, &x->move.to);
}

/* Call this for the groups in the order of their losses. */
static void check_move(struct reclaim_state *s, struct reclaim_slot *x)
{
        struct reclaim_address *target = address_of(s, &x->move.to);
        const bool lacks_family = x->needs_sibling && !x->sibling->is_active;

        if (lacks_family)
                block(s, x, RECLAIM_NEEDS_OTHER_FAMILY, "");
        if (ends_announcement(s, x))
                block(s, x, RECLAIM_NOT_ADVERTISED, "");
        check_holders(s, x, target);
        for (const struct reclaim_slot *y = target->movers; y; y = y->next_mover) {
                const bool comes_first = y->leader != x->leader && excludes(s, x, y);

                if (comes_first)
                        block(s, x, RECLAIM_LOST_LATER, y->move.key);
        }
        if (!moves(x))
                return;
        x->next_mover = target->movers;
        target->movers = x;
}

static void block_dependents(struct reclaim_state *s, const struct reclaim_slot *x)
{
        const bool strands_sibling = x->sibling->needs_sibling;

        if (strands_sibling)
                block(s, x->sibling, RECLAIM_NEEDS_OTHER_FAMILY, "");
        if (x->move.obstacle != RECLAIM_SHARER_STAYS)
                for (struct reclaim_slot *y = x->leader; y; y = y->next_in_group)
                        block(s, y, RECLAIM_SHARER_STAYS, x->move.key);
        for (struct reclaim_slot *y = x->address ? x->address->movers : nullptr; y; y = y->next_mover)
                if (excludes(s, x, y))
                        block(s, y, RECLAIM_HOLDER_STAYS, x->move.key);
}

static void find_obstacles(struct reclaim_state *s)
{
        for (size_t i = 0; i < s->n_losses; i++) {
                struct reclaim_slot *first = s->by_loss[i];
                const bool leads = first->leader == first && first->is_active;

                for (struct reclaim_slot *x = leads ? first : nullptr; x; x = x->next_in_group)
                        check_move(s, x);
        }
        while (s->blocked) {
                const struct reclaim_slot *x = s->blocked;

                s->blocked = x->next_blocked;
                block_dependents(s, x);
        }
}

/* ---- the result ---- */

static struct reclaim_moves collect(const struct reclaim_state *s, struct arena *a)
{
        struct reclaim_moves l = {};
        size_t n = 0;

        for (size_t i = 0; i < s->n_slots; i++)
                n += s->slots[i].is_active;
        l.v = arena_calloc(a, n + 1, sizeof(*l.v));
        for (const struct reclaim_slot *x = s->slots; x < s->slots + s->n_slots; x += 2)
                l.n_unselected += (x[0].leader || x[1].leader) && !x[0].is_active && !x[1].is_active;
        for (const struct reclaim_slot *x = s->slots; x < s->slots + s->n_slots; x++) {
                if (!x->is_active)
                        continue;
                l.v[l.n] = x->move;
                l.v[l.n].from_pool = x->address ? ipam_pool_name_at(s->m, &x->move.from) : "";
                l.v[l.n].to_pool = ipam_pool_name_at(s->m, &x->move.to);
                l.v[l.n].other = arena_dup(a, x->move.other);
                l.v[l.n++].other_family = moves(x->sibling) ? x->sibling->move.to : x->sibling->move.from;
        }
        return l;
}

struct reclaim_moves reclaim_find_moves(struct arena *a, const struct reclaim_query *query)
{
        CLEANUP(reclaim_state_fini)
        struct reclaim_state s = { .scratch = arena_new(4096),
                .query = query,
                .m = query->ipam,
                .slots = xcalloc(2 * query->n + 1, sizeof(struct reclaim_slot)),
                .by_loss = xcalloc(2 * query->n + 1, sizeof(struct reclaim_slot *)) };

        for (const struct reclaim_input *x = query->v; x < query->v + query->n; x++)
                if (x->in.service->is_load_balancer)
                        add_service(&s, a, x);
        qsort(s.by_loss, s.n_losses, sizeof(struct reclaim_slot *), loss_cmp);
        for (size_t i = 0; i < s.n_losses; i++) {
                const bool leads = !s.by_loss[i]->leader && !was_temporary_for_sharer(&s, s.by_loss[i]);

                if (leads)
                        form_group(&s, s.by_loss[i]);
        }
        find_obstacles(&s);
        return collect(&s, a);
}
