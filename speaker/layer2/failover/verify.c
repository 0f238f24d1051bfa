/* SPDX-License-Identifier: Apache-2.0 */
/* The state VERIFYING, which tells a real host from a device that answers for it: a gateway with proxy ARP, or an
 * access point or fabric with a stale entry. Pure: no I/O, clock or logging.
 *
 * A host that answers a ping is real. So is one with a firewall, if it behaves like a host: it answers probes that
 * are sent to its MAC address (rounds 0 to 2), ignores probes for a MAC address that nobody has (rounds 4 to 6), and
 * does not answer for the neighboring addresses too. Round 8 confirms that the host has not simply gone. */
#include "speaker/layer2/failover/internal.h"

constexpr int ROUNDS = 9;
constexpr int NEIGHBORS = 4;
/* Masks for `replies`. A late reply falls into the round without a probe that ends each group. */
constexpr int UNICAST_ROUNDS = 0x00f;
constexpr int DECOY_ROUNDS = 0x0f0;
constexpr int LAST_ROUND = 0x100;

bool failover_recognize_node(
        struct failover *fo, struct failover_vip *v, const uint8_t mac[static 6], uint64_t now_ms)
{
        struct failover_event ev = { .type = FAILOVER_EVENT_NODE_ANSWERS };

        if (!fo->conf.find_node)
                return false;
        ev.node = fo->conf.find_node(fo->conf.ctx, failover_index(fo, v), mac);
        if (!ev.node)
                return false;
        if (!is_within(v->rival.node_reported_ms, FAILOVER_STABLE_MS, now_ms)) {
                v->rival.node_reported_ms = now_ms;
                memcpy(ev.mac, mac, 6);
                failover_emit(fo, v, ev);
        }
        return true;
}

/* Returns false if the round's probe cannot be sent right now. */
static bool send_round_probe(
        struct failover *fo, const struct failover_vip *v, unsigned round, uint64_t now_ms)
{
        const uint8_t *const targets[] = { v->rival.mac, NOBODY_MAC, nullptr };

        return round % 4 == 3 || failover_send_probe(fo, v, targets[round / 4], now_ms);
}

/* An even token stands for a ping, and an odd one for a neighboring address. */
static void send_round_checks(struct failover *fo, const struct failover_vip *v, unsigned round)
{
        static const uint8_t flips[NEIGHBORS] = { 0x33, 0x55, 0xaa, 0xcc };
        const struct desired_vip *vip = failover_desired(fo, v);
        const bool by_syn = round % 2 && vip->tcp_port, asks_neighbor = round >= 1 && round <= NEIGHBORS;
        struct failover_check c = { by_syn ? FAILOVER_CHECK_SYN : FAILOVER_CHECK_ECHO,
                failover_route_to(v, v->rival.mac), fo->verify_token + 2 * (uint32_t)failover_index(fo, v) };

        c.to.ip = vip->ip;
        c.to.port = vip->tcp_port;
        (void)fo->conf.check(fo->conf.ctx, &c);
        if (asks_neighbor) {
                c = (struct failover_check){ FAILOVER_CHECK_RESOLVE, c.to, c.token + 1 };
                c.to.ip.b[ip_bits(&vip->ip) / 8 - 1] ^= flips[round - 1];
                (void)fo->conf.check(fo->conf.ctx, &c);
        }
        (void)fo->conf.is_gateway(fo->conf.ctx, failover_index(fo, v), v->rival.mac); /* Starts the lookup. */
}

static bool behaves_like_proxy(struct failover *fo, const struct failover_vip *v)
{
        const unsigned replies = v->in.verifying.replies;

        return !(replies & UNICAST_ROUNDS) || __builtin_popcount(replies & DECOY_ROUNDS) >= 2 ||
                v->in.verifying.n_resolved >= NEIGHBORS ||
                fo->conf.is_gateway(fo->conf.ctx, failover_index(fo, v), v->rival.mac);
}

static enum failover_host judge_rival(struct failover *fo, struct failover_vip *v)
{
        struct failover_event ev = { .type = FAILOVER_EVENT_PROXY_ARP };

        if (!(v->in.verifying.replies & LAST_ROUND))
                return HOST_NOT_REAL;
        if (!behaves_like_proxy(fo, v))
                return HOST_REAL;
        memmove(v->rival.proxy_macs[1], v->rival.proxy_macs[0], 6);
        memcpy(v->rival.proxy_macs[0], v->rival.mac, 6);
        memcpy(ev.mac, v->rival.mac, 6);
        failover_emit(fo, v, ev);
        return HOST_NOT_REAL;
}

enum failover_host failover_verify(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const unsigned round = v->in.verifying.round;

        if (!failover_wait_until(fo, v, v->in.verifying.next_ms, now_ms))
                return HOST_UNDECIDED;
        if (failover_recognize_node(fo, v, v->rival.mac, now_ms))
                return HOST_NOT_REAL;
        if (v->rival.pinged)
                return HOST_REAL;
        if (round == ROUNDS)
                return judge_rival(fo, v);
        if (send_round_probe(fo, v, round, now_ms)) {
                send_round_checks(fo, v, round);
                v->in.verifying.round++;
        }
        v->in.verifying.next_ms = now_ms + FAILOVER_VERIFY_GAP_MS;
        failover_wake_vip(fo, v, v->in.verifying.next_ms);
        return HOST_UNDECIDED;
}

void failover_verify_on_reply(struct failover *fo, const uint8_t mac[static 6], uint32_t token)
{
        const uint32_t offset = token - fo->verify_token;
        struct failover_vip *v = offset / 2 < fo->set->n ? &fo->vips[offset / 2] : nullptr;
        const bool is_rival = v && v->state == FAILOVER_VERIFYING && mac_equal(v->rival.mac, mac);

        if (!is_rival)
                return;
        if (offset % 2 == 0)
                v->rival.pinged = true;
        else
                v->in.verifying.n_resolved = MIN(v->in.verifying.n_resolved + 1, NEIGHBORS);
}
