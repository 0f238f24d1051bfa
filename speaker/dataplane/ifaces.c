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
#define MTU_MIN           1280
#define NETLINK_DELAY_MS  1000 /* Netlink is expected to report an interface change within this time. */
#define FILTERS_PER_BATCH 8 /* Number of BPF programs attached in one batch. Each takes about 0.2 ms. */

struct engine_iface *engine_find_iface(const struct engine *e, unsigned index)
{
        size_t lo = 0, hi = e->n_ifaces;

        while (lo < hi) {
                size_t mid = lo + (hi - lo) / 2;

                if (e->ifaces[mid]->index == index)
                        return e->ifaces[mid];
                if (e->ifaces[mid]->index < index)
                        lo = mid + 1;
                else
                        hi = mid;
        }
        return NULL;
}

bool engine_has_many_sockets(const struct engine *e)
{
        unsigned n = 0;

        for (size_t i = 0; i < e->n_ifaces; i++)
                n += e->ifaces[i]->family[ENGINE_V4].socket || e->ifaces[i]->family[ENGINE_V6].socket;
        return n > FILTERS_PER_BATCH;
}

/* Attaches filters in small batches, so that hundreds of sockets do not delay replies. Each batch continues
 * where the previous batch stopped, so that every socket is updated even if the filter changes constantly. */
void engine_attach_filters(struct engine *e)
{
        size_t start = e->filter_cursor, all = e->n_ifaces * ENGINE_N_FAMILIES;
        unsigned n = 0;

        for (size_t i = 0; i < all; i++) {
                size_t at = (start + i) % all;
                unsigned f = at % ENGINE_N_FAMILIES;
                struct engine_iface_family *fam = &e->ifaces[at / ENGINE_N_FAMILIES]->family[f];

                if (!fam->socket || fam->filter_gen == e->filter_gen[f])
                        continue;
                e->filter_cursor = at;
                if (n++ == FILTERS_PER_BATCH) {
                        engine_attach_filters_soon(e);
                        return;
                }
                fam->filter_gen = e->filter_gen[f];
                packet_socket_set_filter(fam->socket, &e->filter[f]);
        }
}

/* Adds usable interfaces to the announcement schedule, and removes unusable interfaces. */
void engine_sync_schedule(struct engine *e)
{
        for (size_t i = 0; i < e->n_ifaces; i++) {
                struct engine_iface *iface = e->ifaces[i];

                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++) {
                        struct engine_iface_family *fam = &iface->family[f];
                        bool on = engine_can_send(fam);

                        if (on && (!fam->scheduled || iface->reannounce)) {
                                fam->scheduled = announce_add_iface(
                                                         e->announce, engine_families[f], iface->index) == 0;
                                if (!fam->scheduled)
                                        engine_retry_later(e);
                        } else if (!on && fam->scheduled) {
                                announce_remove_iface(e->announce, engine_families[f], iface->index);
                                fam->scheduled = false;
                        }
                }
                iface->reannounce = false;
        }
        engine_failover_on_ifaces(e);
}

static bool has_vip(const struct engine *e, const struct engine_iface *iface)
{
        for (size_t i = 0; i < iface->link->n_addrs; i++)
                if (desired_find(e->desired, &iface->link->addrs[i].ip))
                        return true;
        return false;
}

static void engine_update_shared_flags(struct engine *e)
{
        unsigned n = 0;

        for (size_t i = 0; i < e->n_ifaces; i++) {
                e->ifaces[i]->shared = segment_is_shared(e->segment, e->ifaces[i]->index);
                n += e->ifaces[i]->shared;
        }
        series_set(e->metrics.shared, n);
}

static void engine_reannounce_on_shared(struct engine *e)
{
        for (size_t i = 0; i < e->n_ifaces; i++)
                e->ifaces[i]->reannounce |= e->ifaces[i]->shared;
}

void engine_segments_changed(struct engine *e)
{
        /* Re-announce on interfaces that shared a LAN before, and on interfaces that share a LAN now. */
        engine_reannounce_on_shared(e);
        engine_update_shared_flags(e);
        engine_reannounce_on_shared(e);
        engine_sync_schedule(e);
        /* Deferred, because the caller may be in the middle of sending an announcement. */
        engine_send_announcements_soon(e);
}

static void copy_identity(struct link_state_iface *out, const struct linktab_link *l)
{
        memcpy(out->name, l->name, sizeof(out->name));
        memcpy(out->mac, l->mac, sizeof(out->mac));
        out->index = l->index;
}

static enum link_state link_state_of(const struct engine_iface_family *fam)
{
        if (!fam->iface->running)
                return LINK_STATE_NO_CARRIER;
        return fam->failed             ? LINK_STATE_NO_SOCKET
                : engine_can_send(fam) ? LINK_STATE_USABLE
                                       : LINK_STATE_UNKNOWN;
}

/* Copies the distinct subnets of the link's addresses to @to, and returns their number. */
static size_t copy_subnets(struct ip_prefix *to, const struct linktab_link *l)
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

static bool has_own_subnet(const struct linktab_link *l)
{
        size_t i = 0;

        while (i < l->n_addrs && ip_is_link_local(&l->addrs[i].ip))
                i++;
        return i < l->n_addrs;
}

static void fill_link_state(
        struct link_state_iface *out, const struct engine_iface *iface, struct ip_prefix **subnet_buf)
{
        copy_identity(out, iface->link);
        out->up = iface->running && !iface->family[ENGINE_V4].failed && !iface->family[ENGINE_V6].failed;
        out->in_vrf = iface->in_vrf;
        out->arp = link_state_of(&iface->family[ENGINE_V4]);
        out->ndp = link_state_of(&iface->family[ENGINE_V6]);
        out->subnets = *subnet_buf;
        out->n_subnets = copy_subnets(*subnet_buf, iface->link);
        *subnet_buf += out->n_subnets;
}

/* Interfaces that have only link-local addresses, typically those of containers and virtual machines, are
 * listed last. They are then the first to be omitted when the node metadata cannot hold every link. */
struct engine_link_list *engine_get_links(const struct engine *e)
{
        const struct linktab *tab = netlink_monitor_table(e->links);
        size_t subnets = 0, n = e->n_ifaces, size;
        struct engine_link_list *list;
        struct ip_prefix *next;

        for (size_t i = 0; i < e->n_ifaces; i++)
                subnets += e->ifaces[i]->link->n_addrs;
        for (size_t i = 0; tab && i < linktab_count(tab); i++)
                n += linktab_bond_may_use_mac(tab, linktab_at(tab, i));
        size = sizeof(*list) + n * sizeof(struct link_state_iface);
        list = calloc(1, size + subnets * sizeof(struct ip_prefix));
        if (!list)
                return NULL;
        list->v = (struct link_state_iface *)(void *)(list + 1);
        next = (struct ip_prefix *)(void *)((char *)list + size);
        for (int own = 1; own >= 0; own--)
                for (size_t i = 0; i < e->n_ifaces; i++)
                        if (has_own_subnet(e->ifaces[i]->link) == own)
                                fill_link_state(&list->v[list->n++], e->ifaces[i], &next);
        list->n_all = list->n;
        for (size_t i = 0; tab && i < linktab_count(tab); i++)
                if (linktab_bond_may_use_mac(tab, linktab_at(tab, i)))
                        copy_identity(&list->v[list->n_all++], linktab_at(tab, i));
        return list;
}

static bool link_lists_equal(const struct engine_link_list *a, const struct engine_link_list *b)
{
        if (a->n != b->n || a->n_all != b->n_all)
                return false;
        for (size_t i = 0; i < a->n_all; i++) {
                const struct link_state_iface *x = &a->v[i], *y = &b->v[i];

                if (strcmp(x->name, y->name) != 0 || !eth_mac_equal(x->mac, y->mac) || x->index != y->index ||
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
static void engine_report_links_if_changed(struct engine *e)
{
        struct engine_link_list *now = engine_get_links(e);

        if (!now) {
                engine_retry_later(e);
                return;
        }
        if (e->reported_links && link_lists_equal(e->reported_links, now)) {
                free(now);
                return;
        }
        free(e->reported_links);
        e->reported_links = now;
        engine_advertise_links(e);
        e->conf.on_links(e->conf.ctx);
}

static void on_frame(void *ctx, const uint8_t *frame, size_t len, uint64_t at_ns)
{
        struct engine_iface_family *fam = ctx;

        engine_handle_frame(fam->iface, (unsigned)(fam - fam->iface->family), frame, len, at_ns);
}

static void on_socket_state(void *ctx, bool open, const char *message)
{
        struct engine_iface_family *fam = ctx;
        struct engine *e = fam->iface->engine;

        fam->failed = message != NULL;
        if (!open && !message)
                series_add(e->metrics.reopened, 1);
        if (message)
                engine_warn(e, message);
        engine_sync_schedule(e);
        engine_report_links_if_changed(e);
        engine_send_announcements(e);
}

/* Returns the capture buffer size for a new socket. The total is limited: with few interfaces each socket
 * gets enough room for a flood, and with hundreds each gets little. */
static uint32_t ring_buffer_bytes(const struct engine *e)
{
        return e->n_ifaces <= 8 ? 128 << 10 : e->n_ifaces <= 32 ? 64 << 10 : 16 << 10;
}

static void set_socket_wanted(struct engine_iface_family *fam, unsigned f, bool want)
{
        struct engine_iface *iface = fam->iface;
        struct engine *e = iface->engine;
        struct packet_socket_conf conf = {
                .batcher = &e->batcher,
                .name = iface->name,
                .ifindex = iface->index,
                .family = engine_families[f],
                .buffer_bytes = ring_buffer_bytes(e),
                .filter = &e->filter[f],
                .on_frame = on_frame,
                .on_state = on_socket_state,
                .ctx = fam,
        };

        if (want && !fam->socket) {
                if (packet_socket_new(&fam->socket, e->loop, &conf) < 0) {
                        engine_retry_later(e);
                        return;
                }
                fam->filter_gen = e->filter_gen[f];
                e->groups_dirty |= f == ENGINE_V6;
                e->n_open++;
        } else if (!want && fam->socket) {
                packet_socket_close(TAKE(fam->socket), engine_on_child_closed, e);
                fam->failed = false;
        }
}

static bool needs_socket(const struct engine *e, const struct engine_iface *iface, unsigned f)
{
        for (size_t i = 0; i < e->desired->n && e->n_vips[f] > 0; i++)
                if (engine_family_index(&e->desired->vips[i].ip) == f &&
                        engine_vip_allows_iface(&e->desired->vips[i], iface))
                        return true;
        return false;
}

static void iface_remove(struct engine *e, size_t at)
{
        struct engine_iface *iface = e->ifaces[at];

        for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++) {
                if (iface->family[f].scheduled)
                        announce_remove_iface(e->announce, engine_families[f], iface->index);
                set_socket_wanted(&iface->family[f], f, false);
        }
        if (segment_reset(e->segment, iface->index))
                engine_reannounce_on_shared(e);
        dataplane_metrics_link(&e->metrics, iface->name, false, false);
        free(iface);
        e->groups_dirty = true;
        e->n_ifaces--;
        memmove(e->ifaces + at, e->ifaces + at + 1, (e->n_ifaces - at) * sizeof(struct engine_iface *));
}

static int iface_new(struct engine *e, const struct linktab_link *l, struct engine_iface **ret)
{
        size_t at = e->n_ifaces;
        struct engine_iface *iface;

        if (e->n_ifaces == e->cap_ifaces) {
                size_t cap = e->cap_ifaces ? e->cap_ifaces * 2 : 8;
                struct engine_iface **v = realloc(e->ifaces, cap * sizeof(struct engine_iface *));

                if (!v)
                        return -ENOMEM;
                e->ifaces = v;
                e->cap_ifaces = cap;
        }
        iface = calloc(1, sizeof(*iface));
        if (!iface)
                return -ENOMEM;
        iface->engine = e;
        iface->index = l->index;
        for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++)
                iface->family[f].iface = iface;
        while (at > 0 && e->ifaces[at - 1]->index > l->index)
                at--;
        memmove(e->ifaces + at + 1, e->ifaces + at, (e->n_ifaces - at) * sizeof(struct engine_iface *));
        e->ifaces[at] = iface;
        e->n_ifaces++;
        *ret = iface;
        return 0;
}

static void iface_update(struct engine *e, struct engine_iface *iface, const struct linktab_link *l)
{
        bool renamed = strcmp(iface->name, l->name) != 0, mac_changed = !eth_mac_equal(iface->mac, l->mac);
        bool running = linktab_link_is_running(l);

        iface->link = l;
        iface->in_vrf = l->in_vrf;
        if (renamed) {
                if (iface->name[0] != '\0')
                        dataplane_metrics_link(&e->metrics, iface->name, false, false);
                memcpy(iface->name, l->name, sizeof(iface->name));
                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++)
                        if (iface->family[f].socket)
                                packet_socket_rename(iface->family[f].socket, iface->name);
        }
        memcpy(iface->mac, l->mac, sizeof(iface->mac));
        if ((mac_changed || running != iface->running) && segment_reset(e->segment, iface->index))
                engine_reannounce_on_shared(e);
        iface->reannounce |= renamed || mac_changed || iface->reannounce_gen != l->notify_seq;
        iface->reannounce_gen = l->notify_seq;
        if ((running && !iface->running) || (l->mtu >= MTU_MIN && iface->mtu < MTU_MIN)) {
                iface->groups_gen++;
                e->groups_dirty = true;
        }
        e->groups_dirty |= renamed;
        iface->running = running;
        iface->mtu = l->mtu;
        if (l->l2_parent != 0)
                (void)segment_record_stacked(e->segment, iface->index, l->l2_parent);
        dataplane_metrics_link(&e->metrics, iface->name, true, running);
}

void engine_on_groups_result(void *ctx, size_t n_failed, int code)
{
        struct engine *e = ctx;
        uint64_t now = uv_now(e->loop);
        char message[160];

        if (n_failed == 0 || e->groups_failed == 0)
                e->groups_failed_ms = now;
        e->groups_failed = n_failed; /* The housekeeping timer retries the failed joins. */
        if (n_failed == 0 || e->closing)
                return;
        /* Do not warn yet. The interface was probably removed or lost IPv6, and the netlink notification is
         * still on its way. */
        if ((code == -ENODEV || code == -EINVAL) && now - e->groups_failed_ms < NETLINK_DELAY_MS)
                return;
        (void)snprintf(message, sizeof(message), "IPv6 multicast groups that could not be joined: %zu (%s)",
                n_failed, err_name(code));
        engine_warn(e, message);
}

void engine_sync_groups(struct engine *e)
{
        struct mcast_membership *v;
        size_t room = 0, n = 0;

        if (!e->groups_dirty)
                return;
        for (size_t i = 0; i < e->n_ifaces; i++)
                room += e->ifaces[i]->family[ENGINE_V6].socket ? e->n_vips[ENGINE_V6] : 0;
        v = calloc(room + 1, sizeof(*v));
        if (!v) {
                engine_retry_later(e);
                return;
        }
        for (size_t i = 0; i < e->n_ifaces; i++) {
                const struct engine_iface *iface = e->ifaces[i];

                for (size_t k = 0; iface->family[ENGINE_V6].socket && k < e->desired->n; k++) {
                        const struct desired_vip *vip = &e->desired->vips[k];

                        if (vip->ip.family == IP_V6 && (e->vips[k].answering || e->vips[k].in_top_two) &&
                                engine_vip_allows_iface(vip, iface))
                                v[n++] = (struct mcast_membership){ iface->index, iface->groups_gen,
                                        ndp_solicited_node_group(&vip->ip) };
                }
        }
        e->groups_dirty = false;
        mcast_sync(e->groups, v, n);
}

/* True if the interface matches the exclusion list. The result is cached, because pattern matching is slow
 * and a busy node has hundreds of interfaces that come and go. */
static bool is_excluded(struct engine *e, const struct linktab_link *l)
{
        struct engine_exclude_cache_entry *k = &e->exclude_cache[l->index % ARRAY_LEN(e->exclude_cache)];

        if (k->index != l->index || strcmp(k->name, l->name) != 0) {
                k->index = l->index;
                memcpy(k->name, l->name, sizeof(k->name));
                k->excluded = exclude_matches(e->exclude, l->name);
        }
        return k->excluded;
}

static bool is_usable(struct engine *e, const struct linktab_link *l)
{
        return linktab_link_can_announce(l) && linktab_link_is_up(l) && (l->master == 0 || l->in_vrf) &&
                !is_excluded(e, l);
}

/* Creates an entry for each usable link in @tab, and removes all other entries. */
static void match_ifaces(struct engine *e, const struct linktab *tab)
{
        for (size_t i = 0; i < e->n_ifaces; i++)
                e->ifaces[i]->seen = false;
        for (size_t i = 0; i < linktab_count(tab); i++) {
                const struct linktab_link *l = linktab_at(tab, i);
                struct engine_iface *iface;

                if (!is_usable(e, l))
                        continue;
                iface = engine_find_iface(e, l->index);
                if (!iface && iface_new(e, l, &iface) < 0)
                        engine_retry_later(e);
                else
                        iface->seen = true;
        }
        for (size_t i = e->n_ifaces; i-- > 0;)
                if (!e->ifaces[i]->seen)
                        iface_remove(e, i);
}

static void warn_if_idle(struct engine *e)
{
        bool idle = e->n_ifaces == 0 && e->desired->n > 0;

        if (idle && !e->warned_idle)
                e->conf.on_warning(e->conf.ctx, "no usable network interface: nothing can be announced");
        e->warned_idle = idle;
}

void engine_sync_ifaces(struct engine *e)
{
        const struct linktab *tab = netlink_monitor_table(e->links);

        if (!tab) /* The first netlink dump is incomplete. Its completion calls this function again. */
                return;
        e->sync_again = false;
        match_ifaces(e, tab);
        segment_clear_stacked(e->segment);
        for (size_t i = 0; i < e->n_ifaces; i++)
                iface_update(e, e->ifaces[i], linktab_find(tab, e->ifaces[i]->index));
        engine_update_shared_flags(e);
        for (size_t i = 0; i < e->n_ifaces; i++) {
                e->ifaces[i]->has_vip = has_vip(e, e->ifaces[i]);
                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++) {
                        struct engine_iface_family *fam = &e->ifaces[i]->family[f];

                        /* No frames arrive without a carrier, so a new socket waits for the carrier. An
                         * existing socket stays open. */
                        set_socket_wanted(fam, f,
                                (fam->socket || fam->iface->running) && needs_socket(e, fam->iface, f));
                }
        }
        if (engine_has_many_sockets(e) != e->pass_all_requests)
                engine_rebuild_filters(e);
        engine_sync_schedule(e);
        engine_attach_filters(e);
        engine_sync_groups(e);
        warn_if_idle(e);
        engine_report_links_if_changed(e);
        engine_send_announcements(e);
}

void engine_close_sockets(struct engine *e)
{
        for (size_t i = 0; i < e->n_ifaces; i++)
                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++)
                        set_socket_wanted(&e->ifaces[i]->family[f], f, false);
}
