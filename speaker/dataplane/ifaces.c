/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the interfaces that the engine uses: their packet sockets, their entries in the announcement
 * schedule, and their multicast group memberships. The logic is level-triggered: whatever the trigger,
 * engine_sync_ifaces() compares the desired state with the actual state and corrects the difference. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/dataplane/internal.h"
#include "speaker/net/eth.h"
#include "speaker/net/ndp.h"

/* An interface with a smaller MTU has no IPv6 and no multicast groups (RFC 8200 section 5). */
#define MTU_MIN 1280
#define NEWS_MS 1000 /* Netlink is expected to report an interface change within this time. */
#define FILTERS 8 /* Number of BPF programs attached in one batch. Each takes about 0.2 ms. */

struct port *engine_port(const struct engine *e, unsigned index)
{
        size_t lo = 0, hi = e->n_ports;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (e->ports[mid]->index == index)
                        return e->ports[mid];
                if (e->ports[mid]->index < index)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return NULL;
}

bool ports_are_many(const struct engine *e)
{
        unsigned n = 0;

        for (size_t i = 0; i < e->n_ports; i++)
                n += e->ports[i]->side[V4].responder || e->ports[i]->side[V6].responder;
        return n > FILTERS;
}

/* Attaches filters in small batches, so that hundreds of sockets do not delay replies. Each batch continues
 * where the previous batch stopped, so that every socket is updated even if the filter changes constantly. */
void ports_filters(struct engine *e)
{
        size_t begun = e->filter_at, all = e->n_ports * FAMILIES;
        unsigned n = 0;

        for (size_t i = 0; i < all; i++) {
                size_t at = (begun + i) % all;
                unsigned f = at % FAMILIES;
                struct side *s = &e->ports[at / FAMILIES]->side[f];

                if (!s->responder || s->filter_gen == e->filter_gen[f])
                        continue;
                e->filter_at = at;
                if (n++ == FILTERS) {
                        engine_soon(e);
                        return;
                }
                s->filter_gen = e->filter_gen[f];
                responder_filter(s->responder, &e->filter[f]);
        }
}

/* Adds usable interfaces to the announcement schedule, and removes unusable interfaces. */
void ports_announce(struct engine *e)
{
        for (size_t i = 0; i < e->n_ports; i++) {
                struct port *p = e->ports[i];

                for (unsigned f = 0; f < FAMILIES; f++) {
                        struct side *s = &p->side[f];
                        bool on = side_speaks(s);

                        if (on && (!s->announced || p->burst)) {
                                s->announced = announce_port(e->announce, engine_families[f], p->index) == 0;
                                if (!s->announced)
                                        engine_again(e);
                        } else if (!on && s->announced) {
                                announce_port_gone(e->announce, engine_families[f], p->index);
                                s->announced = false;
                        }
                }
                p->burst = false;
        }
        duties_ports(e);
}

static bool has_vip(const struct engine *e, const struct port *p)
{
        for (size_t i = 0; i < p->link->n_addrs; i++)
                if (desired_find(e->desired, &p->link->addrs[i].ip))
                        return true;
        return false;
}

static void note_shared(struct engine *e)
{
        unsigned n = 0;

        for (size_t i = 0; i < e->n_ports; i++) {
                e->ports[i]->shared = segment_is_shared(e->segment, e->ports[i]->index);
                n += e->ports[i]->shared;
        }
        series_set(e->stat.shared, n);
}

static void burst_shared(struct engine *e)
{
        for (size_t i = 0; i < e->n_ports; i++)
                e->ports[i]->burst |= e->ports[i]->shared;
}

void engine_segments_changed(struct engine *e)
{
        /* Re-announce on interfaces that shared a LAN before, and on interfaces that share a LAN now. */
        burst_shared(e);
        note_shared(e);
        burst_shared(e);
        ports_announce(e);
        /* Deferred, because the caller may be in the middle of sending an announcement. */
        engine_pump_soon(e);
}

static void copy_name(struct wire_link *w, const struct link *l)
{
        memcpy(w->name, l->name, sizeof(w->name));
        memcpy(w->mac, l->mac, sizeof(w->mac));
        w->index = l->index;
}

static enum voice voice(const struct side *s)
{
        if (!s->port->running)
                return VOICE_NO_CARRIER;
        return s->failed ? VOICE_NO_SOCKET : side_speaks(s) ? VOICE_HEARD : VOICE_UNKNOWN;
}

/* Copies the distinct subnets of the link's addresses to @to, and returns their number. */
static size_t put_subnets(struct ip_prefix *to, const struct link *l)
{
        size_t n = 0;

        for (size_t i = 0; i < l->n_addrs; i++) {
                size_t k = 0;

                while (k < n && memcmp(&to[k], &l->addrs[i].subnet, sizeof(*to)) != 0)
                        k++;
                if (k == n)
                        to[n++] = l->addrs[i].subnet;
        }
        return n;
}

static bool has_own_subnet(const struct link *l)
{
        size_t i = 0;

        while (i < l->n_addrs && ip_is_link_local(&l->addrs[i].ip))
                i++;
        return i < l->n_addrs;
}

static void put_port(struct wire_link *w, const struct port *p, struct ip_prefix **room)
{
        copy_name(w, p->link);
        w->up = p->running && !p->side[V4].failed && !p->side[V6].failed;
        w->in_vrf = p->in_vrf;
        w->arp = voice(&p->side[V4]);
        w->ndp = voice(&p->side[V6]);
        w->subnets = *room;
        w->n_subnets = put_subnets(*room, p->link);
        *room += w->n_subnets;
}

/* Interfaces that have only link-local addresses, typically those of containers and virtual machines, are
 * listed last. They are then the first to be omitted when the node metadata cannot hold every link. */
struct engine_view *engine_links(const struct engine *e)
{
        const struct linktab *tab = links_table(e->links);
        size_t subnets = 0, n = e->n_ports, size;
        struct engine_view *view;
        struct ip_prefix *next;

        for (size_t i = 0; i < e->n_ports; i++)
                subnets += e->ports[i]->link->n_addrs;
        for (size_t i = 0; tab && i < linktab_count(tab); i++)
                n += linktab_lends_mac(tab, linktab_at(tab, i));
        size = sizeof(*view) + n * sizeof(struct wire_link);
        view = calloc(1, size + subnets * sizeof(struct ip_prefix));
        if (!view)
                return NULL;
        view->v = (struct wire_link *)(void *)(view + 1);
        next = (struct ip_prefix *)(void *)((char *)view + size);
        for (int own = 1; own >= 0; own--)
                for (size_t i = 0; i < e->n_ports; i++)
                        if (has_own_subnet(e->ports[i]->link) == own)
                                put_port(&view->v[view->n++], e->ports[i], &next);
        view->n_all = view->n;
        for (size_t i = 0; tab && i < linktab_count(tab); i++)
                if (linktab_lends_mac(tab, linktab_at(tab, i)))
                        copy_name(&view->v[view->n_all++], linktab_at(tab, i));
        return view;
}

static bool view_equal(const struct engine_view *a, const struct engine_view *b)
{
        if (a->n != b->n || a->n_all != b->n_all)
                return false;
        for (size_t i = 0; i < a->n_all; i++) {
                const struct wire_link *x = &a->v[i], *y = &b->v[i];

                if (strcmp(x->name, y->name) != 0 || !mac_equal(x->mac, y->mac) || x->index != y->index ||
                        x->up != y->up || x->in_vrf != y->in_vrf || x->arp != y->arp || x->ndp != y->ndp ||
                        x->n_subnets != y->n_subnets)
                        return false;
                for (size_t k = 0; k < x->n_subnets; k++)
                        if (x->subnets[k].len != y->subnets[k].len ||
                                !ip_equal(&x->subnets[k].ip, &y->subnets[k].ip))
                                return false;
        }
        return true;
}

/* Notifies memberlist and the on_links callback if the interfaces differ from the last report. */
static void report(struct engine *e)
{
        struct engine_view *now = engine_links(e);

        if (!now) {
                engine_again(e);
                return;
        }
        if (e->view && view_equal(e->view, now)) {
                free(now);
                return;
        }
        free(e->view);
        e->view = now;
        duties_links(e);
        e->conf.on_links(e->conf.ctx);
}

static void on_frame(void *ctx, const uint8_t *frame, size_t len, uint64_t at_ns)
{
        struct side *s = ctx;

        answer_frame(s->port, (unsigned)(s - s->port->side), frame, len, at_ns);
}

static void on_state(void *ctx, bool open, const char *words)
{
        struct side *s = ctx;
        struct engine *e = s->port->engine;

        s->failed = words != NULL;
        if (!open && !words)
                series_add(e->stat.reopened, 1);
        if (words)
                engine_warn(e, words);
        ports_announce(e);
        report(e);
        engine_pump(e);
}

/* Returns the capture buffer size for a new socket. The total is limited: with few interfaces each socket
 * gets enough room for a flood, and with hundreds each gets little. */
static uint32_t ring_bytes(const struct engine *e)
{
        return e->n_ports <= 8 ? 128 << 10 : e->n_ports <= 32 ? 64 << 10 : 16 << 10;
}

static void side_want(struct side *s, unsigned f, bool want)
{
        struct port *p = s->port;
        struct engine *e = p->engine;
        struct responder_conf conf = {
                .gate = &e->gate,
                .name = p->name,
                .ifindex = p->index,
                .family = engine_families[f],
                .ring_bytes = ring_bytes(e),
                .filter = &e->filter[f],
                .on_frame = on_frame,
                .on_state = on_state,
                .ctx = s,
        };

        if (want && !s->responder) {
                if (responder_new(&s->responder, e->loop, &conf) < 0) {
                        engine_again(e);
                        return;
                }
                s->filter_gen = e->filter_gen[f];
                e->groups_dirty |= f == V6;
                e->n_open++;
        } else if (!want && s->responder) {
                responder_close(TAKE(s->responder), engine_part_closed, e);
                s->failed = false;
        }
}

static bool wanted(const struct engine *e, const struct port *p, unsigned f)
{
        for (size_t i = 0; i < e->desired->n && e->n_vips[f] > 0; i++)
                if (side_of(&e->desired->vips[i].ip) == f && engine_allows(&e->desired->vips[i], p))
                        return true;
        return false;
}

static void port_gone(struct engine *e, size_t at)
{
        struct port *p = e->ports[at];

        for (unsigned f = 0; f < FAMILIES; f++) {
                if (p->side[f].announced)
                        announce_port_gone(e->announce, engine_families[f], p->index);
                side_want(&p->side[f], f, false);
        }
        if (segment_reset(e->segment, p->index))
                burst_shared(e);
        wirestat_link(&e->stat, p->name, false, false);
        free(p);
        e->groups_dirty = true;
        e->n_ports--;
        memmove(e->ports + at, e->ports + at + 1, (e->n_ports - at) * sizeof(struct port *));
}

static int port_new(struct engine *e, const struct link *l, struct port **ret)
{
        size_t at = e->n_ports;
        struct port *p;

        if (e->n_ports == e->cap_ports) {
                size_t cap = e->cap_ports ? e->cap_ports * 2 : 8;
                struct port **v = realloc(e->ports, cap * sizeof(struct port *));

                if (!v)
                        return -ENOMEM;
                e->ports = v;
                e->cap_ports = cap;
        }
        p = calloc(1, sizeof(*p));
        if (!p)
                return -ENOMEM;
        p->engine = e;
        p->index = l->index;
        for (unsigned f = 0; f < FAMILIES; f++)
                p->side[f].port = p;
        while (at > 0 && e->ports[at - 1]->index > l->index)
                at--;
        memmove(e->ports + at + 1, e->ports + at, (e->n_ports - at) * sizeof(struct port *));
        e->ports[at] = p;
        e->n_ports++;
        *ret = p;
        return 0;
}

static void port_update(struct engine *e, struct port *p, const struct link *l)
{
        bool renamed = strcmp(p->name, l->name) != 0, moved = !mac_equal(p->mac, l->mac);
        bool running = link_is_running(l);

        p->link = l;
        p->in_vrf = l->in_vrf;
        if (renamed) {
                if (p->name[0] != '\0')
                        wirestat_link(&e->stat, p->name, false, false);
                memcpy(p->name, l->name, sizeof(p->name));
                for (unsigned f = 0; f < FAMILIES; f++)
                        if (p->side[f].responder)
                                responder_rename(p->side[f].responder, p->name);
        }
        memcpy(p->mac, l->mac, sizeof(p->mac));
        if ((moved || running != p->running) && segment_reset(e->segment, p->index))
                burst_shared(e);
        p->burst |= renamed || moved || p->stirred != l->stirred;
        p->stirred = l->stirred;
        if ((running && !p->running) || (l->mtu >= MTU_MIN && p->mtu < MTU_MIN)) {
                p->generation++;
                e->groups_dirty = true;
        }
        e->groups_dirty |= renamed;
        p->running = running;
        p->mtu = l->mtu;
        if (l->parent != 0)
                (void)segment_stacked(e->segment, p->index, l->parent);
        wirestat_link(&e->stat, p->name, true, running);
}

void ports_on_groups(void *ctx, size_t n_failed, int code)
{
        struct engine *e = ctx;
        uint64_t now = uv_now(e->loop);
        char words[160];

        if (n_failed == 0 || e->groups_failed == 0)
                e->groups_refused_ms = now;
        e->groups_failed = n_failed; /* The housekeeping timer retries the failed joins. */
        if (n_failed == 0 || e->closing)
                return;
        /* Do not warn yet. The interface was probably removed or lost IPv6, and the netlink notification is
         * still on its way. */
        if ((code == -ENODEV || code == -EINVAL) && now - e->groups_refused_ms < NEWS_MS)
                return;
        (void)snprintf(words, sizeof(words), "IPv6 multicast groups that could not be joined: %zu (%s)",
                n_failed, err_name(code));
        engine_warn(e, words);
}

void ports_groups(struct engine *e)
{
        struct membership *v;
        size_t room = 0, n = 0;

        if (!e->groups_dirty)
                return;
        for (size_t i = 0; i < e->n_ports; i++)
                room += e->ports[i]->side[V6].responder ? e->n_vips[V6] : 0;
        v = calloc(room + 1, sizeof(*v));
        if (!v) {
                engine_again(e);
                return;
        }
        for (size_t i = 0; i < e->n_ports; i++) {
                const struct port *p = e->ports[i];

                for (size_t k = 0; p->side[V6].responder && k < e->desired->n; k++) {
                        const struct desired_vip *vip = &e->desired->vips[k];

                        if (vip->ip.family == IP_V6 && (e->vips[k].own || e->vips[k].near) &&
                                engine_allows(vip, p))
                                v[n++] = (struct membership){ p->index, p->generation, ndp_group(&vip->ip) };
                }
        }
        e->groups_dirty = false;
        groups_sync(e->groups, v, n);
}

/* True if the interface matches the exclusion list. The result is cached, because pattern matching is slow
 * and a busy node has hundreds of interfaces that come and go. */
static bool excluded(struct engine *e, const struct link *l)
{
        struct known *k = &e->known[l->index % ARRAY_LEN(e->known)];

        if (k->index != l->index || strcmp(k->name, l->name) != 0) {
                k->index = l->index;
                memcpy(k->name, l->name, sizeof(k->name));
                k->excluded = exclude_matches(e->exclude, l->name);
        }
        return k->excluded;
}

static bool usable(struct engine *e, const struct link *l)
{
        return link_speaks(l) && link_is_up(l) && (l->master == 0 || l->in_vrf) && !excluded(e, l);
}

/* Creates an entry for each usable link in @tab, and removes all other entries. */
static void match_ports(struct engine *e, const struct linktab *tab)
{
        for (size_t i = 0; i < e->n_ports; i++)
                e->ports[i]->seen = false;
        for (size_t i = 0; i < linktab_count(tab); i++) {
                const struct link *l = linktab_at(tab, i);
                struct port *p;

                if (!usable(e, l))
                        continue;
                p = engine_port(e, l->index);
                if (!p && port_new(e, l, &p) < 0)
                        engine_again(e);
                else
                        p->seen = true;
        }
        for (size_t i = e->n_ports; i-- > 0;)
                if (!e->ports[i]->seen)
                        port_gone(e, i);
}

static void warn_if_idle(struct engine *e)
{
        bool idle = e->n_ports == 0 && e->desired->n > 0;

        if (idle && !e->warned_idle)
                e->conf.on_warning(e->conf.ctx, "no usable network interface: nothing can be announced");
        e->warned_idle = idle;
}

void ports_sync(struct engine *e)
{
        const struct linktab *tab = links_table(e->links);

        if (!tab) /* The first netlink dump is incomplete. Its completion calls this function again. */
                return;
        e->sync_again = false;
        match_ports(e, tab);
        segment_unstack(e->segment);
        for (size_t i = 0; i < e->n_ports; i++)
                port_update(e, e->ports[i], linktab_find(tab, e->ports[i]->index));
        note_shared(e);
        for (size_t i = 0; i < e->n_ports; i++) {
                e->ports[i]->has_vip = has_vip(e, e->ports[i]);
                for (unsigned f = 0; f < FAMILIES; f++) {
                        struct side *s = &e->ports[i]->side[f];

                        /* No frames arrive without a carrier, so a new socket waits for the carrier. An
                         * existing socket stays open. */
                        side_want(s, f, (s->responder || s->port->running) && wanted(e, s->port, f));
                }
        }
        if (ports_are_many(e) != e->wide)
                engine_filters(e);
        ports_announce(e);
        ports_filters(e);
        ports_groups(e);
        warn_if_idle(e);
        report(e);
        engine_pump(e);
}

void ports_close(struct engine *e)
{
        for (size_t i = 0; i < e->n_ports; i++)
                for (unsigned f = 0; f < FAMILIES; f++)
                        side_want(&e->ports[i]->side[f], f, false);
}
