/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* packet - encodes and decodes BFD Control packets (RFC 5880 section 4.1), without authentication. Pure: no
 * I/O, clock or logging. */
#include "speaker/bgp/shared/bfd.h"

constexpr int BFD_PACKET_LEN = 24;

enum bfd_diag {
        BFD_DIAG_NONE = 0,
        BFD_DIAG_DETECTION_TIME_EXPIRED = 1,
        BFD_DIAG_ECHO_FAILED = 2,
        BFD_DIAG_NEIGHBOR_SIGNALED_DOWN = 3,
        BFD_DIAG_ADMIN_DOWN = 7,
};

struct bfd_packet {
        enum bfd_state state;
        uint8_t diag;
        bool poll, final, control_plane_independent, demand;
        uint8_t detect_mult;
        uint32_t my_discr, your_discr;
        uint32_t desired_min_tx_us, required_min_rx_us, required_min_echo_rx_us;
};

void bfd_packet_build(uint8_t out[static BFD_PACKET_LEN], const struct bfd_packet *p);
/* Returns 0, or ERR_MALFORMED for a packet that section 6.8.6 discards in every session. */
int bfd_packet_parse(struct bfd_packet *ret, const uint8_t *bytes, size_t len) MUST_CHECK;

static inline uint16_t bfd_control_port(bool multihop)
{
        return multihop ? 4784 : 3784;
}
