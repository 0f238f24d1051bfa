/* SPDX-License-Identifier: Apache-2.0 */
/* Implements filters.h. */
#include "speaker/layer2/dataplane/filters.h"

#include <string.h>

#include "common/runtime/timer.h"

/* Number of BPF programs attached in one batch. Each takes about 0.2 ms. */
constexpr int FILTERS_PER_BATCH = 8;

static bool has_many_sockets(const struct dataplane_ifaces *t)
{
        unsigned n = 0;

        for (size_t i = 0; i < t->n; i++)
                n += t->v[i]->family[FAMILY_V4].socket || t->v[i]->family[FAMILY_V6].socket;
        return n > FILTERS_PER_BATCH;
}

static bool needs_requests(const struct dataplane_filters *f, size_t vip)
{
        return f->pass_all_requests || vips_is_replying(f->vips, vip) || vips_is_in_top(f->vips, vip, 1);
}

void filters_put_vip(struct dataplane_filters *f, size_t vip)
{
        const struct ip *ip = &f->vips->desired->vips[vip].ip;
        struct dataplane_vip *v = &f->vips->v[vip];

        f->ranges_changed = true;
        bpf_ranges_add(&f->vip_ranges[family_index(ip)], ip);
        if (v->requests_pass)
                return;
        if (!needs_requests(f, vip))
                return;
        v->requests_pass = true;
        f->n_requests_pass++;
        bpf_ranges_add(&f->request_ranges[family_index(ip)], ip);
}

void filters_on_vip_dropped(struct dataplane_filters *f)
{
        f->ranges_stale = true;
}

void filters_on_replying(struct dataplane_filters *f, size_t vip)
{
        if (!f->vips->v[vip].requests_pass)
                filters_put_vip(f, vip);
}

static void compile(struct dataplane_filters *f)
{
        struct bpf_socket_filter program;

        f->ranges_changed = false;
        for (unsigned family = 0; family < N_FAMILIES; family++) {
                memset(&program, 0, sizeof(program));
                bpf_build_filter(
                        &program, family_at(family), &f->vip_ranges[family], &f->request_ranges[family]);
                if (memcmp(&program, &f->current[family].program, sizeof(program)) == 0)
                        continue;
                f->current[family].program = program;
                f->current[family].gen++;
        }
}

bool filters_compile(struct dataplane_filters *f)
{
        if (!f->ranges_changed)
                return false;
        compile(f);
        return true;
}

void filters_rebuild(struct dataplane_filters *f)
{
        f->pass_all_requests = has_many_sockets(f->ifaces);
        f->ranges_stale = false;
        f->n_requests_pass = 0;
        for (unsigned family = 0; family < N_FAMILIES; family++)
                f->vip_ranges[family].n = f->request_ranges[family].n = 0;
        for (size_t i = 0; i < f->vips->desired->n; i++) {
                f->vips->v[i].requests_pass = false;
                filters_put_vip(f, i);
        }
        compile(f);
}

void filters_on_sockets_changed(struct dataplane_filters *f)
{
        if (has_many_sockets(f->ifaces) != f->pass_all_requests)
                filters_rebuild(f);
}

static void on_timer(uv_timer_t *t)
{
        filters_attach(container_of(t, struct dataplane_filters, timer));
}

/* The batches are small, so that hundreds of sockets do not delay replies. Each batch continues where the previous
 * batch stopped, so that every socket is updated even if the filter changes constantly. */
void filters_attach(struct dataplane_filters *f)
{
        const size_t start = f->cursor, all = f->ifaces->n * N_FAMILIES;
        unsigned n = 0;

        for (size_t i = 0; i < all; i++) {
                const size_t at = (start + i) % all;
                const struct dataplane_filter *filter = &f->current[at % N_FAMILIES];
                struct dataplane_iface_family *fam = &f->ifaces->v[at / N_FAMILIES]->family[at % N_FAMILIES];

                if (!fam->socket || fam->filter_gen == filter->gen)
                        continue;
                f->cursor = at;
                if (n++ == FILTERS_PER_BATCH) {
                        timer_soon(&f->timer, on_timer);
                        return;
                }
                fam->filter_gen = filter->gen;
                packet_socket_set_filter(fam->socket, &filter->program);
        }
}

void filters_prune(struct dataplane_filters *f, size_t n_owned)
{
        const bool passes_unowned = !f->pass_all_requests && f->n_requests_pass > n_owned;

        if (!f->ranges_stale && !passes_unowned)
                return;
        filters_rebuild(f);
        filters_attach(f);
}

void filters_init(struct dataplane_filters *f, uv_loop_t *loop)
{
        (void)uv_timer_init(loop, &f->timer); /* Never fails. */
        filters_rebuild(f);
}

void filters_close(struct dataplane_filters *f, struct closer *closer)
{
        closer_close_handle(closer, &f->timer);
}
