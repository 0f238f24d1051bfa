/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* internal - what net.c, the simulator's lowest layer, provides to the other files. members.c builds on
 * net.c, and the schedules and measurements build on both. */
#include "test/sim/sim.h"

enum sim_packet_kind {
        SIM_DATAGRAM,
        SIM_PUSH_PULL, /* the request of a push/pull */
        SIM_PUSH_PULL_REPLY, /* the response of a push/pull */
        SIM_TCP_PING, /* a ping over TCP */
        SIM_TCP_ACK,
        SIM_FRAME, /* a frame on the LAN */
};

struct sim_packet {
        struct sim_packet *next;
        enum sim_packet_kind kind;
        unsigned from, to, to_generation;
        uint32_t seq;
        size_t n;
        uint8_t bytes[];
};

/* net.c */
void sim_send_datagram(struct sim *s, unsigned from, unsigned to, const void *bytes, size_t n);
void sim_send_stream(struct sim *s, enum sim_packet_kind kind, unsigned from, unsigned to, uint32_t seq,
        const void *bytes, size_t n);
void sim_set_wake_time(struct sim *s, struct sim_node *n, uint64_t at_ms);
