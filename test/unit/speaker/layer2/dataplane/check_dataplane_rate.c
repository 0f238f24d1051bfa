/* SPDX-License-Identifier: Apache-2.0 */
/* Tests --announce-rate on a real LAN. */
#include "speaker/layer2/net/arp.h"
#include "test/lib/speaker/dataplane_fixture.h"
#include "test/lib/unit.h"

constexpr int LIMIT = 15;
constexpr int N = 6;

/* Probes and announcements share the limit. A frame is read after it was sent, so load can only raise the
 * elapsed time, and cannot fail the test. */
TEST(probes_and_announcements_stay_within_the_limit)
{
        const struct dataplane_conf conf = { .node = "n1", .announce_rate = LIMIT };
        const char *const vips[N + 1] = { "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5",
                "10.0.0.6" };
        unsigned frames = 0, probes = 0, announced = 0;
        struct dataplane_fixture b;
        uint64_t start_ns;
        int b0;

        ck_assert(lan_new());
        lan_veth("a0", "b0", 0);
        b0 = lan_socket("b0", true);
        dataplane_fixture_start(&b, &conf);
        start_ns = uv_hrtime();
        dataplane_fixture_publish_probe_first(&b, nullptr, vips);
        while (announced != (1u << N) - 1) {
                uint8_t frame[2048];
                size_t len = lan_receive(b0, frame);
                struct arp_msg m;

                if (len == 0 || arp_parse(&m, frame, len) < 0) {
                        dataplane_fixture_step(&b);
                        continue;
                }
                frames++;
                ck_assert_uint_le(frames, LIMIT * (1 + (uv_hrtime() - start_ns) / 1000000000));
                if (m.spa[0] == 0)
                        probes++;
                else
                        announced |= 1u << (m.spa[3] - 1);
        }
        ck_assert_uint_ge(probes, 3 * N); /* A probe that does not fit is sent later. */
        dataplane_fixture_stop(&b);
}

UNIT_MAIN(.timeout_s = 60);
