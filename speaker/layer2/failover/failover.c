/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the failover state machine, handles the inputs about this node and about the membership, and runs
 * the timers. internal.h lists the other files. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "speaker/layer2/failover/internal.h"

static const struct desired empty_set;

/* A single start is no fault, and does not lengthen the next delay. */
static void start_failback_delay(struct failover *fo, uint64_t now_ms)
{
        bool has_restarted_often;

        failover_recover(fo, nullptr, now_ms);
        has_restarted_often =
                fo->failback_until_ms != 0 && fo->conf.initial_failback_ms > fo->conf.failback_ms;
        if (has_restarted_often) {
                fo->failback_delay_ms = fo->conf.initial_failback_ms;
                fo->failback_until_ms = now_ms + fo->failback_delay_ms;
        } else {
                fo->recovered_ms = 0;
        }
}

struct failover *failover_new(const struct failover_conf *conf, uint64_t now_ms)
{
        struct failover *fo = xcalloc(1, sizeof(*fo));

        assert(conf->failover_ms >= 50);
        *fo = (struct failover){ .conf = *conf,
                .ms = failover_timing_of(conf->failover_ms),
                .rng = { conf->seed[0] },
                .set = &empty_set,
                .vips = xcalloc(1, sizeof(*fo->vips)),
                .starting = true,
                .link_gen = 1,
                .vips_due_ms = NEVER,
                .sweep_ms = NEVER,
                .session = conf->seed[1],
                .stamp_base = conf->seed[2] >> 2,
                .stamp = conf->seed[2] >> 2,
                .udp_ms = now_ms,
                .tokens = PROBE_BURST,
                .tokens_ms = now_ms };
        fo->verify_token = (uint32_t)rng_next(&fo->rng);
        fo->self = failover_peer_get(fo, conf->node);
        fo->conf.node = fo->self->name;
        start_failback_delay(fo, now_ms);
        return fo;
}

struct failover *failover_free(struct failover *fo)
{
        struct failover_peer *p, *next;

        if (!fo)
                return nullptr;
        for (size_t i = 0; i < fo->n_vips; i++)
                failover_free_slots(&fo->vips[i]);
        HASH_ITER (hh, fo->peers, p, next)
                failover_peer_free(fo, p);
        free(fo->vips);
        free(fo);
        return nullptr;
}

/* A node that has just started, or that now runs MetalLB, advertises no links. It keeps its MAC addresses. */
static void set_meta(struct failover *fo, struct failover_peer *p, struct node_meta *meta)
{
        const bool lists_all_links = meta->n_links > 0 && !meta->truncated;
        /* A truncated list does not show which links are gone, but it begins with those that have an address. */
        const bool replaces_macs = lists_all_links || p->n_macs + meta->n_links > PEER_MACS_MAX;

        if (p->uses_messages != meta->ownership) {
                p->uses_messages = meta->ownership;
                p->silent_ms = 0;
                p->flags = 0;
                p->gossip_cut = false;
        }
        free(p->meta);
        p->meta = meta;
        if (replaces_macs)
                failover_peer_forget_macs(fo, p);
        for (size_t i = 0; i < meta->n_links; i++)
                failover_peer_add_mac(fo, p, meta->links[i].mac);
}

static void set_status(
        struct failover *fo, struct failover_peer *p, enum failover_peer_status status, uint64_t now_ms)
{
        /* A saved VIP has no candidate list, so any member may be its owner. */
        const bool may_own_saved_vip = fo->starting && fo->set->n > 0;
        const bool may_be_misjudged = status == FAILOVER_PEER_DEAD || p->contact == CONTACT_LOST;

        p->status = status;
        p->status_ms = now_ms;
        p->urgent = p->n_slots > 0 || may_own_saved_vip || may_be_misjudged;
        if (!p->uses_messages)
                p->silent_ms = 0;
}

int failover_update_peer(struct failover *fo, const char *node, enum failover_peer_status status,
        const struct failover_route *address, struct node_meta *meta, uint64_t now_ms)
{
        struct failover_peer *p = failover_peer_get(fo, node);
        const bool is_peer = p && p != fo->self;

        if (!is_peer) {
                free(meta);
                return p ? 0 : -ENOSPC;
        }
        p->route.ip = address->ip;
        p->route.port = address->port;
        if (p->status != status)
                set_status(fo, p, status, now_ms);
        if (meta)
                set_meta(fo, p, meta);
        failover_peer_update_contact(fo, p, now_ms);
        failover_wake_all(fo);
        return 0;
}

void failover_add_peer_macs(struct failover *fo, const char *node, const uint8_t (*macs)[6], size_t n)
{
        struct failover_peer *p = failover_peer_find(fo, node);

        for (size_t i = 0; p && p != fo->self && i < n; i++)
                failover_peer_add_mac(fo, p, macs[i]);
}

void failover_on_fast_ping(struct failover *fo, const char *node, bool answered, uint64_t now_ms)
{
        struct failover_peer *p = failover_peer_find(fo, node);

        if (!failover_peer_is_mute(p))
                return;
        if (p == fo->self)
                return;
        /* Memberlist reports a miss after about the time that a probe gets. */
        track_since(&p->silent_ms, !answered, now_ms - MIN(now_ms - 1, FAILOVER_PROBE_GAP_MS));
        if (answered)
                p->node.rounds = 0;
        else
                p->missed_ms = now_ms;
        failover_peer_update_contact(fo, p, now_ms);
}

void failover_on_api_result(struct failover *fo, bool reachable, uint64_t now_ms)
{
        fo->api_reachable = reachable;
        fo->api_ms = now_ms;
        fo->api_asked_ms = 0;
        failover_wake_all(fo);
}

void failover_on_links(struct failover *fo)
{
        fo->link_gen++;
        failover_wake_all(fo);
}

/* This node was not listening, so the peer's silence so far says nothing. */
static void restart_peer_checks(struct failover_peer *p)
{
        const bool was_lost = p->contact == CONTACT_LOST && p->uses_messages;

        if (!was_lost)
                p->silent_ms = 0;
        p->node.rounds = 0;
        p->urgent = p->n_slots > 0;
        for (size_t i = 0; i < SCOPES_MAX; i++)
                p->scopes[i].burst.round = 0;
}

static void restart_vip_checks(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        switch (v->state) {
        case FAILOVER_PROBING: v->in.probing.sent = 0; break;
        case FAILOVER_RECHECKING: v->in.rechecking.sent = 0; break;
        case FAILOVER_CHECKING_OWNER:
        case FAILOVER_PROXYING: /* The owner may have been replaced. */
                failover_enter(fo, v, FAILOVER_CHECKING_OWNER, now_ms);
                v->in.absence = (struct failover_absence){ .noticed_ms = v->in.absence.noticed_ms,
                        .since_ms = now_ms };
                break;
        default:
                if (failover_may_be_replaced(fo, v))
                        failover_enter(fo, v, FAILOVER_RECHECKING, now_ms);
        }
        failover_mark_slots(fo, v);
}

void failover_on_stall(struct failover *fo, uint64_t now_ms)
{
        for (struct failover_peer *p = fo->peers; p; p = p->hh.next)
                restart_peer_checks(p);
        for (size_t i = 0; i < fo->set->n; i++)
                restart_vip_checks(fo, &fo->vips[i], now_ms);
        fo->udp_ms = now_ms;
        failover_wake_all(fo);
}

static bool has_mute_candidates(const struct failover *fo)
{
        for (const struct failover_peer *p = fo->peers; p; p = p->hh.next) {
                const bool is_mute_candidate = p != fo->self && !p->uses_messages && p->n_slots > 0 &&
                        failover_peer_is_member(fo, p);

                if (is_mute_candidate)
                        return true;
        }
        return false;
}

/* Rule "Speaker away": without proof that it is being replaced, a speaker hands its VIPs over, as MetalLB's does. */
void failover_leave(struct failover *fo, bool has_successor, uint64_t now_ms)
{
        fo->leaving_ms = now_ms;
        fo->restarting = has_successor && fo->conf.restart_grace_ms > 0 && !has_mute_candidates(fo);
        for (size_t i = 0; i < fo->set->n; i++)
                failover_mark_slots(fo, &fo->vips[i]);
        failover_wake_all(fo);
}

/* Rule "Fitness favors the owner": this node is cut off if peers have reached it only on the LAN for M, and the API
 * server does not answer either. */
static void update_cut_off(struct failover *fo, uint64_t now_ms)
{
        const bool only_on_lan =
                fo->lan_ms > fo->udp_ms && now_ms - fo->lan_ms < 2 * fo->ms.t + FAILOVER_RECENT_MS;
        const bool gossip_lost = only_on_lan && now_ms - fo->udp_ms >= fo->ms.m;
        const bool cut_off = gossip_lost && failover_poll_api(fo, false, FAILOVER_API_CHECK_MS, now_ms);

        fo->dirty |= cut_off != fo->cut_off;
        fo->cut_off = cut_off;
        if (gossip_lost)
                failover_wake(fo, now_ms + FAILOVER_RETRY_MS);
}

static void update_own_state(struct failover *fo, uint64_t now_ms)
{
        update_cut_off(fo, now_ms);
        fo->dirty |= now_ms >= fo->sweep_ms;
        if (fo->failback_until_ms == 0)
                return;
        if (now_ms < fo->failback_until_ms) {
                failover_wake(fo, fo->failback_until_ms);
                return;
        }
        fo->failback_until_ms = 0;
        fo->dirty = true;
}

/* Evaluates the VIPs of a block that are due by @until_ms, and sets the block's deadline anew. */
static void evaluate_block(struct failover *fo, size_t block, uint64_t until_ms, uint64_t now_ms)
{
        size_t end = block == BLOCKS_MAX - 1 ? fo->set->n : MIN((block + 1) * BLOCK_VIPS, fo->set->n);

        fo->block_due_ms[block] = NEVER;
        for (struct failover_vip *v = fo->vips + block * BLOCK_VIPS; v < fo->vips + end; v++)
                if (v->due_ms <= until_ms)
                        failover_evaluate(fo, v, now_ms);
                else
                        fo->block_due_ms[block] = MIN(fo->block_due_ms[block], v->due_ms);
}

static void evaluate_blocks(struct failover *fo, uint64_t until_ms, uint64_t now_ms)
{
        fo->vips_due_ms = NEVER;
        for (size_t block = 0; block < BLOCKS_MAX && block * BLOCK_VIPS < fo->set->n; block++) {
                if (fo->block_due_ms[block] <= until_ms)
                        evaluate_block(fo, block, until_ms, now_ms);
                fo->vips_due_ms = MIN(fo->vips_due_ms, fo->block_due_ms[block]);
        }
}

static void forget_needs(struct failover_peer *p)
{
        p->watch = WATCH_NONE;
        p->is_owner = p->awaited = false;
        for (struct failover_path *path = p->paths; path; path = path->next)
                path->used = false;
        for (size_t i = 0; i < SCOPES_MAX; i++)
                p->scopes[i].wanted = p->scopes[i].decides_failback = false;
}

/* Evaluating all VIPs also recomputes what this node needs from each peer. */
static void evaluate_all(struct failover *fo, uint64_t now_ms)
{
        for (struct failover_peer *p = fo->peers; p; p = p->hh.next)
                forget_needs(p);
        fo->n_slow = 0;
        fo->dirty = false;
        evaluate_blocks(fo, NEVER, now_ms);
        for (struct failover_peer *p = fo->peers; p; p = p->hh.next)
                failover_drop_unused_paths(p);
        fo->sweep_ms = fo->vips_due_ms == NEVER ? NEVER : now_ms + FAILOVER_SWEEP_MS;
        failover_forget_peers(fo, now_ms);
}

void failover_tick(struct failover *fo, uint64_t now_ms)
{
        if (now_ms < fo->due_ms)
                return;
        for (struct failover_peer *p = fo->peers; p; p = p->hh.next)
                failover_peer_update_contact(fo, p, now_ms);
        update_own_state(fo, now_ms);
        if (fo->dirty)
                evaluate_all(fo, now_ms);
        else if (now_ms >= fo->vips_due_ms)
                evaluate_blocks(fo, now_ms, now_ms);
        /* The steps below set all deadlines anew. */
        fo->due_ms = NEVER;
        update_own_state(fo, now_ms);
        for (struct failover_peer *p = fo->peers; p; p = p->hh.next) {
                if (p == fo->self)
                        continue;
                failover_peer_update_contact(fo, p, now_ms);
                failover_forwarding_tick(fo, p, now_ms);
                failover_ping_tick(fo, p, now_ms);
                failover_send_due(fo, p, now_ms);
        }
        failover_wake(fo, fo->dirty ? now_ms : MIN(fo->vips_due_ms, fo->sweep_ms));
        fo->due_ms = MAX(fo->due_ms, now_ms + 1);
}

uint64_t failover_deadline(const struct failover *fo)
{
        return fo->due_ms;
}
