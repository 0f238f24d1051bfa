/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the BFD parser and state machine. The input is a series of steps: one byte for a local event, one for
 * the time that passes, and a received packet. A parsed packet must encode to the same bytes, every packet
 * sent must be valid, and no step may leave work that is due. */
#include <string.h>

#include "speaker/bgp/bfd/problem.h"
#include "test/fuzz/require.h"

constexpr int STEP_LEN = 2 + BFD_PACKET_LEN;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bfd_settings settings_of(uint8_t bits)
{
        return (struct bfd_settings){
                .receive_interval_ms = bits & 0x10 ? 10 : 60000,
                .transmit_interval_ms = bits & 0x20 ? 10 : 60000,
                .echo_interval_ms = 50,
                .detect_multiplier = 2,
                .echo_mode = bits & 0x40,
                .passive_mode = bits & 0x80,
        };
}

static void apply_event(struct bfd_session *s, uint8_t event)
{
        const struct bfd_settings settings = settings_of(event);

        switch (event & 0x0f) {
        case 1: bfd_session_configure(s, &settings); break;
        case 2: bfd_session_receive_echo(s); break;
        case 3: bfd_session_hand_over(s); break;
        case 4: bfd_session_admin_down(s); break;
        default: break;
        }
}

static void receive(struct bfd_session *s, const uint8_t *bytes, size_t len, uint64_t now_ms)
{
        uint8_t again[BFD_PACKET_LEN];
        struct bfd_packet p;

        if (bfd_packet_parse(&p, bytes, len) < 0)
                return;
        bfd_packet_build(again, &p);
        require(memcmp(again, bytes, sizeof(again)) == 0);
        (void)bfd_session_receive(s, &p, now_ms);
}

static void run(struct bfd_session *s, uint64_t now_ms)
{
        char problem[BFD_PROBLEM_MAX];
        uint8_t bytes[BFD_PACKET_LEN];
        struct bfd_packet p;

        bfd_session_expire(s, now_ms);
        for (int n = 0; bfd_session_next_packet(s, now_ms, &p); n++) {
                require(n < 2 && !(p.poll && p.final));
                require(p.state == BFD_UP || p.desired_min_tx_us >= 1000000);
                bfd_packet_build(bytes, &p);
                require(bfd_packet_parse(&p, bytes, sizeof(bytes)) == 0);
        }
        (void)bfd_session_next_echo(s, now_ms);
        require(bfd_session_deadline(s) > now_ms);
        require(s->up_events - s->down_events == (s->state == BFD_UP));
        if (s->state != BFD_ADMIN_DOWN)
                bfd_problem_describe(problem, s, &(struct bfd_observations){}, now_ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
        const struct bfd_settings settings = settings_of(0x70);
        struct bfd_session s;
        uint64_t now_ms = 0;

        bfd_session_init(&s, &settings, 1);
        bfd_session_start(&s, now_ms);
        s.can_send_echo = true;
        for (size_t at = 0; at + 2 <= size; at += STEP_LEN) {
                apply_event(&s, data[at]);
                now_ms += (uint64_t)data[at + 1] * data[at + 1];
                receive(&s, data + at + 2, MIN(size - at - 2, BFD_PACKET_LEN), now_ms);
                run(&s, now_ms);
        }
        return 0;
}
