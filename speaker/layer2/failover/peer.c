/* SPDX-License-Identifier: Apache-2.0 */
/* The table of peers, indexed by node name and by MAC address, and what this node knows about its own
 * connectivity. Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/fnv.h"
#include "speaker/layer2/failover/internal.h"

constexpr int PEERS_MAX = 32768; /* More than memberlist admits. */
/* One claim after a decoy probe may be an announcement or a late reply. Several are the work of a proxy. */
constexpr int DECOY_SCORE_MIN = 3;

struct failover_peer_mac {
        UT_hash_handle hh;
        struct failover_peer_mac *next; /* The peer's next address. */
        struct failover_peer *peer;
        uint8_t mac[6];
};

struct failover_peer *failover_peer_find(const struct failover *fo, const char *name)
{
        struct failover_peer *p;

        HASH_FIND_STR(fo->peers, name, p);
        return p;
}

struct failover_peer *failover_peer_get(struct failover *fo, const char *name)
{
        size_t len = strlen(name);
        struct failover_peer *p = failover_peer_find(fo, name);

        if (p)
                return p;
        if (HASH_COUNT(fo->peers) >= PEERS_MAX)
                return nullptr;
        p = xcalloc(1, sizeof(*p) + len + 1);
        memcpy(p->name, name, len + 1);
        p->id = fnv_text(FNV_BASIS, name);
        HASH_ADD_STR(fo->peers, name, p);
        return p;
}

void failover_peer_forget_macs(struct failover *fo, struct failover_peer *p)
{
        for (struct failover_peer_mac *m; (m = p->macs); free(m)) {
                p->macs = m->next;
                HASH_DEL(fo->macs, m);
        }
        p->n_macs = 0;
}

void failover_peer_free(struct failover *fo, struct failover_peer *p)
{
        assert(p->n_slots == 0 && p->n_dirty == 0);
        failover_peer_forget_macs(fo, p);
        HASH_DEL(fo->peers, p);
        for (struct failover_path *path; (path = p->paths); free(path))
                p->paths = path->next;
        free(p->meta);
        free(p);
}

static void forget_peer(struct failover *fo, struct failover_peer *p)
{
        for (struct failover_vip *v = fo->vips; v < fo->vips + fo->set->n; v++) {
                if (v->last_owner == p)
                        v->last_owner = nullptr;
                if (v->tenure.replaced == p)
                        v->tenure.replaced = nullptr;
                if (failover_successor(v) == p)
                        v->in.yielding.successor = nullptr;
        }
        assert(p->watch == WATCH_NONE); /* Only a peer with a slot is watched. */
        failover_peer_free(fo, p);
}

/* This node's own entry has no status. */
static bool has_live_peer(const struct failover *fo)
{
        for (const struct failover_peer *p = fo->peers; p; p = p->hh.next)
                if (p->status == FAILOVER_PEER_ALIVE)
                        return true;
        return false;
}

/* A node that has gone is remembered for a while, so that it is not taken for a foreign host. The slot of a former owner
 * ends at the same time, and needs the evaluation that is scheduled here. If no peer is alive, this node may be the one
 * that is cut off, so it keeps the dead ones. */
void failover_forget_peers(struct failover *fo, uint64_t now_ms)
{
        const bool is_alone = !has_live_peer(fo);
        struct failover_peer *p, *next;

        HASH_ITER (hh, fo->peers, p, next) {
                const uint64_t last_ms = MAX(p->status_ms, MAX(p->heard_ms, p->silent_ms));
                const bool exists = p == fo->self || p->status == FAILOVER_PEER_ALIVE;
                const bool may_exist = is_alone && p->status == FAILOVER_PEER_DEAD;

                if (exists)
                        continue;
                if (may_exist)
                        continue;
                if (is_within(last_ms, FAILOVER_FORGET_MS, now_ms))
                        fo->sweep_ms = MIN(fo->sweep_ms, last_ms + FAILOVER_FORGET_MS);
                else if (p->n_slots == 0)
                        forget_peer(fo, p);
        }
}

struct failover_peer *failover_peer_by_mac(const struct failover *fo, const uint8_t mac[static 6])
{
        struct failover_peer_mac *m;

        HASH_FIND(hh, fo->macs, mac, 6, m);
        return m ? m->peer : nullptr;
}

/* If two members have the same address, the first keeps it. A node that is gone was probably renamed. */
void failover_peer_add_mac(struct failover *fo, struct failover_peer *p, const uint8_t mac[static 6])
{
        struct failover_peer *known = failover_peer_by_mac(fo, mac);
        const bool taken = known == p || (known && known->status == FAILOVER_PEER_ALIVE);
        struct failover_peer_mac *m;

        if (taken)
                return;
        if (!mac_is_set(mac))
                return;
        if (p->n_macs == PEER_MACS_MAX)
                return;
        if (known)
                failover_peer_forget_macs(fo, known);
        m = xcalloc(1, sizeof(*m));
        memcpy(m->mac, mac, 6);
        HASH_ADD(hh, fo->macs, mac, 6, m);
        m->peer = p;
        m->next = p->macs;
        p->macs = m;
        p->n_macs++;
        failover_wake_all(fo);
}

const uint8_t *failover_mac_in_subnet(
        const struct node_meta *m, const struct ip *ip, const uint8_t stated[static 6])
{
        const uint8_t *found = nullptr;

        for (size_t i = 0; i < m->n_links; i++) {
                const struct node_meta_link *link = &m->links[i];
                const bool serves_subnet = link->up && node_meta_link_has(link, ip);
                const bool is_better = serves_subnet && (!found || mac_equal(link->mac, stated));

                if (is_better)
                        found = link->mac;
        }
        return found;
}

bool failover_peer_is_member(const struct failover *fo, const struct failover_peer *p)
{
        return p == fo->self || !fo->conf.use_memberlist || p->status == FAILOVER_PEER_ALIVE;
}

bool failover_peer_is_legacy(const struct failover_peer *p)
{
        return !p->uses_messages && p->meta;
}

bool failover_peer_uses_messages(const struct failover_peer *p)
{
        return p && p->uses_messages;
}

bool failover_peer_is_mute(const struct failover_peer *p)
{
        return p && !p->uses_messages;
}

bool failover_peer_is_in_contact(const struct failover_peer *p)
{
        return p && p->uses_messages && p->contact != CONTACT_LOST;
}

bool failover_peer_is_reachable(const struct failover *fo, const struct failover_peer *p)
{
        if (p->contact == CONTACT_LOST)
                return false;
        return p->uses_messages ? !(p->flags & OWNERSHIP_RESTARTING) : failover_peer_is_member(fo, p);
}

bool failover_peer_is_impersonated(const struct failover_peer *p)
{
        return p->decoy.score >= DECOY_SCORE_MIN || p->decoy.kernels_answer;
}

bool failover_peer_has_failed(const struct failover_peer *p, uint64_t now_ms)
{
        /* Two standbys may exchange no further message. */
        const bool has_stated =
                p->flags & OWNERSHIP_HAS_FAILED && is_within(p->heard_ms, FAILOVER_STABLE_MS, now_ms);

        return has_stated || is_within(p->check_failed_ms, FAILOVER_STABLE_MS, now_ms);
}

/* Memberlist reports every missed fast ping, but no recovery once it stops pinging the peer. */
static void expire_missed_pings(struct failover *fo, struct failover_peer *p, uint64_t now_ms)
{
        if (is_within(p->missed_ms, FAILOVER_RECENT_MS, now_ms))
                failover_wake(fo, p->missed_ms + FAILOVER_RECENT_MS);
        else
                p->silent_ms = 0;
}

static enum failover_contact contact_of(struct failover *fo, const struct failover_peer *p, uint64_t now_ms)
{
        const uint64_t late_ms = p->silent_ms + fo->ms.heartbeat;
        /* A mute owner is replaced as soon as it is lost, so it gets the whole failover time. */
        const uint64_t lost_ms =
                p->silent_ms + (p->uses_messages ? MIN(fo->ms.witness, FAILOVER_RETRY_MS) : fo->ms.t);

        if (p->silent_ms == 0)
                return CONTACT_OK;
        if (now_ms < late_ms) {
                failover_wake(fo, late_ms);
                return CONTACT_OK;
        }
        if (now_ms < lost_ms) {
                failover_wake(fo, lost_ms);
                return CONTACT_LATE;
        }
        return CONTACT_LOST;
}

void failover_peer_update_contact(struct failover *fo, struct failover_peer *p, uint64_t now_ms)
{
        const enum failover_contact was = p->contact;

        if (!p->uses_messages)
                expire_missed_pings(fo, p, now_ms);
        p->contact = contact_of(fo, p, now_ms);
        if (p->contact != was)
                failover_wake_all(fo);
}

void failover_peer_ask_now(struct failover *fo, struct failover_peer *p)
{
        p->urgent = true;
        failover_wake(fo, 0);
}

void failover_watch(struct failover *fo, struct failover_peer *p, enum failover_watch level)
{
        if (p == fo->self)
                return;
        if (level <= p->watch)
                return;
        fo->n_slow = fo->n_slow + (level == WATCH_SLOW) - (p->watch == WATCH_SLOW);
        p->watch = level;
        failover_wake(fo, 0);
}

bool failover_has_mute_peers(const struct failover *fo, uint64_t now_ms)
{
        for (const struct failover_peer *p = fo->peers; p; p = p->hh.next) {
                const bool may_run =
                        p->status == FAILOVER_PEER_ALIVE || now_ms - p->status_ms < FAILOVER_API_DELAY_MS;
                const bool runs_mute = !p->uses_messages && p->meta && may_run;

                if (runs_mute)
                        return true;
        }
        return !fo->conf.use_memberlist;
}

/* The delay doubles with each fault that follows another. Recoveries within a second belong to one fault. */
static void count_fault(struct failover *fo, uint64_t now_ms)
{
        const uint64_t max_ms = MAX(fo->conf.failback_ms, FAILOVER_FAILBACK_MAX_MS);

        if (is_within(fo->recovered_ms, FAILOVER_RETRY_MS, now_ms))
                return;
        if (is_within(fo->recovered_ms, FAILOVER_STABLE_MS, now_ms))
                fo->failback_delay_ms = (uint32_t)MIN((uint64_t)2 * fo->failback_delay_ms, max_ms);
        else
                fo->failback_delay_ms = fo->conf.failback_ms;
        fo->recovered_ms = now_ms;
}

void failover_recover(struct failover *fo, struct failover_vip *v, uint64_t now_ms)
{
        const bool delays = fo->conf.failback_ms != 0 && fo->conf.use_memberlist;

        count_fault(fo, now_ms);
        if (!delays)
                return;
        if (fo->conf.failback_ms == FAILOVER_NO_FAILBACK)
                fo->failback_until_ms = NEVER;
        else
                fo->failback_until_ms = MAX(fo->failback_until_ms, now_ms + fo->failback_delay_ms);
        failover_wake(fo, fo->failback_until_ms);
        if (v) {
                v->held = true;
                return;
        }
        for (size_t i = 0; i < fo->set->n; i++)
                fo->vips[i].held = true;
        failover_wake_all(fo);
}

void failover_on_connected(struct failover *fo, uint64_t now_ms)
{
        fo->connected_ms = now_ms;
        if (fo->isolated)
                failover_recover(fo, nullptr, now_ms);
        fo->isolated = false;
}

bool failover_poll_api(struct failover *fo, bool reachable, uint64_t max_age_ms, uint64_t now_ms)
{
        const bool pending = is_within(fo->api_asked_ms, FAILOVER_API_TIMEOUT_MS, now_ms);
        const bool needs_check = !pending && !is_within(fo->api_ms, max_age_ms, now_ms);

        if (needs_check) {
                fo->api_asked_ms = now_ms;
                fo->conf.check_api(fo->conf.ctx);
        }
        /* The last result stays valid while the next check runs. */
        return is_within(fo->api_ms, 2 * max_age_ms, now_ms) && fo->api_reachable == reachable;
}
