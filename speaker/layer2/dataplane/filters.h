/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* filters - builds the kernel packet filters (net/bpf.h) from the VIPs, and attaches them to the packet sockets.
 *
 * Claims and probes pass for every VIP. Other requests pass only for the VIPs for which this node replies or is
 * the first candidate. */
#include "speaker/layer2/dataplane/ifaces.h"

struct dataplane_filters {
        struct dataplane_vips *vips;
        struct dataplane_ifaces *ifaces;
        /* There are too many sockets to attach a new filter to all of them in one batch, so requests pass for every
 * VIP, whichever node owns it. */
        bool pass_all_requests;
        bool ranges_changed; /* The ranges may have changed since the filters were compiled. */
        bool ranges_stale; /* The ranges contain addresses that are no longer in the desired set. */
        size_t n_requests_pass; /* Number of VIPs with `requests_pass` set. */
        size_t cursor; /* Index of the socket at which the next batch starts. */
        uv_timer_t timer; /* Runs while batches remain. */
        struct bpf_ranges vip_ranges[N_FAMILIES], request_ranges[N_FAMILIES];
        struct dataplane_filter current[N_FAMILIES];
};

void filters_init(struct dataplane_filters *f, uv_loop_t *loop);
void filters_close(struct dataplane_filters *f, struct closer *closer);

/* These three only record a change. It takes effect with filters_compile() and filters_attach(). */
void filters_put_vip(struct dataplane_filters *f, size_t vip);
void filters_on_vip_dropped(struct dataplane_filters *f);
/* This node has started to reply for the VIP. */
void filters_on_replying(struct dataplane_filters *f, size_t vip);

/* Compiles the recorded changes. Returns false if there were none. */
bool filters_compile(struct dataplane_filters *f);
void filters_rebuild(struct dataplane_filters *f); /* Compiles the filters from scratch. */
/* Rebuilds the filters if the number of sockets requires it. */
void filters_on_sockets_changed(struct dataplane_filters *f);
/* Attaches the current filters to the sockets that have outdated ones, one batch at a time. */
void filters_attach(struct dataplane_filters *f);
/* Stops passing requests for VIPs that were removed or handed over. This node answers for @n_owned VIPs. */
void filters_prune(struct dataplane_filters *f, size_t n_owned);
