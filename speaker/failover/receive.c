/* SPDX-License-Identifier: Apache-2.0 */
/* Handles what arrives from the network: ownership messages, replies to checks, claims and probes. Pure: no
 * I/O, clock or logging.
 *
 * A message counts only if it echoes a recent stamp of this node and its own stamp is new. So a message cannot
 * be replayed, be held back and delivered later, or be passed to another node. A request without a recent
 * echo gets an empty reply, which gives the sender a stamp for its next attempt. */
#include "speaker/failover/internal.h"

#define ECHO_MS(d)     (2 * T_MS(d) + 3000)
#define WITNESS_TOKENS 16 /* Number of recent witness checks whose replies count. */

/* Returns the time at which this node issued @stamp. */
static uint64_t sent_at(const struct failover *d, uint64_t stamp)
{
        return (stamp - d->stamp_base) >> STAMP_SHIFT;
}

static bool is_fresh(const struct failover *d, uint64_t echo, uint64_t now_ms)
{
        return echo > d->stamp_base && echo <= d->stamp && sent_at(d, echo) + ECHO_MS(d) > now_ms;
}

/* The peer's speaker has restarted, so its statements are void and it knows none of this node's. */
static void begin_session(struct failover *d, struct failover_peer *p, const struct ownership_message *m)
{
        bool restarted = p->stamp != 0;

        p->session = m->session;
        p->stamp = p->udp_stamp = 0;
        p->speaks = true;
        p->urgent = true; /* The peer has not accepted a message of this node yet. */
        for (struct failover_vip *v = d->vips; restarted && v < d->vips + d->set->n; v++) {
                struct failover_slot *s = failover_slot_find(v, p);

                if (!s)
                        continue;
                s->known = false;
                s->role = s->flags = 0;
                failover_slot_mark(d, v, s);
        }
        failover_wake_all(d);
}

static void note_carrier(struct failover *d, struct failover_peer *p, const struct failover_route *from,
        uint64_t stamp, uint64_t now_ms)
{
        if (from->ip.family != IP_NONE && stamp > p->udp_stamp) {
                p->udp_stamp = stamp;
                p->udp_ms = d->udp_ms = now_ms;
                if (p->route.ip.family == IP_NONE) {
                        p->route.ip = from->ip;
                        p->route.port = from->port;
                }
        } else if (from->ip.family == IP_NONE && stamp > p->stamp) {
                p->lan_ms = d->lan_ms = now_ms;
                failover_peer_add_mac(d, p, from->mac);
                if (!p->is_owner) {
                        p->route.lan = from->lan;
                        memcpy(p->route.mac, from->mac, 6);
                }
                failover_wake(d, 0);
        }
}

/* Returns the sender if the message is new. A message is evidence of life only if its echo has advanced, which
 * proves that the path works in both directions. */
static struct failover_peer *accept_message(struct failover *d, const struct failover_route *from,
        const struct ownership_message *m, uint64_t now_ms)
{
        struct failover_peer *p = failover_peer_get(d, m->node);

        if (!p || (m->session != p->session && m->echo <= p->echo))
                return NULL;
        if (m->session != p->session)
                begin_session(d, p, m);
        note_carrier(d, p, from, m->stamp, now_ms);
        if (m->stamp <= p->stamp)
                return NULL;
        if (!p->speaks || (p->flags ^ m->flags) & (OWNERSHIP_STARTING | OWNERSHIP_RESTARTING))
                failover_wake_all(d);
        p->speaks = true;
        p->stamp = m->stamp;
        p->flags = m->flags;
        if (m->echo > p->echo) {
                /* Behind a partition, the peer may have taken VIPs whose candidate lists lack it. */
                for (size_t i = 0; p->contact == CONTACT_LOST && i < d->set->n; i++)
                        if (d->vips[i].owner == d->self)
                                (void)failover_slot_get(d, &d->vips[i], p);
                p->echo = m->echo;
                p->heard_ms = d->peer_witness_ms = now_ms;
                p->silent_ms = p->rounds = 0;
                p->decoy = false;
                if (m->flags & OWNERSHIP_REQUEST)
                        p->sent_ms = now_ms; /* This exchange serves as the heartbeat of both nodes. */
                /* The age of the echo in a request is only an upper bound for the round-trip time. */
                p->rtt_ms = (uint32_t)MIN(now_ms - MIN(now_ms, sent_at(d, m->echo)),
                        m->flags & OWNERSHIP_REQUEST ? p->rtt_ms : UINT32_MAX);
                failover_on_witness(d, now_ms);
                failover_peer_update_contact(d, p, now_ms);
        }
        if (p->n_dirty > 0)
                failover_wake(d, 0);
        return p;
}

/* Asks a silent owner on behalf of a peer, or learns from that peer's reply that the owner is alive. */
static uint16_t handle_about(struct failover *d, const struct ownership_message *m, uint64_t now_ms)
{
        struct failover_peer *p = m->about ? d->peers : NULL;
        uint64_t asked_ms = sent_at(d, m->echo);

        while (p && p->id != m->about)
                p = p->hh.next;
        if (!p || !p->speaks)
                return OWNERSHIP_AGE_NONE;
        if (!(m->flags & OWNERSHIP_REQUEST)) {
                if (m->about_age != OWNERSHIP_AGE_NONE && asked_ms > p->vouched_ms + m->about_age) {
                        p->vouched_ms = asked_ms - m->about_age;
                        p->rounds = p->vouched_ms > p->silent_ms && now_ms - p->vouched_ms < T_MS(d) / 2
                                ? 0
                                : p->rounds;
                }
                return OWNERSHIP_AGE_NONE;
        }
        if (!p->silent_ms && now_ms - p->sent_ms >= HEARTBEAT_MS(d)) {
                p->urgent = true;
                failover_wake(d, 0);
        }
        return p->heard_ms ? (uint16_t)MIN(now_ms - p->heard_ms, (uint64_t)OWNERSHIP_AGE_NONE)
                           : OWNERSHIP_AGE_NONE;
}

static void handle_entry(struct failover *d, struct failover_vip *v, struct failover_peer *p,
        const struct ownership_message *m, const struct ownership_entry *e, uint64_t now_ms)
{
        bool involved = e->role != OWNERSHIP_STANDBY || e->flags & OWNERSHIP_YOURS, changed;
        struct failover_slot *s, was;

        if (v->due_ms <= now_ms)
                failover_evaluate(d, v, now_ms);
        s = !v->slots ? NULL : involved ? failover_slot_get(d, v, p) : failover_slot_find(v, p);
        failover_peer_add_mac(d, p, e->mac);
        failover_forwarding_on_entry(d, v, p, e, now_ms);
        if (!s)
                return;
        was = *s;
        if (!(m->flags & OWNERSHIP_REQUEST) && m->echo > v->changed_stamp)
                failover_slot_confirm(v, s);
        s->known = true;
        s->role = e->role;
        s->fitness = e->fitness;
        s->flags = e->flags & ~(OWNERSHIP_TEST_ME | OWNERSHIP_PASSED);
        s->epoch = e->epoch;
        if (mac_is_set(e->mac))
                memcpy(s->mac, e->mac, 6);
        if (!p->is_owner && v->link.lan != 0 && mac_is_set(e->mac) && p->lan_ms <= p->udp_ms) {
                p->route.lan = v->link.lan;
                memcpy(p->route.mac, e->mac, 6);
        }
        changed = !was.known || was.dirty != s->dirty || was.role != s->role || was.fitness != s->fitness ||
                was.flags != s->flags || was.epoch != s->epoch || !mac_equal(was.mac, s->mac);
        /* The peer may have answered clients until it lost the conflict. */
        if (v->state == FAILOVER_ACTIVE && was.role == OWNERSHIP_OWNER && e->role != OWNERSHIP_OWNER &&
                !(was.flags & OWNERSHIP_OFFER))
                d->conf.announce(d->conf.ctx, failover_index(d, v));
        if (changed)
                failover_evaluate(d, v, now_ms);
}

void failover_on_message(struct failover *d, const struct failover_route *from, const uint8_t *bytes,
        size_t n, uint64_t now_ms)
{
        struct ownership_message m, reply = { .about_age = OWNERSHIP_AGE_NONE };
        struct failover_peer *p;

        if (!d->conf.use_memberlist || ownership_decode(&m, bytes, n) < 0 ||
                strcmp(m.node, d->self->name) == 0)
                return;
        if (!is_fresh(d, m.echo, now_ms)) {
                reply.echo = m.stamp;
                if (m.flags & OWNERSHIP_REQUEST)
                        failover_send(d, NULL, from, &reply, now_ms);
                return;
        }
        p = accept_message(d, from, &m, now_ms);
        if (!p)
                return;
        reply.about = m.about;
        reply.about_age = handle_about(d, &m, now_ms);
        for (const struct ownership_entry *e = m.entries; e < m.entries + m.n_entries; e++) {
                struct failover_vip *v = failover_find_vip(d, &e->ip);

                if (v)
                        handle_entry(d, v, p, &m, e, now_ms);
                reply.entries[reply.n_entries++] = v
                        ? failover_entry(d, v, p, now_ms)
                        : (struct ownership_entry){ .ip = e->ip, .fitness = FITNESS_UNKNOWN_VIP };
        }
        if (m.flags & OWNERSHIP_REQUEST)
                failover_send(d, p, NULL, &reply, now_ms);
}

void failover_on_check_reply(
        struct failover *d, const uint8_t mac[static 6], uint32_t token, bool reset UNUSED, uint64_t now_ms)
{
        struct failover_peer *by = failover_peer_by_mac(d, mac);
        uint32_t verify = token - d->verify_token;
        struct failover_vip *v = verify / 2 < d->set->n ? &d->vips[verify / 2] : NULL;

        if (d->witness_token - token < WITNESS_TOKENS && now_ms - d->witness_asked_ms < T_MS(d)) {
                const struct failover_vip *on = failover_find_vip(d, &d->witness_vip);

                if (on && !by && !d->gateway_lan &&
                        d->conf.is_gateway(d->conf.ctx, failover_index(d, on), mac))
                        d->gateway_lan = on->link.lan;
                d->gateway_ms = by ? d->gateway_ms : now_ms;
                failover_on_witness(d, now_ms);
        }
        if (v && v->state == FAILOVER_VERIFYING && mac_equal(v->mac, mac)) {
                v->pinged |= verify % 2 == 0;
                v->n_resolved += verify % 2 == 1 && v->n_resolved < UINT8_MAX;
        }
        /* Each ping counts once, and only until a later one is answered. */
        if (by && token - by->ping_acked - 1 < by->ping_token - by->ping_acked) {
                by->ping_acked = token;
                by->ping_ms = now_ms;
                by->rounds = 0;
                failover_on_witness(d, now_ms);
        }
        for (struct failover_peer *p = d->peers; p; p = p->hh.next)
                failover_forwarding_on_reply(d, p, mac, token, now_ms);
}

void failover_on_claim(struct failover *d, size_t vip, const uint8_t mac[static 6],
        const uint8_t eth_src[static 6], uint64_t now_ms)
{
        struct failover_peer *by = failover_peer_by_mac(d, mac), *sender = failover_peer_by_mac(d, eth_src);
        struct failover_vip *v = &d->vips[vip];
        bool proxy = mac_equal(mac, v->proxy_macs[0]) || mac_equal(mac, v->proxy_macs[1]);

        if (v->due_ms <= now_ms && v->fitness == FITNESS_N)
                failover_evaluate(d, v, now_ms);
        if (proxy && by &&
                v->state == FAILOVER_RECHECKING) { /* Only the peer can tell if the claim is real. */
                by->urgent = true;
                failover_wake(d, 0);
        }
        if (!v->slots || (sender && sender != by) || (proxy && !(by && failover_peer_is_reachable(d, by))))
                return; /* A standby that answers for the owner, or another proxy. */
        if (by) {
                by->proxied = (uint8_t)MIN(by->proxied + 2 * by->decoy, PROXIED_MAX);
                by->decoy = false;
        }
        if (v->owner == d->self) {
                failover_owner_on_claim(d, v, by, mac, now_ms);
        } else if (!v->owner || !v->owner->speaks) {
                failover_first_use_on_claim(d, v, by, mac, now_ms);
        } else if (by == v->owner) {
                if (by->proxied > PROXIED_MIN)
                        return;
                by->claim_ms = now_ms;
                by->rounds = by->ping_ms ? by->rounds : 0;
                return;
        } else if (by && by->speaks) {
                failover_slot_mark(d, v, failover_slot_get(d, v, by));
                by->urgent = true;
        } else if (by && v->state != FAILOVER_BACKUP && failover_slot_get(d, v, by)) {
                failover_stand_down(
                        d, v, FAILOVER_CAUSE_PEER_ELECTED, by, now_ms); /* A mute peer took over. */
        }
        failover_wake_vip(d, v, now_ms);
}

/* Another host's probe is no conflict, because some switches answer a probe with one of their own. If the host
 * does want the address, it announces it soon; so the node with the higher MAC address probes for longer. */
void failover_on_probe(struct failover *d, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_vip *v = &d->vips[vip];

        if (v->state != FAILOVER_PROBING || v->probes_sent == 0 || v->replies ||
                memcmp(mac, v->link.mac, 6) > 0 || (v->owner && failover_peer_by_mac(d, mac) == v->owner))
                return;
        v->replies = 1;
        v->probes_sent = 0;
        failover_wake_vip(d, v, now_ms);
}
