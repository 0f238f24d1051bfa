/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the VIPs and the third node for a forwarding check; see forwarding.h. Pure: no I/O, clock or logging. */
#include "speaker/layer2/failover/forwarding.h"
#include "speaker/layer2/failover/internal.h"

uint8_t forwarding_local_percent(
        const struct failover *fo, const struct failover_vip *v, const struct failover_peer *p)
{
        const struct desired_vip *vip = failover_desired(fo, v);

        for (size_t i = 0; i < candidate_list_count(vip->candidates); i++)
                if (strcmp(vip->candidates->entries[i].node, p->name) == 0)
                        return vip->local_pods.percent[i];
        return 0;
}

bool forwarding_is_in_scope(
        const struct failover *fo, const struct failover_vip *v, const struct failover_scope *s)
{
        return s->lan == v->link.lan && s->family == failover_desired(fo, v)->ip.family;
}

struct failover_scope *forwarding_scope_of(
        const struct failover *fo, const struct failover_vip *v, struct failover_peer *p)
{
        for (struct failover_scope *s = p->scopes; s < p->scopes + SCOPES_MAX && s->lan != 0; s++)
                if (forwarding_is_in_scope(fo, v, s))
                        return s;
        return nullptr;
}

/* True if the node of @slot should be able to forward the VIP on this node's LAN. */
static bool can_test(const struct failover_vip *v, const struct failover_slot *slot)
{
        const bool has_part = slot && (failover_is_listed(v, slot) || slot->peer == v->owner);
        bool is_on_another_lan;

        if (!has_part)
                return false;
        if (!mac_is_set(slot->mac))
                return false;
        if (!slot->known)
                return true;
        is_on_another_lan = v->link.fitness == FITNESS_OFF_SUBNET && slot->fitness == FITNESS_FIT;
        return fitness_can_announce(slot->fitness) && !is_on_another_lan;
}

static bool suits(const struct failover *fo, const struct failover_vip *v, const struct failover_peer *p,
        const struct failover_scope *s, unsigned needs)
{
        const struct desired_vip *vip = failover_desired(fo, v);
        const bool has_remote_pods =
                needs & REMOTE_PODS && forwarding_local_percent(fo, v, p) != DESIRED_ALL_LOCAL;
        const unsigned has = (vip->tcp_port ? HAS_PORT : 0) | (v->answers ? ANSWERS : 0) |
                (vip->comparable ? COMPARABLE : 0) | (has_remote_pods ? REMOTE_PODS : 0);

        return (has & needs) == needs && forwarding_is_in_scope(fo, v, s) &&
                can_test(v, failover_slot_find(v, p));
}

struct failover_vip *forwarding_next_vip(struct failover *fo, const struct failover_peer *p,
        const struct failover_scope *s, size_t *cursor, unsigned needs)
{
        for (size_t i = 1; i <= fo->set->n; i++) {
                const size_t at = (*cursor + i) % fo->set->n;

                if (suits(fo, &fo->vips[at], p, s, needs)) {
                        *cursor = at;
                        return &fo->vips[at];
                }
        }
        return nullptr;
}

struct failover_vip *forwarding_find_vip(struct failover *fo, const struct failover_peer *p,
        const struct failover_scope *s, const struct ip *ip, unsigned needs)
{
        struct failover_vip *v = failover_find_vip(fo, ip);

        return v && suits(fo, v, p, s, needs) ? v : nullptr;
}

struct failover_vip *forwarding_choose_first(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s)
{
        const bool repeats = s->n_checks % REPEATS != 0 && s->verdict == VERDICT_PASSED;
        struct failover_vip *v =
                repeats ? forwarding_find_vip(fo, p, s, &s->burst.first, HAS_PORT | ANSWERS) : nullptr;

        if (failover_verdict_fails(s->verdict))
                v = forwarding_next_vip(fo, p, s, &s->first_cursor, HAS_PORT | ANSWERS);
        if (!v)
                v = forwarding_next_vip(fo, p, s, &s->first_cursor, HAS_PORT);
        return v ? v : forwarding_next_vip(fo, p, s, &s->first_cursor, 0);
}

struct failover_vip *forwarding_choose_compared(
        struct failover *fo, const struct failover_peer *p, struct failover_scope *s)
{
        static const unsigned choices[] = { REMOTE_PODS | COMPARABLE | ANSWERS, REMOTE_PODS | COMPARABLE,
                REMOTE_PODS | ANSWERS, COMPARABLE | ANSWERS, COMPARABLE, ANSWERS, 0 };
        struct failover_vip *v = nullptr;

        for (size_t i = 0; i < ARRAY_LEN(choices) && !v; i++) {
                const bool allowed = choices[i] & COMPARABLE || s->burst.for_failback;

                if (allowed)
                        v = forwarding_next_vip(fo, p, s, &s->compared_cursor, HAS_PORT | choices[i]);
        }
        return v;
}

bool forwarding_is_trusted(const struct failover *fo, const struct failover_peer *p, uint64_t now_ms)
{
        return !is_within(p->burst_failed_ms, fo->ms.m, now_ms) && !failover_peer_has_failed(p, now_ms);
}

const struct failover_peer *forwarding_choose_third_node(const struct failover *fo,
        const struct failover_vip *v, const struct failover_peer *p, const struct failover_scope *s,
        uint64_t now_ms)
{
        const struct failover_slot *kept = forwarding_find_third_node(v, &s->burst);
        const size_t first = kept ? (size_t)(kept - v->slots) : s->n_checks;
        const struct failover_peer *any = nullptr;

        for (size_t i = 0; i < v->n_listed; i++) {
                const struct failover_slot *slot = &v->slots[(first + i) % v->n_listed];
                const bool is_third = slot->peer != p && slot->peer != fo->self && can_test(v, slot) &&
                        slot->peer->contact != CONTACT_LOST;

                if (!is_third)
                        continue;
                if (forwarding_is_trusted(fo, slot->peer, now_ms))
                        return slot->peer;
                any = slot->peer;
        }
        return any;
}

const struct failover_slot *forwarding_find_third_node(
        const struct failover_vip *v, const struct failover_burst *b)
{
        for (const struct failover_slot *slot = v->slots; failover_is_listed(v, slot); slot++)
                if (slot->peer->id == b->third_node)
                        return slot;
        return nullptr;
}
