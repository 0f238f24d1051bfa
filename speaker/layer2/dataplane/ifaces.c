/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the interfaces that the engine uses, and their packet sockets. The logic is level-triggered:
 * whatever the trigger, engine_sync_ifaces() compares the engine's interfaces and sockets with what the link
 * table and the desired set require, and corrects the difference. */
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "speaker/layer2/dataplane/internal.h"
#include "speaker/layer2/net/eth.h"

/* An interface with a smaller MTU has no IPv6 and no multicast groups (RFC 8200 section 5). */
#define MTU_MIN 1280

static bool has_vip(const struct engine *e, const struct engine_iface *iface)
{
        for (size_t i = 0; i < iface->link->n_addrs; i++)
                if (desired_find(e->desired, &iface->link->addrs[i].ip))
                        return true;
        return false;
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

/* Returns the capture buffer size for a new socket. The total over all sockets is limited: with few
 * interfaces each socket gets enough room for a flood, and with hundreds each gets little. */
static uint32_t ring_buffer_bytes(const struct engine *e)
{
        if (e->n_ifaces <= 8)
                return 128 << 10;
        if (e->n_ifaces <= 32)
                return 64 << 10;
        return 16 << 10;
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
                fam->socket = packet_socket_new(e->loop, &conf);
                fam->filter_gen = e->filter_gen[f];
                e->groups_dirty |= f == ENGINE_V6;
        } else if (!want && fam->socket) {
                packet_socket_close(TAKE(fam->socket), closer_unref, closer_ref(&e->closer));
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

static struct engine_iface *iface_new(struct engine *e, const struct linktab_link *l)
{
        size_t at = e->n_ifaces;
        struct engine_iface *iface;

        ARRAY_RESERVE(e->ifaces, e->cap_ifaces, e->n_ifaces + 1);
        iface = xcalloc(1, sizeof(*iface));
        iface->engine = e;
        iface->index = l->index;
        for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++)
                iface->family[f].iface = iface;
        while (at > 0 && e->ifaces[at - 1]->index > l->index)
                at--;
        assert(at == 0 || e->ifaces[at - 1]->index < l->index); /* Sorted, without duplicates. */
        memmove(e->ifaces + at + 1, e->ifaces + at, (e->n_ifaces - at) * sizeof(struct engine_iface *));
        e->ifaces[at] = iface;
        e->n_ifaces++;
        return iface;
}

static void iface_update(struct engine *e, struct engine_iface *iface, const struct linktab_link *l)
{
        bool renamed = strcmp(iface->name, l->name) != 0, mac_changed = !eth_mac_equal(iface->mac, l->mac);
        bool running = linktab_link_is_running(l);

        assert(l->index == iface->index);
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

/* Creates a struct engine_iface for each usable link in @tab, and removes those of all other links. */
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
                if (!iface)
                        iface = iface_new(e, l);
                iface->seen = true;
        }
        for (size_t i = e->n_ifaces; i-- > 0;)
                if (!e->ifaces[i]->seen)
                        iface_remove(e, i);
}

static void warn_if_idle(struct engine *e)
{
        static const char message[] = "no usable network interface, so nothing is announced; check that an "
                                      "Ethernet interface is up and not excluded";
        bool idle = e->n_ifaces == 0 && e->desired->n > 0;

        if (idle && !e->warned_idle)
                engine_emit(e, (struct dataplane_event){ .type = DATAPLANE_WARNING, .message = message });
        e->warned_idle = idle;
}

void engine_sync_ifaces(struct engine *e)
{
        const struct linktab *tab = netlink_monitor_table(e->links);

        assert(!e->closer.closing); /* A socket opened now would never be closed. */
        if (!tab) /* The first netlink dump is incomplete. Its completion calls this function again. */
                return;
        match_ifaces(e, tab);
        segment_clear_stacked(e->segment);
        for (size_t i = 0; i < e->n_ifaces; i++)
                iface_update(e, e->ifaces[i], linktab_find(tab, e->ifaces[i]->index));
        engine_update_shared_flags(e);
        for (size_t i = 0; i < e->n_ifaces; i++) {
                e->ifaces[i]->has_vip = has_vip(e, e->ifaces[i]);
                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++) {
                        struct engine_iface_family *fam = &e->ifaces[i]->family[f];

                        /* No frames arrive without a carrier, so a socket is opened only when the link has a
                         * carrier. An existing socket stays open. */
                        set_socket_wanted(fam, f,
                                (fam->socket || fam->iface->running) && needs_socket(e, fam->iface, f));
                }
        }
        engine_set_reach_wanted(e, e->desired->n > 0);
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
        engine_set_reach_wanted(e, false);
        for (size_t i = 0; i < e->n_ifaces; i++)
                for (unsigned f = 0; f < ENGINE_N_FAMILIES; f++)
                        set_socket_wanted(&e->ifaces[i]->family[f], f, false);
}
