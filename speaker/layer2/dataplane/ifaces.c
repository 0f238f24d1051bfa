/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the table of interfaces and their packet sockets. The logic is level-triggered: whatever the trigger, the
 * table is compared with what the link table and the desired set require, and the difference is corrected. */
#include "speaker/layer2/dataplane/ifaces.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "speaker/layer2/net/eth.h"

/* An interface with a smaller MTU has no IPv6 and no multicast groups (RFC 8200 section 5). */
constexpr int MTU_MIN = 1280;

constexpr int MAIN_IFACES_MAX = 8;

/* ---- interfaces that share a LAN ---- */

static void update_shared_flags(struct dataplane_ifaces *t)
{
        unsigned n = 0;

        for (size_t i = 0; i < t->n; i++) {
                t->v[i]->shared = segment_is_shared(t->segment, t->v[i]->index);
                n += t->v[i]->shared;
        }
        series_set(t->metrics->shared, n);
}

static void reannounce_on_shared(struct dataplane_ifaces *t)
{
        for (size_t i = 0; i < t->n; i++)
                t->v[i]->reannounce |= t->v[i]->shared;
}

void ifaces_on_segments_changed(struct dataplane_ifaces *t)
{
        /* Re-announce on interfaces that shared a LAN before, and on interfaces that share a LAN now. */
        reannounce_on_shared(t);
        update_shared_flags(t);
        reannounce_on_shared(t);
        ifaces_list_routes(t);
        t->segments_changed = true;
}

/* ---- sockets ---- */

static void on_frame(void *ctx, const uint8_t *frame, size_t len, uint64_t at_ns)
{
        struct dataplane_iface_family *fam = ctx;
        const struct dataplane_ifaces *t = fam->iface->table;

        t->on_frame(t->ctx, fam, frame, len, at_ns);
}

static void on_socket_state(void *ctx, bool open, const char *message)
{
        struct dataplane_iface_family *fam = ctx;
        struct dataplane_ifaces *t = fam->iface->table;

        fam->failed = message != nullptr;
        if (!open && !message)
                series_add(t->metrics->reopened, 1);
        if (message)
                events_warn(t->events, message);
        t->on_socket(t->ctx);
}

/* True if @iface is one of the few on which clients are to be expected. */
static bool is_main_iface(const struct dataplane_iface *iface)
{
        const struct dataplane_ifaces *t = iface->table;
        size_t n = 0;

        for (size_t i = 0; i < t->n; i++)
                n += linktab_has_own_subnet(t->v[i]->link);
        return linktab_has_own_subnet(iface->link) && n <= MAIN_IFACES_MAX;
}

/* Returns the capture buffer size for a new socket. A main interface holds over 1,000 requests, which may arrive while
 * the process is paused. The total for the others is limited: with hundreds of interfaces, each gets little. */
static uint32_t ring_buffer_bytes(const struct dataplane_iface *iface, unsigned f)
{
        const struct dataplane_ifaces *t = iface->table;

        if (is_main_iface(iface))
                return f == FAMILY_V6 ? 640 << 10 : 160 << 10;
        if (t->n <= 8)
                return 128 << 10;
        if (t->n <= 32)
                return 64 << 10;
        return 16 << 10;
}

static void open_socket(struct dataplane_iface *iface, unsigned f, const struct dataplane_filter *filter)
{
        struct dataplane_ifaces *t = iface->table;
        struct dataplane_iface_family *fam = &iface->family[f];
        const struct packet_socket_conf conf = {
                .batcher = &t->batcher,
                .name = iface->name,
                .ifindex = iface->index,
                .family = family_at(f),
                .buffer_bytes = ring_buffer_bytes(iface, f),
                .filter = &filter->program,
                .on_frame = on_frame,
                .on_state = on_socket_state,
                .ctx = fam,
        };

        fam->socket = packet_socket_new(t->loop, &conf);
        fam->filter_gen = filter->gen;
        t->groups_changed |= f == FAMILY_V6;
}

static void close_socket(struct dataplane_iface_family *fam)
{
        if (!fam->socket)
                return;
        packet_socket_close(TAKE(fam->socket), closer_unref, closer_ref(fam->iface->table->closer));
        fam->failed = false;
}

static bool needs_socket(const struct dataplane_ifaces *t, const struct dataplane_iface *iface, unsigned f)
{
        for (size_t i = 0; i < t->vips->desired->n && t->vips->n_of_family[f] > 0; i++)
                if (family_index(&t->vips->desired->vips[i].ip) == f &&
                        iface_is_allowed(&t->vips->desired->vips[i], iface))
                        return true;
        return false;
}

/* No frames arrive without a carrier, so a socket is opened only when the link has a carrier. An existing socket
 * stays open. */
static void update_socket(struct dataplane_iface *iface, unsigned f, const struct dataplane_filter *filter)
{
        struct dataplane_iface_family *fam = &iface->family[f];

        if (!fam->socket && !iface->running)
                return;
        if (!needs_socket(iface->table, iface, f))
                close_socket(fam);
        else if (!fam->socket)
                open_socket(iface, f, filter);
}

void ifaces_count_lost_frames(struct dataplane_ifaces *t)
{
        for (size_t i = 0; i < t->n; i++)
                for (unsigned f = 0; f < N_FAMILIES; f++)
                        if (t->v[i]->family[f].socket)
                                series_add(t->metrics->lost,
                                        packet_socket_take_drops(t->v[i]->family[f].socket));
}

/* ---- the table ---- */

static bool has_vip(const struct dataplane_ifaces *t, const struct dataplane_iface *iface)
{
        for (size_t i = 0; i < iface->link->n_addrs; i++)
                if (desired_find(t->vips->desired, &iface->link->addrs[i].ip))
                        return true;
        return false;
}

static void iface_remove(struct dataplane_ifaces *t, size_t at)
{
        struct dataplane_iface *iface = t->v[at];

        for (unsigned f = 0; f < N_FAMILIES; f++) {
                assert(!iface->family[f].scheduled);
                close_socket(&iface->family[f]);
        }
        if (segment_reset(t->segment, iface->index))
                reannounce_on_shared(t);
        dataplane_metrics_link(t->metrics, iface->name, false, false);
        free(iface);
        t->groups_changed = true;
        t->n--;
        memmove(t->v + at, t->v + at + 1, (t->n - at) * sizeof(struct dataplane_iface *));
}

static struct dataplane_iface *iface_new(struct dataplane_ifaces *t, const struct linktab_link *l)
{
        size_t at = t->n;
        struct dataplane_iface *iface;

        ARRAY_RESERVE(t->v, t->cap, t->n + 1);
        iface = xcalloc(1, sizeof(*iface));
        iface->table = t;
        iface->index = l->index;
        for (unsigned f = 0; f < N_FAMILIES; f++)
                iface->family[f].iface = iface;
        while (at > 0 && t->v[at - 1]->index > l->index)
                at--;
        assert(at == 0 || t->v[at - 1]->index < l->index); /* Sorted, without duplicates. */
        memmove(t->v + at + 1, t->v + at, (t->n - at) * sizeof(struct dataplane_iface *));
        t->v[at] = iface;
        t->n++;
        return iface;
}

static void iface_update(
        struct dataplane_ifaces *t, struct dataplane_iface *iface, const struct linktab_link *l)
{
        bool renamed = strcmp(iface->name, l->name) != 0, mac_changed = !eth_mac_equal(iface->mac, l->mac);
        bool running = linktab_link_is_running(l);

        assert(l->index == iface->index);
        iface->link = l;
        iface->in_vrf = l->in_vrf;
        if (renamed) {
                if (iface->name[0] != '\0')
                        dataplane_metrics_link(t->metrics, iface->name, false, false);
                memcpy(iface->name, l->name, sizeof(iface->name));
                iface->is_pod_device = fitness_is_pod_device(iface->name);
                for (unsigned f = 0; f < N_FAMILIES; f++)
                        if (iface->family[f].socket)
                                packet_socket_rename(iface->family[f].socket, iface->name);
        }
        memcpy(iface->mac, l->mac, sizeof(iface->mac));
        if ((mac_changed || running != iface->running) && segment_reset(t->segment, iface->index))
                reannounce_on_shared(t);
        iface->reannounce |= renamed || mac_changed || iface->reannounce_gen != l->notify_seq;
        iface->reannounce_gen = l->notify_seq;
        if ((running && !iface->running) || (l->mtu >= MTU_MIN && iface->mtu < MTU_MIN)) {
                iface->groups_gen++;
                t->groups_changed = true;
        }
        t->groups_changed |= renamed;
        iface->running = running;
        iface->mtu = l->mtu;
        if (l->l2_parent != 0)
                (void)segment_record_stacked(t->segment, iface->index, l->l2_parent);
        dataplane_metrics_link(t->metrics, iface->name, true, running);
}

/* True if the interface matches the exclusion list. The result is cached, because pattern matching is slow
 * and a busy node has hundreds of interfaces that come and go. */
static bool is_excluded(struct dataplane_ifaces *t, const struct linktab_link *l)
{
        struct ifaces_exclude_cache_entry *k = &t->exclude_cache[l->index % ARRAY_LEN(t->exclude_cache)];

        if (k->index != l->index || strcmp(k->name, l->name) != 0) {
                k->index = l->index;
                memcpy(k->name, l->name, sizeof(k->name));
                k->excluded = exclude_matches(t->exclude, l->name);
        }
        return k->excluded;
}

static bool is_usable(struct dataplane_ifaces *t, const struct linktab_link *l)
{
        return linktab_link_can_announce(l) && linktab_link_is_up(l) && (l->master == 0 || l->in_vrf) &&
                !is_excluded(t, l);
}

bool ifaces_match(struct dataplane_ifaces *t)
{
        const struct linktab *tab = netlink_monitor_table(t->links);

        if (!tab)
                return false;
        for (size_t i = 0; i < t->n; i++)
                t->v[i]->gone = true;
        for (size_t i = 0; i < linktab_count(tab); i++) {
                const struct linktab_link *l = linktab_at(tab, i);
                struct dataplane_iface *iface;

                if (!is_usable(t, l))
                        continue;
                iface = ifaces_find(t, l->index);
                if (!iface)
                        iface = iface_new(t, l);
                iface->gone = false;
        }
        return true;
}

void ifaces_update(struct dataplane_ifaces *t, const struct dataplane_filter filters[static N_FAMILIES])
{
        const struct linktab *tab = netlink_monitor_table(t->links);

        assert(!t->closer->closing); /* A socket opened now would never be closed. */
        for (size_t i = t->n; i-- > 0;)
                if (t->v[i]->gone)
                        iface_remove(t, i);
        segment_clear_stacked(t->segment);
        for (size_t i = 0; i < t->n; i++)
                iface_update(t, t->v[i], linktab_find(tab, t->v[i]->index));
        update_shared_flags(t);
        for (size_t i = 0; i < t->n; i++) {
                t->v[i]->has_vip = has_vip(t, t->v[i]);
                for (unsigned f = 0; f < N_FAMILIES; f++)
                        update_socket(t->v[i], f, &filters[f]);
        }
}

void ifaces_warn_if_idle(struct dataplane_ifaces *t)
{
        static const char message[] = "no usable network interface, so nothing is announced; check that an "
                                      "Ethernet interface is up and not excluded";
        bool idle = t->n == 0 && t->vips->desired->n > 0;

        if (idle && !t->warned_idle)
                events_emit(
                        t->events, (struct dataplane_event){ .type = DATAPLANE_WARNING, .message = message });
        t->warned_idle = idle;
}

void ifaces_set_exclude(struct dataplane_ifaces *t, struct exclude *x)
{
        (void)exclude_free(t->exclude);
        t->exclude = x;
        memset(t->exclude_cache, 0, sizeof(t->exclude_cache));
}

/* ---- lifecycle ---- */

int ifaces_init(struct dataplane_ifaces *t, struct err *e)
{
        t->segment = segment_new();
        return netlink_monitor_new(&t->links, t->loop, t->on_links, t->ctx, e);
}

void ifaces_close(struct dataplane_ifaces *t)
{
        for (size_t i = 0; i < t->n; i++)
                for (unsigned f = 0; f < N_FAMILIES; f++)
                        close_socket(&t->v[i]->family[f]);
        if (t->links)
                netlink_monitor_close(TAKE(t->links), closer_unref, closer_ref(t->closer));
}

void ifaces_fini(struct dataplane_ifaces *t)
{
        while (t->n > 0)
                free(t->v[--t->n]);
        free(TAKE(t->v));
        t->exclude = exclude_free(t->exclude);
        t->segment = segment_free(t->segment);
}
