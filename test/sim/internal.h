/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - declarations shared by the simulator's net.c and members.c. */
#include "test/sim/sim.h"

enum sim_packet_kind {
        SIM_DATAGRAM,
        SIM_STATE, /* the request of a push/pull */
        SIM_REPLY, /* the response of a push/pull */
        SIM_PROBE, /* a ping over TCP */
        SIM_PONG,
        SIM_FRAME, /* a frame on the LAN */
};

struct sim_packet {
        struct sim_packet *next;
        enum sim_packet_kind kind;
        unsigned from, to, life, dialer_life;
        uint32_t seq;
        size_t n;
        uint8_t bytes[];
};

/* net.c */
void *sim_alloc(size_t n, size_t size); /* Returns zeroed memory, and exits the process if there is none. */
void sim_datagram(struct sim *s, unsigned from, unsigned to, const void *bytes, size_t n);
void sim_stream(struct sim *s, enum sim_packet_kind kind, unsigned from, unsigned to, uint32_t seq,
        const void *bytes, size_t n);
/* Delivers the packets that arrived while the node was paused. */
void sim_inbox(struct sim *s, struct sim_node *n);
void sim_rewake(struct sim *s, struct sim_node *n, uint64_t at_ms);

/* members.c */
void sim_deliver(struct sim *s, struct sim_node *n, struct sim_packet *p);
void sim_tick(struct sim *s, struct sim_node *n);
