/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* neighbor - connects the state machine of one session to its sockets and its timer. */
#include "speaker/bgp/bfd/channel.h"

struct bfd_neighbor;

struct bfd_neighbor_conf {
        uv_loop_t *loop;
        struct bfd_listeners *listeners;
        const struct bfd_target *target;
        const struct bfd_settings *settings;
        uint64_t seed;
        bfd_change_fn *on_change; /* Runs only from the timer. */
        void *ctx;
};

struct bfd_neighbor *bfd_neighbor_new(const struct bfd_neighbor_conf *conf) MUST_CHECK;
/* Sends AdminDown unless the session was handed over or abandoned, and closes the sockets at once. */
void bfd_neighbor_close(struct bfd_neighbor *n, void (*closed)(void *ctx), void *ctx);

bool bfd_neighbor_serves(const struct bfd_neighbor *n, const struct bfd_target *target);
void bfd_neighbor_configure(struct bfd_neighbor *n, const struct bfd_settings *settings);
void bfd_neighbor_hand_over(struct bfd_neighbor *n);
void bfd_neighbor_abandon(struct bfd_neighbor *n);
const struct bfd_status *bfd_neighbor_status(const struct bfd_neighbor *n);
