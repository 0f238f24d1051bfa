/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a packet socket on a real interface. */
#include <net/if.h>
#include <pcap/pcap.h>
#include <string.h>
#include <unistd.h>

#include "speaker/layer2/net/packet_socket.h"
#include "test/lib/speaker/lan.h"
#include "test/lib/unit.h"

static int precision_status;

/* Replaces libpcap's function. No test in this file reads a timestamp. */
int pcap_set_tstamp_precision(pcap_t *, int)
{
        return precision_status;
}

static void on_frame(void *, const uint8_t *, size_t, uint64_t)
{
}

static void on_state(void *ctx, bool open, const char *error)
{
        ck_assert_msg(open == (precision_status == 0), "%s", error ? error : "no error is reported");
        if (!open)
                ck_assert_msg(
                        strstr(error ?: "", pcap_statustostr(precision_status)), "the cause is missing");
        *(bool *)ctx = true;
}

static void on_closed(void *)
{
}

static void open_and_close(enum ip_family family, uint32_t buffer_bytes)
{
        struct packet_socket_batcher batcher = {};
        struct bpf_socket_filter filter;
        bool has_state = false;
        struct packet_socket_conf conf = { .batcher = &batcher,
                .name = "a0",
                .family = family,
                .buffer_bytes = buffer_bytes,
                .filter = &filter,
                .on_frame = on_frame,
                .on_state = on_state,
                .ctx = &has_state };
        struct packet_socket *ps = nullptr;
        uv_loop_t loop;

        ck_assert(lan_new());
        lan_veth("a0", "b0", 0);
        conf.ifindex = if_nametoindex("a0");
        bpf_build_fallback(&filter, conf.family);
        ck_assert_int_eq(uv_loop_init(&loop), 0);
        ps = packet_socket_new(&loop, &conf);
        while (!has_state)
                (void)uv_run(&loop, UV_RUN_ONCE);
        packet_socket_close(ps, on_closed, nullptr);
        (void)uv_run(&loop, UV_RUN_DEFAULT);
        ck_assert_int_eq(uv_loop_close(&loop), 0);
}

/* A node with many interfaces asks for 16 KiB, which is a quarter of a page on some arm64 kernels. */
TEST(opens_with_buffer_smaller_than_a_page, .rows = 2)
{
        precision_status = 0;
        open_and_close(_i == 0 ? IP_V4 : IP_V6, (uint32_t)getpagesize() / 4);
}

TEST(lack_of_nanosecond_timestamps_is_reported)
{
        precision_status = PCAP_ERROR_TSTAMP_PRECISION_NOTSUP;
        open_and_close(IP_V4, 16 << 10);
}

UNIT_MAIN(.timeout_s = 60);
