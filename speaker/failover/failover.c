/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the failover state machine, handles the inputs about this node and about the membership, and runs
 * the timers. internal.h lists the other files. Pure: no I/O, clock or logging. */
#include <errno.h>
#include <stdlib.h>

#include "speaker/failover/internal.h"

#define FAST_PING_TIMEOUT_MS 80 /* Memberlist reports a missed fast ping after about this time. */

static const struct desired empty_set;

int failover_new(struct failover **ret, const struct failover_conf *conf, uint64_t now_ms)
{
        CLEANUP(failover_freep) struct failover *d = calloc(1, sizeof(*d));

        if (!d)
                return -ENOMEM;
        assert(conf->failover_ms >= 50);
        *d = (struct failover){ .conf = *conf,
                .rng = { conf->seed[0] },
                .set = &empty_set,
                .starting = true,
                .link_gen = 1,
                .vips_due_ms = NEVER,
                .sweep_ms = NEVER,
                .stamp_base = conf->seed[2] >> 2,
                .stamp = conf->seed[2] >> 2,
                .udp_ms = now_ms,
                .tokens = PROBE_BURST,
                .tokens_ms = now_ms };
        d->witness_token = (uint32_t)rng_next(&d->rng);
        d->verify_token = (uint32_t)rng_next(&d->rng);
        d->self = failover_peer_get(d, conf->node);
        if (!d->self)
                return -ENOMEM;
        d->conf.node = d->self->name;
        /* A single start is no fault, and does not lengthen the next delay. */
        failover_recover(d, NULL, now_ms);
        if (d->failback_until_ms && conf->initial_failback_ms > conf->failback_ms) {
                d->failback_delay_ms = conf->initial_failback_ms;
                d->failback_until_ms = now_ms + d->failback_delay_ms;
        } else {
                d->recovered_ms = 0;
        }
        *ret = TAKE(d);
        return 0;
}

struct failover *failover_free(struct failover *d)
{
        struct failover_peer *p, *next;

        if (!d)
                return NULL;
        for (size_t i = 0; i < d->n_vips; i++)
                failover_free_slots(&d->vips[i]);
        HASH_ITER (hh, d->peers, p, next)
                failover_peer_free(d, p);
        free(d->vips);
        free(d);
        return NULL;
}

/* A node that has just started, or that now runs MetalLB, advertises no links. It keeps its MAC addresses. */
static void set_meta(struct failover *d, struct failover_peer *p, struct node_meta *meta)
{
        if (p->speaks != meta->ownership) {
                p->speaks = meta->ownership;
                p->silent_ms = 0;
                p->flags = 0;
                p->gossip_cut = false;
        }
        free(p->meta);
        p->meta = meta;
        if (meta->n_links > 0 && !meta->truncated)
                failover_peer_forget_macs(d, p);
        for (size_t i = 0; i < meta->n_links; i++)
                failover_peer_add_mac(d, p, meta->links[i].mac);
}

int failover_update_peer(struct failover *d, const char *node, enum failover_peer_status status,
        const struct failover_route *address, struct node_meta *meta, uint64_t now_ms)
{
        struct failover_peer *p = failover_peer_get(d, node);

        if (!p || p == d->self) {
                free(meta);
                return p ? 0 : -ENOMEM;
        }
        p->route.ip = address->ip;
        p->route.port = address->port;
        if (p->status != status) {
                p->status = status;
                p->status_ms = now_ms;
                /* A saved VIP has no candidate list, so any member may be its owner. */
                p->urgent = p->n_slots > 0 || (d->starting && d->set->n > 0) || status == FAILOVER_PEER_DEAD;
                p->silent_ms = p->speaks ? p->silent_ms : 0;
        }
        if (meta)
                set_meta(d, p, meta);
        failover_peer_update_contact(d, p, now_ms);
        failover_wake_all(d);
        return 0;
}

void failover_add_peer_macs(struct failover *d, const char *node, const uint8_t (*macs)[6], size_t n)
{
        struct failover_peer *p = failover_peer_find(d, node);

        for (size_t i = 0; p && p != d->self && i < n; i++)
                failover_peer_add_mac(d, p, macs[i]);
}

void failover_on_fast_ping(struct failover *d, const char *node, bool answered, uint64_t now_ms)
{
        struct failover_peer *p = failover_peer_find(d, node);

        if (!p || p == d->self || p->speaks)
                return;
        p->sent_ms = now_ms;
        p->silent_ms = answered ? 0
                : p->silent_ms  ? p->silent_ms
                                : now_ms - MIN(now_ms - 1, FAST_PING_TIMEOUT_MS);
        p->rounds = answered ? 0 : p->rounds;
        failover_peer_update_contact(d, p, now_ms);
}

void failover_on_api_result(struct failover *d, bool reachable, uint64_t now_ms)
{
        d->api_reachable = reachable;
        d->api_ms = now_ms;
        d->api_asked_ms = 0;
        failover_wake_all(d);
}

void failover_on_pod(struct failover *d UNUSED, const char *node UNUSED,
        const struct failover_pod *pod UNUSED, uint64_t now_ms UNUSED)
{
}

void failover_on_links(struct failover *d)
{
        d->link_gen++;
        failover_wake_all(d);
}

void failover_on_stall(struct failover *d, uint64_t now_ms)
{
        /* This node was not listening, so a peer's silence so far says nothing. */
        for (struct failover_peer *p = d->peers; p; p = p->hh.next) {
                p->silent_ms = p->contact == CONTACT_LOST && p->speaks ? p->silent_ms : 0;
                p->rounds = 0;
                p->urgent = p->n_slots > 0;
                for (size_t i = 0; i < SCOPES_MAX; i++)
                        p->scopes[i].round = 0;
        }
        d->udp_ms = now_ms;
        for (struct failover_vip *v = d->vips; v < d->vips + d->set->n; v++) {
                if (failover_may_be_replaced(d, v))
                        failover_enter(d, v, FAILOVER_RECHECKING, now_ms);
                if (v->state == FAILOVER_PROBING || v->state == FAILOVER_RECHECKING)
                        v->probes_sent = 0;
                /* Stop answering for an owner that may have been replaced. */
                if (v->state == FAILOVER_PROXYING || v->state == FAILOVER_CHECKING_OWNER) {
                        failover_enter(d, v, FAILOVER_CHECKING_OWNER, now_ms);
                        v->waiting_ms = now_ms;
                }
                failover_mark_slots(d, v);
        }
        failover_wake_all(d);
}

void failover_leave(struct failover *d, bool pod_deleted UNUSED, uint64_t now_ms UNUSED)
{
        d->leaving = true;
        d->restarting = d->conf.restart_grace_ms > 0 && !d->set->node_draining;
        for (const struct failover_peer *p = d->peers; p; p = p->hh.next)
                d->restarting &=
                        p == d->self || p->speaks || p->n_slots == 0 || !failover_peer_is_member(d, p);
        for (size_t i = 0; i < d->set->n; i++)
                failover_mark_slots(d, &d->vips[i]);
        failover_wake_all(d);
}

/* This node is cut off if peers reach it only on the LAN and the API server does not answer either. */
static void update_own_state(struct failover *d, uint64_t now_ms)
{
        bool gossip_lost = d->lan_ms > d->udp_ms && now_ms - d->udp_ms >= T_MS(d) &&
                now_ms - d->lan_ms < 2 * T_MS(d) + SKEW_MS;
        bool cut_off = gossip_lost && failover_api_is(d, false, SKEW_MS, now_ms);

        d->dirty |= cut_off != d->cut_off || now_ms >= d->sweep_ms;
        d->cut_off = cut_off;
        if (gossip_lost)
                failover_wake(d, now_ms + SKEW_MS / 2);
        if (d->failback_until_ms && now_ms >= d->failback_until_ms) {
                d->failback_until_ms = 0;
                d->dirty = true;
        }
        if (d->failback_until_ms)
                failover_wake(d, d->failback_until_ms);
}

/* Evaluates the VIPs of a block that are due, or @all of them, and sets the block's deadline anew. */
static void evaluate_block(struct failover *d, size_t block, bool all, uint64_t now_ms)
{
        size_t end = block == BLOCKS_MAX - 1 ? d->set->n : MIN((block + 1) * BLOCK_VIPS, d->set->n);

        d->block_due_ms[block] = NEVER;
        for (struct failover_vip *v = d->vips + block * BLOCK_VIPS; v < d->vips + end; v++)
                if (all || v->due_ms <= now_ms)
                        failover_evaluate(d, v, now_ms);
                else
                        d->block_due_ms[block] = MIN(d->block_due_ms[block], v->due_ms);
}

/* Evaluating all VIPs also recomputes what this node needs from each peer. */
static void evaluate_vips(struct failover *d, uint64_t now_ms)
{
        bool all = d->dirty;

        if (!all && now_ms < d->vips_due_ms)
                return;
        for (struct failover_peer *p = d->peers; p && all; p = p->hh.next) {
                p->watch = WATCH_NONE;
                p->is_owner = p->awaited = false;
                for (size_t i = 0; i < SCOPES_MAX; i++)
                        p->scopes[i].wanted = p->scopes[i].gating = false;
        }
        d->n_slow = all ? 0 : d->n_slow;
        d->dirty = false;
        d->vips_due_ms = NEVER;
        for (size_t block = 0; block < BLOCKS_MAX && block * BLOCK_VIPS < d->set->n; block++) {
                if (all || d->block_due_ms[block] <= now_ms)
                        evaluate_block(d, block, all, now_ms);
                d->vips_due_ms = MIN(d->vips_due_ms, d->block_due_ms[block]);
        }
        d->sweep_ms = all && d->vips_due_ms == NEVER ? NEVER : all ? now_ms + SKEW_MS : d->sweep_ms;
}

void failover_tick(struct failover *d, uint64_t now_ms)
{
        if (now_ms < d->due_ms)
                return;
        for (struct failover_peer *p = d->peers; p; p = p->hh.next)
                failover_peer_update_contact(d, p, now_ms);
        update_own_state(d, now_ms);
        evaluate_vips(d, now_ms);
        /* The steps below set all deadlines anew. */
        d->due_ms = NEVER;
        update_own_state(d, now_ms);
        for (struct failover_peer *p = d->peers; p; p = p->hh.next) {
                if (p == d->self)
                        continue;
                failover_peer_update_contact(d, p, now_ms);
                failover_forwarding_tick(d, p, now_ms);
                failover_send_due(d, p, now_ms);
        }
        failover_wake(d, d->dirty ? now_ms : MIN(d->vips_due_ms, d->sweep_ms));
        d->due_ms = MAX(d->due_ms, now_ms + 1);
}

uint64_t failover_deadline(const struct failover *d)
{
        return d->due_ms;
}
