/* SPDX-License-Identifier: Apache-2.0 */
/* Implements membership.h: forwards memberlist events, publishes this node's metadata, damps flapping links,
 * and looks up the MAC addresses of legacy speakers (MetalLB's Go speakers). */
#include "speaker/dataplane/membership.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/net/neigh.h"

#define FAST_PING_MS         100
#define FAST_PING_TIMEOUT_MS 80
#define FAST_PING_PER_S      200
#define FAST_PING_MAX        1024 /* Maximum number of owners that are pinged at a high rate. */
/* Maximum number of successors that are told of a change directly. Other members learn of the change through
 * gossip. */
#define SUCCESSORS_MAX   256
#define LEAVE_TIMEOUT_MS 1000
#define HANDOVER_MS      150 /* Longest wait for the handover of VIPs before the leave message is sent. */
#define JOIN_TIMEOUT_MS  5000 /* Longest time for which decisions wait for peers that do not answer a join. */
#define LINKS_MAX        64
#define DAMP_MAX_MS      300000
#define DAMP_RESET_MS    600000
#define SUSPECT_POLL_MS  500
/* Delay between a legacy speaker joining and the first neighbor table lookup. By then this node has sent
 * packets to that speaker. */
#define NEIGH_FIRST_MS 200
#define NEIGH_MS       5000
#define NEIGH_SOON_MS  1000 /* Lookup interval while the MAC address of some legacy speaker is unknown. */
#define NEIGH_MACS     4 /* Maximum number of MAC addresses stored per legacy speaker. */

/* Flap damping state of one local link. A link that is deleted and re-created with the same name keeps its
 * state. */
struct link_damping {
        char name[16]; /* Interface name; "" if the entry is free. */
        bool up;
        uint64_t lost_ms; /* Time at which the link last went down; 0 if never. */
        uint64_t trusted_ms; /* Time from which the link is advertised as up again. */
        uint32_t delay_ms;
};

struct membership {
        uv_loop_t *loop;
        struct membership_conf conf;
        struct memberlist *gossip;
        uv_timer_t timer; /* Drives join completion, the expiry of flap damping, and member notifications. */
        struct link_damping damping[LINKS_MAX];
        struct node_meta_link links[LINKS_MAX];
        struct ip_prefix *subnets; /* Storage for the subnets of `links`. */
        size_t n_links;
        struct failover_flags flags;
        uint64_t leave_ms; /* Deadline for sending the leave message; 0 if no leave is pending. */
        bool joined, members_reported, members_changed;
        size_t n_suspects; /* Number of suspect members at the last notification. */
        /* Time of the next MAC address lookup for legacy speakers; 0 if there are no legacy speakers. */
        uint64_t neigh_ms;
        bool join_started;
        uint64_t join_started_ms;
        bool closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
        void (*left)(void *ctx);
        void *left_ctx;
};

static void on_timer(uv_timer_t *t);

static void schedule(struct membership *r, uint64_t in_ms)
{
        if (r->closing)
                return;
        if (uv_is_active((uv_handle_t *)&r->timer) && uv_timer_get_due_in(&r->timer) <= in_ms)
                return;
        (void)uv_timer_start(&r->timer, on_timer, in_ms, 0); /* Fails only for a closing handle. */
}

/* ---- events from memberlist ---- */

static enum failover_peer_status status_of(enum swim_status s)
{
        switch (s) {
        case SWIM_ALIVE:
        case SWIM_SUSPECT: return FAILOVER_PEER_ALIVE;
        case SWIM_DEAD: return FAILOVER_PEER_DEAD;
        case SWIM_LEFT: return FAILOVER_PEER_LEFT;
        }
        return FAILOVER_PEER_UNKNOWN;
}

static bool is_legacy(const struct swim_member *m)
{
        return !m->self && status_of(m->status) == FAILOVER_PEER_ALIVE &&
                !node_meta_is_native(m->meta, m->n_meta);
}

static void update_member(struct membership *r, const struct swim_member *m)
{
        struct node_meta *meta;

        r->members_changed = true;
        schedule(r, 0);
        if (m->self)
                return;
        meta = status_of(m->status) == FAILOVER_PEER_ALIVE ? node_meta_decode(m->meta, m->n_meta) : NULL;
        if ((!meta && status_of(m->status) == FAILOVER_PEER_ALIVE) ||
                failover_update_peer(r->conf.failover, m->name, status_of(m->status), meta, uv_now(r->loop)) <
                        0)
                r->conf.on_warning(r->conf.ctx, "no memory for what the ring says of a member");
        if (is_legacy(m) && r->neigh_ms == 0) {
                r->neigh_ms = uv_now(r->loop) + NEIGH_FIRST_MS;
                schedule(r, NEIGH_FIRST_MS);
        }
}

static void update_all_members(struct membership *r)
{
        const struct swim *s = memberlist_swim(r->gossip);
        struct swim_member m;

        for (size_t i = 0; i < swim_member_count(s); i++)
                if (swim_member_at(s, i, &m))
                        update_member(r, &m);
}

static void on_swim(void *ctx, const struct swim_event *ev)
{
        struct membership *r = ctx;
        uint64_t now = uv_now(r->loop);

        if (r->closing)
                return;
        if (!ev->member) {
                update_all_members(r);
                r->conf.on_failover_input(r->conf.ctx);
                return;
        }
        switch (ev->type) {
        case SWIM_JOIN:
        case SWIM_LEAVE:
        case SWIM_UPDATE: update_member(r, ev->member); break;
        case SWIM_FAST_PING_MISSED:
                failover_on_ping_missed(r->conf.failover, ev->member->name, ev->n_missed, now);
                break;
        case SWIM_FAST_PING_RECOVERED:
                failover_on_ping_answered(r->conf.failover, ev->member->name, now);
                break;
        case SWIM_SUSPECTED:
                /* Failover relies on pings rather than suspicion, so a suspicion is only reported to the
                 * control loop. */
                r->members_changed = true;
                schedule(r, 0);
                return;
        case SWIM_REFUTED:
        case SWIM_CONFLICT: return;
        }
        r->conf.on_failover_input(r->conf.ctx);
}

static void on_gossip_warning(void *ctx, const char *message)
{
        struct membership *r = ctx;

        if (!r->closing)
                r->conf.on_warning(r->conf.ctx, message);
}

/* ---- this node's metadata ---- */

static struct link_damping *damping_of(struct membership *r, const char *name)
{
        struct link_damping *spare = &r->damping[0];

        for (size_t i = 0; i < LINKS_MAX; i++) {
                if (strcmp(r->damping[i].name, name) == 0)
                        return &r->damping[i];
                if (r->damping[i].name[0] == '\0')
                        spare = &r->damping[i];
        }
        *spare = (struct link_damping){ .up = true };
        (void)snprintf(spare->name, sizeof(spare->name), "%s", name);
        return spare;
}

static void on_link_lost(struct membership *r, struct link_damping *d)
{
        uint64_t now = uv_now(r->loop);
        bool again = d->lost_ms != 0 && now - d->lost_ms < DAMP_RESET_MS;

        d->delay_ms = again ? MIN(d->delay_ms * 2, (uint32_t)DAMP_MAX_MS) : r->conf.failback_ms;
        d->lost_ms = now;
        d->up = false;
}

static void detect_removed_links(struct membership *r, const struct link_state_iface *links, size_t n)
{
        for (size_t i = 0; i < LINKS_MAX; i++) {
                struct link_damping *d = &r->damping[i];
                size_t k = 0;

                while (k < n && strcmp(links[k].name, d->name) != 0)
                        k++;
                if (d->name[0] != '\0' && d->up && k == n)
                        on_link_lost(r, d);
        }
}

/* Updates the link's flap damping state. Returns true if the link is to be advertised as up. */
static bool update_damping(struct membership *r, const struct link_state_iface *l)
{
        struct link_damping *d = damping_of(r, l->name);
        uint64_t now = uv_now(r->loop);

        if (d->up && !l->up)
                on_link_lost(r, d);
        else if (!d->up && l->up)
                d->trusted_ms = now + d->delay_ms;
        d->up = l->up;
        if (!l->up || now >= d->trusted_ms)
                return l->up;
        schedule(r, d->trusted_ms - now);
        return false;
}

static void publish_meta(struct membership *r)
{
        struct node_meta m = { .native = true,
                .in_failback_delay = r->flags.in_failback_delay,
                .leaving = r->flags.leaving,
                .ineligible = r->flags.ineligible,
                .links = r->links,
                .n_links = r->n_links };
        uint8_t bytes[NODE_META_MAX];
        size_t n = node_meta_encode(bytes, &m);
        struct node_meta *own = node_meta_decode(bytes, n);
        const char *successors[SUCCESSORS_MAX];
        size_t n_successors = failover_get_successors(r->conf.failover, successors, SUCCESSORS_MAX);

        if (own)
                failover_set_local_meta(r->conf.failover, own, uv_now(r->loop));
        if (!own || memberlist_set_meta(r->gossip, bytes, n) < 0)
                r->conf.on_warning(r->conf.ctx, "no memory to tell the ring about this node");
        memberlist_send_alive_to(r->gossip, successors, n_successors);
        r->conf.on_failover_input(r->conf.ctx);
}

void membership_set_links(struct membership *r, const struct link_state_iface *links, size_t n)
{
        size_t n_subnets = 0, used = 0;
        struct ip_prefix *subnets;

        n = MIN(n, (size_t)LINKS_MAX);
        for (size_t i = 0; i < n; i++)
                n_subnets += links[i].n_subnets;
        subnets = calloc(n_subnets + 1, sizeof(*subnets));
        if (!subnets) {
                r->conf.on_warning(r->conf.ctx, "no memory to tell the ring about this node's links");
                return;
        }
        detect_removed_links(r, links, n);
        for (size_t i = 0; i < n; i++) {
                struct node_meta_link *to = &r->links[i];

                memset(to, 0, sizeof(*to));
                memcpy(to->name, links[i].name, sizeof(to->name));
                memcpy(to->mac, links[i].mac, sizeof(to->mac));
                to->up = update_damping(r, &links[i]);
                to->dampened = links[i].up && !to->up;
                to->subnets = subnets + used;
                for (size_t k = 0; k < links[i].n_subnets; k++) {
                        if (ip_is_link_local(&links[i].subnets[k].ip))
                                continue;
                        subnets[used++] = links[i].subnets[k];
                        to->n_subnets++;
                }
        }
        r->n_links = n;
        free(r->subnets);
        r->subnets = subnets;
        publish_meta(r);
}

/* Triggers a metadata update for links whose damping delay has expired. */
static void expire_damping(struct membership *r)
{
        bool changed = false;

        for (size_t i = 0; i < LINKS_MAX; i++) {
                struct link_damping *d = &r->damping[i];
                uint64_t now = uv_now(r->loop);

                if (d->name[0] == '\0' || !d->up || d->trusted_ms == 0)
                        continue;
                if (now < d->trusted_ms) {
                        schedule(r, d->trusted_ms - now);
                        continue;
                }
                d->trusted_ms = 0;
                changed = true;
        }
        if (changed)
                r->conf.on_damping_expired(r->conf.ctx);
}

static void on_left(void *ctx)
{
        struct membership *r = ctx;

        if (!r->closing)
                r->left(r->left_ctx);
}

/* Sends a pending leave message once all VIPs are handed over or the deadline has passed. Legacy speakers
 * take over when they receive the message; metallb-c speakers have taken over before that. */
static void leave_when_ready(struct membership *r)
{
        uint64_t now = uv_now(r->loop);

        if (r->leave_ms == 0)
                return;
        if (!failover_is_idle(r->conf.failover) && now < r->leave_ms) {
                schedule(r, r->leave_ms - now);
                return;
        }
        r->leave_ms = 0;
        memberlist_leave(r->gossip, LEAVE_TIMEOUT_MS, on_left, r);
}

void membership_after_tick(struct membership *r)
{
        const char *names[FAST_PING_MAX], *disputed;
        size_t n;

        if (r->closing)
                return;
        if (failover_get_fast_ping_peers(r->conf.failover, names, FAST_PING_MAX, &n)) {
                const struct swim_fast_ping_conf w = { names, n, FAST_PING_MS, FAST_PING_TIMEOUT_MS,
                        FAST_PING_PER_S };

                if (memberlist_set_fast_ping(r->gossip, &w) < 0)
                        r->conf.on_warning(r->conf.ctx, "no memory to watch the owners of addresses");
        }
        disputed = failover_take_conflicting_peer(r->conf.failover);
        if (disputed)
                memberlist_push_pull_with(r->gossip, disputed);
        if (failover_get_flags(r->conf.failover, &r->flags))
                publish_meta(r);
        leave_when_ready(r);
}

/* ---- MAC addresses of legacy speakers ---- */

struct legacy_peer {
        struct ip ip;
        const char *name;
        uint8_t macs[NEIGH_MACS][6];
        size_t n;
};

struct legacy_peer_list {
        struct legacy_peer *v;
        size_t n;
};

static void on_neighbour(void *ctx, const struct ip *ip, const uint8_t mac[static 6])
{
        struct legacy_peer_list *all = ctx;

        for (size_t i = 0; i < all->n; i++)
                if (ip_equal(&all->v[i].ip, ip) && all->v[i].n < NEIGH_MACS)
                        memcpy(all->v[i].macs[all->v[i].n++], mac, 6);
}

/* Looks up the MAC addresses of legacy speakers in the kernel's neighbor table. Failed lookups are retried
 * later. */
static void learn_legacy_macs(struct membership *r)
{
        const struct swim *s = memberlist_swim(r->gossip);
        CLEANUP(freep) struct legacy_peer *v = NULL;
        struct legacy_peer_list all = { .n = 0 };
        uint64_t now = uv_now(r->loop), again = NEIGH_MS;
        struct swim_member m;

        if (r->neigh_ms == 0)
                return;
        if (now < r->neigh_ms) {
                schedule(r, r->neigh_ms - now);
                return;
        }
        all.v = v = calloc(swim_member_count(s) + 1, sizeof(*v));
        for (size_t i = 0; v && swim_member_at(s, i, &m); i++)
                if (is_legacy(&m))
                        v[all.n++] = (struct legacy_peer){ .ip = m.addr.ip, .name = m.name };
        if (all.n > 0 && neigh_read(on_neighbour, &all) == 0)
                for (size_t i = 0; i < all.n; i++)
                        if (failover_set_peer_macs(r->conf.failover, v[i].name,
                                    (const uint8_t(*)[6])v[i].macs, v[i].n) < 0 ||
                                v[i].n == 0)
                                again = NEIGH_SOON_MS;
        r->neigh_ms = v && all.n == 0 ? 0 : now + again;
        if (r->neigh_ms != 0)
                schedule(r, again);
}

/* ---- member list for the control loop ---- */

bool membership_is_joined(const struct membership *r)
{
        return memberlist_initial_join_done(r->gossip);
}

static size_t count_suspects(const struct membership *r)
{
        const struct swim *s = memberlist_swim(r->gossip);
        struct swim_member m;
        size_t n = 0;

        for (size_t i = 0; i < swim_member_count(s); i++)
                n += swim_member_at(s, i, &m) && m.status == SWIM_SUSPECT;
        return n;
}

/* Polls the number of suspect members, because memberlist emits no event when a suspicion ends. */
static void poll_suspects(struct membership *r)
{
        if (r->n_suspects == 0 && !r->members_changed)
                return;
        if (count_suspects(r) != r->n_suspects) {
                r->n_suspects = count_suspects(r);
                r->members_changed = true;
        }
        if (r->n_suspects > 0)
                schedule(r, SUSPECT_POLL_MS);
}

struct dataplane_member *membership_get_members(const struct membership *r, size_t *ret_n)
{
        const struct swim *s = memberlist_swim(r->gossip);
        size_t n = r->joined ? swim_member_count(s) : 0, at = 0, text = 0;
        struct dataplane_member *all;
        struct swim_member m;
        char *names;

        for (size_t i = 0; i < n; i++)
                text += swim_member_at(s, i, &m) ? strlen(m.name) + 1 + m.n_meta : 0;
        all = calloc(1, (n + 1) * sizeof(*all) + text);
        if (!all)
                return NULL;
        names = (char *)(all + n + 1);
        for (size_t i = 0; i < n; i++) {
                size_t len;

                if (!swim_member_at(s, i, &m))
                        continue;
                len = strlen(m.name) + 1;
                memcpy(names, m.name, len);
                all[at++] = (struct dataplane_member){ .name = names,
                        .ip = m.addr.ip,
                        .alive = status_of(m.status) == FAILOVER_PEER_ALIVE,
                        .self = m.self,
                        .suspect = m.status == SWIM_SUSPECT,
                        .left = m.status == SWIM_LEFT,
                        .native = node_meta_is_native(m.meta, m.n_meta),
                        .meta = (const uint8_t *)names + len,
                        .n_meta = m.n_meta };
                if (m.n_meta > 0)
                        memcpy(names + len, m.meta, m.n_meta);
                names += len + m.n_meta;
        }
        *ret_n = at;
        return all;
}

static void on_timer(uv_timer_t *t)
{
        struct membership *r = container_of(t, struct membership, timer);

        if (r->closing)
                return;
        leave_when_ready(r);
        learn_legacy_macs(r);
        expire_damping(r);
        if (r->join_started && !r->joined) {
                r->joined = memberlist_initial_join_done(r->gossip) ||
                        uv_now(r->loop) >= r->join_started_ms + JOIN_TIMEOUT_MS;
                if (!r->joined)
                        schedule(r, 20);
        }
        poll_suspects(r);
        if (r->joined && (r->members_changed || !r->members_reported)) {
                r->members_reported = true;
                r->members_changed = false;
                r->conf.on_members(r->conf.ctx);
        }
}

/* ---- lifecycle ---- */

void membership_join(struct membership *r)
{
        if (r->join_started || r->closing)
                return;
        r->join_started = true;
        r->join_started_ms = uv_now(r->loop);
        memberlist_start(r->gossip);
        schedule(r, 0);
}

void membership_set_peers(struct membership *r, const struct ip *peers, size_t n)
{
        struct swim_addr *list = calloc(n + 1, sizeof(*list));

        for (size_t i = 0; list && i < n; i++)
                list[i].ip = peers[i];
        if (!list || memberlist_set_peers(r->gossip, list, n) < 0)
                r->conf.on_warning(r->conf.ctx, "no memory for the addresses of other speakers");
        free(list);
        schedule(r, 0);
}

void membership_set_keys(struct membership *r, const struct keyring *keys)
{
        memberlist_set_keys(r->gossip, keys);
}

void membership_leave(struct membership *r, void (*done)(void *ctx), void *ctx)
{
        r->left = done;
        r->left_ctx = ctx;
        r->leave_ms = uv_now(r->loop) + HANDOVER_MS;
        membership_after_tick(r);
}

static void release_ref(struct membership *r)
{
        void (*closed)(void *ctx) = r->closed;
        void *ctx = r->closed_ctx;

        if (--r->n_open > 0)
                return;
        free(r->subnets);
        free(r);
        if (closed)
                closed(ctx);
}

static void on_gossip_closed(void *ctx)
{
        release_ref(ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        release_ref(container_of((uv_timer_t *)h, struct membership, timer));
}

int membership_new(
        struct membership **ret, uv_loop_t *loop, const struct membership_conf *conf, struct err *e)
{
        struct membership *r = calloc(1, sizeof(*r));
        struct memberlist_conf gossip = conf->gossip;
        int code;

        if (!r)
                return err_set(e, -ENOMEM, "no memory");
        r->loop = loop;
        r->conf = *conf;
        gossip.event = on_swim;
        gossip.warning = on_gossip_warning;
        gossip.ctx = r;
        gossip.paused = true;
        code = memberlist_new(&r->gossip, loop, &gossip, e);
        keyring_wipe(&gossip.keys);
        keyring_wipe(&r->conf.gossip.keys); /* The transport keeps its own copy of the keys. */
        if (code < 0) {
                free(r);
                return code;
        }
        (void)uv_timer_init(loop, &r->timer); /* Never fails. */
        r->n_open = 2;
        failover_start_failback_delay(conf->failover, uv_now(loop));
        schedule(r, 20);
        *ret = r;
        return 0;
}

void membership_close(struct membership *r, void (*closed)(void *ctx), void *ctx)
{
        if (r->closing)
                return;
        r->closing = true;
        r->closed = closed;
        r->closed_ctx = ctx;
        memberlist_close(TAKE(r->gossip), on_gossip_closed, r);
        uv_close((uv_handle_t *)&r->timer, on_timer_closed);
}
