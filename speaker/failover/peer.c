/* SPDX-License-Identifier: Apache-2.0 */
/* The table of peers, indexed by node name and by MAC address, and what this node knows about its own
 * connectivity. Pure: no I/O, clock or logging. */
#include <stdlib.h>

#include "common/base/fnv.h"
#include "speaker/failover/internal.h"

#define PEERS_MAX       32768 /* More than memberlist admits. */
#define PEER_MACS_MAX   128
#define LOST_MAX_MS     1000
#define FAILBACK_MAX_MS 300000u
/* A fault no longer lengthens the next failback delay after this long without another one. */
#define FAILBACK_RESET_MS 600000
#define EPISODE_MS        1000 /* Recoveries within this time belong to one fault. */
#define API_TIMEOUT_MS    3000 /* A check of the API server ends well within this time. */

struct failover_peer_mac {
        UT_hash_handle hh;
        struct failover_peer_mac *next; /* The peer's next address. */
        struct failover_peer *peer;
        uint8_t mac[6];
};

struct failover_peer *failover_peer_find(const struct failover *d, const char *name)
{
        struct failover_peer *p;

        HASH_FIND_STR(d->peers, name, p);
        return p;
}

struct failover_peer *failover_peer_get(struct failover *d, const char *name)
{
        size_t len = strlen(name);
        struct failover_peer *p = failover_peer_find(d, name);

        if (p || HASH_COUNT(d->peers) >= PEERS_MAX)
                return p;
        p = calloc(1, sizeof(*p) + len + 1);
        if (!p)
                return NULL;
        memcpy(p->name, name, len + 1);
        p->id = fnv_text(FNV_BASIS, name);
        p->ping_token = p->ping_acked = (uint32_t)rng_next(&d->rng);
        HASH_ADD_STR(d->peers, name, p);
        if (p->hh.tbl)
                return p;
        free(p);
        return NULL;
}

void failover_peer_forget_macs(struct failover *d, struct failover_peer *p)
{
        for (struct failover_peer_mac *m; (m = p->macs); free(m)) {
                p->macs = m->next;
                HASH_DEL(d->macs, m);
        }
        p->n_macs = 0;
}

void failover_peer_free(struct failover *d, struct failover_peer *p)
{
        assert(p->n_slots == 0 && p->n_dirty == 0);
        failover_peer_forget_macs(d, p);
        HASH_DEL(d->peers, p);
        free(p->meta);
        free(p);
}

struct failover_peer *failover_peer_by_mac(const struct failover *d, const uint8_t mac[static 6])
{
        struct failover_peer_mac *m;

        HASH_FIND(hh, d->macs, mac, 6, m);
        return m ? m->peer : NULL;
}

/* If two members have the same address, the first keeps it. A node that is gone was probably renamed. */
void failover_peer_add_mac(struct failover *d, struct failover_peer *p, const uint8_t mac[static 6])
{
        struct failover_peer *known = failover_peer_by_mac(d, mac);
        struct failover_peer_mac *m;

        if (known == p || (known && known->status == FAILOVER_PEER_ALIVE) || !mac_is_set(mac) ||
                p->n_macs == PEER_MACS_MAX)
                return;
        if (known)
                failover_peer_forget_macs(d, known);
        m = calloc(1, sizeof(*m));
        if (!m)
                return; /* The next statement of the peer adds the address. */
        memcpy(m->mac, mac, 6);
        HASH_ADD(hh, d->macs, mac, 6, m);
        if (!m->hh.tbl) {
                free(m);
                return;
        }
        m->peer = p;
        m->next = p->macs;
        p->macs = m;
        p->n_macs++;
        failover_wake_all(d);
}

bool failover_peer_is_member(const struct failover *d, const struct failover_peer *p)
{
        return p == d->self || !d->conf.use_memberlist || p->status == FAILOVER_PEER_ALIVE;
}

bool failover_peer_is_legacy(const struct failover_peer *p)
{
        return !p->speaks && p->meta && !p->meta->native;
}

bool failover_peer_is_reachable(const struct failover *d, const struct failover_peer *p)
{
        return p->contact != CONTACT_LOST &&
                (p->speaks ? !(p->flags & OWNERSHIP_RESTARTING) : failover_peer_is_member(d, p));
}

void failover_peer_update_contact(struct failover *d, struct failover_peer *p, uint64_t now_ms)
{
        enum failover_contact was = p->contact;
        uint64_t late_ms, lost_ms;

        /* Memberlist reports every missed fast ping, but no recovery once it stops pinging the peer. */
        if (!p->speaks && p->silent_ms && now_ms - p->sent_ms >= SKEW_MS)
                p->silent_ms = 0;
        if (!p->speaks && p->silent_ms)
                failover_wake(d, p->sent_ms + SKEW_MS);
        late_ms = p->silent_ms + HEARTBEAT_MS(d);
        /* A mute owner is replaced as soon as it is lost, so it gets the whole failover time. */
        lost_ms = MAX(late_ms, p->silent_ms + (p->speaks ? MIN(T_MS(d) / 2, LOST_MAX_MS) : T_MS(d)));
        p->contact = !p->silent_ms || now_ms < late_ms ? CONTACT_OK
                : now_ms < lost_ms                     ? CONTACT_LATE
                                                       : CONTACT_LOST;
        if (p->silent_ms && p->contact != CONTACT_LOST)
                failover_wake(d, p->contact == CONTACT_OK ? late_ms : lost_ms);
        if (p->contact != was)
                failover_wake_all(d);
}

void failover_watch(struct failover *d, struct failover_peer *p, enum failover_watch level)
{
        if (p == d->self || level <= p->watch)
                return;
        d->n_slow = d->n_slow + (level == WATCH_SLOW) - (p->watch == WATCH_SLOW);
        p->watch = level;
        failover_wake(d, 0);
}

bool failover_has_mute_peers(const struct failover *d, uint64_t now_ms)
{
        for (const struct failover_peer *p = d->peers; p; p = p->hh.next)
                if (!p->speaks && p->meta &&
                        (p->status == FAILOVER_PEER_ALIVE || now_ms - p->status_ms < SKEW_MS))
                        return true;
        return !d->conf.use_memberlist;
}

/* The delay doubles with each fault that follows another within FAILBACK_RESET_MS. */
void failover_recover(struct failover *d, struct failover_vip *v, uint64_t now_ms)
{
        uint64_t age = d->recovered_ms ? now_ms - d->recovered_ms : NEVER;

        if (d->conf.failback_ms == 0 || !d->conf.use_memberlist)
                return;
        if (age >= FAILBACK_RESET_MS)
                d->failback_delay_ms = d->conf.failback_ms;
        else if (age >= EPISODE_MS)
                d->failback_delay_ms = (uint32_t)MIN(
                        (uint64_t)2 * d->failback_delay_ms, MAX(d->conf.failback_ms, FAILBACK_MAX_MS));
        if (age >= EPISODE_MS)
                d->recovered_ms = now_ms;
        d->failback_until_ms = d->conf.failback_ms == FAILOVER_NO_FAILBACK
                ? NEVER
                : MAX(d->failback_until_ms, now_ms + d->failback_delay_ms);
        failover_wake(d, d->failback_until_ms);
        if (v) {
                v->held = true;
                return;
        }
        for (size_t i = 0; i < d->set->n; i++)
                d->vips[i].held = true;
        failover_wake_all(d);
}

void failover_on_witness(struct failover *d, uint64_t now_ms)
{
        if (now_ms - d->witness_ms > T_MS(d) / 2)
                d->connected_ms = now_ms;
        d->witness_ms = now_ms;
        if (d->isolated)
                failover_recover(d, NULL, now_ms);
        d->isolated = false;
}

bool failover_is_witnessed(const struct failover *d, uint64_t now_ms)
{
        return now_ms - d->witness_ms <= T_MS(d) / 4 && now_ms - d->connected_ms >= T_MS(d) / 2;
}

bool failover_api_is(struct failover *d, bool reachable, uint64_t max_age_ms, uint64_t now_ms)
{
        bool pending = d->api_asked_ms && now_ms - d->api_asked_ms < API_TIMEOUT_MS;
        uint64_t age = d->api_ms ? now_ms - d->api_ms : NEVER;

        if (age >= max_age_ms && !pending) {
                d->api_asked_ms = now_ms;
                d->conf.check_api(d->conf.ctx);
        }
        /* The last result stays valid while the next check runs. */
        return age < 2 * max_age_ms && d->api_reachable == reachable;
}
