/* SPDX-License-Identifier: Apache-2.0 */
/* Implements packet.h. */
#include "speaker/bgp/bfd/packet.h"

#include <endian.h>
#include <string.h>

#include "common/base/err.h"

constexpr int PROTOCOL_VERSION = 1;
constexpr int VERSION_SHIFT = 5;
constexpr int DIAG_MASK = 0x1f;
constexpr int STATE_SHIFT = 6;

enum {
        FLAG_POLL = 0x20,
        FLAG_FINAL = 0x10,
        FLAG_CONTROL_PLANE_INDEPENDENT = 0x08,
        FLAG_AUTHENTICATION = 0x04,
        FLAG_DEMAND = 0x02,
        FLAG_MULTIPOINT = 0x01,
};

struct bfd_wire_packet {
        uint8_t version_diag, state_flags, detect_mult, length;
        uint32_t my_discr, your_discr, desired_min_tx, required_min_rx, required_min_echo_rx;
};
static_assert(sizeof(struct bfd_wire_packet) == BFD_PACKET_LEN, "the struct has no padding");

void bfd_packet_build(uint8_t out[static BFD_PACKET_LEN], const struct bfd_packet *p)
{
        const unsigned flags = (p->poll ? FLAG_POLL : 0) | (p->final ? FLAG_FINAL : 0) |
                (p->control_plane_independent ? FLAG_CONTROL_PLANE_INDEPENDENT : 0) |
                (p->demand ? FLAG_DEMAND : 0);
        const struct bfd_wire_packet w = {
                .version_diag = (uint8_t)(PROTOCOL_VERSION << VERSION_SHIFT | p->diag),
                .state_flags = (uint8_t)(p->state << STATE_SHIFT | flags),
                .detect_mult = p->detect_mult,
                .length = BFD_PACKET_LEN,
                .my_discr = htobe32(p->my_discr),
                .your_discr = htobe32(p->your_discr),
                .desired_min_tx = htobe32(p->desired_min_tx_us),
                .required_min_rx = htobe32(p->required_min_rx_us),
                .required_min_echo_rx = htobe32(p->required_min_echo_rx_us),
        };

        memcpy(out, &w, sizeof(w));
}

static bool is_valid(const struct bfd_wire_packet *w, size_t len)
{
        const enum bfd_state state = w->state_flags >> STATE_SHIFT;
        const bool is_supported = w->version_diag >> VERSION_SHIFT == PROTOCOL_VERSION &&
                !(w->state_flags & (FLAG_AUTHENTICATION | FLAG_MULTIPOINT));
        const bool is_whole = w->length >= BFD_PACKET_LEN && w->length <= len;
        const bool is_down = state == BFD_DOWN || state == BFD_ADMIN_DOWN;
        const bool has_discriminators = w->my_discr != 0 && (w->your_discr != 0 || is_down);

        return is_supported && is_whole && has_discriminators && w->detect_mult != 0;
}

int bfd_packet_parse(struct bfd_packet *ret, const uint8_t *bytes, size_t len)
{
        struct bfd_wire_packet w;

        if (len < sizeof(w))
                return ERR_MALFORMED;
        memcpy(&w, bytes, sizeof(w));
        if (!is_valid(&w, len))
                return ERR_MALFORMED;
        *ret = (struct bfd_packet){
                .state = w.state_flags >> STATE_SHIFT,
                .diag = w.version_diag & DIAG_MASK,
                .poll = w.state_flags & FLAG_POLL,
                .final = w.state_flags & FLAG_FINAL,
                .control_plane_independent = w.state_flags & FLAG_CONTROL_PLANE_INDEPENDENT,
                .demand = w.state_flags & FLAG_DEMAND,
                .detect_mult = w.detect_mult,
                .my_discr = be32toh(w.my_discr),
                .your_discr = be32toh(w.your_discr),
                .desired_min_tx_us = be32toh(w.desired_min_tx),
                .required_min_rx_us = be32toh(w.required_min_rx),
                .required_min_echo_rx_us = be32toh(w.required_min_echo_rx),
        };
        return 0;
}
