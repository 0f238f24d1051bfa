/* SPDX-License-Identifier: Apache-2.0 */
/* Gathers the evidence about an owner whose speaker is away: pings its node on each LAN, probes one of its VIPs,
 * and reads its speaker's Pod. Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/failover/internal.h"

constexpr int DECOY_SCORE_MAX = 8;

static struct failover_path *find_path(const struct failover_peer *p, unsigned lan)
{
        for (struct failover_path *path = p->paths; path; path = path->next)
                if (path->to.lan == lan)
                        return path;
        return nullptr;
}

static struct failover_path *get_path(struct failover *fo, struct failover_peer *p, unsigned lan)
{
        struct failover_path *path = find_path(p, lan);

        if (path)
                return path;
        path = xcalloc(1, sizeof(*path));
        path->sent = path->acked = (uint32_t)rng_next(&fo->rng) * PING_N_KINDS;
        path->next = p->paths;
        p->paths = path;
        p->pinged_ms = 0;
        failover_wake(fo, 0);
        return path;
}

void failover_watch_owner(struct failover *fo, struct failover_vip *v, enum failover_watch level)
{
        const struct failover_slot *s = failover_slot_find(v, v->owner);
        const bool can_ping = v->link.lan != 0 && mac_is_set(s->mac);
        const bool has_port = failover_desired(fo, v)->tcp_port != 0;
        struct failover_peer *p = v->owner;
        struct failover_path *path = can_ping ? get_path(fo, p, v->link.lan) : nullptr;
        bool keeps_sample;

        failover_watch(fo, p, level);
        if (!path)
                return;
        keeps_sample = path->used && (path->has_port || !has_port);
        if (keeps_sample)
                return;
        path->used = true;
        path->has_port = has_port;
        path->sample = failover_desired(fo, v)->ip;
        path->to = failover_route_to(v, s->mac);
        if (p->is_owner)
                return;
        p->is_owner = true;
        p->route.lan = v->link.lan;
        memcpy(p->route.mac, s->mac, 6);
}

const struct failover_replies *failover_owner_replies(const struct failover_vip *v)
{
        static const struct failover_replies none;
        const struct failover_path *path = find_path(v->owner, v->link.lan);

        return path ? &path->replies : &none;
}

void failover_drop_unused_paths(struct failover_peer *p)
{
        for (struct failover_path **at = &p->paths, *path; (path = *at);)
                if (path->used) {
                        at = &path->next;
                } else {
                        *at = path->next;
                        free(path);
                }
}

/* A token is the sequence number of the ping, which is a multiple of PING_N_KINDS, plus its kind. */
static bool ping(struct failover *fo, const struct failover_peer *p, struct failover_path *path,
        const struct failover_vip *v, unsigned kind)
{
        path->sent += PING_N_KINDS;
        return failover_send_ping(fo, p, &path->to, v, kind, path->sent + kind);
}

/* The cheapest kind goes last, so that it is the one that is remembered. */
static void ping_with_each_kind(struct failover *fo, const struct failover_peer *p,
        struct failover_path *path, const struct failover_vip *v)
{
        for (unsigned kind = PING_N_KINDS; kind-- > 0;)
                (void)ping(fo, p, path, v, kind);
}

static void ping_with_next_kind(struct failover *fo, const struct failover_peer *p,
        struct failover_path *path, const struct failover_vip *v)
{
        for (unsigned i = 0; i < PING_N_KINDS; i++) {
                const enum failover_ping_kind kind = path->kind;

                path->kind = (kind + 1) % PING_N_KINDS;
                if (ping(fo, p, path, v, kind))
                        return;
        }
}

/* Each ping counts once, and only until a later one is answered. */
void failover_ping_on_reply(struct failover *fo, struct failover_peer *p, uint32_t token, uint64_t now_ms)
{
        const uint32_t sequence = token - token % PING_N_KINDS;

        for (struct failover_path *path = p->paths; path; path = path->next) {
                const bool is_new = sequence - path->acked - 1 < path->sent - path->acked;
                const bool starts_proxy =
                        p->watch == WATCH_CHECK && !is_within(path->replies.last_ms, fo->ms.witness, now_ms);

                if (!is_new)
                        continue;
                path->acked = sequence;
                path->kind = token % PING_N_KINDS;
                failover_replies_add(&path->replies, &fo->ms, now_ms);
                p->node.ping_ms = now_ms;
                p->node.rounds = 0;
                failover_lan_on_host(fo, path->to.lan, now_ms);
                if (starts_proxy)
                        failover_wake_all(fo);
        }
}

/* True if a reply to a probe could change a decision, because it would show that a silent speaker still runs. */
static bool needs_probe(const struct failover_peer *p, const struct failover_vip *v)
{
        const bool unexplained =
                p->uses_messages && p->contact != CONTACT_OK && !(p->flags & OWNERSHIP_RESTARTING);
        const bool node_answers = p->node.ping_ms > p->silent_ms && p->node.rounds < FAILOVER_ROUNDS_MIN;
        const bool pings_may_miss =
                p->node.ping_ms == 0 || v->link.ambiguous || p->node.contested_ms > p->silent_ms;

        return unexplained && (node_answers || pings_may_miss);
}

/* Pings cannot be sent on an interface without an address, so the owner's interfaces of that kind are probed in turn. */
static const uint8_t *next_probe_target(
        const struct failover_peer *p, const struct failover_path *path, const struct failover_vip *v)
{
        const size_t n_links = v->link.ambiguous && p->meta ? p->meta->n_links : 0;

        for (size_t i = 0; i < n_links; i++) {
                const struct node_meta_link *link = &p->meta->links[(p->decoy.n_sent / 2 + i) % n_links];
                const bool is_unaddressed = link->up && link->n_subnets == 0;

                if (is_unaddressed)
                        return link->mac;
        }
        return path->to.mac;
}

/* In IPVS mode without strictARP, each node's kernel answers probes for all VIPs. If another standby answers, the
 * owner's replies therefore do not show that its speaker runs. */
static void probe_other_standby(
        struct failover *fo, struct failover_peer *p, const struct failover_vip *v, uint64_t now_ms)
{
        const bool replies_count = p->node.claim_ms > p->silent_ms && !failover_peer_is_impersonated(p);

        if (!replies_count)
                return;
        if (is_within(p->decoy.standby_ms, FAILOVER_RETRY_MS, now_ms))
                return;
        for (const struct failover_slot *s = v->slots; failover_is_listed(v, s); s++) {
                const bool is_standby =
                        s->role == OWNERSHIP_STANDBY && mac_is_set(s->mac) && s->peer->contact == CONTACT_OK;

                if (!is_standby)
                        continue;
                p->decoy.standby_id = s->peer->id;
                p->decoy.standby_ms = now_ms;
                (void)fo->conf.probe(fo->conf.ctx, failover_index(fo, v), s->mac);
                return;
        }
}

/* Probes the owner and a decoy in turn, in every second round, because many switches limit ARP. */
static void probe_owner(struct failover *fo, struct failover_peer *p, const struct failover_path *path,
        const struct failover_vip *v, uint64_t now_ms)
{
        struct failover_decoy *decoy = &p->decoy;
        const bool is_decoy = decoy->n_sent % 2;

        if (!needs_probe(p, v))
                return;
        if (now_ms - decoy->sent_ms < 2 * fo->ms.round)
                return;
        if (fo->conf.probe(fo->conf.ctx, failover_index(fo, v),
                    is_decoy ? NOBODY_MAC : next_probe_target(p, path, v)) == 0)
                return;
        decoy->n_sent++;
        decoy->sent_ms = now_ms;
        decoy->pending = is_decoy;
        decoy->score -= is_decoy && decoy->score > 0;
        if (!is_decoy)
                probe_other_standby(fo, p, v, now_ms);
}

void failover_decoy_on_claim(struct failover_peer *p)
{
        if (p->decoy.pending)
                p->decoy.score = MIN(p->decoy.score + 2, DECOY_SCORE_MAX);
        p->decoy.pending = false;
}

/* Outside a check, pings only establish that the node answers them at all, and whether there is a gateway. Returns
 * true if either is still unknown. */
static bool explore_path(struct failover *fo, struct failover_peer *p, struct failover_path *path,
        const struct failover_vip *v, uint64_t now_ms)
{
        const bool needs_ping = p->uses_messages && path->replies.last_ms == 0;
        const bool needs_gateway = failover_lan_evidence(fo, path->to.lan)->gateway.last_ms == 0;
        const bool has_missed_ping = needs_ping && path->sent != path->acked;

        if (needs_gateway)
                failover_ask_witnesses(fo, v, fo->ms.m, now_ms);
        if (has_missed_ping)
                failover_seek_other_node(fo, v);
        if (needs_ping)
                ping_with_each_kind(fo, p, path, v);
        return needs_ping || needs_gateway;
}

static void check_path(struct failover *fo, struct failover_peer *p, struct failover_path *path,
        const struct failover_vip *v, uint64_t now_ms)
{
        ping_with_next_kind(fo, p, path, v);
        probe_owner(fo, p, path, v, now_ms);
        /* The owner's node is the best witness. The others must have been answering by the time it counts as down. */
        if (!is_within(path->replies.last_ms, fo->ms.heartbeat + fo->ms.round, now_ms))
                failover_ask_witnesses(fo, v, fo->ms.round, now_ms);
}

static void ping_owner(struct failover *fo, struct failover_peer *p, uint64_t now_ms)
{
        const bool checks = p->watch == WATCH_CHECK;
        bool checked = false;

        p->pinged_ms = now_ms;
        p->explored = true;
        for (struct failover_path *path = p->paths; path; path = path->next) {
                const struct failover_vip *v = failover_find_vip(fo, &path->sample);
                const bool usable = v && v->link.lan == path->to.lan;

                if (!usable)
                        continue;
                if (checks)
                        check_path(fo, p, path, v, now_ms);
                else if (explore_path(fo, p, path, v, now_ms))
                        p->explored = false;
                checked = checks;
        }
        p->explored &= !checks;
        p->node.rounds = checked ? p->node.rounds + 1 : 0;
}

static uint64_t next_ping_ms(const struct failover *fo, const struct failover_peer *p)
{
        if (!p->paths)
                return NEVER;
        if (p->pinged_ms == 0)
                return 0;
        if (p->watch == WATCH_CHECK)
                return p->pinged_ms + (p->node.rounds > 0 ? fo->ms.round : fo->ms.heartbeat);
        return p->explored ? NEVER : p->pinged_ms + FAILOVER_IDLE_PING_MS;
}

void failover_ping_tick(struct failover *fo, struct failover_peer *p, uint64_t now_ms)
{
        if (now_ms >= next_ping_ms(fo, p))
                ping_owner(fo, p, now_ms);
        failover_wake(fo, next_ping_ms(fo, p));
}

/* MetalLB's role allows no watch of Pods, so the Pod is read repeatedly. */
void failover_read_pod(struct failover *fo, struct failover_peer *p, uint64_t now_ms)
{
        if (!fo->conf.read_pod)
                return;
        if (is_within(p->pod.asked_ms, FAILOVER_RETRY_MS, now_ms))
                return;
        p->pod.asked_ms = now_ms;
        fo->conf.read_pod(fo->conf.ctx, p->name);
}

/* A new Pod object proves nothing, because the DaemonSet controller creates it without the kubelet. */
void failover_on_pod(struct failover *fo, const char *node, const struct failover_pod *pod, uint64_t now_ms)
{
        struct failover_peer *p = failover_peer_find(fo, node);
        const bool is_silent = p && p->silent_ms != 0;
        bool restarted;

        if (!is_silent)
                return;
        if (p->pod.silence_ms != p->silent_ms) {
                p->pod.silence_ms = p->silent_ms;
                p->pod.first = *pod;
        }
        restarted = pod->ended ||
                (pod->uid == p->pod.first.uid && pod->restart_count > p->pod.first.restart_count);
        if (!restarted)
                return;
        p->restarted_ms = now_ms;
        failover_wake_all(fo);
}

bool failover_owner_has_restarted(const struct failover *fo, const struct failover_vip *v)
{
        assert(failover_state_is_absence(v->state));
        return v->owner->restarted_ms != 0 && v->owner->restarted_ms + fo->ms.t >= v->in.absence.noticed_ms;
}
