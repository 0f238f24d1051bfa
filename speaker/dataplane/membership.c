/* SPDX-License-Identifier: Apache-2.0 */
/* Implements membership.h: forwards memberlist events, publishes this node's metadata, damps flapping links,
 * and looks up the MAC addresses of legacy speakers (MetalLB's Go speakers). */
#include "speaker/dataplane/membership.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/net/neigh.h"

#define WATCH_MS         100
#define WATCH_TIMEOUT_MS 80
#define WATCH_PER_S      200
#define WATCH_MAX        1024 /* Maximum number of owners that are pinged at a high rate. */
/* Maximum number of successors that are told of a change directly. Other members learn of the change through
 * gossip. */
#define HEIRS_MAX    256
#define LEAVE_MS     1000
#define HAND_OVER_MS 150 /* Longest wait for the handover of VIPs before the leave message is sent. */
#define JOIN_MS      5000 /* Longest time for which decisions wait for peers that do not answer a join. */
#define LINKS_MAX    64
#define DAMP_MAX_MS  300000
#define REST_MS      600000
#define SUSPECTS_MS  500
/* Delay between a legacy speaker joining and the first neighbor table lookup. By then this node has sent
 * packets to that speaker. */
#define NEIGH_FIRST_MS 200
#define NEIGH_MS       5000
#define NEIGH_SOON_MS  1000 /* Lookup interval while the MAC address of some legacy speaker is unknown. */
#define NEIGH_MACS     4 /* Maximum number of MAC addresses stored per legacy speaker. */

/* Flap damping state of one local link. A link that is deleted and re-created with the same name keeps its
 * state. */
struct damp {
        char name[16]; /* Interface name; "" if the entry is free. */
        bool up;
        uint64_t lost_ms; /* Time at which the link last went down; 0 if never. */
        uint64_t good_ms; /* Time from which the link is advertised as up again. */
        uint32_t delay_ms;
};

struct ring {
        uv_loop_t *loop;
        struct ring_conf conf;
        struct gossip *gossip;
        uv_timer_t timer; /* Drives join completion, the expiry of flap damping, and member notifications. */
        struct damp damps[LINKS_MAX];
        struct meta_link links[LINKS_MAX];
        struct ip_prefix *subnets; /* Storage for the subnets of `links`. */
        size_t n_links;
        struct duty_flags flags;
        uint64_t leave_ms; /* Deadline for sending the leave message; 0 if no leave is pending. */
        bool joined, told, members_changed;
        size_t n_suspects; /* Number of suspect members at the last notification. */
        /* Time of the next MAC address lookup for legacy speakers; 0 if there are no legacy speakers. */
        uint64_t neigh_ms;
        bool begun;
        uint64_t begun_ms;
        bool closing;
        unsigned n_open;
        void (*closed)(void *ctx);
        void *closed_ctx;
        void (*left)(void *ctx);
        void *left_ctx;
};

static void on_timer(uv_timer_t *t);

static void soon(struct ring *r, uint64_t in_ms)
{
        if (r->closing)
                return;
        if (uv_is_active((uv_handle_t *)&r->timer) && uv_timer_get_due_in(&r->timer) <= in_ms)
                return;
        (void)uv_timer_start(&r->timer, on_timer, in_ms, 0); /* Fails only for a closing handle. */
}

/* ---- events from memberlist ---- */

static enum duty_status status_of(enum swim_status s)
{
        switch (s) {
        case SWIM_ALIVE:
        case SWIM_SUSPECT: return DUTY_ALIVE;
        case SWIM_DEAD: return DUTY_DEAD;
        case SWIM_LEFT: return DUTY_LEFT;
        }
        return DUTY_UNKNOWN;
}

static bool is_foreign(const struct swim_member *m)
{
        return !m->self && status_of(m->status) == DUTY_ALIVE && !meta_is_ours(m->meta, m->n_meta);
}

static void tell(struct ring *r, const struct swim_member *m)
{
        struct meta *meta;

        r->members_changed = true;
        soon(r, 0);
        if (m->self)
                return;
        meta = status_of(m->status) == DUTY_ALIVE ? meta_get(m->meta, m->n_meta) : NULL;
        if ((!meta && status_of(m->status) == DUTY_ALIVE) ||
                duty_member(r->conf.duty, m->name, status_of(m->status), meta, uv_now(r->loop)) < 0)
                r->conf.on_warning(r->conf.ctx, "no memory for what the ring says of a member");
        if (is_foreign(m) && r->neigh_ms == 0) {
                r->neigh_ms = uv_now(r->loop) + NEIGH_FIRST_MS;
                soon(r, NEIGH_FIRST_MS);
        }
}

static void tell_all(struct ring *r)
{
        const struct swim *s = gossip_swim(r->gossip);
        struct swim_member m;

        for (size_t i = 0; i < swim_count(s); i++)
                if (swim_at(s, i, &m))
                        tell(r, &m);
}

static void on_swim(void *ctx, const struct swim_event *ev)
{
        struct ring *r = ctx;
        uint64_t now = uv_now(r->loop);

        if (r->closing)
                return;
        if (!ev->member) {
                tell_all(r);
                r->conf.on_duty(r->conf.ctx);
                return;
        }
        switch (ev->type) {
        case SWIM_JOIN:
        case SWIM_LEAVE:
        case SWIM_UPDATE: tell(r, ev->member); break;
        case SWIM_WATCH_MISS: duty_missed(r->conf.duty, ev->member->name, ev->n_missed, now); break;
        case SWIM_WATCH_BACK: duty_back(r->conf.duty, ev->member->name, now); break;
        case SWIM_SUSPECTED:
                /* Failover relies on pings rather than suspicion, so a suspicion is only reported to the
                 * control loop. */
                r->members_changed = true;
                soon(r, 0);
                return;
        case SWIM_REFUTED:
        case SWIM_CONFLICT: return;
        }
        r->conf.on_duty(r->conf.ctx);
}

static void on_gossip_warning(void *ctx, const char *words)
{
        struct ring *r = ctx;

        if (!r->closing)
                r->conf.on_warning(r->conf.ctx, words);
}

/* ---- this node's metadata ---- */

static struct damp *damp_of(struct ring *r, const char *name)
{
        struct damp *spare = &r->damps[0];

        for (size_t i = 0; i < LINKS_MAX; i++) {
                if (strcmp(r->damps[i].name, name) == 0)
                        return &r->damps[i];
                if (r->damps[i].name[0] == '\0')
                        spare = &r->damps[i];
        }
        *spare = (struct damp){ .up = true };
        (void)snprintf(spare->name, sizeof(spare->name), "%s", name);
        return spare;
}

static void lost(struct ring *r, struct damp *d)
{
        uint64_t now = uv_now(r->loop);
        bool again = d->lost_ms != 0 && now - d->lost_ms < REST_MS;

        d->delay_ms = again ? MIN(d->delay_ms * 2, (uint32_t)DAMP_MAX_MS) : r->conf.failback_ms;
        d->lost_ms = now;
        d->up = false;
}

static void look_for_vanished(struct ring *r, const struct wire_link *links, size_t n)
{
        for (size_t i = 0; i < LINKS_MAX; i++) {
                struct damp *d = &r->damps[i];
                size_t k = 0;

                while (k < n && strcmp(links[k].name, d->name) != 0)
                        k++;
                if (d->name[0] != '\0' && d->up && k == n)
                        lost(r, d);
        }
}

/* Updates the link's flap damping state. Returns true if the link is to be advertised as up. */
static bool is_good(struct ring *r, const struct wire_link *l)
{
        struct damp *d = damp_of(r, l->name);
        uint64_t now = uv_now(r->loop);

        if (d->up && !l->up)
                lost(r, d);
        else if (!d->up && l->up)
                d->good_ms = now + d->delay_ms;
        d->up = l->up;
        if (!l->up || now >= d->good_ms)
                return l->up;
        soon(r, d->good_ms - now);
        return false;
}

static void publish(struct ring *r)
{
        struct meta m = { .ours = true,
                .withhold = r->flags.withhold,
                .leaving = r->flags.leaving,
                .out = r->flags.out,
                .links = r->links,
                .n_links = r->n_links };
        uint8_t bytes[META_MAX];
        size_t n = meta_put(bytes, &m);
        struct meta *own = meta_get(bytes, n);
        const char *heirs[HEIRS_MAX];
        size_t n_heirs = duty_heirs(r->conf.duty, heirs, HEIRS_MAX);

        if (own)
                duty_self(r->conf.duty, own, uv_now(r->loop));
        if (!own || gossip_set_meta(r->gossip, bytes, n) < 0)
                r->conf.on_warning(r->conf.ctx, "no memory to tell the ring about this node");
        gossip_tell(r->gossip, heirs, n_heirs);
        r->conf.on_duty(r->conf.ctx);
}

void ring_links(struct ring *r, const struct wire_link *links, size_t n)
{
        size_t room = 0, used = 0;
        struct ip_prefix *subnets;

        n = MIN(n, (size_t)LINKS_MAX);
        for (size_t i = 0; i < n; i++)
                room += links[i].n_subnets;
        subnets = calloc(room + 1, sizeof(*subnets));
        if (!subnets) {
                r->conf.on_warning(r->conf.ctx, "no memory to tell the ring about this node's links");
                return;
        }
        look_for_vanished(r, links, n);
        for (size_t i = 0; i < n; i++) {
                struct meta_link *to = &r->links[i];

                memset(to, 0, sizeof(*to));
                memcpy(to->name, links[i].name, sizeof(to->name));
                memcpy(to->mac, links[i].mac, sizeof(to->mac));
                to->up = is_good(r, &links[i]);
                to->shaky = links[i].up && !to->up;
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
        publish(r);
}

/* Triggers a metadata update for links whose damping delay has expired. */
static void heal_links(struct ring *r)
{
        bool changed = false;

        for (size_t i = 0; i < LINKS_MAX; i++) {
                struct damp *d = &r->damps[i];
                uint64_t now = uv_now(r->loop);

                if (d->name[0] == '\0' || !d->up || d->good_ms == 0)
                        continue;
                if (now < d->good_ms) {
                        soon(r, d->good_ms - now);
                        continue;
                }
                d->good_ms = 0;
                changed = true;
        }
        if (changed)
                r->conf.on_relink(r->conf.ctx);
}

static void on_left(void *ctx)
{
        struct ring *r = ctx;

        if (!r->closing)
                r->left(r->left_ctx);
}

/* Sends a pending leave message once all VIPs are handed over or the deadline has passed. Legacy speakers
 * take over when they receive the message; metallb-c speakers have taken over before that. */
static void say_good_bye(struct ring *r)
{
        uint64_t now = uv_now(r->loop);

        if (r->leave_ms == 0)
                return;
        if (!duty_idle(r->conf.duty) && now < r->leave_ms) {
                soon(r, r->leave_ms - now);
                return;
        }
        r->leave_ms = 0;
        gossip_leave(r->gossip, LEAVE_MS, on_left, r);
}

void ring_after(struct ring *r)
{
        const char *names[WATCH_MAX], *disputed;
        size_t n;

        if (r->closing)
                return;
        if (duty_watch(r->conf.duty, names, WATCH_MAX, &n)) {
                const struct swim_watch w = { names, n, WATCH_MS, WATCH_TIMEOUT_MS, WATCH_PER_S };

                if (gossip_watch(r->gossip, &w) < 0)
                        r->conf.on_warning(r->conf.ctx, "no memory to watch the owners of addresses");
        }
        disputed = duty_disputed(r->conf.duty);
        if (disputed)
                gossip_sync(r->gossip, disputed);
        if (duty_flags(r->conf.duty, &r->flags))
                publish(r);
        say_good_bye(r);
}

/* ---- MAC addresses of legacy speakers ---- */

struct foreign {
        struct ip ip;
        const char *name;
        uint8_t macs[NEIGH_MACS][6];
        size_t n;
};

struct foreigners {
        struct foreign *v;
        size_t n;
};

static void on_neighbour(void *ctx, const struct ip *ip, const uint8_t mac[static 6])
{
        struct foreigners *all = ctx;

        for (size_t i = 0; i < all->n; i++)
                if (ip_equal(&all->v[i].ip, ip) && all->v[i].n < NEIGH_MACS)
                        memcpy(all->v[i].macs[all->v[i].n++], mac, 6);
}

/* Looks up the MAC addresses of legacy speakers in the kernel's neighbor table. Failed lookups are retried
 * later. */
static void look_for_foreigners(struct ring *r)
{
        const struct swim *s = gossip_swim(r->gossip);
        CLEANUP(freep) struct foreign *v = NULL;
        struct foreigners all = { .n = 0 };
        uint64_t now = uv_now(r->loop), again = NEIGH_MS;
        struct swim_member m;

        if (r->neigh_ms == 0)
                return;
        if (now < r->neigh_ms) {
                soon(r, r->neigh_ms - now);
                return;
        }
        all.v = v = calloc(swim_count(s) + 1, sizeof(*v));
        for (size_t i = 0; v && swim_at(s, i, &m); i++)
                if (is_foreign(&m))
                        v[all.n++] = (struct foreign){ .ip = m.at.ip, .name = m.name };
        if (all.n > 0 && ringneigh_read(on_neighbour, &all) == 0)
                for (size_t i = 0; i < all.n; i++)
                        if (duty_macs(r->conf.duty, v[i].name, (const uint8_t(*)[6])v[i].macs, v[i].n) < 0 ||
                                v[i].n == 0)
                                again = NEIGH_SOON_MS;
        r->neigh_ms = v && all.n == 0 ? 0 : now + again;
        if (r->neigh_ms != 0)
                soon(r, again);
}

/* ---- member list for the control loop ---- */

bool ring_is_joined(const struct ring *r)
{
        return gossip_joined(r->gossip);
}

static size_t suspects(const struct ring *r)
{
        const struct swim *s = gossip_swim(r->gossip);
        struct swim_member m;
        size_t n = 0;

        for (size_t i = 0; i < swim_count(s); i++)
                n += swim_at(s, i, &m) && m.status == SWIM_SUSPECT;
        return n;
}

/* Polls the number of suspect members, because memberlist emits no event when a suspicion ends. */
static void look_after_suspects(struct ring *r)
{
        if (r->n_suspects == 0 && !r->members_changed)
                return;
        if (suspects(r) != r->n_suspects) {
                r->n_suspects = suspects(r);
                r->members_changed = true;
        }
        if (r->n_suspects > 0)
                soon(r, SUSPECTS_MS);
}

struct wire_member *ring_members(const struct ring *r, size_t *ret_n)
{
        const struct swim *s = gossip_swim(r->gossip);
        size_t n = r->joined ? swim_count(s) : 0, at = 0, text = 0;
        struct wire_member *all;
        struct swim_member m;
        char *names;

        for (size_t i = 0; i < n; i++)
                text += swim_at(s, i, &m) ? strlen(m.name) + 1 + m.n_meta : 0;
        all = calloc(1, (n + 1) * sizeof(*all) + text);
        if (!all)
                return NULL;
        names = (char *)(all + n + 1);
        for (size_t i = 0; i < n; i++) {
                size_t len;

                if (!swim_at(s, i, &m))
                        continue;
                len = strlen(m.name) + 1;
                memcpy(names, m.name, len);
                all[at++] = (struct wire_member){ .name = names,
                        .ip = m.at.ip,
                        .alive = status_of(m.status) == DUTY_ALIVE,
                        .self = m.self,
                        .suspect = m.status == SWIM_SUSPECT,
                        .left = m.status == SWIM_LEFT,
                        .ours = meta_is_ours(m.meta, m.n_meta),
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
        struct ring *r = container_of(t, struct ring, timer);

        if (r->closing)
                return;
        say_good_bye(r);
        look_for_foreigners(r);
        heal_links(r);
        if (r->begun && !r->joined) {
                r->joined = gossip_joined(r->gossip) || uv_now(r->loop) >= r->begun_ms + JOIN_MS;
                if (!r->joined)
                        soon(r, 20);
        }
        look_after_suspects(r);
        if (r->joined && (r->members_changed || !r->told)) {
                r->told = true;
                r->members_changed = false;
                r->conf.on_members(r->conf.ctx);
        }
}

/* ---- lifecycle ---- */

void ring_begin(struct ring *r)
{
        if (r->begun || r->closing)
                return;
        r->begun = true;
        r->begun_ms = uv_now(r->loop);
        gossip_begin(r->gossip);
        soon(r, 0);
}

void ring_peers(struct ring *r, const struct ip *peers, size_t n)
{
        struct swim_addr *list = calloc(n + 1, sizeof(*list));

        for (size_t i = 0; list && i < n; i++)
                list[i].ip = peers[i];
        if (!list || gossip_peers(r->gossip, list, n) < 0)
                r->conf.on_warning(r->conf.ctx, "no memory for the addresses of other speakers");
        free(list);
        soon(r, 0);
}

void ring_keys(struct ring *r, const struct keyring *keys)
{
        gossip_keys(r->gossip, keys);
}

void ring_leave(struct ring *r, void (*done)(void *ctx), void *ctx)
{
        r->left = done;
        r->left_ctx = ctx;
        r->leave_ms = uv_now(r->loop) + HAND_OVER_MS;
        ring_after(r);
}

static void part_closed(struct ring *r)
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
        part_closed(ctx);
}

static void on_timer_closed(uv_handle_t *h)
{
        part_closed(container_of((uv_timer_t *)h, struct ring, timer));
}

int ring_new(struct ring **ret, uv_loop_t *loop, const struct ring_conf *conf, struct err *e)
{
        struct ring *r = calloc(1, sizeof(*r));
        struct gossip_conf gossip = conf->gossip;
        int code;

        if (!r)
                return err_set(e, -ENOMEM, "no memory");
        r->loop = loop;
        r->conf = *conf;
        gossip.event = on_swim;
        gossip.warning = on_gossip_warning;
        gossip.ctx = r;
        gossip.quiet = true;
        code = gossip_new(&r->gossip, loop, &gossip, e);
        keyring_wipe(&gossip.keys);
        keyring_wipe(&r->conf.gossip.keys); /* The transport keeps its own copy of the keys. */
        if (code < 0) {
                free(r);
                return code;
        }
        (void)uv_timer_init(loop, &r->timer); /* Never fails. */
        r->n_open = 2;
        duty_withhold(conf->duty, uv_now(loop));
        soon(r, 20);
        *ret = r;
        return 0;
}

void ring_close(struct ring *r, void (*closed)(void *ctx), void *ctx)
{
        if (r->closing)
                return;
        r->closing = true;
        r->closed = closed;
        r->closed_ctx = ctx;
        gossip_close(TAKE(r->gossip), on_gossip_closed, r);
        uv_close((uv_handle_t *)&r->timer, on_timer_closed);
}
