/* SPDX-License-Identifier: Apache-2.0 */
/* What the owner of a VIP does when another host claims it on the LAN. Pure: no I/O, clock or logging.
 *
 * Messages settle a conflict with a peer, and a mute speaker may just have learned of a move earlier or later than
 * this node. So a claim counts only if it persists. Between two peers that cannot exchange messages, the lower node
 * name wins. Whoever the other host is, an owner that keeps the VIP announces it again. */
#include "speaker/layer2/failover/internal.h"

/* A Node that keeps answering is probed again after this fraction of that time. */
constexpr int NODE_BACKOFF = 16;

/* Gives the VIP up to a host that answers for it without stating so. The rules for first use follow. */
static void back_off(struct failover *fo, struct failover_vip *v, struct failover_peer *by, uint64_t now_ms)
{
        const bool is_foreign = v->rival.foreign || (!by && !failover_has_mute_peers(fo, now_ms));
        const bool will_state = failover_peer_uses_messages(by);
        struct failover_slot *s = by ? failover_slot_get(fo, v, by) : nullptr;
        uint8_t mac[6];

        memcpy(mac, v->rival.mac, 6);
        if (s) {
                s->known = false;
                memcpy(s->mac, mac, 6);
        }
        failover_stand_down(fo, v, is_foreign ? FAILOVER_CAUSE_FOREIGN_HOST : FAILOVER_CAUSE_PEER_CONFLICT,
                s ? by : nullptr, now_ms);
        if (will_state) {
                by->node.contested_ms = now_ms;
                return;
        }
        failover_enter(fo, v, FAILOVER_PROBING, now_ms);
        v->rival.blocked_ms = now_ms; /* What is known about the rival stays valid. */
        failover_first_use_on_claim(fo, v, by, mac, now_ms);
}

static void on_foreign_host(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        v->rival.foreign = true;
        if (fo->conf.policy == FAILOVER_POLICY_YIELD) {
                back_off(fo, v, nullptr, now_ms);
                return;
        }
        if (is_within(v->rival.defended_ms, FAILOVER_DEFEND_MS, now_ms))
                return;
        v->rival.defended_ms = now_ms;
        if (fo->conf.policy == FAILOVER_POLICY_DEFEND)
                failover_announce(fo, v);
        failover_emit_conflict(fo, v);
}

/* Clients may have cached the other MAC address. */
static void correct_caches(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        v->rival.corrected_ms = now_ms;
        failover_announce(fo, v);
}

/* The peer's reply tells who has won, and only the winner may announce. */
static void step_with_peer(
        struct failover *fo, struct failover_vip *v, const struct failover_peer *by, uint64_t now_ms)
{
        const struct failover_slot *s = failover_slot_find(v, by);
        const bool awaits_reply = s && s->dirty;

        if (awaits_reply)
                return;
        v->in.active.decide_ms = 0;
        if (!is_within(v->rival.corrected_ms, FAILOVER_REPLY_MS, now_ms))
                correct_caches(fo, v, now_ms);
}

static void step_without_messages(
        struct failover *fo, struct failover_vip *v, struct failover_peer *by, uint64_t now_ms)
{
        const bool replied = v->in.active.replied;
        const bool is_foreign = !by && (replied || !failover_has_mute_peers(fo, now_ms));
        const bool loses = by && replied && (!by->uses_messages || strcmp(by->name, fo->self->name) < 0);
        /* What looks like a reply may be an announcement of a peer that hears no probe. */
        const bool asks_again = loses && by->uses_messages && !v->in.active.replied_before;
        const bool probes = !v->in.active.probed || asks_again;

        v->in.active.decide_ms = 0;
        if (is_foreign) {
                on_foreign_host(fo, v, now_ms);
        } else if (probes) {
                (void)failover_send_probe(fo, v, nullptr, now_ms);
                v->in.active.probed = true;
                v->in.active.replied_before = replied;
                v->in.active.replied = false;
                v->in.active.decide_ms = now_ms + FAILOVER_REPLY_MS;
                failover_wake_vip(fo, v, v->in.active.decide_ms);
        } else if (loses) {
                back_off(fo, v, by, now_ms);
        } else {
                correct_caches(fo, v, now_ms);
        }
}

void failover_owner_on_node_claim(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        if (v->state != FAILOVER_ACTIVE)
                return;
        track_since(&v->in.active.node_first_ms, true, now_ms);
        v->in.active.node_last_ms = now_ms;
        v->in.active.node_probed_ms = 0;
        failover_wake_vip(fo, v, now_ms);
}

/* Without memberlist, another speaker may have taken the clients for a while. The owner announces the VIP only when
 * that Node has stopped answering, because two speakers would otherwise answer each other's announcements without end. */
static void step_with_node(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const uint64_t last_ms = v->in.active.node_last_ms;
        const uint64_t pause_ms =
                MAX((last_ms - v->in.active.node_first_ms) / NODE_BACKOFF, FAILOVER_REPLY_MS);

        if (!failover_wait_until(fo, v, last_ms + pause_ms, now_ms))
                return;
        if (v->in.active.node_probed_ms == 0) {
                (void)failover_send_probe(fo, v, nullptr, now_ms);
                v->in.active.node_probed_ms = now_ms;
        }
        if (!failover_wait_until(fo, v, v->in.active.node_probed_ms + FAILOVER_REPLY_MS, now_ms))
                return;
        v->in.active.node_first_ms = 0;
        correct_caches(fo, v, now_ms);
}

/* The lookup of an unknown MAC address ends after its first claim. */
static bool has_turned_out_a_node(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        return failover_wait_until(fo, v, v->in.active.lookup_ms, now_ms) &&
                failover_recognize_node(fo, v, v->rival.mac, now_ms);
}

void failover_step_conflict(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        struct failover_peer *by;
        bool is_node;

        assert(v->state == FAILOVER_ACTIVE);
        if (v->in.active.node_first_ms != 0)
                step_with_node(fo, v, now_ms);
        if (v->in.active.decide_ms == 0)
                return;
        by = failover_peer_by_mac(fo, v->rival.mac);
        is_node = !by && has_turned_out_a_node(fo, v, now_ms);
        if (is_node) {
                v->in.active.decide_ms = 0;
                failover_owner_on_node_claim(fo, v, now_ms);
        } else if (failover_peer_is_in_contact(by)) {
                step_with_peer(fo, v, by, now_ms);
        } else if (failover_wait_until(fo, v, v->in.active.decide_ms, now_ms)) {
                step_without_messages(fo, v, by, now_ms);
        }
}

/* Returns how long the host has to state its claim, to stop, or to say that it is a speaker. */
static uint64_t patience_ms(const struct failover *fo, const struct failover_peer *by, uint64_t now_ms)
{
        const bool speaks = failover_peer_uses_messages(by);

        if (speaks)
                return fo->ms.t;
        return by || failover_has_mute_peers(fo, now_ms) ? FAILOVER_API_DELAY_MS : FAILOVER_VERIFY_GAP_MS;
}

static void set_rival(struct failover_vip *v, const uint8_t mac[static 6])
{
        v->rival.foreign &= mac_equal(v->rival.mac, mac);
        memcpy(v->rival.mac, mac, 6);
}

/* True if the peer is heard but hears nothing. It takes all others for dead, and cannot serve the clients that follow it. */
static bool sends_but_does_not_receive(const struct failover_peer *by, uint64_t now_ms)
{
        return by && by->contact == CONTACT_LOST &&
                is_within(by->stale_request_ms, FAILOVER_RECENT_MS, now_ms);
}

static void on_claim_while_active(struct failover *fo, struct failover_vip *v, const struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        bool is_known_foreign;

        set_rival(v, mac);
        is_known_foreign = v->rival.foreign && !by;
        if (is_known_foreign) {
                on_foreign_host(fo, v, now_ms);
                return;
        }
        if (!by)
                failover_send_hello(fo, v, now_ms);
        if (sends_but_does_not_receive(by, now_ms))
                correct_caches(fo, v, now_ms);
        v->in.active.probed = v->in.active.replied = v->in.active.replied_before = false;
        v->in.active.lookup_ms = now_ms + FAILOVER_VERIFY_GAP_MS;
        v->in.active.decide_ms = now_ms + patience_ms(fo, by, now_ms);
}

/* A mute successor shows only on the LAN that it has taken the VIP. */
static void on_claim_while_yielding(struct failover *fo, struct failover_vip *v,
        const struct failover_peer *by, const uint8_t mac[static 6], uint64_t now_ms)
{
        const bool is_known_foreign = v->rival.foreign && mac_equal(v->rival.mac, mac);
        const bool may_be_successor = failover_peer_is_mute(failover_successor(v)) &&
                !failover_peer_uses_messages(by) && !is_known_foreign;

        if (may_be_successor)
                failover_stand_down(fo, v, FAILOVER_CAUSE_PEER_ELECTED, failover_successor(v), now_ms);
}

static void on_claim_while_rechecking(struct failover *fo, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        set_rival(v, mac);
        if (v->rival.foreign)
                return;
        if (!failover_peer_is_in_contact(by))
                back_off(fo, v, by, now_ms);
}

/* A speaker announces on all its interfaces. True if both nodes are on the VIP's subnet, and @mac is on another one. */
static bool is_on_other_subnet(const struct failover *fo, const struct failover_vip *v,
        const struct failover_peer *by, const uint8_t mac[static 6])
{
        const struct ip *ip = &failover_desired(fo, v)->ip;
        bool has_subnet = false, is_elsewhere = false;

        for (size_t i = 0; by->meta && i < by->meta->n_links; i++) {
                const struct node_meta_link *link = &by->meta->links[i];

                if (node_meta_link_has(link, ip))
                        has_subnet = true;
                else if (mac_equal(link->mac, mac))
                        is_elsewhere = link->n_subnets > 0;
        }
        return v->link.fitness == FITNESS_FIT && has_subnet && is_elsewhere;
}

void failover_owner_on_claim(struct failover *fo, struct failover_vip *v, struct failover_peer *by,
        const uint8_t mac[static 6], uint64_t now_ms)
{
        const bool speaks = failover_peer_uses_messages(by);
        const bool only_peer_can_tell =
                speaks && by->contact == CONTACT_LOST && failover_peer_is_impersonated(by);
        const bool is_elsewhere = speaks && is_on_other_subnet(fo, v, by, mac);
        const bool is_deciding = v->state == FAILOVER_ACTIVE && v->in.active.decide_ms != 0;

        if (only_peer_can_tell) {
                failover_peer_ask_now(fo, by);
                return;
        }
        if (is_deciding) {
                v->in.active.replied |= v->in.active.probed && mac_equal(v->rival.mac, mac);
                if (v->in.active.replied)
                        v->in.active.decide_ms = now_ms;
                return;
        }
        if (speaks) {
                failover_slot_mark(fo, v, failover_slot_get(fo, v, by));
                failover_peer_ask_now(fo, by);
        }
        if (is_elsewhere)
                return;
        switch (v->state) {
        case FAILOVER_YIELDING: on_claim_while_yielding(fo, v, by, mac, now_ms); break;
        case FAILOVER_RECHECKING: on_claim_while_rechecking(fo, v, by, mac, now_ms); break;
        default: on_claim_while_active(fo, v, by, mac, now_ms);
        }
}
