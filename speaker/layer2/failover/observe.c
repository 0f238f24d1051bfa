/* SPDX-License-Identifier: Apache-2.0 */
/* Handles the frames that arrive on the LAN: replies to checks, claims, probes and the requests of clients. Pure: no
 * I/O, clock or logging. */
#include "speaker/layer2/failover/internal.h"

void failover_on_check_reply(
        struct failover *fo, const uint8_t mac[static 6], uint32_t token, bool reset, uint64_t now_ms)
{
        struct failover_peer *by = failover_peer_by_mac(fo, mac);

        failover_lan_on_reply(fo, mac, token, now_ms);
        failover_verify_on_reply(fo, mac, token);
        if (by)
                failover_ping_on_reply(fo, by, token, now_ms);
        for (struct failover_peer *p = fo->peers; p; p = p->hh.next)
                failover_forwarding_on_reply(fo, p, by, token, reset, now_ms);
}

/* ---- Claims ---- */

/* True if the claim says nothing about who answers for the VIP. */
static bool is_indirect(struct failover *fo, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], const uint8_t eth_src[static 6])
{
        const struct failover_peer *sender = failover_peer_by_mac(fo, eth_src);
        const bool on_owners_behalf = sender && sender != by;
        const bool by_proxy =
                mac_equal(mac, v->rival.proxy_macs[0]) || mac_equal(mac, v->rival.proxy_macs[1]);
        const bool may_be_real = by && failover_peer_is_reachable(fo, by);
        const bool only_peer_can_tell = by_proxy && by && v->state == FAILOVER_RECHECKING;

        if (only_peer_can_tell)
                failover_peer_ask_now(fo, by);
        return on_owners_behalf || (by_proxy && !may_be_real);
}

static void note_claim(struct failover_peer *owner, uint64_t now_ms)
{
        if (failover_peer_is_impersonated(owner))
                return;
        owner->node.claim_ms = now_ms;
        if (owner->node.contested_ms > owner->heard_ms)
                owner->node.contested_ms = now_ms;
}

static void on_claim_as_standby(
        struct failover *fo, struct failover_vip *v, struct failover_peer *by, uint64_t now_ms)
{
        struct failover_decoy *decoy = &v->owner->decoy;

        if (!by)
                return;
        if (by == v->owner) {
                note_claim(by, now_ms);
                return;
        }
        if (by->id == decoy->standby_id)
                decoy->kernels_answer |= is_within(decoy->standby_ms, FAILOVER_REPLY_MS, now_ms);
        if (by->uses_messages) {
                failover_slot_mark(fo, v, failover_slot_get(fo, v, by));
                failover_peer_ask_now(fo, by);
        } else if (failover_state_is_absence(v->state)) { /* A mute peer has taken over. */
                if (failover_slot_get(fo, v, by))
                        failover_stand_down(fo, v, FAILOVER_CAUSE_PEER_ELECTED, by, now_ms);
        }
        failover_wake_vip(fo, v, now_ms);
}

void failover_on_claim(struct failover *fo, size_t vip, const uint8_t mac[static 6],
        const uint8_t eth_src[static 6], uint64_t now_ms)
{
        struct failover_peer *by = failover_peer_by_mac(fo, mac);
        struct failover_vip *v = &fo->vips[vip];
        const bool is_new = v->due_ms <= now_ms && v->fitness == FITNESS_N;
        bool is_other_node, is_probed_peer;

        if (is_new)
                failover_evaluate(fo, v, now_ms);
        if (v->n_listed == 0) /* The table of peers is full. */
                return;
        if (is_indirect(fo, v, by, mac, eth_src))
                return;
        /* No node is a foreign host. */
        is_other_node = !by && failover_recognize_node(fo, v, mac, now_ms);
        is_probed_peer = by && v->probe_only;
        if (is_other_node) {
                failover_owner_on_node_claim(fo, v, now_ms);
                return;
        }
        if (is_probed_peer)
                return;
        if (by)
                failover_decoy_on_claim(by);
        if (v->owner == fo->self) {
                failover_owner_on_claim(fo, v, by, mac, now_ms);
        } else if (failover_peer_uses_messages(v->owner)) {
                on_claim_as_standby(fo, v, by, now_ms);
                return;
        } else {
                failover_first_use_on_claim(fo, v, by, mac, now_ms);
        }
        failover_wake_vip(fo, v, now_ms);
}

/* ---- Probes and requests ---- */

/* Another host's probe is no conflict, because some switches answer a probe with one of their own. If the host
 * does want the address, it announces it soon; so the node with the higher MAC address probes for longer. */
void failover_on_probe(struct failover *fo, size_t vip, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_vip *v = &fo->vips[vip];
        const bool can_repeat =
                v->state == FAILOVER_PROBING && v->in.probing.sent > 0 && !v->in.probing.repeated;
        const bool is_from_owner = v->owner && failover_peer_by_mac(fo, mac) == v->owner;
        const bool gives_way = can_repeat && !is_from_owner && memcmp(mac, v->link.mac, 6) <= 0;

        if (!gives_way)
                return;
        v->in.probing.repeated = true;
        v->in.probing.sent = 0;
        failover_wake_vip(fo, v, now_ms);
}

/* A client's request shows where the clients are, and that they have noticed a provisional takeover. */
static void on_client(
        struct failover *fo, struct failover_vip *v, const struct failover_request *r, uint64_t now_ms)
{
        struct failover_tenure *t = &v->tenure;
        const bool on_link = r->lan == v->link.lan, uncovered = !on_link && !r->lan_address;
        const bool is_news =
                (on_link && t->client_lan != r->lan) || (uncovered && t->uncovered_lan == 0) || !t->seen;

        if (!is_news)
                return;
        if (failover_peer_by_mac(fo, r->sender))
                return;
        if (on_link)
                t->client_lan = r->lan;
        if (uncovered)
                t->uncovered_lan = r->lan;
        t->seen = true;
        failover_wake_vip(fo, v, now_ms);
}

const uint8_t *failover_on_request(
        struct failover *fo, size_t vip, const struct failover_request *r, uint64_t now_ms)
{
        const bool replies_for_self = failover_should_reply(fo, vip, r->sender);
        const uint8_t *mac =
                replies_for_self ? r->lan_mac : failover_get_proxied(fo, vip, r->lan, r->lan_address);
        /* A Pod on an ipvlan has this node's MAC address. A standby does not reply to the owner's. */
        const bool replies = replies_for_self || (mac && !mac_equal(mac, r->sender));
        /* Nor does such a Pod show that clients on the LAN reach this node. */
        const bool is_client = replies_for_self && !r->is_probe && !mac_equal(r->sender, r->lan_mac);

        if (is_client)
                on_client(fo, &fo->vips[vip], r, now_ms);
        return replies ? mac : nullptr;
}
