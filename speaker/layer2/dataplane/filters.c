/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the kernel packet filters from the desired set and from the state of each VIP, and attaches the
 * filters to the packet sockets. */
#include <string.h>

#include "speaker/layer2/dataplane/internal.h"

#define FILTERS_PER_BATCH 8 /* Number of BPF programs attached in one batch. Each takes about 0.2 ms. */

bool engine_has_many_sockets(const struct engine *e)
{
        unsigned n = 0;

        for (size_t i = 0; i < e->n_ifaces; i++)
                n += e->ifaces[i]->family[ENGINE_V4].socket || e->ifaces[i]->family[ENGINE_V6].socket;
        return n > FILTERS_PER_BATCH;
}

void engine_add_to_ranges(struct engine *e, size_t vip)
{
        const struct ip *ip = &e->desired->vips[vip].ip;
        struct engine_vip *v = &e->vips[vip];

        e->ranges_changed = true;
        bpf_ranges_add(&e->vip_ranges[engine_family_index(ip)], ip);
        if (v->requests_pass || !(e->pass_all_requests || engine_may_reply(e, vip, 1)))
                return;
        v->requests_pass = true;
        e->n_requests_pass++;
        bpf_ranges_add(&e->request_ranges[engine_family_index(ip)], ip);
}

void engine_compile_filters(struct engine *e)
{
        struct bpf_socket_filter f;

        e->ranges_changed = false;
        for (unsigned family = 0; family < ENGINE_N_FAMILIES; family++) {
                memset(&f, 0, sizeof(f));
                bpf_build_filter(
                        &f, engine_families[family], &e->vip_ranges[family], &e->request_ranges[family]);
                if (memcmp(&f, &e->filter[family], sizeof(f)) == 0)
                        continue;
                e->filter[family] = f;
                e->filter_gen[family]++;
        }
}

void engine_rebuild_filters(struct engine *e)
{
        e->pass_all_requests = engine_has_many_sockets(e);
        e->ranges_stale = false;
        e->n_requests_pass = 0;
        for (unsigned family = 0; family < ENGINE_N_FAMILIES; family++)
                e->vip_ranges[family].n = e->request_ranges[family].n = 0;
        for (size_t i = 0; i < e->desired->n; i++) {
                e->vips[i].requests_pass = false;
                engine_add_to_ranges(e, i);
        }
        engine_compile_filters(e);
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
