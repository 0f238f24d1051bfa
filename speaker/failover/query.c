/* SPDX-License-Identifier: Apache-2.0 */
/* Queries on the failover state, used by the responder, the membership module and status reporting. Pure: no
 * I/O, clock or logging. */
#include "speaker/failover/internal.h"

#define STALL_MAX_MS 250 /* Speakers of earlier releases take over after about this time. */
/* Without memberlist, other nodes learn of a failure much later, from the API server. */
#define STALL_NO_MEMBERLIST_MS 3000

enum failover_state failover_get_state(const struct failover *d, size_t vip)
{
        return d->vips[vip].state;
}

bool failover_may_announce(const struct failover *d, size_t vip, uint64_t now_ms UNUSED)
{
        return d->vips[vip].state == FAILOVER_ACTIVE;
}

bool failover_should_reply(const struct failover *d, size_t vip, const uint8_t mac[static 6])
{
        const struct failover_vip *v = &d->vips[vip];

        return failover_state_answers(v->state) &&
                !(v->successor && !v->successor->speaks && failover_peer_by_mac(d, mac) == v->successor);
}

const uint8_t *failover_get_proxied(const struct failover *d, size_t vip, unsigned lan, const struct ip *own)
{
        const struct failover_vip *v = &d->vips[vip];
        const struct failover_slot *s =
                v->state == FAILOVER_PROXYING ? failover_slot_find(v, v->owner) : NULL;
        const struct node_meta *m = s ? s->peer->meta : NULL;

        if (s && lan == v->link.lan)
                return s->mac;
        /* On another LAN, use the owner's interface in the same subnet. */
        for (size_t i = 0; m && own && i < m->n_links; i++)
                for (size_t k = 0; k < m->links[i].n_subnets; k++)
                        if (m->links[i].up && ip_prefix_has(&m->links[i].subnets[k], own))
                                return m->links[i].mac;
        return NULL;
}

bool failover_is_foreign_host(
        const struct failover *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        const struct failover_vip *v = &d->vips[vip];

        return v->state == FAILOVER_ACTIVE && !failover_peer_by_mac(d, mac) &&
                !mac_equal(mac, v->proxy_macs[0]) && !mac_equal(mac, v->proxy_macs[1]) &&
                ((mac_equal(mac, v->mac) && (v->foreign || (v->next_ms && v->probes_sent > 0))) ||
                        !failover_has_mute_peers(d, now_ms));
}

/* A node on another LAN than the owner would get no reply. */
bool failover_should_selftest(const struct failover *d, size_t vip, const char **ret_owner)
{
        const struct failover_vip *v = &d->vips[vip];
        const struct failover_slot *s = failover_slot_find(v, v->owner);

        if (v->state != FAILOVER_BACKUP || !v->next_in_line || !s || s->peer->contact != CONTACT_OK ||
                (v->fitness == FITNESS_OFF_SUBNET && failover_slot_fitness(d, v, s) == FITNESS_FIT &&
                        !failover_peer_is_legacy(s->peer)))
                return false;
        *ret_owner = v->owner->name;
        return true;
}

bool failover_is_owner_mac(const struct failover *d, size_t vip, const uint8_t mac[static 6])
{
        const struct failover_peer *owner = d->vips[vip].owner, *by = failover_peer_by_mac(d, mac);

        return owner &&
                (by == owner ||
                        (!by && (!owner->meta || !owner->meta->native) && !owner->speaks &&
                                owner != d->self));
}

bool failover_is_idle(const struct failover *d)
{
        for (const struct failover_vip *v = d->vips; v < d->vips + d->set->n; v++) {
                bool proxied = false;

                for (size_t i = 0; i < v->n_slots; i++)
                        proxied |= v->slots[i].role == OWNERSHIP_PROXY;
                if (failover_state_answers(v->state) && !(d->restarting && proxied))
                        return false;
        }
        return true;
}

uint64_t failover_stall_ms(const struct failover *d)
{
        return d->conf.use_memberlist ? MIN(T_MS(d) * 3 / 4, STALL_MAX_MS) : STALL_NO_MEMBERLIST_MS;
}

uint64_t failover_failback_deadline(const struct failover *d)
{
        return d->failback_until_ms;
}

static bool is_listed(const struct failover_peer *p, enum failover_peer_list list)
{
        bool dead = p->status == FAILOVER_PEER_DEAD;

        if (list == FAILOVER_LIST_AWAITED)
                return p->awaited && p->status != FAILOVER_PEER_ALIVE && p->status != FAILOVER_PEER_UNKNOWN;
        if (list == FAILOVER_LIST_MUTE)
                return !p->speaks && p->n_slots > 0 && p->status == FAILOVER_PEER_ALIVE;
        /* A ping to a dead member that answers heals the membership. */
        if (p->speaks)
                return dead && p->contact == CONTACT_OK && p->udp_ms > p->status_ms;
        return p->watch >= WATCH_FAST || (p->meta && (dead || p->contact != CONTACT_OK));
}

size_t failover_get_peers(
        const struct failover *d, enum failover_peer_list list, const char **names, size_t max)
{
        size_t n = 0;

        for (const struct failover_peer *p = d->peers; p && n < max; p = p->hh.next)
                if (is_listed(p, list))
                        names[n++] = p->name;
        return n;
}

struct failover_flags failover_get_flags(const struct failover *d)
{
        return (struct failover_flags){ .in_failback_delay = d->failback_until_ms != 0,
                .leaving = d->leaving || !d->vips,
                .ineligible = d->set->node_ineligible };
}

size_t failover_get_blocked(const struct failover *d, struct failover_blocked_vip *ret, size_t max)
{
        size_t n = 0;

        for (const struct failover_vip *v = d->vips; v < d->vips + d->set->n && n < max; v++) {
                bool cut = v->next_in_line && v->owner && v->owner->gossip_cut;

                if (!cut && !(v->blocked_ms && v->reported))
                        continue;
                ret[n] = (struct failover_blocked_vip){ .ip = failover_desired(d, v)->ip,
                        .node = v->owner && (cut || !v->foreign) ? v->owner->name : NULL,
                        .foreign = !cut && v->foreign,
                        .first_use = !cut && v->foreign && !v->last_owner && v->epoch == 0,
                        .since_ms = cut ? v->owner->lan_only_ms : v->blocked_ms };
                memcpy(ret[n++].mac, cut ? v->owner->route.mac : v->mac, 6);
        }
        return n;
}

/* The faults that only this node knows come first. The others also show in its list of links. */
size_t failover_get_unfit(const struct failover *d, struct failover_fitness_entry *ret, size_t max)
{
        static const enum fitness faults[] = { FITNESS_NOT_FORWARDING, FITNESS_CUT_OFF, FITNESS_NO_LINK,
                FITNESS_OFF_SUBNET };
        size_t n = 0, first = 0;

        /* Usually all VIPs are fit, and one pass is enough. */
        while (first < d->set->n && d->vips[first].fitness == FITNESS_FIT)
                first++;
        for (size_t f = 0; f < ARRAY_LEN(faults); f++)
                for (size_t i = first; i < d->set->n && n < max; i++)
                        if (d->vips[i].fitness == faults[f])
                                ret[n++] = (struct failover_fitness_entry){ d->set->vips[i].ip, faults[f] };
        return n;
}

size_t failover_get_unchecked(const struct failover *d, struct ip *ret, size_t max)
{
        size_t n = 0;

        for (size_t i = 0; i < d->set->n && n < max; i++)
                if (d->vips[i].next_in_line && d->vips[i].syns == UNCHECKED_SYNS && !d->vips[i].answered &&
                        d->set->vips[i].tcp_port)
                        ret[n++] = d->set->vips[i].ip;
        return n;
}

bool failover_status_changed(struct failover *d)
{
        bool changed = d->status_changed;

        d->status_changed = false;
        return changed;
}
